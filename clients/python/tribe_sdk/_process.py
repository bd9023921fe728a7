"""State that belongs to one process.

A forked child must not use its parent's sockets, locks or pending reports. uWSGI forks without calling Python's hooks,
so only the process id tells that there has been a fork.
"""
import asyncio
import os
import sys
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T")

_resettable: list[dict[int, Any]] = []


def per_process(make: Callable[[], T], *, survives_reset: bool = False) -> Callable[[], T]:
    """Returns a function that gives the calling process its own value, which is made at first use."""
    values: dict[int, T] = {}
    if not survives_reset:
        _resettable.append(values)

    def get_value() -> T:
        pid = os.getpid()
        try:
            return values[pid]
        except KeyError:
            pass
        # A descendant may get the id of an ancestor that has ended.
        for ancestor in list(values):
            if ancestor != pid:
                values.pop(ancestor, None)
        return values.setdefault(pid, make())

    return get_value


def per_loop(make: Callable[[], T]) -> Callable[[], T]:
    """Like `per_process`, for the running event loop."""
    values_by_loop = per_process(dict[asyncio.AbstractEventLoop, T])

    def get_value() -> T:
        loop = asyncio.get_running_loop()
        values = values_by_loop()
        if loop not in values:
            for other in list(values):
                if other.is_closed():
                    values.pop(other, None)
            values[loop] = make()
        return values[loop]

    return get_value


def reset_state() -> None:
    """Forgets all that this process knows of its nodes."""
    for values in _resettable:
        values.clear()


def may_start_threads() -> bool:
    """False in uWSGI's master, where a thread can leave the forked workers stuck on the GIL."""
    uwsgi = sys.modules.get("uwsgi")
    return uwsgi is None or not hasattr(uwsgi, "worker_id") or bool(uwsgi.worker_id() or uwsgi.mule_id())
