"""How long one client waits on servers like rented ones, where a sync takes 2 ms and a round trip between nodes 0.5 ms.

Other clients write all the while. Clients reach the nodes without delay, and all processes share all cores. The servers
of one size stay up, and rounds visit them in turn, so that a slow minute hits them alike.
"""
import argparse
import math
import os
import signal
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import report
from cluster import Cluster
from measuring import Part
from outbox_processes import Shop
from postgres_server import PostgresServer
from rented_clients import Entrance, fill
from rented_rows import ROWS, Place, Row, Service
from rented_servers import Conditions, RentedRedis
from report import median
from servers import TRIBE

PLAIN = "plain Redis"
SYNCING = "Redis that syncs"
SIDES = ["tribe", "previous", PLAIN, SYNCING]
# How long the other clients run before the timing begins. The first round also lets a node begin its redo log.
FIRST_LEAD_SECONDS = 1.5
LEAD_SECONDS = 0.2
WAIT_FOR_REPLICA = ["WAITAOF", "1", "1", "5000"]

Servers = Cluster | list[RentedRedis]
# The seconds that each request took, by its row's name, its place and its side.
Times = dict[tuple[str, Place, str], list[float]]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    names = [row.name for row in ROWS]
    parser.add_argument("--previous", type=Path, metavar="PROGRAM", help="an earlier program of Tribe to compare with")
    parser.add_argument("--only", nargs="+", choices=names, default=names, metavar="ROW",
                        help=f"some of these rows: {', '.join(names)}")
    parser.add_argument("--sizes", nargs="+", type=int, choices=[1, 3], default=[1, 3], help="numbers of nodes (both)")
    parser.add_argument("--runs", type=int, default=3, help="rounds; the result is of all their requests (3)")
    parser.add_argument("--seconds", type=float, default=0.4, help="of one row in one round, at each place (0.4)")
    parser.add_argument("--sync", type=float, default=2, metavar="MS", help="the least time of a sync (2)")
    parser.add_argument("--trip", type=float, default=0.5, metavar="MS", help="added to a round trip (0.5)")


def measure(arguments: argparse.Namespace) -> Part:
    rows = [row for row in ROWS if row.name in arguments.only]
    times: Times = defaultdict(list)
    # Probed before each set of servers. The floors use the lowest, so that a busy moment cannot raise them.
    sync_ms = trip_ms = math.inf
    with ExitStack() as stack:
        # The servers are in process groups of their own, so only this process can end them.
        stack.callback(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, signal.default_int_handler))
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="tribe-rented-")))
        conditions = Conditions(folder, arguments.sync, arguments.trip)
        conditions.build()
        shop = Shop(stack.enter_context(PostgresServer()), "") if "outbox" in arguments.only else None
        # Or the first rounds would share the disk with the writeback of PostgreSQL's new files.
        os.sync()

        for size in sorted(set(arguments.sizes)):
            for loops in sorted({row.loops for row in rows}):
                sync_ms = min(sync_ms, conditions.time_sync())
                trip_ms = min(trip_ms, conditions.time_trip())
                chosen = [row for row in rows if row.loops == loops]
                with start_sides(conditions, chosen, size, arguments) as sides:
                    for number in range(arguments.runs):
                        for side, servers in sides.items():
                            print(f"nodes: {size}, loops: {loops}, round {number + 1}: {side}", file=sys.stderr)
                            lead = LEAD_SECONDS if number else FIRST_LEAD_SECONDS
                            for name, place, found in visit(servers, chosen, shop, lead, arguments.seconds):
                                # Plain Redis is always one server, so it may stand beside a cluster's primary.
                                times[name, Place.PRIMARY if size > 1 and side == PLAIN else place, side] += found
    return describe(times, sync_ms, trip_ms), []


