"""Writes wait behind a slow command instead of failing (Cache rule 11)."""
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
