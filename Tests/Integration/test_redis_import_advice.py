"""What `tribe import` says and does about extra keys, the cache, and dump files."""
import json
import os
import pty
import subprocess

import pytest
from cluster import tribe
from redis_contents import contents, run, run_import, url
from servers import TRIBE, Redis
from upgraded_clusters import finish, upgraded


@pytest.fixture
def source():
    with Redis() as server:
        run(server, ["SET", "lasting", 1])
        yield server


def test_a_second_import_names_ended_keys_and_deletes_them_only_if_told(source, start_node):
    node = start_node()
    run(source, ["RPUSH", "queue", "job"], ["SET", "session", 1, "EX", 900])
    run(node, ["SET", "another database", 1])
    assert run_import(url(source), node, "--database", "8").returncode == 0
    run(source, ["LPOP", "queue"], ["DEL", "session"])

    kept = run_import(url(source), node, "--database", "8")
    assert kept.returncode == 1 and "--delete-extra" in kept.stderr and "--keep-extra" in kept.stderr
    assert run_import(url(source), node, "--database", "8", "--keep-extra").returncode == 0
    assert run_import(url(source), node, "--database", "8", "--keep-extra", "--delete-extra").returncode == 2
    assert '"queue": only in the target' in kept.stdout and '"session": only in the target' in kept.stdout
    assert len(contents(node, 8)) == 3

    run(node, ["MSET", *range(2_400)], database=8)
    deleted = run_import(url(source), node, "--database", "8", "--delete-extra", "--yes", "--json")
    report = json.loads(deleted.stdout)
    assert (deleted.returncode, report["deleted"], report["extra"], report["keysInTarget"]) == (0, 1_202, 0, 1)
    assert contents(node, 8) == contents(source) and len(contents(node)) == 1


@pytest.mark.parametrize(("answer", "remains"), [(b"y\n", False), (b"\n", True), (None, False)])
def test_delete_extra_asks_only_at_a_terminal(source, start_node, answer, remains):
    node = start_node()
    run(node, ["SET", "ended", 1])
    keyboard, terminal = pty.openpty()
    try:
        os.write(keyboard, answer or b"")
        result = subprocess.run(
            [TRIBE, "import", url(source), "--to", url(node, "/0"), "--delete-extra"],
            stdin=terminal if answer else subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)
    finally:
        os.close(keyboard)
        os.close(terminal)
    assert ('"ended". Delete them?' in result.stderr) == bool(answer)
    assert run(node, ["EXISTS", "ended"]) == [remains] == [result.returncode]


def test_an_export_names_the_keys_that_only_its_target_has_and_deletes_them_only_if_told(source, start_node):
    node = start_node()
    run(node, ["SET", "new", 2])
    words = ("export", url(source), "--url", f"http://127.0.0.1:{node.port}")
    result = tribe(*words)
    assert result.returncode == 1 and '"lasting": only in the target' in result.stdout
    assert tribe(*words, "--keep-extra").returncode == 0
    assert contents(source) == {b"lasting": b"1", b"new": b"2"}
    assert tribe(*words, "--delete-extra", "--yes").returncode == 0
    assert contents(source) == {b"new": b"2"}


def test_an_import_keeps_its_number_and_is_refused_until_the_finish(source):
    run(source, ["SET", "lasting", 1], database=1)
    with upgraded(1) as cluster:
        refused = run_import(url(source, "/1"), node := cluster["n1"])
        assert refused.returncode == 1 and "tribe upgrade finish" in refused.stderr
        finish(node)
        for number, choice in ((1, []), (16, ["--database", "16"]), (17, ["--to", url(node, "/17")])):
            result = run_import(url(source, "/1"), node, *choice)
            assert (result.returncode, result.stderr) == (0, "") and contents(node, number) == contents(source, 1)


def test_delete_extra_refuses_an_empty_source_and_names_another_way(source, start_node):
    node = start_node()
    run(node, ["RPUSH", "queue", "job"], database=8)
    result = run_import(url(source, "/1"), node, "--database", "8", "--delete-extra", "--yes")
    assert result.returncode == 1 and "FLUSHDB" in result.stderr and "channels" in result.stderr
    assert len(contents(node, 8)) == 1


@pytest.mark.parametrize(("start", "server"), [(b"REDIS0010", "redis-server"), (b"VALKEY080", "valkey-server")])
def test_a_dump_file_is_refused_with_the_commands_that_move_it(start_node, tmp_path, start, server):
    file, node_url = tmp_path / "old-data", f"http://127.0.0.1:{start_node().port}"
    file.write_bytes(start + b"\xff" + bytes(8))
    for command in (["import"], ["restore"], ["backup", "--check"]):
        result = tribe(*command, str(file), TRIBE_URL=node_url)
        assert result.returncode != 0 and server in result.stderr and "tribe import redis://" in result.stderr, result
