"""Translation of `%s` and `%(name)s` placeholders to `?` and positional values.

Each text is scanned once and cached, because applications repeat the same few texts. Quoted strings, quoted names and
comments are left alone (except for `%%`, which pyformat turns into `%` everywhere), so `DATE_FORMAT(d, '%H:%i:%s')` needs no
doubling. A `?` outside quotes is a placeholder too.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from fauna import deferred
from fauna.bounded_cache import BoundedCache
from fauna.link.exceptions import ProgrammingError
from fauna.nodes import immutable

Params = Sequence[Any] | Mapping[str, Any] | None

CACHED_MAX: Final = 4096
_OTHER_TOKENS: Final = r"`[^`]*`|--[ \t\n][^\n]*|\#[^\n]*|/\*.*?\*/"
_PLACEHOLDERS: Final = r"%\((?P<name>[^)]*)\)s|(?P<mark>%s|\?)|(?P<percent>%%)"
_TOKEN: Final = deferred.pattern(
    rf"""(?P<quoted>'(?:[^'\\]|\\.|'')*'|"(?:[^"\\]|\\.|"")*"|{_OTHER_TOKENS})|{_PLACEHOLDERS}""", re.S
)
_TOKEN_WITHOUT_ESCAPES: Final = deferred.pattern(rf"""(?P<quoted>'[^']*'|"[^"]*"|{_OTHER_TOKENS})|{_PLACEHOLDERS}""", re.S)


@immutable
class Statement:
    """A statement text with its placeholders located.

    text      the text with `?` for each placeholder
    parts     the text between the placeholders; there is one more part than placeholders
    names     the placeholders' names, or None if they are positional
    """

    text: str
    parts: tuple[str, ...]
    names: tuple[str, ...] | None

    @property
    def count(self) -> int:
        return len(self.parts) - 1


_cache: BoundedCache[str, Statement] = BoundedCache(CACHED_MAX)


def statement_of(sql: str, *, escapes: bool = True) -> Statement:
    """Return the scanned form of `sql`, from the cache if possible.  `escapes` is false under NO_BACKSLASH_ESCAPES."""
    if not escapes and "\\" in sql:
        return _scan(sql, _TOKEN_WITHOUT_ESCAPES)
    found = _cache.get(sql)
    if found is None:
        found = _scan(sql, _TOKEN)
        _cache.put(sql, found)
    return found


def _scan(sql: str, tokens: re.Pattern[str]) -> Statement:
    parts: list[str] = []
    names: list[str] = []
    marks = start = 0
    current = ""
    for token in tokens.finditer(sql):
        current += sql[start : token.start()]
        start = token.end()
        if token["quoted"] is not None:
            current += token["quoted"].replace("%%", "%")
        elif token["percent"] is not None:
            current += "%"
        else:
            parts.append(current)
            current = ""
            if token["name"] is None:
                marks += 1
            else:
                names.append(token["name"])
    parts.append(current + sql[start:])
    if marks and names:
        raise ProgrammingError(0, "cannot mix %s and %(name)s placeholders in one statement")
    return Statement("?".join(parts), tuple(parts), tuple(names) if names else None)


def arrange(statement: Statement, params: Any) -> tuple[str, Sequence[Any]]:
    """Return the text to send and its values in order. A list among the values expands to `(?, ?, …)`, for IN."""
    values = in_order(statement, params)
    for value in values:
        if isinstance(value, (list, tuple, set, frozenset)):
            return _expanded(statement, values)
    return statement.text, values


def in_order(statement: Statement, params: Any) -> Sequence[Any]:
    """Return the value of each placeholder."""
    values: Sequence[Any]
    if isinstance(params, (tuple, list)):
        if statement.names is not None and params:
            raise ProgrammingError(0, "the statement has %(name)s placeholders, so the parameters must be a mapping")
        values = params
    elif isinstance(params, Mapping):
        values = _by_name(statement, params)
    else:
        values = (params,)
    if len(values) != len(statement.parts) - 1:
        raise ProgrammingError(0, f"the statement has {statement.count} placeholders, but {len(values)} values were given")
    return values


def _by_name(statement: Statement, params: Mapping[str, Any]) -> Sequence[Any]:
    if statement.names is None:
        if statement.count:
            raise ProgrammingError(0, "the statement has %s placeholders, so the parameters must be a sequence")
        return ()
    missing = [name for name in statement.names if name not in params]
    if missing:
        raise ProgrammingError(0, f"no value for %({missing[0]})s")
    return [params[name] for name in statement.names]


def must_have_items(values: Collection[Any]) -> None:
    if not values:
        raise ProgrammingError(0, "an empty list cannot be represented in SQL; omit the condition instead")


def _expanded(statement: Statement, values: Sequence[Any]) -> tuple[str, Sequence[Any]]:
    text = [statement.parts[0]]
    flat: list[Any] = []
    for value, part in zip(values, statement.parts[1:], strict=True):
        if isinstance(value, (list, tuple, set, frozenset)):
            must_have_items(value)
            flat.extend(value)
            text.append("(" + ", ".join("?" * len(value)) + ")")
        else:
            flat.append(value)
            text.append("?")
        text.append(part)
    return "".join(text), flat
