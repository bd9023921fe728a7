"""The README, start.md, failover.md and cache.md, as written but for the ports, on the nodes of `scripts/run`."""
import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import procfs
import pytest
from example_shop import ask
from expectations import is_served
from servers import REPOSITORY, TRIBE, Server
from test_demo import free_range
from waiting import wait_until

README = (REPOSITORY / "README.md").read_text()
START = (REPOSITORY / "docs/start.md").read_text()
FAILOVER = (REPOSITORY / "docs/failover.md").read_text()
CACHE_GUIDE = (REPOSITORY / "docs/cache.md").read_text()
BLOCK = re.compile(r"```\w*\n(.*?)```", re.DOTALL)
RUN, TEST = re.findall(r"(?m)^    (\S+) +#", README)
# A new block fails here until it has a test.
INSTALL, CODE, PYTHON_INSTALL, PYTHON_CODE = BLOCK.findall(README)
PATH_LINE, CACHE, SESSION, JOB, BREAKER, RESET, METRICS = BLOCK.findall(START)
GROW, SURVIVORS, RESTART, STOP = BLOCK.findall(FAILOVER)
STORE, COUNTER, REFRESH = BLOCK.findall(CACHE_GUIDE)
(SHOP,) = re.findall(r"`(node \S+)`", FAILOVER)
(FOURTH_NODE,) = re.findall(r'`(\{"id".*?)`', FAILOVER)

STAND_INS = """
const database = { findTours: async () => ['Bruges'] }
const sendMail = async mail => console.log('mail to', mail.to)
const bank = { fetchRates: async () => { throw new Error('the bank is down') } }
const lastRates = { USD: 1.1 }
"""
VISIT = "console.log('page', JSON.stringify({ tours, rates }))\n"
PYTHON_STAND_INS = """
from types import SimpleNamespace

database = SimpleNamespace(find_tours=lambda: ["Ghent"])
mailer = SimpleNamespace(send=lambda to, subject: print("mail to", to, subject, flush=True))
bank = SimpleNamespace(fetch_rates=lambda: {"USD": 1.2})
"""
PYTHON_VISIT = """
import shop

shop.tribe.delete("top-tours")
print("page", shop.top_tours(), shop.fetch_rates(), shop.tribe.__file__)
shop.book("grace@example.com")
"""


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


@pytest.fixture(scope="module")
def typed(running, moved):
    """A function that runs commands in the reader's second terminal, and returns their output."""
    clone = Path(running.variables["TRIBE_BINARY"]).parents[2]
    environment = running.environment() | {"TRIBE_URL": moved("http://localhost:8080")}
    return lambda commands, **variables: subprocess.check_output(
        ["bash", "-ec", PATH_LINE + moved(commands)], cwd=clone, env=environment | variables, text=True, timeout=180)


def test_it_opens_with_the_two_commands():
    assert (RUN, TEST) == ("scripts/run", "scripts/test")
    assert TEST in README.partition("\n## ")[0]


def test_the_printed_line_and_that_of_the_guide_put_tribe_on_the_path(running):
    program = Path(running.variables["TRIBE_BINARY"])
    printed = re.search(r"(?s)Ctrl-C stops.*(export PATH=[^\n]*\n)", running.output())[1]
    for line, folder in [(printed, "/"), (PATH_LINE, program.parents[2])]:
        found = subprocess.check_output(["bash", "-ec", line + "command -v tribe"], cwd=folder, text=True)
        assert found == f"{program}\n"


def test_the_application_caches_mails_and_falls_back(moved, tmp_path):
    (tmp_path / "package.json").write_text("{}")
    (tmp_path / ".npmrc").write_text("audit=false\nupdate-notifier=false\nnoproxy=localhost\ncache=npm-cache\n")
    (tmp_path / "app.mjs").write_text(STAND_INS + CODE + VISIT)
    node = moved("http://localhost:8082")
    with Terminal(moved(INSTALL) + "exec node app.mjs", "page {", tmp_path) as app:
        assert json.loads(re.search(r"page (.*)", app.output())[1]) == {"tours": ["Bruges"], "rates": {"USD": 1.1}}
        assert "localhost" not in (tmp_path / "package.json").read_text()
        wait_until(lambda: "mail to ada@example.com" in app.output(), "the mail is sent", 30)
        wait_until(lambda: ask(f"{node}/v1/cache/top-tours") == (200, ["Bruges"]), "the tours are cached")
        wait_until(lambda: "bank" in ask(f"{node}/api/admin/circuit-breakers")[1], "the breaker is shared", 30)


