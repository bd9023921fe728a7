// Declared jobs, against the imitated node. test_typescript_definitions.py has their types and a real node.
import assert from 'node:assert/strict'
import { afterEach, beforeEach, test } from 'node:test'
import { defineJob, enqueue, enqueueMany, getJob, processQueue, receive, schedule } from '../dist/tribe.js'
import { useTestTribe, worker } from '../dist/tribe.js'
import { gate } from './scripted-node.js'

let tribe
beforeEach(() => { tribe = useTestTribe() })
afterEach(() => tribe.restore())

const mail = defineJob('mail', { queue: 'mail', maxAttempts: 5, tags: ['mail', ({ user }) => `user:${user}`] })
const invalidOption = message => ({ code: 'invalid_option', message })
const schemaOf = validate => ({ '~standard': { version: 1, vendor: 'test', validate } })
const dated = schemaOf(({ at }) => typeof at === 'string' ? { value: { at: new Date(at) } }
  : { issues: [{ message: 'expected text', path: [{ key: 'at' }] }] })

test("a call's options replace the declared ones, and its tags are added", async () => {
  await mail.enqueue({ user: 7 }, { maxAttempts: undefined, priority: 9, tags: ['late'] })
  await mail.enqueue({ user: 8 }, { maxAttempts: 2 })
  assert.deepEqual(tribe.jobs.map(({ type, queue, options }) => [type, queue, options]), [
    ['mail', 'mail', { maxAttempts: 5, priority: 9, tags: ['mail', 'user:7', 'late'] }],
    ['mail', 'mail', { maxAttempts: 2, tags: ['mail', 'user:8'] }],
  ])
})

test('every key may be a function of the payload', () => {
  const key = ({ id }) => `order:${id}`
  for (const optionsWith of [
    key => ({ unique: key }), key => ({ unique: { key, until: 'started' } }), key => ({ debounce: { key, for: 5 } }),
    key => ({ replace: key }), key => ({ sequence: key }), key => ({ sequence: { key, onDead: 'continue' } }),
    key => ({ limit: { key, concurrency: 1 } }), key => ({ idempotencyKey: key }), key => ({ tags: [key] }),
  ]) {
    assert.deepEqual(defineJob('a', optionsWith(key)).prepare({ id: 7 }),
      { type: 'a', payload: { id: 7 }, queue: 'default', ...optionsWith('order:7') })
  }
  assert.deepEqual(defineJob('a', { tags: ids => ids }).prepare(['x', 'y']).tags, ['x', 'y'])
})

test('a key that would be the same for all customers is refused', async () => {
  for (const options of [{ unique: 'booking:{id}' }, { limit: { key: 'user:${user.id}' } }, { tags: ['{id}'] },
    { idempotencyKey: 'welcome' }]) {
    assert.throws(() => defineJob('a', options), invalidOption(/for every payload/))
  }
  const byId = defineJob('a', { replace: ({ id }) => `booking:${id}` })
  await assert.rejects(byId.enqueue({ bookingId: 7 }), invalidOption(/'undefined'/))
  await assert.rejects(byId.enqueue({ id: {} }), invalidOption(/object Object/))
  await assert.rejects(defineJob('a', { sequence: ({ id }) => id }).enqueue({}), invalidOption(/must give a string/))
  assert.deepEqual(tribe.jobs, [])
  assert.equal(byId.prepare({ id: 'undefined' }).replace, 'booking:undefined')
})

test('mistakes throw where they are made', () => {
  for (const [mistake, message] of [
    [() => defineJob(''), /need names/], [() => defineJob('a', { attempts: 5 }), /no option 'attempts'/],
    [() => defineJob('a', { schema: {} }), /not a Standard Schema/],
    [() => mail.prepare({ user: 1 }, { queue: 'other' }), /no option 'queue'/],
    [() => mail.handle(() => {}, { queue: 'other' }), /no option 'queue'/], [() => mail.handle(), /not a function/],
    [() => worker([mail]), /list of handlers/], [() => worker(mail.handle(() => {})), /list of handlers/],
    [() => worker([], { queue: 'mail' }), /no option 'queue'/],
    ...[worker, receive].map(call => [() => call([mail.handle(() => 1), mail.handle(() => 2)]), /two handlers/]),
  ]) assert.throws(mistake, invalidOption(message))
})

