"""The setting `listen`."""
import socket

import pytest
import tokens
from cluster import tribe, write_secret
from job_clusters import planned
from resp_client import RESPConnection
from waiting import wait_until


def test_a_node_listens_without_resolving_its_name_and_still_announces_it():
    with planned(1, listen="0.0.0.0", tokensFile="tokens.json", secretFile="secret") as cluster:
        (node,) = cluster.nodes
        node.id = "listener"
        node.entry |= {"id": node.id, "host": "tribe.invalid"}
        tokens.write(node.folder / "tokens.json", [tokens.entry("root")])
        write_secret(node.folder / "secret", "ab" * 32)
        cluster.give_settings(node)
        node.start()
        for port in ("http", "resp", "peer"):
            socket.create_connection(("127.0.0.2", node.entry[port]), 5).close()
        with RESPConnection(node.resp_port) as redis:
            redis.call("AUTH", tokens.text("root"))
            assert redis.call("CLUSTER", "SLOTS")[0][2][:2] == [b"tribe.invalid", node.resp_port]
        wait_until(lambda: tribe("health", "--node", node.id).returncode == 0, "it is found and ready", 30)


def test_tokens_stay_for_as_long_as_the_node_listens_beyond_loopback():
    with planned(1) as cluster:
        (node,) = cluster.nodes
        tokens.write(node.folder / "tokens.json", [tokens.entry("root")])
        write_secret(node.folder / "secret", "ab" * 32)
        cluster.give_settings(node, listen="0.0.0.0", tokensFile="tokens.json", secretFile="secret")
        cluster.give_settings(node.start())
        assert "tokensFile is required" in tribe("reload", "--url", node.url, TRIBE_TOKEN=tokens.text("root")).stderr


@pytest.mark.parametrize("address, words", [
    ("0.0.0.0", "tokensFile is required"), ("::", "secretFile is required"), ("localhost", "an IP address"),
    ("0.0.0.0:80", "an IP address")])
def test_an_open_or_malformed_address_is_refused(address, words):
    with planned(1, listen=address) as cluster:
        assert words in tribe("config", "check", str(cluster["n1"].settings_file)).stderr
