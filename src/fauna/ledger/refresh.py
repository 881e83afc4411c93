"""The copy of all stale objects from a snapshot of the source, at whose position the rest of the ledger stands.

A snapshot does not cover definitions, and the ledger does not block DDL on the source. Instead it records the source's position
after the copy as the *horizon*: DDL up to there makes its objects stale again.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from fauna.binlog.cursor import BinlogError
from fauna.catalog.literals import quote_name, quote_plain
from fauna.catalog.schema import Relation, Sequence, Table, View
from fauna.exporting.programs import Program
from fauna.exporting.visibility import hidden_objects
from fauna.foreign.creation import make
from fauna.ledger.corrections import correct
from fauna.ledger.definitions import CHANGED_MEANWHILE, Definition, Translator, has_same_layout, is_same, qualified
from fauna.ledger.dialects import warnings
from fauna.ledger.errors import CannotFollow, OtherGeneratedValue, RowsRefused
from fauna.ledger.programs import definers_in, provide_definers, read_programs, replace_programs
from fauna.ledger.row_copy import copy_rows, source_batches
from fauna.ledger.source import Source
from fauna.ledger.state import Name, listed
from fauna.ledger.table_writer import VIOLATIONS, TableForm, raise_counter, set_sequence
from fauna.ledger.target import Target
from fauna.link.exceptions import Error
from fauna.progress import Progress
from fauna.shard.engine_errors import EngineError, NotNullViolation, UniqueViolation
from fauna.sqltypes import INT64_MAX

log = logging.getLogger(__name__)


class Refresh:
    """One attempt. An object that the source changes meanwhile stays stale. In the first copy, each batch is a commit.

    note  is told what is left out or changed
    """

    def __init__(self, source: Source, target: Target, note: Callable[[str], None]) -> None:
        self._source, self._target, self._state, self._note = source, target, target.state, note
        self._databases = source.databases(self._state)
        self._tables = {name: each for name, each in source.tables(self._state).items() if name[0] in self._databases}
        self._postponed: set[Name] = set()
        self._translator = Translator(source, target)
        self._progress = Progress("follow")

    def run(self, *, is_patient: bool) -> bool:
        """Copy, and end the snapshot. If `is_patient`, return False instead of reshaping a table that unread DDL may alter."""
        state, target, time_us = self._state, self._target, self._target.dating.upcoming_us
        definitions = self._read_definitions()
        if is_patient and self._reshapes_tables(definitions) and state.position.lacks(self._source.position()):
            self._source.end_snapshot()
            return False
        self._define(definitions)
        state.uncomputed = {name: each for name, each in state.uncomputed.items() if name not in state.stale - self._postponed}
        state.uncomputed |= {name: list(each.uncomputed) for name, each in definitions.items() if each.uncomputed}
        self._postponed |= copy_programs(self._source, target, {name for name in state.stale if not name[1]}, self._note)
        self._source.release_tables()
        names = sorted(definitions, key=lambda name: not self._tables[name].needs_lock)
        for done, name in enumerate(names):
            with self._unless_changed(name):
                self._copy(name, definitions[name], done / len(names))
        self._progress.end()
        self._source.end_snapshot()
        horizon, copied = self._source.position(), state.stale
        state.horizon = horizon if state.position.lacks(horizon) else None
        state.stale = frozenset()
        state.mark(self._postponed, target.catalog, stale=True)
        target.verified_us |= dict.fromkeys(copied - state.stale, max(time_us, target.dating.upcoming_us))
        if state.is_incomplete and not state.stale:
            state.is_incomplete, state.verified_us = False, target.dating.upcoming_us
        target.commit_state()
        log.info("copied %s at the position '%s'", listed(copied - state.stale) or "nothing", state.position)
        return True

    def rehearse(self, *, with_rows: bool) -> Iterator[str]:
        """Create everything in an empty database, store each batch of rows only to undo it, and yield what fails.

        A table whose definition was adapted is stored whole, because its keys may take more rows for equal."""
        target, refusals = self._target, list[str]()
        definitions = self._read_definitions(refusals)
        yield from refusals
        self._define(definitions)
        copy_programs(self._source, target, {name for name in self._state.stale if not name[1]}, self._note)
        for done, name in enumerate(definitions if with_rows else ()):
            after_batch = (lambda: None) if definitions[name].notes else target.rollback
            try:
                if isinstance(table := target.catalog.relation(*name), Table):
                    with suppress(OtherGeneratedValue), self._unless_changed(name):  # the source's values would be stored
                        self._copy_table(table, done / len(definitions), after_batch)
            except CannotFollow as refusal:
                yield str(refusal)
                return
            target.rollback()
        self._progress.end()

    def _reshapes_tables(self, definitions: dict[Name, Definition]) -> bool:
        theirs = {name: each.relation for name, each in definitions.items() if isinstance(each.relation, Table)}
        ours = {name: each for name in self._state.stale if isinstance(each := self._target.catalog.relation(*name), Table)}
        return any(name not in theirs or not has_same_layout(table, theirs[name]) for name, table in ours.items())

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
        state.copies_all, state.unverified = False, state.unverified - state.stale

    def _is_view(self, name: Name) -> bool:
        return name in self._tables and self._tables[name].kind == "VIEW"

    def _read_definitions(self, refusals: list[str] | None = None) -> dict[Name, Definition]:
        self._find_stale()
        found, names = {}, [name for name, each in self._tables.items() if name in self._state.stale and each.kind != "VIEW"]
        for name in sorted(names, key=lambda name: self._tables[name].kind != "SEQUENCE"):  # defaults may use sequences
            try:
                with self._unless_changed(name):
                    found[name] = self._translator.read(name, self._tables[name])
            except CannotFollow as refusal:
                if refusals is None:
                    raise
                refusals.append(str(refusal))
        return found

    def _define(self, definitions: dict[Name, Definition]) -> None:
        """Alter the tables that differ. Drop and create what still differs then."""
        state, target = self._state, self._target
        target.commit_state()  # after a crash, the altered tables must be stale
        correct(target, {name: each.relation for name, each in definitions.items() if isinstance(each.relation, Table)})
        catalog = target.catalog
        created = {name: each for name, each in definitions.items() if not is_same(catalog.relation(*name), each.relation)}
        state.stale |= {(database, "") for database, _ in created}  # triggers are dropped with their table
        target.use("")
        for name in sorted(state.stale - self._postponed, reverse=True):
            relation = catalog.relation(*name)
            if not name[1]:
                _define_database(target, name[0], self._databases.get(name[0]))
            elif relation is not None and (name in created or name not in definitions):
                target.run(f"DROP {_kind(relation)} {qualified(name)}")
        for name, definition in created.items():
            target.use(name[0])
            for statement in definition.statements:
                target.run(statement)
            for note in definition.notes:
                self._note(note)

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
            self._copy_table(relation, done, target.commit if self._state.is_incomplete else lambda: None)
            copy_counter(source, target, relation)

    def _copy_table(self, table: Table, done: float, after_batch: Callable[[], None]) -> None:
        rows, form, name = 0, TableForm(table), (table.schema, table.name)

        def inserted(count: int) -> None:
            nonlocal rows
            rows += count
            self._progress(done, f"copying {listed([name])}: {rows:,} rows")
            after_batch()

        try:
            copy_rows(self._target, form, source_batches(self._source, form), inserted)
        except (UniqueViolation, NotNullViolation) as problem:
            advice = "run CHECK TABLE on the source, and look for a replaced collation or a NUL character in a prefix key"
            raise RowsRefused(f"the rows of {listed([name])} violate {VIOLATIONS[type(problem)]}; {advice}") from None
        except (BinlogError, EngineError) as problem:
            raise CannotFollow(f"the rows of {listed([name])} cannot be stored: {self._target.explained(problem)}") from None


def _define_database(target: Target, name: str, collation: str | None) -> None:
    ours = target.catalog.database(name)
    if collation is None:
        target.run(f"DROP DATABASE IF EXISTS {quote_name(name)}")
    elif ours is None or ours.collation != collation:
        make(target.run, f"{'CREATE' if ours is None else 'ALTER'} DATABASE {quote_name(name)} COLLATE {quote_plain(collation)}")


def copy_programs(source: Source, target: Target, names: set[Name], note: Callable[[str], None]) -> set[Name]:
    """Give databases the source's collations, views and programs. Return those that the source has changed meanwhile."""
    wanted, left_out, postponed = dict[str, list[Program]](), list[str](), set[Name]()
    views = [name for name, listing in source.tables(target.state).items() if listing.kind == "VIEW"] if names else []
    for database, collation in source.databases(target.state).items():
        if (database, "") in names:
            try:
                wanted[database] = read_programs(source, database, collation, [v[1] for v in views if v[0] == database], left_out)
                for hidden in hidden_objects(source.definitions(database)):
                    note(f"{database}: left out: {hidden}")
                target.use("")
                _define_database(target, database, collation)
            except Error as problem:
                if problem.errno not in CHANGED_MEANWHILE:
                    raise
                postponed.add((database, ""))
    for each in left_out + replace_programs(target, wanted):
        note(f"left out or changed: {each}")
    texts = {f"{database}.{each.name}": each.text for database, found in wanted.items() for each in found}
    for each in warnings(source.version, texts):
        note(each)
    if wanted:
        provide_definers(source, target, definers_in(target.catalog))
    return postponed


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
