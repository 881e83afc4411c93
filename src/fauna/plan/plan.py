"""The union of all plan types, and the conditions under which a cached plan is valid."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import field
from typing import Literal

from fauna.nodes import immutable
from fauna.plan.parameters import BuildOne, ShardStatement
from fauna.plan.query import QueryPlan
from fauna.plan.writing import DeletePlan, InsertPlan, RowwiseDeletePlan, RowwiseUpdatePlan, UpdatePlan

MomentKind = Literal["POINT", "START", "END", "NOW", "LATEST"]


@immutable
class Moment:
    """A time that a statement names with FOR SYSTEM_TIME.

    kind     POINT for AS OF; START and END for a range; NOW for the implicit end of ALL; LATEST for the time
             as of which row policies are applied to history
    zone     the session's time zone
    make     builds its text from a run's arguments; None if `statement` computes it
    version  the catalog version that the plan was made for; None for any
    tables   the ids of the tables that are read as of this time
    ranged   the ids of those that are read over the range which ends at this time; its START is the preceding moment
    earliest the time before which that range would lack versions; 0 if there is none
    """

    kind: MomentKind
    zone: str
    make: BuildOne | None = None
    statement: ShardStatement | None = None
    version: int | None = None
    tables: tuple[int, ...] = ()
    ranged: tuple[int, ...] = ()
    earliest: int = 0


Plan = QueryPlan | InsertPlan | UpdatePlan | RowwiseUpdatePlan | DeletePlan | RowwiseDeletePlan


@immutable
class CachedPlan:
    """A plan with everything besides the statement's digest that it depends on.

    pinned    argument number and value of the literals whose values the plan depends on
    moments   the times whose catalogs it was made for
    widths    argument number and `width_of` of the literals whose widths decide the type of a result column
    spelling  checks how a text writes the literals and comments that are part of a column's name
    """

    plan: Plan
    pinned: tuple[tuple[int, object], ...] = field(default=())
    moments: tuple[Moment, ...] = ()
    widths: tuple[tuple[int, tuple[int, int]], ...] = ()
    spelling: Callable[[str], bool] | None = None

    @property
    def key(self) -> tuple[object, ...]:
        """Return the conditions that the plan was made for."""
        return self.pinned, self.widths, self.spelling, tuple([moment.version for moment in self.moments])

    def serves(self, literals: Sequence[object], text: str = "") -> bool:
        """Check whether the plan is valid for a text with its digest and these literals."""
        for index, value in self.pinned:
            if literals[index] != value or type(literals[index]) is not type(value):
                return False
        for index, width in self.widths:
            if width_of(literals[index]) != width:
                return False
        return self.spelling is None or self.spelling(text)

    def serves_all(self, rows: Sequence[Sequence[object]], text: str) -> bool:
        """Check `serves` for each row of an INSERT."""
        return not (self.pinned or self.widths or self.spelling) or all(self.serves(row, text) for row in rows)

    def depends_on(self, index: int) -> bool:
        """Check whether the plan depends on more than the class of this literal."""
        return index in dict(self.pinned) or index in dict(self.widths)


def width_of(literal: object) -> tuple[int, int]:
    """Measure what decides a literal's type within its class: its length, and that without a decimal's leading zeros."""
    if isinstance(literal, str):
        return len(literal), len(literal.lstrip("0"))
    return len(literal) if isinstance(literal, bytes) else len(str(literal)) if isinstance(literal, int) else 0, 0
