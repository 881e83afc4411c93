"""The operations that an engine must support, and SQLite's table of them."""

from __future__ import annotations

from fauna.ir import operations
from fauna.shard.sqlite.compile.table import EXPRESSIONS, OVER_ROWS, SUBQUERIES, expression, over_rows, subquery


def test_each_operation_has_one_line_in_the_table() -> None:
    kinds = [k for k in vars(operations).values() if isinstance(k, type) and issubclass(k, operations.Operation)]
    listed = [*EXPRESSIONS, *OVER_ROWS, *SUBQUERIES]
    assert sorted(k.__name__ for k in listed) == sorted(k.__name__ for k in kinds if k is not operations.Operation)


def test_sqlite_writes_them() -> None:
    o = operations
    assert expression(o.Comparison("<=>", "utf8mb4_bin"), ["a", "b"]) == "(a IS b COLLATE utf8mb4_bin)"
    assert expression(o.Arithmetic("+", "INTEGER", "it's"), ["a", "b"]) == "(ck(a + b, 'it''s'))"
    assert expression(o.CallbackFunction("tsl", ("UTC", 3)), ["a"]) == "tsl(a, 'UTC', 3)"
    assert over_rows(o.Average("NARROW", o.Quotient(2, 0, 9, wide=False)), ["a"], "", "") == "dn_div(sum(a), count(a), 7)"
    assert subquery(o.InSubquery(o.Among(("", ""), negated=True)), ["a", "b"], "SELECT 1, 2") == "((a, b) NOT IN (SELECT 1, 2))"


def test_what_converts_says_so() -> None:
    assert operations.Converted("…").converts
    assert not operations.CallbackFunction("cv").converts
