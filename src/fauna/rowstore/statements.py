"""The execution of a plan's SQLite statements in a transaction on MariaDB."""

from __future__ import annotations

import math
import re
import time
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from functools import lru_cache
from typing import Any, Final, Protocol

import apsw

from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb_reach import escaped_by_triggers
from fauna.catalog.schema import Catalog, Column, Table, is_reserved
from fauna.ddl.mariadb.system_zone import checked_system_zone
from fauna.errors import SqlError, error, unsupported
from fauna.execute.row_buffer import buffered
from fauna.execute.run import UniqueProbes
from fauna.plan.context import current
from fauna.plan.parameters import ShardStatement
from fauna.plan.steps import ReadStep
from fauna.rowstore.engines import Engine
from fauna.rowstore.expressions import NotPushable
from fauna.rowstore.fetching import FIRST_PAGE_ROWS, PAGE_ROWS_MAX, Fetcher
from fauna.rowstore.layout import Key, Layout
from fauna.rowstore.pushed_queries import pushed_query
from fauna.rowstore.query_snapshot import QuerySnapshot
from fauna.rowstore.row_writes import RowWriter
from fauna.rowstore.scans import ROWID, Argument, Condition, Scan
from fauna.rowstore.server import CannotPeek, Effect, Evicted, RawRow, Reply
from fauna.rowstore.server_warnings import SHOW_WARNINGS, WARNINGS_MAX
from fauna.rowstore.tables import FetchedRow
from fauna.rowstore.transaction import Owner, RemoteTransaction
from fauna.rowstore.values import IRREGULAR_DATE
from fauna.rowstore.violations import OVERFLOW, engine_error
from fauna.shard.engine_errors import CheckViolation, EngineError, NoSuchObject, RaisedByTrigger
from fauna.shard.interrupt import Watch
from fauna.shard.memory_rows import MemoryRows
from fauna.shard.shard import (
    LATEST,
    Isolation,
    Lookup,
    MatchCheck,
    Params,
    Planned,
    Rows,
    Written,
)
from fauna.shard.sqlite.connection import Mode
from fauna.shard.sqlite.errors import translate
from fauna.sqltypes import UINT64_MAX, MustMove, Row, Stored

EXCLUSIVE: Final = " FOR UPDATE"
EXCLUSIVE_IF_FREE: Final = f"{EXCLUSIVE} SKIP LOCKED"
SHARED_LOCK: Final = " LOCK IN SHARE MODE"
LOCKING_CLAUSES: Final = (SHARED_LOCK, EXCLUSIVE, "SKIP LOCKED")  # the endings of a locking read
_PEEKED_MAX: Final = 100_000
FIXED: Final = {"sql_big_selects": 1, "sql_safe_updates": 0, "max_sort_length": 16384}
# MariaDB evaluates a table's expressions, for all sessions, with these settings of the session that opened the table.
FIXED_AT_OPEN: Final = {"div_precision_increment": 4, "default_regex_flags": "''"}
_DATE_MODES: Final = ("ALLOW_INVALID_DATES", "NO_ZERO_DATE", "NO_ZERO_IN_DATE")
_PROBE: Final = "fauna_reservation"
_PINNED_WAIT_S: Final = 1.5
_OFFSET: Final = re.compile(r"[+-][0-9]{1,2}:[0-9]{1,2}")
_COUNTER_EXHAUSTED: Final = 167
_COUNTER_UNREADABLE: Final = 1467
_NOT_LOCKED: Final = 1100


class _DdlIsRunning(Exception):
    """The signal that MariaDB may already have the next definition of the table in `args[0]`."""


class _ShardsAreAdded(Exception):
    """The signal that the cluster is getting its second shard, which this kind of transaction cannot reach."""


class Host(Owner, Protocol):
    """The row store, as statements use it."""

    @property
    def watch(self) -> Watch: ...
    @property
    def settings(self) -> Mapping[str, Any]: ...
    @property
    def catalog(self) -> Catalog: ...
    @property
    def is_frozen(self) -> bool: ...
    @property
    def query_snapshot(self) -> QuerySnapshot | None: ...
    def await_thaw(self) -> None: ...
    def table(self, number: int) -> Table | None: ...
    def zone(self) -> str: ...
    def settle_keys(self) -> None: ...
    def is_changing(self, table: Table) -> bool: ...
    def await_definition(self, table: Table, wait_s: float) -> None: ...
    def continuing(self, transaction: Transaction) -> Transaction: ...
    def engine(self, *, keeps: bool = False) -> AbstractContextManager[Engine]:
        """Provide the session's SQLite connection. keeps: it is going to hold temporary tables."""
        ...


