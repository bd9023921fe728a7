"""Replaces a job's payload, or the result of one of its steps."""
import contextlib
import dataclasses
import enum
from collections.abc import Callable
from typing import Any

from ._connection import JOB_PATIENCE, Request, ask, content_of, insist
from ._errors import Unavailable
from ._io import IO, both
from ._jobs import TYPED_TAG, Prepared, payload_of
from ._marks import unmarked, without_marks
from ._text import segment, to_json
from ._values import encode


class _Absent(enum.Enum):
    """None is a valid payload or result."""

    ABSENT = enum.auto()


@dataclasses.dataclass(frozen=True)
class StoredValue:
    """An old value that Python's types would change, such as a Map of TypeScript. An edit stores it as it was."""

    data: Any
    """Its JSON, with marks."""


async def _edit_job(
    io: IO, id: str, *, payload: Any = _Absent.ABSENT, step: str | None = None, result: Any = _Absent.ABSENT,
    if_edits: int | None = None,
) -> dict[str, Any]:
    """Replaces a job's payload or one step's result. The job keeps its id, its place and its other steps.

        tribe.edit_job(id, payload=send_mail.prepare("ada@example.com"))    # or a dict of the arguments
        tribe.edit_job(id, step="commission", result=520)
        tribe.edit_job(id, step="commission")                               # that step runs again

    It returns `id`, the job's count of `edits`, and `old`, with which `edit_job(id, **old)` undoes the edit. It starts
    nothing, so a dead job still needs `retry_job`.

    It raises a `TribeError` with status 404 for an unknown job or step, and 409 if the job is running, or if its
    `edits` differs from `if_edits`.
    """
    if (payload is _Absent.ABSENT) == (step is None) or (step is None and result is not _Absent.ABSENT):
        raise TypeError("edit_job takes either payload=, or step= with or without result=")
    if not id:
        raise ValueError("edit_job needs a job's id")

    path = f"/v1/jobs/{segment(id)}"
    job = await insist(io, "GET", path)
    content: dict[str, Any] = {"payload": _encode_payload(payload, job)} if step is None else {"step": step}
    if result is not _Absent.ABSENT:
        content["result"] = _encode_result(result)
    content["if"] = job.get("edits", 0) if if_edits is None else if_edits

    edit = await _send_edit(io, f"{path}/edit", content)
    old = edit["old"]
    if "payload" in old:
        old["payload"] = _decode_old(
            old["payload"], lambda data: payload_of(job | {"payload": data}), lambda value: _encode_payload(value, job))
    if "result" in old:
        old["result"] = _decode_old(old["result"], unmarked, _encode_result)
    return edit


def _decode_old(data: Any, decode: Callable[[Any], Any], encode_again: Callable[[Any], Any]) -> Any:
    """The edit is made by now, so a broken mark, which it may have mended, must not raise."""
    with contextlib.suppress(TypeError, ValueError):
        value = decode(data)
        if encode_again(value) == data:
            return value
    return StoredValue(data)


def _encode_result(result: Any) -> Any:
    return result.data if isinstance(result, StoredValue) else encode(result, is_exact=False)


def _encode_payload(payload: Any, job: dict[str, Any]) -> Any:
    """An edit cannot add the tag that makes a worker read marks. Without it, only an annotation restores a set."""
    if isinstance(payload, StoredValue):
        return payload.data
    if not isinstance(payload, Prepared):
        data = encode(payload, marks_dates=False, is_exact=False)
    elif payload.type == job["type"]:
        data = payload.payload
    else:
        raise ValueError(f"The job {job['id']} has the type '{job['type']}', and not '{payload.type}'")
    return data if TYPED_TAG in job.get("tags", ()) else without_marks(data)


async def _send_edit(io: IO, path: str, content: dict[str, Any]) -> dict[str, Any]:
    """With `if`, an edit that goes to a second node is not made twice. But its conflict may then be with itself."""
    request = Request("POST", path, to_json(content), patience=JOB_PATIENCE, insists=True)
    answer = await ask(io, request)
    if answer.status == 409 and request.was_given_up:
        raise Unavailable("A response was lost, so the edit may have been made; look at the job")
    return content_of(answer)


edit_job, aedit_job = both(_edit_job)
