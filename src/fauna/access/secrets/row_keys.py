"""`row-keys.db`: the keys of ENCRYPTED values, each wrapped with a key of its column that the master key gives.

They are in no block and have no history: whoever destroys one makes unreadable whatever was ever encrypted with it, here and in
what is restored from any backup that knows of it (`shredded`).

    keys      number, column, row (a keyed hash of the primary key's values; empty for the key of a column), wrapped, change
    shredded  numbers of destroyed keys, when that was, in microseconds, and the latest change then
    folders   of backups, to which the list of destroyed keys belongs too
    meta      salt of that hash; name of the master key
"""

from __future__ import annotations

import hmac
import os
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from fauna.directories import open_private
from fauna.operating_system import SQLITE_FULL_SYNC, sync_data
from fauna.shard.sqlite_files import connect

FILE: Final = "row-keys.db"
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


@dataclass(frozen=True, slots=True)
class WrappedKey:
    """change: it was written as the so-manieth; what was wrapped anew counts anew."""

    number: bytes
    column: str
    row: bytes
    wrapped: bytes
    change: int = 0


class RowKeys:
    """The open file.  Any thread may call anything.  A key that was added survives the process after `settle`, all that is
    written a power cut after `sync`.

    master  the name of the master key that all of them are wrapped with; "" before the first"""

    def __init__(self, path: Path) -> None:
        if not path.exists():
            open_private(path).close()
        self._lock = threading.Lock()
        self._syncing = threading.Lock()
        self._unsynced = False
        self._adding = False  # keys are in a transaction that is not committed yet
        self._connection = connect(path)
        run = self._run
        run("PRAGMA journal_mode = WAL")
        run("PRAGMA synchronous = NORMAL")
        run(SQLITE_FULL_SYNC)
        run("PRAGMA secure_delete = ON")
        run(f"PRAGMA cache_size = -{_CACHE_KIB}")
        run(f"PRAGMA wal_autocheckpoint = {_LOG_PAGES}")
        run(_TABLES)
        run("INSERT OR IGNORE INTO meta VALUES (?, ?)", (_SALT, os.urandom(32)))
        found = run("SELECT value FROM meta WHERE name = ?", (_MASTER,))
        self.master: str = found[0][0].decode() if found else ""
        self._salt: bytes = run("SELECT value FROM meta WHERE name = ?", (_SALT,))[0][0]
        # Of the latest key, also when that was destroyed: no number is given twice.
        self._change: int = run(_LATEST_CHANGE)[0][0]
        self._log = os.open(f"{path}-wal", os.O_RDWR | os.O_CLOEXEC)

    def _run(self, sql: str, values: Sequence[Any] = ()) -> list[tuple[Any, ...]]:
        return self._connection.execute(sql, values).fetchall()

    @contextmanager
    def _changing(self) -> Iterator[None]:
        """All or nothing of what is done in it."""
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
        """What a row is known by here: its primary key may itself be somebody's name."""
        return hmac.digest(self._salt, place, "sha256")[:16]

    def find(self, number: bytes) -> WrappedKey | None:
        """None: there is none, or it was destroyed."""
        with self._lock:
            found = self._run("SELECT number, of_column, of_row, wrapped, change FROM keys WHERE number = ?", (number,))
        return WrappedKey(*found[0]) if found else None

    def of_row(self, column: str, row: bytes) -> WrappedKey | None:
        """The key that values of a row are encrypted with; row empty: of a column."""
        with self._lock:
            return self._of_row(column, row)

    def _of_row(self, column: str, row: bytes) -> WrappedKey | None:
        found = self._run(
            "SELECT number, of_column, of_row, wrapped, change FROM keys WHERE of_row = ? AND of_column = ? "
            "ORDER BY change DESC LIMIT 1", (row, column),
        )  # fmt: skip
        return WrappedKey(*found[0]) if found else None

    def add(self, key: WrappedKey) -> WrappedKey:
        """Keep a new key; gives the one that counts, which another thread may have added first."""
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
        """The key goes on with its row, which gets another primary key; one that takes its place gets a new one."""
        with self._lock:
            self._begin()
            self._change += 1
            self._run("UPDATE keys SET of_row = ?, change = ? WHERE number = ?", (row, self._change, number))
            self._unsynced = True

    def settle(self) -> None:
        """Have the system know what was added: before a commit does that with rows that were encrypted with it."""
        if self._adding:
            with self._lock:
                self._commit()

    def is_synced(self) -> bool:
        """Whether what was added is on disk."""
        return not self._unsynced and not self._syncing.locked()  # in this order: who is at it takes the note away first

    def sync(self) -> None:
        """Put on disk what was added; OSError.  Before a commit does that."""
        self.settle()
        with self._syncing:  # who finds nothing to do must wait for who is at it
            if self._unsynced:
                self._unsynced = False
                sync_data(self._log)

    # -- the master key

    def begin(self, master: str, handed_over: Mapping[str, bytes] | None = None) -> None:
        """The name of the master key that counts from now on.  handed_over: while keys are wrapped anew, the former and the
        new one, each encrypted with the other: by name, of the one that opens it.  On disk on return."""
        with self._changing():
            self._run("DELETE FROM meta WHERE name LIKE ?", (f"{_HANDED_OVER}%",))
            rows = [(_MASTER, master.encode()), *[(_HANDED_OVER + name, value) for name, value in (handed_over or {}).items()]]
            for row in rows:
                self._run("INSERT OR REPLACE INTO meta VALUES (?, ?)", row)
            self.master = master
        self.sync()

    def handed_over(self, master: str) -> bytes | None:
        """The other master key, encrypted with the one of this name; None: no keys were being wrapped anew."""
        with self._lock:
            found = self._run("SELECT value FROM meta WHERE name = ?", (_HANDED_OVER + master,))
        return found[0][0] if found else None

    def exchange(self, keys: Iterable[WrappedKey]) -> None:
        """The same keys, wrapped anew; one that was destroyed meanwhile stays so."""
        with self._changing():
            for key in keys:
                self._change += 1
                self._run("UPDATE keys SET wrapped = ?, change = ? WHERE number = ?", (key.wrapped, self._change, key.number))

    # -- destroying

    def shred(self, rows: Iterable[bytes], numbers: Iterable[bytes], at_us: int) -> int:
        """Destroy the keys of rows, of all their columns, and those of these numbers.  On disk on return; how many there were."""
        with self._changing():
            found = {number for row in rows for (number,) in self._run("SELECT number FROM keys WHERE of_row = ?", (row,))}
            found |= {number for number in numbers if self._run("SELECT 1 FROM keys WHERE number = ?", (number,))}
            self._destroy([(number, at_us) for number in found])
        self._erase()
        return len(found)

    def destroy(self, numbers: Iterable[tuple[bytes, int]]) -> None:
        """Destroy the keys that a list names, with the time of each; those that are not here are remembered too."""
        with self._changing():
            self._destroy(numbers)
        self._erase()

    def _destroy(self, numbers: Iterable[tuple[bytes, int]]) -> None:
        for number, at_us in numbers:
            self._run("DELETE FROM keys WHERE number = ?", (number,))
            self._run("INSERT OR IGNORE INTO shredded VALUES (?, ?, ?)", (number, at_us, self._change))

    def _erase(self) -> None:
        """Nothing of them is left in the log."""
        with self._lock:
            self._run("PRAGMA wal_checkpoint(TRUNCATE)")

    def shredded_count(self) -> int:
        with self._lock:
            return int(self._run("SELECT count(*) FROM shredded")[0][0])

    def shredded(self) -> list[tuple[bytes, int]]:
        """The numbers of destroyed keys, with the time."""
        with self._lock:
            return self._run("SELECT number, at_us FROM shredded ORDER BY at_us, number")

    def is_shredded(self, number: bytes) -> bool:
        with self._lock:
            return bool(self._run("SELECT 1 FROM shredded WHERE number = ?", (number,)))

    # -- backups

    @property
    def salt(self) -> bytes:
        """Of `hash_of_row`."""
        return self._salt

    @property
    def change(self) -> int:
        """Of the key that was written last."""
        return self._change

    def written(self, after: int, last: int) -> Iterator[WrappedKey]:
        """The keys whose change is after the one and not after the other, in that order."""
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
        """Have the keys of a backup; of one that is there already, what comes later counts.  change: of the latest."""
        with self._changing():
            for name, value in ((_SALT, salt), (_MASTER, master.encode())):
                self._run("INSERT OR REPLACE INTO meta VALUES (?, ?)", (name, value))
            for key in keys:
                row = key.number, key.column, key.row, key.wrapped, key.change
                self._run("INSERT OR REPLACE INTO keys VALUES (?, ?, ?, ?, ?)", row)
            self._change = max(self._change, change)
        self._salt, self.master = salt, master

    def remember_folder(self, path: str) -> None:
        """There is a backup in it."""
        with self._lock:
            self._run("INSERT OR IGNORE INTO folders VALUES (?)", (path,))

    def folders(self) -> list[str]:
        with self._lock:
            return [path for (path,) in self._run("SELECT path FROM folders ORDER BY path")]

    def close(self) -> None:
        """Idempotent."""
        if self._log >= 0:
            self.sync()
            os.close(self._log)
            self._log = -1
            self._connection.close(True)
