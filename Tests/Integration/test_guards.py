"""Nobody gets more than they were given (docs/security.md). test_tokens_cluster.py has a cluster's lost registry."""
import json
import socket
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
import tokens
from certificates import Certificate
from channels import Listener, grant
from cluster import ClusterMember, tribe
from http_client import Connection
from job_clusters import data, planned, running
from privileges import require_root
from receiver import send
from upstash import BEARER, run
from waiting import wait_until

ENTRIES = [tokens.entry("root", [*tokens.ALL_ROLES, "scripts"]), tokens.entry("leaked"),
           tokens.entry("writer", ["write", "scripts"])]
# For documentation (RFC 5737), so it counts as public. Nodes have it only in a namespace without any link.
PUBLIC = "192.0.2.1"


@pytest.fixture(scope="module")
def open_node() -> Iterator[ClusterMember]:
    """As the package starts it."""
    with running(1, jobPartitions=1) as cluster:
        yield cluster["n1"]


@pytest.fixture
def tokens_file(tmp_path: Path) -> str:
    return str(tokens.write(tmp_path / "tokens.json", ENTRIES))


@pytest.fixture
def guarded(tokens_file: str) -> Iterator[ClusterMember]:
    """A single node with tokens, and without a secret."""
    with planned(1, jobPartitions=1, tokensFile=tokens_file) as cluster:
        yield start_guarded(cluster["n1"])


def start_guarded(node: ClusterMember) -> ClusterMember:
    assert "all is well" in as_root(node.start(), "status", "--wait", "all")
    return node


def as_root(node: ClusterMember, *words: str) -> str:
    result = tribe(*words, "--url", node.url, TRIBE_TOKEN=tokens.text("root"))
    assert result.returncode == 0, result
    return str(result.stdout)


def refusal(node: ClusterMember) -> str:
    """What `tribe config check` and the start both say."""
    checking = [*node.prefix, str(node.program), "config", "check", str(node.settings_file), "--node", node.id]
    check, start = (subprocess.run(words, capture_output=True, text=True, timeout=20, check=False)
                    for words in (checking, node.command()))
    assert (check.returncode, start.returncode) == (2, 2) and check.stderr in start.stderr, (check, start)
    return check.stderr


@pytest.mark.parametrize(("method", "query", "headers"), [
    ("GET", "", {}), ("GET", "?_token=any", {}), ("GET", "", {"Authorization": "Basic YTpi"}), ("HEAD", "", {}),
    ("HEAD", "", BEARER)])
def test_fetching_a_link_changes_nothing(open_node: ClusterMember, method: str, query: str,
                                         headers: dict[str, str]) -> None:
    with Connection(open_node.port) as client:
        run(client, "SET", "session", "ada")
        for path in ("/flushall", "/db/0/set/session/eve", "/getdel/session", "/config/set/maxmemory/99999999",
                     "/eval/return%20redis.call('DEL','session')/0", "/publish/news/x", "/script/flush", "/pipeline"):
            answer = client.request(method, path + query, headers)
            assert (answer.status, answer["allow"]) == (405, "POST, PUT"), path
        assert client.request(method, "/get/session" + query, headers).status == 200
        assert run(client, "GET", "session") == "ada"


def test_a_get_with_a_valid_token_writes_and_a_head_does_not(guarded: ClusterMember) -> None:
    query = f"?_token={tokens.text('root')}"
    assert send(guarded, "GET", "/incr/count").status == 401
    assert send(guarded, "HEAD", "/incr/count" + query).status == 405
    assert send(guarded, "GET", "/incr/count" + query).json() == {"result": 1}
    assert send(guarded, "GET", "/incr/count", **tokens.bearer("root")).json() == {"result": 2}


def test_a_token_that_only_writes_gets_no_value_over_http(guarded: ClusterMember) -> None:
    writer = tokens.bearer("writer")
    assert send(guarded, "PUT", "/v1/cache/pin", 4711, **writer).status == 201
    assert send(guarded, "POST", "/", ["SET", "pin", 4711], **writer).status == 200
    for method, path, body in [
            ("GET", "/v1/cache/pin?refresh=1s", None), ("POST", "/v1/cache/pin/increment", {"by": 0}),
            ("POST", "/v1/cache/batch", {"operations": [{"op": "increment", "key": "pin", "by": 0}]}),
            ("POST", "/", ["INCRBY", "pin", 0]), ("POST", "/multi-exec", [["GETEX", "pin"]]),
            ("POST", "/pipeline", [["SET", "pin", 1, "NX", "GET"]]),
            ("POST", "/", ["EVAL", "return redis.call('GETEX', KEYS[1])", 1, "pin"])]:
        refused = send(guarded, method, path, body, **writer).body
        assert b"4711" not in refused and b"role read" in refused, path
        assert b"4711" in send(guarded, method, path, body, **tokens.bearer("root")).body, path


