"""PUBLISH counts the subscribers of all nodes (cache rule: published messages)."""
from contextlib import ExitStack

import pytest
from durable_groups import durable, group
from resp_client import OK, encode
from waiting import wait_until


@pytest.fixture
def cluster(start_cluster):
    return start_cluster(3, settings=durable(loops=2))


def subscribe(stack: ExitStack, node, *command):
    subscriber = stack.enter_context(group(node, 0))
    assert subscriber.call(*command)[2] == 1
    return subscriber


def test_a_pipeline_counts_channels_and_patterns_at_every_node(cluster):
    with ExitStack() as stack, group(cluster["n1"], 0) as redis:
        subscribers = [subscribe(stack, node, "SUBSCRIBE", "news") for node in cluster.nodes]
        subscribe(stack, cluster["n2"], "PSUBSCRIBE", "new*")
        subscribe(stack, cluster["n3"], "SSUBSCRIBE", "news")
        kinds = [(("PUBLISH", "news"), 4), (("PUBLISH", "newer"), 1), (("SPUBLISH", "news"), 1), (("PUBLISH", "no"), 0)]
        commands = [(*words, number) for number in range(500) for words, _ in kinds]
        assert redis.pipeline(commands) == [count for _, count in kinds] * 500
        for subscriber in subscribers:
            assert [int(subscriber.read()[2]) for _ in range(500)] == list(range(500))

        assert redis.call("PUBLISH", "news", "x" * 100_000) == 4
        assert redis.pipeline([("MULTI",), ("SET", "a", 1), ("PUBLISH", "news", ""), ("EXEC",)])[-1] == [OK, 4]
        assert redis.call("EVAL", "return redis.call('PUBLISH', 'news', '')", 0) == 1


def test_a_message_leaves_only_after_the_writes_before_it(cluster):
    with ExitStack() as stack, group(cluster["n1"], 0) as redis, group(cluster["n2"], 0) as reader:
        subscriber = subscribe(stack, cluster["n2"], "SUBSCRIBE", "changed")
        redis.send(b"".join(encode("SET", "value", n) + encode("PUBLISH", "changed", n) for n in range(100)))
        for _ in range(100):
            announced = int(subscriber.read()[2])
            assert int(reader.call("GET", "value")) >= announced


def test_a_silent_node_counts_as_none_and_is_counted_again_later(cluster):
    with ExitStack() as stack, group(cluster["n1"], 16) as redis:
        for node in cluster.nodes:
            subscribe(stack, node, "SUBSCRIBE", "news")
        assert redis.call("PUBLISH", "news", "") == 3
        cluster["n3"].pause()
        try:
            assert redis.call("PUBLISH", "news", "") == 2
        finally:
            cluster["n3"].resume()
        assert [redis.call("PUBLISH", "news", "") for _ in range(20)] == [2] * 20
        wait_until(lambda: redis.call("PUBLISH", "news", "") == 3, "n3 has been punctual for ten seconds", 20, 0.2)
