#!/usr/bin/env python3
"""Builds the manual as a book in target/book, with the contents of docs/README.md.

Fails if the contents lack a page, or if a link within the book leads nowhere.
"""

import argparse
import html
import os
import re
import shutil
import subprocess
import sys
import tempfile
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

ROOT = Path(__file__).resolve().parents[2]
BOOK = ROOT / "target/book"
CONTENTS = Path("docs/README.md")
# mdBook copies the first page to index.html, where only links from the root still work.
FRONT = Path("README.md")
SPANISH = Path("README.es.md")
PICTURES = {".png", ".svg", ".jpg", ".gif"}


class Page(HTMLParser):
    """The anchors and the local links of a built page."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.feed(file.read_text("utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src") and not urlsplit(value).scheme:
                self.links.add(value)


def repository_files() -> set[Path]:
    """Returns the files of the work tree, but for those that git ignores."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    names = subprocess.check_output(command, cwd=ROOT, encoding="utf-8").split("\0")
    return {Path(name) for name in names if (ROOT / name).is_file()}


def target_of(page: Path, link: str) -> Path:
    path = unquote(urlsplit(link).path)
    return Path(os.path.normpath(page.parent / path)) if path else page


def read_contents() -> tuple[str, set[Path]]:
    """Returns mdBook's SUMMARY.md and its pages. Headings become parts, and list items chapters."""
    lines = ["# Summary", f"[Introduction]({FRONT})", f"[Presentación]({SPANISH})", f"[Contents]({CONTENTS})"]
    pages = {FRONT, SPANISH, CONTENTS}
    for line in (ROOT / CONTENTS).read_text("utf-8").splitlines():
        if line.startswith("## "):
            lines.append(f"\n{line.removeprefix('#')}\n")
        elif item := re.match(r"(?P<title> *- \[.+?\])\((?P<link>.+?)\)", line):
            page = target_of(CONTENTS, item["link"])
            lines.append(f"{item['title']}({page})")
            pages.add(page)
    return "\n".join(lines), pages


def copy(file: Path, directory: Path) -> None:
    (directory / file).parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(ROOT / file, directory / file)


def run_mdbook(summary: str, pages: set[Path]) -> None:
    """Builds from a copy of the pages, because mdBook publishes every file beside its sources."""
    with tempfile.TemporaryDirectory() as directory:
        sources = Path(directory, "src")
        for page in pages:
            copy(page, sources)
        (sources / "SUMMARY.md").write_text(summary, "utf-8")
        shutil.copy(ROOT / "docs/book/book.toml", directory)
        subprocess.run(["mdbook", "build", directory, "--dest-dir", BOOK], check=True)


def add_linked_files(page: Path, files: set[Path]) -> None:
    """Adds the pictures, source files and folders that a page links to.

    A source file is wrapped in HTML, because a browser would otherwise download it. A folder
    becomes a list of its files.
    """
    text = (BOOK / page).read_text("utf-8")
    for link in Page(BOOK / page).links:
        target = target_of(page, link)
        if target in files and target.suffix in PICTURES:
            copy(target, BOOK)
            continue
        if target in files:
            content = (ROOT / target).read_text("utf-8")
        elif (ROOT / target).is_dir() and any(target in file.parents for file in files):
            content = "\n".join(sorted(str(file) for file in files if target in file.parents))
        else:
            continue

        head = f'<!DOCTYPE html><meta charset="utf-8"><title>{html.escape(str(target))}</title>'
        (BOOK / target).parent.mkdir(parents=True, exist_ok=True)
        (BOOK / f"{target}.html").write_text(f"{head}<pre>{html.escape(content)}</pre>", "utf-8")
        text = text.replace(f'href="{link}"', f'href="{link.rstrip("/")}.html"')
    (BOOK / page).write_text(text, "utf-8")


def broken_links(paths: list[Path]) -> list[str]:
    pages = {path: Page(BOOK / path) for path in paths}
    errors = []
    for path, page in pages.items():
        for link in sorted(page.links):
            target = target_of(path, link)
            anchor = unquote(urlsplit(link).fragment)
            is_outside = target.is_absolute() or ".." in target.parts
            if is_outside or not (BOOK / target).is_file():
                errors.append(f"{path}: {link} leads to no file of the book")
            elif anchor and (target not in pages or anchor not in pages[target].anchors):
                errors.append(f"{path}: {link} leads to no heading")
    return errors


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    if not shutil.which("mdbook"):
        sys.exit("mdbook is missing; install it with `cargo install --locked mdbook@0.5.2`")

    files = repository_files()
    pages = {file for file in files if file.suffix == ".md"}
    summary, listed = read_contents()
    errors = [f"{CONTENTS} lacks the page {page}" for page in sorted(pages - listed)]
    errors += [f"{CONTENTS} lists {page}, which is no page" for page in sorted(listed - pages)]
    if errors:
        sys.exit("\n".join(errors))

    run_mdbook(summary, pages)
    built = [Path("index.html"), *sorted(page.with_suffix(".html") for page in pages)]
    for page in built:
        add_linked_files(page, files)

    if errors := broken_links(built):
        sys.exit("\n".join(errors))
    print(f"The book has {len(pages)} pages, and begins at {BOOK / 'index.html'}")


if __name__ == "__main__":
    main()
