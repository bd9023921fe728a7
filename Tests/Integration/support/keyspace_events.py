"""Turning keyspace notifications on, and listening to them."""
from resp_client import OK, RESPConnection


class Listener(RESPConnection):
    def __init__(self, port: int, pattern: str = "__key*"):
        super().__init__(port, timeout=5)
        self.call("PSUBSCRIBE", pattern)

    def take(self, count: int) -> list[tuple[bytes, bytes]]:
        return [tuple(self.read()[2:]) for _ in range(count)]

    def take_all(self) -> list[tuple[bytes, bytes]]:
        """Of Redis, which publishes before it answers."""
        self.send(b"PING\r\n")
        return [tuple(reply[2:]) for reply in iter(self.read, [b"pong", b""])]


def configure(db: RESPConnection, letters: str):
    assert db.call("CONFIG", "SET", "notify-keyspace-events", letters) == OK
