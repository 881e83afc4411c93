"""The usual forms of BEGIN, COMMIT, ROLLBACK and SAVEPOINT, which are recognized without parsing, and their flat paths."""

from __future__ import annotations

from typing import Final

from fauna import deferred
from fauna.parser import ast
from fauna.result import Result
from fauna.result.packets import Replies
from fauna.session.fastpath.flat_path import FlatPath, Path
from fauna.ticket import done_ticket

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
_CHARACTERS_MAX: Final = 100
# Frameworks quote a new name each time, so the parse cache never has these texts.
_SAVEPOINT: Final = deferred.pattern(r"(RELEASE )?SAVEPOINT `([A-Za-z0-9_]{1,64})`")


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


def of_text(text: str) -> ast.Statement | None:
    """Return the statement for a text of either kind, or None."""
    if (found := _KNOWN.get(text)) is not None or len(text) > _CHARACTERS_MAX:
        return found
    text = text.strip(" \t\r\n")
    return of_savepoint(text) or of_words(text)


def begin(flat: FlatPath, statement: ast.Statement, args: object, replies: Replies | None) -> bytes | Result | None:
    """Run BEGIN outside a transaction."""
    transactions = flat.transactions
    if transactions.explicit or transactions.current is not None or not flat.may_write or flat.session.instance.audit.rules.on:
        return None
    transactions.begin()
    flat.counts["Com_begin"] += 1
    return flat.ok(replies, None)


def end(flat: FlatPath, statement: ast.Statement, args: object, replies: Replies | None) -> bytes | Result | None:
    """Run COMMIT or ROLLBACK."""
    transactions, instance, ticket = flat.transactions, flat.session.instance, None
    if not flat.may_write or instance.audit.rules.on or instance.variables.values["read_only"]:
        return None
    if flat.inline and transactions.takes_long:
        return None
    if type(statement) is ast.Commit:
        ticket = transactions.commit()
        flat.counts["Com_commit"] += 1
    else:
        transactions.rollback()
        flat.counts["Com_rollback"] += 1
    transactions.next.clear()
    return flat.ok(replies, None if ticket is done_ticket() else ticket)


def savepoint(
    flat: FlatPath, statement: ast.Savepoint | ast.ReleaseSavepoint, args: object, replies: Replies | None
) -> bytes | Result | None:
    """Run SAVEPOINT or RELEASE SAVEPOINT."""
    if not flat.may_write or flat.session.instance.audit.rules.on:
        return None
    if type(statement) is ast.Savepoint:
        flat.transactions.savepoint(statement.name)
        flat.counts["Com_savepoint"] += 1
    else:
        flat.transactions.release(statement.name)
        flat.counts["Com_release_savepoint"] += 1
    return flat.ok(replies, None)


PATHS: Final[dict[type, Path]] = {
    ast.StartTransaction: begin, ast.Commit: end, ast.Rollback: end, ast.Savepoint: savepoint, ast.ReleaseSavepoint: savepoint,
}  # fmt: skip
"""The flat paths of the statements that `of_text` returns."""
