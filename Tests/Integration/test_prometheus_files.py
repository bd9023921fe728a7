"""Alert rules and the Grafana board: made from one table, and about metrics that exist."""
import json
import re
import subprocess

import busy_shop
import prometheus_files
from cluster import Cluster
from http_client import Connection


def test_the_files_are_made_from_the_table():
    assert (prometheus_files.FOLDER / "alerts.yml").read_text() == prometheus_files.rules()
    assert (prometheus_files.FOLDER / "board.json").read_text() == prometheus_files.board()
    json.loads(prometheus_files.board())


def test_prometheus_takes_the_rules():
    check = subprocess.run(["promtool", "check", "rules", prometheus_files.FOLDER / "alerts.yml"],
                           check=False, capture_output=True, text=True, timeout=20)
    assert check.returncode == 0, check.stdout + check.stderr


def test_nodes_have_every_metric_that_rules_and_board_use():
    cluster = Cluster(2).start()
    try:
        port = cluster["n1"].port
        busy_shop.open_shop(port)
        with Connection(port) as client:
            text = client.request("GET", "/metrics?scope=cluster").body.decode()
    finally:
        cluster.end()
    # Some have no values until something waits.
    known = set(re.findall(r"^(?:# TYPE )?(\w+)", text, re.MULTILINE))
    assert prometheus_files.metrics() <= known, prometheus_files.metrics() - known
