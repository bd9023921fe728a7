"""Sales in Django on PostgreSQL have exactly one job each, while web processes, relays and nodes are killed.

A tenth of the transactions are rolled back, half of those by a savepoint. Every fourth kill of a node takes all three.

Every third transaction also notifies and cancels the job with a tag, and enqueues another under that tag. Each of these
jobs but the last must end up cancelled, with just the notification of the transaction that followed its own.
"""
import argparse
import collections
import contextlib
import json
import random
import signal
import time
from typing import Any

import report
from cluster import Cluster
from outbox_processes import Shop, ShopProcess, make_relay
from postgres_server import PostgresServer
from servers import Server
from waiting import wait_until

WEB_PROCESSES = 3
RELAYS = 2
KILL_PAUSES = (0.2, 1.2)
"""The range of seconds between two kills."""
SELLING_SECONDS_MAX = 1800
SENDING_SECONDS_MAX = 120


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--transactions", type=int, default=10_000, help="how many to begin (10000)")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="for the kills (at random)")


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    # The servers have sessions of their own, and would outlive this process.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    cluster = Cluster(3, {"loops": 2})
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.end)
        cluster.start()
        shop = Shop(stack.enter_context(PostgresServer()), ",".join(node.url for node in cluster.nodes))
        webs = [ShopProcess(shop, "sell", str(arguments.transactions)) for _ in range(WEB_PROCESSES)]
        relays = [make_relay(shop) for _ in range(RELAYS)]
        for each in (*webs, *relays):
            stack.callback(each.discard)
            stack.callback(each.start().kill)

        kills, backlog = kill_while_selling(shop, cluster, webs, relays, random.Random(arguments.seed))
        wait_until(lambda: count_rows(shop) == 0, "the outbox is empty", SENDING_SECONDS_MAX, interval=0.2)
        cluster.wait_until_settled()
        sales, jobs = json.loads(shop.run("list"))
        last_rounds, reminders = json.loads(shop.run("reminders"))

    faults = {
        "commits without a job": len(set(sales) - set(jobs)),
        "jobs without a commit": len(set(jobs) - set(sales)),
        "second jobs": len(jobs) - len(set(jobs)),
        **count_faults_of_calls(dict(last_rounds), reminders),
    }
    figures = {
        "seed": arguments.seed, "transactions": arguments.transactions, "commits": len(sales), "jobs": len(jobs),
        "reminders": len(reminders),
        **{f"kills of {name}": count for name, count in sorted(kills.items())}, "most rows waiting": backlog, **faults}
    is_clean = not any(faults.values()) and len(sales) > arguments.transactions * 0.8 and len(kills) == 3
    return report.table(["", "count"], [[name, f"{count:,}"] for name, count in figures.items()]), is_clean


def count_faults_of_calls(last_rounds: dict[int, int], reminders: list[dict[str, Any]]) -> dict[str, int]:
    found = collections.Counter((job["id"], job["round"]) for job in reminders)
    committed = collections.Counter((id, round) for id, last in last_rounds.items() for round in range(1, last + 1))
    wrong_states = wrong_notifications = 0
    for job in reminders:
        is_last = job["round"] == last_rounds[job["id"]]
        wrong_states += job["state"] != ("ready" if is_last else "cancelled")
        wrong_notifications += job["notifications"] != ([] if is_last else [f"moved in {job['round'] + 1}"])
    return {
        "reminders missing or too many": ((found - committed) + (committed - found)).total(),
        "reminders in a wrong state": wrong_states, "reminders with wrong notifications": wrong_notifications}


def kill_while_selling(
    shop: Shop, cluster: Cluster, webs: list[ShopProcess], relays: list[ShopProcess], chance: random.Random,
) -> tuple[collections.Counter[str], int]:
    """Returns the kills by kind, and the largest backlog that was seen."""
    kinds: dict[str, list[Server]] = {"web processes": [*webs], "relays": [*relays], "nodes": [*cluster.nodes]}
    kills: collections.Counter[str] = collections.Counter()
    backlog = 0
    deadline = time.monotonic() + SELLING_SECONDS_MAX
    while not any(map(has_finished, webs)):
        if time.monotonic() > deadline:
            raise TimeoutError(f"the sales took more than {SELLING_SECONDS_MAX} s")
        kind = chance.choice(list(kinds))
        kills[kind] += 1
        victims = kinds[kind] if kind == "nodes" and kills[kind] % 4 == 0 else [chance.choice(kinds[kind])]
        for victim in victims:
            victim.kill()
        time.sleep(chance.uniform(*KILL_PAUSES))
        backlog = max(backlog, count_rows(shop))
        for victim in victims:
            victim.start()

    wait_until(lambda: all(map(has_finished, webs)), "all sales have ended", SENDING_SECONDS_MAX)
    return kills, backlog


def has_finished(web: ShopProcess) -> bool:
    assert web.process
    if web.process.poll():
        raise RuntimeError(f"a sale has failed:\n{web.output()}")
    return web.process.returncode == 0


def count_rows(shop: Shop) -> int:
    return int(shop.ask("SELECT count(*) FROM tribe_outbox"))
