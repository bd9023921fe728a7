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
    url?: string | undefined;
    /** The addresses that `grant` gives to pages. Default: the variable `TRIBE_BROWSER_URL`, or else `url`. */
    browserUrl?: string | undefined;
    /** Default: the variable `TRIBE_TOKEN`. */
    token?: string | undefined;
    /** Keeps a serverless function alive for work that outlasts the response. Default: that of the platform, if any. */
    waitUntil?: (work: Promise<unknown>) => void;
    /** Sends all requests to nodes. Default: `node:http` in Node.js, unless the global `fetch` has a proxy or a mock. */
    fetch?: ((url: string, options: RequestInit) => Promise<Response>) | undefined;
}
export interface CacheOptions {
    /** How long the value is fresh. Default: until it is deleted. */
    ttl?: TimeSpan;
    /** How long after that callers still get the old value, while one of them loads a new one. Default: not at all. */
    stale?: TimeSpan;
    /** Names of groups, for `invalidate({ tag })`. */
    tags?: string[];
}
export interface RefreshOptions extends CacheOptions {
    /** How long a load may take, up to 10 minutes. Default: 20 s. The key's recent slow loads raise it. */
    loadTime?: TimeSpan;
}
export interface WorkOptions {
    /** Default: `'default'`. */
    queue?: string;
    /** Jobs that run at the same time. Default: 1. */
    concurrency?: number;
    /** If this process dies, its jobs go to others after this time. A job may run for longer. Default: `'30s'`. */
    lease?: TimeSpan;
    /** An attempt fails after this time or the job's own, and `job.signal` is aborted. Default: no limit. */
    timeout?: TimeSpan;
    /** Whether a value that the handler returned is a failed attempt. Default: see `Handler`. */
    isFailure?: (result: any) => boolean;
    /** Stores what the handler returns, up to 1 MiB of JSON, for `getJob`. */
    keepResult?: boolean;
    /** A job that meets an open breaker waits for it, and spends no attempt. Default: it fails. */
    waitsForBreakers?: boolean;
    /**
     * Called for each failed attempt, and for each failure that `step.try` saves. The job does not wait for it, and is
     * not affected if it throws. Default: each failed attempt is logged.
     */
    onError?: (error: any, job: Omit<Job, 'signal' | 'step' | 'progress' | 'log'>) => unknown;
}
export interface ReceiveOptions extends Pick<WorkOptions, 'timeout' | 'isFailure' | 'keepResult' | 'onError'> {
    /** A line of the nodes' `jobs.push.keysFile`. Default: the variable `TRIBE_SIGNING_KEY`. */
    key?: string | undefined;
}
export interface ScheduleOptions extends Omit<EnqueueOptions, 'idempotencyKey' | 'runAt' | 'debounce' | 'replace' | 'sequence' | 'trace'> {
    /** A name like `'Europe/Brussels'`. Default: UTC. */
    timeZone?: string;
    /** Ticks that were missed by over a minute get one job together (the default), or none. */
    misfire?: 'fire_once' | 'skip';
    /** Lets a tick's job start while an earlier one runs. Default: one at a time, unless the job has a `limit`. */
    overlap?: boolean;
    /** Creates the schedule even if another queue has one with this id and job type. Both then fire. */
    alsoInOtherQueues?: boolean;
}
export interface ProcessOptions extends WorkOptions {
    /** End after this many jobs. */
    max?: number;
    /** Start no job after this time. Default: `'50s'`, as serverless functions often have a minute. */
    time?: TimeSpan;
}
export interface Job {
    id: string;
    type: string;
    /** 1 for the first attempt. */
    attempt: number;
    /** The lease's token. A later lease of the job has a greater one, compared as text, so late writes can be refused. */
    token: string;
    /** An RFC 3339 time. */
    enqueuedAt: string;
    /** The context in which it was enqueued; see `traceJobs`. */
    trace?: TraceContext;
    /**
     * Aborted when the job is cancelled, its `timeout` is over, or a node says that its lease is lost. Under `receive`
     * it is also aborted with the request's signal. Once the handler has read this property, a step or handler that
     * returns after the abort fails with the abort's reason, because its work may be incomplete.
     */
    signal: AbortSignal;
    step: Steps;
    /**
     * Shows up to 64 KiB of plain JSON in `getJob` and the dashboard. It never waits or throws. The newest value is sent at
     * most once a second, and the last one before the job ends. If the job is cancelled, the answer aborts `signal`.
     *
     * @example job.progress({ done: 40, of: 100 })
     */
    progress(value: unknown): void;
    /**
     * Adds a line to the job's log, for `getJobLog` and the dashboard. It never waits or throws. The text and the JSON of
     * the fields may have 4 KiB each, and a job keeps its newest 64 KiB. The default level is `'info'`.
     *
     * @example job.log('asked the model', { tokens: 1200 })
     */
    log(text: string, fields?: unknown, level?: LogLevel): void;
}
/**
 * Does a job. To throw is a failed attempt, and so is returning `{ data: null, error }` or a `Response` with 4xx or
 * 5xx. An array fails if it holds such an `error` for an outage or a 401.
 * `throw new Discard()` makes the attempt the last one, and `throw new Retry({ after })` times the next.
 */
export declare type Handler<Payload> = (payload: Payload, job: Job) => unknown;
export interface CallOptions<Result = unknown> {
    /** The call fails after this time, and its signal is aborted. Default: no limit. */
    timeout?: TimeSpan;
    /** Throws the caller's own mistakes, such as a declined card, instead of giving the fallback. */
    throwCallerErrors?: boolean;
    /**
     * Gives the fallback only if the call was not made, and throws every error. For payments and the like: a call that
     * failed or timed out may still have taken effect. Inside a job, an open breaker then throws too, so
     * that the job does not complete without the call. Default: on for `safeStripeCall` and `safeEmailCall`.
     */
    throwIfTried?: boolean;
    /** Whether a thrown error is the caller's mistake, and so no outage. `undefined` leaves it to the built-in rule. */
    isCallerError?: (error: any) => boolean | undefined;
    /** Whether a returned value counts as a failure. Default: as for a `Handler`, but of the 4xx only 429. */
    isFailure?: (result: Result) => boolean;
}
export interface Breaker {
    /**
     * Calls a service, unless it is known to be down. Gives `fallback` if it is, or if `call` throws; without a fallback
     * it throws. `null` is a fallback, `undefined` is none. A value that `call` returns is always handed on.
     */
    call<Result>(call: () => Result | Promise<Result>): Promise<Result>;
    call<Result, Fallback>(call: () => Result | Promise<Result>, fallback: Fallback): Promise<Result | Fallback>;
    call<Result, Fallback>(call: (signal: AbortSignal) => Result | Promise<Result>, fallback: Fallback, options: CallOptions<Result>): Promise<Result | Exclude<Fallback, undefined>>;
}
/**
 * Up to 10. Each combination of values is a series of its own, so use no ids. Names have letters, digits and `_`, and
 * `metric` is taken.
 */
