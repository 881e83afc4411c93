"""Online backup: copies of the shard files on the first run, and only blocks after that.

    1  copy a snapshot of each shard's file, one after another, while clients keep working
    2  choose an instant up to which every commit is visible and durable
    3  write each shard's blocks from the end of the backup up to that instant, checking their hashes
    4  if files were copied, compare their rows with the chain
    5  write the manifest

A shard's block files follow its first copy without a gap. Pruning pauses during steps 1 to 3, so the instant can be restored.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Final, Protocol

import apsw

from fauna.access.secrets import shredded_keys
from fauna.access.secrets.row_keys import RowKeys
from fauna.backup import manifest as manifests
from fauna.backup import row_keys
from fauna.backup.chain_cursor import ChainCursor
from fauna.backup.container import CHUNK_BYTES, SUFFIX, FileWriter
from fauna.backup.directory_lock import LOCK, locked
from fauna.backup.errors import BackupError, Damaged, Stopped
from fauna.backup.manifest import BLOCKS, FULL, KEYS, Element, Manifest, Taken, shown_utc
from fauna.backup.progress import Step, Watcher, unwatched
from fauna.backup.restorable import Span, covers, restorable
from fauna.backup.secrets import Key, Secret
from fauna.chain.encoding import PRUNED, Malformed, block_hash, decode_header, genesis, split_payload, varint
from fauna.directories import sync_directory
from fauna.encryption import keyring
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
    """

    database: str
    directory: Path
    shards: Callable[[], Sequence[Shard]]
    instant: Callable[[], tuple[int, Sequence[Shard]]]
    row_keys: Callable[[], RowKeys | None] = lambda: None


@dataclass(frozen=True, slots=True)
class Completed:
    """A completed run, and what the backup can restore with it. The run was to add the times from `since_us` on."""

    taken: Taken
    restorable: list[Span]
    since_us: int

    @property
    def warning(self) -> str:
        """Return a warning if some of the run's times cannot be restored, or ""."""
        if covers(self.restorable, self.since_us, self.taken.at_us):
            return ""
        return (
            f"of the times since {shown_utc(self.since_us)}, some cannot be restored, because retention removed changes before "
            f"they were backed up or files of the backup are missing. Every time from {shown_utc(self.restorable[-1].since_us)} "
            "can. Back up more often than the shortest retention period, for example with archive_target"
        )


def take(
    source: OpenDatabase, target: Path, secret: Secret | None = None, *, full: bool = False, watcher: Watcher = unwatched
) -> Completed:
    """Add to the backup in `target`, creating the directory if needed.

    A run adds copies of the shard files the first time or if `full`, and always the blocks since the last run. After an
    error, nothing has been added. Raise BackupError if the directory is unusable, belongs to another database or has another
    secret, and Damaged if the database does not match its chain.
    """
    must_be_outside(target, source.directory)
    with locked(target):
        if manifests.exists(target):
            manifest, key = _read(source, target, secret)
            must_be_of(source.database, manifest, target)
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


def must_be_of(database: str, manifest: Manifest, target: Path) -> None:
    if manifest.database != database:
        raise BackupError(
            f"'{target}' is a backup of database {manifest.database}, not of this database "
            f"({database}): use a separate backup directory for each database"
        )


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


