"""JSON documents on three nodes: real clients, scripts, transactions, and the ways in which documents are copied."""
import json
import socket
import socketserver
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis as redis_py
import upstash_redis
from cluster import tribe
from conftest import AsOneNode
from durable_groups import ask, durable, group, primary
from expectations import post_json
from http_client import Connection
from redis_contents import contents, run, run_import, url
from resp_client import OK, Error, NullArray
from servers import Redis

TOUR = {"name": "Café", "seats": 4, "open": True, "stops": [1, 2], "guide": {"seats": "none"}}
# The methods that redis-py and upstash-redis have in common: name, arguments after the key, and result.
CALLS = [
    ("set", ["$", TOUR], True),
    ("get", ["$"], [TOUR]),
    ("get", [".name"], "Café"),
    ("get", ["$.name", "$..seats"], {"$.name": ["Café"], "$..seats": [4, "none"]}),
    ("numincrby", ["$..seats", 1], [5, None]),
    ("nummultby", ["$.seats", 0.5], [2.5]),
    ("toggle", ["$.open"], [False]),
    ("strlen", ["$..seats"], [None, 4]),
    ("arrappend", ["$.stops", "end", {"a": None}], [4]),
    ("arrinsert", ["$.stops", 0, 0], [5]),
    ("arrindex", ["$.stops", "end"], [3]),
    ("arrtrim", ["$.stops", 1, 2], [2]),
    ("arrlen", ["$.stops"], [2]),
    ("resp", ["$.stops"], [["[", 1, 2]]),
    ("merge", ["$.guide", {"seats": None, "name": "Ada"}], True),
    ("objkeys", ["$.guide"], [["name"]]),
    ("objlen", ["$"], [5]),
    ("clear", ["$.guide"], 1),
    ("delete", ["$.open"], 1),
    ("forget", ["$.seats"], 1),
    ("get", ["."], {"name": "Café", "stops": [1, 2], "guide": {}}),
]
DOCUMENTS = {"kept:tour": json.dumps(TOUR), "kept:null": "null", "kept:price": "1.50",
             "kept:deep": "[" * 128 + "]" * 128, "kept:large": json.dumps(["x" * 1_000] * 2_000)}


@pytest.fixture(scope="module")
def cluster():
    nodes = AsOneNode(**durable(loops=2))
    yield nodes.cluster
    nodes.end()


@pytest.fixture(params=[1, 0])
def database(request) -> int:
    return request.param


def use_common_methods(documents, key: str):
    for name, arguments, result in CALLS:
        assert getattr(documents, name)(key, *arguments) == result, name
    assert not documents.set(key, "$.name", 1, nx=True)
    assert not documents.set(key, "$.absent", 1, xx=True)

    keys = [f"{key}:{number}" for number in range(12)]
    assert documents.mset([(each, "$", {"id": each}) for each in keys])
    assert documents.mget([*keys, "absent"], "$.id") == [*([each] for each in keys), None]


@pytest.mark.filterwarnings("ignore:.*nummultby:DeprecationWarning")
@pytest.mark.parametrize("protocol", [2, 3])
def test_redis_py_uses_every_command(cluster, database, key, protocol):
    for node in cluster.nodes:
        with redis_py.Redis.from_url(url(node, f"/{database}"), protocol=protocol, decode_responses=True) as client:
            documents = client.json()
            use_common_methods(documents, key)
            assert documents.strappend(key, "s", "$.name") == [6]
            assert documents.arrpop(key, ".stops") == 2
            assert documents.type(key, "$.stops") == (["array"] if protocol == 2 else [["array"]])
            assert documents.debug("MEMORY", key, ".stops") == 3
            assert list(client.scan_iter(key, count=1_000, _type="ReJSON-RL")) == [key]


def test_upstash_redis_uses_every_command(cluster, database, key):
    for node in cluster.nodes:
        with upstash_redis.Redis(url=f"{node.url}/db/{database}", token="any", rest_retries=0) as client:
            use_common_methods(client.json, key)
            assert client.json.strappend(key, "$.name", "s") == [6]
            assert client.json.arrpop(key, "$.stops") == [2]
            assert client.json.type(key, "$.stops") == ["array"]


def test_scripts_change_documents_at_any_node(cluster, database, key):
    script = """
        redis.call('JSON.SET', KEYS[1], '$', '{"count":0}', 'NX')
        return cjson.decode(redis.call('JSON.NUMINCRBY', KEYS[1], '$.count', 1))[1]"""
    assert run(cluster["n1"], ("JSON.SET", f"{key}:first", "$", 1)) == [OK]
    assert [run(node, ("EVAL", script, 1, key), database=database) for node in cluster.nodes] == [[1], [2], [3]]


