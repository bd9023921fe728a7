"""Sharded channels, beside Redis and across nodes."""
import pytest
from resp_client import RESPConnection, encode
from servers import Redis


def transcript(port: int, protocol: int) -> list:
    with RESPConnection(port, protocol=protocol) as reader, RESPConnection(port) as db:
        seen = [reader.call("SUNSUBSCRIBE"), reader.call("SUBSCRIBE", "news"), reader.call("PSUBSCRIBE", "*")]
        seen += [reader.call("SSUBSCRIBE", "news", "sport"), reader.read(), reader.call("GET", "nothing")]
        seen += db.pipeline([
            ["SPUBLISH", "news", "sharded"], ["PUBLISH", "sport", "plain"], ["SPUBLISH", "nobody", "lost"],
            ["PUBSUB", "SHARDCHANNELS", "s*"], ["PUBSUB", "CHANNELS"], ["PUBSUB", "SHARDNUMSUB", "sport", "nobody"],
            ["PUBSUB", "NUMSUB", "sport"], ["PUBSUB", "SHARDCHANNELS", "a", "b"]])
        seen += [reader.read(), reader.read(), b" ssub=2 " in db.call("CLIENT", "LIST", "TYPE", "PUBSUB")]
        seen += [reader.call("UNSUBSCRIBE"), reader.call("PUNSUBSCRIBE"), reader.call("GET", "nothing")]
        db.call("EVAL", "redis.call('SPUBLISH', 'sport', 'script')", 0)
        seen += [reader.read(), reader.call("SUNSUBSCRIBE", "news"), reader.call("SUNSUBSCRIBE")]
        return [*seen, reader.call("GET", "nothing"), db.call("PUBSUB", "SHARDCHANNELS")]


@pytest.mark.parametrize("protocol", [2, 3])
def test_sharded_channels_work_as_in_redis(node, protocol):
    with Redis() as oracle:
        assert transcript(node.resp_port, protocol) == transcript(oracle.resp_port, protocol)


def test_both_kinds_of_message_reach_another_node_in_order(start_cluster):
    first, second = (member.entry["resp"] for member in start_cluster(2).nodes)
    with RESPConnection(first) as reader, RESPConnection(second) as db:
        reader.pipeline([["SUBSCRIBE", "a"], ["SSUBSCRIBE", "a"]])
        db.send(b"".join(encode(name, "a", number) for number, name in enumerate(["PUBLISH", "SPUBLISH"] * 5)))
        assert [reader.read() for _ in range(10)] == [
            [kind, b"a", b"%d" % number] for number, kind in enumerate([b"message", b"smessage"] * 5)]
