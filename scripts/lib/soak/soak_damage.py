"""One file of a killed node is harmed. Every acknowledged write is kept, or Tribe refuses and names the trouble."""
import argparse
import random
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field

import report
from cluster import Cluster, ClusterMember, tribe
from harm import Harm, harm_one_file, kind_of
from http_client import BrokenAnswer
from job_groups import groups
from receiver import send
from resp_client import OK, BrokenReply, Error, RESPConnection
from waiting import wait_until

SETTINGS = {"jobPartitions": 2, "loops": 2, "groups": {"durable": True},
            "cache": {"memory": "64MiB", "snapshot": {"every": "1s"}}}
# The larger number gives each partition a ring.
ROUNDS = (10, 100)
# Leaders report the progress of their copies once a second.
REPORT_SECONDS = 1.2
HEALING_SECONDS = 15
# A status names the trouble if it has one of these. "Not ready" alone would leave the operator guessing.
DIAGNOSES = ("damaged", "is missing", "isn't the job file", "SQLite", "later release", "lost their majority")
OUTCOMES = ("kept", "reported", "unnoticed", "FAILED")


class Refused(Exception):
    pass


@dataclass
class Ledger:
    """The acknowledged writes. Each value is the payload of a job, and is set in databases 8 and 0 under its id."""

    values: dict[str, str] = field(default_factory=dict)

    def write(self, node: ClusterMember, rng: random.Random, rounds: int) -> None:
        with RESPConnection(node.resp_port) as redis:
            for number in range(rounds):
                value = rng.randbytes(rng.choice([8, 100])).hex()
                job = send(node, "POST", "/v1/jobs", {"type": "t", "queue": f"q{number % 8}", "payload": value}).json()
                for database in (8, 0):
                    replies = redis.pipeline([("SELECT", database), ("SET", job["id"], value)])
                    assert replies == [OK, OK], replies
                self.values[job["id"]] = value

    def wrong_jobs(self, node: ClusterMember) -> int:
        wrong = 0
        for job, value in self.values.items():
            answer = send(node, "GET", f"/v1/jobs/{job}")
            if answer.status >= 500 and not wrong:
                raise Refused
            wrong += answer.status != 200 or answer.json().get("payload") != value
        return wrong

    def wrong_keys(self, node: ClusterMember, database: int) -> int:
        """The cache may lose a key, but must not change it."""
        with RESPConnection(node.resp_port, timeout=60) as redis:
            _, found = redis.pipeline([("SELECT", database), ("MGET", *self.values)])
        if isinstance(found, Error):
            raise Refused
        return sum(reply != value.encode() and (database == 8 or reply is not None)
                   for reply, value in zip(found, self.values.values(), strict=True))


def fill(cluster: Cluster, rng: random.Random) -> Ledger:
    ledger = Ledger()
    node = cluster.nodes[0]
    assert send(node, "PUT", "/v1/breakers/mail", {"minimumCalls": 7}).status == 200
    ledger.write(node, rng, 10)
    # A backup moves these first writes into the database files.
    assert tribe("backup", str(node.folder / "backup"), "--url", node.url).returncode == 0
    wait_until(lambda: all((node.folder / "data/snapshot").exists() for node in cluster.nodes), "snapshots", 30)
    ledger.write(node, rng, 2 * rng.choice(ROUNDS))
    if len(cluster.nodes) > 1:
        time.sleep(REPORT_SECONDS)
        wait_until(lambda: not any(copy["behind"] for group in groups(node) for copy in group["copies"]), "copies", 30)
    return ledger


def restart(cluster: Cluster, victim: ClusterMember, harm: Harm) -> bool:
    """Returns False if the victim refuses to start, and names the file."""
    for node in cluster.nodes:
        try:
            node.start()
        except RuntimeError:
            is_named = harm.file.name in node.output() or "dataDir" in node.output()
            if node is not victim or "crashed" in node.output() or not is_named:
                raise
    return victim in cluster.running()


def diagnosis(node: ClusterMember) -> str:
    return "; ".join(issue for issue in node.issues() if any(words in issue for words in DIAGNOSES))


def judge(cluster: Cluster, node: ClusterMember, ledger: Ledger, harm: Harm) -> tuple[str, str]:
    is_alone = len(cluster.nodes) == 1
    with suppress(TimeoutError):
        wait_until(lambda: not node.issues() or is_alone and diagnosis(node), "healing", HEALING_SECONDS, 0.2)

    lost: Counter[str] = Counter()
    checks = {"jobs": lambda: ledger.wrong_jobs(node), "durable keys": lambda: ledger.wrong_keys(node, 8),
              "cache keys": lambda: ledger.wrong_keys(node, 0)}
    refused = []
    for name, check in checks.items():
        try:
            lost[name] = check()
        except Refused:
            refused.append(name)
    has_setting = send(node, "GET", "/v1/breakers/mail").json().get("settings", {}).get("minimumCalls") == 7
    if not has_setting and "registry" not in str(node.issues()):
        lost["settings"] = 1

    if lost.total():
        losses = ", ".join(f"{count} {name}" for name, count in lost.items() if count)
        return ("unnoticed", f"{harm.blind_spot}: {losses}") if harm.blind_spot else ("FAILED", f"lost {losses}")
    if not refused and has_setting:
        return "kept", ""
    if not is_alone:
        return "FAILED", f"two sound copies do not serve {refused or 'settings'}: {node.issues()}"
    return "reported", wait_until(lambda: diagnosis(node), "status names the trouble") if refused else "the registry"


def run_trial(seed: int) -> tuple[str, str]:
    """Returns the kind of file and the outcome."""
    rng = random.Random(seed)
    cluster = Cluster(rng.choice([1, 1, 3]), SETTINGS)
    try:
        ledger = fill(cluster.start(), rng)
        for node in cluster.nodes:
            node.kill()
        victim = rng.choice(cluster.nodes)
        harm = harm_one_file(victim.folder / "data", rng, is_alone=len(cluster.nodes) == 1)
        try:
            if restart(cluster, victim, harm):
                outcome, detail = judge(cluster, victim, ledger, harm)
            elif others := cluster.running():
                outcome, detail = judge(cluster, others[0], ledger, harm)
            else:
                outcome, detail = "reported", victim.output().strip()
        except (AssertionError, OSError, RuntimeError, ValueError, BrokenAnswer, BrokenReply) as error:
            outcome, detail = "FAILED", f"{error!r}\n{victim.output()[-2_000:]}"
    finally:
        cluster.end()
    print(f"seed {seed}, {len(cluster.nodes)} nodes, {harm.way} of {harm.file.name} at {harm.start}: "
          f"{outcome} {detail}", file=sys.stderr)
    return kind_of(harm.file), outcome


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--trials", type=int, default=150, help="each has a cluster and a seed of its own (150)")
    parser.add_argument("--seed", type=int, default=1, help="of the first trial (1)")
    parser.add_argument("--at-once", type=int, default=4, help="trials that run side by side (4)")


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    with ThreadPoolExecutor(arguments.at_once) as pool:
        counts = Counter(pool.map(run_trial, range(arguments.seed, arguments.seed + arguments.trials)))
    totals = Counter(outcome for _, outcome in counts.elements())
    rows = [[f"`{kind}`", *(str(counts[kind, outcome]) for outcome in OUTCOMES)]
            for kind in sorted({kind for kind, _ in counts})]
    rows.append(["all", *(str(totals[outcome]) for outcome in OUTCOMES)])
    return report.table(["file", *OUTCOMES], rows), bool(counts) and not totals["FAILED"]
