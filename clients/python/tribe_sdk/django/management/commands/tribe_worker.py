"""`manage.py tribe_worker`"""
import json
import os
import sys
from typing import Any, NoReturn

from django.core.management.base import BaseCommand, CommandParser

from ...._worker.options import add_worker_flags

SYS_PATH_VARIABLE = "DJANGO_TRIBE_SYS_PATH"
"""Gives runners the import path of manage.py. PYTHONPATH would change its order, and reach a job's subprocesses."""

_SINGLE_FLAGS = ("processes", "concurrency", "lease", "grace", "max_jobs", "log_level")


class Command(BaseCommand):
    help = "Runs the jobs and tasks in every app's modules `jobs` and `tasks`, until SIGTERM or Ctrl-C."

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("modules", nargs="*", metavar="MODULE", help="a further module to import")
        add_worker_flags(parser)

    def handle(self, *args: str, **options: Any) -> NoReturn:
        """Replaces this process, because a supervisor must hold none of the application's code or connections."""
        modules = ["tribe_sdk.django.installed_apps", *options["modules"]]
        flags = [f"--queue={queue}" for queue in options["queues"]]
        flags += [f"--{name.replace('_', '-')}={options[name]}" for name in _SINGLE_FLAGS if options[name] is not None]
        environment = os.environ | {SYS_PATH_VARIABLE: json.dumps(sys.path, default=os.fspath)}

        sys.stdout.flush()
        os.execve(sys.executable, [sys.executable, "-m", "tribe_sdk", "worker", *modules, *flags], environment)
