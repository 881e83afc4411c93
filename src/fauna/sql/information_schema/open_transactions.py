"""Descriptions of open transactions and their lock waits, for information_schema."""

from __future__ import annotations

from fauna.nodes import immutable
from fauna.sqltypes import Row


@immutable
class WantedLock:
    """A lock that a transaction waits for.

    shard, table  the lock's location; `table` is `database`.`table`, or "" for a whole shard
    index         the index whose value is locked; "PRIMARY" for a row
    data          the value, if known
    since         the start of the wait; waited_s: its duration so far
    holders       the numbers of the blocking transactions
    """

    shard: int
    table: str
    index: str
    data: str | None
    shared: bool
    since: str
    waited_s: int
    holders: tuple[int, ...]

    def id_of(self, transaction: int) -> str:
        """Return the id of this lock as held or requested by `transaction`."""
        return f"{transaction}:{self.shard}:{self.table.replace('`', '')}:{self.index}:{self.data or 0}"[:81]

    def row(self, transaction: int) -> Row:
        kind, mode = (1 if self.index else 2), (1 if self.shared else 3)  # RECORD, TABLE; S, X: positions in their ENUMs
        table = self.table or f"every table of shard {self.shard}"
        return self.id_of(transaction), transaction, mode, kind, table, self.index or None, self.shard, 0, 0, self.data


@immutable
class OpenTransaction:
    """An open transaction.

    connection  the owning connection
    started     'YYYY-MM-DD HH:MM:SS'; active_s: the time since then
    isolation   the level's position among MariaDB's four, from 1
    query       the running statement
    """

    number: int
    connection: int
    user: str
    host: str
    started: str
    active_s: int
    isolation: int
    query: str | None
    locks: int
    changes: int
    read_only: bool
    unique_checks: int
    foreign_key_checks: int
    wanted: WantedLock | None
