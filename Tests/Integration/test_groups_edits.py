"""Small changes of large durable strings, which the log stores as edits."""
import random
import time

import pytest
from durable_groups import ask, crash_and_restart, durable, figure, group, primary
from full_memory import script_call
from job_clusters import running
from node_requests import succeed
from redis_contents import run
from resp_client import Error
from servers import Redis
from waiting import wait_until

MIB = 1 << 20
ORIGINAL = random.Random(1).randbytes(MIB)
DEADLINE = 4_000_000_000_000
KEYS = ["bits", "grown", "timed", "lasting", "replaced", "old name", "new name", "copy", "scripted"]
FILL = [("SET", key, ORIGINAL[:100_000]) for key in KEYS]
EDITS = [
    ("SETBIT", "bits", 7, 1), ("BITFIELD", "bits", "SET", "u16", 803, 999, "INCRBY", "i8", 900_001, 5),
    ("BITFIELD", "bits", "OVERFLOW", "FAIL", "INCRBY", "u2", 950_000, 9),
    ("APPEND", "grown", "tail"), ("SETRANGE", "grown", 300_000, "past a gap"), ("SETRANGE", "grown", 99_998, "across"),
    ("PEXPIREAT", "timed", DEADLINE), ("APPEND", "timed", "x"), ("GETEX", "timed", "PXAT", DEADLINE + 1),
    ("EXPIRE", "lasting", 900), ("PERSIST", "lasting"),
    ("APPEND", "replaced", "lost"), ("SET", "replaced", "r" * 50_000), ("APPEND", "replaced", "kept"),
    ("APPEND", "old name", "a"), ("RENAME", "old name", "new name"), ("APPEND", "new name", "b"),
    ("COPY", "grown", "copy", "REPLACE"), ("SETRANGE", "copy", 0, "copy"), ("SETRANGE", "grown", 2, "original"),
    script_call([("APPEND", "scripted", "lua"), ("SETRANGE", "scripted", 5, "lua")])]
READS = [(name, key) for key in KEYS for name in ("GET", "PEXPIRETIME", "BITCOUNT")]
# It runs out of memory after its writes.
UNDONE = """
redis.call('SETRANGE', KEYS[1], 0, 'undone')
redis.call('APPEND', KEYS[1], 'undone')
redis.call('EXPIRE', KEYS[1], 900)
local text = 'x'
while true do text = text .. text end"""


@pytest.fixture(scope="module")
def expected():
    with Redis() as oracle:
        run(oracle, *FILL, *EDITS)
        return run(oracle, *READS)


def test_a_thousand_pipelined_bits_survive_a_kill_of_all_nodes():
    offsets = random.Random(2).sample(range(8 * MIB), 1_000)
    bitmap = bytearray(MIB)
    for offset in offsets:
        bitmap[offset // 8] |= 0x80 >> offset % 8

    with running(**durable()) as cluster:
        ask(cluster["n1"])
        front = cluster.others(primary(cluster))[0]
        ask(front, ("SET", "bitmap", bytes(MIB)))
        assert run(front, *[("SETBIT", "bitmap", offset, 1) for offset in offsets], database=8) == [0] * 1_000
        crash_and_restart(cluster)
        assert ask(front, ("BITCOUNT", "bitmap"), ("GET", "bitmap")) == [1_000, bitmap]


@pytest.mark.full
def test_a_standby_takes_over_with_the_same_bytes(expected):
    with running(**durable()) as cluster:
        ask(cluster["n1"])
        owner = primary(cluster)
        front = cluster.others(owner)[0]
        ask(front, *FILL)
        wait_until(lambda: sum(figure(node, "tribe_group_standbys") for node in cluster.nodes), "a standby", 30)
        ask(front, *EDITS)
        owner.kill()
        assert ask(front, *READS) == expected


def test_a_backup_has_the_edits_of_commands_pipelines_and_transactions(expected, tmp_path):
    file, databases = tmp_path / "backup", (8, 9, 10)
    with running(1, **durable()) as origin:
        node = origin["n1"]
        ask(origin["n1"])
        for number in databases:
            ask(node, *FILL, number=number)
        ask(node, *EDITS)
        run(node, *EDITS, database=9)
        run(node, ("MULTI",), *EDITS, ("EXEC",), database=10)
        succeed(node, "backup", file)

    with running(1, **durable()) as restored:
        succeed(restored["n1"], "restore", file)
        for number in databases:
            assert ask(restored["n1"], *READS, number=number) == expected, number


def test_the_log_grows_by_the_edits_and_not_by_the_string(tmp_path):
    with running(1, **durable()) as cluster:
        ask(cluster["n1"])
        edits = [("SETRANGE", "k", 9, "x"), ("APPEND", "k", "x"), ("SETBIT", "k", 9 * MIB, 1), ("EXPIRE", "k", 900)]
        ask(cluster["n1"], ("SET", "k", ORIGINAL), *edits)
        succeed(cluster["n1"], "backup", tmp_path / "backup")
    assert MIB < (tmp_path / "backup").stat().st_size < 2 * MIB


def test_an_undone_script_leaves_only_the_edits_around_it():
    reads, wanted = [("GET", "k"), ("TTL", "k")], [ORIGINAL + b"before after", -1]
    with running(1, **durable()) as cluster:
        node = cluster["n1"]
        ask(cluster["n1"])
        ask(node, ("SET", "k", ORIGINAL))
        with group(node) as redis:
            replies = redis.pipeline([("APPEND", "k", "before"), ("EVAL", UNDONE, 1, "k"), ("APPEND", "k", " after")])
        assert isinstance(replies[1], Error) and ask(node, *reads) == wanted
        crash_and_restart(cluster)
        assert ask(node, *reads) == wanted


def test_a_string_outlives_the_deadline_that_an_edit_has_removed():
    with running(1, **durable()) as cluster:
        node = cluster["n1"]
        ask(cluster["n1"])
        *_, deadline, was_removed = ask(
            node, ("SET", "k", ORIGINAL, "EX", 2), ("APPEND", "k", "x"), ("PEXPIRETIME", "k"), ("PERSIST", "k"))
        assert was_removed
        wait_until(lambda: time.time() * 1_000 > deadline, "the first deadline has passed")
        crash_and_restart(cluster)
        assert ask(node, ("TTL", "k"), ("GET", "k")) == [-1, ORIGINAL + b"x"]
