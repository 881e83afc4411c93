"""Loading a pandas frame: `db.insert` into an embedded database, against `DataFrame.to_sql` into SQLite."""

from __future__ import annotations

import sqlite3
import tempfile
import time
from collections.abc import Callable
from contextlib import closing
from typing import Any, Final

from bench.figures import FRAME, Figure, Speed
from fauna import database

CREATE: Final = """CREATE TABLE sale (id BIGINT PRIMARY KEY, customer INT, city VARCHAR(40), amount DOUBLE, sold DATETIME,
    paid BOOL)"""


def measure(rows: int, rounds: int) -> Figure:
    frame, figure = sales(rows), Figure(FRAME, rows, "to_sql into SQLite")
    for _ in range(rounds):
        figure.rounds.append((timed(into_sqlite, frame, CREATE), timed(into_faunadb, frame, CREATE)))
    return figure


def sales(rows: int) -> Any:
    """Return a frame of six columns of different types; one amount in twenty is missing."""
    import numpy
    import pandas

    dice = numpy.random.default_rng(1)
    return pandas.DataFrame({
        "id": numpy.arange(1, rows + 1),
        "customer": dice.integers(0, 100_000, rows),
        "city": dice.choice([f"{name} {n}" for name in ("Zürich", "Osaka", "St John's") for n in range(100)], rows),
        "amount": numpy.where(dice.random(rows) < 0.05, numpy.nan, dice.uniform(0, 1000, rows).round(2)),
        "sold": pandas.to_datetime(dice.integers(1_600_000_000, 1_800_000_000, rows), unit="s"),
        "paid": dice.random(rows) < 0.5,
    })  # fmt: skip


def timed(load: Callable[[str, Any, str], None], frame: Any, create: str) -> Speed:
    """Measure a load into a new directory, from opening the database until it is closed."""
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as directory:
        cpu, started = time.process_time(), time.perf_counter()
        load(directory, frame, create)
        return Speed(len(frame) / (time.perf_counter() - started), (time.process_time() - cpu) / len(frame) * 1e6)


def into_sqlite(directory: str, frame: Any, create: str) -> None:
    """Let pandas create the table, which then has no key."""
    with closing(sqlite3.connect(f"{directory}/raw.db")) as connection:
        frame.to_sql("sale", connection, index=False)


def into_faunadb(directory: str, frame: Any, create: str) -> None:
    with database.connect(path=directory, database="bench") as db:
        db.execute(create)
        db.insert("sale", frame)
