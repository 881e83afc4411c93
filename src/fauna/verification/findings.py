"""Findings and the report of a verification."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from typing import Any, Final, Literal

from fauna.errors import FaunaError

FINDINGS_MAX: Final = 1_000
UNCOMPARED: Final = (
    "and its older rows could be compared with nothing; CALL fauna.prune() records them as they are, for later checks"
)

Source = Literal["shard", "history", "either"]
"""The file that is wrong. "either": a row differs from its row version, and the change that would decide is pruned."""
Stop = Callable[[], bool]
"""A callback that returns true when the verification is cancelled."""
ProgressCallback = Callable[[float, str], None]
"""A progress callback, which takes the fraction done (0 to 1) and the current activity."""


class CannotVerify(FaunaError):
    """An error that prevents verification altogether. The message gives the reason."""


class Stopped(Exception):
    """Cancellation of a verification. It is not a `FaunaError`, because those are caught and reported as findings."""


def never() -> bool:
    """Return False: the `Stop` of a verification that cannot be cancelled."""
    return False


@dataclass(frozen=True, slots=True)
class Finding:
    """A difference between the stored data and the sealed data.

    shard        the shard; -1 for the directory as a whole
    block        the damaged block, or the block whose change differs from the stored row; 0 if unknown
    transaction  that block's gtrid, or shard:height
    table        database.table, or the name of one of the engine's own tables; "" if unknown
    key          the key columns of the row; "" if unknown
    what         a sentence that describes the difference
    """

    shard: int
    what: str
    block: int = 0
    transaction: str = ""
    table: str = ""
    key: str = ""
    source: Source = "shard"

    def __str__(self) -> str:
        where = [f"shard {self.shard}"] if self.shard >= 0 else []
        where += [f"block {self.block}"] if self.block else []
        where += [f"table {self.table}"] if self.table else []
        where += [f"row {self.key}"] if self.key else []
        return f"{', '.join(where)}: {self.what}" if where else self.what


@dataclass(slots=True)
class ShardReport:
    """The summary of one verified shard. `faunadb verify --json` uses the field names as keys.

    height, hash, root   the latest block, its hash, and the Merkle root over all blocks
    past_height          the last block that the row versions cover; -1 if there is no row versions file
    """

    shard: int
    height: int = 0
    hash: str = ""
    root: str = ""
    past_height: int = -1
    changes: int = 0
    rows: int = 0
    versions: int = 0


@dataclass(slots=True)
class Report:
    """The result of a verification.

    findings  at most `FINDINGS_MAX` problems; `more` is true if there are others
    notes     checks that were skipped, with the reason why that is expected
    uncompared  the tables with older rows that could be compared with nothing, because their changes are pruned
    database  the database id, in hexadecimal
    roots     by (shard, height), the Merkle root over blocks 1 to height, for each requested height
    """

    findings: list[Finding] = field(default_factory=list)
    database: str = ""
    more: bool = False
    notes: list[str] = field(default_factory=list)
    uncompared: set[str] = field(default_factory=set)
    shards: list[ShardReport] = field(default_factory=list)
    roots: dict[tuple[int, int], bytes] = field(default_factory=dict)
    seconds: float = 0.0

    def add(self, finding: Finding) -> None:
        if len(self.findings) >= FINDINGS_MAX:
            self.more = True
        elif finding not in self.findings[-8:]:
            self.findings.append(finding)

    @property
    def clean(self) -> bool:
        return not self.findings

    @property
    def changes(self) -> int:
        return sum(shard.changes for shard in self.shards)

    def to_json(self) -> dict[str, Any]:
        return {
            "clean": self.clean,
            "database": self.database,
            "findings": [{name: it for name, it in asdict(each).items() if name != "source"} for each in self.findings],
            "more_findings": self.more,
            "notes": self.notes,
            "uncompared": sorted(self.uncompared),
            "shards": [asdict(shard) for shard in self.shards],
            "roots": [{"shard": n, "height": h, "root": root.hex()} for (n, h), root in sorted(self.roots.items())],
            "seconds": round(self.seconds, 3),
        }
