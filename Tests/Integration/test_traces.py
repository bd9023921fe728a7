"""The header Tribe-Trace: which jobs get its context, where they show it, and what it survives."""
import json

import imitation
import pytest
from application import Application
from job_client import new_queue
from job_clusters import running
from job_commands import tribe
from node_requests import succeed
from pushing import KEY, configure, job_in, leader_of, pushed, pushing
from receiver import Receiver, send
from servers import REPOSITORY
from waiting import wait_until

application = imitation.application
run = imitation.run

TRACE_ID = "0af7651916cd43dd8448eb211c80319c"
TRACE = {"traceparent": f"00-{TRACE_ID}-b7ad6b7169203331-01", "baggage": "plan=pro"}
OTHER = {"traceparent": f"00-{'1' * 32}-{'2' * 16}-01"}
HOSTILE = {"traceparent": "<script>alert(1)</script>", 'a"b': '"},"id":"\\', "escaped": "é\n\x1b[31m"}
# Its header has 1,000 bytes.
LARGEST = {"baggage": "x" * 985}
PREFIX = "tribe:trace:"
SHOP = REPOSITORY / "clients/typescript/test/traced-shop.js"


@pytest.fixture(scope="module")
def node():
    with pushing() as cluster:
        yield cluster["n1"]


@pytest.fixture
def queue():
    return new_queue()


def post(node, path, body, trace=None, **headers):
    """`trace` is a context, or the header's own text."""
    if trace is not None:
        headers["Tribe-Trace"] = trace if isinstance(trace, str) else json.dumps(trace)
    answer = send(node, "POST", path, body, **headers)
    assert answer.status in (200, 201, 202), answer
    return answer.json()


def enqueue(node, queue, trace, **members):
    return post(node, "/v1/jobs", {"type": "t", "queue": queue, **members}, trace)["id"]


def lease(node, queue):
    return post(node, f"/v1/queues/{queue}/lease", {"max": 100})["jobs"]


def settle(node, job, word="complete", trace=None, **members):
    return post(node, f"/v1/jobs/{job['id']}/{word}", {"token": job["token"], **members}, trace)


def tags_of(count):
    return [f"tag{number}" for number in range(count)]


def trace_and_tags(job):
    return job.get("trace"), job["tags"]


@pytest.mark.parametrize("trace", [TRACE, HOSTILE, LARGEST], ids=["usual", "hostile", "largest"])
def test_details_and_leases_have_the_context_and_lists_do_not(node, queue, trace):
    job_id = enqueue(node, queue, trace, tags=tags_of(9))
    (listed,) = node.get(f"/v1/jobs?queue={queue}&tag=tag8")["items"]
    assert trace_and_tags(listed) == (None, tags_of(9))

    for job in (node.get(f"/v1/jobs/{job_id}"), *lease(node, queue)):
        assert (job["id"], *trace_and_tags(job)) == (job_id, trace, tags_of(9))


def test_the_standard_headers_are_not_stored(node, queue):
    post(node, "/v1/jobs", {"type": "t", "queue": queue}, **TRACE)
    (job,) = lease(node, queue)
    assert "trace" not in job and job["tags"] == []


@pytest.mark.parametrize("first, second", [(TRACE, OTHER), (None, OTHER), (TRACE, None)])
def test_one_idempotency_key_with_two_traces_gives_one_job_with_the_first(node, queue, first, second):
    body = {"type": "t", "queue": queue}
    ids = [post(node, "/v1/jobs", body, trace, **{"Idempotency-Key": "once"})["id"] for trace in (first, second)]
    (job,) = lease(node, queue)
    assert (ids, job.get("trace")) == ([job["id"]] * 2, first)


@pytest.mark.parametrize("members, kept", [
    ({"debounce": {"key": "k", "for": "1h"}}, (OTHER, 2)), ({"unique": {"key": "k"}}, (TRACE, 1))],
    ids=["debounce", "unique"])
def test_a_debounced_or_unique_job_has_the_context_of_its_payload(node, queue, members, kept):
    job_id = enqueue(node, queue, TRACE, payload=1, **members)
    assert enqueue(node, queue, OTHER, payload=2, **members) == job_id
    job = node.get(f"/v1/jobs/{job_id}")
    assert (job["trace"], job["payload"]) == kept


