"""A JetStream work queue in files, on NATS servers that listen on the loopback interface."""
import json
import os
import re
import socket
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from replicated_queue import QUEUE_NAME, READY_SECONDS, ReplicatedQueue, running
from servers import Server, free_port
from waiting import wait_until

# Debian's, unless another is named: only versions from 2.10 on can sync every write.
NATS = os.environ.get("NATS_BINARY", "/usr/sbin/nats-server")
ANSWER_SECONDS = 2
LOOK_SECONDS = 0.2


class Nats(Server):
    name = "nats"

    def __init__(self, cores: str, peer_port: int, peer_ports: Sequence[int], syncs_always: bool) -> None:
        super().__init__(cores)
        routes = [f"nats://127.0.0.1:{port}" for port in peer_ports if port != peer_port]
        self.settings = {
            "server_name": f"nats{self.port}", "listen": f"127.0.0.1:{self.port}",
            "jetstream": {"store_dir": str(self.folder)} | ({"sync_interval": "always"} if syncs_always else {}),
            "cluster": {"name": "bench", "listen": f"127.0.0.1:{peer_port}", "routes": routes}}

    def command(self) -> list[str]:
        file = self.folder / "nats.conf"
        file.write_text(json.dumps(self.settings, indent=4))
        return [NATS, "--config", str(file)]

    def ask(self, action: str, body: str = "") -> Any:
        """A request about the stream. The answer is empty if none comes, as before the servers have a leader."""
        request = ('CONNECT {"verbose":false}\r\nSUB answer 1\r\n'
                   f"PUB $JS.API.STREAM.{action}.{QUEUE_NAME} answer {len(body)}\r\n{body}\r\n")
        with (suppress(TimeoutError), socket.create_connection(("127.0.0.1", self.port), ANSWER_SECONDS) as connection,
              connection.makefile("rb") as lines):
            connection.sendall(request.encode())
            for line in lines:
                if line.startswith(b"MSG "):
                    return json.loads(lines.read(int(line.split()[-1])))
        return {}

    def current_followers(self) -> int:
        return sum(replica["current"] for replica in self.ask("INFO").get("cluster", {}).get("replicas", []))

    def length(self) -> int:
        return int(self.ask("INFO").get("state", {}).get("messages", 0))


def version() -> str:
    answer = subprocess.run([NATS, "--version"], check=True, capture_output=True, text=True, timeout=READY_SECONDS)
    return str(re.findall(r"\d+\.\d+\.\d+", answer.stdout)[0])


def can_sync_always() -> bool:
    return tuple(map(int, version().split("."))) >= (2, 10)


@contextmanager
def stream(cores: Sequence[str], syncs_always: bool = False) -> Iterator[ReplicatedQueue]:
    ports = [free_port() for _ in cores]
    nodes = [Nats(core, port, ports, syncs_always) for core, port in zip(cores, ports, strict=True)]
    settings = json.dumps({"name": QUEUE_NAME, "storage": "file", "retention": "workqueue", "num_replicas": len(nodes)})
    with running(nodes):
        wait_until(lambda: "config" in nodes[0].ask("CREATE", settings), "NATS makes the stream", READY_SECONDS,
                   LOOK_SECONDS)
        wait_until(lambda: all(node.current_followers() == len(nodes) - 1 for node in nodes),
                   "all NATS servers have the stream", READY_SECONDS, LOOK_SECONDS)
        sync = "`sync_interval: always`" if syncs_always else "syncs every 2 minutes (its default)"
        yield ReplicatedQueue(f"NATS {version()} JetStream R{len(nodes)}, {sync}", nodes, nodes[0].length)
