"""The names whose presence marks a statement that may contain the value of a HASHED or ENCRYPTED column."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from fauna.catalog.schema import Catalog, Table, View

WORD: Final = re.compile(r"\w+")
_latest: list[tuple[Catalog, frozenset[str]]] = []
"""The last result, with its catalog, which is immutable."""


def secret_names(catalog: Catalog, temporaries: Iterable[Table] = ()) -> frozenset[str]:
    """Return the names of secret columns, of their tables, and of the views, routines and tables with triggers that reach them.

    Each name is represented by its longest word, in lower case.  temporaries: the session's own tables."""
    own = [table for table in temporaries if any(column.secret for column in table.columns)]
    if own:
        return _collect(catalog, own)
    for known, names in _latest[:1]:
        if known is catalog:
            return names
    names = _collect(catalog)
    _latest[:] = [(catalog, names)]
    return names


def _collect(catalog: Catalog, temporaries: Iterable[Table] = ()) -> frozenset[str]:
    names: set[str] = set()
    for table in (*catalog.tables(), *temporaries):
        secret = [_word(column.name) for column in table.columns if column.secret]
        if secret:
            names |= {_word(table.name), *secret}
    if not names:
        return frozenset()
    words = [(_word(name), set(_words(text))) for name, text in _bodies(catalog)]
    while found := {name for name, named in words if name not in names and not names.isdisjoint(named)}:
        names |= found
    return frozenset(names)


def _words(text: str) -> list[str]:
    """Split a text into the words that `secret_names` may contain."""
    return [word.lower() for word in WORD.findall(text)]


def _word(name: str) -> str:
    return max(_words(name), key=len, default=name)


def _bodies(catalog: Catalog) -> list[tuple[str, str]]:
    """List the stored SQL texts, each with the name by which a statement runs it."""
    found: list[tuple[str, str]] = []
    for database in catalog.databases.values():
        found += [(name, each.body) for name, each in (*database.procedures.items(), *database.functions.items())]
        for relation in database.relations.values():
            if isinstance(relation, View):
                found.append((relation.name, relation.text))
            elif isinstance(relation, Table):
                found += [(relation.name, trigger.body) for trigger in relation.triggers]
    return found
