"""Copies the public crates into a workspace of their own, for export.sh.

The copy has the names of the packages, and documents for a reader who has no checkout. Of the Rust
files, only comments change. test_packages.py finds what the rules here have missed.
"""

import argparse
import os
import re
import shutil
from dataclasses import dataclass
from pathlib import Path

CORE = "raft-core"
# The guides that say how to add a dependency, and their modules in rustdoc. The repository has
# only the checkout's form of them.
GUIDES = {
    "docs/library/queries.md": "guide/queries",
    "docs/library/existing-service.md": "embedded",
    "docs/library/tutorial.md": "tutorial",
}

# What the documents say only to the owner of a checkout, and what a package says instead.
# A space also matches a line break. SENTENCE is any text that does not cross the end of one.
SENTENCE = r"(?:(?![.:|]\**\s|\n\n|\n```)[\s\S])*"
START = r"(?:(?<=[.:]\s)|(?<=\.\*\*\s)|(?<=\n\n))(?=[A-Z*`])"
CHECKOUT_ONLY = [
    (rf"{START}{SENTENCE}`cargo add raft-core`{SENTENCE}\.\**", ""),
    (rf"{START}(Use the line below, or|In place of each `path`){SENTENCE}\.", ""),
    (rf", with the git URL of this repository{SENTENCE}", ""),
    (r" beside (your|this) checkout, (here called `telegraph`,|which is called `telegraph` here)", ""),
    (r"In the checkout", "In a clone of the repository"),
]


@dataclass
class Crate:
    folder: Path
    name: str
    package: str
    description: str

    @property
    def library(self) -> str:
        return self.name.replace("-", "_")


def field(manifest: str, key: str) -> str:
    return str(re.findall(rf'^{key} = "(.*)"$', manifest, re.M)[0])


