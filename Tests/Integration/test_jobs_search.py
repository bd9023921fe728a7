"""Searching payloads and errors, last errors and run times, over HTTP and on the command line."""
import json
import re
from urllib.parse import urlencode

import pytest
import tokens
from cluster import tribe
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, lease, new_queue, settle

pytestmark = pytest.mark.clustered


def get(client: Connection, path: str = "/v1/jobs", **query) -> dict:
    answer = client.request("GET", f"{path}?{urlencode(query)}")
    assert answer.status == 200, answer
    return answer.json()


def pages(client: Connection, **query) -> list[list[str]]:
    found, cursor = [], {}
    while True:
        page = get(client, **query, **cursor)
        assert "missing" not in page
        found.append([job["id"] for job in page["items"]])
        if page["next"] is None:
            return found
        cursor = {"cursor": page["next"]}


def bury(client: Connection, queue: str, error: dict, **members) -> str:
    job = enqueue(client, queue, **members)
    assert settle(client, lease(client, queue)[0], "fail", error=error, retry=False).status == 200
    return job


def test_a_search_finds_every_match_of_all_queues_once(client):
    word, queues = new_queue(), [new_queue() for _ in range(6)]
    jobs = [{"type": "mail", "queue": queues[number % 6], "payload": f"Jürgen {word}" if number % 7 == 0 else word}
            for number in range(140)]
    results = post_json(client, "/v1/jobs/batch", {"jobs": jobs}).json()["results"]
    expected = sorted((result["id"] for result in results[::7]), reverse=True)
    for limit in (3, 100):
        assert [job for page in pages(client, search=f"jürgen {word.upper()}", limit=limit) for job in page] == expected


def test_a_page_reads_only_so_many_bytes(client):
    queue = new_queue()
    wanted = enqueue(client, queue, payload="needle")
    for _ in range(4):
        enqueue(client, queue, payload="x" * 600_000)
    assert pages(client, queue=queue, search="needle") == [[], [], [wanted]]


def test_errors_are_searched_and_the_last_is_listed_on_request(client):
    queue = new_queue()
    dead = bury(client, queue, {"class": "Bounce", "message": "no such mailbox", "detail": "at smtp.js:7"})
    enqueue(client, queue)
    shown = {"class": "Bounce", "message": "no such mailbox"}
    assert [(job["id"], job["lastError"]) for job in get(client, queue=queue, search="SMTP.js")["items"]] == [
        (dead, shown)]
    assert [job["lastError"] for job in get(client, queue=queue, **{"with": "lastError"})["items"]] == [None, shown]
    assert ["lastError" in job for job in get(client, queue=queue)["items"]] == [False, False]


def test_bad_searches_and_foreign_cursors_are_refused(client):
    queue = new_queue()
    for _ in range(2):
        enqueue(client, queue, payload="ab")
    for query in ("search=", "search=" + "x" * 513, "search=%ff", "with=payload,steps"):
        answer = client.request("GET", f"/v1/jobs?{query}")
        assert answer.status == 422 and answer.json()["errors"][0]["parameter"] == query.split("=")[0], query
    cursor = get(client, queue=queue, search="a", limit=1)["next"]
    for other in ("&search=b", ""):
        answer = client.request("GET", f"/v1/jobs?queue={queue}&cursor={cursor}{other}")
        assert answer.json()["detail"] == "This cursor belongs to another cluster or another search."


def test_run_times_count_completed_jobs_by_type(client):
    queue = new_queue()
    for name in ("mail", "report", "mail", "unfinished"):
        enqueue(client, queue, name)
    for job in lease(client, queue, max=3):
        settle(client, job)
    times = client.request("GET", f"/v1/queues/{queue}/times").json()["items"]
    assert [(row["type"], row["count"]) for row in times] == [("mail", 2), ("report", 1)]
    assert times[1]["median"] == times[1]["p95"] == times[1]["longest"]
    expect_problem(client.request("GET", f"/v1/queues/{new_queue()}/times"), 404, "not_found")


def test_the_command_line_searches_and_knows_failed_as_dead(node, client):
    queue, url = new_queue(), f"http://127.0.0.1:{node.port}"
    dead = bury(client, queue, {"class": "Bounce", "message": "no such\nmailbox \x1b[2J"}, payload="ann@example.com")
    enqueue(client, queue, payload="bob@example.com")
    for words in (["--state", "failed"], ["--state", "dead"], ["--search", "Ann@"]):
        head, row = tribe("jobs", "list", "--queue", queue, *words, "--url", url).stdout.splitlines()
        assert head.endswith("LAST ERROR") and row.startswith(dead) and row.endswith("Bounce: no such mailbox ?[2J")
    listed = tribe("jobs", "list", "--queue", queue, "--state", "failed", "--json", "--url", url)
    assert json.loads(listed.stdout)["state"] == "dead"
    assert tribe("queues", "purge", queue, "--state", "failed", "--yes", "--url", url).stdout == "1 job deleted\n"


def test_the_command_line_writes_durations_for_people(node, client, key):
    assert client.request("PUT", f"/v1/cache/{key}?ttl=90m", body=b"x").status < 300
    listed = tribe("cache", "scan", "--prefix", key, "--url", f"http://127.0.0.1:{node.port}").stdout
    assert re.fullmatch(rf"{key}\t\d+\t1h \d+m\n", listed), listed


def test_a_token_for_some_queues_learns_nothing_of_others(start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens", [tokens.entry("mailer", ["jobs"], queues=["mail*"])]))
    for path, status in [("jobs?search=a", 403), ("jobs?search=a&queue=billing", 403), ("queues/billing/times", 403),
                         ("jobs?search=a&queue=mail", 200), ("jobs?with=lastError", 200)]:
        with Connection(node.port) as client:
            assert client.request("GET", f"/v1/{path}", tokens.bearer("mailer")).status == status, path
