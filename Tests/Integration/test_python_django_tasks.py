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
        from waiting import wait_until

        raises = TestCase().assertRaisesRegex

        def ended(result):
            return wait_until(lambda: result.refresh() or (result.is_finished and result), "the task has ended", 60)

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
    for alias in ("default", "other"):
        shop.run("manage.py", "migrate", "--database", alias)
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
            wait_until(lambda: signals_of(result) == ["RUNNING", "FAILED"], f"{each.name} has sent its signals", 60)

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
        for options in [
            {"retries": 3}, {"unique": "all"}, {"timeout": "soon"}, {"wait_for_commit": "no"},
            {"tags": ["tour:{id}"]}, {"limit": {"key": "tenant:{tenant}", "concurrency": 1}},
        ]:
            with raises(ImproperlyConfigured, "The OPTIONS of the task backend 'other'"):
                Backend("other", {"OPTIONS": options})
    """)


def test_a_result_that_is_too_large_raises_when_it_is_read(shop):
    shop.shell(PREAMBLE + """
        assert len(ended(pad.enqueue(80_000)).return_value) == 80_000
        result = ended(pad.enqueue(1_100_000))
        assert result.status == "SUCCESSFUL"
        with raises(tribe.ResultDropped, "the limit is 1048576"):
            result.return_value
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


def test_a_task_has_options_of_its_own(shop):
    shop.shell(PREAMBLE + """
        import pickle
        from django.tasks import task
        from django.tasks.exceptions import InvalidTask

        first, same, other = (index_tour.enqueue(number) for number in (7, 7, 8))
        job = tribe.get_job(first.id)
        assert first.id == same.id != other.id
        assert (job["maxAttempts"], job["tags"], "startBy" in job) == (5, ["tour:7"], True), job
        assert pickle.loads(pickle.dumps(index_tour)) in {index_tour}
        assert ended(hang_briefly.enqueue()).errors[0].exception_class is TimeoutError

        def ticks():
            return list(tribe.list_jobs(type=tick.module_path, state="completed"))

        ticked = tick.get_result(wait_until(ticks, "the schedule has run", 60)[0]["id"])
        assert (ticked.return_value, ticks()[0]["maxAttempts"]) == ("tock", 2)

        def needs_argument(id): ...

        for options, words in [
            ({"cron": "@daily"}, "needs a default"), ({"time_zone": "UTC"}, "needs cron"),
            ({"expires_in": "soon"}, "not a time span"), ({"wait_for_commit": 0}, "True or False"),
            ({"unique": "tour:{tour}"}, "none of the parameters: id"),
            ({"limit": {"key": "k", "concurrency": 1, "cost": lambda tour: 1}}, "not a parameter"),
        ]:
            with raises(InvalidTask, words):
                task(**options)(needs_argument)
    """)


TRANSACTIONS = PREAMBLE + """
        import contextlib
        import os
        from django.db import transaction
        from django.tasks.exceptions import TaskResultDoesNotExist
        from tribe_sdk import testing
        from tribe_sdk.django.models import OutboxRow

        unserved = echo.using(backend="patient", queue_name="held", priority=100)

        def state_of(result):
            return tribe.get_job(result.id)["state"]
"""


def test_a_task_exists_exactly_if_its_transaction_commits(shop):
    shop.shell(TRANSACTIONS + """
        with transaction.atomic():
            with transaction.atomic("other"):
                served = echo.enqueue("served")
                later = unserved.using(run_after=timezone.now() + timedelta(hours=1)).enqueue()
            with contextlib.suppress(KeyError), transaction.atomic():
                rolled_back = unserved.enqueue()
                raise KeyError
            assert echo.get_result(served.id).status == "READY" and OutboxRow.objects.count() == 2
            assert state_of(unserved.using(backend="eager", queue_name="eager").enqueue()) == "ready"
            assert not list(tribe.list_jobs(queue="held"))

        assert ended(served).return_value == [["served"], {}]
        wait_until(lambda: signals_of(served) == ["RUNNING", "SUCCESSFUL"], "the signals have the task's id")
        (job,) = tribe.list_jobs(queue="held")
        assert (job["state"], job["priority"], job["maxAttempts"]) == ("scheduled", 9, 3)
        assert echo.get_result(job["id"]).id == echo.get_result(later.id).id == later.id
        for id in (rolled_back.id, f"{later.id}@nowhere"):
            with raises(TaskResultDoesNotExist, id):
                echo.get_result(id)
    """)


def test_a_capture_takes_only_the_tasks_of_commits(shop):
    shop.shell(TRANSACTIONS + """
        with testing.capture() as captured, transaction.atomic():
            unserved.enqueue()
            with contextlib.suppress(KeyError), transaction.atomic():
                unserved.enqueue()
                raise KeyError
        assert len(captured) == 1
    """)


def test_a_migration_can_enqueue_before_the_table_exists(dev_node, tmp_path):
    django_shop(tmp_path, dev_node.url, DJANGO_6_PYTHON).shell(TRANSACTIONS + """
        from django.core.management import call_command
        from django.db.models.signals import pre_migrate

        results = []
        def enqueue(**details):
            with transaction.atomic():
                results.append(echo.enqueue())

        call_command("migrate", "auth", verbosity=0)
        pre_migrate.connect(enqueue, sender=OutboxRow._meta.app_config)
        call_command("migrate", verbosity=0)
        assert echo.get_result(results[0].id).id == results[0].id and not OutboxRow.objects.count()
    """)


def test_a_transaction_needs_no_node_and_its_task_uses_the_open_database(shop):
    shop.shell(TRANSACTIONS + """
        tribe.configure(url=[])
        with transaction.atomic("other"):
            result = echo.enqueue()
            assert [OutboxRow.objects.using(alias).count() for alias in ("default", "other")] == [0, 1]
            parked = echo.enqueue()
            OutboxRow.objects.using("other").filter(key=parked.id).update(error="422 Invalid body")

        tribe.configure(url=os.environ["TRIBE_URL"])
        assert ended(result).status == "SUCCESSFUL"
        (error,) = ended(parked).errors
        assert (parked.status, error.exception_class) == ("FAILED", tribe.TribeError)
    """)


def test_a_task_follows_the_transaction_of_a_database_without_an_outbox_only_if_the_setting_says_so(shop):
    shop.shell(TRANSACTIONS + """
        from django.core.exceptions import ImproperlyConfigured
        from django.test import override_settings

        with override_settings(TRIBE_OUTBOXES=None):
            with raises(ImproperlyConfigured, "TRIBE_OUTBOXES"), transaction.atomic("other"):
                echo.enqueue()
        with override_settings(TRIBE_OUTBOXES=["default"]), transaction.atomic("other"):
            result = echo.enqueue()
            with raises(TaskResultDoesNotExist, ""):
                result.refresh()
        assert ended(result).status == "SUCCESSFUL"
    """)


def test_a_task_does_not_wait_for_the_commit_of_a_test_case(shop):
    (shop.folder / "test_tasks.py").write_text(textwrap.dedent(TRANSACTIONS + """
        import django.test

        class Tasks(django.test.TestCase):
            def test_it_is_ready(self):
                with transaction.atomic():
                    self.assertEqual(state_of(unserved.enqueue()), "ready")
    """))
    assert "Ran 1 test" in shop.run("manage.py", "test", "test_tasks")
