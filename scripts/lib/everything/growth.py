"""Memory, open files and disk of the nodes over time, and whether they stay flat.

The first quarter of a run is warm-up. Growth is the median of the last quarter less that of the second. A restart
hides a leak of memory or files, so those are judged on the node that is never killed, and on the others at equal ages.
"""
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass

import procfs
from cluster import ClusterMember
from report import Target, median, table

MIB = 1 << 20
MEMORY_GROWTH_MAX_MIB = 3
# Two processes differ more than one process does from itself.
LIFE_GROWTH_MAX_MIB = 8
FILES_GROWTH_MAX = 8
DISK_GROWTH_MAX_MIB = 2
# 16 MiB (docs/internals/formats.md), and the transaction that crosses the line.
LOG_MAX_MIB = 17


@dataclass(frozen=True)
class Sample:
    """Sizes are MiB. The write-ahead logs of jobs fill and empty all the time, so they are not part of `disk`."""

    memory: float
    files: int
    disk: float
    longest_log: float

    def __str__(self) -> str:
        return f"{self.memory:.1f} MiB, {self.files} files, {self.disk:.1f} MiB on disk"


def sample(node: ClusterMember) -> Sample:
    logs, others = [0], [0]
    for file in (node.folder / "data").rglob("*"):
        # A draft may be gone by now.
        with suppress(FileNotFoundError):
            (logs if file.match("jobs-*.sqlite-wal") else others).append(file.stat().st_size)
    pid = node.pids[0]
    return Sample(procfs.resident_bytes(pid) / MIB, procfs.open_descriptors(pid), sum(others) / MIB, max(logs) / MIB)


def quarters(samples: Sequence[Sample], figure: Callable[[Sample], float]) -> list[float]:
    count = len(samples)
    return [median(map(figure, samples[count * part // 4:count * (part + 1) // 4])) for part in range(4)]


def growth(samples: Sequence[Sample], figure: Callable[[Sample], float]) -> float:
    medians = quarters(samples, figure)
    return medians[3] - medians[1]


def targets(samples: dict[str, list[Sample]], at_kills: dict[str, list[Sample]]) -> list[Target]:
    """`at_kills`: of each node that is killed, its last sample before each kill."""
    found = []
    for node, series in samples.items():
        if node not in at_kills:
            found += [Target(f"{node}: growth of memory", growth(series, lambda each: each.memory),
                             MEMORY_GROWTH_MAX_MIB, True, " MiB"),
                      Target(f"{node}: growth of open files", growth(series, lambda each: each.files),
                             FILES_GROWTH_MAX, True)]
        elif len(lives := at_kills[node]) > 2:
            # The first life began with empty files, and may be shorter.
            found.append(Target(f"{node}: memory at its last kill, over that at its second",
                                lives[-1].memory - lives[1].memory, LIFE_GROWTH_MAX_MIB, True, " MiB"))
        found.append(Target(f"{node}: growth on disk", growth(series, lambda each: each.disk), DISK_GROWTH_MAX_MIB,
                            True, " MiB"))
    longest = max(each.longest_log for series in samples.values() for each in series)
    return [*found, Target("longest write-ahead log of jobs", longest, LOG_MAX_MIB, True, " MiB")]


def course(samples: dict[str, list[Sample]]) -> str:
    figures: list[Callable[[Sample], float]] = [
        lambda each: each.memory, lambda each: each.files, lambda each: each.disk]
    return table(["median of each quarter", "memory, MiB", "open files", "disk, MiB"], [
        [node, *(", ".join(f"{value:.1f}" for value in quarters(series, figure)) for figure in figures)]
        for node, series in samples.items()])
