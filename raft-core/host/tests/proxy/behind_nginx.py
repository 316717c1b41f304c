"""Calls three nodes of `seats` through the nginx of docs/library/tenants.md. test-outside.sh runs this.

Python, Java and Node buy seats with their standard clients while the leader is killed. An EventSource
and a waiting query follow the sales, and both outlast the loss of all nodes.
"""

import itertools
import json
import os
import socket
import ssl
import subprocess
import sys
import time
import urllib.error
import urllib.request
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from nodes import NODES, leader_of_all, seats, start, wait_for

HERE = Path(__file__).parent
PROXY = "http://127.0.0.1:8000"
# With the usual timeouts, unoptimised nodes on a busy machine lose their leader again and again.
FLAGS = "--own-network 127.0.0.1/32=unlimited --token-rate 100 --token-requests 80 --max-round-trip 1s"


def post(path: str, body: Any, key: str = "") -> Any:
    headers = {"Authorization": f"Bearer {os.environ['TOKEN']}", "Content-Type": "application/json"}
    request = urllib.request.Request(PROXY + path, json.dumps(body).encode(), headers)
    if key:
        request.add_header("Idempotency-Key", key)
    while True:
        try:
            with urllib.request.urlopen(request) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            assert error.code in (429, 502, 503, 504), error.read()
            time.sleep(int(error.headers.get("Retry-After", 1)))


def buy() -> None:
    for order in itertools.takewhile(lambda _: not Path("closed").exists(), itertools.count()):
        name = f"python-{order}"
        print(name, json.dumps(post("/v1/commands", {"Buy": {"name": name}}, name)), flush=True)


def watch() -> None:
    """Prints each holder as soon as there is one."""
    nobody = post("/v1/queries?wait=1s", {"Holders": {"from": 1_000_000}})["hash"]
    seen = 0
    while True:
        names = post(f"/v1/queries?wait=10m&hash={nobody}", {"Holders": {"from": seen}})["value"]
        assert names, "a waiting query has returned without a change"
        print(*names, sep="\n", flush=True)
        seen += len(names)


def configure_nginx(token: str) -> None:
    page = HERE / "../../../../docs/library/tenants.md"
    guide = page.read_text().split("```nginx")[1].split("```")[0]
    # An EventSource cannot send a token, so a second server adds it.
    with_token = guide[guide.index("server {") :].replace(
        ":8000;", f':8004; proxy_set_header Authorization "Bearer {token}";'
    )
    paths = "".join(f"{kind}_temp_path .;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    Path("nginx.conf").write_text(
        "daemon off; master_process off; pid nginx.pid; events {}"
        f"http {{ access_log access.log; {paths} {guide} {with_token} }}"
    )


def accepts_tls12(port: int) -> bool:
    tls = ssl.create_default_context(cafile="certs/ca.pem")
    tls.load_cert_chain("certs/node.pem", "certs/node.key")
    tls.maximum_version = ssl.TLSVersion.TLSv1_2
    try:
        with tls.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="localhost"):
            return True
    except ssl.SSLError:
        return False


class Market:
    def __init__(self, cleanup: ExitStack) -> None:
        seats("certs init")
        self.cleanup = cleanup
        self.tokens = {
            name: seats(f"token add {name} --allow commands,queries,changes --tokens tokens").strip()
            for name in ("python", "java", "direct", "node", "watcher", "follower")
        }
        self.programs: dict[str, subprocess.Popen[bytes]] = {}
        self.nodes: dict[int, subprocess.Popen[bytes]] = {}

    def start(self, node: int) -> None:
        self.nodes[node] = self.cleanup.enter_context(start(node, FLAGS))
        self.cleanup.callback(self.nodes[node].kill)

    def kill(self, node: int) -> None:
        self.nodes[node].kill()
        self.nodes[node].wait()

    def run(self, name: str, *line: str | Path) -> None:
        with open(f"{name}.out", "wb") as output:
            process = subprocess.Popen(line, stdout=output, env={**os.environ, "TOKEN": self.tokens.get(name, "")})
        self.programs[name] = self.cleanup.enter_context(process)
        self.cleanup.callback(process.kill)

    def lines(self, name: str) -> list[str]:
        assert not self.programs[name].poll(), f"{name} has failed"
        return Path(f"{name}.out").read_text().split("\n")[:-1]

    def await_more(self, names: list[str]) -> None:
        """Waits for more sales of each buyer than it can have under way."""
        goals = {name: len(self.lines(name)) + (5 if name in ("python", "node") else 100) for name in names}
        for name, enough in goals.items():
            wait_for(f"progress of {name}", lambda: len(self.lines(name)) >= enough)

    def close(self, buyers: list[str]) -> None:
        Path("closed").touch()
        assert all(self.programs[name].wait(120) == 0 for name in buyers)
        Path("closed").unlink()


