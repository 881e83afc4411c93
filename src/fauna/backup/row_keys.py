"""The keys of ENCRYPTED values in a backup, wrapped as on the server, and the list of destroyed keys.

    row-keys-N.fbk      the keys written since the previous run; see `access.secrets.key_lines`
    shredded-keys.json  the list of destroyed keys, which is applied to every restore

Keys are not in blocks. A restore to any time gets the keys of the newest run, except the destroyed ones.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import suppress
from itertools import groupby
from pathlib import Path

from fauna.access.secrets import key_lines, shredded_keys
from fauna.access.secrets.key_lines import DamagedKeys
from fauna.access.secrets.row_keys import FILE, RowKeys
from fauna.access.secrets.shredded_keys import DamagedList, ShreddedKeys
from fauna.backup.blocks import check_size_and_hash, opened
from fauna.backup.errors import BackupError, Damaged
from fauna.backup.manifest import KEYS, Element, Manifest
from fauna.backup.new_files import NewFiles
from fauna.backup.secrets import Key
from fauna.backup.target import reading, store_of
from fauna.stores.location import Location
from fauna.stores.store import Store


def write_keys(keys: RowKeys, files: NewFiles, first: int, last: int) -> Element:
    """Write the keys whose change numbers are from `first` to `last`."""
    with files.writer(KEYS, 0, first, last) as writer:
        for line in key_lines.lines(keys, first - 1, last):
            writer.write(line.encode() + b"\n")
        digest = writer.finish()
    return Element(writer.name, KEYS, 0, first, last, 0, 0, "", "", writer.size, digest, writer.content)


def write_list(keys: RowKeys, database: str, location: Location) -> None:
    """Write the current list of destroyed keys; raise OSError if that fails."""
    as_of_us = time.time_ns() // 1000
    store_of(location).write(shredded_keys.FILE, ShreddedKeys(database, as_of_us, tuple(keys.shredded())).encoded())


# ── restoring ──


def restore_keys(source: Store, manifest: Manifest, key: Key | None, data: Path, given: Path | None) -> ShreddedKeys | None:
    """Put the backup's keys into the data directory `data`, except the destroyed ones.

    Destroyed keys are those in the backup's list and in the file or directory `given`. Return the list that was applied, or
    None if the backup has no keys. Failures raise BackupError.
    """
    elements = list(manifest.elements(KEYS, 0))
    try:
        lists = [shredded_keys.read(given, manifest.database)] if given is not None else []
        if not elements:
            return None
        with reading(shown := source.shown(shredded_keys.FILE)), suppress(FileNotFoundError):
            lists.append(shredded_keys.decoded(source.read(shredded_keys.FILE)[0], manifest.database, shown))
    except DamagedList as problem:
        raise BackupError(str(problem)) from None
    keys = RowKeys(data / FILE)
    try:
        for element in elements:
            for lines in _sections(_lines(source, element, manifest.database, key)):
                key_lines.take_over(keys, lines)
        applied = shredded_keys.merged(lists)
        if applied is not None:
            keys.destroy(applied.keys)
            store_of(data).write(shredded_keys.FILE, applied.encoded())
        keys.sync()
        return applied
    except DamagedKeys as problem:
        raise Damaged(f"'{source}': {problem}") from None
    finally:
        keys.close()


def check_keys(source: Store, element: Element, manifest: Manifest, key: Key | None) -> None:
    """Raise Damaged if a key file differs from what was written."""
    for _ in _lines(source, element, manifest.database, key):
        pass


def _sections(lines: Iterator[bytes]) -> Iterator[Iterator[bytes]]:
    """Split a merged file before each header."""
    headers = 0

    def section(line: bytes) -> int:
        nonlocal headers
        headers += line.startswith(b"{")
        return headers

    return (each for _, each in groupby(lines, section))


def _lines(source: Store, element: Element, database: str, key: Key | None) -> Iterator[bytes]:
    with opened(source, element, database, key) as reader:
        rest = b""
        for content in reader.chunks():
            *lines, rest = (rest + content).split(b"\n")
            yield from lines
        check_size_and_hash(reader, element)
