"""Server CPU and rate for commands, scripts and queue libraries, beside Redis, Valkey and an earlier program of Tribe.

The cache's rows use database 16. The durable rows use database 0, where the peers sync each write too. Servers have one
core and clients the other. All servers stay up, and rounds visit them in turn, so that a slow minute hits them alike.
"""
import argparse
import shutil
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import command_rows
import cost_rows
import report
from bench_groups import SYNCING, durable, primary, replicate
from cost_loads import Row, Setup, Visit, pipeline
from measuring import (
    ACCOUNTING_SECONDS,
    DURABLE,
    SERVER_CORE,
    BenchmarkError,
    Contestant,
    Part,
    cpu_nanoseconds,
    wait_until_idle,
)
from replicated_queue import running
from report import Target, median
from resp_client import CACHE, RESPConnection
from servers import TRIBE, Redis, Valkey

ROWS = [*cost_rows.ROWS, *command_rows.ROWS]
# Of the everyday commands, the result has the median and so many of the worst. All rows go to standard error.
WORST_SHOWN = 5


class Cost(NamedTuple):
    cpu_microseconds: float
    rate: float
    p99: float
    written_kilobytes: float


class Side(NamedTuple):
    servers: Sequence[Contestant]
    # Of the first server, which takes the requests.
    visit: Visit


# By side.
Costs = dict[str, Cost]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", type=Path, help="an earlier program of Tribe to compare with")
    parser.add_argument("--runs", type=int, default=5, help="rounds; the result is their median (5)")
    parser.add_argument("--rows", nargs="+", default=[""], metavar="WORDS",
                        help="only rows with such words in their name or their table's, such as everyday (all)")


def sections(result: str) -> dict[str, str]:
    """The tables by their markers in docs/benchmarks.md."""
    markers = {"cache": "costs", "durable": "durable-costs", "everyday": "everyday-costs"}
    tables: dict[str, list[str]] = {}
    for table in result.split("\n\n"):
        tables.setdefault(markers[table.split()[1]], []).append(table)
    return {marker: "\n\n".join(found) for marker, found in tables.items()}


def measure(arguments: argparse.Namespace) -> Part:
    programs = {"tribe": TRIBE} | ({"previous": arguments.previous.resolve()} if arguments.previous else {})
    chosen = choose(arguments.rows)
    tables: dict[str, dict[Row, Costs]] = {}
    for setup in dict.fromkeys(row.setup for row in chosen):
        with start_sides(programs, setup) as sides:
            for row in (row for row in chosen if row.setup == setup):
                costs = tables.setdefault(setup.table, {})[row] = compare(row, sides, arguments.runs)
                print(*cells(row, costs).values(), sep=" | ", file=sys.stderr)

    targets = [target for rows in tables.values() for row, costs in rows.items() for target in targets_of(row, costs)]
    return "\n\n".join(map(table_of, tables.values())), targets


def choose(wanted: list[str]) -> list[Row]:
    """Adds the earlier rows that write the keys of the wanted ones."""
    chosen: list[Row] = []
    for row in reversed(ROWS):
        is_needed = any(row.prepares and row.prepares in later.name and row.setup == later.setup for later in chosen)
        if is_needed or any(words in row.name or words in row.setup.table for words in wanted):
            chosen.insert(0, row)
    if not chosen:
        raise BenchmarkError(f"no row has one of {wanted}")
    return chosen


def is_everyday(row: Row) -> bool:
    return row.setup in command_rows.SETUPS


def cpu_ratio(costs: Costs, side: str = "tribe") -> float:
    return costs[side].cpu_microseconds / costs["redis"].cpu_microseconds


def table_of(rows: dict[Row, Costs]) -> str:
    first = next(iter(rows))
    header = list(cells(first, rows[first]))
    if not is_everyday(first):
        return report.table(header, [list(cells(row, costs).values()) for row, costs in rows.items()])

    middle = [f"{median(cpu_ratio(costs, side) for costs in rows.values()):.2f}"
              for side in rows[first] if side != "redis"]
    worst = sorted(rows, key=lambda row: -cpu_ratio(rows[row]))[:WORST_SHOWN]
    return report.table(header, [
        [f"median of {len(rows)}", *middle, ""], *(list(cells(row, rows[row]).values()) for row in worst)])


