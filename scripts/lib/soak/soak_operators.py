"""A random walk through what operators do to a cluster loses no durable key and no job, and leaks no memory."""
import argparse
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from random import Random

from chaos.results import FINDINGS_TOLD_MAX
from chaos.stage import say
from http_client import BrokenAnswer
from network import Network
from operators import checks, memory, steps
from operators.actions import Operator
from operators.fleet import Broken, Fleet
from operators.steps import KINDS, NODES_MAX, Step
from operators.traffic import Traffic


class Walk:
    def __init__(self, fleet: Fleet, traffic: Traffic) -> None:
        self.fleet, self.traffic = fleet, traffic
        self.faults = traffic.journal.faults
        self.taken: list[Step] = []
        self.told_count = 0
        self.samples: list[memory.Sample] = []

    def run(self, plan: Iterable[Step]) -> None:
        """Goes on after a fault, unless the cluster is broken."""
        try:
            self.fleet.found("walk", 3)
            for step in plan:
                self._take(step)
                self._tell_faults()
            self.faults.extend(memory.growths(self.samples))
            self._tell_faults()
        except (Broken, BrokenAnswer, OSError, RuntimeError, subprocess.TimeoutExpired) as error:
            self._tell_faults()
            self.faults.append(f"the walk has ended early: {error}")
            self._tell_faults()

    def summary(self) -> str:
        unanswered = sum(writer.unanswered for writer in self.traffic.writers)
        return (f"{len(self.taken)} steps, {sum(step.sequel is not None for step in self.taken)} of them followed by a "
                f"kill or a cut; {self.traffic.acknowledged:,} acknowledged writes, {unanswered:,} unanswered ones and "
                f"{len(self.traffic.producer.model.expected):,} jobs. Faults found: {len(self.faults)}.")

    def _take(self, step: Step) -> None:
        shape, operator = self.fleet.shape, Operator(self.fleet, self.traffic)
        if not KINDS[step.name].is_allowed(shape):
            raise Broken(f"the manual does not allow {step} with {shape}")
        self.traffic.start()
        self.traffic.wait_for_writes()
        primaries = checks.primaries(self.fleet)
        self.taken.append(step)
        self._announce(step, primaries)

        operator.perform(step)
        self.fleet.settle(operator.any_node())

        self.faults.extend(checks.unserved(self.fleet, self.traffic.journal))
        self.traffic.stop()
        self.fleet.require_alive()
        self.traffic.read_back()
        if checks.spares_primaries(step, shape, len(operator.victims)):
            self.faults.extend(checks.needless_loads([each for each in primaries if each.node not in operator.victims]))
        self.fleet.require_alive()
        self._sample_memory()

    def _sample_memory(self) -> None:
        samples = [memory.Sample(node.pids[0], node.resident_bytes() / (1 << 20)) for node in self.fleet.nodes]
        say("    MiB of memory: " + " ".join(f"{sample.mib:.0f}" for sample in samples))
        self.samples += samples

    def _announce(self, step: Step, primaries: list[checks.Primary]) -> None:
        """The time is in UTC, as in the nodes' logs."""
        nodes = " ".join(node.id + " (previous)" * (node.program == self.fleet.previous) for node in self.fleet.nodes)
        served = ", ".join(f"{primary.database} at {primary.node.id}" for primary in primaries)
        say(f"{time.strftime('%H:%M:%S', time.gmtime())} {len(self.taken)}. {step} on {nodes}; database {served}")

    def _tell_faults(self) -> None:
        for fault in self.faults[self.told_count:][:FINDINGS_TOLD_MAX]:
            say(f"    FAULT: {fault}")
        self.told_count = len(self.faults)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--steps", type=int, default=150, help="how many to draw (150)")
    parser.add_argument("--seed", type=int, default=Random().randrange(1_000_000), help="of steps and writes (random)")
    parser.add_argument("--previous", type=Path, metavar="PROGRAM", help="begin on this release, and upgrade from it")
    parser.add_argument("--replay", nargs="+", type=steps.parse, metavar="STEP",
                        help=f"take these steps, such as add:17+kill:4, and draw none. Names: {', '.join(KINDS)}")


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    # The nodes have sessions of their own, and would outlive this process.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    random, evidence = Random(arguments.seed), Path(tempfile.mkdtemp(prefix="tribe-walk-"))
    previous = arguments.previous and arguments.previous.resolve(strict=True)
    say(f"seed {arguments.seed}, logs in {evidence}")
    with (Network(NODES_MAX) as network, closing(Fleet(network, previous, evidence)) as fleet,
          closing(Traffic(fleet, arguments.seed)) as traffic):
        walk = Walk(fleet, traffic)
        walk.run(arguments.replay or (steps.draw(random, fleet.shape) for _ in range(arguments.steps)))
    summary = f"Seed {arguments.seed}: {walk.summary()}"
    if not walk.faults:
        shutil.rmtree(evidence)
        return summary, True
    options = f"--seed {arguments.seed}" + (f" --previous {previous}" if previous else "")
    return (f"{summary} Logs and data directories are in {evidence}. To walk it again:\n\n"
            f"    scripts/soak operators {options} --replay {' '.join(map(str, walk.taken))}"), False
