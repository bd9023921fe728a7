"""Server CPU and rate for commands, scripts and queue libraries, beside Redis, Valkey and an earlier program of Tribe.

The cache's rows use database 16. The durable rows use database 0, where the peers sync each write too. Servers have one
core and clients the other. All servers stay up, and rounds visit them in turn, so that a slow minute hits them alike.
"""
import argparse
import shutil
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

import report
from bench_commands import cpu_nanoseconds, wait_until_idle
from bench_groups import SYNCING, durable, primary, replicate
from bench_resp import SCRIPT, SERVER_CORE
from bench_types import DURABLE, Contestant, Part, call
from cost_rows import FILL, LIMITER, ROWS, Row
from replicated_queue import running
from report import Target, median
from resp_client import CACHE, cache_database
from servers import TRIBE, Redis, Valkey


class Cost(NamedTuple):
    cpu_microseconds: float
    rate: float
    p99: float


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", type=Path, help="an earlier program of Tribe to compare with")
    parser.add_argument("--runs", type=int, default=5, help="rounds; the result is their median (5)")
    parser.add_argument("--rows", nargs="+", default=[""], metavar="WORDS", help="only rows with such words (all)")


def sections(result: str) -> dict[str, str]:
    """The tables by their markers in docs/benchmarks.md."""
    return {"durable-costs" if table.startswith("| durable") else "costs": table for table in result.split("\n\n")}


def measure(arguments: argparse.Namespace) -> Part:
    programs = {"tribe": TRIBE} | ({"previous": arguments.previous.resolve()} if arguments.previous else {})
    chosen = [row for row in ROWS if any(words in row.name for words in arguments.rows)]
    tables: dict[str, list[dict[str, str]]] = {}
    targets: list[Target] = []
    for setup in dict.fromkeys((row.database, row.nodes, row.loops) for row in chosen):
        with sides(programs, *setup) as servers:
            for row in (row for row in chosen if (row.database, row.nodes, row.loops) == setup):
                costs = compare(row, servers, arguments.runs)
                kind = "durable" if row.database == DURABLE else "cache"
                tables.setdefault(kind, []).append({kind: row.name} | cells(costs, list(programs)))
                print(*tables[kind][-1].values(), sep=" | ", file=sys.stderr)
                targets += targets_of(row, costs)
    return "\n\n".join(report.table(list(rows[0]), [list(row.values()) for row in rows])
                       for rows in tables.values()), targets


def cells(costs: dict[str, Cost], programs: list[str]) -> dict[str, str]:
    """By heading. CPU and rate are multiples of Redis'."""
    redis = costs["redis"]
    others = [side for side in costs if side != "redis"]
    return ({f"CPU: {side}": f"{costs[side].cpu_microseconds / redis.cpu_microseconds:.2f}" for side in others}
            | {"redis, µs": f"{redis.cpu_microseconds:.2f}"}
            | {f"rate: {side}": f"{costs[side].rate / redis.rate:.2f}" for side in programs}
            | {f"p99 ms: {side}": f"{costs[side].p99:.2f}" if redis.p99 else "" for side in (*programs, "redis")})


def targets_of(row: Row, costs: dict[str, Cost]) -> list[Target]:
    """Durable rows aim at Redis, and the cache's at the peer that needs less CPU."""
    peers = ["redis"] if row.database == DURABLE else costs.keys() & {"redis", "valkey"}
    ours, theirs = costs["tribe"], min(costs[peer] for peer in peers)
    cpu, rate = ours.cpu_microseconds / theirs.cpu_microseconds, ours.rate / theirs.rate
    return ([Target(f"{row.name}, CPU", cpu, row.aim, True)] if row.aim else []) + (
        [Target(f"{row.name}, rate", rate, row.rate_aim)] if row.rate_aim else [])


@contextmanager
def sides(programs: dict[str, Path], database: int, nodes: int,
          loops: int) -> Iterator[dict[str, Sequence[Contestant]]]:
    """Each side's servers, of which the first takes the requests. The peers do not wait for their replicas."""
    with ExitStack() as stack:
        found: dict[str, Sequence[Contestant]] = {}
        for side, program in programs.items():
            cluster = stack.enter_context(durable(nodes, program, SERVER_CORE, loops))
            first = primary(cluster)
            found[side] = [first, *cluster.others(first)]
        for peer in (Redis, Valkey) if shutil.which(Valkey.program) else (Redis,):
            group = [peer(SERVER_CORE, SYNCING if database == DURABLE else None) for _ in range(nodes)]
            stack.enter_context(running(group))
            replicate(group[0], group[1:])
            found[peer.name] = group

        for first_server, *_ in found.values():
            for text in (SCRIPT, LIMITER):
                call(first_server, "SCRIPT", "LOAD", text, database=DURABLE)
            FILL(first_server, number_at(first_server, database))
        yield found


def number_at(server: Contestant, database: int) -> int:
    return cache_database(server.resp_port) if database == CACHE else database


def compare(row: Row, servers: dict[str, Sequence[Contestant]], runs: int) -> dict[str, Cost]:
    """The medians of each side."""
    figures: dict[str, list[Cost]] = {side: [] for side in servers}
    for _ in range(runs):
        for side, group in servers.items():
            database = number_at(group[0], row.database)
            pids = [server.pids[0] for server in group]
            for pid in pids:
                wait_until_idle(pid)
            before = sum(map(cpu_nanoseconds, pids))
            run = row.load(group[0], database)
            microseconds = (sum(map(cpu_nanoseconds, pids)) - before) / 1_000
            figures[side].append(Cost(microseconds / run.requests, run.requests / run.seconds, run.p99))
    return {side: Cost(*map(median, zip(*found, strict=True))) for side, found in figures.items()}
