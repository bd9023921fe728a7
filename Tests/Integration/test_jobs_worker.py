"""`tribe worker` with the programs that people really give it, and commands with several addresses."""
import json
import os
import signal
import subprocess
from contextlib import contextmanager
from pathlib import Path

import pytest
from job_client import enqueue, look, state
from job_clusters import running
from job_commands import start_worker, tribe
from job_fixtures import dev_node, fresh_queue  # noqa: F401
from pushing import configure, job_in
from receiver import send
from servers import TRIBE, Tribe, free_port
from waiting import wait_until

# Two processes that ignore SIGTERM, one of them in a session of its own.
STUBBORN = ("for how in '' setsid; do $how sh -c 'trap \"\" TERM; echo $$ >> {file}; exec sleep 60' & done; wait")


def drain(node, queue: str, command: str, *words: str) -> subprocess.CompletedProcess:
    return tribe(node, "worker", "--queue", queue, "--until-empty", "--exec", command, *words)


def is_alive(process: str) -> bool:
    try:
        return ") Z " not in Path(f"/proc/{process}/stat").read_text()
    except OSError:
        return False


@contextmanager
def stubborn_worker(node, queue: str, file: Path, *words: str):
    """Its command's processes must be gone when the block has ended."""
    with start_worker(node, "--queue", queue, "--exec", STUBBORN.format(file=file), *words) as worker:
        try:
            wait_until(lambda: file.exists() and len(file.read_text().split()) == 2, "the command runs", 60)
            yield worker
            wait_until(lambda: not any(map(is_alive, file.read_text().split())), "all its processes have ended", 20)
        finally:
            worker.kill()


def test_all_processes_end_when_the_job_is_cancelled(node, client, queue, tmp_path):
    job = enqueue(client, queue)
    with stubborn_worker(node, queue, tmp_path / "ids", "--lease", "1s"):
        client.request("POST", f"/v1/jobs/{job}/cancel")


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGHUP])
def test_all_processes_end_when_the_worker_dies(node, client, queue, tmp_path, number):
    enqueue(client, queue)
    with stubborn_worker(node, queue, tmp_path / "ids") as worker:
        worker.send_signal(number)


def test_a_command_outlasts_an_outage_and_its_job_runs_once(queue, tmp_path):
    log = tmp_path / "log"
    with running(1) as cluster:
        node = cluster["n1"]
        job = send(node, "POST", "/v1/jobs", {"type": "work", "queue": queue}).json()["id"]
        command = f"echo began >> {log}; sleep 3; echo ended >> {log}"
        with start_worker(node, "--queue", queue, "--lease", "1s", "--exec", command) as worker:
            try:
                wait_until(log.exists, "the command runs", 60)
                node.kill()
                wait_until(lambda: "ended" in log.read_text(), "the command has ended", 20)
                node.start()
                job_in(node, job, "completed", 30)
            finally:
                worker.kill()
    assert log.read_text().split() == ["began", "ended"]


def test_a_timeout_ends_the_attempt(node, client, queue, tmp_path):
    job = enqueue(client, queue)
    with stubborn_worker(node, queue, tmp_path / "ids", "--timeout", "1.5"):
        wait_until(lambda: state(client, job) == "retrying", "the attempt has failed", 20)
    assert "within 1500ms" in look(client, job)["attempts"][0]["error"]["message"]


def test_a_background_process_neither_keeps_the_job_nor_is_ended(node, client, queue):
    job = enqueue(client, queue)
    helper = drain(node, queue, "sleep 60 & printf $!").stdout.strip()
    assert is_alive(helper)
    os.kill(int(helper), signal.SIGKILL)
    assert state(client, job) == "completed"


@pytest.mark.parametrize("command", [
    'set -e; read -r job; echo "$job" > /dev/stdout', "test -p /dev/stdin && tee /dev/stderr"])
def test_a_script_reads_its_payload_as_a_line_from_a_pipe(node, client, queue, command):
    job = enqueue(client, queue, payload="text")
    assert drain(node, queue, command).stdout == '"text"\n'
    assert state(client, job) == "completed"


@pytest.mark.parametrize("command, output", [("wc -c", "900003\n"), ("true", ""), ("head -c 2", '"x\n')])
def test_a_large_payload_may_be_read_or_left(node, client, queue, command, output):
    job = enqueue(client, queue, payload="x" * 900_000)
    assert drain(node, queue, command).stdout == output
    assert state(client, job) == "completed"


@pytest.mark.parametrize("command", [
    """node -e 'throw Object.assign(new Error("mailbox is " + "full"), { code: 5 })'""",
    f"""node -e 'var a = "{"x" * 30_000}"; throw new Error("mailbox is " + "full")'""",
    """python3 -c 'raise OSError("mailbox is " + "full")'""",
    "head -c 1500000 /dev/zero | tr '\\0' x >&2; echo ' mailbox is full' >&2; exit 1",
], ids=["node", "bundle", "python", "dump"])
def test_the_reason_of_a_failure_is_its_message(node, client, queue, command):
    job = enqueue(client, queue)
    drain(node, queue, command)
    assert look(client, job)["attempts"][0]["error"]["message"].endswith("mailbox is full")


