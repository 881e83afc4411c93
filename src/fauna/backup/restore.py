"""Point-in-time restore of a backup into a data directory, with all shards at one instant.

For each shard, the newest copy that is not later than the instant is extracted, and later blocks are applied up to the
instant. Without such a copy, all blocks are applied to an empty file. The work is done in a staging directory; see
`directories.staging`.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, islice, takewhile
from pathlib import Path
from typing import Any, Final

import apsw

from fauna.access.secrets.shredded_keys import ShreddedKeys
from fauna.backup import manifest as manifests
from fauna.backup import row_versions
from fauna.backup.blocks import check_size_and_hash, opened, stored_blocks
from fauna.backup.errors import BackupError, Damaged, Missing
from fauna.backup.manifest import BLOCKS, Element, Manifest, shown_utc
from fauna.backup.progress import Step, Watcher, unwatched
from fauna.backup.pruned_tables import InexactTable, inexact_tables, refill
from fauna.backup.restorable import ShardFiles, Span, covers, restorable, shown_spans
from fauna.backup.row_keys import restore_keys
from fauna.backup.secrets import Key, Secret
from fauna.backup.target import store_of
from fauna.catalog.schema import Catalog
from fauna.catalog.sqlite import store
from fauna.chain.encoding import Malformed, decode_header
from fauna.clock import SystemClock, shown
from fauna.directories import remove_database, sync_directory
from fauna.directories.staging import is_occupied, publish, staging_directory
from fauna.errors import StartError
from fauna.execute.engine import configure, open_directory, open_shard
from fauna.settings import Settings
from fauna.shard.data_directory import DataDirectory
from fauna.shard.identity import identify
from fauna.shard.reading_blocks import Changes, DoesNotFit
from fauna.shard.sqlite import copying
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.chain.gaps import record_gaps
from fauna.shard.sqlite.chain.replay import Gap, Replay
from fauna.shard.sqlite.history.versions_file import versions_file
from fauna.shard.sqlite.shard import SqliteShard
from fauna.shard.sqlite_files import connect
from fauna.stores.location import Location
from fauna.stores.store import Store

MARK: Final = "RESTORING"
"""The marker file in a directory that a restore created and may remove."""
_BATCH_BLOCKS: Final = 512  # in one transaction, which ends early after _BATCH_CHANGES
_BATCH_CHANGES: Final = 50_000
_CLOCK_SLACK_US: Final = 3_600_000_000
_OLD_BLOCKS: Final = "old-blocks.db"


@dataclass(frozen=True, slots=True)
class Latest:
    """A restore target: the backup's last instant."""


@dataclass(frozen=True, slots=True)
class AtTime:
    """A restore target: a time in microseconds since 1970 UTC."""

    time_us: int


@dataclass(frozen=True, slots=True)
class AtBlock:
    """A restore target: the time at which this block was sealed, so that it is its shard's last."""

    shard: int
    height: int


Until = Latest | AtTime | AtBlock
LATEST: Final = Latest()


@dataclass(frozen=True, slots=True)
class Restored:
    """The result of a restore.

    time_us   the restored instant
    heights   the height of each shard's latest block
    changes   the number of row changes applied
    prepared  transactions that were prepared when a file was copied; those that committed later are restored
    pruned    the physical names of the tables whose applied changes were partly pruned
    inexact   the tables that are therefore not as they were at the instant
    shredded  the list of destroyed keys that was applied, or None
    """

    time_us: int
    heights: tuple[int, ...]
    changes: int
    prepared: int
    pruned: frozenset[str]
    inexact: tuple[InexactTable, ...]
    shredded: ShreddedKeys | None = None