def test_a_single_node_signs_grants_with_a_secret_of_its_own(open_node: ClusterMember) -> None:
    with running(1, jobPartitions=1) as cluster:
        node = cluster["n1"]
        own = grant(node, "news")
        assert Listener(open_node, own).opening == 401
        node.kill()
        cluster.start()
        with closing(Listener(node, own)) as listener:
            assert listener.opening == "position"

        node.kill()
        (data(node) / "grants.secret").write_text("damaged")
        cluster.start()
        assert Listener(node, own).opening == 401
        with closing(Listener(node, grant(node, "news"))) as listener:
            assert listener.opening == "position"


def test_several_nodes_without_a_secret_give_no_grants() -> None:
    with planned(2) as cluster:
        answer = send(cluster["n1"].start(), "POST", "/v1/grants", {"channels": ["news"]})
        assert answer.status == 409 and "secretFile" in answer.json()["detail"]


def test_a_single_node_with_tokens_and_no_secret_takes_no_peer(guarded: ClusterMember) -> None:
    with socket.create_connection(("127.0.0.1", guarded.entry["peer"]), 5) as peer:
        assert peer.recv(1) == b""

    with planned(1, jobPartitions=1, generation=2) as cluster:
        other = cluster["n1"]
        other.id = other.entry["id"] = "n2"
        cluster.give_settings(other, nodes=[guarded.entry, other.entry])
        other.start()
        wait_until(lambda: "isolated" in str(other.get("/v1/cluster")), "it has tried in vain", 30, 0.2)
    members = send(guarded, "GET", "/v1/cluster", **tokens.bearer("root")).json()["members"]
    assert [member["id"] for member in members] == ["n1"]


def test_several_nodes_with_tokens_need_a_secret_on_loopback_too(tokens_file: str) -> None:
    with planned(2, tokensFile=tokens_file) as cluster:
        said = refusal(cluster["n1"])
    assert "secretFile is required" in said and "Name a file" in said


@pytest.mark.parametrize("harm", ["damaged", "deleted"])
def test_a_single_node_with_tokens_does_not_start_without_its_registry(guarded: ClusterMember, tokens_file: str,
                                                                       harm: str) -> None:
    assert send(guarded, "POST", "/v1/jobs", {"type": "t", "delay": "1h"}, **tokens.bearer("root")).status == 202
    as_root(guarded, "token", "revoke", "leaked")
    assert guarded.stop() == 0
    registry, marker = data(guarded) / "registry", data(guarded) / "registry.lost"
    registry.unlink()
    if harm == "damaged":
        registry.write_text("damaged")

    said = refusal(guarded)
    with pytest.raises(RuntimeError, match="ended with 2"):
        guarded.start()
    assert said == refusal(guarded)
    assert "tokensFile" in said and f"delete {marker}" in said and said in guarded.output()

    tokens.write(Path(tokens_file), [entry for entry in ENTRIES if entry["name"] != "leaked"])
    marker.unlink()
    for _ in range(2):
        start_guarded(guarded)
        assert send(guarded, "GET", "/v1/cluster", **tokens.bearer("leaked")).status == 401
        wait_until(lambda: "upgrade" not in as_root(guarded, "status"), "status offers no way back")
        assert guarded.stop() == 0


def test_peers_that_only_the_saved_roster_lists_need_a_secret_too(tokens_file: str) -> None:
    with planned(2, jobPartitions=1) as cluster:
        node = cluster.start()["n1"]
        assert node.stop() == 0
        node.write(cluster.members([node]) | {"tokensFile": tokens_file})
        with pytest.raises(RuntimeError, match="secretFile is required: .* other nodes have joined"):
            node.start()


