"""Tribe calls the application. Every receiver here is one that the test has started on loopback."""
import email.utils
import signal
import time
from datetime import datetime

import pytest
import receiver
from cluster import tribe, write_secret
from expectations import metrics, total
from http_client import Connection
from job_client import new_queue
from job_clusters import running, status_says
from job_fixtures import pushing_node  # noqa: F401
from job_groups import wait_until_settled
from pushing import (
    KEY,
    NEXT_KEY,
    configure,
    enqueue,
    fault_of,
    job_in,
    leader_of,
    pushed,
    pushing,
)
from receiver import Receiver, Reply, send
from standardwebhooks import Webhook
from waiting import wait_until

pytestmark = pytest.mark.full

SECRET = "hunter2hunter2"


def test_a_job_is_posted_with_a_signature_of_each_key_and_the_answer_is_its_result(node):
    with Receiver(lambda _: Reply(body=b'{"sent": 1}')) as target:
        queue = configure(node, new_queue(), push={"url": target.url + "/a?b=c", "headers": {"X-Key": "k"}})["name"]
        limit = {"key": "shop", "concurrency": 1}
        job = job_in(node, enqueue(node, queue, payload={"to": "Zoë"}, limit=limit, timeout="90s"), "completed")
    (call,) = target.calls
    assert (call.method, call.target, call.headers["x-key"], job["result"]) == ("POST", "/a?b=c", "k", {"sent": 1})
    for key in (KEY, NEXT_KEY):
        body = Webhook(key).verify(call.body, call.headers)
    assert (body["id"], call.headers["webhook-id"], body["payload"]) == (job["id"], job["id"], {"to": "Zoë"})
    assert body["token"] and "expiresAt" not in body and (body["limitKey"], body["timeout"]) == ("shop", "90s")
    with Connection(node.port) as client:
        assert total(metrics(client), "tribe_push_calls_total", "completed") >= 1


@pytest.mark.parametrize("reply, state, kind", [
    (Reply(204), "completed", None), (Reply(body=b"x" * 3_000_000), "completed", None),
    (Reply(410), "dead", "http_410"), (Reply(500), "retrying", "http_500"), (Reply(404), "retrying", "http_404"),
    (Reply(0), "retrying", "no_answer"), (Reply(after=30), "retrying", "no_answer"),
    (Reply(body=b"12", missing=1), "completed", None), (Reply(503, missing=1), "retrying", "http_503"),
    (Reply(body=b"12", headers={"Connection": "close"}, missing=1), "completed", None),
    (Reply(103), "retrying", "no_answer")],
    ids=["empty", "long", "gone", "error", "not-found", "dropped", "stalled", "slow-body", "slow-error", "short-body",
         "interim"])
def test_the_answer_decides(node, reply, state, kind):
    with Receiver(lambda _: reply) as target:
        job = job_in(node, enqueue(node, pushed(node, target.url), timeout="2s"), state)
    assert [attempt.get("error", {}).get("class") for attempt in job["attempts"]] == [kind]
    assert "result" not in job


@pytest.mark.parametrize("field, seconds", [("120", 120), ("9" * 12, 86_400), ("date", 300), ("soon", 15),
                                            ("1", 15)])
def test_retry_after_counts_up_to_a_day(node, field, seconds):
    text = email.utils.formatdate(time.time() + seconds, usegmt=True) if field == "date" else field
    with Receiver(lambda _: Reply(429, headers={"Retry-After": text})) as target:
        job = job_in(node, enqueue(node, pushed(node, target.url), backoff={"jitter": 0}), "retrying")
    assert datetime.fromisoformat(job["runAt"]).timestamp() - time.time() == pytest.approx(seconds, abs=10)


def test_a_forbidden_address_is_never_dialled(node):
    with Receiver(host="127.0.0.2") as forbidden:
        for host in ("127.0.0.2", "2130706434", "0x7f.2", "[::ffff:127.0.0.2]"):
            answer = send(node, "PUT", "/v1/queues/q", {"push": {"url": f"http://{host}:{forbidden.port}"}})
            assert fault_of(answer)[0] == "/push/url" and "jobs.push.allow" in fault_of(answer)[1]
        with Receiver(lambda _: Reply(307, headers={"Location": forbidden.url})) as detour:
            job = job_in(node, enqueue(node, pushed(node, detour.url)), "retrying")
    assert "redirects are not followed" in job["attempts"][0]["error"]["message"] and forbidden.connections == 0
    assert "cluster itself" in fault_of(send(node, "PUT", "/v1/queues/q", {"push": {"url": node.url}}))[1]
    job = job_in(node, enqueue(node, pushed(node, f"http://shop.localhost:{node.port}/v1/jobs")), "retrying")
    assert job["attempts"][0]["error"]["class"] == "forbidden_address"


