"""The records of a file: one list of fields for each line.

MariaDB reads as many fields as there are columns, and then looks for the end of the line; what a quote or an escape means there
is forgotten.  Much follows from that, and all of it is promised here: a quoted field that never closes takes the rest of the
file, quote included; NULL is `\\N`, quoted too, or the bare word where fields may be quoted; a file that ends behind a separator
has no last field.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fauna.errors import error
from fauna.sql.infile.layout import Layout
from fauna.sql.infile.text import IN_FIELDS, IN_PASSING, LONG_UTF8, RAW

Field = str | None
Record = tuple[list[Field], bool]
"""The fields, fewer than there are columns when the line has no more; whether there was more in the line."""

Front = Callable[[str, int], tuple[Sequence[object], int]]
"""Reads what it can of the lines at a position of the file's text: their rows, and where the first line begins that it has not
read."""

Run = Callable[[str, int], int]
"""A function that returns the end of the run of ordinary characters that begins at a position."""

RECORD_MAX: Final = 64 * 1024 * 1024
_ESCAPED: Final = {"0": "\0", "b": "\b", "n": "\n", "r": "\r", "t": "\t", "Z": "\x1a"}
_FIELD, _LINE, _FILE = 1, 2, 3  # what ended a field


_IN_VAIN_MAX: Final = 100


class _Short(Exception):
    """The text ends before the record does."""


class _Source:
    """A buffer of the file's text; `text` from `at` on is unread."""

    def __init__(self, pieces: Iterator[bytes]) -> None:
        self.text = ""
        self.at = 0
        self.ended = False
        self._pieces = pieces

    def more(self) -> None:
        """Double the buffered text, so that a long record is scanned a few times rather than once per chunk."""
        parts = [self.text[self.at :]]
        size = len(parts[0])
        if size > RECORD_MAX:
            raise error("RECORD_TOO_LARGE", RECORD_MAX)
        wanted = 2 * size
        while not self.ended and size <= wanted:
            piece = next(self._pieces, None)
            if piece is None:
                self.ended = True
            else:
                parts.append(piece.decode(RAW))
                size += len(piece)
        self.text, self.at = "".join(parts), 0


def records(
    pieces: Iterator[bytes], layout: Layout, charset: str, front: Front | None = None
) -> Iterator[Record | tuple[Sequence[object], None]]:
    """Yield the records of a file in `charset`. The rows that the fast path `front` reads come in batches, paired with None."""
    reader = _Reader(_Source(pieces), layout, charset)
    reader.front = front if reader.is_simple and not layout.widths else None
    skipped = layout.skipped
    while layout.line_end and skipped:
        skipped -= 1
        if reader.pass_line() is None:
            return
    for record in reader.records():
        if skipped:
            skipped -= 1
        else:
            yield record


