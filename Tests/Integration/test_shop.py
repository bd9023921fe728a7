"""examples/shop as its README starts it, on three nodes."""
import json
import re
import socket
import subprocess
import threading
import urllib.error
import urllib.request

import pytest
from browser import Browser
from cluster import Cluster, ClusterMember
from example_shop import Shop, ask
from expectations import is_served
from job_groups import wait_until_settled
from pushing import pushing
from servers import REPOSITORY
from waiting import wait_until

pytestmark = pytest.mark.full

ROUTES = ["/api/health", "/api/admin/metrics", "/api/admin/circuit-breakers"]


@pytest.fixture
def cluster():
    cluster = Cluster(3)
    try:
        cluster.start()
        wait_until(lambda: all(is_served(node.port) for node in cluster.nodes), "all nodes are ready", 30)
        yield cluster
    finally:
        cluster.end()


@pytest.fixture
def shop(cluster):
    with Shop(cluster) as shop:
        yield shop


def figures(node: ClusterMember, route: str):
    """What a node says, but for what changes from one second to the next by itself."""
    status, answer = ask(node.url + route)
    assert status == 200, answer
    if route == "/api/admin/metrics":
        del answer["nodes"], answer["metrics"]["memoryUsage"], answer["metrics"]["cacheHitRate"]
    return answer


def is_same_everywhere(cluster: Cluster, route: str) -> bool:
    first, second, third = [figures(node, route) for node in cluster.nodes]
    return first == second == third


def test_pages_come_from_the_cache_and_each_booking_gets_one_mail(cluster, shop):
    page = f"{shop.url}/tours"
    first = ask(page)
    assert first[0] == 200 and len(first[1]) == 2
    wait_until(lambda: ask(cluster.nodes[2].url + "/v1/cache/tours") == first, "the page is in the cache")
    assert ask(page) == first
    for number in range(5):
        assert shop.book(number)["payment"] == "paid"
    assert not shop.mails()
    assert shop.run_cron() == 200
    assert shop.run_cron() == 200
    assert shop.mails() == {f"{number}@{shop.domain}": 1 for number in range(5)}

    def is_counted() -> bool:
        metrics = figures(cluster.nodes[0], "/api/admin/metrics")["metrics"]
        return (metrics["requestsPerMinute"], metrics["activeUsers"]) == (7, 5)

    wait_until(is_counted, "all requests are counted")
    for route in ROUTES:
        wait_until(lambda route=route: is_same_everywhere(cluster, route), f"{route} is the same at each node")


def test_with_a_signing_key_mails_and_the_report_come_by_push():
    push = {"keysFile": "push.keys", "allow": ["127.0.0.1", "::1"]}
    with pushing(3, jobs={"push": push}) as cluster, Shop(cluster) as shop:
        for number in range(5):
            shop.book(number)
        wait_until(lambda: shop.mails() == {f"{number}@{shop.domain}": 1 for number in range(5)}, "all mails", 30)
        assert ask(re.search(r"\S+/shop-report/run", shop.output())[0], method="POST")[0] == 202
        wait_until(lambda: ask(shop.mail_url)[1][-1]["subject"] == "Bookings so far: 5", "the report")
        queues = cluster.nodes[0].get("/v1/queues")["items"]
        assert {queue["name"] for queue in queues} == {"bookings", "shop-mail"}, "`default` is left to other examples"


def test_push_is_set_up_at_the_first_node_that_is_ready():
    with pushing(1, jobs={"push": {"keysFile": "push.keys", "allow": ["127.0.0.1", "::1"]}}) as cluster, \
            socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        dead = f"http://127.0.0.1:{refusing.getsockname()[1]}"
        with Shop(cluster, TRIBE_URL=dead) as shop:
            assert "/cron/mail" in shop.output()
        with Shop(cluster, TRIBE_URL=f"{dead},{cluster.nodes[0].url}") as shop:
            assert f"{cluster.nodes[0].url}/api/health" in shop.output()
            shop.book(1)
            wait_until(shop.mails, "the mail is pushed", 30)


def test_a_booking_of_a_full_tour_is_refunded(shop):
    tour = ask(f"{shop.url}/tours", {"name": "The tower", "price": 10, "seats": 0})[1]
    booking = ask(f"{shop.url}/bookings", {"tour": tour["id"], "email": f"1@{shop.domain}"})[1]
    wait_until(lambda: shop.run_cron() == 200 and shop.payment(booking) == "refunded", "the refund", 30)
    assert [charge["refunded"] for charge in ask(shop.payments_url)[1]] == [True]


def test_health_is_public_and_the_admin_routes_need_the_shops_password(shop):
    assert ask(shop.url + ROUTES[0]) == (200, {"status": "healthy", "score": 100})
    assert [ask(shop.url + route)[0] for route in ROUTES[1:]] == [403, 403]
    request = urllib.request.Request(shop.url + ROUTES[1], headers={
        "Authorization": re.search(r"Bearer [\w-]+", shop.output())[0]})
    with urllib.request.urlopen(request, timeout=20) as response:
        assert "requestsPerMinute" in json.load(response)["metrics"]


def test_the_shop_does_without_payments_and_recovers_by_itself(cluster, shop):
    def states() -> set[str]:
        return {figures(node, ROUTES[2]).get("stripe", {}).get("state") for node in cluster.nodes}

    ask(f"{shop.payments_url}/down", method="POST")
    for number in range(25):
        assert shop.book(number)["payment"] in ("payment pending", "due on arrival")
    wait_until(lambda: states() == {"OPEN"}, "all nodes know that payments are down")
    wait_until(lambda: shop.book(0)["payment"] == "due on arrival", "payments are no longer tried", 20)
    ask(f"{shop.payments_url}/up", method="POST")
    wait_until(lambda: shop.book(0)["payment"] == "paid", "payments are tried again", 20)
    wait_until(lambda: shop.book(0)["payment"] == "paid" and states() == {"CLOSED"}, "the breaker closes", 20)


