"""Circuit breakers: one verdict for the whole cluster, whichever node is asked."""
import json
import threading
import time

import pytest
from cluster import Cluster
from event_stream import EventStream
from http_client import Connection, Response
from waiting import wait_until

FAILED = {"outcome": "failure", "duration": "45ms", "class": "TimeoutError"}
SUCCEEDED = {"outcome": "success", "duration": "45ms"}


@pytest.fixture(scope="module")
def cluster():
    cluster = Cluster(3, settings={"loops": 2, "cache": {"memory": "64MiB"}})
    try:
        yield cluster.start()
    finally:
        cluster.end()


def ask(node, method: str, path: str, body: dict | None = None, headers: dict[str, str] | None = None) -> Response:
    with Connection(node.port) as client:
        return client.request(method, path, headers, None if body is None else json.dumps(body).encode())


def post(node, path: str, body: dict | None = None, **headers: str) -> dict:
    response = ask(node, "POST", f"/v1/breakers/{path}", body, headers)
    assert response.status == 200, response.json()
    return response.json()


def put(node, name: str, **settings) -> dict:
    response = ask(node, "PUT", f"/v1/breakers/{name}", settings)
    assert response.status == 200, response.json()
    return response.json()


def report(node, name: str, *calls: dict, caller: str = "test") -> dict:
    return post(node, f"{name}/report", {"reports": calls}, **{"X-Tribe-Client": caller})


def states(nodes, name: str) -> list[str]:
    return [post(node, f"{name}/acquire")["state"] for node in nodes]


def is_everywhere(nodes, name: str, state: str):
    return lambda: states(nodes, name) == [state] * len(nodes)


def trip(cluster, name: str):
    report(cluster.nodes[0], name, *[FAILED] * 20)
    wait_until(is_everywhere(cluster.running(), name, "open"), "the breaker is open everywhere")


def test_failures_spread_thinly_over_the_nodes_open_the_breaker_at_each(cluster):
    for node in cluster.nodes:
        report(node, "thin", *[FAILED] * 7, caller=node.id)
    wait_until(is_everywhere(cluster.nodes, "thin", "open"), "the breaker is open everywhere")
    refused = post(cluster.nodes[2], "thin/acquire")
    assert refused["allow"] is False and refused["retryAfter"].endswith("s")


def test_callers_of_all_nodes_get_exactly_as_many_probes_as_there_are(cluster):
    put(cluster.nodes[1], "probed", openFor="500ms")
    report(cluster.nodes[0], "probed", *[FAILED] * 20)
    tokens = []

    def call(node):
        with Connection(node.port) as client:
            # Each caller keeps asking for a while after the last probe is out.
            late_calls, end = 0, time.monotonic() + 30
            while late_calls < 200 and time.monotonic() < end:
                late_calls += len(tokens) >= 3
                answer = client.request("POST", "/v1/breakers/probed/acquire").json()
                if answer["allow"] and answer["state"] != "closed":
                    tokens.append(answer["token"])

    callers = [threading.Thread(target=call, args=[node]) for node in cluster.nodes for _ in range(4)]
    for caller in callers:
        caller.start()
    for caller in callers:
        caller.join()
    assert len(tokens) == 3 and len(set(tokens)) == 3
    # Any node takes the report.
    for node, token in zip(cluster.nodes, tokens):
        report(node, "probed", {**SUCCEEDED, "token": token})
    wait_until(is_everywhere(cluster.nodes, "probed", "closed"), "the breaker is closed everywhere")


def test_operators_decide_above_the_breaker_and_every_node_obeys_at_once(cluster):
    first, *others = cluster.nodes
    assert post(first, "ruled/open?create", {"reason": "repairs", "for": "1h"})["override"]["reason"] == "repairs"
    assert states(cluster.nodes, "ruled") == ["forced_open"] * 3
    post(others[0], "ruled/disable")
    assert states(cluster.nodes, "ruled") == ["disabled"] * 3
    post(others[1], "ruled/observe", {})
    report(first, "ruled", *[FAILED] * 30)
    assert states(cluster.nodes, "ruled") == ["observe"] * 3
    post(first, "ruled/close")
    assert states(cluster.nodes, "ruled") == ["closed"] * 3


def test_a_reset_closes_one_breaker_or_all(cluster):
    trip(cluster, "reset-1")
    trip(cluster, "reset-2")
    path = "/api/admin/circuit-breakers"
    shown = ask(cluster.nodes[2], "GET", path).json()
    assert shown["reset-1"]["state"] == "OPEN" and shown["reset-1"]["failures"] == 20
    ask(cluster.nodes[1], "POST", path, {"action": "reset", "name": "reset-1"})
    assert states(cluster.nodes, "reset-1") == ["closed"] * 3
    assert states(cluster.nodes, "reset-2") == ["open"] * 3
    assert ask(cluster.nodes[0], "POST", path, {"action": "reset"}).json()["reset-2"]["state"] == "CLOSED"
    assert states(cluster.nodes, "reset-2") == ["closed"] * 3


