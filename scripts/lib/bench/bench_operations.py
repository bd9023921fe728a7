"""How late a wait for a job hears of its end, and what `tribe import` costs.

With `--previous`, that program is both the node and the command. Each round has a new node, and visits both sides.
"""
import argparse
import json
import os
import resource
import subprocess
import time
from pathlib import Path
from typing import Any

import report
from bench_groups import durable
from cluster import ClusterMember
from http_client import Connection, render_request
from measuring import GROUP, Part
from report import Target, median
from resp_client import RESPConnection
from servers import TRIBE, Redis

# They differ, so that a node which polls is met at each point of its period.
JOB_SECONDS = (0.7, 0.8, 0.9, 1.0, 1.1)
FILL = "for n = 1, tonumber(ARGV[1]) do redis.call('SET', 'session:' .. n, string.rep('v', 100), 'EX', 9000) end"
IMPORT_SECONDS_MAX = 600

HEARD = "a wait hears of the job's end, ms"
COMPLETED = "the worker hears of it, ms"
IMPORT_SECONDS = "an import, seconds"
COMMAND_CPU = "CPU of the command, µs for a key"
SERVERS_CPU = "CPU of Redis and the node, µs for a key"

Figures = dict[str, float]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", type=Path, help="the program to compare with")
    parser.add_argument("--keys", type=int, default=100_000, help="to import (100000)")
    parser.add_argument("--runs", type=int, default=3, help="rounds; the result is their median (3)")


def measure(arguments: argparse.Namespace) -> Part:
    programs = {"tribe": TRIBE} | ({"previous": arguments.previous.resolve(strict=True)} if arguments.previous else {})
    with Redis() as redis:
        with RESPConnection(redis.port) as source:
            source.call("EVAL", FILL, 0, arguments.keys)
        rounds = [{side: run_round(program, redis, arguments.keys) for side, program in programs.items()}
                  for _ in range(arguments.runs)]

    found = {side: {name: median([each[side][name] for each in rounds]) for name in rounds[0][side]}
             for side in programs}
    own = found["tribe"]
    rows = [[name, *(f"{found[side][name]:,.1f}" for side in programs)] for name in own]
    targets = [
        Target("a wait's delay, against the worker's", own[HEARD] / own[COMPLETED], 3, True, "×"),
        Target("CPU of an import, against both servers", own[COMMAND_CPU] / own[SERVERS_CPU], 2, True, "×"),
    ]
    if "previous" in found:
        targets += [Target(f"{name}, vs previous", own[name] / found["previous"][name], 1.1, True, "×")
                    for name in (HEARD, IMPORT_SECONDS, COMMAND_CPU)]
    return report.table(["", *programs], rows), targets


def run_round(program: Path, redis: Redis, key_count: int) -> Figures:
    with durable(1, program) as cluster:
        node = cluster.nodes[0]
        waits = [time_wait(node, seconds) for seconds in JOB_SECONDS]
        delays = {name: median([wait[name] for wait in waits]) for name in waits[0]}
        return delays | time_import(node, redis, key_count)


def post(connection: Connection, path: str, content: dict[str, str]) -> Any:
    response = connection.request("POST", path, {"Content-Type": "application/json"}, json.dumps(content).encode())
    assert response.status < 300, response
    return response.json()


def time_wait(node: ClusterMember, job_seconds: float) -> Figures:
    """Both delays count from when the worker sends its report."""
    with Connection(node.port) as worker, Connection(node.port) as waiter:
        post(worker, "/v1/jobs", {"type": "pdf"})
        [job] = post(worker, "/v1/queues/default/lease", {})["jobs"]
        waiter.send(render_request("GET", f"/v1/jobs/{job['id']}?wait=15s", waiter.host))
        time.sleep(job_seconds)

        began = time.monotonic()
        post(worker, f"/v1/jobs/{job['id']}/complete", {"token": job["token"]})
        completed = time.monotonic()
        response = waiter.read_response()
        heard = time.monotonic()
    assert response.json()["state"] == "completed", response
    return {HEARD: (heard - began) * 1000, COMPLETED: (completed - began) * 1000}


def time_import(node: ClusterMember, redis: Redis, key_count: int) -> Figures:
    def read_clocks() -> tuple[float, float, float]:
        ended_children = resource.getrusage(resource.RUSAGE_CHILDREN)
        servers_cpu = redis.cpu_seconds() + node.cpu_seconds()
        return time.monotonic(), ended_children.ru_utime + ended_children.ru_stime, servers_cpu

    words = ["import", f"redis://127.0.0.1:{redis.port}", "--database", str(GROUP), "--url", node.url]
    variables = {name: value for name, value in os.environ.items() if not name.startswith("TRIBE_")}
    before = read_clocks()
    done = subprocess.run(
        [node.program, *words], env=variables, capture_output=True, text=True, timeout=IMPORT_SECONDS_MAX, check=False)
    seconds, command_cpu, servers_cpu = (end - start for start, end in zip(before, read_clocks()))

    assert done.returncode == 0, done.stdout + done.stderr
    with RESPConnection(node.resp_port, database=GROUP) as target:
        assert target.call("DBSIZE") == key_count
    return {IMPORT_SECONDS: seconds, COMMAND_CPU: command_cpu / key_count * 1e6,
            SERVERS_CPU: servers_cpu / key_count * 1e6}
