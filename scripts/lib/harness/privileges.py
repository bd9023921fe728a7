"""Tests that need root skip without it. As root they never skip, so a machine that lacks a feature fails them."""
import os
import unittest


class NeedsRoot(unittest.SkipTest):
    """pytest reports this as a skipped test, also from a fixture."""


def require_root(purpose: str) -> None:
    if os.geteuid() != 0:
        raise NeedsRoot(f"needs root for {purpose}")
