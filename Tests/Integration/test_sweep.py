"""Every command and every GET route, sent to three durable nodes with three loops each, as large servers run them.

The commands and the routes come from the node's own lists, so a new one joins by itself. If it needs arguments that
cannot be derived, the test fails and says where to add them.
"""
import itertools
import json
import re
from collections import deque
from contextlib import contextmanager, suppress
from urllib.parse import quote, urlencode

import pytest
import receiver
from channels import grant
from cluster import Cluster
from durable_groups import ask, durable, figure, primary, settle
from http_client import BrokenAnswer, Connection, render_request
from job_client import enqueue
from resp_client import OK, QUEUED, BrokenReply, Error, NullArray, RESPConnection
from sweep_commands import Call, every_call
from upstash import BASE64, BEARER
from waiting import wait_until

ROLES = ["primary", "standby"]
# How the right answer to a well-formed call begins, where that is an error.
REFUSALS = {
    "object|idletime": b"ERR An LFU maxmemory policy", "config|rewrite": b"ERR The server is running without",
    "script|kill": b"NOTBUSY", "exec": b"ERR EXEC without MULTI", "discard": b"ERR DISCARD without MULTI",
}
REFUSALS_IN_MULTI = {"multi": b"ERR MULTI calls can not be nested", "watch": b"ERR WATCH inside MULTI"} | dict.fromkeys(
    ["hello", "client|reply", "monitor", "subscribe", "unsubscribe", "psubscribe", "punsubscribe", "ssubscribe",
     "sunsubscribe"], b"ERR Command not allowed inside a transaction")
# In the cache these reach every partition, so a transaction that also counts would not be atomic.
WHOLE_DATABASE = ("keys", "scan", "randomkey", "dbsize", "flushall", "flushdb", "swapdb")
# HTTP has no commands of connections, and a request reaches one database only.
REFUSALS_OVER_HTTP = (b"ERR Command is not available", b"ERR DB index is out of range")
# A busy machine may cause these. The call is then made again, with new keys.
PASSING = ("TRYAGAIN", "CLUSTERDOWN", "LOADING")
PASSING_STATUSES = (503, 504)
EVENTS = "text/event-stream"

# By the name of a parameter, or by the segment of the path before it and its name. `create_resources` adds the job.
PARAMETERS = {
    "key": "sweep", "queue": "sweep", "name": "sweep", "schedules/id": "sweep", "rules/id": "errors",
    "page/file": "main.js", "views/file": "jobs.js", "code": "no_such_route", "cron": "0 3 * * *", "series": "requests",
    "database": 0, "plain": "", "verbose": "", "majority": "",
    "endedAfter": "2020-01-01T00:00:00Z", "endedBefore": "2020-01-01T00:00:00Z",
}
# The parameters of the query without which a route refuses, though the document calls them optional.
NEEDED = {"/v1/schedules/next": ["cron"], "/v1/metrics/history": ["series"], "/v1/listen": ["grant"]}
# A value of a parameter, and what a query needs beside it.
COMPANIONS = {("state", "unfinished"): {"tag": "sweep"}, ("key", "sweep"): {"queue": "sweep"}}
# The node lists neither the routes of QStash nor the streams of Upstash.
UNLISTED = ["/v2/queues", "/v2/queues/sweep", "/v2/schedules", "/v2/dlq", "/v2/events", "/v2/logs",
            "/v2/flowControl/sweep", "/v2/globalParallelism", "/v2/keys"]
UNLISTED_STREAMS = ["/subscribe/news", "/psubscribe/news*", "/monitor"]
# These nodes have no tokens file.
STATUSES = {"/v1/tokens": 409}


