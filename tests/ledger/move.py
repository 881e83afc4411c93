"""Measure a move from MariaDB: the copy, the cost of applying changes, and the time without writes under load.

python -m tests.ledger.move --rows 1000000
"""

from __future__ import annotations

import argparse
import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pymysql

from tests.harness.server import Server
from tests.ledger.pair import Pair, ask, followed, reset, run, start_source

_COMMITS = 10_000
_CHECKSUM = "SELECT COUNT(*), SUM(CRC32(CONCAT_WS(',', id, k, c, pad))) FROM d.t"


def _load(source: Server, rows: int, per_s: int) -> float:
    """Update single rows until the source is read-only; return the time of the last commit."""
    began_s = last_s = time.monotonic()
    with closing(source.connect(user="app", password="app")) as connection:
        for number in itertools.count():
            time.sleep(max(began_s + number / per_s - time.monotonic(), 0))
            try:
                ask(connection, f"UPDATE d.t SET k = k + 1 WHERE id = {number * 7919 % rows + 1}")
            except pymysql.OperationalError:
                break
            last_s = time.monotonic()
    print(f"load: {number / (last_s - began_s):.0f} commits/s")
    return last_s


def _caught_up(pair: Pair) -> None:
    time.sleep(2)
    while (status := pair.status())["state"] != "following" or float(status["seconds_behind"]) > 1:
        assert status["state"] != "stopped", status
        time.sleep(0.5)


def _cost(pair: Pair, what: str, script: str, count: int) -> None:
    before_s, source_s = pair.ledger.cpu_s(), pair.source.cpu_s()
    run(pair.source, script)
    _caught_up(pair)
    ours, theirs = (pair.ledger.cpu_s() - before_s) / count, (pair.source.cpu_s() - source_s) / count
    print(f"{what}: {ours * 1e6:.0f} µs of CPU (source: {theirs * 1e6:.0f} µs), {pair.ledger.memory_mib():.0f} MiB")


def _fill(source: Server, rows: int) -> None:
    reset(source)
    run(source, "CREATE TABLE t (id INT PRIMARY KEY, k INT, c VARCHAR(120), pad VARCHAR(60), KEY (k))")
    run(source, f"INSERT INTO t SELECT seq, seq, REPEAT(SHA1(seq), 3), MD5(seq) FROM seq_1_to_{rows}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--commits-per-second", type=int, default=200)
    args = parser.parse_args()
    with ThreadPoolExecutor(1) as threads, start_source() as source:
        rows = max(args.rows // 5, _COMMITS)
        _fill(source, rows)
        with followed(source) as pair:
            _cost(pair, "a one-row commit", ";".join(f"UPDATE t SET k = 0 WHERE id = {n + 1}" for n in range(_COMMITS)), _COMMITS)
            _cost(pair, "a row of a large UPDATE", "UPDATE t SET k = k + 1", rows)
        _fill(source, args.rows)
        run(source, "CREATE USER app IDENTIFIED BY 'app'; GRANT SELECT, UPDATE ON d.* TO app")
        load = threads.submit(_load, source, args.rows, args.commits_per_second)
        with followed(source, "--promote") as pair:
            print(f"the copy: {pair.ledger.cpu_s():.1f} s of CPU, {pair.ledger.memory_mib():.0f} MiB")
            _caught_up(pair)
            source.query("SET GLOBAL read_only = ON")
            pair.wait(lambda status: not status)
            run(pair.ledger, "CREATE TABLE moved (n INT)")
            print(f"without writes: {time.monotonic() - load.result():.2f} s")
            assert pair.ledger.query(_CHECKSUM) == source.query(_CHECKSUM)


if __name__ == "__main__":
    main()
