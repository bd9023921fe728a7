"""A Debian that has apt and nothing else, for the tests of the packages and of the container image. Needs root."""
import fcntl
import subprocess
from pathlib import Path


def debian_base(release: str, folder: Path) -> Path:
    """Its tar archive in `folder`. Making one is slow, so processes that name the same folder share it."""
    archive = folder / f"debian-{release}.tar"
    with archive.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not archive.exists():
            unfinished = archive.with_suffix(".new.tar")
            subprocess.run(["mmdebstrap", "--quiet", "--mode=root", "--variant=apt", "--skip=cleanup/apt/lists",
                            release, unfinished], check=True)
            unfinished.rename(archive)
    return archive
