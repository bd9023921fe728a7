"""A cluster of real nodes on this machine, each with a settings file and a data folder of its own."""
import json
import os
import secrets
import socket
import subprocess
import time
from pathlib import Path

import placement
from http_client import Connection
from servers import TRIBE, Tribe, free_port
from waiting import wait_until

HOST = "127.0.0.1"
NAME = "test"


class ClusterMember(Tribe):
    """One node of a cluster. `roster` is the list of nodes that its own copy of the settings has at first."""

    def __init__(self, node_id: str, hosts: dict | None = None, prefix: tuple[str, ...] = ()):
        super().__init__()
        self.id = node_id
        # What goes before the command: to run it in a network namespace.
        self.prefix = prefix
        self.program = TRIBE
        self.entry = {"id": node_id, "host": HOST, "peer": free_port(), "http": free_port(), "resp": free_port()}
        self.entry |= hosts or {}
        self.settings_file = self.folder / "cluster.json"

    def write(self, members: dict):
        draft = self.folder / "cluster.json.draft"
        draft.write_text(json.dumps(members, indent=4))
        os.replace(draft, self.settings_file)

    def command(self) -> list[str]:
        return [*self.prefix, str(self.program), "start", "--config", str(self.settings_file), "--node", self.id]

    @property
    def url(self) -> str:
        return f"http://{self.entry['host']}:{self.entry['http']}"

    def start(self):
        self.port = 0
        return super().start()

    def get(self, path: str) -> dict:
        with Connection(self.port, self.entry["host"]) as client:
            response = client.request("GET", path)
            assert response.status == 200, response
            return response.json()

    def hears_all(self) -> bool:
        try:
            return not self.get("/v1/cluster/status")["missing"]
        except AssertionError as refusal:
            # A node that has just started may be too busy to answer in time.
            if "status=503" not in str(refusal):
                raise
            return False

    def takes_traffic(self) -> bool:
        with Connection(self.port, self.entry["host"]) as client:
            return client.request("GET", "/readyz").status == 200

    def issues(self) -> list[str]:
        """Why the cluster has not settled, as this node sees it."""
        try:
            issues = self.get("/v1/cluster/status")["issues"]
        except AssertionError as refusal:
            # A node that has just started may be too busy to answer in time.
            issues = [str(refusal)]
        if not issues and not self.get("/v1/cluster/partitions")["jobs"]:
            issues = ["jobs have not begun"]
        return [f"{self.id} says: {issue}" for issue in issues]

    def states(self) -> dict[str, str]:
        """How it sees each member."""
        return {member["id"]: member["state"] for member in self.get("/v1/cluster")["members"]}

    def own_keys(self, prefix: str, count: int) -> list[str]:
        """Tries `count` keys, and returns the ones whose primary is this node."""
        own = {each["id"] for each in self.get("/v1/cluster/partitions")["partitions"] if each["primary"] == self.id}
        seed = placement.xxh3(NAME.encode())
        keys = (f"{prefix}:{number}" for number in range(count))
        return [key for key in keys if placement.xxh3(key.encode(), seed) % placement.PARTITIONS in own]

    def kill(self):
        """At once, as a crash does. A stopped process dies of it too."""
        super().kill()

    def changes(self, member: str) -> list[dict]:
        """What it has logged of a member: every change of its state, in order."""
        return [line for line in self.log()
                if line["message"].startswith(("member is ", "member has ")) and line.get("member") == member]


class Cluster:
    """`count` nodes n1, n2, …; the first roster has all of them."""

    def __init__(self, count: int, settings: dict | None = None, secret: bool = False):
        self.settings = settings or {}
        self.nodes = [ClusterMember(f"n{number}") for number in range(1, count + 1)]
        self.generation = 1
        self.secret = secrets.token_hex(32) if secret else None
        for node in self.nodes:
            self.give_settings(node)

    def members(self, nodes: list[ClusterMember] | None = None) -> dict:
        entries = [node.entry for node in nodes or self.nodes]
        return {"cluster": NAME, "generation": self.generation, "loops": 1, "cache": {"memory": "32MiB"},
                "dataDir": "data", "nodes": entries} | Tribe.file_defaults | self.settings

    def give_settings(self, node: ClusterMember, **more):
        if self.secret and "secretFile" not in more:
            write_secret(node.folder / "secret", self.secret)
            more["secretFile"] = "secret"
        node.write(self.members() | more)

    def __getitem__(self, node_id: str) -> ClusterMember:
        return next(node for node in self.nodes if node.id == node_id)

    def start(self, settled: bool = True):
        """Returns once the cluster has settled or, with `settled=False`, as soon as every node is ready."""
        for node in self.nodes:
            node.start()
        self.wait_until_well()
        # A member may be known to be alive from gossip, before there is a link to it.
        wait_until(lambda: all(node.hears_all() for node in self.nodes), "all nodes answer each other", 15)
        wait_until(lambda: all(node.takes_traffic() for node in self.nodes), "all nodes are ready", 60)
        if settled:
            self.wait_until_settled()
        return self

    def wait_until_settled(self, seconds: float = 90) -> None:
        """Until every running node reports that cache, jobs and durable databases are whole, and that nothing moves."""
        issues: list[str] = []

        def is_settled() -> bool:
            issues[:] = next(filter(None, (node.issues() for node in self.running())), [])
            return not issues

        try:
            wait_until(is_settled, "the cluster has settled", seconds, interval=0.05)
        except TimeoutError as error:
            raise TimeoutError("; ".join([str(error), *issues])) from None

    def running(self) -> list[ClusterMember]:
        return [node for node in self.nodes if node.process is not None and node.process.poll() is None]

    def wait_until_well(self, seconds: float = 15):
        """Until every running node sees all nodes of the roster alive."""
        wait_until(self.is_well, "all members see each other alive", seconds)

    def wait_until_copied(self, seconds: float = 120, copies: int = 2) -> None:
        """Until every running node knows so many complete copies of each partition, and nothing moves."""

        def is_copied(node: ClusterMember) -> bool:
            partitions = node.get("/v1/cluster/partitions")["partitions"]
            return all(len(partition["complete"]) >= copies and not partition["moving"] for partition in partitions)

        wait_until(lambda: all(map(is_copied, self.running())), f"{copies} copies of everything", seconds,
                   interval=0.3)

    def is_well(self) -> bool:
        try:
            return all(set(node.states().values()) == {"alive"} for node in self.running())
        except OSError:
            return False

    def wait_until_seen(self, node_id: str, state: str, by: list[ClusterMember], seconds: float = 15) -> float:
        """Until each of `by` sees the node in this state; seconds that it took."""
        began = time.monotonic()
        wait_until(lambda: all(node.states().get(node_id) == state for node in by), f"{node_id} is {state}", seconds,
                   interval=0.005)
        return time.monotonic() - began

    def others(self, node: ClusterMember) -> list[ClusterMember]:
        return [other for other in self.running() if other is not node]

    def add(self, node: ClusterMember):
        self.nodes.append(node)
        self.generation += 1

    def end(self):
        for node in self.nodes:
            if node.process is not None and node.process.poll() is None:
                node.kill()
            node.discard()


def write_secret(file: Path, *lines: str):
    """Replaces it as a whole, readable by its owner alone."""
    draft = file.with_suffix(".draft")
    draft.touch(mode=0o600)
    draft.write_text("".join(f"{line}\n" for line in lines))
    os.replace(draft, file)


def tribe(*words: str, **environment: str) -> subprocess.CompletedProcess:
    return subprocess.run([TRIBE, *words], env=os.environ | environment, capture_output=True, text=True, timeout=60)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0
