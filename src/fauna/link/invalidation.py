"""Detection of statements that invalidate prepared statements.

A statement is prepared for the current database, sql_mode and character set. USE, SET and DDL can invalidate it; statements
that only read or write rows, or begin and end transactions, cannot. A procedure runs with its own copy of those settings.
"""

from __future__ import annotations

import re
from typing import Final

from fauna import deferred

_LEADING: Final = r"(?: [\s(] | --[ \t][^\n]*(?:\n|$) | \#[^\n]*(?:\n|$) | /\*(?!M?!)(?:(?!\*/).)*\*/ )*+"
_KEYWORD: Final = deferred.pattern(_LEADING + r"(\w*)", re.VERBOSE | re.DOTALL)
# Unknown keywords invalidate: preparing again costs a round trip, but a stale statement gives a wrong result.
_KEEPS: Final = deferred.pattern(
    _LEADING
    + r"""
    (?: SET \s+ STATEMENT \s+ (?: \w+ \s*=\s* (?: [\w.]+ \b | \? | '[^'\\]*' ) [\s,]* )+? FOR \s+ )?
    (?: (?: SELECT | INSERT | UPDATE | DELETE | REPLACE | WITH | VALUES | CALL | DO | LOAD | SHOW | EXPLAIN | DESCRIBE | DESC
          | BEGIN (?! .* \b ATOMIC \b ) | START | COMMIT | ROLLBACK | SAVEPOINT | RELEASE | KILL | XA ) \b
      | SET \s+ (?: (?:SESSION\s+|LOCAL\s+)?TRANSACTION \b | (?:autocommit\b | @(?!@)) [^,]* $ ) )""",
    re.VERBOSE | re.DOTALL | re.IGNORECASE,
)
NEVER_COMMITS: Final = frozenset(
    {"SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH", "VALUES", "TABLE", "DO", "LOAD", "SHOW", "EXPLAIN", "DESCRIBE",
     "DESC", "SAVEPOINT", "RELEASE", "ROLLBACK"}
)  # fmt: skip
"""The first words of the statements that commit nothing inside a transaction."""
_MAY_CONTAIN_SET: Final = frozenset({"SET", "EXECUTE", "BEGIN", "IF", "CASE", "WHILE", "LOOP", "REPEAT", "FOR", ""})
_SETS_CHARSET: Final = deferred.pattern(
    r"(?:\bSET|,)\s*(?:(?:SESSION|LOCAL)\s|@@(?:(?:session|local)\s*\.)?)?\s*"
    r"(?:(?:NAMES|CHARSET)\b(?!\s*[=,])|CHARACTER[\s_]SET)",
    re.IGNORECASE,
)


def first_keyword(sql: str) -> str:
    """Return a statement's first word in upper case, after comments and parentheses; "" if something else comes first."""
    found = _KEYWORD.match(sql)
    return found[1].upper() if found else ""


def keeps_prepared_valid(sql: str) -> bool:
    """Return whether prepared statements keep their meaning after `sql` runs; False if that is unknown."""
    return _KEEPS.match(sql) is not None


def may_set_charset(sql: str) -> bool:
    """Return whether `sql` looks like SET NAMES or its equivalent, also in a versioned comment or inside another statement."""
    return first_keyword(sql) in _MAY_CONTAIN_SET and not keeps_prepared_valid(sql) and bool(_SETS_CHARSET.search(sql))
