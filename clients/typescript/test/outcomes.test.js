// How the end of a guarded call reaches its caller, the node and the log.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, gate, stubNode, warnings } from './scripted-node.js'

const thrown = members => Object.assign(new Error('thrown'), members)
const closedNode = () => stubNode(() => ({ body: { allow: true, state: 'closed' } }))

/** Makes a call that throws. Returns 'thrown' or 'fallback', and the reported outcome and status. */
async function guard(error, options = { throwCallerErrors: true }) {
  const node = closedNode()
  const { safeDatabaseCall, settled } = connect(node)
  const result = await safeDatabaseCall(() => { throw error }, 'fallback', options).catch(() => 'thrown')
  await settled()
  const [{ outcome, status }] = node.requests.flatMap(({ body }) => body.reports ?? [])
  return [result, outcome, status]
}

test('with throwIfTried the fallback means that the call was not made', async () => {
  const options = { timeout: '1ms', throwIfTried: true }
  assert.deepEqual(await guard(thrown({ statusCode: 500 }), options), ['thrown', 'failure', 500])
  const hanging = connect(closedNode()).safeDatabaseCall(() => new Promise(() => {}), null, options)
  await assert.rejects(hanging, { name: 'TimeoutError' })
  const open = stubNode(() => ({ body: { allow: false, state: 'open' } }))
  assert.equal(await connect(open).safeDatabaseCall(assert.fail, null, options), null)
})

test('a payment or a mail gives its fallback only if it was not tried, unless throwIfTried is false', async test => {
  warnings(test)
  const open = connect(stubNode(() => ({ body: { allow: false, state: 'open' } })))
  const broken = () => { throw thrown({ statusCode: 500 }) }
  for (const name of ['safeStripeCall', 'safeEmailCall']) {
    const call = connect(closedNode())[name]
    for (const options of [undefined, { throwIfTried: undefined }, { throwCallerErrors: true }]) {
      await assert.rejects(call(broken, null, options), { statusCode: 500 })
    }
    await assert.rejects(call(() => new Promise(() => {}), null, { timeout: '1ms' }), { name: 'TimeoutError' })
    assert.equal(await call(broken, null, { throwIfTried: false }), null)
    assert.equal(await open[name](assert.fail, null), null)
    assert.deepEqual(await call((...given) => given), [])
  }
  assert.equal(await connect(closedNode()).breaker('stripe').call(broken, null), null)
})

test('424, and 400 for a rate limit, are outages whose status the node must not see', async () => {
  for (const members of [{ statusCode: 424 }, { statusCode: 400, code: 'rate_limit' }]) {
    assert.deepEqual(await guard(thrown(members)), ['fallback', 'failure', undefined])
  }
  assert.deepEqual(await guard(thrown({ statusCode: 400 })), ['thrown', 'failure', 400])
})

test('a rate limit with status 400 pauses a worker', async () => {
  const node = stubNode(() => ({ body: { jobs: [{ id: '1', type: 'pay', attempt: 1, token: 't' }] } }))
  const limited = () => { throw thrown({ statusCode: 400, code: 'rate_limit', headers: { 'retry-after': '10' } }) }
  assert.deepEqual(await connect(node).processQueue('pay', limited, { time: '9s', max: 2 }), { done: 0, failed: 1 })
})

test('the rate limit of a job with a limit key pauses no other job', async () => {
  const jobs = [{ id: '1', type: 'pay', attempt: 1, token: 't', limitKey: 'shop' }]
  const node = stubNode(() => ({ body: { jobs } }))
  const limited = () => new Response('', { status: 429, headers: { 'Retry-After': '10' } })
  assert.deepEqual(await connect(node).processQueue('pay', limited, { time: '9s', max: 2 }), { done: 0, failed: 2 })
})

test('a probe that is granted too late is given back', async () => {
  const pause = gate()
  const node = stubNode(({ path }) => path.endsWith('/acquire') ? pause : {})
  const { safeDatabaseCall, settled } = connect(node)
  await safeDatabaseCall(() => 1)
  pause.open({ body: { allow: true, state: 'half_open', token: 'probe' } })
  await settled()
  assert.equal(node.requests.flatMap(({ body }) => body.reports ?? []).find(({ token }) => token).outcome, 'ignored')
})

test('the refusal of one request is no outage, whichever library reports it', async () => {
  for (const members of [
    { code: '23505' }, { cause: { code: '22P02' } }, { code: 'ER_DUP_ENTRY', sqlState: '23000' }, { code: 'PGRST116' },
    { code: 'EENVELOPE', responseCode: 550 }, { name: 'ResponseAborted' },
  ]) assert.deepEqual((await guard(thrown(members))).slice(0, 2), ['thrown', 'ignored'])
  for (const members of [
    { code: '53300' }, { code: 23505 }, { code: 'PGRST003' }, { code: 'EENVELOPE', responseCode: 451 },
  ]) assert.deepEqual(await guard(thrown(members)), ['fallback', 'failure', undefined])
})

