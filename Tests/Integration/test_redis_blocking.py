"""Blocking commands: on one loop, on four, and on three nodes."""
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
import tokens
from resp_client import OK, PONG, QUEUED, Error, NullArray, RESPConnection, encode
from upstash import run
from upstash_database import DatabaseConnection
from waiting import wait_until

pytestmark = pytest.mark.clustered

# A wait is renewed after a second, so a quicker answer shows that the push itself woke the client.
PROMPT_SECONDS = 0.6


@pytest.fixture
def open_resp():
    with ExitStack() as stack:

        def connect(port: int, database: int = 0, **options) -> RESPConnection:
            return stack.enter_context(RESPConnection(port, database=database, **options))

        yield connect


@pytest.fixture
def resp(node, open_resp):
    """Opens connections to the node, once it serves all partitions."""
    first = open_resp(node.resp_port)
    wait_until(lambda: first.call("FLUSHALL") == OK, "all partitions are served", 60)
    return lambda database=node.database, **options: open_resp(node.resp_port, database, **options)


@pytest.fixture
def client(node):
    with DatabaseConnection(node) as connection:
        yield connection


def blocked_ids(admin: RESPConnection) -> set[int]:
    lines = admin.call("CLIENT", "LIST").splitlines()
    clients = [dict(field.split(b"=", 1) for field in line.split()) for line in lines]
    return {int(client[b"id"]) for client in clients if b"b" in client[b"flags"]}


def block(admin: RESPConnection, connection: RESPConnection, *words) -> int:
    """Sends a command and returns the client's id once it is blocked."""
    number = connection.call("CLIENT", "ID")
    connection.send(encode(*words))
    wait_until(lambda: number in blocked_ids(admin), "the client is blocked")
    return number


def read_promptly(connection: RESPConnection):
    start = time.monotonic()
    reply = connection.read()
    assert time.monotonic() - start < PROMPT_SECONDS
    return reply


PUSH, ADD = ["RPUSH", "{q}", "a", "b"], ["ZADD", "{q}", 1, "a", 2, "b"]
FORMS = [
    (["BLPOP", "{q}x", "{q}", "{q}y", 0], PUSH, [b"{q}", b"a"]),
    (["BRPOP", "{q}", 0], PUSH, [b"{q}", b"b"]),
    (["BLMOVE", "{q}", "{q}done", "LEFT", "RIGHT", 0], PUSH, b"a"),
    (["BRPOPLPUSH", "{q}", "{q}done", 0], PUSH, b"b"),
    (["BLMPOP", 0, 2, "{q}x", "{q}", "RIGHT", "COUNT", 5], PUSH, [b"{q}", [b"b", b"a"]]),
    (["BZPOPMIN", "{q}x", "{q}", 0], ADD, [b"{q}", b"a", b"1"]),
    (["BZPOPMAX", "{q}", 0], ADD, [b"{q}", b"b", b"2"]),
    (["BZMPOP", 0, 2, "{q}", "{q}x", "MAX"], ADD, [b"{q}", [[b"b", b"2"]]]),
    (["XREAD", "BLOCK", 0, "STREAMS", "x", "{q}", "$", 0], ["XADD", "{q}", "1-1", "f", "v"],
     [[b"{q}", [[b"1-1", [b"f", b"v"]]]]]),
]


@pytest.mark.parametrize("database", [0, 18, 8])
@pytest.mark.timed
def test_each_command_is_woken_by_a_write_and_does_not_block_if_there_is_something(resp, database):
    admin, worker = resp(database), resp(database)
    for words, write, expected in FORMS:
        block(admin, worker, *words)
        admin.call(*write)
        assert read_promptly(worker) == expected, words
        admin.pipeline([["DEL", "{q}"], write])
        assert worker.call(*words) == expected, words
        admin.call("DEL", "{q}")


def test_keys_are_served_in_the_order_given(resp):
    client, names = resp(), [b"{queue}%d" % number for number in range(8)]
    apart = [b"queue:%d" % number for number in range(8)]
    for name in reversed(names + apart):
        client.call("RPUSH", name, 1, 2)
    assert [client.call("BRPOP", *names, 1)[0] for _ in range(14)] == [name for name in names[:7] for _ in range(2)]
    assert [client.call("LMPOP", 8, *apart, "LEFT", "COUNT", 2)[0] for _ in apart] == apart
    assert client.call("LMPOP", 8, *names, "LEFT", "COUNT", 3) == [names[7], [b"1", b"2"]]
    assert client.call("LMPOP", 8, *names, "LEFT") == NullArray


@pytest.mark.timed
def test_the_client_that_blocked_first_is_served_first(start_node, open_resp):
    """On one loop. Elsewhere the next client is woken too if the first needs more than 20 ms to pop."""
    server = start_node()
    admin, *workers = (open_resp(server.resp_port) for _ in range(5))
    for worker in workers:
        block(admin, worker, "BLPOP", "other", "queue", 0)
    for number, worker in enumerate(workers):
        admin.call("RPUSH", "queue", number)
        assert read_promptly(worker) == [b"queue", b"%d" % number]


