"""A Django shop on PostgreSQL, for `scripts/soak outbox` and the benchmarks. It is its own manage.py.

    outbox_shop.py sell LAST        sells up to that number, together with other processes, and rolls back every tenth
    outbox_shop.py time COUNT       prints the processor time of a sale, in µs
    outbox_shop.py stamp SECONDS    commits jobs for that long, and prints the monotonic time of each commit
    outbox_shop.py leave COUNT      leaves so many rows in the outbox, if TRIBE_URL is empty
    outbox_shop.py send             prints how many rows a relay sends in a second
    outbox_shop.py list             prints the numbers of the sales and those of the jobs
    outbox_shop.py reminders        prints each reminder's last round, and the state and notifications of each job
"""
import contextlib
import json
import os
import random
import sys
import time

import django
import tribe_sdk as tribe
from django.conf import settings
from django.core.management import call_command, execute_from_command_line
from django.db import connection, transaction
from tribe_sdk._connection import insist
from tribe_sdk._io import BLOCKING, finish
from tribe_sdk.django import cancel_on_commit, enqueue_on_commit, notify_on_commit

QUEUES = ("mail", "invoices", "stock")
"""No worker serves them, so that every job stays to be counted."""
WARM_UP_SALES = 200
REMINDER_QUEUE = "reminders"
"""No worker serves it either."""
REMINDER_COUNT = 7
"""Each is moved by many transactions, which lock its row."""
SALES_PER_MOVE = 3
STAMPS_MIN = 5
STAMP_PAUSE = (0.008, 0.014)
"""The shortest and the longest pause between two commits, in seconds."""


class RolledBack(Exception):
    pass


@tribe.job
def confirm(number: int) -> None: ...


@tribe.job(tags=["reminder:{id}"])
def remind(id: int, round: int) -> None: ...


def job_for(number: int) -> tribe.Prepared:
    return confirm.using(queue=QUEUES[number % len(QUEUES)]).prepare(number)


def sell(number: int) -> None:
    from django.contrib.auth.models import Group

    Group.objects.create(name=str(number))
    enqueue_on_commit(job_for(number))


def move_reminder(id: int) -> None:
    """Tells the job of the last round that it is moved, cancels it, and enqueues the next under the same tag."""
    with connection.cursor() as cursor:
        cursor.execute("UPDATE reminders SET round = round + 1 WHERE id = %s RETURNING round", [id])
        round = cursor.fetchone()[0]
    notify_on_commit(f"reminder:{id}", f"moved in {round}", queue=REMINDER_QUEUE)
    cancel_on_commit(f"reminder:{id}", queue=REMINDER_QUEUE)
    remind.using(queue=REMINDER_QUEUE).enqueue_on_commit(id, round)


def take_number() -> int:
    with connection.cursor() as cursor:
        cursor.execute("SELECT nextval('numbers')")
        return int(cursor.fetchone()[0])


def sell_until(last: int) -> None:
    while (number := take_number()) <= last:
        with contextlib.suppress(RolledBack), transaction.atomic():
            with contextlib.suppress(RolledBack), transaction.atomic():
                sell(number)
                if number % SALES_PER_MOVE == 0:
                    move_reminder(number % REMINDER_COUNT)
                if number % 20 == 10:
                    raise RolledBack
            if number % 20 == 0:
                raise RolledBack


def time_sales(count: int) -> None:
    began = 0.0
    for number in range(-WARM_UP_SALES, count):
        began = began if number else time.process_time()
        with transaction.atomic():
            sell(os.getpid() * 10**7 + number)
    print((time.process_time() - began) / count * 1e6)


def stamp_commits(seconds: float) -> None:
    stamps: list[float] = []
    end = time.monotonic() + seconds
    while len(stamps) < STAMPS_MIN or time.monotonic() < end:
        time.sleep(random.uniform(*STAMP_PAUSE))
        with transaction.atomic():
            # Callbacks run in order, so this one runs before the outbox sends the job.
            transaction.on_commit(lambda: stamps.append(time.monotonic()))
            enqueue_on_commit(confirm.prepare(len(stamps)))
    print(*stamps)


def leave_rows(count: int) -> None:
    with transaction.atomic():
        for number in range(count):
            enqueue_on_commit(job_for(number))


def time_relay() -> None:
    from tribe_sdk.django._outbox import outbox_of

    began = time.monotonic()
    print(outbox_of("default").flush().sent / (time.monotonic() - began))


def list_numbers() -> None:
    from django.contrib.auth.models import Group

    sales = [int(name) for name in Group.objects.values_list("name", flat=True)]
    print(json.dumps([sales, [job["payload"]["number"] for job in tribe.list_jobs(type="confirm")]]))


def list_reminders() -> None:
    with connection.cursor() as cursor:
        cursor.execute("SELECT id, round FROM reminders")
        last_rounds = cursor.fetchall()
    jobs = []
    for job in tribe.list_jobs(queue=REMINDER_QUEUE):
        steps = finish(insist(BLOCKING, "GET", f"/v1/jobs/{job['id']}/steps"))["steps"]
        jobs.append({**job["payload"], "state": job["state"], "notifications": [step["name"] for step in steps]})
    print(json.dumps([last_rounds, jobs]))


def main() -> None:
    database = {"ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1", "PORT": os.environ["POSTGRES_PORT"],
                "USER": "shop", "NAME": "postgres"}
    apps = ["django.contrib.contenttypes", "django.contrib.auth", "tribe_sdk.django"]
    settings.configure(DATABASES={"default": database}, INSTALLED_APPS=apps, SECRET_KEY="test")
    django.setup()

    match sys.argv[1:]:
        case ["migrate"]:
            call_command("migrate", verbosity=0)
            connection.cursor().execute("CREATE SEQUENCE numbers")
            connection.cursor().execute(
                f"CREATE TABLE reminders AS SELECT generate_series(0, {REMINDER_COUNT - 1}) AS id, 0 AS round")
        case ["sell", last]:
            sell_until(int(last))
        case ["time", count]:
            time_sales(int(count))
        case ["stamp", seconds]:
            stamp_commits(float(seconds))
        case ["leave", count]:
            leave_rows(int(count))
        case ["send"]:
            time_relay()
        case ["list"]:
            list_numbers()
        case ["reminders"]:
            list_reminders()
        case _:
            execute_from_command_line()


if __name__ == "__main__":
    main()
