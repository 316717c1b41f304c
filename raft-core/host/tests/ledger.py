"""Takes the example `ledger` from an existing database through the loss of leaders and disks.

Run it in an empty directory, with `ledger` and `age-keygen` in PATH. The argument is the number of old rows.
"""

import contextlib
import http.client
import json
import os
import shutil
import sqlite3
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")
ROWS = int(sys.argv[1])
NODES = (1, 2, 3)
IP = f"127.{os.getpid() % 250 + 1}.17.1"
PATIENCE_SECONDS = 600
running: dict[int, subprocess.Popen[bytes]] = {}
acknowledged: list[str] = []


def until(what: str, holds: Callable[[], T]) -> T:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not (found := holds()):
        assert time.monotonic() < deadline, f"gave up waiting until {what}"
        assert all(node.poll() is None for node in running.values()), f"a node ended before {what}"
        time.sleep(0.2)
    return found


def ledger(line: str, code: int = 0, words: str = "") -> str:
    ended = subprocess.run(["ledger", *line.split()], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert ended.returncode == code and words in ended.stdout + ended.stderr, ended
    return ended.stdout


def flags(n: int) -> str:
    return (
        f"--db disk{n}/ledger.db --http {IP}:1800{n} --name n{n} --data-dir disk{n}/raft --advertise {IP} "
        f"--raft-listen {IP}:1700{n} --bootstrap-expect 3 --discovery-host {IP}:17001,{IP}:17002,{IP}:17003 "
        "--max-round-trip 500ms"
    )


def start(n: int, more: str = "") -> None:
    Path(f"disk{n}").mkdir(exist_ok=True)
    with open(f"n{n}.log", "a") as log:
        running[n] = subprocess.Popen(["ledger", "serve", *f"{flags(n)} {more}".split()], stderr=log)


def kill(n: int) -> None:
    running[n].kill()
    running.pop(n).wait()


def call(n: int, path: str, body: object = None) -> tuple[int, str]:
    with contextlib.closing(http.client.HTTPConnection(IP, 18000 + n, timeout=15)) as node:
        try:
            if body:
                node.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
            else:
                node.request("GET", path)
            response = node.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 503, str(error)


def post(n: int, reference: str, amount: int = 1) -> tuple[int, str]:
    return call(n, "/postings", {"reference": reference, "account": "new", "amount": amount})


def settle() -> None:
    until("all are ready", lambda: all(call(n, "/readyz")[0] == 200 for n in NODES))


def write(finished: threading.Event) -> None:
    """Repeats each posting at one node after another, until it is acknowledged with the right balance."""
    attempt = 0
    while not finished.wait(0.05):
        reference = f"new-{len(acknowledged)}"
        while (answer := post(NODES[attempt % 3], reference))[0] in (503, 504):
            attempt += 1
            time.sleep(0.05)
        assert json.loads(answer[1]) == {"Balance": len(acknowledged) + 1}, answer
        acknowledged.append(reference)
        attempt += 1


def see_writes() -> None:
    count = len(acknowledged)
    until("writes go on", lambda: len(acknowledged) > count + 5)


def old_row(nth: int) -> tuple[str, str, int]:
    return f"old-{nth}", f"account-{nth // 1000}", nth % 97


def check_rows() -> None:
    expected = [old_row(nth) for nth in range(ROWS)] + [(reference, "new", 1) for reference in acknowledged]
    for n in NODES:
        until(f"n{n} has caught up", lambda: call(n, "/balances/new")[0] == 200)
        with contextlib.closing(sqlite3.connect(f"disk{n}/ledger.db")) as db:
            assert db.execute("SELECT * FROM postings ORDER BY rowid").fetchall() == expected, f"n{n} differs"
    print(f"all nodes have {ROWS} old rows and {len(acknowledged)} acknowledged ones", flush=True)


def members() -> list[dict[str, object]]:
    status = subprocess.run("ledger cluster status --json --data-dir disk1/raft".split(), capture_output=True)
    return list(json.loads(status.stdout)["members"])


def restore(backup: str) -> None:
    ledger(f"cluster restore {backup} {flags(1)}", words="no writes until 2 of 3")
    start(1)
    until("n1 waits for the others", lambda: "not ready (restore:" in call(1, "/readyz")[1])
    start(2)
    start(3)
    settle()
    assert sum(member["votes"] is True for member in members()) == 3, "a node was ready before it had its vote"


def import_rows() -> None:
    Path("disk1").mkdir()
    with contextlib.closing(sqlite3.connect("disk1/ledger.db")) as db, db:
        db.execute("CREATE TABLE postings (reference TEXT, account TEXT, amount INTEGER)")
        db.executemany("INSERT INTO postings VALUES (?, ?, ?)", map(old_row, range(ROWS)))
    ledger(f"serve {flags(1)}", 2, "raft_core::import")
    shutil.rmtree("disk1/raft")
    ledger("import mistyped.db first.backup", 1, "has no data")

    importing = os.posix_spawnp("ledger", "ledger import disk1/ledger.db first.backup".split(), os.environ)
    _, status, usage = os.wait4(importing, 0)
    print(f"imported {Path('first.backup').stat().st_size >> 20} MiB with {usage.ru_maxrss >> 10} MiB of memory")
    assert status == 0 and usage.ru_maxrss < 48 << 10
    restore("first.backup")


def lose_leaders_and_disks() -> None:
    finished = threading.Event()
    writer = threading.Thread(target=write, args=[finished], daemon=True)
    writer.start()
    for _ in range(5):
        see_writes()
        leader = until("one leads", lambda: [int(str(it["name"])[1]) for it in members() if it["role"] == "leader"])[0]
        kill(leader)
        see_writes()
        start(leader)
        settle()

    for n in NODES:
        kill(n)
        shutil.rmtree(f"disk{n}")
        start(n)
        settle()
    see_writes()
    finished.set()
    writer.join()


def lose_everything() -> None:
    subprocess.run(["age-keygen", "-o", "backup.key"], check=True, capture_output=True)
    os.environ["LEDGER_BACKUP_RECIPIENTS"] = subprocess.check_output(["age-keygen", "-y", "backup.key"], text=True)
    running[2].terminate()
    assert running.pop(2).wait() == 0
    schedule = "--backup-dir backups"
    start(2, schedule)
    until("a scheduled backup exists", lambda: "host_last_backup_timestamp_seconds" in call(2, "/metrics")[1])
    backup = max(Path("backups").rglob("*.backup.age"))
    assert b"account-0" not in backup.read_bytes()

    for n in NODES:
        kill(n)
        shutil.rmtree(f"disk{n}")
        if n == 1:
            ledger(f"cluster restore first.backup {flags(1)}", 1, "nothing was restored")
    start(2, schedule)
    until("n2 waits for a restore", lambda: "ledger cluster restore" in call(2, "/readyz")[1])
    kill(2)
    restore(f"{backup} --identity backup.key")


try:
    ledger("cluster certs init")
    import_rows()
    lose_leaders_and_disks()
    check_rows()
    lose_everything()
    until("a retry gets its first reply", lambda: post(3, "new-0") == (200, '{"Balance":1}'))
    until("another request under that key is refused", lambda: post(3, "new-0", 2)[0] == 422)
    check_rows()
finally:
    for each in list(running):
        kill(each)
