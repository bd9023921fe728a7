"""Calls that follow a transaction, on SQLite: what they refuse, and how they meet each response of a node."""
import random

import pytest
import tokens
import tribe_sdk as tribe
from outbox_contract import Queue, outage
from outbox_sqlite import *
from python_client import *
from python_client import DevNode, problem, reply
from tribe_sdk import testing
from tribe_sdk._outbox import delivery, statements
from tribe_sdk.sqlalchemy import (
    cancel_on_commit,
    enqueue_on_commit,
    invalidate_on_commit,
    notify_on_commit,
)

STORED = reply(202, {"id": "1"})


@pytest.mark.parametrize("call", [
    lambda session: cancel_on_commit(session, "", queue="q"),
    lambda session: cancel_on_commit(session, "t", queue=None),
    lambda session: cancel_on_commit(session, f"t:{object()}", queue="q"),
    lambda session: notify_on_commit(session, "t", "a\nb", queue="q"),
    lambda session: notify_on_commit(session, "t", "paid", "x" * 65_535, queue="q"),
    lambda session: notify_on_commit(session, "t", "paid", object(), queue="q"),
    lambda session: invalidate_on_commit(session),
    lambda session: invalidate_on_commit(session, key="k", tag="t"),
    lambda session: invalidate_on_commit(session, key=""),
    lambda session: invalidate_on_commit(session, key="k" * 513),
    lambda session: invalidate_on_commit(session, tag="t" * 257),
])
def test_a_call_that_a_node_would_refuse_raises_inside_its_transaction(shop, call):
    with pytest.raises((TypeError, ValueError)), shop.transaction() as session:
        call(session)


def test_a_node_takes_the_largest_calls(dev, shop, queue, caplog):
    with outage(), shop.transaction() as session:
        notify_on_commit(session, "t" * 512, "n" * 512, "x" * 65_534, queue=queue.name)
        invalidate_on_commit(session, key="k" * 512)
        invalidate_on_commit(session, tag="t" * 256)
    assert (shop.outbox.flush(), shop.counts()) == (3, (0, 0))
    assert "has found no unfinished job" in caplog.text


def test_a_capture_records_the_calls_that_commit(shop, queue):
    with testing.capture() as jobs, shop.transaction() as session:
        notify_on_commit(session, "booking:7", "cancelled", {"by": "guest"}, queue="q")
        enqueue_on_commit(session, queue.job(1))
        with session.begin_nested() as savepoint:
            cancel_on_commit(session, "rolled back", queue="q")
            savepoint.rollback()
        invalidate_on_commit(session, tag="tours")
    assert (jobs, shop.counts()) == ([queue.job(1)], (0, 0))
    assert jobs.calls == [
        testing.Call("notify", "booking:7", "cancelled", {"by": "guest"}, queue="q"),
        testing.Call("invalidate", "tours")]


def test_a_commit_sends_the_job_that_its_call_waits_for(dev, shop, queue, patient_tries):
    shop.leave(queue.job("booked", tags=["t"]))
    shop.table._next_try_from = None  # As in another process.
    shop.table._paused_until = 0
    with shop.transaction() as session:
        cancel_on_commit(session, "t", queue=queue.name)
    assert queue.states() == {"booked": "cancelled"}


def test_a_job_is_not_kept_out_by_one_that_was_cancelled_before_it(dev, shop, queue):
    with outage(), shop.transaction() as session:
        for owner in ("ada", "bob"):
            enqueue_on_commit(session, queue.job(owner, unique="export", tags=[owner]))
            cancel_on_commit(session, owner, queue=queue.name)
        enqueue_on_commit(session, queue.job("last", unique="export"))
    assert shop.table.flush().sent == 5
    assert queue.states() == {"ada": "cancelled", "bob": "cancelled", "last": "ready"}


def test_a_tag_that_begins_like_the_outboxs_own_keeps_its_order(dev, shop, queue):
    with outage(), shop.transaction() as session:
        cancel_on_commit(session, "outbox:7", queue=queue.name)
        enqueue_on_commit(session, queue.job("newer", tags=["outbox:7"]))
    assert (shop.table.flush().sent, queue.states()) == (2, {"newer": "ready"})


