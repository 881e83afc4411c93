"""Required privileges are collected at planning and checked at every execution.  Errors and messages are MariaDB's."""

from __future__ import annotations

import pytest

from fauna.access.privileges import GrantedPrivileges, Grants
from fauna.errors import SqlError
from fauna.session.session import Session
from tests.unit.session.conftest import Open
from tests.unit.session.running import run_on

TABLES = (
    "CREATE TABLE t (id INT PRIMARY KEY, v INT, s VARCHAR(10))",
    "CREATE TABLE u (id INT PRIMARY KEY, w INT)",
    "INSERT INTO t VALUES (1, 1, 'a')",
    "CREATE VIEW seen AS SELECT id, v FROM t",
    "CREATE SQL SECURITY INVOKER VIEW own AS SELECT id, v FROM t",
)
OK = (0, "")


@pytest.fixture
def session(open_session: Open) -> Session:
    """Provide a session of an ordinary account with the privileges that the test grants."""
    root, somebody = open_session(), open_session()
    for text in TABLES:
        run_on(root, text)
    return somebody


def may(session: Session, **privileges: str) -> None:
    """t="SELECT, INSERT", t_id="UPDATE": on a table, or on a column."""
    tables, columns = {}, {}
    for name, held in privileges.items():
        table, _, column = name.partition("_")
        (columns if column else tables)[("d", table, column) if column else ("d", table)] = frozenset(held.split(", "))
    session.security.granted_privileges = GrantedPrivileges((Grants(tables=tables, columns=columns),))  # type: ignore[arg-type]


def answer(session: Session, text: str) -> tuple[int, str]:
    """Number and object of the error."""
    try:
        list(run_on(session, text).rows)
    except SqlError as refused:
        command, _, rest = refused.message.partition(" command denied to user 'root'@'localhost' for ")
        return refused.errno, f"{command} {rest}" if rest else ""
    return OK


def on_table(privileges: str, name: str = "t") -> tuple[int, str]:
    return 1142, f"{privileges} table `d`.`{name}`"


def on_column(privilege: str, column: str, table: str = "t") -> tuple[int, str]:
    return 1143, f"{privilege} column '{column}' in table '{table}'"


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("SELECT id FROM t", OK),
        ("SELECT COUNT(*) FROM t", OK),
        ("SELECT * FROM t", on_table("SELECT")),
        ("SELECT v FROM t WHERE s = 'a'", on_column("SELECT", "v")),
        ("SELECT id FROM t WHERE s = 'a'", on_column("SELECT", "s")),
        ("SELECT id FROM t GROUP BY v", on_column("SELECT", "v")),
        ("SELECT nope FROM t", on_column("SELECT", "nope")),
        ("SELECT nope FROM t, u", on_table("SELECT", "u")),
        ("SELECT * FROM nope", on_table("SELECT", "nope")),
        ("SELECT id FROM t WHERE id IN (SELECT w FROM u)", on_table("SELECT", "u")),
        ("WITH c AS (SELECT id FROM t) SELECT * FROM c", OK),
        ("WITH c AS (SELECT v FROM t) SELECT * FROM c", on_column("SELECT", "v")),
        ("SELECT * FROM seen", on_table("SELECT", "seen")),
        ("SELECT 1 FROM information_schema.tables", OK),
    ],
)  # fmt: skip
def test_one_column_may_be_read(session: Session, text: str, expected: tuple[int, str]) -> None:
    may(session, t_id="SELECT")
    assert answer(session, text) == expected


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("INSERT INTO t VALUES (2, 2, '')", OK),
        ("INSERT INTO t (id, v) VALUES (2, id)", OK),
        ("INSERT INTO t (id) SELECT id FROM u", on_table("SELECT", "u")),
        ("INSERT INTO t (id) VALUES (2) RETURNING id", on_column("SELECT", "id")),
        ("INSERT INTO t (id) VALUES (1) ON DUPLICATE KEY UPDATE v = 1", on_column("SELECT", "v")),
        ("REPLACE INTO t (id) VALUES (1)", on_table("DELETE")),
        ("UPDATE t SET v = 2", OK),
        ("UPDATE t SET v = v + 1", on_column("SELECT", "v")),
        ("UPDATE t SET v = 7, s = v", on_column("SELECT", "v")),
        ("UPDATE t SET v = DEFAULT(v)", on_column("SELECT", "v")),
        ("UPDATE t SET v = 2 WHERE id = 1", on_column("SELECT", "id")),
        ("UPDATE t, u SET t.v = 2", on_table("SELECT", "u")),
        ("DELETE FROM t", on_table("DELETE")),
    ],
)  # fmt: skip
def test_writing_is_not_reading(session: Session, text: str, expected: tuple[int, str]) -> None:
    may(session, t="INSERT, UPDATE")
    assert answer(session, text) == expected


