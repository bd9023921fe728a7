"""The outbox's rules, on SQLite: what it refuses, how it meets each answer of a node, and what a relay reports."""
import json
import time
from datetime import UTC, datetime, timedelta
from unittest import mock

import pytest
import tokens
import tribe_sdk as tribe
from outbox_contract import Queue, outage
from outbox_sqlite import *
from outbox_sqlite import Shop
from python_client import *
from python_client import SILENCE, DevNode, problem, reply
from receiver import send
from sqlalchemy import event
from tribe_sdk import testing
from tribe_sdk._io import IO
from tribe_sdk._outbox import delivery, sweep, table
from tribe_sdk._outbox.relay import Relay
from tribe_sdk._outbox.rows import PAYLOAD_BYTES_MAX, make_row
from tribe_sdk._outbox.statements import PAGE_ROWS
from waiting import wait_until

FOLLOW_UP = {"type": "next"}
OPTIONS = [
    *({"priority": value} for value in (-1, 0, 9, 10, 1.5, 5.0, "5", True)),
    *({"max_attempts": value} for value in (0, 1, 1000, 1001)),
    *({"queue": value} for value in ("", ".", "é" * 256, "é" * 257, "a\nb", 7)),
    *({"tags": value} for value in ([""], [7], ["a"] * 9)),
    *({"timeout": value} for value in ("99ms", "100ms", "1d", "25h")),
    *({"delay": value} for value in (0, "3649d", "3651d")),
    *({"expires_in": value} for value in (0, "365d", "366d")),
    {"run_at": datetime(2100, 1, 1, tzinfo=UTC)}, {"run_at": datetime(2000, 1, 1, tzinfo=UTC), "expires_in": 1},
    {"run_at": datetime.now(UTC), "delay": 1},
    *({"backoff": value} for value in (
        {}, {"kind": "slow"}, {"bse": 1}, {"base": 0}, {"base": "30d"}, {"max": "31d"}, {"base": 2, "max": 1},
        {"max": 1}, {"jitter": 1}, {"jitter": 1.1})),
    *({"unique": value} for value in ("", "k", {"until": "started"}, {"key": "k", "until": "366d"},
                                      {"key": "k", "window": "1h"})),
    *({"debounce": value} for value in (
        {"key": "k"}, {"key": "k", "for": 1}, {"key": "k", "for": 0}, {"key": "k", "for": 2, "max": 1})),
    *({"sequence": value} for value in (
        "", 7, "é" * 128, "é" * 129, {"key": "k", "on_dead": "block"}, {"key": "k", "on_dead": "wait"}, {})),
    {"sequence": "k", "replace": "k"}, {"sequence": "k", "debounce": {"key": "k", "for": 1}},
    {"sequence": "k", "unique": "k"}, {"on_dead": FOLLOW_UP | {"sequence": "k"}},
    {"debounce": {"key": "k", "for": 1}, "delay": 1}, {"debounce": {"key": "k", "for": 1}, "replace": "k"},
    {"replace": "k", "unique": "k"}, {"replace": "k", "delay": 1}, {"replace": ""},
    *({"limit": value} for value in (
        {"key": "k"}, {"concurrency": 1}, {"key": "k", "concurrency": 10_000}, {"key": "k", "concurrency": 10_001},
        {"key": "k", "rate": {"count": 1}}, {"key": "k", "rate": {"count": 10**9, "per": "30d"}},
        {"key": "k", "cost": 1},
        *({"key": "k", "rate": {"count": 5, "per": 1}, "cost": cost} for cost in (0, 5, 5.5)))),
    *({"on_dead": value} for value in (
        {}, FOLLOW_UP, FOLLOW_UP | {"queue": "q"}, FOLLOW_UP | {"on_dead": FOLLOW_UP}, FOLLOW_UP | {"priority": 10},
        FOLLOW_UP | {"delay": 1, "expires_in": 1, "tags": ["a"]}, FOLLOW_UP | {"payload": "x" * 70_000},
        FOLLOW_UP | {"delay": 1, "run_at": datetime.now(UTC)})),
    *({"idempotency_key": value} for value in ("k" * 512, "k" * 513, "é\n")),
]


def is_taken(work):
    try:
        work()
    except (ValueError, tribe.TribeError):
        return False
    return True


