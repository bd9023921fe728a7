// Runs random handlers, and cuts them off at random points: node random-handlers.js FIRST_SEED COUNT
//
// Each run notes what it sees: results, the winners of races and the ends of waits. Its notes must agree with those of
// all other runs as far as both go. With TRIBE_URL the jobs are on that node, and otherwise in the imitation.
import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import * as tribe from '../dist/tribe.js'

const runsMax = 500

/** Returns a function that draws a whole number below its argument. */
function randomFrom(seed) {
  let state = Math.imul(seed, 0x9e3779b1)
  return bound => {
    state = Math.imul(state, 1664525) + 1013904223 >>> 0
    return Math.floor(state / 2 ** 32 * bound)
  }
}

/** A part of a handler. `ticks`: how many layers of async helpers its result passes through. */
function randomPart(random, name, depth) {
  const kind = ['run', 'try', 'sequence', 'all', 'race', 'race', 'branch'][random(depth ? 7 : 2)]
  const length = ['run', 'try'].includes(kind) ? 0 : 2 + random(2)
  const parts = Array.from({ length }, (_, index) => randomPart(random, `${name}.${index}`, depth - 1))
  return { kind, name, parts, ticks: random(30) }
}

class Trial {
  /** The notes of the run that got furthest. */
  notes = []
  faults = []
  /** The steps whose outcome some run has seen. */
  saved = new Set()

  constructor(seed) {
    const random = randomFrom(seed)
    this.random = random
    this.queue = `random-${seed}`
    this.phases = ['a', 'b', 'c'].map(name => ({ part: randomPart(random, name, 2), wait: random(4) }))
  }

  async play() {
    const { queue, random } = this
    const { id } = await tribe.enqueue('trial', null, { queue, backoff: { base: '1h' } })
    for (let runs = 0; runs < runsMax; runs++) {
      await tribe.processQueue('trial', (_, job) => this.handle(job), { queue, max: 1, time: '1d' })
      const { state, attempts } = await tribe.getJob(id)
      assert.deepEqual(this.faults, [])
      assert.match(attempts.at(-1).error?.message ?? 'planned', /^planned/)
      if (state === 'completed') return assert.equal(this.notes.at(-1), 'end')

      if (random(2)) await tribe.notifyJob(id, ['a', 'b', 'c', 'yes', 'no'][random(5)], random(1000))
      await tribe.retryJob(id, { force: true })
    }
    assert.fail('the job does not end')
  }

  async handle({ id, step }) {
    const run = { id, step, noteCount: 0, racers: [], hasFailed: false }
    for (const { part, wait } of this.phases) {
      await this.follow(part, run)
      // A wait must run alone, so the losers of races have to end first.
      while (run.racers.length) await run.racers.pop()
      if (wait === 1) await step.sleep(part.name, '1h')
      if (wait === 2) this.note(run, JSON.stringify(await step.waitFor(part.name, '1h')))
      if (wait === 3) this.note(run, JSON.stringify(await step.waitForAny(`after ${part.name}`, ['yes', 'no'], '1h')))
    }
    this.note(run, 'end')
  }

  /** Returns a number that depends on all that the part has seen. */
  async follow(part, run) {
    const value = await this.evaluate(part, run)
    for (let tick = 0; tick < part.ticks; tick++) await undefined
    this.note(run, `${part.kind} ${part.name}: ${value}`)
    return value
  }

  async evaluate({ kind, name, parts }, run) {
    const follow = part => this.follow(part, run)
    switch (kind) {
      case 'run':
      case 'try': {
        const outcome = await run.step[kind](name, () => this.work(kind, name, run), { attempts: 2 }).catch(error => {
          run.hasFailed = true
          throw error
        })
        this.saved.add(name)
        return kind === 'run' ? outcome : outcome.value ?? -outcome.failure.message.split(' ')[1]
      }
      case 'sequence':
        return parts.reduce(async (sum, part) => await sum + await follow(part), 0)
      case 'all':
        return (await Promise.all(parts.map(follow))).reduce((sum, value) => sum + value)
      case 'race': {
        const racers = parts.map(follow)
        run.racers.push(...racers)
        return Promise.race(racers)
      }
      case 'branch':
        return await follow(parts[0]) % 2 ? follow(parts[1]) : 0
    }
  }

  /** Takes another time and has another result at each call. It may fail, lose the lease or use up the run's time. */
  async work(kind, name, { id }) {
    const { random } = this
    if (this.saved.has(name)) this.faults.push(`${name} ran again`)
    for (let turns = random(4); turns; turns--) await nextTurn()

    const fate = random(16)
    if (fate === 0) await tribe.cancelJob(id)
    if (fate === 1) Object.defineProperty(performance, 'timeOrigin', { value: performance.timeOrigin + 20_000, configurable: true })
    if (fate === 2 || kind === 'try' && fate > 11) throw new Error(`planned ${random(1000)}`)
    if (fate === 3 && kind === 'try') throw new tribe.Discard(`planned ${random(1000)}`)
    return random(1000)
  }

  /** An error ends the races that it is part of, so a run has nothing to compare after one. It starts no step either. */
  note(run, text) {
    if (run.hasFailed) return
    const index = run.noteCount++
    this.notes[index] ??= text
    if (this.notes[index] !== text) this.faults.push(`one run saw '${this.notes[index]}', and another '${text}'`)
  }
}

const [first, count] = process.argv.slice(2).map(Number)
for (let seed = first; seed < first + count; seed++) {
  if (!process.env.TRIBE_URL) tribe.useTestTribe({ replay: seed % 3 === 0 })
  await new Trial(seed).play().catch(cause => { throw new Error(`Seed ${seed} fails`, { cause }) })
}
console.log(`${count} seeds pass`)
