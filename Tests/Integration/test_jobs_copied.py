"""A cluster that starts from copied directories pushes nothing until it is resumed. One that has moved goes on."""
import pytest
from cluster import tribe
from job_clusters import status_says, wait_until_all_is_well
from pushing import enqueue, job_in, pushed, pushing
from receiver import Receiver, Reply
from servers import free_port

pytestmark = pytest.mark.heavy


def restart(cluster, nodes=None):
    for node in cluster.nodes:
        node.kill()
    for node in nodes or cluster.nodes:
        cluster.give_settings(node)
        node.start()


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
        move(cluster)
        for _ in range(2):
            restart(cluster, [first, second])
            status_says(first, "this cluster may be a copy")
        job = enqueue(first, queue)
        status_says(first, "this cluster may be a copy")
        assert job_in(first, job, "ready") and not target.calls

        assert tribe("jobs", "resume", "--url", first.url).returncode == 0
        job_in(first, job, "completed")
        restart(cluster)
        wait_until_all_is_well(late)
        job_in(late, enqueue(late, queue), "completed")