def test_the_insert_refuses_just_what_a_node_refuses(dev, shop):
    jobs = [tribe.Prepared("note", None, options) for options in OPTIONS]
    jobs += [tribe.Prepared("note", "é" * (PAYLOAD_BYTES_MAX // 2 - 1) + extra) for extra in ("", "x")]
    jobs += [tribe.Prepared("note", json.loads("[" * levels + "]" * levels)) for levels in (63, 64)]
    verdicts = [(is_taken(job.enqueue), is_taken(lambda job=job: shop.leave(job))) for job in jobs]
    assert [job.options for job, (node, outbox) in zip(jobs, verdicts) if node != outbox] == []

    taken = sum(node for node, _ in verdicts)
    assert 20 < taken < len(jobs) - 20
    assert (shop.outbox.flush(), shop.counts()) == (taken, (0, 0))


def test_the_outbox_takes_one_tag_and_its_payload_limit_can_be_raised():
    with pytest.raises(ValueError, match="tags: expected at most 9"):
        make_row(tribe.Prepared("note", None, {"tags": list("abcdefghi"), "replace": "k"}), PAYLOAD_BYTES_MAX)
    large = tribe.Prepared("note", "x" * PAYLOAD_BYTES_MAX)
    with pytest.raises(ValueError, match="TRIBE_PAYLOAD_MAX"):
        make_row(large, PAYLOAD_BYTES_MAX)
    assert len(make_row(large, 2 * PAYLOAD_BYTES_MAX)["body"]) > PAYLOAD_BYTES_MAX


def test_a_repeated_key_adds_one_job_and_parks_nothing_even_with_a_delay(dev, shop, queue, caplog):
    job = queue.job("once", idempotency_key="order 17é", delay="1h")
    shop.leave(job, job, queue.job("other"))
    shop.outbox.flush()
    shop.leave(job)
    shop.outbox.flush()
    assert (queue.payloads(), shop.counts()) == (["once", "other"], (0, 0))
    assert "an earlier job has its idempotency_key" in caplog.text


def test_a_row_that_has_expired_never_runs_and_still_replaces_the_older_job(dev, shop, queue, caplog):
    queue.job("old", replace="7", delay="1h").enqueue()
    shop.leave(queue.job("new", replace="7", expires_in="1ms"))
    left_at = time.monotonic()
    wait_until(lambda: time.monotonic() > left_at + 0.01, "its deadline has passed")
    shop.outbox.flush()

    assert dev.request("POST", f"/v1/queues/{queue.name}/lease", {}).json()["jobs"] == []
    assert [(job["payload"], job["state"]) for job in queue.jobs()] == [("new", "cancelled")]
    assert "has expired in the outbox" in caplog.text


def test_a_debounced_job_has_its_whole_window_after_its_pause(dev, shop, queue):
    shop.leave(queue.job("late", debounce={"key": "k", "for": "1h"}, expires_in="1m"))
    shop.outbox.flush()
    job = tribe.get_job(queue.jobs()[0]["id"])
    assert datetime.fromisoformat(job["startBy"]) - datetime.fromisoformat(job["runAt"]) == timedelta(minutes=1)


@pytest.mark.parametrize("answer", [
    problem(401, "unauthorized"), problem(403, "forbidden"), problem(404, "not_found"), problem(409, "conflict"),
    problem(429, "rate_limited"), problem(503, "no_quorum"), problem(507, "storage_full"), reply(200, b"<html>"),
])
def test_rows_wait_out_every_answer_that_is_not_about_them(scripted, shop, queue, answer):
    node = scripted(answer)
    shop.leave(*map(queue.job, range(2 * PAGE_ROWS)))
    with pytest.raises(tribe.TribeError):
        shop.outbox.flush()
    assert shop.counts() == (2 * PAGE_ROWS, 0)
    assert len(node.lines("/v1/jobs")) <= 2


def test_a_queue_that_is_forbidden_holds_up_no_other(shop, queue, tmp_path):
    file = tokens.write(tmp_path / "tokens.json", [tokens.entry("shop", ["jobs"], queues=[queue.name])])
    shop.leave(*map(Queue().job, range(PAGE_ROWS + 1)), queue.job("allowed"))
    with DevNode(tokens=file) as node:
        tribe.configure(url=node.url, token=tokens.text("shop"))
        assert shop.table.flush().problem.status == 403
        assert (queue.payloads(), shop.counts()) == (["allowed"], (PAGE_ROWS + 1, 0))


def test_each_job_of_a_batch_has_its_own_verdict(scripted, shop, queue):
    results = [{"status": 202, "id": "1"}, {"status": 503, "problem": {"code": "no_quorum"}},
               {"status": 422, "problem": {"code": "invalid_body"}}]
    scripted(reply(503, {"code": "deadline", "results": results}))
    shop.leave(*map(queue.job, range(3)))
    assert (shop.table.flush().sent, shop.counts()) == (1, (1, 1))


def test_a_node_that_refuses_batches_with_keys_gets_each_row_alone(scripted, shop, queue):
    """One invalid row makes a node refuse its whole batch."""
    refusal = problem(422, "invalid_body")
    node = scripted(lambda request: refusal if "batch" in request.path else reply(202, {"id": "1"}))
    shop.leave(*map(queue.job, range(3)))
    assert (shop.outbox.flush(), shop.counts()) == (3, (0, 0))
    batch, *singles = [request for request in node.requests if "/v1/jobs" in request.path]
    assert [each.headers["Idempotency-Key"] for each in singles] == batch.json()["keys"]


def test_a_job_that_waits_for_the_finish_of_an_upgrade_holds_up_no_other(scripted, shop, queue):
    pending = problem(503, "upgrade_pending")
    scripted(lambda request: pending if b'"sequence"' in request.body else reply(202, {"id": "1"}))
    shop.leave(queue.job("in turn", sequence="k"), queue.job("plain"))
    flushed = shop.table.flush()
    assert (flushed.problem.code, flushed.sent, shop.counts()) == ("upgrade_pending", 1, (1, 0))


def test_large_rows_go_in_requests_that_a_slow_link_can_carry(scripted, shop, queue):
    node = scripted(reply(202, {"id": "1"}))
    shop.leave(*[queue.job("x" * (delivery.BATCH_CHARACTERS_MAX * 2 // 5))] * 5)
    assert shop.outbox.flush() == 5
    assert node.lines("/v1/jobs") == ["POST /v1/jobs/batch", "POST /v1/jobs", "POST /v1/jobs/batch"]


def test_each_row_keeps_the_trace_of_its_own_transaction(dev, shop, queue):
    traces = [{"traceparent": f"00-{digit * 32}-{digit * 16}-01"} for digit in "12"]
    jobs = [tribe.Prepared("note", None, {"queue": queue.name}, trace) for trace in (*traces, {})]
    shop.leave(*jobs, tribe.Prepared("note", None, {"queue": queue.name, "trace": False}, traces[0]))
    shop.outbox.flush()
    assert [tribe.get_job(job["id"]).get("trace") for job in queue.jobs()] == [*traces, None, None]


def test_a_commit_has_one_try_which_a_silent_node_cannot_hold_up(scripted, shop, queue, monkeypatch, caplog):
    monkeypatch.setattr(table, "TRY_PAUSE_FACTOR", 1000)
    node = scripted(SILENCE)  # The client's own patience is now over 20 s.
    began = time.monotonic()
    shop.sell(*map(queue.job, range(3 * PAGE_ROWS)))
    shop.sell(queue.job("during the pause"))
    assert time.monotonic() - began < 15
    assert len(node.lines("/v1/jobs")) <= 1
    assert caplog.text.count("jobs wait in the outbox of shop.db") == 1
    wait_until(lambda: node.lines("/readyz"), "the node is probed")


def test_without_a_relay_the_next_commit_sends_what_the_last_has_left(dev, shop, queue, patient_tries, skip_time):
    shop.leave(queue.job("left"))
    skip_time(1000)
    shop.sell(queue.job("next"))
    assert (queue.payloads(), shop.counts()) == (["left", "next"], (0, 0))


def test_the_first_try_of_a_process_sends_what_an_earlier_one_has_left(dev, shop, queue, patient_tries, tmp_path):
    shop.leave(queue.job("left"))
    Shop(tmp_path).sell(queue.job("next"))
    assert (queue.payloads(), shop.counts()) == (["left", "next"], (0, 0))


def test_a_commit_sends_the_older_rows_of_its_line(dev, shop, queue, patient_tries, tmp_path):
    running = Shop(tmp_path)
    running.sell(queue.job("first try"))
    shop.leave(queue.job("not its own"), queue.job("older", sequence="k"))
    running.sell(queue.job("newer", sequence="k"))
    assert queue.payloads() == ["first try", "older", "newer"]


def test_a_commit_does_not_read_a_whole_backlog_that_is_stuck(dev, shop, queue, patient_tries, tmp_path):
    shop.leave(*[queue.job("stuck")] * 3 * sweep.PASSED_OVER_MAX)
    shop.change(error="422")
    restarted = Shop(tmp_path)
    statements = []
    event.listen(restarted.engine, "before_cursor_execute", lambda *arguments: statements.append(arguments[2]))
    restarted.sell(queue.job("new"))
    assert queue.payloads() == ["new"]
    assert [each.split()[0] for each in statements] == ["INSERT", *["SELECT"] * 5, "DELETE"]


def test_a_relay_leaves_a_young_row_for_one_round_even_if_its_clock_is_behind(dev, shop, queue):
    shop.leave(queue.job("young"))
    shop.change(created_at=datetime.now(UTC) + timedelta(hours=1))
    relay = Relay(shop.table)
    relay._relay_once()
    assert queue.payloads() == []
    relay._relay_once()
    assert queue.payloads() == ["young"]


def test_an_idle_relay_rests_until_it_finds_a_row_or_tribe_is_out_of_reach(dev, shop, queue):
    def next_pause():
        io = IO()
        io.sleep = mock.AsyncMock()
        relay._relay_once()
        relay._rest(io)
        return sum(call.args[0] for call in io.sleep.call_args_list)

    relay = Relay(shop.table)
    assert [next_pause() for _ in range(5)] == [2, 4, 8, 10, 10]
    with outage():
        assert next_pause() == 1
    assert [next_pause() for _ in range(2)] == [2, 4]
    shop.leave(queue.job("left"))
    assert next_pause() == 1


def test_a_drain_finds_the_rows_that_a_commit_has_left(dev, shop, queue):
    job = tribe.job(name=queue.name, queue=queue.name)(lambda: None)
    shop.leave(job.prepare())
    assert testing.drain().completed == 1


def test_an_idle_relay_makes_one_query_in_each_round_and_few_reports(scripted, shop):
    node = scripted(reply(204))
    statements = []
    event.listen(shop.engine, "before_cursor_execute", lambda *arguments: statements.append(arguments[2]))
    relay = Relay(shop.table)
    for _ in range(3):
        relay._relay_once()
    tribe.flush()
    assert len(statements) == 3
    assert sum(len(request.json()["events"]) for request in node.requests) == 3


def test_the_alert_fires_for_an_old_or_a_parked_row_and_ends(dev, shop, queue):
    def is_firing():
        tribe.flush()
        # Rules are evaluated every ten seconds, and whenever a silence is added.
        send(dev, "POST", "/api/admin/alerts/silences", {"rule": "disk", "for": "1s"})
        alerts = dev.get("/api/admin/alerts")["alerts"]
        return [each["labels"] for each in alerts if each["rule"] == "outbox-late"] == [{"database": "shop.db"}]

    def is_late():
        relay._report(shop.table.read_backlog())
        tribe.flush()
        return b'tribe_app_outbox_late{database="shop.db"} 1' in dev.request("GET", "/metrics?scope=cluster").body

    relay = Relay(shop.table)
    shop.leave(queue.job("stuck"))
    shop.change(created_at=datetime.now(UTC) - timedelta(seconds=61))
    wait_until(is_late, "an old row is late")
    wait_until(is_firing, "the alert fires", 30, 0.2)
    shop.change(created_at=datetime.now(UTC))
    wait_until(lambda: not is_late(), "a young row is not late")
    shop.change(error="422")
    wait_until(is_late, "a parked row is late")

    shop.change(error=None, created_at=datetime.now(UTC) - timedelta(hours=1))
    relay._relay_once()
    assert json.dumps(relay._gauges) == '{"outbox_waiting": 0, "outbox_oldest_seconds": 0, "outbox_parked": 0}'


def test_a_worker_keeps_one_relay_while_its_processes_are_replaced(dev, shop, queue, start_worker, tmp_path):
    (tmp_path / "tasks.py").write_text(
        "import sqlalchemy, tribe_sdk.sqlalchemy\n"
        "tribe_sdk.sqlalchemy.Outbox(sqlalchemy.MetaData(), sqlalchemy.create_engine('sqlite:///shop.db'))\n"
        f"@tribe_sdk.job(queue='{queue.name}')\ndef note(payload, /): ...\n")
    start_worker(dev.url, "tasks", "--processes", "1", "--max-jobs", "1")
    for count in (1, 2):
        shop.leave(queue.job(count))
        wait_until(lambda count=count: [job["state"] for job in queue.jobs()] == ["completed"] * count, "it ran", 60)
