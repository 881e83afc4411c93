"""Encryption and decryption of ENCRYPTED columns, called by SQLite while it writes and reads rows.

master key --HKDF--> column key --AES key wrap--> random key of a row (of the column, if DETERMINISTIC) --> value
"""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna.access.acl import NO_PRIVILEGES, AclSnapshot
from fauna.access.privileges import RequiredPrivilege
from fauna.access.secrets.master_key import MasterKey
from fauna.access.secrets.row_keys import FILE, RowKeys, WrappedKey
from fauna.access.secrets.value_ciphers import (
    CIPHERS,
    DETERMINISTIC,
    ID_BYTES,
    KEY_BYTES,
    RANDOMISED,
    Cipher,
    ColumnCipher,
    InvalidCiphertext,
    number_of_key,
    place,
    unpacked,
)
from fauna.bounded_cache import BoundedCache
from fauna.catalog import inet6
from fauna.catalog.schema import MASK, Catalog
from fauna.encryption import keyring
from fauna.errors import StartError, error
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.access.secrets.key_store import KeyStore

FindMaster = Callable[[], MasterKey | None]
_KNOWN_MAX: Final = 10_000
"""The maximum number of unwrapped keys in the cache."""
_MOVED: Final = b"moved"
_WRAPPED_AT_ONCE: Final = 500
_TIME_BYTES: Final = 7
_RECHECK_S: Final = 1.0


