"""Partitions in CREATE TABLE and ALTER TABLE: read into a Table and checked, with MariaDB's errors."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Any, Final

from fauna.answer import BLOBS, CHARS, INTEGERS, TEXTS, Kind, SqlType
from fauna.catalog.expressions import find_changing, has_subquery, names_in, rename_columns
from fauna.catalog.literals import quote_name
from fauna.catalog.partitioning import MAXVALUE, Partition, Partitioning
from fauna.catalog.partitions import condition
from fauna.catalog.schema import Column, Table
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.partitions_in_engine import compiled, guard, must_have_partitions
from fauna.ddl.placement_clause import PARTITIONS_MAX
from fauna.ddl.planned import DdlContext
from fauna.errors import SqlError, error, unsupported
from fauna.sql import ast
from fauna.sql.ast.partitions import (
    AddPartitions,
    CoalescePartitions,
    DropPartitions,
    ExchangePartition,
    LookAtPartitions,
    PartitionBy,
    PartitionDef,
    RemovePartitioning,
    ReorganizePartitions,
    TruncatePartitions,
)

_TEMPORAL: Final = (Kind.DATE, Kind.DATETIME, Kind.TIME)
_BIGINT: Final = SqlType(Kind.BIGINT, 20)


# ── PARTITION BY ─────────────────────────────────────────────────────────────────────────────────────────────────


def partitioned(table: Table, by: PartitionBy, context: DdlContext) -> Table:
    """The table, which is finished but for this."""
    if by.method == "KEY" and by.count in (None, 1) and not by.definitions:
        return replace(table, partitioning=None)  # it only names the shard key
    expression, columns = _subject(table, by, context)
    if by.method in ("RANGE", "LIST") and not by.definitions:
        raise error("PARTITIONS_MUST_BE_DEFINED", by.method)
    partitions = _defined(table, by.definitions, by.method, expression, columns, context)
    if not by.definitions:
        partitions = _numbered(0, by.count or 1)
    made = Partitioning(by.method, expression, columns, partitions, by.linear, bool(by.definitions), _sub(table, by.sub, context))
    table = replace(table, partitioning=made)
    check(table, context)
    return table


def _sub(table: Table, text: str, context: DdlContext) -> str:
    """SUBPARTITION BY … is kept as SHOW CREATE TABLE prints it."""
    if not text:
        return ""
    head, _, rest = text.partition("(")
    inside, _, tail = rest.rpartition(")")
    words = " ".join(head.upper().split())
    if words.endswith("KEY"):
        shown = ",".join([quote_name(name.strip().strip("`")) for name in inside.split(",")])
    else:
        shown = context.deparse(context.parse_expression(inside))
    for name in names_in(context.parse_expression(f"concat({shown})")):
        if table.column(name) is None:
            raise error("BAD_FIELD", name, "PARTITION BY")
    count = tail.split()[-1:] if tail.strip() else []
    return f"{words} ({shown})" + (f"\nSUBPARTITIONS {count[0]}" if count else "")


def _subject(table: Table, by: PartitionBy, context: DdlContext) -> tuple[str, tuple[str, ...]]:
    """The normalised expression, and the columns that it is about."""
    if by.expression is None:
        names = by.columns or _own_key(table)
        columns = [_column(table, name) for name in names]
        for column in columns:
            _check_column(column, by.method)
        return "", tuple([column.name for column in columns])
    names = tuple(dict.fromkeys(names_in(by.expression)))
    found = [_column(table, name) for name in names]
    if find_changing(by.expression) is not None:
        raise error("PARSE", context.deparse(by.expression), 1)  # as MariaDB finds it
    if not found or has_subquery(by.expression):
        raise error("WRONG_EXPR_IN_PARTITION_FUNC")
    expression = context.deparse(by.expression)
    if any(column.sql_type.kind is Kind.TIMESTAMP for column in found) and not expression.startswith("unix_timestamp("):
        raise error("WRONG_EXPR_IN_PARTITION_FUNC")
    if isinstance(by.expression, ast.Name) and found[0].sql_type.kind not in INTEGERS:
        raise error("FIELD_TYPE_NOT_ALLOWED_AS_PARTITION_FIELD", found[0].name)
    for column in found:
        _check_secret(column)
    return expression, tuple([column.name for column in found])


def _own_key(table: Table) -> tuple[str, ...]:
    key = table.primary_key or next((index for index in table.indexes if index.unique), None)
    if key is None:
        raise error("FIELD_NOT_FOUND_PART")
    return tuple([part.column for part in key.parts])


def _column(table: Table, name: str) -> Column:
    column = table.column(name)
    if column is None:
        raise error("BAD_FIELD", name, "PARTITION BY")
    return column


def _check_column(column: Column, method: str) -> None:
    kind = column.sql_type.kind
    if kind in TEXTS or kind in BLOBS:
        raise error("BLOB_FIELD_IN_PART_FUNC")
    allowed = kind in INTEGERS or kind in CHARS or kind in _TEMPORAL or kind in (Kind.BINARY, Kind.VARBINARY)
    if method != "KEY" and not allowed:
        raise error("FIELD_TYPE_NOT_ALLOWED_AS_PARTITION_FIELD", column.name)
    _check_secret(column)


def _check_secret(column: Column) -> None:
    if column.secret:
        raise unsupported(f"partitions by the {column.secret} column '{column.name}'")


def check(table: Table, context: DdlContext) -> None:
    """What the other parts of a definition must keep to."""
    by = table.partitioning
    if by is None:
        return
    if table.temporary:
        raise error("FEATURE_NOT_SUPPORTED_WITH_PARTITIONING", "CREATE TEMPORARY TABLE")
    for name in by.columns:
        if table.column(name) is None:
            raise error("BAD_FIELD", name, "partition function")
    if len(by.partitions) > PARTITIONS_MAX:
        raise error("TOO_MANY_PARTITIONS")
    if by.method == "KEY":
        return
    if table.foreign_keys:
        raise error("FEATURE_NOT_SUPPORTED_WITH_PARTITIONING", "FOREIGN KEY")
    wanted = {name.lower() for name in by.columns}
    for index in table.indexes:
        if index.unique and not wanted <= {part.column.lower() for part in index.parts}:
            raise error("UNIQUE_KEY_NEED_ALL_FIELDS_IN_PF", "PRIMARY KEY" if index.kind == "PRIMARY" else "UNIQUE INDEX")


# ── definitions ──────────────────────────────────────────────────────────────────────────────────────────────────


def _numbered(first: int, count: int) -> tuple[Partition, ...]:
    return tuple([Partition(f"p{first + at}") for at in range(count)])


def _defined(
    table: Table, definitions: Sequence[PartitionDef], method: str, expression: str, columns: Sequence[str], context: DdlContext
) -> tuple[Partition, ...]:
    types = [_column(table, name).sql_type for name in columns] if not expression else [_BIGINT]
    partitions: list[Partition] = []
    for each in definitions:
        if any(other.name.lower() == each.name.lower() for other in partitions):
            raise error("SAME_NAME_PARTITION", each.name)
        partitions.append(_partition(each, method, types, expression, context))
    check_values(method, partitions, types, context)
    return tuple(partitions)


def _partition(each: PartitionDef, method: str, types: list[SqlType], expression: str, context: DdlContext) -> Partition:
    if method == "RANGE" and each.less_than is None or method == "LIST" and each.among is None and not each.rest:
        if each.among is not None or each.less_than is not None:
            raise error("PARTITION_WRONG_VALUES", *(("LIST", "IN") if each.among is not None else ("RANGE", "LESS THAN")))
        raise error("PARTITIONS_MUST_BE_DEFINED", method)
    rows: tuple[tuple[ast.Expr | None, ...], ...] = ()
    if each.less_than is not None:
        rows = (each.less_than,)
    elif each.among is not None:
        rows = each.among
    if any(len(row) != len(types) for row in rows):
        raise error("PARSE", "Inconsistency in usage of column lists for partitioning", 1)
    if expression:
        values: list[tuple[str, ...]] = [(_whole(each, row[0], context),) for row in rows]
        if method == "LIST":  # as MariaDB keeps them: NULL first
            values.sort(key=lambda row: row[0] != "NULL")
    else:
        values = [tuple([_shown(value, of, context) for value, of in zip(row, types, strict=True)]) for row in rows]
    return Partition(each.name, tuple(values), each.rest, each.comment)


def _whole(each: PartitionDef, expr: ast.Expr | None, context: DdlContext) -> str:
    """A value for the expression of RANGE and LIST, which is a whole number."""
    if expr is None:
        return MAXVALUE
    sql_type, value = context.evaluate(expr)
    if value is None:
        if each.less_than is not None:
            raise error("NULL_IN_VALUES_LESS_THAN")
        return "NULL"
    if not isinstance(value, int) or sql_type.kind not in INTEGERS:
        raise error("VALUES_IS_NOT_INT_TYPE", each.name)
    return str(value)


def _shown(expr: ast.Expr | None, sql_type: SqlType, context: DdlContext) -> str:
    """A value for a column, as it is written."""
    if expr is None:
        return MAXVALUE
    given, value = context.evaluate(expr)
    if value is None:
        return "NULL"
    whole = sql_type.kind in INTEGERS
    if whole != (given.kind in INTEGERS):
        raise error("WRONG_TYPE_COLUMN_VALUE")
    try:
        context.convert_constant(expr, sql_type, "c")
    except SqlError:
        raise error("WRONG_TYPE_COLUMN_VALUE") from None
    return context.deparse(expr)


def check_values(method: str, partitions: Sequence[Partition], types: Sequence[SqlType], context: DdlContext) -> None:
    """RANGE grows, and LIST has each value once."""
    keys = [[_key(row, types, context) for row in each.values] for each in partitions]
    if method == "RANGE":
        for at, (each, following) in enumerate(zip(keys, keys[1:], strict=False)):
            if all(value == MAXVALUE for value in partitions[at].values[0]):
                raise error("PARTITION_MAXVALUE")
            if not each[0] < following[0]:
                raise error("RANGE_NOT_INCREASING")
    elif method == "LIST":
        listed = [key for each in keys for key in each]
        if len(set(listed)) < len(listed) or sum(each.rest for each in partitions) > 1:
            raise error("MULTIPLE_DEF_CONST_IN_LIST_PART")


def _key(row: Sequence[str], types: Sequence[SqlType], context: DdlContext) -> tuple[tuple[int, Any], ...]:
    """Sorts as the values do: NULL first, MAXVALUE last."""
    found: list[tuple[int, Any]] = []
    for value, sql_type in zip(row, types, strict=True):
        if value in ("NULL", MAXVALUE):
            found.append((0 if value == "NULL" else 2, 0))
        elif sql_type is _BIGINT:
            found.append((1, int(value)))
        else:
            stored = context.convert_constant(context.parse_expression(value), sql_type, "c")
            folds = isinstance(stored, str) and not sql_type.collation.endswith("_bin")
            found.append((1, str(stored).casefold().rstrip() if folds else stored))
    return tuple(found)


# ── ALTER TABLE ──────────────────────────────────────────────────────────────────────────────────────────────────


def renamed(table: Table, names: dict[str, str], context: DdlContext) -> Table:
    """With columns that have new names."""
    by = table.partitioning
    if by is None or not names:
        return table
    expression = by.expression
    if expression:
        expression = context.deparse(rename_columns(context.parse_expression(expression), names))
    columns = tuple([names.get(name.lower(), name) for name in by.columns])
    return replace(table, partitioning=replace(by, expression=expression, columns=columns))


def altered(work: DdlWork, table: Table, action: ast.PartitionAction) -> Table:
    """After the table has been changed otherwise: with what is done to its partitions; what is done to rows is in the script."""
    if table.shard_key and isinstance(action, RemovePartitioning):
        raise unsupported("ALTER TABLE REMOVE")
    if table.partitioning is None:
        raise error("PARTITION_MGMT_ON_NONPARTITIONED")
    return _ACTIONS[type(action)](work, table, table.partitioning, action)


def _positions(by: Partitioning, names: Iterable[str], missing: str = "DROP_PARTITION_NON_EXISTENT") -> list[int]:
    found = [by.find(name) for name in names]
    if None in found or len(set(found)) < len(found):
        raise error(missing)
    return sorted([at for at in found if at is not None])


def _add(work: DdlWork, table: Table, by: Partitioning, action: AddPartitions) -> Table:
    if by.method in ("RANGE", "LIST"):
        if not action.definitions:
            raise error("PARTITIONS_MUST_BE_DEFINED", by.method)
        given = [each for each in action.definitions if not (action.if_not_exists and by.find(each.name) is not None)]
        return _with(work, table, by, _new(work, table, by, given), len(by.partitions), len(by.partitions))
    made = _numbered(len(by.partitions), action.count or 0) or tuple([Partition(each.name) for each in action.definitions])
    work.count_rows = f"SELECT count(*) FROM {table.physical}"
    return _with(work, table, by, made, len(by.partitions), len(by.partitions))


def _new(work: DdlWork, table: Table, by: Partitioning, definitions: Sequence[PartitionDef]) -> tuple[Partition, ...]:
    return _defined(table, definitions, by.method, by.expression, by.columns, work.context)


def _with(
    work: DdlWork, table: Table, by: Partitioning, made: Sequence[Partition], first: int, after: int
) -> Table:
    """With `made` in the place of the partitions from `first` to `after`."""
    partitions = (*by.partitions[:first], *made, *by.partitions[after:])
    names: set[str] = set()
    for each in partitions:
        if each.name.lower() in names:
            raise error("SAME_NAME_PARTITION", each.name)
        names.add(each.name.lower())
    types = [_BIGINT] if by.expression else [_column(table, name).sql_type for name in by.columns]
    check_values(by.method, partitions, types, work.context)
    return replace(table, partitioning=replace(by, partitions=partitions))


def _drop(work: DdlWork, table: Table, by: Partitioning, action: DropPartitions) -> Table:
    if by.method not in ("RANGE", "LIST"):
        raise error("ONLY_ON_RANGE_LIST_PARTITION", "DROP")
    names = [name for name in action.names if not action.if_exists or by.find(name) is not None]
    if len(names) < len(action.names):
        work.notes.add("DROP_PARTITION_NON_EXISTENT")
    gone = _positions(by, names)
    if len(gone) == len(by.partitions):
        raise error("DROP_LAST_PARTITION")
    if gone:
        _delete(work, table, by, gone)
    left = tuple([each for at, each in enumerate(by.partitions) if at not in gone])
    return replace(table, partitioning=replace(by, partitions=left))


def _delete(work: DdlWork, table: Table, by: Partitioning, positions: Iterable[int]) -> None:
    work.late_script.append((f"DELETE FROM {table.physical} WHERE {compiled(table, condition(by, positions), work.context)}", ()))


def _truncate(work: DdlWork, table: Table, by: Partitioning, action: TruncatePartitions) -> Table:
    _delete(work, table, by, _positions(by, action.names) if action.names else range(len(by.partitions)))
    return replace(table, partitioning=replace(by))


def _reorganize(work: DdlWork, table: Table, by: Partitioning, action: ReorganizePartitions) -> Table:
    if by.method not in ("RANGE", "LIST"):
        raise error("ONLY_ON_RANGE_LIST_PARTITION", "REORGANIZE")
    old = _positions(by, action.names)
    if old != list(range(old[0], old[-1] + 1)) and by.method == "RANGE":
        raise unsupported("REORGANIZE of partitions that do not follow each other")
    made = _new(work, table, by, action.definitions)
    left = [each for at, each in enumerate(by.partitions) if at not in old]
    new = _with(work, table, replace(by, partitions=(*left[: old[0]], *left[old[0] :])), made, old[0], old[0])
    if by.method == "RANGE" and old[-1] + 1 < len(by.partitions) and made[-1].values != by.partitions[old[-1]].values:
        raise error("REORG_OUTSIDE_RANGE")
    work.count_rows = f"SELECT count(*) FROM {table.physical} WHERE {compiled(table, condition(by, old), work.context)}"
    work.late_script += must_have_partitions(new, work.context)
    return new


def _coalesce(work: DdlWork, table: Table, by: Partitioning, action: CoalescePartitions) -> Table:
    if by.method in ("RANGE", "LIST"):
        raise error("COALESCE_ONLY_ON_HASH_PARTITION")
    if action.count >= len(by.partitions):
        raise error("DROP_LAST_PARTITION")
    work.count_rows = f"SELECT count(*) FROM {table.physical}"
    return replace(table, partitioning=replace(by, partitions=by.partitions[: len(by.partitions) - action.count]))


def _remove(work: DdlWork, table: Table, by: Partitioning, action: RemovePartitioning) -> Table:
    work.count_rows = f"SELECT count(*) FROM {table.physical}"
    return replace(table, partitioning=None)


def _look(work: DdlWork, table: Table, by: Partitioning, action: LookAtPartitions) -> Table:
    _positions(by, action.names)
    return table


def _exchange(work: DdlWork, table: Table, by: Partitioning, action: ExchangePartition) -> Table:
    """The rows of the partition, and those of a table like this one, change places."""
    other = work.must_get_table(action.table)
    if other.id == table.id or (other.schema, other.name) == (table.schema, table.name):
        raise error("NONUNIQ_TABLE", table.name)
    at = by.find(action.name)
    if at is None:
        raise error("UNKNOWN_PARTITION", action.name, table.name)
    if other.partitioning is not None or not _alike(table, other):
        raise error("TABLES_DIFFERENT_METADATA")
    if work.catalog.slots.shards > 1 and table.rowid_column is None:
        raise unsupported("with several shards, EXCHANGE PARTITION of a table without a primary key of one whole number")
    inside = compiled(table, condition(by, [at]), work.context)
    if action.validation:
        wrong = compiled(other, f"not coalesce({condition(by, [at])}, 0)", work.context)
        work.late_script += guard(f"x{table.id}", "'partition:row'", f"SELECT 1 FROM {other.physical} WHERE {wrong} LIMIT 1")
    ours, theirs = [[c.physical for c in each.columns if not c.generated] for each in (table, other)]
    kept = f"x{table.id}_rows"
    work.late_script += [
        (f"CREATE TABLE {kept} AS SELECT {', '.join(ours)} FROM {table.physical} WHERE {inside}", ()),
        (f"DELETE FROM {table.physical} WHERE {inside}", ()),
        (f"INSERT INTO {table.physical}({', '.join(ours)}) SELECT {', '.join(theirs)} FROM {other.physical}", ()),
        (f"DELETE FROM {other.physical}", ()),
        (f"INSERT INTO {other.physical}({', '.join(theirs)}) SELECT {', '.join(ours)} FROM {kept}", ()),
        (f"DROP TABLE {kept}", ()),
    ]
    work.put(replace(other))  # its rows change
    return replace(table, partitioning=replace(by))


def _alike(table: Table, other: Table) -> bool:
    def form(each: Table) -> object:
        columns = [(c.name.lower(), c.sql_type, c.nullable, c.generated, c.secret, c.auto_increment) for c in each.columns]
        return columns, [(index.name.lower(), index.kind, index.parts) for index in each.indexes], other.foreign_keys

    return form(table) == form(other) and not other.foreign_keys


_ACTIONS: Final[dict[type, Callable[[DdlWork, Table, Partitioning, Any], Table]]] = {
    AddPartitions: _add,
    DropPartitions: _drop,
    TruncatePartitions: _truncate,
    ReorganizePartitions: _reorganize,
    CoalescePartitions: _coalesce,
    RemovePartitioning: _remove,
    LookAtPartitions: _look,
    ExchangePartition: _exchange,
}
ACTIONS: Final = tuple(_ACTIONS)