class Transaction(RemoteTransaction):
    """A `shard.Transaction` on one MariaDB server."""

    def __init__(self, host: Host, isolation: Isolation, lock_wait_timeout_s: float, *, alone: bool) -> None:
        super().__init__(host, isolation, lock_wait_timeout_s, alone=alone)
        self.host = host
        self.shard = 0
        self.writing: list[RowWriter] = []  # of the running statements
        self.batches_inserts = False  # computing a row of the running INSERT cannot observe the rows before it
        self.locks_duplicates = False  # see `locking_duplicates`
        self.peeked: set[Stored] = set()  # the rowids that the last scan by `peek` has met
        self._pinned: set[int] = set()  # tables whose metadata lock keeps running DDL from finishing
        self._always_locks_sources = False
        self._has_source_snapshot = False

    @property
    def unique_probes(self) -> UniqueProbes | None:
        """Return None, because a single server enforces every unique key itself."""
        return None

    @property
    def locks_sources(self) -> bool:
        """Tell whether a write takes shared locks on the other tables that it reads."""
        return self._always_locks_sources or not (self.reads_latest or self._has_source_snapshot)

    def skip_source_locks(self, has_sources: bool) -> bool:
        """At READ COMMITTED each fetch has a snapshot of its own, so a single statement runs at REPEATABLE READ instead."""
        if has_sources and self.isolation is Isolation.READ_COMMITTED and self.alone and not self.begun:
            self.isolation, self._has_source_snapshot = Isolation.REPEATABLE_READ, True
        return self._has_source_snapshot or self.isolation is Isolation.READ_UNCOMMITTED

    @contextmanager
    def writing_to(self, targets: Collection[str], *, locks_sources: bool) -> Iterator[None]:
        """Run a write statement on the tables with these physical names. locks_sources: even at READ COMMITTED."""
        outer = self.targets, self._always_locks_sources
        self.targets, self._always_locks_sources = targets, locks_sources
        try:
            yield
        finally:
            self.targets, self._always_locks_sources = outer

    @property
    def locking_duplicates(self) -> Callable[[], AbstractContextManager[None]] | None:
        return None if self.reads_latest else self._locking_duplicates

    @contextmanager
    def _locking_duplicates(self) -> Iterator[None]:
        """Have an insert lock a conflicting row exclusively, as an upsert does, before it raises UniqueViolation."""
        self.locks_duplicates = True
        try:
            yield
        finally:
            self.locks_duplicates = False

    def rollback_to(self, name: str | None) -> None:
        super().rollback_to(name)
        if name is not None:  # MariaDB may have released metadata locks
            self._pinned.clear()

    def also_reading(self, shards: Sequence[int]) -> AbstractContextManager[None]:
        return nullcontext()

    def placed(self, step: ReadStep) -> ReadStep:
        return step

    def end_query(self) -> None:
        pass

    def searching_shards(self) -> AbstractContextManager[None]:
        return nullcontext()

    @property
    def notes_keys(self) -> bool:
        """Tell whether rows are being moved between shards, so that the mover must learn of new keys."""
        return False

    def note_keys(self, layout: Layout, keys: Sequence[Key]) -> None:
        """Record the keys of rows that the mover may not know."""

    def note_values(self, layout: Layout, values: Mapping[int, Stored]) -> None:
        """Note the values that are written to a row of a table with foreign keys."""

    def new_row_key(self, layout: Layout) -> Stored:
        """Return the hidden key of a new row on a cluster with one shard, or None to leave it to MariaDB."""
        return None

    def next_row_id(self, table: Table) -> int:
        """End the transaction. Only a plan for several shards asks for a row id, so shards were added after it began."""
        raise self._ended_for_new_shards()

    def _ended_for_new_shards(self) -> Exception:
        """Roll back, and return the client's error or the signal to plan a single statement again."""
        self.rollback()
        if not self.alone:
            return error("ROLLED_BACK_ON_SHARDS", "shards are being added")
        self.host.await_thaw()
        return NoSuchObject("shards were added")

    def reader(self, shard: int) -> RemoteStatements:
        """An autocommit write locks what it reads: the session expects that no other writer runs during such a statement."""
        return RemoteStatements(self, latest=self.alone and bool(self.targets))

    def writer(self, shard: int) -> RemoteStatements:
        return RemoteStatements(self, latest=True)

    def prefix(self, layout: Layout, statements: Sequence[str] = (), *, strict: bool = False, **overrides: object) -> str:
        """Return the SET STATEMENT that makes a statement independent of the connection's settings."""
        return _prefix(*self.settings_for(layout, statements, strict=strict, **overrides).items())

    def settings_for(
        self, layout: Layout, statements: Sequence[str] = (), *, strict: bool = False, **overrides: object
    ) -> dict[str, object]:
        """Return the variable part of `prefix`.

        The generated columns and checks of the writes in `statements` get the session's date modes, unless those modes could
        alter a date that the query node has already accepted."""
        settings, deadline_s = self.host.settings, self.host.watch.deadline_s
        dates = ",ALLOW_INVALID_DATES"
        if statements and layout.has_expressions and not any(IRREGULAR_DATE in each for each in statements):
            dates = "".join([f",{mode}" for mode in _DATE_MODES if mode in settings["sql_mode"]])
        modes = "NO_AUTO_VALUE_ON_ZERO" + dates + ",STRICT_ALL_TABLES" * strict
        modes += ",ERROR_FOR_DIVISION_BY_ZERO" * ("ERROR_FOR_DIVISION_BY_ZERO" in settings["sql_mode"])
        return {
            "sql_mode": f"'{modes}'",
            "foreign_key_checks": int(settings["foreign_key_checks"]),
            "check_constraint_checks": int(settings["check_constraint_checks"]),
            "lock_wait_timeout": int(settings["lock_wait_timeout"]),
            "innodb_lock_wait_timeout": math.ceil(self.lock_wait_timeout_s),
            # A single statement has read nothing before, so a newer row is no conflict.  OFF is set for the whole connection,
            # because MariaDB 10.11 replaces a session's OFF with the global value after SET STATEMENT.
            **({"innodb_snapshot_isolation": int(not self.alone)} if settings["innodb_snapshot_isolation"] else {}),
            "max_statement_time": f"{max(deadline_s - time.monotonic(), 0.001):.3f}" if deadline_s else 0,
            "time_zone": _zone_value(self.host.zone(), layout.table) if layout.zoned else "'+00:00'",
            **(FIXED_AT_OPEN if layout.has_expressions or layout.has_default_expressions else {}),
            **overrides,
        }

    def fetch(self, layout: Layout, query: str) -> Sequence[RawRow]:
        """Return a page of a scan."""
        return self.run_on(layout, [query], Effect.READS, self.prefix(layout))[0].rows

    def fetch_for_query(self, layout: Layout, query: str) -> Sequence[RawRow]:
        """Return a page as `fetch` does, but through the running query's snapshot, if it needs one."""
        snapshot = self.host.query_snapshot
        if snapshot is None or query.endswith(LOCKING_CLAUSES):
            return self.fetch(layout, query)
        return snapshot.page(self, layout, query)

    def missing_barrier(self, shards: Collection[int]) -> AbstractContextManager[None] | None:
        return None

    def fetch_union(self, layout: Layout, query: str) -> Sequence[RawRow]:
        prefix = self.prefix(layout, (), strict=False, sql_select_limit=UINT64_MAX, **FIXED_AT_OPEN)
        return self.run_on(layout, [query], Effect.READS, prefix)[0].rows

    def fetch_locking_copies(self, layout: Layout, query: str) -> Sequence[RawRow]:
        """Return a page of an exclusive scan of a BROADCAST table, and lock its rows on every shard."""
        return self.fetch(layout, query)

    def lock_free_copies(self, layout: Layout, key: Key) -> bool:
        """Lock the other shards' copies of a BROADCAST row without waiting, and tell whether all were free."""
        return True

    def peek(self, layout: Layout, query: str) -> Sequence[RawRow]:
        """Return a page of a scan with SKIP LOCKED, without keeping its locks."""
        raise CannotPeek

    def send(self, layout: Layout, statements: Sequence[str], *, strict: bool) -> list[Reply]:
        """Write rows, and raise the first error. The replies have warnings if MariaDB computes columns of the table."""
        if layout.zoned and escaped_by_triggers(self.host.catalog, layout.table) is not None:
            raise unsupported(
                f"writing {layout.table.name}, whose trigger only MariaDB understands and could bypass a row policy, a secret "
                "column or another trigger; drop that trigger, or create it again"
            )
        if not layout.has_generated:
            return self.run_on(layout, statements, Effect.WRITES, self.prefix(layout, statements, strict=strict))
        prefix = self.prefix(layout, statements, strict=strict, sql_notes=1, max_error_count=WARNINGS_MAX)
        replies = self.run_on(layout, [text for each in statements for text in (each, SHOW_WARNINGS)], Effect.WRITES, prefix)
        return [reply._replace(warnings=shown.rows) for reply, shown in zip(replies[::2], replies[1::2], strict=True)]

    def before_scan(self, lock: str) -> str:
        """Return the locking clause of a scan for which the statement has chosen `lock`."""
        return lock

    def new_indexes(self, layout: Layout) -> tuple[str, ...]:
        """Return the indexes that may lack rows of the snapshot. With one shard, the choice is left to MariaDB."""
        return ()

    def run_on(self, layout: Layout, statements: Sequence[str], effect: Effect, prefix: str) -> list[Reply]:
        """Run statements on a table, and raise the first error."""
        self._check_cancelled()
        return self._checked(layout, self._request_on(layout, [prefix + each for each in statements], effect))

    def _check_cancelled(self) -> None:
        reason = self.host.watch.stop_reason()
        if reason is not None:
            raise reason

    def _checked(self, layout: Layout, replies: list[Reply]) -> list[Reply]:
        problem = replies[-1].error
        if problem is not None:
            raise self.host.watch.stop_reason() or engine_error(problem, layout.table, self.host.catalog)
        return replies

    def _request_on(self, layout: Layout, statements: Sequence[str], effect: Effect) -> list[Reply]:
        """Send statements that are valid only while MariaDB has the layout's definition of the table."""
        return self._request_on_all({layout.table.id: layout}, statements, effect)

    def _request_on_all(self, layouts: Mapping[int, Layout], statements: Sequence[str], effect: Effect) -> list[Reply]:
        def check() -> None:
            for layout in layouts.values():
                self._must_be_current(layout.table)

        while True:
            try:
                replies = self.request(statements, effect, check)
            except _DdlIsRunning as running:
                self._pin(layouts[running.args[0].id])
            except _ShardsAreAdded:
                raise self._ended_for_new_shards() from None
            else:
                self._check_hidden_deadlock(replies[-1].error)
                if not isinstance(replies[-1].error, Evicted) and self.is_open:
                    for number in layouts.keys() - self._pinned:
                        self._note_pinned(layouts[number].table)
                return replies

    def lock_definitions(self, names: Collection[str]) -> None:
        """Take the metadata locks of a query's tables before its first read opens the snapshot, as MariaDB does.

        InnoDB serves a snapshot from during an online rebuild with the rebuilt table, which lacks the old row versions."""
        tables = [self.host.table(number) for number in sorted({int(name[1:]) for name in names} - self._pinned)]
        stored = [each for each in tables if each is not None and not (each.temporary or is_reserved(each.schema))]
        stored = [each for each in stored if each.physical not in self.targets]  # raising a read's lock later can deadlock
        if len(stored) > 1:
            with self.host.engine() as engine:
                layouts = [engine.layout(table) for table in stored]
            texts = [self.prefix(each) + each.pinning for each in layouts]
            replies = self._request_on_all({each.table.id: each for each in layouts}, texts, Effect.READS)
            self._checked(layouts[len(replies) - 1], replies)

    def _check_hidden_deadlock(self, problem: SqlError | None) -> None:
        """Raise error 1213 for a deadlock on a table's AUTO_INCREMENT lock, which MariaDB reports like an exhausted counter."""
        if problem is not None and problem.errno == _COUNTER_UNREADABLE:
            reply = self.request(["SELECT @@in_transaction LIMIT 1"], Effect.READS, None)[-1]
            if not (reply.rows and int(reply.rows[0][0] or 0)):
                self.rollback()
                raise error("LOCK_DEADLOCK")

    def _pin(self, layout: Layout) -> None:
        """Take the table's metadata lock, and make sure that running DDL has not changed the table before that."""
        self.host.await_definition(layout.table, float(self.host.settings["lock_wait_timeout"]))
        problem = self.request([self.prefix(layout) + layout.pinning], Effect.READS, None)[-1].error
        if problem is not None:
            self.host.await_definition(layout.table, _PINNED_WAIT_S)
            raise engine_error(problem, layout.table, self.host.catalog)
        self._note_pinned(layout.table)

    def _note_pinned(self, table: Table) -> None:
        """Raise NoSuchObject if DDL has changed a table before the request that has just taken its metadata lock."""
        self.host.await_definition(table, _PINNED_WAIT_S)  # briefly, because the DDL's last steps may need that lock
        self._must_be_unchanged(table)
        self._pinned.add(table.id)

    def _must_be_current(self, table: Table) -> None:
        if self.host.is_frozen or self.host.catalog.slots.shards > 1:
            raise _ShardsAreAdded
        if table.id not in self._pinned and self.host.is_changing(table):
            raise _DdlIsRunning(table)
        self._must_be_unchanged(table)

    def _must_be_unchanged(self, table: Table) -> None:
        latest = self.host.catalog.table_by_id(table.id)
        if latest is table:
            return
        is_first_use = table.id not in self._pinned
        if latest is None or shape_of(latest) != shape_of(table) or (is_first_use and has_new_rules(table, latest)):
            raise NoSuchObject(f"the definition of {table.name} has changed")

    def reserve_ids(self, table: Table, columns: Sequence[Column], row: Sequence[Stored], count: int, lowest: int) -> int:
        """Reserve consecutive AUTO_INCREMENT values, starting with one for `row`, and return the first.

        `lowest` follows the values that the statement's earlier rows have.

        Return 0 if the row breaks a constraint for which MariaDB assigns no value: writing it then reports that."""
        if lacks_value(columns, row):
            return 0
        for writer in self.writing:  # an earlier row's own value may have raised the counter
            writer.flush()
        with self.host.engine() as engine:
            layout = engine.layout(table)
        values: list[Stored] = [None] * layout.width
        for column, value in zip(columns, row, strict=False):
            if not column.auto_increment:
                values[layout.position(column)] = _placeholder(column) if column.is_encrypted else value
        steps = {name: self.host.settings[name] for name in ("auto_increment_increment", "auto_increment_offset")}
        probe = self.prefix(layout, foreign_key_checks=0, **steps) + layout.reservation(values, count)
        # With several values the probe fails by design, which undoes it.
        statements = [probe] if count > 1 else [f"SAVEPOINT {_PROBE}", probe, f"ROLLBACK TO {_PROBE}"]
        replies = self._request_on(layout, statements, Effect.WRITES)
        problem, rows = replies[-1].error, [row for reply in replies for row in reply.rows]
        if rows and (problem is None or problem.errno in (OVERFLOW, _COUNTER_EXHAUSTED)):
            return int(rows[0][0] or 0)
        assert problem is not None
        if problem.errno == _COUNTER_EXHAUSTED:
            return UINT64_MAX + 1  # past every limit, so the caller reports the row, or skips it under IGNORE
        refusal = engine_error(problem, table, self.host.catalog)
        if isinstance(refusal, (CheckViolation, RaisedByTrigger)):
            return 0
        raise refusal


