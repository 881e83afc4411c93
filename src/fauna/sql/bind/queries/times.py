"""Binding of the points in time at which a statement reads its tables."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import field
from typing import Literal, Protocol

from fauna.access.subjects import Subject
from fauna.catalog.lineage import Fate
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite.row_versions import Layout
from fauna.ir.expressions import SessionValue
from fauna.nodes import immutable, mutable
from fauna.plan.plan import Moment
from fauna.sql.bind.security.required_privileges import PrivilegeCollector

PeriodKind = Literal["AS OF", "BETWEEN", "FROM", "ALL"]


class PastReader(Protocol):
    """Access to history for binding, with the arguments of the current run.  Each moment of the statement is requested once,
    in numeric order.
    """

    def start(self, moment: Moment) -> None:
        """Register the start of a range, which may be any time."""
        ...

    def resolve(self, moment: Moment) -> tuple[int, Catalog]:
        """Return the moment in this run and the catalog at that time; the current catalog for NULL or a future end."""
        ...

    def catalog_at(self, us: int) -> Catalog: ...
    def layouts(self, table_id: int) -> Sequence[Layout]: ...
    def fate(self, then: Table) -> Fate: ...
    def dropped_with_policies(self) -> Sequence[Table]: ...
    def was_database_dropped(self, schema: str, us: int) -> bool:
        """Tell whether the database that had this name at that time is gone."""
        ...

    def secured_since(self, lineage: Sequence[Table]) -> int:
        """Return the time at which the table that had these ids first had its row policies enabled."""
        ...

    def check_kept(self, table_id: int, us: int) -> None:
        """Raise error 1525 if the table's history at that time is no longer retained."""
        ...

    def note_ranges(self, moments: Sequence[Moment]) -> None:
        """Register the tables that these moments read over a range; raise error 1525 if it would lack versions."""
        ...


@immutable
class Period:
    """The time that tables are read as of.

    times    its start and end, or AS OF's one time, as parameters; empty for ALL
    until    its end in the current run; plans are shared among runs with the same `catalog`
    catalog  the catalog at the end
    asker    collects the privileges required of the account that chose the time, which may be the reader of a view
    subject  that account for row policies; None sees all rows
    last     the number of the moment at which it ends
    """

    kind: PeriodKind
    times: tuple[SessionValue, ...]
    until: int
    catalog: Catalog
    asker: PrivilegeCollector
    subject: Subject | None
    last: int


@mutable
class Times:
    """The FOR SYSTEM_TIME state of binding.

    past        None if the database keeps no chain, and so no history
    period      the period for tables without their own FOR SYSTEM_TIME; `uses` counts them
    of_session  `period` comes from `system_versioning_asof`, once there is such a table
    moments     filled while binding: the times that the statement names, by the number of their parameter
    """

    past: PastReader | None
    period: Period | None = None
    uses: int = 0
    of_session: bool = False
    moments: list[Moment] = field(default_factory=list)
