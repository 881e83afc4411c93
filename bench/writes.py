"""Benchmark of the cost per written row, by the size of the statement or transaction: `python -m bench.writes`.

The results are the server's CPU time per row and its peak memory; both should be the same at every size.  CPU time is counted
until the server is idle again, so it includes background work (checkpoints).  Elapsed time is ignored because the machine may
be busy.

    python -m bench.writes                                  four sizes up to a million, 1 and 4 shards
    python -m bench.writes --rows 1000,100000 --shards 1 --only UPDATE
    python -m bench.writes --keys 1                         with an index on a column of unordered values
    python -m bench.writes --servers mariadb                measure MariaDB
"""

from __future__ import annotations

import argparse
import contextlib
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import pymysql

# Import the product and the test harness from this checkout.
ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

from bench.processor import cpu_at_rest_ns  # noqa: E402
from tests.harness import NotAvailable, Server, faunadb, mariadb  # noqa: E402

DATABASE: Final = "writes"
BATCH_ROWS: Final = 1_000
"""Rows per INSERT; all statements are in one transaction."""
MEASURED_ROWS_MIN: Final = 20_000
"""Minimum number of rows to write.  Smaller sizes are repeated, and the least disturbed round is reported."""
SINGLE_ROWS_MAX: Final = 100_000
"""Largest size for row-by-row INSERT, beyond which the client takes most of the time."""

# Values of `customer` are unordered and repeat.
CUSTOMER: Final = 7919
COLUMNS: Final = "id INT NOT NULL PRIMARY KEY, customer INT NOT NULL, amount DECIMAL(10,2) NOT NULL, note VARCHAR(60) NOT NULL"


@dataclass
class Cost:
    """The cost of one kind of write at one size."""

    us_a_row: float
    memory_mib: float


@dataclass
class Table:
    """Costs by kind of write and number of rows."""

    server: str
    costs: dict[tuple[str, int], Cost] = field(default_factory=dict)

    def __str__(self) -> str:
        sizes = sorted({rows for _, rows in self.costs})
        lines = [f"{self.server:<24}" + "".join(f"{rows:>20,}" for rows in sizes) + "   last/first"]
        for what in dict.fromkeys(what for what, _ in self.costs):
            found = [self.costs.get((what, rows)) for rows in sizes]
            cells = "".join(f"{f'{c.us_a_row:.1f} µs {c.memory_mib:.0f} MiB' if c else '-':>20}" for c in found)
            known = [cost.us_a_row for cost in found if cost is not None]
            lines.append(f"{what:<24}{cells}   {known[-1] / known[0]:.2f}")
        return "\n".join(lines)