def test_a_kept_plan_is_asked_at_every_run(open_session: Open, session: Session) -> None:
    root = open_session()
    for _ in range(2):
        assert answer(root, "SELECT v FROM t WHERE id = 1") == OK
        may(session, t="SELECT")
        assert answer(session, "SELECT v FROM t WHERE id = 1") == OK
        may(session, t="INSERT")
        assert answer(session, "SELECT v FROM t WHERE id = 1") == on_table("SELECT")


def test_each_row_of_an_insert_is_asked(open_session: Open, session: Session) -> None:
    text = "INSERT INTO u VALUES ({}, 1), ({}, (SELECT MAX(v) FROM t))"
    assert answer(open_session(), text.format(1, 2)) == OK
    may(session, u="INSERT")
    assert answer(session, text.format(3, 4)) == on_table("SELECT")


def test_prepared_before_it_was_revoked(session: Session) -> None:
    may(session, t="SELECT")
    statement = session.prepare("SELECT v FROM t")
    assert list(session.execute_prepared(statement.statement_id, (), inline=False).rows) == [(1,)]  # type: ignore[union-attr]
    may(session, u="SELECT")
    with pytest.raises(SqlError, match="SELECT command denied"):
        session.execute_prepared(statement.statement_id, (), inline=False)
    with pytest.raises(SqlError, match="SELECT command denied"):
        session.prepare("SELECT v FROM t")


def test_a_view_is_read_with_its_definers_rights_or_the_readers(session: Session) -> None:
    may(session, seen="SELECT", own="SELECT")
    assert answer(session, "SELECT * FROM seen") == OK
    assert answer(session, "SELECT * FROM own") == (1356, "")
    may(session, seen_id="SELECT", own="SELECT", t="SELECT")
    assert answer(session, "SELECT v FROM seen") == on_column("SELECT", "v", "seen")
    assert answer(session, "SELECT * FROM own") == OK


def test_a_temporary_table_is_its_sessions_own(session: Session) -> None:
    run_on(session, "CREATE TEMPORARY TABLE t (x INT)")
    may(session, u="INSERT")
    for text in (
        "INSERT INTO t VALUES (1)",
        "UPDATE t SET x = x + 1",
        "SELECT * FROM t WHERE x = 2",
        "DELETE FROM t WHERE x = 2",
    ):
        assert answer(session, text) == OK
    assert answer(session, "INSERT INTO u SELECT x, x FROM t") == OK


@pytest.mark.parametrize("text", ["EXPLAIN SELECT v FROM t", "DO (SELECT v FROM t)", "SET @a = (SELECT v FROM t)"])
def test_what_reads_a_table_in_another_way(session: Session, text: str) -> None:
    may(session, u="SELECT")
    assert answer(session, text) == on_table("SELECT")


def test_a_plan_is_looked_at_once_for_each_account(open_session: Open, monkeypatch: pytest.MonkeyPatch) -> None:
    one, another = open_session(), open_session()
    run_on(one, TABLES[0])
    asked = []
    monkeypatch.setattr(GrantedPrivileges, "lacks", lambda granted_privileges, need: bool(asked.append(need)))
    for session in (one, another):
        session.security.granted_privileges = GrantedPrivileges((Grants(),))
    for _ in range(9):
        for session in (one, another):
            run_on(session, "SELECT v FROM t WHERE id = 1")
    assert len(asked) == 2 * len({*asked})
