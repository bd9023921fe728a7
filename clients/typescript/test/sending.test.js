// Which transport a request takes, and what both must do alike.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { promisify } from 'node:util'
import { brotliCompressSync, deflateSync, gzipSync } from 'node:zlib'
import { createTribe } from '../dist/tribe.js'

const client = new URL('../dist/tribe.js', import.meta.url)

async function serve(test, answer) {
  const server = createServer({ keepAliveTimeout: 600_000 }, answer)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  test.after(() => {
    server.close()
    server.closeAllConnections()
  })
  return Object.assign(server, { url: `http://127.0.0.1:${server.address().port}` })
}

/** Runs a script with the client, and returns its output once it has ended by itself. */
async function runScript(code, variables) {
  const script = `const tribe = await import('${client}')\n${code}`
  const options = { env: variables, timeout: 60_000 }
  return (await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], options)).stdout.trim()
}

const plain = process.getBuiltinModule ? 'http' : 'fetch'
const dispatcher = "new Headers(); const key = Symbol.for('undici.globalDispatcher.1'), agent = globalThis[key]"

for (const [setUp, transport, variables] of [
  ['', plain],
  ['await fetch(process.env.TRIBE_URL)', plain],
  ['const own = fetch; globalThis.fetch = Object.assign((...all) => own(...all), { __nextPatched: true })', plain],
  ['const own = fetch; globalThis.fetch = (...all) => own(...all)', 'fetch'],
  ['settings.fetch = fetch', 'fetch'],
  ['', 'fetch', { NODE_USE_ENV_PROXY: '1' }],
  [`${dispatcher}; globalThis[key] = { dispatch: (...all) => agent.dispatch(...all) }`, 'fetch'],
  [`${dispatcher}; globalThis[key] = new agent.constructor({ connect: { ca: [] } })`, 'fetch'],
  ...['Bun', 'EdgeRuntime'].map(name => [`globalThis.${name} = {}`, 'fetch']),
  ["Object.defineProperty(globalThis, 'navigator', { value: { userAgent: 'Cloudflare-Workers' } })", 'fetch'],
]) {
  test(`a script uses ${transport}, and ends by itself: ${setUp} ${Object.keys(variables ?? {})}`, async test => {
    const { url } = await serve(test, ({ headers }, response) =>
      response.end(headers['sec-fetch-mode'] ? '"fetch"' : '"http"'))
    const code = `const settings = {}; ${setUp}; console.log(await tribe.createTribe(settings).get('key'))`
    assert.equal(await runScript(code, { TRIBE_URL: url, ...variables }), transport)
  })
}

test('clients share a connection', async test => {
  const sockets = new Set()
  const { url } = await serve(test, (request, response) => response.end(`${sockets.add(request.socket).size}`))
  for (let count = 0; count < 10; count++) await createTribe({ url }).get('key')
  assert(sockets.size <= 2, `${sockets.size}`)
})

test('idle connections that the node has closed cost no failed request', async test => {
  const waiting = []
  const server = await serve(test, (_, response) => {
    if (waiting.push(response) >= 8) for (const each of waiting) if (!each.writableEnded) each.end('{}')
  })
  const tribe = createTribe({ url: server.url })
  await Promise.all(Array.from({ length: 8 }, (_, key) => tribe.getJob(`${key}`)))
  // The client has no turn in which to notice, as in a process that was frozen.
  server.closeAllConnections()
  assert.equal(await tribe.set('key', 1), true)
})

test("a new client's first request survives a closed connection of an earlier client", async test => {
  const server = await serve(test, (_, response) => response.end('1'))
  await createTribe({ url: server.url }).get('key')
  await turn()
  server.closeAllConnections()
  assert.equal(await createTribe({ url: server.url }).get('key'), 1)
})

const usesHttp = plain === 'http' && !process.env.NODE_USE_ENV_PROXY

test('idle connections that a gateway has silently dropped cost one time-out', { skip: !usesHttp }, async test => {
  const [waiting, dropped] = [[], new Set()]
  const { url } = await serve(test, ({ socket }, response) => {
    if (dropped.has(socket) || waiting.push({ socket, response }) < 8) return
    for (const each of waiting) if (!each.response.writableEnded) each.response.end('{}')
  })
  const tribe = createTribe({ url })
  await Promise.all(Array.from({ length: 8 }, (_, key) => tribe.getJob(`${key}`)))
  for (const { socket } of waiting) dropped.add(socket)
  assert.equal(await tribe.get('key'), null)
  assert.equal(await tribe.del('key'), true)
})

test('a request has a User-Agent, without which some firewalls refuse it', async test => {
  const { url } = await serve(test, ({ headers }, response) => response.end(`${'user-agent' in headers}`))
  assert.equal(await createTribe({ url }).get('key'), true)
})

test('a value comes back whole, however it was stored and is cut into chunks', async test => {
  const value = 'é€😀'.repeat(30_000)
  const text = JSON.stringify(value)
  const bodies = {
    identity: `\ufeff${text}`, gzip: gzipSync(text), deflate: deflateSync(text), br: brotliCompressSync(text),
  }
  const { url } = await serve(test, (request, response) => {
    const encoding = request.url.split('/').at(-1)
    response.writeHead(200, { 'Content-Encoding': encoding }).end(bodies[encoding])
  })
  for (const encoding of Object.keys(bodies)) assert(await createTribe({ url }).get(encoding) === value, encoding)
})

test('a body that is cut off is a miss, and no part of a value', async test => {
  test.mock.method(console, 'warn', () => {})
  const { url } = await serve(test, (_, response) =>
    response.writeHead(200, { 'Content-Length': 10 }).write('12345', () => response.destroy()))
  assert.equal(await createTribe({ url }).get('key'), null)
})

test("a proxy's path and redirect are followed", async test => {
  const { url } = await serve(test, (request, response) => request.url.startsWith('/old/')
    ? response.writeHead(308, { Location: request.url.replace('old', 'new') }).end()
    : response.end(JSON.stringify(request.url)))
  assert.equal(await createTribe({ url: `${url}/old/` }).get('key'), '/new/v1/cache/key')
})
