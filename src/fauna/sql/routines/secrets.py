"""The ENCRYPTED columns that a stored function may return, judged by the names in its body."""

from __future__ import annotations

from functools import lru_cache
from typing import Literal, NamedTuple

from fauna.catalog.schema import Catalog, Column, Procedure, Table, View
from fauna.parser import ast, parse_body, parse_flags_of
from fauna.parser.trees import walk

_Kind = Literal["", "FUNCTION", "PROCEDURE"]


class _Names(NamedTuple):
    """The names in a text.  objects: the kind, database and name of each relation and routine; columns: "*" stands for all."""

    objects: frozenset[tuple[_Kind, str | None, str]]
    columns: frozenset[str]


def encrypted_columns_read(catalog: Catalog, function: Procedure) -> list[tuple[Table, Column]]:
    """Return the ENCRYPTED columns that the function names, itself or through views and other routines."""
    found: list[tuple[Table, Column]] = []
    readers: list[Procedure | View] = [function]
    for reader in readers:  # the list grows
        names = _names_in(reader.text, "") if isinstance(reader, View) else _names_in(reader.body, reader.sql_mode)
        for kind, schema, name in names.objects:
            schema = schema or reader.schema
            named = catalog.routine(kind, schema, name) if kind else catalog.relation(schema, name)
            if isinstance(named, Table):
                found += [(named, c) for c in named.columns if c.is_encrypted and names.columns & {"*", c.name.lower()}]
            elif isinstance(named, (Procedure, View)) and named not in readers:
                readers.append(named)
    return found


@lru_cache(maxsize=512)
def _names_in(text: str, sql_mode: str) -> _Names:
    nodes = list(walk(parse_body(text, parse_flags_of(sql_mode))))
    objects: list[tuple[_Kind, str | None, str]]
    objects = [("", each.table.schema, each.table.name) for each in nodes if isinstance(each, ast.NamedTable)]
    objects += [("FUNCTION", each.schema, each.name) for each in nodes if isinstance(each, ast.Call)]
    called = [(None, *each.name) for each in nodes if isinstance(each, ast.CallProcedure)]
    objects += [("PROCEDURE", parts[-2], str(parts[-1])) for parts in called]
    columns = [each.parts[-1].lower() for each in nodes if isinstance(each, ast.Name)]
    return _Names(frozenset(objects), frozenset([*columns, *["*" for each in nodes if isinstance(each, ast.Star)]]))
