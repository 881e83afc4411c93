"""The fast path recognizes transaction control statements exactly as the parser does."""

from __future__ import annotations

from pathlib import Path

import pytest

from fauna.access.acl import Name
from fauna.parser import parse
from fauna.plan.query import QueryPlan
from fauna.session.binding import bind
from fauna.session.client_info import ClientInfo
from fauna.session.fastpath.transaction_control import WORDS_CHARACTERS_MAX, of_savepoint, of_words
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from tests.unit.session.running import run_on

TEXTS = ("BEGIN", "begin work", "Start Transaction", "COMMIT", "commit work;", "RollBack", "ROLLBACK WORK")


@pytest.mark.parametrize("text", TEXTS)
def test_as_parsed(text: str) -> None:
    assert len(text) <= WORDS_CHARACTERS_MAX
    assert of_words(text) == parse(text, 0)


@pytest.mark.parametrize("text", ["BEG\u0131N", "COMMIT AND CHAIN", "BEGIN NOT ATOMIC", "COMMIT;;", "", "START"])
def test_left_to_the_parser(text: str) -> None:
    assert of_words(text) is None


@pytest.mark.parametrize("text", ["SAVEPOINT `s140_x1`", "RELEASE SAVEPOINT `S1`", "SAVEPOINT `1`", f"SAVEPOINT `{'s' * 64}`"])
def test_savepoints_as_parsed(text: str) -> None:
    assert of_savepoint(text) == parse(text, 0)


@pytest.mark.parametrize("text", ["SAVEPOINT ``", "SAVEPOINT `a``b`", "SAVEPOINT `a` b", "RELEASE `a`", "SAVEPOINT `a`\n;"])
def test_savepoints_left_to_the_parser(text: str) -> None:
    assert of_savepoint(text) is None


# Eligibility for the C fast path: each feature of a statement must opt in, or the statement runs in Python.
MAY = [
    "SELECT * FROM t WHERE id = 1",
    "SELECT a, UPPER(a) FROM t WHERE a LIKE 'x%' ORDER BY a DESC LIMIT 3",
    "SELECT DISTINCT a FROM t",
    "SELECT n, COUNT(*), GROUP_CONCAT(a ORDER BY id) FROM t GROUP BY n HAVING COUNT(*) > 1",
    "SELECT t.a, u.a FROM t LEFT JOIN t AS u ON u.n = t.id",
    "SELECT a FROM (SELECT a, n FROM t) AS d WHERE n IN (SELECT id FROM t)",
    "SELECT a FROM plain",
]
MAY_NOT = [
    "SELECT 1",
    "SELECT a FROM t FOR UPDATE",
    "SELECT a FROM t LOCK IN SHARE MODE",
    "SELECT SQL_CALC_FOUND_ROWS a FROM t LIMIT 1",
    "SELECT a INTO @a FROM t LIMIT 1",
    "SELECT @a := a FROM t",
    "SELECT RAND() FROM t",
    "SELECT SLEEP(0), a FROM t",
    "SELECT NEXTVAL(s) FROM t",
    "SELECT a FROM t FOR SYSTEM_TIME AS OF NOW(6)",
    "SELECT a FROM t UNION SELECT a FROM t",
    "WITH w AS (SELECT a FROM t) SELECT a FROM w",
    "SELECT ROW_NUMBER() OVER (ORDER BY id) FROM t",
    "SELECT table_name FROM information_schema.tables",
    "SELECT id FROM hashed",
    "SELECT id FROM encrypted",
    "SELECT t.id FROM t JOIN hashed USING (id)",
    "SELECT id FROM t WHERE id IN (SELECT id FROM encrypted)",
]


@pytest.fixture
def root(tmp_path: Path) -> Session:
    node = Instance.open(tmp_path / "data", Settings(data=tmp_path / "data", master_key="m" * 32))
    session = Session(node, ClientInfo(1, "root", "localhost", None))
    run_on(session, "CREATE DATABASE d")
    session.use("d")
    run_on(session, "CREATE TABLE t (id INT PRIMARY KEY, a VARCHAR(20), n INT)")
    run_on(session, "CREATE TABLE hashed (id INT PRIMARY KEY, p VARCHAR(20) HASHED)")
    run_on(session, "CREATE TABLE encrypted (id INT PRIMARY KEY, p VARCHAR(20) ENCRYPTED)")
    run_on(session, "CREATE SEQUENCE s")
    run_on(session, "CREATE VIEW plain AS SELECT a FROM t")
    return session


def may(session: Session, text: str) -> bool:
    plan = bind(session, parse(text, session.current_scope().flags))
    assert isinstance(plan, QueryPlan)
    return plan.in_c


def test_each_feature(root: Session) -> None:
    assert [text for text in MAY if not may(root, text)] == []
    assert [text for text in MAY_NOT if may(root, text)] == []
    root.instance.close()


def test_row_policies(root: Session) -> None:
    run_on(root, "CREATE USER ann")
    run_on(root, "GRANT SELECT ON d.* TO ann")
    run_on(root, "CREATE POLICY p ON t USING (n = 1)")
    run_on(root, "ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    run_on(root, "CREATE TABLE free (id INT PRIMARY KEY)")
    ann = Session(root.instance, ClientInfo(2, "ann", "localhost", None, account=Name("ann", "%")))
    ann.use("d")
    assert not may(ann, "SELECT a FROM t WHERE id = 1")
    assert not may(ann, "SELECT id FROM free WHERE id IN (SELECT id FROM t)")
    assert may(ann, "SELECT id FROM free")
    root.instance.close()
