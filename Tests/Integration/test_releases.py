"""Whatever a release has stored opens, whole and by itself, in this one. Tests/Releases/README.md has the files."""
import json
import lzma
import subprocess
from contextlib import closing, contextmanager

import pytest
from channels import Listener, grant
from cluster import Cluster, tribe
from receiver import send
from recordings import *
from recordings import expect_replies, outside_the_move
from releases import CRASHED_SETTINGS, CRASHED_WRITES, RELEASES, SETTINGS, redis_output
from upgraded_clusters import is_durable
from waiting import wait_until

pytestmark = pytest.mark.full

FINISH = "/v1/cluster/upgrade/finish"


def each_release_with(name: str):
    files = sorted(RELEASES.glob(f"*/{name}"))
    assert files, f"no release has {name}"
    return pytest.mark.parametrize("file", files, ids=lambda file: file.parent.name)


@pytest.fixture
def started(prepared):
    @contextmanager
    def start(*arguments, **options):
        with prepared(*arguments, **options) as cluster:
            for node in cluster.nodes:
                node.start()
            run(cluster["n1"], "status", "--wait", "all", "--timeout", "100s")
            cluster.wait_until_settled()
            yield cluster

    return start


@each_release_with("data.tar.xz")
def test_data_directories_open(file, expected, started):
    with started(3, SETTINGS | expected.get("settings", {}), file) as cluster:
        if "lost" in expected:
            expect_warning_of_loss(cluster, expected["lost"])
        awaits_move = "refuses databases 1 to 7" in json.dumps(cluster["n1"].get("/v1/cluster/status"))
        expect_contents(cluster, expected | ({"redis": outside_the_move(expected["redis"])} if awaits_move else {}))
        if "events" in expected:
            expect_events_to_resume(cluster, *expected["events"])
        expect_migrated_tables(cluster)
        if not was_finished_by_this_release(file):
            expect_upgrade_to_finish(cluster)
        expect_finished_upgrade(cluster)
        expect_unique_key_to_hold(cluster["n2"])
        expect_replies(cluster["n2"], expected["redis"])
        expect_answers(cluster, {path: answer for path, answer in expected["answers"].items() if "/v1/cache/" in path})


@pytest.mark.parametrize("file", [RELEASES / "0.12.0/data.tar.xz"], ids=["0.12.0"])
def test_a_cluster_with_gate_15_edits_jobs_and_stays_unfinished_until_it_is_told(file, expected, started):
    """Each start writes the keys of the moves' gates again, which must not open gate 16."""
    with started(3, SETTINGS | expected.get("settings", {}), file) as cluster:
        first = cluster["n1"]
        for restart in ("stop", "kill"):
            expect_edits_and_fences(first, f"before-{restart}")
            restart_all(cluster, restart)
            expect_finished_moves(cluster)
            wait_until(lambda: all(map(asks_for_finish, cluster.nodes)), "all nodes ask for the finish", 20, 0.1)

        expect_keys_to_wait(first)
        run(first, "upgrade", "finish", "--yes")
        wait_until(lambda: not any(map(asks_for_finish, cluster.nodes)), "all nodes know of the finish", 20, 0.1)
        restart_all(cluster, "kill")
        expect_finished_upgrade(cluster)
        expect_edits_and_fences(first, "finished")
        assert ask(first, "PUT", "/v1/queues/keyed/limits/k", {"paused": True})["held"] == 1


def expect_keys_to_wait(node):
    """What needs job tables 13 is refused, but a settlement never is."""
    job = {"type": "t", "queue": "keyed", "limit": {"key": "k", "concurrency": 1}}
    ask(node, "POST", "/v1/jobs", job)
    for request in [("PUT", "/v1/queues/keyed/limits/k", {"paused": True}), ("GET", "/v1/queues/keyed/limits"),
                    ("GET", "/v1/jobs?queue=keyed&key=k"),
                    ("POST", "/v1/jobs", job | {"limit": job["limit"] | {"cost": 2}})]:
        assert send(node, *request).json()["code"] == "upgrade_pending"

    (leased,) = ask(node, "POST", "/v1/queues/keyed/lease", {})["jobs"]
    assert "accepts" not in leased
    ask(node, "POST", f"/v1/jobs/{leased['id']}/release", {"token": leased["token"], "refund": True})