BAD_HEADERS = {
    "empty": "", "no JSON": TRACE["traceparent"], "cut off": '{"a": "b"', "array": '["a"]', "text": '"a"',
    "no members": "{}",
    "null": "null", "number": '{"a": 1}', "nested": '{"a": {"b": "c"}}', "deep": '{"a":' + "[" * 900,
    "bad escape": '{"a": "\\x"}', "more after it": '{"a": "b"}, "id": "x"', "not ASCII": '{"a": "é"}',
    "tab": '{"a":\t"b"}', "1,001 bytes": json.dumps({"baggage": "x" * 986}),
    "8,000 bytes": json.dumps({"baggage": "x" * 7985}),
}


@pytest.mark.parametrize("header", BAD_HEADERS.values(), ids=BAD_HEADERS)
def test_a_bad_header_leaves_a_job_a_batch_and_children_untraced(node, queue, header):
    enqueue(node, queue, header)
    (parent,) = lease(node, queue)
    settle(node, parent, "children", header, name="spawn", jobs=[{"type": "child"}])
    post(node, "/v1/jobs/batch", {"jobs": [{"type": "t", "queue": queue}]}, header)

    jobs = [parent, *lease(node, queue)]
    assert list(map(trace_and_tags, jobs)) == [(None, []), (None, [f"parent:{parent['id']}"]), (None, [])]


def test_each_job_of_a_batch_is_traced_unless_it_has_ten_tags(node, queue):
    enqueue(node, queue, TRACE, tags=tags_of(10))
    jobs = [{"type": "t", "queue": queue, "tags": tags_of(count)} for count in (0, 9, 10)]
    post(node, "/v1/jobs/batch", {"jobs": jobs}, TRACE)
    assert list(map(trace_and_tags, lease(node, queue))) == [
        (None, tags_of(10)), (TRACE, []), (TRACE, tags_of(9)), (None, tags_of(10))]


def test_the_largest_batch_takes_the_largest_context(node, queue):
    results = post(node, "/v1/jobs/batch", {"jobs": [{"type": "t", "queue": queue}] * 1000}, LARGEST)["results"]
    assert [result["status"] for result in results] == [202] * 1000
    jobs = post(node, f"/v1/queues/{queue}/lease", {"max": 1000})["jobs"]
    assert jobs and all(job["trace"] == LARGEST for job in jobs)
    assert node.get(f"/v1/jobs/{results[-1]['id']}")["trace"] == LARGEST


def test_children_get_the_context_of_their_request_unless_they_have_nine_tags(node, queue):
    enqueue(node, queue, OTHER)
    (parent,) = lease(node, queue)
    children = [{"type": "child", "tags": tags_of(8), "onComplete": {"type": "next"}},
                {"type": "child", "tags": tags_of(9)}]
    settle(node, parent, "children", TRACE, name="spawn", jobs=children)

    children = lease(node, queue)
    last = f"parent:{parent['id']}"
    assert list(map(trace_and_tags, children)) == [(TRACE, [*tags_of(8), last]), (None, [*tags_of(9), last])]
    for child in children:
        settle(node, child)
    assert node.get(f"/v1/jobs/{parent['id']}")["children"]["completed"] == 2
    assert [(job["type"], job["trace"]) for job in lease(node, queue)] == [("next", TRACE)]


@pytest.mark.parametrize("tag_count, trace", [(8, TRACE), (9, None)])
@pytest.mark.parametrize("member, word, report", [
    ("onComplete", "complete", {}), ("onDead", "fail", {"retry": False, "error": {"message": "no"}})])
def test_a_follow_up_is_traced_unless_it_has_nine_tags(node, queue, member, word, report, tag_count, trace):
    job_id = enqueue(node, queue, TRACE, **{member: {"type": "next", "tags": tags_of(tag_count)}})
    assert PREFIX not in json.dumps(node.get(f"/v1/jobs/{job_id}"))
    (job,) = lease(node, queue)
    settle(node, job, word, **report)
    (follow_up,) = lease(node, queue)
    assert trace_and_tags(follow_up) == (trace, [*tags_of(tag_count), f"parent:{job_id}"])


def test_a_follow_up_that_leaves_no_room_is_accepted_untraced(node, queue):
    payload = "x" * (65_536 - 500)
    enqueue(node, queue, LARGEST, onComplete={"type": "next", "payload": payload})
    (job,) = lease(node, queue)
    settle(node, job)
    (follow_up,) = lease(node, queue)
    assert (follow_up.get("trace"), follow_up["payload"]["payload"]) == (None, payload)


