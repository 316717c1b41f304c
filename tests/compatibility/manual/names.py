"""Checks that what the text of a release's manual names is still there.

    names.py RELEASE PAGES PROGRAMS BUILT

RELEASE is the directory of build-release.sh, PROGRAMS has the present programs, and BUILT has
cargo's messages about the project of project.py. Run it in the root of the present tree.
"""

import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

PROGRAMS = [
    "telegraph",
    "telegraph-manager",
    "telegraph-relay",
    "raft-core",
    "examples/seats",
    "examples/own_main",
]

INTENDED = Path("tests/compatibility/breaks/flags.txt")

# These tell the project's history, or are for those who change it.
NOT_THE_MANUAL = re.compile(
    r"CHANGELOG|CONTRIBUTING|ARCHITECTURE|contributing/|tests/|internals|upgrading|compatibility"
)

# These look like paths of our crates, but are log targets, or belong to examples and other crates.
NO_PATHS = re.compile(
    r"telegraph_manager::audit|raft_core_host::admin|Reply::|ServerConfig::builder"
    r"|Handle::current|(clap|i64|rustls|schemars|serde_json|tokio|url|uuid)::"
)

# Rustdoc finds neither a method behind `Deref`, nor an item two modules deep.
BEYOND_RUSTDOC = {"TypedNode::node", "KeyChoice::Keep"}

# "The --discovery options" are a family of flags.
FLAG = re.compile(r"(?<![\w-])--(?!discovery options)[a-z][a-z0-9-]+")
VARIABLE = re.compile(r"\b[A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+\b")
FLAG_IN_HELP = re.compile(r"^ +(?:-\w, )?(--[a-z][a-z0-9-]+)", re.MULTILINE)
COMMANDS_IN_HELP = re.compile(r"^(?!Options|Arguments|Usage)[A-Z].*:\n((?:  .*\n)+)", re.MULTILINE)
COMMAND_IN_HELP = re.compile(r"^  ([a-z][a-z-]+)(?:  |$)", re.MULTILINE)
PUBLIC_MODULE = re.compile(r"^pub (?:mod (\w+)|use [^;]*?\b([a-z_]+)[;,}])", re.MULTILINE)


def manual(pages: Path) -> str:
    files = [file.relative_to(pages) for file in pages.rglob("*.md")]
    files = [file for file in files if not NOT_THE_MANUAL.search(str(file))]
    return "\n".join((pages / file).read_text("utf-8") for file in files)


def offered(program: Path, command: tuple[str, ...] = ()) -> set[str]:
    """Returns what the help of a command and of those below it has, each flag with its command."""
    call = [str(program), *command, "--help"]
    text = subprocess.run(call, capture_output=True, text=True, env={"LANG": "C"}).stdout
    names = {" ".join((*command, flag)) for flag in FLAG_IN_HELP.findall(text)}
    names |= set(VARIABLE.findall(text))

    for word in COMMAND_IN_HELP.findall("".join(COMMANDS_IN_HELP.findall(text))):
        if word != "help" and word not in command:
            names |= {" ".join((*command, word))} | offered(program, (*command, word))
    return names


def is_named(name: str, text: str) -> bool:
    """A page may name a flag apart from its command."""
    parts = re.split(" (?=--)", name)
    return all(re.search(rf"(?<![\w-]){re.escape(part)}(?![\w-])", text) for part in parts)


def lost_from_programs(text: str, old: Path, new: Path) -> list[str]:
    lost = []
    for program in PROGRAMS:
        named = {it for it in offered(old / program) if is_named(it, text)}
        if not named:
            sys.exit(f"the help of {old / program} has no name of the manual")
        print(f"{program}: {len(named)} commands, flags and variables")
        lost += [f"{program} {name}" for name in named - offered(new / program)]
    return list(set(lost) - set(INTENDED.read_text("utf-8").splitlines()))


def words_of_product(root: Path) -> set[str]:
    """Returns the words in the sources of libraries and programs, and in what deploys them."""
    folders = [folder for folder in root.iterdir() if folder.name not in {"target", "benches"}]
    files = [file for folder in folders for file in folder.glob("**/src/**/*.rs")]
    files += [it for it in (root / "deploy").rglob("*") if it.suffix in {".sh", ".yml", ".yaml"}]
    files = [it for it in files if not re.search(r"\btests?\b", str(it.relative_to(root)))]
    return {word for file in files for word in re.findall(r"[\w-]+", file.read_text("utf-8"))}


