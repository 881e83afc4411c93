"""Name lookups in information_schema: conditions rewritten so that its virtual tables receive them.

In MariaDB, `TABLE_NAME = 'users'` is an exact lookup if it is a term of WHERE and the other side is the same for all rows;
elsewhere it compares by the column's collation.  `TABLE_NAME LIKE 'a%'` means the same everywhere, but SQLite would not pass
it to the virtual table.
"""

from __future__ import annotations

from collections.abc import Mapping

from fauna.ir.expressions import ColumnRef, InfoSource, JoinSource, Op, Source, Typed, all_of, conjuncts, is_fixed
from fauna.ir.operations import CallbackFunction
from fauna.sql import fauna_schema
from fauna.sql.information_schema.name_filters import COLUMNS, NAMED
from fauna.sqltypes import BOOL_TYPE


def info_source(name: str, alias: str, columns: tuple[str, ...], definer: str) -> InfoSource:
    """Return the row source for a table of information_schema or of `fauna`."""
    if name not in fauna_schema.COLUMNS:
        return InfoSource(name, alias, columns, "TABLE", definer)
    return InfoSource(name, alias, columns, "STREAM" if name in fauna_schema.STREAMED else "LIST", definer)


def with_lookups(where: Typed, source: Source | None) -> Typed:
    """Return `where` with lookup terms for its conditions on names in `source`."""
    tables = dict(_info_tables(source)) if source is not None else {}
    if not tables:
        return where
    found = [each for term in conjuncts(where) if (each := _lookup(term, tables)) is not None]
    return all_of([where, *found]) if found else where


def _info_tables(source: Source) -> list[tuple[str, str]]:
    if isinstance(source, JoinSource):
        return [*_info_tables(source.left), *_info_tables(source.right)]
    return [(source.alias, source.name)] if isinstance(source, InfoSource) else []


def _lookup(term: Typed, tables: Mapping[str, str]) -> Op | None:
    if not isinstance(term, Op) or len(term.args) != 2:
        return None
    column, other = term.args
    if term.name == "=" and not isinstance(column, ColumnRef):
        column, other = other, column
    if not isinstance(column, ColumnRef) or column.source not in tables or not is_fixed(other):
        return None
    if term.name in ("=", "IN") and column.name in NAMED.get(tables[column.source], ()):
        return Op(BOOL_TYPE, False, "NAMED", (column, other), CallbackFunction("is_named"))
    if term.name == "LIKE" and column.name in COLUMNS:
        return Op(BOOL_TYPE, False, "NAMED", (column, other), CallbackFunction("is_like"))
    return None
