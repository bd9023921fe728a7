"""The job scenarios notice each broken promise, and accept what a cluster may do."""
import pytest
from chaos.job_clients import longest_gap
from chaos.job_ledger import Delivery, Error, Ledger, Outage
from job_groups import partition_of

JOB = "019b4c2f8a10010c"


@pytest.fixture
def ledger() -> Ledger:
    """One job, completed at second 2 with token 05; n1 was the victim from second 10 to 12."""
    ledger, delivery = Ledger(), Delivery(1, JOB, "05", asked=1)
    ledger.note_enqueued(1, JOB, copies=2)
    ledger.note_delivered(delivery)
    ledger.note_completed(delivery, now=2)
    ledger.outages.append(Outage("n1", 10, 12))
    return ledger


def broken(ledger: Ledger) -> list[str]:
    return [check.row()[0] for check in ledger.checks() if not check.is_met]


def test_an_earlier_lease_may_arrive_after_the_completion(ledger: Ledger) -> None:
    ledger.note_delivered(Delivery(1, JOB, "04", asked=0))
    assert broken(ledger) == []


@pytest.mark.parametrize(("token", "asked"), [("05", 3), ("06", 1.5)])
def test_a_delivery_after_the_completion_is_found(ledger: Ledger, token: str, asked: float) -> None:
    ledger.note_delivered(Delivery(1, JOB, token, asked))
    assert broken(ledger) == ["jobs delivered after they were settled"]


def test_a_lost_job_with_one_copy_is_found(ledger: Ledger) -> None:
    ledger.note_enqueued(2, "another", copies=1)
    assert broken(ledger) == ["acknowledged jobs never completed", "jobs acknowledged with fewer than 2 copies"]


def test_a_retry_that_makes_a_second_job_is_found(ledger: Ledger) -> None:
    ledger.note_enqueued(1, "another", copies=2)
    assert broken(ledger) == ["jobs enqueued twice"]


@pytest.mark.parametrize(("node", "began", "ended", "is_excused"), [
    ("n1", 9, 11, True), ("n1", 11, 14, True), ("n1", 8, 9, False), ("n1", 13, 14, False), ("n2", 10, 11, False)])
def test_only_the_victim_may_fail(ledger: Ledger, node: str, began: float, ended: float, is_excused: bool) -> None:
    ledger.note_error(Error(node, began, ended, "503"))
    assert broken(ledger) == ([] if is_excused else ["errors at survivors"])


def test_a_pause_counts_from_the_last_acknowledgement_before_the_kill() -> None:
    assert longest_gap([0, 10, 14, 15], since=11) == 4


def test_an_id_names_its_partition() -> None:
    assert partition_of(JOB) == 12
