"""Mending a stuck job in place, over HTTP and on the command line. JobEditTests has the rules of the tables."""
import json
import re
import shlex
from concurrent.futures import ThreadPoolExecutor

import pytest
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, lease, look, new_queue, settle, state
from job_clusters import running, takes_jobs, wait_until_all_is_well
from job_commands import tribe
from job_fixtures import fresh_queue, single_node  # noqa: F401
from node_requests import succeed
from pushing import leader_of
from receiver import Receiver, Reply, send
from upgraded_clusters import finish, upgraded
from waiting import wait_until

FOR_GOOD = {"error": {"class": "KeyError", "message": "no currency", "detail": "line 1\nline 2"}, "retry": False}


def edit(client, job_id, **members):
    return post_json(client, f"/v1/jobs/{job_id}/edit", members)


def steps(node, job_id) -> list[tuple]:
    return [(step["name"], step.get("result")) for step in node.get(f"/v1/jobs/{job_id}/steps")["steps"]]


def waiting_booking(client, queue) -> str:
    enqueue(client, queue, "book", payload={"guest": "Ada"}, tags=["booking:7"])
    (job,) = lease(client, queue)
    for name, result in (("charge", "ch_1"), ("commission", 52), ("mail", None)):
        assert settle(client, job, "step", name=name, result=result).status == 200
    assert settle(client, job, "wait", name="cancelled", delay="7d").status == 200
    return job["id"]


def test_a_result_is_replaced_and_the_audit_list_has_no_value(node, client, queue):
    booking = waiting_booking(client, queue)
    answer = edit(client, booking, step="commission", result=520, **{"if": 0}).json()
    assert answer == {"id": booking, "edits": 1, "old": {"step": "commission", "result": 52}}
    expect_problem(edit(client, booking, step="commission", result=1, **{"if": 0}), 409, "conflict")
    assert edit(client, booking, step="charge", result=None).status == 200
    assert steps(node, booking) == [("charge", None), ("commission", 520), ("mail", None), ("cancelled", None)]
    shown = look(client, booking)
    assert (shown["state"], shown["edits"]) == ("scheduled", 2)
    assert shown["waitsFor"] == {"kind": "step", "name": "cancelled"}
    changes = [item["value"] for item in node.get("/v1/audit")["items"] if item["key"] == f"jobs/{booking}"]
    assert changes == [{"edited": "step", "step": "charge"}, {"edited": "step", "step": "commission"}]


@pytest.mark.parametrize("body, status", [
    ({}, 422), ({"result": 1}, 422), ({"payload": 1, "step": "charge"}, 422), ({"payload": 1, "type": "other"}, 422),
    ({"step": "charge", "reslut": 1}, 422), ({"step": "cancelled", "result": 1}, 422), ({"step": "typo"}, 404),
    ({"step": "charge", "result": "x" * (1 << 20)}, 422), ({"payload": "x" * (1 << 20)}, 413),
    ({"payload": 1, "if": None}, 422)], ids=range(10))
def test_a_bad_edit_changes_nothing(node, client, queue, body, status):
    booking = waiting_booking(client, queue)
    before = look(client, booking), steps(node, booking)
    expect_problem(edit(client, booking, **body), status)
    assert (look(client, booking), steps(node, booking)) == before


def test_an_edit_that_races_with_a_lease_is_refused_or_seen_by_that_run(node):
    def race(_):
        queue = new_queue()
        job_id = send(node, "POST", "/v1/jobs", {"type": "t", "queue": queue, "payload": "old"}).json()["id"]
        requests = [(f"/v1/jobs/{job_id}/edit", {"payload": "new"}), (f"/v1/queues/{queue}/lease", {})]
        with ThreadPoolExecutor(2) as pool:
            edited, leased = pool.map(lambda request: send(node, "POST", *request), requests)
        return edited.status, leased.json()["jobs"][0]["payload"]
    assert set(map(race, range(50))) <= {(200, "new"), (409, "old")}


def test_one_pipe_repairs_a_thousand_jobs_and_its_output_undoes_that(node, client, queue):
    def listed() -> list[str]:
        return tribe(node, "jobs", "list", "--queue", queue, "--limit", "1000", "--json").stdout.splitlines()

    jobs = [{"type": "pay", "queue": queue, "payload": {"n": 2**63 + n, "text": "</script>"}} for n in range(1_000)]
    assert client.request("POST", "/v1/jobs/batch", {}, json.dumps({"jobs": jobs}, indent=1).encode()).status == 202
    before = list(map(json.loads, listed()))
    lines = [json.dumps({"id": job["id"], "payload": job["payload"] | {"currency": "EUR"}}) for job in before]
    edited = tribe(node, "jobs", "edit", "-", text="\ufeff" + "\r\n".join(lines) + "\r\n\r\n")
    assert (edited.returncode, edited.stderr) == (0, "")
    assert [json.loads(line)["payload"] for line in listed()] == [json.loads(line)["payload"] for line in lines]

    assert tribe(node, "jobs", "edit", "-", text=edited.stdout).returncode == 0
    assert [json.loads(line)["payload"] for line in listed()] == [job["payload"] for job in before]


