"""The copy of all stale objects from a snapshot of the source, at whose position the rest of the ledger stands.

A snapshot does not cover definitions, and the ledger does not block DDL on the source. Instead it records the source's position
after the copy as the *horizon*: DDL up to there makes its objects stale again.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager

from fauna.binlog.cursor import BinlogError
from fauna.catalog.literals import quote_name, quote_plain
from fauna.catalog.schema import Relation, Sequence, Table, View
from fauna.exporting.programs import Program
from fauna.importing.definitions import make
from fauna.ledger.corrections import correct, correctable
from fauna.ledger.definitions import CHANGED_MEANWHILE, Definition, Translator, is_same, qualified, sequences_first
from fauna.ledger.errors import CannotFollow, RowsRefused
from fauna.ledger.preflight import hidden_notes
from fauna.ledger.programs import definers_in, provide_definers, read_programs, replace_programs
from fauna.ledger.row_copy import copy_rows, source_batches
from fauna.ledger.source import Source
from fauna.ledger.state import Name, State, listed
from fauna.ledger.table_writer import VIOLATIONS, raise_counter, set_sequence
from fauna.ledger.target import Target
from fauna.link.exceptions import Error
from fauna.progress import Progress
from fauna.shard.engine_errors import EngineError, NotNullViolation, UniqueViolation
from fauna.sqltypes import INT64_MAX
from fauna.txn.history_gaps import FIRST_COPY_US

log = logging.getLogger(__name__)


class Refresh:
    """One attempt. An object that the source changes meanwhile stays stale. Without `has_readers`, each batch is a commit."""

    def __init__(self, source: Source, target: Target, state: State, *, has_readers: bool) -> None:
        self._source, self._target, self._state, self._has_readers = source, target, state, has_readers
        self._databases = source.databases(state)
        self._tables = {name: each for name, each in source.tables(state).items() if name[0] in self._databases}
        self._postponed: set[Name] = set()
        self._translator = Translator(source, target, state)
        self._progress = Progress("follow")
        self._began_us = target.now_us()

    def run(self, *, is_patient: bool) -> bool:
        """Copy, and end the snapshot. If `is_patient`, return False instead of replacing a table that unread DDL may alter."""
        state, target = self._state, self._target
        self._find_stale()
        definitions = self._read_definitions()
        if is_patient and self._drops_tables(definitions) and state.position.lacks(self._source.position()):
            self._source.end_snapshot()
            return False
        if differing := correctable(target, definitions):
            self._commit()  # after a crash, the altered tables must be stale
            correct(target, differing)
        self._define(definitions)
        state.uncomputed = {name: each for name, each in state.uncomputed.items() if name not in state.stale - self._postponed}
        state.uncomputed |= {name: list(each.uncomputed) for name, each in definitions.items() if each.uncomputed}
        self._copy_programs()
        names = sorted(definitions, key=lambda name: not self._tables[name].needs_lock)
        for done, name in enumerate(names):
            with self._unless_changed(name):
                self._copy(name, definitions[name], done / len(names))
        self._progress.end()
        self._source.end_snapshot()
        horizon, copied = self._source.position(), state.stale
        state.horizon = horizon if state.position.lacks(horizon) else None
        state.stale, state.unverified = frozenset(), state.unverified - copied
        state.mark_stale(self._postponed, target.catalog)
        waiting = {
            each.id for name in state.stale | state.unverified if isinstance(each := target.catalog.relation(*name), Table)
        }
        state.unverified_since_us = {table: since for table, since in state.unverified_since_us.items() if table in waiting}
        state.is_incomplete &= bool(state.stale)
        self._commit()
        if not state.is_incomplete:
            target.admit_readers()
        log.info("copied %s at the position '%s'", listed(copied - state.stale) or "nothing", state.position)
        return True

    def _drops_tables(self, definitions: dict[Name, Definition]) -> bool:
        ours = {name: self._target.catalog.relation(*name) for name in self._state.stale}
        kept = {name for name, each in definitions.items() if is_same(ours[name], each.relation)}
        return any(isinstance(relation, Table) and name not in kept for name, relation in ours.items())

    def _commit(self) -> None:
        self._target.commit_state(self._state, self._began_us)

    @contextmanager
    def _unless_changed(self, name: Name) -> Iterator[None]:
        try:
            yield
        except Error as problem:
            if problem.errno not in CHANGED_MEANWHILE:
                raise
            log.info("%s changed during the copy: %s", listed([name]), problem.message)
            self._postponed.add(name)
        self._source.release_tables()

    def _find_stale(self) -> None:
        """Add the objects that only one side has, in the databases that are stale themselves."""
        state, databases = self._state, self._target.catalog.databases
        ours = {(each.schema, each.name) for database in databases.values() for each in database.relations.values()}
        ours |= {(database, "") for database in databases}
        theirs = {*self._tables, *[(database, "") for database in self._databases]}
        state.stale |= {(name[0], "") for name in state.stale if (name[0], "") not in ours & theirs or self._is_view(name)}
        state.stale |= ours | theirs if state.copies_all else {name for name in ours ^ theirs if (name[0], "") in state.stale}
        state.copies_all = False

    def _is_view(self, name: Name) -> bool:
        return name in self._tables and self._tables[name].kind == "VIEW"

    def _read_definitions(self) -> dict[Name, Definition]:
        found = {}
        for name in sequences_first(self._tables):
            if name in self._state.stale:
                with self._unless_changed(name):
                    found[name] = self._translator.read(name, self._tables[name])
        return found

    def _define(self, definitions: dict[Name, Definition]) -> None:
        """Drop and create what differs. Readers of a new table wait until it is filled."""
        state, target, catalog = self._state, self._target, self._target.catalog
        created = {name: each for name, each in definitions.items() if not is_same(catalog.relation(*name), each.relation)}
        if created:
            target.block_readers(definitions if state.is_incomplete else created)
            state.is_incomplete = True
            state.stale |= {(database, "") for database, _ in created}  # triggers are dropped with their table
        self._commit()
        target.use("")
        for name in sorted(state.stale - self._postponed, reverse=True):
            relation = catalog.relation(*name)
            if not name[1]:
                self._define_database(name[0])
            elif relation is not None and (name in created or name not in definitions):
                target.run(f"DROP {_kind(relation)} {qualified(name)}")
        for name, definition in created.items():
            target.use(name[0])
            for statement in definition.statements:
                target.run(statement)
            for note in definition.notes if self._has_readers else ():
                log.warning("%s", note)
        if created:  # the commit puts the new tables into a gap
            target.commit_state(state, self._began_us if self._has_readers else FIRST_COPY_US)

    def _define_database(self, name: str) -> None:
        ours, collation = self._target.catalog.database(name), self._databases.get(name)
        if collation is None:
            self._target.run(f"DROP DATABASE IF EXISTS {quote_name(name)}")
        elif ours is None or ours.collation != collation:
            verb = "CREATE" if ours is None else "ALTER"
            make(self._target.run, f"{verb} DATABASE {quote_name(name)} COLLATE {quote_plain(collation)}")

    def _copy_programs(self) -> None:
        wanted: dict[str, list[Program]] = {}
        left_out: list[str] = []
        for database, collation in self._databases.items():
            if (database, "") in self._state.stale:
                views = [name[1] for name in self._tables if name[0] == database and self._is_view(name)]
                with self._unless_changed((database, "")):
                    for note in hidden_notes(self._source, [database]) if self._has_readers else ():
                        log.warning("%s", note)
                    wanted[database] = read_programs(self._source, database, collation, views, left_out)
        for note in left_out + replace_programs(self._target, wanted):
            log.warning("left out or changed: %s", note)
        if wanted:
            provide_definers(self._source, self._target, definers_in(self._target.catalog))

    def _copy(self, name: Name, definition: Definition, done: float) -> None:
        source, target, relation = self._source, self._target, self._target.catalog.relation(*name)
        if not self._tables[name].needs_lock:
            source.unlock()
        elif not source.is_locked:
            self._postponed.add(name)
            return
        source.rows(f"SELECT 1 FROM {qualified(name)} LIMIT 0")  # its metadata lock keeps the definition until the copy ends
        if not is_same(definition.relation, self._translator.read(name, self._tables[name]).relation):
            self._postponed.add(name)
        elif isinstance(relation, Sequence):
            ((following, cycles),) = source.rows(f"SELECT next_not_cached_value, cycle_count FROM {qualified(name)}")
            set_sequence(target.writer, relation, min(int(following), INT64_MAX), int(cycles))
        elif isinstance(relation, Table):
            self._copy_table(name, relation, done)
            copy_counter(source, target, relation)

    def _copy_table(self, name: Name, table: Table, done: float) -> None:
        rows = 0

        def inserted(count: int) -> None:
            nonlocal rows
            rows += count
            self._progress(done, f"copying {listed([name])}: {rows:,} rows")
            if not self._has_readers:
                self._target.commit()

        try:
            copy_rows(self._target, table, source_batches(self._source, table), inserted)
        except (UniqueViolation, NotNullViolation) as problem:
            advice = "run CHECK TABLE on the source, and look for a replaced collation or a NUL character in a prefix key"
            raise RowsRefused(f"the rows of {listed([name])} violate {VIOLATIONS[type(problem)]}; {advice}") from None
        except (BinlogError, EngineError) as problem:
            raise CannotFollow(f"the rows of {listed([name])} cannot be stored: {self._target.explained(problem)}") from None


def copy_counter(source: Source, target: Target, table: Table) -> None:
    """Raise AUTO_INCREMENT to the source's value, which also counts rows that the ledger has never seen."""
    if any(column.auto_increment for column in table.columns):
        name = table.schema, table.name
        raise_counter(target.writer, table.id, next_id := source.next_id(name))
        if next_id > INT64_MAX:
            log.warning(
                "%s: left out: AUTO_INCREMENT = %d, so the ids of deleted rows can be issued again", listed([name]), next_id
            )


def _kind(relation: Relation) -> str:
    return "VIEW" if isinstance(relation, View) else "SEQUENCE" if isinstance(relation, Sequence) else "TABLE"
