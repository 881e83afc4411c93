"""The file layout given by the FIELDS, LINES and IGNORE clauses of LOAD DATA."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Layout:
    """characters  for each field of a line: whether characters of several bytes are looked for in it, as they are for a
                text column; where not, each byte may be a separator
    field_end, line_end, line_start   separators, '' for none; never the same field_end and line_end
    quote, escape                     one character each, or ''
    skipped     lines at the beginning that are left out
    widths      of each field, when they stand side by side without a separator; row_size: of all of them
    """

    characters: tuple[bool, ...]
    field_end: str = "\t"
    line_end: str = "\n"
    line_start: str = ""
    quote: str = ""
    escape: str = "\\"
    skipped: int = 0
    widths: tuple[int, ...] = ()
    row_size: int = 0
