"""The steps of jobs over plain HTTP: results, waits, the protocol gate, failover, backups and salvage."""
import sqlite3
from contextlib import closing
from datetime import datetime, timedelta

import pytest
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, lease, look, new_queue, settle
from job_clusters import (
    data,
    planned,
    remove_page_checksums,
    running,
    wait_until_copied,
)
from job_groups import groups, partition_of
from node_requests import run, succeed
from servers import Tribe
from waiting import wait_until


def leased(client: Connection, **members) -> dict:
    queue = new_queue()
    enqueue(client, queue, **members)
    return lease(client, queue)[0]


def steps(client: Connection, job: dict) -> list[tuple] | None:
    answer = client.request("GET", f"/v1/jobs/{job['id']}/steps")
    if answer.status != 200:
        return None
    return [(step["name"], step["state"], step.get("result")) for step in answer.json()["steps"]]


def notify(client: Connection, job: dict, name: str, **members):
    return post_json(client, f"/v1/jobs/{job['id']}/notify", {"name": name, **members})


def waiting_booking(client: Connection) -> dict:
    job = leased(client)
    assert settle(client, job, "step", name="charge", result={"é": 1}).json()["state"] == "done"
    assert settle(client, job, "wait", name="review", delay="3d").json()["state"] == "waiting"
    return job


def check_resumes(client: Connection, job: dict) -> None:
    assert wait_until(lambda: notify(client, job, "review", result=5).json().get("state"), "an answer") == "notified"
    assert [again["id"] for again in lease(client, job["queue"], wait="5s")] == [job["id"]]
    assert steps(client, job) == [("charge", "done", {"é": 1}), ("review", "notified", 5)]


def test_steps_work_in_tribe_dev():
    with Tribe() as dev, Connection(dev.port) as client:
        check_resumes(client, waiting_booking(client))


def test_every_request_can_be_repeated(client):
    job = leased(client)
    assert [settle(client, job, "step", name="a", result=result).json()["result"] for result in (1, 2)] == [1, 1]
    first, second = (settle(client, job, "wait", name="a", delay=delay).json() for delay in ("3d", "1s"))
    assert first == second and look(client, job["id"])["runAt"] == first["runAt"]
    assert [notify(client, job, "a", result=result).json()["result"] for result in (None, 4)] == [None, None]


@pytest.mark.parametrize("members", [{"name": "cancelled"}, {"name": "any", "on": ["cancelled"]}], ids=["one", "any"])
@pytest.mark.parametrize("lead, verdict", [(1, ("notified", 7)), (-1, ("elapsed", None))], ids=["in time", "late"])
def test_a_wait_until_a_date_takes_only_a_notification_from_before_it(client, members, lead, verdict):
    job = leased(client)
    notified = datetime.fromisoformat(notify(client, job, "cancelled", result=7).json()["at"])
    date = notified + timedelta(milliseconds=lead)
    # A later run gets the verdict of the first, whatever date it names.
    for run_at in date, date - timedelta(days=lead):
        step = settle(client, job, "wait", runAt=run_at.isoformat(), **members).json()
        assert (step["state"], step.get("result"), datetime.fromisoformat(step["runAt"])) == (*verdict, date)


def test_a_wait_for_a_time_span_takes_any_earlier_notification(client):
    job = leased(client)
    notify(client, job, "cancelled", result=7)
    assert settle(client, job, "wait", name="cancelled", delay="0s").json()["result"] == 7


@pytest.mark.parametrize("word, members", [
    ("step", {}), ("step", {"name": ""}), ("step", {"name": "a\nb"}), ("step", {"name": "a" * 513}),
    ("step", {"name": "a", "result": "x" * 2**20}), ("step", {"name": "a", "delay": "1s"}), ("wait", {"name": "a"}),
    ("wait", {"name": "a", "delay": None}), ("wait", {"name": "a", "runAt": "tomorrow"}), ("notify", {"name": "a"}),
    ("wait", {"name": "a", "delay": "1s", "runAt": "2020-01-01T00:00:00Z"}), ("step", {"name": "a", "on": ["b"]}),
    *(("wait", {"name": "a", "delay": "1s", "on": on})
      for on in ([], "b", ["b", "a"], ["b", "b"], ["b\nc"], [*map(str, range(17))]))])
def test_a_bad_body_changes_nothing(client, word, members):
    job = leased(client)
    before = look(client, job["id"])
    expect_problem(settle(client, job, word, **members), 422)
    assert steps(client, job) == [] and look(client, job["id"]) == before


def test_a_waiting_job_outlives_its_leader_and_comes_through_a_backup(tmp_path):
    with running(loops=2) as cluster:
        with Connection(cluster["n1"].port) as client:
            job = waiting_booking(client)
        shown = run(cluster["n2"], "jobs", "show", job["id"]).stdout
        assert "charge" in shown and "waits for review, 3 days left" in shown
        succeed(cluster["n1"], "backup", tmp_path / "backup")
        leader = cluster[groups(cluster["n1"])[partition_of(job["id"])]["leader"]]
        leader.kill()
        with Connection(cluster.others(leader)[0].port) as client:
            check_resumes(client, job)
    with running(1) as target, Connection(target["n1"].port) as client:
        succeed(target["n1"], "restore", tmp_path / "backup")
        check_resumes(client, job)


