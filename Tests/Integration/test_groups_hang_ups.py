"""A command that has waited for an outage is dropped if its client has gone, and no other is (durable rules: hang-ups,
silence)."""
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

import pytest
from durable_groups import ask, primary, settle, with_failing_disks
from expectations import metrics, total
from http_client import Connection
from node_requests import connect
from resp_client import CACHE, OK, RESPConnection, encode
from stalled_logs import (
    SILENCE_SECONDS,
    Request,
    count_of_keys,
    let_last,
    silent,
    stalled,
    store,
    transaction,
)
from waiting import wait_until

pytestmark = pytest.mark.heavy

# Connections take the loops in turn, so this many reach all of them.
LOOPS = 4
# Well over the 500 ms after which a command may be dropped.
WAIT_SECONDS = 1
# Longer than a request's deadline, and than the 5 s after which a node takes its disk for hung.
LONG_STALL_SECONDS = 7
PUSH = "return redis.call('RPUSH', KEYS[1], ARGV[1])"


@contextmanager
def four_loops(count: int, folder):
    with with_failing_disks(count, folder, loops=LOOPS, cache={"memory": "512MiB"}) as cluster:
        ask(cluster["n1"], ("SET", "resident", 1), number=0)
        yield cluster


@pytest.fixture(scope="module", params=[1, 3], ids=["1-node", "3-nodes"])
def shared(request, tmp_path_factory):
    with four_loops(request.param, tmp_path_factory.mktemp("disks")) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared):
    shared.wait_until_settled()
    store(shared["n1"], [["FLUSHALL"], ["SET", "resident", 1]])
    return shared


@pytest.fixture
def own_cluster(tmp_path):
    """For tests that harm a node."""
    with four_loops(3, tmp_path) as cluster:
        settle(cluster)
        yield cluster


def entrances(nodes) -> list:
    """Each node once for each of its loops."""
    return [node for node in nodes for _ in range(LOOPS)]


def half_close(redis: RESPConnection):
    redis.socket.shutdown(socket.SHUT_WR)


def stay(_: RESPConnection):
    pass


def send_and_leave(node, commands: list, leave=half_close, database: int = 0) -> RESPConnection:
    """After a half-close, which the node cannot tell from a hang-up, the test can still see what the node does."""
    redis = RESPConnection(node.resp_port, timeout=60, database=database)
    redis.send(b"".join(encode(*words) for words in commands))
    leave(redis)
    return redis


def last_words(redis: RESPConnection) -> bytes:
    """Waits until the node closes the connection."""
    with redis:
        redis.socket.settimeout(20)
        return redis.read_to_end()


def pushes(key: str, count: int) -> list:
    """Push the numbers below `count`, by all the ways that a write can take."""
    def push(number: int) -> list:
        plain = ["RPUSH", key, number]
        return {7: [["EVAL", PUSH, 1, key, number]], 13: transaction(plain)}.get(number % 20, [plain])

    return [words for number in range(count) for words in push(number)]


def numbers(node, key: str, database: int = 0) -> list[int]:
    return [int(item) for item in ask(node, ("LRANGE", key, 0, -1), number=database)[0]]


def keys_after_all_writes(nodes, pattern: str, database: int = 0) -> list[bytes]:
    """A write that still waited in one of the nodes would run before these do."""
    for node in nodes:
        ask(node, ("SET", "last", 1), number=database)
    return ask(nodes[0], ("KEYS", pattern), number=database)[0]


# A silent log


def test_a_write_that_waits_for_a_silent_log_is_dropped_with_its_pipeline(cluster):
    firsts = [[["SET", "gone", 1]], [["SET", "gone", "x" * 20_000]], [["MSET", "gone", 1, "gone:too", 1]],
              [["EVAL", PUSH, 1, "gone", 1]], transaction(["INCR", "gone"]), pushes("gone:list", 300)]
    rest = [["SET", "gone:later", 1], ["EVAL", PUSH, 1, "gone:last", 1]]
    with silent(cluster):
        for leave in (RESPConnection.close, RESPConnection.reset):
            for node in entrances(cluster.nodes):
                send_and_leave(node, [["SET", "gone", 1], *rest], leave)
        leavers = [send_and_leave(node, first + rest) for first in firsts for node in entrances(cluster.nodes)]
        assert {last_words(redis) for redis in leavers} <= {b"", b"+OK\r\n+QUEUED\r\n"}
        let_last(WAIT_SECONDS)
    assert keys_after_all_writes(cluster.nodes, "gone*") == []


