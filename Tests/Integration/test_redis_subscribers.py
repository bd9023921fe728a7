"""Every node counts the subscribers of the whole cluster."""
from contextlib import ExitStack

from resp_client import OK
from test_snapshot import client

# Together they need several messages between nodes.
CHANNELS = [b"requests", b"a" * 30_000, b"b" * 30_000, b"c" * 30_000]


def test_subscribers_of_all_nodes_are_counted_once(start_cluster):
    cluster = start_cluster(3, settings={"jobPartitions": 1, "loops": 2})
    with ExitStack() as stack:
        for number, node in enumerate(cluster.nodes):
            subscriber = stack.enter_context(client(node))
            subscriber.pipeline([("SSUBSCRIBE", "shard"), *(("SUBSCRIBE", name) for name in CHANNELS[number:])])
        for node in cluster.nodes:
            with client(node) as redis:
                assert redis.call("PUBSUB", "NUMSUB", "x" * 70_000, "shard", *CHANNELS)[1::2] == [0, 0, 1, 2, 3, 3]
                assert redis.call("PUBSUB", "SHARDNUMSUB", "shard", "requests")[1::2] == [3, 0]
                assert redis.pipeline([("READONLY",), ("PUBSUB", "NUMSUB", "requests")]) == [OK, [b"requests", 0]]
        cluster["n3"].pause()
        with client(cluster["n1"]) as redis:
            assert redis.call("PUBSUB", "NUMSUB", *CHANNELS)[1::2] == [1, 2, 2, 2]
