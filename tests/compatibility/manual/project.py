"""Writes a project like a user's, with the examples and Rust blocks of a release's manual.

    project.py RELEASE_SOURCE PAGES PROJECT

It depends on the present crates at the paths which that release had, and on other crates in the
versions which that release used. Run it in the root of the present tree.
"""

import json
import re
import shutil
import sys
import tomllib
from pathlib import Path
from typing import Any

Table = dict[str, Any]

# The features that the pages tell their readers to turn on.
FEATURES = {
    "raft-core": ["json", "testing"],
    "raft-core-host": ["encryption", "s3", "tables", "testing"],
    "raft-core-redb": ["testing"],
    "raft-core-sqlite": ["encryption", "operator", "s3"],
}

# The tutorial is built step by step instead, by test-outside.sh.
FOLLOWED_ELSEWHERE = {"tutorial.md"}


def read(manifest: Path) -> Table:
    return tomllib.loads(manifest.read_text("utf-8"))


def as_table(dependency: str | Table) -> Table:
    return {"version": dependency} if isinstance(dependency, str) else dict(dependency)


def examples(pages: Path) -> dict[str, Path]:
    """Returns the main file of each example, by its name."""
    found = {file.stem: file for file in pages.glob("**/examples/*.rs")}
    found |= {file.parent.name: file for file in pages.glob("**/examples/*/main.rs")}
    found |= {file.parents[1].name: file for file in pages.glob("**/examples/*/src/main.rs")}
    return found


def pages_with_rust(pages: Path) -> list[Path]:
    files = sorted(file for file in pages.rglob("*.md") if file.name not in FOLLOWED_ELSEWHERE)
    return [file for file in files if "```rust" in file.read_text("utf-8")]


def dependencies(release: Path, pages: Path) -> dict[str, Table]:
    """Returns each crate of the release's workspace that the manual names."""
    workspace = read(release / "Cargo.toml")["workspace"]
    known = {name: as_table(value) for name, value in workspace["dependencies"].items()}
    for folder in workspace["members"]:
        manifest = read(release / folder / "Cargo.toml")
        known[manifest["package"]["name"]] = {"path": str(Path.cwd() / folder)}

        # Examples could use the features that their package asked for.
        if (pages / folder / "examples").is_dir():
            used = [*manifest["dependencies"].items(), *manifest["dev-dependencies"].items()]
            for name, value in used:
                if "path" not in known.get(name, {"path": ""}):
                    features = known[name].get("features", []) + as_table(value).get("features", [])
                    known[name]["features"] = sorted(set(features))
    for name, features in FEATURES.items():
        known[name]["features"] = features

    code = "".join(file.read_text("utf-8") for file in pages.rglob("*.rs"))
    text = "".join(file.read_text("utf-8") for file in pages.rglob("*.md"))
    code += "".join(re.findall(r"```rust.*?```", text, re.DOTALL))
    in_code = set(re.findall(r"(?<![:\w])(\w+)::", code))
    in_text = set(re.findall(r"`(\w+)::", text))

    def is_named(name: str, dependency: Table) -> bool:
        crate = name.replace("-", "_")
        return crate in in_code or (crate in in_text and is_library(dependency))

    return {name: dependency for name, dependency in known.items() if is_named(name, dependency)}


def is_library(dependency: Table) -> bool:
    """Tells one of our libraries from a program, whose name may begin a log target."""
    return "path" in dependency and "/bins/" not in dependency["path"].removeprefix(str(Path.cwd()))


def manifest(release: Path, pages: Path) -> str:
    lines = ["[package]", 'name = "manual"', 'version = "0.1.0"', 'edition = "2024"', "[workspace]"]

    lines.append("[dependencies]")
    for name, dependency in dependencies(release, pages).items():
        lines += [f"{name}.{key} = {json.dumps(value)}" for key, value in dependency.items()]

    for name, file in sorted(examples(pages).items()):
        lines += ["[[example]]", f'name = "{name}"', f"path = {json.dumps(str(file))}"]
        if "fn main(" not in file.read_text("utf-8"):
            lines.append('crate-type = ["lib"]')

    profile = Path("Cargo.toml").read_text("utf-8").partition("[profile.dev]")
    return "\n".join(lines) + "\n" + profile[1] + profile[2]


def as_compiled_block(block: re.Match[str]) -> str:
    """A block without a `main` is the body of an asynchronous function."""
    code = block[1]
    if "fn main(" not in code:
        head = "async fn body() -> Result<(), Box<dyn std::error::Error>>"
        code = f"{head} {{\n{code}Ok(())\n}}\n"
    return f"```rust,no_run\n{code}```"


def library(pages: Path) -> str:
    """Makes each block of Rust a documentation test."""
    items = []
    for page in pages_with_rust(pages):
        name = re.sub(r"\W", "_", str(page.relative_to(pages))).lower()
        text = page.read_text("utf-8")
        # The program on the front pages needs arguments, so it is run as the example `readme`.
        if page.parent == pages:
            text = re.sub(r"```rust\n(.*?)```", as_compiled_block, text, flags=re.DOTALL)
        items.append(f"#[doc = {json.dumps(text, ensure_ascii=False)}]\npub mod {name} {{}}\n")
    # A page shows these without their `main`.
    for recipe in sorted(pages.glob("**/tests/recipes/*.rs")):
        block = f'concat!("```\\n", include_str!({json.dumps(str(recipe))}), "```")'
        items.append(f"#[doc = {block}]\npub mod recipe_{recipe.stem} {{}}\n")
    return "\n".join(items)


def main() -> None:
    release, pages, project = (Path(argument) for argument in sys.argv[1:])
    if not examples(pages) or not pages_with_rust(pages):
        sys.exit(f"{pages} lacks the examples or the pages")

    (project / "src").mkdir(parents=True)
    (project / "examples").mkdir()
    program = (pages / "README.md").read_text("utf-8").split("```rust\n")[1].partition("```")[0]
    (project / "examples/readme.rs").write_text(program, "utf-8")
    (project / "Cargo.toml").write_text(manifest(release, pages), "utf-8")
    (project / "src/lib.rs").write_text(library(pages), "utf-8")
    shutil.copy("Cargo.lock", project)


if __name__ == "__main__":
    main()
