"""The handlers that the tests of the Python worker run. Each writes what it does into the file that NOTES names."""
import asyncio
import contextlib
import ctypes
import logging
import multiprocessing
import os
import signal
import subprocess
import sys
import threading
import time
import uuid
from pathlib import Path

import tribe_sdk as tribe
from tribe_sdk import step
from waiting import wait_until


def note(*words):
    with open(os.environ["NOTES"], "a") as notes:
        notes.write(" ".join(map(str, words)) + "\n")


def wait_for_file(name):
    wait_until(Path(name).exists, f"the test writes {name}", 120)


@tribe.job(keep_result=True)
def identify(label=""):
    note("ran", label)
    return os.getpid()


@tribe.job(keep_result=True)
def wait_for_go():
    note("waiting", tribe.current_job().id, os.getpid())
    wait_for_file("go")
    return os.getpid()


@tribe.job(keep_result=True)
def report_progress():
    job = tribe.current_job()
    for done in range(41):
        job.progress({"done": done})
    wait_for_file("go")
    for done in range(41, 101):
        job.progress({"done": done})
    return job.enqueued_at


@tribe.job
def report_for_ever():
    logging.getLogger("shop").warning("odd row")
    note("reporting", os.getpid())
    try:
        while True:
            tribe.current_job().progress(time.monotonic())
            threading.Event().wait(0.05)
    finally:
        note("unwound")


@tribe.job(keep_result=True)
async def wait_for_go_async():
    return await asyncio.to_thread(wait_for_go)


@tribe.job(timeout=1)
def hang():
    note("subprocess", subprocess.Popen([sys.executable, "-c", "import signal; signal.pause()"]).pid)
    try:
        step.run("forever", threading.Event().wait)
    finally:
        note("unwound")


@tribe.job(timeout=1)
async def hang_async():
    try:
        await asyncio.Event().wait()
    finally:
        note("unwound")


@tribe.job(timeout=1)
async def hang_in_a_subprocess():
    process = await asyncio.create_subprocess_exec("sleep", "60")
    note("started", os.getpid(), process.pid)
    await process.wait()


@tribe.job(timeout=1)
def hold_the_gil():
    sum(range(10**15))


@tribe.job
def hold_the_gil_for(seconds: float):
    note("holding", os.getpid())
    ctypes.PyDLL(None).poll(None, 0, int(seconds * 1000))


@tribe.job
def crash():
    os.kill(os.getpid(), signal.SIGKILL)


@tribe.job
async def exit_in_a_task():
    async def leave():
        sys.exit(3)

    await asyncio.create_task(leave())


@tribe.job(keep_result=True)
def use_forks():
    if not (child := os.fork()):
        sys.exit(7)
    with multiprocessing.get_context("fork").Pool(2) as pool:
        pool.apply_async(wait_for_ever)
        return [pool.map(abs, [-1, -2]), os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])]


def wait_for_ever():
    threading.Event().wait()


@tribe.job(keep_result=True)
def nest(depth: int):
    result = []
    for _ in range(depth):
        result = [result]
    return result


class TooManyRequests(Exception):
    status_code = 429

    def __init__(self):
        self.headers = {"Retry-After": "2"}


@tribe.job
def meet_a_rate_limit():
    note("limited", time.monotonic())
    raise TooManyRequests


@tribe.job
def one_step():
    step.run("only", note, "only")


@tribe.job
def two_steps():
    job = tribe.current_job()
    step.run("first", lambda: [note("waiting"), wait_until(lambda: job.is_worker_ending, "the worker ends", 120)])
    step.run("second", note, "second")


@tribe.job(queue="turns")
def take_a_turn():
    note("ran turns")


def perform_step() -> str:
    execution = uuid.uuid4().hex
    note("step", tribe.current_job().key, execution)
    if tribe.current_job().key.endswith(os.environ.get("HANG_IN", "no step")):
        Path("hanging").touch()
        threading.Event().wait()
    threading.Event().wait(0.02)
    return execution


@tribe.job(backoff={"base": "100ms", "max": "1s"})
async def child():
    await step.arun("work", asyncio.to_thread, perform_step)


@tribe.job(backoff={"base": "100ms", "max": "1s"}, keep_result=True)
def workflow():
    step.run("charge", perform_step)
    step.run("confirm", perform_step)
    with contextlib.suppress(tribe.StepFailed):
        step.attempt("mail", 3, perform_step)
    step.wait_for("rest", "200ms")
    step.spawn("children", [child.prepare()])
    counts = step.join("all", "1h")
    step.run("report", perform_step)
    return counts
