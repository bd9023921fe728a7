"""Clusters with jobs in every partition, and what an operator does to them."""
import shutil
import time
from contextlib import contextmanager
from pathlib import Path

from cluster import Cluster, tribe
from job_groups import groups, wait_until_settled
from node_jobs import post
from waiting import wait_until

# Few partitions make a start quick; these queues reach all of them.
SETTINGS = {"jobPartitions": 4}
QUEUES = [f"q{number}" for number in range(16)]
# Leaders report how far their copies are once a second, so a single look may show the state before the last write.
REPORT_SECONDS = 1.2


@contextmanager
def planned(count: int = 3, secret: bool = False, **settings):
    """A cluster whose nodes have not started."""
    cluster = Cluster(count, settings=SETTINGS | settings, secret=secret)
    everybody = list(cluster.nodes)
    try:
        yield cluster
    finally:
        cluster.nodes = list({*everybody, *cluster.nodes})
        cluster.end()


@contextmanager
def running(count: int = 3, **settings):
    with planned(count, **settings) as cluster:
        cluster.start()
        yield cluster


def data(node) -> Path:
    return node.folder / "data"


def try_to_fill(node, each: int = 1, **members) -> list[dict]:
    """The result of each job, or the problem of all."""
    jobs = [{"type": "t", "queue": queue, **members} for queue in QUEUES for _ in range(each)]
    answer = post(node, "/v1/jobs/batch", {"jobs": jobs}).json()
    return answer.get("results", [answer])


def fill(node, each: int = 1, **members) -> set[str]:
    results = try_to_fill(node, each, **members)
    assert {result["status"] for result in results} == {202}, results[:3]
    return {result["id"] for result in results}


def remove_page_checksums(file):
    """SQLite alone would change pages without their checksums, which a node takes for damage."""
    pages = bytearray(file.read_bytes())
    for end in range(4_096, len(pages) + 1, 4_096):
        pages[end - 8:end] = bytes(8)
    file.write_bytes(pages)


def takes_jobs(node) -> bool:
    return {result["status"] for result in try_to_fill(node)} == {202}


def all_jobs(node) -> dict[str, dict]:
    jobs, cursor = {}, ""
    while cursor is not None:
        page = node.get("/v1/jobs?limit=1000" + (cursor and f"&cursor={cursor}"))
        jobs |= {job["id"]: job for job in page["items"]}
        cursor = page["next"]
    return jobs


def count(node, state: str) -> int:
    return sum(queue["counts"][state] for queue in node.get("/v1/queues")["items"])


def wait_until_copied(cluster):
    wait_until_settled(cluster.running())
    behind_at = time.monotonic()

    def is_copied():
        nonlocal behind_at
        if any(copy["behind"] for node in cluster.running() for group in groups(node) for copy in group["copies"]):
            behind_at = time.monotonic()
        return time.monotonic() - behind_at > REPORT_SECONDS

    wait_until(is_copied, "all copies are complete", 30, 0.1)


def status_says(node, words: str) -> str:
    """Waits until `tribe status` fails with these words, and returns all that it says."""
    def look():
        status = tribe("status", "--url", node.url)
        text = " ".join(status.stdout.split())
        return text if status.returncode == 1 and words in text else None
    try:
        return wait_until(look, f"tribe status says '{words}'", 30, 0.2)
    except TimeoutError as error:
        raise TimeoutError(f"{error}; it says:\n{tribe('status', '--url', node.url).stdout}") from None


def wait_until_all_is_well(node):
    status = tribe("status", "--wait", "all", "--timeout", "50s", "--url", node.url)
    assert status.returncode == 0, status.stderr + tribe("partitions", "--moving", "--url", node.url).stdout


def copy_data(node, to: Path):
    """As a snapshot of its volume would."""
    node.pause()
    try:
        threads = Path(f"/proc/{node.process.pid}/task")
        wait_until(lambda: all(") T " in stat.read_text() for stat in threads.glob("*/stat")), "all threads stop")
        shutil.copytree(data(node), to)
    finally:
        node.resume()


def set_roster(cluster, nodes):
    """In the files of all nodes that are or were in it."""
    everybody = {*cluster.nodes, *nodes}
    cluster.nodes, cluster.generation = list(nodes), cluster.generation + 1
    for node in everybody:
        cluster.give_settings(node)
