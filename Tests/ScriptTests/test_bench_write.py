"""`scripts/bench NAME --write` on copies of the real pages, with made-up figures in place of servers."""
import re
import shutil
import sys
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import pytest
import report

sys.path.append(str(Path(__file__).parents[2] / "scripts/lib/bench"))
import bench
import bench_costs
import bench_groups
import bench_tails

PAGES = ["benchmarks.md", "internals/measurements.md"]
SECTION = re.compile(r"<!-- begin (\S+) -->\n(.*?)<!-- end \1 -->", re.DOTALL)
TABLE = report.table(["", "tribe"], [["a row", "1"]])


@pytest.fixture(autouse=True)
def docs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "docs/internals").mkdir(parents=True)
    for page in PAGES:
        shutil.copy(report.REPOSITORY / "docs" / page, tmp_path / "docs" / page)
    monkeypatch.setattr(report, "REPOSITORY", tmp_path)
    monkeypatch.setattr(report, "revision", lambda: "abc1234")
    return tmp_path / "docs"


@pytest.fixture(autouse=True)
def no_servers(monkeypatch: pytest.MonkeyPatch) -> None:
    load = SimpleNamespace(rate=1000, median_ms=1, p99_ms=2, p999_ms=3)
    monkeypatch.setattr(bench_tails, "run", lambda *_, **__: load)
    monkeypatch.setattr(bench_tails, "queue", lambda *_: nullcontext([]))
    monkeypatch.setattr(bench_tails, "make_redis", lambda: nullcontext(SimpleNamespace(port=0)))
    monkeypatch.setattr(bench_tails, "recorded_enqueue", lambda _: b"")
    monkeypatch.setattr("rabbitmq_cluster.quorum_queue", lambda _: nullcontext(SimpleNamespace(servers=[])))


def run(*words: str) -> dict[str, str]:
    """Runs the script, and returns the sections that it has changed."""
    def read_sections() -> dict[str, str]:
        return dict(SECTION.findall("".join((report.REPOSITORY / "docs" / page).read_text() for page in PAGES)))

    before = read_sections()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "argv", ["bench", *words])
        bench.main()
    return {name: text for name, text in read_sections().items() if text != before.get(name)}


def test_a_result_replaces_only_its_own_section_and_names_its_commit(
        docs: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bench.BENCHES["cluster"], "measure", lambda _: (TABLE, [report.Target("a goal", 1, 1)]))
    prose = SECTION.sub("", (docs / PAGES[0]).read_text())

    changed = run("cluster", "--write")

    assert list(changed) == ["cluster"]
    assert changed["cluster"].endswith(
        f", `scripts/bench cluster`, on {report.machine()}, commit `abc1234`.\n\n||tribe|\n|-|-:|\n|a row|1|\n")
    assert SECTION.sub("", (docs / PAGES[0]).read_text()) == prose


def test_the_pauses_of_durable_databases_go_to_the_other_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    pauses = report.table([bench_groups.PAUSE_HEADING, "seconds"], [["a kill", "1"]])
    monkeypatch.setattr(bench_groups, "measure", lambda _: (f"{TABLE}\n\n{pauses}", []))
    changed = run("groups", "--write")
    assert {name: text.splitlines()[-1] for name, text in changed.items()} == {
        "groups": "|a row|1|", "group-pauses": "|a kill|1|"}


def test_slow_enqueues_need_no_earlier_program() -> None:
    rows = run("tails", "--write")["tails"].splitlines()[4:]
    assert len(rows) == 12 and {row.split("|")[3] for row in rows} == {"tribe", "RQ", "RabbitMQ"}


def test_costs_fill_three_sections_and_show_the_worst_everyday_commands(monkeypatch: pytest.MonkeyPatch) -> None:
    def compare(row, *_):
        redis = bench_costs.Cost(1, 1, 1, 1)
        return {"tribe": redis._replace(cpu_microseconds=7 if "HLEN" in row.name else 1), "redis": redis}

    monkeypatch.setattr(bench_costs, "start_sides", lambda *_: nullcontext({}))
    monkeypatch.setattr(bench_costs, "compare", compare)
    changed = run("costs", "--write")

    assert set(changed) == {"costs", "durable-costs", "everyday-costs"}
    assert "|three nodes: RPOPLPUSH" in changed["costs"] and "|an enqueue" in changed["durable-costs"]
    assert changed["everyday-costs"].count("|1.00||\n|`HLEN big:hash`|7.00|1.00|\n") == 2


def test_a_chosen_row_brings_the_rows_that_write_its_keys() -> None:
    assert [row.name for row in bench_costs.choose(["ZRANGE of ten"])] == ["ZADD", "ZRANGE of ten"]


def test_a_comparison_is_printed_and_never_written(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("tails", "--previous", "old/tribe") == {}
    assert "vs previous" in capsys.readouterr().out
    with pytest.raises(SystemExit):
        run("tails", "--previous", "old/tribe", "--write")
    assert "not both" in capsys.readouterr().err


def test_a_new_section_is_appended_once(docs: Path) -> None:
    before = (docs / PAGES[1]).read_text()
    for text in ("first", "second"):
        report.write_section(PAGES[1], "new", text)
    assert (docs / PAGES[1]).read_text() == before + "\n<!-- begin new -->\nsecond\n<!-- end new -->\n"


@pytest.mark.parametrize("page", ["<!-- begin a -->\nProse\n", "Prose\n<!-- end a -->\n"])
def test_a_page_with_half_a_pair_of_markers_is_left_alone(docs: Path, page: str) -> None:
    (docs / "page.md").write_text(page)
    with pytest.raises(RuntimeError, match="needs the marker"):
        report.write_section("page.md", "a", "text")
    assert (docs / "page.md").read_text() == page
