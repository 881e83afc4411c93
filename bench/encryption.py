"""Benchmark of `--encrypt`, alternating between a plain and an encrypted server: `python -m bench.encryption`.

The result is the server's CPU time per statement in the least disturbed round.  Elapsed time is ignored because the machine
may
be busy.  Random reads of a large table decrypt pages repeatedly; pages that fit in the caches are decrypted once.

    python -m bench.encryption                           100,000 and 1,000,000 rows
    python -m bench.encryption --rows 10000 --rounds 3
    python -m bench.encryption --ciphers                 each available cipher, on SQLite alone without a server
"""

from __future__ import annotations

import argparse
import os
import random
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import apsw

# Import the product and the test harness from this checkout.
ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

from bench import sysbench  # noqa: E402
from tests.harness import NotAvailable, Server, faunadb  # noqa: E402

TESTS: Final = {"point SELECT": ("oltp_point_select", 1), "point SELECT, 8 clients": ("oltp_point_select", 8),
                "transaction of 4 writes": ("oltp_write_only", 1)}  # fmt: skip
KEY: Final = "FAUNADB_ENCRYPT_KEY"
CIPHERS: Final = ("none", "aegis", "aes256cbc", "chacha20", "sqlcipher", "ascon128")
SELECTS: Final = 20_000
REST_S: Final = 2.0
REST_CPU_S: Final = 0.05


def started(key: str) -> Server:
    """Start a server; an empty `key` means no encryption."""
    if key:
        os.environ[KEY] = key
    try:
        return faunadb.start()
    finally:
        os.environ.pop(KEY, None)


def rest(server: Server) -> None:
    """Wait until the server has finished its background work."""
    before = -1.0
    while server.cpu_s() - before > REST_CPU_S:
        before = server.cpu_s()
        time.sleep(REST_S)


def cost_us(server: Server, work: sysbench.Workload, test: str, threads: int) -> float:
    """Return the server's CPU time per transaction."""
    before = server.cpu_s()
    found = sysbench.measure(server, work, test, threads)
    if found.failed:
        raise RuntimeError(found.failed)
    return (server.cpu_s() - before) / (found.transactions_s * work.time_s) * 1e6


def ciphers(rows: int, rounds: int) -> None:
    """Measure a primary key lookup with each cipher, with the 16 MB cache that a server's connection has."""
    with tempfile.TemporaryDirectory(prefix="bench-ciphers-") as directory:
        connections = {name: _filled(Path(directory) / name, name, rows) for name in CIPHERS}
        costs: dict[str, list[float]] = {name: [] for name in CIPHERS}
        for turn in range(rounds):
            for name, connection in connections.items():
                dice, run = random.Random(turn), connection.cursor().execute
                began = time.process_time()
                for _ in range(SELECTS):
                    run("SELECT c FROM t WHERE id = ?", (dice.randint(1, rows),)).fetchall()
                costs[name].append((time.process_time() - began) / SELECTS * 1e6)
        for connection in connections.values():
            connection.close()
    for name, found in costs.items():
        print(f"| {name} | {rows:,} | {min(found):,.1f} |", flush=True)


def _filled(path: Path, cipher: str, rows: int) -> apsw.Connection:
    connection = apsw.Connection(str(path))
    if cipher != "none":
        secret = os.urandom(32).hex()
        connection.execute(f"PRAGMA cipher = {cipher}")
        connection.execute('PRAGMA key = "' + (f"x'{secret}'" if cipher == "sqlcipher" else f"raw:{secret}") + '"')
    connection.execute("PRAGMA journal_mode = WAL").fetchall()
    connection.execute("PRAGMA cache_size = -16384")
    connection.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, k INTEGER, c TEXT, pad TEXT)")
    connection.execute(
        "INSERT INTO t WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) "
        "SELECT i, i, printf('%0120d', i), printf('%060d', i) FROM n", (rows,)
    )  # fmt: skip
    connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
    return connection


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.encryption", description="Measure the cost of --encrypt.")
    parser.add_argument("--rows", type=lambda text: [int(part) for part in text.split(",")], default=[100_000, 1_000_000])
    parser.add_argument("--rounds", type=int, default=30)
    parser.add_argument("--time", type=int, default=1, help="seconds of each measurement")
    parser.add_argument("--only", default="", help="run only the workloads whose name starts with this")
    parser.add_argument("--ciphers", action="store_true", help="compare ciphers instead")
    args = parser.parse_args()
    if args.ciphers:
        print("| cipher | rows | µs |\n|---|---:|---:|", flush=True)
        for rows in args.rows:
            ciphers(rows, args.rounds)
        return 0
    print("| | rows | without µs | with µs | speed |\n|---|---:|---:|---:|---:|", flush=True)
    for rows in args.rows:
        work = sysbench.Workload(1, rows, args.time)
        with ExitStack() as stack:
            try:
                servers = [stack.enter_context(started(key)) for key in ("", "of this benchmark")]
                for server in servers:
                    sysbench.prepare(server, work)
                for server in servers:
                    rest(server)
            except NotAvailable as reason:
                print(f"bench: {reason}", file=sys.stderr)
                return 2
            for name, (test, threads) in TESTS.items():
                if not name.startswith(args.only):
                    continue
                costs: list[list[float]] = [[], []]
                for turn in range(args.rounds):
                    for number in (0, 1) if turn % 2 else (1, 0):
                        costs[number].append(cost_us(servers[number], work, test, threads))
                plain, encrypted = map(min, costs)
                print(f"| {name} | {rows:,} | {plain:,.1f} | {encrypted:,.1f} | {plain / encrypted:.2f} |", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
