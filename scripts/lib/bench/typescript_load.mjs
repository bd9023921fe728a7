// The application that `scripts/bench typescript` measures. It prints microseconds of processor time by name, as JSON.
//
//   typescript_load.mjs CLIENT values COUNT               misses and hits of a large value
//   typescript_load.mjs CLIENT calls COUNT                hits of a small value, and enqueues
//   typescript_load.mjs CLIENT jobs COUNT CONCURRENCY     a worker, and a bare loop that does its work
//
// CLIENT is the path of an ES module, and TRIBE_URL names the node.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { pathToFileURL } from 'node:url'

const [client, load, ...numbers] = process.argv.slice(2)
const tribe = await import(pathToFileURL(client))

const rowsWith = moreOf => Array.from({ length: 1000 }, (_, id) => ({
  id, name: `Across the Alps ${id}`, city: 'Bern', price: 19.9, seats: 12, isOpen: true, tags: ['hiking', 'mountains'],
  note: null, ...moreOf(id),
}))
const values = {
  'plain': rowsWith(() => ({})),
  'one date': rowsWith(id => id ? {} : { note: new Date() }),
  'a date in each row': rowsWith(() => ({ note: new Date() })),
}

/** For each of the `count` things that `work` does. */
async function microsecondsOf(count, work) {
  const began = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(began)
  return (user + system) / count
}

/** The first calls are left out, because the compiler is still at work. */
async function timeCalls(count, call) {
  async function repeat(times) {
    for (let done = 0; done < times; done++) await call()
  }
  await repeat(count / 2)
  return microsecondsOf(count, () => repeat(count))
}

async function timeValues(count) {
  const times = {}
  for (const [name, rows] of Object.entries(values)) {
    const text = JSON.stringify(rows)
    let key
    const miss = () => tribe.cacheWithRefresh(key = `tours:${randomUUID()}`, () => rows, { ttl: 60 })
    const hit = () => tribe.cacheWithRefresh(key, () => assert.fail('the value is not cached'), { ttl: 60 })
    times[`a miss, ${name}`] = await timeCalls(count, miss)
    times[`bare: a miss, ${name}`] = await timeCalls(count, () => JSON.parse(JSON.stringify(rows)))
    times[`a hit, ${name}`] = await timeCalls(count, hit)
    times[`bare: a hit, ${name}`] = await timeCalls(count, () => JSON.parse(text))
    assert.deepEqual(await hit(), rows)
  }
  return times
}

async function post(path, content) {
  const response = await fetch(process.env.TRIBE_URL + path, {
    method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(content),
  })
  assert(response.ok)
  return response.json()
}

/** A client from before `defineJob` makes the same requests with its calls that take strings. */
function emptyJobIn(queue) {
  const job = tribe.defineJob?.('empty', { queue })
  return {
    enqueue: payload => job ? job.enqueue(payload) : tribe.enqueue('empty', payload, { queue }),
    work: (handler, options) =>
      job ? tribe.worker([job.handle(handler, options)]) : tribe.worker('empty', handler, { queue, ...options }),
  }
}

async function timeSmallCalls(count) {
  const [name, value] = [randomUUID(), { id: 7, name: 'Ada', email: 'ada@example.com' }]
  const { enqueue } = emptyJobIn(name)
  await tribe.set(name, value)
  const hit = () => tribe.cacheWithRefresh(name, () => assert.fail('the value is not cached'), { ttl: 60 })
  const bareHit = async () => (await fetch(`${process.env.TRIBE_URL}/v1/cache/${name}`)).json()
  return {
    'a hit, small': await timeCalls(count, hit),
    'an enqueue': await timeCalls(count, () => enqueue(value)),
    'bare: a hit, small': await timeCalls(count, bareHit),
    'bare: an enqueue': await timeCalls(count, () => post('/v1/jobs', { type: 'empty', queue: name, payload: value })),
  }
}

async function workBare(queue, count, concurrency) {
  for (let done = 0; done < count;) {
    const { jobs } = await post(`/v1/queues/${queue}/lease`, { max: concurrency })
    await post('/v1/jobs/settle', { settlements: jobs.map(({ id, token }) => ({ id, token, outcome: 'complete' })) })
    done += jobs.length
  }
}

async function work(queue, count, concurrency) {
  let [worker, done] = [undefined, 0]
  await new Promise(resolve => {
    worker = emptyJobIn(queue).work(async () => { if (++done === count) resolve() }, { concurrency })
  })
  await worker.stop()
}

async function timeJobs(count, concurrency) {
  async function timeOne(drain, jobCount) {
    const queue = randomUUID()
    await tribe.enqueueMany(Array(jobCount).fill({ type: 'empty', queue }))
    return microsecondsOf(jobCount, () => drain(queue, jobCount, concurrency))
  }

  const name = `a job, ${concurrency} at once`
  for (const drain of [work, workBare]) await timeOne(drain, Math.ceil(count / 2))
  return { [name]: await timeOne(work, count), [`bare: ${name}`]: await timeOne(workBare, count) }
}

const loads = { values: timeValues, calls: timeSmallCalls, jobs: timeJobs }
console.log(JSON.stringify(await loads[load](...numbers.map(Number))))
