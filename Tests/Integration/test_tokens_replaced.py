"""A replaced server knows only its tokens file until it has heard from another node."""
import shutil

import pytest
import tokens
from cluster import tribe
from http_client import Connection
from job_clusters import data, planned
from resp_client import RESPConnection
from waiting import wait_until

pytestmark = pytest.mark.heavy


def answer(node, token, path="/v1/cache/price"):
    with Connection(node.port) as http:
        return http.request("GET", path, {"Authorization": f"Bearer {token}"}).status


def test_unknown_tokens_are_sent_to_other_nodes_and_status_names_a_revoked_one():
    with planned(3, secret=True, tokensFile="tokens.json") as cluster:
        first, second, replaced = cluster.nodes
        old = tokens.text("owner")
        for node in cluster.nodes:
            tokens.write(node.folder / "tokens.json", [tokens.entry("owner")])
        first.start()
        assert (answer(first, old), answer(first, "unknown")) == (404, 503)
        second.start()
        replaced.start()
        wait_until(lambda: all(answer(node, "unknown") == 401 for node in cluster.nodes), "all have compared", 30, 0.5)

        def run(token, *words):
            return tribe(*words, "--url", first.url, TRIBE_TOKEN=token)

        adding = ("token", "add", "heir", "--roles", "read,admin")
        new = wait_until(lambda: run(old, *adding).stdout.strip(), "it is added", 30, 0.5)
        assert "still lists the revoked token owner" in run(new, "token", "revoke", "owner").stderr
        status = run(new, "status", "--wait", "all", "--timeout", "50s")
        assert status.returncode == 0 and "n3 still lists the revoked token owner" in " ".join(status.stdout.split())

        for node in cluster.nodes:
            node.kill()
        shutil.rmtree(data(replaced))
        replaced.start()
        assert {answer(replaced, new, path) for path in ["/v1/cache/price", "/get/price", "/v2/queues"] * 30} == {503}
        with RESPConnection(replaced.entry["resp"]) as redis:
            assert redis.call("AUTH", new).code == "LOADING"

        first.start()
        assert answer(first, "unknown") == 401, "it has saved tokens"
        wait_until(lambda: answer(replaced, new) != 503, "it has compared", 30)
        assert answer(replaced, new) == 404 and answer(replaced, old) in (401, 429)
