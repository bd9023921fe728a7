"""Tells Sentry of failed jobs, in the trace of their request, if the application has loaded sentry-sdk 2 or newer.

Logging a failure is not enough, because version 3 makes no events of logs. An SDK that raises never fails a job.
"""
import contextlib
import sys
import time
from collections.abc import Iterator, Mapping
from typing import Any

from ._log import log, warn_once

FLUSH_SECONDS = 2
BRIEF_FLUSH_SECONDS = 1
BRIEF_FLUSH_PAUSE_SECONDS = 60

_CAPTURED_MARK = "tribe_is_captured"
"""The attribute of a log record whose error Sentry already has."""
_NO_SCOPE = contextlib.nullcontext()


def sentry_headers() -> dict[str, str]:
    """The headers `sentry-trace` and `baggage` of the current trace, or none."""
    if sdk := _loaded_sdk():
        with _tolerate_sdk():
            if sdk.get_client().is_active():
                headers = {"sentry-trace": sdk.get_traceparent(), "baggage": sdk.get_baggage()}
                return {name: value for name, value in headers.items() if value}
    return {}


def job_scope(job: Mapping[str, Any]) -> contextlib.AbstractContextManager[None]:
    """Continues a leased job's trace, and keeps the user and tags that its handler sets away from other jobs."""
    sdk = _loaded_sdk()
    return _open_scope(sdk, job) if sdk else _NO_SCOPE


def error_scope() -> contextlib.AbstractContextManager[None]:
    """For a failure outside any job."""
    sdk = _loaded_sdk()
    return _open_scope(sdk, None) if sdk else _NO_SCOPE


def report_failure(error: BaseException, text: str, *values: object) -> None:
    """Logs an error, and makes one event of it. Call it inside `job_scope` or `error_scope`."""
    is_captured = False
    if sdk := _loaded_sdk():
        with _tolerate_sdk():
            sdk.capture_exception(error)
            is_captured = True
    log.error(text, *values, exc_info=error, extra={_CAPTURED_MARK: True} if is_captured else None)


class BriefFlush:
    """Sends the event of a failed run at once, because a later crash would lose it.

    A flush that takes all its time begins a pause, so that an outage of Sentry does not slow down every failure.
    """

    def __init__(self) -> None:
        self._paused_until = 0.0

    def is_wanted(self) -> bool:
        return _loaded_sdk() is not None and time.monotonic() >= self._paused_until

    def send_events(self) -> None:
        began = time.monotonic()
        flush_events(BRIEF_FLUSH_SECONDS)
        if time.monotonic() - began >= BRIEF_FLUSH_SECONDS:
            self._paused_until = time.monotonic() + BRIEF_FLUSH_PAUSE_SECONDS


def flush_events(seconds: float = FLUSH_SECONDS) -> None:
    if sdk := _loaded_sdk():
        with _tolerate_sdk():
            sdk.flush(seconds)


def _loaded_sdk() -> Any:
    sdk = sys.modules.get("sentry_sdk")
    return sdk if sdk and hasattr(sdk, "isolation_scope") else None


@contextlib.contextmanager
def _open_scope(sdk: Any, job: Mapping[str, Any] | None) -> Iterator[None]:
    with contextlib.ExitStack() as cleanup:
        with _tolerate_sdk():
            scope = cleanup.enter_context(sdk.isolation_scope())
            scope.add_event_processor(_drop_captured_log)
            if job:
                scope.clear_breadcrumbs()
                scope.set_context("job", {name: job[name] for name in ("id", "queue", "attempt")})
                scope.set_tag("job", job["type"])
                # Without headers, early releases of version 2 would stay in the trace of the import.
                scope.set_new_propagation_context()
                sdk.continue_trace(dict(job.get("trace") or {}))
        yield


def _drop_captured_log(event: object, hint: Mapping[str, Any]) -> object:
    """Version 2 would make further events of this package's log line, and of Django's line about a failed task."""
    record = hint.get("log_record")
    return None if record and (hasattr(record, _CAPTURED_MARK) or record.name == "django.tasks") else event


@contextlib.contextmanager
def _tolerate_sdk() -> Iterator[None]:
    try:
        yield
    except Exception as error:  # noqa: BLE001
        warn_once("sentry-sdk has raised an error, so Sentry may miss a job", error=error)
