"""The bodies of triggers: which columns of NEW and OLD they name, and which they set."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from functools import lru_cache
from typing import Final, NamedTuple

from fauna.catalog.schema import Catalog, Table
from fauna.catalog.triggers import Trigger, of
from fauna.errors import SqlError, error, unsupported
from fauna.parser import ast, parse_body, parse_flags_of
from fauna.parser.ast.triggers import RowEvent, Time
from fauna.parser.trees import walk
from fauna.sql.routines import code
from fauna.sql.routines.code import Code, Row

_HAS: Final = {"INSERT": ("NEW",), "UPDATE": ("OLD", "NEW"), "DELETE": ("OLD",)}


class Body(NamedTuple):
    """A compiled trigger body.

    given  the row, column and slot of each column that is named
    sets   the column and slot of each one that is assigned; see `columns_set`
    calls  the function calls, in a trigger that may assign columns
    reads  the columns that are named other than as the target of an assignment
    """

    code: Code
    given: tuple[tuple[str, str, int], ...]
    sets: tuple[tuple[str, int], ...]
    calls: tuple[ast.Call, ...]
    reads: tuple[str, ...]


def compiled(name: str, time: Time, event: RowEvent, body: ast.Statement, *, is_new: bool = False) -> Body:
    """Compile a trigger with a slot for each NEW and OLD column it names; raise 1362 or 1363 for a read-only or absent row."""
    from fauna.sql.routines.allowed import Place
    from fauna.sql.routines.compiling import compile_body

    rows = {row: Row(row, refusal=_refusal(row, time, event)) for row in ("NEW", "OLD")}
    found = compile_body(body, Place("TRIGGER", name), (), rows, is_new=is_new)
    for row, fields in rows.items():
        if fields.fields and row not in _HAS[event]:
            raise error("TRG_NO_SUCH_ROW_IN_TRG", row, event)
    given = tuple([(row, column, slot) for row, fields in rows.items() for column, slot in fields.fields.items()])
    assigned, named = Counter(_assigned(found)), Counter([*rows["NEW"].named, *rows["OLD"].named])
    sets = tuple([(column, slot) for row, column, slot in given if row == "NEW" and slot in assigned])
    reads = tuple([column for _, column, slot in given if named[slot] != assigned[slot]])
    return Body(found, given, sets, tuple(_calls(found)) if rows["NEW"].refusal is None else (), reads)


def _refusal(row: str, time: Time, event: RowEvent) -> SqlError | None:
    """Return the error for an assignment to a column of this row, or None."""
    if row not in _HAS[event]:
        return error("TRG_NO_SUCH_ROW_IN_TRG", row, event)
    if row == "OLD":
        return error("TRG_CANT_CHANGE_ROW", row, "")
    return error("TRG_CANT_CHANGE_ROW", row, "after ") if time == "AFTER" else None


def _assigned(found: Code) -> Iterator[code.Target]:
    for each in found.instructions:
        if isinstance(each, code.Assign):
            yield each.slot
        elif isinstance(each, (code.Run, code.Fetch)) and not isinstance(each.into, int):
            yield from each.into.fields.values() if isinstance(each.into, Row) else each.into or ()


def _calls(found: Code) -> Iterator[ast.Call]:
    """Yield the function calls that may have OUT parameters."""
    for each in found.instructions:
        in_row = each.source if isinstance(each, code.Pack) and isinstance(each.source, tuple) else ()
        for expression in (*[getattr(each, part, None) for part in ("value", "condition", "default")], *in_row):
            if isinstance(expression, code.Expression):
                yield from [node for node in walk(expression.node) if isinstance(node, ast.Call)]


def columns_set(catalog: Catalog, table: Table, body: Body) -> tuple[tuple[str, int], ...]:
    """`Body.sets`, and the columns of NEW that get the OUT parameters of routines, as these are now."""
    given_back: set[code.Target | None] = set()
    for each in body.code.instructions:
        if isinstance(each, code.CallRoutine):
            procedure = catalog.routine("PROCEDURE", each.name[0] if len(each.name) > 1 else table.schema, each.name[-1])
            parameters = procedure.parameters if procedure is not None else ()
            given_back.update([target for p, target in zip(parameters, each.targets, strict=False) if p.mode != "IN"])
    for call in body.calls:
        function = catalog.routine("FUNCTION", call.schema or table.schema, call.name)
        for parameter, arg in zip(function.parameters if function is not None else (), call.args, strict=False):
            if parameter.mode != "IN" and isinstance(arg, ast.Variable):
                given_back.add(arg.target)
    more = [(column, slot) for row, column, slot in body.given if row == "NEW" and slot in given_back]
    return tuple(dict.fromkeys([*body.sets, *more]))


@lru_cache(maxsize=512)
def body_of(trigger: Trigger) -> Body:
    """Compile the body of a trigger in the catalog."""
    return compiled(trigger.name, trigger.time, trigger.event, parse_body(trigger.body, parse_flags_of(trigger.sql_mode)))


def check_columns(table: Table, body: Body) -> None:
    """Check the named columns in order: raise error 1054 for a missing one, and 1235 for a secret one."""
    for row, name, slot in sorted(body.given, key=lambda each: each[2]):
        column = table.column(name)
        if column is None:
            raise error("BAD_FIELD", body.code.names[slot], row)
        if column.secret:
            raise unsupported(f"the {column.secret} column {column.name} in a trigger")


def assigned_columns(catalog: Catalog, table: Table, event: RowEvent = "UPDATE") -> frozenset[str]:
    """Return the columns that the BEFORE triggers of an event may set, by lower-case name."""
    bodies = [body_of(trigger) for trigger in of(table.triggers, "BEFORE", event)]
    return frozenset([name for body in bodies for name, _ in columns_set(catalog, table, body)])
