"""Runs the mutants that cargo-mutants lists. Started by mutants.sh, in a copy of the workspace.

A build for each mutant would take most of the time. So each function gets its mutated bodies beside
its own, and the variable MUTANT chooses among them when a test starts.
"""

import argparse
import hashlib
import json
import os
import random
import re
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

# With these arguments, three packages use one build of their dependencies.
SHARED = "-p raft-core -p peer-messaging -F raft-core/testing,raft-core/tools"

# Package, other arguments of its build, its sources, files to mutate, choice of its unit tests.
PARTS = {
    "log": ("raft-core-base", "", "raft-core/base/src/log", "wal.rs wal/**",
            "log:: --skip three_changes"),
    "sessions": ("raft-core", SHARED, "raft-core/src",
                 "consensus/sessions.rs consensus/sessions/**", "consensus::"),
    "apply": ("identity-store", SHARED, "identity-store/src", "apply.rs apply/**", ""),
    "outbox": ("peer-messaging", SHARED, "peer-messaging/src",
               "store/delivery/outbox.rs store/delivery/receipt.rs", ""),
}

# As rustfmt leaves it: up to the first brace that ends a line.
SIGNATURE = re.compile(r"^[^/\n]*\bfn .*?\{$", re.MULTILINE | re.DOTALL)

# Returns the chosen mutant. With REACHED, also lists in that file the functions that run.
SWITCH = """
fn mutant(function: usize) -> usize {
    use std::sync::{LazyLock, Once};
    use std::{env::var, fs::File, io::Write};
    static CHOSEN: LazyLock<usize> = LazyLock::new(|| var("MUTANT").unwrap().parse().unwrap());
    static SEEN: [Once; 4096] = [const { Once::new() }; 4096];
    SEEN[function].call_once(|| {
        if let Ok(path) = var("REACHED") {
            let mut file = File::options().append(true).open(path).unwrap();
            file.write_all(format!("{function} ").as_bytes()).unwrap();
        }
    });
    *CHOSEN
}
"""


