"""ALTER TABLE whose result depends on the order of all rows: AUTO_INCREMENT numbering, and IGNORE with a unique key.

With several shards the rows are first gathered on the first shard, which copies them as a single shard would.
`changed_shard_key` then sends each row to its shard.  All of it is part of the DDL statement.
"""

from __future__ import annotations

from fauna.catalog.schema import Catalog, ScriptLine, Table
from fauna.ddl.planned import DdlPlan
from fauna.errors import unsupported
from fauna.execute.engine import COMPILER
from fauna.ir.row_statements import AddRow, ReadTable
from fauna.nodes import immutable
from fauna.session.ddl.changed_shard_key import ROWS_MAX
from fauna.shard.shard import Transaction
from fauna.sql.distribute.place import spread_of, written_names


@immutable
class Gathering:
    """The statements that gather rows before the DDL script: `first` on the first shard, `others` on the rest.

    `copy` is the id of the table that then has all rows.
    """

    first: list[ScriptLine]
    others: list[ScriptLine]
    copy: int


def gathering(before: Catalog, plan: DdlPlan, transaction: Transaction, shards: int) -> Gathering | None:
    """Return how to gather the rows of the table that `plan` copies in order; None if each shard can copy its own."""
    ordered = plan.ordered_copy
    if ordered is None or spread_of(before, ordered.old) != "HASH":
        return None
    old = ordered.old
    if not any(_count(transaction, shard, old, ordered.condition) for shard in range(shards)):
        return None
    if sum([_count(transaction, shard, old, "1") for shard in range(1, shards)]) > ROWS_MAX:
        raise unsupported(
            f"ALTER IGNORE or filling an AUTO_INCREMENT column in a table of more than {ROWS_MAX} rows, with several shards"
        )
    names = written_names(old)
    select, insert = COMPILER.row_statement(ReadTable(old, names)), COMPILER.row_statement(AddRow(old, names))
    rows = [row for shard in range(1, shards) for row in transaction.writer(shard).lookup(select)]
    return Gathering([(insert, tuple(row)) for row in rows], [(f"DELETE FROM {old.physical} WHERE 1", ())], ordered.copy)


def _count(transaction: Transaction, shard: int, table: Table, condition: str) -> int:
    sql = f"SELECT count(*) FROM {table.physical} WHERE {condition}"
    ((count,),) = transaction.writer(shard).lookup(sql)
    assert isinstance(count, int)
    return count
