// Shows stored values as JSON, text or bytes, and reads the JSON that a user has typed.

import { parseExact } from './api.js'
import { h } from './dom.js'

const textMax = 100_000

/** Shows parsed JSON. */
export const valueOf = (value) => indentedJSON(JSON.stringify(value, null, 2) ?? 'null')

/** Shows JSON text that is already indented. */
export function indentedJSON(text) {
  const isCut = text.length > textMax
  return h.pre(
    { class: 'value', tabindex: 0 },
    isCut ? text.slice(0, textMax) : highlight(text),
    isCut && '\n… the rest is not shown'
  )
}

const token = /("(?:[^"\\]|\\.)*")(\s*:)?|\b(?:true|false|null)\b|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g

function highlight(text) {
  // Highlighting long texts would be slow.
  if (text.length > 20_000) return text
  const parts = []
  let end = 0
  for (const match of text.matchAll(token)) {
    parts.push(text.slice(end, match.index))
    parts.push(h.span({ class: match[2] ? 'key' : match[1] ? 'string' : 'number' }, match[1] ?? match[0]), match[2])
    end = match.index + match[0].length
  }
  return [...parts, text.slice(end)].filter((part) => part)
}

/** Finds out what the bytes are, and returns `{ kind, view }`. */
export function contentOf(bytes) {
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes)
    try {
      const value = parseExact(text)
      if (typeof value === 'object') return { kind: 'JSON', view: valueOf(value) }
    } catch {
      /* It is plain text. */
    }
    if (!/[\u0000-\u0008\u000e-\u001f]/.test(text)) {
      return {
        kind: 'Text',
        view: h.pre(
          { class: 'value', tabindex: 0 },
          text.slice(0, textMax),
          text.length > textMax && '\n… the rest is not shown'
        )
      }
    }
  } catch {
    /* It is binary. */
  }
  return { kind: 'Bytes', view: h.pre({ class: 'value bytes', tabindex: 0 }, dump(bytes)) }
}

const dumpMax = 4_096
const printable = (byte) => (byte > 31 && byte < 127 ? String.fromCharCode(byte) : '·')

function dump(bytes) {
  const lines = []
  for (let start = 0; start < Math.min(bytes.length, dumpMax); start += 16) {
    const row = [...bytes.subarray(start, start + 16)]
    const digits = row.map((byte) => byte.toString(16).padStart(2, '0')).join(' ')
    lines.push(`${start.toString(16).padStart(6, '0')}  ${digits.padEnd(47)}  ${row.map(printable).join('')}`)
  }
  if (bytes.length > dumpMax) lines.push('… the rest is not shown')
  return lines.join('\n')
}

// MARK: Typed JSON

/** Like `parseExact`, but its error names the line. Browsers give the place of only some mistakes. */
export function parseTyped(text) {
  try {
    return parseExact(text)
  } catch {
    const before = text.trimEnd().slice(0, validLength(text))
    throw new Error(`Invalid JSON in line ${before.split('\n').length}.`)
  }
}

const spacePattern = /[ \t\r\n]*/y
const stringPattern = /"(?:[^"\\\u0000-\u001f]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*"/y
const wordPattern = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y

/** The number of characters before the first token that breaks JSON's grammar. */
function validLength(text) {
  let place = 0
  const advance = (pattern) => {
    pattern.lastIndex = place
    const isFound = pattern.test(text)
    if (isFound) place = pattern.lastIndex
    return isFound
  }
  const take = (pattern) => advance(pattern) && advance(spacePattern)
  const items = (item, end) => {
    if (take(end)) return true
    do {
      if (!item()) return false
    } while (take(/,/y))
    return take(end)
  }
  const member = () => take(stringPattern) && take(/:/y) && value()
  const value = () => {
    if (take(/\{/y)) return items(member, /\}/y)
    if (take(/\[/y)) return items(value, /\]/y)
    return take(stringPattern) || take(wordPattern)
  }

  advance(spacePattern)
  value()
  return place
}
