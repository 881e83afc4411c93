"""What information_schema may know of open transactions, and of what they wait for."""

from __future__ import annotations

from dataclasses import dataclass

from fauna.sqltypes import Row


@dataclass(frozen=True, slots=True)
class WantedLock:
    """What a transaction waits for.

    shard, table  where; table: as `database`.`table`, "" for all that a shard has
    index         whose value it is; "PRIMARY" of a row
    data          the value, where that is known
    since         when it began to wait; waited_s: how long ago that is
    holders       numbers of the transactions that are in the way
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
        """Of this lock as that transaction has it, or wants it."""
        return f"{transaction}:{self.shard}:{self.table.replace('`', '')}:{self.index}:{self.data or 0}"[:81]

    def row(self, transaction: int) -> Row:
        kind, mode = (1 if self.index else 2), (1 if self.shared else 3)  # RECORD, TABLE; S, X: positions in their ENUMs
        table = self.table or f"every table of shard {self.shard}"
        return self.id_of(transaction), transaction, mode, kind, table, self.index or None, self.shard, 0, 0, self.data


@dataclass(frozen=True, slots=True)
class OpenTransaction:
    """connection  whose it is
    started     'YYYY-MM-DD HH:MM:SS'; active_s: how long ago that is
    isolation   its position among MariaDB's four, from 1 on
    query       the statement that runs in it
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
