"""The output of scripts/test: progress, failures and totals.

    build, unit              condenses the output of `swift build` or `swift test` on standard input
    complete FILE            fails if the JUnit report shows that a slow unit test was skipped
    slowest FILE             lists the files that took longest
    total FOLDER [SUITE...]  sums up the folder's reports, given the suites that failed
"""
import re
import sys
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path
from xml.etree import ElementTree

BUILD_PROGRESS = re.compile(r"\[\d+/\d+\] ")
# Swift Testing opens each line with a symbol, maybe in colour. These are for tests that start, pass or are skipped.
UNIT_PROGRESS = re.compile(r"(\x1b\[\d+m)?[◇✔➜]")
LINES_PER_DOT = {BUILD_PROGRESS: 5, UNIT_PROGRESS: 40}
DOTS_PER_LINE = 80
# The comment of the trait in Tests/Unit/TestSupport/SlowTests.swift.
SLOW_REASON = "slow without optimisation"
SLOWEST_FILES = 10


def join_arguments(lines: Iterable[str]) -> Iterator[str]:
    """The start of a case quotes its arguments, which may have line breaks. Yields such a message as one piece."""
    pending: list[str] = []
    for line in lines:
        if UNIT_PROGRESS.match(line) or "✘" in line:
            yield from pending
            pending = []
        pending.append(line)
        if "Test case passing" not in pending[0] or line.endswith(" started.\n"):
            yield "".join(pending)
            pending = []
    yield from pending


def condense(lines: Iterable[str], progress: re.Pattern[str]) -> Iterator[str]:
    """Turns lines of progress into dots, and keeps all others, such as a failure or a crash."""
    hidden = 0
    dots = 0
    for line in join_arguments(lines):
        if not progress.match(line) or "Test run with" in line:
            yield f"\n{line}" if dots % DOTS_PER_LINE else line
            dots = 0
            continue
        hidden += 1
        if hidden % LINES_PER_DOT[progress] == 0:
            dots += 1
            yield "." if dots % DOTS_PER_LINE else ".\n"
    if dots % DOTS_PER_LINE:
        yield "\n"


def cases(report: Path) -> list[ElementTree.Element]:
    """Empty if the suite ended before it had written its report."""
    try:
        return list(ElementTree.parse(report).iter("testcase"))
    except (FileNotFoundError, ElementTree.ParseError):
        return []


def outcome(case: ElementTree.Element) -> str:
    tags = {child.tag for child in case}
    if tags & {"failure", "error"}:
        return "failed"
    return "skipped" if "skipped" in tags else "passed"


def total(folder: Path, failed_suites: list[str]) -> str:
    """A suite that failed without naming a test, as a build or a crash does, counts as one failure."""
    suites = {report.stem: Counter(map(outcome, cases(report))) for report in folder.glob("*.xml")}
    for name in failed_suites:
        suites.setdefault(name, Counter()).setdefault("failed", 1)
    counts = sum(suites.values(), Counter[str]())
    return ", ".join(f"{counts[word]} {word}" for word in ("passed", "failed", "skipped"))


def omissions(report: Path) -> list[str]:
    found = cases(report)
    if not found:
        return [f"{report.name} names no test"]
    return [f"an optimised build skipped {case.get('classname')}/{case.get('name')}"
            for case in found if SLOW_REASON in case.findtext("skipped", "")]


def slowest(report: Path) -> list[str]:
    seconds: defaultdict[str, float] = defaultdict(float)
    for case in cases(report):
        seconds[case.get("classname", "").rpartition(".")[2]] += float(case.get("time", "0"))
    files = sorted(seconds, key=lambda file: -seconds[file])[:SLOWEST_FILES]
    return [f"{seconds[file]:5.0f} s  {file}.py\n" for file in files]


def main() -> None:
    match sys.argv[1:]:
        case ["build" | "unit" as kind]:
            lines = (line.decode(errors="replace") for line in sys.stdin.buffer)
            for text in condense(lines, BUILD_PROGRESS if kind == "build" else UNIT_PROGRESS):
                print(text, end="", flush=True)
        case ["complete", report]:
            sys.exit("\n".join(omissions(Path(report))) or None)
        case ["slowest", report]:
            sys.stdout.writelines(slowest(Path(report)))
        case ["total", folder, *failed_suites]:
            print(total(Path(folder), failed_suites))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