def _new_number() -> bytes:
    """Return a new key number: the time followed by random bytes, so that keys used together are stored together."""

    return (time.time_ns() // 1000).to_bytes(_TIME_BYTES, "big") + os.urandom(ID_BYTES - _TIME_BYTES)


def _as_stored(value: Any, column: str) -> tuple[Any, str]:
    """Return a plaintext in the spelling that ciphertexts hold, and the column's name without `inet6.SECRET_SUFFIX`."""
    name = column.removesuffix(inet6.SECRET_SUFFIX)
    return inet6.as_embedded(value) if name != column and isinstance(value, str) else value, name


def _must_be_no_mask(value: object, name: str) -> None:
    """Refuse the mask as a value: a client without DECRYPT has read the row and is writing back what it was shown."""
    if value == MASK:
        raise error("MASK_GIVEN", name)


def _must_be_named(master: MasterKey, name: str) -> None:
    if master.name != name:
        raise StartError(
            f"the given master key ({master.name}) differs from the one that encrypted columns were written with ({name})",
            "provide the original master key; nothing has been changed",
        )


def row_key_numbers(values: Iterable[Stored]) -> set[bytes]:
    """Return the numbers of the row keys with which stored values are encrypted."""

    return {number_of_key(value) for value in values if isinstance(value, bytes) and value[:1] == bytes([RANDOMISED])}


class ColumnSecrets:
    """The thread-safe encryption state of one instance.

    keys  the key file; None until something is first encrypted, and on a query node
    """

    def __init__(self, directory: Path, find_master: FindMaster, fold_of: Callable[[str], Callable[[str], str]]) -> None:
        """Open the keys; raise StartError if they were written with another master key.

        find_master: loads the master key; fold_of: returns a collation's function that maps equal texts to the same string.
        """
        self._fold_of = fold_of
        self._path = directory / FILE
        self._find_master = find_master
        self._checked_s = time.monotonic()
        self._master = find_master()
        if self._master is not None:
            keyring.register_encrypted_columns(directory)
        self._former: MasterKey | None = None  # set during key rotation
        self._rotating = threading.Lock()
        self._adding = threading.Lock()
        self._lock = threading.Lock()  # guards the following fields
        self._forgotten = 0  # counts invalidations; a result found before one is not cached after it
        self.keys: RowKeys | None = None
        self._shared: KeyStore | None = None
        self._wrapping: dict[tuple[str, str], bytes] = {}  # by master key and column
        self._by_number: BoundedCache[bytes, tuple[Cipher | None]] = BoundedCache(_KNOWN_MAX)  # None: the key was destroyed
        self._by_place: BoundedCache[tuple[Any, ...], Cipher] = BoundedCache(_KNOWN_MAX)
        if self._path.exists():
            self.keys = RowKeys(self._path)
            try:
                self._must_be_the_same(self.keys)
            except BaseException:
                self.close()
                raise

    def _must_be_the_same(self, keys: RowKeys) -> None:
        """Check that the master key matches the stored keys, and resume a rotation that a crash interrupted, towards the
        master key that is given now.
        """
        master = self._master
        if master is None or not keys.master:
            return
        handed_over = keys.handed_over(master.name)
        if handed_over is not None:
            self._rewrap(keys, master, master.taken(handed_over))
        else:
            _must_be_named(master, keys.master)

    def share(self, keys: KeyStore) -> None:
        """Use a cluster's keys instead of the key file; raise StartError if they were written with another master key."""
        if self._master is not None and keys.master:
            _must_be_named(self._master, keys.master)
        self._shared = keys

    @property
    def _store_name(self) -> str:
        return FILE if self._shared is None else "the cluster's key table"

    @property
    def _store(self) -> KeyStore | None:
        return self._shared if self._shared is not None else self.keys

    def must_exist(self, catalog: Catalog) -> None:
        """Raise StartError if the key file is missing.  A new file would have different keys, so equality lookups would fail."""
        if self.keys is None and any(column.is_encrypted for table in catalog.tables() for column in table.columns):
            raise StartError(
                f"'{self._path}' is missing: without it no ENCRYPTED column can be read",
                "put the file back or restore a backup; if it is permanently lost, create an empty file of that "
                "name to read the other columns",
            )

    # -- the master key

    @property
    def master(self) -> MasterKey | None:
        return self._master

    def must_have_master(self) -> MasterKey:
        """Return the master key that wraps the keys; raise error 3185 if it is not available."""
        keys = self._store
        wanted = keys.master if keys is not None else ""
        known, former = self._master, self._former
        for master in (known, former):
            if master is not None and wanted in ("", master.name):
                return master
        if known is None:
            raise error("CANNOT_FIND_MASTER_KEY")
        if former is None and time.monotonic() - self._checked_s > _RECHECK_S:
            self._checked_s = time.monotonic()
            try:
                found = self._find_master()  # the source has rotated its key; the new key may be available here too
            except StartError as problem:
                raise error("UNKNOWN_ERROR", str(problem)) from None
            with self._lock:
                if found is not None and self._master is known and found.name == wanted:
                    self._master = found
                    return found
        raise error("ANOTHER_MASTER_KEY", known.name, wanted)

    def rotate(self, new: MasterKey) -> int:
        """Rewrap all keys with a new master key, online, and return their count.  After a crash the next start resumes."""
        with self._rotating:
            keys, former = self._open_file(), self.must_have_master()
            if new.name == former.name:
                raise error("UNKNOWN_ERROR", f"the master key is already {new.name}: provide a different key to rotate to")
            return self._rewrap(keys, new, former)

    def _rewrap(self, keys: RowKeys, master: MasterKey, former: MasterKey) -> int:
        with self._adding:  # a key added concurrently uses the master key of that moment; the loop below rewraps it if needed
            self._former, self._master = former, master
            keys.begin(master.name, {master.name: former.hand_over(master), former.name: master.hand_over(former)})
        count = done = 0
        while done < keys.change:  # repeat for keys that changed in the meantime
            last = keys.change
            found = (key for key in keys.written(done, last) if self._unwrapped_with(master, key) is None)
            while batch := list(islice(found, _WRAPPED_AT_ONCE)):
                keys.exchange([self._wrapped(key.number, key.column, key.row, self._unwrapped(key)) for key in batch])
                count += len(batch)
            done = last
        keys.begin(master.name)
        self._former = None
        return count

    def _unwrapped_with(self, master: MasterKey, key: WrappedKey) -> bytes | None:
        """Unwrap a key; return None if another master key wrapped it."""
        from cryptography.hazmat.primitives.keywrap import InvalidUnwrap, aes_key_unwrap

        try:
            return aes_key_unwrap(self._wrapping_key(master, key.column), key.wrapped)
        except InvalidUnwrap:
            return None

    # -- keys

    def open(self) -> KeyStore:
        """Return the key store, setting it up for the first encrypted column.  Raise error 3185 without a master key."""
        shared = self._shared
        if shared is None:
            return self._open_file()
        master = self.must_have_master()
        if not shared.master:
            shared.begin(master.name)
            self.must_have_master()  # another node may have been first, with another key
        return shared

    def _open_file(self) -> RowKeys:
        master = self.must_have_master()
        with self._lock:
            if self.keys is None:
                self.keys = RowKeys(self._path)
            if not self.keys.master:
                self.keys.begin(master.name)
            return self.keys

    def _wrapping_key(self, master: MasterKey, column: str) -> bytes:
        key = self._wrapping.get((master.name, column))
        if key is None:
            key = self._wrapping[master.name, column] = master.derived(b"column " + column.encode())
        return key

    def _wrapped(self, number: bytes, column: str, row: bytes, key: bytes) -> WrappedKey:
        from cryptography.hazmat.primitives.keywrap import aes_key_wrap

        return WrappedKey(number, column, row, aes_key_wrap(self._wrapping_key(self.must_have_master(), column), key))

    def _unwrapped(self, key: WrappedKey) -> bytes:
        before = self._former
        for master in (self.must_have_master(), self._former, before):  # a concurrent rotation may change them
            found = self._unwrapped_with(master, key) if master is not None else None
            if found is not None:
                return found
        again = self.keys.find(key.number) if self.keys is not None else None  # only a key file is rotated
        if again is not None and again.wrapped != key.wrapped:
            return self._unwrapped(again)
        raise error("ENCRYPTED_VALUE_DAMAGED", f"the key {key.number.hex()} in {self._store_name}")

    def _cipher(self, kind: int, column: str, row: tuple[Stored, ...]) -> Cipher:
        """Return the cipher for this row, or for the column if `row` is empty."""

        found = self._by_place.get((kind, column, *row))
        if found is not None:
            return found
        forgotten, keys = self._forgotten, self.open()
        marked = keys.hash_of_row(place(column.partition(".")[0], row)) if kind == RANDOMISED else b""
        key = keys.of_row(column, marked)
        if key is None:
            with self._adding:
                key = keys.add(self._wrapped(_new_number(), column, marked, os.urandom(KEY_BYTES[kind])))
        cipher = CIPHERS[kind](key.number, self._unwrapped(key))
        if kind == DETERMINISTIC or self._shared is None:  # another query node may move a row's key
            self._keep(self._by_place, (kind, column, *row), cipher, forgotten)
        return cipher

    def _cipher_of(self, stored: bytes) -> Cipher | None:
        """Return the cipher that decrypts a value, or None if its key was destroyed."""

        number = number_of_key(stored)
        cached = self._by_number.get(number)
        if cached is not None:
            return cached[0]
        self.must_have_master()
        forgotten, keys = self._forgotten, self._store
        key = keys.find(number) if keys is not None else None
        if key is None and not (keys is not None and keys.is_shredded(number)):
            raise error("ENCRYPTED_VALUE_DAMAGED", f"a value whose encryption key {number.hex()} is not in {self._store_name}")
        cipher = CIPHERS[stored[0]](number, self._unwrapped(key)) if key is not None else None
        self._keep(self._by_number, number, (cipher,), forgotten)
        return cipher

    def _keep(self, known: BoundedCache[Any, Any], name: object, entry: object, forgotten: int) -> None:
        with self._lock:
            if forgotten == self._forgotten:
                known.put(name, entry)

    # -- values

    def encrypt(self, value: Any, name: str, column: str, *row: Stored) -> bytes | None:
        """Encrypt a value for the row with this primary key.  name: the column's name in error messages."""

        _must_be_no_mask(value, name)
        value, column = _as_stored(value, column)
        return None if value is None else self._cipher(RANDOMISED, column, row).encrypt(value, place(column, row))

    def encrypt_again(self, before: Any, value: Any, name: str, column: str, *row: Stored) -> bytes | None:
        """Encrypt a value for an existing row with the key of its previous value, so that shredding one key covers the row's
        whole history.
        """

        _must_be_no_mask(value, name)
        value, column = _as_stored(value, column)
        cipher = self._cipher_of(before) if before is not None and value is not None else None
        return self.encrypt(value, name, column, *row) if cipher is None else cipher.encrypt(value, place(column, row))

    def encrypt_moved(self, before: Any, value: Any, name: str, column: str, *row: Stored) -> bytes | None:
        """Encrypt a value for a row whose primary key has changed.

        The change may be rolled back, so the key is filed where no new row with that primary key will pick it up.
        The rows of a table without a primary key share one key; each gets its own when the table gains a primary key."""

        if before is not None and self._cipher_of(before) is not None:
            keys, table = self.open(), column.partition(".")[0]
            if number_of_key(before) in self.keys_of(table, [()], moved=False):
                return self.encrypt(value, name, column, *row)
            keys.move(number_of_key(before), keys.hash_of_row(_MOVED + place(table, row)))
            with self._lock:
                self._by_place.clear()
        return self.encrypt_again(before, value, name, column, *row)

    def encrypt_same(self, value: Any, name: str, column: str) -> bytes | str | None:
        """Encrypt deterministically: equal values give equal ciphertexts.  column: see `Table.secret_name`."""
        _must_be_no_mask(value, name)
        return self._same(value, column)

    def find(self, value: Any, column: str) -> bytes | str | None:
        """Return the ciphertext that a DETERMINISTIC column stores for a value, which may already be that ciphertext."""

        if type(value) is bytes or type(value) is str:
            key = column.partition(" ")[0]
            if self._column_cipher(key).has_made(value, place(key)):
                found: bytes | str = value
                return found
            if type(value) is bytes and key != column:  # bytes that are not valid text equal no text
                return b""
        return self._same(value, column)

    def _same(self, value: Any, column: str) -> bytes | str | None:

        if value is None:
            return None
        value, column = _as_stored(value, column)
        key, _, collation = column.partition(" ")
        cipher, bound = self._column_cipher(key), place(key)
        if collation:
            return cipher.encrypt_text(value, self._fold_of(collation)(value), bound)
        return cipher.encrypt(0.0 if value == 0 and type(value) is float else value, bound)  # -0.0 equals 0.0

    def _column_cipher(self, column: str) -> ColumnCipher:

        cipher = self._cipher(DETERMINISTIC, column, ())
        assert isinstance(cipher, ColumnCipher)
        return cipher

    def refer(self, stored: Any, column: str, other: str) -> bytes | str | None:
        """Convert a ciphertext of `column` to the ciphertext of the same value in the DETERMINISTIC column `other`."""
        return self.find(self.decrypt(stored, column), other)

    def decrypt(self, stored: Any, column: str, *row: Stored) -> Stored:
        """Decrypt a value.  Return NULL if its key was destroyed; raise an error if it was not encrypted for this column and
        row.
        """

        if stored is None:
            return None
        try:
            packed = unpacked(stored)
            cipher = self._cipher_of(packed)
            value = cipher.decrypt(packed, place(column.partition(" ")[0], row)) if cipher is not None else None
            return inet6.text(value) if isinstance(value, str) and column.endswith(inet6.SECRET_SUFFIX) else value
        except InvalidCiphertext, TypeError:
            raise error("ENCRYPTED_VALUE_DAMAGED", f"a value of column {column}") from None

    # -- shredding

    def keys_of(self, table: str, rows: Sequence[tuple[Stored, ...]], *, moved: bool) -> set[bytes]:
        """Return the numbers of the keys that were made for these primary keys, or else of those that were `moved` to them.

        table: the prefix of the columns' secret names."""

        keys = self._store
        if keys is None or not keys.master:
            return set()
        return keys.numbers_of([keys.hash_of_row((_MOVED if moved else b"") + place(table, row)) for row in rows])

    def shred(self, numbers: Iterable[bytes]) -> int:
        """Destroy keys, and return how many of them existed."""
        keys = self._store
        if keys is None or not keys.master:
            return 0
        count = keys.shred(numbers, time.time_ns() // 1000)
        self.forget()
        return count

    def forget(self) -> None:
        """Empty the caches of unwrapped keys, because some may have been destroyed."""
        with self._lock:
            self._forgotten += 1
            self._by_place.clear()
            self._by_number.clear()

    # -- followers

    def follow(self, lines: Iterable[str], shredded: Sequence[tuple[bytes, int]]) -> None:
        """Import the source's keys and destroy those that it has destroyed.  May raise DamagedKeys."""
        from fauna.access.secrets import key_lines

        with self._lock:
            keys = self.keys = self.keys or RowKeys(self._path)
        key_lines.take_over(keys, lines)
        if shredded:
            keys.destroy(shredded)
            self.forget()
        keys.sync()

    # -- the engine

    def register(
        self, connection: apsw.Connection, may_decrypt: Callable[[str, str, str], bool], may_mask: Callable[[], bool],
        acl: Callable[[], AclSnapshot],
    ) -> None:  # fmt: skip
        """Register the SQL functions on a connection.  may_decrypt: tells whether the current user may see a column, given
        its database, table and name.
        """

        def masked(mask: Stored) -> Stored:
            if not may_mask():
                raise error("SPECIFIC_ACCESS_DENIED", "DECRYPT")
            return mask

        def reveal(stored: Any, mask: Stored, database: str, table: str, name: str, column: str, *row: Stored) -> Stored:
            if stored is None:
                return None
            return self.decrypt(stored, column, *row) if may_decrypt(database, table, name) else masked(mask)

        def show(value: Any, is_text: int, database: str, table: str, name: str) -> Stored:
            return value if value is None or may_decrypt(database, table, name) else masked(MASK if is_text else None)

        def no_mask(value: Stored, database: str, table: str, name: str) -> Stored:
            if value is None and not may_decrypt(database, table, name):
                raise error("NULL_MASK_GIVEN", name)
            return value

        def grant(value: Stored, authority: str, database: str, table: str, name: str) -> Stored:
            if not may_decrypt(database, table, name):
                granted_privileges = acl().definer_privileges(authority) if "@" in authority else NO_PRIVILEGES
                if granted_privileges is not None and granted_privileges.lacks(
                    RequiredPrivilege("DECRYPT", database, table, (name,))
                ):
                    raise error("SPECIFIC_ACCESS_DENIED", "DECRYPT")
            return value

        functions: tuple[tuple[str, Callable[..., Any], bool], ...] = (
            ("encrypt_", self.encrypt, False), ("encrypt_again_", self.encrypt_again, False),
            ("encrypt_moved_", self.encrypt_moved, False),
            ("encrypt_same_", self.encrypt_same, True), ("find_", self.find, True),
            ("refer_", self.refer, True), ("no_mask_", no_mask, False),
            ("decrypt_", self.decrypt, False), ("reveal_", reveal, False),
            ("shown_", show, False), ("granted_", grant, False), ("may_decrypt_", may_decrypt, False),
        )  # fmt: skip
        for name, function, fixed in functions:
            connection.create_scalar_function(name, function, -1, deterministic=fixed)
        if self._master is not None:
            connection.set_commit_hook(self._settle)

    def _settle(self) -> bool:
        """Commit new keys just before a commit is written."""
        if self.keys is not None:
            self.keys.settle()
        return False

    def settle_shared(self) -> None:
        """Commit new keys to a cluster's key store, before rows encrypted with them are sent.  This blocks."""
        if self._shared is not None:
            self._shared.settle()

    def is_synced(self) -> bool:
        """Return whether all keys are on disk."""
        return self.keys is None or self.keys.is_synced()

    def sync(self) -> None:
        """Sync new keys to disk before data encrypted with them is acknowledged.  May raise OSError."""
        if self.keys is not None:
            self.keys.sync()

    def close(self) -> None:
        """Close the key file.  Repeated calls are harmless."""
        keyring.unregister_encrypted_columns(self._path.parent)
        if self.keys is not None:
            self.keys.close()
