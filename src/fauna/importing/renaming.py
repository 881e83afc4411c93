"""References to the source database in views and stored programs that are imported into a database of another name."""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.link.sql_text import masked_program

_ACCOUNT: Final = r"(?:`_*`|[\w$]+)?@(?:`_*`|[\w$.]+)"  # or a variable
_NAME: Final = re.compile(rf"'_*'|{_ACCOUNT}|(?P<before>\.\s*)?(?P<name>`_*`|[\w$]+)(?=(?P<after>\s*\.)?)")
_TRIGGER: Final = re.compile(r"\bFOR\s+EACH\s+ROW\b", re.IGNORECASE)
_BEFORE_OBJECT: Final = r"\b(?i:FROM|JOIN|INTO|UPDATE|CALL)\s+"


def with_database_renamed(sql: str, old: str, new: str, *, backslash_escapes: bool = True) -> tuple[str, list[str]]:
    """Replace the qualifier `old` by `new`, so that the copy does not read or write the original; return the text and notes.

    `old.x` can also be a column.  The text therefore stays unchanged if anything else in it is named `old`."""
    if not old or old == new:
        return sql, []
    mask, notes = masked_program(sql, backslash_escapes=backslash_escapes), []
    uses = [each for each in _NAME.finditer(mask) if sql[slice(*each.span("name"))] in (old, quote_name(old))]
    is_row = old.lower() in ("old", "new") and _TRIGGER.search(mask)
    if uses and not is_row and all(each["after"] and not each["before"] for each in uses):
        for each in reversed(uses):
            sql = sql[: each.start()] + quote_name(new) + sql[each.end() :]
        notes.append(f"its references to the database {old} now name {new}")
    if re.search(rf"""{_BEFORE_OBJECT if is_row else ""}[`"]?(?<![\w$@.]){re.escape(old)}[`"]?\s*\.""", sql):
        notes.append(f"it may still use the database {old} instead of {new}; check where its definition has `{old}.`")
    return sql, notes
