import { optionError } from './time.js'

// ---- Text and values ----

/** Half a character, as cut-off text may end with. It is no valid text, neither in addresses nor in JSON. */
const halves = /[\ud800-\udfff]/gu

/** A segment of a path. */
export const segment = (text: string) =>
  encodeURIComponent(String(text).replace(halves, half => `%${half.charCodeAt(0).toString(16)}`))

export const shortened = (text: unknown, length: number) => String(text).slice(0, length).replace(halves, '')

const objectText = /\[object (?:Object|Promise)\]/

/** `cart:${user}` is the same key for every user, and so is one with a forgotten `await`. */
export const isAmbiguousKey = (key: unknown): boolean => objectText.test(String(key))

/** Takes the place of `warn` where the call must not go on. */
export function refuse(text: string): never {
  throw optionError(text)
}

/** Warns once for each `subject`, and names no key, because a visitor's text may be in it. */
export function warnOfKeys(subject: string, keys: unknown[], warn: (text: string) => void): void {
  const [text] = objectText.exec(keys.join()) ?? []
  if (!text) return
  const advice = text === '[object Promise]' ? 'await it first' : 'use its id'
  warn(`${subject}: a name, key or tag contains ${text}, which is the same for every object; ${advice}`)
}

/** Such a name would mix up the jobs or events of different customers. */
export const checkKeys = (subject: string, keys: unknown[]): void => warnOfKeys(subject, keys, refuse)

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
export function encode(value: unknown, isCached: boolean, warn: (text: string) => void, onEmptied = warn) {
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
export function reportLosses(value: unknown, warn: (text: string) => void, onEmptied = warn): void {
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

export function decode(text: string): unknown {
  try {
    const value = JSON.parse(text)
    return markInJSON.test(text) ? unmarked(value) : value
  } catch {
    // Stored by something else than this client.
    return text
  }
}

/** JSON for people and for other languages: a bigint becomes text. */
export function plainJSON(value: unknown): string | undefined {
  try {
    return JSON.stringify(value)
  } catch {
    // A replacer is slow, and few values need it. Any other error is thrown again.
    return JSON.stringify(value, (_, each) => typeof each === 'bigint' ? String(each) : each)
  }
}

export const isDeeperThan = (levels: number, value: unknown): boolean => typeof value === 'object' && value !== null
  && (levels === 0 || Object.values(value).some(member => isDeeperThan(levels - 1, member)))
