"""`tribe token add`, `list` and `revoke`. Each node has a tokens file of its own, as on three servers."""
import json
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
import tokens
from cluster import tribe
from job_clusters import data, planned
from receiver import send
from resp_client import OK, Error, RESPConnection
from waiting import wait_until

ENTRIES = [tokens.entry("root"), tokens.entry("app", ["read"]), tokens.entry("bound", queues=["mail"])]


def run(node, *words: str, token: str = tokens.text("root")):
    return tribe(*words, "--url", f"http://127.0.0.1:{node.port}", TRIBE_TOKEN=token)


def status(node, token: str) -> int:
    return send(node, "GET", "/v1/cluster", Authorization=f"Bearer {token}").status


@pytest.fixture
def cluster():
    with planned(3, secret=True, tokensFile="tokens.json", loops=2) as cluster:
        for node in cluster.nodes:
            tokens.write(node.folder / "tokens.json", ENTRIES)
            node.start()
        for node in cluster.nodes:
            assert run(node, "status", "--wait", "all").returncode == 0
        yield cluster


@pytest.fixture
def alone(start_node, tmp_path):
    return start_node(tokens=tokens.write(tmp_path / "tokens.json", ENTRIES))


def test_an_added_token_works_everywhere_until_it_is_revoked(cluster):
    first, second, third = cluster.nodes
    token = run(first, "token", "add", "web", "--roles", "read", "--keys", "web:*").stdout.strip()
    assert run(third, "reload").returncode == 0
    assert run(second, "token", "list").stdout.splitlines()[-1].split() == [
        "web", "read", "web:*", "*", "added", "0", "-"]
    with RESPConnection(third.resp_port) as redis:
        assert redis.pipeline([["AUTH", token], ["GET", "web:1"]]) == [OK, None]
        assert json.loads(run(second, "token", "revoke", "web", "--json").stdout) == {"pending": []}
        assert isinstance(redis.call("GET", "web:1"), Error)
    assert run(first, "token", "add", "web", "--roles", "read").returncode == 0
    assert [status(node, token) for node in cluster.nodes] == [401] * 3
    audit = send(third, "GET", "/v1/audit", **tokens.bearer("root")).json()["items"]
    assert [(item["key"], item["by"], item["action"]) for item in audit] == [
        ("tokens/web", "root", action) for action in ("changed", "deleted", "changed")]


def test_a_node_that_was_down_learns_of_a_revocation_and_a_restart_keeps_it(cluster):
    first, _, away = cluster.nodes
    away.kill()
    revoked = run(first, "token", "revoke", "app")
    assert revoked.returncode == 0 and "n3 is pending" in revoked.stderr
    away.start()
    wait_until(lambda: status(away, tokens.text("app")) == 401, "n3 refuses it")
    for node in cluster.nodes:
        node.kill()
    assert status(first.start(), tokens.text("app")) == 401


def test_status_warns_while_the_files_differ_in_a_valid_token(cluster):
    first, second, _ = cluster.nodes
    tokens.write(first.folder / "tokens.json", [ENTRIES[2], ENTRIES[0]])
    wait_until(lambda: "different tokens: n1 against n2, n3" in run(second, "status").stdout, "the warning")
    assert run(second, "token", "revoke", "app").returncode == 0
    assert "different tokens" not in run(second, "status").stdout


def test_bad_input_names_the_cure_and_changes_nothing(alone, start_node):
    before = run(alone, "token", "list").stdout
    for words, cure in [("add app --roles read", "choose another"), ("add new --roles raed", "read, write"),
                        ("revoke root", "tribe token add"), ("revoke nobody", "tribe token list")]:
        refused = run(alone, "token", *words.split())
        assert refused.returncode != 0 and cure in refused.stderr and not refused.stdout
    for words in ("list", "add new --roles admin", "revoke app"):
        for name in ("bound", "app"):
            assert run(alone, "token", *words.split(), token=tokens.text(name)).returncode == 4
    assert send(alone, "POST", "/v1/tokens", ENTRIES[1] | {"name": "twin"}, **tokens.bearer("root")).status == 409
    assert run(alone, "token", "list").stdout == before
    assert "tokensFile" in run(start_node(), "token", "add", "new", "--roles", "read").stderr


