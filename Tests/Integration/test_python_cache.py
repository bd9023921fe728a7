"""The cache of the Python client."""
import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from decimal import Decimal

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import CUT, problem, reply
from tribe_sdk import _cache_repairs
from waiting import wait_until


@dataclass
class Tour:
    id: int
    prices: list[Decimal]


class Http404(Exception):
    pass


def store_stale(dev, key, value):
    dev.request("PUT", f"/v1/cache/{key}?ttl=1ms&stale=1h", value)
    wait_until(lambda: dev.request("GET", f"/v1/cache/{key}").status == 404, "the value is stale")


def is_lease_free(dev, key):
    return dev.request("GET", f"/v1/cache/{key}?refresh=1s").get("X-Tribe-Refresh") is not None


def test_values_are_set_read_and_deleted(dev, key):
    assert tribe.set(key, Tour(1, [Decimal(2)]), ttl="1m")
    assert tribe.get(key) == {"id": 1, "prices": ["2"]}
    assert asyncio.run(tribe.aget(key, Tour)) == Tour(1, [Decimal(2)])
    assert tribe.get(key, int, default="unfit") == "unfit"
    assert [tribe.delete(key), tribe.get(key), tribe.get(key, default=0)] == [True, None, 0]
    dev.request("PUT", f"/v1/cache/{key}", b"plain text")
    assert tribe.get(key) == "plain text"


@pytest.mark.parametrize("name", ["a/b?c#d", "..", "batch", "%41 é\n", "x/refresh"])
def test_any_text_is_a_key_and_a_tag(dev, name):
    tag = f"{name.strip()},two"
    assert [tribe.set(name, 1, tags=[tag]), tribe.invalidate(tag="two"), tribe.get(name)] == [True, True, 1]
    assert [tribe.invalidate(tag=tag), tribe.get(name)] == [True, None]


def test_what_a_node_refuses_is_not_cached_and_raises_nothing(dev, key, caplog):
    assert tribe.set(key, "x" * 80_000_000) is False
    assert "413" in caplog.text
    echo = tribe.cached("{text}")(lambda text: text)
    assert [echo(""), echo("k" * 600), tribe.set(key, 1), tribe.get(key)] == ["", "k" * 600, True, 1]


def test_bad_arguments_are_refused_where_they_are_written():
    with pytest.raises(ValueError, match="{di} in 'tour:{di}' is none of the parameters: id"):
        tribe.cached("tour:{di}")(lambda id: 0)
    with pytest.raises(ValueError, match="over at once"):
        tribe.cached("a", ttl=0)
    with pytest.raises(TypeError, match="generator"):
        tribe.cached("a")(lambda: (yield))
    with pytest.raises(TypeError, match="either tag= or prefix="):
        tribe.invalidate()


def test_a_cached_function_loads_once_until_its_tag_or_prefix_is_invalidated(dev, key):
    loads = []

    @tribe.cached(key + ":{id}:{language}", ttl="1m", tags=["tours", "tour:{id}"])
    def find_tour(id: int, language="en") -> Tour | None:
        loads.append(id)
        return Tour(id, [Decimal("19.90")]) if id else None

    assert [find_tour(1), find_tour(id=1), find_tour(0), find_tour(0)] == [Tour(1, [Decimal("19.90")])] * 2 + [None] * 2
    assert dev.get(f"/v1/cache/{key}:1:en") == {"id": 1, "prices": ["19.90"]}
    assert tribe.invalidate(tag=["tour:1", "other"])
    find_tour(1)
    find_tour(0)
    assert asyncio.run(tribe.ainvalidate(prefix=key))
    find_tour(0)
    assert loads == [1, 0, 1, 0]


def test_threads_and_tasks_share_one_load_and_each_gets_a_copy(dev, key):
    loads = []

    def load() -> list[int]:
        loads.append(1)
        threading.Event().wait(0.2)
        return [1]

    async def load_async() -> list[int]:
        return await asyncio.to_thread(load)

    async def call_in_tasks():
        return await asyncio.gather(*(tribe.cached(key)(load_async)() for _ in range(200)))

    with ThreadPoolExecutor(50) as threads:
        futures = [threads.submit(tribe.cached(key)(load)) for _ in range(50)]
        values = asyncio.run(call_in_tasks()) + [each.result() for each in futures]
    assert [len(loads), values, len(set(map(id, values)))] == [1, [[1]] * 250, 250]


def test_a_failed_load_comes_to_all_its_callers_and_frees_the_lease(dev, key):
    loads = []

    @tribe.cached(key)
    async def load():
        loads.append(1)
        raise OSError("down")

    async def call_all():
        return await asyncio.gather(*(load() for _ in range(5)), return_exceptions=True)

    assert [str(each) for each in asyncio.run(call_all())] == ["down"] * 5
    assert [len(loads), is_lease_free(dev, key)] == [1, True]


def test_a_stop_iteration_passes_through_the_decorators(dev, key):
    with pytest.raises(StopIteration):
        tribe.cached(key)(tribe.breaker("iterators")(lambda: next(iter([]))))()


def test_a_cancelled_load_passes_to_a_waiter(dev, key):
    async def scenario():
        has_begun = asyncio.Event()

        @tribe.cached(key, ignore="name")
        async def load(name):
            has_begun.set()
            return name if name == "waiter" else await asyncio.Event().wait()

        first = asyncio.create_task(load("first"))
        await has_begun.wait()
        waiter = asyncio.create_task(load("waiter"))
        asyncio.get_running_loop().call_soon(first.cancel)
        # The lease would expire by itself after 20 s.
        return await asyncio.wait_for(waiter, 15)

    assert asyncio.run(scenario()) == "waiter"
    assert dev.get(f"/v1/cache/{key}") == "waiter"


