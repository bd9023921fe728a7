"""One node of a cluster starts from an earlier snapshot of its disk, and the other nodes must keep everything."""
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from cluster import Cluster, ClusterMember
from receiver import send
from servers import TRIBE
from waiting import wait_until

SETTINGS = {"jobPartitions": 4, "loops": 2, "replicas": 3}
# These reach all partitions.
QUEUES = [f"q{number}" for number in range(16)]
PATIENCE_SECONDS = 90


@dataclass(frozen=True)
class Trial:
    stale: str = "n1"
    # The size of the cluster at the time of the snapshot, and afterwards.
    nodes_before: int = 1
    nodes: int = 3
    # The snapshot also brings back the cluster.json of its time.
    has_old_file: bool = False
    # The stale node confirms writes before it reaches a peer.
    has_own_writes: bool = False
    is_sound_node_down: bool = False
    # The program of the stale node, if it is another one. It also founds the cluster, whose upgrade stays unfinished.
    program: Path | None = None


def run_trial(trial: Trial) -> None:
    """Raises an AssertionError or a TimeoutError if confirmed data is lost, or the cluster does not become whole."""
    with with_old_disk(trial) as (cluster, jobs):
        stale = cluster[trial.stale]
        sound = [node for node in cluster.nodes if node is not stale]
        if trial.is_sound_node_down:
            sound[-1].kill()
        start_stale_node(cluster, stale, trial.has_own_writes)
        if trial.is_sound_node_down:
            wait_for_doubt(sound[0])
            sound[-1].start()

        wait_until_whole(cluster, stale)
        for node in sound:
            assert not diverged_files(node), f"{node.id} has set files aside"
        for node in cluster.nodes:
            expect_data(node, jobs)

        # The stale node's new copies have to count.
        sound[0].kill()
        wait_until(lambda: len(enqueue(stale)) == len(QUEUES), "jobs are taken again", PATIENCE_SECONDS, 0.2)
        expect_data(stale, jobs)


@contextmanager
def with_old_disk(trial: Trial) -> Iterator[tuple[Cluster, set[str]]]:
    """A cluster whose stale node is down and has its old disk, and the jobs that the cluster has confirmed."""
    cluster = Cluster(trial.nodes, SETTINGS)
    everybody = list(cluster.nodes)
    stale = cluster[trial.stale]
    snapshot = stale.folder / "snapshot"
    try:
        founders = sorted(everybody, key=lambda node: node is not stale)[:trial.nodes_before]
        for node in founders:
            node.program = trial.program or TRIBE
        resize(cluster, founders)
        jobs = store(stale, "open")
        stale.kill()
        shutil.copytree(stale.folder / "data", snapshot)
        old_file = stale.settings_file.read_bytes()

        for node in founders if trial.program else []:
            if node is not stale:
                node.stop()
            node.program = TRIBE
        resize(cluster, everybody)
        jobs |= store(stale, "paid")
        wait_until(lambda: is_copied(stale), "all copies have every entry", PATIENCE_SECONDS, 0.2)
        stale.kill()
        shutil.rmtree(stale.folder / "data")
        snapshot.rename(stale.folder / "data")
        if trial.has_old_file:
            stale.settings_file.write_bytes(old_file)
        stale.program = trial.program or stale.program
        yield cluster, jobs
    finally:
        cluster.nodes = everybody
        cluster.end()


def resize(cluster: Cluster, nodes: list[ClusterMember]) -> None:
    cluster.nodes = nodes
    cluster.generation += 1
    for node in nodes:
        cluster.give_settings(node)
    for node in nodes:
        if node not in cluster.running():
            node.start()
    wait_until(lambda: all(len(node.states()) == len(nodes) for node in nodes), "all nodes have the roster", 30)
    cluster.wait_until_settled()


def start_stale_node(cluster: Cluster, stale: ClusterMember, has_own_writes: bool) -> None:
    with ExitStack() as resumptions:
        for node in cluster.running() if has_own_writes else []:
            node.pause()
            resumptions.callback(node.resume)
        stale.start()
        if has_own_writes:
            # More entries than the sound copies have, so that these would get a snapshot and see no contradiction.
            wait_until(lambda: enqueue(stale), "the stale node takes jobs", PATIENCE_SECONDS, 0.2)
            for _ in range(100):
                enqueue(stale)
            wait_until(lambda: set_order(stale, "void"), "the stale node takes a key", PATIENCE_SECONDS, 0.2)


def wait_for_doubt(node: ClusterMember) -> str:
    """Returns the issue that tells of it."""
    return wait_until(lambda: "".join(issue for issue in node.issues() if "disagree" in issue),
                      "the status tells of the doubt", 30, 0.2)


def wait_until_whole(cluster: Cluster, stale: ClusterMember) -> None:
    """Removes the stale node's own renamed files, as an operator would."""
    issues: list[str] = []

    def is_whole() -> bool:
        for file in diverged_files(stale):
            file.unlink()
        issues[:] = [issue for node in cluster.nodes for issue in node.issues()]
        return not issues and all(len(node.states()) == len(cluster.nodes) for node in cluster.nodes)

    try:
        wait_until(is_whole, "the cluster is whole", PATIENCE_SECONDS, 0.2)
    except TimeoutError as error:
        raise TimeoutError("; ".join([str(error), *issues])) from None


def diverged_files(node: ClusterMember) -> list[Path]:
    return list(node.folder.glob("data/*.diverged*"))


def is_copied(node: ClusterMember) -> bool:
    partitions = node.get("/v1/cluster/partitions")["jobs"]
    return not any(copy["behind"] for partition in partitions for copy in partition["copies"])


def enqueue(node: ClusterMember) -> set[str]:
    """Returns the jobs that were confirmed, of one for each queue."""
    answer = send(node, "POST", "/v1/jobs/batch", {"jobs": [{"type": "mail", "queue": queue} for queue in QUEUES]})
    return {result["id"] for result in answer.json().get("results", []) if result["status"] == 202}


def set_order(node: ClusterMember, state: str) -> bool:
    status: int = send(node, "POST", "/db/8", ["SET", "order", state]).status
    return status == 200


def store(node: ClusterMember, state: str) -> set[str]:
    jobs = enqueue(node)
    assert len(jobs) == len(QUEUES) and set_order(node, state), f"{node.id} refuses writes"
    return jobs


def expect_data(node: ClusterMember, jobs: set[str]) -> None:
    found = sum(send(node, "GET", f"/v1/jobs/{job}").status == 200 for job in jobs)
    assert found == len(jobs), f"{node.id} finds {found} of {len(jobs)} confirmed jobs"
    wait_until(lambda: send(node, "POST", "/db/8", ["GET", "order"]).status == 200, "database 8 is served", 30, 0.2)
    order = send(node, "POST", "/db/8", ["GET", "order"]).json()
    assert order == {"result": "paid"}, f"{node.id} answers {order} for a confirmed key"
