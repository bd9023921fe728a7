"""`tribe upgrade finish` moves databases 1 to 7 to disk, which are refused until then (durable rule: second move)."""
import json
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
import tokens
from background import repeating
from data_folders import MIB
from durable_groups import READS, WRITES, ask, crash_and_restart, primary
from job_clusters import (
    copy_data,
    data,
    planned,
    running,
    set_roster,
    status_says,
    wait_until_all_is_well,
)
from node_requests import connect, request, run, succeed
from node_status import condition, status
from receiver import send
from resp_client import OK, Error
from upgraded_clusters import (
    FINISH,
    MOVED,
    MOVING,
    finish,
    is_durable,
    make_upgraded,
    refusal_of_finish,
    upgraded,
    write,
)
from waiting import wait_until

pytestmark = pytest.mark.heavy

DEADLINE = 4_000_000_000_000
# For each kind of key, the commands that write one and those that read it.
KINDS = [
    lambda key: ([("SET", key, key)], ("GET", key)),
    lambda key: ([("SET", key, 1, "PXAT", DEADLINE)], ("PEXPIRETIME", key)),
    lambda key: ([("RPUSH", key, key, 2)], ("LRANGE", key, 0, -1)),
    lambda key: ([("HSET", key, "f", key), ("HPEXPIREAT", key, DEADLINE, "FIELDS", 1, "f")],
                 ("HPEXPIRETIME", key, "FIELDS", 1, "f")),
    lambda key: ([("SADD", key, key), ("PEXPIREAT", key, DEADLINE)], ("SMEMBERS", key)),
    lambda key: ([("ZADD", key, 1.5, key)], ("ZRANGE", key, 0, -1, "WITHSCORES")),
    lambda key: ([("XADD", key, "1-1", "f", key)], ("XRANGE", key, "-", "+")),
    lambda key: ([("JSON.SET", key, "$", json.dumps({"key": key}))], ("JSON.GET", key)),
]


def fill(node, database: int, count: int) -> list:
    """Writes the old keys of a database, and returns commands that read them all."""
    made = [KINDS[number % len(KINDS)](f"{database}:{number}") for number in range(count)]
    write(node, database + 15, [command for writes, _ in made for command in writes])
    return [read for _, read in made]


def read(node, database: int, commands: list) -> list:
    with connect(node, database) as redis:
        return [reply for first in range(0, len(commands), 500)
                for reply in redis.pipeline(commands[first:first + 500])]


class Counter:
    """A client that tries again after LOADING, on one connection. No refused command may have run."""

    def __init__(self, node, database: int):
        self.redis = connect(node, database)
        self.count = 0

    def step(self):
        reply = self.redis.call("INCR", "counter")
        if not (isinstance(reply, Error) and reply.code == "LOADING"):
            self.count += 1
            assert reply == self.count

    def expect_served(self):
        before = self.count
        wait_until(lambda: self.step() or self.count > before, "the client is served")
        self.redis.close()


@pytest.mark.parametrize("count, loops", [(1, 3), (5, 1)])
def test_a_finish_loses_nothing_and_leaves_a_full_cache_warm(count, loops):
    reads, before = {}, {}

    def prepare(node):
        reads.update({database: fill(node, database, 8_000) for database in range(2, 8)})
        before.update({database: read(node, database + 15, commands) for database, commands in reads.items()})
        # The rest of the memory, but not so much that the keys above are evicted.
        write(node, 16, [("SET", f"page:{number}", "x" * 50_000) for number in range(1_200)])

    with upgraded(count, prepare, loops=loops, replicas=min(count, 3), cache={"memory": "96MiB"}) as cluster:
        first, last = cluster.nodes[0], cluster.nodes[-1]
        counters = [Counter(first, 2), Counter(last, 7)]
        with repeating(*(counter.step for counter in counters)):
            finish(last, "--cache", 1)
            wait_until_all_is_well(first)
        for counter in counters:
            counter.expect_served()

        assert read(last, 16, [("DBSIZE",)])[0] > 1_000
        assert [read(last, database, [("DBSIZE",)]) for database in (1, *range(17, 23))] == [[0]] * 7
        assert {database: read(first, database, commands) for database, commands in reads.items()} == before
        assert ask(first, ("DEL", "3:0"), number=3) == [1]
        crash_and_restart(cluster)
        assert ask(last, ("EXISTS", "3:0"), ("DBSIZE",), number=3) == [0, 7_999]


