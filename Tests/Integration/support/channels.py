"""Publishing, grants and listeners, over plain HTTP."""
import http.client
import json
import uuid
from urllib.parse import urlencode

from receiver import send
from waiting import wait_until

SETTINGS = {"loops": 2, "jobPartitions": 2}
LOG = "tribe:channels:log"
KEYS = "tribe:channels:keys"


def post(node, path: str, body=None, **headers: str) -> dict:
    """Asks again while database 15 has no primary."""
    def ask():
        answer = send(node, "POST", path, body, **headers)
        assert answer.status in (200, 503), answer.body
        return answer.status == 200 and answer.json()
    return wait_until(ask, f"{path} is served", 60, 0.1)


def publish(node, channel: str, data, key: str | None = None, **headers: str) -> str:
    return post(node, f"/v1/channels/{channel}/events", data, **{"Idempotency-Key": key or uuid.uuid4().hex},
                **headers)["id"]


def grant(node, *channels: str, ttl: str = "10m", **headers: str) -> str:
    return post(node, "/v1/grants", {"channels": channels, "ttl": ttl}, **headers)["grant"]


def command(node, *words):
    return post(node, "/db/15", words)["result"]


class Listener:
    """`opening` is the first event's name, the reason of an end, or a status other than 200."""

    def __init__(self, node, grant: str, after: str | None = None, headers: dict | None = None):
        self.position = after
        connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=30)
        query = {"grant": grant} | ({"after": after} if after else {})
        connection.request("GET", "/v1/listen?" + urlencode(query), headers=headers or {})
        self.answer = connection.getresponse()
        self.opening = self.next(skipped=None) if self.answer.status == 200 else self.answer.status

    def next(self, skipped: str | None = "position"):
        """An event's channel and data, the reason of an end, or the name of any other event."""
        fields = {}
        while line := self.answer.readline().decode():
            name, _, value = line.rstrip("\n").partition(": ")
            fields[name] = value
            if name or "data" not in fields:
                continue
            self.position = fields.get("id", self.position)
            data = json.loads(fields["data"])
            self.data = data
            if "event" not in fields:
                return data["channel"], data["data"]
            if fields["event"] != skipped:
                return data.get("reason", fields["event"])
            fields = {}
        return "closed"

    def close(self):
        self.answer.close()
