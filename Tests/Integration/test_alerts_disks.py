"""The alerts about disks and backups."""
import subprocess

import pytest
from cluster import tribe
from job_clusters import planned
from receiver import send
from servers import TRIBE
from waiting import wait_until


@pytest.fixture
def cluster():
    with planned(2) as cluster:
        cluster.start()
        assert tribe("status", "--wait", "all", "--url", cluster["n1"].url).returncode == 0
        yield cluster


def firing(node) -> set[tuple[str, str | None]]:
    """Saving a rule has all rules checked at once."""
    assert send(node, "PUT", "/api/admin/alerts/rules/errors", {}).status == 200
    alerts = node.get("/api/admin/alerts")["alerts"]
    return {(alert["rule"], alert["labels"].get("member")) for alert in alerts}


def test_a_disk_that_fills_and_one_that_is_full_are_named(cluster):
    first, second = cluster.nodes
    assert send(first, "POST", "/v1/jobs", {"type": "mail"}).status == 202 and not firing(first)
    assert send(first, "PUT", "/api/admin/alerts/rules/disk", {"threshold": 0, "endsAt": 0, "for": "0s"}).status == 200
    wait_until(lambda: firing(first) == {("disk", "n1"), ("disk", "n2")}, "both disks are over the threshold")
    cluster.give_settings(second, jobs={"diskReserve": "900TiB"})
    wait_until(lambda: ("disk-full", "n2") in firing(first), "n2 has no room", 30)
    assert ("disk-full", "n1") not in firing(first)


def test_a_backup_is_overdue_until_one_is_saved_whole(cluster, tmp_path):
    first, second = cluster.nodes
    overdue = {("backup-overdue", None)}
    for node in cluster.nodes:
        cluster.give_settings(node, alerts={"backupEvery": "4s"})
    assert not firing(first)
    wait_until(lambda: firing(first) == overdue, "the first backup is overdue", 30)
    with open("/dev/full", "wb") as full:
        unsaved = subprocess.run([TRIBE, "backup", "-", "--url", second.url], stdout=full, check=False, timeout=60)
    assert unsaved.returncode == 1 and b"\ntribe_backup_time_seconds " not in send(second, "GET", "/metrics").body
    assert tribe("backup", str(tmp_path / "file"), "--url", second.url).returncode == 0
    wait_until(lambda: not firing(first), "the alert ends")
    wait_until(lambda: firing(first) == overdue, "the next backup is overdue", 30)
    assert b"state/backup" not in send(second, "GET", "/v1/backup").body
    wait_until(lambda: not firing(first), "a download counts too")