def test_another_mover_goes_on_after_the_first_has_died_between_two_seals():
    reads, before = {}, {}

    def prepare(node):
        reads.update({database: fill(node, database, 2_000) for database in (1, 2, 7)})
        # Database 7 is sealed first, and its log is in job partition 3. The log of 2 is in partition 2.
        write(node, 17, [("SET", f"large:{number}", "x" * 100_000) for number in range(400)])
        write(node, 18, [("SET", "page", "warm")])
        before.update({database: read(node, database + 15, commands) for database, commands in reads.items()})

    with upgraded(5, prepare, replicas=3, cache={"memory": "128MiB"}) as cluster:
        mover = primary(cluster)
        other = cluster.others(mover)[0]

        def logged_bytes() -> int:
            return max(sum(file.stat().st_size for file in data(node).glob("jobs-02.*")) for node in cluster.nodes)

        start = logged_bytes()
        counter = Counter(other, 1)
        with repeating(counter.step):
            assert run(other, "upgrade", "finish", "--yes", "--cache", 3).returncode == 0
            wait_until(lambda: logged_bytes() > start + 4 * MIB, "the keys of database 2 move", 30, 0.002)
            mover.kill()
            assert not mover.has_logged(MOVED)
            wait_until(lambda: other.has_logged(MOVED), "the move has ended", 60)
        counter.expect_served()

        assert {database: read(other, database, commands) for database, commands in reads.items()} == before
        assert ask(other, ("DBSIZE",), ("DEL", "2:0"), number=2) == [2_400, 1]
        assert ask(other, ("GET", "page"), number=18) == [b"warm"]

        # The first mover comes back as closed, with no need to leave these alone but their age.
        assert ask(other, ("HSET", "new", "f", 1), number=17) == [1]
        wait_until_all_is_well(mover.start())
        assert ask(mover, ("EXISTS", "2:0"), number=2) + ask(mover, ("KEYS", "*"), number=17) == [0, [b"new"]]


def expect_refusals(node):
    commands = [("GET", "a"), ("SET", "a", 2), ("MGET", "a", "b"), ("DBSIZE",), ("FLUSHDB",), ("BLPOP", "a", 0),
                ("WATCH", "a"), ("EVAL", "return redis.call('DEL', 'a')", 0)]
    for database in (1, 7, 16, 22):
        with connect(node, database) as redis:
            replies = redis.pipeline(commands)
            assert {reply.code for reply in replies} == {"LOADING"} and b"`tribe upgrade finish`" in replies[0].text
            assert redis.call("PUBLISH", "news", 1) == 0
            assert redis.pipeline([("MULTI",), ("SET", "a", 2), ("EXEC",)])[2].code == "EXECABORT"
        assert request(node, "GET", f"/db/{database}/get/a").status == 503
    with connect(node) as redis:
        assert redis.call("SET", "guest", 1) == OK
        crossing = [("FLUSHALL",), ("SWAPDB", 0, 1), ("MOVE", "guest", 16), ("COPY", "guest", "a", "DB", 1)]
        assert [reply.code for reply in redis.pipeline(crossing)] == ["LOADING"] * 4
        replies = redis.pipeline([("MULTI",), ("SELECT", 1), ("DEL", "a"), ("EXEC",)])
        assert [reply.code for reply in replies[2:]] == ["LOADING", "EXECABORT"]
        assert redis.call("COPY", "guest", "copy", "DB", 8, "REPLACE") == 1
    assert request(node, "POST", "/flushall").status == 503
    assert request(node, "PUT", "/v1/cache/page", b"1").status < 300 and request(node, "GET", "/readyz").status == 200


def test_1_to_7_and_the_caches_are_refused_until_the_keys_have_moved():
    with upgraded(1, lambda node: write(node, 16, [("SET", "a", 1)]), loops=2) as cluster, ThreadPoolExecutor() as pool:
        wait_until_all_is_well(node := cluster["n1"])
        expect_refusals(node)
        assert "refuses databases 1 to 7 and 16 to 22" in status(node) and "all is well" not in status(node)
        assert node.get("/v1/prefixes?database=1")["looked"] == 1
        assert b"db1:keys=1" in ask(node, ("INFO", "keyspace"), number=0)[0]

        # The node cannot save that it has closed, so the move cannot begin.
        (data(node) / "seven").unlink()
        (data(node) / "seven").mkdir()
        with connect(node, 1) as waiting:
            finishing = pool.submit(finish, node)
            status_says(node, "cannot record the move of databases 1 to 7")
            assert waiting.call("GET", "a").code == "LOADING" and run(node, "backup", "-").returncode == 1
            (data(node) / "seven").rmdir()
            finishing.result()
            assert waiting.call("GET", "a") == b"1" and is_durable(node, 1)
        assert ask(node, ("GET", "a"), ("SET", "b", 1), number=16) == [None, OK]
        wait_until(lambda: "all is well" in status(node), "the warning ends", 15, 0.2)


