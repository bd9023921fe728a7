"""Metrics for Flask, and an application context for jobs.

It listens to Flask's signals, because WSGI middleware would see neither routes nor the exceptions behind a 500.
"""
from collections.abc import Iterator

import flask

from . import track
from ._request_timer import UNMATCHED, RequestTimer
from ._runs import Run, around_job

__all__ = ["install"]

_TIMER = "tribe_sdk.timer"
"""A key of the request's WSGI environment."""

_app_for_jobs: flask.Flask | None = None


def install(app: flask.Flask) -> None:
    """Reports the application's requests and unhandled exceptions, and runs each job inside `app.app_context()`.

    If a process installs several applications, as tests do with a factory, jobs get the last one.
    """
    global _app_for_jobs
    _app_for_jobs = app
    flask.request_started.connect(_start_timer, app)
    flask.request_finished.connect(_count_response, app)
    flask.got_request_exception.connect(_report_exception, app)
    flask.request_tearing_down.connect(_count_if_unanswered, app)


def _find_route() -> str:
    return flask.request.url_rule.rule if flask.request.url_rule else UNMATCHED


def _start_timer(app: flask.Flask, **_: object) -> None:
    flask.request.environ[_TIMER] = RequestTimer(_find_route)


def _count_response(app: flask.Flask, response: flask.Response, **_: object) -> None:
    _count_request(response.status_code)


def _report_exception(app: flask.Flask, exception: Exception, **_: object) -> None:
    track.error(exception, _find_route())


def _count_if_unanswered(app: flask.Flask, **_: object) -> None:
    """In debug mode, Flask leaves an exception to the server, and makes no response."""
    _count_request(500)


def _count_request(status: int) -> None:
    if timer := flask.request.environ.get(_TIMER):
        timer.count(status)


@around_job
def _push_app_context(run: Run) -> Iterator[None]:
    if _app_for_jobs is None:
        yield
        return
    with _app_for_jobs.app_context():
        yield
