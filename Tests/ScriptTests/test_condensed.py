"""The form in which docs/benchmarks.md keeps a report."""
import report
from condensed import MIXED, condensed

REPORT = "\n\n".join([
    "2031-02-28, `scripts/bench http`, on 2 cores of A, Linux 7.3. Revision `abc1234`.",
    report.table(["", "requests/s", "range", "cores busy", "p99 ms"], [["GET", "1,000", "900 to 1,100", "0.9", "3"]]),
    report.verdicts([report.Target("GET", 0.85, 0.95), report.Target("PUT", 1.0, 1), report.Target("keys", 3000, 4)])])


def test_figures_stay_and_targets_go():
    assert condensed(REPORT, "# Benchmarks\n\nFrom 2 cores of A,\nLinux 7.3.\n\n## HTTP\n", "1.2.3").splitlines() == [
        "2031-02-28, `scripts/bench http`, Tribe 1.2.3.", "",
        "||requests/s|range|p99 ms|", "|-|-:|-:|-:|", "|GET|1,000|±10%|3|", "",
        "|result|measured|", "|-|-:|", "|GET|0.85|", "|PUT|1.00|", "|keys|3,000|"]


def test_the_printed_report_names_a_missed_target():
    assert "| GET | 0.85 | ≥ 0.95 | **missed** |" in REPORT


def test_another_machine_is_named():
    page = "# Benchmarks\n\nFrom 4 cores of B.\n\n## HTTP\n\non 2 cores of A, Linux 7.3"
    assert condensed(REPORT, page, "1.2.3").splitlines()[0] == (
        "2031-02-28, `scripts/bench http`, on 2 cores of A, Linux 7.3, Tribe 1.2.3.")


def test_machine_and_version_stand_once_only_while_all_sections_agree(tmp_path, monkeypatch):
    page = tmp_path / "docs/page.md"
    page.parent.mkdir()
    page.write_text(MIXED + "".join(f"\n## {name}\n<!-- begin {name} -->\n<!-- end {name} -->" for name in "ab"))
    monkeypatch.setattr(report, "REPOSITORY", tmp_path)

    def mentions_after(name: str, version: str) -> list[int]:
        monkeypatch.setattr(report, "version", lambda: version)
        report.write_section("page.md", name, REPORT)
        return [page.read_text().count(text) for text in ("2 cores of A", "Tribe 1.0", "Tribe 2.0", MIXED)]

    assert mentions_after("a", "1.0") == mentions_after("b", "1.0") == [1, 1, 0, 0]
    assert mentions_after("a", "2.0") == [2, 1, 1, 1]
    assert mentions_after("b", "2.0") == [1, 0, 1, 0]
