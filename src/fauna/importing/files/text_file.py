"""Reading of a text file in any character set."""

from __future__ import annotations

import codecs
import io
import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from typing import Final

from fauna.client.compressed_files import reading, unpacked
from fauna.client.sql_lines import WIDE_MARKS, decoding_problem
from fauna.importing.files.encodings import SAMPLE_BYTES, readings
from fauna.link.exceptions import InterfaceError

PIECE_CHARS: Final = 1 << 17
_MARKS: Final = ((codecs.BOM_UTF8, "utf-8-sig"), *WIDE_MARKS)
_NO_TEXT: Final = {
    rb"SQLite format 3\0": "an SQLite database",
    rb"%PDF": "a PDF document; copy its table into a spreadsheet first",
    rb"\xd0\xcf\x11\xe0": "a spreadsheet in an old Office format; save it as CSV",
    rb"PAR1[\0-\x1f]": "a compressed Parquet file; unpack it first",
    rb"(?s).{257}ustar(?:  )?\0": "a tar archive; unpack it first",
}
_LINE_BYTES_MAX: Final = 1 << 14
_SHOWN_CHARS: Final = 40


@dataclass(frozen=True, slots=True)
class TextFile:
    """A text file that can be read repeatedly.  `name` is for messages, and `encoding` is the name of a Python codec."""

    path: Path
    name: str
    encoding: str

    def lines(self) -> Iterator[str]:
        return chain.from_iterable(io.StringIO(piece, newline="") for piece in self.pieces())

    def pieces(self) -> Iterator[str]:
        """Yield runs of whole lines, with their terminators: LF, CRLF or CR."""
        with _content(self.path, self.name) as content:
            text, count = io.TextIOWrapper(content, encoding=self.encoding, newline=""), 0
            try:
                while piece := text.read(PIECE_CHARS) + text.readline():
                    if not self.encoding.startswith("utf-8"):
                        piece.encode()  # fails on a lone surrogate, which UTF-7 and escape codecs let through
                    yield piece if count else piece.removeprefix("\ufeff")  # most codecs keep a byte order mark
                    count += piece.count("\n") or 1
            except UnicodeError as problem:
                line = self.encoding.startswith("utf-8") and _sample_of(self.path, self.name)[0]
                place = f", line {line}" if line else f", after line {count}" if count else ""
                raise InterfaceError(
                    0, f"{self.name}{place}: the text is not {self.encoding}: {decoding_problem(problem)}; "
                    "correct the file, or specify its encoding with --encoding NAME",
                ) from None  # fmt: skip


@contextmanager
def _content(path: Path, name: str) -> Iterator[io.BufferedReader]:
    with path.open("rb") as file, reading(name):
        yield unpacked(file, name)


def text_file(path: Path, name: str, encoding: str | None = None) -> TextFile:
    """Open a text file, and detect its encoding unless `encoding` is given."""
    try:
        "".encode(encoding or "utf-8")  # refuses codecs that are not text encodings
    except LookupError, ValueError:
        raise InterfaceError(0, f"unknown encoding {encoding!r}; common ones are utf-8, cp1252, gb18030, shift_jis") from None
    return TextFile(path, name, codecs.lookup(encoding).name if encoding else _detected(path, name))


def _detected(path: Path, name: str) -> str:
    with _content(path, name) as content:
        head = content.read(SAMPLE_BYTES)
    for pattern, what in _NO_TEXT.items():
        if re.match(pattern, head):
            raise InterfaceError(0, f"{name}: not a text file: the file is {what}")
    if marked := next((codec for mark, codec in _MARKS if head.startswith(mark)), None):
        return marked
    if b"\0" in head[: head.find(b"\n") + 2] or head.isascii() and b"\x1b$B" in head:  # UTF-16 or ISO 2022
        line, sample, has_utf8 = 1, head, False
    else:
        line, sample, has_utf8 = _sample_of(path, name)
    if not line:
        return "utf-8"
    found, is_certain = readings(sample)
    if is_certain and not has_utf8:
        return found[0]
    why = "this line is not UTF-8, but others may be UTF-8" if has_utf8 else "the character set is ambiguous"
    telling = max(sample.splitlines(), key=lambda text: len({_shown(text, codec) for codec in found}))
    options = "".join(f"; --encoding {codec} reads {_shown(telling, codec)!r}" for codec in found)
    raise InterfaceError(0, f"{name}, line {line}: {why}: specify it with --encoding NAME{options}")


def _sample_of(path: Path, name: str) -> tuple[int, bytes, bool]:
    """Return the first line that is not UTF-8 (or 0), a sample of such lines, and whether others are UTF-8 beyond ASCII."""
    first, count, sample, known, has_utf8 = 0, 0, b"", bytes(range(0x80)), False
    with _content(path, name) as content:
        while piece := content.read(PIECE_CHARS) + content.readline():
            if _is_utf8(piece):
                has_utf8 = has_utf8 or not piece.isascii()
            else:
                for number, line in enumerate(piece.splitlines(True), count + 1):
                    if _is_utf8(line):
                        has_utf8 = has_utf8 or not line.isascii()
                    elif (new := line.translate(None, known)) or len(sample) < SAMPLE_BYTES:  # a new byte may rule out a set
                        first, known = first or number, known + bytes(set(new))
                        sample += line if len(line) <= _LINE_BYTES_MAX else _around(line, new)
            count += piece.count(b"\n")
    return first, sample, has_utf8


def _around(line: bytes, wanted: bytes) -> bytes:
    """Return the words of a long line around the first occurrence of each of these bytes."""
    parts = []
    for at in sorted(map(line.find, set(wanted))):
        start, end = max(at - 500, 0), at + 500
        parts.append(line[line.find(b" ", start, at) + 1 or start : max(line.find(b" ", end, end + 500), end)] + b"\n")
    return b"".join(parts)


def _is_utf8(text: bytes) -> bool:
    try:
        text.decode()
    except UnicodeDecodeError:
        return False
    return True


def doubts_about_encoding(path: Path, name: str, encoding: str) -> tuple[str, ...]:
    """Report the signs that a legacy encoding, given by the user, is not the file's."""
    codec = codecs.lookup(encoding).name
    if codec.startswith("utf"):
        return ()
    _, sample, has_utf8 = _sample_of(path, name)
    controls = f"{codec} reads some bytes as control characters; the latin1 of MySQL and of browsers is --encoding cp1252"
    doubts = {
        f"read as {codec}, but some lines may be UTF-8 and are garbled if so": has_utf8,
        controls: re.search(r"[\x80-\x9f]", sample.decode(codec, "replace")),
    }
    return tuple(doubt for doubt, applies in doubts.items() if applies)


def _shown(line: bytes, codec: str) -> str:
    text = " ".join(line.decode(codec, "replace").split())
    start = max(next((at for at, char in enumerate(text) if char > "\x7f"), 0) - _SHOWN_CHARS // 2, 0)
    return text[start : start + _SHOWN_CHARS]
