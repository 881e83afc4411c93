"""The commit log: one file for all shards, in which a commit is durable before any shard's file has it.

A commit is one or more frames, and counts only with its last. Numbers are little-endian.

    frame   checksum u32, length u32, commit number u64, shard u16, kind u8, is_last u8, and `length` bytes
    kind    1: a part of a block's payload.  2: a block: the length of its header as u32, the header and the payload.
            3: a payload of changes that no block has

Each checksum is a CRC-32 of the rest of its frame that continues the previous one, so that the first frame which is torn, lost
or left from an earlier use of the file ends the log. In an encrypted directory the bytes are a nonce and AES-GCM ciphertext.
The log starts again at its beginning once all its commits are durable in the shards' files.
"""

from __future__ import annotations

import errno
import os
import struct
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final, NamedTuple
from zlib import crc32

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from fauna.directories import sync_directory
from fauna.encryption import keyring
from fauna.errors import StartError, error
from fauna.shard.data_directory import COMMIT_LOG

PART: Final = 1
BLOCK: Final = 2
UNSEALED: Final = 3
HEADER_LENGTH: Final = struct.Struct("<I")
_CHECKSUM: Final = struct.Struct("<I")
_HEAD: Final = struct.Struct("<IQHB?")
_NONCE_BYTES: Final = 12
_GROWTH_BYTES: Final = (1 << 16, 1 << 20)  # the file grows ahead in zeros, because syncing a new length takes longer
_KEPT_BYTES: Final = 64 << 20
_JOINED_BYTES_MAX: Final = 1 << 20


class Frame(NamedTuple):
    """A frame of a complete commit, whose bytes are at `offset`."""

    number: int
    shard: int
    kind: int
    offset: int
    length: int


class CommitLog:
    """The open log. One thread appends at a time.

    frames   those that it had when it was opened, until it starts again
    number   that of the latest commit, in the log or in a shard's file
    size     the bytes in use
    """

    def __init__(self, directory: Path, *, to_read: bool = False) -> None:
        """Open or create the log. With `to_read` it must exist, and another process may be writing it."""
        self._path = directory / COMMIT_LOG
        is_new = not to_read and not self._path.exists()
        self.descriptor = os.open(self._path, os.O_CLOEXEC | (os.O_RDONLY if to_read else os.O_RDWR | os.O_CREAT), 0o600)
        if is_new:
            sync_directory(directory)
        key = keyring.key_of(self._path)
        self._cipher = AESGCM(key.of_commit_log) if key is not None else None
        self._allocated = os.fstat(self.descriptor).st_size
        self.frames: list[Frame] = []
        self.number = self.size = self._checksum = 0
        self._scan()

    def _scan(self) -> None:
        offset, checksum, frames = 0, 0, list[Frame]()
        while len(head := os.pread(self.descriptor, _CHECKSUM.size + _HEAD.size, offset)) == _CHECKSUM.size + _HEAD.size:
            length, number, shard, kind, is_last = _HEAD.unpack_from(head, _CHECKSUM.size)
            offset += len(head)
            if not kind or offset + length > self._allocated:
                return
            checksum = crc32(self._read(offset, length), crc32(head[_CHECKSUM.size :], checksum))
            if checksum != _CHECKSUM.unpack_from(head)[0]:
                return
            frames.append(Frame(number, shard, kind, offset, length))
            offset += length
            if is_last:
                self.frames += frames
                self.number, self.size, self._checksum, frames = number, offset, checksum, []

    def _read(self, offset: int, length: int) -> bytes:
        data = os.pread(self.descriptor, length, offset)
        return data if len(data) in (0, length) else data + self._read(offset + len(data), length - len(data))

    def read(self, frame: Frame) -> bytes:
        data = self._read(frame.offset, frame.length)
        try:
            return data if self._cipher is None else self._cipher.decrypt(data[:_NONCE_BYTES], data[_NONCE_BYTES:], None)
        except InvalidTag, ValueError:
            raise StartError(f"'{self._path}' is damaged, or has another key", "restore the directory from a backup") from None

    def append(self, frames: Iterable[tuple[int, int, bytes]]) -> None:
        """Write a commit's frames, each given as shard, kind and bytes. After error 1021 or 1180 the log is as before."""
        number, offset, checksum = self.number + 1, self.size, self._checksum
        pieces: list[bytes] = []
        waiting = 0
        try:
            for (shard, kind, data), is_last in _with_last(frames):
                if self._cipher is not None:
                    data = (nonce := os.urandom(_NONCE_BYTES)) + self._cipher.encrypt(nonce, data, None)
                head = _HEAD.pack(len(data), number, shard, kind, is_last)
                checksum = crc32(data, crc32(head, checksum))
                pieces += (_CHECKSUM.pack(checksum), head, data)
                waiting += len(data)
                if waiting > _JOINED_BYTES_MAX:
                    for piece in pieces:
                        offset = self._write(piece, offset)
                    pieces, waiting = [], 0
            offset = self._write(b"".join(pieces), offset)
        except OSError as failed:
            is_full = failed.errno in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
            raise error("DISK_FULL" if is_full else "ERROR_DURING_COMMIT", f"cannot write the commit log: {failed}") from failed
        self.number, self.size, self._checksum = number, offset, checksum

    def _write(self, data: bytes, offset: int) -> int:
        end = offset + len(data)
        if end > self._allocated:
            least, most = _GROWTH_BYTES
            zeros = bytes(min(max(self._allocated, least), most) if len(data) < least else 0)
            self._allocated = end + os.pwrite(self.descriptor, zeros, end)
        written = os.pwrite(self.descriptor, data, offset)
        while written < len(data):
            written += os.pwrite(self.descriptor, memoryview(data)[written:], offset + written)
        return end

    def start_again(self) -> None:
        """Drop all commits, which the shards' files have durably."""
        self.frames, self.size, self._checksum = [], 0, 0
        if self._allocated > _KEPT_BYTES:
            os.ftruncate(self.descriptor, _KEPT_BYTES)
            self._allocated = _KEPT_BYTES

    def close(self, *, is_needed: bool = True) -> None:
        """Close the log, and remove it unless it `is_needed`."""
        os.close(self.descriptor)
        if not is_needed:
            self._path.unlink(missing_ok=True)


def split_block(data: bytes) -> tuple[bytes, bytes]:
    """Return the header and the payload in the bytes of a block's frame."""
    end = HEADER_LENGTH.size + HEADER_LENGTH.unpack_from(data)[0]
    return data[HEADER_LENGTH.size : end], data[end:]


def _with_last[Item](items: Iterable[Item]) -> Iterator[tuple[Item, bool]]:
    waiting: list[Item] = []
    for item in items:
        if waiting:
            yield waiting.pop(), False
        waiting.append(item)
    yield waiting.pop(), True
