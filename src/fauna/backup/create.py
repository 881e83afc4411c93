"""Online backup: copies of the shard files on the first run, and only blocks after that.

    1  copy a snapshot of each shard's file, one after another, while clients keep working
    2  choose an instant up to which every commit is visible and durable
    3  write each shard's blocks from the end of the backup up to that instant, checking their hashes
    4  if files were copied, compare their rows with the chain
    5  write the manifest

A shard's block files follow its first copy without a gap. Pruning pauses during steps 1 to 3, so the instant can be restored.
Files that are written without a lock have unique names, so a writer that loses the manifest to another one has harmed nothing.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from fauna.backup import manifest as manifests
from fauna.backup import row_keys, shard_files, upkeep
from fauna.backup.errors import BackupError, Damaged, NoBackup
from fauna.backup.manifest import BLOCKS, FULL, KEYS, Element, Manifest, Stored, Taken, shown_utc
from fauna.backup.new_files import NewFiles
from fauna.backup.progress import Step, Watcher, unwatched
from fauna.backup.restorable import INEXACT, Span, covers, restorable
from fauna.backup.secrets import Secret
from fauna.backup.shard_files import OpenDatabase, Shard
from fauna.backup.target import is_tagged, kind_and_number, locked, must_be_free, must_be_outside, new_tag, store_of, writing
from fauna.chain.encoding import genesis
from fauna.directories import LOCK_FILE
from fauna.encryption import keyring
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.stores.location import Location
from fauna.stores.store import Store


@dataclass(frozen=True, slots=True)
class Completed:
    """A completed run, and what the backup can restore with it. The run was to add the times from `since_us` on."""

    taken: Taken
    restorable: list[Span]
    exact: list[Span]
    since_us: int

    @property
    def warning(self) -> str:
        """Return a warning if some of the run's times cannot be restored for all tables, or ""."""
        if covers(self.exact, self.since_us, self.taken.at_us):
            return ""
        times = f"some of the times since {shown_utc(self.since_us)}"
        if covers(self.restorable, self.since_us, self.taken.at_us):
            return f"for {times}, {INEXACT}. With archive_target, retention waits for the backup"
        since = f". Every time from {shown_utc(self.restorable[-1].since_us)} can" if self.restorable else ""
        return f"{times} cannot be restored, because files of the backup are missing{since}"


def take(
    source: OpenDatabase, target: Location, secret: Secret | None = None, *, full: bool = False, watcher: Watcher = unwatched
) -> Completed:
    """Add to the backup in `target`, creating a directory if needed.

    A run adds copies of the shard files the first time or if `full`, and always the blocks since the last run. After an
    error, the earlier runs are intact. Raise BackupError if the target is unusable, belongs to another database or has another
    secret, and Damaged if the database does not match its chain.
    """
    store = store_of(target)
    must_be_outside(store, source.directory)
    with locked(store):
        writer = BackupWriter(source, store, secret, scheduled=False)
        completed = writer.add(watcher, full=full)
        with contextlib.suppress(OSError):  # the run is complete, and the next one tries again
            writer.sweeper()()
        return completed


def directory_secret(data: Path) -> Secret | None:
    """Return the data directory's key, if any. It encrypts the backups that have no key of their own."""
    key = keyring.key_of(data / LOCK_FILE)
    return Secret(key.given) if key is not None else None


def must_be_of(database: str, manifest: Manifest, target: Store) -> None:
    if manifest.database != database:
        raise BackupError(
            f"'{target}' is a backup of database {manifest.database}, not of this database "
            f"({database}): use a separate backup directory for each database"
        )


def _load(source: OpenDatabase, store: Store, secret: Secret | None) -> Stored:
    """Read the backup's manifest, or begin a new one."""
    own = directory_secret(source.directory) if secret is None else None
    try:
        manifests.encoded_manifest(store)
    except NoBackup:
        must_be_free(store)
        return manifests.begin(source.database, secret or own)
    try:
        stored = manifests.load(store, secret or own)
    except BackupError as problem:
        if own is None or isinstance(problem, Damaged):
            raise
        raise BackupError(
            f"{problem}. A backup without its own key uses the data directory's key, but this backup was started with "
            "another key: use a new directory"
        ) from None
    must_be_of(source.database, stored.manifest, store)
    return stored


def _unusable(manifest: Manifest, sizes: dict[str, int]) -> frozenset[str]:
    return frozenset(each.file for run in manifest.taken for each in run.elements if sizes.get(each.file) != each.size)


