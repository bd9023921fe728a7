"""Python's workflows on three nodes with TLS and tokens, while nodes and workers fail."""
import collections
import contextlib

import pytest
import tribe_sdk as tribe
from production_cluster import production_cluster
from python_client import *
from servers import TRIBE
from waiting import wait_until

pytestmark = pytest.mark.full

WORKFLOWS = 300
STEPS_EACH = 5


@pytest.fixture
def nodes():
    with production_cluster(TRIBE, loops=1, cache={"memory": "64MiB"}) as members:
        yield members


def test_all_workflows_finish_and_no_saved_step_runs_again(nodes, start_worker, tmp_path, caplog):
    first, second, third = nodes
    urls = ",".join(node.url for node in nodes)
    tribe.configure(url=third.url, token=first.application_token)
    with pytest.raises(tribe.Unavailable, match="certificate verify failed"):
        tribe.enqueue("workflow")
    assert "cannot reach" in caplog.text
    tribe.configure(url=urls, token=first.application_token, ca_file=first.authority)

    def start(**variables):
        worker = start_worker(
            urls, "python_handlers", "--processes", "1", "--concurrency", "8", "--lease", "6s",
            TRIBE_TOKEN=first.application_token, TRIBE_CA_FILE=str(first.authority), **variables)
        wait_until(lambda: "taking jobs" in worker.log(), "the worker has started", 60)
        return worker

    def wait_for_steps(count):
        wait_until(lambda: len(survivor.notes()) >= count, f"{count} steps have run", 120, 0.02)

    def enqueue_and_let_them_begin():
        """Each fault meets a fresh fifth of the workflows in the middle of its work."""
        goal = len(survivor.notes()) + 30
        options = {"backoff": {"base": "100ms", "max": "1s"}}
        ids.extend(tribe.enqueue_many(tribe.Prepared("workflow", {}, options) for _ in range(WORKFLOWS // 5)))
        wait_for_steps(goal)

    ids = []
    survivor = start()
    victim = start(HANG_IN=":confirm")
    enqueue_and_let_them_begin()
    wait_until((tmp_path / "hanging").exists, "the victim is in the middle of a step", 60)
    victim.kill()

    victim = start()
    enqueue_and_let_them_begin()
    assert victim.stop() == 0

    # The workers ask the first node. The second may lead the queue, or forward to its leader.
    start()
    for node in (first, second):
        enqueue_and_let_them_begin()
        with node.stalled(3):
            wait_for_steps(len(ids) * STEPS_EACH - 30)
        node.wait_until_whole()

    enqueue_and_let_them_begin()
    first.kill()

    def list_finished():
        with contextlib.suppress(tribe.Unavailable):
            jobs = list(tribe.list_jobs())
            return all(job["state"] in ("completed", "dead") for job in jobs) and jobs

    jobs = wait_until(list_finished, "all jobs have ended", 120, 0.5)
    assert collections.Counter((job["type"], job["state"]) for job in jobs) == {
        ("workflow", "completed"): WORKFLOWS, ("child", "completed"): WORKFLOWS}
    results = [job["result"] for job in jobs if job["id"] in ids]
    assert results == [{"completed": 1, "dead": 0, "cancelled": 0}] * len(ids)

    # A step that ran again after it was saved would be noted after the execution whose result the node has.
    last_executions = dict(line.split()[1:] for line in survivor.notes())
    saved = {
        f"{job['id']}:{step['name']}": step["result"]
        for job in jobs for step in third.get(f"/v1/jobs/{job['id']}/steps")["steps"]
        if isinstance(step.get("result"), str)}
    assert saved == last_executions
    assert len(saved) == WORKFLOWS * STEPS_EACH < len(survivor.notes())
    print(f"{len(survivor.notes()) - len(saved)} steps were cut off before they were saved, and ran again")
