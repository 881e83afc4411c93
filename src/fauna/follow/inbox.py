"""A follower's inbox, `follower.db`: the identity of its source, and blocks not yet applied on all shards.

    fauna_source(key, value)                       'database' -> the source's database name; 'address' -> its last address;
                                                   'copied' -> whether the initial copy is complete
    fauna_inbox(shard, height, header, payload)    the batch being applied, which is finished first after a crash so that
                                                   all shards are at one moment
    fauna_inbox_parts(shard, height, part, payload)   payloads stored in parts

The presence of this file marks a data directory as a follower's.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

import apsw

from fauna.errors import StartError
from fauna.operating_system import SQLITE_FULL_SYNC
from fauna.shard.data_directory import FOLLOWER_FILE
from fauna.shard.sqlite_files import connect, engine_transaction

if TYPE_CHECKING:
    from fauna.follow.blocks import Block

FILE: Final = FOLLOWER_FILE
_BUSY_TIMEOUT_MS: Final = 10_000
_CREATE: Final = (
    "CREATE TABLE IF NOT EXISTS fauna_source (key TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID",
    "CREATE TABLE IF NOT EXISTS fauna_inbox (shard INTEGER NOT NULL, height INTEGER NOT NULL, header BLOB NOT NULL, "
    "payload BLOB NOT NULL, PRIMARY KEY (shard, height)) STRICT",
    "CREATE TABLE IF NOT EXISTS fauna_inbox_parts (shard INTEGER NOT NULL, height INTEGER NOT NULL, part INTEGER NOT NULL, "
    "payload BLOB NOT NULL, PRIMARY KEY (shard, height, part)) STRICT",
)


def is_follower(directory: Path) -> bool:
    return (directory / FILE).exists()


def followed(directory: Path) -> str:
    """Return the last known address of a follower directory's source."""
    inbox = Inbox(directory)
    try:
        return inbox.get("address")
    finally:
        inbox.close()


class Inbox:
    """The file `follower.db`, for one thread at a time. Writes are durable on return."""

    def __init__(self, directory: Path) -> None:
        self.path = directory / FILE
        try:
            self._connection = connect(self.path)
            self._connection.set_busy_timeout(_BUSY_TIMEOUT_MS)
            self._connection.execute("PRAGMA journal_mode = WAL")
            self._connection.execute("PRAGMA synchronous = FULL")
            self._connection.execute(SQLITE_FULL_SYNC)
            for statement in _CREATE:
                self._connection.execute(statement)
        except apsw.Error as failed:
            raise StartError(
                f"cannot use '{self.path}': {failed}",
                "this file records which server the directory follows: restore it, or run faunadb follow with an empty directory",
            ) from None

    def get(self, key: str) -> str:
        """Return a stored value, or an empty string if there is none."""
        for (value,) in self._connection.execute("SELECT value FROM fauna_source WHERE key = ?", (key,)):
            return str(value)
        return ""

    def set(self, **values: str) -> None:
        with engine_transaction(self._connection):
            for key, value in values.items():
                self._connection.execute("INSERT OR REPLACE INTO fauna_source VALUES (?, ?)", (key, value))

    # -- blocks

    def put(self, blocks: Sequence[Block]) -> None:
        """Store the batch that is about to be applied, replacing the previous one."""
        with engine_transaction(self._connection):
            self._connection.execute("DELETE FROM fauna_inbox")
            self._connection.executemany(
                "INSERT INTO fauna_inbox VALUES (?, ?, ?, ?)", [(b.shard, b.height, b.header, b.payload) for b in blocks]
            )

    def pending(self) -> list[Block]:
        """Return the batch that was stored last."""
        from fauna.follow.blocks import Block

        rows = self._connection.execute("SELECT header, payload FROM fauna_inbox").fetchall()
        return [Block.of(bytes(header), bytes(payload)) for header, payload in rows]  # type: ignore[arg-type]

    def clear(self) -> None:
        """Empty the inbox, once all its blocks have been applied durably."""
        with engine_transaction(self._connection):
            self._connection.execute("DELETE FROM fauna_inbox")
            self._connection.execute("DELETE FROM fauna_inbox_parts")

    def put_part(self, shard: int, height: int, part: int, payload: bytes) -> None:
        self._connection.execute("INSERT OR REPLACE INTO fauna_inbox_parts VALUES (?, ?, ?, ?)", (shard, height, part, payload))

    def parts(self, shard: int, height: int) -> Iterator[bytes]:
        sql = "SELECT payload FROM fauna_inbox_parts WHERE shard = ? AND height = ? ORDER BY part"
        for (payload,) in self._connection.cursor().execute(sql, (shard, height)):
            yield bytes(payload)

    def drop_parts(self, shard: int, height: int) -> None:
        """Delete the parts of the applied blocks up to `height`."""
        self._connection.execute("DELETE FROM fauna_inbox_parts WHERE shard = ? AND height <= ?", (shard, height))

    def close(self) -> None:
        self._connection.close(True)
