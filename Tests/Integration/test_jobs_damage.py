"""Job files that are damaged or deleted: the jobs are kept, or Tribe says that they are not (docs/job-store.md)."""
import json

import pytest
from cluster import tribe
from job_clusters import all_jobs, data, fill, running, status_says, wait_until_copied
from node_jobs import post
from node_requests import succeed
from receiver import send
from waiting import wait_until

SETTINGS = {"jobPartitions": 1, "loops": 2}


def doctor_finds(node) -> list[str]:
    report = json.loads(tribe("doctor", "--config", str(node.settings_file), "--node", node.id, "--json").stdout)
    return [finding["severity"] for finding in report["findings"] if finding["subject"] == "job files"]


@pytest.mark.parametrize("harm", ["flipped", "deleted"])
def test_the_bad_logs_of_one_node_cost_the_others_nothing(harm):
    with running(**SETTINGS | {"jobPartitions": 4}) as cluster:
        victim, *others = cluster.nodes
        ids = fill(victim) | fill(victim) | fill(victim)
        wait_until_copied(cluster)
        victim.kill()
        for log in data(victim).glob("jobs-*-wal"):
            content = bytearray(log.read_bytes())
            log.unlink()
            if harm == "flipped":
                content[1_000] ^= 1
                log.write_bytes(content)
        victim.start()
        cluster.wait_until_settled()
        assert all(set(all_jobs(node)) == ids for node in cluster.nodes)
        assert not [file for node in others for file in data(node).glob("*.sqlite.d*")]


def test_files_that_are_deleted_under_a_running_node_lose_no_job():
    with running(1, **SETTINGS) as cluster:
        (node,) = cluster.nodes
        ids = fill(node)
        (data(node) / "jobs-00.sqlite-wal").unlink()
        wait_until(lambda: node.has_logged("a job file was deleted while it was in use"), "the node notices")
        ids |= fill(node)
        node.kill()
        cluster.start()
        assert set(all_jobs(node)) == ids and doctor_finds(node) == []

        for file in sorted(data(node).glob("jobs-*")):
            file.unlink()
        status_says(node, "tribe jobs salvage")
        assert post(node, "/v1/jobs", {"type": "t"}).status == 503 and doctor_finds(node) == ["fault"]
        assert succeed(node, "jobs", "salvage")["lost"] == 0
        assert set(all_jobs(node)) == ids and doctor_finds(node) == ["warning"]


def test_a_deleted_registry_is_reported_until_its_marker_is_deleted():
    with running(1, **SETTINGS) as cluster:
        (node,) = cluster.nodes
        assert send(node, "PUT", "/v1/breakers/mail", {"minimumCalls": 7}).status == 200
        node.kill()
        (data(node) / "registry").unlink()
        status_says(node.start(), "has lost its registry")
        node.stop()
        (data(node) / "registry.lost").unlink()
        cluster.start()
