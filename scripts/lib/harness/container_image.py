"""Builds the container image without a registry. Needs root and buildah.

The last stage of the Containerfile runs as it is written, with Debian's packages. Two things are stand-ins: its base
comes from mmdebstrap, and the program under test takes the place of the stage that compiles it.
"""
import json
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from debian_base import debian_base
from servers import REPOSITORY, TRIBE

DEPLOY = REPOSITORY / "scripts/deploy"
LAST_STAGE = "FROM docker.io/library/debian:bookworm-slim\n"
STAND_IN_STAGES = """
FROM scratch AS build
COPY built /
FROM scratch
ADD base.tar /
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
"""
COMMAND_SECONDS = 600


@dataclass(frozen=True)
class Image:
    """The image's files, and what it tells an engine about running them."""

    root: Path
    user: str
    working_directory: str
    environment: list[str]
    entry_point: list[str]
    arguments: list[str]
    health_check: list[str]


def output_of(*words: str | Path, environment: dict[str, str] | None = None) -> str:
    """Runs a command. If it fails, the error has all that it printed."""
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, env=environment,
                          timeout=COMMAND_SECONDS, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, words))} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


@contextmanager
def built_image(folder: Path, bases: Path) -> Iterator[Image]:
    """The image's files last as long as the block. `bases` is the folder for `debian_base`."""
    base = debian_base("bookworm", bases)
    # The build copies and syncs a whole Debian several times, which takes minutes on a busy disk.
    memory = folder / "image"
    memory.mkdir()
    output_of("mount", "-t", "tmpfs", "image", memory)
    try:
        yield build_image(memory, base)
    finally:
        output_of("umount", "--lazy", memory)


def build_image(folder: Path, base: Path) -> Image:
    work = folder / "build"
    write_context(work / "context", base)

    def buildah(*words: str | Path) -> str:
        # Neither vfs nor chroot needs anything of the kernel that a test inside a container may lack.
        return output_of("buildah", "--root", work / "store", "--runroot", work / "run", "--storage-driver", "vfs",
                         *words).strip()

    # Only Docker's format keeps HEALTHCHECK.
    buildah("build", "--pull=never", "--isolation", "chroot", "--format", "docker", "--tag", "tribe", work / "context")
    config = json.loads(buildah("inspect", "--type", "image", "tribe"))["Docker"]["config"]
    root = Path(buildah("mount", buildah("from", "--pull=never", "tribe"))).rename(folder / "root")
    shutil.rmtree(work)
    return Image(root, config["User"], config["WorkingDir"], config["Env"], config["Entrypoint"], config["Cmd"],
                 config["Healthcheck"]["Test"][1:])


def write_context(context: Path, base: Path) -> None:
    _, found, last_stage = (DEPLOY / "Containerfile").read_text().partition(LAST_STAGE)
    if not found:
        raise RuntimeError(f"the Containerfile has no line {LAST_STAGE!r}")

    shutil.copytree(DEPLOY, context / "scripts/deploy")
    # As in a checkout that was made with umask 027.
    output_of("chmod", "-R", "g-w,o=", context / "scripts")
    (context / "Containerfile").write_text(STAND_IN_STAGES + last_stage)
    shutil.copy(base, context / "base.tar")
    output_of("install", "-D", "--strip", TRIBE, context / "built/usr/local/bin/tribe")
    output_of(DEPLOY / "manual", context / "built/usr/share/doc/tribe")
