"""A database as of one moment, while others write to it: its definitions, and its rows as texts."""

from __future__ import annotations

import contextlib
import re
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.link.exceptions import Error
from fauna.link.interface import Link

_WRITE_TIMEOUT_S: Final = 3600
_BINARY: Final = frozenset("binary varbinary tinyblob blob mediumblob longblob geometry point linestring polygon vector".split())
NUMBERS: Final = frozenset("tinyint smallint mediumint int bigint decimal double year float bit".split())
_DEFINER: Final = re.compile(
    r"\s(?:/\*!\d+\s+)?DEFINER\s*=\s*(?:`(?:[^`]|``)*`|\"[^\"]*\"|'[^']*'|\w+)@(?:`(?:[^`]|``)*`|\"[^\"]*\"|'[^']*'|[\w%.]+)",
    re.I,
)


@dataclass(frozen=True, slots=True)
class Column:
    """data_type    MySQL's word, in small letters
    column_type  with sizes and the like
    is_json      which MariaDB keeps as a text with a check"""

    name: str
    data_type: str
    column_type: str
    is_json: bool = False

    @property
    def selected(self) -> str:
        """As its text gives the value back."""
        name = quote_name(self.name)
        return {"float": f"CAST({name} AS DOUBLE)", "bit": f"{name} + 0"}.get(self.data_type, name)

    @property
    def is_number(self) -> bool:
        return self.data_type in NUMBERS

    @property
    def is_binary(self) -> bool:
        return self.data_type in _BINARY or self.data_type.startswith("multi") or "collection" in self.data_type


def _is_json(data_type: str, checked: bool) -> bool:
    return checked or data_type.lower() == "json"


class Snapshot:
    """One transaction on `link`, which must be nobody else's until it is closed."""

    def __init__(self, link: Link, database: str) -> None:
        self.link = link
        self.database = database
        link.run("SET sql_mode = '', time_zone = '+00:00'")
        with contextlib.suppress(Error):
            link.run(f"SET net_write_timeout = {_WRITE_TIMEOUT_S}")  # it waits for whoever takes the rows
        link.run("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        link.run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        link.run(f"USE {quote_name(database)}")

    def objects(self) -> dict[str, str]:
        """Names and kinds: 'BASE TABLE', 'VIEW', 'SEQUENCE' …"""
        return {str(name): str(kind) for name, kind in self.link.run("SHOW FULL TABLES").rows}

    def shown(self, what: str, name: str, place: int = 1) -> str:
        """How a thing was made, by SHOW CREATE."""
        found = next(iter(self.link.run(f"SHOW CREATE {what} {quote_name(name)}").rows))[place]
        return found.decode() if isinstance(found, bytes) else str(found)

    def definition(self, what: str, name: str, place: int = 1) -> str:
        """The same without who has made it: whoever runs it does."""
        return _DEFINER.sub("", self.shown(what, name, place), count=1)

    def strings(self, sql: str) -> list[str]:
        """The first column of an answer."""
        return [str(row[0]) for row in self.link.run(sql).rows]

    def sizes(self) -> dict[str, tuple[int, str]]:
        """By table: about how many rows, and the engine."""
        rows = self.link.run(
            "SELECT table_name, table_rows, engine FROM information_schema.tables WHERE table_schema = DATABASE()"
        ).rows
        return {str(table): (int(count or 0), str(engine or "").lower()) for table, count, engine in rows}

    def columns(self, table: str, *, computed: bool = False) -> list[Column]:
        """computed: also those that are computed from others"""
        stored = "" if computed else "AND extra NOT LIKE '%GENERATED' "
        rows = self.link.run(
            "SELECT column_name, data_type, column_type FROM information_schema.columns WHERE table_schema = DATABASE() "
            f"AND table_name = {quote_for_any_mode(table)} {stored}ORDER BY ordinal_position"
        ).rows
        checks = self.shown("TABLE", table) if computed else ""
        return [
            Column(
                str(name),
                str(data_type).lower(),
                str(column_type),
                _is_json(str(data_type), f"json_valid({quote_name(str(name))})" in checks),
            )
            for name, data_type, column_type in rows
        ]

    def next_number(self, sequence: str) -> int:
        return int(self.strings(f"SELECT next_not_cached_value FROM {quote_name(sequence)}")[0])

    @contextlib.contextmanager
    def rows(self, table: str, columns: list[Column]) -> Iterator[Iterator[tuple[Any, ...]]]:
        """Its rows, each value a text, bytes or None.  Afterwards the table may be altered, though the transaction goes on."""
        self.link.run("SAVEPOINT before_table")
        selected = ", ".join(column.selected for column in columns)
        answer = self.link.run(f"SELECT {selected} FROM {quote_name(table)}", stream=True, as_text=True)
        try:
            yield iter(answer.rows)
        except BaseException:
            with contextlib.suppress(Error):  # instead of reading all that is still to come
                self.link.interrupt()
                answer.close()
            raise
        answer.close()
        self.link.run("ROLLBACK TO SAVEPOINT before_table")


def short_float(text: str) -> str:
    """The fewest digits that give the same FLOAT."""
    value = float(text)
    for digits in range(6, 9):
        short = f"{value:.{digits}g}"
        if struct.pack("f", float(short)) == struct.pack("f", value):
            return short
    return f"{value:.9g}"
