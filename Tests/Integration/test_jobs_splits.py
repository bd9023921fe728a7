"""Data directories that are restored, half deleted or copied: no job is lost in silence, and no history is split."""
import shutil
import sqlite3
import threading
from contextlib import closing, contextmanager, nullcontext

import pytest
from cluster import tribe
from job_clusters import (
    all_jobs,
    copy_data,
    data,
    fill,
    planned,
    remove_page_checksums,
    running,
    set_roster,
    status_says,
    takes_jobs,
    try_to_fill,
    wait_until_all_is_well,
    wait_until_copied,
)
from job_groups import groups, wait_until_settled
from waiting import wait_until

pytestmark = pytest.mark.full


def wait_for_leaders(node):
    wait_until(lambda: groups(node) and all(group["leader"] for group in groups(node)), "all have leaders", 30)


def test_a_copy_from_a_later_snapshot_is_set_aside_and_new_jobs_stay(tmp_path):
    with running() as cluster:
        first, second, latest = cluster.nodes
        old = fill(first)
        wait_until_copied(cluster)
        for node in (first, second):
            copy_data(node, tmp_path / node.id)
        # Elections that the older snapshots know nothing of.
        for node in (first, second):
            assert node.stop() == 0
            node.start()
            wait_until_copied(cluster)
            fill(first, each=10)
        wait_until_copied(cluster)
        assert latest.stop() == 0
        for node in (first, second):
            node.kill()
            shutil.rmtree(data(node))
            shutil.copytree(tmp_path / node.id, data(node))
        first.start()
        second.start()
        wait_for_leaders(first)
        new = fill(first)
        # A later leader probes beyond the end of the differing log.
        wait_until(lambda: groups(first)[0]["leader"] == "n2", "the preferred survivor leads", 30)
        latest.start()
        new |= fill(first, each=50)
        assert "docs/job-store.md" in status_says(first, "n3: 4 of its job files differed from the other replicas")
        wait_until_copied(cluster)
        first.kill()
        assert set(all_jobs(latest)) == old | new
        first.start()
        for file in data(latest).glob("*.diverged*"):
            file.unlink()
        wait_until_all_is_well(first)


@contextmanager
def enqueueing(node):
    """Enough writes for each copy to have a ring."""
    done = threading.Event()

    def enqueue():
        while not done.wait(0.01):
            try_to_fill(node)

    thread = threading.Thread(target=enqueue)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@pytest.mark.parametrize("leads, is_busy", [(True, False), (False, False), (False, True)],
                         ids=["leader", "follower", "busy follower"])
def test_a_copy_whose_tables_differ_is_found_and_replaced(leads, is_busy):
    with running(jobPartitions=1) as cluster:
        ids = fill(cluster["n1"])
        wait_until_copied(cluster)
        leader = cluster[groups(cluster["n1"])[0]["leader"]]
        victim = leader if leads else cluster.others(leader)[0]

        def damage():
            """A follower applies entries only once it hears that they are committed, which no report shows."""
            assert victim.stop() == 0
            remove_page_checksums(data(victim) / "jobs-00.sqlite")
            with closing(sqlite3.connect(data(victim) / "jobs-00.sqlite")) as database, database:
                has_all = database.execute("SELECT count(*) FROM jobs").fetchone() == (len(ids),)
                if has_all:
                    database.execute("UPDATE jobs SET attempt = 7")
            victim.start()
            return has_all or wait_until_copied(cluster)

        wait_until(damage, "its tables hold all jobs", 60)
        with enqueueing(leader) if is_busy else nullcontext():
            status_says(cluster.others(victim)[0], f"{victim.id}: 1 of its job files differed")
        wait_until_settled(cluster.nodes)
        assert {job["attempt"] for job in all_jobs(victim).values()} == {0}
        assert [node for node in cluster.nodes if list(data(node).glob("*.diverged"))] == [victim]


def test_a_node_without_its_job_files_gets_copies_and_wipes_none():
    with running() as cluster:
        ids = fill(cluster["n1"])
        wait_until_copied(cluster)
        for victim in cluster.nodes:
            other, late = cluster.others(victim)
            for node in cluster.nodes:
                node.kill()
            for file in data(victim).glob("jobs*"):
                file.unlink()
            victim.start()
            other.start()
            status_says(victim, "4 job partitions have lost their majority")
            assert "--accept-loss" not in try_to_fill(victim)[0]["detail"]
            late.start()
            wait_until_copied(cluster)
            assert set(all_jobs(victim)) == ids
        assert not [file for node in cluster.nodes for file in data(node).glob("*.diverged")]