def test_a_name_is_checked_by_the_address_that_it_has_when_it_is_dialled():
    """libcurl resolves names under localhost to loopback by itself."""
    with pushing(jobs={"push": {"keysFile": "push.keys"}}) as cluster, Receiver() as target:
        (node,) = cluster.nodes
        job_id = enqueue(node, pushed(node, f"http://shop.localhost:{target.port}"))
        assert "jobs.push.allow" in job_in(node, job_id, "retrying")["attempts"][0]["error"]["message"]
        assert target.connections == 0
        cluster.generation, cluster.settings = 2, cluster.settings | receiver.SETTINGS
        cluster.give_settings(node)
        assert tribe("reload", "--url", node.url).returncode == 0
        send(node, "POST", f"/v1/jobs/{job_id}/retry")
        job_in(node, job_id, "completed")


@pytest.mark.parametrize("push, pointer, words", [
    ({"url": f"ftp://{SECRET}"}, "/push/url", "expected a URL"),
    ({"headers": {"X-A": f"{SECRET}\r\nX-B: 1"}}, "/push/headers/X-A", "line break"),
    ({"headers": {"X A": "1"}}, "/push/headers/X A", "name"),
    ({"headers": {"host": "a"}}, "/push/headers/host", "set by"),
    ({"headers": {"Webhook-Signature": "a"}}, "/push/headers/Webhook-Signature", "set by")])
def test_a_wrong_target_names_its_member(node, push, pointer, words):
    answer = send(node, "PUT", "/v1/queues/q", {"push": {"url": "http://127.0.0.1:9"} | push})
    assert fault_of(answer)[0] == pointer and words in fault_of(answer)[1] and SECRET not in answer.body.decode()


def test_the_secrets_of_a_target_are_never_shown_and_do_not_follow_a_new_url(node):
    with Receiver(lambda _: Reply(0)) as target:
        url = f"http://me:{SECRET}@127.0.0.1:{target.port}/{SECRET}?{SECRET}"
        queue = configure(node, new_queue(), push={"url": url, "headers": {"X-Key": SECRET}})
        assert (queue["push"], queue["concurrency"]) == ({"origin": target.url, "headers": ["X-Key"]}, 10)
        job_id = job_in(node, enqueue(node, queue["name"]), "retrying")["id"]
        paths = ["/v1/queues", f"/v1/jobs/{job_id}", "/metrics", "/v1/audit", "/v1/workers", "/v1/cluster/status"]
        shown = [send(node, "GET", path).body.decode() for path in paths] + [node.output()]
        assert not [text for text in shown if SECRET in text or KEY in text]
        configure(node, queue["name"], push={"url": target.url})
        job_in(node, enqueue(node, queue["name"]), "retrying")
    assert SECRET in str(target.calls[0]) and SECRET not in str(target.calls[-1])


def test_a_hanging_target_holds_only_its_own_slots_and_a_cancelled_call_ends(node):
    with Receiver(lambda _: Reply(after=60)) as hanging, Receiver() as quick:
        queue = pushed(node, hanging.url, concurrency=3)
        ids = [enqueue(node, queue) for _ in range(5)]
        wait_until(lambda: len(hanging.calls) == 3, "three calls hang")
        job_in(node, enqueue(node, pushed(node, quick.url)), "completed")
        assert len(hanging.calls) == 3
        send(node, "POST", f"/v1/jobs/{ids[0]}/cancel")
        wait_until(lambda: (hanging.abandoned, len(hanging.calls)) == (1, 4), "the call ends, and the next begins", 15)
        configure(node, queue, push=None)


def test_jobs_wait_while_their_breaker_is_open_and_spend_no_attempt(node):
    def answer(_):
        if len(target.calls) > 1:
            return Reply()
        assert tribe("breakers", "open", "gate", "--create", "--url", node.url).returncode == 0
        return Reply(500, after=0.3)

    with Receiver(answer) as target:
        queue = pushed(node, target.url, breaker="gate")
        first = enqueue(node, queue, maxAttempts=1, backoff={"base": "1s"})
        wait_until(lambda: target.calls, "the first call")
        job_in(node, first, "scheduled")
        (released,) = job_in(node, first, "ready")["attempts"]
        assert released["outcome"] == "released"
        assert released["error"]["message"] == "the breaker of its queue is not closed: The target answered 500."
        second = enqueue(node, queue, maxAttempts=1)
        assert send(node, "POST", f"/v1/queues/{queue}/lease", {"wait": "1s"}).json()["jobs"] == []
        assert len(target.calls) == 1
        assert tribe("breakers", "reset", "gate", "--url", node.url).returncode == 0
        assert [job_in(node, job_id, "completed")["attempt"] for job_id in (first, second)] == [1, 1]


