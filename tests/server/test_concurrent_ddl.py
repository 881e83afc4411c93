"""DDL on several shards waits for other clients' commits and for their DDL; it is never the victim of a deadlock."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import count

import pymysql

from tests.harness import faunadb
from tests.harness.server import PASSWORD


def test_no_statement_fails():
    done = threading.Event()

    def run(port, statements):
        with pymysql.connect(host="127.0.0.1", port=port, user="root", password=PASSWORD, autocommit=True) as connection:
            try:
                return sum(connection.cursor().execute(sql) for sql in statements)
            finally:
                done.set()

    def writes():
        yield from ("CREATE DATABASE writes", "USE writes", "CREATE TABLE t (id INT PRIMARY KEY, n INT)")
        for key in count():
            if done.is_set():
                return
            yield f"REPLACE INTO t VALUES ({key}, 1), ({key + 1}, 2), ({key + 2}, 3)" if key % 20 else "TRUNCATE t"

    setup = ["CREATE DATABASE triggers", "USE triggers", "CREATE TABLE t (id INT PRIMARY KEY)"]
    cycle = ["CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.id = 1", "DROP TRIGGER g"]
    with faunadb.start("--shards", "4") as server, ThreadPoolExecutor(1) as threads:
        written = threads.submit(run, server.port, writes())
        run(server.port, setup + cycle * 150)
        assert written.result() > 0
