"""A cluster that starts from copied directories pushes nothing until it is resumed. One moved node pauses nothing."""
import shutil
import subprocess

import pytest
from cluster import tribe
from job_clusters import data, status_says, wait_until_all_is_well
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


def copy_directory(node):
    node.kill()
    original = data(node).rename(node.folder / "original")
    shutil.copytree(original, data(node))
    shutil.rmtree(original)
    if subprocess.check_output(["stat", "--format=%W", data(node)], text=True).strip() == "0":
        pytest.skip("the file system has no birth times")


@pytest.mark.parametrize("count, is_copied", [(1, True), (1, False), (3, True), (3, False)])
def test_copied_directories_or_new_addresses_pause_pushes_until_the_resume(count, is_copied):
    with pushing(count) as cluster, Receiver(lambda _: Reply()) as target:
        first = cluster["n1"]
        queue = pushed(first, target.url)
        if is_copied:
            for node in cluster.nodes:
                copy_directory(node)
        else:
            move(cluster)
            cluster.generation += 1
        for _ in range(2):
            restart(cluster)
            status_says(first, "this cluster may be a copy")
        job = enqueue(first, queue)
        status_says(first, "tribe jobs resume")
        assert job_in(first, job, "ready") and not target.calls

        assert tribe("jobs", "resume", "--url", first.url).returncode == 0
        job_in(first, job, "completed")
        restart(cluster)
        wait_until_all_is_well(first)
        job_in(first, enqueue(first, queue), "completed")


def test_a_single_node_of_an_earlier_release_notices_its_new_address():
    with pushing(1) as cluster, Receiver(lambda _: Reply()) as target:
        (node,) = cluster.nodes
        queue = pushed(node, target.url)
        node.kill()
        (data(node) / "place").unlink()
        move(cluster)
        restart(cluster)
        status_says(node, "this cluster may be a copy")
        assert job_in(node, enqueue(node, queue), "ready") and not target.calls


def test_nodes_that_move_one_at_a_time_pause_nothing():
    with pushing(3) as cluster, Receiver(lambda _: Reply()) as target:
        queue = pushed(cluster["n1"], target.url)
        for node in cluster.nodes:
            copy_directory(node)
            node.start()
            wait_until_all_is_well(node)
            job_in(node, enqueue(node, queue), "completed")
        restart(cluster)
        wait_until_all_is_well(cluster["n1"])
        job_in(cluster["n1"], enqueue(cluster["n1"], queue), "completed")


def test_a_single_node_that_moves_before_its_first_push_needs_no_resume():
    with pushing(1) as cluster, Receiver(lambda _: Reply()) as target:
        node = cluster["n1"]
        enqueue(node, "mail")
        place = (data(node) / "place").read_text()
        copy_directory(node)
        node.start()
        wait_until(lambda: (data(node) / "place").read_text() != place, "the node accepts its directory")
        job_in(node, enqueue(node, pushed(node, target.url)), "completed")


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
