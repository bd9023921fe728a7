"""HTTP/1.1 over non-blocking sockets.

The sockets belong to no event loop, so threads, greenlets and loops share one pool. General HTTP libraries take 4 to 40
times the processor time for a request, which matters in front of a cache. httptools parses the answers.
"""
import collections
import contextlib
import errno
import os
import socket
import ssl
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future
from typing import Any

import httptools

from ._io import IO, T
from ._process import may_start_threads
from ._settings import Address

IDLE_CONNECTIONS_MAX = 64
IDLE_SECONDS_MAX = 30
"""A firewall may forget an older connection without telling either end."""
TRANSFER_SECONDS_MAX = 10
"""For sending a request, and for the rest of an answer that has begun."""
ANSWER_BYTES_MAX = 1 << 30
READ_BYTES = 1 << 16

SocketAddresses = Sequence[tuple[Any, ...]]


class ConnectionCut(OSError):
    """The connection broke, so the request may have taken effect."""


class NoAnswer(TimeoutError):
    """The request was sent, and may still take effect."""


class Answer:
    """An HTTP response. The parser fills it in through the methods whose names begin with `on_`."""

    def __init__(self) -> None:
        self.status = 0
        self.body = bytearray()
        self.is_whole = False
        self._headers: dict[bytes, bytes] = {}

    def header(self, name: bytes) -> str:
        """The value of the header with this lower-case name, or the empty text."""
        return self._headers.get(name, b"").decode("latin-1")

    def on_header(self, name: bytes, value: bytes) -> None:
        self._headers[name.lower()] = value

    def on_body(self, part: bytes) -> None:
        self.body += part


class _Reader:
    """Parses one answer."""

    def __init__(self) -> None:
        self.answer = Answer()
        self.on_header = self.answer.on_header
        self.on_body = self.answer.on_body
        self.keeps_alive = False
        self.byte_count = 0
        self.parser: Any = httptools.HttpResponseParser(self)  # type: ignore[arg-type, unused-ignore]

    def feed(self, data: bytes) -> None:
        """Takes the next bytes. The empty text is the end of the connection."""
        answer = self.answer
        if not data:
            if not answer.status or answer.header(b"content-length") or answer.header(b"transfer-encoding"):
                raise ConnectionResetError("the connection was closed")
            answer.is_whole = True
            return

        self.byte_count += len(data)
        if self.byte_count > ANSWER_BYTES_MAX:
            raise OSError(f"the answer has more than {ANSWER_BYTES_MAX} bytes")
        try:
            self.parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
            raise OSError("the answer is not HTTP") from error

    def on_message_begin(self) -> None:
        if self.answer.is_whole:
            raise ValueError("a second answer to one request")

    def on_headers_complete(self) -> None:
        self.answer.status = self.parser.get_status_code()

    def on_message_complete(self) -> None:
        if self.answer.status < 200:  # The real answer follows.
            self.answer.status = 0
            return
        self.answer.is_whole = True
        self.keeps_alive = self.parser.should_keep_alive()


