"""Jobs that run one at a time, over HTTP and on the command line. ImplicitSequenceTests and SequenceHoldTests have the
rules of the tables."""
import json
import shlex
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, lease, look, new_queue, settle, state
from job_clusters import data, running, wait_until_all_is_well
from job_commands import start_worker, tribe
from job_fixtures import fresh_queue, single_node  # noqa: F401
from receiver import send
from upgraded_clusters import finish, upgraded
from waiting import wait_until

FOR_GOOD = {"error": {"class": "Timeout", "message": "no answer"}, "retry": False}
SHOP = {"key": "shop:1", "concurrency": 5}


def put(node, queue, id, query="", cron="@yearly", job=None, **members):
    body = {"cron": cron, "job": job or {"type": "work"}, **members}
    return send(node, "PUT", f"/v1/queues/{queue}/schedules/{id}{query}", body)


def run_now(node, queue, id) -> str:
    return send(node, "POST", f"/v1/queues/{queue}/schedules/{id}/run", {}).json()["id"]


def leased_ids(client, queue, **members) -> list[str]:
    return [job["id"] for job in lease(client, queue, max=9, **members)]


def counts(node, queue) -> dict[str, int]:
    return node.get(f"/v1/queues/{queue}")["counts"]


def test_a_newer_job_names_the_one_that_it_waits_for(client, queue):
    old = enqueue(client, queue, replace="tour:7", limit=SHOP)
    (job,) = lease(client, queue)
    shown = look(client, enqueue(client, queue, replace="tour:7", limit=SHOP))
    assert (shown["state"], shown["behind"], shown["oneAtATime"], shown["limit"]) == ("held", old, True, SHOP)
    assert "sequence" not in shown
    assert settle(client, job, "fail", error=FOR_GOOD["error"]).json()["state"] == "cancelled"
    assert leased_ids(client, queue) == [shown["id"]]


@pytest.mark.parametrize(("members", "overlaps"), [
    ({}, False), ({"overlap": True}, True), ({"job": {"type": "work", "limit": SHOP}}, True),
    ({"job": {"type": "work", "limit": SHOP}, "overlap": False}, False)], ids=str)
def test_a_schedule_overlaps_as_it_says(node, client, queue, members, overlaps):
    assert put(node, queue, queue, **members).json()["overlap"] is overlaps
    assert tribe(node, "schedules", "set", queue, "@monthly").returncode == 0
    assert node.get(f"/v1/queues/{queue}/schedules/{queue}")["overlap"] is overlaps
    ids = [run_now(node, queue, queue) for _ in range(2)]
    assert leased_ids(client, queue) == (ids if overlaps else ids[:1])


def test_ticks_behind_a_slow_job_share_one(node, client, queue):
    first = put(node, queue, queue, cron="@every 1s").json()
    assert lease(client, queue, wait="5s")
    wait_until(lambda: node.get(f"/v1/queues/{queue}/schedules/{queue}")["joinedTicks"] >= 2, "ticks are joined")
    assert counts(node, queue)["held"] == 1
    assert put(node, queue, queue, cron="@every 1s", paused=True).json()["storedAt"] > first["storedAt"]


def test_a_schedule_is_not_doubled_in_another_queue(node, queue):
    other = new_queue()
    assert put(node, queue, queue).status == 200
    refusal = put(node, other, queue)
    assert (refusal.status, refusal.json()["queue"]) == (409, queue) and "alsoInOtherQueues" in refusal.json()["detail"]
    assert tribe(node, "schedules", "pause", queue).returncode == 0
    assert node.get(f"/v1/queues/{queue}/schedules/{queue}")["paused"]

    unrelated = tribe(node, "schedules", "set", queue, "@daily", "another")
    assert unrelated.returncode != 0 and "--queue" in unrelated.stderr
    assert put(node, new_queue(), queue, job={"type": "another"}).status == 200
    assert put(node, other, queue, "?alsoInOtherQueues=true").status == 200
    assert put(node, other, queue, cron="@daily").status == 200, "a pair that exists stays"
    unsure = tribe(node, "schedules", "delete", queue)
    assert unsure.returncode != 0 and other in unsure.stderr and "--queue" in unsure.stderr


def test_cancelling_by_tag_takes_a_blocking_job_and_starts_nothing(node, client, queue):
    ids = [enqueue(client, queue, sequence="k", tags=[queue]) for _ in range(40)]
    settle(client, *lease(client, queue), "fail", **FOR_GOOD)
    assert (state(client, ids[1]), look(client, ids[0])["sequence"]["onDead"]) == ("held", "block")
    assert post_json(client, f"/v1/jobs/cancel?tag={queue}", {}).json()["jobs"] == 40
    assert counts(node, queue)["cancelled"] == 40


def test_the_commands_cancel_from_the_end_and_retry_from_the_start(node, client, queue):
    ids = [enqueue(client, queue, sequence="k") for _ in range(40)]
    cancelled = tribe(node, "jobs", "cancel", "--json", *ids)
    assert [json.loads(line)["id"] for line in cancelled.stdout.splitlines()] == ids[::-1]
    assert tribe(node, "jobs", "retry", "--force", *ids[::-1]).returncode == 0
    assert [job["id"] for job in node.get(f"/v1/jobs?queue={queue}&sequence=k")["items"]] == ids


