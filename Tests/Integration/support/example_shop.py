"""The example shop as a server, and requests to it."""
import json
import re
import urllib.error
import urllib.request
from collections import Counter

from cluster import Cluster
from servers import REPOSITORY, Server


def ask(url: str, content=None, method: str | None = None) -> tuple[int, object]:
    body = None if content is None else json.dumps(content).encode()
    try:
        with urllib.request.urlopen(urllib.request.Request(url, body, method=method), timeout=70) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as refusal:
        return refusal.code, json.load(refusal)


class Shop(Server):
    name = "shop"
    root = REPOSITORY

    def __init__(self, cluster: Cluster, **variables: str):
        super().__init__()
        self.variables = variables
        self.urls = ",".join(node.url for node in cluster.nodes)
        # The mails of a shop that closed early wait for the next one.
        self.domain = f"{self.port}.example.com"

    def command(self) -> list[str]:
        return ["node", str(self.root / "examples/shop")]

    def environment(self) -> dict[str, str]:
        return super().environment() | {"PORT": "0", "TRIBE_URL": self.urls} | self.variables

    def is_ready(self) -> bool:
        return "circuit-breakers" in self.output()

    def start(self):
        super().start()
        # It says what to try.
        self.url, self.mail_url, self.payments_url = [
            re.search(pattern, self.output())[1]
            for pattern in (r"curl (\S+)/tours", r"(?m)curl (http://\w+:\d+)$", r"curl -X POST (\S+)/down")]
        return self

    def order(self, number: int, card: str) -> tuple[int, object]:
        return ask(f"{self.url}/bookings", {"tour": 1, "email": f"{number}@{self.domain}", "card": card})

    def book(self, number: int) -> dict:
        status, booking = self.order(number, "tok_visa")
        assert status == 201, booking
        return booking

    def send_mail(self) -> int:
        return ask(f"{self.url}/cron/mail", method="POST")[0]

    def follow_bookings(self):
        ask(f"{self.url}/cron/bookings", method="POST")

    def run_cron(self) -> int:
        self.follow_bookings()
        return self.send_mail()

    def payment(self, booking: dict) -> str:
        return ask(f"{self.url}/payment?booking={booking['id']}")[1]["payment"]

    def charges(self) -> Counter:
        """How often each customer was charged."""
        return Counter(charge["receipt_email"] for charge in ask(self.payments_url)[1])

    def mails(self) -> Counter:
        """How many each customer got."""
        return Counter(mail["to"] for mail in ask(self.mail_url)[1] if mail["to"].endswith(self.domain))
