"""How Python reads a result that its job could not keep."""
import json
from typing import Any

import pytest
import tribe_sdk as tribe
from python_client import *
from tribe_sdk import testing

LIMIT = "it has 1100002 bytes, and the limit is 1048576"


def test_reading_a_dropped_result_raises_and_all_else_can_be_read(dev, key: str) -> None:
    @tribe.job(name=key, keep_result=True)
    def report(length: int) -> str:
        return "x" * length

    fitting, large = report.enqueue(1_048_574), report.enqueue(1_100_000)
    assert testing.drain().completed == 2
    assert len(tribe.get_job(fitting)["result"]) == 1_048_574

    listed = {job["id"]: job for job in tribe.list_jobs(type=key)}
    for job in (tribe.get_job(large), listed[large]):
        assert (job["state"], job.get("payload"), job.get("absent", 1)) == ("completed", {"length": 1_100_000}, 1)
        assert json.loads(json.dumps(job))["result"] == {"$tribe": "dropped", "bytes": 1_100_002, "limit": 1_048_576}
        for read in (job.get, job.__getitem__):
            with pytest.raises(tribe.ResultDropped, match=LIMIT) as raised:
                read("result")
            assert (raised.value.bytes, raised.value.limit) == (1_100_002, 1_048_576)


def test_a_result_that_is_no_json_raises_with_the_reason(dev, key: str) -> None:
    id = tribe.job(name=key, keep_result=True)(lambda: float("nan")).enqueue()
    testing.drain()
    with pytest.raises(tribe.ResultDropped, match="JSON has no nan"):
        tribe.get_job(id)["result"]


def read_parameter(payload: None, parent: dict[str, Any]) -> None:
    print(parent["result"])


def read_whole(payload: dict[str, Any], /) -> None:
    print(payload["parent"]["result"])


@pytest.mark.parametrize("follow_up", [read_parameter, read_whole])
def test_a_follow_up_that_reads_a_dropped_result_fails(dev, key: str, follow_up) -> None:
    tribe.job(name=f"{key}:next")(follow_up)
    tribe.job(name=key, keep_result=True, on_complete={"type": f"{key}:next"})(lambda: "x" * 1_100_000).enqueue()
    (error,) = testing.drain().errors
    assert isinstance(error, tribe.ResultDropped)
