"""Three nodes as in production, with tokens and a secret, and connections that show the token."""
import json
from typing import Any

import receiver
import tokens
from cluster import Cluster, ClusterMember
from deployed import TOKEN
from event_stream import EventStream
from http_client import Connection

# Little enough that the job files reach their final size within minutes.
FINISHED_JOBS_KEPT = 100
SETTINGS = {"loops": 2, "tokensFile": "tokens.json", "cache": {"memory": "64MiB"},
            "jobs": receiver.SETTINGS["jobs"] | {"retention": {"count": FINISHED_JOBS_KEPT}}}


class Refused(Exception):
    """A node has answered with an error."""


class Authorized(Connection):
    """Adds the token to every request."""

    def send(self, data: bytes) -> None:
        super().send(data.replace(b"\r\n", f"\r\nAuthorization: Bearer {TOKEN}\r\n".encode(), 1))

    def ask(self, method: str, path: str, body: object = None, headers: dict[str, str] | None = None) -> Any:
        """JSON in and out. Raises `Refused` unless the request succeeds."""
        answer = self.request(method, path, headers, None if body is None else json.dumps(body).encode())
        if answer.status >= 300:
            raise Refused(f"{answer.status} {answer.json().get('detail')}")
        return answer.json() if answer.body else None


class AuthorizedStream(Authorized, EventStream):
    """Server-sent events for a client with the token."""


class Node(ClusterMember):
    def get(self, path: str) -> Any:
        with Authorized(self.port) as client:
            return client.ask("GET", path)


def deployed_cluster() -> Cluster:
    """Not started yet."""
    cluster = Cluster(0, SETTINGS, secret=True)
    cluster.nodes += [Node(f"n{number}") for number in (1, 2, 3)]
    for node in cluster.nodes:
        tokens.write(node.folder / "tokens.json", [tokens.entry("everything", [*tokens.ALL_ROLES, "scripts"], TOKEN)])
        cluster.give_settings(node)
    receiver.give_keys(cluster, receiver.new_key())
    return cluster
