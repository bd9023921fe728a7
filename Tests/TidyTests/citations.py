"""Finds the named rules in the internals' pages, and their citations in comments and pages.

A rule is a list item at the margin that begins with its name in bold. A citation has the list's name, a colon, and the
rules' names between commas. It ends at a bracket, a full stop or a semicolon, and may go on in the next line.
"""
import re

from swift_source import line_of

# The page and the section of each list.
LISTS = {
    "job": ("docs/internals/cluster.md", "Jobs"),
    "cache": ("docs/internals/replication.md", "Cache rules"),
    "durable": ("docs/internals/replication.md", "Durable databases"),
}

GAP = r"(?: |\n *(?:(?://+|#|\*) +)?)"
DEFINITION = re.compile(r"^- \*\*([^*]+?)\.?\*\*", re.MULTILINE)
NAMED = re.compile(rf"\b({'|'.join(LISTS)}){GAP}rules?:{GAP}([^)\].;]+)", re.IGNORECASE)
NUMBERED = re.compile(rf"\b[Rr]ules?{GAP}\d")


def defined_names(texts: dict[str, str]) -> dict[str, set[str]]:
    """The names in each list, in lower case. `texts` has the files by their paths."""
    names = {}
    for kind, (path, heading) in LISTS.items():
        section = ("\n" + texts.get(path, "")).partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
        names[kind] = {name.lower() for name in DEFINITION.findall(section)}
    return names


def by_name(text: str) -> list[tuple[int, str, str]]:
    """The line, the list and the name of each rule that `text` cites."""
    return [(line_of(text, match.start()), match[1].lower(), name.strip())
            for match in NAMED.finditer(text) for name in re.sub(GAP, " ", match[2]).split(",")]


def by_number(text: str) -> list[int]:
    """The lines that cite a rule by a number."""
    return [line_of(text, match.start()) for match in NUMBERED.finditer(text)]
