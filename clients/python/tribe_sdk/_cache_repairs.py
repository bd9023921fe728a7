"""Makes up for cache requests that failed.

A change that meets silence or a 5xx may leave an old value in the cache. A repair then deletes that value in the
background. It never repeats a `set`: a late deletion costs one miss, but a late write could replace a newer value.
A deletion is repeated until a node answers, and until then this process does not read that value from the nodes.
"""
import dataclasses
import threading
import time
from collections.abc import Sequence
from typing import Literal

from ._background import run_later
from ._connection import Request, ask_for_verdict, try_to_ask
from ._io import BLOCKING, IO, finish
from ._log import warn_once
from ._process import per_process
from ._text import segment

LEASE_HEADER = "X-Tribe-Refresh"
STORE_PATIENCE = 1
DELETE_PATIENCE = 2
INVALIDATE_PATIENCE = 5
LEASE_REPAIR_SECONDS = 15
"""Long enough for a cluster to replace a silent node."""
PAUSE_MIN = 0.25
PAUSE_MAX = 2
ROUND_SECONDS_MAX = 1
"""After this time, the background thread turns to its other chores."""
REPAIRS_MAX = 1000
LEASE_REPAIRS_MAX = 500
"""From this many repairs on, only deletions are added: a lease ends by itself, but an old value may not."""

_KEYS_PATH = "/v1/cache/"


@dataclasses.dataclass
class _Repair:
    path: str
    """Names a key, or has a tag or prefix in its query."""
    lease_name: str | None
    """With this, the repair deletes nothing, but gives back the refresh lease that has this name."""
    failed_at: float
    tried_at: float = 0

    @property
    def is_for_lease(self) -> bool:
        return self.lease_name is not None


class _Repairs:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._pending: dict[tuple[str, str | None], _Repair] = {}
        self._pause = PAUSE_MIN

    def add(self, path: str, lease_name: str | None, delay: float) -> None:
        pending_max = LEASE_REPAIRS_MAX if lease_name else REPAIRS_MAX
        with self._lock:
            has_room = len(self._pending) < pending_max or (path, lease_name) in self._pending
            if has_room:
                self._pending[path, lease_name] = _Repair(path, lease_name, time.monotonic())
        if has_room:
            run_later(self._run_round, delay)
        elif not lease_name:
            warn_once(f"{REPAIRS_MAX} cache repairs are pending, so further ones are dropped; old values may stay")

    def note_success(self, path: str, began: float) -> None:
        """A change that began after a failed one has made its repair needless."""
        repair = self._pending.get((path, None))
        if repair and repair.failed_at <= began:
            self._remove(repair)

    def covers(self, path: str, tags: Sequence[str] | None) -> bool:
        if not self._pending:
            return False
        with self._lock:
            if (path, None) in self._pending:
                return True
            groups = [each for each, _ in self._pending if not each.startswith(_KEYS_PATH)]

        key_as_prefix = path_of_group("prefix", "") + path.removeprefix(_KEYS_PATH)
        if key_as_prefix.startswith(tuple(groups)):
            return True
        if tags is None:
            return any(each.startswith(path_of_group("tag", "")) for each in groups)
        return any(path_of_group("tag", tag) in groups for tag in tags)

    def _run_round(self) -> None:
        """Deletions go before leases, and new repairs before the others. Each kind stops at its first failure."""
        if self is not _repairs():  # `configure` may have named another cluster.
            return
        began = time.monotonic()
        with self._lock:
            repairs = sorted(self._pending.values(), key=lambda repair: (repair.is_for_lease, repair.tried_at))

        failed_kinds: set[bool] = set()
        for repair in repairs:
            now = time.monotonic()
            if repair.is_for_lease and now > repair.failed_at + LEASE_REPAIR_SECONDS:
                self._remove(repair)
            elif now < began + ROUND_SECONDS_MAX and repair.is_for_lease not in failed_kinds:
                repair.tried_at = now
                if self._is_pending(repair) and not finish(_perform_repair(repair)):
                    failed_kinds.add(repair.is_for_lease)
                else:
                    self._remove(repair)

        self._pause = min(self._pause * 2, PAUSE_MAX) if failed_kinds else PAUSE_MIN
        if self._pending:
            run_later(self._run_round, self._pause if failed_kinds else 0)

    def _is_pending(self, repair: _Repair) -> bool:
        return self._pending.get((repair.path, repair.lease_name)) is repair

    def _remove(self, repair: _Repair) -> None:
        with self._lock:
            if self._is_pending(repair):
                del self._pending[repair.path, repair.lease_name]


_repairs = per_process(_Repairs)


async def _perform_repair(repair: _Repair) -> bool:
    """False: another try may succeed."""
    if not repair.lease_name:
        return await ask_for_verdict(BLOCKING, deletion_of(repair.path)) is not None

    # A repeat under the lease's name gets its token.
    question = Request("GET", f"{repair.path}?refresh=1s", headers={LEASE_HEADER: repair.lease_name}, insists=True)
    answer = await ask_for_verdict(BLOCKING, question)
    if answer and (token := answer.header(b"x-tribe-refresh")):
        await give_back_lease(BLOCKING, repair.path, token)
    return answer is not None


def path_of_group(kind: Literal["tag", "prefix"], text: str) -> str:
    return f"/v1/cache?{kind}={segment(text)}"


def is_deletion_pending(path: str, tags: Sequence[str] | None = None) -> bool:
    """Whether a node may still have a value here that this process has deleted. Without `tags`, any tag counts."""
    return _repairs().covers(path, tags)


def deletion_of(path: str) -> Request:
    return Request("DELETE", path, patience=INVALIDATE_PATIENCE if "?" in path else DELETE_PATIENCE, insists=True)


async def send_change(io: IO, path: str, request: Request) -> bool:
    """Whether a node has made the change. If that stays unknown, even by a cancellation, `path` is repaired."""
    began = time.monotonic()
    answer = None
    try:
        answer = await ask_for_verdict(io, request)
    finally:
        if answer is None:
            _repairs().add(path, None, PAUSE_MIN)
    if answer is None or answer.status >= 300:
        return False
    _repairs().note_success(path, began)
    return True


async def give_back_lease(io: IO, path: str, token: str) -> None:
    """Lets the next caller load, who would otherwise wait for a value that does not come."""
    await try_to_ask(io, Request("DELETE", f"{path}/refresh", headers={LEASE_HEADER: token}, insists=True))


def give_back_lease_later(path: str, lease_name: str) -> None:
    """For a caller that was cancelled, or whose request met silence or a 5xx, and that may hold the lease."""
    _repairs().add(path, lease_name, 0)
