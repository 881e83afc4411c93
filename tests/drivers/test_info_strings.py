"""The info string that clients show under "Query OK", with the counts of copied or matched rows, as in MariaDB."""

from __future__ import annotations

import pytest
from pymysql.constants import CLIENT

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


@pytest.mark.parametrize("flags", [0, CLIENT.FOUND_ROWS])
@pytest.mark.parametrize("verb", ["INSERT", "INSERT IGNORE"])
@pytest.mark.parametrize("rows", ["VALUES (1, 1), (2, 2), (3, 9), (4, 4)", "SELECT seq, IF(seq = 3, 9, seq) FROM seq_1_to_4"])
def test_an_upsert_counts_duplicates_as_mariadb_does(
    database: Server, mariadb_server: Server, flags: int, verb: str, rows: str
) -> None:
    def message(server: Server) -> bytes:
        with server.database("upserts"), server.connect(database="upserts", client_flag=flags) as connection:
            connection.query("CREATE TABLE t (i INT PRIMARY KEY, v INT)")
            connection.query("INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
            connection.query(f"{verb} INTO t {rows} ON DUPLICATE KEY UPDATE v = VALUES(v)")
            return connection._result.message

    assert message(database) == message(mariadb_server)
