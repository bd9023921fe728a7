"""Every node is a Sentinel that names itself. test_redis_libraries.py has the job queues that use this."""
import pytest
import redis
import tokens
from resp_client import RESPConnection
from test_redis_import import pairs
from waiting import wait_until


def sentinel(node, *words):
    with RESPConnection(node.resp_port) as connection:
        return connection.call("SENTINEL", *words)


def master_name(node) -> str:
    return pairs(sentinel(node, "MASTERS")[0])[b"name"].decode()


def test_a_node_names_itself_until_it_loses_its_majority(start_cluster):
    cluster = start_cluster(3)
    node, *others = cluster.nodes
    name = cluster.members()["cluster"]
    assert sentinel(node, "GET-MASTER-ADDR-BY-NAME", name) == [b"127.0.0.1", b"%d" % node.resp_port]
    assert sentinel(node, "MASTERS") == [sentinel(node, "MASTER", name)]
    master = pairs(sentinel(node, "MASTER", name))
    assert [master[field] for field in (b"flags", b"num-other-sentinels", b"quorum")] == [b"master", b"2", b"2"]
    assert {int(pairs(each)[b"port"]) for each in sentinel(node, "SENTINELS", name)} == {
        other.resp_port for other in others}
    assert sentinel(node, "REPLICAS", name) == sentinel(node, "SLAVES", name) == []
    unknown = sentinel(node, "GET-MASTER-ADDR-BY-NAME", "another")
    assert not isinstance(unknown, list) and name.encode() in sentinel(node, "MASTER", "another").text
    for other in others:
        other.kill()
    wait_until(lambda: pairs(sentinel(node, "MASTERS")[0])[b"flags"] == b"master,s_down", "it is down", 30)
    assert sentinel(node, "GET-MASTER-ADDR-BY-NAME", name) == unknown and sentinel(node, "SENTINELS", name) == []
    with redis.Redis(port=node.resp_port) as client:
        assert client.sentinel_get_master_addr_by_name(name, return_responses=True) is None


@pytest.mark.parametrize("protocol", [2, 3])
def test_redis_py_counts_on_after_its_node_is_killed(start_cluster, protocol):
    nodes = start_cluster(3, settings={"groups": {"durable": True}}).nodes
    finder = redis.Sentinel([("127.0.0.1", node.resp_port) for node in nodes], sentinel_kwargs={"protocol": protocol})
    name = master_name(nodes[0])

    def read():
        try:
            return db.get("visits")
        except redis.RedisError:
            return None

    with finder.master_for(name, db=8, protocol=protocol) as db:
        assert (db.role(), db.incr("visits"), db.info()["tcp_port"]) == ([b"master", 0, []], 1, nodes[0].resp_port)
        nodes[0].kill()
        wait_until(read, "another node serves", 30)
        assert (db.incr("visits"), db.info()["tcp_port"]) == (2, nodes[1].resp_port)


def test_any_token_may_ask(start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry("app", ["write"])]))
    assert sentinel(node, "MASTERS").text.startswith(b"NOAUTH")
    with redis.Redis(port=node.resp_port, password=tokens.text("app")) as client:
        assert [master["port"] for master in client.sentinel_masters().values()] == [node.resp_port]
