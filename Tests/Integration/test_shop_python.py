"""examples/python on three nodes."""
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import Cluster
from example_shop import ask
from servers import REPOSITORY, Server
from waiting import wait_until


class Shop(Server):
    name = "python-shop"

    def __init__(self, cluster: Cluster):
        super().__init__()
        self.cluster = cluster
        self.url = f"http://127.0.0.1:{self.port}"
        self.python = ["env", "-C", str(self.folder), sys.executable]

    def command(self):
        return [*self.python, "-m", "flask", "run", "--port", str(self.port)]

    def environment(self):
        urls = ",".join(node.url for node in self.cluster.nodes)
        path = f"{REPOSITORY}/examples/python:{REPOSITORY}/clients/python"
        return super().environment() | {"TRIBE_URL": urls, "PYTHONPATH": path, "PYTHONDONTWRITEBYTECODE": "1"}


class Worker(Shop):
    def command(self):
        return [*self.python, "-m", "tribe_sdk", "worker", "app"]

    def is_ready(self):
        return True


@pytest.fixture(scope="module")
def cluster():
    cluster = Cluster(3, settings={"replicas": 3})
    try:
        yield cluster.start()
    finally:
        cluster.end()


@pytest.fixture
def shop(cluster):
    with Shop(cluster) as shop:
        yield shop


def test_visitors_share_one_load_and_are_counted(cluster, shop):
    with ThreadPoolExecutor(4) as visitors:
        assert list(visitors.map(ask, [f"{shop.url}/products/tea"] * 4)) == [(200, {"name": "tea", "price": 12})] * 4
    assert shop.output().count("loading") == 1
    wait_until(lambda: "/products/<name>" in str(cluster["n2"].get("/v1/metrics/application")), "the route is counted")


def test_a_failing_bank_opens_its_breaker(cluster, shop):
    assert ask(f"{shop.url}/rates") == (200, {"USD": 1.1})
    (shop.folder / "bank-is-down").touch()
    wait_until(lambda: ask(f"{shop.url}/rates")[1]["fallback"] == "BreakerOpen", "the breaker opens", 30)
    wait_until(lambda: "bank" in str(cluster["n2"].get("/v1/metrics/application")), "the service is counted")


def test_the_shop_serves_and_sends_receipts_while_its_first_node_is_frozen(cluster, shop):
    """Comes last, because it disturbs the cluster."""
    key = cluster["n1"].own_keys("product:", 50)[0]
    page = f"{shop.url}/products/{key.removeprefix('product:')}"
    survivor = cluster["n2"].url
    with cluster["n1"].stalled(0), Worker(cluster) as worker:
        assert ask(page)[1]["price"] == 12
        assert ask(f"{shop.url}/rates")[0] == 200

        status, order = ask(f"{shop.url}/orders/17", method="PUT")
        assert status == 202 and ask(f"{shop.url}/orders/17", method="PUT") == (202, order)
        assert ask(f"{survivor}/v1/jobs/{order['job']}?wait=60s")[1]["state"] == "completed"
        assert "receipt for order 17" in worker.output()

        coffee = ask(f"{shop.url}/products/coffee")
        wait_until(lambda: ask(f"{survivor}/v1/cache/product:coffee") == coffee, "the survivors cache a product")
