"""Alert targets that refuse messages, group incidents, or have a certificate of their own."""
import json
import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
import tokens
from alerting import ALERTS, ask, put_rule
from cluster import Cluster
from waiting import wait_until


class Target(ThreadingHTTPServer):
    """`refuse` gives status and text for a message that is not taken."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.taken, self.refuse = [], lambda message: None

    def url(self, scheme: str = "http") -> str:
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return f"{scheme}://127.0.0.1:{self.server_port}/{tokens.MARKER}"


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, text = self.server.refuse(message) or (200, "ok")
        # As the core rules of some firewalls do.
        if not self.headers["User-Agent"]:
            status, text = 403, "no User-Agent"
        if status == 200:
            self.server.taken.append(message)
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass


@pytest.fixture
def target():
    with Target() as target:
        yield target
        target.shutdown()


@pytest.fixture
def start():
    clusters = []

    def start(settings=None, **variables):
        clusters.append(Cluster(1, settings=settings))
        clusters[-1].nodes[0].settings |= variables
        return clusters[-1].start().nodes[0]

    yield start
    for cluster in clusters:
        cluster.end()


def change(node, word: str, *breakers: str):
    """Saving a rule has all rules checked at once."""
    for name in breakers:
        ask(node, "POST", f"/v1/breakers/{name}/{word}?create")
    put_rule(node, "breaker-open", reason=word)


def test_a_message_that_is_refused_for_good_is_logged_and_blocks_nothing(target, start):
    target.refuse = lambda message: (400, "text_too_long") if "first" in message["text"] else None
    node = start(TRIBE_SLACK_WEBHOOK_URL=target.url())
    change(node, "open", "first")
    wait_until(lambda: "status 400: text_too_long" in node.output(), "the reason is logged")
    change(node, "open", "second")
    [message] = wait_until(lambda: target.taken, "the next alert arrives")
    assert message["text"] == f"[test] 🟠 A circuit breaker is open (name: second)\n{node.url}/#/alerts"
    assert node.get("/api/health")["checks"]["alerts"]["status"] == "ok"


def test_a_target_that_is_gone_shows_in_health_until_it_takes_a_message(target, start):
    target.refuse = lambda _: (404, f"Cannot POST /{tokens.MARKER}")
    node = start(TRIBE_SLACK_WEBHOOK_URL=target.url())
    change(node, "open", "stripe")
    wait_until(lambda: "alerts do not reach slack" in str(node.get("/api/health")), "health tells")
    # The log is written by a thread of its own, so it can lag behind the health report.
    wait_until(lambda: "Cannot POST" in node.output(), "the failure is logged")
    assert tokens.MARKER not in node.output()
    target.refuse = lambda _: None
    ask(node, "POST", f"{ALERTS}/test")
    wait_until(lambda: "alerts do not reach" not in str(node.get("/api/health")), "health has recovered")


def test_each_alert_is_an_incident_that_its_end_closes_and_so_is_the_test(target, start):
    node = start({"alerts": {"webhooks": [{"url": target.url()}]}})
    ask(node, "POST", f"{ALERTS}/test")
    change(node, "open", "stripe", "email")
    wait_until(lambda: len(target.taken) == 4, "two alerts, and the test with its end")
    change(node, "close", "stripe")
    wait_until(lambda: len(target.taken) == 5, "one of them ends")
    incidents = {message["groupKey"]: message for message in target.taken}.values()
    assert {message["groupLabels"].get("name"): message["status"] for message in incidents} == {
        None: "resolved", "stripe": "resolved", "email": "firing"}
    assert {message["commonAnnotations"]["summary"] for message in incidents} > {"A circuit breaker is open"}


@pytest.mark.parametrize("is_named", [True, False])
def test_ssl_cert_file_names_the_certificates_that_a_node_trusts(target, start, tmp_path, is_named):
    certificate, key = tmp_path / "certificate.pem", tmp_path / "key.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=target", "-addext", "subjectAltName=IP:127.0.0.1", "-out", certificate,
                    "-keyout", key], check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    target.socket = context.wrap_socket(target.socket, server_side=True)
    node = start(TRIBE_SLACK_WEBHOOK_URL=target.url("https"), SSL_CERT_FILE=str(certificate) if is_named else "")
    assert ask(node, "POST", f"{ALERTS}/test")["targets"][0]["taken"] == is_named


def test_a_rule_on_an_unknown_metric_is_kept_with_a_warning(start_node):
    node = start_node()
    answers = [ask(node, "PUT", f"{ALERTS}/rules/own", {"series": series, "threshold": 1})
               for series in ("tribe_jobs_oldest_ready_seconds", "tribe_job_age")]
    assert "warning" not in answers[0] and "tribe_job_age" in answers[1]["warning"]