def lacks_value(columns: Sequence[Column], row: Sequence[Stored]) -> bool:
    """Tell whether a new row has NULL in a NOT NULL column, so that it uses up no AUTO_INCREMENT value."""
    return any(value is None and not (each.nullable or each.auto_increment) for each, value in zip(columns, row, strict=False))


@lru_cache(maxsize=64)
def _prefix(*settings: tuple[str, object]) -> str:
    return f"SET STATEMENT {', '.join([f'{name}={value}' for name, value in (*FIXED.items(), *settings)])} FOR "


def _zone_value(zone: str, table: Table) -> str:
    """Return a session's time zone as an SQL expression for MariaDB, which has no time zone tables."""
    if zone == "UTC":
        return "'+00:00'"
    if zone == "SYSTEM":
        return checked_system_zone()
    if not _OFFSET.fullmatch(zone):
        raise unsupported(
            f"a named time zone on a cluster for {table.name}, whose generated columns, checks or triggers need the zone; "
            "set time_zone to an offset, such as +01:00"
        )
    return f"'{zone}'"


def shape_of(table: Table) -> object:
    """Return the parts of a definition on which the text of scans and writes depends."""
    return table.schema, table.name, table.columns, table.primary_key, table.row_key


def has_new_rules(planned: Table, latest: Table) -> bool:
    """Tell whether triggers or row policies have changed, which a statement must follow unless it has locked the table."""
    return (planned.triggers, planned.row_security) != (latest.triggers, latest.row_security)


