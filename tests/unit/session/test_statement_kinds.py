"""The table of statement kinds says what is true: which of them end the transaction, and which a follower refuses."""

from __future__ import annotations

import contextlib

import pytest

from fauna.access.privileges import GrantedPrivileges
from fauna.errors import SqlError
from fauna.parser import ast, parse
from fauna.session.session import Session
from fauna.session.statements.dispatch import KINDS, Kind
from tests.unit.session.conftest import Open, rows
from tests.unit.session.running import run_on

EXAMPLES = (
    "CREATE TABLE made (id INT PRIMARY KEY)",
    "ALTER TABLE made ADD COLUMN v INT",
    "TRUNCATE TABLE made",
    "RENAME TABLE made TO renamed",
    "CREATE VIEW seen AS SELECT 1 AS one",
    "DROP VIEW seen",
    "DROP TABLE renamed",
    "CREATE POLICY p ON probe USING (TRUE)",
    "ALTER POLICY p ON probe RENAME TO q",
    "DROP POLICY q ON probe",
    "CREATE TRIGGER noted BEFORE INSERT ON probe FOR EACH ROW SET @a = 1",
    "DROP TRIGGER noted",
    "CREATE EVENT often ON SCHEDULE EVERY 1 DAY DO SET @a = 1",
    "ALTER EVENT often DISABLE",
    "DROP EVENT often",
    "CREATE DATABASE other",
    "ALTER DATABASE other CHARACTER SET latin1",
    "DROP DATABASE other",
    "CREATE SEQUENCE numbers",
    "DROP SEQUENCE numbers",
    "CREATE PROCEDURE one () SELECT 1",
    "CALL one()",
    "SIGNAL SQLSTATE '01000'",
    "ALTER PROCEDURE one COMMENT 'x'",
    "DROP PROCEDURE one",
    "START TRANSACTION",
    "SAVEPOINT here",
    "RELEASE SAVEPOINT here",
    "LOCK TABLES probe READ",
    "UNLOCK TABLES",
    "SET @a = 1",
    "SET STATEMENT max_statement_time = 1 FOR SELECT 1",
    "USE d",
    "DO 1",
    "PREPARE p FROM 'SELECT 1'",
    "EXECUTE p",
    "EXECUTE IMMEDIATE 'SELECT 1'",
    "DEALLOCATE PREPARE p",
    "SHOW TABLES",
    "DESCRIBE probe",
    "EXPLAIN SELECT 1",
    "FLUSH STATUS",
    "CHECK TABLE probe",
    "SET PASSWORD FOR root = PASSWORD('new')",
    "CREATE USER ann IDENTIFIED BY 'x'",
    "ALTER USER ann ACCOUNT LOCK",
    "RENAME USER ann TO bea",
    "CREATE ROLE readers",
    "GRANT SELECT ON d.* TO bea",
    "GRANT PROXY ON ''@'%' TO bea",
    "REVOKE PROXY ON ''@'%' FROM bea",
    "REVOKE SELECT ON d.* FROM bea",
    "REVOKE ALL PRIVILEGES, GRANT OPTION FROM bea",
    "GRANT readers TO bea",
    "SET DEFAULT ROLE readers FOR bea",
    "SET ROLE readers",
    "REVOKE readers FROM bea",
    "DROP ROLE readers",
    "DROP USER bea",
    "FLASHBACK TABLE probe TO TIMESTAMP NOW(6)",
    "FLASHBACK TABLE renamed",
    "FORK DATABASE d TO forked",
    "FLASHBACK DATABASE forked TO TIMESTAMP NOW(6)",
    "DROP DATABASE forked",
    "FLASHBACK DATABASE forked",
)
# What ends a transaction by its meaning, belongs to XA, or wants more than a text.
OTHERS = {
    ast.Commit, ast.Rollback, ast.SetTransaction, ast.XaStart, ast.XaEnd, ast.XaPrepare, ast.XaCommit, ast.XaRollback, ast.XaRecover,
    ast.LoadData, ast.FlashbackTransaction, ast.Kill, ast.Unsupported,
}  # fmt: skip

