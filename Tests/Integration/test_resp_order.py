"""A connection's commands keep their order and their meaning beside pauses, slow work and rate limits."""
import re
import threading

import pytest
import tokens
from background import repeating
from durable_groups import ask, durable, group, primary
from job_clusters import running
from node_requests import request
from resp_client import OK, Error, NullArray, RESPConnection, encode
from test_groups_batches import busy_for


@pytest.fixture(scope="module")
def cluster():
    with running(3, **durable(loops=2, replicas=3)) as cluster:
        ask(cluster["n1"])
        yield cluster


@pytest.mark.parametrize("number", [16, 8])
def test_a_lock_behind_slow_work_gets_its_whole_time(cluster, number):
    for node in cluster.nodes:
        with group(node, number) as redis:
            _, (seconds, microseconds), _, ends_at = redis.pipeline([
                ("DEL", "lock"), ("EVAL", busy_for(100) + "return redis.call('TIME')", 1, "lock"),
                ("SET", "lock", 1, "PX", 60_000), ("PEXPIRETIME", "lock")])
        assert ends_at - 60_000 >= int(seconds) * 1_000 + int(microseconds) // 1_000 - 5


def test_only_the_watched_key_breaks_the_watch_of_an_absent_key(cluster):
    with group(cluster["n1"]) as watcher, group(cluster["n2"]) as other:
        def aborts(watched, removed):
            assert watcher.call("WATCH", watched) == OK
            assert other.pipeline([("RPUSH", removed, 1), ("LPOP", removed)]) == [1, b"1"]
            return watcher.pipeline([("MULTI",), ("SET", watched, 1), ("EXEC",)])[-1] == NullArray

        assert sum(aborts(f"new:{number}", "queue") for number in range(20)) <= 2
        assert aborts("queue", "queue")


def test_a_ttl_in_the_url_counts_unless_the_body_has_one(cluster):
    for node in cluster.nodes:
        for path, body, seconds in [("increment?ttl=60s", None, 60), ("touch?ttl=1h", None, 3_600),
                                    ("touch?ttl=1m", b'{"ttl":"2h"}', 7_200)]:
            assert request(node, "POST", f"/v1/cache/logins/{path}", body).status < 300
            (item,) = node.get("/v1/cache?prefix=logins")["items"]
            count, unit = re.fullmatch(r"(\d+)(\w+)", item["ttl"]).groups()
            assert seconds - 30 < int(count) * {"ms": 0.001, "s": 1, "m": 60, "h": 3_600}[unit] <= seconds
        for path in ("increment?ttl=soon", "increment?ttl=60s&other=1", "touch?ttl=0s", "touch"):
            assert request(node, "POST", f"/v1/cache/logins/{path}").status in (400, 422)
        assert request(node, "GET", "/v1/cache/logins").body == b"1"
        request(node, "DELETE", "/v1/cache/logins")


def test_a_value_that_keeps_changing_goes_with_its_tag(cluster):
    node = cluster["n1"]
    keys = [f"rights:{number}" for number in range(6)]
    with repeating(lambda: [request(cluster["n2"], "POST", f"/v1/cache/{key}/touch?ttl=15m") for key in keys]):
        for _ in range(15):
            assert all(request(node, "PUT", f"/v1/cache/{key}?tags=staff", b"admin").status < 300 for key in keys)
            if request(node, "DELETE", "/v1/cache?tag=staff").json() == {"pending": []}:
                assert [request(node, "GET", f"/v1/cache/{key}").status for key in keys] == [404] * 6


def test_a_member_that_resumes_voids_no_later_value(cluster):
    node, paused = cluster["n1"], cluster["n3"]
    key = node.own_keys("later", 100)[0]
    request(node, "PUT", f"/v1/cache/{key}?tags=late", b"old")
    with repeating(lambda: request(node, "POST", f"/v1/cache/{key}/touch?ttl=15m")):
        paused.pause()
        try:
            assert request(node, "DELETE", "/v1/cache?tag=late").json() == {"pending": ["n3"]}
            assert request(node, "GET", f"/v1/cache/{key}").status == 404
            assert request(node, "PUT", f"/v1/cache/{key}?tags=late", b"new").status < 300
        finally:
            paused.resume()
    cluster.wait_until_settled()
    assert request(paused, "GET", f"/v1/cache/{key}?consistency=local").body == b"new"


@pytest.mark.heavy
def test_a_steady_stream_keeps_its_order_through_pauses_and_a_kill(cluster):
    victim = primary(cluster)
    node, third = cluster.others(victim)
    key = victim.own_keys("stream", 100)[0]
    faults = {20: victim.pause, 90: third.pause, 91: victim.resume, 125: third.resume, 250: victim.kill}
    pace = threading.Event()
    with group(node, 16) as cache, group(node, 8) as kept:
        for number in range(350):
            faults.get(number, lambda: None)()
            for redis in (cache, kept):
                redis.send(encode("RPUSH", key, number))
            pace.wait(0.01)
        for redis in (cache, kept):
            confirmed = [number for number in range(350) if isinstance(redis.read(), int)]
            stored = [int(item) for item in redis.call("LRANGE", key, 0, -1)]
            assert confirmed and [number for number in stored if number in confirmed] == confirmed
    victim.start()


def test_a_rate_limit_aborts_a_transaction_and_never_splits_it(start_node, tmp_path):
    entries = [tokens.entry("web", rate={"perSecond": 1, "burst": 1})]
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", entries))
    with RESPConnection(node.resp_port) as redis:
        assert redis.call("AUTH", tokens.text("web")) == OK

        def limited(*lines):
            replies = redis.pipeline([("GET", "a"), *(line.split() for line in lines)])[1:]
            return [reply.code if isinstance(reply, Error) else reply for reply in replies]

        assert limited("MULTI", "INCR a", "EXEC") == [OK, "ERR", "EXECABORT"]
        assert limited("WATCH a", "MULTI", "EXEC", "MULTI", "EXEC") == ["ERR", OK, "EXECABORT", OK, []]
        assert limited("WATCH a", "UNWATCH", "MULTI", "EXEC", "MULTI", "DISCARD") == ["ERR", OK, OK, [], OK, OK]
