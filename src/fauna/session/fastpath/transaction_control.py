"""The fast path for the usual forms of BEGIN, COMMIT and ROLLBACK, which are recognized without parsing."""

from __future__ import annotations

from typing import Final

from fauna.parser import ast

_STATEMENTS: Final[dict[str, ast.Statement]] = {
    "BEGIN": ast.StartTransaction(),
    "BEGIN WORK": ast.StartTransaction(),
    "START TRANSACTION": ast.StartTransaction(),
    "COMMIT": ast.Commit(),
    "COMMIT WORK": ast.Commit(),
    "ROLLBACK": ast.Rollback(),
    "ROLLBACK WORK": ast.Rollback(),
}
_KNOWN: Final = _STATEMENTS | {f"{words};": statement for words, statement in _STATEMENTS.items()}
WORDS_CHARACTERS_MAX: Final = max(map(len, _KNOWN))


def of_words(text: str) -> ast.Statement | None:
    """Return the statement for a known one- or two-word text in any letter case, or None."""
    found = _KNOWN.get(text)
    return found if found is not None or not text.isascii() else _KNOWN.get(text.upper())
