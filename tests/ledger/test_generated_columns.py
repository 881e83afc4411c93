"""STORED generated columns: the ledger holds the source's values, also where FaunaDB would compute others."""

from __future__ import annotations

import pymysql
import pytest

from fauna.errors import StartError
from fauna.ledger.start import promote
from fauna.settings import Settings
from tests.harness import faunadb
from tests.harness.server import Server
from tests.ledger.pair import Pair, followed, run

TABLE = (
    "CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED, n INT, v INT AS (n + 1), KEY (day));"
)
UTC, EAST = "SET time_zone = '+00:00';", "SET time_zone = '+09:00';"
EARLY = "INSERT INTO t (id, at, n) VALUES ({}, '2020-01-02 03:00:00', 1);"


def is_generated(pair: Pair, table: str = "t") -> bool:
    return " STORED" in pair.ledger.query(f"SHOW CREATE TABLE d.{table}")[0][1]


EXACT = ("n * 2", "CONCAT(s, '-', s)")


@pytest.mark.parametrize(
    ("held", "expression"),
    [("INT", "n * 2"), ("VARCHAR(11)", "CONCAT(s, '-', s)"), ("BIGINT UNSIGNED", "~n"), ("DECIMAL(30,10)", "n / 8"), ("DOUBLE", "n / 3e0"), ("FLOAT", "n / 3e0"),
     ("CHAR(9) CHARSET latin1", "CONCAT(s, ' ')"), ("BINARY(20)", "UNHEX(HEX(s))"), ("DATETIME(3)", "d + INTERVAL n SECOND"),
     ("TIME", "SEC_TO_TIME(n)"), ("ENUM('a', 'b')", "IF(n > 5, 'a', 'b')"), ("BIT(8)", "n & 255"), ("JSON", "JSON_ARRAY(n, s)")],
)  # fmt: skip
def test_equal_values_need_no_copy(pair: Pair, held: str, expression: str) -> None:
    is_compared = pair.source.name == "mariadb118" and expression not in EXACT
    values = ", ".join([f"({n}, 'é{n}', '2020-01-01')" for n in range(20)])
    pair.follow(
        f"CREATE TABLE t (n INT, g {held} AS ({expression}) STORED, s VARCHAR(5), d DATETIME);"
        f"INSERT INTO t (n, s, d) VALUES {values}, (NULL, NULL, NULL); UPDATE t SET n = n + 7; DELETE FROM t WHERE n < 9",
        may_copy=is_compared or pair.source.name == "mysql84" and "TIME" in held,  # MySQL rounds times, so it is read again
    )
    pair.follow("ALTER TABLE t ADD UNIQUE (n)", may_copy=True)
    pair.follow(
        "INSERT INTO t (n) VALUES (10), (50) ON DUPLICATE KEY UPDATE s = 'x'; REPLACE t (n) VALUES (11), (51)",
        may_copy=is_compared,
    )
    assert is_generated(pair)


@pytest.mark.parametrize("write", [EARLY.format(2), "UPDATE t SET at = '2020-01-02 03:00:00'"], ids=["INSERT", "UPDATE"])
def test_a_value_from_another_time_zone_is_kept_with_the_history(pair: Pair, write: str) -> None:
    omits_updates = pair.source.name == "mariadb118"
    pair.follow(UTC + TABLE + EARLY.format(1))
    before = pair.ledger.query("SELECT NOW(6)")[0][0]
    pair.follow(EAST + write, may_copy=True)
    assert not is_generated(pair)
    assert pair.ledger.query(f"SELECT id, v FROM d.t FOR SYSTEM_TIME AS OF '{before}'") == ((1, 2),)
    pair.follow(EAST + EARLY.format(3) + UTC + EARLY.format(4) + "DELETE FROM t WHERE id = 2")
    pair.follow(UTC + "UPDATE t SET at = at + INTERVAL 20 HOUR WHERE id = 3", may_copy=omits_updates)
    pair.follow(UTC + "RENAME TABLE t TO u; ALTER TABLE u ADD hour INT AS (HOUR(at)) STORED", may_copy=True)
    pair.follow(EAST + "UPDATE u SET at = at + INTERVAL 1 HOUR", may_copy=omits_updates)
    assert pair.ledger.query(f"SELECT id FROM d.t FOR SYSTEM_TIME AS OF '{before}'") == ((1,),)
    pair.follow("DROP TABLE u", may_copy=True)
    pair.follow(UTC + TABLE.replace("TABLE t", "TABLE u"))
    assert is_generated(pair, "u")