def test_the_python_application_caches_mails_and_guards_a_call(moved, tmp_path):
    (tmp_path / "shop.py").write_text(PYTHON_STAND_INS + PYTHON_CODE)
    (tmp_path / "visit.py").write_text(PYTHON_VISIT)
    worker = re.search(r"# (python -m .*)", PYTHON_CODE)[1]
    commands = moved(f"{PYTHON_INSTALL}python visit.py\nexec {worker}")
    # The package goes into a folder of its own. The tests' Python has its dependencies.
    site = str(tmp_path / "site")
    variables = {"PIP_TARGET": site, "PYTHONPATH": site, "PIP_NO_DEPS": "1", "PIP_NO_INDEX": "1", "no_proxy": "*"}
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    with Terminal(commands, "mail to grace@example.com Booked", tmp_path, PATH=path, **variables) as app:
        assert f"page ['Ghent'] {{'USD': 1.2}} {site}/" in app.output()
        assert ask(moved("http://localhost:8082/v1/cache/top-tours")) == (200, ["Ghent"])


def test_any_node_answers_for_a_key_until_its_tag_is_deleted(typed, moved):
    assert [typed(line) for line in CACHE.splitlines()][1] == "Ada"
    assert ask(moved("http://localhost:8081/v1/cache/user:1"))[0] == 404


def test_a_job_that_is_sent_twice_runs_once(typed):
    enqueue, work, show = JOB.splitlines()
    job = json.loads(typed(enqueue))["id"]
    assert json.loads(typed(enqueue))["id"] == job
    typed(work)
    assert job in typed(show)


def test_the_cache_guide_stores_counts_and_refreshes_under_a_lease(typed, moved):
    printed = typed(STORE + COUNTER + REFRESH + 'echo "token $TOKEN"')
    assert re.fullmatch(r'Ada\{"pending":\[\]\}\s*\{"value":10\}\s*token \S+\n', printed)
    assert ask(moved("http://localhost:8081/v1/cache/products"))[0] == 200


def test_twenty_failures_open_the_breaker_and_a_reset_closes_it(typed):
    typed(BREAKER)
    address, *_, acquire = BREAKER.splitlines()
    wait_until(lambda: '"allow":false' in typed(f"{address}\n{acquire}"), "calls are refused", interval=0.2)
    failures = re.compile(r'tribe_breaker_failures\w*\{.*"payments".*\} 20\n')
    wait_until(lambda: failures.search(typed("curl localhost:8080/metrics?scope=cluster")), "it counts", interval=0.2)

    typed(RESET)
    assert json.loads(typed(f"{address}\n{acquire}"))["state"] == "closed"


def test_a_request_is_counted(typed):
    typed(METRICS)
    wait_until(lambda: "/users/{id}" in typed(METRICS.splitlines()[-1]), "the route is listed", interval=0.2)


def test_the_shop_mails_a_booking(moved):
    with Terminal(f"exec {SHOP}", "circuit-breakers", PORT="0", TRIBE_URL=moved("http://localhost:8080")) as shop:
        bookings, order, mails = re.search(r"curl (\S+/bookings) -d '(.*)'\n +curl (\S+)\n", shop.output()).groups()
        assert ask(bookings, json.loads(order))[0] == 201
        wait_until(lambda: ask(mails)[1], "the mail is sent", 30)


def test_a_fourth_node_joins_and_the_first_is_killed_and_restarted(running, moved, typed):
    """Comes last, because it leaves stopped nodes in the roster."""
    assert typed(SESSION) == "OK\n"
    typed(JOB.splitlines()[0])

    file = Path(re.search(r"Settings: (.*)", running.output())[1])
    settings = json.loads(file.read_text())
    settings["generation"] = int(re.search(r"Raise `generation` to (\d+)", FAILOVER)[1])
    settings["nodes"].append(json.loads(moved(FOURTH_NODE)))
    file.write_text(json.dumps(settings))
    # Users count for five minutes, and only the first node hears of this one.
    assert ask(moved("http://localhost:8080/v1/metrics/events"), {"events": [{"kind": "user", "id": 1}]})[1]["accepted"]

    first = re.search(r"(?m)^ *n1 .* (\d+)$", running.output())[1]
    assert int(first) in procfs.children(running.process.pid)
    steps = f"{GROW}kill -9 $FIRST\necho next\n{SURVIVORS}echo next\n{RESTART}{STOP}trap - EXIT"
    script = "trap 'kill -9 $n1 $n4' EXIT\n" + steps.replace("FILE", shlex.quote(str(file)))
    grown, survived, restarted = typed(script, FIRST=first).split("next\n")
    for status in (grown, restarted):
        assert re.findall(r"(?m)^(n\d) +alive", status) == ["n1", "n2", "n3", "n4"] and "all is well" in status
    assert json.loads(grown.splitlines()[-1])["metrics"]["activeUsers"] >= 1
    assert survived.startswith("ada\n") and "send_receipt" in survived
    assert f"start --config {file} --node n1" in running.output()