def test_no_write_to_another_database_runs_without_the_dropped_one_before_it(cluster):
    with silent(cluster):
        leavers = [send_and_leave(node, [["SET", "gone", 1], ["SELECT", database], ["SET", "gone", 1]])
                   for database in (1, 9, CACHE) for node in entrances(cluster.nodes)]
        assert {last_words(redis) for redis in leavers} == {b""}
    assert {database: keys_after_all_writes(cluster.nodes, "gone", database) for database in (0, 1, 9, CACHE)} == {
        0: [], 1: [], 9: [], CACHE: []}


def test_a_flush_whose_client_has_gone_deletes_nothing(cluster):
    with silent(cluster):
        # It also waits for the disk with the other databases, whose logs are not silent yet.
        flushing_all = send_and_leave(cluster.nodes[-1], [["FLUSHALL"]])
        assert {last_words(send_and_leave(node, [["FLUSHDB"]])) for node in cluster.nodes} == {b""}
        let_last(WAIT_SECONDS)
    assert last_words(flushing_all) == b""
    assert keys_after_all_writes(cluster.nodes, "resident") == [b"resident"]


def test_a_short_pause_lets_no_pop_take_an_item_for_a_client_that_has_gone(cluster):
    store(node := cluster.nodes[-1], [["RPUSH", "tasks", "job"]])
    with paused(node, 400):
        assert last_words(send_and_leave(node, [["BRPOP", "tasks", 0]])) == b""
    assert ask(node, ("LLEN", "tasks"), number=0) == [1]


def test_clients_that_hang_up_and_send_again_lose_one_pop_and_repeat_one_push(cluster):
    node = cluster.nodes[-1]
    store(node, [["RPUSH", "tasks", *range(20)]])
    push, pop = [["RPUSH", "payouts", "seller"]], [["BLPOP", "tasks", 2]]
    with ExitStack() as stack:
        with stalled(cluster.nodes):
            for _ in range(3):
                tries = [send_and_leave(node, commands, stay) for commands in (push, pop)]
                let_last(SILENCE_SECONDS)
                for redis in tries:
                    redis.close()
            last = [stack.enter_context(Request(node, commands)) for commands in (push, pop)]
        assert [request.finish() for request in last] == [[2], [[b"tasks", b"1"]]]
    assert ask(node, ("LLEN", "payouts"), ("LLEN", "tasks"), number=0) == [2, 18]


def test_a_patient_write_outlasts_a_long_stall_beside_reads(cluster):
    nodes = entrances(cluster.nodes)
    with ExitStack() as stack:
        readers = [stack.enter_context(connect(node)) for node in nodes]
        with silent(cluster):
            writers = [stack.enter_context(Request(node, [["SET", f"patient:{number}", 1, "NX"]]))
                       for number, node in enumerate(nodes)]
            for _ in range(LONG_STALL_SECONDS):
                let_last(1)
                # The write has not begun, so even its own key is clean.
                assert {redis.call("GET", "resident") for redis in readers} == {b"1"}
                assert {redis.call("GET", "patient:0") for redis in readers} == {None}
            assert not any(writer.arrived() for writer in writers)
        assert [writer.finish() for writer in writers] == [[OK]] * len(writers)


