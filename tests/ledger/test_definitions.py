"""DDL whose result on the source may differ from the ledger's: the comparison of definitions, and their correction."""

from __future__ import annotations

from contextlib import closing, nullcontext

import pymysql
import pytest

from tests.ledger.pair import Pair, ask, followed, lagging, rows, run

pytestmark = pytest.mark.parametrize("running_source", ["mariadb"], indirect=True)
FAMILY = """CREATE TABLE p (id INT PRIMARY KEY); INSERT INTO p VALUES (1), (2);
    CREATE TABLE c (id INT PRIMARY KEY, a INT, CONSTRAINT fa FOREIGN KEY (a) REFERENCES p (id) ON DELETE CASCADE);
    INSERT INTO c VALUES (1, 1), (2, 2), (3, 2); DELETE FROM c WHERE id = 3;"""
UNREPEATABLE = "SET sql_mode = 'PAD_CHAR_TO_FULL_LENGTH';"
SET_NULL = "ADD CONSTRAINT fb FOREIGN KEY (a) REFERENCES p (id) ON DELETE SET NULL"
BOTH, SECOND = ((1, 1), (2, 2)), ((2, 2),)
# The DDL, the child's name after it, and the child's rows after the first parent is deleted.
DIFFERING = {
    "ignored drop": (f"ALTER TABLE c DROP CONSTRAINT fa, {SET_NULL}", "c", SECOND),
    "ignored drop with a check": ("ALTER TABLE c DROP CONSTRAINT fa, ADD CHECK (id > 0)", "c", SECOND),
    "ignored drop in a session": ("SET alter_algorithm = COPY; ALTER TABLE c DROP CONSTRAINT fa", "c", SECOND),
    "key lost in a rename": ("ALTER TABLE c ADD CHECK (id > 0), RENAME u", "u", BOTH),
}
EQUAL = {
    "drop": ("ALTER TABLE c DROP CONSTRAINT fa", "c", BOTH),
    "replace": (f"ALTER TABLE c DROP FOREIGN KEY fa, {SET_NULL}", "c", ((1, None), (2, 2))),
    "index name": ("ALTER TABLE c DROP FOREIGN KEY fa, ADD FOREIGN KEY (A) REFERENCES p (ID) ON DELETE CASCADE", "c", SECOND),
    "rename": ("ALTER TABLE c RENAME u", "u", SECOND),
    "move": ("CREATE DATABASE e; RENAME TABLE c TO e.c", "e.c", SECOND),
    "conditions": ("ALTER TABLE c ADD IF NOT EXISTS n VARCHAR(5) DEFAULT 'e', DROP IF EXISTS x", "c", SECOND),
    "constraints": ("ALTER TABLE c ADD UNIQUE (a, id), ADD CHECK (id > 0), ADD b BOOL, ADD j JSON", "c", SECOND),
    "parent": ("ALTER TABLE p ADD n INT(3) ZEROFILL, ADD UNIQUE (n)", "c", SECOND),
    "settings": ('SET sql_mode = \'ANSI_QUOTES\'; ALTER TABLE "c" ADD IF NOT EXISTS r INT CHECK ("r" > 0)', "c", SECOND),
}


@pytest.mark.parametrize("name", [*DIFFERING, *EQUAL])
def test_only_a_difference_causes_a_copy_and_history_stays(pair: Pair, name: str) -> None:
    ddl, child, expected = (DIFFERING | EQUAL)[name]
    pair.follow(FAMILY)
    ((before,),) = rows(pair, "SELECT NOW(6)")
    pair.follow(ddl, may_copy=name in DIFFERING)
    pair.follow("DELETE FROM p WHERE id = 1")
    assert rows(pair, f"SELECT id, a FROM {child} ORDER BY id") == expected
    assert rows(pair, f"SELECT id, a FROM c FOR SYSTEM_TIME AS OF '{before}' ORDER BY id") == BOTH
    if name != "key lost in a rename":  # a range query does not look past an ALTER TABLE that both renames and rebuilds
        assert rows(pair, f"SELECT a FROM {child} FOR SYSTEM_TIME ALL WHERE id = 3") == ((2,),)


def test_the_parent_of_a_moved_table_is_in_the_new_database(pair: Pair) -> None:
    pair.follow(
        FAMILY + "ALTER TABLE c DROP FOREIGN KEY fa; CREATE DATABASE e; CREATE TABLE e.p (PRIMARY KEY (id)) SELECT * FROM p",
        may_copy=True,
    )
    pair.follow("ALTER TABLE c ADD FOREIGN KEY (a) REFERENCES p (id) ON DELETE CASCADE, RENAME e.c", may_copy=True)
    pair.follow("DELETE FROM e.p WHERE id = 1; DELETE FROM d.p WHERE id = 2")
    assert rows(pair, "SELECT * FROM e.c") == SECOND


