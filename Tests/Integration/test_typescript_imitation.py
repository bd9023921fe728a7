"""`useTestTribe` cannot drift: each of these tests runs against it and against a real node."""

import imitation
import pytest
from imitation import Run, in_time

application = imitation.application
run = imitation.run


def test_values_keep_their_types_singly_and_in_batches(run: Run) -> None:
    assert run("""
        await tribe.set(key, { at: new Date(5), count: 5n, text: 'thé' }, { ttl: '1h' })
        await tribe.set(`${key}/a b?`, new Set([1]))
        const [value, set, missing] = await Promise.all([key, `${key}/a b?`, `${key}-`].map(tribe.get))
        const alone = await tribe.get(key)
        return [+value.at, typeof value.count, value.text, set.has(1), missing, alone.text,
          await tribe.del(key), await tribe.get(key)]""") == [5, "bigint", "thé", True, None, "thé", True, None]


def test_a_value_is_loaded_once_and_a_failure_is_not_cached(run: Run) -> None:
    assert run("""
        let loads = 0
        const read = () => tribe.cacheWithRefresh(key, () => ++loads)
        const error = await tribe.cacheWithRefresh(key, fail).catch(error => error.name)
        return [error, ...await Promise.all([read(), read()]), await read()]""") == ["RangeError", 1, 1, 1]


def test_an_expired_value_is_given_while_a_new_one_loads(run: Run) -> None:
    run("await tribe.set(key, 'old', { ttl: '100ms', stale: '1h' })")
    in_time(run, "await tribe.get(key) === null")
    assert run("return tribe.cacheWithRefresh(key, () => 'new')") == "old"
    in_time(run, "await tribe.get(key) === 'new'")


def test_tags_and_prefixes_invalidate(run: Run) -> None:
    assert run("""
        const tags = { a: ['x', `${key},1`], b: [`${key}2`], c: [key], prefixed: [] }
        for (const name in tags) await tribe.set(key + name, name, { tags: tags[name] })
        await tribe.invalidate({ tag: [`${key},1`, `${key}2`] })
        await tribe.invalidate({ prefix: `${key}pre` })
        return Promise.all(Object.keys(tags).map(name => tribe.get(key + name)))""") == [None, None, "c", None]


@pytest.mark.parametrize("change, cached", [
    ("del(key)", None), ("invalidate({ tag: key })", None), ("invalidate({ prefix: key })", None),
    ("set(key, 'set')", "set"), ("invalidate({ tag: 'another' })", "loaded")])
def test_a_change_during_a_load_wins(run: Run, change: str, cached: str | None) -> None:
    assert run(f"""
        await tribe.cacheWithRefresh(key, () => tribe.{change}.then(() => 'loaded'), {{ tags: [key] }})
        return tribe.get(key)""") == cached


def test_the_cache_refuses_wrong_keys_and_tags(run: Run) -> None:
    assert run("""return [
        await tribe.set('k'.repeat(513), 1), await tribe.set(key, 1, { tags: ['t'.repeat(257)] }),
        await tribe.set(key, 1, { tags: Array.from({ length: 33 }, (_, n) => `${n}`) }),
        await tribe.invalidate({ prefix: '' }), await tribe.invalidate({ tag: key, prefix: key })]""") == [False] * 5


def test_jobs_run_by_priority_and_then_in_order(run: Run) -> None:
    assert run("""
        await add('a', 'first')
        await add('a', new Date(0))
        await add('a', 5n, { priority: 9 })
        await add('a', 'later', { runAt: new Date(Date.now() + 86_400_000) })
        await add('b', 'another type')
        const seen = []
        return [await work('a', payload => seen.push(`${typeof payload} ${payload}`)), seen]
        """) == [{"done": 3, "failed": 0}, ["bigint 5", "string first", "string 1970-01-01T00:00:00.000Z"]]


