"""Nodes that leave a running cluster, and what they hold: drained, stopped, taken out of the roster."""
import json
import signal
import subprocess
import time

import pytest

from cluster import Cluster, ClusterMember, tribe
from event_stream import EventStream
from http_client import BrokenAnswer, Connection
from resp_client import OK, RESPConnection
from servers import TRIBE
from waiting import wait_until

pytestmark = pytest.mark.full

KEYS = [f"key{number}" for number in range(2_000)]
EXIT_SECONDS = 40


@pytest.fixture
def cluster():
    cluster = Cluster(3).start()
    wait_until(lambda: is_still(cluster["n1"]), "every partition is where it belongs", 30)
    yield cluster
    cluster.end()


def partitions(node: ClusterMember) -> list[dict]:
    return node.get("/v1/cluster/partitions")["partitions"]


def is_still(node: ClusterMember) -> bool:
    return not any(partition["moving"] for partition in partitions(node))


def holders(node: ClusterMember) -> set[str]:
    return {holder for partition in partitions(node) for holder in partition["copies"]}


def write(node: ClusterMember):
    with RESPConnection(node.entry["resp"], database=16) as client:
        assert client.pipeline(["SET", key, f"value of {key}"] for key in KEYS) == [OK] * len(KEYS)


def missing(node: ClusterMember, is_local: bool = False) -> list[str]:
    with RESPConnection(node.entry["resp"], database=16) as client:
        if is_local:
            client.call("READONLY")
        values = client.pipeline(["GET", key] for key in KEYS)
    return [key for key, value in zip(KEYS, values) if value != f"value of {key}".encode()]


def readiness(node: ClusterMember) -> tuple[int, str]:
    try:
        with Connection(node.port) as client:
            response = client.request("GET", "/readyz")
            return response.status, response.body.decode().strip()
    except (OSError, BrokenAnswer):
        return 0, "it does not answer"


def test_a_drained_node_owns_nothing_serves_on_and_can_be_taken_back(cluster):
    write(cluster["n1"])
    result = tribe("drain", "n2", "--url", cluster["n1"].url, "--timeout", "40s")
    assert result.returncode == 0, result.stderr
    assert result.stdout == "n2 can be stopped\n"
    wait_until(lambda: holders(cluster["n1"]) == {"n1", "n3"}, "it has nothing", 20)
    assert readiness(cluster["n2"]) == (503, "draining")
    assert missing(cluster["n2"]) == []
    result = tribe("status", "--url", cluster["n1"].url)
    assert result.returncode == 1 and "n2 is not ready (it is stopping or was drained" in result.stdout
    # Whoever is told to go has nothing to wait for.
    assert tribe("undrain", "n2", "--url", cluster["n3"].url).returncode == 0
    wait_until(lambda: readiness(cluster["n2"]) == (200, "ok"), "n2 is ready again", 30)
    assert tribe("status", "--url", cluster["n1"].url, "--wait", "all", "--timeout", "30s").returncode == 0
    assert holders(cluster["n1"]) == {"n1", "n2", "n3"}
    assert missing(cluster["n3"]) == []


def test_what_a_drained_node_had_outlives_all_others_but_one(cluster):
    write(cluster["n1"])
    assert tribe("drain", "n2", "--url", cluster["n1"].url, "--timeout", "40s").returncode == 0
    cluster["n2"].kill()
    cluster["n3"].kill()
    wait_until(lambda: cluster["n1"].states()["n3"] == "unreachable", "n1 is by itself")
    wait_until(lambda: missing(cluster["n1"], is_local=True) == [], "it has all", 20)


def test_who_cannot_be_drained_is_told_why(cluster):
    result = tribe("drain", "n9", "--url", cluster["n1"].url)
    assert result.returncode == 1 and "no such node" in result.stderr
    cluster["n3"].kill()
    cluster.wait_until_seen("n3", "unreachable", cluster.nodes[:2])
    assert tribe("drain", "n3", "--url", cluster["n1"].url).returncode == 1
    cluster["n2"].kill()
    cluster.wait_until_seen("n2", "unreachable", cluster.nodes[:1])
    result = tribe("drain", "n1", "--url", cluster["n1"].url)
    assert result.returncode == 1 and "No other node" in result.stderr


