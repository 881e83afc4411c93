"""Hidden digits of quotients: 1/3 shows 0.3333 and computes with 0.333333333.

A select item is rounded for the client.  These functions undo that for the readers that get the full value in MariaDB.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from fauna.catalog.schema import View
from fauna.ir.expressions import BoundQuery, BoundSelect, ColumnRef, Op, OutputColumn, Typed, has_aggregate
from fauna.ir.operations import SAME
from fauna.parser import ast
from fauna.sql.bind.expressions.coerce import SHOWN, unrounded
from fauna.sql.bind.queries.merged_queries import is_merged
from fauna.sqltypes import SqlType

QUOTIENT: Final = "QUOTIENT"
_STORED: Final = "STORED ITEM"


def before_rounding(node: Typed) -> Typed | None:
    """Return the quotient that `shown` made `node` of; None if it did not."""
    return node.args[0] if isinstance(node, Op) and node.name == SHOWN else None


def keeps_digits(item: Typed, query: BoundSelect | ast.Select) -> bool:
    """Tell whether a quotient leaves its query unrounded: DISTINCT and the keys of GROUP BY use the displayed digits."""
    return not query.distinct and (not query.group_by or has_aggregate(item))


def as_stored_item(node: Typed) -> Typed:
    """Return a select item that goes to a column or a variable, with all its digits."""
    result = unrounded(node)
    return replace(result, name=_STORED) if result is not node and isinstance(result, Op) else result


def item_quotient(item: Typed) -> Typed | None:
    """Return the quotient of which a select item was made; None if it is none."""
    return item.args[0] if isinstance(item, Op) and item.name in (SHOWN, _STORED) else None


def as_quotient(exact: Typed, shown_as: SqlType) -> Typed:
    """Return a DECIMAL value as a quotient that displays only the digits of `shown_as`."""
    shown_as = shown_as.with_(wide=exact.type.wide)
    return Op(shown_as, exact.nullable, QUOTIENT, (exact,), SAME, exact.type.scale - shown_as.scale)


def with_hidden_digits(query: BoundQuery, view: View | None = None) -> BoundQuery:
    """Make a view or derived table that MariaDB would merge return its quotients unrounded.  `read_column` reads them."""
    if not is_merged(query, view) or not any(before_rounding(output.expr) for output in query.outputs):
        return query
    return replace(query, outputs=tuple(map(_unrounded_output, query.outputs)))


def _unrounded_output(output: OutputColumn) -> OutputColumn:
    quotient = before_rounding(output.expr)
    return output if quotient is None else replace(output, expr=unrounded(quotient), shown_as=quotient.type)


def read_column(node: Typed) -> Typed:
    """Return a column of `with_hidden_digits` as the quotient that it was; other values as they are."""
    return as_quotient(node, node.shown_as) if isinstance(node, ColumnRef) and node.shown_as is not None else node