class _Reader:
    def __init__(self, source: _Source, layout: Layout, charset: str) -> None:
        self.source = source
        self.layout = layout
        character = IN_FIELDS.get(charset, "")
        ends = layout.field_end[:1] + layout.line_end[:1] + layout.escape
        bytewise, wide = _run(ends, ""), _run(ends, character)
        self._plain = [wide if each else bytewise for each in layout.characters]
        bytewise, wide = _run(layout.quote + layout.escape, ""), _run(layout.quote + layout.escape, character)
        self._quoted = [wide if each else bytewise for each in layout.characters]
        self._passed = _run_in_passing(layout.line_end[:1] + layout.escape, IN_PASSING.get(charset, ()))
        # So many characters are looked at together.
        self._reach = max(len(layout.field_end), len(layout.line_end), 3) + 1
        # Whether a line without quotes and escapes falls apart at its separators.
        apart = not set(layout.field_end) & set(layout.line_end) and (ends.isascii() or not character)
        self.front: Front | None = None
        self._in_vain = 0  # how often it has read nothing, one time after another
        self.is_simple = bool(layout.field_end and layout.line_end and apart) and not layout.line_start
        self._hidden = _hidden(character, ends) if character and any(layout.characters) else None

    def records(self) -> Iterator[Record | tuple[Sequence[object], None]]:
        source, layout = self.source, self.layout
        line_end, quote, escape, field_end = layout.line_end, layout.quote, layout.escape, layout.field_end
        count, hidden, passed = len(layout.characters), self._hidden, len(line_end)
        while True:
            if self.front is not None:
                yield from self._front_rows(self.front)
            elif self.is_simple:
                text, at = source.text, source.at
                while (end := text.find(line_end, at)) >= 0:
                    line = text[at:end]
                    if quote and (quote in line or "NULL" in line) or escape and escape in line:
                        break
                    if hidden is not None and not line.isascii() and hidden(text, at, end + passed):
                        break
                    source.at = at = end + passed
                    fields: list[Field] = line.split(field_end, count)  # type: ignore[assignment]
                    yield fields, len(fields) > count and bool(fields.pop())
            record = self._next()
            if record is None:
                return
            yield record

    def _front_rows(self, read: Front) -> Iterator[tuple[Sequence[object], None]]:
        """Yield rows from the fast path up to a line that it declines or that is incomplete. Repeated failures turn it off."""
        source = self.source
        self._in_vain += 1
        while True:
            rows, source.at = read(source.text, source.at)
            if not rows:
                break
            self._in_vain = 0
            yield rows, None
        if self._in_vain > _IN_VAIN_MAX:
            self.front = None

    def pass_line(self) -> bool | None:
        """Skip past the end of the line; return whether any text preceded it, or None if there is no line end."""
        source, line_end, passed = self.source, self.layout.line_end, False
        while True:
            end, size = self._passed(source.text, source.at), len(source.text)
            passed = passed or end > source.at
            source.at = end
            if end + self._reach >= size and not source.ended:
                source.more()
            elif source.text.startswith(line_end, end):
                source.at = end + len(line_end)
                return passed
            elif end >= size or source.text[end] not in line_end[0] + self.layout.escape:  # a character that is cut off
                source.at = size
                return None
            else:
                source.at = min(end + (2 if source.text[end] == self.layout.escape else 1), size)
                passed = True

    def _find_start(self) -> bool:
        """Skip past the LINES STARTING BY prefix."""
        source, start = self.source, self.layout.line_start
        while (found := source.text.find(start, source.at)) < 0:
            source.at = max(source.at, len(source.text) - len(start) + 1)
            if source.ended:
                return False
            source.more()
        source.at = found + len(start)
        return True

    def _next(self) -> Record | None:
        """Read the next record by the general path; return None at the end of the file."""
        source, layout = self.source, self.layout
        if layout.line_start and not self._find_start():
            return None
        read = self._fixed if layout.widths else self._separated
        while True:
            try:
                fields, stop = read(source.text, source.at)
                break
            except _Short:
                source.more()
        if stop == _FILE and not fields:
            return None
        return fields, stop == _FIELD and bool(layout.line_end) and bool(self.pass_line())

    # ── fields between separators ──────────────────────────────────────────────────────────────────────────────────

    def _separated(self, text: str, at: int) -> tuple[list[Field], int]:
        fields: list[Field] = []
        quote, stop = self.layout.quote, _FIELD
        for plain, quoted in zip(self._plain, self._quoted, strict=True):
            if at == len(text):
                if not self.source.ended:
                    raise _Short
                stop = _FILE
                break
            value, at, stop = (
                self._quoted_field(text, at, quoted) if quote and text[at] == quote else self._plain_field(text, at, plain)
            )
            fields.append(value)
            if stop != _FIELD:
                break
        self.source.at = at
        return fields, stop

    def _plain_field(self, text: str, at: int, run: Run) -> tuple[Field, int, int]:
        quote, escape, size = self.layout.quote, self.layout.escape, len(text)
        parts: list[str] = []
        null = False
        while True:
            end = run(text, at)
            parts.append(text[at:end])
            self._must_reach(end, size)
            if end == size:
                stop, at = _FILE, size
                break
            char, following = text[end], text[end + 1 : end + 2]
            if char == escape and (escape != quote or following == escape or not following):
                null = null or following == "N"
                parts.append(_ESCAPED.get(following, following) or escape)
                at = end + 1 + len(following)
                continue
            stop, at = self._end(text, end)
            if stop:
                break
            parts.append(char)
            at = end + 1
        value = "".join(parts)
        return None if null and len(value) == 1 or quote and value == "NULL" else value, at, stop

    def _quoted_field(self, text: str, at: int, run: Run) -> tuple[Field, int, int]:
        quote, escape, size = self.layout.quote, self.layout.escape, len(text)
        parts: list[str] = []
        at += 1
        null = False
        while True:
            end = run(text, at)
            parts.append(text[at:end])
            self._must_reach(end, size)
            if end == size:
                break  # it never closes
            char, following = text[end], text[end + 1 : end + 2]
            if char == escape and (escape != quote or following == escape or not following):
                null = null or following == "N"
                parts.append(_ESCAPED.get(following, following) or escape)
                at = end + 1 + len(following)
                continue
            if following == quote:
                parts.append(quote)
                at = end + 2
                continue
            stop, at = self._end(text, end + 1)
            if stop or not following:
                value = "".join(parts)
                return None if null and len(value) == 1 else value, at, stop or _LINE
            parts.append(quote)
            at = end + 1
        return quote + "".join(parts), size, _FILE

    def _must_reach(self, end: int, size: int) -> None:
        if end + self._reach >= size and not self.source.ended:
            raise _Short

    def _end(self, text: str, at: int) -> tuple[int, int]:
        """Return the kind of separator at `at`, and the position after it."""
        layout = self.layout
        if layout.line_end and text.startswith(layout.line_end, at):
            return _LINE, at + len(layout.line_end)
        if layout.field_end and text.startswith(layout.field_end, at):
            return _FIELD, at + len(layout.field_end)
        return 0, at

    # ── fields side by side ────────────────────────────────────────────────────────────────────────────────────────

    def _fixed(self, text: str, at: int) -> tuple[list[Field], int]:
        """Read a fixed-width row."""
        layout, size = self.layout, len(text)
        row: list[str] = []
        stop = _FIELD
        while len(row) < layout.row_size:
            self._must_reach(at, size)
            if at >= size:
                stop = _FILE
                break
            char = text[at]
            if char == layout.escape:
                following = text[at + 1 : at + 2]
                row.append(_ESCAPED.get(following, following) or char)
                at += 1 + len(following)
            elif layout.line_end and text.startswith(layout.line_end, at):
                at += len(layout.line_end)
                stop = _LINE
                break
            else:
                row.append(char)
                at += 1
        self.source.at = at
        return self._cut("".join(row)), stop

    def _cut(self, row: str) -> list[Field]:
        fields: list[Field] = []
        at = 0
        for width in self.layout.widths:
            if at >= len(row):
                break
            fields.append(row[at : at + width])
            at += width
        return fields


