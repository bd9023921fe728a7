"""Clusters that have not finished their upgrade, so that the keys of their databases 1 to 7 are still in the caches."""
import os
import signal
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


def forget_finish(cluster):
    """Stops a new cluster, and leaves its nodes only what they have cached."""
    for node in cluster.nodes:
        node.process.send_signal(signal.SIGTERM)
    for node in cluster.nodes:
        assert node.process.wait(60) == 0
        for file in [file for pattern in ("jobs*", "registry*", "finished-*") for file in data(node).glob(pattern)]:
            file.unlink()
        (data(node) / "zero").write_text("0 0 0\n")
        (data(node) / "seven").write_text("1 0 0\n")


@contextmanager
def upgraded(count: int = 3, prepare=None, **settings):
    """`prepare` gets the first node, and writes the old keys of a database to its number plus 15."""
    with planned(count, **settings) as cluster:
        for node in cluster.nodes if PREVIOUS or not prepare else []:
            make_upgraded(node)
            node.program = Path(PREVIOUS or TRIBE)
        cluster.start()
        if prepare:
            prepare(cluster["n1"])
        if PREVIOUS:
            for node in cluster.nodes:
                assert node.stop() == 0
                node.program = TRIBE
                wait_until_all_is_well(node.start())
        elif prepare:
            forget_finish(cluster)
            cluster.start()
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
