"""A node's data directory: its disk, its size and what its databases hold."""
import sqlite3
import subprocess
from contextlib import closing, contextmanager, suppress
from pathlib import Path

from job_clusters import data
from privileges import require_root

MIB = 1 << 20


@contextmanager
def small_disk(node, size: str):
    """Gives the node a tmpfs as its data directory, and yields the path by which this process sees it."""
    require_root("a mount namespace")
    data(node).mkdir()
    mount = f'mount -t tmpfs -o size={size},mode=700 tmpfs "$0" && echo && exec cat'
    command = ["unshare", "--mount", "sh", "-c", mount, data(node)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline() == b"\n"
        node.prefix = ("nsenter", f"--target={holder.pid}", "--mount")
        yield Path(f"/proc/{holder.pid}/root{data(node)}")


def size(folder: Path, pattern: str = "jobs-*") -> int:
    total = 0
    for file in folder.glob(pattern):
        with suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def stored(node, query: str):
    """From a stopped node's database, which is left as it is."""
    with closing(sqlite3.connect(f"file:{data(node)}/jobs-00.sqlite?mode=ro", uri=True)) as database:
        return database.execute(query).fetchone()[0]
