"""Which statements leave alone what the statements after them mean.

A statement is prepared for the database, the sql_mode and the character set of its moment.  USE, SET and definitions change
those; what only reads or writes rows, or begins and ends transactions, does not.  A procedure runs in a copy of them.
"""

from __future__ import annotations

import re
from typing import Final

# Unknown words change something: to prepare again costs one round trip, to trust a statement that is out of date a wrong answer.
_KEEPS: Final = re.compile(
    r"""(?: [\s(] | --[ \t][^\n]*(?:\n|$) | \#[^\n]*(?:\n|$) | /\*(?!M?!)(?:(?!\*/).)*\*/ )*+
    (?: (?: SELECT | INSERT | UPDATE | DELETE | REPLACE | WITH | VALUES | CALL | DO | LOAD | SHOW | EXPLAIN | DESCRIBE | DESC
          | BEGIN | START | COMMIT | ROLLBACK | SAVEPOINT | RELEASE | KILL | XA ) \b
      | SET \s+ (?: STATEMENT \b | (?:SESSION\s+|LOCAL\s+)?TRANSACTION \b | (?:autocommit\b | @(?!@)) [^,]* $ ) )""",
    re.VERBOSE | re.DOTALL | re.IGNORECASE,
)


def keeps_meanings(sql: str) -> bool:
    """Whether what was prepared before `sql` runs means the same afterwards; False when it is not known."""
    return _KEEPS.match(sql) is not None