def test_the_output_puts_a_forgotten_step_back_in_its_place(node, client, queue):
    booking = waiting_booking(client, queue)
    before = steps(node, booking)
    undo = tribe(node, "jobs", "edit", booking, "--step", "commission").stdout
    undo += tribe(node, "jobs", "edit", booking, "--step", "charge", "--result", "-5").stdout
    assert steps(node, booking) == [("charge", -5), *before[2:]]
    assert tribe(node, "jobs", "edit", "-", text=undo).returncode == 0 and steps(node, booking) == before


@pytest.mark.parametrize("line, words", [
    ("{", "line 2 is not valid JSON"), ('{"payload":1}', 'line 2 has no "id"'), ('{"id":"1"}', "needs either"),
    ('{"id":"1","step":"a","reslut":1}', 'unknown field "reslut"')])
def test_a_bad_line_stops_the_pipe_before_any_edit(node, client, queue, line, words):
    job_id = enqueue(client, queue, payload=1)
    refused = tribe(node, "jobs", "edit", "-", text=json.dumps({"id": job_id, "payload": 2}) + "\n" + line)
    assert refused.returncode == 2 and words in refused.stderr and look(client, job_id)["payload"] == 1


def test_a_refused_job_is_named_and_the_others_are_edited(node, client, queue):
    ids = [enqueue(client, queue, payload=n) for n in range(3)]
    lease(client, queue)
    done = tribe(node, "jobs", "edit", "-", text="".join(json.dumps({"id": id, "payload": 9}) + "\n" for id in ids))
    assert done.returncode == 1 and f"(job {ids[0]})" in done.stderr and len(done.stdout.splitlines()) == 3
    assert [look(client, id)["payload"] for id in ids] == [0, 9, 9]


def test_a_lost_answer_loses_no_old_value_and_the_jobs_that_are_left_are_named():
    def answer(call):
        return Reply(0) if call.method == "POST" else Reply(body=b'{"payload":{"n":\n7}}')

    with Receiver(answer) as node:
        done = tribe(node, "jobs", "edit", "-", text='{"id":"a","payload":1}\n{"id":"b","payload":1}')
    assert (done.returncode, json.loads(done.stdout)) == (3, {"id": "a", "payload": {"n": 7}})
    assert "the edit may have been made (job a; not tried: b)" in done.stderr


def test_a_follow_up_takes_its_inner_payload_or_the_whole_but_no_change_around_it(client, queue):
    enqueue(client, queue, onComplete={"type": "pay", "payload": {"order": 1}})
    assert settle(client, lease(client, queue)[0], result=["é" * 10_000, 1.0]).status == 200
    (listed,) = client.request("GET", f"/v1/jobs?queue={queue}&type=pay&with=payload").json()["items"]
    job_id, whole = listed["id"], listed["payload"] | {"payload": "x" * ((1 << 20) - 2)}
    assert edit(client, job_id, payload=whole).status == 200

    undo = edit(client, job_id, payload={"order": 2}).json()["old"]
    assert look(client, job_id)["payload"] == whole | {"payload": {"order": 2}}
    for wrong in (whole | {"currency": "EUR"}, whole | {"parent": whole["parent"] | {"result": 1}}):
        assert ".payload.payload" in expect_problem(edit(client, job_id, payload=wrong), 422)["detail"]
    respelled = json.dumps(undo, ensure_ascii=False).replace("1.0", "1").encode()
    assert client.request("POST", f"/v1/jobs/{job_id}/edit", {}, respelled).status == 200
    assert look(client, job_id)["payload"] == whole


def test_a_waiting_job_reruns_from_a_step_without_a_cancellation(node, client, queue):
    booking = waiting_booking(client, queue)
    refused = tribe(node, "jobs", "retry", "--from", "typo", booking)
    assert refused.stderr.startswith("tribe: --from: the job has no such step")
    assert state(client, booking) == "scheduled"
    assert tribe(node, "jobs", "retry", "--from", "commission", booking).returncode == 0
    assert steps(node, booking) == [("charge", "ch_1")] and state(client, booking) == "ready"


def test_the_commands_say_what_holds_a_sequence_up(node, client, queue):
    first, second = (enqueue(client, queue, "apply", sequence="order:7", tags=["a", "b"]) for _ in range(2))
    for _ in range(2):
        assert settle(client, lease(client, queue)[0], "fail", error=FOR_GOOD["error"], retryIn="0s").status == 200
        wait_until(lambda: state(client, first) == "ready", "its next attempt")
    assert settle(client, lease(client, queue)[0], "fail", **FOR_GOOD).status == 200

    (line,) = [line for line in tribe(node, "queues", "sequences").stdout.splitlines() if queue in line]
    assert "order:7" in line and f"{first} (apply, dead)" in line and "KeyError: no currency" in line
    assert f"behind job {first} in the sequence order:7" in tribe(node, "jobs", "list", "--queue", queue).stdout
    shown = tribe(node, "jobs", "show", second).stdout
    assert f"{first} (apply, dead)" in shown and "a, b" in shown
    assert tribe(node, "jobs", "show", first).stdout.count("line 2") == 1


