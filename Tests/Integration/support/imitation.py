"""Running the same JavaScript against the client's imitation and against a real node."""
from collections.abc import Callable, Iterator

import pytest
from application import Application
from servers import Tribe
from waiting import wait_until

# Each test has a key and a queue of its own. `add` and `work` use that queue.
PRELUDE = """
    const add = (type, payload, options) => tribe.enqueue(type, payload, { queue: key, ...options })
    const work = (type, handler, options) => tribe.processQueue(type, handler, { queue: key, ...options })
    const stateOf = async id => (await tribe.getJob(id)).state
    const fail = () => { throw new RangeError('too far') }
"""
Run = Callable[..., object]


@pytest.fixture(scope="module", params=["imitated", "real"])
def application(request: pytest.FixtureRequest) -> Iterator[Application]:
    if request.param == "imitated":
        with Application() as application:
            application.run("kept.test = tribe.useTestTribe()")
            yield application
    else:
        with Tribe() as node, Application(f"http://127.0.0.1:{node.port}") as application:
            yield application


@pytest.fixture
def run(application: Application, key: str) -> Run:
    return lambda code, **values: application.run(PRELUDE + code, key=key, **values)


def in_time(run: Run, condition: str) -> None:
    """Waits for something that takes a second or so. The imitation's clock is moved instead."""
    if run("kept.test?.advance('2s'); return 'test' in kept"):
        assert run(f"return {condition}")
    else:
        wait_until(lambda: run(f"return {condition}"), condition, 20)
