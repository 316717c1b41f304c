#!/usr/bin/env python3
"""Prints a table of the performance page from a file of benches/results: `tabulate.py FILE`."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

Rows = Iterator[list[str]]

SCALE = {
    "snapshot, MB": "size of a snapshot, MB",
    "snapshot written, s": "writing a snapshot, s",
    "catching up: the snapshot, s": "a new member receives and installs it, s",
    "catching up: the logins after it, s": "it then applies a login for every tenth account, s",
    "first answer after a kill, s": "from a restart after a kill to the first answer, s",
    "first answer after a stop, s": "the same after a clean stop, s",
    "memory after 100,000 reads, MB": "memory after a restart and 100,000 reads, MB",
}


def rounded(text: str) -> str:
    """Keeps two digits of each number, because further ones are noise."""
    return re.sub(r"\d[\d.]*", lambda it: f"{float(f'{float(it[0]):.2g}'):,.10g}", text)


def cells(text: str) -> list[list[str]]:
    """Returns the heading and the rows of the first Markdown table."""
    table = text[text.index("| ") :].split("\n\n")[0]
    lines = [line for line in table.splitlines() if line.startswith("| ")]
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines]


def peers(text: str) -> Rows:
    yield ["library", "concurrent writers", "writes per second", "p99, ms", "raft-core's ratio"]
    for writers, system, _, rate, _, p99, _, ratio, *_ in cells(text)[1:]:
        yield [system, f"{int(writers):,}", rounded(rate), rounded(p99), rounded(ratio)]


def replication(text: str) -> Rows:
    yield ["work", "per second", "p50, ms", "p99, ms", "CPU for each, µs", "busy cores",
           "commands per sync", "disk alone, per second"]
    for line in text.splitlines():
        work, *figures = re.split("  +", line)
        if work:
            yield [work, *map(rounded, figures)]


def suite(text: str) -> Rows:
    yield ["work", "per second", "median latency", "share of the disk's limit"]
    for line in text.splitlines():
        work, *figures = re.split("  +", line)
        if work and len(figures) > 1:
            latency = rounded(figures[1]).replace("us", "µs")
            yield [work, rounded(figures[0]), latency, "".join(figures[3:])]


def scale(text: str) -> Rows:
    heading, *rows = cells(text)
    yield ["accounts", *(f"{int(count):,}" for count in heading[1:-1])]
    figures = {row[0]: row[1:-1] for row in rows}
    for name, label in SCALE.items():
        yield [label, *map(rounded, figures[name])]


def typed(text: str) -> Rows:
    heading, *rows = cells(text)
    columns = [heading.index(it) for it in ["snapshot, s", "longest, ms", "failed", "peak, MiB"]]
    yield ["snapshot", "duration, s", "longest write, ms", "failed writes", "peak memory, MiB"]
    for reads_back, label in [("true", "read back"), ("false", "not read back")]:
        members = [row for row in rows if row[1] == reads_back]
        worst = [max((row[column] for row in members), key=float) for column in columns]
        yield [f"{members[0][0]} MiB, {label}", *map(rounded, worst)]


def keys(text: str) -> Rows:
    heading, *rows = cells(text)
    yield [re.sub(r"\d+", lambda it: f"{int(it[0]):,}", cell) for cell in heading[:-1]]
    for work, *figures, _ in rows:
        yield [work, *map(rounded, figures)]


def main(path: Path) -> None:
    text = path.read_text(encoding="utf-8")
    if "not measured" in text:
        print("This was not measured.")
        return
    table = {it.__name__: it for it in [peers, replication, suite, scale, typed, keys]}[path.stem]
    heading, *rows = table(text)
    for row in [heading, ["---"] + ["--:"] * (len(heading) - 1), *rows]:
        print("|", " | ".join(row), "|")
    for failure in re.findall("(?m)^FAILED.*|Elections during.*", text):
        print(f"\n{failure}")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
