"""What the page and `tribe top` show: figures of the whole cluster, every second."""
import json

import busy_shop
import tokens
from cluster import tribe
from event_stream import EventStream
from expectations import gathered
from http_client import Connection
from resp_client import RESPConnection

STREAM = "/v1/metrics/stream"


def test_every_node_streams_what_another_one_was_told(start_cluster):
    cluster = start_cluster(2)
    with EventStream(cluster["n2"].port, STREAM) as stream, Connection(cluster["n1"].port) as client:
        first = stream.next_event()
        assert first.name == "reset" and first.data["metrics"]["requestsPerMinute"] == 0
        assert [member["id"] for member in first.data["members"]] == ["n1", "n2"]
        event = {"kind": "request", "route": "/", "status": 200, "duration": "10ms"}
        busy_shop.post(client, "/v1/metrics/events", {"events": [event] * 7})
        assert any(stream.next_event().data["metrics"]["requestsPerMinute"] == 7 for _ in range(10))


def test_it_has_queues_breakers_and_alerts_as_they_are(node):
    with Connection(node.port) as client:
        busy_shop.work_on_jobs(client)
        busy_shop.use_breakers(client)
        figures = client.request("GET", "/v1/metrics/figures").json()
        timeline = client.request("GET", "/v1/metrics/timeline").json()
        week = client.request("GET", "/v1/metrics/timeline?range=7d")
    queues = {queue["name"]: queue for queue in figures["queues"]}
    assert (queues["mail"]["ready"], queues["mail"]["dead"], queues["reports"]["leased"]) == (4, 2, 1)
    states = {breaker["name"]: breaker["state"] for breaker in figures["breakers"]}
    assert states["recommendations"] == "forced_open" and states["mail"] == "closed"
    assert timeline["step"] == "10s" and all(len(values) == 360 for values in timeline["lines"].values())
    assert week.status == 200


def test_prefixes_tell_what_takes_the_memory(start_node):
    node = start_node()
    with Connection(node.port) as client, RESPConnection(node.resp_port, database=16) as redis:
        redis.pipeline([("SET", f"survey:a:{number}", b"x" * 100) for number in range(30)])
        redis.call("SET", "survey:b", b"x" * 5_000)
        survey = client.request("GET", "/v1/prefixes?prefix=survey:&database=16").json()
        many = sum(redis.call("MEMORY", "USAGE", f"survey:a:{number}") for number in range(30))
        one = redis.call("MEMORY", "USAGE", "survey:b")
    assert survey["groups"] == [{"prefix": "survey:b", "isKey": True, "keys": 1, "bytes": one},
                                {"prefix": "survey:a:", "isKey": False, "keys": 30, "bytes": many}]
    assert survey["largest"][0] == {"key": "survey:b", "size": 5_000}
    assert (survey["looked"], survey["isComplete"]) == (31, True)


def test_prefixes_count_the_memory_of_keys_at_other_nodes(start_cluster):
    cluster, names = start_cluster(3, settings={"loops": 2}), [f"limit:{number}" for number in range(100)]
    with RESPConnection(cluster["n1"].resp_port, database=16) as redis:
        assert redis.pipeline([("INCR", name) for name in names]) == [1] * 100
        usage = sum(redis.pipeline([("MEMORY", "USAGE", name) for name in names]))
    assert cluster["n2"].get("/v1/prefixes?database=16")["bytes"] == usage


def test_every_node_ranks_the_hottest_keys_of_all(start_cluster):
    cluster = start_cluster(3, settings={"loops": 2})
    assert tribe("status", "--url", cluster["n1"].url, "--wait", "all").returncode == 0
    with Connection(cluster["n1"].port) as client, Connection(cluster["n2"].port) as other:
        for number in range(12):
            busy_shop.ask(client, "PUT", f"/v1/cache/hot:{number}", "text/plain", b"x")
            for _ in range(number):
                assert {reader.request("GET", f"/v1/cache/hot:{number}").body for reader in (client, other)} == {b"x"}
        assert client.request("GET", f"/v1/hot-keys?prefix={'x' * 513}").status == 422
    ranking = [{"key": f"hot:{number}", "reads": 2 * number} for number in range(11, 0, -1)]
    for node in cluster.nodes:
        assert gathered(node, "/v1/hot-keys") == {"items": ranking, "missing": []}
        assert gathered(node, "/v1/hot-keys?prefix=hot:1")["items"] == [*ranking[:2], ranking[-1]]
    cluster["n3"].kill()
    assert "n3" in cluster["n1"].get("/v1/hot-keys")["missing"]


def test_reads_of_redis_clients_make_no_key_of_the_http_cache_hot(start_node):
    node = start_node()
    with RESPConnection(node.resp_port) as redis, Connection(node.port) as client:
        redis.pipeline([["SET", "hot", "x"], ["GET", "hot"]])
        client.request("PUT", "/v1/cache/hot", {}, b"x")
        client.request("GET", "/v1/cache/hot")
        assert client.request("GET", "/v1/hot-keys").json()["items"] == [{"key": "hot", "reads": 1}]


def test_a_bound_token_sees_only_its_own_hot_keys(start_node, tmp_path):
    file = tokens.write(tmp_path / "tokens", [tokens.entry("all"), tokens.entry("shop", keys=["shop:*"])])
    with Connection(start_node(tokens=file).port) as client:
        for key in ("shop:1", "bank:1"):
            client.request("PUT", f"/v1/cache/{key}", tokens.bearer("all"), b"x")
            client.request("GET", f"/v1/cache/{key}", tokens.bearer("all"))
        ranking = client.request("GET", "/v1/hot-keys", tokens.bearer("shop")).json()
    assert ranking["items"] == [{"key": "shop:1", "reads": 1}]


def test_reads_right_after_the_start_are_counted(start_node):
    with Connection(start_node().port) as client:
        client.request("GET", "/v1/cache/early")
        assert client.request("GET", "/v1/metrics/figures").json()["cache"]["readsPerMinute"] == 1


def test_top_writes_one_screen_where_there_is_no_terminal(node):
    url = f"http://127.0.0.1:{node.port}"
    text = tribe("top", "--url", url)
    assert text.returncode == 0 and "REQUESTS/MIN" in text.stdout and "NODE" in text.stdout
    assert all(len(line) <= 80 for line in text.stdout.splitlines())
    assert json.loads(tribe("top", "--url", url, "--json").stdout)["metrics"]


def test_figures_need_the_role_read(start_node, tmp_path):
    file = tokens.write(tmp_path / "tokens", [tokens.entry("reader", ["read"]), tokens.entry("writer", ["write"])])
    with Connection(start_node(tokens=file).port) as client:
        for path in (STREAM, "/v1/metrics/figures", "/v1/metrics/timeline", "/v1/prefixes", "/v1/hot-keys", "/?plain"):
            assert client.request("GET", path).status == 401, path
            assert client.request("GET", path, tokens.bearer("writer")).status == 403, path
        assert client.request("GET", "/?plain", tokens.bearer("reader")).status == 200
        # The page holds no data: whoever has no token yet must see where to type it.
        assert client.request("GET", "/").status == 200
        assert client.request("GET", "/assets/page/main.js").status == 200
