"""Which bits `scripts/soak damage` flips, and which losses it accepts."""
import random
import sqlite3
from collections import Counter
from contextlib import closing
from pathlib import Path

import pytest
from damage_trial import is_excused, unnamed_losses
from harm import BLOCK, PAGES, flip_in_used_page


@pytest.mark.parametrize("kind, message, is_named", [
    ("jobs", "9 jobs salvaged, 2 lost", True),
    ("jobs", "9 jobs salvaged, 1 lost", False),
    ("steps", "9 jobs salvaged, 2 lost", False),
    ("durable keys", "database 8 is lost", True),
    ("durable keys", "the last changes before the damage could not be read", False),
    ("schedules", "the table schedules was read only in part", True),
    ("rules", "the table schedules was read only in part", False),
])
def test_a_message_accounts_only_for_the_losses_that_it_names(kind: str, message: str, is_named: bool) -> None:
    assert unnamed_losses(Counter({kind: 2}), message) == ({} if is_named else {kind: 2})


@pytest.mark.parametrize("kind", ["payloads", "steps", "durable keys"])
def test_a_damaged_page_does_not_excuse_the_loss_of_checksummed_data(kind: str) -> None:
    assert is_excused(Counter(rules=1), PAGES)
    assert not is_excused(Counter({"rules": 1, kind: 1}), PAGES)


def test_a_flip_misses_empty_tables_and_free_space(tmp_path: Path) -> None:
    file = tmp_path / "jobs-00.sqlite"
    with closing(sqlite3.connect(file)) as database:
        database.executescript("CREATE TABLE used (a); CREATE TABLE empty (a); INSERT INTO used VALUES ('text');")
    sound = file.read_bytes()

    for seed in range(50):
        file.write_bytes(sound)
        harm = flip_in_used_page(tmp_path, random.Random(seed))
        assert (int.from_bytes(sound) ^ int.from_bytes(file.read_bytes())).bit_count() == 1
        assert harm.start < 2 * BLOCK and not 200 < harm.start % BLOCK < BLOCK - 200
