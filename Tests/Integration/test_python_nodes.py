"""How the Python client asks nodes that are slow, gone or no nodes at all."""
import asyncio
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import CUT, SILENCE, environment_for, problem, reply
from servers import free_port
from tribe_sdk import _http
from waiting import wait_until

ENQUEUED = reply(202, {"id": "01"})


def echo_key(request):
    return reply(200, request.path.rpartition("/")[2])


@pytest.mark.parametrize("failure", [
    SILENCE, CUT, b"SSH-2.0-OpenSSH\r\n", problem(503, "draining").replace(b'"code": ', b' "code":'),
    reply(502, b"Bad gateway", Content_Type="text/plain"), reply(200, b"<html>", Content_Type="text/html"),
    reply(301, Location="/elsewhere"), [reply(200, "whole")[:-2], CUT],
], ids=["silence", "cut", "no-http", "draining", "proxy", "web-page", "redirect", "half"])
def test_the_next_node_is_asked_when_one_does_not_serve_which_is_then_left_alone(scripted, failure):
    first, _ = scripted(failure, echo_key, is_patient=failure is not SILENCE)
    assert [tribe.get("a"), asyncio.run(tribe.aget("b"))] == ["a", "b"]
    assert first.lines("cache") == ["GET /v1/cache/a"]


def test_an_outage_ends_by_a_probe_in_the_background(scripted, skip_time):
    node = scripted(CUT)
    assert [tribe.get("a"), tribe.get("b")] == [None, None]

    node.answer = echo_key
    skip_time(1)
    wait_until(lambda: tribe.get("c"), "the node is used again")
    assert node.lines()[-2:] == ["GET /readyz", "GET /v1/cache/c"]


def test_a_node_without_a_majority_is_asked_last_for_ten_seconds(scripted, skip_time):
    first, second = scripted(problem(503, "no_quorum"), ENQUEUED)
    tribe.enqueue("a")
    tribe.enqueue("a")
    assert [len(first.requests), len(second.requests)] == [1, 2]
    skip_time(10)
    tribe.enqueue("a")
    assert len(first.requests) == 2


def test_a_connection_is_kept_and_a_closed_one_is_replaced_unnoticed(scripted):
    node = scripted(echo_key)
    assert [tribe.get("a"), asyncio.run(tribe.aget("b")), len(node.links)] == ["a", "b", 1]
    node.cut_connections()
    assert [tribe.get("c"), len(node.links)] == ["c", 2]


@pytest.mark.parametrize("answer", [
    [b'HTTP/1.0 200 OK\r\n\r\n"value"', CUT], b"HTTP/1.1 103 Early Hints\r\n\r\n" + reply(200, "value"),
    b'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n"va\r\n4\r\nlue"\r\n0\r\n\r\n',
], ids=["to-the-end", "interim", "chunked"])
def test_every_framing_of_an_answer_is_read(scripted, answer):
    scripted(answer)
    assert [tribe.get("a"), tribe.get("b")] == ["value", "value"]


@pytest.mark.parametrize(("limit", "value", "answer"), [
    ("ANSWER_BYTES_MAX", 1000, reply(200, "x" * 2000)), ("TRANSFER_SECONDS_MAX", 0.1, reply(200, "whole")[:-2])],
    ids=["size", "time"])
def test_an_answer_is_limited(scripted, monkeypatch, limit, value, answer):
    monkeypatch.setattr(_http, limit, value)
    scripted(answer)
    assert tribe.get("a") is None


def test_a_name_lookup_is_limited(scripted, monkeypatch):
    node = scripted(echo_key)
    look_up = socket.getaddrinfo
    is_over = threading.Event()

    def hang_for_the_name(host, port, **options):
        if host == "localhost" and not options["flags"]:
            is_over.wait()
        return look_up(host, port, **options)

    by_name = node.url.replace("127.0.0.1", "localhost")
    tribe.configure(url=by_name)
    assert tribe.get("a") == "a"
    monkeypatch.setattr(socket, "getaddrinfo", hang_for_the_name)
    tribe.configure(url=[f"{by_name}/slow", node.url])
    assert [tribe.get("b"), node.lines("slow")] == ["b", []]
    is_over.set()


