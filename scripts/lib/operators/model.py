"""What the keys and jobs must be, given the answers that clients got. Pure: no node and no clock.

Each key has one writer, so its value follows from that writer's answers. An unanswered write may take effect late, or
never. Its keys therefore get no further write until the cluster has recovered and a read has shown which it was.

A model adopts what it has reported, so each fault is reported once.
"""
import reprlib
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from chaos.list_ledger import Outcome

NO_DEADLINE = -1


@dataclass(frozen=True)
class Value:
    """A key of any type. Deadlines are milliseconds since 1970."""

    # In the order of a list or stream, and otherwise sorted. A string has one item.
    items: tuple[tuple[bytes | int, ...], ...] = ()
    deadline: int = NO_DEADLINE

    def __str__(self) -> str:
        items = " ".join("/".join(map(reprlib.repr, item)) for item in self.items)
        return (items or "nothing") + (f" until {self.deadline}" if self.deadline != NO_DEADLINE else "")


ABSENT = Value()


@dataclass
class KeyModel:
    values: dict[str, Value] = field(default_factory=dict)
    # What each unanswered write makes of its keys if it takes effect. No key is in two of them.
    unanswered: list[Mapping[str, Value]] = field(default_factory=list)

    def __getitem__(self, key: str) -> Value:
        return self.values.get(key, ABSENT)

    def is_certain(self, key: str) -> bool:
        return not any(key in changes for changes in self.unanswered)

    def note(self, changes: Mapping[str, Value], outcome: Outcome) -> None:
        if outcome is Outcome.DONE:
            self.values.update(changes)
        elif outcome is not Outcome.REFUSED:
            self.unanswered.append(changes)

    def compare(self, found: Mapping[str, Value]) -> list[str]:
        """Returns the faults in a read of keys whose values are certain."""
        faults = [f"{key} {'should be gone' if self[key] == ABSENT else 'is not as acknowledged'}: "
                  f"expected {self[key]}, found {value}" for key, value in found.items() if value != self[key]]
        self.values.update(found)
        return faults

    def judge(self, found: Mapping[str, Value]) -> list[str]:
        """Returns the faults in a read of all keys. An unanswered write must be there whole, or not at all."""
        for changes in self.unanswered:
            if all(found[key] == value for key, value in changes.items()):
                self.values.update(changes)
        self.unanswered = []
        return self.compare(found)


@dataclass
class JobModel:
    """Jobs are known by their serial numbers. No worker takes them, so they all stay."""

    expected: Counter[int] = field(default_factory=Counter)
    unanswered: set[int] = field(default_factory=set)

    def note(self, serial: int, outcome: Outcome) -> None:
        if outcome is Outcome.DONE:
            self.expected[serial] = 1
        elif outcome is not Outcome.REFUSED:
            self.unanswered.add(serial)

    def judge(self, serials: Iterable[int]) -> list[str]:
        """Returns the faults in a list of all jobs."""
        found = Counter(serials)
        surplus = found - (self.expected | Counter(self.unanswered))
        faults = {
            "lost": list(self.expected - found),
            "doubled": [serial for serial in surplus if found[serial] > 1],
            "there although refused or absent before": [serial for serial in surplus if found[serial] == 1]}
        self.expected, self.unanswered = found, set()
        return [f"jobs {what} ({len(jobs)}): {reprlib.repr(sorted(jobs))}" for what, jobs in faults.items() if jobs]
