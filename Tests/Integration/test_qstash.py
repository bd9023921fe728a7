"""Upstash's own Python SDK, unmodified, against three nodes and receivers on loopback."""
import base64
import json
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
import qstash
import tokens
from pushing import KEY, NEXT_KEY, job_in, pushing
from qstash.errors import QStashError, SignatureError
from qstash.log import LogState
from receiver import Receiver, Reply, send
from waiting import wait_until


@pytest.fixture(scope="module")
def node():
    with pushing(3) as cluster:
        yield cluster.nodes[2]


@pytest.fixture
def sdk(node):
    return qstash.QStash("any", base_url=node.url)


@pytest.fixture
def target():
    """Answers with the status that the path ends in, else with 200."""
    def answer(call):
        word = call.target.rpartition("/")[2]
        return Reply(int(word) if word.isdigit() else 200, b"said so", {"Upstash-NonRetryable-Error": "true"})
    with Receiver(answer) as receiver:
        yield receiver


def calls(target, count: int, path: str = "") -> list:
    return wait_until(lambda: len(found := [call for call in target.calls if call.target.startswith(path)]) >= count
                      and found, f"{count} calls", 15)


def name() -> str:
    return uuid.uuid4().hex


def test_a_message_arrives_byte_for_byte_and_the_sdks_receiver_accepts_it(sdk, target):
    url = target.url + "//a%20b/c?d=e&f=%2F"
    sent = sdk.message.publish_json(url=url, body={"to": "Zoë"}, headers={"X-Key": "hunter2"}, method="PUT")
    (call,) = calls(target, 1)
    assert (call.method, target.url + call.target, call.json()) == ("PUT", url, {"to": "Zoë"})
    assert [call.headers[field] for field in ("x-key", "content-type", "upstash-message-id", "upstash-retried")] == [
        "hunter2", "application/json", sent.message_id, "0"]
    assert "webhook-signature" not in call.headers
    checker, signature = qstash.Receiver(KEY, NEXT_KEY), call.headers["upstash-signature"]
    checker.verify(signature=signature, body=call.body.decode(), url=url)
    with pytest.raises(SignatureError):
        checker.verify(signature=signature, body="{}", url=url)
    assert sdk.message.get(sent.message_id).headers["X-Key"] == ["REDACTED"]
    assert (sdk.signing_key.get().current, sdk.signing_key.get().next) == (KEY, NEXT_KEY)


def test_bytes_that_are_no_text_and_redacted_bodies(sdk, node, target):
    binary = sdk.message.publish(url=target.url, body=b"\xff\x00\xfe").message_id
    assert calls(target, 1)[0].body == b"\xff\x00\xfe" and "content-type" not in target.calls[0].headers
    assert sdk.message.get(binary).body_base64 == "/wD+"
    hidden = sdk.message.publish(url=target.url, body="hunter2", redact={"body": True}).message_id
    assert calls(target, 2)[1].body == b"hunter2"
    assert "hunter2" not in str(sdk.message.get(hidden)) + str(node.get(f"/v1/jobs/{hidden[4:]}"))


def test_delay_cancel_and_deduplication(sdk, target):
    label, key = name(), name()
    later = sdk.message.publish(url=target.url, delay="1h30m", deduplication_id=key, label=label)
    again = sdk.message.publish(url=target.url, deduplication_id=key)
    assert (again.message_id, again.deduplicated, later.deduplicated) == (later.message_id, True, False)
    assert sdk.message.get(later.message_id).not_before / 1_000 == pytest.approx(time.time() + 5_400, abs=30)
    same = [sdk.message.publish(url=target.url, body=body, content_based_deduplication=True,
                                not_before=int(time.time()) + 3_600) for body in (key, key, label)]
    assert [sent.deduplicated for sent in same] == [False, True, False]
    assert sdk.message.cancel_many([]) == 0 and sdk.message.cancel_many([same[0].message_id]) == 1
    sdk.message.cancel(later.message_id)
    with pytest.raises(QStashError, match="404"):
        sdk.message.cancel(later.message_id)
    assert [log.state for log in sdk.log.list(filter={"label": label}).logs] == [LogState.CANCELED, LogState.CREATED]
    assert sdk.message.cancel_all() == 1
    began = time.monotonic()
    sdk.message.publish(url=target.url, delay=1)
    assert calls(target, 1)[0].at - began > 0.9


