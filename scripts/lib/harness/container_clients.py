"""What an operator and an application do with nodes in containers."""
import json
import random
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from containers import Container
from http_client import BrokenAnswer, Connection, Response
from waiting import wait_until

HTTP_PORT = 8080
NO_ANSWER = 0
# Enough to reach every job partition.
QUEUES = 64
ROUND_SECONDS = 0.1
ROUNDS_MAX = 10_000


def ask(address: str, method: str, path: str, body: object = None, token: str | None = None, host: str = "tribe",
        seconds: float = 20) -> Response:
    """One request on a connection of its own. A failure to answer has the status NO_ANSWER."""
    headers = {"Host": host} | ({"Authorization": f"Bearer {token}"} if token else {})
    try:
        with Connection(HTTP_PORT, address, seconds) as connection:
            response: Response = connection.request(
                method, path, headers, None if body is None else json.dumps(body).encode())
            return response
    except (OSError, BrokenAnswer) as error:
        return Response(NO_ANSWER, {}, repr(error).encode())


def variables_in(text: str) -> dict[str, str]:
    lines = [line.partition("=") for line in text.splitlines() if not line.startswith("#")]
    return {name: value for name, _, value in lines if value}


def application_token(node: Container) -> str:
    return variables_in(node.execute("cat", "/etc/tribe/app.env").stdout)["TRIBE_TOKEN"]


def wait_until_well(node: Container, count: int) -> None:
    """Until `tribe status` in the container finds `count` nodes, and all their copies."""
    def is_well() -> bool:
        if node.process.poll() is not None:
            raise RuntimeError(f"the container ended with {node.process.returncode}:\n{node.log}")
        status = node.execute("tribe", "status", "--json", "--wait", "all", "--timeout", "5s")
        return status.returncode == 0 and len(json.loads(status.stdout)["nodes"]) == count

    try:
        wait_until(is_well, f"{count} nodes are well", 90, 0.1)
    except TimeoutError as error:
        status = node.execute("tribe", "status")
        raise TimeoutError(f"{error}\n{status.stdout}{status.stderr}") from None


class Application:
    """Writes jobs and durable keys, each at any of `addresses`. It repeats no request, so it sees every refusal."""

    def __init__(self, addresses: Callable[[], Sequence[str]], token: str) -> None:
        self.addresses = addresses
        self.token = token
        self.jobs: list[str] = []
        self.keys: list[str] = []
        self.refusals: list[str] = []
        self.rounds = 0

    def ask(self, method: str, path: str, body: object = None) -> Response:
        addresses = self.addresses()
        if not addresses:
            return Response(NO_ANSWER, {}, b"no node is ready")
        return ask(random.choice(addresses), method, path, body, self.token)

    def write(self) -> None:
        """One job and one key."""
        self.rounds += 1
        answer = self.ask("POST", "/v1/jobs", {"type": "mail", "queue": f"q{self.rounds % QUEUES}"})
        if answer.status == 202:
            self.jobs.append(answer.json()["id"])
        else:
            self.refusals.append(f"{answer.status} {answer.body.decode()}")

        key = f"key{self.rounds}"
        answer = self.ask("POST", "/", ["SET", key, "x"])
        if answer.status == 200:
            self.keys.append(key)
        else:
            self.refusals.append(f"{answer.status} {answer.body.decode()}")

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Keeps writing while the block runs."""
        is_over = threading.Event()

        def work() -> None:
            while self.rounds < ROUNDS_MAX and not is_over.wait(ROUND_SECONDS):
                self.write()

        thread = threading.Thread(target=work)
        thread.start()
        try:
            yield
            assert thread.is_alive(), "the writer ended early, so later refusals would have gone unseen"
        finally:
            is_over.set()
            thread.join()

    def lost(self) -> list[str]:
        """The acknowledged jobs and keys that the nodes do not return."""
        jobs = [job for job in self.jobs if self.ask("GET", f"/v1/jobs/{job}").status != 200]
        values = self.ask("POST", "/", ["MGET", *self.keys]).json()["result"]
        return jobs + [key for key, value in zip(self.keys, values, strict=True) if value != "x"]
