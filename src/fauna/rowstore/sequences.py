"""Sequences on a cluster, whose values MariaDB hands out."""

from __future__ import annotations

from fauna.catalog.schema import Sequence
from fauna.parser.deparse import quote_name
from fauna.rowstore.server import Effect, Server, first_row


class RemoteSequences:
    """One session's access to the sequences. No transaction undoes a change, so repeating a lost request only leaves a gap."""

    def __init__(self, server: Server) -> None:
        self._server = server

    def take(self, sequence: Sequence) -> int:
        return int(first_row(self._server, f"SELECT NEXTVAL({_name(sequence)}) LIMIT 1", Effect.WRITES)[0] or 0)

    def set(self, sequence: Sequence, value: int, used: bool) -> int | None:
        (moved,) = first_row(self._server, f"SELECT SETVAL({_name(sequence)}, {value}, {int(used)}) LIMIT 1", Effect.WRITES)
        return None if moved is None else int(moved)

    def read(self, sequence: Sequence) -> tuple[int, int]:
        following, cycles = first_row(self._server, f"SELECT next_not_cached_value, cycle_count FROM {_name(sequence)} LIMIT 1")
        return int(following or 0), int(cycles or 0)


def _name(sequence: Sequence) -> str:
    return f"{quote_name(sequence.schema)}.{quote_name(sequence.name)}"
