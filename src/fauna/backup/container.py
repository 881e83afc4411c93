"""The backup file format: a header, then chunks, each compressed and optionally encrypted.

    8 bytes  "FAUNABK1"
    4 bytes  length of the header, big-endian; the header, JSON
    chunks   1 byte: 1 for the last, else 0;  4 bytes: length, big-endian;  that many bytes

A chunk holds a Zstandard frame with at most `CHUNK_BYTES` of content. Encryption is AES-256-GCM with the file's key. The
12-byte nonce is the chunk's number. The associated data is the SHA-256 of everything before the first chunk, the number (8
bytes) and the last-chunk flag (1 byte). A chunk that is altered, moved, omitted or taken from another file is therefore
detected, and so is truncation.
"""

from __future__ import annotations

import json
import os
import struct
from collections.abc import Iterator
from compression import zstd
from hashlib import sha256
from typing import Any, Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from fauna.backup.errors import Damaged, Missing
from fauna.backup.secrets import SALT_BYTES, Key
from fauna.backup.target import reading
from fauna.chain.unpacking import DecompressionError, unpack_zstd
from fauna.stores.store import Store

MAGIC: Final = b"FAUNABK1"
SUFFIX: Final = ".fbk"
CHUNK_BYTES: Final = 1 << 20
_STORED_MAX: Final = CHUNK_BYTES + (CHUNK_BYTES >> 7) + 1024
_HEADER_MAX: Final = 1 << 16
_OPTIONS: Final[dict[int, int]] = {zstd.CompressionParameter.compression_level: 3, zstd.CompressionParameter.checksum_flag: 1}
_LENGTH: Final = struct.Struct(">I")
_CHUNK: Final = struct.Struct(">BI")
_PLACE: Final = struct.Struct(">QB")


class FileWriter:
    """A writer of one backup file. Leaving its `with` block before `finish` discards the file.

    size, content  the bytes written so far, as stored and before compression
    """

    def __init__(self, store: Store, name: str, header: dict[str, Any], key: Key | None) -> None:
        self.name = name
        self._compressor = zstd.ZstdCompressor(options=_OPTIONS)
        self._cipher: AESGCM | None = None
        if key is not None:
            salt = os.urandom(SALT_BYTES)
            header = header | {"salt": salt.hex()}
            self._cipher = key.cipher(salt)
        encoded = json.dumps(header, sort_keys=True).encode()
        start = MAGIC + _LENGTH.pack(len(encoded)) + encoded
        self._binding = sha256(start).digest()
        self._hash = sha256()
        self._number = 0
        self._waiting = bytearray()
        self.size = self.content = 0
        self._file = store.create(name)
        self._put(start)

    def __enter__(self) -> FileWriter:
        return self

    def __exit__(self, *_: object) -> None:
        self._file.abandon()

    def write(self, data: bytes) -> None:
        self._waiting += data
        self.content += len(data)
        while len(self._waiting) > CHUNK_BYTES:
            self._chunk(bytes(self._waiting[:CHUNK_BYTES]), last=False)
            del self._waiting[:CHUNK_BYTES]

    def finish(self) -> str:
        """Make the file durable, and return its SHA-256."""
        self._chunk(bytes(self._waiting), last=True)
        self._file.finish()
        return self._hash.hexdigest()

    def _chunk(self, content: bytes, *, last: bool) -> None:
        stored = self._compressor.compress(content, zstd.ZstdCompressor.FLUSH_FRAME)
        if self._cipher is not None:
            stored = self._cipher.encrypt(_nonce(self._number), stored, self._binding + _PLACE.pack(self._number, last))
        self._put(_CHUNK.pack(last, len(stored)))
        self._put(stored)
        self._number += 1

    def _put(self, data: bytes) -> None:
        self._file.write(data)
        self._hash.update(data)
        self.size += len(data)


class FileReader:
    """A sequential reader of one backup file. It raises Damaged, with the file's name, if the file is corrupt."""

    def __init__(self, store: Store, name: str, key: Key | None) -> None:
        self.path = path = store.shown(name)
        self._hash = sha256()
        self.size = 0
        with reading(path):
            try:
                self._file = store.open(name)
            except FileNotFoundError:
                raise Missing(f"'{path}' is missing") from None
        try:
            self.header = self._read_header()
            self._cipher: AESGCM | None = None
            if "salt" in self.header:
                if key is None:
                    raise Damaged(f"'{path}' is encrypted, but its backup is not")
                self._cipher = key.cipher(bytes.fromhex(str(self.header["salt"])))
            elif key is not None:
                raise Damaged(f"'{path}' is not encrypted, but its backup is")
        except BaseException:
            self._file.close()
            raise

    def __enter__(self) -> FileReader:
        return self

    def __exit__(self, *_: object) -> None:
        self._file.close()

    @property
    def sha256(self) -> str:
        """Return the SHA-256 of the bytes read so far."""
        return self._hash.hexdigest()

    def chunks(self) -> Iterator[bytes]:
        """Yield the content of each chunk, in order."""
        number, last = 0, 0
        while not last:
            last, length = _CHUNK.unpack(self._take(_CHUNK.size))
            if last > 1 or length > _STORED_MAX:
                raise Damaged(f"'{self.path}' is damaged at byte {self.size - _CHUNK.size}: no chunk begins there")
            stored = self._take(length)
            if self._cipher is not None:
                try:
                    stored = self._cipher.decrypt(_nonce(number), stored, self._binding + _PLACE.pack(number, last))
                except InvalidTag:
                    raise Damaged(f"'{self.path}': chunk {number} has been altered or is in the wrong place") from None
            try:
                yield unpack_zstd(stored, CHUNK_BYTES)
            except DecompressionError as failed:
                raise Damaged(f"'{self.path}': chunk {number} cannot be decompressed: {failed}") from None
            number += 1
        if self._read(1):
            raise Damaged(f"'{self.path}' has extra data after its last chunk, at byte {self.size}")

    def _read_header(self) -> dict[str, Any]:
        magic = self._take(len(MAGIC))
        if magic != MAGIC:
            raise Damaged(f"'{self.path}' is not a backup file: expected the signature {MAGIC!r}, found {magic!r}")
        packed = self._take(_LENGTH.size)
        (length,) = _LENGTH.unpack(packed)
        if length > _HEADER_MAX:
            raise Damaged(f"'{self.path}' is damaged: its header has {length:,} bytes")
        encoded = self._take(length)
        self._binding = sha256(magic + packed + encoded).digest()
        try:
            header = json.loads(encoded)
            if "salt" in header:
                bytes.fromhex(header["salt"])
        except ValueError, TypeError:
            header = None
        if not isinstance(header, dict):
            raise Damaged(f"'{self.path}' is damaged: its header is invalid")
        return header

    def _read(self, length: int) -> bytes:
        with reading(self.path):
            return self._file.read(length)

    def _take(self, length: int) -> bytes:
        data = self._read(length)
        self._hash.update(data)
        self.size += len(data)
        if len(data) < length:
            raise Damaged(f"'{self.path}' is truncated after {self.size:,} bytes")
        return data


def _nonce(number: int) -> bytes:
    return number.to_bytes(12, "big")