def test_a_new_cluster_that_began_without_a_node_waits_for_one_of_two_events(tmp_path):
    with planned(loops=2) as cluster:
        first, second = (node.start() for node in cluster.nodes[:2])
        wait_until(lambda: run(first, "jobs", "begin", "--without", "n3").returncode == 0, "jobs begin", 30)
        for node, other in [(first, second), (second, first)]:
            with Connection(node.port) as client:
                job = leased(client)
                assert settle(client, job, "wait", name="outcome", on=["paid", "cancelled"], delay="1h").status == 200
                assert "waits for paid or cancelled" in run(other, "jobs", "show", job["id"]).stdout
                expect_problem(notify(client, job, "outcome"), 409)
                assert run(other, "jobs", "notify", job["id"], "paid", "{").returncode == 2
                assert run(other, "jobs", "notify", job["id"], "paid", "7").stdout == "paid is notified, with 7\n"
            for shown in (succeed(asked, "jobs", "show", job["id"]) for asked in (node, other)):
                wait = shown["steps"][0]
                assert (shown["state"], wait["event"], wait["result"]) == ("ready", "paid", 7)
        succeed(first, "backup", tmp_path / "backup")
        assert b"state/protocol" not in (tmp_path / "backup").read_bytes()


def test_a_debounce_can_be_the_first_request_of_a_lone_node():
    job = {"type": "reindex", "debounce": {"key": "tour:7", "for": "1h"}}
    with running(1) as cluster, Connection(cluster["n1"].port) as client:
        first, second = [post_json(client, "/v1/jobs", job) for _ in range(2)]
        assert first.status == 202 and second.json()["id"] == first.json()["id"]


def test_a_job_between_runs_comes_first_on_every_page(client):
    job = leased(client, priority=0)
    rival = enqueue(client, job["queue"], priority=9)
    assert settle(client, job, "step", name="a").status == settle(client, job, "release").status == 200
    path = f"/v1/jobs?queue={job['queue']}&state=ready&limit=1"
    page = client.request("GET", path).json()
    assert [item["id"] for item in page["items"]] == [job["id"]] and "1970-" not in str(page)
    assert client.request("GET", f"{path}&cursor={page['next']}").json()["items"][0]["id"] == rival
    assert lease(client, job["queue"])[0]["id"] == job["id"]


@pytest.mark.parametrize("harm", ["DELETE FROM steps", "UPDATE steps SET result = zeroblob(length(result))"])
def test_a_job_that_lost_a_step_is_dead_after_a_salvage(harm):
    with running(1, jobPartitions=1) as cluster:
        node = cluster["n1"]
        with Connection(node.port) as client:
            sound, hurt = waiting_booking(client), waiting_booking(client)
        node.stop()
        file = data(node) / "jobs-00.sqlite"
        remove_page_checksums(file)
        with closing(sqlite3.connect(file)) as database, database:
            database.execute(f"{harm} WHERE job = ? AND name = 'charge'", [int(hurt["id"], 16)])
        # Python's SQLite has removed the empty log, and a missing one could have held changes.
        (data(node) / "jobs-00.sqlite-wal").touch()
        file.rename(f"{file}.damaged")
        node.start()
        assert wait_until(lambda: run(node, "jobs", "salvage").stdout, "the salvage").splitlines() == [
            "1 jobs salvaged, 1 lost", f"job partition 0: these jobs will die without running: {hurt['id']}"]
        with Connection(node.port) as client:
            check_resumes(client, sound)
            notify(client, hurt, "review")
            assert lease(client, hurt["queue"]) == [] and look(client, hurt["id"])["state"] == "dead"


def test_a_copy_with_a_damaged_step_is_replaced_and_the_job_goes_on():
    with running(jobPartitions=1, loops=2) as cluster:
        node = cluster[groups(cluster["n1"])[0]["leader"]]
        with Connection(node.port) as client:
            job = waiting_booking(client)
        wait_until_copied(cluster)
        node.stop()
        remove_page_checksums(data(node) / "jobs-00.sqlite")
        with closing(sqlite3.connect(data(node) / "jobs-00.sqlite")) as database, database:
            database.execute("UPDATE steps SET result = zeroblob(length(result)) WHERE name = 'charge'")
        node.start()
        cluster.wait_until_settled()

        with Connection(node.port) as client:
            assert wait_until(lambda: steps(client, job), "a copy answers", 30)[0] == ("charge", "done", {"é": 1})
            check_resumes(client, job)
        wait_until(lambda: list(data(node).glob("*.damaged")), "the copy is set aside", 30)
        cluster.wait_until_settled()
        assert not [file for other in cluster.others(node) for file in data(other).glob("*.sqlite.d*")]
