"""Notifications, cancellations and invalidations that follow a transaction, and the requests that carry them out."""
import dataclasses
import json
from collections.abc import Callable, Mapping
from typing import Any

from .._cache_memory import memory
from .._connection import Request
from .._errors import TribeError, Unavailable
from .._job_requests import FAMILY_CANCEL_SECONDS
from .._jobs import Prepared
from .._key_templates import refuse_addresses
from .._log import log
from .._text import NAME_BYTES_MAX, has_surrogates, is_name, segment, to_json
from .._values import encode
from .checks import check_levels

DATA_BYTES_MAX = 64 << 10
"""This limit applies to a notification."""
CACHE_KEY_BYTES_MAX = 512
CACHE_TAG_BYTES_MAX = 256

Ask = Callable[[Request], dict[str, Any]]
"""Returns the JSON of a node's response, or raises `TribeError`."""


@dataclasses.dataclass(frozen=True)
class Call:
    """A call of `notify_on_commit`, `cancel_on_commit` or `invalidate_on_commit`."""

    kind: str
    """"notify", "cancel" or "invalidate"."""
    tag: str | None = None
    name: str | None = None
    data: Any = None
    queue: str | None = None
    key: str | None = None

    def body(self) -> dict[str, str]:
        """A notification's request is kept as text, so that a relay in another language changes none of its numbers."""
        content = to_json({"name": self.name, "result": self.data}) if self.kind == "notify" else None
        members = {"call": self.kind, "queue": self.queue, "tag": self.tag, "key": self.key, "content": content}
        return {name: value for name, value in members.items() if value is not None}


class Captured(list[Prepared]):
    """The jobs that were enqueued. It equals a plain list of them."""

    def __init__(self) -> None:
        super().__init__()
        self.calls: list[Call] = []
        """The notifications, cancellations and invalidations whose transactions have committed."""


def record(capture: list[Prepared], item: Prepared | Call) -> None:
    if isinstance(item, Prepared):
        capture.append(item)
    elif isinstance(capture, Captured):
        capture.calls.append(item)


def make_notification(tag: str, name: str, data: Any, queue: str) -> Call:
    _check_names("notify_on_commit", tag=tag, name=name, queue=queue)
    encoded = encode(data, is_exact=False)
    check_levels({"result": encoded})
    if (length := len(to_json(encoded).encode(errors="replace"))) > DATA_BYTES_MAX:
        raise ValueError(f"notify_on_commit: its data has {length} bytes, and a node takes {DATA_BYTES_MAX}")
    return Call("notify", tag, name, encoded, queue)


def make_cancellation(tag: str, queue: str) -> Call:
    _check_names("cancel_on_commit", tag=tag, queue=queue)
    return Call("cancel", tag, queue=queue)


def make_invalidation(key: str | None, tag: str | None) -> Call:
    if (key is None) == (tag is None):
        raise TypeError("invalidate_on_commit takes either key= or tag=")
    text = tag if key is None else key
    bytes_max = CACHE_TAG_BYTES_MAX if key is None else CACHE_KEY_BYTES_MAX
    if not isinstance(text, str) or has_surrogates(text) or not 0 < len(text.encode()) <= bytes_max:
        raise ValueError(f"invalidate_on_commit: expected text of 1 to {bytes_max} bytes, got {text!r:.80}")
    refuse_addresses("invalidate_on_commit", [text])
    return Call("invalidate", tag, key=key)


def _check_names(function: str, **names: object) -> None:
    for parameter, text in names.items():
        if not is_name(text):
            wanted = f"text of 1 to {NAME_BYTES_MAX} bytes without control characters"
            raise ValueError(f"{function}: {parameter}: expected {wanted}, got {text!r:.80}")
    refuse_addresses(function, list(names.values()))


def perform_call(body: Mapping[str, Any], once: str | None, ask: Ask) -> None:
    """Returns when nothing is left to do. With the same `once`, a repeat touches no job that is newer than the call."""
    # A row may have been edited by hand, and a call without its queue or tag would reach other jobs.
    match body:
        case {"call": "invalidate", "key": str(key)} if key:
            _invalidate(f"/v1/cache/{segment(key)}", key, ask)
        case {"call": "invalidate", "tag": str(tag)} if tag:
            _invalidate(f"/v1/cache?tag={segment(tag)}", None, ask)
        case {"call": "notify" | "cancel" as kind, "queue": str(queue), "tag": str(tag)} if queue and tag:
            query = f"tag={segment(tag)}&queue={segment(queue)}" + (f"&once={segment(once)}" if once else "")
            if not _step_through_jobs(f"/v1/jobs/{kind}?{query}", str(body.get("content", "{}")), ask):
                # Many applications cancel in case there is a job, but a notification is meant for one.
                report = log.warning if kind == "notify" else log.info
                report("a call '%s' has found no unfinished job with the tag '%s' in the queue '%s'", kind, tag, queue)
        case _:
            raise TribeError(f"422 Invalid call: {json.dumps(body):.200}", 422, "invalid_call")


def _invalidate(path: str, key: str | None, ask: Ask) -> None:
    try:
        _ask_unless_gone(Request("DELETE", path), (404,), ask)
    finally:
        memory().note_change(key)


def _step_through_jobs(path: str, content: str, ask: Ask) -> int:
    """Returns how many unfinished jobs have the tag."""
    count = 0
    cursor = ""
    while True:
        step = ask(Request("POST", path + cursor, content))
        if step.get("missing") or "next" not in step:
            raise Unavailable("The queue could not be searched for the call's tag", 503, "no_quorum")
        count += int(step.get("jobs", 0) + step.get("unfinished", 0))
        # The node has not got through the descendants of these jobs in the time of one step.
        for id in step.get("parents", ()):
            family = Request("POST", f"/v1/jobs/{segment(id)}/cancel", "{}", wait=FAMILY_CANCEL_SECONDS)
            _ask_unless_gone(family, (404, 409), ask)
        if step["next"] is None:
            return count
        cursor = f"&cursor={segment(step['next'])}"


def _ask_unless_gone(request: Request, statuses: tuple[int, ...], ask: Ask) -> None:
    try:
        ask(request)
    except TribeError as error:
        # A proxy's 404 has no code, and says nothing about the job or the value.
        if error.status not in statuses or error.code == "unknown":
            raise
