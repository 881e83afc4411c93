"""Decision records with group commit: all pending decisions are written in one transaction with one sync.

A thread that waits for its ticket writes the whole batch, unless another thread is writing. For tickets awaited by callback
(from the event loop), a background thread writes it.
"""

from __future__ import annotations

import threading
from collections.abc import Mapping
from typing import Final

from fauna.coordinator.protocol import CoordinatorClosed, Decision
from fauna.errors import FaunaError
from fauna.ticket import SharedWork
from fauna.txn.decision_log import local_rows
from fauna.txn.decision_log.file import LocalFile, Statement, select

# Forgotten records are deleted together with the next decision, or as soon as there are this many.
FORGOTTEN_MAX: Final = 1000

_FIND: Final = "SELECT verdict, participants FROM decisions WHERE gtrid = ?"


class LocalDecisionTicket(SharedWork):
    __slots__ = ("_standing", "decision", "gtrid")

    def __init__(self, decisions: LocalDecisions, gtrid: str, decision: Decision) -> None:
        super().__init__(decisions.write_waiting, decisions.wake)
        self._standing: Decision | None = None
        self.gtrid = gtrid
        self.decision = decision

    @property
    def standing(self) -> Decision:
        assert self._standing is not None, "the decision is not durable yet"
        return self._standing

    def stands(self, decision: Decision) -> None:
        self._standing = decision


class LocalDecisions:
    def __init__(self, file: LocalFile, *, threads: bool = True) -> None:
        """Set up the writer. Without `threads`, only waiting threads and `write_waiting` write."""
        self._file = file
        self._turn = threading.Lock()  # one batch at a time
        self._lists = threading.Lock()
        # Bounded by the transactions that commit now: each waits for its only decision.
        self._waiting: list[LocalDecisionTicket] = []
        self._forgotten: list[str] = []
        self._closed = False
        self._wanted = threading.Event()
        self._runner: threading.Thread | None = None
        if threads:
            self._runner = threading.Thread(target=self._run, name="fauna-decider", daemon=True)
            self._runner.start()

    def decide(self, gtrid: str, decision: Decision) -> LocalDecisionTicket:
        ticket = LocalDecisionTicket(self, gtrid, decision)
        with self._lists:
            if self._closed:
                raise CoordinatorClosed()
            self._waiting.append(ticket)
        return ticket

    def forget(self, gtrid: str) -> None:
        with self._lists:
            self._forgotten.append(gtrid)
            many = len(self._forgotten) >= FORGOTTEN_MAX
        if many:
            self.wake()

    def all(self) -> Mapping[str, Decision]:
        with self._file.locked() as connection:
            found = local_rows.decisions(connection)
            with self._lists:
                forgotten = set(self._forgotten)
        return {gtrid: decision for gtrid, decision in found.items() if gtrid not in forgotten}

    def wake(self) -> None:
        self._wanted.set()

    def write_waiting(self) -> None:
        """Write all pending decisions; on return each is durable or its ticket has failed."""
        with self._turn:
            with self._lists:
                batch, self._waiting = self._waiting, []
                forgotten = self._forgotten[:]
            if not batch and not forgotten:
                return
            failure = self._write(batch, forgotten)
            if failure is None:
                with self._lists:
                    del self._forgotten[: len(forgotten)]
        for ticket in batch:
            ticket.complete(failure)

    def _write(self, batch: list[LocalDecisionTicket], forgotten: list[str]) -> FaunaError | None:
        script: list[Statement] = [(local_rows.FORGET, (gtrid,)) for gtrid in forgotten]
        for ticket in batch:
            script.append(local_rows.decided(ticket.gtrid, ticket.decision))
        try:
            # A batch of deletions alone needs no sync.
            written = self._file.write(script, durable=bool(batch))[len(forgotten) :]
            for ticket, is_new in zip(batch, written, strict=True):
                ticket.stands(ticket.decision if is_new else self._standing(ticket.gtrid))
        except FaunaError as failed:
            return failed
        return None

    def _standing(self, gtrid: str) -> Decision:
        """Return the decision recorded earlier. It cannot be deleted meanwhile, because the caller holds `_turn`."""
        with self._file.locked() as connection:
            found = local_rows.decision(*select(connection, _FIND, (gtrid,))[0])
        assert found is not None, "the file was checked when it was opened"
        return found

    def _run(self) -> None:
        while not self._closed:
            self._wanted.wait()
            self._wanted.clear()
            self.write_waiting()

    def close(self) -> None:
        """Write the pending decisions and close."""
        with self._lists:
            self._closed = True
        self.wake()
        if self._runner is not None:
            self._runner.join()
        self.write_waiting()
