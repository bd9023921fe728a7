"""The manual's routes, alert rules and breaker defaults are those of a node. TRIBE_WRITE_MANUAL=1 rewrites them."""
import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from http_client import Connection
from manual_tables import routes_page, with_columns
from servers import REPOSITORY, Tribe

DOCS = REPOSITORY / "docs"


@pytest.fixture(scope="module")
def client() -> Iterator[Connection]:
    with Tribe() as node, Connection(node.port) as connection:
        yield connection


def compare(page: Path, text: str) -> None:
    if "TRIBE_WRITE_MANUAL" in os.environ:
        page.write_text(text)
    assert page.read_text() == text, "run this test with TRIBE_WRITE_MANUAL=1 and commit the result"


def test_the_manual_lists_every_route(client: Connection) -> None:
    compare(DOCS / "routes.md", routes_page(client.request("GET", "/openapi.json").json()))


def test_the_manual_has_the_built_in_alert_rules(client: Connection) -> None:
    rules = client.request("GET", "/api/admin/alerts").json()["rules"]
    values = {rule["id"]: {name: rule[name] for name in ("threshold", "for", "endsAt", "severity")} for rule in rules}
    page = DOCS / "alert-rules.md"
    compare(page, with_columns(page.read_text(), "rule", values))


def test_the_manual_has_the_defaults_of_a_breaker(client: Connection) -> None:
    client.request("POST", "/v1/breakers/new/acquire")
    # A node leaves out a fallback that is not set.
    settings = {"fallback": None} | client.request("GET", "/v1/breakers/new").json()["settings"]
    values = {name: {"default": value} for name, value in settings.items()}
    page = DOCS / "breakers.md"
    compare(page, with_columns(page.read_text(), "setting", values))


def test_a_stale_cell_is_replaced_and_a_missing_row_is_reported() -> None:
    page = "|setting|default|meaning|\n|-|-|-|\n|`probes`|3|Trial calls.|\n\nMore text.\n"
    assert with_columns(page, "setting", {"probes": {"default": 4}}) == page.replace("3", "4")
    with pytest.raises(ValueError, match="window"):
        with_columns(page, "setting", {"probes": {}, "window": {}})
