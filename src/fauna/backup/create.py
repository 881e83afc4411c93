"""Online backup: copies of the shard files on the first run, and only blocks after that.

    1  copy a snapshot of each shard's file, one after another, while clients keep working
    2  choose an instant up to which every commit is visible and durable
    3  write each shard's blocks from the end of the backup up to that instant
    4  write the manifest

A shard's block files follow its first copy without a gap, so any later time can be restored.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final, Protocol

import apsw

from fauna.access.secrets import shredded_keys
from fauna.access.secrets.row_keys import RowKeys
from fauna.backup import manifest as manifests
from fauna.backup import row_keys
from fauna.backup.container import CHUNK_BYTES, SUFFIX, FileWriter
from fauna.backup.directory_lock import LOCK, locked
from fauna.backup.errors import BackupError, Damaged
from fauna.backup.manifest import BLOCKS, FULL, KEYS, Element, Manifest, Taken, shown_utc
from fauna.backup.progress import Step, Watcher, unwatched
from fauna.backup.secrets import Key, Secret
from fauna.chain.encoding import Malformed, block_hash, decode_header, genesis, varint
from fauna.directories import sync_directory
from fauna.encryption import keyring
from fauna.execute.engine import configure
from fauna.shard.sealed_images import read_image, remove_image
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.connection import open_connection
from fauna.shard.sqlite.copying import copy_file, must_have_room
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite_files import connect

COPY_PREFIX: Final = "backup-copy-"
"""The name prefix of the temporary copies, which are made in the data directory one at a time."""
_BLOCKS_PER_STEP: Final = 256


class Shard(Protocol):
    """The attributes of a shard that a backup reads."""

    number: int
    path: Path

    @property
    def height(self) -> int: ...


@dataclass(frozen=True, slots=True)
class OpenDatabase:
    """The instance to back up.

    instant   returns a current time and the shards at that time; see `txn.history`
    row_keys  the keys of encrypted values
    """

    database: str
    directory: Path
    shards: Callable[[], Sequence[Shard]]
    instant: Callable[[], tuple[int, Sequence[Shard]]]
    row_keys: Callable[[], RowKeys | None] = lambda: None


def take(
    source: OpenDatabase, target: Path, secret: Secret | None = None, *, full: bool = False, watcher: Watcher = unwatched
) -> Taken:
    """Add to the backup in `target`, creating the directory if needed.

    A run adds copies of the shard files the first time or if `full`, and always the blocks since the last run. After an
    error, nothing has been added. Raise BackupError if the directory is unusable, belongs to another database or has another
    secret.
    """
    must_be_outside(target, source.directory)
    with locked(target):
        if manifests.exists(target):
            manifest, key = _read(source, target, secret)
            if manifest.database != source.database:
                raise BackupError(
                    f"'{target}' is a backup of database {manifest.database}, not of this database "
                    f"({source.database}): use a separate backup directory for each database"
                )
        else:
            _must_be_free(target)
            manifest, key = manifests.begin(source.database, secret or directory_secret(source.directory))
            full = True
        return _BackupRun(source, target, manifest, key, watcher).run(full=full)


def _read(source: OpenDatabase, target: Path, secret: Secret | None) -> tuple[Manifest, Key | None]:
    own = directory_secret(source.directory) if secret is None else None
    try:
        return manifests.read(target, secret or own)
    except BackupError as problem:
        if own is None or isinstance(problem, Damaged):
            raise
        raise BackupError(
            f"{problem}. A backup without its own key uses the data directory's key, but this backup was started with "
            "another key: use a new directory"
        ) from None


def directory_secret(data: Path) -> Secret | None:
    """Return the data directory's key, if any. It encrypts the backups that have no key of their own."""
    key = keyring.key_of(data / LOCK)
    return Secret(key.given) if key is not None else None


def must_be_outside(target: Path, data: Path) -> None:
    if target.resolve().is_relative_to(data.resolve()):
        raise BackupError(f"'{target}' is in the data directory: put the backup elsewhere, preferably on another disk")


def _must_be_free(target: Path) -> None:
    ours = {LOCK, manifests.NAME}
    others = sorted(each.name for each in target.iterdir() if each.name not in ours and not _is_ours(each.name))
    if others:
        raise BackupError(
            f"the destination '{target}' contains '{others[0]}' and is not a backup: use an empty or a new directory"
        )


def _is_ours(name: str) -> bool:
    return name.startswith(("full-", "blocks-", row_keys.PREFIX, shredded_keys.FILE, manifests.NAME))


def remove_copies(data: Path) -> None:
    """Remove the temporary copies that a killed process left in a data directory."""
    for each in data.glob(f"{COPY_PREFIX}*"):
        remove_image(each)


