"""tribe_sdk.django on Django 5.2 and a real PostgreSQL: enqueueing on commit, and `manage.py tribe_worker`."""
import json
import re

import pytest
import tribe_sdk as tribe
from postgres import Postgres
from python_client import *
from python_client import wait_for_end
from python_frameworks import django_shop, queued_notes
from servers import free_port
from waiting import wait_until

pytestmark = pytest.mark.full

WORKER = ("manage.py", "tribe_worker", "--processes", "1")
PREAMBLE = """
        import contextlib
        from django.contrib.auth.models import Group
        from django.db import IntegrityError, connection, transaction
        from django_shop.jobs import note
        from tribe_sdk import list_jobs
        from tribe_sdk._outbox import table
        from tribe_sdk.django import enqueue_on_commit

        table.TRY_SECONDS = 30  # For a busy machine.

        def add(text, using=None):
            enqueue_on_commit(note.using(queue="commits").prepare(text), using)
"""


@pytest.fixture(scope="module")
def database():
    with Postgres() as server:
        yield server


@pytest.fixture(scope="module")
def shop(tmp_path_factory, dev_node, database):
    shop = django_shop(tmp_path_factory.mktemp("shop"), dev_node.url, POSTGRES_PORT=str(database.port))
    for alias in ("default", "other"):
        shop.run("manage.py", "migrate", "--database", alias)
    return shop


def run_job(type, queue="default", **payload):
    return wait_for_end(tribe.enqueue(type, payload, queue=queue, max_attempts=1))


def test_only_committed_transactions_and_savepoints_enqueue(dev, shop):
    shop.shell(PREAMBLE + """
        with transaction.atomic():
            add("outer")
            with transaction.atomic():
                add("released")
            with contextlib.suppress(KeyError), transaction.atomic():
                with transaction.atomic():
                    add("released inside a savepoint that is rolled back")
                raise KeyError
            assert not list(list_jobs(queue="commits"))

        with contextlib.suppress(KeyError), transaction.atomic():
            add("rolled back")
            raise KeyError

        with contextlib.suppress(IntegrityError), transaction.atomic():
            # The foreign key is checked only by the commit.
            Group.permissions.through.objects.create(group_id=10**6, permission_id=10**6)
            add("refused at its commit")

        with transaction.atomic():
            with transaction.atomic("other"):
                add("other database", "other")
            transaction.set_rollback(True)

        add("outside any transaction")
    """)
    assert queued_notes("commits") == ["outer", "released", "other database", "outside any transaction"]


def test_a_worker_sends_what_an_outage_has_left_in_each_database(dev, shop, database):
    output = shop.shell(PREAMBLE.replace('"commits"', '"outage"') + """
        with transaction.atomic():
            Group.objects.create(name="outage")
            add("default")
            transaction.on_commit(lambda: print("the next callback has run"))
        add("other", "other")
        try:
            enqueue_on_commit(note)
        except TypeError as error:
            print(error)
    """, TRIBE_URL=f"http://127.0.0.1:{free_port()}")
    assert "jobs wait in the outbox of postgres" in output
    assert "the next callback has run" in output
    assert "enqueue_on_commit takes a prepared job" in output
    assert "outage" in database.query("SELECT name FROM auth_group")

    with shop.start("manage.py", "tribe_worker", "--processes", "3") as worker:
        wait_until(lambda: sorted(queued_notes("outage")) == ["default", "other"], "both jobs are sent", 60)
        wait_until(lambda: database.count_clients() == 1, "one process relays, and leaves the replica alone")
        assert "WARNING" not in worker.output()


