"""A node on an old disk never overwrites a sound copy (job rule: sole voter). `scripts/soak disks` has more
variations."""
import shutil

import pytest
from cluster import Cluster, tribe
from job_clusters import data, status_says
from job_groups import groups
from node_jobs import post
from old_disks import (
    SETTINGS,
    Trial,
    diverged_files,
    enqueue,
    expect_data,
    resize,
    run_trial,
    store,
    wait_for_doubt,
    wait_until_whole,
    with_old_disk,
)
from waiting import wait_until


@pytest.mark.parametrize("trial", [
    Trial("n2", nodes_before=2), Trial("n1", has_old_file=True, has_own_writes=True)], ids=["learner", "apart"])
def test_the_sound_copies_replace_the_stale_one(trial):
    run_trial(trial)


@pytest.mark.parametrize("nodes_before", [1, 2])
def test_the_sound_node_of_two_keeps_its_copy_until_an_operator_recovers_from_it(nodes_before):
    with with_old_disk(Trial("n1", nodes_before=nodes_before, nodes=2)) as (cluster, jobs):
        stale, sound = cluster.nodes
        assert sound.stop() == 0
        stale.start()
        assert "tribe jobs begin --without n2" in status_says(stale, "jobs wait for a second node")
        assert not enqueue(stale)

        sound.start()
        for node in (stale, sound):
            assert "n1 runs on an old data directory" in wait_for_doubt(node)
        assert not diverged_files(sound)

        stale.kill()
        shutil.rmtree(data(stale))
        stale.start()
        wait_until(lambda: tribe("jobs", "recover", "n1", "--accept-loss", "--url", sound.url).returncode == 0,
                   "the recovery is accepted", 30, 0.5)
        wait_until_whole(cluster, stale)
        expect_data(stale, jobs)


def test_an_operator_ends_the_wait_for_a_second_node_which_can_still_join():
    cluster = Cluster(2, SETTINGS | {"jobPartitions": 1})
    try:
        resize(cluster, cluster.nodes)
        jobs = store(cluster["n1"], "paid")
        voter = cluster[groups(cluster["n1"])[0]["leader"]]
        (other,) = cluster.others(voter)
        for node in (other, voter):
            node.kill()
        voter.start()
        status_says(voter, "jobs wait for a second node")
        answer = post(voter, "/v1/jobs", {"type": "mail"})
        assert answer.status == 503 and f"tribe jobs begin --without {other.id}" in answer.json()["detail"]

        assert tribe("jobs", "begin", "--without", other.id, "--url", voter.url).returncode == 0
        jobs |= wait_until(lambda: enqueue(voter), "jobs are taken", 30, 0.2)
        other.start()
        wait_until_whole(cluster, other)
        expect_data(other, jobs)
    finally:
        cluster.end()


def test_a_disk_from_a_clean_stop_of_the_voter_is_named():
    """The stop hands the vote to the other node, so on that disk each node waits for the other."""
    cluster = Cluster(2, SETTINGS | {"jobPartitions": 1})
    try:
        resize(cluster, cluster.nodes)
        voter = cluster[groups(cluster["n1"])[0]["leader"]]
        assert voter.stop() == 0
        shutil.copytree(data(voter), voter.folder / "image")
        voter.start()
        wait_until(lambda: groups(voter)[0]["leader"] == voter.id, "the vote is back", 30, 0.1)
        wait_until_whole(cluster, voter)
        store(voter, "paid")
        voter.kill()
        shutil.copytree(voter.folder / "image", data(voter), dirs_exist_ok=True)
        for name in {path.relative_to(data(voter)) for path in data(voter).rglob("*") if path.is_file()}:
            if not (voter.folder / "image" / name).exists():
                (data(voter) / name).unlink()
        voter.start()
        for node in cluster.nodes:
            assert f"{voter.id} runs on an old data directory" in wait_for_doubt(node)
    finally:
        cluster.end()


def test_a_recovery_is_refused_until_the_old_directory_is_gone():
    with with_old_disk(Trial("n1")) as (cluster, jobs):
        stale, sound, lost = cluster.nodes
        lost.kill()
        wait_until(lambda: not any(group["leader"] for group in groups(sound)), "n2 has lost its majority", 30, 0.1)
        stale.start()
        for node in (stale, sound):
            wait_for_doubt(node)
            refused = tribe("jobs", "recover", "n1", "n3", "--accept-loss", "--url", node.url)
            assert refused.returncode != 0 and "the wrong replica" in refused.stderr, refused

        stale.kill()
        shutil.rmtree(data(stale))
        stale.start()
        wait_until(lambda: tribe("jobs", "recover", "n1", "n3", "--accept-loss", "--url", sound.url).returncode == 0,
                   "the recovery is accepted", 30, 0.5)
        wait_until(lambda: len(enqueue(sound)) == 16, "jobs are taken", 30, 0.2)
        expect_data(sound, jobs)


@pytest.mark.parametrize("way_out", ["start the missing node", "empty the old one"])
def test_a_rightful_node_waits_for_a_removed_one_that_returns_with_its_files(way_out):
    cluster = Cluster(3, SETTINGS)
    everybody = rightful, missing, returning = list(cluster.nodes)
    try:
        cluster.start()
        returning.kill()
        resize(cluster, [rightful, missing])
        resize(cluster, [rightful])
        wait_until(lambda: not rightful.get("/v1/cluster/status")["departing"], "n2 has handed over", 60, 0.2)
        assert missing.stop() == 0
        assert rightful.stop() == 0
        rightful.start()
        jobs = wait_until(lambda: enqueue(rightful), "n1 serves alone", 30, 0.2) | store(rightful, "paid")

        cluster.nodes = everybody
        cluster.generation += 1
        for node in everybody:
            cluster.give_settings(node)
        returning.start()
        told = "n1 has kept its jobs alone, and n3 has shared them"
        for node in (rightful, returning):
            status = status_says(node, told)
            answer = post(node, "/v1/jobs", {"type": "mail"})
            assert answer.status == 503
            for text in (status, answer.json()["detail"]):
                assert told in text and "Start n2" in text and "empty" in text

        if way_out == "empty the old one":
            returning.kill()
            shutil.rmtree(data(returning))
            returning.start()
        else:
            missing.start()
            wait_until_whole(cluster, returning)
        wait_until(lambda: len(enqueue(returning)) == 16, "jobs are taken", 30, 0.2)
        expect_data(returning, jobs)
        assert not diverged_files(rightful)
    finally:
        cluster.nodes = everybody
        cluster.end()


def test_the_lost_cluster_does_not_capture_its_restored_successor(tmp_path):
    cluster = Cluster(3, SETTINGS)
    everybody = successor, *lost = list(cluster.nodes)
    try:
        resize(cluster, everybody)
        jobs = store(successor, "open")
        assert tribe("backup", str(tmp_path / "backup"), "--url", successor.url).returncode == 0
        for node in everybody:
            node.kill()

        shutil.rmtree(data(successor))
        cluster.nodes = [successor]
        cluster.give_settings(successor, generation=1)
        successor.start()
        assert tribe("restore", str(tmp_path / "backup"), "--url", successor.url).returncode == 0
        jobs |= store(successor, "paid")

        for node in lost:
            node.start()
        with pytest.raises(TimeoutError):
            wait_until(lambda: len(successor.states()) > 1, "n1 takes the old roster", 4, 0.1)
        expect_data(successor, jobs)
    finally:
        cluster.nodes = everybody
        cluster.end()
