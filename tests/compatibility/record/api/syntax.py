"""Types, bounds and generics of rustdoc's JSON as Rust source."""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from items import Item, Json, Libraries, Unnameable, tagged

PRELUDE = set("""
    std::boxed::Box std::clone::Clone std::cmp::Eq std::cmp::Ord std::cmp::PartialEq
    std::cmp::PartialOrd std::convert::From std::convert::Into std::default::Default
    std::marker::Copy std::marker::Send std::marker::Sized std::marker::Sync std::marker::Unpin
    std::option::Option std::result::Result std::string::String std::vec::Vec
""".split())


def angled(parts: Iterable[str]) -> str:
    text = ", ".join(parts)
    return f"<{text}>" if text else ""


@dataclass(frozen=True)
class Generics:
    names: tuple[str, ...] = ()
    conditions: tuple[str, ...] = ()

    def __add__(self, other: "Generics") -> "Generics":
        return Generics(self.names + other.names, self.conditions + other.conditions)

    @property
    def types(self) -> list[str]:
        return [name for name in self.names if not name.startswith("'")]

    @property
    def parameters(self) -> str:
        return angled(sorted(self.names, key=lambda name: name in self.types))

    @property
    def where(self) -> str:
        return f" where {', '.join(self.conditions)}" if self.conditions else ""


@dataclass(frozen=True)
class Syntax:
    libraries: Libraries
    # Ids are looked up in this item's document.
    item: Item
    # Replacements of `Self` and of an elided lifetime.
    self_type: str = "Self"
    elided: str = "'_"
    # Further bounds of each type that is known only by its bounds.
    also: str = ""

    def type(self, value: Json) -> str:
        kind, inner = tagged(value or {"tuple": []})
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic" | "primitive":
                return {"Self": self.self_type, "never": "!"}.get(inner, str(inner))
            case "tuple":
                return f"({', '.join(map(self.type, inner))}{',' * (len(inner) == 1)})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref":
                lifetime = f"{self.lifetime(inner['lifetime'])} ".removeprefix("'_ ")
                return f"&{lifetime}{'mut ' * inner['is_mutable']}{self.type(inner['type'])}"
            case "impl_trait":
                return f"(impl {self.bounds(inner)}{self.also})"
            case "dyn_trait":
                bounds = [{"trait_bound": trait} for trait in inner["traits"]]
                bounds += [{"outlives": inner["lifetime"]}] if inner["lifetime"] else []
                return f"(dyn {self.bounds(bounds)})"
            case "qualified_path":
                owner = self.type(inner["self_type"])
                return f"<{owner} as {self.path(inner['trait'])}>::{inner['name']}"
            case "function_pointer":
                inputs = [type for _, type in inner["sig"]["inputs"]]
                return f"{self.binder(inner)}fn{self.call(inputs, inner['sig']['output'])}"
        raise Unnameable(f"no syntax for a {kind}")

    def path(self, path: Json, associated: Iterable[str] = ()) -> str:
        name = self.libraries.name(self.item.sibling(path["id"]))
        name = name.split("::")[-1] if name in PRELUDE else name
        if not path["args"]:
            return name + angled(associated)
        kind, inner = tagged(path["args"])
        if kind == "parenthesized":
            return name + self.call(inner["inputs"], inner["output"])
        arguments = [*map(self.argument, inner["args"]), *associated]
        for constraint in inner["constraints"]:
            kind, to = tagged(constraint["binding"])
            if kind == "equality":
                arguments.append(f"{constraint['name']} = {self.argument(to)}")
            else:
                arguments.append(f"{constraint['name']}: {self.bounds(to)}{self.also}")
        return name + angled(arguments)

    def bounds(self, bounds: Json) -> str:
        return " + ".join(map(self.bound, bounds))

    def generics(self, generics: Json) -> Generics:
        names, conditions = [], []
        for parameter in generics["params"]:
            kind, inner = tagged(parameter["kind"])
            if kind == "const":
                raise Unnameable("no syntax for a const parameter")
            if inner.get("is_synthetic"):
                continue
            names.append(parameter["name"])
            text = self.bounds(inner["bounds"]) if kind == "type" else " + ".join(inner["outlives"])
            conditions += [f"{parameter['name']}: {text}"] if text else []
        for kind, inner in map(tagged, generics["where_predicates"]):
            if kind != "bound_predicate":
                raise Unnameable(f"no syntax for a {kind}")
            subject = self.binder(inner) + self.type(inner["type"])
            conditions.append(f"{subject}: {self.bounds(inner['bounds'])}")
        return Generics(tuple(names), tuple(conditions))

    def bound(self, bound: Json) -> str:
        kind, inner = tagged(bound)
        if kind == "outlives":
            return self.lifetime(inner)
        if kind == "use":
            names = (self.lifetime(tagged(name)[1]) for name in inner)
            return f"use<{', '.join(names)}>".replace("Self", self.self_type)
        maybe = "?" if inner.get("modifier") == "maybe" else ""
        return self.binder(inner) + maybe + self.path(inner["trait"])

    def argument(self, argument: Json) -> str:
        kind, inner = tagged(argument)
        if kind == "const":
            return str(inner["expr"])
        return self.lifetime(inner) if kind == "lifetime" else self.type(inner)

    def call(self, inputs: Json, output: Json) -> str:
        inside = replace(self, elided="'_")
        result = f" -> {inside.type(output)}" if output else ""
        return f"({', '.join(map(inside.type, inputs))}){result}"

    def lifetime(self, name: str | None) -> str:
        return self.elided if name is None or name == "'_" else name

    @staticmethod
    def binder(owner: Json) -> str:
        names = angled(parameter["name"] for parameter in owner["generic_params"])
        return f"for{names} " if names else ""
