"""The worker's command line."""
import argparse
import dataclasses
import json
import logging
import os
import sys
from collections.abc import Callable, Sequence

from .._log_handler import JobLogHandler
from .._runs import current_run
from .._time import seconds_of

QUEUES_MAX = 100
"""In one request for jobs."""
LOG_FORMAT = "%(asctime)s %(levelname)s %(name)s[%(process)d]%(tribe_job)s: %(message)s"
START_FAILED_CODE = os.EX_TEMPFAIL
"""The exit code of a runner in which a hook of `on_worker_start` has failed."""
RUNNER_VARIABLE = "PYTHON_TRIBE_RUNNER"
"""Tells a process that it is a runner. It holds JSON: the descriptor of the supervisor's socket, and the options."""


@dataclasses.dataclass(frozen=True)
class WorkerOptions:
    """Times are in seconds."""

    modules: list[str]
    queues: list[str]
    processes: int
    concurrency: int
    lease: float
    grace: float
    max_jobs: int | None
    log_level: str
    runner_arguments: list[str]
    """Those with which Python starts a runner."""
    reload: bool = False


def parse_options(arguments: Sequence[str] | None = None) -> WorkerOptions:
    """Exits with 2 and a message if the arguments are invalid."""
    parser = argparse.ArgumentParser("python -m tribe_sdk", description="Tribe's client for Python.")
    worker = parser.add_subparsers(required=True, metavar="COMMAND").add_parser(
        "worker", help="run jobs", description="Runs the jobs that some modules declare, until SIGTERM or Ctrl-C.")
    worker.add_argument("modules", nargs="+", metavar="MODULE", help="a module to import, such as shop.jobs")
    add_worker_flags(worker)
    worker.add_argument(
        "--runner-arguments", type=json.loads, default=["-m", f"{__package__}.runner"], help=argparse.SUPPRESS)

    options = WorkerOptions(**vars(parser.parse_args(arguments)))
    if len(options.queues) > QUEUES_MAX:
        worker.error(f"a worker takes up to {QUEUES_MAX} queues")
    return options


def add_worker_flags(parser: argparse.ArgumentParser) -> None:
    """Each flag sets a field of `WorkerOptions`."""
    parser.add_argument(
        "--queue", action="append", default=[], dest="queues", metavar="NAME",
        help="take jobs from this queue; repeat it for a strict order (default: the declared queues, in turns)")
    parser.add_argument(
        "--processes", type=_count_up_to(1000), default=2, metavar="N", help="processes that run jobs (default: 2)")
    parser.add_argument(
        "--concurrency", type=_count_up_to(10_000), default=1, metavar="N",
        help="jobs that each process runs at once (default: 1)")
    parser.add_argument(
        "--lease", type=_span_between(1, 86_400), default=30, metavar="SPAN",
        help="if this worker dies, its jobs go to others after this time (default: 30s)")
    parser.add_argument(
        "--grace", type=_span_between(0, 86_400), default=25, metavar="SPAN",
        help="after SIGTERM, how long jobs may go on before they are released (default: 25s)")
    parser.add_argument(
        "--max-jobs", type=_count_up_to(10**9), metavar="N",
        help="replace a process after this many runs (default: never)")
    parser.add_argument(
        "--reload", action="store_true", help="for development: replace the processes when their code is edited")
    parser.add_argument(
        "--log-level", type=str.lower, choices=["debug", "info", "warning", "error"], default="info",
        help="for the worker, and for an application that sets up no logging (default: info)")


def set_up_logging(level: str) -> None:
    """Leaves alone the handlers that the application has set up. A `JobLogHandler` does not replace the console."""
    log = logging.getLogger("tribe")
    # By default, `dictConfig` disables every logger that exists, and in a runner this one always does.
    log.disabled = False
    if all(isinstance(handler, JobLogHandler) for handler in _handlers_of(log)):
        handler = logging.StreamHandler()
        handler.addFilter(lambda record: not _is_printed_elsewhere(record))
        handler.addFilter(_name_job)
        handler.setFormatter(logging.Formatter(LOG_FORMAT))
        if all(isinstance(each, JobLogHandler) for each in logging.root.handlers):
            logging.root.addHandler(handler)
            logging.root.setLevel(level.upper())


def _handlers_of(logger: logging.Logger) -> list[logging.Handler]:
    """All that get its records."""
    return logger.handlers + (_handlers_of(logger.parent) if logger.parent and logger.propagate else [])


def _name_job(record: logging.LogRecord) -> bool:
    run = current_run.get(None)
    record.tribe_job = f" {run.type} {run.id} #{run.attempt}" if run else ""
    return True


def _is_printed_elsewhere(record: logging.LogRecord) -> bool:
    """Whether a logger below the root has a console of its own, as Django's has with DEBUG."""
    logger = logging.getLogger(record.name)
    while logger.parent:
        for handler in logger.handlers:
            is_console = isinstance(handler, logging.StreamHandler) and handler.stream in (sys.stdout, sys.stderr)
            if is_console and record.levelno >= handler.level and handler.filter(record):
                return True
        logger = logger.parent
    return False


def _count_up_to(most: int) -> Callable[[str], int]:
    def parse(text: str) -> int:
        if not (text.isascii() and text.isdigit() and 1 <= int(text) <= most):
            raise argparse.ArgumentTypeError(f"expected a number from 1 to {most}, got '{text}'")
        return int(text)

    return parse


def _span_between(least: float, most: float) -> Callable[[str], float]:
    def parse(text: str) -> float:
        try:
            seconds = seconds_of(text)
        except ValueError:
            raise argparse.ArgumentTypeError(f"expected a time span such as 30s or 5m, got '{text}'") from None
        if not least <= seconds <= most:
            raise argparse.ArgumentTypeError(f"expected {least}s to {most}s, got '{text}'")
        return seconds

    return parse
