"""Embedded benchmarks: point SELECT and INSERT against raw SQLite, and a transaction on two shards against one shard."""

from __future__ import annotations

import random
import tempfile
import time
from collections.abc import Callable
from typing import Any, Final

import apsw

from bench.figures import INSERT, POINT, TWO_SHARDS, Figure, Speed
from fauna import database
from fauna.settings import Settings

CREATE: Final = "CREATE TABLE kv (id INT PRIMARY KEY, v VARCHAR(100) NOT NULL, n INT NOT NULL)"
VALUE: Final = "x" * 100
_FILLED_AT_ONCE: Final = 1_000


def measure(rows: int, rounds: int, seconds: float) -> list[Figure]:
    """Run the embedded workloads.  rows: table size; seconds: duration of each workload in each round."""
    point, insert = (Figure(what, rows, "raw SQLite") for what in (POINT, INSERT))
    transaction = Figure(TWO_SHARDS, rows, "the same rows on one shard")
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as directory:
        sqlite = _raw_sqlite(f"{directory}/raw.db", rows)
        one, two = (_shards(f"{directory}/{count}", count, rows) for count in (1, 2))
        selects = [lambda i: sqlite("SELECT v FROM kv WHERE id = ?", (i % rows,)).fetchall(), _select(one, rows)]
        inserts = [
            lambda i: sqlite("INSERT INTO kv VALUES (?, ?, ?)", (rows + i, VALUE, i)),
            lambda i: one.execute("INSERT INTO kv VALUES (%s, %s, %s)", (rows + i, VALUE, i)),
        ]
        pairs = _pairs(two, rows)
        transfers = [_transfer(each, pairs) for each in (one, two)]
        begun = 0
        for turn in range(rounds):
            point.rounds.append(_in_turns(selects, begun, seconds, turn))
            insert.rounds.append(_in_turns(inserts, begun, seconds, turn))
            transaction.rounds.append(_in_turns(transfers, begun, seconds, turn))
            begun += 10_000_000
        one.close(), two.close()
    return [point, insert, transaction]


def _in_turns(both: list[Callable[[int], object]], begun: int, seconds: float, turn: int) -> tuple[Speed, Speed]:
    """Measure the baseline and FaunaDB, in an order that alternates between rounds."""
    found = {}
    for which in (0, 1) if turn % 2 else (1, 0):
        found[which] = _timed(both[which], begun, seconds)
    return found[0], found[1]


def _timed(once: Callable[[int], object], begun: int, seconds: float) -> Speed:
    count, cpu, started = 0, time.process_time(), time.perf_counter()
    while (passed := time.perf_counter() - started) < seconds:
        once(begun + count)
        count += 1
    return Speed(count / passed, (time.process_time() - cpu) / count * 1e6)


def _raw_sqlite(path: str, rows: int) -> Callable[..., apsw.Cursor]:
    """Create a plain SQLite database with durable commits, and return its `execute`."""
    execute = apsw.Connection(path).cursor().execute
    execute("PRAGMA journal_mode=WAL").fetchall()
    execute("PRAGMA synchronous=FULL")
    execute("CREATE TABLE kv (id INTEGER PRIMARY KEY, v TEXT NOT NULL, n INTEGER NOT NULL) STRICT")
    execute("BEGIN")
    for i in range(rows):
        execute("INSERT INTO kv VALUES (?, ?, ?)", (i, VALUE, i))
    execute("COMMIT")
    return execute


def _shards(path: str, count: int, rows: int) -> Any:
    db = database.connect(path=path, database="bench", settings=Settings(shards=count))
    db.execute(CREATE)
    for first in range(0, rows, _FILLED_AT_ONCE):
        db.execute_many(
            "INSERT INTO kv VALUES (%s, %s, %s)", [(i, VALUE, i) for i in range(first, min(first + _FILLED_AT_ONCE, rows))]
        )
    return db


def _select(db: Any, rows: int) -> Callable[[int], object]:
    return lambda i: list(db.query("SELECT v FROM kv WHERE id = %s", (i % rows,)))


def _pairs(two: Any, rows: int) -> list[tuple[int, int]]:
    """Return pairs of keys whose rows are on different shards."""
    dice = random.Random(2)
    by_shard: dict[Any, list[int]] = {}
    for key in dice.sample(range(rows), min(rows, 2_000)):
        by_shard.setdefault(two.query(f"EXPLAIN SELECT v FROM kv WHERE id = {key}").first()[-1], []).append(key)
    one, other = by_shard.values()
    return list(zip(one, other, strict=False))


def _transfer(db: Any, pairs: list[tuple[int, int]]) -> Callable[[int], object]:
    def transfer(i: int) -> None:
        one, other = pairs[i % len(pairs)]
        with db.transaction() as tx:
            tx.execute("UPDATE kv SET n = n - 1 WHERE id = %s", (one,))
            tx.execute("UPDATE kv SET n = n + 1 WHERE id = %s", (other,))

    return transfer
