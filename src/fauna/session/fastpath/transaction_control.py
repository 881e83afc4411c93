"""The fast path for the usual forms of BEGIN, COMMIT, ROLLBACK and SAVEPOINT, which are recognized without parsing."""

from __future__ import annotations

import re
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
# Frameworks quote a new name each time, so the parse cache never has these texts.
_SAVEPOINT: Final = re.compile(r"(RELEASE )?SAVEPOINT `([A-Za-z0-9_]{1,64})`")


def of_savepoint(text: str) -> ast.Statement | None:
    """Return the statement for a text that sets or releases a savepoint with a plain quoted name, or None."""
    found = _SAVEPOINT.fullmatch(text)
    if found is None:
        return None
    return ast.ReleaseSavepoint(found[2]) if found[1] else ast.Savepoint(found[2])


def of_words(text: str) -> ast.Statement | None:
    """Return the statement for a known one- or two-word text in any letter case, or None."""
    found = _KNOWN.get(text)
    return found if found is not None or not text.isascii() else _KNOWN.get(text.upper())
