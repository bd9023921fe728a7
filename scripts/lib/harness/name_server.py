"""DNS for the containers of a test: IPv4 addresses from a table."""
import socket
import socketserver
import struct
import threading
import time

# Engines and CoreDNS repeat an answer, or a denial, for a while. Nodes must cope with such stale addresses.
CACHE_SECONDS = 5
HEADER_BYTES = 12
TYPE_A = 1
CLASS_INTERNET = 1
FLAGS_FOUND = 0x8180
FLAGS_NO_SUCH_NAME = 0x8183
POINTER_TO_QUESTION = 0xC000 | HEADER_BYTES


class NameServer:
    """Answers on port 53 of `address` until `close`. Change `addresses` at any time."""

    def __init__(self, address: str) -> None:
        self.addresses: dict[str, str | None] = {}
        self.cache: dict[str, tuple[float, str | None]] = {}
        answer = self.answer

        class Handler(socketserver.BaseRequestHandler):
            def handle(self) -> None:
                query, channel = self.request
                channel.sendto(answer(query), self.client_address)

        self.server = socketserver.UDPServer((address, 53), Handler)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()

    def answer(self, query: bytes) -> bytes:
        """RFC 1035, section 4.1."""
        labels = []
        place = HEADER_BYTES
        while length := query[place]:
            labels.append(query[place + 1:place + 1 + length].decode())
            place += 1 + length
        (kind,) = struct.unpack_from("!H", query, place + 1)
        question = query[HEADER_BYTES:place + 5]

        address = self.look_up(".".join(labels))
        record = b""
        if address and kind == TYPE_A:
            record = struct.pack("!HHHIH4s", POINTER_TO_QUESTION, TYPE_A, CLASS_INTERNET, 0, 4,
                                 socket.inet_aton(address))
        flags = FLAGS_FOUND if address else FLAGS_NO_SUCH_NAME
        return query[:2] + struct.pack("!5H", flags, 1, 1 if record else 0, 0, 0) + question + record

    def look_up(self, name: str) -> str | None:
        now = time.monotonic()
        if name not in self.cache or now >= self.cache[name][0]:
            self.cache[name] = (now + CACHE_SECONDS, self.addresses.get(name))
        return self.cache[name][1]
