"""Times one request after another, with random pauses, so that no client falls into step with a server's syncs."""
import random
import time
from collections.abc import Callable

# The shortest and the longest pause, in seconds. The one after a job lets its worker begin to wait again.
REQUEST_PAUSE = (0.0005, 0.003)
JOB_PAUSE = (0.008, 0.014)
# The first requests open connections and load scripts, so they are not counted.
WARM_UP_COUNT = 2


def pause_between_jobs(at_once: int) -> tuple[float, float]:
    """Several producers make no pause, so that exactly that many jobs are under way."""
    return JOB_PAUSE if at_once == 1 else (0, 0)


def time_calls(call: Callable[[], object], seconds: float, pause: tuple[float, float] = REQUEST_PAUSE) -> list[float]:
    """Returns the seconds that each call took, for at least one call."""
    for _ in range(WARM_UP_COUNT):
        call()

    times: list[float] = []
    end = time.monotonic() + seconds
    while not times or time.monotonic() < end:
        time.sleep(random.uniform(*pause))
        began = time.monotonic()
        call()
        times.append(time.monotonic() - began)
    return times
