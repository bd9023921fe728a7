"""The files that operators install: the unit of systemd, and the container."""
import os
import re
import subprocess
from pathlib import Path

import pytest

from servers import REPOSITORY, TRIBE

DEPLOY = REPOSITORY / "scripts/deploy"
CONTAINERFILE = (DEPLOY / "Containerfile").read_text()
# What `systemd-analyze security` calls OK ends at 2 of 10.
EXPOSURE_MAX = 2.0
# Swift's own libraries are linked into the container's binary.
OWN_LIBRARIES = re.compile(r"lib(swift|Foundation|_Foundation|dispatch|BlocksRuntime)")
# Part of every Debian system: the C library and what comes with the compiler.
BASE_LIBRARIES = re.compile(r"lib(c|m|dl|pthread|rt|stdc\+\+|gcc_s)\.so|ld-linux")


@pytest.fixture
def unit(tmp_path) -> Path:
    text = (DEPLOY / "tribe@.service").read_text().replace("/usr/local/bin/tribe", str(TRIBE))
    (tmp_path / "tribe@n1.service").write_text(text)
    return tmp_path / "tribe@n1.service"


def test_systemd_understands_the_unit(unit):
    verified = subprocess.run(["systemd-analyze", "verify", unit], capture_output=True, text=True, timeout=60)
    assert verified.returncode == 0 and "tribe@n1" not in verified.stderr, verified.stderr


def test_the_unit_is_hardened(unit):
    judged = subprocess.run(["systemd-analyze", "security", "--offline=true", unit], capture_output=True, text=True,
                            timeout=60)
    exposure = re.search(r"Overall exposure level for \S+: ([\d.]+)", judged.stdout)
    assert exposure and float(exposure[1]) <= EXPOSURE_MAX, judged.stdout[-500:]


def output_of(*command) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout


def packages(stage: str) -> set[str]:
    """What a stage of the Containerfile installs."""
    lists = re.findall(r"apt-get install (.*?)&&", stage.replace("\\\n", " "), re.DOTALL)
    return {word for text in lists for word in text.split() if not word.startswith("-")}


def test_the_container_builds_with_what_the_installer_installs():
    build, _ = CONTAINERFILE.split("FROM docker.io/library/debian")
    installer = (REPOSITORY / "scripts/install").read_text()
    wanted = re.search(r"^build_packages=\((.*?)\)", installer, re.MULTILINE | re.DOTALL)
    assert packages(build) == set(wanted[1].split())


@pytest.mark.release
def test_the_container_has_every_library_that_the_program_loads():
    _, runtime = CONTAINERFILE.split("FROM docker.io/library/debian")
    libraries = re.findall(r"=> (/\S+)", output_of("ldd", TRIBE))
    direct = set(re.findall(r"NEEDED\s+(\S+)", output_of("objdump", "-p", TRIBE)))
    assert direct
    missing = set()
    for library in libraries:
        name = Path(library).name
        if name not in direct or OWN_LIBRARIES.match(name) or BASE_LIBRARIES.match(name):
            continue
        package = output_of("dpkg", "-S", Path(library).resolve()).split(":")[0]
        if package not in packages(runtime):
            missing.add(f"{name} of {package}")
    assert not missing


def test_what_the_container_copies_is_there():
    for source in re.findall(r"^COPY (?!--from)(\S+)", CONTAINERFILE, re.MULTILINE):
        assert any(REPOSITORY.glob(source)), source


def test_the_container_gets_the_notices_of_its_program():
    """test_package.py checks what the script prints."""
    assert "&& scripts/deploy/notices .build/release/tribe > /usr/share/doc/tribe/copyright\n" in CONTAINERFILE
    assert "\nCOPY --from=build /usr/share/doc/tribe /usr/share/doc/tribe\n" in CONTAINERFILE


