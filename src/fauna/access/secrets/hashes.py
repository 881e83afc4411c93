"""Background hashing for HASHED columns, on a few threads, while the statement holds no lock and blocks no thread.

A statement first collects everything that it will hash or compare, inside `Hashes.ahead`.  If any result is missing, it
raises `HashesPending` without having changed anything, and runs again once the hashing threads have the results.  A statement
that cannot be rerun, or that meets an unforeseen text, hashes on its own thread.
"""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Final

from fauna.access.secrets.hashed_text import Cost, hash_of, is_hash, is_of
from fauna.daemon_pool import DaemonPool
from fauna.errors import SqlError, error
from fauna.ticket import OneShot

COMPARED_MAX: Final = 100
"""The maximum number of hash comparisons per statement; each costs as much as a login."""
WANTED_MAX: Final = 10_000
"""The maximum number of texts hashed in one batch before the statement runs again."""
_ROUNDS_MAX: Final = 4
"""The maximum number of runs that hash ahead.  After that the texts differ each time, as with UUID(), and are hashed directly."""

_KEY: Final = secrets.token_bytes(32)


class HashesPending(Exception):
    """The signal that the statement has changed nothing and must run again when the batch from `Hashes.begin` is done."""


class Batch:
    """The hashing work of one statement.

    ticket   completes when the batch ends
    problem  the error that ended it early
    """

    __slots__ = ("_left", "_over", "_pieces", "_stopped", "problem", "ticket")

    def __init__(self, work: Sequence[Callable[[], None]], stopped: Callable[[], SqlError | None]) -> None:
        self.ticket = OneShot()
        self._left = list(reversed(work))
        self._pieces = len(work)
        self._over: list[None] = []  # one entry per finished piece; threads may append concurrently
        self._stopped = stopped
        self.problem: SqlError | None = None

    def step(self) -> bool:
        """Run one piece of work and return whether more remains."""
        self.problem = self.problem or self._stopped()
        if self.problem is None:
            try:
                piece = self._left.pop()
            except IndexError:  # other threads have taken the last pieces
                return False
            try:
                piece()
            except Exception as problem:  # noqa: BLE001 (whoever waits is told)
                self.problem = error("OUT_OF_RESOURCES", f"hashing failed: {problem}")
        self._over.append(None)
        if self.problem is None and len(self._over) < self._pieces:
            return bool(self._left)
        self.ticket.complete()
        return False

    def interrupt(self) -> None:
        self.problem = error("QUERY_INTERRUPTED")
        self.ticket.complete()


class Hashing:
    """The hashing thread pool of all sessions.  It serves statements round-robin, so a login does not wait behind a thousand
    inserted rows.
    """

    def __init__(self, cost: Cost, threads: int) -> None:
        self.cost: Final = cost
        self._threads: Final = threads
        self._pool: Final = DaemonPool(threads, "fauna-hashing")

    def begin(self, work: Sequence[Callable[[], None]], stopped: Callable[[], SqlError | None]) -> Batch:
        batch = Batch(work, stopped)
        for _ in range(min(self._threads, len(work))):
            self._pool.submit(self._proceed, batch)
        return batch

    def _proceed(self, batch: Batch) -> None:
        if batch.step():
            self._pool.submit(self._proceed, batch)

    def close(self) -> None:
        self._pool.shutdown(cancel_futures=True)


