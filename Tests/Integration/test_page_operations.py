"""The dashboard's databases, its deletions, and its figures of disks, backups and certificates."""
import dashboard
import pytest
from certificates import Certificate
from cluster import tribe
from dashboard import assert_tables_fit, click, judge, show
from dashboard_jobs import confirm, open_page, save, submit, texts, wait_for_text
from http_client import Connection
from job_client import enqueue, lease, settle
from job_clusters import planned, running
from receiver import send
from resp_client import RESPConnection
from waiting import wait_until

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages
DATABASES = '[aria-label="Databases in use"]'
KEYS = "[aria-label=Keys]"


def test_each_database_in_use_has_a_row_that_leads_to_its_keys(browser, axe):
    with running() as cluster:
        with RESPConnection(cluster["n1"].resp_port) as redis:
            redis.pipeline([["SELECT", 16], ["SET", "page:1", "a"], ["SET", "page:2", "b"], ["SELECT", 8],
                            *(["SET", f"cart:{number}", "x" * 1_000] for number in range(101)),
                            ["SET", "big", "x" * 9_000]])
        primary = wait_for_primary(cluster["n1"])
        viewer = cluster.others(cluster[primary])[0]
        page = open_page(browser, viewer.port, "cache")
        page.evaluate(f"{axe}; 0")
        for text in ("Cache2114 bytes of", "Durable, served102", f"{primary}n1, n2, n3"):
            wait_for_text(page, text, DATABASES)
        page.tab_to(lambda name: name == "Database 8")
        page.press("Enter")
        wait_for_text(page, "cart:…101104 KiB", '[aria-label="What fills database 8"]')
        wait_for_text(page, "big8.8 KiB", '[aria-label="Largest values"]')
        assert page.evaluate("document.querySelector('[name=database]').value") == "8"
        judge(page, "cache-databases")
        assert_tables_fit(page)
        on_a_phone = page.evaluate(f"document.querySelector('{DATABASES}').innerText")
        assert f"Database 8\nDurable, served\nPrimary: {primary}\nReplicas: n1, n2, n3" in on_a_phone
        show(page, "cluster")
        wait_for_text(page, "Durable keys count only at their primary.")
        show(page, "cache")
        assert page.errors == []
        for node in cluster.others(viewer):
            node.kill()
        wait_for_text(page, "Durable, not served", DATABASES)
        assert_tables_fit(page)


def wait_for_primary(node) -> str:
    def find() -> list[dict]:
        return [row for row in node.get("/v1/metrics/figures")["databases"] if row.get("number") == 8]

    return wait_until(find, "database 8 is listed")[0]["primary"]


def test_the_http_cache_and_a_durable_database_0_each_have_their_own_keys(browser):
    with running(1, cache={"memory": "96MiB"}) as cluster, RESPConnection(cluster["n1"].resp_port) as redis:
        node = cluster["n1"]
        send(node, "PUT", "/v1/cache/code", "over HTTP")
        redis.pipeline([["SET", "code", "over Redis"], ["RPUSH", "list", "x"]])
        page = open_page(browser, node.port, "cache/code")
        wait_for_text(page, "over HTTP", ".details")
        for text in ("HTTP cacheCacheCache1", "Replicas: n1Durable, served2", "of 64 MiB"):
            wait_for_text(page, text, DATABASES)
        wait_for_text(page, "code", KEYS)
        assert texts(page, f"{KEYS} a") == ["code"] and texts(page, f"{DATABASES} [aria-current]") == ["HTTP cache"]
        assert page.evaluate("document.querySelector('[name=database]').value") == "http"

        click(page, "Change expiry…")
        submit(page, ttl="")
        wait_for_text(page, "Enter a duration", "dialog")
        save(page, ttl="1h 30m")
        assert 5_300 < int(send(node, "GET", "/v1/cache/code").headers["cache-status"].split("ttl=")[1]) <= 5_400
        assert redis.call("TTL", "code") == -1

        page.tab_to(lambda name: name == "Database 0")
        page.press("Enter")
        wait_for_text(page, "list", KEYS)
        assert "Hottest keys" not in texts(page, ".rankings h2")
        show(page, "cache/code?database=0")
        wait_for_text(page, "over Redis", ".details")
        confirm(page, "Delete…")
        page.wait("location.hash === '#/cache?database=0'", "the page has left the deleted key")
        assert redis.call("EXISTS", "code") == 0

        show(page, "cache/code")
        wait_for_text(page, "over HTTP", ".details")
        confirm(page, "Delete…")
        wait_for_text(page, "The HTTP cache is empty.")
        assert page.errors == []


@pytest.mark.parametrize("database", [18, 8])
def test_the_size_of_a_large_database_is_estimated_from_a_sample(start_node, database):
    node = start_node()
    with RESPConnection(node.resp_port) as redis:
        redis.pipeline([["SELECT", database], *(["SET", f"cart:{number}", "x" * 10] for number in range(30_000))])
        usage = 30_000 * redis.call("MEMORY", "USAGE", "cart:15000")
    survey = send(node, "GET", f"/v1/prefixes?database={database}").json()
    assert not survey["isComplete"] and 0.9 * usage < survey["bytes"] < 1.1 * usage
    assert 27_000 < survey["groups"][0]["keys"] < 33_000


def kill_jobs(node, count: int) -> list[str]:
    with Connection(node.port) as client:
        for _ in range(count):
            enqueue(client, "mail")
        jobs = [job for _ in range(count) for job in lease(client, "mail")]
        assert {settle(client, job, "fail", retry=False).status for job in jobs} == {200}
        return [job["id"] for job in jobs]


