"""Backup verification: every byte of every file, every block, and the continuity of each shard's chain."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import apsw

from fauna.backup import manifest as manifests
from fauna.backup.blocks import check_size_and_hash, opened, stored_blocks
from fauna.backup.chain_cursor import ChainCursor
from fauna.backup.errors import BackupError, Damaged, Missing
from fauna.backup.manifest import BLOCKS, FULL, KEYS, Element, Manifest
from fauna.backup.progress import Step, Watcher, unwatched
from fauna.backup.restorable import Span, restorable
from fauna.backup.row_keys import check_keys
from fauna.backup.secrets import Key, Secret
from fauna.backup.target import store_of
from fauna.chain.encoding import Header, Malformed, genesis
from fauna.encryption import keyring
from fauna.shard.sealed_images import remove_image, write_image
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.connection import Configure, open_connection
from fauna.shard.sqlite.settings import EngineSettings
from fauna.stores.location import Location
from fauna.stores.store import Store
from fauna.upgrade.virtual_indexes import integrity_problems

PROBLEMS_MAX: Final = 100
_CHECK_EVERY: Final = 512


@dataclass(slots=True)
class Verified:
    """The result of a verification. Each entry of `problems` names a file and what was expected."""

    files: int = 0
    bytes: int = 0
    blocks: int = 0
    changes: int = 0
    oldest_us: int = 0
    newest_us: int = 0
    restorable: list[Span] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)


def verify(
    location: Location, configure: Configure, secret: Secret | None = None, *, scratch: Path | None = None,
    watcher: Watcher = unwatched,
) -> Verified:  # fmt: skip
    """Read the whole backup; raise BackupError if it is not a backup or the secret is wrong.

    `configure` sets up the engine's connections. Copies are extracted into `scratch`, one at a time.
    """
    found, source = Verified(), store_of(location)
    try:
        manifest, key = manifests.read(source, secret)
    except Damaged as problem:
        found.problems.append(str(problem))
        return found
    found.oldest_us, found.newest_us = manifest.oldest_us, manifest.newest_us
    with keyring.scratch_directory("fauna-verify-", scratch) as directory:
        verifying = _VerifyRun(source, manifest, key, configure, directory, watcher, found)
        verifying.all()
    intact = verifying.intact
    if verifying.missing and set(verifying.missing) - manifests.load(source, secret).files:
        raise BackupError(f"archiving has replaced files of '{source}' while they were verified: run the command again")
    found.restorable = restorable(manifest, lambda element: element.file in intact)
    return found


class _VerifyRun:
    def __init__(
        self, source: Store, manifest: Manifest, key: Key | None, configure: Configure, scratch: Path, watcher: Watcher,
        found: Verified,
    ) -> None:  # fmt: skip
        self._source = source
        self._manifest = manifest
        self._key = key
        self._configure = configure
        self._scratch = scratch
        self._watcher = watcher
        self._found = found
        self._total = sum(element.size for taken in manifest.taken for element in taken.elements)
        self._done = 0
        self.intact: set[str] = set()
        self.missing: list[str] = []

    def all(self) -> None:
        """Check the newest increments first, because archiving soon merges and deletes them."""
        known: dict[int, dict[int, str]] = {}
        for shard in range(self._manifest.shards):
            blocks = list(self._manifest.elements(BLOCKS, shard))
            copies = list(self._manifest.elements(FULL, shard))
            if blocks or copies:
                self._check_order(shard, blocks, copies)
            else:
                self._problem(f"shard {shard} is missing from the backup")
            known[shard] = {each.first - 1: each.previous for each in blocks[:1]}
            known[shard] |= {each.last: each.head for each in (*blocks, *copies)}
        newest_first = [each for run in reversed(self._manifest.taken) for each in run.elements if each.shard in known]
        for element in sorted(newest_first, key=lambda each: each.kind == FULL):
            self._found.files += 1
            try:
                if element.kind == FULL:
                    self._copy(element, known[element.shard])
                elif element.kind == KEYS:
                    check_keys(self._source, element, self._manifest, self._key)
                    self.intact.add(element.file)
                else:
                    self._blocks(element)
            except Damaged as problem:
                text = str(problem)
                self._problem(text if element.file in text else f"'{self._source.shown(element.file)}': {text}")
                self.missing += [element.file] if isinstance(problem, Missing) else []
            self._done += element.size
            self._watcher(Step("verifying", self._done, self._total))

    def _problem(self, text: str) -> None:
        if len(self._found.problems) < PROBLEMS_MAX:
            self._found.problems.append(text)

    def _check_order(self, shard: int, blocks: list[Element], copies: list[Element]) -> None:
        """Check that each file begins where the previous one ends, from the first copy or from block 1."""
        height, head = (0, genesis(self._manifest.database, shard).hex())
        if blocks and copies and blocks[0].first > 1 or not blocks:
            height, head = copies[0].last, copies[0].head
            if blocks and blocks[0].first <= height:  # earlier runs have expired; the copy has the preceding block
                height, head = blocks[0].first - 1, blocks[0].previous
        for each in blocks:
            if (each.first, each.previous) != (height + 1, head):
                self._problem(
                    f"'{self._source.shown(each.file)}' begins with block {each.first} after the hash {each.previous}: "
                    f"expected block {height + 1} of shard {shard} after the hash {head}"
                )
            height, head = each.last, each.head

    # -- files

    def _blocks(self, element: Element) -> None:
        link = ChainCursor(element.shard, element.first - 1, bytes.fromhex(element.previous), element.first_us - 1)
        with opened(self._source, element, self._manifest.database, self._key) as reader:
            try:
                for block in stored_blocks(reader):
                    header = self._follow(link, block.encoded, block.changes())
                    if header.height % _CHECK_EVERY == 0:
                        self._watcher(Step("verifying", self._done + reader.size, self._total))
            finally:
                self._found.bytes += reader.size
            check_size_and_hash(reader, element)
        self._check_end(link, element)

    def _copy(self, element: Element, known: dict[int, str]) -> None:
        path = self._scratch / "copy.db"
        try:
            with opened(self._source, element, self._manifest.database, self._key) as reader, write_image(path) as file:
                for content in reader.chunks():
                    file.write(content)
                    self._watcher(Step("verifying", self._done + reader.size, self._total))
                self._found.bytes += reader.size
                check_size_and_hash(reader, element)
            self._file(path, element, known)
        finally:
            remove_image(path)

    def _file(self, path: Path, element: Element, known: dict[int, str]) -> None:
        try:
            handle = open_connection(path, self._configure, EngineSettings(), writer=False)
        except apsw.Error as failed:
            raise Damaged(f"the shard's copy in the backup cannot be opened: {failed}") from None
        try:
            rows: list[Any] = handle.connection.execute("SELECT key, value FROM fauna_meta").fetchall()
            meta = dict(rows)
            if meta.get("database") != self._manifest.database or str(meta.get("shard")) != str(element.shard):
                raise Damaged(
                    f"this file is not the expected copy; it holds shard {meta.get('shard')} of database {meta.get('database')}"
                )
            if wrong := integrity_problems(handle.connection):
                raise Damaged(f"the copy failed SQLite's integrity check: {'; '.join(wrong)}")
            self._chain(BlockReader(handle.connection), element, known)
        except apsw.Error as failed:
            raise Damaged(f"the shard's copy in the backup cannot be read: {failed}") from None
        finally:
            handle.close()

    def _chain(self, reader: BlockReader, element: Element, known: dict[int, str]) -> None:
        link = ChainCursor(element.shard, element.first - 1, bytes.fromhex(element.previous))
        if element.first == 1 and link.hash != genesis(self._manifest.database, element.shard):
            raise Damaged(f"the chain of shard {element.shard} does not belong to database {self._manifest.database}")
        for block in reader.blocks(element.first, element.last):
            try:
                header = self._follow(link, block.header, reader.changes(block))
            except Malformed as problem:
                raise Damaged(f"shard {element.shard}, block {block.height}: {problem}") from None
            expected = known.get(header.height)
            if expected is not None and link.hash.hex() != expected:
                raise Damaged(f"shard {element.shard}, block {header.height}: expected hash {expected}, found {link.hash.hex()}")
            if header.height % _CHECK_EVERY == 0:
                self._watcher(Step("verifying", self._done, self._total))
        self._check_end(link, element)

    # -- blocks

    def _follow(self, link: ChainCursor, encoded: bytes, changes: Iterable[bytes]) -> Header:
        header = link.follow(encoded, changes)
        self._found.blocks += 1
        self._found.changes += header.changes
        return header

    def _check_end(self, link: ChainCursor, element: Element) -> None:
        if link.height != element.last or link.hash.hex() != element.head:
            raise Damaged(
                f"the file ends with block {link.height} of shard {element.shard} (hash {link.hash.hex()}); "
                f"expected block {element.last} (hash {element.head})"
            )
        self.intact.add(element.file)
