"""The times that a statement reads tables as of."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal, Protocol

from fauna.catalog.lineage import Fate
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite.row_versions import Layout
from fauna.ir.expressions import SessionValue
from fauna.plan.plan import Moment
from fauna.sql.bind.required_privileges import PrivilegeCollector


class PastReader(Protocol):
    """What binding may ask of earlier times, with the arguments of the run that it is done for.  Each moment of the statement is
    asked for once, in the order of their numbers."""

    def start(self, moment: Moment) -> None:
        """The start of a range, which may be any time."""
        ...

    def resolve(self, moment: Moment) -> tuple[int, Catalog]:
        """The moment in this run, and the catalog of then: of now if it is NULL, or an end that is in the future."""
        ...

    def catalog_at(self, us: int) -> Catalog: ...
    def layouts(self, table_id: int) -> Sequence[Layout]: ...
    def fate(self, then: Table) -> Fate: ...
    def was_database_dropped(self, schema: str, us: int) -> bool:
        """Tell whether the database that had this name at that time is gone."""
        ...

    def check_kept(self, table_id: int, us: int) -> None:
        """Error 1525 when the table's rows of then are not kept any more."""
        ...


@dataclass(frozen=True, slots=True)
class Period:
    """The time that tables are read as of.

    times    its start and end, or AS OF's one time, as parameters; none for ALL
    until    its end in the run that is bound for: plans are shared among runs with the same `catalog`
    catalog  of the end
    asker    collects the needs of who chose the time, who may be the reader of the view that names a table
    """

    kind: Literal["AS OF", "BETWEEN", "FROM", "ALL"]
    times: tuple[SessionValue, ...]
    until: int
    catalog: Catalog
    asker: PrivilegeCollector


@dataclass(slots=True)
class Times:
    """past        None: the database keeps no chain, so nothing of it is known
    period      what tables without a FOR SYSTEM_TIME of their own are read as of; `uses` counts them
    of_session  that is what `system_versioning_asof` says, as soon as there is such a table
    moments     filled while binding: the times that the statement names, by the number of their parameter
    """

    past: PastReader | None
    period: Period | None = None
    uses: int = 0
    of_session: bool = False
    moments: list[Moment] = field(default_factory=list)