def with_descendants(catalog: Catalog, written: Collection[Table]) -> dict[int, Table]:
    """Return by id the written tables, and those that their foreign key actions may reach."""
    found: dict[int, Table] = {}
    waiting = list(written)
    while waiting:
        table = waiting.pop()
        if table.id not in found:
            found[table.id] = table
            waiting += [child for child, _ in catalog.children_of(table)]
    return found


def _placeholder(column: Column) -> Stored:
    return "" if column.is_folded else b""


class _Execution:
    """The `tables.RowAccess` of one SQLite statement."""

    def __init__(self, transaction: Transaction, sql: str, locks: _Locks, *, batches_inserts: bool = False) -> None:
        self._transaction = transaction
        self.shard = transaction.shard
        self._locks = locks
        if locks.peeks:
            transaction.peeked.clear()
        self._writes = transaction.writes
        self._fetcher = Fetcher(self._ask, transaction.numbers, _first_page_rows(transaction, sql, locks))
        self.writer = writer = RowWriter(
            self._send, transaction.numbers, transaction.next_row_id, batches_inserts=batches_inserts
        )
        writer.note_keys = transaction.note_keys if transaction.notes_keys else None
        writer.is_from_sjis = transaction.host.settings["collation_connection"].startswith("sjis")
        writer.note_values = transaction.note_values
        writer.new_row_key = transaction.new_row_key
        self.insert, self.update, self.delete = writer.insert, writer.update, writer.delete
        self.rowid = transaction.numbers.number

    def scan(self, layout: Layout, scan: Scan, arguments: Sequence[Argument]) -> Iterator[FetchedRow]:
        self.writer.flush()
        if self._writes != self._transaction.writes:
            self._writes = self._transaction.writes
            self._fetcher.forget()
        lock = self._transaction.before_scan(self._locks.clause(layout.table.physical))
        if self._locks.chosen is not None:  # SQLite tests the scan's own conditions
            here = self._transaction.peeked & self._locks.chosen
            scan, arguments = scan._replace(conditions=(Condition(ROWID, "IN"),), by_key=True), [here]
        if not lock and (ignored := self._transaction.new_indexes(layout)):
            scan = scan._replace(ignored=", ".join(map(quote_name, ignored)))
        rows = self._fetcher.rows(layout, scan, arguments, lock)
        if lock == EXCLUSIVE_IF_FREE and self._locks_copies(layout) and layout.key:
            places = [scan.fetched.index(at) for at in layout.key]
            return (row for row in rows if self._transaction.lock_free_copies(layout, tuple([row[at] for at in places])))
        return self._recording_rowids(layout, scan, rows) if self._locks.peeks else rows

    def _locks_copies(self, layout: Layout) -> bool:
        """Tell whether an exclusive lock must be taken on every shard. A write runs on each copy anyway."""
        return self._locks.of_query and not self._locks.peeks and layout.table.placement == "BROADCAST"

    def _recording_rowids(self, layout: Layout, scan: Scan, rows: Iterator[FetchedRow]) -> Iterator[FetchedRow]:
        """Remember which rows this shard has, because locking another shard's key here would lock a gap."""
        peeked, places = self._transaction.peeked, [scan.fetched.index(at) for at in layout.key]
        for row in rows:
            if not places or len(peeked) >= _PEEKED_MAX:
                raise CannotPeek
            peeked.add(self.rowid(layout, tuple([row[place] for place in places])))
            yield row

    def _ask(self, layout: Layout, query: str) -> Sequence[RawRow]:
        if self._locks.peeks:
            return self._transaction.peek(layout, query)
        transaction = self._transaction.host.continuing(self._transaction)
        if query.endswith(EXCLUSIVE) and self._locks_copies(layout):
            return transaction.fetch_locking_copies(layout, query)
        return transaction.fetch_for_query(layout, query)

    def _send(self, layout: Layout, statements: Sequence[str], has_enum_error: bool) -> list[Reply]:
        if any(column.is_encrypted for column in layout.table.columns):
            self._transaction.host.settle_keys()
        if (snapshot := self._transaction.host.query_snapshot) is not None:
            snapshot.leave_out(with_descendants(self._transaction.host.catalog, [layout.table]))
        replies = self._transaction.send(layout, statements, strict=current().strict and not has_enum_error)
        self._transaction.changes_count += sum([max(reply.affected, 1) for reply in replies])
        return replies


