"""Line-by-line reading of a text file in any character set."""

from __future__ import annotations

import codecs
import io
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from fauna.client.compressed_files import reading, unpacked
from fauna.client.sql_lines import WIDE_MARKS, decoding_problem
from fauna.importing.files.encodings import SAMPLE_BYTES, readings
from fauna.link.exceptions import InterfaceError

LINE_BYTES_MAX: Final = 1 << 26
_MARKS: Final = ((codecs.BOM_UTF8, "utf-8-sig"), *WIDE_MARKS)
_NO_TEXT: Final = {
    b"SQLite format 3\0": "the file is an SQLite database",
    b"%PDF": "the file is a PDF document; copy its table into a spreadsheet first",
    b"\xd0\xcf\x11\xe0": "the file is a spreadsheet in an old Office format; save it as CSV",
    b"PAR1": "the file is in Parquet format; convert it to CSV first",
}
_TAR_MARK_AT: Final = 257
_WORD: Final = re.compile(rb"[^\x00-\x2f:;]+")  # no multibyte character contains these separators
_C1_CONTROL: Final = re.compile(r"[\x80-\x9f]")
_SHOWN_CHARS: Final = 40


@dataclass(frozen=True, slots=True)
class TextFile:
    """A text file that can be read repeatedly.

    name      the file's name in messages
    encoding  the Python codec name
    why       how the encoding was detected, for the report; may be empty
    doubts    notes on other possible encodings
    """

    path: Path
    name: str
    encoding: str
    why: str = ""
    doubts: tuple[str, ...] = ()

    def lines(self) -> Iterator[str]:
        """Yield the lines with their terminators: LF, CRLF or CR."""
        with self.path.open("rb") as file, reading(self.name):
            text = io.TextIOWrapper(unpacked(file, self.name), encoding=self.encoding, newline="")
            number = 0
            try:
                for line in text:
                    number += 1
                    if not line.isascii():
                        line.encode()  # fails on a lone surrogate, which UTF-7 and escape codecs let through
                    yield line.removeprefix("\ufeff") if number == 1 else line  # most codecs keep a byte order mark
            except UnicodeError as problem:
                place = self._place_of(problem, number)
                raise InterfaceError(
                    0,
                    f"{self.name}{place}: the text is not {self.encoding}: {decoding_problem(problem)}; "
                    "correct the file, or specify its encoding with --encoding NAME",
                ) from None

    def _place_of(self, problem: UnicodeError, lines_read: int) -> str:
        """Locate a decoding error.  The decoder reads ahead, so its input may begin with further valid lines."""
        if isinstance(problem, UnicodeDecodeError) and self.encoding.startswith("utf-8"):
            return f", line {lines_read + len(problem.object[: problem.start + 1].splitlines())}"
        return f", after line {lines_read}" if lines_read else ""


def text_file(path: Path, name: str, encoding: str | None = None) -> TextFile:
    """Open a text file, and detect its encoding unless `encoding` is given."""
    if encoding is not None:
        try:
            "".encode(encoding)  # refuses codecs that are not text encodings
        except LookupError, ValueError:
            raise InterfaceError(
                0, f"unknown encoding {encoding!r}; common encodings are utf-8, cp1252, gb18030, shift_jis"
            ) from None
        return TextFile(path, name, codecs.lookup(encoding).name, "", doubts_about_encoding(path, name, encoding))
    with path.open("rb") as file, reading(name):
        content = unpacked(file, name)
        head = content.peek()
        for mark, what in _NO_TEXT.items():
            if head.startswith(mark):
                raise InterfaceError(0, f"{name}: not a text file: {what}")
        if head[_TAR_MARK_AT:].startswith((b"ustar\0", b"ustar  \0")):
            raise InterfaceError(0, f"{name}: not a text file: the file is a tar archive; unpack it first")
        for mark, marked in _MARKS:
            if head.startswith(mark):
                return TextFile(path, name, marked, "" if marked == "utf-8-sig" else "from its byte-order mark")
        if b"\0" in head[:2] and len(head) > 1:
            return TextFile(path, name, "utf-16-be" if head[0] == 0 else "utf-16-le", "by its zero bytes")
        if wide := _utf16_by_line_ends(head):
            return TextFile(path, name, wide, "by its zero bytes")
        if head.isascii() and b"\x1b$B" in head:
            doubt = "escape sequences are read as ISO-2022-JP; --encoding utf-8 keeps them as they are"
            return TextFile(path, name, "iso2022_jp_ext", "by its escape sequences", (doubt,))
        return TextFile(path, name, *_by_content(content, name))


def doubts_about_encoding(path: Path, name: str, encoding: str) -> tuple[str, ...]:
    """Report the signs that a legacy encoding, given by the user, is not the file's."""
    codec = codecs.lookup(encoding).name
    if codec.startswith("utf"):
        return ()
    with path.open("rb") as file, reading(name):
        sample = _sample_of(unpacked(file, name))
    doubts = sample.doubts(codec)
    if _C1_CONTROL.search(b"".join(sample.lines).decode(codec, "replace")):
        doubts.append(
            f"{codec} reads some bytes as control characters, where a Windows code page has letters, quotes or €; "
            "the latin1 of MySQL and of browsers is --encoding cp1252"
        )
    return tuple(doubts)