def test_a_handler_is_told_of_its_job_and_its_result_is_kept(run: Run) -> None:
    assert run("""
        const { id } = await add('a', undefined, { tags: ['t'] })
        await work('a', (payload, job) => [payload, Object.keys(job).filter(name => name !== 'expiresAt').sort()],
          { keepResult: true })
        const { state, attempt, maxAttempts, tags, result } = await tribe.getJob(id, { wait: 1 })
        return [state, attempt, maxAttempts, tags, ...result, await tribe.getJob('unknown')]""") == [
            "completed", 1, 20, ["t"], None,
            ["attempt", "enqueuedAt", "id", "log", "maxAttempts", "priority", "progress", "queue", "signal", "step",
             "tags", "token", "type"], None]


def test_a_delayed_job_fails_until_it_is_dead(run: Run) -> None:
    run("kept.id = (await add('a', 1, { delay: '100ms', maxAttempts: 2, backoff: { base: '100ms' } })).id")
    for _ in range(2):
        in_time(run, "await stateOf(kept.id) === 'ready'")
        run("await work('a', fail, { max: 1 })")
    assert run("""
        const { state, attempts } = await tribe.getJob(kept.id)
        return [state, attempts.map(({ number, outcome, error }) => [number, outcome, error.class, error.message])]
        """) == ["dead", [[number, "failed", "RangeError", "too far"] for number in (1, 2)]]


def test_jobs_are_cancelled_and_retried(run: Run) -> None:
    assert run("""
        const { id } = await add('a', 1, { delay: '1h', backoff: { base: '1h' } })
        const seen = [await stateOf(id)]
        for (const step of [
          tribe.retryJob, () => work('a', fail).then(({ failed }) => failed), tribe.cancelJob, tribe.cancelJob,
          tribe.retryJob, () => work('a', () => { throw new tribe.Discard() }).then(({ failed }) => failed),
          tribe.cancelJob,
        ]) seen.push(`${await step(id)} ${await stateOf(id)} ${(await tribe.getJob(id)).attempt}`)
        return seen""") == ["scheduled", "true ready 0", "1 retrying 1", "true cancelled 1", "true cancelled 1",
                            "true ready 0", "1 dead 1", "false dead 1"]


@pytest.mark.parametrize("handler, state", [
    ("() => {}", "completed"), ("(_, { step }) => step.waitFor('rest', '1h')", "scheduled")])
def test_only_a_forced_retry_reruns_a_job_or_ends_its_wait(run: Run, handler: str, state: str) -> None:
    assert run(f"""
        const {{ id }} = await add('a', 1)
        await work('a', {handler})
        return [await tribe.retryJob(id), await stateOf(id), await tribe.retryJob(id, {{ force: true }}),
          await stateOf(id)]""") == [False, state, True, "ready"]


@pytest.mark.parametrize("option, newer, is_spared", [
    ("replace", "waits", True), ("replace", "has completed", True), ("replace", "is missing", False),
    ("unique", "waits", True), ("unique", "has completed", False)])
@pytest.mark.parametrize("ending", ["work('a', fail)", "tribe.cancelJob(id, { force: true })"])
def test_a_retry_spares_a_job_that_a_newer_one_has_taken_over(
    run: Run, ending: str, option: str, newer: str, is_spared: bool,
) -> None:
    assert run(f"""
        const {{ id }} = await add('a', 'old', {{ [option]: 'k', maxAttempts: 1 }})
        await {ending}
        if (newer !== 'is missing') await add('a', 'new', {{ [option]: 'k' }})
        if (newer === 'has completed') await work('a', () => {{}})
        const isSpared = !await tribe.retryJob(id)
        if (isSpared) await tribe.retryJob(id, {{ force: true }})
        await work('a', () => {{}})
        return [isSpared, await stateOf(id)]""", option=option, newer=newer) == [is_spared, "completed"]


