"""What operators change at run time: every node has it, it survives restarts, and the audit says who did it."""
import json

import pytest
from cluster import Cluster
from expectations import gathered
from http_client import Connection
from waiting import wait_until

RULES = "/api/admin/alerts/rules"


@pytest.fixture
def cluster():
    cluster = Cluster(3)
    yield cluster.start()
    cluster.end()


def ask(node, method: str, path: str, body: dict | None = None) -> dict:
    with Connection(node.port) as client:
        response = client.request(method, path, body=None if body is None else json.dumps(body).encode())
        assert response.status == 200, response
        return response.json()


def threshold(node) -> float:
    return ask(node, "GET", f"{RULES}/jobs-late")["threshold"]


def test_a_change_is_on_every_linked_node_when_it_is_answered(cluster):
    for number, node in enumerate(cluster.nodes):
        assert ask(node, "PUT", f"{RULES}/jobs-late", {"threshold": 100 + number}) == {"pending": []}
        assert [threshold(other) for other in cluster.nodes] == [100 + number] * 3


def test_a_node_that_was_away_is_named_and_learns_what_it_missed(cluster):
    away = cluster["n3"]
    away.kill()
    assert ask(cluster["n1"], "PUT", f"{RULES}/jobs-late", {"threshold": 100})["pending"] == ["n3"]
    away.start()
    wait_until(lambda: threshold(away) == 100, "n3 has the change")


def test_a_restart_of_all_nodes_keeps_everything(cluster):
    ask(cluster["n1"], "PUT", f"{RULES}/jobs-late", {"threshold": 100, "reason": "they are slow today"})
    ask(cluster["n2"], "PUT", f"{RULES}/mine", {"series": "tribe_members_missing", "threshold": 5})
    ask(cluster["n3"], "DELETE", f"{RULES}/mine")
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    assert [threshold(node) for node in cluster.nodes] == [100] * 3
    cluster.wait_until_well()
    page = gathered(cluster["n2"], "/v1/audit")
    assert [(item["action"], item["key"], item["node"]) for item in page["items"]] == [
        ("deleted", "alerts/rules/mine", "n3"), ("changed", "alerts/rules/mine", "n2"),
        ("changed", "alerts/rules/jobs-late", "n1")]
    assert page["items"][2]["reason"] == "they are slow today"


def test_the_audit_comes_in_pages_and_a_forged_cursor_is_refused(cluster):
    node = cluster["n1"]
    for number in range(5):
        ask(cluster.nodes[number % 3], "PUT", f"{RULES}/jobs-late", {"threshold": number + 100})
    thresholds, cursor = [], ""
    while cursor is not None:
        page = gathered(node, f"/v1/audit?limit=2{cursor}")
        thresholds += [item["value"]["threshold"] for item in page["items"]]
        cursor = page["next"] and f"&cursor={page['next']}"
    assert thresholds == [104, 103, 102, 101, 100]
    first = ask(node, "GET", "/v1/audit?limit=2")["next"]
    with Connection(node.port) as client:
        for forged in ("x", first[:-2] + "00", first[2:]):
            response = client.request("GET", f"/v1/audit?cursor={forged}")
            assert (response.status, response.json()["code"]) == (400, "bad_cursor")
