"""The operator is told when cache data is missing or at risk."""
import json

import pytest
from alerting import put_rule
from cache_snapshots import COUNT, ask_each_list, saving
from cluster import tribe
from http_client import Connection
from node_status import condition, status
from resp_client import OK
from test_snapshot import client, folder
from waiting import wait_until


def readiness(node) -> list[int]:
    with Connection(node.port) as http:
        return [http.request("GET", f"/readyz{query}").status for query in ("", "?majority", "?verbose&majority")]


def test_unsaved_entries_are_a_warning(start_cluster):
    node = start_cluster(1, settings={"dataDir": None})["n1"]
    with client(node) as redis:
        assert redis.call("SET", "page", "cached") == OK
    assert "all is well" in status(node, "--wait", "all")
    source = start_cluster(1)["n1"]
    assert ask_each_list(source, "RPUSH", "job") == [1] * COUNT
    imported = tribe("import", f"redis://127.0.0.1:{source.resp_port}/16", "--keep-extra", "--url", node.url)
    assert imported.returncode == 0 and "no dataDir" in imported.stderr
    text = status(node, "--wait", "all")
    assert "serving, with warnings" in text and "all is well" not in text
    assert "warning: n1 holds never-evicted entries" in text
    assert ask_each_list(node, "DEL") == [1] * COUNT
    wait_until(lambda: "all is well" in status(node, "--wait", "all"), "the warning ends")


@pytest.mark.parametrize("cause", ["could not use", "no room"])
def test_an_incomplete_snapshot_is_a_warning_and_an_alert(start_cluster, cause):
    cluster = start_cluster(1, settings=saving("128MiB"))
    node = cluster["n1"]
    assert ask_each_list(node, "RPUSH", *[bytes(1 << 14)] * 64) == [64] * COUNT
    assert "all is well" in status(node, "--wait", "all") and condition(node, "snapshot_incomplete") == 0
    assert node.stop() == 0
    if cause == "could not use":
        file = folder(node) / "snapshot"
        file.write_bytes(file.read_bytes()[:10_000_000])
    else:
        cluster.settings, cluster.generation = saving("32MiB"), 2
        cluster.give_settings(node)
    cluster.start(settled=False)
    text = status(node, "--wait", "all")
    assert "serving, with warnings" in text and cause in text and condition(node, "snapshot_incomplete") == 1
    put_rule(node, "needs-attention", **{"for": "0s"})
    wait_until(lambda: any(line.get("label.name") == "snapshot_incomplete" for line in node.log()), "it alerts", 30)


def test_the_last_survivor_tells_of_partitions_without_a_copy(start_cluster):
    cluster = start_cluster(3, settings={"jobPartitions": 1})
    cluster.wait_until_copied()
    node, *others = cluster.nodes
    assert condition(node, "copies_away") == 0
    for other in others:
        other.kill()
    wait_until(lambda: condition(node, "copies_away") == 1, "it has taken over", 30)
    assert "partitions whose newest data may be only on nodes that are away" in status(node, code=1)
    for other in others:
        other.start()
    wait_until(lambda: condition(node, "copies_away") == 0, "the others are back", 30)


def test_readyz_can_demand_a_majority(start_cluster):
    cluster = start_cluster(3, settings={"jobPartitions": 1})
    node, second, third = cluster.nodes
    for lost, statuses in ((third, [200, 200, 200]), (second, [200, 503, 503])):
        lost.kill()
        cluster.wait_until_seen(lost.id, "unreachable", [node])
        assert readiness(node) == statuses
    second.start()
    wait_until(lambda: readiness(node) == [200] * 3, "it has a majority again", 30)


def test_a_restore_fails_if_lists_find_no_room(start_cluster, tmp_path):
    roomy, small = (start_cluster(1, settings=saving(memory))["n1"] for memory in ("128MiB", "32MiB"))
    assert ask_each_list(roomy, "RPUSH", *[bytes(1 << 14)] * 40) == [40] * COUNT
    file = str(tmp_path / "backup")
    assert tribe("backup", file, "--cache", "--url", roomy.url).returncode == 0
    result = tribe("restore", file, "--json", "--url", small.url)
    assert result.returncode == 1 and "raise cache.memory" in result.stderr
    assert 0 < json.loads(result.stdout)["keptEntriesSkipped"] == ask_each_list(small, "LLEN").count(0) < COUNT
