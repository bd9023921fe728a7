"""A cluster that starts from copied directories pushes nothing until it is resumed. One that has moved goes on."""
import pytest
from cluster import tribe
from job_clusters import status_says, wait_until_all_is_well
from pushing import enqueue, job_in, pushed, pushing
from receiver import Receiver, Reply
from servers import free_port
from waiting import wait_until

pytestmark = pytest.mark.heavy


def restart(cluster, nodes=None):
    for node in cluster.nodes:
        node.kill()
    for node in nodes or cluster.nodes:
        cluster.give_settings(node)
        node.start()


def peer_address(node) -> str:
    return f"{node.entry['host']}:{node.entry['peer']}"


def move(cluster):
    for node in cluster.nodes:
        node.entry |= {"peer": free_port()}


@pytest.mark.parametrize("count, generation", [(3, 2), (1, 1)])
def test_a_cluster_that_has_moved_goes_on_pushing(count, generation):
    with pushing(count) as cluster, Receiver(lambda _: Reply()) as target:
        first = cluster["n1"]
        queue = pushed(first, target.url)
        move(cluster)
        cluster.generation = generation
        restart(cluster)
        wait_until_all_is_well(first)
        job_in(first, enqueue(first, queue), "completed")


def test_a_copy_stays_paused_through_restarts_and_a_late_node_does_not_undo_the_resume():
    with pushing(3) as cluster, Receiver(lambda _: Reply()) as target:
        first, second, late = cluster.nodes
        queue = pushed(first, target.url)
        former = {node: peer_address(node) for node in (first, second)}
        move(cluster)
        for _ in range(2):
            restart(cluster, [first, second])
            status_says(first, "this cluster may be a copy")
        job = enqueue(first, queue)
        status = status_says(first, "this cluster may be a copy")
        assert any(f"{node.id} has moved from {former[node]} to {peer_address(node)}" in status for node in former)
        assert job_in(first, job, "ready") and not target.calls

        assert tribe("jobs", "resume", "--url", first.url).returncode == 0
        job_in(first, job, "completed")
        restart(cluster)
        wait_until_all_is_well(late)
        job_in(late, enqueue(late, queue), "completed")


def test_a_restart_with_an_older_settings_file_does_not_stop_pushes():
    with pushing(3, jobPartitions=1) as cluster, Receiver(lambda _: Reply()) as target:
        first, outdated, _ = cluster.nodes
        queue = pushed(first, target.url)

        def wait_for_new_roster():
            wait_until(lambda: outdated.get("/v1/cluster")["generation"] == 2, "the new roster arrives", 30)

        cluster.give_settings(first, generation=2, nodes=[node.entry | {"host": "localhost"} for node in cluster.nodes])
        wait_for_new_roster()
        assert outdated.stop() == 0
        outdated.start()
        wait_for_new_roster()

        cluster.wait_until_settled(30)
        job_in(outdated, enqueue(outdated, queue), "completed")
        assert "this may be a copy" in outdated.output()