class Sweep:
    """Sends to one node, and watches all of them."""

    def __init__(self, cluster: Cluster, role: str):
        self.cluster = cluster
        self.role = role
        self.sent = deque(maxlen=4)
        self.faults = []
        self.tags = itertools.count()
        self.node = self.find_node()

    def find_node(self):
        """Gives database 0 a key, for an empty database has no standby."""
        ask(self.cluster["n1"], ("SET", "resident", 1), number=0)

        def owner_with_standbys():
            owner = primary(self.cluster, 0)
            return all(figure(node, "tribe_group_standbys", 0) for node in self.cluster.others(owner)) and owner

        owner = wait_until(owner_with_standbys, "database 0 has two standbys", 60, 0.05)
        return owner if self.role == "primary" else self.cluster.others(owner)[0]

    def ended(self) -> list:
        return [node for node in self.cluster.nodes if node.process.poll() is not None]

    @contextmanager
    def sending(self, what: str):
        self.sent.appendleft(f"{what}, at {self.node.id} ({self.role})")
        try:
            yield
        except (OSError, BrokenReply, BrokenAnswer) as fault:
            # A node's connections close before its process has ended.
            with suppress(TimeoutError):
                wait_until(self.ended, "a node has ended")
            self.assert_alive()
            pytest.fail(f"{self.sent[0]}: {fault!r}")
        self.assert_alive()

    def assert_alive(self):
        for node in self.ended():
            pytest.fail(f"{node.id} ended with {node.process.returncode} after {self.sent[0]}\n"
                        f"Before that: {list(self.sent)[1:]}\n{node.output()[-3_000:]}", pytrace=False)

    def finish(self):
        """Every node still serves, and has logged no error."""
        with self.sending(f"all else, the last being {self.sent[0]}"):
            for node in self.cluster.nodes:
                ask(node, ("INCR", "finished"), number=0)
        for node in self.cluster.nodes:
            self.faults += [f"{node.id}: {line}" for line in node.log() if line["level"] in ("error", "critical")]
        assert not self.faults, "\n".join(self.faults)

    def command(self, call: Call, database: int, way, is_apart: bool):
        """`is_apart`: its keys have different hash tags, so that they fall on different loops and nodes."""
        if call.is_sweeping:
            self.node = self.find_node()
        what = f"{call} in database {database}, {way.__name__}{', keys apart' * is_apart}"

        def attempt() -> list:
            with self.sending(what):
                reply = self.attempt(call, database, way, is_apart)
            return [] if isinstance(reply, Error) and reply.code in PASSING else [reply]

        (reply,) = wait_until(attempt, f"{what} is served", 60)
        if isinstance(reply, Error):
            is_right = reply.text.startswith(refusals(call, database, way, is_apart))
        else:
            is_right = reply not in (None, NullArray) or all(key.startswith("$new") for key in call.keys)
        if not is_right:
            self.faults.append(f"{what}: {reply}")

    def attempt(self, call: Call, database: int, way, is_apart: bool):
        """On a connection and with keys of its own, so that no call depends on what another has left."""
        tag = next(self.tags)
        names = {key: f"{{{self.role}{next(self.tags) if is_apart else tag}}}{key[1:]}" for key in call.keys}
        with RESPConnection(self.node.resp_port, timeout=60) as redis:
            for reply in redis.pipeline([("SELECT", database), *call.seeds(names)]):
                if isinstance(reply, Error):
                    assert reply.code in PASSING, f"the keys of {call}: {reply}"
                    return reply
            return way(self.node, redis, database, call.spelled(names))

    def route(self, target: str, is_stream: bool):
        """A stream is closed once its head has come."""
        def status() -> int | None:
            with self.sending(f"GET {target}"), Connection(self.node.port, timeout=60) as client:
                client.send(render_request("GET", target, client.host, {"Accept": EVENTS} if is_stream else {}))
                answer = client.read_response(is_head=is_stream)
            return None if answer.status in PASSING_STATUSES else answer.status

        if (found := wait_until(status, f"GET {target} is served", 60, 0.1)) != STATUSES.get(target, 200):
            self.faults.append(f"GET {target}: {found}")


def plainly(node, redis, database: int, words: list[str]):
    return redis.call(*words)


def inside_multi(node, redis, database: int, words: list[str], before: tuple = ()):
    assert redis.pipeline([["MULTI"], *before]) == [OK] + [QUEUED] * len(before)
    if (reply := redis.call(*words)) != QUEUED:
        return reply
    replies = redis.call("EXEC")
    return replies[-1] if isinstance(replies, list) else replies


def behind_a_write_inside_multi(node, redis, database: int, words: list[str]):
    """The write takes the transaction to a primary, which a command without keys does not."""
    return inside_multi(node, redis, database, words, before=(["INCR", "written"],))


def as_a_get_route(node, redis, database: int, words: list[str]):
    with Connection(node.port, timeout=60) as client:
        path = "/".join(quote(word, safe="") for word in words)
        answer = client.request("GET", f"/db/{database}/{path}", BASE64 | BEARER).json()
    return Error(answer["error"].encode()) if "error" in answer else answer["result"]


