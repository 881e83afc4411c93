"""Benchmark of DDL and metadata queries as the number of tables grows: `python bench/catalog.py [--mariadb] [PART …]`.

Every figure is the server's CPU time, so a busy machine has little effect on it.

    definitions   each kind of DDL statement, with few and with many tables, on 1 and on 4 shards
    questions     information_schema and SHOW queries about one of many tables, with warm caches
    dump          mariadb-dump of many tables, alternating between the two servers
"""

from __future__ import annotations

import argparse
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

from tests.harness import Server, faunadb, mariadb  # noqa: E402

FEW, MANY, DUMPED = 10, 400, 300
REPEATS: Final = 30
TABLE: Final = (
    "CREATE TABLE {} (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(50) NOT NULL, email VARCHAR(80), city VARCHAR(30) "
    "DEFAULT 'Bern', made DATETIME, total DECIMAL(10,2), body TEXT, parent INT, UNIQUE KEY (email), KEY city (city), "
    "FOREIGN KEY (parent) REFERENCES top (id))"
)
DEFINITIONS: Final = {
    "CREATE TABLE": TABLE.format("n{0}"),
    "ALTER … ADD COLUMN": "ALTER TABLE n{0} ADD COLUMN more INT",
    "ALTER … MODIFY": "ALTER TABLE n{0} MODIFY more VARCHAR(20)",
    "CREATE INDEX": "CREATE INDEX by_more ON n{0} (more)",
    "CREATE VIEW": "CREATE VIEW v{0} AS SELECT id, name FROM n{0}",
    "RENAME TABLE": "RENAME TABLE n{0} TO r{0}",
    "CREATE DATABASE": "CREATE DATABASE other{0}",
    "DROP DATABASE": "DROP DATABASE other{0}",
    "DROP VIEW": "DROP VIEW v{0}",
    "DROP TABLE": "DROP TABLE r{0}",
}
_HERE: Final = "TABLE_SCHEMA = DATABASE() AND TABLE_NAME = %s"
QUESTIONS: Final = {
    "TABLES =": f"SELECT * FROM information_schema.TABLES WHERE {_HERE}",
    "TABLES IN": "SELECT * FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'shop' AND TABLE_NAME IN (%s, 'x')",
    "TABLES LIKE": "SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'shop' AND TABLE_NAME LIKE %s",
    "COLUMNS =": f"SELECT * FROM information_schema.COLUMNS WHERE {_HERE} ORDER BY ORDINAL_POSITION",
    "COLUMNS LIKE": "SELECT * FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = 'shop' AND TABLE_NAME LIKE %s",
    "STATISTICS": f"SELECT * FROM information_schema.STATISTICS WHERE {_HERE}",
    "KEY_COLUMN_USAGE": f"SELECT * FROM information_schema.KEY_COLUMN_USAGE WHERE {_HERE}",
    "… by parent": "SELECT * FROM information_schema.KEY_COLUMN_USAGE WHERE TABLE_SCHEMA = 'shop' AND REFERENCED_TABLE_NAME = %s",
    "REFERENTIAL_CONSTRAINTS": "SELECT * FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = 'shop' "
    "AND TABLE_NAME = %s",
    "TABLE_CONSTRAINTS": f"SELECT * FROM information_schema.TABLE_CONSTRAINTS WHERE {_HERE}",
    "CHECK_CONSTRAINTS": "SELECT * FROM information_schema.CHECK_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = 'shop' "
    "AND TABLE_NAME = %s",
    "VIEWS": f"SELECT * FROM information_schema.VIEWS WHERE {_HERE}",
    "PARTITIONS": f"SELECT * FROM information_schema.PARTITIONS WHERE {_HERE}",
    "TRIGGERS": "SELECT * FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = 'shop' AND EVENT_OBJECT_TABLE = %s",
    "ROUTINES": "SELECT * FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = 'shop' AND ROUTINE_NAME = %s",
    "PARAMETERS": "SELECT * FROM information_schema.PARAMETERS WHERE SPECIFIC_SCHEMA = 'shop' AND SPECIFIC_NAME = %s",
    "FILES": "SELECT * FROM information_schema.FILES WHERE FILE_NAME = %s",
    "foreign keys, joined": "SELECT k.*, r.UPDATE_RULE FROM information_schema.KEY_COLUMN_USAGE k JOIN "
    "information_schema.REFERENTIAL_CONSTRAINTS r ON k.CONSTRAINT_SCHEMA = r.CONSTRAINT_SCHEMA AND "
    "k.CONSTRAINT_NAME = r.CONSTRAINT_NAME WHERE k.TABLE_SCHEMA = 'shop' AND k.TABLE_NAME = %s",
    "columns and tables, joined": "SELECT c.COLUMN_NAME FROM information_schema.COLUMNS c JOIN information_schema.TABLES t "
    "ON c.TABLE_SCHEMA = t.TABLE_SCHEMA AND c.TABLE_NAME = t.TABLE_NAME WHERE t.TABLE_SCHEMA = 'shop' AND t.TABLE_NAME = %s",
    "SHOW TABLE STATUS LIKE": "SHOW TABLE STATUS LIKE %s",
    "SHOW TABLES LIKE": "SHOW TABLES LIKE %s",
    "SHOW FULL COLUMNS": "SHOW FULL COLUMNS FROM t7",
    "SHOW CREATE TABLE": "SHOW CREATE TABLE t7",
    "SHOW INDEX": "SHOW INDEX FROM t7",
}


