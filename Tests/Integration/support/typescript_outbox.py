"""An application in Node.js with node-pg and an outbox, whose table is that of the manual."""
import contextlib
import re
import uuid

import psycopg
import pytest
from application import Application
from postgres import Postgres
from psycopg.rows import dict_row
from servers import REPOSITORY, Tribe

__all__ = ["app", "database", "node", "postgres", "start_app"]

GUIDE = (REPOSITORY / "docs/outbox.md").read_text()
TABLE = re.search(r"```sql\n(.*?)```", GUIDE, re.DOTALL)[1]

SET_UP = """
    const { Pool } = (await import('node:module')).createRequire(process.argv[1])('pg')
    // A pool throws the errors of idle connections unless it has a listener.
    kept.pool = new Pool({ connectionString: address }).on('error', () => {})
    kept.statements = []
    kept.warnings = []
    kept.requests = []
    console.warn = text => kept.warnings.push(text)

    const realFetch = fetch
    globalThis.fetch = async (url, init) => {
      const request = { path: new URL(url).pathname, body: init.body }
      if (request.path.startsWith('/v1/jobs')) kept.requests.push(request)
      return await kept.answer?.(request) ?? realFetch(url, init)
    }
    kept.outbox = tribe.createOutbox({
      async query(sql, values) {
        kept.statements.push(/DELETE|UPDATE(?= tribe)/.exec(sql)?.[0] ?? 'SELECT')
        await kept.before?.(kept.statements.at(-1))
        return kept.pool.query(sql, values)
      },
    })
"""
# `transact` gives its work an `add` for the test's queue, the connection, and its `query`.
PRELUDE = """
    const { outbox, pool } = kept
    async function transact(work) {
      const client = await pool.connect()
      const query = (sql, values) => client.query(sql, values)
      try {
        await client.query('BEGIN')
        await work((payload, options) => outbox.enqueue(query, 'mail', payload, { queue, ...options }), client, query)
        await client.query('COMMIT')
      } catch (error) {
        await client.query('ROLLBACK')
        throw error
      } finally {
        client.release()
      }
    }
    const commit = (payload, options) => transact(add => add(payload, options))
    const commitMany = (count, options) => transact(async add => {
      for (let number = 0; number < count; number++) await add(number, options)
    })
    const drain = () => outbox.flush({ time: '30s' })
"""


class Database:
    """A schema with the outbox's table. A real database for each test would take a second to make and remove."""

    def __init__(self, port: int, name: str):
        self.name = name
        self.address = f"postgresql://shop@127.0.0.1:{port}/postgres?options=-csearch_path%3D{name}"
        self.execute(f"CREATE SCHEMA {name}; {TABLE}")

    def connect(self) -> psycopg.Connection:
        return psycopg.connect(self.address, row_factory=dict_row)

    def execute(self, sql: str) -> list[dict]:
        with self.connect() as connection:
            cursor = connection.execute(sql)
            return cursor.fetchall() if cursor.description else []

    def rows(self) -> list[dict]:
        return self.execute("SELECT * FROM tribe_outbox ORDER BY seq")


class OutboxApplication(Application):
    """Its code sees `PRELUDE`. A test may set `kept.before` to delay statements, and `kept.answer` to mock a node."""

    def __init__(self, database: Database, *urls: str, **variables: str):
        super().__init__(*urls, NODE_PATH=str(REPOSITORY / ".build-node-pg"), **variables)
        self.queue = database.name
        self.finish(super().begin(SET_UP, address=database.address))

    def begin(self, code: str, **values) -> int:
        return super().begin(f"{PRELUDE}{{{code}\n}}", queue=self.queue, **values)

    def warnings(self) -> str:
        return "\n".join(self.run("return kept.warnings"))


@pytest.fixture(scope="module")
def postgres():
    with Postgres() as server:
        yield server


@pytest.fixture(scope="module")
def node():
    with Tribe(settings={"TRIBE_JOBS_PAYLOADMAX": "300KiB"}) as server:
        yield server


@pytest.fixture
def database(postgres) -> Database:
    """Its name is also that of the test's queue."""
    return Database(postgres.port, f"shop_{uuid.uuid4().hex[:8]}")


@pytest.fixture
def start_app(database):
    with contextlib.ExitStack() as stack:
        yield lambda *ports, **variables: stack.enter_context(
            OutboxApplication(database, *(f"http://127.0.0.1:{port}" for port in ports), **variables))


@pytest.fixture
def app(start_app, node) -> OutboxApplication:
    return start_app(node.port)


def jobs_of(app: OutboxApplication, queue: str | None = None) -> list[dict]:
    """Oldest first."""
    return app.run("""
        const jobs = []
        for await (const job of tribe.listJobs({ queue: name ?? queue })) jobs.push(job)
        return jobs.sort((a, b) => a.id < b.id ? -1 : 1)""", name=queue)


def payloads_of(app: OutboxApplication, queue: str | None = None) -> list:
    return [job["payload"] for job in jobs_of(app, queue)]
