"""The judge of `scripts/chaos groups` finds the faults that it is meant to find."""
from chaos.group_ledger import CounterLedger, Sight, overlap_count

FIRST = Sight(0, 2, 1, True)


def test_a_read_may_miss_only_an_increment_that_is_under_way():
    during, after = Sight(1, 5, 0, False), Sight(3, 4, 0, False)
    assert CounterLedger([FIRST, during, after]).stale() == [after]


def test_two_increments_never_share_a_value():
    assert CounterLedger([FIRST, Sight(1, 3, 1, True)]).repeated_count() == 1


def test_only_an_earlier_unanswered_increment_explains_a_higher_value():
    high = Sight(3, 4, 2, False)
    assert CounterLedger([FIRST, high], unknown=[5]).excess() == [high]
    assert CounterLedger([FIRST, high], unknown=[1]).excess() == []


def test_holders_of_a_lock_overlap_or_follow_each_other():
    assert overlap_count([(2, 3), (0, 1)]) == 0
    assert overlap_count([(0, 9), (1, 2), (3, 4)]) == 2
