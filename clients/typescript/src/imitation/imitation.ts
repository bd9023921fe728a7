import { TribeError } from '../api.js'
import type { Answer } from '../transport/platform.js'

// ---- What the parts of the imitated node share ----

/** A request, taken apart. */
export interface Asked {
  query: URLSearchParams
  headers: Record<string, string>
  body: string
  signal: AbortSignal | undefined
}

/** By method and path, in which `*` stands for one segment. A route gets those segments decoded. */
export type Routes = Record<string, (asked: Asked, ...names: string[]) => Answer | Promise<Answer>>

/** The time of a test. It passes as real time does, and jumps with `advance`. */
export interface TestClock {
  now(): number
  /** Repeats `look` after each request and each jump, until it finds something or the time is over. Sets no timer. */
  waitFor<Found>(look: () => Found | undefined, milliseconds: number, signal?: AbortSignal): Promise<Found | undefined>
}

export const notImitated = (what: string): TribeError =>
  new TribeError(`useTestTribe does not imitate ${what}. Test that against \`tribe dev\`.`, 0, 'not_imitated')

export const answerWith = (status: number, content: object = {}, headers: Record<string, string> = {}): Answer =>
  ({ status, headers: new Headers({ 'Content-Type': 'application/json', ...headers }), text: JSON.stringify(content) })

/** Thrown by a route to answer with a problem. */
export class Refusal extends Error {
  answer: Answer

  constructor(status: number, code: string, detail: string, members: object = {}) {
    super(detail)
    this.answer = answerWith(status, { code, detail, ...members })
  }
}

/** What a route for one job answers, as an item of a batch's `results`. */
export function batchResultOf(route: () => Answer): { status: number; problem?: object } {
  try {
    const { status, text } = route()
    return { status, ...JSON.parse(text) }
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    return { status: error.answer.status, problem: JSON.parse(error.answer.text) }
  }
}

export const utf8Of = (text: string): Uint8Array => new TextEncoder().encode(text)

export const base64Of = (bytes: Uint8Array): string => btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''))
