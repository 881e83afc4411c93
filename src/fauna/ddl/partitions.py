"""Validation of PARTITION BY and partition definitions, with MariaDB's errors."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final

from fauna.catalog.expressions import find_nondeterministic, has_subquery, names_in, rename_columns
from fauna.catalog.literals import quote_name
from fauna.catalog.partitioning import MAXVALUE, Partition, Partitioning, Subpartition, Subpartitioning
from fauna.catalog.schema import Column, Table
from fauna.catalog.values import to_python
from fauna.ddl.placement_clause import PARTITIONS_MAX
from fauna.ddl.planned import DdlContext
from fauna.errors import SqlError, error, unsupported
from fauna.parser import ast
from fauna.parser.ast.partitions import Method, PartitionBy, PartitionDef, SubpartitionBy
from fauna.parser.trees import walk
from fauna.sql.runtime.collation import sort_key
from fauna.sql.runtime.declared import TEXTUAL, compared, order_key
from fauna.sqltypes import BLOBS, CHARS, INTEGERS, TEXTS, Kind, SqlType

_TEMPORAL: Final = (Kind.DATE, Kind.DATETIME, Kind.TIME)
_BIGINT: Final = SqlType(Kind.BIGINT, 20)


# ── PARTITION BY ─────────────────────────────────────────────────────────────────────────────────────────────────


def partitioned(table: Table, by: PartitionBy, context: DdlContext) -> Table:
    """Add the partitioning to an otherwise complete table."""
    if by.method == "KEY" and by.count in (None, 1) and not by.definitions:
        return replace(table, partitioning=None)  # it only names the shard key
    expression, columns = _subject(table, by, context)
    if by.method in ("RANGE", "LIST") and not by.definitions:
        raise error("PARTITIONS_MUST_BE_DEFINED", by.method)
    partitions = defined(table, by.definitions, by.method, expression, columns, context)
    if not by.definitions:
        partitions = numbered(0, by.count or 1)
    made = Partitioning(by.method, expression, columns, partitions, by.linear, bool(by.definitions))
    made = replace(made, by_value=has_uuid_or_inet_ranges(table, made))
    if by.sub is not None or any(each.subs for each in partitions):
        made = _subparted(table, made, by.sub, context)
    table = replace(table, partitioning=made)
    check(table, context)
    return table


def has_uuid_or_inet_ranges(table: Table, by: Partitioning) -> bool:
    """Tell whether RANGE COLUMNS compares a type whose values sort differently from their text."""
    is_range_columns = by.method == "RANGE" and not by.expression
    return is_range_columns and any(table.by_name[name.lower()].declared in TEXTUAL for name in by.columns)


def _subparted(table: Table, by: Partitioning, sub: SubpartitionBy | None, context: DdlContext) -> Partitioning:
    if sub is None or by.method not in ("RANGE", "LIST"):
        raise error("SUBPARTITION")
    counts = {len(each.subs) for each in by.partitions}
    if len(counts) > 1 or counts != {0} and sub.count not in (None, *counts):
        raise SqlError(
            1064, "42000", "Wrong number of subpartitions: each partition needs the same number, as given by SUBPARTITIONS"
        )
    method: Method = "KEY" if sub.expression is None else "HASH"
    expression, columns = _subject(table, PartitionBy(method, sub.linear, sub.expression, sub.columns), context)
    count = sub.count or 0 if counts == {0} else 0
    return replace(by, sub=Subpartitioning(method, sub.linear, expression or ",".join(map(quote_name, columns)), count).text())


def partition_columns(table: Table, context: DdlContext) -> list[str]:
    """Return the names of the columns that decide a row's partition and subpartition."""
    by = table.partitioning
    return [*by.columns, *_sub_columns(by, context)] if by is not None else []


def _sub_columns(by: Partitioning, context: DdlContext) -> list[str]:
    sub = by.subpartitioning
    return names_in(context.parse_expression(f"concat({sub.subject})")) if sub is not None else []


def _subject(table: Table, by: PartitionBy, context: DdlContext) -> tuple[str, tuple[str, ...]]:
    """Return the normalized partitioning expression and the columns that it uses."""
    if by.expression is None:
        names = by.columns or _own_key(table)
        columns = [_column(table, name) for name in names]
        for column in columns:
            _check_column(column, by.method)
        return "", tuple([column.name for column in columns])
    names = tuple(dict.fromkeys(names_in(by.expression)))
    found = [_column(table, name) for name in names]
    if find_nondeterministic(by.expression) is not None:
        raise error("PARSE", context.deparse(by.expression), 1)  # as MariaDB finds it
    if not found or has_subquery(by.expression):
        raise error("WRONG_EXPR_IN_PARTITION_FUNC")
    for column in found:
        _check_secret(column)
    _check_expression(table, by.expression, context)
    return context.deparse(by.expression), tuple([column.name for column in found])


