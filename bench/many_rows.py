"""Whole-table benchmarks: three ways of loading, a full scan, a sort, and adding an index on a text column.

MariaDB's client programs drive both servers, so the client's cost is the same.
"""

from __future__ import annotations

import contextlib
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final

from bench import processor
from bench.figures import ADD_INDEX, LOAD, LOAD_DATA, ORDERED, RESTORE, SCAN, Figure, Speed
from tests.harness import NotAvailable, Server

DATABASE: Final = "many_rows"
COLUMNS: Final = (
    "id INT NOT NULL PRIMARY KEY, customer INT NOT NULL, amount DECIMAL(10,2) NOT NULL, at DATETIME NOT NULL, "
    "name VARCHAR(60) NOT NULL"
)
ROWS_IN_ALL: Final = 5_000_000
"""Row budget for all rounds together, so a large table is written only once."""
_QUIET_AFTER_LOADING_S: Final = 3.0
"""Idle time to wait for.  Background work on new rows may start seconds later, and is part of their cost."""
_BATCH_ROWS: Final = 5_000
_NAMES: Final = ("Ångström", "baker", "Carter", "dyer", "Édouard", "fisher", "Gärtner", "hunter")


class Work:
    """The workloads on one server; `seconds` is the duration of the latest one."""

    def __init__(self, server: Server, rows: Path, dump: Path) -> None:
        self.server, self._rows, self._dump = server, rows, dump
        self.seconds = 0.0

    def run(self, *statements: str) -> None:
        with (
            contextlib.closing(self.server.connect(database=DATABASE, local_infile=True)) as connection,
            connection.cursor() as cursor,
        ):
            begun = time.perf_counter()
            for statement in statements:
                cursor.execute(statement)
                cursor.fetchall()
            self.seconds = time.perf_counter() - begun

    def empty(self) -> None:
        self.run("DROP TABLE IF EXISTS t", f"CREATE TABLE t ({COLUMNS})")

    def load(self) -> None:
        taken = 0.0
        with contextlib.closing(self.server.connect(database=DATABASE)) as connection, connection.cursor() as cursor:
            for values in _batches(self._rows):
                begun = time.perf_counter()
                cursor.execute(f"INSERT INTO t VALUES {values}")
                taken += time.perf_counter() - begun
        self.seconds = taken

    def load_data(self) -> None:
        self.run(f"LOAD DATA LOCAL INFILE '{self._rows}' INTO TABLE t CHARACTER SET utf8mb4")

    def restore(self) -> None:
        with self._dump.open("rb") as dump:
            self._client("mariadb", DATABASE, given=dump)

    def dump(self) -> None:
        with self._dump.open("wb") as dump:
            self._client("mariadb-dump", DATABASE, "t", taken=dump)

    def scan(self) -> None:
        self._client("mariadb", "--quick", "--batch", "--skip-column-names", "--execute=SELECT * FROM t", DATABASE)

    def ordered(self) -> None:
        self.run("SELECT id, name FROM t ORDER BY name LIMIT 10")

    def add_index(self) -> None:
        self.run("ALTER TABLE t ADD INDEX by_name (name)")

    def _client(self, program: str, *arguments: str, given: Any = subprocess.DEVNULL, taken: Any = subprocess.DEVNULL) -> None:
        server = self.server
        login = ["--no-defaults", f"--host={server.host}", f"--port={server.port}", f"--user={server.user}", "--protocol=tcp"]
        environment = os.environ | {"MYSQL_PWD": server.password}
        begun = time.perf_counter()
        try:
            subprocess.run([program, *login, "--skip-ssl", *arguments], stdin=given, stdout=taken, env=environment, check=True)
        except FileNotFoundError:
            raise NotAvailable(f"{program} is not installed (Debian: mariadb-client)") from None
        self.seconds = time.perf_counter() - begun