def test_a_token_for_16_waits_for_the_finish_which_shows_those_of_1_to_7(tmp_path):
    file = tokens.write(tmp_path / "tokens.json", [tokens.entry("admin"), tokens.entry("pages", ["read"], database=2)])
    with upgraded(1) as cluster:
        node = cluster["n1"]
        assert node.stop() == 0
        cluster.give_settings(node, tokensFile=str(file))
        node.start()

        def post(path: str, body: dict):
            return request(node, "POST", path, json.dumps(body).encode(), **tokens.bearer("admin"))

        preview = wait_until(lambda: post(FINISH, {"confirm": False}).json().get("databases"), "a preview", 30, 0.1)
        assert [each["tokens"] for each in preview] == [[], ["pages"], [], [], [], [], []]
        entry = tokens.entry("cache", ["read"], database=17)
        assert post("/v1/tokens", entry).json()["code"] == "upgrade_pending"
        assert post(FINISH, {"confirm": True}).json()["finished"]
        assert post("/v1/tokens", entry).status == 200


def test_a_node_on_an_image_from_before_the_finish_puts_no_write_into_the_cache(tmp_path):
    with upgraded(3, replicas=3) as cluster:
        first, _, last = cluster.nodes
        copy_data(last, tmp_path / "image")
        finish(first)
        last.kill()
        shutil.rmtree(data(last))
        shutil.copytree(tmp_path / "image", data(last))
        for node in cluster.others(last):
            node.pause()
        with connect(last.start(), 1) as redis:
            assert redis.call("SET", "job", 1).code == "LOADING"
            for node in cluster.others(last):
                node.resume()
            wait_until(lambda: redis.call("SET", "job", 1) == OK, "it has learned of the finish", 30, 0.1)
        assert [ask(first, ("EXISTS", "job"), number=number) for number in (1, 16)] == [[1], [0]]


@pytest.mark.parametrize("is_cluster_finished", [True, False])
def test_an_empty_server_that_has_run_alone_takes_the_stage_of_the_cluster_that_it_joins(is_cluster_finished):
    with planned(4) as cluster:
        *members, joiner = cluster.nodes
        for node in [joiner] if is_cluster_finished else members:
            make_upgraded(node)
        for nodes in ([joiner], members):
            cluster.nodes = nodes
            for node in nodes:
                cluster.give_settings(node)
            cluster.start()
        if is_cluster_finished:
            write(members[0], 16, [("SET", number, 1) for number in range(100)])
        assert joiner.stop() == 0
        set_roster(cluster, [*members, joiner])
        wait_until_all_is_well(joiner.start())
        statuses = [request(node, "GET", "/db/1/dbsize").status for node in cluster.nodes]
        assert statuses == [200 if is_cluster_finished else 503] * 4


def write_pages(node):
    for database in (1, 2, 3):
        write(node, database + 15, [("SET", "page", database)])


def test_only_the_databases_that_are_named_stay_caches():
    with upgraded(3, write_pages) as cluster:
        first, second, third = cluster.nodes
        assert "`caches`" in refusal_of_finish(first, force=True)
        assert run(first, "upgrade", "finish", "--yes", "--cache", 16).returncode == 2

        shown = finish(first, "--cache", 1, "--cache", 3).stderr
        wait_until_all_is_well(second)
        assert "stay a cache, as 18" in shown and "move to disk" in shown
        found = [ask(second, ("GET", "page"), number=number)[0] for number in (1, 2, 3, 16, 17, 18)]
        assert found == [None, b"2", None, b"1", None, b"3"]
        assert "already finished" in run(third, "upgrade", "finish").stdout
        for caches in ([2], []):
            assert "kept database 1, 3 as a cache" in refusal_of_finish(third, caches=caches)


