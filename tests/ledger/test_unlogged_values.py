"""Values that DDL writes on the source without logging them, and the comparison of rows that corrects them."""

from __future__ import annotations

import threading
from contextlib import closing
from datetime import datetime

import pytest

from fauna.ledger.ledger import Options
from fauna.ledger.start import check
from fauna.link.address import address_of
from tests.harness import faunadb
from tests.harness.server import Server
from tests.ledger.pair import Pair, ask, followed, lagging, rows, run, uri

pytestmark = pytest.mark.parametrize("running_source", ["mariadb"], indirect=True)
ROWS = "INSERT INTO t (id, x) VALUES (1, 1), (2, 2); DELETE FROM t WHERE id = 2"
LENIENT = "SET sql_mode = 'NO_ZERO_IN_DATE';"
ZEROED = ("CONCAT(d)", "0000-00-00")
# Further columns, the DDL, and an expression with its value on the source afterwards.
DIFFERING = {
    "zero in a date": (", d DATE", "UPDATE t SET d = '2020-00-01';" + LENIENT + "ALTER TABLE t MODIFY x BIGINT", *ZEROED),
    "optimize": (", d DATE", "UPDATE t SET d = '2020-00-01'; SET alter_algorithm = COPY;" + LENIENT + "OPTIMIZE TABLE t", *ZEROED),
    "index on MyISAM": (
        ", d DATE", "ALTER TABLE t ENGINE MyISAM; UPDATE t SET d = '2020-00-01';" + LENIENT + "CREATE INDEX i ON t (x)", *ZEROED
    ),
    "time as a date": (
        "", "SET time_zone = '+00:00', timestamp = 1000000000; ALTER TABLE t ADD e DATETIME DEFAULT TIME'10:00:00'",
        "e", datetime(2001, 9, 9, 10),
    ),
    "binary names": ("", "SET NAMES binary; ALTER TABLE t ADD f ENUM('é') CHARSET latin1 NOT NULL", "HEX(f)", "C3A9"),
    "empty member": (
        ", s SET('', 'b')", "UPDATE t SET s = 3; ALTER TABLE t MODIFY s SET('', 'b', 'c'), ALGORITHM = COPY", "s + 0", 2
    ),
    "introducer": ("", "ALTER TABLE t ADD a TEXT DEFAULT _utf8mb4 x'C3A9'", "a", "xC3xA9"),
}  # fmt: skip


@pytest.mark.parametrize("name", DIFFERING)
def test_values_are_corrected_and_history_stays(pair: Pair, name: str) -> None:
    columns, ddl, expression, expected = DIFFERING[name]
    pair.follow(f"CREATE TABLE t (id INT PRIMARY KEY, x INT{columns}); {ROWS}")
    pair.follow(ddl, may_copy=True)
    assert rows(pair, f"SELECT {expression} FROM t") == ((expected,),)
    assert rows(pair, "SELECT x FROM t FOR SYSTEM_TIME ALL WHERE id = 2") == ((2,),)
    pair.follow("UPDATE t SET x = 5")


@pytest.mark.parametrize(
    "ddl", ["ALTER TABLE t MODIFY x BIGINT", "ALTER TABLE t ADD CHECK (x > 0)", "SET alter_algorithm = COPY; OPTIMIZE TABLE t"]
)
@pytest.mark.parametrize("kind", ["DOUBLE", "FLOAT"])
def test_a_copy_on_the_source_rounds_values_that_an_earlier_alter_has_kept(pair: Pair, kind: str, ddl: str) -> None:
    pair.follow(f"CREATE TABLE t (id INT PRIMARY KEY, x INT, d {kind}); {ROWS}; UPDATE t SET d = 1.2345")
    pair.follow(f"ALTER TABLE t MODIFY d {kind}(8, 2)", may_copy=True)
    pair.follow(ddl, may_copy=True)
    assert rows(pair, "SELECT ROUND(d * 10000) FROM t") == ((12300,),)
    pair.follow("INSERT INTO t VALUES (3, 3, -999999.99), (4, 4, 0.07), (5, 5, NULL); ALTER TABLE t ADD y INT")


def test_ordinary_migrations_leave_no_gap(pair: Pair) -> None:
    pair.follow(f"CREATE TABLE t (id INT PRIMARY KEY, x INT, d DATE, e ENUM('a', 'b') DEFAULT 'b'); {ROWS}")
    ((before,),) = rows(pair, "SELECT NOW(6)")
    pair.follow(
        """SET sql_mode = 'TRADITIONAL'; ALTER TABLE t ADD a INT NOT NULL DEFAULT -1, ADD b BOOL DEFAULT '0', ADD c DATETIME;
        ALTER TABLE t ADD f DECIMAL(4, 2) DEFAULT 1.5, ADD g VARCHAR(9) DEFAULT 'new', ADD h CHAR(2) NOT NULL, ADD j JSON;
        ALTER TABLE t ADD CHECK (x > 0); ALTER TABLE t ADD UNIQUE (x)"""
    )
    pair.follow("ALTER TABLE t MODIFY x BIGINT, MODIFY e ENUM('a', 'b', 'c'); CREATE INDEX i ON t (x); OPTIMIZE TABLE t")
    assert set(rows(pair, f"SELECT id FROM t FOR SYSTEM_TIME BETWEEN '{before}' AND NOW(6)")) == {(1,)}
    assert rows(pair, "SELECT CONCAT_WS('|', a, b, c, e, f, g, h) FROM t") == (("-1|0|b|1.50|new|",),)


