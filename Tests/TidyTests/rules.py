"""The house rules that a machine can check. Each rule takes the files of the tree and returns what breaks it.

There are no exemptions: a rule that needs one is wrong. What the rules forbid is spelled in pieces here, for they read
this file too.
"""
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Callable

import citations
import swift_source

FILE_LINES_MAX = 500
FUNCTION_LINES_MAX = 70
COLUMNS_MAX = 120

LAYERS = ["C", "Reactor", "Cluster", "Services", "Node"]
LAYER_OF_C_MODULES = "Reactor"
LAYERS_WITHOUT_FOUNDATION = ["Reactor", "Cluster", "Services"]
TEXT_DECODER = "Sources/Reactor/Process/HostFile+Text.swift"

DEBT_WORDS = ["TO" + "DO", "FIX" + "ME", "X" * 3, "HA" + "CK"]
FORBIDDEN_SWIFT = ["-O" + "unchecked", "nonisolated(" + "unsafe)"]
UNCHECKED = "@unchecked " + "Sendable"

SLEEP = re.compile(r"\b(?:Task|Thread|time|asyncio)\s*\.\s*sleep\b|\b(?:u|nano)?sleep\s*\(")
PLAIN_TASK = re.compile(r"(?<![\w.])(?<!-> )Task(?:\.detached)? \{")
TUPLE_ASSIGNMENT = re.compile(
    r"(?:^|[{;]|\b(?:let|var|in)|\b(?:case\b.*|default):) *\([^=\n]*,[^=\n]*\) =\s+(?:(?:try|await|unsafe) )*\(",
    re.MULTILINE)
JOB_MACHINE = re.compile(r"^Sources/.*/JobEngine/(?:Machine/|.*/JobMachine\+)")
TRAP = re.compile(r"\b(?:precondition|preconditionFailure|fatalError)\(|\btry!")
POLLING_HELPER = "waitUntil"
IMPORT = re.compile(
    r"^\s*(?:@\w+(?:\(\w+\))?\s+)*(?:(?:package|public|internal|private|fileprivate)\s+)?"
    r"import\s+(?:(?:struct|class|enum|protocol|func|var|let|typealias)\s+)?(\w+)", re.MULTILINE)
VERSION_FILE = "Sources/Services/Shared/Settings/TribeVersion.swift"
RELEASE = re.compile(r"(?<![\d.=])0\.([1-9]\d*)\.0(?!\.?\d)")
MARKDOWN_LINK = re.compile(r"(?<!!)\[[^\]]*\]\(([^)\s]+)\)")
MARKDOWN_FENCE = re.compile(r"^```.*?^```", re.MULTILINE | re.DOTALL)
MARKDOWN_CODE = re.compile(r"^```.*?^```|`[^`\n]*`", re.MULTILINE | re.DOTALL)


@dataclass(frozen=True)
class File:
    path: str
    text: str
    is_executable: bool = False

    @property
    def suffix(self) -> str:
        return PurePosixPath(self.path).suffix

    @property
    def is_code(self) -> bool:
        return self.suffix in (".swift", ".py", ".h", ".c") or self.is_script

    @property
    def is_script(self) -> bool:
        return self.text.startswith("#!")

    @property
    def may_cite(self) -> bool:
        return self.is_code or self.suffix in (".md", ".ts", ".js")

    @property
    def layer(self) -> str | None:
        parts = PurePosixPath(self.path).parts
        return parts[1] if len(parts) > 2 and parts[0] == "Sources" else None


Rule = Callable[[list[File]], list[str]]