def test_the_command_notices_that_its_node_has_died(cluster):
    write(cluster["n1"])
    command = [TRIBE, "drain", "n3", "--url", cluster["n1"].url, "--timeout", "50s"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as drain:
        assert "partitions still need n3" in drain.stderr.readline()
        cluster["n3"].kill()
        assert "n3 is unreachable" in drain.stderr.read()
        assert drain.wait() == 1


def test_a_stopped_node_hands_over_first(cluster):
    """With one copy there is nobody else who has what it holds (cache rule: surplus replicas)."""
    for node in cluster.nodes:
        cluster.settings["replicas"] = 1
    cluster.generation += 1
    cluster.give_settings(cluster["n1"])
    assert tribe("reload", "--url", cluster["n1"].url).returncode == 0
    wait_until(lambda: all(len(partition["copies"]) == 1 for partition in partitions(cluster["n2"])), "one copy", 30)
    write(cluster["n1"])
    for node in (cluster["n2"], cluster["n3"]):
        began = time.monotonic()
        node.process.send_signal(signal.SIGTERM)
        assert node.process.wait(EXIT_SECONDS) == 0
        print(f"{node.id} ended after {time.monotonic() - began:.2f} s")
        assert node.has_logged("drained") and "the drain took too long" not in node.output()
    assert missing(cluster["n1"], is_local=True) == []


@pytest.mark.timed
def test_a_cluster_that_is_stopped_at_once_does_not_wait_for_itself(cluster):
    write(cluster["n1"])
    began = time.monotonic()
    for node in cluster.nodes:
        node.process.send_signal(signal.SIGTERM)
    assert [node.process.wait(EXIT_SECONDS) for node in cluster.nodes] == [0, 0, 0]
    assert time.monotonic() - began < 10


def test_a_node_is_not_ready_before_it_has_what_is_its_own(cluster):
    write(cluster["n1"])
    cluster["n3"].kill()
    cluster["n3"].start()
    wait_until(lambda: readiness(cluster["n3"])[0] == 200, "it is ready", 30)
    # Those that it shares with the killed one's heir may be on their way to others, none to it.
    assert not any("n3" in partition["copies"] and "n3" not in partition["complete"]
                   for partition in partitions(cluster["n3"]))


def test_events_tell_how_far_a_migration_is(cluster):
    with EventStream(cluster["n1"].port, "/v1/events") as stream:
        assert stream.next_event().name == "reset"
        cluster["n3"].kill()
        # The end of the one before may be told only now.
        while (event := next_migration(stream))["stage"] == "over":
            pass
        events = [event]
        cluster["n3"].start()
        while events[-1]["stage"] != "over":
            events.append(next_migration(stream))
    assert events[-1]["moving"] == 0
    assert all(event["moving"] > 0 for event in events[:-1])


def next_migration(stream: EventStream) -> dict:
    while (event := stream.next_event()).name != "migration":
        pass
    return event.data


def test_nodes_that_are_taken_out_of_the_roster_leave_what_they_hold(cluster):
    """Both owners of a partition in one edit: FAILURES, "removing both owners in one edit loses a partition"."""
    fourth = ClusterMember("n4")
    cluster.add(fourth)
    cluster.give_settings(fourth)
    fourth.start()
    cluster.give_settings(cluster["n1"])
    assert tribe("reload", "--url", cluster["n1"].url).returncode == 0
    wait_until(lambda: holders(cluster["n1"]) == {"n1", "n2", "n3", "n4"} and is_still(cluster["n1"]), "four", 40)
    write(cluster["n2"])
    cluster.generation += 1
    cluster["n1"].write(cluster.members(cluster.nodes[:2]))
    assert tribe("reload", "--url", cluster["n1"].url).returncode == 0
    wait_until(lambda: holders(cluster["n2"]) == {"n1", "n2"} and is_still(cluster["n2"]), "two", 40)
    assert missing(cluster["n1"]) == []
    for gone in (cluster["n3"], fourth):
        assert readiness(gone) == (503, "draining")
        wait_until(lambda: gone.has_logged("removed from the roster: all data has been handed over"), "it may go", 30)
        assert gone.stop() == 0
    assert missing(cluster["n2"]) == []
    assert json.loads(tribe("status", "--url", cluster["n1"].url, "--json").stdout)["moving"] == 0


def test_a_node_that_takes_the_place_of_another_gets_what_that_one_holds(start_cluster):
    """One copy of each key, and one edit: the new node has never seen the old one in a roster."""
    cluster = start_cluster(3, settings={"replicas": 1})
    wait_until(lambda: is_still(cluster["n1"]), "every partition is where it belongs", 30)
    write(cluster["n1"])
    old, new = cluster["n3"], ClusterMember("n4")
    cluster.add(new)
    staying = cluster.members([cluster["n1"], cluster["n2"], new])
    new.write(staying)
    new.start()
    cluster["n1"].write(staying)
    assert tribe("reload", "--url", cluster["n1"].url).returncode == 0
    wait_until(lambda: holders(cluster["n1"]) == {"n1", "n2", "n4"} and is_still(cluster["n1"]), "n4 has it", 40)
    wait_until(lambda: old.has_logged("removed from the roster: all data has been handed over"), "n3 may go", 30)
    assert old.stop() == 0
    assert missing(new) == []
