"""Planned maintenance does not stop the cluster: drains, changes of the roster, and nodes with unequal memory."""
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

import pytest
from background import repeating
from cluster import ClusterMember, tribe
from durable_groups import ask, durable, figure, group, primary
from job_clusters import planned, running, set_roster, status_says
from job_groups import groups
from network import Network
from node_jobs import enqueue, post
from node_requests import connect, request, run
from node_status import condition
from receiver import Receiver, Reply
from resp_client import OK
from servers import TRIBE
from waiting import wait_until

pytestmark = [pytest.mark.full, pytest.mark.heavy]

SMALL = {"memory": "16MiB"}
LARGE = {"memory": "64MiB"}
SMALL_BYTES = 16 << 20
VALUE = "x" * 10_000


def holds_for(seconds: float, check):
    """Repeats the assertions of `check`, for a fault that would not show at once."""
    end = time.monotonic() + seconds

    def is_over() -> bool:
        check()
        return time.monotonic() > end

    wait_until(is_over, "the time is over", seconds + 30, 0.1)


def voters(cluster) -> list[ClusterMember]:
    """Of the only job partition."""
    return [cluster[copy["node"]] for copy in groups(cluster["n1"])[0]["copies"] if copy["voter"]]


class Drain:
    """`tribe drain` in the background."""

    def __init__(self, node, asked):
        self.file = node.folder / "drain"
        with self.file.open("w") as output:
            self.process = subprocess.Popen([TRIBE, "drain", node.id, "--timeout", "60s", "--url", asked.url],
                                            stdout=output, stderr=output)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def waits_because(self, reason: str):
        def goes_on():
            assert self.process.poll() is None, f"the drain has not waited: {self.file.read_text()}"

        wait_until(lambda: self.process.poll() is not None or reason in self.file.read_text(),
                   f"the drain says '{reason}'", 30, 0.1)
        holds_for(1, goes_on)

    def succeeds(self):
        assert self.process.wait(70) == 0, self.file.read_text()


def test_a_drain_waits_until_a_restarted_node_has_caught_up():
    with Network(3) as network, planned(jobPartitions=1, replicas=3, insecure=True) as cluster:
        for number, node in enumerate(cluster.nodes, 1):
            node.entry["host"] = network.address(number)
            node.prefix = network.inside(number)
        set_roster(cluster, cluster.nodes)
        first, drained, late = cluster.start().nodes
        # Its cache moves now. Behind the backlog, that alone would keep the drain waiting.
        assert run(first, "drain", drained.id).returncode == 0
        late.kill()
        for _ in range(200):
            enqueue(first, "backlog", os.urandom(75_000).hex())

        # The backlog would take 24 s at this rate.
        with ExitStack() as slow_link:
            slow_link.enter_context(network.narrowed(3, 10))
            late.start()
            cluster.wait_until_seen(late.id, "alive", [first, drained])
            with Drain(drained, first) as drain:
                drain.waits_because("n3 is catching up")
                slow_link.close()
                drain.succeeds()
        assert drained.stop() == 0
        enqueue(first, "backlog", "next")


def test_a_drain_does_not_count_on_a_node_that_is_drained_too():
    with running(5, jobPartitions=1) as cluster:
        staying, earlier, later = voters(cluster)
        assert run(staying, "drain", earlier.id).returncode == 0
        with Drain(later, staying) as drain:
            drain.waits_because(f"{earlier.id} is leaving too")
            assert run(staying, "undrain", earlier.id).returncode == 0
            drain.succeeds()
        assert later.stop() == 0
        enqueue(staying, "mail", "next")


@pytest.mark.parametrize("count", [2, 3])
def test_a_drain_ends_under_steady_writes(count):
    with running(count, jobPartitions=1) as cluster:
        drained = cluster[groups(cluster["n1"])[0]["leader"]]
        staying = cluster.others(drained)[0]
        ids = []
        with repeating(*[lambda: ids.append(enqueue(staying, "mail", VALUE))] * 3):
            wait_until(lambda: len(ids) > 20, "jobs come in", 30)
            drain = run(staying, "drain", drained.id, "--timeout", "30s")
            assert drain.returncode == 0, drain.stderr
            assert drained.stop() == 0
        enqueue(staying, "mail", "next")


