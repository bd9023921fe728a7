"""A day of examples/shop, compressed: a booking every 0.6 s stands for one every three minutes.

Only two things are sped up to match: the breakers' times, and the backoff of jobs after an outage.
"""
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
import receiver
from alerting import Recorder
from cluster import Cluster, tribe
from example_shop import Shop, ask
from job_clusters import planned
from job_groups import wait_until_settled
from waiting import wait_until

pytestmark = pytest.mark.full

PAUSE = 0.6
BOOKINGS_OF_A_DAY = 500


class Day:
    """Customers and cron, until `end`. Every seventh card is declined."""

    def __init__(self, shop: Shop):
        self.shop, self.is_over, self.pool = shop, threading.Event(), ThreadPoolExecutor(64)
        self.orders = []
        self.loops = [self.pool.submit(self.repeat, step)
                      for step in (self.arrive, shop.follow_bookings, shop.send_mail)]

    def repeat(self, step):
        while not self.is_over.wait(PAUSE):
            step()

    def arrive(self):
        self.orders.append(self.pool.submit(self.visit, len(self.orders)))

    def visit(self, number: int) -> tuple[int, object]:
        for _ in range(5):
            assert ask(f"{self.shop.url}/tours")[0] == 200
        return self.shop.order(number, "tok_chargeDeclined" if number % 7 == 0 else "tok_visa")

    def wait_for_orders(self, count: int):
        wait_until(lambda: len(self.orders) >= count, f"{count} customers", 10 + 2 * PAUSE * count, interval=0.1)

    def end(self) -> list[tuple[int, object]]:
        self.is_over.set()
        for loop in self.loops:
            loop.result()
        self.pool.shutdown()
        return [order.result() for order in self.orders]


@pytest.fixture
def slack():
    recorder = Recorder()
    yield recorder
    recorder.shutdown()
    recorder.server_close()


@pytest.fixture
def node(slack):
    cluster = Cluster(3)
    for member in cluster.nodes:
        member.settings["TRIBE_SLACK_WEBHOOK_URL"] = slack.url("/slack")
    try:
        cluster.start()
        for name in ("stripe", "email"):
            settings = {"window": "2s", "openFor": "1s", "openForMax": "2s"}
            assert ask(f"{cluster.nodes[0].url}/v1/breakers/{name}", settings, "PUT")[0] == 200
        with Shop(cluster) as shop:
            yield cluster.nodes[0], shop
    finally:
        cluster.end()


def news(slack: Recorder) -> Counter:
    """Slack's lines, without how long each outage took."""
    return Counter(line[0] + line.rpartition("A circuit breaker is open")[2] for line in slack.lines())


def skip_backoff(node):
    for job in node.get("/v1/jobs?state=retrying&limit=1000")["items"]:
        ask(f"{node.url}/v1/jobs/{job['id']}/retry", method="POST")


def test_a_day_with_three_outages(node, slack):
    node, shop = node
    day, expected = Day(shop), Counter()
    try:
        day.wait_for_orders(15)
        assert node.get("/api/health")["score"] == 100 and not slack.lines()
        for outages in ({"stripe": f"{shop.payments_url}/down", "email": f"{shop.mail_url}/down"},
                        {"stripe": f"{shop.payments_url}/hang"}):
            for switch in outages.values():
                ask(switch, method="POST")
            expected.update(f"🟠 (name: {name})" for name in outages)
            wait_until(lambda: news(slack) == expected, "Slack hears of the outage", 60)
            for name in outages:
                assert "in a row" in node.get(f"/v1/breakers/{name}")["reason"]
            # Probes come and fail, also at the next check of the rules.
            day.wait_for_orders(len(day.orders) + int(11 / PAUSE))
            assert news(slack) == expected
            for switch in outages.values():
                ask(switch.rpartition("/")[0] + "/up", method="POST")
            expected.update(f"✅ (name: {name})" for name in outages)
            wait_until(lambda: news(slack) == expected, "Slack hears of its end", 60)
            skip_backoff(node)
        day.wait_for_orders(BOOKINGS_OF_A_DAY)
    finally:
        orders = day.end()

    shop.follow_bookings()
    booked = {booking["email"]: shop.payment(booking) for status, booking in orders if status == 201}
    began = time.monotonic()
    while len(shop.mails()) < len(booked):
        assert time.monotonic() - began < 60, "mails are missing"
        skip_backoff(node)
        shop.send_mail()
    assert shop.mails() == dict.fromkeys(booked, 1)
    assert shop.charges() == {email: 1 for email, payment in booked.items() if payment == "paid"}
    # While payments are down, nobody knows that a card would be declined: it is booked, but never as paid.
    declined = orders[::7]
    assert all(status == 402 or booked[booking["email"]] != "paid" for status, booking in declined)
    assert [status for status, _ in declined[:2]] == [402, 402]
    assert all(status == 201 for number, (status, _) in enumerate(orders) if number % 7)
    assert news(slack) == expected


@pytest.mark.full
def test_a_deployment_that_breaks_the_job_route_brings_one_alert_and_one_all_clear(slack):
    with planned(3, jobs={"push": {"keysFile": "push.keys", "allow": ["127.0.0.1", "::1"]}}) as cluster:
        receiver.give_keys(cluster, receiver.new_key())
        for member in cluster.nodes:
            member.settings["TRIBE_SLACK_WEBHOOK_URL"] = slack.url("/slack")
        node = cluster.start().nodes[0]
        wait_until_settled(cluster.nodes)
        with Shop(cluster, TRIBE_SIGNING_KEY=receiver.new_key()) as broken:
            for number in range(3):
                broken.book(number)
            wait_until(slack.lines, "the alert", 90)
            assert "Wrong signature" in tribe("queues", "push", "shop-mail", "--test", "--url", node.url).stderr
        with Shop(cluster):
            assert tribe("queues", "push", "shop-mail", "--test", "--url", node.url).returncode == 0
            skip_backoff(node)
            wait_until(lambda: len(slack.lines()) > 1 and node.get("/api/health")["score"] == 100, "the all-clear", 90)
        alert, all_clear = slack.lines()
        assert alert[0] != all_clear[0]
        assert all("keep failing (type " in line and "(queue: bookings)" in line for line in (alert, all_clear))
