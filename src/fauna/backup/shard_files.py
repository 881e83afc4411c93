"""Writing an open shard to a backup, as a copy of its file or as a range of its blocks. Both are checked against the chain."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field, replace
from itertools import chain
from pathlib import Path
from typing import Final, Protocol

import apsw

from fauna.access.secrets.row_keys import RowKeys
from fauna.backup.chain_cursor import ChainCursor
from fauna.backup.container import CHUNK_BYTES
from fauna.backup.errors import BackupError, Damaged, Stopped
from fauna.backup.manifest import BLOCKS, FULL, Element
from fauna.backup.new_files import NewFiles
from fauna.backup.progress import Step, Watcher
from fauna.chain.encoding import PRUNED, Malformed, block_hash, decode_header, split_payload, varint
from fauna.errors import REPAIR_ADVICE
from fauna.execute.engine import configure
from fauna.shard.row_versions import Pruning
from fauna.shard.sealed_images import read_image, remove_image
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.connection import open_connection
from fauna.shard.sqlite.copying import copy_file, must_have_room
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite_files import connect

COPY_PREFIX: Final = "backup-copy-"
"""The name prefix of the temporary copies, which are made in the data directory one at a time."""
_BLOCKS_PER_STEP: Final = 256
_TABLES_NAMED_MAX: Final = 10
_POLL_S: Final = 0.1


class Shard(Protocol):
    """The attributes of a shard that a backup reads."""

    number: int
    path: Path

    @property
    def height(self) -> int: ...
    @property
    def pruning(self) -> Pruning: ...
    def sync(self) -> None: ...


@dataclass(frozen=True, slots=True)
class OpenDatabase:
    """The instance to back up.

    instant   returns a current time and the shards at that time; see `txn.history`
    row_keys  the keys of encrypted values
    copying   held while a temporary copy exists
    """

    database: str
    directory: Path
    shards: Callable[[], Sequence[Shard]]
    instant: Callable[[], tuple[int, Sequence[Shard]]]
    row_keys: Callable[[], RowKeys | None] = lambda: None
    copying: threading.Lock = field(default_factory=threading.Lock)


def _damaged(where: str) -> Damaged:
    return Damaged(
        f"the database is damaged ({where}), so nothing was added to the backup; `faunadb verify` lists the damage. "
        f"{REPAIR_ADVICE}"
    )


# ── copies ──


def remove_copies(source: OpenDatabase) -> None:
    """Remove the temporary copies that a killed process left in the data directory."""
    if source.copying.acquire(blocking=False):
        try:
            for each in source.directory.glob(f"{COPY_PREFIX}*"):
                remove_image(each)
        finally:
            source.copying.release()


def copy_shards(source: OpenDatabase, files: NewFiles, watcher: Watcher) -> list[Element]:
    """Write a snapshot of each shard's file, one after another. `check_rows` must follow."""
    found = []
    for shard in source.shards():
        while not source.copying.acquire(timeout=_POLL_S):
            watcher(Step("waiting for another full copy", 0, 0))
        copy = source.directory / f"{COPY_PREFIX}{shard.number}"
        with ExitStack() as ending:
            ending.callback(source.copying.release)
            ending.callback(remove_image, copy)
            found.append(_copy_shard(shard, copy, files, watcher))
    return list(filter(None, found))


def _copy_shard(shard: Shard, copy: Path, files: NewFiles, watcher: Watcher) -> Element | None:
    """Copy the file within the data directory, then compress it into the backup, so that no plaintext reaches the target."""
    try:
        must_have_room(shard.path, copy.parent)
    except OSError as missing:
        raise BackupError(f"cannot copy shard {shard.number}: {missing}") from None
    shard.sync()
    try:
        copy_file(shard.path, copy, configure, lambda done, total: watcher(Step(f"copying shard {shard.number}", done, total)))
        with closing(connect(copy, flags=apsw.SQLITE_OPEN_READONLY, options="immutable=1")) as connection:
            reader = BlockReader(connection)
            head = reader.head()
            if head is None:
                return None  # no block yet: the block files will hold all its data
            begins, last = decode_header(next(reader.headers(1, head.height))), reader.header(head.height)
            assert last is not None
            pruned = _pruned_period(connection)
    except (Malformed, apsw.CorruptError) as problem:
        raise _damaged(f"shard {shard.number}: {problem}") from None
    except apsw.Error as failed:
        raise BackupError(f"cannot copy shard {shard.number}: {failed}") from None
    with files.writer(FULL, shard.number, begins.height, head.height) as writer, read_image(copy) as file:
        size = file.seek(0, os.SEEK_END)
        file.seek(0)
        while data := file.read(CHUNK_BYTES):
            writer.write(data)
            watcher(Step(f"compressing shard {shard.number}", writer.content, size))
        digest = writer.finish()
    return Element(
        writer.name, FULL, shard.number, begins.height, head.height, begins.time_us, head.time_us, begins.previous.hex(),
        block_hash(last).hex(), writer.size, digest, writer.content, *pruned,
    )  # fmt: skip


