"""What a verification looks at, and the report of what it finds there."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any

import apsw

from fauna.verification.files import open_to_read
from fauna.verification.findings import Finding, Report, Stop
from fauna.verification.names import Names
from fauna.verification.work import Setup, Worker


@dataclass(frozen=True, slots=True)
class Scope:
    """own            the bench of this process: it sees names and definitions, and looks at single rows when something differs
    names          what tables are called
    only           the one table that is looked at, by the engine's name; None: all
    has_one_shard  the database has, and never had more
    """

    directory: Path
    setup: Setup
    own: Worker
    names: Names
    only: str | None
    has_one_shard: bool
    report: Report
    stop: Stop

    def find(self, shard: int, what: str, **where: Any) -> None:
        """As the fields of `Finding`."""
        self.report.add(Finding(shard, what, **where))

    def fresh(self, number: int) -> apsw.Connection:
        """What is committed now on a shard, which may be more than any bench sees.  To be closed."""
        setup = self.setup
        return open_to_read(setup.files[number], setup.configure, at_rest=setup.at_rest, stop=self.stop)
