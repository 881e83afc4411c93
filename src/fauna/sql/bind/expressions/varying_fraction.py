"""A DATETIME whose fraction is displayed only if it is not zero: FROM_UNIXTIME of a DOUBLE or a text.

The value has six fraction digits wherever it is compared, computed with or stored.
"""

from __future__ import annotations

from typing import Final

from fauna.ir.expressions import Const, Op, Typed
from fauna.ir.operations import SAME, Native
from fauna.sqltypes import Kind, SqlType

_NAME: Final = "VARYING FRACTION"
_ZERO_FRACTION: Final = Const(SqlType(Kind.VARCHAR, 8, collation="utf8mb4_bin"), False, ".000000$")


def with_varying_fraction(node: Typed) -> Typed:
    return Op(node.type, node.nullable, _NAME, (node,), SAME)


def has_varying_fraction(node: Typed) -> bool:
    return isinstance(node, Op) and node.name == _NAME


def without_zero_fraction(node: Typed, sql_type: SqlType) -> Typed:
    """Return the displayed text of such a value, as a value of `sql_type`."""
    return Op(sql_type, node.nullable, "DISPLAYED", (node, _ZERO_FRACTION), Native("WITHOUT ENDING"))
