"""The commit log: one file for all shards, in which a commit is durable before any shard's file has it.

A commit is one or more frames, and counts only with its last. Numbers are little-endian.

    frame   checksum u32, length u32, commit number u64, shard u16, kind u8, end u8, and `length` bytes
    kind    1: a part of a block's payload.  2: a block: the length of its header as u32, the header and the payload.
            3: a payload of changes that no block has
    end     0: more frames follow.  2 + n: the last frame, written when at most n earlier commits were not durable.  1: the last
            frame, with an unknown n

Each checksum is a CRC-32 of the rest of its frame that continues the previous one, so that the first frame which is torn, lost
or left from an earlier use of the file ends the log. In an encrypted directory the bytes are a nonce and AES-GCM ciphertext.
The log starts again at its beginning once all its commits are durable in the shards' files.

A crash can tear only commits that were not durable. A bad frame is therefore damage if a later one says that it was durable.
"""

from __future__ import annotations

import errno
import os
import struct
from collections.abc import Iterable, Iterator
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple
from zlib import crc32

from fauna.directories import sync_directory
from fauna.directories.displacement import Placed
from fauna.encryption import keyring
from fauna.errors import StartError, error
from fauna.shard.data_directory import COMMIT_LOG

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

PART: Final = 1
BLOCK: Final = 2
UNSEALED: Final = 3
HEADER_LENGTH: Final = struct.Struct("<I")
_CHECKSUM: Final = struct.Struct("<I")
_HEAD: Final = struct.Struct("<IQHBB")
_START_BYTES: Final = _CHECKSUM.size + _HEAD.size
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


class Break(NamedTuple):
    """A frame with a wrong checksum that ends the log, and is neither unused space nor an ordinary torn write.

    frames   those of its commit and of the intact later ones
    durable  the number of the latest commit that is known to have been durable
    """

    offset: int
    frames: list[Frame]
    durable: int

    def __str__(self) -> str:
        count = self.frames[-1].number - self.frames[0].number + 1
        text = f"{COMMIT_LOG} is damaged at byte {self.offset}, and its last {count} commit{'s' * (count > 1)} cannot be read"
        is_certain = self.durable >= self.frames[0].number
        return text if is_certain else f"{text} (or a crash has torn a commit that was never acknowledged)"


