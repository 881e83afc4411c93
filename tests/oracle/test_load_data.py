"""LOAD DATA LOCAL beside MariaDB: files and statements made at random (`python -m tests.oracle.load_data` runs more of them)."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.extent import extent
from tests.harness import Server
from tests.oracle.load_data import differences


@pytest.mark.parametrize("first", [0, 50, *[pytest.param(first, marks=pytest.mark.long) for first in range(100, 2000, 50)]])
def test_files_made_at_random(mariadb_server: Server, faunadb_server: Server, first: int) -> None:
    assert [
        found for seed in range(first, first + extent(25, 50)) if (found := differences(mariadb_server, faunadb_server, seed))
    ] == []


def test_set_reads_loaded_fields_as_their_columns(mariadb_server: Server, faunadb_server: Server, tmp_path: Path) -> None:
    file = tmp_path / "rows.tsv"
    file.write_text('{"a":1}\tAb\t10.0.0.9\t2020\t2020-01-01 10:00:00\t5\n' + "\t".join(["\\N"] * 6) + "\n")
    found = []
    for server in (mariadb_server, faunadb_server):
        with server.connect(local_infile=True) as connection, connection.cursor() as cursor:
            cursor.execute("CREATE DATABASE loaded_columns")
            cursor.execute("USE loaded_columns")
            cursor.execute("SET time_zone = '+02:00'")
            cursor.execute(
                "CREATE TABLE t (j JSON, token VARCHAR(9) COLLATE utf8mb4_bin, ip INET4, y YEAR, made TIMESTAMP NULL,"
                " n INT NOT NULL, summary TEXT, copied TIMESTAMP NULL)"
            )
            cursor.execute(
                "LOAD DATA LOCAL INFILE %s INTO TABLE t (j, token, ip, y, made, n)"
                " SET summary = JSON_ARRAY(j, token = 'ab', HEX(ip), y = 20, made, n), copied = made",
                (str(file),),
            )
            cursor.execute("SELECT summary, made, copied FROM t ORDER BY n")
            found.append(cursor.fetchall())
            cursor.execute("DROP DATABASE loaded_columns")
    assert found[0] == found[1]


def test_set_takes_null_and_empty_fields(mariadb_server: Server, faunadb_server: Server, tmp_path: Path) -> None:
    file = tmp_path / "rows.tsv"
    file.write_text("1\t5\t\\N\n2\t\t2020-01-02 03:04:05\n3\tx\n")
    found = []
    for server in (mariadb_server, faunadb_server):
        with server.database("fields") as name, server.connect(database=name, local_infile=True) as connection:
            cursor = connection.cursor()
            cursor.execute("SET timestamp = 1700000000, time_zone = '+02:00'")
            cursor.execute("CREATE TABLE t (id INT, a VARCHAR(9), made TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP)")
            cursor.execute(
                "LOAD DATA LOCAL INFILE %s INTO TABLE t (id, @a, @t) SET a = IF(@a = 0, NULL, @a), made = @t", (str(file),)
            )
            cursor.execute("SELECT * FROM t ORDER BY id")
            found.append(cursor.fetchall())
    assert found[0] == found[1]


def test_ddl_on_other_tables_does_not_fail_a_load(faunadb_server: Server, tmp_path: Path) -> None:
    file = tmp_path / "rows.tsv"
    file.write_text("1\n2\n3\n")
    done = threading.Event()

    def define(database):
        with faunadb_server.connect(database=database) as connection, connection.cursor() as cursor:
            while not done.is_set():
                cursor.execute("CREATE OR REPLACE TABLE other (a INT)")

    with faunadb_server.database("loads") as name, ThreadPoolExecutor(1) as pool:
        with faunadb_server.connect(database=name, local_infile=True) as connection, connection.cursor() as cursor:
            cursor.execute("CREATE TABLE t (a INT)")
            defining = pool.submit(define, name)
            try:
                counts = [cursor.execute("LOAD DATA LOCAL INFILE %s INTO TABLE t", (str(file),)) for _ in range(40)]
            finally:
                done.set()
        defining.result()
        assert counts == [3] * 40
        assert faunadb_server.query("SELECT COUNT(*) FROM t", database=name) == ((120,),)


def test_set_computes_large_quotients(faunadb_server: Server, tmp_path: Path) -> None:
    file = tmp_path / "rows.tsv"
    file.write_text("1700000000000\n")
    with faunadb_server.database("loaded"), faunadb_server.connect(database="loaded", local_infile=True) as connection:
        with connection.cursor() as cursor:
            cursor.execute("CREATE TABLE t (i BIGINT, x DECIMAL(30, 2))")
            cursor.execute("LOAD DATA LOCAL INFILE %s INTO TABLE t (i) SET x = i / 8", (str(file),))
            cursor.execute("SELECT x FROM t")
            assert cursor.fetchall() == ((212_500_000_000,),)


@pytest.mark.parametrize(
    "statements",
    [
        ["SET STATEMENT time_zone = '+05:00', auto_increment_increment = 3 FOR {load}"],
        ["SET insert_id = 50", "{load}", "REPLACE INTO t (note) VALUES ('later')"],
        ["EXECUTE IMMEDIATE \"{load} SET note = CONCAT(?, ?, ?)\" USING 'x', 2, 'z'"],
        ["PREPARE s FROM \"SET STATEMENT time_zone = '-01:00' FOR {load}\"", "USE load_other", "EXECUTE s"],
    ],
)
def test_the_load_runs_in_its_statements_context(mariadb_server, faunadb_server, tmp_path, statements) -> None:
    file = tmp_path / "rows.tsv"
    file.write_text("2020-01-01 12:00:00\n2020-01-02 12:00:00\n")
    found = []
    for server in (mariadb_server, faunadb_server):
        with server.connect(local_infile=True) as connection, connection.cursor() as cursor:
            cursor.execute("SET time_zone = '+00:00'")
            for database in ("load_other", "load_context"):
                cursor.execute(f"CREATE OR REPLACE DATABASE {database}")
                cursor.execute(f"USE {database}")
                cursor.execute("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, at TIMESTAMP NULL, note TEXT)")
            for statement in statements:
                cursor.execute(statement.format(load=f"LOAD DATA LOCAL INFILE '{file}' INTO TABLE t (at)"))
            cursor.execute("SELECT IF(at, id, 0), at, note, @@time_zone, DATABASE() FROM load_context.t ORDER BY id")
            found.append(cursor.fetchall())
            for database in ("load_other", "load_context"):
                cursor.execute(f"DROP DATABASE {database}")
    assert found[0] == found[1]


@pytest.mark.parametrize("highest", [1, 100])
@pytest.mark.parametrize(
    "write",
    [
        "INSERT INTO t (a) VALUES (1), (2), (3)",
        "INSERT INTO t VALUES (60, 1), (NULL, 2), (70, 3), (NULL, 4)",
        "INSERT IGNORE INTO t (a) SELECT 1 UNION ALL SELECT 2 UNION ALL SELECT 1 UNION ALL SELECT 3",
        "LOAD DATA LOCAL INFILE '{file}' INTO TABLE t (a)",
    ],
)
def test_all_rows_count_from_insert_id(mariadb_server, faunadb_server, tmp_path, highest, write) -> None:
    file = tmp_path / "rows.tsv"
    file.write_text("1\n1\n2\n")
    found = []
    for server in (mariadb_server, faunadb_server):
        with server.connect(local_infile=True) as connection, connection.cursor() as cursor:
            for statement in (
                "CREATE OR REPLACE DATABASE forced_ids",
                "USE forced_ids",
                "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a INT UNIQUE)",
                f"INSERT INTO t VALUES ({highest}, 0)",
                "SET insert_id = 50",
                write.format(file=file),
                "SELECT id, a, LAST_INSERT_ID() FROM t ORDER BY a",
            ):
                cursor.execute(statement)
            found.append(cursor.fetchall())
            cursor.execute("DROP DATABASE forced_ids")
    assert found[0] == found[1]
