"""What `scripts/chaos narrow` stores, and how it finds out whether all of it is still there."""
import os
import threading
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import placement
from cluster import NAME
from http_client import BrokenAnswer
from job_groups import groups, partition_of
from resp_client import CACHE, OK, BrokenReply

from chaos.narrow_stage import Host

DURABLE = 8
VALUE_BYTES = 10_000
JOB_BYTES = 100_000
QUEUES = 64
BATCH = 50
CLIENT_PAUSE_SECONDS = 0.2


class Contents:
    """All that the cluster has acknowledged. No key is written twice."""

    def __init__(self) -> None:
        self.values: dict[int, dict[str, bytes]] = {CACHE: {}, DURABLE: {}}
        self.job_sizes: dict[str, int] = {}
        self.failures: Counter[str] = Counter()
        self.client_requests = 0
        self.lock = threading.Lock()

    def write(self, host: Host, database: int, count: int, size: int) -> None:
        values = {os.urandom(8).hex(): os.urandom(size) for _ in range(count)}
        with host.redis(database) as redis:
            replies = redis.pipeline(("SET", key, value) for key, value in values.items())
        assert set(replies) == {OK}, f"SET in database {database}: {set(replies) - {OK}}"
        self.values[database] |= values

    def enqueue(self, host: Host, size: int) -> None:
        job = {"type": "t", "queue": f"q{len(self.job_sizes) % QUEUES}", "payload": os.urandom(size // 2).hex()}
        answer = host.request("POST", "/v1/jobs", job)
        assert answer.status == 202, f"enqueue: {answer.status} {answer.body[:200]!r}"
        self.job_sizes[answer.json()["id"]] = size

    def fill_keys(self, host: Host, database: int, size: int) -> None:
        for _ in range(size // (BATCH * VALUE_BYTES)):
            self.write(host, database, BATCH, VALUE_BYTES)

    def fill_jobs(self, host: Host, size: int) -> None:
        for _ in range(size // JOB_BYTES):
            self.enqueue(host, JOB_BYTES)

    @contextmanager
    def light_clients(self, hosts: list[Host]) -> Iterator[None]:
        """At each host, one client each for the cache, the durable database and the jobs. None of them retries."""
        is_over = threading.Event()

        def repeat(host: Host, database: int | None) -> None:
            while not is_over.wait(CLIENT_PAUSE_SECONDS):
                try:
                    if database is None:
                        self.enqueue(host, 20)
                    else:
                        self.write(host, database, 1, 20)
                except (AssertionError, OSError, BrokenAnswer, BrokenReply) as error:
                    with self.lock:
                        self.failures[f"at {host.id}: {error}"] += 1
                with self.lock:
                    self.client_requests += 1

        with ThreadPoolExecutor(3 * len(hosts)) as pool:
            clients = [pool.submit(repeat, host, database) for host in hosts for database in (CACHE, DURABLE, None)]
            try:
                yield
            finally:
                is_over.set()
        for client in clients:
            client.result()

    def share_of(self, host: Host) -> int:
        """The bytes of the cached values and the jobs' payloads that belong on this host."""
        partitions = host.get("/v1/cluster/partitions")["partitions"]
        cached = {partition["id"] for partition in partitions if host.id in partition["copies"]}
        queued = {group["id"] for group in groups(host) if any(copy["node"] == host.id for copy in group["copies"])}
        seed = placement.xxh3(NAME.encode())
        values = sum(len(value) for key, value in self.values[CACHE].items()
                     if placement.xxh3(key.encode(), seed) % placement.PARTITIONS in cached)
        return values + sum(size for job, size in self.job_sizes.items() if partition_of(job) in queued)

    def durable_bytes(self) -> int:
        return sum(map(len, self.values[DURABLE].values()))

    def lost_count(self, host: Host) -> int:
        lost = 0
        for database, values in self.values.items():
            keys = list(values)
            with host.redis(database) as redis:
                for start in range(0, len(keys), BATCH):
                    batch = keys[start:start + BATCH]
                    replies = redis.pipeline(("GET", key) for key in batch)
                    lost += sum(reply != values[key] for key, reply in zip(batch, replies, strict=True))

        missing = set(self.job_sizes)
        cursor: str | None = ""
        while cursor is not None:
            page = host.get("/v1/jobs?limit=1000" + (cursor and f"&cursor={cursor}"))
            missing -= {job["id"] for job in page["items"]}
            cursor = page["next"]
        return lost + len(missing)