def _check_expression(table: Table, expression: ast.Expr, context: DdlContext) -> None:
    """Check that the expression returns an integer that does not depend on the time zone."""
    moments = [name for name in names_in(expression) if _column(table, name).sql_type.kind is Kind.TIMESTAMP]
    calls = [node for node in walk(expression) if isinstance(node, ast.Call) and node.name == "UNIX_TIMESTAMP"]
    counted = [call.args[0].parts[-1] for call in calls if isinstance(call.args[0], ast.Name)]
    if moments != counted or len(calls) > len(counted):
        raise error("WRONG_EXPR_IN_PARTITION_FUNC")
    _, result = context.compile_expression(table, expression)
    if result.kind in INTEGERS or result.kind in (Kind.YEAR, Kind.BIT):
        return
    if isinstance(expression, ast.Name):
        raise error("FIELD_TYPE_NOT_ALLOWED_AS_PARTITION_FIELD", _column(table, expression.parts[-1]).name)
    if result.kind is not Kind.DECIMAL or result.scale:
        raise error("PARTITION_FUNCTION_NOT_ALLOWED")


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
    """Check the rest of the table definition against its partitioning."""
    by = table.partitioning
    if by is None:
        return
    if table.temporary:
        raise error("FEATURE_NOT_SUPPORTED_WITH_PARTITIONING", "CREATE TEMPORARY TABLE")
    columns = (*by.columns, *_sub_columns(by, context))
    for name in columns:
        if table.column(name) is None:
            raise error("BAD_FIELD", name, "partition function" if name in by.columns else "PARTITION BY")
    check_names(by)
    if by.method == "KEY":
        return
    if table.foreign_keys:
        raise error("FEATURE_NOT_SUPPORTED_WITH_PARTITIONING", "FOREIGN KEY")
    wanted = {name.lower() for name in columns}
    for index in table.indexes:
        if index.unique and not wanted <= {part.column.lower() for part in index.parts}:
            raise error("UNIQUE_KEY_NEED_ALL_FIELDS_IN_PF", "PRIMARY KEY" if index.kind == "PRIMARY" else "UNIQUE INDEX")


def check_names(by: Partitioning) -> None:
    """Check the number of partitions and subpartitions, and that their names are unique."""
    sub = by.subpartitioning
    if len(by.partitions) * max(sub.each if sub is not None else 1, len(by.partitions[0].subs), 1) > PARTITIONS_MAX:
        raise error("TOO_MANY_PARTITIONS")
    names: set[str] = set()
    for name in [name for each in by.partitions for name in (each.name, *[sub.name for sub in by.subs_of(each)])]:
        if name.lower() in names:
            raise error("SAME_NAME_PARTITION", name)
        names.add(name.lower())


def retyped_columns(old: Table, new: Table) -> list[Column]:
    """Return the partitioning columns of the new table that have changed their type."""
    before = {column.number: (column.sql_type, column.declared) for column in old.columns}
    columns = [_column(new, name) for name in new.partitioning.columns] if new.partitioning is not None else []
    return [column for column in columns if before.get(column.number) != (column.sql_type, column.declared)]


def may_lose_partitions(old: Table, new: Table) -> bool:
    """Tell whether a new type may round or reorder values so that a row belongs to no partition."""
    before = {column.number: column.sql_type for column in old.columns}
    changes = [(before.get(column.number), column.sql_type) for column in retyped_columns(old, new)]
    return new.partitioning is not None and new.partitioning.refuses and not all(_only_widens(*each) for each in changes)


def _only_widens(old: SqlType | None, new: SqlType) -> bool:
    return old is not None and old.kind in INTEGERS and new.kind is Kind.BIGINT and old.unsigned == new.unsigned


def with_checked_types(new: Table, context: DdlContext) -> Table:
    """Check that the types of the partitioning columns fit the expression and the partition values, and record that."""
    by = new.partitioning
    assert by is not None
    if by.expression:
        _check_expression(new, context.parse_expression(by.expression), context)
        return new
    for name in by.columns:
        _check_column(_column(new, name), by.method)
    for row in [row for each in by.partitions for row in each.values]:
        for value, sql_type in zip(row, types_of(new, by.expression, by.columns), strict=True):
            _shown(None if value == MAXVALUE else context.parse_expression(value), sql_type, context)
    check_values(new, by, context)
    return replace(new, partitioning=replace(by, by_value=has_uuid_or_inet_ranges(new, by)))


