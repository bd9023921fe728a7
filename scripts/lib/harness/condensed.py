"""Shortens a benchmark's printed report to the form that docs/benchmarks.md keeps."""
import re

TABLE = re.compile(r"(?:^\|.*\|$\n?)+", re.MULTILINE)
GOALS = ["target", "measured", "limit", "verdict"]
# The sentence in a page's introduction, while its sections differ and once they agree.
MIXED = "Each section names its machine and version."
SHARED = re.compile(r"^All figures were measured (on .*, Tribe \S+)\.$", re.MULTILINE)
# A section's first line: date and command, then machine and version unless the introduction has them.
ORIGIN = re.compile(r"^([\d-]+, `scripts/bench [^`]*`)(?:, (.*))?\.$", re.MULTILINE)


def condensed(text: str, page: str, version: str) -> str:
    """`text` is a section from report.py. Its machine is named only if the introduction of `page` names another."""
    introduction = " ".join(page.partition("\n## ")[0].split())
    origin = re.match(r".*?(, on (.*)\. Revision `.*?`)", text)
    if origin:
        machine = "" if origin[2] in introduction else f", on {origin[2]}"
        text = text.replace(origin[1], f"{machine}, Tribe {version}", 1)
    return TABLE.sub(lambda table: shortened(table[0]) + "\n", text).rstrip("\n")


def with_origin_in_sections(page: str) -> str:
    """Undoes `with_shared_origin`, so that a new result cannot relabel the older ones."""
    shared = SHARED.search(page)
    if not shared:
        return page
    return ORIGIN.sub(lambda line: f"{line[1]}, {line[2] or shared[1]}.", page.replace(shared[0], MIXED))


def with_shared_origin(page: str) -> str:
    """Names machine and version once, in the place of `MIXED`, if all sections agree."""
    origins = {origin for _, origin in ORIGIN.findall(page)}
    if MIXED not in page or len(origins) != 1:
        return page
    return ORIGIN.sub(r"\1.", page).replace(MIXED, f"All figures were measured {origins.pop()}.")


def shortened(table: str) -> str:
    header, _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines())
    if header == GOALS:
        # Limits and verdicts are for developers, who see them in the printed report.
        header, rows = ["result", "measured"], [row[:2] for row in rows]
    if "range" in header:
        column = header.index("range")
        for row in rows:
            low, high = map(number, row[column].split(" to "))
            row[column] = f"±{(high - low) / 2 / number(row[column - 1]):.0%}"
    # The page explains that this column is the product of two others.
    kept = [column for column, title in enumerate(header) if title != "cores busy"]
    lines = [header, ["-"] + ["-:"] * (len(header) - 1), *rows]
    return "\n".join("|" + "|".join(line[column] for column in kept) + "|" for line in lines)


def number(text: str) -> float:
    return float(text.replace(",", ""))