@pytest.mark.parametrize("text", ["mine", '{"a": 1}', '{"a": "b"}, "id": "x"'])
@pytest.mark.parametrize("trace", [None, TRACE], ids=["untraced", "traced"])
def test_a_users_own_tag_with_the_prefix_stays_a_tag(node, queue, text, trace):
    job_id = enqueue(node, queue, trace, tags=[PREFIX + text])
    (listed,) = node.get(f"/v1/jobs?queue={queue}")["items"]
    assert listed["tags"] == [PREFIX + text]
    for job in (node.get(f"/v1/jobs/{job_id}"), *lease(node, queue)):
        assert (job["id"], *trace_and_tags(job)) == (job_id, trace, [PREFIX + text])


def test_a_users_own_tag_that_parses_counts_as_the_context(node, queue):
    job_id = enqueue(node, queue, None, tags=[PREFIX + json.dumps(HOSTILE), "mine"])
    (job,) = lease(node, queue)
    assert (job["id"], *trace_and_tags(job)) == (job_id, HOSTILE, ["mine"])


def test_a_qstash_message_forwards_only_the_trace_headers_that_it_names(node):
    headers = {"Upstash-Forward-Sentry-Trace": f"{TRACE_ID}-b7ad6b7169203331-1", "Upstash-Forward-Baggage": "a=b"}
    with Receiver() as receiver:
        post(node, f"/v2/publish/{receiver.url}/mail", {}, **headers, **OTHER)
        (call,) = wait_until(lambda: receiver.calls, "the message arrives")
    assert [call.headers.get(name) for name in ("sentry-trace", "baggage", "traceparent")] == [*headers.values(), None]


def test_a_schedule_gets_no_context(node, queue):
    body = {"cron": "0 3 1 1 *", "job": {"type": "t"}}
    path = f"/v1/queues/{queue}/schedules/yearly"
    assert send(node, "PUT", path, body, **{"Tribe-Trace": json.dumps(TRACE)}).status == 200
    post(node, f"{path}/run", {}, TRACE)
    (job,) = lease(node, queue)
    assert TRACE_ID not in json.dumps(job)


def test_a_push_has_the_context_in_its_body_alone(node):
    with Receiver() as receiver:
        queue = pushed(node, receiver.url)
        for trace in (HOSTILE, None):
            job_in(node, enqueue(node, queue, trace, tags=["mine"]), "completed")
    assert [trace_and_tags(call.json()) for call in receiver.calls] == [(HOSTILE, ["mine"]), (None, ["mine"])]
    assert not {"traceparent", "tribe-trace"} & receiver.calls[0].headers.keys()


def test_tribe_worker_sets_the_variable_only_for_a_traced_job(node, queue, tmp_path, monkeypatch):
    # A worker may itself have been started by a traced job.
    monkeypatch.setenv("TRIBE_JOB_TRACE", json.dumps(OTHER))
    traced, untraced = (enqueue(node, queue, trace) for trace in (HOSTILE, None))
    command = f'printf %s "$TRIBE_JOB_TRACE" > {tmp_path}/$TRIBE_JOB_ID'
    result = tribe(node, "worker", "--queue", queue, "--until-empty", "--exec", command)
    assert result.returncode == 0, result.stderr
    assert json.loads((tmp_path / traced).read_text()) == HOSTILE
    assert (tmp_path / untraced).read_text() == ""


@pytest.mark.parametrize("trace", [TRACE, {"sentry-trace": f"{TRACE_ID}-b7ad6b7169203331-1"}], ids=["W3C", "Sentry"])
def test_tribe_jobs_show_gives_the_id_of_the_trace(node, queue, trace):
    job_id = enqueue(node, queue, trace)
    text = tribe(node, "jobs", "show", job_id).stdout
    assert TRACE_ID in text.split() and PREFIX not in text
    assert json.loads(tribe(node, "jobs", "show", job_id, "--json").stdout)["trace"] == trace


def test_tribe_jobs_show_prints_no_control_characters_of_a_context(node, queue):
    job_id = enqueue(node, queue, {"traceparent": "00-" + "\x1b[31m" * 6 + "ab-b7ad6b7169203331-01"})
    result = tribe(node, "jobs", "show", job_id)
    assert result.returncode == 0 and job_id in result.stdout and "\x1b" not in result.stdout