def refusals(call: Call, database: int, way, is_apart: bool) -> tuple[bytes, ...]:
    is_parted = database == 16 and way is behind_a_write_inside_multi and call.name in WHOLE_DATABASE
    known = [REFUSALS.get(call.name), (is_apart or is_parted) and b"CROSSSLOT"]
    # A client that has selected a database is offered no cluster mode.
    if database != 0 and call.name == "cluster|info":
        known.append(b"ERR This instance has cluster support disabled")
    if way is as_a_get_route:
        known += REFUSALS_OVER_HTTP
    elif way is not plainly:
        known.append(REFUSALS_IN_MULTI.get(call.name))
    return tuple(filter(None, known))


def create_resources(node) -> dict:
    """Makes what `PARAMETERS` names, and returns them all."""
    with Connection(node.port, timeout=60) as client:
        for method, path, body in [
                ("PUT", "/v1/cache/sweep", 1), ("PUT", "/v1/breakers/sweep", {"minimumCalls": 7}),
                ("PUT", "/v1/queues/sweep/schedules/sweep", {"cron": "0 3 1 1 *", "job": {"type": "work"}}),
                ("POST", "/v2/queues", {"queueName": "sweep"})]:
            answer = client.request(method, path, {"Content-Type": "application/json"}, json.dumps(body).encode())
            assert answer.status in (200, 201, 204), answer
        job = enqueue(client, "sweep", limit={"key": "sweep", "concurrency": 1})
        return PARAMETERS | {"jobs/id": job, "grant": grant(node, "sweep")}


def targets(path: str, operation: dict, known: dict) -> list[str]:
    """The route as it is, and with each value of a parameter of its query that the document or `known` has."""
    def fill(match: re.Match) -> str:
        before, name = match.groups()
        value = known.get(f"{before}/{name}", known.get(name))
        assert value is not None, f"add a value for {{{name}}} of {path} to PARAMETERS"
        return f"{before}/{value}"

    needed = {name: known[name] for name in NEEDED.get(path, [])}
    queries = [needed]
    for parameter in operation.get("parameters", []):
        if parameter.get("in") == "query" and (name := parameter["name"]) not in needed:
            schema = parameter["schema"]
            values = ["true"] if schema.get("type") == "boolean" else [known[name]] if name in known else []
            queries += [needed | {name: value} | COMPANIONS.get((name, value), {})
                        for value in schema.get("enum", values)]
    filled = re.sub(r"([^/]*)/\{(\w+)\}", fill, path)
    return [f"{filled}?{urlencode(query, quote_via=quote)}".rstrip("?") for query in queries]


@pytest.fixture(scope="module")
def cluster():
    settings = durable(loops=3, replicas=3, cache={"memory": "128MiB"}) | receiver.SETTINGS
    cluster = Cluster(3, settings, secret=True)
    try:
        receiver.give_keys(cluster, receiver.new_key())
        yield cluster.start()
    finally:
        cluster.end()


@pytest.fixture(params=ROLES)
def sweep(request, cluster) -> Sweep:
    """Starts the nodes that an earlier test has ended, so that each test reports a cause of its own."""
    for node in cluster.nodes:
        if node.process.poll() is not None:
            node.start()
    settle(cluster)
    return Sweep(cluster, request.param)


def test_every_command_is_answered_and_ends_no_node(sweep):
    with RESPConnection(sweep.node.resp_port) as redis:
        calls = every_call(redis)
    # The databases are emptied last, so that all other calls find keys in them.
    for call in sorted(calls, key=lambda call: call.is_sweeping):
        ways = [plainly, inside_multi, as_a_get_route] + [behind_a_write_inside_multi] * (not call.keys)
        for database, way in itertools.product((16, 0), ways):
            sweep.command(call, database, way, is_apart=False)
            if database == 16 and len(call.keys) > 1:
                sweep.command(call, database, way, is_apart=True)
    sweep.finish()


def test_every_get_route_is_answered_and_ends_no_node(sweep):
    known = create_resources(sweep.node)
    for path, methods in sweep.node.get("/openapi.json")["paths"].items():
        if operation := methods.get("get"):
            for target in targets(path, operation, known):
                sweep.route(target, EVENTS in operation["responses"]["200"].get("content", {}))
    for target in UNLISTED + UNLISTED_STREAMS:
        sweep.route(target, target in UNLISTED_STREAMS)
    sweep.finish()
