"""Where nodes run: containers, secrets that others mount, names that clients know them by, files that people save."""
import json
import os
import socket
import subprocess
import termios

import pytest
import tokens
from certificates import Certificate
from cluster import Cluster, is_listening, tribe
from http_client import Connection, render_request
from servers import TRIBE
from waiting import wait_until

NOBODY = 65_534
NAME = "cache.example.com"


@pytest.fixture
def lone_node(tmp_path):
    """A node of a settings file, which a test starts."""
    cluster = Cluster(1)
    yield cluster.nodes[0], cluster
    cluster.end()


@pytest.mark.parametrize("host", ["127.0.0.1", "127.0.0.2"])
def test_the_health_check_of_the_container_needs_neither_address_nor_token(lone_node, host):
    node, cluster = lone_node
    node.entry["host"] = host
    # Other nodes may run on this machine.
    node.id = node.entry["id"] = f"n{node.entry['http']}"
    tokens.write(node.folder / "tokens.json", [tokens.entry("web")])
    cluster.give_settings(node, tokensFile="tokens.json")
    node.start()

    wait_until(lambda: tribe("health", "--node", node.id).returncode == 0, "the node is healthy")
    node.kill()
    assert tribe("health", "--node", node.id).returncode == 3


def ask(port: int, path: str, tls=None, headers: dict | None = None) -> int:
    with Connection(port, tls=tls) as client:
        client.send(render_request("GET", path, NAME, headers, None))
        return client.read_response().status


def test_a_node_answers_to_the_names_of_its_certificate(start_node, tmp_path):
    certificate = Certificate(tmp_path, names=("localhost", NAME))
    node = start_node(tls=certificate)
    assert ask(node.port, "/v1/cache", tls=certificate.client()) == 200


def test_a_node_answers_to_the_names_of_the_settings(start_node):
    node = start_node(settings={"TRIBE_HOSTNAMES": "*.example.com"})
    assert ask(node.port, "/v1/cache") == 200


def test_probes_are_answered_by_any_name_and_nothing_else_is(start_node):
    node = start_node()
    assert [ask(node.port, path) for path in ("/livez", "/readyz")] == [200, 200]
    assert [ask(node.port, path) for path in ("/readyz?verbose", "/v1/cache", "/")] == [403] * 3


@pytest.mark.skipif(os.geteuid() != 0, reason="gives files away")
@pytest.mark.parametrize("access", ["group", "list"])
def test_secrets_of_root_that_were_mounted_for_the_service_are_taken(lone_node, access):
    node, cluster = lone_node
    tokens.write(node.folder / "tokens.json", [tokens.entry("web")])
    (node.folder / "secret").write_text("s" * 64)
    cluster.give_settings(node, tokensFile="tokens.json", secretFile="secret")
    node.folder.chmod(0o755)
    for name in ("tokens.json", "secret"):
        os.chown(node.folder / name, 0, NOBODY if access == "group" else 0)
        (node.folder / name).chmod(0o440 if access == "group" else 0o400)
        if access == "list":
            os.setxattr(node.folder / name, "system.posix_acl_access", reading_by(NOBODY))
    checked = subprocess.run([TRIBE, "config", "check", node.settings_file, "--node", "n1"], capture_output=True,
                             text=True, user=NOBODY, group=NOBODY, extra_groups=[], timeout=20, check=False)
    assert checked.returncode == 0, checked.stderr


def reading_by(user: int) -> bytes:
    """An access list of acl(5) in the kernel's form: the owner and this user may read."""
    owner, named, group, mask, other = 1, 2, 4, 16, 32
    entries = [(owner, 4, -1), (named, 4, user), (group, 0, -1), (mask, 4, -1), (other, 0, -1)]
    parts = [tag.to_bytes(2, "little") + rights.to_bytes(2, "little") + (who & 0xFFFFFFFF).to_bytes(4, "little")
             for tag, rights, who in entries]
    return (2).to_bytes(4, "little") + b"".join(parts)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_settings_and_tokens_are_read_however_an_editor_saved_them(lone_node, encoding):
    node, cluster = lone_node
    tokens.write(node.folder / "tokens.json", [tokens.entry("web")])
    cluster.give_settings(node, tokensFile="tokens.json")
    for file in (node.settings_file, node.folder / "tokens.json"):
        file.write_bytes(file.read_text().encode(encoding))
    node.start()
    assert ask(node.port, "/livez") == 200


@pytest.mark.parametrize("settings", [
    {"secretFile": "saved"}, {"tokensFile": "saved"}, {"alerts": {"slackWebhookFile": "saved"}},
    {"jobs": {"push": {"keysFile": "saved"}}}], ids=str)
