"""New plans for statements inside stored functions and triggers.

Such a statement has no savepoint of its own for the writes of the bodies that it runs, so planning it again would repeat them.
Instead, the statement outside all bodies is undone and run again."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from fauna.session.state import State

_VALUES_FIRST: Final = 1000


class RestartCaller(Exception):
    """The signal to run the statement outside all bodies again.  `sequence` has run out of reserved values, if it is given."""

    def __init__(self, sequence: int | None) -> None:
        super().__init__("a statement in a stored function or trigger needs a new plan")
        self.sequence = sequence


def must_be_repeatable(session: State, sequence: int | None = None) -> None:
    """Raise RestartCaller if the failed attempt of the running statement cannot be undone alone."""
    statement, frame = session.statement, session.bodies.frame
    if not (session.transactions.within and statement.bodies_wrote):
        return
    if frame is not None and statement.outermost is not None:
        known = statement.outermost.body_plans or {}
        statement.outermost.body_plans = known | {frame.position: (statement.wide, statement.constants_by_row)}
    raise RestartCaller(sequence)


def prepare_restart(session: State, restart: RestartCaller, attempts: int) -> None:
    """Undo the running statement, or pass the signal on if it is inside a body too."""
    if session.transactions.within:
        raise restart
    session.transactions.statement_failed()
    session.scope_changed()
    if restart.sequence is not None:
        reserve_more(session, restart.sequence, attempts)


def reserve_more(session: State, sequence: int, attempts: int) -> None:
    """Reserve values of a sequence, four times as many after each failed attempt."""
    session.sequences.reserve(sequence, session.transactions.current, _VALUES_FIRST << 2 * attempts)
