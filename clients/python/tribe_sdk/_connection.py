"""Asks one node after the other, and remembers which of them answer."""
import dataclasses
import json
import random
import re
import time
from collections.abc import Mapping
from typing import Any

from ._background import run_later
from ._errors import TribeError, Unavailable
from ._http import Answer, ConnectionCut, NoAnswer, Pool
from ._io import ASYNC, BLOCKING, IO, OutOfTime, finish
from ._log import warn_once
from ._places import Place
from ._process import per_process
from ._settings import Address, read_settings
from ._text import to_json

PATIENCE = 0.25
"""Seconds that a node has for its answer, without the way there."""
NEW_CONNECTION_SECONDS = 0.75
DISTANCE_MAX = 0.5
PROBE_PAUSE_MIN = 0.5
PROBE_PAUSE_MAX = 10
DOUBT_SECONDS = 10
"""A node without a majority may be cut off from the others, so they are asked first for this long."""
JOB_PATIENCE = 5
RESTART_SECONDS = 2
"""How long a node takes to start again, and so how long a request about jobs is repeated."""
REPEAT_PAUSE_MIN = 0.1
REPEAT_PAUSE_MAX = 2

_NOT_SERVING = re.compile(rb'^(draining|joining|refused)|"code":"draining"')
_jitter = random.SystemRandom()
_subjects_in_outage = per_process(set[str])


@dataclasses.dataclass(slots=True)
class Request:
    method: str
    path: str
    body: str = ""
    """JSON."""
    headers: Mapping[str, str] | None = None
    patience: float = PATIENCE
    wait: float = 0
    """Seconds on top, during which the node may wait for something to happen."""
    insists: bool = False
    """Ask failing nodes too, after the others."""
    was_given_up: bool = False
    """Set when a node has got the request and answered with silence or a 5xx, so that it may still take effect."""


class Node:
    """One node, and what this process knows of its health."""

    def __init__(self, address: Address, token: str, ca_file: str) -> None:
        self.pool = Pool(address, ca_file)
        self.authorization = {"Authorization": f"Bearer {token}"} if token else {}
        self.distance = 0.0
        """Seconds of its quickest answer, about the round trip. 0: it has never answered."""
        self.failing_since = 0.0
        """0: it answers. Otherwise it is left alone until it has answered a probe."""
        self.failure = ""
        self.probe_at = 0.0
        self.doubted_until = 0.0

    async def ask(self, io: IO, request: Request) -> Answer | None:
        """None: the node does not answer, or says that it does not serve now."""
        # A connection may have been closed while it was idle.
        may_repeat = self.distance > 0
        while True:
            try:
                return await self._exchange(io, request)
            except OutOfTime:
                # The node may be dead, or only far away. A probe finds that out, and leaves an open connection.
                run_later(self._probe, 0, is_flushable=False)
                raise
            except OSError as error:
                self.pool.close_idle()
                request.was_given_up |= isinstance(error, ConnectionCut | NoAnswer)
                if not (may_repeat and isinstance(error, ConnectionCut)):
                    self._note_failure(error)
                    return None
            may_repeat = False

    def maybe_probe(self, now: float) -> None:
        if self.failing_since and self.probe_at < now:
            self.probe_at = now + PROBE_PAUSE_MAX
            run_later(self._probe, 0, is_flushable=False)

    def _probe(self) -> None:
        finish(self.ask(BLOCKING, Request("GET", "/readyz")))

    async def _exchange(self, io: IO, request: Request) -> Answer:
        began = time.monotonic()
        patience = PATIENCE if self.failing_since else request.patience
        link = self.pool.pop_idle()
        if link is None:
            patience += NEW_CONNECTION_SECONDS
        # With this header, a node that waits for another one says so in time, and is not taken for dead itself.
        headers = {"X-Request-Timeout": f"{patience * 800:.0f}ms", **self.authorization, **(request.headers or {})}
        if request.body:
            headers["Content-Type"] = "application/json"
        message = self.pool.format_request(request.method, request.path, headers, request.body.encode(errors="replace"))

        link = link or await self.pool.connect(io, PATIENCE + NEW_CONNECTION_SECONDS + 2 * self.distance)
        answer = await self.pool.exchange(io, link, message, patience + self.distance + request.wait)
        request.was_given_up |= answer.status >= 500 and not _is_turned_away(answer)
        _check_serves(answer)
        self.distance = max(min(self.distance or DISTANCE_MAX, time.monotonic() - began), 0.001)
        self.failing_since = 0
        return answer

    def _note_failure(self, error: OSError) -> None:
        now = time.monotonic()
        self.failure = f"{self.pool.address}: {error}"
        self.failing_since = self.failing_since or now
        self.probe_at = now + min(max(now - self.failing_since, PROBE_PAUSE_MIN), PROBE_PAUSE_MAX)
        # A node that has never answered, or has a bad certificate, is probably a mistake in the settings.
        if not self.distance or "certificate" in str(error):
            warn_once(f"cannot reach {self.failure}", f"unreachable {self.pool.address}")


