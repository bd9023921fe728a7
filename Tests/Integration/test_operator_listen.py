"""The setting `listen`."""
import socket
from contextlib import ExitStack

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


def ports_at(host: str, node) -> list[str]:
    def answers(port: int) -> bool:
        with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as probe:
            return probe.connect_ex((host, port)) == 0

    return [port for port in ("http", "resp", "peer") if answers(node.entry[port])]


def has_ipv6() -> bool:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


@pytest.mark.skipif(not has_ipv6(), reason="this machine has no IPv6")
def test_a_node_that_is_insecure_only_for_want_of_tls_listens_on_ipv6():
    with planned(1, secret=True, listen="0.0.0.0", insecure=True, tokensFile="tokens.json") as cluster:
        (node,) = cluster.nodes
        tokens.write(node.folder / "tokens.json", [tokens.entry("root")])
        assert ports_at("::1", node.start()) == ["http", "resp", "peer"]


@pytest.mark.skipif(not has_ipv6(), reason="this machine has no IPv6")
@pytest.mark.parametrize("is_insecure, host, taken, at_ipv6", [
    (False, "127.0.0.1", None, ["http", "resp", "peer"]), (False, "127.0.0.1", "resp", ["http", "peer"]),
    (True, "127.0.0.1", None, []), (True, "::1", None, ["http", "resp", "peer"])])
def test_all_addresses_include_ipv6_unless_an_insecure_roster_has_none(is_insecure, host, taken, at_ipv6):
    access = {"insecure": True} if is_insecure else {"tokensFile": "tokens.json", "secretFile": "secret"}
    with planned(1, listen="0.0.0.0", loops=2, **access) as cluster, ExitStack() as others:
        (node,) = cluster.nodes
        node.entry["host"] = host
        tokens.write(node.folder / "tokens.json", [tokens.entry("root")])
        write_secret(node.folder / "secret", "ab" * 32)
        cluster.give_settings(node)
        if taken:
            others.enter_context(socket.create_server(("::1", node.entry[taken]), family=socket.AF_INET6))
        node.start()
        others.close()
        assert ports_at("127.0.0.2", node) == ["http", "resp", "peer"] and ports_at("::1", node) == at_ipv6
        assert node.has_logged("not listening on IPv6") == bool(taken)
