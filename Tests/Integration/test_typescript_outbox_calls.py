"""The TypeScript outbox's calls, adapters and costs, and the rows that it shares with the Python client."""
import pytest
import tokens
import tribe_sdk as tribe
from outbox_contract import Queue, outage
from python_client import fresh_client  # noqa: F401
from sqlalchemy import MetaData, create_engine
from sqlalchemy.orm import Session
from tribe_sdk import sqlalchemy as on_commit
from typescript_outbox import *
from typescript_outbox import jobs_of, payloads_of
from waiting import wait_until

pytestmark = pytest.mark.full

NOTHING_LEFT = {"waiting": 0, "parked": 0}
CANCEL = "transact((add, client, query) => outbox.cancel(query, { queue, tag: 't' }))"


def states_of(app):
    return {job["payload"]: job["state"] for job in jobs_of(app)}


@pytest.mark.parametrize("is_imitated", [False, True])
def test_a_call_reaches_the_earlier_jobs_if_and_only_if_it_commits(app, is_imitated):
    assert app.run("""
        if (imitated) tribe.useTestTribe()
        const keys = ['key', 'tagged', 'rolled back'].map(name => `${queue} é/${name}`)
        for (const key of keys) await tribe.set(key, 1, { tags: [key] })
        await commit('older', { tags: ['t'] })
        await commit('notified', { tags: ['u'] })
        await transact(async (add, client, query) => {
          await outbox.cancel(query, { queue, tag: 'u' })
          await outbox.invalidate(query, { key: keys[2] })
          throw new Error('declined')
        }).catch(() => {})
        await transact(async (add, client, query) => {
          await outbox.notify(query, { queue, tag: 'u' }, 'paid', 7n)
          await outbox.cancel(query, { queue, tag: 't' })
          await outbox.enqueue(query, tribe.defineJob('other', { queue }).prepare('newer', { tags: ['t'] }))
          await outbox.invalidate(query, { key: keys[0] })
          await outbox.invalidate(query, { tag: keys[1] })
        })
        const flushed = await drain()
        const heard = []
        await tribe.processQueue('mail', async (_, { step }) => {
          heard.push(typeof (await step.waitFor('paid', '1h')).data)
        }, { queue })
        return [flushed, heard, await Promise.all(keys.map(key => tribe.get(key)))]""", imitated=is_imitated) == [
            {"sent": 7} | NOTHING_LEFT, ["bigint"], [None, None, 1]]
    assert states_of(app) == {"older": "cancelled", "notified": "completed", "newer": "ready"}


def test_a_load_that_began_before_an_invalidation_is_not_joined_after_it(app):
    assert app.run("""
        let finish, hasBegun
        const begun = new Promise(resolve => { hasBegun = resolve }), times = { ttl: '1m' }
        const early = tribe.cacheWithRefresh(queue, () => new Promise(resolve => hasBegun(finish = resolve)), times)
        await begun
        await transact((add, client, query) => outbox.invalidate(query, { key: queue }))
        await drain()
        const late = tribe.cacheWithRefresh(queue, async () => 'new', times)
        finish('old')
        return Promise.all([early, late])""") == ["old", "new"]


def test_a_call_that_a_node_would_refuse_throws(app, database):
    assert app.run("""
        const query = (sql, values) => pool.query(sql, values), jobs = { queue, tag: 't' }
        const wrong = await Promise.allSettled([
          outbox.cancel(jobs), outbox.cancel(query, { tag: 't' }), outbox.cancel(query, { ...jobs, children: false }),
          outbox.cancel(query, { queue, tag: `${{}}` }), outbox.notify(query, jobs, ''),
          outbox.notify(query, jobs, 'paid', 'x'.repeat(65_535)), outbox.invalidate(query, {}),
          outbox.invalidate(query, { key: 'k', tag: 't' }), outbox.invalidate(query, { tag: 't'.repeat(257) }),
          outbox.enqueue(query, { type: 'mail' }, { delay: '1h' })])
        return wrong.map(result => result.reason?.code)""") == ["invalid_option"] * 10
    assert database.rows() == []


