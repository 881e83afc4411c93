"""The state of one execution of a statement."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from fauna.catalog.schema import Catalog
from fauna.execute.scatter_gather import Fetched
from fauna.nodes import immutable
from fauna.sqltypes import SqlType, Stored

Params = Sequence[tuple[SqlType, Stored]]

_NO_TABLES: Final[frozenset[tuple[str, str]]] = frozenset()


@immutable
class Batch:
    """Executions of one digest that a worker thread in C has served.

    text       one statement with that digest
    durations  pairs of a duration in microseconds and the number of executions that took about that long
    """

    text: str
    durations: Sequence[tuple[int, int]]

    @property
    def executions(self) -> int:
        return sum([count for _, count in self.durations])


class Statement:
    """The state of one execution of a text or prepared statement.

    text              the text as sent or prepared
    params            the values of its markers
    inline            it runs on the event loop, so it must not wait
    started_s         the start time, which NOW() returns; see `HybridClock.statement_s`
    runs              it has not finished
    retried           it runs again: after a wait, in another thread, or on the general path after a fast path gave up
    has_context       it has its own warning list
    wide              it is planned with wide DECIMALs, because narrow ones overflowed 64 bits
    calls             it calls stored functions
    bodies_wrote      its functions or triggers have written rows
    body_plans        in a client's statement, `wide` and `constants_by_row` for statements of bodies; see `routines.replans`
    definitions       the catalog whose routines and views its functions and triggers use, whatever DDL commits meanwhile
    constants_by_row  it is planned so that an invalid constant fails only when a row needs it
    times             the points in time that it names
    past_states       the tables that it reads, each with its AS OF time
    past_ranges       the tables that it reads over a range of time, each with the range's start and end
    fetch_stats       collects the fetches from several shards, for EXPLAIN ANALYZE
    used              the tables of the enclosing statements, by database and name
    writes            it, or an enclosing statement, is a write that calls functions or fires triggers
    selects           it, or the statement whose function it is part of, is a SELECT that calls functions
    lax_sources       it, or the write that it is part of, locks no source rows at READ COMMITTED
    hides_values      its messages quote no values: see `plan.hidden_values`
    outermost         the client's statement, if this one is part of a routine
    taken_hashes      in a client's statement, the values of HASHED columns that a routine has read; see `routines.taken_hashes`
    taken             the row ids that its SKIP LOCKED subqueries have locked, as JSON, by the name that requests them
    undos             on the event loop, what its triggers have done that a rollback leaves; see `triggers.with_triggers`
    leaves_at_s       in a client's statement with `undos`, the monotonic time at which it must move
    note              its audit state; None if it is not audited, or not yet
    received_s        the start time of its first attempt
    digest            its key in the plan cache, if it was normalized
    errno             the number of the error with which it failed, or 0
    is_unsent         the front end has yet to produce its rows, or to wait for its commit
    batch             the executions that it stands for, if it is a batch
    """

    # These defaults are the class's, so that starting a statement costs little.
    runs: bool = True
    retried: bool = False
    has_context: bool = False
    calls: bool = False
    wide: bool = False
    constants_by_row: bool = False
    bodies_wrote: bool = False
    writes: bool = False
    selects: bool = False
    lax_sources: bool = False
    hides_values: bool = False
    is_unsent: bool = False
    body_plans: dict[tuple[str, int], tuple[bool, bool]] | None = None
    past_ranges: tuple[tuple[int, int, int], ...] = ()
    fetch_stats: list[Fetched] | None = None
    taken: dict[str, str] | None = None
    undos: list[Callable[[], None]] | None = None
    leaves_at_s: float = 0.0
    note: object | None = None
    used: frozenset[tuple[str, str]] = _NO_TABLES
    outermost: Statement | None = None
    definitions: Catalog | None = None
    taken_hashes: set[Stored] | None = None
    digest: str = ""
    errno: int = 0
    batch: Batch | None = None

    def __init__(self, text: str, params: Params, inline: bool, started_s: float) -> None:
        self.text = text
        self.params = params
        self.inline = inline
        self.started_s = self.received_s = started_s
        self.times: list[int | None] = []
        self.past_states: list[tuple[int, int]] = []

    @property
    def always_locks_sources(self) -> bool:
        """Tell whether InnoDB takes shared locks for the statement's subqueries and joins even at READ COMMITTED.

        The outermost statement decides for its triggers and functions too."""
        return not (self.selects or self.lax_sources)
