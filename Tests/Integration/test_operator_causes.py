"""The command line names causes, lists find unfinished jobs, and Redis traffic is the application's own."""
import pytest
from cluster import tribe
from expectations import post_json
from http_client import Connection
from job_client import enqueue, lease, new_queue, settle
from job_clusters import running
from waiting import wait_until


@pytest.fixture(scope="module")
def node():
    with running(1) as cluster:
        yield cluster["n1"]


@pytest.fixture
def client(node):
    with Connection(node.port) as connection:
        yield connection


def line_of(node, name, *words):
    [line] = [line for line in tribe(*words, "--url", node.url).stdout.splitlines() if line.startswith(name)]
    return line


def test_a_queue_that_stands_still_names_the_cause(node, client):
    idle, barred, limited = new_queue(), new_queue(), new_queue()
    for queue in (idle, barred, limited, limited):
        enqueue(client, queue)
    assert tribe("breakers", "open", "email", "--create", "--url", node.url).returncode == 0
    assert tribe("queues", "limit", barred, "--breaker", "email", "--url", node.url).returncode == 0
    assert tribe("queues", "limit", limited, "--concurrency", "1", "--url", node.url).returncode == 0
    assert len(lease(client, limited, max=2)) == 1

    causes = {idle: "no worker asks for jobs of type work", barred: "breaker email is open",
              limited: "concurrency limit of 1"}
    wait_until(lambda: all(line_of(node, queue, "queues").endswith(cause) for queue, cause in causes.items()),
               "each line ends with its cause", interval=0.5)
    assert "no worker" not in tribe("queues", "--json", "--url", node.url).stdout


def test_a_line_ends_with_when_its_job_is_due(node, client):
    queue = new_queue()
    retrying = enqueue(client, queue)
    settle(client, lease(client, queue)[0], "fail", retryIn="150m", error={"message": "boom"})
    scheduled, ready = enqueue(client, queue, delay="50h"), enqueue(client, queue)
    words = ("jobs", "list", "--queue", queue)
    assert line_of(node, scheduled, *words).endswith("Z  due in 2d")
    assert line_of(node, ready, *words).endswith("Z")
    assert line_of(node, retrying, *words, "--state", "retrying").split()[-4:] == ["boom", "due", "in", "2h"]


def test_unfinished_jobs_are_found_behind_many_finished_ones(client):
    queue = new_queue()
    unfinished = [enqueue(client, queue, "old", tags=[queue], delay="1h"), enqueue(client, queue, "old", tags=[queue])]
    for _ in range(2):
        post_json(client, "/v1/jobs/batch", {"jobs": [{"type": "done", "queue": queue, "tags": [queue]}] * 600})
        done = [{"id": job["id"], "token": job["token"], "outcome": "complete"}
                for job in lease(client, queue, max=600, types=["done"])]
        assert post_json(client, "/v1/jobs/settle", {"settlements": done}).status == 200
    unfinished += [enqueue(client, queue, "new", tags=[queue]) for _ in range(3)]
    assert len(lease(client, queue, types=["new"])) == 1

    pages, cursor = [], ""
    while cursor is not None:
        page = client.request("GET", f"/v1/jobs?tag={queue}&state=unfinished&limit=2{cursor}").json()
        pages.append([job["id"] for job in page["items"]])
        cursor = page["next"] and f"&cursor={page['next']}"
    assert [job for page in pages for job in page] == unfinished[::-1]
    assert max(map(len, pages)) == 2 and len(pages) <= 4
    assert client.request("GET", f"/v1/jobs?queue={queue}&state=unfinished").status == 422


def test_redis_takes_a_database(node):
    def redis(*words, url=node.url):
        return tribe("redis", "--url", url, *words)

    wait_until(lambda: redis("-n", "8", "SET", "where", "eight").stdout == "OK\n", "database 8 is served")
    assert [redis(*words, "GET", "where").stdout for words in ([], ["-n", "8"])] == ["\n", "eight\n"]
    assert redis("-n", "23", "GET", "where").returncode == 2
    assert redis("-n", "1", "GET", "where", url=f"{node.url}/db/8").returncode == 2


def test_traffic_counts_rest_commands_but_not_those_of_channels_or_the_dashboard(node, client):
    wait_until(lambda: post_json(client, "/v1/channels/news/events", {}).status < 300, "the channels' log is served")
    post_json(client, "/pipeline", [["INCR", "visits"]] * 3)
    post_json(client, "/multi-exec", [["INCR", "visits"], ["LPOP", "visits"]])
    post_json(client, "/", ["INCR", "visits"])
    client.request("GET", "/strlen/visits")
    own = {"Origin": f"http://localhost:{node.port}", "Host": f"localhost:{node.port}"}
    assert client.request("POST", "/pipeline", own, b'[["TTL", "visits"], ["HLEN", "visits"]]').status == 200
    post_json(client, "/multi-exec", [["GET"]])

    page = client.request("GET", "/metrics").body.decode()
    for command, count in {"incr": 5, "lpop": 1, "strlen": 1}.items():
        assert f'tribe_resp_commands_total{{command="{command}"}} {count}\n' in page
    for code in ("WRONGTYPE", "EXECABORT"):
        assert f'tribe_resp_errors_total{{error="{code}"}} 1\n' in page
    assert 'command="xadd"' not in page and 'command="ttl"' not in page