def test_a_restore_keeps_the_contexts_of_a_job_and_its_follow_up(node, queue, tmp_path):
    job_id = enqueue(node, queue, LARGEST, tags=["mine"], onComplete={"type": "next"})
    succeed(node, "backup", tmp_path / "backup")
    with running(1) as cluster:
        restored = cluster["n1"]
        succeed(restored, "restore", tmp_path / "backup")
        (job,) = lease(restored, queue)
        assert (job["id"], *trace_and_tags(job)) == (job_id, LARGEST, ["mine"])
        settle(restored, job)
        assert [follow_up["trace"] for follow_up in lease(restored, queue)] == [LARGEST]


def test_the_imitated_node_traces_the_same_jobs_as_a_real_one(run):
    seen = run("""
        tribe.traceJobs({ context: () => trace, span: (_, work) => work({ set() {}, fail() {} }) })
        const tags = length => Array.from({ length }, (_, index) => `tag${index}`)
        const [seen, leaf] = [{}, (payload, count) => ({ type: 'a', payload, tags: tags(count) })]
        const followedBy = (name, count) => ({ onComplete: leaf(name, count) })

        await add('a', 'nine tags', { tags: tags(9), ...followedBy('follow-up with nine', 9) })
        await add('a', 'ten tags', { tags: tags(10), ...followedBy('follow-up with eight', 8) })
        await add('a', 'own tag', { tags: ['tribe:trace:mine'], trace: false })
        await add('a', 'full plan', { onComplete: { type: 'large', payload: 'x'.repeat(65_000) } })
        await add('a', 'parent')
        await work('a', async (payload, job) => {
          seen[payload.payload ?? payload] = [job.trace, job.tags.length]
          if (payload !== 'parent') return
          await job.step.spawn('children', [leaf('child with eight', 8), leaf('child with nine', 9)])
        })
        await work('large', (_, job) => { seen['large follow-up'] = [job.trace, job.tags.length] })
        tribe.traceJobs(undefined)
        return seen""", trace=LARGEST)
    assert seen == {
        "nine tags": [LARGEST, 9], "ten tags": [None, 10], "own tag": [None, 1], "parent": [LARGEST, 0],
        "follow-up with eight": [LARGEST, 9], "follow-up with nine": [None, 10],
        "child with eight": [LARGEST, 9], "child with nine": [None, 10],
        "full plan": [LARGEST, 0], "large follow-up": [None, 1]}


def test_one_trace_holds_a_whole_order_through_a_failover(queue):
    with pushing(3) as cluster, Application(*(node.url for node in cluster.nodes), TRIBE_SIGNING_KEY=KEY) as shop:
        url = shop.run("return Object.assign(kept, await (await import(file)).startShop(queue, 'mails')).url",
                       file=str(SHOP), queue=queue)
        configure(cluster["n1"], "mails", push={"url": url})
        job_id = shop.run("return (await kept.placeOrder()).id")
        job_in(cluster["n1"], job_id, "scheduled", 30)

        leader_of(cluster, job_id).kill()
        end_sleep = "return tribe.retryJob(id, { force: true }).catch(() => false)"
        wait_until(lambda: shop.run(end_sleep, id=job_id), "a new leader", 60)
        wait_until(lambda: shop.run("""
            const { spans, ended } = kept.tracer
            return ended.length === spans.length
              && ['process pack', 'process mail'].every(name => spans.some(span => span.name === name))"""),
                   "all jobs have run, and all spans have ended", 90)
        outline, spans = shop.run("return [kept.tracer.outline(), kept.tracer.spans]")

    # A failover may repeat a run, but no saved step.
    assert set(outline) == {
        "request", "request > send order",
        "send order > process order: declined", "process order > step charge: declined",
        "send order > process order", "process order > step charge", "process order > process pack",
        "send order > process thank", "process thank > send mail", "send mail > process mail"}
    assert outline.count("send order > process order") >= 2 and outline.count("process order > step charge") == 1
    assert len({span["traceId"] for span in spans}) == 1


def test_a_batch_may_have_a_trace_for_each_job(node, queue):
    jobs = [{"type": "t", "queue": queue}] * 3
    post(node, "/v1/jobs/batch", {"jobs": jobs, "traces": [json.dumps(OTHER), "", "[]"]}, TRACE)
    assert [job["trace"] for job in lease(node, queue)] == [OTHER, TRACE, TRACE]
    assert send(node, "POST", "/v1/jobs/batch", {"jobs": jobs, "traces": [""]}).status == 422
