"""The stored catalog of a cluster: tables in the replica group, changed by compare-and-set.

catalog          one row per definition, in the records of `catalog.sqlite.store`, with the version that last changed it.
                 A deleted definition stays for a while as a row without text, so that other nodes can load only changes.
catalog_version  one row: see `Header`
catalog_intent   the DDL statement that MariaDB is running, if any
reservations     the tables that CREATE TABLE … SELECT is filling; see `reservations`
event_runs       the latest run of each event
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from fauna.catalog.mariadb import SHARED
from fauna.catalog.sqlite.store import Entry
from fauna.errors import SqlError, StartError
from fauna.parser.deparse import quote_string
from fauna.router.metadata.connection import ControlConnection

FORMAT: Final = 1
ENTRIES: Final = f"{SHARED}.catalog"
VERSION: Final = f"{SHARED}.catalog_version"
INTENT: Final = f"{SHARED}.catalog_intent"
RESERVATIONS: Final = f"{SHARED}.reservations"
FIRST_ID: Final = 1 << 24
"""The first id of a cluster's tables.  Lower ones are for a query node's temporary tables."""
DELETIONS_KEPT: Final = 1000  # versions; a node that is further behind loads everything
_TEXT: Final = "CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin"
_TABLES: Final = {
    "catalog": "(kind VARCHAR(16), db VARCHAR(64), name VARCHAR(192), version BIGINT NOT NULL, definition LONGTEXT, "
    "PRIMARY KEY (kind, db, name), KEY (version))",
    "catalog_intent": "(id BIGINT PRIMARY KEY, changing LONGTEXT NOT NULL, work LONGTEXT NOT NULL)",
    "reservations": "(owner BIGINT PRIMARY KEY, table_id BIGINT NOT NULL, revoked BOOL NOT NULL)",
    "event_runs": "(db VARCHAR(64), name VARCHAR(192), altered DATETIME NOT NULL, due DATETIME NOT NULL, token BIGINT NOT NULL, "
    "PRIMARY KEY (db, name))",
    "catalog_version": "(id INT PRIMARY KEY, version BIGINT NOT NULL, format INT NOT NULL, changed BIGINT NOT NULL, "
    "pruned BIGINT NOT NULL, next_id BIGINT NOT NULL, old_log BIGINT)",
}
_CONFLICT: Final = 1020
_INSERT_CHARACTERS_MAX: Final = 1 << 20


class Conflict(Exception):
    """A failed compare-and-set: another query node has changed the catalog, or has settled the intent."""


class Reservation(NamedTuple):
    """A reserved table, and the random id of the statement that fills it."""

    owner: int
    table_id: int


class Header(NamedTuple):
    """The state of the stored catalog.

    version   rises with each change of definitions, accounts, reservations or the intent
    format    0 until the definitions that MariaDB has are imported
    changed   the version of the last change of definitions
    pruned    deletions up to this version are forgotten
    next_id   the id of the next table or sequence
    is_migrating  the definitions are imported, but MariaDB still has its own programs; stored as `old_log`, not NULL
    intent    the id of the unfinished DDL statement, or 0
    changing  the names of the relations that it changes, as JSON
    """

    version: int = -1
    format: int = 0
    changed: int = 0
    pruned: int = 0
    next_id: int = FIRST_ID
    is_migrating: bool = False
    intent: int = 0
    changing: str = "[]"
    reservations: tuple[Reservation, ...] = ()


class CatalogStore:
    """The reader and writer of those tables.  Methods that are not coroutines block, so they run in threads."""

    def __init__(self, control: ControlConnection) -> None:
        self._control = control

    async def create(self) -> None:
        ask = self._control.ask
        present_names = {name for [name] in await ask(f"SHOW TABLES IN {SHARED}")}
        for name in [name for name in _TABLES if name not in present_names]:
            await ask(f"CREATE TABLE IF NOT EXISTS {SHARED}.{name} {_TABLES[name]} {_TEXT}")
        if not await ask(f"SELECT 1 FROM {VERSION}"):
            await ask(f"INSERT IGNORE INTO {VERSION} VALUES (1, 0, 0, 0, 0, {FIRST_ID}, NULL)")

    async def is_imported(self) -> bool:
        return (await self._control.ask(f"SELECT format FROM {VERSION} WHERE id = 1"))[0][0] != "0"

    async def read(self, since: int) -> tuple[Header, list[Entry]]:
        """Return the header and the entries that changed after a version, from one snapshot.

        If `since` is below `Header.pruned`, all entries are returned."""
        rows = await self._control.ask(
            "SELECT v.version, v.format, v.changed, v.pruned, v.next_id, v.old_log, i.id, i.changing, "
            f"(SELECT GROUP_CONCAT(owner, ' ', table_id) FROM {RESERVATIONS}), "
            f"c.kind, c.db, c.name, c.definition FROM {VERSION} v LEFT JOIN {INTENT} i ON TRUE "
            f"LEFT JOIN {ENTRIES} c ON v.format > 0 AND c.version > IF({since} < v.pruned, -1, {since}) WHERE v.id = 1"
        )
        version, format_, changed, pruned, next_id = [int(each or 0) for each in rows[0][:5]]
        if format_ > FORMAT:
            raise StartError("the cluster's catalog was written by a newer version", "upgrade this query node")
        old_log, intent, changing, reserved = rows[0][5:9]
        reservations = [Reservation(*map(int, each.split())) for each in reserved.split(",")] if reserved else []
        header = Header(
            version, format_, changed, pruned, next_id, old_log is not None, int(intent or 0),
            changing or "[]", tuple(reservations),
        )  # fmt: skip
        return header, [(kind, db or "", name or "", text) for *_, kind, db, name, text in rows if kind is not None]

    def intent(self) -> tuple[int, str] | None:
        """Return the id and the work of the unfinished DDL statement."""
        rows = self._control.ask_from_thread(f"SELECT id, work FROM {INTENT}")
        return (int(rows[0][0] or 0), rows[0][1] or "") if rows else None

    def begin(self, seen: Header, id_: int, changing: str, work: str) -> None:
        """Store an intent, unless the definitions have changed or there is one."""
        self._swap(_unchanged(seen), [f"INSERT INTO {INTENT} VALUES ({id_}, {_text(changing)}, {_text(work)})"])

    def amend(self, id_: int, work: str) -> None:
        self._swap(_intended(id_), [f"UPDATE {INTENT} SET work = {_text(work)}"])

    def announce(self, id_: int, changing: str) -> None:
        self._swap(_intended(id_), [f"UPDATE {INTENT} SET changing = {_text(changing)}"])

    def abandon(self, id_: int) -> None:
        self._swap(_intended(id_), [f"DELETE FROM {INTENT}"])

    def complete(self, id_: int, entries: Iterable[Entry], next_id: int, reservation: Reservation | None) -> None:
        """Replace the intent by its changes."""
        reserving = [f"INSERT INTO {RESERVATIONS} VALUES ({reservation.owner}, {reservation.table_id}, 0)"] if reservation else []
        self._swap(_intended(id_), [f"DELETE FROM {INTENT}", *reserving, *_changes(entries, next_id)])

    def release(self, owner: int) -> None:
        """End a reservation, unless it has been revoked."""
        own = f"FROM {RESERVATIONS} WHERE owner = {owner} AND NOT revoked"
        self._swap(f"EXISTS (SELECT 1 {own})", [f"DELETE {own}"])

    def revoke(self, owner: int) -> None:
        """Take a reservation from its statement, unless that has released it.  The table stays reserved."""
        own = f"WHERE owner = {owner}"
        self._swap(f"EXISTS (SELECT 1 FROM {RESERVATIONS} {own})", [f"UPDATE {RESERVATIONS} SET revoked = 1 {own}"])

    def delete_revoked(self, owner: int) -> None:
        self._swap("TRUE", [f"DELETE FROM {RESERVATIONS} WHERE owner = {owner}"])

    def commit(self, seen: Header, entries: Iterable[Entry], next_id: int) -> None:
        """Store changes that MariaDB need not know of."""
        self._swap(_unchanged(seen), _changes(entries, next_id))

    def commit_import(self, seen: Header, entries: Sequence[Entry], next_id: int, *, is_migrating: bool) -> None:
        """Store imported definitions.  Those of the first import may exceed a packet; they are not read until it is complete."""
        if not seen.format:
            unread = "format = 0"
            self._swap(unread, [f"DELETE FROM {ENTRIES}"])
            for statement in _inserts(entries):
                self._swap(unread, [statement])
        state = f"UPDATE {VERSION} SET format = {FORMAT}, old_log = {0 if is_migrating else 'NULL'}"
        changes = (
            _changes(entries, next_id) if seen.format else [f"UPDATE {ENTRIES} SET version = following", *_changes((), next_id)]
        )
        self._swap(_unchanged(seen), [*changes, state])

    def _swap(self, condition: str, statements: Sequence[str]) -> None:
        """Run the statements in one transaction that raises the version to `following`; raise Conflict unless `condition`."""
        try:
            self._control.ask_from_thread(
                "BEGIN NOT ATOMIC DECLARE following BIGINT; DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END; "
                "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; START TRANSACTION; "
                f"SELECT version + 1 INTO following FROM {VERSION} WHERE id = 1 FOR UPDATE; "
                f"IF NOT EXISTS (SELECT 1 FROM {VERSION} WHERE {condition}) THEN "
                f"SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = {_CONFLICT}; END IF; "
                f"UPDATE {VERSION} SET version = following; {'; '.join(statements)}; COMMIT; END"
            )
        except SqlError as problem:
            if problem.errno == _CONFLICT:
                raise Conflict from None
            raise


def _unchanged(seen: Header) -> str:
    return f"changed = {seen.changed} AND NOT EXISTS (SELECT 1 FROM {INTENT})"


def _intended(id_: int) -> str:
    return f"EXISTS (SELECT 1 FROM {INTENT} WHERE id = {id_})"


def _changes(entries: Iterable[Entry], next_id: int) -> list[str]:
    old = f"following - {DELETIONS_KEPT}"
    return [
        *_inserts(entries),
        f"DELETE FROM {ENTRIES} WHERE version > (SELECT pruned FROM {VERSION}) AND version <= {old} AND definition IS NULL",
        f"UPDATE {VERSION} SET changed = following, next_id = GREATEST(next_id, {next_id}), pruned = GREATEST(pruned, {old})",
    ]


def _inserts(entries: Iterable[Entry]) -> Iterator[str]:
    rows: list[str] = []
    size = 0
    for entry in entries:
        *key, definition = entry
        rows.append(f"({', '.join([_text(part) for part in key])}, following, {_text(definition)})")
        size += len(rows[-1])
        if size > _INSERT_CHARACTERS_MAX:
            yield f"REPLACE INTO {ENTRIES} VALUES {', '.join(rows)}"
            rows, size = [], 0
    if rows:
        yield f"REPLACE INTO {ENTRIES} VALUES {', '.join(rows)}"


def _text(value: str | None) -> str:
    """Return a literal.  A byte that is not UTF-8 becomes the JSON escape of its surrogate."""
    return "NULL" if value is None else quote_string(value.encode("utf-8", "backslashreplace").decode())
