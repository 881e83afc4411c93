"""Execution of a DDL plan's script on each shard, together with the catalog rows."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from fauna.catalog import difference
from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.schema import Catalog, ScriptLine, Table
from fauna.catalog.sqlite.store import save_statements
from fauna.daemon_pool import DaemonPool
from fauna.ddl.planned import DdlPlan
from fauna.errors import SqlError
from fauna.operating_system import processors
from fauna.plan.context import current, using
from fauna.shard import atomic_ddl
from fauna.shard.engine_errors import EngineError
from fauna.shard.shard import ExclusiveTransaction, Statements
from fauna.sqltypes import Row
from fauna.txn.storage import Storage

if TYPE_CHECKING:
    from fauna.catalog.sqlite.violations import Violation


def run_on_shards(
    storage: Storage, transaction: ExclusiveTransaction, plan: DdlPlan, shards: Sequence[int], seen: Catalog | None = None
) -> None:
    """Run the script in `transaction`, which has locked these shards.  `seen` is the catalog including temporary tables."""
    before, after = storage.catalog, plan.catalog
    named = (seen or before, after.with_temporaries(plan.temporaries)) if plan.temporaries else (before, after)  # for errors
    changed = _changed_tables(before, after)
    if plan.commits:
        transaction.lock_tables({"catalog_meta", *changed, *_parents(before, after)}, _replaced(before, after))
    if len(storage.shards) == 1 or not plan.commits:
        saved = save_statements(before, after) if plan.commits else ()
        _run_script(transaction.writer(SINGLE_SHARD), [*plan.script, *saved], changed, *named)
        return
    first, elsewhere = list(plan.script), atomic_ddl.of_other_shards(plan.script)
    from fauna.session.ddl import changed_shard_key
    from fauna.session.ddl.broadcast_copies import corrections
    from fauna.session.ddl.gathered_rows import gathering

    gathered = gathering(before, plan, transaction, len(shards))
    if gathered is not None:
        first, elsewhere = [*gathered.first, *first], [*gathered.others, *elsewhere]
    if len(elsewhere) == len(plan.script) > 0 and all(sql.startswith("CREATE INDEX ") for sql, _ in elsewhere):
        _make_indexes([transaction.writer(shard) for shard in shards], plan.script, changed, before, after)
    else:
        for shard in shards:
            _run_script(transaction.writer(shard), first if shard == SINGLE_SHARD else elsewhere, changed, *named)
    moves = dict(changed_shard_key.moves(before, after, transaction, len(shards), gathered.copy if gathered is not None else 0))
    for shard in shards:
        if lines := corrections(before, after, transaction, shard):
            moves[shard] = [*moves.get(shard, ()), *lines]
    for shard in shards:
        script = [*moves.get(shard, ()), atomic_ddl.COUNTED]
        if shard == SINGLE_SHARD:
            script += [*save_statements(before, after), atomic_ddl.decision(elsewhere, moves)]
        _run_script(transaction.writer(shard), script, changed, before, after)


def _changed_tables(before: Catalog, after: Catalog) -> set[str]:
    """Return the physical tables in which every row counts as changed for older snapshots.

    A table that replaces another is among them: it has a new id, under which no earlier change of its rows is recorded.
    """
    lost = {table.physical for table in difference.lost_tables(before, after)}
    return lost | {table.physical for table in difference.made_tables(before, after)} if lost else lost


def _parents(before: Catalog, after: Catalog) -> set[str]:
    """Return the physical tables that gain a foreign key's children. An uncommitted deletion there has not seen that key."""
    lost, made = difference.lost_tables(before, after), difference.made_tables(before, after)
    known = {(table.origin or table.id, key.number) for table in lost for key in table.foreign_keys}
    added = [key for table in made for key in table.foreign_keys if (table.origin or table.id, key.number) not in known]
    parents = [before.referenced_by(key) for key in added]
    return {parent.physical for parent in parents if isinstance(parent, Table)}


def _replaced(before: Catalog, after: Catalog) -> set[str]:
    """Return the physical tables that a transaction which has read them could not read again."""
    pairs = [(old, after.table_by_id(old.id)) for old in difference.lost_tables(before, after)]
    return {
        old.physical
        for old, new in pairs
        if new is None or (old.schema, old.name, old.columns) != (new.schema, new.name, new.columns)
    }


def _make_indexes(
    writers: Sequence[Statements], script: Sequence[ScriptLine], changed: set[str], before: Catalog, after: Catalog
) -> None:
    """Build indexes on all shards in parallel (SQLite sorts without the GIL); raise the first error after all have finished."""
    context = current()

    def make(writer: Statements) -> None:
        with using(context):
            _run_script(writer, script, changed, before, after)

    for writer in writers:
        _run_script(writer, (), changed, before, after)
    with DaemonPool(processors(), "fauna-index") as threads:
        list(threads.map(make, writers))


def _run_script(writer: Statements, script: Sequence[ScriptLine], changed: set[str], before: Catalog, after: Catalog) -> None:
    with as_ddl_errors(lambda sql: writer.lookup(sql), before, after):
        writer.execute_ddl(script, changed)


@contextmanager
def as_ddl_errors(read: Callable[[str], Iterable[Row]], before: Catalog, after: Catalog) -> Iterator[None]:
    """Translate the errors of a DDL script.  `read` runs a query on the script's shard."""
    try:
        yield
    except SqlError as problem:
        from fauna.catalog.sqlite.violations import altering_error

        raise altering_error(problem) from None
    except EngineError as problem:
        from fauna.catalog.sqlite.violations import explain_violation

        violation = explain_violation(after, problem.text) or explain_violation(before, problem.text)
        if violation is None and problem.text == "CHECK constraint failed":
            violation = _added_check(before, after)
        if violation is None:
            raise problem.sql_error() from None
        raise _with_entry(read, violation, before) from None


def _added_check(before: Catalog, after: Catalog) -> Violation | None:
    """Return the violation of the CHECK that a column brings which is added in place."""
    from fauna.catalog.sqlite.violations import Violation
    from fauna.ddl.sqlite.rebuild import added_checks  # on first use, which keeps it out of an idle server's memory

    for table in difference.made_tables(before, after):
        old = before.table_by_id(table.id)
        for check in added_checks(old, table) if old is not None else ():
            return Violation("check", table, check=check)
    return None


def _with_entry(read: Callable[[str], Iterable[Row]], violation: Violation, before: Catalog) -> SqlError:
    """Return the error of a violation, with the entry if it is a duplicate that can be found."""
    from fauna.catalog.sqlite.violations import duplicate_queries

    for query, typed in duplicate_queries(violation, before):
        try:
            rows = list(read(query))
        except EngineError, SqlError:
            continue
        if rows:
            return typed.to_error(rows[0], altering=True)
    return violation.to_error(altering=True)
