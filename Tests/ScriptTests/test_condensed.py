"""The form in which docs/benchmarks.md keeps a report."""
import report
from condensed import condensed

REPORT = "\n\n".join([
    "2031-02-28, `scripts/bench http`, on 2 cores of A, Linux 7.3, commit `abc1234`.",
    report.table(["", "requests/s", "range", "cores busy", "p99 ms"], [["GET", "1,000", "900 to 1,100", "0.9", "3"]]),
    report.verdicts([report.Target("GET", 0.85, 0.95), report.Target("PUT", 1.0, 1), report.Target("keys", 3000, 4)])])


def test_figures_stay_and_targets_go():
    assert condensed(REPORT).splitlines() == [
        "2031-02-28, `scripts/bench http`, on 2 cores of A, Linux 7.3, commit `abc1234`.", "",
        "||requests/s|range|p99 ms|", "|-|-:|-:|-:|", "|GET|1,000|±10%|3|", "",
        "|result|measured|", "|-|-:|", "|GET|0.85|", "|PUT|1.00|", "|keys|3,000|"]


def test_the_printed_report_names_a_missed_target():
    assert "| GET | 0.85 | ≥ 0.95 | **missed** |" in REPORT
