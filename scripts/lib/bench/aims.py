"""Floors for the figures that fall short of their aims.

A benchmark that always fails cannot warn of a regression. So where the recorded figure misses its target, that target
becomes an aim, which is only printed, and the benchmark fails below a floor instead. All other targets, such as the
number of wrong answers, stay as strict as they are.
"""
from dataclasses import dataclass, field

from report import Target

# The share of the recorded figure that a run must reach. A cost may rise to the recorded one divided by this.
FLOOR_SHARE = 0.8

# By benchmark and target: the recorded figure, from the tables of docs/benchmarks.md and internals/measurements.md.
# Raise an entry when a release does better, and remove it once the aim is met.
RECORDED: dict[str, dict[str, float]] = {
    "cluster": {"GET, tribe / redis per CPU second": 0.99},
    "costs": {
        "SET, CPU": 1.06,
        "EVALSHA, CPU": 1.18,
        "HSET, CPU": 1.42,
        "LPUSH, CPU": 1.41,
        "a BullMQ job, CPU": 1.46,
        "durable GET, no pipeline, rate": 1.01,
        "durable GET, CPU": 0.97,
        "durable GET, rate": 1.04,
        "durable SET, CPU": 1.32,
        "durable SET, one client, CPU": 1.47,
        "durable SET, one client, rate": 1.09,
        "durable EVALSHA, no pipeline, CPU": 1.35,
        "durable EVALSHA, no pipeline, rate": 1.04,
        "a durable BullMQ job, CPU": 1.61,
        "a durable BullMQ job, rate": 0.81,
    },
    "jobs": {
        "enqueues, tribe / RQ": 0.86,
        "three nodes, enqueues, tribe / RabbitMQ": 1.69,
        "three nodes, enqueues, tribe / NATS without syncs": 0.72,
    },
    "tails": {"p99 at a fixed rate, 3 nodes, vs previous": 0.58},
    "http": {"GET, CPU per request, two loops / one": 1.16},
    "count": {"enqueue, thousands of instructions": 315},
}


@dataclass
class Floor(Target):
    """A target whose `limit` decides the verdict, while its stricter `aim` is only reported."""

    aim: float = field(kw_only=True)

    @property
    def distance(self) -> float:
        """How far the figure falls short of the aim, as a share of the aim. It is 0 once the aim is met."""
        shortfall = self.value - self.aim if self.is_max else self.aim - self.value
        return max(0, shortfall / self.aim)

    def row(self) -> list[str]:
        what, figure, limit, verdict = super().row()
        remark = f"{self.distance:.1%} from the aim" if self.distance else "reaches the aim"
        return [what, figure, limit, f"{verdict}; {remark} of {self.aim:g}{self.unit}"]


def with_floors(bench: str, targets: list[Target]) -> list[Target]:
    """The targets of the benchmark named `bench`, with a floor in place of each one that `RECORDED` lists."""
    recorded = RECORDED.get(bench, {})
    return [floor_of(target, recorded[target.what]) if target.what in recorded else target for target in targets]


def floor_of(target: Target, recorded: float) -> Floor:
    limit = recorded / FLOOR_SHARE if target.is_max else recorded * FLOOR_SHARE
    return Floor(target.what, target.value, round(limit, 2), target.is_max, target.unit, aim=target.limit)
