"""The lines that long tests write into docs/internals/results.md."""
from pathlib import Path

import pytest
import report

PAGE = "docs/internals/results.md"


def test_a_result_replaces_only_its_own_line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    before = (report.REPOSITORY / PAGE).read_text()
    page = tmp_path / PAGE
    page.parent.mkdir(parents=True)
    page.write_text(before)
    monkeypatch.setattr(report, "REPOSITORY", tmp_path)
    monkeypatch.setattr(report, "version", lambda: "1.2.3")
    monkeypatch.setattr(report, "revision", lambda: "abc1234")

    # scripts/soak has a test of the same name.
    report.write_result("scripts/chaos structures", False, "7 faults.\n\nDetails")

    pairs = zip(before.splitlines(), page.read_text().splitlines(), strict=True)
    assert [new for old, new in pairs if new != old] == [
        "| `scripts/chaos structures` | **failed** on 1.2.3 at `abc1234`. 7 faults. |"]
