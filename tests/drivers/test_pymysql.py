from __future__ import annotations

import threading
from pathlib import Path

import pymysql
import pymysql.cursors
import pytest
from pymysql.constants import CLIENT

from tests.drivers import story
from tests.harness import Server


def test_story(database: Server) -> None:
    story.tell(lambda: database.connect(database="drivers", autocommit=False), pymysql)


def test_wrong_password(database: Server) -> None:
    with pytest.raises(pymysql.OperationalError) as caught:
        pymysql.connect(host=database.host, port=database.port, user="root", password="wrong")
    assert caught.value.args[0] == 1045
    with pytest.raises(pymysql.OperationalError) as caught:
        pymysql.connect(host=database.host, port=database.port, user="nobody", password="")
    assert caught.value.args[0] == 1045
    with pytest.raises(pymysql.OperationalError) as caught:
        database.connect(database="no_such_database")
    assert caught.value.args[0] == 1049


def test_dict_and_streaming_cursors(database: Server) -> None:
    with database.connect(database="drivers") as connection:
        with connection.cursor(pymysql.cursors.DictCursor) as cursor:
            cursor.execute("SELECT 1 AS a, 'x' AS b")
            assert cursor.fetchall() == [{"a": 1, "b": "x"}]
        with connection.cursor(pymysql.cursors.SSCursor) as cursor:
            cursor.execute("WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 900) SELECT i FROM n")
            assert sum(row[0] for row in cursor) == 900 * 901 // 2


def test_multi_statements(database: Server) -> None:
    with database.connect(database="drivers", client_flag=CLIENT.MULTI_STATEMENTS) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE t (a INT); INSERT INTO t VALUES (1), (2); SELECT a FROM t ORDER BY a; SELECT 'end'")
        assert cursor.nextset()
        assert cursor.rowcount == 2
        assert cursor.nextset()
        assert cursor.fetchall() == ((1,), (2,))
        assert cursor.nextset()
        assert cursor.fetchall() == (("end",),)
        assert not cursor.nextset()
        with pytest.raises(pymysql.ProgrammingError):
            cursor.execute("SELECT 1; SELEC 2")
            cursor.nextset()
        cursor.execute("SELECT 3")
        assert cursor.fetchone() == (3,)
    with database.connect() as connection, connection.cursor() as cursor:
        with pytest.raises(pymysql.ProgrammingError) as caught:
            cursor.execute("SELECT 1; SELECT 2")
        assert caught.value.args[0] == 1064


def test_found_rows_flag(database: Server) -> None:
    for flag, matched in ((CLIENT.FOUND_ROWS, 2), (0, 0)):
        with database.connect(database="drivers", client_flag=flag) as connection, connection.cursor() as cursor:
            cursor.execute("CREATE OR REPLACE TABLE t (a INT)")
            cursor.execute("INSERT INTO t VALUES (1), (1)")
            assert cursor.execute("UPDATE t SET a = 1") == matched


def test_load_data_local(database: Server, tmp_path: Path) -> None:
    file = tmp_path / "rows.csv"
    file.write_text('id,name\n1,"Ann, A."\n2,Bob\n3,\\N\n')
    with database.connect(database="drivers", local_infile=True) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE l (id INT PRIMARY KEY, name VARCHAR(20))")
        cursor.execute(
            f"LOAD DATA LOCAL INFILE '{file}' INTO TABLE l FIELDS TERMINATED BY ',' OPTIONALLY ENCLOSED BY '\"' IGNORE 1 LINES"
        )
        assert cursor.rowcount == 3
        cursor.execute("SELECT * FROM l ORDER BY id")
        assert cursor.fetchall() == ((1, "Ann, A."), (2, "Bob"), (3, None))


def test_ping_select_db_and_kill(database: Server) -> None:
    with database.connect() as connection, database.connect() as other:
        connection.ping(reconnect=False)
        connection.select_db("drivers")
        with connection.cursor() as cursor:
            cursor.execute("SELECT DATABASE()")
            assert cursor.fetchone() == ("drivers",)
        other.kill(connection.thread_id())
        with pytest.raises(pymysql.MySQLError), connection.cursor() as cursor:
            cursor.execute("SELECT 1")


def test_tls(database: Server) -> None:
    if database.name == "mariadb":
        pytest.skip("this MariaDB is started without a certificate")
    with database.connect(ssl={"check_hostname": False, "verify_mode": False}) as connection, connection.cursor() as cursor:
        cursor.execute("SHOW STATUS LIKE 'Ssl_cipher'")
        assert cursor.fetchone()[1]


@pytest.mark.parametrize("value", [b"COALESCE('\xe9', x)", b"CONCAT('\xe9', x)"])
def test_an_expression_of_malformed_text_is_refused(database: Server, value: bytes) -> None:
    with database.connect(database="drivers") as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TEMPORARY TABLE malformed (x VARCHAR(9) CHARACTER SET utf8mb4)")
        cursor.execute("INSERT INTO malformed VALUES ('a')")
        with pytest.raises(pymysql.MySQLError) as caught:
            cursor.execute(b"UPDATE malformed SET x = " + value)
        assert caught.value.args[0] == 1366


# The info string that clients show under "Query OK", with the counts of copied or matched rows, as in MariaDB.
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


# Temporary tables in transactions.
def test_a_temporary_table_outlives_rollback(database: Server) -> None:
    with database.connect(database="drivers", autocommit=False) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE t (a INT)")
        for _ in range(2):
            cursor.execute("INSERT INTO t VALUES (1)")
            cursor.execute("CREATE TEMPORARY TABLE x (id INT AUTO_INCREMENT PRIMARY KEY, b INT UNIQUE)")
            cursor.execute("INSERT INTO x (b) VALUES (5), (6)")
            cursor.execute("SHOW CREATE TABLE x")
            connection.rollback()
            cursor.execute("SHOW CREATE TABLE x")
            cursor.execute("SELECT * FROM x")
            assert cursor.fetchall() == ()
            cursor.execute("INSERT INTO x (b) VALUES (5)")
            connection.rollback()
            cursor.execute("DROP TEMPORARY TABLE x")
        cursor.execute("SELECT * FROM t")
        assert cursor.fetchall() == ()


def test_sessions_with_temporary_tables_define_others_at_the_same_time(database: Server) -> None:
    def work(number: int) -> None:
        with database.connect(database="drivers", autocommit=False) as connection, connection.cursor() as cursor:
            for turn in range(20):
                name = f"t{number}_{turn}"
                cursor.execute(f"CREATE TEMPORARY TABLE {name} (a INT)")
                connection.rollback()
                cursor.execute(f"INSERT INTO {name} VALUES (1)")  # it is missing, and made again
                cursor.execute(f"CREATE TABLE {name}_other (a INT)")
                cursor.execute(f"SELECT COUNT(*) FROM {name}")
                done[number] += cursor.fetchone()[0]
                cursor.execute(f"DROP TABLE {name}, {name}_other")

    done = [0, 0, 0]
    threads = [threading.Thread(target=work, args=(number,), daemon=True) for number in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(60)
    assert done == [20, 20, 20]
