"""`python -m tribe_sdk worker`, with handlers that hang, crash and are stopped."""
import os
import signal

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import is_running, wait_for_end
from waiting import wait_until


@pytest.fixture
def queue(key):
    return key.replace(":", "-")


@pytest.fixture
def enqueue(dev, queue):
    return lambda type, **payload: tribe.enqueue(type, payload, queue=queue, max_attempts=1)


@pytest.fixture
def work(dev, queue, start_worker):
    return lambda *flags: start_worker(dev.url, "python_handlers", "--queue", queue, "--processes", "1", *flags)


def error_of(id):
    job = wait_for_end(id)
    assert (job["state"], len(job["attempts"])) == ("dead", 1), job
    return job["attempts"][0]["error"]


def result_of(id):
    job = wait_for_end(id)
    assert job["state"] == "completed", job
    return job.get("result")


def outcomes_of(id):
    return [attempt.get("outcome") for attempt in tribe.get_job(id)["attempts"]]


def test_a_handler_that_hangs_is_interrupted_and_its_runner_is_replaced(enqueue, work):
    before, hanging, after = enqueue("identify"), enqueue("hang"), enqueue("identify")
    worker = work()
    error = error_of(hanging)

    assert (error["class"], error["message"]) == ("TimeoutError", "No result within 1 s (in the step 'forever')")
    assert "python_handlers.py" in error["detail"]
    assert "unwound" in worker.notes()
    assert result_of(before) != result_of(after)
    subprocess = int(worker.wait_for_note("subprocess").split()[1])
    wait_until(lambda: not is_running(subprocess), "the handler's subprocess has ended", 30)


def test_an_async_handler_that_hangs_or_exits_leaves_its_neighbours_alone(enqueue, work, tmp_path):
    neighbour, hanging, exiting = enqueue("wait_for_go_async"), enqueue("hang_async"), enqueue("exit_in_a_task")
    worker = work("--concurrency", "3")
    assert [error_of(hanging)["class"], error_of(exiting)["class"]] == ["TimeoutError", "SystemExit"]
    assert "unwound" in worker.notes()
    assert "in hang_async" in error_of(hanging)["detail"]

    (tmp_path / "go").touch()
    assert result_of(neighbour) != result_of(enqueue("identify"))
    assert outcomes_of(neighbour) == ["completed"]


def test_what_a_stopped_async_handler_has_started_ends_before_its_attempt_is_reported(enqueue, work):
    hanging = enqueue("hang_in_a_subprocess")
    worker = work()
    assert error_of(hanging)["class"] == "TimeoutError"
    _, runner, subprocess = worker.wait_for_note("started").split()
    assert not is_running(int(runner))
    wait_until(lambda: not is_running(int(subprocess)), "the handler's subprocess has ended")


def test_a_handler_that_never_frees_the_gil_is_killed_and_its_neighbours_are_released(enqueue, work, tmp_path):
    neighbour = enqueue("wait_for_go")
    work("--concurrency", "2", "--lease", "3s").wait_for_note("waiting")
    assert error_of(enqueue("hold_the_gil"))["class"] == "TimeoutError"

    (tmp_path / "go").touch()
    result_of(neighbour)
    assert outcomes_of(neighbour) == ["released", "completed"]


def test_a_handler_that_holds_the_gil_keeps_its_lease(enqueue, work, tmp_path):
    id = enqueue("hold_the_gil_for", seconds=4)
    work("--processes", "2", "--lease", "3s")
    result_of(id)
    assert outcomes_of(id) == ["completed"]
    assert len((tmp_path / "notes").read_text().splitlines()) == 1


def test_a_crash_costs_only_its_own_attempt(enqueue, work, tmp_path):
    neighbour = enqueue("wait_for_go")
    worker = work("--processes", "2")
    worker.wait_for_note("waiting")
    error = error_of(enqueue("crash"))
    assert (error["class"], error["message"]) == ("WorkerLost", "the process was ended by signal 9 (Killed)")

    result_of(enqueue("identify"))
    (tmp_path / "go").touch()
    result_of(neighbour)
    assert outcomes_of(neighbour) == ["completed"]


