import asyncio
import threading

import tribe_sdk as tribe
from asgiref.sync import sync_to_async
from django.contrib.auth.models import Group
from django.db import connection, transaction
from tribe_sdk import step

_both_threads = threading.Barrier(2, timeout=30)


@tribe.job
def note(text: str) -> None:
    pass


@tribe.job(keep_result=True)
def add_group(name: str) -> int:
    """Returns the id of its connection's process."""
    Group.objects.create(name=name)
    return connection.connection.info.backend_pid


@tribe.job(keep_result=True)
async def add_group_async(name: str) -> str:
    return (await Group.objects.acreate(name=name)).name


@tribe.job(max_attempts=1)
async def meet_on_thread() -> None:
    await sync_to_async(_both_threads.wait)()


@tribe.job
def step_in_transaction(name: str) -> None:
    with transaction.atomic():
        step.run("add", add_group.function, name)


@tribe.job
def transaction_in_step(name: str) -> None:
    step.run("add", transaction.atomic(add_group.function), name)
    step.wait_for("never", "10ms")


@tribe.job(timeout="1s", max_attempts=1)
async def hang_with_connection() -> None:
    await Group.objects.acount()
    await asyncio.Event().wait()
