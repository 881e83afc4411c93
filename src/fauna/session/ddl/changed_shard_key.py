"""ALTER TABLE that changes the shard key: after each shard has copied its own rows, misplaced rows move to their shards.

The moves are part of the DDL script, so a shard that crashed before its commit replays them.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from typing import Final

from fauna.catalog import difference
from fauna.catalog.placement import keeps_rows_on_shards
from fauna.catalog.schema import Catalog, ScriptLine, Table
from fauna.errors import unsupported
from fauna.execute.engine import COMPILER
from fauna.ir.row_statements import ReadTable
from fauna.shard.shard import Transaction
from fauna.sql.distribute.place import row_move, spread_of, written_names

ROWS_MAX: Final = 100_000
"""The maximum number of rows that one DDL statement moves."""


def moves(
    before: Catalog, after: Catalog, transaction: Transaction, shards: int, gathered: int
) -> Mapping[int, list[ScriptLine]]:
    """Return the statements that each shard runs after the DDL script to put all rows on their shards.

    `gathered` is the id of a table whose rows are all on the first shard, or 0.
    """
    if shards == 1:
        return {}
    lines: dict[int, deque[ScriptLine]] = {}
    count = 0
    for new in difference.made_tables(before, after):
        old = before.relation(new.schema, new.name)
        if spread_of(after, new) != "HASH":
            continue
        if new.id != gathered and (not isinstance(old, Table) or keeps_rows_on_shards(old, new)):
            continue
        move = row_move(COMPILER, after, new, ())
        select = COMPILER.row_statement(ReadTable(new, ("_rowid_", *written_names(new))))
        for shard in range(shards):
            for rowid, *row in list(transaction.writer(shard).lookup(select)):
                key = [row[position] for position in move.positions] or [rowid]
                target_shard = move.shard_of(key)
                if target_shard != shard:
                    count += 1
                    lines.setdefault(shard, deque()).appendleft((move.delete, (rowid,)))
                    lines.setdefault(target_shard, deque()).append((move.insert, tuple(row)))
                if count > ROWS_MAX:
                    raise unsupported(
                        f"changing the shard key of a sharded table with more than {ROWS_MAX} rows; copy the rows to a new table"
                    )
    return {shard: list(own) for shard, own in lines.items()}


def has_rows(transaction: Transaction, table: Table, shards: int) -> bool:
    sql = f"SELECT 1 FROM {table.physical} LIMIT 1"
    return any(transaction.writer(shard).lookup(sql).fetch(1) for shard in range(shards))
