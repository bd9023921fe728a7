"""The Python client's values, time spans and job declarations, without a node."""
import enum
import importlib
import json
import sys
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta, timezone, tzinfo
from decimal import Decimal
from typing import TYPE_CHECKING, Annotated, Any, Literal, NamedTuple, Self
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import pydantic
import pytest
import tribe_sdk as tribe
from python_client import *
from tribe_sdk import step, testing
from tribe_sdk._time import span_text
from tribe_sdk._values import decode, encode, encode_plain
from typing_extensions import TypedDict

if TYPE_CHECKING:
    from http.server import HTTPServer


class Colour(enum.Enum):
    RED = "red"


class Point(NamedTuple):
    x: int
    y: int


@dataclass
class Line:
    price: Decimal
    weight: float = 0
    extras: dict[str, Any] = field(default_factory=dict)


class Order(pydantic.BaseModel):
    model_config = pydantic.ConfigDict(strict=True)
    number: UUID = pydantic.Field(alias="orderNumber")
    lines: list[Line]


class Account(pydantic.BaseModel):
    password: pydantic.SecretStr


class Draft(pydantic.BaseModel):
    note: str = pydantic.Field("", exclude=True)


@dataclass
class SpecialLine(Line):
    reason: str = ""


class Patch(pydantic.BaseModel):
    name: str = "nobody"
    email: str | None = pydantic.Field(None, alias="mail")
    tags: list[str] = pydantic.Field(default_factory=list)
    parts: dict[int, list["Patch"]] = pydantic.Field(default_factory=dict)


class Cat(pydantic.BaseModel):
    kind: Literal["cat"] = "cat"
    id: UUID = pydantic.Field(default_factory=uuid4)


class Dog(pydantic.BaseModel):
    kind: Literal["dog"] = "dog"


class Owned(pydantic.BaseModel):
    _tenant: UUID = UUID(int=0)

    @classmethod
    def create(cls, tenant=0) -> Self:
        owned = cls()
        owned._tenant = UUID(int=tenant)
        return owned


class Partial(TypedDict):
    id: int


NOON = datetime(2026, 1, 31, 12, tzinfo=UTC)
NeedsCurrency = Annotated[dict, pydantic.BeforeValidator(lambda data: data | {"currency": data["currency"]})]


def round_trip(value, hint):
    return decode(json.dumps(encode(value, hint)), hint)


@pytest.mark.parametrize(("value", "hint"), [
    (None, Any), ({"a": [1, 2.5, True, "é"]}, Any), (2**70, Any), ({1, 2}, Any), (NOON, Any), ("$date:soon", Any),
    (["$set:", 1], Any), ("$$map:", str), (Decimal("19.90"), Decimal), (date(2026, 1, 31), date), (b"$set:", bytes),
    (timedelta(days=1), timedelta), (Colour.RED, Colour), (Point(1, 2), Point), ({1: "a"}, dict[int, str]),
    (frozenset({(1, 2)}), frozenset[tuple[int, int]]), (Line(Decimal(1), 5), Line | None),
    (Order(orderNumber=UUID(int=7), lines=[Line(Decimal("0.10"))]), Order), (5, Annotated[int, ["unhashable"]]),
])
def test_a_value_comes_back_as_it_was(value, hint):
    restored = decode(json.dumps(encode(value, hint)), hint)
    assert restored == value
    assert type(restored) is type(value)


@pytest.mark.parametrize(("value", "hint", "words"), [
    (Decimal(1), Any, "Decimal would come back as a str"), ({"a": [UUID(int=1)]}, dict, "UUID"),
    ({1: "a"}, Any, "int would come back as a str"), ({1: "a", "1": "b"}, Any, "dict"), ({Decimal(1)}, Any, "set"),
    (Point(1, 2), Any, "Point"), (Line(Decimal(1)), Any, "Line"), (Colour.RED, Any, "Colour"),
    (SpecialLine(Decimal(1)), Line, "SpecialLine"), (Line(Decimal(1), extras={"a": Decimal(1)}), Line, "Decimal"),
    (Draft(note="lost"), Draft, "str would come back as another str"), (float("nan"), float, "JSON has no nan"),
    (Account(password="hunter2"), Account, "asterisks"), (iter([1]), list[int], "iterator"), (b"\xff", bytes, "bytes"),
    ({"a": iter([1])}, Any, "iterator"), ("\ud800", Any, "surrogates"), (object(), Any, "object"),
    ("hunter2", int, "valid integer"), (Colour, type(pytest), "Pydantic does not know the type"),
    (Owned.create(7), Owned, "private attribute"), ({"id": 1, "extra": 2}, Partial, "another dict"),
    (Decimal("12345678901234567.89"), float, "Decimal would come back as a float"), ("007", int, "str would"),
    ({}, NeedsCurrency, "KeyError"),
])
def test_a_value_that_json_would_change_gets_a_clear_error(value, hint, words):
    with pytest.raises(TypeError, match=words) as raised:
        encode(value, hint)
    assert "hunter2" not in str(raised.value)


