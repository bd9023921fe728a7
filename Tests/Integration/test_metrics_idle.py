"""Idle nodes send each other little, and still answer with current figures."""
import time

import pytest
from expectations import metrics, total
from http_client import Connection
from job_clusters import fill, running
from node_jobs import post
from waiting import wait_until

pytestmark = pytest.mark.timed

# For each node and second. Raft's heartbeats alone would take 40 frames, and metrics every second over 10 kB.
FRAMES_MAX = 35
BYTES_MAX = 6_000
# Short enough to fit between two looks at the metrics, and between two comparisons of copies.
WINDOW_SECONDS = 1.5


def sent(cluster) -> tuple[float, ...]:
    """The frames and bytes that the average node has sent."""
    pages = []
    for node in cluster.nodes:
        with Connection(node.port) as client:
            pages.append(metrics(client))
    return tuple(sum(total(page, f"tribe_link_{unit}_total", 'direction="sent"') for page in pages) / len(pages)
                 for unit in ("frames", "bytes"))


def wait_until_within_budget(cluster):
    samples = []

    def is_within_budget() -> bool:
        samples.append((time.monotonic(), *sent(cluster)))
        earlier = [sample for sample in samples if sample[0] + WINDOW_SECONDS <= samples[-1][0]]
        if not earlier:
            return False
        seconds, frames, size = (now - then for now, then in zip(samples[-1], earlier[-1], strict=True))
        print(f"{frames / seconds:.0f} frames and {size / seconds:.0f} bytes a second")
        return 0 < frames <= FRAMES_MAX * seconds and size <= BYTES_MAX * seconds

    wait_until(is_within_budget, "the nodes rest", 30, 0.25)


@pytest.fixture(scope="module")
def cluster():
    with running(3) as cluster:
        fill(cluster["n1"])
        yield cluster


def test_three_idle_nodes_keep_their_message_budget_and_wake_for_jobs(cluster):
    wait_until_within_budget(cluster)
    assert fill(cluster["n2"])


def test_the_first_request_for_health_after_an_idle_time_is_current(cluster):
    wait_until_within_budget(cluster)
    # Idle nodes look in the first of every five seconds, and that look serves for another.
    wait_until(lambda: 2.2 < time.time() % 5 < 4.4, "the last look is outdated")
    failures = [{"kind": "request", "route": "/", "status": 500, "duration": "10ms"}] * 20
    assert post(cluster["n2"], "/v1/metrics/events", {"events": failures}).status == 202
    with Connection(cluster["n1"].port) as client:
        response = client.request("GET", "/api/health")
    assert response.status == 503 and "100% of all requests fail" in response.json()["issues"]
