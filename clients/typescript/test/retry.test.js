// `throw new Retry()`, in a worker, a step and a breaker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Discard, Retry } from '../dist/tribe.js'
import { connect, shopNode } from './scripted-node.js'

/** Runs one job. Returns the report of its failure, what `onError` has heard, and the reports to breakers. */
async function attempt(handler, options) {
  const node = shopNode(options)
  const tribe = connect(node)
  const heard = []
  const onError = error => heard.push(error.name)
  await tribe.processQueue('order', (_, job) => handler(job, tribe), { max: 1, onError })
  await tribe.settled()
  const { body } = node.requests.find(({ path }) => path.endsWith('/fail'))
  return { ...body, heard, reports: node.requests.flatMap(({ body }) => body.reports ?? []) }
}

const throwing = error => () => { throw error }

test('a Retry fails the attempt with its own pause, however short, and is no error', async () => {
  for (const [after, pause] of [['10m', '600000ms'], [0, '0ms'], [-1, '0ms'], [undefined, undefined]]) {
    const { retryIn, error, heard } = await attempt(throwing(new Retry({ after, message: 'not ready' })))
    assert.deepEqual([retryIn, error.class, error.message, heard], [pause, 'Retry', 'not ready', []])
  }
})

test('a Retry in the last attempt reaches onError', async () => {
  assert.deepEqual((await attempt(throwing(new Retry()), { attempt: 20 })).heard, ['Retry'])
})

test('a Retry passes through a breaker with a fallback, and does not count', async () => {
  const { retryIn, reports } = await attempt((_, tribe) => tribe.safeStripeCall(throwing(new Retry({ after: 1 })), null))
  assert.deepEqual([retryIn, reports], ['1000ms', []])
})

test(`a Retry may come from a step or answer a step's error, but does not undo a Discard`, async () => {
  const retry = throwing(new Retry({ after: 1 }))
  assert.equal((await attempt(({ step }) => step.run('a', retry))).retryIn, '1000ms')
  assert.equal((await attempt(({ step }) => step.run('a', throwing(new Error())).catch(retry))).retryIn, '1000ms')
  const discarded = await attempt(({ step }) => step.run('a', throwing(new Discard())).catch(retry))
  assert.deepEqual([discarded.retry, discarded.retryIn], [false, undefined])
})

test('a pause that a node would refuse throws at once', () => {
  for (const options of ['10m', { after: 'soon' }, { after: Infinity }]) {
    assert.throws(() => new Retry(options), { code: 'invalid_option' })
  }
})
