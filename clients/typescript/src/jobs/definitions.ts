import { TribeError, type Handler, type Tribe, type WorkOptions } from '../api.js'
import type { DefinitionOptions, JobDefinition, JobHandler, PayloadSchema } from '../api/definitions.js'
import type { EnqueueOptions, JobToEnqueue } from '../api/jobs.js'
import { checkOptions, optionError } from '../common/time.js'
import { decode, encode, plainJSON, refuse, shortened } from '../common/values.js'
import { wholeCostOf } from './costs.js'
import { isJobName } from './jobs.js'

// ---- Declared jobs ----
//
// A definition only fills in the arguments of the calls that take strings, so nodes know nothing of it. It holds no
// handler, which keeps the worker's code out of a web bundle.

type Declared = DefinitionOptions<any> & { schema?: PayloadSchema<any, any> }

interface SchemaIssue {
  message: string
  path?: readonly (PropertyKey | { key: PropertyKey })[]
}

const keyOptions = ['unique', 'debounce', 'replace', 'sequence', 'limit', 'idempotencyKey']
const sharedOptions = `delay priority maxAttempts backoff tags ${keyOptions.join(' ')} expiresIn timeout onComplete `
  + 'onDead trace'
/** The options of a worker, apart from its queue. */
export const handlerOptions = 'concurrency lease timeout isFailure keepResult waitsForBreakers onError'
/** Issues that the error for a refused payload lists. */
const schemaIssuesMax = 5

/** Keeps `{ delay: undefined }` from erasing a declared option. */
const withoutUndefined = <Options extends object>(options: Options): Options =>
  Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Options

/** A copy of the options, with each key and tag replaced by what `change` makes of it. */
function mapKeys(options: object, change: (key: unknown, option: string) => unknown): Record<string, any> {
  const mapped: Record<string, any> = { ...options }
  for (const name of keyOptions) {
    const value = mapped[name]
    if (value == null) continue
    mapped[name] = typeof value === 'object' ? { ...value, key: change(value.key, name) } : change(value, name)
  }
  if (Array.isArray(mapped.tags)) mapped.tags = mapped.tags.map(tag => change(tag, 'tags'))
  return mapped
}

function checkDefinition(type: string, declared: Declared): void {
  checkOptions('defineJob', declared, `queue schema ${sharedOptions}`)
  if (!isJobName(type) || !isJobName(declared.queue ?? 'default')) {
    throw optionError("A job's type and queue need names of 1 to 512 bytes without control characters")
  }
  if (declared.schema !== undefined && typeof declared.schema?.['~standard']?.validate !== 'function') {
    throw optionError(`The schema of the job '${type}' is not a Standard Schema`)
  }

  mapKeys(declared, (key, option) => {
    if (typeof key === 'function' || option !== 'idempotencyKey' && !/\{[\w.]+\}/.test(String(key))) return
    throw optionError(`${option} of the job '${type}' would be '${key}' for every payload; pass a function of it`)
  })
}

/** In JavaScript, a renamed field makes `booking:${id}` the same key for all customers. */
function checkedKey(key: unknown, payload: unknown, subject: string): string {
  if (typeof key !== 'string' || !key) throw optionError(`${subject} must give a string that is not empty`)
  if (/\bundefined\b/.test(key) && !plainJSON(payload)?.includes('undefined')) {
    throw optionError(`${subject} gave a text with 'undefined' in it; does the payload lack a field?`)
  }
  return key
}

function optionsFor(type: string, payload: unknown, declared: Declared, given: EnqueueOptions): EnqueueOptions {
  const { tags: addedTags = [], ...replacements } = withoutUndefined(given)
  const checked = (key: unknown, option: string): string =>
    checkedKey(key, payload, `The function for ${option} of the job '${type}'`)
  const options = mapKeys({ ...declared, ...replacements },
    (key, option) => typeof key === 'function' ? checked(key(payload), option) : key)
  if (typeof options.limit?.cost === 'function') {
    options.limit.cost = wholeCostOf(options.limit.cost(payload), `The cost of the job '${type}'`)
  }

  const declaredTags = typeof options.tags === 'function'
    ? [options.tags(payload)].flat().map(tag => checked(tag, 'tags')) : options.tags ?? []
  const tags = [...new Set([declaredTags, addedTags].flat())]
  return withoutUndefined({ ...options, tags: tags.length ? tags : undefined }) as EnqueueOptions
}

