"""Clusters that start from what a release has stored. Tests/Releases/README.md describes the files.

Jobs, leases and entries expire, so the nodes' clocks are set to the day after the recording.
"""
import json
import subprocess
import tarfile
import time
from contextlib import contextmanager
from pathlib import Path

import pytest
from cluster import Cluster
from job_clusters import data
from releases import LARGE_ABBREVIATION, LARGE_PAYLOAD, redis_output
from support_files import SUPPORT

__all__ = ["clock_library", "expected", "prepared"]

DAY_SECONDS = 86_400


@pytest.fixture
def expected(file) -> dict:
    return json.loads(file.with_name("expected.json").read_text().replace(LARGE_ABBREVIATION, LARGE_PAYLOAD))


@pytest.fixture(scope="module")
def clock_library(tmp_path_factory) -> Path:
    library = tmp_path_factory.mktemp("clock") / "wrong_clock.so"
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, SUPPORT / "wrong_clock.c"], check=True)
    return library


@pytest.fixture
def prepared(expected, clock_library, tmp_path):
    """A cluster that has not started, with the data directories of an archive or with empty ones."""
    @contextmanager
    def prepare(count: int, settings: dict, archive: Path | None = None, at: int = expected["recorded"] + DAY_SECONDS):
        offset = at - int(time.time())
        # The stored roster names other ports, and a higher generation replaces it.
        cluster = Cluster(count, settings | {"generation": 10}, secret=True)
        try:
            if archive:
                with tarfile.open(archive) as files:
                    files.extractall(tmp_path)
            for node in cluster.nodes:
                node.prefix = ("env", f"LD_PRELOAD={clock_library}", f"WRONG_BY={offset}")
                if archive:
                    (tmp_path / "data" / node.id).rename(data(node))
                    # An upgrade finds its directory in place. This one would count as a copy, and pause its schedules.
                    (data(node) / "place").unlink(missing_ok=True)
            yield cluster
        finally:
            cluster.end()

    return prepare


def outside_the_move(replies: list) -> list:
    """Those that a node gives before the keys of databases 1 to 7 have moved."""
    return [[words, reply] for words, reply in replies if words[0] != "-n" or int(words[1]) in (0, *range(8, 16))]


def expect_replies(node, replies: list):
    assert [[words, redis_output(node, words)] for words, _ in replies] == replies