def test_a_rate_holds_across_a_failover_and_a_lost_call_is_made_again():
    with pushing(3) as cluster, Receiver() as target, Receiver(lambda _: Reply(after=90)) as slow:
        configure(cluster.nodes[0], "mail", push={"url": slow.url}, rate={"count": 2, "per": "1s"})
        lost = enqueue(cluster.nodes[0], "mail", maxAttempts=1)
        leader = leader_of(cluster, lost)
        node = cluster.others(leader)[0]
        wait_until(lambda: slow.calls, "the first call")
        configure(node, "mail", push={"url": target.url})
        ids = [enqueue(node, "mail") for _ in range(12)]
        wait_until(lambda: len(target.calls) >= 5, "the rate is in use")
        leader.kill()
        jobs = [job_in(node, job_id, "completed", 40) for job_id in [lost, *ids]]
    starts = sorted(datetime.fromisoformat(each["startedAt"]).timestamp() for job in jobs for each in job["attempts"])
    assert min(later - earlier for earlier, later in zip(starts, starts[2:])) >= 1
    assert [attempt["outcome"] for attempt in jobs[0]["attempts"]] == ["lost", "completed"]
    assert {call.headers["webhook-id"] for call in target.calls} == {lost, *ids}


def test_a_node_that_stops_waits_for_its_calls_and_releases_those_that_hang():
    with (pushing(limits={"drainTimeout": "3s"}) as cluster,
          Receiver(lambda call: Reply(after=call.json()["payload"])) as target):
        (node,) = cluster.nodes
        queue = pushed(node, target.url)
        short, long = enqueue(node, queue, payload=1), enqueue(node, queue, payload=60)
        wait_until(lambda: len(target.calls) == 2, "both calls")
        node.process.send_signal(signal.SIGTERM)
        assert node.process.wait(20) == 0
        node.start()
        assert len(job_in(node, short, "completed")["attempts"]) == 1
        assert job_in(node, long, "leased")["attempts"][0]["outcome"] == "released"


def test_push_needs_a_key_that_only_its_owner_can_read():
    with running(1) as cluster:
        (node,) = cluster.nodes
        refused = tribe("queues", "push", "mail", "http://127.0.0.1:9", "--url", node.url)
        assert refused.returncode == 1 and "jobs.push.keysFile" in refused.stderr
        cluster.give_settings(node, generation=2, **receiver.SETTINGS)
        write_secret(node.folder / "push.keys", KEY)
        (node.folder / "push.keys").chmod(0o644)
        assert tribe("reload", "--url", node.url).returncode != 0
        write_secret(node.folder / "push.keys", SECRET)
        doctor = tribe("doctor", "--config", str(node.settings_file), "--node", node.id)
        assert doctor.returncode != 0 and "openssl rand" in doctor.stdout and SECRET not in doctor.stdout


def test_a_restore_leaves_pushes_and_schedules_paused(tmp_path):
    with Receiver() as target:
        with pushing() as production:
            (node,) = production.nodes
            assert tribe("queues", "push", "default", target.url, "--url", node.url).returncode == 0
            assert tribe("queues", "limit", "default", "--rate", "50/s", "--url", node.url).returncode == 0
            waiting = enqueue(node, "default", delay="1h", limit={"key": "k", "concurrency": 1})
            assert tribe("schedules", "set", "often", "@every 1s", "tick", "--url", node.url).returncode == 0
            assert tribe("backup", str(tmp_path / "backup"), "--url", node.url).returncode == 0
        with pushing(3) as drill:
            node, before = drill.nodes[0], len(target.calls)
            assert tribe("restore", str(tmp_path / "backup"), "--url", node.url).returncode == 0
            wait_until_settled(drill.nodes)
            send(node, "POST", f"/v1/jobs/{waiting}/retry")
            status_says(node, "tribe jobs resume")
            ticks = node.get("/v1/jobs?tag=schedule:often")["items"]
            assert node.get(f"/v1/jobs/{waiting}?wait=2500ms")["state"] == "ready"
            assert node.get("/v1/jobs?tag=schedule:often")["items"] == ticks and len(target.calls) == before
            assert node.get("/v1/queues/default")["rate"] == {"count": 50, "per": "1s"}
            assert tribe("jobs", "resume", "--url", node.url).returncode == 0
            job_in(node, waiting, "completed")
            wait_until(lambda: len(node.get("/v1/jobs?tag=schedule:often")["items"]) > len(ticks), "the next tick")
