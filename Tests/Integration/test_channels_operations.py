"""Channels while nodes fail, fill up, change their secrets and are restored."""
import hashlib
import json

import pytest
from channels import LOG, SETTINGS, Listener, command, grant, publish
from cluster import tribe, write_secret
from job_clusters import planned, running
from receiver import send
from waiting import wait_until

pytestmark = pytest.mark.full


def test_a_listener_resumes_through_each_death_and_is_told_when_the_majority_is_gone():
    with running(**SETTINGS, secret=True) as cluster:
        granted = grant(cluster["n1"], "a")
        position = None
        for node in cluster.nodes:
            first, second = cluster.others(node)
            staying = Listener(first, granted, position)
            node.kill()
            publish(second, "a", node.id)
            assert staying.next() == Listener(second, granted, position).next() == ("a", node.id)
            position = staying.position
            node.start()
            cluster.wait_until_settled()

        for node in cluster.others(first):
            node.kill()
        assert (Listener(first, granted).opening, staying.next()) == ("unavailable", "unavailable")
        wait_until(lambda: "events for listeners cannot be read" in first.output(), "the log says why", 30)


def test_listeners_leave_a_quarter_of_the_connections_and_end_at_a_stop():
    with running(1, **SETTINGS, limits={"connections": 40}) as cluster:
        node = cluster["n1"]
        granted = grant(node, "a")
        listeners = [Listener(node, granted) for _ in range(31)]
        assert [each.opening for each in listeners] == ["position"] * 30 + ["full"]
        wait_until(lambda: "listeners" in str(node.get("/v1/cluster/status").get("warnings")), "status warns")
        assert node.stop() == 0 and {each.next() for each in listeners[:30]} == {"unavailable"}
        assert granted not in node.output()


def test_a_grant_outlasts_a_new_secret_and_ends_with_the_rights_of_its_token():
    token = "t" * 40
    bearer = {"Authorization": f"Bearer {token}"}
    with planned(1, **SETTINGS, secretFile="secret", tokensFile="tokens.json") as cluster:
        node = cluster["n1"]

        def bind(*keys: str):
            entry = {"name": "shop", "sha256": hashlib.sha256(token.encode()).hexdigest(), "roles": ["read", "write"]}
            write_secret(node.folder / "tokens.json", json.dumps([entry | {"keys": keys}]))

        bind("a", "b")
        write_secret(node.folder / "secret", "1" * 32)
        cluster.give_settings(node)
        node.start()
        granted = grant(node, "a", **bearer)
        kept = Listener(node, granted)
        narrowed = Listener(node, grant(node, "a", "b", **bearer))
        for path, body in (("channels/c/events", 1), ("channels/c/revoke", None), ("grants", {"channels": ["a", "c"]})):
            assert send(node, "POST", f"/v1/{path}", body, **bearer).status == 403

        write_secret(node.folder / "secret", "2" * 32, "1" * 32)
        bind("a")
        assert narrowed.next() == "revoked"
        publish(node, "a", 1, **bearer)
        assert kept.next() == Listener(node, granted).next() == ("a", 1)
        write_secret(node.folder / "secret", "2" * 32)
        wait_until(lambda: Listener(node, granted).opening == 401, "the old secret is gone", 30, 0.2)


@pytest.mark.parametrize("count, awaits", [(1, False), (3, False), (3, True)])
def test_a_restore_voids_grants_and_positions(tmp_path, count, awaits):
    file = str(tmp_path / "backup")
    # Both clusters have one secret, so that only the restore can void the grant.
    settings = SETTINGS | {"secretFile": str(tmp_path / "secret")}
    write_secret(tmp_path / "secret", "1" * 32)
    with running(1, **settings) as cluster:
        node = cluster["n1"]
        old = grant(node, "a")
        position = publish(node, "a", 1)
        command(node, "SET", "other", "kept")
        assert tribe("backup", file, "--url", node.url).returncode == 0
        assert LOG in tribe("restore", file, "--url", node.url).stderr

    with planned(count, **settings, jobs={"awaitRestore": awaits}) as cluster:
        cluster.start(settled=not awaits)
        node = cluster.nodes[-1]
        assert Listener(node, old).opening == ("unavailable" if awaits else 401)
        restore = tribe("restore", file, "--url", node.url)
        assert restore.returncode == 0, restore.stderr
        cluster.wait_until_settled()
        assert command(node, "KEYS", "*") == ["other"] and Listener(node, old).opening == 401
        assert Listener(node, grant(node, "a"), position).opening == "gap"
