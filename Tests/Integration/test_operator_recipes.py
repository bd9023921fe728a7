"""The file of scripts/deploy for HAProxy. test_containers.py has those for containers."""
import http.client
import json
import os
import re
import ssl
from contextlib import ExitStack, contextmanager

import pytest
from background import repeating
from certificates import Certificate
from cluster import tribe
from http_client import Connection, render_request
from job_clusters import planned
from resp_client import BrokenReply, RESPConnection
from servers import REPOSITORY, Server, Tribe, free_port
from waiting import wait_until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the recipes are for root")
DEPLOY = REPOSITORY / "scripts/deploy"
# HAProxy's limits are divided by this.
SCALE = 1000


class HAProxy(Server):
    """The shipped file, with this test's addresses and certificates, and smaller limits."""

    name = "haproxy"

    def __init__(self, nodes, authority):
        super().__init__()
        self.resp_port, self.own = free_port(), Certificate(self.folder, names=("tribe.example.com",))
        self.browser_port = free_port()
        (self.folder / "tribe.pem").write_text(self.own.pem + self.own.key.read_text())
        changes = {"bind :8443": f"bind 127.0.0.1:{self.port}", "bind :6380": f"bind 127.0.0.1:{self.resp_port}",
                   "bind :443": f"bind 127.0.0.1:{self.browser_port}",
                   "/etc/haproxy": str(self.folder), "/etc/ssl/certs/ca-certificates.crt": str(authority)}
        for number, node in enumerate(nodes, 1):
            changes[f"tribe{number}.example.com:8443"] = f"127.0.0.1:{node.port}"
            changes[f"tribe{number}.example.com:6380"] = f"127.0.0.1:{node.resp_port} port {node.port}"
        text = (DEPLOY / "haproxy.cfg").read_text()
        for old, new in changes.items():
            assert old in text
            text = text.replace(old, new)
        text = re.sub(r"maxconn (\d+)", lambda found: f"maxconn {int(found[1]) // SCALE}", text)
        (self.folder / "haproxy.cfg").write_text(text)

    def command(self) -> list[str]:
        return ["/usr/sbin/haproxy", "-db", "-f", str(self.folder / "haproxy.cfg")]

    def ask(self, *words: str) -> tuple[int, bytes]:
        return self.post("/", words)

    def enqueue(self) -> int:
        return self.post("/v1/jobs", {"type": "mail"})[0]

    def post(self, path: str, body) -> tuple[int, bytes]:
        client = http.client.HTTPSConnection("127.0.0.1", self.port, context=self.own.client(), timeout=30)
        try:
            client.request("POST", path, json.dumps(body), {"Host": "tribe.example.com"})
            answer = client.getresponse()
            return answer.status, answer.read()
        finally:
            client.close()

    def count_twice(self) -> list[int]:
        with RESPConnection(self.resp_port, tls=self.own.client()) as redis:
            return [json.loads(self.ask("INCR", "n")[1])["result"], redis.call("INCR", "n")]


@contextmanager
def proxied(folder, **settings):
    """Three nodes behind HAProxy, and a function that waits until they are whole."""
    files = Certificate(folder, names=tuple(f"tribe{number}.example.com" for number in (1, 2, 3)))
    with planned(3, tls={"cert": str(files.certificate), "key": str(files.key)}, hostNames=["tribe.example.com"],
                 **settings) as cluster:
        def wait_until_whole():
            assert tribe("status", "--wait", "all", "--url", f"https://127.0.0.1:{cluster['n3'].port}",
                         TRIBE_CA_FILE=str(files.authority)).returncode == 0

        for node in cluster.nodes:
            node.start()
        wait_until_whole()
        with HAProxy(cluster.nodes, files.authority) as proxy:
            yield cluster, proxy, wait_until_whole


def test_haproxy_serves_both_ports_when_a_node_is_killed_and_none_without_a_majority(tmp_path):
    with proxied(tmp_path) as (cluster, proxy, _):
        assert [count for _ in range(3) for count in proxy.count_twice()] == [*range(1, 7)]
        cluster["n1"].kill()
        with RESPConnection(proxy.resp_port, tls=proxy.own.client()) as redis:
            assert redis.call("ECHO", "at once") == b"at once"
        assert [proxy.ask("PING")[0] for _ in range(6)] == [200] * 6
        wait_until(lambda: proxy.ask("GET", "n")[0] == 200, "database 0 has failed over", 30)
        assert [count for _ in range(3) for count in proxy.count_twice()] == [*range(7, 13)]
        cluster["n2"].kill()
        wait_until(lambda: b"No server is available" in proxy.ask("PING")[1], "the last node is left out", 30, 0.2)


