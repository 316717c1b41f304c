"""Checks unpacked packages of export.sh for what is true only in a checkout. test-registry.sh runs it."""

import argparse
import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
# The libraries that users name. Any other package must be a dependency.
ENTRANCES = {"raft_core", "raft_core_client", "raft_core_host", "raft_core_redb", "raft_core_sqlite"}
DEPENDENCY_ON_CHECKOUT = r'"(file:///path/to|\.\.)/telegraph'
LEFTOVERS = r"file:///|\.\./telegraph|path/to/telegraph|cargo add raft-core(?![\w-])|unrelated crate|checkout|git URL"
# With a prefix, these are the names of nobody's crates, or of other people's.
FORMER_NAMES = r"(?<![\w/#-])(?<!-p )(?:raft-core-(?!sim|benches)[a-z]+|telegraph-proto|raft-core =)"


def output(*command: str | Path) -> str:
    return subprocess.check_output(command, cwd=ROOT, encoding="utf-8")


def prose(file: Path) -> str:
    text = file.read_text("utf-8")
    if file.suffix == ".md":
        return text
    return "\n".join(re.findall(r"(?ms)^ */\*[*!](.*?)\*/", text) + re.findall(r"(?m)^ *//[/!] ?(.*)", text))


def check_manifests(folders: list[Path], prefix: str | None, repository: str | None) -> Iterator[str]:
    command = "cargo metadata --no-deps --format-version 1 --manifest-path".split()
    packages = [json.loads(output(*command, folder / "Cargo.toml"))["packages"][0] for folder in folders]
    names = {package["name"] for package in packages}
    used = {dependency["name"] for package in packages for dependency in package["dependencies"]}
    libraries = set()
    for folder, package in zip(folders, packages):
        name = package["name"]
        library = next(target["name"] for target in package["targets"] if target["kind"] == ["lib"])
        libraries.add(library)
        if library not in ENTRANCES and name not in used:
            yield f"no package needs {name}"
        if not name.startswith(prefix or "") or package["repository"] != repository:
            yield f"{name} lacks the prefix or the repository"
        if not package["readme"] or not prose(folder / package["readme"]).startswith(f"# {name}\n"):
            yield f"{name} has no README under its name"
        elif not repository and "[patch.crates-io]" not in prose(folder / package["readme"]):
            yield f"the README of {name} does not say how to use it without a registry"
        for dependency in package["dependencies"]:
            other = dependency["name"]
            is_ours = other in names or other.startswith(("raft-core", "telegraph"))
            if is_ours and (other not in names or dependency["req"] != f"={package['version']}"):
                yield f"{name} depends on {other} {dependency['req']}, and not on a package of this export"
    for library in ENTRANCES - libraries:
        yield f"no package has the library {library}"


def check_words(text: str, prefix: str | None) -> Iterator[str]:
    text = " ".join(text.split())
    # A clone has no package of the new name.
    wrong = f"{LEFTOVERS}|{FORMER_NAMES}|-p {prefix}" if prefix else LEFTOVERS
    for found in re.finditer(wrong, text):
        yield f"'{found[0]}' in '{text[max(found.start() - 40, 0):found.end() + 40]}'"
    if re.search(r"cargo \w+ -p ", text) and "a clone of the repository" not in text:
        yield "a command with -p, but no word that it needs a clone of the repository"


def is_for_checkout(name: str) -> bool:
    is_guide = name.startswith(("docs/library/", "raft-core/")) and name.endswith(".md")
    return is_guide and bool(re.search(DEPENDENCY_ON_CHECKOUT, output("git", "show", f"HEAD:{name}")))


def check_links(package: Path, file: Path, repository: str | None, committed: set[str]) -> Iterator[str]:
    text = re.sub(r"(?ms)^ *```.*?^ *```", "", prose(file))
    links = re.findall(r"\]\(([^\s)]+)", text) + re.findall(r"(?m)^\[[^\]]+\]: +(\S+)$", text)
    for link in links:
        path = link.partition("#")[0]
        if repository and link.startswith(repository):
            if path.removeprefix(repository) not in committed:
                yield f"{link} leads to nothing in the repository"
            elif is_for_checkout(path.removeprefix(repository).split("/", 3)[3]):
                yield f"{link} leads to a page whose dependencies are on a checkout"
        elif guide := re.fullmatch(r"https://docs\.rs/([\w-]+)/([\d.]+)/\w+/(?:\w+/)*(\w+)/", path):
            sources = (package.parent / f"{guide[1]}-{guide[2]}" / "src").glob("*.rs")
            if not any(f"pub mod {guide[3]}" in source.read_text("utf-8") for source in sources):
                yield f"{link} leads to no module of a package"
        elif ":" not in path and re.search(r"[./]", path):
            target = (file.parent / path).resolve()
            if not (target.exists() and target.is_relative_to(package)):
                yield f"{link} leads to nothing in the package"
            elif repository and file == package / "README.md":
                yield f"{link} leads nowhere on the registry's page"

    for before in re.findall(r"(.{0,80})beside this file", " ".join(text.split())):
        named = re.findall(r"`([^` ]+)`\W*$", before)
        if not (named and (file.parent / named[0]).exists()):
            yield f"the package lacks what is '{before}beside this file'"


def check_includes(package: Path, file: Path) -> Iterator[str]:
    """No build would miss a page, because only rustdoc and tests read them."""
    for path in re.findall(r'include_str!\(\s*"([^"]+\.md)"', file.read_text("utf-8")):
        page = (file.parent / path).resolve()
        if not (page.exists() and page.is_relative_to(package)):
            yield f"the package lacks the included page {path}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path, help="has a folder for each package")
    parser.add_argument("--prefix")
    parser.add_argument("--repository")
    options = parser.parse_args()

    commit = output("git", "rev-parse", "HEAD").strip()
    entries = output("git", "ls-tree", "-r", "-t", "HEAD").splitlines()
    committed = {re.sub(r"\d+ (\w+) \w+\t", rf"/\1/{commit}/", entry) for entry in entries}

    directory = options.directory.resolve()
    folders = sorted(directory.iterdir())
    errors = list(check_manifests(folders, options.prefix, options.repository))
    for package in folders:
        for file in sorted([*package.rglob("*.md"), *package.rglob("*.rs")]):
            found = [
                *check_words(prose(file), options.prefix),
                *check_links(package, file, options.repository, committed),
                *check_includes(package, file),
            ]
            errors += [f"{file.relative_to(directory)}: {error}" for error in found]
    if errors:
        sys.exit("\n".join([*errors, "Reword the document, or extend the rules of export_workspace.py."]))


if __name__ == "__main__":
    main()
