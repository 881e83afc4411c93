"""The encoded changes of a commit's block, and the hashing that can be done before the commit."""

from __future__ import annotations

import threading
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from fauna.chain.packing import PART_BYTES
from fauna.errors import SqlError

if TYPE_CHECKING:
    from fauna.shard.sqlite.chain.block_prefix import BlockPrefix


class Payload:
    """Encoded changes. Once they are many, they are hashed and compressed as they arrive, before the commit has its turn."""

    __slots__ = ("_bytes", "few", "prefix")

    def __init__(self) -> None:
        self.few: list[bytes] = []
        self._bytes = 0
        self.prefix: BlockPrefix | None = None

    def add(self, encoded: list[bytes], size: int) -> None:
        """Add changes of a transaction whose `size` is as in `Changes`."""
        self.few += encoded
        if size > PART_BYTES // 4:
            self._bytes += sum(map(len, encoded))
            if self._bytes > PART_BYTES:
                from fauna.shard.sqlite.chain.block_prefix import BlockPrefix

                self.prefix = self.prefix or BlockPrefix()
                self.prefix.add(self.few)
                self.few, self._bytes = [], 0


class EarlyPayload:
    """The payload of a large transaction's first chunks, which a second thread hashes while the transaction goes on.

    chunks  how many it holds; all are of sealed `tables` of `shard`
    """

    def __init__(self, shard: Any) -> None:
        self.shard = shard
        self.tables: set[Any] = set()
        self.chunks = 0
        self._payload = Payload()
        self._waiting: list[bytes] = []
        self._waiting_bytes = 0
        self._hashing: threading.Thread | None = None
        self._is_whole = True

    def add(self, table: Any, encoded: list[bytes]) -> None:
        self.tables.add(table)
        self.chunks += 1
        self._waiting += encoded
        self._waiting_bytes += sum(map(len, encoded))
        if self._waiting_bytes > PART_BYTES and self._has_kept_up():
            batch, self._waiting, self._waiting_bytes, self._is_whole = self._waiting, [], 0, False
            hashing = threading.Thread(target=self._hash, args=(batch,), name="fauna-sealing", daemon=True)
            with suppress(RuntimeError):  # out of threads
                hashing.start()
                self._hashing = hashing
        if not self._is_whole and self._hashing is None:
            self._waiting = []

    def _hash(self, batch: list[bytes]) -> None:
        with suppress(OSError, SqlError):  # the commit does the work again, and reports the error
            self._payload.add(batch, PART_BYTES)
            self._is_whole = True

    def _has_kept_up(self) -> bool:
        if self._hashing is not None:
            self._hashing.join()
            self._hashing = None
        return self._is_whole

    def finished(self) -> Payload | None:
        """Return the payload, or None if hashing has failed."""
        if not self._has_kept_up():
            return None
        self._payload.add(self._waiting, PART_BYTES)
        return self._payload
