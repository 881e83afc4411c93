"""The index files, which hold an archive's earlier runs so that the manifest stays small enough to be replaced every second.

The manifest names the newest index file, and each of them names the one before, with its SHA-256. A new file takes in the
preceding ones that are no longer than it, so that n runs need about log n files.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from fauna.backup.container import FileReader, FileWriter
from fauna.backup.errors import Damaged
from fauna.backup.secrets import Key
from fauna.backup.target import kind_and_number
from fauna.stores.store import Store

KIND: Final = "runs"
_IN_MANIFEST_MAX: Final = 3


class IndexFile(NamedTuple):
    """An index file and its number of runs."""

    file: str
    sha256: str
    runs: int


def link(files: Sequence[IndexFile]) -> dict[str, Any]:
    """Return the field that names the last of the files."""
    return {"earlier": {"file": files[-1].file, "sha256": files[-1].sha256}} if files else {}


def planned(files: Sequence[IndexFile], unchanged: int, total: int, *, may_grow: bool) -> tuple[list[IndexFile], bool]:
    """Return the files that stay when only the first `unchanged` of `total` runs are as before, and whether one is added."""
    kept = list(files)
    while (indexed := sum(each.runs for each in kept)) > unchanged:
        kept.pop()
    if not may_grow or total - indexed <= _IN_MANIFEST_MAX:
        return kept, False
    while kept and kept[-1].runs <= total - 1 - indexed:
        indexed -= kept.pop().runs
    return kept, True


def write(store: Store, name: str, before: Sequence[IndexFile], runs: list[dict[str, Any]], key: Key | None) -> IndexFile:
    with FileWriter(store, name, {"kind": KIND}, key) as writer:
        writer.write(json.dumps({**link(before), "taken": runs}, separators=(",", ":")).encode())
        return IndexFile(name, writer.finish(), len(runs))


def read(store: Store, found: dict[str, Any], key: Key | None) -> tuple[list[IndexFile], list[dict[str, Any]]]:
    """Return the index files of a manifest's JSON content and all of its runs, both oldest first."""
    files: list[IndexFile] = []
    runs = found["taken"]
    while (earlier := found.get("earlier")) is not None:
        if kind_and_number(earlier["file"]) is None:
            raise ValueError
        with FileReader(store, earlier["file"], key) as reader:
            content = b"".join(reader.chunks())
        if reader.sha256 != earlier["sha256"]:
            raise Damaged(f"'{reader.path}' has been altered since it was written")
        found = json.loads(content)
        files.insert(0, IndexFile(earlier["file"], reader.sha256, len(found["taken"])))
        runs = found["taken"] + runs
    return files, runs