def test_a_transaction_carries_the_deepest_reply_and_notices_a_watched_document(cluster, database, key):
    for node in cluster.nodes:
        with group(node, database) as redis:
            replies = redis.pipeline([("MULTI",), ("JSON.SET", key, "$", "[" * 37 + "1" + "]" * 37),
                                      ("JSON.TYPE", key), ("JSON.RESP", key, "$"), ("EXEC",)])
            assert replies[-1] == [OK, b"array", [redis.call("JSON.RESP", key)]]
            assert redis.call("WATCH", key) == OK
            run(node, ("JSON.CLEAR", key), database=database)
            assert redis.pipeline([("MULTI",), ("JSON.DEL", key), ("EXEC",)])[-1] == NullArray


def test_a_malformed_value_keeps_all_of_an_mset_from_running(cluster, database, key):
    keys = [f"{key}:{number}" for number in range(12)]
    triples = [word for each in keys for word in (each, "$", 1)]
    with group(cluster["n1"], database) as redis:
        assert isinstance(redis.call("JSON.MSET", *triples, key, "$", "{"), Error)
        assert redis.call("EXISTS", *keys) == 0


def fill(node, database: int) -> dict:
    ask(node, *[("JSON.SET", key, "$", value) for key, value in DOCUMENTS.items()], ("EXPIRE", "kept:tour", 9_000),
        ("JSON.NUMINCRBY", "kept:tour", "seats", 1), ("JSON.ARRPOP", "kept:large"), number=database)
    return kept(node, database)


def kept(node, database: int) -> dict:
    assert ask(node, ("TTL", "kept:tour"), number=database)[0] > 0
    return contents(node, database, "kept:*")


def test_documents_survive_a_backup_a_restart_and_a_crash(cluster, start_cluster, tmp_path):
    before = [fill(cluster["n1"], database) for database in (16, 0)]
    assert tribe("backup", str(tmp_path / "backup"), "--cache", "--url", cluster["n1"].url).returncode == 0
    other = start_cluster(1, settings=durable(cache={"memory": "128MiB"}))
    node = other["n1"]
    restored = tribe("restore", str(tmp_path / "backup"), "--url", node.url)
    assert restored.returncode == 0, restored

    assert node.stop() == 0
    other.start()
    assert [kept(node, database) for database in (16, 0)] == before

    ask(node, ("JSON.NUMINCRBY", "kept:price", "$", 1), number=0)
    node.kill()
    other.start()
    assert kept(node, 0) == before[1] | {b"kept:price": b"2.5"}


def test_concurrent_increments_add_up_through_a_failover(start_cluster):
    cluster = start_cluster(settings=durable())
    leader = primary(cluster)
    others = cluster.others(leader)
    assert ask(others[0], ("JSON.SET", "count", "$", '{"n":0}')) == [OK]

    def increment(number: int) -> bytes:
        if number == 60:
            leader.kill()
        with group(others[number % 2]) as redis:
            return redis.call("JSON.NUMINCRBY", "count", ".n", 1)

    with ThreadPoolExecutor(50) as pool:
        assert sorted(map(int, pool.map(increment, range(200)))) == list(range(1, 201))
    assert ask(others[1], ("JSON.GET", "count", ".n")) == [b"200"]


def test_export_and_import_copy_documents_over_keys_of_any_type(cluster, start_cluster):
    node = start_cluster(1, settings={"cache": {"memory": "128MiB"}})["n1"]
    before = fill(cluster["n1"], 9)
    run(node, ("SET", "kept:null", "a string"))
    exported = tribe("export", url(node), "--database", "9", "--url", cluster["n1"].url)
    assert exported.returncode == 0, exported
    assert kept(node, 0) == before

    imported = run_import(url(node), cluster["n2"], "--database", "10")
    assert imported.returncode == 0, imported
    assert kept(cluster["n3"], 10) == before


def test_an_export_names_the_documents_that_its_target_refuses(cluster):
    run(cluster["n1"], ("JSON.SET", "tour", "$", "{}"), ("SET", "plain", 1), database=2)
    with Redis() as target:
        result = tribe("export", url(target), "--database", "2", "--url", cluster["n1"].url)
        assert result.returncode == 1, result
        assert '"tour": the target refused it' in result.stdout
        assert contents(target) == {b"plain": b"1"}


