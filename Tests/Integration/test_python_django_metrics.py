"""The middleware tribe_sdk.django.metrics, under WSGI and ASGI."""
import pytest
from http_client import Connection
from python_client import *
from python_client import DevNode
from python_frameworks import (
    DJANGO_PYTHONS,
    counted_routes,
    django_shop,
    reported_errors,
)
from waiting import wait_until

pytestmark = pytest.mark.full

SERVERS = {
    "wsgi": ("-m", "gunicorn", "--bind", "127.0.0.1:{port}", "--threads", "2", "mysite.wsgi"),
    "asgi": ("-m", "uvicorn", "--port", "{port}", "--no-access-log", "mysite.asgi:application"),
}


@pytest.fixture
def fresh_node():
    with DevNode(memory="64MiB") as node:
        yield node


@pytest.mark.parametrize(("server", "unknown_paths"), [("wsgi", 1000), ("asgi", 10)])
def test_routes_are_patterns_and_exceptions_are_errors(fresh_node, tmp_path, server, unknown_paths):
    statuses = {
        "/": 200, "/shops/a/tours/1": 200, "/shops/b/tours/2": 200, "/years/2031": 200, "/missing": 404,
        "/broken/1": 500, "/broken/2": 500, "/broken-async": 500,
    } | {f"/unknown/{number}": 404 for number in range(unknown_paths)}
    expected = {
        "/": (1, 0), "/shops/<shop>/tours/<int:id>": (2, 0), "/years/(?P<year>[0-9]+)": (1, 0), "/missing": (1, 0),
        "/broken/<int:id>": (2, 2), "/broken-async": (1, 1), "unmatched": (unknown_paths, 0),
    }
    with django_shop(tmp_path, fresh_node.url).start(*SERVERS[server]) as site:
        for path, status in statuses.items():
            with Connection(site.port, timeout=60) as visitor:
                assert visitor.request("GET", path).status == status
        wait_until(lambda: counted_routes(fresh_node).get("unmatched") == (unknown_paths, 0), "all are counted", 30)

    assert counted_routes(fresh_node) == expected
    assert reported_errors(fresh_node) == {
        ("KeyError", "/broken/<int:id>"): 2, ("ZeroDivisionError", "/broken-async"): 1}


@pytest.mark.parametrize("python", DJANGO_PYTHONS)
def test_streams_and_visitors_who_leave_are_counted(tmp_path, python):
    django_shop(tmp_path, "", python).shell("""
        import asyncio
        from unittest import mock
        from django.test import Client
        from mysite.asgi import application

        async def leave_early():
            has_arrived = asyncio.Event()
            messages = [{"type": "http.request"}]

            async def receive():
                if messages:
                    return messages.pop()
                await has_arrived.wait()
                return {"type": "http.disconnect"}

            scope = {"type": "http", "method": "GET", "path": "/hang", "headers": [], "has_arrived": has_arrived}
            await application(scope, receive, None)

        with mock.patch("tribe_sdk.track.request") as counted:
            Client().post("/stream")
            with mock.patch("tribe_sdk._request_timer.HANG_SECONDS", 600):
                asyncio.run(leave_early())
            with mock.patch("tribe_sdk._request_timer.HANG_SECONDS", 0):
                asyncio.run(leave_early())
        calls = [call.args[:2] for call in counted.call_args_list]
        assert calls == [("/stream", 200), ("/hang", 499), ("/hang", 504)], calls
        assert [call.args[3] for call in counted.call_args_list] == ["POST", "GET", "GET"]
    """)