def test_one_of_the_last_two_admins_stays_when_both_revoke_themselves(alone):
    assert send(alone, "POST", "/v1/tokens", tokens.entry("next"), **tokens.bearer("root")).status == 200
    with ThreadPoolExecutor() as pool:
        answers = pool.map(lambda name: send(alone, "DELETE", f"/v1/tokens/{name}", **tokens.bearer(name)).status,
                           ["root", "next"])
    assert sorted(answers) == [200, 409]


def test_a_file_may_repeat_an_added_token_and_fill_the_table(alone, tmp_path):
    for name in ("both", "extra"):
        assert send(alone, "POST", "/v1/tokens", tokens.entry(name), **tokens.bearer("root")).status == 200
    tokens.write(tmp_path / "tokens.json", [tokens.entry(name) for name in ["root", "both", *map(str, range(998))]])
    wait_until(lambda: len(run(alone, "token", "list").stdout.splitlines()) == 1 + 1_000, "the full table")
    assert "revoke one" in run(alone, "token", "add", "more", "--roles", "read").stderr


def test_a_restore_is_answered_although_it_revokes_its_own_token(cluster, tmp_path):
    old, file = cluster["n1"], str(tmp_path / "backup")
    token = run(old, "token", "add", "next", "--roles", "read,admin").stdout.strip()
    assert "admin.env" in run(old, "token", "revoke", "root").stderr
    assert run(old, "token", "revoke", "root", token=token).returncode == 0
    assert run(old, "backup", file, token=token).returncode == 0
    with planned(1, tokensFile=str(old.folder / "tokens.json")) as new:
        node = new["n1"].start()
        assert run(node, "status", "--wait", "all").returncode == 0
        assert run(node, "restore", file).returncode == 0
        assert [status(node, each) for each in (tokens.text("root"), token)] == [401, 200]


def changes(node, name: str) -> list[int]:
    """The answers to an addition, a revocation and a restore."""
    caller = tokens.bearer(name)
    return [send(node, "POST", "/v1/tokens", tokens.entry("planted"), **caller).status,
            send(node, "DELETE", "/v1/tokens/app", **caller).status,
            send(node, "POST", "/v1/restore", "", **caller).status]


def test_a_replaced_node_changes_no_token_until_it_has_heard_of_the_revocations(cluster):
    first, second, replaced = cluster.nodes
    assert send(first, "POST", "/v1/tokens", tokens.entry("next"), **tokens.bearer("root")).status == 200
    assert send(first, "DELETE", "/v1/tokens/root", **tokens.bearer("next")).status == 200
    for node in cluster.nodes:
        node.kill()
    shutil.rmtree(data(replaced))
    replaced.start()
    assert changes(replaced, "root") == [503] * 3
    assert "tokens file" in run(replaced, "token", "revoke", "app").stderr
    second.start()
    wait_until(lambda: status(replaced, tokens.text("root")) == 401, "n3 has heard of it")
    assert run(replaced, "token", "revoke", "app", token=tokens.text("next")).returncode == 0


def test_a_node_that_has_lost_its_majority_changes_no_token(cluster):
    first, second, third = cluster.nodes
    second.kill()
    assert run(first, "token", "revoke", "bound").returncode == 0
    third.kill()
    wait_until(lambda: "alive" not in first.changes("n3")[-1]["message"], "n1 has noticed the broken link")
    assert changes(first, "root") == [503] * 3


