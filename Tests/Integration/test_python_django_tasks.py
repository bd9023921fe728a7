"""The backend for django.tasks, on Django 6. The assertions run inside `manage.py shell`."""
import textwrap

import pytest
from python_client import *
from python_frameworks import DJANGO_6_PYTHON, django_shop, needs_django_6

pytestmark = [pytest.mark.full, needs_django_6]

PREAMBLE = """
        import asyncio
        from datetime import datetime, timedelta
        from pathlib import Path
        from unittest import TestCase

        import tribe_sdk as tribe
        from django.tasks import default_task_backend, task_backends
        from django.test import override_settings
        from django.utils import timezone
        from django_shop.declared_tasks import *
        from tribe_sdk._connection import insist
        from tribe_sdk._io import BLOCKING, finish

        raises = TestCase().assertRaisesRegex

        def ended(result):
            tribe.get_job(result.id, wait="60s")
            result.refresh()
            return result

        def signals_of(result):
            lines = Path("signals").read_text().splitlines()
            # The worker may be quicker than the signal of the enqueue.
            statuses = [line.split()[1] for line in lines if line.startswith(result.id)]
            statuses.remove("READY")
            return statuses

        def post(path, content):
            return finish(insist(BLOCKING, "POST", path, content))
"""


@pytest.fixture(scope="module")
def shop(tmp_path_factory, dev_node):
    shop = django_shop(tmp_path_factory.mktemp("shop"), dev_node.url, DJANGO_6_PYTHON)
    shop.run("manage.py", "migrate")
    with shop.start("manage.py", "tribe_worker", "--processes", "1"):
        yield shop


def test_a_task_runs_and_its_result_comes_back(shop):
    shop.shell(PREAMBLE + """
        values = ["$date:text", 2**70, {"a": ["$set:", None]}, "Zoë"]
        result = echo.enqueue(*values, self_service=True)
        assert (result.status, result.args, result.attempts) == ("READY", values, 0)
        assert ended(result).return_value == [values, {"self_service": True}], result.return_value
        assert result.enqueued_at <= result.started_at == result.last_attempted_at <= result.finished_at
        assert (result.attempts, result.errors) == (1, [])
        assert signals_of(result) == ["RUNNING", "SUCCESSFUL"]
        assert echo.get_result(result.id).args == values

        counted = ended(asyncio.run(count_groups.aenqueue()))
        assert asyncio.run(count_groups.aget_result(counted.id)).return_value == 0
        assert signals_of(counted) == ["RUNNING", "SUCCESSFUL"]

        assert ended(echo.using(queue_name="mail").enqueue()).status == "SUCCESSFUL"
        assert ended(echo.enqueue("x" * 70_000)).return_value is None

        woken = ended(wait_between_steps.enqueue())
        assert (woken.return_value, woken.attempts) == ("woken", 1), woken
        assert signals_of(woken) == ["RUNNING", "RUNNING", "SUCCESSFUL"]
    """)


def test_a_failure_has_an_exception_class(shop):
    shop.shell(PREAMBLE + """
        from tribe_sdk.django.backend import WorkerLost

        kinds = {sell_out: SoldOut, fail_async: KeyError, return_object: TypeError, hang: TimeoutError,
                 give_up: tribe.Discard, crash: WorkerLost, return_refusal: tribe.FailedResponse,
                 ask_for_retry: tribe.Retry}
        for each, kind in kinds.items():
            result = ended(each.enqueue())
            assert (result.status, result.attempts) == ("FAILED", 1), result
            assert [error.exception_class for error in result.errors] == [kind], result
            assert result.errors[0].traceback
            assert signals_of(result) == (["RUNNING"] if each is crash else ["RUNNING", "FAILED"]), each

        result = ended(succeed_at_third_attempt.enqueue())
        assert (result.return_value, result.attempts, len(result.errors)) == (result.id, 3, 2), result
        assert signals_of(result) == ["RUNNING"] * 3 + ["SUCCESSFUL"]
    """)


def test_priorities_delays_and_releases(shop):
    shop.shell(PREAMBLE + """
        unserved = echo.using(backend="patient", queue_name="unserved")
        ranks = {-100: 0, -21: 3, -20: 4, -1: 4, 0: 5, 1: 6, 25: 6, 26: 7, 100: 9}
        for priority, rank in ranks.items():
            result = unserved.using(priority=priority).enqueue()
            assert tribe.get_job(result.id)["priority"] == rank
            assert unserved.get_result(result.id).task == unserved.using(priority=priority)

        (leased,) = post("/v1/queues/unserved/lease", {"worker": "first"})["jobs"]
        result.refresh()
        assert (result.status, result.worker_ids) == ("RUNNING", ["first"])
        post(f"/v1/jobs/{result.id}/release", {"token": leased["token"]})
        result.refresh()
        assert (result.status, result.attempts, result.started_at) == ("READY", 0, None), result

        for has_zones in (True, False):
            with override_settings(USE_TZ=has_zones, TIME_ZONE="Asia/Tokyo"):
                later = timezone.now().replace(microsecond=0) + timedelta(hours=1)
                result = echo.get_result(echo.using(run_after=later).enqueue().id)
                assert (result.status, result.task.run_after) == ("READY", later)
                assert datetime.fromisoformat(tribe.get_job(result.id)["runAt"]) == later.astimezone()
                assert result.enqueued_at < later
        tribe.cancel_job(result.id)
        assert ended(result).status == "FAILED"
    """)


