"""`withMetrics` around handlers that answer through their second argument, as in Express and Fastify."""
from application import Application

SERVER = """
    const http = await import('node:http')
    const { text } = await import('node:stream/consumers')
    const express = (await import('node:module')).createRequire(process.argv[1])('express')
    const events = []
    const background = []
    globalThis.fetch = async (_, { body }) => { events.push(...JSON.parse(body).events); return Response.json({}) }
    const { withMetrics } = tribe.createTribe({ waitUntil: work => background.push(work) })
    const app = express()
    ROUTES
    app.use((error, request, response, next) =>
      error instanceof RangeError ? response.status(422).send(error.message) : response.destroy())

    const server = http.createServer(app)
    await new Promise(resolve => server.listen(0, '127.0.0.1', resolve))
    const bodies = []
    for (const path of paths) {
      const address = { host: '127.0.0.1', port: server.address().port, path, agent: false }
      bodies.push(await new Promise(resolve =>
        http.get(address, answer => resolve(text(answer))).on('error', () => resolve(null))))
    }
    while (background.length) await background.shift()
    return [bodies, events.map(event => `${event.route} ${event.status ?? event.class}`).sort()]"""


def serve(routes: str, *paths: str) -> list[list[str | None]]:
    """Requests the paths from Express. Returns the bodies of its answers, and the events that the client reports."""
    with Application("http://tribe.invalid", NODE_PATH="/usr/share/nodejs") as application:
        return application.run(SERVER.replace("ROUTES", routes), paths=paths)


def test_a_request_is_counted_once_with_its_final_status() -> None:
    bodies, events = serve("""
        app.get('/later', withMetrics((_, response) => { setImmediate(() => response.status(503).send('busy')) }))
        app.get('/chain', withMetrics((_, response, next) => next()),
          withMetrics((_, response) => response.status(404).send('none'), '/last'))""", "/later", "/chain")
    assert bodies == ["busy", "none"]
    assert events == ["/last 404", "/later 503"]


def test_an_error_reaches_the_error_handler_and_the_server_keeps_running() -> None:
    bodies, events = serve("""
        const rejects = withMetrics(async () => { throw new RangeError('too late') })
        app.get('/throws', withMetrics(() => { throw new RangeError('too far') }))
        app.get('/unanswered', withMetrics(withMetrics(() => { throw new TypeError('no answer') })))
        app.get('/rejects', (request, response, next) => rejects(request, response).catch(next))
        """, "/throws", "/unanswered", "/rejects")
    assert bodies == ["too far", None, "too late"]
    assert events == ["/rejects 422", "/rejects RangeError", "/throws 422", "/throws RangeError", "/unanswered 500",
                      "/unanswered TypeError"]


def test_the_routes_of_a_router_are_counted_under_their_whole_paths() -> None:
    _, events = serve("""
        const router = express.Router().get(['/', '/:id'], withMetrics((_, response) => response.end()))
        app.use('/users', router).use('/orders', router)""", "/users", "/users/7?full", "/orders/9")
    assert events == ["/orders/:id 200", "/users 200", "/users/:id 200"]


def test_a_handler_called_as_by_fastify_keeps_its_this_and_its_result() -> None:
    # Debian has no Fastify. Its reply wraps the response, and has a `then` without being a promise.
    bodies, events = serve("""
        app.get('/tours', (request, response) => {
          const reply = { raw: response, statusCode: 200, then() {} }
          const call = handler => withMetrics(handler).call({ shop: 'tours' }, request, reply)
          response.status(201).json(
            [call(function () { return this.shop }), call(() => {}) === undefined, call(() => reply) === reply])
        })""", "/tours")
    assert bodies == ['["tours",true,true]']
    assert events == ["/tours 201"]


def test_an_error_passed_to_next_is_reported_once_and_only_with_a_5xx() -> None:
    _, events = serve("""
        const passes = error => withMetrics(withMetrics((_, response, next) => next(error)))
        const fails = (_, response) => response.status(503).end()
        app.get('/failed', passes(new TypeError()), (error, request, response, next) => fails(request, response))
        app.get('/invalid', passes(new RangeError()))
        app.get('/unanswered', passes(new TypeError()))
        app.use(express.Router().get('/route', passes('route')).get('/router', passes('router')), fails)
        """, "/failed", "/invalid", "/unanswered", "/route", "/router")
    assert events == ["/failed 503", "/failed TypeError", "/invalid 422", "/route 503", "/router 503",
                      "/unanswered 500", "/unanswered TypeError"]


def test_a_broken_upload_is_no_failure_and_an_early_answer_keeps_its_status() -> None:
    _, events = serve("""
        let upload
        app.post('/broken', withMetrics((request, response, next) => {
          request.once('aborted', () => next(new Error('aborted')))
          upload.destroy()
        }), (error, request, response, next) => response.status(500).end())
        app.post('/early', withMetrics((_, response) => response.status(503).end()))
        app.get('/upload/:path', ({ params, socket }, response) => {
          upload = http.request(`http://127.0.0.1:${socket.localPort}/${params.path}`, { method: 'POST', agent: false })
          upload.on('response', () => response.end()).on('error', () => response.end()).write('half')
        })""", "/upload/broken", "/upload/early")
    assert events == ["/broken 499", "/early 503"]
