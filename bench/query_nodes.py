"""Benchmark of a cluster's query node against the MariaDB server behind it: `python -m bench.query_nodes`.

    point SELECT    the query node's CPU time per forwarded statement, and that of a bare relay that only copies bytes on the
                    same event loop.  The minimum of many short alternating rounds, because the machine may be busy
    read_write …    sysbench through the query node, and directly on the primary's Unix socket; the median of alternating
    rounds

Both use a new local cluster of three data nodes, or the cluster in `--data`.  Run this as root or as the user that the
cluster's servers run as.
"""

from __future__ import annotations

import argparse
import asyncio
import multiprocessing
import os
import selectors
import socket
import statistics
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import uvloop

# Import the product and the test harness from this checkout.
ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

from bench import processor, sysbench  # noqa: E402
from tests.harness import free_port  # noqa: E402
from tests.harness.local_cluster import LocalCluster  # noqa: E402
from tests.harness.server import PASSWORD  # noqa: E402

EXCHANGES: Final = 100  # per connection and round
SELECT: Final = b"\x03SELECT c FROM sbtest1 WHERE id = 4711"


# --- a bare relay -------------------------------------------------------------------------------------------------------------


class _Half(asyncio.Protocol):
    """A side of the relay."""

    other: _Half | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        assert self.other is not None
        self.other.transport.write(data)  # type: ignore[attr-defined]


class _Front(_Half):
    def __init__(self, port: int) -> None:
        self.port = port
        self.early = b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self.connecting = asyncio.get_running_loop().create_task(self.connect())

    async def connect(self) -> None:
        _, self.other = await asyncio.get_running_loop().create_connection(_Half, "127.0.0.1", self.port)
        self.other.other = self
        self.data_received(self.early)

    def data_received(self, data: bytes) -> None:
        if self.other is None:
            self.early += data
        else:
            self.other.transport.write(data)  # type: ignore[attr-defined]


class _Echo(asyncio.Protocol):
    """The server behind the relay, which sends the same reply to every command."""

    def __init__(self, answer: bytes) -> None:
        self.answer = answer

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        self.transport.write(self.answer)  # type: ignore[attr-defined]


def _listen(port: int, behind: int | bytes) -> None:
    async def run() -> None:
        made = (lambda: _Front(behind)) if isinstance(behind, int) else (lambda: _Echo(behind))
        server = await asyncio.get_running_loop().create_server(made, "127.0.0.1", port)
        await server.serve_forever()

    uvloop.run(run())


# --- CPU time per exchange ---


def exchange(sockets: Sequence[socket.socket], command: bytes, answer_bytes: int) -> None:
    """Send the command `EXCHANGES` times on each socket, waiting for each reply."""
    with selectors.DefaultSelector() as selector:
        left = {}
        for each in sockets:
            left[each] = EXCHANGES * answer_bytes
            selector.register(each, selectors.EVENT_READ)
            each.sendall(command)
        while left:
            for key, _ in selector.select():
                each = key.fileobj  # type: ignore[assignment]
                left[each] -= len(each.recv(65536))
                if not left[each]:
                    selector.unregister(each)
                    del left[each]
                elif left[each] % answer_bytes == 0:
                    each.sendall(command)


def point_select(cluster: LocalCluster, node: int, threads: int, rounds: int) -> tuple[float, float]:
    """Return the CPU time per SELECT of the query node and of the relay, in microseconds."""
    command = len(SELECT).to_bytes(4, "little") + SELECT
    clients = [cluster.connect(database=sysbench.DATABASE) for _ in range(threads)]
    through = [client._sock for client in clients]
    through[0].sendall(command)
    answer = through[0].recv(65536)
    echo, relay = free_port(), free_port()
    processes = [multiprocessing.Process(target=_listen, args=each, daemon=True) for each in ((echo, answer), (relay, echo))]
    for process in processes:
        process.start()
    relayed = [_connected(relay) for _ in range(threads)]
    least = [float("inf"), float("inf")]
    for _ in range(rounds):
        for number, (pid, sockets) in enumerate(((node, through), (processes[1].pid or 0, relayed))):
            before = processor.of_process_ns(pid)
            exchange(sockets, command, len(answer))
            least[number] = min(least[number], (processor.of_process_ns(pid) - before) / threads / EXCHANGES / 1e3)
    for process in processes:
        process.terminate()
    for client in clients:
        client.close()
    return least[0], least[1]


def _connected(port: int) -> socket.socket:
    while True:
        try:
            return socket.create_connection(("127.0.0.1", port))
        except ConnectionRefusedError:
            continue


# --- throughput ---------------------------------------------------------------------------------------------------------------


def throughput(cluster: LocalCluster, server: int, work: sysbench.Workload, test: str, threads: int, rounds: int) -> list[float]:
    """Return the transactions per second through the query node and directly on the server."""
    node = sysbench.login(cluster.host, cluster.port, "root", PASSWORD)
    itself = [f"--mysql-socket=/proc/{server}/cwd/socket", "--mysql-user=root"]
    found: list[list[float]] = [[], []]
    for _ in range(rounds):
        for each, login in zip(found, (node, itself), strict=True):
            each.append(sysbench.transactions_s(login, work, test, threads))
    return [statistics.median(each) for each in found]


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.query_nodes", description="Measure the overhead of a query node.")
    parser.add_argument("--data", type=Path, help="directory of a cluster that `faunadb cluster up` started with this password")
    parser.add_argument("--tests", default="oltp_read_write,oltp_write_only", help="sysbench workloads; empty for none")
    parser.add_argument("--threads", type=int, default=8)
    parser.add_argument("--time", type=int, default=10, help="seconds for each sysbench run")
    parser.add_argument("--rounds", type=int, default=3, help="number of sysbench rounds")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as directory:
        cluster = LocalCluster(args.data or Path(directory) / "cluster")
        if args.data is None:
            cluster.run("up", "--port", str(free_port()))
        try:
            _measure(cluster, args)
        finally:
            if args.data is None:
                cluster.run("down")
    return 0


def _measure(cluster: LocalCluster, args: argparse.Namespace) -> None:
    primary = cluster.primary()
    nodes = cluster.nodes()
    node = next(each["pid"] for each in nodes.values() if each["kind"] == "query")
    work = sysbench.Workload(time_s=args.time)
    with cluster.connect() as client, client.cursor() as cursor:
        cursor.execute(f"CREATE OR REPLACE DATABASE {sysbench.DATABASE}")
    sysbench.fill(sysbench.login(cluster.host, cluster.port, "root", PASSWORD), work)
    of_node, of_relay = point_select(cluster, node, args.threads, 60)
    print(f"point SELECT: {of_node:.0f} µs of CPU time on the query node, {of_relay:.0f} µs on a bare relay", flush=True)
    for test in filter(None, args.tests.split(",")):
        through, itself = throughput(cluster, nodes[primary]["pid"], work, test, args.threads, args.rounds)
        print(
            f"{test}: {through:.0f} tx/s through the query node, {itself:.0f} at the server, ratio {through / itself:.2f}",
            flush=True,
        )


if __name__ == "__main__":
    os.environ.setdefault("FAUNADB_ROOT_PASSWORD", PASSWORD)
    sys.exit(main())