def test_a_batch_is_refused_whole_or_answered_in_order(sdk, target):
    with pytest.raises(QStashError, match="400.*Upstash-Delay"):
        sdk.message.batch([{"url": target.url, "body": "never"}, {"url": target.url, "delay": "soon"}])
    sent = sdk.message.batch_json([{"url": target.url, "body": number, "queue": None if number % 2 else "batch"}
                                   for number in range(4)])
    assert {call.headers["upstash-message-id"]: call.json() for call in calls(target, 4)} == {
        each.message_id: number for number, each in enumerate(sent)}


def test_a_queue_keeps_its_order_through_retries(sdk, target):
    queue = name()
    sdk.queue.upsert(queue, paused=True)
    for path in ("500", "a", "b"):
        sdk.message.enqueue(queue=queue, url=f"{target.url}/{path}", retries=2, retry_delay="50 * (retried + 1)")
    found = sdk.queue.get(queue)
    assert (found.lag, found.paused, found.parallelism, found in sdk.queue.list()) == (3, True, 1, True)
    sdk.queue.resume(queue)
    assert [(call.target, call.headers["upstash-retried"]) for call in calls(target, 5)] == [
        ("/500", "0"), ("/500", "1"), ("/500", "2"), ("/a", "0"), ("/b", "0")]
    sdk.queue.delete(queue)
    assert queue not in [each.name for each in sdk.queue.list()]


def test_callbacks_and_the_dead_letter_list(sdk, target):
    label = name()
    sent = sdk.message.publish(url=target.url + "/503", body="hello", retries=1, retry_delay="10", label=label,
                               callback=target.url + "/each", failure_callback=target.url + "/last").message_id
    reports = sorted((call.json() for call in calls(target, 2, "/each")), key=lambda report: report["retried"])
    assert [(report["status"], report["retried"], report["maxRetries"]) for report in reports] == [
        (503, 0, 1), (503, 1, 1)]
    (last,) = calls(target, 1, "/last")
    qstash.Receiver(KEY, NEXT_KEY).verify(signature=last.headers["upstash-signature"], body=last.body.decode())
    assert [base64.b64decode(last.json()[member]) for member in ("body", "sourceBody")] == [b"said so", b"hello"]
    assert (last.json()["dlqId"], last.json()["url"]) == (sent, target.url + "/503")
    assert isinstance(last.json()["createdAt"], int)

    final = sdk.message.publish(url=target.url + "/489", label=label).message_id
    dead = wait_until(lambda: (found := sdk.dlq.list(filter={"label": label}).messages)[1:] and found, "both are dead")
    assert [(each.dlq_id, each.response_status, each.response_body) for each in dead] == [
        (final, 489, "said so"), (sent, 503, "said so")]
    states, cursor = [], None
    while (page := sdk.log.list(filter={"message_id": sent}, count=4, cursor=cursor)).logs:
        states += [log.state.value for log in page.logs]
        if not (cursor := page.cursor):
            break
    assert states == ["FAILED", "ERROR", "ACTIVE", "RETRY", "ERROR", "ACTIVE", "CREATED"]
    sdk.dlq.delete(sent)
    assert sdk.dlq.get(final).url == target.url + "/489" and sdk.dlq.delete_many([sent, final]) == 1


def test_a_dead_message_is_retried_under_its_id(sdk, node, target):
    sent = sdk.message.publish(url=target.url + "/489", callback=target.url + "/each").message_id
    calls(target, 1, "/each")
    assert send(node, "POST", f"/v2/dlq/retry?dlqIds={sent}").json() == {"responses": [{"messageId": sent}]}
    assert {call.headers["upstash-message-id"] for call in calls(target, 2, "/489")} == {sent}


def test_flow_control_limits_a_key(sdk):
    key = name()
    with Receiver(lambda _: Reply(after=60)) as slow:
        control = {"key": key, "parallelism": 2, "rate": 5, "period": "1m"}
        sent = [sdk.message.publish(url=slow.url, flow_control=control, retries=0).message_id for _ in range(5)]
        calls(slow, 2)
        found = sdk.flow_control.get(key)
        assert (found.parallelism_count, found.wait_list_size, found.rate_max, found.rate_period) == (2, 3, 5, 60)
        assert sdk.message.get(sent[0]).flow_control.period == 60 and len(slow.calls) == 2
        assert sdk.flow_control.get_global_parallelism().parallelism_count >= 2
        assert sdk.message.cancel_many(sent) == 5


