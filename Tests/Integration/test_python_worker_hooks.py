"""`on_worker_start` and `on_worker_stop`."""
import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import wait_for_end
from python_frameworks import django_shop
from waiting import wait_until

JOBS = """
import asyncio, contextvars, os, threading
import tribe_sdk as tribe

shop = contextvars.ContextVar("shop")
loops = []

def note(text):
    with open(os.environ["NOTES"], "a") as notes:
        print(text, file=notes)

@tribe.on_worker_start
def first():
    shop.set("alps")
    note("first")

@tribe.on_worker_start
async def second():
    if os.path.exists("down"):
        threading.Thread(target=threading.Event().wait, daemon=False).start()
        raise ConnectionError("the database is down")
    loops.append(asyncio.get_running_loop())
    note("second")

@tribe.on_worker_stop
async def close():
    note(f"close {asyncio.get_running_loop() is loops[0]}")

@tribe.on_worker_stop
def broken():
    note("broken")
    raise OSError("cannot close")

@tribe.job
async def use():
    note(f"job {asyncio.get_running_loop() is loops[0]} {shop.get()}")
"""
LIFE = ["first", "second", "job True alps", "broken", "close True"]


@pytest.fixture
def start(dev, start_worker, tmp_path):
    (tmp_path / "hooked.py").write_text(JOBS)
    return lambda *flags: start_worker(dev.url, "hooked", "--processes=1", *flags)


def test_hooks_run_in_order_around_a_runners_jobs_and_on_their_loop(start):
    worker = start()
    wait_for_end(tribe.enqueue("use"))
    assert worker.stop() == 0
    assert worker.notes() == LIFE
    assert "hook broken has failed" in worker.log() and "OSError: cannot close" in worker.log()


def test_a_failed_start_takes_no_job_and_ends_only_a_worker_that_has_never_worked(start, tmp_path):
    (tmp_path / "down").touch()
    first = tribe.enqueue("use")
    worker = start()
    assert worker.process.wait(60) == 1
    assert "ConnectionError: the database is down" in worker.log()
    assert (worker.notes(), tribe.get_job(first)["attempts"]) == (["first"], [])

    (tmp_path / "down").unlink()
    worker = start("--max-jobs=2")
    wait_for_end(first)
    (tmp_path / "down").touch()
    wait_for_end(tribe.enqueue("use"))
    waiting = tribe.enqueue("use")
    wait_until(lambda: "another process tries" in worker.log(), "the replacement has failed", 60)
    worker.wait_for_note("close True")
    (tmp_path / "down").unlink()
    assert [attempt["outcome"] for attempt in wait_for_end(waiting)["attempts"]] == ["completed"]


def test_jobs_begin_with_what_an_async_hook_has_set_and_no_hook_silences_their_failures(dev, start_worker, tmp_path):
    (tmp_path / "set_up.py").write_text("""if True:
        import contextvars, logging.config
        import tribe_sdk as tribe

        shop = contextvars.ContextVar("shop", default="unset")

        @tribe.on_worker_start
        async def set_up():
            shop.set("alps")
            logging.config.dictConfig({"version": 1})

        @tribe.job
        def fail():
            raise OSError(f"the shop is {shop.get()}")""")

    worker = start_worker(dev.url, "set_up", "--processes=1")
    job = wait_for_end(tribe.enqueue("fail", max_attempts=1))
    assert worker.stop() == 0
    assert (job["attempts"][0]["error"]["message"], "(fail) failed" in worker.log()) == ("the shop is alps", True)


@pytest.mark.full
def test_start_hooks_keep_none_of_djangos_connections(dev, tmp_path):
    project = django_shop(tmp_path, dev.url)
    (tmp_path / "extra.py").write_text("""if True:
        import tribe_sdk as tribe
        from asgiref.sync import sync_to_async
        from django.db import connections

        used = []

        @tribe.on_worker_start
        def query():
            used.append(connections["default"])
            used[-1].ensure_connection()

        tribe.on_worker_start(sync_to_async(query))

        @tribe.job(keep_result=True)
        async def find_open():
            return [each.connection is not None for each in used]""")

    with project.start("manage.py", "tribe_worker", "extra", "--processes=1"):
        assert wait_for_end(tribe.enqueue("find_open"))["result"] == [False, False]


@pytest.mark.parametrize("decorator", [tribe.on_worker_start, tribe.on_worker_stop])
def test_a_hook_that_could_not_run_is_refused(decorator):
    with pytest.raises(TypeError, match="needs no arguments"):
        decorator(lambda sender, **_: None)
    with pytest.raises(TypeError, match="no generator"):
        decorator(lambda: (yield))
