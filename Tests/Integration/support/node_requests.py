"""Reaching one node: by HTTP, by the Redis protocol, or with a `tribe` command."""
import json
import subprocess

from cluster import tribe
from http_client import Connection
from resp_client import RESPConnection


def request(node, method: str, path: str, body: bytes | None = None, **headers: str):
    with Connection(node.port) as client:
        return client.request(method, path, headers, body)


def run(node, *words) -> subprocess.CompletedProcess:
    return tribe(*map(str, words), "--url", node.url)


def succeed(node, *words) -> dict:
    done = run(node, *words, "--json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def connect(node, database: int = 0):
    return RESPConnection(node.resp_port, node.entry["host"], database=database)
