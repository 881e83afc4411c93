"""The bodies of triggers: which columns of NEW and OLD they name, and which they set."""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from typing import Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.catalog.triggers import Trigger, of
from fauna.errors import SqlError, error, unsupported
from fauna.sql import ast
from fauna.sql.ast.triggers import RowEvent, Time
from fauna.sql.parse import parse_body, parse_flags_of
from fauna.sql.routines import code
from fauna.sql.routines.allowed import Place
from fauna.sql.routines.code import Code, Row
from fauna.sql.routines.compiling import compile_body

_HAS: Final = {"INSERT": ("NEW",), "UPDATE": ("OLD", "NEW"), "DELETE": ("OLD",)}


class Body(NamedTuple):
    """given: the row, the column and the slot of each that is named; sets: the column and the slot of those that may be set."""

    code: Code
    given: tuple[tuple[str, str, int], ...]
    sets: tuple[tuple[str, int], ...]


def compiled(name: str, time: Time, event: RowEvent, body: ast.Statement) -> Body:
    """With a slot for each column of NEW and OLD that is named; error 1362 or 1363 where the row is not there, or not set."""
    rows = {row: Row(row, refusal=_refusal(row, time, event)) for row in ("NEW", "OLD")}
    found = compile_body(body, Place("TRIGGER", name), (), rows)
    for row, fields in rows.items():
        if fields.fields and row not in _HAS[event]:
            raise error("TRG_NO_SUCH_ROW_IN_TRG", row, event)
    given = tuple([(row, column, slot) for row, fields in rows.items() for column, slot in fields.fields.items()])
    set_ = set(_assigned(found))
    return Body(found, given, tuple([(column, slot) for row, column, slot in given if row == "NEW" and slot in set_]))


def _refusal(row: str, time: Time, event: RowEvent) -> SqlError | None:
    """The error of who sets a column of it."""
    if row not in _HAS[event]:
        return error("TRG_NO_SUCH_ROW_IN_TRG", row, event)
    if row == "OLD":
        return error("TRG_CANT_CHANGE_ROW", row, "")
    return error("TRG_CANT_CHANGE_ROW", row, "after ") if time == "AFTER" else None


def _assigned(found: Code) -> Iterator[code.Target]:
    for each in found.instructions:
        if isinstance(each, code.Assign):
            yield each.slot
        elif isinstance(each, (code.Run, code.Fetch)):
            yield from each.into.fields.values() if isinstance(each.into, Row) else each.into or ()
        elif isinstance(each, code.CallRoutine):
            yield from [target for target in each.targets if target is not None]


@lru_cache(maxsize=512)
def body_of(trigger: Trigger) -> Body:
    """Of one that the catalog has."""
    return compiled(trigger.name, trigger.time, trigger.event, parse_body(trigger.body, parse_flags_of(trigger.sql_mode)))


def check_columns(table: Table, body: Body) -> None:
    """Error 1054 for a column that the table does not have, 1235 for one that keeps a secret."""
    for row, name, slot in body.given:
        column = table.column(name)
        if column is None:
            raise error("BAD_FIELD", body.code.names[slot], row)
        if column.secret:
            raise unsupported(f"a {column.secret} column in a trigger")


def assigned_columns(table: Table) -> frozenset[str]:
    """The columns that BEFORE UPDATE triggers may set, by lower-case name."""
    return frozenset([name for trigger in of(table.triggers, "BEFORE", "UPDATE") for name, _ in body_of(trigger).sets])
