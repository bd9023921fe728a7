"""The outbox of the TypeScript client, with PostgreSQL, node-pg and a node."""
import hashlib
import json
import re
import time
from datetime import datetime

import pytest
import tokens
from application import JavaScriptError
from cluster_node import ClusterNode
from http_client import Connection
from servers import REPOSITORY, Tribe
from typescript_outbox import *
from typescript_outbox import GUIDE, jobs_of, payloads_of
from waiting import wait_until

pytestmark = pytest.mark.full

TRACER = REPOSITORY / "clients/typescript/test/recording-tracer.js"
NOTHING_LEFT = {"waiting": 0, "parked": 0}
# The node of these tests refuses this payload, which the client lets through.
TOO_LARGE = "'x'.repeat(400_000)"


def gauges_of(node: Tribe) -> dict[str, float]:
    with Connection(node.port) as client:
        lines = client.request("GET", "/metrics").body.decode().splitlines()
    own = [line for line in lines if line.startswith("tribe_app_gauge{") and 'database="postgres"' in line]
    return {re.search(r'metric="outbox_(\w+)"', line)[1]: float(line.split()[-1]) for line in own}


def short_hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]


def seconds_of(text: str) -> float:
    return datetime.fromisoformat(text).timestamp()


def test_the_code_of_the_guide_books_with_its_job(app, database):
    database.execute("CREATE TABLE bookings (email text UNIQUE)")
    book, scheduling = re.findall(r"```js\n(.*?)```", GUIDE, re.DOTALL)[:2]
    app.run(f"""
        const {{ createOutbox, schedule, receive }} = tribe
        {book}
        await book('ada@example.com')
        await book('ada@example.com').catch(() => {{}})
        await {scheduling}
        await tribe.unschedule('outbox')""")
    wait_until(lambda: not database.rows(), "the row is sent")
    assert [job["payload"] for job in jobs_of(app, "default") if job["type"] == "booking"] == [
        {"email": "ada@example.com"}]


def test_a_row_has_the_form_that_both_clients_share(app, database):
    before = time.time()
    app.run("""
        await commit({ to: 'Zoë' }, { idempotencyKey: ' thé ', tags: ['a'], delay: '1h', expiresIn: '1m' })
        await commit(1n, { replace: 'é'.repeat(60), queue: undefined })
        await commit(null, { debounce: { key: 'k', for: '10s' }, expiresIn: '1m' })""")
    keyed, replacing, debounced = database.rows()
    job = json.loads(keyed["body"])
    assert (keyed["key"], keyed["line"], keyed["trace"], keyed["error"]) == ("th%C3%A9", None, None, None)
    assert job.keys() == {"type", "payload", "queue", "tags", "runAt", "startBy"}
    assert job["tags"] == ["a", f"outbox:{short_hash('th%C3%A9')}"]
    assert before - 1 < seconds_of(job["runAt"]) - 3600 < time.time()
    assert seconds_of(job["startBy"]) - seconds_of(job["runAt"]) == pytest.approx(60)

    assert replacing["line"] == short_hash("default\nmail\n" + "é" * 60)
    assert json.loads(replacing["body"])["tags"] == ["tribe:typed", f"outbox:{short_hash(replacing['key'])}"]
    assert debounced["line"] == short_hash(f"{database.name}\nmail\nk")
    assert json.loads(debounced["body"]).keys() & {"expiresIn", "startBy"} == {"expiresIn"}


def test_a_rollback_leaves_no_job_and_neither_does_a_savepoint(app):
    assert app.run("""
        await transact(async add => { await add('rolled back'); throw new Error('declined') }).catch(() => {})
        await transact(async (add, client) => {
          await add('before')
          await client.query('SAVEPOINT attempt')
          await add('undone')
          await client.query('ROLLBACK TO attempt')
          await add('after')
          kept.early = await drain()
        })
        return [kept.early.sent, await drain()]""") == [0, {"sent": 2} | NOTHING_LEFT]
    assert payloads_of(app) == ["before", "after"]


def test_a_row_that_commits_after_a_later_one_is_sent(app):
    app.run("""
        await transact(async add => {
          await add('slow')
          await commit('quick')
          await drain()
        })
        await drain()""")
    assert payloads_of(app) == ["quick", "slow"]


