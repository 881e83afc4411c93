"""The rows of JSON_TABLE, computed as `json_table_(document, definition)`.

As in MariaDB, a value that does not fit its column is converted with a warning, whatever the sql_mode; ON ERROR is about arrays,
objects and several matches.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import lru_cache
from typing import Any, NamedTuple

import apsw

from fauna.errors import SqlError, error
from fauna.plan.context import StatementContext, current, using
from fauna.shard.supervisor import paced
from fauna.sql.convert import StoreLabel
from fauna.sql.convert.specs import conversion_of
from fauna.sql.functions import json_text
from fauna.sql.functions.json_text import JSON_COST, JsonError, Step
from fauna.sql.runtime.declared import TEXTUAL, checked
from fauna.sql.runtime.packed_rows import pack
from fauna.sqltypes import Stored


class Column(NamedTuple):
    """A JSON_TABLE column.

    place               its index in a row
    kind                see `ast.JsonColumn`
    convert_truth       converts 1 or 0 as a number, which BIT and YEAR store differently from a text
    on_empty, on_error  (NULL, ERROR or DEFAULT, the default)
    """

    place: int
    name: str
    kind: str
    steps: tuple[Step, ...]
    convert: Callable[[Stored], Stored]
    convert_truth: Callable[[Stored], Stored]
    is_json: bool
    takes_text: bool
    on_empty: tuple[str, str]
    on_error: tuple[str, str]


class Level(NamedTuple):
    """The table's own path, or a NESTED PATH, with its columns."""

    steps: tuple[Step, ...]
    columns: tuple[Column, ...]
    nested: tuple[Level, ...]

    def all_columns(self) -> list[Column]:
        return [*self.columns, *[column for level in self.nested for column in level.all_columns()]]


def checked_path(path: str) -> tuple[Step, ...]:
    """Return the steps of a path; a bad one is an error."""
    try:
        return json_text.parse_path(path)
    except JsonError as problem:
        raise _as_error(problem, 2) from None


def _as_error(problem: JsonError, argument: int) -> SqlError:
    depth = (json_text.DEPTH_MAX,) if problem.condition in ("JSON_DEPTH", "JSON_PATH_DEPTH") else ()
    return error(problem.condition, *depth, argument, "JSON_TABLE", problem.position)


@lru_cache(maxsize=256)
def _definition(text: str) -> tuple[str, Level, int, bool]:
    """Return the table's alias, its outermost level, the number of its columns, and whether any is of type JSON."""
    alias, fields = json.loads(text)
    level = _level(*fields)
    columns = level.all_columns()
    return alias, level, len(columns), any(column.is_json for column in columns)


def _level(path: str, columns: list[Any], nested: list[Any]) -> Level:
    made = []
    for place, name, kind, own_path, (conversion, of_truth), form, takes_text, on_empty, on_error in columns:
        convert = checked(form, StoreLabel("*any*", "json_table", name)) if form in TEXTUAL else conversion_of(conversion)
        steps = checked_path(own_path) if kind != "ORDINALITY" else ()
        convert_truth = (lambda n, of_text=convert: of_text(str(n))) if form in TEXTUAL else conversion_of(of_truth)
        made.append(Column(place, name, kind, steps, convert, convert_truth, form == "json", takes_text, on_empty, on_error))
    return Level(checked_path(path), tuple(made), tuple([_level(*fields) for fields in nested]))


class _Reader:
    """The state of one evaluation of a JSON_TABLE."""

    def __init__(self, alias: str, text: str, width: int, context: StatementContext) -> None:
        self._alias = alias
        self._text = text
        self._row: list[Stored] = [None] * width
        self._context = context

    def rows(self, level: Level, parent: Any) -> Iterator[list[Stored]]:
        """Yield the rows of a level.  Its nested levels take turns; a match without any nested row gives one row with NULLs."""
        row = self._row
        for ordinal, value in enumerate(_matches(parent, level.steps), 1):
            for column in level.columns:
                row[column.place] = ordinal if column.kind == "ORDINALITY" else self._value(column, value)
            is_alone = True
            for nested in level.nested:
                for each in self.rows(nested, value):
                    is_alone = False
                    yield each
            if is_alone:
                self._count_row()
                yield row
        for column in level.columns:
            row[column.place] = None

    def _count_row(self) -> None:
        self._context.row += 1
        interrupted = self._context.session.interrupted
        if interrupted is not None and not self._context.row % 1024 and (reason := interrupted()) is not None:
            raise reason

    def _value(self, column: Column, parent: Any) -> Stored:
        found = _matches(parent, column.steps)
        if column.kind == "EXISTS":
            return column.convert("1" if found else "0") if column.takes_text else column.convert_truth(int(bool(found)))
        if not found:
            return self._respond(column, column.on_empty, "JSON_TABLE_EMPTY")
        if len(found) > 1:
            return self._respond(column, column.on_error, "JSON_TABLE_MULTIPLE_MATCHES")
        (value,) = found
        if column.is_json:
            if isinstance(value, (json_text.Obj, json_text.Arr)):
                return self._text[value.span[0] : value.span[1]]
            return json_text.scalar_text(value)
        if isinstance(value, list):
            return self._respond(column, column.on_error, "JSON_TABLE_NOT_SCALAR")
        if value is None:
            return None
        if isinstance(value, bool):
            return column.convert(json_text.scalar_text(value)) if column.takes_text else column.convert_truth(int(value))
        return column.convert(str(value))

    def _respond(self, column: Column, response: tuple[str, str], condition: str) -> Stored:
        kind, default = response
        if kind == "ERROR":
            raise error(condition, column.name, self._alias)
        return column.convert(default) if kind == "DEFAULT" else None


def _matches(value: Any, steps: tuple[Step, ...]) -> list[Any]:
    """Return what the path finds.  Unlike in JSON_EXTRACT, `[*]` finds nothing in a value that is not an array."""
    found = [value]
    for place, step in enumerate(steps):
        if step[0] == "key" and len(found) == 1:
            item = json_text.find_one(found[0], (step,))
            found = [] if item is json_text.NOTHING else [item]
        elif step[0] == "any":
            return [hit.value for each in found for hit in json_text.find_all(each, steps[place:])]
        elif step[0] == "items":
            found = [item for each in found if isinstance(each, list) and not isinstance(each, json_text.Obj) for item in each]
        elif json_text.is_wild((step,)):
            found = [hit.value for each in found for hit in json_text.find_all(each, (step,))]
        else:
            found = [item for each in found if (item := json_text.find_one(each, (step,))) is not json_text.NOTHING]
    return found


def _json_table(*arguments: Any) -> bytes | None:
    text, definition = arguments
    if text is None:
        return None
    if isinstance(text, bytes):
        text = text.decode("utf-8", "replace")
    alias, level, width, has_json = _definition(definition)
    try:
        document = json_text.parse_carefully(text) if has_json else json_text.parse(text)
    except JsonError as problem:
        raise _as_error(problem, 1) from None
    context = current()
    lenient = replace(context, strict=False, storing=False, row=1, warnings_count=0)
    try:
        with using(lenient):
            return pack(_Reader(alias, text, width, lenient).rows(level, document))
    finally:
        context.warnings_count += lenient.warnings_count


def register_json_table(connection: apsw.Connection) -> None:
    """Make `json_table_` known to the connection."""
    connection.create_scalar_function("json_table_", paced(connection, _json_table, JSON_COST), 2)