def test_a_release_says_why_and_unserved_types_are_named(node, client, queue):
    job_id = enqueue(client, queue, "mail")
    enqueue(client, queue, "mial")
    (job,) = lease(client, queue, types=["mail"], worker="web-1")
    assert settle(client, job, "release", retryIn="1m", reason="the breaker postmark is open").status == 200
    assert look(client, job_id)["waitsFor"] == {"kind": "release", "name": "the breaker postmark is open"}
    assert "the breaker postmark is open, due in" in tribe(node, "jobs", "list", "--queue", queue).stdout

    with Connection(node.port) as other:
        lease(other, queue, types=["sms"], worker="web-1")
    (worker,) = [worker for worker in node.get("/v1/workers")["items"] if worker["name"] == "web-1"]
    assert worker["types"] == {queue: ["mail", "sms"]}
    wait_until(lambda: "no worker asks for jobs of type mial" in tribe(node, "queues").stdout, "the type is named", 15)


def test_an_edit_outlasts_a_failover_a_backup_and_a_restore(tmp_path):
    with running(jobPartitions=1) as cluster, running(1, jobPartitions=1) as target:
        with Connection(cluster["n1"].port) as client:
            booking = waiting_booking(client, "bookings")
            assert edit(client, booking, step="commission", result=520).status == 200
            assert edit(client, booking, payload={"guest": "Bob"}).status == 200
        leader = leader_of(cluster, booking)
        survivor, _ = cluster.others(leader)
        leader.kill()
        wait_until(lambda: takes_jobs(survivor), "a new leader", 30)
        succeed(survivor, "backup", tmp_path / "shop.backup")
        succeed(target["n1"], "restore", tmp_path / "shop.backup")
        for node in (survivor, target["n1"]):
            shown = node.get(f"/v1/jobs/{booking}")
            assert (shown["payload"], shown["edits"]) == ({"guest": "Bob"}, 2)
            assert steps(node, booking)[1] == ("commission", 520)


def test_before_the_finish_an_edit_waits_and_a_release_keeps_its_reason():
    with upgraded(1) as cluster, Connection(cluster["n1"].port) as client:
        wait_until_all_is_well(cluster["n1"])
        booking = waiting_booking(client, "bookings")
        expect_problem(edit(client, booking, payload=1), 503, "upgrade_pending")
        expect_problem(post_json(client, f"/v1/jobs/{booking}/retry", {"from": "mail"}), 503, "upgrade_pending")
        expect_problem(post_json(client, "/v1/jobs/cancel?queue=bookings&tag=booking:7&once=k", {}), 503)
        mail = enqueue(client, "mail")
        assert settle(client, lease(client, "mail")[0], "release", retryIn="1m", reason="open").status == 200
        assert look(client, mail)["attempts"][0]["error"]["message"] == "open"

        finish(cluster["n1"])
        wait_until(lambda: edit(client, booking, payload=1).status == 200, "the tables are raised")


def test_a_worker_at_any_node_serves_its_types():
    with running() as cluster, Connection(cluster["n1"].port) as client, Connection(cluster["n2"].port) as worker:
        enqueue(client, "q", "mial")
        lease(worker, "q", types=["mail"])
        enqueue(client, "q", "mail")
        enqueue(client, "q", "sms")
        found = wait_until(lambda: "sms" in (types := cluster["n3"].get("/v1/queues/q/unserved")["types"]) and types,
                           "the last job has waited", 15)
        assert found == ["mial", "sms"]


def test_an_alerts_remedy_is_a_command_that_finds_the_job():
    with running(1) as cluster, Connection(cluster["n1"].port) as client:
        node, queue = cluster["n1"], "the shop's"
        first, _ = (enqueue(client, queue, sequence="order:7") for _ in range(2))
        (job,) = post_json(client, "/v1/lease", {"queues": [queue]}).json()["jobs"]
        assert settle(client, job, "fail", **FOR_GOOD).status == 200

        def commands():
            status = " ".join(tribe(node, "status").stdout.split())
            return re.findall(r"`tribe (queues sequences[^`]*)`", status)
        (command,) = wait_until(commands, "sequence-stuck has fired", 60, interval=1)
        assert first in tribe(node, *shlex.split(command)).stdout


def test_a_job_that_the_token_may_not_use_is_named_and_the_others_are_edited():
    def answer(call):
        if "/a" in call.target:
            return Reply(403, b'{"code":"forbidden","detail":"The token is not bound to the queue."}')
        return Reply(body=b'{"payload":7,"old":{"payload":7}}')

    with Receiver(answer) as node:
        done = tribe(node, "jobs", "edit", "-", text='{"id":"a","payload":1}\n{"id":"b","payload":1}')
    assert (done.returncode, json.loads(done.stdout)) == (4, {"id": "b", "payload": 7}) and "(job a)" in done.stderr