def test_a_new_key_keeps_the_old_name_of_its_own_table(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (id INT PRIMARY KEY, p INT); INSERT INTO t VALUES (1, NULL), (2, 1)")
    pair.follow("ALTER TABLE t RENAME u, ADD FOREIGN KEY (p) REFERENCES t (id) ON DELETE CASCADE", may_copy=True)
    pair.follow("DELETE FROM u WHERE id = 1")
    assert rows(pair, "SELECT * FROM u") == ((2, 1),)


@pytest.mark.parametrize(("column", "dropped", "expected"), [("İ", "i", (1,)), ("ẞ", "ß", (1, 2))])
def test_a_condition_uses_the_sources_equality_of_names(pair: Pair, column: str, dropped: str, expected: tuple[int, ...]) -> None:
    pair.follow(f"CREATE TABLE t (id INT, `{column}` INT); INSERT INTO t VALUES (1, 2)")
    pair.follow(f"ALTER TABLE t DROP IF EXISTS `{dropped}`", may_copy=True)
    assert rows(pair, "SELECT * FROM t") == (expected,)


def test_the_spelling_of_an_expression_is_no_difference(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (a DATE, b DATE, n INT AS (DATEDIFF(a, b)), CHECK (DATEDIFF(a, b) > 0))")
    pair.follow("ALTER TABLE t ADD IF NOT EXISTS c INT")


def test_later_ddl_does_not_hide_a_difference(pair: Pair) -> None:
    pair.follow(FAMILY)
    with lagging(pair):
        run(pair.source, "ALTER TABLE c DROP CONSTRAINT fa, ALGORITHM = COPY; DELETE FROM p WHERE id = 1")
        run(pair.source, "ALTER TABLE c DROP FOREIGN KEY IF EXISTS fa")
    assert rows(pair, "SELECT * FROM c") == SECOND


def test_a_key_that_has_another_name_here_is_dropped_without_a_gap(pair: Pair) -> None:
    """So are the numbered keys of MariaDB 12."""
    pair.follow(FAMILY)
    with lagging(pair):
        rename = "ALTER TABLE c DROP FOREIGN KEY fa, ADD CONSTRAINT `1` FOREIGN KEY (a) REFERENCES p (id) ON DELETE CASCADE"
        run(pair.source, f"SET sql_log_bin = 0; {rename}; SET sql_log_bin = 1; ALTER TABLE c DROP FOREIGN KEY `1`")
    assert pair.status()["copies"] == "0"
    pair.follow("DELETE FROM p")
    assert rows(pair, "SELECT * FROM c ORDER BY id") == BOTH


def test_lag_alone_causes_no_copy(pair: Pair) -> None:
    pair.follow(FAMILY)
    with lagging(pair):
        run(pair.source, f"{EQUAL['replace'][0]}; DELETE FROM p WHERE id = 1; CREATE TABLE other (n INT)")
    assert pair.status()["copies"] == "0"
    pair.follow("ALTER TABLE c ADD n INT")


def test_a_copy_corrects_a_display_width(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (id INT PRIMARY KEY, h INT(3) ZEROFILL); INSERT INTO t VALUES (1, 4); UPDATE t SET h = 5")
    pair.follow(UNREPEATABLE + "ALTER TABLE t MODIFY h INT(6) ZEROFILL", may_copy=True)
    assert rows(pair, "SELECT CONCAT(h) FROM t FOR SYSTEM_TIME ALL ORDER BY h") == (("000004",), ("000005",))


def test_a_copy_corrects_the_engine_of_a_future_parent(pair: Pair) -> None:
    pair.follow(
        "CREATE TABLE p (id INT PRIMARY KEY) ENGINE MyISAM; INSERT INTO p VALUES (1), (2), (3); DELETE FROM p WHERE id = 3"
    )
    pair.follow(UNREPEATABLE + "ALTER TABLE p ENGINE InnoDB", may_copy=True)
    pair.follow(FAMILY[FAMILY.index("CREATE TABLE c") :] + "DELETE FROM p WHERE id = 1")
    assert rows(pair, "SELECT * FROM c") == SECOND
    assert rows(pair, "SELECT COUNT(*) FROM p FOR SYSTEM_TIME ALL") == ((3,),)


def test_a_table_that_refuses_a_correction_is_created_again(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (n INT); INSERT INTO t VALUES (1), (1)")
    pair.follow("ALTER IGNORE TABLE t ADD UNIQUE (n)", may_copy=True)
    assert "UNIQUE KEY `n`" in str(rows(pair, "SHOW CREATE TABLE t"))


def test_a_two_phase_alter_applies_only_when_it_commits(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (id INT PRIMARY KEY, v INT, w INT); INSERT INTO t VALUES (1, 2, 0); UPDATE t SET v = 3")
    with pair.following(), closing(pair.source.connect(database="d")) as reader:
        ask(reader, "BEGIN")
        ask(reader, "SELECT * FROM t")
        with pytest.raises(pymysql.MySQLError, match="1205"):
            run(pair.source, "SET binlog_alter_two_phase = 1, lock_wait_timeout = 1; ALTER TABLE t DROP w, ALGORITHM = COPY")
    assert rows(pair, "SELECT * FROM t FOR SYSTEM_TIME ALL ORDER BY v") == ((1, 2, 0), (1, 3, 0))
    pair.follow("SET binlog_alter_two_phase = 1; ALTER TABLE t ADD x INT DEFAULT 7; CREATE INDEX i ON t (x); UPDATE t SET v = 4")
    assert rows(pair, "SELECT * FROM t") == ((1, 4, 0, 7),)


@pytest.mark.parametrize("way", ["logged", "copied"])
def test_a_program_keeps_its_definer(pair: Pair, way: str) -> None:
    user = f"tenant_{way}"
    run(pair.source, f"CREATE TABLE own (a INT); CREATE TABLE pay (n INT); CREATE USER {user}; GRANT SELECT ON own TO {user}")
    pair.catch_up()
    views = f"CREATE DEFINER = {user} VIEW seen AS SELECT * FROM own; CREATE DEFINER = {user} VIEW unseen AS SELECT * FROM pay"
    pair.follow(views)
    with followed(pair.source) if way == "copied" else nullcontext(pair) as other:
        other.catch_up()
        assert other.ledger.query("SELECT * FROM d.seen") == ()
        with pytest.raises(pymysql.MySQLError, match="1356"):
            other.ledger.query("SELECT * FROM d.unseen")