def test_schedules(sdk, target):
    made = sdk.schedule.create_json(destination=target.url + "/tick", cron="@every 1s", body={"a": 1})
    assert calls(target, 2)[1].headers["upstash-schedule-id"] == made and target.calls[0].json() == {"a": 1}
    cron = "CRON_TZ=America/New_York 0 4 * * *"
    assert sdk.schedule.create(destination=target.url, cron=cron, schedule_id=made, queue="moved", retries=1) == made
    (found,) = [each for each in sdk.schedule.list() if each.schedule_id == made]
    assert (found.cron, found.queue, found.retries) == (cron, "moved", 1)
    assert found.next_schedule_time > time.time() * 1_000
    sdk.schedule.pause(made)
    assert sdk.schedule.get(made).paused
    sdk.schedule.delete(made)
    with pytest.raises(QStashError, match="404"):
        sdk.schedule.get(made)


def test_refusals_say_why(sdk, node, target):
    with Receiver(host="127.0.0.2") as forbidden:
        for attempt, words in [
            (lambda: sdk.message.publish(url=forbidden.url), "400.*jobs.push.allow"),
            (lambda: sdk.message.publish(url=target.url, callback=forbidden.url), "400.*jobs.push.allow"),
            (lambda: sdk.message.publish(url=target.url, body="x" * (2 << 20)), "413"),
            (lambda: sdk.message.publish(url_group="group"), "501.*URL groups"),
            (lambda: sdk.schedule.create(destination=target.url, cron="61 * * * *"), "400.*position 1"),
            (lambda: sdk.dlq.list(filter={"url": target.url}), "400.*filter"), (sdk.signing_key.rotate, "501"),
        ]:
            with pytest.raises(QStashError, match=words):
                attempt()
    assert send(node, "POST", f"/v2/publish/{target.url}", **{"Upstash-Workflow-RunId": "1"}).status == 501
    assert send(node, "DELETE", "/v2/messages", {"url": target.url}).status == 400
    misnamed = send(node, "POST", "/v2/batch", [{"destination": target.url, "headers": {"Upstash-Forward-A(B": "a"}}])
    assert misnamed.status == 400 and b"header's name" in misnamed.body
    assert not target.calls and forbidden.connections == 0


def test_tokens_need_the_role_and_the_queue(start_node, tmp_path, target):
    entries = [tokens.entry("app", ["jobs"]), tokens.entry("mail", ["jobs"], queues=["qstash:mail"]),
               tokens.entry("viewer", ["read"]), tokens.entry("root", ["admin"]),
               tokens.entry("bound", ["admin"], queues=["qstash:mail"])]
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", entries))

    def status(who: str, method: str, path: str) -> int:
        answer = send(node, method, "/v2/" + path, **tokens.bearer(who))
        assert (answer.status >= 400) == ("error" in json.loads(answer.body))
        return answer.status

    sent = send(node, "POST", f"/v2/publish/{target.url}", **tokens.bearer("app")).json()["messageId"]
    assert [status(who, "GET", f"messages/{sent}") for who in ("app", "mail", "viewer", "nobody")] == [
        200, 404, 403, 401]
    assert [status("mail", "POST", f"{route}/{target.url}") for route in ("publish", "enqueue/mail")] == [403, 200]
    assert [status(who, "GET", "keys") for who in ("app", "bound", "root")] == [403, 403, 200]


def test_retry_after_does_not_shorten_the_retry_delay(sdk, node):
    with Receiver(lambda _: Reply(429, headers={"Retry-After": "1"})) as busy:
        sent = sdk.message.publish(url=busy.url, retry_delay="600000").message_id
        job_in(node, sent[4:], "retrying")
    assert sdk.message.get(sent).not_before / 1_000 == pytest.approx(time.time() + 600, abs=30)
    sdk.message.cancel(sent)


@pytest.mark.parametrize("field", ["label", "queueName"])
def test_a_filter_matches_any_of_its_values(sdk, node, target, field):
    names = [name() for _ in range(3)]
    sent = [send(node, "POST", f"/v2/enqueue/{each}/{target.url}",
                 **{"Upstash-Label": each, "Upstash-Delay": "1h"}).json()["messageId"] for each in names]
    for query in (f"label={names[0]}&queueName={names[1]}", "label="):
        assert send(node, "DELETE", "/v2/messages?" + query).json() == {"cancelled": 0}
    assert send(node, "DELETE", f"/v2/messages?{field}={names[0]}&{field}={names[1]}").json() == {"cancelled": 2}
    assert len(node.get(f"/v2/events?{field}={names[0]}&state=CREATED&state=CANCELED")["events"]) == 2
    sdk.message.cancel(sent[2])


