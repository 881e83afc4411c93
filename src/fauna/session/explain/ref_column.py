"""The `ref` column of EXPLAIN.  The engine reports the key parts that it searches; the conditions give their values."""

from __future__ import annotations

from collections.abc import Iterator, Sequence, Set
from typing import Final

from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import BoundSelect, ColumnRef, JoinSource, Op, Typed, conjuncts
from fauna.ir.operations import Comparison
from fauna.ir.statements import ChangedRow, Delete, Matching, NewValues, Statement, Update
from fauna.parser.trees import walk
from fauna.session.explain.access_paths import Select
from fauna.sqltypes import SqlType

_BY_EQUALITY: Final = frozenset({"const", "eq_ref", "ref"})
_WITH_WHERE: Final = (BoundSelect, ChangedRow, Delete, Matching, NewValues, Update)
_NO_NODES: Final = (Table, Column, SqlType)
Equal = dict[tuple[str, str], list[Typed]]
"""The expressions that equal a column, by the table's SQL alias and the column's lower-case name."""


def note_refs(selects: Sequence[Select], statement: Statement) -> None:
    """Set `Access.ref` where the value of every searched key part is known, which it is not with IN."""
    equal = _equalities(statement)
    for select in selects:
        for at, access in enumerate(select.rows):
            if access.access in _BY_EQUALITY:
                unread = {each.alias for each in select.rows[at:]}
                found = [_ref(equal, (access.alias, part.lower()), unread) for part in access.used]
                access.ref = tuple(found) if all(found) else ()


def _equalities(statement: Statement) -> Equal:
    equal: Equal = {}
    for term in _terms(statement):
        if isinstance(term, Op) and isinstance(term.operation, Comparison) and term.operation.operator in ("=", "<=>"):
            for one, other in (term.args, term.args[::-1]):
                if isinstance(one, ColumnRef):
                    equal.setdefault((one.source, one.name.lower()), []).append(other)
    return equal


def _terms(statement: Statement) -> Iterator[Typed]:
    for node in walk(statement, without=_NO_NODES):
        condition = node.where if isinstance(node, _WITH_WHERE) else node.on if isinstance(node, JoinSource) else None
        if condition is not None:
            yield from conjuncts(condition)


def _ref(equal: Equal, column: tuple[str, str], unread: Set[str]) -> str:
    """Return a value that equals the column, directly or transitively, and is known before `unread` is read; else ''."""
    columns = [column]
    for each in columns:
        for other in equal.get(each, ()):
            read = [node for node in walk(other, without=_NO_NODES) if isinstance(node, ColumnRef)]
            if all(node.source not in unread for node in read):
                return _named(other) if isinstance(other, ColumnRef) else "func" if read else "const"
            if isinstance(other, ColumnRef) and (other.source, other.name.lower()) not in columns:
                columns.append((other.source, other.name.lower()))
    return ""


def _named(column: ColumnRef) -> str:
    schema = f"{column.table.schema}." if column.table is not None else ""
    return f"{schema}{column.source_name}.{column.name}"
