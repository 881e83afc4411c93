"""The number of Python calls of a cached statement, which does not depend on the machine's load.

    python -m bench.calls [--trace KIND]

It runs the TPC-C shape and the ORM statements over the wire, sysbench's statements as prepared ones, and TPC-C embedded.  Calls
are split at the engine: `run_plans.run`, the shards and the transactions.  Other threads and the event loop are not counted.
"""

from __future__ import annotations

import argparse
import os
import re
import secrets
import signal
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from random import Random
from types import FrameType
from typing import Any, Final

import mysql.connector
import pymysql

import fauna
from bench.applications import orm, tpcc
from bench.applications.measuring import query, statements
from fauna.cli import main as faunadb
from tests.harness import free_port

_ENGINE: Final = re.compile(r"/fauna/(shard/(?!interrupt)|txn/|execute/|session/(run_plans|transactions|embedded_shards))")
_TABLE: Final = re.compile(r"(?i)(?:FROM|INTO|UPDATE) `?(\w+)")
_SYSBENCH: Final = (
    ("BEGIN", 0), ("SELECT c FROM sb WHERE id = ?", 1), ("SELECT c FROM sb WHERE id BETWEEN ? AND ? ORDER BY c", 2),
    ("UPDATE sb SET k = k + 1 WHERE id = ?", 1), ("DELETE FROM sb WHERE id = ?", 1), ("INSERT INTO sb VALUES (?, 1, 'c')", 1),
    ("COMMIT", 0),
)  # fmt: skip


class Calls:
    """A profiler that charges calls to the statement that has arrived last.  runs: by kind, the calls of each statement."""

    def __init__(self, entry: str, kind_of: Callable[[FrameType], str]) -> None:
        self._entry, self._kind_of = entry, kind_of
        self.runs: defaultdict[str, list[list[tuple[str, bool]]]] = defaultdict(list)
        self._current: list[tuple[str, bool]] = []
        self._engine: FrameType | None = None

    def __call__(self, frame: FrameType, event: str, arg: object) -> None:
        code = frame.f_code
        if event == "return" and frame is self._engine:
            self._engine = None
        if event != "call" or "/fauna/" not in code.co_filename:
            return
        if code.co_qualname == self._entry:
            self._current = []
            self.runs[self._kind_of(frame)].append(self._current)
        if self._engine is None and _ENGINE.search(code.co_filename):
            self._engine = frame
        self._current.append((code.co_qualname, self._engine is not None))

    @contextmanager
    def counting(self, trace: str | None) -> Iterator[None]:
        sys.setprofile(self)
        try:
            yield
        finally:
            sys.setprofile(None)
            self._report(trace)

    def _report(self, trace: str | None) -> None:
        for kind, runs in self.runs.items():
            if len(runs) >= 10:
                warm = runs[len(runs) // 2 :]
                outside = statistics.median_low([sum(not is_engine for _, is_engine in run) for run in warm])
                inside = statistics.median_low([sum(is_engine for _, is_engine in run) for run in warm])
                print(f"{kind:44}{outside:5} outside the engine{inside:6} inside", flush=True)
                if trace is not None and re.search(trace, kind):
                    typical = next(run for run in warm if sum(not is_engine for _, is_engine in run) == outside)
                    print("   ", " ".join(name for name, is_engine in typical if not is_engine))


def _kind(text: str) -> str:
    table = _TABLE.search(text)
    return " ".join([text.split()[0].upper(), table[1] if table else "", "FOR UPDATE" * text.endswith("FOR UPDATE")]).strip()


def _kind_of_packet(frame: FrameType) -> str:
    data = frame.f_locals["data"]
    if data[4] == 0x17:
        return f"prepared {_SYSBENCH[(data[5] - 1) % len(_SYSBENCH)][0][:34]}"
    return _kind(data[5:].decode("latin-1")) if data[4] == 3 else "other commands"


_SIZE = tpcc.Size(items=200, customers=30, names=10)


def _load(run: Callable[[str], Any], cursor: Any) -> None:
    for sql in ("CREATE DATABASE calls", "USE calls", *statements("tpcc_schema.sql").values()):
        run(sql)
    for table, rows in tpcc.tables(_SIZE):
        cursor.executemany(f"INSERT INTO {table} VALUES ({', '.join(['%s'] * len(rows[0]))})", rows)


def _transactions(run: Callable[[str], Any]) -> None:
    for number, kind in enumerate(tpcc._DECK * 2):
        tpcc._commit(run, kind, number, _SIZE)


def _client(port: int, password: str) -> None:
    options: dict[str, Any] = {"host": "127.0.0.1", "port": port, "user": "root", "password": password, "ssl_disabled": True}
    while True:
        try:
            connection = pymysql.connect(**options, autocommit=True)
            break
        except pymysql.OperationalError:
            time.sleep(0.1)
    run = partial(query, connection)
    try:
        _load(run, connection.cursor())
        _transactions(run)
        for sql in (*statements("orm_schema.sql").values(), "CREATE TABLE sb (id INT PRIMARY KEY, k INT, c CHAR(9), KEY (k))"):
            run(sql)
        run("SET foreign_key_checks = 0")
        for number in range(20):
            for template in (*statements("orm_reads.sql").values(), *statements("orm_writes.sql").values()):
                for sql in orm._text(template, number).split(";\n"):
                    run(sql)
        with mysql.connector.connect(**options, database="calls", autocommit=True) as prepared:
            cursors = [prepared.cursor(prepared=True) for _ in _SYSBENCH]
            for _ in range(40):
                for cursor, (sql, count) in zip(cursors, _SYSBENCH, strict=True):
                    cursor.execute(sql, [Random(1).randrange(9)] * count)
                    if cursor.description:
                        cursor.fetchall()
    finally:
        os.kill(os.getppid(), signal.SIGTERM)  # the server


def _embedded(directory: Path, trace: str | None) -> None:
    with fauna.connect(path=directory, autocommit=True) as connection:
        cursor = connection.cursor()

        def run(sql: str, params: Any = None) -> Any:
            cursor.execute(sql, params)
            return cursor.fetchall() if cursor.description else None

        def kind_of(frame: FrameType) -> str:
            _, sql, params = [frame.f_locals[name] for name in frame.f_code.co_varnames[:3]]
            return f"embedded {_kind(sql)}{' with arguments' * (params is not None)}"

        _load(run, cursor)
        with Calls(type(cursor).execute.__qualname__, kind_of).counting(trace):
            _transactions(run)
            for number in range(1, 40):
                run("SELECT i_name, i_price FROM item WHERE i_id = %s", (number,))
                run("UPDATE item SET i_name = %s WHERE i_id = %s", ("name", number))


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.calls", description=__doc__)
    parser.add_argument("--trace", metavar="KIND", help="list the calls outside the engine for the kinds that match this pattern")
    trace, port = parser.parse_args().trace, free_port()
    password = os.environ["FAUNADB_ROOT_PASSWORD"] = secrets.token_hex()
    with tempfile.TemporaryDirectory() as directory:
        client = get_context("spawn").Process(target=_client, args=(port, password), daemon=True)
        client.start()
        with Calls("Connection.data_received", _kind_of_packet).counting(trace):
            faunadb(["serve", "--data", f"{directory}/served", "--port", str(port), "--http-port", "0"])
        _embedded(Path(directory, "embedded"), trace)


if __name__ == "__main__":
    main()
