// ---- Signatures of pushed jobs (Standard Webhooks) ----

const bytesOf = (base64: string) => Uint8Array.from(atob(base64), letter => letter.charCodeAt(0))

/** `keys`: one `whsec_…`, or two during a rotation. A call that is five minutes old may be a replay. */
export async function isSigned(headers: Headers, body: string, keys: string) {
  const [id, time, signatures] = ['id', 'timestamp', 'signature'].map(name => headers.get(`webhook-${name}`) ?? '')
  if (!(Math.abs(Date.now() / 1000 - +time!) < 300)) return false
  const content = new TextEncoder().encode(`${id}.${time}.${body}`)
  for (const [, secret] of keys.matchAll(/whsec_([\w+/=]+)/g)) {
    const key = await crypto.subtle.importKey('raw', bytesOf(secret!), { name: 'HMAC', hash: 'SHA-256' }, false, ['verify'])
    for (const [, signature] of signatures!.matchAll(/v1,([a-z\d+/]{43}=)/gi)) {
      if (await crypto.subtle.verify('HMAC', key, bytesOf(signature!), content)) return true
    }
  }
  return false
}
