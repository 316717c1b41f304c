"""Calls three nodes of the example `seats` from Python. test-outside.sh prepares and runs this.

A client that was generated from the OpenAPI document buys seats while the leader is killed again
and again. Afterwards schemathesis sends requests that it derives from the same document.
"""

import itertools
import random
import ssl
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from typing import Any

from nodes import NODES, leader_of_all, seats, start, wait_for

# These exist only once the client has been generated.
httpx = import_module("httpx")
generated = import_module("seats_client")
models = import_module("seats_client.models")
command = import_module("seats_client.api.default.command")
query = import_module("seats_client.api.default.query")

BUYERS = 4


class Shop:
    def __init__(self, token: str) -> None:
        self.token = token
        self.sold: dict[str, int] = {}
        self.uncertain: set[str] = set()
        self.closed = threading.Event()

    def connect(self, node: int) -> Any:
        trust = ssl.create_default_context(cafile="certs/ca.pem")
        return generated.AuthenticatedClient(
            base_url=f"https://localhost:800{node}",
            token=self.token,
            verify_ssl=trust,
            timeout=httpx.Timeout(30),
            httpx_args={"trust_env": False},
        )

    def sell(self, buyer: int) -> None:
        clients = [self.connect(node) for node in NODES]
        for order in itertools.takewhile(lambda _: not self.closed.is_set(), itertools.count()):
            wait_for("a seat", lambda: self.buy(random.choice(clients), f"{buyer}-{order}"))

    def buy(self, client: Any, name: str) -> bool:
        body = models.CommandBuy(models.CommandBuyBuy(name=name))
        try:
            result = command.sync(client=client, body=body, idempotency_key=name)
        except httpx.TransportError as error:
            if not isinstance(error, httpx.ConnectError):
                self.uncertain.add(name)
            return False
        if isinstance(result, models.HostProblem):
            assert result.code in ("unavailable", "outcome_unknown"), result
            if result.may_have_happened:
                self.uncertain.add(name)
            return False
        self.sold[name] = result.value.seat
        return True

    def holders(self, node: int) -> list[str]:
        client = self.connect(node)
        names: list[str] = []
        while True:
            body = models.QueryHolders(models.QueryHoldersHolders(from_=len(names)))
            if not (page := query.sync(client=client, body=body).value):
                return names
            names += page


def sell_through_kills(shop: Shop, nodes: "dict[int, subprocess.Popen[bytes]]", kills: int) -> None:
    with ThreadPoolExecutor(BUYERS) as pool:
        buyers = [pool.submit(shop.sell, buyer) for buyer in range(BUYERS)]
        try:
            for _ in range(kills):
                enough = len(shop.sold) + 20
                wait_for("sales", lambda: len(shop.sold) >= enough)
                leader = wait_for("a leader", leader_of_all)
                nodes[leader].kill()
                nodes[leader].wait()
                enough = len(shop.sold) + 2 * BUYERS
                wait_for("sales under the next leader", lambda: len(shop.sold) >= enough)
                nodes[leader] = start(leader)
        finally:
            shop.closed.set()
            for buyer in buyers:
                buyer.result()
    wait_for("a leader", leader_of_all)
    promised = sorted((seat, name) for name, seat in shop.sold.items())
    for node in NODES:
        assert list(enumerate(shop.holders(node))) == promised, f"node{node} has other holders"
    assert shop.uncertain, "no kill interrupted a purchase"
    print(f"{len(promised)} seats sold through {kills} kills, {len(shop.uncertain)} after a lost answer")


def fuzz(token: str) -> None:
    # A valid request for the feed never ends, so tests/quick.rs covers that route.
    line = (
        "schemathesis run openapi.json --url https://localhost:8001 --tls-verify certs/ca.pem --seed 1 "
        "--exclude-path /v1/changes --max-examples 300 --checks not_a_server_error,ignored_auth,"
        "status_code_conformance,content_type_conformance,response_schema_conformance,unsupported_method"
    )
    subprocess.run([*line.split(), "--header", f"Authorization: Bearer {token}"], check=True)


def main() -> None:
    seats("certs init")
    token = seats("token add shop --allow commands,queries,metrics --tokens tokens").strip()
    nodes = {node: start(node) for node in NODES}
    try:
        sell_through_kills(Shop(token), nodes, int(sys.argv[1]))
        fuzz(token)
        assert all(node.poll() is None for node in nodes.values()), "a node has stopped"
    finally:
        for node in nodes.values():
            node.kill()
            node.wait()


if __name__ == "__main__":
    main()
