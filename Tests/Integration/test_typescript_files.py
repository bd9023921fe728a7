"""The client for web applications as it is built, packed and served."""
import os
import re
import subprocess
import tarfile
from pathlib import Path

import pytest
import tokens
from application import CLIENT
from http_client import Connection
from servers import REPOSITORY, Tribe

SOURCE = REPOSITORY / "clients/typescript/dist/tribe.ts"
BROWSER = REPOSITORY / "clients/typescript/dist/tribe-browser.js"
PACKAGE = REPOSITORY / "clients/typescript/dist/tribe-client.tgz"


def unpacked(package: Path) -> dict[str, bytes]:
    with tarfile.open(package) as archive:
        return {member.name: archive.extractfile(member).read() for member in archive if member.isfile()}


def test_the_built_files_are_those_of_the_source(tmp_path):
    subprocess.run([REPOSITORY / "scripts/client", tmp_path], check=True)
    for built in [SOURCE, CLIENT, CLIENT.with_suffix(".d.ts"), BROWSER]:
        assert built.read_bytes() == (tmp_path / built.name).read_bytes(), "run scripts/client and commit the result"
    assert unpacked(PACKAGE) == unpacked(tmp_path / PACKAGE.name), "run scripts/client and commit the result"


def test_the_copied_file_suits_the_settings_of_a_new_nextjs_project():
    source = SOURCE.read_text()
    assert source.startswith("/* eslint-disable */\n")
    # Its target is ES2017. Debian's tsc is too old to check regular expressions against the target.
    assert not re.findall(r"\S/[gimuy]*[sdv][gimuy]*(?:\.exec|\.test|[,)\n])|\(\?<", source)


@pytest.fixture
def guarded(start_node, tmp_path):
    """A node that wants tokens, and a client without one."""
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry("admin")]))
    with Connection(node.port) as client:
        yield client


@pytest.mark.parametrize("path, file, content_type", [
    ("/assets/tribe.ts", SOURCE, "text/plain; charset=utf-8"),
    ("/assets/tribe-client.tgz", PACKAGE, "application/gzip"),
    *((f"/assets/{wheel.name}", wheel, "application/zip") for wheel in REPOSITORY.glob("clients/python/dist/*.whl"))])
def test_a_node_serves_them_to_everybody(guarded, path, file, content_type):
    response = guarded.request("GET", path)
    assert response.status == 200
    assert response.body == file.read_bytes()
    assert response["content-type"] == content_type
    assert response["cache-control"] == "no-cache"
    unchanged = guarded.request("GET", path, {"If-None-Match": response["etag"]})
    assert (unchanged.status, unchanged.body) == (304, b"")
    assert guarded.request("GET", path, {"If-None-Match": '"another"'}).status == 200


@pytest.fixture
def project(tmp_path) -> Path:
    """An application with the package where npm puts it."""
    for name, content in unpacked(PACKAGE).items():
        file = tmp_path / "node_modules/tribe-client" / Path(name).relative_to("package")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
    return tmp_path


@pytest.mark.parametrize("name, code", [
    ("module.mjs", "import { get } from 'tribe-client'; console.log(await get('key'))"),
    ("page.mjs", "import { listen } from 'tribe-client/browser'; console.log(listen && null)"),
    ("page.cjs", "console.log(require('tribe-client/browser').listen && null)"),
    ("script.cjs", "const { get } = require('tribe-client'); get('key').then(console.log)")])
def test_the_package_can_be_imported_and_required(project, name, code):
    (project / name).write_text(code)
    result = subprocess.run(["node", name], cwd=project, capture_output=True, text=True, timeout=20, check=False)
    assert (result.stdout, result.stderr) == ("null\n", "")


def test_the_first_program_of_the_readme_runs(project):
    code = re.search(r"```js\n(.*?)```", (SOURCE.parents[1] / "README.md").read_text(), re.DOTALL)[1]
    (project / "hello.mjs").write_text(code)
    with Tribe() as node:
        variables = os.environ | {"TRIBE_URL": f"127.0.0.1:{node.port}"}
        output = subprocess.check_output(["node", "hello.mjs"], cwd=project, env=variables, text=True, timeout=60)
    assert output == "Hello Ada\n"