def check_rows(source: OpenDatabase, watcher: Watcher) -> None:
    """Raise Damaged unless the shards match their chains. Damage that was copied is still in the shard's file."""
    from fauna.verification import findings
    from fauna.verification.verify import Request, verify

    step = Step("comparing the rows with the chain", 0, 100, "percent")

    def advance(done: float, what: str) -> None:
        nonlocal step
        step = replace(step, done=round(done * 100))

    def is_stopped() -> bool:
        try:
            watcher(step)
        except Stopped:
            return True
        return False

    try:
        report = verify(
            source.directory, configure, Request(shards_only=True), at_rest=False, stop=is_stopped, on_progress=advance
        )
    except findings.Stopped:
        raise Stopped("the backup was stopped") from None
    if not report.clean:
        tables = ", ".join(sorted({each.table for each in report.findings if each.table})[:_TABLES_NAMED_MAX])
        raise _damaged(f"table {tables}" if tables else str(report.findings[0]))


# ── blocks ──


@contextmanager
def snapshot(shard: Shard) -> Iterator[apsw.Connection]:
    """Yield a connection in a read transaction, and report errors of the chain as BackupError."""
    try:
        with closing(open_connection(shard.path, lambda connection: None, EngineSettings(), writer=False)) as handle:
            handle.execute("BEGIN")
            yield handle.connection
    except (Malformed, Damaged, apsw.CorruptError) as problem:
        raise _damaged(f"the chain of shard {shard.number}: {problem}") from None
    except apsw.Error as failed:
        raise BackupError(f"cannot read shard {shard.number}: {failed}") from None


def must_continue(reader: BlockReader, shard: int, height: int, head: str) -> None:
    """Check that the database contains the block at which the backup ends."""
    if not height:
        return
    found = reader.header(height)
    if found is None or block_hash(found).hex() != head:
        now = reader.head()
        raise BackupError(
            f"the backup ends with block {height} of shard {shard} (hash {head}), but the database has "
            + (f"a different block {height}" if found is not None else f"{now.height if now is not None else 0} blocks")
            + ": the database was restored to an earlier time after this backup, or a second server that was restored from "
            "the backup writes to it. Use a new backup directory"
        )


def write_blocks(
    reader: BlockReader, shard: int, first: int, last: int, previous: str, files: NewFiles, watcher: Watcher
) -> Element:
    """Write the blocks from `first` to `last`, which follow the hash `previous`."""
    cursor, first_us = ChainCursor(shard, first - 1, bytes.fromhex(previous)), 0
    with files.writer(BLOCKS, shard, first, last) as writer:

        def written(data: bytes) -> bytes:
            writer.write(data)
            return data

        for block in reader.blocks(first, last):
            writer.write(varint(len(block.header)) + block.header)
            payloads = map(written, reader.payloads(block.height, block.payload))
            cursor.follow(block.header, chain.from_iterable(map(split_payload, payloads)))
            first_us = first_us or cursor.time_us
            if block.height % _BLOCKS_PER_STEP == 0:
                watcher(Step(f"blocks of shard {shard}", block.height - first + 1, last - first + 1, "blocks"))
        if cursor.height != last:
            raise Damaged(f"block {cursor.height + 1} is missing")
        digest = writer.finish()
    watcher(Step(f"blocks of shard {shard}", last - first + 1, last - first + 1, "blocks"))
    return Element(
        writer.name, BLOCKS, shard, first, last, first_us, cursor.time_us, previous, cursor.hash.hex(), writer.size, digest,
        writer.content, cursor.pruned_from_us, cursor.pruned_until_us,
    )  # fmt: skip


def last_pruned(connection: apsw.Connection) -> tuple[int, int]:
    """Return the height and time of the last block that has pruned changes, or zeros."""
    found: tuple[int, int] = connection.execute("SELECT ifnull(max(height), 0), ifnull(max(until_us), 0) FROM fauna_pruned").get
    return found


def _pruned_period(connection: apsw.Connection) -> tuple[int, int]:
    """Return the times of the first and last block that have pruned changes, or zeros."""
    reader, (height, until_us) = BlockReader(connection), last_pruned(connection)
    for block in reader.blocks(1, height):
        if any(change[0] == PRUNED for change in reader.changes(block)):
            return block.decoded().time_us, until_us
    return 0, 0
