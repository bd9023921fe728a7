"""scripts/resolve, in a checkout of its own, with stand-ins for SwiftPM, GitHub and apt."""
import json
import os
import re
import shutil
import signal
import subprocess
import tarfile
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
VERSIONS = {"swift-argument-parser": "1.4.0", "swift-collections": "1.1.3", "swift-log": "1.5.4"}
STAND_INS = {
    "swift": """echo "swift $*" >> "$WORLD/notes"
        mirrors=.swiftpm/configuration/mirrors.json
        case "$*" in
        *get-mirror*) grep -qsF "$5" "$mirrors" "$WORLD/own-mirrors" ;;
        *set-mirror*) mkdir -p "${mirrors%/*}"; grep -qsF "$5 $7" "$mirrors" || echo "$5 $7" >> "$mirrors" ;;
        "package resolve") touch Package.resolved ;;
        esac""",
    "git": f"""[ "$1" = ls-remote ] || exec {shutil.which("git")} "$@"
        echo "git $*" >> "$WORLD/notes"
        [ "$GITHUB" = answers ] || {{ echo "fatal: Could not resolve host" >&2; exit 128; }}""",
    "apt-get": """echo "apt-get $*" >> "$WORLD/notes"
        case "$DEBIAN $*" in
        unknown*) ;;
        *indextargets*)
            . /etc/os-release
            echo "$VERSION_CODENAME-security http://mirror.invalid/security/"
            echo "$VERSION_CODENAME http://mirror.invalid/debian/" ;;
        silent*) exit 100 ;;
        *update) cp sources.list "$WORLD/sources.list" ;;
        interrupted*) head -c 100 "$WORLD/debian/"*.tar.gz > swiftlang_6.2.3.orig.tar.gz; kill -"$SIGNAL" 0 ;;
        *) cp "$WORLD/debian/"* . ;;
        esac""",
}


class World:
    """A checkout, the user's cache, and Debian's source package."""

    def __init__(self, folder):
        self.folder = folder
        self.checkout = folder / "checkout"
        self.copies = folder / "cache/tribe/swift-packages"
        (self.checkout / "scripts").mkdir(parents=True)
        shutil.copy(ROOT / "scripts/resolve", self.checkout / "scripts")
        shutil.copy(ROOT / "Package.swift", self.checkout)
        for name, text in STAND_INS.items():
            self.write(f"bin/{name}", f"#!/bin/bash\n{text}\n").chmod(0o755)
        self.make_source_package()

    def write(self, name, text):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def make_source_package(self):
        branches = {"main": dict.fromkeys(VERSIONS, "9.9.9"), "release/6.2": VERSIONS}
        schemes = {"branch-schemes": {name: {"repos": repos} for name, repos in branches.items()}}
        self.write("source/swift/utils/update_checkout/update-checkout-config.json", json.dumps(schemes, indent=4))
        for name in VERSIONS:
            self.write(f"source/{name}/Package.swift", f"// {name}\n")
        self.write("debian/swiftlang_6.2.3-1.dsc", "Source: swiftlang\nVersion: 6.2.3-1\n")
        with tarfile.open(self.folder / "debian/swiftlang_6.2.3.orig.tar.gz", "w:gz") as archive:
            archive.add(self.folder / "source", "swiftlang-6.2.3")

    def resolve(self, github="silent", debian="answers", **more):
        """Runs the script. `notes` then lists what this run asked of the stand-ins."""
        notes = self.write("notes", "")
        variables = {
            "PATH": f"{self.folder}/bin:{os.environ['PATH']}", "WORLD": str(self.folder),
            "XDG_CACHE_HOME": str(self.folder / "cache"), "GITHUB": github, "DEBIAN": debian, **more}
        result = subprocess.run(
            [self.checkout / "scripts/resolve"], env=os.environ | variables, capture_output=True, text=True,
            start_new_session=True, timeout=60, check=False)
        self.notes = notes.read_text()
        return result

    @property
    def is_resolved(self):
        return (self.checkout / "Package.resolved").exists()

    @property
    def mirrors(self):
        path = self.checkout / ".swiftpm/configuration/mirrors.json"
        return [line.split()[1] for line in path.read_text().splitlines()] if path.exists() else []

    def commits(self):
        return [
            subprocess.check_output(["git", "-C", self.copies / name, "rev-parse", f"refs/tags/{version}"])
            for name, version in VERSIONS.items()]