class _Locks:
    """The locks that a statement takes on the rows that it reads, as InnoDB would for the client's statement.

    match  as for `shard.Statements.lock_query`
    takes  False for a consistent read
    of_query  the statement is a query, not a write
    peeks, chosen  the two passes of `session.remote.job_queues` over a query's only table
    """

    def __init__(
        self,
        transaction: Transaction,
        match: MatchCheck | None,
        *,
        shared: bool = False,
        takes: bool = True,
        of_query: bool = False,
    ) -> None:
        self.of_query = of_query
        self.takes = takes
        self.peeks = match is not None and match.looks and match.skips_locked
        self.chosen = match.chosen if match is not None else None
        self._own = SHARED_LOCK if shared else EXCLUSIVE
        self._targets = transaction.targets
        self._named = (
            {each.table: each for each in (match, *match.also) if self.peeks or not each.looks} if match is not None else {}
        )
        if transaction.targets or match is not None and match.looks:
            self._others = SHARED_LOCK if transaction.locks_sources else ""
        else:
            self._others = self._own if match is None else ""

    def clause(self, table: str) -> str:
        if not self.takes:
            return ""
        named = self._named.get(table)
        if named is not None:
            return self._own + " SKIP LOCKED" * named.skips_locked
        return EXCLUSIVE if table in self._targets else self._others