def test_a_value_from_another_time_zone_is_found_after_equal_ones(pair: Pair) -> None:
    omits_updates = pair.source.name == "mariadb118"
    pair.follow(UTC + TABLE + EARLY.format(1))
    pair.follow(UTC + "UPDATE t SET n = 2; UPDATE t SET n = 3; UPDATE t SET n = 4", may_copy=omits_updates)
    assert pair.ledger.query("SELECT n FROM d.t FOR SYSTEM_TIME ALL ORDER BY n")[-4:] == ((1,), (2,), (3,), (4,))
    assert is_generated(pair)
    pair.follow(EAST + "UPDATE t SET at = '2020-01-03 03:00:00'", may_copy=True)
    assert not is_generated(pair)


@pytest.mark.long
@pytest.mark.parametrize("running_source", ["mariadb118"], indirect=True)
def test_an_unlogged_value_that_differs_leaves_a_gap_from_the_last_comparison(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (n INT, g CHAR(9) AS (REGEXP_REPLACE(n, '(4)', '$1')) STORED); INSERT INTO t (n) VALUES (1)")
    pair.follow("UPDATE t SET n = 2", may_copy=True)
    [(since,)] = pair.ledger.query("SELECT MAX(row_start) FROM d.t FOR SYSTEM_TIME ALL")
    [(wrong,)] = pair.ledger.query("SELECT NOW(6)")
    pair.follow("UPDATE t SET n = 4", may_copy=True)
    assert pair.ledger.query(f"SELECT g FROM d.t FOR SYSTEM_TIME AS OF '{since}'") == (("2",),)
    with pytest.raises(pymysql.MySQLError, match="1525"):
        pair.ledger.query(f"SELECT g FROM d.t FOR SYSTEM_TIME AS OF '{wrong}'")


@pytest.mark.long
@pytest.mark.parametrize("running_source", ["mariadb118"], indirect=True)
@pytest.mark.parametrize("more", ["0", "0 * LENGTH(COLUMN_CREATE(1, 1 AS INT))"], ids=["copied trigger", "omitted trigger"])
def test_a_value_that_a_trigger_has_outdated(pair: Pair, more: str) -> None:
    pair.follow(
        f"""CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT, g INT AS (a + b) STORED); CREATE TABLE o (id INT PRIMARY KEY);
        INSERT INTO t (id, a, b) VALUES (1, 1, 1); INSERT INTO o VALUES (1);
        CREATE TRIGGER x BEFORE UPDATE ON t FOR EACH ROW SET NEW.b = NEW.b + 100 + {more}""",
        may_copy=more != "0",
    )
    pair.follow("UPDATE o STRAIGHT_JOIN t USING (id) SET a = 9", may_copy=True)
    assert pair.ledger.query("SELECT g FROM d.t") == ((10,),)


def test_a_product_that_needs_rounding(pair: Pair) -> None:
    pair.follow(
        "CREATE TABLE t (a DECIMAL(30, 20), n BIGINT, g DECIMAL(65, 30) AS (a * a * n) STORED); INSERT INTO t () VALUES ()"
    )
    run(pair.source, "UPDATE t SET a = 0.33333333333333333333, n = 1000000000000")
    pair.must_be_equal()


@pytest.mark.parametrize("running_source", ["mariadb"], indirect=True)
def test_an_expression_that_faunadb_refuses(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (id INT PRIMARY KEY, at DATETIME, `a``b` BIGINT AS (UNIX_TIMESTAMP(at)) STORED)", may_copy=True)
    pair.follow(EAST + "INSERT INTO t (id, at) VALUES (1, '2020-01-01'); UPDATE t SET at = '2021-01-01'")
    assert not is_generated(pair)


def test_rows_that_differ_only_in_a_generated_value(pair: Pair) -> None:
    insert = "INSERT INTO t (at) VALUES (FROM_UNIXTIME(1577901600));"
    pair.follow(
        "CREATE TABLE t (at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED);" + UTC + insert + EAST + insert, may_copy=True
    )
    pair.follow("DELETE FROM t LIMIT 1", may_copy=True)


def test_a_column_that_is_added_in_a_session_with_other_settings(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (n INT); INSERT INTO t VALUES (1)")
    pair.follow("SET div_precision_increment = 0; ALTER TABLE t ADD g DOUBLE AS (CONCAT(n / 3)) STORED", may_copy=True)


def test_promotion_waits_until_the_source_has_no_such_column(source: Server) -> None:
    run(source, TABLE + EAST + EARLY.format(1))
    with followed(source, "--promote") as pair:
        pair.must_be_equal()
        source.query("SET GLOBAL read_only = ON")
        try:
            assert "STORED columns of d.t" in pair.wait(lambda status: status["last_error"])["last_error"]
            pair.follow(EAST + EARLY.format(2))
            run(source, "ALTER TABLE t MODIFY day DATE")
            pair.wait(lambda status: not status)
        finally:
            source.query("SET GLOBAL read_only = OFF")
        assert pair.ledger.query("SELECT COUNT(*) FROM d.t WHERE day = '2020-01-02'") == ((2,),)


@pytest.mark.long
@pytest.mark.parametrize("running_source", ["mariadb", "mariadb118"], indirect=True)
def test_promotion_finds_a_value_that_was_not_logged(source: Server) -> None:
    run(source, "CREATE TABLE t (n INT, g CHAR(9) AS (REGEXP_REPLACE(n, '(4)', '$1')) STORED); INSERT INTO t (n) VALUES (1)")
    with followed(source, "--promote") as pair:
        pair.follow("UPDATE t SET n = 2", may_copy=source.name == "mariadb118")
        run(source, "UPDATE t SET n = 4")
        source.query("SET GLOBAL read_only = ON")
        try:
            assert "STORED columns of d.t" in pair.wait(lambda status: status["last_error"])["last_error"]
            pair.must_be_equal()
        finally:
            source.query("SET GLOBAL read_only = OFF")


def test_a_ledger_with_such_a_column_is_not_promoted_without_its_source(source: Server) -> None:
    run(source, TABLE + EAST + EARLY.format(1))
    with followed(source) as pair:
        pair.must_be_equal()
        pair.ledger.stop()
        with pytest.raises(StartError, match="STORED columns of d.t"):
            promote(Settings(data=pair.ledger.directory))


def test_a_virtual_column_is_not_read_in_another_time_zone(pair: Pair) -> None:
    pair.follow(UTC + TABLE.replace(" STORED", "") + EARLY.format(1), may_copy=True)
    east = {"init_command": "SET time_zone = '+09:00'"}
    assert pair.ledger.query("SELECT id FROM d.t", **east) == ((1,),)
    assert pair.ledger.query("SELECT DAY(day) FROM d.t", init_command="SET time_zone = '+00:00'") == ((2,),)
    for columns in ("day", "*"):
        with pytest.raises(pymysql.MySQLError, match="1235"):
            pair.ledger.query(f"SELECT {columns} FROM d.t", **east)


def test_a_new_copy_computes_the_columns_again(source: Server) -> None:
    run(source, TABLE + EAST + EARLY.format(1))
    with followed(source) as pair:
        pair.follow("DELETE FROM t;" + UTC + EARLY.format(2))
        pair.ledger.stop()
        with faunadb.follow(source, "--recopy", data=pair.ledger.directory) as ledger:
            again = Pair(source, ledger)
            again.wait(lambda status: status["copies"] != "0")
            again.must_be_equal()
            assert is_generated(again)