def used_s(server: Server) -> float:
    """Return the server's CPU time so far.  Linux derives the id of a process's CPU clock from its pid."""
    return time.clock_gettime((~server.pid << 3) | 2)


def cost_ms(server: Server, run: Callable[[int], object], times: int = REPEATS) -> float:
    """Return the median CPU time of three runs."""
    found = []
    for turn in range(3):
        before = used_s(server)
        for number in range(turn * times, (turn + 1) * times):
            run(number)
        found.append((used_s(server) - before) * 1000 / times)
    return statistics.median(found)


def settle(server: Server) -> None:
    """Wait until the server has finished its background work, which it starts after a one-second delay."""
    quiet = 0
    while quiet < 8:
        before = used_s(server)
        time.sleep(0.2)
        quiet = quiet + 1 if used_s(server) - before < 0.004 else 0


def fill(server: Server, first: int, last: int) -> Any:
    connection = server.connect()
    cursor = connection.cursor()
    if not first:
        cursor.execute("CREATE DATABASE shop")
    cursor.execute("USE shop")
    if not first:
        cursor.execute("CREATE TABLE top (id INT PRIMARY KEY)")
    for number in range(first, last):
        cursor.execute(TABLE.format(f"t{number}"))
        cursor.execute(f"INSERT INTO t{number} (name) VALUES ('a'), ('b')")
    settle(server)
    return cursor


def _definition_ms(server: Server, cursor: Any, text: str) -> float:
    return cost_ms(server, lambda number: cursor.execute(text.format(number)), 20)


def definitions(server: Server) -> Iterator[tuple[str, float, float]]:
    measured = []
    for first, last in ((0, FEW), (FEW, MANY)):
        cursor = fill(server, first, last)
        measured.append({name: _definition_ms(server, cursor, text) for name, text in DEFINITIONS.items()})
    return ((name, measured[0][name], measured[1][name]) for name in DEFINITIONS)


def questions(server: Server) -> Iterator[tuple[str, float]]:
    cursor = fill(server, 0, MANY)

    def ask(text: str, number: int) -> None:
        cursor.execute(text, (f"t{number % MANY}",) if "%s" in text else None)
        cursor.fetchall()

    for name, text in QUESTIONS.items():
        ask(text, 0)
        yield name, cost_ms(server, lambda number, text=text: ask(text, number))  # type: ignore[misc]


def dumped_s(server: Server) -> tuple[float, float]:
    """Dump the database and return the elapsed time and the server's CPU time."""
    command = ["mariadb-dump", "-h127.0.0.1", f"-P{server.port}", "-uroot", "--single-transaction", "shop"]
    before, started = used_s(server), time.monotonic()
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, env=os.environ | {"MYSQL_PWD": server.password})
    return time.monotonic() - started, used_s(server) - before


def dumps() -> None:
    with ExitStack() as stack:
        servers = [stack.enter_context(start()) for start in (faunadb.start, mariadb.start)]
        for server in servers:
            fill(server, 0, DUMPED)
        turns = [[dumped_s(server) for server in servers] for _ in range(5)]
        for at, server in enumerate(servers):
            clock, processor = (statistics.median(turn[at][i] for turn in turns) for i in range(2))
            print(f"mariadb-dump of {DUMPED} tables, {server.name:8} {clock:.2f} s, server CPU time {processor:6.2f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", default=["definitions", "questions", "dump"], metavar="PART")
    parser.add_argument("--mariadb", action="store_true", help="also run the parts 'definitions' and 'questions' on MariaDB")
    args = parser.parse_args()
    kinds: list[tuple[str, Callable[[], Server]]] = [
        ("faunadb, 1 shard", faunadb.start), ("faunadb, 4 shards", lambda: faunadb.start("--shards", "4")),
    ]  # fmt: skip
    kinds += [("mariadb", mariadb.start)] if args.mariadb else []
    for kind, start in kinds:
        if "definitions" in args.parts:
            with start() as server:
                print(f"\n{kind}: ms with {FEW} tables, with {MANY}")
                for name, few, many in definitions(server):
                    print(f"{name:28} {few:7.2f} {many:7.2f}   × {many / few:.1f}", flush=True)
        if "questions" in args.parts:
            with start() as server:
                print(f"\n{kind}: ms per metadata query about one of {MANY} tables")
                for name, cost in questions(server):
                    print(f"{name:28} {cost:7.2f}", flush=True)
    if "dump" in args.parts:
        dumps()


if __name__ == "__main__":
    main()
