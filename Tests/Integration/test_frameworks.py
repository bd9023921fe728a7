"""Unmodified libraries that need scripts and databases: on one loop, on four, and on three nodes."""
import os
import subprocess

import limits
import pytest
import redis
from django.conf import settings
from django_redis.cache import RedisCache
from support_files import SUPPORT

pytestmark = [pytest.mark.clustered, pytest.mark.libraries]

NODE_REDIS = """
const { createClient, defineScript } = require("redis");
const add = defineScript({
    NUMBER_OF_KEYS: 1, SCRIPT: "return redis.call('INCRBY', KEYS[1], ARGV[1])", transformArguments: (...words) => words,
});
const client = createClient({ url: process.argv[1], scripts: { add } });
client.connect().then(async () => {
    console.log(await client.add("sum", "2"), ...await client.multi().add("sum", "3").get("sum").exec());
    await client.quit();
});
"""


def url(node, database: int) -> str:
    return f"redis://127.0.0.1:{node.resp_port}/{database}"


def output(*words, **environment: str) -> str:
    result = subprocess.run(words, env=os.environ | environment, capture_output=True, text=True, timeout=60,
                            check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout.strip()


def test_django_redis_counts_locks_and_clears_only_its_database(node, key):
    if not settings.configured:
        settings.configure()
    cache, sessions = RedisCache(url(node, 16), {}), RedisCache(url(node, 0), {})
    sessions.set(key, "session")
    cache.set_many({"page:1": [1], "page:2": [2], "visits": 1})
    assert cache.get_many(["page:1", "page:2", key]) == {"page:1": [1], "page:2": [2]}
    assert cache.incr("visits", 4) == 5
    with pytest.raises(ValueError):
        cache.incr("missing")
    with cache.lock("report", timeout=60):
        assert not cache.lock("report").acquire(blocking=False)
    assert cache.delete_pattern("page:*") == 2
    assert cache.keys("*") == ["visits"]
    cache.clear()
    assert (cache.get("visits"), sessions.get(key)) == (None, "session")


@pytest.mark.parametrize("driver", ["phpredis", "predis"])
def test_laravel_keeps_its_sessions_and_locks_when_it_clears_its_cache(node, driver):
    program = SUPPORT / "frameworks.php"
    assert output("php", "-d", "zend.assertions=1", program, str(node.resp_port), driver) == "passed"


def test_node_redis_runs_its_scripts(node):
    assert output("node", "-e", NODE_REDIS, url(node, 17), NODE_PATH="/usr/share/nodejs") == "2 5 5"


def test_limits_counts_and_resets_with_the_plain_url(node):
    """Its reset is a script that finds its keys with KEYS."""
    plain = f"redis://127.0.0.1:{node.resp_port}"
    with redis.from_url(plain) as db:
        before = db.dbsize()
    storage = limits.storage.storage_from_string(plain)
    limiter, limit = limits.strategies.FixedWindowRateLimiter(storage), limits.parse("2/day")
    assert [limiter.hit(limit, "ada") for _ in range(3)] == [True, True, False]
    assert storage.reset() == 1
    with redis.from_url(plain) as db:
        assert db.dbsize() == before