@pytest.fixture
def world(tmp_path):
    return World(tmp_path)


def test_github_is_preferred(world):
    assert world.resolve(github="answers").returncode == 0
    assert world.is_resolved and not world.mirrors and "apt-get" not in world.notes


def test_the_mirrors_of_the_user_are_kept(world):
    world.write("own-mirrors", "https://github.com/apple/swift-argument-parser file:///srv/swift-argument-parser\n")
    assert world.resolve().returncode == 0
    assert world.is_resolved and not world.mirrors
    assert "apt-get" not in world.notes and "ls-remote" not in world.notes


def test_debian_stands_in_for_github_without_a_change_to_the_sources_of_apt(world):
    assert world.resolve().returncode == 0
    assert world.is_resolved and world.mirrors == [f"file://{world.copies / name}" for name in VERSIONS]
    assert len(set(world.commits())) == len(VERSIONS)
    assert list(world.copies.parent.iterdir()) == [world.copies]

    assert (world.folder / "sources.list").read_text().endswith("] http://mirror.invalid/debian/ sid main\n")
    downloads = [line for line in world.notes.splitlines() if line.startswith("apt-get -qq")]
    assert len(downloads) == 2 and all(f"Dir::State::Lists={world.copies}." in line for line in downloads)


def test_a_resolved_checkout_asks_nobody(world):
    world.resolve()
    assert world.resolve().returncode == 0 and world.notes == ""


def test_another_checkout_downloads_nothing(world):
    world.resolve()
    shutil.rmtree(world.checkout / ".swiftpm")
    (world.checkout / "Package.resolved").unlink()
    assert world.resolve().returncode == 0
    assert world.is_resolved and len(world.mirrors) == len(VERSIONS) and "apt-get" not in world.notes


@pytest.mark.parametrize(("debian", "reason"), [
    ("silent", "neither GitHub nor http://mirror.invalid/debian/ has the Swift packages for this machine"),
    ("unknown", "GitHub cannot be reached, and apt knows no Debian mirror")])
def test_without_any_source_there_is_one_error(world, debian, reason):
    result = world.resolve(debian=debian)
    assert result.returncode == 1 and re.findall("scripts/resolve: (.*)", result.stderr) == [reason]
    assert result.stderr.endswith(f"{reason}\n")
    assert not world.is_resolved and not world.mirrors and not list(world.copies.parent.iterdir())


@pytest.mark.parametrize("ending", [signal.SIGTERM, signal.SIGKILL])
def test_an_interrupted_download_is_repeated(world, ending):
    assert world.resolve(debian="interrupted", SIGNAL=str(ending.value)).returncode == -ending
    assert not world.is_resolved and not world.mirrors and not world.copies.exists()

    assert world.resolve().returncode == 0
    assert world.is_resolved and len(world.commits()) == len(VERSIONS)
    assert list(world.copies.parent.iterdir()) == [world.copies]


@pytest.mark.parametrize("github", ["silent", "answers"])
def test_a_cleared_cache_is_filled_again_with_the_same_commits(world, github):
    world.resolve()
    before = world.commits()
    shutil.rmtree(world.folder / "cache")

    assert world.resolve(github=github, GIT_AUTHOR_DATE="@1 +0000", GIT_COMMITTER_NAME="Other").returncode == 0
    assert world.commits() == before and "swift package resolve" in world.notes
