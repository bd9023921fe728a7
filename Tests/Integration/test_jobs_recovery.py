"""Jobs go on without a node that never came, and without what was on a lost disk, once an operator says so."""
import re
import shutil

import pytest
from cluster import Cluster, tribe
from job_groups import groups, wait_until_settled
from node_jobs import QUEUES, enqueue, lease, post
from waiting import wait_until


@pytest.fixture
def cluster():
    cluster = Cluster(3, settings={"loops": 1})
    try:
        yield cluster
    finally:
        cluster.end()


def try_to_enqueue(node, queue: str):
    """The answer, which may be a refusal."""
    return post(node, "/v1/jobs", {"type": "t", "queue": queue, "payload": "new"})


def run(node, *words: str):
    return tribe("jobs", *words, "--url", node.url)


def recover(node, *names: str):
    done = run(node, "recover", *names, "--accept-loss")
    assert done.returncode == 0, done.stderr
    queues, *databases = done.stdout.splitlines()
    assert queues == f"the queues of {', '.join(names)} take jobs again"
    assert all(re.fullmatch(r"database \d+ may lack its latest writes", line) for line in databases), databases


def all_take_jobs(cluster):
    """At every node, at once."""
    for node in cluster.running():
        for queue in QUEUES:
            enqueue(node, queue, "new")


def payloads(node) -> dict[str, set]:
    return {queue: {job["payload"] for job in lease(node, queue)} for queue in QUEUES}


def test_jobs_begin_without_a_node_that_never_came_when_an_operator_says_so(cluster):
    first, second, absent = cluster.nodes
    for node in (first, second):
        node.start()
    cluster.wait_until_seen(second.id, "alive", by=[first])
    # Until the node knows whom it waits for, it only says that time is up.
    refused = wait_until(lambda: problem if (problem := try_to_enqueue(first, "mail").json())["code"] != "deadline"
                         else None, "the missing node is named", 30)
    assert refused["code"] == "no_quorum" and "tribe jobs begin --without n3" in refused["detail"]
    assert "has no node n9" in run(first, "begin", "--without", "n9").stderr
    assert "n2 can be reached" in run(first, "begin", "--without", "n2", "--without", "n3").stderr
    done = run(second, "begin", "--without", "n3")
    assert done.returncode == 0 and done.stdout == "jobs have begun without n3\n", done.stderr
    all_take_jobs(cluster)
    assert "have already begun" in run(first, "begin", "--without", "n3").stderr
    absent.start()
    cluster.wait_until_well()
    wait_until(lambda: try_to_enqueue(absent, "mail").status == 202, "the late node takes jobs too")
    assert all(found == {"new"} for found in payloads(absent).values())


def fill(cluster):
    wait_until_settled(cluster.nodes)
    for queue in QUEUES:
        enqueue(cluster.nodes[0], queue, "old")
    for node in cluster.nodes:
        wait_until(lambda node=node: not any(copy["behind"] for group in groups(node) for copy in group["copies"]),
                   "all copies are complete")


def test_the_survivor_of_two_nodes_goes_on_with_its_copies_and_the_other_joins_it_later(start_cluster):
    cluster = start_cluster(2)
    survivor, victim = cluster.nodes
    fill(cluster)
    assert "nothing to recover" in run(survivor, "recover", "n2", "--accept-loss").stderr
    victim.kill()
    cluster.wait_until_seen("n2", "unreachable", by=[survivor])
    refused = [answer.json() for queue in QUEUES if (answer := try_to_enqueue(survivor, queue)).status != 202]
    assert 0 < len(refused) < len(QUEUES)
    assert all("n2 cannot be reached" in problem["detail"] for problem in refused)
    assert not any("--accept-loss" in problem["detail"] for problem in refused), "waiting is still the better advice"
    assert "confirm with --accept-loss" in run(survivor, "recover", "n2").stderr
    recover(survivor, "n2")
    all_take_jobs(cluster)
    victim.start()
    wait_until_settled(cluster.nodes)
    assert any("are not used" in line["message"] for line in victim.log())
    assert list((victim.folder / "data").glob("*.given-up"))
    assert all(found == {"old", "new"} for found in payloads(victim).values())


def test_the_last_of_three_copies_is_enough_to_recover(cluster):
    last, wiped, gone = cluster.start().nodes
    fill(cluster)
    wiped.kill()
    gone.kill()
    shutil.rmtree(wiped.folder / "data")
    wiped.start()
    cluster.wait_until_seen("n2", "alive", by=[last])
    wait_until(lambda: {group["state"] for group in groups(wiped)} == {"no-quorum"}, "the outage is known", 30)
    assert "also waiting for n2" in run(wiped, "recover", "n3", "--accept-loss").stderr
    recover(wiped, "n2", "n3")
    all_take_jobs(cluster)
    assert all(found == {"old", "new"} for found in payloads(wiped).values())
