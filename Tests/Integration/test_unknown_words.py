"""A route refuses a parameter or a member that /openapi.json does not give it, and then does nothing."""
import itertools
import json
import re

import pytest
from conftest import finish
from expectations import expect_problem, post_json, put
from http_client import Connection
from job_client import enqueue, lease, new_queue, settle, state
from servers import Tribe

JSON = {"Content-Type": "application/json"}


@pytest.fixture(scope="module")
def node():
    server = Tribe().start()
    yield server
    finish(server)


@pytest.fixture(scope="module")
def document(node) -> dict:
    with Connection(node.port) as client:
        return client.request("GET", "/openapi.json").json()


@pytest.fixture(scope="module")
def routes(node, document) -> list[tuple[str, str, dict]]:
    """Each route but Upstash's, with a valid path."""
    with Connection(node.port) as client:
        job = enqueue(client, new_queue())
    return [(method.upper(), re.sub(r"\{\w+\}", job, path), operation)
            for path, methods in document["paths"].items() for method, operation in methods.items()
            if method != "head" and "Commands" not in operation["tags"]]


def json_schema(operation: dict) -> dict | None:
    return operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema")


def details(response, code: str) -> dict[str, str]:
    faults = expect_problem(response, 422, code)["errors"]
    return {fault.get("parameter", fault.get("pointer")): fault["detail"] for fault in faults}


def test_every_route_refuses_an_unknown_parameter_and_names_its_own(client, connect, routes):
    exempt = []
    for method, path, operation in routes:
        names = [each["name"] for each in operation["parameters"] if each.get("in") == "query"]
        if method == "GET" and not names and not path.startswith("/v1/"):
            exempt.append(path)
            continue
        detail = details(connect().request(method, f"{path}?zzz=1"), "invalid_parameter")["zzz"]
        assert detail == (f"Known: {', '.join(names)}." if names else "This route has no parameters."), path

    assert "/livez" in exempt and len(routes) - len(exempt) > 80
    for path in exempt:
        assert client.request("GET", f"{path}?zzz=1").status == client.request("GET", path).status, path


def test_every_change_refuses_an_unknown_member(client, routes):
    # An event's schema is empty, because it may be any JSON.
    changes = [(method, path) for method, path, operation in routes
               if method != "GET" and ("requestBody" not in operation or json_schema(operation))]
    for method, path in changes:
        assert "/zzz" in details(client.request(method, path, JSON, b'{"zzz":1}'), "invalid_body"), path
    assert len(changes) > 50


def probes(schema: dict, document: dict, entered=()):
    """Yields each object of a schema as its pointer, its names, and bodies that have an unknown field there."""
    if (name := schema.get("$ref", "").rpartition("/")[2]) and name not in entered:
        yield from probes(document["components"]["schemas"][name], document, (*entered, name))
    for choice in schema.get("oneOf", []):
        yield from probes(choice, document, entered)
    for pointer, names, bodies in probes(schema["items"], document, entered) if "items" in schema else ():
        yield f"/0{pointer}", names, [[body] for body in bodies]
    if not (members := schema.get("properties")):
        return

    # A reader may choose its names by a word such as `kind`, so there is a body for each word.
    words = {name: member["enum"] for name, member in members.items() if "enum" in member}
    bases = [dict(zip(words, choice)) for choice in itertools.product(*words.values())]
    yield "", set(members), [base | {"zzz": 1} for base in bases]
    for name, member in members.items():
        for pointer, names, bodies in probes(member, document, entered):
            yield f"/{name}{pointer}", names, [base | {name: body} for base in bases for body in bodies]


def test_each_reader_knows_the_names_of_its_schema(client, routes, document):
    differences = {}
    for method, path, operation in routes:
        for pointer, names, bodies in probes(json_schema(operation) or {}, document):
            answers = [client.request(method, path, JSON, json.dumps(body).encode()) for body in bodies]
            faults = [details(answer, "invalid_body").get(f"{pointer}/zzz", "") for answer in answers]
            known = {name for fault in faults if fault for name in fault.partition("Known: ")[2].split(", ")}
            # Nothing in a job's log may be refused, because a refused settlement would run the job again.
            expected = set() if "log" in pointer.split("/") else names
            differences[method, path, pointer, *sorted(names)] = known ^ expected
    assert {where[:3]: names for where, names in differences.items() if names} == {}
    assert len(differences) > 60


def test_a_purge_with_its_state_in_the_url_deletes_nothing(client):
    job = enqueue(client, queue := new_queue())
    faults = details(client.request("POST", f"/v1/queues/{queue}/purge?state=dead"), "invalid_parameter")
    assert 'Send "states" as a field of the JSON body.' in faults["state"]
    assert state(client, job) == "ready"


def test_a_retry_with_safe_in_its_body_does_not_rerun_a_completed_job(client):
    job = enqueue(client, queue := new_queue())
    settle(client, lease(client, queue)[0])
    assert "?safe=" in details(post_json(client, f"/v1/jobs/{job}/retry", {"safe": True}), "invalid_body")["/safe"]
    assert state(client, job) == "completed"


def test_a_cancellation_with_children_in_its_body_cancels_nothing(client):
    job = enqueue(client, new_queue())
    faults = details(post_json(client, f"/v1/jobs/{job}/cancel", {"children": True}), "invalid_body")
    assert "?children=" in faults["/children"]
    assert state(client, job) == "ready"


@pytest.mark.parametrize("query, name", [("by=5", "by"), ("ttl=soon", "ttl"), ("ttl=1s&t%74l=2s", "ttl")])
def test_an_increment_with_a_mistake_in_its_url_adds_nothing(client, path, query, name):
    put(client, path, b"1")
    assert list(details(post_json(client, f"{path}/increment?{query}", {"ttl": "1h"}), "invalid_parameter")) == [name]
    assert client.request("GET", path).body == b"1"


@pytest.mark.parametrize("body, status", [
    (b"", 204), (b"{}", 204), (b" { }\r\n", 204), (b"null", 422), (b"[]", 422), (b"{", 422), (b"force=1", 422)])
@pytest.mark.parametrize("content_type", ["application/json", "text/plain"])
def test_a_route_without_a_body_takes_only_an_empty_one(client, path, content_type, body, status):
    put(client, path)
    assert client.request("DELETE", path, {"Content-Type": content_type}, body).status == status
    assert client.request("GET", path).status == (404 if status == 204 else 200)


def test_all_faults_of_a_query_come_in_one_answer(client):
    faults = details(client.request("GET", "/v1/jobs?limit=0&zzz&state=gone&tag=a&tag=b&%zz=1"), "invalid_parameter")
    assert list(faults) == ["limit", "zzz", "state", "tag", "?"]
    many = "&".join(f"p{number}" for number in range(1_000))
    assert len(details(client.request("GET", f"/v1/jobs?{many}"), "invalid_parameter")) == 64 + 1


def test_a_name_may_be_percent_encoded(client):
    job = enqueue(client, queue := new_queue())
    enqueue(client, new_queue())
    assert [each["id"] for each in client.request("GET", f"/v1/jobs?qu%65ue={queue}").json()["items"]] == [job]
