"""Jobs over HTTP at a chosen node, with a new connection for each request."""
import json

from http_client import Connection

QUEUES = [f"queue-{number}" for number in range(12)]


def post(node, path: str, body: dict):
    with Connection(node.port, node.entry["host"]) as client:
        return client.request("POST", path, {"content-type": "application/json"}, json.dumps(body).encode())


def enqueue(node, queue: str, payload) -> str:
    response = post(node, "/v1/jobs", {"type": "t", "queue": queue, "payload": payload})
    assert response.status == 202, response
    return response.json()["id"]


def lease(node, *queues: str, wait: str = "0s", count: int = 100) -> list[dict]:
    response = post(node, "/v1/lease", {"queues": list(queues), "max": count, "wait": wait, "lease": "60s"})
    assert response.status == 200, response
    return response.json()["jobs"]


def complete(node, job: dict) -> int:
    return post(node, f"/v1/jobs/{job['id']}/complete", {"token": job["token"]}).status
