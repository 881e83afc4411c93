"""Benchmark of reading the past for the first time: `python -m bench.past`.

Times are the process's CPU time. The database is opened again before each query, without its file of row versions.
"""

from __future__ import annotations

import argparse
import json
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Final

# Import the product from this checkout.
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "src"))

from fauna import database

UPDATES: Final = 5
INDEXED_ROWS_MAX: Final = 100_000
TABLE: Final = "CREATE TABLE {} (id INT PRIMARY KEY, n INT NOT NULL, v VARCHAR(200) NOT NULL)"
FILL: Final = "INSERT INTO {} SELECT seq, 0, {} FROM seq_1_to_{}"

Figures = Iterator[tuple[str, float, str]]


def cpu_s(work: Callable[[], object]) -> float:
    start = time.process_time()
    work()
    return time.process_time() - start


def size(data: Path) -> int:
    return sum(path.stat().st_size for path in data.iterdir() if path.is_file())


def now(db: database.Database) -> str:
    return str(db.query("SELECT NOW(6)").scalar())


def first(data: Path, what: str, sql: str) -> Figures:
    for path in data.glob("*.history.db*"):
        path.unlink()
    with database.connect(path=data, database="bench") as db:
        db.query("SELECT 1")
        before = size(data)
        yield what, cpu_s(lambda: db.query(sql)), "s"
        yield f"{what}: growth", 100 * (size(data) / before - 1), "%"
        yield f"{what}: again", cpu_s(lambda: db.query(sql)), "s"


def updated(data: Path, rows: int) -> Figures:
    """A table whose rows are all updated five times."""
    with database.connect(path=data, database="bench") as db:
        db.execute(TABLE.format("t"))
        db.execute(FILL.format("t", "MD5(seq)", rows))
        early = now(db)
        for _ in range(UPDATES):
            db.execute("UPDATE t SET n = n + 1")
        late = now(db)
    query = "SELECT {} FROM t FOR SYSTEM_TIME AS OF '{}' {}"
    yield from first(data, "AS OF now, by key", query.format("*", late, "WHERE id = 5"))
    yield from first(data, "AS OF before the updates, by key", query.format("*", early, "WHERE id = 5"))
    yield from first(data, "the same for a key that never existed", query.format("*", early, "WHERE id = 0"))
    yield from first(data, "AS OF before the updates, SUM of all rows", query.format("SUM(n)", early, ""))
    with database.connect(path=data, database="bench") as db:
        db.query("CALL fauna.compact()")
    for key in (5, 0):
        yield from first(data, f"packed: AS OF before the updates, id = {key}", query.format("*", early, f"WHERE id = {key}"))
    if rows <= INDEXED_ROWS_MAX:
        yield from first(data, "ALL, by key, which builds the index", "SELECT * FROM t FOR SYSTEM_TIME ALL WHERE id = 5")


def beside(data: Path, rows: int) -> Figures:
    """A table of one row beside one of 190 bytes a row."""
    with database.connect(path=data, database="bench") as db:
        for name in ("small", "large"):
            db.execute(TABLE.format(name))
        db.execute(FILL.format("small", "''", 1))
        early = now(db)
        db.execute(FILL.format("large", "CONCAT(SHA2(seq, 512), LEFT(SHA2(seq, 256), 54))", rows))
        late = now(db)
    for what, moment in (("after", late), ("before", early)):
        yield from first(
            data, f"one row, AS OF {what} the other table's load", f"SELECT * FROM small FOR SYSTEM_TIME AS OF '{moment}'"
        )


def flashback(data: Path, rows: int) -> Figures:
    """An UPDATE of a tenth of a table, and the ways to undo it.  With ON CONFLICT, a tenth of those rows have changed again."""
    update = f"UPDATE t SET n = n + 1 WHERE id <= {rows // 10}"
    with database.connect(path=data, database="bench") as db:
        db.execute(TABLE.format("t"))
        db.execute(FILL.format("t", "MD5(seq)", rows))
        for kind in ("TABLE", "TRANSACTION", "TRANSACTION … EXPECT", "TRANSACTION … ON CONFLICT OVERWRITE"):
            before = now(db)
            update_s = cpu_s(partial(db.execute, update))
            undo = f"FLASHBACK TRANSACTION '{db.query('SELECT @@last_commit').scalar()}'"
            if kind == "TABLE":
                undo = f"FLASHBACK TABLE t TO TIMESTAMP '{before}'"
            elif "EXPECT" in kind:
                start = time.process_time()
                undo += f" EXPECT '{db.query(f'{undo} DRY RUN')[0]['digest']}'"
                yield "FLASHBACK TRANSACTION … DRY RUN, against its UPDATE", (time.process_time() - start) / update_s, "times"
            elif "CONFLICT" in kind:
                db.execute(f"{update} AND id % 10 = 0")
                undo += " ON CONFLICT OVERWRITE"
            undo_s = cpu_s(partial(db.execute, undo))
            assert db.query("SELECT SUM(n) FROM t").scalar() == 0
            yield f"FLASHBACK {kind}", undo_s, "s"
            yield f"FLASHBACK {kind}, against its UPDATE", undo_s / update_s, "times"


def rebuild(data: Path, rows: int) -> Figures:
    """A table with a second index is forked, brought back from DROP, and given a dropped column back after later work."""
    with database.connect(path=data, database="bench") as db:
        db.execute(TABLE.format("t"))
        db.execute("CREATE INDEX by_n ON t (n)")
        db.execute(f"INSERT INTO t SELECT seq, seq % 1000, MD5(seq) FROM seq_1_to_{rows}")
        db.execute("CREATE DATABASE other")
        db.execute("CREATE TABLE other.t LIKE t")
        db.query("CALL fauna.compact()")  # so that packing is not counted in what follows
        copy_s = cpu_s(lambda: db.execute("INSERT INTO other.t SELECT * FROM t"))
        yield "INSERT … SELECT", copy_s, "s"
        steps = {
            "FORK DATABASE bench TO fork": (),
            "FLASHBACK TABLE t": ("DROP TABLE t",),
            "FLASHBACK TRANSACTION of DROP COLUMN": (
                "ALTER TABLE t DROP COLUMN v",
                "SET @c = @@last_commit",
                "UPDATE t SET n = 1 LIMIT 9",
            ),
        }
        for what, preparing in steps.items():
            for sql in (*preparing, "CALL fauna.compact()"):
                db.execute(sql)
            sql = f"FLASHBACK TRANSACTION '{db.query('SELECT @c').scalar()}'" if "TRANSACTION" in what else what
            yield f"{what}, against INSERT … SELECT", cpu_s(partial(db.execute, sql)) / copy_s, "times"
            assert db.query("SELECT COUNT(v) FROM t").scalar() == rows


PARTS: Final = {part.__name__: part for part in (updated, beside, flashback, rebuild)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", choices=list(PARTS), help="the parts to run (default: all)")
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--json", action="store_true", help="print one JSON object per figure")
    options = parser.parse_args()
    for name in options.parts or PARTS:
        with tempfile.TemporaryDirectory(prefix="faunadb-bench-") as scratch:
            for what, value, unit in PARTS[name](Path(scratch, "data"), options.rows):
                line = (
                    json.dumps({"what": what, "value": value, "unit": unit}) if options.json else f"{what:68}{value:9.3f} {unit}"
                )
                print(line, flush=True)


if __name__ == "__main__":
    main()
