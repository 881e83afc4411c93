"""The scope of a verification, and its report."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import apsw

from fauna.verification.files import open_to_read
from fauna.verification.findings import Finding, Report, Source, Stop
from fauna.verification.names import Names
from fauna.verification.work import Setup, Worker


@dataclass(frozen=True, slots=True)
class Scope:
    """The context that all checks of one verification share.

    own            this process's worker, which reads names, definitions and the individual rows that differ
    names          the SQL names of the tables
    only           the physical names of the tables to check; None for all
    shards_only    see `verify.Request`
    has_one_shard  the database has never had more than one shard
    """

    directory: Path
    setup: Setup
    own: Worker
    names: Names
    only: frozenset[str] | None
    shards_only: bool
    has_one_shard: bool
    report: Report
    stop: Stop
    source: Source = "shard"

    def of(self, source: Source) -> Scope:
        """Return the scope whose findings blame that file."""
        return replace(self, source=source)

    def covers(self, table: str) -> bool:
        return self.only is None or table in self.only

    def find(self, shard: int, what: str, **where: Any) -> None:
        """Add a finding. The arguments are the fields of `Finding`."""
        self.report.add(Finding(shard, what, source=self.source, **where))

    def fresh(self, number: int) -> apsw.Connection:
        """Open a connection that sees a shard's latest commits, possibly newer than any worker's snapshot. The caller closes
        it.
        """
        setup = self.setup
        return open_to_read(setup.files[number], setup.configure, at_rest=setup.at_rest, stop=self.stop)