def test_a_cancelled_job_is_interrupted(enqueue, work):
    id = enqueue("wait_for_go")
    worker = work("--lease", "3s")
    worker.wait_for_note("waiting")
    tribe.cancel_job(id)
    result_of(enqueue("identify"))
    assert "The job was cancelled" in worker.log()


def test_a_cancelled_job_that_reports_progress_is_stopped_before_any_renewal(enqueue, work):
    id = enqueue("report_for_ever")
    worker = work("--lease", "1h")
    worker.wait_for_note("reporting")
    tribe.cancel_job(id)
    worker.wait_for_note("unwound")
    assert f"shop[{worker.notes()[0].split()[1]}] report_for_ever {id} #1: odd row" in worker.log()


def test_the_shorter_time_limit_of_a_job_and_its_handler_counts(dev, queue, work):
    limits = {"wait_for_go": "500ms", "hang_async": "1h", "hang": "500ms"}
    ids = [tribe.enqueue(type, queue=queue, max_attempts=1, timeout=limit) for type, limit in limits.items()]
    work("--processes", "3")
    assert [error_of(id)["message"].partition(" (")[0] for id in ids] == [
        f"No result within {seconds} s" for seconds in (0.5, 1, 0.5)]
    # A crash of the supervisor loses the leases of all its processes, so nodes must see them as one worker.
    assert len({tribe.get_job(id)["attempts"][0]["worker"] for id in ids}) == 1


def test_handlers_can_fork_and_a_result_that_a_node_refuses_spoils_no_other(enqueue, work):
    ids = [enqueue("nest", depth=100), enqueue("nest", depth=1), enqueue("use_forks")]
    work("--concurrency", "2")
    assert [result_of(id) for id in ids[1:]] == [[[]], [[1, 2], 7]]
    assert wait_for_end(ids[0])["state"] == "completed"
    with pytest.raises(tribe.ResultDropped, match="a node has refused it"):
        tribe.get_job(ids[0])["result"]


def test_sigterm_to_all_processes_finishes_jobs_and_begins_no_further_step(enqueue, work, tmp_path):
    plain, stepping = enqueue("wait_for_go"), enqueue("two_steps")
    worker = work("--processes", "2")
    wait_until(lambda: len(worker.notes()) == 2, "both jobs run", 60)
    late = enqueue("identify")
    for pid in [*worker.runners(), worker.process.pid]:
        os.kill(pid, signal.SIGTERM)
    wait_until(lambda: "stopping" in worker.log(), "the worker has got the signal")
    (tmp_path / "go").touch()

    assert worker.process.wait(60) == 0
    assert [tribe.get_job(id)["state"] for id in (plain, stepping, late)] == ["completed", "ready", "ready"]
    work()
    result_of(stepping)
    assert [each.split()[0] for each in worker.notes() if not each.startswith("ran")] == ["waiting"] * 2 + ["second"]


@pytest.mark.parametrize("grace", ["200ms", "1h"], ids=["grace", "second-signal"])
def test_jobs_that_outlast_the_end_are_released(enqueue, work, grace):
    id = enqueue("wait_for_go")
    worker = work("--grace", grace)
    worker.wait_for_note("waiting")
    worker.process.terminate()
    if grace == "1h":
        wait_until(lambda: worker.process.terminate() or worker.process.poll() is not None, "it has ended", 30, 1)
    assert worker.process.wait(30) == 0
    assert (tribe.get_job(id)["state"], outcomes_of(id)) == ("ready", ["released"])


def test_runners_die_with_their_supervisor(enqueue, work):
    enqueue("hold_the_gil_for", seconds=120)
    worker = work()
    runner = int(worker.wait_for_note("holding").split()[1])
    worker.kill()
    wait_until(lambda: not is_running(runner), "the runner has ended")


