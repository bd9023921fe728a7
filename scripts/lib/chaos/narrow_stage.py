"""Nodes with the settings of `tribe init`, each in a network namespace of its own."""
import json
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from certificates import Certificate
from cluster import NAME
from http_client import Connection, Response
from network import Network
from production_cluster import ProductionMember
from resp_client import OK, RESPConnection
from servers import TRIBE
from waiting import wait_until

SETTLE_SECONDS = 120
# The other nodes ask for a node's status over its link, so frequent looks would count as traffic.
LOOK_SECONDS = 0.5


class Host(ProductionMember):
    def __init__(self, network: Network, number: int, template: Path, certificate: Certificate) -> None:
        super().__init__(f"n{number}", TRIBE, template, certificate)
        self.number = number
        self.address = network.address(number)
        self.entry["host"] = self.address
        self.prefix = network.inside(number)
        # The certificate names only the loopback address.
        self.context.check_hostname = False

    def request(self, method: str, path: str, body: object = None) -> Response:
        headers = {"Authorization": f"Bearer {self.admin_token}", "Content-Type": "application/json"}
        encoded = None if body is None else json.dumps(body).encode()
        with Connection(self.port, self.address, tls=self.context) as client:
            response: Response = client.request(method, path, headers, encoded)
        return response

    def get(self, path: str) -> dict[str, Any]:
        response = self.request("GET", path)
        assert response.status == 200, response
        return dict(response.json())

    def redis(self, database: int) -> RESPConnection:
        connection = RESPConnection(self.resp_port, self.address, tls=self.context)
        assert connection.pipeline([("AUTH", self.admin_token), ("SELECT", database)]) == [OK, OK]
        return connection

    def wipe(self) -> None:
        shutil.rmtree(self.folder / "data")


class Hosts:
    """`members` are the nodes of the roster: at first all but the `spare` one."""

    def __init__(self, hosts: list[Host], settings: dict[str, Any]) -> None:
        *self.members, self.spare = hosts
        self.settings: dict[str, Any] = settings | {"dataDir": "data"}
        self.write_roster()

    def write_roster(self) -> None:
        self.settings["generation"] += 1
        for host in self.members:
            host.write(self.settings | {"nodes": [member.entry for member in self.members]})

    def add_spare(self) -> None:
        self.members.append(self.spare)
        self.write_roster()
        self.spare.start()

    def is_settled(self, asked: Host) -> bool:
        """What `tribe status --wait all` waits for, with every member alive."""
        return not asked.issues() and asked.states() == {member.id: "alive" for member in self.members}

    def settle(self) -> None:
        wait_until(lambda: all(map(self.is_settled, self.members)), "the cluster has settled", SETTLE_SECONDS,
                   LOOK_SECONDS)


@contextmanager
def hosts_on(network: Network) -> Iterator[Hosts]:
    """A settled cluster on all hosts of the network but the last."""
    numbers = range(1, network.count + 1)
    with tempfile.TemporaryDirectory(prefix="tribe-init-") as folder, ExitStack() as stack:
        template = Path(folder)
        subprocess.run([TRIBE, "init", NAME, *map(network.address, numbers[:-1]), "--dir", template],
                       stdout=subprocess.DEVNULL, timeout=SETTLE_SECONDS, check=True)
        certificate = Certificate(template)
        everybody = [Host(network, number, template, certificate) for number in numbers]
        for host in everybody:
            stack.callback(host.end)

        hosts = Hosts(everybody, json.loads((template / "cluster.json").read_text()))
        for host in hosts.members:
            host.start()
        hosts.settle()
        yield hosts
