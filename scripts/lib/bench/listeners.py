"""Thousands of event streams in one thread, each of which notes the numbers of the events that it hears."""
import re
import select
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Self

from http_client import render_request

WAIT_SECONDS = 120
# Fewer than a server's backlog.
OPENING_MAX = 200
RETRY_SECONDS = 0.5
NUMBER = re.compile(rb'"number": ?(\d+)')
POSITION = re.compile(rb"^id: ?(.+)$", re.MULTILINE)
NAME = re.compile(rb"^event: ?(.+)$", re.MULTILINE)


class Stream:
    """One connection, which turns bytes into whole events."""

    def __init__(self, port: int, path: str, position: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=WAIT_SECONDS)
        self.head = b""
        self.framed = b""
        self.text = b""
        headers = {"Accept": "text/event-stream"} | ({"Last-Event-ID": position} if position else {})
        self.socket.sendall(render_request("GET", path, f"127.0.0.1:{port}", headers))

    def read(self) -> list[bytes]:
        data = self.socket.recv(65536)
        if not data:
            raise ConnectionError("the stream has closed")
        self.framed += data

        if not self.head:
            if b"\r\n\r\n" not in self.framed:
                return []
            self.head, self.framed = self.framed.split(b"\r\n\r\n", 1)
            if not self.head.startswith(b"HTTP/1.1 200"):
                raise RuntimeError(f"a listener was refused: {self.head!r}")

        self.unframe()
        *events, self.text = self.text.split(b"\n\n")
        return events

    def unframe(self) -> None:
        if b"chunked" not in self.head:
            self.text += self.framed
            self.framed = b""
        while b"\r\n" in self.framed:
            digits, rest = self.framed.split(b"\r\n", 1)
            size = int(digits, 16)
            if len(rest) < size + 2:
                return
            self.text += rest[:size]
            self.framed = rest[size + 2:]


@dataclass
class Listener:
    # An index into the ports, modulo their number.
    node: int
    position: str = ""
    numbers: list[int] = field(default_factory=list)
    gaps: int = 0
    has_moved: bool = False
    is_open: bool = False


class Listeners:
    """Use with `with`. A listener whose stream ends continues from its position at the next port."""

    def __init__(self, ports: list[int], path: str) -> None:
        self.ports = ports
        self.path = path
        self.all: list[Listener] = []
        self.poll = select.epoll()
        self.streams: dict[int, tuple[Listener, Stream]] = {}
        # Each with the time of its next try, earliest first.
        self.away: list[tuple[float, Listener]] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for _listener, stream in self.streams.values():
            stream.socket.close()
        self.poll.close()

    def add(self, count: int) -> None:
        for number in range(1, count + 1):
            self.all.append(Listener(len(self.all)))
            self.connect(self.all[-1])
            is_batch_over = number % OPENING_MAX == 0 or number == count
            if is_batch_over and not self.read_until(lambda listener: listener.is_open):
                raise TimeoutError(f"{len(self.all)} listeners do not fit; try a smaller --count")

    def hear(self, number: int) -> bool:
        """Whether this event has reached everybody in time."""
        return self.read_until(lambda listener: listener.numbers[-1:] == [number])

    def read_until(self, is_done: Callable[[Listener], bool]) -> bool:
        deadline = time.monotonic() + WAIT_SECONDS
        for listener in self.all:
            while not is_done(listener):
                if time.monotonic() > deadline:
                    return False
                self.take_turn()
        return True

    def take_turn(self) -> None:
        for _ in range(OPENING_MAX):
            if not self.away or self.away[0][0] > time.monotonic():
                break
            self.connect(self.away.pop(0)[1])

        for descriptor, _ in self.poll.poll(0.05):
            listener, stream = self.streams[descriptor]
            try:
                for event in stream.read():
                    note(listener, event)
            except ConnectionError:
                del self.streams[descriptor]
                stream.socket.close()
                self.move(listener)

    def connect(self, listener: Listener) -> None:
        try:
            stream = Stream(self.ports[listener.node % len(self.ports)], self.path, listener.position)
        except ConnectionError:
            self.move(listener)
            return
        self.streams[stream.socket.fileno()] = (listener, stream)
        self.poll.register(stream.socket, select.EPOLLIN)

    def move(self, listener: Listener) -> None:
        listener.node += 1
        listener.has_moved = True
        listener.is_open = False
        self.away.append((time.monotonic() + RETRY_SECONDS, listener))


def note(listener: Listener, event: bytes) -> None:
    names = NAME.findall(event)
    if b"end" in names:
        raise ConnectionError("the node has ended the stream")

    listener.is_open = True
    listener.gaps += names.count(b"gap")
    listener.numbers += map(int, NUMBER.findall(event))
    if position := POSITION.search(event):
        listener.position = position[1].decode()
