"""Which of the import's context variables a run begins with."""
import contextvars
import sqlite3
from dataclasses import dataclass
from datetime import date
from decimal import Decimal

import flask
import pytest
from opentelemetry import baggage, context
from tribe_sdk._worker.run_context import RunContext

variable = contextvars.ContextVar("variable", default="unset")


@dataclass(frozen=True)
class Tenant:
    value: object


def context_after(function, *arguments):
    """The runs' context, if the import has made this call."""
    imported = contextvars.Context()
    imported.run(function, *arguments)
    return imported.run(RunContext)


@pytest.mark.parametrize("value", [None, "alps", 7, Decimal(1), date(2027, 1, 1), ("a", 1), Tenant("a"), {"a": [1]}])
def test_a_plain_value_is_carried_over(value):
    assert context_after(variable.set, value).make_copy().run(variable.get) == value


@pytest.mark.parametrize("wrap", [lambda it: it, lambda it: [it], lambda it: {"a": it}, lambda it: (it,), Tenant])
def test_a_connection_is_left_out(wrap):
    connection = sqlite3.connect(":memory:")
    assert context_after(variable.set, wrap(connection)).make_copy().run(variable.get) == "unset"
    connection.close()


def test_a_list_that_holds_itself_is_left_out():
    circle = []
    circle.append(circle)
    assert context_after(variable.set, circle).make_copy().run(variable.get) == "unset"


def test_a_change_deep_in_a_container_does_not_reach_the_next_run():
    runs = context_after(variable.set, {"labels": []})
    runs.make_copy().run(variable.get)["labels"].append("changed")
    assert runs.make_copy().run(variable.get) == {"labels": []}


def test_runs_do_not_share_flasks_context():
    runs = context_after(flask.Flask("shop").app_context().push)
    assert not runs.make_copy().run(flask.has_app_context)


def test_a_tracers_context_is_carried_over():
    runs = context_after(context.attach, baggage.set_baggage("shop", "alps"))
    assert runs.make_copy().run(baggage.get_baggage, "shop") == "alps"
