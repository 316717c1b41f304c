#!/usr/bin/env python3
"""Writes the figures of a run of headline.sh into documents: `page.py RUN DOCUMENT...`.

A generated part lies between a line such as `<!-- small -->` and the next `<!-- end -->`.
"""

import json
import re
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

COMPARISONS = ["small", "json", "failover", "tables"]
PARTS = [*COMPARISONS, "sqlite", "operations"]
RATE = "operations/s"
TIME = "time, ms"


@dataclass
class Row:
    """One figure of `compare`. The READMEs have the rows that have a Spanish title."""

    workload: str
    callers: int
    figure: str
    english: str
    spanish: str = ""
    factor: float = 1


def tail(workload: str, callers: int, figure: str, title: str) -> Row:
    return Row(workload, callers, figure, f"– {title}, ms", factor=1e-3)


SMALL = [
    Row("write", 1, RATE, "Writes a second, one caller (etcd: gRPC, host: JSON)",
        "Escrituras por segundo, un cliente (etcd: gRPC, host: JSON)"),
    tail("write", 1, "p99, us", "p99"),
    Row("write", 64, RATE, "Writes a second, 64 clients (etcd: gRPC, host: JSON)",
        "Escrituras por segundo, 64 clientes (etcd: gRPC, host: JSON)"),
    tail("write", 64, "p99, us", "p99"),
    Row("json, write", 256, RATE, "Writes a second, 256 clients (JSON)",
        "Escrituras por segundo, 256 clientes (JSON)"),
    tail("json, write", 256, "p99, us", "p99"),
    tail("json, write", 256, "p999, us", "p99.9"),
    tail("json, write", 256, "longest, us", "longest write"),
    Row("json, write", 256, "memory, MiB", "– peak memory of all members, MiB"),
    Row("json, write", 256, "settled, MiB", "– their memory at rest afterwards, MiB"),
    Row("json, read", 256, RATE, "Linearizable reads a second, 256 clients (JSON)",
        "Lecturas linealizables por segundo, 256 clientes (JSON)"),
]

FAILOVER = [
    Row("failover", 1, TIME, "From a crash of the leader to the next write, ms",
        "Desde que el líder muere hasta la siguiente escritura, ms"),
    Row("freeze", 1, TIME, "From a hang of the leader to the next read, ms",
        "Desde que el líder se cuelga hasta la siguiente lectura, ms"),
]

LARGE = [
    Row("tables, uniform", 256, RATE,
        "Writes a second to {keys} keys on disk, 256 callers of one client (gRPC)",
        "Escrituras por segundo en {keys} claves en disco, 256 llamadas de un cliente (gRPC)"),
    tail("tables, uniform", 256, "p99, us", "p99"),
    tail("tables, uniform", 256, "longest, us", "longest write"),
    Row("tables, uniform", 256, "anonymous, MiB", "– memory of all members, MiB"),
    Row("tables, uniform", 256, "disk B/user B", "– bytes to disk for each byte"),
    Row("tables, fill", 0, TIME, "Loading all keys, s", factor=1e-3),
    Row("tables, restart after a kill", 0, TIME, "Restart of all members after a kill, s", factor=1e-3),
]

LIBRARIES = {
    "database": "`Database`",
    "typed-machine": "typed `SqliteMachine`",
    "hiqlite-immediate": "hiqlite, synced",
    "hiqlite-default": "hiqlite, default",
}

OPERATIONS = {
    "`backup`, s": "A backup",
    "`restore` of an archive, s": "A restore, which replays one archived write for ten rows",
    "import, s": "The import of a plain database",
    "load of an image, s": "Loading a snapshot, as a new member does",
    "restart after a kill, s": "A restart after a kill",
    "a rehearsed migration, s": "A migration that adds an index, with its rehearsals",
    "the longest write meanwhile, s": "– the longest write meanwhile",
}


def number(value: float | str) -> str:
    """Keeps two digits, because further ones are noise."""
    rounded = float(f"{float(value):.2g}")
    return f"{rounded:.1f}" if 1 <= rounded < 10 else f"{rounded:,.10g}"


def spread(median: float | str, lowest: float | str, highest: float | str) -> str:
    low, high = number(lowest), number(highest)
    return number(median) if low == high else f"{number(median)} ({low}–{high})"


def in_spanish(text: str) -> str:
    """Changes the separators within numbers."""
    return re.sub(r"(?<=\d)[,.](?=\d)", lambda it: " " if it[0] == "," else ",", text)


def table(heading: list[str], rows: Iterable[list[str]]) -> str:
    rule = "|---|" + "--:|" * (len(heading) - 1)
    lines = [f"| {' | '.join(cells)} |" for cells in [heading, *rows]]
    return "\n".join([lines[0], rule, *lines[1:]])


def first_table(text: str) -> list[dict[str, str]]:
    """Returns the rows of the first Markdown table, each by the names of the columns."""
    lines = text[text.index("\n| ") + 1 :].split("\n\n")[0].splitlines()
    heading, _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]] for line in lines)
    return [dict(zip(heading, row, strict=True)) for row in rows]


