"""What the clusters of the jobs benchmark have in common."""
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from servers import Server

# Of the brokers' queue, as in job_load/brokers.c.
QUEUE_NAME = "jobs"
READY_SECONDS = 120


@dataclass
class ReplicatedQueue:
    """An empty queue with a copy on each of the servers."""

    # For the table: what it is, and when it syncs.
    label: str
    servers: Sequence[Server]
    length: Callable[[], int]


@contextmanager
def running(servers: Sequence[Server]) -> Iterator[None]:
    """Starts them in order. At the end they are killed and their files removed, also if one did not start."""
    try:
        for server in servers:
            server.start()
        yield
    finally:
        for server in reversed(servers):
            if server.process is not None and server.process.poll() is None:
                server.kill()
            server.discard()
