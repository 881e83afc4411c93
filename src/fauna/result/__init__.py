"""The answer to one statement, as a session gives it to whoever sends it on."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from fauna.result.packets import Packets, PacketSource
from fauna.sqltypes import ResultColumn, Row, Ticket


def _nothing() -> None:
    pass


OUT_PARAMETERS: Final = 1 << 12
"""In a result's status: its row has what a procedure gives back to a prepared CALL (the protocol's SERVER_PS_OUT_PARAMS)."""


class Result:
    """The answer to one statement.  Written out, and not as a dataclass, because one is made for each statement that runs.

    columns   None for a statement without a result set
    rows      stored values; an iterator that may be long and may block: it is read in bounded batches, and
              `close()` must be called when it is not read to its end
    durable   not None: the client must not be told of success before this ticket is done
    ready     `rows` is already in memory (a list iterator) and can be sent without leaving the loop
    packets   the rows, written already, instead of `rows`
    source    what writes them piece by piece, instead of `rows`
    streamed_warnings  gives the count of warnings once `rows` or `source` has been read to its end
    then      another result follows: to be called, as `execute` is, once this one has been sent
    """

    __slots__ = (
        "affected_rows", "close", "columns", "durable", "info", "insert_id", "packets", "ready", "rows", "source", "status",
        "streamed_warnings", "then", "warnings",
    )  # fmt: skip

    def __init__(
        self,
        columns: tuple[ResultColumn, ...] | None = None,
        rows: Iterator[Row] | None = None,
        warnings: int = 0,
        status: int = 0,
        durable: Ticket | None = None,
        close: Callable[[], None] = _nothing,
        ready: bool = False,
    ) -> None:
        self.columns = columns
        self.rows: Iterator[Row] = iter(()) if rows is None else rows
        self.affected_rows = 0
        self.insert_id = 0
        self.warnings = warnings
        self.info = ""
        self.status = status
        self.durable = durable
        self.close = close
        self.ready = ready
        self.packets: Packets | None = None
        self.source: PacketSource | None = None
        self.streamed_warnings: Callable[[], int] | None = None
        self.then: Callable[..., Result] | None = None

    def after(self, affected_rows: int, insert_id: int = 0, info: str = "") -> Result:
        """The same, of a statement that has changed something."""
        self.affected_rows = affected_rows
        self.insert_id = insert_id
        self.info = info
        return self


@dataclass(frozen=True, slots=True)
class LocalInfile:
    """LOAD DATA LOCAL: the wire asks the client for `filename` and feeds its bytes to `load`."""

    filename: str
    load: Callable[[Iterator[bytes]], Result]
