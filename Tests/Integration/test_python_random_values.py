"""Random values travel as they did in 0.10.0: in the Python client, and between it and the TypeScript client."""
import collections
import json
import random
import re
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from types import ModuleType
from typing import Any

import pytest
import tribe_sdk as tribe
from application import Application
from python_client import *
from python_client import DevNode
from python_random_values import OTHER_HINTS, TEXTS, Values
from python_release import *

SEEDS = [20_270_108, 20_270_109]
VALUE_COUNT = 1500
SHARED_VALUE_COUNT = 100

ENCODINGS: dict[str, Callable[[ModuleType, Any, Any], Any]] = {
    "a cached result or a step": lambda values, value, hint: values.encode(value, hint),
    "a job's argument": lambda values, value, hint: values.encode(value, hint, marks_dates=False),
    "a changed step": lambda values, value, hint: values.encode(value, hint, is_exact=False),
    "set or notify": lambda values, value, _: values.encode(value, is_exact=False),
    "a job's result": lambda values, value, hint: values.encode_plain(value, hint),
}


def outcome_of(work: Callable[..., Any], *arguments: Any) -> tuple[str, str]:
    """`repr` tells 1 from 1.0 and True, and shows the order of keys. Memory addresses are left out."""
    try:
        kind, text = "value", repr(work(*arguments))
    except (TypeError, ValueError) as error:
        kind, text = type(error).__name__, str(error)
    return kind, re.sub("0x[0-9a-f]+", "", text)


def body_of(client: ModuleType, payload: Any) -> str:
    return client._text.to_json(client.Prepared("a", payload).body())


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("use", ENCODINGS)
def test_a_value_gets_the_text_or_the_refusal_of_0_10_0(released: ModuleType, use: str, seed: int) -> None:
    def send(client: ModuleType, value: Any, hint: Any) -> tuple[str, tuple[str, str]]:
        data = ENCODINGS[use](client._values, value, hint)
        text = client._text.to_json(data)
        return body_of(client, data), outcome_of(client._values.decode, text, hint)

    kinds: collections.Counter[str] = collections.Counter()
    for case in (f"{seed} {use} {number}" for number in range(VALUE_COUNT)):
        expected = outcome_of(send, released, *Values(case).draw())
        assert outcome_of(send, tribe, *Values(case).draw()) == expected, (case, Values(case).draw())
        kinds[expected[0]] += 1
    assert kinds["value"] > VALUE_COUNT / 4 and kinds["TypeError"] > VALUE_COUNT / 50, kinds


