"""One file of a stopped node is harmed. Every acknowledged write is kept, or Tribe names the trouble and recovers.

Even seeds flip a bit in a used page of a job file, mostly after a clean stop. Those that end in 5 harm the snapshot of
the cache, which only a clean stop writes. The others harm any file of a killed node.
"""
import argparse
import random
import sqlite3
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from subprocess import TimeoutExpired

import report
from damage_trial import Trial
from harm import flip_in_used_page, harm_file, harm_one_file, kind_of
from http_client import BrokenAnswer
from resp_client import BrokenReply

OUTCOMES = ("kept", "reported", "unnoticed", "FAILED")
# After a kill, newer pages in the -wal file hide most flips.
CLEAN_STOP_SHARE = 0.75
FAILURES = (AssertionError, KeyError, OSError, RuntimeError, ValueError, BrokenAnswer, BrokenReply, TimeoutExpired,
            sqlite3.Error)


def run_trial(seed: int) -> tuple[str, str]:
    """Returns the kind of file and the outcome."""
    rng = random.Random(seed)
    aims_at_page = seed % 2 == 0
    aims_at_snapshot = seed % 10 == 5
    is_clean = aims_at_snapshot or (aims_at_page and rng.random() < CLEAN_STOP_SHARE)
    trial = Trial(rng)
    kind = "none"
    action = "before any harm"
    try:
        trial.fill()
        trial.stop(is_clean)
        folder = trial.victim.folder / "data"
        if aims_at_page:
            harm = flip_in_used_page(folder, rng)
        elif aims_at_snapshot:
            harm = harm_file(folder / "snapshot", rng, trial.is_alone)
        else:
            harm = harm_one_file(folder, rng, trial.is_alone)
        kind = kind_of(harm.file)
        action = f"{harm.way} of {harm.file.name} at {harm.start}"
        outcome, detail = trial.judge(harm)
    except FAILURES as error:
        outcome = "FAILED"
        detail = f"{error!r}\n{trial.victim.output()[-2_000:] if trial.victim.process else ''}"
    finally:
        trial.cluster.end()

    reports = "".join("\n    " + "; ".join(text.splitlines()) for text in trial.reports)
    print(f"seed {seed}, {len(trial.cluster.nodes)} nodes, {'stopped' if is_clean else 'killed'}, "
          f"{action}: {outcome} {detail}{reports}", file=sys.stderr)
    return kind, outcome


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
