"""Logs, times and reruns of a period, over HTTP and on the command line. JobHistoryTests has the tables' rules."""
import json
import os
import re
import signal
import subprocess
from datetime import UTC, datetime, timedelta

import pytest
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, lease, look, pages, settle, state
from job_clusters import running, takes_jobs, wait_until_all_is_well
from job_commands import tribe
from job_fixtures import fresh_queue, single_node  # noqa: F401
from node_requests import succeed
from pushing import leader_of
from servers import TRIBE
from upgraded_clusters import finish, upgraded
from waiting import wait_until


def lines(first: int, *texts: str) -> dict:
    return {"from": first, "lines": [{"text": text} for text in texts]}


def logged(node, job_id: str, query: str = "") -> list[tuple]:
    return [(line["attempt"], line["text"]) for line in node.get(f"/v1/jobs/{job_id}/log{query}")["lines"]]


def between_two_jobs() -> str:
    moment = datetime.now(UTC) + timedelta(milliseconds=10)
    wait_until(lambda: datetime.now(UTC) > moment + timedelta(milliseconds=10), "the moment has passed")
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def test_lines_come_with_any_request_and_a_repeat_stores_them_once(node, client, queue):
    job_id = enqueue(client, queue)
    (job,) = lease(client, queue)
    assert (job["accepts"], job["resultMax"]) == (["log", "refund"], 1 << 20)
    assert settle(client, job, "extend", log=lines(0, "a")).status == 200
    assert settle(client, job, "extend", log=lines(0, "a", "b")).status == 200
    assert settle(client, job, "fail", error={"message": "no"}, retryIn="0s", log=lines(2, "c")).status == 200
    (again,) = lease(client, queue, wait="5s")
    expect_problem(settle(client, job, "extend", log=lines(3, "from a worker that has lost the job")), 409)
    settlement = {"id": job_id, "token": again["token"], "outcome": "complete", "log": lines(0, "d")}
    assert post_json(client, "/v1/jobs/settle", {"settlements": [settlement]}).status == 200

    assert logged(node, job_id) == [(1, "a"), (1, "b"), (1, "c"), (2, "d")]
    assert logged(node, job_id, "?from=3") == [(2, "d")]


@pytest.mark.parametrize("log", [7, {"lines": 7}, {"from": -1, "lines": [7, {"text": 7, "level": "loud"}]},
                                 lines(2**70, "x" * 500_000)], ids=range(4))
def test_no_log_makes_a_settlement_fail(client, queue, log):
    job_id = enqueue(client, queue)
    assert settle(client, lease(client, queue)[0], log=log).status == 200 and state(client, job_id) == "completed"


def test_a_worker_keeps_standard_error_only_if_asked_and_escapes_stay_text(node, client, queue):
    script = r"printf 'one \033[2J<b>\ntwo' >&2"
    for options, count in (([], 0), (["--log"], 2)):
        job_id = enqueue(client, queue)
        done = tribe(node, "worker", "--queue", queue, "--until-empty", *options, "--exec", script)
        assert done.returncode == 0 and len(logged(node, job_id)) == count, done.stderr
    assert logged(node, job_id) == [(1, "one \x1b[2J<b>"), (1, "two")]
    shown = tribe(node, "jobs", "log", "--follow", job_id).stdout
    assert "<b>" in shown and "two" in shown and "\x1b" not in shown


def test_a_flood_keeps_the_newest_lines_and_counts_the_rest(node, client, queue):
    job_id = enqueue(client, queue)
    done = tribe(node, "worker", "--queue", queue, "--until-empty", "--log", "--exec", "seq 50000 >&2")
    assert done.returncode == 0
    log = node.get(f"/v1/jobs/{job_id}/log")
    assert log["lines"][-1]["text"] == "50000" and len(log["lines"]) + log["dropped"] == 50_000
    assert len(log["lines"]) < 10_000


def test_the_times_are_those_of_runs_and_a_delay_is_no_wait(node, client, queue):
    enqueue(client, queue, "slow", delay="1s")
    (job,) = lease(client, queue, wait="5s")
    assert lease(client, queue, wait="400ms") == [], "time passes while the job runs"
    assert settle(client, job, "step", name="first").status == 200
    assert settle(client, job).status == 200

    def total(name: str) -> float:
        text = client.request("GET", "/metrics").body.decode()
        return float(re.search(rf'\ntribe_job_{name}\{{[^}}]*queue="{queue}",type="slow"[^}}]*\}} (\S+)', text)[1])
    assert total("run_seconds_count") == total("wait_seconds_count") == 1
    assert total("run_seconds_sum") >= 0.3 and total("wait_seconds_sum") < 1


def complete_pages(client, queue: str, count: int) -> set[str]:
    batch = post_json(client, "/v1/jobs/batch", {"jobs": [{"type": "page", "queue": queue}] * count})
    assert batch.status == 202
    jobs = lease(client, queue, max=count)
    for job in jobs:
        for name in ("fetch", "extract"):
            assert settle(client, job, "step", name=name, result=name).status == 200
        assert settle(client, job).status == 200
    return {job["id"] for job in jobs}


