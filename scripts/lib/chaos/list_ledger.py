"""The pushes to one list and the pops from it, and whether they add up. Pure: no node and no clock."""
from collections import Counter
from dataclasses import dataclass, field
from enum import Enum

from resp_client import Error


class Outcome(Enum):
    DONE = "done"
    REFUSED = "refused"
    UNKNOWN = "unknown"
    # An error that no fault explains.
    WRONG = "wrong"


def outcome_of(reply: object) -> Outcome:
    if not isinstance(reply, Error):
        return Outcome.DONE
    if b"may have taken effect" in reply.text.lower():
        return Outcome.UNKNOWN
    return Outcome.REFUSED if reply.code in ("CLUSTERDOWN", "LOADING", "TRYAGAIN") else Outcome.WRONG


@dataclass
class ListLedger:
    """Each element is pushed once and never again. Clients only append, so their threads need no lock."""

    acknowledged: list[bytes] = field(default_factory=list)
    unknown_pushes: list[bytes] = field(default_factory=list)
    popped: list[bytes] = field(default_factory=list)
    # One entry per pop that may have taken an element without delivering it.
    unknown_pops: list[str] = field(default_factory=list)

    def note_push(self, element: bytes, outcome: Outcome) -> None:
        if outcome is Outcome.DONE:
            self.acknowledged.append(element)
        elif outcome is Outcome.UNKNOWN:
            self.unknown_pushes.append(element)

    @property
    def backlog(self) -> int:
        """About the length of the list."""
        return len(self.acknowledged) - len(self.popped)

    def lost(self) -> set[bytes]:
        return set(self.acknowledged) - set(self.popped)

    def doubled(self) -> list[bytes]:
        return list((Counter(self.popped) - Counter(set(self.popped))).elements())

    def invented(self) -> set[bytes]:
        """Popped, although its push was refused or never sent."""
        return set(self.popped) - set(self.acknowledged) - set(self.unknown_pushes)

    def unexplained_count(self) -> int:
        return max(0, len(self.lost()) + len(self.doubled()) - len(self.unknown_pops))
