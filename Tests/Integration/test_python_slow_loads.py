"""Cached functions that take longer than their lease."""
import re

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import problem, reply


def spans_of(node, name):
    """The seconds of this parameter in each request that has it."""
    return [int(match[1]) // 1000 for line in node.lines() if (match := re.search(rf"{name}=(\d+)ms", line))]


def test_the_lease_grows_to_twice_the_longest_load_and_a_late_value_warns_once(scripted, skip_time, caplog):
    lease = reply(404, X_Tribe_Refresh="token")
    node = scripted(lambda request: lease if request.method == "GET" else problem(409, "refresh_stale"))

    @tribe.cached("report", ignore=["seconds", "error"])
    def report(seconds, error=None):
        skip_time(seconds)
        if error:
            raise error
        return seconds

    assert report(1) == 1
    assert caplog.messages == []
    with pytest.raises(TimeoutError):
        report(100, TimeoutError)
    assert [report(seconds) for seconds in (21, 1, 400, 1)] == [21, 1, 400, 1]
    assert spans_of(node, "refresh") == [20, 20, 20, 42, 42, 600]
    (warning,) = caplog.messages
    assert re.fullmatch(r"a value of 'report' was not cached: .* and had 20 s; set load_time=", warning)


@pytest.mark.parametrize("least", [20, 30])
def test_the_lease_shrinks_again_after_five_quick_loads(scripted, skip_time, least):
    node = scripted(lambda request: reply(404, X_Tribe_Refresh="token") if request.method == "GET" else reply(200, {}))

    @tribe.cached("report", load_time=least, ignore="seconds")
    def report(seconds):
        skip_time(seconds)

    for seconds in (45, 1, 1, 1, 1, 1, 1):
        report(seconds)
    assert spans_of(node, "refresh") == [least, 90, 90, 90, 90, 90, least]


def test_a_node_keeps_the_second_slow_value(dev, key):
    loads = []

    @tribe.cached(key, load_time="10ms")
    def report():
        loads.append(1)
        if len(loads) == 1:
            # This wait for another key makes the load outlast its lease.
            dev.request("GET", f"/v1/cache/{key}-other?refresh=1m")
            dev.request("GET", f"/v1/cache/{key}-other?refresh=1m&wait=1s")
        return len(loads)

    assert [report(), report(), report()] == [1, 2, 2]


@pytest.mark.parametrize(("share", "waits"), [(1, [60, 60, 30]), (0, [60])], ids=["in full", "ended by the node"])
def test_a_caller_waits_as_long_as_the_lease(scripted, skip_time, share, waits):
    def answer(request):
        if match := re.search(r"wait=(\d+)ms", request.path):
            skip_time(int(match[1]) / 1000 * share)
        return reply(404)

    node = scripted(answer)
    assert tribe.cached("report", load_time="150s")(lambda: 7)() == 7
    assert spans_of(node, "wait") == waits


@pytest.mark.parametrize("load_time", [0, "11m", "soon"])
def test_a_load_time_that_no_node_grants_is_refused(load_time):
    with pytest.raises(ValueError, match="load_time|time span"):
        tribe.cached("report", load_time=load_time)(lambda: 7)