@contextmanager
def start_sides(conditions: Conditions, rows: Sequence[Row], size: int,
                arguments: argparse.Namespace) -> Iterator[dict[str, Servers]]:
    programs = {"tribe": TRIBE} | ({"previous": arguments.previous.resolve()} if arguments.previous else {})
    with ExitStack() as stack:
        sides: dict[str, Servers] = {}
        for side, program in programs.items():
            cluster = sides[side] = stack.enter_context(conditions.tribe(program, size, rows[0].loops))
            fill(cluster.nodes[0])

        if any(row.runs_on_redis for row in rows):
            # Plain Redis waits for neither disk nor replica, so one size is enough.
            for side in (PLAIN, SYNCING) if size == min(arguments.sizes) else (SYNCING,):
                group = sides[side] = stack.enter_context(
                    conditions.redis(size if side == SYNCING else 1, syncs=side == SYNCING))
                fill(group[0])
        yield sides


def visit(servers: Servers, rows: Sequence[Row], shop: Shop | None, lead_seconds: float,
          seconds: float) -> Iterator[tuple[str, Place, list[float]]]:
    """One round at one side."""
    rows = [row for row in rows if row.runs_on_redis or isinstance(servers, Cluster)]
    size = len(servers.nodes if isinstance(servers, Cluster) else servers)
    places = [Place.ALONE] if size == 1 else [Place.PRIMARY, Place.OTHER]
    for service in dict.fromkeys(row.service for row in rows):
        entrances = find_entrances(servers, service, shop)
        with service.others.running(entrances):
            time.sleep(lead_seconds)
            for row in (row for row in rows if row.service == service):
                for place, entrance in zip(places, entrances, strict=False):
                    try:
                        found = row.timer(entrance, seconds)
                    except Exception as error:
                        error.add_note(f"in the row {row.name}, {place.value}")
                        raise
                    yield row.name, place, found


def find_entrances(servers: Servers, service: Service, shop: Shop | None) -> list[Entrance]:
    """The primary comes first. Redis' replicas take no clients."""
    if isinstance(servers, Cluster):
        primary = service.find_primary(servers)
        return [Entrance(node, primary, shop=shop) for node in (primary, *servers.others(primary))]
    return [Entrance(servers[0], servers[0], [WAIT_FOR_REPLICA] if len(servers) > 1 else [])]


def describe(times: Times, sync_ms: float, trip_ms: float) -> str:
    legend = (f"A sync took {sync_ms:.2f} ms, and a round trip {trip_ms:.2f} ms. Times are in ms: the median, and p99 "
              "in brackets. The brackets of a floor have its syncs + its round trips.")
    tables = (make_table(times, heading, places, sync_ms, trip_ms) for heading, places in (
        ("one node", [Place.ALONE]), ("three nodes", [Place.PRIMARY, Place.OTHER])))
    return "\n\n".join([legend, *filter(None, tables)])


def make_table(times: Times, heading: str, places: Sequence[Place], sync_ms: float, trip_ms: float) -> str:
    """Empty if nothing was measured at these places."""
    rows = [row for row in ROWS if (row.name, places[0], "tribe") in times]
    columns = {heading: [row.title for row in rows]}

    def add_sides(place: Place, sides: Sequence[str], suffix: str) -> None:
        for side in sides:
            cells = [summarize(times.get((row.name, place, side), [])) for row in rows]
            if any(cells):
                columns[side + suffix] = cells

    for place in places:
        suffix = "" if place == Place.ALONE else f" {place.value}"
        add_sides(place, SIDES[:2], suffix)
        counts = [row.floor.count(place) for row in rows]
        columns["floor" + suffix] = [f"{syncs * sync_ms + trips * trip_ms:.1f} ({syncs} + {trips})"
                                     for syncs, trips in counts]
    add_sides(places[0], SIDES[2:], "")
    return report.table(list(columns), [list(cells) for cells in zip(*columns.values(), strict=True)]) if rows else ""


def summarize(seconds: Sequence[float]) -> str:
    if not seconds:
        return ""
    return f"{1000 * median(seconds):.2f} ({1000 * sorted(seconds)[len(seconds) * 99 // 100]:.1f})"
