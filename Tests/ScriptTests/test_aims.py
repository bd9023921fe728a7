"""A benchmark prints an aim that it has not met yet, and fails only below that figure's floor."""
import sys
from pathlib import Path

import pytest
from report import Target

sys.path.append(str(Path(__file__).parents[2] / "scripts/lib/bench"))
import aims

RATE = "rate, tribe / other"
COST = "cost, tribe / other"


@pytest.fixture(autouse=True)
def recorded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(aims, "RECORDED", {"example": {RATE: 0.5, COST: 4}})


def judged(target: Target, bench: str = "example") -> Target:
    (result,) = aims.with_floors(bench, [target])
    return result


@pytest.mark.parametrize("value, is_met", [(1.2, True), (0.5, True), (0.4, True), (0.39, False)])
def test_a_rate_may_fall_to_four_fifths_of_the_recorded_one(value: float, is_met: bool) -> None:
    assert judged(Target(RATE, value, 1)).is_met == is_met


@pytest.mark.parametrize("value, is_met", [(2.0, True), (4.0, True), (5.0, True), (5.01, False)])
def test_a_cost_may_rise_by_a_quarter(value: float, is_met: bool) -> None:
    assert judged(Target(COST, value, 3, is_max=True)).is_met == is_met


@pytest.mark.parametrize("target, cells", [
    (Target(RATE, 0.5, 1), ["0.50", "≥ 0.4", "met; 50.0% from the aim of 1"]),
    (Target(RATE, 0.3, 1), ["0.30", "≥ 0.4", "**missed**; 70.0% from the aim of 1"]),
    (Target(RATE, 1.1, 1), ["1.10", "≥ 0.4", "met; reaches the aim of 1"]),
    (Target(COST, 4.5, 3, True, "×"), ["4.50×", "≤ 5×", "met; 50.0% from the aim of 3×"]),
])
def test_the_report_has_the_floor_and_the_distance_from_the_aim(target: Target, cells: list[str]) -> None:
    assert judged(target).row() == [target.what, *cells]


def test_a_wrong_answer_still_fails() -> None:
    wrong = Target("errors and misses", 1, 0, is_max=True)
    assert judged(wrong) is wrong and not wrong.is_met


def test_a_floor_applies_only_to_its_own_benchmark() -> None:
    assert not judged(Target(RATE, 0.5, 1), bench="another").is_met