@pytest.mark.parametrize("method, path", [("DELETE", "dlq"), ("POST", "dlq/retry")])
def test_the_cursor_leads_through_all_dead_messages_once(sdk, node, target, method, path):
    label = name()
    for _ in range(5):
        job_in(node, sdk.message.publish(url=target.url + "/489", label=label).message_id[4:], "dead")
    counts, cursor = [], ""
    while cursor is not None and len(counts) < 9:
        answer = send(node, method, f"/v2/{path}?label={label}&count=2&cursor={cursor}").json()
        counts.append(answer.get("deleted", len(answer.get("responses", []))))
        cursor = answer.get("cursor")
        wait_until(lambda: {job["state"] for job in node.get(f"/v1/jobs?tag=label:{label}")["items"]} <= {"dead"},
                   "those that were retried are dead again")
    assert counts == [2, 2, 1]


@pytest.mark.parametrize("route", ["publish", "enqueue/line", "schedules"])
def test_options_that_cannot_be_obeyed_are_refused_by_name(node, target, route):
    for query, headers, option in [("?a=1&Upstash-delay=1h", {}, "Upstash-delay"),
                                   ("?qstash_token=secret", {}, "qstash_token"),
                                   ("", {"Upstash-Header-Forward": "True"}, "Upstash-Header-Forward")]:
        answer = send(node, "POST", f"/v2/{route}/{target.url}/{query}", **headers | {"Upstash-Cron": "@daily"})
        assert answer.status == 400 and option in answer.json()["error"]


def test_callbacks_carry_whole_answers_and_the_headers_of_their_messages(sdk, target):
    body = bytes(range(256)) * 4_096
    with Receiver(lambda _: Reply(body=body)) as wordy:
        sdk.message.batch([{"url": wordy.url, "callback": target.url, "headers": {"X-Order": "7"}}] * 3)
        for call in calls(target, 3):
            assert base64.b64decode(call.json()["body"]) == body and call.json()["sourceHeader"]["X-Order"] == ["7"]


@pytest.mark.parametrize("kind", ["Callback", "Failure-Callback"])
@pytest.mark.parametrize("own, retries", [({}, 7), ({"-Retries": "1"}, 1)])
def test_a_callback_has_its_delay_and_the_retries_of_its_message(sdk, node, target, kind, own, retries):
    headers = {f"Upstash-{kind}{end}": value for end, value in ({"": target.url, "-Delay": "1h"} | own).items()}
    sent = send(node, "POST", f"/v2/publish/{target.url}/489", **headers | {"Upstash-Retries": "7"}).json()["messageId"]
    (job,) = wait_until(lambda: node.get(f"/v1/jobs?tag=parent:{sent[4:]}")["items"], "the callback")
    callback = sdk.message.get("msg_" + job["id"])
    assert callback.max_retries == retries and callback.not_before / 1_000 == pytest.approx(time.time() + 3_600, abs=30)
    sdk.message.cancel(callback.message_id)


def test_a_message_lists_its_labels_and_no_parallelism_that_it_was_not_given(sdk, node, target):
    sent = sdk.message.publish(url=target.url, delay="1h", label="b,a", flow_control={"key": name(), "rate": 5})
    shown = node.get(f"/v2/messages/{sent.message_id}")
    assert (shown["label"], shown["labels"], shown["rate"], shown.get("parallelism")) == ("b", ["b", "a"], 5, None)
    sdk.message.cancel(sent.message_id)


def test_a_preview_in_the_list_of_jobs_is_short_and_keeps_a_redacted_body_hidden(sdk, node, target):
    label = name()
    sent = [sdk.message.publish(url=target.url, delay="1h", label=label, **options).message_id
            for options in [{"body": "é" * 900}] * 11 + [{"body": "hunter2", "redact": {"body": True}}]]
    jobs = node.get(f"/v1/jobs?tag=label:{label}&with=preview")["items"]
    assert [job["payloadStart"] for job in jobs] == ['"REDACTED"'] + ['"' + "é" * 199] * 11
    sdk.message.cancel_many(sent)


