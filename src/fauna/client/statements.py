"""The statement splitter for SQL scripts.

A statement ends at the delimiter (`;`, or the one set by DELIMITER), at `\\g`, or at `\\G` (vertical output); quotes and
comments are respected. The splitter is fed lines of bytes, returns them unchanged and keeps its state between lines, so a
file of any size can stream through. The character set matters only because, in some sets, a trailing byte of a character can
look like a quote or a backslash.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Final

_DELIMITER: Final = re.compile(rb"\s*delimiter\s+(['\"`]?)(\S+)\1", re.IGNORECASE)
_LINE_COMMENT: Final = re.compile(rb"--(?=\s|$)|#")
_PLAIN_COMMENT: Final = re.compile(rb"/\*(?!M?!)")
_QUOTES: Final = (b"'", b'"', b"`")
# Characters of two bytes whose second may be ASCII, by character set.
CHARACTERS: Final = {
    "big5": rb"[\xa1-\xf9][\x40-\x7e\xa1-\xfe]",
    "cp932": rb"[\x81-\x9f\xe0-\xfc][\x40-\x7e\x80-\xfc]",
    "euckr": rb"[\x81-\xfe][\x41-\x5a\x61-\x7a\x81-\xfe]",
    "gbk": rb"[\x81-\xfe][\x40-\x7e\x80-\xfe]",
    "sjis": rb"[\x81-\x9f\xe0-\xfc][\x40-\x7e\x80-\xfc]",
}
Run = Callable[[bytes, int], int]


@dataclass(frozen=True, slots=True)
class Piece:
    """A statement, the line on which it began, and whether it requested vertical output.

    unended  the input ended before a delimiter
    """

    sql: bytes
    line: int
    vertical: bool = False
    unended: bool = field(default=False, compare=False, repr=False)

    @property
    def text(self) -> str:
        """Return the statement as text, for inspection only: the decoding is lossy."""
        return self.sql.decode("utf-8", "replace")


class Splitter:
    """An incremental splitter that takes lines and yields the statements that they complete.

    charset            the character set of the following input
    backslash_escapes  whether a backslash in a string escapes the next character (false with NO_BACKSLASH_ESCAPES)
    """

    def __init__(self) -> None:
        self.delimiter = b";"
        self.charset = "utf8mb4"
        self.backslash_escapes = True
        self._line = 0
        self._start = 1
        self._begun = False  # something other than white space and comments is in `_parts`
        self._parts: list[bytes] = []
        self._open = b""  # the quote or comment that is open: ', ", ` or */

    @property
    def pending(self) -> bool:
        """Return whether a statement has begun and not ended."""
        return self._begun or bool(self._open)

    def feed(self, line: bytes) -> Iterator[Piece]:
        """Yield the statements that end on this line."""
        self._line += 1
        change = None if self.pending else _DELIMITER.match(line)
        if change:
            self.delimiter = change[2]
            return
        position = 0
        while position < len(line):
            position, piece = self._step(line, position)
            if piece is not None:
                yield piece
        if not line.endswith(b"\n"):
            self._parts.append(b"\n")

    def finish(self) -> Piece | None:
        """Return the remainder at the end of the input, since the last statement may lack its delimiter.

        An unclosed comment counts as a statement, so that the server reports it: it may hide the rest of a script."""
        if self._open and not self._begun:
            self._begun, self._start = True, self._line
        last = self._take(False)
        return last and replace(last, unended=True)

    def _step(self, line: bytes, at: int) -> tuple[int, Piece | None]:
        if self._open:
            return self._inside(line, at), None
        end = _outside(self.delimiter[:1], self.charset, self.backslash_escapes)(line, at)
        if end > at:
            self._keep(line[at:end])
            return end, None
        if line.startswith(self.delimiter, at):
            return at + len(self.delimiter), self._take(False)
        if line.startswith(b"\\", at):
            return self._command(line, at)
        if _LINE_COMMENT.match(line, at):
            self._parts.append(line[at:])
            return len(line), None
        # Before a statement, `--` needs no space, though the server would not accept that
        if not self._begun and line.startswith(b"--", at):
            return len(line), None
        if _PLAIN_COMMENT.match(line, at):
            self._open = b"*/"
            self._parts.append(b"/*")
            return at + 2, None
        char = line[at : at + 1]
        if char in _QUOTES:
            self._open = char
        self._keep(char)
        return at + 1, None

    def _command(self, line: bytes, at: int) -> tuple[int, Piece | None]:
        """Handle a backslash outside strings and comments."""
        if line[at + 1 : at + 2] in (b"g", b"G"):
            return at + 2, self._take(line[at + 1 : at + 2] == b"G")
        self._keep(b"\\")
        return at + 1, None

    def _inside(self, line: bytes, at: int) -> int:
        """Continue inside a quote or comment that this or an earlier line opened."""
        if self._open == b"*/":
            end = line.find(b"*/", at)
        else:
            end = _within(self._open, self.charset, self.backslash_escapes)(line, at)
        if not 0 <= end < len(line):
            self._parts.append(line[at:])
            return len(line)
        end += len(self._open)
        self._parts.append(line[at:end])
        self._open = b""  # a doubled quote reopens the string at once, with the same effect
        return end

    def _keep(self, part: bytes) -> None:
        if not self._begun and not part.isspace():
            self._begun, self._start = True, self._line
        self._parts.append(part)

    def _take(self, vertical: bool) -> Piece | None:
        sql = b"".join(self._parts).strip() if self._begun else b""  # comments alone are no statement
        self._forget()
        return Piece(sql, self._start, vertical) if sql else None

    def _forget(self) -> None:
        self._parts.clear()
        self._begun, self._open = False, b""


def split(lines: Iterable[bytes], backslash_escapes: Iterable[bool] = ()) -> Iterator[Piece]:
    """Yield all statements in `lines`.  `backslash_escapes` has an item for each statement; its last item holds for the rest."""
    splitter, modes = Splitter(), iter(backslash_escapes)
    splitter.backslash_escapes = next(modes, True)
    for line in lines:
        for piece in splitter.feed(line):
            yield piece
            splitter.backslash_escapes = next(modes, splitter.backslash_escapes)
    last = splitter.finish()
    if last is not None:
        yield last


def _content(quote: bytes, charset: str, backslash_escapes: bool) -> bytes:
    """Return a pattern for the content of a string in `quote`s. It never backtracks, so it needs no memory."""
    escape = rb"\\" if backslash_escapes and quote != b"`" else b""
    wide = CHARACTERS.get(charset)
    first = rb"\x81-\xfe" if wide else b""
    parts = [b"[^" + quote + escape + first + b"]++"]
    if escape:
        parts.append(rb"\\[\s\S]")
    if wide:
        parts += [wide, b"[" + first + b"]"]
    return b"(?:" + b"|".join(parts) + b")*+"


@lru_cache(maxsize=64)
def _within(quote: bytes, charset: str, backslash_escapes: bool) -> Run:
    """Return a function that finds the end of an open string: its closing quote, or the end of the line."""
    return _ends(_content(quote, charset, backslash_escapes))


@lru_cache(maxsize=64)
def _outside(delimiter: bytes, charset: str, backslash_escapes: bool) -> Run:
    """Return a function that skips to the next delimiter, comment or unclosed string."""
    stops = rb"'\"`\\#/\-" + re.escape(delimiter)
    wide = CHARACTERS.get(charset)
    first = rb"\x81-\xfe" if wide else b""
    parts = [b"[^" + stops + first + b"]++"]
    parts += [q + _content(q, charset, backslash_escapes) + q for q in _QUOTES if q != delimiter]
    if wide:
        parts += [wide, b"[" + first + b"]"]
    return _ends(b"(?:" + b"|".join(parts) + b")*+")


def _ends(pattern: bytes) -> Run:
    match = re.compile(pattern).match

    def end(line: bytes, at: int) -> int:
        found = match(line, at)
        assert found is not None
        return found.end()

    return end