@pytest.mark.timed
def test_a_timeout_gives_null_and_commands_behind_it_wait(resp):
    client, start = resp(), time.monotonic()
    replies = client.pipeline([["PING"], ["BLPOP", "a", "{a}b", 0.15], ["BRPOPLPUSH", "{a}", "{a}2", "0.0001"],
                               ["XREAD", "BLOCK", 50, "STREAMS", "a", "$"], ["RPUSH", "a", 1]])
    assert replies == [PONG, NullArray, NullArray, NullArray, 1]
    assert 0.2 <= time.monotonic() - start < 0.2 + PROMPT_SECONDS


def test_malformed_calls_and_wrong_types_are_refused_at_once(resp):
    client = resp()
    client.call("SET", "text", 1)
    for words, text in [
        (["BLPOP", "a", "b", "x"], b"ERR timeout is not a float or out of range"),
        (["BZPOPMIN", "a", "b", -1], b"ERR timeout is negative"),
        (["BLMPOP", "x", 0, "a", "LEFT"], b"ERR numkeys should be greater than 0"),
        (["BZMPOP", 0, 2, "a", "b", "LEFT"], b"ERR syntax error"),
        (["BLMOVE", "{a}", "{a}2", "UP", "LEFT", 0], b"ERR syntax error"),
        (["XREAD", "BLOCK", 0.5, "STREAMS", "a", "b", 0, 0], b"ERR timeout is not an integer or out of range"),
    ]:
        assert client.call(*words) == Error(text), words
    assert client.call("BLPOP", "{text}a", "text", 0).code == "WRONGTYPE"
    assert client.call("XREAD", "BLOCK", 0, "STREAMS", "a", "text", "$", "$").code == "WRONGTYPE"


def test_transactions_scripts_and_rest_get_one_try(resp, client):
    connection = resp()
    assert connection.pipeline([["MULTI"], ["BLPOP", "{a}", 0], ["BRPOPLPUSH", "{a}", "{a}2", 0], ["EXEC"]]) == [
        OK, QUEUED, QUEUED, [NullArray, None]]
    assert connection.call("EVAL", "return redis.call('BLPOP', KEYS[1], 0)", 1, "a") is None
    assert run(client, "BLPOP", "a", "b", 0) is None
    connection.call("RPUSH", "b", "job")
    assert run(client, "BLPOP", "a", "b", 0) == ["b", "job"]


@pytest.mark.parametrize("writes", [
    [["EVAL", "return redis.call('RPUSH', KEYS[1], 'job')", 1, "queue"]],
    [["MULTI"], ["RPUSH", "queue", "taken back"], ["DEL", "queue"], ["RPUSH", "queue", "job"], ["EXEC"]],
    [["SET", "queue", "text"], ["RPUSH", "new", "job"], ["RENAME", "new", "queue"]],
    [["RPUSH", "{queue}2", "job"], ["LMOVE", "{queue}2", "queue", "LEFT", "LEFT"]],
], ids=["script", "transaction", "rename", "move"])
@pytest.mark.timed
def test_every_way_of_writing_wakes_a_client(resp, writes):
    admin, worker = resp(), resp()
    block(admin, worker, "BLPOP", "queue", 0)
    admin.pipeline(writes)
    assert read_promptly(worker) == [b"queue", b"job"]


@pytest.mark.parametrize("leave", [RESPConnection.close, RESPConnection.reset])
def test_a_client_that_has_left_takes_nothing(resp, leave):
    admin, leaver, worker = resp(), resp(), resp()
    block(admin, leaver, "BLPOP", "queue", 0)
    block(admin, worker, "BLPOP", "queue", 0)
    leave(leaver)
    admin.call("RPUSH", "queue", "job")
    assert worker.read() == [b"queue", b"job"]
    block(admin, worker, "BLPOP", "queue", 0)
    leave(worker)
    wait_until(lambda: not blocked_ids(admin), "the client is gone without a push")


def test_a_blocked_client_is_counted_and_can_be_unblocked(resp):
    admin, worker = resp(), resp()
    number = block(admin, worker, "BLPOP", "a", "{a}b", 0)
    assert b"blocked_clients:1\r\n" in admin.call("INFO", "clients")
    assert admin.call("CLIENT", "UNBLOCK", number) == 1
    assert worker.read() == NullArray
    assert admin.call("CLIENT", "UNBLOCK", number) == 0
    block(admin, worker, "XREAD", "BLOCK", 0, "STREAMS", "a", "$")
    assert admin.call("CLIENT", "UNBLOCK", number, "ERROR") == 1
    assert worker.read() == Error(b"UNBLOCKED client unblocked via CLIENT UNBLOCK")
    assert b"blocked_clients:0\r\n" in admin.call("INFO", "clients")


