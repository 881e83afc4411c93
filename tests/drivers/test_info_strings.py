"""The info string that clients show under "Query OK", with the counts of copied or matched rows, as in MariaDB."""

from __future__ import annotations

import pytest

from tests.harness import Server

RECORDS = "&Records: {}  Duplicates: 0  Warnings: 0"


@pytest.mark.parametrize(
    ("statement", "told"),
    [
        ("CREATE DATABASE told", ""),
        ("ALTER DATABASE told CHARACTER SET latin1", ""),
        ("DROP DATABASE told", ""),
        ("CREATE TABLE u AS SELECT * FROM t", RECORDS.format(2)),
        ("CREATE TABLE u LIKE t", ""),
        ("ALTER TABLE t ADD c INT", RECORDS.format(0)),
        ("ALTER TABLE t MODIFY i BIGINT", RECORDS.format(2)),
        ("ALTER TABLE t COMMENT 'x'", RECORDS.format(0)),
        ("ALTER TABLE t RENAME u", ""),
        ("CREATE INDEX x ON t (i)", RECORDS.format(0)),
        ("ALTER TABLE t ADD PRIMARY KEY (i)", RECORDS.format(0)),
        ("TRUNCATE t", ""),
        ("INSERT INTO t VALUES (3)", ""),
        ("INSERT INTO t VALUES (3), (4)", RECORDS.format(2)),
        ("UPDATE t SET i = 2", "(Rows matched: 2  Changed: 1  Warnings: 0"),
    ],
)
def test_what_an_ok_says(database: Server, statement: str, told: str) -> None:
    database.query("DROP DATABASE IF EXISTS told")
    if "DATABASE" in statement and not statement.startswith("CREATE"):
        database.query("CREATE DATABASE told")
    with database.connect(database="drivers") as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE t (i INT NOT NULL)")
        cursor.execute("INSERT INTO t VALUES (1), (2)")
        connection.query(statement)
        result = connection._result  # type: ignore[attr-defined]
    database.query("DROP DATABASE IF EXISTS told")
    assert (result.message or b"").decode() == told
