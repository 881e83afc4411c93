"""The CPU time and the lag that the chain adds to one-row commits: `python -m tests.cluster.chain.costs`."""

from __future__ import annotations

import os
import time
from pathlib import Path

from tests.cluster.chain.conftest import started
from tests.router.shards.support import run

COMMITS = 2000


def _cpu_us(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) * 1e6 / os.sysconf("SC_CLK_TCK")


def measure(chain: str) -> None:
    with started(1, 2, chain) as cluster, cluster.connect() as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, text VARCHAR(200))")
        sealed = "SELECT COUNT(*) FROM fauna.blocks WHERE height = 1" if chain == "on" else "DO 0"
        run(client, sealed)
        name, nodes = cluster.primary(), cluster.nodes()
        pids = {"query node": nodes["query1"]["pid"], "primary": nodes[name]["pid"]}
        pids |= {"ledger": nodes[name]["ledger"]["pid"]} if chain == "on" else {}
        before, began_s = {name: _cpu_us(pid) for name, pid in pids.items()}, time.monotonic()
        for number in range(COMMITS):
            run(client, f"INSERT INTO t VALUES ({number}, '{os.urandom(80).hex()}')")
        ended_s = time.monotonic()
        run(client, sealed)
        print(f"chain {chain}: {COMMITS / (ended_s - began_s):.0f} commits/s, sealed {time.monotonic() - ended_s:.2f} s later")
        for name, pid in pids.items():
            memory_mib = int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGESIZE") >> 20
            print(f"  {name}: {(_cpu_us(pid) - before[name]) / COMMITS:.0f} µs for each commit, {memory_mib} MiB")


if __name__ == "__main__":
    measure("off")
    measure("on")
