"""`manage.py tribe_worker`

Runners set Django up by themselves, because not every manage.py can run twice: it may bind a port or change directory.
They repeat the command line only if Django cannot be set up without manage.py, as with django-configurations.
"""
import json
import os
import subprocess
import sys
from typing import Any, NoReturn

from django.conf import settings
from django.core.management.base import BaseCommand, CommandParser

from ...._worker import runner
from ...._worker.options import RUNNER_VARIABLE, add_worker_flags

SYS_PATH_VARIABLE = "DJANGO_TRIBE_SYS_PATH"
"""The import path, for runners without manage.py. PYTHONPATH would change its order, and reach subprocesses."""
TRIAL_SECONDS_MAX = 60

_TRIAL = f"""
import json, os, sys
sys.path[:] = json.loads(os.environ.pop("{SYS_PATH_VARIABLE}"))
import django
django.setup()
"""
_SINGLE_FLAGS = ("processes", "concurrency", "lease", "grace", "max_jobs", "log_level")


class Command(BaseCommand):
    help = "Runs the jobs and tasks in every app's modules `jobs` and `tasks`, until SIGTERM or Ctrl-C."
    _runner_arguments: list[str] | None = None
    """None, as under `call_command`: runners set Django up by themselves."""

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("modules", nargs="*", metavar="MODULE", help="a further module to import")
        add_worker_flags(parser)

    def run_from_argv(self, argv: list[str]) -> None:
        self._runner_arguments = _arguments_to_repeat(argv)
        super().run_from_argv(argv)

    def execute(self, *args: Any, **options: Any) -> str | None:
        if RUNNER_VARIABLE in os.environ:
            options["skip_checks"] = True
        return super().execute(*args, **options)

    def handle(self, *args: str, **options: Any) -> None:
        if RUNNER_VARIABLE in os.environ:
            runner.main()
        else:
            self._become_supervisor(options)

    def _become_supervisor(self, options: dict[str, Any]) -> NoReturn:
        """Replaces this process, because a supervisor must hold none of the application's code or connections."""
        modules = ["tribe_sdk.django.installed_apps", *options["modules"]]
        flags = [f"--queue={queue}" for queue in options["queues"]]
        flags += [f"--{name.replace('_', '-')}={options[name]}" for name in _SINGLE_FLAGS if options[name] is not None]
        flags += ["--reload"] if options["reload"] else []
        environment = os.environ | {SYS_PATH_VARIABLE: json.dumps(sys.path, default=os.fspath)}
        if self._runner_arguments and _needs_manage_py(environment):
            flags.append(f"--runner-arguments={json.dumps(self._runner_arguments)}")
            del environment[SYS_PATH_VARIABLE]

        sys.stdout.flush()
        os.execve(sys.executable, [sys.executable, "-m", "tribe_sdk", "worker", *modules, *flags], environment)


def _needs_manage_py(environment: dict[str, str]) -> bool:
    """Tries to set Django up in a new process. Only a trial can tell, because manage.py may do anything."""
    if not settings.SETTINGS_MODULE:  # manage.py has called `settings.configure`.
        return True
    try:
        trial = subprocess.run(
            [sys.executable, "-c", _TRIAL], env=environment, timeout=TRIAL_SECONDS_MAX, check=False,
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    except subprocess.TimeoutExpired:  # The trial may be waiting for a lock that this process holds.
        return False
    return trial.returncode != 0


def _arguments_to_repeat(argv: list[str]) -> list[str] | None:
    """Python's arguments for this process. None if a script has made up `argv`, because it may do other work too."""
    script = getattr(sys.modules["__main__"], "__file__", None)
    arguments = sys.orig_argv[1:]
    if not script or not os.path.exists(script) or len(argv) > len(arguments) or arguments[1 - len(argv):] != argv[1:]:
        return None
    # manage.py may have changed the working directory.
    if arguments[-len(argv)] == argv[0]:
        arguments[-len(argv)] = script
    return arguments
