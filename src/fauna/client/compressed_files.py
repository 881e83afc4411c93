"""Transparent decompression of gzip, bzip2, xz, zstd and single-file zip archives, detected by their first bytes."""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import zipfile
import zlib
from collections.abc import Callable, Iterator
from compression import zstd
from contextlib import contextmanager
from typing import IO, Any, BinaryIO, Final, cast

from fauna.link.exceptions import InterfaceError

HEAD_BYTES: Final = 1 << 16
LAYERS_MAX: Final = 3  # nested compression; a file that contains itself would never end
_SUFFIXES: Final = (".gz", ".bz2", ".xz", ".zst", ".zip")
_ZIP: Final = b"PK\x03\x04"
_DAMAGED: Final = (OSError, EOFError, lzma.LZMAError, zlib.error, zstd.ZstdError, zipfile.BadZipFile, NotImplementedError)


class _StreamsFile(io.RawIOBase):
    """A reader of concatenated streams. Python's own readers take a damaged later stream for the end of the file."""

    def __init__(
        self, file: IO[bytes], decompressor: Callable[[], bz2.BZ2Decompressor | lzma.LZMADecompressor | zstd.ZstdDecompressor]
    ) -> None:
        self._file = file
        self._decompressor = decompressor
        self._stream = decompressor()

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        data = b""
        while not data:
            packed = b""
            if self._stream.eof:
                packed = self._stream.unused_data
                while not (packed := packed.lstrip(b"\0")):  # padding
                    if not (packed := self._file.read(HEAD_BYTES)):
                        return 0
                self._stream = self._decompressor()
            elif self._stream.needs_input and not (packed := self._file.read(HEAD_BYTES)):
                raise EOFError("the compressed data is truncated")
            data = self._stream.decompress(packed, len(buffer))
        buffer[: len(data)] = data
        return len(data)


class _UnownedReader(io.RawIOBase):
    """A reader that returns data from `file` as soon as any is available, and does not close it."""

    def __init__(self, file: Any) -> None:
        self._file = file
        self._read_into = getattr(file, "readinto1", file.readinto)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int | None:
        return cast("int | None", self._read_into(buffer))

    def seekable(self) -> bool:
        return bool(self._file.seekable())

    def seek(self, offset: int, whence: int = 0) -> int:
        return int(self._file.seek(offset, whence))

    def tell(self) -> int:
        return int(self._file.tell())


def _zip_member(file: IO[bytes]) -> IO[bytes]:
    try:
        return _only_member(file)
    except ValueError, OSError:
        raise zipfile.BadZipFile("a name or offset in the zip archive is damaged") from None


def _only_member(file: IO[bytes]) -> IO[bytes]:
    if not file.seekable():
        raise InterfaceError(0, "a zip archive cannot be read from a pipe; unpack it first")
    archive = zipfile.ZipFile(file)
    names = [each.filename for each in archive.infolist() if not each.is_dir() and not each.filename.startswith("__MACOSX/")]
    if "[Content_Types].xml" in names or "mimetype" in names:
        raise InterfaceError(0, "the file is a spreadsheet or another office document; save its table as CSV")
    if len(names) != 1:
        raise InterfaceError(
            0, f"the zip archive holds {len(names)} files ({', '.join(names[:3])} …); unpack it and choose one file"
        )
    try:
        return archive.open(names[0])
    except RuntimeError:
        raise InterfaceError(0, "the zip archive is password-protected; unpack it first") from None


_FORMS: Final[dict[bytes, Callable[[IO[bytes]], Any]]] = {
    b"\x1f\x8b": lambda file: gzip.open(file, "rb"),
    **{b"BZh%d" % level: lambda file: _StreamsFile(file, bz2.BZ2Decompressor) for level in range(1, 10)},
    b"\xfd7zXZ\0": lambda file: _StreamsFile(file, lzma.LZMADecompressor),
    b"\x28\xb5\x2f\xfd": lambda file: _StreamsFile(file, zstd.ZstdDecompressor),
    b"\x50\x2a\x4d\x18": lambda file: _StreamsFile(file, zstd.ZstdDecompressor),  # a skippable frame, with which pzstd begins
    _ZIP: _zip_member,
}  # fmt: skip


def unpacked(file: BinaryIO, name: str) -> io.BufferedReader:
    """Return a reader of `file`, decompressed if necessary, with `HEAD_BYTES` available to peek. The caller still closes
    `file`.

    Read it inside `reading(name)`, which turns decompression errors into InterfaceError.
    """
    content = _buffered(file)
    if name.lower().endswith(_SUFFIXES) and not content.peek(1):
        raise InterfaceError(0, f"{name}: cannot decompress the file: it is empty")
    for _ in range(LAYERS_MAX + 1):
        head = content.peek(HEAD_BYTES)
        form = next((form for mark, form in _FORMS.items() if head.startswith(mark)), None)
        if form is None:
            return content
        try:
            content = _buffered(form(content))
        except InterfaceError as problem:
            raise InterfaceError(0, f"{name}: {problem.message}") from None
    raise InterfaceError(0, f"{name}: the file has more than {LAYERS_MAX} layers of compression")


def _buffered(file: Any) -> io.BufferedReader:
    return io.BufferedReader(_UnownedReader(file), HEAD_BYTES)


@contextmanager
def reading(name: str) -> Iterator[None]:
    """Raise InterfaceError for a compressed file that is damaged or truncated."""
    try:
        yield
    except _DAMAGED as problem:
        if isinstance(problem, OSError) and problem.errno is not None:
            raise  # an I/O error, not damaged content
        raise InterfaceError(0, f"{name}: cannot decompress the file: {problem}") from None
