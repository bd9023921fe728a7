"""Three nodes go from the previous release to this one and back under load, and the previous one restores a backup.

`upgrade_finish` then tries `tribe upgrade finish`, and `upgrade_databases` a cluster that has skipped the last one.
"""
import argparse
import copy
import json
import shutil
import signal
import subprocess
import tempfile
import traceback
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import tokens
from chaos.results import FINDINGS_TOLD_MAX
from chaos.stage import say
from production_cluster import ProductionMember, production_cluster
from servers import TRIBE
from upgrade_databases import databases_move, skipped_finish_is_made_up
from upgrade_finish import FINISH_TRIALS
from upgrade_load import (
    CHILDREN,
    DURABLE,
    FAMILY_QUEUE,
    PATIENCE_SECONDS,
    Ledger,
    Load,
    Session,
)
from waiting import wait_until

LOOPS = 2
# Clients finish so many actions on each mix of releases, and again while each node is down.
ACTIONS = 500
# One token is added under each release.
ADDED_TOKENS = ("before", "after")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", type=Path, required=True, metavar="PROGRAM", help="the release before this one")


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    # The nodes have sessions of their own, and would outlive this process.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    previous = arguments.previous.resolve(strict=True)
    evidence = Path(tempfile.mkdtemp(prefix="tribe-upgrade-"))
    backup = evidence / "backup"
    ledger = Ledger()
    say(f"logs in {evidence}")

    with started(previous, evidence / "rolled") as nodes:
        revoked = nodes[0].redis_token
        with Load(nodes, ledger) as load:
            add_token(nodes[0], "before")
            nodes[0].operate("token", "revoke", "redis")
            roll(nodes, TRIBE, load, evidence / "rolled")
            faults = [f"after the upgrade: {fault}" for fault in check_tokens(nodes, ("before",), revoked)]
            add_token(nodes[0], "after")
            # With the clients at rest, the ledger says exactly what the backup must hold.
            with load.avoiding(*nodes):
                nodes[0].operate("backup", str(backup), "--cache")
                backed_up = copy.deepcopy(ledger)
            roll(nodes, previous, load, evidence / "rolled")
        faults += load.failures
        faults += [f"after going back: {fault}" for fault in check_cluster(nodes, ledger, revoked)]

    say("restoring the backup")
    waiting_count = len(backed_up.parents - backed_up.woken.keys())
    with started(previous, evidence / "restored") as nodes:
        nodes[0].operate("restore", str(backup))
        nodes[0].operate("jobs", "resume")
        nodes[0].wait_until_whole()
        faults += [f"after the restore: {fault}" for fault in check_cluster(nodes, backed_up, revoked)]

    for trial in (*FINISH_TRIALS, databases_move, skipped_finish_is_made_up):
        say(trial.__name__.replace("_", " "))
        faults += [f"{trial.__name__}: {fault}" for fault in run_trial(trial, previous, evidence / trial.__name__)]

    summary = (f"From {version(previous)} to {version(TRIBE)} and back: {ledger.summary()}. The backup had "
               f"{waiting_count:,} unfinished parents. Faults found: {len(faults)}.")
    if not faults:
        shutil.rmtree(evidence)
        return summary, True
    return "\n\n".join([summary, "\n".join(faults[:FINDINGS_TOLD_MAX]), f"The logs are in {evidence}."]), False


def run_trial(trial: Callable[[Path, Path], Iterator[str]], previous: Path, logs: Path) -> Iterator[str]:
    """A trial that cannot go on is one more fault, and the others still run."""
    logs.mkdir()
    try:
        yield from trial(previous, logs)
    except (AssertionError, OSError, RuntimeError):
        yield traceback.format_exc()


@contextmanager
def started(program: Path, logs: Path) -> Iterator[list[ProductionMember]]:
    logs.mkdir()
    with production_cluster(program, loops=LOOPS) as nodes:
        try:
            yield nodes
        finally:
            for node in nodes:
                keep_log(node, logs)


def keep_log(node: ProductionMember, logs: Path) -> None:
    """Each start of a node overwrites its output."""
    with (logs / f"{node.id}.log").open("a") as log:
        log.write(node.output())


