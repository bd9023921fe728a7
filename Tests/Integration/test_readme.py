"""The README's commands and code, as they are written but for the ports, on the nodes that `scripts/run` starts."""
import json
import os
import re
import shlex
import subprocess
from pathlib import Path

import pytest
from example_shop import ask
from expectations import is_served
from servers import REPOSITORY, TRIBE, Server
from test_demo import free_range
from waiting import wait_until

README = (REPOSITORY / "README.md").read_text()
RUN, TEST = re.findall(r"(?m)^    (\S+) +#", README)
# A new block fails here until it has a test.
PATH_LINE, INSTALL, CODE, ANY_NODE, GROW = re.findall(r"```\w*\n(.*?)```", README, re.DOTALL)
(SHOP,) = re.findall(r"`(node \S+)`", README)
(FOURTH_NODE,) = re.findall(r'`(\{"id".*?)`', README)

STAND_INS = """
const database = { findTours: async () => ['Bruges'] }
const resend = { emails: { async send(mail) {
  if (mail.from && mail.text) console.log('mail to', mail.to)
  return { error: null }
} } }
const bank = { fetchRates: async () => { throw new Error('the bank is down') } }
const lastRates = { USD: 1.1 }
const makeReport = () => console.log('report made')
"""
VISIT = "console.log('page', await (await GET(new Request('http://localhost/tours'))).text())\n"


class Terminal(Server):
    """Commands that keep running. They are ready once they have printed `sign`."""

    name = "readme"
    start_seconds = 60

    def __init__(self, commands: str, sign: str, folder=REPOSITORY, **variables: str):
        super().__init__()
        self.script, self.sign, self.variables = f"cd {shlex.quote(str(folder))}\n{commands}", sign, variables

    def command(self):
        return ["bash", "-ec", self.script]

    def environment(self):
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("TRIBE_")}
        return inherited | {"TMPDIR": str(self.folder)} | self.variables

    def is_ready(self):
        return self.sign in self.output()


@pytest.fixture(scope="module")
def ports() -> tuple[int, ...]:
    return tuple(free_range(4) for _ in range(3))


@pytest.fixture(scope="module")
def running(ports, tmp_path_factory):
    """The nodes, from a program that lies where a build in a folder with a space in its name would put it."""
    http, resp, peer = ports
    program = tmp_path_factory.mktemp("a clone") / ".build/release/tribe"
    program.parent.mkdir(parents=True)
    program.symlink_to(TRIBE.resolve())
    # With TRIBE_BINARY the script builds nothing.
    command = f"exec {RUN} --http {http} --resp {resp} --peer {peer}"
    with Terminal(command, "export PATH=", TRIBE_BINARY=str(program)) as terminal:
        wait_until(lambda: all(is_served(http + index) for index in range(3)), "all nodes are ready", 30)
        yield terminal


@pytest.fixture(scope="module")
def moved(ports, running):
    """A function that puts the ports of the running nodes into a text."""
    first = {"808": ports[0], "638": ports[1], "740": ports[2]}
    return lambda text: re.sub(r"\b(808|638|740)([0-3])\b", lambda port: str(first[port[1]] + int(port[2])), text)


def test_it_opens_with_the_two_commands():
    assert (RUN, TEST) == ("scripts/run", "scripts/test")
    assert TEST in README.partition("\n## ")[0]


def test_the_printed_line_and_that_of_the_readme_put_tribe_on_the_path(running):
    program = Path(running.variables["TRIBE_BINARY"])
    printed = re.search(r"(?s)Ctrl-C stops.*(export PATH=[^\n]*\n)", running.output())[1]
    for line, folder in [(printed, "/"), (PATH_LINE, program.parents[2])]:
        found = subprocess.check_output(["bash", "-ec", line + "command -v tribe"], cwd=folder, text=True)
        assert found == f"{program}\n"


def test_the_application_caches_mails_schedules_publishes_falls_back_and_is_counted(moved, tmp_path):
    (tmp_path / "package.json").write_text("{}")
    (tmp_path / ".npmrc").write_text("audit=false\nupdate-notifier=false\nnoproxy=localhost\ncache=npm-cache\n")
    (tmp_path / "app.mjs").write_text(STAND_INS + CODE + VISIT)
    node = moved("http://localhost:8082")
    with Terminal(moved(INSTALL) + "exec node app.mjs", "page {", tmp_path) as app:
        assert json.loads(re.search(r"page (.*)", app.output())[1]) == {"tours": ["Bruges"], "rates": {"USD": 1.1}}
        assert "localhost" not in (tmp_path / "package.json").read_text()
        wait_until(lambda: "mail to ada@example.com" in app.output(), "the mail is sent", 30)
        wait_until(lambda: ask(f"{node}/v1/cache/top-tours") == (200, ["Bruges"]), "the tours are cached")
        assert ask(f"{node}/v1/queues/default/schedules/nightly")[1]["timeZone"] == "Europe/Brussels"
        ask(f"{node}/v1/queues/default/schedules/nightly/run", {})
        wait_until(lambda: "report made" in app.output(), "the report is made", 30)
        wait_until(lambda: "bank" in ask(f"{node}/api/admin/circuit-breakers")[1], "the breaker is shared", 30)
        wait_until(lambda: ask(f"{node}/api/admin/metrics")[1]["metrics"]["requestsPerMinute"], "it is counted", 30)


def test_any_node_answers_for_a_key(moved):
    answers = [subprocess.run(["bash", "-c", line], capture_output=True, text=True, check=True, timeout=30).stdout
               for line in moved(ANY_NODE).splitlines()]
    assert answers[1:] == ["hello", "hello\n"]


def test_the_shop_mails_a_booking(moved):
    with Terminal(f"exec {SHOP}", "circuit-breakers", PORT="0", TRIBE_URL=moved("http://localhost:8080")) as shop:
        bookings, order, mails = re.search(r"curl (\S+/bookings) -d '(.*)'\n +curl (\S+)\n", shop.output()).groups()
        assert ask(bookings, json.loads(order))[0] == 201
        wait_until(lambda: ask(mails)[1], "the mail is sent", 30)


def test_a_fourth_node_joins_and_has_the_metrics_of_the_cluster(running, moved):
    """Comes last, because it leaves a stopped node in the roster."""
    file = Path(re.search(r"Settings: (.*)", running.output())[1])
    settings = json.loads(file.read_text())
    settings["generation"] = int(re.search(r"raise `generation` to (\d+)", README)[1])
    settings["nodes"].append(json.loads(moved(FOURTH_NODE)))
    file.write_text(json.dumps(settings))
    # Users count for five minutes, and only the first node hears of this one.
    assert ask(moved("http://localhost:8080/v1/metrics/events"), {"events": [{"kind": "user", "id": 1}]})[1]["accepted"]

    commands = moved(GROW).replace("FILE", shlex.quote(str(file)))
    script = f"trap 'kill -9 $!' EXIT\n{PATH_LINE}{commands}"
    clone = Path(running.variables["TRIBE_BINARY"]).parents[2]
    output = subprocess.check_output(["bash", "-ec", script], cwd=clone, env=running.environment(), text=True)
    assert re.findall(r"(?m)^(n\d) +alive", output) == ["n1", "n2", "n3", "n4"] and "all is well" in output
    assert json.loads(output.splitlines()[-1])["metrics"]["activeUsers"] >= 1
