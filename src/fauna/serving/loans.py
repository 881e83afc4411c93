"""The sockets that an event loop has lent to reader threads: it learns by a bell when one is its own again."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from fauna import native
from fauna.answer.loan import Loan


class Loans:
    """Of one loop, and used in its thread alone.

    bell  the descriptor that threads ring; None: nothing can be lent"""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._open: dict[Loan, Callable[[], None]] = {}
        self.bell: int | None = None
        library = native.compiled()
        if library is not None:
            self._bell = library.Bell()
            self.bell = self._bell.fileno()
            loop.add_reader(self._bell.fileno(), self._rung)

    def add(self, loan: Loan, is_over: Callable[[], None]) -> None:
        """is_over: called when it is, unless it is removed before."""
        self._open[loan] = is_over

    def remove(self, loan: Loan) -> None:
        del self._open[loan]

    def _rung(self) -> None:
        self._bell.hush()  # first: what ends from here on rings again
        for loan in [each for each in self._open if each.is_over()]:
            if loan in self._open:  # the command of one before it may have ended this connection
                self._open[loan]()

    def close(self) -> None:
        """All have been taken back."""
        if self.bell is not None:
            self._loop.remove_reader(self.bell)
            self.bell = None
