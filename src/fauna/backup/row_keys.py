"""The keys of ENCRYPTED values in a backup, wrapped as on the server, and the list of destroyed keys.

    row-keys-N.fbk      the keys written since the previous run; see `access.secrets.key_lines`
    shredded-keys.json  the list of destroyed keys, which is applied to every restore

Keys are not in blocks. A restore to any time gets the keys of the newest run, except the destroyed ones.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from fauna.access.secrets import key_lines, shredded_keys
from fauna.access.secrets.key_lines import DamagedKeys
from fauna.access.secrets.row_keys import FILE, RowKeys
from fauna.access.secrets.shredded_keys import DamagedList, ShreddedKeys
from fauna.backup.blocks import check_size_and_hash, opened
from fauna.backup.container import SUFFIX, FileWriter
from fauna.backup.errors import BackupError, Damaged
from fauna.backup.manifest import KEYS, Element, Manifest
from fauna.backup.secrets import Key

PREFIX: Final = "row-keys-"


def file_name(number: int) -> str:
    """Return the name of the key file of run `number`."""
    return f"{PREFIX}{number}{SUFFIX}"


def write_keys(keys: RowKeys, path: Path, writer: FileWriter, first: int, last: int) -> Element:
    """Write the keys whose change numbers are from `first` to `last`."""
    content = 0
    try:
        for line in key_lines.lines(keys, first - 1, last):
            data = line.encode() + b"\n"
            writer.write(data)
            content += len(data)
        digest = writer.finish()
    except BaseException:
        writer.abandon()
        raise
    return Element(path.name, KEYS, 0, first, last, 0, 0, "", "", writer.size, digest, content)


def write_list(keys: RowKeys, database: str, directory: Path) -> None:
    """Write the current list of destroyed keys."""
    as_of_us = time.time_ns() // 1000
    ShreddedKeys(database, as_of_us, tuple(keys.shredded())).write(directory)


# ── restoring ──


def restore_keys(source: Path, manifest: Manifest, key: Key | None, data: Path, given: Path | None) -> ShreddedKeys | None:
    """Put the backup's keys into the data directory `data`, except the destroyed ones.

    Destroyed keys are those in the backup's list and in the file or directory `given`. Return the list that was applied, or
    None if the backup has no keys. Failures raise BackupError.
    """
    elements = list(manifest.elements(KEYS, 0))
    lists = [_read(given, manifest.database)] if given is not None else []
    if not elements:
        return None
    if (source / shredded_keys.FILE).exists():
        lists.append(_read(source, manifest.database))
    keys = RowKeys(data / FILE)
    try:
        for element in elements:
            key_lines.take_over(keys, _lines(source, element, manifest.database, key))
        applied = shredded_keys.merged(lists)
        if applied is not None:
            keys.destroy(applied.keys)
            applied.write(data)
        keys.sync()
        return applied
    except DamagedKeys as problem:
        raise Damaged(f"'{source}': {problem}") from None
    finally:
        keys.close()


def check_keys(source: Path, element: Element, manifest: Manifest, key: Key | None) -> None:
    """Raise Damaged if a key file differs from what was written."""
    for _ in _lines(source, element, manifest.database, key):
        pass


def _read(path: Path, database: str) -> ShreddedKeys:
    try:
        return shredded_keys.read(path, database)
    except DamagedList as problem:
        raise BackupError(str(problem)) from None


def _lines(source: Path, element: Element, database: str, key: Key | None) -> Iterator[bytes]:
    with opened(source, element, database, key) as reader:
        rest = b""
        for content in reader.chunks():
            *lines, rest = (rest + content).split(b"\n")
            yield from lines
        check_size_and_hash(reader, element)
