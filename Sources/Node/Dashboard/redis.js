// Reads the Redis databases with Redis commands.

import { Problem, request } from './api.js'

const elementsMax = 50
/** Fewer elements are loaded if their average size would exceed this together. */
const bytesMax = 1 << 20
const scansMax = 20
/** A document can only be read whole, and indenting multiplies its size. */
export const documentBytesMax = 256 << 10
export const documentType = 'ReJSON-RL'

const fromBase64 = (text) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0))
const decoded = (value) =>
  typeof value === 'string' ? fromBase64(value) : Array.isArray(value) ? value.map(decoded) : value
const ascii = (bytes) => String.fromCharCode(...bytes)

/** The results of the commands, with every string as bytes. */
export async function commands(database, list, signal) {
  if (list.length === 0) return []
  const response = await request('POST', `/db/${database}/pipeline`, list, signal, { 'upstash-encoding': 'base64' })
  return (await response.json()).map(({ result, error }) => {
    if (error) throw new Problem(error.startsWith('NOPERM') ? 403 : 400, error)
    return decoded(result)
  })
}

/** The bytes as text, or null if they are binary. */
export function textOf(bytes) {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
    return /[\u0000-\u0008\u000e-\u001f]/.test(text) ? null : text
  } catch {
    return null
  }
}

const pairs = (words) => words.flatMap((word, index) => (index % 2 === 0 ? [[word, words[index + 1]]] : []))

/** For each type: its name and unit, the commands for its length and first elements, and how these become rows. */
export const types = {
  list: {
    name: 'List',
    unit: ['element'],
    columns: ['Index', 'Element'],
    length: 'LLEN',
    first: (key, count) => ['LRANGE', key, 0, count - 1],
    rows: (found) => found.map((element, index) => [index, element])
  },
  set: {
    name: 'Set',
    unit: ['member'],
    columns: ['Member'],
    length: 'SCARD',
    first: (key, count) => ['SSCAN', key, 0, 'COUNT', count],
    rows: ([, found]) => found.map((member) => [member])
  },
  hash: {
    name: 'Hash',
    unit: ['field'],
    columns: ['Field', 'Value'],
    length: 'HLEN',
    first: (key, count) => ['HSCAN', key, 0, 'COUNT', count],
    rows: ([, found]) => pairs(found)
  },
  zset: {
    name: 'Sorted set',
    unit: ['member'],
    columns: ['Score', 'Member'],
    length: 'ZCARD',
    first: (key, count) => ['ZRANGE', key, 0, count - 1, 'WITHSCORES'],
    rows: (found) => pairs(found).map(([member, score]) => [Number(ascii(score).replace('inf', 'Infinity')), member])
  },
  stream: {
    name: 'Stream',
    unit: ['entry', 'entries'],
    columns: ['Id', 'Fields'],
    length: 'XLEN',
    first: (key, count) => ['XRANGE', key, '-', '+', 'COUNT', count],
    rows: (found) => found.map(([id, fields]) => [id, pairs(fields)])
  }
}

export const typeName = (type) => (type === documentType ? 'JSON document' : (types[type]?.name ?? 'String'))

/** `{ type, size, ttl }` of each key: bytes of memory, and seconds or null. */
export async function describe(database, keys, signal) {
  const questions = keys.flatMap((key) => [['TYPE', key], ['MEMORY', 'USAGE', key], ['TTL', key]])
  const answers = await commands(database, questions, signal)
  return keys.map((_, index) => {
    const [type, size, ttl] = answers.slice(3 * index)
    return { type: ascii(type), size, ttl: ttl < 0 ? null : ttl }
  })
}

/** The length of a structure, and its first elements as rows. */
export async function elementsOf(database, key, { type, size }, signal) {
  const [length] = await commands(database, [[types[type].length, key]], signal)
  const count = Math.max(1, Math.min(elementsMax, Math.floor((bytesMax * length) / size)))
  const [found] = await commands(database, [types[type].first(key, count)], signal)
  return { length, rows: types[type].rows(found).slice(0, elementsMax) }
}

/** The length of a string, and its first bytes. */
export async function stringOf(database, key, signal) {
  const [size, bytes] = await commands(database, [['STRLEN', key], ['GETRANGE', key, 0, bytesMax - 1]], signal)
  return { size, bytes }
}

/** A document's text, or null if it is too large. The node indents it, so numbers and members stay as written. */
export async function documentOf(database, key, { size }, signal) {
  if (size > documentBytesMax) return null
  const [bytes] = await commands(database, [['JSON.GET', key, 'INDENT', '  ', 'NEWLINE', '\n', 'SPACE', ' ']], signal)
  if (!bytes) throw new Problem(404, 'Not found')
  return new TextDecoder().decode(bytes)
}

/** A page of keys in the shape of `GET /v1/cache`. It may be short before the end. */
export async function scan(database, prefix, cursor = '0', limit, signal) {
  const pattern = `${prefix.replace(/[\\*?[\]]/g, '\\$&')}*`
  const names = []
  for (let step = 0; step < scansMax && cursor != null && names.length < limit; step++) {
    const count = prefix && step > 0 ? 20 * limit : limit
    const [[next, found]] = await commands(database, [['SCAN', cursor, 'MATCH', pattern, 'COUNT', count]], signal)
    names.push(...found)
    cursor = ascii(next) === '0' ? null : ascii(next)
  }
  const keys = names.map(textOf).filter((key) => key)
  const items = (await describe(database, keys, signal))
    .map((facts, index) => ({ ...facts, key: keys[index], ttl: facts.ttl == null ? null : `${facts.ttl}s` }))
    .filter((item) => item.type !== 'none')
  const binary = names.filter((name) => !textOf(name)).map((name) => ({ key64: btoa(ascii(name)) }))
  return { items: [...items, ...binary], next: cursor }
}
