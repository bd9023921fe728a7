"""The series of the dashboard: a value a minute, kept on disk for 14 days."""
import sqlite3
import time
from contextlib import closing
from datetime import UTC, datetime

import busy_shop
from http_client import Connection
from waiting import wait_until

HISTORY = "/v1/metrics/history?series=dashboard:"
DAY = 24 * 60


def test_a_restart_keeps_even_the_current_minute(start_cluster):
    node = start_cluster(1)["n1"]
    with Connection(node.port) as client:
        event = {"kind": "request", "route": "/", "status": 200, "duration": "250ms"}
        busy_shop.post(client, "/v1/metrics/events", {"events": [event]})
    first = wait_until(lambda: node.get(f"{HISTORY}responseTime")["items"], "the request is in the history")[0]
    assert (first["count"], first["average"]) == (1, 250)
    assert node.stop() == 0
    node.start()
    assert node.get(f"{HISTORY}responseTime")["items"][0] == first
    assert 250 in node.get("/v1/metrics/timeline?range=1d")["lines"]["responseTime"]


def test_values_are_served_for_fourteen_days(start_cluster):
    node = start_cluster(1)["n1"]
    assert node.stop() == 0
    hour = int(time.time()) // 3_600 * 60
    values = {hour - 15 * DAY: 1, hour - 13 * DAY: 10, hour - 13 * DAY + 1: 30}
    with closing(sqlite3.connect(node.folder / "data/timeline.sqlite")) as file, file:
        line = file.execute("INSERT INTO lines (name) VALUES ('queue:old')").lastrowid
        file.executemany("INSERT INTO minutes VALUES (?, ?, ?)",
                         [(minute, line, value * 10_000) for minute, value in values.items()])
    # Old values are dropped when a minute is saved, as it is at a stop.
    node.start()
    wait_until(lambda: node.get(f"{HISTORY}score")["items"], "there is something to save")
    assert node.stop() == 0
    node.start()

    def averages(query: str) -> list[float]:
        return [point["average"] for point in node.get(f"{HISTORY}queue:old{query}")["items"]]

    since = "&from=2000-01-01T00:00:00Z"
    until = datetime.fromtimestamp((hour - 13 * DAY) * 60, UTC).strftime("&to=%Y-%m-%dT%H:%M:%SZ")
    assert [averages(query) for query in ("", since, f"{since}&step=1h", since + until)] == [[], [10, 30], [20], [10]]
    assert [value for value in node.get("/v1/metrics/timeline?range=14d")["lines"]["queue:old"] if value] == [20]


def test_a_node_without_a_disk_has_the_last_hour(start_node):
    with Connection(start_node().port) as client:
        points = wait_until(lambda: client.request("GET", f"{HISTORY}score").json()["items"], "there is a score")
    assert points[0]["average"] == 100