def lost_from_sources(text: str, release: Path, programs: Path) -> list[str]:
    """Finds the metrics, and the flags and variables that no help shows, as those of scripts."""
    old = words_of_product(release)
    names = set(FLAG.findall(text)) | set(VARIABLE.findall(text))
    # The sources name a metric without its prefix.
    for metric in re.findall(r"\b(?:raft|telegraph)_[a-z_]+\b", text):
        endings = [metric.split("_", parts)[-1] for parts in range(3)]
        names.add(next((it for it in endings if it in old), metric))

    # Hosts and managers derive their variables from their flags, and their help shows them.
    derived = {name.split()[-1] for name in offered(programs / "telegraph-manager")}
    named = {it for it in names & old if not it.startswith("SEATS_") and it not in derived}
    print(f"sources: {len(named)} metrics, flags and variables")
    return list(named - words_of_product(Path.cwd()))


def artifact_folders(built: Path) -> set[Path]:
    """Returns the folders of all compiled crates. Cargo gives each crate its own."""
    messages = map(json.loads, built.read_text("utf-8").splitlines())
    return {Path(file).parent for message in messages for file in message.get("filenames", [])}


def our_libraries(built: Path) -> dict[str, tuple[Path, Path]]:
    """Returns the root file and the compiled library of each of our crates."""
    libraries = {}
    for message in map(json.loads, built.read_text("utf-8").splitlines()):
        target = message.get("target", {})
        is_ours = message.get("package_id", "").startswith("path+")
        if is_ours and target.get("kind") == ["lib"]:
            libraries[target["name"]] = (Path(target["src_path"]), Path(message["filenames"][0]))
    return libraries


def scopes(crate: str, root: Path) -> list[str]:
    """Returns where a page may mean a path to begin: at a crate, or at one of its modules."""
    modules = {module or used for module, used in PUBLIC_MODULE.findall(root.read_text("utf-8"))}
    return [f"{crate}::"] + [f"{crate}::{module}::" for module in sorted(modules)]


def lost_from_crates(text: str, built: Path) -> list[str]:
    """Lets rustdoc look for each Rust path in every scope, and reads its warnings."""
    prose = re.sub(r"```.*?```", "", text, flags=re.DOTALL)
    paths = {it for it in re.findall(r"`([A-Za-z_]\w*(?:::\w+)+)", prose) if not NO_PATHS.match(it)}
    libraries = our_libraries(built)
    prefixes = [""] + [it for crate, (root, _) in libraries.items() for it in scopes(crate, root)]
    links = [(path, prefix + path) for path in sorted(paths) for prefix in prefixes]

    with tempfile.TemporaryDirectory() as directory:
        source = Path(directory, "links.rs")
        lines = [f"/** [{link}] */ pub struct Link{nth};" for nth, (_, link) in enumerate(links)]
        source.write_text("\n".join(lines), "utf-8")
        call = ["rustdoc", str(source), f"--out-dir={directory}"]
        call += ["--edition=2024", "--error-format=short"]
        call += [f"--extern={crate}={library}" for crate, (_, library) in libraries.items()]
        call += [f"-Ldependency={folder}" for folder in artifact_folders(built)]
        warnings = subprocess.run(call, capture_output=True, text=True, check=True).stderr

    unresolved = set(re.findall(r"unresolved link to `([\w:]+)`", warnings))
    if not unresolved:
        sys.exit("rustdoc has not reported the links that cannot exist")
    print(f"crates: {len(paths)} paths")
    return list(paths - BEYOND_RUSTDOC - {path for path, link in links if link not in unresolved})


def main() -> None:
    release, pages, programs, built = (Path(argument) for argument in sys.argv[1:])
    text = manual(pages)
    lost = lost_from_programs(text, release / "programs", programs)
    lost += lost_from_sources(text, release / "source", programs)
    lost += lost_from_crates(text, built)
    if lost:
        sys.exit("The manual of the release names what is gone:\n  " + "\n  ".join(sorted(lost)))


if __name__ == "__main__":
    main()
