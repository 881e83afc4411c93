"""The schema log: an ordered record of DDL changes in the replica group, which every query node follows."""

from __future__ import annotations

import json
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

from fauna.errors import SqlError, error
from fauna.parser.deparse import quote_string
from fauna.router.backend.connection import BackendClosed
from fauna.router.backend.text_rows import Row
from fauna.router.metadata.schema_tracker import SHARED, Named, SchemaTracker
from fauna.router.rewrite.hashed_columns import hashed_tables
from fauna.session.instance.instance import Instance

KEPT: Final = 1000  # a node that is further behind reads everything
LOG: Final = f"{SHARED}.definitions"
_DEFINERS: Final = f"{SHARED}.definers"
_OPTIONS: Final = f"{SHARED}.table_options"
POLICY_CHANGES: Final = f"{SHARED}.policy_changes"
"""The table whose only row has the log position that a query node must have read to apply all row policies."""
_MADE: Final = (
    f"CREATE TABLE IF NOT EXISTS {POLICY_CHANGES} (id INT PRIMARY KEY, number BIGINT NOT NULL)",
    f"CREATE TABLE IF NOT EXISTS {LOG} (number BIGINT PRIMARY KEY, names LONGTEXT NOT NULL) CHARACTER SET utf8mb4",
    f"CREATE TABLE IF NOT EXISTS {_DEFINERS} (db VARCHAR(64), name VARCHAR(64), kind VARCHAR(64), definer VARCHAR(500) NOT NULL, "
    "PRIMARY KEY (db, name, kind)) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
    f"CREATE TABLE IF NOT EXISTS {_OPTIONS} (db VARCHAR(64), name VARCHAR(64), options LONGTEXT NOT NULL, "
    "PRIMARY KEY (db, name)) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
)
_TRIES_MAX: Final = 20
_DDL_COUNT: Final = (
    "SELECT CONCAT(@@server_id, ' ', SUM(VARIABLE_VALUE)) FROM information_schema.GLOBAL_STATUS "
    "WHERE VARIABLE_NAME RLIKE '^COM_(CREATE|ALTER|DROP|RENAME)_(DB|TABLE|VIEW|INDEX|SEQUENCE)$'"
)


