"""One run of a statement."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.errors import SqlError
from fauna.execute.scatter_gather import Fetched
from fauna.sqltypes import SqlType, Stored

Params = Sequence[tuple[SqlType, Stored]]

_NO_TABLES: Final[frozenset[tuple[str, str]]] = frozenset()


class Statement:
    """Made for each run of what a client sent, text or prepared, and thrown away.

    text              as the client sent it, or prepared it
    params            for its markers
    inline            it runs on the event loop, so it may not wait
    started_s         when it began, by the commits' clock: AS OF NOW(6) has all that was committed before
    runs              it is not over yet
    retried           it is run again: after a wait, in another thread, or by the general path after a fast path gave up
    has_context       it has a list of warnings of its own
    wide              planned with wide DECIMALs, for it left 64 bits with narrow ones
    calls             stored functions run in the middle of it
    constants_by_row  planned so that a constant is refused only where a row asks for it
    times             that it names, if it names any
    past_states       tables, and the times as of which it reads them
    noted             gets what is fetched from several shards, for EXPLAIN ANALYZE
    used              tables of the statements that it runs in the middle of, by database and name
    writes            it, or a statement that it runs in the middle of, is a write that calls functions or meets triggers
    assigns           it, or a statement that it runs in the middle of, keeps what its functions return, as `SET @v` does
    takes             its rows go to a routine's variables
    outermost         the client's statement, if this is a part of a routine
    mask              of a client's statement: the error for storing the mask that a routine has taken; see `masked_values`
    taken             rowids, as JSON, that its parts with SKIP LOCKED have locked, by the name that it asks for them
    note              what the audit trail is to say of it; None: nothing, or nothing yet
    """

    __slots__ = (
        "calls", "constants_by_row", "has_context", "inline", "note", "noted", "params", "past_states", "retried", "runs",
        "started_s", "taken", "text", "times", "used", "wide", "writes", "assigns", "takes", "outermost", "mask",
    )  # fmt: skip

    def __init__(self, text: str, params: Params, inline: bool, started_s: float) -> None:
        self.text = text
        self.params = params
        self.inline = inline
        self.started_s = started_s
        self.runs = True
        self.retried = self.has_context = self.calls = self.wide = self.constants_by_row = False
        self.times: list[int | None] = []
        self.past_states: list[tuple[int, int]] = []
        self.noted: list[Fetched] | None = None
        self.taken: dict[str, str] | None = None
        self.note: object | None = None
        self.used = _NO_TABLES
        self.writes = self.assigns = self.takes = False
        self.outermost: Statement | None = None
        self.mask: SqlError | None = None