def cells(row: Row, costs: Costs) -> dict[str, str]:
    """By heading. CPU and rate are multiples of Redis'."""
    redis = costs["redis"]
    found = ({row.setup.table: row.name}
             | {f"CPU: {side}": f"{cpu_ratio(costs, side):.2f}" for side in costs if side != "redis"}
             | {"redis, µs": f"{redis.cpu_microseconds:,.2f}"})
    if is_everyday(row):
        return found

    programs = [side for side in costs if side not in ("redis", "valkey")]
    found |= {f"rate: {side}": f"{costs[side].rate / redis.rate:.2f}" for side in programs}
    found |= {f"p99 ms: {side}": f"{costs[side].p99:.2f}" if redis.p99 else "" for side in (*programs, "redis")}
    if row.setup.database == DURABLE:
        found |= {f"KB: {side}": f"{costs[side].written_kilobytes:.1f}" for side in (*programs, "redis")}
    return found


def targets_of(row: Row, costs: Costs) -> list[Target]:
    """Durable rows aim at Redis, and the cache's at the peer that needs less CPU."""
    peers = ["redis"] if row.setup.database == DURABLE else costs.keys() & {"redis", "valkey"}
    ours, theirs = costs["tribe"], min(costs[peer] for peer in peers)
    cpu, rate = ours.cpu_microseconds / theirs.cpu_microseconds, ours.rate / theirs.rate
    name = f"{row.setup.table}: {row.name}" if is_everyday(row) else row.name
    targets = ([Target(f"{name}, CPU", cpu, row.aim, True)] if row.aim else []) + (
        [Target(f"{name}, rate", rate, row.rate_aim)] if row.rate_aim else [])
    # There are too many everyday commands to list those that are fast enough.
    return [target for target in targets if not (is_everyday(row) and target.is_met)]


@contextmanager
def start_sides(programs: dict[str, Path], setup: Setup) -> Iterator[dict[str, Side]]:
    """The peers do not wait for their replicas."""
    with ExitStack() as stack:
        groups: dict[str, Sequence[Contestant]] = {}
        for side, program in programs.items():
            cluster = stack.enter_context(durable(setup.nodes, program, SERVER_CORE, setup.loops))
            first = primary(cluster)
            groups[side] = [first, *cluster.others(first)]
        for peer in (Redis, Valkey) if shutil.which(Valkey.program) else (Redis,):
            group = [peer(SERVER_CORE, None if setup.database == CACHE else SYNCING) for _ in range(setup.nodes)]
            stack.enter_context(running(group))
            replicate(group[0], group[1:])
            groups[peer.name] = group

        sides = {}
        for side, servers in groups.items():
            connection = stack.enter_context(RESPConnection(servers[0].resp_port, timeout=60))
            visit = Visit(servers[0], setup.database, connection)
            pipeline(visit, [["SELECT", str(setup.database)]])
            setup.fill(visit)
            sides[side] = Side(servers, visit)
        yield sides


def compare(row: Row, sides: dict[str, Side], runs: int) -> Costs:
    """The medians of each side."""
    figures: dict[str, list[Cost]] = {name: [] for name in sides}
    for number in range(runs):
        for name, side in sides.items():
            figures[name].append(cost_of(row, side, number))
    return {name: Cost(*map(median, zip(*found, strict=True))) for name, found in figures.items()}


def cost_of(row: Row, side: Side, number: int) -> Cost:
    pids = [server.pids[0] for server in side.servers]
    for pid in pids:
        wait_until_idle(pid)
    written, cpu = sum(map(written_bytes, pids)), sum(map(cpu_nanoseconds, pids))

    run = row.load(replace(side.visit, round=number))
    time.sleep(ACCOUNTING_SECONDS)

    cpu, written = sum(map(cpu_nanoseconds, pids)) - cpu, sum(map(written_bytes, pids)) - written
    return Cost(cpu / 1_000 / run.requests, run.requests / run.seconds, run.p99, written / 1_000 / run.requests)


def written_bytes(pid: int) -> int:
    words = Path(f"/proc/{pid}/io").read_text().split()
    return int(words[words.index("write_bytes:") + 1])