@pytest.mark.timed
def test_an_entry_wakes_every_reader_and_one_consumer_of_each_group(resp):
    admin, readers, consumers = resp(), [resp(), resp()], [resp(), resp(), resp()]
    admin.pipeline([["XADD", "s", "1-1", "old", 1], *(["XGROUP", "CREATE", "s", name, "$"] for name in "gh")])
    for reader in readers:
        block(admin, reader, "XREAD", "BLOCK", 0, "STREAMS", "s", "$")
    for number, (consumer, group) in enumerate(zip(consumers, "ghg")):
        block(admin, consumer, "XREADGROUP", "GROUP", group, number, "BLOCK", 0, "STREAMS", "s", ">")
    admin.call("XADD", "s", "2-1", "new", 1)
    delivery = [[b"s", [[b"2-1", [b"new", b"1"]]]]]
    for connection in [*readers, consumers[1]]:
        assert read_promptly(connection) == delivery
    # Either consumer of the first group may win: the other group's read can wake the second before the first has tried.
    [(winner, _)] = wait_until(lambda: admin.call("XPENDING", "s", "g")[3], "a consumer has the entry", PROMPT_SECONDS)
    assert read_promptly(consumers[int(winner)]) == delivery
    admin.call("XGROUP", "DESTROY", "s", "g")
    assert read_promptly(consumers[2 - int(winner)]).code == "NOGROUP"


def test_workers_on_several_queues_get_each_job_once(resp):
    producer, names, jobs = resp(), ["{q}critical", "{q}default", "{q}low"], 300

    def work(connection: RESPConnection) -> list[int]:
        taken = []
        while (job := connection.call("BRPOP", *names, 15)[1]) != b"stop":
            taken.append(int(job))
        return taken

    with ThreadPoolExecutor(6) as pool:
        workers = [pool.submit(work, resp()) for _ in range(6)]
        for number in range(jobs):
            producer.call("LPUSH", names[number % 3], number)
        wait_until(lambda: producer.call("EXISTS", *names) == 0, "the queues are empty")
        producer.call("LPUSH", names[2], *["stop"] * 6)
        assert sorted(job for worker in workers for job in worker.result()) == list(range(jobs))


def test_blocked_time_is_neither_idle_nor_slow(start_node, open_resp):
    client = open_resp(start_node(loops=2).resp_port)
    assert client.call("CONFIG", "SET", "timeout", 1, "slowlog-log-slower-than", 500_000) == OK
    assert client.call("BLPOP", "queue", 1.6) == NullArray
    assert client.call("BLPOP", "queue", 0.3) == NullArray
    assert client.call("SLOWLOG", "LEN") == 0


def test_a_node_that_stops_answers_blocked_clients_with_null(start_node, open_resp):
    server = start_node()
    worker = open_resp(server.resp_port)
    with RESPConnection(server.resp_port) as admin:
        block(admin, worker, "BLPOP", "queue", 0)
    server.process.send_signal(signal.SIGTERM)
    assert worker.read_to_end() == b"*-1\r\n"
    worker.close()
    assert server.process.wait(10) == 0


def test_revoking_a_token_ends_its_waits(start_node, open_resp, tmp_path):
    file = tokens.write(tmp_path / "tokens.json", [tokens.entry("admin"), tokens.entry("worker")])
    server = start_node(tokens=file)
    admin, worker = open_resp(server.resp_port), open_resp(server.resp_port)
    assert [admin.call("AUTH", tokens.text("admin")), worker.call("AUTH", tokens.text("worker"))] == [OK, OK]
    block(admin, worker, "BLPOP", "queue", 0)
    tokens.write(file, [tokens.entry("admin")])
    server.process.send_signal(signal.SIGHUP)
    assert worker.read().code == "NOAUTH"


@pytest.mark.full
def test_clients_stay_blocked_while_a_primary_is_replaced(start_cluster, open_resp):
    cluster = start_cluster()
    cluster.wait_until_copied()
    # Among so many queues, some have their primary on the node that dies.
    admin, names = open_resp(cluster["n1"].entry["resp"], 16), [b"queue:%d" % number for number in range(20)]
    workers = [open_resp(cluster["n1"].entry["resp"], 16) for _ in names]
    for worker, name in zip(workers, names):
        block(admin, worker, "BLPOP", name, 0)
    cluster["n3"].kill()
    for worker, name in zip(workers, names):
        wait_until(lambda name=name: admin.call("RPUSH", name, "job") == 1, "the queue is served again", 30)
        assert worker.read() == [name, b"job"]


def test_wait_counts_the_second_node_of_a_cluster(node, resp):
    client, copies = resp(), int(hasattr(node, "cluster"))
    wait_until(lambda: client.pipeline([["RPUSH", "queue", "job"], ["WAIT", 1, 0]])[1] == copies, "it is copied")
    assert client.call("WAIT", 5, 0) == copies
    assert client.call("WAIT", 1, -1) == Error(b"ERR timeout is negative")


@pytest.mark.full
def test_wait_never_vouches_for_a_write_with_one_copy(start_cluster, open_resp):
    cluster = start_cluster(2)
    cluster.wait_until_copied()
    client = open_resp(cluster["n1"].entry["resp"], 16)
    cluster["n2"].kill()
    wait_until(lambda: client.call("SET", "a", 1) == OK, "the survivor serves the key", 30)
    assert client.pipeline([["WAIT", 1, 0], ["SET", "a", 2], ["WAIT", 1, 0], ["PING"], ["WAIT", 1, 0]]) == [
        0, OK, 0, PONG, 0]