def read_tree(root: Path) -> list[File]:
    """The files under version control or about to be, as far as they are text."""
    listing = subprocess.run(
        ["git", "-C", str(root), "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        capture_output=True, check=True)
    files = []
    for name in sorted(set(listing.stdout.decode().split("\0")) - {""}):
        path = root / name
        if path.is_file():
            is_executable = bool(path.stat().st_mode & 0o111)
            files.append(File(name, path.read_bytes().decode(errors="replace"), is_executable))
    return files


def swift_files(files: list[File], folder: str = "") -> list[File]:
    return [file for file in files if file.suffix == ".swift" and file.path.startswith(folder)]


def files_have_at_most_500_lines(files: list[File]) -> list[str]:
    counts = [(file, file.text.count("\n")) for file in files if file.is_code]
    return [f"{file.path}: {count} lines" for file, count in counts if count > FILE_LINES_MAX]


def functions_have_at_most_70_lines(files: list[File]) -> list[str]:
    found = []
    for file in swift_files(files):
        for block in swift_source.blocks(swift_source.blanked(file.text)):
            if not block.is_type and block.line_count > FUNCTION_LINES_MAX:
                found.append(f"{file.path}:{block.first_line}: {block.line_count} lines")
    return found


def lines_have_at_most_120_columns(files: list[File]) -> list[str]:
    return [f"{file.path}:{number}: {len(line)} columns" for file in files if file.is_code
            for number, line in numbered(file.text) if len(line) > COLUMNS_MAX]


def nothing_is_left_for_later(files: list[File]) -> list[str]:
    words = re.compile(r"\b(?:" + "|".join(DEBT_WORDS) + r")\b")
    return [f"{file.path}:{number}: {line.strip()}" for file in files if file.is_code or file.suffix == ".md"
            for number, line in numbered(file.text) if words.search(line)]


def checks_are_never_switched_off(files: list[File]) -> list[str]:
    return [f"{file.path}:{number}: {word}" for file in swift_files(files)
            for number, line in numbered(file.text) for word in FORBIDDEN_SWIFT if word in line]


def tasks_prefer_a_loop(files: list[File]) -> list[str]:
    return [f"{file.path}:{number}: a plain task starts Swift's thread pool; use loop.run"
            for file in swift_files(files) if file.path.startswith("Sources/")
            for number, line in numbered(file.text) if PLAIN_TASK.search(line)]


def the_job_machine_never_traps(files: list[File]) -> list[str]:
    """A trap would stop every copy at the same entry of the log, and again at each restart."""
    return [f"{file.path}:{number}: throw a DatabaseError instead" for file in swift_files(files)
            if JOB_MACHINE.search(file.path) for number, line in numbered(file.text) if TRAP.search(line)]


def each_line_has_one_assignment(files: list[File]) -> list[str]:
    found = []
    for file in swift_files(files):
        text = swift_source.blanked(file.text) if file.path.startswith("Sources/") else ""
        found += [f"{file.path}:{swift_source.line_of(text, match.start())}: assign each value on a line of its own"
                  for match in TUPLE_ASSIGNMENT.finditer(text) if continues_as_tuple(text[match.end():])]
    return found


def continues_as_tuple(text: str) -> bool:
    """Whether the parenthesis that opens before `text` has a comma of its own."""
    depth = 0
    for character in text:
        depth += (character in "([{") - (character in ")]}")
        if depth < 0 or (character == "," and depth == 0):
            return character == ","
    return False


def unchecked_sendable_states_its_reason(files: list[File]) -> list[str]:
    found = []
    for file in swift_files(files):
        lines = file.text.splitlines()
        for number, line in numbered(swift_source.blanked(file.text)):
            if UNCHECKED in line and not any(map(is_comment, lines[number:number + 1])):
                found.append(f"{file.path}:{number}: no reason on the next line")
    return found


def only_the_reactor_imports_c(files: list[File]) -> list[str]:
    c_modules = {PurePosixPath(file.path).parent.name for file in files
                 if PurePosixPath(file.path).name == "module.modulemap"}
    return [f"{file.path}: imports {module}" for file in swift_files(files) if file.layer != LAYER_OF_C_MODULES
            and file.path.startswith("Sources/") for module in imports(file) if module in c_modules]


def layers_import_only_earlier_ones(files: list[File]) -> list[str]:
    manifest = "".join(file.text for file in files if file.path == "Package.swift")
    layers = {name: layer for layer, name in re.findall(r'module\("(\w+)[\w/]*", "(\w+)"', manifest)}
    strays = [f"{file.path}: in no layer" for file in files if file.layer not in (None, *LAYERS)]
    return strays or [f"{file.path}: imports {module}" for file in swift_files(files, "Sources/")
                      for module in imports(file) if LAYERS.index(layers.get(module, "C")) > LAYERS.index(file.layer)]


def lower_layers_do_without_foundation(files: list[File]) -> list[str]:
    """No layer imports all of Foundation, which would add about 45 MB to the program."""
    def is_allowed(file: File, module: str) -> bool:
        may_import = file.layer not in LAYERS_WITHOUT_FOUNDATION or file.path == TEXT_DECODER
        return may_import and module == "FoundationEssentials"

    return [f"{file.path}: imports {module}" for file in swift_files(files, "Sources/")
            for module in imports(file) if module.startswith("Foundation") and not is_allowed(file, module)]


def tests_never_sleep(files: list[File]) -> list[str]:
    found = []
    for file in files:
        if not file.path.startswith("Tests/") or file.suffix not in (".swift", ".py"):
            continue
        code = swift_source.blanked(file.text) if file.suffix == ".swift" else file.text
        helpers = [block for block in swift_source.blocks(code) if block.header.startswith(f"func {POLLING_HELPER}")]
        for match in SLEEP.finditer(code):
            if not any(helper.start < match.start() < helper.end for helper in helpers):
                found.append(f"{file.path}:{swift_source.line_of(code, match.start())}: {match.group()}")
    return found


def nothing_built_is_tracked(files: list[File]) -> list[str]:
    return [file.path for file in files
            if any(part.startswith(".build") or part in ("Package.resolved", "__pycache__")
                   for part in PurePosixPath(file.path).parts)]


def links_lead_somewhere(files: list[File]) -> list[str]:
    paths = {file.path for file in files}
    folders = {str(parent) for path in paths for parent in PurePosixPath(path).parents}
    anchors = {file.path: anchors_of(file.text) for file in files if file.suffix == ".md"}
    found = []
    for file in files:
        if file.suffix != ".md":
            continue
        for link in MARKDOWN_LINK.findall(MARKDOWN_CODE.sub("", file.text)):
            if re.match(r"[a-z]+:", link):
                continue
            target, _, anchor = link.partition("#")
            path = resolve(PurePosixPath(file.path).parent, target) if target else file.path
            if path not in paths | folders or (anchor and anchor not in anchors.get(path, set())):
                found.append(f"{file.path}: {link}")
    return found


def old_releases_are_not_named(files: list[File]) -> list[str]:
    """The manual and the code tell of today. Only the changelog names earlier releases."""
    (current,) = (int(minor) for file in files if file.path == VERSION_FILE for minor in RELEASE.findall(file.text))
    found = []
    for file in files:
        is_page = file.suffix == ".md" and not file.path.startswith(("CHANGELOG.md", "Tests/"))
        if not is_page and not file.path.startswith("Sources/"):
            continue
        found += [f"{file.path}:{number}: {match.group()}" for number, line in numbered(file.text)
                  for match in RELEASE.finditer(line) if int(match[1]) < current]
    return found


def cited_rules_exist(files: list[File]) -> list[str]:
    names = citations.defined_names({file.path: file.text for file in files})
    return [f"{file.path}:{line}: there is no {kind} rule '{name}'" for file in files if file.may_cite
            for line, kind, name in citations.by_name(file.text) if name.lower() not in names[kind]]


def rules_are_not_cited_by_number(files: list[File]) -> list[str]:
    return [f"{file.path}:{line}: cite the rule by its name" for file in files if file.may_cite
            for line in citations.by_number(file.text)]


def scripts_are_executable(files: list[File]) -> list[str]:
    found = []
    for file in files:
        parent = str(PurePosixPath(file.path).parent)
        is_command = parent in ("scripts", ".ci")
        if is_command and not file.is_script:
            found.append(f"{file.path}: does not say what runs it")
        if (is_command or file.is_script) and not file.is_executable:
            found.append(f"{file.path}: not executable")
    return found


RULES: list[Rule] = [
    files_have_at_most_500_lines, functions_have_at_most_70_lines, lines_have_at_most_120_columns,
    nothing_is_left_for_later, checks_are_never_switched_off,
    unchecked_sendable_states_its_reason, tasks_prefer_a_loop, the_job_machine_never_traps,
    only_the_reactor_imports_c, layers_import_only_earlier_ones, lower_layers_do_without_foundation,
    tests_never_sleep, nothing_built_is_tracked, links_lead_somewhere,
    scripts_are_executable, each_line_has_one_assignment, old_releases_are_not_named,
    cited_rules_exist, rules_are_not_cited_by_number,
]


def numbered(text: str):
    return enumerate(text.splitlines(), start=1)


def is_comment(line: str) -> bool:
    return line.strip().startswith("//")


def imports(file: File) -> list[str]:
    return IMPORT.findall(swift_source.blanked(file.text))


def resolve(folder: PurePosixPath, target: str) -> str:
    """`target` as seen from `folder`, without dots; the empty path is the root."""
    parts: list[str] = [] if target.startswith("/") else list(folder.parts)
    for part in PurePosixPath(target.lstrip("/")).parts:
        if part == "..":
            parts = parts[:-1]
        else:
            parts.append(part)
    return "/".join(parts) or "."


def anchors_of(text: str) -> set[str]:
    """The anchors that a heading gets on the usual forges: lower case, words joined by dashes."""
    headings = re.findall(r"^#+ +(.*)$", MARKDOWN_FENCE.sub("", text), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-") for heading in headings}
