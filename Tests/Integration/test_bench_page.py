"""`scripts/bench page` replays what the dashboard sends, and so has to follow its changes."""
import sys
from pathlib import Path

import pytest
from resp_client import RESPConnection

sys.path.append(str(Path(__file__).parents[2] / "scripts/lib/bench"))
import bench_page

pytestmark = pytest.mark.full


def test_the_recorded_requests_of_every_view_are_served(start_cluster):
    node = start_cluster(1)["n1"]
    bench_page.fill(node)
    # The dashboard posts commands only for a Redis database, to count its keys.
    with RESPConnection(node.resp_port, database=16) as redis:
        redis.call("SET", "page", "x")
    views = bench_page.record(node, 7)
    posts = [request for view in views for request in view if request.method == "POST"]
    assert posts and all(post.body and post.headers["upstash-encoding"] == "base64" for post in posts)
    # This asserts the status of each answer.
    bench_page.replay(node, views, 1)