def _run(stops: str, character: str) -> Run:
    """Build a scanner that stops at any byte in `stops`, except inside a multibyte `character`."""
    stopping = re.escape(stops)
    if not stops:
        return _ends(r"[\s\S]*+")
    if not character:
        return _ends(f"[^{stopping}]*+")
    return _ends(rf"(?:[^{stopping}\x80-\xff]++|(?![{stopping}])(?:{character}|[\x80-\xff]))*+")


def _run_in_passing(stops: str, characters: Sequence[tuple[str, int]]) -> Run:
    """Return a scanner like `_run` that stops before a truncated character."""
    if not characters or not stops:
        return _run(stops, "")
    stopping, first = re.escape(stops), "".join(bytes_ for bytes_, _ in characters)
    whole = "|".join(rf"[{bytes_}][\s\S]{{{more}}}" for bytes_, more in characters)
    return _ends(rf"(?:[^{stopping}{first}]++|(?![{stopping}])(?:{whole}))*+")


def _ends(pattern: str) -> Run:
    match = re.compile(pattern).match

    def end(text: str, at: int) -> int:
        found = match(text, at)
        assert found is not None
        return found.end()

    return end


def _hidden(character: str, stops: str) -> Callable[[str, int, int], object]:
    """Return a test for whether a line may hold a multibyte character that contains one of the ASCII `stops`."""
    in_utf8 = r"[\xe0-\xf4][^\x80-\xbf]|[\xf0-\xf4][\s\S][^\x80-\xbf]"
    return re.compile(in_utf8 if LONG_UTF8 in character else rf"[\x81-\xfe][{re.escape(stops)}]").search
