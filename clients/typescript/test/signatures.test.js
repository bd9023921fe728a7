import assert from 'node:assert/strict'
import { createHmac, webcrypto } from 'node:crypto'
import { test } from 'node:test'
import { receive } from '../dist/tribe.js'

const keyOf = length => Buffer.from(Array.from({ length }, (_, index) => index * 151 + length))

/** The status that `receive` gives a call which OpenSSL has signed. `spoil` may change the signature's bytes. */
async function status(key, payload, spoil = () => {}) {
  const [time, body] = [Math.floor(Date.now() / 1000), JSON.stringify({ id: '1', type: 'tribe.test', payload })]
  const signature = createHmac('sha256', key).update(`1.${time}.${body}`).digest()
  spoil(signature)
  const headers = { 'webhook-id': '1', 'webhook-timestamp': time, 'webhook-signature': `v1,${signature.toString('base64')}` }
  const route = receive({}, { key: `whsec_${keyOf(31).reverse().toString('base64')} whsec_${key.toString('base64')}` })
  return (await route(new Request('http://shop/api/jobs', { method: 'POST', headers, body }))).status
}

for (const [runtime, value] of [['with Web Crypto', webcrypto], ['without a global crypto, as in Node.js 18', undefined]]) {
  const use = () => Object.defineProperty(globalThis, 'crypto', { value, configurable: true })

  test(`${runtime}, receive accepts keys and bodies of every length`, async () => {
    use()
    for (let length = 1; length <= 200; length++) assert.equal(await status(keyOf(length), 'x'.repeat(length)), 200)
    assert.equal(await status(keyOf(32), 'Zoë'.repeat(300_000)), 200)
  })

  test(`${runtime}, receive refuses a signature with any one bit wrong`, async () => {
    use()
    for (let bit = 0; bit < 256; bit++) {
      assert.equal(await status(keyOf(32), 1, signature => { signature[bit >> 3] ^= 1 << bit % 8 }), 401)
    }
  })
}
