"""Jobs on disk: a node that is killed, a damaged file, and an operator who begins anew (docs/job-store.md)."""
import json
import os
import threading
from pathlib import Path

import pytest
from cluster import tribe
from cluster_node import ClusterNode
from http_client import BrokenAnswer, Connection
from waiting import wait_until

JSON = {"Content-Type": "application/json"}
PARTIAL_BODIES = "job partition 3: the table bodies was read only in part\n"
PAGE = 4_096


@pytest.fixture
def node():
    with ClusterNode() as node:
        yield node


def post(connection: Connection, path: str, **body):
    return connection.request("POST", path, JSON, json.dumps(body).encode())


def enqueue(node: ClusterNode):
    with Connection(node.http_port) as connection:
        return post(connection, "/v1/jobs", queue="mail", type="send", payload="x" * 500)


def jobs(node: ClusterNode, *words: str):
    return tribe("jobs", *words, "--url", f"http://127.0.0.1:{node.http_port}")


def lease_all(node: ClusterNode) -> list[str]:
    ids: list[str] = []
    with Connection(node.http_port) as connection:
        while jobs := post(connection, "/v1/queues/mail/lease", max=500, lease="10m").json()["jobs"]:
            ids += [job["id"] for job in jobs]
    return ids


def test_no_acknowledged_job_is_lost_when_the_node_is_killed_under_load(node):
    acknowledged: list[str] = []
    is_over = threading.Event()

    def work():
        while not is_over.is_set():
            try:
                answer = enqueue(node)
            except (OSError, BrokenAnswer):
                continue
            if answer.status == 202:
                acknowledged.append(answer.json()["id"])

    workers = [threading.Thread(target=work) for _ in range(8)]
    for worker in workers:
        worker.start()
    try:
        for _ in range(2):
            enough = len(acknowledged) + 50
            wait_until(lambda enough=enough: len(acknowledged) >= enough, "50 more jobs", 60)
            node.kill()
            node.start()
    finally:
        is_over.set()
        for worker in workers:
            worker.join()
    leased = lease_all(node)
    assert len(leased) == len(set(leased))
    assert set(acknowledged) <= set(leased)


def test_a_damaged_file_is_set_aside_until_an_operator_begins_anew(node):
    for _ in range(50):
        assert enqueue(node).status == 202
    node.stop()
    [file] = node.data.glob("jobs-*.sqlite")
    os.truncate(f"{file}-wal", 0)
    file.write_bytes(file.read_bytes()[:4 * PAGE].ljust(50 * PAGE, b"\xee"))
    damaged = Path(f"{file}.damaged")

    for _ in range(2):
        node.start()
        answer = enqueue(node)
        assert (answer.status, answer.json()["code"]) == (503, "storage_failed")
        node.stop()
        assert damaged.exists() and not file.exists()

    node.start()
    assert enqueue(node).status == 503
    assert jobs(node, "recover", "n1", "--accept-loss").returncode == 0
    assert enqueue(node).status == 202
    assert len(lease_all(node)) == 1
    assert damaged.exists()


def test_salvage_keeps_the_jobs_around_damaged_pages(node):
    ids = [enqueue(node).json()["id"] for _ in range(300)]
    assert "no damaged file" in jobs(node, "salvage").stderr
    [file] = node.data.glob("jobs-*.sqlite")
    # Otherwise the node would add them after the restart, and so change the damaged file.
    wait_until(lambda: any(file.read_bytes()[PAGE - 8:PAGE]), "the pages have their checksums")
    node.stop()
    content = bytearray(file.read_bytes())
    with_payloads = [start for start in range(0, len(content), PAGE) if b"x" * 500 in content[start:start + PAGE]]
    gone = 0
    for start in (with_payloads[10], with_payloads[25]):
        gone += content[start:start + PAGE].count(b"x" * 500)
        content[start:start + PAGE] = b"\xee" * PAGE
    file.write_bytes(content)
    node.start()
    with Connection(node.http_port) as connection:
        problem = post(connection, "/v1/queues/mail/lease", max=500).json()
    assert problem["code"] == "storage_failed" and "tribe jobs salvage" in problem["detail"]
    done = jobs(node, "salvage")
    summary, _, dying = done.stdout.partition("job partition 3: these jobs will die without running: ")
    assert summary == f"{len(ids) - gone} jobs salvaged, {gone} lost\n{PARTIAL_BODIES}", done.stderr
    leased = lease_all(node)
    assert set(dying.split()) == {*ids} - {*leased}
    assert len(leased) == len(ids) - gone and set(leased) < set(ids)
    with Connection(node.http_port) as connection:
        assert {connection.request("GET", f"/v1/jobs/{job}").json()["state"] for job in {*ids} - {*leased}} == {"dead"}
    assert Path(f"{file}.damaged").read_bytes() == content


def test_salvage_keeps_rules_schedules_and_the_limits_of_keys(node):
    with Connection(node.http_port) as connection:
        assert connection.request("PUT", "/v1/queues/mail", JSON, b'{"concurrency":7}').status == 200
        schedule = json.dumps({"cron": "0 3 1 1 *", "job": {"type": "report"}}).encode()
        assert connection.request("PUT", "/v1/queues/mail/schedules/yearly", JSON, schedule).status in (200, 201)
        for number in range(300):
            limit = {"key": f"shop-{number % 2}", "concurrency": 2}
            assert post(connection, "/v1/jobs", queue="mail", type="send", payload="x" * 500, limit=limit).status == 202
    node.stop()
    [file] = node.data.glob("jobs-*.sqlite")
    content = bytearray(file.read_bytes())
    start = [start for start in range(0, len(content), PAGE) if b"x" * 500 in content[start:start + PAGE]][20]
    gone = content[start:start + PAGE].count(b"x" * 500)
    content[start:start + PAGE] = b"\xee" * PAGE
    file.write_bytes(content)
    node.start()

    def work() -> list[int]:
        """Completes jobs until none is left, or the damage is met. Returns the size of each lease."""
        sizes = []
        with Connection(node.http_port) as connection:
            while leased := post(connection, "/v1/queues/mail/lease", max=500, lease="5s").json().get("jobs"):
                sizes.append(len(leased))
                for job in leased:
                    assert post(connection, f"/v1/jobs/{job['id']}/complete", token=job["token"]).status == 200
        return sizes

    before = work()
    assert f", {gone} lost\n{PARTIAL_BODIES}" in jobs(node, "salvage").stdout
    # The salvage replays the lease that ran into the damage, and its jobs hold their slots until it expires.
    with Connection(node.http_port) as connection:
        wait_until(lambda: not connection.request("GET", "/v1/queues/mail").json()["counts"]["leased"], "no lease", 30)
    # A lease is empty if all jobs whose turn it is have lost their payloads.
    after = []
    wait_until(lambda: after.extend(work()) or sum(before + after) == 300 - gone, "all sound jobs")
    assert max(after) == 4
    with Connection(node.http_port) as connection:
        assert connection.request("GET", "/v1/queues/mail").json()["concurrency"] == 7
        assert connection.request("GET", "/v1/queues/mail/schedules/yearly").json()["cron"] == "0 3 1 1 *"
