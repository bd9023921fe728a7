"""The container image: alone, and under the files for Compose. `scripts/soak kubernetes` has those for Kubernetes.

harness/container_image.py and harness/containers.py say what stands in for a registry and an engine.
"""
import os
import shlex
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import procfs
import pytest
from certificates import Certificate
from container_clients import (
    Application,
    application_token,
    ask,
    variables_in,
    wait_until_well,
)
from container_image import DEPLOY, Image, built_image, output_of
from containers import DATA, Container, Engine, Mount, Options, running_engine
from privileges import require_root
from servers import REPOSITORY
from waiting import wait_until

pytestmark = [pytest.mark.release, pytest.mark.full]
SECRETS = ["TRIBE_PEER_SECRET", "TRIBE_APP_TOKEN", "TRIBE_ADMIN_TOKEN", "TRIBE_SIGNING_KEY"]
WRONG_SETTINGS = 2


@pytest.fixture(scope="module")
def image(tmp_path_factory, run_folder) -> Iterator[Image]:
    require_root("containers")
    with built_image(tmp_path_factory.mktemp("image"), bases=run_folder) as image:
        yield image


@pytest.fixture(scope="module")
def shared_engine(image, tmp_path_factory) -> Iterator[Engine]:
    with running_engine(image, tmp_path_factory.mktemp("engine")) as engine:
        yield engine


@pytest.fixture
def engine(shared_engine, tmp_path) -> Iterator[Engine]:
    """Without the containers and volumes of other tests."""
    shared_engine.folder = tmp_path
    yield shared_engine
    # pytest shows this if the test has failed.
    print(shared_engine.last_words())
    for container in list(shared_engine.running.values()):
        container.remove(grace_seconds=0)


@pytest.fixture
def secrets(engine) -> dict[str, str]:
    code, output = engine.run_to_end(Options(["secrets"]))
    assert code == 0, output
    return variables_in(output)


def start_node(engine: Engine, options: Options) -> Container:
    node = engine.run(options)
    wait_until_well(node, 1)
    return node


def secrets_of(node: Container) -> list[str]:
    """All four, from the files that the node and its users read."""
    peer = node.execute("cat", "/etc/tribe/secret").stdout.split()
    application = variables_in(node.execute("cat", "/etc/tribe/app.env").stdout)
    admin = variables_in(node.execute("cat", "/etc/tribe/admin.env").stdout)
    return [*peer, application["TRIBE_TOKEN"], admin["TRIBE_TOKEN"], application["TRIBE_SIGNING_KEY"]]


def test_the_readme_has_the_manuals_line_for_one_node():
    def line_in(page: str) -> list[str]:
        lines = (REPOSITORY / page).read_text().replace("\\\n", "").splitlines()
        return next(line.split() for line in lines if line.startswith("    docker run -d"))

    assert line_in("README.md") == line_in("docs/containers.md")
    assert f"tribe:{DATA}" in line_in("README.md")


def test_without_a_volume_the_node_does_not_start(engine):
    code, output = engine.run_to_end(Options())
    assert code == WRONG_SETTINGS
    assert f"add -v tribe:{DATA}" in output


def test_a_volume_of_root_is_refused_with_the_ways_out(engine):
    code, output = engine.run_to_end(Options(mounts=[engine.disk("data")]))
    assert code == WRONG_SETTINGS
    assert "cannot write" in output and "--user 0" in output


@pytest.mark.parametrize("missing", SECRETS)
def test_some_of_the_secrets_are_refused(engine, secrets, missing):
    del secrets[missing]
    code, output = engine.run_to_end(Options(mounts=[engine.docker_volume("data")], environment=secrets))
    assert code == WRONG_SETTINGS
    assert f"{missing} is not set: set all of {' '.join(SECRETS)}, or none" in output
    assert [secret for secret in secrets.values() if secret in output] == []


@pytest.mark.parametrize("token", ["", "x" * 31, "x" * 40 + " ", "x" * 40 + "\n" + "y" * 40],
                         ids=["empty", "short", "blank", "two-lines"])
def test_a_weak_secret_is_refused(engine, secrets, token):
    code, output = engine.run_to_end(
        Options(mounts=[engine.docker_volume("data")], environment=secrets | {"TRIBE_APP_TOKEN": token}))
    assert code == WRONG_SETTINGS
    assert "TRIBE_APP_TOKEN needs 32 or more characters" in output and "xxxx" not in output


@pytest.mark.parametrize("name, value, words", [
    ("TRIBE_APP_TOKEN", "x" * 40 + "," + "y" * 40, "is one token"),
    ("TRIBE_ADMIN_TOKEN", "'" + "x" * 40 + "'", "is one token"),
    ("TRIBE_SIGNING_KEY", "x" * 40, "must start with whsec_"),
], ids=["two-tokens", "quoted", "no-prefix"])
def test_a_secret_that_would_fail_later_is_refused(engine, secrets, name, value, words):
    code, output = engine.run_to_end(
        Options(mounts=[engine.docker_volume("data")], environment=secrets | {name: value}))
    assert code == WRONG_SETTINGS
    assert f"{name} {words}" in output and "xxxx" not in output