def peak_mib(server: Server) -> float:
    lines = Path(f"/proc/{server.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) / 1024 for line in lines if line.startswith("VmHWM:"))


def forget_peak(server: Server) -> None:
    Path(f"/proc/{server.pid}/clear_refs").write_text("5")


class Writes:
    """The kinds of writes, in the order of `KINDS`: each finds `t` full, if it needs rows, and `u` empty."""

    def __init__(self, cursor: Any, rows: int, file: Path, keys: str) -> None:
        self.cursor = cursor
        self.rows = rows
        self.file = file
        self.keys = keys

    def run(self, *statements: str) -> None:
        for statement in statements:
            self.cursor.execute(statement)

    def make(self, table: str) -> None:
        self.run(f"DROP TABLE IF EXISTS {table}", f"CREATE TABLE {table} ({COLUMNS}{self.keys})")

    def values(self) -> Iterator[str]:
        for i in range(self.rows):
            yield f"({i}, {i * CUSTOMER % 100_003}, {i % 9973}.25, 'a note of some length, number {i}')"

    def insert(self) -> None:
        """Insert all rows in one transaction, `BATCH_ROWS` per statement."""
        self.run("BEGIN")
        batch: list[str] = []
        for value in self.values():
            batch.append(value)
            if len(batch) == BATCH_ROWS:
                self.run("INSERT INTO u VALUES " + ",".join(batch))
                batch.clear()
        if batch:
            self.run("INSERT INTO u VALUES " + ",".join(batch))
        self.run("COMMIT")

    def insert_single(self) -> None:
        """Insert all rows in one transaction, one per statement."""
        self.run("BEGIN")
        for value in self.values():
            self.run("INSERT INTO u VALUES " + value)
        self.run("COMMIT")

    def write_file(self) -> None:
        if not self.file.exists():
            with self.file.open("w") as out:
                out.writelines(value[1:-1].replace(", ", "\t", 3).replace("'", "") + "\n" for value in self.values())

    def fill_t(self) -> None:
        """Move the rows of `u` to `t`."""
        self.run("DROP TABLE IF EXISTS t", "RENAME TABLE u TO t")

    def load(self) -> None:
        self.run(f"LOAD DATA LOCAL INFILE '{self.file}' INTO TABLE u")

    def insert_select(self) -> None:
        self.run("INSERT INTO u SELECT * FROM t")

    def update(self) -> None:
        self.run("UPDATE t SET amount = amount + 1, note = CONCAT('b', note) WHERE id >= 0")

    def delete(self) -> None:
        self.run("DELETE FROM t WHERE id >= 0")


KINDS: Final[dict[str, Callable[[Writes], None]]] = {
    "INSERT": Writes.insert,
    "INSERT, row by row": Writes.insert_single,
    "LOAD DATA": Writes.load,
    "INSERT … SELECT": Writes.insert_select,
    "UPDATE": Writes.update,
    "DELETE": Writes.delete,
}
NEED_ROWS: Final = ("INSERT … SELECT", "UPDATE", "DELETE")


def measure(server: Server, rows: int, kinds: list[str], keys: str, table: Table) -> None:
    with contextlib.ExitStack() as open_:
        directory = Path(open_.enter_context(tempfile.TemporaryDirectory(prefix="fauna-writes-")))
        connection: pymysql.Connection[Any] = open_.enter_context(server.connect(database=DATABASE, local_infile=True))
        writes = Writes(open_.enter_context(connection.cursor()), rows, directory / "rows.tsv", keys)
        kinds = [kind for kind in kinds if rows <= SINGLE_ROWS_MAX or kind != "INSERT, row by row"]
        rounds = [_round(server, writes, kinds) for _ in range(max(1, MEASURED_ROWS_MIN // rows))]
    for kind in kinds:
        cost = table.costs[kind, rows] = min([each[kind] for each in rounds], key=lambda cost: cost.us_a_row)
        print(f"{table.server}: {kind}, {rows:,} rows: {cost.us_a_row:.1f} µs a row, {cost.memory_mib:.0f} MiB", flush=True)


def _round(server: Server, writes: Writes, kinds: list[str]) -> dict[str, Cost]:
    costs = {}
    writes.write_file()
    writes.make("u")
    if not {"LOAD DATA"}.intersection(kinds) and not {*NEED_ROWS}.isdisjoint(kinds):
        writes.load()
        writes.fill_t()
    for kind in kinds:
        writes.make("u")
        before = cpu_at_rest_ns(server)
        forget_peak(server)
        KINDS[kind](writes)
        costs[kind] = Cost((cpu_at_rest_ns(server) - before) / 1e3 / writes.rows, peak_mib(server))
        if kind == "LOAD DATA":
            writes.fill_t()
    return costs


def main() -> int:
    args = _arguments()
    tables = []
    try:
        for name in args.servers:
            for shards in args.shards if name == "faunadb" else (1,):
                options = ("--shards", str(shards)) if shards > 1 else ()
                with faunadb.start(*options) if name == "faunadb" else mariadb.start() as server, server.database(DATABASE):
                    server.query("SET GLOBAL local_infile = 1")
                    tables.append(Table(f"{name}, {shards} shard(s)" if name == "faunadb" else name))
                    for rows in args.rows:
                        measure(server, rows, args.only, ", KEY (customer)" if args.keys else "", tables[-1])
    except NotAvailable as reason:
        print(f"bench: {reason}", file=sys.stderr)
        return 2
    print("\n" + "\n\n".join(map(str, tables)))
    return 0


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench.writes", description="Measure the cost per written row.")
    parser.add_argument("--rows", default="1000,10000,100000,1000000", help="sizes")
    parser.add_argument("--shards", default="1,4")
    parser.add_argument("--servers", default="faunadb")
    parser.add_argument(
        "--only", default=",".join(KINDS), help=f"kinds of write, from {', '.join(KINDS)}, separated by ';' or ','"
    )
    parser.add_argument("--keys", type=int, default=0, choices=(0, 1), help="1 adds a secondary index")
    args = parser.parse_args()
    args.rows = sorted(int(rows) for rows in args.rows.split(","))
    args.shards = [int(shards) for shards in args.shards.split(",")]
    args.servers = args.servers.split(",")
    args.only = [kind for kind in KINDS if kind in args.only]
    return args


if __name__ == "__main__":
    sys.exit(main())
