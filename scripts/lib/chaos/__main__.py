"""scripts/chaos [NAME...] [--short]: plays scenarios on real nodes and judges what a recording client was answered.

Without a name all but `narrow`. Prints the results, and exits with 1 if a check failed. A check that the machine does
not allow is reported as not shown.
"""
import argparse
import importlib
import sys
import time
import traceback

import report
from chaos.results import Failed, told
from chaos.stage import REPLICAS, say
from servers import Tribe, raise_descriptor_limit

# The name of a scenario, its module and its function.
SCENARIOS = {
    "kill": "kills.run",
    "pause-short": "pauses.run_short",
    "pause-long": "pauses.run_long",
    "split": "links.run_split",
    "link": "links.run_cut",
    "loss": "links.run_loss",
    "delay": "links.run_delay",
    "rolling": "restarts.run",
    "stops": "stops.run",
    "grow": "growth.run",
    "clock": "clocks.run",
    "volume": "volume.run",
    "skew": "skew.run",
    "jobs": "jobs.run",
    "push": "push.run",
    "structures": "structures.run",
    "groups": "groups.run",
    "narrow": "narrow.run",
}
# What runs without a name. `narrow` spends minutes waiting for its link.
USUAL = [name for name in SCENARIOS if name != "narrow"]
# The scenarios that take --replicas.
WITH_REPLICAS = ("kill", "split")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/chaos", description=__doc__.partition("\n")[0])
    parser.add_argument("names", nargs="*", metavar="NAME",
                        help=f"scenarios, of {', '.join(SCENARIOS)} (all but narrow)")
    parser.add_argument("--short", action="store_true", help="fewer rounds")
    parser.add_argument("--replicas", type=int, choices=(2, 3), default=REPLICAS,
                        help=f"copies of each key, only for {' and '.join(WITH_REPLICAS)} ({REPLICAS})")
    arguments = parser.parse_args()
    if unknown := set(arguments.names) - SCENARIOS.keys():
        parser.error(f"no such scenario: {', '.join(sorted(unknown))} (there are {', '.join(SCENARIOS)})")
    if arguments.replicas != REPLICAS and set(arguments.names or SCENARIOS) - set(WITH_REPLICAS):
        parser.error(f"--replicas is only for {' and '.join(WITH_REPLICAS)}: name one or both, and no others")
    return arguments


def play(name: str, is_short: bool, replicas: int) -> tuple[str, bool]:
    module, function = SCENARIOS[name].split(".")
    options = {"replicas": replicas} if name in WITH_REPLICAS else {}
    try:
        return getattr(importlib.import_module(f"chaos.{module}"), function)(is_short, **options)
    except Exception as error:
        # A node that does not start, a client that cannot go on: the scenario has shown nothing.
        traceback.print_exc()
        return told([Failed("the scenario is played to its end", f"{type(error).__name__}: {error}"[:300])])


def main() -> int:
    arguments = parse_arguments()
    raise_descriptor_limit()
    Tribe.checks_invariants = True
    verdicts = {}
    options = " --short" if arguments.short else ""
    if arguments.replicas != REPLICAS:
        options += f" --replicas {arguments.replicas}"
    for name in arguments.names or USUAL:
        say(f"== {name}")
        began = time.monotonic()
        text, verdicts[name] = play(name, arguments.short, arguments.replicas)
        section = report.section(f"scripts/chaos {name}{options}", text)
        verdict = "passed" if verdicts[name] else "FAILED"
        print(f"== {name}: {verdict} in {time.monotonic() - began:.0f} s\n\n{section}\n", flush=True)
    return 0 if all(verdicts.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