def test_a_repeated_call_touches_no_newer_job(app):
    assert app.run(f"""
        await {CANCEL}
        kept.before = verb => {{ if (verb === 'DELETE') throw new Error('the database is gone') }}
        await drain()
        kept.before = undefined
        await tribe.enqueue('mail', 'newer', {{ queue, tags: ['t'] }})
        return drain()""") == {"sent": 1} | NOTHING_LEFT
    assert states_of(app) == {"newer": "ready"}
    assert "has found no unfinished job" in app.warnings()


def test_a_job_is_not_kept_out_by_one_that_was_cancelled_before_it(app):
    assert app.run("""
        await transact(async (add, client, query) => {
          for (const tag of ['ada', 'bob']) {
            await add(tag, { unique: 'export', tags: [tag] })
            await outbox.cancel(query, { queue, tag })
          }
          await add('last', { unique: 'export' })
        })
        return drain()""") == {"sent": 5} | NOTHING_LEFT
    assert states_of(app) == {"ada": "cancelled", "bob": "cancelled", "last": "ready"}


def test_a_tag_that_begins_like_the_outboxs_own_keeps_its_order(app):
    assert app.run("""
        await transact(async (add, client, query) => {
          await outbox.cancel(query, { queue, tag: 'outbox:7' })
          await add('newer', { tags: ['outbox:7'] })
        })
        return drain()""") == {"sent": 2} | NOTHING_LEFT
    assert states_of(app) == {"newer": "ready"}


def test_a_parked_row_holds_up_only_the_rows_of_its_tag(app, database):
    assert app.run(f"""
        await commit('held', {{ tags: ['t'] }})
        await pool.query("UPDATE tribe_outbox SET error = '422'")
        await commitMany(200, {{ queue: `${{queue}}-other`, tags: ['t'] }})
        await {CANCEL}
        await commitMany(200, {{ queue: `${{queue}}-other`, tags: ['t'] }})
        await commit('newer', {{ tags: ['u', 't'] }})
        await commit('free', {{ tags: ['u'] }})
        return drain()""") == {"sent": 401, "waiting": 2, "parked": 1}
    database.execute("UPDATE tribe_outbox SET error = NULL")
    app.run("await drain()")
    assert states_of(app) == {"free": "ready", "held": "cancelled", "newer": "ready"}


def test_a_transaction_that_commits_between_two_pages_keeps_its_order(app):
    assert app.run("""
        let drained, go
        await tribe.enqueue('mail', 'older', { queue, tags: ['t'] })
        await transact(async (add, client, query) => {
          await outbox.cancel(query, { queue, tag: 't' })
          await commitMany(100, { queue: `${queue}-other` })
          await add('newer', { tags: ['t'] })
          await commit('highest', { queue: `${queue}-other` })
          go = await new Promise(resolve => {
            kept.before = verb => verb === 'DELETE' && new Promise(resolve)
            drained = drain()
          })
        })
        kept.before = undefined
        go()
        return drained""") == {"sent": 103} | NOTHING_LEFT
    assert states_of(app) == {"older": "cancelled", "newer": "ready"}


def test_a_call_waits_for_the_finish_and_stays_until_its_families_are_cancelled(app):
    assert app.run(f"""
        await {CANCEL}
        await commit('newer', {{ tags: ['t'] }})
        const waiting = []
        for (const answers of [
          [[503, {{ code: 'upgrade_pending' }}]],
          [[200, {{ jobs: 1, next: 'c' }}], [200, {{ jobs: 1, next: null, parents: ['a'] }}], [503, {{}}]],
        ]) {{
          await commit('free', {{ tags: ['u'] }})
          kept.answer = ({{ path }}) =>
            path.endsWith('/cancel') ? Response.json(answers[0][1], {{ status: answers.shift()[0] }}) : undefined
          waiting.push([(await drain()).waiting, answers.length])
        }}
        kept.answer = undefined
        return [waiting, await drain()]""") == [[[2, 0]] * 2, {"sent": 2} | NOTHING_LEFT]


