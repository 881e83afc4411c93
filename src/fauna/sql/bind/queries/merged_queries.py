"""The rule for which views and derived tables MariaDB merges into the enclosing query.

The columns of a merged query are its expressions; those of any other are values of a temporary table.
"""

from __future__ import annotations

from fauna.catalog.schema import View
from fauna.ir.expressions import BoundSelect, has_window


def is_merged(query: object, view: View | None) -> bool:
    """Tell whether MariaDB merges `query`, which is the text of `view` or a derived table."""
    if not isinstance(query, BoundSelect) or view is not None and view.algorithm == "TEMPTABLE":
        return False
    is_grouped = query.aggregate or query.group_by or query.distinct or query.having is not None
    return query.source is not None and not is_grouped and query.limit is None and not has_window(query)
