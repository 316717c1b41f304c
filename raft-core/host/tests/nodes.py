"""Runs three nodes of the example `seats` in the working directory."""

import json
import subprocess
import time
from collections.abc import Callable

NODES = (1, 2, 3)


def seats(arguments: str) -> str:
    return subprocess.run(["seats", *arguments.split()], capture_output=True, text=True).stdout


def start(node: int, flags: str = "") -> "subprocess.Popen[bytes]":
    hosts = ",".join(f"127.0.0.1:700{other}" for other in NODES)
    line = (
        f"seats serve --name node{node} --data-dir data{node} --bootstrap-expect 3 --tokens tokens "
        f"--advertise 127.0.0.1 --discovery-host {hosts} "
        f"--raft-listen 127.0.0.1:700{node} --rest-listen 127.0.0.1:800{node} {flags}"
    )
    with open(f"node{node}.log", "ab") as log:
        return subprocess.Popen(line.split(), stderr=log)


def wait_for(what: str, value: Callable[[], int]) -> int:
    deadline = time.monotonic() + 120
    while not (found := value()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.05)
    return found


def leader_of_all() -> int:
    """Returns the number of the leader if both others follow it, and otherwise 0."""
    members = json.loads(seats("status --json --data-dir data1") or "{}").get("members", [])
    members.sort(key=lambda member: member["role"])
    is_whole = [member["role"] for member in members] == ["follower", "follower", "leader"]
    return int(members[-1]["name"][-1]) if is_whole else 0
