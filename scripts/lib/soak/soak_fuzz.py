"""Fuzzing: libFuzzer with AddressSanitizer on our own parsers, the subjects of Tests/Fuzz."""
import argparse
import os
import re
import signal
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import report
from servers import REPOSITORY

SCRATCH = REPOSITORY / ".build-fuzz"
# An input that takes longer is a hang, which is a finding like a crash.
INPUT_SECONDS_MAX = 10
# Inputs have a few kilobytes, so a larger allocation means that a parser has believed a length.
ALLOCATION_MEGABYTES_MAX = 8


@dataclass
class Outcome:
    inputs: int
    # Of processor time.
    seconds: float
    edges: str
    fault: str | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--runs", type=int, default=10_000_000, help="inputs for each subject (10000000)")
    parser.add_argument("--seconds", type=int, default=600,
                        help="processor time after which a subject stops with fewer inputs (600)")
    parser.add_argument("--subject", action="append", help="only this one; may be given again (all)")


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    program = build()
    lengths = subjects(program)
    if unknown := set(arguments.subject or []) - set(lengths):
        sys.exit(f"no subject {', '.join(sorted(unknown))}; there are {', '.join(lengths)}")
    outcomes = {}
    for name in arguments.subject or lengths:
        outcomes[name] = fuzz(program, name, lengths[name], arguments.runs, arguments.seconds)
        print(name, outcomes[name], file=sys.stderr, flush=True)
    rows = [[name, f"{outcome.inputs:,}", f"{outcome.seconds:,.0f}", outcome.edges, outcome.fault or "none"]
            for name, outcome in outcomes.items()]
    table = report.table(["subject", "inputs", "processor seconds", "edges reached", "finding"], rows)
    return table, all(outcome.fault is None for outcome in outcomes.values())


def build() -> Path:
    command = ["swift", "build", "-c", "release", "--sanitize=fuzzer", "--sanitize=address", "--scratch-path",
               str(SCRATCH), "-debug-info-format", "none", "-Xswiftc", "-enable-testing", "--product", "Fuzz"]
    # The linker warns about each symbol of the sanitizer; what it says is shown only if it fails.
    result = subprocess.run(command, cwd=REPOSITORY, env=os.environ | {"TRIBE_FUZZ": "1"}, text=True, check=False,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if result.returncode != 0:
        print(result.stdout, file=sys.stderr)
        raise RuntimeError("the fuzzer does not build")
    return SCRATCH / "release/Fuzz"


def subjects(program: Path) -> dict[str, int]:
    """Their names, each with the length of its longest input."""
    environment = {key: value for key, value in os.environ.items() if key != "FUZZ_SUBJECT"}
    listing = subprocess.run([program], env=environment, stdout=subprocess.PIPE, text=True, check=True).stdout
    return {name: int(length) for name, length in map(str.split, listing.splitlines())}


def fuzz(program: Path, name: str, length_max: int, runs: int, seconds_max: int) -> Outcome:
    # What it finds on the way is kept, so that the next run starts further on.
    found = SCRATCH / "corpus" / name
    found.mkdir(parents=True, exist_ok=True)
    corpus = REPOSITORY / "Tests/Corpus" / name
    command = [
        str(program), f"-runs={runs}", f"-max_len={length_max}", f"-timeout={INPUT_SECONDS_MAX}",
        f"-malloc_limit_mb={ALLOCATION_MEGABYTES_MAX}", "-print_final_stats=1", f"-artifact_prefix={SCRATCH}/{name}-",
        *(f"-dict={file}" for file in corpus.glob("*.dict")), str(found), *([str(corpus)] if corpus.exists() else [])]
    # Recording a stack for each allocation would take most of the time. Replay a finding to see those stacks.
    environment = os.environ | {
        "FUZZ_SUBJECT": name, "FUZZ_SEEDS": str(found), "ASAN_OPTIONS": "malloc_context_size=0:quarantine_size_mb=16"}
    log = SCRATCH / f"{name}.log"
    with log.open("w") as output, subprocess.Popen(command, env=environment, stdout=output, stderr=output) as process:
        seconds = wait(process, seconds_max)
    outcome = read_log(log.read_text(errors="replace"), process.returncode, seconds)
    if outcome.fault is None and outcome.inputs < runs and seconds < seconds_max:
        outcome.fault = "stopped early"
    return outcome


def wait(process: "subprocess.Popen[bytes]", seconds_max: int) -> float:
    """Returns the processor time that it took. libFuzzer's own limit counts time spent waiting for a core too."""
    while True:
        fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
        seconds = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
        if seconds >= seconds_max:
            # libFuzzer finishes its input, prints its figures and exits with 0.
            process.send_signal(signal.SIGUSR1)
        try:
            process.wait(timeout=1)
        except subprocess.TimeoutExpired:
            continue
        return seconds


def read_log(log: str, exit_code: int, seconds: float) -> Outcome:
    executed = re.search(r"stat::number_of_executed_units:\s*(\d+)", log)
    edges = re.findall(r"\bcov: (\d+)", log)
    fault = None
    if exit_code != 0:
        artifact = re.search(r"Test unit written to (\S+)", log)
        summary = re.search(r"(?:Fatal error|^SUMMARY): (.{1,200})", log, re.MULTILINE)
        fault = f"{summary[1] if summary else f'exit {exit_code}'} ({artifact[1] if artifact else 'no input kept'})"
    return Outcome(int(executed[1]) if executed else 0, seconds, edges[-1] if edges else "none", fault)
