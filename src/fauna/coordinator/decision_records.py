"""Decision records in ZooKeeper and etcd: one short text each, written by a background thread."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Executor

from fauna.coordinator.protocol import CoordinatorClosed, Decision, Verdict
from fauna.errors import FaunaError, error
from fauna.ticket import OneShot


def decision_text(decision: Decision) -> bytes:
    """Encode a decision, for example as `commit 0 2`."""
    assert not decision.writes, "these coordinators do not store a decision's writes"
    return " ".join([decision.verdict.value, *map(str, decision.participants)]).encode()


def decision_of(text: bytes) -> Decision:
    verdict, *participants = text.decode().split()
    return Decision(Verdict(verdict), tuple(map(int, participants)))


class WrittenDecision(OneShot):
    """A ticket for a decision; `write` is called by the thread that writes it."""

    __slots__ = ("_standing", "_decide_once")

    def __init__(self, stands: Callable[[], Decision]) -> None:
        """Create the ticket. `stands` writes the decision unless one exists, and returns the one in effect."""
        super().__init__()
        self._decide_once = stands
        self._standing: Decision | None = None

    @property
    def standing(self) -> Decision:
        assert self._standing is not None, "the decision is not durable yet"
        return self._standing

    def write(self) -> None:
        try:
            self._standing = self._decide_once()
        except FaunaError as failed:
            self.complete(failed)
        except Exception as failed:  # noqa: BLE001 (who waits must hear of it)
            self.complete(error("UNKNOWN_ERROR", f"coordinator: {failed}"))
        else:
            self.complete()


def decided_by(writer: Executor, stands: Callable[[], Decision]) -> WrittenDecision:
    """Submit a decision to `writer` and return its ticket."""
    ticket = WrittenDecision(stands)
    try:
        writer.submit(ticket.write)
    except RuntimeError:
        raise CoordinatorClosed() from None
    return ticket
