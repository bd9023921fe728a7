"""examples/nextjs and docs/nextjs.md, as plain Request-to-Response handlers. Next.js itself is not run."""
import json
import re
import shutil
import subprocess
import time
from datetime import UTC, datetime

import pytest
from http_client import Connection
from pushing import KEY, NEXT_KEY, configure, enqueue, job_in, pushing
from receiver import send
from servers import REPOSITORY, Server
from standardwebhooks import Webhook
from waiting import wait_until

EXAMPLE = REPOSITORY / "examples/nextjs"
GUIDE = (REPOSITORY / "docs/nextjs.md").read_text()
SERVE = """
const { serve } = await import(process.env.SERVE)
const load = async path => (await import(`${process.env.BUILT}/${path}.js`)).default
const { Discard, receive, schedule, unschedule } = await load('lib/tribe')
await (await load('instrumentation')).register()
await serve({
  'GET /api/tours': (await load('app/api/tours/route')).GET,
  'POST /api/bookings': (await load('app/api/bookings/route')).POST,
  'POST /api/jobs': (await load('app/api/jobs/route')).POST,
  'GET /sent': async () => Response.json([...(await load('lib/services')).sent.values()]),
  'POST /refuse-next-mail': async request => {
    const { emails } = (await load('lib/services')).resend
    const { send } = emails
    const answer = await request.json()
    emails.send = async () => {
      emails.send = send
      return answer
    }
    return Response.json(null)
  },
  'POST /more': receive({
    discard() { throw new Discard('no such user') },
    limited() { throw Object.assign(new Error('slow down'), { status: 429, headers: { 'retry-after': '120' } }) },
    refused: () => ({ data: null, error: { message: 'mail is down' } }),
    echo: payload => payload,
  }, { keepResult: true }),
  'POST /unschedule': async () => Response.json([
    (await schedule('s', '@daily', 't')).next.length, await unschedule('s'), await unschedule('s')]),
}, Number(process.env.PORT), '127.0.0.1')
console.log('ready')
"""
# Runs the compiled component with stand-ins for React, the router and `listen`.
DRIVE_LIVE = """
import assert from 'node:assert/strict'
import { mock } from 'node:test'
const { pass, timers } = (await import(process.argv[1])).useVirtualTime(mock)
const router = { refresh: mock.fn() }
const listeners = new Set()
let effect
const modules = {
  useRouter: () => router,
  useEffect(run, inputs) {
    if (effect?.inputs.every((input, index) => input === inputs[index])) return
    effect?.cleanUp?.()
    effect = { inputs, cleanUp: run() }
  },
  listen(_, options) {
    listeners.add(options)
    return () => listeners.delete(options)
  },
}
const component = {}
new Function('require', 'exports', 'window', process.argv[2])(() => modules, component, globalThis)

component.Live({})
assert.equal(listeners.size, 0)
component.Live({ userId: 'ada' })
const [ada] = listeners
for (let count = 0; count < 100; count++) {
  ada.onEvent()
  await pass(10)
}
assert.equal(router.refresh.mock.calls.length, 3)
component.Live({ userId: 'bob' })
assert.deepEqual([listeners.has(ada), listeners.size, timers.size], [false, 1, 0])
component.Live({})
assert.equal(listeners.size, 0)
"""
LIVE_IMPORTS = "declare module 'react'\ndeclare module 'next/navigation'\ndeclare module '*/tribe-browser'\n"
# The declarations of Debian's TypeScript are older than this function.
RESPONSE_JSON = "declare const Response: typeof globalThis.Response & { json(x: unknown, i?: object): Response }\n"


class Application(Server):
    name = "nextjs"

    def __init__(self, node):
        super().__init__()
        self.node = node
        leftovers = shutil.ignore_patterns(*(EXAMPLE / ".gitignore").read_text().split())
        source = shutil.copytree(EXAMPLE, self.folder / "source", ignore=leftovers)
        (source / "lib/tribe.ts").write_bytes(send(node, "GET", "/assets/tribe.ts").body)
        (source / "next-env.d.ts").write_text("declare const process: { env: Record<string, string | undefined> }\n")
        package = self.folder / "node_modules/next"
        package.mkdir(parents=True)
        (package / "server.js").write_text("exports.connection = async () => {}\n")
        (package / "server.d.ts").write_text("export function connection(): Promise<void>\n")
        for route in source.rglob("route.ts"):
            route.write_text(route.read_text() + RESPONSE_JSON)
        subprocess.run(["tsc", "--strict", "--target", "es2022", "--module", "commonjs",
                        "--outDir", self.folder / "built", *source.rglob("*.ts")], check=True)

    def command(self):
        return ["node", "--input-type=module", "--eval", SERVE]

    def environment(self):
        return super().environment() | {
            "TRIBE_URL": self.node.url, "TRIBE_SIGNING_KEY": NEXT_KEY, "VERCEL_ENV": "production",
            "PORT": str(self.port), "BUILT": str(self.folder / "built"),
            "SERVE": str(REPOSITORY / "examples/shop/serve.js")}

    def is_ready(self):
        return "ready" in self.output()


