"""Schedules, limits and follow-ups over HTTP."""
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest
import tokens
from cluster import tribe
from job_client import new_queue
from job_clusters import planned, running, status_says
from job_groups import wait_until_settled
from pushing import configure, enqueue, fault_of, job_in, leader_of
from receiver import send
from waiting import wait_until

JOB = {"type": "t"}


@pytest.fixture(scope="module")
def node():
    with running(3) as cluster:
        yield cluster.nodes[1]


def put(node, queue: str, name: str, cron: str, **members):
    return send(node, "PUT", f"/v1/queues/{queue}/schedules/{name}", {"cron": cron, "job": JOB} | members)


def history(node, name: str) -> list[dict]:
    return node.get(f"/v1/jobs?tag=schedule:{name}&limit=1000")["items"][::-1]


def lease(node, queue: str, **members) -> list[dict]:
    return send(node, "POST", f"/v1/queues/{queue}/lease", {"max": 100, **members}).json()["jobs"]


def complete(node, job: dict, **members):
    assert send(node, "POST", f"/v1/jobs/{job['id']}/complete", {"token": job["token"], **members}).status == 200


def test_a_schedule_is_set_read_run_paused_and_deleted(node):
    path = "/v1/queues/reports/schedules/night%20ly"
    made = put(node, "reports", "night%20ly", "0 3 * * *", timeZone="Europe/Brussels").json()
    times = [datetime.fromisoformat(text).astimezone(ZoneInfo("Europe/Brussels")) for text in made["next"]]
    assert [(time.hour, (time.date() - times[0].date()).days) for time in times] == [(3, day) for day in range(5)]
    assert (made["id"], made["last"], node.get(path)) == ("night ly", None, made)
    job = node.get("/v1/jobs/" + send(node, "POST", path + "/run").json()["id"])
    assert (job["queue"], job["tags"]) == ("reports", ["schedule:night ly"])
    assert send(node, "POST", path + "/pause").json()["next"] == []
    assert put(node, "reports", "night%20ly", "0 3 * * *").json()["paused"] is True
    assert [send(node, method, path).status for method in ("DELETE", "DELETE", "GET")] == [204, 404, 404]


@pytest.mark.parametrize("members, pointer, words", [
    ({"cron": "0 25 * * *"}, "/cron", "position 3"), ({"cron": "0 0 31 2 *"}, "/cron", "such a day"),
    ({"timeZone": "Europe/Brussel"}, "/timeZone", "Europe/Brussels"),
    ({"timeZone": "../../etc/passwd"}, "/timeZone", "unknown"),
    ({"job": JOB | {"queue": "other"}}, "/job/queue", "leave it out"),
    ({"job": JOB | {"payload": "x" * 70_000}}, "/job/payload", "64KiB"),
    ({"job": JOB | {"onDead": JOB | {"onDead": JOB}}}, "/job/onDead/onDead", "cannot have follow-ups"),
    ({"job": JOB | {"limit": {"key": "k"}}}, "/job/limit/key", "concurrency, rate or both")])
def test_bad_input_names_the_member_and_the_cure(node, members, pointer, words):
    place, detail = fault_of(put(node, "q", "bad", **{"cron": "@daily"} | members))
    assert place == pointer and words in detail


def test_the_command_lists_all_pages_and_tells_the_next_times(node):
    names = sorted(f"many-{number}" for number in range(130))
    for number, name in enumerate(names):
        assert put(node, f"q{number % 7}", name, "0 0 29 2 *").status == 200
    rows = [line.split() for line in tribe("schedules", "--url", node.url).stdout.splitlines()]
    assert [row[0] for row in rows if row[0].startswith("many-")] == names
    year = datetime.now(UTC).year
    assert tribe("schedules", "next", "@yearly", "--url", node.url).stdout.splitlines() == [
        f"{year + number}-01-01 00:00:00 UTC" for number in range(1, 6)]
    refused = tribe("schedules", "next", "* * * * mun", "--url", node.url)
    assert refused.returncode == 1 and "position 9" in refused.stderr


def test_each_tick_gets_one_job_while_leaders_are_killed():
    with running(3) as cluster:
        assert put(cluster.nodes[0], "ticks", "often", "@every 1s").status == 200
        for _ in range(3):
            seen = len(history(cluster.nodes[0], "often"))
            jobs = wait_until(lambda seen=seen: history(cluster.nodes[0], "often")[seen + 1:], "two more ticks")
            leader = leader_of(cluster, jobs[0]["id"])
            leader.kill()
            assert put(cluster.running()[0], "ticks", "often", "@every 1s").status == 200
            leader.start()
            wait_until_settled(cluster.nodes)
        ticks = [datetime.fromisoformat(job["tags"][1][5:]).timestamp() for job in history(cluster.nodes[0], "often")]
    assert len(ticks) >= 6 and ticks == [ticks[0] + second for second in range(len(ticks))]


def test_a_leader_that_lacks_a_zone_says_so(tmp_path):
    with running(1) as cluster:
        (node,) = cluster.nodes
        assert put(node, "q", "s", "@daily", timeZone="Asia/Tokyo").status == 200
        node.kill()
        node.prefix = ("env", f"TZDIR={tmp_path}")
        node.start()
        status_says(node, "lacks the time zone Asia/Tokyo")


