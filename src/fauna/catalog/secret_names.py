"""Names by which a statement is known that may hold the value of a HASHED or ENCRYPTED column."""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.schema import Catalog, View

WORD: Final = re.compile(r"\w+")


def secret_names(catalog: Catalog) -> frozenset[str]:
    """Of these columns, of their tables, and of views and procedures that name those; in lower case."""
    names: set[str] = set()
    for table in catalog.tables():
        secret = [column.name.lower() for column in table.columns if column.secret]
        if secret:
            names |= {table.name.lower(), *secret}
    if not names:
        return frozenset()
    texts = [
        (relation.name.lower(), relation.text)
        for database in catalog.databases.values() for relation in database.relations.values() if isinstance(relation, View)
    ]  # fmt: skip
    texts += [
        (name, each.body)
        for database in catalog.databases.values() for name, each in (*database.procedures.items(), *database.functions.items())
    ]  # fmt: skip
    words = [(name, {word.lower() for word in WORD.findall(text)}) for name, text in texts]
    while found := {name for name, named in words if name not in names and not names.isdisjoint(named)}:
        names |= found
    return frozenset(names)
