"""The supervisor's handle on one runner."""
import asyncio
import contextlib
import dataclasses
import json
import os
import signal
import socket
import sys
import time
from collections.abc import Callable
from typing import Any

from .._runs import Ending
from .options import RUNNER_VARIABLE, WorkerOptions

KILL_SECONDS = 5
"""How long a handler has to stop, and a runner to exit."""
DRAIN_SECONDS = 1
"""How long the last messages of a runner that has ended may take."""


@dataclasses.dataclass(eq=False)
class Assignment:
    """A leased job that a runner has been given."""

    id: str
    token: str
    type: str
    job: dict[str, Any]
    timer: asyncio.TimerHandle | None = None
    """For its time limit, and then for killing its runner."""
    forced_ending: Ending | None = None
    """Why it was told to stop."""
    logged_ending: Ending | None = None
    """How it has ended, if its runner has logged that already. It stands even if the runner then dies."""


class RunnerProcess(asyncio.Protocol):
    def __init__(self, on_message: Callable[["RunnerProcess", dict[str, Any]], None]) -> None:
        loop = asyncio.get_running_loop()
        self.types: dict[str, dict[str, Any]] = {}
        self.assignments: dict[int, Assignment] = {}
        self.started_at = time.time()
        self.run_count = 0
        self.was_killed = False
        self.relays_outboxes = False
        self.hello: asyncio.Future[dict[str, Any]] = loop.create_future()
        self.retired = asyncio.Event()
        """Set once it takes no more jobs. It exits when those that it has are done."""
        self._on_message = on_message
        self._closed: asyncio.Future[None] = loop.create_future()
        self._unread = bytearray()
        self._exit_timer: asyncio.TimerHandle | None = None
        self._transport: asyncio.Transport
        self._process: asyncio.subprocess.Process

    async def start(self, options: WorkerOptions) -> None:
        ours, theirs = socket.socketpair()
        with theirs:
            environment = os.environ | {RUNNER_VARIABLE: json.dumps([theirs.fileno(), dataclasses.asdict(options)])}
            self._process = await asyncio.create_subprocess_exec(
                sys.executable, *options.runner_arguments, env=environment, pass_fds=[theirs.fileno()],
                start_new_session=True)
        self._transport, _ = await asyncio.get_running_loop().create_connection(lambda: self, sock=ours)

    async def wait_for_exit(self) -> int:
        """Returns the exit code, once the last messages are read and the processes that it has left are killed."""
        # The end of the socket is no sign, because a handler's own forks keep that open.
        code = await self._process.wait()
        self._kill_group()
        self.retired.set()
        await asyncio.wait([self._closed], timeout=DRAIN_SECONDS)
        self._transport.abort()
        if self._exit_timer:
            self._exit_timer.cancel()
        return code

    def send(self, message: dict[str, Any]) -> None:
        if not self._transport.is_closing():
            self._transport.write(json.dumps(message).encode() + b"\n")

    def retire(self) -> None:
        self.retired.set()
        self.maybe_exit()

    def maybe_exit(self) -> None:
        if self.retired.is_set() and not self.assignments:
            self.ask_to_exit()

    def ask_to_exit(self) -> None:
        if not self._exit_timer:
            self.send({"kind": "exit"})
            self._exit_timer = asyncio.get_running_loop().call_later(KILL_SECONDS, self.kill)

    def kill(self) -> None:
        if self._process.returncode is None:
            self.was_killed = True
            self.retired.set()
            self._kill_group()

    def data_received(self, data: bytes) -> None:
        self._unread += data
        if b"\n" not in data:
            return
        *lines, self._unread = self._unread.split(b"\n")
        for line in lines:
            message = json.loads(line)
            if message["kind"] == "hello":
                self.types = message["types"]
                self.hello.set_result(message)
            else:
                self._on_message(self, message)

    def connection_lost(self, error: Exception | None) -> None:
        self.retired.set()
        self._closed.set_result(None)

    def _kill_group(self) -> None:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self._process.pid, signal.SIGKILL)
