"""Clients that keep writing while a cluster is disrupted, and the check that no acknowledged write is lost."""

from __future__ import annotations

import contextlib
import itertools
import threading
from collections.abc import Callable
from typing import Any

import pymysql

from tests.harness.local_cluster import until

WRITERS = 4
WRITES_MIN = 200  # before the disruption, and again after it
Connect = Callable[[], "pymysql.Connection[Any]"]


def query(connect: Connect, *statements: str) -> tuple[tuple[Any, ...], ...]:
    with connect() as connection, connection.cursor() as cursor:
        for sql in statements:
            cursor.execute(sql)
        return tuple(cursor.fetchall())


def assert_no_write_is_lost(connect: Connect, disrupt: Callable[[], object]) -> None:
    query(
        connect, "CREATE DATABASE kept CHARACTER SET utf8mb4", "CREATE TABLE kept.t (id INT PRIMARY KEY, a TEXT) CHARSET utf8mb4"
    )
    numbers, acknowledged, stopping = itertools.count(), list[int](), threading.Event()

    def write() -> None:
        while not stopping.wait(0.05):
            with contextlib.suppress(pymysql.MySQLError), connect() as connection, connection.cursor() as cursor:
                while not stopping.is_set():
                    number = next(numbers)
                    cursor.execute("INSERT INTO kept.t VALUES (%s, '😀')", (number,))
                    acknowledged.append(number)

    writers = [threading.Thread(target=write) for _ in range(WRITERS)]
    for writer in writers:
        writer.start()
    try:
        until(lambda: len(acknowledged) > WRITES_MIN, "too few writes are acknowledged")
        disrupt()
        before = len(acknowledged)
        until(lambda: len(acknowledged) > before + WRITES_MIN, "too few writes are acknowledged after the disruption")
    finally:
        stopping.set()
        for writer in writers:
            writer.join()
    assert set(acknowledged) <= {number for (number,) in query(connect, "SELECT id FROM kept.t WHERE a = '😀'")}