class AsUpstash(socketserver.BaseRequestHandler):
    """Passes a connection on to `server.target`, and gives documents the name that Upstash's TYPE has for them."""

    def handle(self):
        with socket.create_connection(("127.0.0.1", self.server.target)) as far:
            threading.Thread(target=self.pass_requests, args=[far], daemon=True).start()
            for line in far.makefile("rb"):
                self.request.sendall(b"+json\r\n" if line == b"+ReJSON-RL\r\n" else line)

    def pass_requests(self, far):
        while data := self.request.recv(1 << 16):
            far.sendall(data)
        far.shutdown(socket.SHUT_WR)


def test_documents_are_also_known_by_the_name_that_upstash_gives_them(cluster, start_cluster):
    source = start_cluster(1)["n1"]
    run(source, ("JSON.SET", "cart", "$", '{"seats":2}'), ("SET", "plain", 1))
    assert run(source, ("SCAN", 0, "TYPE", "json", "COUNT", 100_000)) == [[b"0", [b"cart"]]]
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), AsUpstash) as relay:
        relay.target = source.resp_port
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        imported = run_import(f"redis://127.0.0.1:{relay.server_address[1]}", cluster["n1"], "--database", "11")
        relay.shutdown()
    assert imported.returncode == 0, imported
    assert contents(cluster["n2"], 11) == {b"cart": b'{"seats":2}', b"plain": b"1"}


def test_a_merge_that_creates_a_value_keeps_its_nulls(cluster, database, key):
    merges = [("JSON.MERGE", key, "$", '{"a":{"end":null}}'), ("JSON.MERGE", key, "$.b", '{"end":null}')]
    assert run(cluster["n1"], *merges, ("JSON.GET", key), ("JSON.MERGE", key, "$", '{"a":null}'), ("JSON.GET", key),
               database=database) == [OK, OK, b'{"a":{"end":null},"b":{"end":null}}', OK, b'{"b":{"end":null}}']


def test_only_over_rest_a_write_below_a_missing_parent_is_an_error(cluster, database, key):
    write = ["JSON.SET", key, "$.payment.state", "1"]
    script = ["EVAL", "return redis.call('JSON.SET', KEYS[1], '$.payment.state', '1')", 1, key]
    run(cluster["n1"], ("JSON.SET", key, "$", "{}"), database=database)
    for node in cluster.nodes:
        assert run(node, write, script, database=database) == [None, None]
        with Connection(node.port) as http:
            commands = [*[write] * 20, [*write, "NX"], [*write, "XX"], script]
            alone = [post_json(http, f"/db/{database}", command).json() for command in commands]
            assert all("parent does not exist" in answer["error"] for answer in alone[:20])
            assert alone[20:] == [{"result": None}] * 3
            for route in ("pipeline", "multi-exec"):
                assert post_json(http, f"/db/{database}/{route}", commands).json() == alone


def catalogue(tours: int) -> str:
    return json.dumps([{"id": number, "name": f"tour number {number}", "price": 12} for number in range(tours)])


@pytest.mark.parametrize("command", [("JSON.SET", "$[0].price", 13), ("JSON.ARRLEN", "$")])
def test_a_transaction_that_would_parse_gigabytes_is_refused_whole(cluster, database, key, command):
    with group(cluster["n1"], database) as redis:
        assert redis.call("JSON.SET", key, "$", catalogue(25_000)) == OK
        commands = [("JSON.SET", key, "$[0].price", 14), *[(command[0], key, *command[1:])] * 4_000]
        assert b"smaller documents" in redis.pipeline([("MULTI",), *commands, ("EXEC",)])[-1].text
        assert redis.pipeline([("JSON.GET", key, "[0].price"), ("DEL", key)]) == [b"12", 1]


def test_growth_within_a_transaction_counts_and_replacing_a_value_does_not(cluster, key):
    value = json.dumps("x" * 1_000)
    with group(cluster["n1"]) as redis:
        def transact(command):
            return redis.pipeline([("MULTI",), ("JSON.SET", key, "$", "[0]"), *[command] * 3_000, ("EXEC",)])[-1]

        assert b"smaller documents" in transact(("JSON.ARRAPPEND", key, "$", value)).text
        assert transact(("JSON.SET", key, "$[0]", value)) == transact(("JSON.SET", key, "$", value)) == [OK] * 3_001


@pytest.mark.full
def test_a_long_pipeline_of_changes_to_a_large_cached_document_runs_to_its_end(cluster, key):
    with group(cluster["n1"], 16) as redis:
        assert redis.call("JSON.SET", key, "$", catalogue(40_000)) == OK
        assert redis.pipeline([("JSON.SET", key, f"$[{number}].price", 13) for number in range(1_000)]) == [OK] * 1_000
        assert redis.call("DEL", key) == 1
