"""Reads and overrides the limit of one key."""
from collections.abc import Mapping
from typing import Any, TypedDict

from ._connection import insist
from ._errors import TribeError
from ._io import IO, both
from ._job_options import Rate, check_options, members_of
from ._job_requests import ask_if_there
from ._key_templates import refuse_addresses
from ._text import is_name, segment


class LimitChange(TypedDict, total=False):
    """A member that is left out stays as it is. None lets the jobs' own number apply again."""

    concurrency: int | None
    rate: Rate | None
    paused: bool


async def _get_limit(io: IO, queue: str, key: str) -> dict[str, Any] | None:
    """A limit key's numbers, its jobs, and what holds them. None: it has no override, and is not in use.

        limit = tribe.get_limit("docs", f"llm:{customer}")
    """
    return await ask_if_there(io, "GET", _limit_path(queue, key))


async def _set_limit(io: IO, queue: str, key: str, change: LimitChange | None) -> None:
    """Overrides the numbers of a limit key, or pauses it, also before it has a job. Running jobs go on.

        tribe.set_limit("docs", f"llm:{customer}", {"concurrency": 10})

    None removes the whole override, with any pause. It needs the role admin.
    """
    path = _limit_path(queue, key)
    content = None if change is None else _content_of(change)
    sets_anything = any((content or {}).values())
    if sets_anything:
        refuse_addresses("set_limit", [key])

    try:
        await insist(io, "DELETE" if content is None else "PUT", path, content)
    except TribeError as error:
        # A queue that does not exist has nothing to remove.
        if error.status != 404 or sets_anything:
            raise


def _content_of(change: Mapping[str, Any]) -> dict[str, Any]:
    if not isinstance(change, Mapping):
        raise TypeError("set_limit takes a dict with concurrency, rate or paused, or None")
    check_options(change, LimitChange)
    return dict.fromkeys(change) | members_of(change)


def _limit_path(queue: str, key: str) -> str:
    # In a URL, an empty name or one of dots would lead to another route, such as the queue's own.
    for name in (queue, key):
        if not is_name(name) or name in (".", ".."):
            rule = "1 to 512 bytes without control characters, and not . or .."
            raise ValueError(f"{name!r} is no name for a queue or a limit key: it needs {rule}")
    return f"/v1/queues/{segment(queue)}/limits/{segment(key)}"


get_limit, aget_limit = both(_get_limit)
set_limit, aset_limit = both(_set_limit)
