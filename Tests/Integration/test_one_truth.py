"""`tribe status`, `tribe top`, the dashboard and the plain page print one list, and options name their mistakes."""
import html
import json
import os
import pty
import subprocess

import pytest
from browser import Browser
from cluster import tribe
from dashboard import open_page, show
from http_client import Connection
from receiver import send
from resp_client import RESPConnection
from servers import TRIBE
from waiting import wait_until

SECONDS = 60
SMALL = {"cache": {"memory": "16MiB"}}
FULL = "of cache.memory with eviction off"
REMEDY = "set `cache.eviction` to `evict`"


def words(text):
    return " ".join(text.split())


def texts_of(node):
    with Connection(node.port) as client:
        page = html.unescape(client.request("GET", "/?plain").body.decode())
    return [words(tribe(command, "--url", node.url).stdout) for command in ("status", "top")] + [words(page)]


def fill(node):
    with RESPConnection(node.resp_port, database=16) as redis:
        redis.pipeline(("SET", f"page:{number}", "x" * 1000, "EX", 9999) for number in range(20_000))


def set_policy(node, policy):
    with RESPConnection(node.resp_port, database=16) as redis:
        redis.pipeline([("CONFIG", "SET", "maxmemory-policy", policy)])


def test_a_full_cache_is_a_trouble_only_while_it_refuses_writes(start_cluster):
    (node,) = start_cluster(1, settings=SMALL).nodes
    fill(node)
    assert node.get("/v1/cluster/status")["concerns"] == []

    set_policy(node, "noeviction")
    for text in texts_of(node):
        assert FULL in text and REMEDY in text
        assert "all is well" not in text and "Nothing needs attention" not in text
    assert tribe("status", "--wait", "all", "--url", node.url).returncode == 0
    assert node.get("/api/health")["score"] == 100
    with Connection(node.port) as client:
        assert b'tribe_condition{name="cache_full"} 1' in client.request("GET", "/metrics").body

    set_policy(node, "allkeys-lfu")
    assert "all is well" in texts_of(node)[0]


def test_a_warning_of_another_node_and_an_open_breaker_reach_every_view(start_cluster):
    cluster = start_cluster(2)
    first, second = cluster.nodes
    with RESPConnection(second.resp_port) as redis:
        redis.pipeline([("PFSELFTEST2",), ("FT.SEARCH", "a", "b")])
    assert tribe("breakers", "open", "stripe", "--create", "--url", second.url).returncode == 0

    def has_both(text):
        return "n2 was sent commands" in text and "stripe is open" in text and "tribe breakers reset stripe" in text

    wait_until(lambda: all(map(has_both, texts_of(first))), "every view has both", SECONDS)
    status = first.get("/v1/cluster/status")
    assert status["concerns"] == first.get("/v1/metrics/figures")["concerns"]
    assert (status["status"], len(status["warnings"])) == ("ok", 1)


@pytest.mark.full
def test_the_dashboard_shows_the_list_and_what_changed(start_cluster):
    (node,) = start_cluster(1, settings=SMALL).nodes
    fill(node)
    set_policy(node, "noeviction")
    for command in ("jobs enqueue t --queue mail", "queues pause mail", "queues resume mail",
                    "queues limit mail --concurrency 3", "queues purge mail --yes", "queues delete mail"):
        assert tribe(*command.split(), "--url", node.url).returncode == 0

    with Browser() as browser:
        page = open_page(browser, node.port)
        for view, selector in (("overview", ".verdict.warn"), ("cluster", ".issues.warnings")):
            show(page, view)
            text = f"(document.querySelector({json.dumps(selector)})?.innerText ?? '')"
            page.wait(f"{text}.includes({json.dumps(FULL)})", view, SECONDS)
            assert REMEDY.replace("`", "") in page.evaluate(text)

        show(page, "alerts")
        rows = "[...document.querySelectorAll('td.rest')].map((cell) => cell.innerText)"
        rows += ".filter((text) => text.startsWith('Queue mail'))"
        page.wait(f"{rows}.length === 5", "the changes", SECONDS)
        assert page.evaluate(rows) == [f"Queue mail {what}" for what in (
            "deleted", "purged: 1 job (scheduled, ready, held, retrying)", "changed: concurrency 3", "resumed",
            "paused")]


