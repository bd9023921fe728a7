"""No slip pays early or twice through the client: retries, ordered queues, and results that a node refuses."""
import json
from collections.abc import Iterator

import imitation
import pytest
from application import Application
from imitation import Run
from job_client import new_queue

application = imitation.application
run = imitation.run

# A booking pays its seller after a wait of 14 days. Only payouts after its history count.
RETRIES = """
    let isBroken = ['failing', 'recovered', 'dead'].includes(history)
    let payouts = 0
    const follow = () => work('booking', async (_, { step }) => {
      await step.run('confirm', () => isBroken && fail())
      await step.waitFor('review', '14d')
      payouts++
    }, { max: 1 })

    const { id } = await add('booking', null, { maxAttempts: history === 'dead' ? 1 : 5, backoff: { base: '1h' } })
    await follow()
    isBroken = false
    if (history === 'recovered') await tribe.retryJob(id).then(follow)
    if (history === 'cancelled') await tribe.cancelJob(id)
    if (history === 'completed') await tribe.notifyJob(id, 'review').then(follow)
    payouts = 0

    const seen = []
    for (let count = 0; count < 2; count++) {
      const answer = await eval(call)
      await follow()
      seen.push([answer, payouts])
    }
    return seen
"""
FORCED_CALL = "tribe.retryJob(id, { force: true })"
CALLS = [
    FORCED_CALL, "tribe.retryJob(id)", "tribe.retryJob(id, { force: false })",
    "Promise.all([id].map(tribe.retryJob)).then(([answer]) => answer)"]
# The payouts after one forced retry, and after two.
PAYOUTS = {
    "healthy": [1, 2], "recovered": [1, 2], "completed": [1, 2], "failing": [0, 1], "dead": [0, 1], "cancelled": [0, 1]}
STOPPED = ["failing", "dead", "cancelled"]


def expected(history: str, call: str) -> list[list]:
    """The answer and the payouts after each of two calls."""
    if call != FORCED_CALL:
        return [[history in STOPPED, 0], [False, 0]]
    return [[True, payouts] for payouts in PAYOUTS[history]]


@pytest.fixture
def shop(node) -> Iterator[Application]:
    with Application(f"http://127.0.0.1:{node.port}") as shop:
        yield shop


def ordered_queue(client) -> str:
    queue = new_queue()
    assert client.request("PUT", f"/v1/queues/{queue}", body=json.dumps({"ordered": True}).encode()).status == 200
    return queue


def run_in(queue: str, shop: Application, code: str, **values):
    return shop.run(imitation.PRELUDE + code, key=queue, **values)


@pytest.mark.parametrize("call", CALLS)
@pytest.mark.parametrize("history", PAYOUTS)
def test_only_a_forced_retry_pays_early_or_twice(run: Run, history: str, call: str) -> None:
    assert run(RETRIES, history=history, call=call) == expected(history, call)


@pytest.mark.parametrize("call", CALLS)
def test_only_a_forced_retry_pays_early_or_twice_in_an_ordered_queue(client, shop: Application, call: str) -> None:
    found = {history: run_in(ordered_queue(client), shop, RETRIES, history=history, call=call) for history in PAYOUTS}
    assert found == {history: expected(history, call) for history in PAYOUTS}


def test_a_retry_starts_a_job_that_is_only_delayed(run: Run) -> None:
    assert run("""
        const { id } = await add('a', 1, { delay: '1h' })
        return [await tribe.retryJob(id), await stateOf(id)]""") == [True, "ready"]


def test_process_queue_ends_behind_a_job_that_nobody_takes(client, shop: Application) -> None:
    queue = ordered_queue(client)
    charge, counts, took, states = run_in(queue, shop, """
        const ids = []
        for (const type of ['refund', 'charge', 'refund']) ids.push((await add(type, null)).id)
        const began = performance.now()
        const counts = await work('refund', () => {})
        return [ids[1], counts, performance.now() - began, await Promise.all(ids.map(stateOf))]""")
    assert (counts, states) == ({"done": 1, "failed": 0}, ["completed", "ready", "ready"])
    assert 5_000 <= took < 30_000
    assert f"queue '{queue}': they wait for job {charge}, and no worker takes 'charge'" in shop.end()


def test_one_call_for_each_type_finishes_an_ordered_queue_in_order(client, shop: Application) -> None:
    types = ["charge", "refund", "refund", "charge", "refund", "charge"]
    seen = run_in(ordered_queue(client), shop, """
        for (const [index, type] of types.entries()) await add(type, index)
        const seen = []
        async function handle(index) {
          // A job that is running may take longer than one that nobody takes.
          if (index === 0) await new Promise(resolve => setTimeout(resolve, 6500))
          seen.push(index)
        }
        await Promise.all([work('refund', handle), work('charge', handle)])
        return seen""", types=types)
    assert seen == list(range(len(types)))
    assert shop.end() == ""


def test_process_queue_does_not_take_a_rate_for_a_missing_worker(client, shop: Application) -> None:
    queue = new_queue()
    client.request("PUT", f"/v1/queues/{queue}", body=b'{"ordered": true, "rate": {"count": 2, "per": "8s"}}')
    assert run_in(queue, shop, """
        for (const type of 'abab') await add(type, null)
        return Promise.all([work('a', () => {}), work('b', () => {})])""") == [{"done": 2, "failed": 0}] * 2
    assert shop.end() == ""


def test_a_job_whose_result_is_too_deep_completes_without_it(shop: Application) -> None:
    assert run_in(new_queue(), shop, """
        const { id } = await add('a', null)
        const counts = await work('a', () => JSON.parse('['.repeat(100) + ']'.repeat(100)), { keepResult: true })
        const job = await tribe.getJob(id)
        const read = await (async () => job.result)().catch(error => error.code)
        return [counts, job.state, job.attempt, read]
        """) == [{"done": 1, "failed": 0}, "completed", 1, "result_dropped"]
    assert "the result of a job is not kept: 400" in shop.end()
