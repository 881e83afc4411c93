"""ALTER TABLE on a BROADCAST table: values that each shard has generated for itself are replaced by the first shard's.

Such values come from the default of an added column, such as `(UUID())`, and from the salt of a column that becomes HASHED.
"""

from __future__ import annotations

from fauna.catalog import difference
from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.schema import Catalog, ScriptLine, Table
from fauna.errors import unsupported
from fauna.execute.engine import COMPILER
from fauna.ir.row_statements import ReadTable
from fauna.session.ddl.changed_shard_key import ROWS_MAX
from fauna.shard.shard import Transaction
from fauna.sql.distribute.place import spread_of


def corrections(before: Catalog, after: Catalog, transaction: Transaction, shard: int) -> list[ScriptLine]:
    """Return what `shard` must run after the statement's own script, so that its copies equal those of the first shard."""
    script: list[ScriptLine] = []
    for new in difference.made_tables(before, after) if shard != SINGLE_SHARD else ():
        names = _generated_by_shard(before.relation(new.schema, new.name), new) if spread_of(after, new) == "BROADCAST" else []
        if not names:
            continue
        select = f"{COMPILER.row_statement(ReadTable(new, (*names, '_rowid_')))} ORDER BY _rowid_"
        update = f"UPDATE {new.physical} SET {', '.join([f'{name} = ?' for name in names])} WHERE _rowid_ = ?"
        first, own = (transaction.writer(each).lookup(select) for each in (SINGLE_SHARD, shard))
        script += [(update, tuple(wanted)) for wanted, found in zip(first, own, strict=False) if wanted != found]
        if len(script) > ROWS_MAX:
            raise unsupported(f"ALTER TABLE that generates random values for more than {ROWS_MAX} rows of a BROADCAST table")
    return script


def _generated_by_shard(old: object, new: Table) -> list[str]:
    """Return the physical names of the columns whose values may differ between shards.  old: None after a rename."""
    had = {column.number: column for column in old.columns} if isinstance(old, Table) else {}
    return [
        column.physical
        for column in new.columns
        if (column.default_expr and column.number not in had)
        or (column.is_hashed and not (column.number in had and had[column.number].is_hashed))
    ]
