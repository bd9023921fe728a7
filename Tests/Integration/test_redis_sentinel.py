"""Every node is a Sentinel, and all name one master. test_redis_failover.py has the job queues that use this."""
import time

import pytest
import redis
import tokens
from cluster import tribe
from durable_groups import ask, primary
from node_requests import request
from redis_contents import pairs
from resp_client import OK, Error, NullArray, RESPConnection, encode
from sentinels import CLOSED, DURABLE, address, connect, find_master, read, sentinel
from waiting import wait_until

CHANNEL = b"+switch-master"


def listen(node) -> RESPConnection:
    connection = connect(node)
    assert connection.call("SUBSCRIBE", CHANNEL)[0] == b"subscribe"
    return connection


@pytest.fixture
def cluster(start_cluster):
    cluster = start_cluster(3, settings=DURABLE)
    cluster.wait_until_copied()
    ask(cluster["n1"], ("RPUSH", "jobs", "a"), number=0)
    return cluster


def test_all_nodes_name_the_primary_of_database_0_also_when_drained(cluster):
    master = find_master(cluster.nodes)
    node = cluster.others(master)[0]
    assert master is primary(cluster, 0)
    assert sentinel(node, "MASTERS") == [sentinel(node, "MASTER", "test")] == sentinel(master, "MASTERS")
    fields = pairs(sentinel(node, "MASTER", "test"))
    assert [fields[name] for name in (b"flags", b"num-other-sentinels", b"quorum")] == [b"master", b"2", b"2"]
    assert {int(pairs(each)[b"port"]) for each in sentinel(node, "SENTINELS", "test")} == {
        other.resp_port for other in cluster.others(node)}
    assert sentinel(node, "REPLICAS", "test") == sentinel(node, "SLAVES", "test") == []
    assert sentinel(node, "GET-MASTER-ADDR-BY-NAME", "another") is NullArray
    assert b"'test'" in sentinel(node, "MASTER", "another").text and ask(node, ("ROLE",))[0][0] == b"master"
    assert tribe("drain", master.id, "--timeout", "50s", "--url", node.url).returncode == 0
    find_master(cluster.nodes, cluster.others(master))
    assert pairs(sentinel(master, "MASTER", "test"))[b"flags"] == b"master"


def test_survivors_announce_the_new_master_and_nobody_else_can(cluster):
    old = find_master(cluster.nodes)
    survivors = cluster.others(old)
    with listen(survivors[0]) as first, listen(survivors[1]) as second, connect(survivors[0]) as forger:
        for forgery in (("PUBLISH", CHANNEL, "x"), ("EVAL", "return redis.call('PUBLISH', ARGV[1], 'x')", 0, CHANNEL)):
            assert b"only the node itself" in forger.call(*forgery).text
        assert b"only the node itself" in request(old, "POST", "/", b'["PUBLISH", "+switch-master", "x"]').body
        assert first.call("PSUBSCRIBE", "[-+]sdown")[0] == b"psubscribe"
        killed = time.monotonic()
        old.kill()
        message = [b"message", CHANNEL, b" ".join([b"test", *address(old), *address(find_master(survivors))])]
        assert first.read() == message and time.monotonic() - killed >= 3, "ioredis needs time for its own lookup"
        assert first.read()[2:] == [b"+sdown", b" ".join([b"master", b"test", *address(old)])]
        assert second.read() == message


def test_a_node_without_a_majority_lets_its_clients_go(cluster):
    node = find_master(cluster.nodes)
    with connect(node) as worker, connect(node, 9) as idle, connect(node, 16) as cache, listen(node) as subscriber:
        for other in cluster.others(node):
            other.pause()
        worker.send(encode("BRPOP", "jobs", 1))
        assert [read(each) for each in (worker, idle, subscriber)] == [CLOSED] * 3
        assert cache.call("ECHO", "still here") == b"still here"
    assert sentinel(node, "MASTERS") == CLOSED
    with connect(node) as plain, connect(node, 8) as blocking:
        plain.send(encode("RPOP", "jobs"))
        blocking.send(encode("BRPOP", "jobs", 1))
        for late in (plain, blocking):
            assert isinstance(reply := late.read(), Error) and reply.code == "LOADING" and read(late) == CLOSED


def test_a_node_that_was_frozen_closes_instead_of_saying_so(cluster):
    node = find_master(cluster.nodes)
    with connect(node) as client:
        node.pause()
        client.send(encode("INCR", "count"))
        paused_at = time.monotonic()
        find_master(cluster.others(node))
        # After a stall of under 3 s the command would run.
        wait_until(lambda: time.monotonic() > paused_at + 3.5, "a long stall")
        node.resume()
        assert read(client) == CLOSED


def test_the_survivor_of_two_nodes_keeps_the_clients_of_its_cache_and_becomes_the_master(start_cluster):
    cluster = start_cluster(2)
    cluster.wait_until_copied()
    old = find_master(cluster.nodes)
    (survivor,) = cluster.others(old)
    with connect(survivor, 16) as client, listen(survivor) as subscriber:
        old.kill()
        assert subscriber.read()[2].split()[3:] == address(survivor)
        assert client.call("SET", "key", 1) == OK


@pytest.mark.parametrize("protocol", [2, 3])
def test_redis_py_counts_on_after_the_master_is_killed(cluster, protocol):
    finder = redis.Sentinel([("127.0.0.1", node.resp_port) for node in cluster.nodes],
                            sentinel_kwargs={"protocol": protocol})
    old = find_master(cluster.nodes)

    def visits():
        try:
            return db.get("visits")
        except redis.RedisError:
            return None

    with finder.master_for("test", protocol=protocol) as db:
        assert (db.role(), db.incr("visits"), db.info()["tcp_port"]) == ([b"master", 0, []], 1, old.resp_port)
        old.kill()
        wait_until(visits, "another node serves", 30)
        assert (db.incr("visits"), db.info()["tcp_port"]) == (2, find_master(cluster.running()).resp_port)


def test_any_token_may_ask(start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry("app", ["write"])]))
    assert sentinel(node, "MASTERS").text.startswith(b"NOAUTH")
    with redis.Redis(port=node.resp_port, password=tokens.text("app")) as client:
        assert [master["port"] for master in client.sentinel_masters().values()] == [node.resp_port]


@pytest.mark.parametrize("roles, role", [(["read"], b"sentinel"), (["read", "write"], b"master")])
def test_role_says_sentinel_only_to_a_token_of_that_name_that_only_reads(start_node, tmp_path, roles, role):
    entries = [tokens.entry("sentinel", roles), tokens.entry("viewer", ["read"])]
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", entries))
    with RESPConnection(node.resp_port) as client:
        _, own, masters, _, other = client.pipeline([
            ("AUTH", tokens.text("sentinel")), ("ROLE",), ("SENTINEL", "MASTERS"), ("AUTH", tokens.text("viewer")),
            ("ROLE",)])
    assert other == [b"master", 0, []]
    assert own == ([role, [masters[0][1]]] if role == b"sentinel" else other)
