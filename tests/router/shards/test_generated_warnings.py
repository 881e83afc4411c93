"""A planned write reports each value that MariaDB truncates for a generated column, once."""

from __future__ import annotations

import pytest

COLUMNS = "k INT PRIMARY KEY, s VARCHAR(9), e ENUM('a'), g VARCHAR(3) AS (s) STORED"
WRITES = (
    "INSERT IGNORE INTO t (k, s) VALUES (1, 'a'), (2, 'long'), (3, 'b'), (4, 'longer'), (5, 'c')",
    "INSERT INTO t (k, s) VALUES (6, 'a'), (7, 'long'), (8, 'b'), (9, 'longer')",
    "INSERT INTO t (k, s, e) VALUES (10, 'long', 'x')",
    "INSERT INTO t (k, s) SELECT seq, REPEAT('x', seq - 10) FROM seq_11_to_15",
    "REPLACE INTO t (k, s) VALUES (1, 'long')",
    "INSERT INTO t (k, s) VALUES (3, 'b') ON DUPLICATE KEY UPDATE s = 'long'",
    "UPDATE t SET s = 'long' WHERE k = 5",
    "UPDATE IGNORE t SET s = 'long' WHERE k = 6",
    "UPDATE t SET k = 99, s = 'long' WHERE k = 8",
    "DELETE FROM t",
)


def warnings_of(connection, placement):
    with connection.cursor() as cursor:
        cursor.execute(f"CREATE TABLE t ({COLUMNS}) {placement}")
        cursor.execute("SET sql_mode = ''")
        for sql in WRITES:
            cursor.execute(sql)
            yield sql, sorted(connection.show_warnings())


@pytest.mark.parametrize("placement", ["", "BROADCAST", "SINGLE"])
def test_warnings_equal_mariadbs(client, mariadb_server, placement):
    with mariadb_server.database("truncated"), mariadb_server.connect(database="truncated") as oracle:
        expected = dict(warnings_of(oracle, ""))
    assert all(expected[sql] for sql in WRITES[:-1])
    assert {sql: found for sql, found in warnings_of(client, placement) if found != expected[sql]} == {}
