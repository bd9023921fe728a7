"""Jobs that fail in every way. Errors go to the file that NOTES names, and with SENTRY_DSN to Sentry too."""
import asyncio
import contextlib
import logging.config
import os
import signal
import threading

import tribe_sdk as tribe
from tribe_sdk import step

logging.config.dictConfig({
    "version": 1,
    "formatters": {"level": {"format": "%(levelname)s %(message)s"}},
    "handlers": {"notes": {"class": "logging.FileHandler", "filename": os.environ["NOTES"], "formatter": "level"}},
    "root": {"handlers": ["notes"], "level": "WARNING"},
})

if "SENTRY_DSN" in os.environ:
    import sentry_sdk
    from sentry_sdk.integrations.dedupe import DedupeIntegration

    # The client must not rely on Sentry's own search for duplicates.
    sentry_sdk.init(auto_enabling_integrations=False, disabled_integrations=[DedupeIntegration()])
    sentry_sdk.set_tag("shop", "alps")


@tribe.job
def fail():
    raise LookupError("no card")


@tribe.job
async def fail_async():
    raise ValueError("no address")


@tribe.job(timeout="200ms")
def hang():
    threading.Event().wait()


@tribe.job(timeout="200ms")
async def hang_async():
    await asyncio.Event().wait()


@tribe.job(timeout="200ms")
def hang_until_killed():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2])
    threading.Event().wait()


@tribe.job(timeout="1s")
def fail_and_hang_in_cleanup():
    fail()


@tribe.around_job
def clean_up(job):
    try:
        yield
    finally:
        if job.type == "fail_and_hang_in_cleanup":
            threading.Event().wait()


@tribe.job
def crash():
    os.kill(os.getpid(), signal.SIGKILL)


@tribe.job
def crash_at_shutdown():
    logging.getLogger("shop").warning("waiting")
    while not tribe.current_job().is_worker_ending:
        threading.Event().wait(0.01)
    crash()


@tribe.job
def await_cancellation():
    logging.getLogger("shop").warning("waiting")
    threading.Event().wait()


@tribe.job
def survive_step():
    with contextlib.suppress(tribe.StepFailed):
        step.attempt("charge", 1, fail.function)
    step.wait_for("never", "10ms")


@tribe.job
def sign_in():
    sentry_sdk.set_user({"id": "ada"})
