"""The script of the hourly upload, with Debian's restic and a repository in a folder.

test_production_page.py follows the manual from the first upload to a recovery.
"""
import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from http_client import Connection
from privileges import require_root
from production_cluster import ProductionMember, production_cluster
from servers import REPOSITORY, TRIBE, free_port
from waiting import wait_until

DEPLOY = REPOSITORY / "scripts/deploy"
PASSWORD = "correct horse; $battery"
STORE_PASSWORD = "staple-of-the-store"
SECONDS = 120


class Store:
    """A restic repository in a folder."""

    def __init__(self, path: Path):
        self.path = path
        self.environment = {"PATH": os.environ["PATH"], "TZ": "UTC", "RESTIC_REPOSITORY": str(path),
                            "RESTIC_PASSWORD": PASSWORD, "RESTIC_CACHE_DIR": f"{path}-cache"}

    def restic(self, *words: str | Path) -> str:
        return subprocess.check_output(["restic", *words], env=self.environment, text=True, timeout=SECONDS)

    def add_snapshot(self, time: datetime):
        """From a folder of its own, as each upload is."""
        file = self.path.with_name(f"at-{time.timestamp()}") / "tribe.backup"
        file.parent.mkdir()
        file.write_bytes(os.urandom(1 << 20))
        self.restic("backup", "--host", "tribe", "--time", f"{time:%F %T}", file)

    def files(self, kind: str) -> set[str]:
        """Without those that restic is still writing."""
        return {file.name for file in (self.path / kind).rglob("*") if len(file.name) == 64}

    def damage(self, snapshot: str, name: str):
        """Flips a bit in the last piece of that file. A missing object would keep restic trying for a minute."""
        files = json.loads(self.restic("cat", "blob", json.loads(self.restic("cat", "snapshot", snapshot))["tree"]))
        [piece] = [file["content"][-1] for file in files["nodes"] if file["name"] == name]
        [index] = self.files("index")
        [(pack, offset)] = [(pack["id"], blob["offset"])
                            for pack in json.loads(self.restic("cat", "index", index))["packs"]
                            for blob in pack["blobs"] if blob["id"] == piece]
        path = self.path / "data" / pack[:2] / pack
        content = bytearray(path.read_bytes())
        content[offset] ^= 1
        path.chmod(0o600)
        path.write_bytes(content)

    @contextmanager
    def locked_by(self, *words: str | Path) -> Iterator[None]:
        """The command has to wait for input. It is killed at the end, and so leaves its lock behind."""
        with subprocess.Popen(["restic", *words], env=self.environment, stdin=subprocess.PIPE) as holder:
            try:
                wait_until(lambda: self.files("locks"), "restic has its lock", 60)
                yield
            finally:
                holder.kill()


class Server:
    """Runs the package's scripts with a node's folder as /etc/tribe, and notes the commands that they start."""

    def __init__(self, node: ProductionMember, urls: list[str], folder: Path, store: Store):
        self.node = node
        self.folder = folder
        self.temporary = folder / "tmp"
        self.temporary.mkdir(parents=True)
        self.variables = node.folder / "offsite.env"
        self.configure(store.path)
        self.environment = {
            "PATH": f"{folder}:{os.environ['PATH']}", "TMPDIR": str(self.temporary), "TRIBE_URL": ",".join(urls),
            "TRIBE_TOKEN": node.admin_token, "TRIBE_CA_FILE": str(node.authority),
            "RESTIC_CACHE_DIR": str(folder / "cache")}

        note = f'#!/bin/sh\necho "$*" >> {folder}/commands\n'
        scripts = {name: (DEPLOY / name).read_text() for name in ("offsite", "backup")}
        scripts["restic"] = f'{note}exec {shutil.which("restic")} "$@"\n'
        scripts["tribe"] = f'{note}[ "$1" != join-file ] || set -- "$@" --dir /etc/tribe\nexec {TRIBE} "$@"\n'
        (folder / "commands").touch()
        for name, text in scripts.items():
            (folder / name).write_text(
                text.replace("/etc/tribe", str(node.folder)).replace("/var/backups/tribe", str(folder / "nightly")))
            (folder / name).chmod(0o755)

    def configure(self, repository: Path | str, password: str = PASSWORD):
        self.variables.write_text(f"# For the shop\n\nRESTIC_REPOSITORY={repository}\nRESTIC_PASSWORD='{password}'\n")
        self.variables.chmod(0o600)

    def run(self, script: str = "offsite", status: int = 0) -> str:
        """Whatever happens, no secret may reach the log or a command line, or stay on the disk."""
        done = subprocess.run([self.folder / script], env=self.environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=SECONDS, check=False)
        assert done.returncode == status, done.stdout
        visible = done.stdout + (self.folder / "commands").read_text()
        secrets = ["horse", "battery", STORE_PASSWORD, self.node.admin_token, self.node.application_token,
                   (self.node.folder / "secret").read_text().strip()]
        assert [secret for secret in secrets if secret in visible] == []
        assert list(self.temporary.iterdir()) == []
        return done.stdout

    def tribe(self, *words: str | Path, **variables: str) -> subprocess.CompletedProcess:
        return subprocess.run([TRIBE, *words], env=self.environment | variables, input="", capture_output=True,
                              text=True, timeout=SECONDS, check=False)

    def last_backup(self) -> str | None:
        return json.loads(self.tribe("status", "--json").stdout).get("lastBackup", {}).get("at")

    def is_overdue(self) -> bool:
        """Saving a rule has all rules checked at once."""
        headers = {"Authorization": f"Bearer {self.node.admin_token}", "Content-Type": "application/json"}
        with Connection(self.node.port, tls=self.node.context) as client:
            assert client.request("PUT", "/api/admin/alerts/rules/errors", headers, b"{}").status == 200
        return "backup-overdue" in [alert["rule"] for alert in self.node.get("/api/admin/alerts")["alerts"]]


