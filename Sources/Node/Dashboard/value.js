// Shows stored values as JSON, text or bytes.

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