def test_bad_input_is_refused(shop):
    shop.shell(PREAMBLE + """
        from django.core.exceptions import ImproperlyConfigured
        from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist
        from tribe_sdk.django.backend import Backend

        foreign = tribe.enqueue("os.getpid", {"args": []})
        for id in ("", "a/b?c", "0" * 16, foreign):
            with TestCase().assertRaises(TaskResultDoesNotExist):
                default_task_backend.get_result(id)
        ended(echo.enqueue())
        assert tribe.get_job(foreign)["attempts"] == []

        for value in (object(), float("nan")):
            with raises(TypeError, "Unsupported type|JSON has no nan"):
                echo.enqueue(value)
        with raises(InvalidTask, "nowhere"):
            echo.using(queue_name="nowhere")
        for options in ({"retries": 3}, {"unique": "all"}, {"timeout": "soon"}, {"wait_for_commit": "no"}):
            with raises(ImproperlyConfigured, "The OPTIONS of the task backend 'other'"):
                Backend("other", {"OPTIONS": options})
    """)


def test_a_result_is_found_before_its_task_is_imported(shop):
    shop.shell("""
        import sys
        import tribe_sdk as tribe
        from django.tasks import default_task_backend

        assert "django_shop.declared_tasks" not in sys.modules
        id = tribe.enqueue("django_shop.declared_tasks.echo", {"args": [1]})
        tribe.get_job(id, wait="60s")
        assert default_task_backend.get_result(id).return_value == [[1], {}]
    """)


TRANSACTIONS = PREAMBLE + """
        import contextlib
        from django.db import transaction
        from tribe_sdk import testing

        unserved = echo.using(backend="patient", queue_name="held", priority=100)

        def state_of(result):
            return tribe.get_job(result.id)["state"]

        def seconds_until(result):
            return (datetime.fromisoformat(tribe.get_job(result.id)["runAt"]) - timezone.now()).total_seconds()
"""


def test_a_task_waits_for_the_commits_of_all_open_transactions(shop):
    output = shop.shell(TRANSACTIONS + """
        with transaction.atomic():
            with transaction.atomic("other"):
                held = unserved.enqueue()
                past = unserved.using(run_after=timezone.now() - timedelta(hours=1)).enqueue()
                soon = unserved.using(run_after=timezone.now() + timedelta(seconds=50)).enqueue()
                later = unserved.using(run_after=timezone.now() + timedelta(hours=1)).enqueue()
            with contextlib.suppress(KeyError), transaction.atomic():
                rolled_back = unserved.enqueue()
                raise KeyError
            served = echo.enqueue()
            assert [state_of(each) for each in (held, past, served)] == ["scheduled"] * 3
            assert state_of(unserved.using(backend="eager").enqueue()) == "ready"
            with testing.capture() as captured:
                unserved.enqueue()
            assert "delay" not in captured[0].body()

        assert [state_of(each) for each in (held, past, soon, later, rolled_back)] == ["ready"] * 2 + ["scheduled"] * 3
        assert [tribe.get_job(held.id)[name] for name in ("priority", "maxAttempts")] == [9, 3]
        assert 0 < seconds_until(rolled_back) <= 60 and 3000 < seconds_until(later)
        assert datetime.fromisoformat(tribe.get_job(soon.id)["runAt"]) > soon.task.run_after + timedelta(seconds=9)
        assert (ended(served).status, served.attempts) == ("SUCCESSFUL", 1)
    """)
    assert output == ""


def test_a_commit_restarts_no_task_that_has_run_and_an_outage_is_only_logged(shop):
    output = shop.shell(TRANSACTIONS + """
        with transaction.atomic():
            dead, retrying = sell_out.enqueue(), unserved.using(queue_name="early").enqueue()
            for each in (dead, retrying):
                tribe.retry_job(each.id)
            assert ended(dead).status == "FAILED"
            (leased,) = post("/v1/queues/early/lease", {})["jobs"]
            post(f"/v1/jobs/{retrying.id}/fail", {"token": leased["token"], "retryIn": "1h"})
        assert (state_of(dead), ended(dead).attempts, state_of(retrying)) == ("dead", 1, "retrying")

        with transaction.atomic():
            unserved.enqueue()
            transaction.on_commit(lambda: print("the next callback has run"))
            tribe.configure(url=[])
    """)
    assert output.count("has run before its transaction was committed") == 2
    assert "may start up to a minute late" in output
    assert "the next callback has run" in output


def test_an_outage_ends_the_tries_of_one_commit_only(shop):
    output = shop.shell(TRANSACTIONS + """
        import os

        with transaction.atomic():
            tribe_url = os.environ["TRIBE_URL"]
            transaction.on_commit(lambda: tribe.configure(url=[]))
            held = [unserved.enqueue() for _ in range(3)]
            transaction.on_commit(lambda: tribe.configure(url=tribe_url))
            held.append(unserved.enqueue())
        with transaction.atomic():
            later = unserved.enqueue()
        assert [state_of(each) for each in (*held, later)] == ["scheduled"] * 4 + ["ready"]
    """)
    assert output.count("may start up to a minute late") == 1


def test_a_task_does_not_wait_for_the_commit_of_a_test_case(shop):
    (shop.folder / "test_tasks.py").write_text(textwrap.dedent(TRANSACTIONS + """
        import django.test

        class Tasks(django.test.TestCase):
            def test_it_is_ready(self):
                with transaction.atomic():
                    self.assertEqual(state_of(unserved.enqueue()), "ready")
    """))
    assert "Ran 1 test" in shop.run("manage.py", "test", "test_tasks")
