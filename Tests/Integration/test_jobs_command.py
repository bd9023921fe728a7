"""`tribe jobs`, `tribe queues` and `tribe worker` against a node."""
import json
import signal

from http_client import Connection
from job_client import enqueue, look, state
from job_commands import start_worker, tribe
from job_fixtures import dev_node, fresh_queue  # noqa: F401
from servers import STOP_SECONDS
from waiting import wait_until


def test_a_job_is_enqueued_shown_listed_and_cancelled(node, queue):
    job_id = tribe(node, "jobs", "enqueue", "work", '{"a": 1}', "--queue", queue, "--tag", "x").stdout.strip()
    shown = tribe(node, "jobs", "show", job_id)
    assert '{"a": 1}' in shown.stdout and "ready" in shown.stdout, shown
    listed = tribe(node, "jobs", "list", "--queue", queue)
    assert job_id in listed.stdout and max(map(len, listed.stdout.splitlines())) <= 80
    assert tribe(node, "jobs", "cancel", job_id).returncode == 0
    assert json.loads(tribe(node, "jobs", "list", "--queue", queue, "--json").stdout)["state"] == "cancelled"
    assert tribe(node, "jobs", "retry", job_id).returncode == 0
    assert tribe(node, "jobs", "show", "0" * 16).returncode == 1
    assert tribe(node, "jobs", "enqueue", "work", "{").returncode == 2


def test_a_queue_is_paused_redriven_and_purged(node, queue):
    tribe(node, "jobs", "enqueue", "work", "--queue", queue)
    assert tribe(node, "queues", "pause", queue).returncode == 0
    table = tribe(node, "queues").stdout
    assert any(queue in line and "paused" in line for line in table.splitlines())
    assert max(map(len, table.splitlines())) <= 80
    assert tribe(node, "queues", "resume", queue).returncode == 0
    assert tribe(node, "queues", "redrive", queue, "--dry-run").stdout == "0 jobs dead\n"
    refused = tribe(node, "queues", "purge", queue, text="y\n")
    assert refused.returncode == 1 and "--yes" in refused.stderr
    assert tribe(node, "queues", "purge", queue, "--yes").stdout == "1 job deleted\n"


def test_a_worker_runs_the_command_with_payload_and_environment(node, queue, tmp_path):
    with Connection(node.port) as client:
        job_id = enqueue(client, queue, type="mail", payload={"to": "a"})
        command = f'cat > {tmp_path}/in; echo "$TRIBE_JOB_ID $TRIBE_JOB_TYPE $TRIBE_JOB_ATTEMPT"'
        done = tribe(node, "worker", "--queue", queue, "--exec", command, "--until-empty")
        assert (done.returncode, done.stdout) == (0, f"{job_id} mail 1\n"), done
        assert json.loads((tmp_path / "in").read_text()) == {"to": "a"}
        assert state(client, job_id) == "completed"


def test_another_exit_code_is_a_failed_attempt_and_a_chosen_one_the_last(node, queue):
    with Connection(node.port) as client:
        job_id = enqueue(client, queue, payload=3)
        other = enqueue(client, queue, payload=4)
        command = "echo reason >&2; exit $(cat)"
        tribe(node, "worker", "--queue", queue, "--exec", command, "--until-empty", "--discard-code", "4")
        failed = look(client, job_id)
        assert failed["state"] == "retrying"
        error = failed["attempts"][0]["error"]
        assert error["message"] == "reason" and "exited with 3" in error["detail"]
        assert state(client, other) == "dead"


def test_a_worker_extends_its_lease_and_ends_after_the_running_job(node, queue, tmp_path):
    with Connection(node.port) as client:
        job_id = enqueue(client, queue)
        command = f"until test -e {tmp_path}/go; do sleep 0.05; done"
        worker = start_worker(node, "--queue", queue, "--exec", command, "--lease", "1s")
        wait_until(lambda: state(client, job_id) == "leased", "the worker has the job")
        first = look(client, job_id)["expiresAt"]
        wait_until(lambda: look(client, job_id)["expiresAt"] > first, "the lease is extended")
        worker.send_signal(signal.SIGTERM)
        assert state(client, job_id) == "leased"
        (tmp_path / "go").touch()
        assert worker.wait(STOP_SECONDS) == 0, worker.stderr.read()
        assert state(client, job_id) == "completed"


def test_an_idle_worker_ends_at_once(node, queue):
    worker = start_worker(node, "--queue", queue, "--exec", "true", "--name", queue)
    with Connection(node.port) as client:
        job_id = enqueue(client, queue)
        wait_until(lambda: state(client, job_id) == "completed", "the job is done")
    worker.send_signal(signal.SIGTERM)
    assert worker.wait(5) == 0


def test_the_command_of_a_cancelled_job_is_told_to_end(node, queue, tmp_path):
    with Connection(node.port) as client:
        job_id = enqueue(client, queue)
        command = f"trap 'touch {tmp_path}/told; exit 1' TERM; while :; do sleep 0.05; done"
        worker = start_worker(node, "--queue", queue, "--exec", command, "--lease", "1s")
        wait_until(lambda: state(client, job_id) == "leased", "the worker has the job")
        client.request("POST", f"/v1/jobs/{job_id}/cancel")
        wait_until((tmp_path / "told").exists, "the command is told")
        worker.send_signal(signal.SIGTERM)
        assert worker.wait(STOP_SECONDS) == 0
        assert state(client, job_id) == "cancelled"