def _utf16_by_line_ends(head: bytes) -> str | None:
    """Recognise UTF-16 that has no byte-order mark and begins with a character outside Latin-1."""
    first = head.partition(b"\n")[0].translate(None, b"\t\r").decode("utf-8", "surrogateescape")
    if b"\0" not in head or first.isprintable():
        return None
    texts = {codec: head.decode(codec, "replace") for codec in ("utf-16-le", "utf-16-be")}
    return next((codec for codec, text in texts.items() if text.count("\n") * 2 > head.count(b"\n")), None)


class _Sample:
    """The first lines that are not UTF-8, and the later words that have a new byte, which may rule out a character set."""

    def __init__(self) -> None:
        self.lines: list[bytes] = []
        self.valid = self.invalid = 0  # the counts of non-ASCII lines, by their validity as UTF-8
        self.first_valid = self.first_invalid = 0
        self._size = 0
        self._seen = bytes(range(0x80))

    def add(self, line: bytes) -> None:
        if self._size + len(line) <= SAMPLE_BYTES:
            self._keep(line)
        elif line.translate(None, self._seen):
            for found in _WORD.finditer(line):
                if found[0].translate(None, self._seen) or self._size < SAMPLE_BYTES and not found[0].isascii():
                    self._keep(found[0][:SAMPLE_BYTES] + b"\n")

    def doubts(self, codec: str) -> list[str]:
        """Return what the user should check if the file is read in a legacy encoding."""
        found = []
        if symbols := _symbols(self.lines, codec):
            found.append(f"{codec} gives the symbols {symbols}; related character sets differ mostly in symbols, so check them")
        if self.valid:
            lines = f"{self.valid:,} of the lines, first line {self.first_valid}"
            found.append(f"read as {codec}, but {lines}, may be UTF-8 and are garbled if so")
        return found

    def _keep(self, text: bytes) -> None:
        if self._size < 2 * SAMPLE_BYTES:
            self.lines.append(text)
            self._size += len(text)
        self._seen += bytes(set(text.translate(None, self._seen)))


def _sample_of(content: io.BufferedReader) -> _Sample:
    sample, number = _Sample(), 0
    while line := content.readline(LINE_BYTES_MAX):
        number += 1
        if line.isascii():
            continue
        try:
            line.decode("utf-8")
            sample.valid, sample.first_valid = sample.valid + 1, sample.first_valid or number
        except UnicodeDecodeError:
            sample.invalid, sample.first_invalid = sample.invalid + 1, sample.first_invalid or number
            sample.add(line)
    return sample


def _by_content(content: io.BufferedReader, name: str) -> tuple[str, str, tuple[str, ...]]:
    """Choose UTF-8 if all lines are valid in it; otherwise detect the encoding from the non-ASCII lines."""
    collected = _sample_of(content)
    first = collected.first_invalid
    if not first:
        return "utf-8", "", ()
    if collected.valid > collected.invalid:
        raise InterfaceError(
            0,
            f"{name}, line {first}: this line is not UTF-8, but {collected.valid:,} other lines are; correct the line, or "
            "specify the file's encoding with --encoding NAME",
        )
    sample = collected.lines
    found, certain = readings(b"".join(sample))
    if not found:
        raise InterfaceError(
            0,
            f"{name}, line {first}: the text is not UTF-8, and the encoding could not be detected; specify it with "
            "--encoding NAME",
        )
    if not certain:
        raise InterfaceError(0, f"{name}, line {first}: the character set is ambiguous: {_options(sample, found)}")
    guess = f"the character set {found[0]} is a guess; if {_shown(sample[0], found[0])!r} is garbled, use --encoding"
    return found[0], f"detected from line {first}: {_shown(sample[0], found[0])}", (guess, *collected.doubts(found[0]))


def _symbols(sample: list[bytes], codec: str) -> str:
    """Show the distinct characters beyond ASCII that are not letters."""
    characters = dict.fromkeys(b"".join(sample).decode(codec, "replace"))
    symbols = "".join(char for char in characters if not (char.isascii() or char.isalpha()))
    return repr(symbols[:_SHOWN_CHARS] + "…" * (len(symbols) > _SHOWN_CHARS)) if symbols else ""


def _options(sample: list[bytes], names: list[str]) -> str:
    """Show how each set reads the line on which they differ most."""
    line = max(sample, key=lambda line: len({_shown(line, codec) for codec in names}))
    return "; ".join(f"--encoding {codec} reads {_shown(line, codec)!r}" for codec in names)


def _shown(line: bytes, codec: str) -> str:
    text = " ".join(line.decode(codec, "replace").split())
    start = max(next((at for at, char in enumerate(text) if char > "\x7f"), 0) - _SHOWN_CHARS // 2, 0)
    return text[start : start + _SHOWN_CHARS]
