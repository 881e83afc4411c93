"""Added columns that UPDATE fills, because each replica would compute its own values in a replicated ALTER TABLE.  Pure."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from fauna.catalog.expressions import find_nondeterministic, names_in
from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import ROW_KEY
from fauna.catalog.schema import Column, Table
from fauna.ddl.mariadb.definitions import name_of
from fauna.ddl.mariadb.script import Name
from fauna.ddl.mariadb.server_expressions import Fill
from fauna.errors import unsupported
from fauna.parser import ast, parse_expression
from fauna.parser.trees import rebuilt, walk
from fauna.sqltypes import Kind

CLOCK_FUNCTIONS: Final = frozenset({
    "NOW", "CURRENT_TIMESTAMP", "LOCALTIME", "LOCALTIMESTAMP", "CURDATE", "CURRENT_DATE", "CURTIME", "CURRENT_TIME", "UTC_DATE",
    "UTC_TIME", "UTC_TIMESTAMP", "UNIX_TIMESTAMP",
})  # fmt: skip
"""The binary log has the statement's time, so replicas compute the same values for these."""
_SELF_CONTAINED_FUNCTIONS: Final = frozenset({
    "UUID", "UUID_SHORT", "SYS_GUID", "RAND", "RANDOM_BYTES", "CONCAT", "REPLACE", "REPEAT", "LEFT", "RIGHT", "SUBSTR",
    "SUBSTRING", "LOWER", "UPPER", "HEX", "UNHEX", "TO_BASE64", "MD5", "SHA1", "SHA2", "FLOOR", "CEIL", "CEILING", "ROUND",
})  # fmt: skip
_FILLED_AT_ONCE: Final = 10_000
_NULL: Final = ast.Literal(ast.LiteralKind.NULL, None)


def fills_default(column: Column, fills: Mapping[int, Fill]) -> bool:
    """Tell whether UPDATE must compute an added column's default expression."""
    if not column.default_expr or column.is_encrypted:
        return False
    return _varies_by_server(parse_expression(column.default_expr)) or column.number in fills


def adds_varying_default(statement: ast.AlterTable) -> bool:
    """Tell whether each replica would compute other values for a column if it ran the statement as written."""
    defaults = [action.column.default for action in statement.actions if isinstance(action, ast.AddColumn)]
    return any(default is not None and _varies_by_server(default) for default in defaults)


def _varies_by_server(expr: ast.Expr) -> bool:
    """Tell whether replicas may compute different values.  DEFAULT(column) may, because that default may be random."""
    timeless = rebuilt(expr, lambda node: _NULL if isinstance(node, ast.Call) and node.name in CLOCK_FUNCTIONS else node)
    assert isinstance(timeless, ast.Expr)
    return find_nondeterministic(timeless) is not None or any(isinstance(node, ast.DefaultValue) for node in walk(expr))


def locked_for_fill(old: Table, new: Table, fills: Mapping[int, Fill], has_rows: Callable[[str, str], bool]) -> list[Name]:
    """Return the table if it must stay locked from the fill to the main statement.

    Clients may write during a fill if its values depend neither on their rows nor on their sessions.  MariaDB cannot alter a
    locked table whose defaults use a sequence; raise error 1235 if a write could then leave a stale value."""
    known = {column.number for column in old.columns}
    filled = [column for column in new.columns if column.number not in known and fills_default(column, fills)]
    if all(map(_has_self_contained_default, filled)):
        return []
    if not (takes_sequence_values(old) or takes_sequence_values(new)):
        return [(old.schema, old.name)]
    if any(names_in(parse_expression(column.default_expr)) for column in filled) and has_rows(old.schema, old.name):
        raise unsupported(
            "adding a column whose nondeterministic default reads other columns, if a default of the table uses a sequence, "
            "on a cluster; add the column, set its default, then fill it with UPDATE"
        )
    return []


def takes_sequence_values(table: Table) -> bool:
    defaults = [parse_expression(column.default_expr) for column in table.columns if column.default_expr]
    return any(isinstance(node, (ast.NextValue, ast.SetValue)) for default in defaults for node in walk(default))


def _has_self_contained_default(column: Column) -> bool:
    nodes = [node for node in walk(parse_expression(column.default_expr)) if isinstance(node, ast.Expr)]
    return column.sql_type.kind is not Kind.TIMESTAMP and all(map(_is_self_contained, nodes))


def _is_self_contained(node: ast.Expr) -> bool:
    if isinstance(node, ast.Call):
        return node.name in _SELF_CONTAINED_FUNCTIONS
    if isinstance(node, ast.Binary):
        return node.op in ("+", "-", "*")
    return isinstance(node, (ast.Literal, ast.NextValue))


def fill_statement(table: Table, column: str, value: str) -> str:
    """Return a statement that sets a column wherever it is NULL, in small transactions along the table's first key."""
    unchanged = [f"{quote_name(each.name)} = {quote_name(each.name)}" for each in table.columns if each.on_update_now]
    update = f"UPDATE {name_of(table)} SET {', '.join([f'{column} = {value}', *unchanged])} WHERE {column} IS NULL"
    first = next((index.parts[0] for index in table.indexes if index.unique and not index.parts[0].length), None)
    if first is None and not table.row_key:
        return update
    key = ROW_KEY if table.row_key or first is None else quote_name(first.column)
    rest = f"FROM {name_of(table)} WHERE {key} > fauna_low ORDER BY {key} LIMIT 1 OFFSET {_FILLED_AT_ONCE}"
    return (
        f"BEGIN NOT ATOMIC DECLARE fauna_low, fauna_high TYPE OF {name_of(table)}.{key}; "
        f"SET fauna_low = (SELECT MIN({key}) FROM {name_of(table)}), fauna_high = (SELECT {key} {rest}); "
        f"WHILE fauna_high IS NOT NULL DO {update} AND {key} >= fauna_low AND {key} < fauna_high; "
        f"SET fauna_low = fauna_high, fauna_high = (SELECT {key} {rest}); END WHILE; {update}; END"
    )


def is_zoned_constant(column: Column) -> bool:
    """Tell whether a default is a constant that depends on the time zone. MariaDB computes it once, in whichever zone is set."""
    nodes = list(walk(parse_expression(column.default_expr)))
    calls = [each for each in nodes if isinstance(each, ast.Call)]
    is_zoned = any(each.name in ("UNIX_TIMESTAMP", "FROM_UNIXTIME") for each in calls) or column.sql_type.kind is Kind.TIMESTAMP
    reads_clock = any(each.name in CLOCK_FUNCTIONS and not (each.name == "UNIX_TIMESTAMP" and each.args) for each in calls)
    return is_zoned and not reads_clock and not any(isinstance(each, ast.Name) for each in nodes)
