"""Advice, listings and small commands, as a tired operator reads them."""
import json
import os
from datetime import UTC, datetime

import pytest
import tokens
from cluster import tribe
from job_clusters import planned, running


@pytest.fixture(scope="module")
def run():
    with running(1) as cluster:
        yield lambda *words: tribe(*words, "--url", cluster["n1"].url)


@pytest.mark.skipif(os.geteuid() != 0, reason="gives a file away")
@pytest.mark.parametrize("owner, mode", [(0, "600"), (65_534, "440")])
def test_the_advised_mode_lets_the_node_read_a_file_of_another_user(tmp_path, owner, mode):
    file = tokens.write(tmp_path / "tokens.json", [tokens.entry("app")], 0o644)
    os.chown(file, owner, 0)
    with planned(1, tokensFile=str(file)) as cluster:
        words = ("config", "check", str(cluster["n1"].settings_file), "--node", "n1")
        assert f"chmod {mode} {file}" in tribe(*words).stderr
        file.chmod(int(mode, 8))
        assert tribe(*words).returncode == 0


def test_listings_have_one_plain_line_for_each_item_and_no_time_to_come(run):
    run("cache", "set", "odd\x1b[2J\nkey", "1")
    assert run("cache", "scan", "--prefix", "odd").stdout.startswith("odd?[2J?key\t")
    run("schedules", "set", "nightly", "0 3\n* * *", "report")
    assert len(run("schedules").stdout.splitlines()) == 2
    run("jobs", "enqueue", "later", "--delay", "1h")
    since = run("jobs", "list", "--type", "later").stdout.splitlines()[1].split()[5]
    assert datetime.fromisoformat(since) <= datetime.now(UTC)


def test_a_queue_shows_its_limits_and_an_unknown_breaker_gets_a_warning(run):
    limited = run("queues", "limit", "mail", "--rate", "2/s", "--breaker", "emial")
    assert limited.returncode == 0 and "'emial' is unknown" in limited.stderr
    shown = dict(line.split() for line in run("queues", "show", "mail").stdout.splitlines())
    assert (shown["rate.count"], shown["breaker"], shown["counts.ready"]) == ("2", "emial", "0")
    run("breakers", "open", "email", "--create")
    assert run("queues", "limit", "mail", "--breaker", "email").stderr == ""
    assert run("queues", "show", "missing").returncode == 1


@pytest.mark.parametrize("name", ["bank", "mail.*"])
def test_breaker_settings_name_the_omitted_values_that_were_reset(run, name):
    assert "reset" not in run("breakers", "settings", name, "minimumCalls=50", "openFor=12s", "probes=3").stderr
    changed = run("breakers", "settings", name, "minimumCalls=60")
    assert changed.stderr.endswith("reset: openFor (was 12s)\n")
    assert "minimumCalls 60" in " ".join(changed.stdout.split())
    assert "reset" not in run("breakers", "settings", "mail.eu.*").stderr, "inherited values stay"


def test_a_breaker_that_was_forced_open_announces_no_probe(run):
    shown = run("breakers", "open", "moving", "--create", "--for", "30m").stdout
    assert "until" in shown and "next probe" not in shown
    assert "nextProbe" not in json.loads(run("breakers", "open", "moving", "--json").stdout)


def test_entries_are_invalidated_by_tag_and_prefix(run):
    entries = {"a": "tours", "page:1": "pages", "b": "other"}
    for key, tag in entries.items():
        run("cache", "set", key, "1", "--tags", tag)
    assert [run("cache", "invalidate", *words).returncode
            for words in ([], ["--prefix", ""], ["--tag", "tours", "--prefix", "page:"])] == [2, 2, 0]
    assert [run("cache", "get", key).returncode for key in entries] == [1, 1, 0]


def test_a_test_alert_fails_without_a_target(run):
    assert run("alerts", "test").returncode == 1


def test_every_help_text_fits_80_columns_with_its_examples_whole():
    commands = [json.loads(tribe("--experimental-dump-help").stdout)["command"]]
    for command in commands:
        commands += command.get("subcommands", [])
        words = [*command.get("superCommands", []), command["commandName"]][1:]
        lines = tribe(*words, "--help", COLUMNS="80").stdout.splitlines()
        assert max(map(len, lines)) <= 80, words
        assert {line for line in command.get("discussion", "").splitlines() if line.startswith("  ")} <= set(lines)
