"""STORED generated columns whose values on the source differ from those that FaunaDB computes. Pure.

A value can depend on the writer's time zone or other settings, which the binlog lacks. The ledger compares the values that the
source supplies. After a difference, the table's STORED columns become ordinary columns here, and hold the source's values.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Final

from fauna.catalog.lineage import present_table
from fauna.catalog.schema import Catalog, Column, Table
from fauna.ledger.state import Name, listed
from fauna.link.sql_text import masked, replaced
from fauna.sqltypes import INTEGERS, TEXTS, Kind, SqlType

_STORED: Final = re.compile(r" GENERATED ALWAYS AS \(.*\) STORED\b")
_STORED_COLUMN: Final = re.compile(rf"(?m)^  `(_*)` .*{_STORED.pattern}")
_NAME: Final = re.compile(r"`([^`]+)`")
_ARITHMETIC: Final = re.compile(r"(?:`_+`|[\d.+*() -])+")
_NUMBER: Final = re.compile(r"[\d.]+")
_INTEGER_DIGITS, _SCALE_MAX, _DIGITS_MAX = 20, 30, 65
_CONCATENATION: Final = re.compile(r"concat\((?:`_+`|'_*'|,)+\)")


def stored_generated(table: Table) -> list[Column]:
    return [column for column in table.columns if column.generated and column.stored]


def may_differ(table: Table) -> bool:
    """Tell whether the source may compute other STORED values than FaunaDB, so that unlogged ones must be compared."""
    return not all(_is_exact(table, column) for column in stored_generated(table))


def _is_exact(table: Table, column: Column) -> bool:
    """Tell whether an expression adds and multiplies exact numbers, or concatenates texts of one collation."""
    operands = [table.column(name) for name in _NAME.findall(column.generated)]
    if any(each is None or each.generated and not each.stored for each in operands):
        return False
    types = [each.sql_type for each in (column, *operands) if each is not None]
    if _ARITHMETIC.fullmatch(masked(column.generated)):
        is_exact = all(each.kind in INTEGERS or each.kind is Kind.DECIMAL for each in types)
        return is_exact and _needs_no_rounding(column.generated, types[1:])
    is_text = all((each.kind is Kind.VARCHAR or each.kind in TEXTS) and each.collation == types[0].collation for each in types)
    return is_text and column.generated.isascii() and _CONCATENATION.fullmatch(masked(column.generated)) is not None


def _needs_no_rounding(expression: str, operands: list[SqlType]) -> bool:
    """Tell whether every intermediate result fits a DECIMAL, judged by the product of all operands."""
    numbers = [each.partition(".") for each in _NUMBER.findall(masked(expression))]
    scales = [*[each.scale for each in operands], *[len(fraction) for _, _, fraction in numbers]]
    wholes = [each.length - each.scale if each.kind is Kind.DECIMAL else _INTEGER_DIGITS for each in operands]
    wholes += [len(whole) for whole, _, _ in numbers]
    combined = sum if "*" in expression else max
    return combined([0, *scales]) <= _SCALE_MAX and combined([0, *scales]) + combined([0, *wholes]) < _DIGITS_MAX


def stored_names(definition: str) -> tuple[str, ...]:
    """Return the names of the STORED columns in the output of SHOW CREATE TABLE."""
    return tuple([definition[slice(*found.span(1))].replace("``", "`") for found in _STORED_COLUMN.finditer(masked(definition))])


def with_ordinary_columns(definition: str) -> str:
    """Remove the expressions of STORED columns from the output of SHOW CREATE TABLE."""
    return replaced(definition, _STORED, lambda _: "")


def renamed(uncomputed: Mapping[Name, list[str]], before: Catalog, after: Catalog) -> dict[Name, list[str]]:
    """Return the entries under the names that their tables have after a DDL statement. Dropped tables are omitted."""
    return {
        (table.schema, table.name): columns
        for name, columns in uncomputed.items()
        if isinstance(earlier := before.relation(*name), Table) and (table := present_table(after, earlier)) is not None
    }


def promotion_obstacle(names: Iterable[Name]) -> str:
    return (
        f"the ledger cannot be promoted, because FaunaDB cannot compute the source's values for the STORED columns of "
        f"{listed(names)}; on the source, drop those columns, or make them ordinary columns that a trigger sets"
    )
