"""The followed server: its position, its tables, its snapshots and its binlog."""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Generator
from contextlib import closing, suppress
from dataclasses import replace
from typing import Final, NamedTuple

from fauna.binlog import stream
from fauna.binlog.events import Event
from fauna.binlog.gtid import Position
from fauna.catalog.literals import quote_name, quote_plain
from fauna.exporting.snapshot import Snapshot
from fauna.ledger.errors import CannotFollow
from fauna.ledger.state import Name, State, listed
from fauna.link.address import Address
from fauna.link.exceptions import Error
from fauna.link.server_link import ServerLink
from fauna.link.sql_text import replaced

_QUERY_TIMEOUT_S: Final = 600
_SILENCE_MAX_S: Final = 60  # a server sends no heartbeats while it searches a binlog file for the position
_LOCK_WAIT_S: Final = 2  # the source's writers wait behind a requested lock
_PATIENT: Final = "SET net_write_timeout = 86400, wait_timeout = 86400"
# The source ends a silent connection after these times, so that a stalled ledger does not go on blocking its writers.
_LOCK_SILENCE_MAX_S, _KEPT_LOCK_SILENCE_MAX_S = 10, 600
_TRANSIENT: Final = frozenset({1040, 1053, 1158, 1159, 1160, 1161, 1203, 1205, 1213, 1317, 1927, 2002, 2003, 2006, 2013, 4031})
_DENIED: Final = (1044, 1045, 1227)
_LOCK_FREE_ATTEMPTS: Final = 50
_MARIADB_COMMENT: Final = re.compile(r"/\*M!.*?\*/", re.DOTALL)
_TABLES: Final = (
    "SELECT t.table_schema, t.table_name, t.table_type, t.engine, e.transactions FROM information_schema.tables t "
    "LEFT JOIN information_schema.engines e ON e.engine = t.engine"
)


def is_transient(problem: BaseException) -> bool:
    """Return whether a new connection may succeed where this one failed."""
    return getattr(problem, "errno", 0) in _TRANSIENT


class Listing(NamedTuple):
    """A table, view or sequence of the source. `kind` is information_schema's TABLE_TYPE."""

    kind: str
    engine: str
    has_transactions: bool

    @property
    def needs_lock(self) -> bool:
        """Whether a snapshot does not cover its rows."""
        return self.kind == "BASE TABLE" and not self.has_transactions


def _listing(row: list[str]) -> Listing:
    return Listing(row[2], row[3], row[4] == "YES")


def _naming(name: Name) -> str:
    return f"table_schema = {quote_plain(name[0])} AND table_name = {quote_plain(name[1])}"


class Definitions(Snapshot):
    """The definitions of one database, read in the source's current transaction instead of a new one."""

    def __init__(self, link: ServerLink, database: str, is_mariadb: bool) -> None:
        self.link, self.database, self.is_mariadb, self.is_faunadb = link, database, is_mariadb, False
        link.run(f"USE {quote_name(database)}")


