"""Clusters that may push to receivers on 127.0.0.1."""
from contextlib import contextmanager

import receiver
from job_client import new_queue
from job_clusters import planned
from receiver import send
from waiting import wait_until

KEY, NEXT_KEY = receiver.new_key(), receiver.new_key()


@contextmanager
def pushing(count: int = 1, **settings):
    with planned(count, **receiver.SETTINGS | settings) as cluster:
        receiver.give_keys(cluster, KEY, NEXT_KEY)
        cluster.start()
        yield cluster


def configure(node, queue: str, **rules) -> dict:
    answer = send(node, "PUT", f"/v1/queues/{queue}", rules)
    assert answer.status == 200, answer
    return answer.json()


def enqueue(node, queue: str, **members) -> str:
    answer = send(node, "POST", "/v1/jobs", {"type": "t", "queue": queue, **members})
    assert answer.status == 202, answer
    return answer.json()["id"]


def job_in(node, job_id: str, state: str, seconds: float = 10) -> dict:
    return wait_until(lambda: (job := node.get(f"/v1/jobs/{job_id}"))["state"] == state and job, state, seconds)


def leader_of(cluster, job_id: str):
    groups = cluster.running()[0].get("/v1/cluster/partitions")["jobs"]
    return cluster[next(group["leader"] for group in groups if group["id"] == int(job_id, 16) & 0xFF)]


def fault_of(answer) -> tuple[str, str]:
    assert answer.status == 422, answer
    (fault,) = answer.json()["errors"]
    return fault.get("pointer") or fault["parameter"], fault["detail"]


def pushed(node, url: str, **rules) -> str:
    return configure(node, new_queue(), push={"url": url}, **rules)["name"]
