"""Latency of other clients while one client writes and reads a 30 MB value: `python -m bench.waits [--shards N]`.

The results are the longest latency of another client's primary key SELECT, with and without the large client, and the
server's
peak memory.  Unlike the other benchmarks, this one measures elapsed time, so the machine must be idle.
"""

from __future__ import annotations

import argparse
import contextlib
import multiprocessing
import random
import sys
import time
from multiprocessing.synchronize import Event
from pathlib import Path
from typing import Any, Final

import pymysql

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

from tests.harness import Server, faunadb  # noqa: E402

ALONE_S: Final = 3.0
WORK: Final = {
    "INSERT": ("INSERT INTO large (v) VALUES (%s)", True),
    "SELECT": ("SELECT v FROM large ORDER BY id DESC LIMIT 1", False),
    "UPDATE": ("UPDATE large SET v = %s ORDER BY id DESC LIMIT 1", True),
    "DELETE": ("DELETE FROM large ORDER BY id DESC LIMIT 1", False),
}


def write(options: dict[str, Any], sql: str, size: int | None, begun: Event) -> None:
    """Act as the client with the large value; runs in a separate process."""
    value = random.Random(1).randbytes(size) if size is not None else None
    with (
        contextlib.closing(pymysql.connect(**options, database="waits", ssl_disabled=True)) as connection,
        connection.cursor() as cursor,
    ):
        begun.set()
        cursor.execute(sql, (value,) if value is not None else None)
        cursor.fetchall()


def longest_wait_s(server: Server, writer: multiprocessing.Process | None) -> float:
    longest, started = 0.0, time.monotonic()
    with contextlib.closing(server.connect(database="waits")) as connection, connection.cursor() as cursor:
        while time.monotonic() - started < ALONE_S if writer is None else writer.is_alive():
            before = time.monotonic()
            cursor.execute("SELECT v FROM small WHERE id = 1")
            longest = max(longest, time.monotonic() - before)
    return longest


def peak_mib(server: Server) -> float:
    status = Path(f"/proc/{server.pid}/status").read_text()
    return next(int(line.split()[1]) for line in status.splitlines() if line.startswith("VmHWM")) / 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--shards", default="1,4")
    parser.add_argument("--size", type=int, default=30_000_000)
    args = parser.parse_args()
    for shards in args.shards.split(","):
        with faunadb.start("--shards", shards) as server:
            server.query("CREATE DATABASE waits")
            server.query("CREATE TABLE waits.large (id INT AUTO_INCREMENT PRIMARY KEY, v LONGBLOB)")
            server.query("CREATE TABLE waits.small (id INT PRIMARY KEY, v INT)")
            server.query("INSERT INTO waits.small VALUES (1, 1)")
            print(f"{shards} shard{'s' if shards != '1' else ''}: longest wait of another client, ms")
            print(f"  alone     {longest_wait_s(server, None) * 1000:7.1f}")
            options = {key: value for key, value in server.connect_options().items() if key != "database"}
            for name, (sql, sends) in WORK.items():
                begun = multiprocessing.Event()
                writer = multiprocessing.Process(target=write, args=(options, sql, args.size if sends else None, begun))
                writer.start()
                begun.wait()
                print(f"  {name:9} {longest_wait_s(server, writer) * 1000:7.1f}")
                writer.join()
            print(f"  peak memory {peak_mib(server):.0f} MiB")


if __name__ == "__main__":
    main()