def test_a_checkout_on_windows_changes_no_line_ends(tmp_path):
    files = {"scripts/deploy/container/entry": b"#!/bin/sh\nexit\n", "Tests/Corpus/resp/ping": b"PING\r\nPING\n"}
    for name, text in (files | {".gitattributes": (REPOSITORY / ".gitattributes").read_bytes()}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(text)
    for words in (["init"], ["add", "."], ["checkout-index", "--all", "--prefix=windows/"]):
        output_of("git", "-C", tmp_path, "-c", "core.autocrlf=true", *words)
    assert {name: (tmp_path / "windows" / name).read_bytes() for name in files} == files


@pytest.mark.parametrize("file, settings", [("compose/compose.yaml", "compose/settings/cluster.json"),
                                            ("kubernetes/tribe.yaml", "kubernetes/cluster.json")])
def test_a_containers_memory_limit_follows_the_rule_of_the_manual(file, settings):
    page = (REPOSITORY / "docs/memory.md").read_text()
    rule = re.search(r"Allow ([\d.]+) times `cache.memory`, plus (\d+) MiB", page)
    limit = int(re.search(r"(?:mem_limit|memory): (\d+)[gG]", (DEPLOY / file).read_text())[1]) * 1024
    share = int(re.search(r'"memory": "(\d+)%"', (DEPLOY / settings).read_text())[1]) / 100
    assert float(rule[1]) * share * limit + int(rule[2]) <= limit


def test_the_container_keeps_its_data_on_its_volume():
    variables = re.findall(r"^ENV (\S+)", CONTAINERFILE, re.MULTILINE)
    shown = output_of("env", *variables, TRIBE, "config", "show", "--config", DEPLOY / "debian/cluster.json", "--node",
                      "n1")
    assert re.search(r'^dataDir\W+var/lib/tribe/n1"?$', shown, re.MULTILINE), shown


@pytest.mark.parametrize("name", ["tribe-backup", "tribe-offsite"])
def test_systemd_understands_the_backup_timer(tmp_path, name):
    for file in (DEPLOY / f"{name}.service", DEPLOY / f"{name}.timer"):
        (tmp_path / file.name).write_text(file.read_text().replace("/usr/lib/tribe", str(DEPLOY)))
    verified = subprocess.run(["systemd-analyze", "verify", *tmp_path.iterdir()], capture_output=True, text=True,
                              timeout=60, check=False)
    assert verified.returncode == 0 and name not in verified.stderr, verified.stderr


def test_the_backup_unit_leaves_the_tries_to_its_script():
    """A start limit would count good backups too, and a time limit would end the script between two tries."""
    unit = (DEPLOY / "tribe-backup.service").read_text()
    assert re.findall(r"^(?:Restart|StartLimit|Timeout).*", unit, re.MULTILINE) == ["TimeoutStartSec=infinity"]


@pytest.mark.parametrize("failures, tries, status", [(0, 1, 0), (1, 2, 0), (4, 5, 0), (5, 5, 3)])
def test_the_backup_script_tries_five_times_and_deletes_old_backups_except_the_newest_three(
        tmp_path, failures, tries, status):
    calls, old = tmp_path / "calls", tmp_path / "backups/old.backup"
    old.parent.mkdir()
    for day, file in enumerate([old, *(old.with_stem(name) for name in "abc")]):
        file.touch()
        os.utime(file, (day * 86_400, day * 86_400))
    for name, text in {
        "backup": (DEPLOY / "backup").read_text().replace("/var/backups/tribe", str(old.parent)),
        "tribe": f'#!/bin/sh\necho try >> {calls}\n[ "$(grep -c try {calls})" -gt {failures} ] || exit 3\n',
        "sleep": f'#!/bin/sh\necho "pause $1" >> {calls}\n',
    }.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    ran = subprocess.run([tmp_path / "backup"], env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, capture_output=True,
                         text=True, timeout=60, check=False)
    assert ran.returncode == status, ran.stderr
    assert calls.read_text().splitlines() == ["try"] + ["pause 900", "try"] * (tries - 1)
    assert sorted(file.stem for file in old.parent.iterdir()) == ["a", "b", "c"]
