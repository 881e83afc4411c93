"""The key file `row-keys.db`: the keys of ENCRYPTED values, each wrapped with a column key derived from the master key.

Keys are in no block and have no history.  Destroying one makes everything ever encrypted with it unreadable, here and after
restoring any backup that knows of the destruction (`shredded`).

    keys      number, column, row (a keyed hash of the primary key's values; empty for a column's key), wrapped, change
    shredded  the number of each destroyed key, the time in microseconds, and the latest change at that time
    folders   backup directories, which also receive the list of destroyed keys
    meta      the salt of the row hash, and the name of the master key
"""

from __future__ import annotations

import os
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from fauna.directories import open_private
from fauna.nodes import immutable
from fauna.operating_system import SQLITE_FULL_SYNC, sync_data
from fauna.shard.sqlite_files import connect

FILE: Final = "row-keys.db"
SALT_BYTES: Final = 32
_TABLES: Final = """
CREATE TABLE IF NOT EXISTS keys (
    number BLOB PRIMARY KEY, of_column TEXT NOT NULL, of_row BLOB NOT NULL, wrapped BLOB NOT NULL, change INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS keys_of_row ON keys(of_row, of_column);
CREATE INDEX IF NOT EXISTS keys_by_change ON keys(change);
CREATE TABLE IF NOT EXISTS shredded (
    number BLOB PRIMARY KEY, at_us INTEGER NOT NULL, change INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS folders (path TEXT PRIMARY KEY) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS meta (name TEXT PRIMARY KEY, value BLOB NOT NULL) STRICT, WITHOUT ROWID;
"""
_LATEST_CHANGE: Final = "SELECT coalesce(max(change), 0) FROM (SELECT change FROM keys UNION ALL SELECT change FROM shredded)"
_ROWS_AT_ONCE: Final = 1000
_LOG_PAGES: Final = 8000
_CACHE_KIB: Final = 16_384
_SALT: Final = "salt"
_MASTER: Final = "master key"
_HANDED_OVER: Final = "handed over to "


@immutable
class WrappedKey:
    """A wrapped key.  change: the sequence number of its last write; rewrapping assigns a new one."""

    number: bytes
    column: str
    row: bytes
    wrapped: bytes
    change: int = 0


def row_hash(salt: bytes, place: bytes) -> bytes:
    import hmac

    return hmac.digest(salt, place, "sha256")[:16]


