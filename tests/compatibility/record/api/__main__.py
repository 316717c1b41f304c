"""Writes api.rs, features.json and descriptors.bin of a checkout. Started by api.sh."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

from items import Json, Libraries
from pins import Pins

INTERNAL_PACKAGES = {
    "raft-core-benches",
    "telegraph-benches",
    "telegraph-features",
    "telegraph-system-tests",
    "telegraph-test-support",
}
INTERNAL_FEATURES = {"fuzzing"}
# These add no public path, and the tests are built without them.
PROGRAM_FEATURES = {"otlp", "tools"}


def cargo(checkout: Path, *arguments: str) -> list[Json]:
    command = ["cargo", *arguments, "--locked"]
    output = subprocess.run(command, cwd=checkout, check=True, stdout=subprocess.PIPE).stdout
    return [json.loads(line) for line in output.splitlines()]


def main(checkout: Path, out: Path) -> None:
    [metadata] = cargo(checkout, "metadata", "--no-deps", "--format-version=1")
    features = {
        package["name"]: {
            name: enables
            for name, enables in package["features"].items()
            if name not in INTERNAL_FEATURES
        }
        for package in metadata["packages"]
        if package["name"] not in INTERNAL_PACKAGES
        and any("lib" in target["kind"] for target in package["targets"])
    }
    (out / "features.json").write_text(json.dumps(features, indent=2, sort_keys=True) + "\n")

    arguments = ["doc", "--lib", "--no-deps", "--message-format=json-render-diagnostics"]
    for package, names in features.items():
        arguments.append(f"--package={package}")
        arguments += [f"--features={package}/{name}" for name in names.keys() - PROGRAM_FEATURES]
    [generated] = [
        Path(message["out_dir"])
        for message in cargo(checkout, *arguments)
        if "out_dir" in message and "telegraph-proto" in message["package_id"]
    ]
    shutil.copyfile(generated / "descriptors.bin", out / "descriptors.bin")

    documents = Path(metadata["target_directory"]) / "doc"
    pins = Pins(Libraries(documents, sorted(name.replace("-", "_") for name in features)))
    earlier = [file for file in out.parent.glob("*/api.rs") if file.parent != out]
    (out / "api.rs").write_text(pins.source(earlier))
    print(*pins.gaps, f"{len(pins.lines)} pins, {len(pins.gaps)} gaps", sep="\n")


main(Path(sys.argv[1]), Path(sys.argv[2]))
