"""No text that a client has sent steers the operator's terminal."""
import os
import pty
import subprocess
from contextlib import suppress
from urllib.parse import quote

import pytest
from cluster import tribe
from job_clusters import running
from receiver import send

TEXT = "word\x1b[2J\x9b\x07"


@pytest.fixture(scope="module")
def scene():
    with running(1) as cluster:
        node = cluster["n1"]
        send(node, "POST", "/v1/jobs", {"type": "t", "payload": TEXT})
        (job,) = send(node, "POST", "/v1/queues/default/lease", {}).json()["jobs"]
        error = {"class": TEXT, "message": TEXT, "detail": TEXT}
        send(node, "POST", f"/v1/jobs/{job['id']}/fail", {"token": job["token"], "error": error, "retry": False})
        send(node, "POST", "/v1/breakers/bank/open?create", {"reason": TEXT})
        send(node, "PUT", f"/v1/cache/{quote(TEXT)}", 1)
        tribe("cache", "set", "key", TEXT, "--url", node.url)
        tribe("redis", "--url", node.url, "SET", "key", TEXT)
        yield node, job["id"]


def on_terminal(*words: str, url: str) -> str:
    screen, device = pty.openpty()
    shown = b""
    with subprocess.Popen(words, stdout=device, stderr=device, env=os.environ | {"NO_COLOR": "1", "TRIBE_URL": url}):
        os.close(device)
        with suppress(OSError):
            while more := os.read(screen, 4_096):
                shown += more
    os.close(screen)
    return shown.decode()


@pytest.mark.parametrize("words", [
    ("breakers", "show", "bank"), ("jobs", "list", "--state", "dead"), ("jobs", "show", "JOB"),
    ("cache", "get", "key"), ("cache", "scan"),
    ("redis", "GET", "key"), ("redis", "EVAL", "return {ok = redis.call('GET', KEYS[1])}", "1", "key"),
    ("redis", "EVAL", "return {err = redis.call('GET', KEYS[1])}", "1", "key")], ids=" ".join)
def test_a_command_prints_no_control_character_of_a_client(scene, words):
    node, job = scene
    program = os.readlink(f"/proc/{node.process.pid}/exe")
    shown = on_terminal(program, *(job if word == "JOB" else word for word in words), url=node.url)
    assert "word" in shown and not set(shown) & set("\x1b\x9b\x07")
