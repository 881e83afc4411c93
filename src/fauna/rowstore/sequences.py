"""Sequences on a cluster, whose values MariaDB hands out.

MariaDB shares a new block of cached values as soon as it has reserved the block, before a replica has acknowledged that. The next
primary could then issue the same values. Each change therefore holds a named lock until its statement has ended."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fauna.catalog.schema import Sequence
from fauna.errors import SqlError, error
from fauna.parser.deparse import quote_name
from fauna.rowstore.named_locks import LOCK_WAIT_S_MAX
from fauna.rowstore.server import WITHOUT_TIME_LIMIT, Effect, Server, first_row, without_new_transaction

_INTERRUPTED: Final = (1317, 1412)  # by KILL; by DDL under LOCK TABLES


class RemoteSequences:
    """One session's access to the sequences. No transaction undoes a change, so repeating a lost request only leaves a gap."""

    def __init__(self, server: Server, autocommit: Callable[[], bool]) -> None:
        self._server = server
        self._autocommit = autocommit

    def take(self, sequence: Sequence) -> int:
        return int(self._change(sequence, f"NEXTVAL({_name(sequence)})") or 0)

    def set(self, sequence: Sequence, value: int, used: bool) -> int | None:
        moved = self._change(sequence, f"SETVAL({_name(sequence)}, {value}, {int(used)})")
        return None if moved is None else int(moved)

    def read(self, sequence: Sequence) -> tuple[int, int]:
        with without_new_transaction(self._server, autocommit=self._autocommit()):
            row = first_row(self._server, f"SELECT next_not_cached_value, cycle_count FROM {_name(sequence)} LIMIT 1")
        return int(row[0] or 0), int(row[1] or 0)

    def _change(self, sequence: Sequence, call: str) -> bytes | None:
        with without_new_transaction(self._server, autocommit=self._autocommit()):
            return self._change_locked(sequence, call)

    def _change_locked(self, sequence: Sequence, call: str) -> bytes | None:
        """Return the value of `call`.  Its statement opens the sequence first, so the lock's holder never waits for DDL."""
        lock = f"'sequence.{sequence.id}'"
        change = f"SELECT IF(GET_LOCK({lock}, {LOCK_WAIT_S_MAX}), {call}, NULL) LIMIT 1"
        release = f"SELECT RELEASE_LOCK({lock}) LIMIT 1"
        replies = self._server.run([f"{WITHOUT_TIME_LIMIT} BEGIN NOT ATOMIC {change}; {release}; END"], Effect.WRITES)
        problem = replies[-1].error
        if problem is None and replies[1].rows[0][0] == b"1":
            return replies[0].rows[0][0]
        self._release(release)
        raise problem or error("QUERY_INTERRUPTED")

    def _release(self, query: str) -> None:
        """Release the lock after an error, also if the client's statement is killed again meanwhile."""
        while True:
            try:
                first_row(self._server, query)
            except SqlError as problem:
                if problem.errno not in _INTERRUPTED:
                    raise
            else:
                return


def _name(sequence: Sequence) -> str:
    return f"{quote_name(sequence.schema)}.{quote_name(sequence.name)}"
