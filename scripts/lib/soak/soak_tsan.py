"""ThreadSanitizer: the unit tests, then the integration tests against an instrumented server, but for those that weigh
its memory, most of which is then the sanitizer's, that need its full speed, or that look into the shipped program."""
import argparse
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import report
from servers import REPOSITORY

SCRATCH = ".build-tsan"
WARNING = "WARNING: ThreadSanitizer"
# Optimised: a debug build with this sanitizer is too slow for the deadlines between nodes.
FLAGS = ["-c", "release", "--sanitize=thread", "--scratch-path", SCRATCH, "-debug-info-format", "none",
         "-Xswiftc", "-gline-tables-only", "-Xswiftc", "-enable-testing"]
# A test can have a second thread only through one of these.
THREADED = {"EventLoop", "LoopGroup", "WorkThread", "NodeRuntime", "TimelineFile", "Thread", "Task", "withTaskGroup",
            "pthread_create"}
# A node with four loops takes every way that a node with one takes. Browsers and packages add no threads.
MARKS = "not memory and not release and not heavy and not full"
CONFIGURATIONS = "not 1-loop"


@dataclass
class Outcome:
    tests: str
    races: int
    exit_code: int

    @property
    def is_clean(self) -> bool:
        return self.exit_code == 0 and self.races == 0 and self.tests != "0"


def add_arguments(parser: argparse.ArgumentParser):
    parser.add_argument("--suite", dest="part", choices=SUITES, help="only this one (all)")


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    names = [arguments.part] if arguments.part else list(SUITES)
    os.environ["TRIBE_TSAN"] = "1"
    subprocess.run(["swift", "build", *FLAGS, "--build-tests"], cwd=REPOSITORY, stdout=sys.stderr, check=True)
    outcomes = {name: SUITES[name]() for name in names}
    rows = [[f"{name} tests", outcome.tests, str(outcome.races),
             "clean" if outcome.is_clean else f"exit {outcome.exit_code}"] for name, outcome in outcomes.items()]
    is_clean = all(outcome.is_clean for outcome in outcomes.values())
    return report.table(["suite", "tests passed", "data races", "result"], rows), is_clean


def threaded_suites() -> list[str]:
    """The suites that use threads, directly or through helpers. The others test pure cores, which cannot race."""
    suites = []
    for target in (REPOSITORY / "Tests").glob("*/*Tests"):
        texts, names = [file.read_text() for file in target.rglob("*.swift")], set(THREADED)
        while found := [text for text in texts if names & set(re.findall(r"\w+", re.sub(r"//.*", "", text)))]:
            texts = [text for text in texts if text not in found]
            declaration = r"^(?:@\S+ )?(?:final )?(?:struct|class|enum|actor|func) (\w+)"
            names.update(re.findall(declaration, "".join(found), re.MULTILINE))
        suites += [f"{target.name}.{name}/" for name in names if name.endswith("Tests")]
    return sorted(suites)


def run_unit_tests() -> Outcome:
    log, exit_code = run(
        ["swift", "test", *FLAGS, "--skip-build", "--no-parallel", "--filter", "|".join(threaded_suites())], "unit")
    passed = re.search(r"Test run with (\d+) tests?.* passed", log)
    return Outcome(passed[1] if passed else "0", log.count(WARNING), exit_code)


def run_integration_tests() -> Outcome:
    # Instrumented nodes are busy, so more workers than cores would stall them for longer than a node may be silent.
    return run_pytest("integration", ["-m", f"{MARKS} and not timed", "-n", str(os.cpu_count()), "--dist", "loadfile"])


def run_timed_tests() -> Outcome:
    """These need the machine to themselves, as in scripts/test."""
    return run_pytest("timed", ["-m", f"{MARKS} and timed"])


def run_pytest(name: str, options: list[str]) -> Outcome:
    reports = REPOSITORY / SCRATCH / "races"
    # A server that saw a race ends with 66 instead of 0, and its test fails.
    log, exit_code = run(
        [str(REPOSITORY / ".build-python/bin/python"), "-m", "pytest", "-q", "-k", CONFIGURATIONS, *options,
         "Tests/Integration"], name,
        TRIBE_BINARY=str(REPOSITORY / SCRATCH / "release/tribe"), TSAN_OPTIONS=f"exitcode=66 log_path={reports}")
    races = sum(file.read_text(errors="replace").count(WARNING) for file in reports.parent.glob("races.*"))
    passed = re.search(r"(\d+) passed", log)
    return Outcome(passed[1] if passed else "0", races, exit_code)


def run(command: list[str], name: str, **environment: str) -> tuple[str, int]:
    """Runs a suite; its output goes to a file that is named if it fails."""
    file = REPOSITORY / SCRATCH / f"{name}.log"
    file.parent.mkdir(exist_ok=True)
    for stale in Path(REPOSITORY / SCRATCH).glob("races.*"):
        stale.unlink()
    with file.open("w") as output:
        result = subprocess.run(command, cwd=REPOSITORY, env=os.environ | environment, stdout=output, stderr=output)
    if result.returncode != 0:
        print(f"{name} tests failed: {file}", file=sys.stderr)
    return file.read_text(errors="replace"), result.returncode


SUITES = {"unit": run_unit_tests, "integration": run_integration_tests, "timed": run_timed_tests}
