"""Small transactions from four processes on one directory, against four on one SQLite file in WAL mode, both durable."""

from __future__ import annotations

import multiprocessing
import random
import sqlite3
import tempfile
import time
from collections.abc import Callable
from contextlib import closing
from typing import Any, Final

import fauna
from bench.figures import FOUR_INSERTS, FOUR_TRANSFERS, Figure, Speed

PROCESSES: Final = 4
ROWS: Final = 10_000


def measure(rounds: int, seconds: float) -> list[Figure]:
    figures = []
    for what, work in ((FOUR_INSERTS, insert), (FOUR_TRANSFERS, transfer)):
        figure = Figure(what, ROWS, "SQLite")
        figure.rounds = [(timed(sqlite, work, seconds), timed(faunadb, work, seconds)) for _ in range(rounds)]
        figures.append(figure)
    return figures


def sqlite(directory: str) -> tuple[Any, str]:
    """Return a connection in autocommit mode, and the statement that begins a writing transaction."""
    connection = sqlite3.connect(f"{directory}/raw.db", timeout=60, isolation_level=None)
    connection.executescript("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL")
    return connection, "BEGIN IMMEDIATE"


def faunadb(directory: str) -> tuple[Any, str]:
    return fauna.connect(path=directory, database="bench", autocommit=True), "BEGIN"


def insert(cursor: Any, begin: str, number: int) -> None:
    cursor.execute("INSERT INTO entry VALUES (?, ?, ?)", (number, random.randrange(ROWS), "a short note"))


def transfer(cursor: Any, begin: str, number: int) -> None:
    cursor.execute(begin)
    cursor.execute("UPDATE account SET balance = balance + ? WHERE id = ?", (5, random.randrange(ROWS)))
    insert(cursor, begin, number)
    cursor.execute("COMMIT")


def timed(connect: Callable[[str], tuple[Any, str]], work: Callable[..., None], seconds: float) -> Speed:
    context = multiprocessing.get_context("spawn")
    together, results = context.Barrier(PROCESSES), context.SimpleQueue()
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as directory:
        with closing(connect(directory)[0]) as connection:
            cursor = connection.cursor()
            cursor.execute("CREATE TABLE account (id INTEGER PRIMARY KEY, balance INT)")
            cursor.execute("CREATE TABLE entry (id BIGINT PRIMARY KEY, account INT, note VARCHAR(100))")
            cursor.execute("INSERT INTO account VALUES " + ", ".join(f"({n}, 0)" for n in range(ROWS)))
        writers = [
            context.Process(target=_write, args=(connect, work, directory, seconds, place, together, results))
            for place in range(PROCESSES)
        ]
        for writer in writers:
            writer.start()
        for writer in writers:
            writer.join()
            assert writer.exitcode == 0
        counts, cpu_s = zip(*[results.get() for _ in writers], strict=True)
    return Speed(sum(counts) / seconds, sum(cpu_s) / sum(counts) * 1e6)


def _write(connect: Any, work: Any, directory: str, seconds: float, place: int, together: Any, results: Any) -> None:
    connection, begin = connect(directory)
    with closing(connection):
        cursor, count = connection.cursor(), 0
        work(cursor, begin, -1 - place)
        together.wait(60)
        cpu_s, end_s = time.process_time(), time.monotonic() + seconds
        while time.monotonic() < end_s:
            work(cursor, begin, count * PROCESSES + place)
            count += 1
        together.wait(60)
        results.put((count, time.process_time() - cpu_s))
