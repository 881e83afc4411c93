"""NO_ZERO_DATE and NO_ZERO_IN_DATE in expressions: a date that is made from a text or a number is NULL if they forbid it."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.ir.expressions import Op, Typed
from fauna.ir.operations import Ours
from fauna.sql.bind.context import BindContext
from fauna.sqltypes import DATETIMES, TEMPORAL


def without_zero_dates(context: BindContext, result: Typed, sources: Sequence[Typed]) -> Typed:
    """Return `result`, which is made from `sources`, checked against the sql_mode."""
    modes = context.scope.sql_mode
    flags = int("NO_ZERO_DATE" in modes), int("NO_ZERO_IN_DATE" in modes)
    if not any(flags) or result.type.kind not in DATETIMES or all(node.type.kind in TEMPORAL for node in sources):
        return result
    return Op(result.type, True, "ALLOWED DATE", (result,), Ours("allowed_date", flags))
