"""Calls that keep the application's types: `get`, `wait_for`, a cached function's `delete`, and a test's result."""
import asyncio
import inspect
import re
import subprocess
import sys

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import PACKAGE, environment_for
from tribe_sdk import step, testing

APPLICATION = """
from dataclasses import dataclass
from typing import Any, assert_type
import tribe_sdk as tribe
from tribe_sdk import step

@dataclass
class Payment:
    total: int

@tribe.cached("tour:{id}")
def find_tour(id: int) -> str:
    return ""

class Shop:
    @tribe.cached("price:{id}", ignore="self")
    def price(self, id: int) -> int:
        return id

    @classmethod
    @tribe.cached("count", ignore=["cls"])
    def count(cls) -> int:
        return 0

pay = tribe.remote_job("pay", Payment, queue="payments")
assert_type(pay.using(delay=1).enqueue(Payment(1)), str)
pay.enqueue({"total": 1})  # arg-type
tribe.remote_job("either", int | str).enqueue(1)

def blocking(untyped: step.Notification) -> None:
    if paid := step.wait_for("paid", "1h", Payment):
        print(paid.data.total, untyped.data.anything)
        print(paid.data.totl)  # attr-defined
    if payment := tribe.get("payment", Payment):
        print(payment.totl)  # attr-defined
    assert_type(tribe.get("count", int), int | None)
    assert_type(tribe.get("ids", list[int], default=""), list[int] | str)
    assert_type(tribe.get("any"), Any)
    assert_type(step.wait_for_any("any", ["a"], 1, int), step.Notification[int] | None)
    step.wait_for("either", 1, int | str)
    assert_type(step.run("find", find_tour, 7), str)
    assert_type(Shop().price(7) + Shop.count(), int)
    find_tour.delete(id=7)
    find_tour.delete("7")  # arg-type

async def awaiting() -> None:
    assert_type(await tribe.aget("count", int, default=0), int)
    assert_type(await step.await_for("paid", 1, Payment), step.Notification[Payment] | None)
    assert_type(await step.await_for_any("any", ["a"], 1), step.Notification[Any] | None)
    assert_type(await find_tour.adelete(7), bool)
"""


@pytest.mark.full
def test_strict_mypy_finds_the_marked_mistakes_and_no_others(tmp_path):
    (tmp_path / "shop.py").write_text(APPLICATION)
    result = subprocess.run(
        [sys.executable, "-m", "mypy", "--strict", "shop.py"], cwd=tmp_path, capture_output=True, text=True,
        env=environment_for("", MYPYPATH=str(PACKAGE), PYTHONPATH=""), timeout=300, check=False)
    marked = [(str(number), line.partition("# ")[2]) for number, line in enumerate(APPLICATION.splitlines(), 1)]
    found = re.findall(r":(\d+): error: .*\[([\w-]+)\]$", result.stdout, re.MULTILINE)
    assert found == [(number, code) for number, code in marked if code], result.stdout + result.stderr


def test_delete_forgets_one_call_however_its_arguments_are_given(dev):
    loads = []

    @tribe.cached("tour:{id:03}:{io}")
    def find_tour(id: int, io: str = "en") -> int:
        loads.append(id)
        return id

    for delete in (lambda: find_tour.delete(io="en", id=1), lambda: asyncio.run(find_tour.adelete(1))):
        assert (find_tour(1), find_tour(2), delete()) == (1, 2, True)
    assert (find_tour(1), loads) == (1, [1, 2, 1, 1])
    with pytest.raises(TypeError):
        find_tour.delete()


def test_a_cached_method_stays_a_method_and_its_delete_takes_the_instance(dev):
    class Shop:
        name = "alps"

        @tribe.cached("price:{self.name}:{id}")
        async def price(self, id: int) -> int:
            return id

    assert inspect.iscoroutinefunction(Shop.price)
    assert (asyncio.run(Shop().price(7)), tribe.get("price:alps:7")) == (7, 7)
    assert (Shop.price.delete(Shop(), 7), tribe.get("price:alps:7")) == (True, None)


def test_delete_has_nothing_to_do_where_nothing_is_cached(caplog):
    find_cart = tribe.cached("cart:{user}")(lambda user: None)
    assert find_cart.delete(7) and find_cart.delete(object())
    assert "nothing is cached" in caplog.text


def test_a_test_sees_the_result_of_its_job_and_not_that_of_a_child():
    @tribe.job
    def child() -> str:
        return "child"

    @tribe.job
    async def parent() -> set[int]:
        return {await step.aspawn("children", [child.prepare()])}

    ran = testing.run(parent.prepare())
    assert (ran, ran.result, testing.run(child.prepare()).result) == (["children"], {1}, "child")
