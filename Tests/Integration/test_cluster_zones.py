"""With three zones of equal size, the loss of one costs nothing. With two, the status says what it would cost."""
import pytest
from cluster import tribe
from durable_groups import ask
from job_clusters import all_jobs, fill, planned, set_roster, takes_jobs
from node_requests import request
from waiting import wait_until

pytestmark = pytest.mark.heavy

KEYS = [f"page:{number}" for number in range(200)]


def name_zones(cluster, zones: str):
    for node, zone in zip(cluster.nodes, zones, strict=True):
        node.entry["zone"] = zone
    set_roster(cluster, cluster.nodes)


def test_a_lost_zone_costs_nothing_if_the_status_has_not_warned():
    with planned(6) as cluster:
        name_zones(cluster, "aaabbb")
        cluster.start()
        first = cluster["n1"]
        status = tribe("status", "--url", first.url)
        header, row = status.stdout.splitlines()[:2]
        assert status.returncode == 0 and (header.split()[-1], row.split()[-1]) == ("ZONE", "a")
        assert "serving, with warnings" in status.stdout and "losing zone a would stop" in status.stdout

        name_zones(cluster, "aabbcc")
        wait_until(lambda: "all is well" in tribe("status", "--url", first.url).stdout, "the warning ends", 90, 0.2)
        cluster.wait_until_settled()
        jobs = fill(first)
        ask(first, ("SET", "order", "paid"))
        assert all(request(first, "PUT", f"/v1/cache/{key}", b"home").status == 201 for key in KEYS)

        for name in ("n5", "n6"):
            cluster[name].kill()
        wait_until(lambda: takes_jobs(first), "all queues take jobs", 30, 0.2)
        assert jobs <= all_jobs(first).keys()
        assert ask(first, ("GET", "order")) == [b"paid"]
        assert all(request(first, "GET", f"/v1/cache/{key}").body == b"home" for key in KEYS)
