"""Instructions, allocations and system calls per request, counted by callgrind. Other load disturbs the durable rows.

Instructions in the kernel are not counted, and the nodes' clocks all but stop, so timers cost nothing. With --keep the
profiles stay, for callgrind_annotate or KCachegrind; `swift demangle` makes their names readable.
"""
import argparse
import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import report
from counted_cluster import DURABLE, WORKLOADS, CountedCluster
from report import Target
from servers import REPOSITORY, TRIBE

CLIENTS = 150
BULLMQ = "BullMQ job"
JOB_LIFE = "plain job"
REPLACE_LIFE = "replace job"
LONE = ", one client"
ROWS = [*WORKLOADS, f"durable GET{LONE}", f"durable SET{LONE}", JOB_LIFE, REPLACE_LIFE, BULLMQ]
# Thousands of instructions with one loop on each node, by nodes and `replicas`. Other figures are only reported.
GOALS = {
    (1, 3): {f"durable GET{LONE}": 65, BULLMQ: 950},
    (3, 2): {"GET": 11, "SET": 44, "enqueue": 290},
    (3, 3): {"GET": 7, "HTTP GET": 16, "refresh hit": 19, "enqueue": 290, f"durable GET{LONE}": 200},
}
PATIENCE_SECONDS = 400


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = ("TRIBE_BINARY selects another program. Durable rows and BullMQ use database 8. The other Redis "
                     "rows use database 16, where SET is replicated unless --nodes or --replicas is 1.")
    parser.add_argument("--only", choices=ROWS, nargs="+", action="extend", metavar="ROW",
                        help=f"any of {', '.join(map(repr, ROWS))} (all)")
    parser.add_argument("--depth", type=positive, default=1, help="requests in a pipeline; whole jobs ignore it (1)")
    parser.add_argument("--follower", action="store_true",
                        help="connect the clients of database 8 to a follower instead of the primary")
    parser.add_argument("--nodes", type=int, default=3, help="their figures are added up (3)")
    parser.add_argument("--replicas", type=int, default=3, help="copies of each key, the first included (3)")
    parser.add_argument("--loops", type=int, default=1, help="of each node (1)")
    parser.add_argument("--rounds", type=positive, default=40,
                        help=f"of about {CLIENTS} requests, so deeper pipelines have fewer clients (40)")
    parser.add_argument("--keep", type=Path, help="a folder for the callgrind profiles, named ROW.NODE")


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    if arguments.follower and min(arguments.nodes, arguments.replicas) < 2:
        sys.exit("scripts/bench count: --follower needs at least 2 nodes and 2 replicas")

    rows: list[list[str]] = []
    targets: list[Target] = []
    has_goals = arguments.loops == 1 and arguments.depth == 1 and not arguments.follower
    goals = GOALS.get((arguments.nodes, arguments.replicas), {}) if has_goals else {}
    with tempfile.TemporaryDirectory(prefix="tribe-count-") as folder:
        # Debian 12's valgrind cannot read Swift's debug information.
        program = Path(folder) / "tribe"
        subprocess.run(["objcopy", "--strip-debug", TRIBE, program], check=True)
        callgrind = ("taskset", "--cpu-list", str(min(os.sched_getaffinity(0))), "valgrind", "--tool=callgrind",
                     "--instr-atstart=no", "--collect-systime=yes", "--log-file={folder}/valgrind",
                     "--callgrind-out-file={folder}/profile")
        nodes = CountedCluster(arguments.nodes, arguments.loops, callgrind, PATIENCE_SECONDS, arguments.replicas)
        for node in nodes.cluster.nodes:
            node.program = program
        with nodes:
            tell(nodes, "--instr=on")
            for name in arguments.only or ROWS:
                instructions, allocations, system_calls = count(nodes, name, arguments)
                rows.append([name, f"{instructions:,.0f}", f"{allocations:.1f}", f"{system_calls:.1f}"])
                if name in goals:
                    targets.append(Target(f"{name}, thousands of instructions", instructions / 1e3, goals[name], True))
    table = report.table(["", "instructions", "allocations", "system calls"], rows)
    return f"{heading(arguments)}\n\n{table}", targets


