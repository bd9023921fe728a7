"""The packages that scripts/package makes, on a Debian 12 that has nothing else."""
import json
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from http_client import Connection
from servers import REPOSITORY, STOP_SECONDS, free_port
from waiting import wait_until

pytestmark = [pytest.mark.release, pytest.mark.full,
              pytest.mark.skipif(os.geteuid() != 0, reason="installs in a folder, as root")]
PACKAGES = REPOSITORY / ".build/packages"


@pytest.fixture(scope="module")
def debian(tmp_path_factory) -> Iterator[Path]:
    """A folder with Debian 12 and apt, and the packages in its root."""
    subprocess.run([REPOSITORY / "scripts/package"], check=True, capture_output=True,
                   env=os.environ | {"DPKG_DEB_COMPRESSOR_LEVEL": "1"})
    folder = tmp_path_factory.mktemp("debian")
    subprocess.run(["mmdebstrap", "--quiet", "--mode=root", "--variant=apt", "--skip=cleanup/apt/lists", "bookworm",
                    folder], check=True)
    for package in PACKAGES.iterdir():
        (folder / package.name).write_bytes(package.read_bytes())
    # A program learns its own arguments there.
    subprocess.run(["mount", "-t", "proc", "proc", folder / "proc"], check=True)
    yield folder
    subprocess.run(["umount", folder / "proc"], check=True)


def inside(folder: Path, *words: str) -> subprocess.CompletedProcess:
    environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive"}
    return subprocess.run(["chroot", folder, *words], env=environment, capture_output=True, text=True, timeout=300,
                          check=False)


def test_the_archive_brings_its_libraries(debian):
    """Comes first, while the system still lacks them."""
    archive = next(debian.glob("tribe-*.tar.gz"))
    assert inside(debian, "tar", "-C", "/opt", "-xzf", f"/{archive.name}").returncode == 0
    program = next(debian.glob("opt/tribe-*/bin/tribe")).relative_to(debian)
    version = inside(debian, f"/{program}", "--version")
    assert (version.returncode, version.stderr) == (0, "")
    assert archive.name.startswith(f"tribe-{version.stdout.strip()}-linux-")


def test_the_debian_package_installs_serves_and_goes(debian):
    package = next(debian.glob("tribe_*.deb")).name
    installed = inside(debian, "apt-get", "install", "--yes", "--no-install-recommends", f"./{package}")
    assert installed.returncode == 0, installed.stdout + installed.stderr
    for shell in ("bash-completion/completions/tribe", "zsh/vendor-completions/_tribe",
                  "fish/vendor_completions.d/tribe.fish"):
        assert "doctor" in (debian / "usr/share" / shell).read_text()
    serve(debian)
    assert inside(debian, "apt-get", "purge", "--yes", "tribe").returncode == 0
    for path in ("usr/bin/tribe", "etc/tribe/cluster.json", "var/lib/tribe", "lib/systemd/system/tribe@.service"):
        assert not (debian / path).exists(), path


def serve(debian: Path):
    """Starts the node as the unit does, makes its first request, and stops it."""
    unit = (debian / "lib/systemd/system/tribe@.service").read_text().replace("%i", "n1")
    command = re.search(r"^ExecStart=(.*)$", unit, re.MULTILINE)[1].split()
    environment = re.search(r"^Environment=(.*)$", unit, re.MULTILINE)[1].split()
    user = re.search(r"^User=(.*)$", unit, re.MULTILINE)[1]
    # Its own ports may be taken on this machine.
    settings = debian / "etc/tribe/cluster.json"
    roster = json.loads(settings.read_text())
    node = roster["nodes"][0]
    node |= {name: free_port() for name in ("peer", "http", "resp")}
    settings.write_text(json.dumps(roster))
    process = subprocess.Popen(["chroot", f"--userspec={user}:{user}", debian, "env", *environment, *command],
                               stderr=subprocess.PIPE, text=True)
    try:
        wait_until(lambda: is_ready(node["http"]), "the node is ready")
        with Connection(node["http"]) as client:
            assert client.request("PUT", "/v1/cache/greeting", body=b"hello").status == 201
            assert client.request("GET", "/v1/cache/greeting").body == b"hello"
    finally:
        process.send_signal(signal.SIGTERM)
        errors = process.communicate(timeout=STOP_SECONDS)[1]
    assert process.returncode == 0, errors


def is_ready(port: int) -> bool:
    try:
        with Connection(port) as client:
            return client.request("GET", "/readyz").status == 200
    except OSError:
        return False
