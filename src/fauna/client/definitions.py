"""The definitions in a database, now or at an earlier time, as texts that can be compared with another database's."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final, NamedTuple

from fauna.catalog.literals import quote_name
from fauna.errors import SqlError
from fauna.link.exceptions import Error, ProgrammingError
from fauna.link.interface import Link, rows_of
from fauna.link.row import Rows
from fauna.parser import ast, parse

HIDDEN: Final = "(this account may not see the definition)"
_DENIED: Final = (1044, 1142, 1227)
_KINDS: Final = {"VIEW": "view", "SEQUENCE": "sequence"}
# The session's own settings would change how values and definitions are printed, or cut results short.
_SETTINGS: Final = "time_zone = '+00:00', sql_mode = '', sql_quote_show_create = 1, sql_select_limit = 18446744073709551615"
_STRING: Final = r"'(?:[^'\\]|\\.)*'"
_COUNTER: Final = re.compile(r"^(\) ENGINE=\w+) AUTO_INCREMENT=\d+", re.MULTILINE)


class Side(NamedTuple):
    """A database at a time; None is the present."""

    database: str
    time: datetime | None = None

    def statement(self, sql: str) -> str:
        past = "DEFAULT" if self.time is None else f"'{self.time.astimezone(UTC):%Y-%m-%d %H:%M:%S.%f}+00:00'"
        return f"SET STATEMENT {_SETTINGS}, system_versioning_asof = {past} FOR {sql}"


class TableShape(NamedTuple):
    """The columns of a table, including the invisible ones, and those of its primary key."""

    columns: tuple[str, ...]
    key: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Definitions:
    """The CREATE statements by kind and name, and the tables by name."""

    texts: dict[tuple[str, str], str]
    tables: dict[str, TableShape]

    @classmethod
    def of(cls, link: Link, side: Side, only: Sequence[str]) -> Definitions:
        """Read all definitions, or only those of the named tables and views, with their triggers."""
        texts = {(kind, name): text for kind, name, text in _Reader(link, side).texts(only)}
        return cls(texts, {name: _shape(link, side, name, text) for (kind, name), text in texts.items() if kind == "table"})

    @classmethod
    def of_both(cls, link: Link, old: Side, new: Side, only: Sequence[str]) -> tuple[Definitions, Definitions]:
        was, now = cls.of(link, old, only), cls.of(link, new, only)
        for name in only:
            if not any((kind, name) in each.texts for kind in ("table", *_KINDS.values()) for each in (was, now)):
                raise ProgrammingError(1146, f"Table '{name}' exists on neither side of the comparison", "42S02")
        return was, now


class _Reader:
    def __init__(self, link: Link, side: Side) -> None:
        self._link, self._side = link, side

    def texts(self, only: Sequence[str]) -> Iterator[tuple[str, str, str]]:
        database = quote_name(self._side.database)
        for name, table_type in rows_of(self._link.run(self._side.statement(f"SHOW FULL TABLES FROM {database}"))):
            if not only or name in only:
                kind = _KINDS.get(table_type, "table")
                yield kind, name, self._portable(self._created(kind, name))
        for row in self._visible(f"SHOW TRIGGERS FROM {database}"):
            if not only or row["Table"] in only:
                head = f"CREATE DEFINER={row['Definer']} TRIGGER {quote_name(row['Trigger'])} {row['Timing']} {row['Event']}"
                yield "trigger", row["Trigger"], f"{head} ON {quote_name(row['Table'])} FOR EACH ROW\n{row['Statement']}"
        listings = {
            "procedure": "SHOW PROCEDURE STATUS",
            "function": "SHOW FUNCTION STATUS",
            "event": f"SHOW EVENTS FROM {database}",
        }
        for kind, listing in () if only else listings.items():
            for row in self._visible(listing):
                if row["Db"] == self._side.database:
                    yield kind, row["Name"], self._created(kind, row["Name"])

    def _visible(self, sql: str) -> Rows:
        try:
            return rows_of(self._link.run(self._side.statement(sql)))
        except Error as problem:
            if problem.errno not in _DENIED:
                raise
            return Rows()

    def _created(self, kind: str, name: str) -> str:
        rows = self._visible(f"SHOW CREATE {kind.upper()} {quote_name(self._side.database, name)}")
        texts = [value for row in rows for column, value in zip(rows.columns, row, strict=True) if column.startswith("Create ")]
        return str(texts[0]) if texts and texts[0] is not None else HIDDEN

    def _portable(self, text: str) -> str:
        """Remove what differs between copies of a definition: its own database's name, and the AUTO_INCREMENT counter."""
        qualifier = re.escape(quote_name(self._side.database))
        return _COUNTER.sub(r"\1", re.sub(rf"({_STRING})|(?<!\.){qualifier}\.|(`(?:[^`]|``)*`)", r"\1\2", text))


def _shape(link: Link, side: Side, name: str, text: str) -> TableShape:
    try:
        created = parse(text)
    except SqlError:  # it is hidden, or on a cluster only MariaDB understands it
        created = None
    if not isinstance(created, ast.CreateTable):
        return TableShape(
            rows_of(link.run(side.statement(f"SELECT * FROM {quote_name(side.database, name)} LIMIT 0"))).columns, ()
        )
    keys = [each for each in created.elements if isinstance(each, ast.KeyDef) and each.kind == "PRIMARY"]
    columns = [each.name for each in created.elements if isinstance(each, ast.ColumnDef)]
    return TableShape(tuple(columns), tuple([part.column for key in keys for part in key.parts]))
