"""Filling a Redis server or a node, importing from it, and reading all that it holds."""
import subprocess

from cluster import tribe
from resp_client import OK, Error, RESPConnection


def url(server, path: str = "") -> str:
    return f"redis://127.0.0.1:{server.resp_port}{path}"


def run_import(source_url: str, node, *options: str, **environment: str) -> subprocess.CompletedProcess:
    return tribe("import", source_url, *options, **{"TRIBE_URL": f"http://127.0.0.1:{node.port}"} | environment)


def run(server, *commands, database: int = 0) -> list:
    with RESPConnection(server.resp_port) as connection:
        assert connection.call("SELECT", database) == OK
        replies = connection.pipeline(commands)
    assert not [reply for reply in replies if isinstance(reply, Error)]
    return replies


def pairs(words: list) -> dict:
    return dict(zip(words[::2], words[1::2], strict=True))


def stream_contents(call, key: bytes) -> dict:
    counters = pairs(call("XINFO", "STREAM", key))
    groups = [pairs(group) for group in call("XINFO", "GROUPS", key)]
    for group in groups:
        name = group[b"name"]
        group[b"consumers"] = [pairs(consumer)[b"name"] for consumer in call("XINFO", "CONSUMERS", key, name)]
        group[b"pending"] = [(entry, consumer, idle >= 60_000, deliveries)
                             for entry, consumer, idle, deliveries in call("XPENDING", key, name, "-", "+", 10_000)]
    return {"entries": call("XRANGE", key, "-", "+"), "groups": groups,
            "counters": [counters[name] for name in (b"last-generated-id", b"entries-added", b"max-deleted-entry-id")]}


def contents(server, database: int = 0, pattern: str = "*") -> dict:
    with RESPConnection(server.resp_port) as connection:
        call = connection.call
        readers = {
            b"string": lambda key: call("GET", key),
            b"list": lambda key: call("LRANGE", key, 0, -1),
            b"set": lambda key: set(call("SMEMBERS", key)),
            b"hash": lambda key: pairs(call("HGETALL", key)),
            b"zset": lambda key: [(member, float(score))
                                  for member, score in pairs(call("ZRANGE", key, 0, -1, "WITHSCORES")).items()],
            b"stream": lambda key: stream_contents(call, key),
            b"ReJSON-RL": lambda key: call("JSON.GET", key),
        }
        assert call("SELECT", database) == OK
        return {key: readers[call("TYPE", key).text](key) for key in call("KEYS", pattern)}
