"""The steps that FLASHBACK TABLE and FLASHBACK TRANSACTION share."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Table, is_reserved
from fauna.errors import SqlError, unsupported
from fauna.parser import ast
from fauna.result import Result
from fauna.session.audit import hooks
from fauna.session.flashback.preview import COLUMNS, LISTED, Difference, Preview
from fauna.shard.chained import ChainedShard
from fauna.shard.engine_errors import InterruptedByDdl, NoSuchObject
from fauna.shard.shard import Transaction
from fauna.sqltypes import MustWait, Row
from fauna.txn.history import Past

if TYPE_CHECKING:
    from fauna.session.flashback.shard_rows import ShardRows
    from fauna.session.state import State

CHANGES_MAX: Final = 100_000
COUNTERS: Final = "auto_increment"


@contextmanager
def own_transaction(session: State, mode: ast.FlashbackMode) -> Iterator[Transaction]:
    """Enclose one attempt of a FLASHBACK.  An error rolls it back."""
    transaction = _begin(session, mode)
    try:
        yield transaction
    except MustWait:
        raise
    except NoSuchObject as changed:  # FLASHBACK has no plan to keep, so it can always start again
        session.transactions.rollback()
        raise InterruptedByDdl(str(changed)) from None
    except BaseException:
        session.transactions.rollback()
        raise


def end_open_transaction(session: State, mode: ast.FlashbackMode) -> None:
    """Check that a FLASHBACK may run here, and commit the open transaction, as DDL does."""
    if mode.limit is not None and mode.limit > CHANGES_MAX:
        raise unsupported(f"DRY RUN with a LIMIT above {CHANGES_MAX}")
    if session.remote is not None:
        history_of(session)
    session.transactions.must_be_ordinary()
    session.transactions.must_be_outermost()
    if session.transactions.explicit:
        if mode.dry_run:
            raise SqlError(1179, "25000", "FLASHBACK … DRY RUN cannot run in a transaction; commit or roll back first")
        ended = session.transactions.commit()
        if ended is not None:
            ended.wait()


def _begin(session: State, mode: ast.FlashbackMode) -> Transaction:
    end_open_transaction(session, mode)
    with _on_cluster(session, transaction_isolation="REPEATABLE-READ"):  # there, it locks rows and gaps
        transaction = session.transactions.for_writing()
    transaction.lock()
    return transaction


def lock_tables(session: State, transaction: Transaction, tables: Iterable[Table]) -> None:
    """Keep others from writing these tables, and those that foreign keys relate to them, on every shard."""
    catalog, tables = session.storage.catalog, list(tables)
    parents = [catalog.referenced_by(key) for table in tables for key in table.foreign_keys]
    related = [*[child for table in tables for child, _ in catalog.children_of(table)], *parents]
    names = {table.physical for table in (*tables, *related) if isinstance(table, Table)}
    for shard in range(len(session.storage.shards)) if session.remote is None else ():
        transaction.writer(shard).lock_tables(names)
    session.must_be_current()


def history_of(session: State) -> Past:
    if session.instance.past is None or session.instance.chain is None or not session.instance.chain.is_kept:
        raise unsupported("FLASHBACK: this database has no chain (the commit history that --chain on keeps)")
    return session.instance.past


def chained_shards(session: State) -> Sequence[ChainedShard]:
    assert session.instance.chain is not None
    return session.instance.chain.shards()


def previewed(mode: ast.FlashbackMode, differences: Iterable[Difference]) -> Preview | None:
    """Return the preview of a dry run. Otherwise check the digest, if one is expected."""
    if mode.dry_run:
        return Preview(differences, LISTED if mode.limit is None else mode.limit)
    if mode.digest is not None:
        must_be_expected(mode, Preview(differences).digest)
    return None


def must_be_expected(mode: ast.FlashbackMode, digest: str) -> None:
    if mode.digest not in (None, digest):
        raise SqlError(
            1020, "HY000", "Record has changed since the dry run; repeat the dry run and put its new digest in the EXPECT clause"
        )


def finish(session: State, changes: int, preview: Preview | None) -> Result:
    """Commit, or for a dry run roll back: it has restored the rows only to check the constraints."""
    if preview is not None:
        session.transactions.rollback()
        return Result(COLUMNS, iter(preview.rows()), status=session.status, ready=True)
    if session.statement.note is not None:
        hooks.sealed(session)
    durable = session.transactions.end_statement()
    if session.transactions.explicit:  # with autocommit=0
        durable = session.transactions.commit()
    result = session.done(affected=changes)
    result.durable = durable
    return result


def advance_counters(session: State, transaction: Transaction, tables: Sequence[Table]) -> None:
    """Keep later rows from getting the ids of restored ones: TRUNCATE or a restart may have set the counters back."""
    numbers, shards = session.instance.numbers, session.storage.catalog.slots.shards
    for table in tables:
        if table.auto_column is not None:
            counter = numbers.auto_increments.state(table, transaction, shards)
            numbers.auto_increments.updated(table, transaction, shards)
            numbers.auto_increments.save(table, counter, transaction.writer(SINGLE_SHARD))
        if shards > 1 and table.rowid_column is None:
            numbers.row_ids.seen(table, max([highest_row_id(transaction, shard, table) for shard in range(shards)]))


def highest_row_id(transaction: Transaction, shard: int, table: Table) -> int:
    [(highest,)] = transaction.writer(shard).lookup(f"SELECT max(_rowid_) FROM {table.physical}").fetch(1)
    return highest if isinstance(highest, int) else 0


def distinct_shards(session: State, table: Table) -> range:
    """Return the shards that together hold each row of the table once."""
    return range(1 if placement_of(table).kind == "BROADCAST" else session.storage.catalog.slots.shards)


def is_restored(physical: str, table: Table | None) -> bool:
    """Return whether undoing a transaction restores a table.  Counters, sequences and audit records stay as they are."""
    is_sequence = physical[:1] == "s" and physical[1:].isdigit()
    return not (physical == COUNTERS or is_sequence or table is not None and is_reserved(table.schema))


def generated_columns(table: Table) -> set[str]:
    return {column.physical for column in table.columns if column.generated}


@contextmanager
def _on_cluster(session: State, **settings: object) -> Iterator[None]:
    """Override session variables that the row store reads."""
    values = session.variables.values
    before = {name: values[name] for name in settings}
    values.update(settings if session.remote is not None else {})
    try:
        yield
    finally:
        values.update(before)


def exchange_on_cluster(session: State, rows: ShardRows, changes: Iterable[tuple[Row | None, Row | None]]) -> None:
    """Replace each current row by its earlier form; see `ShardRows.exchange`."""
    with _on_cluster(session, foreign_key_checks=False):
        rows.exchange(changes)
