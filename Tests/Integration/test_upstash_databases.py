"""Choosing a database on the Upstash front and by token, and the errors that point there."""
import json
import subprocess

import pytest
import tokens
import upstash_redis
from http_client import Connection
from resp_client import OK, RESPConnection
from upstash import BEARER, Events, error, post, result, run
from upstash_ratelimit import Ratelimit, SlidingWindow

pytestmark = pytest.mark.clustered
alone = pytest.mark.alone("starts a node of its own")


def read(node, number: int, key: str):
    with RESPConnection(node.resp_port) as db:
        return db.pipeline([["SELECT", number], ["GET", key]])[1]


@pytest.mark.parametrize("number", [0, 18, 8])
def test_every_form_of_request_uses_the_database_of_its_base_url(node, client, key, number):
    base = f"/db/{number}"
    assert result(post(client, base, ["SET", key, 1])) == "OK"
    assert result(post(client, base + "/", ["INCR", key])) == 2
    assert result(client.request("GET", f"{base}/incr/{key}", BEARER)) == 3
    assert post(client, base + "/pipeline", [["INCR", key], ["GET", key]]).json() == [{"result": 4}, {"result": "4"}]
    assert post(client, base + "/multi-exec", [["INCR", key], ["GET", key]]).json() == [{"result": 5}, {"result": "5"}]
    assert post(client, base + "/multi-exec", [["GET", key], ["KEYS", key]]).json() == [
        {"result": "5"}, {"result": [key]}]
    assert result(post(client, base, ["EVAL", "return redis.call('INCR', KEYS[1])", 1, key])) == 6
    assert result(client.request("GET", f"{base}/get/{key}")) == "6"
    assert {other: read(node, other, key) for other in (0, 18, 8)} == {0: None, 18: None, 8: None, number: b"6"}


def test_events_work_behind_a_database(node, client, key):
    with Events(node.port, f"/db/8/subscribe/{key}") as events:
        assert events.next() == f"subscribe,{key},1".encode()
        run(client, "PUBLISH", key, "hello")
        assert events.next() == f"message,{key},hello".encode()


def test_a_wrong_database_is_refused(client):
    for path in ("/db/23", "/db/x/pipeline", "/db/-1/get/a", "/db//get/a"):
        assert error(post(client, path, ["PING"])) == "ERR DB index is out of range", path
    assert "not available" in error(client.request("GET", "/db/8/nothing/a"))
    assert "not available" in error(post(client, "/db/8", ["SELECT", 0]))


def test_a_page_of_another_origin_cannot_write_behind_a_database(client, key):
    assert client.request("GET", f"/db/8/set/{key}/1", {"Origin": "https://example.com"}).status == 403


def test_the_sliding_window_of_upstash_works_with_the_plain_url(node, key):
    with upstash_redis.Redis(url=f"http://127.0.0.1:{node.port}", token="any", rest_retries=0) as client:
        limit = Ratelimit(redis=client, limiter=SlidingWindow(max_requests=3, window=1, unit="d"), prefix=key)
        assert [limit.limit("alice").allowed for _ in range(4)] == [True, True, True, False]


@alone
def test_errors_name_the_way_out_on_both_fronts(start_cluster):
    advice = "use database 0, which keeps its keys together"
    member = start_cluster(2).nodes[0]
    with Connection(member.port) as client, RESPConnection(member.entry["resp"], database=16) as db:
        for words in (["RPOPLPUSH", "cross-1", "cross-2"], ["EVAL", "return 1", 2, "cross-1", "cross-2"],
                      ["EVAL", "return redis.call('GET', 'a')", 0], ["EVAL", "return redis.call('KEYS', '*')", 0]):
            assert advice.encode() in db.call(*words).text
            assert advice in error(post(client, "/db/16", words))
            assert advice in post(client, "/db/16/pipeline", [words]).json()[0]["error"]


@alone
def test_a_token_names_the_database_to_start_in(start_node, tmp_path):
    entries = [tokens.entry("worker", database=8), tokens.entry("web")]
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", entries))
    worker = tokens.text("worker")
    with Connection(node.port) as client, RESPConnection(node.resp_port) as db:
        for path, value in (("/", "group"), ("/db/0", "spread")):
            assert result(post(client, path, ["SET", "a", value], tokens.bearer("worker"))) == "OK"
        assert result(client.request("GET", f"/get/a?_token={worker}")) == "group"
        assert result(client.request("GET", "/get/a", tokens.bearer("web"))) == "spread"
        assert db.pipeline([["AUTH", worker], ["GET", "a"]]) == [OK, b"group"]
        assert db.pipeline([["SELECT", 0], ["AUTH", worker], ["GET", "a"]]) == [OK, OK, b"spread"]
        assert db.pipeline([["RESET"], ["HELLO", 3, "AUTH", "default", worker], ["GET", "a"]])[2] == b"group"
    new = [node.command()[0], "token", "new", "worker", "--roles", "read", "--json", "--database"]
    assert json.loads(subprocess.check_output([*new, "8"]))["entry"]["database"] == 8
    assert b"0 to 22" in subprocess.run([*new, "23"], capture_output=True, check=False).stderr
