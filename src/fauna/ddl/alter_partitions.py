"""Partition operations of ALTER TABLE, with MariaDB's errors."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Any, Final

from fauna.catalog.foreign_keys import constraint_text, naming
from fauna.catalog.partitioning import Partition, Partitioning, Place
from fauna.catalog.partitions import condition, condition_of_places
from fauna.catalog.schema import Table
from fauna.ddl.create_table import like
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.partitions import check_names, check_values, defined, numbered
from fauna.ddl.sqlite import partition_rows, tables
from fauna.ddl.sqlite.partitions import compiled, must_have_partitions
from fauna.errors import error, unsupported
from fauna.parser import ast
from fauna.parser.ast.partitions import (
    AddPartitions,
    CoalescePartitions,
    DropPartitions,
    ExchangePartition,
    PartitionDef,
    PartitionToTable,
    RebuildPartitions,
    RemovePartitioning,
    ReorganizePartitions,
    TableToPartition,
    TruncatePartitions,
)

_BY_VALUES: Final = ("RANGE", "LIST")


def altered(work: DdlWork, table: Table, action: ast.PartitionAction) -> Table:
    """Apply a partition action after the other changes to the table.  Changes to rows are added to the script."""
    if table.shard_key and isinstance(action, RemovePartitioning):
        raise unsupported("ALTER TABLE REMOVE")
    if table.partitioning is None:
        raise error("PARTITION_MGMT_ON_NONPARTITIONED")
    return _ACTIONS[type(action)](work, table, table.partitioning, action)


def _positions(by: Partitioning, names: Iterable[str]) -> list[int]:
    found = [by.find(name) for name in names]
    if None in found or len(set(found)) < len(found):
        raise error("DROP_PARTITION_NON_EXISTENT")
    return sorted([at for at in found if at is not None])


def _place(table: Table, by: Partitioning, name: str) -> Place:
    place = by.place(name)
    if place is None:
        raise error("UNKNOWN_PARTITION", name, table.name)
    return place


def _count(work: DdlWork, table: Table, where: str = "true") -> None:
    """Report the matching rows as copied in the statement's result."""
    work.count_rows = f"SELECT count(*) FROM {table.physical} WHERE {compiled(table, where, work.context)}"


def _add(work: DdlWork, table: Table, by: Partitioning, action: AddPartitions) -> Table:
    if by.method in _BY_VALUES and not action.definitions:
        raise error("PARTITIONS_MUST_BE_DEFINED", by.method)
    there = next((each.name for each in action.definitions if by.find(each.name) is not None), None)
    if action.if_not_exists and there is not None:
        work.notes.add("SAME_NAME_PARTITION", there)
        return table
    if by.method not in _BY_VALUES:
        _count(work, table)
    made = _new(work, table, by, action.definitions) or numbered(len(by.partitions), action.count or 0)
    return _with(work, table, replace(by, named=by.named or bool(action.definitions)), made, len(by.partitions))


def _new(work: DdlWork, table: Table, by: Partitioning, definitions: Sequence[PartitionDef]) -> tuple[Partition, ...]:
    """Define new partitions.  Either all partitions name their subpartitions or none does."""
    made = defined(table, definitions, by.method, by.expression, by.columns, work.context)
    if any(len(each.subs) not in (0, len(by.subs_of(by.partitions[0]))) for each in made):
        raise error("ADD_PARTITION_SUBPART")
    return tuple([replace(each, subs=by.subs_of(each)) for each in made]) if by.partitions[0].subs else made


def _with(work: DdlWork, table: Table, by: Partitioning, made: Sequence[Partition], at: int) -> Table:
    """Return the table with `made` inserted before the partition at position `at`."""
    by = replace(by, partitions=(*by.partitions[:at], *made, *by.partitions[at:]))
    sub = by.subpartitioning
    if sub is not None and any(each.subs for each in made):
        named = tuple([replace(each, subs=by.subs_of(each)) for each in by.partitions])
        by = replace(by, partitions=named, sub=sub._replace(each=0).text())
    check_names(by)
    check_values(table, by, work.context)
    return replace(table, partitioning=by)


def _drop(work: DdlWork, table: Table, by: Partitioning, action: DropPartitions) -> Table:
    if by.method not in _BY_VALUES:
        raise error("ONLY_ON_RANGE_LIST_PARTITION", "DROP")
    names = [name for name in action.names if not action.if_exists or by.find(name) is not None]
    if len(names) < len(action.names):
        work.notes.add("DROP_PARTITION_NON_EXISTENT")
    gone = _positions(by, names)
    if len(gone) == len(by.partitions):
        raise error("DROP_LAST_PARTITION")
    if gone:
        _must_be_unreferenced(work, table)
        partition_rows.delete(work, table, condition(by, gone))
    return replace(table, partitioning=_without(by, gone))


def _must_be_unreferenced(work: DdlWork, table: Table) -> None:
    """Refuse to remove rows that others may refer to, as TRUNCATE does, because no foreign key action would run."""
    for child, key in work.catalog.children_of(table) if work.context.foreign_key_checks else ():
        raise naming(error("TRUNCATE_ILLEGAL_FK", constraint_text(child, key, whole_parent=True)), child, key)


def _without(by: Partitioning, positions: Iterable[int]) -> Partitioning:
    gone = set(positions)
    return replace(by, partitions=tuple([each for at, each in enumerate(by.partitions) if at not in gone]))


