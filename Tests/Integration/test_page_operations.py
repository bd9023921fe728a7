"""The dashboard's databases, its deletions, and its figures of disks, backups and certificates."""
import pytest
import test_page
from job_clusters import running
from receiver import send
from resp_client import RESPConnection
from test_page import judge
from test_page_jobs import open_page, wait_for_text
from waiting import wait_until

pytestmark = pytest.mark.full
axe, browser, close_pages = test_page.axe, test_page.browser, test_page.close_pages
DATABASES = '[aria-label="Databases in use"]'


def test_each_database_in_use_has_a_row_that_leads_to_its_keys(browser, axe):
    with running(groups={"durable": True}) as cluster:
        with RESPConnection(cluster["n1"].resp_port) as redis:
            redis.pipeline([["SET", "page:1", "a"], ["SET", "page:2", "b"], ["SELECT", 8],
                            *(["SET", f"cart:{number}", "x" * 1_000] for number in range(101)),
                            ["SET", "big", "x" * 9_000]])
        primary = wait_for_primary(cluster["n1"])
        viewer = cluster.others(cluster[primary])[0]
        page = open_page(browser, viewer.port, "cache")
        page.evaluate(f"{axe}; 0")
        for text in ("Database 0Cache22 bytes of", "Database 8Durable, served102", f"{primary}n1, n2, n3"):
            wait_for_text(page, text, DATABASES)
        page.tab_to(lambda name: name == "Database 8")
        page.press("Enter")
        wait_for_text(page, "cart:…10199 KiB", '[aria-label="What fills database 8"]')
        wait_for_text(page, "big8.8 KiB", '[aria-label="Largest values"]')
        assert page.evaluate("document.querySelector('[name=database]').value") == "8"
        judge(page, "cache-databases")
        assert page.errors == []
        for node in cluster.others(viewer):
            node.kill()
        wait_for_text(page, "Durable, not served", DATABASES)


def wait_for_primary(node) -> str:
    return wait_until(lambda: node.get("/v1/metrics/figures")["databases"][1:], "database 8 is listed")[0]["primary"]


@pytest.mark.parametrize("database", [3, 8])
def test_the_size_of_a_large_database_is_estimated_from_a_sample(start_node, database):
    node = start_node()
    with RESPConnection(node.resp_port) as redis:
        redis.pipeline([["SELECT", database], *(["SET", f"cart:{number}", "x" * 10] for number in range(30_000))])
    survey = send(node, "GET", f"/v1/prefixes?database={database}").json()
    assert not survey["isComplete"] and 270_000 < survey["bytes"] < 330_000
    assert 27_000 < survey["groups"][0]["keys"] < 33_000
