"""The TypeScript client in Node.js: processor time for cached values, an enqueue and a job.

Each figure is also given as a multiple of the same work without the client. For a large value, that is its JSON alone.
For the others, it is a loop of `fetch` that makes the same requests. The server's time is left out.
"""
import argparse
import json
import os
import subprocess
import tarfile
import tempfile
from pathlib import Path

import report
from cluster_node import ClusterNode
from http_client import Connection
from measuring import Part
from report import Target, median
from servers import REPOSITORY
from waiting import wait_until

LOAD = Path(__file__).with_name("typescript_load.mjs")
PACKAGE = REPOSITORY / "clients/typescript/dist/tribe-client.tgz"
# `scripts/install bench` gets it if it can. Otherwise the Node.js on PATH is measured.
NODE_24 = REPOSITORY / ".build-node/24/bin/node"
NODE = str(NODE_24) if NODE_24.exists() else "node"
LOAD_SECONDS_MAX = 600
# By concurrency: the share of `--jobs`. A worker that runs one job at a time waits for two syncs for each.
JOB_SHARES = {1: 0.2, 50: 1}
BUSY_WORKER = "a job, 50 at once"
# Ratios to the client of 0.11.0. The compiler and the garbage collector make equal work differ by a fifth.
RATIOS_MAX = {"a hit, small": 0.6, "an enqueue": 0.6}
OTHERS_MAX = 1.25

# Microseconds by name.
Times = dict[str, float]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--calls", type=int, default=100, help="misses and hits of each value in a round (100)")
    parser.add_argument("--jobs", type=int, default=5000, help="jobs, small hits and enqueues in a round (5000)")
    parser.add_argument("--runs", type=int, default=3, help="rounds; the result is their median (3)")
    parser.add_argument("--previous", type=Path, metavar="TGZ", help="also measure this tribe-client.tgz")


def measure(arguments: argparse.Namespace) -> Part:
    packages = {"tribe": PACKAGE} | ({"previous": arguments.previous} if arguments.previous else {})
    with ClusterNode({"loops": 1, "cache": {"memory": "512MiB"}}) as node, tempfile.TemporaryDirectory() as folder:
        with Connection(node.port) as probe:
            wait_until(lambda: probe.request("GET", "/readyz").status == 200, "the node is ready")
        clients = {side: unpack(package, Path(folder) / f"{side}.mjs") for side, package in packages.items()}
        # The clients take turns, so that a busy moment costs them alike.
        rounds = [{side: time_client(client, node, arguments) for side, client in clients.items()}
                  for _ in range(arguments.runs)]

    times = {side: {name: median([each[side][name] for each in rounds]) for name in rounds[0][side]}
             for side in clients}
    own = times["tribe"]
    names = [name for name in own if not name.startswith("bare: ")]
    rows = [[name, *(f"{times[side][name]:,.0f}" for side in clients), f"{own[name] / own[f'bare: {name}']:.1f}"]
            for name in names]
    version = subprocess.check_output([NODE, "--version"], text=True).strip()
    table = report.table([f"processor time in Node.js {version}, µs", *clients, "tribe / without the client"],
                         rows)
    return table, targets_of(names, own, times.get("previous"))


def targets_of(names: list[str], own: Times, previous: Times | None) -> list[Target]:
    targets = [
        Target("a hit with one date, against a plain one", own["a hit, one date"] / own["a hit, plain"], 1.5, True,
               "×"),
        Target(f"{BUSY_WORKER}, against a bare loop", own[BUSY_WORKER] / own[f"bare: {BUSY_WORKER}"], 4, True, "×"),
    ]
    if previous:
        targets += [Target(f"{name}, vs previous", own[name] / previous[name], RATIOS_MAX.get(name, OTHERS_MAX), True,
                           "×") for name in names]
    return targets


def unpack(package: Path, module: Path) -> Path:
    with tarfile.open(package) as archive:
        source = archive.extractfile("package/dist/tribe.js")
        assert source
        module.write_bytes(source.read())
    return module


def time_client(client: Path, node: ClusterNode, arguments: argparse.Namespace) -> Times:
    """Each load has a process of its own, so that none collects the garbage of another."""
    variables = {name: value for name, value in os.environ.items() if not name.startswith("TRIBE_")}
    variables["TRIBE_URL"] = f"http://127.0.0.1:{node.port}"
    loads = [("calls", arguments.jobs), ("values", arguments.calls),
             *(("jobs", max(int(arguments.jobs * share), 1), concurrency) for concurrency, share in JOB_SHARES.items())]

    times: Times = {}
    for load in loads:
        command = [NODE, str(LOAD), str(client), *map(str, load)]
        times |= json.loads(subprocess.check_output(command, env=variables, timeout=LOAD_SECONDS_MAX))
    return times
