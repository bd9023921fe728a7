"""The commands that ask a node, as operators run them: what they print, and how they exit."""
import json
import os
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from receiver import send
from servers import TRIBE

DONE, NEGATIVE, USAGE, UNREACHABLE = 0, 1, 2, 3


@pytest.fixture
def tribe(node):
    def run(*words: str, stdin: bytes = b"", **variables: str) -> subprocess.CompletedProcess:
        environment = {name: value for name, value in os.environ.items() if not name.startswith("TRIBE_")}
        environment |= {"TRIBE_URL": f"http://127.0.0.1:{node.port}"} | variables
        return subprocess.run([TRIBE, *words], input=stdin, capture_output=True, timeout=60, env=environment)

    return run


def test_a_value_goes_in_and_comes_out_byte_for_byte(tribe):
    value = bytes(range(256)) * 100
    assert tribe("cache", "set", "cli/ä ?%", stdin=value).returncode == DONE
    got = tribe("cache", "get", "cli/ä ?%")
    assert (got.returncode, got.stdout, got.stderr) == (DONE, value, b"")
    described = json.loads(tribe("cache", "get", "cli/ä ?%", "--json").stdout)
    assert described["key"] == "cli/ä ?%" and "value64" in described


def test_what_the_node_finds_wrong_is_shown(tribe):
    refused = tribe("cache", "set", "cli:ttl", "x", "--ttl", "60x")
    assert refused.returncode == USAGE and b"--ttl: expected a number and a unit" in refused.stderr


def test_options_of_set_reach_the_node(tribe, node, tmp_path):
    page = tmp_path / "page.html"
    page.write_bytes(b"<p>hello</p>")
    assert tribe("cache", "set", "cli:page", "--file", str(page), "--type", "text/html", "--ttl", "60",
                 "--tags", "cli").returncode == DONE
    described = json.loads(tribe("cache", "get", "cli:page", "--json").stdout)
    assert described["value"] == "<p>hello</p>" and described["contentType"] == "text/html"
    # A number is seconds, as for Redis.
    assert send(node, "GET", "/v1/cache/cli:page").headers["cache-status"].split("ttl=")[1] in ("59", "60")
    refused = tribe("cache", "set", "cli:page", "other", "--if-absent")
    assert refused.returncode == NEGATIVE and b"already" in refused.stderr
    assert json.loads(tribe("cache", "set", "cli:new", "x", "--json").stdout)["created"] is True


def test_scan_follows_pages_and_prefixes(tribe):
    for number in range(12):
        assert tribe("cache", "set", f"cliscan:{number}", "x").returncode == DONE
    lines = tribe("cache", "scan", "--prefix", "cliscan:").stdout.decode().splitlines()
    assert sorted(line.split("\t")[0] for line in lines) == sorted(f"cliscan:{number}" for number in range(12))
    assert len(tribe("cache", "scan", "--prefix", "cliscan:", "--limit", "5").stdout.splitlines()) == 5
    lines = tribe("cache", "scan", "--prefix", "cliscan:", "--json").stdout.splitlines()
    objects = [json.loads(line) for line in lines]
    assert len(objects) == 12 and all(entry["size"] == 1 for entry in objects)


def test_of_the_nodes_that_applications_know_the_first_is_asked(tribe, node):
    urls = f"http://127.0.0.1:{node.port},http://127.0.0.1:1"
    assert tribe("redis", "PING", TRIBE_URL=urls).returncode == DONE


def test_absence_is_an_exit_code(tribe):
    got = tribe("cache", "get", "cli:none")
    assert got.returncode == NEGATIVE and got.stdout == b"" and b"does not exist" in got.stderr
    assert tribe("cache", "del", "cli:none").returncode == DONE


def test_redis_commands_are_answered_as_redis_cli_prints_them(tribe):
    assert tribe("redis", "SET", "cli:n", "41").stdout == b"OK\n"
    assert tribe("redis", "INCR", "cli:n").stdout == b"42\n"
    assert tribe("redis", "MGET", "cli:n", "cli:missing").stdout == b"42\n\n"
    assert json.loads(tribe("redis", "--json", "MGET", "cli:n", "cli:missing").stdout) == {"result": ["42", None]}
    failed = tribe("redis", "INCR", "cli:n", "x")
    assert failed.returncode == NEGATIVE and b"wrong number of arguments" in failed.stderr


def test_other_words_that_look_like_options_belong_to_the_redis_command(tribe):
    assert tribe("redis", "RPUSH", "cli:dash", "--verbose", "-name", "-9").stdout == b"3\n"
    assert tribe("redis", "LPOP", "cli:dash", "3").stdout == b"--verbose\n-name\n-9\n"


def test_status_and_stats_tell_of_the_node(tribe, node):
    status = json.loads(tribe("status", "--json").stdout)
    assert status["status"] == "ok" and status["nodes"][0]["http"] == f"127.0.0.1:{node.port}"
    text = tribe("status").stdout.decode()
    assert "all is well" in text and "\x1b" not in text
    assert tribe("cache", "set", "cli:counted", "value").returncode == 0
    stats = json.loads(tribe("cache", "stats", "--json").stdout)
    assert stats["entries"] > 0 and stats["memoryUsed"] <= stats["memoryBudget"]


