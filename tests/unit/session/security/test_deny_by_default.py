"""Every node of the syntax tree, every SHOW and every system procedure has declared the privileges that it requires."""

from __future__ import annotations

import importlib
import pkgutil
from dataclasses import fields, is_dataclass

import pytest

from fauna.errors import SqlError
from fauna.parser import ast, parse
from fauna.parser.ast import policies, routines
from fauna.parser.trees import walk
from fauna.session.call import system_procedures
from fauna.session.privileges import clauses, required_show
from fauna.session.session import CACHED
from fauna.session.statements.dispatch import KINDS
from fauna.sql.show import listings
from tests.unit.session.security.stories import Story

MODULES = [ast, *[importlib.import_module(f"{ast.__name__}.{each.name}") for each in pkgutil.iter_modules(ast.__path__)]]
CLASSES = [each for module in MODULES for each in vars(module).values() if isinstance(each, type) and is_dataclass(each)]
NODES = {each for each in CLASSES if each.__module__.startswith(ast.__name__)}
ABSTRACT = {ast.Statement, ast.TableRef}
DENIED = {1044, 1142, 1227, 1370}
# Each names something in `d`, on which w holds nothing.
NAMING = (
    "SELECT * FROM d.t",
    "SELECT NEXTVAL(d.s)",
    "SELECT LASTVAL(d.s)",
    "SELECT SETVAL(d.s, 5)",
    "SELECT d.f()",
    "CREATE TABLE ww.child (a INT REFERENCES d.t (id))",
    "ALTER TABLE ww.own RENAME TO d.other",
    "ALTER TABLE ww.own EXCHANGE PARTITION p WITH TABLE d.t",
    "ALTER TABLE ww.own CONVERT PARTITION p TO TABLE d.other",
    "ALTER TABLE ww.own CONVERT TABLE d.t TO PARTITION q VALUES LESS THAN (99)",
    "BEGIN NOT ATOMIC DECLARE x ROW TYPE OF d.t; END",
)
# The places of an expression outside of queries.
EVALUATING = (
    "SET @a = {}",
    "DO {}",
    "KILL {}",
    "CALL ww.echo({})",
    "SET max_statement_time = {}",
    "SHOW DATABASES WHERE {}",
    "EXPLAIN SELECT {}",
    "CREATE TABLE ww.made AS SELECT {} AS a",
    "CREATE VIEW ww.made AS SELECT {} AS a",
    "INSERT INTO ww.own VALUES (1) ON DUPLICATE KEY UPDATE id = {}",
    "DELETE FROM ww.own RETURNING {}",
    "FLASHBACK TABLE ww.own TO TIMESTAMP {}",
    "BEGIN NOT ATOMIC DECLARE x INT DEFAULT {}; END",
    "BEGIN NOT ATOMIC IF {} THEN DO 1; END IF; END",
    "SELECT * FROM JSON_TABLE({}, '$' COLUMNS (a INT PATH '$')) AS j",
)


def test_every_node_type_is_declared() -> None:
    in_bodies = {each for each in NODES if each.__module__ == routines.__name__ and issubclass(each, ast.Statement)}
    bound = {each for each in NODES if issubclass(each, (ast.Expr, ast.Query))}
    internal = {policies.SetGrantees}  # no text parses to it
    assert NODES - {*KINDS, *CACHED, *clauses.CLAUSES} - in_bodies - bound - internal - ABSTRACT == set()


def test_every_node_that_names_a_table_is_checked(story: Story) -> None:
    naming = {each for each in NODES if any("TableName" in str(field.type) for field in fields(each))}
    met = {type(node) for text in NAMING for node in walk(parse(text))}
    assert {each for each in naming if not issubclass(each, ast.Statement)} - met == set()
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY)
        CREATE SEQUENCE s
        CREATE FUNCTION f() RETURNS INT RETURN 1
        w: CREATE TABLE ww.own (id INT PRIMARY KEY) PARTITION BY RANGE (id) (PARTITION p VALUES LESS THAN (9))
        w: CREATE PROCEDURE ww.echo(a INT) SELECT a
    """)
    inside = [place.format(value) for place in EVALUATING for value in ("(SELECT id FROM d.t)", "d.f()")]
    answers = {text: story.answer("w", text) for text in (*NAMING, *inside)}
    assert {text: got for text, got in answers.items() if not isinstance(got, SqlError) or got.errno not in DENIED} == {}


def test_what_is_undeclared_is_refused(story: Story, monkeypatch: pytest.MonkeyPatch) -> None:
    class NewStatement(ast.Statement):
        pass

    with pytest.raises(SqlError, match="NewStatement"):
        story.session("ann").run_statement(NewStatement(), (), False)
    monkeypatch.delitem(clauses.CLAUSES, ast.AddColumn)
    monkeypatch.setattr(required_show, "_PUBLIC", frozenset())
    monkeypatch.setitem(system_procedures._PROCEDURES, "new", system_procedures._Procedure("", (), print))
    story.tell("""
        CREATE TABLE t (a INT)
        ann: ALTER TABLE t ADD b INT => 1227
        ann: SHOW ENGINES => 1227
        ann: CALL fauna.new() => 1227
    """)


def test_every_show_is_declared(story: Story) -> None:
    for what in listings.ANSWERED:
        list(required_show.show(story.session("ann"), ast.Show(what, ast.TableName("t"))))


def test_system_procedures_are_refused_without_privileges(story: Story) -> None:
    arguments = {"commits": "10, 'd', 't'", "changes": "'start', 1, 0", "history": "'d.t', 1", "shred": "'d.t', 1"}
    for name in system_procedures.NAMES - {
        "create_token",
        "revoke_token",
        "tokens",
        "checkpoint_key",
        "session_state",
        "confine",
        "changed_rows",
    }:
        got = story.answer("u", f"CALL fauna.{name}({arguments.get(name, '')})")
        assert isinstance(got, SqlError) and got.errno in DENIED, name


@pytest.mark.parametrize(("database", "table"), [("MySQL", "user"), ("Fauna", "changes"), ("Performance_Schema", "threads")])
def test_a_users_table_is_not_hidden(story, database, table):
    """A user's database may differ from a system database only in letter case.  Its objects are then not the system's."""
    name = f"{database}.{table}"
    story.tell(f"""
        CREATE DATABASE {database}
        SELECT * FROM {name} => 1146
        CREATE TABLE {name} (user VARCHAR(9))
        INSERT INTO {name} VALUES ('w'), ('x')
        GRANT SELECT (user) ON {name} TO w
        GRANT SELECT (host) ON {name} TO w => 1054
        LOCK TABLES {name} WRITE
        DELETE FROM {name} WHERE user = 'w'
        UNLOCK TABLES
        w: SELECT user FROM {name} => [('x',)]
        SHOW TABLES FROM {database} => [('{table}',)]
        SELECT column_name FROM information_schema.columns WHERE table_schema = '{database}' => [('user',)]
        CREATE PROCEDURE {database}.verify() SELECT 7
        CALL {database}.verify() => [(7,)]
    """)
    assert [row[0] for row in story.rows("root", f"DESCRIBE {name}")] == ["user"]
