"""Server CPU for pipelines of everyday commands beside Redis, in cache 16 and in durable database 8.

One node with one loop. For database 8, both servers sync each write. The result has the median and the worst rows;
all rows go to standard error. The compared Redis has no JSON, so those rows are held against Tribe's GET and SET.
"""
import argparse
import sys
import time
from dataclasses import dataclass
from pathlib import Path

import report
from bench_groups import SYNCING, durable
from bench_resp import BenchmarkError
from bench_types import GROUP, Part
from command_rows import CREATE_DOCUMENT, ROWS, Call, Row, large_values
from report import Target, median
from resp_client import CACHE, Error, RESPConnection
from servers import Redis, Tribe

DATABASES = (CACHE, GROUP)
RATIO_MAX = 10
BASELINE_RATIO_MAX = 3
WORST_SHOWN = 5
# Background work after the large values were written must not count for the first rows.
REST_SECONDS = 3
# Linux adds a thread's time to its total when the thread goes to sleep.
ACCOUNTING_SECONDS = 0.01
# A server that takes less than this in ACCOUNTING_SECONDS is idle.
IDLE_NANOSECONDS = 1_000_000
IDLE_CHECKS_MAX = 100
# No command is cheaper. A lower figure means that time was not counted.
MICROSECONDS_MIN = 0.3


@dataclass(frozen=True)
class Cost:
    """Microseconds of CPU for one command."""

    row: Row
    tribe: float
    # Of Redis, or of the row's baseline.
    reference: float

    @property
    def ratio(self) -> float:
        return self.tribe / self.reference

    def cells(self) -> list[str]:
        return [self.row.label, f"{self.ratio:,.1f}", f"{self.tribe:,.1f}", f"{self.reference:,.1f}"]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--database", type=int, choices=DATABASES, help="only this one (both)")
    parser.add_argument("--rows", nargs="+", default=[""], metavar="START",
                        help="only the rows that begin with these words, such as HGETALL or 'LTRIM big:list' (all)")
    parser.add_argument("--runs", type=int, default=3,
                        help="pipelines of each row; the cheapest counts. Raise it to attach a profiler (3)")


def measure(arguments: argparse.Namespace) -> Part:
    chosen = [row for row in ROWS if any(row.begins_with(start) for start in arguments.rows)]
    if not chosen:
        raise BenchmarkError(f"no row begins with one of {arguments.rows}")
    chosen += [row.baseline for row in chosen if row.baseline and row.baseline not in chosen]

    tables = []
    targets = []
    for database in DATABASES if arguments.database is None else [arguments.database]:
        measured = sorted(compare(database, chosen, arguments.runs), key=lambda cost: -cost.ratio)
        costs = [cost for cost in measured if not cost.row.baseline]
        header = [f"database {database}", "times Redis' CPU", "Tribe, µs", "Redis, µs"]
        print(report.table(header, [cost.cells() for cost in costs]), end="\n\n", file=sys.stderr)

        middle = [f"median of {len(costs)} commands", f"{median(cost.ratio for cost in costs):.1f}", "", ""]
        tables.append(report.table(header, [middle, *(cost.cells() for cost in costs[:WORST_SHOWN])]))
        if worst := next((cost for cost in costs if not cost.row.is_known_slow), None):
            name = f"database {database}, worst but for the known ones: {worst.row.label}"
            targets.append(Target(name, worst.ratio, RATIO_MAX, is_max=True))

        if own := [cost for cost in measured if cost.row.baseline]:
            header = [f"database {database}", "times Tribe's GET or SET", "JSON, µs", "GET or SET, µs"]
            tables.append(report.table(header, [cost.cells() for cost in own]))
            targets += [Target(f"database {database}: {cost.row.label}", cost.ratio, BASELINE_RATIO_MAX, is_max=True)
                        for cost in own]
    return "\n\n".join(tables), targets


def compare(database: int, chosen: list[Row], runs: int) -> list[Cost]:
    with durable(1) as cluster:
        ours = measure_server(cluster.nodes[0], database, chosen, runs)
    with Redis(options=SYNCING if database == GROUP else None) as redis:
        theirs = measure_server(redis, database, chosen, runs)
    return [Cost(row, ours[row], ours[row.baseline] if row.baseline else theirs[row]) for row in chosen]


def measure_server(server: Tribe | Redis, database: int, chosen: list[Row], runs: int) -> dict[Row, float]:
    found = {}
    with RESPConnection(server.resp_port, timeout=60) as connection:
        run(connection, [["SELECT", str(database)]])
        for calls in large_values():
            run(connection, calls)
        time.sleep(REST_SECONDS)

        for row in with_preparations(chosen):
            if row.baseline:
                if isinstance(server, Redis):
                    continue
                run(connection, [CREATE_DOCUMENT])
            if row in chosen and chosen != ROWS:
                print(f"{server.name}, process {server.pids[0]}: {row.text}", file=sys.stderr)
            figures = [microseconds_each(server, connection, row.calls(number)) for number in range(runs)]
            found[row] = min((figure for figure in figures if figure > MICROSECONDS_MIN), default=MICROSECONDS_MIN)
    return found


def with_preparations(chosen: list[Row]) -> list[Row]:
    """Adds the earlier rows that create the keys of the chosen ones."""
    rows: list[Row] = []
    for row in reversed(ROWS):
        if row in chosen or any(row.creates and row.creates in later.text for later in rows):
            rows.insert(0, row)
    return rows


def microseconds_each(server: Tribe | Redis, connection: RESPConnection, calls: list[Call]) -> float:
    wait_until_idle(server.pids[0])
    before = cpu_nanoseconds(server.pids[0])
    run(connection, calls)
    time.sleep(ACCOUNTING_SECONDS)
    return (cpu_nanoseconds(server.pids[0]) - before) / 1_000 / len(calls)


def wait_until_idle(pid: int) -> None:
    """A snapshot that an earlier row began can outlast all pipelines of a cheap row, which would be charged for it."""
    for _ in range(IDLE_CHECKS_MAX):
        before = cpu_nanoseconds(pid)
        time.sleep(ACCOUNTING_SECONDS)
        if cpu_nanoseconds(pid) - before < IDLE_NANOSECONDS:
            return


def cpu_nanoseconds(pid: int) -> int:
    """`Server.cpu_seconds` counts in ticks, which are longer than most of these pipelines."""
    return sum(int(file.read_text().split()[0]) for file in Path(f"/proc/{pid}/task").glob("*/schedstat"))


def run(connection: RESPConnection, calls: list[Call]) -> None:
    for call, reply in zip(calls, connection.pipeline(calls), strict=True):
        if isinstance(reply, Error):
            raise BenchmarkError(f"{call[:2]} got {reply}")