def test_status_waits_until_the_node_is_ready(tribe):
    assert tribe("status", "--wait", "ready", "--timeout", "20s").returncode == DONE


def test_status_shows_the_answer_that_ended_its_wait(tribe):
    real = json.loads(tribe("status", "--json").stdout)
    verdicts = iter(["degraded", "ok"])

    class Flapping(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(real | {"status": next(verdicts, "degraded")}).encode())

    with HTTPServer(("127.0.0.1", 0), Flapping) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        shown = tribe("status", "--wait", "all", "--json", TRIBE_URL=f"http://127.0.0.1:{server.server_port}")
        server.shutdown()
    assert (shown.returncode, json.loads(shown.stdout)["status"]) == (DONE, "ok")


@pytest.mark.parametrize("command", ["retry", "cancel", "delete"])
def test_a_list_of_jobs_goes_on_after_a_refusal_and_stops_at_a_server_error(tribe, command):
    class Failing(BaseHTTPRequestHandler):
        def do_POST(self):
            self.send_response(409 if "/jobs/a" in self.path else 503)
            self.end_headers()

        do_GET = do_DELETE = do_POST

    with HTTPServer(("127.0.0.1", 0), Failing) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        done = tribe("jobs", command, "a", "b", "c", "d", TRIBE_URL=f"http://127.0.0.1:{server.server_port}")
        server.shutdown()
    assert done.returncode == NEGATIVE
    assert done.stderr.decode().splitlines() == [
        "tribe: the node answered 409 (job a)", "tribe: the node answered 503 (job b; not tried: c d)"]


@pytest.mark.parametrize("words", [("status",), ("cache", "get", "k"), ("redis", "PING"), ("cache", "stats"),
                                   ("status", "--wait", "ready", "--timeout", "300ms")])
def test_nobody_there_is_an_exit_code(tribe, words):
    # Port 9 is discard; nothing listens there.
    failed = tribe(*words, TRIBE_URL="http://127.0.0.1:9")
    assert failed.returncode == UNREACHABLE and failed.stderr.startswith(b"tribe: ")


@pytest.mark.parametrize("words", [("cache", "get", "k", "--url", "foo://x"), ("cache", "get", ""),
                                   ("cache", "set", "k", "--file", "/nonexistent")])
def test_what_cannot_be_asked_is_wrong_usage(tribe, words):
    failed = tribe(*words)
    assert failed.returncode == USAGE and failed.stderr.startswith(b"tribe: ")


def test_versions_name_the_libraries(tribe):
    versions = json.loads(tribe("version", "--json").stdout)
    assert {"tribe", "libuv", "http_parser", "xxHash", "libcurl"} <= versions.keys()
    assert all(version[0].isdigit() for version in versions.values())


def test_the_doctor_sees_a_port_that_is_taken(tribe, node):
    found = tribe("doctor", "--json", TRIBE_LOOPS="1")
    findings = json.loads(found.stdout)["findings"]
    assert {"open files", "memory", "clock", "port", "libuv"} <= {finding["subject"] for finding in findings}
    assert found.returncode in (DONE, NEGATIVE)
    assert all("fix" in finding for finding in findings if finding["severity"] != "ok")


@pytest.mark.parametrize("shell", ["bash"])
def test_completion_scripts_are_scripts(tribe, shell, tmp_path):
    script = tmp_path / "tribe.completion"
    script.write_bytes(tribe("completions", shell).stdout)
    assert subprocess.run([shell, "-n", str(script)]).returncode == 0
    assert b"doctor" in script.read_bytes()


def test_a_token_of_the_environment_is_shown_to_the_node(tribe):
    """Without a tokens file any token has every role: what counts here is that asking with one works."""
    assert tribe("redis", "PING", TRIBE_TOKEN="secret").stdout == b"PONG\n"


def test_commas_separate_the_tags_of_a_value(tribe):
    for tag in ("pages", "home & garden"):
        assert tribe("cache", "set", "cli/tagged", "old", "--tags", "pages,home & garden").returncode == DONE
        assert tribe("cache", "invalidate", "--tag", tag).returncode == DONE
        assert tribe("cache", "get", "cli/tagged").returncode == NEGATIVE


def test_a_url_behind_a_redis_command_is_refused_unless_it_is_meant_as_a_word(tribe):
    assert tribe("redis", "--", "SET", "cli/word", "--url").stdout == b"OK\n"
    for words in (["--url", "http://127.0.0.1:1"], ["--url=http://127.0.0.1:1"]):
        assert tribe("redis", "DEL", "cli/word", *words).returncode == USAGE
    assert tribe("redis", "GET", "cli/word").stdout == b"--url\n"


def test_a_worker_ends_when_the_node_refuses_its_request(tribe):
    done = tribe("worker", "--queue", "q" * 600, "--exec", "true")
    assert done.returncode == USAGE and b"422" in done.stderr, done
