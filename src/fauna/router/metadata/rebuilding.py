"""A rebuild on a cluster: implements `session.rebuild.site.Site` with tables in the internal database.

The statement holds the DDL lock throughout.  Its intent closes the tables that it holds, and tells recovery what to drop.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

from fauna.catalog import difference
from fauna.catalog.literals import quote_name
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, Sequence, Table
from fauna.catalog.sqlite import store
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.sqlite.row_versions import ROW_END
from fauna.ddl.mariadb import rebuilt_tables
from fauna.ddl.mariadb.definitions import name_of
from fauna.ddl.mariadb.script import Step
from fauna.ddl.rebuild.goal import Goal, Version
from fauna.execute.auto_increment import counted_as
from fauna.result import Result
from fauna.router.chain.past import ClusterPast
from fauna.router.metadata.catalog_cache import Loaded
from fauna.router.metadata.intents import Intent, run_step
from fauna.router.shards.groups import ShardGroups
from fauna.router.shards.intents import Underway
from fauna.router.shards.rows import Rows
from fauna.rowstore.layout import Layout, row_key_of, rowid_of
from fauna.rowstore.shards.counters import counter_on_shards
from fauna.session.audit import hooks
from fauna.session.flashback.steps import history_of
from fauna.session.rebuild.rows import batch_rows, by_shard
from fauna.session.rebuild.site import Batches, Counters, stored_names
from fauna.session.state import State
from fauna.sqltypes import Row

_HISTORY_WAIT_S: Final = 30.0  # for each table
_HISTORY_TIMES: Final = 10  # and so many times the statement's own time
_UTC: Final = "'+00:00'"


class ClusterSite:
    def __init__(self, session: State, shards: ShardGroups, seen: Loaded, underway: Underway) -> None:
        past = history_of(session)
        assert isinstance(past, ClusterPast)
        self._session, self._shards, self._underway, self._past = session, shards, underway, past
        self._rows = Rows(shards, session.watch.stop_reason, _UTC)
        self.catalog: Catalog = seen.draft
        self._after = self.catalog
        self._began_s = time.monotonic()

    def hold(self, tables: Iterable[Table]) -> None:
        self._underway.close([(table.schema, table.name) for table in tables])

    # ── reading ──

    def _versions(self, version: Version, names: list[str], *, is_whole: bool) -> Iterator[Row]:
        """Yield the row versions of a time, or all up to it, from each shard that has rows of its own."""
        table, time_us = version
        self._past.check_kept(table.id, time_us)
        count = self._past.catalog_at(time_us).slots.shards if placement_of(table).kind == "HASH" else 1
        for shard in self._past.shards()[:count]:
            versions = shard.past.versions
            conditions = [] if is_whole else [(ROW_END, ">", time_us)]
            for row in versions.scan(versions.coverage(table.id, time_us)[0], names, conditions, time_us):
                yield row[: len(names)]

    def past_rows(self, version: Version) -> Batches:
        return _batches(self._versions(version, stored_names(version.table), is_whole=False))

    def present_rows(self, table: Table) -> Batches:
        return _batches(self._present(table))

    def _present(self, table: Table) -> Iterator[Row]:
        places, width = _places(table), len(table.columns)
        read = [at for at in places if at < width]
        shards = range(self._shards.count if placement_of(table).kind == "HASH" else 1)
        for number, row in enumerate((row for shard in shards for row in self._rows.scan(shard, table, read)), 1):
            row[width] = rowid_of(row[width]) if table.row_key else number
            yield tuple([row[at] for at in places])

    def is_unwritten(self, version: Version) -> bool:
        return False

    def past_counter(self, version: Version) -> int:
        """The history lacks the counters, so a table that is gone continues after the highest value that it has had."""
        table = version.table
        if (present := self.catalog.table_by_id(table.id)) is not None and present.auto_column is not None:
            return self.present_counter(present)
        assert table.auto_column is not None
        values = (value for (value,) in self._versions(version, [table.auto_column.physical], is_whole=True))
        return max((counted_as(value) for value in values if value is not None), default=0) + 1

    def present_counter(self, table: Table) -> int:
        return counter_on_shards(self._shards, table)

    def sequence_value(self, sequence: Sequence) -> tuple[int, int] | None:
        relations = [each for database in self.catalog.databases.values() for each in database.relations.values()]
        for present in [each for each in relations if isinstance(each, Sequence) and each.id == sequence.id]:
            query = f"SELECT next_not_cached_value, cycle_count FROM {name_of(present)}"
            following, cycles = self._underway.runners[0].run(query).rows[0]
            return int(following or 0), int(cycles or 0)
        return None

    # ── writing ──

    def begin(self, goal: Goal) -> None:
        self._after = goal.after
        self._underway.prepare(self._intent(goal, Counters({}, {})))

    def _intent(self, goal: Goal, counters: Counters) -> Intent:
        script = rebuilt_tables.script_of(goal.before, goal.after, counters.sequences)
        return Intent(script, store.changed_entries(goal.before, goal.after), goal.after.next_id)

    def fill(self, table: Table, rows: Batches) -> None:
        staged, places, divided = rebuilt_tables.staged(table), _places(table), by_shard(self._after, table)
        width = Layout(table).width
        for batch in rows:
            for shard, part in divided(batch):
                values = [dict(zip(places, row, strict=True)) for row in part]
                for row in values if table.row_key else ():
                    row[width] = row_key_of(row[width])  # type: ignore[arg-type]
                self._rows.insert(staged, values, lambda row, shard=shard: (shard,))  # type: ignore[misc]

    def install(self, goal: Goal, counters: Counters) -> Result:
        for copy in goal.copies:
            counter = f", AUTO_INCREMENT = {counters.tables[copy.table.id]}" if copy.table.id in counters.tables else ""
            staged = rebuilt_tables.staged(copy.table)
            # A snapshot from while the table was filled lacks some of its rows.  InnoDB refuses one that precedes a rebuild.
            step = Step(f"ALTER TABLE {quote_name(staged.schema, staged.name)} FORCE{counter}", database=copy.table.schema)
            for runner in self._underway.runners:
                run_step(runner, step, {}, self._session.watch.stop_reason)
        self._underway.decide(self._intent(goal, counters))
        hooks.committed_on_cluster(self._session)
        return self._session.done()

    def await_history(self) -> None:
        """Wait until the history has the new tables, so that the client's next statement can be undone too."""
        session, tables = self._session, {table.id for table in difference.made_tables(self.catalog, self._after)}
        wait_s = _HISTORY_WAIT_S * len(tables) + _HISTORY_TIMES * (time.monotonic() - self._began_s)
        session.watch.progress = "Copying rows into the history", 99.0
        if tables and not self._past.await_copies(tables, wait_s, session.watch.stop_reason):
            text = "the new tables are not in the history yet; until they are, changes to them cannot be undone"
            session.diagnostics.context.warn("UNKNOWN_ERROR", text)


def _places(table: Table) -> list[int]:
    """Return the positions in a row store's row of the values that a rebuild handles."""
    positions = {column.physical: at for at, column in enumerate(table.columns)} | {ROWID: len(table.columns)}
    return [positions[name] for name in stored_names(table)]


def _batches(rows: Iterator[Row]) -> Batches:
    batch: list[Row] = []
    with contextlib.closing(rows):  # type: ignore[type-var]
        while batch := list(islice(rows, batch_rows(batch))):
            yield batch
