import { globals } from '../transport/platform.js'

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

export function sha256Hex(text: string): string {
  const bytes = new TextEncoder().encode(text)
  const digest = sha256(bytes.subarray(0, 64), bytes.subarray(64))
  return Array.from(digest, byte => byte.toString(16).padStart(2, '0')).join('')
}

/**
 * HMAC-SHA256 (RFC 2104) without Web Crypto. Node.js 18 has no global `crypto`, and an import of its module would
 * trouble the bundlers of edge runtimes.
 */
export function hmacOf(key: Uint8Array, content: Uint8Array): Uint8Array {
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
export async function isSigned(headers: Headers, body: string, keys: string) {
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
