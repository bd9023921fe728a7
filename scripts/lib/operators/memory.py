"""Whether the nodes' memory stays flat over a walk. Pure.

A node's memory swings by tens of MiB with its roles and its loops, so only medians are judged. A restart hides a leak,
and so the steps within each process's life are judged apart from the course of the whole walk.
"""
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from statistics import median

# A shorter walk is mostly warm-up.
JUDGED_SAMPLES_MIN = 200
WALK_GROWTH_MAX_MIB = 32
# A process fills its caches and buffers during its first steps. Later it grows by about 1 MiB in a median step.
WARM_UP_STEPS = 3
STEP_GROWTH_MAX_MIB = 3


@dataclass(frozen=True)
class Sample:
    """The resident memory of one process after a step."""

    process: int
    mib: float


def growths(samples: Sequence[Sample]) -> Iterator[str]:
    if len(samples) < JUDGED_SAMPLES_MIN:
        return
    quarter = len(samples) // 4
    early, late = (median(each.mib for each in part) for part in (samples[quarter:2 * quarter], samples[-quarter:]))
    if late - early > WALK_GROWTH_MAX_MIB:
        yield f"the median node had {early:.0f} MiB in the walk's second quarter, and {late:.0f} MiB in its last"

    lives: dict[int, list[float]] = {}
    for sample in samples:
        lives.setdefault(sample.process, []).append(sample.mib)
    steps = [after - before for life in lives.values() for before, after in pairwise(life[WARM_UP_STEPS:])]
    if steps and median(steps) > STEP_GROWTH_MAX_MIB:
        yield f"a node that keeps running grows by {median(steps):.1f} MiB in a median step"
