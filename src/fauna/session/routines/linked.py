"""Linked bodies: compiled code with one session's statement plans and variable types."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from fauna.catalog.charsets import string_codec
from fauna.catalog.values import text_of
from fauna.ddl.column_definition import define_type
from fauna.ddl.planned import Notes
from fauna.parser import ast
from fauna.parser.raw_text import raw
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.prepared_statement import PreparedStatement
from fauna.sql.bind.expressions.assignment import is_stored_as_shown
from fauna.sql.bind.expressions.coerce import HEX_NUMBER, all_bytes_number, holds_numbers, is_hex_type
from fauna.sql.bind.expressions.stored_functions import variable_type
from fauna.sql.convert import StoreLabel, store_conversion
from fauna.sql.convert.timestamp import as_local_time, store_timestamp
from fauna.sql.routines.code import Code, Expression
from fauna.sql.routines.markers import with_fields
from fauna.sql.runtime.declared import TEXTUAL, bytes_of, checked, word_of_variable
from fauna.sqltypes import BYTES, BYTES_MAX, CHARS, Kind, ResultColumn, SqlType, Stored, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_ONE: Final = ast.Limit(ast.Literal(ast.LiteralKind.INTEGER, 1))  # explicit, so that sql_select_limit does not apply
_BITS: Final = SqlType(Kind.VARBINARY, 8, collation="binary")
_SHOWN: Final = varchar(64)
_BYTES: Final = SqlType(Kind.LONGBLOB, BYTES_MAX[Kind.LONGBLOB])
_UNCONVERTED: Final = BYTES | CHARS


class RoutineEnvironment(NamedTuple):
    """The environment that a body runs in, regardless of its caller.

    definer    the `user@host` whose privileges apply; "" means the caller's
    settings   sql_mode, character_set_client, character_set_connection, collation_connection; None means the caller's
    collation  the default collation of string types
    of_write   the body is part of a write, as a trigger is, and so reads current data
    """

    database: str | None
    settings: tuple[str, str, str, str] | None = None
    definer: str = ""
    collation: str = ""
    of_write: bool = False


class Linked:
    """A body linked for one session.  `name` is the routine's name in errors, or "" for an anonymous block.

    `returns` is a function's type."""

    __slots__ = ("_prepared", "_types", "code", "name", "quick", "returns", "surroundings")

    def __init__(self, code: Code, surroundings: RoutineEnvironment, name: str, returns: SqlType | None = None) -> None:
        self.code = code
        self.surroundings = surroundings
        self.name = name
        self.returns = returns
        self.quick: dict[int, Any] = {}
        self._prepared: dict[object, PreparedStatement] = {}
        self._types: dict[int, SqlType] = {}

    def statement(self, node: ast.Statement, parameters: int) -> PreparedStatement:
        """Return the prepared statement that caches a node's plans.  The code keeps the node alive, so its id is stable."""
        found = self._prepared.get(id(node))
        if found is None:
            found = self._prepared[id(node)] = PreparedStatement(0, "", node, parameters)
        return found

    def expression(self, expression: Expression, widths: tuple[int, ...] = ()) -> PreparedStatement:
        """Return the query for an expression, whose `rows` have these numbers of fields."""
        key = (id(expression), widths) if widths else id(expression)
        found = self._prepared.get(key)
        if found is None:
            expression = with_fields(expression, widths) if widths else expression
            query = ast.Select((ast.SelectItem(expression.node, "v", ""),), limit=_ONE)
            found = PreparedStatement(0, "", ast.QueryStatement(query, is_value=True, in_utc=True), len(expression.slots))
            self._prepared[key] = found
        return found

    def type(self, session: State, written: ast.TypeName, name: str) -> SqlType:
        found = self._types.get(id(written))
        if found is None:
            defined = define_type(written, name, self.surroundings.collation, ddl_context(session), Notes())
            found = variable_type(defined, written.name)
            self._types[id(written)] = found
        return found

    def stored(self, session: State, source: SqlType, target: SqlType, name: str, value: Stored) -> Stored:
        """Convert a value for a variable of this type.  A TIMESTAMP is in UTC, both as the source and as the target."""
        if value is None or source is target:
            return value
        if source.kind is Kind.TIMESTAMP and target.kind is not Kind.TIMESTAMP:
            source, value = as_local_time(source, value, session.zone())
        value = self._converted(source, target, name, value)
        if target.kind is Kind.TIMESTAMP and source.kind is not Kind.TIMESTAMP and isinstance(value, str):
            return store_timestamp(value, session.zone(), StoreLabel("", "", name))
        return value

    def _converted(self, source: SqlType, target: SqlType, name: str, value: Stored) -> Stored:
        word = word_of_variable(target)
        if word:
            return checked(word, StoreLabel("", "", name))(value if source.kind in _UNCONVERTED else text_of(source)(value))
        if target.kind in BYTES and (word := word_of_variable(source)) in TEXTUAL:
            source, value = _BYTES, bytes_of(value, word)
        elif target.kind is Kind.BIT and source.kind in CHARS:
            source, value = _BYTES, raw(str(value), string_codec(source.collation))
        elif is_stored_as_shown(source, target):
            source, value = _BITS if source.kind is Kind.BIT else _SHOWN, text_of(source)(value)
        elif is_hex_type(source) and holds_numbers(target):
            source, value = HEX_NUMBER, all_bytes_number(value)
        convert = store_conversion(source, target, StoreLabel("", "", name))
        return value if convert is None else convert(value)


def result_type(column: ResultColumn) -> SqlType:
    """Return the type that a query's column has as the source of an assignment.  A computed UUID or address is a text."""
    return variable_type(column.sql_type, column.form if column.org_name else "")


def types_of(values: Sequence[tuple[SqlType, Stored]]) -> tuple[SqlType, ...]:
    return tuple([sql_type for sql_type, _ in values])
