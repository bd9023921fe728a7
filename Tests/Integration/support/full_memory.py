"""Nodes whose memory is full, and a model of the work that runs on them."""
import contextlib
import json
import re

from cluster import Cluster
from http_client import Connection
from resp_client import Error, NullType, RESPConnection, Status

MIB = 1 << 20
MEMORY = 16 * MIB
# Runs the commands in ARGV[1].
SCRIPT = """local replies = {}
for i, words in ipairs(cjson.decode(ARGV[1])) do replies[i] = redis.call(unpack(words)) end
return replies"""


@contextlib.contextmanager
def small_cluster(count, eviction="evict"):
    cluster = Cluster(count, settings={"jobPartitions": 1, "loops": 2, "replicas": 3,
                                       "cache": {"memory": "16MiB", "eviction": eviction}})
    try:
        yield cluster.start()
    finally:
        cluster.end()


def plain(reply):
    """A reply as the REST interface gives it, with an error as its code."""
    if isinstance(reply, dict):
        return reply["error"].split()[0] if "error" in reply else reply["result"]
    if isinstance(reply, list):
        return [plain(item) for item in reply]
    if isinstance(reply, Error):
        return reply.code
    if isinstance(reply, Status):
        return reply.text.decode()
    if isinstance(reply, NullType):
        return None
    return reply.decode() if isinstance(reply, bytes) else reply


class Front:
    """One database of a node, over RESP or REST. The default is a cache."""

    def __init__(self, node, database=16, is_rest=False):
        self.node = node
        self.database = database
        self.is_rest = is_rest

    def __call__(self, *words):
        return self.post("", words) if self.is_rest else self.pipeline([words])[0]

    def pipeline(self, commands):
        if self.is_rest:
            return self.post("/pipeline", commands)
        with RESPConnection(self.node.resp_port) as connection:
            return plain(connection.pipeline([("SELECT", self.database), *commands]))[1:]

    def transaction(self, commands):
        if self.is_rest:
            return self.post("/multi-exec", commands)
        return self.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]

    def script(self, commands, header=""):
        return self(*script_call(commands, header))

    def post(self, path, body):
        with Connection(self.node.port) as connection:
            return plain(connection.request("POST", f"/db/{self.database}{path}", {}, json.dumps(body).encode()).json())

    def figure(self, name):
        return int(re.search(rf"\b{name}:(\d+)", self("INFO"))[1])

    def fill_kept(self, key="{m}filler"):
        for size in (100_000, 2_000, 50):
            assert any(self("RPUSH", key, "f" * size) == "OOM" for _ in range(2_000))

    def fill_cache(self, pages=2_500, first=0):
        for start in range(first, first + pages, 20):
            self.pipeline([("SET", f"page:{number}", "p" * 8_000) for number in range(start, start + 20)])


def script_call(commands, header=""):
    return "EVAL", header + SCRIPT, 1, commands[0][1], json.dumps(commands)


class Model:
    def __init__(self):
        self.counter = 0
        self.lists = {"{m}ready": [], "{m}active": []}

    def apply(self, name, key, *words):
        if name == "INCR":
            self.counter += 1
            return self.counter
        items = self.lists[key]
        if name == "RPUSH":
            items.extend(words)
            return len(items)
        if name == "LRANGE":
            return list(items)
        if name == "DEL":
            self.lists[key] = []
            return int(bool(items))
        assert name in ("LPOP", "LMOVE")
        item = items.pop(0) if items else None
        if name == "LMOVE" and item:
            self.lists[words[0]].append(item)
        return item
