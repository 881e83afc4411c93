"""Sealing: a transaction's changes are written as a block, within the same transaction.

`captured.py` collects the changes row by row. `netting.py` combines them at the end, so that a block has each row's old and
new values once. A large block is written in parts before its commit gets a timestamp.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from hashlib import sha256
from itertools import chain, islice
from typing import Final

from fauna.chain.encoding import Header, block_hash, decode_header, genesis, varint
from fauna.chain.merkle import Frontier
from fauna.chain.packing import IN_PARTS, PART_BYTES, Packer, joined
from fauna.clock import HybridClock
from fauna.shard.sqlite.chain.captured import Captured
from fauna.shard.sqlite.chain.labels import Part, labelled
from fauna.shard.sqlite.chain.leaves import add_changes
from fauna.shard.sqlite.chain.netting import netted
from fauna.shard.sqlite.chain.rows_to_read import RowsToRead
from fauna.shard.sqlite.chain.sealed_tables import ANY, SealedTables
from fauna.shard.sqlite.chain.tables import INSERT_PART, PUT_LABEL, place_of
from fauna.shard.sqlite.connection import LARGE_BYTES, Handle
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.stamp import Stamp

_AT_ONCE_BYTES: Final = 1 << 16
_INSERT_BLOCK: Final = "INSERT INTO fauna_blocks VALUES (?1, ?2, ?3, ?4)"
_INSERT_TRANSACTION: Final = "INSERT INTO fauna_transactions VALUES (?1, ?2)"
_HEAD: Final = "SELECT header FROM fauna_blocks ORDER BY height DESC LIMIT 1"


class Sealer:
    """The block writer of a shard. It seals exclusive transactions, on the file's connection.

    captured        the changes of the open transaction
    tables          the sealed tables and their row layouts
    prefix          the hashes and parts with which the open transaction's block begins; see block_prefix.py
    height, hash    those of the latest block, in the file or in the commit log; `schema` is as in its header
    """

    def __init__(
        self, handle: Handle, number: int, clock: HybridClock, settings: EngineSettings, committed: Callable[[], Handle]
    ) -> None:
        """Create the sealer. `committed` returns a connection that reads the latest commit."""
        self._execute = handle.connection.cursor().execute
        self._guard = handle.guard
        self._number = number
        self._clock = clock
        self._rows_max = settings.sealer_rows_max
        self._packer = Packer()
        self.tables = SealedTables(self._execute, committed, settings)
        self._to_read = RowsToRead(handle, self.tables, committed)
        self.captured = Captured(self.tables, self._to_read, settings)
        self.prefix: tuple[Frontier, Callable[[], Iterator[Part]]] | None = None
        self._ahead: tuple[Frontier, bytes, bool] | None = None  # from `seal_ahead`: hashes, payload, has DDL
        # The latest block in the open transaction; the height is 0 if there is none.
        self._sealing_height = self._sealing_time_us = self._sealing_schema = 0
        self._sealing_hash = b""
        self._has_adopted = False
        self.height = 0
        self.hash = b""
        self.time_us = 0
        self.schema = 0
        self._load()

    def _load(self) -> None:
        self._guard.start(None, inline=False)
        rows = self._execute(_HEAD).fetchall()
        if rows:
            encoded: bytes = rows[0][0]  # type: ignore[assignment]
            header = decode_header(encoded)
            self.height, self.hash, self.time_us = header.height, block_hash(encoded), header.time_us
            self.schema = header.schema
            self._clock.observe(header.time_us)

    def begin(self) -> None:
        """Reset the state for a new engine transaction."""
        self._sealing_height, self._has_adopted = 0, False
        self.begin_block()
        if self.tables.redefined:
            self.tables.forget_redefined()  # the previous transaction was rolled back

    def begin_block(self) -> None:
        """Collect the changes of a further block, which follows those that the open transaction has sealed."""
        self._ahead = None
        self.prefix = None
        self.captured.clear()

    @property
    def is_large(self) -> bool:
        """Return whether `seal_ahead` has work to do."""
        captured = self.captured
        is_large = captured.size > PART_BYTES or captured.spool is not None or self.prefix is not None
        return is_large and self._ahead is None and not self._has_adopted

    def seal_ahead(self) -> None:
        """Write the changes of a large transaction before it gets its timestamp. Nothing else may change until `seal`."""
        self._guard.start(None, inline=False)
        captured = self.captured
        if captured.spool is None:
            few, defines = netted(captured.images, self.tables, self._to_read)
            changes: Iterator[bytes] = iter(few)
        else:
            changes, defines = chain(captured.spool, self._to_read.changes()), captured.defines
        frontier, part = Frontier(), 0
        if self.prefix is not None:
            frontier, defines = self.prefix[0], True
            for packed in self.prefix[1]():
                self._put_part(self.latest[0] + 1, part, packed)
                part += 1
        self._ahead = frontier, self._put_parts(self.latest[0] + 1, changes, frontier, part), defines

    def seal(self, stamp: Stamp) -> None:
        """Write the block of the changes, if there are any, into the open transaction just before its COMMIT.

        A cross-shard transaction has a block on each of its shards, even one without net changes: the other blocks name that
        shard, and any of them gives the commit time.
        """
        if self._has_adopted:
            return
        captured = self.captured
        if not captured.images and captured.spool is None and not stamp.shards and self.prefix is None:
            return
        self._guard.start(None, inline=False)
        if self._ahead is None and captured.spool is None:
            changes, defines = netted(captured.images, self.tables, self._to_read)
            if not changes and not stamp.shards:
                return
            if sum(map(len, changes)) <= PART_BYTES:
                self._seal_small(stamp, changes, defines)
                return
            frontier = Frontier()
            payload = self._put_parts(self.latest[0] + 1, changes, frontier)
        else:
            if self._ahead is None:
                self.seal_ahead()
            assert self._ahead is not None
            frontier, payload, defines = self._ahead
        if frontier.size or stamp.shards:
            self._put(stamp, frontier.root(), frontier.size, payload, defines)

    def _seal_small(self, stamp: Stamp, changes: list[bytes], defines: bool) -> None:
        parts: list[bytes] = []
        if len(changes) == 1:
            change = changes[0]
            root = sha256(b"\x00" + change).digest()
            parts.append(varint(len(change)))
            parts.append(change)
        else:
            frontier = Frontier()
            parts.append(add_changes(frontier, changes))
            root = frontier.root()
        self._put(stamp, root, len(changes), self._payload(self.latest[0] + 1, parts), defines)

    def _payload(self, height: int, pieces: list[bytes]) -> bytes:
        """Return the payload of a block without parts, and store its label if it needs one."""
        label, payload = labelled(self._packer, joined(pieces))
        if label:
            self._execute(PUT_LABEL, (height, label))
        return payload

    def _put_part(self, height: int, part: int, packed: Part) -> None:
        label, payload = packed
        self._execute(INSERT_PART, (place_of(height, part), label, 0, payload), can_cache=len(payload) < LARGE_BYTES)

    def _put_parts(self, height: int, changes: Iterable[bytes], frontier: Frontier, part: int = 0) -> bytes:
        """Store changes in parts and add them to the frontier. Return the payload that marks a multi-part block."""
        pack_parts(changes, frontier, self._packer, partial(self._put_part, height), part)
        return IN_PARTS

    def _put(self, stamp: Stamp, root: bytes, changes: int, payload: bytes, defines: bool) -> None:
        height = self.latest[0] + 1
        time_us = stamp.time_us or self._clock.commit_us()
        header = Header(
            self._number, height, self.previous(), root, changes, time_us, stamp.gtrid, stamp.shards, stamp.user,
            0, height if defines else self._sealing_schema if self._sealing_height else self.schema,
        )  # fmt: skip
        self._store(header, header.encode(), payload)

    def _store(self, header: Header, encoded: bytes, payload: bytes) -> None:
        found = block_hash(encoded)
        self._execute(_INSERT_BLOCK, (header.height, encoded, payload, found))
        self._stored(found, header.height, header.time_us, header.schema, header.gtrid)

    def _stored(self, found: bytes, height: int, time_us: int, schema: int, gtrid: str) -> None:
        """Record the block with the hash `found`, whose row is in the open transaction."""
        if gtrid:
            self._execute(_INSERT_TRANSACTION, (gtrid, height))
        self._sealing_hash, self._sealing_height, self._sealing_time_us, self._sealing_schema = found, height, time_us, schema

    def _genesis(self) -> bytes:
        rows = self._execute("SELECT value FROM fauna_meta WHERE key = 'database'").fetchall()
        return genesis(str(rows[0][0]) if rows else "", self._number)

    def committed(self) -> None:
        """Record that the transaction has committed."""
        if self._sealing_height:
            self.hash = self._sealing_hash
            self.height = self._sealing_height
            self.time_us, self.schema = self._sealing_time_us, self._sealing_schema
            self._sealing_height, self._has_adopted = 0, False
            if self.tables.redefined:
                self.tables.forget_redefined()

    # -- blocks that were sealed elsewhere

    @property
    def latest(self) -> tuple[int, int]:
        """Return the height and time of the latest block, including those of the open transaction."""
        return (self._sealing_height, self._sealing_time_us) if self._sealing_height else (self.height, self.time_us)

    def previous(self) -> bytes:
        """Return the `previous` hash for the next block."""
        if self._sealing_height:
            return self._sealing_hash
        return self.hash or self._genesis()

    def adopt(self, header: bytes, changes: Iterable[bytes]) -> None:
        """Write a block that was sealed elsewhere and that the caller has checked. A transaction may adopt several."""
        self._guard.start(None, inline=False)
        self.tables.redefined.add(ANY)
        self._has_adopted = True
        decoded = decode_header(header)
        left = iter(changes)
        stored = list(islice(left, self._rows_max))
        if len(stored) < self._rows_max and sum(map(len, stored)) <= PART_BYTES:
            payload = self._payload(decoded.height, [varint(len(change)) + change for change in stored])
        else:
            payload = self._put_parts(decoded.height, chain(stored, left), Frontier())
        self._store(decoded, header, payload)
        self._clock.observe(decoded.time_us)


def pack_parts(
    changes: Iterable[bytes], frontier: Frontier, packer: Packer, put: Callable[[int, Part], None], part: int = 0
) -> None:
    """Add changes to the frontier, and `put` them in numbered parts of a size that readers accept, starting with `part`."""
    parts: list[bytes] = []
    small: list[bytes] = []  # hashed in one call, without the interpreter lock
    size = 0

    def add_small() -> None:
        if small:
            parts.append(add_changes(frontier, small))
            small.clear()

    for run in _runs(changes):
        if len(run[0]) < _AT_ONCE_BYTES:
            small += run
        else:
            add_small()
            leaf = sha256(b"\x00")
            leaf.update(run[0])  # hashed in place
            frontier.add(leaf.digest())
            parts.extend((varint(len(run[0])), run[0]))
        size += sum(map(len, run))
        run.clear()  # keep at most one copy of a large change besides the engine's
        if size >= PART_BYTES:
            add_small()
            put(part, labelled(packer, joined(parts), always=True))
            size = 0
            part += 1
    add_small()
    if parts:
        put(part, labelled(packer, joined(parts), always=True))


def _runs(changes: Iterable[bytes]) -> Iterator[list[bytes]]:
    """Yield the changes in new lists: a large one alone, and small ones about `_AT_ONCE_BYTES` at a time."""
    if isinstance(changes, list) and (count := _AT_ONCE_BYTES // (max(map(len, changes), default=0) + 1)) > 1:
        yield from (changes[at : at + count] for at in range(0, len(changes), count))
        return
    run: list[bytes] = []
    size = 0
    for change in changes:
        if run and len(change) >= _AT_ONCE_BYTES:
            yield run
            run = []
        run.append(change)
        size += len(change)
        del change
        if size >= _AT_ONCE_BYTES:
            yield run
            run, size = [], 0
    if run:
        yield run
