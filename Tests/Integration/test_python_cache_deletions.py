"""Deletions from the cache that the Python client's nodes do not take at once."""
import asyncio

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import Received, problem, reply
from tribe_sdk import _cache_repairs


class Cache:
    """Has an old value under every key, and fails all changes until it is told to take them."""

    def __init__(self) -> None:
        self.takes_changes = False

    def __call__(self, request: Received) -> bytes:
        if request.method == "GET":
            return reply(200, "old")
        return reply(204) if self.takes_changes else problem(503, "no_quorum")


@pytest.fixture(autouse=True)
def only_flush_repairs(monkeypatch) -> None:
    monkeypatch.setattr(_cache_repairs, "PAUSE_MIN", 10**6)
    monkeypatch.setattr(_cache_repairs, "PAUSE_MAX", 10**6)


def test_a_deletion_is_repeated_until_a_node_takes_it(scripted, skip_time) -> None:
    cache = Cache()
    node = scripted(cache)
    assert tribe.delete("price") is False
    skip_time(86_400)
    tribe.flush()
    cache.takes_changes = True
    tribe.flush()
    tribe.flush()
    assert node.lines() == ["DELETE /v1/cache/price"] * 3


@pytest.mark.parametrize("delete", [
    lambda: tribe.delete("é/price:7"), lambda: tribe.invalidate(prefix="é/p"), lambda: tribe.invalidate(tag="tour 7"),
], ids=["key", "prefix", "tag"])
def test_while_a_deletion_waits_its_process_does_not_read_the_old_value(scripted, delete) -> None:
    cache = Cache()
    scripted(cache)
    key = "é/price:7"
    price = tribe.cached("é/price:{id}", tags="tour {id}")(lambda id: "new")
    assert price(7) == "old"

    assert delete() is False
    assert [tribe.get(key), asyncio.run(tribe.aget(key)), tribe.get_many([key, "other"])[0]] == [None] * 3
    assert [price(7), tribe.get(key)] == ["new", "new"]
    assert tribe.cached("other", tags="tour 70")(lambda: "loaded")() == "old"

    cache.takes_changes = True
    tribe.flush()
    assert [price(7), tribe.get(key)] == ["old", "old"], "the nodes are asked again"


def test_after_a_failed_set_its_process_reads_the_new_value_and_other_keys_as_usual(scripted) -> None:
    scripted(Cache())
    assert tribe.set("price", "new") is False
    assert tribe.get_many(["price", "prices"]) == ["new", "old"]


def test_a_new_deletion_does_not_wait_behind_those_that_keep_failing(scripted) -> None:
    node = scripted(Cache())
    for key in "ab":
        tribe.delete(key)
        tribe.flush()
    tribe.delete("c")
    for _ in range(3):
        tribe.flush()
    assert [line[-1] for line in node.lines()[-3:]] == ["c", "a", "b"]


def test_too_many_waiting_deletions_cause_a_warning(scripted, monkeypatch, caplog) -> None:
    monkeypatch.setattr(_cache_repairs, "REPAIRS_MAX", 2)
    cache = Cache()
    node = scripted(cache)
    assert not any(tribe.set(key, 1) for key in "abc")
    cache.takes_changes = True
    tribe.flush()
    assert "further ones are dropped" in caplog.text
    assert node.lines("DELETE") == ["DELETE /v1/cache/a", "DELETE /v1/cache/b"]
