"""The checker of `scripts/chaos structures` finds what it is meant to find."""
import pytest
from chaos.list_ledger import ListLedger, Outcome, outcome_of
from resp_client import Error


@pytest.mark.parametrize(("popped", "unknown_pops", "unexplained"), [
    ("ab", 0, 0), ("abu", 0, 0), ("a", 0, 1), ("a", 1, 0), ("", 1, 1), ("abbb", 0, 2), ("abuu", 0, 1), ("aa", 1, 1)])
def test_only_pops_of_unknown_outcome_explain_lost_or_doubled_elements(popped, unknown_pops, unexplained):
    ledger = ListLedger([b"a", b"b"], [b"u"], [letter.encode() for letter in popped], ["n1"] * unknown_pops)
    assert ledger.unexplained_count() == unexplained
    assert not ledger.invented()


def test_an_element_whose_push_was_refused_must_not_appear():
    ledger = ListLedger(popped=[b"a"])
    ledger.note_push(b"a", outcome_of(Error(b"CLUSTERDOWN Nothing was done")))
    assert ledger.invented() == {b"a"}


def test_errors_are_told_apart():
    assert outcome_of(Error(b"ERR the result is no longer known. It may have taken effect")) is Outcome.UNKNOWN
    assert outcome_of(Error(b"WRONGTYPE Operation against a key")) is Outcome.WRONG
