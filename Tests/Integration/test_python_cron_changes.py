"""What becomes of a schedule when a release moves its job to another queue, or removes its `cron=`."""
import asyncio
import logging
import shlex
import uuid
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import Received, ScriptedNode, Worker, reply, wait_for_end
from tribe_sdk._worker import schedules
from waiting import wait_until

JOBS = """
import os
import tribe_sdk as tribe
from python_handlers import note

@tribe.job(name=os.environ["NAME"], queue=os.environ["QUEUE"], cron=os.environ.get("CRON"))
def clean_up() -> None:
    note("ran", os.environ.get("CRON", "by hand"))
"""


class Application:
    """One job, whose name and queues no other test has."""

    def __init__(self, dev, start_worker) -> None:
        self.name = uuid.uuid4().hex
        self.id = f"job-{self.name}"
        self.old = f"old-{self.name}"
        self.new = f"new-{self.name}"
        self._dev = dev
        self._start_worker = start_worker

    def start(self, queue: str, serves: list[str] | None = None, url: str | None = None, **variables: str) -> Worker:
        flags = [f"--queue={each}" for each in serves or [queue]]
        return self._start_worker(
            url or self._dev.url, "cleaning", "--processes=1", *flags, NAME=self.name, QUEUE=queue, **variables)

    def store(self, queue: str, cron: str = "@yearly", **options: bool) -> None:
        tribe.schedule(self.id, cron, tribe.Prepared(self.name, {}, {"queue": queue}), **options)

    def post(self, action: str) -> dict[str, Any]:
        return self._dev.request("POST", f"/v1/queues/{self.old}/schedules/{self.id}/{action}").json()

    def schedules(self) -> dict[str, dict[str, Any]]:
        """By queue."""
        return {each["queue"]: each for each in self._dev.get("/v1/schedules")["items"] if each["id"] == self.id}

    def ticks(self, state: str | None = None) -> list[dict[str, Any]]:
        return list(tribe.list_jobs(queue=self.old, state=state))

    def delete_command(self) -> str:
        return shlex.join(["tribe", "schedules", "delete", self.id, "--queue", self.old])


@pytest.fixture
def app(dev, start_worker, tmp_path) -> Iterator[Application]:
    (tmp_path / "cleaning.py").write_text(JOBS)
    application = Application(dev, start_worker)
    yield application
    for queue in application.schedules():
        tribe.unschedule(application.id, queue=queue)


@pytest.fixture
def relay(dev) -> Iterator[Callable[[str | None], str]]:
    """Returns the address of a gateway that shows this `storedAt` in a schedule, or none."""
    gateways = []

    def start(stored_at: str | None) -> str:
        def forward(request: Received) -> bytes:
            answer = dev.request(request.method, request.path, request.body or None)
            if "/schedules/" not in request.path or answer.status != 200:
                return reply(answer.status, answer.body)
            schedule = answer.json()
            del schedule["storedAt"]
            return reply(200, schedule | ({"storedAt": stored_at} if stored_at else {}))

        gateways.append(ScriptedNode(forward))
        return gateways[-1].url

    yield start
    for gateway in gateways:
        gateway.end()


def long_ago() -> str:
    return (datetime.now(UTC) - timedelta(seconds=121)).isoformat()


def wait_for_log(worker: Worker, text: str) -> None:
    wait_until(lambda: text in worker.log(), text, 60)


def keep_schedules(queues: list[str], script: Callable[[], None]) -> None:
    """Keeps this process's schedules stored while `script` runs."""
    async def keep() -> None:
        keeper = schedules.ScheduleKeeper()
        keeper.declare(schedules.declared_schedules(), queues)
        keeping = asyncio.create_task(keeper.run())
        await asyncio.to_thread(script)
        assert keeping.cancel()

    asyncio.run(keep())


@pytest.fixture
def quick_repeats(monkeypatch, caplog) -> None:
    monkeypatch.setattr(schedules, "STORE_INTERVAL_SECONDS", 0.1)
    monkeypatch.setattr(schedules, "REPEAT_PAUSE", 0.05)
    caplog.set_level(logging.INFO, "tribe")


def test_a_second_queue_gets_the_same_schedule_only_on_request(app: Application) -> None:
    app.store(app.old)
    with pytest.raises(tribe.TribeError, match=app.old) as raised:
        app.store(app.new)
    assert raised.value.status == 409
    app.store(app.new, also_in_other_queues=True)
    assert app.schedules().keys() == {app.old, app.new}


def test_a_job_with_also_in_other_queues_leaves_the_other_schedule_alone(app: Application) -> None:
    app.store(app.old)
    tribe.job(name=app.name, queue=app.new, cron="@yearly", also_in_other_queues=True)(lambda: None)
    keep_schedules([app.old, app.new], lambda: wait_until(lambda: app.new in app.schedules(), "it is stored"))
    assert app.old in app.schedules()
    with pytest.raises(TypeError, match="also_in_other_queues= needs cron="):
        tribe.job(also_in_other_queues=True)