@pytest.fixture(scope="module")
def nodes() -> Iterator[list[ProductionMember]]:
    with production_cluster(TRIBE, alerts={"backupEvery": "4s"}) as nodes:
        yield nodes


@pytest.fixture(scope="module")
def empty_store(tmp_path_factory) -> Store:
    store = Store(tmp_path_factory.mktemp("restic") / "empty")
    store.restic("init")
    return store


@pytest.fixture
def store(empty_store, tmp_path) -> Store:
    return Store(shutil.copytree(empty_store.path, tmp_path / "store"))


@pytest.fixture
def servers(nodes, store, tmp_path) -> list[Server]:
    urls = [node.url for node in nodes]
    return [Server(node, urls[index:] + urls[:index], tmp_path / node.id, store) for index, node in enumerate(nodes)]


@pytest.fixture
def server(servers) -> Server:
    return servers[0]


def ago(**time: int) -> datetime:
    return datetime.now(UTC) - timedelta(**time)


@contextmanager
def full_disk(folder: Path) -> Iterator[None]:
    """The folder keeps its files, but has no room for more."""
    files = shutil.copytree(folder, folder.with_name("copy"))
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "full", folder], check=True)
    try:
        shutil.copytree(files, folder, dirs_exist_ok=True)
        room = shutil.disk_usage(folder).free
        # An open file without a name takes the rest.
        with (folder / "filler").open("wb", buffering=0) as filler:
            (folder / "filler").unlink()
            filler.write(bytes(room))
            yield
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)
        shutil.rmtree(files)


def assert_fails_and_raises_the_alert(server: Server, cause: str):
    before = server.last_backup()
    assert re.search(cause, server.run(status=1), re.IGNORECASE)
    wait_until(server.is_overdue, "the alert fires", 30, 0.2)

    nightly = subprocess.run([server.folder / "backup"], env=server.environment | {"TMPDIR": str(server.folder)},
                             capture_output=True, text=True, timeout=SECONDS, check=False)
    assert nightly.returncode == 0 and len(list(server.folder.glob("nightly/*.backup"))) == 1, nightly.stderr
    assert server.last_backup() == before and server.is_overdue()


def test_a_wrong_password_raises_the_alert_until_an_upload_succeeds(server, store):
    server.configure(store.path, "another horse")
    assert_fails_and_raises_the_alert(server, "wrong password")

    before = server.last_backup()
    server.configure(store.path)
    # The script goes on after it has confirmed, and this cluster's alert returns within seconds.
    with ThreadPoolExecutor() as pool:
        upload = pool.submit(server.run)
        wait_until(lambda: not server.is_overdue(), "the alert ends", 60, 0.2)
    assert "uploaded" in upload.result() and server.last_backup() != before


def test_an_unreachable_store_raises_the_alert(server):
    server.configure(f"rest:http://shop:{STORE_PASSWORD}@127.0.0.1:{free_port()}/")
    assert_fails_and_raises_the_alert(server, "connection refused")


@pytest.mark.parametrize("place", ["server", "store"])
def test_a_full_disk_raises_the_alert(server, store, place):
    require_root("a small file system")
    with full_disk(server.temporary if place == "server" else store.path):
        assert_fails_and_raises_the_alert(server, "no space left")
        assert store.files("snapshots") == set()