def test_a_second_outbox_that_is_not_in_the_setting_is_named_and_left_alone(dev, shop):
    unlisted = PREAMBLE.replace('"commits"', '"unlisted"')
    shop.shell(unlisted + '        add("left before", "other")', TRIBE_URL="")
    output = shop.shell(unlisted + """
        from unittest import TestCase
        from django.core.management import call_command

        for call in (lambda: add("named", "other"), transaction.atomic("other")(lambda: add("implied")),
                     lambda: call_command("tribe_outbox", "send", "--database", "other")):
            with TestCase().assertRaisesRegex(Exception, r"TRIBE_OUTBOXES = ..default., .other.."):
                call()
        with transaction.atomic(), transaction.atomic("other"):
            add("both are open")
        print("all have raised")
    """, OUTBOXES="null")
    assert "all have raised" in output

    with shop.start(*WORKER, OUTBOXES="null") as worker:
        wait_until(lambda: "'other' has the table tribe_outbox" in worker.output(), "the worker warns", 60)
        assert run_job("note", text="it works")["state"] == "completed"
    assert "Sent: 1" in shop.run("manage.py", "tribe_outbox", "send", "--database", "other")
    assert queued_notes("unlisted") == ["both are open", "left before"]


def test_a_database_that_the_setting_leaves_out_enqueues_after_its_commit(dev, shop):
    shop.shell(PREAMBLE.replace('"commits"', '"without"') + """
        from django.db import connections
        from tribe_sdk.django import cancel_on_commit

        note.using(queue="without", tags=["t"]).enqueue("outside")
        with transaction.atomic("other"):
            add("committed")
            cancel_on_commit("t", queue="without")
            assert [job["state"] for job in list_jobs(queue="without")] == ["ready"]
        with transaction.atomic("other"):
            add("rolled back")
            transaction.set_rollback(True, "other")
        add("at once")
        assert not table.outboxes and connection.connection is None

        connections.settings["replica"]["TEST"]["MIRROR"] = "default"
        with transaction.atomic("replica"):
            note.using(queue="without").enqueue("beside a replica")
    """, OUTBOXES="[]")
    assert queued_notes("without") == ["outside", "committed", "at once", "beside a replica"]
    assert [job["payload"]["text"] for job in tribe.list_jobs(queue="without", state="cancelled")] == ["outside"]


@pytest.mark.parametrize(("setting", "error"), [('"default"', "is a list of aliases"), ('["x"]', "not in DATABASES")])
def test_a_wrong_list_of_outboxes_fails_the_start(shop, setting, error):
    assert error in shop.run("manage.py", "check", code=1, OUTBOXES=setting)


def test_an_operator_lists_retries_and_drops_rows(dev, shop, database):
    shop.shell(PREAMBLE.replace('"commits"', '"parked"') + "        for text in 'abc': add(text)", TRIBE_URL="")
    first, second, third = database.query("SELECT seq FROM tribe_outbox ORDER BY seq")
    database.query(f"UPDATE tribe_outbox SET body = body || '!' WHERE seq < {third}")

    output = shop.shell(f"""
        from unittest import TestCase
        from django.core.management import CommandError, call_command
        from tribe_sdk.django.models import OutboxRow

        def run(*words, error=None):
            if not error:
                return call_command("tribe_outbox", *words)
            with TestCase().assertRaisesRegex(CommandError, error):
                run(*words)

        run("send")
        run()
        run("retry", "--parked", error="refused 2 of the rows again")
        run("drop", error="either the numbers")
        run("drop", "{first}", "{third}", error="no row {third}, so nothing")
        run("drop", "{first}")
        OutboxRow.objects.update(body=OutboxRow.objects.get().body.rstrip("!"))
        run("retry", "{second}")
    """)
    assert f"row {first} of the outbox of postgres is parked" in output
    assert re.search(rf"Sent: 1\nParked: 2\n +{first} .* 400 .*\n +{second} .*\nWaiting: 0\n", output)
    assert output.endswith("Dropped: 1\nSent: 1\n")
    assert queued_notes("parked") == ["c", "b"]


