"""Arguments in the keys and tags of cached functions and jobs."""
import uuid
from dataclasses import dataclass
from datetime import date

import flask
import pytest
import tribe_sdk as tribe
from django.http import HttpRequest
from pydantic import BaseModel, SecretStr
from python_client import *
from python_client import reply
from sqlalchemy import Column, Integer
from sqlalchemy.orm import declarative_base


class User:
    def __init__(self, id):
        self.id = id


class Login(BaseModel):
    password: SecretStr


class Row(declarative_base()):
    __tablename__ = "rows"
    id = Column(Integer, primary_key=True)

    def __repr__(self):
        return "Ada"


class DjangoRequest(HttpRequest):
    def __init__(self):
        """Django's own would need settings."""
        self.method = None


class Search(BaseModel):
    text: str


@dataclass
class Box:
    content: object


class LabelledBox(Box):
    def __str__(self):
        return "box 7"


@dataclass(repr=False)
class Tour:
    id: int


@pytest.mark.parametrize("has_node", [True, False])
@pytest.mark.parametrize("formats", [{"key": "cart:{user}"}, {"key": "cart:{user!r}"}, {"key": "c", "tags": "{user}"}])
@pytest.mark.parametrize("make", [
    User, SecretStr, Tour, lambda id: [User(id)], lambda id: Login(password=id), lambda id: DjangoRequest(),
    lambda id: {"request": DjangoRequest()}, lambda id: flask.Request.from_values("/cart"),
    lambda id: [" at 0x7ff", User(id)], lambda id: ["*" * 10, SecretStr(id)]])
def test_a_field_that_does_not_identify_its_value_caches_nothing(scripted, caplog, make, formats, has_node):
    node = scripted(reply(200, "another user's cart"))
    if not has_node:
        tribe.configure()
    cart = tribe.cached(**formats)(lambda user, owner: owner)

    assert [cart(make(id), id) for id in ("ada", "bob")] == ["ada", "bob"]
    assert node.lines("/cache") == []
    (warning,) = caplog.messages
    assert "nothing is cached: {user} in" in warning


def test_sound_fields_keep_their_text_whatever_a_visitor_types(scripted, caplog):
    node = scripted(reply(200, "hit"))
    template = "{{a}}:{user.id:0{width}}:{day:%Y}:{texts[0]}:{id!s}:{id.int}:{text!r}"
    find = tribe.cached(template)(lambda user, width, day, texts, id, text: "miss")
    arguments = {"user": User(7), "width": 3, "day": date(2027, 1, 1), "texts": ["<a at 0x1>"], "id": uuid.UUID(int=1),
                 "text": "*" * 10}

    assert find(**arguments) == "hit"
    assert node.requests[0].path.partition("?")[0] == tribe._cache.path_of(template.format_map(arguments))
    assert caplog.messages == []


@pytest.mark.parametrize("text", ["crash at 0x7ff", "<a at 0x7ff>", "*" * 10])
@pytest.mark.parametrize("wrap", [lambda it: [it], lambda it: {it: (it, 1)}, lambda it: Search(text=it), Box])
def test_a_visitors_text_is_sound_at_any_depth(scripted, caplog, wrap, text):
    scripted(reply(200, "hit"))
    assert tribe.cached("search:{query}")(lambda query: "miss")(wrap(text)) == "hit"
    assert caplog.messages == []

    @tribe.job(unique="search:{query}")
    def search(query: list[str] | dict[str, tuple[str, int]] | Search | Box): ...

    assert search.prepare(wrap(text)).options["unique"] == f"search:{wrap(text)}"


def test_what_a_field_does_not_print_does_no_harm(scripted):
    scripted(reply(200, "hit"))
    content = [User(1), SecretStr("a"), DjangoRequest()]
    content.append(content)
    assert tribe.cached("{box}")(lambda box: "miss")(LabelledBox(content)) == "hit"


@pytest.mark.parametrize("wrap", [lambda it: it, lambda it: [it], lambda it: Box({"row": it})])
def test_a_row_with_its_own_text_is_cached_with_a_warning(scripted, caplog, wrap):
    scripted(reply(200, "hit"))
    cart = tribe.cached("cart:{user}")(lambda user: "miss")
    assert [cart(wrap(Row(id=id))) for id in (1, 2)] == ["hit", "hit"]
    (warning,) = caplog.messages
    assert "name its id, as in {user.id}" in warning


def test_each_tour_gets_its_own_unique_job(dev):
    @tribe.job(unique="tour:{id}")
    def reindex(id: int): ...

    first, second, again = map(reindex.enqueue, [1, 2, 1])
    assert first == again != second


def test_placeholders_are_filled_in_all_keys_and_tags_of_the_decorator():
    @tribe.job(
        unique={"key": "u{tour.id}", "until": "started"}, debounce={"key": "d{shop:03}", "for": 1},
        limit={"key": "l{shop}", "concurrency": 1}, idempotency_key="i{shop}", queue="{shop}",
        tags=["t{shop}", "{other} {{shop}} {} {", '{"shop":{shop}}'],
        on_dead={"type": "{shop}", "payload": {"key": "{shop}"}, "limit": {"key": "f{shop}", "concurrency": 1}})
    def reindex(tour: Tour, shop: int = 3): ...

    prepared = reindex.prepare(Tour(7))
    body = prepared.body()
    assert [body[name]["key"] for name in ("unique", "debounce", "limit")] == ["u7", "d003", "l3"]
    assert body["tags"][:3] == ["t3", "{other} {{shop}} {} {", '{"shop":3}']
    assert body["onDead"] == {
        "type": "{shop}", "payload": {"key": "{shop}"}, "limit": {"key": "f3", "concurrency": 1}}
    assert (prepared.idempotency_key, prepared.queue, body["payload"]) == ("i3", "{shop}", {"tour": {"id": 7}})

    body = reindex.using(unique="{shop}").prepare(Tour(7), 4).body()
    assert (body["unique"]["key"], body["limit"]["key"]) == ("{shop}", "l4")
    assert reindex.prepare(Tour(8)).body()["unique"]["key"] == "u8"


def test_a_job_is_refused_if_its_key_would_hold_an_address():
    @tribe.job(unique="tour:{tour}")
    def reindex(tour: Tour): ...

    with pytest.raises(TypeError, match="prints a memory address"):
        reindex.enqueue(Tour(7))


@pytest.mark.parametrize(("text", "filled", "warning_count"), [
    ("{{data[x]}}", None, 0), ("{{data.x}}", None, 0), ("{{id:03}}", None, 0), ("{{{id}}}", None, 1),
    ("tour:{tour_id}", None, 1), ("{id}:{shop}", "7:{shop}", 1), ("{{id}}:{data[tour-id]}", "{{id}}:8", 0)])
def test_doubled_braces_stay_and_others_that_name_no_parameter_warn_once(caplog, text, filled, warning_count):
    @tribe.job(unique=text, tags=[text])
    def reindex(id: int, data: dict): ...

    assert ["name no parameter" in message for message in caplog.messages] == [True] * warning_count
    assert reindex.prepare(7, {"x": 1, "tour-id": 8}).body()["unique"]["key"] == (filled or text)
