"""FLASHBACK TRANSACTION: the cells that a commit has changed get their earlier values."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from functools import partial
from typing import TYPE_CHECKING

from fauna.access.privileges import ANY_OF_ROWS, RequiredPrivilege
from fauna.catalog.schema import Table
from fauna.execute.engine import workspace
from fauna.parser import ast
from fauna.result import Result
from fauna.session.audit import hooks
from fauna.session.evaluation import evaluate
from fauna.session.flashback import cells, changed_rows, later_columns, matching, repeated, reporting, unique_values
from fauna.session.flashback.commits import Commit, commit_named
from fauna.session.flashback.constraints import check_constraints
from fauna.session.flashback.present_rows import PresentRows
from fauna.session.flashback.preview import LISTED, Preview
from fauna.session.flashback.steps import (
    advance_counters,
    end_open_transaction,
    finish,
    history_of,
    lock_tables,
    must_be_expected,
    own_transaction,
)
from fauna.session.flashback.undo import Undo
from fauna.session.privileges.check import hide_values, must_hold
from fauna.session.privileges.row_visibility import must_see_all
from fauna.shard.scratch import Workspace
from fauna.shard.shard import Transaction
from fauna.sql.bind.secrets.messages import checks_plaintext

if TYPE_CHECKING:
    from fauna.session.state import State


def transaction(session: State, statement: ast.FlashbackTransaction) -> Result:
    name = evaluate(session, ast.Cast(statement.name, ast.TypeName("CHAR")))[1]
    end_open_transaction(session, statement.mode)
    commit = commit_named(session, "NULL" if name is None else str(name))
    if commit.changed_definitions:  # no lock is held here, and no transaction is open
        from fauna.session.rebuild.statements import undo_definitions  # most undos never need that package

        return undo_definitions(session, statement, commit)
    return _undo_rows(session, statement, commit)


def _undo_rows(session: State, statement: ast.FlashbackTransaction, commit: Commit) -> Result:
    with own_transaction(session, statement.mode) as own, _workspace(session) as space:
        lineages = changed_rows.definitions_since(session, commit.name, commit)
        undos = [Undo(space, commit.name, commit.time_us, each, session.remote is not None) for each in lineages]
        tables = [undo.table for undo in undos]
        _admit(session, own, tables)
        history_of(session).catch_up(history_of(session).now_us())  # with the commits that the locks have waited for
        changed_rows.load(session, commit, undos)
        session.watch.progress = "Comparing rows", 0.0
        parts = [(undo, PresentRows(session, own, undo)) for undo in undos]
        conflicts = _plan(session, statement, parts)
        preview = _previewed(statement, undos)
        if conflicts:
            return finish(session, 0, preview)
        for done, (_, present) in enumerate(parts):
            session.watch.progress = "Restoring rows", round(100 * done / len(parts), 3)
            present.exchange()
        count = sum([reporting.count(undo, "applies") for undo in undos])
        check_constraints(session, own, tables, partial(_has_changed, undos))
        if preview is None and session.remote is None:
            advance_counters(session, own, tables)
    result = finish(session, count, preview)
    if preview is None and count:
        history_of(session).undone.put(commit.time_us, True)
    return result


@contextmanager
def _workspace(session: State) -> Iterator[Workspace]:
    try:
        with closing(workspace(session.instance.configure, session.watch)) as space:
            yield space
    finally:
        session.watch.progress = None


def _admit(session: State, own: Transaction, tables: Sequence[Table]) -> None:
    """Check the session's privileges on the tables, and lock them."""
    for table in tables:
        must_hold(session, [RequiredPrivilege(privilege, table.schema, table.name) for privilege in ANY_OF_ROWS])
    must_see_all(session, tables, "FLASHBACK")
    if any(map(checks_plaintext, tables)):
        hide_values(session)
    if session.instance.audit.rules.on:
        hooks.writes(session, tables)
    lock_tables(session, own, tables)


def _plan(session: State, statement: ast.FlashbackTransaction, parts: Sequence[tuple[Undo, PresentRows]]) -> int:
    """Decide what each row becomes.  Return the number of conflicts that stop the undo, which only a dry run survives."""
    skips, undos, samples = statement.on_conflict == "SKIP", [undo for undo, _ in parts], []
    for undo, present in parts:
        samples.append(repeated.Sample(undo))
        later_columns.convert(session, undo)
        matching.match(session, undo, present)
        for sql in cells.deciding(undo, skips=skips, misses_are_conflicts=matching.has_other_key(undo)):
            undo.space.run(sql)
    repeated.must_not_be_undone(session, samples)
    for sample in samples:
        repeated.pass_over_returned_rows(session, sample)
    conflicts = 0 if statement.on_conflict else sum([reporting.count(undo, "conflict") for undo in undos])
    if conflicts and not statement.mode.dry_run:
        raise reporting.conflict_error(undos, conflicts)
    repeated.must_have_work(undos)
    for undo, present in parts:
        if not conflicts:
            reporting.must_be_writable(undo)
        _compute(session, undo, present)
        if not conflicts:
            unique_values.check(undo, present, skips=skips)
            present.assign_row_ids()
    return conflicts


def _compute(session: State, undo: Undo, present: PresentRows) -> None:
    """Give the targets the values that follow from their others."""
    auto = undo.table.auto_column
    if auto is not None and auto.physical in undo.opaque:
        undo.space.run(cells.numbering(undo, auto, present.highest(auto.physical)))
    if any(column.generated for column in undo.columns):
        later_columns.generate(session, undo)


def _has_changed(undos: Sequence[Undo], table: Table, columns: Sequence[str]) -> bool:
    undo = next(each for each in undos if each.table.id == table.id)
    names = [column.physical if column is not None else "" for column in map(table.column, columns)]
    return bool(undo.value(f"{cells.differing_rows(undo, names)} LIMIT 1"))


def _previewed(statement: ast.FlashbackTransaction, undos: Sequence[Undo]) -> Preview | None:
    """Return the preview of a dry run.  Otherwise check the digest, if one is expected."""
    mode = statement.mode
    if not mode.dry_run and mode.digest is None:
        return None
    preview = Preview(listed=0 if not mode.dry_run else LISTED if mode.limit is None else mode.limit)
    preview.settles_conflicts = bool(statement.on_conflict)
    for undo in undos:
        reporting.describe(undo, preview)
    must_be_expected(mode, preview.digest)
    return preview if mode.dry_run else None
