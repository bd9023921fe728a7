"""`manage.py tribe_worker`

Runners repeat the command line, so that jobs have all that manage.py sets up, such as another database driver. Without
a command line to repeat, as under `call_command`, they set Django up by themselves.
"""
import json
import os
import sys
from typing import Any, NoReturn

from django.core.management.base import BaseCommand, CommandParser

from ...._worker import runner
from ...._worker.options import RUNNER_VARIABLE, add_worker_flags

SYS_PATH_VARIABLE = "DJANGO_TRIBE_SYS_PATH"
"""The import path, for runners without manage.py. PYTHONPATH would change its order, and reach subprocesses."""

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
        environment = dict(os.environ)
        if self._runner_arguments:
            flags.append(f"--runner-arguments={json.dumps(self._runner_arguments)}")
            _restore_directory()
        else:
            environment[SYS_PATH_VARIABLE] = json.dumps(sys.path, default=os.fspath)

        sys.stdout.flush()
        os.execve(sys.executable, [sys.executable, "-m", "tribe_sdk", "worker", *modules, *flags], environment)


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


def _restore_directory() -> None:
    """Undoes a `chdir` of manage.py, which each runner repeats. Python has put the first directory before its path."""
    script = str(sys.modules["__main__"].__file__)
    if not os.path.isabs(sys.argv[0]) and script.endswith(os.sep + sys.argv[0]):
        os.chdir(script.removesuffix(sys.argv[0]))