def _damaged(where: str) -> Damaged:
    return Damaged(
        f"the database is damaged ({where}), so nothing was added to the backup; `faunadb verify` lists the damage. "
        f"{REPAIR_ADVICE}"
    )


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

    def run(self, *, full: bool) -> Completed:
        self._remove_unfinished()
        if not all(shard.height for shard in self._source.shards()):
            raise BackupError(
                "the database has no chain (commit history), which a backup needs: stop the server and copy its "
                "directory as a whole"
            )
        try:
            with ExitStack() as pauses:
                for shard in self._source.shards():
                    pauses.enter_context(shard.pruning.paused(partial(self._goes_on, Step("waiting for pruning", 0, 0))))
                if full or not self._end_is_restorable() or any(map(self._is_pruned, self._source.shards())):
                    self._copy_files()
                at_us, shards = self._source.instant()
                for shard in shards:
                    self._write_blocks(shard, at_us)
            if any(each.kind == FULL for each in self._elements):
                self._check_rows()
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
        return Completed(
            taken,
            restorable(grown, manifests.presence(self._target)),
            self._manifest.newest_us if self._manifest.taken else grown.oldest_us,
        )

    def _goes_on(self, step: Step) -> bool:
        """Report a step, which raises Stopped if the run is cancelled."""
        self._watcher(step)
        return False

    def _check_rows(self) -> None:
        """Raise Damaged unless the shards match their chains. Damage that was copied is still in the shard's file."""
        from fauna.verification import findings
        from fauna.verification.verify import Request, verify

        step = Step("comparing the rows with the chain", 0, 100, "percent")

        def advance(done: float, what: str) -> None:
            nonlocal step
            step = replace(step, done=round(done * 100))

        def is_stopped() -> bool:
            try:
                return self._goes_on(step)
            except Stopped:
                return True

        try:
            report = verify(
                self._source.directory, configure, Request(shards_only=True), at_rest=False, stop=is_stopped, on_progress=advance
            )
        except findings.Stopped:
            raise Stopped("the backup was stopped") from None
        if not report.clean:
            tables = ", ".join(sorted({each.table for each in report.findings if each.table})[:_TABLES_NAMED_MAX])
            raise _damaged(f"table {tables}" if tables else str(report.findings[0]))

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

    def _end_is_restorable(self) -> bool:
        end_us = self._manifest.newest_us
        return covers(restorable(self._manifest, manifests.presence(self._target)), end_us, end_us)

    def _is_pruned(self, shard: Shard) -> bool:
        """Return whether retention has pruned blocks that the backup lacks, so that a full copy is needed."""
        handle = open_connection(shard.path, lambda connection: None, self._settings, writer=False)
        try:
            pruned = _last_pruned(handle.connection)[0]
        finally:
            handle.close()
        return pruned >= self._ends(shard.number)[0]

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
        shard.sync()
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
                pruned = _pruned_period(connection)
        except (Malformed, apsw.CorruptError) as problem:
            raise _damaged(f"shard {shard.number}: {problem}") from None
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
                begins.previous.hex(), block_hash(last).hex(), writer.size, digest, content, *pruned,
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
        except (Malformed, Damaged, apsw.CorruptError) as problem:
            raise _damaged(f"the chain of shard {shard.number}: {problem}") from None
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
        cursor = ChainCursor(shard, first - 1, bytes.fromhex(previous))
        content = first_us = 0

        def written(data: bytes) -> bytes:
            nonlocal content
            writer.write(data)
            content += len(data)
            return data

        try:
            for block in reader.blocks(first, last):
                written(varint(len(block.header)) + block.header)
                payloads = map(written, reader.payloads(block.height, block.payload))
                cursor.follow(block.header, chain.from_iterable(map(split_payload, payloads)))
                first_us = first_us or cursor.time_us
                if block.height % _BLOCKS_PER_STEP == 0:
                    self._watcher(Step(f"blocks of shard {shard}", block.height - first + 1, last - first + 1, "blocks"))
            if cursor.height != last:
                raise Damaged(f"block {cursor.height + 1} is missing")
            digest = writer.finish()
        except BaseException:
            writer.abandon()
            raise
        self._watcher(Step(f"blocks of shard {shard}", last - first + 1, last - first + 1, "blocks"))
        self._elements.append(
            Element(
                path.name, BLOCKS, shard, first, last, first_us, cursor.time_us, previous, cursor.hash.hex(), writer.size, digest,
                content, cursor.pruned_from_us, cursor.pruned_until_us,
            )
        )  # fmt: skip


def _last_pruned(connection: apsw.Connection) -> tuple[int, int]:
    """Return the height and time of the last block that has pruned changes, or zeros."""
    found: tuple[int, int] = connection.execute("SELECT ifnull(max(height), 0), ifnull(max(until_us), 0) FROM fauna_pruned").get
    return found


def _pruned_period(connection: apsw.Connection) -> tuple[int, int]:
    """Return the times of the first and last block that have pruned changes, or zeros."""
    reader, (height, until_us) = BlockReader(connection), _last_pruned(connection)
    for block in reader.blocks(1, height):
        if any(change[0] == PRUNED for change in reader.changes(block)):
            return block.decoded().time_us, until_us
    return 0, 0
