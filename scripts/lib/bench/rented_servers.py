"""The servers of `scripts/bench rented`: a preloaded library slows their syncs, and a relay delays their links."""
import os
import socket
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import cast

from bench_groups import SYNCING, primary, replicate, settle
from cluster import HOST, Cluster
from job_groups import groups
from measuring import DURABLE
from replicated_queue import running
from report import median
from servers import Redis, Server, free_port
from waiting import wait_until

SOURCES = Path(__file__).with_name("rented")
PROBE_COUNT = 200
LOG_LINES = 40
SYNC_PROBE = f"""
import os, sys, time
file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_DSYNC)
for _ in range({PROBE_COUNT}):
    began = time.monotonic()
    os.pwrite(file, bytes(4096), 0)
    print(time.monotonic() - began)
"""


class Relay(Server):
    """Makes a round trip to each of `ports` take `trip_ms` longer, for those who connect to its detour."""

    name = "relay"

    def __init__(self, program: Path, trip_ms: float, ports: Sequence[int]) -> None:
        super().__init__()
        self.detours = {port: free_port() for port in ports}
        self.pairs = [f"{port}:{detour}" for port, detour in self.detours.items()]
        self._command = [str(program), str(round(trip_ms * 1000 / 2)), *self.pairs]

    def command(self) -> list[str]:
        return self._command

    def is_ready(self) -> bool:
        return "ready" in self.output()


class RentedRedis(Redis):
    def __init__(self, options: dict[str, str] | None) -> None:
        super().__init__(options=options)
        self.variables: dict[str, str] = {}

    def environment(self) -> dict[str, str]:
        return super().environment() | self.variables


@dataclass
class Conditions:
    """`folder` holds the programs that `build` makes."""

    folder: Path
    sync_ms: float
    trip_ms: float

    def build(self) -> None:
        clang = ["clang", "-O2", "-Wall", "-Wextra", "-Werror", "-pthread", "-o"]
        subprocess.run([*clang, self.folder / "preload.so", "-shared", "-fPIC", SOURCES / "preload.c"], check=True)
        subprocess.run([*clang, self.folder / "relay", SOURCES / "relay.c"], check=True)

    def make_relay(self, ports: Sequence[int]) -> Relay:
        return Relay(self.folder / "relay", self.trip_ms, ports)

    def variables(self, pairs: Sequence[str] = ()) -> dict[str, str]:
        return {"LD_PRELOAD": str(self.folder / "preload.so"), "RENTED_DETOURS": " ".join(pairs),
                "RENTED_SYNC_MICROSECONDS": str(round(self.sync_ms * 1000))}

    def time_sync(self) -> float:
        """The milliseconds that a synced write really takes."""
        output = subprocess.run([sys.executable, "-c", SYNC_PROBE, self.folder / "probe"], stdout=subprocess.PIPE,
                                env=os.environ | self.variables(), check=True, timeout=60).stdout
        return 1000 * median(map(float, output.split()))

    def time_trip(self) -> float:
        """The milliseconds that a round trip through the relay really takes."""
        with socket.create_server((HOST, 0)) as listener, self.make_relay([listener.getsockname()[1]]) as relay:
            listener.settimeout(10)
            [detour] = relay.detours.values()
            with socket.create_connection((HOST, detour), 10) as near, listener.accept()[0] as far:
                far.settimeout(10)
                times = []
                for _ in range(PROBE_COUNT):
                    began = time.monotonic()
                    near.sendall(b".")
                    far.sendall(far.recv(1))
                    near.recv(1)
                    times.append(time.monotonic() - began)
        return 1000 * median(times)

    @contextmanager
    def tribe(self, program: Path, count: int, loops: int) -> Iterator[Cluster]:
        # Channels need the secret, to sign grants.
        cluster = Cluster(count, {"replicas": 3, "loops": loops, "cache": {"memory": "256MiB"}}, secret=True)
        relay = self.make_relay([cast(int, node.entry["peer"]) for node in cluster.nodes])
        for node in cluster.nodes:
            node.program = program
            node.settings = self.variables(relay.pairs)
        try:
            with running([relay]), logs_on_failure(str(program), [*cluster.nodes, relay]):
                settle(cluster.start())
                # Until then, each call to the log costs one more round trip.
                wait_until(lambda: groups(cluster.nodes[0])[DURABLE]["leader"] == primary(cluster).id,
                           "the primary of database 0 leads its log", 60, 0.1)
                yield cluster
        finally:
            cluster.end()

    @contextmanager
    def redis(self, count: int, syncs: bool) -> Iterator[list[RentedRedis]]:
        """The first server is the primary."""
        servers = [RentedRedis(SYNCING if syncs else None) for _ in range(count)]
        relay = self.make_relay([servers[0].port])
        for server in servers:
            server.variables = self.variables(relay.pairs)
        with running([relay, *servers]), logs_on_failure(Redis.program, [*servers, relay]):
            replicate(servers[0], list(servers[1:]))
            yield servers


@contextmanager
def logs_on_failure(title: str, servers: Sequence[Server]) -> Iterator[None]:
    try:
        yield
    except Exception:
        for server in servers:
            if server.process:
                code = server.process.poll()
                state = "still running" if code is None else f"ended with {code}"
                print(f"--- {title}: {getattr(server, 'id', server.name)}, {state}",
                      *server.output().splitlines()[-LOG_LINES:], sep="\n", file=sys.stderr)
        raise
