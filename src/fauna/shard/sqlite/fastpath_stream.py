"""A long result that C writes as packets, in pieces, while its client takes them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna.errors import FaunaError, error
from fauna.result.packets import PacketForm
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.errors import translate

if TYPE_CHECKING:
    from fauna.native.library import Query

_DETACHED_BYTES: Final = 1 << 20


class PacketStream:
    """sequence  the id of the next packet
    count     how many rows there have been
    done      there are no more

    Errors may come in the middle.  `finish` is called once, when the connection is no longer needed.
    """

    __slots__ = ("_ahead", "_failed", "_finish", "_format", "_handle", "_query", "count", "done", "sequence")

    def __init__(self, handle: Handle, query: Query, form: PacketForm, finish: Callable[[PacketStream], None]) -> None:
        """query: started."""
        self._handle: Handle | None = handle
        self._query = query
        self._format: Any = form.format
        self._finish = finish
        self._ahead: list[tuple[bytes, int, int]] = []  # what was read when the connection was needed: packets, sequence, count
        self._failed: FaunaError | None = None
        self.sequence = form.sequence
        self.count = 0
        self.done = False

    def take(self, bytes_max: int) -> bytes:
        """The next packets, of about so many bytes."""
        if self._ahead:
            packets, self.sequence, self.count = self._ahead.pop(0)
        elif self._handle is not None:
            packets = self._read(bytes_max)
            self.sequence, self.count = self._query.sequence, self._query.count
        elif self._failed is not None:
            raise self._failed
        else:
            packets = b""
        self.done = not self._ahead and self._handle is None and self._failed is None
        return packets

    def _read(self, bytes_max: int) -> bytes:
        query = self._query
        try:
            packets = query.fetch(self._format, self.sequence, bytes_max)
        except BaseException:
            self.close()
            raise
        if packets is None:
            raised = apsw.exception_for(query.problem)
            self.close()
            raise translate(raised) if isinstance(raised, apsw.Error) else raised
        if not query.started:
            self._let_go()
        return packets

    def reads_from(self, handle: Handle) -> bool:
        return self._handle is handle

    def detach(self, rows_max: int) -> None:
        """The connection is needed for something else: read the rest into memory, or fail beyond `rows_max`."""
        sequence, started_at = self.sequence, self.count
        try:
            while self._handle is not None and self._query.count - started_at < rows_max:
                packets = self._read(_DETACHED_BYTES)
                self.sequence = self._query.sequence
                self._ahead.append((packets, self._query.sequence, self._query.count))
            if self._handle is not None:
                self._failed = error("OUT_OF_RESOURCES", f"an open result of more than {rows_max} rows was left behind")
        except FaunaError as failed:
            self._failed = failed
        self.sequence = sequence
        self._let_go()

    def close(self) -> None:
        """The rest is not wanted."""
        self._ahead = []
        self._let_go()

    def _let_go(self) -> None:
        handle, self._handle = self._handle, None
        if handle is not None:
            self._query.close()
            self._finish(self)

    def __del__(self) -> None:
        """Somebody forgot to close: the connection must not be lost with the result."""
        self._let_go()


def packet_stream(
    handle: Handle, sql: str, params: Sequence[Any], form: PacketForm, finish: Callable[[PacketStream], None]
) -> PacketStream | None:
    """None: not by this way, and nothing was done."""
    query = handle.in_c.once(sql) if handle.in_c is not None else None
    if query is None or not query.start(params):
        return None
    return PacketStream(handle, query, form, finish)
