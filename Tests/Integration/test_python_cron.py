"""`@job(cron=…)`: the declaration, and the schedules that workers store."""
import shlex
import subprocess
from datetime import UTC, datetime, timedelta
from itertools import pairwise

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import ScriptedNode, environment_for, problem, reply
from waiting import wait_until

JOBS = """
import os
import tribe_sdk as tribe

@tribe.job(cron=os.environ.get("CRON", "@every 1s"), time_zone="Europe/Brussels", queue=os.environ["QUEUE"], priority=7)
def tick(label: str = "default") -> None:
    assert label == "default"

@tribe.job(cron="@yearly", queue=os.environ["QUEUE"])
def yearly() -> None: ...

@tribe.job(cron="@yearly", queue="elsewhere")
def not_served() -> None: ...
"""


@pytest.fixture
def queue(request) -> str:
    return request.node.name[5:25]


@pytest.fixture
def start(dev, start_worker, tmp_path, queue):
    (tmp_path / "ticking.py").write_text(JOBS)
    yield lambda url, **variables: start_worker(
        url, "ticking", "--processes=1", f"--queue={queue}", QUEUE=queue, **variables)
    # The next test's worker declares the same ids in another queue.
    for id in ("job-tick", "job-yearly"):
        tribe.unschedule(id, queue=queue)


def wait_for_line(worker, text: str) -> str:
    return wait_until(lambda: next((line for line in worker.log().splitlines() if text in line), None), text, 60)


def ticks_in(queue: str) -> list[datetime]:
    tags = [tag for job in tribe.list_jobs(queue=queue, state="completed") for tag in job["tags"]]
    return sorted(datetime.fromisoformat(tag.removeprefix("tick:")) for tag in tags if tag.startswith("tick:"))


def test_a_job_that_no_tick_could_make_raises_at_its_declaration():
    with pytest.raises(TypeError, match="'id' needs a default"):
        tribe.job(cron="@daily", name="a")(lambda id: None)
    for option in ({"debounce": {"key": "a", "for": 1}}, {"replace": "a"}, {"idempotency_key": "a"},
                   {"run_at": datetime.now(UTC)}):
        with pytest.raises(ValueError, match=f"cannot have {next(iter(option))}="):
            tribe.job(cron="@daily", name="a", **option)(lambda: None)
    with pytest.raises(ValueError, match="up to 252 bytes"):
        tribe.job(cron="@daily", name="a" * 253)(lambda: None)
    with pytest.raises(TypeError, match="needs cron="):
        tribe.job(time_zone="UTC")
    with pytest.raises(TypeError, match="expected text"):
        tribe.job(cron=timedelta(hours=1))

    assert tribe.job(cron="@daily", name="a")(lambda days=7: days)() == 7


def test_two_workers_leave_one_schedule_whose_ticks_and_pause_outlast_restarts(dev, start, queue):
    """The second worker reaches the node through a relay, which begins with an outage."""
    def relay(request):
        # The relay would keep a poll open after its worker has gone, and a tick's job would be leased to nobody.
        if is_down or request.path == "/v1/lease":
            return problem(503, "no_quorum")
        answer = dev.request(request.method, request.path, request.body or None)
        return reply(answer.status, answer.body)

    is_down = True
    path = f"/v1/queues/{queue}/schedules/job-tick"
    gateway = ScriptedNode(relay)
    try:
        first, second = start(dev.url), start(gateway.url)
        wait_for_line(first, "'job-tick' is stored")
        wait_for_line(second, "is not stored yet")
        is_down = False
        wait_for_line(second, "'job-tick' is stored")
        wait_for_line(second, "'job-yearly' is stored")
        assert (first.stop(), second.stop()) == (0, 0)
    finally:
        gateway.end()

    stored = dev.get("/v1/schedules")["items"]
    assert [(each["id"], each["queue"]) for each in stored] == [("job-tick", queue), ("job-yearly", queue)]
    assert (stored[0]["timeZone"], stored[0]["job"]["priority"]) == ("Europe/Brussels", 7)

    third = start(dev.url)
    wait_for_line(third, "'job-tick' is stored")
    restarted_at = datetime.now(UTC)
    wait_until(lambda: ticks_in(queue) and ticks_in(queue)[-1] > restarted_at, "a tick follows the restart", 60)
    assert dev.request("POST", f"{path}/pause").status == 200
    wait_until(lambda: all(job["state"] == "completed" for job in tribe.list_jobs(queue=queue)), "all ticks have run")
    ticks = ticks_in(queue)
    assert ticks[0] - datetime.fromisoformat(stored[0]["createdAt"]) <= timedelta(seconds=1)
    assert {later - earlier for earlier, later in pairwise(ticks)} == {timedelta(seconds=1)}

    assert third.stop() == 0
    wait_for_line(start(dev.url, CRON="@every 2s"), "'job-tick' is stored, and stays paused")
    assert (dev.get(path)["cron"], dev.get(path)["paused"]) == ("@every 2s", True)


def test_a_worker_names_the_command_that_deletes_an_undeclared_schedule_and_survives_a_wrong_one(dev, start, queue):
    for id, place in (("job-old report", queue), ("by-hand", queue), ("job-of-others", "others")):
        tribe.schedule(id, "@yearly", tribe.Prepared("old", {}, {"queue": place}))

    worker = start(dev.url, CRON="61 * * * *")
    command = shlex.split(wait_for_line(worker, "if it is obsolete").partition("run: ")[2])
    assert "'job-tick' is not stored, because a node refuses it: 422" in worker.log()
    assert "'job-yearly' is stored" in worker.log()
    assert worker.stop() == 0
    assert worker.log().count("if it is obsolete") == 1

    subprocess.run([dev.command()[0], *command[1:]], env=environment_for(dev.url), check=True, timeout=60)
    assert [each["id"] for each in dev.get(f"/v1/schedules?queue={queue}")["items"]] == ["by-hand", "job-yearly"]