def counts(node) -> dict[str, int]:
    return {state: count for state, count in send(node, "GET", "/v1/queues/mail").json()["counts"].items() if count}


def test_only_a_dead_job_can_be_deleted(start_node):
    node = start_node()
    [dead] = kill_jobs(node, 1)
    waiting = send(node, "POST", "/v1/jobs", {"type": "mail", "queue": "mail"}).json()["id"]
    deleted, again, refused = (tribe("jobs", "delete", job, "--url", f"http://127.0.0.1:{node.port}")
                               for job in (dead, dead, waiting))
    assert deleted.returncode == 0 and "404" in again.stderr and "cancel it" in refused.stderr
    assert counts(node) == {"ready": 1}


def test_dead_and_waiting_jobs_are_deleted_after_a_question(browser, start_node, axe):
    node = start_node()
    first, *_ = kill_jobs(node, 3)
    send(node, "POST", "/v1/jobs", {"type": "mail", "queue": "mail"})
    page = open_page(browser, node.port, f"jobs/{first}")
    page.evaluate(f"{axe}; 0")
    confirm(page, "Delete…")
    wait_until(lambda: counts(node) == {"ready": 1, "dead": 2}, "one is deleted")
    page.wait(f"!location.hash.includes('{first}')", "the page has left the deleted job")
    show(page, "queue/mail")
    wait_for_text(page, "Empty queue")
    judge(page, "queue-deletions")
    for label, question, left in [("Clear dead jobs…", "2 dead jobs", {"ready": 1}),
                                  ("Empty queue…", "1 waiting job", {})]:
        click(page, label)
        wait_for_text(page, f"Delete {question} of mail?", "dialog")
        click(page, "Delete")
        wait_until(lambda left=left: counts(node) == left, "they are deleted")
    assert page.errors == []


def test_no_more_dead_jobs_are_retried_than_the_question_said(browser, start_node):
    node = start_node()
    kill_jobs(node, 2)
    page = open_page(browser, node.port, "queue/mail")
    click(page, "Retry dead jobs…")
    wait_for_text(page, "Retry 2 dead jobs of mail?", "dialog")
    kill_jobs(node, 1)
    click(page, "Retry")
    wait_for_text(page, "2 jobs will run again.", ".news")
    assert counts(node) == {"ready": 2, "dead": 1}
    assert page.errors == []


@pytest.mark.parametrize("view", ["jobs", "cache"])
def test_a_slow_deletion_leaves_the_user_where_they_went(browser, start_node, view):
    node = start_node()
    [name] = kill_jobs(node, 1)
    with Connection(node.port) as http:
        http.request("PUT", f"/v1/cache/{name}", {}, b"7")
    page = open_page(browser, node.port, f"{view}/{name}")
    page.evaluate("""{
        const [send, held] = [fetch, new Promise((resolve) => (window.release = resolve))]
        window.fetch = async (url, options) => {
            if (options?.method === 'DELETE') await (window.isHeld = true, held)
            return send(url, options)
        }
    }; 0""")
    confirm(page, "Delete…")
    page.wait("window.isHeld", "the deletion is under way")
    show(page, "breakers")
    page.evaluate("release()")
    wait_for_text(page, "has been deleted", "body")
    assert page.evaluate("location.hash") == "#/breakers"


@pytest.mark.parametrize("database", [0, 8])
def test_an_expiry_is_changed_and_removed(browser, start_node, axe, database):
    node = start_node()
    with RESPConnection(node.resp_port) as redis:
        redis.pipeline([["SELECT", database], ["SET", "code", "7", "EX", 900]])
        page = open_page(browser, node.port, f"cache/code?database={database}")
        page.evaluate(f"{axe}; 0")
        wait_for_text(page, "Change expiry")
        judge(page, "cache-entry")
        click(page, "Change expiry…")
        for text in ("0s", "10", "-5m", "soon"):
            submit(page, ttl=text)
            wait_for_text(page, "Enter a duration", "dialog")
        assert 800 < redis.call("TTL", "code") <= 900
        save(page, ttl="1h 30m")
        assert 5_300 < redis.call("TTL", "code") <= 5_400
        click(page, "Change expiry…")
        save(page, ttl="")
        assert redis.pipeline([["TTL", "code"], ["GET", "code"]]) == [-1, b"7"]


def test_the_cluster_view_has_the_free_disk_the_last_backup_and_the_end_of_a_certificate(browser, axe, tmp_path):
    Certificate(tmp_path)
    with planned(2) as cluster:
        plain, secure = cluster.nodes
        cluster.give_settings(secure, tls={"cert": str(tmp_path / "cert.pem"), "key": str(tmp_path / "key.pem")})
        for node in cluster.nodes:
            node.start()
        assert tribe("status", "--wait", "all", "--url", plain.url).returncode == 0
        page = open_page(browser, plain.port, "cluster")
        page.evaluate(f"{axe}; 0")
        wait_for_text(page, "None is known")
        assert tribe("backup", str(tmp_path / "file"), "--url", plain.url).returncode == 0
        wait_for_text(page, "s ago)", '[aria-label="Last backup"]')
        for text in ("free of", "Certificate endsin "):
            wait_for_text(page, text, '[aria-label="n2"]')
        assert "Certificate" not in page.evaluate("document.querySelector('[aria-label=n1]').textContent")
        judge(page, "cluster-operations")