def test_writes_keep_their_order_through_a_silence(cluster):
    """Each pipeline comes in three pieces: as the stall begins, in the silence, and as that ends."""
    commands = {f"list:{number}": pushes(f"list:{number}", 300) for number in range(2 * LOOPS * len(cluster.nodes))}
    with ExitStack() as stack:
        clients = {key: stack.enter_context(connect(node))
                   for key, node in zip(commands, entrances(cluster.nodes) * 2, strict=True)}
        leavers = list(clients)[len(clients) // 2:]

        def send(piece: slice):
            for key, redis in clients.items():
                redis.send(b"".join(encode(*words) for words in commands[key][piece]))

        with stalled(cluster.nodes):
            send(slice(5))
            let_last(SILENCE_SECONDS)
            send(slice(5, 150))
            for key in leavers:
                clients.pop(key).close()
            let_last(WAIT_SECONDS)
        send(slice(150, None))
        for key, redis in clients.items():
            assert [redis.read() for _ in commands[key]][-1] == 300
    for key in commands:
        stored = numbers(cluster["n1"], key)
        assert stored == list(range(len(stored) if key in leavers else 300)), key


def test_a_parted_transaction_that_has_written_runs_to_its_end(cluster):
    """Its first part writes to a cache, and its second meets the silent log."""
    nodes = entrances(cluster.nodes)

    def count(database: int) -> int:
        return len(ask(cluster["n1"], ("KEYS", "parted:*"), number=database)[0])

    with silent(cluster):
        for number, node in enumerate(nodes):
            write = ["SET", f"parted:{number}", 1]
            send_and_leave(node, transaction(write, ["SELECT", 0], write), RESPConnection.close, CACHE)
        wait_until(lambda: count(CACHE) == len(nodes), "all have written")
        let_last(WAIT_SECONDS)
    wait_until(lambda: count(0) == len(nodes), "all have run to their end")


@pytest.mark.parametrize("source", [1, CACHE])
def test_a_move_that_has_written_runs_to_its_end(cluster, source):
    home, node = primary(cluster, 0), cluster.nodes[-1]
    ask(node, ("SET", "moved", "value"), number=source)
    before = count_of_keys(home)
    with stalled(cluster.nodes):
        with send_and_leave(node, [["MOVE", "moved", 0]], stay, source):
            wait_until(lambda: count_of_keys(home) != before, "the key has been copied")
        let_last(SILENCE_SECONDS)
    wait_until(lambda: ask(node, ("EXISTS", "moved"), number=source) == [0], "the original is removed")
    assert ask(node, ("GET", "moved"), number=0) == [b"value"]


# Clients that send and close, as `nc -N` does


def load_and_close(node, database: int, prefix: str, count: int, size: int):
    commands = [["SET", f"{prefix}:{number}", "x" * size] for number in range(count)]
    with send_and_leave(node, commands, database=database) as redis:
        assert redis.read_to_end() == b"+OK\r\n" * count


def test_a_half_close_into_an_empty_database_loses_nothing(cluster):
    """None of these databases has been used, so its first command waits for a load."""
    for database, node in zip([2, 3, 4, 5, 6, 7, *range(10, 16)], entrances(cluster.nodes), strict=False):
        load_and_close(node, database, "key", 1_000, 10)
        assert ask(node, ("DBSIZE",), number=database) == [1_000]


@pytest.mark.parametrize("count, size", [(1_000, 100_000), (100_000, 10)], ids=["100-MB", "small-keys"])
def test_a_half_close_behind_a_bulk_load_loses_nothing(cluster, count, size):
    node = (cluster.others(primary(cluster, 0)) or cluster.nodes)[0]
    load_and_close(node, 0, "key", count, size)
    assert ask(node, ("DBSIZE",), number=0) == [count + 1]


def test_slow_syncs_are_no_silence(cluster):
    """The log is never idle, and a write that it held back would be dropped."""
    def keep_loading(number: int, node):
        for turn in range(4):
            load_and_close(node, 0, f"{number}:{turn}", 20, 2_000)

    nodes = entrances(cluster.nodes)
    files = [node.folder / "slow" for node in cluster.nodes]
    for file in files:
        file.touch()
    try:
        with ThreadPoolExecutor(len(nodes)) as pool:
            list(pool.map(keep_loading, range(len(nodes)), nodes))
    finally:
        for file in files:
            file.unlink()
    assert ask(cluster["n1"], ("DBSIZE",), number=0) == [len(nodes) * 80 + 1]


def test_a_write_that_waits_for_its_own_sync_keeps_its_half_closed_client(cluster):
    with stalled(cluster.nodes):
        leavers = [send_and_leave(node, [["SET", "kept", 1]]) for node in entrances(cluster.nodes)]
        let_last(SILENCE_SECONDS)
    assert {last_words(redis) for redis in leavers} == {b"+OK\r\n"}


# A pause


@contextmanager
def paused(node, milliseconds: int):
    with connect(node) as admin:
        assert admin.call("CLIENT", "PAUSE", milliseconds, "WRITE") == OK
        try:
            yield
        finally:
            assert admin.call("CLIENT", "UNPAUSE") == OK


@pytest.mark.parametrize("database", [0, CACHE])
def test_a_long_pause_drops_the_pipeline_of_a_client_that_has_gone(cluster, database):
    node = cluster.nodes[-1]
    with paused(node, 60_000):
        leavers = [send_and_leave(node, pushes("gone", 30), database=database) for _ in range(LOOPS)]
        assert {last_words(redis) for redis in leavers} == {b""}
    assert keys_after_all_writes([node], "gone", database) == []


@pytest.mark.timed
@pytest.mark.parametrize("database", [0, CACHE])
def test_a_short_pause_drops_nothing(cluster, database):
    node = cluster.nodes[-1]
    with paused(node, 150):
        leavers = [send_and_leave(node, [["SET", "kept", 1]] * 3, database=database) for _ in range(LOOPS)]
        assert {last_words(redis) for redis in leavers} == {b"+OK\r\n" * 3}


# A failover


@pytest.mark.parametrize("database", [0, CACHE])
def test_a_push_that_is_sent_again_in_a_silent_failover_is_stored_once(own_cluster, database):
    home = primary(own_cluster, 0)
    others = own_cluster.others(home)
    nodes = entrances(others)
    keys = home.own_keys("list", 200)[:len(nodes)]
    with home.stalled(0):
        for key, node in zip(keys, nodes, strict=True):
            send_and_leave(node, [["RPUSH", key, 0], ["RPUSH", key, 1], ["EVAL", PUSH, 1, key, 2]],
                           RESPConnection.close, database)
        own_cluster.wait_until_seen(home.id, "unreachable", others, 30)
        for key, node in zip(keys, nodes, strict=True):
            assert ask(node, ("RPUSH", key, 0), number=database) == [1]
        # A try that it has already been sent cannot be called back.
        home.kill()
    assert [numbers(others[0], key, database) for key in keys] == [[0]] * len(keys)


def test_a_write_that_waits_for_a_load_is_dropped_and_those_of_patient_clients_keep_their_order(own_cluster):
    """The next primary cannot claim the log while the disks stall."""
    home = primary(own_cluster, 0)
    others = own_cluster.others(home)
    with ExitStack() as stack:
        with stalled(others):
            home.kill()
            wait_until(lambda: primary(own_cluster, 0) is not home, "another node is the primary", 30)
            leavers = [send_and_leave(node, pushes("gone", 30)) for node in entrances(others)]
            assert {last_words(redis) for redis in leavers} == {b""}
            patient = []
            for number, node in enumerate(entrances(others)):
                patient.append(stack.enter_context(Request(node, pushes(f"list:{number}", 100))))
                send_and_leave(node, pushes("gone", 30), RESPConnection.close)
            let_last(WAIT_SECONDS)
            assert not any(request.arrived() for request in patient)
        for number, request in enumerate(patient):
            assert request.finish()[-1] == 100
            assert numbers(others[0], f"list:{number}") == list(range(100))
        assert keys_after_all_writes(others, "gone") == []


def unknown_pops(node) -> float:
    with Connection(node.port) as client:
        return total(metrics(client), "tribe_resp_unknown_pops_total")


def test_a_blocking_pop_whose_outcome_is_unknown_keeps_trying(own_cluster):
    """Its try goes to a frozen primary, and the next one cannot claim the log before the deadline."""
    home = primary(own_cluster, 0)
    others = own_cluster.others(home)
    assert [unknown_pops(node) for node in others] == [0, 0]
    with ExitStack() as stack:
        with home.stalled(0), stalled(others):
            workers = [stack.enter_context(Request(node, [["BRPOP", "tasks", 0]])) for node in others]
            wait_until(lambda: any(worker.arrived() for worker in workers) or all(map(unknown_pops, others)),
                       "the tries have ended", 30, 0.1)
            assert [worker.arrived() for worker in workers] == [[], []]
        settle(own_cluster)
        ask(others[0], ("RPUSH", "tasks", "mail", "mail"), number=0)
        assert [worker.finish() for worker in workers] == [[[b"tasks", b"mail"]]] * 2