Steps = dict[str, tuple[Callable[[Work], None], Callable[[Work], None] | None]]
"""Workloads by name: the measured step and its setup."""
WRITING: Final[Steps] = {
    LOAD: (Work.load, Work.empty),
    RESTORE: (Work.restore, Work.empty),
    LOAD_DATA: (Work.load_data, Work.empty),
    ADD_INDEX: (Work.add_index, None),
}
READING: Final[Steps] = {SCAN: (Work.scan, None), ORDERED: (Work.ordered, None)}


def writing(servers: dict[int, tuple[Server, Server]], rounds_max: int) -> Iterator[Figure]:
    """Run the write workloads on MariaDB and FaunaDB at each size, and yield each result after its last round."""
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as directory:
        tables = {rows: _prepared(both, rows, Path(directory)) for rows, both in servers.items()}
        for theirs, _ in tables.values():
            theirs.dump()
        yield from _in_turns(tables, WRITING, {rows: max(1, min(rounds_max, ROWS_IN_ALL // rows)) for rows in tables})


def reading(servers: dict[int, tuple[Server, Server]], rounds: int) -> Iterator[Figure]:
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as directory:
        tables = {rows: _prepared(both, rows, Path(directory)) for rows, both in servers.items()}
        for _, ours in tables.values():
            ours.empty()
            ours.load_data()
            processor.cpu_at_rest_ns(ours.server, _QUIET_AFTER_LOADING_S)
        yield from _in_turns(tables, READING, dict.fromkeys(tables, rounds))


def _in_turns(tables: dict[int, tuple[Work, Work]], steps: Steps, rounds: dict[int, int]) -> Iterator[Figure]:
    """Run the steps, interleaving the sizes as well, so that other load on the machine affects all sizes alike."""
    figures = {(what, rows): Figure(what, rows) for what in steps for rows in tables}
    for turn in range(max(rounds.values())):
        for (what, rows), figure in figures.items():
            if turn < rounds[rows]:
                both = tables[rows]
                found = {work: _measured(work, *steps[what], rows) for work in (both if turn % 2 else reversed(both))}
                figure.rounds.append((found[both[0]], found[both[1]]))
            if turn + 1 == rounds[rows]:
                yield figure


def _prepared(servers: tuple[Server, Server], rows: int, directory: Path) -> tuple[Work, Work]:
    file, dump = directory / f"{rows}.tsv", directory / f"{rows}.sql"
    _write_rows(file, rows)
    theirs, ours = (Work(server, file, dump) for server in servers)
    for work in (theirs, ours):
        work.server.query(f"CREATE OR REPLACE DATABASE {DATABASE}")
        work.server.query("SET GLOBAL local_infile = 1")
    theirs.empty()
    theirs.load_data()
    return theirs, ours


def _measured(work: Work, do: Callable[[Work], None], before: Callable[[Work], None] | None, rows: int) -> Speed:
    if before is not None:
        before(work)
    begun = processor.cpu_at_rest_ns(work.server)
    do(work)
    seconds = work.seconds
    quiet_s = processor.REST_S if before is None else _QUIET_AFTER_LOADING_S
    return Speed(rows / seconds, (processor.cpu_at_rest_ns(work.server, quiet_s) - begun) / 1e3 / rows)


def _write_rows(path: Path, rows: int) -> None:
    with path.open("w", encoding="utf-8") as out:
        for i in range(1, rows + 1):
            mixed = i * 2_654_435_761 % 4_294_967_296
            name = f"{_NAMES[mixed & 7]} {mixed:x}, {_NAMES[mixed >> 3 & 7]} street"
            out.write(
                f"{i}\t{mixed % 100_003}\t{mixed % 9973}.25\t2024-{mixed % 12 + 1:02}-{mixed % 28 + 1:02} 10:11:12\t{name}\n"
            )


def _batches(path: Path) -> Iterator[str]:
    batch: list[str] = []
    with path.open(encoding="utf-8") as lines:
        for line in lines:
            number, customer, amount, at, name = line.rstrip("\n").split("\t")
            batch.append(f"({number},{customer},{amount},'{at}','{name}')")
            if len(batch) == _BATCH_ROWS:
                yield ",".join(batch)
                batch.clear()
    if batch:
        yield ",".join(batch)
