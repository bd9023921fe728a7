"""Publishes live events to browsers, and lets them listen."""
import random
from collections.abc import Iterable
from typing import Any

from ._connection import all_nodes, insist_unless_down
from ._io import IO, both
from ._jobs import new_idempotency_key
from ._key_templates import refuse_addresses
from ._settings import read_settings, split_urls
from ._text import header_text, is_name, segment
from ._time import Span, span_text
from ._values import encode_plain

CHANNEL_BYTES_MAX = 128
_LOG = "channels"
"""All channels share one log, and so they share their outages."""

_shuffler = random.SystemRandom()


async def _publish(io: IO, channel: str, data: Any, *, idempotency_key: object = None) -> str:
    """Sends an event to the pages that listen to a channel, and returns its id once it is stored.

        tribe.publish(f"user:{user.id}", {"type": "booked"})

    `data` arrives as plain JSON. Repeating an `idempotency_key` on its channel adds no event while the first is kept.
    Raises `Unavailable` if the event may not be stored.
    """
    path = _path_of(channel)
    key = "" if idempotency_key is None else str(idempotency_key)
    refuse_addresses("publish", [channel, key])
    headers = {"Idempotency-Key": header_text(key) or new_idempotency_key()}
    answer = await insist_unless_down(io, _LOG, f"{path}/events", encode_plain(data), headers)
    return str(answer["id"])


async def _grant(io: IO, channels: Iterable[str], *, ttl: Span | None = None) -> dict[str, Any]:
    """Lets a page listen to some channels for `ttl`, by default 30 minutes. Send it the result as JSON.

        return JsonResponse(tribe.grant([f"user:{request.user.id}", "news"]))

    The result has `grant`, `expiresAt` and `urls`. Those are from TRIBE_BROWSER_URL, or else from TRIBE_URL.
    """
    if isinstance(channels, str):
        raise TypeError("grant takes a list of channels")
    names = list(channels)
    for name in names:
        _check_channel(name)
    refuse_addresses("grant", names)

    lifetime = {} if ttl is None else {"ttl": span_text(ttl)}
    answer = await insist_unless_down(io, _LOG, "/v1/grants", {"channels": names, **lifetime})
    return {"grant": answer["grant"], "expiresAt": answer["expiresAt"], "urls": _browser_urls()}


async def _revoke_grants(io: IO, channel: str) -> None:
    """Ends a channel's earlier grants. Call it when a user signs out, or loses access.

        tribe.revoke_grants(f"user:{user.id}")
    """
    await insist_unless_down(io, _LOG, f"{_path_of(channel)}/revoke", {})


def _path_of(channel: str) -> str:
    _check_channel(channel)
    return f"/v1/channels/{segment(channel)}"


def _check_channel(name: str) -> None:
    """Nodes check names too, but an empty one or a dot would lead to another route."""
    if not is_name(name, CHANNEL_BYTES_MAX) or "*" in name or name in (".", ".."):
        rule = f"it needs 1 to {CHANNEL_BYTES_MAX} bytes without * or control characters, and cannot be '.' or '..'"
        raise ValueError(f"{name!r:.200} is no name for a channel: {rule}")


def _browser_urls() -> list[str]:
    """A page tries them in order, so shuffling spreads the pages over the nodes."""
    urls = split_urls(read_settings().browser_url) or [str(node.pool.address) for node in all_nodes()]
    return _shuffler.sample(urls, len(urls))


publish, apublish = both(_publish)
grant, agrant = both(_grant)
revoke_grants, arevoke_grants = both(_revoke_grants)