def test_an_interrupted_rerun_is_repeated_and_runs_each_job_of_the_period_once(node, client, queue):
    complete_pages(client, queue, 5)
    start = between_two_jobs()
    wrong = complete_pages(client, queue, 300)
    enqueue(client, queue, "page")
    assert settle(client, lease(client, queue)[0]).status == 200
    end = between_two_jobs()
    complete_pages(client, queue, 5)
    listed = pages(client, f"/v1/jobs?queue={queue}&limit=70&endedAfter={start}&endedBefore={end}")
    assert sum(map(len, listed)) == 301

    words = ["jobs", "rerun", "--queue", queue, "--ended-after", start, "--ended-before", end, "--from", "extract"]
    assert json.loads(tribe(node, *words, "--dry-run", "--json").stdout)["jobs"] == 301
    assert tribe(node, *words, text="").returncode != 0 and lease(client, queue) == []
    environment = os.environ | {"TRIBE_URL": f"http://127.0.0.1:{node.port}"}
    with subprocess.Popen([TRIBE, *words, "--yes"], env=environment, stderr=subprocess.DEVNULL) as command:
        again = lease(client, queue, max=10, wait="20s")
        command.send_signal(signal.SIGINT)
    for job in again:
        assert settle(client, job).status == 200

    repeated = tribe(node, *words, "--yes", "--json")
    assert repeated.returncode == 0 and json.loads(repeated.stdout)["withoutStep"] == 1
    again += lease(client, queue, max=1_000)
    assert sorted(job["id"] for job in again) == sorted(wrong)
    assert [step["name"] for step in node.get(f"/v1/jobs/{again[-1]['id']}/steps")["steps"]] == ["fetch"]


def test_a_rerun_of_all_types_leaves_out_follow_ups_and_parents(node, client, queue):
    order = enqueue(client, queue, "order", onComplete={"type": "mail"})
    document = enqueue(client, queue, "document")
    first, parent = lease(client, queue, max=2)
    assert settle(client, parent, "children", name="pages", jobs=[{"type": "page"}]).status == 200
    assert settle(client, first).status == settle(client, parent).status == 200
    others = {job["type"]: job for job in lease(client, queue, max=2)}
    assert [settle(client, others[type]).status for type in ("mail", "page")] == [200, 200]

    done = tribe(node, "jobs", "rerun", "--queue", queue, "--ended-after", "30m", "--yes")
    assert "It is a follow-up" in done.stdout and "It has children" in done.stdout
    assert [job["id"] for job in lease(client, queue, max=9)] == [order, others["page"]["id"]]
    assert tribe(node, "jobs", "rerun", "--queue", queue, "--type", "document", "--yes").returncode == 0
    assert state(client, document) == "ready"


def test_a_completed_job_is_edited_and_a_retry_says_that_steps_only_replay(node, client, queue):
    (job_id,) = complete_pages(client, queue, 1)
    assert tribe(node, "jobs", "edit", job_id, "--step", "extract", "--result", "7").returncode == 0
    assert tribe(node, "jobs", "retry", job_id).returncode == 0 and state(client, job_id) == "completed"
    done = tribe(node, "jobs", "retry", "--completed", job_id)
    assert "--from" in done.stdout + done.stderr and state(client, job_id) == "ready"


def test_the_largest_results_and_a_log_outlast_a_failover_a_backup_and_a_restore(tmp_path):
    result = "x" * ((1 << 20) - 2)
    with running(jobPartitions=1) as cluster, running(1, jobPartitions=1) as target:
        with Connection(cluster["n1"].port) as client:
            job_id = enqueue(client, "docs")
        leader = leader_of(cluster, job_id)
        survivor, _ = cluster.others(leader)
        with Connection(survivor.port) as client:
            (job,) = lease(client, "docs")
            assert settle(client, job, "step", name="rows", result=result).status == 200
            assert settle(client, job, result=result, log=lines(0, *["y" * 4_000] * 15)).status == 200
        leader.kill()
        wait_until(lambda: takes_jobs(survivor), "a new leader", 30)
        succeed(survivor, "backup", tmp_path / "shop.backup")
        succeed(target["n1"], "restore", tmp_path / "shop.backup")
        for node in (survivor, target["n1"]):
            assert node.get(f"/v1/jobs/{job_id}")["result"] == result and len(logged(node, job_id)) == 15


def test_until_the_finish_nothing_is_offered_and_a_log_fails_no_settlement():
    with upgraded(1) as cluster, Connection(cluster["n1"].port) as client:
        wait_until_all_is_well(cluster["n1"])
        job_id = enqueue(client, "docs")
        (job,) = lease(client, "docs")
        assert "accepts" not in job and "resultMax" not in job
        assert settle(client, job, log=lines(0, "dropped")).status == 200
        for path in (f"/v1/jobs/{job_id}/log", "/v1/jobs?endedAfter=2020-01-01T00:00:00Z"):
            expect_problem(client.request("GET", path), 503, "upgrade_pending")

        finish(cluster["n1"])
        wait_until(lambda: client.request("GET", f"/v1/jobs/{job_id}/log").status == 200, "the tables are raised")
        assert logged(cluster["n1"], job_id) == [] and look(client, job_id)["state"] == "completed"
