"""The result of one statement, as a session passes it to a front end."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from typing import Final

from fauna.nodes import immutable
from fauna.result.packets import Packets, PacketSource
from fauna.sqltypes import ResultColumn, Row, Ticket


def _nothing() -> None:
    pass


_NO_ROWS: Final[Iterator[Row]] = iter(())
OUT_PARAMETERS: Final = 1 << 12
"""The status flag of a result that holds the OUT parameters of a prepared CALL (the protocol's SERVER_PS_OUT_PARAMS)."""


class Result:
    """The result of one statement. It is not a dataclass, for speed: one is created for every statement.

    columns   None for a statement without a result set
    rows      an iterator of stored values that may be long and may block; read it in bounded batches, and call `close()` if
              it is not read to its end
    durable   if not None, a ticket that must be done before the client is told of success
    ready     `rows` is already in memory (a list iterator) and can be sent without leaving the event loop
    packets   the rows as encoded packets, instead of `rows`
    source    a producer of encoded packets, instead of `rows`
    streamed_warnings  returns the warning count once `rows` or `source` has been read to its end
    then      set if another result follows; call it like `execute` once this one has been sent
    """

    # These defaults are the class's, so that creating a result costs little.
    affected_rows: int = 0
    insert_id: int = 0
    info: str = ""
    packets: Packets | None = None
    source: PacketSource | None = None
    streamed_warnings: Callable[[], int] | None = None
    then: Callable[..., Result] | None = None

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
        self.rows: Iterator[Row] = _NO_ROWS if rows is None else rows
        self.warnings = warnings
        self.status = status
        self.durable = durable
        self.close = close
        self.ready = ready

    def final_warnings(self) -> int:
        """Return the warning count of a result that has been read to its end."""
        return self.warnings if self.streamed_warnings is None else self.streamed_warnings()

    def after(self, affected_rows: int, insert_id: int = 0, info: str = "") -> Result:
        """Set the outcome of a statement that changed rows, and return self."""
        self.affected_rows = affected_rows
        self.insert_id = insert_id
        self.info = info
        return self


@immutable
class LocalInfile:
    """A LOAD DATA LOCAL request: the front end asks the client for `filename` and feeds its bytes to `load`."""

    filename: str
    load: Callable[[Iterator[bytes]], Result]

    def within(self, scope: Callable[[], AbstractContextManager[object]]) -> LocalInfile:
        """Return the request with `scope` around the load, which runs after the statement's own scopes have ended."""

        def load(pieces: Iterator[bytes]) -> Result:
            with scope():
                return self.load(pieces)

        return LocalInfile(self.filename, load)
