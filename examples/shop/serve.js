// Serves functions from Request to Response, as web frameworks do. Nothing in here is about Tribe.
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'

/** `routes` has names like 'GET /tours'. Port 0 is any free one. Resolves with the address. */
export async function serve(routes, port, host = 'localhost') {
  const server = createServer(async (incoming, outgoing) => {
    const { method, url, headers } = incoming
    const { href, pathname } = new URL(url, `http://${headers.host}`)
    const handler = routes[`${method} ${pathname}`] ?? (() => Response.json({ error: 'no such page' }, { status: 404 }))
    let response
    try {
      const body = await text(incoming)
      response = await handler(new Request(href, { method, headers, ...body && { body } }))
    } catch (error) {
      response = Response.json({ error: error.message }, { status: 500 })
    }
    outgoing.writeHead(response.status, Object.fromEntries(response.headers)).end(`${await response.text()}\n`)
  })
  await new Promise((resolve, reject) => server.listen(port, host, resolve).on('error', reject))
  return `http://${host}:${server.address().port}`
}