def run_apart(cluster, alone, use):
    """Then all nodes meet. `use` is called with the one that runs alone, and with one of the others."""
    others = [node for node in cluster.nodes if node is not alone]
    alone.write(cluster.members([alone]))
    for node in others:
        node.write(cluster.members(others))
    for node in cluster.nodes:
        node.start()
    wait_until_settled(cluster.nodes)
    used = use(alone, others[0])
    assert alone.stop() == 0
    set_roster(cluster, cluster.nodes)
    alone.start()
    # Until the others have read their new roster, they are a healthy cluster of their own.
    cluster.wait_until_seen(alone.id, "alive", by=others)
    return used


@pytest.mark.parametrize("use", [lambda alone, other: set(), lambda alone, other: fill(other),
                                 lambda alone, other: fill(alone)], ids=["no-jobs", "in-cluster", "on-lone-node"])
def test_the_side_that_never_had_a_job_joins_the_other(use):
    with planned() as cluster:
        ids = run_apart(cluster, cluster["n1"], use)
        wait_until_all_is_well(cluster["n2"])
        for node in cluster.nodes:
            ids |= fill(node)
        assert all(set(all_jobs(node)) == ids for node in cluster.nodes)
        assert not [file for node in cluster.nodes for file in data(node).glob("*.given-up")]


def test_a_node_with_jobs_of_its_own_refuses_jobs_and_says_what_to_do(tmp_path):
    with planned() as cluster:
        odd, other, _ = cluster.nodes
        _, ids = run_apart(cluster, odd, lambda alone, other: (fill(alone), fill(other)))
        status_says(other, "n1: it takes no jobs: its jobs began apart from those of n2, n3")
        (problem,) = try_to_fill(odd)
        assert problem["status"] == 503 and "move the files jobs* out" in problem["detail"]
        assert "under another cluster name" in problem["detail"]
        ids |= fill(other)
        assert odd.stop() == 0
        for file in data(odd).glob("jobs*"):
            shutil.move(file, tmp_path)
        odd.start()
        wait_until_all_is_well(other)
        assert set(all_jobs(odd)) == ids


def test_beginning_anew_on_a_wiped_node_splits_nothing():
    with running() as cluster:
        wiped, *others = cluster.nodes
        ids = fill(wiped)
        wait_until_copied(cluster)
        for node in cluster.nodes:
            node.kill()
        shutil.rmtree(data(wiped))
        wiped.start()
        begun = tribe("jobs", "begin", "--without", "n2", "--without", "n3", "--url", wiped.url)
        assert begun.returncode == 0, begun.stderr
        for node in others:
            node.start()
        wait_until_all_is_well(others[0])
        assert set(all_jobs(wiped)) == ids


def test_copied_data_directories_at_other_addresses_leave_their_origin_alone():
    with running() as origin, planned() as drill:
        ids = fill(origin["n1"])
        wait_until_copied(origin)
        for node, twin in zip(origin.nodes, drill.nodes):
            copy_data(node, data(twin))
        wait_until_all_is_well(origin["n1"])
        logged = [len(node.log()) for node in origin.nodes]
        twin = drill["n1"]
        twin.write(origin.members([twin, *origin.nodes[1:]]))
        refused = tribe("start", "--config", str(twin.settings_file), "--node", "n1")
        assert refused.returncode == 2 and "give all nodes new addresses" in refused.stderr
        drill.give_settings(twin)
        drill.start()
        assert set(all_jobs(twin)) == ids and takes_jobs(twin)
        assert set(all_jobs(origin["n1"])) == ids
        news = [line for node, count in zip(origin.nodes, logged) for line in node.log()[count:]]
        assert not [line for line in news if "refused" in line["message"] or line.get("before") == "alive"
                    and line["message"] == "member is alive"]


def test_a_node_that_ran_alone_takes_nothing_before_it_has_met_its_cluster():
    with running(generation=2) as cluster:
        *others, new = cluster.nodes
        ids = fill(new)
        wait_until_copied(cluster)
        for node in cluster.nodes:
            node.kill()
        shutil.rmtree(data(new))
        new.write(cluster.members([new]) | {"generation": 1})
        wait_until_settled([new.start()])
        new.stop()
        cluster.give_settings(new)
        new.start()
        (problem,) = try_to_fill(new)
        assert problem["status"] == 503 and "Not seen yet: n1, n2" in problem["detail"]
        for node in others:
            node.start()
        wait_until_all_is_well(new)
        assert set(all_jobs(new)) == ids and takes_jobs(new)


def test_a_node_that_ran_alone_can_begin_without_peers_that_never_came():
    with planned(generation=2) as cluster:
        first, *others = cluster.nodes
        first.write(cluster.members([first]) | {"generation": 1})
        wait_until_settled([first.start()])
        first.stop()
        cluster.give_settings(first)
        first.start()
        begun = tribe("jobs", "begin", "--without", "n2", "--without", "n3", "--url", first.url)
        assert begun.returncode == 0, begun.stderr
        ids = fill(first)
        for node in others:
            node.start()
        wait_until_all_is_well(others[0])
        assert set(all_jobs(others[0])) == ids and takes_jobs(others[0])