def _first_page_rows(transaction: Transaction, sql: str, locks: _Locks) -> int:
    if " LIMIT " in sql and locks.chosen is None:
        return 1 if locks.takes else FIRST_PAGE_ROWS
    # At READ COMMITTED each page has a snapshot of its own.
    return PAGE_ROWS_MAX * 8 if transaction.reads_latest else FIRST_PAGE_ROWS * 4


class RemoteStatements:
    """The `shard.Statements` of a transaction. latest: queries read the latest rows, with locks, instead of the snapshot."""

    def __init__(self, transaction: Transaction, *, latest: bool) -> None:
        self.branch = transaction
        self._host = transaction.host
        self._latest = latest

    def query(self, statement: Planned, params: Params, *, inline: bool, snapshot: object = None) -> Rows:
        return self._read(statement.sql, params, _Locks(self.branch, LATEST, takes=self._latest, of_query=True), inline)

    def lookup(self, sql: str, params: Params = (), *, inline: bool = False) -> Rows:
        return self.query(Lookup(sql), params, inline=inline)

    def lock_first(self, lookup: Planned, params: Params, *, inline: bool) -> bool:
        match = MatchCheck(lookup.sql, params, lookup.tables[0])
        with closing(self.lock_query(lookup, params, match=match, inline=inline, shared=True)) as rows:
            return bool(rows.fetch(1))

    def pushed(self, statement: ShardStatement, params: Params, *, shared: bool = False) -> Rows | None:
        """Have MariaDB compute a query, from the snapshot or with shared locks. Return None if it cannot."""
        if statement.typed is None or (self.branch.targets if shared else self._latest):
            return None
        query = pushed_query(statement.typed, sharded=self._host.catalog.slots.shards > 1)
        if query is None or not query.is_grouping and (shared or self.branch.targets):
            return None
        first, *others = layouts = query.layouts.values()
        if any(self._host.table(each.table.id) is not each.table for each in layouts):
            return None
        lock = SHARED_LOCK if shared else ""
        transaction = self._host.continuing(self.branch)
        try:
            text = query.text(params, self.lookup)
            if transaction.before_scan(lock) != lock or any(map(transaction.new_indexes, layouts)):
                return None
            if shared and others:  # a search for rows that move between shards follows one table per fetch
                return None
            for layout in others:
                transaction.fetch(layout, layout.pinning)
            return MemoryRows(query.rows(transaction.fetch_for_query(first, text + lock), transaction.numbers))
        except NotPushable:
            return None
        except SqlError as problem:
            if problem.errno not in (OVERFLOW, _NOT_LOCKED):  # LOCK TABLES does not cover the query's aliases
                raise
            return None

    def lock_query(
        self, statement: Planned, params: Params, *, match: MatchCheck | None = None, inline: bool, shared: bool = False,
        refreshes: bool = False,
    ) -> Rows:  # fmt: skip
        return self._read(statement.sql, params, _Locks(self.branch, match, shared=shared, of_query=True), inline)

    def _read(self, sql: str, params: Params, locks: _Locks, inline: bool) -> Rows:
        """Read all rows at once, so that no scan is open while the session runs its next statement."""
        if inline:
            raise MustMove
        with self._running(sql, params, _Execution(self.branch, sql, locks), Mode.READ) as (cursor, text):
            return buffered(cursor.execute(text, params))

    def write(self, sql: str, params: Params, *, inline: bool = False, **embedded: object) -> Written:
        if inline:
            raise MustMove
        execution = _Execution(self.branch, sql, _Locks(self.branch, LATEST))
        execution.writer.locks_duplicate = self.branch.locks_duplicates
        with self._atomic(execution), self._running(sql, params, execution, Mode.LATER_WRITE) as (cursor, text):
            rows: list[Row] = list(cursor.execute(text, params))
            changes, rowid = cursor.connection.changes(), cursor.connection.last_insert_rowid()
        writer = execution.writer
        if writer.inserted is not None and rows:  # SQLite does not know a virtual table's rowid, which is all that is returned
            rows = [(writer.inserted,)]
        return Written(changes if writer.deleted is None else writer.deleted, rowid, rows)

    def insert_new(self, sql: str, rows: list[Params]) -> Written:
        return Written(0, 0)

    def write_many(self, sql: str, rows: Iterable[Params], **embedded: object) -> Written:
        execution = _Execution(self.branch, sql, _Locks(self.branch, LATEST), batches_inserts=self.branch.batches_inserts)
        count = 0
        try:
            with self._atomic(execution), self._host.engine():
                try:
                    for count, row in enumerate(rows, 1):  # noqa: B007 (the count is the result)
                        with self._running(sql, row, execution, Mode.LATER_WRITE) as (cursor, text):
                            cursor.execute(text, row)
                except SqlError:
                    execution.writer.flush()  # the error of an earlier row comes first
                    raise
        except EngineError as problem:
            problem.row = count
            raise
        return Written(count, 0)

    def execute_ddl(self, script: Sequence[tuple[str, Params]], tables: Iterable[str] = ()) -> None:
        """Run the script of DDL on temporary tables."""
        execution = _Execution(self.branch, "", _Locks(self.branch, LATEST))
        with self._host.engine(keeps=True), self._atomic(execution):
            for sql, params in script:
                self.write(sql, params)

    @contextmanager
    def _atomic(self, execution: _Execution) -> Iterator[None]:
        transaction, local, kept = self.branch, self._host.local, False
        transaction.begin_statement()
        transaction.writing.append(execution.writer)
        try:
            if local is not None:
                transaction.before_local_write(local)
            yield
            execution.writer.flush()
            kept = True
        finally:
            transaction.writing.pop()
            if local is not None and not local.in_transaction:  # SQLite rolls back everything when it interrupts a write
                transaction.rollback()
            transaction.end_statement(keep=kept)

    @contextmanager
    def _running(self, sql: str, params: Params, execution: _Execution, mode: Mode) -> Iterator[tuple[apsw.Cursor, str]]:
        with self._host.engine() as engine:
            text = engine.ready(sql, params, self._host.table)
            cursor, guard = engine.connection.cursor(), engine.guard
            outer_mode = guard.mode
            guard.start(self._host.watch, inline=False, mode=mode if self._host.local is not None else Mode.READ)
            engine.running.append(execution)
            try:
                yield cursor, text
            except apsw.Error as raised:
                raise guard.stop or translate(raised) from None
            finally:
                cursor.close(True)
                engine.running.pop()
                guard.start(self._host.watch if engine.running else None, inline=False, mode=outer_mode)

    def claim(self, table: str, keys: Sequence[Hashable], *, inline: bool = False) -> None:
        """Do nothing: MariaDB has locked the rows, and the gaps of missing ones, as they were read."""

    def would_wait(self, searches: object, params: Params, *, inline: bool) -> bool:
        return False

    def lock_searches(self, searches: object, params: Params, *, inline: bool = False, shared: bool = True) -> None:
        """Do nothing: MariaDB locks what the write reads."""

    def raise_counter(self, table_id: int, next_value: int) -> None:
        """Do nothing: MariaDB keeps the counters, and that of a temporary table is in memory."""

    def lock_tables(self, tables: Collection[str], *, inline: bool = False) -> None:
        """Do nothing: on a cluster, a write takes no table locks."""

    def has_written_to(self, tables: Collection[str]) -> bool:
        return True