@each_release_with("backup.xz")
def test_a_backup_is_restored(file, expected, started, tmp_path):
    backup = tmp_path / "backup"
    backup.write_bytes(lzma.decompress(file.read_bytes()))
    # A backup has no audit list, and a restore empties the channels.
    del expected["answers"]["/v1/audit"]

    with started(3, SETTINGS | expected.get("settings", {})) as cluster:
        run(cluster["n1"], "restore", backup)
        run(cluster["n1"], "jobs", "resume")
        cluster.wait_until_settled()
        expect_contents(cluster, expected)


@each_release_with("crashed.tar.xz")
def test_a_redo_file_is_replayed(file, started):
    with started(1, CRASHED_SETTINGS, file) as cluster:
        (node,) = cluster.nodes
        assert ask(node, "POST", "/db/8", ["LRANGE", "list", 0, -1])["result"] == list(map(str, range(CRASHED_WRITES)))
        assert node.get("/v1/queues/default")["counts"]["ready"] == CRASHED_WRITES


@each_release_with("busy.tar.xz")
def test_leases_are_replayed_by_the_rules_of_their_time(file, started):
    busy = json.loads(file.with_name("busy.json").read_text())
    # The leases have ended by the next day.
    with started(1, CRASHED_SETTINGS, file, at=busy["recorded"] + 60) as cluster:
        expect_answers(cluster, busy["answers"])
        for job, token in busy["tokens"].items():
            ask(cluster["n1"], "POST", f"/v1/jobs/{job}/complete", {"token": token})
        for repeated_cancellation in busy.get("fences", []):
            assert ask(cluster["n1"], "POST", repeated_cancellation, {})["jobs"] == 0


@each_release_with("cache.tar.xz")
def test_the_first_snapshot_opens(file, expected, started):
    with started(1, SETTINGS | {"loops": 2}, file) as cluster:
        (node,) = cluster.nodes
        # A counter is a plain string, and so has moved to database 0.
        assert redis_output(node, ["GET", "visits"]) == str(expected["answers"].pop("/v1/cache/visits"))
        expect_answers(cluster, expected["answers"])
        expect_replies(node, expected["redis"])
        for path, headers in expected["headers"].items():
            assert narrowed(send(node, "HEAD", path).headers, headers) == headers
        assert len(send(node, "GET", "/v1/cache/large").body) == 300_000
        assert len(redis_output(node, ["KEYS", "many:*"]).split()) == 500
        assert send(node, "GET", "/v1/cache/tagged-and-invalidated").status == 404

        assert send(node, "DELETE", "/v1/cache?tag=vip").status == 200
        assert send(node, "GET", "/v1/cache/user:1").status == 404