test("MySQL's limits on connections and DynamoDB's on throughput are outages, whatever their state or status", async () => {
  for (const members of [
    ...['ER_TOO_MANY_USER_CONNECTIONS', 'ER_USER_LIMIT_REACHED'].map(code => ({ code, sqlState: '42000' })),
    ...['ProvisionedThroughputExceededException', 'RequestLimitExceeded', 'TooManyRequestsException']
      .map(name => ({ name, $metadata: { httpStatusCode: 400 } })),
  ]) assert.deepEqual(await guard(thrown(members)), ['fallback', 'failure', undefined])
  assert.deepEqual(await guard(thrown({ code: 'ER_PARSE_ERROR', sqlState: '42000' })), ['thrown', 'ignored', 400])
})

test("Prisma's errors from MySQL are judged by their kind and SQL state", async () => {
  const judge = cause => guard(thrown({ code: 'P2010', meta: { driverAdapterError: { cause } } }))
  for (const cause of [
    ...['NullConstraintViolation', 'ForeignKeyConstraintViolation', 'LengthMismatch', 'ValueOutOfRange']
      .map(kind => ({ kind })),
    { kind: 'TableDoesNotExist', originalCode: '1146' }, { kind: 'mysql', originalCode: '1292', state: '22007' },
  ]) assert.deepEqual(await judge(cause), ['thrown', 'ignored', 400])
  for (const cause of [{ kind: 'SocketTimeout' }, { kind: 'mysql', originalCode: '1203', state: '42000' }]) {
    assert.deepEqual(await judge(cause), ['fallback', 'failure', undefined])
  }
})

test('isCallerError overrides the rule, unless it returns undefined or throws', async () => {
  const classified = (status, isCallerError) => guard(thrown({ status }), { throwCallerErrors: true, isCallerError })
  assert.deepEqual((await classified(500, () => true)).slice(0, 2), ['thrown', 'ignored'])
  assert.deepEqual(await classified(401, () => false), ['fallback', 'failure', undefined])
  assert.deepEqual(await classified(401, () => undefined), ['thrown', 'failure', 401])
  assert.deepEqual(await classified(500, error => error.no.such), ['fallback', 'failure', 500])
})

test('a mistake is reported with a status only if the service has answered', async () => {
  for (const code of ['P2002', '23505']) assert.deepEqual(await guard(thrown({ code })), ['thrown', 'ignored', 400])
  assert.deepEqual(await guard(thrown({ status: 500 }), { isCallerError: () => true }), ['fallback', 'ignored', 400])
  for (const name of ['ResponseAborted', 'PrismaClientValidationError']) {
    assert.deepEqual(await guard(thrown({ name })), ['thrown', 'ignored', undefined])
  }
})

test("the error of a request or a job shows why a query failed, and not the query's parameters", async () => {
  for (const columns of [1, 500]) {
    const query = `Failed query: select ${'"field", '.repeat(columns)}\nparams: 1 Main Street\nada@example.com`
    const error = new Error(query, { cause: new Error('too many connections') })
    const node = stubNode(() => ({ body: { jobs: [{ id: '1' }] } }))
    const { processQueue, track, settled } = connect(node)
    await processQueue('mail', () => { throw error }, { max: 1 })
    track.error(error)
    await settled()
    const [, { error: ofJob }, { events: [ofRequest] }] = node.requests.map(({ body }) => body)
    for (const { message } of [ofJob, ofRequest]) assert.match(message, /^Failed query: .*: too many connections$/)
    assert.equal(ofRequest.message.length, columns === 1 ? 52 : 500)
    assert.match(ofJob.detail, /outcomes\.test\.js/)
    assert.doesNotMatch(JSON.stringify(node.requests), /Main Street|ada@/)
  }
})

test('an error behind a fallback is logged once for each class', async test => {
  const said = warnings(test)
  const { safeDatabaseCall } = connect(closedNode())
  for (const [number, statusCode] of [401, 401, 500].entries()) {
    await safeDatabaseCall(() => { throw thrown({ message: `reason ${number}`, statusCode }) }, null)
  }
  await assert.rejects(safeDatabaseCall(() => { throw new RangeError('reason 3') }))
  assert.deepEqual(said().match(/reason \d/g), ['reason 0', 'reason 2'])
})