def test_the_files_of_a_node_are_its_owners_alone(open_node: ClusterMember) -> None:
    expected = {"timeline.sqlite", "grants.secret", "snapshot", "jobs-00.sqlite"}
    assert send(open_node, "POST", "/v1/jobs", {"type": "t"}).status == 202
    assert open_node.stop() == 0
    open_node.start()
    wait_until(lambda: expected <= {file.name for file in data(open_node).iterdir()}, "all files exist", 30)
    with open_node.stalled(0):
        assert [file.name for file in data(open_node).iterdir() if file.stat().st_mode & 0o077] == []


def test_init_takes_public_addresses_because_it_sets_tls(tmp_path: Path) -> None:
    for words in ("init", "shop", PUBLIC, "192.0.2.2"), ("join-file",):
        result = tribe(*words, "--dir", str(tmp_path))
        assert result.returncode == 0, result.stderr


@pytest.fixture
def namespace() -> Iterator[tuple[str, ...]]:
    """What to put before a command that is to run in a network of its own, which has PUBLIC and 10.0.0.1."""
    require_root("a network namespace")
    script = f"ip link set lo up; for each in {PUBLIC} 10.0.0.1; do ip address add $each/32 dev lo; done; echo; cat"
    command = ["unshare", "--net", "sh", "-ec", script]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout is not None and holder.stdout.readline() == b"\n"
        yield "nsenter", f"--target={holder.pid}", "--net"


def answer_inside(namespace: tuple[str, ...], *words: str) -> str:
    return subprocess.run([*namespace, *words], capture_output=True, text=True, timeout=20, check=False).stdout


def answers_at(host: str, node: ClusterMember, namespace: tuple[str, ...]) -> list[str]:
    """Of the HTTP port, and of the Redis port."""
    url = f"http://{host}:{node.port}/livez"
    redis = f"exec 3<> /dev/tcp/{host}/{node.resp_port}; echo PING >&3; head -n 1 <&3"
    return [answer_inside(namespace, "curl", "--silent", "--noproxy", "*", url),
            answer_inside(namespace, "bash", "-c", redis)]


@pytest.mark.parametrize("is_insecure", [False, True])
def test_a_wildcard_serves_a_public_address_only_with_tls_or_insecure(namespace: tuple[str, ...], tokens_file: str,
                                                                      is_insecure: bool) -> None:
    with planned(1, secret=True, tokensFile=tokens_file, listen="0.0.0.0", insecure=is_insecure) as cluster:
        node = cluster["n1"]
        node.prefix = namespace
        node.start()
        served = answers_at("127.0.0.1", node, namespace)
        assert served[0] == "ok\n" and "NOAUTH" in served[1] and answers_at("10.0.0.1", node, namespace) == served

        http, redis = answers_at(PUBLIC, node, namespace)
        if is_insecure:
            assert [http, redis] == served
        else:
            assert json.loads(http)["code"] == "tls_required" and "tls.cert" in http and "tls.cert" in redis


def test_a_public_address_needs_tls(namespace: tuple[str, ...], tokens_file: str, tmp_path: Path) -> None:
    with planned(1, secret=True, tokensFile=tokens_file, listen=PUBLIC) as cluster:
        node = cluster["n1"]
        node.prefix = namespace
        said = refusal(node)
        assert f"tls.cert is required: {PUBLIC} is a public address" in said and "insecure" in said

        files = Certificate(tmp_path)
        cluster.give_settings(node, tls={"cert": str(files.certificate), "key": str(files.key)})
        node.start()
        curl = ("curl", "--silent", "--noproxy", "*", "--cacert", str(files.authority))
        name = f"localhost:{node.port}"
        assert answer_inside(namespace, *curl, "--resolve", f"{name}:{PUBLIC}", f"https://{name}/livez") == "ok\n"


def test_a_name_with_a_public_address_needs_tls(namespace: tuple[str, ...], tokens_file: str, tmp_path: Path) -> None:
    hosts = tmp_path / "hosts"
    hosts.write_text(f"{PUBLIC} tribe.test\n")
    with planned(1, secret=True, tokensFile=tokens_file) as cluster:
        node = cluster["n1"]
        node.entry["host"] = "tribe.test"
        cluster.give_settings(node)
        bind = 'mount --bind "$0" /etc/hosts && exec "$@"'
        node.prefix = (*namespace, "unshare", "--mount", "sh", "-c", bind, str(hosts))
        assert f"tls.cert is required: {PUBLIC} is a public address" in refusal(node)