def test_force_ends_the_wait_for_a_cancelled_handler(node, client, queue):
    ids = [enqueue(client, queue, sequence="k") for _ in range(2)]
    (job,) = lease(client, queue)
    assert tribe(node, "jobs", "cancel", ids[0]).returncode == 0
    expect_problem(settle(client, job, "extend"), 409, "job_cancelled")
    assert leased_ids(client, queue, wait="2500ms") == [] and look(client, ids[1])["behind"] == ids[0]
    assert tribe(node, "jobs", "cancel", "--force", ids[0]).returncode == 0
    assert leased_ids(client, queue) == ids[1:]


def test_the_worker_holds_a_sequence_until_its_cancelled_command_has_ended(node, client, queue, tmp_path):
    ids = [enqueue(client, queue, sequence="k") for _ in range(2)]
    log = shlex.quote(str(tmp_path / "log"))
    # The first run ignores the request to stop, for longer than a lease and than the shortest hold.
    command = f"trap '' TERM; echo begin >> {log}; [ $(wc -l < {log}) -gt 1 ] || sleep 4; echo end >> {log}"
    with start_worker(node, "--queue", queue, "--lease", "1s", "--concurrency", "2", "--exec", command) as worker:
        try:
            wait_until((tmp_path / "log").exists, "the first job runs")
            assert post_json(client, f"/v1/jobs/{ids[0]}/cancel", {}).status == 200
            wait_until(lambda: state(client, ids[1]) == "completed", "the second job has run", 20)
        finally:
            worker.terminate()
    assert (tmp_path / "log").read_text().split() == ["begin", "end"] * 2


def test_a_purge_of_ready_jobs_spares_those_that_it_lets_in(node, client, queue):
    for first in (0, 750) * 2:
        jobs = [{"type": "t", "queue": queue, "sequence": f"{order}"} for order in range(first, first + 750)]
        assert post_json(client, "/v1/jobs/batch", {"jobs": jobs}).status == 202
    purged = post_json(client, f"/v1/queues/{queue}/purge", {"states": ["ready"]})
    assert purged.json() == {"jobs": 1_500, "more": False}
    assert counts(node, queue)["ready"] == 1_500


def test_parallel_batches_with_keys_and_limits_keep_their_order():
    def send_batch(number: int) -> list[str]:
        jobs = [{"type": "t", "payload": "x" * 10_000, "sequence": f"{number}", "limit": SHOP}] * 300
        with Connection(cluster.nodes[number % 3].port) as client:
            body = {"jobs": jobs, "keys": [f"{number}-{place}" for place in range(300)]}
            answer = post_json(client, "/v1/jobs/batch", body)
        return [result["id"] for result in answer.json()["results"]] if answer.status == 202 else []

    with running(3) as cluster, ThreadPoolExecutor(12) as pool:
        batches = list(pool.map(send_batch, range(12)))
    assert any(batches) and all(ids == sorted(ids) for ids in batches)


def versions_of_tables(node) -> set[int]:
    def version(file) -> int:
        with closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as database:
            return database.execute("PRAGMA user_version").fetchone()[0] % 100
    return {version(file) for file in data(node).rglob("jobs-*.sqlite")}


@pytest.mark.parametrize("count", [1, 3])
def test_a_schedule_and_a_key_that_are_busy_across_the_finish_do_not_overlap(count):
    with upgraded(count) as cluster, Connection(cluster["n1"].port) as client:
        node = cluster["n1"]
        wait_until_all_is_well(node)
        assert "storedAt" not in put(node, "payouts", "weekly").json()
        ticks = [run_now(node, "payouts", "weekly") for _ in range(2)]
        enqueue(client, "tours", replace="7")
        (payout,), (tour,) = lease(client, "payouts", max=9), lease(client, "tours", max=9)
        newer = enqueue(client, "tours", replace="7")
        assert look(client, enqueue(client, "orders", sequence="k"))["sequence"]["onDead"] == "continue"
        assert "upgrade finish" in post_json(client, f"/v1/jobs/{newer}/cancel?force=true", {}).json()["detail"]

        finish(node)
        wait_until(lambda: "behind" in look(client, ticks[1]) and "behind" in look(client, newer), "the handover")
        assert settle(client, payout, "wait", name="bank", delay="1s").status == 200
        assert settle(client, tour, "step", name="render").status == 200
        assert settle(client, tour, "fail", error=FOR_GOOD["error"], retryIn="1s").status == 200
        for queue, job, after in (("payouts", payout, ticks[1]), ("tours", tour, newer)):
            (again,) = lease(client, queue, max=9, wait="5s")
            assert again["id"] == job["id"] and settle(client, again).status == 200
            assert leased_ids(client, queue) == [after]
        assert node.stop() == 0
        assert versions_of_tables(node) == {13}, "the previous release refuses every file"