def test_an_invalidation_that_fails_holds_up_no_job_and_one_without_the_role_is_parked(start_app, start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry("shop", ["jobs"])]))
    app = start_app(node.port, TRIBE_TOKEN=tokens.text("shop"))
    assert app.run("""
        await transact((add, client, query) => outbox.invalidate(query, { key: 'k' }))
        await commitMany(150, { queue: 'default' })
        kept.answer = ({ path }) => path.startsWith('/v1/cache') ? Response.json({}, { status: 503 }) : undefined
        const first = await drain()
        kept.answer = undefined
        return [first, await drain()]""") == [
            {"sent": 150, "waiting": 1, "parked": 0}, {"sent": 0, "waiting": 0, "parked": 1}]
    assert "the role 'write'" in app.warnings()


@pytest.mark.parametrize("sender", ["python", "typescript"])
def test_each_client_sends_the_rows_of_both_in_their_order(app, database, node, sender):
    tribe.configure(url=f"http://127.0.0.1:{node.port}")
    queue = Queue()
    queue.name = database.name
    engine = create_engine(database.address.replace("postgresql", "postgresql+psycopg", 1))
    outbox = on_commit.Outbox(MetaData(), engine)
    data = {"z": 1.0, "a": "😀"}
    tribe.set(queue.name, 1)

    app.run("await commit('from typescript', { tags: ['t'] })")
    with outage(), Session(engine) as session, session.begin():
        on_commit.notify_on_commit(session, "t", "paid", data, queue=queue.name)
        on_commit.cancel_on_commit(session, "t", queue=queue.name)
        on_commit.enqueue_on_commit(session, queue.job("from python", tags=["t"]))
    app.run(f"""
        await transact(async (add, client, query) => {{
          await outbox.notify(query, {{ queue, tag: 't' }}, 'shipped', 2)
          await outbox.invalidate(query, {{ key: queue }})
        }})
        await {CANCEL}
        await commit('newest', {{ tags: ['t'] }})""")
    assert len({row["line"] for row in database.rows() if row["line"]}) == 1

    assert (outbox.flush() if sender == "python" else app.run("return drain()")["sent"]) == 8
    engine.dispose()
    assert queue.states() == {"from typescript": "cancelled", "from python": "cancelled", "newest": "ready"}
    assert repr(queue.notifications()) == repr({"from typescript": [data], "from python": [2], "newest": []})
    assert tribe.get(queue.name) is None


def test_adapters_for_typeorm_and_drizzle_work_and_another_form_is_refused(app):
    """npm's packages are stood in for: TypeORM's pair of rows and count, and Drizzle's template."""
    assert app.run("""
        async function typeorm(sql, values) {
          const { command, rows, rowCount } = await pool.query(sql, values)
          return ['DELETE', 'UPDATE'].includes(command) ? [rows, rowCount] : rows
        }
        const sql = (strings, ...values) =>
          ({ values, text: strings.reduce((text, part, at) => `${text}$${at}${part}`) })
        const drizzle = tribe.drizzleQuery({ execute: statement => pool.query(statement) }, sql)
        const pairs = async (sql, values) => [(await pool.query(sql, values)).rows, 1]
        const flushed = []
        for (const query of [typeorm, drizzle, pairs]) {
          const own = tribe.createOutbox({ query })
          for (const payload of ['$1', 'x'.repeat(400_000)]) await own.enqueue(query, 'mail', payload, { queue })
          for (const payload of [2, 3]) await own.enqueue(query, 'mail', payload, { queue, sequence: 'k' })
          flushed.push(await own.flush({ time: '30s' }))
        }
        return flushed""") == [
            {"sent": 3, "waiting": 0, "parked": 1}, {"sent": 3, "waiting": 0, "parked": 2}, {"sent": 0}]
    assert payloads_of(app) == ["$1", 2, 3] * 2
    assert "must give the rows as objects" in app.warnings()