def renamed(table: Table, names: dict[str, str], context: DdlContext) -> Table:
    """Return the table with renamed columns updated in its partitioning."""
    by = table.partitioning
    if by is None or not names:
        return table

    def rewritten(text: str) -> str:
        return context.deparse(rename_columns(context.parse_expression(text), names))

    sub = by.subpartitioning
    if sub is not None:
        subject = rewritten(f"concat({sub.subject})").removeprefix("concat(").removesuffix(")")
        by = replace(by, sub=sub._replace(subject=subject).text())
    columns = tuple([names.get(name.lower(), name) for name in by.columns])
    return replace(table, partitioning=replace(by, expression=by.expression and rewritten(by.expression), columns=columns))


# ── definitions ──────────────────────────────────────────────────────────────────────────────────────────────────


def numbered(first: int, count: int) -> tuple[Partition, ...]:
    if first + count > PARTITIONS_MAX:
        raise error("TOO_MANY_PARTITIONS")
    return tuple([Partition(f"p{first + at}") for at in range(count)])


def types_of(table: Table, expression: str, columns: Sequence[str]) -> list[SqlType]:
    """Return the types of the partition values."""
    return [_BIGINT] if expression else [_column(table, name).sql_type for name in columns]


def defined(
    table: Table, definitions: Sequence[PartitionDef], method: str, expression: str, columns: Sequence[str], context: DdlContext
) -> tuple[Partition, ...]:
    types = types_of(table, expression, columns)
    partitions = [_partition(each, method, types, expression, context) for each in definitions]
    if partitions:
        by = Partitioning(method, expression, tuple(columns), tuple(partitions))
        check_names(by)
        check_values(table, by, context)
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
    return Partition(each.name, tuple(values), each.rest, each.comment, tuple([Subpartition(*sub) for sub in each.subs]))


def _whole(each: PartitionDef, expr: ast.Expr | None, context: DdlContext) -> str:
    """Evaluate a partition value for a RANGE or LIST expression, which must be an integer."""
    if expr is None:
        return MAXVALUE
    sql_type, value = context.evaluate(expr)
    if value is None:
        if each.less_than is not None:
            raise error("NULL_IN_VALUES_LESS_THAN")
        return "NULL"
    if sql_type.kind not in INTEGERS:
        raise error("VALUES_IS_NOT_INT_TYPE", each.name)
    return str(to_python(sql_type)(value))


def _shown(expr: ast.Expr | None, sql_type: SqlType, context: DdlContext) -> str:
    """Return the SQL text of a partition value for a column."""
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


def check_values(table: Table, by: Partitioning, context: DdlContext) -> None:
    """Check that RANGE bounds increase and that LIST values are unique."""
    method, partitions = by.method, by.partitions
    columns: Sequence[Column | None] = [None] if by.expression else [_column(table, name) for name in by.columns]
    keys = [[_key(row, columns, context) for row in each.values] for each in partitions]
    if method == "RANGE":
        for at, (each, following) in enumerate(zip(keys, keys[1:], strict=False)):
            if by.expression and partitions[at].values[0] == (MAXVALUE,):
                raise error("PARTITION_MAXVALUE")
            if not each[0] < following[0]:
                raise error("RANGE_NOT_INCREASING")
    elif method == "LIST":
        listed = [key for each in keys for key in each]
        if len(set(listed)) < len(listed) or sum(each.rest for each in partitions) > 1:
            raise error("MULTIPLE_DEF_CONST_IN_LIST_PART")


def _key(row: Sequence[str], columns: Sequence[Column | None], context: DdlContext) -> tuple[tuple[int, Any], ...]:
    """Return a sort key for partition values, with NULL first and MAXVALUE last.  The column of an expression is None."""
    found: list[tuple[int, Any]] = []
    for value, column in zip(row, columns, strict=True):
        if value in ("NULL", MAXVALUE):
            found.append((0 if value == "NULL" else 2, 0))
        else:
            found.append((1, int(value) if column is None else _value_key(value, column, context)))
    return tuple(found)


def _value_key(value: str, column: Column, context: DdlContext) -> object:
    """Return the sort key of a partition value in a column's order."""
    expr, sql_type = context.parse_expression(value), column.sql_type
    if column.declared in TEXTUAL:
        normalized = compared(column.declared, quiet=True)(context.evaluate(expr)[1])
        if normalized is None:
            raise error("WRONG_VALUE", column.declared, value.strip("'"))
        return order_key(normalized, column.declared)
    stored = context.convert_constant(expr, sql_type, "c")
    return sort_key(sql_type.collation)(stored) if isinstance(stored, str) and sql_type.kind in CHARS else stored
