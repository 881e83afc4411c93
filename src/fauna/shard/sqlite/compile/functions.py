"""SQLite text for functions: native where SQLite matches MySQL, otherwise calls of FaunaDB's functions."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.catalog.literals import sqlite_literal
from fauna.ir.operations import CallbackFunction, Case, GreatestOrLeast, Named, Native, Position, Window
from fauna.shard.sqlite.compile.text import called, collated

# Each text is a call, a CASE or in parentheses: it becomes an operand of any operator as it is.
NATIVE: Final[dict[str, str]] = {
    "IF": "iif({0}, {1}, {2})",
    "NULLIF": "CASE WHEN {0} THEN NULL ELSE {1} END",
    "NVL2": "iif({0} IS NOT NULL, {1}, {2})",
    "SIGN": "sign({0})",
    "CEIL": "ceil({0})",
    "FLOOR": "floor({0})",
    "PI": "3.141592653589793",
    "LENGTH": "octet_length({0})",
    "BIT_LENGTH": "(octet_length({0})*8)",
    # Its first operand is mentioned because each parameter of a statement must be.
    "NAME_CONST": "iif(1, {1}, {0})",
    # The share of rows that a filter is expected to keep.
    "RARE": "likelihood({0}, 0.05)",
    "SELECTIVE": "likelihood({0}, 0.1)",
    "HALF OPEN": "likelihood({0}, 0.33)",
    # A unary plus removes the affinity of a column.
    "UNTYPED": "(+{0})",
    "QUIETLY": "quiet_end_(quiet_begin_(), {0})",  # see `sql.runtime.quiet`
    # The second operand is the ending, followed by '$', which the first one does not contain.
    "WITHOUT ENDING": "rtrim(replace({0}||'$', {1}, ''), '$')",
    # Functions of a DATE or DATETIME, which are stored as text.
    "DATE": "substr({0},1,10)",
    "YEAR": "CAST(substr({0},1,4) AS INTEGER)",
    "QUARTER": "((CAST(substr({0},6,2) AS INTEGER)+2)/3)",
    "MONTH": "CAST(substr({0},6,2) AS INTEGER)",
    "DAYOFMONTH": "CAST(substr({0},9,2) AS INTEGER)",
    "HOUR": "CAST(substr({0},12,2) AS INTEGER)",
    "MINUTE": "CAST(substr({0},15,2) AS INTEGER)",
    "SECOND": "CAST(substr({0},18,2) AS INTEGER)",
    # A TIMESTAMP is stored in UTC; the digits of its fraction follow those of the seconds.
    "UNIX_TIMESTAMP": "iif(substr({0},1,4)='0000', 0, CAST(unixepoch(substr({0},1,19))||substr({0},21) AS INTEGER))",
}
# A TIME is microseconds.
OF_TIME: Final[dict[str, str]] = {
    "HOUR": "(abs({0})/3600000000%1073741824)",
    "MINUTE": "(abs({0})/60000000%60)",
    "SECOND": "(abs({0})/1000000%60)",
}


def named(operation: Named, operands: Sequence[str]) -> str:
    return operation.column


def native(operation: Native, operands: Sequence[str]) -> str:
    if operation.name == "COALESCE":
        return called("coalesce", operands)
    return (OF_TIME if operation.of_time else NATIVE)[operation.name].format(*operands)


def ours(operation: CallbackFunction, operands: Sequence[str]) -> str:
    if not operation.first and not operation.last:
        return f"{operation.name}({', '.join(operands)})"
    parts = [*map(sqlite_literal, operation.first), *operands, *map(sqlite_literal, operation.last)]
    return f"{operation.name}({', '.join(parts)})"


def case(operation: Case, operands: Sequence[str]) -> str:
    count = len(operands) // 2
    whens = "".join([f" WHEN {operands[i]} THEN {operands[count + i]}" for i in range(count)])
    otherwise = f" ELSE {operands[-1]}" if len(operands) % 2 else ""
    return f"CASE{whens}{otherwise} END"


def position(operation: Position, operands: Sequence[str]) -> str:
    value, *tests = operands
    whens = "".join([f" WHEN {test} THEN {i}" for i, test in enumerate(tests)])
    return f"CASE WHEN {value} IS NULL THEN -1{whens} ELSE {len(tests)} END"


def outermost(operation: GreatestOrLeast, operands: Sequence[str]) -> str:
    """Write GREATEST or LEAST. SQLite's max() takes the first of equal values, and its min() the last."""
    first, *others = operands if operation.greatest else operands[::-1]
    text = called("max" if operation.greatest else "min", [collated(first, operation.collation), *others])
    return f"substr({text}, 1, 10)" if operation.dates else text


def window(operation: Window, operands: Sequence[str], over: str, order: str) -> str:
    if operation.name == "NTH_VALUE":
        value, place = operands
        known = f"typeof({place}) = 'integer'"
        # SQLite refuses a position below 1; MariaDB returns NULL.
        return f"iif({known} AND {place} > 0, nth_value({value}, iif({known}, max({place}, 1), 1)){over}, NULL)"
    if operation.name in ("LAG", "LEAD") and len(operands) > 1:  # SQLite's lag() does not see the rows of a negative offset
        value, offset, *default = operands
        distance = f"{'-' * (operation.name == 'LAG')}min({offset}, {1 << 62})"  # from 2^63 on, an offset is stored as bytes
        return f"lead({', '.join([value, distance, *default])}){over}"
    return f"{operation.name.lower()}({', '.join(operands)}){over}"
