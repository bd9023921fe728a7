"""Nodes that cannot reach each other: both say so, and name the likely cause."""
import secrets
import socket

import pytest
from cluster import Cluster, tribe, write_secret
from http_client import Connection
from privileges import require_root
from waiting import wait_until

WARNING_SECONDS = 10


@pytest.fixture
def pair():
    """Two nodes that a test gives settings, and starts."""
    cluster = Cluster(2)
    yield cluster
    cluster.end()


def isolation(node) -> str | None:
    return node.get("/v1/cluster")["conditions"].get("isolated")


def doctor(node) -> str:
    return tribe("doctor", "--config", str(node.settings_file), "--node", node.id).stdout


def wait_until_isolated(nodes, cause: str):
    wait_until(lambda: all(map(isolation, nodes)), "both say that they serve alone", WARNING_SECONDS)
    for node in nodes:
        assert cause in isolation(node)
        logged = [line for line in node.log() if line["level"] == "warning" and line.get("condition") == "isolated"]
        assert len(logged) == 1 and cause in logged[0]["detail"]


def test_with_different_secrets_both_say_so_wherever_an_operator_looks(pair):
    for node in pair.nodes:
        write_secret(node.folder / "secret", secrets.token_hex(32))
        pair.give_settings(node, secretFile="secret")
        node.start()
    wait_until_isolated(pair.nodes, "compare the secretFile of both nodes")
    node = pair.nodes[0]
    with Connection(node.port) as client:
        assert "[-]isolated " in client.request("GET", "/readyz?verbose").body.decode()
    status = tribe("status", "--url", node.url)
    assert status.returncode == 1 and "reached no other node" in status.stdout
    assert max(map(len, status.stdout.splitlines())) <= 80, status.stdout
    assert "another secret" in doctor(node)


def test_a_peer_port_that_drops_packets_is_blamed_on_a_firewall(pair):
    node, other = pair.nodes
    address = (other.entry["host"], other.entry["peer"])
    # With its backlog full, a listener ignores further attempts to connect.
    with socket.create_server(address, backlog=0), socket.create_connection(address):
        node.start()
        wait_until_isolated([node], "a firewall may block the port")
        assert "firewall" in doctor(node)


def test_nodes_of_different_clusters_say_so_and_log_each_refusal_once(pair):
    for node in pair.nodes:
        node.write(pair.members() | {"cluster": f"shop-{node.id}"})
        node.start()
    wait_until_isolated(pair.nodes, 'compare "cluster" in the settings')
    for node in pair.nodes:
        refusals = [line for line in node.log() if "refused" in line["message"]]
        # By this node and by the other one.
        assert 1 <= len(refusals) <= 2, refusals
    assert "another cluster" in doctor(pair.nodes[0])


@pytest.mark.parametrize("secret", [False, True])
def test_the_doctor_reaches_a_peer_without_disturbing_it(start_cluster, secret):
    node, other = start_cluster(2, secret=secret).nodes
    assert "n2 can be reached" in doctor(node)
    assert other.states()["n1"] == "alive" and not [line for line in other.log() if "refused" in line["message"]]
    other.kill()
    assert "nothing listens" in doctor(node)


@pytest.mark.parametrize("spoil", [lambda text: "\ufeff" + text, lambda text: text + "  ", lambda text: text + "\r"],
                         ids=["byte order mark", "blanks", "carriage return"])
def test_a_secret_that_went_through_an_editor_is_the_same_secret(pair, spoil):
    secret = secrets.token_hex(32)
    for node, text in zip(pair.nodes, [secret, spoil(secret)]):
        write_secret(node.folder / "secret", text)
        pair.give_settings(node, secretFile="secret")
        node.start()
    pair.wait_until_well()


def test_a_host_that_is_loopback_only_for_its_own_node_is_reached_by_the_others(pair):
    """Debian's installer gives a machine's own name the address 127.0.1.1. Each node has an /etc/hosts of its own."""
    require_root("a mount namespace")
    for node, other in zip(pair.nodes, reversed(pair.nodes)):
        hosts = node.folder / "hosts"
        hosts.write_text(f"127.0.0.1 localhost\n127.0.1.1 web-{node.id}\n127.0.0.1 web-{other.id}\n")
        node.entry["host"] = f"web-{node.id}"
        node.prefix = ("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts))
    for node in pair.nodes:
        pair.give_settings(node, insecure=True)
        node.start()
    for node in pair.nodes:
        # As this process sees it.
        node.entry["host"] = "127.0.1.1"
    pair.wait_until_well()
    assert any("own name" in line["message"] for line in pair.nodes[0].log())
