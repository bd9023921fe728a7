"""Which steps the manual allows in a state, and how they are drawn and printed. Pure: no node and no clock."""
import re
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

NODES_MAX = 5
# With fewer nodes, one disk can hold the only voting copy of a job partition.
REDUNDANT_MIN = 3
NUMBERS = 1_000
SEQUELS = ("kill", "cut")
SEQUEL_SHARE = 0.4


@dataclass(frozen=True)
class Shape:
    nodes: int
    # How many of them run the previous release.
    previous: int = 0


@dataclass(frozen=True)
class Kind:
    weight: int
    is_allowed: Callable[[Shape], bool] = lambda _: True
    # It may give a database another primary although the present one is healthy.
    moves_primaries: bool = False


KINDS = {
    "kill": Kind(3),
    "kill-two": Kind(2, lambda shape: shape.nodes > 2),
    "kill-all": Kind(2),
    "freeze": Kind(3),
    "restart": Kind(2),
    "cut": Kind(3, lambda shape: shape.nodes > 1),
    "cut-one-way": Kind(3, lambda shape: shape.nodes > 1),
    "add": Kind(5, lambda shape: shape.nodes < NODES_MAX, moves_primaries=True),
    "drain": Kind(2, lambda shape: shape.nodes > 1),
    "remove-drained": Kind(1, lambda shape: shape.nodes > 1, moves_primaries=True),
    "remove-living": Kind(1, lambda shape: shape.nodes > 1, moves_primaries=True),
    "remove-dead": Kind(2, lambda shape: shape.nodes >= REDUNDANT_MIN, moves_primaries=True),
    "replace-empty": Kind(2, lambda shape: shape.nodes >= REDUNDANT_MIN),
    "replace-lone": Kind(2, lambda shape: shape.nodes >= REDUNDANT_MIN),
    "to-one": Kind(1, lambda shape: shape.nodes > 1, moves_primaries=True),
    "to-five": Kind(1, lambda shape: shape.nodes < NODES_MAX, moves_primaries=True),
    "replicas": Kind(2, moves_primaries=True),
    "loops": Kind(2),
    "memory": Kind(1),
    # A release need not read the backups of a later one.
    "restore": Kind(2, lambda shape: shape.previous in (0, shape.nodes), moves_primaries=True),
    "flush": Kind(1),
    "upgrade": Kind(1, lambda shape: shape.previous > 0),
}


@dataclass(frozen=True)
class Step:
    name: str
    # Seeds every choice within the step, such as its victim.
    number: int
    # A fault that follows at once, before the cluster has recovered.
    sequel: "Step | None" = None

    def __str__(self) -> str:
        return f"{self.name}:{self.number}" + (f"+{self.sequel}" if self.sequel else "")


def draw(random: Random, shape: Shape) -> Step:
    allowed = {name: kind.weight for name, kind in KINDS.items() if kind.is_allowed(shape)}
    if shape.nodes < REDUNDANT_MIN:
        # Otherwise half of a walk is spent on clusters that cannot fail over.
        allowed["add"] *= 3
    elif shape.previous == shape.nodes:
        # The first upgrade comes early and the others late, so that many steps meet both releases.
        allowed["upgrade"] *= 15
    (name,) = random.choices(list(allowed), list(allowed.values()))
    sequel = Step(random.choice(SEQUELS), random.randrange(NUMBERS)) if random.random() < SEQUEL_SHARE else None
    return Step(name, random.randrange(NUMBERS), sequel)


def parse(text: str) -> Step:
    """Reads a step as it is printed, such as `add:17` or `add:17+kill:4`. Raises ValueError for any other text."""
    match = re.fullmatch(rf"({'|'.join(KINDS)}):(\d+)(?:\+({'|'.join(SEQUELS)}):(\d+))?", text)
    if match is None:
        raise ValueError(f"{text} is not a step")
    return Step(match[1], int(match[2]), Step(match[3], int(match[4])) if match[3] else None)