@pytest.mark.parametrize("line", ["'s1'", "md5(n::text)"], ids=["sequence", "keyed"])
def test_a_backlog_is_read_by_its_indexes_also_with_prepared_statements(app, line):
    """The plans come from a table that was analysed while it was empty."""
    read = app.run("""
        const client = await pool.connect(), names = new Map()
        const query = (text, values) =>
          client.query({ name: names.get(text) ?? names.set(text, `s${names.size}`).get(text), text, values })
        const own = tribe.createOutbox({ query })
        await client.query(`INSERT INTO tribe_outbox (key, line, body, created_at)
          SELECT n, 's1', '', now() FROM generate_series(1, 50) n; ANALYZE tribe_outbox; DELETE FROM tribe_outbox`)
        kept.answer = ({ path, body }) => !path.startsWith('/v1/jobs') ? undefined
          : Response.json({ id: '1', results: JSON.parse(body).jobs?.map(() => ({ id: '1' })) })
        for (let sale = 0; sale < 12; sale++) {
          await own.enqueue(query, 'mail', 'x'.repeat(20_000))  // Too large for the query of a small table.
          await own.flush({ time: '30s' })
          if (!sale) await client.query('ANALYZE tribe_outbox')
        }
        await client.query(`BEGIN; INSERT INTO tribe_outbox (key, line, body, created_at)
          SELECT n, ${line}, '{}', now() FROM generate_series(1, 3000) n`)
        const count = async () => Number((await client.query(`SELECT seq_tup_read + idx_tup_fetch AS read
          FROM pg_stat_xact_user_tables WHERE relid = 'tribe_outbox'::regclass`)).rows[0].read)
        const before = await count()
        const { sent } = await own.flush({ time: '60s' })
        const read = await count() - before
        client.release(true)
        return [sent, read]""", line=line)
    assert read[0] == 3000 and read[1] < 10 * 3000


def test_a_parked_row_of_an_earlier_page_is_superseded_or_holds_up_its_sequence(app, database):
    assert app.run("""
        for (const options of [{ replace: 'k' }, { sequence: 'k' }]) await commit('refused', options)
        await pool.query("UPDATE tribe_outbox SET error = '422'")
        await commitMany(100)
        for (const options of [{ replace: 'k' }, { sequence: 'k' }]) await commit('newer', options)
        return drain()""") == {"sent": 101, "waiting": 1, "parked": 1}
    assert [row["line"][0] for row in database.rows()] == ["s", "s"]


def test_the_flush_of_a_commit_reaches_its_row_without_reading_a_whole_backlog_that_is_stuck(app, database):
    database.execute("""
        INSERT INTO tribe_outbox (key, body, created_at, error)
        SELECT n, '{}', now(), '422' FROM generate_series(1, 2000) n""")
    app.run("await commit('new'); await outbox.flush()")
    wait_until(lambda: len(database.rows()) == 2000, "the row is sent")
    assert app.run("return kept.statements").index("DELETE") == 5


def test_a_relay_makes_no_traces(app):
    assert app.run("""
        const storage = new (await import('node:async_hooks')).AsyncLocalStorage()
        globalThis[Symbol.for('opentelemetry.js.api.1')] = { context: {
          active: () => ({ setValue: (key, value) => ({ [key.description]: value }) }),
          with: (context, work) => storage.run(context, work),
        } }
        let relay
        const context = await new Promise(resolve => {
          kept.before = () => resolve(storage.getStore())
          relay = outbox.relay()
        })
        await relay.stop()
        return context""") == {"OpenTelemetry SDK Context Key SUPPRESS_TRACING": True}
