"""Each rule can fail: for every rule a file that breaks it, and its neighbour that does not."""
import pytest

import rules
import swift_source
from rules import File


def swift(text: str, path: str = "Sources/Reactor/Some.swift") -> list[File]:
    return [File(path, text)]


def function(line_count: int) -> str:
    """A function of so many lines in a type that is longer than any function may be."""
    body = "        work()\n" * (line_count - 2)
    return "struct Long {\n" + "    let value = 1\n" * 80 + "    static func run() {\n" + body + "    }\n}\n"


MODULE_MAP = File("Sources/C/CLibuv/module.modulemap", "module CLibuv {}")
MANIFEST = File("Package.swift", 'module("Services/Shared", "Host", [])')
VERSION = File(rules.VERSION_FILE, 'let text = "0.11.0"')
REASONED = f"final class Box: {rules.UNCHECKED} {{\n    // Used on its loop only.\n}}\n"
UNREASONED = f"final class Box: {rules.UNCHECKED} {{\n    var value = 1\n}}\n"
NAP = "try await Task.sl" + "eep(for: .milliseconds(1))"
POLLING = f"func waitUntil(_ what: String) async {{\n    {NAP}\n}}\n"
RULE = "ru" + "le"
JOB_RULES = File(
    "docs/internals/cluster.md",
    "## Jobs\n- **Lost leases.** A\n  - **Nested.** B\n### More\n- **Push** is\n## Idle nodes\n- **Timers.** C\n")

BREAKS = [
    (rules.cited_rules_exist, [JOB_RULES, *swift(f"// (job {RULE}: found leases)")]),
    (rules.cited_rules_exist, [JOB_RULES, *swift(f"// (cache {RULE}: lost leases)")]),
    (rules.cited_rules_exist, [JOB_RULES, *swift(f"/// (job\n    /// {RULE}s: push,\n    /// timers)")]),
    (rules.cited_rules_exist, [JOB_RULES, File("docs/a.md", f"Job {RULE}: nested.")]),
    (rules.rules_are_not_cited_by_number, swift(f"// (Job {RULE} 5)")),
    (rules.rules_are_not_cited_by_number, swift(f"/// (Cache {RULE}s\n    /// 7 to 9)")),
    (rules.rules_are_not_cited_by_number, [File("docs/a.md", f"See {RULE} 102.")]),
    (rules.old_releases_are_not_named, [VERSION, File("docs/jobs.md", "Since 0.10.0.")]),
    (rules.old_releases_are_not_named, [VERSION, File("docs/operations.md", "Go back to 0.10.0")]),
    (rules.old_releases_are_not_named, [VERSION, File("clients/python/README.md", "At a node of 0.8.0, it waits")]),
    (rules.old_releases_are_not_named, [VERSION, *swift("// 0.10.0 refuses it.")]),
    (rules.each_line_has_one_assignment, swift("(self.a, b[0]) = (\n    make(1), 2\n)")),
    (rules.each_line_has_one_assignment, swift("var (a, b): (Int?, Int) = (nil, 0)")),
    (rules.each_line_has_one_assignment, swift("case .some: (a, b) = try (read(), read())")),
    (rules.files_have_at_most_500_lines, swift("\n" * 501)),
    (rules.functions_have_at_most_70_lines, swift(function(71))),
    (rules.functions_have_at_most_70_lines, swift("let handle: Handler = { exchange in\n" + "\n" * 70 + "}\n")),
    (rules.functions_have_at_most_70_lines, swift("struct A {\n    var size: Int {\n" + "\n" * 70 + "    }\n}\n")),
    (rules.lines_have_at_most_120_columns, swift("/" * 121)),
    (rules.lines_have_at_most_120_columns, [File("scripts/x", "#!/bin/sh\n" + "#" * 121)]),
    (rules.checks_are_never_switched_off, swift("nonisolated(" + "unsafe) var shared = 1")),
    (rules.checks_are_never_switched_off, [File("Package.swift", 'unsafeFlags(["-O' + 'unchecked"])')]),
    (rules.unchecked_sendable_states_its_reason, swift(UNREASONED)),
    (rules.tasks_prefer_a_loop, swift("let work = Task { await look() }")),
    (rules.the_job_machine_never_traps, swift("precondition(a)", "Sources/Services/Jobs/JobEngine/Machine/A.swift")),
    (rules.only_the_reactor_imports_c, [MODULE_MAP, *swift("import CLibuv", "Sources/Cluster/A.swift")]),
    (rules.only_the_reactor_imports_c, [MODULE_MAP, *swift("internal import CLibuv", "Sources/Node/A.swift")]),
    (rules.layers_import_only_earlier_ones, [MANIFEST, *swift("import Host", "Sources/Cluster/A.swift")]),
    (rules.layers_import_only_earlier_ones, swift("", "Sources/Sixth/A.swift")),
    (rules.lower_layers_do_without_foundation, swift("import FoundationEssentials")),
    (rules.lower_layers_do_without_foundation, swift("import Foundation", "Sources/Node/A.swift")),
    (rules.tests_never_sleep, swift(NAP, "Tests/Unit/NodeTests/A.swift")),
    (rules.tests_never_sleep, swift("usl" + "eep(10)\n" + POLLING, "Tests/Unit/NodeTests/A.swift")),
    (rules.tests_never_sleep, [File("Tests/Integration/test_a.py", "import time\ntime.sl" + "eep(1)\n")]),
    (rules.nothing_built_is_tracked, [File("Package.resolved", "{}")]),
    (rules.nothing_built_is_tracked, [File(".build/debug/tribe", "")]),
    (rules.links_lead_somewhere, [File("docs/a.md", "[tour](tour.md)")]),
    (rules.links_lead_somewhere, [File("README.md", "[part](docs/a.md#there)"), File("docs/a.md", "# Here\n")]),
    (rules.scripts_are_executable, [File("scripts/run", "#!/bin/sh\n")]),
    (rules.scripts_are_executable, [File("scripts/run", "echo\n", is_executable=True)]),
] + [(rules.nothing_is_left_for_later, swift(f"// {word}: later")) for word in rules.DEBT_WORDS]

