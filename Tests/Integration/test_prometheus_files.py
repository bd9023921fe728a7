"""Alert rules and the Grafana board: made from one table, and about metrics that exist."""
import json
import re
import subprocess

import busy_shop
import prometheus_files
import pytest
from cluster import Cluster
from http_client import Connection
from servers import REPOSITORY
from waiting import wait_until

CARTS = 'tribe_app_gauge{metric="carts"}'


def test_the_files_are_made_from_the_table():
    assert (prometheus_files.FOLDER / "alerts.yml").read_text() == prometheus_files.rules()
    assert (prometheus_files.FOLDER / "board.json").read_text() == prometheus_files.board()
    json.loads(prometheus_files.board())
    assert (REPOSITORY / "docs/prometheus").samefile(prometheus_files.FOLDER), "where releases had them"


def test_prometheus_takes_the_rules():
    check = subprocess.run(["promtool", "check", "rules", prometheus_files.FOLDER / "alerts.yml"],
                           check=False, capture_output=True, text=True, timeout=20)
    assert check.returncode == 0, check.stdout + check.stderr


def test_a_node_that_cannot_be_scraped_fires_an_alert(tmp_path):
    def fires(job: str, instance: str) -> dict:
        return {"exp_labels": {"severity": "critical", "job": job, "instance": instance},
                "exp_annotations": {"summary": f"Prometheus cannot scrape {instance}"}}

    series = {
        'up{job="tribe",instance="sound"}': "1x20", 'tribe_build_info{job="tribe",instance="sound"}': "1x20",
        'up{job="tribe",instance="never-up"}': "0x20",
        'up{job="cache",instance="died"}': "1 1 0x18", 'tribe_build_info{job="cache",instance="died"}': "1 1 stale",
        'up{job="postgres",instance="not-ours"}': "1 1 0x18"}
    rules = str(prometheus_files.FOLDER / "alerts.yml")
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [rules], "tests": [{
        "interval": "1m", "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "alert_rule_test": [{"eval_time": "15m", "alertname": "TribeNodeNotScraped",
                             "exp_alerts": [fires("tribe", "never-up"), fires("cache", "died")]}]}]}))
    test = subprocess.run(["promtool", "test", "rules", tmp_path / "test.yml"],
                          check=False, capture_output=True, text=True, timeout=60)
    assert test.returncode == 0, test.stdout + test.stderr


def assert_panel(folder, title: str, series: dict[str, str], expected: dict[str, float]) -> None:
    """Evaluates a panel over ten minutes of samples, one a minute, to three decimals."""
    [panel] = [panel for row in prometheus_files.BOARD.values() for panel in row if panel.title == title]
    lines = " or ".join(f"round({line}, 0.001)" for _, line in panel.lines).replace("$__rate_interval", "10m")
    (folder / "test.yml").write_text(json.dumps({"tests": [{
        "interval": "1m", "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [{"expr": lines, "eval_time": "10m", "exp_samples": [
            {"labels": labels, "value": value} for labels, value in expected.items()]}]}]}))
    test = subprocess.run(["promtool", "test", "rules", folder / "test.yml"],
                          check=False, capture_output=True, text=True, timeout=60)
    assert test.returncode == 0, test.stdout + test.stderr


def test_the_board_counts_a_job_once_when_its_leader_returns(tmp_path):
    name = 'tribe_jobs_completed_total{{instance="{}",queue="{}"}}'.format
    series = {name("n1", "mail"): "0 60 120 stale _x4 480 540 600", name("n2", "mail"): "_x3 180+60x4 stale",
              name("n1", "(others)"): "0+60x10", name("n2", "(others)"): "0+120x10"}
    assert_panel(tmp_path, "Jobs done", series, {'{queue="mail"}': 1, '{queue="(others)"}': 3})


def test_the_boards_latency_leaves_out_requests_that_wait(tmp_path, start_node):
    name = 'tribe_http_request_duration_seconds_bucket{{instance="n1",route="{}",le="{}"}}'.format
    series = {name("/v1/jobs", bound): "0+10x10" for bound in ("0.1", "10", "+Inf")}
    for route in ("/v1/lease", "/v1/queues/{queue}/lease", "/v1/jobs/{id}"):
        series |= {name(route, "0.1"): "0x10", name(route, "10"): "0+10x10", name(route, "+Inf"): "0+10x10"}
    assert_panel(tmp_path, "99% of HTTP requests within", series, {'{instance="n1"}': 0.099})
    with Connection(start_node().port) as client:
        assert set(prometheus_files.WAITING_ROUTES) <= set(client.request("GET", "/openapi.json").json()["paths"])


@pytest.fixture(scope="module")
def pages() -> dict[str, str]:
    """/metrics of two busy nodes, and of their cluster. n1 was told the gauge `carts` first, then n2."""
    cluster = Cluster(2).start()
    try:
        busy_shop.open_shop(cluster["n1"].port)
        with Connection(cluster["n1"].port) as first, Connection(cluster["n2"].port) as second:
            busy_shop.post(first, "/v1/metrics/events", {"events": [
                {"kind": "gauge", "name": "carts", "value": 17}, {"kind": "counter", "name": "orders", "value": 1},
                {"kind": "timing", "name": "invoice", "value": "800ms"}]})

            def with_the_newer_gauge() -> str | None:
                gauge = {"kind": "gauge", "name": "carts", "value": 5}
                busy_shop.post(second, "/v1/metrics/events", {"events": [gauge]})
                text = first.request("GET", "/metrics?scope=cluster").body.decode()
                return text if f"{CARTS} 5.0\n" in text else None

            return {"cluster": wait_until(with_the_newer_gauge, "the cluster shows the newer gauge"),
                    "n1": first.request("GET", "/metrics").body.decode(),
                    "n2": second.request("GET", "/metrics").body.decode()}
    finally:
        cluster.end()


def test_nodes_have_every_metric_that_rules_and_board_use(pages):
    # Some have no values until something waits.
    known = set(re.findall(r"^(?:# TYPE )?(\w+)", pages["cluster"], re.MULTILINE))
    assert prometheus_files.metrics() <= known, prometheus_files.metrics() - known


@pytest.mark.parametrize("scope", ["n1", "cluster"])
def test_promtool_objects_only_to_two_released_names(pages, scope):
    check = subprocess.run(["promtool", "check", "metrics"], input=pages[scope],
                           check=False, capture_output=True, text=True, timeout=60)
    assert (check.stdout + check.stderr).splitlines() == [
        "tribe_app_counter_total metric name should not include type 'counter'",
        "tribe_app_gauge metric name should not include type 'gauge'"]


def test_each_node_keeps_the_gauge_that_it_was_told_and_the_cluster_shows_the_newest(pages):
    values = {name: re.findall(f"^{re.escape(CARTS)} (.*)$", text, re.MULTILINE) for name, text in pages.items()}
    assert values == {"n1": ["17.0"], "n2": ["5.0"], "cluster": ["5.0"]}
