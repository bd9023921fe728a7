"""Runs outbox_contract.py on the default database, in `manage.py shell`."""
import os

from django.db import connection, transaction
from outbox_contract import CHECKS, Queue
from tribe_sdk import django as on_commit
from tribe_sdk.django._outbox import outbox_of


class Application:
    transaction = staticmethod(transaction.atomic)
    add = staticmethod(on_commit.enqueue_on_commit)
    notify = staticmethod(on_commit.notify_on_commit)
    cancel = staticmethod(on_commit.cancel_on_commit)
    invalidate = staticmethod(on_commit.invalidate_on_commit)
    table = outbox_of("default")
    name = connection.vendor
    quote = connection.ops.quote_name("key")[0]
    url = os.environ["TRIBE_URL"]

    def sql(self, text):
        with connection.cursor() as cursor:
            cursor.execute(text)
            return cursor.fetchall() if cursor.description else []

    write = sql


for check in CHECKS:
    check(Application(), Queue())
print(f"{len(CHECKS)} checks have passed on {connection.vendor}")
