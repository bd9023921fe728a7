"""scripts/test hides passing cases, and never a failure."""
from pathlib import Path

from suite_report import SLOW_REASON, UNIT_PROGRESS, condense, omissions, total


def write(report, *cases):
    body = "".join(f'<testcase classname="Suite" name="case">{case}</testcase>' for case in cases)
    report.write_text(f"<testsuites><testsuite>{body}</testsuite></testsuites>")
    return report


def test_failures_and_crashes_stand_out_from_the_progress():
    trouble = ["✘ Test b() recorded an issue\n", "↳ seed 7\n", "Fatal error: Index out of range\n"]
    lines = ["◇ Test a() started.\n", "\x1b[92m✔\x1b[0m Test a() passed.\n"] * 40 + trouble
    assert "".join(condense(lines, UNIT_PROGRESS)) == "..\n" + "".join(trouble)


def test_arguments_with_line_breaks_are_hidden_but_not_a_crash_behind_them():
    start = '◇ Test case passing 1 argument text → "a\n'
    lines = [start, 'b" to a(text:) started.\n', start, "Fatal error\n"]
    assert "".join(condense(lines, UNIT_PROGRESS)) == "Fatal error\n"


def test_the_total_sums_up_all_suites(tmp_path):
    write(tmp_path / "unit.xml", "", "", "<skipped/>")
    write(tmp_path / "integration.xml", "", "<failure/>", "<error/>")
    assert total(tmp_path, ["integration"]) == "3 passed, 2 failed, 1 skipped"


def test_a_suite_that_names_no_failed_test_still_counts_as_failed(tmp_path):
    (tmp_path / "unit.xml").write_text("<testsuites>")
    write(tmp_path / "integration.xml", "")
    assert total(tmp_path, ["unit", "integration", "chaos"]) == "1 passed, 3 failed, 0 skipped"


def test_an_optimised_build_may_skip_no_slow_test(tmp_path):
    assert f'"{SLOW_REASON}"' in (Path(__file__).parents[1] / "Unit/TestSupport/SlowTests.swift").read_text()
    assert not omissions(write(tmp_path / "unit.xml", "", "<skipped/>"))
    assert omissions(write(tmp_path / "unit.xml", "", f"<skipped>{SLOW_REASON}</skipped>"))
    assert omissions(tmp_path / "missing.xml")
