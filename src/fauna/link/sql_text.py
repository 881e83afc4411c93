"""Search and replacement in SQL text that skip strings, quoted names and plain comments."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

from fauna.link.exceptions import ProgrammingError

_NAME: Final = re.compile(r"(?:(`(?:[^`]|``)+`|[^`.]+)\.)?(`(?:[^`]|``)+`|[^`.]+)")
_MYSQL_QUOTED: Final = re.compile(
    r"""'(?:[^'\\]++|\\.|'')*+(?:'|\\?\Z)|"(?:[^"\\]++|\\.|"")*+(?:"|\\?\Z)"""  # a text may be cut inside a string
    r"""|`(?:[^`]++|``)*+`|(?:--(?=\s)|#)[^\n]*|/\*(?!M?!).*?\*/""",
    re.DOTALL,
)
_QUOTED_WITHOUT_ESCAPES: Final = re.compile(r"""'(?:[^']++|'')*+'|"(?:[^"]++|"")*+"|""" + _MYSQL_QUOTED.pattern, re.DOTALL)


def masked(sql: str, quoted: re.Pattern[str] = _MYSQL_QUOTED) -> str:
    """Return a text of the same length, with underscores inside quotes and spaces in place of comments."""

    def mask(found: re.Match[str]) -> str:
        text = found[0]
        return " " * len(text) if text[0] in "-/#" else (text[0] + "_" * (len(text) - 2) + text[-1])[: len(text)]

    return quoted.sub(mask, sql)


def masked_program(sql: str, *, backslash_escapes: bool) -> str:
    """Mask a stored program, which keeps the quoting rules of its own sql_mode."""
    return masked(sql, _MYSQL_QUOTED if backslash_escapes else _QUOTED_WITHOUT_ESCAPES)


def replaced(sql: str, pattern: re.Pattern[str], replacement: Callable[[re.Match[str]], str]) -> str:
    """Like `re.sub`, but `pattern` and `replacement` see the masked text; `sql[found.start() : found.end()]` is the original."""
    parts, at = [], 0
    for found in pattern.finditer(masked(sql)):
        parts += [sql[at : found.start()], replacement(found)]
        at = found.end()
    return "".join(parts) + sql[at:]


def name_parts(name: str, what: str) -> list[str]:
    """Split `name` or `database.name`, each plain or between backticks, into its unquoted parts."""
    match = _NAME.fullmatch(name) if isinstance(name, str) else None
    if match is None:
        raise ProgrammingError(0, f"{name!r} is not a valid {what} name")
    return [part[1:-1].replace("``", "`") if part.startswith("`") else part.strip() for part in match.groups() if part]


def group_end(mask: str, start: int) -> int:
    """Return the position after the parenthesis that closes the first one from `start` on."""
    depth = 0
    for found in re.compile(r"[()]").finditer(mask, start):
        depth += 1 if found[0] == "(" else -1
        if not depth:
            return found.end()
    return len(mask)
