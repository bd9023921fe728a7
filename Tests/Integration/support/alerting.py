"""Alert rules over HTTP, and a target that records notifications."""
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from http_client import Connection

ALERTS = "/api/admin/alerts"


class Recorder(ThreadingHTTPServer):
    """A target on loopback that writes down what it gets. `answers` are the statuses of the next requests."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), RecorderHandler)
        self.requests: list[tuple[str, str, dict]] = []
        self.answers: list[tuple[int, dict]] = []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def url(self, path: str) -> str:
        return f"http://127.0.0.1:{self.server_port}{path}"

    def lines(self, path: str = "/slack") -> list[str]:
        """The lines of all messages to Slack, each message once: a second one with the same id says nothing new.
        The last line of each is the link to the dashboard."""
        messages = {message_id: body for name, message_id, body in self.requests if name == path}
        return [line.removeprefix("[test] ") for body in messages.values() for line in body["text"].split("\n")[:-1]]


class RecorderHandler(BaseHTTPRequestHandler):
    server: Recorder

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        status, headers = self.server.answers.pop(0) if self.server.answers else (200, {})
        if status == 200:
            path = self.path.partition("?")[0]
            self.server.requests.append((path, self.headers["webhook-id"], json.loads(body)))
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_GET(self):
        self.server.requests.append((self.path, "", {}))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


def ask(node, method: str, path: str, body: dict | None = None, status: int = 200) -> dict:
    with Connection(node.port) as client:
        response = client.request(method, path, body=None if body is None else json.dumps(body).encode())
        assert response.status == status, response
        return response.json()


def put_rule(node, rule: str, **members):
    ask(node, "PUT", f"{ALERTS}/rules/{rule}", members)
