"""django_load.py URL SECONDS: prints the seconds that each page takes to read twenty keys of Django's Redis cache.

Meanwhile another process saves sessions in the same cache.
"""
import multiprocessing
import random
import sys
import time

import django
from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache
from paced import time_calls

FRAGMENTS = {f"fragment:{number}": "x" * 100 for number in range(20)}
SESSIONS_PER_SECOND = 100


def save_sessions() -> None:
    session = SessionStore()
    while True:
        session["seen"] = time.time()
        session.save()
        time.sleep(random.expovariate(SESSIONS_PER_SECOND))


def read_page() -> None:
    for key, value in FRAGMENTS.items():
        assert cache.get(key) == value


def main(url: str, seconds: float) -> None:
    backend = {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": url}
    settings.configure(CACHES={"default": backend}, SECRET_KEY="test")
    django.setup()
    cache.set_many(FRAGMENTS)

    writer = multiprocessing.get_context("fork").Process(target=save_sessions, daemon=True)
    writer.start()
    times = time_calls(read_page, seconds)
    assert writer.is_alive(), "saving a session has failed"
    print(*times)


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]))