def heading(arguments: argparse.Namespace) -> str:
    depth = f", pipelines of {arguments.depth}" if arguments.depth > 1 else ""
    route = f", database {DURABLE} through a follower" if arguments.follower else ""
    return (f"{arguments.nodes} nodes with `replicas: {arguments.replicas}` on one core, {client_count(arguments)} "
            f"clients spread over them{depth}{route}; per request, for all nodes:")


def client_count(arguments: argparse.Namespace) -> int:
    """Keeps a round about the same size at any depth, but leaves no node without a client."""
    return int(max(CLIENTS // arguments.depth, arguments.nodes))


def tell(nodes: CountedCluster, option: str) -> None:
    """All nodes at once: one that is switched later would hold up the others."""
    pids = [str(pid) for node in nodes.cluster.nodes for pid in node.pids]
    for told in [subprocess.Popen(["callgrind_control", option, pid], stdout=subprocess.DEVNULL,
                                  stderr=subprocess.DEVNULL) for pid in pids]:
        told.wait(PATIENCE_SECONDS)


@contextlib.contextmanager
def load(nodes: CountedCluster, name: str, arguments: argparse.Namespace) -> Iterator[Callable[[int], int]]:
    """Yields a function that runs so many rounds, and counts the requests."""
    def bullmq(rounds: int) -> int:
        program = [str(REPOSITORY / ".build-python/bin/python"), str(Path(__file__).with_name("bullmq_load.py"))]
        subprocess.run([*program, url, str(rounds * 25)], check=True, capture_output=True, timeout=PATIENCE_SECONDS)
        return rounds * 25

    if name == BULLMQ:
        # Finding the primary asks a node, which must not be counted.
        url = f"redis://127.0.0.1:{nodes.durable_node(arguments.follower).resp_port}/{DURABLE}"
        yield bullmq
        return
    if name in (JOB_LIFE, REPLACE_LIFE):
        with nodes.job_lives(CLIENTS, replaces=name == REPLACE_LIFE) as run:
            yield run
        return
    clients = 1 if name.endswith(LONE) else client_count(arguments)
    with nodes.load(name.removesuffix(LONE), clients, arguments.depth, arguments.follower) as run:
        yield (lambda rounds: run(rounds * 20)) if name.endswith(LONE) else run


def count(nodes: CountedCluster, name: str, arguments: argparse.Namespace) -> tuple[float, float, float]:
    with load(nodes, name, arguments) as run:
        run(arguments.rounds // 2)
        # A dump resets all counters. `--zero` would keep the system calls of the warm-up.
        tell(nodes, "--dump")
        before = nodes.allocations
        requests = run(arguments.rounds)
        allocations = nodes.allocations - before
        tell(nodes, "--dump")
    instructions = system_calls = 0
    for node in nodes.cluster.nodes:
        profile = max(node.folder.glob("profile.*"), key=lambda file: int(file.suffix[1:]))
        text = profile.read_text(errors="replace")
        totals = re.findall(r"^totals: (\d+) (\d+)", text, re.MULTILINE)[0]
        instructions += int(totals[0])
        system_calls += int(totals[1]) - clock_readings(text)
        if arguments.keep:
            arguments.keep.mkdir(parents=True, exist_ok=True)
            shutil.copy(profile, arguments.keep / f"{name.replace(',', '').replace(' ', '-')}.{node.id}")
    return instructions / requests, allocations / requests, system_calls / requests


def clock_readings(profile: str) -> int:
    """They are system calls only under valgrind. Each goes through the probe's `clock_gettime` to libc's."""
    libc = re.search(r"^c?fn=(\(\d+\)) clock_gettime@", profile, re.MULTILINE)
    if libc is None:
        return 0
    return sum(map(int, re.findall(rf"^cfn={re.escape(libc[1])}.*\ncalls=(\d+)", profile, re.MULTILINE)))
