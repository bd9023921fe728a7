"""The dashboard: processor time that 50 open pages cost one node of three.

Fifty browsers would starve the nodes. So one browser shows each view for a minute while its requests are recorded,
and plain connections then replay them, each with its own event stream.
"""
import argparse
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from browser import Browser
from cluster import Cluster, ClusterMember
from event_stream import EventStream
from http_client import Connection
from job_groups import wait_until_at_rest
from report import Target

VIEWS = ["overview", "jobs", "cache", "breakers", "alerts", "cluster"]
STREAM = "/v1/metrics/stream"
# The headers that change the node's work.
HEADERS = ("content-type", "upstash-encoding")
PAGES = 50
PERCENT_MAX = 2


class Request(NamedTuple):
    method: str
    path: str
    headers: dict[str, str]
    body: bytes | None

    @classmethod
    def as_sent(cls, sent: dict[str, Any], node: ClusterMember) -> "Request":
        headers = {name: value for name, value in sent["headers"].items() if name.lower() in HEADERS}
        return cls(sent["method"], sent["url"].removeprefix(node.url), headers,
                   sent.get("postData", "").encode() or None)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--seconds", type=int, default=60, help="length of the recording and of each run (60)")


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    cluster = Cluster(3)
    try:
        node = cluster.start().nodes[0]
        wait_until_at_rest(cluster.nodes)
        fill(node)
        views = record(node, arguments.seconds)
        idle = replay(node, [], arguments.seconds)
        overview = replay(node, [views[0]] * PAGES, arguments.seconds)
        mixed = replay(node, [views[number % len(views)] for number in range(PAGES)], arguments.seconds)
    finally:
        cluster.end()
    return f"With 10,000 keys, 1,000 jobs and 10 breakers; on top of {idle:.1f} % of a core without pages.", [
        Target(f"{PAGES} pages on the overview", overview - idle, PERCENT_MAX, True, " %"),
        Target(f"{PAGES} pages spread over all views", mixed - idle, PERCENT_MAX, True, " %")]


def fill(node: ClusterMember) -> None:
    with Connection(node.port) as client:
        for part in range(10):
            puts = [{"op": "put", "key": f"part{part}:{number}", "value": "eA=="} for number in range(1_000)]
            for path, body in (
                    ("/v1/cache/batch", {"operations": puts}),
                    ("/v1/jobs/batch", {"jobs": [{"queue": f"queue{part}", "type": "work"}] * 100}),
                    (f"/v1/breakers/service{part}/report", {"reports": [{"outcome": "success"}]})):
                answer = client.request("POST", path, body=json.dumps(body).encode())
                assert answer.status < 300, answer


def record(node: ClusterMember, seconds: int) -> list[list[Request]]:
    """For each view, the requests that it makes once it has loaded."""
    print("recording", file=sys.stderr)
    with Browser() as browser:
        pages = [browser.open(f"{node.url}/#/{view}") for view in VIEWS]
        for page in pages:
            page.wait("document.querySelector('.link small')", "the page has loaded")
        for page in pages:
            page.requests.clear()
        time.sleep(seconds)
        assert not any(page.evaluate("document.hidden") for page in pages), "hidden pages request nothing"
        return [[Request.as_sent(sent, node) for sent in page.requests if not sent["url"].endswith(STREAM)]
                for page in pages]


def replay(node: ClusterMember, pages: list[list[Request]], seconds: int) -> float:
    """Percent of a core that the node uses while these pages are open."""
    def watch(requests: list[Request]) -> None:
        with EventStream(node.port, STREAM) as stream, Connection(node.port) as client:
            for second in range(seconds):
                stream.next_event()
                due = requests[second * len(requests) // seconds:(second + 1) * len(requests) // seconds]
                for method, path, headers, body in due:
                    assert client.request(method, path, headers, body).status == 200, path

    print(f"{len(pages)} pages, {sum(map(len, pages))} requests", file=sys.stderr)
    used = node.cpu_seconds()
    with ThreadPoolExecutor(PAGES) as pool:
        watchers = pool.map(watch, pages)
        time.sleep(seconds)
        list(watchers)
    return float(node.cpu_seconds() - used) / seconds * 100
