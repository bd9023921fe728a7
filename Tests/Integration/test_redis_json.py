"""The JSON commands on a lone node: their meaning and their limits."""
import json

import pytest
from cluster_node import ClusterNode
from conftest import finish
from expectations import post_json
from http_client import Connection
from naive_json import ABSENT, Dice, NaiveCall, RefusedError, text
from resp_client import OK, Double, Error, Null, RESPConnection, Status
from waiting import wait_until

VALUE_MAX = 1 << 20


@pytest.fixture(scope="module")
def server():
    node = ClusterNode({"cache": {"memory": "64MiB", "valueMax": "1MiB"}}).start()
    with Connection(node.port) as probe:
        wait_until(lambda: probe.request("GET", "/readyz").status == 200, "the node is ready")
    yield node
    finish(node)


@pytest.fixture
def redis(server):
    with RESPConnection(server.resp_port, database=16) as connection:
        yield connection


def nested(levels: int) -> str:
    return "[" * levels + "]" * levels


@pytest.mark.parametrize("seed", range(4))
def test_random_commands_agree_with_the_naive_twin(redis, key, seed):
    dice = Dice(seed)
    for _ in range(250):
        root = dice.value(3)
        assert redis.call("JSON.SET", key, "$", dice.spelling(root)) == OK
        for _ in range(6):
            call = NaiveCall(dice, root)
            reply, stored = redis.pipeline([(call.name, key, *call.words), ("JSON.GET", key)])
            story = f"{call.name} {call.words} on {root}: {reply}"
            assert (RefusedError if isinstance(reply, Error) else reply) == call.reply, story
            assert stored == (None if call.root is ABSENT else text(call.root)), story
            if call.root is ABSENT:
                break
            root = call.root


def test_numbers_keep_their_spelling_and_the_last_of_repeated_names_counts(redis, key):
    assert redis.call("JSON.SET", key, ".", '{"a": 0, "b": [1.50, 1E3, 9223372036854775806], "\\u0061": "\\/"}') == OK
    assert redis.call("JSON.GET", key) == b'{"a":"/","b":[1.50,1E3,9223372036854775806]}'
    assert redis.call("JSON.NUMINCRBY", key, "$.b.*", 1) == b"[2.5,1001.0,9223372036854775807]"
    assert redis.call("JSON.NUMINCRBY", key, "b[2]", 1) == b"9.223372036854776e18"


def test_resp3_gets_numbers_as_numbers_and_types_in_an_array(server, key):
    with RESPConnection(server.resp_port, protocol=3, database=16) as redis:
        assert redis.call("JSON.SET", key, "$", '[1, 1.5, "a"]') == OK
        assert redis.call("JSON.NUMINCRBY", key, "$[*]", 1) == [2, Double(b"2.5"), Null]
        assert redis.call("JSON.TYPE", key, "$[0]") == [[b"integer"]]