def test_a_file_that_is_not_text_is_named(lone_node, settings):
    node, cluster = lone_node
    (node.folder / "saved").write_bytes("é".encode("latin-1") * 40)
    (node.folder / "saved").chmod(0o600)
    cluster.give_settings(node, **settings)
    checked = tribe("config", "check", str(node.settings_file), "--node", "n1")
    assert checked.returncode != 0 and "saved is not text: save it as UTF-8" in checked.stdout + checked.stderr


def test_a_piped_payload_that_is_not_text_is_a_mistake_of_usage():
    refused = subprocess.run([TRIBE, "jobs", "enqueue", "t", "-"], input=b'"\xe9"', capture_output=True, check=False)
    assert (refused.returncode, refused.stderr) == (2, b"tribe: /dev/stdin is not text: save it as UTF-8\n")


@pytest.mark.parametrize("url", ["https://example.com:99999/hook", "https://example.com/hook\u200b"], ids=ascii)
def test_a_url_that_cannot_work_is_refused_before_the_first_alert(lone_node, url):
    node, cluster = lone_node
    cluster.give_settings(node, alerts={"webhooks": [{"url": url}]})
    checked = tribe("config", "check", str(node.settings_file), "--node", "n1")
    assert checked.returncode != 0 and "a URL such as" in checked.stdout + checked.stderr


@pytest.mark.parametrize("text", ["[\n// web\n]", "[{},]"])
def test_comments_and_commas_in_the_tokens_file_are_named(lone_node, text):
    node, cluster = lone_node
    tokens.write(node.folder / "tokens.json", text)
    cluster.give_settings(node, tokensFile="tokens.json")
    started = tribe("start", "--config", str(node.settings_file), "--node", "n1")
    assert started.returncode == 2
    assert "JSON has no comments, and no comma before a closing bracket" in started.stderr


def test_a_host_that_is_a_name_is_no_fault_to_the_doctor(lone_node):
    node, cluster = lone_node
    node.entry["host"] = "localhost"
    cluster.give_settings(node)
    report = tribe("doctor", "--json", "--config", str(node.settings_file), "--node", node.id)
    ports = [finding for finding in json.loads(report.stdout)["findings"] if finding["subject"] == "port"]
    assert len(ports) == 3 and all(finding["severity"] == "ok" for finding in ports), ports


def test_the_doctor_minds_a_running_node_only_if_it_is_of_another_cluster(lone_node):
    node, cluster = lone_node
    cluster.give_settings(node)
    node.start()

    def ports(file) -> list[tuple[str, bool]]:
        findings = json.loads(tribe("doctor", "--json", "--config", str(file), "--node", node.id).stdout)["findings"]
        return [(each["severity"], "running node n1" in each["detail"]) for each in findings
                if each["subject"] == "port"]

    assert ports(node.settings_file) == [("ok", True)] * 3
    other = node.folder / "other.json"
    other.write_text(json.dumps(cluster.members() | {"cluster": "other"}))
    assert ports(other) == [("fault", False)] * 3


@pytest.mark.parametrize("held", ["peer", "http", "resp"])
def test_a_port_that_is_taken_is_an_exit_status_of_its_own(lone_node, held):
    node, _ = lone_node
    with socket.create_server((node.entry["host"], node.entry[held])):
        started = tribe("start", "--config", str(node.settings_file), "--node", "n1")
    assert started.returncode == 2 and "another process listens there" in started.stderr


def test_variables_of_kubernetes_services_are_ignored(start_node):
    endings = ["SERVICE_HOST", "SERVICE_PORT", "SERVICE_PORT_HTTP", "PORT", "PORT_8080_TCP", "PORT_8080_TCP_ADDR"]
    node = start_node(settings={f"{service}_{ending}": "tcp://127.0.0.1:1"
                                for service in ("TRIBE", "TRIBE_CACHE", "TRIBE_JOBS") for ending in endings})
    assert ask(node.port, "/livez") == 200


def test_a_node_serves_while_its_terminal_is_stopped(lone_node):
    node, cluster = lone_node
    screen, terminal = os.openpty()
    os.set_blocking(screen, False)
    with open(screen, "rb", buffering=0) as output, open(terminal, "wb"):
        shown = bytearray()

        def shows(text: bytes) -> bool:
            shown.extend(output.read(1 << 16) or b"")
            return text in shown

        node.process = subprocess.Popen(node.command(), stdout=terminal, stderr=terminal, env=node.environment(),
                                        start_new_session=True)
        node.port = node.entry["http"]
        wait_until(lambda: shows(b"listens on") and is_listening(node.port), "the node has started")
        # As Ctrl-S does.
        termios.tcflow(terminal, termios.TCOOFF)
        for generation in (2, 3):
            cluster.give_settings(node, generation=generation)
            assert tribe("reload", "--url", node.url).returncode == 0
        assert ask(node.port, "/livez") == 200 and not shows(b"settings reloaded")
        termios.tcflow(terminal, termios.TCOON)
        wait_until(lambda: shows(b"settings reloaded"), "the lines appear")