export declare type Labels = Record<string, string | number | boolean | undefined>;
export interface Tracker {
    /** A request that was answered. `route` is a pattern like `/products/:id`, so that there are not too many. */
    request(route: string, status: number, milliseconds: number, method?: string): void;
    /** A database query. */
    query(milliseconds: number): void;
    /** A user who is active now. Nodes keep a hash of the id. */
    user(id: string | number): void;
    error(error: unknown, route?: string): void;
    /** A call to another service. Those through a circuit breaker are counted by themselves. */
    operation(name: string, ok: boolean, milliseconds: number): void;
    /** Adds to a counter of your own. `by` is not negative. Default: 1. */
    count(name: string, by?: number, labels?: Labels): void;
    /** Sets a gauge of your own, which keeps its latest value. */
    gauge(name: string, value: number, labels?: Labels): void;
    /** Records how long something of your own took. */
    timing(name: string, milliseconds: number, labels?: Labels): void;
}
/** What a page needs in order to listen. Send it as JSON. */
export interface Grant {
    grant: string;
    /** An RFC 3339 time. */
    expiresAt: string;
    /** In random order, which spreads the pages over the nodes. */
    urls: string[];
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
    cacheWithRefresh<Value>(key: string, load: () => Value | Promise<Value>, options?: RefreshOptions): Promise<Value>;
    /** The cached value; `null` if there is none. */
    get<Value = unknown>(key: string): Promise<Value | null>;
    /** Caches a value. False: no node confirmed it. In an outage, the key is then deleted as by `del`. */
    set(key: string, value: unknown, options?: CacheOptions): Promise<boolean>;
    /**
     * Deletes a cached value. False: no node confirmed it. After silence, a 429 or a 5xx, the client goes on trying
     * for as long as this process lives, and does not serve the old value meanwhile.
     */
    del(key: string): Promise<boolean>;
    /**
     * Deletes every cached value with a tag, or whose key has a prefix, on all nodes. With a list of tags, one of
     * them is enough. False: no node could be told, of one tag at least. It is then tried again like `del`.
     *
     * @example await invalidate({ tag: 'products' })
     */
    invalidate(values: {
        tag: string | readonly string[];
    } | {
        prefix: string;
    }): Promise<boolean>;
    /**
     * Declares a job whose payload is checked by a Standard Schema, both at the enqueue and before the handler.
     *
     * @example export const mail = defineJob('mail', { schema: z.object({ to: z.string() }) })
     */
    defineJob<Input, Output>(type: string, options: DefinitionOptions<Input> & {
        schema: PayloadSchema<Input, Output>;
    }): JobDefinition<Input, Output>;
    /**
     * Declares a job's type, queue, options and payload once, so that the compiler checks every use.
     *
     * @example export const mail = defineJob<Mail>('mail', { queue: 'mail', sequence: ({ user }) => `user:${user}` })
     */
    defineJob<Payload = void>(type: string, options?: DefinitionOptions<Payload> & {
        schema?: never;
    }): JobDefinition<Payload>;
    /**
     * Adds a job and resolves once it is on disk. Rejects with a `TribeError` if it may not be. `duplicate`: a job with
     * the same `unique`, `debounce` or `replace` key was there, and `id` is that one's.
     *
     * The handler gets a `bigint`, `Map` or `Set` in the payload as such, and a `Date` as text. It rejects a
     * value of which JSON keeps nothing, such as an `ArrayBuffer` or a promise.
     *
     * @example await enqueue('send_email', { to: 'user@example.com', subject: 'Welcome!' }, { delay: '10m' })
     */
    enqueue<Payload>(type: string, payload: Payload, options?: EnqueueOptions): Promise<{
        id: string;
        duplicate: boolean;
    }>;
    /**
     * Adds jobs in batches of up to 1,000, and resolves with their answers in the same order. A batch without an
     * `idempotencyKey` is stored whole or not at all. After a failure, the `ids` of the `TribeError` tells which jobs are
     * stored.
     *
     * @example await enqueueMany(orders.map(order => ({ type: 'receipt', payload: order.id })))
     */
    enqueueMany(jobs: Iterable<JobToEnqueue>): Promise<{
        id: string;
        duplicate: boolean;
    }[]>;
    /**
     * For jobs that must exist exactly if a PostgreSQL transaction commits. They wait in the table `tribe_outbox`.
     *
     * @example const outbox = createOutbox({ query: (sql, values) => pool.query(sql, values) })
     */
    createOutbox(settings: OutboxSettings): Outbox;
    /**
     * Does the waiting jobs of a type and returns how many there were: for a cron route. A job that fails is tried again
     * later, with growing pauses. While a limit of the queue holds jobs back, it waits for them, up to `time`, but
     * not for a pause. It warns and ends once a job that no worker takes has blocked an ordered queue for five seconds.
     *
     * @example await processQueue('send_email', (mail: Mail) => mailer.send(mail))
     */
    processQueue<Payload>(type: string, handler: Handler<Payload>, options?: ProcessOptions): Promise<{
        done: number;
        failed: number;
    }>;
    /** The same for declared jobs. All handlers work at once, and each has its own `max`. */
    processQueue(handlers: readonly JobHandler[], options?: Omit<ProcessOptions, 'queue'>): Promise<{
        done: number;
        failed: number;
    }>;
    /**
     * Does declared jobs as they come, until it is stopped. `stop` resolves when the last one has ended.
     *
     * @example const running = worker([mail.handle(send), booking.handle(run, { concurrency: 10 })], { outbox })
     */
    worker(handlers: readonly JobHandler[], options?: WorkerOptions): {
        stop(): Promise<void>;
    };
    /** Does jobs of a type as they come, until it is stopped. `stop` resolves when the last one has ended. */
    worker<Payload>(type: string, handler: Handler<Payload>, options?: WorkOptions): {
        stop(): Promise<void>;
    };
    /**
     * A route handler for the jobs that Tribe pushes, with a handler for each type. It refuses calls without a valid
     * signature.
     *
     * @example export const POST = receive([mail.handle(send)])
     * @example export const POST = receive({ send_email: (mail: Mail) => mailer.send(mail) })
     */
    receive(handlers: readonly JobHandler[] | Record<string, Handler<any>>, options?: ReceiveOptions): (request: Request) => Promise<Response>;
    /**
     * Has Tribe enqueue a job at each tick of `cron`, and resolves with the next five. Calling it again with the same
     * `id` replaces the schedule and loses no tick. A new one is refused if another queue has this `id` and `type`.
     *
     * @example await schedule('sales-report', '0 3 * * *', 'report', {}, { timeZone: 'Europe/Brussels' })
     */
    schedule(id: string, cron: string, type: string, payload?: unknown, options?: ScheduleOptions): Promise<{
        next: string[];
    }>;
    /**
     * The same for a declared job.
     *
     * @example await schedule('sales-report', '0 3 * * *', report.prepare(), { timeZone: 'Europe/Brussels' })
     */
    schedule(id: string, cron: string, job: JobToEnqueue, options?: Omit<ScheduleOptions, 'queue'>): Promise<{
        next: string[];
    }>;
    /** Deletes a schedule. False: there was none. */
    unschedule(id: string, options?: {
        queue?: string;
    }): Promise<boolean>;
    /** The job with this id; `null` if there is none. `wait`: for up to a minute, until it has ended. */
    getJob<Payload = unknown>(id: string, options?: {
        wait?: TimeSpan;
    }): Promise<JobDetails<Payload> | null>;
    /** The lines of `job.log`; `null` if there is no such job. For only the new ones, pass the last `next` as `from`. */
    getJobLog(id: string, options?: {
        from?: number;
    }): Promise<JobLog | null>;
    /**
     * Yields the matching jobs, and fetches them page by page. It throws if a part of the job store does not answer, so a
     * loop that ends has seen the whole list. In a job with steps, call it inside a step.
     *
     * @example for await (const child of listJobs({ parent: job.id, state: 'dead' })) unpaid.push(child.payload)
     */
    listJobs<Payload = unknown>(filter?: JobFilter): AsyncIterableIterator<ListedJob<Payload>>;
    /**
     * With `children: false`, cancels only the job itself. With `force`, its sequence goes on at once.
     *
     * @example await cancelJob(id, { children: false })
     */
    cancelJob(id: string, options: CancelOptions | undefined): Promise<boolean>;
    /**
     * Cancels a job and then its unfinished descendants, even if the job itself has ended. Follow-ups are spared. If it
     * rejects, repeat it. False: the job is unknown, or is completed or dead and had none to cancel. A dead job that
     * blocks its sequence is cancelled. It fits `ids.map`.
     */
    cancelJob(id: string): Promise<boolean>;
    /**
     * Does `cancelJob` for each job with a tag, and resolves with the number of those that it has cancelled. If it
     * rejects, repeat it.
     *
     * @example await cancelJobs({ tag: `booking:${id}` })
     */
    cancelJobs(jobs: {
        tag: string;
        queue?: string;
        children?: boolean;
    }): Promise<number>;
    /**
     * With `force`, also reruns a completed job, ends a wait as if its time were up, and runs a job that a newer one has
     * taken over, or whose sequence has gone on. `completed` allows only the first of these. With `from`, a job that
     * is not running runs again from that step.
     *
     * @example await retryJob(id, { force: true })
     * @example await retryJob(id, { from: 'labelled', completed: true })
     */
    retryJob(id: string, options: RetryOptions | undefined): Promise<boolean>;
    /**
     * Runs a dead, cancelled or delayed job now. A job that is ready or held only loses its deadline. False: the job has
     * completed, is in a wait, is running or is unknown, a newer job has taken its key, or its sequence has gone on or
     * holds it back. It fits `ids.map`.
     *
     * A job that changes during the call is left alone. The result is then true, unless the job has expired, was
     * replaced, or is due with its deadline.
     */
    retryJob(id: string): Promise<boolean>;
    /**
     * Replaces the payload or one step's result of a job that is not running. It starts nothing, and no
     * other step runs again. `{ step }` alone forgets that step.
     *
     * @example const { old } = await editJob(id, { step: 'commission', result: 520 })
     */
    editJob(id: string, edit: JobEdit): Promise<EditedJob>;
    /**
     * Ends the wait for this name, in the job with an id or in all jobs with a tag. A job that is not waiting yet
     * keeps the notification, and the first one stands. False: it came too late, or there is no such job. If some jobs
     * with the tag are unfinished, only they decide the answer.
     *
     * @example await notifyJob({ tag: `booking:${id}` }, 'review', { stars: 5 })
     */
    notifyJob(job: string | {
        tag: string;
        queue?: string;
    }, name: string, data?: unknown): Promise<boolean>;
    /**
     * Overrides the numbers of a limit key, or pauses it, also before it has a job. Running jobs go on. `null` removes
     * the whole override, with any pause. It needs the role admin.
     *
     * @example await setLimit('docs', `llm:${customer}`, { concurrency: 10 })
     */
    setLimit(queue: string, key: string, change: LimitChange | null): Promise<void>;
    /** A limit key's numbers, its jobs, and what holds them. Null: it has no override, and is not in use. */
    getLimit(queue: string, key: string): Promise<LimitDetails | null>;
    /**
     * Sends up to 16 KiB of plain JSON to the pages that listen to a channel, and resolves once it is on disk. Rejects
     * with a `TribeError` if it may not be. While an event is kept, its `idempotencyKey` adds no other to its channel.
     *
     * @example await publish(`user:${id}`, { type: 'booked' })
     */
    publish(channel: string, data: unknown, options?: {
        idempotencyKey?: string;
    }): Promise<{
        id: string;
    }>;
    /**
     * Lets a page hear 1 to 32 channels with `listen` of 'tribe-client/browser'. `ttl`: at most `'1h'`. Default: `'30m'`.
     *
     * @example export const POST = async () => Response.json(await grant([`user:${await userId()}`]))
     */
    grant(channels: readonly string[], options?: {
        ttl?: TimeSpan;
    }): Promise<Grant>;
    /** Ends all earlier grants that name this channel. Their pages ask the application for a new one. */
    revokeGrants(channel: string): Promise<{
        id: string;
    }>;
    /**
     * The circuit breaker of this name, shared by all processes.
     *
     * @example const rates = await breaker('exchange-rates').call(() => fetchRates(), lastKnownRates)
     */
    breaker(name: string): Breaker;
    /** `breaker('stripe').call` with `throwIfTried`: the fallback means that the call was not made. */
    safeStripeCall: Breaker['call'];
    /** `breaker('email').call` with `throwIfTried`. */
    safeEmailCall: Breaker['call'];
    /** `breaker('database').call` */
    safeDatabaseCall: Breaker['call'];
    /** Reports what the application does. Sent in the background once a second; lost if no node answers. */
    track: Tracker;
    /**
     * Wraps a route handler, Request to Response, so that each request is counted and timed. `route` is the path unless
     * given, with the names of Next.js' `params` for their values, and `:id` for whatever else looks like an id.
     * A handler of Express or Fastify, which answers through its second argument, is counted when that response closes.
     *
     * @example export const GET = withMetrics(async (request: Request) => Response.json(await search(request.url)))
     */
    withMetrics<Arguments extends any[], Result, This = unknown>(handler: (this: This, ...all: Arguments) => Promise<Result>, route?: string): (this: This, ...all: Arguments) => Promise<Result>;
    /** Counts and times a handler that is not async. With Express or Fastify it stays so; any other returns a promise. */
    withMetrics<Arguments extends any[], Result, This = unknown>(handler: (this: This, ...all: Arguments) => Result | Promise<Result>, route?: string): (this: This, ...all: Arguments) => unknown extends Arguments[1] ? Promise<Result> : Arguments[1] extends {
        statusCode: number;
    } ? Result | Promise<Result> : Promise<Result>;
    /**
     * A route handler for `/api/health`, `/api/admin/metrics` and `/api/admin/circuit-breakers` on the application's own
     * domain. Unless `isAdmin` returns `true`, a request gets only status and score. The token needs the role admin.
     *
     * @example export const GET = adminHandler(async () => (await auth())?.user.role === 'admin')
     */
    adminHandler(isAdmin: (request: Request) => boolean | Promise<boolean>): (request: Request) => Promise<Response>;
}
/** What a node refused, or that none answered. */
export declare class TribeError extends Error {
    name: string;
    /** The status of the answer; 0 if there was none. */
    status: number;
    /** The node's word for the problem, explained at `/v1/errors/{code}`; `'unreachable'` if no node answered. */
    code: string;
    constructor(message: string, status?: number, code?: string);
}
export interface TribeError {
    /** From `enqueueMany`: for each job its id, or `null` if it may not be stored. */
    ids?: (string | null)[];
    /** With the code `breaker_open`: the breaker's name, and how long it will probably refuse calls. */
    breaker?: string;
    retryAfter?: TimeSpan;
    /** From `schedule`, with the code `conflict`: the other queue that has this schedule. */
    queue?: string;
}
/** Thrown by a job's handler: the job has failed for good and is not tried again. */
export declare class Discard extends Error {
    name: string;
    /** Survives a subclass's own name, and a bundle with two copies of this file. */
    readonly isDiscard = true;
}
/** Thrown by a job's handler: the attempt has failed, and the next is due `after` some time, or else after the backoff. */
export declare class Retry extends Error {
    name: string;
    /** In milliseconds. Like `isDiscard`, it marks the error in every copy of this file. */
    readonly tribeRetry: {
        after: number | undefined;
    };
    constructor(options?: {
        after?: TimeSpan;
        message?: string;
        cause?: unknown;
    });
}
/** A time span: seconds, or text with a unit. `300`, `'5m'` and `'250ms'` are time spans. */
export declare type TimeSpan = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`;
/** The numbers of a limit key. */
export interface LimitNumbers {
    /** Jobs that run at the same time. */
    concurrency?: number;
    /** What the jobs that start within any period of this length may cost together. */
    rate?: {
        count: number;
        per: TimeSpan;
    };
}
export interface JobLimit extends LimitNumbers {
    key: string;
    /** How much of the key's rate each start spends, such as an estimate of tokens. It is rounded up. Default: 1. */
    cost?: number;
}
/** A member that is left out stays as it is. `null` lets the jobs' own number apply again. */
export interface LimitChange {
    concurrency?: number | null | undefined;
    rate?: {
        count: number;
        per: TimeSpan;
    } | null | undefined;
    paused?: boolean | undefined;
}
/** A limit key as `getLimit` finds it, with the numbers in force. Times are text. */
export interface LimitDetails extends LimitNumbers {
    key: string;
    paused: boolean;
    /** The numbers of its newest job. */
    fromJobs: LimitNumbers;
    /** What `setLimit` or an operator has set, with the author and the time of the last change. */
    override?: LimitNumbers & {
        paused: boolean;
        by: string;
        at: string;
    };
    running: number;
    ready: number;
    held: number;
    /** The count of held jobs has stopped early. */
    moreHeld?: boolean;
    /** With a rate: how much of it is used. */
    spent?: number;
    /** That of its oldest held job. */
    longestWait: string | null;
    lastStartAt?: string;
    heldBy: 'pause' | 'concurrency' | 'rate' | null;
    /** When the rate has room for the next job. */
    heldUntil?: string;
}
export interface EnqueueOptions {
    /** Default: `'default'`. */
    queue?: string;
    /** Do not start before this much time has passed. A negative one means now. */
    delay?: TimeSpan;
    /** Do not start before this time. */
    runAt?: Date;
    /** 9 goes first, 0 last. Default: 5. */
    priority?: number;
    /** The first attempt included. Default: 20. */
    maxAttempts?: number;
    /** Pauses between attempts. Default: from 15 seconds, doubling up to an hour. */
    backoff?: {
        kind?: 'fixed' | 'linear' | 'exponential';
        base?: TimeSpan;
        max?: TimeSpan;
        jitter?: number;
    };
    /** Up to 9, to search by. */
    tags?: string[];
    /**
     * While a job has this key, its queue takes no other of its type with it: `enqueue` gives the id of the first.
     * `until` frees the key when the job has `'finished'` (the default), when it has `'started'`, or a time span after it
     * was enqueued.
     */
    unique?: string | {
        key: string;
        until?: 'finished' | 'started' | TimeSpan;
    };
    /**
     * Runs the job once no other of its type has come with this key `for` some time, with the newest payload and
     * options. It is due at most `max` after the first (default: ten times `for`). The jobs of one key run one at a
     * time. Not with `unique`, `delay` or `runAt`.
     */
    debounce?: {
        key: string;
        for: TimeSpan;
        max?: TimeSpan;
    };
    /**
     * If a job of this type has this key and has not started, it gets this call's payload, time and options, and no job
     * is added. The jobs of one key run one at a time. Not with `unique` or `debounce`.
     */
    replace?: string;
    /**
     * The jobs of a queue with this key, of any type, start in the order of their enqueue, each once the one before has
     * ended. A dead job blocks the rest until it is retried or cancelled, unless its `onDead` is `'continue'`. A key has
     * up to 256 bytes. Not with `debounce` or `replace`, and not in an ordered queue.
     */
    sequence?: string | {
        key: string;
        onDead?: 'continue' | 'block';
    };
    /** No attempt starts later than this after the job was first due. The job is cancelled instead. */
    expiresIn?: TimeSpan;
    /** How long an attempt may take. Default: `'60s'` for a pushed call, and no limit at a worker. */
    timeout?: TimeSpan;
    /** Limits all jobs of the queue with this key together. */
    limit?: JobLimit;
    /** A job for the same queue, enqueued when this one completes. Its handler gets `{ payload, parent }`. */
    onComplete?: FollowUp;
    /** The same, when this one has failed for good. */
    onDead?: FollowUp;
    /** For callers that try again later: of all calls with the same key within 24 hours, one adds a job. */
    idempotencyKey?: string;
    /** With `traceJobs`, `false` makes the job begin a new trace. For a job that enqueues itself. */
    trace?: boolean;
}
/** A job for `enqueueMany`. */
export interface JobToEnqueue extends EnqueueOptions {
    type: string;
    payload?: unknown;
}
export interface FollowUp extends Pick<EnqueueOptions, 'priority' | 'maxAttempts' | 'backoff' | 'timeout' | 'limit' | 'expiresIn'> {
    type: string;
    /** Plain JSON. */
    payload?: unknown;
}
/** A job for `step.spawn`. It goes into its parent's queue. */
export interface ChildJob extends Omit<EnqueueOptions, 'queue' | 'unique' | 'debounce' | 'replace' | 'sequence' | 'idempotencyKey' | 'trace'> {
    type: string;
    payload?: unknown;
    /** Up to 8. The node adds `parent:ID`. */
    tags?: string[];
}
export interface CancelOptions {
    /** `false` cancels only the job itself. */
    children?: boolean;
    /** Lets the next job of its sequence, schedule or key start at once, even if this one's handler is still running. */
    force?: boolean;
}
export interface RetryOptions {
    force?: boolean;
    /** Also runs a job that has completed. Without `from`, that job only replays its saved steps. */
    completed?: boolean;
    /** The name of a step that runs again, with all later ones. Notifications are kept. */
    from?: string;
    /** @deprecated The opposite of `force`. */
    safe?: boolean;
}
/** A `step` without a `result` is forgotten. With one, a forgotten step returns to its place. */
export declare type JobChange = {
    payload: unknown;
} | {
    step: string;
    result?: unknown;
};
/** `if`: the edit is refused unless the job has had this many `edits`. */
export declare type JobEdit = JobChange & {
    if?: number;
};
export interface EditedJob {
    /** How often the job has been edited now. */
    edits: number;
    /** The old value, as a change that undoes the edit. */
    old: JobChange;
}
/** How many of a job's children have ended in each state. */
export interface ChildCounts {
    completed: number;
    dead: number;
    cancelled: number;
}
/** A job as `getJob` finds it. Times are text. */
export interface JobDetails<Payload = unknown> {
    id: string;
    queue: string;
    type: string;
    state: 'scheduled' | 'ready' | 'held' | 'leased' | 'retrying' | 'completed' | 'dead' | 'cancelled';
    payload: Payload;
    /** With the option `keepResult`. If it could not be kept, reading it throws the code `result_dropped`. */
    result?: unknown;
    /** The last value of `job.progress`. */
    progress?: unknown;
    attempt: number;
    maxAttempts: number;
    enqueuedAt: string;
    /** With the option `expiresIn`: no attempt starts after this time. */
    startBy?: string;
    /** The job was cancelled because it could not start by its deadline. */
    expired?: boolean;
    /** The job was cancelled because a newer one has taken its key. */
    replaced?: boolean;
    /** The job never runs beside another of its schedule, or of its `debounce` or `replace` key. */
    oneAtATime?: boolean;
    sequence?: {
        key: string;
        onDead: 'continue' | 'block';
    };
    /** The id of the job that this one is `held` behind, in its sequence, schedule or key. It may be a cancelled one. */
    behind?: string;
    /** Why it is scheduled or held. `name` is that of the wait, the reason for the release, or the key. */
    waitsFor?: {
        kind: 'delay' | 'step' | 'children' | 'release' | 'sequence' | 'limit';
        name?: string;
    };
    /** The context in which it was enqueued; see `traceJobs`. */
    trace?: TraceContext;
    /** For a job that has been edited: how often, and when last. */
    edits?: number;
    editedAt?: string;
    /** For a job that has spawned some. */
    children?: ChildCounts & {
        unfinished: number;
    };
    /** The last ten. */
    attempts: {
        number: number;
        outcome: string;
        error?: {
            class: string;
            message: string;
            detail: string;
        };
    }[];
}
declare type Unchanged = string | number | boolean | bigint | null | undefined;
/** A value as a handler gets it: a `Date` is a string, and an instance has lost its methods. */
export declare type Arrived<Value> = unknown extends Value ? Value : Value extends Unchanged ? Value : Value extends {
    toJSON(): infer Json;
} ? Arrived<Json> : Value extends ReadonlyMap<infer Key, infer Item> ? Map<Arrived<Key>, Arrived<Item>> : Value extends ReadonlySet<infer Item> ? Set<Arrived<Item>> : Value extends readonly (infer Item)[] ? number extends Value['length'] ? Arrived<Item>[] : {
    [Index in keyof Value]: Arrived<Value[Index]>;
} : Value extends object ? {
    [Name in keyof Value as Value[Name] extends Function ? never : Name]: Arrived<Value[Name]>;
} : null;
/** The part of a Standard Schema that the client uses, such as one of Zod, Valibot or ArkType. */
export interface PayloadSchema<Input = unknown, Output = Input> {
    readonly '~standard': {
        readonly validate: (value: unknown) => unknown;
        readonly types?: {
            readonly input: Input;
            readonly output: Output;
        } | undefined;
    };
}
/** The same text for every job, or a function that makes it from the payload. */
export declare type KeyOf<Payload> = string | ((payload: Payload) => string);
/** The options of `enqueue`, with keys, tags and a cost that may depend on the payload. */
export interface DefinitionOptions<Payload> extends Omit<EnqueueOptions, 'runAt' | 'tags' | 'unique' | 'debounce' | 'replace' | 'sequence' | 'limit' | 'idempotencyKey'> {
    tags?: KeyOf<Payload>[] | ((payload: Payload) => string[]);
    unique?: KeyOf<Payload> | {
        key: KeyOf<Payload>;
        until?: 'finished' | 'started' | TimeSpan;
    };
    debounce?: {
        key: KeyOf<Payload>;
        for: TimeSpan;
        max?: TimeSpan;
    };
    replace?: KeyOf<Payload>;
    sequence?: KeyOf<Payload> | {
        key: KeyOf<Payload>;
        onDead?: 'continue' | 'block';
    };
    limit?: LimitNumbers & {
        key: KeyOf<Payload>;
        cost?: number | ((payload: Payload) => number);
    };
    /** Only a function, since one fixed key would allow one job a day. */
    idempotencyKey?: (payload: Payload) => string;
}
/** A declared job with its handler, for `worker`, `processQueue`, `receive` and `drain`. */
export interface JobHandler {
    readonly type: string;
    readonly queue: string;
    /** Checks the payload against the schema, and calls the function that `handle` was given. */
    readonly run: Handler<unknown>;
    readonly options: Omit<WorkOptions, 'queue'>;
}
/** A declared job. The options of a call replace the declared ones, except that its tags are added. */
export interface JobDefinition<Payload, Handled = Arrived<Payload>> {
    readonly type: string;
    readonly queue: string;
    /** Like the function `enqueue`. It also rejects a payload that the schema refuses. */
    enqueue: (payload: Payload, options?: Omit<EnqueueOptions, 'queue'>) => Promise<{
        id: string;
        duplicate: boolean;
    }>;
    /** The job for `outbox.enqueue`, `enqueueMany`, `step.spawn` or `schedule`. Nothing is sent. */
    prepare: (payload: Payload, options?: Omit<EnqueueOptions, 'queue'>) => JobToEnqueue;
    /** Starts nothing: pass the result to `worker`, in a list. */
    handle: (handler: Handler<Handled>, options?: Omit<WorkOptions, 'queue'>) => JobHandler;
}
/** For a list of handlers. Each handler's own options come first, and each has a `concurrency` of its own. */
export interface WorkerOptions extends Omit<WorkOptions, 'queue'> {
    /** The worker also runs this outbox's relay. */
    outbox?: Pick<Outbox, 'relay'>;
}
/** Which jobs `listJobs` yields. A job has to match every member. */
export interface JobFilter {
    /** Default: all queues. */
    queue?: string | undefined;
    type?: string | undefined;
    state?: JobDetails['state'] | undefined;
    tag?: string | undefined;
    /** The id of a job. Its direct children match, and its follow-ups do not. */
    parent?: string | undefined;
    /** Needs `queue`. The unfinished jobs of this sequence match, and so does a dead one that blocks it, in order. */
    sequence?: string | undefined;
    /** Needs `queue`, and no `sequence`. The jobs with this limit key match, running ones first. */
    key?: string | undefined;
    /** The jobs that ended at or after this time match. Text is an RFC 3339 time. */
    endedAfter?: Date | string | undefined;
    /** The jobs that ended before this time match. */
    endedBefore?: Date | string | undefined;
}
/** A job as `listJobs` finds it. A payload that QStash has redacted is the text `'REDACTED'`. */
export interface ListedJob<Payload = unknown> extends Omit<JobDetails<Payload>, 'children' | 'attempts' | 'trace' | 'progress' | 'startBy' | 'oneAtATime'> {
    tags: string[];
    /** Null unless the job is dead or retrying. */
    lastError: {
        class: string;
        message: string;
    } | null;
}
export declare type LogLevel = 'debug' | 'info' | 'warning' | 'error';
/** What one call of `job.log` has left. */
export interface LogLine {
    /** An RFC 3339 time, by the worker's clock. */
    time: string;
    level: LogLevel;
    text: string;
    fields?: any;
    /** The step that was running. */
    step?: string;
    /** The text has lost its end, or the fields were left out. */
    cut?: boolean;
}
/** What `getJobLog` returns. */
export interface JobLog {
    /** Oldest first. `number` counts from 0, with the dropped lines. `startedAt`: when the line's run began. */
    lines: (LogLine & {
        number: number;
        attempt: number;
        startedAt: string;
    })[];
    /** The `from` for the lines that come later. */
    next: number;
    /** How many lines of the whole log are gone. */
    dropped: number;
    state: JobDetails['state'];
}
/**
 * Runs one PostgreSQL statement with the parameters `$1`, `$2` and so on. It gives the rows, or `{ rows }`.
 *
 * @example (sql, values) => pool.query(sql, values)
 * @example (sql, values) => prisma.$queryRawUnsafe(sql, ...values)
 */
export declare type OutboxQuery = (sql: string, values: (string | null)[]) => PromiseLike<unknown>;
export interface OutboxSettings {
    /** Runs a statement outside any transaction, as a pool does. */
    query: OutboxQuery;
    /** Bytes of a payload's JSON. Keep it equal to the nodes' `jobs.payloadMax`. Default: 1 MiB. */
    payloadMax?: number | undefined;
}
export interface Flushed {
    /** Rows that this outbox has sent during the call. */
    sent: number;
    /** Rows that are still to be sent. Counted only with the option `time`, and if the database answers. */
    waiting?: number;
    /** Rows that a node has refused. Counted like `waiting`. */
    parked?: number;
}
/** The jobs of a queue that have a tag. */
export interface TaggedJobs {
    queue: string;
    tag: string;
}
/** One value of the cache, or all those with a tag. */
export declare type CachedValues = {
    key: string;
} | {
    tag: string;
};
/** Jobs that wait in the table `tribe_outbox` of the application's own database. */
export interface Outbox {
    /**
     * Adds a job within the transaction of `query`, so the job exists only if that commits. It needs no node. It rejects
     * with a `TribeError` if a node would refuse the job; let that roll the transaction back.
     *
     * @example await outbox.enqueue((sql, values) => client.query(sql, values), 'welcome', { id })
     */
    enqueue<Payload>(query: OutboxQuery, type: string, payload: Payload, options?: EnqueueOptions): Promise<void>;
    /** @example await outbox.enqueue(query, welcome.prepare({ id })) */
    enqueue(query: OutboxQuery, job: JobToEnqueue): Promise<void>;
    /**
     * Notifies the jobs with a tag if and only if the transaction commits, also those that are still in the outbox.
     *
     * @example await outbox.notify(query, { queue: 'default', tag: `booking:${id}` }, 'cancelled')
     */
    notify(query: OutboxQuery, jobs: TaggedJobs, name: string, data?: unknown): Promise<void>;
    /** Like `notify`, but cancels those jobs and their descendants. A job that is enqueued later is spared. */
    cancel(query: OutboxQuery, jobs: TaggedJobs): Promise<void>;
    /** Deletes from the cache if and only if the transaction commits. */
    invalidate(query: OutboxQuery, values: CachedValues): Promise<void>;
    /**
     * Sends the committed rows. It never rejects because of Tribe or the database: the rows wait for the next try.
     *
     * After a commit, pass no options. It then resolves within 250 ms, and goes on in the background for a few seconds.
     * On a schedule, pass the `time` that it may take. It then also reports the gauges of the alert `outbox-late`.
     */
    flush(options?: {
        time?: TimeSpan;
    }): Promise<Flushed>;
    /** Sends the rows that are left, and reports the gauges, until it is stopped. */
    relay(): {
        stop(): Promise<void>;
    };
}
/** When a wait ends: after a time span, at a `Date`, or at an RFC 3339 time, which is how a `Date` in a payload arrives. */
export declare type Deadline = TimeSpan | Date | `${number}-${number}-${number}T${string}`;
/** How a `step.try` has ended. */
export declare type Tried<Result> = {
    value: Result;
    failure?: undefined;
} | {
    value?: undefined;
    failure: {
        name: string;
        message: string;
    };
};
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
    run<Result>(name: string, work: (key: string) => Result | PromiseLike<Result>): Promise<Result>;
    /**
     * Like `run`, but returns a `failure` once `work` throws a `Discard` or fails the last of its `attempts` (the job's,
     * unless you give fewer). That outcome is saved, so every run takes the same branch. A step that fails for every job
     * raises the alert `only-failing`.
     *
     * @example if ((await step.try('confirm', confirm)).failure) await step.run('refund', refund)
     */
    try<Result>(name: string, work: (key: string) => Result | PromiseLike<Result>, options?: {
        attempts?: number;
    }): Promise<Tried<Result>>;
    /** Ends this run of the handler. The job continues at a date, or after a time span. */
    sleep(name: string, until: Deadline): Promise<void>;
    /**
     * Like `sleep`, but ends early with the data of a `notifyJob` for this name. `null`: the wait has run out.
     * A notification that came before the wait began counts, unless `until` is a date and it came after that.
     *
     * @example const review = await step.waitFor<Review>('review', '3d')
     */
    waitFor<Data = unknown>(name: string, until: Deadline): Promise<{
        data: Data;
    } | null>;
    /**
     * Waits for the earliest notification of 1 to 16 `events`, which may have come before the wait began, but not after
     * its date. `null`: the wait ran out. `name` names the wait, and is not one of the events.
     *
     * @example const decision = await step.waitForAny('decision', ['approved', 'rejected'], '3d')
     */
    waitForAny<Data = unknown, Name extends string = string>(name: string, events: readonly Name[], until: Deadline): Promise<{
        event: Name;
        data: Data;
    } | null>;
    /**
     * Enqueues up to 1,000 children and saves this step, both or neither, so no later run adds them again. For more,
     * spawn pages under different names. Not for ordered queues. If `jobs` is a function, it is called only while the
     * step is not saved, so later runs do not repeat its query.
     *
     * @example await step.spawn('pay', ids.map(id => ({ type: 'payout', payload: id })))
     */
    spawn(name: string, jobs: readonly ChildJob[] | (() => readonly ChildJob[] | PromiseLike<readonly ChildJob[]>)): Promise<{
        count: number;
    }>;
    /**
     * Waits until all children so far have ended, and counts them. `null`: the wait has run out.
     *
     * @example const counts = await step.join('all paid', '1d')
     */
    join(name: string, until: Deadline): Promise<ChildCounts | null>;
}
/** A job of a `TestTribe`. */
export interface TestJob {
    id: string;
    type: string;
    /** As a handler gets it. */
    payload: any;
    queue: string;
    /** The other options that were given, as a node gets them: a `delay` of `'1s'` is `'1000ms'`. */
    options: Record<string, any>;
    /** When it is due, by the clock that `advance` moves. */
    runAt: Date;
    /** Attempts so far. */
    attempt: number;
    /** The context in which it was enqueued; see `traceJobs`. */
    trace?: TraceContext;
}
export interface TestSchedule extends Pick<TestJob, 'id' | 'type' | 'payload' | 'queue' | 'options'> {
    cron: string;
    timeZone: string;
}
export declare type DrainOptions = Pick<WorkOptions, 'timeout' | 'isFailure' | 'keepResult' | 'waitsForBreakers' | 'onError'>;
/** The attempts of one `drain`, in order. `isDead`: that attempt has made the job dead. */
export interface Drained {
    completed: TestJob[];
    failed: (TestJob & {
        error: any;
        isDead: boolean;
    })[];
}
export interface TestOptions {
    /** Starts a new run after each step, so that a handler which depends on code outside its steps fails its test. */
    replay?: boolean;
}
/** What `useTestTribe` returns. */
export interface TestTribe {
    /** The jobs that wait now, due or not, oldest first. */
    readonly jobs: TestJob[];
    /** The lines of `job.log`, job by job. `id` and `type` are the job's. */
    readonly logs: (LogLine & {
        id: string;
        type: string;
        attempt: number;
    })[];
    /** They are recorded, and never tick. */
    readonly schedules: TestSchedule[];
    /** The published events, oldest first, with their data as a page gets it. */
    readonly events: {
        channel: string;
        data: any;
    }[];
    /** All grants that were given, even if they have ended. */
    readonly grants: {
        channels: string[];
        expiresAt: Date;
    }[];
    /** The channel of each `revokeGrants`. */
    readonly revocations: string[];
    /**
     * Runs the due jobs of these handlers, one at a time, until none is due. Other jobs keep waiting. A declared job's
     * handler takes those of its queue, and a handler by type those of all queues.
     */
    drain(handlers: readonly JobHandler[] | Record<string, Handler<any>>, options?: DrainOptions): Promise<Drained>;
    /** Moves the clock of delays, waits, backoff and expiry forward. `Date` is not affected. */
    advance(span: TimeSpan): void;
    /** After `open`, the breaker refuses all calls until `close`. */
    breaker(name: string): {
        open(): void;
        close(): void;
    };
    /** A signed request for a route of `receive`, with the first attempt of a job that is in no queue and can run no steps. */
    request(type: string, payload?: unknown): Request;
    /** The same for a declared job: `request(mail.prepare(message))`. */
    request(job: JobToEnqueue): Request;
    /** Forgets everything, including what the client itself remembers. */
    reset(): void;
    /** Forgets everything, stops the workers that were started meanwhile, and lets the client use real nodes again. */
    restore(): void;
}
/** The headers by which a tracer continues a trace, such as `traceparent`, `sentry-trace` and `baggage`. */
export declare type TraceContext = Record<string, string>;
/** A span that the client asks its `Tracer` for. */
export interface SpanRequest {
    /** `send`: a call of `enqueue`. `process`: one run of a handler. `step`: the function of a step. */
    kind: 'send' | 'process' | 'step';
    name: string;
    /** By OpenTelemetry's conventions for messaging. */
    attributes: Record<string, string | number>;
    /** For `process`: the context in which the job was enqueued. Without one, the span begins a new trace. */
    from?: TraceContext | undefined;
}
export interface OpenSpan {
    /** Adds an attribute. */
    set(name: string, value: string): void;
    /** Marks the span as failed, although its work resolves. */
    fail(error: unknown): void;
}
/** Connects `traceJobs` to a tracing library. An error in a tracer never affects a job. */
export interface Tracer {
    /** The context of the active span, or `{}`. */
    context(): TraceContext;
    /** Calls `work` at once, with a new span active, and ends that span when the promise of `work` settles. */
    span<Value>(request: SpanRequest, work: (span: OpenSpan) => Promise<Value>): Promise<Value>;
}
/**
 * Makes each job continue the trace in which it was enqueued, for all clients in this process. Call it once, both where
 * jobs are enqueued and where they run. `undefined` turns tracing off.
 *
 * @example traceJobs(sentryTracer(Sentry))
 */
declare function traceJobs(tracer: Tracer | undefined): void;
/**
 * A tracer for `traceJobs`. `api` is the module `@opentelemetry/api`.
 *
 * @example import * as api from '@opentelemetry/api'; traceJobs(openTelemetryTracer(api))
 */
declare function openTelemetryTracer(api: any): Tracer;
/**
 * A tracer for `traceJobs`. `Sentry` is the module of any of its SDKs.
 *
 * @example import * as Sentry from '@sentry/node'; traceJobs(sentryTracer(Sentry))
 */
declare function sentryTracer(Sentry: any): Tracer;
/**
 * The job whose handler has led to this call, in a worker or under `receive`. Undefined anywhere else, and always in
 * Node.js before 20.16.
 *
 * @example const logger = pino({ mixin: () => ({ job: currentJob()?.id }) })
 */
declare function currentJob(): Job | undefined;
/** For Drizzle, whose `execute` takes no parameters beside a text. `sql` is the function of `drizzle-orm`. */
declare function drizzleQuery(db: {
    execute(statement: any): PromiseLike<unknown>;
}, sql: (strings: TemplateStringsArray, ...values: any[]) => unknown): OutboxQuery;
/** A client with settings of its own. The functions below are those of one that is configured by variables. */
export declare function createTribe(settings?: Settings): Tribe;
/**
 * For unit tests: makes the functions below use memory instead of nodes, until `restore`. Clients from `createTribe`
 * are not affected. What only a real node can do throws a `TribeError` with the code `'not_imitated'`.
 *
 * @example const tribe = useTestTribe(); await signUp('ada@example.com'); await tribe.drain([mail.handle(send)])
 */
export declare function useTestTribe(options?: TestOptions): TestTribe;
export { currentJob, openTelemetryTracer, sentryTracer, traceJobs };
export declare const cacheWithRefresh: Tribe['cacheWithRefresh'];
export declare const get: Tribe['get'];
export declare const set: Tribe['set'];
export declare const del: Tribe['del'];
export declare const invalidate: Tribe['invalidate'];
export declare const defineJob: Tribe['defineJob'];
export declare const enqueue: Tribe['enqueue'];
export declare const enqueueMany: Tribe['enqueueMany'];
export declare const createOutbox: Tribe['createOutbox'];
export { drizzleQuery };
export declare const processQueue: Tribe['processQueue'];
export declare const worker: Tribe['worker'];
export declare const receive: Tribe['receive'];
export declare const schedule: Tribe['schedule'];
export declare const unschedule: Tribe['unschedule'];
export declare const getJob: Tribe['getJob'];
export declare const getJobLog: Tribe['getJobLog'];
export declare const listJobs: Tribe['listJobs'];
export declare const cancelJob: Tribe['cancelJob'];
export declare const cancelJobs: Tribe['cancelJobs'];
export declare const retryJob: Tribe['retryJob'];
export declare const editJob: Tribe['editJob'];
export declare const notifyJob: Tribe['notifyJob'];
export declare const setLimit: Tribe['setLimit'];
export declare const getLimit: Tribe['getLimit'];
export declare const publish: Tribe['publish'];
export declare const grant: Tribe['grant'];
export declare const revokeGrants: Tribe['revokeGrants'];
export declare const breaker: Tribe['breaker'];
export declare const safeStripeCall: Tribe['safeStripeCall'];
export declare const safeEmailCall: Tribe['safeEmailCall'];
export declare const safeDatabaseCall: Tribe['safeDatabaseCall'];
export declare const track: Tribe['track'];
export declare const withMetrics: Tribe['withMetrics'];
export declare const adminHandler: Tribe['adminHandler'];