DENIED = {1044, 1142, 1227, 1370, 1959, 1698, 1360}  # the last of a trigger that is not there


def run(session: Session, text: str) -> None:
    result = run_on(session, text)
    while result.then is not None:
        list(result.rows)
        result = result.then(inline=False)
    list(result.rows)


def test_every_kind_has_an_example() -> None:
    assert {type(parse(text)) for text in EXAMPLES} | OTHERS == set(KINDS)


def test_which_kinds_end_the_transaction(open_session: Open) -> None:
    session, other = open_session(), open_session()
    session.instance.accounts.set_password("root", "%", "old")
    run(session, "CREATE TABLE probe (id INT AUTO_INCREMENT PRIMARY KEY)")
    run(session, "CREATE TABLE mark (id INT AUTO_INCREMENT PRIMARY KEY)")
    ended = {}
    for text in EXAMPLES:
        run(session, "BEGIN")
        run(session, "INSERT INTO mark VALUES ()")
        run(session, "SAVEPOINT here")
        before = rows(other, "SELECT COUNT(*) FROM mark")
        run(session, text)
        ended[text] = rows(other, "SELECT COUNT(*) FROM mark") != before
        run_on(session, "COMMIT")
    assert ended == {text: KINDS[type(parse(text))].ends for text in EXAMPLES}


def test_which_kinds_a_follower_refuses(open_session: Open) -> None:
    session = open_session()
    session.instance.accounts.set_password("root", "%", "old")
    run(session, "CREATE TABLE probe (id INT AUTO_INCREMENT PRIMARY KEY)")
    session.instance.storage.read_only = True
    refused = {}
    for text in EXAMPLES:
        refused[text] = False
        with contextlib.suppress(SqlError):
            try:
                run(session, text)
            except SqlError as problem:
                refused[text] = problem.errno == 1290
    session.instance.storage.read_only = False
    assert refused == {text: KINDS[type(parse(text))].writes for text in EXAMPLES}


FREE = {
    "START TRANSACTION", "SAVEPOINT here", "RELEASE SAVEPOINT here", "UNLOCK TABLES", "SET @a = 1", "DO 1",
    "SET STATEMENT max_statement_time = 1 FOR SELECT 1", "PREPARE p FROM 'SELECT 1'", "EXECUTE p", "EXECUTE IMMEDIATE 'SELECT 1'",
    "DEALLOCATE PREPARE p", "EXPLAIN SELECT 1", "SIGNAL SQLSTATE '01000'",
    "SET ROLE readers",  # which the account has: it has made it
}  # fmt: skip


def test_who_has_been_granted_nothing_may_do_nothing_but_this(open_session: Open) -> None:
    root, somebody = open_session(), open_session()
    root.instance.accounts.set_password("root", "%", "old")
    for text in ("CREATE TABLE probe (id INT PRIMARY KEY)", "CREATE ROLE readers", "CREATE USER bea IDENTIFIED BY 'x'"):
        run(root, text)
    told = {}
    for text in EXAMPLES:
        somebody.security.granted_privileges = GrantedPrivileges(())
        try:
            run(somebody, text)
        except SqlError as problem:
            told[text] = problem.errno
    assert {text for text in EXAMPLES if text not in told} == FREE
    assert {text: errno for text, errno in told.items() if errno not in DENIED} == {}


def test_a_kind_cannot_leave_out_what_it_needs() -> None:
    with pytest.raises(TypeError, match="requirements"):
        Kind(KINDS[ast.Do].run)  # type: ignore[call-arg]


def test_it_replaces_the_diagnostics(session):
    """A failed COM_STMT_PREPARE is the last statement for SHOW ERRORS and ROW_COUNT()."""
    run_on(session, "DO 1/0")
    with pytest.raises(SqlError):
        session.prepare("SELECT nothing")
    assert rows(session, "SELECT ROW_COUNT()") == [(-1,)]
    assert [row[:2] for row in rows(session, "SHOW WARNINGS")] == [("Error", 1054)]