def draw_data(dice: random.Random, depth: int = 4) -> Any:
    """JSON data with marks in any place, also where no client would write one."""
    if not depth or dice.random() < 0.25:
        return dice.choice([*TEXTS, "$bigint:x", None, True, 1, 2.5] if dice.random() < 0.4 else ["a", "b", 7])
    parts = [draw_data(dice, depth - 1) for _ in range(dice.randrange(4))]
    pairs = [[draw_data(dice, depth // 3), each] for each in parts]
    members = dict(zip(dice.sample(TEXTS, 3), parts))
    return dice.choices([parts, members, ["$set:", *parts], ["$map:", *pairs], ["$map:", *parts]], [8, 8, 2, 2, 1])[0]


@pytest.mark.parametrize("seed", SEEDS)
def test_any_text_is_read_as_in_0_10_0(released: ModuleType, seed: int) -> None:
    dice = random.Random(seed)
    for _ in range(4 * VALUE_COUNT):
        data = draw_data(dice)
        text = json.dumps(data, ensure_ascii=dice.random() < 0.2, indent=dice.choice([None, None, 1]))
        text = dice.choices([text, text[:-1], text.replace("$d", "\\u0024d"), text.replace("t:", "\\u0074:")],
                            [7, 1, 1, 1])[0]
        hint = dice.choice(OTHER_HINTS) if dice.random() < 0.2 else Any

        # Of several bad marks, either may be found first. No caller shows that message.
        now, before = (outcome_of(client._values.decode, text, hint) for client in (tribe, released))
        assert now == before or now[0] == before[0] == "ValueError", text

        job = {"payload": data, "tags": ["tribe:typed"]}
        unchanged = repr(job)
        assert outcome_of(tribe._jobs.payload_of, job) == outcome_of(released._jobs.payload_of, job), data
        assert repr(job) == unchanged


def draw_shared(dice: random.Random, has_dates: bool, depth: int = 3) -> Any:
    """A value that both languages have."""
    leaves = [*TEXTS, -7, 0, 2**53 - 1, 2**53, -(10**30)]
    kind = dice.choice(["leaf", "other", "date", *["list", "object", "set"] * depth])
    if kind == "date" and has_dates:
        return datetime(1960, 1, 1, tzinfo=UTC) + timedelta(milliseconds=dice.randrange(10**13))
    if kind == "set":
        return set(dice.sample(leaves, dice.randrange(4)))
    if kind in ("list", "object"):
        parts = [draw_shared(dice, has_dates, depth - 1) for _ in range(dice.randrange(4))]
        return parts if kind == "list" else dict(zip(dice.sample(TEXTS, 3), parts))
    return dice.choice(leaves if kind == "leaf" else [None, True, False, 2.5, -1e-9])


def describe(value: Any) -> list[Any]:
    """A form without marks that names each type, so that it depends on neither client."""
    if isinstance(value, datetime):
        return ["date", round(value.timestamp() * 1000)]
    if isinstance(value, dict):
        return ["object", [[key, describe(each)] for key, each in sorted(value.items())]]
    if isinstance(value, list):
        return ["list", [describe(each) for each in value]]
    if isinstance(value, set):
        return ["set", sorted(map(describe, value), key=repr)]
    is_big = isinstance(value, int) and abs(value) >= 2**53
    return ["bigint", str(value)] if is_big else ["plain", value]


SETUP = """
    const { isDeepStrictEqual, inspect } = await import('node:util')
    kept.build = ([kind, content], hasMaps) => {
      const build = each => kept.build(each, hasMaps)
      if (kind === 'object') {
        const entries = content.map(([key, each]) => [key, build(each)])
        return hasMaps && entries.length % 2 ? new Map(entries) : Object.fromEntries(entries)
      }
      if (kind === 'list') return content.map(build)
      if (kind === 'set') return new Set(content.map(build))
      return kind === 'date' ? new Date(content) : kind === 'bigint' ? BigInt(content) : content
    }
    kept.compare = (value, description) =>
      isDeepStrictEqual(value, kept.build(description)) || inspect(value, { depth: 9 })
"""


@pytest.fixture
def typescript(dev: DevNode) -> Iterator[Application]:
    with Application(dev.url) as application:
        application.run(SETUP)
        yield application


@pytest.mark.parametrize("seed", SEEDS)
def test_cached_values_pass_both_ways_with_typescript(typescript: Application, key: str, seed: int) -> None:
    dice = random.Random(seed)
    for number in range(SHARED_VALUE_COUNT):
        value = [draw_shared(dice, has_dates=True)] if number % 2 else draw_shared(dice, has_dates=True)
        assert tribe.set(f"{key}:python", value)
        verdict = typescript.run("""
            await tribe.set(`${key}:typescript`, kept.build(description, true))
            return kept.compare(await tribe.get(`${key}:python`), description)
        """, key=key, description=describe(value))
        assert verdict is True, value
        assert repr(describe(tribe.get(f"{key}:typescript", default="missing"))) == repr(describe(value))


@pytest.mark.parametrize("seed", SEEDS)
def test_payloads_pass_both_ways_with_typescript(typescript: Application, seed: int) -> None:
    dice = random.Random(seed)
    for _ in range(SHARED_VALUE_COUNT):
        value = {"argument": draw_shared(dice, has_dates=False)}
        verdict, id = typescript.run("""
            const verdict = kept.compare((await tribe.getJob(id)).payload, description)
            return [verdict, (await tribe.enqueue('shared', kept.build(description, true))).id]
        """, id=tribe.enqueue("shared", value), description=describe(value))
        assert verdict is True, value
        assert repr(describe(tribe.get_job(id)["payload"])) == repr(describe(value))
