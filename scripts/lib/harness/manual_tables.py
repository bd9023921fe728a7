"""The tables of the manual that are made from a node's answers. test_manual_tables.py compares and rewrites them."""
import json
from typing import Any

JSONObject = dict[str, Any]

ROUTES_INTRODUCTION = """\
# HTTP routes

<!-- Generated from /openapi.json by Tests/Integration/test_manual_tables.py -->

[HTTP](http.md) has the rules that all routes share, and a node's `/openapi.json` describes every field, header and
answer. `/v1/errors/CODE` gives the remedy for an error, such as [`deadline`](http://localhost:8080/v1/errors/deadline).
The [QStash routes](qstash.md) and [Redis commands as paths](redis-reference.md#the-upstash-rest-front) have their own
pages.

A field that begins with `?` is a query parameter. The others belong in a JSON body, which must have the bold ones.
Every `GET` route also takes `HEAD`. A route without a [role](security.md#roles) needs no token, and a Redis command
needs [its own role](commands.md).
"""


def routes_page(document: JSONObject) -> str:
    """The text of docs/routes.md: a table for each tag of the OpenAPI document."""
    rows: dict[str, list[str]] = {tag["name"]: [] for tag in document["tags"]}
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            if method != "head":
                cells = [f"`{method.upper()} {path}`", roles(operation), operation["summary"]]
                rows[operation["tags"][0]].append(row([*cells, fields(operation, document)]))
    header = row(["route", "role", "purpose", "fields"]) + row(["-"] * 4)
    return ROUTES_INTRODUCTION + "".join(f"\n## {tag}\n\n{header}{''.join(lines)}" for tag, lines in rows.items())


def roles(operation: JSONObject) -> str:
    return " or ".join(" and ".join(choice["token"]) or "any" for choice in operation["security"])


def fields(operation: JSONObject, document: JSONObject) -> str:
    parameters = [resolved(parameter, document) for parameter in operation.get("parameters", [])]
    is_required = {f"?{each['name']}": each.get("required") for each in parameters if each["in"] == "query"}
    for content in operation.get("requestBody", {}).get("content", {}).values():
        schema = resolved(content.get("schema", {}), document)
        is_required |= {name: name in schema.get("required", []) for name in schema.get("properties", {})}
    return ", ".join(f"**`{name}`**" if required else f"`{name}`" for name, required in is_required.items())


def resolved(value: JSONObject, document: JSONObject) -> JSONObject:
    """Follows references of the form #/components/KIND/NAME."""
    while "$ref" in value:
        _, _, kind, name = value["$ref"].split("/")
        value = document["components"][kind][name]
    return value


def with_columns(page: str, first_title: str, values: dict[str, JSONObject]) -> str:
    """Fills in the table whose first column is `first_title`, and keeps the cells that `values` does not name.

    `values` has the cells by the name of their row and the title of their column. Raises ValueError unless the table
    has exactly those rows, because a new row needs a written explanation.
    """
    table = page[page.index(f"|{first_title}|"):].partition("\n\n")[0]
    titles, rule, *rows = (line.split("|")[1:-1] for line in table.splitlines())
    if unmatched := values.keys() ^ {cells[0].strip("`") for cells in rows}:
        raise ValueError(f"add or remove the rows for {', '.join(sorted(unmatched))}")
    columns = [title.strip("`") for title in titles]
    for cells in rows:
        for title, value in values[cells[0].strip("`")].items():
            cells[columns.index(title)] = shown(value)
    return page.replace(table, "".join(map(row, [titles, rule, *rows])).rstrip())


def shown(value: object) -> str:
    match value:
        case None:
            return "none"
        case int() | float():
            return f"{value:g}"
        case str():
            return f"`{value}`"
        case _:
            return f"`{json.dumps(value, separators=(',', ':'))}`"


def row(cells: list[str]) -> str:
    return "|" + "|".join(cells) + "|\n"