function issueText({ message, path = [] }: SchemaIssue): string {
  const place = path.map(part => String(typeof part === 'object' ? part.key : part)).join('.')
  return shortened(place ? `${place}: ${message}` : message, 200)
}

/** The schema's output for a payload that has arrived. */
function validated(type: string, schema: PayloadSchema<any, any>, payload: unknown): unknown {
  const result: any = schema['~standard'].validate(payload)
  if (typeof result.then === 'function') {
    result.then(undefined, () => undefined)
    throw optionError(`The schema of the job '${type}' is asynchronous; do such checks in the handler`)
  }
  if (!result.issues) return result.value
  const issues = result.issues.slice(0, schemaIssuesMax).map(issueText).join('; ')
  throw new TribeError(`The payload of the job '${type}' does not fit its schema: ${issues}`, 422, 'invalid_payload')
}

/** The enqueue itself gives the warnings. */
const asArrived = (payload: unknown): unknown => decode(encode(payload, false, () => undefined, refuse).text ?? 'null')

export function definitionsOver(enqueue: Tribe['enqueue']): Tribe['defineJob'] {
  return (type: string, definition: Declared = {}): JobDefinition<any, any> => {
    checkDefinition(type, definition)
    const { schema, queue = 'default', ...declared } = definition

    function prepare(payload: unknown, given: EnqueueOptions = {}): JobToEnqueue {
      checkOptions(`the job '${type}'`, given, `runAt ${sharedOptions}`)
      if (schema) validated(type, schema, asArrived(payload))
      // Even the default queue is named, so that a spawn from another queue is refused and strands no child.
      return { type, payload, queue, ...optionsFor(type, payload, declared, given) }
    }

    return {
      type, queue, prepare,

      async enqueue(payload, given) {
        const { type: _type, payload: _payload, ...options } = prepare(payload, given)
        return enqueue(type, payload, options)
      },

      handle(handler, options = {}) {
        checkOptions('handle', options, handlerOptions)
        if (typeof handler !== 'function') throw optionError(`The handler of the job '${type}' is not a function`)
        const run: Handler<unknown> = (payload, job) =>
          handler(schema ? validated(type, schema, payload) : payload, job)
        return { type, queue, run, options: withoutUndefined(options) }
      },
    }
  }
}

/** A handler by its type alone takes the jobs of every queue. */
export type RoutedHandler = Omit<JobHandler, 'queue' | 'options'> & { queue?: string; options: WorkOptions }

export type Handlers = readonly JobHandler[] | Record<string, Handler<any>>

/** Throws unless this is a list of handlers for different jobs. */
export function checkHandlers(call: string, handlers: readonly JobHandler[]): void {
  if (!Array.isArray(handlers) || handlers.some(each => typeof each?.run !== 'function')) {
    throw optionError(`${call} takes a list of handlers, such as [mail.handle(send)]`)
  }
  const twice = handlers.find((each, index) => findHandler(handlers.slice(0, index), each))
  if (twice) throw optionError(`${call} has two handlers for '${twice.type}' in the queue '${twice.queue}'`)
}

export function listHandlers(call: string, handlers: Handlers): readonly RoutedHandler[] {
  if (!Array.isArray(handlers)) return Object.entries(handlers).map(([type, run]) => ({ type, run, options: {} }))
  checkHandlers(call, handlers)
  return handlers
}

export const findHandler = (
  handlers: readonly RoutedHandler[], job: { type: string; queue: string }): RoutedHandler | undefined =>
  handlers.find(({ type, queue = job.queue }) => type === job.type && queue === job.queue)