def restore(
    location: Location, target: Settings, finish: Callable[[Path], None], secret: Secret | None = None, *,
    until: Until = LATEST, shredded: Path | None = None, watcher: Watcher = unwatched,
    amend: Callable[[Settings, Restored], None] = lambda settings, restored: None,
) -> Restored:  # fmt: skip
    """Create a data directory from the backup at `location`.

    target    the directory and its key
    finish    called with the complete directory before it is renamed
    amend     called after `finish` if pruned changes were applied. `LATEST` is restored exactly or refused
    shredded  a list of destroyed keys to apply in addition to the backup's own

    After BackupError or an error from `finish`, the target is unchanged. Damaged means that a backup file is corrupt.
    """
    data, source = Path(os.path.abspath(target.data)), store_of(location)
    manifest, key = manifests.read(source, secret)
    _must_be_free(data)
    _check_block(manifest, until)
    for shard in range(manifest.shards):
        if not manifest.head(shard)[0]:
            raise Damaged(f"'{source}': shard {shard} is missing from the backup")
    is_present = manifests.presence(source)
    if isinstance(until, AtTime):
        _check_time(source, manifest, key, is_present, until.time_us)
    elif isinstance(until, Latest):
        _check_time(source, manifest, key, is_present, manifest.newest_us, exact=True)
    unfinished = staging_directory(data)
    _clear(unfinished)
    directory = open_directory(unfinished, target.key)
    try:
        (unfinished / MARK).touch()
        sync_directory(unfinished)
        keys = restore_keys(source, manifest, key, unfinished, shredded)  # first, because archiving soon merges their files
        restored = replace(_RestoreRun(source, secret, manifest, key, is_present, directory, watcher).run(until), shredded=keys)
    except DoesNotFit as problem:
        advice = "The database was probably damaged before that commit: restore an earlier moment with --to-time or --to-block"
        raise Damaged(f"'{source}': {problem}. {advice}") from None
    except OSError as failed:
        raise BackupError(f"cannot write to '{unfinished}': {failed.strerror}") from None
    except apsw.Error as failed:
        raise BackupError(f"cannot restore in '{unfinished}': {failed}") from None
    finally:
        directory.close()
    finish(unfinished)
    if restored.pruned:
        amend(replace(target, data=unfinished), restored)
    try:
        publish(unfinished, data)
        (data / MARK).unlink()
        sync_directory(data)
    except OSError as failed:
        raise BackupError(f"'{unfinished}' is complete, but cannot be renamed to '{data}': {failed.strerror}") from None
    return restored


def _must_be_free(data: Path) -> None:
    try:
        there = is_occupied(data)
    except OSError as failed:
        raise BackupError(f"cannot create '{data}': {failed.strerror}") from None
    if there:
        raise BackupError(f"'{data}' is not empty: restore into a new directory")


def _clear(unfinished: Path) -> None:
    """Remove the directory that a killed restore left, and refuse to remove anything else."""
    if not unfinished.exists():
        return
    if (unfinished / MARK).exists():
        directory = DataDirectory(unfinished)  # fails if another process is restoring there
        directory.close()
        shutil.rmtree(unfinished)
    elif [each for each in unfinished.iterdir() if each.name != "LOCK"]:
        raise BackupError(f"the restore's working directory '{unfinished}' already exists: move it elsewhere")


def _check_block(manifest: Manifest, until: Until) -> None:
    if not isinstance(until, AtBlock):
        return
    if not 0 <= until.shard < manifest.shards:
        raise BackupError(f"the backup has no shard {until.shard}: it contains shards 0 to {manifest.shards - 1}")
    last = manifest.head(until.shard)[0]
    if not 1 <= until.height <= last:
        raise BackupError(f"the backup has no block {until.height} of shard {until.shard}: it contains blocks 1 to {last}")


def _check_time(
    source: Store,
    manifest: Manifest,
    key: Key | None,
    is_present: Callable[[Element], bool],
    time_us: int,
    *,
    exact: bool = False,
) -> None:
    """Raise BackupError, with the cause and the periods that can be restored, unless the time is in one."""
    if not manifest.oldest_us <= time_us <= manifest.newest_us:
        raise BackupError(
            f"the backup covers {Span(manifest.oldest_us, manifest.newest_us)}: {shown_utc(time_us)} is outside that range"
        )
    spans = restorable(manifest, is_present, exact=exact)
    if covers(spans, time_us, time_us):
        return
    refusal = f"{shown_utc(time_us)} cannot be restored. The backup can restore {shown_spans(spans)}"
    if covers(restorable(manifest, lambda element: True, exact=exact), time_us, time_us):
        lacking = next(each for run in manifest.taken for each in run.elements if not is_present(each))
        try:
            with opened(source, lacking, manifest.database, key):
                raise Damaged(f"'{source.shown(lacking.file)}' has the wrong size")
        except BackupError as problem:
            raise Damaged(f"{problem}, so {refusal}") from None
    for shard in range(manifest.shards):
        files = ShardFiles(manifest, shard, lambda element: True)
        for height in [each.first - 1 for each in manifest.elements(BLOCKS, shard) if each.first > 1]:
            if files.holding(height) is None:
                raise Damaged(f"block {height} of shard {shard} is missing from the backup, so {refusal}")
    raise Damaged(refusal)


