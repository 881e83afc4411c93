"""CPU time of a pass-through point SELECT in each process of a cluster: `python -m bench.pass_through`.

sysbench reads single rows through the query node, and in alternating rounds directly on the primary's Unix socket. Each figure
is in microseconds per statement and includes the process's background work. It is that of the cheapest second after the
clients have connected, because the machine may be busy. The command fails if the primary changes, so `--clients 1000` also
shows that many connections cause no failover.

First it reports the CPU time of the idle cluster, as a percentage of one core. `--clients ''` reports only that.

It uses a new local cluster, or the one in `--data`. Run it as root or as the user that the cluster's servers run as.
"""

from __future__ import annotations

import argparse
import os
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from functools import partial
from itertools import pairwise, product
from pathlib import Path
from typing import Any, Final

import pymysql

# Import the product and the test harness from this checkout.
ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

from bench import processor, sysbench  # noqa: E402
from fauna.cluster.local.local_cluster import SERVICES  # noqa: E402
from fauna.cluster.local.processes import read_processes  # noqa: E402
from tests.harness import free_port  # noqa: E402
from tests.harness.local_cluster import LocalCluster  # noqa: E402
from tests.harness.server import PASSWORD  # noqa: E402

PROTOCOLS: Final = {"prepared": "--db-ps-mode=auto", "text": "--db-ps-mode=disable"}
BUSY_STATEMENTS_MIN: Final = 100  # per second; the agent and the query node run fewer of their own
COLUMNS: Final = ("clients", "protocol", "query node", "proxy", "together", "server", "plain MariaDB")


def sample(pids: Sequence[int], server: pymysql.Connection[Any]) -> tuple[int, list[int]]:
    """Return the number of SELECTs that the server has run, and each process's CPU time."""
    with server.cursor() as cursor:
        cursor.execute("SHOW GLOBAL STATUS LIKE 'Com_select'")
        return int(cursor.fetchall()[0][1]), [processor.of_process_ns(pid) for pid in pids]


def cpu_us(pids: Sequence[int], server: pymysql.Connection[Any], run: Callable[[], object]) -> list[list[float]]:
    """Return each process's CPU time per statement, for each second in which `run` has kept the server busy."""
    samples = []
    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(run)
        while not wait([running], 1).done:
            samples.append(sample(pids, server))
        running.result()
    return [
        [(end - start) / (after - before) / 1e3 for start, end in zip(starts, ends, strict=True)]
        for (before, starts), (after, ends) in pairwise(samples)
        if after - before >= BUSY_STATEMENTS_MIN
    ]


def parent_of(pid: int) -> int:
    return int(Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[1])


def with_descendants(pid: int) -> list[int]:
    children = [child for task in Path(f"/proc/{pid}/task").iterdir() for child in (task / "children").read_text().split()]
    return [pid, *(each for child in children for each in with_descendants(int(child)))]


def measure_idle(cluster: LocalCluster, time_s: int) -> None:
    """Print the CPU time of each program with its child processes, once the work of the start is over."""
    time.sleep(time_s)
    programs = {name: with_descendants(process.pid) for name, process in read_processes(cluster.directory).items()}

    def cpu_ns() -> list[int]:
        return [sum(map(processor.of_process_ns, pids)) for pids in programs.values()]

    before = cpu_ns()
    time.sleep(time_s)
    shares = [(end - start) / time_s / 1e7 for start, end in zip(before, cpu_ns(), strict=True)]
    each = ", ".join(f"{name} {share:.2f}" for name, share in zip(programs, shares, strict=True))
    print(f"idle: {sum(shares):.1f} % of a core ({each})", flush=True)


def measure(cluster: LocalCluster, args: argparse.Namespace) -> None:
    primary, nodes = cluster.primary(), cluster.nodes()
    server = nodes[primary]["pid"]
    pids = next(each["pid"] for each in nodes.values() if each["kind"] == "query"), parent_of(server), server
    work = sysbench.Workload(size=10_000, time_s=args.time)
    with cluster.connect() as client:
        client.query(f"CREATE OR REPLACE DATABASE {sysbench.DATABASE}")
    through = sysbench.login(cluster.host, cluster.port, "root", PASSWORD)
    socket = f"/proc/{server}/cwd/socket"
    direct = [f"--mysql-socket={socket}", "--mysql-user=root"]
    sysbench.fill(through, work)

    def selects(login: list[str], clients: int) -> Callable[[], object]:
        return partial(sysbench.transactions_s, login, work, "oltp_point_select", clients)

    print(*(f"{name:>14}" for name in COLUMNS))
    with pymysql.connect(unix_socket=socket, user="root", ssl_disabled=True) as counter:
        for clients, (name, mode) in product(map(int, args.clients.split(",")), PROTOCOLS.items()):
            relayed, plain = [], []
            for _ in range(args.rounds):
                relayed += cpu_us(pids, counter, selects([*through, mode], clients))
                plain += cpu_us([server], counter, selects([*direct, mode], min(clients, 64)))
            node, proxy, behind = min(relayed, key=sum)
            figures = node, proxy, node + proxy, behind, *min(plain)
            print(f"{clients:>14} {name:>14}", *(f"{us:>14.1f}" for us in figures), flush=True)
    if cluster.nodes()[primary]["epoch"] != nodes[primary]["epoch"]:
        raise SystemExit("the primary changed during the benchmark")


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.pass_through", description="Measure a point SELECT's CPU time.")
    parser.add_argument("--data", type=Path, help="directory of a cluster that `faunadb cluster up` started with this password")
    parser.add_argument("--clients", default="1,8", help="numbers of clients; at most 64 of them connect directly")
    parser.add_argument("--time", type=int, default=4, help="seconds for each sysbench run, at least 3")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--idle", type=int, default=30, help="seconds for which the idle cluster settles, and is then measured")
    parser.add_argument("--coordinator", choices=SERVICES, help="of a new cluster")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as directory:
        cluster = LocalCluster(args.data or Path(directory) / "cluster")
        if args.data is None:
            cluster.run("up", "--port", str(free_port()), *(["--coordinator", args.coordinator] if args.coordinator else []))
        try:
            if args.idle:
                measure_idle(cluster, args.idle)
            if args.clients:
                measure(cluster, args)
        finally:
            if args.data is None:
                cluster.run("down")
    return 0


if __name__ == "__main__":
    os.environ.setdefault("FAUNADB_ROOT_PASSWORD", PASSWORD)
    sys.exit(main())
