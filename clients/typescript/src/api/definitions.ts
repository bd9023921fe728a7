import type { Handler, WorkOptions } from '../api.js'
import type { Outbox } from '../outbox/api.js'
import type { EnqueueOptions, JobToEnqueue } from './jobs.js'
import type { LimitNumbers } from './limits.js'
import type { TimeSpan } from './time.js'

type Unchanged = string | number | boolean | bigint | null | undefined

/** A value as a handler gets it: a `Date` is a string, and an instance has lost its methods. */
export type Arrived<Value> =
  unknown extends Value ? Value
    : Value extends Unchanged ? Value
    : Value extends { toJSON(): infer Json } ? Arrived<Json>
    : Value extends ReadonlyMap<infer Key, infer Item> ? Map<Arrived<Key>, Arrived<Item>>
    : Value extends ReadonlySet<infer Item> ? Set<Arrived<Item>>
    : Value extends readonly (infer Item)[]
      ? number extends Value['length'] ? Arrived<Item>[] : { [Index in keyof Value]: Arrived<Value[Index]> }
    : Value extends object
      ? { [Name in keyof Value as Value[Name] extends Function ? never : Name]: Arrived<Value[Name]> }
    : null

/** The part of a Standard Schema that the client uses, such as one of Zod, Valibot or ArkType. */
export interface PayloadSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly validate: (value: unknown) => unknown
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}

/** The same text for every job, or a function that makes it from the payload. */
export type KeyOf<Payload> = string | ((payload: Payload) => string)

/** The options of `enqueue`, with keys, tags and a cost that may depend on the payload. */
export interface DefinitionOptions<Payload> extends Omit<EnqueueOptions,
  'runAt' | 'tags' | 'unique' | 'debounce' | 'replace' | 'sequence' | 'limit' | 'idempotencyKey'> {
  tags?: KeyOf<Payload>[] | ((payload: Payload) => string[])
  unique?: KeyOf<Payload> | { key: KeyOf<Payload>; until?: 'finished' | 'started' | TimeSpan }
  debounce?: { key: KeyOf<Payload>; for: TimeSpan; max?: TimeSpan }
  replace?: KeyOf<Payload>
  sequence?: KeyOf<Payload> | { key: KeyOf<Payload>; onDead?: 'continue' | 'block' }
  limit?: LimitNumbers & { key: KeyOf<Payload>; cost?: number | ((payload: Payload) => number) }
  /** Only a function, since one fixed key would allow one job a day. */
  idempotencyKey?: (payload: Payload) => string
}

/** A declared job with its handler, for `worker`, `processQueue`, `receive` and `drain`. */
export interface JobHandler {
  readonly type: string
  readonly queue: string
  /** Checks the payload against the schema, and calls the function that `handle` was given. */
  readonly run: Handler<unknown>
  readonly options: Omit<WorkOptions, 'queue'>
}

/** A declared job. The options of a call replace the declared ones, except that its tags are added. */
export interface JobDefinition<Payload, Handled = Arrived<Payload>> {
  readonly type: string
  readonly queue: string
  /** Like the function `enqueue`. It also rejects a payload that the schema refuses. */
  enqueue: (payload: Payload, options?: Omit<EnqueueOptions, 'queue'>) => Promise<{ id: string; duplicate: boolean }>
  /** The job for `outbox.enqueue`, `enqueueMany`, `step.spawn` or `schedule`. Nothing is sent. */
  prepare: (payload: Payload, options?: Omit<EnqueueOptions, 'queue'>) => JobToEnqueue
  /** Starts nothing: pass the result to `worker`, in a list. */
  handle: (handler: Handler<Handled>, options?: Omit<WorkOptions, 'queue'>) => JobHandler
}

/** For a list of handlers. Each handler's own options come first, and each has a `concurrency` of its own. */
export interface WorkerOptions extends Omit<WorkOptions, 'queue'> {
  /** The worker also runs this outbox's relay. */
  outbox?: Pick<Outbox, 'relay'>
}