test('a schema checks the payload as it will arrive, and the handler gets its output', async () => {
  const remind = defineJob('remind', { schema: dated })
  await assert.rejects(remind.enqueue({ at: 5 }), { code: 'invalid_payload', message: /'remind'.*at: expected text/ })
  await remind.enqueue({ at: new Date(0) })
  await enqueue('remind', { at: 5 })

  const seen = []
  const { failed } = await tribe.drain([remind.handle(payload => seen.push(payload))])
  assert.deepEqual(seen, [{ at: new Date(0) }])
  assert.deepEqual(failed.map(({ error, isDead }) => [error.code, isDead]), [['invalid_payload', false]])
})

test('an asynchronous schema is refused', () => {
  const schema = schemaOf(() => Promise.reject(new Error('unseen')))
  assert.throws(() => defineJob('a', { schema }).prepare(1), invalidOption(/asynchronous/))
})

test("drain runs each handler on its own queue, with the handler's options first", async () => {
  const { id } = await mail.enqueue({ user: 7 })
  await enqueue('mail', 'in the default queue')
  await enqueue('mail', 'nobody takes this', { queue: 'other' })
  const handlers = [mail.handle(() => 'sent', { keepResult: true }), defineJob('mail').handle(() => {})]
  assert.equal((await tribe.drain(handlers, { keepResult: false })).completed.length, 2)
  assert.deepEqual([(await getJob(id)).result, tribe.jobs.map(job => job.queue)], ['sent', ['other']])
})

test('a prepared job fits enqueueMany, schedule and request', async () => {
  await enqueueMany([1, 2].map(user => mail.prepare({ user })))
  assert.deepEqual(await processQueue([mail.handle(() => {})]), { done: 2, failed: 0 })

  await schedule('digest', '@daily', mail.prepare({ user: 3 }), { timeZone: 'Europe/Brussels' })
  const [{ type, queue, payload, timeZone }] = tribe.schedules
  assert.deepEqual([type, queue, payload, timeZone], ['mail', 'mail', { user: 3 }, 'Europe/Brussels'])

  const route = receive([mail.handle(({ user }) => typeof user, { keepResult: true })])
  assert.equal(await (await route(tribe.request(mail.prepare({ user: 4n })))).json(), 'bigint')
  assert.equal((await route(tribe.request('mail'))).status, 501)
})

test('a child of another queue is refused, so that it does not wait where no worker asks', async () => {
  const parent = defineJob('parent', { queue: 'mail' })
  const handlers = [mail.handle(() => {}), parent.handle((child, { step }) => step.spawn('all', [child]))]
  await parent.enqueue(mail.prepare({ user: 1 }))
  await parent.enqueue(defineJob('stray').prepare())
  const { completed, failed } = await tribe.drain(handlers)
  assert.deepEqual([completed.map(job => job.type), failed.map(job => job.isDead)], [['parent', 'mail'], [true]])
})

test('each handler has its own concurrency, and one stop awaits all jobs and the relay', async () => {
  const [end, allBegun, events] = [gate(), gate(), []]
  const run = (_, { type }) => {
    if (events.push(type) === 3) allBegun.open()
    return end.then(() => events.push('ended'))
  }
  const report = defineJob('report')
  await enqueueMany([1, 2, 3].flatMap(user => [mail.prepare({ user }), report.prepare()]))
  const outbox = { relay: () => ({ stop: async () => events.push('relay stopped') }) }
  const running = worker([mail.handle(run, { concurrency: 2 }), report.handle(run)], { outbox })

  await allBegun
  const stopped = running.stop()
  end.open()
  await stopped
  assert.deepEqual(events, ['mail', 'mail', 'report', 'ended', 'ended', 'ended', 'relay stopped'])
})