def test_status_and_errors_say_how_to_bring_back_removed_nodes_that_jobs_need():
    advice = "back into cluster.json"
    with running(5, jobPartitions=1) as cluster:
        everybody = list(cluster.nodes)
        staying, *removed = voters(cluster)
        for node in removed:
            node.kill()
        set_roster(cluster, cluster.running())
        wait_until(lambda: len(staying.states()) == 3, "the roster has shrunk", 30, 0.1)

        def try_to_enqueue():
            return post(staying, "/v1/jobs", {"type": "t"})

        status_says(staying, advice)
        refusal = try_to_enqueue()
        assert refusal.status == 503 and advice in refusal.json()["detail"], refusal

        set_roster(cluster, everybody)
        for node in removed:
            node.start()
        wait_until(lambda: try_to_enqueue().status == 202, "the advice has helped", 60, 0.1)


def test_new_nodes_that_reach_each_other_are_not_ready_while_the_cluster_refuses_them():
    with running(1, jobPartitions=1) as cluster:
        old = cluster["n1"]
        added = [ClusterMember("n2"), ClusterMember("n3")]
        for node in added:
            cluster.add(node)
        # The old node takes a newer roster only if that has its own address, as it is written.
        misspelt = [old.entry | {"host": "localhost"}, *(node.entry for node in added)]
        for node in added:
            cluster.give_settings(node, nodes=misspelt)
            node.start()
        wait_until(lambda: all(one.states()[other.id] == "alive" for one in added for other in added),
                   "the new nodes are linked", 30)

        def are_refused():
            for node in added:
                answer = request(node, "GET", "/readyz")
                assert answer.status == 503 and b"refused: not in the other nodes' roster" in answer.body, answer

        wait_until(lambda: all(b"refused" in request(node, "GET", "/readyz").body for node in added),
                   "the new nodes say that they are refused", 10, 0.1)
        holds_for(3, are_refused)
        assert old.takes_traffic()

        # The old node's own file stays as it is.
        cluster.generation += 1
        cluster.give_settings(added[0])
        wait_until(lambda: all(node.takes_traffic() for node in cluster.nodes), "all nodes are ready", 60, 0.1)
        assert len(old.states()) == 3


def fill(node, size: float):
    """Until database 8, whose primary is `node`, takes so many bytes."""
    while (missing := size - figure(node, "tribe_group_bytes")) > 0:
        count = min(50, int(missing / len(VALUE) / 2) + 1)
        ask(node, ("MSET", *(word for _ in range(count) for word in (os.urandom(8).hex(), VALUE))))


@contextmanager
def nearly_full():
    """Three equal nodes, of which database 8 takes 74 %: its primary wants to hand it over, but nobody has room."""
    with running(**durable(jobPartitions=1, replicas=3, cache=SMALL)) as cluster:
        full = primary(cluster)
        fill(full, 0.70 * SMALL_BYTES)
        wait_until(lambda: all(condition(node, "kept_memory_full") for node in cluster.nodes),
                   "all nodes know that they are nearly full", 30, 0.1)
        cluster.wait_until_settled()
        fill(full, 0.74 * SMALL_BYTES)
        yield cluster, full


def restart(cluster, node, **settings):
    assert node.stop() == 0
    cluster.give_settings(node, **settings)
    node.start()


def test_a_rolling_restart_goes_on_after_a_full_primary_was_relieved():
    with nearly_full() as (cluster, full):
        roomy = cluster.others(full)[0]
        restart(cluster, roomy, cache=LARGE)
        wait_until(lambda: primary(cluster) is roomy, "the node with room takes over", 30, 0.1)
        status = tribe("status", "--wait", "all", "--timeout", "15s", "--url", roomy.url)
        assert status.returncode == 0, status.stdout + status.stderr
        assert primary(cluster) is roomy


