"""Wagtail on PostgreSQL, set up by the manual alone, must complete all tasks of twenty edits in its admin.

Wagtail enqueues its tasks inside transactions, from code that an application cannot change. A task that runs before the
commit finds no row and dies, or puts the old row into the search index.
"""
import argparse
import json
import os
import re
import signal
import subprocess
from pathlib import Path

import report
from cluster_node import ClusterNode
from http_client import Connection
from postgres_server import PostgresServer
from servers import REPOSITORY, Server
from waiting import wait_until

PYTHON = str(REPOSITORY / ".build-wagtail/bin/python")
CLIENT = REPOSITORY / "clients/python"
PAGES = 10
"""Each is created and then edited."""
COMMAND_SECONDS_MAX = 600


class Site(Server):
    """A new Wagtail project. Its process is the worker."""

    name = "wagtail"
    start_seconds = 120

    def __init__(self, node: ClusterNode, database: PostgresServer, has_atomic_requests: bool) -> None:
        super().__init__()
        self.variables = {
            "TRIBE_URL": f"http://127.0.0.1:{node.port}",
            "PYTHONPATH": os.pathsep.join([str(CLIENT), str(Path(__file__).parent)]),
        }
        self.connection = {
            "ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1", "PORT": database.port, "USER": "shop",
            "NAME": "postgres", "ATOMIC_REQUESTS": has_atomic_requests,
        }

    def command(self) -> list[str]:
        return [PYTHON, str(self.folder / "site/manage.py"), "tribe_worker"]

    def environment(self) -> dict[str, str]:
        ignored = ("TRIBE_", "DJANGO_")
        return {name: value for name, value in os.environ.items() if not name.startswith(ignored)} | self.variables

    def is_ready(self) -> bool:
        return "taking jobs" in self.output()

    def create(self) -> None:
        (self.folder / "site").mkdir()
        self.run(str(Path(PYTHON).with_name("wagtail")), "start", "mysite", ".")
        with (self.folder / "site/mysite/settings/base.py").open("a") as settings:
            settings.write(f"\nDATABASES = {{'default': {self.connection!r}}}\n")
            settings.write("INSTALLED_APPS += ['django.contrib.postgres']\n")  # For Wagtail's search index.
            settings.write(settings_from_manual())
        self.run("manage.py", "migrate")

    def run(self, *arguments: str) -> str:
        return subprocess.run(
            [PYTHON, *arguments], cwd=self.folder / "site", env=self.environment(), stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, text=True, timeout=COMMAND_SECONDS_MAX, check=True).stdout


def settings_from_manual() -> str:
    manual = (REPOSITORY / "docs/python-frameworks.md").read_text()
    (lines,) = re.findall(r"# mysite/settings.py\n(.*?)```", manual, re.DOTALL)
    return str(lines).replace('"shop", ', "")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """It has no options."""


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    # The servers have sessions of their own, and would outlive this process.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    rows = []
    is_clean = True
    for has_atomic_requests in (False, True):
        states, found = edit_site(has_atomic_requests)
        completed = states.count("completed")
        is_clean &= completed == len(states) >= 2 * PAGES and found == PAGES
        rows.append([str(has_atomic_requests), f"{completed} of {len(states)}", f"{found} of {PAGES}"])
    return report.table(["ATOMIC_REQUESTS", "tasks completed", "pages found by their last title"], rows), is_clean


def edit_site(has_atomic_requests: bool) -> tuple[list[str], int]:
    """Returns the states of all tasks, and how many pages the search finds."""
    with ClusterNode({"loops": 1}) as node, PostgresServer() as database:
        with Connection(node.port) as probe:
            wait_until(lambda: probe.request("GET", "/readyz").status == 200, "the node is ready")
        site = Site(node, database, has_atomic_requests)
        try:
            site.create()
        except BaseException:
            site.discard()
            raise
        with site:
            command = f"import wagtail_edits; wagtail_edits.edit_and_report({PAGES})"
            findings = json.loads(site.run("manage.py", "shell", "--verbosity=0", "--command", command))
    return findings["states"], findings["found"]