KEEPS = [
    (rules.cited_rules_exist, [JOB_RULES, *swift(f"/// Job {RULE}s: push, lost\n    /// leases. An alert {RULE}: x")]),
    (rules.rules_are_not_cited_by_number, swift(f"// The {RULE}s of version 9 (job {RULE}: push).")),
    (rules.old_releases_are_not_named, [
        VERSION, File("CHANGELOG.md", "## 0.9.0"),
        File("docs/a.md", "0.11.0 listens on 10.0.1.0 or 0.0.0.0, with httptools>=0.6.0")]),
    (rules.each_line_has_one_assignment, swift("let (a, b) = pair(1, 2)\nlet (c, d) = (max(a, b)).split(1, 2)")),
    (rules.each_line_has_one_assignment, swift("var last: (time: Int, count: Int) = (0, 0)")),
    (rules.each_line_has_one_assignment, swift("(a, b) = (1, 2)", "Tests/Unit/NodeTests/A.swift")),
    (rules.files_have_at_most_500_lines, swift("\n" * 500)),
    (rules.functions_have_at_most_70_lines, swift(function(70))),
    (rules.functions_have_at_most_70_lines, swift('let text = "{ \\(word("}")) {"\n// {\n' + "\n" * 80)),
    (rules.lines_have_at_most_120_columns, swift("/" * 120)),
    (rules.nothing_is_left_for_later, swift("let XX" + "X3 = 1")),
    (rules.unchecked_sendable_states_its_reason, swift(REASONED)),
    (rules.unchecked_sendable_states_its_reason, swift(f"// Not {rules.UNCHECKED}.\nstruct A {{}}\n")),
    (rules.only_the_reactor_imports_c, [MODULE_MAP, *swift("import CLibuv")]),
    (rules.layers_import_only_earlier_ones, [MANIFEST, *swift("import Host", "Sources/Node/A.swift")]),
    (rules.lower_layers_do_without_foundation, swift("import FoundationEssentials", "Sources/Node/A.swift")),
    (rules.lower_layers_do_without_foundation, swift("import FoundationEssentials", rules.TEXT_DECODER)),
    (rules.tests_never_sleep, swift(POLLING, "Tests/Unit/TestSupport/A.swift")),
    (rules.nothing_built_is_tracked, [File("Package.swift", "")]),
    (rules.links_lead_somewhere, [
        File("README.md", "[part](docs/a.md#its-name) [site](https://swift.org) [all](docs/) `[a](b)`"),
        File("docs/a.md", "# Its name\n[up](../README.md)")]),
    (rules.scripts_are_executable, [File("scripts/run", "#!/bin/sh\n", is_executable=True)]),
]


def case_name(value) -> str:
    return value.__name__ if callable(value) else value[-1].path


@pytest.mark.parametrize("rule, files", BREAKS, ids=case_name)
def test_a_breach_is_found_by(rule, files):
    assert rule(files)


@pytest.mark.parametrize("rule, files", KEEPS, ids=case_name)
def test_no_breach_is_invented_by(rule, files):
    assert rule(files) == []


def test_every_rule_has_a_breach():
    assert {rule for rule, _ in BREAKS} == set(rules.RULES)


@pytest.mark.parametrize("text, blank", [
    ('a "b" c', "a     c"),
    ('a #"b\\("# c', "a         c"),
    ('"\\(f("}"))" {', "            {"),
    ('"""\n"{"\n""" }', "   \n   \n    }"),
    ("a /* { /* } */ { */ b", "a" + " " * 19 + "b"),
    ("a // {\nb", "a     \nb"),
    ('"\\\\" {', "     {"),
])
def test_literals_and_comments_are_blanked(text, blank):
    assert swift_source.blanked(text) == blank
