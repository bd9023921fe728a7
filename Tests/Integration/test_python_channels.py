"""Live events from Python."""
import asyncio
import contextlib
from datetime import UTC, datetime
from decimal import Decimal

import pytest
import tribe_sdk as tribe
from browser import Browser
from channels import Listener
from python_client import *
from python_client import ScriptedNode, problem, reply

PAGE = b"""<script type="module">
  import { listen } from '/browser.js'
  window.heard = []
  listen('/api/live', {
    onEvent: (data, channel) => heard.push([channel, data]), onReset() {}, onState: state => { window.state = state },
  })
</script>"""


def test_events_arrive_once_as_plain_json_until_the_grant_is_revoked(dev):
    granted = tribe.grant(["user:7", "a/b"], ttl="1m")
    assert (set(granted), granted["urls"]) == ({"grant", "expiresAt", "urls"}, [dev.url])
    assert (datetime.fromisoformat(granted["expiresAt"]) - datetime.now(UTC)).total_seconds() < 62

    with contextlib.closing(Listener(dev, granted["grant"])) as listener:
        data = {"at": datetime(2027, 1, 1, tzinfo=UTC), "total": Decimal("1.50"), "seats": {3}, "text": "$date:"}
        assert len({tribe.publish("user:7", data, idempotency_key=7) for _ in range(2)}) == 1
        tribe.publish("user:8", "private")
        asyncio.run(tribe.apublish("a/b", None))
        tribe.revoke_grants("user:7")
        assert [listener.next() for _ in range(3)] == [
            ("user:7", {"at": "2027-01-01T00:00:00Z", "total": "1.50", "seats": [3], "text": "$date:"}),
            ("a/b", None), "revoked"]


def test_pages_get_their_own_addresses(dev, monkeypatch):
    monkeypatch.setenv("TRIBE_BROWSER_URL", "https://a.example, https://b.example")
    assert sorted(tribe.grant(["news"])["urls"]) == ["https://a.example", "https://b.example"]
    tribe.configure(url=dev.url, browser_url=["https://c.example"])
    assert asyncio.run(tribe.agrant(["news"]))["urls"] == ["https://c.example"]


def test_all_tries_of_a_call_are_one_event(scripted):
    answers = [problem(503, "no_quorum"), reply(200, {"id": "1"})]
    node = scripted(lambda _: answers.pop(0))
    assert tribe.publish("news", 1) == "1"
    first, second = (request.headers["Idempotency-Key"] for request in node.requests)
    assert first == second


def test_wrong_names_are_refused_before_any_request():
    for name in ("", ".", "..", "a*", "a\n", "é" * 65, 7):
        for call in (lambda each: tribe.publish(each, 1), lambda each: tribe.grant([each]), tribe.revoke_grants):
            with pytest.raises(ValueError, match="no name for a channel"):
                call(name)
    with pytest.raises(TypeError, match="list of channels"):
        tribe.grant("news")
    with pytest.raises(tribe.Unavailable):
        tribe.publish("news", 1)


@pytest.mark.full
def test_an_event_reaches_a_browser(dev):
    def serve(request):
        if request.path == "/api/live":
            return reply(200, tribe.grant(["news"]))
        if request.path == "/browser.js":
            return reply(200, dev.request("GET", "/assets/tribe-browser.js").body, Content_Type="text/javascript")
        return reply(200, PAGE, Content_Type="text/html")

    site = ScriptedNode(serve)
    try:
        with Browser() as browser:
            page = browser.open(site.url)
            page.wait("window.state === 'live'", "the page listens", 60)
            tribe.publish("news", {"type": "sale"})
            page.wait("heard.length", "the page has heard", 60)
            assert page.evaluate("heard") == [["news", {"type": "sale"}]]
    finally:
        site.end()