def test_a_cancelled_request_leaves_its_answer_to_nobody(scripted):
    may_answer = threading.Event()
    node = scripted(lambda request: may_answer.wait() and echo_key(request))

    async def cancel_and_ask_again():
        first = asyncio.create_task(tribe.aget("first"))
        await asyncio.to_thread(wait_until, lambda: node.requests, "the request has arrived")
        first.cancel()
        await asyncio.wait([first])
        may_answer.set()
        return await tribe.aget("second")

    assert asyncio.run(cancel_and_ask_again()) == "second"


def test_a_process_that_was_busy_does_not_take_its_node_for_dead(scripted):
    is_loop_blocked = threading.Event()
    node = scripted(lambda request: is_loop_blocked.wait() and echo_key(request), is_patient=False)

    async def ask_and_block():
        asking = asyncio.create_task(tribe.aget("a"))
        await asyncio.to_thread(wait_until, lambda: node.requests, "the request has arrived")
        is_loop_blocked.set()
        threading.Event().wait(1.5)
        return await asking

    assert asyncio.run(ask_and_block()) == "a"


def test_a_loop_has_64_requests_under_way_and_threads_get_their_own_answers(scripted):
    node = scripted(echo_key)
    keys = [str(number) for number in range(500)]

    async def set_all():
        return await asyncio.gather(*(tribe.aset(key, 1) for key in keys))

    assert all(asyncio.run(set_all()))
    assert len(node.links) <= 64
    with ThreadPoolExecutor(16) as threads:
        assert list(threads.map(tribe.get, keys)) == keys


def test_a_request_has_the_path_of_the_url_the_token_and_its_time_limit(scripted):
    node = scripted(echo_key)
    tribe.configure(url=f" {node.url}/tribe/ ,", token="secret\n")
    tribe.get("a")
    tribe.get("a")
    assert node.lines() == ["GET /tribe/v1/cache/a"] * 2
    assert [(each.headers["Authorization"], each.headers["X-Request-Timeout"]) for each in node.requests] == [
        ("Bearer secret", "800ms"), ("Bearer secret", "200ms")]


def test_line_breaks_in_keys_and_tokens_stay_text(scripted, caplog):
    node = scripted(ENQUEUED)
    text = "a b\r\nExtra: é\ud800"
    tribe.configure(url=node.url, token=text)
    tribe.get(text)
    tribe.enqueue("a", idempotency_key=text)

    assert node.lines() == ["GET /v1/cache/a%20b%0D%0AExtra%3A%20%C3%A9%25d800", "POST /v1/jobs"]
    assert node.requests[1].headers["Idempotency-Key"] == "a b%0D%0AExtra: %C3%A9\\ud800"
    assert not {"Extra", "Authorization"} & node.requests[1].headers.keys()
    assert "TRIBE_TOKEN has a character" in caplog.text


@pytest.mark.parametrize("url", ["ftp://127.0.0.1", "http://127.0.0.1:port", "http://me:hunter2@127.0.0.1", "http://"])
def test_a_bad_address_is_named_without_its_password(monkeypatch, caplog, url):
    with pytest.raises(ValueError) as raised:
        tribe.configure(url=url)
    monkeypatch.setenv("TRIBE_URL", url)
    assert tribe.get("a") is None
    with pytest.raises(tribe.Unavailable, match="no valid address"):
        tribe.enqueue("a")
    assert "is ignored" in caplog.text
    assert "hunter2" not in caplog.text + str(raised.value)


def test_a_refused_token_is_logged_once_and_only_jobs_raise(scripted, caplog):
    scripted(problem(401, "unauthorized"))
    assert [tribe.get("a"), tribe.set("b", 1), tribe.cached("a")(lambda: 5)()] == [None, False, 5]
    assert len(caplog.messages) == 1
    with pytest.raises(tribe.TribeError) as raised:
        tribe.enqueue("a")
    assert (type(raised.value), raised.value.status, raised.value.code) == (tribe.TribeError, 401, "unauthorized")


def test_every_try_of_an_enqueue_has_the_same_key(scripted):
    answers = [CUT, problem(503, "deadline"), problem(409, "idempotency_key_in_flight"), ENQUEUED, ENQUEUED]
    node = scripted(lambda request: answers.pop(0) if request.method == "POST" else reply(200))
    assert [tribe.enqueue("a"), tribe.enqueue("a")] == ["01", "01"]

    keys = [each.headers["Idempotency-Key"] for each in node.requests if each.line == "POST /v1/jobs?keyFor=10m"]
    assert keys[:4] == [keys[0]] * 4 != keys[1:]
    assert abs(int(keys[0].partition("-")[0], 16) / 1000 - time.time()) < 60


