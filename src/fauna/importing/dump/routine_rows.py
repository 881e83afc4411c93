"""The rows of `mysql.proc` in a dump of all databases, from which FaunaDB creates routines.  Pure."""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.schema import is_reserved
from fauna.foreign import Context, Server, Tree, adapt
from fauna.foreign.collations import converts_as_casts, implied_collations
from fauna.link.exact_definition import unescaped
from fauna.link.sql_text import masked, replaced

_ROW: Final = re.compile(r"\('_*','_*',[^()]*\)")
_VALUE: Final = re.compile(r"'_*'|0x(?:[0-9A-Fa-f]{2})*|NULL")
_DATABASE, _NAME, _PARAMETERS, _BODY, _DATABASE_COLLATION = 0, 1, 8, 10, 18


def with_source_collations(insert: str, version: str) -> tuple[str, list[str]]:
    """Return the INSERT with the source's default collations spelled out, and the names of its routines."""
    names = []

    def adapted(found: re.Match[str]) -> str:
        row = insert[slice(*found.span())]
        literals = [row[slice(*each.span())] for each in _VALUE.finditer(masked(row))]
        if len(literals) <= _DATABASE_COLLATION or is_reserved(_text(literals[_DATABASE])):
            return row
        names.append(_text(literals[_NAME]))
        context = Context(Server(version), collation_of=lambda scope: _text(literals[_DATABASE_COLLATION]))
        for place in (_PARAMETERS, _BODY):
            text = _text(literals[place])
            collated = str(adapt(Tree(text), context, (converts_as_casts, implied_collations))[0])
            if collated != text:
                literals[place] = f"0x{collated.encode('utf-8', 'surrogateescape').hex()}"
        return f"({','.join(literals)})"

    return replaced(insert, _ROW, adapted), names


def _text(literal: str) -> str:
    if literal.startswith("0x"):
        return bytes.fromhex(literal[2:]).decode("utf-8", "surrogateescape")
    return "" if literal == "NULL" else unescaped(literal[1:-1])
