"""Tribe for Django 5.2 and newer.

    INSTALLED_APPS += ["tribe_sdk.django"]
    MIDDLEWARE.insert(0, "tribe_sdk.django.metrics")
    TASKS = {"default": {"BACKEND": "tribe_sdk.django.backend.Backend"}}

The worker imports the modules `tasks` and `jobs` of every app, so this app must have none of those names.
"""
from ._middleware import metrics
from ._transactions import (
    cancel_on_commit,
    enqueue_on_commit,
    invalidate_on_commit,
    notify_on_commit,
)

__all__ = ["cancel_on_commit", "enqueue_on_commit", "invalidate_on_commit", "metrics", "notify_on_commit"]
