"""The files that one run, or one step of upkeep, adds to the backup of a data directory."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, field

from fauna.backup.container import SUFFIX, FileWriter
from fauna.backup.manifest import BLOCKS, FORMAT, FULL, KEYS
from fauna.backup.secrets import Key
from fauna.stores.store import Store


@dataclass(frozen=True, slots=True)
class NewFiles:
    """The writer of files that are named after run `number`. `tag` ends each name; see `target.new_tag`."""

    store: Store
    database: str
    key: Key | None
    number: int
    tag: str
    _names: list[str] = field(default_factory=list)

    def writer(self, kind: str, shard: int, first: int, last: int) -> FileWriter:
        stem = {
            FULL: f"full-{self.number}{self.tag}/shard-{shard}",
            BLOCKS: f"blocks-{self.number}-shard-{shard}{self.tag}",
            KEYS: f"row-keys-{self.number}{self.tag}",
        }[kind]
        header = {
            "format": FORMAT, "database": self.database, "kind": kind, "shard": shard, "first": first, "last": last,
            "number": self.number,
        }  # fmt: skip
        self._names.append(stem + SUFFIX)
        return FileWriter(self.store, stem + SUFFIX, header, self.key)

    def discard(self) -> None:
        """Remove the files if possible. Not allowed once a manifest that lists them may have been written."""
        with contextlib.suppress(OSError):
            self.store.remove(self._names)
