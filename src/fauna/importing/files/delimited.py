"""A parser for CSV, TSV and similar formats, covering RFC 4180 and common deviations from it.

Python's csv module is not enough: it distinguishes neither an empty cell from a quoted empty string, nor spaces around a cell
from spaces inside quotes.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import islice
from typing import Final

from fauna.exporting.delimited import NULL
from fauna.importing.files import numbers
from fauna.importing.files.blocks import Block
from fauna.importing.files.cells import Cells, LineRange, Malformed, Notices
from fauna.link.exceptions import InterfaceError

CELL_CHARS_MAX: Final = 1 << 26
DELIMITERS: Final = {",": "comma", ";": "semicolon", "\t": "tab", "|": "vertical bar"}
SAMPLE_LINES: Final = 400
BACKSLASHES: Final = ("plain", "escape", "keep")
"""The backslash modes: an ordinary character; an escape, as in MySQL's files; or, as in PHP's files, an ordinary character
after which a quote is not doubled.
"""
_CONTENT: Final = {
    "plain": re.compile(r'(?:[^"]++|"")*+'),
    "escape": re.compile(r'(?:[^"\\]++|\\[\s\S]|"")*+'),
    "keep": re.compile(r'(?:[^"\\]++|\\++[\s\S]?|"")*+'),
}
_PLAIN_WORDS: Final = re.compile(r'"\w+(?: \w+)*"')
_QUOTED: Final = re.compile(r'"(?:[^"]++|"")*+"')
_ESCAPE: Final = re.compile(r'\\([\s\S])|""')
_BARE_ESCAPE: Final = re.compile(r"\\([\s\S])")
_KEPT: Final = re.compile(r'(\\++"?)|""')
_ESCAPED: Final = {"n": "\n", "t": "\t", "r": "\r", "0": "\0", "Z": "\x1a", "b": "\b"}
_SEPARATOR_LINE: Final = re.compile(r"sep=(.)\s*$", re.IGNORECASE)
EMPTY_ROWS: Final = "empty rows are left out"
_TRIMMED: Final = "spaces around unquoted cells are removed; --keep-spaces keeps them"
_UNESCAPED: Final = "backslashes in quotes are read as escapes; --backslashes keep leaves them in the text"
_BARE_KEPT: Final = "backslashes outside quotes stay in the text; --backslashes escape reads them as escapes"
_CONTROLS: Final = r"\n, \t and the like are read as control characters; --backslashes keep leaves them in the text"
_MIXED_QUOTES: Final = "quotes around cells are removed, although unquoted cells also contain quotes; --no-quotes keeps them all"
_SPANS_LINES: Final = "a quoted cell spans several lines; --no-quotes reads quotes as ordinary characters"
_LINE: Final = re.compile(r"[^\r\n]*+(?:\r\n?|\n|)")
_RETRY_LINES: Final = 50
Splitter = Callable[[str, int], tuple[Block | None, int]]


@dataclass(frozen=True, slots=True)
class Format:
    """The dialect of a delimited file.

    backslashes  one of `BACKSLASHES`
    guessed      `backslashes` was detected, so a cell that contradicts it stops the import
    has_sep_line  the first line names the delimiter (Excel's `sep=`)
    quotes       False if quotes are ordinary characters; None if the user has not said
    keeps_spaces  spaces around an unquoted cell belong to it
    """

    delimiter: str
    backslashes: str = "plain"
    guessed: bool = False
    has_sep_line: bool = False
    quotes: bool | None = None
    keeps_spaces: bool = False


class _Lines:
    """Numbered lines, which can also be taken a block at a time."""

    def __init__(self, pieces: Iterable[str]) -> None:
        self.last = 0
        self._pieces = filter(None, pieces)
        self._text, self._at = "", 0

    def __iter__(self) -> _Lines:
        return self

    def __next__(self) -> tuple[int, str]:
        if self._at == len(self._text):
            self._text, self._at = next(self._pieces), 0
        line = _LINE.match(self._text, self._at)
        assert line is not None
        self.last, self._at = self.last + 1, line.end()
        return self.last, line[0]

    def block(self, split: Splitter) -> Block | None:
        text = self._text[self._at :] or next(self._pieces, "")
        block, end = split(text, self.last + 1) if text else (None, 0)
        self._text, self._at, self.last = text, end, self.last + (block.size if block else 0)
        return block


def rows(
    pieces: Iterable[str], form: Format, name: str, notices: Notices, split: Splitter | None = None
) -> Iterator[Block | tuple[int, Cells | Malformed]]:
    """Yield each row with the number of its first line.  Quoted cells may span lines; blank lines are skipped.

    split  takes a text and its first line; returns the block with which it begins, and its length
    """
    numbered = _Lines(pieces)
    if form.has_sep_line:
        next(numbered, None)
    blank = 0  # the first of the blank lines before this one, which count only if a row follows
    is_wide, next_block = False, SAMPLE_LINES
    quoting = _Quoting(form, notices)
    for number, line in numbered:
        if line.isspace() and form.delimiter not in line and not (form.keeps_spaces and not is_wide and line.strip("\r\n")):
            blank = blank or number
            continue
        if form.backslashes == "escape" and not form.guessed and line.endswith(("\r", "\r\n")):
            notices.add("a carriage return is read as the end of a line, even if a value had it", number, "")
        if blank:
            for empty in range(blank, number):
                notices.add(EMPTY_ROWS, empty, "")
            blank = 0
        if '"' in line and form.quotes is not False or form.backslashes == "escape" and "\\" in line:
            row = _cell_by_cell(line, number, numbered, form, name, notices)
            quoting.see(number, line, row)
            is_wide = is_wide or isinstance(row, list) and len(row) > 1
            yield number if numbered.last == number else LineRange(number, numbered.last), row
        else:
            cells = [_plain(cell, number, form, notices) for cell in line.rstrip("\r\n").split(form.delimiter)]
            is_wide = is_wide or len(cells) > 1
            if cells.count(None) < len(cells) or NULL in line:
                yield number, cells
            else:
                notices.add(EMPTY_ROWS, number, line.strip())
        if split is not None and number >= next_block:
            if block := numbered.block(split):
                yield block
            else:
                next_block = number + _RETRY_LINES
    if blank and not is_wide:  # in a single column they may be NULLs
        for empty in range(blank, number + 1):
            notices.add(EMPTY_ROWS, empty, "")


class _Quoting:
    """The detector of a file that has quotes both around cells and inside unquoted ones, so that all may belong to the text."""

    def __init__(self, form: Format, notices: Notices) -> None:
        self._cell = re.compile(rf'(?:^|{re.escape(form.delimiter)}) *"{_CONTENT[form.backslashes].pattern}"?')
        self._notices = notices
        self._has_quoting = form.quotes is not False
        self._has_quoted = self._has_bare = False

    def see(self, number: int, line: str, row: Cells | Malformed) -> None:
        if not self._has_quoting or isinstance(row, Malformed):
            return
        self._has_quoted = self._has_quoted or self._cell.search(line) is not None
        self._has_bare = self._has_bare or '"' in "".join(filter(None, row)) and '"' in self._cell.sub("", line)
        if self._has_quoted and self._has_bare:
            self._notices.add(_MIXED_QUOTES, number, line.strip())


def _plain(cell: str, number: int, form: Format, notices: Notices) -> str | None:
    text = cell if form.keeps_spaces else cell.strip()
    if len(text) != len(cell):
        notices.add(_TRIMMED, number, cell)
    return None if text == NULL else text or None


def _cell_by_cell(
    line: str, number: int, more: Iterator[tuple[int, str]], form: Format, name: str, notices: Notices
) -> Cells | Malformed:
    cells: Cells = []
    at, delimiter = 0, form.delimiter
    while True:
        start = at
        while line[start : start + 1] == " " != delimiter:
            start += 1
        if form.quotes is not False and line[start : start + 1] == '"':
            is_indented = start > at
            cell, line, at = _quoted(line, start + 1, number, more, form, name)
            cell = _decoded(cell, number, form, name, notices)
            cells.append(cell)
            if form.quotes is None and _may_be_rows(cell, delimiter, len(cells) - 1, line[at:]):
                if delimiter == "\t":  # such files rarely have quoting
                    return Malformed("a quoted cell has lines that may be rows: give --quotes or --no-quotes")
                notices.add(_SPANS_LINES, number, cell)
            end = line.find(delimiter, at)
            between = line[at : end if end >= 0 else len(line)]
            if between.strip():
                hint = "--backslashes escape reads escaped quotes" if cell.endswith("\\") else "--no-quotes ignores quotes"
                return Malformed(f"unexpected {between.strip()[:20]!r} after a closing quote ({hint})")
            if is_indented or between.rstrip("\r\n"):
                notices.add(_TRIMMED, number, cell)
        elif form.backslashes == "escape" and not form.guessed:
            cell, line, end = _unquoted(line, at, number, more, form, name)
            cells.append(_unescaped(cell, number, form, notices))
        else:
            end = line.find(delimiter, at)
            cells.append(bare := _plain(line[at:end] if end >= 0 else line[at:].rstrip("\r\n"), number, form, notices))
            if form.guessed and bare and "\\" in bare:
                notices.add(_BARE_KEPT, number, bare)
        if end < 0:
            return cells
        at = end + len(delimiter)


def _unquoted(line: str, at: int, number: int, more: Iterator[tuple[int, str]], form: Format, name: str) -> tuple[str, str, int]:
    """Read an unquoted cell in which a backslash escapes delimiters and line breaks.

    Return the undecoded cell, the line that it ends on, and the position of the delimiter there, or -1."""
    content = re.compile(rf"(?:\\[\s\S]?|(?!{re.escape(form.delimiter)})[^\r\n])*+")
    parts: list[str] = []
    size = 0
    while True:
        match = content.match(line, at)
        assert match is not None
        parts.append(match[0])
        size += len(match[0])
        if size > CELL_CHARS_MAX:
            raise InterfaceError(0, f"{name}, line {number}: a cell is longer than {CELL_CHARS_MAX:,} characters")
        if match.end() < len(line) or not line.endswith(("\r", "\n")):
            return "".join(parts), line, match.end() if line.startswith(form.delimiter, match.end()) else -1
        (_, line), at = next(more, (0, "")), 0


def _unescaped(cell: str, number: int, form: Format, notices: Notices) -> str | None:
    """Decode an unquoted cell.  Spaces around it are removed unless they are escaped."""
    text = cell.rstrip()
    ends_escaped = (len(text) - len(text.rstrip("\\"))) % 2
    found = cell.lstrip() if ends_escaped and not form.keeps_spaces else _plain(cell, number, form, notices)
    return found and _BARE_ESCAPE.sub(lambda escape: _ESCAPED.get(escape[1], escape[1]), found)


def _may_be_rows(cell: str, delimiter: str, before: int, rest: str) -> bool:
    """Check whether a cell's lines would have equally many cells if its quotes were inch marks."""
    lines = f"{delimiter * before}{cell}{rest}".splitlines()
    return len(lines) > 1 and delimiter in cell and len({line.count(delimiter) for line in lines}) == 1


def _quoted(line: str, at: int, number: int, more: Iterator[tuple[int, str]], form: Format, name: str) -> tuple[str, str, int]:
    """Read a quoted cell that opened before `at`; return the undecoded cell, the line that it ends on, and the position there."""
    parts: list[str] = []
    size = 0
    content = _CONTENT[form.backslashes]
    while True:
        match = content.match(line, at)
        assert match is not None
        parts.append(match[0])
        size += len(match[0])
        if match.end() < len(line):
            break
        _, line = next(more, (0, ""))
        at = 0
        if not line or size > CELL_CHARS_MAX:
            raise InterfaceError(
                0, f"{name}, line {number}: the quote opened on this line is never closed (--no-quotes ignores quotes)"
            )
    return "".join(parts), line, match.end() + 1


def _decoded(cell: str, number: int, form: Format, name: str, notices: Notices) -> str:
    """Return the text that stands between a cell's quotes."""
    if form.backslashes == "plain":
        return cell.replace('""', '"')
    if form.backslashes == "keep":
        return _KEPT.sub(lambda found: found[1] or '"', cell)
    escaped = set(_ESCAPE.findall(cell))  # with "" for a doubled quote
    if form.guessed and escaped:
        if escaped - {*_ESCAPED, *"\\\"'\r\n", form.delimiter}:
            raise InterfaceError(
                0, f'{name}, line {number}: ambiguous backslashes: the file escapes quotes as \\", but has an '
                f"unescaped backslash in {cell[:40]!r}: --backslashes keep leaves all backslashes in the text, "
                "as for PHP's fputcsv; --backslashes escape reads them as LOAD DATA does"
            )  # fmt: skip
        notices.add(_CONTROLS if escaped & _ESCAPED.keys() else _UNESCAPED, number, cell)
    return _ESCAPE.sub(lambda found: _ESCAPED.get(found[1], found[1] or '"'), cell)


def recognised(
    lines: Iterable[str], name: str, delimiter: str | None = None, *, quotes: bool | None = None, backslashes: str | None = None
) -> Format:
    """Detect the file's dialect from its first lines.  `delimiter`, `quotes` and `backslashes` are the user's overrides."""
    sample = list(islice(lines, SAMPLE_LINES))
    first = _SEPARATOR_LINE.match(sample[0]) if sample else None
    if first:
        return _with_backslashes(sample[1:], Format(delimiter or first[1], quotes=quotes), name, backslashes, has_sep_line=True)
    if (
        delimiter is not None
        and len(delimiter) != 1
        and (not delimiter or quotes is not False and any('"' in line for line in sample))
    ):
        raise InterfaceError(0, f"--delimiter must be one character, not {delimiter!r}")
    if delimiter is None and _is_one_column_of_tsv(sample, name):
        delimiter = "\t"
    delimiters = [delimiter] if delimiter else [";"] if _is_one_column_of_numbers(sample) else list(DELIMITERS)
    forms = [_with_backslashes(sample, Format(each, quotes=quotes), name, backslashes) for each in delimiters]
    if len(forms) > 1:
        forms = [form for form in forms if not _only_ends_values(sample, form, name)] or forms
    fitness = {form: _fitness(sample, form, name) for form in forms}
    even = ["tab" if form.delimiter == "\t" else f"'{form.delimiter}'" for form in forms if fitness[form][0] == 1]
    if len(even) > 1:
        raise InterfaceError(
            0, f"{name}: several delimiters give all rows the same number of columns: choose --delimiter {' or '.join(even)}"
        )
    return max(forms, key=fitness.__getitem__)


def _only_ends_values(sample: list[str], form: Format, name: str) -> bool:
    """Return whether the delimiter is rather the last character of values in a single column, as in `Dear John,`."""
    found = [cells for cells in _sampled(sample, form, name) if not isinstance(cells, Malformed)]
    return any(len(cells) > 1 for cells in found) and len(found[0]) == 1 and not any(any(cells[1:]) for cells in found)


def _is_one_column_of_tsv(sample: list[str], name: str) -> bool:
    """Return whether a file is named as TSV and has a single header, so that commas below it belong to the values."""
    return bool(sample) and "tsv" in name.lower().split(".")[-2:] and DELIMITERS.keys().isdisjoint(sample[0])


def _is_one_column_of_numbers(sample: list[str]) -> bool:
    """Return whether a single header is followed by lines such as 1,5, whose commas belong to the numbers."""
    lines = [line.strip() for line in sample if line.strip()]
    if len(lines) < 2 or any(delimiter in lines[0] for delimiter in DELIMITERS):
        return False
    return sum(bool(numbers.stripped(line)[0]) for line in lines[1:]) * 5 >= len(lines[1:]) * 4 and ";" not in "".join(lines)


def quotes_all(lines: Iterable[str], form: Format) -> bool:
    """Return whether the file's writer quotes every cell of the first lines, even plain words and NULL."""
    sample = "".join(islice(lines, form.has_sep_line, SAMPLE_LINES))
    outside, cut, _ = _QUOTED.sub("\0", sample).partition('"')  # the sample may end inside a cell
    rows = [line.strip(" ").split(form.delimiter) for line in (outside + "\0" * len(cut)).splitlines() if line.strip()]
    if all(len(row) > 1 and not row[-1] for row in rows):  # a delimiter ends every line
        rows = [row[:-1] for row in rows]
    return all(cell.strip() == "\0" for row in rows for cell in row) and any(map(_PLAIN_WORDS.fullmatch, _QUOTED.findall(sample)))


def _with_backslashes(sample: list[str], form: Format, name: str, given: str | None, *, has_sep_line: bool = False) -> Format:
    """Choose the backslash mode.  A backslash escapes a quote only if the rows cannot be parsed otherwise."""
    form = replace(form, has_sep_line=has_sep_line, backslashes=given or "plain")
    if given or not any('\\"' in line for line in sample):
        return form
    escaped = replace(form, backslashes="escape", guessed=True)
    return escaped if _malformed(sample, form, name) > _malformed(sample, escaped, name) else form


def _sampled(sample: list[str], form: Format, name: str) -> Iterator[Cells | Malformed]:
    """Yield the rows of a sample, whose last row may be truncated."""
    try:
        found = rows(sample, replace(form, has_sep_line=False, guessed=False), name, Notices())
        yield from (row[1] for row in found if isinstance(row, tuple))
    except InterfaceError:
        yield Malformed("")


def _malformed(sample: list[str], form: Format, name: str) -> int:
    return sum(isinstance(cells, Malformed) for cells in _sampled(sample, form, name))


def _fitness(sample: list[str], form: Format, name: str) -> tuple[float, int]:
    """Return the share of rows that have the most common number of cells, and that number."""
    widths = Counter(
        0 if isinstance(cells, Malformed) else len(cells)
        for cells in _sampled(sample, form, name)
        if isinstance(cells, Malformed) or any(cells)
    )
    if not widths:
        return 0.0, 0
    width, count = max(widths.items(), key=lambda item: (item[1], item[0]))
    return (count / widths.total(), width) if width > 1 else (0.0, width)