def test_a_full_node_does_not_take_its_database_back():
    with nearly_full() as (cluster, full):
        with group(full) as redis:
            wait_until(lambda: redis.call("SET", os.urandom(8).hex(), VALUE) != OK, "additions are refused", 30)
        roomy = cluster.others(full)[0]
        with connect(roomy) as redis:
            assert redis.call("CONFIG", "SET", "maxmemory", 30 << 20) == OK
        wait_until(lambda: primary(cluster) is roomy, "the node with room takes over", 30, 0.1)

        def stays_writable():
            assert primary(cluster) is roomy, f"{primary(cluster).id} has taken the database"
            ask(roomy, ("SET", os.urandom(8).hex(), "ada"))

        # Longer than the pause between two offers of the database.
        holds_for(9, stays_writable)


def test_a_node_that_is_too_small_for_a_database_keeps_no_standby_and_serves_its_share_of_the_cache():
    with running(**durable(jobPartitions=1, cache=LARGE)) as cluster:
        owners = cluster["n1"].get("/v1/cluster/partitions")["partitions"][8]["copies"]
        sound, small = (cluster[name] for name in owners)
        fill(sound, 1.5 * SMALL_BYTES)
        restart(cluster, small, cache=SMALL)
        keys = wait_until(lambda: small.own_keys("page", 100), "the small node serves the cache", 60, 0.1)

        def has_room():
            with connect(sound, database=16) as redis:
                assert set(redis.pipeline(("SET", key, "x" * 1_000, "EX", 60) for key in keys)) == {OK}
            assert figure(small, "tribe_group_standbys") == 0

        holds_for(4, has_room)


def test_the_drains_of_a_cluster_that_stops_as_a_whole_all_end():
    with running(3, jobPartitions=1, replicas=3) as cluster, ThreadPoolExecutor() as pool:
        ends = pool.map(lambda node: run(node, "drain", node.id, "--unless-all-leave", "--timeout", "20s"),
                        cluster.nodes[:2])
        wait_until(lambda: all(request(node, "GET", "/readyz").status == 503 for node in cluster.nodes[:2]),
                   "two nodes are drained")
        last = cluster.nodes[2]
        assert run(last, "drain", last.id, "--unless-all-leave", "--timeout", "20s").returncode == 0
        last.stop()
        assert [end.returncode for end in ends] == [0, 0]


def test_the_drain_of_a_hook_waits_through_failed_requests():
    with running(2, jobPartitions=1, replicas=1) as cluster:
        node = cluster["n1"]
        failures = [Reply(status=0), Reply(status=0), Reply(status=503)]

        def relay(call):
            if call.method == "GET" and failures:
                return failures.pop()
            answer = request(node, call.method, call.target)
            return Reply(answer.status, answer.body)

        with Receiver(relay) as proxy:
            command = [TRIBE, "drain", node.id, "--unless-all-leave", "--timeout", "30s", "--url", proxy.url]
            end = subprocess.run(command, check=False, capture_output=True, text=True, timeout=60)
        assert (end.returncode, end.stdout, failures) == (0, "n1 can be stopped\n", []), end.stderr


@pytest.mark.parametrize("asks_itself", [True, False])
def test_a_drain_ends_once_the_roster_has_dropped_its_node_and_the_jobs_have_moved(asks_itself):
    with running(4, jobPartitions=1, replicas=3) as cluster:
        leaving, dead, _ = voters(cluster)
        staying = [node for node in cluster.nodes if node not in (leaving, dead)]
        assert run(dead, "drain", dead.id, "--timeout", "30s").returncode == 0
        with Drain(leaving, leaving if asks_itself else staying[0]) as drain:
            drain.waits_because(f"{dead.id} is leaving too")
            set_roster(cluster, staying)
            drain.succeeds()
        assert leaving.id not in {copy["node"] for copy in groups(staying[0])[0]["copies"] if copy["voter"]}
        assert run(leaving, "drain", leaving.id, "--unless-all-leave", "--timeout", "30s").returncode == 0
        assert run(staying[0], "drain", "n9", "--unless-all-leave").returncode == 1
