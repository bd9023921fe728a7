import os
import signal
import threading
from pathlib import Path

from django.contrib.auth.models import Group
from django.dispatch import receiver
from django.tasks import signals, task
from tribe_sdk import Discard, Retry, step


class SoldOut(Exception):
    pass


@task
def echo(*args, **kwargs):
    return [args, kwargs]


@task
def pad(length):
    return "x" * length


@task
async def count_groups():
    return await Group.objects.acount()


@task
def sell_out():
    raise SoldOut("no seat is left")


@task
async def fail_async():
    raise KeyError("seat")


@task
def return_object():
    return object()


class Refusal:
    status_code = 401

    def raise_for_status(self): ...


@task
def return_refusal():
    return Refusal()


@task
def ask_for_retry():
    raise Retry


@task
def crash():
    os.kill(os.getpid(), signal.SIGKILL)


@task(backend="hasty")
def hang():
    threading.Event().wait()


@task(timeout="100ms")
def hang_briefly():
    threading.Event().wait()


@task(backend="patient", max_attempts=5, unique={"key": "tour:{id}", "until": "1h"},
      tags=["tour:{id}"], expires_in="1h")
def index_tour(id): ...


@task(cron="@every 1s", max_attempts=2)
def tick(word="tock"):
    return word


@task(backend="patient", takes_context=True)
def succeed_at_third_attempt(context):
    if context.attempt < 3:
        raise SoldOut(context.attempt)
    return context.task_result.id


@task(backend="patient")
def give_up():
    raise Discard("for good")


@task
def wait_between_steps():
    step.wait_for("never", "10ms")
    return "woken"


@receiver([signals.task_enqueued, signals.task_started, signals.task_finished])
def write_signal_down(task_result, **_):
    """Also shows that a receiver may use the ORM."""
    Group.objects.count()
    with Path("signals").open("a") as file:
        file.write(f"{task_result.id} {task_result.status}\n")


@receiver(signals.task_finished)
def fail_in_receiver(**_):
    raise RuntimeError("a receiver has a bug")
