"""The operator is told when cache data is missing or at risk."""
from alerting import put_rule
from cache_snapshots import COUNT, ask_each_list, saving
from cluster import tribe
from http_client import Connection
from node_requests import request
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
    imported = tribe("import", f"redis://127.0.0.1:{source.resp_port}/16", "--database", "0", "--url", node.url)
    assert imported.returncode == 0 and "no dataDir" in imported.stderr
    text = status(node, "--wait", "all")
    assert "serving, with warnings" in text and "all is well" not in text
    assert "warning: n1 holds never-evicted entries" in text
    assert request(node, "POST", "/flushdb").status == 200
    wait_until(lambda: "all is well" in status(node, "--wait", "all"), "the warning ends")


def test_an_incomplete_snapshot_is_a_warning_and_an_alert(start_cluster):
    cluster = start_cluster(1, settings=saving("128MiB"))
    node = cluster["n1"]
    assert ask_each_list(node, "RPUSH", *[bytes(1 << 14)] * 64) == [64] * COUNT
    assert "all is well" in status(node, "--wait", "all") and condition(node, "snapshot_incomplete") == 0
    assert node.stop() == 0
    file = folder(node) / "snapshot"
    file.write_bytes(file.read_bytes()[:10_000_000])
    cluster.start(settled=False)
    text = status(node, "--wait", "all")
    assert "serving, with warnings" in text and "could not use" in text and condition(node, "snapshot_incomplete") == 1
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
