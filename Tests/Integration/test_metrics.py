"""What applications report, and what every node says of it."""
import json

import pytest
import tokens
from cluster import tribe
from expectations import expect_problem, gathered, metrics
from http_client import Connection
from waiting import wait_until

EVENTS = "/v1/metrics/events"
SUMMARY = "/api/admin/metrics"
JSON = {"Content-Type": "application/json"}


def report(port: int, *events: dict):
    with Connection(port) as client:
        response = client.request("POST", EVENTS, JSON, json.dumps({"events": events}).encode())
        assert response.status == 202, response
        assert response.json() == {"accepted": len(events)}


def request(route: str, status: int = 200, duration: str | float = "10ms") -> dict:
    return {"kind": "request", "route": route, "status": status, "duration": duration}


def test_any_node_shows_exactly_what_all_were_told(start_cluster):
    cluster = start_cluster()
    for number, node in enumerate(cluster.nodes):
        report(node.port, *[request(f"/r{number}", 500 if i < number else 200, 0.1) for i in range(100)],
               {"kind": "operation", "name": "stripe", "outcome": "failure", "duration": "250ms"},
               {"kind": "operation", "name": "stripe", "outcome": "success", "duration": "50ms"},
               {"kind": "query", "duration": "20ms"}, {"kind": "query", "duration": "2s"},
               {"kind": "user", "id": "same"}, {"kind": "user", "id": f"u{number}"},
               {"kind": "counter", "name": "orders", "labels": {"plan": 'a"b\n'}, "value": 1.5})
    for node in cluster.nodes:
        answer = gathered(node, SUMMARY)
        figures = answer["metrics"]
        assert [member["id"] for member in answer["nodes"]] == ["n1", "n2", "n3"]
        assert figures["requestsPerMinute"] == 300
        assert figures["errorRate"] == 0.01
        assert figures["errorsPerMinute"] == 3
        assert figures["avgResponseTime"] == 100
        assert figures["p95ResponseTime"] == pytest.approx(100, rel=0.016)
        assert figures["database"] == {"queries": 6, "avgTime": 1010, "slow": 3}
        assert figures["operations"] == {"stripe": {"calls": 6, "errors": 3, "avgTime": 150}}
        assert figures["activeUsers"] == 4


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_a_node_that_is_killed_or_hangs_is_named_in_the_next_answer(start_cluster, fault):
    cluster = start_cluster()
    for node in cluster.nodes:
        report(node.port, request("/"))
    getattr(cluster["n3"], fault)()
    assert "n3" in cluster["n1"].get(SUMMARY)["missing"]
    assert gathered(cluster["n1"], SUMMARY, ["n3"])["metrics"]["requestsPerMinute"] == 2


def test_the_metrics_page_shows_what_was_reported_and_labels_stay_text(start_node):
    node = start_node()
    report(node.port, request('/a"b\\c\nd'), {"kind": "counter", "name": "orders", "labels": {"plan": "x"}, "value": 2},
           {"kind": "gauge", "name": "queue", "value": -1.5}, {"kind": "timing", "name": "pdf", "value": "2s"})
    with Connection(node.port) as client:
        values = metrics(client)
    assert values[r'tribe_app_requests_total{route="/a\"b\\c\nd"}'] == 1
    assert values['tribe_app_counter_total{metric="orders",plan="x"}'] == 2
    assert values['tribe_app_gauge{metric="queue"}'] == -1.5
    assert values['tribe_app_timing_seconds_total{metric="pdf"}'] == 2


def test_no_label_adds_a_line_to_the_metrics_page(start_node):
    node = start_node()
    report(node.port, request('a\r\nevil 1'), request('b"\u0301} 1\r\nevil 1'))
    with Connection(node.port) as client:
        page = client.request("GET", "/metrics").body.decode()
    assert 'tribe_app_requests_total{route="a\r\\nevil 1"} 1\n' in page
    assert 'tribe_app_requests_total{route="b\\"\u0301} 1\r\\nevil 1"} 1\n' in page


@pytest.mark.parametrize("limit", [1, 10_000_000])
def test_every_limit_of_a_released_settings_file_is_taken(start_node, limit):
    node = start_node(settings={"TRIBE_METRICS_SERIESMAX": str(limit)})
    report(node.port, request("/"))


