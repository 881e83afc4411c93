"""A transaction of a million rows commits in bounded memory.  With `-s`, the peak of each is printed."""

from __future__ import annotations

import pytest

from tests.harness import faunadb
from tests.limits.capped import peak_bytes

ROWS = 1_000_000
PEAK_BYTES_MAX = 500_000_000
SCHEMA = (
    "CREATE DATABASE large", "USE large", "CREATE TABLE p (id INT PRIMARY KEY)", "INSERT INTO p VALUES (1)",
    "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, p INT, u CHAR(10) UNIQUE, b TEXT, FOREIGN KEY (p) REFERENCES p (id))",
)  # fmt: skip


def inserts():
    for first in range(0, ROWS, 1000):
        yield "INSERT INTO t (p, u, b) VALUES " + ",".join(f"(1, 'u{n:09}', '{'x' * 200}')" for n in range(first, first + 1000))


@pytest.mark.long
@pytest.mark.timeout(1200)
def test_a_million_rows_commit_within_500_mb():
    with faunadb.start() as server, server.connect() as connection, connection.cursor() as cursor:
        for sql in SCHEMA:
            cursor.execute(sql)
        for verb, script in (
            ("INSERT", inserts()),
            ("UPDATE", ["UPDATE t SET b = CONCAT(b, 'y')"]),
            ("DELETE", ["DELETE FROM t"]),
        ):
            cursor.execute("BEGIN")
            assert sum(map(cursor.execute, script)) == ROWS
            cursor.execute("COMMIT")
            peak = peak_bytes(server)
            print(f"{verb}: {peak / 1e6:.0f} MB")
            assert peak < PEAK_BYTES_MAX