def test_only_the_first_caller_in_an_outage_of_a_queue_waits_for_its_end(scripted):
    node = scripted(problem(503, "no_quorum"))
    counts = []
    for _ in range(2):
        with pytest.raises(tribe.Unavailable, match="503"):
            tribe.enqueue("a")
        counts.append(len(node.requests))
    assert counts[0] > 1
    assert counts[1] == counts[0] + 1


def test_a_batch_that_fails_tells_which_jobs_are_stored(scripted):
    def answer(request):
        jobs = request.json()["jobs"]
        if "queue" in jobs[0]:
            return problem(503, "no_quorum")
        return reply(202, {"results": [{"status": 202, "id": str(each["payload"])} for each in jobs]})

    scripted(answer)
    with pytest.raises(tribe.Unavailable) as raised:
        tribe.enqueue_many(tribe.Prepared("a", n, {"queue": "down"} if n % 2 else {}) for n in range(4))
    assert raised.value.ids == ["0", None, "2", None]


def test_lists_follow_empty_pages_and_never_hide_a_missing_partition(scripted):
    def answer(request):
        counts = {"unfinished": 1, "notified": 1, "notifiedFinished": 0}
        if "cursor" not in request.path:
            return reply(200, {"items": [], "next": "more", **counts})
        return reply(200, {"items": [{"id": "01", "state": "ready"}], "next": None, "missing": [3], **counts})

    node = scripted(answer)
    with pytest.raises(tribe.Unavailable, match="would miss"):
        list(tribe.list_jobs(state="dead"))
    with pytest.raises(tribe.Unavailable, match="could not be searched"):
        tribe.notify_tagged("order:7", "paid")
    assert node.lines("POST") == [f"POST /v1/jobs/notify?tag=order%3A7{rest}" for rest in ("", "&cursor=more")]


def test_with_all_nodes_down_only_jobs_fail():
    tribe.configure(url=[f"127.0.0.1:{free_port()}" for _ in range(3)])
    loads = []

    @tribe.cached("a", ttl="1h")
    @tribe.breaker("database")
    def load():
        loads.append(1)
        return 5

    assert [load(), load(), len(loads), tribe.delete("a")] == [5, 5, 1, False]
    tribe.track.count("orders")
    with pytest.raises(tribe.Unavailable, match="Connection refused"):
        tribe.enqueue("a")
    with pytest.raises(tribe.Unavailable):
        asyncio.run(tribe.aenqueue("a"))


def run_script(url, script):
    result = subprocess.run(
        [sys.executable, "-W", "error::ResourceWarning", "-c", script], env=environment_for(url), capture_output=True,
        text=True, timeout=60, check=False)
    assert (result.returncode, result.stderr) == (0, "")


def test_without_a_url_nothing_is_cached_and_nothing_is_started():
    run_script("", """if True:
        import itertools, threading, tribe_sdk as tribe
        count = tribe.cached("a", ignore="numbers")(tribe.breaker("b")(lambda numbers=itertools.count(): next(numbers)))
        tribe.track.count("orders")
        assert [count(), count(), tribe.set("a", 1), tribe.get("a"), tribe.delete("a")] == [0, 1, False, None, True]
        assert threading.active_count() == 1""")


@pytest.mark.parametrize("fork", ["os.fork", "ctypes.PyDLL(None).fork"], ids=["with-hooks", "without-hooks"])
def test_a_fork_shares_neither_connections_nor_reports_and_all_are_sent_at_exit(scripted, fork):
    node = scripted(lambda request: reply(202, {}) if request.body else echo_key(request))
    # As under uWSGI, whose master has no thread, and which forks without Python's hooks.
    run_script(node.url, f"""if True:
        import ctypes, os, sys, threading, types, tribe_sdk as tribe
        sys.modules["uwsgi"] = uwsgi = types.SimpleNamespace(worker_id=lambda: 0, mule_id=lambda: 0)
        tribe.track.count("master")
        assert threading.active_count() == 1
        child = {fork}()
        uwsgi.worker_id = lambda: 1
        for _ in range(3):
            tribe.track.count("parent" if child else "child")
        assert not child or os.waitpid(child, 0)[1] == 0""")

    names = [event["name"] for request in node.requests for event in request.json()["events"]]
    assert sorted(names) == ["child"] * 3 + ["master"] + ["parent"] * 3
    assert len(node.links) == 2