@pytest.mark.parametrize("platform", ["docker", "root-and-ipv6", "any-user-with-fsgroup"])
def test_one_node_has_tokens_and_its_data_outlives_a_kill(engine, secrets, platform):
    def options() -> Options:
        match platform:
            case "docker":
                return Options(mounts=[engine.docker_volume("data")])
            case "root-and-ipv6":
                return Options(mounts=[engine.disk("data")], user="0:0", environment=secrets, is_ipv6_only=True)
            case _:
                return Options(mounts=[engine.disk("data", group=5000)], user="12345:0", group=5000)

    first = start_node(engine, options())
    assert first.execute(*engine.image.health_check).returncode == 0
    assert ask(first.address, "GET", "/v1/jobs").status == 401
    (program,) = procfs.children(first.init)
    assert "\nUid:\t0\t" not in Path(f"/proc/{program}/status").read_text()
    in_use = secrets_of(first)
    assert (in_use == list(secrets.values())) == (platform == "root-and-ipv6")

    application = Application(lambda: [first.address], application_token(first))
    application.write()
    assert application.refusals == []
    first.remove(grace_seconds=0)

    second = start_node(engine, options())
    application.addresses = lambda: [second.address]
    assert application.lost() == []
    assert secrets_of(second) == in_use
    assert second.remove() == 0
    assert [secret for secret in in_use if secret in first.log + second.log] == []


def test_only_the_admin_token_can_make_a_backup(engine):
    node = start_node(engine, Options(mounts=[engine.docker_volume("data")]))
    script = "tribe backup --cache - > /dev/shm/backup && tribe backup --check /dev/shm/backup"
    backup = node.execute("sh", "-c", script)
    assert backup.returncode == 0, backup.stderr
    refused = node.execute("env", f"TRIBE_TOKEN={application_token(node)}", "sh", "-c", script)
    assert "admin" in refused.stderr and refused.returncode != 0


def test_the_applications_signing_key_may_reach_the_node_but_no_other_key(engine, secrets):
    mounts = [engine.docker_volume("data")]
    first = start_node(engine, Options(mounts=mounts))
    kept = secrets_of(first)
    shared = variables_in(first.execute("cat", "/etc/tribe/app.env").stdout)
    first.remove()

    for environment in (shared, {"TRIBE_SIGNING_KEY": ""}):
        node = start_node(engine, Options(mounts=mounts, environment=environment))
        assert secrets_of(node) == kept
        node.remove()

    other = secrets["TRIBE_SIGNING_KEY"]
    code, output = engine.run_to_end(Options(mounts=mounts, environment={"TRIBE_SIGNING_KEY": other}))
    assert code == WRONG_SETTINGS and "TRIBE_SIGNING_KEY differs" in output
    assert [secret for secret in [other, *kept] if secret in output] == []


def test_commands_in_the_container_reach_a_node_with_tls(engine, tmp_path):
    folder = tmp_path / "tls"
    folder.mkdir()
    Certificate(folder)
    output_of("chown", "-R", engine.image.user, folder)
    environment = {"TRIBE_TLS_CERT": "/mnt/cert.pem", "TRIBE_TLS_KEY": "/mnt/key.pem",
                   "TRIBE_CA_FILE": "/mnt/authority.pem"}
    node = start_node(engine, Options(mounts=[engine.docker_volume("data"), Mount(folder, "/mnt")],
                                      environment=environment))
    assert variables_in(node.execute("cat", "/etc/tribe/admin.env").stdout)["TRIBE_URL"] == "https://127.0.0.1:8080"


def test_a_backup_and_the_saved_secrets_bring_a_node_back_on_a_new_volume(engine, tmp_path):
    """The steps of docs/containers.md. A mounted folder stands in for the standard streams of `docker`."""
    saved = Mount(tmp_path / "saved", "/mnt")
    saved.source.mkdir()
    output_of("chown", engine.image.user, saved.source)
    old = start_node(engine, Options(mounts=[engine.docker_volume("old"), saved]))
    application = Application(lambda: [old.address], application_token(old))
    application.write()
    assert application.refusals == []
    backup = old.execute("sh", "-ec", "tribe backup --cache - > /mnt/tribe.backup; cat secrets/env > /mnt/secrets.env")
    assert backup.returncode == 0, backup.stderr
    old.remove(grace_seconds=0)

    mounts = [engine.docker_volume("new"), saved]
    put_back = Options(["-c", "umask 077; cat > secrets/env < /mnt/secrets.env"], entry_point=["sh"], mounts=mounts)
    assert engine.run_to_end(put_back) == (0, "")
    new = start_node(engine, Options(mounts=mounts, environment={"TRIBE_JOBS_AWAITRESTORE": "true"}))
    application.addresses = lambda: [new.address]
    application.write()
    assert len(application.refusals) == 2
    restore = new.execute("sh", "-ec", "cat /mnt/tribe.backup | tribe restore -; tribe jobs resume")
    assert restore.returncode == 0, restore.stderr
    wait_until_well(new, 1)
    assert application.lost() == []