class _BackupRun:
    def __init__(self, source: OpenDatabase, target: Path, manifest: Manifest, key: Key | None, watcher: Watcher) -> None:
        self._source = source
        self._target = target
        self._manifest = manifest
        self._key = key
        self._watcher = watcher
        self._number = manifest.taken[-1].number + 1 if manifest.taken else 1
        self._elements: list[Element] = []
        self._written: list[Path] = []
        self._settings = EngineSettings()

    def run(self, *, full: bool) -> Taken:
        self._remove_unfinished()
        if not all(shard.height for shard in self._source.shards()):
            raise BackupError(
                "the database has no chain (commit history), which a backup needs: stop the server and copy its "
                "directory as a whole"
            )
        try:
            if full or any(self._is_pruned(shard) for shard in self._source.shards()):
                self._copy_files()
            at_us, shards = self._source.instant()
            for shard in shards:
                self._write_blocks(shard, at_us)
            self._write_keys()  # after the blocks, so that their values' keys are included
            sync_directory(self._target)
            taken = Taken(self._number, at_us, len(shards), tuple(self._elements))
            grown = Manifest(self._manifest.database, self._manifest.encryption, (*self._manifest.taken, taken))
            manifests.write(self._target, grown, self._key)
        except OSError as failed:
            self._take_back()
            raise BackupError(f"cannot write to '{self._target}': {failed.strerror}; the backup is unchanged") from None
        except BaseException:
            self._take_back()
            raise
        return taken

    # -- files

    def _copies(self) -> Path:
        return self._target / f"full-{self._number}"

    def _remove_unfinished(self) -> None:
        """Remove the files that a killed process left under this run's number."""
        remove_copies(self._source.directory)
        shutil.rmtree(self._copies(), ignore_errors=True)
        for each in (*self._target.glob(f"blocks-{self._number}-*"), self._target / row_keys.file_name(self._number)):
            each.unlink(missing_ok=True)

    def _take_back(self) -> None:
        with contextlib.suppress(OSError):
            self._remove_unfinished()

    def _writer(self, path: Path, kind: str, shard: int, first: int, last: int) -> FileWriter:
        header = {
            "format": manifests.FORMAT, "database": self._source.database, "kind": kind, "shard": shard, "first": first,
            "last": last, "number": self._number,
        }  # fmt: skip
        return FileWriter(path, header, self._key)

    # -- keys of encrypted values

    def _write_keys(self) -> None:
        keys = self._source.row_keys()
        if keys is None:
            return
        known = [each.last for each in self._manifest.elements(KEYS, 0)]
        first, last = max(known, default=0) + 1, keys.change
        if last >= first or not known:  # the first file holds the salt even if there are no keys
            path = self._target / row_keys.file_name(self._number)
            self._elements.append(row_keys.write_keys(keys, path, self._writer(path, KEYS, 0, first, last), first, last))
        row_keys.write_list(keys, self._source.database, self._target)
        keys.remember_folder(str(self._target.absolute()))

    # -- copies

    def _is_pruned(self, shard: Shard) -> bool:
        """Return whether retention has pruned blocks that the backup lacks, so that a full copy is needed."""
        handle = open_connection(shard.path, lambda connection: None, self._settings, writer=False)
        try:
            rows = handle.execute("SELECT coalesce(max(height), 0) FROM fauna_pruned").fetchall()
        except apsw.SQLError:
            return False  # nothing has ever been pruned
        finally:
            handle.close()
        return int(rows[0][0]) >= self._ends(shard.number)[0]  # type: ignore[arg-type]

    def _copy_files(self) -> None:
        self._copies().mkdir(mode=0o700)
        for shard in self._source.shards():
            self._copy_file(shard)
        sync_directory(self._copies())
        sync_directory(self._target)

    def _copy_file(self, shard: Shard) -> None:
        """Copy the file within the data directory, then compress it into the backup, so that no plaintext reaches the target."""
        try:
            must_have_room(shard.path, self._source.directory)
        except OSError as missing:
            raise BackupError(f"cannot copy shard {shard.number}: {missing}") from None
        copy = self._source.directory / f"{COPY_PREFIX}{shard.number}"
        try:
            copy_file(shard.path, copy, configure, partial(self._report_progress, f"copying shard {shard.number}"))
            with closing(connect(copy, flags=apsw.SQLITE_OPEN_READONLY, options="immutable=1")) as connection:
                reader = BlockReader(connection)
                first = connection.execute("SELECT min(height) FROM fauna_blocks").fetchall()[0][0]
                head = reader.head()
                if head is None or not isinstance(first, int):
                    remove_image(copy)
                    return  # no block yet: the block files will hold all its data
                encoded, last = reader.header(first), reader.header(head.height)
                assert encoded is not None and last is not None
                begins = decode_header(encoded)
        except apsw.Error as failed:
            raise BackupError(f"cannot copy shard {shard.number}: {failed}") from None
        path = self._copies() / f"shard-{shard.number}{SUFFIX}"
        writer = self._writer(path, FULL, shard.number, first, head.height)
        try:
            content = self._pack(copy, writer, shard.number)
            digest = writer.finish()
        except BaseException:
            writer.abandon()
            raise
        remove_image(copy)
        self._elements.append(
            Element(
                f"{self._copies().name}/{path.name}", FULL, shard.number, first, head.height, begins.time_us, head.time_us,
                begins.previous.hex(), block_hash(last).hex(), writer.size, digest, content,
            )
        )  # fmt: skip

    def _report_progress(self, what: str, done: int, total: int) -> None:
        self._watcher(Step(what, done, total))

    def _pack(self, copy: Path, writer: FileWriter, shard: int) -> int:
        done = 0
        with read_image(copy) as file:
            size = file.seek(0, os.SEEK_END)
            file.seek(0)
            while data := file.read(CHUNK_BYTES):
                writer.write(data)
                done += len(data)
                self._watcher(Step(f"compressing shard {shard}", done, size))
        return done

    # -- blocks

    def _write_blocks(self, shard: Shard, at_us: int) -> None:
        first, previous = self._ends(shard.number)
        handle = open_connection(shard.path, lambda connection: None, self._settings, writer=False)
        try:
            handle.execute("BEGIN")
            reader = BlockReader(handle.connection)
            self._check_continuity(reader, shard.number, first - 1, previous)
            last = reader.height_at(at_us)
            if last >= first:
                self._write_range(reader, shard.number, first, last, previous)
        except Malformed as problem:
            raise Damaged(f"the chain of shard {shard.number} is damaged: {problem}") from None
        except apsw.Error as failed:
            raise BackupError(f"cannot read shard {shard.number}: {failed}") from None
        finally:
            handle.close()

    def _ends(self, shard: int) -> tuple[int, str]:
        """Return where the shard's next block file begins, and the preceding hash."""
        earlier = list(self._manifest.elements(BLOCKS, shard))
        ends = [(each.last, each.head) for each in (*earlier[-1:], *list(self._manifest.elements(FULL, shard))[:1])]
        if not ends:
            ends = [(each.last, each.head) for each in self._elements if each.shard == shard]
        height, head = max(ends, default=(0, genesis(self._source.database, shard).hex()))
        return height + 1, head

    def _check_continuity(self, reader: BlockReader, shard: int, height: int, head: str) -> None:
        """Check that the database contains the block at which the backup ends."""
        if not height:
            return
        found = reader.header(height)
        if found is None or block_hash(found).hex() != head:
            now = reader.head()
            raise BackupError(
                f"the backup ends with block {height} of shard {shard} (hash {head}), but the database has "
                + (f"a different block {height}" if found is not None else f"{now.height if now is not None else 0} blocks")
                + ": the database was restored to an earlier time after this backup. Use a new backup directory"
            )

    def _write_range(self, reader: BlockReader, shard: int, first: int, last: int, previous: str) -> None:
        path = self._target / f"blocks-{self._number}-shard-{shard}{SUFFIX}"
        writer = self._writer(path, BLOCKS, shard, first, last)
        content, expected, first_us, last_us = 0, first, 0, 0
        head = b""
        try:
            for block in reader.blocks(first, last):
                if block.height != expected:
                    raise Damaged(f"block {expected} of shard {shard} is missing")
                expected += 1
                data = varint(len(block.header)) + block.header
                writer.write(data)
                content += len(data)
                for payload in reader.payloads(block.height, block.payload):
                    writer.write(payload)
                    content += len(payload)
                last_us = block.decoded().time_us
                first_us = first_us or last_us
                head = block.hash
                if block.height % _BLOCKS_PER_STEP == 0:
                    self._watcher(Step(f"blocks of shard {shard}", block.height - first + 1, last - first + 1, "blocks"))
            if expected != last + 1:
                raise Damaged(f"block {expected} of shard {shard} is missing")
            digest = writer.finish()
        except BaseException:
            writer.abandon()
            raise
        self._watcher(Step(f"blocks of shard {shard}", last - first + 1, last - first + 1, "blocks"))
        self._elements.append(
            Element(path.name, BLOCKS, shard, first, last, first_us, last_us, previous, head.hex(), writer.size, digest, content)
        )


def summary_of(taken: Taken) -> str:
    """Describe what a run added."""
    size = sum(element.size for element in taken.elements)
    blocks = sum(element.last - element.first + 1 for element in taken.elements if element.kind == BLOCKS)
    copies = "a full copy and " if taken.kind == FULL else ""
    return f"number {taken.number}: {copies}{blocks:,} blocks, {size:,} bytes; as of {shown_utc(taken.at_us)}"
