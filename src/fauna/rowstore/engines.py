"""The SQLite connections that evaluate planned statements and hold temporary tables."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any, Final

import apsw

from fauna.catalog.schema import Table
from fauna.errors import unsupported
from fauna.rowstore.layout import Layout
from fauna.rowstore.table_names import TABLE_NAME
from fauna.rowstore.tables import RemoteTable, RowAccess
from fauna.shard.shard import Params
from fauna.shard.sqlite.connection import Configure, Guard
from fauna.shard.sqlite.skip_locked import register_free_rows
from fauna.shard.sqlite_files import connect_to_scratch

_IN_QUERY: Final = re.compile(r"\bIN [( ]*(?:SELECT|WITH|VALUES)\b")
_IN_KEYS: Final = re.compile(r"\bIN \(SELECT (?:(?!\bFROM\b).)* FROM json_each\(\?[0-9]*\)\)")  # of a lookup join
_STEPS: Final = 20_000
_IDLE_MAX: Final = 32
_TABLES_MAX: Final = 2_000
Declare = Callable[["Engine", str], None]
"""A function that creates the further virtual tables that a statement names, and lists them in `Engine.other_tables`."""


class Engine:
    """A SQLite connection with a virtual table for each table that its statements have named.

    running  the rows of the running statements; a stored function's statement follows its caller's
    """

    def __init__(self, configure: Configure, is_sharded: Callable[[], bool], declare: Declare) -> None:
        self._declare = declare
        self.other_tables: set[str] = set()
        self._is_sharded = is_sharded
        self.connection = connection = connect_to_scratch()
        connection.config(apsw.SQLITE_DBCONFIG_DQS_DML, 0)
        connection.config(apsw.SQLITE_DBCONFIG_DQS_DDL, 0)
        connection.execute("PRAGMA recursive_triggers = ON")
        self.guard = guard = Guard(connection)
        connection.create_scalar_function("fauna_tick", guard.tick, 0)
        connection.create_scalar_function("fauna_long", guard.meet_long_row, 0)
        for name in ("fauna_hold", "fauna_leave"):  # MariaDB has locked the row already
            connection.create_scalar_function(name, lambda *row: 0, 2)
        register_free_rows(connection)
        configure(connection)
        connection.create_scalar_function("fauna_replaying", partial(getattr, guard, "replaying"), 0)
        guard.install(connection, _STEPS)
        self.running: list[RowAccess] = []
        self._layouts: dict[int, Layout] = {}
        self._replaced = 0
        self._has_only_lists = False

    @property
    def in_transaction(self) -> bool:
        return self.connection.in_transaction

    def control(self, sql: str, params: Params = ()) -> None:
        """Run a short statement of the node's own, such as SAVEPOINT."""
        with self._uninterrupted():
            self.connection.execute(sql, params)

    @contextmanager
    def _uninterrupted(self) -> Iterator[None]:
        """Suspend KILL QUERY and time limits, which a stored function's caller has armed.

        SQLite can report an interruption after the statement has taken effect, and one of a write ends the transaction."""
        watch, self.guard.watch = self.guard.watch, None
        try:
            yield
        finally:
            self.guard.watch = watch

    def ready(self, sql: str, params: Params, find: Callable[[int], Table | None]) -> str:
        """Declare the tables that `sql` names, and return the text to execute."""
        # apsw fails on an empty list, which only a query can produce.
        has_keys = "json_each(" in sql and "[]" not in params
        self._has_only_lists = _IN_QUERY.search(_IN_KEYS.sub("", sql) if has_keys else sql) is None
        with self._uninterrupted():
            self._declare(self, sql)
        for number in TABLE_NAME.findall(sql):
            table = find(int(number))
            if table is not None:
                self.layout(table)
        # A cached statement would keep using the virtual table and the kind of lists that it was prepared with.
        return f"/* {self._replaced} {has_keys} */ {sql}" if self._replaced or has_keys else sql

    def layout(self, table: Table) -> Layout:
        layout = self._layouts.get(table.id)
        if layout is None or layout.table is not table or table.row_key and layout.stores_rowid != self._is_sharded():
            if table.mariadb_only:
                raise unsupported(
                    f"this statement on the table {table.name}, whose definition only MariaDB understands "
                    "(it uses a feature that FaunaDB lacks)"
                )
            self._replaced += layout is not None
            layout = self._layouts[table.id] = Layout(table, sharded=self._is_sharded())
            module: Any = RemoteTable(layout, lambda: self.running[-1], lambda: self._has_only_lists)
            self.connection.create_module(
                table.physical, module, use_bestindex_object=True, use_no_change=True, eponymous_only=True
            )
        return layout

    @property
    def is_worn(self) -> bool:
        """Tell whether the connection has accumulated too many virtual tables, most of which may have been dropped."""
        return len(self._layouts) + len(self.other_tables) + self._replaced > _TABLES_MAX

    def close(self) -> None:
        self.connection.close(True)


class Engines:
    """The idle connections of a query node. Any thread may use the pool."""

    def __init__(self, configure: Configure, is_sharded: Callable[[], bool], declare: Declare = lambda *_: None) -> None:
        self._declare = declare
        self._is_sharded = is_sharded
        self._configure = configure
        self._idle: list[Engine] = []

    def take(self) -> Engine:
        try:
            return self._idle.pop()
        except IndexError:
            return Engine(self._configure, self._is_sharded, self._declare)

    def give(self, engine: Engine) -> None:
        if len(self._idle) < _IDLE_MAX and not engine.is_worn:
            self._idle.append(engine)
        else:
            engine.close()
