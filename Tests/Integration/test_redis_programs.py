"""Debian's programs choose no database: with the token `redis` of `tribe init` they work on three durable nodes."""
import os
import re
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path

import pytest
from background import repeating
from cluster import HOST, ClusterMember, tribe
from durable_groups import durable, primary
from expectations import metrics
from http_client import Connection
from resp_client import OK, RESPConnection
from servers import Server
from support_files import SUPPORT
from waiting import wait_until

pytestmark = pytest.mark.full

SESSION = "0123456789abcdefghijklmnop"
VISITS = 30
# A request that fails while it holds the lock leaves it behind for PHP's max_execution_time, which is 30 s.
VISIT_SECONDS = 120


class PHP(Server):
    """PHP's built-in web server, with its sessions at one node."""

    name = "php"

    def __init__(self, node: ClusterMember, password: str):
        super().__init__()
        self.settings = {"session.save_handler": "redis", "redis.session.locking_enabled": 1,
                         "session.save_path": f'"tcp://{HOST}:{node.entry["resp"]}?auth={password}"'}
        self.counts: list[int] = []
        self.failures: list[str] = []

    def command(self) -> list[str]:
        settings = [f"-d{name}={value}" for name, value in self.settings.items()]
        return ["php", *settings, "-q", "-S", f"{HOST}:{self.port}", str(SUPPORT / "sessions.php")]

    def visit(self):
        with closing(HTTPConnection(HOST, self.port, timeout=VISIT_SECONDS)) as browser:
            browser.request("GET", "/", headers={"Cookie": f"PHPSESSID={SESSION}"})
            response = browser.getresponse()
            page = response.read().decode()
        if response.status == 200:
            self.counts.append(int(page))
        else:
            self.failures.append(page)


class Exporter(Server):
    """prometheus-redis-exporter for one node."""

    name = "exporter"

    def __init__(self, node: ClusterMember, password: str):
        super().__init__()
        self.node, self.password = node, password

    def command(self) -> list[str]:
        return ["prometheus-redis-exporter", "-web.listen-address", f"{HOST}:{self.port}",
                "-redis.addr", f"redis://{HOST}:{self.node.entry['resp']}"]

    def environment(self) -> dict[str, str]:
        return {"PATH": os.environ["PATH"], "REDIS_PASSWORD": self.password}

    def key_counts(self) -> tuple:
        """All keys of database 0, and those that expire. Each scrape must succeed."""
        with Connection(self.port) as prometheus:
            samples = metrics(prometheus)
        assert samples["redis_up"] == 1, self.output()
        assert samples.get('redis_exporter_last_scrape_error{err=""}') == 0, self.output()
        return samples.get('redis_db_keys{db="db0"}'), samples.get('redis_db_keys_expiring{db="db0"}')


def variable(file: Path, name: str) -> str:
    return dict(re.findall(r"^(\w+)=(.*)$", file.read_text(), re.MULTILINE))[name]


@pytest.fixture
def etc(tmp_path) -> Path:
    """The folder that `tribe init` writes. The tests take only its tokens."""
    result = tribe("init", "shop", "127.0.0.1", "127.0.0.2", "127.0.0.3", "--dir", str(tmp_path / "etc"))
    assert result.returncode == 0, result.stderr
    return tmp_path / "etc"


@pytest.fixture
def password(etc) -> str:
    return variable(etc / "app.env", "REDIS_PASSWORD")


@pytest.fixture
def cluster(etc, start_cluster, monkeypatch):
    """Every node has a copy of database 0, as after `tribe init`. The harness looks at them with the admin's token."""
    admin = {"Authorization": f"Bearer {variable(etc / 'admin.env', 'TRIBE_TOKEN')}"}

    def get(node: ClusterMember, path: str) -> dict:
        with Connection(node.port) as client:
            response = client.request("GET", path, admin)
        assert response.status == 200, response
        return response.json()

    monkeypatch.setattr(ClusterMember, "get", get)
    cluster = start_cluster(3, settings=durable(loops=2, replicas=3, tokensFile=str(etc / "tokens.json")), secret=True)
    cluster.wait_until_copied(copies=3)
    return cluster


def database_0(node: ClusterMember, password: str) -> RESPConnection:
    """Once it is served."""
    redis = RESPConnection(node.entry["resp"], timeout=60)
    assert redis.call("AUTH", password) == OK
    wait_until(lambda: isinstance(redis.call("DBSIZE"), int), "database 0 is served", 60)
    return redis


def wait_for_visits(sites: list[PHP]):
    """Until VISITS more are counted, and some at each site."""
    before = [len(site.counts) for site in sites]

    def are_counted() -> bool:
        added = [len(site.counts) - count for site, count in zip(sites, before, strict=True)]
        return all(added) and sum(added) >= VISITS

    try:
        wait_until(are_counted, "the sites count visits", VISIT_SECONDS)
    except TimeoutError as error:
        raise TimeoutError(f"{error}; their last failures: {[site.failures[-1:] for site in sites]}") from None


def test_php_loses_no_visit_of_a_locked_session_when_the_primary_is_killed(cluster, password):
    with ExitStack() as stack:
        sites = {node: stack.enter_context(PHP(node, password)) for node in cluster.nodes}
        first = primary(cluster)
        survivors = [sites[node] for node in cluster.others(first)]
        with repeating(*(site.visit for site in survivors)):
            with repeating(sites[first].visit):
                wait_for_visits(list(sites.values()))
                assert primary(cluster) is first
                first.kill()
            wait_for_visits(survivors)

    counts = [count for site in sites.values() for count in site.counts]
    unsure = [page for site in sites.values() for page in site.failures if not page.startswith("not counted")]
    assert len(set(counts)) == len(counts), "two visits got the same count"
    for node in cluster.running():
        with database_0(node, password) as redis:
            session, seconds = redis.pipeline([(name, f"PHPREDIS_SESSION:{SESSION}") for name in ("GET", "TTL")])
        visits = int(re.fullmatch(rb"visits\|i:(\d+);", session)[1])
        assert max(counts) <= visits <= len(counts) + len(unsure), unsure
        assert 0 < seconds <= 1_440


def test_the_exporter_counts_the_keys_at_every_node(cluster, password):
    with ExitStack() as stack:
        exporters = [stack.enter_context(Exporter(node, password)) for node in cluster.nodes]
        redis = stack.enter_context(database_0(cluster["n1"], password))

        def wait_for(*counts: int):
            """The copy at a standby is behind, and longest after the first writes to an empty database."""
            wait_until(lambda: all(exporter.key_counts() == counts for exporter in exporters),
                       f"all exporters say {counts}", 60, 0.2)

        redis.pipeline([("SET", f"session:{number}", "ada", "EX", 3_600) for number in range(20)])
        redis.pipeline([("RPUSH", f"queue:{number}", "job") for number in range(7)])
        wait_for(27, 20)
        redis.pipeline([("DEL", "queue:0"), ("PERSIST", "session:0"), ("PEXPIRE", "session:1", 1)])
        wait_for(25, 18)