def test_a_missing_table_names_migrate_and_nothing_commits(app, database):
    database.execute("DROP TABLE tribe_outbox; CREATE TABLE sales (id int)")
    with pytest.raises(JavaScriptError, match="migrate") as raised:
        app.run("""
            await transact(async (add, client) => {
              await client.query('INSERT INTO sales VALUES (1)')
              await add(1)
            })""")
    assert raised.value.code == "no_outbox_table"
    assert database.execute("SELECT * FROM sales") == []
    assert app.run("return [await outbox.flush(), await drain()]") == [{"sent": 0}] * 2
    assert "migrate" in app.warnings()


def test_a_job_that_a_node_would_refuse_rolls_its_transaction_back(app, database):
    codes = app.run("""
        const tags = count => Array.from({ length: count }, (_, number) => `${number}`)
        const nested = levels => levels ? [nested(levels - 1)] : 1
        const wrong = [
          [1, { priority: 10 }], [1, { prioritee: 1 }], [1, { delay: 1, runAt: new Date() }], [1, { queue: '' }],
          [1, { sequence: 'é'.repeat(129) }], [1, { sequence: { key: 'a', onDead: 'stop' } }],
          [1, { expiresIn: '366d' }], [1, { replace: 'a', unique: 'a' }], [1, { tags: tags(10) }],
          [1, { tags: tags(9), replace: 'a' }], [1, { idempotencyKey: 'é'.repeat(100) }], [1, { delay: 'soon' }],
          [1, { sequence: 'a', replace: 'a' }],
          [1, { idempotencyKey: `${{}}` }], [Promise.resolve()], [nested(64)], ['x'.repeat(1 << 20)]]
        const codes = []
        for (const job of wrong) {
          await transact(async add => { await add('good'); await add(...job) }).catch(error => codes.push(error.code))
        }
        await commit(nested(63), { tags: tags(9) })
        await commit('a cut \\ud83d and a zero \\0')
        return codes""")
    assert codes == ["invalid_body"] * 8 + ["invalid_option"] * 8 + ["payload_too_large"]
    assert app.run("return drain()") == {"sent": 2} | NOTHING_LEFT


def test_a_relay_sends_the_rows_of_a_killed_process_once_tribe_is_back(start_app, database):
    node = ClusterNode()
    web = start_app(node.http_port)
    assert web.run("await commitMany(20); return [await outbox.flush(), await drain()]") == [
        {"sent": 0}, {"sent": 0, "waiting": 20, "parked": 0}]
    assert "jobs wait in the outbox" in web.warnings()
    web.process.kill()

    worker = start_app(node.http_port)
    worker.run("kept.relay = outbox.relay()")
    wait_until(lambda: "jobs wait" in worker.warnings(), "the relay has tried")
    with node:
        wait_until(lambda: not database.rows(), "all rows are sent", 30)
        assert payloads_of(worker) == list(range(20))


def test_neither_a_flush_nor_a_stop_waits_for_a_silent_node(app, node, database):
    with node.stalled(0):
        # Had either waited, the request would have timed out, with a warning.
        assert app.run("await commit(1); return outbox.flush()") == {"sent": 0}
        app.run("""
            const relay = tribe.createOutbox({ query: (sql, values) => pool.query(sql, values) }).relay()
            await new Promise(resolve => { kept.answer = () => resolve() })
            await relay.stop()""")
        assert app.warnings() == ""
    wait_until(lambda: not database.rows(), "the flush has gone on in the background")
    assert payloads_of(app) == [1]


def test_relays_that_are_killed_or_run_together_add_each_job_once(app, start_app, node, database):
    app.run("await commitMany(500)")
    for _ in range(2):
        doomed = start_app(node.port)
        doomed.run("""
            await new Promise(resolve => {
              kept.before = verb => verb === 'DELETE' && new Promise(() => resolve())
              outbox.relay()
            })""")
        doomed.process.kill()
    assert (len(database.rows()), len(jobs_of(app))) == (500, 100)

    for relay in [app, start_app(node.port)]:
        relay.run("outbox.relay()")
    wait_until(lambda: not database.rows(), "all rows are sent", 30)
    assert payloads_of(app) == list(range(500))