def _is_turned_away(answer: Answer) -> bool:
    return answer.status == 503 and _NOT_SERVING.search(answer.body) is not None


def _check_serves(answer: Answer) -> None:
    """Raises OSError unless the answer comes from a node that serves."""
    content_type = answer.header(b"content-type")
    if "html" in content_type and not answer.header(b"cache-status") and answer.status != 413:
        raise OSError(f"a web page came back, with status {answer.status}")
    if answer.status < 300:
        return
    if answer.status < 400:
        raise OSError(f"a redirect came back, with status {answer.status}")
    if _is_turned_away(answer):
        raise OSError("it does not serve now")
    # A node's own errors are JSON, except that /readyz says "filling" while it already serves.
    if answer.status >= 502 and "json" not in content_type and not answer.body.startswith(b"filling"):
        raise OSError(f"a proxy answered with status {answer.status}")


_known_nodes = per_process(list[Node])


def all_nodes() -> list[Node]:
    """Reads the settings at first use, because frameworks load `.env` files after they import this package."""
    nodes = _known_nodes()
    if not nodes:
        nodes[:] = _make_nodes()
    return nodes


def _make_nodes() -> list[Node]:
    settings = read_settings()
    token = settings.token
    if not (token.isascii() and token.isprintable()):
        warn_once("TRIBE_TOKEN has a character that no token has, and is not sent")
        token = ""

    nodes = []
    for url in settings.urls:
        try:
            nodes.append(Node(Address.parse(url), token, settings.ca_file))
        except ValueError as error:
            warn_once(f"an address in TRIBE_URL is ignored: {error}")
    return nodes


async def ask(io: IO, request: Request) -> Answer:
    """Returns the first answer of a node that serves. Raises `Unavailable` if there is none."""
    nodes = all_nodes()
    if not nodes:
        raise Unavailable("TRIBE_URL is not set, or has no valid address", 0, "no_url")
    # A long poll takes no place, as it would keep quick requests waiting.
    if io is not ASYNC or request.wait:
        return await _ask_in_order(io, nodes, request)
    async with Place(request.patience):
        return await _ask_in_order(io, nodes, request)


async def _ask_in_order(io: IO, nodes: list[Node], request: Request) -> Answer:
    now = time.monotonic()
    for node in nodes:
        node.maybe_probe(now)
    if len(nodes) > 1:
        nodes = sorted(nodes, key=lambda node: (node.failing_since > 0, node.doubted_until > now))

    no_quorum = None
    for node in nodes:
        if node.failing_since and not request.insists:
            continue
        answer = await node.ask(io, request)
        if answer is None:
            continue
        if not _lacks_quorum(answer):
            return answer
        no_quorum = answer
        node.doubted_until = time.monotonic() + DOUBT_SECONDS

    if no_quorum:
        return no_quorum
    raise Unavailable(f"No Tribe node answers ({'; '.join(node.failure for node in nodes)})")


def _lacks_quorum(answer: Answer) -> bool:
    return answer.status == 503 and problem_of(answer).code == "no_quorum"


async def ask_for_verdict(io: IO, request: Request) -> Answer | None:
    """None after silence or a 5xx, when another try may succeed. A refusal is logged and returned."""
    try:
        answer = await ask(io, request)
    except Unavailable:
        return None
    if answer.status >= 500:
        return None
    if _is_refusal(answer):
        problem = problem_of(answer)
        route = request.path.partition("?")[0]
        warn_once(f"a node refuses {request.method} {route}: {problem}", f"{problem.code} {problem.status}")
    return answer