def test_until_empty_waits_for_jobs_that_commands_enqueue(node, client, queue):
    enqueue(client, queue, payload=1)
    command = f"read -r page; sleep 0.2; [ $page = 3 ] || {TRIBE} jobs enqueue page $((page + 1)) --queue {queue}"
    assert drain(node, queue, command, "--concurrency", "4").stderr.count(": completed") == 3


@pytest.mark.parametrize("payload", ['\ufeff"saved by Notepad"', '"half \\ud83d"'])
def test_payloads_are_taken_as_http_clients_send_them(node, queue, payload):
    job = tribe(node, "jobs", "enqueue", "work", "-", "--queue", queue, text=payload).stdout.strip()
    payload = payload.removeprefix("\ufeff")
    assert payload[1:5] in tribe(node, "jobs", "show", job).stdout
    assert drain(node, queue, "cat").stdout == payload + "\n"


@pytest.mark.parametrize("time", ["2031-02-28T09:00:00+01:00", "2031-02-28 03:00:00-05", "2031-02-28 08:00:00 UTC"])
def test_times_are_taken_as_programs_print_them(client, queue, time):
    assert look(client, enqueue(client, queue, runAt=time))["runAt"] == "2031-02-28T08:00:00.000Z"


@pytest.mark.parametrize("method, path, body", [
    ("POST", "/v1/metrics/events", {"events": [{"kind": "query", "duration": "12.5ms"}]}),
    ("POST", "/v1/breakers/timed/report", {"reports": [{"outcome": "success", "duration": 0.045}]}),
    ("POST", "/v1/jobs", {"type": "timed", "queue": "timed", "delay": 1e-5, "timeout": "1.5m"}),
    ("PUT", "/v1/cache/timed?ttl=0.5", 1), ("GET", "/v1/jobs?queue=timed&from=2020-02-28T09:00:00+01:00", None)])
def test_every_route_takes_fractions_and_offsets(client, method, path, body):
    assert client.request(method, path, body=body and json.dumps(body).encode()).status < 300


def test_a_command_goes_on_to_the_address_that_answers(node, queue):
    with Tribe() as frozen:
        frozen.process.send_signal(signal.SIGSTOP)
        try:
            urls = ", ".join(f"http://127.0.0.1:{port}" for port in (free_port(), frozen.port, node.port))
            done = tribe(node, "jobs", "enqueue", "work", "--queue", queue, "--url", urls)
        finally:
            frozen.process.send_signal(signal.SIGCONT)
    assert done.returncode == 0 and tribe(node, "jobs", "show", done.stdout.strip()).returncode == 0


def test_waiting_in_vain_names_each_address_and_the_obstacle(node):
    ports = [free_port(), free_port()]
    done = tribe(node, "status", "--wait", "all", "--timeout", "0.3", "--url",
                 ",".join(f"http://127.0.0.1:{port}" for port in ports))
    assert done.returncode == 3 and all(f"no response from http://127.0.0.1:{port}" in done.stderr for port in ports)


@pytest.mark.parametrize("words", [("queues", "pause"), ("breakers", "reset")])
def test_a_name_that_was_created_is_pointed_out(node, queue, words):
    first, second = tribe(node, *words, queue, "--create"), tribe(node, *words, queue, "--create")
    assert first.returncode == 0 and f"'{queue}' was unknown" in first.stderr
    assert second.stderr == ""


@pytest.mark.parametrize("is_keyed", [False, True])
def test_a_rate_does_not_end_a_drain(node, queue, is_keyed):
    limit = {"rate": {"count": 1, "per": "1200ms"}}
    configure(node, queue, **{} if is_keyed else limit)
    job = {"type": "a b", "queue": queue} | ({"limit": limit | {"key": "k"}} if is_keyed else {})
    send(node, "POST", "/v1/jobs/batch", {"jobs": [job] * 3 + [{"type": "other", "queue": queue}]})
    assert drain(node, queue, "true", "--type", "a b").returncode == 0
    assert send(node, "GET", f"/v1/queues/{queue}").json()["counts"]["completed"] == 3


@pytest.mark.parametrize("path", ["/v1/queues/{}/pause", "/v1/breakers/{}/open?create"])
def test_a_pause_or_an_open_breaker_ends_a_drain(node, queue, path):
    configure(node, queue, concurrency=1, breaker=queue)
    send(node, "POST", "/v1/jobs", {"type": "t", "queue": queue})
    assert send(node, "POST", path.format(queue)).status == 200
    assert drain(node, queue, "true").returncode == 0
    assert send(node, "GET", f"/v1/queues/{queue}").json()["counts"]["ready"] == 1