def test_a_row_in_a_cache_key_warns_also_behind_a_lazy_object(shop):
    output = shop.shell("""
        import tribe_sdk as tribe
        from django.contrib.auth.models import User
        from django.utils.functional import SimpleLazyObject

        tribe.cached("cart:{user}")(lambda user: 0)(SimpleLazyObject(lambda: User(username="ada")))
    """, TRIBE_URL="")
    assert "{user} in 'cart:{user}' holds a database row" in output


def test_an_application_can_test_its_jobs_in_a_test_case(shop):
    assert "No changes detected" in shop.run("manage.py", "makemigrations", "--check")
    assert "Ran 5 tests" in shop.run("manage.py", "test", "django_shop", TRIBE_URL="")


def test_the_worker_minds_transactions_threads_and_connections(dev, shop, database):
    with shop.start(*WORKER, "--concurrency", "2") as worker:
        assert run_job("transaction_in_step", name="inside")["state"] == "completed"
        dead = wait_for_end(tribe.enqueue("step_in_transaction", {"name": "around"}))
        assert (dead["state"], dead["attempt"]) == ("dead", 1)
        assert "is inside atomic()" in dead["attempts"][0]["error"]["message"]
        assert database.query("SELECT name FROM auth_group WHERE name IN ('inside', 'around')") == ["inside"]

        pair = [tribe.enqueue("meet_on_thread", max_attempts=1) for _ in range(2)]
        assert [wait_for_end(id)["state"] for id in pair] == ["completed"] * 2
        assert run_job("add_group_async", name="async")["result"] == "async"
        assert run_job("hang_with_connection")["attempts"][0]["error"]["class"] == "TimeoutError"
        wait_until(lambda: database.count_clients() == 1, "only the relay's connection is left")
        assert worker.stop() == 0


@pytest.mark.parametrize(("options", "first_state"), [
    ({}, "completed"),
    ({"CONN_MAX_AGE": None, "CONN_HEALTH_CHECKS": True}, "completed"),
    ({"CONN_MAX_AGE": None}, "dead"),
], ids=["default", "checked", "unchecked"])
def test_a_worker_outlives_a_restart_of_postgresql(dev, shop, database, key, options, first_state):
    with shop.start(*WORKER, DATABASE_OPTIONS=json.dumps(options)):
        before = [run_job("add_group", name=f"{key} {number}")["result"] for number in range(2)]
        assert (before[0] == before[1]) == ("CONN_MAX_AGE" in options)

        database.stop()
        try:
            assert run_job("add_group_async", name=f"{key} down")["state"] == "dead"
        finally:
            database.start()
        assert run_job("add_group", name=f"{key} first")["state"] == first_state
        assert run_job("add_group", name=f"{key} second")["state"] == "completed"
        assert run_job("add_group_async", name=f"{key} async")["state"] == "completed"


def test_the_command_passes_on_its_flags_modules_settings_and_import_path(dev, shop, tmp_path):
    (tmp_path / "other_settings.py").write_text(
        f"from mysite.settings import *\nimport tribe_sdk\ntribe_sdk.configure(url='{dev.url}')\nSHOP = 'other'\n")
    (tmp_path / "reports.py").write_text(
        "import os, tribe_sdk\nfrom django.conf import settings\n"
        "@tribe_sdk.job(keep_result=True)\ndef report(): return [settings.SHOP, os.getpid()]\n")
    flags = ["--settings", "other_settings", "--pythonpath", str(tmp_path), "--queue", "reports", "--max-jobs", "1"]

    with shop.start(*WORKER, "reports", *flags, "--lease", "0.5m", TRIBE_URL=""):
        first, second = [run_job("report", "reports")["result"] for _ in range(2)]
    assert first[0] == second[0] == "other"
    assert first[1] != second[1]


def test_the_command_refuses_bad_flags_and_modules(shop):
    assert "expected a number from 1 to 1000" in shop.run("manage.py", "tribe_worker", "--processes", "0", code=2)
    assert "There is no module 'nowhere'" in shop.run(*WORKER, "nowhere", code=1)
