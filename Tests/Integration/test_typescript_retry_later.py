"""`throw new Retry()` on a real node. Tests with `run` also use `useTestTribe`."""
import imitation
from application import Application
from imitation import Run
from pushing import KEY, enqueue, job_in, pushed, pushing

application = imitation.application
run = imitation.run


def test_a_worker_sets_the_time_of_the_next_attempt(run: Run) -> None:
    assert run("""
        const { id } = await add('export', null)
        await tribe.processQueue('export', () => { throw new tribe.Retry({ after: '10m' }) }, { queue: key })
        const { state, attempts, runAt, enqueuedAt } = await tribe.getJob(id)
        return [state, attempts.length, Math.round((Date.parse(runAt) - Date.parse(enqueuedAt)) / 60_000)]
        """) == ["retrying", 1, 10]


def test_a_pushed_job_may_shorten_its_backoff() -> None:
    with pushing() as cluster:
        node = cluster.nodes[0]
        with Application(f"http://127.0.0.1:{node.port}", TRIBE_SIGNING_KEY=KEY) as application:
            port = application.run("""
                const [{ createServer }, { text }] = [await import('node:http'), await import('node:stream/consumers')]
                const route = tribe.receive({ t(_, job) { if (job.attempt < 3) throw new tribe.Retry({ after: 0 }) } })
                const server = createServer(async (request, response) => {
                  const content = { method: 'POST', headers: request.headers, body: await text(request) }
                  response.writeHead((await route(new Request('http://shop/', content))).status).end()
                })
                await new Promise(resolve => server.listen(0, '127.0.0.1', resolve))
                return server.address().port""")
            id = enqueue(node, pushed(node, f"http://127.0.0.1:{port}/"), backoff={"kind": "fixed", "base": "1h"})
            attempts = job_in(node, id, "completed", 30)["attempts"]
            assert [each["outcome"] for each in attempts] == ["failed", "failed", "completed"]