class Export:
    """One export. Paths are relative to both the source and the workspace, which have one layout."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.source: Path = options.source
        self.workspace: Path = options.workspace
        self.repository: str | None = options.repository
        self.commit: str | None = options.commit
        self.root = (self.source / "Cargo.toml").read_text("utf-8")
        self.version = field(self.root, "version")
        self.folders = {file.parent.relative_to(self.source) for file in self.source.rglob("Cargo.toml")}

        self.crates: dict[str, Crate] = {}
        for folder in sorted(self.folders):
            manifest = (self.source / folder / "Cargo.toml").read_text("utf-8")
            if "\npublish = true\n" not in manifest:
                continue
            name = package = field(manifest, "name")
            if options.prefix or name == CORE:
                package = options.name + re.sub(rf"^({CORE}|telegraph)", "", name)
            self.crates[name] = Crate(folder, name, package, field(manifest, "description"))

    def write(self) -> None:
        for crate in self.crates.values():
            self.write_crate(crate)

        members = "".join(f'    "{crate.folder}",\n' for crate in self.crates.values())
        root = re.sub(r"(?s)(?<=\nmembers = \[\n).*?(?=\])", members, self.root)
        # The profiles name packages that are not here, and are no part of a package.
        root = re.sub(r"(?m)^\[profile\..*\n(?:[^\[\n].*\n|\n)*", "", root)
        if self.repository:
            root = root.replace("\npublish = ", f'\nrepository = "{self.repository}"\npublish = ', 1)
        (self.workspace / "Cargo.toml").write_text(self.dependencies(root), "utf-8")
        shutil.copy(self.source / "Cargo.lock", self.workspace)

    def write_crate(self, crate: Crate) -> None:
        for original in (self.source / crate.folder).rglob("*"):
            file = original.relative_to(self.source)
            if not original.is_file() or self.owner(file) != crate.folder:
                continue
            copy = self.workspace / file
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(original, copy)
            if file.suffix == ".md":
                copy.write_text(self.page(file, original.read_text("utf-8")), "utf-8")
            elif file.suffix == ".rs":
                copy.write_text(self.comments(file, original.read_text("utf-8")), "utf-8")

        folder = self.workspace / crate.folder
        for licence in self.source.glob("LICENSE-*"):
            shutil.copy(licence, folder)
        (folder / "README.md").write_text(self.readme(crate), "utf-8")
        (folder / "Cargo.toml").write_text(self.manifest(crate), "utf-8")

    def owner(self, path: Path) -> Path:
        """Returns the folder of the innermost crate around a path. Cargo packs it with that one."""
        return next(folder for folder in (path, *path.parents) if folder in self.folders)

    def manifest(self, crate: Crate) -> str:
        text = (self.source / crate.folder / "Cargo.toml").read_text("utf-8")
        text = text.replace(f'name = "{crate.name}"', f'name = "{crate.package}"', 1)
        if self.repository:
            text = text.replace("\npublish = ", "\nrepository.workspace = true\npublish = ", 1)
        if "\n[lib]\n" not in text:
            text += "\n[lib]\n"
        return self.dependencies(text.replace("\n[lib]\n", f'\n[lib]\nname = "{crate.library}"\n'))

    def dependencies(self, manifest: str) -> str:
        """Renames the public crates, and drops our others, on which only tests depend."""
        for name in re.findall(r"^([\w-]+) = \{ path = ", self.root, re.M):
            if name not in self.crates:
                manifest = re.sub(rf"(?m)^{name} = .*\n", "", manifest)
        for crate in self.crates.values():
            if crate.package != crate.name:
                manifest = manifest.replace(
                    f"\n{crate.name} = {{ path", f'\n{crate.name} = {{ package = "{crate.package}", path'
                )
        return manifest

    def readme(self, crate: Crate) -> str:
        """Returns the crate's README, or makes one from its description."""
        names = f"The package is `{crate.package}`, and your code imports it as `{crate.library}`."
        if not self.repository:
            names += "\nIt is in no registry: unpack all packages, and give each a line under `[patch.crates-io]`."
        file = self.workspace / crate.folder / "README.md"
        if file.exists():
            _, summary, rest = file.read_text("utf-8").split("\n\n", 2)
            return f"# {crate.package}\n\n{summary}\n\n{names}\n\n{rest}"

        def link(name: str) -> str:
            other = self.crates[name]
            url = self.url(other.folder / "README.md")
            return f"[`{other.package}`]({url})" if url else f"`{other.package}`"

        return (
            f"# {crate.package}\n\n{crate.description}\n\n"
            f"This crate belongs to the Raft library {link(CORE)}, and works only with the same version of it.\n"
            f"To write a replicated service, begin with {link(f'{CORE}-host')}.\n\n{names}\n"
        )

    def url(self, path: Path) -> str | None:
        """Returns where a file is published: in its exported form, if that differs for a user."""
        if not self.repository:
            return None

        for crate in self.crates.values():
            if path == crate.folder / "README.md":
                return f"https://crates.io/crates/{crate.package}/{self.version}"
            if str(path) in GUIDES and self.owner(path) == crate.folder:
                return f"https://docs.rs/{crate.package}/{self.version}/{crate.library}/{GUIDES[str(path)]}/"

        kind = "tree" if (self.source / path).is_dir() else "blob"
        return f"{self.repository}/{kind}/{self.commit}/{path}"

    def comments(self, file: Path, code: str) -> str:
        """Rewrites each doc comment as a page, and leaves the code as it is."""

        def rewrite(run: re.Match[str]) -> str:
            marker = run["marker"]
            text = re.sub(rf"(?m)^{marker} ?", "", run[0])
            page = self.page(file, text)
            lines = (f"{marker} {line}".rstrip() + "\n" for line in page.splitlines())
            return run[0] if page == text else "".join(lines)

        code = re.sub(r"(?ms)^/\*[*!].*?\*/", lambda block: self.page(file, block[0]), code)
        return re.sub(r"(?m)^(?P<marker> *//[/!]).*\n(?:(?P=marker).*\n)*", rewrite, code)

    def page(self, file: Path, text: str) -> str:
        for pattern, replacement in CHECKOUT_ONLY:
            pattern = pattern.replace(" ", r"\s")
            # A sentence that goes takes the space before it along.
            text = re.sub(f" ?{pattern}" if pattern.startswith(START) else pattern, replacement, text)
        return self.links(file, self.names(text))

    def names(self, text: str) -> str:
        checkout = r'(path = "\.\./telegraph/[^"]*"|git = "file:///path/to/telegraph")'
        text = re.sub(checkout, f'version = "{self.version}"', text)
        for crate in self.crates.values():
            # Commands with `-p` run in a clone, which keeps its names.
            pattern = rf"(?<![\w/#-])(?<!-p ){crate.name}(?![\w/-])"
            if crate.name == CORE:
                # Elsewhere, this is the name of the project, of its folder or of its program.
                quoted = rf"(?<!program `)(?<!at `)(?<=`){pattern}(?=`(?!:|\sprogram))"
                pattern = rf"{pattern}(?= = )|{quoted}"
            text = re.sub(pattern, crate.package, text)
        return text

    def links(self, file: Path, text: str) -> str:
        """Points links that leave the package to the repository. Without a URL, they name the path."""
        package = self.owner(file)
        # A registry shows the README without the files around it.
        is_alone = file == package / "README.md" and bool(self.repository)

        def outside(link: str) -> Path | None:
            name = link.partition("#")[0]
            path = Path(os.path.normpath(file.parent / name))
            is_file = name and ":" not in name and (self.source / path).exists()
            # In rustdoc, a bare name is that of an item, even if a folder has it too.
            is_item = file.suffix == ".rs" and name.isidentifier()
            return path if is_file and not is_item and (is_alone or self.owner(path) != package) else None

        def inline(found: re.Match[str]) -> str:
            if not (path := outside(found["link"])):
                return found[0]
            if url := self.url(path):
                return f"[{found['text']}]({url}{found['anchor']})"
            return f"{found['text']} (`{path}` in the repository)"

        def definition(found: re.Match[str]) -> str:
            if not (path := outside(found["link"])):
                return found[0]
            if url := self.url(path):
                return f"{found['label']} {url}{found['anchor']}\n"
            return f'{found["label"]} # "{path} in the repository"\n'

        def beside(found: re.Match[str]) -> str:
            if not (path := outside(found["link"])):
                return found[0]
            url = self.url(path)
            name = f"[`{path}`]({url})" if url else f"`{path}`"
            return f"{name}{found['bold']} of the repository"

        link = r"(?P<link>[^\s#)]+)(?P<anchor>[^\s)]*)"
        text = re.sub(rf"\[(?P<text>[^\[\]]*)\]\({link}\)", inline, text)
        text = re.sub(rf"(?m)^(?P<label>\[[^\]]+\]:) {link}\n", definition, text)
        return re.sub(r"`(?P<link>[^`\s]+)`(?P<bold>\**)\sbeside\sthis\sfile", beside, text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("source", type=Path, help="the files of a commit")
    parser.add_argument("workspace", type=Path, help="the directory to write")
    parser.add_argument("name", help="the name of raft-core's package")
    parser.add_argument("--prefix", action="store_true", help="let all other names begin with it")
    parser.add_argument("--repository", help="the URL to which documents link")
    parser.add_argument("--commit", help="the commit to which they link there")
    Export(parser.parse_args()).write()


if __name__ == "__main__":
    main()
