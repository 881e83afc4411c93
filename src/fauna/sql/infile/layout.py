"""The file layout given by the FIELDS, LINES and IGNORE clauses of LOAD DATA."""

from __future__ import annotations

from fauna.nodes import immutable


@immutable
class Layout:
    """The layout of a LOAD DATA file.

    characters  for each field, whether multibyte characters are recognized, as for a text column; otherwise any byte may be a
                separator
    field_end, line_end, line_start   the separators, '' for none; field_end and line_end always differ
    quote, escape   one character each, or ''
    skipped     the number of leading lines to skip
    widths      the width of each field in a fixed-width file; row_size: their total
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