class RowKeys:
    """The open key file; thread-safe.  An added key survives a process crash after `settle`, and a power failure after
    `sync`.

    master  the name of the master key that wraps all keys; "" before the first
    """

    def __init__(self, path: Path) -> None:
        if not path.exists():
            open_private(path).close()
        self._lock = threading.Lock()
        self._syncing = threading.Lock()
        self._unsynced = False
        self._adding = False  # added keys are in an uncommitted transaction
        self._connection = connect(path)
        run = self._run
        run("PRAGMA journal_mode = WAL")
        run("PRAGMA synchronous = NORMAL")
        run(SQLITE_FULL_SYNC)
        run("PRAGMA secure_delete = ON")
        run(f"PRAGMA cache_size = -{_CACHE_KIB}")
        run(f"PRAGMA wal_autocheckpoint = {_LOG_PAGES}")
        run(_TABLES)
        run("INSERT OR IGNORE INTO meta VALUES (?, ?)", (_SALT, os.urandom(SALT_BYTES)))
        found = run("SELECT value FROM meta WHERE name = ?", (_MASTER,))
        self.master: str = found[0][0].decode() if found else ""
        self._salt: bytes = run("SELECT value FROM meta WHERE name = ?", (_SALT,))[0][0]
        # The latest change number, including those of destroyed keys, so that no number is reused.
        self._change: int = run(_LATEST_CHANGE)[0][0]
        self._log = os.open(f"{path}-wal", os.O_RDWR | os.O_CLOEXEC)

    def _run(self, sql: str, values: Sequence[Any] = ()) -> list[tuple[Any, ...]]:
        return self._connection.execute(sql, values).fetchall()

    @contextmanager
    def _changing(self) -> Iterator[None]:
        """Run the block as one atomic transaction."""
        with self._lock:
            self._commit()
            with self._connection:
                yield
            self._unsynced = True

    def _begin(self) -> None:
        if not self._adding:
            self._run("BEGIN")
            self._adding = True

    def _commit(self) -> None:
        if self._adding:
            self._adding = False
            self._run("COMMIT")

    # -- keys

    def hash_of_row(self, place: bytes) -> bytes:
        """Return the hash that identifies a row here, because its primary key may itself be personal data."""
        return row_hash(self._salt, place)

    def find(self, number: bytes) -> WrappedKey | None:
        """Return the key with this number, or None if it does not exist or was destroyed."""
        with self._lock:
            found = self._run("SELECT number, of_column, of_row, wrapped, change FROM keys WHERE number = ?", (number,))
        return WrappedKey(*found[0]) if found else None

    def of_row(self, column: str, row: bytes) -> WrappedKey | None:
        """Return the key of a row's values, or of the column if `row` is empty."""
        with self._lock:
            return self._of_row(column, row)

    def _of_row(self, column: str, row: bytes) -> WrappedKey | None:
        found = self._run(
            "SELECT number, of_column, of_row, wrapped, change FROM keys WHERE of_row = ? AND of_column = ? "
            "ORDER BY change DESC LIMIT 1", (row, column),
        )  # fmt: skip
        return WrappedKey(*found[0]) if found else None

    def add(self, key: WrappedKey) -> WrappedKey:
        """Store a new key and return the effective one, which another thread may have added first."""
        with self._lock:
            known = self._of_row(key.column, key.row)
            if known is not None:
                return known
            self._begin()
            self._change += 1
            self._run("INSERT INTO keys VALUES (?, ?, ?, ?, ?)", (key.number, key.column, key.row, key.wrapped, self._change))
            self._unsynced = True
            return key

    def move(self, number: bytes, row: bytes) -> None:
        """Reassign a key to its row's new primary key.  A new row with the old primary key gets a new key."""
        with self._lock:
            self._begin()
            self._change += 1
            self._run("UPDATE keys SET of_row = ?, change = ? WHERE number = ?", (row, self._change, number))
            self._unsynced = True

    def settle(self) -> None:
        """Hand added keys to the operating system, before a commit does so with rows encrypted with them."""
        if self._adding:
            with self._lock:
                self._commit()

    def is_synced(self) -> bool:
        """Return whether all added keys are on disk."""
        return not self._unsynced and not self._syncing.locked()  # in this order: `sync` clears the flag before it finishes

    def sync(self) -> None:
        """Sync added keys to disk, before a commit syncs its rows.  May raise OSError."""
        self.settle()
        with self._syncing:  # a caller with nothing to do must still wait for a running sync
            if self._unsynced:
                self._unsynced = False
                sync_data(self._log)

    # -- the master key

    def begin(self, master: str, handed_over: Mapping[str, bytes] | None = None) -> None:
        """Durably record the name of the current master key.  handed_over: during rotation, the old and the new master key,
        each encrypted with the other and stored under the name of the key that decrypts it.
        """
        with self._changing():
            self._run("DELETE FROM meta WHERE name LIKE ?", (f"{_HANDED_OVER}%",))
            rows = [(_MASTER, master.encode()), *[(_HANDED_OVER + name, value) for name, value in (handed_over or {}).items()]]
            for row in rows:
                self._run("INSERT OR REPLACE INTO meta VALUES (?, ?)", row)
            self.master = master
        self.sync()

    def handed_over(self, master: str) -> bytes | None:
        """Return the other master key, encrypted with the named one, or None if no rotation was in progress."""
        with self._lock:
            found = self._run("SELECT value FROM meta WHERE name = ?", (_HANDED_OVER + master,))
        return found[0][0] if found else None

    def exchange(self, keys: Iterable[WrappedKey]) -> None:
        """Store rewrapped keys; a key destroyed in the meantime stays destroyed."""
        with self._changing():
            for key in keys:
                self._change += 1
                self._run("UPDATE keys SET wrapped = ?, change = ? WHERE number = ?", (key.wrapped, self._change, key.number))

    # -- shredding

    def numbers_of(self, rows: Iterable[bytes]) -> set[bytes]:
        """Return the numbers of the keys of all columns of `rows`."""
        with self._lock:
            return {number for row in rows for (number,) in self._run("SELECT number FROM keys WHERE of_row = ?", (row,))}

    def shred(self, numbers: Iterable[bytes], at_us: int) -> int:
        """Durably destroy the keys with these numbers.  Return how many existed."""
        with self._changing():
            found = {number for number in numbers if self._run("SELECT 1 FROM keys WHERE number = ?", (number,))}
            self._destroy([(number, at_us) for number in found])
        self._erase()
        return len(found)

    def destroy(self, numbers: Iterable[tuple[bytes, int]]) -> None:
        """Destroy the listed keys, each with its time; keys that are not present are recorded as destroyed too."""
        with self._changing():
            self._destroy(numbers)
        self._erase()

    def _destroy(self, numbers: Iterable[tuple[bytes, int]]) -> None:
        for number, at_us in numbers:
            self._run("DELETE FROM keys WHERE number = ?", (number,))
            self._run("INSERT OR IGNORE INTO shredded VALUES (?, ?, ?)", (number, at_us, self._change))

    def _erase(self) -> None:
        """Truncate the WAL so that no destroyed key remains in it."""
        with self._lock:
            self._commit()  # another thread may have added keys meanwhile
            self._run("PRAGMA wal_checkpoint(TRUNCATE)")

    def shredded_count(self) -> int:
        with self._lock:
            return int(self._run("SELECT count(*) FROM shredded")[0][0])

    def shredded(self) -> list[tuple[bytes, int]]:
        """Return the numbers of the destroyed keys, each with its time."""
        with self._lock:
            return self._run("SELECT number, at_us FROM shredded ORDER BY at_us, number")

    def is_shredded(self, number: bytes) -> bool:
        with self._lock:
            return bool(self._run("SELECT 1 FROM shredded WHERE number = ?", (number,)))

    # -- backups

    @property
    def salt(self) -> bytes:
        """The salt of `hash_of_row`."""
        return self._salt

    @property
    def change(self) -> int:
        """The change number of the most recently written key."""
        return self._change

    def written(self, after: int, last: int) -> Iterator[WrappedKey]:
        """Yield the keys with `after` < change <= `last`, in order of change."""
        while after < last:
            with self._lock:
                found = self._run(
                    "SELECT number, of_column, of_row, wrapped, change FROM keys WHERE change > ? AND change <= ? "
                    "ORDER BY change LIMIT ?", (after, last, _ROWS_AT_ONCE),
                )  # fmt: skip
            if not found:
                return
            yield from [WrappedKey(*row) for row in found]
            after = found[-1][-1]

    def take_over(self, keys: Iterable[WrappedKey], salt: bytes, master: str, change: int) -> None:
        """Import the keys of a backup; the later version of a key wins.  change: the latest change number."""
        with self._changing():
            for name, value in ((_SALT, salt), (_MASTER, master.encode())):
                self._run("INSERT OR REPLACE INTO meta VALUES (?, ?)", (name, value))
            for key in keys:
                row = key.number, key.column, key.row, key.wrapped, key.change
                self._run("INSERT OR REPLACE INTO keys VALUES (?, ?, ?, ?, ?)", row)
            self._change = max(self._change, change)
        self._salt, self.master = salt, master

    def remember_folder(self, path: str) -> None:
        """Record a directory that contains a backup."""
        with self._lock:
            self._run("INSERT OR IGNORE INTO folders VALUES (?)", (path,))

    def folders(self) -> list[str]:
        with self._lock:
            return [path for (path,) in self._run("SELECT path FROM folders ORDER BY path")]

    def close(self) -> None:
        """Sync and close the file.  Repeated calls are harmless."""
        if self._log >= 0:
            self.sync()
            os.close(self._log)
            self._log = -1
            self._connection.close(True)
