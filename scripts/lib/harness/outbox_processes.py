"""Runs outbox_shop.py, and asks its database."""
import os
import subprocess
from pathlib import Path

from postgres_server import PostgresServer
from servers import REPOSITORY, Server

PYTHON = str(REPOSITORY / ".build-python/bin/python")
PROGRAM = str(Path(__file__).with_name("outbox_shop.py"))
CLIENT = REPOSITORY / "clients/python"
COMMAND_SECONDS_MAX = 600


class Shop:
    def __init__(self, database: PostgresServer, url: str) -> None:
        self._database = database
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("TRIBE_", "DJANGO_"))}
        self.environment = inherited | {
            "TRIBE_URL": url, "POSTGRES_PORT": str(database.port), "PYTHONPATH": str(CLIENT)}
        self.run("migrate")

    def run(self, *words: str, **variables: str) -> str:
        done = subprocess.run(
            [PYTHON, PROGRAM, *words], env=self.environment | variables, stdin=subprocess.DEVNULL,
            capture_output=True, text=True, timeout=COMMAND_SECONDS_MAX, check=False)
        if done.returncode:
            raise RuntimeError(f"outbox_shop.py {' '.join(words)}: {done.stderr}")
        return done.stdout

    def ask(self, query: str) -> str:
        url = f"postgresql://shop@127.0.0.1:{self._database.port}/postgres"
        command = [str(self._database.programs / "psql"), "--no-psqlrc", "--tuples-only", "--command", query, url]
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout.strip()


class ShopProcess(Server):
    name = "shop"

    def __init__(self, shop: Shop, *words: str) -> None:
        super().__init__()
        self._shop = shop
        self._words = words

    def command(self) -> list[str]:
        return [PYTHON, PROGRAM, *self._words]

    def environment(self) -> dict[str, str]:
        return self._shop.environment

    def is_ready(self) -> bool:
        return True


def make_relay(shop: Shop) -> ShopProcess:
    return ShopProcess(shop, "tribe_worker", "--processes=1")
