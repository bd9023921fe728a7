// Requests to the node that served this page. The dashboard talks to no other host.

const tokenKey = 'tribe.token'

/** The browser keeps the token until the tab is closed. */
export const session = {
  get token() {
    return sessionStorage.getItem(tokenKey)
  },
  set token(text) {
    text ? sessionStorage.setItem(tokenKey, text) : sessionStorage.removeItem(tokenKey)
  }
}

/** An error response, with the node's explanation. */
export class Problem extends Error {
  constructor(status, title, detail, errors = []) {
    super([detail || title, ...errors.map((error) => error.detail)].filter(Boolean).join(' '))
    this.status = status
    /** @type {string} What is wrong with the values that were sent; empty for other errors. */
    this.faults = errors.map((error) => error.detail).join('; ')
  }

  static async of(response) {
    const body = await response.json().catch(() => ({}))
    const { title = `Status ${response.status}`, detail = body.error, errors, code } = body
    return Object.assign(new Problem(response.status, title, detail, errors), { code })
  }
}

/** Called when a request needs a valid token. */
export const signIn = { needed: () => {} }

const headers = () => (session.token ? { authorization: `Bearer ${session.token}` } : {})

/** A `body` that is a string is JSON already. */
export async function request(method, path, body, signal, moreHeaders = {}) {
  const options = { method, headers: { ...headers(), ...moreHeaders }, signal, credentials: 'omit' }
  if (body !== undefined) {
    options.headers['content-type'] = 'application/json'
    options.body = typeof body === 'string' ? body : JSON.stringify(body)
  }
  let response
  try {
    response = await fetch(path, options)
  } catch (error) {
    if (error.name === 'AbortError') throw error
    throw new Problem(0, 'This node does not answer.')
  }
  if (response.status === 401) signIn.needed()
  if (!response.ok && response.status !== 304) throw await Problem.of(response)
  return response
}

/** Keeps numbers exactly as written. Otherwise an id of 18 digits would be rounded. */
export const parseExact = (text) =>
  JSON.parse(text, (_, value, context) => {
    const isChanged = typeof value === 'number' && context?.source && context.source !== String(value)
    return isChanged && JSON.rawJSON ? JSON.rawJSON(context.source) : value
  })

export const getText = async (path, signal) => (await request('GET', path, undefined, signal)).text()
export const get = async (path, signal) => (await request('GET', path, undefined, signal)).json()

export async function post(path, body = {}) {
  const text = await (await request('POST', path, body)).text()
  return text ? JSON.parse(text) : null
}

export const segment = (text) => encodeURIComponent(text)

/** A query string such as `?a=1&b=2`, without empty members. */
export function query(members) {
  const pairs = Object.entries(members).filter(([, value]) => value != null && value !== '')
  return pairs.length === 0 ? '' : `?${new URLSearchParams(pairs)}`
}

/**
 * Follows a stream of server-sent events until `signal` is aborted, and reconnects when it breaks. `EventSource`
 * can't send a token. `onEvent` gets the data of each event, `onState` gets `live` or `lost`.
 */
export async function follow(path, signal, onEvent, onState) {
  let wait = 250
  while (!signal.aborted) {
    try {
      const response = await request('GET', path, undefined, signal)
      wait = 250
      onState('live')
      await read(response.body.getReader(), onEvent)
    } catch (error) {
      if (error.status === 401) return
    }
    if (signal.aborted) return
    onState('lost')
    await new Promise((resolve) => setTimeout(resolve, wait))
    wait = Math.min(wait * 2, 4_000)
  }
}

/** The node sends an event every second. After this many milliseconds without one, the connection counts as lost. */
const silenceMax = 5_000

async function read(reader, onEvent) {
  const decoder = new TextDecoder()
  let text = ''
  for (;;) {
    let timer
    const silence = new Promise((_, reject) => {
      timer = setTimeout(() => reject(new Error('silence')), silenceMax)
    })
    const { done, value } = await Promise.race([reader.read(), silence])
      .finally(() => clearTimeout(timer))
      .catch((error) => {
        reader.cancel().catch(() => {})
        throw error
      })
    if (done) return
    text += decoder.decode(value, { stream: true })
    const blocks = text.split('\n\n')
    text = blocks.pop()
    for (const block of blocks) {
      const data = block
        .split('\n')
        .filter((line) => line.startsWith('data: '))
        .map((line) => line.slice(6))
        .join('\n')
      if (data) onEvent(JSON.parse(data))
    }
  }
}