@pytest.mark.parametrize("is_pushed", [False, True], ids=["cron", "push"])
def test_a_payment_service_that_answers_after_the_timeout_charges_nobody_twice(is_pushed):
    push = {"keysFile": "push.keys", "allow": ["127.0.0.1", "::1"]}
    with pushing(1, jobs={"push": push}) as cluster, Shop(cluster, PAYMENT_TIMEOUT="1s") as shop:
        node = cluster.nodes[0]
        if not is_pushed:
            assert ask(f"{node.url}/v1/queues/bookings", {}, "PUT")[0] == 200
        assert ask(f"{node.url}/v1/breakers/stripe/disable?create", {"reason": "every charge is tried"})[0] == 200

        def jobs(state: str) -> list[dict]:
            return node.get(f"/v1/jobs?queue=bookings&state={state}")["items"]

        def has_reached(**counts: int) -> bool:
            if not is_pushed:
                shop.follow_bookings()
            return all(len(jobs(state)) == count for state, count in counts.items())

        def is_settled() -> bool:
            for job in jobs("retrying"):
                ask(f"{node.url}/v1/jobs/{job['id']}/retry", method="POST")
            return has_reached(scheduled=2, dead=1)

        ask(f"{shop.payments_url}/late", method="POST")
        cards = ["tok_visa", "tok_chargeDeclined", "tok_serverError"]
        good, _, unclear = bookings = [shop.order(number, card)[1] for number, card in enumerate(cards)]
        wait_until(lambda: has_reached(retrying=3), "each job has found its key in use", 60)
        assert [shop.payment(booking) for booking in bookings] == ["payment pending"] * 3

        ask(f"{shop.payments_url}/up", method="POST")
        wait_until(is_settled, "each job has the first answer", 60)
        assert [shop.payment(booking) for booking in bookings] == ["paid", "due on arrival", "payment pending"]
        assert shop.charges() == {good["email"]: 1, unclear["email"]: 1}


def test_no_page_fails_and_no_mail_is_lost_when_a_node_is_killed(cluster, shop):
    failures: list[object] = []
    booked = 0
    is_over = threading.Event()

    def visit():
        while not is_over.is_set():
            status, answer = ask(f"{shop.url}/tours")
            if status != 200:
                failures.append(answer)

    visitor = threading.Thread(target=visit)
    visitor.start()
    try:
        for node in cluster.nodes:
            wait_until_settled(cluster.nodes)
            for _ in range(4):
                shop.book(booked)
                booked += 1
            node.kill()
            for _ in range(4):
                shop.book(booked)
                booked += 1
            shop.run_cron()
            node.start()
            wait_until(lambda node=node: is_served(node.port), "it is back", 30)
        wait_until(lambda: shop.run_cron() == 200 and len(shop.mails()) == booked, "all mails are sent", 60)
    finally:
        is_over.set()
        visitor.join()
    assert not failures
    assert set(shop.mails().values()) == {1}


def test_a_page_shows_the_progress_of_a_booking_while_its_node_is_killed(start_cluster):
    cluster = start_cluster(settings={"replicas": 3}, secret=True)
    lines = ["Your booking is paid.", "Your seat is confirmed.", "How was your tour?",
             "Your guide has been paid. Thank you!"]
    with Shop(cluster) as shop, Browser() as browser:
        # The tour is over, so its job waits only for the review.
        booking = ask(f"{shop.url}/bookings", {"tour": 1, "email": "ada@example.com", "date": "2020-01-01"})[1]["id"]
        page = browser.open(f"{shop.url}/booking?booking={booking}")
        page.wait("document.querySelector('h1').textContent === 'Old town on foot'", "the page has loaded", 60)

        def shown() -> list[str]:
            shop.follow_bookings()
            return page.evaluate("[...document.querySelectorAll('li')].map(line => line.textContent)")

        def requested(path: str) -> list[str]:
            return [request["url"].partition(path)[0] for request in page.requests if path in request["url"]]

        wait_until(lambda: shown() == lines[:3], "the first lines appear", 60, 0.2)
        next(node for node in cluster.nodes if node.url == requested("/v1/listen")[-1]).kill()
        review = {"booking": booking, "stars": 5}
        wait_until(lambda: ask(f"{shop.url}/reviews", review)[0] == 200, "the review is taken", 60, 0.2)
        wait_until(lambda: shown() == lines, "the last line appears", 90, 0.2)
        assert len(requested("/progress")) == 1

        page.go(f"{shop.url}/booking?booking={booking}")
        page.wait("document.querySelectorAll('li').length === 4", "a later visit loads all lines", 60)
        page.go(f"{shop.url}/booking?booking=unknown")
        page.wait("document.querySelector('.denied')", "a stranger is denied", 60)


def test_the_shop_that_the_packages_install_takes_a_booking_and_mails_it(cluster, tmp_path):
    subprocess.run([REPOSITORY / "scripts/deploy/manual", tmp_path], check=True)
    shop = Shop(cluster)
    shop.root = tmp_path
    with shop:
        with urllib.request.urlopen(f"{shop.url}/tribe-browser.js", timeout=20) as script:
            assert b"EventSource" in script.read()
        assert shop.book(1)["payment"] == "paid"
        wait_until(lambda: shop.run_cron() == 200 and shop.mails(), "the mail is sent", 30)