def test_before_the_finish_a_call_waits_and_holds_up_only_its_tag(scripted, shop, queue):
    scripted(lambda request: problem(503, "upgrade_pending") if "once=" in request.path else STORED)
    with outage(), shop.transaction() as session:
        cancel_on_commit(session, "t", queue=queue.name)
    shop.leave(queue.job(1, tags=["t"]), queue.job(2, tags=["u"]))
    swept = shop.table.flush()
    assert (swept.sent, shop.counts(), swept.problem is not None) == (1, (2, 0), True)


def test_a_call_stays_until_its_last_page_and_all_families_are_done(scripted, shop):
    def answer(request):
        if "/v1/jobs/a/" in request.path:
            return families.pop(0)
        is_first = "cursor" not in request.path
        return reply(200, {"jobs": 1, "next": "c" if is_first else None, "parents": [] if is_first else ["a"]})

    families = [problem(503, "deadline"), reply(200, {"state": "cancelled"})]
    node = scripted(answer)
    with outage(), shop.transaction() as session:
        cancel_on_commit(session, "t", queue="q")
    assert [shop.table.flush().sent for _ in range(2)] == [0, 1]
    first, *others = node.lines("/v1/jobs")
    assert first.startswith("POST /v1/jobs/cancel?tag=t&queue=q&once=")
    assert others == [f"{first}&cursor=c", "POST /v1/jobs/a/cancel", first, *others[:2]]


def test_a_failed_invalidation_holds_up_no_job(scripted, shop):
    scripted(lambda request: problem(503, "no_quorum") if "/v1/cache" in request.path else STORED)
    with outage(), shop.transaction() as session:
        invalidate_on_commit(session, tag="t")
    shop.leave(*[tribe.Prepared("note", None, {"tags": ["t"]})] * 150)
    assert (shop.table.flush().sent, shop.counts()) == (150, (1, 0))


def test_an_invalidation_without_the_role_and_an_edited_call_are_parked(shop, queue, tmp_path, caplog):
    with outage(), shop.transaction() as session:
        cancel_on_commit(session, "t", queue=queue.name)
    shop.change(body='{"call":"cancel","tag":"t"}')
    with outage(), shop.transaction() as session:
        invalidate_on_commit(session, key="k")
    with DevNode(tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry("shop", ["jobs"])])) as node:
        tribe.configure(url=node.url, token=tokens.text("shop"))
        assert (shop.table.flush().problem, shop.counts()) == (None, (0, 2))
    assert "the role 'write'" in caplog.text and "Invalid call" in caplog.text


@pytest.mark.parametrize("seed", range(8))
def test_random_rows_are_sent_just_as_a_naive_rule_allows(shop, monkeypatch, seed):
    """Pages are short, and a node refuses some rows for good."""
    chance = random.Random(seed)
    queue = Queue()
    rows = []
    with outage(), shop.transaction() as session:
        for _ in range(120):
            tags = {f"t{chance.randrange(25)}" for _ in range(chance.randrange(3))}
            line = chance.choice([None, None, f"k{chance.randrange(8)}"])
            if is_call := len(tags) == 1 and chance.random() < 0.5:
                cancel_on_commit(session, *tags, queue=queue.name)
            else:
                enqueue_on_commit(session, queue.job(None, tags=list(tags), sequence=line))
            rows.append((is_call, tags, None if is_call else line))
    refused = set(chance.sample(range(1, 121), 8))
    sent = []

    def comes_after(seq):
        is_call, tags, line = rows[seq - 1]
        return {earlier for earlier, (was_call, its_tags, its_line) in enumerate(rows[:seq - 1], 1)
                if (line and line == its_line) or ((is_call or was_call) and tags & its_tags)}

    def send(self, picked, verdicts):
        assert all(comes_after(row.seq) <= set(sent) for row in picked)
        verdicts.refused += [(row, tribe.TribeError("no")) for row in picked if row.seq in refused]
        verdicts.done += [row for row in picked if row.seq not in refused]
        sent.extend(row.seq for row in picked if row.seq not in refused)

    monkeypatch.setattr(statements, "PAGE_ROWS", 6)
    monkeypatch.setattr(delivery.Delivery, "send", send)
    shop.table.flush()
    allowed = set()
    for seq in range(1, 121):
        if seq not in refused and comes_after(seq) <= allowed:
            allowed.add(seq)
    assert sorted(sent) == sorted(allowed)