def roll(nodes: list[ProductionMember], program: Path, load: Load, logs: Path) -> None:
    """Restarts one node after the other on `program`, as the manual says."""
    load.wait_for_actions(ACTIONS)
    for node in nodes:
        with load.avoiding(node):
            if code := node.stop():
                raise RuntimeError(f"{node.id} stopped with exit code {code}")
            load.wait_for_actions(ACTIONS)
            keep_log(node, logs)
            node.program = program
            node.start()
            node.wait_until_whole()
        say(f"{node.id} runs {version(program)}")
        load.wait_for_actions(ACTIONS)


def version(program: Path) -> str:
    return subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout.strip()


def add_token(node: ProductionMember, name: str) -> None:
    with closing(Session(node, Ledger())) as session:
        session.ask("POST", "/v1/tokens", tokens.entry(name, ["read"]))


def check_cluster(nodes: list[ProductionMember], ledger: Ledger, revoked: str) -> Iterator[str]:
    """Yields the faults. It also finishes the families."""
    yield from check_tokens(nodes, ADDED_TOKENS, revoked)
    for node in nodes:
        with closing(Session(node, ledger)) as session:
            yield from (f"{node.id}: {fault}" for fault in check_keys(session, ledger))
        yield from (f"{node.id} has set aside {file.name}" for file in node.folder.glob("data/*.diverged"))
    with closing(Session(nodes[-1], ledger)) as session:
        yield from check_jobs(session, ledger)
        yield from check_families(session, ledger)


def check_tokens(nodes: list[ProductionMember], added: tuple[str, ...], revoked: str) -> Iterator[str]:
    cases = [(name, tokens.text(name), 200) for name in added] + [("redis", revoked, 401)]
    for node in nodes:
        with closing(Session(node, Ledger())) as session:
            for name, token, expected in cases:
                status = session.send("POST", f"/db/{DURABLE}", ["EXISTS", "key"], token).status
                if status != expected:
                    yield f"{node.id} answers the token '{name}' with {status}"


def check_keys(session: Session, ledger: Ledger) -> Iterator[str]:
    for key, value in ledger.entries.items():
        answer = session.send("GET", f"/v1/cache/{key}")
        if (answer.status, answer.body) != (200, value.encode()):
            yield f"{key} is {answer.status} {answer.body[:100]!r}, not {value}"
    for (database, key), value in ledger.strings.items():
        if (found := session.command(database, "GET", key)) != value:
            yield f"{key} of database {database} is {found}, not {value}"
    for key, elements in ledger.lists.items():
        if session.command(DURABLE, "LRANGE", key, 0, -1) != elements:
            yield f"{key} differs from its {len(elements)} acknowledged elements"
    for (database, key), document in ledger.documents.items():
        found = session.command(database, "JSON.GET", key)
        if json.loads(found or "null") != document:
            yield f"{key} of database {database} is {found}, not {document}"


def check_jobs(session: Session, ledger: Ledger) -> Iterator[str]:
    for job_id, payload in ledger.jobs.items():
        job = session.send("GET", f"/v1/jobs/{job_id}").json()
        if job.get("payload") != payload or (job.get("state") == "completed") != (job_id in ledger.completed):
            yield f"job {job_id} is {job}"
    for (job_id, name), result in ledger.steps.items():
        steps = session.send("GET", f"/v1/jobs/{job_id}/steps").json().get("steps", [])
        if (name, result) not in [(step["name"], step.get("result")) for step in steps]:
            yield f"job {job_id} has lost its {name}"


def check_families(session: Session, ledger: Ledger) -> Iterator[str]:
    def have_all_woken() -> bool:
        session.run_children(100)
        session.run_parents(100)
        return ledger.parents <= ledger.woken.keys()

    # The loop below names the parents that still wait.
    with suppress(TimeoutError):
        wait_until(have_all_woken, "all parents wake", PATIENCE_SECONDS)
    for parent in ledger.parents:
        if parent not in ledger.woken:
            yield f"parent {parent} does not wake"
        elif ledger.woken[parent] != {"completed": CHILDREN, "dead": 0, "cancelled": 0}:
            yield f"parent {parent} woke with {ledger.woken[parent]}"

    counts = session.ask("GET", f"/v1/queues/{FAMILY_QUEUE}")["counts"]
    if not counts["completed"] == sum(counts.values()) == len(ledger.parents) * (1 + CHILDREN):
        yield f"{len(ledger.parents)} families left {counts}"
