"""Three nodes on loopback with the settings of `tribe init`: TLS, tokens, three copies and durable databases."""
import json
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from certificates import Certificate
from cluster import HOST, NAME, ClusterMember
from http_client import Connection

COMMAND_SECONDS = 180


class ProductionMember(ClusterMember):
    """Has its own copy of the files that `tribe init` wrote to `template`."""

    def __init__(self, node_id: str, program: Path, template: Path, certificate: Certificate) -> None:
        super().__init__(node_id)
        shutil.copytree(template, self.folder, dirs_exist_ok=True)
        self.program = program
        self.authority = certificate.authority
        self.context = certificate.client()
        self.admin_token = read_token(template / "admin.env")
        self.application_token = read_token(template / "app.env")
        self.redis_token = read_token(template / "app.env", "REDIS_PASSWORD")

    @property
    def url(self) -> str:
        return f"https://{HOST}:{self.entry['http']}"

    def get(self, path: str) -> dict[str, Any]:
        with Connection(self.port, tls=self.context) as client:
            response = client.request("GET", path, {"Authorization": f"Bearer {self.admin_token}"})
        assert response.status == 200, response
        return dict(response.json())

    def operate(self, *words: str) -> None:
        """Runs an operator's command against this node."""
        access = {"TRIBE_URL": self.url, "TRIBE_TOKEN": self.admin_token, "TRIBE_CA_FILE": str(self.authority)}
        result = subprocess.run([self.program, *words], env=self.environment() | access, capture_output=True,
                                text=True, timeout=COMMAND_SECONDS, check=False)
        if result.returncode != 0:
            raise RuntimeError(f"tribe {words[0]}: {result.stdout}{result.stderr}")

    def wait_until_whole(self) -> None:
        """As an operator does before the next restart."""
        self.operate("status", "--wait", "all", "--timeout", "2m")

    def end(self) -> None:
        """Kills the node and removes its files."""
        if self.process is not None and self.process.poll() is None:
            self.kill()
        self.discard()


@contextmanager
def production_cluster(program: Path, **more: object) -> Iterator[list[ProductionMember]]:
    """`more` are further settings."""
    with tempfile.TemporaryDirectory(prefix="tribe-init-") as folder, ExitStack() as stack:
        template = Path(folder)
        subprocess.run([program, "init", NAME, "127.0.0.1", "127.0.0.2", "127.0.0.3", "--dir", template],
                       stdout=subprocess.DEVNULL, timeout=COMMAND_SECONDS, check=True)
        certificate = Certificate(template)
        settings = json.loads((template / "cluster.json").read_text())

        nodes = [ProductionMember(entry["id"], program, template, certificate) for entry in settings["nodes"]]
        for node in nodes:
            stack.callback(node.end)
            node.write(settings | more | {"dataDir": "data", "nodes": [each.entry for each in nodes]})

        for node in nodes:
            node.start()
        for node in nodes:
            node.wait_until_whole()
        yield nodes


def read_token(file: Path, variable: str = "TRIBE_TOKEN") -> str:
    return dict(line.split("=", 1) for line in file.read_text().splitlines())[variable]
