"""The items in rustdoc's JSON, and the public paths that lead to them across crates."""

import json
import sys
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

Json = Any

FORMAT_VERSION = 57

# Rustdoc gives the place where a foreign item is defined, which is often private. The item is
# taken to be public in the longest of these modules that contains it, or else at its crate's root
# (std: one level below). If a new record does not compile for an unknown path, add the module.
FOREIGN_MODULES = """
    std::sync::atomic std::sync::mpsc axum::response axum::extract serde::de tokio::io tokio::net
    tokio::sync tokio::sync::broadcast tokio::sync::mpsc tokio::sync::oneshot tokio::sync::watch
    tokio::task tokio::time tokio_rustls::client tokio_rustls::server tokio_util::sync
    tonic::service tonic::transport futures_util::future rustls::pki_types rustls::pki_types::pem
    rustls::client http::request
""".split()

# Foreign items that are public outside the modules that define them.
FOREIGN_ITEMS = {
    "rustls::verify::ClientCertVerifier": "rustls::server::danger::ClientCertVerifier",
    "rustls::verify::ServerCertVerifier": "rustls::client::danger::ServerCertVerifier",
}

# Crates that users reach through another.
FACADES = {
    "alloc": "std",
    "axum_core": "axum",
    "clap_builder": "clap",
    "core": "std",
    "futures_core": "futures_util",
    "rustls_pki_types": "rustls::pki_types",
    "serde_core": "serde",
}


class Unnameable(Exception):
    """A pin cannot be written outside the library."""


def tagged(value: Json) -> tuple[str, Json]:
    """Splits a serialized enum into its variant and its content."""
    variant, content = (value, None) if isinstance(value, str) else next(iter(value.items()))
    return variant, content


@dataclass(frozen=True)
class Item:
    crate: str
    id: int
    document: Json = field(compare=False, repr=False)

    def __getitem__(self, key: str) -> Json:
        return self.document["index"][str(self.id)][key]

    def sibling(self, id: int) -> "Item":
        return Item(self.crate, id, self.document)

    def children(self, key: str) -> list["Item"]:
        return [self.sibling(id) for id in self.inner[key]]

    @property
    def kind(self) -> str:
        return tagged(self["inner"])[0]

    @property
    def inner(self) -> Json:
        return tagged(self["inner"])[1]

    @property
    def definition(self) -> tuple[str, ...]:
        """The kind and the defining path, which are the same in every crate's document."""
        summary = self.document["paths"].get(str(self.id))
        if summary is None:
            raise Unnameable("names a private item")
        return (summary["kind"], *summary["path"])

    @property
    def is_generated(self) -> bool:
        return bool(self["span"]) and "/out/telegraph." in self["span"]["filename"]


class Libraries:
    def __init__(self, documents: Path, crates: list[str]) -> None:
        self.crates = crates
        self.defined: dict[tuple[str, ...], Item] = {}
        self.impls: list[Item] = []
        self.paths: dict[Item, list[str]] = {}
        self.foreign: list[str] = []
        for root in [self.read(documents / f"{crate}.json") for crate in crates]:
            self.walk(root, root.crate)

    def name(self, reference: Item) -> str:
        """Returns a path by which a user can name the item."""
        _, crate, *modules, name = reference.definition
        if crate in self.crates:
            item = self.defined.get(reference.definition)
            if item is None or item not in self.paths:
                raise Unnameable(f"{name} has no public path")
            return min(self.paths[item], key=len)
        crate = FACADES.get(crate, crate)
        place = "::".join([crate, *modules, ""])
        known = [module for module in FOREIGN_MODULES if place.startswith(f"{module}::")]
        usual = f"std::{modules[0]}" if crate == "std" else crate
        longest: str = max(known or [usual], key=len)
        return FOREIGN_ITEMS.get(place + name, f"{longest}::{name}")

    def read(self, file: Path) -> Item:
        document = json.loads(file.read_text())
        if (found := document["format_version"]) != FORMAT_VERSION:
            sys.exit(f"rustdoc wrote format {found}; this reads {FORMAT_VERSION} (Rust 1.95)")
        for id in sorted(map(int, document["index"])):
            item = Item(file.stem, id, document)
            if item["crate_id"] != 0:
                continue
            if item.kind == "impl":
                self.impls.append(item)
            elif str(id) in document["paths"]:
                self.defined[item.definition] = item
        return Item(file.stem, document["root"], document)

    def resolve(self, reference: Item) -> Item | None:
        """Returns the item that is re-exported, unless it is foreign or in a hidden module."""
        if str(reference.id) in reference.document["paths"]:
            return self.defined.get(reference.definition)
        return reference if str(reference.id) in reference.document["index"] else None

    def walk(self, item: Item, path: str) -> None:
        self.paths.setdefault(item, []).append(path)
        for child in item.children("items") if item.kind == "module" else []:
            if child.kind != "use":
                self.walk(child, f"{path}::{child['name']}")
                continue
            target = self.resolve(child.sibling(child.inner["id"]))
            name = path if child.inner["is_glob"] else f"{path}::{child.inner['name']}"
            if target:
                self.walk(target, name)
            else:
                self.foreign.append(name)
