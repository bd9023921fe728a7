"""A counter and a lock as their clients saw them, and whether that is linearizable. Pure: no node and no clock."""
from bisect import bisect_left
from dataclasses import dataclass, field
from itertools import accumulate


@dataclass(frozen=True)
class Sight:
    """An answered read or increment."""

    began: float
    ended: float
    value: int
    is_increment: bool


@dataclass
class CounterLedger:
    """Clients only append, so their threads need no lock."""

    sights: list[Sight] = field(default_factory=list)
    # When each increment was sent that may or may not have taken effect.
    unknown: list[float] = field(default_factory=list)

    def stale(self) -> list[Sight]:
        """Answers that lack a value which some client had seen before they were asked for."""
        ordered = sorted(self.sights, key=lambda sight: sight.ended)
        ends = [sight.ended for sight in ordered]
        highest = list(accumulate((sight.value for sight in ordered), max, initial=0))
        return [sight for sight in ordered
                if sight.value - sight.is_increment < highest[bisect_left(ends, sight.began)]]

    def repeated_count(self) -> int:
        values = [sight.value for sight in self.sights if sight.is_increment]
        return len(values) - len(set(values))

    def excess(self) -> list[Sight]:
        """Answers above the number of increments that had been sent by then."""
        sent = sorted([sight.began for sight in self.sights if sight.is_increment] + self.unknown)
        return [sight for sight in self.sights if sight.value > bisect_left(sent, sight.ended)]


def overlap_count(spans: list[tuple[float, float]]) -> int:
    """Each span lasts from the answer that granted a lock until the first request to release it."""
    ordered = sorted(spans)
    held_until = accumulate((end for _, end in ordered), max)
    return sum(start < until for (start, _), until in zip(ordered[1:], held_until, strict=False))
