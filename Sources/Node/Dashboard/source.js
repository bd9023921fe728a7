// JSON as text. A value that a user edits is never parsed and written again: that would round large numbers, turn
// Python's 1.0 into 1, and reorder fields whose names are numbers. Only the space between its tokens changes.

const tokenPattern = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]:,]|[^\s"{}[\]:,]+/g
const isOpening = (token) => token === '{' || token === '['
const isClosing = (token) => token === '}' || token === ']'

/**
 * The text of a value inside valid JSON, or undefined if there is none.
 * @param {string} source
 * @param {...(string | number)} path Names of fields, and indexes.
 * @returns {string | undefined}
 */
export const sourceAt = (source, ...path) => path.reduce((outer, name) => outer && partsOf(outer).get(name), source)

/** The fields of an object, or the elements of an array. @type {(source: string) => Map<string | number, string>} */
function partsOf(source) {
  const parts = new Map()
  let depth = 0
  let start = 0
  let name = null
  for (const { 0: token, index } of source.matchAll(tokenPattern)) {
    if (isClosing(token)) depth -= 1
    if (depth === 0 || (depth === 1 && token === ',')) {
      const part = source.slice(start, index).trim()
      if (part) parts.set(name ?? parts.size, part)
      start = index + 1
    } else if (depth === 1 && token === ':') {
      name = JSON.parse(source.slice(start, index))
      start = index + 1
    }
    if (isOpening(token)) depth += 1
  }
  return parts
}

/**
 * The JSON of an object.
 * @param {Record<string, string>} sources Fields that are JSON already.
 * @param {object} [values] Other fields.
 */
export function objectSource(sources, values = {}) {
  const fields = Object.entries(sources).map(([name, source]) => `${JSON.stringify(name)}:${source}`)
  return `{${[...fields, JSON.stringify(values).slice(1, -1)].filter(Boolean).join(',')}}`
}

/** Lays valid JSON out for editing. @param {string} source */
export function indent(source) {
  let depth = 0
  const lineBreak = () => `\n${'  '.repeat(depth)}`
  const layOut = (token, index, tokens) => {
    if (isOpening(token)) depth += 1
    if (isClosing(token)) depth -= 1
    if (token === ',' || (isOpening(token) && !isClosing(tokens[index + 1]))) return token + lineBreak()
    if (isClosing(token) && !isOpening(tokens[index - 1])) return lineBreak() + token
    return token === ':' ? ': ' : token
  }
  return source.match(tokenPattern).map(layOut).join('')
}

/** Removes the layout of valid JSON, which would count against a job's size. @param {string} text */
export const compact = (text) => text.match(tokenPattern).join('')

// MARK: Mistakes

/**
 * Names the line of the first mistake, or returns null for valid JSON. Browsers give the place of only some mistakes.
 * @param {string} text
 */
export function faultOf(text) {
  try {
    JSON.parse(text)
    return null
  } catch {
    const before = text.trimEnd().slice(0, validLength(text))
    return `Invalid JSON in line ${before.split('\n').length}.`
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
