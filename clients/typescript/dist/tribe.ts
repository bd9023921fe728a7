/* eslint-disable */
/**
 * Tribe for web applications: a cache, a job queue, circuit breakers and metrics, in one file without dependencies.
 *
 * It needs nothing but `fetch`, and runs on servers: Node.js 18 and later, Bun, Deno, edge runtimes. Two variables set
 * it up:
 *
 *     TRIBE_URL=http://10.0.0.1:8080,http://10.0.0.2:8080     the next node is asked when one does not answer
 *     TRIBE_TOKEN=…                                           with the roles read, write and jobs
 *
 * The cache, breakers and metrics never throw because of Tribe: without a node, pages still work. Jobs tell the truth:
 * `enqueue` rejects unless the job is on disk.
 */

export interface Settings {
  /** Addresses of nodes, with commas between. Default: the variable `TRIBE_URL`. */
  url?: string | undefined
  /** The addresses that `grant` gives to pages. Default: the variable `TRIBE_BROWSER_URL`, or else `url`. */
  browserUrl?: string | undefined
  /** Default: the variable `TRIBE_TOKEN`. */
  token?: string | undefined
  /** Keeps a serverless function alive for work that outlasts the response. Default: that of the platform, if any. */
  waitUntil?: (work: Promise<unknown>) => void
  /** Sends all requests to nodes. Default: `node:http` in Node.js, unless the global `fetch` has a proxy or a mock. */
  fetch?: ((url: string, options: RequestInit) => Promise<Response>) | undefined
}

export interface CacheOptions {
  /** How long the value is fresh. Default: until it is deleted. */
  ttl?: TimeSpan
  /** How long after that callers still get the old value, while one of them loads a new one. Default: not at all. */
  stale?: TimeSpan
  /** Names of groups, for `invalidate({ tag })`. */
  tags?: string[]
}

export interface RefreshOptions extends CacheOptions {
  /** How long a load may take, up to 10 minutes. Default: 20 s. The key's recent slow loads raise it. */
  loadTime?: TimeSpan
}

export interface WorkOptions {
  /** Default: `'default'`. */
  queue?: string
  /** Jobs that run at the same time. Default: 1. */
  concurrency?: number
  /** If this process dies, its jobs go to others after this time. A job may run for longer. Default: `'30s'`. */
  lease?: TimeSpan
  /** An attempt fails after this time or the job's own, and `job.signal` is aborted. Default: no limit. */
  timeout?: TimeSpan
  /** Whether a value that the handler returned is a failed attempt. Default: see `Handler`. */
  isFailure?: (result: any) => boolean
  /** Stores what the handler returns, up to 1 MiB of JSON, for `getJob`. */
  keepResult?: boolean
  /** A job that meets an open breaker waits for it, and spends no attempt. Default: it fails. */
  waitsForBreakers?: boolean
  /**
   * Called for each failed attempt, and for each failure that `step.try` saves. The job does not wait for it, and is
   * not affected if it throws. Default: each failed attempt is logged.
   */
  onError?: (error: any, job: Omit<Job, 'signal' | 'step' | 'progress' | 'log'>) => unknown
}

export interface ReceiveOptions extends Pick<WorkOptions, 'timeout' | 'isFailure' | 'keepResult' | 'onError'> {
  /** A line of the nodes' `jobs.push.keysFile`. Default: the variable `TRIBE_SIGNING_KEY`. */
  key?: string | undefined
}

export interface ScheduleOptions
  extends Omit<EnqueueOptions, 'idempotencyKey' | 'runAt' | 'debounce' | 'replace' | 'sequence' | 'trace'> {
  /** A name like `'Europe/Brussels'`. Default: UTC. */
  timeZone?: string
  /** Ticks that were missed by over a minute get one job together (the default), or none. */
  misfire?: 'fire_once' | 'skip'
  /** Lets a tick's job start while an earlier one runs. Default: one at a time, unless the job has a `limit`. */
  overlap?: boolean
  /** Creates the schedule even if another queue has one with this id and job type. Both then fire. */
  alsoInOtherQueues?: boolean
}

export interface ProcessOptions extends WorkOptions {
  /** End after this many jobs. */
  max?: number
  /** Start no job after this time. Default: `'50s'`, as serverless functions often have a minute. */
  time?: TimeSpan
}

export interface Job {
  id: string
  type: string
  /** 1 for the first attempt. */
  attempt: number
  /** The lease's token. A later lease of the job has a greater one, compared as text, so late writes can be refused. */
  token: string
  /** An RFC 3339 time. */
  enqueuedAt: string
  /** The context in which it was enqueued; see `traceJobs`. */
  trace?: TraceContext
  /**
   * Aborted when the job is cancelled, its `timeout` is over, or a node says that its lease is lost. Under `receive`
   * it is also aborted with the request's signal. Once the handler has read this property, a step or handler that
   * returns after the abort fails with the abort's reason, because its work may be incomplete.
   */
  signal: AbortSignal
  step: Steps
  /**
   * Shows up to 64 KiB of plain JSON in `getJob` and the dashboard. It never waits or throws. The newest value is sent at
   * most once a second, and the last one before the job ends. If the job is cancelled, the answer aborts `signal`.
   *
   * @example job.progress({ done: 40, of: 100 })
   */
  progress(value: unknown): void
  /**
   * Adds a line to the job's log, for `getJobLog` and the dashboard. It never waits or throws. The text and the JSON of
   * the fields may have 4 KiB each, and a job keeps its newest 64 KiB. The default level is `'info'`.
   *
   * @example job.log('asked the model', { tokens: 1200 })
   */
  log(text: string, fields?: unknown, level?: LogLevel): void
}

/**
 * Does a job. To throw is a failed attempt, and so is returning `{ data: null, error }` or a `Response` with 4xx or
 * 5xx. An array fails if it holds such an `error` for an outage or a 401.
 * `throw new Discard()` makes the attempt the last one, and `throw new Retry({ after })` times the next.
 */
export type Handler<Payload> = (payload: Payload, job: Job) => unknown

export interface CallOptions<Result = unknown> {
  /** The call fails after this time, and its signal is aborted. Default: no limit. */
  timeout?: TimeSpan
  /** Throws the caller's own mistakes, such as a declined card, instead of giving the fallback. */
  throwCallerErrors?: boolean
  /**
   * Gives the fallback only if the call was not made, and throws every error. For payments and the like: a call that
   * failed or timed out may still have taken effect. Inside a job, an open breaker then throws too, so
   * that the job does not complete without the call. Default: on for `safeStripeCall` and `safeEmailCall`.
   */
  throwIfTried?: boolean
  /** Whether a thrown error is the caller's mistake, and so no outage. `undefined` leaves it to the built-in rule. */
  isCallerError?: (error: any) => boolean | undefined
  /** Whether a returned value counts as a failure. Default: as for a `Handler`, but of the 4xx only 429. */
  isFailure?: (result: Result) => boolean
}

export interface Breaker {
  /**
   * Calls a service, unless it is known to be down. Gives `fallback` if it is, or if `call` throws; without a fallback
   * it throws. `null` is a fallback, `undefined` is none. A value that `call` returns is always handed on.
   */
  call<Result>(call: () => Result | Promise<Result>): Promise<Result>
  call<Result, Fallback>(call: () => Result | Promise<Result>, fallback: Fallback): Promise<Result | Fallback>
  call<Result, Fallback>(
    call: (signal: AbortSignal) => Result | Promise<Result>, fallback: Fallback, options: CallOptions<Result>
  ): Promise<Result | Exclude<Fallback, undefined>>
}

/**
 * Up to 10. Each combination of values is a series of its own, so use no ids. Names have letters, digits and `_`, and
 * `metric` is taken.
 */
export type Labels = Record<string, string | number | boolean | undefined>

export interface Tracker {
  /** A request that was answered. `route` is a pattern like `/products/:id`, so that there are not too many. */
  request(route: string, status: number, milliseconds: number, method?: string): void
  /** A database query. */
  query(milliseconds: number): void
  /** A user who is active now. Nodes keep a hash of the id. */
  user(id: string | number): void
  error(error: unknown, route?: string): void
  /** A call to another service. Those through a circuit breaker are counted by themselves. */
  operation(name: string, ok: boolean, milliseconds: number): void
  /** Adds to a counter of your own. `by` is not negative. Default: 1. */
  count(name: string, by?: number, labels?: Labels): void
  /** Sets a gauge of your own, which keeps its latest value. */
  gauge(name: string, value: number, labels?: Labels): void
  /** Records how long something of your own took. */
  timing(name: string, milliseconds: number, labels?: Labels): void
}

/** What a page needs in order to listen. Send it as JSON. */
export interface Grant {
  grant: string
  /** An RFC 3339 time. */
  expiresAt: string
  /** In random order, which spreads the pages over the nodes. */
  urls: string[]
}

export interface Tribe {
  /**
   * The cached value, or else what `load` returns, which is then cached. Of all callers that miss a key at the same
   * time, in all processes, one loads. Without a node the value comes from the memory of this process, or from `load`.
   *
   * Values travel as JSON; a `Date`, `bigint`, `Map` or `Set` comes back as such.
   *
   * @example const products = await cacheWithRefresh('products', () => db.product.findMany(), { ttl: 300 })
   */
  cacheWithRefresh<Value>(key: string, load: () => Value | Promise<Value>, options?: RefreshOptions): Promise<Value>
  /** The cached value; `null` if there is none. */
  get<Value = unknown>(key: string): Promise<Value | null>
  /** Caches a value. False: no node confirmed it. In an outage, the key is then deleted as by `del`. */
  set(key: string, value: unknown, options?: CacheOptions): Promise<boolean>
  /**
   * Deletes a cached value. False: no node confirmed it. After silence, a 429 or a 5xx, the client goes on trying
   * for as long as this process lives, and does not serve the old value meanwhile.
   */
  del(key: string): Promise<boolean>
  /**
   * Deletes every cached value with a tag, or whose key has a prefix, on all nodes. With a list of tags, one of
   * them is enough. False: no node could be told, of one tag at least. It is then tried again like `del`.
   *
   * @example await invalidate({ tag: 'products' })
   */
  invalidate(values: { tag: string | readonly string[] } | { prefix: string }): Promise<boolean>

  /**
   * Declares a job whose payload is checked by a Standard Schema, both at the enqueue and before the handler.
   *
   * @example export const mail = defineJob('mail', { schema: z.object({ to: z.string() }) })
   */
  defineJob<Input, Output>(
    type: string, options: DefinitionOptions<Input> & { schema: PayloadSchema<Input, Output> },
  ): JobDefinition<Input, Output>
  /**
   * Declares a job's type, queue, options and payload once, so that the compiler checks every use.
   *
   * @example export const mail = defineJob<Mail>('mail', { queue: 'mail', sequence: ({ user }) => `user:${user}` })
   */
  defineJob<Payload = void>(
    type: string, options?: DefinitionOptions<Payload> & { schema?: never }): JobDefinition<Payload>
  /**
   * Adds a job and resolves once it is on disk. Rejects with a `TribeError` if it may not be. `duplicate`: a job with
   * the same `unique`, `debounce` or `replace` key was there, and `id` is that one's.
   *
   * The handler gets a `bigint`, `Map` or `Set` in the payload as such, and a `Date` as text. It rejects a
   * value of which JSON keeps nothing, such as an `ArrayBuffer` or a promise.
   *
   * @example await enqueue('send_email', { to: 'user@example.com', subject: 'Welcome!' }, { delay: '10m' })
   */
  enqueue<Payload>(
    type: string, payload: Payload, options?: EnqueueOptions): Promise<{ id: string; duplicate: boolean }>
  /**
   * Adds jobs in batches of up to 1,000, and resolves with their answers in the same order. A batch without an
   * `idempotencyKey` is stored whole or not at all. After a failure, the `ids` of the `TribeError` tells which jobs are
   * stored.
   *
   * @example await enqueueMany(orders.map(order => ({ type: 'receipt', payload: order.id })))
   */
  enqueueMany(jobs: Iterable<JobToEnqueue>): Promise<{ id: string; duplicate: boolean }[]>
  /**
   * For jobs that must exist exactly if a PostgreSQL transaction commits. They wait in the table `tribe_outbox`.
   *
   * @example const outbox = createOutbox({ query: (sql, values) => pool.query(sql, values) })
   */
  createOutbox(settings: OutboxSettings): Outbox
  /**
   * Does the waiting jobs of a type and returns how many there were: for a cron route. A job that fails is tried again
   * later, with growing pauses. While a limit of the queue holds jobs back, it waits for them, up to `time`, but
   * not for a pause. It warns and ends once a job that no worker takes has blocked an ordered queue for five seconds.
   *
   * @example await processQueue('send_email', (mail: Mail) => mailer.send(mail))
   */
  processQueue<Payload>(
    type: string, handler: Handler<Payload>, options?: ProcessOptions): Promise<{ done: number; failed: number }>
  /** The same for declared jobs. All handlers work at once, and each has its own `max`. */
  processQueue(
    handlers: readonly JobHandler[], options?: Omit<ProcessOptions, 'queue'>): Promise<{ done: number; failed: number }>
  /**
   * Does declared jobs as they come, until it is stopped. `stop` resolves when the last one has ended.
   *
   * @example const running = worker([mail.handle(send), booking.handle(run, { concurrency: 10 })], { outbox })
   */
  worker(handlers: readonly JobHandler[], options?: WorkerOptions): { stop(): Promise<void> }
  /** Does jobs of a type as they come, until it is stopped. `stop` resolves when the last one has ended. */
  worker<Payload>(type: string, handler: Handler<Payload>, options?: WorkOptions): { stop(): Promise<void> }
  /**
   * A route handler for the jobs that Tribe pushes, with a handler for each type. It refuses calls without a valid
   * signature.
   *
   * @example export const POST = receive([mail.handle(send)])
   * @example export const POST = receive({ send_email: (mail: Mail) => mailer.send(mail) })
   */
  receive(
    handlers: readonly JobHandler[] | Record<string, Handler<any>>, options?: ReceiveOptions,
  ): (request: Request) => Promise<Response>
  /**
   * Has Tribe enqueue a job at each tick of `cron`, and resolves with the next five. Calling it again with the same
   * `id` replaces the schedule and loses no tick. A new one is refused if another queue has this `id` and `type`.
   *
   * @example await schedule('sales-report', '0 3 * * *', 'report', {}, { timeZone: 'Europe/Brussels' })
   */
  schedule(id: string, cron: string, type: string, payload?: unknown, options?: ScheduleOptions): Promise<{ next: string[] }>
  /**
   * The same for a declared job.
   *
   * @example await schedule('sales-report', '0 3 * * *', report.prepare(), { timeZone: 'Europe/Brussels' })
   */
  schedule(
    id: string, cron: string, job: JobToEnqueue, options?: Omit<ScheduleOptions, 'queue'>): Promise<{ next: string[] }>
  /** Deletes a schedule. False: there was none. */
  unschedule(id: string, options?: { queue?: string }): Promise<boolean>
  /** The job with this id; `null` if there is none. `wait`: for up to a minute, until it has ended. */
  getJob<Payload = unknown>(id: string, options?: { wait?: TimeSpan }): Promise<JobDetails<Payload> | null>
  /** The lines of `job.log`; `null` if there is no such job. For only the new ones, pass the last `next` as `from`. */
  getJobLog(id: string, options?: { from?: number }): Promise<JobLog | null>
  /**
   * Yields the matching jobs, and fetches them page by page. It throws if a part of the job store does not answer, so a
   * loop that ends has seen the whole list. In a job with steps, call it inside a step.
   *
   * @example for await (const child of listJobs({ parent: job.id, state: 'dead' })) unpaid.push(child.payload)
   */
  listJobs<Payload = unknown>(filter?: JobFilter): AsyncIterableIterator<ListedJob<Payload>>
  /**
   * With `children: false`, cancels only the job itself. With `force`, its sequence goes on at once.
   *
   * @example await cancelJob(id, { children: false })
   */
  cancelJob(id: string, options: CancelOptions | undefined): Promise<boolean>
  /**
   * Cancels a job and then its unfinished descendants, even if the job itself has ended. Follow-ups are spared. If it
   * rejects, repeat it. False: the job is unknown, or is completed or dead and had none to cancel. A dead job that
   * blocks its sequence is cancelled. It fits `ids.map`.
   */
  cancelJob(id: string): Promise<boolean>
  /**
   * Does `cancelJob` for each job with a tag, and resolves with the number of those that it has cancelled. If it
   * rejects, repeat it.
   *
   * @example await cancelJobs({ tag: `booking:${id}` })
   */
  cancelJobs(jobs: { tag: string; queue?: string; children?: boolean }): Promise<number>
  /**
   * With `force`, also reruns a completed job, ends a wait as if its time were up, and runs a job that a newer one has
   * taken over, or whose sequence has gone on. `completed` allows only the first of these. With `from`, a job that
   * is not running runs again from that step.
   *
   * @example await retryJob(id, { force: true })
   * @example await retryJob(id, { from: 'labelled', completed: true })
   */
  retryJob(id: string, options: RetryOptions | undefined): Promise<boolean>
  /**
   * Runs a dead, cancelled or delayed job now. A job that is ready or held only loses its deadline. False: the job has
   * completed, is in a wait, is running or is unknown, a newer job has taken its key, or its sequence has gone on or
   * holds it back. It fits `ids.map`.
   *
   * A job that changes during the call is left alone. The result is then true, unless the job has expired, was
   * replaced, or is due with its deadline.
   */
  retryJob(id: string): Promise<boolean>
  /**
   * Replaces the payload or one step's result of a job that is not running. It starts nothing, and no
   * other step runs again. `{ step }` alone forgets that step.
   *
   * @example const { old } = await editJob(id, { step: 'commission', result: 520 })
   */
  editJob(id: string, edit: JobEdit): Promise<EditedJob>
  /**
   * Ends the wait for this name, in the job with an id or in all jobs with a tag. A job that is not waiting yet
   * keeps the notification, and the first one stands. False: it came too late, or there is no such job. If some jobs
   * with the tag are unfinished, only they decide the answer.
   *
   * @example await notifyJob({ tag: `booking:${id}` }, 'review', { stars: 5 })
   */
  notifyJob(job: string | { tag: string; queue?: string }, name: string, data?: unknown): Promise<boolean>
  /**
   * Overrides the numbers of a limit key, or pauses it, also before it has a job. Running jobs go on. `null` removes
   * the whole override, with any pause. It needs the role admin.
   *
   * @example await setLimit('docs', `llm:${customer}`, { concurrency: 10 })
   */
  setLimit(queue: string, key: string, change: LimitChange | null): Promise<void>
  /** A limit key's numbers, its jobs, and what holds them. Null: it has no override, and is not in use. */
  getLimit(queue: string, key: string): Promise<LimitDetails | null>

  /**
   * Sends up to 16 KiB of plain JSON to the pages that listen to a channel, and resolves once it is on disk. Rejects
   * with a `TribeError` if it may not be. While an event is kept, its `idempotencyKey` adds no other to its channel.
   *
   * @example await publish(`user:${id}`, { type: 'booked' })
   */
  publish(channel: string, data: unknown, options?: { idempotencyKey?: string }): Promise<{ id: string }>
  /**
   * Lets a page hear 1 to 32 channels with `listen` of 'tribe-client/browser'. `ttl`: at most `'1h'`. Default: `'30m'`.
   *
   * @example export const POST = async () => Response.json(await grant([`user:${await userId()}`]))
   */
  grant(channels: readonly string[], options?: { ttl?: TimeSpan }): Promise<Grant>
  /** Ends all earlier grants that name this channel. Their pages ask the application for a new one. */
  revokeGrants(channel: string): Promise<{ id: string }>

  /**
   * The circuit breaker of this name, shared by all processes.
   *
   * @example const rates = await breaker('exchange-rates').call(() => fetchRates(), lastKnownRates)
   */
  breaker(name: string): Breaker
  /** `breaker('stripe').call` with `throwIfTried`: the fallback means that the call was not made. */
  safeStripeCall: Breaker['call']
  /** `breaker('email').call` with `throwIfTried`. */
  safeEmailCall: Breaker['call']
  /** `breaker('database').call` */
  safeDatabaseCall: Breaker['call']

  /** Reports what the application does. Sent in the background once a second; lost if no node answers. */
  track: Tracker
  /**
   * Wraps a route handler, Request to Response, so that each request is counted and timed. `route` is the path unless
   * given, with the names of Next.js' `params` for their values, and `:id` for whatever else looks like an id.
   * A handler of Express or Fastify, which answers through its second argument, is counted when that response closes.
   *
   * @example export const GET = withMetrics(async (request: Request) => Response.json(await search(request.url)))
   */
  withMetrics<Arguments extends any[], Result, This = unknown>(
    handler: (this: This, ...all: Arguments) => Promise<Result>, route?: string,
  ): (this: This, ...all: Arguments) => Promise<Result>
  /** Counts and times a handler that is not async. With Express or Fastify it stays so; any other returns a promise. */
  withMetrics<Arguments extends any[], Result, This = unknown>(
    handler: (this: This, ...all: Arguments) => Result | Promise<Result>, route?: string,
  ): (this: This, ...all: Arguments) =>
    unknown extends Arguments[1] ? Promise<Result>
      : Arguments[1] extends { statusCode: number } ? Result | Promise<Result> : Promise<Result>
  /**
   * A route handler for `/api/health`, `/api/admin/metrics` and `/api/admin/circuit-breakers` on the application's own
   * domain. Unless `isAdmin` returns `true`, a request gets only status and score. The token needs the role admin.
   *
   * @example export const GET = adminHandler(async () => (await auth())?.user.role === 'admin')
   */
  adminHandler(isAdmin: (request: Request) => boolean | Promise<boolean>): (request: Request) => Promise<Response>
}

/** What a node refused, or that none answered. */
export class TribeError extends Error {
  override name = 'TribeError'
  /** The status of the answer; 0 if there was none. */
  status: number
  /** The node's word for the problem, explained at `/v1/errors/{code}`; `'unreachable'` if no node answered. */
  code: string

  constructor(message: string, status = 0, code = 'unreachable') {
    super(message)
    this.status = status
    this.code = code
  }
}

export interface TribeError {
  /** From `enqueueMany`: for each job its id, or `null` if it may not be stored. */
  ids?: (string | null)[]
  /** With the code `breaker_open`: the breaker's name, and how long it will probably refuse calls. */
  breaker?: string
  retryAfter?: TimeSpan
  /** From `schedule`, with the code `conflict`: the other queue that has this schedule. */
  queue?: string
}

/** Thrown by a job's handler: the job has failed for good and is not tried again. */
export class Discard extends Error {
  override name = 'Discard'
  /** Survives a subclass's own name, and a bundle with two copies of this file. */
  readonly isDiscard = true
}

/** Thrown by a job's handler: the attempt has failed, and the next is due `after` some time, or else after the backoff. */
export class Retry extends Error {
  override name = 'Retry'
  /** In milliseconds. Like `isDiscard`, it marks the error in every copy of this file. */
  readonly tribeRetry: { after: number | undefined }

  constructor(options: { after?: TimeSpan; message?: string; cause?: unknown } = {}) {
    super(options.message ?? 'The job has asked for a retry', options)
    this.tribeRetry = { after: retryPauseOf(options) }
  }
}

/** A time span: seconds, or text with a unit. `300`, `'5m'` and `'250ms'` are time spans. */
export type TimeSpan = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`

/** The numbers of a limit key. */
export interface LimitNumbers {
  /** Jobs that run at the same time. */
  concurrency?: number
  /** What the jobs that start within any period of this length may cost together. */
  rate?: { count: number; per: TimeSpan }
}

export interface JobLimit extends LimitNumbers {
  key: string
  /** How much of the key's rate each start spends, such as an estimate of tokens. It is rounded up. Default: 1. */
  cost?: number
}

/** A member that is left out stays as it is. `null` lets the jobs' own number apply again. */
export interface LimitChange {
  concurrency?: number | null | undefined
  rate?: { count: number; per: TimeSpan } | null | undefined
  paused?: boolean | undefined
}

/** A limit key as `getLimit` finds it, with the numbers in force. Times are text. */
export interface LimitDetails extends LimitNumbers {
  key: string
  paused: boolean
  /** The numbers of its newest job. */
  fromJobs: LimitNumbers
  /** What `setLimit` or an operator has set, with the author and the time of the last change. */
  override?: LimitNumbers & { paused: boolean; by: string; at: string }
  running: number
  ready: number
  held: number
  /** The count of held jobs has stopped early. */
  moreHeld?: boolean
  /** With a rate: how much of it is used. */
  spent?: number
  /** That of its oldest held job. */
  longestWait: string | null
  lastStartAt?: string
  heldBy: 'pause' | 'concurrency' | 'rate' | null
  /** When the rate has room for the next job. */
  heldUntil?: string
}

export interface EnqueueOptions {
  /** Default: `'default'`. */
  queue?: string
  /** Do not start before this much time has passed. A negative one means now. */
  delay?: TimeSpan
  /** Do not start before this time. */
  runAt?: Date
  /** 9 goes first, 0 last. Default: 5. */
  priority?: number
  /** The first attempt included. Default: 20. */
  maxAttempts?: number
  /** Pauses between attempts. Default: from 15 seconds, doubling up to an hour. */
  backoff?: { kind?: 'fixed' | 'linear' | 'exponential'; base?: TimeSpan; max?: TimeSpan; jitter?: number }
  /** Up to 9, to search by. */
  tags?: string[]
  /**
   * While a job has this key, its queue takes no other of its type with it: `enqueue` gives the id of the first.
   * `until` frees the key when the job has `'finished'` (the default), when it has `'started'`, or a time span after it
   * was enqueued.
   */
  unique?: string | { key: string; until?: 'finished' | 'started' | TimeSpan }
  /**
   * Runs the job once no other of its type has come with this key `for` some time, with the newest payload and
   * options. It is due at most `max` after the first (default: ten times `for`). The jobs of one key run one at a
   * time. Not with `unique`, `delay` or `runAt`.
   */
  debounce?: { key: string; for: TimeSpan; max?: TimeSpan }
  /**
   * If a job of this type has this key and has not started, it gets this call's payload, time and options, and no job
   * is added. The jobs of one key run one at a time. Not with `unique` or `debounce`.
   */
  replace?: string
  /**
   * The jobs of a queue with this key, of any type, start in the order of their enqueue, each once the one before has
   * ended. A dead job blocks the rest until it is retried or cancelled, unless its `onDead` is `'continue'`. A key has
   * up to 256 bytes. Not with `debounce` or `replace`, and not in an ordered queue.
   */
  sequence?: string | { key: string; onDead?: 'continue' | 'block' }
  /** No attempt starts later than this after the job was first due. The job is cancelled instead. */
  expiresIn?: TimeSpan
  /** How long an attempt may take. Default: `'60s'` for a pushed call, and no limit at a worker. */
  timeout?: TimeSpan
  /** Limits all jobs of the queue with this key together. */
  limit?: JobLimit
  /** A job for the same queue, enqueued when this one completes. Its handler gets `{ payload, parent }`. */
  onComplete?: FollowUp
  /** The same, when this one has failed for good. */
  onDead?: FollowUp
  /** For callers that try again later: of all calls with the same key within 24 hours, one adds a job. */
  idempotencyKey?: string
  /** With `traceJobs`, `false` makes the job begin a new trace. For a job that enqueues itself. */
  trace?: boolean
}

/** A job for `enqueueMany`. */
export interface JobToEnqueue extends EnqueueOptions {
  type: string
  payload?: unknown
}

export interface FollowUp
  extends Pick<EnqueueOptions, 'priority' | 'maxAttempts' | 'backoff' | 'timeout' | 'limit' | 'expiresIn'> {
  type: string
  /** Plain JSON. */
  payload?: unknown
}

/** A job for `step.spawn`. It goes into its parent's queue. */
export interface ChildJob
  extends Omit<EnqueueOptions, 'queue' | 'unique' | 'debounce' | 'replace' | 'sequence' | 'idempotencyKey' | 'trace'> {
  type: string
  payload?: unknown
  /** Up to 8. The node adds `parent:ID`. */
  tags?: string[]
}

export interface CancelOptions {
  /** `false` cancels only the job itself. */
  children?: boolean
  /** Lets the next job of its sequence, schedule or key start at once, even if this one's handler is still running. */
  force?: boolean
}

export interface RetryOptions {
  force?: boolean
  /** Also runs a job that has completed. Without `from`, that job only replays its saved steps. */
  completed?: boolean
  /** The name of a step that runs again, with all later ones. Notifications are kept. */
  from?: string
  /** @deprecated The opposite of `force`. */
  safe?: boolean
}

/** A `step` without a `result` is forgotten. With one, a forgotten step returns to its place. */
export type JobChange = { payload: unknown } | { step: string; result?: unknown }

/** `if`: the edit is refused unless the job has had this many `edits`. */
export type JobEdit = JobChange & { if?: number }

export interface EditedJob {
  /** How often the job has been edited now. */
  edits: number
  /** The old value, as a change that undoes the edit. */
  old: JobChange
}

/** How many of a job's children have ended in each state. */
export interface ChildCounts {
  completed: number
  dead: number
  cancelled: number
}

/** A job as `getJob` finds it. Times are text. */
export interface JobDetails<Payload = unknown> {
  id: string
  queue: string
  type: string
  state: 'scheduled' | 'ready' | 'held' | 'leased' | 'retrying' | 'completed' | 'dead' | 'cancelled'
  payload: Payload
  /** With the option `keepResult`. If it could not be kept, reading it throws the code `result_dropped`. */
  result?: unknown
  /** The last value of `job.progress`. */
  progress?: unknown
  attempt: number
  maxAttempts: number
  enqueuedAt: string
  /** With the option `expiresIn`: no attempt starts after this time. */
  startBy?: string
  /** The job was cancelled because it could not start by its deadline. */
  expired?: boolean
  /** The job was cancelled because a newer one has taken its key. */
  replaced?: boolean
  /** The job never runs beside another of its schedule, or of its `debounce` or `replace` key. */
  oneAtATime?: boolean
  sequence?: { key: string; onDead: 'continue' | 'block' }
  /** The id of the job that this one is `held` behind, in its sequence, schedule or key. It may be a cancelled one. */
  behind?: string
  /** Why it is scheduled or held. `name` is that of the wait, the reason for the release, or the key. */
  waitsFor?: { kind: 'delay' | 'step' | 'children' | 'release' | 'sequence' | 'limit'; name?: string }
  /** The context in which it was enqueued; see `traceJobs`. */
  trace?: TraceContext
  /** For a job that has been edited: how often, and when last. */
  edits?: number
  editedAt?: string
  /** For a job that has spawned some. */
  children?: ChildCounts & { unfinished: number }
  /** The last ten. */
  attempts: { number: number; outcome: string; error?: { class: string; message: string; detail: string } }[]
}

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

/** Which jobs `listJobs` yields. A job has to match every member. */
export interface JobFilter {
  /** Default: all queues. */
  queue?: string | undefined
  type?: string | undefined
  state?: JobDetails['state'] | undefined
  tag?: string | undefined
  /** The id of a job. Its direct children match, and its follow-ups do not. */
  parent?: string | undefined
  /** Needs `queue`. The unfinished jobs of this sequence match, and so does a dead one that blocks it, in order. */
  sequence?: string | undefined
  /** Needs `queue`, and no `sequence`. The jobs with this limit key match, running ones first. */
  key?: string | undefined
  /** The jobs that ended at or after this time match. Text is an RFC 3339 time. */
  endedAfter?: Date | string | undefined
  /** The jobs that ended before this time match. */
  endedBefore?: Date | string | undefined
}

/** A job as `listJobs` finds it. A payload that QStash has redacted is the text `'REDACTED'`. */
export interface ListedJob<Payload = unknown>
  extends Omit<JobDetails<Payload>, 'children' | 'attempts' | 'trace' | 'progress' | 'startBy' | 'oneAtATime'> {
  tags: string[]
  /** Null unless the job is dead or retrying. */
  lastError: { class: string; message: string } | null
}

export type LogLevel = 'debug' | 'info' | 'warning' | 'error'

/** What one call of `job.log` has left. */
export interface LogLine {
  /** An RFC 3339 time, by the worker's clock. */
  time: string
  level: LogLevel
  text: string
  fields?: any
  /** The step that was running. */
  step?: string
  /** The text has lost its end, or the fields were left out. */
  cut?: boolean
}

/** What `getJobLog` returns. */
export interface JobLog {
  /** Oldest first. `number` counts from 0, with the dropped lines. `startedAt`: when the line's run began. */
  lines: (LogLine & { number: number; attempt: number; startedAt: string })[]
  /** The `from` for the lines that come later. */
  next: number
  /** How many lines of the whole log are gone. */
  dropped: number
  state: JobDetails['state']
}

/**
 * Runs one PostgreSQL statement with the parameters `$1`, `$2` and so on. It gives the rows, or `{ rows }`.
 *
 * @example (sql, values) => pool.query(sql, values)
 * @example (sql, values) => prisma.$queryRawUnsafe(sql, ...values)
 */
export type OutboxQuery = (sql: string, values: (string | null)[]) => PromiseLike<unknown>

export interface OutboxSettings {
  /** Runs a statement outside any transaction, as a pool does. */
  query: OutboxQuery
  /** Bytes of a payload's JSON. Keep it equal to the nodes' `jobs.payloadMax`. Default: 1 MiB. */
  payloadMax?: number | undefined
}

export interface Flushed {
  /** Rows that this outbox has sent during the call. */
  sent: number
  /** Rows that are still to be sent. Counted only with the option `time`, and if the database answers. */
  waiting?: number
  /** Rows that a node has refused. Counted like `waiting`. */
  parked?: number
}

/** The jobs of a queue that have a tag. */
export interface TaggedJobs {
  queue: string
  tag: string
}

/** One value of the cache, or all those with a tag. */
export type CachedValues = { key: string } | { tag: string }

/** Jobs that wait in the table `tribe_outbox` of the application's own database. */
export interface Outbox {
  /**
   * Adds a job within the transaction of `query`, so the job exists only if that commits. It needs no node. It rejects
   * with a `TribeError` if a node would refuse the job; let that roll the transaction back.
   *
   * @example await outbox.enqueue((sql, values) => client.query(sql, values), 'welcome', { id })
   */
  enqueue<Payload>(query: OutboxQuery, type: string, payload: Payload, options?: EnqueueOptions): Promise<void>
  /** @example await outbox.enqueue(query, welcome.prepare({ id })) */
  enqueue(query: OutboxQuery, job: JobToEnqueue): Promise<void>
  /**
   * Notifies the jobs with a tag if and only if the transaction commits, also those that are still in the outbox.
   *
   * @example await outbox.notify(query, { queue: 'default', tag: `booking:${id}` }, 'cancelled')
   */
  notify(query: OutboxQuery, jobs: TaggedJobs, name: string, data?: unknown): Promise<void>
  /** Like `notify`, but cancels those jobs and their descendants. A job that is enqueued later is spared. */
  cancel(query: OutboxQuery, jobs: TaggedJobs): Promise<void>
  /** Deletes from the cache if and only if the transaction commits. */
  invalidate(query: OutboxQuery, values: CachedValues): Promise<void>
  /**
   * Sends the committed rows. It never rejects because of Tribe or the database: the rows wait for the next try.
   *
   * After a commit, pass no options. It then resolves within 250 ms, and goes on in the background for a few seconds.
   * On a schedule, pass the `time` that it may take. It then also reports the gauges of the alert `outbox-late`.
   */
  flush(options?: { time?: TimeSpan }): Promise<Flushed>
  /** Sends the rows that are left, and reports the gauges, until it is stopped. */
  relay(): { stop(): Promise<void> }
}

/** When a wait ends: after a time span, at a `Date`, or at an RFC 3339 time, which is how a `Date` in a payload arrives. */
export type Deadline = TimeSpan | Date | `${number}-${number}-${number}T${string}`

/** How a `step.try` has ended. */
export type Tried<Result> =
  | { value: Result; failure?: undefined }
  | { value?: undefined; failure: { name: string; message: string } }

/**
 * Lets a job remember what it has done, and wait. After each wait or failure the handler starts from the top, so code
 * outside steps runs again. Steps are matched by name: use each name once.
 */
export interface Steps {
  /**
   * Calls `work` and saves its result, or returns the result that is already saved. A step that is cut off runs again
   * with the same `key`, so pass that on as an idempotency key. An error fails the attempt, even if you catch it.
   *
   * Results travel as JSON, up to 1 MiB; a `Date`, `bigint`, `Map` or `Set` comes back as such.
   *
   * @example const payment = await step.run('charge', key => charge(booking, key))
   */
  run<Result>(name: string, work: (key: string) => Result | PromiseLike<Result>): Promise<Result>
  /**
   * Like `run`, but returns a `failure` once `work` throws a `Discard` or fails the last of its `attempts` (the job's,
   * unless you give fewer). That outcome is saved, so every run takes the same branch. A step that fails for every job
   * raises the alert `only-failing`.
   *
   * @example if ((await step.try('confirm', confirm)).failure) await step.run('refund', refund)
   */
  try<Result>(
    name: string, work: (key: string) => Result | PromiseLike<Result>, options?: { attempts?: number }
  ): Promise<Tried<Result>>
  /** Ends this run of the handler. The job continues at a date, or after a time span. */
  sleep(name: string, until: Deadline): Promise<void>
  /**
   * Like `sleep`, but ends early with the data of a `notifyJob` for this name. `null`: the wait has run out.
   * A notification that came before the wait began counts, unless `until` is a date and it came after that.
   *
   * @example const review = await step.waitFor<Review>('review', '3d')
   */
  waitFor<Data = unknown>(name: string, until: Deadline): Promise<{ data: Data } | null>
  /**
   * Waits for the earliest notification of 1 to 16 `events`, which may have come before the wait began, but not after
   * its date. `null`: the wait ran out. `name` names the wait, and is not one of the events.
   *
   * @example const decision = await step.waitForAny('decision', ['approved', 'rejected'], '3d')
   */
  waitForAny<Data = unknown, Name extends string = string>(
    name: string, events: readonly Name[], until: Deadline): Promise<{ event: Name; data: Data } | null>
  /**
   * Enqueues up to 1,000 children and saves this step, both or neither, so no later run adds them again. For more,
   * spawn pages under different names. Not for ordered queues. If `jobs` is a function, it is called only while the
   * step is not saved, so later runs do not repeat its query.
   *
   * @example await step.spawn('pay', ids.map(id => ({ type: 'payout', payload: id })))
   */
  spawn(
    name: string, jobs: readonly ChildJob[] | (() => readonly ChildJob[] | PromiseLike<readonly ChildJob[]>)
  ): Promise<{ count: number }>
  /**
   * Waits until all children so far have ended, and counts them. `null`: the wait has run out.
   *
   * @example const counts = await step.join('all paid', '1d')
   */
  join(name: string, until: Deadline): Promise<ChildCounts | null>
}

/** A job of a `TestTribe`. */
export interface TestJob {
  id: string
  type: string
  /** As a handler gets it. */
  payload: any
  queue: string
  /** The other options that were given, as a node gets them: a `delay` of `'1s'` is `'1000ms'`. */
  options: Record<string, any>
  /** When it is due, by the clock that `advance` moves. */
  runAt: Date
  /** Attempts so far. */
  attempt: number
  /** The context in which it was enqueued; see `traceJobs`. */
  trace?: TraceContext
}

export interface TestSchedule extends Pick<TestJob, 'id' | 'type' | 'payload' | 'queue' | 'options'> {
  cron: string
  timeZone: string
}

export type DrainOptions = Pick<WorkOptions, 'timeout' | 'isFailure' | 'keepResult' | 'waitsForBreakers' | 'onError'>

/** The attempts of one `drain`, in order. `isDead`: that attempt has made the job dead. */
export interface Drained {
  completed: TestJob[]
  failed: (TestJob & { error: any; isDead: boolean })[]
}

export interface TestOptions {
  /** Starts a new run after each step, so that a handler which depends on code outside its steps fails its test. */
  replay?: boolean
}

/** What `useTestTribe` returns. */
export interface TestTribe {
  /** The jobs that wait now, due or not, oldest first. */
  readonly jobs: TestJob[]
  /** The lines of `job.log`, job by job. `id` and `type` are the job's. */
  readonly logs: (LogLine & { id: string; type: string; attempt: number })[]
  /** They are recorded, and never tick. */
  readonly schedules: TestSchedule[]
  /** The published events, oldest first, with their data as a page gets it. */
  readonly events: { channel: string; data: any }[]
  /** All grants that were given, even if they have ended. */
  readonly grants: { channels: string[]; expiresAt: Date }[]
  /** The channel of each `revokeGrants`. */
  readonly revocations: string[]
  /**
   * Runs the due jobs of these handlers, one at a time, until none is due. Other jobs keep waiting. A declared job's
   * handler takes those of its queue, and a handler by type those of all queues.
   */
  drain(handlers: readonly JobHandler[] | Record<string, Handler<any>>, options?: DrainOptions): Promise<Drained>
  /** Moves the clock of delays, waits, backoff and expiry forward. `Date` is not affected. */
  advance(span: TimeSpan): void
  /** After `open`, the breaker refuses all calls until `close`. */
  breaker(name: string): { open(): void; close(): void }
  /** A signed request for a route of `receive`, with the first attempt of a job that is in no queue and can run no steps. */
  request(type: string, payload?: unknown): Request
  /** The same for a declared job: `request(mail.prepare(message))`. */
  request(job: JobToEnqueue): Request
  /** Forgets everything, including what the client itself remembers. */
  reset(): void
  /** Forgets everything, stops the workers that were started meanwhile, and lets the client use real nodes again. */
  restore(): void
}

/** The headers by which a tracer continues a trace, such as `traceparent`, `sentry-trace` and `baggage`. */
export type TraceContext = Record<string, string>

/** A span that the client asks its `Tracer` for. */
export interface SpanRequest {
  /** `send`: a call of `enqueue`. `process`: one run of a handler. `step`: the function of a step. */
  kind: 'send' | 'process' | 'step'
  name: string
  /** By OpenTelemetry's conventions for messaging. */
  attributes: Record<string, string | number>
  /** For `process`: the context in which the job was enqueued. Without one, the span begins a new trace. */
  from?: TraceContext | undefined
}

export interface OpenSpan {
  /** Adds an attribute. */
  set(name: string, value: string): void
  /** Marks the span as failed, although its work resolves. */
  fail(error: unknown): void
}

/** Connects `traceJobs` to a tracing library. An error in a tracer never affects a job. */
export interface Tracer {
  /** The context of the active span, or `{}`. */
  context(): TraceContext
  /** Calls `work` at once, with a new span active, and ends that span when the promise of `work` settles. */
  span<Value>(request: SpanRequest, work: (span: OpenSpan) => Promise<Value>): Promise<Value>
}

// ---- Time ----

/** Milliseconds since about 1970. Next.js fails a prerender that calls `Date.now()` before its first fetch. */
const clock = () => Math.floor(performance.timeOrigin + performance.now())

const units: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** Takes text without a unit too, as a variable of the environment has it. Throws if it is no time span. */
function inMilliseconds(span: TimeSpan, name: string): number {
  const [, number, unit = 's'] = /^(-?[\d.]+(?:e[+-]?\d+)?|Infinity)(ms|s|m|h|d)?$/.exec(String(span)) ?? []
  const time = Number(number) * units[unit]!
  if (Number.isNaN(time)) throw optionError(`${name}: '${span}' is not a time span such as 300, '5m' or '250ms'`)
  return time
}

/** The milliseconds of a `Retry`. A node would refuse the whole report of a failure with a pause that is out of range. */
function retryPauseOf(options: { after?: TimeSpan }): number | undefined {
  if (typeof options !== 'object') throw optionError(`Retry takes options, such as { after: '10m' }`)
  checkOptions('Retry', options, 'after message cause')
  if (options.after === undefined) return undefined
  const pause = inMilliseconds(options.after, 'after')
  if (pause > 3650 * units.d!) throw optionError(`after: '${options.after}' is more than 3,650 days`)
  return Math.max(pause, 0)
}

/** Milliseconds since 1970 of an RFC 3339 time, which has a zone. NaN for anything else. */
function timeOf(text: unknown): number {
  const [, date] = /^(\d{4}-\d\d-\d\d)[T ](?!24)\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/i.exec(String(text)) ?? []
  // `Date` would take 30 February for a day in March.
  return date && new Date(date).toJSON()?.startsWith(date) ? Date.parse(String(text)) : NaN
}

const optionError = (message: string) => new TribeError(message, 422, 'invalid_option')

/** `known`: names with spaces between. A call that went on without an option could act on another queue, or twice. */
function checkOptions(call: string, options: unknown, known: string): void {
  const names = known.split(' ')
  const given = typeof options === 'object' ? Object.keys(options ?? {}) : [String(options)]
  const unknown = given.find(name => !names.includes(name))
  if (unknown !== undefined) throw optionError(`${call} has no option '${unknown}'; it knows ${names.join(', ')}`)
}

const spanText = (milliseconds: number) => `${Math.ceil(milliseconds)}ms`

/** Runtimes warn of a negative time, and fire at once after one that needs more than 31 bits. */
const after = (milliseconds: number, action: () => void) =>
  setTimeout(action, Math.min(Math.max(milliseconds, 0), 2 ** 31 - 1))

type Timer = ReturnType<typeof after>

/** The `clearTimeout` of Cloudflare's types takes no `undefined`. */
function stopTimer(timer: Timer | undefined): void {
  if (timer !== undefined) clearTimeout(timer)
}

/** The timer no longer keeps the process alive. Deno's timers are numbers. */
function letProcessEnd(timer: Timer): Timer {
  if (typeof timer === 'number') Object(globalThis).Deno?.unrefTimer?.(timer)
  else Object(timer).unref?.()
  return timer
}

const sleep = (milliseconds: number) => new Promise<void>(resolve => after(milliseconds, resolve))

/** The result of `work`, or of `otherwise` once the time is over. */
async function within<Result>(
  milliseconds: number, work: Result | Promise<Result>, otherwise: () => Result | Promise<Result>): Promise<Result> {
  if (milliseconds === Infinity) return work
  let timer: Timer | undefined
  const late = new Promise<void>(resolve => { timer = after(milliseconds, resolve) }).then(otherwise)
  try {
    return await Promise.race([work, late])
  } finally {
    stopTimer(timer)
  }
}

/** Runs `work` until it ends or the time is over. Then it throws, and aborts with the same error. */
async function limited<Result>(
  milliseconds: number, controller: AbortController, work: () => Result | Promise<Result>): Promise<Result> {
  return within(milliseconds, work(), () => {
    const error = Object.assign(new Error(`No result within ${milliseconds} ms`), { name: 'TimeoutError' })
    // Later, so that a call which returns something when it is aborted does not pass for a success.
    after(0, () => controller.abort(error))
    throw error
  })
}

// ---- Text and values ----

/** Half a character, as cut-off text may end with. It is no valid text, neither in addresses nor in JSON. */
const halves = /[\ud800-\udfff]/gu

/** A segment of a path. */
const segment = (text: string) =>
  encodeURIComponent(String(text).replace(halves, half => `%${half.charCodeAt(0).toString(16)}`))

const shortened = (text: unknown, length: number) => String(text).slice(0, length).replace(halves, '')

const objectText = /\[object (?:Object|Promise)\]/

/** `cart:${user}` is the same key for every user, and so is one with a forgotten `await`. */
const isAmbiguousKey = (key: unknown): boolean => objectText.test(String(key))

/** Takes the place of `warn` where the call must not go on. */
function refuse(text: string): never {
  throw optionError(text)
}

/** Warns once for each `subject`, and names no key, because a visitor's text may be in it. */
function warnOfKeys(subject: string, keys: unknown[], warn: (text: string) => void): void {
  const [text] = objectText.exec(keys.join()) ?? []
  if (!text) return
  const advice = text === '[object Promise]' ? 'await it first' : 'use its id'
  warn(`${subject}: a name, key or tag contains ${text}, which is the same for every object; ${advice}`)
}

/** Such a name would mix up the jobs or events of different customers. */
const checkKeys = (subject: string, keys: unknown[]): void => warnOfKeys(subject, keys, refuse)

/**
 * Marks what JSON cannot say: `"$date:2026-01-31T00:00:00.000Z"`, `"$bigint:5"`, `["$set:", 1, 2]`. Text that looks
 * like a mark gets another `$`.
 */
const marked = /^\$+(date|bigint|map|set):/
/** A price also begins with `$`, and must not cost a walk through the whole value. */
const markInJSON = /"\$+(?:date|bigint|map|set):/

const looksLikeMark = (text: string): boolean => text[0] === '$' && marked.test(text)

const isBytes = (value: unknown) =>
  ArrayBuffer.isView(value) || value instanceof ArrayBuffer || typeof Blob !== 'undefined' && value instanceof Blob

/** Whether an object or one of its classes has a member of any kind. `Object` itself does not count. */
function hasMembers(value: object): boolean {
  const inherited = Object.getPrototypeOf(value)
  return inherited !== null && (Reflect.ownKeys(value).some(name => name !== 'constructor') || hasMembers(inherited))
}

/**
 * An instance of a class that shows JSON none of its state, such as a `Response`. One without any members has no state
 * to lose: a form that was left empty, say.
 */
const isHollow = (value: unknown): value is object => typeof value === 'object' && value !== null
  && !Array.isArray(value) && !['Object', 'Number', 'Boolean', 'String'].includes(value.constructor?.name ?? 'Object')
  && !Object.keys(value).length && hasMembers(value)

/** Whether a value needs neither a mark nor a warning, whatever its members need. */
function isOrdinary(value: any): boolean {
  if (typeof value === 'string') return !looksLikeMark(value)
  if (typeof value === 'number' || typeof value === 'boolean' || value === null) return true
  if (typeof value !== 'object') return false
  const prototype = Object.getPrototypeOf(value)
  return (prototype === Object.prototype || prototype === Array.prototype) && typeof value.then !== 'function'
}

/**
 * JSON with marks; undefined if there is no value. `hasTypes`: it has a bigint, Map or Set. Outside the cache a Date
 * stays text, and `toJSON` is obeyed also for a bigint. `onEmptied` hears of each value of which JSON keeps nothing.
 */
function encode(value: unknown, isCached: boolean, warn: (text: string) => void, onEmptied = warn) {
  let hasTypes = false
  const marks = new WeakSet<object>()
  const text: string | undefined = JSON.stringify(value, function (this: any, name: string, json: unknown) {
    if (json === this[name] && isOrdinary(json) || name === '0' && marks.has(this)) return json
    const original = isCached ? this[name] : json
    if (original instanceof Date && json) return `$date:${json}`
    if (typeof original === 'bigint') {
      hasTypes = true
      return `$bigint:${original}`
    }
    if (json instanceof Map || json instanceof Set) {
      hasTypes = true
      const list = [json instanceof Map ? '$map:' : '$set:', ...json]
      marks.add(list)
      return list
    }
    // A Buffer has `toJSON`, so `json` is a plain object by now.
    const bytes = typeof json === 'object' && [this[name], json].find(isBytes)
    const tell = isHollow(json) ? onEmptied : warn
    if (bytes) tell(`the bytes of this ${bytes.constructor.name} will not come back as such; pass them as base64 text`)
    // Prisma's queries have `then`, but are no instances of Promise.
    if (typeof (json as PromiseLike<unknown> | null)?.then === 'function') {
      onEmptied('a Promise travels as JSON, and will not come back as such; await it first')
    } else if (json instanceof RegExp || json instanceof Error || !bytes && isHollow(json)) {
      tell(`a ${json.constructor.name} travels as JSON, and will not come back as such`)
    }
    if (typeof json === 'string' && typeof this[name]?.toFixed === 'function') {
      warn('a Decimal comes back as text, whatever its type says; convert it first')
    }
    return typeof json === 'string' && looksLikeMark(json) ? `$${json}` : json
  })
  return { text, hasTypes }
}

/** For a value that is sent as plain JSON: reports what `encode` does, and each Map and Set as emptied. */
function reportLosses(value: unknown, warn: (text: string) => void, onEmptied = warn): void {
  if (!encode(value, false, warn, onEmptied).hasTypes) return
  JSON.stringify(value, (_, each) => {
    if (each instanceof Map || each instanceof Set) {
      onEmptied(`a ${each.constructor.name} becomes {} in an event, a job's result or a follow-up job; pass an array`)
    }
    return typeof each === 'bigint' ? null : each
  })
}

/** The mark of a Map or Set becomes its class, which `unmarked` then finds at the head of the list. */
function unmarkedText(text: string): unknown {
  if (text.startsWith('$date:')) return new Date(text.slice(6))
  if (text.startsWith('$bigint:')) return BigInt(text.slice(8))
  return text === '$map:' ? Map : text === '$set:' ? Set : text.replace(/^\$\$/, '$')
}

/** Replaces the marks of parsed JSON in place. A reviver of `JSON.parse` would take several times as long. */
function unmarked(value: any): unknown {
  if (typeof value === 'string') return looksLikeMark(value) ? unmarkedText(value) : value
  if (typeof value !== 'object' || value === null) return value

  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) value[index] = unmarked(value[index])
    return value[0] === Map || value[0] === Set ? new value[0](value.slice(1)) : value
  }
  // A parsed `__proto__` is an own member, so assigning to it changes no prototype.
  for (const name of Object.keys(value)) {
    const member = value[name]
    const replacement = unmarked(member)
    if (replacement !== member) value[name] = replacement
  }
  return value
}

function decode(text: string): unknown {
  try {
    const value = JSON.parse(text)
    return markInJSON.test(text) ? unmarked(value) : value
  } catch {
    // Stored by something else than this client.
    return text
  }
}

/** JSON for people and for other languages: a bigint becomes text. */
function plainJSON(value: unknown): string | undefined {
  try {
    return JSON.stringify(value)
  } catch {
    // A replacer is slow, and few values need it. Any other error is thrown again.
    return JSON.stringify(value, (_, each) => typeof each === 'bigint' ? String(each) : each)
  }
}

const isDeeperThan = (levels: number, value: unknown): boolean => typeof value === 'object' && value !== null
  && (levels === 0 || Object.values(value).some(member => isDeeperThan(levels - 1, member)))

// ---- Failures, as libraries report them ----

/** An error, its cause, the cause of that one, and so on. */
function causes(error: unknown): any[] {
  const all = [error]
  while (all.length < 5 && Object(all.at(-1)).cause) all.push(Object(all.at(-1)).cause)
  return all
}

/** Ordinary errors get a digest too, which is a number. */
const signalDigest = /^(NEXT_|DYNAMIC_SERVER_USAGE|BAILOUT_TO_C|HANGING_PROMISE_REJECTION)/

/** Next.js throws to redirect, to show a 404 page and to end a prerender. Those errors must reach it. */
const isSignal = (error: unknown) => causes(error).some(each =>
  signalDigest.test(each?.digest) || each?.code === 'NEXT_STATIC_GEN_BAILOUT'
  || each?.$$typeof === Symbol.for('react.postpone'))

/** The refusal of an open breaker among the causes of an error. */
const refusalIn = (error: unknown): TribeError | undefined =>
  causes(error).find(each => each?.code === 'breaker_open')

/** A breaker's refusal is no failure of any service. */
const isBreakerOpen = (error: unknown): boolean => refusalIn(error) !== undefined

/** The job must not be tried again. */
const isDiscard = (error: unknown): boolean => Object(error).isDiscard === true || describe(error).name === 'Discard'

/** The handler has asked for another attempt. That is no failure of any service. */
const isRetry = (error: unknown): error is Retry => Object(error).tribeRetry !== undefined

/** `useTestTribe` was asked for something that only a real node does. The test has to hear of it. */
const isNotImitated = (error: any): boolean => error?.code === 'not_imitated'

/** How Node.js, Bun and Deno say that the address, the name lookup, the connect or the TLS handshake has failed. */
const unconnected = new RegExp([
  'ERR_INVALID_URL|Invalid URL|Failed to parse URL|bad port|unknown scheme|includes credentials',
  'ENOTFOUND|EAI_AGAIN|getaddrinfo|dns error',
  'ECONNREFUSED|\\bconnect E[A-Z]+|UND_ERR_CONNECT_TIMEOUT|Connection ?Refused|FailedToOpenSocket|Unable to connect',
  'tcp connect error|error trying to connect|\\(Connect\\)',
  'cert|wrong.version.number|before secure TLS connection',
].join('|'), 'i')

/** Whether a request is known not to have left. A message may quote the URL, where a key can be any word. */
const isUnconnected = (error: unknown): boolean => causes(error).some(each =>
  unconnected.test(`${each?.code} ${String(each?.message).replace(/\w+:\/\/\S*/g, '')}`))

/** The HTTP status, wherever Stripe, Resend, axios, got, the AWS SDK and Google's libraries put it. */
function statusOf(error: unknown): number | undefined {
  return causes(error).flatMap(each => [
    each?.statusCode, each?.status, each?.response?.status, each?.response?.statusCode, each?.$metadata?.httpStatusCode,
    each?.errors && each.code,
  ]).map(status => typeof status === 'string' ? Number(status) : status)
    .find(status => Number.isInteger(status) && status >= 100 && status < 600)
}

/** The names, codes and SQL states of an error and its causes. */
const codesOf = (error: unknown): string[] => causes(error).flatMap(each => [
  each?.name, each?.code, each?.sqlState,
  // Prisma wraps database errors of every kind in P2010 or P2039. For MySQL, the original code is no SQL state.
  each?.meta?.code, ...['originalCode', 'state', 'kind'].map(name => each?.meta?.driverAdapterError?.cause?.[name]),
  // Nodemailer names the command that the mail server has refused for good.
  each?.code === 'EENVELOPE' && each.responseCode >= 500 && `SMTP ${each.command ?? 'RCPT TO'}`,
]).filter(code => typeof code === 'string')

const hasCode = (error: unknown, list: (string | RegExp)[]): boolean =>
  codesOf(error).some(code => list.some(each => typeof each === 'string' ? each === code : each.test(code)))

/** From `…OrThrow` of Prisma 7 and 8, and from Supabase's `single`. */
const missingRowCodes = ['P2025', 'RUNTIME.NO_ROWS', 'PGRST116']
const invalidFormCodes = ['ZodError', '$ZodError']
/** Prisma 7 or 8 has refused to send a query. */
const invalidQueryCodes = ['PrismaClientValidationError', /^ORM\.\w+$/]

/** About one row, address or form. */
const requestCodes = [
  ...missingRowCodes, ...invalidFormCodes,
  // SQL: bad data, a broken constraint, and `RAISE EXCEPTION`.
  /^22[\dA-Z]{3}$/, /^23[\dA-Z]{3}$/, 'P0001',
  // Prisma: values, constraints, relations and write conflicts.
  /^P200[0-7]$/, /^P201[1-9]$/, 'P2020', 'P2023', 'P2033', 'P2034',
  /^(Unique|Null|ForeignKey)ConstraintViolation$/, 'LengthMismatch', 'ValueOutOfRange',
  /^PGRST1\d\d$/, 'SMTP RCPT TO', 'SMTP DATA',
]

/** The application does not fit the schema, or lacks a right. */
const applicationCodes = [
  ...invalidQueryCodes,
  // SQL: syntax, unknown names and rights.
  /^42[\dA-Z]{3}$/,
  // Prisma: a missing table or column, and queries that this database cannot run.
  'P2021', 'P2022', 'P2008', 'P2009', 'P2026', 'P2027', 'P2029', 'P2030', 'P2031', 'P2035',
  'TableDoesNotExist', 'ColumnNotFound',
  /^PGRST2\d\d$/, 'SMTP MAIL FROM',
]

/** MySQL gives its limits on one account the SQL state of a syntax error. Prisma keeps only their numbers. */
const accountLimitCodes = ['ER_TOO_MANY_USER_CONNECTIONS', '1203', 'ER_USER_LIMIT_REACHED', '1226']

/** Stripe and AWS report these rate limits with status 400. */
const rateLimitCodes = [
  'rate_limit', /^Throttling/, 'ProvisionedThroughputExceededException', 'RequestLimitExceeded',
  'TooManyRequestsException',
]

/** A database, a mail server or a validator has refused one call. */
const isBadQuery = (error: unknown) => isCallerError(error) && hasCode(error, [...requestCodes, ...applicationCodes])

const hasVisitorLeft = (error: unknown): boolean => hasCode(error, ['ResponseAborted'])

/** The call ended on the caller's side, so it does not show that the service answers. */
const isUnanswered = (error: unknown) =>
  hasVisitorLeft(error) || hasCode(error, [...invalidQueryCodes, ...invalidFormCodes])

const isRateLimit = (error: unknown) =>
  statusOf(error) === 429 || statusOf(error) === 400 && hasCode(error, rateLimitCodes)

/** An outage with a status that nodes ignore by default. 424: a service behind the called one has failed. */
const isDisguisedOutage = (error: unknown) =>
  statusOf(error) === 424 || statusOf(error) === 400 && isRateLimit(error)

/**
 * Whose failure it is, whether it was thrown or returned. Only what is listed is excused.
 *
 * - `visitor`: a declined card, or one who has left. No breaker or step reports it.
 * - `request`: one row, address or form. A breaker does not report it, as one job's retries would raise the alert.
 *   The exception is a schema mismatch behind a fallback.
 * - `application`: its key, schema or code. It is reported wherever it is hidden, and opens no breaker.
 * - `service`: everything else. It counts towards the breaker.
 */
function blameOf(error: unknown): 'visitor' | 'request' | 'application' | 'service' {
  if (isDisguisedOutage(error) || hasCode(error, accountLimitCodes)) return 'service'
  const status = statusOf(error) ?? 0
  if (status === 402 || hasVisitorLeft(error)) return 'visitor'
  if (hasCode(error, applicationCodes)) return 'application'
  if (hasCode(error, requestCodes) || [404, 409, 410, 422].includes(status)) return 'request'
  return status >= 400 && status < 500 && ![408, 425, 429].includes(status) ? 'application' : 'service'
}

/** A declined card or a duplicate row says nothing about the service. */
const isCallerError = (error: unknown): boolean => blameOf(error) !== 'service'

/** Zod rejects a bad form and the error page of a service that is down with the same error. */
const isSchemaMismatch = (error: unknown): boolean =>
  hasCode(error, invalidFormCodes) && blameOf(error) === 'request'

/** `notFound()` of Next.js, a missing row, or a 404 that is not about a missing table. */
const isNotFound = (error: unknown): boolean =>
  causes(error).some(each => /^NEXT_(NOT_FOUND|HTTP_ERROR_FALLBACK;404)/.test(each?.digest))
  || hasCode(error, missingRowCodes) || statusOf(error) === 404 && blameOf(error) === 'request'

/** A caller's error that every call may get, as after a key was revoked. */
const isAccessDenied = (error: unknown): boolean => [401, 403].includes(statusOf(error) ?? 0)

/** A call that failed. `isMistake`: the application's own rule says whether the caller is at fault. */
interface Failure {
  error: unknown
  isMistake?: boolean | undefined
}

/** The outcome and status to report. Given a failure with a status, the node decides whether it counts. */
function outcomeOf({ error, isMistake }: Failure): { outcome: string; status?: number | undefined } {
  if (isMistake !== false && isUnanswered(error)) return { outcome: 'ignored' }
  // The status tells the node that the service has answered, which ends a run of failures and passes a probe.
  if (isMistake ?? isBadQuery(error)) return { outcome: 'ignored', status: 400 }
  return { outcome: 'failure', status: isMistake === false || isDisguisedOutage(error) ? undefined : statusOf(error) }
}

/** Milliseconds for which the service has asked to be left alone. */
function retryAfterOf(error: any): number | undefined {
  const headers = error?.headers ?? error?.response?.headers
  const seconds = Number(typeof headers?.get === 'function' ? headers.get('retry-after') : headers?.['retry-after'])
  return seconds > 0 ? Math.min(seconds, 86_400) * 1000 : undefined
}

const looksLikeResponse = (result: any): boolean =>
  typeof result?.ok === 'boolean' && typeof result.status === 'number' && 'headers' in result

const answerMembers = ['data', 'error', 'headers', 'success', 'count', 'status', 'statusText']

/** An answer of Resend or Supabase with an error. A table's row may have such columns, but it has others too. */
const isFailedAnswer = (part: any): boolean => typeof part?.error?.message === 'string'
  && ('headers' in part || 'statusText' in part) && Object.keys(part).every(name => answerMembers.includes(name))

/**
 * An outage or a revoked key among the results of `Promise.all`. A retry repeats the parts that succeeded, so neither
 * one bad address counts, nor a `Response`, which may be from one of many receivers.
 */
const errorAmong = (parts: unknown[]): Error | undefined => parts.filter(isFailedAnswer)
  .map(part => returnedError(part)).find(error => error && (!isCallerError(error) || statusOf(error) === 401))

/** The error that a returned value stands for; undefined if it is a success. */
function returnedError(result: any, isFailure?: (result: any) => boolean): Error | undefined {
  if (!isFailure && Array.isArray(result)) return errorAmong(result)
  const isResponse = looksLikeResponse(result)
  // Supabase's auth has `data: { user: null, session: null }`.
  const isRefusal = !isResponse && result?.error && 'data' in result
    && (result.data === null || typeof result.data === 'object' && !Array.isArray(result.data)
      && Object.values(result.data).every(value => value === null))
  if (!(isFailure ? isFailure(result) : isRefusal || isResponse && (result.status >= 500 || result.status === 429))) {
    return undefined
  }
  const { name, message } = describe(result?.error ?? result)
  return Object.assign(new Error(isResponse ? `The answer was ${result.status} ${result.statusText}`.trim() : message), {
    name: isResponse ? 'Response' : name, stack: '', headers: result?.headers,
    status: statusOf(result?.error) ?? statusOf(result), code: result?.error?.code,
  })
}

/**
 * The same for the result of a handler or a step. To a breaker or a load, a 4xx is an answer, but a job whose call was
 * refused has not done its work.
 */
function jobErrorOf(result: any, isFailure?: (result: any) => boolean): Error | undefined {
  return returnedError(result, isFailure ?? (looksLikeResponse(result) ? ({ status }) => status >= 400 : undefined))
}

/** The error for a returned `Response` with 401 or 403, which is otherwise no failure. */
const deniedResponse = (result: any): Error | undefined =>
  looksLikeResponse(result) && isAccessDenied(result) ? returnedError(result, () => true) : undefined

/** Joins texts within `length` characters. Each gets an equal share, and short ones leave the rest to the others. */
function joinedWithin(length: number, texts: string[]): string {
  let room = length - 2 * (texts.length - 1)
  let share = room
  for (const [index, size] of texts.map(text => text.length).sort((a, b) => a - b).entries()) {
    share = Math.floor(room / (texts.length - index))
    if (size > share) break
    room -= size
  }
  return texts.map(text => shortened(text, share)).join(': ')
}

/** Drizzle ends its message with the query's parameters, which are customers' data. A stack repeats the message. */
const withoutParameters = (text: unknown) => String(text).replace(/\nparams:[^]*?(?=\n {4}at |$)/, '')

/** Any thrown value in words, with its causes and the errors of an `AggregateError`. `length` limits the message. */
function describe(error: unknown, length = 1000): { name: string; message: string; detail: string } {
  try {
    const all = causes(error).flatMap(each => [each, ...Array.isArray(each?.errors) ? each.errors.slice(0, 5) : []])
    const words = all.map(each =>
      typeof each?.message === 'string' ? each.message || each.code
        : typeof each === 'object' ? plainJSON(each) : String(each))
    const { name = 'Error', type, constructor } = typeof error === 'object' && error || {} as any
    // A bundler shortens the names of classes. Stripe's errors have theirs in `type` too.
    const className = typeof type === 'string' && /^\w+Error$/.test(type) ? type : constructor?.name
    const stacks = all.map(each => each?.stack ?? (each?.message && plainJSON(each))).filter(stack => stack)
    return {
      name: shortened(name === 'Error' && error instanceof Error && className || name, 80),
      message: joinedWithin(length, [...new Set(words)].filter(text => text).map(withoutParameters)),
      detail: stacks.map(stack => shortened(withoutParameters(stack), 4000 / stacks.length)).join('\nCaused by: '),
    }
  } catch {
    // An object that refers to itself, or whose getters throw.
    return { name: 'Error', message: Object.prototype.toString.call(error), detail: '' }
  }
}

/** Whether a request to Tribe may succeed if it is sent again. */
const isPassing = (error: unknown) => error instanceof TribeError
  && (error.status >= 500 || error.status === 429 || ['unreachable', 'idempotency_key_in_flight'].includes(error.code))

/** No node could take the request. A 500 may come back at every try, and a full store drains only if workers go on. */
const isOutage = (error: unknown): boolean =>
  error instanceof TribeError && [0, 502, 503, 504].includes(error.status) && error.code !== 'storage_full'

/** For a request with a lease's token: the job is gone, cancelled, or leased again. */
const isLeaseOver = (error: unknown): boolean => [404, 409].includes(Object(error).status)

// ---- The runtime ----

declare const process: { env: Record<string, string | undefined> }
declare const Deno: { permissions: { querySync(what: object): { state: string } } } | undefined

/** A variable of the environment. `isNeeded`: worth a question, where Deno would ask for permission. */
function variable(name: string, isNeeded = false): string | undefined {
  try {
    const isAllowed = isNeeded || typeof Deno === 'undefined'
      || Deno.permissions.querySync({ name: 'env', variable: name }).state === 'granted'
    return isAllowed ? process.env[name] : undefined
  } catch {
    return undefined
  }
}

/** `next build` is rendering routes, to find out which of them are static. */
const isBuilding = () => variable('NEXT_PHASE') === 'phase-production-build'

/** Node.js 18 has no global `crypto` or `navigator`. */
const globals = globalThis as { crypto?: typeof crypto; navigator?: { userAgent?: string } }

const isCloudflare = () => globals.navigator?.userAgent === 'Cloudflare-Workers'

/** Other runtimes imitate the modules of Node.js, but their own `fetch` is the quicker way. */
const isNodeJS = (): boolean =>
  !isCloudflare() && !['Bun', 'Deno', 'EdgeRuntime'].some(name => name in globalThis)

/** A module of Node.js, without an import that a bundler would follow. Undefined before Node.js 20.16. */
function builtinModule(name: string): any {
  try {
    return Object(globalThis).process?.getBuiltinModule?.(`node:${name}`)
  } catch {
    // The edge runtime of Next.js throws for each member of `process` that it lacks.
    return undefined
  }
}

const randomName = () => globals.crypto?.randomUUID?.()
  ?? [Date.now(), Math.random(), Math.random()].map(number => number.toString(36).replace('0.', '')).join('-')

/** The host and the process id. Where one of them is unknown, random letters keep processes apart. */
function newWorkerName(): string {
  const host = isNodeJS() && builtinModule('os')?.hostname() || variable('HOSTNAME')
  const pid = isCloudflare() || 'EdgeRuntime' in globalThis ? undefined : Object(globalThis).process?.pid
  return [host || 'client', pid, !(host && pid) && randomName().slice(-6)].filter(part => part).join('-')
}

/** A node keeps crash suspects apart by worker, and a crash ends a whole process. A bundle may load this file twice. */
function workerName(): string {
  const shared = globalThis as unknown as Record<symbol, string | undefined>
  return shared[Symbol.for('tribe.workerName')] ??= newWorkerName()
}

/** The request that the caller serves, where Next.js or Vercel tells. */
function currentRequest(): Pick<Settings, 'waitUntil'> | undefined {
  type Context = { get?(): Pick<Settings, 'waitUntil'> | undefined }
  const platform = globalThis as unknown as Record<symbol, Context | undefined>
  try {
    return (platform[Symbol.for('@next/request-context')] ?? platform[Symbol.for('@vercel/request-context')])?.get?.()
  } catch {
    return undefined
  }
}

interface Answer {
  status: number
  headers: Pick<Headers, 'get' | 'has'>
  text: string
}

/** Takes the place of all nodes during a test. */
interface StandIn {
  /** Jobs get a new run after each step. */
  replay: boolean
  /** The test's time, which `advance` moves. */
  now(): number
  answer(
    method: string, path: string,
    question: { body?: string; headers?: Record<string, string>; signal?: AbortSignal | undefined }): Promise<Answer>
  /** Routes of `receive` accept it beside their own. */
  signingKey: string
  /** Stops each worker that was started on it. */
  workers: AbortController[]
}

function platformOf(settings: Settings) {
  const warned = new Set<string>()
  let standIn: StandIn | undefined
  const resets: (() => void)[] = [() => warned.clear()]

  /** Every part of the client that remembers something says here how to forget it. */
  /** The outbox deletes cached values past the cache, which has copies and loads of its own to forget. */
  const invalidationListeners: ((key?: string) => void)[] = []

  function onReset(forget: () => void): void {
    resets.push(forget)
  }

  /** Forgets everything, and asks `next` from now on; undefined: real nodes. */
  function reset(next: StandIn | undefined): void {
    standIn = next
    for (const forget of resets) forget()
  }

  /** The application works on, so its log is the only place to find out. Once for each `topic`, and 100 at most. */
  function warn(text: string, topic = text) {
    if (warned.has(topic) || warned.size >= 100) return
    warned.add(topic)
    console.warn(`Tribe: ${text}`)
  }

  /** Logs an error that the application never sees, once for each class, code and status. */
  function warnOfError(context: string, error: unknown) {
    if (isSignal(error)) return
    const { name, message } = describe(error)
    const { code } = Object(error)
    warn(`${context}: ${name}: ${message}`, [context, name, typeof code === 'string' && code, statusOf(error)].join())
  }

  const quietly = (work: Promise<unknown>): Promise<unknown> =>
    work.catch(error => warnOfError('work in the background failed', error)).catch(() => undefined)

  /** Keeps a serverless function alive until the work has ended. False: no `waitUntil` has taken the work. */
  function handOver(work: Promise<unknown>): boolean {
    try {
      const platform = settings.waitUntil ? settings : currentRequest()
      platform?.waitUntil?.(work)
      if (!platform?.waitUntil && !standIn && isCloudflare()) {
        warn("refreshes, breaker reports and metrics are lost: give createTribe the waitUntil of 'cloudflare:workers'")
      }
      return Boolean(platform?.waitUntil)
    } catch (error) {
      // Outside a request there is nothing to keep alive. A TypeError comes from a method without its object.
      if (error instanceof TypeError) warnOfError('waitUntil failed; pass work => context.waitUntil(work)', error)
      return false
    }
  }

  /** Lets work go on that nobody waits for. */
  function inBackground(work: Promise<unknown>): void {
    handOver(quietly(work))
  }

  /** For work that other processes wait for. Without a `waitUntil`, this process may end as soon as its caller does. */
  async function handOverOrFinish(work: Promise<unknown>): Promise<void> {
    const quiet = quietly(work)
    if (!handOver(quiet)) await quiet
  }

  /** Gathers items and sends them as a JSON array: the first at once, the next ones `interval` milliseconds later. */
  function batched(interval: number, send: (items: string) => Promise<unknown>): (item: object) => void {
    let items: string[] = []
    let sentAt = 0
    let dueAt = 0
    async function sendLater() {
      dueAt = Math.max(sentAt + interval, clock())
      await sleep(Math.min(dueAt - clock(), interval))
      sentAt = clock()
      const all = items
      items = []
      while (all.length) {
        // A node takes 1,000 items and 1 MiB at once, and a character has up to 3 bytes.
        let length = 0
        const count = all.findIndex((item, index) => (length += item.length) > 300_000 || index === 1000)
        await send(`[${all.splice(0, count > 0 ? count : all.length)}]`)
      }
    }
    onReset(() => { items = [] })
    return item => {
      // A test leaves no timer behind.
      if (standIn) return inBackground(send(JSON.stringify([item])))
      // A build serves nobody, so it has nothing to report.
      if (isBuilding()) return
      // Some platforms drop the timers of a request that has ended.
      if (!items.length || clock() > dueAt + 1000) inBackground(sendLater())
      if (items.length < 10_000) items.push(JSON.stringify(item))
    }
  }

  return {
    warn, warnOfError, checkOptions, inBackground, handOverOrFinish, batched, onReset, reset, invalidationListeners,
    standIn: () => standIn,
  }
}

// ---- Taking turns ----
//
// Each running request needs a file descriptor, and a function on Vercel has 1,024 for everything. A request therefore
// takes one of a few places, or waits for one. Platforms drop the requests and timers of a response that has ended, so
// no waiter relies on another request: a place expires by the clock, and each waiter has a timer of its own.

/** Requests of one client that run at once. */
const placesMax = 64
/** A request holds its place for this long at most. */
const placeTime = 1000
/** Requests that wait for a place. Further ones fail. */
const waitersMax = 50_000
/** A request that has found no place after this time fails. */
const waiterTime = 30_000

/** Frees a place. */
type Leave = () => void

interface Waiter<Target> {
  target: Target
  timer?: Timer
  resolve(leave: Leave): void
  reject(error: TribeError): void
}

interface Places<Target> {
  /** A place for a request to `target`. Rejects with a `TribeError` if the request gets none. */
  take(target: Target): Leave | Promise<Leave>
  /** Fails the requests that wait to be sent to `target`. */
  dismiss(target: Target, reason: string): void
}

/** Makes `count` places, each of which is held for at most `holdTime` milliseconds. */
function makePlaces<Target>(count = placesMax, holdTime = placeTime): Places<Target> {
  const held = new Set<{ until: number }>()
  /** In the order of arrival. */
  const waiters = new Set<Waiter<Target>>()

  function occupy(): Leave {
    const place = { until: clock() + holdTime }
    held.add(place)
    return () => {
      held.delete(place)
      admit()
    }
  }

  function admit(): void {
    const now = clock()
    for (const place of held) if (place.until <= now) held.delete(place)
    for (const waiter of waiters) {
      if (held.size >= count) break
      remove(waiter).resolve(occupy())
    }
  }

  function remove(waiter: Waiter<Target>): Waiter<Target> {
    waiters.delete(waiter)
    stopTimer(waiter.timer)
    return waiter
  }

  function lookAgainLater(waiter: Waiter<Target>, deadline: number): void {
    waiter.timer = after(placeTime, () => {
      admit()
      if (!waiters.has(waiter)) return
      if (clock() < deadline) lookAgainLater(waiter, deadline)
      else remove(waiter).reject(new TribeError(`this request has waited ${waiterTime} ms behind others`))
    })
  }

  return {
    take(target) {
      admit()
      if (held.size < count) return occupy()
      return new Promise((resolve, reject) => {
        if (waiters.size >= waitersMax) throw new TribeError(`${waitersMax} requests already wait in this process`)
        const waiter = { target, resolve, reject }
        waiters.add(waiter)
        lookAgainLater(waiter, clock() + waiterTime)
      })
    },

    dismiss(target, reason) {
      for (const waiter of waiters) if (waiter.target === target) remove(waiter).reject(new TribeError(reason))
    },
  }
}

// ---- Sending one request ----
//
// In Node.js, `fetch` takes about twice the CPU of `node:http`. So it is used only where that module is missing, or
// where the application has changed what `fetch` does, as with a proxy, a certificate authority or a mock.

interface RequestToSend {
  method: string
  headers: Record<string, string>
  body: string | undefined
  /** Called once the request is on its way, which starts its time limit. */
  onSent(): void
}

/** A response whose headers have come. */
interface Head {
  read(): Promise<Answer>
}

interface Sent {
  head: Promise<Head>
  abort(reason: Error): void
}

type Transport = (path: string, request: RequestToSend) => Sent

/** Milliseconds for which an idle connection is kept. Nodes allow more, but a gateway may drop one without a word. */
const idleSocketTime = 30_000

/** By protocol. All clients share them, since an application may make a client for each request. */
const agents = new Map<string, any>()

/** The values that `isFetchPlain` has last seen, and its verdict. */
let fetchSetup: { fetch: unknown; dispatcher: unknown; isPlain: boolean } | undefined
const dispatcherKeys = [Symbol.for('undici.globalDispatcher.2'), Symbol.for('undici.globalDispatcher.1')] as const

/** Whether this is the agent that `fetch` makes for itself. Any that looks different is the application's. */
function isDefaultDispatcher(dispatcher: any): boolean {
  const key = Object.getOwnPropertySymbols(dispatcher).find(symbol => symbol.description === 'options')
  const { constructor, dispatch } = Object.getPrototypeOf(dispatcher) ?? {}
  return key !== undefined && constructor?.name === 'Agent' && dispatcher.dispatch === dispatch
    && Object.values(dispatcher[key] ?? {}).every(option => option === undefined || option === Infinity)
}

/** Whether the global `fetch` only sends. The wrapper of Next.js passes this client's requests straight on. */
function isFetchPlain(): boolean {
  const runtime = globalThis as any
  const { fetch } = runtime
  const dispatcher = runtime[dispatcherKeys[0]] ?? runtime[dispatcherKeys[1]]
  if (!fetchSetup || fetchSetup.fetch !== fetch || fetchSetup.dispatcher !== dispatcher) {
    const isOwn = !fetch || fetch.__nextPatched === true || String(fetch).includes('internal/deps/undici')
    fetchSetup = { fetch, dispatcher, isPlain: isOwn && (!dispatcher || isDefaultDispatcher(dispatcher)) }
  }
  return fetchSetup.isPlain
}

function fetchTransport(url: string, ownFetch: Settings['fetch']): Transport {
  return (path, { method, headers, body, onSent }) => {
    const controller = new AbortController()
    const response = (ownFetch ?? fetch)(url + path, {
      method, headers, ...body !== undefined && { body },
      // During a prerender, the `fetch` of Next.js hangs without sending or reading this. The node is not at fault.
      get signal() {
        onSent()
        return controller.signal
      },
      cache: 'no-store',
      // Without this undocumented option, Next.js fails the request or holds it back while it regenerates a page.
      ...{ next: { internal: true } } as object,
    })
    const headOf = (found: Response): Head =>
      ({ read: async () => ({ status: found.status, headers: found.headers, text: await found.text() }) })
    return { head: response.then(headOf), abort: reason => controller.abort(reason) }
  }
}

/** A cached value comes back in the encoding in which another program has stored it. `fetch` unpacks these too. */
function unpacked(response: any): any {
  const encoding = response.headers['content-encoding']?.toLowerCase()
  const maker = encoding && Object({
    'gzip': 'createUnzip', 'x-gzip': 'createUnzip', 'deflate': 'createUnzip', 'br': 'createBrotliDecompress',
    'zstd': 'createZstdDecompress',
  })[encoding]
  const unpacker = maker && builtinModule('zlib')[maker]?.()
  return unpacker ? builtinModule('stream').pipeline(response, unpacker, () => undefined) : response
}

function readResponse(response: any): Promise<Answer> {
  const fields: Record<string, string | undefined> = response.headers
  const get = (name: string): string | null => fields[name.toLowerCase()] ?? null
  const parts: Uint8Array[] = []
  return new Promise((resolve, reject) => {
    unpacked(response).on('data', (part: Uint8Array) => parts.push(part)).on('error', reject).on('end', () => {
      const text: string = (parts.length === 1 ? parts[0] : Object(globalThis).Buffer.concat(parts)).toString()
      const headers = { get, has: (name: string) => get(name) !== null }
      resolve({ status: response.statusCode, headers, text: text[0] === '\ufeff' ? text.slice(1) : text })
    })
  })
}

const isRedirect = ({ statusCode, headers }: any): boolean =>
  [301, 302, 303, 307, 308].includes(statusCode) && headers.location !== undefined

const hostOf = (hostname: string): string => hostname.replace(/^\[|\]$/g, '')

/** `follow` sends a request again that a proxy has redirected. */
function httpTransport({ protocol, hostname, port, pathname }: URL, follow: Transport): Transport {
  const http = builtinModule(protocol.slice(0, -1))
  const agent = agents.get(protocol) ?? new http.Agent({ keepAlive: true, timeout: idleSocketTime })
  agents.set(protocol, agent)
  const [host, prefix] = [hostOf(hostname), pathname.replace(/\/$/, '')]

  return (path, outgoing) => {
    const { method, body } = outgoing
    // As with the `no-store` of `fetch`, a proxy must not answer from a cache of its own.
    // Some firewalls refuse a request without a `User-Agent`.
    const headers = { 'Cache-Control': 'no-cache', 'User-Agent': 'tribe-client', ...outgoing.headers }
    const request = http.request({ agent, host, port, path: prefix + path, method, headers })
    let abort = (reason: Error): void => request.destroy(reason)
    const head = new Promise<Head>((resolve, reject) => {
      request.on('error', reject)
      request.on('response', (response: any) => {
        // Nobody reads the response to a request that was given up.
        const answer = readResponse(response)
        answer.catch(() => undefined)
        if (!isRedirect(response)) return resolve({ read: () => answer })
        const again = follow(path, outgoing)
        abort = again.abort
        resolve(again.head)
      })
    })
    request.end(body)
    outgoing.onSent()
    return { head, abort: reason => abort(reason) }
  }
}

/** An address that `node:http` can ask. For any other, `fetch` gives the error. */
function plainAddressOf(url: string): URL | undefined {
  try {
    const address = new URL(url)
    return /^https?:$/.test(address.protocol) && !address.username && !address.password ? address : undefined
  } catch {
    return undefined
  }
}

/** If one idle connection was closed or dropped unnoticed, so were the others, and the next try must not meet them. */
function dropIdleSockets(url: string): void {
  const address = plainAddressOf(url)
  const agent = address && agents.get(address.protocol)
  if (!address || !agent) return
  for (const [name, sockets] of Object.entries<any[]>(agent.freeSockets)) {
    if (!name.startsWith(`${hostOf(address.hostname)}:${address.port || agent.defaultPort}:`)) continue
    for (const socket of [...sockets]) socket.destroy()
  }
}

function transportTo(url: string, ownFetch: Settings['fetch']): Transport {
  const viaFetch = fetchTransport(url, ownFetch)
  const address = plainAddressOf(url)
  const needsFetch = ownFetch || !isNodeJS() || !builtinModule('http') || variable('NODE_USE_ENV_PROXY') === '1'
  if (!address || needsFetch) return viaFetch
  const viaHttp = httpTransport(address, viaFetch)
  return (path, request) => (isFetchPlain() ? viaHttp : viaFetch)(path, request)
}

// ---- Asking nodes ----

interface Node {
  url: string
  send: Transport
  /** When each of its connections became idle. */
  idle: number[]
  /** Milliseconds of its quickest answer, about the round trip; 0: it has never answered. */
  distance: number
  /** Since when it does not answer; 0: it does. It is then left alone until it has answered in the background. */
  failingSince: number
  askAgainAt: number
  /** It has answered `no_quorum`, so it may be cut off from the others. Until this time they are asked first. */
  doubtedUntil: number
}

interface Question {
  /** JSON. */
  body?: string
  headers?: Record<string, string>
  /** Milliseconds that a node has for its answer, without the way there. Default: 250. */
  patience?: number
  /** Milliseconds on top, during which the node may wait for something to happen. */
  wait?: number
  /** Ask failing nodes too, after the others. */
  insist?: boolean
  signal?: AbortSignal | undefined
  /** Called for each request that met silence or a 5xx, and may take effect. `late`: its answer, if one still comes. */
  onGivenUp?: (late: Promise<Answer | undefined>) => void
}

type Connection = ReturnType<typeof connect>

/** An idle connection is sure to last this long. Nodes offer more, but not every runtime or proxy listens. */
const connectionTime = 3000
/** A request with `onGivenUp` runs on for this long after it was given up. */
const lateTime = 5000
/** A node without a majority goes to the end of the list for this long. */
const cutOffTime = 10_000

/** The connection broke, so the request may have taken effect. Each runtime has its own words for the `cause`. */
class ConnectionCut extends Error {}

const isTurnedAway = ({ status, text }: Answer): boolean =>
  status === 503 && /^(draining|joining|refused)|"code":"draining"/.test(text)

/** Throws unless the answer comes from a node that serves. */
function checkServes(answer: Answer) {
  const { status, headers, text } = answer
  if (isTurnedAway(answer)) throw new Error('it does not serve now')
  const isWebPage = headers.get('Content-Type')?.includes('html') && !headers.has('Cache-Status')
  if (isWebPage && status !== 413) throw new Error(`a web page came back, with status ${status}`)
  // A node's own errors are JSON, except that /readyz says "filling" while it already serves.
  if (status >= 502 && !headers.get('Content-Type')?.includes('json') && !text.startsWith('filling')) {
    throw new Error(`a proxy answered with status ${status}`)
  }
}

/** A miss and a conflict are ordinary answers. */
const isRefused = ({ status }: Answer): boolean => status >= 400 && ![404, 409].includes(status)

function lateAnswer(head: Promise<Head>, abort: () => void): Promise<Answer | undefined> {
  const timer = after(lateTime, abort)
  return head.then(({ read }) => read()).catch(() => undefined).finally(() => clearTimeout(timer))
}

/** The addresses in a list with commas. */
const urlsIn = (list = ''): string[] => list.split(',').map(url => url.trim().replace(/\/+$/, '')).filter(url => url)
  .map(url => url.includes('://') ? url : `http://${url}`)

const withoutPassword = (url: string): string => url.replace(/\/\/.*@/, '//')

function connect(settings: Settings) {
  const platform = platformOf(settings)
  const { warn, inBackground } = platform
  const places = makePlaces<Node>()
  let nodes: Node[] | undefined
  let token: string | undefined
  checkOptions('createTribe', settings, 'url browserUrl token waitUntil fetch')
  platform.onReset(() => { nodes = undefined })

  /** Variables are read when they are first needed: frameworks load `.env` files after they import this one. */
  function allNodes(): Node[] {
    if (nodes) return nodes
    token = (settings.token ?? variable('TRIBE_TOKEN', settings.url === undefined))?.trim()
    if (token && /[^ -~]/.test(token)) {
      warn('TRIBE_TOKEN has a character that no token has, and is not sent')
      token = undefined
    }
    return nodes = urlsIn(settings.url ?? variable('TRIBE_URL', true)).map(url => ({
      url, send: transportTo(url, settings.fetch), idle: [], distance: 0, failingSince: 0, askAgainAt: 0,
      doubtedUntil: 0,
    }))
  }

  /** The addresses at which pages listen. */
  function browserUrls(): string[] {
    const urls = urlsIn(settings.browserUrl ?? variable('TRIBE_BROWSER_URL', settings.url === undefined))
    return (urls.length ? urls : allNodes().map(node => node.url)).map(withoutPassword)
  }

  function headersOf({ body, headers }: Question, patience: number): Record<string, string> {
    // So that a node which waits for another one says so in time, and is not taken for dead itself.
    const own: Record<string, string> = { 'X-Request-Timeout': `${Math.round(patience * 0.8)}ms` }
    if (token) own.Authorization = `Bearer ${token}`
    if (body !== undefined) own['Content-Type'] = 'application/json'
    return Object.assign(own, headers)
  }

  /** Throws if the node does not answer, or says that it does not serve now. */
  async function exchange(node: Node, method: string, path: string, question: Question): Promise<Answer> {
    let began = clock()
    node.idle = node.idle.filter(since => began - since < connectionTime)
    // A new connection takes two more round trips, and a name lookup.
    const isNew = node.idle.pop() === undefined
    const patience = (!node.failingSince && question.patience || 250) + (isNew ? 750 : 0)
    const limit = patience + node.distance * (isNew ? 3 : 1) + (question.wait ?? 0)
    const timedOut = () => new Error(`no answer in ${limit} ms`)
    if (question.signal?.aborted) throw timedOut()
    let sent: Sent | undefined
    let isAborted = false
    function abort(): void {
      isAborted = true
      sent?.abort(timedOut())
    }
    let giveUp = abort
    function rethrow(cause: unknown): never {
      const isCut = !isAborted && !isSignal(cause) && !isUnconnected(cause)
      throw isCut ? new ConnectionCut('', { cause }) : cause
    }
    question.signal?.addEventListener('abort', abort)
    let timer: Timer | undefined
    let hasEnded = false
    function onSent(): void {
      if (timer !== undefined || hasEnded) return
      began = clock()
      // A process that was busy or frozen until the time was over still gets to read what came meanwhile.
      timer = after(limit / 2, () => {
        const due = clock() + limit / 2
        timer = after(limit / 2, () => { timer = after(clock() > due + 100 ? patience : 0, giveUp) })
      })
    }
    try {
      sent = node.send(path, { method, headers: headersOf(question, patience), body: question.body, onSent })
      const { head } = sent
      const { read } = await new Promise<Head>((resolve, reject) => {
        head.catch(rethrow).then(resolve, reject)
        giveUp = () => {
          reject(timedOut())
          if (question.onGivenUp) question.onGivenUp(lateAnswer(head, abort))
          else abort()
        }
      })
      stopTimer(timer)
      timer = after(10_000, abort)
      const answer = await read().catch(rethrow)
      if (answer.status >= 500 && !isTurnedAway(answer)) question.onGivenUp?.(Promise.resolve(undefined))
      checkServes(answer)
      node.idle.push(clock())
      node.distance = Math.max(Math.min(node.distance || 500, clock() - began), 1)
      node.failingSince = 0
      return answer
    } finally {
      hasEnded = true
      stopTimer(timer)
      question.signal?.removeEventListener('abort', abort)
    }
  }

  /** Throws a `TribeError` and leaves the node alone for a while if it does not answer. */
  async function askNow(node: Node, method: string, path: string, question: Question): Promise<Answer> {
    for (let mayRepeat = true; ; mayRepeat = false) {
      try {
        return await exchange(node, method, path, question)
      } catch (error) {
        if (isSignal(error)) throw error
        const { message } = describe(error)
        const reason = `${withoutPassword(node.url)}: ${message.replace(/\/\/\S*@/, '//')}`
        if (question.signal?.aborted) throw new TribeError(reason)
        node.idle = []
        dropIdleSockets(node.url)
        const wasCut = error instanceof ConnectionCut
        if (wasCut) question.onGivenUp?.(Promise.resolve(undefined))
        // A connection may have been closed while this process was frozen, also one that another client has left.
        if (mayRepeat && wasCut) continue
        const now = clock()
        node.failingSince ||= now
        node.askAgainAt = now + Math.min(Math.max(now - node.failingSince, 500), 10_000)
        if (!node.distance || /cert/i.test(message)) warn(`cannot reach ${reason}`, node.url)
        places.dismiss(node, reason)
        throw new TribeError(reason)
      }
    }
  }

  /** Asks when it is this request's turn. A long poll takes no place, as it would keep quick requests waiting. */
  async function askNode(node: Node, method: string, path: string, question: Question): Promise<Answer> {
    const place = question.wait ? undefined : places.take(node)
    // A free place costs no `await`, so the request is on its way when the caller's turn ends.
    const leave = typeof place === 'object' ? await place : place
    try {
      return await askNow(node, method, path, question)
    } finally {
      leave?.()
    }
  }

  /** Asks one node after the other until one answers; throws a `TribeError` if none does. */
  async function ask(method: string, path: string, question: Question = {}): Promise<Answer> {
    const standIn = platform.standIn()
    if (standIn) return standIn.answer(method, path, question)
    // Makes the route dynamic, even if no node is going to be asked.
    if (isBuilding()) await fetch('data:,', { cache: 'no-store' })
    const all = allNodes()
    if (!all.length) throw new TribeError('TRIBE_URL is not set', 0, 'no_url')
    const failing = all.filter(node => node.failingSince)
    for (const node of failing.filter(node => node.askAgainAt < clock())) {
      // Sooner, unless the platform drops this request.
      node.askAgainAt = clock() + 10_000
      inBackground(askNode(node, 'GET', '/readyz', {}).catch(() => undefined))
    }
    let reason = 'none did lately'
    let noQuorum: Answer | undefined
    const now = clock()
    const answering = all.filter(node => !node.failingSince)
      .sort((a, b) => Number(a.doubtedUntil > now) - Number(b.doubtedUntil > now))
    for (const node of [...answering, ...question.insist ? failing : []]) {
      try {
        const answer = await askNode(node, method, path, question)
        if (answer.status !== 503 || problemOf(answer).code !== 'no_quorum') return answer
        noQuorum = answer
        node.doubtedUntil = clock() + cutOffTime
      } catch (error) {
        if (!(error instanceof TribeError)) throw error
        reason = error.message
        if (question.signal?.aborted) break
      }
    }
    if (noQuorum) return noQuorum
    throw new TribeError(`No Tribe node answers (${reason})`)
  }

  /** Undefined after silence or a 5xx, when another try may succeed. A refusal is logged and returned. */
  async function askForVerdict(method: string, path: string, question?: Question): Promise<Answer | undefined> {
    const answer = await ask(method, path, question).catch(error => {
      if (isSignal(error) || isNotImitated(error)) throw error
      return undefined
    })
    if (!answer || answer.status >= 500) return undefined
    if (isRefused(answer)) {
      const { status, code, message } = problemOf(answer)
      warn(`a node refuses ${method} ${path.replace(/\?.*/, '')}: ${message}`, code + status)
    }
    return answer
  }

  /** For what must never fail because of Tribe: undefined if no node answers, or if it refuses. */
  async function tryToAsk(method: string, path: string, question?: Question): Promise<Answer | undefined> {
    const answer = await askForVerdict(method, path, question)
    return answer && isRefused(answer) ? undefined : answer
  }

  const hasNodes = () => platform.standIn() !== undefined || allNodes().length > 0
  return { ...platform, ask, askForVerdict, tryToAsk, browserUrls, hasNodes }
}

/** As RFC 9457 has it, in one line: `422 Invalid body: /priority expected 0 to 9, got 11`. */
function problemOf({ status, text }: Pick<Answer, 'status' | 'text'>): TribeError {
  type Fault = { pointer?: string; parameter?: string; header?: string; detail: string }
  let problem: {
    title?: string; detail?: string; code?: string; errors?: Fault[]; results?: { id?: string }[]; queue?: string
  } = {}
  try {
    problem = Object(JSON.parse(text))
  } catch {
    // Not from a node, but from something in between.
  }
  const { title = 'Refused', detail = 'no reason given', code = 'unknown', errors = [] } = problem
  const faults = errors.map(fault => `${fault.pointer ?? fault.parameter ?? fault.header ?? ''} ${fault.detail}`.trim())
  const error = new TribeError(`${status} ${title}: ${faults.join('; ') || detail}`, status, code)
  // Some jobs of a batch are stored.
  if (Array.isArray(problem.results)) error.ids = problem.results.map(result => result?.id ?? null)
  if (typeof problem.queue === 'string') error.queue = problem.queue
  return error
}

// ---- What the parts of the imitated node share ----

/** A request, taken apart. */
interface Asked {
  query: URLSearchParams
  headers: Record<string, string>
  body: string
  signal: AbortSignal | undefined
}

/** By method and path, in which `*` stands for one segment. A route gets those segments decoded. */
type Routes = Record<string, (asked: Asked, ...names: string[]) => Answer | Promise<Answer>>

/** The time of a test. It passes as real time does, and jumps with `advance`. */
interface TestClock {
  now(): number
  /** Repeats `look` after each request and each jump, until it finds something or the time is over. Sets no timer. */
  waitFor<Found>(look: () => Found | undefined, milliseconds: number, signal?: AbortSignal): Promise<Found | undefined>
}

const notImitated = (what: string): TribeError =>
  new TribeError(`useTestTribe does not imitate ${what}. Test that against \`tribe dev\`.`, 0, 'not_imitated')

const answerWith = (status: number, content: object = {}, headers: Record<string, string> = {}): Answer =>
  ({ status, headers: new Headers({ 'Content-Type': 'application/json', ...headers }), text: JSON.stringify(content) })

/** Thrown by a route to answer with a problem. */
class Refusal extends Error {
  answer: Answer

  constructor(status: number, code: string, detail: string, members: object = {}) {
    super(detail)
    this.answer = answerWith(status, { code, detail, ...members })
  }
}

/** What a route for one job answers, as an item of a batch's `results`. */
function batchResultOf(route: () => Answer): { status: number; problem?: object } {
  try {
    const { status, text } = route()
    return { status, ...JSON.parse(text) }
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    return { status: error.answer.status, problem: JSON.parse(error.answer.text) }
  }
}

const utf8Of = (text: string): Uint8Array => new TextEncoder().encode(text)

const base64Of = (bytes: Uint8Array): string => btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''))

// ---- Work whose errors the application may never see ----
//
// A fallback, a stale value and `step.try` all hide errors. For the alert `only-failing`, an operation fails by an error
// event under its name, which has to follow the operation's own event. The outcome `failure` alone does not count,
// because a declined card has it too.

/** Nodes count failures that are 15 s apart. More errors would add nothing, and would fire the alert `errors`. */
const hiddenErrorInterval = 17_000
/** Names of refreshes and steps together. Each takes series on the nodes. */
const hiddenNamesMax = 50
/** Keys that begin with random letters must leave some names for steps. */
const refreshNamesMax = 40

/** One call that has begun. It is reported only if one of these is called. */
interface HiddenCall {
  succeed(): void
  fail(error: unknown): void
}

type HiddenWork = ReturnType<typeof hiddenWorkOver>

function hiddenWorkOver({ hasNodes, onReset, warn }: Connection, track: Tracker) {
  const names = new Set<string>()
  const lastErrorTimes = new Map<string, number>()
  onReset(() => {
    names.clear()
    lastErrorTimes.clear()
  })

  function admit(name: string, namesMax: number): boolean {
    // A cache without nodes, as in development, leaves no timer behind.
    if (!hasNodes()) return false
    if (names.size < namesMax) names.add(name)
    if (names.has(name)) return true
    warn(`'${name}' raises no alerts: this process has too many names of refreshes and steps`, `names ${namesMax}`)
    return false
  }

  /** For an operation whose failure has just been tracked. */
  function maybeReportError(name: string, error: unknown): void {
    if (clock() - (lastErrorTimes.get(name) ?? -Infinity) < hiddenErrorInterval) return
    lastErrorTimes.set(name, clock())
    track.error(error, name)
  }

  function begin(fullName: string, namesMax: number): HiddenCall {
    const name = shortened(fullName, 80).trim()
    const began = performance.now()

    return {
      succeed() {
        if (admit(name, namesMax)) track.operation(name, true, performance.now() - began)
      },

      fail(error) {
        if (isSignal(error) || isBreakerOpen(error) || !admit(name, namesMax)) return
        track.operation(name, false, performance.now() - began)
        maybeReportError(name, error)
      },
    }
  }

  return {
    maybeReportError,
    beginLoad: (key: string) => begin(`refresh ${/^[a-z]*/i.exec(key)![0]}`, refreshNamesMax),
    beginStep: (type: string, name: string) => begin(`step ${type} ${/^\p{L}*/u.exec(name)![0]}`, hiddenNamesMax),
  }
}

// ---- Reading several keys in one request ----

/** Keys in one batch. A node takes 1,000, but all of them wait for the slowest. */
const batchKeysMax = 100
/** Bytes of a key. A node refuses the whole batch if one key is longer. */
const keyBytesMax = 512
/**
 * How long a node may wait for other nodes during a batch. A single read lets it wait for 200 of the 250 ms that it
 * has, so a batch that fails and the read after it fit into one time-out together.
 */
const batchTime = '50ms'
/** After a node has failed a batch, keys are read singly for this long. */
const batchPause = 10_000

/** What a node says of one `get` in a batch. */
interface BatchResult {
  status: number
  /** Base64. */
  value: string
  contentEncoding?: string
  ttl: TimeSpan | null
}

interface Batch {
  keys: string[]
  /** In the order of the keys; empty if the batch was not sent, or has failed. */
  results: Promise<BatchResult[]>
}

/** The key that a node reads from the path of a single read. Undefined if the node finds no valid key there. */
function keyInBatch(key: string): string | undefined {
  const path = segment(key)
  const isValid = !/^\.{0,2}$/.test(path) && path.replace(/%../g, '%').length <= keyBytesMax
  return isValid ? decodeURIComponent(path) : undefined
}

/** Decodes UTF-8 as `Response.text` does. */
function textFromBase64(base64: string): string {
  const binary = atob(base64)
  if (!/[\x80-\xff]/.test(binary)) return binary
  const bytes = new Uint8Array(binary.length)
  for (let index = 0; index < bytes.length; index++) bytes[index] = binary.charCodeAt(index)
  return new TextDecoder().decode(bytes)
}

/** The answer that a single read gets for this hit. */
function answerOfHit({ value, ttl }: BatchResult): Answer {
  const left = ttl === null ? '' : `; ttl=${Math.floor(inMilliseconds(ttl, 'ttl') / 1000)}`
  return { status: 200, headers: new Headers({ 'Cache-Status': `tribe; hit${left}` }), text: textFromBase64(value) }
}

function readsOver({ ask, onReset }: Connection) {
  /** The batch that still takes keys, for each request of the platform: no request depends on another's `fetch`. */
  const gathering = new Map<unknown, Batch>()
  let pausedUntil = 0
  onReset(() => { pausedUntil = 0 })

  /** A node that does not answer is marked as failing here, once, so the single reads do not wait for it again. */
  async function send(keys: string[]): Promise<BatchResult[]> {
    const { status, text } = await ask('POST', '/v1/cache/batch', {
      body: JSON.stringify({ operations: keys.map(key => ({ op: 'get', key })) }),
      headers: { 'X-Request-Timeout': batchTime },
    })
    if (status === 200) return JSON.parse(text).results
    pausedUntil = clock() + batchPause
    return []
  }

  /** The batch closes before it is sent, so a read never joins a request that is older than the read. */
  function begin(request: unknown): Batch {
    const keys: string[] = []
    const results = Promise.resolve().then(() => {
      gathering.delete(request)
      return keys.length > 1 ? send(keys) : []
    })
    const batch = { keys, results }
    gathering.set(request, batch)
    return batch
  }

  /** A fresh hit, read together with the other keys of this microtask turn. Undefined: the caller reads by itself. */
  return async function readTogether(key: string): Promise<Answer | undefined> {
    const name = keyInBatch(key)
    if (name === undefined || clock() < pausedUntil) return undefined
    const request = currentRequest()
    const open = gathering.get(request)
    const { keys, results } = open && open.keys.length < batchKeysMax ? open : begin(request)
    const index = keys.push(name) - 1
    try {
      const result = (await results)[index]
      // Only a single read unpacks a compressed value.
      return result?.status === 200 && !result.contentEncoding ? answerOfHit(result) : undefined
    } catch {
      // The single read brings the warning, or the signal of Next.js, to the caller that it is meant for.
      return undefined
    }
  }
}

// ---- Changing the cache, and making up for changes that failed ----
//
// A change that meets silence, a 429 or a 5xx may leave an old value in the cache. A repair then deletes it in the
// background. It never repeats a `set`: a late deletion costs one miss, but a late write could replace a newer value.
// Each repair has its own timers, because platforms drop those of a response that has ended. Other calls stop
// it only by resolving a promise, because Cloudflare Workers throw if one request uses another's AbortController.
//
// A deletion that no node has taken after 15 seconds is late. It then keeps neither a request nor the process alive.
// One sweep repeats all late deletions, a few at a time, and any call to the cache restarts a sweep that was dropped.
//
// A read that meets silence or a 5xx may still get the key's lease, for which all other callers would then wait. A
// repair gives that lease back.

const leaseField = 'X-Tribe-Refresh'

/** Milliseconds that a node has to store a value, to delete a key, and to delete by tag or prefix. */
const storeTime = 1000
const deleteTime = 2000
const invalidateTime = 5000
/** Long enough for a cluster to replace a silent node. */
const repairTime = 15_000
/** The pause before each request of a repair doubles between these two. */
const repairPauseMin = 250
const repairPauseMax = 2000
/** A `set` that has not ended after this time was dropped by the platform. */
const setTimeMax = 60_000
const repairsMax = 1000
/** From this many repairs on, only deletions are added: a lease ends by itself, but an old value may not. */
const leaseRepairsMax = 500
const repairRequestsMax = 8

/** The application's calls that are under way for one path. Calls are numbered in the order in which they begin. */
interface RunningChanges {
  count: number
  /** When each `set` among them began, by its number. */
  sets: Map<number, number>
  /** The highest number that has succeeded. Earlier calls need no repair. */
  succeeded: number
}

interface Repair {
  path: string
  /** With this, the repair deletes nothing, but gives back the lease that was asked for under this name. */
  leaseName?: string
  /** The highest number of a call that has failed. */
  failed: number
  dueAt: number
  /** From then on a deletion is late, and a lease is left to end by itself. */
  until: number
  isLate?: boolean
  endRequest?(): void
  endPause?(): void
}

const nameOfRepair = ({ path, leaseName }: Repair): string => leaseName ?? path

/** Whether a node has made a deletion or refused it for good. */
const isVerdict = (answer: Answer | undefined): boolean => answer !== undefined && answer.status !== 429

function cacheChangesOver(connection: Connection) {
  const { askForVerdict, tryToAsk, hasNodes, inBackground, onReset, standIn, warn } = connection
  const running = new Map<string, RunningChanges>()
  /** By path or lease name. A sweep begins with the first. */
  const repairs = new Map<string, Repair>()
  /** For each pending deletion by tag or prefix, by its path: the prefix of the keys that it may concern. */
  const prefixes = new Map<string, string>()
  /** The sweep that is under way or planned. After `dueAt`, a call may replace it. */
  let sweep: { dueAt: number; timer?: Timer } = { dueAt: 0 }
  const deletionPlaces = makePlaces<Repair>(repairRequestsMax, repairTime)
  const leasePlaces = makePlaces<Repair>(repairRequestsMax, repairTime)
  /** A busy process does not look through its repairs at every call. */
  let resumesAt = 0
  let callCount = 0
  onReset(() => {
    running.clear()
    repairs.forEach(end)
    stopTimer(sweep.timer)
    sweep = { dueAt: 0 }
  })

  const placesOf = (repair: Repair) => repair.leaseName ? leasePlaces : deletionPlaces

  const isPending = (repair: Repair): boolean => repairs.get(nameOfRepair(repair)) === repair

  const isBeingSet = (path: string): boolean =>
    [...running.get(path)?.sets.values() ?? []].some(began => clock() < began + setTimeMax)

  const sendDelete = (path: string, signal?: AbortSignal) =>
    askForVerdict('DELETE', path, { patience: path.includes('?') ? invalidateTime : deleteTime, insist: true, signal })

  const giveBack = (path: string, lease: string) =>
    tryToAsk('DELETE', `${path}/refresh`, { headers: { [leaseField]: lease }, insist: true })

  /** A repeat under the lease's name gets its token. Undefined: another try may succeed. */
  async function giveBackByName(path: string, leaseName: string, signal: AbortSignal): Promise<Answer | undefined> {
    const question = { headers: { [leaseField]: leaseName }, insist: true, signal }
    const answer = await askForVerdict('GET', `${path}?refresh=1s`, question)
    const lease = answer?.headers.get(leaseField)
    return lease ? giveBack(path, lease) : answer
  }

  /** True if a node has made the change. */
  async function change(path: string, isSet: boolean, send: () => Promise<Answer | undefined>): Promise<boolean> {
    maybeResume()
    const number = ++callCount
    const calls = running.get(path) ?? { count: 0, sets: new Map(), succeeded: 0 }
    running.set(path, calls)
    calls.count++
    if (isSet) {
      calls.sets.set(number, clock())
      // Otherwise that request could move on to the next node, and arrive after the new value.
      repairs.get(path)?.endRequest?.()
    }

    try {
      const answer = await send()
      const wasReset = running.get(path) !== calls
      if (!isVerdict(answer) && !wasReset && number > calls.succeeded) maybeRepair(path, number)
      if (!answer || answer.status >= 300) return false

      calls.succeeded = Math.max(calls.succeeded, number)
      const repair = repairs.get(path)
      if (repair && repair.failed < number) end(repair)
      return true
    } finally {
      calls.count--
      calls.sets.delete(number)
      if (!calls.count && running.get(path) === calls) running.delete(path)
    }
  }

  function maybeRepair(path: string, failed: number): void {
    if (standIn() || !hasNodes()) return
    const now = clock()
    const repair = { path, failed, dueAt: now + repairPauseMin, until: now + repairTime }

    const earlier = repairs.get(path)
    if (earlier) {
      repair.failed = Math.max(failed, earlier.failed)
      repair.dueAt = Math.min(repair.dueAt, earlier.dueAt)
      end(earlier)
    }

    if (!maybeBegin(repair, repairsMax)) {
      return warn(`${repairsMax} cache deletions are pending, so further ones are dropped; old values may stay`)
    }
    const query = path.split('?')[1]
    if (query !== undefined) prefixes.set(path, new URLSearchParams(query).get('prefix') ?? '')
  }

  /** False: `pendingMax` repairs are pending. */
  function maybeBegin(repair: Repair, pendingMax: number): boolean {
    if (repairs.size >= pendingMax) return false
    repairs.set(nameOfRepair(repair), repair)
    inBackground(run(repair))
    return true
  }

  async function run(repair: Repair): Promise<void> {
    const deadline = after(repairTime, () => noteLate(repair))
    const goesOn = (): boolean => isPending(repair) && !repair.isLate
    try {
      for (let pause = repairPauseMin * 2; goesOn(); pause = Math.min(pause * 2, repairPauseMax)) {
        await waitUntilDue(repair)
        const leave = goesOn() && await Promise.resolve(placesOf(repair).take(repair)).catch(() => undefined)
        // In a process that was frozen, the pause ends before the deadline's timer fires.
        if (repair.leaseName && clock() >= repair.until) end(repair)
        if (leave) await tryOnce(repair).finally(leave)
        repair.dueAt = clock() + pause
      }
    } finally {
      // After an error, the deadline hands the repair to the sweep.
      if (!goesOn()) clearTimeout(deadline)
    }
  }

  function waitUntilDue(repair: Repair): Promise<void> {
    const ended = new Promise<void>(resolve => { repair.endPause = resolve })
    return within(repair.dueAt - clock(), ended, () => undefined)
  }

  async function tryOnce(repair: Repair): Promise<void> {
    const { path, leaseName } = repair
    if (!isPending(repair) || !leaseName && isBeingSet(path)) return
    const request = new AbortController()
    void new Promise<void>(resolve => { repair.endRequest = resolve }).then(() => request.abort())
    const sent = leaseName ? giveBackByName(path, leaseName, request.signal) : sendDelete(path, request.signal)
    if (isVerdict(await sent)) end(repair)
  }

  function noteLate(repair: Repair): void {
    if (!isPending(repair) || repair.isLate) return
    if (repair.leaseName) return end(repair)
    const subject = `no node has taken DELETE ${repair.path} in ${repairTime / 1000} s`
    warn(`${subject}; the old value stays if this process ends before one does`, 'repair')
    repair.isLate = true
    interrupt(repair)
    if (sweep.timer === undefined && clock() >= sweep.dueAt) planSweep()
  }

  /** Starts a sweep, unless one is under way or is not due yet. */
  function maybeResume(): void {
    if (!repairs.size || clock() < Math.max(sweep.dueAt, resumesAt)) return
    resumesAt = clock() + repairPauseMin
    void sweepLate()
  }

  function planSweep(): void {
    sweep = { dueAt: clock() + repairPauseMax, timer: letProcessEnd(after(repairPauseMax, sweepLate)) }
  }

  /** Goes on while nodes take deletions. One that fails moves to the end, so that it holds up no other. */
  async function sweepLate(): Promise<void> {
    // A repair's own timers may have been dropped.
    for (const repair of repairs.values()) if (repair.until <= clock()) noteLate(repair)
    stopTimer(sweep.timer)
    const own = sweep = { dueAt: 0 }
    while (sweep === own) {
      const late = [...repairs.values()].filter(repair => repair.isLate).slice(0, repairRequestsMax)
      own.dueAt = late.length ? clock() + repairTime : 0
      if (!late.length) return
      await Promise.allSettled(late.map(tryOnce))

      const failed = late.filter(isPending)
      for (const repair of failed) {
        repairs.delete(repair.path)
        repairs.set(repair.path, repair)
      }
      if (failed.length === late.length && sweep === own) planSweep()
    }
  }

  function interrupt(repair: Repair): void {
    repair.endRequest?.()
    repair.endPause?.()
    placesOf(repair).dismiss(repair, 'the repair has ended')
  }

  function end(repair: Repair): void {
    if (!isPending(repair)) return
    repairs.delete(nameOfRepair(repair))
    prefixes.delete(repair.path)
    interrupt(repair)
  }

  return {
    put: (path: string, query: string, body: string) =>
      change(path, true, () => askForVerdict('PUT', `${path}?${query}`, { body, patience: storeTime })),
    /** `path` names a key, or has a tag or prefix in its query. */
    remove: (path: string) => change(path, false, () => sendDelete(path)),
    giveBack,
    /** Whether a node's value may be one that this process has yet to delete. A response does not name its tags. */
    mayBeOutdated(key: string): boolean {
      maybeResume()
      if (!repairs.size) return false
      return repairs.has(`/v1/cache/${segment(key)}`) || [...prefixes.values()].some(each => `${key}`.startsWith(each))
    },
    /** For a caller that may hold a lease without knowing its token. */
    giveBackLater(path: string, leaseName: string): void {
      maybeBegin({ path, leaseName, failed: 0, dueAt: clock(), until: clock() + repairTime }, leaseRepairsMax)
    },
  }
}

// ---- The cache ----

/** How long a load may take, and so how long others wait for it. */
const loadTimeDefault = '20s'
/** A node grants no longer lease, and lets no request wait for longer. */
const loadTimeMax = 600_000
const loadWaitMax = 60_000
/** A wait that ends before this share of its time was ended by the node, because the load has failed. */
const fullWaitShare = 0.9
/** Keys whose slow loads a process remembers. */
const slowKeysMax = 1000
/** Only so many loads of a key count, because callers wait for the whole lease of a loader that has crashed. */
const recentLoadsMax = 5
/** Characters of JSON that a process remembers, in case no node answers. */
const memoryMax = 8_000_000
/** What was changed elsewhere is not heard of during an outage, so a remembered value counts for a minute at most. */
const memoryTime = 60_000
/** Characters of a value beyond which decoding it from a batch costs more than a request of its own. */
const batchValueMax = 16_000
let loadCount = 0

/** How a value is stored: for how many milliseconds, within how many it must be loaded, and the query of its PUT. */
interface Storing {
  ttl: number
  loadTime: number
  /** The caller's own, which slow loads have not raised. */
  loadTimeMin: number
  query: string
}

/** Gives every caller a copy of its own: a miss and a hit return the same, and nobody changes another's value. */
type Found = Promise<() => unknown>

function cacheOver(connection: Connection, hidden: HiddenWork) {
  const { tryToAsk, inBackground, handOverOrFinish, hasNodes, warn } = connection
  const readTogether = readsOver(connection)
  const cacheChanges = cacheChangesOver(connection)
  const memory = new Map<string, { text: string; until: number }>()
  let memorySize = 0
  const loading = new Map<string, { found: Found; until: number }>()
  /** Twice the time of each slow key's recent loads. Renewing a lease could store old data after a deletion. */
  const learnedLoadTimes = new Map<string, number[]>()
  /** Rises with each change by this process, so that a load which began before it is not remembered. */
  let changes = 0
  connection.onReset(hasChanged)
  connection.invalidationListeners.push(hasChanged)

  function forget(key: string) {
    memorySize -= memory.get(key)?.text.length ?? 0
    memory.delete(key)
  }

  function remember(key: string, text: string, milliseconds: number) {
    forget(key)
    memory.set(key, { text, until: clock() + (hasNodes() ? Math.min(milliseconds, memoryTime) : milliseconds) })
    memorySize += text.length
    for (const oldest of memory.keys()) {
      if (memorySize <= memoryMax) break
      forget(oldest)
    }
  }

  function recall(key: string): string | undefined {
    const entry = memory.get(key)
    return entry && entry.until > clock() ? entry.text : undefined
  }

  function rememberAnswer(key: string, { headers, text }: Answer) {
    const ttl = /ttl=(-?\d+)/.exec(headers.get('Cache-Status') ?? '')?.[1]
    remember(key, text, ttl === undefined ? Infinity : Number(ttl) * 1000)
  }

  /** A fresh hit from a batch. Undefined: the caller reads by itself, as it does if the last value was long. */
  const freshHit = (key: string) =>
    (memory.get(key)?.text.length ?? 0) > batchValueMax ? undefined : readTogether(key)

  /** The cache never throws because of Tribe. */
  function warnOfOptions(call: string, options: unknown, known: string): void {
    try {
      checkOptions(call, options, known)
    } catch (error) {
      warn(describe(error).message)
    }
  }

  /** Undefined, after a warning: nothing can be stored with these options. */
  function readOptions(call: string, key: string, options: RefreshOptions): Storing | undefined {
    warnOfOptions(call, options, call === 'set' ? 'ttl stale tags' : 'ttl stale tags loadTime')
    try {
      const ttl = inMilliseconds(options.ttl ?? Infinity, 'ttl')
      const stale = inMilliseconds(options.stale ?? 0, 'stale')
      if (ttl <= 0) throw new Error(`ttl: ${options.ttl} is over at once`)
      const loadTime = inMilliseconds(options.loadTime ?? loadTimeDefault, 'loadTime')
      if (loadTime <= 0 || loadTime > loadTimeMax) {
        throw new Error(`loadTime: expected more than 0 and up to 10 minutes, got ${options.loadTime}`)
      }
      const query = [
        ttl < Infinity && `ttl=${spanText(ttl)}`,
        ttl < Infinity && stale > 0 && `stale=${spanText(Math.min(stale, 3650 * 86_400_000))}`,
        options.tags?.length && `tags=${[options.tags].flat().map(segment)}`,
      ]
      return {
        ttl, loadTime: Math.max(loadTime, ...learnedLoadTimes.get(key) ?? []), loadTimeMin: loadTime,
        query: query.filter(part => part).join('&'),
      }
    } catch (error) {
      warn(`${call} caches nothing: ${describe(error).message}`)
      return undefined
    }
  }

  function textOf(value: unknown): string | undefined {
    try {
      return encode(value, true, warn).text
    } catch (error) {
      warn(`cannot cache this value: ${describe(error).message}`)
      return undefined
    }
  }

  const giveBack = (key: string, lease: string) => cacheChanges.giveBack(`/v1/cache/${segment(key)}`, lease)

  /** For requests that were given up. If a node has not said what became of one, the lease is looked up by its name. */
  async function giveBackUnknown(key: string, leaseName: string, lateAnswers: Promise<Answer | undefined>[]) {
    const answers = await Promise.all(lateAnswers)
    if (answers.every(answer => answer && answer.status < 500)) return
    cacheChanges.giveBackLater(`/v1/cache/${segment(key)}`, leaseName)
  }

  function learnLoadTime(key: string, took: number, { loadTimeMin }: Storing) {
    const newest = Math.min(Math.ceil(2 * took), loadTimeMax)
    const recent = [...learnedLoadTimes.get(key) ?? [], newest].slice(-recentLoadsMax)
    learnedLoadTimes.delete(key)
    if (Math.max(...recent) <= loadTimeMin) return

    learnedLoadTimes.set(key, recent)
    for (const oldest of learnedLoadTimes.keys()) {
      if (learnedLoadTimes.size <= slowKeysMax) break
      learnedLoadTimes.delete(oldest)
    }
  }

  async function store(key: string, text: string, storing: Storing, lease: string, took: number): Promise<void> {
    const answer = await tryToAsk('PUT', `/v1/cache/${segment(key)}?${storing.query}`, {
      body: text, patience: storeTime, headers: { [leaseField]: lease },
    })
    // Others would wait for a value that does not come.
    if (!answer) await giveBack(key, lease)
    if (answer?.status === 409 && took >= storing.loadTime) {
      const times = `its load took ${Math.round(took)} ms, and had ${storing.loadTime} ms`
      const advice = took < loadTimeMax ? 'set loadTime' : 'compute it in a job, and store it with set'
      warn(`the value of '${key}' was not cached: ${times}; ${advice}`, 'late value')
    }
  }

  async function loadAndStore(key: string, load: () => unknown, storing: Storing, lease?: string | null): Found {
    const before = changes
    const began = clock()
    let text: string | undefined
    try {
      const value = await load()
      if (returnedError(value)) return () => value
      text = textOf(value)
      if (text === undefined) return () => value
    } finally {
      if (lease && text === undefined) await handOverOrFinish(giveBack(key, lease))
    }
    const took = clock() - began
    learnLoadTime(key, took, storing)
    if (changes === before) remember(key, text, storing.ttl)
    if (lease) await handOverOrFinish(store(key, text, storing, lease, took))
    return () => decode(text!)
  }

  /** Replaces a stale value. If the load finds that the thing is gone, deletes it; after a failure it stays. */
  async function replace(key: string, load: () => unknown, storing: Storing, lease: string) {
    try {
      const value = (await loadAndStore(key, load, storing, lease))()
      const error = returnedError(value)
      if (error) throw error
      if (value !== undefined) return
    } catch (error) {
      if (!isNotFound(error)) throw error
    }
    forget(key)
    await tryToAsk('DELETE', `/v1/cache/${segment(key)}`, { patience: 1000 })
  }

  /** Callers have got the stale value, so none of them sees an error. */
  async function refresh(key: string, load: () => unknown, storing: Storing, lease: string) {
    const call = hidden.beginLoad(key)
    try {
      await replace(key, load, storing, lease)
      call.succeed()
    } catch (error) {
      call.fail(error)
      throw error
    }
  }

  /** The caller sees a failure. A success is reported, as it ends the alert for failed refreshes. */
  async function loadInForeground(key: string, load: () => unknown): Promise<unknown> {
    const call = hidden.beginLoad(key)
    const value = await load()
    if (!returnedError(value)) call.succeed()
    return value
  }

  /** For when no node answers, or its value must not be served. */
  function recallOrLoad(key: string, load: () => unknown, storing: Storing): Found {
    const text = recall(key)
    if (text === undefined) return loadAndStore(key, () => loadInForeground(key, load), storing)
    return Promise.resolve(() => decode(text))
  }

  async function findOrLoad(key: string, load: () => unknown, storing: Storing): Found {
    if (cacheChanges.mayBeOutdated(key)) return recallOrLoad(key, load, storing)
    // A request that was given up may still get the lease, and this caller must not wait for itself.
    const lateAnswers: Promise<Answer | undefined>[] = []
    function onGivenUp(late: Promise<Answer | undefined>) {
      lateAnswers.push(late)
      inBackground(late.then(async answer => {
        const lease = answer?.headers.get(leaseField)
        if (lease) await giveBack(key, lease)
      }))
    }

    // One caller gets the lease and loads; the others ask again and wait for the value. The first question finds out,
    // without that wait, whether the node hangs.
    const path = `/v1/cache/${segment(key)}?refresh=${spanText(storing.loadTime)}`
    // Bun and Deno repeat a request unseen when its connection breaks, and the node knows the repeat by this name. It
    // is not random, because Next.js forbids random numbers during a prerender.
    const leaseName = `${performance.timeOrigin}-${performance.now()}-${++loadCount}`
    const headers = { [leaseField]: leaseName }
    let answer = await freshHit(key) ?? await tryToAsk('GET', path, { headers, onGivenUp })
    let left = storing.loadTime
    while (left > 0 && answer?.status === 404 && !answer.headers.has(leaseField) && !lateAnswers.length) {
      const [wait, began] = [Math.min(left, loadWaitMax), clock()]
      answer = await tryToAsk('GET', `${path}&wait=${spanText(wait)}`, { headers, wait, onGivenUp })
      left = clock() - began >= wait * fullWaitShare ? left - wait : 0
    }
    if (!answer && lateAnswers.length) inBackground(giveBackUnknown(key, leaseName, lateAnswers))

    if (!answer) return recallOrLoad(key, load, storing)
    const lease = answer.headers.get(leaseField)
    // A deletion may have failed while this read was under way.
    if (answer.status === 200 && !cacheChanges.mayBeOutdated(key)) {
      const { text } = answer
      rememberAnswer(key, answer)
      if (lease) inBackground(refresh(key, load, storing, lease))
      return () => decode(text)
    }
    return loadAndStore(key, () => loadInForeground(key, load), storing, lease)
  }

  /** Joins the load that this process has under way. If that takes too long, callers share one more. */
  function share(key: string, loadTime: number, begin: () => Found, isPatient = false): Found {
    const other = loading.get(key)
    const left = (other?.until ?? 0) - clock()
    if (other && left > 0 && !isBuilding()) {
      // A redirect or a prerender belongs to the request that began the load.
      const joined = other.found.catch(error => isSignal(error) ? begin() : Promise.reject(error))
      return isPatient ? joined : within(left + 10, joined, () => share(key, loadTime, begin, true))
    }
    const found = begin().finally(() => {
      if (loading.get(key)?.found === found) loading.delete(key)
    }) as Found
    loading.set(key, { found, until: clock() + loadTime })
    // Other requests join this load, so it must outlast a request that answers without waiting for it.
    inBackground(found.catch(() => undefined))
    return found
  }

  /** After a change nobody joins a load that began before it. */
  function hasChanged(key?: string) {
    changes++
    for (const each of key === undefined ? [...memory.keys()] : [key]) forget(each)
    if (key === undefined) loading.clear()
    else loading.delete(key)
  }

  /** Undefined: no node answers, or a deletion of the value is waiting. */
  async function readIfCurrent(key: string): Promise<Answer | undefined> {
    if (cacheChanges.mayBeOutdated(key)) return undefined
    const answer = await freshHit(key) ?? await tryToAsk('GET', `/v1/cache/${segment(key)}`)
    return cacheChanges.mayBeOutdated(key) ? undefined : answer
  }

  async function remove(path: string, key?: string): Promise<boolean> {
    const isRemoved = await cacheChanges.remove(path)
    hasChanged(key)
    return isRemoved || !hasNodes()
  }

  return {
    async cacheWithRefresh<Value>(key: string, load: () => Value | Promise<Value>, options: RefreshOptions = {}) {
      if (isAmbiguousKey(key)) {
        warnOfKeys('cacheWithRefresh caches nothing', [key], warn)
        return load()
      }
      const storing = readOptions('cacheWithRefresh', key, options)
      return storing ? (await share(key, storing.loadTime, () => findOrLoad(key, load, storing)))() as Value : load()
    },

    async get<Value>(key: string) {
      warnOfKeys('get', [key], warn)
      const answer = await readIfCurrent(key)
      if (answer?.status === 200) rememberAnswer(key, answer)
      else if (answer) forget(key)
      const text = answer?.status === 200 ? answer.text : recall(key)
      return text === undefined ? null : decode(text) as Value
    },

    async set(key: string, value: unknown, options: CacheOptions = {}) {
      warnOfKeys('set', [key], warn)
      const storing = readOptions('set', key, options)
      const text = textOf(value)
      if (!storing || text === undefined) return false
      const isStored = await cacheChanges.put(`/v1/cache/${segment(key)}`, storing.query, text)
      hasChanged(key)
      remember(key, text, storing.ttl)
      return isStored || !hasNodes()
    },

    del(key: string): Promise<boolean> {
      warnOfKeys('del', [key], warn)
      return remove(`/v1/cache/${segment(key)}`, key)
    },

    async invalidate(values: { tag?: string | readonly string[]; prefix?: string }): Promise<boolean> {
      warnOfOptions('invalidate', values, 'tag prefix')
      warnOfKeys('invalidate', [values.tag, values.prefix].flat(), warn)
      const prefix = values.prefix === undefined ? [] : [`prefix=${segment(values.prefix)}`]
      // A node takes one tag in a request.
      const queries = values.tag === undefined ? [prefix]
        : [...new Set([values.tag].flat())].map(tag => [`tag=${segment(tag)}`, ...prefix])
      const results = await Promise.all(queries.map(query => remove(`/v1/cache?${query.join('&')}`)))
      return results.every(isTold => isTold)
    },
  }
}

// ---- Tracing (docs/traces.md) ----
//
// The application's own library makes and exports the spans. The client only says where they begin and end, and carries
// the context from `enqueue` to the handler.

const traceHeaderName = 'Tribe-Trace'
/** A node ignores a longer header. */
const traceBytesMax = 1000

/** The tracer is global, because Next.js gives `instrumentation.ts` and the routes separate copies of this module. */
const tracerKey = Symbol.for('tribe.tracer')
const tracerHome = globalThis as unknown as Record<symbol, Tracer | undefined>

/**
 * Makes each job continue the trace in which it was enqueued, for all clients in this process. Call it once, both where
 * jobs are enqueued and where they run. `undefined` turns tracing off.
 *
 * @example traceJobs(sentryTracer(Sentry))
 */
function traceJobs(tracer: Tracer | undefined): void {
  tracerHome[tracerKey] = tracer
}

const fitsTraceHeader = (text: string): boolean => text.length <= traceBytesMax && !/[^ -~]/.test(text)

/** The header for the active span, if there is one. A context that does not fit loses its baggage and state. */
function traceHeader(): Record<string, string> {
  try {
    const context = tracerHome[tracerKey]?.context() ?? {}
    const { baggage, tracestate, ...ids } = context
    const text = [context, ids].map(each => JSON.stringify(each)).find(fitsTraceHeader)
    return text && text !== '{}' ? { [traceHeaderName]: text } : {}
  } catch {
    return {}
  }
}

function messagingSpan(kind: 'send' | 'process', type: string, queue: string, more = {}): SpanRequest {
  const attributes = {
    'messaging.system': 'tribe', 'messaging.operation.name': kind, 'messaging.operation.type': kind,
    'messaging.destination.name': queue, ...more,
  }
  return { kind, name: `${kind} ${type}`, attributes }
}

const sendSpanOf = (type: string, queue: string): SpanRequest => messagingSpan('send', type, queue)

function processSpanOf(
  job: { id: string; type: string; queue: string; attempt: number; trace?: TraceContext }): SpanRequest {
  const more = { 'messaging.message.id': job.id, 'messaging.message.retry.count': job.attempt - 1 }
  return { ...messagingSpan('process', job.type, job.queue, more), from: job.trace }
}

/** A span whose methods never throw. */
function guardSpan(span?: OpenSpan): OpenSpan {
  function ignoreErrors(call: () => void): void {
    try {
      call()
    } catch {
      // The job matters more than its span.
    }
  }
  return {
    set: (name, value) => ignoreErrors(() => span?.set(name, value)),
    fail: error => ignoreErrors(() => span?.fail(error)),
  }
}

/** Runs `work` exactly once and returns its outcome, even if the tracer throws, skips it or calls it again. */
async function runInSpan<Value>(request: SpanRequest, work: (span: OpenSpan) => Promise<Value>): Promise<Value> {
  const tracer = tracerHome[tracerKey]
  let outcome: Promise<Value> | undefined
  const runOnce = (span?: OpenSpan): Promise<Value> => outcome ??= work(guardSpan(span))
  try {
    if (tracer) await tracer.span(request, runOnce)
  } catch {
    // Either the tracer has failed, or `outcome` has the same error.
  }
  return runOnce()
}

/**
 * The spans of one run's steps. A step's function may outlive its run: it may hang beyond the time-out, or await a
 * nested step that stays pending. Its span then ends with the run, because a span that never ends is never exported.
 */
class StepSpans {
  private readonly open = new Map<Promise<unknown>, () => void>()
  private failure: { error: unknown } | undefined

  /** The span is named by the step's first word, since the rest is often an id. */
  async runStep<Value>(name: string, work: () => Promise<Value>): Promise<Value> {
    if (!tracerHome[tracerKey]) return work()
    let outcome: Promise<Value> | undefined
    let cutOff = (): void => undefined
    const runEnded = new Promise<void>(resolve => { cutOff = resolve })

    const request: SpanRequest = { kind: 'step', name: `step ${name.split(' ')[0]}`, attributes: {} }
    const spanEnded = runInSpan(request, span => {
      outcome = work()
      const ended = outcome.catch(error => { if (!isRetry(error)) throw error })
      return Promise.race([ended, runEnded.then(() => this.failure && span.fail(this.failure.error))])
    }).catch(() => undefined)
    this.open.set(spanEnded, cutOff)
    await spanEnded
    this.open.delete(spanEnded)
    return outcome!
  }

  /** Ends the spans that are still open. Await it within the run's span: Sentry drops children that end later. */
  async endAll(failure?: { error: unknown }): Promise<void> {
    this.failure = failure
    for (const cutOff of this.open.values()) cutOff()
    await Promise.all(this.open.keys())
  }
}

// ---- Tracers for OpenTelemetry and Sentry ----
//
// Each takes its library as an argument, so that the client imports nothing.

const traceparentForm = /^[\da-f]{2}-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})/

/** The context of a job. On Vercel, the last propagator replaces the extracted span with the current request's. */
function extractContext(api: any, from: TraceContext): unknown {
  const extracted = api.propagation.extract(api.ROOT_CONTEXT, from)
  const [, traceId, spanId, flags] = traceparentForm.exec(from.traceparent ?? '') ?? []
  if (!traceId || api.trace.getSpanContext(extracted)?.traceId === traceId) return extracted

  return api.trace.setSpanContext(extracted, {
    traceId, spanId, traceFlags: parseInt(flags!, 16), isRemote: true,
    ...from.tracestate && { traceState: api.createTraceState?.(from.tracestate) },
  })
}

/**
 * A tracer for `traceJobs`. `api` is the module `@opentelemetry/api`.
 *
 * @example import * as api from '@opentelemetry/api'; traceJobs(openTelemetryTracer(api))
 */
function openTelemetryTracer(api: any): Tracer {
  return {
    context() {
      const context = {}
      api.propagation.inject(api.context.active(), context)
      return context
    },

    span({ kind, name, attributes, from }, work) {
      const isRun = kind === 'process'
      const parent = !isRun ? api.context.active() : from ? extractContext(api, from) : api.ROOT_CONTEXT
      const linked = isRun ? [parent, api.context.active()].map(each => api.trace.getSpanContext(each)) : []
      const kinds = { send: api.SpanKind.PRODUCER, process: api.SpanKind.CONSUMER, step: api.SpanKind.INTERNAL }
      const links = linked.filter(Boolean).map(context => ({ context }))
      const options = { kind: kinds[kind], attributes, links, ...isRun && !from && { root: true } }

      return api.trace.getTracer('tribe').startActiveSpan(name, options, parent, (span: any) => {
        function fail(error: unknown): void {
          span.recordException(error ?? 'failed')
          span.setStatus({ code: api.SpanStatusCode.ERROR })
        }
        return work({ set: (name, value) => span.setAttribute(name, value), fail }).catch(error => {
          fail(error)
          throw error
        }).finally(() => span.end())
      })
    },
  }
}

/** Sentry's `SPAN_STATUS_ERROR`. */
const sentryErrorStatus = 2

/**
 * A tracer for `traceJobs`. `Sentry` is the module of any of its SDKs.
 *
 * @example import * as Sentry from '@sentry/node'; traceJobs(sentryTracer(Sentry))
 */
function sentryTracer(Sentry: any): Tracer {
  return {
    context: () => Sentry.getTraceData(),

    span({ kind, name, attributes, from }, work) {
      const op = { send: 'queue.publish', process: 'queue.process', step: 'function' }[kind]
      const start = () => Sentry.startSpan({ name, op, attributes }, (span: any) => work({
        set: (name, value) => span.setAttribute(name, value),
        fail: () => span.setStatus({ code: sentryErrorStatus }),
      }))
      if (kind !== 'process') return start()

      const resume = () => Sentry.continueTrace({ sentryTrace: from!['sentry-trace'], baggage: from!.baggage }, start)
      return Sentry.withIsolationScope(() => Sentry.startNewTrace(from?.['sentry-trace'] ? resume : start))
    },
  }
}

// ---- The order of debounced calls ----
//
// The call that reaches a node last sets the payload, and a call that is resent may arrive after a newer one. So each
// key has only one request under way. Of the calls that wait for it and differ only in their payloads, only the newest
// is sent, or a burst would take a round trip for each call. Every call sends its own request, because some platforms
// end a request with the function that made it.

/** Milliseconds that calls wait for one request. A request that takes longer is presumed to be dropped. */
const debounceWaitMax = 30_000
/** Calls that wait for one key. */
const debounceCallsMax = 100_000

interface Enqueued {
  id: string
  duplicate: boolean
}

/** How a wait ends. `replaces`: the call is to be sent, and stands for these earlier ones too. */
type DebounceTurn = { replaces: DebouncedCall[] } | { answer: Enqueued } | { error: unknown }

interface DebouncedCall {
  /** All that the call says besides its payload. Undefined: no other call may stand for it. */
  options: string | undefined
  wake(turn: DebounceTurn): void
}

/** Exists while a request for its key is under way. */
interface DebounceLine {
  sentAt: number
  /** The earlier calls that this request stands for. Each request has its own array. */
  replaces: DebouncedCall[]
  /** Oldest first. */
  waiting: DebouncedCall[]
}

class DebounceOrder {
  private readonly lines = new Map<string, DebounceLine>()

  /** Calls `request` once the earlier calls with this key have ended, unless a later call stands for this one. */
  async send(key: string, options: string | undefined, request: () => Promise<Enqueued>): Promise<Enqueued> {
    const found = this.lines.get(key)
    const line = found ?? { sentAt: clock(), replaces: [], waiting: [] }
    this.lines.set(key, line)
    const turn = found ? await this.waitIn(key, line, options) : { replaces: line.replaces }
    if ('error' in turn) throw turn.error
    if ('answer' in turn) return turn.answer

    // The line goes on without a request that is presumed to be dropped.
    const isAwaited = (): boolean => line.replaces === turn.replaces
    try {
      const answer = await request()
      const later = { id: answer.id, duplicate: true }
      turn.replaces.forEach((call, index) => call.wake({ answer: index ? { ...later } : answer }))
      return turn.replaces.length ? later : answer
    } catch (error) {
      if (!isAwaited()) throw error
      if (isPassing(error)) this.failOlderCalls(line, error)
      else line.waiting = [...turn.replaces, ...line.waiting]
      throw error
    } finally {
      if (isAwaited()) this.wakeNext(key, line)
    }
  }

  private async waitIn(key: string, line: DebounceLine, options: string | undefined): Promise<DebounceTurn> {
    const timeLeft = (): number => line.sentAt + debounceWaitMax - clock()
    if (line.waiting.length >= debounceCallsMax && timeLeft() > 0) {
      throw new TribeError(`${debounceCallsMax} calls with this debounce key are already waiting`)
    }
    const woken = new Promise<DebounceTurn>(wake => { line.waiting.push({ options, wake }) })
    for (;;) {
      if (timeLeft() <= 0) {
        const message = `A call with this debounce key had no answer in ${debounceWaitMax} ms`
        this.failOlderCalls(line, new TribeError(message))
        this.wakeNext(key, line)
      }
      const turn = await within<DebounceTurn | undefined>(timeLeft(), woken, () => undefined)
      if (turn) return turn
    }
  }

  /** In an outage each call would wait for a time-out of its own. Only the newest stays, with those it stands for. */
  private failOlderCalls({ replaces, waiting }: DebounceLine, error: unknown): void {
    const options = waiting.at(-1)?.options
    let failing = waiting.length - 1
    while (options !== undefined && waiting[failing - 1]?.options === options) failing--
    for (const call of [...replaces, ...waiting.splice(0, failing)]) call.wake({ error })
  }

  private wakeNext(key: string, line: DebounceLine): void {
    const { waiting } = line
    const options = waiting[0]?.options
    const firstOther = options === undefined ? 1 : waiting.findIndex(call => call.options !== options)
    line.replaces = waiting.splice(0, firstOther < 0 ? waiting.length : firstOther)
    line.sentAt = clock()
    const next = line.replaces.pop()
    if (next) next.wake({ replaces: line.replaces })
    else this.lines.delete(key)
  }
}

// ---- The order of calls for one sequence ----
//
// Here too each key has only one request under way, and every call sends its own. But no call can stand for another,
// and one `enqueueMany` takes its place in many lines at once. After an outage nobody knows whether a call's jobs are
// stored, so all calls that wait for it fail: sending any of them could leave a gap that a repeat would fill too late.

/** A waiting call shows this often that the platform has not dropped it. */
const sequenceHeartbeat = 5000

interface SequenceOutage {
  error: TribeError
  /** The number of the last call that was made before it was known. A later one may be the caller's repeat. */
  lastCall: number
}

interface SequenceCall {
  number: number
  /** When it last began a request or a round of waiting. `debounceWaitMax` later it has lost its place. */
  aliveAt: number
  /** Never rejects. With an outage, the calls that wait for this one are not sent. */
  ended: Promise<{ outage: SequenceOutage | undefined }>
}

/** Exists until the last call for its key has ended. */
interface SequenceLine {
  last: SequenceCall
  length: number
}

const timeLeftOf = (call: SequenceCall): number => call.aliveAt + debounceWaitMax - clock()

const stalledError = () => new TribeError(`A call for this sequence had no answer in ${debounceWaitMax} ms`)

function keepPlace(call: SequenceCall): void {
  if (timeLeftOf(call) <= 0) throw stalledError()
  call.aliveAt = clock()
}

/** Each call gets an error of its own, because `enqueueMany` adds its `ids`. */
function unsentError({ error: { message, status, code } }: SequenceOutage): TribeError {
  return new TribeError(`Not sent, because an earlier call for its sequence has failed: ${message}`, status, code)
}

class SequenceOrder {
  private readonly lines = new Map<string, SequenceLine>()
  private callCount = 0

  isBusy(key: string): boolean {
    return this.lineOf(key) !== undefined
  }

  /** Calls `work` once the earlier calls with any of these keys have ended. It calls `goOn` before each request. */
  async send<Result>(keys: string[], work: (goOn: () => void) => Promise<Result>): Promise<Result> {
    if (!keys.length) return work(() => undefined)
    const found = new Map(keys.map(key => [key, this.lineOf(key)]))
    const earlier = new Set([...found.values()].flatMap(line => line?.last ?? []))
    if ([...found.values()].some(line => line && line.length >= debounceCallsMax)) {
      throw new TribeError(`${debounceCallsMax} calls for this sequence are already waiting`)
    }

    let end: (outcome: Awaited<SequenceCall['ended']>) => void
    const ended: SequenceCall['ended'] = new Promise(resolve => { end = resolve })
    const call = { number: ++this.callCount, aliveAt: clock(), ended }
    const joined = [...found].map(([key, line]) => ({ key, line: this.join(key, line, call) }))
    let outage: SequenceOutage | undefined
    try {
      if (earlier.size) outage = await this.waitForAll(earlier, call)
      if (outage) throw unsentError(outage)
      return await work(() => keepPlace(call))
    } catch (error) {
      if (isPassing(error)) outage ??= this.outageOf(error as TribeError)
      throw error
    } finally {
      for (const { key, line } of joined) {
        line.length--
        if (this.lines.get(key)?.last === call) this.lines.delete(key)
      }
      end!({ outage })
    }
  }

  /** A line whose last call is presumed to be dropped holds up no new call. */
  private lineOf(key: string): SequenceLine | undefined {
    const line = this.lines.get(key)
    return line && timeLeftOf(line.last) > 0 ? line : undefined
  }

  private join(key: string, found: SequenceLine | undefined, call: SequenceCall): SequenceLine {
    const line = found ?? { last: call, length: 0 }
    line.last = call
    line.length++
    this.lines.set(key, line)
    return line
  }

  /** Goes on waiting after an outage in one line, or a new call could overtake those that remain in the others. */
  private async waitForAll(earlier: Set<SequenceCall>, call: SequenceCall): Promise<SequenceOutage | undefined> {
    let outage: SequenceOutage | undefined
    for (const other of earlier) {
      const giveUp = () => timeLeftOf(other) <= 0 ? { outage: this.outageOf(stalledError()) } : undefined
      let outcome: Awaited<SequenceCall['ended']> | undefined
      while (!outcome) {
        outcome = await within(Math.min(timeLeftOf(other), sequenceHeartbeat), other.ended, giveUp)
        keepPlace(call)
      }
      if (outcome.outage && call.number <= outcome.outage.lastCall) outage ??= outcome.outage
    }
    return outage
  }

  private outageOf(error: TribeError): SequenceOutage {
    return { error, lastCall: this.callCount }
  }
}

// ---- Many jobs in one request ----
//
// A request costs more CPU than all else that the client does for a job. So the jobs of `enqueueMany` share requests,
// and so do a worker's settlements.

/** A node takes 1,000 jobs and 4 MiB of payloads at once. */
const batchJobsMax = 1000
const batchBytesMax = 3 << 20
const batchSettlementsMax = 200
/** Characters of JSON. A report has a fixed time limit, which a slow uplink must be able to meet. */
const reportLengthMax = 128 << 10

interface PreparedJob {
  /** Its place in the caller's list. */
  index: number
  type: string
  queue: string
  /** JSON, so that the caller's later changes do not reach it. */
  text: string
  idempotencyKey: string | undefined
  isTraced: boolean
  /** Its queue and sequence, if it has one. */
  line: string | undefined
}

/** A request has one trace and one queue. Each queue's jobs keep their order. */
function splitIntoBatches(jobs: PreparedJob[]): PreparedJob[][] {
  const batches: PreparedJob[][] = []
  const lastOfQueue = new Map<string, { jobs: PreparedJob[]; bytes: number }>()
  for (const job of jobs) {
    const bytes = new TextEncoder().encode(job.text).length
    const last = lastOfQueue.get(job.queue)
    const hasRoom = last && last.jobs.length < batchJobsMax && last.bytes + bytes <= batchBytesMax
    if (hasRoom && last.jobs[0]!.isTraced === job.isTraced) {
      last.jobs.push(job)
      last.bytes += bytes
    } else {
      const batch = [job]
      batches.push(batch)
      lastOfQueue.set(job.queue, { jobs: batch, bytes })
    }
  }
  return batches
}

/** The ending of an attempt, or the renewal of a lease. Its other members depend on the outcome. */
interface Settlement {
  id: string
  token: string
  outcome: 'complete' | 'fail' | 'release' | 'extend'
  [member: string]: unknown
}

/** Tries once to tell a node, and rejects as a request for this job alone would. */
type Settle = (settlement: Settlement) => Promise<unknown>

interface WaitingSettlement {
  settlement: Settlement
  resolve(outcome?: Promise<unknown>): void
  reject(error: unknown): void
}

/** Gathers the settlements of one microtask turn, and those that come while a request is under way. */
function settlerOver(postOnce: (path: string, content: object) => Promise<any>): Settle {
  const waiting: WaitingSettlement[] = []
  let isSending = false

  function sendAlone({ settlement: { id, outcome, ...content }, resolve }: WaitingSettlement): Promise<unknown> {
    const sent = postOnce(`/v1/jobs/${segment(id)}/${outcome}`, content)
    resolve(sent)
    return sent.catch(() => undefined)
  }

  async function sendTogether(batch: WaitingSettlement[]): Promise<void> {
    let results: { status: number; problem?: object }[] | undefined
    try {
      ({ results } = await postOnce('/v1/jobs/settle', { settlements: batch.map(each => each.settlement) }))
    } catch (error) {
      if (isPassing(error)) return batch.forEach(each => each.reject(error))
    }

    // A settlement without a verdict goes again by itself. One that is invalid gets the whole batch refused. And one
    // without a quorum moves on to the next node only in a request of its own.
    batch.forEach((each, index) => {
      const { status = 0, problem } = results?.[index] ?? {}
      if (status === 200) each.resolve()
      else if (isLeaseOver({ status })) each.reject(problemOf({ status, text: JSON.stringify(problem) }))
      else void sendAlone(each)
    })
  }

  /** At least one. */
  function takeBatch(): WaitingSettlement[] {
    let length = 0
    const end = waiting.slice(0, batchSettlementsMax)
      .findIndex(each => (length += JSON.stringify(each.settlement).length) > reportLengthMax)
    return waiting.splice(0, end < 0 ? batchSettlementsMax : Math.max(end, 1))
  }

  async function sendWaiting(): Promise<void> {
    while (waiting.length) {
      const batch = waiting.length === 1 ? waiting.splice(0) : takeBatch()
      await (batch.length === 1 ? sendAlone(batch[0]!) : sendTogether(batch))
    }
    isSending = false
  }

  return settlement => new Promise((resolve, reject) => {
    waiting.push({ settlement, resolve, reject })
    if (!isSending) void Promise.resolve().then(sendWaiting)
    isSending = true
  })
}

// ---- The results of jobs ----
//
// A result that cannot be kept is no reason to do the job again. A mark takes its place, so that no reader concludes
// that the handler returned nothing. The Python client has the same mark.

/** Bytes of progress and of a notification. It also limits the results of a lease that has no `resultMax`. */
const smallValueMax = 65_536

interface DroppedResult {
  $tribe: 'dropped'
  /** The size of a result that was too large. Any other has a `reason`. */
  bytes?: number
  limit?: number
  reason?: string
}

const isDropped = (result: any): result is DroppedResult => result?.$tribe === 'dropped'

const whyDropped = ({ bytes, limit, reason }: DroppedResult): string =>
  reason ?? `it has ${bytes} bytes, and the limit is ${limit}`

function dropResult(cause: Omit<DroppedResult, '$tribe'>, warn: (text: string, topic: string) => void): DroppedResult {
  const mark: DroppedResult = { $tribe: 'dropped', ...cause }
  warn(`the result of a job is not kept: ${whyDropped(mark)}`, `dropped ${mark.reason}`)
  return mark
}

const dropResultFor = (error: unknown, warn: (text: string) => void): DroppedResult =>
  dropResult({ reason: shortened(describe(error).message, 200) }, warn)

/** The result that a node is to store for the value that a handler has returned. */
function storedResultOf(value: unknown, resultMax: number, warn: (text: string) => void): unknown {
  try {
    const text = plainJSON(value) ?? 'null'
    const bytes = new TextEncoder().encode(text).length
    if (bytes > resultMax) return dropResult({ bytes, limit: resultMax }, warn)
    reportLosses(value, warn)
    return JSON.parse(text)
  } catch (error) {
    return dropResultFor(error, warn)
  }
}

/** If the `result` of a job or of a follow-up's parent was dropped, reading it throws. JSON still shows the mark. */
function guardResult<Holder>(holder: Holder): Holder {
  const mark = Object(holder).result
  if (!isDropped(mark)) return holder
  const fields = { ...holder }
  return Object.defineProperties(holder, {
    result: {
      get() { throw new TribeError(`The job's result was not kept: ${whyDropped(mark)}`, 0, 'result_dropped') },
    },
    toJSON: { value: () => fields },
  })
}

// ---- What a job spends of its key's rate ----

/** Rounds an estimate up, as a node takes whole numbers. JSON would turn NaN into null, which costs 1. */
function wholeCostOf(cost: unknown, subject = 'limit.cost'): number {
  if (typeof cost === 'number' && cost >= 0 && cost < Infinity) return Math.ceil(cost)
  throw optionError(`${subject} must be a number from 0, and not ${typeof cost === 'number' ? cost : typeof cost}`)
}

/** The options with whole costs, also in their follow-ups. Members keep their order, for idempotency keys. */
function withWholeCosts<Options extends EnqueueOptions>(options: Options): Options {
  const { limit, onComplete, onDead } = options
  return {
    ...options,
    ...limit?.cost != null && { limit: { ...limit, cost: wholeCostOf(limit.cost) } },
    ...onComplete && { onComplete: withWholeCosts(onComplete) },
    ...onDead && { onDead: withWholeCosts(onDead) },
  }
}

// ---- Jobs ----

/** How long a node takes to start again: so long a request is tried before it fails. */
const restartTime = 2000
/** How long a node may take to cancel a family. The `fetch` of Node.js gives up after five minutes. */
const familyCancelTime = 240_000
/** How long that request is repeated after its first failure: enough for a new leader to take over. */
const familyRepeatTime = 15_000
/** Jobs in a page of `listJobs`. A node reads each of them by itself, within the time of one request. */
const listPageSize = 200

/** The tag of a job whose payload has marks. Other payloads are plain JSON, whatever their text looks like. */
const typedTag = 'tribe:typed'

const payloadOf = ({ payload, tags }: { payload: unknown; tags?: string[] }) =>
  tags?.includes(typedTag) ? decode(JSON.stringify(payload)) : payload

const nameBytesMax = 512
/** Steps of one job, including waits and notifications. */
const stepsMax = 1000
/** Events that one wait can list. */
const waitEventsMax = 16
/** Children that one step can spawn. */
const spawnJobsMax = 1000

const listFilters = ['queue', 'type', 'state', 'tag', 'parent', 'sequence', 'key', 'endedAfter', 'endedBefore']

/** Whether a node takes this as the name of a type, queue, tag or step. */
const isJobName = (text: unknown): boolean => typeof text === 'string'
  && /^[^\x00-\x1f\x7f-\x9f\ud800-\udfff]+$/u.test(text) && new TextEncoder().encode(text).length <= nameBytesMax

/** Whether a node takes these as the events of the wait with this name. */
const areEventsOf = (name: string, events: unknown): boolean => Array.isArray(events) && events.every(isJobName)
  && events.length >= 1 && events.length <= waitEventsMax && new Set([name, ...events]).size === events.length + 1

/** A step as a node shows it. `done` marks a result, and the other states a wait. */
interface StoredStep {
  name: string
  state: 'done' | 'waiting' | 'notified' | 'elapsed'
  result?: unknown
  /** The deadline of a wait. A notification that came before its wait has none. */
  runAt?: string
  /** The events of a `waitForAny`, and the one that ended it. */
  on?: readonly string[]
  event?: string
  /** The wait is a `join`. */
  children?: boolean
}

/** A step's result or a notification's data as a node takes it: with the marks of a cached value. */
function stepResultOf(value: unknown, warn: (text: string) => void, onEmptied = warn): unknown {
  const { text } = encode(value, true, warn, onEmptied)
  return text === undefined ? undefined : JSON.parse(text)
}

/** The request has to wait for an upgrade of the cluster, so another try soon is no use. */
const awaitsUpgrade = (error: unknown): boolean =>
  error instanceof TribeError && error.code === 'upgrade_pending'

/** The option `unique` as a node takes it. Members that the client does not know are left for the node to refuse. */
function uniqueOf(unique: NonNullable<EnqueueOptions['unique']>): object {
  if (typeof unique !== 'object' || !unique) return { key: unique, until: 'finished' }
  const { until = 'finished', ...rest } = unique
  if (until === 'finished' || until === 'started') return { ...rest, until }
  return { ...rest, until: 'window', window: spanText(inMilliseconds(until, 'unique.until')) }
}

function debounceOf(debounce: NonNullable<EnqueueOptions['debounce']>): object {
  return {
    ...debounce, for: spanText(inMilliseconds(debounce.for, 'debounce.for')),
    ...debounce.max != null && { max: spanText(inMilliseconds(debounce.max, 'debounce.max')) },
  }
}

const sequenceKeyOf = ({ sequence }: Pick<EnqueueOptions, 'sequence'>): string | undefined =>
  (typeof sequence === 'object' ? sequence?.key : sequence)

/** Names a sequence across queues. */
function sequenceLineOf(options: Pick<EnqueueOptions, 'queue' | 'sequence'>): string | undefined {
  return options.sequence == null ? undefined : JSON.stringify([options.queue ?? 'default', sequenceKeyOf(options)])
}

/** Options are often shared with an `enqueue`, and a spread hides the member from the compiler. */
function refuseSequence(what: string, job: object | undefined): void {
  if (Object(job).sequence != null) throw optionError(`${what} cannot have a sequence`)
}

/** A job as a node takes it. */
function jobOf(type: string, payload: unknown, options: EnqueueOptions, warn: (text: string) => void): object {
  const { delay, unique, debounce, expiresIn, ...rest } = options
  // JSON would turn it into null, which means now.
  if (rest.runAt instanceof Date && Number.isNaN(+rest.runAt)) throw optionError('runAt is an invalid Date')
  if ((debounce ?? rest.replace) != null) refuseSequence('A job with debounce or replace', rest)
  for (const followUp of [rest.onComplete, rest.onDead]) refuseSequence('A follow-up', followUp)

  const { text, hasTypes } = encode(payload, false, warn, refuse)
  // Released clients tag every debounced or replaced job, and an idempotency key covers the bytes of a request.
  const isTyped = hasTypes || debounce != null || rest.replace != null
  reportLosses([rest.onComplete, rest.onDead], warn, refuse)
  const limitKeys = [rest, rest.onComplete, rest.onDead].map(job => job?.limit?.key)
  const ownKeys = [Object(unique).key ?? unique, debounce?.key, rest.replace, sequenceKeyOf(rest)]
  checkKeys(`the job '${type}'`, [...ownKeys, limitKeys, rest.tags])
  return {
    type, payload, ...withWholeCosts(rest),
    ...isTyped && { payload: JSON.parse(text ?? 'null'), tags: [...rest.tags ?? [], typedTag] },
    ...delay !== undefined && { delay: spanText(Math.max(inMilliseconds(delay, 'delay'), 0)) },
    ...unique !== undefined && { unique: uniqueOf(unique) },
    ...debounce != null && { debounce: debounceOf(debounce) },
    ...expiresIn != null && { expiresIn: spanText(inMilliseconds(expiresIn, 'expiresIn')) },
  }
}

/** An idempotency key as a node gets it. A header holds only ASCII and loses its outer spaces, so a batch does too. */
const sentKeyOf = (key: string): string => String(key).replace(/[^ -~]+/g, segment).trim()

/** Ends the key that a job gets only because others of its batch have one. `useTestTribe` does not show such a key. */
const fillerKeyEnd = '.tribe-filler'

/** The caller's key, or else a new one. */
const idempotencyHeader = (key: string | undefined): Record<string, string> =>
  ({ 'Idempotency-Key': sentKeyOf(key || newKey()) })

/** `isLasting`: an error that is not worth another try, whatever its status. */
type Asking = Question & { method?: string; isLasting?(error: unknown): boolean }

/** What an enqueue sends beside its body. */
interface EnqueueHeaders {
  idempotencyKey: string | undefined
  trace: Record<string, string>
}

interface JobPage {
  items: ListedJob[]
  next: string | null
}

interface Tagged {
  tag: string
  queue?: string
}

const enqueuedOf = ({ id, duplicate }: Enqueued): Enqueued => ({ id, duplicate: duplicate === true })

const stateTimeIn = (job: any): string | undefined => job.runAt ?? job.readyAt ?? job.finishedAt

const isDue = ({ state }: JobDetails): boolean => state === 'ready' || state === 'held'

/** Leaves out what is undefined, so that the node's default applies. */
function queryOf(flags: Record<string, boolean | undefined>): string {
  const given = Object.entries(flags).filter(([, value]) => value !== undefined)
  return given.length ? `?${given.map(([name, value]) => `${name}=${Boolean(value)}`).join('&')}` : ''
}

/** For a call that takes an id first: `ids.map(cancelJob)` passes an index in place of the options. */
function optionsOf<Given extends object>(call: string, options: Given | undefined, known: string): Partial<Given> {
  if (typeof options === 'number' || options == null) return {}
  checkOptions(call, options, known)
  return options
}

/** Like a node, it takes `safe` as the opposite of `force`. */
function retryOptionsOf(options: RetryOptions | undefined) {
  const { safe, ...rest }: RetryOptions = typeof options === 'object' ? options ?? {} : {}
  const given = typeof options === 'object' ? rest : options
  const { force, completed, from } = optionsOf('retryJob', given, 'force completed from')
  if (safe && force) throw optionError('safe is the opposite of force; leave out safe')
  if (from !== undefined && !isJobName(from)) throw optionError('from needs the name of a step')
  return { force: force ?? safe === false, completed, from }
}

/** The last arguments of `schedule`: a type, a payload and options, or a prepared job and options. */
const scheduledJobOf = ([first, second, third]: any[]): JobToEnqueue & ScheduleOptions =>
  typeof first === 'object' ? { ...first, ...second } : { ...third, type: first, payload: second }

/** Repeats `tryOnce` while its errors may pass. After `deadline` it throws what stood in the way. */
async function keepTrying<Result>(
  tryOnce: () => Promise<Result>, deadline: number, { isLasting, signal }: Asking = {},
): Promise<Result> {
  for (let pause = 100; ; pause = Math.min(pause * 2, 2000)) {
    try {
      return await tryOnce()
    } catch (error) {
      if (!isPassing(error) || awaitsUpgrade(error) || isLasting?.(error)) throw error
      if (clock() + pause > deadline || signal?.aborted) throw error
    }
    await sleep(pause * (0.5 + Math.random() / 2))
  }
}

type JobRequests = ReturnType<typeof jobRequestsOver>

function jobRequestsOver({ ask, onReset }: Connection) {
  /** Queues that took no requests lately, though a caller tried for as long as it takes. */
  const outages = new Set<string>()
  onReset(() => outages.clear())

  /** Asks until a node has done it; without `content` by GET. After `deadline` it throws what stood in the way. */
  async function insist(path: string, content: object | undefined, deadline: number, question: Asking = {}) {
    const body = content && { body: JSON.stringify(content) }
    const method = question.method ?? (body ? 'POST' : 'GET')
    return keepTrying(async () => {
      const answer = await ask(method, path, { patience: 5000, ...question, ...body, insist: true })
      if (answer.status >= 300) throw problemOf(answer)
      return JSON.parse(answer.text || '{}')
    }, deadline, question)
  }

  const hasOutage = (queue: string): boolean => outages.has(queue)

  /**
   * The first caller in an outage waits for its end; those after it hear at once that there is one. `isEarly`: the call
   * was made before the outage was known, and has waited for its turn since.
   */
  async function askQueue(queue: string, path: string, content: object | undefined, question: Asking, isEarly = false) {
    try {
      const answer = await insist(path, content, clock() + (hasOutage(queue) && !isEarly ? 0 : restartTime), question)
      outages.delete(queue)
      return answer
    } catch (error) {
      // A refused option says nothing about the queue's other requests.
      if (isPassing(error) && !awaitsUpgrade(error)) outages.add(queue)
      throw error
    }
  }

  return { insist, askQueue, hasOutage }
}

function jobsOver({ warn, standIn }: Connection, { insist, askQueue, hasOutage }: JobRequests) {
  /** Null: it is unknown, or not in a state for this. */
  const askIfThere = (path: string, content?: object, question?: Asking) =>
    insist(path, content, clock() + restartTime, question).catch(error => {
      if (error instanceof TribeError && [404, 409].includes(error.status)) return null
      throw error
    })
  const askAbout = (id: string, rest: string, content?: object, wait = 0) =>
    askIfThere(`/v1/jobs/${segment(id)}${rest}`, content, { wait })
  const findJob = async (id: string): Promise<JobDetails | null> => id ? askAbout(id, '') : null
  const schedulePath = (id: string, queue = 'default') => `/v1/queues/${segment(queue)}/schedules/${segment(id)}`

  const debounceOrder = new DebounceOrder()
  const sequenceOrder = new SequenceOrder()

  function post(route: string, queue: string, content: object, given: EnqueueHeaders, isEarly?: boolean) {
    const { idempotencyKey, trace } = given
    const path = `${route}${idempotencyKey ? '' : '?keyFor=10m'}`
    const headers = { ...idempotencyHeader(idempotencyKey), ...trace }
    return askQueue(queue, path, content, { headers }, isEarly)
  }

  async function add(queue: string, job: object, given: EnqueueHeaders, isEarly?: boolean): Promise<Enqueued> {
    return enqueuedOf(await post('/v1/jobs', queue, job, given, isEarly))
  }

  function prepare({ type, payload, idempotencyKey, trace, ...options }: JobToEnqueue, index: number): PreparedJob {
    const text = JSON.stringify(jobOf(type, payload, options, warn))
    checkKeys(`the job '${type}'`, [idempotencyKey])
    const queue = options.queue ?? 'default'
    return { index, type, queue, text, idempotencyKey, isTraced: trace !== false, line: sequenceLineOf(options) }
  }

  /** A key of a batch covers the bytes of its job, so it matches the key of an `enqueue` with the same job. */
  function addBatch(batch: PreparedJob[]): Promise<Enqueued[]> {
    const { type, queue, idempotencyKey, isTraced } = batch[0]!
    const jobs = batch.map(job => JSON.parse(job.text))
    const keys = batch.some(job => job.idempotencyKey)
      && batch.map(job => sentKeyOf(job.idempotencyKey || newKey() + fillerKeyEnd))
    return runInSpan(sendSpanOf(type, queue), async () => {
      const given = { idempotencyKey, trace: isTraced ? traceHeader() : {} }
      if (jobs.length === 1) return [await add(queue, jobs[0], given)]
      const { results } = keys ? await askQueue(queue, '/v1/jobs/batch', { jobs, keys }, { headers: given.trace })
        : await post('/v1/jobs/batch', queue, { jobs }, given)
      return results.map(enqueuedOf)
    })
  }

  function addDebounced(queue: string, job: object, given: EnqueueHeaders): Promise<Enqueued> {
    // The caller may change its objects while the call waits.
    const copy = JSON.parse(JSON.stringify(job))
    const key = JSON.stringify([queue, copy.type, copy.debounce?.key ?? copy.replace])
    const options = given.idempotencyKey ? undefined : JSON.stringify({ ...copy, payload: undefined })
    const isEarly = !hasOutage(queue)
    return debounceOrder.send(key, options, () => add(queue, copy, given, isEarly))
  }

  async function listPage(query: string): Promise<JobPage> {
    const page = await insist(`/v1/jobs?${query}`, undefined, clock() + restartTime)
    if (!page.missing?.length) return page
    throw new TribeError('listJobs would miss some jobs, because their partition does not answer', 503, 'no_quorum')
  }

  async function cancelFamily(id: string, force?: true): Promise<boolean> {
    let failingSince: number | undefined
    const isLasting = (): boolean => clock() > (failingSince ??= clock()) + familyRepeatTime
    const path = `/v1/jobs/${segment(id)}/cancel${queryOf({ children: true, force })}`
    const job = await insist(path, {}, Infinity, { wait: familyCancelTime, isLasting }).catch(error => {
      if (error?.status === 404) return null
      throw error
    })
    return job !== null && (job.state === 'cancelled' || job.cancelledChildren > 0)
  }

  /** Only a job with children gets the long time limit, or a silent node would hold up every call for minutes. */
  async function cancel(id: string, withChildren: boolean, force?: true): Promise<boolean> {
    if (withChildren && (await findJob(id))?.children) return cancelFamily(id, force)
    return await askAbout(id, `/cancel${queryOf({ children: withChildren ? undefined : false, force })}`, {}) !== null
  }

  /** For a job whose retry has met a conflict: whether it has changed since `seen`, and has run or is going to. */
  async function hasGoneOn(id: string, seen: JobDetails): Promise<boolean> {
    const job = await findJob(id)
    if (!job || job.state === seen.state && stateTimeIn(job) === stateTimeIn(seen)) return false
    return !job.expired && !job.replaced && !(isDue(job) && job.startBy)
  }

  /** Yields a node's answer for each step. If some queues cannot be searched, it throws after the last one. */
  async function* stepThroughTagged(action: string, { tag, queue }: Tagged, content: object, moreQuery = '') {
    const path = `/v1/jobs/${action}?tag=${segment(tag)}${queue ? `&queue=${segment(queue)}` : ''}${moreQuery}`
    let isPartial = false
    for (let cursor: string | null = ''; cursor != null;) {
      const step: any = await insist(path + (cursor && `&cursor=${segment(cursor)}`), content, clock() + restartTime)
      yield step
      isPartial ||= step.missing?.length > 0
      cursor = step.next
    }
    if (isPartial) throw new TribeError(`Some queues could not be searched for the tag '${tag}'`, 503, 'no_quorum')
  }

  async function notifyTagged(jobs: Tagged, content: object): Promise<boolean> {
    const steps: { unfinished: number; notified: number; notifiedFinished: number }[] = []
    for await (const step of stepThroughTagged('notify', jobs, content)) steps.push(step)

    // A job that ended long ago may have had the same tag and the same notification.
    const hasUnfinished = steps.some(step => step.unfinished > 0)
    return steps.some(step => (hasUnfinished ? step.notified : step.notifiedFinished) > 0)
  }

  return {
    async enqueue(type: string, payload: unknown, { idempotencyKey, trace, ...options }: EnqueueOptions = {}) {
      const job = jobOf(type, payload, options, warn)
      checkKeys(`the job '${type}'`, [idempotencyKey])
      const queue = options.queue ?? 'default'
      // An imitated node takes each call at once, so none can overtake another.
      const send = (options.debounce ?? options.replace) != null && !standIn() ? addDebounced : add
      const sendInSpan = (sent: object) => runInSpan(sendSpanOf(type, queue), async span => {
        const answer = await send(queue, sent, { idempotencyKey, trace: trace === false ? {} : traceHeader() })
        span.set('messaging.message.id', answer.id)
        return answer
      })

      const line = sequenceLineOf(options)
      if (!line || standIn() && !sequenceOrder.isBusy(line)) return sendInSpan(job)
      // The caller may change its objects while the call waits.
      const copy = JSON.parse(JSON.stringify(job))
      return sequenceOrder.send([line], () => sendInSpan(copy))
    },

    async enqueueMany(jobs: Iterable<JobToEnqueue>): Promise<Enqueued[]> {
      const prepared = [...jobs].map(prepare)
      const answers: Enqueued[] = []
      let batch: PreparedJob[] = []
      await sequenceOrder.send(prepared.flatMap(job => job.line ?? []), async goOn => {
        for (const next of splitIntoBatches(prepared)) {
          goOn()
          const added = await addBatch(batch = next)
          batch.forEach(({ index }, place) => { answers[index] = added[place]! })
        }
      }).catch(error => {
        if (!(error instanceof TribeError)) throw error
        const ids: (string | null)[] = prepared.map(({ index }) => answers[index]?.id ?? null)
        batch.forEach(({ index }, place) => { ids[index] ??= error.ids?.[place] ?? null })
        throw Object.assign(error, { ids })
      })
      return answers
    },

    async schedule(id: string, cron: string, ...job: unknown[]) {
      const { type, payload, queue, timeZone, misfire, overlap, alsoInOtherQueues, ...rest } = scheduledJobOf(job)
      checkKeys('schedule', [id])
      refuseSequence('The job of a schedule', rest)
      const content = { cron, timeZone, misfire, overlap, job: jobOf(type, payload, rest, warn) }
      const path = schedulePath(id, queue) + queryOf({ alsoInOtherQueues: alsoInOtherQueues || undefined })
      const { next } = await insist(path, content, clock() + restartTime, { method: 'PUT' })
      return standIn() ? { get next(): string[] { throw notImitated('the ticks of a schedule') } } : { next }
    },

    async unschedule(id: string, options?: { queue?: string }): Promise<boolean> {
      const { queue } = optionsOf('unschedule', options, 'queue')
      return await askIfThere(schedulePath(id, queue), undefined, { method: 'DELETE' }) !== null
    },

    async getJob<Payload>(id: string, options?: { wait?: TimeSpan }): Promise<JobDetails<Payload> | null> {
      const wait = Math.max(inMilliseconds(optionsOf('getJob', options, 'wait').wait ?? 0, 'wait'), 0)
      const job = id ? await askAbout(id, wait ? `?wait=${spanText(wait)}` : '', undefined, wait) : null
      return job && guardResult({ ...job, payload: payloadOf(job) })
    },

    async *listJobs<Payload>(filter: JobFilter = {}): AsyncIterableIterator<ListedJob<Payload>> {
      // A filter that was ignored would list jobs that the caller may go on to cancel.
      if (typeof filter !== 'object' || !filter || Object.keys(filter).some(name => !listFilters.includes(name))) {
        throw optionError(`listJobs takes an object with any of ${listFilters.join(', ')}`)
      }
      const given = Object.entries(filter).filter(([, value]) => value !== undefined)
      const query = [...given, ['with', 'lastError,payload,result'], ['limit', listPageSize]]
        .map(([name, value]) => `${name}=${segment(value instanceof Date ? value.toJSON() : value)}`).join('&')

      // Such a list is in the order of a time that changes, so a job that the caller retries can join its end again.
      const seen = filter.state ? new Set<string>() : undefined

      // A page may be empty before the end of its list.
      for (let cursor: string | null = ''; cursor != null;) {
        const { items, next }: JobPage = await listPage(query + (cursor && `&cursor=${segment(cursor)}`))
        for (const job of items) {
          if (seen?.has(job.id)) continue
          seen?.add(job.id)
          yield guardResult({ ...job, payload: payloadOf(job) as Payload })
        }
        cursor = next
      }
    },

    async cancelJob(id: string, options?: CancelOptions): Promise<boolean> {
      const { children, force } = optionsOf('cancelJob', options, 'children force')
      return cancel(id, children ?? true, force || undefined)
    },

    async cancelJobs(jobs: Tagged & { children?: boolean }): Promise<number> {
      if (!isJobName(jobs?.tag)) throw optionError('cancelJobs needs a tag')
      checkOptions('cancelJobs', jobs, 'tag queue children')
      if (jobs.queue !== undefined && !isJobName(jobs.queue)) {
        throw optionError('The queue of cancelJobs needs a name of 1 to 512 bytes without control characters')
      }
      checkKeys('cancelJobs', [jobs.tag])

      let count = 0
      for await (const step of stepThroughTagged('cancel', jobs, {}, jobs.children ?? true ? '' : '&children=false')) {
        count += step.jobs
        // The node ran out of time within these families.
        for (const id of step.parents) await cancelFamily(id)
      }
      return count
    },

    async retryJob(id: string, options?: RetryOptions): Promise<boolean> {
      const { force, completed, from } = retryOptionsOf(options)
      const job = id ? await askAbout(id, '') : null
      // A node answers these with a conflict, which below means that the job has changed meanwhile.
      if (!job || job.state === 'leased' || job.behind) return false
      if (from !== undefined && job.state === 'completed' && !force && !completed) return false

      // Without the condition, a request that is sent again would also end the job's next wait.
      const content = { if: { state: job.state, at: stateTimeIn(job) }, from }
      const query = queryOf({ force: force || undefined, completed: completed || undefined })
      const path = `/v1/jobs/${segment(id)}/retry${query}`
      return insist(path, content, clock() + restartTime).then(() => true, error => {
        if (!(error instanceof TribeError && [404, 409].includes(error.status))) throw error
        if (error.status === 404 || error.code === 'job_spared') return false
        // A conflict may come from this call's own first try, whose answer was lost.
        return hasGoneOn(id, job)
      })
    },

    async notifyJob(job: string | Tagged, name: string, data?: unknown) {
      const content = { name, result: stepResultOf(data, warn, refuse) }
      if (typeof job === 'string') return job !== '' && (await askAbout(job, '/notify', content))?.state === 'notified'
      if (!isJobName(job?.tag)) throw optionError("notifyJob needs a job's id, or { tag }")
      checkOptions('notifyJob', job, 'tag queue')
      checkKeys('notifyJob', [job.tag])
      // Unlike in `cancelJobs`, an empty or null `queue` means all queues.
      return notifyTagged(job, content)
    },
  }
}

/** Begins with the time: nodes keep keys sorted on the disk, where neighbours cost less to write. */
const newKey = () => `${Date.now().toString(36)}-${randomName()}`

// ---- Editing a job ----
//
// Every edit is sent with the job's count of edits as its condition, so a repeat after a lost response changes nothing.

/** The part of a job that an edit changes, as a node has it. A step without a `result` is one that is not saved. */
interface EditedPart {
  payload?: unknown
  step?: string
  result?: unknown
}

interface EditedState {
  edits: number
  tags: string[]
  part: EditedPart
}

function checkEdit(id: string, edit: EditedPart): void {
  if (!isJobName(id)) throw optionError("editJob needs a job's id")
  checkOptions('editJob', edit ?? {}, 'payload step result if')
  const isValid = edit?.step === undefined ? edit?.payload !== undefined && !('result' in edit) : !('payload' in edit)
  if (!isValid) throw optionError('editJob takes { payload }, { step, result } or { step }')
  // A variable that happens to be undefined must not make a step run again.
  if ('result' in edit && edit.result === undefined) {
    throw optionError('The result of editJob is undefined; pass null, or leave it out to forget the step')
  }
}

/** An edit cannot add the tag by which a worker knows that a payload has marks. */
function editedPayloadOf(payload: unknown, tags: string[], warn: Connection['warn']): unknown {
  const { text = 'null', hasTypes } = encode(payload, false, warn, refuse)
  if (tags.includes(typedTag)) return JSON.parse(text)
  if (hasTypes) throw optionError('This job has a payload of plain JSON, so it cannot get a bigint, Map or Set')
  return decode(text)
}

function shownPart(part: EditedPart, tags: string[]): EditedJob['old'] {
  if (part.step === undefined) return { payload: payloadOf({ payload: part.payload, tags }) }
  return { ...part, step: part.step, ...'result' in part && { result: decode(JSON.stringify(part.result)) } }
}

function editsOver({ warn, standIn }: Connection, { insist }: JobRequests) {
  const askJob = (id: string, rest: string, content?: object): Promise<any> =>
    insist(`/v1/jobs/${segment(id)}${rest}`, content, clock() + restartTime)

  async function readState(id: string, step: string | undefined): Promise<EditedState> {
    const { edits = 0, tags = [], payload } = await askJob(id, '')
    if (step === undefined) return { edits, tags, part: { payload } }
    const { steps }: { steps: StoredStep[] } = await askJob(id, '/steps')
    const saved = steps.find(({ name, state }) => name === step && state === 'done')
    return { edits, tags, part: { step, ...saved && { result: saved.result ?? null } } }
  }

  /** Whether a refusal comes from this call's own first try, whose response was lost. */
  async function wasApplied(error: unknown, id: string, before: EditedState, part: EditedPart): Promise<boolean> {
    if (!(error instanceof TribeError && [404, 409].includes(error.status))) return false
    const now = await readState(id, part.step)
    // The edit of a follow-up may name only the inner payload.
    const forms = [now.part, { payload: Object(now.part.payload).payload }].map(form => JSON.stringify(form))
    return now.edits === before.edits + 1 && forms.includes(JSON.stringify(part))
  }

  return async function editJob(id: string, edit: JobEdit): Promise<EditedJob> {
    const { payload, step, result }: EditedPart = edit ?? {}
    checkEdit(id, edit)
    if (standIn()) throw notImitated('editJob')
    const before = await readState(id, step)
    const part = step === undefined ? { payload: editedPayloadOf(payload, before.tags, warn) }
      : { step, ...result !== undefined && { result: stepResultOf(result, warn, refuse) ?? null } }

    const seen = edit.if ?? before.edits
    const { edits, old } = await askJob(id, '/edit', { ...part, if: seen }).catch(async error => {
      if (seen !== before.edits || !await wasApplied(error, id, before, part)) throw error
      return { edits: seen + 1, old: before.part }
    })
    return { edits, old: shownPart(old, before.tags) }
  }
}

// ---- Reading and overriding the limit of one key ----

/** In a URL, an empty name or one of dots would lead to another route, such as the queue's own. */
function limitPathOf(call: string, queue: string, key: string): string {
  if (![queue, key].every(name => isJobName(name) && name !== '.' && name !== '..')) {
    throw optionError(`${call} needs a queue and a key of 1 to 512 bytes without control characters, and not . or ..`)
  }
  return `/v1/queues/${segment(queue)}/limits/${segment(key)}`
}

function limitsOver({ insist }: JobRequests) {
  return {
    async getLimit(queue: string, key: string): Promise<LimitDetails | null> {
      return insist(limitPathOf('getLimit', queue, key), undefined, clock() + restartTime).catch(error => {
        if (error?.status === 404) return null
        throw error
      })
    },

    async setLimit(queue: string, key: string, change: LimitChange | null): Promise<void> {
      const path = limitPathOf('setLimit', queue, key)
      // A variable that happens to be undefined must not end a pause.
      if (typeof change !== 'object') throw optionError('setLimit takes { concurrency, rate, paused }, or null')
      checkOptions('setLimit', change, 'concurrency rate paused')
      const setsAnything = Object.values(change ?? {}).some(Boolean)
      if (setsAnything) checkKeys('setLimit', [key])

      await insist(path, change ?? undefined, clock() + restartTime, { method: change ? 'PUT' : 'DELETE' })
        // A queue that does not exist has nothing to remove.
        .catch(error => { if (error?.status !== 404 || setsAnything) throw error })
    },
  }
}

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
const handlerOptions = 'concurrency lease timeout isFailure keepResult waitsForBreakers onError'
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

function definitionsOver(enqueue: Tribe['enqueue']): Tribe['defineJob'] {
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
type RoutedHandler = Omit<JobHandler, 'queue' | 'options'> & { queue?: string; options: WorkOptions }

type Handlers = readonly JobHandler[] | Record<string, Handler<any>>

/** Throws unless this is a list of handlers for different jobs. */
function checkHandlers(call: string, handlers: readonly JobHandler[]): void {
  if (!Array.isArray(handlers) || handlers.some(each => typeof each?.run !== 'function')) {
    throw optionError(`${call} takes a list of handlers, such as [mail.handle(send)]`)
  }
  const twice = handlers.find((each, index) => findHandler(handlers.slice(0, index), each))
  if (twice) throw optionError(`${call} has two handlers for '${twice.type}' in the queue '${twice.queue}'`)
}

function listHandlers(call: string, handlers: Handlers): readonly RoutedHandler[] {
  if (!Array.isArray(handlers)) return Object.entries(handlers).map(([type, run]) => ({ type, run, options: {} }))
  checkHandlers(call, handlers)
  return handlers
}

const findHandler = (
  handlers: readonly RoutedHandler[], job: { type: string; queue: string }): RoutedHandler | undefined =>
  handlers.find(({ type, queue = job.queue }) => type === job.type && queue === job.queue)

// ---- The job that the caller runs in ----

/** It is emptied when the run ends, since a connection that a handler has opened keeps the context for good. */
interface JobSlot {
  job: Job | undefined
  /** The run's calls through breakers, apart from the refused ones. */
  guardedCalls: number
}

interface ContextStorage<Value> {
  getStore(): Value | undefined
  run<Result>(value: Value, work: () => Result): Result
}

interface JobContext {
  storage: ContextStorage<JobSlot> | undefined
  /** The runs that are under way in this process. */
  running: Set<JobSlot>
}

/** The context is global, because a bundle may load this file twice. */
const jobContextKey = Symbol.for('tribe.runningJobs')
const jobContextHome = globalThis as unknown as Record<symbol, JobContext | undefined>

/** Undefined: the runtime has no `AsyncLocalStorage`. */
function newStorage<Value>(): ContextStorage<Value> | undefined {
  const Storage = Object(globalThis).AsyncLocalStorage ?? builtinModule('async_hooks')?.AsyncLocalStorage
  return Storage && new Storage()
}

/**
 * The job whose handler has led to this call, in a worker or under `receive`. Undefined anywhere else, and always in
 * Node.js before 20.16.
 *
 * @example const logger = pino({ mixin: () => ({ job: currentJob()?.id }) })
 */
function currentJob(): Job | undefined {
  return jobContextHome[jobContextKey]?.storage?.getStore()?.job
}

/**
 * Where the runtime cannot tell, any call may belong to a job while one runs. So may a call in the context of a job
 * that has ended: a rate limiter starts each call from the end of the one before.
 */
function mayBeInJob(): boolean {
  const { storage, running } = jobContextHome[jobContextKey] ?? {}
  return Boolean(running?.size) && (!storage || storage.getStore() !== undefined)
}

/** Counts a call through a breaker for each run that may be making it. The returned function takes that back. */
function countGuardedCall(): () => void {
  const context = jobContextHome[jobContextKey]
  const own = context?.storage?.getStore()
  const slots = own?.job ? [own] : mayBeInJob() ? [...context!.running] : []
  for (const slot of slots) slot.guardedCalls++
  return () => { for (const slot of slots) slot.guardedCalls-- }
}

/** Makes the slot's job the current one for all that `run` starts, until it ends. */
async function runAsJob<Result>(slot: JobSlot, run: () => Promise<Result>): Promise<Result> {
  const context = jobContextHome[jobContextKey] ??= { storage: newStorage<JobSlot>(), running: new Set() }
  context.running.add(slot)
  try {
    return await (context.storage ? context.storage.run(slot, run) : run())
  } finally {
    context.running.delete(slot)
    slot.job = undefined
  }
}

// ---- The log of a run ----
//
// Lines are numbered within their lease, and a node ignores the numbers that it has. So every request may carry all
// lines that no answer has confirmed yet. The oldest make way for new ones, and a node counts the gap as dropped.

/** Of the lines that a run buffers, and that a node takes at once. */
const logBytesMax = 64 << 10
/** Of a line's text, and of its fields. */
const linePartBytesMax = 4 << 10
const lineOverheadBytes = 16
/** A node refuses a whole body that has more than 64 levels. */
const fieldsDepthMax = 32
const logLevels = ['debug', 'info', 'warning', 'error']

/** The member `log` of a request. */
interface LineBatch {
  from: number
  lines: LogLine[]
}

/** Its fields are JSON, so that the caller's later changes do not reach them. */
type BufferedLine = Omit<LogLine, 'time' | 'fields'> & { time: number; fields: string | undefined; bytes: number }

const byteCountOf = (text = ''): number =>
  /[^\x00-\x7f]/.test(text) ? new TextEncoder().encode(text).length : text.length

/** As a node counts them. `fields` is JSON. */
const lineBytesOf = (text: string, fields: string | undefined, step: string | undefined): number =>
  lineOverheadBytes + byteCountOf(text) + byteCountOf(fields) + byteCountOf(step)

/** Valid text that fits a line. A long one is copied, since a slice would keep all of it in memory. */
function lineTextOf(whole: string): string {
  const text = shortened(whole, linePartBytesMax)
  if (text.length === whole.length && byteCountOf(text) <= linePartBytesMax) return text
  return new TextDecoder().decode(new TextEncoder().encode(text).subarray(0, linePartBytesMax), { stream: true })
}

/** Undefined: a node would not keep them, or would refuse the request. */
function lineFieldsOf(fields: unknown): string | undefined {
  try {
    const text = JSON.stringify(fields, (_, each) =>
      typeof each === 'bigint' || each instanceof Error ? `${each}` : each)
    const hasHalfCharacter = /\\ud[89a-f]/.test(text)
    if (hasHalfCharacter || byteCountOf(text) > linePartBytesMax) return undefined
    return text.length > 2 * fieldsDepthMax && isDeeperThan(fieldsDepthMax, JSON.parse(text)) ? undefined : text
  } catch {
    return undefined
  }
}

function bufferedLineOf(whole: string, givenFields: unknown, level: LogLevel, step: string | undefined): BufferedLine {
  const text = lineTextOf(whole)
  const fields = givenFields == null ? undefined : lineFieldsOf(givenFields)
  const isCut = text.length < whole.length || givenFields != null && fields === undefined
  return {
    time: Date.now(), level: logLevels.includes(level) ? level : 'info', text, fields,
    bytes: lineBytesOf(text, fields, step), ...step && { step }, ...isCut && { cut: true },
  }
}

const sentLineOf = ({ time, fields, bytes, ...rest }: BufferedLine): LogLine =>
  ({ time: new Date(time).toISOString(), ...rest, ...fields && { fields: JSON.parse(fields) } })

/** Tells parallel steps apart. */
let stepStorage: ContextStorage<{ log: RunLog; name: string }> | undefined

class RunLog {
  /** Called when `waitingSince` may have got a value. */
  onWaiting = (): void => undefined

  private isOpen: boolean
  /** By number, from `first` on. */
  private readonly lines = new Map<number, BufferedLine>()
  private first = 0
  /** No request has carried a line from this number on. */
  private firstUnsent = 0
  private bytes = 0
  private since = 0
  /** The saved steps that the handler has yet to pass. */
  private replaysLeft = 0
  private readonly workingSteps = new Set<string>()

  /** Unless its lease accepts a log, a run keeps no line. */
  constructor(isAccepted: boolean) {
    this.isOpen = isAccepted
  }

  /** The handler's `job.log`. */
  readonly add = (text: string, fields?: unknown, level: LogLevel = 'info'): void => {
    if (!this.isOpen) return
    let line: BufferedLine
    try {
      line = bufferedLineOf(String(text), fields, level, this.currentStep())
    } catch {
      return // Not every object can become text.
    }

    const wasEmpty = !this.lines.size
    this.lines.set(this.first + this.lines.size, line)
    this.bytes += line.bytes
    while (this.bytes > logBytesMax) this.dropFirst()
    if (!wasEmpty) return
    this.since = clock()
    this.onWaiting()
  }

  /** Since when lines have waited for a request. Infinity: there are none, or a replay may yet take them back. */
  get waitingSince(): number {
    return this.lines.size && !this.replaysLeft ? this.since : Infinity
  }

  /** The member for a request, if there are lines. */
  member(): { log?: LineBatch } {
    if (!this.lines.size) return {}
    this.firstUnsent = this.first + this.lines.size
    return { log: { from: this.first, lines: [...this.lines.values()].map(sentLineOf) } }
  }

  /** A node has answered the request with this member. */
  confirm({ log }: { log?: LineBatch }): void {
    if (!log) return
    while (this.first < log.from + log.lines.length) this.dropFirst()
    this.since = clock()
  }

  /** Ignores later lines. */
  close(): void {
    this.isOpen = false
  }

  /** The handler is going to pass this many steps that earlier runs have saved. */
  expectReplays(count: number): void {
    this.replaysLeft = count
    this.onWaiting()
  }

  /** An earlier run has sent the lines so far. Their numbers are used again, so that they leave no gap. */
  noteReplay(): void {
    if (!this.replaysLeft) return
    this.replaysLeft--
    this.lines.clear()
    this.bytes = 0
    this.first = this.firstUnsent
  }

  /** Gives the step's name to the lines that `work` logs. */
  async runStep<Value>(name: string, work: () => Value): Promise<Awaited<Value>> {
    const storage = this.isOpen ? stepStorage ??= newStorage() : undefined
    this.workingSteps.add(name)
    try {
      return await (storage ? storage.run({ log: this, name }, work) : work())
    } finally {
      this.workingSteps.delete(name)
    }
  }

  /** Where the runtime cannot tell, only a step that works alone gets lines. */
  private currentStep(): string | undefined {
    if (!stepStorage) return this.workingSteps.size === 1 ? [...this.workingSteps][0] : undefined
    const step = stepStorage.getStore()
    return step?.log === this && this.workingSteps.has(step.name) ? step.name : undefined
  }

  private dropFirst(): void {
    this.bytes -= this.lines.get(this.first)!.bytes
    this.lines.delete(this.first++)
  }
}

function logsOver({ insist }: JobRequests) {
  return async function getJobLog(id: string, options: { from?: number } = {}): Promise<JobLog | null> {
    checkOptions('getJobLog', options, 'from')
    if (!id) return null
    const path = `/v1/jobs/${segment(id)}/log?from=${segment(`${options.from ?? 0}`)}`
    return insist(path, undefined, clock() + restartTime).catch(error => {
      if (error?.status === 404) return null
      throw error
    })
  }
}

// ---- Signatures of pushed jobs (Standard Webhooks) ----

const bytesOf = (base64: string) => Uint8Array.from(atob(base64), letter => letter.charCodeAt(0))

/** SHA-256 (FIPS 180-4, §6.2) of one block of 64 bytes, followed by `rest`. */
function sha256(first: Uint8Array, rest: Uint8Array) {
  const length = first.length + rest.length
  const padded = new Uint8Array(Math.ceil((length + 9) / 64) * 64)
  padded.set(first)
  padded.set(rest, first.length)
  padded[length] = 0x80
  const message = new DataView(padded.buffer)
  message.setUint32(padded.length - 8, length / 2 ** 29)
  message.setUint32(padded.length - 4, length * 8)

  // The constants are the first 32 bits of the fractions of the roots of the first primes (§4.2.2, §5.3.3).
  const primes: number[] = []
  for (let number = 2; primes.length < 64; number++) if (primes.every(prime => number % prime)) primes.push(number)
  const constants = Int32Array.from(primes, prime => Math.cbrt(prime) % 1 * 2 ** 32)
  const state = Int32Array.from(primes.slice(0, 8), prime => Math.sqrt(prime) % 1 * 2 ** 32)

  const rotate = (word: number, bits: number) => word >>> bits | word << 32 - bits
  const words = new Int32Array(64)
  for (let offset = 0; offset < padded.length; offset += 64) {
    for (let t = 0; t < 16; t++) words[t] = message.getInt32(offset + 4 * t)
    for (let t = 16; t < 64; t++) {
      const x = words[t - 15]!, y = words[t - 2]!
      words[t] = words[t - 16]! + (rotate(x, 7) ^ rotate(x, 18) ^ x >>> 3)
        + words[t - 7]! + (rotate(y, 17) ^ rotate(y, 19) ^ y >>> 10)
    }
    let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = Array.from(state)
    for (let t = 0; t < 64; t++) {
      const t1 = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + (e & f ^ ~e & g) + constants[t]! + words[t]!
      const t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + (a & b ^ a & c ^ b & c)
      h = g; g = f; f = e; e = d + t1 | 0
      d = c; c = b; b = a; a = t1 + t2 | 0
    }
    state.set([a, b, c, d, e, f, g, h].map((word, index) => word + state[index]!))
  }
  return new Uint8Array(32).map((_, index) => state[index >> 2]! >>> 24 - index % 4 * 8)
}

function sha256Hex(text: string): string {
  const bytes = new TextEncoder().encode(text)
  const digest = sha256(bytes.subarray(0, 64), bytes.subarray(64))
  return Array.from(digest, byte => byte.toString(16).padStart(2, '0')).join('')
}

/**
 * HMAC-SHA256 (RFC 2104) without Web Crypto. Node.js 18 has no global `crypto`, and an import of its module would
 * trouble the bundlers of edge runtimes.
 */
function hmacOf(key: Uint8Array, content: Uint8Array): Uint8Array {
  const block = new Uint8Array(64)
  block.set(key.length > 64 ? sha256(key.subarray(0, 64), key.subarray(64)) : key)
  return sha256(block.map(byte => byte ^ 0x5c), sha256(block.map(byte => byte ^ 0x36), content))
}

/** Takes a time that does not tell how many bytes were right. */
function isHMAC(signature: Uint8Array, key: Uint8Array, content: Uint8Array) {
  const expected = hmacOf(key, content)
  return key.length > 0 && !expected.reduce((difference, byte, index) => difference | byte ^ signature[index]!, 0)
}

/** `keys`: one `whsec_…`, or two during a rotation. A call that is five minutes old may be a replay. */
async function isSigned(headers: Headers, body: string, keys: string) {
  const [id, time, signatures] = ['id', 'timestamp', 'signature'].map(name => headers.get(`webhook-${name}`) ?? '')
  if (!(Math.abs(Date.now() / 1000 - +time!) < 300)) return false
  const content = new TextEncoder().encode(`${id}.${time}.${body}`)
  const subtle = globals.crypto?.subtle
  for (const [, secret] of keys.matchAll(/whsec_([\w+/=]+)/g)) {
    const bytes = bytesOf(secret!)
    const key = await subtle?.importKey('raw', bytes, { name: 'HMAC', hash: 'SHA-256' }, false, ['verify'])
    for (const [, text] of signatures!.matchAll(/v1,([a-z\d+/]{43}=)/gi)) {
      const signature = bytesOf(text!)
      if (key ? await subtle!.verify('HMAC', key, signature, content) : isHMAC(signature, bytes, content)) return true
    }
  }
  return false
}

// ---- The order in which steps end ----
//
// A handler can see which of two parallel steps ends first, so that order must be the same in every run. A node lists
// steps as they were saved. A run therefore saves one at a time, and hands results to the handler in the list's order.

/**
 * Microtasks between two results. In these the handler reacts to one result and begins the steps that follow from it.
 * A timer would slow long jobs down, and would never fire in a test with fake timers.
 */
const reactionTicks = 200

class StepOrder {
  private lastSave: Promise<unknown> = Promise.resolve()
  /** The results that the handler has yet to get, sorted by place. */
  private readonly turns: { place: number; resolve(): void }[] = []
  private replayEnd: Promise<void> | undefined

  /** Calls `save` once all earlier saves have ended. */
  afterOtherSaves<Value>(save: () => Promise<Value>): Promise<Value> {
    const saved = this.lastSave.then(save, save)
    this.lastSave = saved
    return saved
  }

  /** Resolves when the handler may have the result at this place of the list. New results have none, and come last. */
  turnOf(place = Infinity): Promise<void> {
    return new Promise(resolve => {
      const next = this.turns.findIndex(turn => turn.place > place)
      this.turns.splice(next < 0 ? this.turns.length : next, 0, { place, resolve })
      if (this.turns.length === 1) void this.handOut()
    })
  }

  /** Resolves once the handler has had its stored results. A new step that failed earlier would cut that replay short. */
  afterReplay(): Promise<void> {
    this.replayEnd ??= this.turnOf(stepsMax).then(() => { this.replayEnd = undefined })
    return this.replayEnd
  }

  /** Skips places that the handler has not asked for: a deployment may have removed those steps. */
  private async handOut(): Promise<void> {
    while (this.turns.length) {
      for (let tick = 0; tick < reactionTicks; tick++) await undefined
      this.turns.shift()!.resolve()
    }
  }
}

// ---- When a run makes way for the next ----
//
// A step is late if its run has saved a result and should end. It waits for the steps that are working, and the job is
// then released. But a late step may be nested in a working one, and not every runtime can tell. So if the working
// steps outlast another run's time, the late step starts after all.

/** After this time, or a third of its `timeout`, a run leaves the next step to a new run. */
const runTimeMax = 20_000

interface RunLimits {
  /** Of the handler, in milliseconds. */
  timeout: number
  /** The worker was stopped, or the `time` of `processQueue` is over. */
  isWorkerEnding(): boolean
  /** The option `replay` of `useTestTribe`. */
  endsAfterEachStep: boolean
}

class RunEnd {
  /** A run that has saved nothing never ends early, so every run makes progress. */
  hasSaved = false

  private readonly limits: RunLimits
  private readonly runTime: number
  private readonly startedAt = clock()
  /** The labels of the steps from the call of their function until their save, oldest first. */
  private readonly working = new Set<string>()
  /** The working steps that a late step has waited for in vain. While there are any, no other step waits. */
  private enclosing = new Set<string>()
  /** What the late steps are waiting for. */
  private pause: Promise<void> | undefined
  private noteIdle = (): void => undefined

  constructor(limits: RunLimits) {
    this.limits = limits
    this.runTime = Math.min(limits.timeout / 3, runTimeMax)
  }

  get workingLabels(): string[] {
    return [...this.working]
  }

  /** Whether the next step belongs to a new run. */
  get isReached(): boolean {
    return !this.working.size && (this.isLate || this.hasSaved && this.limits.endsAfterEachStep)
  }

  /** Returns a promise if the next step has to wait for the working ones. */
  maybePause(): Promise<void> | undefined {
    if (!this.isLate || !this.working.size || this.enclosing.size) return undefined
    this.pause ??= this.waitForWorking()
    return this.pause
  }

  /** Counts a step as working for as long as `work` takes. */
  async track<Value>(label: string, work: () => Promise<Value>): Promise<Value> {
    this.working.add(label)
    try {
      return await work()
    } finally {
      this.working.delete(label)
      this.enclosing.delete(label)
      if (!this.working.size) this.noteIdle()
    }
  }

  private get isLate(): boolean {
    return this.hasSaved && (clock() - this.startedAt >= this.runTime || this.limits.isWorkerEnding())
  }

  private async waitForWorking(): Promise<void> {
    const idle = new Promise<void>(resolve => { this.noteIdle = resolve })
    await within(this.runTime, idle, () => { this.enclosing = new Set(this.working) })
    this.pause = undefined
  }
}

// ---- Steps (docs/steps.md) ----
//
// A run is one call of a handler. To stop it, a step returns a promise that stays pending. An exception would enter the
// handler's `catch` and `finally` blocks, which might then undo a booking that is only waiting.

/** Why a run starts no more steps. `wait`: the node has ended the lease. `release`: a new run is to go on. */
type Stop =
  | { word: 'complete'; result: unknown }
  | { word: 'fail'; error: unknown }
  | { word: 'wait' | 'release'; report?: { retryIn: TimeSpan } }

type StepWork = (key: string) => unknown

type ChildList = Parameters<Steps['spawn']>[1]

type StepRoute = 'steps' | 'step' | 'children' | 'wait'

/** What ends a wait early, if not a notification under its own name. */
type WaitCause = Pick<StoredStep, 'on' | 'children'>

/** `place`: its index in the job's list of steps. */
type ListedStep = StoredStep & { place: number }

/** Times are in milliseconds. */
interface RunSettings extends RunLimits {
  id: string
  attempt: number
  maxAttempts: number
  /** A push that a unit test makes up may have none. */
  token: string | undefined
  /** Makes the rule by which one request is given up. */
  newGiveUpRule(): (error: unknown) => boolean
  waitsForBreakers: boolean
  /** Bytes of a step's result. */
  resultMax: number
  controller: AbortController
  spans: StepSpans
  log: RunLog
  insist: JobRequests['insist']
  warn(text: string): void
  /** Called when the function of a `step.try` starts. */
  beginTry(name: string): HiddenCall
  onSavedFailure(error: unknown): void
  /** A wait may end the lease. Never rejects. */
  beforeWait(): Promise<void> | undefined
}

/** The member of a stored result that holds the failure of a `step.try`. */
const failureMark = '$tribe.failure'
/** How long open steps get after another one was stopped. They may have started it, and then never finish. */
const graceTime = 20_000

/** Thrown within `Run` to leave a step's promise pending. */
const stopped = Symbol('stopped')

/** Waits and results have separate names. */
const stepLabel = (isWait: boolean, name: string): string => `${isWait ? 'wait' : 'step'} '${name}'`

const resultOf = ({ result }: StoredStep): any => result === undefined ? undefined : decode(JSON.stringify(result))

/** Whether an earlier run got as far as this step. A notification may have come before its wait. */
const wasReached = ({ state, runAt }: StoredStep): boolean => state !== 'notified' || runAt !== undefined

/** A wait's deadline as a node takes it. Throws if it is invalid. */
function deadlineOf(until: Deadline): { runAt: string } | { delay: string } {
  const time = until instanceof Date ? +until : timeOf(until)
  if (!Number.isNaN(time)) return { runAt: new Date(time).toISOString() }
  return { delay: spanText(Math.max(inMilliseconds(until as TimeSpan, 'until'), 0)) }
}

class Run {
  readonly step: Steps = {
    run: (name, work) => this.begin(false, name, label => this.runStep(name, label, work)),
    try: (name, work, options) => this.begin(false, name, label => this.tryStep(name, label, work, options)),
    sleep: (name, until) => this.begin(true, name, async label => { await this.wait(name, label, until) }),
    waitFor: (name, until) => this.begin(true, name, label => this.waitFor(name, label, until)),
    waitForAny: (name, events, until) => this.begin(true, name, label => this.waitForAny(name, label, until, events)),
    spawn: (name, jobs) => this.begin(false, name, label => this.spawn(name, label, jobs)),
    join: (name, until) => this.begin(true, name, label => this.join(name, label, until)),
  }

  private readonly settings: RunSettings
  private readonly order = new StepOrder()
  private readonly end: RunEnd
  /** The steps that the job had when this run first needed them, by label. */
  private stored: Promise<Map<string, ListedStep>> | undefined
  /** The steps that this run has begun beyond those. */
  private newCount = 0
  private readonly usedLabels = new Set<string>()
  /** The steps that have begun and not ended, and whether each is a wait. */
  private readonly open = new Map<Promise<unknown>, boolean>()
  /** The label of the step that each error came from. */
  private readonly sources = new Map<unknown, string>()
  /** False after the time-out or the client's own `Discard`. Errors then do not show that a step had no effect. */
  private maySaveFailures = true
  /** A request was given up, so the node may have a step that this run does not know of. */
  private hasLostTrack = false
  private wasSignalRead = false
  /** A wait is on its way to a node, which may have ended the lease for it. */
  private isPostingWait = false
  private stop: Stop | undefined
  private noteStall = (): void => undefined
  /** Resolves once a step's promise is left pending. */
  private readonly stalled = new Promise<void>(resolve => { this.noteStall = resolve })

  constructor(settings: RunSettings) {
    this.settings = settings
    this.end = new RunEnd(settings)
  }

  get hasSaved(): boolean {
    return this.end.hasSaved
  }

  /** A node counts attempts from the last new result. */
  get attempt(): number {
    return this.end.hasSaved ? 1 : this.settings.attempt
  }

  /** Calls the handler, and fails the run if its `timeout` passes. */
  followInTime(handler: () => unknown): Promise<Stop> {
    const { timeout, controller } = this.settings
    return limited(timeout, controller, () => this.follow(handler)).catch(error => this.timeOut(error))
  }

  /** Resolves when the handler has ended or is stopped, and its open steps have finished. */
  private async follow(handler: () => unknown): Promise<Stop> {
    const handled = (async () => handler())().catch(error => { this.fail(error, true) })
    const result = await Promise.race([handled, this.stalled])
    while (this.open.size) {
      const finished = Promise.allSettled(this.open.keys())
      if (!await Promise.race([finished, this.stalled.then(() => within(graceTime, finished, () => undefined))])) break
    }
    return this.stop ??= { word: 'complete', result }
  }

  /** The handler's `job.signal`. */
  readSignal(): AbortSignal {
    this.wasSignalRead = true
    return this.settings.controller.signal
  }

  /**
   * Throws if work may have returned only because its signal aborted. A handler that never read the signal has really
   * finished. Its work must count, or every long outage would repeat all running jobs.
   */
  checkNotCutShort(): void {
    const { signal } = this.settings.controller
    if (this.wasSignalRead && signal.aborted) throw signal.reason
  }

  /** Aborts the handler's signal, unless the run's own wait may have ended the lease. */
  noteLeaseEnd(): void {
    if (!this.isPostingWait && this.stop?.word !== 'wait') this.settings.controller.abort()
  }

  /** Fails the run, and blames the step that has been working longest. */
  private timeOut(error: unknown): Stop {
    const [oldest, ...others] = this.end.workingLabels
    if (oldest) this.sources.set(error, others.length ? `${oldest} and ${others.length} more` : oldest)
    this.maySaveFailures = false
    return this.fail(error)
  }

  /** An error in words, with the step that it came from. The dashboard reads that ending. */
  describe(error: unknown): ReturnType<typeof describe> {
    const words = describe(error)
    const source = this.sources.get(error)
    return !source || words.message.includes(source) ? words : { ...words, message: `${words.message} (in the ${source})` }
  }

  /**
   * The first error stands, unless a later one forbids a retry, or the handler answers it with a `Retry`. A job that
   * waits has no attempt left to fail.
   */
  private fail(error: unknown, isFromHandler = false): Stop {
    const { stop } = this
    const isOverruling = isDiscard(error) || isFromHandler && isRetry(error)
    if (stop?.word === 'wait' || stop?.word === 'fail' && (isDiscard(stop.error) || !isOverruling)) return stop
    return this.stop = { word: 'fail', error }
  }

  /** Returns the promise that the handler gets for a step. */
  private begin<Value>(isWait: boolean, name: string, perform: (label: string) => Promise<Value>): Promise<Value> {
    const performed = (async () => perform(this.admit(isWait, name)))()
    this.open.set(performed, isWait)
    const promise = performed.then(value => {
      this.open.delete(performed)
      return value
    }, error => {
      this.open.delete(performed)
      if (error !== stopped) {
        if (isJobName(name) && !this.sources.has(error)) this.sources.set(error, stepLabel(isWait, name))
        this.fail(error)
        throw error
      }
      this.noteStall()
      return new Promise<never>(() => undefined)
    })
    // The error fails the attempt. It must not also end the process, if the handler has yet to await this step.
    promise.catch(() => undefined)
    return promise
  }

  /** Returns the label of a step that may begin. */
  private admit(isWait: boolean, name: string): string {
    this.checkGoesOn()
    const label = stepLabel(isWait, name)
    if (!isJobName(name)) this.discard(`The ${shortened(label, 80)} needs a name of 1 to 512 bytes without control characters`)
    if (this.usedLabels.has(label)) this.discard(`The ${label} is used twice; give each its own name`)
    if ([...this.open.values()].some(isOtherWait => isWait || isOtherWait)) {
      this.discard(`The ${label} overlaps another; a wait cannot be beside or inside a step`)
    }
    this.usedLabels.add(label)
    return label
  }

  private async runStep(name: string, label: string, work: StepWork): Promise<any> {
    const { value, failure } = await this.settle(name, label, work)
    if (failure) this.discard(`The ${label} has a saved failure, which only step.try can return: ${failure.message}`)
    return value
  }

  private tryStep(name: string, label: string, work: StepWork, options?: { attempts?: number }): Promise<Tried<any>> {
    this.orDiscard(`The ${label} has an invalid option`, () => checkOptions('step.try', options ?? {}, 'attempts'))
    const { attempts = this.settings.maxAttempts } = options ?? {}
    if (!(attempts >= 1 && Math.floor(attempts) === attempts)) {
      this.discard(`The ${label} needs a whole number of attempts, at least 1`)
    }
    return this.settle(name, label, work, attempts)
  }

  /** Returns the saved outcome of a step, which runs first if it has none. Without `attempts`, no failure is saved. */
  private async settle(name: string, label: string, work: StepWork, attempts?: number): Promise<Tried<any>> {
    const value = await this.once(label, () => this.perform(name, label, work, attempts))
    return value?.[failureMark] ? { failure: value[failureMark] } : { value }
  }

  private spawn(name: string, label: string, list: ChildList): Promise<{ count: number }> {
    return this.once(label, async () => {
      const children = typeof list === 'function' ? await this.listChildren(name, list) : list
      if (!Array.isArray(children) || children.length > spawnJobsMax) {
        this.discard(`The ${label} needs a list of up to ${spawnJobsMax} jobs; spawn more in pages`)
      }
      const childOf = ({ type, payload, ...options }: ChildJob): object => {
        refuseSequence('A child', options)
        return jobOf(type, payload, options, this.settings.warn)
      }
      const jobs = this.orDiscard(`The ${label} has an invalid job`, () => children.map(childOf))
      return this.store('children', label, { name, jobs })
    })
  }

  private async listChildren(name: string, list: Extract<ChildList, () => unknown>): Promise<readonly ChildJob[]> {
    const children = await this.settings.log.runStep(name, list)
    const error = jobErrorOf(children)
    if (error) throw error
    this.checkNotCutShort()
    return children
  }

  /** Returns a step's saved result when it is its turn. If there is none, `perform` has to save one. */
  private async once(label: string, perform: () => Promise<StoredStep>): Promise<any> {
    const found = await this.find(label)
    const step = found ?? await this.start(label, perform)
    await this.order.turnOf(found?.place)
    if (found) this.settings.log.noteReplay()
    return resultOf(step)
  }

  /** Starts a new step, unless it belongs to the next run. */
  private async start(label: string, perform: () => Promise<StoredStep>): Promise<StoredStep> {
    await this.order.afterReplay()
    this.settings.log.expectReplays(0)
    const pause = this.end.maybePause()
    if (pause) await pause
    this.checkGoesOn()
    if (!this.end.isReached) return this.end.track(label, perform)
    this.stop = { word: 'release' }
    throw stopped
  }

  private async perform(name: string, label: string, work: StepWork, attempts?: number): Promise<StoredStep> {
    const call = attempts ? this.settings.beginTry(name) : undefined
    let value: any
    try {
      value = await this.settings.spans.runStep(name, async () => {
        const returned = await this.settings.log.runStep(name, () => work(`${this.settings.id}:${segment(name)}`))
        const error = jobErrorOf(returned)
        if (error) throw error
        return returned
      })
    } catch (error) {
      if (attempts && this.isFinalFailure(error, attempts)) return this.saveFailure(name, label, error, call!)
      throw error
    }
    this.checkNotCutShort()
    call?.succeed()

    if (value?.[failureMark]) this.discard(`The result of the ${label} has the reserved member '${failureMark}'`)
    return this.save(name, label, value)
  }

  private isFinalFailure(error: unknown, attempts: number): boolean {
    const { maxAttempts, controller, waitsForBreakers } = this.settings
    if (!this.maySaveFailures || controller.signal.aborted) return false
    if (isSignal(error) || isNotImitated(error) || waitsForBreakers && isBreakerOpen(error)) return false
    return isDiscard(error) || this.attempt >= Math.min(attempts, maxAttempts)
  }

  private async saveFailure(name: string, label: string, error: unknown, call: HiddenCall): Promise<StoredStep> {
    const { detail, ...failure } = describe(error)
    const step = await this.save(name, label, { [failureMark]: failure }, () => {
      if (!isDiscard(error) && blameOf(error) !== 'visitor') call.fail(error)
      this.settings.onSavedFailure(error)
    })
    // If the error came from a nested step, it has stopped this run. It is handled now, so a new run goes on.
    if (this.stop?.word === 'fail' && this.stop.error === error) this.stop = { word: 'release' }
    return step
  }

  private async save(name: string, label: string, value: unknown, onSaved?: () => void): Promise<StoredStep> {
    const result = this.orDiscard(`The result of the ${label} cannot be encoded`, () => stepResultOf(value, this.settings.warn))
    const { resultMax } = this.settings
    if (new TextEncoder().encode(JSON.stringify(result)).length > resultMax) {
      this.discard(`The result of the ${label} has more than ${resultMax >> 10} KiB`)
    }
    return this.store('step', label, { name, result }, onSaved)
  }

  /** `onSaved` is called even if the run then stops. */
  private async store(route: StepRoute, label: string, content: object, onSaved?: () => void): Promise<StoredStep> {
    const step = await this.order.afterOtherSaves(() => this.ask(route, label, content))
    this.end.hasSaved = true
    onSaved?.()
    // The next run may find another result ahead of this one.
    if (this.hasLostTrack) throw stopped
    return step
  }

  private async waitFor(name: string, label: string, until: Deadline): Promise<{ data: any } | null> {
    const step = await this.wait(name, label, until)
    return step.state === 'notified' ? { data: resultOf(step) } : null
  }

  private async waitForAny(
    name: string, label: string, until: Deadline, events: readonly string[]): Promise<{ event: any; data: any } | null> {
    if (!areEventsOf(name, events)) {
      this.discard(`The ${label} needs 1 to ${waitEventsMax} events, whose names differ from each other and from its own`)
    }
    const step = await this.wait(name, label, until, { on: events })
    if (step.state !== 'notified') return null
    if (!step.event) this.discard(`The ${label} was notified under its own name; notify one of its events`)
    return { event: step.event, data: resultOf(step) }
  }

  private async join(name: string, label: string, until: Deadline): Promise<ChildCounts | null> {
    const step = await this.wait(name, label, until, { children: true })
    if (step.state !== 'notified') return null
    if (!step.children) this.discard(`The ${label} was notified, but only the job's children can end it`)
    return resultOf(step)
  }

  /** Returns a wait that has ended, or stops the run. */
  private async wait(name: string, label: string, until: Deadline, cause?: WaitCause): Promise<StoredStep> {
    const deadline = this.orDiscard(`The ${label} needs a valid Date or time span`, () => deadlineOf(until))
    const found = await this.find(label)
    this.checkGoesOn()
    if (found && wasReached(found)) this.settings.log.noteReplay()
    // Only a node can tell whether a notification came before the date. It then stores the date with its verdict.
    const needsVerdict = found?.state === 'notified' && !found.runAt && !cause && 'runAt' in deadline
    if (found && found.state !== 'waiting' && !needsVerdict) return found

    await this.settings.beforeWait()
    this.checkGoesOn()
    this.isPostingWait = true
    const step: StoredStep = await this.ask('wait', label, { name, ...cause, ...deadline })
    this.isPostingWait = false
    if (step.state !== 'waiting') return step
    this.stop = { word: 'wait' }
    throw stopped
  }

  /** Returns a stored step, or reserves room for a new one. */
  private async find(label: string): Promise<ListedStep | undefined> {
    if (!this.settings.token) {
      const message = 'This job came without a token, so it cannot save steps. In a unit test, use drain.'
      this.fail(new TribeError(message, 0, 'no_lease'))
      throw stopped
    }
    this.stored ??= this.ask('steps', label).then(({ steps }: { steps: StoredStep[] }) => {
      this.settings.log.expectReplays(steps.filter(wasReached).length)
      return new Map(steps.map((step, place) => [stepLabel(step.state !== 'done', step.name), { ...step, place }]))
    })
    const stored = await this.stored
    if (stored.has(label)) return stored.get(label)

    this.newCount++
    if (stored.size + this.newCount > stepsMax) this.discard(`The ${label} cannot be kept; a job has up to ${stepsMax} steps`)
    return undefined
  }

  /** Keeps trying, because a step that is not saved runs again. Once a request is given up, later ones get one try. */
  private async ask(route: StepRoute, label: string, content?: object): Promise<any> {
    const { id, token, controller, log, insist, newGiveUpRule, warn } = this.settings
    const deadline = this.hasLostTrack ? 0 : Infinity
    const question = { headers: route === 'children' ? traceHeader() : {}, isLasting: newGiveUpRule() }
    const lines = content ? log.member() : {}
    try {
      const body = content && { token, ...content, ...lines }
      const answer = await insist(`/v1/jobs/${segment(id)}/${route}`, body, deadline, question)
      log.confirm(lines)
      return answer
    } catch (error) {
      if (awaitsUpgrade(error)) {
        warn(`a step is refused (${describe(error).message}); its job tries again each minute`)
        this.stop ??= { word: 'release', report: { retryIn: '1m' } }
        throw stopped
      }
      const { status, code } = Object(error)
      if (content && (code === 'conflict' || [400, 413, 422].includes(status))) {
        this.discard(`The ${label} cannot be kept`, { cause: error })
      }

      this.hasLostTrack = true
      if (content) this.sources.set(error, label)
      this.fail(error)
      if (isLeaseOver(error)) controller.abort(error)
      throw stopped
    }
  }

  private checkGoesOn(): void {
    const { signal } = this.settings.controller
    if (signal.aborted) this.fail(signal.reason)
    if (this.stop) throw stopped
  }

  /** For errors that every attempt would meet again. */
  private orDiscard<Value>(message: string, make: () => Value): Value {
    try {
      return make()
    } catch (cause) {
      return this.discard(message, { cause })
    }
  }

  /** Stops the run at once, so that a step which has just begun beside this one does nothing. */
  private discard(message: string, options?: { cause: unknown }): never {
    const error = new Discard(message, options)
    this.maySaveFailures = false
    this.fail(error)
    throw error
  }
}

// ---- The progress of a run ----
//
// Only the newest value counts, so a handler may report as often as it likes. One request is under way at a time, or an
// older value could overtake a newer one. A report that is not kept never fails a job.
//
// The lines of the log share these requests. They cause one only if no other request has taken them for an interval.

/** Milliseconds from the start of one request to that of the next. */
const progressInterval = 1000

interface ProgressSettings {
  /** Without an interval, no timer is set. */
  interval: number
  log: RunLog
  /** `report` has `progress`, `log` or both. */
  send(report: object): Promise<unknown>
  /** A node has answered that the job is cancelled, or is no longer this run's. */
  onLeaseEnd(): void
  warn(text: string, topic: string): void
}

class ProgressReports {
  private readonly settings: ProgressSettings
  /** The JSON of the newest value, unless that has been sent. */
  private unsent: string | undefined
  private sending: Promise<void> | undefined
  private readonly startedAt = clock()
  private sentAt = -Infinity
  private timer: Timer | undefined
  private hasEnded = false

  constructor(settings: ProgressSettings) {
    this.settings = settings
    settings.log.onWaiting = () => this.maybeSend()
  }

  /** The handler's `job.progress`. */
  readonly report = (value: unknown): void => {
    if (this.hasEnded) return
    try {
      const text = plainJSON(value) ?? 'null'
      if (new TextEncoder().encode(text).length > smallValueMax) throw new Error('it has more than 64 KiB')
      this.unsent = text
    } catch (error) {
      return this.warnOfLoss(error)
    }
    this.maybeSend()
  }

  /** Sends the newest value without waiting for its turn. Undefined: there is nothing to wait for. */
  flush(withLines = false): Promise<void> | undefined {
    if (this.sending) return this.sending.then(() => this.sendNow(withLines))
    return this.sendNow(withLines)
  }

  /** Sends the last value, and ignores later values and lines. `withLines`: no settlement is going to take the log. */
  end(withLines: boolean): Promise<void> | undefined {
    this.hasEnded = true
    this.settings.log.close()
    stopTimer(this.timer)
    return this.flush(withLines)
  }

  private maybeSend(): void {
    const { interval, log } = this.settings
    const linesSince = interval ? log.waitingSince : Infinity
    if (this.hasEnded || this.sending || this.unsent === undefined && linesSince === Infinity) return
    const left = Math.max(this.sentAt, this.unsent === undefined ? linesSince : -Infinity) + interval - clock()
    // A run that has just begun may not know yet that it is a replay.
    if (left <= 0) return void this.sendNow(linesSince < Infinity && clock() >= this.startedAt + interval)
    this.timer ??= after(left, () => {
      this.timer = undefined
      this.maybeSend()
    })
  }

  private sendNow(withLines: boolean): Promise<void> | undefined {
    if (this.sending) return this.sending
    const text = this.unsent
    const lines = withLines ? this.settings.log.member() : {}
    if (text === undefined && !lines.log) return undefined
    this.unsent = undefined
    this.sentAt = clock()
    this.sending = this.deliver(text, lines).then(() => {
      this.sending = undefined
      this.maybeSend()
    })
    return this.sending
  }

  private async deliver(text: string | undefined, lines: { log?: LineBatch }): Promise<void> {
    try {
      await this.settings.send({ ...text !== undefined && { progress: JSON.parse(text) }, ...lines })
    } catch (error) {
      if (isPassing(error)) return void (this.unsent ??= text)
      if (!isLeaseOver(error)) this.warnOfLoss(error, text === undefined ? 'log' : 'progress')
      else if (!this.hasEnded) this.settings.onLeaseEnd()
    }
    this.settings.log.confirm(lines)
  }

  private warnOfLoss(error: unknown, subject = 'progress'): void {
    this.settings.warn(`the ${subject} of a job is not kept: ${describe(error).message}`, subject)
  }
}

// ---- Whether `processQueue` waits for jobs that are held back ----

/** A job that blocks an idle queue for this many milliseconds probably has no worker. */
const blockedTimeMax = 5000

type WaitingFor = 'limit' | 'sequence'

/**
 * For one call of `processQueue`. After a lease without jobs, the returned function says whether some are worth waiting
 * for. Those behind a limit are; an open breaker, or a pause of the queue or a key, may last for hours. So may a
 * sequence, unless some job of the queue is running or ready.
 */
function holdWatch(queue: string, type: string, insist: JobRequests['insist'], warn: Connection['warn']) {
  let blocked: { id: string; since: number } | undefined

  async function firstJob(filter: Record<string, string>): Promise<JobDetails | undefined> {
    // A page may be empty before the end of its list.
    for (let cursor: string | undefined = ''; cursor != null;) {
      const query: URLSearchParams = new URLSearchParams({ queue, ...filter, limit: '1', ...cursor && { cursor } })
      const page = await insist(`/v1/jobs?${query}`, undefined, 0)
      if (page.items.length) return page.items[0]
      cursor = page.next
    }
    return undefined
  }

  /** What jobs of this type are waiting for. */
  async function causeOfWait(rules: any): Promise<WaitingFor | undefined> {
    const { rate, concurrency, breakerState, counts } = rules
    const mayLimitHold = rules.unpausedHeld !== false
    const held = counts?.held ? await firstJob({ type, state: 'held' }) : undefined
    if (mayLimitHold && held && !held.behind) return 'limit'
    const isLimited = rate || concurrency || breakerState === 'half_open'
    if (isLimited && counts?.ready && await firstJob({ type, state: 'ready' })) return 'limit'
    if (!held) return undefined

    // Any number of parked jobs may be listed before one that a limit holds.
    const { waiting } = await insist(`/v1/queues/${segment(queue)}/sequences`, undefined, 0)
    if (mayLimitHold && counts.held > waiting) return 'limit'
    return waiting && (counts.leased || counts.ready) ? 'sequence' : undefined
  }

  /** The first ready job, if it has another type, and if the queue is idle and keeps an order. */
  async function blockingJob(rules: any, cause: WaitingFor): Promise<JobDetails | undefined> {
    const { ordered, counts, concurrency } = rules
    const isFirstFree = ordered ? !(counts.retrying >= concurrency) : cause === 'sequence'
    if (!isFirstFree || counts.leased) return undefined
    const first = await firstJob({ state: 'ready' })
    return first?.type === type ? undefined : first
  }

  return async function isHeldBack(): Promise<boolean> {
    const earlier = blocked
    blocked = undefined
    const rules = await insist(`/v1/queues/${segment(queue)}`, undefined, 0).catch(error => {
      if (error.status !== 404) throw error
    })
    if (!rules || rules.paused || rules.breakerState === 'open') return false
    const cause = await causeOfWait(rules)
    if (!cause) return false

    const job = await blockingJob(rules, cause)
    if (!job) return true
    blocked = earlier?.id === job.id ? earlier : { id: job.id, since: clock() }
    // The rate may be keeping that job from its own worker.
    const rateTime = inMilliseconds(rules.rate?.per ?? 0, 'rate')
    if (clock() - blocked.since < rateTime + blockedTimeMax) return true
    // That job need not belong to any sequence.
    if (!rules.ordered) return false

    const reason = `they wait for job ${job.id}, and no worker takes '${job.type}'`
    warn(`jobs are left in the ordered queue '${queue}': ${reason}`, `blocked ${queue} ${job.type}`)
    return false
  }
}

// ---- Workers ----

interface LeasedJob extends Omit<Job, 'signal' | 'step' | 'progress' | 'log'> {
  queue: string
  maxAttempts: number
  payload: unknown
  /** These two are there only if the job's caller gave them. */
  limitKey?: string
  timeout?: TimeSpan
  /** The further members that its node takes in a settlement. */
  accepts?: string[]
  /** Bytes that its result, or a step's, may have. */
  resultMax?: number
}

/** Options with times in milliseconds. */
interface Plan extends Omit<ProcessOptions, 'lease' | 'timeout'> {
  handler: Handler<never>
  lease: number
  timeout: number
  /** Only `worker` and `processQueue` have it. */
  isWorkerEnding?(): boolean
  /** One for each worker, so that no queue waits for another's outage, and no request of a platform for another. */
  settle: Settle
  /** A pushed job has none, as the node extends its lease. */
  heartbeat: Heartbeat | undefined
}

/** Renews a job's lease until the returned function is called. */
type Heartbeat = (job: LeasedJob, onLeaseEnd: () => void) => () => void

/** How an attempt ended: the last part of the route, the members of its body, and what was thrown. A `wait` is already reported. */
interface Ending {
  word: 'complete' | 'fail' | 'release' | 'wait'
  report?: Record<string, unknown>
  error?: unknown
  /** Of a failure: the attempt's number as a node counts it, which is from the last new result of a step. */
  attempt?: number
  /** The lines that its settlement is to carry. */
  log?: LineBatch
}

/** Runs a job that is leased, and reports how it ended. */
type RunLeased = (job: LeasedJob, handler: Handler<never>, options: WorkOptions) => Promise<Ending>

/** How long the lease of a pushed job lasts. The node extends it. */
const pushLease = 15_000
/** Milliseconds that a node has for a report of progress. The job's ending waits for the last one. */
const progressPatience = 2000
/** After a 429, no job is started for as long as the service asks, up to this time. */
const pauseMax = 10_000
/** Milliseconds for which a job waits for an open breaker. An operator may close one early, so no wait is long. */
const breakerWait = { min: 1000, max: 60_000, jitter: 0.25 }

/** The pause of a `Retry` replaces the job's backoff. The one that a service has asked for can only lengthen it. */
function askedPauseOf({ word, error }: Ending): { retryIn?: string; retryAfter?: string } {
  if (word !== 'fail' || isDiscard(error)) return {}
  if (isRetry(error) && error.tribeRetry.after !== undefined) return { retryIn: spanText(error.tribeRetry.after) }
  const asked = retryAfterOf(error)
  return asked ? { retryAfter: spanText(asked) } : {}
}

const runKey = Symbol('run')

/** All jobs share these accessors. With a pair for each, every job would outlive the young generation of the heap. */
const signalProperty: PropertyDescriptor = {
  enumerable: true,
  configurable: true,
  get(this: { [runKey]: Run }) { return this[runKey].readSignal() },
  // A wrapper around the handler may put its own signal here.
  set(value) { Object.defineProperty(this, 'signal', { value, writable: true }) },
}

/** What an application sees of a lease, apart from its payload. */
const leaseDetailsOf = ({ payload, accepts, resultMax, ...details }: LeasedJob) => details

const resultMaxOf = (job: LeasedJob): number => job.resultMax ?? smallValueMax

/** The second argument of a handler. */
function handlerJobOf(leased: LeasedJob, run: Run, progress: ProgressReports, log: RunLog): Job {
  const job = Object.assign(leaseDetailsOf(leased), { step: run.step, progress: progress.report, log: log.add })
  Object.defineProperty(job, runKey, { value: run })
  return Object.defineProperty(job, 'signal', signalProperty) as typeof job & Pick<Job, 'signal'>
}

/**
 * Gives a job back while a service is known to be down. `chance` is from 0 to 1, and spreads the jobs' returns. With
 * `refund`, its start counts against no rate.
 */
function releaseFor({ breaker, retryAfter = '5s', message }: TribeError, chance: number, refund: boolean): Ending {
  const { min, max, jitter } = breakerWait
  const wait = Math.min(Math.max(inMilliseconds(retryAfter, 'retryAfter'), min), max / (1 + jitter))
  const reason = breaker === undefined ? message : `the breaker ${breaker} is open`
  const retryIn = spanText(wait * (1 + jitter * chance))
  return { word: 'release', report: { retryIn, reason, ...refund && { refund } } }
}

/** A stack begins with the error's name and message, but a returned failure has none. */
function logFailure(
  { id, type, maxAttempts }: LeasedJob, { attempt }: Ending, words: ReturnType<typeof describe>): void {
  const frames = words.detail.replace(/^[^]*?(?=\n {4}at |$)/, '')
  const subject = `job ${id} (${type}) failed in attempt ${attempt} of ${maxAttempts}`
  console.error(`Tribe: ${subject}: ${words.name}: ${words.message}${frames}`)
}

/**
 * When to give up the report of an ending or a step, whose work would then be done again. It is tried for one lease.
 * A worker that is not ending also waits out an outage of any length, since nodes take late reports.
 */
function giveUpRule({ lease, isWorkerEnding }: Plan): (error: unknown) => boolean {
  const deadline = clock() + lease
  return error => clock() >= deadline && (!isWorkerEnding || isWorkerEnding() || !isOutage(error))
}

/** A `Retry` is no error, except in the last attempt: a job must not die without a word. */
const isExpected = ({ error, attempt = 0 }: Ending, job: LeasedJob): boolean => isRetry(error) && attempt < job.maxAttempts

/** One timer renews all leases of a worker, so that they share a request. It runs only while there are some. */
function heartbeatOf(lease: number, newSettler: () => Settle): Heartbeat {
  const held = new Map<LeasedJob, () => void>()
  let timer: ReturnType<typeof setInterval>

  function beat(): void {
    // A new one, so that no beat waits behind a request that hangs.
    const settle = newSettler()
    for (const job of held.keys()) {
      const renew = () => settle({ id: job.id, token: job.token, outcome: 'extend', lease: spanText(lease) })
      // Silence aborts nothing: a node that returns keeps the lease, and the job would only have to start over.
      keepTrying(renew, clock() + lease / 3).catch(error => { if (isLeaseOver(error)) held.get(job)?.() })
    }
  }

  return (job, onLeaseEnd) => {
    if (!held.size) timer = setInterval(beat, lease / 3)
    held.set(job, onLeaseEnd)
    return () => {
      held.delete(job)
      if (!held.size) clearInterval(timer)
    }
  }
}

type WorkArguments =
  | [type: string, handler: Handler<any>, options?: ProcessOptions | undefined]
  | [handlers: readonly JobHandler[], options?: WorkerOptions | undefined]

/** The handlers that a call names, each with all of its options. `moreOptions` are those that only this call has. */
function tasksOf(call: string, given: WorkArguments, moreOptions: string): Omit<JobHandler, 'queue'>[] {
  const known = `${handlerOptions} ${moreOptions}`.trim()
  if (typeof given[0] === 'string') {
    const [type, run, options = {}] = given as [string, Handler<unknown>, ProcessOptions?]
    checkOptions(call, options, `queue ${known}`)
    return [{ type, run, options }]
  }

  const [handlers, shared = {}] = given as [JobHandler[], WorkerOptions?]
  checkHandlers(call, handlers)
  checkOptions(call, shared, known)
  return handlers.map(({ type, queue, run, options }) => ({ type, run, options: { ...shared, ...options, queue } }))
}

function workersOver(connection: Connection, { insist, askQueue }: JobRequests, hidden: HiddenWork) {
  const { warn, standIn, inBackground } = connection
  const newSettler = (): Settle => settlerOver((path, content) => insist(path, content, 0))

  function planOf(handler: Handler<never>, options: ProcessOptions): Plan {
    const lease = inMilliseconds(options.lease ?? '30s', 'lease')
    const timeout = inMilliseconds(options.timeout ?? Infinity, 'timeout')
    return { ...options, handler, lease, timeout, settle: newSettler(), heartbeat: heartbeatOf(lease, newSettler) }
  }

  /** The job of a test's `request` is in no queue, and has no token. */
  function progressOf({ id, token }: LeasedJob, log: RunLog, onLeaseEnd: () => void): ProgressReports {
    const send = async (report: object): Promise<unknown> =>
      token && insist(`/v1/jobs/${segment(id)}/extend`, { token, ...report }, 0, { patience: progressPatience })
    return new ProgressReports({ interval: standIn() ? 0 : progressInterval, log, send, onLeaseEnd, warn })
  }

  function callOnError(error: unknown, job: LeasedJob, { onError }: Plan): void {
    if (onError) inBackground((async () => onError(error, leaseDetailsOf(job)))())
  }

  /** The span covers the run rather than the handler, whose promise stays pending for ever at a wait. */
  function attempt(job: LeasedJob, plan: Plan, controller: AbortController): Promise<Ending> {
    return runInSpan(processSpanOf(job), async span => {
      const { waitsForBreakers = false, isWorkerEnding = () => false } = plan
      const spans = new StepSpans()
      const log = new RunLog(Boolean(job.accepts?.includes('log')))
      const progress = progressOf(job, log, () => run.noteLeaseEnd())
      const run: Run = new Run({
        id: job.id, attempt: job.attempt, maxAttempts: job.maxAttempts, token: job.token,
        timeout: Math.min(plan.timeout, inMilliseconds(job.timeout ?? Infinity, 'timeout')),
        waitsForBreakers, isWorkerEnding, endsAfterEachStep: standIn()?.replay ?? false,
        resultMax: resultMaxOf(job), controller, spans, log, insist, warn,
        newGiveUpRule: () => giveUpRule(plan),
        beginTry: name => hidden.beginStep(job.type, name),
        onSavedFailure: error => callOnError(error, job, plan),
        beforeWait: () => progress.flush(),
      })

      const stopRenewing = plan.heartbeat?.(job, () => run.noteLeaseEnd())
      try {
        const ending = await runHandler(job, plan, run, handlerJobOf(job, run, progress, log))
        // The response to a push cannot carry lines.
        const isSettled = plan.heartbeat ? ending.word !== 'wait' : ending.word === 'release' && !ending.error
        await progress.end(!isSettled)
        const failure = ending.word === 'fail' && !isExpected(ending, job) ? { error: ending.error } : undefined
        await spans.endAll(failure)
        if (failure) span.fail(failure.error)
        return Object.assign(ending, log.member())
      } finally {
        stopRenewing?.()
      }
    })
  }

  async function runHandler(job: LeasedJob, plan: Plan, run: Run, given: Job): Promise<Ending> {
    const slot: JobSlot = { job: given, guardedCalls: 0 }
    guardResult(Object(job.payload).parent)
    try {
      const stop = await runAsJob(slot, () => run.followInTime(() => plan.handler(payloadOf(job) as never, given)))
      if (stop.word === 'fail') throw stop.error
      if (stop.word !== 'complete') return stop
      const error = jobErrorOf(stop.result, plan.isFailure)
      if (error) throw error
      run.checkNotCutShort()
      const report = plan.keepResult ? { result: storedResultOf(stop.result, resultMaxOf(job), warn) } : {}
      return { word: 'complete', report }
    } catch (error) {
      if (isSignal(error)) {
        warn(`the handler of '${job.type}' ended with a signal of Next.js, so its job stays in the queue`)
        return { word: 'release', report: { retryIn: '1m' }, error }
      }
      const { name, ...words } = run.describe(error)
      const refusal = plan.waitsForBreakers && !isRetry(error) && refusalIn(error)
      if (refusal) {
        const refund = Boolean(job.accepts?.includes('refund')) && !slot.guardedCalls && !run.hasSaved
        return releaseFor(refusal, standIn() ? 0 : Math.random(), refund)
      }
      const report = { error: { class: name, ...words }, ...isDiscard(error) && { retry: false } }
      const ending: Ending = { word: 'fail', report, error, attempt: run.attempt }
      if (isExpected(ending, job)) return ending
      if (plan.onError) callOnError(error, job, plan)
      else logFailure(job, ending, { name, ...words })
      return ending
    }
  }

  /** `isNoted`: a node has taken the report. */
  async function perform(job: LeasedJob, plan: Plan): Promise<Ending & { isNoted: boolean }> {
    const ending = await attempt(job, plan, new AbortController())
    return { ...ending, isNoted: await tell(job, ending, plan) }
  }

  /** The report to send in place of one whose result a node has refused. */
  function plainerReport({ result, ...rest }: Record<string, unknown>, error: unknown): Ending['report'] {
    if (result === undefined) return undefined
    return isDropped(result) ? rest : { result: dropResultFor(error, warn) }
  }

  /** Whether a node knows the ending. */
  async function tell(job: LeasedJob, ending: Ending, plan: Plan): Promise<boolean> {
    const { log, ...withoutLog } = ending
    const { word, report = {} } = ending
    if (word === 'wait') return true
    const settlement = { id: job.id, token: job.token, outcome: word, ...report, ...askedPauseOf(ending), log }
    try {
      await keepTrying(() => plan.settle(settlement), Infinity, { isLasting: giveUpRule(plan) })
      return true
    } catch (error) {
      const isRefused = [400, 413, 422].includes(Object(error).status)
      if (isRefused && log) return tell(job, withoutLog, plan)
      const plainer = isRefused && plainerReport(report, error)
      if (plainer) return tell(job, { word, report: plainer }, plan)
      if (!isLeaseOver(error)) {
        const reason = `its ending was not noted: ${describe(error).message}`
        warn(`job ${job.id} (${job.type}) may run again: ${reason}`, `unnoted ${job.type}`)
      }
      return false
    }
  }

  /** Leases no more jobs than it can start at once: a job that waits here could be done elsewhere. */
  async function work(type: string, handler: Handler<never>, options: ProcessOptions, stopping?: AbortSignal) {
    const { queue = 'default', concurrency = 1, max = Infinity } = options
    const ends = stopping ? Infinity : clock() + inMilliseconds(options.time ?? '50s', 'time')
    const plan = { ...planOf(handler, options), isWorkerEnding: () => stopping?.aborted || clock() >= ends }
    const { lease } = plan
    const counts = { done: 0, failed: 0 }
    const running = new Set<Promise<unknown>>()
    const isHeldBack = holdWatch(queue, type, insist, warn)
    let [started, pausedUntil, isHeld] = [0, 0, false]
    /** The last lease had jobs, so the next one probably has too. Aborting it would strand them until it expires. */
    let expectsJobs = false
    let signal: unknown

    function start(job: LeasedJob) {
      const run = perform(job, plan).then(({ word, error, isNoted }) => {
        running.delete(run)
        if (word === 'release' || word === 'wait') signal ??= error
        else counts[isNoted && word === 'complete' ? 'done' : 'failed']++
        // Otherwise every waiting job would spend an attempt on the same rate limit. With a limit key, it may be one
        // customer's, who must not stop the others.
        if (error && isRateLimit(error) && job.limitKey === undefined && !standIn()) {
          pausedUntil = clock() + Math.min(retryAfterOf(error) ?? 1000, pauseMax)
        }
      })
      running.add(run)
      started++
    }

    while (started < max && Math.max(clock(), pausedUntil) < ends && !stopping?.aborted) {
      if (pausedUntil > clock()) await sleep(pausedUntil - clock())
      if (stopping?.aborted) break
      const wasBusy = running.size > 0
      const isIdlePoll = stopping && !expectsJobs
      const wait = isIdlePoll ? 20_000 : isHeld ? Math.max(0, Math.min(1000, Math.ceil(ends - clock()))) : 0
      let jobs: LeasedJob[] = []
      try {
        ({ jobs } = await askQueue(queue, `/v1/queues/${segment(queue)}/lease`, {
          worker: workerName(), types: [type], max: Math.min(concurrency - running.size, max - started, 1000),
          lease: spanText(lease), wait: spanText(wait),
        }, { wait, signal: isIdlePoll ? stopping : undefined }))
        isHeld = !jobs.length && !stopping && await isHeldBack()
      } catch (error) {
        if (!stopping && !started || isNotImitated(error)) throw error
        if (isSignal(error)) signal = error
        if (!stopping || stopping.aborted) break
        if (!isPassing(error)) warn(`the worker for '${type}' gets no jobs: ${describe(error).message}`)
        await sleep(1000)
      }
      jobs.forEach(start)
      expectsJobs = jobs.length > 0
      // A handler that is still running may enqueue the next job.
      const isEmpty = !jobs.length && !stopping && !isHeld
      if (isEmpty && !wasBusy) break
      if (running.size && (isEmpty || running.size >= concurrency)) await Promise.race(running)
    }
    await Promise.all(running)
    if (signal && !stopping) throw signal
    return counts
  }

  async function answerPush(request: Request, handlers: Handlers, options: ReceiveOptions): Promise<Response> {
    const body = await request.text()
    const ownKeys = options.key ?? variable('TRIBE_SIGNING_KEY', true)
    const keys = [ownKeys, standIn()?.signingKey].filter(key => key).join(' ')
    if (!keys) warn('receive refuses all jobs: set TRIBE_SIGNING_KEY')
    if (!keys || !await isSigned(request.headers, body, keys)) return new Response('Wrong signature', { status: 401 })
    const job: LeasedJob = JSON.parse(body)
    if (job.type === 'tribe.test') return new Response('{}')
    const handler = findHandler(listHandlers('receive', handlers), job)
    if (!handler) return new Response(`No handler for '${job.type}' in the queue '${job.queue}'`, { status: 501 })
    const plan = { ...planOf(handler.run, { ...options, ...handler.options }), lease: pushLease, heartbeat: undefined }
    // A node ends its call when the job is cancelled or has timed out.
    const controller = new AbortController()
    const abort = (): void => controller.abort(request.signal.reason)
    if (request.signal?.aborted) abort()
    request.signal?.addEventListener('abort', abort)
    const ending = await attempt(job, plan, controller)
    const { word, report, error } = ending
    request.signal?.removeEventListener('abort', abort)
    if (isSignal(error)) throw error
    if (word === 'wait' || word === 'release') {
      // While the lease holds, any 2xx would complete the job.
      if (await tell(job, ending, plan)) return new Response('{}', { status: 202 })
      return new Response('The job has steps left, and could not be released', { status: 500 })
    }
    // A 500 would count against the queue's breaker, and its `Retry-After` cannot shorten the backoff.
    if (isRetry(error) && job.token && await tell(job, ending, plan)) return new Response('{}', { status: 202 })
    const { result, retry } = Object(report)
    const wait = retryAfterOf(error)
    return new Response(JSON.stringify(word === 'complete' ? result : report), {
      status: word === 'complete' ? 200 : retry === false ? 410 : 500,
      headers: wait ? { 'Retry-After': `${Math.ceil(wait / 1000)}` } : {},
    })
  }

  const runLeased: RunLeased = (job, handler, options) => perform(job, planOf(handler, options))

  /** Waits for all handlers, so that no job is left running when one of them throws. */
  async function processQueue(...given: WorkArguments): Promise<{ done: number; failed: number }> {
    const works = tasksOf('processQueue', given, 'max time').map(({ type, run, options }) => work(type, run, options))
    await Promise.allSettled(works)
    const counts = await Promise.all(works)
    const sumOf = (name: 'done' | 'failed'): number => counts.reduce((sum, each) => sum + each[name], 0)
    return { done: sumOf('done'), failed: sumOf('failed') }
  }

  function worker(...given: WorkArguments): { stop(): Promise<void> } {
    const isList = typeof given[0] !== 'string'
    const tasks = tasksOf('worker', given, isList ? 'outbox' : '')
    const relay = isList ? (given[1] as WorkerOptions | undefined)?.outbox?.relay() : undefined
    // One for each, since Node.js warns of a signal with more than ten listeners.
    const controllers = tasks.map(() => new AbortController())
    standIn()?.workers.push(...controllers)
    const ends = tasks.map(({ type, run, options }, index) => work(type, run, options, controllers[index]!.signal)
      .catch(error => warn(`the worker for '${type}' cannot start: ${describe(error).message}`)))

    return {
      async stop() {
        for (const controller of controllers) controller.abort()
        await Promise.all(ends)
        // The last jobs may have added rows.
        await relay?.stop()
      },
    }
  }

  return {
    runLeased, processQueue, worker,

    receive(handlers: Handlers, options: ReceiveOptions = {}) {
      checkOptions('receive', options, 'key timeout isFailure keepResult onError')
      listHandlers('receive', handlers)
      return (request: Request) => answerPush(request, handlers, options)
    },
  }
}

// ---- Events for browsers ----

const channelBytesMax = 128

/** Nodes check names too, but `fetch` would send '', '.' and '..' to another route. */
function checkChannel(name: string): void {
  if (isJobName(name) && utf8Of(name).length <= channelBytesMax && !/\*|^\.\.?$/.test(name)) return
  throw optionError(`'${shortened(name, 200)}' cannot name a channel: a name has 1 to ${channelBytesMax} bytes, `
    + `has no * or control character, and is not '.' or '..'`)
}

function channelPath(name: string): string {
  checkChannel(name)
  return `/v1/channels/${segment(name)}`
}

const shuffled = (urls: string[]): string[] =>
  urls.map(url => ({ url, rank: Math.random() })).sort((a, b) => a.rank - b.rank).map(({ url }) => url)

function channelsOver(connection: Connection): Pick<Tribe, 'publish' | 'grant' | 'revokeGrants'> {
  const { warn, browserUrls } = connection
  // All channels share one log, so they share their outages as the jobs of one queue do.
  const { askQueue } = jobRequestsOver(connection)
  const post = (path: string, question: Question = {}) =>
    askQueue('channels', path, undefined, { ...question, method: 'POST' })

  return {
    async publish(channel, data, options = {}) {
      checkOptions('publish', options, 'idempotencyKey')
      checkKeys('publish', [channel, options.idempotencyKey])
      reportLosses(data, warn, refuse)
      const { id } = await post(`${channelPath(channel)}/events`, {
        body: plainJSON(data) ?? 'null', headers: idempotencyHeader(options.idempotencyKey),
      })
      return { id }
    },

    async grant(channels, options = {}) {
      checkOptions('grant', options, 'ttl')
      if (!Array.isArray(channels)) throw optionError('grant takes a list of channels')
      checkKeys('grant', channels)
      channels.forEach(checkChannel)
      const ttl = options.ttl === undefined ? undefined : spanText(inMilliseconds(options.ttl, 'ttl'))

      const { grant, expiresAt } = await post('/v1/grants', { body: JSON.stringify({ channels, ttl }) })
      return { grant, expiresAt, urls: shuffled(browserUrls()) }
    },

    // It takes a name that was made from an object, so that grants for such a name can be ended.
    async revokeGrants(channel) {
      const { id } = await post(`${channelPath(channel)}/revoke`)
      return { id }
    },
  }
}

// ---- Circuit breakers ----

/** A verdict of the cluster counts this long; every report of a call brings a new one. */
const verdictTime = 5000
/** Nodes answer a report before they have weighed it. After a failure, "closed" therefore counts only this long. */
const doubtTime = 200
/** When no node answers, a process decides by its own calls, with the nodes' default settings. */
const ownRule = { calls: 20, window: 30_000, inARow: 5, openFor: 5000 }
/** Refusals that no node has seen are reported this often. */
const refusalsInterval = 1000

interface Permission {
  allow: boolean
  token?: string
  isProbe?: boolean
}

/** The breaker of one process. `time` gives milliseconds. */
function ownBreaker(time: () => number = clock) {
  let calls: { at: number; failed: boolean }[] = []
  let streak = { since: 0, count: 0 }
  let openUntil = 0

  return {
    acquire(): Permission {
      if (time() < openUntil) return { allow: false }
      // After a break one call goes first, and the others wait for how it ends.
      if (openUntil) openUntil = time() + ownRule.openFor
      return { allow: true, isProbe: openUntil > 0 }
    },

    note(failed: boolean) {
      const now = time()
      if (!failed && openUntil) {
        openUntil = 0
        calls = []
      }
      streak = { since: streak.count ? streak.since : now, count: failed ? streak.count + 1 : 0 }
      calls = [...calls, { at: now, failed }].slice(-ownRule.calls).filter(call => now - call.at < ownRule.window)
      const isFrequent = calls.length === ownRule.calls && calls.filter(call => call.failed).length * 2 >= calls.length
      const isLasting = streak.count >= ownRule.inARow && now - streak.since > ownRule.window
      if (isFrequent || isLasting) openUntil = now + ownRule.openFor
    },
  }
}

/**
 * The probes that this process has under way. A probe that makes a guarded call itself can only succeed if that call
 * passes too. Not every runtime can tell which calls are inside a probe, so once a probe has ended in a refusal, all
 * calls pass while another one runs.
 */
function ownProbes() {
  const running = new Set<{ until: number }>()
  let areNested = false

  return {
    letCallsPass: () => areNested && [...running].some(probe => clock() < probe.until),

    /** Returns the function that ends it. A probe that hangs lets nothing pass after `milliseconds`. */
    begin(milliseconds: number) {
      const probe = { until: clock() + milliseconds }
      running.add(probe)
      return (wasRefused: boolean) => {
        running.delete(probe)
        areNested ||= wasRefused
      }
    },

    reset() {
      running.clear()
      areNested = false
    },
  }
}

/** Returns a function that counts a call which this process has refused by itself. */
function refusalCounter(path: string, { tryToAsk, batched, onReset }: Connection): () => void {
  let count = 0
  let queuedAt = 0
  onReset(() => { count = 0 })

  const queueReport = batched(refusalsInterval, async () => {
    if (!count) return
    const headers = { 'X-Tribe-Refused': `${count}` }
    count = 0
    // The answer is discarded. As a verdict it would change when this process next asks for permission.
    await tryToAsk('POST', `${path}/report`, { body: '{"reports":[]}', headers })
  })

  return () => {
    count++
    // One report carries the whole count, unless the platform has dropped its timer.
    if (count > 1 && clock() < queuedAt + refusalsInterval) return
    queuedAt = clock()
    queueReport({})
  }
}

/** `callForEffect` is for calls that change something, so its `throwIfTried` is on by default. */
type Guard = Record<'call' | 'callForEffect', Breaker['call']>

function makeBreaker(name: string, connection: Connection, track: Tracker, hidden: HiddenWork): Guard {
  const { tryToAsk, batched, inBackground, warn, warnOfError } = connection
  const path = `/v1/breakers/${segment(name)}`
  let own = ownBreaker()
  const probes = ownProbes()
  const countRefusal = refusalCounter(path, connection)
  let verdict = { state: '', heardAt: 0, deniedUntil: 0 }
  /** Milliseconds; undefined: the node takes no reports of running calls. */
  let slowAfter: number | undefined
  let failedAt = 0
  connection.onReset(() => {
    own = ownBreaker()
    probes.reset()
    verdict = { state: '', heardAt: 0, deniedUntil: 0 }
    slowAfter = undefined
    failedAt = 0
  })

  function hear(answer: Answer | undefined): Permission | undefined {
    if (answer?.status !== 200 || !answer.headers.get('Content-Type')?.includes('json')) return undefined
    const said = JSON.parse(answer.text)
    const { state, retryAfter = '5s' } = said
    const heardAt = clock()
    const isOpen = state === 'open' || state === 'forced_open' || said.allow === false
    verdict = { state, heardAt, deniedUntil: isOpen ? heardAt + inMilliseconds(retryAfter, 'retryAfter') : 0 }
    slowAfter = said.slowAfter && inMilliseconds(said.slowAfter, 'slowAfter')
    if (state === 'closed') probes.reset()
    return { ...said, isProbe: state === 'half_open' }
  }

  const send = batched(200, async reports => {
    hear(await tryToAsk('POST', `${path}/report`, { body: `{"reports":${reports}}` }))
  })

  /** Gives back a probe that came too late. Unreported, it would count as failed. */
  const onGivenUp = (late: Promise<Answer | undefined>) => inBackground(late.then(async answer => {
    const { state, token } = JSON.parse(answer?.status === 200 ? answer.text : '{}')
    if (state !== 'half_open' || !token) return
    const body = JSON.stringify({ reports: [{ token, outcome: 'ignored', duration: spanText(0) }] })
    await tryToAsk('POST', `${path}/report`, { body, insist: true })
  }))

  /** A node counts only the refusals that it gives itself. */
  function decideLocally(permission: Permission): Permission {
    if (!permission.allow) countRefusal()
    return permission
  }

  /**
   * Next.js ends a build's workers without waiting for their reports, and an unreported probe counts as failed. So a
   * build takes none: an empty report only reads the state.
   */
  async function askDuringBuild(): Promise<Permission> {
    const isHeard = hear(await tryToAsk('POST', `${path}/report`, { body: '{"reports":[]}' }))
    return isHeard ? { allow: !verdict.deniedUntil } : own.acquire()
  }

  /** Asks a node only if there is no recent verdict, or if the breaker is about to let single calls through. */
  async function askPermission(): Promise<Permission> {
    if (isBuilding()) return askDuringBuild()
    const now = clock()
    // A test may open a breaker or move the clock between any two calls.
    const age = connection.standIn() ? Infinity : now - verdict.heardAt
    const isDenied = age < verdictTime && now < verdict.deniedUntil
    if (probes.letCallsPass() && (!isDenied || verdict.state === 'half_open')) return { allow: true }
    if (isDenied) return decideLocally({ allow: false })
    const isTrusted = age < (verdict.heardAt < failedAt + 1000 ? doubtTime : verdictTime)
    if (isTrusted && ['closed', 'disabled', 'observe'].includes(verdict.state)) return { allow: true }
    return hear(await tryToAsk('POST', `${path}/acquire`, { onGivenUp })) ?? decideLocally(own.acquire())
  }

  /** Reports one call: once it is slow, and when it ends. */
  function watch({ token, isProbe }: Permission) {
    const began = performance.now()
    const endProbe = isProbe ? probes.begin(slowAfter || ownRule.openFor) : undefined
    let wasRunning = false

    function report(outcome: string, details?: object) {
      if (outcome === 'failure' || outcome === 'running') failedAt = clock()
      const duration = spanText(Math.min(performance.now() - began, 86_400_000))
      const origin = token ? { token } : { local: true }
      send({ outcome, duration, ...details, ...origin, ...wasRunning && { wasRunning } })
    }

    function reportSlow() {
      report('running')
      wasRunning = true
    }
    const timer = slowAfter ? after(slowAfter, reportSlow) : undefined

    // `ownError`: the application is or may be to blame. That opens no breaker, so it is reported as an error.
    // `isDenied`: the call has returned a 401 or 403, which must not end an alert.
    return (failure: Failure | undefined, ownError: unknown, isDenied = false) => {
      stopTimer(timer)
      const wasRefused = isBreakerOpen(failure?.error)
      endProbe?.(wasRefused)
      if (wasRefused || isSignal(failure?.error) || isRetry(failure?.error)) {
        if (isProbe || wasRunning) report('ignored')
        return
      }
      track.operation(name, !failure && !isDenied, performance.now() - began)
      if (ownError) hidden.maybeReportError(name, ownError)
      if (!failure) {
        own.note(false)
        return report('success')
      }
      const { outcome, status } = outcomeOf(failure)
      if (outcome === 'failure' || status) own.note(!(failure.isMistake ?? isCallerError(failure.error)))
      const retryAfter = retryAfterOf(failure.error)
      report(outcome, { class: describe(failure.error).name, status, retryAfter: retryAfter && spanText(retryAfter) })
    }
  }

  /** A rule that throws must neither replace the call's error nor keep it from being reported. */
  function classify(error: unknown, options?: CallOptions): boolean | undefined {
    try {
      return options?.isCallerError?.(error)
    } catch (fault) {
      warn(`isCallerError threw: ${describe(fault).message}`, 'isCallerError')
      return undefined
    }
  }

  /** A 401 is reported even if the caller sees it. */
  const isReported = (error: unknown, isHidden: boolean): boolean =>
    isHidden && blameOf(error) === 'application' || statusOf(error) === 401

  /** Without a fallback, the caller may rely on failures being thrown. One missing row is not worth a warning. */
  function warnOfReturned(error: Error): void {
    if (!['service', 'application'].includes(blameOf(error))) return
    const subject = `a call through the breaker '${name}' returned a failure`
    warn(`${subject} (${error.name}: ${error.message}); a job completes unless the caller checks, returns or throws it`,
      subject)
  }

  /** Without a node's verdict, the refusal is that of this process's own breaker. */
  function refusal(): TribeError {
    const left = verdict.deniedUntil - clock()
    // A test's clock is not the real one.
    const retryAfter = spanText(left > 0 && !connection.standIn() ? left : ownRule.openFor)
    const error = new TribeError(`The circuit breaker '${name}' is open`, 503, 'breaker_open')
    return Object.assign(error, { breaker: name, retryAfter })
  }

  async function guard(
    hasEffect: boolean, work: (signal?: AbortSignal) => unknown, fallback?: unknown, options?: CallOptions,
  ): Promise<unknown> {
    checkOptions('a breaker', options ?? {}, 'timeout throwCallerErrors throwIfTried isCallerError isFailure')
    const timeout = inMilliseconds(options?.timeout ?? Infinity, 'timeout')
    const throwsIfTried = options?.throwIfTried ?? hasEffect
    // It counts while it waits for permission, since another call's refusal may end the run meanwhile.
    const uncount = countGuardedCall()
    const permission = await askPermission()
    if (!permission.allow) {
      uncount()
      // A job that went on with the fallback would complete without its effect.
      if (fallback !== undefined && !(throwsIfTried && mayBeInJob())) return fallback
      throw refusal()
    }
    const finish = watch(permission)
    try {
      const controller = new AbortController()
      // Without options no argument: the function may have an optional parameter of its own.
      const result = await limited(timeout, controller, () => options ? work(controller.signal) : work())
      const error = returnedError(result, options?.isFailure)
      const rejection = error ?? deniedResponse(result)
      const isOwn = isReported(rejection, error !== undefined) && !classify(rejection, options)
      const failure = error && { error, ...options?.isFailure && { isMistake: false } }
      finish(failure, isOwn ? rejection : undefined, rejection !== undefined)
      if (error && fallback === undefined && !options?.isFailure) warnOfReturned(error)
      return result
    } catch (error) {
      const isMistake = classify(error, options)
      const isThrown = fallback === undefined || isSignal(error) || isRetry(error) || throwsIfTried
        || options?.throwCallerErrors && (isMistake ?? isCallerError(error))
      // A schema mismatch that reaches the caller is usually a bad form. Behind a fallback, it may be an outage.
      const needsReport = isReported(error, !isThrown) || !isThrown && isSchemaMismatch(error)
      finish({ error, isMistake }, needsReport && !isMistake ? error : undefined)

      if (isThrown) throw error
      warnOfError(`the breaker '${name}' gave its fallback`, error)
      return fallback
    }
  }

  return { call: guard.bind(undefined, false), callForEffect: guard.bind(undefined, true) } as Guard
}

function breakersOver(connection: Connection, track: Tracker, hidden: HiddenWork) {
  const breakers = new Map<string, Guard>()

  function breaker(name: string): Guard {
    const known = breakers.get(name) ?? makeBreaker(name, connection, track, hidden)
    breakers.set(name, known)
    return known
  }

  return {
    breaker,
    safeStripeCall: breaker('stripe').callForEffect,
    safeEmailCall: breaker('email').callForEffect,
    safeDatabaseCall: breaker('database').call,
  }
}

// ---- Broken request bodies ----
//
// A visitor's broken body throws the same errors as another service's broken answer or a bug, and each runtime words
// them differently. So the request's own methods are wrapped, and an error is judged by where it came from.

/** `parseBody` is Hono's. Readers that parse nothing still fail when an upload breaks off. */
const bodyReaders = ['json', 'formData', 'parseBody', 'text', 'arrayBuffer', 'blob', 'bytes']

const bodyErrors = new WeakSet<object>()

/** Whether a watched request threw this error because of what the visitor sent. */
const isBrokenBody = (error: unknown): boolean => bodyErrors.has(Object(error))

/** Takes a `Request`, or Hono's wrapper around one. */
function watchBody(request: any): void {
  // Next.js ends the prerender of a GET whose readers are touched.
  if (!['POST', 'PUT', 'PATCH', 'DELETE'].includes(request?.method)) return
  for (const name of bodyReaders) watchReader(request, name)
  watchClones(request)
}

function watchReader(request: any, name: string): void {
  const read = request[name]
  if (typeof read !== 'function') return

  Reflect.set(request, name, async (...all: unknown[]) => {
    const raw = request.raw ?? request
    const wasUnread = raw.bodyUsed === false
    try {
      return await read.apply(request, all)
    } catch (error: any) {
      // A body that the handler has already read or locked is its own bug. Hono can parse its copy of one as JSON.
      const wasLocked = !raw.bodyUsed && raw.body?.locked
      if (wasUnread && !wasLocked || error?.name === 'SyntaxError') bodyErrors.add(Object(error))
      throw error
    }
  })
}

function watchClones(request: any): void {
  // Next.js passes a proxy whose `clone` calls that of its target, so wrapping `request.clone` would recurse forever.
  const clone = Object.getPrototypeOf(request)?.clone
  if (typeof clone !== 'function' || Object.getOwnPropertyDescriptor(request, 'clone')) return

  Reflect.set(request, 'clone', function (this: unknown) {
    const copy = clone.call(this)
    watchBody(copy)
    return copy
  })
}

// ---- Metrics ----

/** A node's limits for the application's own metrics. */
const labelsMax = 10
const labelName = /^(?!__|metric$)[a-zA-Z_]\w{0,63}$/
const figureMax = 1e15
/** A visitor who leaves without an answer after this many milliseconds has met a handler that hangs. */
const hangTime = 5000
/** Visitors can make up other methods, and each would be counted by itself. */
const requestMethods = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS']

/** The request of Node.js. `complete`: its whole body has arrived. */
interface Incoming {
  method?: string
  complete?: boolean
  aborted?: boolean
}

/** The response of Node.js, through which a handler of Express or Fastify answers. */
interface Outgoing {
  statusCode: number
  headersSent?: boolean
  closed?: boolean
  once(event: 'close', listener: () => void): unknown
}

interface WatchedRequest {
  route: string
  isErrorReported: boolean
  /** The latest error that a handler gave to `next`, or threw as its answer. */
  passedError?: unknown
  /** Set once the response has closed. */
  status?: number
}

/** Hono passes one object for both request and response. `error`: what a handler behind a middleware has thrown. */
interface HonoContext {
  req: { raw: unknown }
  res: unknown
  error?: unknown
}

/** 499 is nginx's status for a visitor who has left. */
const abandonedStatus = (milliseconds: number) => milliseconds >= hangTime ? 504 : 499

/** The status to count for a closed response. */
function finalStatus(incoming: Incoming, outgoing: Outgoing, hasError: boolean, milliseconds: number): number {
  // A response that was never sent still has the status 200.
  const isUnsent = outgoing.headersSent === false
  // An error handler may have answered a broken upload, but nobody got that answer.
  if (incoming.complete === false && (isUnsent || incoming.aborted)) return 499
  if (hasError && !outgoing.headersSent) return 500
  if (isUnsent) return abandonedStatus(milliseconds)
  return outgoing.statusCode
}

const outgoingOf = (argument: any): Outgoing | undefined =>
  [argument, argument?.raw].find(each => typeof each?.statusCode === 'number' && typeof each.once === 'function')

const honoContextOf = (argument: any): HonoContext | undefined => argument?.req?.raw ? argument : undefined

/** A 4xx that a handler throws as its answer. One from another service comes with that one's headers or response. */
const isThrownAnswer = (error: any): boolean => (statusOf(error) ?? 500) < 500 && !error.headers && !error.response

/** A server action returns data, whose `status` may be that of an order. */
const returnedStatus = (result: any): number =>
  typeof result?.status === 'number' && result.status >= 100 ? result.status : 200

/** Undefined: the end of a prerender, which is no request. */
function thrownStatus(error: any, milliseconds: number): number | undefined {
  // Next.js also answers by throwing: NEXT_REDIRECT;push;/pay;307; and NEXT_HTTP_ERROR_FALLBACK;404.
  const [, kind, status] = /^NEXT_(REDIRECT|NOT_FOUND|HTTP)[^]*?(?:;(\d{3});?)?$/.exec(error?.digest) ?? []
  if (kind) return Number(status ?? (kind === 'REDIRECT' ? 307 : 404))
  if (isSignal(error)) return undefined
  if (hasVisitorLeft(error)) return abandonedStatus(milliseconds)
  if (isBrokenBody(error)) return 400
  // Hono answers by throwing an `HTTPException`.
  return typeof error?.getResponse === 'function' ? statusOf(error) ?? 500 : 500
}

function metricsOver({ tryToAsk, batched, inBackground, warn }: Connection) {
  const report = batched(1000, events =>
    tryToAsk('POST', '/v1/metrics/events', { body: `{"events":${events}}`, patience: 1000 }))

  // A node refuses a batch as a whole, so no event may have what it would refuse.
  const name = (text: unknown) => shortened(text, 80) || 'unknown'
  const duration = (milliseconds: number) => Math.min(Math.max(Number(milliseconds), 0), 86_400_000) / 1000 || 0
  const statusCode = (status: number) => status >= 100 && status < 600 ? Math.floor(Number(status)) : 500

  /** Leaves out, with a warning, a value or a label that a node would refuse. */
  function reportOwn(kind: 'counter' | 'gauge' | 'timing', metric: string, value: number, labels?: Labels): void {
    const subject = `the ${kind} '${name(metric)}'`
    if (!(Math.abs(value) <= figureMax) || kind === 'counter' && value < 0) {
      return warn(`${subject} ignores the value ${value}`, `${subject} value`)
    }
    const given = Object.entries(labels ?? {}).filter(([, text]) => text !== undefined)
    const valid = given.filter(([label]) => labelName.test(label)).slice(0, labelsMax)
    for (const [label] of given.filter(each => !valid.includes(each))) {
      warn(`${subject} ignores the label '${label}': it takes ${labelsMax} names of letters, digits and _, except 'metric'`)
    }
    report({ kind, name: name(metric), value, labels: Object.fromEntries(valid.map(([label, text]) => [label, name(text)])) })
  }

  const track: Tracker = {
    request: (route, status, milliseconds, method) => report({
      kind: 'request', route: name(route), status: statusCode(status), duration: duration(milliseconds),
      method: requestMethods.find(each => each === String(method).toUpperCase()),
    }),
    query: milliseconds => report({ kind: 'query', duration: duration(milliseconds) }),
    user: id => report({ kind: 'user', id: name(id) }),
    error(error, route) {
      if (isSignal(error)) return
      const { name: kind, message } = describe(error, 500)
      report({ kind: 'error', class: name(kind), message, ...route && { route: name(route) } })
    },
    operation: (service, ok, milliseconds) => report({
      kind: 'operation', name: name(service), outcome: ok ? 'success' : 'failure', duration: duration(milliseconds),
    }),
    count: (metric, by = 1, labels) => reportOwn('counter', metric, Number(by), labels),
    gauge: (metric, value, labels) => reportOwn('gauge', metric, Number(value), labels),
    timing: (metric, milliseconds, labels) => reportOwn('timing', metric, duration(milliseconds), labels),
  }

  /** Responses that will be counted. A request may pass through several wrapped handlers, and the last names it. */
  const watched = new WeakMap<Outgoing, WatchedRequest>()

  function reportOnce(request: WatchedRequest, error: unknown, route: string): void {
    if (!request.isErrorReported) track.error(error, route)
    request.isErrorReported = true
  }

  /** Applications also pass a 404 to `next`, so only the final status tells whether an error is a failure. */
  function maybeReportPassed(request: WatchedRequest): void {
    if (request.passedError && (request.status ?? 0) >= 500) reportOnce(request, request.passedError, request.route)
  }

  function watch(incoming: Incoming, outgoing: Outgoing, route: string): WatchedRequest {
    const began = performance.now()
    const request: WatchedRequest = { route, isErrorReported: false }
    watched.set(outgoing, request)

    const closed = new Promise<void>(resolve => outgoing.closed ? resolve() : outgoing.once('close', resolve))
    inBackground(closed.then(() => {
      const took = performance.now() - began
      request.status = finalStatus(incoming, outgoing, request.isErrorReported || Boolean(request.passedError), took)
      maybeReportPassed(request)
      track.request(request.route, request.status, took, incoming.method)
    }))
    return request
  }

  /** Wraps the `next` of Express, which takes an error or one of two words for routing. */
  const watchNext = (request: WatchedRequest, next: Function) => (...all: unknown[]): unknown => {
    const [error] = all
    if (error && error !== 'route' && error !== 'router' && !isSignal(error)) {
      request.passedError = error
      maybeReportPassed(request)
    }
    return next(...all)
  }

  /**
   * Such a handler may answer after it has returned, or leave the answer to an error handler. A plain one must stay
   * plain: Express 4 does not catch a rejected promise, and Fastify answers as soon as a promise resolves.
   */
  function countAtClose(all: any[], outgoing: Outgoing, route: string, run: (all: unknown[]) => unknown): unknown {
    const request = watched.get(outgoing) ?? watch(Object(all[0]?.raw ?? all[0]), outgoing, route)
    request.route = route

    function rethrow(error: unknown): never {
      if (isThrownAnswer(error) && !request.status) request.passedError = error
      else if (!isSignal(error)) reportOnce(request, error, route)
      throw error
    }

    try {
      const result = run(all.map((each, index) => index === 2 && typeof each === 'function' ? watchNext(request, each) : each))
      // Fastify's reply has a `then` too, and must be returned as it is.
      return result instanceof Promise ? result.catch(rethrow) : result
    } catch (error) {
      return rethrow(error)
    }
  }

  /** For a handler that takes a Request and returns a Response. */
  async function countAtReturn([request, context]: unknown[], route: string | undefined, run: () => unknown) {
    const began = performance.now()
    const hono = honoContextOf(request)
    for (const each of hono ? [hono.req, hono.req.raw] : [request]) watchBody(each)

    function count(status: number, failure?: { error: unknown }) {
      const took = performance.now() - began
      const send = (params: unknown) => {
        const pattern = route ?? routeOf(String(Object(hono?.req ?? request).url), Object(params))
        if (failure && status >= 500 && !hasVisitorLeft(failure.error)) track.error(failure.error, pattern)
        track.request(pattern, status, took, Object(hono?.req ?? request).method)
      }
      // From Next.js 15 they are a promise, which a prerender never settles.
      const params = route === undefined && Object(context).params
      inBackground((async () => send(params?.then ? await within(100, params, () => ({})) : params))())
    }

    try {
      const response = await run()
      // A middleware of Hono returns nothing, or the context that it gets from `next`.
      const answer = hono && (!response || response === hono) ? hono.res : response
      count(isBrokenBody(hono?.error) ? 400 : returnedStatus(answer), hono?.error ? { error: hono.error } : undefined)
      return response
    } catch (error) {
      const status = thrownStatus(error, performance.now() - began)
      if (status) count(status, { error })
      throw error
    }
  }

  function withMetrics(handler: (...all: unknown[]) => unknown, route?: string) {
    return function (this: unknown, ...all: unknown[]) {
      const run = (given = all) => handler.apply(this, given)
      const outgoing = outgoingOf(all[1])
      if (!outgoing) return countAtReturn(all, route, run)

      // Express cuts the path of a router off `url`.
      const { originalUrl, url } = Object(all[0])
      return countAtClose(all, outgoing, route ?? routeOf(String(originalUrl ?? url), {}), run)
    }
  }

  return { track, withMetrics: withMetrics as Tribe['withMetrics'] }
}

/** Numbers, UUIDs, and long runs of letters with digits, such as a cuid, a ULID or Stripe's `cus_…`. */
const idLike = /^(\d+|[\da-f]{8}-[\da-f-]{27}|[\da-f]{24,}|(?=.*\d)([a-z\d]{20,}|[a-z]+_[a-z\d]{14,}))$/i

/** The path of a request, with a name for each part that differs from one to the next. */
function routeOf(url: string, params: Record<string, unknown>): string {
  const parts = url.replace(/^\w+:\/\/[^/]+|[?#].*/g, '').split('/')
  // From the right, as a value may equal a fixed part before it.
  let end = parts.length
  for (const [name, value] of Object.entries(params).reverse()) {
    const values = [value].flat().map(each => unescaped(String(each)))
    let place = values.length ? end - values.length : -1
    while (place >= 0 && values.some((each, index) => unescaped(parts[place + index]!) !== each)) place--
    if (place < 0) continue
    parts.splice(place, values.length, `:${name}${Array.isArray(value) ? '*' : ''}`)
    end = place
  }
  return parts.map(part => idLike.test(part) ? ':id' : part).join('/') || '/'
}

function unescaped(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

// ---- Health and admin routes on the application's domain ----

const adminRoutes: Record<string, string[]> = {
  '/api/health': ['GET', 'HEAD'],
  '/api/admin/metrics': ['GET', 'HEAD'],
  '/api/admin/circuit-breakers': ['GET', 'HEAD', 'POST'],
}

const respond = (status: number, content: string | object) => new Response(
  typeof content === 'string' ? content : JSON.stringify(content),
  { status, headers: { 'Content-Type': 'application/json', 'Cache-Control': 'no-store' } })

const adminOver = ({ ask, warn }: Connection): Tribe['adminHandler'] => isAdmin => async request => {
  const { pathname, searchParams } = new URL(request.url)
  const path = Object.keys(adminRoutes).find(route => pathname.replace(/\/$/, '').endsWith(route))
  if (!path) return respond(404, { error: 'Not found' })
  if (!adminRoutes[path]!.includes(request.method)) return respond(405, { error: 'Method not allowed' })
  // Only `true`: a check that returns a session or an error response by mistake lets nobody in.
  const isAllowed = await isAdmin(request) === true
  if (!isAllowed && path !== '/api/health') return respond(403, { error: 'For administrators only' })
  const isChange = request.method === 'POST'
  // A form on another site cannot send this type, so it cannot use the administrator's cookie.
  if (isChange && !request.headers.get('Content-Type')?.startsWith('application/json')) {
    return respond(415, { error: 'Send Content-Type: application/json' })
  }
  try {
    // The framework may add parameters of its own, so only this one is passed on.
    const create = isChange ? searchParams.get('create') : null
    const query = create === null ? '' : `?create=${encodeURIComponent(create || 'true')}`
    const answer = await ask(isChange ? 'POST' : 'GET', path + query, {
      patience: 3000, insist: true, ...isChange && { body: await request.text() },
    })
    if ([401, 403].includes(answer.status)) throw problemOf(answer)
    if (isAllowed) return respond(answer.status, answer.text)
    const { status, score } = JSON.parse(answer.text)
    return respond(answer.status, { status: score === undefined ? 'unknown' : status, score })
  } catch (error) {
    if (isSignal(error) || isNotImitated(error)) throw error
    const { message } = describe(error)
    warn(`${path} cannot be served: ${message}`, path)
    return respond(503, { status: 'unknown', ...isAllowed && { error: message } })
  }
}

// ---- The cache of the imitated node (docs/cache.md) ----

/** A node's limits. */
const valueTagsMax = 32
const tagBytesMax = 256
const ttlMax = inMilliseconds('36500d', 'ttl')
/** A node would evict values at some point, which the imitation does not. */
const imitatedValuesMax = 100_000

/** `freshUntil <= keptUntil` */
interface CachedValue {
  text: string
  tags: string[]
  freshUntil: number
  keptUntil: number
}

interface LoadLease {
  token: string
  until: number
  /** Since the load began. A value with one of these tags is out of date before it is stored. */
  invalidatedTags: Set<string>
}

function spanIn({ query }: Asked, name: string, otherwise: number): number {
  return query.has(name) ? inMilliseconds(query.get(name) as '1s', name) : otherwise
}

function checkKey(key: string): void {
  if (!key || utf8Of(key).length > keyBytesMax) {
    throw new Refusal(400, 'invalid_key', `A key must be 1 to ${keyBytesMax} bytes long.`)
  }
}

function checkTags(tags: string[]): void {
  if (tags.length > valueTagsMax || tags.some(tag => !tag || utf8Of(tag).length > tagBytesMax)) {
    throw new Refusal(422, 'invalid_parameter', `A value takes ${valueTagsMax} tags of 1 to ${tagBytesMax} bytes.`)
  }
}

function imitatedCache({ now, waitFor }: TestClock): Routes {
  const values = new Map<string, CachedValue>()
  const leases = new Map<string, LoadLease>()

  function fresh(key: string): CachedValue | undefined {
    const value = values.get(key)
    return value && now() < value.freshUntil ? value : undefined
  }

  function leaseOf(key: string): LoadLease | undefined {
    const lease = leases.get(key)
    return lease && now() < lease.until ? lease : undefined
  }

  const found = (value: CachedValue | undefined, headers: Record<string, string> = {}): Answer =>
    ({ ...answerWith(value ? 200 : 404, {}, headers), text: value?.text ?? '' })

  /** Undefined: another caller is loading, and there is no stale value to give meanwhile. */
  function readOrLease(key: string, leaseTime: number): Answer | undefined {
    const value = values.get(key)
    if (fresh(key)) return found(value)
    const stale = value && now() < value.keptUntil ? value : undefined
    if (leaseOf(key)) return stale && found(stale)
    const token = randomName()
    leases.set(key, { token, until: now() + leaseTime, invalidatedTags: new Set() })
    return found(stale, { [leaseField]: token })
  }

  function drop(key: string): void {
    values.delete(key)
    leases.delete(key)
  }

  return {
    async 'GET /v1/cache/*'(asked, key) {
      checkKey(key)
      if (!asked.query.has('refresh')) return found(fresh(key))
      return await waitFor(() => readOrLease(key, spanIn(asked, 'refresh', 0)), spanIn(asked, 'wait', 0)) ?? found(undefined)
    },

    'POST /v1/cache/batch': ({ body }) => answerWith(200, {
      results: JSON.parse(body).operations.map(({ key }: { key: string }) => {
        const value = fresh(key)
        if (!value) return { status: 404 }
        const ttl = value.freshUntil < Infinity ? spanText(value.freshUntil - now()) : null
        return { status: 200, value: base64Of(utf8Of(value.text)), ttl }
      }),
    }),

    'PUT /v1/cache/*'(asked, key) {
      checkKey(key)
      const tags = asked.query.getAll('tags')
      checkTags(tags)
      if (spanIn(asked, 'ttl', 0) > ttlMax) throw new Refusal(422, 'invalid_parameter', 'ttl may be up to 36,500 days.')
      const [token, lease] = [asked.headers[leaseField], leaseOf(key)]
      if (token && token !== lease?.token) throw new Refusal(409, 'refresh_stale', 'The lease has ended.')
      leases.delete(key)
      if (token && tags.some(tag => lease?.invalidatedTags.has(tag))) {
        throw new Refusal(409, 'refresh_stale', 'A tag was invalidated during the load.')
      }
      if (values.size >= imitatedValuesMax && !values.has(key)) throw notImitated(`more than ${imitatedValuesMax} values`)
      const freshUntil = now() + spanIn(asked, 'ttl', Infinity)
      values.set(key, { text: asked.body, tags, freshUntil, keptUntil: freshUntil + spanIn(asked, 'stale', 0) })
      return answerWith(201)
    },

    'DELETE /v1/cache/*/refresh'({ headers }, key) {
      if (leaseOf(key)?.token === headers[leaseField]) leases.delete(key)
      return answerWith(204)
    },

    'DELETE /v1/cache/*'(_, key) {
      checkKey(key)
      drop(key)
      return answerWith(204)
    },

    'DELETE /v1/cache'({ query }) {
      const [tag, prefix] = [query.get('tag'), query.get('prefix')]
      if (tag !== null && prefix === null) {
        checkTags([tag])
        for (const [key, value] of values) if (value.tags.includes(tag)) values.delete(key)
        for (const lease of leases.values()) lease.invalidatedTags.add(tag)
      } else if (prefix && tag === null) {
        for (const key of [...values.keys(), ...leases.keys()]) if (key.startsWith(prefix)) drop(key)
      } else {
        throw new Refusal(422, 'invalid_parameter', 'Give either a tag or a prefix that is not empty.')
      }
      return answerWith(200, { pending: [] })
    },
  }
}

// ---- The options of a job, as the imitated node checks and reads them (docs/jobs.md) ----

type Debounce = NonNullable<EnqueueOptions['debounce']>

/** The body of an enqueue. */
interface NewJob extends Pick<EnqueueOptions, 'queue' | 'delay' | 'priority' | 'maxAttempts' | 'backoff' | 'tags' | 'limit'> {
  type: string
  payload?: unknown
  runAt?: string
  unique?: { key: string; until: 'finished' | 'started' | 'window'; window?: TimeSpan }
  debounce?: Debounce
  replace?: string
  sequence?: NonNullable<EnqueueOptions['sequence']>
  expiresIn?: TimeSpan
  startBy?: string
  timeout?: TimeSpan
  onComplete?: NewJob
  onDead?: NewJob
}

/** A node's defaults and limits. */
const jobDefaults = { queue: 'default', priority: 5, maxAttempts: 20, base: 15_000, max: 3_600_000 }
const payloadBytesMax = 1 << 20
/** For the payload of a schedule, and for those of a job's follow-ups together. */
const planBytesMax = 64 << 10
/** For the request of a `step.spawn`. */
const spawnBytesMax = 5 << 20
const sequenceKeyBytesMax = 256
const jobTagsMax = 10
const delaySpanMax = '3650d'
const delayMax = inMilliseconds(delaySpanMax, 'delay')

/** Throws a `Refusal` for a member that is not valid. */
type Rule = (value: any, pointer: string) => void

/** Characters of a wrong value that a refusal shows. */
const excerptMax = 60

/** `expected` completes the refusal's "expected …". */
const expecting = (expected: string, isValid: (value: any) => unknown): Rule => (value, pointer) => {
  if (isValid(value)) return
  const text = JSON.stringify(value) ?? 'nothing'
  const excerpt = text.length > excerptMax ? `${shortened(text, excerptMax)}…` : text
  throw new Refusal(422, 'invalid_body', `${pointer} expected ${expected}, got ${excerpt}`)
}

const allOf = (...rules: Rule[]): Rule => (value, pointer) => rules.forEach(rule => rule(value, pointer))

const spanBetween = (least: TimeSpan, most: TimeSpan): Rule =>
  expecting(`a duration from ${least} to ${most}`, span => /^\d+(\.\d+)?(ms|s|m|h|d)?$/.test(String(span))
    && inMilliseconds(span, 'span') >= inMilliseconds(least, 'least')
    && inMilliseconds(span, 'span') <= inMilliseconds(most, 'most'))

const textUpTo = (bytes: number): Rule => expecting(`text of 1 to ${bytes} bytes without control characters`,
  text => isJobName(text) && utf8Of(text).length <= bytes)
const nameRule = textUpTo(nameBytesMax)
const eachName: Rule = (names: unknown[], pointer) =>
  names.forEach((name, index) => nameRule(name, `${pointer}/${index}`))
const tagsUpTo = (most: number): Rule =>
  allOf(expecting(`a list of up to ${most} tags`, tags => Array.isArray(tags) && tags.length <= most), eachName)
const queueRule = allOf(nameRule, expecting('a name other than . and ..', name => name !== '.' && name !== '..'))
const integerIn = (least: number, most: number): Rule =>
  expecting(`${least} to ${most}`, value => Number.isInteger(value) && value >= least && value <= most)
const oneOf = (...words: string[]): Rule =>
  expecting(`one of ${words.map(word => `"${word}"`).join(', ')}`, word => words.includes(word))
const timeBefore = (latest: () => number, words: string): Rule =>
  expecting(`a time within ${delaySpanMax} ${words}`, time => timeOf(time) >= 0 && timeOf(time) <= latest())
const notIn = (place: string): Rule => expecting(`no such option in ${place}`, () => false)

const objectOf = (rules: Record<string, Rule>, ...required: string[]): Rule => (object, pointer) => {
  expecting('an object', value => typeof value === 'object')(object, pointer)
  for (const name of [...required, ...Object.keys(object)]) {
    const [value, place] = [object[name], `${pointer}/${name}`]
    if (!Object.keys(rules).includes(name)) throw new Refusal(422, 'invalid_body', `${place} is an unknown field`)
    if (value != null) rules[name]!(value, place)
    else if (required.includes(name)) throw new Refusal(422, 'invalid_body', `${place} is missing`)
  }
}

const rateCountMax = 1_000_000_000
const limitNumberRules = {
  concurrency: integerIn(1, 10_000),
  rate: objectOf({ count: integerIn(1, rateCountMax), per: spanBetween('1ms', '30d') }, 'count', 'per'),
}
const booleanRule = expecting('true or false', value => typeof value === 'boolean')

const limitRule = allOf(
  objectOf({ key: nameRule, ...limitNumberRules, cost: integerIn(0, rateCountMax) }, 'key'),
  expecting('concurrency, rate or both', limit => limit.concurrency || limit.rate),
  expecting("a cost of at most the rate's count", limit => !(limit.cost > limit.rate?.count)))

const backoffRule = allOf(
  objectOf({
    kind: oneOf('fixed', 'linear', 'exponential'), base: spanBetween('1ms', '30d'), max: spanBetween('1ms', '30d'),
    jitter: expecting('0 to 1', share => typeof share === 'number' && share >= 0 && share <= 1),
  }),
  expecting('a max of at least base', backoff => backoffOf({ backoff }).base <= backoffOf({ backoff }).max))

const debounceRule = allOf(
  objectOf({ key: nameRule, for: spanBetween('1ms', '365d'), max: spanBetween(0, delaySpanMax) }, 'key', 'for'),
  expecting('a max at least as long as "for"', times => debounceTimesOf(times).quiet <= debounceTimesOf(times).max))

const uniqueRule = objectOf(
  { key: nameRule, until: oneOf('finished', 'started', 'window'), window: spanBetween('1ms', '365d') }, 'key')

const sequenceRule: Rule = (sequence, pointer) => {
  const key = textUpTo(sequenceKeyBytesMax)
  const rule = typeof sequence === 'object' ? objectOf({ key, onDead: oneOf('continue', 'block') }, 'key') : key
  rule(sequence, pointer)
}

/** A node adds one tag to a follow-up. */
const followUpRules = (): Record<string, Rule> => ({
  type: nameRule, payload: () => undefined, priority: integerIn(0, 9), maxAttempts: integerIn(1, 1000),
  timeout: spanBetween('100ms', '1d'), tags: tagsUpTo(jobTagsMax - 1), limit: limitRule, backoff: backoffRule,
  expiresIn: spanBetween('1ms', '365d'),
})

const payloadBytesOf = (job: NewJob | undefined): number =>
  job ? utf8Of(JSON.stringify(job.payload ?? null)).length : 0

/** Throws a `Refusal` for a job that a node would refuse. */
function checkJob(job: NewJob, now: number, pointer = '', payloadMax = payloadBytesMax): void {
  const followUp = objectOf(followUpRules(), 'type')
  const without = (...others: (keyof NewJob)[]): Rule =>
    expecting(`no ${others.join(' or ')} beside it`, () => others.every(other => !job[other]))
  objectOf({
    ...followUpRules(), queue: queueRule, tags: tagsUpTo(jobTagsMax), onComplete: followUp, onDead: followUp,
    delay: spanBetween(0, delaySpanMax), runAt: allOf(without('delay'), timeBefore(() => now + delayMax, 'from now')),
    unique: uniqueRule, debounce: allOf(without('unique', 'delay', 'runAt'), debounceRule),
    replace: allOf(without('unique', 'debounce'), nameRule), sequence: sequenceRule,
    startBy: allOf(without('expiresIn'), timeBefore(() => dueTimeOf(job, now) + delayMax, 'after the job is due')),
  }, 'type')(job, pointer)

  if (payloadBytesOf(job.onComplete) + payloadBytesOf(job.onDead) > planBytesMax) {
    throw new Refusal(422, 'invalid_body', `The follow-ups have more than ${planBytesMax} bytes.`)
  }
  if (payloadBytesOf(job) > payloadMax) {
    throw new Refusal(413, 'payload_too_large', `The payload has more than ${payloadMax} bytes.`)
  }
}

/** A node adds one tag to a child. */
function checkChildren(jobs: NewJob[], parentQueue: string, now: number): void {
  if (utf8Of(JSON.stringify(jobs)).length > spawnBytesMax) {
    throw new Refusal(413, 'payload_too_large', `The jobs have more than ${spawnBytesMax} bytes.`)
  }
  const forbidden = notIn('a child')
  const checkChild = objectOf({
    tags: tagsUpTo(jobTagsMax - 1), unique: forbidden, debounce: forbidden, replace: forbidden, startBy: forbidden,
  })
  jobs.forEach((job, index) => {
    const { queue, tags, unique, debounce, replace, startBy } = job
    checkJob(job, now, `/jobs/${index}`)
    checkChild({ tags, unique, debounce, replace, startBy }, `/jobs/${index}`)
    if (queue && queue !== parentQueue) throw new Refusal(409, 'conflict', "A child belongs in its parent's queue.")
  })
}

/** A node adds two tags to the jobs of a schedule. */
function checkSchedule(job: NewJob, options: object, now: number): void {
  checkJob(job, now)
  objectOf({ misfire: oneOf('fire_once', 'skip'), overlap: booleanRule })(options, '')
  const { tags, runAt, debounce, replace, startBy } = job
  const forbidden = notIn('a schedule')
  objectOf({
    tags: tagsUpTo(jobTagsMax - 2), runAt: forbidden, debounce: forbidden, replace: forbidden, startBy: forbidden,
  })({ tags, runAt, debounce, replace, startBy }, '/job')
  if (payloadBytesOf(job) > planBytesMax) {
    throw new Refusal(422, 'invalid_body', `/job/payload has more than ${planBytesMax} bytes`)
  }
}

function checkLimitChange(key: string, change: object): void {
  if (key.startsWith('tribe:')) throw new Refusal(400, 'invalid_key', "Keys that begin with tribe: are Tribe's own.")
  objectOf({ ...limitNumberRules, paused: booleanRule })(change, '')
  if (!Object.keys(change).length) throw new Refusal(422, 'invalid_body', 'give concurrency, rate or paused')
}

/** Checks the members of a worker's request that come from its options. */
function checkLease({ types, max, lease }: Record<string, unknown>): void {
  objectOf({ types: eachName, max: integerIn(1, 1000), lease: spanBetween('100ms', '1d') })({ types, max, lease }, '')
}

/** `seen` is the `if` of a retry. */
function retryRequestOf(body: string): { seen?: { state: string; at?: string }; from?: string } {
  const { if: seen, from, ...others } = JSON.parse(body)
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) throw new Refusal(422, 'invalid_body', `/${unknown} is an unknown field`)
  return { seen, from }
}

const jobStates = ['scheduled', 'ready', 'held', 'leased', 'retrying', 'completed', 'dead', 'cancelled']

/** The filters of a request for many jobs. */
function filtersOf(query: URLSearchParams): Record<string, string | undefined> {
  const [queue, type, state, tag, parent, sequence, key, endedAfter, endedBefore] =
    listFilters.map(name => query.get(name) ?? undefined)
  const isNarrow = Boolean(tag || parent || sequence)
  const isValid = [queue, type, tag, sequence, key].every(name => name === undefined || isJobName(name))
    && (state === undefined || jobStates.includes(state) || state === 'unfinished' && isNarrow)
    && (parent === undefined || /^[0-9a-f]{16}$/.test(parent))
  if (!isValid) throw new Refusal(422, 'invalid_parameter', 'A filter needs a valid name, state or id.')
  if (sequence && !queue) throw new Refusal(422, 'invalid_parameter', 'sequence needs queue.')
  if (key && (!queue || sequence)) throw new Refusal(422, 'invalid_parameter', 'key needs queue, and no sequence.')
  const times = [endedAfter, endedBefore].filter(time => time !== undefined)
  const isSettled = ['completed', 'dead', 'cancelled'].includes(state ?? 'completed')
  if (times.some(time => !isSettled || Number.isNaN(timeOf(time)))) {
    throw new Refusal(422, 'invalid_parameter', 'endedAfter and endedBefore need a time, and a settled state or none.')
  }
  return { queue, type, state, tag, parent, sequence, key, endedAfter, endedBefore }
}

/** Milliseconds. */
function debounceTimesOf(debounce: Debounce): { quiet: number; max: number } {
  const quiet = inMilliseconds(debounce.for, 'for')
  return { quiet, max: debounce.max ? inMilliseconds(debounce.max, 'max') : 10 * quiet }
}

/** When a new job is due. */
function dueTimeOf({ runAt, debounce, delay }: NewJob, now: number): number {
  return runAt ? Math.max(Date.parse(runAt), now) : now + inMilliseconds(debounce?.for ?? delay ?? 0, 'delay')
}

/** The time after which no attempt starts. */
function startByOf({ expiresIn, startBy }: NewJob, dueAt: number): number | undefined {
  if (startBy) return Math.max(Date.parse(startBy), dueAt)
  return expiresIn ? dueAt + inMilliseconds(expiresIn, 'expiresIn') : undefined
}

/** Milliseconds. A bound that is not given makes room for the one that is. */
function backoffOf({ backoff }: Pick<NewJob, 'backoff'>): { base: number; max: number } {
  const [base, max] = [backoff?.base, backoff?.max].map(span => span == null ? undefined : inMilliseconds(span, 'backoff'))
  return { base: base ?? Math.min(jobDefaults.base, max ?? Infinity), max: max ?? Math.max(jobDefaults.max, base ?? 0) }
}

/** Milliseconds until the next attempt. There is no jitter, so that a test can advance by exactly this much. */
function pauseAfter(attempt: number, job: NewJob): number {
  const { base, max } = backoffOf(job)
  const factor = { fixed: 1, linear: attempt, exponential: 2 ** (attempt - 1) }[job.backoff?.kind ?? 'exponential']
  return Math.min(base * factor, max)
}

// ---- The traces of the imitated node (docs/traces.md) ----
//
// Like a node, it keeps a job's context in the first tag, and leaves that tag out of its answers.

const traceTagPrefix = 'tribe:trace:'

/** Undefined unless the text is a JSON object of one or more texts that fits the header. */
function parseTrace(text: string | undefined): TraceContext | undefined {
  if (!text?.trimStart().startsWith('{') || !fitsTraceHeader(text)) return undefined
  try {
    const context = JSON.parse(text)
    const values = Object.values(context)
    return values.length && values.every(value => typeof value === 'string') ? context : undefined
  } catch {
    return undefined
  }
}

/** Adds the request's context to a job and its follow-ups, where there is room. `isChild`: it gets one more tag. */
function withTrace(job: NewJob, headers: Record<string, string>, isChild = false): NewJob {
  const text = headers[traceHeaderName]
  if (!parseTrace(text)) return job

  const tag = traceTagPrefix + text
  const tags = job.tags ?? []
  const { onComplete, onDead } = job
  const planBytes = [onComplete, onDead].reduce((sum, next) => next ? sum + payloadBytesOf(next) + tag.length : sum, 0)
  const planHasRoom = planBytes <= planBytesMax
  return {
    ...job,
    ...tags.length + Number(isChild) < jobTagsMax && { tags: [tag, ...tags] },
    ...planHasRoom && onComplete && { onComplete: withTrace(onComplete, headers, true) },
    ...planHasRoom && onDead && { onDead: withTrace(onDead, headers, true) },
  }
}

/** A batch's request as one of its jobs sees it. `own`: that job's item of `traces`. */
const askedWithTrace = (asked: Asked, own: string | undefined): Asked =>
  parseTrace(own) ? { ...asked, headers: { ...asked.headers, [traceHeaderName]: own! } } : asked

/** A job's tags as answers show them, and its context if it has one. */
function splitTrace(job: Pick<NewJob, 'tags'>): { tags: string[]; trace?: TraceContext } {
  const tags = job.tags ?? []
  const trace = tags[0]?.startsWith(traceTagPrefix) && parseTrace(tags[0].slice(traceTagPrefix.length))
  return trace ? { tags: tags.slice(1), trace } : { tags }
}

/** A job and its follow-ups as they were given. */
function withoutTrace(job: NewJob): NewJob {
  const { tags, trace } = splitTrace(job)
  const { tags: _, ...untagged } = job
  return {
    ...trace ? { ...untagged, ...tags.length && { tags } } : job,
    ...job.onComplete && { onComplete: withoutTrace(job.onComplete) },
    ...job.onDead && { onDead: withoutTrace(job.onDead) },
  }
}

// ---- The steps of one job in the imitated node (docs/steps.md) ----

/** A node's limit for one job. */
const stepBytesMax = 4 << 20
/** Of the events' data that its waits repeat. */
const repeatedBytesMax = 1 << 20

interface ImitatedStep extends StoredStep {
  /** The deadline of a wait. */
  until?: number
  /** The same as a node shows it. */
  runAt?: string
  /** When a notification came. */
  notifiedAt?: number
}

const resultBytesOf = (result: unknown): number => utf8Of(JSON.stringify(result) ?? '').length

const tooManySteps = (): Refusal =>
  new Refusal(409, 'conflict', 'A job keeps up to 1,000 steps, and 4 MiB of names and results.')

const waitEndAt = (until: number): Pick<ImitatedStep, 'until' | 'runAt'> =>
  ({ until, runAt: new Date(until).toISOString() })

function endWaitWith(event: ImitatedStep, wait: ImitatedStep): void {
  wait.state = 'notified'
  wait.event = event.name
  wait.result = event.result
}

function endJoinWith(counts: ChildCounts, join: ImitatedStep): void {
  join.state = 'notified'
  join.result = counts
}

const isNotification = (step: ImitatedStep): boolean => step.state === 'notified' && !step.on && !step.children

/** Like a node, it tells a spawn from another step only by its result. */
const mayBeSpawn = ({ state, result }: ImitatedStep): boolean =>
  state === 'done' && /^\{"count":\d+\}$/.test(JSON.stringify(result) ?? '')

const labelOf = (step: ImitatedStep): string => stepLabel(step.state !== 'done', step.name)

const nameBytesOf = (step: ImitatedStep): number => utf8Of(step.name + (step.on?.join('\n') ?? '')).length

function notificationOf(body: string): { name: string; result: unknown } {
  const { name, result } = JSON.parse(body)
  nameRule(name, '/name')
  if (resultBytesOf(result) > smallValueMax) throw new Refusal(422, 'invalid_body', '/result has more than 64 KiB')
  return { name, result }
}

class ImitatedSteps {
  private readonly steps = new Map<string, ImitatedStep>()
  /** Of all names and results. */
  private bytes = 0

  list(): ImitatedStep[] {
    return [...this.steps.values()]
  }

  save(name: string, result: unknown): { step: ImitatedStep; isNew: boolean } {
    const found = this.steps.get(stepLabel(false, name))
    return { step: found ?? this.put({ name, state: 'done', result }), isNew: !found }
  }

  /** The client has checked the names in `on`. Notifications from after `until` do not count. */
  wait(name: string, until: number, now: number, { on, children }: WaitCause): ImitatedStep {
    if (until > now + delayMax) throw new Refusal(422, 'invalid_body', 'A wait may last up to 3650 days.')
    const found = this.findWait(name, now)
    if (found && found.children !== children) throw new Refusal(409, 'conflict', 'Another kind of wait has this name.')
    if (on && found?.state === 'notified' && !found.on) throw new Refusal(409, 'conflict', 'This name was notified.')
    const isInTime = ({ state, notifiedAt }: ImitatedStep): boolean =>
      state === 'notified' && notifiedAt !== undefined && Math.min(notifiedAt, now) <= until
    if (found && found.until === undefined) {
      if (!isInTime(found)) this.dropNotification(found)
      return Object.assign(found, waitEndAt(until))
    }
    if (found) return found

    const [earliest] = this.list().filter(event => isInTime(event) && on?.includes(event.name))
      .sort((a, b) => a.notifiedAt! - b.notifiedAt!)
    // The list repeats an event's data for each wait that it has ended.
    const repeats = earliest ? this.list().filter(wait => wait.event) : []
    if (repeats.reduce((sum, wait) => sum + resultBytesOf(wait.result), 0) >= repeatedBytesMax) throw tooManySteps()

    const state = until > now ? 'waiting' : 'elapsed'
    const step = this.put({ name, state, ...waitEndAt(until), ...on && { on }, ...children && { children } })
    if (earliest) endWaitWith(earliest, step)
    return step
  }

  /** `counts` is given if no child is unfinished. A new join then ends with them, even if its deadline has passed. */
  join(name: string, until: number, now: number, counts: ChildCounts | undefined): ImitatedStep {
    const isNew = !this.findWait(name, now)
    const step = this.wait(name, until, now, { children: true })
    if (counts && (isNew || step.state === 'waiting')) endJoinWith(counts, step)
    return step
  }

  /** Returns whether a join was open. */
  endJoins(counts: ChildCounts, now: number): boolean {
    const joins = this.list().filter(step => step.children && this.findWait(step.name, now)!.state === 'waiting')
    for (const join of joins) endJoinWith(counts, join)
    return joins.length > 0
  }

  /** `isOver`: the job is completed or cancelled. `endsWait`: it was waiting for this name. */
  notify(name: string, result: unknown, now: number, isOver: boolean): { step: ImitatedStep; endsWait: boolean } {
    const found = this.findWait(name, now)
    if (found?.on) throw new Refusal(409, 'conflict', 'This wait ends with one of its events.')
    if (found?.children) throw new Refusal(409, 'conflict', "This wait ends with the job's children.")
    if (found && found.state !== 'waiting') return { step: found, endsWait: false }
    if (isOver) throw new Refusal(409, 'conflict', 'The job has ended.')

    const step = this.put({ ...found, name, state: 'notified', result, notifiedAt: now })
    const waits = this.list().filter(wait => wait.on?.includes(name) && this.findWait(wait.name, now)!.state === 'waiting')
    for (const wait of waits) endWaitWith(step, wait)
    return { step, endsWait: found !== undefined || waits.length > 0 }
  }

  hasOpenWait(now: number): boolean {
    return this.list().some(step => step.state === 'waiting' && step.until! > now)
  }

  endOpenWaits(): void {
    for (const step of this.steps.values()) if (step.state === 'waiting') step.state = 'elapsed'
  }

  /** Deletes a step and all later ones. Notifications stay, because nobody would send them again. */
  forgetFrom(name: string, hasChildren: boolean): void {
    const steps = this.list()
    const start = steps.findIndex(step => step.name === name && !isNotification(step))
    if (start < 0) {
      const expected = 'a step of this job, or a wait that no notification of its name has ended'
      throw new Refusal(422, 'invalid_body', `/from: expected ${expected}`)
    }

    const usedEvents = steps.slice(0, start).map(step => step.event)
    const forgotten = steps.slice(start)
      .filter(step => !isNotification(step) && (step.state === 'done' || !usedEvents.includes(step.name)))
    if (hasChildren && forgotten.some(mayBeSpawn)) {
      throw new Refusal(422, 'invalid_body', '/from: the job would add its children again: name a step after its spawn')
    }

    for (const step of forgotten) {
      this.steps.delete(labelOf(step))
      this.bytes -= nameBytesOf(step) + resultBytesOf(step.result)
    }
  }

  /** Its wait moves to the end of the list, which is where the handler has reached it. */
  private dropNotification(step: ImitatedStep): void {
    this.steps.delete(labelOf(step))
    this.steps.set(labelOf(step), step)
    this.bytes -= resultBytesOf(step.result)
    step.state = 'elapsed'
    step.result = undefined
  }

  private findWait(name: string, now: number): ImitatedStep | undefined {
    const step = this.steps.get(stepLabel(true, name))
    if (step?.state === 'waiting' && step.until! <= now) step.state = 'elapsed'
    return step
  }

  /** Adds a step, or replaces an open wait. */
  private put(step: ImitatedStep): ImitatedStep {
    const label = labelOf(step)
    const isNew = !this.steps.has(label)
    const bytes = this.bytes + resultBytesOf(step.result) + (isNew ? nameBytesOf(step) : 0)
    if (bytes > stepBytesMax || isNew && this.steps.size >= stepsMax) throw tooManySteps()
    this.bytes = bytes
    this.steps.set(label, step)
    return step
  }
}

// ---- The log of one job in the imitated node (docs/history.md) ----

const storedBytesOf = ({ text, fields, step }: LogLine): number => lineBytesOf(text, JSON.stringify(fields), step)

class ImitatedLog {
  private readonly lines: JobLog['lines'] = []
  private bytes = 0
  private next = 0
  /** `first`: the number that the lease's first line has in the whole log. */
  private lease = { first: 0, attempt: 0, startedAt: '' }

  beginLease(attempt: number, now: number): void {
    this.lease = { first: this.next, attempt, startedAt: new Date(now).toISOString() }
  }

  append(batch: LineBatch | undefined): void {
    const { first, ...run } = this.lease
    batch?.lines.forEach((line, index) => {
      const number = first + batch.from + index
      if (number < this.next) return
      this.lines.push({ number, ...run, ...line })
      this.bytes += storedBytesOf(line)
      this.next = number + 1
    })
    while (this.bytes > logBytesMax) this.bytes -= storedBytesOf(this.lines.shift()!)
  }

  page(from = 0): Omit<JobLog, 'state'> {
    const lines = this.lines.filter(line => line.number >= from)
    return { lines, next: this.next, dropped: this.next - this.lines.length }
  }
}

// ---- Which waiting job of the imitated node is next ----
//
// Heaps keep a lease from looking at every job, which would make a `drain` quadratic.

/** What decides a job's turn. After a change to any of it, the job has to be put in again. */
interface Turn {
  id: string
  queue: string
  type: string
  priority: number
  runAt: number
  /** Orders it among the due jobs of its priority. Default: `runAt`. */
  place?: number
  /** It goes before the jobs of every priority. */
  keepsPlace: boolean
}

type TurnOrder = (a: Turn, b: Turn) => number

const byId: TurnOrder = (a, b) => a.id < b.id ? -1 : 1
const byTime: TurnOrder = (a, b) => a.runAt - b.runAt || byId(a, b)
const byPlace: TurnOrder = (a, b) => (a.place ?? a.runAt) - (b.place ?? b.runAt) || byId(a, b)
const byTurn: TurnOrder = (a, b) => a.keepsPlace || b.keepsPlace
  ? Number(b.keepsPlace) - Number(a.keepsPlace) || byId(a, b) : b.priority - a.priority || byPlace(a, b)

/** A binary heap from which any turn can be removed. */
class TurnHeap {
  private readonly order: TurnOrder
  private readonly turns: Turn[] = []
  private readonly indexes = new Map<Turn, number>()

  constructor(order: TurnOrder) {
    this.order = order
  }

  get first(): Turn | undefined {
    return this.turns[0]
  }

  add(turn: Turn): void {
    this.settle(turn, this.turns.push(turn) - 1)
  }

  /** False: the turn is not in this heap. */
  remove(turn: Turn): boolean {
    const index = this.indexes.get(turn)
    if (index === undefined) return false
    this.indexes.delete(turn)
    const last = this.turns.pop()!
    if (last !== turn) this.settle(last, index)
    return true
  }

  /** Moves a gap at `index` up or down until the turn fits into it. */
  private settle(turn: Turn, index: number): void {
    const { turns, order } = this
    for (;;) {
      const parent = (index - 1) >> 1
      const left = 2 * index + 1
      const child = left + 1 < turns.length && order(turns[left + 1]!, turns[left]!) < 0 ? left + 1 : left
      const goesUp = index > 0 && order(turn, turns[parent]!) < 0
      const goesDown = child < turns.length && order(turns[child]!, turn) < 0
      if (!goesUp && !goesDown) return this.place(turn, index)
      const next = goesUp ? parent : child
      this.place(turns[next]!, index)
      index = next
    }
  }

  private place(turn: Turn, index: number): void {
    this.turns[index] = turn
    this.indexes.set(turn, index)
  }
}

class ImitatedTurns {
  private readonly turns = new Map<string, Turn>()
  /** Those that were not yet due at the last look. */
  private readonly later = new TurnHeap(byTime)
  /** By type and queue. No heap is empty. */
  private readonly due = new Map<string, Map<string, TurnHeap>>()

  put(turn: Turn): void {
    this.remove(turn.id)
    this.turns.set(turn.id, turn)
    this.later.add(turn)
  }

  remove(id: string): void {
    const turn = this.turns.get(id)
    this.turns.delete(id)
    if (!turn || this.later.remove(turn)) return
    const queues = this.due.get(turn.type)!
    const heap = queues.get(turn.queue)!
    heap.remove(turn)
    if (!heap.first) queues.delete(turn.queue)
  }

  /** The id of the next job among the due ones of these types or all, in one queue or in all. */
  next(now: number, types: string[] | undefined, queue?: string): string | undefined {
    while (this.later.first && this.later.first.runAt <= now) this.makeDue(this.later.first)
    for (;;) {
      const heaps = (types ?? [...this.due.keys()]).flatMap(type => this.heapsOf(type, queue))
      const [turn] = heaps.map(heap => heap.first!).sort(byTurn)
      if (!turn || turn.runAt <= now) return turn?.id
      // The test has set `Date` back.
      this.put(turn)
    }
  }

  /** The id of the next due job of these types, for each queue that has one. */
  nextOfEachQueue(now: number, types: string[]): string[] {
    this.next(now, [])
    const queues = new Set(types.flatMap(type => [...this.due.get(type)?.keys() ?? []]))
    return [...queues].flatMap(queue => this.next(now, types, queue) ?? [])
  }

  private heapsOf(type: string, queue: string | undefined): TurnHeap[] {
    const queues = this.due.get(type)
    if (queue === undefined) return [...queues?.values() ?? []]
    const heap = queues?.get(queue)
    return heap ? [heap] : []
  }

  private makeDue(turn: Turn): void {
    const queues = this.due.get(turn.type) ?? new Map<string, TurnHeap>()
    const heap = queues.get(turn.queue) ?? new TurnHeap(byTurn)
    this.due.set(turn.type, queues.set(turn.queue, heap))
    this.later.remove(turn)
    heap.add(turn)
  }
}

// ---- One job of the imitated node, and its family ----

interface StoredJob {
  id: string
  queue: string
  given: NewJob
  idempotencyKey?: string | undefined
  /** `waiting` is shown as `scheduled`, `retrying`, `ready` or `held`, by the clock, its sequence and its limit. */
  state: 'waiting' | 'leased' | 'completed' | 'dead' | 'cancelled'
  enqueuedAt: number
  runAt: number
  /** When it first fell due, which orders it within its limit key. Undefined: `runAt`. */
  place?: number | undefined
  /** No attempt starts after this time. */
  startBy?: number | undefined
  /** Why it is cancelled, unless that was done by hand. */
  cancelReason?: 'expired' | 'replaced' | undefined
  /** A newer job has taken its `debounce` or `replace` key. */
  isSuperseded?: boolean
  /** It waits for its turn in its sequence, which may be an implicit one. */
  isBehind?: boolean
  /** When it last ended. */
  finishedAt?: number
  attempt: number
  attempts: JobDetails['attempts']
  steps: ImitatedSteps
  log: ImitatedLog
  parent?: StoredJob
  /** Set by its first spawn, even an empty one. */
  children?: StoredJob[]
  /** How many of those are in each state. Set with them. */
  childStates?: Record<StoredJob['state'], number>
  /** Of its last lease. A restart clears it. */
  token?: string | undefined
  /** The token of the last lease that saved a result. */
  savedWith?: string
  /** How many steps it had when each of its last two attempts began. */
  stepCounts?: number[]
  /** It is only changing runs, and goes before the jobs of every priority. */
  keepsPlace?: boolean
  progress?: unknown
  result?: unknown
}

/** Numbers ids and tokens. It outlasts a reset, so a handler of an earlier test cannot end a later test's job. */
let lastSerial = 0
const nextSerial = (): string => (++lastSerial).toString(16).padStart(16, '0')

/** What every lease offers. */
const leaseOffers = { accepts: ['log', 'refund'], resultMax: 1 << 20 }

const wrongState = (): Refusal => new Refusal(409, 'conflict', "The job's current state does not allow this.")

/** Keys of all kinds apply within one queue. */
const keyIn = (queue: string, ...parts: string[]): string => JSON.stringify([queue, ...parts])

/** `debounce` and `replace` share their keys, which apply to one type. */
function replaceKeyOf(queue: string, { type, debounce, replace }: NewJob): string | undefined {
  const key = debounce?.key ?? replace
  return key ? keyIn(queue, type, key) : undefined
}

/** Whether it is in the implicit sequence of such a key. */
const isOneAtATime = ({ given }: StoredJob): boolean => Boolean(given.debounce ?? given.replace)

const priorityOf = (job: StoredJob): number => job.given.priority ?? jobDefaults.priority
const attemptsMaxOf = (job: StoredJob): number => job.given.maxAttempts ?? jobDefaults.maxAttempts

const turnOf = (job: StoredJob): Turn => ({
  id: job.id, queue: job.queue, type: job.given.type, priority: priorityOf(job), runAt: job.runAt,
  keepsPlace: job.keepsPlace ?? false,
})

/** A job that has run and has steps never expires. */
const deadlineToStart = (job: StoredJob): number | undefined =>
  job.attempts.length && job.steps.list().length ? undefined : job.startBy

/** Whether a lease cancels it. A job with steps or notifications goes on, because it may have done half of its work. */
const yieldsToNewer = (job: StoredJob): boolean => Boolean(job.isSuperseded) && !job.steps.list().length

const isUnfinished = (job: StoredJob): boolean => job.state === 'waiting' || job.state === 'leased'

/** Without a bound, an unfinished job matches too. */
function hasEndedWithin(job: StoredJob, start: string | undefined, end: string | undefined): boolean {
  if (!start && !end) return true
  const time = isUnfinished(job) ? NaN : job.finishedAt!
  return (!start || time >= Date.parse(start)) && (!end || time < Date.parse(end))
}

/** Whether it waits for a worker, its time or its limit, and no longer for its sequence. */
const isInLine = (job: StoredJob): boolean => job.state === 'waiting' && !job.isBehind

const isReleased = (job: StoredJob): boolean =>
  job.state === 'waiting' && job.attempts.at(-1)?.outcome === 'released'

function sequenceOf({ given }: StoredJob): JobDetails['sequence'] {
  const key = sequenceKeyOf(given)
  return key === undefined ? undefined : { key, onDead: Object(given.sequence).onDead ?? 'block' }
}

/** A dead job that stays first in its sequence. */
const isBlocking = (job: StoredJob): boolean => job.state === 'dead' && sequenceOf(job)?.onDead === 'block'

const isCancellable = (job: StoredJob): boolean => isUnfinished(job) || isBlocking(job)

/** Ends the running attempt. A release replaces one that reached no new step, so that errors stay in the history. */
function noteOutcome(job: StoredJob, outcome: string, report: { error?: object; reason?: string }): void {
  const error = report.error ?? (report.reason && { class: '', message: report.reason, detail: '' })
  Object.assign(job.attempts.at(-1)!, { outcome }, error && { error })
  if (outcome !== 'released' || job.attempts.at(-2)?.outcome !== 'released') return
  if (job.stepCounts![0] === job.steps.list().length) job.attempts.splice(-2, 1)
}

function saveStep(job: StoredJob, name: string, result: unknown): { step: StoredStep; isNew: boolean } {
  const saved = job.steps.save(name, result)
  if (saved.isNew) {
    job.attempt = 1
    job.attempts.at(-1)!.number = 1
    job.savedWith = job.token!
  }
  return saved
}

function childCountsOf({ childStates }: StoredJob): ChildCounts & { unfinished: number } {
  const { waiting = 0, leased = 0, completed = 0, dead = 0, cancelled = 0 } = childStates ?? {}
  return { unfinished: waiting + leased, completed, dead, cancelled }
}

/** Undefined while a child is unfinished. */
function joinResultOf(job: StoredJob): ChildCounts | undefined {
  const { unfinished, ...counts } = childCountsOf(job)
  return unfinished ? undefined : counts
}

/** Each comes after its parent. */
function descendantsOf(job: StoredJob): StoredJob[] {
  const family = [job]
  for (const { children = [] } of family) {
    for (const child of children) family.push(child)
  }
  return family.slice(1)
}

/** What leases, lists and details have in common. */
const fieldsOf = (job: StoredJob): object => ({
  id: job.id, queue: job.queue, type: job.given.type, payload: job.given.payload ?? null, ...splitTrace(job.given),
  attempt: job.attempt, maxAttempts: attemptsMaxOf(job), priority: priorityOf(job),
  enqueuedAt: new Date(job.enqueuedAt), ...job.cancelReason && { [job.cancelReason]: true },
})

/** A copy for a test to look at, without the marks of the encoding. */
function shownParts(given: NewJob): Pick<TestJob, 'type' | 'payload' | 'options'> {
  const { type, payload = null, queue, tags = [], ...options } = JSON.parse(JSON.stringify(given))
  const ownTags = tags?.filter((tag: string) => tag !== typedTag)
  const shownOptions = { ...options, ...ownTags?.length && { tags: ownTags } }
  return { type, payload: payloadOf({ payload, tags }), options: shownOptions }
}

const shownLines = ({ id, given, log }: StoredJob): TestTribe['logs'] =>
  log.page().lines.map(({ number, startedAt, ...line }) => ({ id, type: given.type, ...line }))

function shownJob({ id, queue, given, idempotencyKey, runAt, attempt }: StoredJob): TestJob {
  const { type, payload, options } = shownParts(withoutTrace(given))
  const { trace } = splitTrace(given)
  const shownOptions = { ...options, ...idempotencyKey && { idempotencyKey } }
  return { id, type, payload, queue, options: shownOptions, runAt: new Date(runAt), attempt, ...trace && { trace } }
}

// ---- Idempotency keys, and those of `unique`, `debounce` and `replace`, in the imitated node (docs/jobs.md) ----

const uniqueKeyOf = ({ queue, given }: StoredJob): string => keyIn(queue, given.type, given.unique!.key)

function checkIdempotencyKey(key: string, code: string): void {
  if (!isJobName(key)) throw new Refusal(422, code, 'An Idempotency-Key has 1 to 512 bytes.')
}

class ImitatedKeys {
  private readonly now: () => number
  /** `until`: the end of a window, and else infinite. */
  private readonly uniqueKeys = new Map<string, { job: StoredJob; until: number }>()
  /** The newest job of each key, unless it has completed. */
  private readonly replaceKeys = new Map<string, StoredJob>()
  private readonly idempotencyKeys = new Map<string, { body: string; answer: Answer; until: number }>()

  constructor(now: () => number) {
    this.now = now
  }

  /** Calls `enqueue` unless the key is known for this queue and type, and returns the key's first answer. */
  once(queue: string, key: string, given: NewJob, keyFor: TimeSpan, enqueue: () => Answer): Answer {
    const [name, body] = [keyIn(queue, given.type, key), JSON.stringify(given)]
    const first = this.idempotencyKeys.get(name)
    if (first && this.now() < first.until) {
      if (first.body === body) return first.answer
      throw new Refusal(422, 'idempotency_key_reused', 'This Idempotency-Key was already used with a different body.')
    }
    const answer = enqueue()
    this.idempotencyKeys.set(name, { body, answer, until: this.now() + inMilliseconds(keyFor, 'keyFor') })
    return answer
  }

  uniqueHolder(queue: string, { type, unique }: NewJob): StoredJob | undefined {
    const held = unique && this.uniqueKeys.get(keyIn(queue, type, unique.key))
    return held && this.now() < held.until ? held.job : undefined
  }

  /** The job that gets the payload and options of this one, because it waits with the key and has never started. */
  replaceable(queue: string, given: NewJob): StoredJob | undefined {
    const job = this.replaceKeys.get(replaceKeyOf(queue, given) ?? '')
    return job?.state === 'waiting' && !job.attempts.length ? job : undefined
  }

  /** Whether a newer job does this one's work, so that only a forced retry may run it. */
  isTakenOver(job: StoredJob): boolean {
    if (isUnfinished(job)) return yieldsToNewer(job)
    if (isBlocking(job)) return false
    return Boolean(job.isSuperseded) || (this.uniqueHolder(job.queue, job.given) ?? job) !== job
  }

  noteNew(job: StoredJob): void {
    this.takeUniqueKey(job)
    const key = replaceKeyOf(job.queue, job.given)
    if (!key) return
    const older = this.replaceKeys.get(key)
    if (older) older.isSuperseded = true
    this.replaceKeys.set(key, job)
  }

  noteStart(job: StoredJob): void {
    if (job.given.unique?.until === 'started') this.freeUniqueKey(job)
  }

  noteEnd(job: StoredJob): void {
    if (job.given.unique?.until !== 'window' && !isBlocking(job)) this.freeUniqueKey(job)
  }

  /** Call it before the job waits again. A forced retry runs even an outdated payload. */
  noteRetry(job: StoredJob): void {
    job.isSuperseded = false
    if (isUnfinished(job)) return
    this.takeUniqueKey(job)
    const key = replaceKeyOf(job.queue, job.given)
    if (key && !this.replaceKeys.has(key)) this.replaceKeys.set(key, job)
  }

  private takeUniqueKey(job: StoredJob): void {
    const { unique } = job.given
    if (!unique || this.uniqueHolder(job.queue, job.given)) return
    const until = job.enqueuedAt + inMilliseconds(unique.window ?? Infinity, 'window')
    this.uniqueKeys.set(uniqueKeyOf(job), { job, until })
  }

  private freeUniqueKey(job: StoredJob): void {
    if (this.uniqueHolder(job.queue, job.given) === job) this.uniqueKeys.delete(uniqueKeyOf(job))
  }
}

// ---- The sequences of the imitated node (docs/sequences.md) ----
//
// The jobs of one `debounce` or `replace` key form an implicit sequence. As on a node, a change only marks its sequence
// as touched, and `admit` is the one place that lets a job in.

/** Milliseconds from a cancellation to the end of its hold. A lease never expires here, so it sets no earlier end. */
const holdTime = { min: 2000, max: 600_000 }

/** Keeps a sequence shut after its first job was cancelled. */
interface Hold {
  id: string
  token: string | undefined
  since: number
  until: number
}

/** What the sequences need from the store of jobs. */
interface SequenceHost {
  now(): number
  isTooLate(job: StoredJob): boolean
  cancel(job: StoredJob, reason: StoredJob['cancelReason']): void
  /** Its `isBehind` has changed. */
  noteChange(job: StoredJob): void
}

/** No sequence has the empty key, so a job without one finds no line. */
const lineNameOf = (job: StoredJob): string =>
  replaceKeyOf(job.queue, job.given) ?? keyIn(job.queue, sequenceOf(job)?.key ?? '')

/** The order of an implicit sequence: the job that has been let in, and then the oldest. */
const byAdmissionAndId = (a: StoredJob, b: StoredJob): number =>
  Number(a.isBehind) - Number(b.isBehind) || (a.id < b.id ? -1 : 1)

class ImitatedSequences {
  private readonly host: SequenceHost
  /** The unfinished jobs of each sequence in order, after a dead one that blocks them. No set is empty. */
  private readonly lines = new Map<string, Set<StoredJob>>()
  /** By the name of their line. No list is empty. */
  private readonly holds = new Map<string, Hold[]>()
  /** No hold ends before this time. */
  private nextHoldEnd = Infinity
  private readonly touched = new Set<string>()

  constructor(host: SequenceHost) {
    this.host = host
  }

  list(queue: string, key: string): StoredJob[] {
    return [...this.lines.get(keyIn(queue, key)) ?? []]
  }

  /** What lists and details show. */
  standingOf(job: StoredJob): object {
    const name = lineNameOf(job)
    const [first] = this.holds.get(name) ?? this.lines.get(name) ?? []
    return { sequence: sequenceOf(job), behind: job.isBehind ? first!.id : undefined }
  }

  /** Whether its sequence has gone on without it. That never applies to an implicit one. */
  isOvertaken(job: StoredJob): boolean {
    return Boolean(job.given.sequence) && !this.lines.get(lineNameOf(job))?.has(job)
  }

  /** Whether a newer job with its `debounce` or `replace` key is in line. */
  isOutdated(job: StoredJob): boolean {
    return isOneAtATime(job) && [...this.lines.get(lineNameOf(job)) ?? []].some(other => other.id > job.id)
  }

  /** Puts a new or retried job in line, unless it still has its place. */
  maybeJoin(job: StoredJob): void {
    const name = lineNameOf(job)
    const line = this.lines.get(name) ?? new Set()
    if (line.has(job) || !job.given.sequence && !isOneAtATime(job)) return

    job.isBehind = line.size > 0 || this.holds.has(name)
    this.lines.set(name, line.add(job))
    this.touched.add(name)
    if (isOneAtATime(job)) this.sortLine(name)
  }

  /** Call it after each change of a job's state or `runAt`. */
  noteChange(job: StoredJob): void {
    const name = lineNameOf(job)
    const line = this.lines.get(name)
    if (!line?.has(job)) return
    this.touched.add(name)
    if (job.state === 'waiting' || job.state === 'leased' || isBlocking(job)) return

    job.isBehind = false
    line.delete(job)
    if (!line.size) this.lines.delete(name)
  }

  /** Call it before a job is cancelled by hand. One that is first in line counts even if it has not been let in. */
  maybeHold(job: StoredJob): void {
    const name = lineNameOf(job)
    const [first] = this.lines.get(name) ?? []
    if (first !== job) return

    const since = this.host.now()
    const until = since + (job.state === 'leased' ? holdTime.max : holdTime.min)
    const holds = this.holds.get(name) ?? []
    holds.push({ id: job.id, token: job.token, since, until })
    this.holds.set(name, holds)
    this.nextHoldEnd = Math.min(this.nextHoldEnd, until)
  }

  /** The handler with this token has stopped. */
  shortenHold(job: StoredJob, token: string): void {
    const hold = this.holds.get(lineNameOf(job))?.find(each => each.id === job.id && each.token === token)
    if (!hold) return
    hold.until = hold.since + holdTime.min
    this.nextHoldEnd = Math.min(this.nextHoldEnd, hold.until)
  }

  endHoldsOf(job: StoredJob): void {
    this.keepHolds(lineNameOf(job), hold => hold.id !== job.id)
  }

  /** Ends the holds that are due, and lets in the first job of each touched sequence. */
  admit(): void {
    this.endDueHolds()
    // The loop also visits the names that it adds again.
    for (const name of this.touched) {
      this.touched.delete(name)
      const [first, second] = this.lines.get(name) ?? []
      if (first?.isBehind) this.maybeLetIn(first, name)
      else if (first && second && isOneAtATime(first)) this.reviewFirst(first, second)
    }
  }

  private endDueHolds(): void {
    const now = this.host.now()
    if (now < this.nextHoldEnd) return
    for (const name of this.holds.keys()) this.keepHolds(name, hold => hold.until > now)
    this.nextHoldEnd = [...this.holds.values()].flat().reduce((end, hold) => Math.min(end, hold.until), Infinity)
  }

  private keepHolds(name: string, isKept: (hold: Hold) => boolean): void {
    const kept = this.holds.get(name)?.filter(isKept) ?? []
    if (kept.length) this.holds.set(name, kept)
    else if (this.holds.delete(name)) this.touched.add(name)
  }

  /** The job keeps its `runAt`, and so the place of its enqueue or of its delay's end. */
  private maybeLetIn(job: StoredJob, name: string): void {
    if (this.holds.has(name)) return
    if (this.host.isTooLate(job)) return this.host.cancel(job, 'expired')
    job.isBehind = false
    this.host.noteChange(job)
  }

  /** The first job of an implicit sequence gives way to an older one until it starts, and may be replaced later. */
  private reviewFirst(first: StoredJob, second: StoredJob): void {
    if (first.token) {
      if (this.isOutdated(first) && this.isReplaceable(first)) this.host.cancel(first, 'replaced')
    } else if (second.id < first.id) {
      first.isBehind = true
      this.sortLine(lineNameOf(first))
      this.host.noteChange(first)
    }
  }

  /** A job with steps runs to its end, unless it sleeps or waits for a notification, which may take days. */
  private isReplaceable(job: StoredJob): boolean {
    if (job.state !== 'waiting' || job.runAt <= this.host.now()) return false
    const steps = job.steps.list()
    const waits = steps.filter(step => step.state === 'waiting')
    return !steps.length || isReleased(job) && waits.length > 0 && !waits.some(wait => wait.children)
  }

  private sortLine(name: string): void {
    this.lines.set(name, new Set([...this.lines.get(name)!].sort(byAdmissionAndId)))
  }
}

// ---- One limit key of the imitated node: its numbers, and what counts against them ----

/** A time, and a number that orders the changes within one millisecond. */
type Moment = [time: number, change: number]

const costOf = (job: StoredJob): number => job.given.limit?.cost ?? 1

const givenNumbers = ({ concurrency, rate }: LimitChange): LimitNumbers =>
  ({ ...concurrency && { concurrency }, ...rate && { rate } })

class ImitatedLimitKey {
  readonly running = new Set<StoredJob>()
  /** When the slots that have been used and are now free became so, oldest first. */
  readonly freed: Moment[] = []
  private readonly now: () => number
  private fromJobs: LimitNumbers = {}
  private override: LimitDetails['override']
  /** The starts that have counted against a rate, oldest first. */
  private starts: { token: string; at: number; cost: number }[] = []
  private lastStartAt: number | undefined

  constructor(now: () => number) {
    this.now = now
  }

  /** Those in force. */
  get numbers(): LimitNumbers {
    return givenNumbers({ ...this.fromJobs, ...this.override })
  }

  /** Takes the numbers of its newest job. */
  adopt(limit: LimitNumbers): void {
    const period = this.period()
    this.fromJobs = givenNumbers(limit)
    if (this.period() !== period) this.starts = []
  }

  change(change: LimitChange): void {
    this.starts = this.recentStarts()
    const merged = { ...this.override, ...change }
    const numbers = givenNumbers(merged)
    const paused = Boolean(merged.paused)
    const isEmpty = !paused && !numbers.concurrency && !numbers.rate
    this.override = isEmpty ? undefined : { ...numbers, paused, by: 'test', at: new Date(this.now()).toISOString() }
  }

  /** What keeps this job from starting now. */
  holdOf(job: StoredJob): LimitDetails['heldBy'] {
    if (this.override?.paused) return 'pause'
    if (this.running.size >= (this.numbers.concurrency ?? Infinity)) return 'concurrency'
    return this.rateOpensFor(job) === undefined ? null : 'rate'
  }

  noteStart(job: StoredJob): void {
    this.running.add(job)
    this.lastStartAt = this.now()
    this.starts = this.recentStarts()
    if (this.numbers.rate) this.starts.push({ token: job.token!, at: this.now(), cost: costOf(job) })
  }

  refund(job: StoredJob): void {
    this.starts = this.starts.filter(({ token }) => token !== job.token)
  }

  /** Undefined if a node would have forgotten the key. `held` is in the order of their starts. */
  details(key: string, waitingCount: number, ready: number, held: StoredJob[]): LimitDetails | undefined {
    const { numbers, override, lastStartAt } = this
    const isInUse = waitingCount > 0 || this.running.size > 0 || this.spent() > 0
    if (!isInUse && !override) return undefined

    const paused = override?.paused ?? false
    const heldBy = paused ? 'pause' : held[0] ? this.holdOf(held[0]) : null
    const heldSince = held.reduce((since, job) => Math.min(since, job.runAt), Infinity)
    return {
      key, ...numbers, paused, ...override && { override }, fromJobs: this.fromJobs,
      running: this.running.size, ready, held: held.length, ...numbers.rate && { spent: this.spent() },
      longestWait: held.length ? spanText(this.now() - heldSince) : null, heldBy,
      ...lastStartAt && { lastStartAt: new Date(lastStartAt).toISOString() },
      ...heldBy === 'rate' && { heldUntil: new Date(this.rateOpensFor(held[0]!)!).toISOString() },
    }
  }

  /** Undefined: it has room now. A job that costs more than the whole rate needs an empty window. */
  private rateOpensFor(job: StoredJob): number | undefined {
    const count = this.numbers.rate?.count ?? Infinity
    let excess = this.spent() + Math.min(Math.max(costOf(job), 1), count) - count
    if (excess <= 0) return undefined
    return this.recentStarts().find(({ cost }) => (excess -= cost) <= 0)!.at + this.period()
  }

  private spent(): number {
    return this.recentStarts().reduce((sum, { cost }) => sum + cost, 0)
  }

  private recentStarts(): ImitatedLimitKey['starts'] {
    const since = this.now() - this.period()
    return this.starts.filter(({ at }) => at > since)
  }

  /** Milliseconds, or 0 without a rate. */
  private period(): number {
    return inMilliseconds(this.numbers.rate?.per ?? 0, 'per')
  }
}

// ---- The limit keys of the imitated node (docs/queues.md) ----
//
// A node admits jobs ahead of their leases. Here a key is asked when its job is next, so ready jobs reserve nothing.
// The keys still take turns as on a node. There, a job's turn is the moment at which it was both due and within its
// key's concurrency. So it is enough to remember when each of a key's slots became free.

const byMoment = (a: Moment, b: Moment): number => a[0] - b[0] || a[1] - b[1]

/** Each key has a line, and so do a queue's jobs without one. */
const lineOf = ({ queue, given }: StoredJob): string => keyIn(queue, given.limit?.key ?? '')

/** Within its key, a job keeps its place. */
const turnInLineOf = (job: StoredJob): Turn =>
  ({ ...turnOf(job), queue: lineOf(job), ...job.given.limit && { place: job.place ?? job.runAt } })

class ImitatedLimits {
  private readonly now: () => number
  private readonly keys = new Map<string, ImitatedLimitKey>()
  private readonly lines = new ImitatedTurns()
  private readonly waiting = new Map<string, { job: StoredJob; due: Moment; wasPassed: boolean }>()
  /** The enqueues whose numbers their keys have seen. */
  private readonly adopted = new WeakSet<NewJob>()
  private changeCount = 0

  readonly routes: Routes = {
    'GET /v1/queues/*/limits/*': (_, queue, name) => {
      const details = this.detailsOf(queue, name)
      if (!details) throw new Refusal(404, 'not_found', 'This key has neither an unfinished job nor an override.')
      return answerWith(200, details)
    },

    'PUT /v1/queues/*/limits/*': ({ body }, queue, name) => {
      this.change(queue, name, JSON.parse(body))
      return answerWith(200)
    },

    'DELETE /v1/queues/*/limits/*': (_, queue, name) => {
      this.change(queue, name, { concurrency: null, rate: null, paused: false })
      return answerWith(204)
    },
  }

  constructor(now: () => number) {
    this.now = now
  }

  /** Call it after each change of a job's state, options or `runAt`. */
  noteChange(job: StoredJob): void {
    const change = ++this.changeCount
    this.waiting.delete(job.id)
    this.lines.remove(job.id)
    if (isInLine(job)) {
      this.waiting.set(job.id, { job, due: [job.runAt, change], wasPassed: false })
      this.lines.put(turnInLineOf(job))
    }

    const key = this.keyOf(job)
    if (!key) return
    if (!this.adopted.has(job.given)) key.adopt(job.given.limit!)
    this.adopted.add(job.given)
    const hasStopped = job.state !== 'leased' && key.running.delete(job)
    if (hasStopped && key.numbers.concurrency) key.freed.push([this.now(), change])
  }

  /** Counts a job that starts. It has the token of its new lease. */
  takeSlot(job: StoredJob): void {
    const key = this.keyOf(job)
    if (this.slotFreedFor(job)) key?.freed.shift()
    key?.noteStart(job)
  }

  refund(job: StoredJob): void {
    this.keyOf(job)?.refund(job)
  }

  /** For a due job. It also waits while the first of its key does not fit, or cheap jobs would starve that one. */
  isHeld(job: StoredJob): boolean {
    const key = this.keyOf(job)
    return key !== undefined && [job, this.firstBeside(job)].some(each => key.holdOf(each))
  }

  /** The job that starts when `head` is the next due one of these types, in `queue` or in all. */
  choose(head: StoredJob, types: string[], queue: string | undefined): StoredJob | undefined {
    if (!head.given.limit) return head
    const open = !this.isHeld(this.firstBeside(head, types)) ? head
      : this.firstsOfLines(types, queue).sort((a, b) => byTurn(turnOf(a), turnOf(b))).find(job => !this.isHeld(job))
    if (!open?.given.limit) return open

    const passer = this.passerOf(open, types)
    this.waiting.get(open.id)!.wasPassed = passer !== undefined
    return passer ?? this.firstBeside(open, types)
  }

  /** The first due job in the line of a due job, among these types or all. */
  private firstBeside(job: StoredJob, types?: string[]): StoredJob {
    return this.waiting.get(this.lines.next(this.now(), types, lineOf(job))!)!.job
  }

  private firstsOfLines(types: string[], queue: string | undefined): StoredJob[] {
    return this.lines.nextOfEachQueue(this.now(), types).map(id => this.waiting.get(id)!.job)
      .filter(job => job.queue === (queue ?? job.queue))
  }

  /** The job of another key that goes before `head`, because it has the earliest turn. A job is passed only once. */
  private passerOf(head: StoredJob, types: string[]): StoredJob | undefined {
    const waiting = this.waiting.get(head.id)!
    // A job that has had its turn since it was due has the earliest one.
    if (waiting.wasPassed || head.keepsPlace || this.turnMomentOf(head) === waiting.due) return undefined

    const isEarlier = (a: StoredJob, b: StoredJob): boolean => byMoment(this.turnMomentOf(a), this.turnMomentOf(b)) < 0
    const first = this.firstsOfLines(types, head.queue)
      .filter(job => job.given.limit && priorityOf(job) === priorityOf(head))
      .reduce((best, job) => isEarlier(job, best) && !this.isHeld(job) ? job : best, head)
    return lineOf(first) === lineOf(head) ? undefined : first
  }

  private turnMomentOf(job: StoredJob): Moment {
    const { due } = this.waiting.get(job.id)!
    const freed = this.slotFreedFor(job)
    return freed && byMoment(freed, due) > 0 ? freed : due
  }

  /** Undefined if the key has a slot that was never used. */
  private slotFreedFor(job: StoredJob): Moment | undefined {
    const key = this.keyOf(job)
    if (!key) return undefined
    return key.running.size + key.freed.length >= (key.numbers.concurrency ?? Infinity) ? key.freed[0] : undefined
  }

  private change(queue: string, name: string, change: LimitChange): void {
    checkLimitChange(name, change)
    this.keyNamed(keyIn(queue, name)).change(change)
  }

  private detailsOf(queue: string, name: string): object | undefined {
    const line = keyIn(queue, name)
    const waiting = [...this.waiting.values()].map(({ job }) => job).filter(job => lineOf(job) === line)
    const due = waiting.filter(job => job.runAt <= this.now())
    const held = due.filter(job => this.isHeld(job)).sort((a, b) => byTurn(turnInLineOf(a), turnInLineOf(b)))
    return this.keys.get(line)?.details(name, waiting.length, due.length - held.length, held)
  }

  private keyOf(job: StoredJob): ImitatedLimitKey | undefined {
    return job.given.limit ? this.keyNamed(lineOf(job)) : undefined
  }

  private keyNamed(line: string): ImitatedLimitKey {
    if (!this.keys.has(line)) this.keys.set(line, new ImitatedLimitKey(this.now))
    return this.keys.get(line)!
  }
}

// ---- The jobs of the imitated node (docs/jobs.md) ----

/** Jobs that are kept, ended ones included. */
const imitatedJobsMax = 100_000
/** Attempts that `getJob` shows. */
const attemptsShownMax = 10
/** Milliseconds that `getJob` may wait. */
const jobWaitMax = 60_000

interface ImitatedJobs {
  routes: Routes
  waiting(): TestJob[]
  lines(): TestTribe['logs']
  /** Leases the job that is next among those of these types. Without `queue`, it may be in any. */
  leaseNext(types: string[], queue?: string): { leased: LeasedJob; shown: TestJob; isDead(): boolean } | undefined
}

function imitatedJobs({ now, waitFor }: TestClock): ImitatedJobs {
  const jobs = new Map<string, StoredJob>()
  const turns = new ImitatedTurns()
  const keys = new ImitatedKeys(now)
  const limits = new ImitatedLimits(now)
  const isTooLate = (job: StoredJob, start = now()): boolean => start >= (deadlineToStart(job) ?? Infinity)
  const sequences = new ImitatedSequences({ now, isTooLate, cancel, noteChange: job => setState(job, job.state) })

  /** Every change of a job's state, options or `runAt` ends here, so that indexes and its parent's counts follow. */
  function setState(job: StoredJob, state: StoredJob['state']): void {
    const { parent } = job
    if (parent) {
      parent.childStates![job.state]--
      parent.childStates![state]++
    }
    job.state = state

    sequences.noteChange(job)
    if (isInLine(job)) turns.put(turnOf(job))
    else turns.remove(job.id)
    limits.noteChange(job)
  }

  function waitUntilDue(job: StoredJob, runAt: number): void {
    job.runAt = runAt
    setState(job, 'waiting')
  }

  /** Gives the payload and options to the job that has the same `debounce` or `replace` key, and returns that job. */
  function maybeReplace(queue: string, given: NewJob): StoredJob | undefined {
    const job = keys.replaceable(queue, given)
    if (!job) return undefined

    const dueAt = dueTimeOf(given, now())
    const latest = given.debounce ? job.enqueuedAt + debounceTimesOf(given.debounce).max : Infinity
    // A job that is due keeps its place, unless a replacement puts it off.
    const moves = job.runAt > now() || given.replace && dueAt > now()
    job.given = given
    waitUntilDue(job, moves ? Math.min(dueAt, latest) : job.runAt)
    job.startBy = startByOf(given, Math.max(job.runAt, now()))
    return job
  }

  function checkRoomFor(count: number): void {
    if (jobs.size + count > imitatedJobsMax) throw notImitated(`more than ${imitatedJobsMax} jobs`)
  }

  function add(queue: string, given: NewJob, idempotencyKey?: string): StoredJob {
    checkRoomFor(1)
    const enqueuedAt = now()
    const runAt = dueTimeOf(given, enqueuedAt)
    const job: StoredJob = {
      id: nextSerial(), queue, given, idempotencyKey, state: 'waiting', enqueuedAt, runAt,
      startBy: startByOf(given, runAt), attempt: 0, attempts: [], steps: new ImitatedSteps(), log: new ImitatedLog(),
    }
    jobs.set(job.id, job)
    sequences.maybeJoin(job)
    setState(job, 'waiting')
    keys.noteNew(job)
    return job
  }

  /** Returns the job that has the same unique key. Its deadline must not drop the new request unrun. */
  function maybeAbsorb(queue: string, given: NewJob): StoredJob | undefined {
    const holder = keys.uniqueHolder(queue, given)
    // A window outlasts its job anyway, and a dead holder blocks its sequence until somebody decides.
    if (!holder || holder.state === 'dead' || holder.given.unique!.until === 'window') return holder
    if (holder.state === 'waiting' && isTooLate(holder)) {
      cancel(holder, 'expired')
      return undefined
    }
    const startBy = startByOf(given, dueTimeOf(given, now()))
    holder.startBy &&= startBy && Math.max(startBy, holder.startBy)
    return holder
  }

  function enqueue(given: NewJob, headers: Asked['headers'], idempotencyKey?: string): { id: string; duplicate?: true } {
    const queue = given.queue ?? jobDefaults.queue
    const traced = withTrace(given, headers)
    const holder = maybeAbsorb(queue, traced) ?? maybeReplace(queue, traced)
    return holder ? { id: holder.id, duplicate: true } : { id: add(queue, traced, idempotencyKey).id }
  }

  function enqueueOnce(given: NewJob, key: string, { headers, query }: Asked): Answer {
    // The client sends `keyFor` with the keys that it makes up itself.
    const keyFor = query.get('keyFor') as TimeSpan | null
    return keys.once(given.queue ?? jobDefaults.queue, key, given, keyFor ?? '24h', () => {
      const enqueued = enqueue(given, headers, keyFor || key.endsWith(fillerKeyEnd) ? undefined : key)
      return answerWith(enqueued.duplicate ? 200 : 202, enqueued)
    })
  }

  function enqueueOne(asked: Asked): Answer {
    const given: NewJob = JSON.parse(asked.body)
    const key = asked.headers['Idempotency-Key']!
    checkJob(given, now())
    checkIdempotencyKey(key, 'invalid_parameter')
    return enqueueOnce(given, key, asked)
  }

  function enqueueBatch(asked: Asked): Answer {
    const body: { jobs: NewJob[]; keys?: string[]; traces?: string[] } = JSON.parse(asked.body)
    const { jobs: batch, keys: ownKeys, traces } = body
    batch.forEach((given, index) => checkJob(given, now(), `/jobs/${index}`))
    ownKeys?.forEach(key => checkIdempotencyKey(key, 'invalid_body'))
    checkRoomFor(batch.length)
    // The client makes up the key of a whole batch, and has no reason to repeat one here.
    if (!ownKeys) return answerWith(202, { results: batch.map(given => enqueue(given, asked.headers)) })

    const results = batch.map((given, index) => batchResultOf(
      () => enqueueOnce(given, ownKeys[index]!, askedWithTrace(asked, traces?.[index]))))
    const failed = results.find(result => result.problem)
    return answerWith(failed?.status ?? 202, { ...failed?.problem, results })
  }

  /** Cancels a job that must not run any more. */
  function maybeDiscard(job: StoredJob): boolean {
    const reason = yieldsToNewer(job) ? 'replaced' : isTooLate(job) ? 'expired' : undefined
    if (reason) cancel(job, reason)
    return reason !== undefined
  }

  function nextDue(types: string[], queue?: string): StoredJob | undefined {
    for (;;) {
      sequences.admit()
      const head = jobs.get(turns.next(now(), types, queue) ?? '')
      const job = head && limits.choose(head, types, queue)
      if (!job || !maybeDiscard(job)) return job
    }
  }

  function lease(job: StoredJob): LeasedJob {
    job.token = nextSerial()
    job.place ??= job.runAt
    limits.takeSlot(job)
    keys.noteStart(job)
    setState(job, 'leased')
    job.keepsPlace = false
    job.stepCounts = [...job.stepCounts ?? [], job.steps.list().length].slice(-2)
    job.attempts = [...job.attempts, { number: ++job.attempt, outcome: 'running' }].slice(-attemptsShownMax)
    job.log.beginLease(job.attempt, now())
    const { limit, timeout } = job.given
    return JSON.parse(JSON.stringify({
      ...fieldsOf(job), token: job.token, limitKey: limit?.key, ...leaseOffers,
      ...timeout && { timeout: spanText(inMilliseconds(timeout, 'timeout')) },
    }))
  }

  function stateOf(job: StoredJob): JobDetails['state'] {
    if (job.state !== 'waiting') return job.state
    if (job.isBehind) return 'held'
    if (job.runAt <= now()) return limits.isHeld(job) ? 'held' : 'ready'
    return job.attempts.at(-1)?.outcome === 'failed' ? 'retrying' : 'scheduled'
  }

  /** The time that a node shows for a delayed or finished job. */
  function stateTimeOf(job: StoredJob): { runAt?: Date; finishedAt?: Date } {
    if (['ready', 'held', 'leased'].includes(stateOf(job))) return {}
    return job.state === 'waiting' ? { runAt: new Date(job.runAt) } : { finishedAt: new Date(job.finishedAt!) }
  }

  function isAsSeen(job: StoredJob, seen: { state: string; at?: string }): boolean {
    const { runAt, finishedAt } = stateTimeOf(job)
    return seen.state === stateOf(job) && seen.at === (runAt ?? finishedAt)?.toISOString()
  }

  function known(id: string): StoredJob {
    const job = jobs.get(id)
    if (!job) throw new Refusal(404, 'not_found', 'There is no such job.')
    return job
  }

  function end(job: StoredJob, state: 'completed' | 'dead' | 'cancelled', outcome?: object): void {
    setState(job, state)
    job.finishedAt = now()
    job.keepsPlace = false
    job.place = undefined
    keys.noteEnd(job)
    if (job.parent) maybeWake(job.parent)
    const next = { completed: job.given.onComplete, dead: job.given.onDead, cancelled: undefined }[state]
    if (!next) return
    const payload = { payload: next.payload ?? null, parent: { id: job.id, state, attempt: job.attempt, ...outcome } }
    add(job.queue, { ...next, payload, tags: [...next.tags ?? [], `parent:${job.id}`] })
  }

  function cancel(job: StoredJob, reason?: StoredJob['cancelReason']): void {
    if (job.state === 'leased') job.attempts.at(-1)!.outcome = 'cancelled'
    job.cancelReason = reason
    end(job, 'cancelled')
  }

  function maybeWake(parent: StoredJob): void {
    if (parent.state === 'completed' || parent.state === 'cancelled') return
    const counts = joinResultOf(parent)
    if (counts && parent.steps.endJoins(counts, now()) && isReleased(parent)) putBack(parent, 0)
  }

  function addChildren(parent: StoredJob, children: NewJob[]): void {
    parent.children ??= []
    parent.childStates ??= { waiting: 0, leased: 0, completed: 0, dead: 0, cancelled: 0 }
    for (const given of children) {
      const child = add(parent.queue, { ...given, tags: [...given.tags ?? [], `parent:${parent.id}`] })
      child.parent = parent
      parent.children.push(child)
      parent.childStates.waiting++
    }
  }

  /** Oldest first, or in the order of their sequence. */
  function matching(query: URLSearchParams): StoredJob[] {
    const { queue, type, state, tag, parent, sequence, key, endedAfter, endedBefore } = filtersOf(query)
    const wantsUnfinished = state === 'unfinished'
    const children = parent ? jobs.get(parent)?.children ?? [] : undefined
    // No child has a sequence.
    const candidates = sequence ? (children ? [] : sequences.list(queue!, sequence)) : children ?? [...jobs.values()]
    return candidates.filter(job => job.queue === (queue ?? job.queue) && job.given.type === (type ?? job.given.type)
      && (!key || job.given.limit?.key === key) && hasEndedWithin(job, endedAfter, endedBefore)
      && (wantsUnfinished ? isUnfinished(job) : !state || stateOf(job) === state) && (!tag || job.given.tags?.includes(tag)))
  }

  const summaryOf = (job: StoredJob): object =>
    ({ ...fieldsOf(job), ...stateTimeOf(job), ...sequences.standingOf(job), state: stateOf(job), result: job.result })

  function listed(job: StoredJob): object {
    const state = stateOf(job)
    const error = state === 'dead' || state === 'retrying' ? job.attempts.at(-1)?.error : undefined
    const lastError = error ? { class: error.class, message: error.message } : null
    return { ...summaryOf(job), lastError, trace: undefined }
  }

  function heldWith(body: string, id: string): StoredJob {
    const { token, log } = JSON.parse(body)
    const job = known(id)
    if (job.token === token) job.log.append(log)
    const isCancelled = job.state === 'cancelled' && job.token === token
    if (isCancelled) throw new Refusal(409, 'job_cancelled', 'The job has been cancelled.')
    if (job.state !== 'leased' || job.token !== token) throw new Refusal(409, 'lease_lost', 'The lease has ended.')
    return job
  }

  /** A route for the worker that holds a job's lease. `outcome` is noted for the attempt. */
  const forHolder = (outcome: string, change: (job: StoredJob, report: any) => void) => ({ body }: Asked, id: string): Answer => {
    const report = JSON.parse(body)
    if (outcome !== 'running') sequences.shortenHold(known(id), report.token)
    const job = heldWith(body, id)
    noteOutcome(job, outcome, report)
    change(job, report)
    return answerWith(200, { state: stateOf(job) })
  }

  const putBack = (job: StoredJob, milliseconds: number): void => waitUntilDue(job, now() + milliseconds)

  /** A job that can never start again must not keep its key, or its parent waiting. */
  function putBackOrExpire(job: StoredJob, milliseconds: number): void {
    if (isTooLate(job, now() + milliseconds)) cancel(job, 'expired')
    else putBack(job, milliseconds)
  }

  const isParkedOnWait = (job: StoredJob): boolean => stateOf(job) === 'scheduled' && job.steps.hasOpenWait(now())

  /** Why only a forced retry may run the job, if that is so. */
  function reasonToSpare(job: StoredJob, from: string | undefined, takesCompleted: boolean): string | undefined {
    if (job.state === 'completed' && !takesCompleted) return 'The job has completed.'
    if (!from && isParkedOnWait(job)) return 'The job is in one of its waits.'
    if (sequences.isOvertaken(job)) return 'Its sequence has gone on, so later jobs may have run.'
    return keys.isTakenOver(job) ? 'A newer job has taken its key.' : undefined
  }

  function notify(job: StoredJob, { name, result }: ReturnType<typeof notificationOf>): Answer {
    const { step, endsWait } = job.steps.notify(name, result, now(), ['completed', 'cancelled'].includes(job.state))
    if (endsWait && isReleased(job)) putBack(job, 0)
    return answerWith(200, step)
  }

  /** Returns how many of its descendants it has cancelled. */
  function cancelWithChildren(job: StoredJob, query: URLSearchParams): number {
    const unfinished = query.get('children') === 'false' ? [] : descendantsOf(job).filter(isUnfinished)
    if (query.has('force')) sequences.endHoldsOf(job)
    else sequences.maybeHold(job)
    if (isCancellable(job)) cancel(job)
    for (const descendant of unfinished) cancel(descendant)
    return unfinished.length
  }

  const routes: Routes = {
    ...limits.routes,
    'POST /v1/jobs': enqueueOne,
    'POST /v1/jobs/batch': enqueueBatch,

    async 'POST /v1/queues/*/lease'({ body, signal }, queue) {
      const request = JSON.parse(body)
      checkLease(request)
      const { types, max, wait } = request
      const leased = await waitFor(() => {
        const next: LeasedJob[] = []
        for (let job; next.length < max && (job = nextDue(types, queue));) next.push(lease(job))
        return next.length ? next : undefined
      }, inMilliseconds(wait, 'wait'), signal)
      return answerWith(200, { jobs: leased ?? [] })
    },

    // No queue has rules of its own, so none holds jobs back.
    'GET /v1/queues/*': (_, name) => answerWith(200, { name, paused: false }),

    // A lease never expires, as its worker lives in the same process.
    'POST /v1/jobs/*/extend': forHolder('running', (job, { progress }) => { job.progress = progress ?? job.progress }),

    'POST /v1/jobs/*/complete': forHolder('completed', (job, { result }) => {
      job.result = result
      end(job, 'completed', { result: result ?? null })
    }),

    'POST /v1/jobs/*/fail': forHolder('failed', (job, { error, retry, retryIn, retryAfter = 0 }) => {
      if (retry === false || job.attempt >= attemptsMaxOf(job)) return end(job, 'dead', { error })
      if (!job.steps.list().length && sequences.isOutdated(job)) return cancel(job, 'replaced')
      const pause = Math.max(pauseAfter(job.attempt, job.given), inMilliseconds(retryAfter, 'retryAfter'))
      putBackOrExpire(job, retryIn ? inMilliseconds(retryIn, 'retryIn') : pause)
    }),

    'POST /v1/jobs/*/release': forHolder('released', (job, { retryIn = 0, refund }) => {
      job.attempt--
      const delay = inMilliseconds(retryIn, 'retryIn')
      job.keepsPlace = delay === 0 && job.savedWith === job.token
      if (refund) limits.refund(job)
      // With its old place, a job that is always released would block its key.
      if (delay === 0 && !job.keepsPlace) job.place = undefined
      putBackOrExpire(job, delay)
    }),

    'POST /v1/jobs/settle'(asked) {
      const results = JSON.parse(asked.body).settlements.map(({ id, outcome, ...report }: Settlement) => batchResultOf(
        () => routes[`POST /v1/jobs/*/${outcome}`]!({ ...asked, body: JSON.stringify(report) }, id) as Answer))
      return answerWith(200, { results })
    },

    'GET /v1/jobs/*/steps': (_, id) => answerWith(200, { steps: known(id).steps.list() }),

    'GET /v1/jobs/*/log': ({ query }, id) =>
      answerWith(200, { ...known(id).log.page(Number(query.get('from'))), state: stateOf(known(id)) }),

    'POST /v1/jobs/*/step'({ body }, id) {
      const { name, result } = JSON.parse(body)
      return answerWith(200, saveStep(heldWith(body, id), name, result).step)
    },

    'POST /v1/jobs/*/children'({ body, headers }, id) {
      const { name, jobs: children } = JSON.parse(body)
      const parent = heldWith(body, id)
      checkChildren(children, parent.queue, now())
      checkRoomFor(children.length)
      const { step, isNew } = saveStep(parent, name, { count: children.length })
      if (isNew) addChildren(parent, children.map((child: NewJob) => withTrace(child, headers, true)))
      return answerWith(200, step)
    },

    'POST /v1/jobs/*/wait'({ body }, id) {
      const { name, delay, runAt, on, children } = JSON.parse(body)
      const job = heldWith(body, id)
      const until = runAt ? Date.parse(runAt) : now() + inMilliseconds(delay, 'delay')
      const step = children ? job.steps.join(name, until, now(), joinResultOf(job))
        : job.steps.wait(name, until, now(), { on })
      if (step.state === 'waiting') {
        noteOutcome(job, 'released', {})
        job.attempt--
        waitUntilDue(job, step.until!)
      }
      return answerWith(200, step)
    },

    'POST /v1/jobs/*/notify': ({ body }, id) => notify(known(id), notificationOf(body)),

    'POST /v1/jobs/notify'({ body, query }) {
      const notification = notificationOf(body)
      const counts = { unfinished: 0, notified: 0, notifiedFinished: 0 }
      for (const job of matching(query)) {
        const { state } = Object(batchResultOf(() => notify(job, notification)))
        if (isUnfinished(job)) counts.unfinished++
        if (state === 'notified') counts[isUnfinished(job) ? 'notified' : 'notifiedFinished']++
      }
      return answerWith(200, { ...counts, next: null })
    },

    // One page has all jobs, the newest first unless it lists a sequence.
    'GET /v1/jobs'({ query }) {
      const items = matching(query).map(listed)
      return answerWith(200, { items: query.has('sequence') ? items : items.reverse(), next: null })
    },

    'GET /v1/jobs/*'({ query }, id) {
      if (inMilliseconds(query.get('wait') as TimeSpan ?? 0, 'wait') > jobWaitMax) {
        throw new Refusal(422, 'invalid_parameter', 'wait may be up to a minute')
      }
      const job = known(id)
      if (query.has('wait') && isUnfinished(job)) throw notImitated('waiting for a job to end')
      const startBy = deadlineToStart(job)
      return answerWith(200, {
        ...summaryOf(job), attempts: job.attempts, progress: job.progress, ...startBy && { startBy: new Date(startBy) },
        ...isOneAtATime(job) && { oneAtATime: true }, ...job.children && { children: childCountsOf(job) },
      })
    },

    'POST /v1/jobs/*/cancel'({ query }, id) {
      const job = known(id)
      const children = query.get('children')
      const cancelledChildren = cancelWithChildren(job, query)
      if (job.state !== 'cancelled' && !cancelledChildren && children !== 'true') throw wrongState()
      return answerWith(200, { state: job.state, ...children !== 'false' && { cancelledChildren } })
    },

    'POST /v1/jobs/cancel'({ query }) {
      const tagged = matching(query)
      const count = tagged.filter(isCancellable).length
      for (const job of tagged.reverse()) cancelWithChildren(job, query)
      return answerWith(200, { jobs: count, next: null, parents: [] })
    },

    'POST /v1/jobs/*/retry'({ body, query }, id) {
      const { seen, from } = retryRequestOf(body)
      const job = known(id)
      if (job.state === 'leased' || job.isBehind || seen && !isAsSeen(job, seen)) throw wrongState()
      const reason = query.get('force') === 'true' ? undefined : reasonToSpare(job, from, query.has('completed'))
      if (reason) throw new Refusal(409, 'job_spared', reason)

      if (from) job.steps.forgetFrom(from, Boolean(job.children))
      if (isReleased(job)) job.steps.endOpenWaits()
      if (job.state !== 'waiting') {
        job.attempt = 0
        job.token = undefined
        job.result = undefined
      }
      job.startBy = undefined
      job.cancelReason = undefined
      keys.noteRetry(job)
      sequences.maybeJoin(job)
      if (job.state !== 'waiting' || job.runAt > now()) putBack(job, 0)
      return answerWith(200)
    },
  }

  /** A hold may have ended before a request, and the request may open a sequence. */
  function withAdmission<Result>(act: () => Result): Result {
    sequences.admit()
    const result = act()
    sequences.admit()
    return result
  }

  return {
    routes: Object.fromEntries(Object.entries(routes).map(
      ([pattern, route]) => [pattern, (...request) => withAdmission(() => route(...request))])),
    waiting: () => withAdmission(() => [...jobs.values()].filter(job => job.state === 'waiting').map(shownJob)),
    lines: () => [...jobs.values()].flatMap(shownLines),
    leaseNext(types, queue) {
      const job = nextDue(types, queue)
      return job && { leased: lease(job), shown: shownJob(job), isDead: () => job.state === 'dead' }
    },
  }
}

// ---- The channels of the imitated node (docs/channels.md) ----
//
// They record what the application asks for. No page can listen to them.

/** A node's limits. A plain time is in milliseconds. */
const eventBytesMax = 16 << 10
const eventKeyBytesMax = 512
const eventKeyTime = 86_400_000
const grantChannelsMax = 32
const grantTimeMax = '1h'

/** Events, grants and revocations together. */
const imitatedRecordsMax = 100_000

interface ImitatedChannels extends Pick<TestTribe, 'events' | 'grants' | 'revocations'> {
  routes: Routes
}

function imitatedChannels({ now }: TestClock): ImitatedChannels {
  const events: TestTribe['events'] = []
  const grants: TestTribe['grants'] = []
  const revocations: string[] = []
  /** By channel and idempotency key. */
  const published = new Map<string, { id: string; body: string; until: number }>()

  /** Returns an id in the form that a node uses. */
  function record<Item>(list: Item[], item: Item): string {
    const count = events.length + grants.length + revocations.length
    if (count >= imitatedRecordsMax) throw notImitated(`more than ${imitatedRecordsMax} events, grants and revocations`)
    list.push(item)
    return `${Math.floor(now())}-${count}`
  }

  const routes: Routes = {
    'POST /v1/channels/*/events'({ body, headers }, channel) {
      const key = headers['Idempotency-Key']!
      if (utf8Of(body).length > eventBytesMax) {
        throw new Refusal(413, 'payload_too_large', `The event has more than ${eventBytesMax} bytes.`)
      }
      if (key.length > eventKeyBytesMax) {
        throw new Refusal(422, 'invalid_parameter', `Idempotency-Key has more than ${eventKeyBytesMax} bytes.`)
      }

      const name = JSON.stringify([channel, key])
      const first = published.get(name)
      if (first && now() <= first.until) {
        if (first.body !== body) throw new Refusal(422, 'idempotency_key_reused', 'This key was used with other data.')
        return answerWith(200, { id: first.id })
      }

      const id = record(events, { channel, data: JSON.parse(body) })
      published.set(name, { id, body, until: now() + eventKeyTime })
      return answerWith(200, { id })
    },

    'POST /v1/channels/*/revoke': (_, channel) => answerWith(200, { id: record(revocations, channel) }),

    'POST /v1/grants'({ body }) {
      const { channels, ttl = '30m' } = JSON.parse(body)
      const time = inMilliseconds(ttl, 'ttl')
      if (channels.length < 1 || channels.length > grantChannelsMax) {
        throw new Refusal(422, 'invalid_body', `/channels must have 1 to ${grantChannelsMax} names`)
      }
      spanBetween('1ms', grantTimeMax)(ttl, '/ttl')

      const expiresAt = new Date(now() + time)
      record(grants, { channels, expiresAt })
      return answerWith(200, { grant: randomName(), expiresAt })
    },
  }

  return { events, grants, revocations, routes }
}

// ---- A node in memory, for tests ----
//
// It answers the requests that the client would send, so encoding, options and failures take the same way as in
// production. It sets no timer: whatever depends on time looks at the clock when it is asked.

/** Requests that wait for a job or a value at the same time. */
const imitatedWaitsMax = 10_000

interface ImitatedNode extends Pick<StandIn, 'answer' | 'now'> {
  jobs: ImitatedJobs
  schedules: { list(): TestSchedule[] }
  channels: ImitatedChannels
  advance(milliseconds: number): void
  /** Opens a breaker until further notice, or closes it and forgets its calls. */
  setBreaker(name: string, isOpen: boolean): void
  /** Ends the requests that wait. */
  end(): void
}

function testClock(): TestClock & Pick<ImitatedNode, 'advance' | 'end'> & { wake(): void } {
  let offset = 0
  let hasEnded = false
  const sleepers: (() => void)[] = []
  const now = (): number => Date.now() + offset

  function wake(): void {
    for (const resolve of sleepers.splice(0)) resolve()
  }

  return {
    now,
    wake,

    async waitFor(look, milliseconds, signal) {
      const deadline = now() + milliseconds
      while (!hasEnded && !signal?.aborted) {
        const found = look()
        if (found !== undefined || now() >= deadline) return found
        if (sleepers.length >= imitatedWaitsMax) throw notImitated(`more than ${imitatedWaitsMax} requests that wait`)
        signal?.addEventListener('abort', wake)
        await new Promise<void>(resolve => sleepers.push(resolve))
        signal?.removeEventListener('abort', wake)
      }
      return undefined
    },

    advance(milliseconds) {
      offset += milliseconds
      wake()
    },

    end() {
      hasEnded = true
      wake()
    },
  }
}

/** They follow the rule that a process uses when no node answers, which has the nodes' default settings. */
function imitatedBreakers({ now }: TestClock): Pick<ImitatedNode, 'setBreaker'> & { routes: Routes } {
  const breakers = new Map<string, ReturnType<typeof ownBreaker>>()
  const forcedOpen = new Set<string>()

  function named(name: string): ReturnType<typeof ownBreaker> {
    if (!breakers.has(name)) breakers.set(name, ownBreaker(now))
    return breakers.get(name)!
  }

  return {
    setBreaker(name, isOpen) {
      breakers.delete(name)
      if (isOpen) forcedOpen.add(name)
      else forcedOpen.delete(name)
    },

    routes: {
      'POST /v1/breakers/*/acquire'(_, name) {
        if (forcedOpen.has(name)) return answerWith(200, { allow: false, state: 'forced_open' })
        const { allow, isProbe } = named(name).acquire()
        return answerWith(200, { allow, state: !allow ? 'open' : isProbe ? 'half_open' : 'closed' })
      },

      'POST /v1/breakers/*/report'({ body }, name) {
        for (const { outcome, status } of JSON.parse(body).reports) {
          if (outcome !== 'ignored' || status) named(name).note(outcome === 'failure' && !isCallerError({ status }))
        }
        return answerWith(204)
      },
    },
  }
}

/** They are recorded, but never tick (docs/schedules.md). */
function imitatedSchedules({ now }: TestClock): ImitatedNode['schedules'] & { routes: Routes } {
  const schedules = new Map<string, TestSchedule>()

  /** A schedule that was only meant to move would fire in both queues. */
  function checkIsNotDoubled(id: string, type: string): void {
    const other = [...schedules.values()].find(each => each.id === id && each.type === type)
    if (!other) return
    const detail = `The queue '${other.queue}' has a schedule with this id and job type. `
      + 'Delete that one, or keep both with alsoInOtherQueues.'
    throw new Refusal(409, 'conflict', detail, { queue: other.queue })
  }

  const routes: Routes = {
    'PUT /v1/queues/*/schedules/*'({ body, query }, queue, id) {
      const { cron, timeZone = 'UTC', job, ...own } = JSON.parse(body)
      checkSchedule(job, own, now())
      if (!schedules.has(keyIn(queue, id)) && !query.has('alsoInOtherQueues')) checkIsNotDoubled(id, job.type)

      const { type, payload, options } = shownParts(job)
      schedules.set(keyIn(queue, id), { id, cron, timeZone, type, payload, queue, options: { ...options, ...own } })
      return answerWith(200)
    },

    'DELETE /v1/queues/*/schedules/*': (_, queue, id) => answerWith(schedules.delete(keyIn(queue, id)) ? 204 : 404),
  }

  return { routes, list: () => [...schedules.values()] }
}

function imitatedNode(): ImitatedNode {
  const time = testClock()
  const jobs = imitatedJobs(time)
  const schedules = imitatedSchedules(time)
  const channels = imitatedChannels(time)
  const breakers = imitatedBreakers(time)
  const routes = Object.entries<Routes[string]>({
    ...imitatedCache(time), ...jobs.routes, ...schedules.routes, ...channels.routes, ...breakers.routes,
    'POST /v1/metrics/events': () => answerWith(202),
  }).map(([pattern, route]) => ({ pattern: new RegExp(`^${pattern.replace(/\*/g, '([^/]*)')}$`), route }))

  return {
    jobs, schedules, channels, now: time.now, advance: time.advance, end: time.end, setBreaker: breakers.setBreaker,

    async answer(method, target, { body = '', headers = {}, signal }) {
      const [path, search = ''] = target.split('?')
      const request = `${method} ${path}`
      const match = routes.find(({ pattern }) => pattern.test(request))
      if (!match) throw notImitated(request)
      // Only the list of tags has plain commas. Once decoded, they could not be told from a comma within a tag.
      const query = new URLSearchParams(search.replace(/,/g, '&tags='))
      try {
        const names = match.pattern.exec(request)!.slice(1).map(decodeURIComponent)
        return await match.route({ query, headers, body, signal }, ...names)
      } catch (error) {
        if (error instanceof Refusal) return error.answer
        throw error
      } finally {
        time.wake()
      }
    },
  }
}

// ---- The table of an outbox (docs/outbox.md) ----
//
// The Python client has the same table, and either client may send the other's rows. Drivers disagree about all types
// but text, so parameters and results are text, and the statements cast them. They also disagree about the result of a
// DELETE or UPDATE, so each statement of a relay is a SELECT.
//
// No statement may get dearer with the backlog, although PostgreSQL's statistics mostly come from an empty table.

/** Rows and bytes of one page, which is one request to a node. A larger row is a page by itself. */
const pageRowsMax = 100
const pageBytesMax = 256 << 10
/** A table with fewer rows, none of them large, is read whole. That costs less than planning the lookups of a page. */
const smallTableRows = 16
/** How long a table that was not small is taken to stay so. */
const largeTableTime = 10_000
/** A statement without an answer after this time is given up, so that a dead connection cannot stop a relay. */
const statementTime = 10_000
const parkedErrorLengthMax = 1000

/** The first letters of the lines of a sequence, and of a call on a tag. Neither is a hex digit. */
const sequenceMark = 's'
const callMark = 't'

const missingTableCodes = ['42P01', 'P2021', 'TableDoesNotExist']

interface NewOutboxRow {
  /** The job's idempotency key, or the call's `once`. */
  key: string
  /** Shared by the jobs that replace each other, by those of a sequence, or by the calls on one tag. */
  line: string | null
  /** The job or call as JSON. A repeat of a key must have the same bytes. */
  body: string
  trace: string | null
}

interface OutboxRow extends NewOutboxRow {
  seq: string
  isParked: boolean
  /** It is not parked, and no row before its page holds up its line. Other rows have a body only if calls wait. */
  isSendable: boolean
  /** Its line has a parked row in this page, or before the first row that holds it up. */
  hasParkedInLine: boolean
}

/** Rows in the order of their `seq`, without a gap, as they were at one moment. */
interface OutboxPage {
  /** No row can lie before it. */
  isFirst: boolean
  rows: OutboxRow[]
  isLast: boolean
  /** A notification or cancellation waits somewhere in the table. */
  hasCalls: boolean
  /** Where the table's last page begins, about. Only a full page tells. */
  tailSeq: string | null
}

type ListedRow = NewOutboxRow
  & Record<'seq' | 'parked' | 'sendable' | 'parked_in_line' | 'calls' | 'found', string> & { tail: string | null }

interface OutboxCounts {
  database: string
  waiting: number
  /** The age of the oldest waiting row; 0 if there are none. */
  oldestSeconds: number
  parked: number
}

const insertSQL = `
  INSERT INTO tribe_outbox (key, line, body, trace, created_at)
  VALUES ($1::text, $2::text, $3::text, $4::text, clock_timestamp())`

const smallTableSQL = `
  SELECT seq::text AS seq, key::text, line::text, trace, (error IS NOT NULL)::text AS parked,
    CASE WHEN octet_length(body) <= ${pageBytesMax / smallTableRows} THEN body END AS body
  FROM tribe_outbox ORDER BY tribe_outbox.seq LIMIT ${smallTableRows}`

/**
 * Always true. It makes a plan for all parameters look so dear that PostgreSQL never keeps one from an empty table,
 * which it would do for drivers that prepare their statements.
 */
const planAfresh = '($1::text IS NOT NULL OR (SELECT count(*) FROM generate_series(1, 5000000)) = 0)'

/**
 * One row, which PostgreSQL takes for 100,000. A join with it makes sorting look so dear that ORDER BY with LIMIT always
 * follows an index. Otherwise the planner sorts a whole backlog, which it takes to have a row or two.
 */
const manySQL = 'many AS (SELECT generate_series(1, 1000000) LIMIT (SELECT 1))'

/**
 * Only the index of lines has the order that `>=` needs. Each line is looked up once, because the way to its first row
 * leads over those that await a vacuum.
 */
const firstOfLineSQL = (condition: string): string => `
  CASE WHEN line IS NOT NULL AND row_number() OVER (PARTITION BY line ORDER BY seq) = 1 THEN (
    SELECT seq FROM tribe_outbox, many WHERE line >= own.line AND (${condition}) ORDER BY line, seq LIMIT 1) END`

/**
 * A parked row of a sequence stays the start of its line, because the later jobs must not run without it.
 * `octet_length` does not read a large body.
 */
const pageSQL = `
  WITH ${manySQL}, listed AS (
    SELECT *, ${firstOfLineSQL('true')} AS first_seq,
      ${firstOfLineSQL(`error IS NULL OR substr(line, 1, 1) = '${sequenceMark}'`)} AS start_seq,
      coalesce((SELECT substr(line, 1, 1) FROM tribe_outbox, many WHERE line >= '${callMark}' ORDER BY line LIMIT 1)
        = '${callMark}', false) AS calls
    FROM (
      SELECT seq, key, line, body, trace, error FROM tribe_outbox, many WHERE seq > $1::text::bigint
      ORDER BY seq LIMIT ${pageRowsMax}) own
  ), judged AS (
    SELECT *, error IS NULL AND coalesce(min(start_seq) OVER by_line, seq) > $1::text::bigint AS sendable,
      bool_or(error IS NOT NULL OR first_seq IS DISTINCT FROM start_seq) OVER by_line AS parked_in_line
    FROM listed WINDOW by_line AS (PARTITION BY line)
  ), measured AS (
    SELECT *, count(*) OVER () AS found, row_number() OVER by_seq AS place,
      sum(CASE WHEN sendable OR calls THEN octet_length(body) ELSE 0 END) OVER by_seq AS bytes
    FROM judged WINDOW by_seq AS (ORDER BY seq))
  SELECT seq::text AS seq, key::text, line::text, CASE WHEN sendable OR calls THEN body ELSE '' END AS body, trace,
    (error IS NOT NULL)::text AS parked, sendable::text, parked_in_line::text, calls::text, found::text,
    CASE WHEN found = ${pageRowsMax} THEN (
      SELECT seq - ${pageRowsMax} FROM tribe_outbox, many ORDER BY seq DESC LIMIT 1)::text END AS tail
  FROM measured WHERE place = 1 OR bytes <= ${pageBytesMax} ORDER BY place`

/** PostgreSQL takes a range whose ends it cannot see to be narrow. For a list, it may scan the table. */
const inRangeSQL = 'seq BETWEEN (SELECT $2::text::bigint) AND (SELECT $3::text::bigint)'

/** A Python relay locks its rows while it sends them. It ends those rows itself, so nothing here waits for it. */
const deleteSQL = `
  WITH deleted AS (
    DELETE FROM tribe_outbox WHERE ${inRangeSQL} AND seq + 0 = ANY (ARRAY(
      SELECT seq FROM tribe_outbox WHERE ${planAfresh} AND ${inRangeSQL} AND seq + 0 = ANY ($1::text::bigint[])
      FOR UPDATE SKIP LOCKED))
    RETURNING seq)
  SELECT seq::text AS seq FROM deleted`

const listParkedSQL = `
  SELECT seq::text AS seq FROM tribe_outbox
  WHERE ${planAfresh} AND line = $1::text AND seq < $2::text::bigint AND error IS NOT NULL`

const parkSQL = `
  WITH parked AS (
    UPDATE tribe_outbox SET error = $2::text WHERE seq = (
      SELECT seq FROM tribe_outbox WHERE ${planAfresh} AND seq = $1::text::bigint AND error IS NULL
      FOR UPDATE SKIP LOCKED)
    RETURNING seq)
  SELECT seq::text AS seq FROM parked`

const countSQL = `
  SELECT current_database()::text AS database, (count(*) - count(error))::text AS waiting, count(error)::text AS parked,
    greatest(floor(extract(epoch FROM now() - min(created_at) FILTER (WHERE error IS NULL))), 0)::text AS oldest
  FROM tribe_outbox`

/** Other errors stay as they are, because the application may repeat its transaction by their codes. */
async function runStatement(query: OutboxQuery, sql: string, values: (string | null)[]): Promise<unknown> {
  try {
    return await query(sql, values)
  } catch (cause) {
    if (!hasCode(cause, missingTableCodes)) throw cause
    const message = 'The table tribe_outbox is missing. Add it to your schema, and migrate the database'
    throw Object.assign(new TribeError(message, 0, 'no_outbox_table'), { cause })
  }
}

async function insertOutboxRow(query: OutboxQuery, { key, line, body, trace }: NewOutboxRow): Promise<void> {
  await runStatement(query, insertSQL, [key, line, body, trace])
}

/** For Drizzle, whose `execute` takes no parameters beside a text. `sql` is the function of `drizzle-orm`. */
function drizzleQuery(
  db: { execute(statement: any): PromiseLike<unknown> },
  sql: (strings: TemplateStringsArray, ...values: any[]) => unknown,
): OutboxQuery {
  return (text, values) => {
    const strings = text.split(/\$\d+/)
    const places = text.match(/\$\d+/g) ?? []
    const template = Object.assign(strings, { raw: strings })
    return db.execute(sql(template, ...places.map(place => values[Number(place.slice(1)) - 1])))
  }
}

/** Orders the `seq` of rows, which may be beyond the integers of a `number`. */
const compareSeqs = (first: string, second: string): number => Number(BigInt(first) - BigInt(second))

/** The statements of a relay. Each may use another connection, so none relies on a lock or a transaction. */
class OutboxTable {
  private readonly query: OutboxQuery
  private largeUntil = 0

  constructor(query: OutboxQuery) {
    this.query = query
  }

  /** It lists parked and waiting rows too, because they hold up others. */
  async readPage(afterSeq: string): Promise<OutboxPage> {
    const whole = afterSeq === '0' && clock() >= this.largeUntil && await this.readSmallTable()
    if (whole) return whole

    const listed = await this.rowsOf<ListedRow>(pageSQL, [afterSeq], 'found')
    const rows = listed.map(({ seq, key, line, body, trace, parked, sendable, parked_in_line }) => ({
      seq, key, line, body, trace,
      isParked: parked === 'true', isSendable: sendable === 'true', hasParkedInLine: parked_in_line === 'true',
    }))
    const { found = 0, calls, tail = null } = listed[0] ?? {}
    const isLast = rows.length < pageRowsMax && rows.length === Number(found)
    return { isFirst: afterSeq === '0', rows, isLast, hasCalls: calls === 'true', tailSeq: tail }
  }

  /** Undefined: the table is not small. */
  private async readSmallTable(): Promise<OutboxPage | undefined> {
    const listed = await this.rowsOf<NewOutboxRow & { seq: string; parked: string }>(smallTableSQL, [])
    if (listed.length >= smallTableRows || listed.some(row => row.body === null)) {
      this.largeUntil = clock() + largeTableTime
      return undefined
    }
    const parkedLines = new Set(listed.filter(row => row.parked === 'true').map(row => row.line))
    const rows = listed.map(({ parked, ...row }) => ({
      ...row, isParked: parked === 'true', isSendable: parked !== 'true', hasParkedInLine: parkedLines.has(row.line),
    }))
    const hasCalls = rows.some(row => row.line?.startsWith(callMark))
    return { isFirst: true, rows, isLast: true, hasCalls, tailSeq: null }
  }

  /** Also deletes the parked rows that the `stored` ones supersede. Returns the `seq` of each deleted row. */
  async deleteRows(stored: OutboxRow[], dropped: OutboxRow[]): Promise<Set<string>> {
    const seqs = [...stored, ...dropped].map(row => row.seq)
    // Otherwise an operator who retries a parked row would bring its old payload back.
    for (const { line, seq, hasParkedInLine } of new Map(stored.map(row => [row.line, row])).values()) {
      if (!line || !hasParkedInLine || line.startsWith(sequenceMark) || line.startsWith(callMark)) continue
      seqs.push(...(await this.rowsOf<{ seq: string }>(listParkedSQL, [line, seq])).map(row => row.seq))
    }
    seqs.sort(compareSeqs)
    const deleted = await this.rowsOf<{ seq: string }>(deleteSQL, [`{${seqs}}`, seqs[0]!, seqs.at(-1)!])
    return new Set(deleted.map(row => row.seq))
  }

  /** Returns false if the row is another relay's by now. */
  async parkRow({ seq }: OutboxRow, error: string): Promise<boolean> {
    // PostgreSQL's text cannot hold a zero.
    const parked = await this.rowsOf(parkSQL, [seq, shortened(error, parkedErrorLengthMax).replace(/\0/g, '')])
    return parked.length > 0
  }

  async countRows(): Promise<OutboxCounts> {
    const [row] = await this.rowsOf<Record<'database' | 'waiting' | 'parked' | 'oldest', string>>(
      countSQL, [], 'waiting')
    const { database, waiting, parked, oldest } = row!
    return { database, waiting: Number(waiting), oldestSeconds: Number(oldest), parked: Number(parked) }
  }

  /** Each row has a text in `column`, or the result is something else, such as a pair of rows and their count. */
  private async rowsOf<Row>(sql: string, values: string[], column = 'seq'): Promise<Row[]> {
    const result = await within(statementTime, runStatement(this.query, sql, values), () => {
      throw new Error(`The database gave no answer in ${statementTime} ms`)
    })
    const rows = Array.isArray(result) ? result : Object(result).rows
    if (Array.isArray(rows) && rows.every(row => typeof row?.[column] === 'string')) return rows
    throw optionError('The query of createOutbox must give the rows as objects, or { rows }')
  }
}

// ---- A job as a row of an outbox ----
//
// No node sees the job before the commit, when it is too late to tell the caller. So the job is checked here, by the
// rules of the imitated node, which tests compare with those of a real one.

interface RowContext {
  /** Milliseconds since 1970. */
  now: number
  payloadMax: number | undefined
  warn(text: string): void
}

/** Levels of JSON that a node reads in a request. */
const jobDepthMax = 64
/** Begins the tag that finds a row's job. */
const ownTagPrefix = 'outbox:'

const shortHashOf = (text: string): string => sha256Hex(text).slice(0, 32)

/** Throws a `TribeError` for a job that a node would refuse. */
function outboxRowOf(
  type: string, payload: unknown, { idempotencyKey, ...options }: Omit<EnqueueOptions, 'trace'>, context: RowContext,
): Omit<NewOutboxRow, 'trace'> {
  const job: NewJob = JSON.parse(JSON.stringify(jobOf(type, payload, options, context.warn)))
  checkOutboxJob(job, context)
  checkKeys(`the job '${type}'`, [idempotencyKey])
  const key = sentKeyOf(idempotencyKey || newKey())
  if (!isJobName(key)) throw optionError('An idempotencyKey has 1 to 512 bytes')

  const tags = [...job.tags ?? [], ownTagPrefix + shortHashOf(key)]
  return { key, line: outboxLineOf(job), body: JSON.stringify({ ...withFixedTimes(job, context.now), tags }) }
}

/** A sequence counts across types. */
function outboxLineOf(job: NewJob): string | null {
  const queue = job.queue ?? jobDefaults.queue
  const sequence = sequenceKeyOf(job)
  if (sequence) return sequenceMark + shortHashOf([queue, '', sequence].join('\n')).slice(0, -1)

  const key = job.debounce?.key ?? job.replace
  return key ? shortHashOf([queue, job.type, key].join('\n')) : null
}

function checkOutboxJob(job: NewJob, { now, payloadMax }: RowContext): void {
  if (Array.isArray(job.tags) && job.tags.length >= jobTagsMax) {
    const counted = job.tags.includes(typedTag) ? `, and ${typedTag} is one of them` : ''
    throw optionError(`A job in an outbox has up to ${jobTagsMax - 1} tags${counted}`)
  }
  if (isDeeperThan(jobDepthMax, job)) throw optionError(`A payload has up to ${jobDepthMax - 1} levels`)
  try {
    checkJob(job, now, '', payloadMax)
  } catch (error) {
    throw error instanceof Refusal ? problemOf(error.answer) : error
  }
}

/** A node would count `delay` and `expiresIn` from the moment at which the row reaches it. */
function withFixedTimes(job: NewJob, now: number): NewJob {
  // Its pause begins only at the node, and could outlast a fixed deadline.
  if (job.debounce) return job
  const { delay, expiresIn, ...fixed } = job
  const dueAt = dueTimeOf(job, now)
  if (delay && dueAt > now) fixed.runAt = new Date(dueAt).toISOString()
  if (expiresIn) fixed.startBy = new Date(startByOf(job, dueAt)!).toISOString()
  return fixed
}

// ---- Notifications, cancellations and invalidations that follow a transaction ----

const cacheKeyBytesMax = 512
const cacheTagBytesMax = 256
/** How long a node may take for the descendants of one job. */
const descendantsCancelTime = 240_000

/** Gives the JSON of a node's response, or throws a `TribeError`. `wait`: milliseconds that the node may take. */
type AskForCall = (method: string, path: string, body?: string, wait?: number) => Promise<Record<string, any>>

function taggedRowOf(call: string, jobs: TaggedJobs, content?: string): NewOutboxRow {
  if (!isJobName(jobs?.queue) || !isJobName(jobs.tag)) {
    throw optionError(`outbox.${call} needs { queue, tag }, each of 1 to 512 bytes without control characters`)
  }
  checkOptions(`outbox.${call}`, jobs, 'queue tag')
  const { queue, tag } = jobs
  checkKeys(`outbox.${call}`, [tag])
  const line = callMark + shortHashOf([queue, '', tag].join('\n')).slice(0, -1)
  return { key: newKey(), line, body: JSON.stringify({ call, queue, tag, content }), trace: null }
}

/** Its request is kept as text, so that a relay in another language changes none of its numbers. */
function notificationRowOf(
  jobs: TaggedJobs, name: string, data: unknown, warn: (text: string) => void,
): NewOutboxRow {
  if (!isJobName(name)) throw optionError('outbox.notify needs a name of 1 to 512 bytes without control characters')
  const content = { name, result: stepResultOf(data, warn, refuse) }
  if (isDeeperThan(jobDepthMax, content) || utf8Of(JSON.stringify(content.result ?? null)).length > smallValueMax) {
    throw optionError(`The data of a notification has up to ${smallValueMax} bytes, and ${jobDepthMax - 1} levels`)
  }
  return taggedRowOf('notify', jobs, JSON.stringify(content))
}

const cancellationRowOf = (jobs: TaggedJobs): NewOutboxRow => taggedRowOf('cancel', jobs)

function invalidationRowOf(values: CachedValues): NewOutboxRow {
  checkOptions('outbox.invalidate', values, 'key tag')
  const { key, tag }: { key?: unknown; tag?: unknown } = values ?? {}
  if ((key === undefined) === (tag === undefined)) throw optionError('outbox.invalidate needs { key } or { tag }')
  const [text, bytesMax] = key === undefined ? [tag, cacheTagBytesMax] : [key, cacheKeyBytesMax]
  if (typeof text !== 'string' || !text || utf8Of(text).length > bytesMax) {
    throw optionError(`outbox.invalidate needs a text of 1 to ${bytesMax} bytes`)
  }
  checkKeys('outbox.invalidate', [text])
  return { key: newKey(), line: null, body: JSON.stringify({ call: 'invalidate', key, tag }), trace: null }
}

/**
 * Resolves when nothing is left to do. False: no unfinished job has the call's tag. With the same `once`, a repeat
 * touches no job that is newer than the call.
 */
async function performCall(members: Record<string, unknown>, once: string, ask: AskForCall): Promise<boolean> {
  // A row may have been edited by hand, and a call without its queue or tag would reach other jobs.
  const [key, tag, queue] = [members.key, members.tag, members.queue].map(
    text => typeof text === 'string' ? segment(text) : '')
  const { call, content = '{}' } = members
  if (call === 'invalidate' && (key || tag)) {
    await ask('DELETE', key ? `/v1/cache/${key}` : `/v1/cache?tag=${tag}`).catch(ignoreStatuses([404]))
    return true
  }
  if (call !== 'notify' && call !== 'cancel' || !queue || !tag) {
    throw new TribeError(`422 Invalid call: ${JSON.stringify(members).slice(0, 200)}`, 422, 'invalid_call')
  }
  return stepThroughJobs(`/v1/jobs/${call}?tag=${tag}&queue=${queue}&once=${segment(once)}`, String(content), ask)
}

async function stepThroughJobs(path: string, content: string, ask: AskForCall): Promise<boolean> {
  let hasFound = false
  for (let cursor = ''; ;) {
    const step = await ask('POST', path + cursor, content)
    if (step.missing?.length || step.next === undefined) {
      throw new TribeError("The queue could not be searched for the call's tag", 503, 'no_quorum')
    }
    hasFound ||= step.jobs > 0 || step.unfinished > 0
    // The node ran out of time within these families.
    for (const id of step.parents ?? []) {
      await ask('POST', `/v1/jobs/${segment(id)}/cancel`, '{}', descendantsCancelTime).catch(ignoreStatuses([404, 409]))
    }
    if (step.next === null) return hasFound
    cursor = `&cursor=${segment(step.next)}`
  }
}

/** A proxy's 404 has no code, and says nothing about the job or the value. */
const ignoreStatuses = (statuses: number[]) => (error: TribeError): void => {
  if (!statuses.includes(error.status) || error.code === 'unknown') throw error
}

// ---- Which rows of an outbox may be sent ----
//
// A row waits for the earlier rows of its line. A call waits for the earlier rows of its queue that have its tag, and
// later rows with that tag wait for the call. Parked rows count too.
//
// The database finds the first row of a line, but it cannot search for tags. So while the table has calls, a pass
// remembers the tags of the rows that it leaves. That is not enough beyond the first page: a transaction can commit
// between two pages, and the pass then sees its later rows without its earlier ones. The highest `seq` at the start of
// the pass would not tell, as it may be that of a younger transaction. So beyond the first page, a row with tags must
// have been seen by an earlier pass. Whatever has to come before it was committed by then, and this pass has met it.

/** A sweep remembers so many tags of rows that are left, and so many rows. Beyond that, rows with tags wait. */
const rememberedMax = 200_000

interface RowToSend extends OutboxRow {
  members: Record<string, any>
  /** Its kind, or the empty text for a job. */
  call: string
  /** Names it in a warning. */
  subject: string
  queue: string
  /** The application's tags by which it is ordered, each with its queue. */
  tags: string[]
  isExpired: boolean
}

/** Members of a JSON object, or none. A node has the last word on a row, and a proxy may answer anything. */
function membersOf(text: string): Record<string, any> {
  try {
    return Object(JSON.parse(text))
  } catch {
    return {}
  }
}

function rowToSendOf(row: OutboxRow): RowToSend {
  const members = row.body ? membersOf(row.body) : {}
  const { call = '', type, queue = jobDefaults.queue, startBy, tag, key } = members
  const ofJob = [members.tags ?? []].flat().map(String).filter(tag => tag !== typedTag)
  // The outbox's own tag is a job's last. One of the application's may begin in the same way.
  if (ofJob.at(-1)?.startsWith(ownTagPrefix)) ofJob.pop()
  const tags = call === 'invalidate' ? [] : call ? [tag] : ofJob
  return {
    ...row, members, call, queue, trace: row.trace && fitsTraceHeader(row.trace) ? row.trace : null,
    subject: call ? `call '${call}' of '${tag ?? key}'` : `job '${type}'`,
    tags: tags.map(each => `${queue}\n${each}`), isExpired: timeOf(startBy) <= Date.now(),
  }
}

/** Those of some rows that are not sent yet. */
class UnsentTags {
  private readonly ofJobs = new Set<string>()
  private readonly ofCalls = new Set<string>()

  get size(): number {
    return this.ofJobs.size + this.ofCalls.size
  }

  add({ call, tags }: RowToSend): void {
    for (const tag of tags) (call ? this.ofCalls : this.ofJobs).add(tag)
  }

  holdUp({ call, tags }: RowToSend): boolean {
    return tags.some(tag => this.ofCalls.has(tag) || call && this.ofJobs.has(tag))
  }
}

/** Ends before a `unique` job that follows a cancellation, which may free its key under any tag. */
function chooseRound(picked: RowToSend[], unsent: RowToSend[]): RowToSend[] {
  const cancel = unsent.find(row => row.call === 'cancel' && compareSeqs(row.seq, picked[0]!.seq) >= 0)
  const end = cancel ? picked.findIndex(row => row.members.unique && compareSeqs(row.seq, cancel.seq) > 0) : -1
  return end < 0 ? picked : picked.slice(0, end)
}

/** One sweep's memory of the rows before its page. */
class OutboxOrder {
  private left = new UnsentTags()
  private knowsAllLeft = true
  /** The rows with tags that have been listed and not sent. A pass lists no row twice. */
  private readonly seen = new Set<string>()

  beginPass(): void {
    this.left = new UnsentTags()
    this.knowsAllLeft = true
  }

  noteSkippedRows(): void {
    this.knowsAllLeft = false
  }

  /** Those of a page's unsent rows that wait for no other. */
  pickRows(page: OutboxPage, unsent: RowToSend[]): RowToSend[] {
    const lines = new Set<string | null>()
    const earlier = new UnsentTags()
    return unsent.filter(row => {
      const isPicked = row.isSendable && !lines.has(row.line) && !this.waitsForTag(page, row, earlier)
      if (row.line && (!row.isParked || row.line.startsWith(sequenceMark))) lines.add(row.line)
      if (page.hasCalls) earlier.add(row)
      return isPicked
    })
  }

  private waitsForTag(page: OutboxPage, row: RowToSend, earlier: UnsentTags): boolean {
    if (!page.hasCalls || !row.tags.length) return false
    const isKnown = page.isFirst || this.knowsAllLeft && this.seen.has(row.seq)
    return !isKnown || earlier.holdUp(row) || this.left.holdUp(row)
  }

  /** Returns the lowest `seq` of the rows that only another pass can judge, if there are any. */
  endPage(page: OutboxPage, unsent: RowToSend[]): string | undefined {
    if (!page.hasCalls) {
      this.knowsAllLeft &&= !unsent.length
      return undefined
    }

    const unsentSeqs = new Set(unsent.map(row => row.seq))
    for (const { seq } of page.rows) if (!unsentSeqs.has(seq)) this.seen.delete(seq)
    const unseen = unsent.filter(row => row.tags.length && !this.seen.has(row.seq))
      .slice(0, rememberedMax - this.seen.size)
    for (const { seq } of unseen) this.seen.add(seq)

    this.knowsAllLeft &&= this.left.size < rememberedMax
    if (this.knowsAllLeft) for (const row of unsent) this.left.add(row)
    return page.isFirst ? undefined : unseen.find(row => row.isSendable)?.seq
  }
}

// ---- One sweep of an outbox ----
//
// A sweep sends the table's rows page by page, and deletes those that a node has stored. It holds no lock, so another
// process may send the same rows. That does no harm: a row's key makes a node ignore the repeat, and no row is sent
// before a node has those that come before it. Each pass starts at the beginning, as a lower `seq` can commit later.

/** Milliseconds that a node has for a page, and the characters that even a slow link carries in each further one. */
const pagePatience = 5000
const uploadRateMin = 50

/** A node will never take the row as it is. */
const parkingStatuses = [400, 413, 422]

/** After this many rows that it cannot send, a commit's flush turns to the newest. Or each would read a backlog. */
const passedOverMax = 300

/** A flush or a relay, for which a sweep goes on. */
interface SweepCaller {
  wantsMore(): boolean
  followsCommit?: boolean
}

/** The outcomes of the rows of one page. */
interface PageOutcome {
  stored: RowToSend[]
  /** Their keys belong to other jobs. */
  dropped: RowToSend[]
  refused: { row: RowToSend; reason: string }[]
}

/** The bodies go in as they are, so that a key meets the same bytes here as in a single request. */
function batchBodyOf(rows: RowToSend[]): string {
  const traces = rows.some(row => row.trace) ? `,"traces":${JSON.stringify(rows.map(row => row.trace ?? ''))}` : ''
  return `{"jobs":[${rows.map(row => row.body)}],"keys":${JSON.stringify(rows.map(row => row.key))}${traces}}`
}

class OutboxSweep {
  readonly callers = new Set<SweepCaller>()
  private readonly connection: Connection
  private readonly table: OutboxTable
  private readonly onSent: (count: number) => void
  private readonly controller = new AbortController()
  /** A row of each has to wait. Their later rows wait too, which keeps the order and spares the nodes. */
  private readonly heldQueues = new Set<string>()
  /** The kinds of call of which one has failed for a reason that the others would meet too, and no job would. */
  private readonly heldCalls = new Set<string>()
  private readonly order = new OutboxOrder()
  /** The `seq` of rows that have had their verdict, and that another relay has locked or ended. */
  private readonly leftToOthers = new Set<string>()
  private passedOver = 0
  /** No node answers, or the token is wrong, so no row can be sent. */
  private isCutOff = false
  private needsPass = false
  /** Where the first whole pass has ended. Newer rows cause no further pass, or a sweep might never end. */
  private lastSeq: string | undefined

  constructor(connection: Connection, table: OutboxTable, onSent: (count: number) => void) {
    this.connection = connection
    this.table = table
    this.onSent = onSent
  }

  isWanted(): boolean {
    if (this.isCutOff || this.controller.signal.aborted) return false
    for (const caller of this.callers) if (caller.wantsMore()) return true
    return false
  }

  /** Gives up the request that is under way, unless a caller still waits for it. */
  maybeAbort(): void {
    if (!this.isWanted()) this.controller.abort()
  }

  /** Rejects if the database fails. */
  async run(): Promise<void> {
    do {
      this.needsPass = false
      this.order.beginPass()
      for (let afterSeq: string | undefined = '0'; afterSeq && this.isWanted();) {
        afterSeq = await this.handlePage(afterSeq)
      }
    } while (this.needsPass && !this.hasSeenEnough())
  }

  private hasSeenEnough(): boolean {
    return this.passedOver >= passedOverMax && [...this.callers].every(caller => caller.followsCommit)
  }

  /** Returns the `seq` after which the pass goes on, unless it has ended. */
  private async handlePage(afterSeq: string): Promise<string | undefined> {
    const page = await this.table.readPage(afterSeq)
    const outcome: PageOutcome = { stored: [], dropped: [], refused: [] }
    const unsent = await this.sendPage(page, outcome)
    const endedCount = await this.recordOutcome(outcome)

    this.passedOver += unsent.length
    const unjudgedSeq = this.order.endPage(page, unsent)
    if (unjudgedSeq && (!this.lastSeq || compareSeqs(unjudgedSeq, this.lastSeq) <= 0)) this.needsPass = true
    return this.chooseNextPage(page, page.rows.at(-1)?.seq ?? afterSeq, endedCount)
  }

  private chooseNextPage(page: OutboxPage, endSeq: string, endedCount: number): string | undefined {
    if (page.isLast) {
      this.lastSeq ??= endSeq
      return undefined
    }
    if (!this.hasSeenEnough()) {
      // The first page needs no earlier pass, so stay on it while most of its rows go.
      const stays = page.hasCalls && page.isFirst && 2 * endedCount > page.rows.length
      this.needsPass ||= stays
      return stays ? undefined : endSeq
    }
    if (!page.tailSeq || compareSeqs(page.tailSeq, endSeq) <= 0 || endedCount) return endSeq
    this.order.noteSkippedRows()
    return page.tailSeq
  }

  /** Sends it in rounds, each with the rows that the last has freed. Returns the rows that are not sent. */
  private async sendPage(page: OutboxPage, outcome: PageOutcome): Promise<RowToSend[]> {
    let unsent = page.rows.map(rowToSendOf)
    const tried = new Set<RowToSend>()
    // A page that has been read gets at least one request.
    do {
      const picked = this.order.pickRows(page, unsent).filter(row => !tried.has(row) && !this.isHeld(row))
      if (!picked.length) break
      const chosen = chooseRound(picked, unsent)
      for (const row of chosen) tried.add(row)
      await this.sendRound(chosen, outcome)
      const sent = new Set([...outcome.stored, ...outcome.dropped])
      unsent = unsent.filter(row => !sent.has(row))
    } while (this.isWanted())
    return unsent
  }

  private isHeld({ seq, call, queue }: RowToSend): boolean {
    return this.leftToOthers.has(seq) || this.heldCalls.has(call) || call !== 'invalidate' && this.heldQueues.has(queue)
  }

  /** Jobs go first, so that a slow cache does not hold them up. */
  private async sendRound(rows: RowToSend[], outcome: PageOutcome): Promise<void> {
    const jobs = rows.filter(row => !row.call)
    const calls = rows.filter(row => row.call)
      .sort((first, second) => Number(first.call === 'invalidate') - Number(second.call === 'invalidate'))
    const singles = jobs.length > 1 && await this.sendBatch(jobs, outcome) ? calls : [...jobs, ...calls]

    for (const row of singles) {
      if (row !== (jobs[0] ?? calls[0]) && !this.isWanted()) break
      if (this.isHeld(row)) continue
      if (row.call) await this.sendCall(row, outcome)
      else this.judgeRow(row, await this.sendRow(row), outcome)
    }
  }

  private async sendCall(row: RowToSend, outcome: PageOutcome): Promise<void> {
    try {
      if (!await performCall(row.members, row.key, this.askForCall)) {
        this.connection.warn(`a ${row.subject} has found no unfinished job with that tag`, `outbox ${row.call}`)
      }
      if (row.call === 'invalidate') {
        const key = typeof row.members.key === 'string' ? row.members.key : undefined
        for (const forget of this.connection.invalidationListeners) forget(key)
      }
      outcome.stored.push(row)
    } catch (error) {
      if (!(error instanceof TribeError)) throw error
      this.judgeFailedCall(row, error, outcome)
    }
  }

  private readonly askForCall: AskForCall = async (method, path, body, wait = 0) => {
    const question = { ...body && { body }, patience: pagePatience, wait, insist: true, signal: this.controller.signal }
    const answer = await this.connection.ask(method, path, question)
    const members = membersOf(answer.text)
    if (answer.status >= 300 || answer.status !== 204 && !Object.keys(members).length) throw problemOf(answer)
    return members
  }

  private judgeFailedCall(row: RowToSend, error: TribeError, outcome: PageOutcome): void {
    const isInvalidation = row.call === 'invalidate'
    if (isInvalidation && error.status === 403) {
      const advice = "an invalidation needs a token with the role 'write' for its key"
      outcome.refused.push({ row, reason: `${error.message} (${advice})` })
    } else if (awaitsUpgrade(error) || isInvalidation && !parkingStatuses.includes(error.status)) {
      this.heldCalls.add(row.call)
      this.noteWaiting(error)
    } else {
      this.judgeRow(row, error, outcome)
    }
  }

  /** Returns false if a node has refused the batch as a whole, which may be the fault of one row. */
  private async sendBatch(rows: RowToSend[], outcome: PageOutcome): Promise<boolean> {
    const answer = await this.post('/v1/jobs/batch', batchBodyOf(rows), {})
    const { results } = answer instanceof TribeError ? { results: undefined } : membersOf(answer.text)
    if (Array.isArray(results) && results.length === rows.length) {
      const errors = results.map(Object).map(
        ({ id, status, problem }) => id ? undefined : problemOf({ status, text: JSON.stringify(problem) }))
      if (errors.some(awaitsUpgrade)) return false
      rows.forEach((row, index) => this.judgeRow(row, errors[index], outcome))
      return true
    }

    const error = answer instanceof TribeError ? answer : problemOf(answer)
    if (error.status >= 400 && error.status < 500 && ![401, 429].includes(error.status)) return false
    if (awaitsUpgrade(error)) return false
    for (const row of rows) this.holdQueue(row.queue, error)
    return true
  }

  /** Undefined: a node has the job. */
  private async sendRow({ key, body, trace }: RowToSend): Promise<TribeError | undefined> {
    // `fetch` would throw, as if the node were down.
    if (/[^ -~]/.test(key)) return new TribeError('The key has a character that no header can hold', 422, 'invalid_key')
    const headers = { 'Idempotency-Key': key, ...trace && { [traceHeaderName]: trace } }
    const answer = await this.post('/v1/jobs', body, headers)
    if (answer instanceof TribeError) return answer
    return answer.status < 300 && membersOf(answer.text).id ? undefined : problemOf(answer)
  }

  /** Returns the error if no node answers. */
  private async post(path: string, body: string, headers: Record<string, string>) {
    const wait = Math.floor(body.length / uploadRateMin)
    const question = { body, headers, patience: pagePatience, wait, insist: true, signal: this.controller.signal }
    return this.connection.ask('POST', path, question).catch(error => {
      if (error instanceof TribeError) return error
      throw error
    })
  }

  private judgeRow(row: RowToSend, error: TribeError | undefined, outcome: PageOutcome): void {
    if (!error) outcome.stored.push(row)
    else if (error.code === 'idempotency_key_reused') outcome.dropped.push(row)
    else if (parkingStatuses.includes(error.status)) outcome.refused.push({ row, reason: error.message })
    else this.holdQueue(row.queue, error)
  }

  private holdQueue(queue: string, error: TribeError): void {
    // That refusal concerns only the job's options.
    if (!awaitsUpgrade(error)) this.heldQueues.add(queue)
    this.noteWaiting(error)
  }

  private noteWaiting({ status, code, message }: TribeError): void {
    if (status === 0 || status === 401) this.isCutOff = true
    if (!this.controller.signal.aborted) this.connection.warn(`jobs wait in the outbox: ${message}`, `outbox ${code}`)
  }

  /** Returns how many rows have been parked or deleted here. */
  private async recordOutcome({ stored, dropped, refused }: PageOutcome): Promise<number> {
    const { warn } = this.connection
    for (const { subject } of stored.filter(row => row.isExpired)) {
      warn(`a ${subject} has waited in the outbox beyond its expiresIn, and will not run`)
    }
    for (const { subject } of dropped) {
      warn(`the outbox drops a ${subject}, because its idempotencyKey already belongs to a job that differs`)
    }

    const ended = stored.length || dropped.length ? await this.table.deleteRows(stored, dropped) : new Set<string>()
    this.onSent(stored.filter(row => ended.has(row.seq)).length)
    for (const { row, reason } of refused) {
      if (!await this.table.parkRow(row, reason)) continue
      ended.add(row.seq)
      // Unlike other warnings, each of these needs a person.
      console.warn(`Tribe: the outbox has parked row ${row.seq}, a ${row.subject}: ${reason}`)
    }

    for (const row of [...stored, ...dropped, ...refused.map(each => each.row)]) {
      if (!ended.has(row.seq)) this.leftToOthers.add(row.seq)
      // The next row of its line may have been committed meanwhile.
      else if (row.line) this.needsPass = true
    }
    return ended.size
  }
}

// ---- An outbox: jobs that commit with the application's own rows (docs/outbox.md) ----

/** How long a flush after a commit keeps its caller waiting, and how long it goes on in all. */
const commitFlushWait = 250
const commitFlushTime = 5000
const relayPause = 1000
/** Pauses between two looks at a table that has long been empty. */
const relayPausesMax = 10
/** A relay leaves younger rows to their own process, which is probably sending them. */
const relayGraceSeconds = 1
/** How long `stop` waits for a statement that is under way. */
const relayStopWait = 1000
/** Gauges that have not changed are reported this often. */
const gaugeInterval = 10_000
/** A caller that waits for another's sweep looks this often whether that one has been given up. */
const sweepCheckInterval = 500

/** Lets the callers of one process share sweeps, of which one runs at a time. */
class SharedSweeps {
  /** Rows that all sweeps have sent. */
  sent = 0
  private readonly connection: Connection
  private readonly table: OutboxTable
  private running: { sweep: OutboxSweep; ended: Promise<void> } | undefined

  constructor(connection: Connection, table: OutboxTable) {
    this.connection = connection
    this.table = table
  }

  /** Resolves after a sweep that began after this call, and so has seen the caller's commit. It never rejects. */
  async sweepFor(caller: SweepCaller): Promise<void> {
    // Platforms drop the work of a request that has ended, so the earlier sweep may never end.
    const earlier = this.running
    while (earlier && this.running === earlier && earlier.sweep.isWanted()) {
      await within(sweepCheckInterval, earlier.ended, () => undefined)
      if (!caller.wantsMore()) return
    }

    if (!this.running || this.running === earlier) return this.startSweep(caller)
    this.running.sweep.callers.add(caller)
    return this.running.ended
  }

  maybeAbort(): void {
    this.running?.sweep.maybeAbort()
  }

  private startSweep(caller: SweepCaller): Promise<void> {
    const sweep = new OutboxSweep(this.connection, this.table, count => { this.sent += count })
    sweep.callers.add(caller)
    const ended = sweep.run().catch(error => this.connection.warnOfError('the outbox failed', error)).finally(() => {
      if (this.running?.sweep === sweep) this.running = undefined
    })
    this.running = { sweep, ended }
    return ended
  }
}

/** Unlike `track.gauge`, it sends at once: a scheduled function may be frozen as soon as it returns. */
function gaugeReporterOver({ askForVerdict, warnOfError }: Connection) {
  let last = { body: '', at: 0 }

  return async ({ database, waiting, oldestSeconds, parked }: OutboxCounts, signal?: AbortSignal): Promise<void> => {
    const gauges = { outbox_waiting: waiting, outbox_oldest_seconds: oldestSeconds, outbox_parked: parked }
    const events = Object.entries(gauges).map(([name, value]) => ({ kind: 'gauge', name, value, labels: { database } }))
    const body = JSON.stringify({ events })
    if (body === last.body && clock() < last.at + gaugeInterval) return

    const answer = await askForVerdict('POST', '/v1/metrics/events', { body, patience: 5000, insist: true, signal })
      .catch(error => warnOfError('the outbox failed', error))
    if (answer) last = { body, at: clock() }
  }
}

function pauseUnlessAborted(milliseconds: number, signal: AbortSignal): Promise<void> {
  return new Promise(resolve => {
    const timer = after(signal.aborted ? 0 : milliseconds, end)
    signal.addEventListener('abort', end)
    function end(): void {
      stopTimer(timer)
      signal.removeEventListener('abort', end)
      resolve()
    }
  })
}

/**
 * OpenTelemetry, and Sentry through it, would make a trace of each query of an idle relay. Its context is found by the
 * symbols that all copies of that library share, so that the client imports nothing.
 */
function withoutTraces<Result>(work: () => Result): Result {
  const contexts = Reflect.get(globalThis, Symbol.for('opentelemetry.js.api.1'))?.context
  const suppressed = contexts?.active().setValue(Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING'), true)
  return suppressed ? contexts.with(suppressed, work) : work()
}

function checkQuery(call: string, query: OutboxQuery): OutboxQuery {
  if (typeof query === 'function') return query
  throw optionError(`outbox.${call} first takes the transaction's query: (sql, values) => tx.query(sql, values)`)
}

function checkOutboxSettings(settings: OutboxSettings): void {
  if (typeof settings?.query !== 'function') {
    throw optionError('createOutbox needs { query: (sql, values) => pool.query(sql, values) }')
  }
  checkOptions('createOutbox', settings, 'query payloadMax')
  const { payloadMax = 1 } = settings
  if (!Number.isInteger(payloadMax) || payloadMax < 1) throw optionError('payloadMax is a number of bytes')
}

function outboxOver(connection: Connection, settings: OutboxSettings): Outbox {
  checkOutboxSettings(settings)
  const { warn, warnOfError, inBackground, standIn } = connection
  const table = new OutboxTable(settings.query)
  const sweeps = new SharedSweeps(connection, table)
  const report = gaugeReporterOver(connection)

  const count = (): Promise<OutboxCounts | void> =>
    table.countRows().catch(error => warnOfError('the outbox failed', error))

  async function countAndReport(signal?: AbortSignal): Promise<OutboxCounts | void> {
    const counts = signal?.aborted ? undefined : await count()
    if (counts) await report(counts, signal)
    return counts
  }

  /** Sweeps for up to `time`, and waits for up to `wait` of it. Returns how many rows were sent meanwhile. */
  async function sweepWithin(wait: number, time: number, followsCommit: boolean): Promise<number> {
    const sentBefore = sweeps.sent
    const deadline = clock() + time
    const ended = sweeps.sweepFor({ wantsMore: () => clock() < deadline, followsCommit })
    inBackground(ended)
    await within(wait, ended, () => undefined)
    return sweeps.sent - sentBefore
  }

  async function flushAfterCommit(): Promise<Flushed> {
    // A test must see its jobs, however slow its database is.
    const [wait, time] = standIn() ? [Infinity, Infinity] : [commitFlushWait, commitFlushTime]
    return { sent: await sweepWithin(wait, time, true) }
  }

  async function flushOnSchedule(time: number): Promise<Flushed> {
    const sent = await sweepWithin(time, time, false)
    const counts = await countAndReport()
    return counts ? { sent, waiting: counts.waiting, parked: counts.parked } : { sent }
  }

  /** The count comes first, so that an idle relay makes no other query. Returns whether the table is empty. */
  async function relayOnce(signal: AbortSignal): Promise<boolean> {
    const counts = await count()
    if (!counts || signal.aborted) return false
    if (!counts.waiting || counts.oldestSeconds < relayGraceSeconds && !standIn()) {
      await report(counts, signal)
      return !counts.waiting && !counts.parked
    }

    // A relay that falls behind stays in one sweep, and has to say so meanwhile.
    const ended = sweeps.sweepFor({ wantsMore: () => !signal.aborted }).then(() => true)
    for (let hasEnded = false; !hasEnded;) {
      hasEnded = await within(gaugeInterval, ended, () => false)
      await countAndReport(signal)
    }
    return false
  }

  /** Returns false if it has ended early, because Tribe is out of reach. Rows are left mostly then. */
  async function rest(pauses: number, signal: AbortSignal): Promise<boolean> {
    await pauseUnlessAborted(relayPause, signal)
    for (let count = 1; count < pauses && !signal.aborted; count++) {
      if (!await connection.askForVerdict('GET', '/readyz', { signal })) return false
      await pauseUnlessAborted(relayPause, signal)
    }
    return true
  }

  async function relayUntilAborted(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => sweeps.maybeAbort())
    for (let pauses = 1; !signal.aborted;) {
      pauses = await relayOnce(signal) && !standIn() ? Math.min(2 * pauses, relayPausesMax) : 1
      if (!await rest(pauses, signal)) pauses = 1
    }
  }

  async function addJob(query: OutboxQuery, { type, payload, trace, ...options }: JobToEnqueue): Promise<void> {
    const now = standIn()?.now() ?? Date.now()
    const row = outboxRowOf(type, payload, options, { now, payloadMax: settings.payloadMax, warn })
    await runInSpan(sendSpanOf(type, options.queue ?? jobDefaults.queue), () =>
      insertOutboxRow(query, { ...row, trace: trace === false ? null : traceHeader()[traceHeaderName] ?? null }))
  }

  return {
    async enqueue(query: OutboxQuery, job: string | JobToEnqueue, payload?: unknown, options?: EnqueueOptions) {
      checkQuery('enqueue', query)
      if (typeof job !== 'object' || !job) return addJob(query, { ...options, type: job, payload })
      if (payload === undefined && options === undefined) return addJob(query, job)
      throw optionError('outbox.enqueue takes nothing after a prepared job, which has its own payload and options')
    },

    notify: async (query, jobs, name, data) =>
      insertOutboxRow(checkQuery('notify', query), notificationRowOf(jobs, name, data, warn)),

    cancel: async (query, jobs) => insertOutboxRow(checkQuery('cancel', query), cancellationRowOf(jobs)),

    invalidate: async (query, values) => insertOutboxRow(checkQuery('invalidate', query), invalidationRowOf(values)),

    async flush(options = {}) {
      checkOptions('flush', options, 'time')
      const time = options?.time
      return time === undefined ? flushAfterCommit() : flushOnSchedule(inMilliseconds(time, 'time'))
    },

    relay() {
      const controller = new AbortController()
      standIn()?.workers.push(controller)
      const ended = withoutTraces(() => relayUntilAborted(controller.signal))
      return {
        async stop() {
          controller.abort()
          await within(relayStopWait, ended, () => undefined)
        },
      }
    },
  }
}

// ---- What a test controls ----

/** Attempts in one `drain`. Handlers that always enqueue another job would keep it going for ever. */
const drainAttemptsMax = 10_000

/** Ends the `TestTribe` that is in use. */
let restoreCurrent: (() => void) | undefined

/** The call that a node makes to push a job (docs/push.md). Its time is the real one, by which `receive` judges it. */
function pushedRequest(job: object, secret: Uint8Array): Request {
  const { queue, priority, maxAttempts } = jobDefaults
  const [id, time] = [nextSerial(), Math.floor(Date.now() / 1000)]
  const trace = parseTrace(traceHeader()[traceHeaderName])
  const body = JSON.stringify(
    { id, queue, priority, maxAttempts, attempt: 1, token: '', enqueuedAt: new Date(), tags: [], trace, ...job })
  const signature = base64Of(hmacOf(secret, utf8Of(`${id}.${time}.${body}`)))
  return new Request('http://localhost/', {
    method: 'POST', body,
    headers: {
      'Content-Type': 'application/json', 'webhook-id': id, 'webhook-timestamp': `${time}`,
      'webhook-signature': `v1,${signature}`,
    },
  })
}

function testTribeOver(connection: Connection, runLeased: RunLeased, testOptions: TestOptions): TestTribe {
  if (typeof TextEncoder === 'undefined' || typeof Headers === 'undefined') {
    const advice = 'In Jest, begin this file with /** @jest-environment node */'
    throw new TribeError(`The client is server code. ${advice}`, 0, 'not_imitated')
  }
  const secret = utf8Of(randomName())
  let node = imitatedNode()
  const standIn: StandIn = {
    answer: (...request) => node.answer(...request), signingKey: `whsec_${base64Of(secret)}`, workers: [],
    replay: testOptions?.replay === true, now: () => node.now(),
  }

  /** After `restore`, the reports of a `drain` would go to real nodes. */
  function inUse(): ImitatedNode {
    if (connection.standIn() === standIn) return node
    throw new TribeError('This test has restored the client. Call useTestTribe() again.', 0, 'restored')
  }

  function leaseNext(handlers: readonly RoutedHandler[]): ReturnType<ImitatedJobs['leaseNext']> {
    const { jobs } = inUse()
    for (const queue of new Set(handlers.map(handler => handler.queue))) {
      const next = jobs.leaseNext(handlers.filter(handler => handler.queue === queue).map(({ type }) => type), queue)
      if (next) return next
    }
    return undefined
  }

  async function drain(given: Handlers, options: DrainOptions = {}): Promise<Drained> {
    connection.checkOptions('drain', options, 'timeout isFailure keepResult waitsForBreakers onError')
    const handlers = listHandlers('drain', given)
    const drained: Drained = { completed: [], failed: [] }
    for (let attempts = 0; attempts < drainAttemptsMax; attempts++) {
      const next = leaseNext(handlers)
      if (!next) return drained
      const handler = findHandler(handlers, next.leased)!
      // The test gets each failure in the result, so none is logged.
      const allOptions = { onError: () => undefined, ...options, ...handler.options }
      const { word, error } = await runLeased(next.leased, handler.run, allOptions)
      if (isSignal(error)) throw error
      if (word === 'complete') drained.completed.push(next.shown)
      if (word === 'fail') drained.failed.push({ ...next.shown, error, isDead: next.isDead() })
    }
    throw new TribeError(`drain gives up after ${drainAttemptsMax} attempts. Do jobs enqueue each other?`, 0, 'endless_drain')
  }

  function restore(): void {
    if (connection.standIn() !== standIn) return
    for (const worker of standIn.workers) worker.abort()
    node.end()
    connection.reset(undefined)
  }

  restoreCurrent?.()
  restoreCurrent = restore
  connection.reset(standIn)

  return {
    get jobs() { return inUse().jobs.waiting() },
    get logs() { return inUse().jobs.lines() },
    get schedules() { return inUse().schedules.list() },
    get events() { return [...inUse().channels.events] },
    get grants() { return [...inUse().channels.grants] },
    get revocations() { return [...inUse().channels.revocations] },
    drain,
    restore,

    advance(span) {
      const milliseconds = inMilliseconds(span, 'advance')
      if (milliseconds < 0 || milliseconds === Infinity) throw optionError(`advance: the clock cannot move by ${span}`)
      inUse().advance(milliseconds)
    },

    breaker: name => ({ open: () => inUse().setBreaker(name, true), close: () => inUse().setBreaker(name, false) }),

    request(job: string | JobToEnqueue, given?: unknown) {
      const { type, payload, queue = jobDefaults.queue, tags = [] }: JobToEnqueue =
        typeof job === 'string' ? { type: job, payload: given } : job
      return pushedRequest(jobOf(type, payload ?? null, { queue, tags }, connection.warn), secret)
    },

    reset() {
      inUse().end()
      node = imitatedNode()
      connection.reset(standIn)
    },
  }
}

// ---- All of it ----

function assemble(settings: Settings): { tribe: Tribe; connection: Connection; runLeased: RunLeased } {
  const connection = connect(settings)
  const metrics = metricsOver(connection)
  const hidden = hiddenWorkOver(connection, metrics.track)
  const requests = jobRequestsOver(connection)
  const { runLeased, ...workers } = workersOver(connection, requests, hidden)
  const jobs = jobsOver(connection, requests)
  const tribe = {
    ...cacheOver(connection, hidden), ...jobs, ...workers, ...channelsOver(connection),
    defineJob: definitionsOver(jobs.enqueue), editJob: editsOver(connection, requests), ...limitsOver(requests),
    ...breakersOver(connection, metrics.track, hidden), ...metrics, adminHandler: adminOver(connection),
    getJobLog: logsOver(requests),
    createOutbox: (outboxSettings: OutboxSettings) => outboxOver(connection, outboxSettings),
  }
  return { tribe, connection, runLeased }
}

/** A client with settings of its own. The functions below are those of one that is configured by variables. */
export function createTribe(settings: Settings = {}): Tribe {
  return assemble(settings).tribe
}

const standardParts = assemble({})
const standard = standardParts.tribe

/**
 * For unit tests: makes the functions below use memory instead of nodes, until `restore`. Clients from `createTribe`
 * are not affected. What only a real node can do throws a `TribeError` with the code `'not_imitated'`.
 *
 * @example const tribe = useTestTribe(); await signUp('ada@example.com'); await tribe.drain([mail.handle(send)])
 */
export function useTestTribe(options: TestOptions = {}): TestTribe {
  return testTribeOver(standardParts.connection, standardParts.runLeased, options)
}

export { currentJob, openTelemetryTracer, sentryTracer, traceJobs }

export const cacheWithRefresh: Tribe['cacheWithRefresh'] = standard.cacheWithRefresh
export const get: Tribe['get'] = standard.get
export const set: Tribe['set'] = standard.set
export const del: Tribe['del'] = standard.del
export const invalidate: Tribe['invalidate'] = standard.invalidate
export const defineJob: Tribe['defineJob'] = standard.defineJob
export const enqueue: Tribe['enqueue'] = standard.enqueue
export const enqueueMany: Tribe['enqueueMany'] = standard.enqueueMany
export const createOutbox: Tribe['createOutbox'] = standard.createOutbox
export { drizzleQuery }
export const processQueue: Tribe['processQueue'] = standard.processQueue
export const worker: Tribe['worker'] = standard.worker
export const receive: Tribe['receive'] = standard.receive
export const schedule: Tribe['schedule'] = standard.schedule
export const unschedule: Tribe['unschedule'] = standard.unschedule
export const getJob: Tribe['getJob'] = standard.getJob
export const getJobLog: Tribe['getJobLog'] = standard.getJobLog
export const listJobs: Tribe['listJobs'] = standard.listJobs
export const cancelJob: Tribe['cancelJob'] = standard.cancelJob
export const cancelJobs: Tribe['cancelJobs'] = standard.cancelJobs
export const retryJob: Tribe['retryJob'] = standard.retryJob
export const editJob: Tribe['editJob'] = standard.editJob
export const notifyJob: Tribe['notifyJob'] = standard.notifyJob
export const setLimit: Tribe['setLimit'] = standard.setLimit
export const getLimit: Tribe['getLimit'] = standard.getLimit
export const publish: Tribe['publish'] = standard.publish
export const grant: Tribe['grant'] = standard.grant
export const revokeGrants: Tribe['revokeGrants'] = standard.revokeGrants
export const breaker: Tribe['breaker'] = standard.breaker
export const safeStripeCall: Tribe['safeStripeCall'] = standard.safeStripeCall
export const safeEmailCall: Tribe['safeEmailCall'] = standard.safeEmailCall
export const safeDatabaseCall: Tribe['safeDatabaseCall'] = standard.safeDatabaseCall
export const track: Tribe['track'] = standard.track
export const withMetrics: Tribe['withMetrics'] = standard.withMetrics
export const adminHandler: Tribe['adminHandler'] = standard.adminHandler
