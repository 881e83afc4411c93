"""The SQLite script that installs a rebuild's goal, and the shadow tables that stand in for its long statements."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from fauna.catalog import difference
from fauna.catalog.lineage import lineage
from fauna.catalog.schema import Catalog, ScriptLine, Sequence, Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.drop import with_new_id
from fauna.ddl.planned import DdlContext, DdlPlan
from fauna.ddl.sequences import create_storage
from fauna.ddl.sqlite import tables
from fauna.shard.shadow import ShadowPlan
from fauna.sqltypes import INT64_MAX


def written_names(table: Table) -> list[str]:
    """Return the physical names of the values that a shadow is given for each row."""
    return [*[ROWID] * (table.rowid_column is None), *[column.physical for column in table.columns if not column.generated]]


def shadow_of(table: Table, number: int, context: DdlContext) -> ShadowPlan:
    """Plan the shadow, with the id `number`, that becomes `table`."""
    shadow, names = replace(with_new_id(table, number), origin=lineage(table)), written_names(table)
    create = tuple([sql for sql, _ in (tables.create_table(shadow, context), *_indexes(shadow, in_shadow=True))])
    insert = f"INSERT INTO {shadow.physical}({', '.join(names)}) VALUES ({', '.join('?' * len(names))})"
    rowid = names.index(table.rowid_column.physical if table.rowid_column is not None else ROWID)
    is_computed = any(column.generated for column in table.columns)
    skipped = frozenset([_from_shadow(table, number)[0]])
    return ShadowPlan(number, table.id, "", create, (), insert, "", True, skipped, (), rowid, not is_computed)


def _indexes(table: Table, *, in_shadow: bool) -> list[ScriptLine]:
    """Return the B-tree indexes, which a shadow has, or else the statements of the others."""
    return [line for line in tables.create_indexes(table) if line[0].startswith(("CREATE INDEX", "CREATE UNIQUE")) == in_shadow]


def _from_shadow(table: Table, number: int) -> ScriptLine:
    """Return the statement that only crash recovery runs."""
    names = ", ".join(written_names(table))
    return f"INSERT INTO {table.physical}({names}) SELECT {names} FROM t{number}", ()


def plan_of(
    before: Catalog, after: Catalog, context: DdlContext, shadows: Mapping[int, int], counters: Mapping[int, int],
    sequences: Mapping[int, tuple[int, int]],
) -> DdlPlan:  # fmt: skip
    """Plan the change from one catalog to another.  The mappings are by the ids of the new tables and sequences."""
    work, made = DdlWork(before, context), difference.made(before, after)
    work.catalog = after
    for relation in made:
        if isinstance(relation, Sequence) and relation.id in sequences:
            work.script += create_storage(relation, *sequences[relation.id])
        elif isinstance(relation, Table) and relation.id in shadows:
            work.script += [tables.create_table(relation, context), *_indexes(relation, in_shadow=True)]
            work.script += [_from_shadow(relation, shadows[relation.id]), *_indexes(relation, in_shadow=False)]
            work.script += tables.raise_auto_increment(relation, min(counters.get(relation.id, 1), INT64_MAX))
        elif isinstance(relation, Table) and (old := before.table_by_id(relation.id)) is not None:
            work.script += [line for each in old.indexes if each not in relation.indexes for line in tables.drop_index(each)]
    kept = {relation.id for relation in made if isinstance(relation, (Table, Sequence))}
    for relation in difference.lost(before, after):
        if isinstance(relation, Table) and relation.id not in kept:
            work.script += tables.drop_table(relation)
        elif isinstance(relation, Sequence) and relation.id not in kept:
            work.script.append((f"DROP TABLE {relation.physical}", ()))
    return work.finish()
