"""Writes wait behind a slow command instead of failing, and a heavy one stalls one node only
(cache rules: stalls, heavy commands)."""
import pytest
from resp_client import OK, encode
from test_snapshot import client

BUSY = "while true do end"


@pytest.mark.parametrize("count", [1, 3])
def test_a_write_behind_a_slow_command_runs(start_cluster, count):
    cluster = start_cluster(count, settings={"jobPartitions": 1})
    with client(cluster["n1"]) as slow, client(cluster["n1"]) as other:
        assert slow.call("CONFIG", "SET", "lua-time-limit", 800) == OK
        slow.send(encode("EVAL", BUSY, 0) + encode("INCR", "done"))
        writes = 0
        while other.call("GET", "done") is None:
            writes += 1
            assert other.call("INCR", "writes") == writes < 50_000
        assert slow.read().code == "ERR" and slow.read() == 1


def test_a_heavy_command_is_not_tried_on_the_second_copy(start_cluster):
    cluster = start_cluster(3, settings={"jobPartitions": 1})
    cluster.wait_until_copied()
    node, primary = cluster["n1"], cluster["n2"]
    tag = primary.own_keys("tag", 100)[0]
    members, union = f"{{{tag}}}set", f"{{{tag}}}union"
    with client(node) as heavy, client(node) as light:
        assert heavy.call("SADD", members, "member") == 1
        primary.pause()
        heavy.send(encode("SUNIONSTORE", union, members))
        assert light.call("SMEMBERS", members) == [b"member"]
        assert b"may have taken effect" in heavy.read().text
        assert light.call("EXISTS", union) == 0
