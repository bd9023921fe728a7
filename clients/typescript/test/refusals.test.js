// The imitated node says what it expects, as a real one does.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { enqueue, grant, schedule, useTestTribe } from '../dist/tribe.js'

const add = options => () => enqueue('a', null, options)

for (const [call, message] of [
  [add({ unique: 'k'.repeat(600) }), /\/unique\/key expected text of 1 to 512 bytes .*, got "k{40,80}…$/],
  [add({ sequence: 'k'.repeat(300) }), /\/sequence(\/key)? expected text of 1 to 256 bytes/],
  [add({ priority: 11 }), /\/priority expected 0 to 9, got 11$/],
  [add({ timeout: '1ms' }), /\/timeout expected a duration from 100ms to 1d, got "1ms"$/],
  [add({ tags: ['a', 'b\n'] }), /\/tags\/1 expected text of/],
  [add({ limit: { key: 'a' } }), /\/limit expected concurrency, rate or both/],
  [add({ backoff: { kind: 'slow' } }), /\/backoff\/kind expected one of "fixed", "linear", "exponential"/],
  [add({ backoff: { base: '1h', max: '1m' } }), /\/backoff expected a max of at least base/],
  [add({ onDead: { type: 'b', maxAttempts: 0 } }), /\/onDead\/maxAttempts expected 1 to 1000, got 0$/],
  [() => schedule('s', '@daily', 'a', null, { misfire: 'late' }), /\/misfire expected one of/],
  [() => grant(['news'], { ttl: '2h' }), /\/ttl expected a duration from 1ms to 1h/],
]) {
  test(`a refusal says: ${message.source}`, async test => {
    test.after(useTestTribe().restore)
    await assert.rejects(call, { status: 422, message })
  })
}