class Pool:
    """The connections to one node. All failures are an OSError."""

    def __init__(self, address: Address, ca_file: str) -> None:
        self.address = address
        self._ca_file = ca_file
        self._tls: ssl.SSLContext | None = None
        self._idle: collections.deque[tuple[socket.socket, float]] = collections.deque()
        """Each with the time of its last answer, oldest first."""
        self._lookup: Future[SocketAddresses] | None = None
        self._socket_addresses: SocketAddresses = []

    def __del__(self) -> None:
        self.close_idle()

    def close_idle(self) -> None:
        while True:
            try:
                link, _ = self._idle.pop()
            except IndexError:
                return
            link.close()

    def pop_idle(self) -> socket.socket | None:
        """The connection that was used last, unless that is too long ago."""
        try:
            link, idle_since = self._idle.pop()
        except IndexError:
            return None
        if time.monotonic() - idle_since < IDLE_SECONDS_MAX:
            return link
        link.close()
        self.close_idle()
        return None

    async def connect(self, io: IO, seconds: float) -> socket.socket:
        """Opens a connection. The lookup, each of the host's addresses and the handshake get `seconds` each."""
        failure = OSError(f"{self.address.host} has no address")
        for family, kind, _, _, socket_address in await self._resolve(io, seconds):
            try:
                link = await _open_socket(io, family, kind, socket_address, seconds)
            except OSError as error:
                failure = error
            else:
                return await self._shake_hands(io, link, seconds) if self.address.is_tls else link
        raise failure

    def format_request(self, method: str, path: str, headers: Mapping[str, str], body: bytes) -> bytes:
        """Raises ValueError for text that could end a line, or the request, early."""
        lines = [
            f"{method} {self.address.path}{path} HTTP/1.1",
            f"Host: {self.address.authority}",
            *[f"{name}: {value}" for name, value in headers.items()],
        ]
        if body or method != "GET":
            lines.append(f"Content-Length: {len(body)}")
        text = "".join(lines)
        if " " in path or not text.isascii() or not text.isprintable():
            raise ValueError("the path or a header of a request has a character that HTTP does not allow")
        return "\r\n".join(lines).encode() + b"\r\n\r\n" + body

    async def exchange(self, io: IO, link: socket.socket, request: bytes, seconds: float) -> Answer:
        """Sends a request, and gives its answer `seconds` to begin. The connection is then kept or closed."""
        reader = _Reader()
        is_reusable = False
        try:
            is_sent = await _send(io, link, request, seconds)
            if not await io.wait_for_socket(link.fileno(), False, seconds):
                raise TimeoutError
            reader.feed(await _when_ready(io, link, seconds, False, link.recv, READ_BYTES))
            if not reader.answer.is_whole:
                await _read_rest(io, link, reader)
            is_reusable = is_sent and reader.keeps_alive
            return reader.answer
        except TimeoutError:
            raise NoAnswer(f"no answer in {seconds:.2f} s") from None
        except (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError) as error:
            raise ConnectionCut(str(error)) from error
        finally:
            reader.parser = None  # It refers to the reader, and only the garbage collector would free the two.
            # After a cancellation, the next caller would read this caller's answer.
            if is_reusable and len(self._idle) < IDLE_CONNECTIONS_MAX:
                self._idle.append((link, time.monotonic()))
            else:
                link.close()

    async def _resolve(self, io: IO, seconds: float) -> SocketAddresses:
        """Nothing can interrupt a name lookup, so it gets a thread. If it fails, the last addresses still count."""
        with contextlib.suppress(socket.gaierror):
            return self._look_up_addresses(socket.AI_NUMERICHOST)

        lookup = self._lookup
        if lookup is None or lookup.done():
            lookup = self._start_lookup()
        is_done = await io.wait_for_future(lookup, seconds)
        if self._socket_addresses:
            return self._socket_addresses
        if not is_done:
            raise TimeoutError(f"the lookup of {self.address.host} took more than {seconds:.2f} s")
        return lookup.result()

    def _start_lookup(self) -> Future[SocketAddresses]:
        lookup: Future[SocketAddresses] = Future()
        self._lookup = lookup

        def complete_lookup() -> None:
            try:
                self._socket_addresses = self._look_up_addresses(0)
                lookup.set_result(self._socket_addresses)
            except OSError as error:
                lookup.set_exception(error)

        if may_start_threads():
            with contextlib.suppress(RuntimeError):  # The interpreter is shutting down.
                threading.Thread(target=complete_lookup, name="tribe-lookup", daemon=True).start()
                return lookup
        complete_lookup()
        return lookup

    def _look_up_addresses(self, flags: int) -> SocketAddresses:
        try:
            return socket.getaddrinfo(self.address.host, self.address.port, type=socket.SOCK_STREAM, flags=flags)
        except UnicodeError as error:
            raise OSError(f"{self.address.host} is not a host name") from error

    async def _shake_hands(self, io: IO, link: socket.socket, seconds: float) -> socket.socket:
        try:
            secure = self._tls_context().wrap_socket(
                link, server_hostname=self.address.host, do_handshake_on_connect=False)
            link = secure
            await _when_ready(io, secure, seconds, False, secure.do_handshake)
        except BaseException:
            link.close()
            raise
        return link

    def _tls_context(self) -> ssl.SSLContext:
        if self._tls is None:
            try:
                self._tls = ssl.create_default_context(cafile=self._ca_file or None)
            except OSError as error:
                raise OSError(f"cannot read the certificates in {self._ca_file}: {error}") from error
        return self._tls


async def _open_socket(io: IO, family: int, kind: int, socket_address: Any, seconds: float) -> socket.socket:
    link = socket.socket(family, kind)
    try:
        link.setblocking(False)
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        code = link.connect_ex(socket_address)
        if code in (errno.EINPROGRESS, errno.EAGAIN):
            is_ready = await io.wait_for_socket(link.fileno(), True, seconds)
            code = link.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) if is_ready else errno.ETIMEDOUT
        if code:
            raise OSError(code, os.strerror(code))
    except BaseException:
        link.close()
        raise
    return link


async def _send(io: IO, link: socket.socket, request: bytes, seconds: float) -> bool:
    """False: the other end has closed the connection. It may have answered first, as it does if a body is too long."""
    rest = memoryview(request)
    deadline = time.monotonic() + seconds + TRANSFER_SECONDS_MAX
    try:
        while rest:
            seconds_left = min(seconds, deadline - time.monotonic())
            rest = rest[await _when_ready(io, link, seconds_left, True, link.send, rest):]
    except (ConnectionError, ssl.SSLEOFError):
        return False
    return True


async def _read_rest(io: IO, link: socket.socket, reader: _Reader) -> None:
    deadline = time.monotonic() + TRANSFER_SECONDS_MAX
    while not reader.answer.is_whole:
        reader.feed(await _when_ready(io, link, deadline - time.monotonic(), False, link.recv, READ_BYTES))


async def _when_ready(
    io: IO, link: socket.socket, seconds: float, is_writing: bool, action: Callable[..., T], *args: Any,
) -> T:
    """Repeats an action on a socket until it would no longer block."""
    deadline = None
    while True:
        try:
            return action(*args)
        except (ssl.SSLWantReadError, ssl.SSLWantWriteError) as want:
            is_writing = isinstance(want, ssl.SSLWantWriteError)
        except BlockingIOError:
            pass

        now = time.monotonic()
        deadline = deadline or now + seconds
        if not await io.wait_for_socket(link.fileno(), is_writing, max(deadline - now, 0)):
            raise TimeoutError(f"no answer in {seconds:.2f} s")
