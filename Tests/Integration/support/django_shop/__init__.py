"""A Django app for the tests of tribe_sdk.django."""