class Source:
    """A connection for queries, and further ones for the binlog.

    locks_taken  counts the snapshots for which the source's writers had to wait
    """

    def __init__(self, address: Address) -> None:
        self._address = replace(address, database=None, read_timeout=address.read_timeout or _QUERY_TIMEOUT_S)
        self.link = ServerLink(self._address)
        self._links = [self.link]
        self.is_locked = self._has_snapshot = False
        self.locks_taken = self._clock_offset_us = 0
        try:
            self.version = self.value("SELECT VERSION()")
            major, minor, patch = map(int, re.findall(r"\d+", self.version)[:3])
            self.version_number = major * 10_000 + minor * 100 + patch
            self.is_mariadb = "MariaDB" in self.version
            self.link.run(
                f"{_PATIENT}, sql_mode = '', time_zone = '+00:00', autocommit = 1, sql_quote_show_create = 1, "
                "completion_type = 0, "
                f"sql_select_limit = {(1 << 64) - 1}, sql_big_selects = 1, lock_wait_timeout = {_LOCK_WAIT_S}, "
                f"{'max_statement_time' if self.is_mariadb else 'max_execution_time'} = 0"
            )
            self.link.run("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
            if not self.is_mariadb:
                self.link.run("SET information_schema_stats_expiry = 0")
            if not self.is_mariadb and self.version_number >= 80030:
                self.link.run("SET show_gipk_in_create_table_and_information_schema = ON")
            self.logs_replicated = "ON" in self.pairs("SHOW GLOBAL VARIABLES LIKE 'log\\_%\\_updates'").values()
            self._has_binlog_files = not any(self.pairs("SHOW GLOBAL VARIABLES LIKE 'binlog_storage_engine'").values())
            self.timed_position()
            self.default_collations = {row[0]: row[2] for row in self.rows("SHOW CHARACTER SET")}
        except BaseException:
            self.close()
            raise

    def rows(self, sql: str) -> list[list[str]]:
        """Return a result as texts, with '' for NULL."""
        return [[(value or b"").decode(errors="replace") for value in row] for row in self.link.raw_rows(sql)]

    def value(self, sql: str) -> str:
        return self.rows(sql)[0][0]

    def pairs(self, sql: str) -> dict[str, str]:
        return {row[0]: row[1] for row in self.rows(sql)}

    def position(self) -> Position:
        return self.timed_position()[1]

    def timed_position(self) -> tuple[int, Position]:
        """Return a time on the source's clock, and a position that has every commit up to then."""
        variable, sent_us = "gtid_binlog_pos" if self.is_mariadb else "gtid_executed", time.time_ns() // 1000
        ((now, text),) = self.rows(f"SELECT FLOOR(UNIX_TIMESTAMP(NOW(6)) * 1000000), @@global.{variable}")
        self._clock_offset_us = min(max(self._clock_offset_us, int(now) - time.time_ns() // 1000), int(now) - sent_us)
        return int(now), Position.parse(text)

    def now_us(self) -> int:
        return time.time_ns() // 1000 + self._clock_offset_us

    def has_purged_after(self, position: Position) -> bool:
        """Return whether MySQL has transactions that are in no binlog, as after loading a dump that sets gtid_purged."""
        return not self.is_mariadb and bool(position.lacks(Position.parse(self.value("SELECT @@global.gtid_purged"))))

    def is_replicating(self) -> bool:
        """Return whether the source itself applies another server's changes."""
        answer = self.link.run("SHOW ALL SLAVES STATUS" if self.is_mariadb else "SHOW REPLICA STATUS")
        places = [i for i, each in enumerate(answer.shape.columns if answer.shape else ()) if each.name.endswith("_SQL_Running")]
        return any(row[place] == "Yes" for row in answer.rows for place in places)

    def databases(self, state: State) -> dict[str, str]:
        """Return the collations of the followed databases."""
        found = self.pairs("SELECT schema_name, default_collation_name FROM information_schema.schemata")
        return {name: collation for name, collation in found.items() if state.follows((name, ""))}

    def tables(self, state: State) -> dict[Name, Listing]:
        """Return the followed tables, views and sequences."""
        found = {(row[0], row[1]): _listing(row) for row in self.rows(_TABLES)}
        return {name: found[name] for name in sorted(found) if state.follows(name)}

    def listing(self, name: Name) -> Listing | None:
        found = self.rows(f"{_TABLES} WHERE {_naming(name)}")
        return _listing(found[0]) if found else None

    def next_id(self, name: Name) -> int:
        """Return a table's current AUTO_INCREMENT value, or 0."""
        found = self.rows(f"SELECT auto_increment FROM information_schema.tables WHERE {_naming(name)}")
        return int(found and found[0][0] or 0)

    def as_executed(self, text: str) -> str:
        """Remove the comments that FaunaDB would execute and the source does not."""
        return text if self.is_mariadb else replaced(text, _MARIADB_COMMENT, lambda _: " ")

    def definitions(self, database: str) -> Definitions:
        return Definitions(self.link, database, self.is_mariadb)

    # ── snapshots ──

    def begin_snapshot(
        self, tables: dict[Name, Listing], locked: Collection[Name] = (), *, may_skip_lock: bool = True
    ) -> Position:
        """Start a snapshot of these tables and return its position.

        If one of the `locked` tables has no transactions, the source's writers wait until `unlock`."""
        kept = [name for name in locked if name in tables and tables[name].needs_lock]
        if not kept and (position := self._begin_without_lock(may_skip_lock)) is not None:
            return position
        self.locks_taken += 1
        silence_s = _KEPT_LOCK_SILENCE_MAX_S if kept else _LOCK_SILENCE_MAX_S
        self.link.run(f"SET net_write_timeout = {silence_s}, wait_timeout = {silence_s}")
        try:
            self.link.run("FLUSH TABLES WITH READ LOCK")
        except Error as problem:
            if problem.errno not in _DENIED:
                raise
            self.link.run(_PATIENT)
            if kept:
                raise CannotFollow(f"without FLUSH TABLES WITH READ LOCK, {listed(kept)} must be InnoDB or ignored") from None
            return self._begin_with_table_locks([name for name in tables if tables[name].kind == "BASE TABLE"])
        self.is_locked = True
        self._start_transaction()
        position = self.position()
        if not kept:
            self.unlock()
        return position

    def _begin_without_lock(self, may_try: bool) -> Position | None:
        """MariaDB's binlog files tell a snapshot's position, but may count an XA COMMIT that the snapshot does not show.

        On MySQL, the position is certain if no commit was under way: a GTID is owned from before its commit until after it."""
        for _ in range(self._has_binlog_files if self.is_mariadb else _LOCK_FREE_ATTEMPTS * may_try):
            before = self.position()
            self._start_transaction()
            if self.is_mariadb:
                status = self.pairs("SHOW STATUS LIKE 'Binlog_snapshot_%'")
                place = f"{quote_plain(status['Binlog_snapshot_file'])}, {int(status['Binlog_snapshot_position'])}"
                ((text,),) = self.link.raw_rows(f"SELECT BINLOG_GTID_POS({place})")
                if text is not None and self.pairs("SHOW GLOBAL STATUS LIKE 'Com_xa_commit'")["Com_xa_commit"] == "0":
                    return Position.parse(text.decode())
            elif not self.value("SELECT @@global.gtid_owned") and self.position() == before:
                return before
            self.end_snapshot()
        return None

    def _begin_with_table_locks(self, names: list[Name]) -> Position:
        """Hosted servers refuse the global lock. LOCK TABLES needs another connection, because a transaction would end it."""
        with closing(ServerLink(self._address)) as locker:
            locker.run(f"SET lock_wait_timeout = {_LOCK_WAIT_S}, wait_timeout = {_LOCK_SILENCE_MAX_S}")
            if names:
                locker.run("LOCK TABLES " + ", ".join([f"{quote_name(*name)} READ" for name in names]))
            self._start_transaction()
            position = self.position()
            locker.run("UNLOCK TABLES")  # it fails if the source has released the locks meanwhile
        return position

    def _start_transaction(self) -> None:
        self.link.run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        self.link.run("SAVEPOINT no_tables")
        self._has_snapshot = True

    def release_tables(self) -> None:
        """Let others alter the tables that the snapshot has read, if there is one."""
        if self._has_snapshot:
            self.link.run("ROLLBACK TO SAVEPOINT no_tables")

    def unlock(self) -> None:
        if self.is_locked:
            self.link.run("UNLOCK TABLES")
            self.link.run(_PATIENT)
            self.is_locked = False

    def end_snapshot(self) -> None:
        self.unlock()
        self.link.run("ROLLBACK")
        self._has_snapshot = False

    # ── the binlog ──

    def events(self, position: Position) -> Generator[Event]:
        link = ServerLink(replace(self._address, read_timeout=_SILENCE_MAX_S))
        self._links.append(link)
        try:
            link.run(_PATIENT)
            yield from stream.events(link, position, self.is_mariadb)
        finally:
            self._links.remove(link)
            link.close()

    def abandon(self) -> None:
        """Break all connections from another thread."""
        for link in list(self._links):
            link.abandon()

    def close(self) -> None:
        for link in list(self._links):
            with suppress(Error, OSError):
                link.close()
