"""A ledger's state. It is one sealed row that every commit rewrites, so each block names its place in the source's binlog."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import Final

from fauna.binlog.gtid import Position
from fauna.catalog.schema import Catalog, Table, is_reserved
from fauna.shard.shard import Shard, Statements, locked

Name = tuple[str, str]
"""A database and a table. An empty table name stands for the database's own definition, its views and its stored programs."""
STATE_TABLE: Final = "ledger_state"
_CREATE: Final = f"CREATE TABLE {STATE_TABLE} (id INTEGER PRIMARY KEY, document TEXT NOT NULL) STRICT"
_POSITIONS: Final = ("position", "resume", "horizon", "previous", "compared_at")


@dataclass(slots=True)
class State:
    """The stored state.

    position       the transactions that have been applied
    resume         where reading resumes if that is earlier: before the oldest undecided XA transaction
    horizon        the source's position after the last copy, until it is reached; that copy may already show DDL up to there
    previous       the position before `last`, the GTID and time of the last transaction, which identify the source
    copies_all     the binlog is of no use until everything has been copied
    is_incomplete  some tables have been created and not filled yet
    stale          the objects that must be copied again
    compared       the tables whose definitions matched the source's at `compared_at`, until that position is reached; DDL up to
                   there may have hidden a difference
    unverified     the tables with STORED values that the source has not logged, and that no copy has compared since; they are
                   stale too only while they are being compared
    unverified_since_us  by table id, the time of the first such value, until the table has been copied
    uncomputed     by table, the STORED generated columns that are ordinary columns here; see `generated_columns`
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
    compared: frozenset[Name] = frozenset()
    compared_at: Position | None = None
    unverified: frozenset[Name] = frozenset()
    unverified_since_us: dict[int, int] = field(default_factory=dict)
    uncomputed: dict[Name, list[str]] = field(default_factory=dict)

    @property
    def is_at_one_position(self) -> bool:
        """Whether no table is half copied or has missed a logged change that the others have."""
        return not (self.stale or self.is_incomplete) and self.horizon is None

    @property
    def is_consistent(self) -> bool:
        """Whether all tables are known to be those of the source at `position`."""
        return not (self.copies_all or self.stale) and self.horizon is None

    @property
    def doubtful(self) -> frozenset[Name]:
        """The objects on which DDL may have another effect than on the source."""
        return self.stale.union(self.compared, self.unverified, self.uncomputed)

    def caveats(self) -> Iterator[str]:
        """Describe how the tables may differ from the source's, for a database that does not go on following."""
        if not self.is_consistent:
            tables = listed(self.stale) if self.stale and not self.copies_all else "the tables"
            yield f"the ledger had not finished copying {tables}, so their rows may differ from the source's at that time"
        if self.unverified:
            yield f"the STORED generated values of {listed(self.unverified)} have not been compared with the source's"
        if self.uncomputed:
            yield f"the STORED generated columns of {listed(self.uncomputed)} are ordinary columns here; writes do not set them"

    def follows(self, name: Name) -> bool:
        return not is_reserved(name[0]) and not self._is_ignored(name)

    def is_lost(self, name: Name) -> bool:
        """Return whether an object is left out only because FaunaDB reserves the name of its database."""
        return is_reserved(name[0]) and not self._is_ignored(name)

    def _is_ignored(self, name: Name) -> bool:
        return any(fnmatchcase(".".join(name), pattern) for pattern in self.ignored)

    def mark_stale(self, names: Iterable[Name], catalog: Catalog) -> None:
        """Mark these objects, and all tables that foreign keys connect with them, since actions on those keys are not logged."""
        pending, found = list(names), set[Name]()
        while pending:
            name = pending.pop()
            if name in found or not self.follows(name):
                continue
            found.add(name)
            pending += [(child.schema, child.name) for child, _ in catalog.references_to(*name)]
            if isinstance(table := catalog.relation(*name), Table):
                pending += [(key.ref_schema, key.ref_table) for key in table.foreign_keys]
        self.stale, self.unverified = self.stale | found, self.unverified - found

    def save(self, writer: Statements) -> None:
        writer.write("UPDATE ledger_state SET document = ?1 WHERE id = 1", (self.document(),))

    def document(self) -> str:
        positions = {name: str(value) for name in _POSITIONS if (value := getattr(self, name)) is not None}
        others = {
            "last": self.last, "copies_all": self.copies_all, "is_incomplete": self.is_incomplete, "stale": sorted(self.stale),
            "ignored": self.ignored, "compared": sorted(self.compared), "uncomputed": sorted(self.uncomputed.items()),
            "unverified": sorted(self.unverified), "unverified_since_us": sorted(self.unverified_since_us.items()),
        }  # fmt: skip
        return json.dumps(positions | {name: value for name, value in others.items() if value})


def has_state(shard: Shard) -> bool:
    return bool(list(shard.autocommit_query("SELECT 1 FROM sqlite_schema WHERE name = ?1", (STATE_TABLE,), inline=False)))


def load_state(shard: Shard) -> State:
    """Read the committed state, after creating it in a new database."""
    if not has_state(shard):
        branch, first = locked(shard), State(copies_all=True, is_incomplete=True)
        try:
            branch.statements.execute_ddl([(_CREATE, ()), ("INSERT INTO ledger_state VALUES (1, ?1)", (first.document(),))])
            branch.commit().wait()
        finally:
            branch.rollback()
    ((document,),) = shard.autocommit_query("SELECT document FROM ledger_state", (), inline=False)
    stored = json.loads(str(document))
    stored |= {name: Position.parse(stored[name]) for name in _POSITIONS if name in stored}
    stored |= {name: frozenset(map(tuple, stored.get(name, ()))) for name in ("stale", "compared", "unverified")}
    stored["unverified"] -= stored["stale"]
    stored["uncomputed"] = {tuple(name): columns for name, columns in stored.get("uncomputed", ())}
    stored["unverified_since_us"] = dict(stored.get("unverified_since_us", ()))
    stored["ignored"] = tuple(stored.get("ignored", ()))
    return State(**stored)


def reserved_note(database: str) -> str:
    return f"{database}: left out: FaunaDB reserves the name of this database; move its tables to another one"


def listed(names: Iterable[Name], most: int = 10) -> str:
    """Return names for a message."""
    texts = sorted([".".join(filter(None, name)) for name in names])
    return ", ".join(texts[:most]) + (f" and {len(texts) - most} more" if len(texts) > most else "")
