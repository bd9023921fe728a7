"""Functions that each process of a worker calls before its first job, and after its last."""
import inspect
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

from ._hints import signature_of

WorkerHook = Callable[[], object]
Hook = TypeVar("Hook", bound=WorkerHook)

start_preparations: list[WorkerHook] = []
"""An integration's own functions, which come before the start hooks."""
start_hooks: list[WorkerHook] = []
start_cleanups: list[WorkerHook] = []
"""An integration's own functions, which follow the last start hook, if there is any."""
stop_hooks: list[WorkerHook] = []
lost_run_hooks: list[Callable[[Mapping[str, Any]], None]] = []
"""An integration's own functions. Each gets a job whose process has died, in another process of the same worker."""


def on_worker_start(hook: Hook) -> Hook:
    """Has each process of a worker call a function before its first job. If it raises, that process takes no job.

        @tribe.on_worker_start
        async def open_pool() -> None:
            await pool.open()

    Hooks run in the order of their declaration. An async one runs on the event loop of the async jobs.
    """
    start_hooks.append(_checked(hook, "on_worker_start"))
    return hook


def on_worker_stop(hook: Hook) -> Hook:
    """Has each process of a worker call a function after its last job, unless the process crashes or is killed.

        @tribe.on_worker_stop
        async def close_pool() -> None:
            await pool.close()

    The last one that is declared runs first, and together they have 5 seconds. An error is logged.
    """
    stop_hooks.append(_checked(hook, "on_worker_stop"))
    return hook


def _checked(hook: WorkerHook, decorator: str) -> WorkerHook:
    if inspect.isgeneratorfunction(hook) or inspect.isasyncgenfunction(hook):
        raise TypeError(f"{decorator} takes no generator, whose code a worker would never run")
    try:
        signature_of(hook).bind()
    except TypeError:
        raise TypeError(f"{decorator} takes a function that needs no arguments") from None
    except ValueError:  # A function in C may have no signature.
        pass
    return hook
