"""A reader of SQL files as lines of bytes for `fauna.client.statements.Splitter`, in any compression or encoding.

    with open("dump.sql.gz", "rb") as file:
        for line in sql_lines(file, "dump.sql.gz"):
            for piece in splitter.feed(line):
                link.run_bytes(piece.sql)

`file` may be a pipe, even one that is written a statement at a time: each line is yielded as soon as it arrives. The input
may be compressed with gzip, bzip2, xz or zstd, or be a single-file zip archive. Text in UTF-8 or another ASCII-compatible
character set is passed through unchanged, including binary values in quotes, but without a byte-order mark. UTF-16 and UTF-32
are converted to the character set in the file's own SET NAMES, or to UTF-8. The carriage returns that end lines in old Mac
files become line feeds.

Input that is not SQL text raises InterfaceError before anything is yielded; a damaged file raises it when the damage is
reached. Memory use is one line, which cannot exceed the maximum statement length.
"""

from __future__ import annotations

import codecs
import io
import re
from collections.abc import Iterator
from typing import BinaryIO, Final

from pymysql.charset import charset_by_name  # type: ignore[import-untyped]

from fauna.client.compressed_files import reading, unpacked
from fauna.link.exceptions import InterfaceError

LINE_BYTES_MAX: Final = 1 << 30  # the largest max_allowed_packet
_UTF8_MARK: Final = codecs.BOM_UTF8
# UTF-32's byte-order marks begin like UTF-16's.
WIDE_MARKS: Final = (
    (codecs.BOM_UTF32_LE, "utf-32"), (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"), (codecs.BOM_UTF16_BE, "utf-16"),
)  # fmt: skip
_NO_SQL: Final = {
    b"SQLite format 3\0": "the file is an SQLite database; use faunadb import instead",
    b"PGDMP": "the file is a pg_dump archive; convert it to SQL with pg_restore -f -",
    b"\x7fELF": "the file is an executable program",
    b"%PDF": "the file is a PDF document",
    b"\xd0\xcf\x11\xe0": "the file is an office document",
}
# Line endings matter only for these constructs; elsewhere a carriage return may be part of a value.
_MAC: Final = re.compile(rb"(?:^|\r)(?:--[ \r]|#|delimiter )[^\r]*\r", re.IGNORECASE)
_SET_NAMES: Final = re.compile(r"\s*(?:/\*M?!\d*\s*)?SET\s+NAMES\s+['\"]?(\w+)", re.IGNORECASE)


def sql_lines(file: BinaryIO, name: str, encoding: str | None = None) -> Iterator[bytes]:
    """Yield the lines of `file`; see the module docstring.

    name      the file's name in messages
    encoding  the Python name of the file's character set, overriding its SET NAMES
    """
    with reading(name):
        content = unpacked(file, name)
        head = content.peek()
        why = next((why for mark, why in _NO_SQL.items() if head.startswith(mark)), None)
        if why is not None:
            raise InterfaceError(0, f"{name}: not an SQL script: {why}")
        encoding = encoding or _wide_encoding(head)
        if encoding is not None:
            yield from _recoded(content, encoding, name)
            return
        if head.startswith(_UTF8_MARK):
            content.read(len(_UTF8_MARK))
        yield from _mac_lines(content) if b"\n" not in head and _MAC.search(head) else _lines(content, name)


def _wide_encoding(head: bytes) -> str | None:
    """Return the encoding of UTF-16 or UTF-32 text, with or without a byte-order mark."""
    for mark, encoding in WIDE_MARKS:
        if head.startswith(mark):
            return encoding
    if len(head) > 1 and head[0] == 0 != head[1]:
        return "utf-16-be"
    return "utf-16-le" if len(head) > 1 and head[1] == 0 != head[0] else None


def _lines(content: io.BufferedReader, name: str) -> Iterator[bytes]:
    while line := content.readline(LINE_BYTES_MAX):
        if len(line) == LINE_BYTES_MAX:
            raise InterfaceError(0, f"{name}: a line is longer than {LINE_BYTES_MAX:,} bytes, the limit for a statement")
        yield line


def _mac_lines(content: io.BufferedReader) -> Iterator[bytes]:
    rest = b""
    while part := content.read1():
        *lines, rest = (rest + part).split(b"\r")
        yield from (line + b"\n" for line in lines)
    if rest:
        yield rest


def _recoded(content: io.BufferedReader, encoding: str, name: str) -> Iterator[bytes]:
    text = io.TextIOWrapper(content, encoding=encoding, newline="\n")
    charset, codec, number = "utf8mb4", "utf-8", 0
    try:
        while line := text.readline(LINE_BYTES_MAX):
            number += 1
            yield line.encode(codec)
            named = _SET_NAMES.match(line)
            if named is not None:
                charset, codec = _codec(named[1])
    except UnicodeEncodeError as problem:
        what = repr(problem.object[problem.start])
        raise InterfaceError(
            0, f"{name}, line {number}: {what} is not valid in character set {charset}, which was selected by SET NAMES"
        ) from None
    except UnicodeError as problem:
        raise InterfaceError(0, f"{name}, after line {number}: invalid {encoding.upper()}: {decoding_problem(problem)}") from None
    finally:
        text.detach()


def decoding_problem(problem: UnicodeError) -> str:
    reason = problem.reason if isinstance(problem, UnicodeDecodeError) else str(problem)
    return "it has no byte-order mark, so the name needs the ending -le or -be" if "BOM" in reason else reason


def _codec(charset: str) -> tuple[str, str]:
    """Return the character set that SET NAMES named, and its Python codec."""
    known = charset_by_name(charset.lower()) if charset.lower() not in ("default", "binary") else None
    return (charset, known.encoding or "utf-8") if known is not None else ("utf8mb4", "utf-8")
