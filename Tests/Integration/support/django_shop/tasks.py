"""Django 5.2 imports this too, and has no django.tasks."""
import django

if django.VERSION >= (6,):
    from . import declared_tasks  # noqa: F401
