"""Activities of the cache, and a durable stream.

Names never repeat, so whatever a key leaves behind adds up. Live data is bounded.
"""
import random

from http_client import Response
from resp_client import OK

from everything.activity import Activity, Session, expect
from everything.nodes import Refused

TTL_SECONDS = 30
VALUE_BYTES = [20, 200, 2_000, 20_000]
ELEMENTS_MAX = 200
DURABLE = 0
SCRIPT = "redis.call('SET', KEYS[1], cjson.encode({ARGV[1]}), 'EX', ARGV[2]) return redis.call('GET', KEYS[1])"


def activities() -> list[Activity]:
    return [Activity("HTTP cache", 0.2, http_cache), Activity("strings", 0.2, strings),
            Activity("structures", 0.5, structures), Activity("blocking pops", 0.5, blocking_pop),
            Activity("streams", 0.5, stream), Activity("scripts", 0.5, script),
            Activity("publish and subscribe", 0.5, publish)]


def http_cache(session: Session, number: int) -> None:
    def request(method: str, path: str, body: bytes | None = None) -> Response:
        answer = session.http().request(method, f"/v1/cache{path}", body=body)
        if answer.status >= 500:
            raise Refused(f"{answer.status} {answer.json().get('detail')}")
        return answer

    # Invalidated tags are remembered up to a sixteenth of the memory, which an hour would not fill: so they repeat.
    key, tag, value = f"/page:{number}", f"tag-{number % 70}", random.randbytes(random.choice(VALUE_BYTES))
    expect(request("PUT", f"{key}?ttl={TTL_SECONDS}s&tags={tag}", value).status in (201, 204), True, "PUT succeeds")
    expect(request("GET", key).body, value, "GET after PUT")
    if number % 10 == 0 and not request("DELETE", f"?tag={tag}").json()["pending"]:
        expect(request("GET", key).status, 404, "GET after its tag was invalidated")


def strings(session: Session, number: int) -> None:
    key, counter, value = f"text:{number}", f"count:{number}", random.randbytes(random.choice(VALUE_BYTES))
    written = session.redis().do(["SET", key, value, "EX", TTL_SECONDS], ["SET", counter, 1, "EX", TTL_SECONDS],
                                 ["INCR", counter])
    expect(written, [OK, OK, 2], "SET and INCR")
    expect(session.redis().do(["MGET", key, counter], ["DEL", counter]), [[value, b"2"], 1], "MGET and DEL")


def structures(session: Session, number: int) -> None:
    """A hash and a set that expire, and a list and a sorted set that live for the whole run."""
    cart, seen, member = f"{{{number}}}:cart", f"{{{number}}}:seen", b"%d" % number
    session.redis().do(
        ["MULTI"], ["HSET", cart, "item", member], ["SADD", seen, member], ["EXPIRE", cart, TTL_SECONDS],
        ["EXPIRE", seen, TTL_SECONDS], ["EXEC"], ["LPUSH", "recent", member], ["LTRIM", "recent", 0, ELEMENTS_MAX],
        ["ZADD", "ranks", number, member], ["ZREMRANGEBYRANK", "ranks", 0, -ELEMENTS_MAX])
    found = session.redis().do(["HGET", cart, "item"], ["SMEMBERS", seen], ["LINDEX", "recent", 0],
                               ["ZRANGE", "ranks", -1, -1])
    expect(found, [member, [member], member, [member]], "the structures just written")


def blocking_pop(session: Session, number: int) -> None:
    key, consumer = f"inbox:{number}", session.redis(purpose="pop")
    consumer.send(f"BLPOP {key} 0\r\n".encode())
    session.redis().do(["MULTI"], ["RPUSH", key, number], ["EXPIRE", key, TTL_SECONDS], ["EXEC"])
    expect(consumer.read(), [key.encode(), b"%d" % number], "BLPOP")


def stream(session: Session, number: int) -> None:
    if not session.redis(DURABLE).call("EXISTS", "events"):
        session.redis(DURABLE).call("XGROUP", "CREATE", "events", "readers", "$", "MKSTREAM")
    added = session.redis(DURABLE).call("XADD", "events", "MAXLEN", ELEMENTS_MAX, "*", "number", number)
    read = session.redis(DURABLE).call("XREADGROUP", "GROUP", "readers", "reader", "STREAMS", "events", ">")
    expect(read and read[0][1][-1], [added, [b"number", b"%d" % number]], "the last entry of XREADGROUP")
    session.redis(DURABLE).call("XACK", "events", "readers", *(entry[0] for entry in read[0][1]))


def script(session: Session, number: int) -> None:
    """Each script is a new one, so that nodes have to forget the old ones."""
    reply = session.redis().call("EVAL", f"{SCRIPT} -- {number}", 1, f"script:{number}", number, TTL_SECONDS)
    expect(reply, b'["%d"]' % number, "EVAL")


def publish(session: Session, number: int) -> None:
    channel, subscriber = b"news:%d" % number, session.redis(purpose="subscribe")
    subscriber.call("SUBSCRIBE", channel)
    session.redis().call("PUBLISH", channel, "hello")
    expect(subscriber.read(), [b"message", channel, b"hello"], "the message")
    subscriber.call("UNSUBSCRIBE", channel)