def _truncate(work: DdlWork, table: Table, by: Partitioning, action: TruncatePartitions) -> Table:
    places = [_place(table, by, name) for name in action.names]
    _must_be_unreferenced(work, table)
    partition_rows.delete(work, table, condition_of_places(by, places) if places else "true")
    return replace(table, partitioning=replace(by))


def _reorganize(work: DdlWork, table: Table, by: Partitioning, action: ReorganizePartitions) -> Table:
    old = _positions(by, action.names)
    if not old:
        raise error("DROP_PARTITION_NON_EXISTENT")
    if by.method not in _BY_VALUES and len(action.definitions) != len(old):
        raise error("REORG_HASH_ONLY_ON_SAME_NO")
    if old != list(range(old[0], old[-1] + 1)) and by.method != "LIST":
        raise unsupported("REORGANIZE of partitions that are not consecutive")
    made = _new(work, table, by, action.definitions)
    new = _with(work, table, replace(_without(by, old), named=True), made, old[0])
    if by.method == "RANGE" and old[-1] + 1 < len(by.partitions) and made[-1].values != by.partitions[old[-1]].values:
        raise error("REORG_OUTSIDE_RANGE")
    _count(work, table, condition(by, old))
    work.late_script += must_have_partitions(new, work.context)
    return new


def _coalesce(work: DdlWork, table: Table, by: Partitioning, action: CoalescePartitions) -> Table:
    if by.method in _BY_VALUES:
        raise error("COALESCE_ONLY_ON_HASH_PARTITION")
    if action.count >= len(by.partitions):
        raise error("DROP_LAST_PARTITION")
    _count(work, table)
    return replace(table, partitioning=replace(by, partitions=by.partitions[: len(by.partitions) - action.count]))


def _remove(work: DdlWork, table: Table, by: Partitioning, action: RemovePartitioning) -> Table:
    _count(work, table)
    return replace(table, partitioning=None)


def _rebuild(work: DdlWork, table: Table, by: Partitioning, action: RebuildPartitions) -> Table:
    """Only count the rows, because a partition has no file of its own to rebuild."""
    positions = _positions(by, action.names)
    _count(work, table, condition(by, positions) if positions else "true")
    return table


def _exchange(work: DdlWork, table: Table, by: Partitioning, action: ExchangePartition) -> Table:
    """Swap the rows of a partition with those of a table that has the same structure."""
    place = _place(table, by, action.name)
    other = partition_rows.must_get_exchangeable_table(work, table, action.table)
    if by.sub and place.sub is None:
        raise error("PARTITION_INSTEAD_OF_SUBPARTITION")
    inside = condition_of_places(by, [place])
    if action.validation or by.refuses:
        partition_rows.must_fit(work, other, inside if action.validation else condition(by, range(len(by.partitions))))
    _must_be_unreferenced(work, table)
    partition_rows.exchange(work, table, inside, other)
    work.put(replace(other))  # its rows change
    return replace(table, partitioning=replace(by))


def _to_table(work: DdlWork, table: Table, by: Partitioning, action: PartitionToTable) -> Table:
    """Move a partition's rows to a new table, and drop the partition."""
    _must_convert(by)
    gone = _positions(by, [action.name])
    if len(by.partitions) == 1:
        raise error("DROP_LAST_PARTITION")
    schema = work.writable_schema(action.table)
    work.check_name(action.table.name)
    if work.is_taken(schema, action.table.name):
        raise error("TABLE_EXISTS", action.table.name)
    made = replace(like(work, table, schema, action.table.name), partitioning=None)
    partition_rows.must_be_movable(table)
    _must_be_unreferenced(work, table)
    work.put(made)
    work.script += tables.create_whole(made, work.context)
    partition_rows.move_out(work, table, condition(by, gone), made)
    return replace(table, partitioning=_without(by, gone))


def _to_partition(work: DdlWork, table: Table, by: Partitioning, action: TableToPartition) -> Table:
    """Move a table's rows to a new partition, and drop the table."""
    _must_convert(by)
    other = partition_rows.must_get_exchangeable_table(work, table, action.table)
    new = _with(work, table, by, _new(work, table, by, [action.definition]), len(by.partitions))
    assert new.partitioning is not None
    partition_rows.must_fit(work, other, condition(new.partitioning, [len(by.partitions)]))
    partition_rows.move_in(work, table, other)
    work.remove(other)
    work.late_script += tables.drop_table(other)
    return new


def _must_convert(by: Partitioning) -> None:
    if by.method not in _BY_VALUES:
        raise error("ONLY_ON_RANGE_LIST_PARTITION", "CONVERT")
    if by.sub:
        raise error("PARTITION_CONVERT_SUBPARTITIONED")


_ACTIONS: Final[dict[type, Callable[[DdlWork, Table, Partitioning, Any], Table]]] = {
    AddPartitions: _add,
    DropPartitions: _drop,
    TruncatePartitions: _truncate,
    ReorganizePartitions: _reorganize,
    CoalescePartitions: _coalesce,
    RemovePartitioning: _remove,
    RebuildPartitions: _rebuild,
    ExchangePartition: _exchange,
    PartitionToTable: _to_table,
    TableToPartition: _to_partition,
}
ACTIONS: Final = tuple(_ACTIONS)
