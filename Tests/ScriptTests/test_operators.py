"""The models of `scripts/soak operators` catch what they should, and its steps keep to the manual."""
from random import Random

import pytest
from chaos.list_ledger import Outcome
from operators.actions import Operator
from operators.checks import spares_primaries
from operators.memory import Sample, growths
from operators.model import ABSENT, JobModel, KeyModel, Value
from operators.steps import KINDS, Shape, Step, draw, parse

OLD, NEW = Value(((b"old",),)), Value(((b"new",),))


def keys_after(outcome: Outcome, **changes: Value) -> KeyModel:
    model = KeyModel({"a": OLD, "b": OLD})
    model.note(changes, outcome)
    return model


def drawn(shape: Shape, seed: int = 1) -> list[Step]:
    random = Random(seed)
    return [draw(random, shape) for _ in range(1_000)]


@pytest.mark.parametrize("found", [OLD, ABSENT])
def test_a_lost_write_is_reported_once(found: Value) -> None:
    model = keys_after(Outcome.DONE, a=NEW)
    assert model.judge({"a": found, "b": OLD}) == [f"a is not as acknowledged: expected b'new', found {found}"]
    assert model.judge({"a": found, "b": OLD}) == []


def test_a_returned_deletion_is_a_fault() -> None:
    model = keys_after(Outcome.DONE, a=ABSENT)
    assert model.judge({"a": OLD}) == ["a should be gone: expected nothing, found b'old'"]


def test_a_lost_deadline_is_a_fault() -> None:
    assert keys_after(Outcome.DONE, a=Value(OLD.items, deadline=7)).judge({"a": OLD})


def test_a_refused_write_must_not_take_effect() -> None:
    assert keys_after(Outcome.REFUSED, a=NEW).judge({"a": NEW})


@pytest.mark.parametrize(("first", "second"), [(OLD, NEW), (NEW, OLD)])
def test_an_unanswered_write_has_both_outcomes_until_it_is_read(first: Value, second: Value) -> None:
    model = keys_after(Outcome.UNKNOWN, a=NEW)
    assert not model.is_certain("a") and model.is_certain("b")
    assert model.judge({"a": first}) == []
    assert model.judge({"a": second})


def test_half_a_transaction_is_a_fault() -> None:
    assert keys_after(Outcome.UNKNOWN, a=NEW, b=NEW).judge({"a": NEW, "b": OLD})


@pytest.mark.parametrize(("found", "faults"), [
    ([1], []),
    ([1, 2], []),
    ([2], ["jobs lost (1): [1]"]),
    ([1, 1], ["jobs doubled (1): [1]"]),
    ([1, 2, 2], ["jobs doubled (1): [2]"]),
    ([1, 3], ["jobs there although refused or absent before (1): [3]"])])
def test_each_job_exists_once(found: list[int], faults: list[str]) -> None:
    model = JobModel()
    for serial, outcome in [(1, Outcome.UNKNOWN), (1, Outcome.DONE), (2, Outcome.UNKNOWN), (3, Outcome.REFUSED)]:
        model.note(serial, outcome)
    assert model.judge(found) == faults


def test_a_seed_decides_the_steps_and_four_in_ten_have_a_sequel() -> None:
    steps = drawn(Shape(3))
    assert steps == drawn(Shape(3)) != drawn(Shape(3), seed=2)
    assert 350 < sum(step.sequel is not None for step in steps) < 450


def test_printed_steps_can_be_given_back() -> None:
    assert all(parse(str(step)) == step for step in drawn(Shape(3)))


@pytest.mark.parametrize("text", ["kill", "kill:x", "jump:1", "kill:1+replace-empty:2"])
def test_other_text_is_not_a_step(text: str) -> None:
    with pytest.raises(ValueError, match="is not a step"):
        parse(text)


@pytest.mark.parametrize(("shape", "left_out"), [
    (Shape(2), "upgrade kill-two remove-dead replace-empty replace-lone"),
    (Shape(3), "upgrade"),
    (Shape(5), "upgrade add to-five"),
    (Shape(3, previous=3), ""),
    (Shape(3, previous=1), "restore")])
def test_all_steps_are_drawn_that_the_state_allows(shape: Shape, left_out: str) -> None:
    assert KINDS.keys() - {step.name for step in drawn(shape)} == set(left_out.split())


def test_the_last_node_keeps_its_disk() -> None:
    assert not [step for step in drawn(Shape(1)) if step.name.startswith(("remove", "replace", "drain"))]


def test_the_operator_knows_every_step() -> None:
    assert all(hasattr(Operator, name.replace("-", "_")) for name in KINDS)


def test_loads_count_only_while_the_log_keeps_its_majority() -> None:
    assert spares_primaries(Step("cut", 1), Shape(3), victims=1)
    assert not spares_primaries(Step("cut", 1), Shape(2), victims=1)
    assert not spares_primaries(Step("kill-two", 1), Shape(5), victims=2)
    assert spares_primaries(Step("cut", 1), Shape(3, previous=1), victims=1)


def test_memory_that_rises_with_each_step_or_each_life_is_a_fault_and_warming_up_is_not():
    def faults(mib, count=400):
        return list(growths([Sample(number // 10, mib(*divmod(number, 10))) for number in range(count)]))

    assert faults(lambda life, age: 70 + 20 * min(age, 3) + 30 * (life % 2)) == []
    assert faults(lambda _, age: 70 + 5 * age) == ["a node that keeps running grows by 5.0 MiB in a median step"]
    assert ["in its last" in fault for fault in faults(lambda life, _: 70 + 2 * life)] == [True]
    assert faults(lambda _, age: 70 + 5 * age, count=100) == []