class Run:
    """The output of all parts."""

    def __init__(self, directory: Path) -> None:
        missing = [part for part in PARTS if not (directory / f"{part}.txt").exists()]
        if missing:
            sys.exit(f"these parts have not been measured: {' '.join(missing)}")
        self.texts = {part: (directory / f"{part}.txt").read_text("utf-8") for part in PARTS}
        self.comparisons: dict[str, Any] = {
            part: json.loads((directory / f"{part}.json").read_bytes()) for part in COMPARISONS
        }

    def all_of(self, name: str) -> list[Any]:
        return [item for comparison in self.comparisons.values() for item in comparison[name]]

    def cells(self, row: Row, is_spanish: bool = False) -> list[str]:
        """Returns the title of a row, etcd's figure, ours, and their ratio."""
        wanted = (row.workload, row.callers, row.figure)
        summaries = self.all_of("summaries")
        [summary] = [it for it in summaries if (it["workload"], it["clients"], it["figure"]) == wanted]
        # The bare server comes last.
        etcd, ours = (number(it["value"] * row.factor) for it in summary["medians"][:2])
        ratio = summary["ratios"][0]

        keys = self.comparisons["tables"]["circumstances"]["table_keys"]
        title = (row.spanish if is_spanish else row.english).format(keys=f"{keys:,}")
        return [title, etcd, ours, spread(ratio["median"], ratio["min"], ratio["max"])]

    def library(self, system: str, callers: int) -> dict[str, str]:
        rows = first_table(self.texts["sqlite"])
        [row] = [it for it in rows if (it["system"], it["under way"]) == (system, str(callers))]
        return row


def origin(run: Run) -> str:
    builds = {text.partition(":")[0] for text in run.texts.values()}
    commits = sorted({build.removeprefix("commit ").partition(",")[0] for build in builds})
    [profile] = {build.rpartition(" ")[2] for build in builds}
    about = run.comparisons["tables"]["circumstances"]

    rows = run.all_of("rows")
    failures = sum(row["failures"] for row in rows)
    elected = [row["system"] for row in rows if row["lead_before"] != row["lead_after"]]
    theirs = elected.count("etcd")
    troubles = (
        f" Under load, {failures} calls failed, and there was an election in {theirs} of etcd's turns"
        f" and {len(elected) - theirs} of ours."
    )
    return (
        f"These figures are from one run of `PROFILE={profile} benches/headline.sh` at commit {' and '.join(commits)},\n"
        f"on {about['machine']}, with {about['etcd'].replace(' Version:', '')}.\n"
        f"Its [full output](../../benches/results) has further figures.{troubles if failures or elected else ''}"
    )


def against_etcd(run: Run, rows: list[Row]) -> str:
    return table(["", "etcd", "host", "ratio"], map(run.cells, rows))


def against_hiqlite(run: Run) -> str:
    def cells(system: str, callers: int) -> list[str]:
        row = run.library(system, callers)
        ratio = re.findall(r"[\d.]+", row["database / system (lowest to highest)"])
        return [number(row["writes/s"]), spread(*ratio) if ratio else ""]

    heading = ["writes a second", "one caller", "`Database`'s ratio", "64 callers", "`Database`'s ratio"]
    return table(heading, ([name, *cells(it, 1), *cells(it, 64)] for it, name in LIBRARIES.items()))


def operations(run: Run) -> str:
    """The program prints all rows of one size before those of the next."""
    rows = first_table(run.texts["operations"])

    def of(operation: str, column: str) -> list[str]:
        return [row[column] for row in rows if row["operation"] == operation]

    lines = [[title, *map(number, of(it, "ours"))] for it, title in OPERATIONS.items()]
    lines.append(["For comparison, a copy by SQLite's backup API", *map(number, of("export, s", "its figure"))])
    return table(["seconds", *of("export, s", "input")], lines)


def headline(run: Run, is_spanish: bool) -> str:
    """Returns the tables of a README."""
    rows = [run.cells(row, is_spanish)[:3] for row in SMALL + LARGE + FAILOVER if row.spanish]
    etcd = table(["", "etcd", "raft-core-host"], rows)

    if is_spanish:
        heading = ["Escrituras por segundo en SQLite", "hiqlite, por defecto", "hiqlite, sincronizado"]
        titles = ["Una llamada a la vez", "64 llamadas a la vez"]
    else:
        heading = ["Writes a second to SQLite", "hiqlite, default", "hiqlite, synced"]
        titles = ["One caller", "64 callers"]
    rows = []
    for title, callers in zip(titles, [1, 64], strict=True):
        systems = ["hiqlite-default", "hiqlite-immediate", "database"]
        rows.append([title, *(number(run.library(it, callers)["writes/s"]) for it in systems)])

    tables = f"{etcd}\n\n{table([*heading, '`Database`'], rows)}"
    return in_spanish(tables) if is_spanish else tables


WRITERS: dict[str, Callable[[Run], str]] = {
    "origin": origin,
    "small": lambda run: against_etcd(run, SMALL + FAILOVER),
    "large": lambda run: against_etcd(run, LARGE),
    "sqlite": against_hiqlite,
    "operations": operations,
    "headline": lambda run: headline(run, is_spanish=False),
    "headline-es": lambda run: headline(run, is_spanish=True),
}


def filled(document: Path, run: Run) -> str:
    def fill(part: re.Match[str]) -> str:
        return f"<!-- {part[1]} -->\n{WRITERS[part[1]](run)}\n<!-- end -->"

    pattern = rf"(?ms)^<!-- ({'|'.join(WRITERS)}) -->$.*?^<!-- end -->$"
    text, count = re.subn(pattern, fill, document.read_text("utf-8"))
    if not count:
        sys.exit(f"{document} has no generated part")
    return text


def main(directory: Path, *documents: Path) -> None:
    run = Run(directory)
    # No document is changed unless all can be filled.
    texts = {document: filled(document, run) for document in documents}
    for document, text in texts.items():
        document.write_text(text, "utf-8")


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