class Hashes:
    """The hash results of a session's current statement, discarded when it ends.  Texts are keyed only by their digest.

    used      some results are stored
    continues   the statement was interrupted to be rerun; true until it ends
    alone     the statement cannot be rerun, so its own thread hashes
    """

    __slots__ = (
        "_ahead", "_asked", "_batch", "_hashing", "_made", "_may_take_long", "_same", "_taken", "_wanted", "alone", "continues",
        "_rounds", "_unsure", "used",
    )  # fmt: skip

    def __init__(self, hashing: Hashing, may_take_long: Callable[[], None]) -> None:
        """Create an empty store.  may_take_long: called before hashing on this thread; raises if the thread must not block."""
        self._hashing = hashing
        self._may_take_long = may_take_long
        self.alone = self._ahead = False
        self.forget()

    def forget(self) -> None:
        """Discard all results at the end of the statement."""
        self.used = self.continues = False
        self._made: dict[bytes, list[str]] = {}
        self._taken: dict[bytes, int] = {}
        self._same: dict[tuple[str, bytes], bool] = {}
        self._wanted: list[str] = []
        self._asked: dict[tuple[str, bytes], str] = {}
        self._batch: Batch | None = None
        self._unsure = False
        self._rounds = 0

    @contextmanager
    def at_once(self) -> Iterator[None]:
        """Hash on the statement's own thread, whatever locks it holds, because it cannot be rerun."""
        before, self.alone = self.alone, True
        self._taken = {}
        try:
            yield
        finally:
            self.alone = before

    def enter_body(self) -> list[tuple[str, object]]:
        """Give the statements of a trigger or function an empty store.  They hash at once, since none can be rerun alone.

        Return what `leave_body` needs."""
        outer: list[tuple[str, object]] = [("alone", self.alone)]
        if self.used or self.continues or self._ahead or self._rounds:
            outer = [(name, getattr(self, name)) for name in self.__slots__]
            self.forget()
        self.alone, self._ahead = True, False
        return outer

    def leave_body(self, outer: list[tuple[str, object]]) -> None:
        if self.used:
            self.forget()
        for name, value in outer:
            setattr(self, name, value)

    @contextmanager
    def ahead(self) -> Iterator[None]:
        """Collect hashing work instead of doing it, and raise HashesPending at the end of the outermost block.  An error
        that may be due to a missing result also becomes HashesPending.
        """
        if self.alone or self._ahead:
            yield
            return
        self._taken = {}
        if self._rounds >= _ROUNDS_MAX:
            with self.at_once():
                yield
            return
        self._wanted, self._asked, self._unsure = [], {}, False
        self._ahead = True
        try:
            yield
        except SqlError:
            if not self._asked and not self._unsure:
                raise
        finally:
            self._ahead = False
        if self._wanted or self._asked:
            raise HashesPending

    def begin(self, stopped: Callable[[], SqlError | None]) -> Batch:
        """Submit the collected work to the hashing threads."""
        made, same, cost = self._made, self._same, self._hashing.cost
        if len(self._wanted) < WANTED_MAX or any(self._taken.get(key, 0) < len(each) for key, each in made.items()):
            self._rounds += 1  # a full batch after which all earlier hashes were used is progress
        work = [partial(_make, made, text, cost) for text in self._wanted]
        work += [partial(_compare, same, pair, text) for pair, text in self._asked.items()]
        self._wanted, self._asked = [], {}
        self._batch = self._hashing.begin(work, stopped)
        return self._batch

    def of(self, text: str) -> str:
        """Return a hash of the text that no other row has."""
        self._proceed()
        key = _digest(text)
        number = self._taken.get(key, 0)
        self._taken[key] = number + 1
        made = self._made.get(key, ())
        if number < len(made):
            return made[number]
        if not self._ahead:
            self._may_take_long()
            return hash_of(text, self._hashing.cost)
        self._wanted.append(text)
        if len(self._wanted) >= WANTED_MAX:
            raise HashesPending
        return ""

    def is_of(self, stored: str, text: str, column: str, advice: str) -> bool | None:
        """Return whether `stored` is a hash of the text, or None if that is not known.  Raise error 1104, with `advice`,
        if the statement makes too many comparisons.
        """
        if not stored and self._ahead:  # the hash of a new row, not computed yet
            self._unsure = True
            return None
        if not is_hash(stored):
            return None  # plaintext from before the column was converted: `<>` must not hold either
        self._proceed()
        pair = stored, _digest(text)
        known = self._same.get(pair)
        if known is not None:
            return known
        if pair in self._asked:
            return None
        if len(self._same) + len(self._asked) >= COMPARED_MAX:
            self._asked = {}
            raise error("TOO_MANY_HASHES", column, COMPARED_MAX, advice)
        if self._ahead:
            self._asked[pair] = text
            return None
        self._may_take_long()
        self._same[pair] = same = is_of(stored, text)
        return same

    def _proceed(self) -> None:
        self.used = True
        if self._batch is not None and self._batch.problem is not None:
            raise self._batch.problem


def _make(made: dict[bytes, list[str]], text: str, cost: Cost) -> None:
    made.setdefault(_digest(text), []).append(hash_of(text, cost))


def _compare(same: dict[tuple[str, bytes], bool], pair: tuple[str, bytes], text: str) -> None:
    same[pair] = is_of(pair[0], text)


def _digest(text: str) -> bytes:
    return hashlib.blake2b(text.encode("utf-8", "surrogatepass"), key=_KEY, digest_size=32).digest()
