"""Long pipelines for a durable database run to their end, unless their deadline, a freeze or their token ends them."""
import json
import threading

import pytest
import tokens
from cluster import tribe
from durable_groups import ask, durable, group, primary
from http_client import Connection
from job_clusters import planned, running
from resp_client import OK, BrokenReply, RESPConnection, encode
from test_groups_batches import busy_for
from waiting import wait_until

pytestmark = pytest.mark.heavy


@pytest.fixture(scope="module")
def cluster():
    with running(3, **durable(loops=2, replicas=3)) as cluster:
        ask(cluster["n1"])
        yield cluster


def test_a_pipeline_of_megabytes_runs_from_a_small_buffer(cluster):
    sets = 4_000
    text = b"".join(encode("DEL", n) + b"".join(encode("SADD", n, day) for day in range(20)) for n in range(sets))
    node = cluster.others(primary(cluster))[0]
    buffers = []
    with group(node) as redis, group(node) as watcher:
        sender = threading.Thread(target=redis.send, args=[text])
        sender.start()
        for number in range(sets):
            assert [redis.read() for _ in range(21)] == [0] + [1] * 20
            if number % 200 == 0:
                fields = watcher.call("CLIENT", "LIST").split()
                buffers += [int(field[5:]) for field in fields if field.startswith(b"qbuf=")]
        sender.join()
    assert len(text) > 2_000_000 and 0 < max(buffers) <= 256 << 10


def test_a_rest_pipeline_writes_nothing_after_its_timeout(cluster):
    commands = [("EVAL", busy_for(20) + "return redis.call('INCR', 'credit')", 0)] * 200
    node = cluster.others(primary(cluster))[0]
    with Connection(node.port) as client:
        answer = client.request(
            "POST", "/db/8/pipeline", body=json.dumps(commands).encode(), headers={"X-Request-Timeout": "500ms"})
    (credit,) = ask(node, ("GET", "credit"))
    # The rest of the pipeline would run between these scripts.
    for _ in range(20):
        ask(node, ("EVAL", busy_for(20) + "return 1", 0))
    assert answer.status == 503 and 0 < int(credit) < 200 and ask(node, ("GET", "credit")) == [credit]


def test_the_rest_of_a_batch_does_not_write_after_a_freeze(cluster):
    frozen, other = cluster.others(primary(cluster))
    ask(other, ("SET", "large", "x" * 500_000))
    with group(frozen) as redis:
        redis.send(encode("MGET", "large") * 100 + encode("MSET", "booking", "paid"))
        assert len(redis.read()[0]) == 500_000
        with frozen.stalled(4):
            ask(other, ("SET", "booking", "cancelled"))
        ask(frozen)
        with pytest.raises((BrokenReply, ConnectionError)):
            for _ in range(100):
                redis.read()
    assert ask(other, ("GET", "booking")) == [b"cancelled"]


@pytest.mark.parametrize("change", ["revoked", "restricted"])
def test_the_rest_of_a_batch_follows_its_token(change):
    with planned(1, **durable(tokensFile="tokens.json")) as cluster:
        node = cluster["n1"]
        tokens.write(node.folder / "tokens.json", [tokens.entry("owner"), tokens.entry("export")])
        node.start()
        with RESPConnection(node.entry["resp"]) as owner, RESPConnection(node.entry["resp"]) as export:
            for redis, name in (owner, "owner"), (export, "export"):
                assert redis.pipeline([("AUTH", tokens.text(name)), ("SELECT", 8)]) == [OK, OK]
            wait_until(lambda: owner.call("SET", "own:large", "x" * 500_000) == OK, "database 8 is served", 60)
            writes = encode("MSET", "account", 1) + encode("MSET", "own:done", 1)
            export.send(encode("MGET", "own:large") * 100 + writes)
            export.read()

            restricted = [tokens.entry("export", keys=["own:*"])] if change == "restricted" else []
            tokens.write(node.folder / "tokens.json", [tokens.entry("owner"), *restricted])
            assert tribe("reload", "--url", node.url, TRIBE_TOKEN=tokens.text("owner")).returncode == 0
            forbidden, permitted = [export.read() for _ in range(101)][-2:]
            assert forbidden.code == ("NOPERM" if restricted else "NOAUTH")
            assert (permitted == OK) == bool(restricted) and owner.call("EXISTS", "account") == 0
