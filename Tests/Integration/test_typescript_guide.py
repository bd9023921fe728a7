"""docs/nodejs.md, with Node.js 24, Express, node-pg and PostgreSQL. NestJS itself is not run."""
import json
import os
import re
import subprocess
import tarfile
from pathlib import Path

import pytest
from http_client import Connection
from node_versions import path_with_node
from postgres import Postgres
from servers import REPOSITORY, Server, Tribe
from typescript_outbox import Database, OutboxApplication
from waiting import wait_until

pytestmark = pytest.mark.full

GUIDE = (REPOSITORY / "docs/nodejs.md").read_text()
FILES = dict(re.findall(r"In\s`([\w.]+\.ts)`:\n\n```ts\n(.*?)```", GUIDE, re.DOTALL))
(TABLES,) = re.findall(r"```sql\n(.*?)```", GUIDE, re.DOTALL)
LIBRARIES = {"express": Path("/usr/share/nodejs"), "pg": REPOSITORY / ".build-node-pg"}

# Debian has no types for these.
AMBIENT = """
declare module 'pg'
declare module 'node:assert/strict'
declare module 'node:test' { export function test(name: string, run: (context: any) => unknown): void }
declare module 'express' {
  type Route = (path: string, answer: (request: any, response: any) => unknown) => void
  interface App { use(part: unknown): App; get: Route; post: Route; listen(port: unknown, done: () => void): void }
  const express: { (): App; json(): unknown }
  export default express
}
declare const process: any
"""
AROUND_NEST = """
import { useTestTribe, worker } from 'tribe-client'
import { confirm } from './jobs.js'
const Injectable = () => (_: unknown) => {}
interface OnApplicationBootstrap { onApplicationBootstrap(): void }
interface OnModuleDestroy { onModuleDestroy(): unknown }
interface Mailer { confirm(email: string, key: string): unknown }
SERVICE
useTestTribe()
const service: JobsService = new JobsService({
  confirm: email => void service.onModuleDestroy().then(() => console.log(email, 'stopped')),
})
service.onApplicationBootstrap()
confirm.enqueue({ booking: 1, email: 'ada', bookedAt: new Date() })
"""


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """The guide's files, and the packages that its `npm install` leaves."""
    modules = tmp_path / "node_modules"
    with tarfile.open(REPOSITORY / "clients/typescript/dist/tribe-client.tgz") as archive:
        archive.extractall(modules)
    (modules / "package").rename(modules / "tribe-client")
    for name, folder in LIBRARIES.items():
        (modules / name).symlink_to(folder / name)
    (tmp_path / "package.json").write_text('{"type": "module"}')
    assert len(FILES) == GUIDE.count("```ts")
    for name, code in FILES.items():
        (tmp_path / name).write_text(code)
    return tmp_path


class Program(Server):
    name = "nodejs-guide"

    def __init__(self, file: Path, sign: str, variables: dict[str, str]) -> None:
        super().__init__()
        self.file, self.sign, self.variables = file, sign, variables

    def command(self) -> list[str]:
        return ["node", str(self.file)]

    def environment(self) -> dict[str, str]:
        libraries = ":".join(map(str, LIBRARIES.values()))
        return {"NODE_PATH": libraries, "PORT": str(self.port)} | self.variables

    def is_ready(self) -> bool:
        return self.sign in self.output()


def test_a_booking_changes_the_cached_page_and_is_mailed_by_a_worker_that_stops_cleanly(project: Path) -> None:
    variables = path_with_node(24)
    with Postgres() as postgres, Tribe() as node:
        database = Database(postgres.port, "shop")
        database.execute(TABLES)
        variables |= {"TRIBE_URL": f"127.0.0.1:{node.port}", "DATABASE_URL": database.address}
        with Program(project / "server.ts", "is open", variables) as server, Connection(server.port) as visitor:
            def seats() -> int:
                return int(json.loads(visitor.request("GET", "/tours").body)[0]["seats"])

            assert seats() == 12
            database.execute("UPDATE tours SET seats = 5")
            assert seats() == 12
            (order,) = re.findall(r"curl localhost:3000/bookings .* -d '(.*)'", GUIDE)
            response = visitor.request("POST", "/bookings", {"Content-Type": "application/json"}, order.encode())
            assert (response.status, seats()) == (201, 4)

        # A row that only the worker's relay can send.
        with OutboxApplication(database) as other:
            other.run("await commit(1, { queue: 'left' })")

        with Program(project / "worker.ts", "To ada@example.com: Booking 1 of 20", variables) as worker:
            wait_until(lambda: not database.rows(), "the relay has sent all rows", 30)
            worker.process.terminate()
            assert worker.process.wait(timeout=30) == 0
        with Connection(node.port) as client:
            path = "/v1/jobs?queue=mail&tag=booking:1&state=completed"
            wait_until(lambda: json.loads(client.request("GET", path).body)["items"], "the job has completed")


def test_its_unit_test_passes(project: Path) -> None:
    output = subprocess.check_output(["node", "--test", "--test-reporter=tap"], cwd=project, text=True, timeout=60,
                                     env=os.environ | path_with_node(24))
    assert "# pass 1\n" in output


def test_its_files_are_type_checked_and_the_nest_provider_works_and_stops(project: Path) -> None:
    sources = FILES | {"jobs.service.ts": AROUND_NEST.replace("SERVICE", FILES["jobs.service.ts"]), "all.d.ts": AMBIENT}
    for name, code in sources.items():
        # Debian's compiler is too old for imports that end in .ts.
        (project / name).write_text(code.replace(".ts'", ".js'"))
    subprocess.run(["tsc", "--strict", "--experimentalDecorators", "--skipDefaultLibCheck", "--target", "es2022",
                    "--module", "node16", *sources], cwd=project, check=True, timeout=120)
    assert subprocess.check_output(["node", "jobs.service.js"], cwd=project, text=True, timeout=60) == "ada stopped\n"
