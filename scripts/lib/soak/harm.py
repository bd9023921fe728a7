"""Harms one file of a stopped node, and says whether Tribe has any means to notice."""
import random
import re
import sqlite3
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

WAYS = ("bit", "sector", "cut", "deletion")
SECTOR = 512
BLOCK = 4_096
WAL_HEADER = 32
WAL_FRAME = 24 + BLOCK
# Job files hold most of the data, so each of their kinds is drawn this much more often than another.
JOB_FILE_WEIGHT = 4
PAGES = "SQLite's pages"
FILE_HEADER = 100


@dataclass(frozen=True)
class Harm:
    file: Path
    way: str
    start: int
    # Why a loss may go unnoticed; docs/job-store.md lists these cases.
    blind_spot: str | None


def kind_of(file: Path) -> str:
    return re.sub(r"\d+", "NN", file.name)


def harm_one_file(folder: Path, rng: random.Random, is_alone: bool) -> Harm:
    files = sorted(folder.iterdir())
    kinds = sorted({kind_of(file) for file in files})
    (kind,) = rng.choices(kinds, [JOB_FILE_WEIGHT if kind.startswith("jobs-") else 1 for kind in kinds])
    return harm_file(rng.choice([file for file in files if kind_of(file) == kind]), rng, is_alone)


def harm_file(file: Path, rng: random.Random, is_alone: bool) -> Harm:
    content = file.read_bytes()
    # Most of a ring is unused, and most of each batch is padding.
    used = [match.span() for match in re.finditer(rb"[^\0]+", content)]
    way = rng.choice(WAYS) if used else "deletion"
    start = rng.randrange(*rng.choice(used)) if used else 0
    end = start + 1

    if way == "bit":
        file.write_bytes(content[:start] + bytes([content[start] ^ 1 << rng.randrange(8)]) + content[end:])
    elif way == "sector":
        start -= start % SECTOR
        end = min(start + SECTOR, len(content))
        file.write_bytes(content[:start] + bytes(end - start) + content[end:])
    elif way == "cut":
        file.write_bytes(content[:start])
    else:
        file.unlink()
    return Harm(file, way, start, blind_spot(kind_of(file), way, content, end, is_alone))


def flip_in_used_page(folder: Path, rng: random.Random) -> Harm:
    """Draws a table or index first, so that the small ones are hit as often as the log."""
    file = rng.choice(sorted(folder.glob("jobs-*.sqlite")))
    pages = used_pages(file)
    table = rng.choice(sorted(pages))
    content = bytearray(file.read_bytes())
    start = rng.choice(used_offsets(content, rng.choice(pages[table])))
    bit = rng.randrange(8)

    content[start] ^= 1 << bit
    file.write_bytes(content)
    return Harm(file, f"bit {bit} in {table}", start, PAGES)


def used_pages(file: Path) -> dict[str, list[int]]:
    """The numbers of the pages that have cells, by table or index. `immutable` leaves the -wal file alone."""
    pages: dict[str, list[int]] = {}
    with closing(sqlite3.connect(f"{file.as_uri()}?immutable=1", uri=True)) as database:
        for name, number in database.execute("SELECT name, pageno FROM dbstat WHERE ncell > 0"):
            pages.setdefault(name, []).append(number)
    return pages


def used_offsets(content: bytearray, page: int) -> list[int]:
    """A page without the gap between its pointers and its cells (sqlite.org/fileformat.html, section 1.6)."""
    start = (page - 1) * BLOCK
    header = start or FILE_HEADER
    is_leaf = content[header] & 8
    cell_count = int.from_bytes(content[header + 3:header + 5])
    pointers_end = header + (8 if is_leaf else 12) + 2 * cell_count
    cells_start = start + int.from_bytes(content[header + 5:header + 7])
    return [*range(start, pointers_end), *range(cells_start, start + BLOCK)]


def blind_spot(kind: str, way: str, content: bytes, end: int, is_alone: bool) -> str | None:
    is_shortened = way in ("cut", "deletion")
    if kind == "jobs-NN.sqlite" and way != "deletion":
        return PAGES
    if is_alone and kind == "jobs-NN.sqlite-wal":
        if is_shortened:
            return "a cut or deleted -wal"
        if end > start_of_last_two_commits(content):
            return "the last two commits"
    if is_alone and kind == "jobs-NN.sqlite-redo" and not is_shortened and end > start_of_last_batch(content):
        return "a ring's last batch"
    return None


def start_of_last_two_commits(log: bytes) -> int:
    ends = [at + WAL_FRAME for at in range(WAL_HEADER, len(log) - WAL_FRAME + 1, WAL_FRAME)
            if any(log[at + 4:at + 8]) and log[at + 8:at + 16] == log[16:24]]
    return ends[-3] if len(ends) >= 3 else 0


def start_of_last_batch(ring: bytes) -> int:
    """A trial writes too little for the ring to wrap around. Each batch begins with the header's generation."""
    return max((at for at in range(BLOCK, len(ring), BLOCK) if ring[at:at + 8] == ring[:8]), default=len(ring))
