// The application of Tests/Integration/test_traces.py. An order fails once, sleeps, and has a child and a follow-up,
// which enqueues a pushed job.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { enqueue, receive, traceJobs, worker } from '../dist/tribe.js'
import { recordingTracer } from './recording-tracer.js'

/** Starts workers on `queue`, and a route at `url` for the jobs of `pushedQueue`. */
export async function startShop(queue, pushedQueue) {
  const tracer = recordingTracer()
  traceJobs(tracer)

  let charges = 0
  const handlers = {
    async order(_, { step }) {
      await step.run('charge', () => { if (!charges++) throw new Error('declined') })
      await step.sleep('cool off', '1h')
      await step.spawn('parcels', [{ type: 'pack' }])
    },
    pack() {},
    thank: () => enqueue('mail', 1, { queue: pushedQueue, idempotencyKey: 'thanks' }),
  }
  for (const type in handlers) worker(type, handlers[type], { queue })

  const route = receive({ mail() {} })
  const server = createServer(async (incoming, outgoing) => {
    const init = { method: 'POST', headers: incoming.headers, body: await text(incoming) }
    outgoing.writeHead((await route(new Request('http://shop/', init))).status).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')

  const options = { queue, backoff: { base: '10ms' }, onComplete: { type: 'thank' } }
  return {
    tracer,
    url: `http://127.0.0.1:${server.address().port}`,
    placeOrder: () => tracer.inRequest(() => enqueue('order', 1, options)),
  }
}
