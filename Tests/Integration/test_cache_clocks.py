"""A clock that was ahead and has been corrected leaves no versions in the future, or the nodes say so."""
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from full_memory import Front
from http_client import Connection
from job_clusters import planned
from node_status import condition, status
from support_files import SUPPORT
from waiting import wait_until

pytestmark = pytest.mark.heavy

KEYS = [f"price:{number}" for number in range(100)]


@pytest.fixture
def wrong(tmp_path):
    """The clocks of nodes with this prefix are ahead while the file exists."""
    library, switch = tmp_path / "wrong_clock.so", tmp_path / "wrong"
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, SUPPORT / "wrong_clock.c"], check=True)
    return ("env", f"LD_PRELOAD={library}", f"WRONG_WHILE={switch}"), switch


def delete_tag(node):
    with Connection(node.port) as http:
        return http.request("DELETE", "/v1/cache?tag=prices").status


def ask_each_page(node, method, query="", body=None):
    with Connection(node.port) as http:
        return {http.request(method, f"/v1/cache/page-{number}{query}", body=body).status for number in range(100)}


def set_all(node, value, keys=KEYS):
    wait_until(lambda: Front(node).pipeline([("SET", key, value) for key in keys]) == ["OK"] * len(keys), "writes", 60)


def values(node, keys=KEYS):
    return set(Front(node).pipeline([("GET", key) for key in keys]))


def test_an_excluded_node_deletes_no_tag_until_its_clock_is_right(wrong):
    with planned(3, loops=2) as cluster:
        node = cluster["n3"]
        node.prefix, switch = wrong
        cluster.start()
        switch.touch()
        wait_until(lambda: condition(node, "clock_astray"), "it stands aside", 30)
        assert delete_tag(node) == 503
        switch.unlink()
        wait_until(lambda: delete_tag(node) == 200, "it serves again", 60)
        cluster.wait_until_settled()
        set_all(node, "new")
        assert [condition(each, "versions_ahead") for each in cluster.nodes] == [0, 0, 0]


def test_a_restarted_node_replaces_and_invalidates_versions_from_the_future(wrong):
    with planned(3, loops=2, replicas=3) as cluster:
        first, restarted = cluster["n1"], cluster["n3"]
        for node in cluster.nodes:
            node.prefix, switch = wrong
        cluster.start()
        switch.touch()
        set_all(first, "ahead")
        switch.unlink()
        wait_until(lambda: all(condition(node, "versions_ahead") for node in cluster.nodes), "all nodes know", 30)
        cluster.wait_until_settled()
        set_all(first, "old")
        assert ask_each_page(first, "PUT", "?tags=prices", b"old") == {201}
        assert restarted.stop() == 0
        restarted.start()
        cluster.wait_until_settled()
        set_all(restarted, "new")
        assert [values(node) for node in cluster.nodes] == [{"new"}] * 3
        assert delete_tag(restarted) == 200
        assert [ask_each_page(node, "GET") for node in cluster.nodes] == [{404}] * 3
        assert ask_each_page(restarted, "PUT", "?tags=prices", b"new") == {201}
        assert ask_each_page(restarted, "GET") == {200}


def test_versions_in_the_future_are_reported_and_end_with_a_restart_of_all(wrong):
    with planned(3, loops=2, replicas=3, cache={"memory": "32MiB"}) as cluster:
        first = cluster["n1"]
        for node in cluster.nodes:
            node.prefix, switch = wrong
        cluster.start()
        set_all(first, "before", ["untouched"])
        switch.touch()
        set_all(first, "ahead")
        assert delete_tag(first) == 200
        switch.unlink()
        wait_until(lambda: all(condition(node, "versions_ahead") for node in cluster.nodes), "all nodes know", 30)
        cluster.wait_until_settled()
        assert "it cannot load them after a restart" in status(first)

        with ThreadPoolExecutor() as pool:
            assert list(pool.map(lambda node: node.stop(), cluster.nodes)) == [0] * 3
        cluster.start()
        assert values(first) == values(first, ["untouched"]) == {None}
        set_all(first, "after")
        cluster["n2"].stop()
        cluster["n2"].start()
        cluster.wait_until_settled()
        for node in cluster.nodes:
            assert values(node) == {"after"} and condition(node, "versions_ahead") == 0