def test_a_cancel_takes_the_children_along_unless_they_are_kept(run: Run) -> None:
    assert run("""
        const seen = []
        for (const [delay, options] of [['1h'], ['1h', { children: false }], [0]]) {
          const { id } = await add('a', 1)
          await work('a', async (_, { step }) => {
            await step.spawn('child', [{ type: 'b' }])
            await step.waitFor('rest', delay)
          })
          const isCancelled = await tribe.cancelJob(id, options)
          const { state, children } = await tribe.getJob(id)
          seen.push([isCancelled, state, children.cancelled, await tribe.cancelJob(id, options)])
        }
        return seen""") == [[True, "cancelled", 1, True], [True, "cancelled", 0, True], [True, "completed", 1, False]]


def test_a_cancelled_job_says_why(run: Run) -> None:
    assert run("""
        const failing = [{ expiresIn: '1h', backoff: { base: '2h' } }, { replace: 'k', backoff: { base: '1h' } }]
        for (const options of failing) await add('a', 1, options)
        await work('a', fail, { max: 2 })
        await tribe.cancelJob((await add('a', 2, { replace: 'k', expiresIn: '1h' })).id)
        const reasonsOf = job => [job.state, ...['expired', 'replaced'].filter(name => job[name])].join(' ')
        const seen = []
        for await (const job of tribe.listJobs({ queue: key })) seen.push([job, await tribe.getJob(job.id)])
        return seen.map(views => views.map(reasonsOf)).sort()
        """) == [[words] * 2 for words in ("cancelled expired", "cancelled replaced", "cancelled")]


def test_a_replacement_brings_all_its_options(run: Run) -> None:
    assert run("""
        const old = { priority: 1, maxAttempts: 3, tags: ['old'], onComplete: { type: 'next', payload: 'old' } }
        const { id } = await add('a', 1, { replace: 'k', limit: { key: 'l', concurrency: 5 }, ...old })
        const before = await tribe.getJob(id)
        await add('a', 2)
        await add('a', 3, { replace: 'k', priority: 9, tags: ['new'] })
        const { maxAttempts, tags, oneAtATime } = await tribe.getJob(id)
        const seen = []
        for (const type of ['a', 'next']) await work(type, payload => seen.push(payload))
        return [before.oneAtATime, oneAtATime, maxAttempts, tags.filter(tag => tag !== 'tribe:typed'), seen]
        """) == [True, True, 20, ["new"], [3, 2]]


def test_the_jobs_of_one_replace_key_run_one_at_a_time(run: Run) -> None:
    assert run("""
        const seen = []
        let worker
        await add('a', 'old', { replace: 'k' })
        await new Promise(end => {
          let otherRan
          worker = tribe.worker('a', async payload => {
            if (payload === 'old') {
              const other = new Promise(resolve => { otherRan = resolve })
              const { id } = await add('a', 'new', { replace: 'k' })
              await add('a', 'other', { replace: 'another key' })
              await other
              seen.push(await stateOf(id))
            }
            seen.push(payload)
            if (payload === 'other') otherRan()
            if (payload === 'new') end()
          }, { queue: key, concurrency: 3 })
        })
        await worker.stop()
        return seen""") == ["other", "held", "old", "new"]


def test_a_unique_key_belongs_to_one_type_and_a_duplicate_puts_its_deadline_off(run: Run) -> None:
    assert run("""
        const { id } = await add('a', 1, { unique: 'k', expiresIn: '1h' })
        const seen = [(await add('b', 1, { unique: 'k' })).duplicate]
        for (const expiresIn of ['3h', '2h', undefined, '1h']) {
          await add('a', 2, { unique: 'k', expiresIn })
          const { startBy, enqueuedAt } = await tribe.getJob(id)
          seen.push(startBy ? Math.round((Date.parse(startBy) - Date.parse(enqueuedAt)) / 3_600_000) : 'none')
        }
        return seen""") == [False, 3, 3, "none", "none"]


