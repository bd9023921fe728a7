"""Clean reads through long stalls and failovers: they go on, and show no old value (durable rules: checks, order of
reads)."""
import time
from contextlib import ExitStack, suppress

import pytest
from durable_groups import ask, durable, primary, settle
from http_client import BrokenAnswer
from job_clusters import planned, set_roster
from network import Network
from node_requests import connect
from resp_client import OK, QUEUED, BrokenReply, Error
from stalled_logs import (
    Request,
    count_of_keys,
    let_replies_arrive,
    stallable,
    stalled,
    store,
    transaction,
    unconfirmed,
)
from test_groups_clean_reads import CHANGE, GET, STORED, expect_answers
from waiting import wait_until

pytestmark = pytest.mark.heavy

# Longer than the 5 s after which a node takes its disk for hung.
LONG_STALL_SECONDS = 7


@pytest.mark.parametrize("shape", ["3-loops", "3-nodes"])
def test_reads_of_other_keys_are_answered_after_the_disks_count_as_hung(shape, tmp_path):
    with stallable(shape, tmp_path) as cluster:
        store(cluster["n1"], STORED)
        with unconfirmed(cluster, CHANGE):
            end = time.monotonic() + LONG_STALL_SECONDS
            expect_answers(cluster)

            def is_over() -> bool:
                was_over = time.monotonic() > end
                expect_answers(cluster, may_be_silent=True)
                return was_over

            wait_until(is_over, "the stall is long enough", LONG_STALL_SECONDS + 20, 0.5)


def values(request: Request) -> list:
    """The replies that show a value. A node that has lost its role may refuse, or close the connection."""
    with suppress(BrokenReply, BrokenAnswer, ConnectionError):
        request.finish()
    replies = [reply for reply in request.replies if not isinstance(reply, Error) and reply not in (OK, QUEUED)]
    return [reply for reply in replies if not (isinstance(reply, dict) and "error" in reply)]


def reads_of_the_owner(node, stack: ExitStack) -> list[Request]:
    return [stack.enter_context(Request(node, commands, route)) for commands, route in [
        ([["GET", "owner"]], None), ([["GET", "owner"]] * 20, None), ([["MGET", "owner", "owner"]], None),
        ([["EVAL_RO", GET, 1, "owner"]], None), (transaction(["GET", "owner"]), None), ([["GET", "owner"]], "/db/0")]]


def write_owner(node, value: str):
    def is_written() -> bool:
        with connect(node) as redis:
            return redis.call("SET", "owner", value) == OK

    wait_until(is_written, "database 0 takes the write", 60, 0.05)


def test_a_primary_that_was_paused_shows_no_old_value(start_cluster):
    cluster = start_cluster(3, settings=durable(replicas=3, loops=2))
    ask(cluster["n1"], ("SET", "owner", "old"), number=0)
    settle(cluster)
    deposed = primary(cluster, 0)
    with ExitStack() as stack:
        early = stack.enter_context(Request(deposed, [["GET", "owner"]]))
        assert early.finish() == [b"old"]
        with deposed.stalled(0):
            write_owner(cluster.others(deposed)[0], "new")
            # These are the first thing that it finds when it wakes.
            requests = [early.again(), *reads_of_the_owner(deposed, stack)]
        assert "old" not in str([values(request) for request in requests])
    assert ask(deposed, ("GET", "owner"), number=0) == [b"new"]


def test_a_primary_that_is_cut_off_answers_no_read():
    """Only the check can hold these reads back: their key is clean, and the node has not noticed the cut yet."""
    with Network(3) as network, planned(**durable(replicas=3, loops=2, insecure=True)) as cluster, ExitStack() as stack:
        for number, node in enumerate(cluster.nodes, 1):
            node.entry["host"], node.prefix = network.address(number), network.inside(number)
        set_roster(cluster, cluster.nodes)
        cluster.start()
        write_owner(cluster["n1"], "old")
        cluster.wait_until_settled()
        deposed = primary(cluster, 0)
        others = cluster.others(deposed)
        links = [(cluster.nodes.index(deposed) + 1, cluster.nodes.index(node) + 1) for node in others]
        for link in links:
            network.cut(*link)
        requests = reads_of_the_owner(deposed, stack)
        write_owner(others[0], "new")
        requests += reads_of_the_owner(deposed, stack)
        let_replies_arrive(requests)
        for link in links:
            network.heal(*link)
        assert "old" not in str([values(request) for request in requests])


def test_a_pipeline_across_a_failover_never_shows_time_going_back(tmp_path):
    """Two keys expire at the same moment. Before it, the primary answers the read of the clean key. After it, the next
    primary runs the earlier read of the dirty key again, and finds nothing."""
    with stallable("3-nodes", tmp_path) as cluster, ExitStack() as stack:
        settle(cluster)
        old = primary(cluster, 0)
        deadline = time.time() + 3
        store(old, [["SET", key, "a", "PXAT", int(deadline * 1_000)] for key in ("dirty", "text")])
        with stalled(cluster.nodes):
            stack.enter_context(Request(old, transaction(["APPEND", "dirty", "b"], ["SET", "one more", 1])))
            wait_until(lambda: count_of_keys(old) != [b"3"], "the primary has made the change")
            pipelines = [stack.enter_context(Request(node, [first, second], route))
                         for node in cluster.others(old) for route in (None, None, "/db/0/pipeline")
                         for first in (["GET", "dirty"], ["MGET", "dirty", "text"], ["EVAL_RO", GET, 1, "dirty"])
                         for second in (["GET", "text"], ["MGET", "text", "text"])]
            wait_until(lambda: time.time() > deadline, "the keys have expired")
            assert not any(let_replies_arrive(pipelines))
            old.kill()
        shown = [values(pipeline) for pipeline in pipelines]
        assert [replies for replies in shown if "'a'" in str(replies)] == []
        assert [None, None] in shown, "no pipeline was answered"
