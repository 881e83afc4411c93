"""Statement text that the query node and a data node read alike.  Pure.

Privileges and row policies are checked on the query node's reading, so a data node never gets a comment: it would decide by its
own version which executable comments belong to the statement.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache
from typing import Final

from fauna.errors import unsupported
from fauna.parser import parse_full
from fauna.parser.deparse import quote_name
from fauna.parser.lexer import (
    ANSI_QUOTES,
    AROUND,
    ERROR,
    NO_BACKSLASH_ESCAPES,
    VARIABLE,
    WORD,
    string_pattern,
    tokenize,
    without_executable_marks,
)
from fauna.parser.raw_text import is_text

_COMMENT: Final = re.compile(r"(?:--|#)[^\n]*+|/\*(?!M?!).*?\*/", re.S)
_QUERY_START: Final = re.compile(r"[\s(]*+(?:SELECT|WITH)\b", re.I)
_ESCAPED_NON_ASCII: Final = re.compile(r"\\[^\x00-\x7f]")
_NAME_BYTES_MAX: Final = 255
Span = tuple[int, int]


def may_have_comments(text: str) -> bool:
    """Check quickly for comments; only False is certain."""
    return "/*" in text or "#" in text or "--" in text


def without_comments(text: str, flags: int) -> str:
    """Remove the comments of one statement, and keep the content of the executable ones that this version runs.

    A result column whose name contains a comment gets that name as an alias."""
    comments = _comments(text, flags) if may_have_comments(text) else []
    if not comments:
        return text
    edits = list(_blanks(text, comments))
    plain = _edited(text, edits)
    if _QUERY_START.match(plain) and any(_may_be_in_name(text, each) for each in comments):
        plain = _edited(text, edits + _aliases(text, flags, comments))
    if may_have_comments(plain) and _comments(plain, flags):
        raise unsupported("a comment in this position, on a cluster; remove the statement's comments")
    return plain if plain.strip(AROUND) else "DO 0"


def _blanks(text: str, comments: list[Span]) -> Iterator[tuple[int, int, str]]:
    """Yield the edits that blank the comments.  Minus signs before one are spaced out, because `-- ` would begin a comment."""
    position = 0
    for start, end in comments:
        first = start
        while first > position and text[first - 1] == "-":
            first -= 1
        yield first, end, "- " * (start - first) or " "
        position = end


def _edited(text: str, edits: list[tuple[int, int, str]]) -> str:
    pieces: list[str] = []
    position = 0
    for start, end, replacement in sorted(edits):
        pieces += text[position:start], replacement
        position = end
    return "".join(pieces) + text[position:]


@cache
def _until_comment(flags: int) -> re.Pattern[str]:
    single, name = string_pattern("'", flags), string_pattern("`", NO_BACKSLASH_ESCAPES)
    double = string_pattern('"', NO_BACKSLASH_ESCAPES if flags & ANSI_QUOTES else flags)
    return re.compile(rf"(?:[^'\"`#/-]++|{single}|{double}|{name}|-(?!-(?:[\x00-\x20]|\Z))|/(?!\*))*+", re.S)


def _comments(text: str, flags: int) -> list[Span]:
    """Find comments without the lexer where possible: the text may be a dump's INSERT of many megabytes."""
    skip = _until_comment(flags & (ANSI_QUOTES | NO_BACKSLASH_ESCAPES)).match
    found: list[Span] = []
    position = 0
    while (passed := skip(text, position)) is not None and passed.end() < len(text):
        comment = _COMMENT.match(text, passed.end())
        if comment is None:
            return _between_tokens(text, flags)
        found.append(comment.span())
        position = comment.end()
    return found


def _between_tokens(text: str, flags: int) -> list[Span]:
    """Find the gaps that are more than white space.  Error 1064 for a text that the lexer cannot read."""
    found: list[Span] = []
    position = 0
    for token in tokenize(text, flags):
        if token.kind == ERROR:
            parse_full(text, flags)
            raise unsupported("a statement that the query node cannot parse")
        if text[position : token.start].strip(AROUND):
            found.append((position, token.start))
        position = token.end
    return found


def _may_be_in_name(text: str, comment: Span) -> bool:
    before, after = text[: comment[0]].strip(), text[comment[1] :].strip(AROUND)
    return bool(before and after) and before.upper() != "SELECT"


def _aliases(text: str, flags: int, comments: list[Span]) -> list[tuple[int, int, str]]:
    aliases, tokens = [], tokenize(text, flags)
    for start, end in dict.fromkeys(parse_full(text, flags).naming_spans):
        if any(start < first < end for first, _ in comments):
            name = without_executable_marks(text, tokens, start, end).encode("utf-8", "replace")[:_NAME_BYTES_MAX]
            aliases.append((end, end, f" AS {quote_name(name.decode('utf-8', 'ignore'))}"))
    return aliases


def must_have_plain_names(text: str, flags: int) -> None:
    """Refuse unquoted names with other characters than letters: in latin1 and its like a data node reads some as white space."""
    for token in tokenize(text, flags):
        source = text[token.start : token.end]
        unquoted = token.kind == WORD or token.kind == VARIABLE and source[1] not in "`'\""
        if unquoted and not all(char.isascii() or char.isalnum() for char in source):
            raise unsupported(
                "unquoted names with spaces or symbols in this character set, on a cluster; quote the names with backticks"
            )


def may_split_characters(text: str) -> bool:
    """Return whether a data node may pair the bytes of a text in Big5, GBK or Shift JIS differently than the query node.

    Its backslash escapes one byte, not one character, and an invalid byte can swallow the quote or backslash after it."""
    return _ESCAPED_NON_ASCII.search(text) is not None or not is_text(text)
