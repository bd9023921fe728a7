"""The limits that protect a node from stalls let the largest ordinary work through (cache rule: heavy commands)."""
import json
from contextlib import ExitStack, closing

import pytest
from durable_groups import ask, durable, group, primary
from job_clusters import planned, running
from receiver import send
from relay import Relay
from resp_client import OK, Error

PUSH = "return redis.call('RPUSH', KEYS[1], ARGV[1])"
SETTINGS = durable(replicas=3, limits={"requestTimeout": "30s"})


def transact(redis, commands):
    return redis.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]


def test_a_bulk_of_quick_scripts_runs_once_when_its_primary_goes_silent():
    count = 9_999
    with running(**SETTINGS) as cluster:
        ask(cluster["n1"], ("HSET", "user", "name", "Ada"))
        silent = primary(cluster)
        with group(cluster.others(silent)[0]) as redis:
            silent.pause()
            pushes = [("EVAL", PUSH, 1, "mail", number) for number in range(count)]
            replies = transact(redis, [*pushes, *[("HGETALL", "user")] * 1_000])
            assert replies == [*range(1, count + 1), *[[b"name", b"Ada"]] * 1_000]
            assert redis.call("LLEN", "mail") == count


@pytest.mark.parametrize(("command", "words"), [
    (("JSON.GET", "tour"), b"Nothing was done"), (("JSON.NUMINCRBY", "tour", "$", 1), b"may have taken effect"),
    (("GEOSEARCH", "shops", "FROMLONLAT", 13, 52, "BYRADIUS", 50, "km", "COUNT", 1), b"Nothing was done")])
def test_heavy_work_is_not_sent_again_and_its_error_says_whether_it_could_write(command, words):
    with running(**durable(replicas=3, limits={"requestTimeout": "3s"})) as cluster:
        ask(cluster["n1"], ("JSON.SET", "tour", "$", 1))
        silent = primary(cluster)
        with group(cluster.others(silent)[0]) as redis:
            silent.pause()
            reply = transact(redis, [command] * 101)
            assert isinstance(reply, Error) and words in reply.text


def test_a_long_pipeline_of_small_changes_finishes_between_distant_nodes():
    keys = [f"tour:{number}" for number in range(1_000)]
    with planned(replicas=3, listen="127.0.0.1", limits={"requestTimeout": "10s"}) as cluster, ExitStack() as relays:
        for node in cluster.nodes:
            relays.enter_context(closing(Relay(f"127.0.0.1:{node.entry['peer']}", 0.02, "127.0.0.2")))
            cluster.give_settings(node, nodes=[each.entry | {"host": "127.0.0.2"} for each in cluster.nodes])
        node = cluster.start()["n1"]
        documents = [["JSON.SET", key, "$", '{"seats":9}'] for key in keys]
        assert send(node, "POST", "/db/16/pipeline", documents).status == 200
        answer = send(node, "POST", "/db/16/pipeline", [["JSON.NUMINCRBY", key, "$.seats", -1] for key in keys])
        assert answer.json() == [{"result": "[8]"}] * len(keys)


@pytest.mark.parametrize("has_deletions", [False, True])
def test_merges_grow_a_document_by_their_members(shared_cluster, key, has_deletions):
    patches = [{f"m{number}": "x" * 4_000} | ({f"m{number - 3}": None} if has_deletions else {})
               for number in range(1_500)]
    with group(shared_cluster["n1"], 16) as redis:
        assert redis.call("JSON.SET", key, "$", "{}") == OK
        replies = transact(redis, [("JSON.MERGE", key, "$", json.dumps(patch)) for patch in patches])
        assert replies == [OK] * 1_500 if has_deletions else b"over 3 GB" in replies.text


@pytest.mark.parametrize("tidying", [
    ("JSON.ARRTRIM", "$.last", -3, -1), ("JSON.ARRPOP", "$.last"), ("JSON.CLEAR", "$.last"),
    ("JSON.DEL", "$.last[0]"), ("JSON.SET", "$.last", "[]"), ("JSON.MERGE", "$.last", "[]")],
    ids=lambda words: words[0])
def test_a_document_that_a_transaction_keeps_small_is_not_refused(shared_cluster, key, tidying):
    commands = []
    for number in range(2_000):
        message = json.dumps({"n": number, "text": "x" * 4_000})
        commands += [("JSON.ARRAPPEND", key, "$.last", message), ("JSON.MERGE", key, "$.draft", message),
                     (tidying[0], key, *tidying[1:])]
    with group(shared_cluster["n1"], 16) as redis:
        assert redis.call("JSON.SET", key, "$", '{"last":[]}') == OK
        replies = transact(redis, commands)
        assert isinstance(replies, list) and not any(isinstance(reply, Error) for reply in replies)
        assert redis.pipeline([("JSON.GET", key, "$.draft.n"), ("DEL", key)]) == [b"[1999]", 1]