def test_a_comparison_of_equal_rows_adds_no_versions(pair: Pair) -> None:
    pair.follow(f"CREATE TABLE t (id INT PRIMARY KEY, x INT, d DATE DEFAULT '2020-01-01', f FLOAT DEFAULT 0.1); {ROWS}")
    pair.follow(LENIENT + "OPTIMIZE TABLE t", may_copy=True)
    assert rows(pair, "SELECT id, x FROM t FOR SYSTEM_TIME ALL ORDER BY id") == ((1, 1), (2, 2))


@pytest.mark.parametrize(
    "more",
    [", n INT AS (DATEDIFF(a, b))", ", n INT AS (DATEDIFF(a, b)) STORED", ", CHECK (DATEDIFF(a, b) > 0)",
     ", n INT CHECK (DATEDIFF(a, b) > n)"],
)  # fmt: skip
def test_a_respelled_expression_keeps_history(pair: Pair, more: str) -> None:
    pair.follow(f"CREATE TABLE t (id INT PRIMARY KEY, x INT, a DATE, b DATE{more}); {ROWS}")
    pair.follow(LENIENT + "OPTIMIZE TABLE t", may_copy=True)
    assert rows(pair, "SELECT x FROM t FOR SYSTEM_TIME ALL WHERE id = 2") == ((2,),)


def test_a_lagging_ledger_corrects_values(pair: Pair) -> None:
    pair.follow(f"CREATE TABLE t (id INT PRIMARY KEY, x INT, d DATE); {ROWS}")
    with lagging(pair):
        run(pair.source, DIFFERING["zero in a date"][1])
        run(pair.source, "INSERT INTO t VALUES (3, 3, '2020-00-01'); ALTER TABLE t RENAME COLUMN d TO e; RENAME TABLE t TO u")
    assert rows(pair, "SELECT id, CONCAT(e) FROM u ORDER BY id") == ((1, "0000-00-00"), (3, "2020-00-01"))
    assert rows(pair, "SELECT x FROM u FOR SYSTEM_TIME ALL WHERE id = 2") == ((2,),)


def test_values_are_corrected_under_writes(pair: Pair) -> None:
    pair.follow(f"CREATE TABLE t (id INT PRIMARY KEY, x INT, d DATE); {ROWS}; INSERT INTO t VALUES (3, 0, NULL)")
    done = threading.Event()

    def write() -> None:
        with closing(pair.source.connect(database="d")) as connection:
            while not done.wait(0.002):
                ask(connection, "UPDATE t SET x = x + 1 WHERE id = 3")

    writer = threading.Thread(target=write)
    with pair.following(may_copy=True):
        writer.start()
        try:
            run(pair.source, "UPDATE t SET d = '2020-00-01' WHERE id = 1;" + LENIENT + "ALTER TABLE t MODIFY x BIGINT")
            pair.catch_up()
        finally:
            done.set()
            writer.join()
    assert rows(pair, "SELECT CONCAT(d) FROM t WHERE id = 1") == (("0000-00-00",),)


def test_a_copy_keeps_members_that_the_source_shows_as_question_marks(source: Server) -> None:
    columns = "a ENUM('😀', 'b', '😁', 'it''s 😀\\\\', '?!'), s SET('x', '😀')"
    with followed(source) as pair:
        pair.follow(f"CREATE TABLE t (id INT PRIMARY KEY, x INT, {columns}) COLLATE utf8mb4_bin; {ROWS}")
        pair.ledger.stop()
        with faunadb.follow(source, "--recopy", data=pair.ledger.directory) as ledger:
            pair = Pair(source, ledger)
            pair.wait(lambda status: status["copies"] == "1")
            pair.follow("UPDATE t SET a = 3, s = 3")
            assert rows(pair, "SELECT a, s FROM t") == (("😁", "x,😀"),)
            assert rows(pair, "SELECT x FROM t FOR SYSTEM_TIME ALL WHERE id = 2") == ((2,),)


def test_a_database_with_a_reserved_name_is_reported(source: Server) -> None:
    def notes(*ignored: str) -> list[str]:
        return [note.partition(":")[0] for note in check(address_of(uri(source), {}), Options(ignored)) if "reserves" in note]

    def warnings() -> int:
        return "".join(pair.ledger.output).count("fauna: left out")

    assert notes() == []
    try:
        with followed(source, "--promote") as pair:
            pair.follow("CREATE DATABASE fauna; CREATE TABLE sys.mine (n INT)")
            pair.wait(lambda _: warnings() == 1)
            assert (notes(), notes("fauna.*")) == (["fauna", "sys"], ["sys"])
            source.query("SET GLOBAL read_only = ON")
            pair.wait(lambda status: not status and warnings() == 2)
    finally:
        run(source, "SET GLOBAL read_only = OFF; DROP DATABASE IF EXISTS fauna; DROP TABLE IF EXISTS sys.mine")
