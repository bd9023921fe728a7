"""How the Python worker's renewals and endings reach a node that takes them."""
import asyncio
from typing import Any

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import Received, problem, reply
from tribe_sdk import testing
from tribe_sdk._worker.settler import Settler

TAKEN = {"status": 200}
NO_QUORUM = {"status": 503, "problem": {"code": "no_quorum"}}


def take_all(request: Received) -> bytes:
    return reply(200, {"results": [TAKEN for _ in request.json()["settlements"]]})


def settle(*endings: dict[str, Any]) -> None:
    async def run() -> None:
        settler = Settler(30)
        for ending in endings:
            settler.add({"id": "1", "token": "t", **ending})
        task = asyncio.create_task(settler.run())
        await asyncio.wait_for(settler.is_idle.wait(), 30)
        task.cancel()

    asyncio.run(run())


def test_a_worker_leaves_a_node_that_is_cut_off(scripted) -> None:
    cut_off, sound = scripted(problem(503, "no_quorum"), take_all)
    assert asyncio.run(Settler(30).renew([("1", "t"), ("2", "t")])) == set()
    settle({"outcome": "complete"})
    assert (len(cut_off.requests), len(sound.requests)) == (1, 2)


def test_only_the_settlement_that_had_no_quorum_is_sent_again(scripted) -> None:
    answers = [[TAKEN, NO_QUORUM], [TAKEN]]
    first, second = scripted(lambda _: reply(200, {"results": answers.pop(0)}), take_all)
    settle({"outcome": "complete"}, {"outcome": "release"})
    assert (first.requests[1].json()["settlements"][0]["outcome"], second.requests) == ("release", [])


def test_a_result_that_a_node_refuses_becomes_a_mark(scripted) -> None:
    node = scripted(lambda request: problem(400, "too_deep") if b"[[" in request.body else take_all(request))
    settle({"outcome": "complete", "result": [[1]]})
    assert node.requests[-1].json()["settlements"][0]["result"] == {
        "$tribe": "dropped", "reason": "a node has refused it with 400 (too_deep)"}


def test_a_job_that_waits_for_a_breaker_names_it_and_keeps_its_real_error(dev, key: str) -> None:
    @tribe.job(name=key, waits_for_breakers=True)
    def mail() -> None:
        if tribe.current_job().attempt == 1:
            raise OSError("the provider said 503")
        with tribe.breaker("postmark"):
            pytest.fail("the call was made")

    assert dev.request("POST", "/v1/breakers/postmark/open?create", {}).status == 200
    id = mail.enqueue()
    for _ in range(12):
        tribe.retry_job(id)
        testing.drain()
    messages = [attempt["error"]["message"] for attempt in tribe.get_job(id)["attempts"]]
    assert messages == ["the provider said 503", "the breaker postmark is open"]
    tribe.cancel_job(id)


def test_each_run_of_a_job_gets_a_greater_token(dev, key: str) -> None:
    tokens = []

    @tribe.job(name=key)
    def export() -> None:
        tokens.append(tribe.current_job().token)
        if len(tokens) == 2:
            raise tribe.Retry(after=0)

    testing.run(export.prepare())
    export.enqueue()
    assert testing.drain(skip_waits=True).completed == 1
    assert tokens[0] < tokens[1] < tokens[2]