@pytest.mark.parametrize("words_after", [["--database", "8"], ["--database=8"], ["-n", "8"]])
def test_a_database_after_the_redis_command_is_refused_unless_it_is_data(start_cluster, words_after):
    (node,) = start_cluster(1).nodes
    assert tribe("redis", "--url", node.url, "SET", "misplaced", "1").returncode == 0
    result = tribe("redis", "--url", node.url, "DEL", "misplaced", *words_after)
    assert result.returncode == 2 and "before the command" in result.stderr
    assert tribe("redis", "--url", node.url, "--", "DEL", "misplaced", *words_after).stdout == "1\n"


def test_only_the_option_behind_a_refused_value_is_named(start_cluster):
    (node,) = start_cluster(1).nodes
    for command, code, start in [("queues push p ftp://127.0.0.1/x", 1, "422"),
                                 ("breakers settings s openFor=x", 2, "openFor: "),
                                 ("worker --exec true --lease 999d", 2, "--lease: ")]:
        result = tribe(*command.split(), "--url", node.url)
        assert result.returncode == code and f"tribe: {start}" in result.stderr, result.stderr


def test_the_question_of_a_purge_counts_the_held_jobs_that_may_go(start_cluster):
    (node,) = start_cluster(1).nodes
    job = {"type": "t", "queue": "mail", "limit": {"key": "shop-7", "concurrency": 1}}
    assert send(node, "POST", "/v1/jobs/batch", {"jobs": [job] * 3}).status < 300

    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"n\n")
    result = subprocess.run([TRIBE, "queues", "purge", "mail", "--state", "ready", "--url", node.url], stdin=terminal,
                            capture_output=True, text=True, timeout=SECONDS, check=False)
    os.close(keyboard)
    os.close(terminal)
    assert "Delete 1 job of the queue 'mail' (1 ready), and up to 2 held ones" in result.stdout + result.stderr


# The arguments that each command needs before it looks at its options. The others need none.
ARGUMENTS = {
    "restore": "file",
    "cache set": "k v", "breakers open": "b", "breakers disable": "b", "breakers observe": "b",
    "alerts silence": "disk", "jobs enqueue": "t", "jobs show": "019b4c2f8a100003", "queues redrive": "q",
    "queues limit": "q", "schedules set": "s @daily t", "worker": "--exec true --until-empty", "redis": "PING",
    "token new": "t --roles read", "token add": "t --roles read", "import": "redis://127.0.0.1:1",
    "export": "redis://127.0.0.1:1", "start": "--node n1"}
COMPANIONS = {"debounce-for": "--debounce k", "debounce-max": "--debounce k --debounce-for 1s", "burst": "--rate 1"}
MEASURES = {"duration", "size", "time", "number", "n", "count", "count/period", "code", "port", "for", "rate", "burst",
            "database"}


def measured_options(command, path=()):
    for argument in command.get("arguments", []):
        name = argument.get("preferredName", {}).get("name")
        # `--timeout` is one option of all commands.
        is_new = name != "timeout" or path == ("top",)
        if argument["kind"] == "option" and argument["valueName"] in MEASURES and is_new:
            yield " ".join(path), name
    for subcommand in command.get("subcommands", []):
        yield from measured_options(subcommand, (*path, subcommand["commandName"]))


@pytest.mark.parametrize("value", ["5 minutes", "-1"])
def test_a_bad_measure_in_any_option_exits_with_2_and_names_the_option(start_cluster, value, monkeypatch):
    (node,) = start_cluster(1).nodes
    monkeypatch.setenv("TRIBE_URL", node.url)
    options = list(measured_options(json.loads(tribe("--experimental-dump-help").stdout)["command"]))
    assert len(options) > 40
    wrong = []
    for command, name in options:
        rest = f"{COMPANIONS.get(name, '')} {ARGUMENTS.get(command, '')}".split()
        result = tribe(*command.split(), f"--{name}={value}", *rest)
        message = result.stderr.partition("Usage:")[0]
        if result.returncode != 2 or f"--{name}" not in message:
            wrong.append((command, name, result.returncode, message))
    assert not wrong