class SchemaLog:
    """A reader and writer of the schema log.  Its methods block, so they run in threads.

    number  the position of the last change known here
    """

    def __init__(self, instance: Instance, ask: Callable[[str], Sequence[Row]]) -> None:
        self.number = 0
        self._ask = ask
        self._reading = threading.Lock()
        self._instance = instance
        self._seen: object = None
        self._hashed: frozenset[tuple[str, str]] = frozenset()
        self._has_functions = False
        self._ddl_count: str | None = None  # the primary's, when all definitions were last compared
        self._catalog = SchemaTracker(instance, ask, self._definer, self._options)

    def hashed_tables(self) -> frozenset[tuple[str, str]]:
        """Return the tables with HASHED columns."""
        if self._instance.storage.catalog is not self._seen:
            self._survey()
        return self._hashed

    def needs_checks(self) -> bool:
        """Return whether unrestricted accounts need checks too, because there are HASHED columns or stored functions."""
        return bool(self.hashed_tables()) or self._has_functions

    def _survey(self) -> None:
        catalog = self._instance.storage.catalog
        self._hashed = hashed_tables(catalog)
        self._has_functions = any(database.functions for database in catalog.databases.values())
        self._seen = catalog

    def start(self) -> None:
        ours = "('definitions', 'definers', 'table_options', 'policy_changes')"
        if len(self._ask(f"SHOW TABLES IN {SHARED} WHERE Tables_in_{SHARED} IN {ours}")) < len(_MADE):
            for statement in _MADE:
                self._ask(statement)
        self.number = self._last()
        self._catalog.read_all()

    def _last(self) -> int:
        return int(self._ask(f"SELECT COALESCE(MAX(number), 0) FROM {LOG}")[0][0] or 0)

    def look(self) -> None:
        """Read the changes of other nodes."""
        with self._reading:
            rows = self._ask(f"SELECT number, names FROM {LOG} WHERE number > {self.number} ORDER BY number")
            if not rows:
                return
            numbers = [int(number or 0) for number, _ in rows]
            if numbers[0] == self.number + 1:
                self._catalog.read(dict.fromkeys(Named(*each) for _, names in rows for each in json.loads(names or "[]")))
            else:
                self._catalog.read_all()
            self.number = numbers[-1]

    def changed(self, names: Iterable[Named], definer: str = "") -> None:
        """Log that a statement has changed these objects.  `definer` is the DEFINER clause of a created view or procedure."""
        listed = quote_string(json.dumps([list(each) for each in names]))
        for each in names if definer else ():
            self._keep_definer(each, definer)
        self._log(f"INSERT INTO {LOG} SELECT COALESCE(MAX(number), 0) + 1, {listed} FROM {LOG}")
        self.look()

    def is_materialised(self, view: Named) -> bool:
        return self._catalog.is_materialised(view)

    def may_have_changed(self, names: Iterable[Named], definers: Mapping[Named, str], *, unknown: bool) -> None:
        """Publish those of these definitions that a procedure has changed.

        definers: the DEFINER clause of each view that it may have created.  unknown: it may have changed any other, too."""
        with self._reading:
            changed = self._catalog.outdated(dict.fromkeys(names))
            if unknown and (count := self._ask(_DDL_COUNT)[0][0]) != self._ddl_count:
                changed |= self._changed_by_dynamic_sql()
                self._ddl_count = count
        for view, definer in definers.items():
            if changed.get(view, "").startswith("CREATE ALGORITHM="):
                security = "INVOKER" if " SQL SECURITY INVOKER VIEW " in changed[view].partition(" AS ")[0] else "DEFINER"
                self._keep_definer(view, f"{definer} SQL SECURITY {security}")
        if changed:
            self.changed(list(changed))
            self.forget_options([each for each, text in changed.items() if not text])

    def _changed_by_dynamic_sql(self) -> dict[Named, str]:
        """Return the relations that dynamic SQL has changed.

        If a table with policies is gone, any new table may be that one renamed, so no new table is published.
        """
        changed = self._catalog.outdated(self._catalog.all_relations())
        if any(not text and self._catalog.options_of(each) for each, text in changed.items()):
            catalog = self._instance.storage.catalog
            return {each: text for each, text in changed.items() if text and catalog.relation(*each[:2]) is not None}
        return changed

    def _keep_definer(self, each: Named, definer: str) -> None:
        self._ask(f"REPLACE INTO {_DEFINERS} VALUES ({', '.join(map(quote_string, (*each, definer)))})")

    def change_options(self, table: Named, change: Callable[[], str | None]) -> None:
        """Change a table's local-only options (its row policies) by compare-and-set.

        `change` alters the local table and returns its new options; it runs again if another query node was faster.
        """
        with self._reading:
            for _ in range(_TRIES_MAX):
                self._catalog.read([table])
                before, options = self._catalog.options_of(table), change()
                stored = False
                try:
                    stored = options is None or self._swap_options(table, before or "", options)
                finally:
                    if not stored:
                        self._catalog.reload(table)
                if stored:
                    break
            else:
                raise error("LOCK_WAIT_TIMEOUT")
        self.changed([table])
        self._ask(
            f"INSERT INTO {POLICY_CHANGES} VALUES (1, {self.number}) "
            "ON DUPLICATE KEY UPDATE number = GREATEST(number, VALUES(number))"
        )

    def _swap_options(self, table: Named, before: str, options: str) -> bool:
        values = ", ".join(map(quote_string, (table.database, table.name, options)))
        [[stored]] = self._ask(
            f"INSERT INTO {_OPTIONS} VALUES ({values}) ON DUPLICATE KEY UPDATE "
            f"options = IF(options = {quote_string(before)}, VALUES(options), options) RETURNING options"
        )
        return stored == options

    def renamed(self, before: Named, after: Named) -> None:
        """Move the definer of a view with it: it must not get the definer of an earlier view of the new name."""
        database, name = quote_string(after.database), quote_string(after.name)
        self._ask(f"DELETE FROM {_DEFINERS} WHERE db = {database} AND name = {name} AND kind = ''")
        self._ask(
            f"UPDATE {_DEFINERS} SET db = {database}, name = {name} "
            f"WHERE db = {quote_string(before.database)} AND name = {quote_string(before.name)} AND kind = ''"
        )

    def forget_options(self, dropped: Iterable[Named]) -> None:
        for each in dropped:
            of_table = f" AND name = {quote_string(each.name)}" if each.name else ""
            self._ask(
                f"DELETE FROM {_OPTIONS} WHERE db = {quote_string(each.database)}{of_table} AND NOT EXISTS (SELECT 1 "
                "FROM information_schema.TABLES WHERE TABLE_SCHEMA = db AND TABLE_NAME = name)"
            )

    def _options(self) -> dict[tuple[str, str], str]:
        return {(db or "", name or ""): options or "" for db, name, options in self._ask(f"SELECT * FROM {_OPTIONS}")}

    def _log(self, statement: str) -> None:
        """Run a logging statement, retrying after a conflict with other nodes; a duplicate entry is harmless."""
        for left in reversed(range(_TRIES_MAX)):
            try:
                self._ask(statement)
            except (SqlError, BackendClosed):
                if not left:
                    raise
            else:
                break
        self._ask(f"DELETE FROM {LOG} WHERE number < {self.number - KEPT}")

    def _definer(self, each: Named) -> str | None:
        database, name, kind = map(quote_string, each)
        rows = self._ask(f"SELECT definer FROM {_DEFINERS} WHERE db = {database} AND name = {name} AND kind = {kind}")
        return rows[0][0] if rows else None

    def close(self) -> None:
        self._catalog.close()
