"""The recovery of ENUM and SET members whose four-byte characters the source shows as question marks. Pure."""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.literals import quote_name, quote_plain
from fauna.catalog.schema import Column, Table
from fauna.link.exact_definition import STRING, unescaped
from fauna.link.sql_text import masked

_MEMBERS: Final = re.compile(r"\s+(`_*`) (?:enum|set)\(([^)]*)\)")


def with_known_members(definition: str, ours: Table, doubts: list[str]) -> str:
    """Replace the doubtful members in a CREATE TABLE by the ledger's, where those match, and remove their `doubts`."""
    columns = {quote_name(column.name): column for column in ours.columns}
    for found in reversed(list(_MEMBERS.finditer(mask := masked(definition)))):
        column = columns.get(definition[slice(*found.span(1))])
        literals = list(STRING.finditer(mask, *found.span(2)))
        for place, literal in reversed(list(enumerate(literals))):
            shown = definition[slice(*literal.span())]
            if column is not None and _settles_doubt(column, place, shown, doubts):
                member = quote_plain(column.sql_type.members[place].replace("\\", "\\\\"))
                definition = definition[: literal.start()] + member + definition[literal.end() :]
    return definition


def _settles_doubt(column: Column, place: int, shown: str, doubts: list[str]) -> bool:
    """Remove the doubt about a member if the source would show the ledger's in this way; return whether there was one."""
    if "?" not in shown or place >= len(column.sql_type.members):
        return False
    pattern = "".join([r"\?" if each > "\uffff" else re.escape(each) for each in column.sql_type.members[place]])
    subject = f"the member {shown} of the column {quote_name(column.name)} "
    doubt = next((each for each in doubts if subject in each), None)
    if doubt is None or not re.fullmatch(pattern, unescaped(shown[1:-1])):
        return False
    doubts.remove(doubt)
    return True
