"""The id of a task that is enqueued in a transaction: the key of its row in the outbox, since it has no job yet."""
import re
from typing import Any
from urllib.parse import unquote

from django.db import DEFAULT_DB_ALIAS

from .._errors import Unavailable
from .._io import BLOCKING, finish
from .._job_requests import Pages, get_job
from .._jobs import new_idempotency_key, payload_of
from .._outbox.delivery import job_of
from .._outbox.rows import tag_of
from .._text import segment
from ._aliases import outbox_aliases

_KEY = re.compile(r"[0-9a-f]+-[0-9a-f]{24}(?:@(?P<alias>[!-~]+))?")


def new_task_key(alias: str) -> str:
    """It names its database, so that a search need not touch the others, which may lack the table."""
    return new_idempotency_key() + ("" if alias == DEFAULT_DB_ALIAS else f"@{segment(alias)}")


def find_job(id: str) -> dict[str, Any] | None:
    """Like `get_job`. The table comes first: a row is deleted only once its job is stored, so one of them is found."""
    match = _KEY.fullmatch(id)
    if not match:
        return get_job(id)
    return _find_row(id, unquote(match["alias"] or DEFAULT_DB_ALIAS)) or _find_tagged_job(tag_of(id))


def _find_row(key: str, alias: str) -> dict[str, Any] | None:
    """A parked row counts as a dead job, or a caller would wait for it for ever."""
    from ._outbox import outbox_of  # Django may load the backend before its models.

    row = outbox_of(alias).rows.filter(key=key).first() if alias in outbox_aliases() else None
    if row is None or not (body := job_of(row.body)):
        return None

    time = row.created_at.astimezone().isoformat()
    job = {"queue": "default", **body, "id": key, "payload": payload_of(body), "enqueuedAt": time}
    if row.error is not None:
        error = {"class": "tribe_sdk.TribeError", "message": row.error}
        job |= {"state": "dead", "attempts": [{"outcome": "refused", "startedAt": time, "error": error}]}
    return job


def _find_tagged_job(tag: str) -> dict[str, Any] | None:
    pages = Pages("/v1/jobs", {"tag": tag})
    while pages.has_more:
        for job in finish(pages.fetch_next(BLOCKING)):
            return get_job(job["id"])
    if pages.is_partial:
        raise Unavailable("The task may be in a partition that does not answer", 503, "no_quorum")
    return None