class BackupWriter:
    """The writer of runs to one backup. It is created, and `add` is called, while the store is `locked`.

    unusable    the listed files that are known to be missing or damaged
    is_current  False after a failure that leaves the stored manifest unknown
    """

    def __init__(self, source: OpenDatabase, store: Store, secret: Secret | None, *, scheduled: bool) -> None:
        self._source, self._store, self._scheduled = source, store, scheduled
        self._stored = _load(source, store, secret)
        sizes = manifests.sizes_in(store)
        self.unusable = _unusable(self.manifest, sizes)
        self.is_current = True
        self._shredded: int | None = None  # the length of the list of destroyed keys that was written
        self._number = self.manifest.taken[-1].number + 1 if self.manifest.taken else 1
        with writing(store):
            shard_files.remove_copies(source)
            if store.directory is not None:  # the lock shows that these are left from a killed run
                left = [name for name in sizes if (named := kind_and_number(name)) and named[1] == self._number]
                store.remove([name for name in left if not is_tagged(name)])
                with suppress(OSError):  # it may have been killed before its first file
                    (store.directory / f"{FULL}-{self._number}").rmdir()

    @property
    def manifest(self) -> Manifest:
        return self._stored.manifest

    def new_files(self) -> NewFiles:
        has_lock = self._store.directory is not None and not self._scheduled
        return NewFiles(self._store, self._source.database, self._stored.key, self._number, "" if has_lock else new_tag())

    def sweeper(self) -> Callable[[], frozenset[str]]:
        """Return a function, for any thread, that deletes needless files and returns the unusable ones. `add` has succeeded."""
        store, stored = self._store, self._stored

        def sweep() -> frozenset[str]:
            sizes = store.sizes()
            store.remove(upkeep.files_to_delete(stored.manifest, stored.files, sizes))
            return _unusable(stored.manifest, sizes)

        return sweep

    def add(
        self, watcher: Watcher, *, full: bool = False, base: Manifest | None = None, copies: Sequence[Element] = ()
    ) -> Completed:
        """Add a run.

        base    the earlier runs, if some were merged or have expired
        copies  checked copies of the shards that are already in the store
        """
        if not all(shard.height for shard in self._source.shards()):
            raise BackupError(
                "the database has no chain (commit history), which a backup needs: stop the server and copy its "
                "directory as a whole"
            )
        base, files = self._with_usable_keys(base or self.manifest), self.new_files()
        with writing(self._store):
            try:
                taken = self._write_run(base, files, list(copies), watcher, full=full)
            except BaseException:
                files.discard()
                raise
            grown = replace(base, taken=(*base.taken, taken))
            self.is_current = False
            self._stored = manifests.write(self._store, self._stored, grown, of_archive=self._scheduled)
            self.is_current, self._number = True, self._number + 1
        since_us = base.newest_us if base.taken else grown.oldest_us
        return Completed(taken, self._restorable(grown, exact=False), self._restorable(grown, exact=True), since_us)

    def _restorable(self, manifest: Manifest, *, exact: bool) -> list[Span]:
        return restorable(manifest, lambda element: element.file not in self.unusable, exact=exact)

    def _write_run(self, base: Manifest, files: NewFiles, elements: list[Element], watcher: Watcher, *, full: bool) -> Taken:
        with contextlib.ExitStack() as pause:
            if not self._scheduled:  # for archiving, retention waits by itself
                pause.enter_context(self._without_pruning(watcher))
            for shard in self._source.shards():
                full |= self._lacks_pruned_blocks(base, shard)
            full |= not base.taken or not covers(self._restorable(base, exact=True), base.newest_us, base.newest_us)
            if full:
                if self._scheduled:
                    pause.enter_context(self._without_pruning(watcher))
                elements = shard_files.copy_shards(self._source, files, watcher)
            at_us, shards = self._source.instant()
            for shard in shards:
                height, head = self._end(base, shard.number, elements)
                with shard_files.snapshot(shard) as connection:
                    reader = BlockReader(connection)
                    if (last := reader.height_at(at_us)) > height:
                        elements.append(shard_files.write_blocks(reader, shard.number, height + 1, last, head, files, watcher))
        if full:
            shard_files.check_rows(self._source, watcher)
        elements += self._write_keys(base, files)  # after the blocks, so that their values' keys are included
        return Taken(self._number, at_us, len(shards), tuple(elements))

    @contextlib.contextmanager
    def _without_pruning(self, watcher: Watcher) -> Iterator[None]:
        def goes_on() -> bool:
            watcher(Step("waiting for pruning", 0, 0))  # raises Stopped if the run is cancelled
            return False

        with contextlib.ExitStack() as pauses:
            for shard in self._source.shards():
                pauses.enter_context(shard.pruning.paused(goes_on))
            yield

    def _lacks_pruned_blocks(self, base: Manifest, shard: Shard) -> bool:
        """Return whether retention has pruned blocks that the backup lacks. Raise BackupError for another chain."""
        height, head = self._end(base, shard.number, ())
        with shard_files.snapshot(shard) as connection:
            shard_files.must_continue(BlockReader(connection), shard.number, height, head)
            return shard_files.last_pruned(connection)[0] > height

    def _end(self, base: Manifest, shard: int, new: Sequence[Element]) -> tuple[int, str]:
        """Return the height and hash of the block that the shard's next block file follows."""
        known = [*list(base.elements(BLOCKS, shard))[-1:], *list(base.elements(FULL, shard))[:1]]
        ends = [(each.last, each.head) for each in known or [each for each in new if each.shard == shard]]
        return max(ends, default=(0, genesis(self._source.database, shard).hex()))

    # -- keys of encrypted values

    def _with_usable_keys(self, manifest: Manifest) -> Manifest:
        """Drop all files of keys if one is unusable, so that the run writes every key again."""
        if not any(each.file in self.unusable for each in manifest.elements(KEYS, 0)) or self._source.row_keys() is None:
            return manifest
        runs = [replace(run, elements=tuple([each for each in run.elements if each.kind != KEYS])) for run in manifest.taken]
        return replace(manifest, taken=tuple(runs))

    def _write_keys(self, base: Manifest, files: NewFiles) -> list[Element]:
        keys = self._source.row_keys()
        if keys is None:
            return []
        known = [each.last for each in base.elements(KEYS, 0)]
        first, last = max(known, default=0) + 1, keys.change
        # The first file holds the salt even if there are no keys.
        written = [row_keys.write_keys(keys, files, first, last)] if last >= first or not known else []
        if self._shredded is None:
            keys.remember_folder(self._store.address)
        if (shredded := len(list(keys.shredded()))) != self._shredded:
            row_keys.write_list(keys, self._source.database, self._store)
            self._shredded = shredded
        return written
