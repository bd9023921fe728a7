"""The floors and tables of `scripts/bench rented`, with made-up times."""
import re
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).parents[2] / "scripts/lib/bench"))
import bench
from bench_rented import PLAIN, SYNCING, describe
from rented_rows import Floor, Place
from rented_servers import logs_on_failure
from servers import REPOSITORY, Server


def tables_of(text: str) -> list[list[str]]:
    return [[line for line in table.splitlines() if "---" not in line] for table in text.split("\n\n")[1:]]


@pytest.mark.parametrize(("place", "counts"), [(Place.ALONE, (3, 0)), (Place.PRIMARY, (3, 4)), (Place.OTHER, (3, 8))])
def test_only_writes_sync_and_another_node_doubles_the_round_trips(place: Place, counts: tuple[int, int]) -> None:
    assert Floor(writes=3, confirmations=1).count(place) == counts


def test_a_table_has_only_the_sides_and_rows_that_were_measured() -> None:
    times = {("get", Place.ALONE, "tribe"): [number / 1000 for number in range(1, 200)],
             ("get", Place.ALONE, PLAIN): [0.0002], ("job", Place.ALONE, "tribe"): [0.008]}
    assert tables_of(describe(times, 2.1, 0.7)) == [[
        "| one node | tribe | floor | plain Redis |",
        "| GET | 100.00 (198.0) | 0.0 (0 + 0) | 0.20 (0.2) |",
        "| a job, from enqueue to completion | 8.00 (8.0) | 4.2 (2 + 0) |  |"]]


def test_each_place_of_a_cluster_has_its_own_floor() -> None:
    times = {("set", Place.PRIMARY, "tribe"): [0.005], ("set", Place.OTHER, "tribe"): [0.006],
             ("set", Place.PRIMARY, SYNCING): [0.012]}
    [[_, row]] = tables_of(describe(times, 2.1, 0.7))
    assert row == "| SET | 5.00 (5.0) | 2.8 (1 + 1) | 6.00 (6.0) | 3.5 (1 + 2) | 12.00 (12.0) |"


def test_its_tables_are_the_first_of_the_page() -> None:
    assert re.findall(r"<!-- begin (\S+) -->", (REPOSITORY / "docs" / bench.page("rented")).read_text())[0] == "rented"


def test_a_failure_prints_the_servers_logs(capsys: pytest.CaptureFixture[str]) -> None:
    class Talker(Server):
        def command(self) -> list[str]:
            return ["sh", "-c", "echo last words; exec tail -f /dev/null"]

        def is_ready(self) -> bool:
            return "last words" in self.output()

    with Talker() as server, pytest.raises(ConnectionResetError), logs_on_failure("tribe", [server]):
        raise ConnectionResetError
    assert capsys.readouterr().err == "--- tribe: server, still running\nlast words\n"