def is_within_budget(node) -> bool:
    lines = request(node, "GET", "/metrics").body.decode().splitlines()
    figures = dict(line.split() for line in lines if line.startswith("tribe_cache_memory_"))
    return int(figures["tribe_cache_memory_used_bytes"]) <= int(figures["tribe_cache_memory_budget_bytes"])


def test_old_structures_are_spared_until_the_move_and_evicted_afterwards():
    def prepare(node):
        for cache in (16, 17):
            write(node, cache, [("RPUSH", number, "x" * 100_000) for number in range(100)])

    def flood(node):
        for number in range(600):
            assert request(node, "PUT", f"/v1/cache/{number}", b"x" * 100_000).status < 300

    with upgraded(1, prepare, loops=2) as cluster:
        flood(node := cluster["n1"])
        finish(node, "--cache", 2)
        assert ask(node, ("DBSIZE",), number=1) + ask(node, ("DBSIZE",), number=17) == [100, 100]
        wait_until(lambda: flood(node) or ask(node, ("DBSIZE",), number=17)[0] < 50, "the cache evicts lists", 30)
        # Had they still counted as never evicted, most of this would be refused. The other loop evicts only at its
        # ticks, which a burst into so little memory can outrun.
        for number in range(100):
            wait_until(lambda: is_within_budget(node), "both loops have evicted", 10)
            assert ask(node, ("SET", number, "x" * 100_000), number=8) == [OK]
        assert ask(node, ("DBSIZE",), number=1) == [100]


def restart_with_less_memory(cluster):
    node = cluster["n1"]
    assert node.stop() == 0
    cluster.give_settings(node, cache={"memory": "32MiB"})
    wait_until_all_is_well(node.start())
    return [line for line in node.log() if "unfitting" in line][-1]["unfitting"]


@pytest.mark.parametrize("loops", [1, 3])
def test_old_structures_are_loaded_into_a_full_cache(loops):
    def prepare(node):
        # Each of these lists takes two parts in the snapshot.
        write(node, 16, [("RPUSH", number, *[bytes(150)] * 500) for number in range(60)])
        write(node, 16, [("HSET", f"hash:{number}", "field", 1) for number in range(1_000)])
        write(node, 17, [("SET", number, bytes(20_000)) for number in range(2_400)])

    with upgraded(1, prepare, loops=loops, cache={"memory": "64MiB"}) as cluster:
        assert int(restart_with_less_memory(cluster)) > 0
        finish(node := cluster["n1"], "--cache", 2)
        assert read(node, 1, [("DBSIZE",), *(("LLEN", number) for number in range(60))]) == [1_060] + [500] * 60


def test_old_structures_overdraw_by_a_quarter_at_most_and_the_rest_is_a_warning():
    # One MiB for each list.
    lists = [("RPUSH", number, *[bytes(1 << 14)] * 64) for number in range(60)]
    with upgraded(1, lambda node: write(node, 16, lists), cache={"memory": "128MiB"}) as cluster:
        assert 32 < 60 - int(restart_with_less_memory(cluster)) <= 40
        assert "had no room for" in status(cluster["n1"]) and condition(cluster["n1"], "snapshot_incomplete") == 1


def test_a_restore_puts_no_old_queue_into_a_cache(tmp_path):
    lists = [("RPUSH", number, "x" * 100_000) for number in range(300)]
    with upgraded(1, lambda node: write(node, 16, lists), cache={"memory": "64MiB"}) as cluster:
        succeed(cluster["n1"], "backup", "--cache", tmp_path / "old")
    with running(1) as cluster:
        done = run(node := cluster["n1"], "restore", tmp_path / "old")
        (stored,), (cached,) = (ask(node, ("DBSIZE",), number=number) for number in (1, 16))
        assert done.returncode == 1 and f"{300 - stored} never-evicted entries" in done.stderr
        assert stored > 200 and cached == 0


def test_of_two_finishes_at_once_one_gets_its_choice_and_the_other_is_told():
    with upgraded(3, write_pages) as cluster, ThreadPoolExecutor() as pool:
        answers = [pool.submit(send, cluster[f"n{number}"], "POST", FINISH, {"confirm": True, "caches": [number]})
                   for number in (1, 2)]
        statuses = [answer.result().status for answer in answers]
        assert sorted(statuses) == [200, 409]
        kept = statuses.index(200) + 1
        wait_until_all_is_well(cluster["n3"])
        homes = [number for number in (1, 2, 16, 17) if ask(cluster["n3"], ("DBSIZE",), number=number) == [1]]
        assert homes == [3 - kept, kept + 15]


