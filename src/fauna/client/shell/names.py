"""Database, table and column names for completion, read on a separate connection."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Final

from fauna.client.shell.completion_context import Wanted
from fauna.errors import FaunaError
from fauna.link.interface import Link

TABLES_MAX: Final = 10_000
COLUMNS_MAX: Final = 50_000
WAIT_S: Final = 2.0


@dataclass(slots=True)
class Names:
    """The names available for completion.

    current    the default database
    tables     the tables of each database
    columns    the columns of each table in the current database
    """

    current: str | None = None
    databases: list[str] = field(default_factory=list)
    tables: dict[str, list[str]] = field(default_factory=dict)
    columns: dict[str, list[str]] = field(default_factory=dict)

    def fitting(self, wanted: Wanted) -> Iterator[str]:
        """Yield the names that fit the context, the likeliest first."""
        if wanted.kind == "database":
            yield from self.databases
        elif wanted.kind == "table":
            yield from self.tables.get(wanted.before[0] if wanted.before else self.current or "", [])
            if not wanted.before:
                yield from self.databases
        elif wanted.before:
            table = wanted.tables.get(wanted.before[-1].lower(), wanted.before)
            yield from self._columns(table) or self.tables.get(wanted.before[-1], [])
        elif wanted.kind == "column":
            for table in wanted.tables.values():
                yield from self._columns(table)
            yield from wanted.tables
            yield from self.tables.get(self.current or "", ())
            if not wanted.tables:  # no tables yet: SELECT is typed before FROM
                for columns in self.columns.values():
                    yield from columns

    def _columns(self, table: tuple[str, ...]) -> list[str]:
        if len(table) > 1 and table[-2] != self.current:
            return []
        return self.columns.get(table[-1]) or self.columns.get(table[-1].lower(), [])


class NameReader:
    """A background loader of names. `names` waits briefly for a load in progress."""

    def __init__(self, connect: Callable[[], Link]) -> None:
        self._connect = connect
        self._names = Names()
        self._ready = threading.Event()
        self._ready.set()

    def refresh(self, database: str | None) -> None:
        """Reload the names, unless a load is in progress."""
        if self._ready.is_set():
            self._ready.clear()
            threading.Thread(target=self._read, args=(database,), name="names", daemon=True).start()

    def names(self) -> Names:
        self._ready.wait(WAIT_S)
        return self._names

    def _read(self, database: str | None) -> None:
        try:
            link = self._connect()
            try:
                self._names = read_names(link, database)
            finally:
                link.close()
        except FaunaError, OSError:
            pass  # a failure of completion must not disturb the user
        finally:
            self._ready.set()


def read_names(link: Link, database: str | None) -> Names:
    found = Names(database, [str(row[0]) for row in link.run("SHOW DATABASES").rows])
    for schema, table in link.run(f"SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES LIMIT {TABLES_MAX}").rows:
        found.tables.setdefault(str(schema), []).append(str(table))
    if database is not None:
        columns = link.run(
            "SELECT TABLE_NAME, COLUMN_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = %s "
            f"ORDER BY TABLE_NAME, ORDINAL_POSITION LIMIT {COLUMNS_MAX}", (database,),
        )  # fmt: skip
        for table, column in columns.rows:
            found.columns.setdefault(str(table), []).append(str(column))
    return found
