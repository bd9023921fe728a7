"""A quorum queue on RabbitMQ nodes that listen on the loopback interface and keep all files in their own folders."""
import json
import os
import secrets
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import procfs
from replicated_queue import QUEUE_NAME, READY_SECONDS, ReplicatedQueue, running
from servers import Server, free_port

# Debian's wrappers in /usr/sbin would switch to the user and the folders of the system's own broker.
PROGRAMS = Path("/usr/lib/rabbitmq/bin")


class PortMapper(Server):
    """Erlang nodes find each other through it. Left alone they would start one that outlives them."""

    name = "epmd"

    def __init__(self) -> None:
        super().__init__()
        cookie = self.folder / ".erlang.cookie"
        cookie.touch(mode=0o600)
        cookie.write_text(secrets.token_hex(16))

    def command(self) -> list[str]:
        return ["epmd", "-address", "127.0.0.1", "-port", str(self.port)]


class RabbitMQ(Server):
    """Joins the cluster of `first`, or begins one."""

    name = "rabbitmq"
    start_seconds = READY_SECONDS

    def __init__(self, cores: str, mapper: PortMapper, first: "RabbitMQ | None" = None) -> None:
        super().__init__(cores)
        self.mapper, self.first = mapper, first
        self.node = f"rabbit{self.port}@localhost"
        self.peer_port = free_port()

    def command(self) -> list[str]:
        settings = [f"listeners.tcp.1 = 127.0.0.1:{self.port}"]
        if self.first is not None:
            settings += ["cluster_formation.peer_discovery_backend = classic_config",
                         f"cluster_formation.classic_config.nodes.1 = {self.first.node}"]
        (self.folder / "rabbitmq.conf").write_text("\n".join(settings) + "\n")
        return [str(PROGRAMS / "rabbitmq-server")]

    def environment(self) -> dict[str, str]:
        files = {"CONFIG_FILE": "rabbitmq.conf", "ADVANCED_CONFIG_FILE": "advanced.config", "CONF_ENV_FILE": "env.conf",
                 "ENABLED_PLUGINS_FILE": "plugins", "MNESIA_BASE": "data", "LOG_BASE": "log"}
        return {f"RABBITMQ_{name}": str(self.folder / file) for name, file in files.items()} | {
            "PATH": os.environ["PATH"], "LANG": "C.UTF-8", "HOME": str(self.mapper.folder),
            "ERL_EPMD_PORT": str(self.mapper.port), "ERL_CRASH_DUMP_SECONDS": "0",
            "ERL_FLAGS": "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
            "RABBITMQ_NODENAME": self.node, "RABBITMQ_DIST_PORT": str(self.peer_port)}

    @property
    def pids(self) -> list[int]:
        """The Erlang machine, which a shell script has started."""
        return procfs.children(super().pids[0])

    def ask(self, program: str, *words: str) -> str:
        return subprocess.run([PROGRAMS / program, "--quiet", *words], env=self.environment(), check=True,
                              stdout=subprocess.PIPE, text=True, timeout=READY_SECONDS).stdout

    def declare_queue(self) -> int:
        """Makes the queue unless it is there, and returns its length."""
        import pika  # type: ignore[import-not-found, import-untyped, unused-ignore]

        with pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", self.port)) as connection:
            answer = connection.channel().queue_declare(QUEUE_NAME, durable=True, arguments={"x-queue-type": "quorum"})
        return int(answer.method.message_count)


@contextmanager
def quorum_queue(cores: Sequence[str]) -> Iterator[ReplicatedQueue]:
    mapper = PortMapper()
    first = RabbitMQ(cores[0], mapper)
    nodes = [first, *(RabbitMQ(core, mapper, first) for core in cores[1:])]
    with running([mapper, *nodes]):
        first.declare_queue()
        # A node that fails to join goes on alone.
        members = json.loads(first.ask("rabbitmq-queues", "quorum_status", QUEUE_NAME, "--formatter", "json"))
        if len(members) != len(nodes):
            raise RuntimeError(f"the quorum queue is not on all nodes: {members}")
        version = first.ask("rabbitmqctl", "version").strip()
        yield ReplicatedQueue(f"RabbitMQ {version} quorum queue, syncs before it confirms", nodes, first.declare_queue)
