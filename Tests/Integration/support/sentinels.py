"""Asking nodes for the master, as a client of Redis Sentinel does."""
from resp_client import OK, BrokenReply, RESPConnection, encode
from waiting import wait_until

DURABLE = {"jobPartitions": 1, "loops": 2}
CLOSED = "closed"


def connect(node, database: int = 0) -> RESPConnection:
    connection = RESPConnection(node.entry["resp"], node.entry["host"], timeout=40)
    assert connection.call("SELECT", database) == OK
    return connection


def read(connection: RESPConnection):
    try:
        return connection.read()
    except (ConnectionError, BrokenReply) as fault:
        assert isinstance(fault, ConnectionError) or str(fault) == "closed after b''"
        return CLOSED


def sentinel(node, *words):
    with RESPConnection(node.resp_port, getattr(node, "entry", {}).get("host", "127.0.0.1")) as connection:
        connection.send(encode("SENTINEL", *words))
        return read(connection)


def address(node) -> list[bytes]:
    return [node.entry["host"].encode(), b"%d" % node.entry["resp"]]


def find_master(askers, candidates=None):
    """The one that they all name."""
    def look():
        named = [sentinel(asker, "GET-MASTER-ADDR-BY-NAME", "test") for asker in askers]
        return next((node for node in candidates or askers if named == [address(node)] * len(askers)), None)
    return wait_until(look, "the nodes name one master", 30, 0.1)
