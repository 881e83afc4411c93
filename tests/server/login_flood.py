"""A measurement of how much a flood of failed logins slows a logged-in client.

    python -m tests.server.login_flood [--clients 100] [--seconds 10] [--rounds 3]

A client reads rows by key from a private server, alternately with and without the flood.  The results are its latency and the
server's CPU time.  The failing clients run in a separate low-priority process, so that their own work is not measured.
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
import os
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pymysql

from tests.harness import Server, faunadb

ROWS = 1000


def processor_s(server: Server) -> float:
    """Return the server's CPU time so far."""
    fields = Path(f"/proc/{server.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def latencies(connection: pymysql.Connection, seconds: float) -> list[float]:
    """Return the latencies of consecutive reads by key."""
    taken: list[float] = []
    with connection.cursor() as cursor:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            begun = time.perf_counter()
            cursor.execute("SELECT v FROM t WHERE id = %s", (len(taken) % ROWS,))
            cursor.fetchall()
            taken.append(time.perf_counter() - begun)
            time.sleep(0.001)
    return sorted(taken)


def connections(connection: pymysql.Connection) -> int:
    """Return the number of connections so far."""
    with connection.cursor() as cursor:
        cursor.execute("SHOW STATUS LIKE 'Connections'")
        return int(cursor.fetchall()[0][1])


def fail_for_ever(port: int, number: int) -> None:
    """Half of them guess root's password, the others names too."""
    for attempt in itertools.count():
        user = f"guess{number}-{attempt}" if number % 2 else "root"
        with contextlib.suppress(pymysql.MySQLError, OSError):
            pymysql.connect(host="127.0.0.1", port=port, user=user, password="wrong", connect_timeout=30, ssl_disabled=True)


def flood(port: int, clients: int) -> None:
    os.nice(19)
    threads = [threading.Thread(target=fail_for_ever, args=(port, number), daemon=True) for number in range(clients)]
    for thread in threads:
        thread.start()
    sys.stdin.read()  # until whoever started this closes it


@contextlib.contextmanager
def flooding(port: int, clients: int) -> Iterator[None]:
    """Meanwhile so many clients fail to log in, in another process."""
    line = [sys.executable, "-m", "tests.server.login_flood", "--flood", str(port), "--clients", str(clients)]
    with subprocess.Popen(line, stdin=subprocess.PIPE, cwd=faunadb.ROOT) as others:
        yield
        assert others.stdin is not None
        others.stdin.close()


def measured(server: Server, connection: pymysql.Connection, what: str, seconds: float) -> None:
    before, came = processor_s(server), connections(connection)
    taken = latencies(connection, seconds)
    load, came = (processor_s(server) - before) / seconds, connections(connection) - came
    print(
        f"{what:>5}: median {statistics.median(taken) * 1e6:5.0f} us, 95 % within {taken[len(taken) * 95 // 100] * 1e6:5.0f} us, {len(taken)} reads; "
        f"{came / seconds:4.0f} log-ins/s; server {load:.1%} of a processor", flush=True,
    )  # fmt: skip


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--clients", type=int, default=100)
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--flood", type=int, metavar="PORT", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.flood:
        flood(args.flood, args.clients)
        return
    with faunadb.start() as server:
        server.query("CREATE DATABASE flood")
        server.query("CREATE TABLE t (id INT PRIMARY KEY, v INT)", database="flood")
        server.query(f"INSERT INTO t SELECT seq, seq FROM seq_0_to_{ROWS - 1}", database="flood")
        connection = server.connect(database="flood")
        latencies(connection, 1)
        for _ in range(args.rounds):
            measured(server, connection, "alone", args.seconds)
            with flooding(server.port, args.clients):
                time.sleep(3)
                measured(server, connection, "flood", args.seconds)


if __name__ == "__main__":
    main()