def test_series_past_the_limit_are_counted_together(start_node):
    node = start_node(settings={"TRIBE_METRICS_SERIESMAX": "3"})
    report(node.port, *[request(f"/{number}") for number in range(10)])
    with Connection(node.port) as client:
        values = metrics(client)
    assert values['tribe_app_requests_total{route="other"}'] == 7
    assert values["tribe_app_requests_per_minute"] == 10


BAD_BODIES = [
    (b"", 400), (b"{", 400), (b"[]", 422), (b"{}", 422), (b'{"events":{}}', 422),
    (b'{"events":[{"kind":"request"}]}', 422),
    (b'{"events":[{"kind":"reqest","route":"/"}]}', 422),
    (b'{"events":[{"kind":"request","route":"","status":99,"duration":"5"}]}', 422),
    (b'{"events":[{"kind":"query","duration":-1}]}', 422),
    (b'{"events":[{"kind":"query","duration":"1s","extra":1}]}', 422),
    (b'{"events":[{"kind":"counter","name":"a","value":-1}]}', 422),
    (b'{"events":[{"kind":"gauge","name":"a"}]}', 422),
    (b'{"events":[{"kind":"counter","name":"a","labels":{"metric":"x","a-b":"y","c":""}}]}', 422),
    (json.dumps({"events": [{"kind": "user", "id": "u"}] * 1001}).encode(), 422),
]


@pytest.mark.parametrize("body,status", BAD_BODIES)
def test_bad_events_are_refused_and_none_is_counted(client, body, status):
    before = client.request("GET", SUMMARY).json()["metrics"]
    expect_problem(client.request("POST", EVENTS, JSON, body), status)
    after = client.request("GET", SUMMARY).json()["metrics"]
    assert after["requestsPerMinute"] == before["requestsPerMinute"]


def test_all_faults_are_named_at_once(client):
    body = {"events": [{"kind": "request", "route": "", "status": 99, "duration": "soon"}, {"kind": "nothing"}]}
    problem = expect_problem(client.request("POST", EVENTS, JSON, json.dumps(body).encode()), 422, "invalid_body")
    assert [error["pointer"] for error in problem["errors"]] == [
        "/events/0/route", "/events/0/status", "/events/0/duration", "/events/1/kind"]


# Errors and history

def test_errors_of_all_nodes_are_grouped_by_class_and_route(start_cluster):
    cluster = start_cluster()
    for number, node in enumerate(cluster.nodes):
        report(node.port, {"kind": "error", "class": "TypeError", "message": f"from {number}", "route": "/a"},
               {"kind": "error", "class": "TypeError", "message": "<script>"})
    for node in cluster.nodes:
        answer = gathered(node, "/v1/metrics/errors")
        assert answer["next"] is None
        groups = {(group["class"], group["route"]): group for group in answer["items"]}
        assert groups.keys() == {("TypeError", "/a"), ("TypeError", None)}
        assert {group["count"] for group in groups.values()} == {3}
        assert groups["TypeError", "/a"]["example"].startswith("from ")
        assert groups["TypeError", "/a"]["firstSeen"] <= groups["TypeError", "/a"]["lastSeen"]


def test_errors_keep_no_secrets_even_where_they_are_cut(start_cluster):
    (node,) = start_cluster(1).nodes
    padding = "x" * 970
    report(node.port, {"kind": "error", "class": "E", "route": "/pay?token=hunter2",
                       "message": f"key=hunter2 {padding} db://u:hunter2hunter2@host"})
    (group,) = gathered(node, "/v1/metrics/errors")["items"]
    assert (group["route"], group["example"]) == ("/pay?token=***", f"key=*** {padding} db://u:***@host")


def test_the_history_of_all_nodes_adds_up(start_cluster):
    cluster = start_cluster()
    for node in cluster.nodes:
        report(node.port, request("/a b", 500, 0.2), request("/c", 200, 0.4), {"kind": "counter", "name": "orders"})
    for series, count, errors, total in [("requests", 6, 3, 1800), ("request:/a%20b", 3, 3, 600),
                                         ("counter:orders", 3, 0, 3), ("queries", 0, 0, 0)]:
        points = gathered(cluster["n2"], f"/v1/metrics/history?series={series}&step=1h")["items"]
        # The hour may end between two reports.
        assert len(points) <= 2
        assert sum(point["count"] for point in points) == count
        assert sum(point["errors"] for point in points) == errors
        assert sum(point["sum"] for point in points) == total


