"""Suspension of a statement until the hashes that it needs are computed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.sqltypes import MustWait

if TYPE_CHECKING:
    from fauna.session.state import State


def awaited(session: State) -> MustWait:
    """Return the MustWait to raise once the statement is undone and holds no lock; it runs again when the hashes are ready."""
    batch = session.hashes.begin(session.watch.stop_reason)
    session.watch.stop_waiting = batch.interrupt
    return MustWait(batch.ticket)
