"""Unmodified queue libraries: their workers, and their programs in libraries/."""
import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from servers import REPOSITORY, Server

PROGRAMS = Path(__file__).with_name("libraries")
PYTHON = sys.executable


@dataclass
class Library:
    program: str
    worker: str
    results: dict


LIBRARIES = {
    "celery": Library(
        "with_celery.py", "-m celery --app with_celery worker --concurrency 2",
        {"sum": 5, "attempts": 2, "chain": 12, "chord": 90, "workers": 1}),
    "rq": Library(
        "with_rq.py", "-m rq.cli worker --with-scheduler",
        {"sum": 5, "dependent": 10, "attempts": 2, "failed": 1, "workers": 1}),
    "dramatiq": Library(
        "with_dramatiq.py", "-m dramatiq with_dramatiq --processes 1",
        {"sum": 5, "delayed": 7, "attempts": 2, "pipeline": 12, "group": 90}),
    "bullmq": Library(
        "with_bullmq.py", "with_bullmq.py worker",
        {"sum": 5, "delayed": 7, "urgent": 9, "attempts": 2, "flow": 90, "completed": 15, "failed": 0}),
    "channels": Library(
        "with_channels.py", "-m django runworker sums --settings with_channels", {"sum": 5, "group": [7, 7, 7]}),
    "huey": Library(
        "with_huey.py", "-m huey.bin.huey_consumer with_huey.huey",
        {"sum": 5, "urgent": 9, "attempts": 2, "pipeline": [2, 12]}),
    "arq": Library("with_arq.py", "-m arq with_arq.Settings", {"sum": 5, "delayed": 7, "attempts": 2, "again": None}),
    "sidekiq": Library(
        "with_sidekiq.rb", f"/usr/bin/sidekiq --require {PROGRAMS}/with_sidekiq.rb --queue urgent --queue default",
        {"sum": 5, "urgent": 9, "delayed": 7, "attempts": 2, "dead": 1, "workers": 1, "enqueued": 0}),
}


class Worker(Server):
    name = "worker"

    def __init__(self, library: Library, url: str):
        super().__init__()
        self.library = library
        self.url = url
        self.interpreter = "ruby" if library.program.endswith(".rb") else PYTHON

    def command(self) -> list[str]:
        return ["env", "--chdir", str(PROGRAMS), self.interpreter, *self.library.worker.split()]

    def environment(self) -> dict[str, str]:
        return os.environ | {"REDIS_URL": self.url, "RQ_REDIS_URL": self.url, "PYTHONDONTWRITEBYTECODE": "1",
                             "PYTHONPATH": f"{PROGRAMS}:{REPOSITORY}/scripts/lib/harness"}

    def is_ready(self) -> bool:
        """Jobs wait in their queue until it is."""
        return True


def produce(worker: Worker, url: str) -> str:
    """Runs the library's program, checks its results, and returns the output of both."""
    result = subprocess.run([worker.interpreter, PROGRAMS / worker.library.program], capture_output=True, text=True,
                            timeout=90, check=False, env=worker.environment() | {"REDIS_URL": url})
    output = f"{result.stderr[-4_000:]}\nThe worker:\n{worker.output()[-4_000:]}"
    assert result.returncode == 0, output
    assert json.loads(result.stdout) == worker.library.results, output
    assert worker.process.poll() is None, output
    return output