@pytest.mark.parametrize("query", [
    "", "series=nothing", "series=requests&series=errors", "series=requests&step=5s", "series=requests&step=2h",
    "series=requests&from=yesterday", "series=requests&limit=1", "series=%zz",
    "series=dashboard:", "series=dashboard:score&step=10s",
    "series=requests&from=2026-01-02T00:00:00Z&to=2026-01-01T00:00:00Z"])
def test_a_bad_question_about_history_is_refused(client, query):
    assert expect_problem(client.request("GET", f"/v1/metrics/history?{query}"), 422)["errors"]


# Health

def test_health_is_open_and_tells_more_with_a_token(start_node, tmp_path):
    entries = [tokens.entry("reader", ["read"]), tokens.entry("writer", ["write"])]
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", entries))
    with Connection(node.port) as client:
        for headers in ({}, tokens.bearer("writer"), tokens.bearer("nobody")):
            response = client.request("GET", "/api/health", headers)
            assert response.status == 200
            assert response.json() == {"status": "healthy", "score": 100}
        health = client.request("GET", "/api/health", tokens.bearer("reader")).json()
        assert health["issues"] == [] and health["checks"]["nodes"] == {"status": "ok", "penalty": 0}
        for path in (SUMMARY, "/v1/metrics/errors", "/v1/metrics/history?series=requests", "/metrics"):
            expect_problem(client.request("GET", path), 401)
            expect_problem(client.request("GET", path, tokens.bearer("writer")), 403)
        body = json.dumps({"events": []}).encode()
        expect_problem(client.request("POST", EVENTS, JSON | tokens.bearer("reader"), body), 403)


def test_every_node_finds_the_same_health_while_one_hangs(start_cluster):
    cluster = start_cluster()

    def healths(nodes) -> list[dict]:
        return [node.get("/api/health") for node in nodes]

    def score(node) -> int:
        # For a second the answer may still be the 503 from before the others started.
        with Connection(node.port) as client:
            return client.request("GET", "/api/health").json()["score"]

    wait_until(lambda: all(score(node) == 100 for node in cluster.nodes), "all is well")
    cluster["n3"].pause()
    try:
        others = [cluster["n1"], cluster["n2"]]
        wait_until(lambda: all("n3 does not answer" in health["issues"] for health in healths(others)), "n3 is missed")
        wait_until(lambda: {(health["score"], health["status"]) for health in healths(others)} == {(85, "degraded")},
                   "both find the same")
    finally:
        cluster["n3"].resume()


def test_an_unhealthy_cluster_answers_503(start_node):
    node = start_node()
    report(node.port, *[request("/", 500)] * 20)
    with Connection(node.port) as client:
        wait_until(lambda: client.request("GET", "/api/health").status == 503, "requests fail")
        response = client.request("GET", "/api/health")
        assert response.json()["status"] == "unhealthy" and int(response["retry-after"]) > 0
        assert response.json()["issues"] == ["100% of all requests fail"]


# Prometheus

def test_with_scope_cluster_figures_are_those_of_all_nodes(start_cluster):
    cluster = start_cluster()
    for node in cluster.nodes:
        report(node.port, request("/"))

    def values(node, query: str) -> dict[str, float]:
        with Connection(node.port) as client:
            return metrics(client, f"/metrics{query}")

    for node in cluster.nodes:
        own = values(node, "")
        whole = wait_until(
            lambda node=node: not (found := values(node, "?scope=cluster"))["tribe_members_missing"] and found,
            "all nodes answer in time")
        assert own['tribe_app_requests_total{route="/"}'] == 1
        assert whole['tribe_app_requests_total{route="/"}'] == 3
        assert {name.partition("{")[0] for name in own} <= {name.partition("{")[0] for name in whole}


def test_the_command_shows_the_figures(start_node):
    node = start_node()
    report(node.port, *[request("/", 200, 0.1)] * 4, {"kind": "operation", "name": "s\u001b[31m", "outcome": "success",
                                                      "duration": 0.02})
    result = tribe("metrics", "--url", f"http://127.0.0.1:{node.port}")
    assert result.returncode == 0, result.stderr
    assert "requests      4" in result.stdout and "100.0 ms" in result.stdout and "health 100: healthy" in result.stdout
    assert "\u001b" not in result.stdout
