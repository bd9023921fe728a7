"""Who may do what with jobs."""
import json

import pytest
import tokens
from expectations import expect_problem
from http_client import Connection


@pytest.fixture
def node(start_node, tmp_path):
    file = tokens.write(tmp_path / "tokens.json", [
        tokens.entry("all"), tokens.entry("reader", ["read"]), tokens.entry("worker", ["jobs"]),
        tokens.entry("operator", ["admin"]), tokens.entry("mailer", ["jobs", "admin"], queues=["mail*"]),
    ])
    return start_node(tokens=file)


def ask(node, name: str, method: str, path: str, body: dict | None = None):
    # One connection each: a refusal that comes before the body is the last answer of its connection.
    with Connection(node.port) as client:
        return client.request(method, path, tokens.bearer(name), json.dumps(body or {}).encode())


def enqueue(node, name: str, queue: str) -> str:
    answer = ask(node, name, "POST", "/v1/jobs", {"type": "a", "queue": queue})
    assert answer.status == 202, answer
    return answer.json()["id"]


def test_a_request_by_tag_stays_within_the_queues_of_its_token(node):
    for queue in ("mail", "payouts"):
        assert ask(node, "all", "POST", "/v1/jobs", {"type": "a", "queue": queue, "tags": ["t"]}).status == 202
    expect_problem(ask(node, "reader", "POST", "/v1/jobs/cancel?tag=t"), 403)
    expect_problem(ask(node, "mailer", "POST", "/v1/jobs/cancel?tag=t&queue=payouts"), 403)
    assert ask(node, "mailer", "POST", "/v1/jobs/notify?tag=t", {"name": "paid"}).json()["unfinished"] == 1
    assert [ask(node, name, "POST", "/v1/jobs/cancel?tag=t").json()["jobs"] for name in ("mailer", "all")] == [1, 1]


def test_each_role_may_do_its_own(node):
    job = enqueue(node, "worker", "mail")
    for name, method, path, status in [
        ("reader", "POST", "/v1/jobs", 403), ("operator", "POST", "/v1/jobs", 403),
        ("reader", "POST", "/v1/queues/mail/lease", 403), ("reader", "GET", f"/v1/jobs/{job}", 200),
        ("worker", "GET", f"/v1/jobs/{job}", 200), ("operator", "GET", f"/v1/jobs/{job}", 403),
        ("reader", "GET", "/v1/queues", 200), ("worker", "POST", "/v1/queues/mail/pause", 403),
        ("operator", "POST", "/v1/queues/mail/pause", 200), ("worker", "POST", "/v1/queues/mail/redrive", 200),
        ("worker", "POST", "/v1/queues/mail/purge", 403), ("reader", "POST", f"/v1/jobs/{job}/cancel", 403),
        ("worker", "POST", "/v1/cluster/jobs/begin", 403), ("worker", "POST", "/v1/cluster/jobs/recover", 403),
        ("worker", "DELETE", "/v1/queues/mail", 403), ("reader", "POST", f"/v1/jobs/{job}/children", 403),
    ]:
        assert ask(node, name, method, path).status == status, (name, method, path)


def test_a_token_that_is_bound_to_queues_has_no_others(node):
    own, other = enqueue(node, "mailer", "mail:eu"), enqueue(node, "all", "orders")
    leased = ask(node, "all", "POST", "/v1/queues/orders/lease").json()["jobs"][0]
    body = {"token": leased["token"]}
    for method, path, content in [
        ("POST", "/v1/jobs", {"type": "a", "queue": "orders"}), ("POST", "/v1/jobs", {"type": "a"}),
        ("POST", "/v1/jobs/batch", {"jobs": [{"type": "a", "queue": "mail"}, {"type": "a"}]}),
        ("POST", "/v1/queues/orders/lease", {}), ("POST", "/v1/lease", {"queues": ["mail", "orders"]}),
        ("GET", f"/v1/jobs/{other}", {}), ("POST", f"/v1/jobs/{other}/cancel", {}),
        ("POST", f"/v1/jobs/{other}/complete", body), ("GET", "/v1/queues/orders", {}),
        ("GET", "/v1/jobs?queue=orders", {}), ("POST", "/v1/queues/orders/purge", {}),
        ("POST", f"/v1/jobs/{other}/children", body | {"name": "a", "jobs": [{"type": "a"}]}),
        ("DELETE", "/v1/queues/orders", {}),
    ]:
        expect_problem(ask(node, "mailer", method, path, content), 403, "forbidden")
    listed = ask(node, "mailer", "GET", "/v1/jobs").json()["items"]
    assert [job["id"] for job in listed] == [own]
    assert [queue["name"] for queue in ask(node, "mailer", "GET", "/v1/queues").json()["items"]] == ["mail:eu"]
    settlements = [{"id": other, "outcome": "complete", **body}, {"id": "0" * 16, "outcome": "complete", **body}]
    results = ask(node, "mailer", "POST", "/v1/jobs/settle", {"settlements": settlements}).json()["results"]
    assert [result["status"] for result in results] == [403, 404]


def test_the_steps_of_another_queue_are_forbidden(node):
    path, lease = f"/v1/jobs/{enqueue(node, 'all', 'billing')}", {"token": "0" * 16, "name": "a"}
    for method, word, body in [("GET", "steps", None), ("POST", "step", lease), ("POST", "notify", {"name": "a"}),
                               ("POST", "wait", lease | {"delay": "1s"})]:
        expect_problem(ask(node, "mailer", method, f"{path}/{word}", body), 403)
    assert ask(node, "reader", "GET", f"{path}/steps").json() == {"steps": []}