def trade(market: Market) -> None:
    for node in NODES:
        market.start(node)
    wait_for("a leader", leader_of_all)
    assert accepts_tls12(8001) and not accepts_tls12(7001), "only callers may use TLS 1.2"
    configure_nginx(market.tokens["follower"])
    market.run("nginx", "nginx", "-p", Path.cwd(), "-c", "nginx.conf", "-e", "nginx.log")
    wait_for("nginx", Path("nginx.pid").exists)
    feed = "http://127.0.0.1:8004/v1/changes?after=T0-I0"
    market.run("follower", "node", "--no-warnings", "--experimental-eventsource", HERE / "follower.mjs", feed)
    market.run("watcher", sys.executable, __file__, "watch")

    # Without the proxy, Java sends all requests on one HTTP/2 connection.
    keytool = "keytool -importcert -noprompt -file certs/ca.pem -keystore trust -storepass public"
    subprocess.run(keytool.split(), check=True)
    trust = ["-Djavax.net.ssl.trustStore=trust", "-Djavax.net.ssl.trustStorePassword=public"]
    market.run("direct", "java", *trust, HERE / "Buyer.java", "https://localhost:8001", "direct")
    market.await_more(["direct"])
    market.close(["direct"])

    buyers = ["python", "java", "node"]
    market.run("python", sys.executable, __file__, "buy")
    market.run("java", "java", HERE / "Buyer.java", PROXY, "java")
    market.run("node", "node", HERE / "buyer.mjs", PROXY, "node")
    market.await_more(buyers)
    for _ in range(2):
        leader = wait_for("a leader", leader_of_all)
        market.kill(leader)
        market.await_more(buyers)
        market.start(leader)
    suffer_outage(market)
    market.await_more(buyers)
    market.close(buyers)
    compare(market, [*buyers, "direct"])


def suffer_outage(market: Market) -> None:
    def await_refused_feed() -> None:
        def feeds() -> int:
            return Path("access.log").read_text().count("/v1/changes")

        enough = feeds() + 3
        wait_for("the EventSource to come back", lambda: feeds() >= enough)

    for node in NODES[1:]:
        market.kill(node)
    await_refused_feed()
    market.kill(NODES[0])
    await_refused_feed()
    for node in NODES:
        market.start(node)


def compare(market: Market, buyers: list[str]) -> None:
    receipts = [line.split(" ", 1) for buyer in buyers for line in market.lines(buyer)]
    promised = sorted((json.loads(reply)["value"]["Seat"], name) for name, reply in receipts)
    for reader in ("watcher", "follower"):
        wait_for(f"all sales at the {reader}", lambda: len(market.lines(reader)) >= len(promised))
    assert list(enumerate(json.loads(seats("dump --data-dir data1"))["holders"])) == promised
    assert list(enumerate(market.lines("watcher"))) == promised
    changes = map(json.loads, market.lines("follower"))
    assert [(change["reply"]["Seat"], change["command"]["Buy"]["name"]) for change in changes] == promised
    print(f"{len(promised)} seats sold, and each seen once by the feed and by the waiting query")


if __name__ == "__main__":
    os.environ["no_proxy"] = "*"
    if sys.argv[1:]:
        {"buy": buy, "watch": watch}[sys.argv[1]]()
    else:
        with ExitStack() as stack:
            trade(Market(stack))
