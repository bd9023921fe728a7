"""Jobs over HTTP, as the tests ask for them."""
import uuid
from datetime import datetime, timedelta

from expectations import post_json
from http_client import Connection


def new_queue() -> str:
    return f"q-{uuid.uuid4().hex[:12]}"


def enqueue(client: Connection, queue: str, type: str = "work", **members) -> str:
    answer = post_json(client, "/v1/jobs", {"type": type, "queue": queue, **members})
    assert answer.status == 202, answer
    return answer.json()["id"]


def lease(client: Connection, queue: str, **members) -> list[dict]:
    answer = post_json(client, f"/v1/queues/{queue}/lease", members)
    assert answer.status == 200, answer
    return answer.json()["jobs"]


def settle(client: Connection, job: dict, word: str = "complete", **members):
    return post_json(client, f"/v1/jobs/{job['id']}/{word}", {"token": job["token"], **members})


def look(client: Connection, job_id: str, query: str = "") -> dict:
    answer = client.request("GET", f"/v1/jobs/{job_id}{query}")
    assert answer.status == 200, answer
    return answer.json()


def state(client: Connection, job_id: str) -> str:
    return look(client, job_id)["state"]


def pages(client: Connection, path: str) -> list[list[dict]]:
    found, cursor = [], ""
    while cursor is not None:
        answer = client.request("GET", path + (cursor and f"&cursor={cursor}"))
        assert answer.status == 200 and "missing" not in answer.json(), answer
        found.append(answer.json()["items"])
        cursor = answer.json()["next"]
    return found


def pause_after_failure(client: Connection, job_id: str) -> timedelta:
    job = look(client, job_id)
    return datetime.fromisoformat(job["runAt"]) - datetime.fromisoformat(job["attempts"][-1]["endedAt"])
