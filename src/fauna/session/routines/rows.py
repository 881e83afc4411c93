"""Row variables as a whole: filled from a query, assigned to each other, and passed to procedures."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final

from fauna.errors import error
from fauna.parser import ast
from fauna.plan.query import QueryPlan
from fauna.result import Result
from fauna.session.routines.anchors import column_types
from fauna.session.routines.frame import Frame, Value
from fauna.session.routines.linked import result_type, types_of
from fauna.session.routines.taken_hashes import note_hashes
from fauna.session.routines.values import arguments, assign, begin_statement, evaluated, fields_of
from fauna.sql.bind.expressions.stored_functions import variable_type
from fauna.sql.routines import code
from fauna.sqltypes import Kind, ResultColumn, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_ROW: Final = SqlType(Kind.NULL, 1)
"""The sentinel type of a packed row, compared by identity.  No expression receives it."""


def packed(fields: Sequence[Value]) -> Value:
    held: Any = tuple(fields)
    return _ROW, held


def is_packed(value: Value) -> bool:
    return value[0] is _ROW


def declare_row(session: State, frame: Frame, it: code.DeclareRow) -> None:
    if isinstance(it.like, ast.TableName):
        columns = column_types(session, it.like.schema or session.database or "", it.like.name)
    else:
        columns = _query_types(session, frame, it.like, it.slots)
    _give_fields(frame, it.row, {name: (sql_type, None) for name, sql_type in columns.items()})
    frame.typed.add(it.row)


def _query_types(session: State, frame: Frame, query: ast.QueryStatement, slots: tuple[code.Target, ...]) -> dict[str, SqlType]:
    """Plan a cursor's query without running it."""
    given = arguments(session, frame, slots)
    begin_statement(session, frame, given)
    plan = session.plan_prepared(frame.linked.statement(query, len(slots)), types_of(given), [value for _, value in given])
    assert isinstance(plan, QueryPlan)
    types: dict[str, SqlType] = {}
    for column in plan.columns:
        if column.name.lower() in types:
            raise error("DUP_FIELDNAME", column.name)
        types[column.name.lower()] = variable_type(column.sql_type, column.form)
    return types


def _give_fields(frame: Frame, row: code.Row, fields: dict[str, Value]) -> None:
    frame.fields[row] = fields
    for name, slot in row.fields.items():
        if name not in fields:
            raise error("ROW_VARIABLE_DOES_NOT_HAVE_FIELD", row.name, name)
        frame.values[slot] = fields[name]


def fill_row(
    session: State, frame: Frame, row: code.Row, columns: Sequence[ResultColumn], values: Sequence[Stored],
    mismatch: str = "SP_WRONG_NO_OF_FETCH_ARGS",
) -> None:  # fmt: skip
    """Fill a row variable in field order; a variable without its own fields takes the columns as fields."""
    given = [(result_type(column), value) for column, value in zip(columns, values, strict=True)]
    if not row.fixed and row not in frame.typed:
        _give_fields(frame, row, {column.name.lower(): value for column, value in zip(columns, given, strict=True)})
    elif len(given) != len(fields_of(frame, row)):
        raise error(mismatch)
    else:
        _assign_fields(session, frame, row, given)


def _assign_fields(session: State, frame: Frame, row: code.Row, given: Sequence[Value]) -> None:
    for (name, (own, _)), value in zip(fields_of(frame, row).items(), given, strict=True):
        if name in row.fields:
            assign(session, frame, row.fields[name], name, value)
        else:
            frame.fields[row][name] = own, frame.linked.stored(session, value[0], own, name, value[1])


def pack(session: State, frame: Frame, it: code.Pack) -> None:
    if isinstance(it.source, code.Row):
        frame.values[it.slot] = whole(frame, it.source)
    else:
        with session.transactions.snapshot:
            frame.values[it.slot] = packed([evaluated(session, frame, each) for each in it.source])


def of_subquery(session: State, result: Result) -> Value:
    """Return the packed row of a subquery, whose fields are NULL if it has none."""
    columns = result.columns or ()
    row, another = next(result.rows, (None,) * len(columns)), next(result.rows, None)
    result.close()
    if another is not None:
        raise error("SUBQUERY_NO_1_ROW")
    note_hashes(session, columns, row)
    return packed([(result_type(column), value) for column, value in zip(columns, row, strict=True)])


def whole(frame: Frame, row: code.Row) -> Value:
    return packed(list(fields_of(frame, row).values()))


def unpack(session: State, frame: Frame, it: code.Unpack) -> None:
    """Assign a packed row to its fields; NULL sets all of them to NULL."""
    value, count = frame.values[it.slot], len(fields_of(frame, it.row))
    given: Any = value[1] if is_packed(value) else (value,) * count if value[1] is None else ()
    if len(given) != count:
        raise error("OPERAND_COLUMNS", count)
    _assign_fields(session, frame, it.row, given)
