"""Every test belongs to an area of `scripts/test NAME`, and every area names tests that exist."""
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
AREAS = [line.split("|") for line in (TESTS / "areas").read_text().splitlines() if not line.startswith("#")]


def test_the_areas_have_all_unit_test_targets():
    targets = {folder.name for folder in TESTS.glob("*/*Tests") if folder.is_dir()}
    # Its folder is Tests/Fuzz, which is also a program.
    targets.add("FuzzTests")
    assert {target for _, listed, _ in AREAS for target in listed.split()} == targets


def test_the_areas_have_all_integration_tests():
    matches = {pattern: set(TESTS.glob(f"Integration/test_{pattern}.py"))
               for _, _, patterns in AREAS for pattern in patterns.split()}
    assert [pattern for pattern, files in matches.items() if not files] == []
    assert set().union(*matches.values()) == set(TESTS.glob("Integration/test_*.py"))


def test_the_list_of_ci_names_files_that_exist():
    names = [line for line in (TESTS / "ci").read_text().splitlines() if not line.startswith("#")]
    assert names and [name for name in names if not (TESTS / "Integration" / name).is_file()] == []


def test_the_everyday_list_names_tests_that_exist_and_would_run():
    for line in (TESTS / "everyday").read_text().splitlines():
        if not line or line.startswith("#"):
            continue
        if line.endswith("Tests"):
            assert any(TESTS.glob(f"*/{line}/**/*.swift")), line
            continue
        file, _, name = line.partition("::")
        blocks = (TESTS / "Integration" / file).read_text().split("\n\n\n")
        listed = [block for block in blocks if not name or f"def {name}(" in block]
        assert listed, line
        assert not [block for block in [blocks[0], *listed] if "mark.timed" in block or "mark.full" in block], line
