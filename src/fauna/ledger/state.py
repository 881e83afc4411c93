"""A ledger's state. It is one sealed row that every commit rewrites, so each block names its place in the source's binlog."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import Final

from fauna.binlog.gtid import Position
from fauna.binlog.row_writer import acting_keys
from fauna.catalog.schema import Catalog, Table, is_reserved
from fauna.shard.chained import ChainedShard
from fauna.shard.shard import Statements, locked
from fauna.txn.history_gaps import STATE_TABLE, has_table

Name = tuple[str, str]
"""A database and a table. An empty table name stands for the database's own definition, its views and its stored programs."""
_CREATE: Final = f"CREATE TABLE {STATE_TABLE} (id INTEGER PRIMARY KEY, document TEXT NOT NULL) STRICT"
_POSITIONS: Final = ("position", "resume", "horizon", "previous")


@dataclass(slots=True)
class State:
    """The stored state.

    position       the transactions that have been applied
    resume         where reading resumes if that is earlier: before the oldest undecided XA transaction
    horizon        the source's position after the last copy, until it is reached; that copy may already show DDL up to there
    previous       the position before `last`, the GTID and time of the last transaction, which identify the source
    copies_all     the binlog is of no use until everything has been copied
    is_incomplete  the first copy has not ended
    stale          the objects that must be copied again
    unverified     the objects that are followed, but must be compared with the source's before they can be read
    verified_us    all tables have been compared with the source's since this time
    uncomputed     by table, the STORED generated columns that are ordinary columns here, and hold the source's values
    ignored        patterns for the `database.table` names that are not followed
    """

    position: Position = field(default_factory=Position)
    resume: Position | None = None
    horizon: Position | None = None
    previous: Position | None = None
    last: str = ""
    copies_all: bool = False
    is_incomplete: bool = False
    stale: frozenset[Name] = frozenset()
    ignored: tuple[str, ...] = ()
    unverified: frozenset[Name] = frozenset()
    verified_us: int = 0
    uncomputed: dict[Name, list[str]] = field(default_factory=dict)

    @property
    def is_consistent(self) -> bool:
        """Whether all tables are known to be those of the source at `position`."""
        return not (self.copies_all or self.stale or self.unverified) and self.horizon is None

    def caveats(self) -> Iterator[str]:
        """Describe how the tables may differ from the source's, for a database that does not go on following."""
        if not self.is_consistent:
            tables = "the tables" if self.copies_all else listed(self.stale | self.unverified) or "the tables"
            yield f"the ledger had not finished copying {tables}, so their rows may differ from the source's at that time"
        if self.uncomputed:
            yield f"the STORED generated columns of {listed(self.uncomputed)} are ordinary columns here; writes do not set them"

    @property
    def promotion_obstacle(self) -> str:
        return bool(self.uncomputed) * (
            "the ledger cannot be promoted, because FaunaDB cannot compute the source's values for the STORED columns of "
            f"{listed(self.uncomputed)}; on the source, drop those columns, or make them ordinary columns that a trigger sets"
        )

    def follows(self, name: Name) -> bool:
        return not is_reserved(name[0]) and not self._is_ignored(name)

    def is_lost(self, name: Name) -> bool:
        """Return whether an object is left out only because FaunaDB reserves the name of its database."""
        return is_reserved(name[0]) and not self._is_ignored(name)

    def _is_ignored(self, name: Name) -> bool:
        return any(fnmatchcase(".".join(name), pattern) for pattern in self.ignored)

    def mark(self, names: Iterable[Name], catalog: Catalog, *, stale: bool) -> None:
        """Mark objects as stale or unverified, with the tables that their foreign key actions reach, which are not logged."""
        pending, found = list(names), set[Name]()
        while pending:
            if (name := pending.pop()) not in found and self.follows(name):
                found.add(name)
                if isinstance(table := catalog.relation(*name), Table):
                    pending += [(child.schema, child.name) for child, _ in acting_keys(catalog, table)]
        self.stale |= found if stale else set()
        self.unverified = (self.unverified | found) - self.stale

    def save(self, writer: Statements) -> None:
        writer.write("UPDATE ledger_state SET document = ?1 WHERE id = 1", (self.document(),))

    def document(self) -> str:
        positions = {name: str(value) for name in _POSITIONS if (value := getattr(self, name)) is not None}
        others = {
            "last": self.last, "copies_all": self.copies_all, "is_incomplete": self.is_incomplete, "stale": sorted(self.stale),
            "ignored": self.ignored, "uncomputed": sorted(self.uncomputed.items()), "unverified": sorted(self.unverified),
            "verified_us": self.verified_us,
        }  # fmt: skip
        return json.dumps(positions | {name: value for name, value in others.items() if value})


def load_state(shard: ChainedShard) -> State:
    """Read the committed state, after creating it in a new database."""
    if not has_table(shard, STATE_TABLE):
        branch, first = locked(shard), State(copies_all=True, is_incomplete=True)
        try:
            branch.statements.execute_ddl([(_CREATE, ()), ("INSERT INTO ledger_state VALUES (1, ?1)", (first.document(),))])
            branch.commit().wait()
        finally:
            branch.rollback()
    ((document,),) = shard.autocommit_query("SELECT document FROM ledger_state", (), inline=False)
    stored = json.loads(str(document))
    stored |= {name: Position.parse(stored[name]) for name in _POSITIONS if name in stored}
    stored |= {name: frozenset(map(tuple, stored.get(name, ()))) for name in ("stale", "unverified")}
    stored["uncomputed"] = {tuple(name): columns for name, columns in stored.get("uncomputed", ())}
    stored["ignored"] = tuple(stored.get("ignored", ()))
    return State(**{name: value for name, value in stored.items() if name in State.__slots__})  # earlier releases had more


def reserved_note(database: str) -> str:
    return f"{database}: left out: FaunaDB reserves the name of this database; move its tables to another one"


def listed(names: Iterable[Name], most: int = 10) -> str:
    """Return names for a message."""
    texts = sorted([".".join(filter(None, name)) for name in names])
    return ", ".join(texts[:most]) + (f" and {len(texts) - most} more" if len(texts) > most else "")