def test_the_finish_is_refused_unless_the_keys_fit_in_memory_and_on_disk():
    pages = [("SET", number, "x" * 100_000) for number in range(250)]
    with upgraded(1, lambda node: write(node, 16, pages)) as cluster:
        node = cluster["n1"]
        refusal = refusal_of_finish(node, caches=[])
        assert "n1 has room for 21.3 MiB in its memory. Raise cache.memory, or keep a database as a cache" in refusal
        shown = run(node, "upgrade", "finish", "--yes").stderr
        assert "1         250   23.9MiB  move to disk" in shown and "Raise cache.memory" in shown

        assert node.stop() == 0
        cluster.give_settings(node, jobs={"diskReserve": "1000TiB"})
        cluster.start(settled=False)
        wait_until(lambda: "Free disk space" in refusal_of_finish(node, caches=[1]), "the disk is checked", 15)
        assert not node.has_logged(MOVING)


def test_a_crash_of_a_single_node_keeps_the_sealed_databases_and_the_status_names_the_others():
    def prepare(node):
        for cache in (16, 22):
            write(node, cache, [("SET", "key", cache)])
        write(node, 17, [("SET", number, "x" * 100_000) for number in range(1_000)])

    with upgraded(1, prepare, cache={"memory": "256MiB"}) as cluster:
        node = cluster["n1"]

        def logged_bytes() -> int:
            return sum(file.stat().st_size for file in data(node).glob("jobs-02.*"))

        start = logged_bytes()
        assert run(node, "upgrade", "finish", "--yes").returncode == 0 and node.has_logged(MOVING)
        wait_until(lambda: logged_bytes() > start + 2 * MIB, "the keys of database 2 move", 30, 0.001)
        crash_and_restart(cluster)
        assert [ask(node, ("DBSIZE",), number=number)[0] for number in (1, 2, 7)] == [0, 0, 1]
        assert "lost the keys of database 1, 2 in a crash" in status(node)


def test_long_structures_move_and_a_node_that_has_lost_its_registry_stays_finished():
    before = []

    def prepare(node):
        before.extend(ask(node, *WRITES, *READS, number=20)[len(WRITES):])

    with upgraded(1, prepare, loops=2) as cluster:
        node = cluster["n1"]
        finish(node, "--cache", 1)
        assert node.stop() == 0
        (data(node) / "registry").unlink()
        assert ask(node.start(), *READS, number=5) == before and is_durable(node, 5)
        wait_until(lambda: "notes" not in node.get("/v1/cluster/status"), "no way back is offered", 15)
        assert "kept database 1 as a cache" in refusal_of_finish(node, caches=[2])


def test_an_older_backup_fills_the_durable_databases_and_then_the_caches(tmp_path):
    old, new = tmp_path / "old", tmp_path / "new"
    before = []

    def prepare(node):
        before.extend(ask(node, *WRITES, *READS, number=17)[len(WRITES):])
        write(node, 16, [("SET", number, "x" * 100_000, "EX", 3_600) for number in range(220)])

    with upgraded(1, prepare, cache={"memory": "64MiB"}) as cluster:
        succeed(cluster["n1"], "backup", "--cache", old)
    assert old.read_bytes()[8] == 2

    with running(1) as cluster:
        done = run(node := cluster["n1"], "restore", old)
        (durable,), (cached,) = (ask(node, ("DBSIZE",), number=number) for number in (1, 16))
        assert done.returncode == 1
        assert f"{cached} keys of database 1 did not fit there, and are in the cache 16" in done.stderr
        assert durable > 150 and durable + cached == 220 and ask(node, *READS, number=2) == before
    with running(1) as cluster:
        succeed(node := cluster["n1"], "restore", old, "--cache", 1)
        assert [ask(node, ("DBSIZE",), number=number)[0] for number in (1, 16, 17)] == [0, 220, 0]
        succeed(node, "backup", new)
    assert new.read_bytes()[8] == 3

    with upgraded(1, cache={"memory": "64MiB"}) as cluster:
        node = cluster["n1"]
        assert "Run `tribe upgrade finish` first" in run(node, "restore", new).stderr
        succeed(node, "restore", old)
        finish(node)
        assert ask(node, *READS, number=2) == before
