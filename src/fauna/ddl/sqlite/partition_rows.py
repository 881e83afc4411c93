"""Script statements that delete a partition's rows, or move rows between a partition and a table.

Rows stay on their shards, so both tables must have the same placement.  Rows that leave a partition keep their hidden ids,
because the receiving table has no other rows.  Rows that enter get new ids, interleaved across the shards.  Conditions are
MySQL text.
"""

from __future__ import annotations

from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.sqlite.dropped_columns import filler_literals, filler_names
from fauna.ddl import foreign_keys
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.sqlite import tables
from fauna.ddl.sqlite.partitions import compiled, guard
from fauna.errors import error, unsupported
from fauna.parser import ast

_SHARD = "(SELECT CAST(value AS INTEGER) FROM fauna_meta WHERE key = 'shard')"


def must_get_exchangeable_table(work: DdlWork, table: Table, name: ast.TableName) -> Table:
    """Return the named table after checking that its rows could be those of a partition."""
    other = work.must_get_table(name)
    if other.temporary:
        raise error("PARTITION_EXCHANGE_TEMP_TABLE", other.name)
    if other.id == table.id or (other.schema, other.name) == (table.schema, table.name):
        raise error("NONUNIQ_TABLE", table.name)
    if other.partitioning is not None:
        raise error("PARTITION_EXCHANGE_PART_TABLE", other.name)
    if other.foreign_keys or list(foreign_keys.other_references(work.catalog, other)):
        raise error("PARTITION_EXCHANGE_FOREIGN_KEY", other.name)
    if table.foreign_keys and work.context.foreign_key_checks:  # nothing would check the rows that arrive
        raise error("PARTITION_EXCHANGE_FOREIGN_KEY", table.name)
    if _form(table) != _form(other):
        raise error("TABLES_DIFFERENT_METADATA")
    if work.catalog.slots.shards > 1 and _placed(table) != _placed(other):
        raise unsupported(
            "moving rows between a partition and a table with a different placement, with several shards; "
            "both tables must be sharded in the same way"
        )
    for each in (table, other):
        must_be_movable(each)
        if each.row_security.enabled:
            work.context.definer_privileges.must_govern(each)
    return other


def must_be_movable(table: Table) -> None:
    """Refuse a table with ENCRYPTED columns, because ciphertext is bound to its table."""
    if any(column.is_encrypted for column in table.columns):
        raise unsupported("moving rows with ENCRYPTED columns between a partition and a table")


def _form(table: Table) -> object:
    columns = [(c.name.lower(), c.sql_type, c.nullable, c.generated, c.secret, c.auto_increment) for c in table.columns]
    return columns, [(index.name.lower(), index.kind, index.parts) for index in table.indexes]


def _placed(table: Table) -> tuple[str, list[str]]:
    placement = placement_of(table)
    return placement.kind, [column.name.lower() for column in placement.columns]


def must_fit(work: DdlWork, table: Table, condition: str) -> None:
    """Make the script fail with error 1737 if a row does not meet the condition."""
    wrong = compiled(table, f"not coalesce({condition}, 0)", work.context)
    work.late_script += guard(f"x{table.id}", "'partition:row'", f"SELECT 1 FROM {table.physical} WHERE {wrong} LIMIT 1")


def delete(work: DdlWork, table: Table, condition: str) -> None:
    _run(work, f"DELETE FROM {table.physical} WHERE {compiled(table, condition, work.context)}")


def exchange(work: DdlWork, table: Table, condition: str, other: Table) -> None:
    kept, columns = f"x{table.id}_rows", _with_id(table)
    inside = compiled(table, condition, work.context)
    _run(work, f"CREATE TABLE {kept} AS SELECT {columns} FROM {table.physical} WHERE {inside}")
    delete(work, table, condition)
    move_in(work, table, other)
    _run(work, f"DELETE FROM {other.physical}")
    _insert(work, other, _with_id(other), columns, kept)
    _run(work, f"DROP TABLE {kept}")
    work.late_script += tables.raise_auto_increment(other, 1, other)
    if work.context.row_ids is not None and table.rowid_column is None:
        work.context.row_ids.advance_past(other, table)


def move_out(work: DdlWork, table: Table, condition: str, made: Table) -> None:
    """Move the matching rows into the new table `made`."""
    rows = f"SELECT {_with_id(table)} FROM {table.physical} WHERE {compiled(table, condition, work.context)}"
    _run(work, f"INSERT INTO {made.physical}({_with_id(made)}) {rows}")
    delete(work, table, condition)
    work.late_script += tables.raise_auto_increment(made, 1, made)


def move_in(work: DdlWork, table: Table, other: Table) -> None:
    """Copy all rows of `other` into `table`."""
    targets, values = _columns(table), _columns(other)
    if (row_id := _new_row_id(work, table, other)) is not None:
        targets, values = f"{targets}, {ROWID}", f"{values}, {row_id}"
    _insert(work, table, targets, values, other.physical)
    work.late_script += tables.raise_auto_increment(table, 1, table)


def _new_row_id(work: DdlWork, table: Table, other: Table) -> str | None:
    """Return the SQL for an incoming row's id, or None if SQLite's own numbering suffices."""
    shards, placement = work.catalog.slots.shards, placement_of(table)
    if shards == 1 or table.rowid_column is not None or placement.kind == "SINGLE" or work.context.row_ids is None:
        return None
    first = work.context.row_ids.take_for_rows(table, other)
    if first is None:
        return None
    if placement.kind == "BROADCAST":
        return f"{first} + row_number() OVER (ORDER BY rowid)"
    if not placement.columns:  # the id determines the row's shard
        raise unsupported("moving rows into a partition of a table without a primary key, with several shards")
    return f"{first} + row_number() OVER (ORDER BY rowid) * {shards} + {_SHARD}"


def _columns(table: Table) -> str:
    return ", ".join([column.physical for column in table.columns if not column.generated])


def _with_id(table: Table) -> str:
    return _columns(table) if table.rowid_column is not None else f"{_columns(table)}, {ROWID}"


def _insert(work: DdlWork, table: Table, targets: str, values: str, source: str) -> None:
    targets, values = ", ".join([targets, *filler_names(table)]), ", ".join([values, *filler_literals(table)])
    _run(work, f"INSERT INTO {table.physical}({targets}) SELECT {values} FROM {source}")


def _run(work: DdlWork, sql: str) -> None:
    work.late_script.append((sql, ()))
