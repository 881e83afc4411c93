"""Nested SELECTs with a locking clause: derived tables, subqueries, UNION members and the source of an INSERT.

They are collected while the statement is bound.  A SELECT with SKIP LOCKED reads the rows locked for it, by rowid.
"""

from __future__ import annotations

from dataclasses import field, replace

from fauna.ir.expressions import BoundCte, BoundSelect, ColumnRef, Op, SessionValue, TableSource, Typed, ValueList
from fauna.ir.operations import AMONG
from fauna.nodes import mutable
from fauna.parser import ast
from fauna.plan.query import SKIP_LOCKED, TAKEN
from fauna.sql.bind.queries.locked_tables import has_untraceable_rows, locked_tables, with_rows_tested
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE, NULL_TYPE


@mutable
class LockingParts:
    """The locking SELECTs of a statement.

    collects   whether the statement has a plan that takes their locks
    is_asked   whether any SELECT in it has a locking clause
    outermost  the clause of a statement that locks as it runs; None if it has none, or is treated as a nested one
    selects    the SELECTs without their clause, innermost first
    ctes       all CTEs of the statement, by SQL name, which a nested SELECT may read
    """

    collects: bool = False
    is_asked: bool = False
    outermost: ast.Locking | None = None
    selects: list[tuple[BoundSelect, ast.Locking]] = field(default_factory=list)
    ctes: dict[str, BoundCte] = field(default_factory=dict)

    def met(self, select: BoundSelect, locking: ast.Locking, *, ties: bool, is_wrapped: bool) -> BoundSelect:
        """Record a locking SELECT and return its replacement.  ties: it has WITH TIES.  is_wrapped: it becomes a subquery."""
        self.is_asked = True
        if locking is self.outermost:
            if not ties and not is_wrapped:
                return select
            self.outermost = None  # another SELECT will be put around it
        untold = has_untraceable_rows(select, locking.of)
        if not self.collects or not untold and not locked_tables(select, locking.of):
            return select
        self.selects.append((replace(select, limit=None, offset=None) if ties else select, locking))
        return with_rows_tested(select, locking.of, _is_taken) if locking.wait == SKIP_LOCKED and not untold else select


def _is_taken(source: TableSource) -> Typed:
    taken = ValueList(NULL_TYPE, True, (SessionValue(NULL_TYPE, False, TAKEN + source.alias),), 0)
    return Op(BOOL_TYPE, True, "TAKEN", (ColumnRef(BIGINT_TYPE, True, source.alias, "_rowid_", "_rowid_"), taken), AMONG)