@pytest.mark.parametrize("status, headers, seconds", [
    (429, {"X-RateLimit-Reset-Requests": "20m5s", "X-RateLimit-Reset-Tokens": "1s"}, 1_205),
    (429, {"X-RateLimit-Reset": "3600", "Retry-After": "1200"}, 1_200), (500, {"X-RateLimit-Reset": "3600"}, 600),
])
def test_a_message_waits_for_its_targets_rate_limit(sdk, node, status, headers, seconds):
    with Receiver(lambda _: Reply(status, headers=headers)) as busy:
        sent = sdk.message.publish(url=busy.url, retry_delay="600000").message_id
        job_in(node, sent[4:], "retrying")
    assert sdk.message.get(sent).not_before / 1_000 == pytest.approx(time.time() + seconds, abs=30)
    sdk.message.cancel(sent)


def test_run_now_delivers_a_waiting_message_once_and_unknown_routes_get_501(sdk, node, target):
    sent = sdk.message.publish(url=target.url, delay="14d").message_id
    assert send(node, "POST", f"/v2/messages/{sent}/retry").json() == {"messageId": sent}
    job_in(node, sent[4:], "completed")
    assert send(node, "POST", f"/v2/messages/{sent}/retry").status == 404 and len(target.calls) == 1
    assert send(node, "POST", f"/v2/messages/{sent}/snooze").status == 501
    assert "steps.md" in send(node, "GET", "/v2/workflows/logs").json()["error"]


def test_run_now_finds_a_message_that_another_call_has_made_due(sdk, node, target):
    queue = name()
    sdk.queue.upsert(queue, paused=True)
    sent = send(node, "POST", f"/v2/enqueue/{queue}/{target.url}", **{"Upstash-Delay": "1h"}).json()["messageId"]
    with ThreadPoolExecutor(4) as pool:
        answers = pool.map(lambda _: send(node, "POST", f"/v2/messages/{sent}/retry").status, range(4))
    assert list(answers) == [200] * 4 and not target.calls
    sdk.message.cancel(sent)


def test_urls_are_called_and_signed_with_percent_encoding(node, target):
    headers = {"Upstash-Callback": f"{target.url}/done?to=Zoë"}
    batch = [{"destination": f"{target.url}/é%20?q=Köln", "headers": headers}]
    assert send(node, "POST", "/v2/batch", batch).status == 200
    assert [call.target for call in calls(target, 2)] == ["/%C3%A9%20?q=K%C3%B6ln", "/done?to=Zo%C3%AB"]
    first = target.calls[0]
    qstash.Receiver(KEY, NEXT_KEY).verify(signature=first.headers["upstash-signature"], body="",
                                          url=target.url + first.target)


def test_a_message_with_a_cron_is_refused(node, target):
    cron = {"Upstash-Cron": "@daily"}
    for answer in (send(node, "POST", f"/v2/publish/{target.url}", **cron),
                   send(node, "POST", f"/v2/enqueue/line/{target.url}", **cron),
                   send(node, "POST", "/v2/batch", [{"destination": target.url, "headers": cron}])):
        assert answer.status == 400 and "/v2/schedules" in answer.json()["error"]


def test_a_callback_reports_no_answer_as_minus_one(sdk, target):
    sdk.message.publish(url=target.url + "/0", retries=0, callback=target.url + "/told",
                        failure_callback=target.url + "/told")
    assert [call.json()["status"] for call in calls(target, 2, "/told")] == [-1, -1]


def test_a_webhook_is_relayed_with_its_signature_and_without_its_framing(sdk, target):
    signed = {"webhook-id": "evt_1", "webhook-timestamp": "1700000000", "webhook-signature": "v1,c2lnbmVk"}
    framing = {"Host": "elsewhere", "Content-Length": "999", "Upstash-Forward-Upstash-Retried": "7"}
    sdk.message.publish(url=target.url, body="paid", headers=signed | framing)
    (call,) = calls(target, 1)
    assert call.body == b"paid" and call.headers.items() >= signed.items()
    assert (call.headers["host"], call.headers["upstash-retried"]) == (target.url.removeprefix("http://"), "0")


@pytest.mark.parametrize(("path", "state"), [("/500", "FAIL"), ("/fine", "SUCCESS")])
def test_a_schedule_shows_the_state_of_its_newest_message(sdk, node, target, path, state):
    made = sdk.schedule.create(destination=target.url + path, cron="@every 1s", retries=0)
    calls(target, 1)
    sdk.schedule.pause(made)

    def shows_newest() -> bool:
        newest = "msg_" + node.get(f"/v1/jobs?tag=schedule:{made}")["items"][0]["id"]
        listed = [each for each in node.get("/v2/schedules") if each["scheduleId"] == made]
        return [each["lastScheduleStates"] for each in (*listed, node.get(f"/v2/schedules/{made}"))] == [
            {newest: state}] * 2

    wait_until(shows_newest, f"the schedule shows {state}")
    sdk.schedule.delete(made)