@pytest.mark.parametrize("is_paused", [False, True], ids=["firing", "paused"])
@pytest.mark.parametrize("serves_new", [False, True], ids=["old-queue", "both-queues"])
def test_a_worker_of_the_old_queue_moves_a_schedule_with_its_pause(app, is_paused: bool, serves_new: bool) -> None:
    app.store(app.old)
    if is_paused:
        app.post("pause")
    worker = app.start(app.new, [app.old, app.new] if serves_new else [app.old], CRON="@yearly")
    wait_for_log(worker, "has moved")
    assert {queue: each["paused"] for queue, each in app.schedules().items()} == {app.new: is_paused}
    assert "obsolete" not in worker.log()


def test_a_schedule_in_a_queue_that_the_worker_does_not_serve_stays_and_is_not_doubled(app: Application) -> None:
    app.store(app.old)
    wait_for_log(app.start(app.new, CRON="@yearly"), app.delete_command())
    assert list(app.schedules()) == [app.old]


def test_a_schedule_is_stored_again_and_again_but_logged_once(app: Application, quick_repeats, caplog) -> None:
    def script() -> None:
        times = set()
        wait_until(lambda: times.add(app.schedules().get(app.old, {}).get("storedAt")) or len(times) > 3, "repeats")

    tribe.job(name=app.name, queue=app.old, cron="@yearly")(lambda: None)
    keep_schedules([app.old], script)
    assert caplog.text.count("is stored") == 1


def test_a_repeat_takes_a_moved_schedule_back_only_once_it_is_abandoned(app, quick_repeats, caplog, monkeypatch):
    def script() -> None:
        wait_until(lambda: "is stored" in caplog.text, "it is stored")
        app.store(app.new, also_in_other_queues=True)
        wait_until(
            lambda: not tribe.unschedule(app.id, queue=app.old) and "is left there" in caplog.text, "it has given way")
        assert list(app.schedules()) == [app.new]
        monkeypatch.setattr(schedules, "KEPT_UP_TIME", timedelta(0))
        wait_until(lambda: list(app.schedules()) == [app.old], "it is back")

    tribe.job(name=app.name, queue=app.old, cron="@yearly")(lambda: None)
    keep_schedules([app.old, app.new], script)


def test_a_worker_without_cron_leaves_the_ticks_to_a_release_that_has_it(app: Application) -> None:
    app.store(app.old, "@every 1s")
    without = app.start(app.old)
    wait_for_log(without, "are left to other workers")
    first = min(job["id"] for job in app.ticks())

    app.start(app.old, CRON="@every 1s")
    assert without.stop() == 0
    job = wait_for_end(first)
    assert (job["state"], job["attempt"], job["attempts"][0]["outcome"]) == ("completed", 1, "released")
    assert set(without.notes()) == {"ran @every 1s"}


def test_the_ticks_of_a_removed_cron_are_cancelled_and_the_job_still_runs_by_hand(app: Application, relay) -> None:
    app.store(app.old, "@every 1s")
    worker = app.start(app.old, url=relay(long_ago()))
    wait_until(lambda: len(app.ticks("cancelled")) >= 3, "ticks are cancelled", 60)
    assert f"has no cron= any more; to delete the schedule, run: {app.delete_command()}" in worker.log()
    assert worker.notes() == []

    for id in (app.post("run")["id"], tribe.enqueue(app.name, queue=app.old)):
        assert wait_for_end(id)["state"] == "completed"
    assert worker.notes() == ["ran by hand"] * 2


def test_the_ticks_that_a_deleted_schedule_has_left_are_cancelled(app: Application) -> None:
    app.store(app.old, "@every 1s")
    wait_until(app.ticks, "there is a tick")
    tribe.unschedule(app.id, queue=app.old)
    worker = app.start(app.old)
    assert {wait_for_end(job["id"])["state"] for job in app.ticks()} == {"cancelled"}
    assert worker.notes() == []


def test_a_tick_that_has_saved_a_step_runs_to_its_end(dev, app: Application, relay) -> None:
    app.store(app.old, "@every 1s")
    (job,) = dev.request("POST", "/v1/lease", {"queues": [app.old], "wait": 10}).json()["jobs"]
    for route, content in (("step", {"name": "charge", "result": 1}), ("release", {})):
        assert dev.request("POST", f"/v1/jobs/{job['id']}/{route}", {"token": job["token"], **content}).status < 300
    app.start(app.old, url=relay(long_ago()))
    assert wait_for_end(job["id"])["state"] == "completed"


def test_before_the_finish_of_an_upgrade_such_ticks_run_with_a_warning(app: Application, relay) -> None:
    app.store(app.old, "@every 1s")
    worker = app.start(app.old, url=relay(None))
    wait_until(lambda: len(worker.notes()) >= 2, "ticks run", 60)
    assert worker.log().count(f"its ticks still run; to delete the schedule, run: {app.delete_command()}") == 1