async def try_to_ask(io: IO, request: Request) -> Answer | None:
    """For what must never fail because of Tribe. None: no node answers, or it refuses."""
    answer = await ask_for_verdict(io, request)
    return None if answer is None or _is_refusal(answer) else answer


def _is_refusal(answer: Answer) -> bool:
    """A miss and a conflict are ordinary answers."""
    return answer.status >= 400 and answer.status not in (404, 409)


async def insist(
    io: IO, method: str, path: str, content: object = None, *, headers: Mapping[str, str] | None = None,
    seconds: float = RESTART_SECONDS, patience: float = JOB_PATIENCE, wait: float = 0,
) -> dict[str, Any]:
    """Repeats a request for `seconds` until a node has done it, and returns the answer's JSON.

    Raises what stood in the way.
    """
    body = "" if content is None and method != "POST" else to_json(content)
    request = Request(method, path, body, headers, patience, wait, insists=True)
    deadline = time.monotonic() + seconds
    pause = REPEAT_PAUSE_MIN
    while True:
        try:
            return content_of(await ask(io, request))
        except Unavailable as error:
            is_hopeless = error.code == "no_url" or awaits_upgrade(error)
            if is_hopeless or time.monotonic() + pause > deadline:
                raise
        await io.sleep(pause * _jitter.uniform(0.5, 1))
        pause = min(pause * 2, REPEAT_PAUSE_MAX)


async def insist_unless_down(
    io: IO, subject: str, path: str, content: object, headers: Mapping[str, str] | None = None,
) -> dict[str, Any]:
    """Posts like `insist`. The first caller in an outage of `subject` waits for its end. Later ones try once."""
    outages = _subjects_in_outage()
    seconds = 0 if subject in outages else RESTART_SECONDS
    try:
        answer = await insist(io, "POST", path, content, headers=headers, seconds=seconds)
    except Unavailable as error:
        # A refused option says nothing about other requests.
        if not awaits_upgrade(error):
            outages.add(subject)
        raise
    outages.discard(subject)
    return answer


def is_outage(error: TribeError) -> bool:
    """Whether no node was in a state to judge a request. A full store is no outage: it drains only if workers go on."""
    is_lasting = error.code in ("no_url", "storage_full") or awaits_upgrade(error)
    return error.status in (0, 502, 503, 504) and not is_lasting


def awaits_upgrade(error: TribeError) -> bool:
    """Whether a request has to wait for an upgrade of the cluster, so that another try soon is no use."""
    return error.code == "upgrade_pending"


def content_of(answer: Answer) -> dict[str, Any]:
    if answer.status >= 300:
        raise problem_of(answer)
    content = json_object_of(answer)
    if not content and answer.status != 204:
        raise TribeError("The answer is not from a Tribe node; check TRIBE_URL", answer.status, "unknown")
    return content


def json_object_of(answer: Answer) -> dict[str, Any]:
    """Empty if the body is no JSON object, as when it comes from something in between."""
    try:
        content = json.loads(answer.body)
    except ValueError:
        return {}
    return content if isinstance(content, dict) else {}


def problem_of(answer: Answer) -> TribeError:
    return error_of(answer.status, json_object_of(answer))


def error_of(status: int, problem: Mapping[str, Any]) -> TribeError:
    """An RFC 9457 problem in one line, such as `422 Invalid body: /priority expected 0 to 9, got 11`."""
    faults = []
    for fault in problem.get("errors") or []:
        if isinstance(fault, dict):
            place = fault.get("pointer") or fault.get("parameter") or fault.get("header") or ""
            faults.append(f"{place} {fault.get('detail')}".strip())
    reason = "; ".join(faults) or problem.get("detail", "no reason given")

    code = str(problem.get("code", "unknown"))
    is_passing = status >= 500 or status == 429 or code == "idempotency_key_in_flight"
    kind = Unavailable if is_passing else TribeError
    error = kind(f"{status} {problem.get('title', 'Refused')}: {reason}", status, code)
    if "results" in problem:
        error._results = problem["results"]
    if code == "conflict":
        error._other_queue = problem.get("queue")
    return error
