"""The Raft groups of the job partitions, as nodes report them in /v1/cluster/partitions."""
from collections.abc import Sequence
from typing import Literal, TypedDict

from cluster import ClusterMember
from http_client import BrokenAnswer
from waiting import wait_until

LOOK_SECONDS = 0.1


class Copy(TypedDict):
    node: str
    voter: bool
    behind: int | None


class Group(TypedDict):
    id: int
    leader: str | None
    term: int
    state: Literal["ok", "at-risk", "no-quorum"]
    moving: bool
    copies: list[Copy]


def groups(node: ClusterMember) -> list[Group]:
    """In the order of their partitions; empty before jobs have begun."""
    reported: list[Group] = node.get("/v1/cluster/partitions")["jobs"]
    return sorted(reported, key=lambda group: group["id"])


def partition_of(job_id: str) -> int:
    """The last byte of a job's id is its partition."""
    return int(job_id, 16) & 0xFF


def wait_until_settled(nodes: Sequence[ClusterMember], seconds: float = 60) -> None:
    """Until every node reports all groups ok and none moving. The TimeoutError says what is in the way."""
    try:
        wait_until(lambda: not any(map(why_unsettled, nodes)), "the job partitions are settled", seconds, LOOK_SECONDS)
    except TimeoutError as error:
        reasons = filter(None, map(why_unsettled, nodes))
        raise TimeoutError("; ".join([str(error), *reasons])) from None


def wait_until_at_rest(nodes: Sequence[ClusterMember], seconds: float = 60) -> None:
    """Before a speed is measured: the partitions of the cache also move after a start, and take processor time."""
    wait_until_settled(nodes, seconds)
    wait_until(lambda: all(node.get("/v1/cluster/status")["moving"] == 0 for node in nodes),
               "no partition of the cache moves", seconds, LOOK_SECONDS)


def why_unsettled(node: ClusterMember) -> str | None:
    try:
        reported = groups(node)
    except (OSError, BrokenAnswer, AssertionError) as error:
        return f"{node.id} cannot be asked: {error}"
    if not reported:
        return f"jobs have not begun at {node.id}"
    for group in reported:
        if group["state"] != "ok" or group["moving"]:
            return f"{node.id} reports {group}"
    return None
