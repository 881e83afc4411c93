"""Planning of point writes, which read and write one row by key in separate statements; see `plan.writing.PointWrite`."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from fauna.catalog.expressions import names_in
from fauna.catalog.foreign_keys import parent_of, search_value
from fauna.catalog.schema import Catalog, Column, ForeignKey, Table
from fauna.ir.expressions import BoundSelect, Const, Op, ParamSource, SessionValue, Slot, TableSource, Typed
from fauna.ir.row_statements import DeleteRow, SetValues, is_on_update
from fauna.ir.statements import ChangedRow, Named, Sets
from fauna.parser import parse_expression
from fauna.plan.parameters import ShardStatement, value_of
from fauna.plan.writing import KeyedInsert, PointWrite, UniqueUpdate
from fauna.shard.shard import NewRow, ParentKey
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.subqueries import is_unique_lookup
from fauna.sql.bind.expressions.volatile import any_volatile
from fauna.sql.bind.queries.access import access_rules
from fauna.sql.bind.queries.locked_rows import row_numbers
from fauna.sql.distribute.place import is_spread, placed_by, row_place
from fauna.sqltypes import Stored


def point_insert(
    context: BindContext, table: Table, written: Sequence[Column], values: Sequence[Typed], sql: str
) -> PointWrite | None:
    """Plan a single-row INSERT as a point write; None if it does not qualify."""
    key, catalog = table.rowid_column, context.catalog
    if key is None or context.remote or not _writes_alone(catalog, table):
        return None
    if is_spread(catalog, table) and not placed_by(catalog, table, key):
        return None
    value = values[written.index(key)]
    if not isinstance(value, (Slot, Const, SessionValue)):
        return None
    find = context.compiler.statement(Named(TableSource(table, "a0", table.name), value))
    given = _given(zip(written, values, strict=True))
    return PointWrite(table.physical, value_of(value), value, find, sql, _required(written), _shard_of(catalog, table), given)


def keyed_insert(context: BindContext, table: Table, written: Sequence[Column]) -> KeyedInsert | None:
    """Plan a single-row INSERT whose foreign keys are all enforced by triggers as a point write; None if it does not qualify."""
    catalog = context.catalog
    if context.remote or table.temporary or is_spread(catalog, table) or not _has_no_rules(table, table.columns):
        return None
    parents = []
    for key in table.foreign_keys:
        parent = _parent_key(catalog, table, key)
        if parent is None:
            return None
        parents.append(parent)
    names = (*[each.physical for each in written], *[each.physical for each in table.dropped_columns])
    fillers = tuple([each.filler for each in table.dropped_columns])
    return KeyedInsert(NewRow(table.physical, names, tuple(parents), fillers), _required(written))


def _parent_key(catalog: Catalog, table: Table, key: ForeignKey) -> ParentKey | None:
    """Describe a foreign key; None unless its parent exists and is searched for the child's values as they are stored."""
    parent = parent_of(table, key, catalog)
    if parent is None:
        return None
    columns, referenced = [], []
    for name, ref_name in zip(key.columns, key.ref_columns, strict=True):
        column, target = table.by_name[name.lower()], parent.column(ref_name)
        if target is None or search_value((table, column), "?", (parent, target)) != "?":
            return None
        columns.append(column.physical)
        referenced.append(target.physical)
    return ParentKey(tuple(columns), parent.physical, tuple(referenced))


def point_update(context: BindContext, source: TableSource, sets: Sets, where: Typed | None) -> PointWrite | None:
    table, catalog = source.table, context.catalog
    columns = tuple([column for column, _ in sets])
    rowid = _fixed_rowid(source, where)
    if rowid is None or where is None or context.remote or not _is_found_by_rowid(catalog, table):
        return None
    if not _has_no_rules(table, columns) or _keys_among(catalog, table, columns):
        return None
    find = context.compiler.statement(ChangedRow(source, sets, where))
    write = context.compiler.row_statement(SetValues(table, columns))
    given, shard_of = _given(sets), _shard_of(catalog, table)
    return PointWrite(table.physical, value_of(rowid), rowid, find, write, _required(columns), shard_of, given)


def unique_update(context: BindContext, source: TableSource, sets: Sets, where: Typed | None) -> UniqueUpdate | None:
    table, assigned = source.table, [column for column, _ in sets]
    if where is None or not finds_unique_row(context, BoundSelect((), source, where)) or not _has_no_rules(table, assigned):
        return None
    keys = _keys_among(context.catalog, table, assigned)
    columns = tuple([column for column in assigned if column not in keys])
    if not columns or any(column in keys and is_on_update(value) for column, value in sets):
        return None
    write = context.compiler.row_statement(SetValues(table, columns))
    select = context.compiler.statement(ChangedRow(source, sets, where, finds=True, keys=keys))
    return UniqueUpdate(select, write, _required(columns))


