"""The interface through which the sessions of a query node use their cluster's stored catalog."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from fauna.catalog.schema import Catalog, Table
from fauna.ddl.planned import DdlPlan
from fauna.errors import SqlError
from fauna.nodes import mutable
from fauna.parser import ast
from fauna.sql.information_schema import TableStatistics

if TYPE_CHECKING:
    from fauna.session.rebuild.site import Site


class ServerStatistics(NamedTuple):
    sizes: TableStatistics = TableStatistics()
    next_auto_increment: int = 1


@mutable
class Claim:
    """A statement's right to reserve the table that it creates.  `table_id` is 0 until that table is committed."""

    owner: int
    table_id: int = 0


class TableFacts(Protocol):
    """MariaDB's figures about tables, cached for one statement."""

    def of(self, table: Table) -> ServerStatistics: ...

    def partition_rows(self, table: Table) -> dict[tuple[int, int], int]: ...


class ClusterCatalog(Protocol):
    """The catalog that all query nodes share.  Its methods block, so they never run on the event loop."""

    @property
    def changing(self) -> frozenset[tuple[str, str]]:
        """Return the relations that a running DDL statement alters.  MariaDB may already have their next definition."""
        ...

    @property
    def may_build_indexes(self) -> bool:
        """Tell whether a DDL statement is running that has closed no table, as an online index build on several shards does."""
        ...

    def refresh(self) -> bool:
        """Load every acknowledged change of definitions and accounts; return whether there was any."""
        ...

    def await_change(self, wait_s: float) -> None:
        """Wait up to `wait_s` for the next version of the catalog."""
        ...

    def await_definition(self, name: tuple[str, str], wait_s: float, stop: Callable[[], SqlError | None]) -> None:
        """Wait while MariaDB has a newer definition of a `changing` relation than the catalog; then raise error 1412."""
        ...

    def reserving(self) -> AbstractContextManager[Claim]:
        """Run CREATE TABLE … SELECT.  The clients of other query nodes wait for the table from `define` until the end."""
        ...

    def define(
        self, session: Any, statement: ast.Statement, plan: Callable[[ast.Statement, Catalog], DdlPlan],
        claim: Claim | None = None,
    ) -> DdlPlan:  # fmt: skip
        """Plan and run a DDL statement of a session, and return its plan with the final row count.

        A plan that changes only temporary tables is returned without being run."""
        ...

    def rebuilding(self, session: Any) -> AbstractContextManager[Site]:
        """Hold the DDL lock for a statement that rebuilds tables."""
        ...

    def statistics(self) -> TableFacts: ...