class _RestoreRun:
    def __init__(
        self, source: Store, secret: Secret | None, manifest: Manifest, key: Key | None, is_present: Callable[[Element], bool],
        directory: DataDirectory, watcher: Watcher,
    ) -> None:  # fmt: skip
        self._source = source
        self._secret = secret
        self._is_present = is_present
        self._manifest = manifest
        self._key = key
        self._directory = directory
        self._watcher = watcher
        self._files = [ShardFiles(manifest, shard, is_present) for shard in range(manifest.shards)]
        self._changes = 0
        self._prepared = 0
        self._pruned: set[str] = set()
        self._inexact: dict[tuple[str, str], dict[int, int]] = {}

    def run(self, until: Until) -> Restored:
        time_us = self._time(until)
        heights = [self._shard(shard, time_us) for shard in range(self._manifest.shards)]
        for shard, height in enumerate(heights):
            if height:
                copying.complete(self._directory.shard_file(shard))
        catalog = self._catalog()
        shards = catalog.slots.shards
        for shard in range(shards, len(heights)):
            self._directory.remove_shard_file(shard)  # it was added later
        for shard in range(shards):
            if row_versions.is_pruned(path := self._directory.shard_file(shard)):
                row_versions.build(path, self._watcher)
        sync_directory(self._directory.path)
        inexact = inexact_tables(catalog, self._inexact)
        return Restored(time_us, tuple(heights[:shards]), self._changes, self._prepared, frozenset(self._pruned), inexact)

    def _catalog(self) -> Catalog:
        connection = connect(self._directory.shard_file(0))
        try:
            meta: list[Any] = connection.execute(store.LOAD_META).fetchall()
            entries: list[Any] = connection.execute(store.LOAD_ENTRIES).fetchall()
            return store.load(meta[0], entries)
        finally:
            connection.close(True)

    # -- the instant

    def _time(self, until: Until) -> int:
        match until:
            case AtTime(time_us):
                return time_us
            case AtBlock(shard, height):
                time_us = self._time_of(shard, height)
                _check_time(self._source, self._manifest, self._key, self._is_present, time_us)
                return time_us
            case Latest():
                return self._manifest.newest_us

    def _time_of(self, shard: int, height: int) -> int:
        found = self._files[shard].holding(height)
        if found is not None:
            for encoded, _ in self._blocks(found, height):
                return decode_header(encoded).time_us
        raise BackupError(f"the backup does not have block {height} of shard {shard}")

    # -- a shard

    def _shard(self, number: int, time_us: int) -> int:
        """Restore a shard and return the height of its latest block, or 0 if it had none."""
        path = self._directory.shard_file(number)
        copies = [each for each in self._files[number].copies if each.last_us <= time_us]
        if copies:
            self._unpack(copies[-1], path)
            self._prepared += copying.drop_transient_state(path)
        gaps: dict[str, Gap] = {}
        shard = open_shard(self._directory, number)
        try:
            identify(shard, self._manifest.database, number)
            expected = copies[-1].last if copies else 0
            if shard.height != expected:
                raise Damaged(f"the copy of shard {number} ends with block {shard.height}; expected block {expected}")
            self._apply(shard, time_us, gaps)
            self._refill(shard, time_us, {name: gap for name, gap in gaps.items() if not gap.is_closed})
            shard.sync()
            height = shard.height
        except StartError as problem:
            raise Damaged(str(problem)) from None
        finally:
            shard.close()
        if gaps:
            self._pruned.update(gaps)
            with closing(connect(path)) as connection:
                record_gaps(connection, gaps)
        return height

    def _refill(self, shard: SqliteShard, time_us: int, gaps: dict[str, Gap]) -> None:
        """Take the rows of tables with pruned changes from the next copy, and note which are not exact."""
        copy = next((each for each in self._files[shard.number].copies if each.last_us > time_us), None)
        filled: dict[str, int] = {}
        if gaps and copy is not None:
            # After resharding, the later rows of a shard are those of other slots.
            shards = next(run.shards for run in self._manifest.taken if copy in run.elements)
            is_resharded = shards != self._catalog().slots.shards
            path = self._directory.path / _OLD_BLOCKS
            try:
                self._unpack(copy, path)
                filled = refill(Replay(shard), path, gaps, time_us, self._watcher, only_exact=is_resharded)
            except Malformed as problem:
                raise Damaged(f"'{self._source.shown(copy.file)}': {problem}") from None
            finally:
                remove_database(versions_file(path))
                remove_database(path)
        for name, gap in gaps.items():
            holds, at_us = ("later", filled[name]) if name in filled else ("part", gap.time_us)
            if filled.get(name) != time_us:
                self._inexact.setdefault((name, holds), {})[shard.number] = at_us

    def _unpack(self, element: Element, path: Path) -> None:
        done = 0
        with (
            opened(self._source, element, self._manifest.database, self._key) as reader,
            copying.received(path, configure) as file,
        ):
            for content in reader.chunks():
                file.write(content)
                done += len(content)
                self._watcher(Step(f"unpacking shard {element.shard}", done, element.content))
            check_size_and_hash(reader, element)

    def _apply(self, shard: SqliteShard, time_us: int, gaps: dict[str, Gap]) -> None:
        """Apply blocks from successive files, up to `time_us`."""
        replay = Replay(shard, gaps)
        newest = self._manifest.head(shard.number)[0]
        while shard.height < newest:
            element = self._files[shard.number].holding(shard.height + 1)
            if element is None or self._ends_before(element.first_us, time_us):
                return  # `_check_time` has shown that a missing block is later
            try:
                self._apply_until(replay, shard, element, time_us, newest)
            except Missing:
                if not self._finds_merged(shard.number, shard.height + 1, element):
                    raise
                continue
            if shard.height < element.last:
                return

    def _finds_merged(self, shard: int, height: int, gone: Element) -> bool:
        """Read the manifest again, and return whether archiving has moved the block to another file."""
        self._files[shard] = ShardFiles(manifests.read(self._source, self._secret)[0], shard, manifests.presence(self._source))
        found = self._files[shard].holding(height)
        return found is not None and found != gone

    @staticmethod
    def _ends_before(block_us: int, time_us: int) -> bool:
        """Return whether a block is after the restored time; raise BackupError if a wrong clock may have dated it so."""
        if time_us <= (now_us := SystemClock().utc_us()) < block_us - _CLOCK_SLACK_US and time_us != block_us - 1:
            raise BackupError(
                f"the commits after {shown_utc(time_us)} are dated {shown_utc(block_us)} or later, ahead of the clock "
                f"({shown_utc(now_us)}), so that time does not tell which of them to restore. Give --to-time the time of a "
                f"commit, from CALL fauna.commits(), or {shown(block_us - 1)} for none of them"
            )
        return block_us > time_us

    def _apply_until(self, replay: Replay, shard: SqliteShard, element: Element, time_us: int, newest: int) -> None:
        begins = shard.height

        def batch(first: tuple[bytes, Changes]) -> Iterator[tuple[bytes, Changes]]:
            until = self._changes + _BATCH_CHANGES
            for block in chain((first,), islice(due, _BATCH_BLOCKS - 1)):
                self._changes += decode_header(block[0]).changes
                yield block
                if self._changes >= until:
                    return

        blocks = self._blocks(element, begins + 1)
        due = takewhile(lambda block: not self._ends_before(decode_header(block[0]).time_us, time_us), blocks)
        for first in due:
            replay.apply(batch(first)).wait()
            self._watcher(Step(f"applying blocks to shard {shard.number}", shard.height - begins, newest - begins, "blocks"))

    # -- locating blocks

    def _blocks(self, element: Element, first: int) -> Iterator[tuple[bytes, Changes]]:
        """Yield encoded headers with their changes, from height `first` to the end of the file."""
        if element.kind == BLOCKS:
            with opened(self._source, element, self._manifest.database, self._key) as stored:
                for each in stored_blocks(stored):
                    if each.header.height >= first:
                        yield each.encoded, each.changes
                check_size_and_hash(stored, element)
            return
        path = self._directory.path / _OLD_BLOCKS
        self._unpack(element, path)
        connection = connect(path)
        try:
            reader = BlockReader(connection)
            for block in reader.blocks(first, element.last):
                yield block.header, partial(reader.changes, block)
        except Malformed as problem:
            raise Damaged(f"'{self._source.shown(element.file)}': {problem}") from None
        finally:
            connection.close(True)
            remove_database(path)
