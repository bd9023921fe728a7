"""Metrics for Flask, and an application context for jobs.

It listens to Flask's signals, because WSGI middleware would see neither routes nor the exceptions behind a 500.
"""
from collections.abc import Iterable, Iterator
from typing import Any

import flask
from werkzeug.wsgi import ClosingIterator

from . import track
from ._request_timer import UNMATCHED, RequestTimer
from ._runs import Run, around_job

__all__ = ["install"]

_TIMER = "tribe_sdk.timer"
"""A key of the request's WSGI environment."""

_app_for_jobs: flask.Flask | None = None


def install(app: flask.Flask) -> None:
    """Reports the application's requests and unhandled exceptions, and runs each job inside `app.app_context()`.

        tribe_sdk.flask.install(app)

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
    flask.request.environ[_TIMER] = RequestTimer(flask.request.method, _find_route)


def _count_response(app: flask.Flask, response: flask.Response, **_: object) -> None:
    _count_request(response.status_code)
    # A server recognises a file by its wrapper, and sends it by a quicker way.
    if response.is_streamed and not response.direct_passthrough:
        body = response.response
        response.response = ClosingIterator(_watch_stream(body, _find_route()), getattr(body, "close", None))


def _watch_stream(body: Iterable[Any], route: str) -> Iterator[Any]:
    """The server reads a stream after Flask is done with the request, so no signal tells of its errors."""
    try:
        # `yield from` would close the body a second time.
        for chunk in body:  # noqa: UP028
            yield chunk
    except Exception as error:
        track.error(error, route)
        raise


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
