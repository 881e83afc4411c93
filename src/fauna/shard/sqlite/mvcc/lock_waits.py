"""A transaction's wait for the write lock or a row lock on its shard."""

from __future__ import annotations

import time

from fauna.shard.interrupt import Watch
from fauna.shard.row_locks import RowTicket
from fauna.shard.write_lock import LockTicket
from fauna.sqltypes import MustWait


class Waiting:
    """The wait state. `ticket` belongs to an earlier call that still waits, or that was granted and has not been retried."""

    __slots__ = ("_watch", "ticket")

    def __init__(self, watch: Watch | None) -> None:
        """Create the state. `watch` can cancel a wait."""
        self._watch = watch
        self.ticket: LockTicket | RowTicket | None = None

    def proceed(self, ticket: LockTicket | RowTicket) -> None:
        """Return if the ticket is granted; otherwise raise MustWait or the ticket's error."""
        has_waited = self.ticket is ticket
        if not has_waited:  # a retried statement may take another path, and nobody else could release a granted write lock
            self.give_place_up()
        self.ticket = ticket
        if not ticket.done():
            self._make_interruptible(ticket)
            raise MustWait(ticket)
        self.ticket = None
        if has_waited and isinstance(ticket, RowTicket) and self._watch is not None and self._watch.waited is not None:
            self._watch.waited(time.monotonic() - ticket.since_s)
        ticket.check()

    def _make_interruptible(self, ticket: LockTicket | RowTicket) -> None:
        watch = self._watch
        if watch is not None:
            watch.stop_waiting = ticket.interrupt
            if watch.interrupted:  # interrupted just before `stop_waiting` was set
                ticket.interrupt()

    @property
    def for_lock(self) -> bool:
        return isinstance(self.ticket, LockTicket)

    def give_place_up(self) -> None:
        """Stop waiting for the write lock, or pass it on if it was granted and is unused."""
        if isinstance(self.ticket, LockTicket):
            self.give_up()

    def give_up(self) -> None:
        ticket, self.ticket = self.ticket, None
        if ticket is not None:
            ticket.abandon()
