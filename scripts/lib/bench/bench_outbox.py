"""What the outbox costs Django on PostgreSQL: a commit with its job, a backlog, and an idle relay.

A sale saves one model and enqueues one job in a transaction. `--previous` compares that with the client of another
commit, such as d4cb7a5, which has no outbox and sends the job after the commit.
"""
import argparse
import subprocess
import tempfile
import time
from pathlib import Path

import report
from cluster_node import ClusterNode
from http_client import Connection
from outbox_processes import CLIENT, Shop, make_relay
from postgres_server import PostgresServer
from report import Target, median
from servers import REPOSITORY
from waiting import wait_until

SALES = 1000
BACKLOG_ROWS = 20_000
IDLE_SECONDS = 10


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", metavar="COMMIT", help="also measure a sale with the client of this commit")
    parser.add_argument("--runs", type=int, default=5, help="rounds; the result is their median (5)")


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    with ClusterNode({"loops": 1}) as node, PostgresServer() as database, tempfile.TemporaryDirectory() as folder:
        with Connection(node.port) as probe:
            wait_until(lambda: probe.request("GET", "/readyz").status == 200, "the node is ready")
        shop = Shop(database, f"http://127.0.0.1:{node.port}")
        clients = {"tribe": CLIENT}
        if arguments.previous:
            clients["previous"] = unpack_client(arguments.previous, Path(folder))
        rounds = [[float(shop.run("time", str(SALES), PYTHONPATH=str(client))) for client in clients.values()]
                  for _ in range(arguments.runs)]
        rate = median([time_backlog(shop) for _ in range(arguments.runs)])
        queries = count_idle_queries(shop, database)

    sales = [median(each) for each in zip(*rounds)]
    blanks = [""] * (len(clients) - 1)
    rows = [
        ["the client's CPU for a sale, µs", *(f"{sale:,.0f}" for sale in sales)],
        ["rows that one relay sends in a second", f"{rate:,.0f}", *blanks],
        ["queries of an idle relay in a second", f"{queries:.1f}", *blanks],
    ]
    targets = [Target("rows a second", round(rate), 2000), Target("idle queries a second", queries, 1.1, True)]
    if arguments.previous:
        targets.append(Target("CPU of a sale, vs previous", sales[0] / sales[1], 2, True, "×"))
    return report.table(["", *clients], rows), targets


def unpack_client(commit: str, folder: Path) -> Path:
    command = ["git", "archive", f"{commit}:clients/python", "tribe_sdk"]
    archive = subprocess.run(command, cwd=REPOSITORY, stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "--extract"], cwd=folder, input=archive, check=True)
    return folder


def time_backlog(shop: Shop) -> float:
    shop.run("leave", str(BACKLOG_ROWS), TRIBE_URL="")
    return float(shop.run("send"))


def count_idle_queries(shop: Shop, database: PostgresServer) -> float:
    """Counts all statements in PostgreSQL's log, also BEGIN and COMMIT."""
    def count_statements() -> int:
        return int(database.output().count("statement: "))

    shop.ask("ALTER DATABASE postgres SET log_statement = 'all'")
    with make_relay(shop):
        wait_until(lambda: "tribe_outbox" in database.output(), "the relay has begun", 60)
        before = count_statements()
        time.sleep(IDLE_SECONDS)
        return (count_statements() - before) / IDLE_SECONDS
