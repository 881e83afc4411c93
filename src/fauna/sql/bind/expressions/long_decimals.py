"""Literals with more decimals than a DECIMAL has.  They are rounded as a DECIMAL, but a DOUBLE gets their whole value."""

from __future__ import annotations

from fauna.ir.expressions import Const, Op, Typed
from fauna.nodes import immutable
from fauna.sqltypes import DOUBLE_TYPE


@immutable
class LongDecimal(Const):
    """A literal with too many decimals.  real: the double nearest to the written value."""

    real: float = 0.0


def with_all_decimals(node: Typed) -> Typed:
    """Return such a literal, which may be negated, as a DOUBLE; any other expression as it is."""
    negated = isinstance(node, Op) and node.name == "NEG"
    literal = node.args[0] if isinstance(node, Op) and negated else node
    if not isinstance(literal, LongDecimal):
        return node
    return Const(DOUBLE_TYPE, False, -literal.real if negated else literal.real)
