"""Creation of a database's checkpoints, the latest of which are stored in the data directory as JSON lines.

The stored copies are only a convenience: they show which checkpoint a proof is for and what has been exported. To detect a
rewritten chain, checkpoints must be kept elsewhere; see `witness`.
"""

from __future__ import annotations

import os
import threading
from collections import deque
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from fauna.chain import checkpoint as one
from fauna.chain.checkpoint import Checkpoint, CheckpointError, head_of
from fauna.chain.checkpoint_key import load_or_make
from fauna.chain.lines import append_line, replace_file
from fauna.chain.source import ChainSource
from fauna.clock import Clock, SystemClock

FILE: Final = "checkpoints.jsonl"
KEPT_MAX: Final = 1000
HEADS_MAX: Final = 20_000
"""The limit on shard heads in all stored checkpoints. With more than 20 shards, fewer than `KEPT_MAX` checkpoints fit."""


class Checkpoints:
    """The thread-safe store of a database's checkpoints.

    directory   the data directory
    database    the database's name
    sources     returns the chains of all shards; [] if the database has none
    key         returns the signing key, if that is not the directory's
    """

    def __init__(
        self, directory: Path, database: str, sources: Callable[[], Sequence[ChainSource]], clock: Clock | None = None,
        key: Callable[[], Ed25519PrivateKey] | None = None,
    ) -> None:  # fmt: skip
        self._load_key = key or (lambda: load_or_make(directory))
        self.database = database
        self._directory = directory
        self.sources = sources
        self._clock = clock or SystemClock()
        self._lock = threading.Lock()
        self._key: Ed25519PrivateKey | None = None
        self._kept: deque[Checkpoint] | None = None  # newest last; None: not read yet
        self._lines = 0

    def public_key(self) -> bytes:
        """Return the 32-byte public key that verifies the checkpoints, generating the key if there is none."""
        with self._lock:
            return self._must_have_key().public_key().public_bytes_raw()

    def make(self) -> Checkpoint:
        """Sign the current heads of all chains and store the checkpoint durably.

        Raise CheckpointError if there is no chain or the key cannot be used.
        """
        sources = self.sources()
        if not sources:
            raise CheckpointError("cannot create a checkpoint: the database has no chain (commit history)")
        with self._lock:
            key, kept = self._must_have_key(), self._must_have_kept()
            made = one.sign(self.database, self._now(kept), [head_of(self.database, each) for each in sources], key)
            try:
                self._keep(made, kept)
            except OSError as problem:
                raise CheckpointError(f"cannot write '{self._directory / FILE}': {problem.strerror}") from None
        return made

    def kept(self) -> Sequence[Checkpoint]:
        """Return the latest checkpoints, oldest first: at most `KEPT_MAX`, with at most `HEADS_MAX` shard heads in total."""
        with self._lock:
            return tuple(self._must_have_kept())

    def covering(self, shard: int, height: int) -> Checkpoint | None:
        """Return the latest checkpoint that includes the block."""
        with self._lock:
            for each in reversed(self._must_have_kept()):
                if any(head.shard == shard and head.height >= height for head in each.shards):
                    return each
        return None

    def _must_have_key(self) -> Ed25519PrivateKey:
        if self._key is None:
            self._key = self._load_key()
        return self._key

    def _must_have_kept(self) -> deque[Checkpoint]:
        if self._kept is None:
            try:
                self._kept = self._read()
            except OSError as problem:
                raise CheckpointError(f"cannot read '{self._directory / FILE}': {problem.strerror}") from None
        return self._kept

    def _now(self, kept: deque[Checkpoint]) -> int:
        """Return the current time, forced to be after the previous checkpoint's, since times identify and order checkpoints."""
        return max(self._clock.utc_us(), kept[-1].made_us + 1 if kept else 0)

    def _keep(self, made: Checkpoint, kept: deque[Checkpoint]) -> None:
        path = self._directory / FILE
        most = kept_max(made)
        if self._lines >= 2 * most:  # rewrite the file without the old checkpoints
            latest = [*kept, made][-most:]
            replace_file(path, "".join([f"{each.to_text()}\n" for each in latest]).encode("ascii"), mode=0o600)
            self._lines = len(latest)
        else:
            append_line(path, made.to_text().encode("ascii"), mode=0o600)
            self._lines += 1
        _add(kept, made)

    def _read(self) -> deque[Checkpoint]:
        """Read the stored checkpoints, skipping truncated or altered lines. No checkpoint that matters is stored only here."""
        kept: deque[Checkpoint] = deque()
        self._lines = 0
        path = self._directory / FILE
        if not os.path.exists(path):
            return kept
        with path.open("rb") as file:
            for line in file:
                self._lines += 1
                if (found := self._valid(line)) is not None:
                    _add(kept, found)
        return kept

    def _valid(self, text: bytes) -> Checkpoint | None:
        """Return a stored checkpoint, or None if it is damaged or another database's."""
        try:
            found = one.parse(text.decode("utf-8", "replace"))
            found.verify()
        except CheckpointError:
            return None
        return found if found.database == self.database else None


def kept_max(latest: Checkpoint) -> int:
    return max(1, min(KEPT_MAX, HEADS_MAX // len(latest.shards)))


def _add(kept: deque[Checkpoint], latest: Checkpoint) -> None:
    kept.append(latest)
    while len(kept) > kept_max(latest):
        kept.popleft()
