"""A small Flask shop on Tribe."""
