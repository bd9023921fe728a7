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
@pytest.mark.parametrize("formats", [
    {"key": "cart:{user}"}, {"key": "cart:{user!r}"}, {"key": "c", "tags": "{user}", "ignore": ["user", "owner"]}])
@pytest.mark.parametrize("make", [
    User, SecretStr, Tour, lambda id: [User(id)], lambda id: Login(password=id), lambda id: DjangoRequest(),
    lambda id: {"request": DjangoRequest()}, lambda id: flask.Request.from_values("/cart"),
    lambda id: [" at 0x7ff", User(id)], lambda id: ["*" * 10, SecretStr(id)]])
def test_a_field_that_does_not_identify_its_value_caches_nothing(scripted, caplog, make, formats, has_node):
    node = scripted(reply(200, "another user's cart"))
    if not has_node:
        tribe.configure()
    cart = tribe.cached(**{"ignore": "owner"} | formats)(lambda user, owner: owner)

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
        tags=["t{shop}", "{{shop}}", '{{"shop":{shop}}}'],
        on_dead={"type": "{shop}", "payload": {"key": "{shop}"}, "limit": {"key": "f{shop}", "concurrency": 1}})
    def reindex(tour: Tour, shop: int = 3): ...

    prepared = reindex.prepare(Tour(7))
    body = prepared.body()
    assert [body[name]["key"] for name in ("unique", "debounce", "limit")] == ["u7", "d003", "l3"]
    assert body["tags"][:3] == ["t3", "{{shop}}", '{{"shop":3}}']
    assert body["onDead"] == {
        "type": "{shop}", "payload": {"key": "{shop}"}, "limit": {"key": "f3", "concurrency": 1}}
    assert (prepared.idempotency_key, prepared.queue, body["payload"]) == ("i3", "{shop}", {"tour": {"id": 7}})

    body = reindex.using(unique="{other}").prepare(Tour(7), 4).body()
    assert (body["unique"]["key"], body["limit"]["key"]) == ("{other}", "l4")
    assert reindex.prepare(Tour(8)).body()["unique"]["key"] == "u8"


def test_a_job_is_refused_if_its_key_would_hold_an_address():
    @tribe.job(unique="tour:{tour}")
    def reindex(tour: Tour): ...

    with pytest.raises(TypeError, match="prints a memory address"):
        reindex.enqueue(Tour(7))


def options_with(text):
    """One for each place that takes placeholders."""
    limit = {"key": text, "concurrency": 1}
    return [
        *({name: text} for name in ("unique", "replace", "sequence", "idempotency_key")),
        *({name: {"key": text}} for name in ("unique", "sequence", "debounce")),
        {"tags": ["plain", text]}, {"limit": limit}, {"on_dead": {"type": "mourn", "limit": limit}}]


def reindex(id: int, data: dict): ...


@pytest.mark.parametrize(("text", "filled"), [
    ("{{data[x]}}", None), ("{{data.x}}", None), ("{{id:03}}", None), ("{{{id}}}", "{{7}}"), ("{id:0{id}}", "0000007"),
    ("{{id}}:{data[tour-id]}", "{{id}}:8")])
def test_doubled_braces_stay_in_a_jobs_key(caplog, text, filled):
    body = tribe.job(unique=text, tags=[text])(reindex).prepare(7, {"x": 1, "tour-id": 8}).body()
    assert [body["unique"]["key"], *body["tags"]] == [filled or text] * 2
    assert caplog.messages == []


@pytest.mark.parametrize("text", ["tour:{tour_id}", "{id}:{shop}", "{}", "{0}", "{ id }", "{id:{width}}", "{id", "id}"])
def test_braces_that_name_no_parameter_are_refused_at_the_declaration(text):
    for declare in [tribe.cached(text), tribe.cached("{id}{data}", tags=text)] + [
            tribe.job(**options) for options in options_with(text)]:
        with pytest.raises(ValueError, match="is none of the parameters: id, data|is no valid key"):
            declare(reindex)


@pytest.mark.parametrize("text", ["invoice:{id}", "{other}:{data[x].y}", "{id!r:>9}"])
def test_using_refuses_braces_around_a_parameter(text):
    for options in options_with(text):
        with pytest.raises(ValueError, match="does not fill in"):
            tribe.job(reindex).using(**options)


@pytest.mark.parametrize("text", ["{other}", "{{id}}", '{"id": 7}', "{id", "}{", "{identity}"])
def test_using_takes_a_visitors_other_braces_as_they_are(text):
    assert tribe.job(reindex).using(unique=text).prepare(7, {}).body()["unique"]["key"] == text


@pytest.mark.parametrize(("function", "options", "cures"), [
    (lambda status, user_id: 0, {}, ["'orders:{status}:{user_id}'", "ignore=['user_id']"]),
    (lambda status, user_id=1: 0, {"tags": "user:{user_id}"}, ["ignore=['user_id']"]),
    (lambda self, db, status: 0, {"ignore": "db"}, ["'orders:{status}:{self.id}'", "ignore=['db', 'self']"]),
    (lambda status, *ids, **filters: 0, {}, ["ignore=['ids', 'filters']"]),
    (lambda status: 0, {"ignore": ["db"]}, ["'db', which is no parameter"])])
def test_a_cached_function_names_each_parameter_in_its_key_or_ignores_it(function, options, cures):
    with pytest.raises(ValueError) as refusal:
        tribe.cached("orders:{status}", **options)(function)
    assert [cure for cure in cures if cure not in str(refusal.value)] == []


def test_calls_that_differ_only_in_an_ignored_parameter_share_a_value(dev, key):
    find = tribe.cached(key + ":{user.id}", ignore="db")(lambda db, user: db)
    assert [find("first", User(1)), find("second", User(1)), find("third", User(2))] == ["first", "first", "third"]


def test_tags_that_can_be_read_only_once_are_refused_rather_than_lost(key: str) -> None:
    with pytest.raises(TypeError, match="tags: expected a list, got an iterator"):
        tribe.job(name=key)(lambda id: None).using(tags=map(str, [1, 2]))
