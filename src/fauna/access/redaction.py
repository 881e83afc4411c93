"""Statement text as others may see it: without the secrets that are in it.

One way for the process list, the audit trail and what errors quote: by the lexer, as the server itself read the text."""

from __future__ import annotations

import re
from collections.abc import Set
from typing import Final, Literal

from fauna.catalog.schema import MASK
from fauna.catalog.secret_names import WORD
from fauna.errors import SqlError
from fauna.parser.lexer import DECIMAL, ERROR, FLOAT, INTEGER, LITERALS, OP, STRING, VARIABLE, Token, tokenize

Hidden = Literal["passwords", "strings", "values"]
"""What must not be seen: strings that stand where passwords do, all strings, or numbers too."""
READ_MAX: Final = 65_536
"""Characters of a text that are looked at, and shown where something is hidden."""
_TELLS_PASSWORD: Final = re.compile(r"\b(?:IDENTIFIED|PASSWORD)\b", re.I)
_BEFORE_NAMES: Final = frozenset({"USER", "ROLE", "FOR", "TO", "FROM", "EXISTS"})
_HIDDEN: Final = {"passwords": LITERALS, "strings": LITERALS - {INTEGER, DECIMAL, FLOAT}, "values": LITERALS}


def secrets_in(text: str, names: Set[str] = frozenset()) -> Hidden | None:
    """What a statement may tell: the value of a secret column, a password, or nothing.  names: in lower case, see
    `catalog.secret_names`."""
    if names and (len(text) > READ_MAX or any(word.lower() in names for word in WORD.findall(text))):
        return "values"
    return "passwords" if _TELLS_PASSWORD.search(text) else None


def without_secrets(text: str, flags: int, names: Set[str] = frozenset()) -> str:
    """As it is when it tells nothing.  flags: of the lexer, for whose text it is."""
    hidden = secrets_in(text, names)
    return text if hidden is None else without(hidden, text, flags)


def masked(text: str, flags: int, *, hidden: Hidden, characters_max: int) -> str:
    """The text, cut to its first characters, for who has to hide something whatever the text seems to tell."""
    if hidden != "passwords" or _TELLS_PASSWORD.search(text):
        text = without(hidden, text, flags)
    return text if len(text) <= characters_max else text[:characters_max]


def without(hidden: Hidden, text: str, flags: int) -> str:
    """flags: of the lexer, which reads it as the server did: a quote in a comment, or after a backslash, must not turn round what
    is text and what is not."""
    text = text[:READ_MAX]
    try:
        tokens = tokenize(text, flags)
    except (SqlError, ValueError):
        return MASK
    parts: list[str] = []
    end = 0
    for at, token in enumerate(tokens):
        if token.start > end:
            parts.append(" ")  # comments go: anything may stand there
        end = token.end
        if token.kind == ERROR:  # such as a quote that never closes
            parts.append(MASK)
            break
        is_secret = token.kind in _HIDDEN[hidden] and not (hidden == "passwords" and _is_name(tokens, at))
        parts.append(f"'{MASK}'" if is_secret else text[token.start : token.end])
    return "".join(parts).strip()


def _is_name(tokens: list[Token], at: int) -> bool:
    """Whether it is a user's or a role's."""
    if tokens[at].kind != STRING:
        return False
    after = tokens[at + 1]
    is_before_host = after.kind == VARIABLE or after.kind == OP and after.key == "@"
    return is_before_host or at > 0 and tokens[at - 1].key in _BEFORE_NAMES
