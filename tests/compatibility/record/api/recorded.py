"""The pins that releases have recorded. Each is stored by the first release that has it."""

import re
from collections.abc import Iterable
from pathlib import Path

HELPERS = "use super::{is, send};"


def read(file: Path) -> list[str]:
    """Returns the pins of an api.rs, of which some have several lines."""
    body = file.read_text().partition(HELPERS)[2].strip()
    return re.split(r"\n(?! |\}|impl)", body)


def without_number(pin: str) -> str:
    return re.sub(r"\b([Pp]in)\d+", r"\1", pin)


def only_new(pins: list[str], earlier: Iterable[Path]) -> list[str]:
    known = {without_number(pin) for file in earlier for pin in read(file)}
    new = []
    for pin in pins:
        if without_number(pin) not in known:
            known.add(without_number(pin))
            new.append(pin)
    return new
