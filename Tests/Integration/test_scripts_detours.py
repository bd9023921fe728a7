"""SCRIPT FLUSH and SCRIPT KILL reach a member that the asked node has no link to, as just after a restart."""
from concurrent.futures import ThreadPoolExecutor

import pytest
from expectations import metrics, total
from http_client import Connection
from job_clusters import planned, set_roster
from network import Network
from node_requests import connect
from resp_client import OK
from waiting import wait_until


def is_linked(node, peer):
    with Connection(node.port, node.entry["host"]) as client:
        return total(metrics(client), "tribe_link_up", f'peer="{peer.id}"') > 0


@pytest.fixture(scope="module")
def nodes():
    """Three nodes. The last is the primary of database 9, and only the second has a link to it."""
    with Network(3) as network, planned(insecure=True, loops=2) as cluster:
        for number, node in enumerate(cluster.nodes, 1):
            node.entry["host"], node.prefix = network.address(number), network.inside(number)
        set_roster(cluster, cluster.nodes)
        cluster.start().wait_until_copied()
        far = cluster[cluster["n1"].get("/v1/cluster/partitions")["partitions"][9]["primary"]]
        asked, between = cluster.others(far)
        assert is_linked(asked, far)
        network.cut(cluster.nodes.index(asked) + 1, cluster.nodes.index(far) + 1)
        wait_until(lambda: not is_linked(asked, far), "the link is down", 60, interval=0.2)
        yield asked, between, far


def test_script_flush_goes_through_the_third_node(nodes):
    with connect(nodes[0]) as asked, connect(nodes[1]) as between, connect(nodes[2]) as far:
        name = between.call("SCRIPT", "LOAD", "return 1")
        assert [node.call("SCRIPT", "EXISTS", name) for node in (asked, between, far)] == [[1]] * 3
        assert asked.call("SCRIPT", "FLUSH") == OK
        assert [node.call("SCRIPT", "EXISTS", name) for node in (asked, between, far)] == [[0]] * 3


def test_script_kill_goes_through_the_third_node(nodes):
    with connect(nodes[0]) as asked, connect(nodes[2]) as far, ThreadPoolExecutor(1) as pool:
        assert asked.call("SCRIPT", "KILL").text.startswith(b"NOTBUSY")
        assert far.call("SELECT", 9) == far.call("CONFIG", "SET", "lua-time-limit", 500) == OK

        def kills_a_script():
            """On a busy machine the script's time limit may come first."""
            script = pool.submit(far.call, "EVAL", "while true do end", 0)
            while not script.done():
                if asked.call("SCRIPT", "KILL") == OK:
                    return b"SCRIPT KILL" in script.result().text
            return False

        wait_until(kills_a_script, "SCRIPT KILL has ended a script", 20)
