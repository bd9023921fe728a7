"""The Python client reads several keys of the cache in one request."""
import asyncio
import base64
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from typing import Any

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import SILENCE, DevNode, Received, problem, reply
from waiting import wait_until

BATCH = "POST /v1/cache/batch"


def keys_of(request: Received) -> list[str]:
    return [each["key"] for each in request.json()["operations"]]


def hit(key: str, ttl: str | None = None) -> dict[str, Any]:
    return {"status": 200, "value": base64.b64encode(f'"{key}"'.encode()).decode(), "ttl": ttl}


def echo(request: Received, **results: dict[str, Any]) -> bytes:
    """Each key's value is the key. `results` are other answers within a batch."""
    if request.line != BATCH:
        return reply(200, request.path.partition("?")[0].rpartition("/")[2])
    return reply(200, {"results": [results.get(key) or hit(key) for key in keys_of(request)]})


async def gather(*keys: str) -> list[Any]:
    return list(await asyncio.gather(*map(tribe.aget, keys)))


READERS: list[Callable[[list[str]], list[Any]]] = [
    tribe.get_many, lambda keys: asyncio.run(tribe.aget_many(keys)), lambda keys: asyncio.run(gather(*keys))]
each_reader = pytest.mark.parametrize("read", READERS, ids=["get_many", "aget_many", "gather"])


@each_reader
def test_a_batch_reads_what_single_reads_do(dev: DevNode, key: str, read) -> None:
    keys = [f"{key}{end}" for end in ("", "/é %2F?", "\ud800", "\n", "x" * 475, "x" * 476)] + [".", "..", "batch"]
    for number, each in enumerate(keys):
        tribe.set(each, [number, {"é"}], ttl="1h" if number % 2 else None)
    dev.request("PUT", f"/v1/cache/{key}:foreign", b"no JSON \xff")
    dev.request("PUT", f"/v1/cache/{key}:stale?ttl=1ms&stale=1h", 1)
    wait_until(lambda: tribe.get(f"{key}:stale") is None, "the value is stale")

    keys += [f"{key}:foreign", f"{key}:stale", f"{key}:missing", "", key]
    values = read(keys)
    assert values == [tribe.get(each) for each in keys]
    assert values[0] == values[-1] == [0, {"é"}] and values[0] is not values[-1]


def test_get_many_converts_values_and_fills_gaps(dev: DevNode, key: str) -> None:
    tribe.set(f"{key}0", Decimal("1.50"))
    tribe.set(f"{key}1", "unfit")
    assert tribe.get_many((f"{key}{n}" for n in range(3)), Decimal, default=0) == [Decimal("1.50"), 0, 0]
    assert tribe.get_many([]) == []
    for wrong in (key, [1]):
        with pytest.raises(TypeError):
            tribe.get_many(wrong)
    tribe.configure()
    assert tribe.get_many([f"{key}0", key], default=7) == [7, 7]


@each_reader
def test_a_request_has_up_to_100_keys_and_a_lone_key_goes_by_itself(scripted, read) -> None:
    node = scripted(echo)
    keys = [str(number) for number in range(250)]
    assert [read(keys), read(["lone"])] == [keys, ["lone"]]
    assert sorted(len(keys_of(each)) for each in node.requests[:-1]) == [50, 100, 100]
    assert node.lines()[-1] == "GET /v1/cache/lone"


@each_reader
def test_only_a_value_without_room_in_the_batch_is_asked_for_again(scripted, read) -> None:
    too_large = {"status": 413, "problem": {"code": "answer_too_large"}}
    node = scripted(lambda request: echo(request, large=too_large, gone={"status": 404}))
    assert read(["a", "large", "gone"]) == ["a", "large", None]
    assert node.lines() == [BATCH, "GET /v1/cache/large"]


@each_reader
def test_a_key_whose_last_value_was_long_is_read_singly(scripted, read) -> None:
    node = scripted(lambda request: reply(200, "x" * 20_000) if request.method == "GET" else echo(request))
    tribe.get("long")
    assert read(["a", "long", "b"]) == ["a", "x" * 20_000, "b"]
    assert [keys_of(each) for each in node.requests if each.line == BATCH] == [["a", "b"]]


def test_get_many_recalls_the_values_of_a_failing_partition_within_their_ttl(scripted, skip_time) -> None:
    results = {"a": hit("a", "1h"), "b": hit("b", "5500ms")}
    node = scripted(lambda request: echo(request, **results))
    assert tribe.get_many(["a", "b", "c"]) == ["a", "b", "c"]

    results = {key: {"status": 503} for key in results}
    skip_time(6)
    assert tribe.get_many(["a", "b", "c"]) == ["a", None, "c"]
    assert node.lines() == [BATCH] * 2


@each_reader
@pytest.mark.parametrize("failure", [
    problem(503, "overloaded"), reply(200, b"hello"), reply(200, {"results": [1, 2]}), reply(200, {"results": []})])
def test_after_a_failed_batch_keys_are_read_singly_for_a_while(scripted, skip_time, read, failure: bytes) -> None:
    node = scripted(lambda request: failure if request.line == BATCH else echo(request))
    for batch_count, seconds in ((1, 0), (1, 11), (2, 0)):
        assert read(["a", "b"]) == ["a", "b"]
        assert len(node.lines(BATCH)) == batch_count
        skip_time(seconds)


@each_reader
def test_a_silent_node_is_waited_for_once(scripted, read) -> None:
    node = scripted(SILENCE, is_patient=False)
    assert read(["a", "b"]) == [None, None]
    assert node.lines("/v1/") == [BATCH]


def test_cached_calls_share_a_request_and_a_miss_is_loaded_once(dev: DevNode, key: str, monkeypatch) -> None:
    loads = []

    @tribe.cached(key + ":{id}", ttl="1h")
    async def tour(id: int) -> dict[str, int]:
        loads.append(id)
        return {"id": id}

    async def show(*ids: int) -> None:
        assert await asyncio.gather(*map(tour, ids)) == [{"id": id} for id in ids]

    asyncio.run(show(0, 1, 2, 2))
    dev.request("PUT", f"/v1/cache/{key}:1", {"id": "of another release"})
    asyncio.run(show(0, 1, 2, 3))
    assert sorted(loads) == [0, 1, 1, 2, 3]

    monkeypatch.setattr(tribe._cached._Lookup, "_ask_for_value", None)
    asyncio.run(show(0, 1, 2, 3))


def test_a_cancelled_read_leaves_its_batch_alone_and_a_later_read_does_not_join_it(scripted) -> None:
    may_answer = threading.Event()
    node = scripted(lambda request: echo(request) if request.line != BATCH or may_answer.wait(60) else SILENCE)

    async def read() -> list[str]:
        first, *others = (asyncio.create_task(tribe.aget(key)) for key in "abc")
        await asyncio.to_thread(wait_until, lambda: node.requests, "the batch has arrived")
        first.cancel()
        assert await tribe.aget("b") == "b"
        may_answer.set()
        return await asyncio.gather(*others)

    assert asyncio.run(read()) == ["b", "c"]
    assert node.lines() == [BATCH, "GET /v1/cache/b"]


def test_each_event_loop_has_its_own_batches(scripted) -> None:
    node = scripted(echo)
    pages = [[f"{loop}-{number}" for number in range(20)] for loop in range(8)]
    with ThreadPoolExecutor(8) as threads:
        assert list(threads.map(lambda keys: asyncio.run(gather(*keys)), pages)) == pages
    assert sorted(map(keys_of, node.requests)) == pages
