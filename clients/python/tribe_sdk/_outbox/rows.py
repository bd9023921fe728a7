"""Turns a job or a call into a row of the outbox. The TypeScript client writes the same rows."""
import hashlib
import json
import re
from datetime import UTC, datetime, timedelta
from typing import Any, TypedDict

from .._jobs import Prepared, new_idempotency_key, wire_key_of
from .._text import NAME_BYTES_MAX, is_name, to_json
from .._time import seconds_of
from .._tracing import current_trace, send_span, trace_header
from .calls import Call
from .checks import check_job

PAYLOAD_BYTES_MAX = 1 << 20
"""The default of a node's `jobs.payloadMax`."""
FOLLOW_UP_BYTES_MAX = 64 << 10
DIGEST_LENGTH = 32
SEQUENCE_MARK = "s"
"""Begins the line of a sequence. No digest has this letter."""
CALL_MARK = "t"
"""Begins the line of a call on a tag, so that one probe of the index tells whether any such call waits."""
OWN_TAG_PREFIX = "outbox:"

_NOT_ASCII = re.compile(r"[^\x00-\x7f]+")


class NewRow(TypedDict):
    key: str
    line: str | None
    body: str
    trace: str | None
    created_at: datetime


def make_row(job: Prepared | Call, payload_bytes_max: int, is_ascii: bool = False) -> NewRow:
    """Raises TypeError or ValueError for a job that a node would refuse.

    `is_ascii` is for MySQL, whose tables often have a character set that refuses an emoji, or makes it a "?".
    """
    if isinstance(job, Call):
        return _make_call_row(job, is_ascii)
    if not isinstance(job, Prepared):
        raise TypeError(f"enqueue_on_commit takes a prepared job, such as send_mail.prepare(to), not {job!r:.80}")
    body = job.body()
    key = wire_key_of(job) if job.idempotency_key else new_idempotency_key()
    if key is None or not is_name(key):
        raise ValueError(f"The job '{job.type}': idempotency_key: expected text of 1 to {NAME_BYTES_MAX} bytes")
    try:
        check_job(body)
    except ValueError as error:
        raise ValueError(f"The job '{job.type}': {error}") from None

    now = datetime.now(UTC)
    _fix_times(body, now)
    body["tags"] = [*body.get("tags", []), tag_of(key)]
    text = _bytes_of(body, is_ascii)
    if len(text) > min(payload_bytes_max, FOLLOW_UP_BYTES_MAX):
        _check_sizes(body, payload_bytes_max, is_ascii)

    with send_span(job.type, job.queue, job.trace):
        trace = trace_header(current_trace() or job.trace).get("Tribe-Trace") if job.is_traced else None
    return NewRow(key=key, line=_line_of(job, body), body=text.decode(), trace=trace, created_at=now)


def _make_call_row(call: Call, is_ascii: bool) -> NewRow:
    line = None if call.queue is None else CALL_MARK + _digest_of(f"{call.queue}\n\n{call.tag}")[:-1]
    body = _bytes_of(call.body(), is_ascii).decode()
    return NewRow(key=new_idempotency_key(), line=line, body=body, trace=None, created_at=datetime.now(UTC))


def tag_of(key: str) -> str:
    """Finds a row's job, which has no id before the commit."""
    return OWN_TAG_PREFIX + _digest_of(key)


def _fix_times(body: dict[str, Any], now: datetime) -> None:
    """Spans would begin again whenever the row is sent."""
    if "delay" in body and (delay := _timedelta_of(body.pop("delay"))):
        body["runAt"] = (now + delay).isoformat()
    # A debounced job's pause begins only at the node, and could outlast a fixed deadline.
    if "expiresIn" not in body or "debounce" in body:
        return

    due = max(now, datetime.fromisoformat(body["runAt"])) if "runAt" in body else now
    body["startBy"] = (due + _timedelta_of(body.pop("expiresIn"))).isoformat()


def _check_sizes(body: dict[str, Any], payload_bytes_max: int, is_ascii: bool) -> None:
    subject = f"The job '{body['type']}'"
    follow_ups = [body[name] for name in ("onComplete", "onDead") if name in body]
    if sum(len(_bytes_of(each, is_ascii)) for each in follow_ups) > FOLLOW_UP_BYTES_MAX:
        raise ValueError(f"{subject}: its follow-ups have more than {FOLLOW_UP_BYTES_MAX} bytes")
    if (length := len(_bytes_of(body["payload"], is_ascii))) > payload_bytes_max:
        raise ValueError(
            f"{subject}: its payload has {length} bytes, and the outbox takes {payload_bytes_max}. If the nodes' "
            "jobs.payloadMax is higher, say so in Django's setting TRIBE_PAYLOAD_MAX, or in Outbox(payload_max=)")


def _line_of(job: Prepared, body: dict[str, Any]) -> str | None:
    """`replace` and `debounce` share their keys. A sequence counts across types."""
    if "sequence" in body:
        return SEQUENCE_MARK + _digest_of(f"{job.queue}\n\n{body['sequence']['key']}")[:-1]
    key = body["debounce"]["key"] if "debounce" in body else body.get("replace")
    return None if key is None else _digest_of(f"{job.queue}\n{job.type}\n{key}")


def _digest_of(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:DIGEST_LENGTH]


def _bytes_of(data: Any, is_ascii: bool) -> bytes:
    text = to_json(data).encode(errors="replace")
    return _NOT_ASCII.sub(lambda match: json.dumps(match[0])[1:-1], text.decode()).encode() if is_ascii else text


def _timedelta_of(span: str) -> timedelta:
    return timedelta(seconds=seconds_of(span))
