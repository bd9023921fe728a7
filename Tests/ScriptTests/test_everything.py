"""What `scripts/soak everything` counts as growth, and which errors it puts down to a kill."""
import pytest
from chaos.job_ledger import Outage
from everything import growth
from everything.activity import Failure, Wrong
from everything.nodes import Refused

UNKNOWN = Refused("ERR the request timed out, but may have taken effect")


@pytest.mark.parametrize("node, began, cause, is_explained", [
    ("n2", 12, ConnectionError(), True), ("n2", 21, ConnectionError(), False), ("n2", 5, ConnectionError(), False),
    ("n2", 12, Wrong(), False), ("n1", 9.5, Refused("CLUSTERDOWN"), False), ("n1", 9.5, UNKNOWN, True),
    ("n1", 12, UNKNOWN, False),
])
def test_a_kill_explains(node, began, cause, is_explained):
    assert Failure(frozenset([node]), began, began + 1, cause).is_explained_by(Outage("n2", 10, 20)) is is_explained


def missed(samples, at_kills):
    return [target.what for target in growth.targets(samples, at_kills) if not target.is_met]


def test_a_steady_leak_is_growth_and_warming_up_is_not():
    leaking = [growth.Sample(60 + minute / 5, 80 + minute, 5 + minute / 10, 16) for minute in range(60)]
    assert missed({"n1": leaking}, {}) == ["n1: growth of memory", "n1: growth of open files", "n1: growth on disk"]
    assert missed({"n1": leaking[:15] + leaking[15:16] * 45}, {}) == []


def test_a_killed_node_is_compared_at_equal_ages():
    lives = [growth.Sample(memory, 80, 5, 16) for memory in (50, 60, 61, 70)]
    assert missed({"n2": lives}, {"n2": lives[:3]}) == []
    assert missed({"n2": lives}, {"n2": lives}) == ["n2: memory at its last kill, over that at its second"]