def test_after_a_change_nobody_gets_what_was_being_loaded_before(dev, key):
    has_begun = threading.Event()
    may_end = threading.Event()

    @tribe.cached(key, ignore="version")
    def load(version):
        has_begun.set()
        return may_end.wait() and version if version == "old" else version

    with ThreadPoolExecutor(1) as threads:
        old = threads.submit(load, "old")
        has_begun.wait()
        tribe.delete(key)
        new = load("new")
        may_end.set()
    assert [old.result(), new, tribe.get(key)] == ["old", "new", "new"]


def test_one_caller_refreshes_on_its_own_thread_while_others_get_the_stale_value(dev, key):
    store_stale(dev, key, "stale")

    @tribe.cached(key, ttl="1m", stale="1h")
    def load():
        with ThreadPoolExecutor(1) as threads:
            return [threading.current_thread().name, threads.submit(load).result()]

    assert load() == dev.get(f"/v1/cache/{key}") == [threading.current_thread().name, "stale"]


def test_a_failed_refresh_gives_the_stale_value_and_is_reported(dev, key, caplog):
    store_stale(dev, key, "stale")
    load = tribe.cached(key, ttl="1m", stale="1h")(lambda: 1 / 0)
    assert [load(), load(), is_lease_free(dev, key)] == ["stale", "stale", True]
    assert [record.exc_info[0] for record in caplog.records] == [ZeroDivisionError]
    tribe.flush()
    wait_until(lambda: b"refresh test" in dev.request("GET", "/v1/metrics/errors").body, "the error is reported")


def test_a_refresh_that_finds_the_thing_gone_deletes_the_stale_value(dev, key):
    store_stale(dev, key, "stale")

    @tribe.cached(key, ttl="1m", stale="1h")
    def load():
        raise Http404

    with pytest.raises(Http404):
        load()
    assert dev.request("GET", f"/v1/cache/{key}?refresh=1s").status == 404


def test_a_value_of_another_shape_is_replaced(dev, key):
    dev.request("PUT", f"/v1/cache/{key}", {"number": 1})

    @tribe.cached(key)
    def load() -> Tour:
        return Tour(1, [])

    assert [load(), dev.get(f"/v1/cache/{key}")] == [Tour(1, []), {"id": 1, "prices": []}]


def test_a_value_that_json_would_change_is_returned_and_not_cached(dev, key, caplog):
    assert tribe.cached(key)(lambda: Decimal(1))() == Decimal(1)
    assert "Decimal would come back as a str" in caplog.text
    assert is_lease_free(dev, key)


def test_in_an_outage_a_value_is_remembered_for_a_minute_or_its_ttl(scripted, skip_time):
    node = scripted(lambda request: reply(200, 1, Cache_Status=f"tribe; hit; ttl={request.path[10:]}"))
    assert [tribe.get("30"), tribe.get("3600")] == [1, 1]
    node.answer = lambda _: CUT
    seen = []
    for _ in range(3):
        seen.append([tribe.get("30"), tribe.cached("3600")(lambda: "loaded")()])
        skip_time(31)
    assert seen == [[1, 1], [None, 1], [None, "loaded"]]


def test_the_lease_of_a_request_without_an_answer_is_given_back(scripted):
    answers = [CUT, reply(404, X_Tribe_Refresh="token"), reply(204)]
    node = scripted(lambda _: answers.pop(0))
    assert tribe.cached("a")(lambda: 1)() == 1
    wait_until(lambda: not answers, "the lease is given back")
    names = [each.headers["X-Tribe-Refresh"] for each in node.requests]
    assert [node.lines()[2], names[1:]] == ["DELETE /v1/cache/a/refresh", [names[0], "token"]]


@pytest.mark.parametrize(("change", "repair"), [
    (lambda: tribe.set("a", 1), "DELETE /v1/cache/a"), (lambda: tribe.delete("a"), "DELETE /v1/cache/a"),
    (lambda: tribe.invalidate(tag="a"), "DELETE /v1/cache?tag=a")], ids=["set", "delete", "invalidate"])
def test_a_change_that_fails_is_repaired_by_deleting(scripted, change, repair):
    answers = [problem(503, "deadline"), problem(503, "deadline"), reply(204)]
    node = scripted(lambda _: answers.pop(0))
    assert change() is False
    wait_until(lambda: not answers, "the repair has succeeded")
    tribe.flush()
    assert node.lines()[1:] == [repair] * 2


def test_a_refusal_or_a_later_success_leaves_nothing_to_repair(scripted, monkeypatch):
    monkeypatch.setattr(_cache_repairs, "PAUSE_MIN", 60)
    answers = [problem(403, "forbidden"), problem(503, "deadline"), reply(204)]
    node = scripted(lambda _: answers.pop(0))
    assert [tribe.set("a", 1), tribe.set("b", 1), tribe.set("b", 2)] == [False, False, True]
    tribe.flush()
    assert node.lines("DELETE") == []


def test_values_that_cannot_be_cached_cause_one_warning_for_their_function(dev, key, caplog):
    @tribe.cached(key + ":{name}")
    def count_visits(name) -> dict[str, int]:
        return {name: "many"}

    assert [count_visits(name) for name in "ab"] == [{"a": "many"}, {"b": "many"}]
    assert caplog.text.count("nothing is cached") == 1