APPLICATION = """
import { breaker, cacheWithRefresh, enqueue, processQueue, safeStripeCall, withMetrics } from 'tribe-client'
import { cancelJob, cancelJobs, createTribe, enqueueMany, TribeError } from 'tribe-client'
import { createOutbox, listJobs, receive, retryJob } from 'tribe-client'
import { listen } from 'tribe-client/browser'

interface Mail { to: string }
const findCaregivers = async () => [{ id: 1, since: new Date() }]
const sendEmail = async (mail: Mail) => { mail.to.trim() }

export async function use() {
  const caregivers = await cacheWithRefresh('caregivers:all', () => findCaregivers(), { ttl: 300 })
  const since: Date | undefined = caregivers[0]?.since
  await enqueue('SEND_EMAIL', { to: 'user@example.com' }, { delay: '10m' })
  const { done }: { done: number } = await processQueue('SEND_EMAIL', sendEmail)
  const charge: { paid: boolean } | null = await safeStripeCall(async () => ({ paid: true }), null)
  const rate: number = await breaker('rates').call(() => 5)
  await processQueue('booking', async (mail: Mail, { step }) => {
    const found: { since: Date }[] = await step.run('find', findCaregivers)
    const stars: number | undefined = (await step.waitFor<{ stars: number }>('review', '3d'))?.data.stars
    const tried = await step.try('count', () => 5, { attempts: 2 })
    const shown: string = tried.failure ? tried.failure.message : tried.value.toFixed()
    const event: 'yes' | 'no' | undefined = (await step.waitForAny('a', ['yes', 'no'], '2031-02-28T09:00:00Z'))?.event
    const count: number = (await step.spawn('pay', [{ type: 'payout', payload: 1, delay: '1h' }])).count
    await step.spawn('more', async () => (await findCaregivers()).map(({ id }) => ({ type: 'payout', payload: id })))
    for await (const child of listJobs<Mail>({ parent: '1', state: 'dead' })) child.payload.to + child.lastError?.class
    const dead: number | undefined = (await step.join('paid', '1d'))?.dead
    // @ts-expect-error: a child has no unique key.
    await step.spawn('once', [{ type: 'payout', unique: 'a' }])
    // @ts-expect-error: a child has no sequence.
    await step.spawn('ordered', [{ type: 'payout', sequence: 'a' }])
    await enqueue('event', 7, { sequence: { key: 'order:7', onDead: 'block' } })
    await enqueue('reindex', 7, { debounce: { key: 'tour:7', for: '30s', max: 300 } })
  })
  await processQueue('import', (_, job) => job.progress({ since: Date.parse(job.enqueuedAt) }))
  const cancelled: number = await cancelJobs({ tag: 'booking:7' })
  await enqueueMany([{ type: 'remind', payload: 7, replace: 'booking:7', expiresIn: '1h' }])
    .then(([first]) => first?.id, (error: TribeError) => error.ids?.[0])
  return { since, done, charge, rate, cancelled }
}

declare const pool: { query(sql: string, values?: any[]): Promise<{ rows: object[] }> }
const outbox = createOutbox({ query: (sql, values) => pool.query(sql, values) })
export const added: Promise<void> = outbox.enqueue<Mail>(pool.query, 'mail', { to: 'ada' }, { replace: 'ada' })
export const flushed: Promise<{ sent: number; waiting?: number }> = outbox.flush({ time: '30s' })
export const stopped: Promise<void> = outbox.relay().stop()

export const stop: () => void = listen<Mail>('/api/live', { onEvent: (mail, channel) => mail.to + channel })
listen(() => fetch('/api/live', { method: 'POST' }), { onEvent() {}, onReset: findCaregivers })

export const GET = withMetrics(
  async (request: Request, context: { id: string }) => new Response(request.url + context.id))
export const answer: Promise<Response> = withMetrics((request: Request) => new Response(request.url))(new Request(''))
export const POST = withMetrics(async request => new Response(request.url))
declare const variable: string | undefined
createTribe({ url: variable, browserUrl: variable, token: variable })
receive({}, { key: variable })
export const retried: Promise<boolean>[] = [...['1', '2'].map(retryJob), retryJob('3', { force: true })]
export const ended: Promise<boolean>[] = [...['1'].map(cancelJob), cancelJob('2', { children: false })]
// @ts-expect-error: a misspelled option.
retryJob('4', { forse: true })
// @ts-expect-error: a plain handler of Express returns no promise.
withMetrics((_: unknown, response: { statusCode: number }) => response.statusCode)({}, { statusCode: 200 }).catch()
"""


def test_an_application_is_type_checked(project):
    wrong = APPLICATION.replace("'10m'", "'5 minutes'")
    for name, code in [("module.mts", APPLICATION), ("script.cts", APPLICATION), ("wrong.mts", wrong)]:
        (project / name).write_text(code)
    result = subprocess.run(
        ["tsc", "--noEmit", "--strict", "--exactOptionalPropertyTypes", "--skipDefaultLibCheck",
         "--target", "es2022", "--module", "node16",
         "module.mts", "script.cts", "wrong.mts"], cwd=project, capture_output=True, text=True, timeout=60,
        check=False)
    errors = result.stdout.splitlines()
    assert len(errors) == 1 and errors[0].startswith("wrong.mts") and "5 minutes" in errors[0], result.stdout


def test_the_reference_lists_every_option_of_enqueue() -> None:
    options = re.search(r"interface EnqueueOptions \{(.*?)\n\}", SOURCE.read_text(), re.DOTALL)[1]
    table = (SOURCE.parents[1] / "reference.md").read_text().split("| option of `enqueue` |")[1].split("\n\n")[0]
    listed = [name for row in table.splitlines()[2:] for name in re.findall(r"`(\w+)`", row.split("|")[1])]
    assert sorted(listed) == sorted(re.findall(r"^  (\w+)\?:", options, re.MULTILINE))
