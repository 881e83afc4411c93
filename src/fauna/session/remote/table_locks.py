"""LOCK TABLES on a cluster. MariaDB holds the locks, so they exclude the clients of all query nodes."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from fauna.catalog.mariadb import is_on_server
from fauna.catalog.schema import Catalog, Table, View
from fauna.parser import ast
from fauna.parser.deparse import quote_name
from fauna.parser.lexer import ANSI_QUOTES, NO_BACKSLASH_ESCAPES, QUOTED, WORD, tokenize
from fauna.session.instance.table_locks import Accesses, TableKey

_READINGS: Final = (0, ANSI_QUOTES, NO_BACKSLASH_ESCAPES, ANSI_QUOTES | NO_BACKSLASH_ESCAPES)
_USES_SEQUENCE: Final = re.compile(r"\b(?:next|last|set)val\(")


def lock_clauses(catalog: Catalog, wanted: Accesses, statement: ast.LockTables, database: str | None) -> list[str]:
    """Return the items of MariaDB's LOCK TABLES: the client's aliases, and by name each table that a plan may need."""
    locks = {(*key, key[1]): writes for key, writes in _with_indirect_tables(catalog, wanted).items()}
    for named, kind in statement.tables:
        key = named.table.schema or database or "", named.table.name
        if named.alias and key in wanted:
            locks = {each: writes for each, writes in locks.items() if (each[0], each[2]) != (key[0], named.alias)}
            locks[(*key, named.alias)] = kind == "WRITE"
    return [
        f"{quote_name(schema)}.{quote_name(name)} AS {quote_name(alias)} {'WRITE' if writes else 'READ'}"
        for (schema, name, alias), writes in locks.items()
        if (relation := catalog.relation(schema, name)) is not None
        if not isinstance(relation, View) or is_on_server(catalog, relation)
    ]


def _with_indirect_tables(catalog: Catalog, wanted: Accesses) -> dict[TableKey, bool]:
    """Add write locks on what triggers and defaults may use, and read locks for the functions in views and policies."""
    read = _reached(catalog, [function for key in wanted for function in _functions_of(catalog, key)])
    written = _reached(catalog, [key for key, writes in wanted.items() if writes])
    return {**dict.fromkeys(read, False), **wanted, **dict.fromkeys(written, True)}


def _functions_of(catalog: Catalog, key: TableKey) -> list[TableKey]:
    """Return the stored functions that a view, or a table's policies, may call."""
    relation = catalog.relation(*key)
    texts = [relation.text] if isinstance(relation, View) else []
    if isinstance(relation, Table) and relation.row_security.enabled:
        texts = [text for policy in relation.row_security.policies for text in policy.texts]
    return [named for text in texts for named in _names(text, key[0]) if catalog.routine("FUNCTION", *named) is not None]


def _reached(catalog: Catalog, waiting: list[TableKey]) -> Iterator[TableKey]:
    """Yield the tables and views that these objects name, directly or not. Like MariaDB, ignore which statements run."""
    seen = set()
    while waiting:
        key = waiting.pop()
        if key not in seen:
            seen.add(key)
            for named in [named for body in _bodies(catalog, key) for named in _names(body, key[0])]:
                if catalog.relation(*named) is not None:
                    yield named
                waiting.append(named)


def _bodies(catalog: Catalog, key: TableKey) -> Iterator[str]:
    relation = catalog.relation(*key)
    if isinstance(relation, Table):
        yield from [trigger.body for trigger in relation.triggers]
        yield from [column.default_expr for column in relation.columns if _USES_SEQUENCE.search(column.default_expr)]
    elif isinstance(relation, View):
        yield relation.text
    yield from [routine.body for routine in (catalog.procedure(*key), catalog.routine("FUNCTION", *key)) if routine is not None]


def _names(body: str, schema: str) -> Iterator[TableKey]:
    """Yield each name in a text, alone and qualified by the name before it, whatever sql_mode the text has."""
    for flags in _READINGS if "\\" in body or '"' in body else (0,):
        names = [str(token.value) for token in tokenize(body, flags) if token.kind in (WORD, QUOTED)]
        yield from [(schema, name) for name in names]
        yield from pairwise(names)