def output(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def offset(text, place):
    before = text.split("\n")[: place["line"] - 1]
    return sum(len(line) + 1 for line in before) + place["column"] - 1


class Part:
    def __init__(self, name):
        self.package, self.arguments, sources, files, self.choice = PARTS[name]
        self.root = sources.partition("/src")[0] + "/src/lib.rs"
        files = [f"--file={sources}/{file}" for file in files.split()]
        listed = output("cargo", "mutants", "--list", "--json", "-p", self.package, *files)
        self.mutants = json.loads(listed)
        paths = {self.root, *(mutant["file"] for mutant in self.mutants)}
        self.texts = {path: Path(path).read_text() for path in paths}
        self.bodies = {}
        for number, mutant in enumerate(self.mutants, 1):
            text = self.texts[mutant["file"]]
            start, end = (offset(text, mutant["span"][side]) for side in ("start", "end"))
            mutant.update(number=number, edit=(start, end, mutant["replacement"]), viable=True)
            mutant["body"] = self.body_of(mutant, text)

    def body_of(self, mutant, text):
        """Numbers the body around a mutant. None if it cannot be chosen while a test runs."""
        if not mutant["function"]:
            return None
        start, end = (offset(text, mutant["function"]["span"][side]) for side in ("start", "end"))
        head = SIGNATURE.search(text, text.rfind("\n", 0, start) + 1)
        if re.search(r"const fn|->.*\bimpl\b", head[0]):
            return None
        return self.bodies.setdefault((mutant["file"], head.end(), end - 1), len(self.bodies))

    def write(self, alone):
        """Writes the sources with all viable bodies, each marked, and with the mutant `alone`."""
        edits = {path: [] for path in self.texts}
        for (path, first, last), body in self.bodies.items():
            text, arms = self.texts[path], ""
            for mutant in self.mutants:
                if mutant["body"] == body and mutant["viable"]:
                    (start, end, new), number = mutant["edit"], mutant["number"]
                    code = f"{text[first:start]}{new} {text[end:last]}"
                    arms += f"\n// mutant {number}\n{number} => return {{{code}}},"
            switch = f"match crate::mutant({body}) {{{arms}\n// mutant 0\n_ => {{}} }}"
            edits[path].append((first, first, switch))
        if alone:
            edits[alone["file"]].append(alone["edit"])
        for path, text in self.texts.items():
            for start, end, new in sorted(edits[path], reverse=True):
                text = text[:start] + new + text[end:]
            Path(path).write_text(text + (SWITCH if path == self.root else ""))

    def build(self, alone=None):
        """Returns the test program, less the bodies that do not compile; None if `alone` fails."""
        while True:
            self.write(alone)
            command = f"cargo test --no-run --lib --message-format json -p {self.package}"
            built = subprocess.run(f"{command} {self.arguments}".split(), capture_output=True)
            lines = [json.loads(line) for line in built.stdout.splitlines()]
            if built.returncode == 0:
                own = [it for it in lines if it.get("executable")]
                own = next(it for it in own if it["target"]["src_path"].endswith(self.root))
                return shutil.copy(own["executable"], f"../test-{alone['number'] if alone else 0}")
            messages = [it["message"] for it in lines if "message" in it]
            errors = [it for it in messages if it["level"] == "error"]
            if alone and errors:
                return None
            spans = [span for error in errors for span in error["spans"] if span["is_primary"]]
            broken = {mutant_at(span) for span in spans} - {0}
            if not broken:
                sys.exit("".join(error["rendered"] for error in errors) + built.stderr.decode())
            for number in broken:
                self.mutants[number - 1]["viable"] = False

    def run(self, program, test, number, limit, **variables):
        """Runs one test. Returns its outcome, its seconds, and its seconds on a processor."""
        with tempfile.TemporaryDirectory() as scratch:
            variables.update(MUTANT=str(number), TMPDIR=scratch, RUST_BACKTRACE="0")
            began = time.monotonic()
            child = subprocess.Popen(
                [os.path.abspath(program), "--exact", test], cwd=Path(self.root).parent.parent,
                env=os.environ | variables, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                process_group=0)
            # A mutant may allocate without end.
            resource.prlimit(child.pid, resource.RLIMIT_DATA, (4 << 30, 4 << 30))
            timer = threading.Timer(limit, os.killpg, (child.pid, signal.SIGKILL))
            timer.start()
            _, child.returncode, usage = os.wait4(child.pid, 0)
            timer.cancel()
            took = time.monotonic() - began
        outcome = "passed" if child.returncode == 0 else "timed out" if took >= limit else "killed"
        return outcome, took, usage.ru_utime + usage.ru_stime

    def measure(self, program, test):
        """Runs a test without a mutant. Returns its cost, name, time limit and bodies reached."""
        with tempfile.NamedTemporaryFile("r") as reached:
            outcome, took, cost = self.run(program, test, 0, 900, REACHED=reached.name)
            if outcome != "passed":
                sys.exit(f"{test} fails without a mutant")
            return cost + took / 10, test, 10 + 5 * took, set(map(int, reached.read().split()))

    def judge(self, mutant, program, original, tests):
        """Runs the tests that reach a mutant, cheapest first. Returns the outcome and its test."""
        number, result = mutant["number"], ("survived", "")
        for _, test, limit, reached in tests:
            if mutant["body"] is not None and mutant["body"] not in reached:
                continue
            outcome = self.run(program, test, number, limit)[0]
            if outcome == "passed":
                continue
            # A failure has to repeat itself, and the original has to pass with time to spare.
            again = self.run(program, test, number, limit)[0]
            if again != "passed" and self.run(original, test, 0, limit / 2)[0] == "passed":
                result = outcome, test
                break
            print(f"  not counted, because it is unsteady: {test} with {mutant['name']}")
        if program != original:
            os.remove(program)
        print(f"  {result[0]}: {mutant['name']} {result[1]}", file=sys.stderr)
        return result


def mutant_at(span):
    """Returns the number of the mutant in whose body the compiler reports an error, or 0."""
    while span["expansion"]:
        span = span["expansion"]["span"]
    before = Path(span["file_name"]).read_bytes()[: span["byte_start"]]
    return int([0, *re.findall(rb"// mutant (\d+)", before)][-1])


def examine(name, options):
    """Prints the counts and survivors of a part. Returns whether enough mutants were noticed."""
    part, record = Part(name), Path(f"../{name}.json")
    results = json.loads(record.read_text()) if options.again else {}
    order = sorted(part.mutants,
                   key=lambda it: hashlib.sha256(f"{options.seed} {it['name']}".encode()).digest())
    if options.again:
        if results.keys() - {it["name"] for it in order}:
            sys.exit(f"the code of {name} has changed since the last run")
        left = {key for key in results if results[key][0] in ("survived", "timed out")}
        order = [it for it in order if it["name"] in left]
    original = part.build()
    tests = re.findall(r"(\S+): test", output(original, "--list", *part.choice.split()))
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        tests, running = sorted(pool.map(lambda test: part.measure(original, test), tests)), {}
        for mutant in order:
            if len(running) == options.sample and not options.again:
                break
            program = part.build(mutant) if mutant["body"] is None else original
            if program and mutant["viable"]:
                running[mutant["name"]] = pool.submit(part.judge, mutant, program, original, tests)
            else:
                results[mutant["name"]] = "unviable", ""
        results |= {key: future.result() for key, future in running.items()}
    for path, text in part.texts.items():
        Path(path).write_text(text)
    record.write_text(json.dumps(results, indent=1, sort_keys=True))
    killed, hung, survived = (sorted(key for key in results if results[key][0] == outcome)
                              for outcome in ("killed", "timed out", "survived"))
    viable = len(killed + hung + survived)
    print(f"{name}: {len(part.mutants)} candidates, {len(results)} drawn, {viable} viable, "
          f"{len(killed)} killed, {len(hung)} timed out, {len(survived)} survived", *survived,
          sep="\n  ")
    return 100 * len(killed + hung) >= 85 * viable > 0


def main():
    parser = argparse.ArgumentParser("mutants.sh")
    parser.add_argument("--seed", type=int, default=random.randrange(100_000))
    parser.add_argument("--sample", type=int, default=80)
    parser.add_argument("--all", dest="sample", action="store_const", const=None)
    parser.add_argument("--again", action="store_true")
    parser.add_argument("parts", nargs="*")
    options = parser.parse_args()
    if set(options.parts) - PARTS.keys():
        parser.error(f"the parts are {', '.join(PARTS)}")
    if not options.again:
        print(f"seed {options.seed}")
    sys.exit(not all([examine(name, options) for name in options.parts or PARTS]))


main()
