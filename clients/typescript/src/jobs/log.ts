import type { JobLog, LogLevel, LogLine } from '../api/logs.js'
import { checkOptions, clock } from '../common/time.js'
import { isDeeperThan, segment, shortened } from '../common/values.js'
import { newStorage, type ContextStorage } from './current.js'
import { restartTime, type JobRequests } from './jobs.js'

// ---- The log of a run ----
//
// Lines are numbered within their lease, and a node ignores the numbers that it has. So every request may carry all
// lines that no answer has confirmed yet. The oldest make way for new ones, and a node counts the gap as dropped.

/** Of the lines that a run buffers, and that a node takes at once. */
export const logBytesMax = 64 << 10
/** Of a line's text, and of its fields. */
const linePartBytesMax = 4 << 10
const lineOverheadBytes = 16
/** A node refuses a whole body that has more than 64 levels. */
const fieldsDepthMax = 32
const logLevels = ['debug', 'info', 'warning', 'error']

/** The member `log` of a request. */
export interface LineBatch {
  from: number
  lines: LogLine[]
}

/** Its fields are JSON, so that the caller's later changes do not reach them. */
type BufferedLine = Omit<LogLine, 'time' | 'fields'> & { time: number; fields: string | undefined; bytes: number }

const byteCountOf = (text = ''): number =>
  /[^\x00-\x7f]/.test(text) ? new TextEncoder().encode(text).length : text.length

/** As a node counts them. `fields` is JSON. */
export const lineBytesOf = (text: string, fields: string | undefined, step: string | undefined): number =>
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

export class RunLog {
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

export function logsOver({ insist }: JobRequests) {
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
