"""Shortens a benchmark's printed report to the form that docs/benchmarks.md keeps."""
import re

TABLE = re.compile(r"(?:^\|.*\|$\n?)+", re.MULTILINE)
GOALS = ["target", "measured", "limit", "verdict"]


def condensed(text: str) -> str:
    """`text` is a section from report.py."""
    return TABLE.sub(lambda table: shortened(table[0]) + "\n", text).rstrip("\n")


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