def test_a_row_is_the_same_job_alone_and_in_a_batch(app, database):
    app.run("""
        await commit({ b: 'Zoë', 2: 1.50 })
        kept.before = verb => { if (verb === 'DELETE') throw new Error('the database is gone') }
        await drain()
        kept.before = undefined
        await commit('second')
        await drain()""")
    assert app.run("return kept.requests.map(request => request.path)") == ["/v1/jobs", "/v1/jobs/batch"]
    assert (len(jobs_of(app)), database.rows()) == (2, [])
    assert "differs" not in app.warnings()


def test_an_old_replace_row_never_wins(app, start_app, node):
    app.run("await commitMany(4, { replace: 'cart', delay: '1h' })")
    slow = start_app(node.port)
    slow.run("""
        await new Promise(resolve => {
          kept.answer = () => new Promise(go => { kept.go = go; resolve() })
          kept.drained = drain()
        })""")
    assert app.run("return drain()") == {"sent": 4} | NOTHING_LEFT
    assert slow.run("kept.answer = undefined; kept.go(); return kept.drained") == {"sent": 0} | NOTHING_LEFT
    assert payloads_of(app) == [3]


def test_a_deadline_does_not_start_again_at_the_relay(app, database):
    app.run("await commit('late', { expiresIn: '50ms' }); await commit('in time', { expiresIn: '1h' })")
    late, in_time = (seconds_of(json.loads(row["body"])["startBy"]) for row in database.rows())
    wait_until(lambda: time.time() > late, "the deadline has passed")
    app.run("await drain()")
    (job,) = app.run("""
        const jobs = []
        await tribe.processQueue('mail', async (_, { id }) => jobs.push(await tribe.getJob(id)), { queue })
        return jobs""")
    assert job["payload"] == "in time"
    assert seconds_of(job["startBy"]) == pytest.approx(in_time, abs=5)
    wait_until(lambda: jobs_of(app)[0].get("expired"), "the late job has expired")
    assert "beyond its expiresIn" in app.warnings()


def test_a_refused_row_is_parked_and_others_go_on(app, node, database):
    app.run(f"await commit(1); await commit({TOO_LARGE}); await commitMany(3)")
    database.execute("""UPDATE tribe_outbox SET body = '{"type":' WHERE seq = 4""")
    assert app.run("return drain()") == {"sent": 3, "waiting": 0, "parked": 2}
    assert [row["error"][:3] for row in database.rows()] == ["413", "400"]
    assert payloads_of(app) == [1, 0, 2]
    assert "parked row 2" in app.warnings()
    assert gauges_of(node) == {"waiting": 0, "oldest_seconds": 0, "parked": 2}
    assert app.run("kept.requests = []; await drain(); return kept.requests") == []


def test_a_newer_row_of_its_line_supersedes_a_parked_one(app, database):
    assert app.run(f"""
        for (const replace of ['cart', 'other']) await commit({TOO_LARGE}, {{ replace }})
        await commit('newer', {{ replace: 'cart' }})
        return drain()""") == {"sent": 1, "waiting": 0, "parked": 1}
    assert ([row["seq"] for row in database.rows()], payloads_of(app)) == ([2], ["newer"])


def test_a_parked_row_blocks_its_sequence_until_it_is_mended(app, database):
    assert app.run(f"""
        for (const payload of [1, {TOO_LARGE}, 3]) await commit(payload, {{ sequence: 'é' }})
        await commit('other', {{ sequence: {{ key: 'b', onDead: 'block' }} }})
        return drain()""") == {"sent": 2, "waiting": 1, "parked": 1}
    assert [row["line"] for row in database.rows()] == ["s" + short_hash(f"{database.name}\n\né")[:31]] * 2

    database.execute("UPDATE tribe_outbox SET error = NULL, body = regexp_replace(body, 'x{9,}', '2') WHERE seq = 2")
    assert app.run("return drain()") == {"sent": 2} | NOTHING_LEFT
    assert payloads_of(app) == [1, "other", "2", 3]


def test_no_row_of_a_sequence_supersedes_a_parked_one(app):
    assert app.run("""
        await commit(1, { sequence: 'a' })
        // An earlier row commits late, and another relay parks it while this one is sending.
        kept.before = verb => verb === 'DELETE' && pool.query(`
          INSERT INTO tribe_outbox (seq, key, line, body, created_at, error) OVERRIDING SYSTEM VALUE
          SELECT 0, 'late', line, body, now(), '413' FROM tribe_outbox`)
        return drain()""") == {"sent": 1, "waiting": 0, "parked": 1}


