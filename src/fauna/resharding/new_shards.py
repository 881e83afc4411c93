"""Creation of a new shard's file, with the same tables as the others, all empty except the broadcast tables.

The file is built in an exclusive transaction, and belongs to the database once the catalog says so. A file that a
crash left before that is recreated.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from fauna.catalog.foreign_keys import triggers
from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Catalog, ScriptLine, Table
from fauna.catalog.sqlite.store import save_statements
from fauna.errors import error, unsupported
from fauna.execute.engine import COMPILER
from fauna.shard import atomic_ddl
from fauna.shard.chained import ChainedShard
from fauna.shard.shard import Isolation, Shard, TransactionOptions, locked
from fauna.sql.distribute.place import rows_move
from fauna.sqltypes import MustWait
from fauna.txn.storage import Storage

_ROWS: Final = 500
# The engine creates its own tables of statistics, and those behind a full-text or spatial index.
_SCHEMA: Final = (
    "SELECT name, sql FROM sqlite_schema WHERE sql IS NOT NULL AND name NOT GLOB 'i*_*_*' AND name NOT GLOB 'sqlite_*' "
    "ORDER BY rowid"
)


def broadcast_tables(catalog: Catalog) -> list[Table]:
    """Return the broadcast tables."""
    return [table for table in catalog.tables() if placement_of(table).kind == "BROADCAST"]


def single_shard_triggers(before: Catalog, after: Catalog) -> list[str]:
    """Return the triggers that enforce foreign keys on a single shard and are not used with several.

    Raise error 1235 for a foreign key that is not supported with several shards.
    """
    for table in after.tables():
        for key in table.foreign_keys:
            if any(table.by_name[name.lower()].generated for name in key.columns):
                raise unsupported("a foreign key on a generated column, with several shards")
    kept = triggers(after)
    return [name for name in triggers(before) if name not in kept]


def may_have_shards(catalog: Catalog, shards: int) -> None:
    """Raise error 1235 if the catalog cannot be used with this many shards."""
    single_shard_triggers(catalog, catalog.with_slots(catalog.slots.grown(shards)))


def add_shards(storage: Storage, shards: int, lock_wait_timeout_s: float) -> None:
    """Add shards, which own no slots, until there are `shards`.

    Raise error 1205 or 1213 if open transactions have written a broadcast table or, with only one shard, any table.
    """
    alone = len(storage.shards) == 1
    transaction = storage.engine.begin_exclusive(TransactionOptions(Isolation.READ_COMMITTED, False, lock_wait_timeout_s))
    new: list[ChainedShard] = []
    try:
        try:
            writers = [transaction.writer(number) for number in range(len(storage.shards))]
            before = storage.catalog  # no DDL can run now
            written = [table.physical for table in (before.tables() if alone else broadcast_tables(before))]
            for writer in writers:
                writer.execute_ddl((), written)
            after = before.with_slots(before.slots.grown(shards))
            drops = single_shard_triggers(before, after)
            for number in range(len(storage.shards), shards):
                new.append(storage.make_shard(number))
                fill(new[-1], storage.shards[-1], before, drops)
            script = [(f"DROP TRIGGER {name}", ()) for name in drops]
            writers[SINGLE_SHARD].execute_ddl([*script, *save_statements(before, after)])
        except MustWait as waiting:
            waiting.ticket.wait()
            raise error("LOCK_DEADLOCK") from None
        transaction.published = lambda: storage.add_shards(new, after)
        transaction.commit().wait()
    except BaseException:
        transaction.rollback()
        for shard in new:
            if shard not in storage.shards:
                shard.close()
        raise


def fill(new: Shard, model: Shard, catalog: Catalog, without: Sequence[str]) -> None:
    """Give `new`, which has only the system tables, the schema and broadcast rows of `model`.

    `model` must match the catalog and have no writers. Its temporary tables and the triggers in `without` are skipped.
    """
    present_names = {str(row[0]) for row in _read(new, _SCHEMA)} | set(without)
    script: list[ScriptLine] = [(str(sql), ()) for name, sql in _read(model, _SCHEMA) if str(name) not in present_names]
    script = atomic_ddl.of_other_shards(script)
    count = int(str(_read(model, "SELECT count FROM definition_count")[0][0]))
    branch = locked(new)
    branch.statements.execute_ddl([*script, ("UPDATE definition_count SET count = ?1", (count,))], ())
    for table in broadcast_tables(catalog):
        move = rows_move(COMPILER, table)
        rows = model.autocommit_query(move.all_rows, (), inline=False)
        try:
            while batch := rows.fetch(_ROWS):
                branch.statements.write_many(move.insert, batch)
        finally:
            rows.close()
    branch.commit().wait()


def _read(shard: Shard, sql: str) -> Sequence[tuple[object, ...]]:
    rows: Iterable[tuple[object, ...]] = shard.autocommit_query(sql, (), inline=False)
    return list(rows)