def run(node, *words):
    """Runs a command of `tribe` with the node's clock."""
    done = subprocess.run([*node.prefix, node.program, *words, "--url", node.url], capture_output=True, text=True,
                          timeout=120, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def ask(node, method: str, path: str, body=None):
    answer = send(node, method, path, body)
    assert answer.status < 300, (path, answer)
    return answer.json()


def expect_contents(cluster: Cluster, expected: dict):
    first, _, third = cluster.nodes
    expect_answers(cluster, expected["answers"] | expected["dead"])
    expect_replies(third, expected["redis"])
    assert "checkout-slow" in json.dumps(third.get("/api/admin/alerts"))

    leased = ask(third, "POST", "/v1/queues/ready/lease", {"max": 9})["jobs"]
    assert [job["id"] for job in leased] == expected["order"]

    expect_unique_key_to_hold(first)

    if "parent" in expected:
        expect_last_child_to_wake(first, expected["parent"])
    if "replaced" in expected:
        again = {"type": "mail", "queue": "replaced", "delay": "1h", "replace": "booking:7"}
        assert ask(first, "POST", "/v1/jobs", again)["id"] == expected["replaced"]
    # A sequence or a schedule hands out one job, however many are asked for.
    for queue, most in (("turns", 1), ("sequence", 9), ("gated", 9)):
        for next_id in expected.get(queue, []):
            (job,) = ask(third, "POST", f"/v1/queues/{queue}/lease", {"max": most})["jobs"]
            assert job["id"] == next_id
            ask(third, "POST", f"/v1/jobs/{next_id}/complete", {"token": job["token"]})


def expect_unique_key_to_hold(node):
    duplicate = {"type": "mail", "queue": "unique", "unique": {"key": "user:1", "until": "finished"}}
    ask(node, "POST", "/v1/jobs", duplicate)
    assert node.get("/v1/queues/unique")["counts"]["ready"] == 1


def expect_answers(cluster: Cluster, answers: dict):
    for number, (path, answer) in enumerate(answers.items()):
        node = cluster.nodes[number % len(cluster.nodes)]
        assert narrowed(ask(node, "GET", path), answer) == answer, path


def narrowed(answer, recorded):
    """The answer without the members that later releases have added."""
    if isinstance(answer, dict) and isinstance(recorded, dict):
        return {name: narrowed(value, recorded[name]) for name, value in answer.items() if name in recorded}
    if isinstance(answer, list) and isinstance(recorded, list) and len(answer) == len(recorded):
        return list(map(narrowed, answer, recorded))
    return answer


def expect_last_child_to_wake(node, parent: str):
    def lease() -> list[dict]:
        return ask(node, "POST", "/v1/queues/family/lease", {"max": 9, "wait": "15s"})["jobs"]

    (child,) = lease()
    assert child["type"] == "child"
    ask(node, "POST", f"/v1/jobs/{child['id']}/complete", {"token": child["token"]})
    assert [job["id"] for job in lease()] == [parent]


def expect_events_to_resume(cluster: Cluster, first: str, *later: str):
    with closing(Listener(cluster["n2"], grant(cluster["n1"], "news"), after=first)) as listener:
        assert listener.opening == "position"
        for number, position in enumerate(later, start=1):
            assert listener.next() == ("news", {"n": number, "name": "Zoë"})
            assert listener.position == position


def expect_warning_of_loss(cluster: Cluster, databases: list[int]):
    warning = f"lost the keys of database {', '.join(map(str, databases))} in a crash"
    wait_until(lambda: warning in json.dumps(cluster["n1"].get("/v1/cluster/status")), "the status names the loss", 20)


def was_finished_by_this_release(file) -> bool:
    """The next release has an upgrade of its own to finish, even with this data."""
    version = tribe("--version").stdout.strip()
    return file.parent.name in (version, f"{version}-moving")


def asks_for_finish(node) -> bool:
    return any("tribe upgrade finish" in note for note in node.get("/v1/cluster/status").get("notes", []))


def expect_upgrade_to_finish(cluster):
    wait_until(lambda: all(map(asks_for_finish, cluster.nodes)), "all nodes ask for the finish", 20, 0.1)

    first, _, last = cluster.nodes
    assert last.stop() == 0
    wait_until(lambda: "no link to n3" in send(first, "POST", FINISH, {"confirm": False}).json().get("detail", ""),
               "the finish waits for n3", 20, 0.1)
    last.start()
    wait_until(lambda: send(first, "POST", FINISH, {"confirm": False, "caches": []}).status == 200, "n3 is back", 20)
    run(first, "upgrade", "finish", "--yes")
    cluster.wait_until_settled()


def restart_all(cluster, how: str):
    for node in cluster.nodes:
        getattr(node, how)()
    cluster.start()


def expect_edits_and_fences(node, queue: str):
    """Both need job tables 12."""
    job = {"type": "t", "queue": queue, "tags": ["shop"]}
    old = ask(node, "POST", "/v1/jobs", job)["id"]
    assert ask(node, "POST", f"/v1/jobs/{old}/edit", {"payload": 2})["edits"] == 1
    cancellation = f"/v1/jobs/cancel?queue={queue}&tag=shop&once=k"
    assert ask(node, "POST", cancellation, {})["jobs"] == 1
    ask(node, "POST", "/v1/jobs", job)
    assert ask(node, "POST", cancellation, {})["jobs"] == 0


def expect_finished_moves(cluster):
    def has_moved(node) -> bool:
        return [database for database in range(23) if is_durable(node, database)] == list(range(16))

    wait_until(lambda: all(map(has_moved, cluster.nodes)), "0 to 15 are durable, and 16 to 22 are caches", 20, 0.1)


def expect_finished_upgrade(cluster):
    expect_finished_moves(cluster)
    for node in cluster.nodes:
        assert "notes" not in node.get("/v1/cluster/status")


def expect_migrated_tables(cluster):
    """Old jobs can be read without the later migrations. A sequence needs version 11."""
    for number in range(16):
        ask(cluster["n1"], "POST", "/v1/jobs", {"type": "t", "queue": f"new-{number}", "sequence": "k"})
