"""`worker --reload`, also through Django's `tribe_worker`."""
import os
import time

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import wait_for_end
from python_frameworks import django_shop
from tribe_sdk._worker.source_files import SourceWatch
from waiting import wait_until

JOBS = """
import os
import tribe_sdk as tribe
from shop import words
from waiting import wait_until

@tribe.job(keep_result=True, max_attempts=1)
def speak(gate: str = "") -> str:
    wait_until(lambda: not gate or os.path.exists(gate), "the gate is open", 120)
    return words.WORD

@tribe.job(keep_result=True, max_attempts=1)
def speak_lazily() -> str:
    import lazy
    return lazy.WORD
"""


def result_of(type: str) -> str:
    return wait_for_end(tribe.enqueue(type, max_attempts=1)).get("result")


def wait_for_failures(output, count: int) -> None:
    wait_until(lambda: output().count("waiting for an edit") >= count, "the import has failed", 60)


@pytest.fixture
def words(tmp_path):
    (tmp_path / "edited.py").write_text(JOBS)
    (tmp_path / "lazy.py").write_text("WORD = 'one'")
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop/words.py").write_text("WORD = 'one'")
    return tmp_path / "shop/words.py"


def test_the_next_job_after_an_edit_runs_the_new_code_and_a_running_one_finishes(dev, start_worker, tmp_path, words):
    worker = start_worker(dev.url, "edited", "--reload", PYTHONDONTWRITEBYTECODE="")
    running = tribe.enqueue("speak", {"gate": "open"})
    wait_until(lambda: tribe.get_job(running)["state"] == "leased", "the job runs", 60)
    assert result_of("speak") == "one"

    # With the same size and second, Python would take the old bytecode for current.
    earlier = words.stat().st_mtime_ns
    words.write_text("WORD = 'two'")
    os.utime(words, ns=(earlier, earlier ^ 1))
    assert result_of("speak") == "two"
    (tmp_path / "open").touch()
    assert wait_for_end(running)["result"] == "one"

    assert result_of("speak_lazily") == "one"
    (tmp_path / "lazy.py").write_text("WORD = 'two'")
    assert result_of("speak_lazily") == "two"
    assert worker.stop() == 0


def test_a_failed_import_waits_for_the_next_edit(dev, start_worker, tmp_path, words):
    words.write_text("WORD = ")
    worker = start_worker(dev.url, "edited", "--reload", "--processes=1")
    wait_for_failures(worker.log, 1)
    assert "SyntaxError" in worker.log()
    words.write_text("WORD = 'one'")
    assert result_of("speak") == "one"

    words.write_text("from shop.missing import WORD")
    waiting = tribe.enqueue("speak", max_attempts=1)
    wait_for_failures(worker.log, 2)
    (tmp_path / "shop/missing.py").write_text("WORD = 'found'")
    assert wait_for_end(waiting)["result"] == "found"

    failure_count = worker.log().count("waiting for an edit")
    (tmp_path / "edited.py").write_text("")
    wait_for_failures(worker.log, failure_count + 1)
    assert worker.stop() == 0


def test_an_edit_during_the_import_counts_once_and_a_time_in_the_future_does_not(tmp_path):
    edited, skewed = tmp_path / "edited.py", tmp_path / "skewed.py"
    edited.touch()
    skewed.touch()
    os.utime(skewed, (time.time() + 3600,) * 2)

    watch = SourceWatch()
    for changes in ([str(edited)], []):
        watch.add_files([str(edited), str(skewed)], started_at=time.time() - 60)
        assert watch.find_changes() == changes


def test_a_new_package_counts_as_an_edit_and_another_folder_does_not(tmp_path):
    (tmp_path / "jobs.py").touch()
    watch = SourceWatch()
    watch.add_files([str(tmp_path / "jobs.py")], started_at=time.time() + 60)

    (tmp_path / "billing").mkdir()
    assert watch.find_changes() == []
    (tmp_path / "billing/__init__.py").touch()
    assert watch.find_changes() == [str(tmp_path / "billing/__init__.py")]


@pytest.mark.full
def test_djangos_worker_reloads_and_has_schedules_and_hooks(dev, tmp_path):
    project = django_shop(tmp_path, dev.url)
    settings = tmp_path / "mysite/settings.py"
    source = settings.read_text()
    settings.write_text(source + "WORD = 'one'")
    (tmp_path / "extra.py").write_text("""if True:
        import tribe_sdk as tribe
        from django.conf import settings

        words = []
        tribe.on_worker_start(lambda: words.append(settings.WORD))
        tribe.job(name="say", keep_result=True, cron="@yearly")(lambda: words[0])""")

    with project.start("manage.py", "tribe_worker", "extra", "--reload", "--processes=1") as worker:
        assert result_of("say") == "one"
        settings.write_text(source + "WORD = ")
        wait_for_failures(worker.output, 1)
        settings.write_text(source + "WORD = 'two'")
        assert result_of("say") == "two"
    assert dev.get("/v1/queues/default/schedules/job-say")["cron"] == "@yearly"
