"""Whether a program that only MariaDB understands could get around what only query nodes enforce.

Such a program cannot be parsed, so each of its words counts as the name of every object that has it.
"""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.schema import Catalog, Table, View

_WORD: Final = re.compile(r"\w+")
_WRITING: Final = frozenset({"insert", "update", "delete", "replace", "truncate"})
_BEFORE_RELATIONS: Final = _WRITING | {"from", "table", "tables", "handler", "index"}
_DYNAMIC: Final = "execute"


def is_protected(table: Table) -> bool:
    """Tell whether a table has row policies or secret columns."""
    return table.row_security.enabled or any(column.secret for column in table.columns)


def escaped_table(catalog: Catalog, program: str, *, writes: bool = False) -> Table | None:
    """Return a table whose policies, secret columns or triggers MariaDB may ignore if it runs this text.

    writes: the text is that of a view which is written."""
    programs: list[tuple[str, str, bool]] = []  # a name, a text that it runs, and whether it is a relation's
    for database in catalog.databases.values():
        programs += [(each.name, each.body, False) for each in (*database.procedures.values(), *database.functions.values())]
        for relation in database.relations.values():
            if isinstance(relation, View):
                programs.append((relation.name, relation.mariadb_only or relation.text, True))
            elif isinstance(relation, Table):
                programs += [(relation.name, trigger.body, True) for trigger in relation.triggers if trigger.mariadb_only]
    words = _words(program)

    def is_named(name: str, is_relation: bool) -> bool:
        return _DYNAMIC in words or _words(name) <= words and not (is_relation and _BEFORE_RELATIONS.isdisjoint(words))

    while more := _words(" ".join([text for name, text, is_relation in programs if is_named(name, is_relation)])) - words:
        words |= more
    writes = writes or _DYNAMIC in words or not _WRITING.isdisjoint(words)
    for table in catalog.tables():
        is_guarded = is_protected(table) or writes and not all(trigger.mariadb_only for trigger in table.triggers)
        if is_guarded and is_named(table.name, True):
            return table
    return None


def escaped_by_triggers(catalog: Catalog, table: Table) -> Table | None:
    """Return such a table for the triggers that MariaDB fires for a write.  They see and change the row after all checks."""
    bodies = [trigger.body for trigger in table.triggers if trigger.mariadb_only]
    if not bodies:
        return None
    return table if is_protected(table) else escaped_table(catalog, " ".join(bodies))


def _words(text: str) -> set[str]:
    return set(_WORD.findall(text.casefold()))