REFUSALS = {
    "deep value": (("JSON.SET", "$", nested(129)), b"128 levels"),
    "deep member": (("JSON.SET", "$.new", nested(128)), b"128 levels"),
    "deep patch": (("JSON.MERGE", "$.text", nested(128)), b"128 levels"),
    "deep element": (("JSON.ARRAPPEND", "$.numbers", nested(127)), b"128 levels"),
    "deep reply": (("JSON.RESP",), b"37 levels"),
    "long path": (("JSON.GET", "$" + ".a" * 2_048), b"4096 bytes"),
    "nested filters": (("JSON.GET", "$" + "[?@" * 33 + "]" * 33), b"at most 32"),
    "exploding path": (("JSON.DEL", "$" + "..*" * 8), b"too many steps"),
    "exploding filters": (("JSON.GET", "$" + "..[?$" * 8 + "]" * 8), b"too many steps"),
    "large result": (("JSON.SET", "$.numbers[*]", json.dumps("x" * (VALUE_MAX // 2))), b"cache.valueMax"),
    "large reply": (("JSON.GET", "INDENT", " " * VALUE_MAX), b"reply"),
    "function": (("JSON.GET", "$[?length(@) > 1]"), b"length()"),
    "pattern": (("JSON.GET", "$[?@ =~ 'a']"), b"=~"),
    "broken path": (("JSON.DEL", "$.numbers["), b"invalid path"),
    "broken value": (("JSON.ARRAPPEND", "$.numbers", 1, "{"), b"invalid JSON"),
    "broken text": (("JSON.SET", "$", b'"\xff"'), b"invalid JSON"),
    "infinite value": (("JSON.SET", "$", "1e999"), b"out of range"),
    "infinite result": (("JSON.NUMMULTBY", "$.numbers[*]", "1e300"), b"not a number"),
    "lowest index": (("JSON.ARRINSERT", "$.numbers", -2 ** 63, 1), b"out of bounds"),
    "other type": (("RPUSH", 1), b"WRONGTYPE"),
}


@pytest.mark.parametrize("case", REFUSALS)
def test_a_refused_command_says_why_and_changes_nothing(redis, key, case):
    (name, *words), reason = REFUSALS[case]
    document = f'{{"numbers":[1,1e300],"text":"a","deep":{nested(127)}}}'.encode()
    assert redis.call("JSON.SET", key, "$", document) == OK
    assert reason in redis.call(name, key, *words).text
    assert redis.call("JSON.GET", key) == document


def test_a_large_document_allows_a_long_filter_but_nothing_that_multiplies(redis, key):
    assert redis.call("JSON.SET", key, "$", json.dumps([number + 0.5 for number in range(100_000)])) == OK
    assert redis.call("JSON.GET", key, "$[?@ >= 1.5 && @ <= 2.5]") == b"[1.5,2.5]"
    assert b"too many steps" in redis.call("JSON.GET", key, "$[?@ < 15 && $..a]").text
    assert b"cache.valueMax" in redis.call("JSON.MERGE", key, "$[*]", json.dumps("x" * 10_000)).text


def test_the_allowance_for_a_filter_stops_growing_with_the_document(redis, key):
    path = "$[?" + " || ".join(["@ == 2"] * 8) + "]"
    assert redis.call("JSON.SET", key, "$", "[" + ",".join("1" * 300_000) + "]") == OK
    assert redis.call("JSON.GET", key, path) == b"[]"
    assert redis.call("JSON.SET", key, "$", "[" + ",".join("1" * 500_000) + "]") == OK
    assert b"too many steps" in redis.call("JSON.GET", key, path).text


def test_a_document_is_a_key_like_others(redis, key):
    assert redis.pipeline([("JSON.SET", key, "$", 1), ("EXPIRE", key, 900), ("JSON.SET", key, "$", 2)]) == [OK, 1, OK]
    assert redis.call("TYPE", key) == Status(b"ReJSON-RL")
    assert redis.pipeline([("COPY", key, "copy"), ("RENAME", "copy", "new"), ("JSON.GET", "new")]) == [1, OK, b"2"]
    assert redis.call("TTL", "new") > 0

    assert redis.call("SET", key, 1) == OK
    refusals = redis.pipeline([("JSON.SET", key, "$", 3), ("JSON.GET", key), ("JSON.DEL", key)])
    assert [reply.code for reply in refusals] == ["WRONGTYPE"] * 3
    assert redis.call("JSON.MGET", key, "new", ".") == [None, b"2"]


def test_libraries_find_the_module(redis):
    assert redis.call("MODULE", "LIST")[0][:2] == [b"name", b"ReJSON"]
    assert b"module:name=ReJSON," in redis.call("INFO", "modules")


@pytest.fixture
def new_node(start_cluster):
    """It has had neither peers nor jobs, so it has opened no gate."""
    return start_cluster(1, settings={"loops": 2, "jobPartitions": 1}).nodes[0]


FIRST_COMMANDS = [("SET", "first", 1), ("DEL", "first"), ("JSON.SET", "first", "$", "[]"),
                  *[("JSON.ARRAPPEND", "first", ".", number) for number in range(20)]]


@pytest.mark.parametrize("database", [16, 0])
@pytest.mark.parametrize("is_transaction", [False, True], ids=["pipeline", "transaction"])
def test_commands_keep_their_order_at_a_new_node(new_node, database, is_transaction):
    commands = [("MULTI",), *FIRST_COMMANDS, ("EXEC",)] if is_transaction else FIRST_COMMANDS
    with RESPConnection(new_node.resp_port) as redis:
        _, *replies, stored = redis.pipeline([("SELECT", database), *commands, ("JSON.GET", "first")])
    assert (replies[-1] if is_transaction else replies) == [OK, 1, OK, *range(1, 21)]
    assert json.loads(stored) == list(range(20))


@pytest.mark.parametrize("route", ["/pipeline", "/multi-exec"])
def test_commands_over_rest_keep_their_order_at_a_new_node(new_node, route):
    with Connection(new_node.port) as http:
        answers = post_json(http, route, FIRST_COMMANDS).json()
    assert answers == [{"result": result} for result in ("OK", 1, "OK", *range(1, 21))]


def test_a_script_creates_the_first_document(new_node):
    with RESPConnection(new_node.resp_port) as redis:
        assert redis.call("EVAL", "return redis.call('JSON.SET', KEYS[1], '$', '1')", 1, "first") == OK


@pytest.mark.parametrize("sign, codes", [
    (">=", ["spent"]), ("<=", ["spent", "open"]), ("==", ["spent", "lists"]), ("!=", ["open", "unlimited"])])
def test_a_filter_finds_no_order_in_missing_members_or_lists(redis, key, sign, codes):
    coupons = [{"code": "spent", "used": 5, "limit": 5}, {"code": "open", "used": 1, "limit": 5},
               {"code": "unlimited"}, {"code": "lists", "used": [], "limit": []}]
    redis.call("JSON.SET", key, "$", json.dumps(coupons))
    assert json.loads(redis.call("JSON.GET", key, f"$[?(@.used {sign} @.limit)].code")) == codes
