"""An application that Tribe pushes to, on a loopback address, and clusters that may call it."""
import asyncio
import base64
import json
import secrets
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Self

from cluster import Cluster, ClusterMember, write_secret
from http_client import Connection, Response

SETTINGS = {"jobs": {"push": {"keysFile": "push.keys", "allow": ["127.0.0.1"]}}}


def new_key() -> str:
    return "whsec_" + base64.b64encode(secrets.token_bytes(32)).decode()


def give_keys(cluster: Cluster, *keys: str) -> None:
    for node in cluster.nodes:
        write_secret(node.folder / "push.keys", *keys)


def send(node: ClusterMember, method: str, path: str, body: object = None, **headers: str) -> Response:
    with Connection(node.port) as client:
        answer: Response = client.request(method, path, headers, None if body is None else json.dumps(body).encode())
        return answer


@dataclass(frozen=True)
class Call:
    method: str
    target: str
    # By names in lower case.
    headers: dict[str, str]
    body: bytes
    # Monotonic, when its head had arrived.
    at: float

    def json(self) -> Any:
        return json.loads(self.body)


@dataclass(frozen=True)
class Reply:
    """The status 0 drops the connection."""

    status: int = 200
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)
    after: float = 0
    # Bytes that Content-Length promises beyond the body.
    missing: int = 0


class Receiver:
    """Use with `with`. `answer` runs on the receiver's own thread, for one call at a time."""

    def __init__(self, answer: Callable[[Call], Reply] = lambda _: Reply(), host: str = "127.0.0.1") -> None:
        self.answer = answer
        self.host = host
        self.calls: list[Call] = []
        self.connections = 0
        # Calls that the caller gave up while they waited for their reply.
        self.abandoned = 0
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)

    def __enter__(self) -> Self:
        self.server = self.loop.run_until_complete(asyncio.start_server(self._serve, self.host, 0, backlog=2_048))
        self.port: int = self.server.sockets[0].getsockname()[1]
        self.url = f"http://{self.host}:{self.port}"
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        asyncio.run_coroutine_threadsafe(self._close(), self.loop).result(10)
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()

    async def _close(self) -> None:
        self.server.close()
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        try:
            while await self._exchange(reader, writer):
                pass
        except (asyncio.IncompleteReadError, asyncio.CancelledError, ConnectionError):
            pass
        finally:
            writer.close()

    async def _exchange(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> bool:
        first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().split("\r\n")[:-2]
        at = time.monotonic()
        headers = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}
        method, target, _ = first.split(" ")
        call = Call(method, target, headers, await reader.readexactly(int(headers.get("content-length", 0))), at)
        self.calls.append(call)
        reply = self.answer(call)
        if reply.after:
            try:
                await asyncio.wait_for(reader.read(1), reply.after)
            except TimeoutError:
                pass
            else:
                self.abandoned += 1
                return False
        if reply.status == 0:
            return False
        fields = "".join(f"{name}: {value}\r\n" for name, value in reply.headers.items())
        head = f"HTTP/1.1 {reply.status} X\r\n{fields}Content-Length: {len(reply.body) + reply.missing}\r\n\r\n"
        writer.write(head.encode() + reply.body)
        return reply.headers.get("Connection") != "close"
