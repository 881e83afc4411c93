"""A cursor that behaves as Django expects of mysqlclient."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import datetime, timedelta, tzinfo
from typing import Any, Final

from pymysql import converters  # type: ignore[import-untyped]

from fauna.client import literals
from fauna.client.dbapi import Connection, Cursor
from fauna.client.queries import Query
from fauna.client.session_rules import SessionRules
from fauna.link.interface import Answer

_TIME: Final = 11
_MANY_VALUES: Final = 50
_TEXT_CHARACTERS_MAX: Final = 8 << 20  # far below max_allowed_packet
_PLAIN_INSERT: Final = re.compile(r"INSERT (?:[\w ,.=()]++|`[^`%]*+`|%s)*+", re.ASCII)
_DAY: Final = timedelta(days=1)


class DjangoCursor(Cursor):
    """A cursor that returns rows as tuples and TIME as a time of day, and can show its last statement with the values."""

    def __init__(self, connection: Connection, zone: tzinfo) -> None:
        """Create the cursor. `zone` is the one in which Django stores datetimes."""
        super().__init__(connection)
        self._zone = zone
        self._last: tuple[Query, Any] = "", None

    def execute(self, operation: Query, parameters: Any = None) -> Cursor:
        self._last = operation, parameters
        if isinstance(parameters, (tuple, list)) and len(parameters) >= _MANY_VALUES and _is_plain_insert(operation, parameters):
            rules = SessionRules(self._free_link(), self._zone)
            text = str(operation) % tuple([literals.literal(value, rules) for value in parameters])
            if len(text) <= _TEXT_CHARACTERS_MAX:
                return super().execute(text)
        return super().execute(operation, parameters)

    def _take(self, answer: Answer) -> None:
        super()._take(answer)
        times = [place for place, column in enumerate(self.description or ()) if column.type_code == _TIME]
        if times and self._rows:
            self._rows = [tuple([_time(v) if i in times else v for i, v in enumerate(row)]) for row in self._rows]

    def fetchmany(self, size: int | None = None) -> Any:
        return tuple(super().fetchmany(size))

    def fetchall(self) -> Any:
        return tuple(super().fetchall())

    @property
    def _executed(self) -> str:
        """Return the last statement with its values, for `connection.queries` and the debug log. This text is never run."""
        sql, parameters = self._last
        if parameters is None or not isinstance(sql, str):
            return str(sql)
        if isinstance(parameters, dict):
            return sql % {name: literal(value) for name, value in parameters.items()}
        return sql % tuple([literal(value) for value in parameters])


def _is_plain_insert(sql: Query, values: Sequence[Any]) -> bool:
    """Return whether a statement is an INSERT like that of `bulk_create`, in which each `%s` is surely a placeholder.

    With literals, as mysqlclient would send it, it takes the engine's bulk path; with parameters, each value is planned.
    """
    return isinstance(sql, str) and _PLAIN_INSERT.fullmatch(sql) is not None and sql.count("%") == len(values)


def literal(value: Any) -> str:
    """Return a value as a SQL literal."""
    text: str = converters.escape_item(value, "utf8mb4", converters.encoders)
    return text


def _time(value: Any) -> Any:
    """Convert a timedelta within one day to a time of day; return other values unchanged."""
    inside = isinstance(value, timedelta) and timedelta() <= value < _DAY
    return (datetime.min + value).time() if inside else value