class CommitLog:
    """The open log. One thread appends at a time.

    frames   those that it had when it was opened, until it starts again
    number   that of the latest commit, in the log or in a shard's file
    size     the bytes in use
    is_refused  a shard lacks commits that damage has made unreadable, so the file must be kept
    """

    def __init__(self, directory: Path, *, to_read: bool = False) -> None:
        """Open or create the log. With `to_read` it must exist, and another process may be writing it."""
        self._path = directory / COMMIT_LOG
        is_new = not to_read and not self._path.exists()
        self.descriptor = os.open(self._path, os.O_CLOEXEC | (os.O_RDONLY if to_read else os.O_RDWR | os.O_CREAT), 0o600)
        self._placed = Placed(self._path)
        if is_new:
            sync_directory(directory)
        key = keyring.key_of(self._path)
        self._cipher: AESGCM | None = None
        if key is not None:
            from cryptography.hazmat.primitives.ciphers.aead import AESGCM

            self._cipher = AESGCM(key.of_commit_log)
        self._allocated = os.fstat(self.descriptor).st_size
        self.frames: list[Frame] = []
        self.is_refused = False
        self.number = self.size = self._checksum = 0
        self._unfinished: list[Frame] = []  # intact frames behind the last commit
        self._bad = 0, 0  # the offset of the first bad frame, and the checksum before it
        for frame, end, checksum in self._intact(0, 0):
            self._unfinished.append(frame)
            self._bad = frame.offset + frame.length, checksum
            if end:
                self.frames += self._unfinished
                self.number, (self.size, self._checksum), self._unfinished = frame.number, self._bad, []

    def _intact(self, offset: int, checksum: int) -> Iterator[tuple[Frame, int, int]]:
        """Yield the frames from `offset` on that continue this checksum, each with its end byte and its own checksum."""
        while len(head := os.pread(self.descriptor, _START_BYTES, offset)) == _START_BYTES:
            length, number, shard, kind, end = _HEAD.unpack_from(head, _CHECKSUM.size)
            offset += len(head)
            if not kind or offset + length > self._allocated:
                return
            checksum = crc32(self._read(offset, length), crc32(head[_CHECKSUM.size :], checksum))
            if checksum != _CHECKSUM.unpack_from(head)[0]:
                return
            yield Frame(number, shard, kind, offset, length), end, checksum
            offset += length

    @cached_property
    def broken(self) -> Break | None:
        """Return the bad frame if intact ones follow it, or if one other byte would repair it. Call this before any append."""
        offset, previous = self._bad
        start = os.pread(self.descriptor, _START_BYTES, offset)
        if len(start) < _START_BYTES or not any(start):
            return None
        (stored,), head = _CHECKSUM.unpack_from(start), start[_CHECKSUM.size :]
        length, number, shard, kind, _ = _HEAD.unpack(head)
        expected = self._unfinished[0].number if self._unfinished else self.frames[-1].number + 1 if self.frames else number
        at = offset + len(start)
        for size in (length, *(_one_byte_from(length) if number == expected else ())):
            if at + size > self._allocated:
                continue
            data = size.to_bytes(4, "little") + head[4:] + self._read(at, size)
            computed = crc32(data, previous)
            if size != length and computed != stored:
                continue
            later = list(self._intact(at + size, stored)) or list(self._intact(at + size, computed))
            if later and not offset and later[0][0].number - expected not in (0, 1):
                expected = later[0][0].number - 1
            if later and later[0][0].number - expected not in (0, 1):
                return None  # they are from an earlier use of the file
            if later or computed == stored or _is_one_byte(computed ^ stored, len(data)):
                frames = [*self._unfinished, Frame(expected, shard, kind, at, size), *[each[0] for each in later]]
                return Break(offset, frames, max([frame.number - end + 1 for frame, end, _ in later if end > 1], default=0))
        return None

    @property
    def shards(self) -> set[int]:
        """Return the shards of `frames`."""
        return {frame.shard for frame in self.frames}

    def _read(self, offset: int, length: int) -> bytes:
        data = os.pread(self.descriptor, length, offset)
        return data if len(data) in (0, length) else data + self._read(offset + len(data), length - len(data))

    def read(self, frame: Frame) -> bytes:
        from cryptography.exceptions import InvalidTag

        data = self._read(frame.offset, frame.length)
        try:
            return data if self._cipher is None else self._cipher.decrypt(data[:_NONCE_BYTES], data[_NONCE_BYTES:], None)
        except InvalidTag, ValueError:
            raise StartError(f"'{self._path}' is damaged, or has another key", "restore the directory from a backup") from None

    def append(self, frames: Iterable[tuple[int, int, bytes]], unsynced: int) -> bool:
        """Write a commit's frames, each given as shard, kind and bytes, and return whether there were any.

        `unsynced` is at least the number of earlier commits that are not durable. After an error the log is as before."""
        number, offset, checksum, coming = self.number + 1, self.size, self._checksum, iter(frames)
        if (frame := next(coming, None)) is None:
            return False
        waiting = b""
        try:
            while frame is not None:
                (shard, kind, data), frame = frame, next(coming, None)
                if self._cipher is not None:
                    data = (nonce := os.urandom(_NONCE_BYTES)) + self._cipher.encrypt(nonce, data, None)
                head = _HEAD.pack(len(data), number, shard, kind, 0 if frame else unsynced + 2 if unsynced < 254 else 1)
                checksum = crc32(data, crc32(head, checksum))
                waiting += _CHECKSUM.pack(checksum) + head
                if len(waiting) + len(data) > _JOINED_BYTES_MAX:
                    offset, waiting = self._write(data, self._write(waiting, offset)), b""
                else:
                    waiting += data
            offset = self._write(waiting, offset)
        except OSError as failed:
            is_full = failed.errno in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
            raise error("DISK_FULL" if is_full else "ERROR_DURING_COMMIT", f"cannot write the commit log: {failed}") from failed
        self.number, self.size, self._checksum = number, offset, checksum
        return True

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

    def start_again(self, *, keeps_space: bool = True) -> None:
        """Drop all commits, which the shards' files have durably."""
        self.frames, self.size, self._checksum, self.broken = [], 0, 0, None
        if self._allocated > (kept := _KEPT_BYTES if keeps_space else 0):
            os.ftruncate(self.descriptor, kept)
            self._allocated = kept

    @property
    def is_displaced(self) -> bool:
        return self._placed.is_displaced

    def close(self, *, is_needed: bool = True) -> None:
        """Close the log, and remove it unless it `is_needed`."""
        is_ours = not self.is_displaced  # the name may by now be that of another database's log
        os.close(self.descriptor)
        if is_ours and not is_needed:
            self._path.unlink(missing_ok=True)


def split_block(data: bytes) -> tuple[bytes, bytes]:
    """Return the header and the payload in the bytes of a block's frame."""
    end = HEADER_LENGTH.size + HEADER_LENGTH.unpack_from(data)[0]
    return data[HEADER_LENGTH.size : end], data[end:]


def _one_byte_from(length: int) -> list[int]:
    return sorted([length ^ change << shift for shift in (0, 8, 16, 24) for change in range(1, 256)])


def _is_one_byte(difference: int, length: int) -> bool:
    """Return whether one byte, of `length` checked ones or of the checksum, can explain this difference between checksums."""
    if difference.to_bytes(4).count(0) == 3:
        return True
    steps = [crc32(bytes([byte])) ^ crc32(b"\0") for byte in range(256)]
    undone = {step >> 24: (byte, step) for byte, step in enumerate(steps)}
    for _ in range(length):  # run the CRC backward, a byte at a time
        byte, step = undone[difference >> 24]
        difference = (difference ^ step) << 8 | byte
        if difference < 256:
            return True
    return False