@pytest.mark.parametrize("name", ["join.json", "tribe.backup"])
def test_an_upload_that_shares_damaged_data_does_not_count(server, store, name):
    # Both uploads get the same backup, so that they share all of their data.
    saved = server.folder / "saved.backup"
    assert server.tribe("backup", "--unconfirmed", saved).returncode == 0
    program = server.folder / "tribe"
    copy = f'[ "$2" != --unconfirmed ] || exec cp {saved} "$3"'
    program.write_text(program.read_text().replace("exec ", f"{copy}\nexec "))
    assert "uploaded" in server.run()
    [first] = store.files("snapshots")
    store.damage(first, name)
    (store.path / "snapshots" / first).unlink()
    # A sound snapshot, which `latest` would pick.
    store.add_snapshot(ago(days=-1))

    before = server.last_backup()
    assert re.search(f"cannot read {name} back.*start a new repository", server.run(status=1))
    assert server.last_backup() == before


def test_an_unconfirmed_backup_counts_once_a_node_has_taken_the_confirmation(server):
    before = server.last_backup()
    assert server.tribe("backup", "--unconfirmed", server.folder / "file").returncode == 0
    assert server.tribe("backup", "--confirm", "--url", f"https://127.0.0.1:{free_port()}").returncode != 0
    assert server.tribe("backup", "--confirm", TRIBE_TOKEN=server.node.application_token).returncode != 0
    assert server.last_backup() == before

    assert server.tribe("backup", "--confirm").returncode == 0
    assert server.last_backup() != before
    assert re.search(r"^version .*, last backup \d+s ago$", server.tribe("status").stdout, re.MULTILINE)


@pytest.mark.parametrize("words", [["restore"], ["backup", "--check"]], ids=" ".join)
def test_a_pipe_without_room_for_its_copy_names_the_variable(server, words):
    refused = server.tribe(*words, "-", TMPDIR=str(server.folder / "missing"))
    assert refused.returncode != 0 and "set TMPDIR" in refused.stderr


def test_without_uploads_the_nightly_backup_counts(server):
    before = server.last_backup()
    server.variables.unlink()
    server.run("backup")
    assert server.last_backup() != before
    assert "offsite.env is missing" in server.run(status=1)


@pytest.mark.parametrize("mode", [0o640, 0o604, 0o620], ids=oct)
def test_variables_that_others_can_reach_are_refused(server, mode):
    server.variables.chmod(mode)
    assert "other users have access" in server.run(status=1)


def test_a_value_that_the_shell_would_change_stops_the_upload(server):
    """test_variable_files.py has the other forms."""
    server.variables.write_text("RESTIC_REPOSITORY=/none\nRESTIC_PASSWORD=correct horse\n")
    assert "line 2 of" in server.run(status=1)


def test_three_turns_make_one_upload_and_another_server_takes_over(servers, store):
    first, *others = servers
    for time in (ago(minutes=46), ago(days=-1)):
        store.add_snapshot(time)
    older = store.files("snapshots")
    assert ["uploaded" in server.run() for server in servers] == [True, False, False]
    [upload] = store.files("snapshots") - older

    # Without that snapshot, the repository is as it would be in the next hour.
    (store.path / "snapshots" / upload).unlink()
    first.node.kill()
    try:
        assert ["uploaded" in server.run() for server in others] == [True, False]
    finally:
        first.node.start().wait_until_whole()
    [upload] = store.files("snapshots") - older
    assert store.restic("ls", "--quiet", upload).split()[-2:] == ["/join.json", "/tribe.backup"]


def test_old_snapshots_go_once_the_repository_is_free_and_a_stale_lock_stops_nothing(server, store):
    for minute in range(4):
        store.add_snapshot(ago(days=3).replace(hour=12, minute=minute))
    older, data = store.files("snapshots"), store.files("data")

    with store.locked_by("backup", "--stdin"):
        assert "uploaded\noffsite: the repository is in use" in server.run()
    [upload] = store.files("snapshots") - older
    assert older < store.files("snapshots")

    (store.path / "snapshots" / upload).unlink()
    assert store.files("locks")
    server.run()
    assert len(older & store.files("snapshots")) == 2 and data - store.files("data")
    assert store.files("locks") == set()


def test_the_lock_of_a_prune_that_died_stops_no_upload(server, store):
    # Like a prune, this command locks everybody else out.
    with store.locked_by("key", "passwd", "--new-password-file", "/dev/stdin"):
        assert "already locked exclusively" in server.run(status=1)
    assert "uploaded" in server.run()