def test_a_node_with_an_unreadable_registry_takes_no_token_until_other_nodes_have_filled_it(cluster):
    first, second, third = cluster.nodes
    assert run(first, "token", "revoke", "app").returncode == 0
    for node in cluster.nodes:
        node.kill()
    (data(first) / "registry").write_text("damaged")
    for _ in range(2):
        first.kill()
        first.start()
        assert [status(first, tokens.text(name)) for name in ("app", "root", "unknown")] == [503] * 3
        assert [send(first, "GET", path).status for path in ("/v1/listen?grant=any", "/readyz")] == [503, 503]
        with RESPConnection(first.resp_port) as redis:
            assert redis.call("AUTH", tokens.text("app")).code == "LOADING"

    second.start()
    third.start()
    assert run(first, "status", "--wait", "all").returncode == 0 and status(first, tokens.text("app")) == 401
    wait_until(lambda: not (data(first) / "registry.lost").exists(), "the recovery is on disk")
    for node in cluster.nodes:
        node.kill()
    assert [status(first.start(), tokens.text("app")), status(first, tokens.text("root"))] == [401, 200]


def test_nodes_that_have_all_lost_their_registries_wait_for_the_operator(cluster):
    first = cluster.nodes[0]
    assert run(first, "token", "revoke", "app").returncode == 0
    for node in cluster.nodes:
        node.kill()
        (data(node) / "registry").write_text("damaged")
    for node in cluster.nodes:
        node.start()
    # Nodes compare their registries as soon as they are linked.
    wait_until(lambda: all(node.output().count("member is alive") >= 2 for node in cluster.nodes), "all are linked")
    assert {status(node, tokens.text(name)) for node in cluster.nodes for name in ("app", "root")} == {503}

    for node in cluster.nodes:
        node.kill()
        tokens.write(node.folder / "tokens.json", [entry for entry in ENTRIES if entry["name"] != "app"])
        (data(node) / "registry.lost").unlink()
    for node in cluster.nodes:
        node.start()
    wait_until(lambda: {status(node, tokens.text("app")) for node in cluster.nodes} == {401}, "all judge tokens again")
    assert {status(node, tokens.text("root")) for node in cluster.nodes} == {200}


def test_an_unreadable_registry_fails_the_status_of_a_node_without_tokens_until_its_marker_is_deleted():
    with planned(1) as cluster:
        node = cluster["n1"].start()
        node.kill()
        (data(node) / "registry").write_text("damaged")
        for _ in range(2):
            assert "has lost its registry" in run(node.start(), "status").stdout
            node.kill()
        (data(node) / "registry.lost").unlink()
        assert run(node.start(), "status", "--wait", "all").returncode == 0


def test_a_token_gets_all_that_was_typed_and_the_list_shows_it(alone):
    options = ["--roles", "read, write", "--roles", "jobs", "--keys", "a:*", "--keys", " b:* ,c", "--queues", "mail",
               "--queues", "sms", "--database", "8", "--rate", "5"]
    assert run(alone, "token", "add", "web", *options).returncode == 0
    assert run(alone, "token", "list").stdout.splitlines()[-1].split() == [
        "web", "read,write,jobs", "a:*,b:*,c", "mail,sms", "added", "8", "5/s,", "burst", "10"]


def test_a_new_token_must_name_its_database_once_another_token_has_one(alone):
    def add(name: str, *options: str):
        return run(alone, "token", "add", name, "--roles", "read", *options)

    assert [add("zero", "--database", "0").returncode, add("plain").returncode] == [0, 0]
    assert add("worker", "--database", "8").returncode == 0
    refused = add("heir")
    assert refused.returncode == 2 and "--database" in refused.stderr and not refused.stdout
    assert "heir" not in run(alone, "token", "list").stdout
    assert add("heir", "--database", "0").returncode == 0


@pytest.mark.parametrize(("method", "path"), [("GET", "/v1/audit"), ("POST", "/v1/cluster/jobs/resume")])
def test_a_bound_admin_is_refused_what_covers_all_queues(alone, method, path):
    assert [send(alone, method, path, **tokens.bearer(name)).status for name in ("bound", "root")] == [403, 200]
