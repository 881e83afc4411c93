"""The databases that a statement of a script writes to by qualified names, such as `DROP TABLE shop.orders`."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from fauna.link.sql_text import masked

_HEAD_CHARS: Final = 1 << 16
_WRITE: Final = re.compile(
    r"(?:\s|/\*M?!\d*)*(?:INSERT|REPLACE|UPDATE|DELETE|TRUNCATE|CREATE|ALTER|DROP|RENAME|LOCK)\b", re.IGNORECASE
)
# The targets of a statement come before these.
_AFTER_TARGETS: Final = re.compile(r"\(|\b(?:VALUES?|SET|AS|SELECT|WHERE|ON|LIKE|JOIN|USING|ORDER)\b", re.IGNORECASE)
_QUALIFIER: Final = re.compile(r"""(?<![\w$@.])(`_+`|"_+"|(?!\d+\b)[\w$]+)\s*\.(?=\s*[`"\w$])""")
_OF_TABLE: Final = re.compile(r"\b(?:TRIGGER|INDEX)\s", re.IGNORECASE)
_ON_TABLE: Final = re.compile(rf"(?:USING\s+\w+\s+)?ON\s*{_QUALIFIER.pattern}", re.IGNORECASE)
_DEFINER: Final = re.compile(r"@[\w.%-]+")


class Qualifier(NamedTuple):
    """A database name, and its position in the statement."""

    database: str
    start: int
    end: int


def qualifiers_of_targets(sql: str) -> list[Qualifier]:
    mask = masked(sql[:_HEAD_CHARS])
    verb = _WRITE.match(mask)
    if verb is None:
        return []
    after = _AFTER_TARGETS.search(mask, verb.end())
    head = _DEFINER.sub(lambda host: " " * len(host[0]), mask[: after.start() if after else len(mask)])
    qualifiers = list(_QUALIFIER.finditer(head, verb.end()))
    if _OF_TABLE.search(head) and (table := _ON_TABLE.match(mask, len(head))):
        qualifiers.append(table)
    found = []
    for each in qualifiers:
        name = sql[each.start(1) : each.end(1)]
        found.append(Qualifier(name[1:-1].replace(name[0] * 2, name[0]) if name[0] in '`"' else name, *each.span(1)))
    return found
