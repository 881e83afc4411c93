"""Refusal of comparisons with a variable that holds the value of a HASHED column.

Such a variable holds the hash, so `IF stored = given` would refuse the right password and accept the hash.
Values are tracked instead of variables, which also covers copies, parameters and function results.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from fauna.errors import unsupported
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.expressions.forms import HASH, HASHED
from fauna.sqltypes import ResultColumn, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_TAKEN_MAX: Final = 10_000  # a routine that compares at all meets the check long before that
_EQUALITIES: Final = frozenset({"=", "<>", "<=>"})


def note_hashes(session: State, columns: Sequence[ResultColumn], row: Sequence[Stored]) -> None:
    """Record the hashes in a row that goes to variables, until the client's statement ends."""
    for column, value in zip(columns, row, strict=False):
        if column.form in (HASH, HASHED) and isinstance(value, str) and value.startswith("$argon2"):
            client = session.statement.outermost or session.statement
            taken = client.taken_hashes = client.taken_hashes or set()
            if len(taken) < _TAKEN_MAX:
                taken.add(value)


def must_not_compare_hashes(session: State, node: object, given: Sequence[tuple[SqlType, Stored]]) -> None:
    """Raise error 1235 if a statement or expression, whose variables are `given`, compares a recorded value."""
    taken = (session.statement.outermost or session.statement).taken_hashes
    if not taken or not any(value in taken for _, value in given):
        return
    for operand in _compared(node):
        if isinstance(operand, ast.Marker) and given[operand.index][1] in taken:
            raise unsupported("comparing a variable that holds a HASHED value; compare the column itself, as in WHERE pw = …")


def _compared(node: object) -> Iterator[object]:
    """Yield the operands of equality tests, and everything that they are computed from, except in subqueries."""
    for each in walk(node):
        is_equality = isinstance(each, ast.Binary) and each.op in _EQUALITIES or isinstance(each, (ast.InList, ast.InQuery))
        if is_equality or isinstance(each, ast.Call) and each.name == "STRCMP":
            yield from walk(each, without=(ast.Query,))
        elif isinstance(each, ast.Case) and each.operand is not None:
            yield from walk((each.operand, *[when for when, _ in each.whens]), without=(ast.Query,))
