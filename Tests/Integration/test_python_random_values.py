"""Random values travel as they did in 0.11.0: in the Python client, and between it and the TypeScript client.

recorded/python_values.txt and recorded/python_texts.txt have what the released client of 0.11.0 made of each case.
Nodes still hold such texts, and idempotency keys cover their bytes. Never record them again to make a test pass: a
difference means that today's client has broken the encoding.
"""
import json
import random
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pydantic_core
import pytest
import tribe_sdk as tribe
from application import Application
from python_client import *
from python_client import DevNode
from python_random_values import (
    OTHER_HINTS,
    PLAIN,
    RICH,
    TEXTS,
    UNFIT,
    Values,
    show,
    show_hint,
    typed_leaf,
)
from tribe_sdk._jobs import payload_of
from tribe_sdk._text import to_json
from tribe_sdk._values import decode, encode, encode_plain

RECORDED = Path(__file__).parent / "recorded"
SEEDS = [20_270_108, 20_270_109]
VALUE_COUNT = 400
TEXT_COUNT = 250
SHARED_VALUE_COUNT = 100

ENCODINGS: dict[str, Callable[[Any, Any], Any]] = {
    "cached": encode,
    "argument": lambda value, hint: encode(value, hint, marks_dates=False),
    "changed step": lambda value, hint: encode(value, hint, is_exact=False),
    "set": lambda value, _: encode(value, is_exact=False),
    "result": encode_plain,
}


def expect_recorded(name: str, cases: list[str]) -> None:
    recorded = (RECORDED / name).read_text(encoding="utf-8").removesuffix("\n").split("\n\n")
    for case, expected in zip(cases, recorded, strict=True):
        assert case == expected


def show_read(read: Callable[..., Any], *arguments: Any) -> str:
    """Of several bad marks, either may be found first. No caller shows that message."""
    try:
        return show(read(*arguments))
    except ValueError:
        return "ValueError"


def show_sent(use: str, value: Any, hint: Any) -> str:
    """The body of a job with the value's text, and how that text is read if it gives something else. Or the refusal."""
    given = show(value)
    try:
        data = ENCODINGS[use](value, hint)
    except TypeError as error:
        # Pydantic may change its words in any version.
        if isinstance(error.__cause__, pydantic_core.ValidationError | pydantic_core.PydanticSerializationError):
            return "refused by Pydantic"
        return f"refused: {str(error).replace(str(hint), show_hint(hint))}"

    body = to_json(tribe.Prepared("a", data).body())
    read = show_read(decode, to_json(data), hint)
    return body if read == given else f"{body} is read as {read}"


def show_uses(draw: Callable[[], tuple[Any, Any]]) -> str:
    """A line for the value, and one for each outcome. Each use gets a new value, in case another has changed it."""
    uses: dict[str, list[str]] = {}
    for use in ENCODINGS:
        uses.setdefault(show_sent(use, *draw()), []).append(use)

    value, hint = draw()
    lines = [f"  {'all' if len(uses) == 1 else ', '.join(names)}: {outcome}" for outcome, names in uses.items()]
    return "\n".join([f"{show(value)} as {show_hint(hint)}", *lines])


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_a_value_gets_its_recorded_text_or_refusal() -> None:
    leaves = [show_uses(lambda leaf=leaf: typed_leaf(leaf)) for leaf in [*PLAIN, *RICH, *UNFIT]]
    nested = [show_uses(lambda leaf=leaf: ([leaf], Any)) for leaf in [*RICH, *UNFIT]]
    keys = [show_uses(lambda key=key: ({key: 1}, dict[type(key), int])) for key in [None, True, 1, 2.5, *RICH[:12]]]
    drawn = [show_uses(lambda seed=seed: Values(str(seed)).draw()) for seed in range(VALUE_COUNT)]
    expect_recorded("python_values.txt", leaves + nested + keys + drawn)


def draw_data(dice: random.Random, depth: int = 3) -> Any:
    """JSON data with marks in any place, also where no client would write one."""
    if not depth or dice.random() < 0.25:
        return dice.choice([*TEXTS, "$bigint:x", None, True, 1, 2.5] if dice.random() < 0.4 else ["a", "b", 7])
    parts = [draw_data(dice, depth - 1) for _ in range(dice.randrange(4))]
    pairs = [[draw_data(dice, depth // 3), each] for each in parts]
    members = dict(zip(dice.sample(TEXTS, 3), parts))
    return dice.choices([parts, members, ["$set:", *parts], ["$map:", *pairs], ["$map:", *parts]], [8, 8, 2, 2, 1])[0]


def show_readings(dice: random.Random, data: Any) -> str:
    """A line for a text of `data`, one for its reading from the cache, and one for `data` as a typed payload."""
    text = json.dumps(data, ensure_ascii=dice.random() < 0.2, indent=dice.choice([None, None, None, 0]))
    text = dice.choices([text, text[:-1], text.replace("$d", "\\u0024d"), text.replace("t:", "\\u0074:")],
                        [7, 1, 1, 1])[0]
    # An annotation that made a list of a set would give it another order in each process.
    is_set = isinstance(data, list) and data[:1] == ["$set:"]
    hint = dice.choice(OTHER_HINTS) if dice.random() < 0.2 and not is_set else Any

    job = {"payload": data, "tags": ["tribe:typed"]}
    unchanged = repr(job)
    cached, payload = show_read(decode, text, hint), show_read(payload_of, job)
    assert repr(job) == unchanged

    readings = f"both: {cached}" if cached == payload else f"cached: {cached}\n  payload: {payload}"
    return f"{text!r} as {show_hint(hint)}\n  {readings}"


def test_any_text_is_read_as_recorded() -> None:
    dice = random.Random(SEEDS[0])
    data = [*TEXTS, "$bigint:x", ["$map:", [{}, 1]], *(draw_data(dice) for _ in range(TEXT_COUNT))]
    expect_recorded("python_texts.txt", [show_readings(dice, each) for each in data])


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