def test_a_secret_that_is_being_replaced_has_two_values(engine, secrets):
    newer = variables_in(engine.run_to_end(Options(["secrets"]))[1])
    both = {name: f"{secrets[name]},{newer[name]}" for name in ("TRIBE_PEER_SECRET", "TRIBE_SIGNING_KEY")}
    node = start_node(engine, Options(mounts=[engine.docker_volume("data")], environment=secrets | both))
    assert node.execute("cat", "/etc/tribe/secret", "/etc/tribe/push.keys").stdout.split() == [
        values[name] for name in both for values in (secrets, newer)]


def test_a_domain_needs_the_variable_that_its_refusal_names(engine):
    node = start_node(engine, Options(mounts=[engine.docker_volume("data")],
                                      environment={"TRIBE_HOSTNAMES": "shop.example.com"}))
    token = application_token(node)
    assert ask(node.address, "GET", "/v1/jobs", token=token, host="shop.example.com").status == 200
    refusal = ask(node.address, "GET", "/v1/jobs", token=token, host="other.example.com")
    assert refusal.status == 403 and b"TRIBE_HOSTNAMES" in refusal.body


def test_the_manuals_node_for_development_needs_neither_volume_nor_token(engine):
    manual = (REPOSITORY / "docs/containers.md").read_text().replace("\\\n", "")
    words = next(line.split() for line in manual.splitlines() if line.startswith("    docker") and " dev " in line)
    node = start_node(engine, Options(words[words.index("dev"):]))
    assert ask(node.address, "POST", "/v1/jobs", {"type": "mail"}).status == 202
    assert node.remove() == 0


def test_a_worker_leaves_no_zombies(engine):
    node = start_node(engine, Options(mounts=[engine.docker_volume("data")]))
    token = application_token(node)
    job = ask(node.address, "POST", "/v1/jobs", {"type": "mail"}, token).json()["id"]
    worker = engine.run(Options(["worker", "--exec", "true & true"],
                                environment={"TRIBE_URL": f"http://{node.address}:8080", "TRIBE_TOKEN": token}))
    assert ask(node.address, "GET", f"/v1/jobs/{job}?wait=14s", token=token).json()["state"] == "completed"
    wait_until(lambda: len(procfs.children(worker.init)) == 1, "process 1 has no child but the worker")
    assert worker.remove() == 0


class Compose:
    """Runs the services of a folder's compose.yaml, once Compose itself has accepted the file."""

    def __init__(self, engine: Engine, folder: Path):
        # Only the full set of packages has it, and every run imports this file.
        import yaml

        self.engine = engine
        self.folder = folder
        self.nodes: dict[str, Container] = {}
        # Checking the file needs no engine, and must not reach one that this machine may have.
        output_of("docker-compose", "--file", folder / "compose.yaml", "config", "--quiet",
                  environment={"PATH": os.environ["PATH"], "DOCKER_HOST": f"unix://{engine.folder}/none"})
        self.services = yaml.safe_load((folder / "compose.yaml").read_text())["services"]

    def up(self, hosts: list[int]):
        for name, host in zip(self.services, hosts, strict=True):
            self.engine.names.addresses[name] = self.engine.network.address(host)
        for (name, service), host in zip(self.services.items(), hosts, strict=True):
            options = Options(shlex.split(service["command"]), environment=service["environment"],
                              mounts=[self.mount(*volume.split(":")) for volume in service["volumes"]],
                              memory_bytes=int(service["mem_limit"].removesuffix("g")) << 30)
            self.nodes[name] = self.engine.run(options, host)
        for node in self.nodes.values():
            wait_until_well(node, len(self.nodes))

    def mount(self, source: str, target: str, mode: str = "rw") -> Mount:
        if source.startswith("."):
            return Mount(self.folder / source, target, is_read_only=mode == "ro")
        return self.engine.docker_volume(source, target)

    def addresses(self) -> list[str]:
        return [node.address for node in self.nodes.values()]

    def down(self) -> list[int | None]:
        """Stops all at once, within Docker's default of 10 s."""
        with ThreadPoolExecutor() as pool:
            return list(pool.map(Container.remove, self.nodes.values()))


def test_compose_starts_three_nodes_with_one_set_of_secrets(engine):
    compose = Compose(engine, DEPLOY / "compose")
    compose.up([1, 2, 3])
    first, second, third = map(secrets_of, compose.nodes.values())
    assert first == second == third

    application = Application(compose.addresses, application_token(compose.nodes["n2"]))
    for _ in range(20):
        application.write()
    assert application.refusals == []
    assert compose.down() == [0, 0, 0]

    # The nodes come back with swapped addresses.
    compose.up([2, 3, 1])
    assert application.lost() == []
    assert compose.down() == [0, 0, 0]