def expect_one_node_for_redis(proxy):
    """A message that went to another node than its listener's would count nobody, and could overtake another."""
    def listen():
        with RESPConnection(proxy.resp_port, tls=proxy.own.client()) as listener:
            listener.call("SUBSCRIBE", "answer")
            if json.loads(proxy.ask("PUBLISH", "answer", "hello")[1]) != {"result": 1}:
                return False
            listener.read()
            counts = [json.loads(proxy.ask("PUBLISH", "answer", str(number))[1])["result"] for number in range(12)]
            with RESPConnection(proxy.resp_port, tls=proxy.own.client()) as redis:
                counts.append(redis.call("PUBLISH", "answer", 12))
            assert counts == [1] * 13
            assert [int(listener.read()[-1]) for _ in counts] == [*range(13)]
            return True

    wait_until(listen, "both sections have noticed the change", 15, 0.5)


def test_redis_traffic_stays_at_one_node_through_a_rolling_restart(tmp_path):
    statuses = []
    with proxied(tmp_path, limits={"drainDelay": "7s"}) as (cluster, proxy, wait_until_whole):
        first = cluster["n1"]
        expect_one_node_for_redis(proxy)
        with repeating(lambda: statuses.extend([proxy.ask("INCR", "n")[0], proxy.enqueue()])):
            assert first.stop() == 0
            expect_one_node_for_redis(proxy)
            with RESPConnection(proxy.resp_port, tls=proxy.own.client()) as left_behind:
                left_behind.call("SUBSCRIBE", "answer")
                first.start()
                with pytest.raises((BrokenReply, ConnectionError, ssl.SSLError)):
                    left_behind.read()
            wait_until_whole()
            assert cluster["n2"].stop() == 0
            cluster["n2"].start()
            wait_until_whole()
        expect_one_node_for_redis(proxy)
    assert set(statuses) == {200, 202}


def test_the_application_gets_through_haproxy_while_browsers_fill_their_section(tmp_path):
    files = Certificate(tmp_path, names=tuple(f"tribe{number}.example.com" for number in (1, 2, 3)))
    with Tribe(tls=files) as node, HAProxy([node] * 3, files.authority) as proxy, ExitStack() as streams:
        def ask(port, method, path, body=None):
            with Connection(port, tls=proxy.own.client()) as client:
                return client.request(method, path, body=body)

        def read_until(stream, text):
            while text not in stream.buffer:
                data = stream.socket.recv(4096)
                assert data, stream.buffer
                stream.buffer += data

        path = "/v1/listen?grant=" + ask(proxy.port, "POST", "/v1/grants", b'{"channels": ["news"]}').json()["grant"]
        assert ask(proxy.port, "GET", path).status == 403
        assert ask(proxy.browser_port, "GET", "/livez").status == 403

        for _ in range(20_000 // SCALE):
            stream = streams.enter_context(Connection(proxy.browser_port, tls=proxy.own.client()))
            stream.send(render_request("GET", path, stream.host))
            read_until(stream, b"position")
        with Connection(proxy.browser_port, timeout=1) as surplus, pytest.raises(TimeoutError):
            proxy.own.client().wrap_socket(surplus.socket, server_hostname="127.0.0.1")

        with RESPConnection(proxy.resp_port, tls=proxy.own.client()) as redis:
            assert redis.pipeline([["INCR", "n"]]) == [1]
        assert ask(proxy.port, "POST", "/v1/channels/news/events", b'"on sale"').status == 200
        read_until(stream, b"on sale")


def test_the_manual_lets_a_node_drain_until_haproxy_has_noticed():
    interval, failures = re.search(r"check inter (\d+)s fall (\d+)", (DEPLOY / "haproxy.cfg").read_text()).groups()
    page = (REPOSITORY / "docs/load-balancer.md").read_text()
    assert f'"drainDelay": "{int(interval) * int(failures) + 1}s"' in page


def test_haproxy_keeps_an_address_for_a_day_however_dns_fails():
    held = re.findall(r"^ +hold (\w+) 1d$", (DEPLOY / "haproxy.cfg").read_text(), re.MULTILINE)
    assert set(held) == {"nx", "other", "refused", "timeout"}