@pytest.mark.parametrize("wait", ["waitFor('news', until)", "waitForAny('any', ['news'], until)"])
@pytest.mark.parametrize("until, heard", [
    ("new Date(Date.parse(enqueuedAt) - 1000)", None), ("new Date(Date.parse(enqueuedAt) + 60_000)", 7), ("0", 7)])
def test_a_wait_until_a_date_ignores_later_news(run: Run, wait: str, until: str, heard: int | None) -> None:
    assert run(f"""
        const {{ id }} = await add('a', 1, {{ backoff: {{ base: '1h' }} }})
        await tribe.notifyJob(id, 'news', 7)
        const seen = []
        const handler = async (_, {{ step, enqueuedAt }}) => {{
          const until = {until}
          fail(seen.push((await step.{wait})?.data ?? null))
        }}
        await work('a', handler)
        await tribe.retryJob(id)
        await work('a', handler)
        return seen""") == [heard, heard]


def test_an_idempotency_key_adds_one_job_to_each_queue(run: Run) -> None:
    assert run("""
        const once = (payload, queue = key) => add('a', payload, { idempotencyKey: key, queue })
        const { id } = await once(1)
        await work('a', () => {})
        const again = await once(1)
        return [again.id === id, again.duplicate, await once(2).catch(error => error.code),
          (await once(1, `${key}2`)).id === id]""") == [True, False, "idempotency_key_reused", False]


@pytest.mark.parametrize("until, duplicates", [
    ("started", [True, False]), ("finished", [True, True, False]), ("1h", [True, True, True])])
def test_a_unique_key_holds_until_it_is_freed(run: Run, until: str, duplicates: list[bool]) -> None:
    assert run("""
        const seen = []
        const again = async () => seen.push((await add('a', 1, { unique: { key, until } })).duplicate)
        await again()
        await again()
        await work('a', again, { max: 1 })
        if (seen.at(-1)) await again()
        return seen""", until=until) == [False, *duplicates]


def test_the_window_of_a_unique_key_ends(run: Run) -> None:
    run("await add('a', 1, { unique: { key, until: '1s' } })")
    in_time(run, "!(await add('a', 1, { unique: key })).duplicate")


def test_follow_ups_hear_of_their_parent(run: Run) -> None:
    assert run("""
        const options = { maxAttempts: 1, onComplete: { type: 'next', payload: 7 }, onDead: { type: 'next' } }
        for (const isFine of [true, false]) await add('a', isFine, options)
        await work('a', isFine => isFine ? 'result' : fail(), { keepResult: true })
        const seen = []
        await work('next', ({ payload, parent }) =>
          seen.push([payload, parent.state, parent.attempt, parent.result ?? parent.error.class]))
        return seen""") == [[7, "completed", 1, "result"], [None, "dead", 1, "RangeError"]]


@pytest.mark.parametrize("options", [
    {"priority": 11}, {"maxAttempts": 0}, {"dely": 1}, {"tags": [""]}, {"tags": list("abcdefghijk")}, {"queue": ""},
    {"delay": 1, "runAt": "2031-01-01T00:00:00Z"}, {"backoff": {"kind": "steep"}}, {"backoff": {"base": 9, "max": 1}},
    {"timeout": "soon"}, {"limit": {"concurrency": 1}}, {"unique": {"key": "k", "untl": 1}},
    {"onDead": {"type": "b", "onDead": {"type": "c"}}}], ids=str)
def test_wrong_options_are_refused(run: Run, options: dict) -> None:
    assert run("return add('a', 1, options).catch(error => [error.status, error.code])",
               options=options) == [422, "invalid_body"]


def test_a_payload_over_the_limit_is_refused(run: Run) -> None:
    assert run("return add('a', 'x'.repeat(1 << 20)).catch(error => [error.status, error.code])"
               ) == [413, "payload_too_large"]


