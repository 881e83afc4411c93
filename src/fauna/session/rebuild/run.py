"""The steps of a rebuild: plan, hold the tables that it replaces, compare, fill, check foreign keys, install."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, closing
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.catalog import difference
from fauna.catalog.lineage import lineage, present_table
from fauna.catalog.schema import ForeignKey, Table
from fauna.catalog.schema import Sequence as SqlSequence
from fauna.catalog.sqlite import store
from fauna.catalog.sqlite.columns import column_class, column_collation
from fauna.ddl.rebuild.goal import Copy, Draft, Goal, OnConflict
from fauna.errors import SqlError
from fauna.parser import ast
from fauna.result import Result
from fauna.session import table_access
from fauna.session.ddl import cross_shard_keys
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.flashback.preview import COLUMNS, LISTED
from fauna.session.flashback.steps import history_of, must_be_expected
from fauna.session.rebuild import privileges
from fauna.session.rebuild.history import SiteHistory
from fauna.session.rebuild.merge import Merge
from fauna.session.rebuild.preview import Preview
from fauna.session.rebuild.rows import encrypted_for, fingerprint, projected
from fauna.session.rebuild.shadows import ShadowSite
from fauna.session.rebuild.site import Batches, Counters, Site, stored_names
from fauna.shard.scratch import Scratch

if TYPE_CHECKING:
    from fauna.session.state import State

_NAMED_MAX: Final = 10
_NO_PARENT: Final = 1452


class Request(NamedTuple):
    """A statement's wishes.

    plan          states them to a draft; it is called more than once
    if_unchanged  the error if there is nothing to do
    """

    plan: Callable[[Draft], None]
    mode: ast.FlashbackMode
    on_conflict: OnConflict = ""
    if_unchanged: SqlError | None = None


def rebuild(session: State, request: Request) -> Result:
    """Run a statement.  No transaction may be open."""
    if session.transactions.next.is_read_only:
        raise SqlError(1792, "25006", "Cannot execute statement in a READ ONLY transaction")
    table_access.must_hold_no_locks(session)
    cluster = session.instance.cluster
    opened: AbstractContextManager[Site] = cluster.rebuilding(session) if cluster is not None else closing(ShadowSite(session))
    try:
        with opened as site, ExitStack() as scratches:
            result = _Rebuild(session, site, request, scratches).run()
    finally:
        session.watch.progress = None
    result.warnings = session.diagnostics.context.warnings_count
    return result


class _Rebuild:
    def __init__(self, session: State, site: Site, request: Request, scratches: ExitStack) -> None:
        self._session, self._site, self._request, self._scratches = session, site, request, scratches
        self._merges: dict[int, Merge] = {}
        self._copied = 0
        self._history = SiteHistory(session, site, is_held=not request.mode.dry_run)

    def run(self) -> Result:
        session, site, mode = self._session, self._site, self._request.mode
        context = session.new_context(storing=True)
        context.strict = True  # no value is cut to fit
        if not mode.dry_run:
            touched = self._drafted(reads_rows=False).removed
            privileges.must_be_able_to_hold(session, touched)
            table_access.await_writing(session, [(table.schema, table.name) for table in touched])
            site.hold(touched)
        goal = self._drafted(reads_rows=True).finish()
        privileges.must_allow(session, goal)
        cross_shard_keys.check(goal.before, goal.after)
        for copy in goal.copies:
            history_of(session).check_kept(copy.source.table.id, copy.source.time_us)
        preview = self._compared(goal)
        self._must_be_wanted(goal, preview)
        for warning in goal.warnings:
            context.add(warning)
        if mode.dry_run:
            if self._request.on_conflict or not preview.total["conflicts"]:
                self._build(goal)
                self._check_foreign_keys(goal)
            rows = preview.rows(resolves_conflicts=bool(self._request.on_conflict))
            return Result(COLUMNS, iter(rows), status=session.status, ready=True)
        if not store.changed_entries(goal.before, goal.after):
            return session.done()
        self._build(goal)
        return self._carried_out(goal)

    def _drafted(self, *, reads_rows: bool) -> Draft:
        self._history.reads_rows = reads_rows
        on_conflict = self._request.on_conflict if reads_rows else "OVERWRITE"
        draft = Draft(self._site.catalog, ddl_context(self._session), self._history, on_conflict)
        self._request.plan(draft)
        return draft

    def _scratch(self) -> Scratch:
        pool = self._session.instance.means.scratches
        scratch = pool.take()
        self._scratches.callback(pool.give, scratch)
        return scratch

    # ── comparing ──

    def _compared(self, goal: Goal) -> Preview:
        """Decide the merges.  Count the other rows only if the statement shows or expects a digest."""
        session, site, mode = self._session, self._site, self._request.mode
        listed = _NAMED_MAX if not mode.dry_run else LISTED if mode.limit is None else mode.limit
        preview, is_previewed = Preview(goal, listed), mode.dry_run or mode.digest is not None
        session.watch.progress = "Comparing rows", 0.0
        for copy in goal.copies:
            if copy.present is not None and (copy.undone is not None or is_previewed):
                merge = Merge(session, site, self._scratch(), copy, self._request.on_conflict)
                merge.decide(self._history.present_rows(copy.present))
                preview.count(copy.table, merge.counts())
                preview.list_rows(merge, partial(privileges.masked, session), with_changes=mode.dry_run)
                if is_previewed:
                    preview.lose(copy.table, fingerprint(merge.sides["n"], merge.at_stake()))
                if copy.undone is not None:
                    self._merges[copy.table.id] = merge
            elif mode.dry_run:
                preview.count(copy.table, Counter(INSERT=sum(map(len, site.past_rows(copy.source)))))
        replaced = {copy.present.id for copy in goal.copies if copy.present is not None}
        for table in [each for each in goal.discarded if is_previewed and each.id not in replaced]:
            found = fingerprint(table, self._history.present_rows(table))
            preview.count(table, Counter(DELETE=found[0]))
            preview.lose(table, found)
        return preview

    def _must_be_wanted(self, goal: Goal, preview: Preview) -> None:
        request, total = self._request, preview.total
        is_idle = not (preview.definitions or +total) and len(self._merges) == len(goal.copies)
        if is_idle and request.if_unchanged is not None:
            raise request.if_unchanged
        is_settled = request.on_conflict == "OVERWRITE" or request.mode.dry_run and not request.on_conflict
        if not is_settled and any(merge.loses_later_values for merge in self._merges.values()):
            raise SqlError(
                1020, "HY000", "Record has changed since the transaction: a column that it added has been written since, and "
                "cannot be skipped; ON CONFLICT OVERWRITE drops the column with those values",
            )  # fmt: skip
        if request.mode.dry_run:
            return
        if total["conflicts"] and not request.on_conflict:
            raise SqlError(
                1020, "HY000", f"Record has changed since the transaction, in {total['conflicts']} place(s): "
                f"{'; '.join(preview.described_conflicts(_NAMED_MAX))[:300]}. DRY RUN lists them; ON CONFLICT SKIP keeps the "
                "later changes, and ON CONFLICT OVERWRITE discards them",
            )  # fmt: skip
        must_be_expected(request.mode, preview.digest)

    # ── rows ──

    def _build(self, goal: Goal) -> None:
        for merge in self._merges.values():
            merge.build(goal.after)

    def _rows(self, copy: Copy) -> Batches:
        if copy.undone is not None:
            return self._merges[copy.table.id].rows()
        return encrypted_for(copy.table, copy.source.table, self._site.past_rows(copy.source), self._session.instance.secrets)

    def _watched(self, batches: Batches, percent: float) -> Batches:
        watch = self._session.watch
        for batch in batches:
            if (reason := watch.stop_reason()) is not None:
                raise reason
            self._copied += len(batch)
            watch.progress = f"Copying rows: {self._copied:,} so far", round(percent, 3)
            yield batch

    def _unchecked(self, goal: Goal) -> Iterator[tuple[Table, ForeignKey, Table]]:
        """Yield the foreign keys to check, with their tables.  One that holds now still does if the merges do not touch it."""
        for child, key in goal.unchecked:
            parent = goal.after.referenced_by(key)
            assert isinstance(parent, Table)
            now = present_table(goal.before, child)
            parents = [goal.before.referenced_by(each) for each in now.foreign_keys if each.name == key.name] if now else []
            holds = any(isinstance(each, Table) and lineage(each) == lineage(parent) for each in parents)
            if not (
                holds and self._keeps(goal, child, key.columns, "INSERT") and self._keeps(goal, parent, key.ref_columns, "DELETE")
            ):
                yield child, key, parent

    def _keeps(self, goal: Goal, table: Table, names: tuple[str, ...], harmful: str) -> bool:
        if (merge := self._merges.get(table.id)) is None:
            return goal.before.table_by_id(table.id) is not None
        return merge.keeps_references([table.by_name[name.lower()] for name in names], harmful)

    def _check_foreign_keys(self, goal: Goal) -> None:
        copies = {copy.table.id: copy for copy in goal.copies}
        for child, key, parent in self._unchecked(goal):
            self._session.watch.progress = "Checking foreign keys", 99.0
            with cross_shard_keys.scratch_of(self._session) as scratch:
                for name, table, named in (("child", child, key.columns), ("parent", parent, key.ref_columns)):
                    columns = [table.by_name[each.lower()] for each in named]
                    scratch.make(name, [f"{each.physical} {column_class(each)}{column_collation(each)}" for each in columns])
                    present = goal.before.table_by_id(table.id)
                    rows = self._rows(copies[table.id]) if present is None else self._history.present_rows(present)
                    for batch in projected(rows, stored_names(table), [each.physical for each in columns]):
                        scratch.add(name, batch)
                try:
                    cross_shard_keys.must_have_parents(self._session, scratch, child, key, parent)
                except SqlError as problem:
                    advice = "; restore the missing parent rows first, or SET foreign_key_checks = 0" * (
                        problem.errno == _NO_PARENT
                    )
                    raise SqlError(problem.errno, problem.sqlstate, problem.message + advice) from None

    # ── installing ──

    def _carried_out(self, goal: Goal) -> Result:
        session, site = self._session, self._site
        changed = [*difference.lost(goal.before, goal.after), *difference.made(goal.before, goal.after)]
        table_access.await_writing(session, [(each.schema, each.name) for each in changed])
        site.begin(goal)
        for done, copy in enumerate(goal.copies):
            site.fill(copy.table, self._watched(self._rows(copy), 100 * done / len(goal.copies)))
            history_of(session).check_kept(copy.source.table.id, copy.source.time_us)  # again, now that the rows are read
        related = [goal.before.table_by_id(table.id) for child, _, parent in self._unchecked(goal) for table in (child, parent)]
        site.hold([*filter(None, related), *difference.lost_tables(goal.before, goal.after)])
        self._check_foreign_keys(goal)
        counters = {copy.table.id: self._counter(copy) for copy in goal.copies if copy.table.auto_column is not None}
        values = {new.id: self._sequence_value(new, source) for new, source in goal.sequences}
        result = site.install(goal, Counters(counters, values))
        if session.database is not None and session.storage.catalog.database(session.database) is None:
            session.database = None
        session.scope_changed()
        session.instance.event_runs.changed()
        result.affected_rows = self._copied
        return result

    def _counter(self, copy: Copy) -> int:
        """Return the least next AUTO_INCREMENT value.  A table that goes on never hands out a value again."""
        known = [self._site.past_counter(copy.source)] if copy.source.table.auto_column is not None else []
        if copy.present is not None and copy.present.auto_column is not None and lineage(copy.present) == lineage(copy.table):
            known.append(self._site.present_counter(copy.present))
        return max(known, default=1)

    def _sequence_value(self, new: SqlSequence, source: SqlSequence) -> tuple[int, int]:
        if (value := self._site.sequence_value(source)) is not None:
            return value
        self._session.diagnostics.context.warn(
            "UNKNOWN_ERROR", f"the last value of {source.schema}.{source.name} is not on record, so {new.name} has run out; "
            "set its next value with ALTER SEQUENCE … RESTART WITH",
        )  # fmt: skip
        return (new.minimum - 1 if new.increment < 0 else new.maximum + 1), 0
