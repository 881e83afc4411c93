"""The binder's requests to an engine's compiler, tested without an engine."""

from __future__ import annotations

from typing import Any

import pytest

from fauna.catalog.schema import Catalog, Column, Database, Index, IndexPart, Table
from fauna.ir import row_statements as r
from fauna.ir import statements as s
from fauna.ir.expressions import BoundSelect, Typed
from fauna.parser import ast, parse
from fauna.plan.parameters import ShardStatement, parameters
from fauna.shard.searches import Search
from fauna.sql.bind.context import BindContext, SessionScope, SlotTypes
from fauna.sql.bind.queries.times import Times
from fauna.sql.bind.statement import bind_statement
from fauna.sql.bind.used_variables import SystemVariables, UserVariables
from fauna.sql.user_variables import UNDEFINED
from fauna.sqltypes import Kind, SqlType, varchar

ID, NAME, N = (
    Column("id", 1, SqlType(Kind.INT), nullable=False),
    Column("name", 2, varchar(20)),
    Column("n", 3, SqlType(Kind.INT)),
)
KEYS = (Index("PRIMARY", "PRIMARY", (IndexPart("id"),)), Index("by_name", "UNIQUE", (IndexPart("name"),), "i7_2"))
ITEM = Table("shop", "item", 7, (ID, NAME, N), KEYS)


class Asked:
    """Writes nothing, and keeps what it was asked for."""

    def __init__(self) -> None:
        self.of: list[Any] = []

    def statement(self, statement: s.Statement, **options: bool) -> ShardStatement:
        self.of.append(statement)
        return ShardStatement(type(statement).__name__, parameters(()))

    def among_rowids(self, update: s.Update) -> ShardStatement:
        return self.statement(update)

    def row_statement(self, statement: r.RowStatement) -> str:
        self.of.append(statement)
        return type(statement).__name__

    def lookup_searches(self, statement: r.RowStatement) -> tuple[Search, ...]:
        return (Search(ITEM.physical, frozenset()),)

    def expression(self, node: Typed) -> str | None:
        raise AssertionError("no definition is planned")


def asked(text: str) -> list[Any]:
    """Return the compiler requests made while planning a statement."""

    def query_of(text: str) -> ast.Query:
        raise AssertionError("there is no view")

    compiler = Asked()
    catalog = Catalog(databases={"shop": Database("shop", relations={"item": ITEM})})
    users, system = UserVariables(lambda name: UNDEFINED), SystemVariables(lambda name, scope: None)
    scope = SessionScope("shop")
    context = BindContext(catalog, scope, SlotTypes(), query_of, {}, users, system, Times(None), compiler)
    bind_statement(context, parse(text, 0))
    return compiler.of


def test_a_query_is_asked_for_as_it_was_bound() -> None:
    (query,) = asked("SELECT name FROM item WHERE id = 7")
    assert isinstance(query, BoundSelect)
    assert [output.name for output in query.outputs] == ["name"]


def test_an_update_says_what_is_set_and_where() -> None:
    update, matching, preview = asked("UPDATE item SET name = 'x', n = n + 1 WHERE n > 3")
    assert isinstance(update, s.Update) and isinstance(matching, s.Matching) and isinstance(preview, s.NewValues)
    assert [column for column, _ in update.sets] == [NAME, N]
    assert update.where is not None and update.where == matching.where == preview.where


def test_an_insert_says_its_columns_and_what_it_returns() -> None:
    (insert,) = asked("INSERT INTO item (n, id) VALUES (1, 2) RETURNING id, name")
    assert isinstance(insert, r.Insert)
    assert insert.columns == (N, ID, NAME)
    assert [value.physical for value in insert.returning if hasattr(value, "physical")] == ["c1", "c2"]


def test_an_insert_does_not_read_back_integers_that_it_wrote() -> None:
    (insert,) = asked("INSERT INTO item (n, id) VALUES (1, 2) RETURNING id")
    assert insert.returning == ()


def test_replace_deletes_by_all_unique_keys() -> None:
    _, delete, *finds = asked("REPLACE INTO item VALUES (1, 'a', 2)")
    assert delete == r.DeleteDuplicates(ITEM, KEYS, (ID, NAME), compares=False)
    assert finds == [r.ReadKey(ITEM, key) for key in KEYS]


@pytest.mark.parametrize("returning", ["", " RETURNING id"])
def test_a_delete_is_told_of_rows_that_are_long_work(returning: str) -> None:
    delete, matching = asked(f"DELETE FROM item WHERE n = 1{returning}")
    assert isinstance(delete, s.Delete) and len(delete.returning) == bool(returning)
    assert matching == s.Matching(delete.source, delete.where, deletes=True)
