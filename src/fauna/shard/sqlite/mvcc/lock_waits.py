"""What a transaction waits for on its shard: the write lock, or a row."""

from __future__ import annotations

import time

from fauna.shard.interrupt import Watch
from fauna.shard.row_locks import RowTicket
from fauna.shard.write_lock import LockTicket
from fauna.sqltypes import MustWait


class Waiting:
    """ticket: an earlier call waits for it still, or has been granted it and was not made again yet; None: there is none."""

    __slots__ = ("_watch", "ticket")

    def __init__(self, watch: Watch | None) -> None:
        """watch: stops waiting."""
        self._watch = watch
        self.ticket: LockTicket | RowTicket | None = None

    def go_on(self, ticket: LockTicket | RowTicket) -> None:
        """Return when it is granted; raises MustWait, or what it failed with."""
        has_waited, self.ticket = self.ticket is ticket, ticket
        if not ticket.done():
            self._let_watch_stop(ticket)
            raise MustWait(ticket)
        self.ticket = None
        if has_waited and isinstance(ticket, RowTicket) and self._watch is not None and self._watch.waited is not None:
            self._watch.waited(time.monotonic() - ticket.since_s)
        ticket.check()

    def _let_watch_stop(self, ticket: LockTicket | RowTicket) -> None:
        watch = self._watch
        if watch is not None:
            watch.stop_waiting = ticket.interrupt
            if watch.interrupted:  # just before we said how
                ticket.interrupt()

    @property
    def for_lock(self) -> bool:
        return isinstance(self.ticket, LockTicket)

    def give_place_up(self) -> None:
        """Wait for the write lock no more, or hand it on if it has been granted and is not used yet."""
        if isinstance(self.ticket, LockTicket):
            self.give_up()

    def give_up(self) -> None:
        ticket, self.ticket = self.ticket, None
        if ticket is not None:
            ticket.abandon()