@pytest.fixture(scope="module")
def app():
    with pushing() as cluster, Application(cluster.nodes[0]) as application:
        yield application


def test_the_page_quotes_the_example():
    quoted = re.findall(r"In\s`([\w/]+\.tsx?)`:\n\n```tsx?\n(.*?)```", GUIDE, re.DOTALL)
    assert len(quoted) == GUIDE.count("```ts")
    for name, code in quoted:
        source = (EXAMPLE / name).read_text()
        assert source == code, name


def test_the_live_component_follows_the_user_and_gathers_refreshes(tmp_path):
    shutil.copy(EXAMPLE / "app/live.tsx", tmp_path / "live.ts")
    (tmp_path / "imports.d.ts").write_text(LIVE_IMPORTS)
    subprocess.run(["tsc", "--strict", "--skipLibCheck", "live.ts", "imports.d.ts"], cwd=tmp_path, check=True)

    clock = REPOSITORY / "clients/typescript/test/virtual-time.js"
    compiled = (tmp_path / "live.js").read_text()
    subprocess.run(["node", "--input-type=module", "--eval", DRIVE_LIVE, clock, compiled], check=True, timeout=60)


def test_a_booking_gets_its_mails_and_the_report_is_scheduled(app):
    configure(app.node, "default", push={"url": f"http://127.0.0.1:{app.port}/api/jobs"}, breaker="email")
    assert app_json(app, "/api/tours")[0]["id"] == 1
    booking = {"email": "ada@example.com", "startsAt": (time.time() + 7 * 86_400) * 1000}
    assert send(app, "POST", "/api/bookings", booking).status == 201
    (job,) = wait_until(lambda: app.node.get("/v1/jobs?type=booking&state=scheduled")["items"], "the booking waits")
    assert [mail["subject"] for mail in app_json(app, "/sent")] == ["Your booking"]
    assert send(app.node, "POST", f"/v1/jobs/{job['id']}/retry?force=true").status == 200
    job_in(app.node, job["id"], "completed")
    assert send(app.node, "POST", "/v1/queues/default/schedules/booking-report/run").status == 202
    subjects = ["Your booking", "See you tomorrow", "Nightly report"]
    wait_until(lambda: [mail["subject"] for mail in app_json(app, "/sent")] == subjects, "three mails")
    mails = app_json(app, "/sent")
    assert all(mail["from"] and mail["text"] for mail in mails) and mails[-1]["text"] == "1 bookings"
    assert send(app, "POST", "/unschedule").json() == [5, True, False]


def test_an_error_that_resend_returns_fails_the_job_and_keeps_its_retry_after(app):
    configure(app.node, "refused", push={"url": f"http://127.0.0.1:{app.port}/api/jobs"})
    error = {"name": "rate_limit_exceeded", "message": "Too many requests", "statusCode": 429}
    send(app, "POST", "/refuse-next-mail", {"data": None, "error": error, "headers": {"retry-after": "120"}})
    job = job_in(app.node, enqueue(app.node, "refused", type="report"), "retrying")
    assert "Too many requests" in str(job["attempts"])
    assert datetime.fromisoformat(job["runAt"]).timestamp() - time.time() > 100


def app_json(app, path: str):
    return send(app, "GET", path).json()


@pytest.mark.parametrize("kind, state, words", [
    ("discard", "dead", "no such user"), ("refused", "retrying", "mail is down"), ("limited", "retrying", "slow down"),
    ("constructor", "retrying", "No handler"), ("echo", "completed", "Zoë")])
def test_receive_turns_what_a_handler_does_into_an_answer(app, kind, state, words):
    configure(app.node, "more", push={"url": f"http://127.0.0.1:{app.port}/more"})
    job = job_in(app.node, enqueue(app.node, "more", type=kind, payload="Zoë"), state)
    assert words in str(job.get("result") or job["attempts"])
    if kind == "limited":
        assert datetime.fromisoformat(job["runAt"]).timestamp() - time.time() > 100


def test_receive_accepts_the_test_job(app):
    configure(app.node, "more", push={"url": f"http://127.0.0.1:{app.port}/more"})
    job_in(app.node, enqueue(app.node, "more", type="tribe.test"), "completed")


def test_receive_refuses_forged_changed_and_old_calls(app):
    body = json.dumps({"id": "1", "type": "echo", "payload": 1})

    def status(key: str | None, age: int = 0, sent: str = body) -> int:
        now = int(time.time()) - age
        signature = Webhook(key).sign("1", datetime.fromtimestamp(now, UTC), body) if key else "v1,!"
        headers = {"webhook-id": "1", "webhook-timestamp": str(now), "webhook-signature": signature}
        with Connection(app.port) as client:
            return client.request("POST", "/more", headers, sent.encode()).status

    assert status(NEXT_KEY) == 200
    assert {status(None), status(KEY), status(NEXT_KEY, age=400), status(NEXT_KEY, sent=body + " ")} == {401}