def test_a_key_that_has_its_job_adds_no_other(app):
    assert app.run("""
        for (const payload of [1, 1, 2]) await commit(payload, { idempotencyKey: 'sale' })
        const together = await drain()
        await commit(3, { idempotencyKey: 'sale' })
        return [together, await drain()]""") == [{"sent": 2} | NOTHING_LEFT, {"sent": 0} | NOTHING_LEFT]
    assert payloads_of(app) == [1]
    assert "already belongs to a job" in app.warnings()


def test_a_forbidden_queue_blocks_no_other(start_app, start_node, database, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry("shop", queues=["shop_*"])]))
    stranger = start_app(node.port, TRIBE_TOKEN="wrong")
    assert stranger.run("""
        await commitMany(150, { queue: 'forbidden' })
        await commitMany(2)
        return [await drain(), kept.requests.length]""") == [{"sent": 0, "waiting": 152, "parked": 0}, 1]

    app = start_app(node.port, TRIBE_TOKEN=tokens.text("shop"))
    assert app.run("return [await drain(), kept.requests.length]") == [{"sent": 2, "waiting": 150, "parked": 0}, 3]
    assert payloads_of(app) == [0, 1]
    assert "403" in app.warnings()


def test_rows_wait_after_any_answer_that_is_no_verdict(app):
    assert app.run("""
        await commitMany(2)
        const tries = []
        for (const status of [200, 404, 409, 429, 500, 503]) {
          kept.requests = []
          kept.answer = () => Response.json({}, { status })
          tries.push([(await drain()).waiting, kept.requests.length])
        }
        kept.answer = ({ path }) => path.endsWith('batch') ? Response.json(
          { results: [{ id: '1' }, { status: 503, problem: { code: 'storage_full' } }] }, { status: 503 }) : undefined
        return [tries, await drain()]""") == [
            [[2, 1], [2, 2], [2, 2], [2, 1], [2, 1], [2, 1]], {"sent": 1, "waiting": 1, "parked": 0}]


def test_a_sequence_that_waits_for_the_finish_holds_up_no_other_job(app):
    assert app.run("""
        await commit('in turn', { sequence: 'k' })
        await commit('plain')
        kept.answer = ({ body }) =>
          body?.includes('"sequence"') ? Response.json({ code: 'upgrade_pending' }, { status: 503 }) : undefined
        return drain()""") == {"sent": 1, "waiting": 1, "parked": 0}
    assert payloads_of(app) == ["plain"]


def test_a_locked_row_is_neither_awaited_nor_sent_again_and_again(app, database):
    app.run("await commitMany(2, { replace: 'locked', delay: '1h' }); await commitMany(3, { replace: 'free' })")
    with database.connect() as python_relay:
        python_relay.execute("SELECT FROM tribe_outbox WHERE seq = 1 FOR UPDATE")
        assert app.run("return [await drain(), kept.requests.length]") == [{"sent": 4, "waiting": 1, "parked": 0}, 3]
    assert app.run("return drain()") == {"sent": 1} | NOTHING_LEFT
    assert payloads_of(app) == [1, 2]


def test_requests_have_a_hundred_rows_or_256_kib(app):
    assert app.run("""
        await commitMany(101)
        for (const size of [100_000, 100_000, 100_000, 280_000, 1]) await commit('x'.repeat(size))
        await drain()
        return kept.requests.map(({ body }) => JSON.parse(body).jobs?.length ?? 1)""") == [100, 3, 1, 1, 1]


def test_flushes_share_a_sweep_that_has_seen_their_rows(app):
    assert app.run("""
        await commit('first')
        const flushes = []
        const go = await new Promise(resolve => {
          kept.answer = () => new Promise(resolve)
          flushes.push(drain())
        })
        kept.answer = undefined
        for (let number = 0; number < 20; number++) {
          await commit(number)
          flushes.push(number ? outbox.flush() : drain())
        }
        go()
        await Promise.all(flushes)
        return kept.requests.length""") == 2
    assert payloads_of(app) == ["first", *range(20)]