def test_max_jobs_replaces_runners_and_no_job_is_leased_ahead(enqueue, work):
    ids = [enqueue("identify") for _ in range(4)]
    work("--concurrency", "3", "--max-jobs", "2")
    pids = [result_of(id) for id in ids]
    assert pids[0] == pids[1] != pids[2] == pids[3]
    assert [outcomes_of(id) for id in ids] == [["completed"]] * 4


def test_after_a_429_only_that_type_pauses(enqueue, work):
    ids = [enqueue("meet_a_rate_limit"), enqueue("meet_a_rate_limit"), enqueue("identify")]
    worker = work()
    for id in ids:
        wait_for_end(id)
    first, other, second = [each.split() for each in worker.notes()]
    assert other == ["ran"]
    assert float(second[1]) - float(first[1]) >= 2


def test_a_429_of_a_job_with_a_limit_key_pauses_nothing(dev, queue, enqueue, work):
    for shop in "ab":
        tribe.enqueue("meet_a_rate_limit", queue=queue, max_attempts=1, limit={"key": shop, "concurrency": 1})
    last = tribe.enqueue("identify", queue=queue, priority=0)
    worker = work()
    result_of(last)
    assert [each.split()[0] for each in worker.notes()] == ["limited", "limited", "ran"]


def test_declared_queues_take_turns_and_named_ones_have_a_strict_order(dev, start_worker):
    for flags in ([], ["--queue", "turns", "--queue", "default"]):
        ids = [tribe.enqueue("identify", {"label": "default"}) for _ in range(2)]
        ids += [tribe.enqueue("take_a_turn", queue="turns") for _ in range(2)]
        worker = start_worker(dev.url, "python_handlers", "--processes", "1", *flags)
        for id in ids:
            result_of(id)
        assert worker.stop() == 0
    assert "".join(each.split()[1][0] for each in worker.notes()) == "dtdt" + "ttdd"


@pytest.mark.parametrize("elsewhere", [0, 1])
def test_up_to_1000_types_are_leased_and_configure_is_followed(dev, queue, enqueue, start_worker, tmp_path, elsewhere):
    (tmp_path / "many.py").write_text(f"""import tribe_sdk as tribe
tribe.configure(url="{dev.url}")
for number in range(1000 + {elsewhere}):
    tribe.job(name=f"type{{number}}", queue="{queue}" if number < 1000 else "other")(lambda: None)""")
    unknown, known = enqueue("type1000"), enqueue("type999")
    worker = start_worker("", "many", "--processes", "1", "--queue", queue)
    result_of(known)
    assert outcomes_of(unknown) == []
    assert ("only those declared in these queues" in worker.log()) == bool(elsewhere)


@pytest.mark.parametrize(("url", "arguments", "code", "words"), [
    (True, ["nowhere.jobs"], 1, "There is no module 'nowhere.jobs'"), (True, ["broken"], 1, "ZeroDivisionError"),
    (True, ["json"], 1, "there is no job in json"), (False, ["python_handlers"], 1, "TRIBE_URL is not set"),
    (True, ["python_handlers", "--queue", "no\nname"], 1, "a node refuses"),
    (True, ["too_many"], 1, "1001 job types are declared"),
    (True, ["json", "--lease", "soon"], 2, "expected a time span"), (True, ["json", "--processes", "0"], 2, "from 1")])
def test_a_worker_that_cannot_work_says_why_and_exits(dev, start_worker, tmp_path, url, arguments, code, words):
    (tmp_path / "broken.py").write_text("1 / 0")
    (tmp_path / "too_many.py").write_text(
        "import tribe_sdk\nfor n in range(1001): tribe_sdk.job(name=str(n))(lambda: 0)")
    worker = start_worker(dev.url if url else "", "--processes", "1", *arguments)
    assert worker.process.wait(60) == code
    assert words in worker.log()