def test_settings_of_the_longest_prefix_hold(cluster):
    put(cluster.nodes[0], "pay.*", minimumCalls=2)
    put(cluster.nodes[0], "pay.card.*", minimumCalls=4, fallback={"card": None})
    post(cluster.nodes[1], "pay.card.visa/acquire")
    # A new breaker gets its settings from the node's first loop, just after its first use.
    wait_until(lambda: ask(cluster.nodes[1], "GET", "/v1/breakers/pay.card.visa").json().get("settings", {})
               .get("minimumCalls") == 4, "the settings of pay.card.*")
    report(cluster.nodes[1], "pay.card.visa", *[FAILED] * 4)
    wait_until(is_everywhere(cluster.nodes, "pay.card.visa", "open"), "the breaker is open everywhere")
    assert post(cluster.nodes[2], "pay.card.visa/acquire")["fallback"] == {"card": None}


def test_a_stream_begins_with_all_breakers_and_tells_each_change(cluster):
    post(cluster.nodes[2], "told/acquire")
    with EventStream(cluster.nodes[2].port, "/v1/breakers/stream") as stream:
        first = stream.next_event()
        assert first.name == "reset" and {"name": "told", "state": "closed"} in first.data["breakers"]
        report(cluster.nodes[0], "told", *[FAILED] * 20)
        event = stream.next_event()
        assert event.name == "breaker" and event.data["name"] == "told" and event.data["state"] == "open"


def test_lists_go_on_where_a_page_ended_and_refuse_forged_cursors(cluster):
    node = cluster.nodes[0]
    for number in range(5):
        post(node, f"listed-{number}/acquire")
    names, cursor = [], ""
    while cursor is not None:
        page = ask(node, "GET", f"/v1/breakers?limit=2{cursor and '&cursor=' + cursor}").json()
        names += [item["name"] for item in page["items"]]
        cursor = page["next"]
    assert names == sorted(set(names)) and {f"listed-{number}" for number in range(5)} <= set(names)
    assert ask(node, "GET", "/v1/breakers?cursor=00ff").status == 400


def test_bad_input_is_answered_with_all_that_is_wrong(cluster):
    node = cluster.nodes[0]
    settings = {"window": "1h", "failureRate": 2, "probes": 1, "successesToClose": 2, "fallBack": 1}
    answer = ask(node, "PUT", "/v1/breakers/bad", settings)
    pointers = {error["pointer"] for error in answer.json()["errors"]}
    assert answer.status == 422 and pointers == {f"/{name}" for name in settings if name != "probes"}
    answer = ask(node, "POST", "/v1/breakers/bad/report", {"reports": [{"outcome": "bad", "token": "?", "more": 1}]})
    assert answer.status == 422 and len(answer.json()["errors"]) == 3
    assert ask(node, "POST", "/v1/breakers/bad/reset", {"for": "1m"}).status == 422
    assert ask(node, "POST", "/v1/breakers/a*b/acquire").status == 422
    assert ask(node, "POST", "/v1/breakers/bad/call", {}).status == 404


def test_a_breaker_stays_open_and_recovers_when_its_owner_is_killed(start_cluster):
    cluster = start_cluster(settings={"loops": 1, "cache": {"memory": "64MiB"}})
    # One of them is decided by each node, as good as surely.
    names = [f"owned-{number}" for number in range(12)]
    for name in names:
        report(cluster.nodes[0], name, *[FAILED] * 20)
    for name in names:
        wait_until(is_everywhere(cluster.nodes, name, "open"), "the breaker is open everywhere")
    cluster.nodes[2].kill()
    left = cluster.nodes[:2]
    assert all(not post(node, f"{name}/acquire")["allow"] for name in names for node in left)

    def recovers(name: str) -> bool:
        answer = post(left[0], f"{name}/acquire")
        if answer["allow"] and answer["state"] != "closed":
            report(left[1], name, {**SUCCEEDED, "token": answer["token"]})
        return answer["state"] == "closed"

    for name in names:
        wait_until(lambda name=name: recovers(name), f"{name} is closed", 60, 0.05)


def test_settings_and_overrides_survive_a_restart_of_all_nodes(start_cluster):
    cluster = start_cluster(settings={"loops": 1, "cache": {"memory": "64MiB"}})
    put(cluster.nodes[0], "kept", minimumCalls=7)
    post(cluster.nodes[1], "kept/open", {"reason": "the provider moves"})
    for node in cluster.nodes:
        node.stop()
    for node in cluster.nodes:
        node.start()
    for node in cluster.nodes:
        shown = ask(node, "GET", "/v1/breakers/kept").json()
        assert shown["state"] == "forced_open" and shown["settings"]["minimumCalls"] == 7


def test_an_ignored_status_passes_a_probe(cluster):
    node = cluster.nodes[0]
    put(node, "lookups", openFor="500ms")
    report(node, "lookups", *[FAILED] * 20)
    probes = []

    def is_closed_by_probes() -> bool:
        answer = post(node, "lookups/acquire")
        if answer["allow"] and answer["state"] != "closed":
            probes.append(report(node, "lookups", FAILED | {"status": 404, "token": answer["token"]}))
        return len(probes) >= 3 and answer["state"] == "closed"

    wait_until(is_closed_by_probes, "answers of 404 close the breaker", 30)
