"""Clusters that have not finished their upgrade, so that their databases 1 to 7 are still the caches."""
import os
from contextlib import contextmanager
from pathlib import Path

from job_clusters import data, planned, wait_until_all_is_well
from node_requests import connect, run
from receiver import send
from resp_client import OK, Error
from servers import TRIBE
from waiting import wait_until

FINISH = "/v1/cluster/upgrade/finish"
MOVING = "the keys of databases 1 to 7 are moving to disk"
MOVED = "databases 1 to 7 are durable"
# With the previous release's program, the clusters begin on that, and are upgraded one node at a time.
PREVIOUS = os.environ.get("TRIBE_PREVIOUS")


def make_upgraded(node):
    """Before its first start. The node then takes its folder for one from before databases 1 to 7 became durable."""
    data(node).mkdir(mode=0o700)
    (data(node) / "seven").write_text("1 0 0\n")


@contextmanager
def upgraded(count: int = 3, **settings):
    with planned(count, **settings) as cluster:
        for node in cluster.nodes:
            make_upgraded(node)
            if PREVIOUS:
                node.program = Path(PREVIOUS)
        cluster.start()
        for node in cluster.nodes if PREVIOUS else []:
            assert node.stop() == 0
            node.program = TRIBE
            wait_until_all_is_well(node.start())
        yield cluster


def finish(node, *options):
    done = run(node, "upgrade", "finish", "--yes", *options)
    assert done.returncode == 0, done.stderr
    wait_until(lambda: node.has_logged(MOVED), "the move has ended", 60)
    return done


def refusal_of_finish(node, **members) -> str:
    answer = send(node, "POST", FINISH, {"confirm": True} | members)
    assert answer.status == 409, answer
    return answer.json()["detail"]


def write(node, database: int, commands: list):
    with connect(node, database) as redis:
        for first in range(0, len(commands), 500):
            assert not [reply for reply in redis.pipeline(commands[first:first + 500]) if isinstance(reply, Error)]


def is_durable(node, database: int) -> bool:
    with connect(node) as redis:
        assert redis.call("SELECT", database) == OK
        return b"aof_enabled:1" in redis.call("INFO", "persistence")
