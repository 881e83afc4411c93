"""The follower thread, which requests blocks from the source and applies them while the server runs.

connecting   the source does not answer, and is retried with increasing delays
following    the available blocks have been applied or are being applied
stopped      a block does not match, or the source has other chains; nothing more is applied, but reads continue
"""

from __future__ import annotations

import contextlib
import logging
import random
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from fauna.access.secrets.column_secrets import ColumnSecrets
from fauna.chain.encoding import Malformed, block_hash
from fauna.errors import FaunaError
from fauna.follow.applier import Applied, Applier, batches
from fauna.follow.blocks import Block
from fauna.follow.consistent_cut import Cut
from fauna.follow.inbox import Inbox
from fauna.follow.source import Heads, Source, WrongSource, must_continue, shown
from fauna.follow.status import CONNECTING, FOLLOWING, STOPPED, ShardStatus, Status
from fauna.link.address import Address
from fauna.link.exceptions import Error
from fauna.shard.chained import ChainedShard
from fauna.shard.reading_blocks import DoesNotFit

_LOG: Final = logging.getLogger(__name__)
_PAUSE_S: Final = 0.1
_PAUSE_MAX_S: Final = 30.0
_REPLICA_FATAL: Final = 1593


class Follower:
    """The replication loop of a follower.

    known_us      all of the source's commits up to this time are visible here
    stop_serving  stops the server when a batch could be applied on only some shards
    """

    def __init__(
        self, address: Address, database: str, instance: str, inbox: Inbox, secrets: ColumnSecrets,
        settled: Callable[[int], None],
    ) -> None:  # fmt: skip
        """Set up the loop. `instance` identifies this process, which must not follow itself; `settled` is called when
        `known_us` advances.
        """
        self._address = address
        self._database = database
        self._instance = instance
        self._inbox = inbox
        self._settled = settled
        self._secrets = secrets
        self._applier: Applier | None = None
        self._stopping = threading.Event()
        self._source: Source | None = None
        self._lock = threading.Lock()
        self._thread = threading.Thread(target=self._run, name="fauna-follower", daemon=True)
        self._state = CONNECTING
        self._heads: tuple[Cut, float] = (Cut(0, ()), 0.0)  # the source's heads, and their time on the monotonic clock
        self._connection_error = (0, "")
        self._apply_error = (0, "")
        self.known_us = 0
        self.stop_serving: Callable[[], None] = lambda: None

    def start(self, applier: Applier) -> None:
        self._applier = applier
        self.known_us = max([shard.time_us for shard in applier.shards], default=0)
        self._thread.start()

    @property
    def shards(self) -> Sequence[ChainedShard]:
        """Return the shards being written, including new ones that the instance may not know yet."""
        return self._applier.shards if self._applier is not None else ()

    @property
    def stopping(self) -> threading.Event:
        return self._stopping

    def status(self) -> Status:
        """Return the current status. Thread-safe."""
        cut, since_s = self._heads
        theirs = {head.shard: head.height for head in cut.heads}
        shards = [
            ShardStatus(shard.number, shard.height, shard.time_us, max(theirs.get(shard.number, 0), shard.height))
            for shard in (self._applier.shards if self._applier is not None else ())
        ]
        shards += [ShardStatus(number, 0, 0, height) for number, height in sorted(theirs.items()) if number >= len(shards)]
        source_us = cut.time_us + round((time.monotonic() - since_s) * 1_000_000)
        return Status(
            self._state, replace(self._address, password=""), tuple(shards), self.known_us, source_us, self._connection_error,
            self._apply_error,
        )  # fmt: skip

    def applied(self, applied: Applied) -> None:
        """Record that a batch has become visible."""
        self.known_us = applied.time_us
        self._settled(applied.time_us)

    def close(self) -> None:
        """Stop after the batch in progress. Idempotent."""
        self._stopping.set()
        with self._lock:
            if self._source is not None:
                self._source.abandon()
        if self._thread.is_alive() and self._thread is not threading.current_thread():
            self._thread.join()
        self._inbox.close()

    # ── the thread ──

    def _run(self) -> None:
        pause_s = _PAUSE_S
        while not self._stopping.is_set():
            try:
                source = self._connect()
            except WrongSource as problem:
                self._stop(problem)
                return
            except (Error, OSError) as problem:
                self._lost(problem)
                # Jitter keeps the followers of one source from reconnecting all at once.
                self._stopping.wait(pause_s * random.uniform(0.5, 1.0))
                pause_s = min(2 * pause_s, _PAUSE_MAX_S)
                continue
            try:
                self._follow(source)
                pause_s = _PAUSE_S
            except (WrongSource, DoesNotFit, Malformed) as problem:
                self._stop(problem)
                return
            except (Error, OSError) as problem:
                pause_s = _PAUSE_S
                self._lost(problem)
            except FaunaError as problem:  # for example a full disk; none of the batch was applied
                self._failed(problem)
                self._stopping.wait(pause_s)
                pause_s = min(2 * pause_s, _PAUSE_MAX_S)
            except Exception as problem:  # noqa: BLE001 (the end of the thread would be told nowhere)
                _LOG.exception("the follower failed")
                self._stop(FaunaError(f"internal error, {type(problem).__name__}: {problem}"))
                return
            finally:
                self._release_resources()

    def _connect(self) -> Source:
        source = Source(self._address)
        try:
            self._must_continue(source, source.heads())
        except BaseException:
            source.close()
            raise
        with self._lock:
            self._source = source
            if self._stopping.is_set():
                source.abandon()
        return source

    def _must_continue(self, source: Source, heads: Heads) -> None:
        assert self._applier is not None
        if heads.instance == self._instance:
            raise WrongSource(f"{shown(self._address)} is this server itself: give the address of another server")
        must_continue(source, heads, self._database, known_heads(self._applier))

    def _follow(self, source: Source) -> None:
        assert self._applier is not None
        applier = self._applier
        heads = source.heads()
        _LOG.info("following %s", shown(self._address))
        while not self._stopping.is_set():
            self._heads = (heads.cut, time.monotonic())
            self._state = FOLLOWING
            self._connection_error = (0, "")
            self._follow_keys(source)
            for batch in batches(streams(source, heads.cut, applier, self._inbox)):
                if self._stopping.is_set():
                    return
                applier.apply(batch)
                self._apply_error = (0, "")
            self.known_us = max(self.known_us, heads.cut.time_us)
            self._settled(self.known_us)
            heads = source.heads(heads.cut.latest_us)

    def _follow_keys(self, source: Source) -> None:
        """Fetch new row keys before the rows encrypted with them. The source had the keys before those rows were committed."""
        keys = self._secrets.keys
        after, shredded = (keys.change, keys.shredded_count()) if keys is not None else (-1, 0)
        lines, destroyed = source.row_keys(after, shredded)
        if lines:
            self._secrets.follow(lines, destroyed)

    def _release_resources(self) -> None:
        with self._lock:
            source, self._source = self._source, None
        if source is not None:
            with contextlib.suppress(Error, OSError):
                source.close()

    def _lost(self, problem: Exception) -> None:
        if self._stopping.is_set():
            return
        if self._state != CONNECTING or not self._connection_error[1]:
            _LOG.warning("the source %s does not answer; retrying: %s", shown(self._address), problem)
        self._state = CONNECTING
        self._connection_error = (_number(problem), str(problem))

    def _failed(self, problem: FaunaError) -> None:
        if not self._stopping.is_set():
            _LOG.error("blocks could not be applied; retrying: %s", problem)
            self._apply_error = (_number(problem), str(problem))

    def _stop(self, problem: FaunaError) -> None:
        _LOG.error("following has stopped, but the existing data can still be read: %s", problem)
        if isinstance(problem, WrongSource):
            self._connection_error = (_number(problem), str(problem))
        else:
            self._apply_error = (_number(problem), str(problem))
        self._state = STOPPED


def streams(source: Source, cut: Cut, applier: Applier, inbox: Inbox) -> list[Iterator[Block]]:
    """Return for each shard a stream of the cut's blocks that the follower lacks."""
    wanted = []
    for head in cut.heads:
        here = applier.shards[head.shard].height if head.shard < len(applier.shards) else 0
        if head.height > here:
            wanted.append((head.shard, here + 1, head.height))
    return [source.blocks(*each, shards=len(wanted), inbox=inbox) for each in wanted]


def known_heads(applier: Applier) -> dict[int, tuple[int, bytes]]:
    """Return the height and hash of the follower's latest block, by shard."""
    found = {}
    for shard in applier.shards:
        with shard.chain.reading() as reader:
            encoded = reader.header(shard.height)
        found[shard.number] = (shard.height, block_hash(encoded) if encoded is not None else b"")
    return found


def _number(problem: Exception) -> int:
    """Return the problem's MySQL error number; by default 1593, a fatal replica error."""
    return int(getattr(problem, "errno", 0) or _REPLICA_FATAL)