def test_a_worker_takes_jobs_as_they_come(run: Run) -> None:
    assert run("""
        let worker
        const payload = new Promise(resolve => { worker = tribe.worker('a', resolve, { queue: key }) })
        const { id } = await add('a', 'hello')
        return [await payload, await worker.stop().then(() => stateOf(id))]""") == ["hello", "completed"]


def test_a_schedule_is_deleted_once(run: Run) -> None:
    assert run("""
        await tribe.schedule(key, '0 3 1 1 *', 'report')
        return [await tribe.unschedule(key), await tribe.unschedule(key)]""") == [True, False]


def test_a_job_waits_for_an_open_breaker_without_spending_an_attempt(run: Run) -> None:
    assert run("""
        if (kept.test) kept.test.breaker(key).open()
        else await fetch(`${process.env.TRIBE_URL}/v1/breakers/${key}/open?create`, { method: 'POST' })
        const { id } = await add('a', 1)
        await work('a', () => tribe.breaker(key).call(fail), { waitsForBreakers: true, max: 1 })
        const { attempt, attempts } = await tribe.getJob(id)
        return [attempt, attempts[0].outcome, await tribe.breaker(key).call(() => 1, 'fallback')]
        """) == [0, "released", "fallback"]


def test_outages_open_a_breaker_and_mistakes_do_not(run: Run) -> None:
    run("""
        for (const status of [402, 503]) {
          for (let count = 0; count < 25; count++) await tribe.breaker(key + status).call(() => { throw { status } }, 0)
        }""")
    in_time(run, "await tribe.breaker(key + 503).call(() => false, true)")
    assert run("return tribe.breaker(key + 402).call(() => 'called', 'refused')") == "called"


def test_an_idempotency_key_adds_one_event_to_each_channel(run: Run) -> None:
    first, again, elsewhere, changed = run("""
        const send = (channel, data) =>
          tribe.publish(channel, data, { idempotencyKey: 'clé' }).then(({ id }) => id, error => error.code)
        return [await send(key, 1), await send(key, 1), await send(`${key}/é ?`, 2), await send(key, 2)]""")
    assert first == again != elsewhere and elsewhere.replace("-", "").isdigit()
    assert changed == "idempotency_key_reused"


@pytest.mark.parametrize("call, outcome", [
    ("publish('é'.repeat(64), undefined)", "id"),
    ("publish(key, 'x'.repeat(16382), { idempotencyKey: 'k'.repeat(512) })", "id"),
    ("publish(key, 'x'.repeat(16383))", "413 payload_too_large"),
    ("publish(key, 1, { idempotencyKey: 'k'.repeat(513) })", "422 invalid_parameter"),
    ("revokeGrants(key)", "id"),
    ("grant(names(32), { ttl: '1h' })", "grant expiresAt urls"),
    ("grant(names(33))", "422 invalid_body"),
    ("grant([])", "422 invalid_body"),
    ("grant([key], { ttl: 3601 })", "422 invalid_body"),
    ("grant([key], { ttl: 0 })", "422 invalid_body")])
def test_channels_have_their_limits(run: Run, call: str, outcome: str) -> None:
    assert run("""
        const names = length => Array.from({ length }, (_, index) => key + index)
        const members = answer => Object.keys(answer).filter(name => answer[name]).join(' ')
        return eval(`tribe.${call}`).then(members, error => `${error.status} ${error.code}`)""", call=call) == outcome


def test_a_failed_job_waits_for_as_long_as_the_service_has_asked(run: Run) -> None:
    seconds = run("""
        const { id, enqueuedAt } = await tribe.getJob((await add('a', 1)).id)
        await work('a', () => { throw { message: 'busy', headers: { 'retry-after': '3600' } } })
        return (Date.parse((await tribe.getJob(id)).runAt) - Date.parse(enqueuedAt)) / 1000""")
    assert 3600 <= seconds < 3660
