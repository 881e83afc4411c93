"""The wrapped keys of a cluster's ENCRYPTED columns, in the replica group.  Only query nodes have the master key.

    column_keys  the fields of `WrappedKey`; `wrapped` is NULL once the key is destroyed
    master_key   one row: the name of the master key, and the salt of the row hash

A key is committed on its own connection before any row that needs it is sent, so no failover or backup has a row without its key.
"""

from __future__ import annotations

import hashlib
import os
import threading
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Final

from fauna.access.secrets.row_keys import SALT_BYTES, WrappedKey, row_hash
from fauna.access.secrets.value_ciphers import ID_BYTES
from fauna.catalog.mariadb import SHARED
from fauna.router.metadata.catalog_store import VERSION
from fauna.router.metadata.connection import ControlConnection

_KEYS: Final = f"{SHARED}.column_keys"
_MASTER: Final = f"{SHARED}.master_key"
_TABLES: Final = {
    "column_keys": "(number BINARY(16) PRIMARY KEY, of_column VARBINARY(64) NOT NULL, of_row VARBINARY(16) NOT NULL, "
    "wrapped VARBINARY(128), KEY (of_row, of_column))",
    "master_key": "(id INT PRIMARY KEY, name VARBINARY(64) NOT NULL, salt VARBINARY(64) NOT NULL)",
}
_LIVE: Final = f"SELECT HEX(number), of_column, HEX(of_row), HEX(wrapped) FROM {_KEYS} WHERE wrapped IS NOT NULL"
_PENDING_MAX: Final = 1000


class GroupKeys:
    """The `KeyStore` of a query node.  Its methods block, so on the event loop they raise MustMove.

    `announce` blocks until no query node can run a statement without having seen the stored catalog version.
    """

    def __init__(self, control: ControlConnection, announce: Callable[[], object]) -> None:
        self._ask = control.ask_idempotent
        self._announce = announce
        self._master = ""
        self._salt = b""
        self._settling = threading.Lock()
        self._lock = threading.Lock()  # guards the following fields
        self._pending: dict[bytes, WrappedKey] = {}  # row keys that are not stored yet, by number
        self._pending_of_row: dict[tuple[str, bytes], WrappedKey] = {}

    def create(self) -> None:
        present_names = {name for [name] in self._ask(f"SHOW TABLES IN {SHARED}")}
        for name in [name for name in _TABLES if name not in present_names]:
            self._ask(f"CREATE TABLE IF NOT EXISTS {SHARED}.{name} {_TABLES[name]}")

    # ── the master key ──

    @property
    def master(self) -> str:
        if not self._master:
            for name, salt in self._ask(f"SELECT name, HEX(salt) FROM {_MASTER}"):
                self._salt = _bytes(salt)
                self._master = name or ""
        return self._master

    def begin(self, master: str) -> None:
        self._ask(f"INSERT IGNORE INTO {_MASTER} VALUES (1, {_literal(master.encode())}, {_literal(os.urandom(SALT_BYTES))})")

    # ── keys ──

    def hash_of_row(self, place: bytes) -> bytes:
        return row_hash(self._salt, place)

    def find(self, number: bytes) -> WrappedKey | None:
        return self._pending.get(number) or self._first(f"number = {_literal(number)}")

    def of_row(self, column: str, row: bytes) -> WrappedKey | None:
        condition = f"of_row = {_literal(row)} AND of_column = {_literal(column.encode())}"
        return self._pending_of_row.get((column, row)) or self._first(condition)

    def _first(self, condition: str) -> WrappedKey | None:
        for number, column, row, wrapped in self._ask(f"{_LIVE} AND {condition} LIMIT 1"):
            return WrappedKey(_bytes(number), column or "", _bytes(row), _bytes(wrapped))
        return None

    def add(self, key: WrappedKey) -> WrappedKey:
        """Add a key.  Two nodes may each give a row one, which is harmless: a value names its key, and `shred` finds both."""
        if not key.row:
            return self._add_of_column(key)
        if len(self._pending) >= _PENDING_MAX:
            self.settle()
        with self._lock:
            key = self._pending_of_row.setdefault((key.column, key.row), key)
            self._pending[key.number] = key
        return key

    def _add_of_column(self, key: WrappedKey) -> WrappedKey:
        """Store a column's only key.  Its number follows from the column's name, so the first node's INSERT wins."""
        number = hashlib.sha256(key.column.encode()).digest()[:ID_BYTES]
        self._insert([replace(key, number=number)])
        stored = self.find(number)
        assert stored is not None
        return stored

    def settle(self) -> None:
        """Commit the added keys.  After a failure they stay pending."""
        if not self._pending:
            return
        with self._settling:
            with self._lock:
                keys = list(self._pending.values())
            if keys:
                self._insert(keys)
            with self._lock:
                for key in keys:
                    del self._pending[key.number], self._pending_of_row[key.column, key.row]

    def _insert(self, keys: Sequence[WrappedKey]) -> None:
        rows = [f"({_literals((key.number, key.column.encode(), key.row, key.wrapped))})" for key in keys]
        self._ask(f"INSERT INTO {_KEYS} VALUES {', '.join(rows)} ON DUPLICATE KEY UPDATE number = number")

    def move(self, number: bytes, row: bytes) -> None:
        self.settle()
        self._ask(f"UPDATE {_KEYS} SET of_row = {_literal(row)} WHERE number = {_literal(number)}")

    # ── shredding ──

    def numbers_of(self, rows: Iterable[bytes]) -> set[bytes]:
        self.settle()
        return {_bytes(row[0]) for row in self._ask(f"{_LIVE} AND of_row IN ({_literals(rows)})")}

    def shred(self, numbers: Iterable[bytes], at_us: int) -> int:
        """Destroy keys, and raise the catalog version in the same commit, so that every node empties its key cache."""
        self.settle()
        found = self._ask(f"{_LIVE} AND number IN ({_literals(numbers)})")
        if found:
            self._ask(
                f"UPDATE {_KEYS} k, {VERSION} v SET k.wrapped = NULL, k.of_row = '', v.version = v.version + 1 "
                f"WHERE v.id = 1 AND k.number IN ({_literals([_bytes(row[0]) for row in found])})"
            )
            self._announce()
        return len(found)

    def is_shredded(self, number: bytes) -> bool:
        return bool(self._ask(f"SELECT 1 FROM {_KEYS} WHERE number = {_literal(number)} AND wrapped IS NULL"))


def _bytes(digits: str | None) -> bytes:
    return bytes.fromhex(digits or "")


def _literal(value: bytes) -> str:
    return f"x'{value.hex()}'"


def _literals(values: Iterable[bytes]) -> str:
    return ", ".join(map(_literal, values)) or "NULL"