def test_a_relay_outlasts_its_database_and_idles_with_one_query(app, node):
    app.run("""
        await commit(1, { queue: 'stuck' })
        await pool.query("UPDATE tribe_outbox SET created_at = now() - interval '5 minutes'")
        kept.answer = ({ path }) => path === '/v1/jobs' ? Response.json({}, { status: 503 }) : undefined
        kept.before = () => {
          kept.before = undefined
          throw new Error('the database is gone')
        }
        kept.relay = outbox.relay()""")
    wait_until(lambda: gauges_of(node).get("oldest_seconds", 0) >= 300, "the relay reports the old row")
    assert gauges_of(node).items() >= {"waiting": 1, "parked": 0}.items()
    assert "the database is gone" in app.warnings()

    app.run("kept.answer = undefined")
    wait_until(lambda: not any(gauges_of(node).values()), "the outbox is sound")
    first, second = app.run("""
        const times = []
        await new Promise(resolve => { kept.before = () => times.push(performance.now()) === 2 && resolve() })
        await kept.relay.stop()
        await pool.end()
        return times""")
    assert second - first > 1900
    assert app.end() == ""


def test_a_driver_may_give_bare_rows_and_gets_only_text(app):
    assert app.run("""
        const kinds = new Set()
        async function query(sql, values) {
          const { rows, fields } = await pool.query(sql, values)
          for (const value of values) kinds.add(value === null ? 'null' : typeof value)
          for (const field of fields) kinds.add(field.dataTypeID === 25 ? 'string' : field.name)
          return rows
        }
        const roomy = tribe.createTribe().createOutbox({ query, payloadMax: 2 << 20 })
        for (const payload of [1, 'x'.repeat(1 << 20)]) await roomy.enqueue(query, 'mail', payload, { queue })
        return [await roomy.flush({ time: '30s' }), [...kinds].sort()]""") == [
            {"sent": 1, "waiting": 0, "parked": 1}, ["null", "string"]]


@pytest.mark.parametrize("is_imitated", [False, True])
def test_each_job_keeps_the_trace_of_its_insert(app, is_imitated):
    wanted, found = app.run("""
        if (imitated) tribe.useTestTribe()
        const tracer = (await import(module)).recordingTracer()
        tribe.traceJobs(tracer)
        const add = (payload, options) => tracer.inRequest(() => commit(payload, options))
        await add(0)
        await drain()
        await add(1)
        await add(2)
        await add(3, { trace: false })
        await tracer.inRequest(drain)

        const found = []
        for await (const { id, payload } of tribe.listJobs({ queue })) {
          found[payload] = (await tribe.getJob(id)).trace?.traceparent.split('-')[2]
        }
        return [tracer.spans.filter(span => span.name === 'send mail').map(span => span.id), found]""",
        imitated=is_imitated, module=str(TRACER))
    assert found == [*wanted[:3], None]


@pytest.mark.parametrize("is_imitated", [False, True])
def test_a_late_row_still_replaces_the_older_job(app, database, is_imitated):
    app.run("""
        if (imitated) tribe.useTestTribe()
        await commit('old', { replace: 'code' })
        await commit('late', { replace: 'code', expiresIn: '1ms' })""", imitated=is_imitated)
    deadline = seconds_of(json.loads(database.rows()[1]["body"])["startBy"])
    wait_until(lambda: time.time() > deadline, "the deadline has passed")
    assert app.run("return [await drain(), await tribe.processQueue('mail', () => {}, { queue })]") == [
        {"sent": 2} | NOTHING_LEFT, {"done": 0, "failed": 0}]


def test_the_imitation_counts_delays_and_deadlines_by_its_own_clock(start_app):
    assert start_app().run("""
        const test = tribe.useTestTribe()
        test.advance('3d')
        await commit('delayed', { delay: '1h', expiresIn: '1h' })
        await commit('late', { expiresIn: '1m' })
        test.advance('2m')
        const { sent } = await outbox.flush()
        const run = async () => (await test.drain({ mail() {} })).completed.map(job => job.payload)
        const early = await run()
        test.advance('1h')
        return [sent, early, await run(), test.jobs]""") == [2, [], ["delayed"], []]
