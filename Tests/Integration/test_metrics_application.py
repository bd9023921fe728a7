"""Figures for each route, service and custom metric: `GET /v1/metrics/application` and `tribe metrics --routes`."""
import json
from typing import Any

import pytest
import tokens
from busy_shop import post
from cluster import tribe
from http_client import Connection
from waiting import wait_until

PATH = "/v1/metrics/application"


def report(port: int, *events: dict[str, Any]) -> None:
    with Connection(port) as client:
        post(client, "/v1/metrics/events", {"events": events})


def requests(route: str, count: int, duration: str, status: int = 200) -> list[dict[str, Any]]:
    return [{"kind": "request", "route": route, "status": status, "duration": duration}] * count


def test_any_node_combines_what_all_were_told_and_names_those_that_are_missing(start_cluster):
    cluster = start_cluster(2)
    order = {"kind": "counter", "name": "orders", "value": 2, "labels": {"plan": "pro"}}
    report(cluster["n1"].port, *requests("/cart", 90, "10ms"), order, {"kind": "query", "duration": "2s"},
           {"kind": "timing", "name": "pdf", "value": "800ms"})
    report(cluster["n2"].port, *requests("/cart", 10, "2s", 500), order,
           {"kind": "gauge", "name": "carts", "value": -3},
           {"kind": "operation", "name": "stripe", "outcome": "failure", "duration": "1s"})
    for node in cluster.nodes:
        found = wait_until(lambda node=node: (answer := node.get(PATH))["missing"] == [] and answer, "both answer")
        tally = {"count": 100, "errors": 10, "average": 209}
        assert found["routes"] == [tally | {"name": "/cart", "lastHour": tally, "median": pytest.approx(10, rel=0.016),
                                            "p95": pytest.approx(2_000, rel=0.016)}]
        assert (found["queries"]["count"], found["queries"]["slow"]) == (1, 1)
        assert [(item["name"], item["errors"]) for item in found["operations"]] == [("stripe", 1)]
        counter, gauge, timing = found["custom"]
        assert counter == {"kind": "counter", "name": "orders", "labels": {"plan": "pro"}, "sum": 4,
                           "lastHour": {"sum": 4}}
        assert (gauge["value"], timing["average"]) == (-3, 800)
    cluster["n2"].kill()
    found = cluster["n1"].get(PATH)
    assert found["missing"] == ["n2"] and found["routes"][0]["lastHour"]["count"] == 90
    assert "Not included (no response): n2" in tribe(
        "metrics", "--routes", "--url", cluster["n1"].url).stdout


def test_without_values_times_are_null_and_the_role_read_is_enough(start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens", [tokens.entry("reader", ["read"])]))
    with Connection(node.port) as client:
        assert client.request("GET", PATH).status == 401
        assert client.request("GET", f"{PATH}?route=x", tokens.bearer("reader")).status == 422
        found = client.request("GET", PATH, tokens.bearer("reader")).json()
    tally = {"count": 0, "slow": 0, "average": None}
    assert found == {"routes": [], "operations": [], "custom": [], "missing": [],
                     "queries": tally | {"median": None, "p95": None, "lastHour": tally}}


def test_the_command_lists_the_slowest_route_first_and_no_control_character(start_node):
    node = start_node()
    command = ["metrics", "--routes", "--url", f"http://127.0.0.1:{node.port}"]
    assert tribe(*command).stdout == "No requests were reported in the last hour.\n"
    report(node.port, *requests("/a", 3, "5ms"), *requests("/b\x1b[2J", 2, "900ms", 503))
    listed = tribe(*command)
    header, *rows = (line.split() for line in listed.stdout.splitlines())
    assert listed.returncode == 0 and header[-1] == "ROUTE"
    assert [(row[0], row[1], row[-1]) for row in rows] == [("2", "2", "/b\\u{1B}[2J"), ("3", "0", "/a")]
    assert [route["name"] for route in json.loads(tribe(*command, "--json").stdout)["routes"]] == ["/a", "/b\x1b[2J"]