def test_a_value_that_contains_itself_is_refused():
    loop = []
    loop.append(loop)
    with pytest.raises(TypeError):
        encode(loop)


def test_a_time_in_the_repeated_hour_of_autumn_keeps_its_instant():
    second = datetime(2026, 10, 25, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Brussels"))
    assert decode(json.dumps(encode(second, datetime)), datetime).timestamp() == second.timestamp()


def test_midnight_does_not_become_a_date_in_a_payload():
    with pytest.raises(TypeError, match="datetime would come back as a date"):
        encode(NOON.replace(hour=0), date | datetime, marks_dates=False)


def test_a_time_keeps_its_offset_but_not_its_named_zone():
    restored = round_trip(datetime(2027, 3, 27, 9, tzinfo=ZoneInfo("Europe/Brussels")), datetime)
    assert (restored + timedelta(days=1)).isoformat() == "2027-03-28T09:00:00+01:00"


def test_a_model_keeps_which_fields_were_set():
    patch = Patch(name="nobody", parts={1: [Patch(mail=None), Patch()]})
    hint = pydantic.RootModel[list[Patch]]
    assert round_trip(hint([patch]), hint).model_dump(exclude_unset=True) == [
        {"name": "nobody", "parts": {1: [{"email": None}, {}]}}]
    assert encode(Patch(), is_exact=False) == {"name": "nobody", "mail": None, "tags": [], "parts": {}}


def test_an_unset_field_travels_if_its_default_would_not_restore_it():
    patch = Patch()
    patch.tags.append("new")
    assert round_trip(patch, Patch).tags == ["new"]
    cat = Cat()
    assert round_trip(cat, Annotated[Dog | Cat, pydantic.Field(discriminator="kind")]) == cat


def test_whatever_a_validator_raises_means_that_the_value_does_not_fit():
    with pytest.raises(ValueError, match="KeyError"):
        decode('{"cents": 1}', NeedsCurrency)


def test_self_and_iterable_are_annotations_that_travel():
    class Special(Owned):
        pass

    def repeat(numbers) -> Iterable[int] | None:
        return numbers

    seen = []

    @tribe.job
    def build(numbers: Iterable[int]):
        seen.extend([step.run("a", Owned.create), step.run("b", Special.create), step.run("c", repeat, numbers)])

    testing.run(build.prepare([1, 2]))
    assert seen == [Owned(), Special(), [1, 2]]


def test_the_marks_are_those_of_typescript():
    assert encode([NOON, 2**53, {"b", "a"}, "$set:"]) == [
        "$date:2026-01-31T12:00:00+00:00", "$bigint:9007199254740992", ["$set:", "a", "b"], "$$set:"]
    assert decode('["$map:",[1,"$date:2026-01-31T12:00:00.000Z"]]') == {1: NOON}
    assert decode('["$map:",[{},1]]') == [[{}, 1]]
    assert encode_plain([NOON, 2**53, {"b", "a"}, "$set:"]) == ["2026-01-31T12:00:00Z", 2**53, ["a", "b"], "$set:"]


@pytest.mark.parametrize(("span", "text"), [
    (1.1, "1100ms"), ("5m", "300000ms"), ("0.1ms", "1ms"), ("30", "30000ms"), (timedelta(hours=-1), "0ms")])
def test_a_time_span_is_rounded_up_to_milliseconds(span, text):
    assert span_text(span) == text


@pytest.mark.parametrize("span", ["", "5 minutes", "1w", float("inf"), True, None])
def test_what_is_no_time_span_is_refused(span):
    with pytest.raises(ValueError, match="is not a time span"):
        span_text(span)


def test_a_payload_is_an_object_of_the_arguments_as_they_were_when_it_was_prepared():
    seen = []

    @tribe.job
    def pay(line: "Line", at: datetime, server: "HTTPServer | None" = None, *, note="none"):
        seen.append((line, at, server, note))

    line = Line(Decimal("1.50"))
    prepared = pay.prepare(line, at=NOON, server=7)
    line.price = Decimal(0)
    testing.run(prepared)

    assert prepared.body() == {"type": "pay", "payload": {
        "line": {"price": "1.50", "weight": 0, "extras": {}}, "at": "2026-01-31T12:00:00Z", "server": 7}}
    assert seen == [(Line(Decimal("1.50")), NOON, 7, "none")]


def test_a_lone_positional_only_parameter_is_the_whole_payload():
    @tribe.job(name="count")
    def count_members(members: set[int] = frozenset(), /):
        return len(members)

    assert count_members({1, 2}) == 2
    assert count_members.prepare({2, 1}).body() == {
        "type": "count", "payload": ["$set:", 1, 2], "tags": ["tribe:typed"]}
    assert count_members.prepare().payload == ["$set:"]


def test_an_argument_that_would_change_is_named():
    @tribe.job
    def pay(total):
        pass

    with pytest.raises(TypeError, match="argument 'total' of the job 'pay'.*Decimal.*annotate"):
        pay.enqueue(Decimal(1))
    with pytest.raises(TypeError, match="missing a required argument"):
        pay.enqueue()


@pytest.mark.parametrize(("payload", "words"), [
    ({"count": "many"}, "does not fit"), ({"other": 1}, "no parameter 'other'"), (7, "not an object"), (None, "count")])
def test_a_payload_that_does_not_fit_fails_its_attempt(payload, words):
    @tribe.job
    def repeat(count: int):
        pass

    with pytest.raises(TypeError, match=words):
        testing.run(tribe.Prepared("repeat", payload))


@pytest.mark.parametrize("handler", [lambda *args: 0, lambda **kwargs: 0, lambda a, /, b: 0, lambda: (yield)])
def test_a_handler_that_no_payload_could_call_is_refused(handler):
    with pytest.raises(TypeError):
        tribe.job(handler)


def test_two_jobs_cannot_have_one_name():
    @tribe.job
    def mail():
        pass

    with pytest.raises(ValueError, match="Two jobs are called 'mail'"):
        tribe.job(name="mail")(lambda: None)


def test_a_factory_cannot_declare_one_name_twice():
    def declare(number):
        return tribe.job(name="sync")(lambda: number)

    declare(1)
    with pytest.raises(ValueError, match="Two jobs are called 'sync'"):
        declare(2)


def test_a_module_can_be_loaded_again_but_cannot_declare_one_name_twice(tmp_path, monkeypatch):
    source = "import tribe_sdk\n@tribe_sdk.job\ndef sync(): pass\n"
    (tmp_path / "declared_once.py").write_text(source)
    (tmp_path / "declared_twice.py").write_text(source.replace("sync", "mail") * 2)
    monkeypatch.syspath_prepend(tmp_path)
    importlib.reload(importlib.import_module("declared_once"))
    del sys.modules["declared_once"]
    with pytest.raises(ValueError, match="Two jobs are called 'mail'"):
        importlib.import_module("declared_twice")


def test_options_are_sent_as_a_node_takes_them():
    @tribe.job(max_attempts=3, backoff={"base": timedelta(minutes=1), "jitter": 0}, queue="mail")
    def mail():
        pass

    assert mail.using(
        queue=None, run_at=NOON, unique={"key": 7, "until": "1s"}, limit={"key": "a", "rate": {"count": 1, "per": 2}},
        on_dead={"type": "tell", "payload": {1}, "max_attempts": 1}, idempotency_key=5, trace=False,
    ).prepare().body() == {
        "type": "mail", "payload": {}, "maxAttempts": 3, "backoff": {"base": "60000ms", "jitter": 0},
        "runAt": "2026-01-31T12:00:00+00:00", "unique": {"key": "7", "until": "window", "window": "1000ms"},
        "limit": {"key": "a", "rate": {"count": 1, "per": "2000ms"}},
        "onDead": {"type": "tell", "payload": [1], "maxAttempts": 1}}
    assert mail.using(debounce={"key": "a", "for": 1}).prepare().body()["tags"] == ["tribe:typed"]
    assert mail.prepare().queue == "mail"


@pytest.mark.parametrize(("options", "words"), [
    ({"maxAttempts": 1}, "'maxAttempts' is not an option"), ({"delay": "soon"}, "delay: 'soon' is not a time span"),
    ({"run_at": datetime(2026, 1, 1)}, "no time zone"), ({"tags": "one"}, "tags: expected a list"),
    ({"backoff": 5}, "backoff: expected a dict"), ({"timeout": 0}, "over at once"), ({"name": "a\nb"}, "no name")])
def test_a_bad_option_is_refused_where_it_is_written(options, words):
    with pytest.raises((TypeError, ValueError), match=words):
        tribe.job(**options)(lambda: None)


@pytest.mark.parametrize(("zone", "warning_count"), [
    (ZoneInfo("Europe/Brussels"), 1), (ZoneInfo("UTC"), 0), (UTC, 0), (timezone(timedelta(hours=2)), 0)])
@pytest.mark.parametrize("marks_dates", [True, False])
def test_the_loss_of_a_named_zone_is_told_once(caplog, zone, warning_count, marks_dates):
    start = datetime(2027, 3, 30, 9, tzinfo=zone)
    for _ in range(2):
        assert encode([start], list[datetime], marks_dates=marks_dates)[0].endswith(("+02:00", "+00:00", "Z"))
    assert ["loses its time zone Europe/Brussels" in text for text in caplog.messages] == [True] * warning_count


def test_a_zone_that_needs_a_time_for_its_offset_counts_as_named(caplog):
    class Local(tzinfo):
        def utcoffset(self, time):
            return timedelta(hours=2 if 3 < time.month < 11 else 1)

    assert encode(datetime(2027, 1, 1, tzinfo=Local()), datetime, marks_dates=False) == "2027-01-01T00:00:00+01:00"
    assert "loses its time zone" in caplog.text


def test_a_union_keeps_the_order_of_its_members():
    assert [type(decode('"1.5"', hint)) for hint in (float | Decimal, Decimal | float)] == [float, Decimal]
    assert [type(decode('["1.5"]', list[hint])[0]) for hint in (float | Decimal, Decimal | float)] == [float, Decimal]
