"""A statement that needs hashes goes away until they are made."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.sqltypes import MustWait

if TYPE_CHECKING:
    from fauna.session.state import State


def awaited(session: State) -> MustWait:
    """To be raised when the statement has been undone, and holds no lock: it runs again when its hashes are known."""
    batch = session.hashes.begin(session.watch.stop_reason)
    session.watch.stop_waiting = batch.interrupt
    return MustWait(batch.ticket)