def test_a_new_cluster_takes_schedules_while_a_node_is_missing():
    with planned(3) as cluster:
        first, second, third = cluster.nodes
        first.start(), second.start()
        wait_until(lambda: tribe("jobs", "begin", "--without", third.id, "--url", first.url).returncode == 0,
                   "jobs begin")
        enqueue(first, "q")
        assert put(first, "q", "s", "@daily").status == 200
        assert len(second.get("/v1/schedules")["items"]) == 1


def test_a_waiting_worker_gets_the_next_job_of_a_key_when_its_slot_is_free(node):
    queue, limit = new_queue(), {"key": "shop-1", "concurrency": 1}
    first, second = enqueue(node, queue, limit=limit), enqueue(node, queue, limit=limit)
    (job,) = lease(node, queue)
    assert job["id"] == first and job_in(node, second, "held")["limit"] == limit
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(lease, node, queue, wait="15s")
        complete(node, job)
        assert [job["id"] for job in waiting.result()] == [second]


def test_rules_are_changed_one_by_one_and_null_removes_one(node):
    queue = new_queue()
    configure(node, queue, concurrency=2, rate={"count": 3, "per": "2s"}, retention={"count": 9})
    changed = configure(node, queue, concurrency=None)
    assert "concurrency" not in changed and (changed["rate"]["count"], changed["retention"]["count"]) == (3, 9)
    for _ in range(4):
        enqueue(node, queue)
    assert [len(lease(node, queue)), len(lease(node, queue, wait="15s"))] == [3, 1]


def test_a_follow_up_gets_the_result_of_its_parent(node):
    queue = new_queue()
    parent = enqueue(node, queue, onComplete={"type": "next", "payload": 1}, onDead={"type": "mourn"})
    complete(node, lease(node, queue)[0], result={"ok": True})
    (job,) = lease(node, queue)
    assert (job["type"], job["tags"]) == ("next", [f"parent:{parent}"])
    assert job["payload"] == {
        "payload": 1, "parent": {"id": parent, "state": "completed", "attempt": 1, "result": {"ok": True}}}


def test_a_token_reaches_only_the_schedules_of_its_queues(start_node, tmp_path):
    entries = [tokens.entry("all"), tokens.entry("mail", ["jobs"], queues=["mail"]), tokens.entry("viewer", ["read"])]
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", entries))

    def ask(name: str, method: str, path: str, body=None):
        return send(node, method, path, body, **tokens.bearer(name))

    body = {"cron": "@daily", "job": JOB}
    assert [ask(name, "PUT", f"/v1/queues/{queue}/schedules/s", body).status for name, queue in [
        ("all", "other"), ("mail", "mail"), ("mail", "other"), ("viewer", "mail")]] == [200, 200, 403, 403]
    assert [item["queue"] for item in ask("mail", "GET", "/v1/schedules").json()["items"]] == ["mail"]
    for name in "abz":
        ask("all", "PUT", f"/v1/queues/other/schedules/{name}", body)
    page = ask("mail", "GET", "/v1/schedules?limit=1").json()
    assert len(page["items"]) == 1 and b"other" not in bytes.fromhex(page["next"])
    assert ask("mail", "GET", f"/v1/schedules?limit=1&cursor={page['next']}").json() == {"items": [], "next": None}
    assert ask("mail", "PUT", "/v1/queues/mail", {"push": {"url": "http://127.0.0.1:9"}}).status == 403


@pytest.mark.parametrize("typed, cron, zone", [
    (' "0 3 * * *" ', "0 3 * * *", "UTC"), ("*/60 */24 * * *", "0 0 * * *", "UTC"),
    ("@every 1h30m0s", "@every 5400s", "UTC"), ("@every  90m", "@every  90m", "UTC"),
    ("'CRON_TZ=Europe/Paris @daily'", "@daily", "Europe/Paris"), ("CRON_TZ=utc @daily", "@daily", "UTC")])
def test_spellings_of_other_schedulers_are_stored_as_every_release_reads_them(node, typed, cron, zone):
    made = put(node, "spelled", "s", typed).json()
    assert (made["cron"], made["timeZone"]) == (cron, zone)


@pytest.mark.parametrize("typed, words", [
    ("0 0 9 * * MON", "Leave out the seconds"), ("0 3 * * * backup --all", "the command"), ("0 0 L * *", "L for"),
    ("CRON_TZ=Europe/Paris @daily", "another time zone"), ('"0 25 * * *"', "in '0 25 * * *' at position 3"),
    ("@every 1h30", "duration"), ('"', "5 fields")])
def test_other_spellings_get_advice_that_fits(node, typed, words):
    assert words in fault_of(put(node, "spelled", "s", typed, timeZone="utc"))[1]


@pytest.mark.parametrize("words, end", [
    (["next", "CRON_TZ=Asia/Kolkata 0 3 * * *"], "+05:30"),
    (["set", "zoned", "0 3 * * *", "t", "--zone", "Pacific/Honolulu"], "-10:00")])
def test_the_command_prints_times_in_the_zone_of_the_schedule(node, words, end):
    lines = tribe("schedules", *words, "--url", node.url).stdout.splitlines()
    assert [line[11:] for line in lines] == ["03:00:00 " + end] * 5
