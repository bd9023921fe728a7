"""One node starts from an old snapshot of its disk, in many variations, and the others must keep all data."""
import argparse
import signal
from dataclasses import replace
from pathlib import Path

import report
from chaos.stage import say
from old_disks import Trial, run_trial

TRIALS = [
    *(Trial(stale) for stale in ("n1", "n2", "n3")),
    Trial("n2", nodes_before=2),
    Trial("n3", nodes_before=3),
    Trial("n1", has_old_file=True),
    Trial("n1", nodes_before=2, has_old_file=True),
    Trial("n2", has_own_writes=True),
    Trial("n3", has_own_writes=True, has_old_file=True),
    Trial("n1", is_sound_node_down=True),
    Trial("n2", is_sound_node_down=True, has_own_writes=True, has_old_file=True),
    Trial("n1", nodes=5),
    Trial("n4", nodes=5, has_own_writes=True, has_old_file=True),
]
# These run once more with the stale node on the previous release.
MIXED_TRIALS = [
    Trial("n1"), Trial("n2", nodes_before=2), Trial("n3", has_own_writes=True), Trial("n1", is_sound_node_down=True),
    Trial("n2", nodes=5)]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", type=Path, metavar="PROGRAM", help="also try stale nodes of this release")


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    # The nodes have sessions of their own, and would outlive this process.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    trials = list(TRIALS)
    if arguments.previous:
        trials += [replace(trial, program=arguments.previous.resolve(strict=True)) for trial in MIXED_TRIALS]

    rows = []
    for trial in trials:
        try:
            run_trial(trial)
            result = "passed"
        except (AssertionError, OSError) as error:
            result = f"FAILED: {error}"
        say(f"{describe(trial)}: {result}")
        rows.append([describe(trial), result])
    return report.table(["trial", "result"], rows), all(result == "passed" for _, result in rows)


def describe(trial: Trial) -> str:
    marks = {"its old cluster.json": trial.has_old_file, "writes of its own": trial.has_own_writes,
             "a sound node down": trial.is_sound_node_down, "the previous release": trial.program is not None}
    extras = "".join(f", with {mark}" for mark, holds in marks.items() if holds)
    return f"{trial.stale} of {trial.nodes}, from a cluster of {trial.nodes_before}{extras}"
