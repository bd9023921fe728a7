"""Pipelines that a client sends whole before it reads any reply."""
import contextlib
import socket

import pytest
import redis
from durable_groups import ask, durable, group, primary
from expectations import metrics, total
from http_client import Connection
from job_clusters import running
from resp_client import OK, RESPConnection, encode
from waiting import wait_until

MIB = 1 << 20
# Both are long enough that neither the requests nor the replies fit into the kernel's buffers.
KEY = b"k" * 100
VALUE = b"v" * 100
READ_COUNT = 150_000
OUTPUT_MAX = 8 * MIB
SHARED_ROOM = OUTPUT_MAX * 3 // 2


@pytest.fixture(scope="module", params=[1, 3], ids=["alone", "3-nodes"])
def front(request):
    """In a cluster, a node that forwards the commands of database 0."""
    with running(request.param, **durable(loops=2)) as cluster:
        yield (cluster.others(primary(cluster)) or cluster.nodes)[0]


def metric(node, *name_and_labels: str) -> float:
    with Connection(node.port) as http:
        return total(metrics(http), *name_and_labels)


def room_taken(node) -> float:
    return metric(node, "tribe_pubsub_backlog_bytes")


def closed_as_slow(node) -> float:
    return metric(node, "tribe_clients_dropped_total", 'reason="slow"')


@pytest.mark.heavy
@pytest.mark.parametrize("database", [16, 0])
def test_a_long_pipeline_of_redis_py_runs_once(front, database):
    ask(front, ("SET", KEY, VALUE), number=database)
    with redis.Redis("127.0.0.1", front.resp_port, db=database, socket_timeout=60) as client:
        pipeline = client.pipeline(transaction=False).incr("runs")
        for _ in range(READ_COUNT):
            pipeline.get(KEY)
        replies = pipeline.execute()

        assert (replies[0], replies.count(VALUE), client.get("runs")) == (1, READ_COUNT, b"1")
        wait_until(lambda: room_taken(front) == 0, "the open connection gives its room back")
    assert closed_as_slow(front) == 0


def send_what_fits(client: RESPConnection, data: bytes) -> None:
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
    client.socket.setblocking(False)
    client.socket.send(data)


@pytest.mark.memory
@pytest.mark.parametrize(("count", "database"), [(1, 16), (100, 16), (100, 0)])
def test_clients_that_never_read_take_bounded_memory_and_are_closed(count, database):
    value = b"v" * 1_000
    settings = durable(loops=2, cache={"memory": "512MiB", "valueMax": "1MiB"},
                       limits={"outputMax": OUTPUT_MAX, "idleTimeout": "3s"})
    with running(1, **settings) as cluster, contextlib.ExitStack() as stack:
        node = cluster["n1"]
        ask(node, ("SET", "k", value), number=database)
        resident, rooms = [node.resident_bytes()], []
        for _ in range(count):
            send_what_fits(stack.enter_context(group(node, database)), encode("GET", "k") * 50_000)

        def are_all_closed() -> bool:
            assert ask(node, ("SET", "other", 1), ("GET", "k"), number=database) == [OK, value]
            resident.append(node.resident_bytes())
            rooms.append(room_taken(node))
            return closed_as_slow(node) == count

        wait_until(are_all_closed, "all are closed", 60, interval=0.1)
        assert OUTPUT_MAX / 2 < max(rooms) <= min(count * OUTPUT_MAX, SHARED_ROOM)
        # The cache pays for each client's first mebibyte, and for the replies that were in flight by then. A buffer
        # that grows is briefly in memory twice.
        assert max(resident) - resident[0] < count * 3 * MIB + 2 * SHARED_ROOM
        wait_until(lambda: room_taken(node) == 0, "the room is given back")
