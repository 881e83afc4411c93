"""A rebuild on a standalone server: implements `site.Site` with shadow tables, which one DDL transaction puts in place."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from fauna.catalog import difference
from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.schema import Catalog, Sequence, Table
from fauna.catalog.sqlite import store
from fauna.catalog.sqlite.row_versions import AS_OF, CHANGED_SINCE, CURRENT, SCHEMA
from fauna.clock import shown
from fauna.ddl.rebuild.goal import Goal, Version
from fauna.ddl.sqlite import rebuilt_tables
from fauna.errors import SqlError, error
from fauna.result import Result
from fauna.session import table_access
from fauna.session.audit import hooks
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.ddl.on_shards import as_ddl_errors, run_on_shards
from fauna.session.ddl.online_ddl import shadow_id
from fauna.session.flashback.steps import history_of
from fauna.session.rebuild.rows import by_shard, fetched, projected, regrouped
from fauna.session.rebuild.site import Batches, Counters, stored_names
from fauna.shard.chained import ChainedShard
from fauna.shard.engine_errors import EngineError, InterruptedByDdl
from fauna.shard.shadow import FilledShadow
from fauna.shard.shard import ExclusiveTransaction, Isolation, TransactionOptions
from fauna.sql.distribute.place import spread_of
from fauna.sqltypes import MustWait

if TYPE_CHECKING:
    from fauna.session.state import State

_COUNTERS: Final = "auto_increment"


class ShadowSite:
    def __init__(self, session: State) -> None:
        self._session, self._storage, self._past = session, session.storage, history_of(session)
        self._storage.await_ddl()
        self.catalog = self._after = self._storage.catalog
        self._held: dict[tuple[str, str], Table] = {}
        self._shadow_ids: dict[int, int] = {}  # by the id of the table
        self._shadows: list[list[FilledShadow]] = [[] for _ in self._storage.shards]

    def close(self) -> None:
        self._session.transactions.rollback()
        self._session.table_locks.end_reservation(self._session.client.connection_id)
        for shadows in self._shadows:
            for shadow in shadows:
                shadow.close()

    def _exclusively[T](self, work: Callable[[ExclusiveTransaction], T]) -> T:
        """Run `work` with all shards locked.  It starts again after each wait, and must end the transaction."""
        transactions, timeout_s = self._session.transactions, float(self._session.variables.values["lock_wait_timeout"])
        while True:
            transaction = transactions.for_definition()
            transaction.lock_wait_timeout_s = min(transaction.lock_wait_timeout_s, timeout_s)
            try:
                transaction.lock()
                return work(transaction)
            except MustWait as waiting:
                transactions.pause(retried=True)
                with suppress(SqlError):  # the next attempt raises it
                    waiting.ticket.wait()

    def _commit(self) -> Result:
        transactions = self._session.transactions
        durable = transactions.commit() if transactions.explicit else transactions.end_statement()
        result = self._session.done()
        result.durable = durable
        return result

    def hold(self, tables: Iterable[Table]) -> None:
        session, new = self._session, {(each.schema, each.name): each for each in tables}
        if new.keys() <= self._held.keys():
            return
        self._held |= new
        table_access.await_reservation(session, self._held)

        def drain(transaction: ExclusiveTransaction) -> None:
            if any(self._storage.catalog.relation(*name) != table for name, table in self._held.items()):
                raise InterruptedByDdl("a table has been redefined")
            transaction.lock_tables([table.physical for table in self._held.values()])
            transaction.redefined.update([table.physical for table in new.values()])
            session.table_locks.grant_reservation(session.client.connection_id)
            self._storage.change_catalog(replace)  # a writer that has passed its check is planned and checked again
            self._commit()

        self._exclusively(drain)

    # ── reading ──

    def _shards_of(self, catalog: Catalog, table: Table) -> list[ChainedShard]:
        return self._storage.shards[: catalog.slots.shards if spread_of(catalog, table) == "HASH" else 1]

    def _batches(self, shard: ChainedShard, sql: str) -> Batches:
        return fetched(shard.autocommit_query(sql, (), inline=False, watch=self._session.watch))

    def _numbers(self, shard: ChainedShard, sql: str) -> list[int]:
        return [value for batch in self._batches(shard, sql) for row in batch for value in row if isinstance(value, int)]

    def _version_table(self, name: str, time_us: int) -> str:
        layouts = self._storage.shards[SINGLE_SHARD].past.versions.layouts(name)
        for layout in [each for each in layouts if each.row_start <= time_us < each.row_end]:
            return f"{SCHEMA}.{layout.table} AS v"
        raise error("WRONG_SYSTEM_TIME", shown(time_us), "the table's rows of that time are not in the history")

    def past_rows(self, version: Version) -> Batches:
        table, time_us = version
        self._past.check_kept(table.id, time_us)
        sql = f"SELECT {', '.join(stored_names(table))} FROM {self._version_table(table.physical, time_us)}"
        for shard in self._shards_of(self._past.catalog_at(time_us), table):
            replayed = shard.past.rows_at(table.physical, time_us, stored_names(table), self._session.watch)
            yield from regrouped(replayed) if replayed is not None else self._batches(shard, f"{sql} WHERE v.{AS_OF} = {time_us}")

    def present_rows(self, table: Table) -> Batches:
        for shard in self._shards_of(self.catalog, table):
            yield from self._batches(shard, f"SELECT {', '.join(stored_names(table))} FROM {table.physical}")

    def is_unwritten(self, version: Version) -> bool:
        (table, time_us), watch = version, self._session.watch
        self._past.catch_up(self._past.now_us(), watch.stop_reason)
        sql = f"SELECT 1 FROM {self._version_table(table.physical, time_us)} WHERE v.{CHANGED_SINCE} = {time_us} LIMIT 1"
        return all(
            shard.past.can_rewind(table.physical, time_us, watch) and not self._numbers(shard, sql)
            for shard in self._storage.shards
        )

    def past_counter(self, version: Version) -> int:
        table, time_us = version
        sql = f"SELECT next FROM {self._version_table(_COUNTERS, time_us)} WHERE v.{AS_OF} = {time_us} AND table_id = {table.id}"
        shards = self._shards_of(self._past.catalog_at(time_us), table)
        return max([1, *[number for shard in shards for number in self._numbers(shard, sql)]])

    def present_counter(self, table: Table) -> int:
        sql, cached = f"SELECT next FROM {_COUNTERS} WHERE table_id = {table.id}", self._session.instance.numbers.auto_increments
        return max([cached.peek(table) or 1, *[number for shard in self._storage.shards for number in self._numbers(shard, sql)]])

    def sequence_value(self, sequence: Sequence) -> tuple[int, int] | None:
        shard, source = self._storage.shards[SINGLE_SHARD], sequence.physical
        for layout in [each for each in shard.past.versions.layouts(source)[-1:] if each.row_end != CURRENT]:
            source = f"{SCHEMA}.{layout.table} AS v WHERE v.{AS_OF} = {layout.row_end - 1}"
        found = self._numbers(shard, f"SELECT next, cycles FROM {source}")
        return (found[0], found[1]) if found else None

    # ── writing ──

    def begin(self, goal: Goal) -> None:
        def reserve_ids(transaction: ExclusiveTransaction) -> None:
            if self._storage.catalog.next_id != goal.before.next_id:
                raise InterruptedByDdl("a table has been created")
            self._storage.change_catalog(lambda catalog: replace(catalog, next_id=goal.after.next_id))
            self._commit()

        self._after = goal.after
        self._exclusively(reserve_ids)  # the rows are hashed with their tables' physical names

    def fill(self, table: Table, rows: Batches) -> None:
        session, names = self._session, stored_names(table)
        number = self._shadow_ids[table.id] = shadow_id()
        plan = rebuilt_tables.shadow_of(table, number, ddl_context(session))
        timeout_s = float(session.variables.values["innodb_lock_wait_timeout"])
        terms = TransactionOptions(Isolation.READ_COMMITTED, lock_wait_timeout_s=timeout_s, watch=session.watch, alone=True)
        for shard, shadows in zip(self._storage.shards, self._shadows, strict=False):
            shadows.append(shard.filled_shadow(plan, terms, shadows[-1] if shadows else None))
        divided, written = by_shard(self._after, table), rebuilt_tables.written_names(table)
        with as_ddl_errors(lambda sql: (), self._after, self._after):
            try:
                for shadows in self._shadows:
                    shadows[-1].fill(())
                for batch in rows:
                    for at, part in divided(batch):
                        self._shadows[at][-1].fill(next(projected(iter([part]), names, written)))
            except EngineError as problem:
                problem.text = problem.text.replace(str(number), str(table.id))
                raise

    def install(self, goal: Goal, counters: Counters) -> Result:
        session, storage, numbers = self._session, self._storage, self._session.instance.numbers
        for shard in storage.shards:
            shard.sync()  # a shard that crashes before its commit repeats the statement from its shadows

        def cut_over(transaction: ExclusiveTransaction) -> Result:
            before = storage.catalog
            plan = rebuilt_tables.plan_of(
                before, _rebased(goal, before), ddl_context(session), self._shadow_ids, counters.tables, counters.sequences
            )

            def publish() -> None:
                numbers.auto_increments.forget(before, plan.catalog)
                storage.publish(plan.catalog)
                for sequence in [each for each in difference.lost(before, plan.catalog) if isinstance(each, Sequence)]:
                    numbers.sequences.forget(sequence.id)

            transaction.published = publish
            for shadows in self._shadows:
                for shadow in shadows:
                    shadow.offer()
            run_on_shards(storage, transaction, plan, range(len(storage.shards)))
            if session.statement.note is not None:
                hooks.sealed(session)
            with storage.publishing:
                return self._commit()

        return self._exclusively(cut_over)


def _rebased(goal: Goal, latest: Catalog) -> Catalog:
    """Return the latest catalog with the goal's changes.  Raise InterruptedByDdl if other DDL may bear on them."""
    entries = store.changed_entries(goal.before, goal.after)
    changed = [*difference.lost_tables(goal.before, goal.after), *difference.made_tables(goal.before, goal.after)]
    others = [*difference.lost_tables(goal.before, latest), *difference.made_tables(goal.before, latest)]
    own, names = {entry[1:3] for entry in entries}, {entry[1:3] for entry in store.changed_entries(goal.before, latest)}
    parents = [
        {(key.ref_schema, key.ref_table) for table in tables for key in table.foreign_keys} for tables in (changed, others)
    ]
    has_database = any((schema, "") in other for one, other in ((own, names), (names, own)) for schema, _ in one)
    if latest.slots != goal.before.slots or has_database or names & (own | parents[0]) or own & parents[1]:
        raise InterruptedByDdl("other DDL has come first")
    return store.with_entries(latest, entries)