@pytest.mark.parametrize(("headers", "body"), [({}, b'"ada"'), ({"Upstash-Redact-Fields": "body"}, b"REDACTED")])
def test_events_have_the_body_and_the_next_attempt(sdk, node, target, headers, body):
    sent = send(node, "POST", f"/v2/publish/{target.url}/500", "ada", **headers | {"Upstash-Retry-Delay": "3600000"})
    message = sent.json()["messageId"]
    job_in(node, message.removeprefix("msg_"), "retrying")
    page = node.get(f"/v2/logs?messageId={message}")
    assert page["logs"] == page["events"] and {base64.b64decode(event["body"]) for event in page["logs"]} == {body}
    assert {event["state"]: event.get("nextDeliveryTime") for event in page["logs"]} == {
        "RETRY": node.get(f"/v2/messages/{message}")["notBefore"], "ERROR": None, "ACTIVE": None, "CREATED": None}
    sdk.message.cancel(message)


def test_a_page_of_events_ends_early_by_its_bytes(sdk, node, target):
    label = name()
    sent = [sdk.message.publish(url=target.url, body="x" * 900_000, label=label).message_id for _ in range(2)]
    for message in sent:
        job_in(node, message.removeprefix("msg_"), "completed")
    first = node.get(f"/v2/events?label={label}")
    rest = node.get(f"/v2/events?label={label}&cursor={first['cursor']}")
    assert len(first["events"]) == 4
    assert [(event["messageId"], event["state"]) for event in first["events"] + rest["events"]] == [
        (message, state) for message in reversed(sent) for state in ("DELIVERED", "ACTIVE", "CREATED")]


def test_one_dead_message_is_retried_by_its_path(sdk, node, target):
    message = sdk.message.publish(url=target.url + "/500", retries=0).message_id
    job_in(node, message.removeprefix("msg_"), "dead")
    assert send(node, "POST", f"/v2/dlq/retry/{message}").json() == {"messageId": message}
    assert {call.headers["upstash-message-id"] for call in calls(target, 2)} == {message}
    assert send(node, "POST", "/v2/dlq/retry/msg_0000000000000000").status == 404


@pytest.mark.parametrize("places, status, arrives", [
    (["/1", "2", "{origin}/3?a=b"], 308, True), (["/1"], 307, True), (["/1", "/2", "/3", "/4"], 308, False),
    (["/1"], 302, False), (["{other}/1"], 308, False), (["//localhost:{port}/1"], 308, False)])
def test_a_message_follows_three_redirects_within_its_origin(sdk, node, target, places, status, arrives):
    def answer(_):
        if len(shop.calls) > len(places):
            return Reply()
        place = places[len(shop.calls) - 1].format(origin=shop.url, other=target.url, port=shop.port)
        return Reply(status, headers={"Location": place})

    with Receiver(answer) as shop:
        sent = sdk.message.publish(url=shop.url + "/mail", body="ada", method="PUT", retries=0).message_id
        job = job_in(node, sent[4:], "completed" if arrives else "dead")
    assert (len(shop.calls) > len(places)) == arrives and target.calls == []
    for call in shop.calls:
        assert (call.method, call.body) == ("PUT", b"ada")
        qstash.Receiver(KEY, NEXT_KEY).verify(signature=call.headers["upstash-signature"], body="ada",
                                              url=shop.url + "/mail")
    assert arrives or "within the origin" in job["attempts"][0]["error"]["message"]


def test_a_failure_callback_outlives_its_message_and_shows_none_of_its_secrets(sdk, node, target):
    headers = {"Upstash-Retries": "0", "Upstash-Forward-X-Key": "hunter2", "Upstash-Failure-Callback": target.url,
               "Upstash-Failure-Callback-Delay": "1h"}
    sent = send(node, "POST", f"/v2/publish/{target.url}/489", 7, **headers).json()["messageId"]
    (callback,) = wait_until(lambda: node.get(f"/v1/jobs?tag=parent:{sent[4:]}&with=payload")["items"], "the callback")
    sdk.dlq.delete(sent)
    assert "hunter2" not in json.dumps(callback) and node.get("/v1/jobs?search=hunter2")["items"] == []
    assert send(node, "POST", f"/v1/jobs/{callback['id']}/retry").status == 200
    report = calls(target, 2)[1].json()
    assert (report["url"], base64.b64decode(report["sourceBody"])) == (target.url + "/489", b"7")
