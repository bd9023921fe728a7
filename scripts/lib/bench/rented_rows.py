"""The rows of `scripts/bench rented`: what each times, what the other clients do meanwhile, and its floor."""
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum

import rented_clients as clients
from bench_channels import LOG_DATABASE
from bench_groups import primary
from cluster import Cluster, ClusterMember
from http_client import Connection
from job_groups import groups, partition_of
from rented_clients import VALUE, Others, Timer, commands, library, posts


class Place(Enum):
    ALONE = "one node"
    PRIMARY = "at the primary"
    OTHER = "at another node"


@dataclass(frozen=True)
class Floor:
    """The exchanges that must follow each other. Nothing counts that can share a sync, or run beside them."""

    # A leader sends a write to its followers while it syncs, so a write takes one sync and one round trip.
    writes: int = 0
    # A majority must confirm the primary of a durable read, and a replica must take a write of the cache.
    confirmations: int = 0

    def count(self, place: Place) -> tuple[int, int]:
        """Syncs and round trips. Another node must also pass each exchange on to the primary."""
        trips_each = {Place.ALONE: 0, Place.PRIMARY: 1, Place.OTHER: 2}[place]
        return self.writes, trips_each * (self.writes + self.confirmations)


@dataclass(frozen=True)
class Service:
    others: Others
    find_primary: Callable[[Cluster], ClusterMember]


def leader_of_queue(cluster: Cluster) -> ClusterMember:
    with Connection(cluster.nodes[0].port) as connection:
        partition = partition_of(clients.post(connection, "/v1/jobs", {"type": "other"}).json()["id"])
    return cluster[str(groups(cluster.nodes[0])[partition]["leader"])]


def primary_of_channels(cluster: Cluster) -> ClusterMember:
    return cluster[cluster.nodes[0].get("/v1/cluster/partitions")["partitions"][LOG_DATABASE]["primary"]]


DATABASE = Service(Others(1000, clients.key_writer), primary)
JOBS = Service(Others(400, clients.poster("/v1/jobs", {"type": "other", "payload": VALUE})), leader_of_queue)
CHANNELS = Service(Others(400, clients.poster("/v1/channels/other/events", VALUE)), primary_of_channels)
# Any node will do, because the client picks one of that node's keys.
CACHE = Service(Others(1000, clients.cache_writer), primary)


@dataclass(frozen=True)
class Row:
    # For --only.
    name: str
    title: str
    timer: Timer
    floor: Floor
    service: Service = DATABASE
    runs_on_redis: bool = False
    loops: int = 1


def beside_redis(name: str, title: str, timer: Timer, floor: Floor) -> Row:
    return Row(name, title, timer, floor, runs_on_redis=True)


def queue_library(title: str, program: str, one: Floor, ten: Floor) -> list[Row]:
    return [beside_redis(f"{title.lower()}-{count}", f"{title}, {count} at once", library(program, str(count)), floor)
            for count, floor in ((1, one), (10, ten))]


GET = ["GET", "page"]
SCRIPT = ["return redis.call('ZRANGEBYSCORE', KEYS[1], 0, 1)", "1", "later"]
READ = Floor(confirmations=1)
WRITE = Floor(writes=1)
ROWS = [
    beside_redis("get", "GET", commands(GET), READ),
    beside_redis("hgetall", "HGETALL", commands(["HGETALL", "session"]), READ),
    beside_redis("mget", "MGET", commands(["MGET", "page", "absent"]), READ),
    beside_redis("eval", "EVAL that only reads", commands(["EVAL", *SCRIPT]), READ),
    beside_redis("eval-ro", "EVAL_RO", commands(["EVAL_RO", *SCRIPT]), READ),
    beside_redis("multi", "MULTI that only reads", commands(["MULTI"], GET, ["HGETALL", "session"], ["EXEC"]), READ),
    beside_redis("pipeline", "a pipeline of 10 GETs", commands(*[GET] * 10), READ),
    Row("rest", "GET over REST", posts("/db/0", GET), READ),
    Row("loops", "GET with two loops", commands(GET, connections=8), READ, loops=2),
    beside_redis("shared", "GET on a shared connection", clients.shared_connection, READ),
    beside_redis("empty-pop", "an empty RPOP", commands(["RPOP", "empty"]), READ),
    beside_redis("set", "SET", commands(["SET", "mine", VALUE], writes=True), WRITE),
    beside_redis("django", "a Django page of 20 reads", library("django_load.py"), Floor(confirmations=20)),
    Row("enqueue", "an enqueue", posts("/v1/jobs", {"type": "other", "payload": VALUE}), WRITE, JOBS),
    # The enqueue with its lease, and the completion.
    Row("job", "a job, from enqueue to completion", clients.job, Floor(writes=2), JOBS),
    Row("step", "a step of a job", clients.steps, WRITE, JOBS),
    # The enqueue with its lease.
    Row("outbox", "the outbox, from commit to start", clients.outbox, WRITE, JOBS),
    Row("channel", "a channel, from publish to event", clients.channel, WRITE, CHANNELS),
    # Every node has a replica, and reads it under a lease.
    Row("cache-get", "HTTP cache, GET", clients.cache("GET"), Floor(), CACHE),
    Row("cache-put", "HTTP cache, PUT", clients.cache("PUT"), Floor(confirmations=1), CACHE),
    # The script addStandardJob with the BZPOPMIN that it wakes, then moveToActive and moveToFinished. The worker sends
    # the last two over one connection, one command at a time, so ten jobs take turns for them.
    *queue_library("BullMQ", "bullmq_load.py", Floor(writes=3), Floor(writes=10 * 2)),
    # LPUSH with the BRPOP that it wakes. Sidekiq acknowledges nothing.
    *queue_library("Sidekiq", "sidekiq_load.rb", WRITE, WRITE),
    # LPUSH with its BRPOP, the note of the unacknowledged task, a GET of the result, and its SET with a PUBLISH. The
    # acknowledgement runs beside the task. But the worker's main process waits for each note and each acknowledgement,
    # so ten tasks take turns for those.
    *queue_library("Celery", "celery_load.py", Floor(writes=3, confirmations=1), Floor(writes=10 * 2)),
]