def unique_delete(context: BindContext, source: TableSource, where: Typed | None) -> str:
    """Return the DELETE by rowid for a row that a unique key finds and that no row can refer to; otherwise ""."""
    table = source.table
    if not _has_no_rules(table, ()) or context.catalog.children_of(table):
        return ""
    return context.compiler.row_statement(DeleteRow(table)) if finds_unique_row(context, BoundSelect((), source, where)) else ""


def unique_read(context: BindContext, select: BoundSelect) -> ShardStatement | None:
    """Plan FOR UPDATE of one row by a unique key as a query that also returns the rowid; None if it does not qualify.

    That query runs before the row is locked, and its result may be discarded, so its values must have no effects.
    """
    source = select.source
    if not isinstance(source, TableSource) or select.aggregate or select.distinct or not finds_unique_row(context, select):
        return None
    if any(isinstance(node, Op) and not node.deterministic for node in everything(replace(select, where=None))):
        return None
    return context.compiler.statement(replace(select, outputs=(*select.outputs, *row_numbers(select, [source]).outputs)))


def finds_unique_row(context: BindContext, select: BoundSelect) -> bool:
    """Tell whether the query reads only one row of the first shard, by a unique key, and can search for it twice."""
    source = select.source
    if context.remote or not isinstance(source, TableSource) or is_spread(context.catalog, source.table):
        return False
    if context.needed.functions or context.needed.hashes.any or context.times.moments or source.table.temporary:
        return False
    return is_unique_lookup(select) and len(access_rules(select)) == 1 and not any_volatile([select.where])


def point_delete(context: BindContext, source: TableSource, where: Typed | None, find: ShardStatement) -> PointWrite | None:
    """Plan a DELETE as a point write, if it qualifies.  find: selects the rows to delete."""
    table, catalog = source.table, context.catalog
    rowid = _fixed_rowid(source, where)
    if rowid is None or context.remote or not _writes_alone(catalog, table) or not _is_found_by_rowid(catalog, table):
        return None
    write = context.compiler.row_statement(DeleteRow(table))
    return PointWrite(table.physical, value_of(rowid), rowid, find, write, shard_of=_shard_of(catalog, table))


def _is_found_by_rowid(catalog: Catalog, table: Table) -> bool:
    """Return whether the rowid determines a row's shard."""
    key = table.rowid_column
    return not is_spread(catalog, table) or key is not None and placed_by(catalog, table, key)


def _shard_of(catalog: Catalog, table: Table) -> Callable[[Sequence[Stored]], int] | None:
    key = table.rowid_column
    place = row_place(catalog, table, (key,)) if key is not None and placed_by(catalog, table, key) else None
    return place.shard_of if place is not None else None


def _required(columns: Sequence[Column]) -> tuple[int, ...]:
    return tuple(i for i, column in enumerate(columns) if not column.nullable)


def _given(sets: Iterable[tuple[Column, Typed]]) -> tuple[tuple[Slot, Column], ...]:
    return tuple([(value, column) for column, value in sets if isinstance(value, Slot)])


def _fixed_rowid(source: TableSource, where: Typed | None) -> ParamSource | None:
    rules = access_rules(BoundSelect((), source, where))
    if len(rules) != 1 or rules[0].low is not rules[0].high:
        return None
    return rules[0].low


def _writes_alone(catalog: Catalog, table: Table) -> bool:
    """Return whether a row of valid column values can be written without failing and without effects elsewhere."""
    has_keys = table.foreign_keys or any(index.unique and index.kind != "PRIMARY" for index in table.indexes)
    return _has_no_rules(table, table.columns) and not has_keys and not catalog.children_of(table)


def _keys_among(catalog: Catalog, table: Table, columns: Sequence[Column]) -> tuple[Column, ...]:
    """Return the columns whose change may violate a key, or affect other rows or the AUTO_INCREMENT counter."""
    keyed = [part.column for index in table.indexes if index.unique for part in index.parts]
    keyed += [name for key in table.foreign_keys for name in key.columns]
    keyed += [name for _, key in catalog.children_of(table) for name in key.ref_columns]
    names = {name.lower() for name in keyed}
    return tuple([each for each in columns if each.auto_increment or each.name.lower() in names])


def _has_no_rules(table: Table, written: Sequence[Column]) -> bool:
    """Tell whether the engine stores valid values of these columns as they are, without checking or computing anything."""
    if table.partitioning is not None and table.partitioning.refuses or _is_checked(table, written):
        return False
    return not any(each.generated or each.is_encrypted for each in table.columns) and not any(c.declared_json for c in written)


def _is_checked(table: Table, written: Sequence[Column]) -> bool:
    """Tell whether writing these columns evaluates a CHECK.  An UPDATE evaluates only those that name an assigned column."""
    if len(written) == len(table.columns):
        return bool(table.checks)
    checked = {name.lower() for check in table.checks for name in names_in(parse_expression(check.text))}
    return any(column.name.lower() in checked for column in written)
