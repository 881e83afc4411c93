"""The further sort keys with which the pages of ORDER BY … LIMIT neither repeat nor skip rows.

MariaDB returns rows with equal values in an order that depends on the limit.  The added keys make the order total.  They continue
an index that serves the query's own order, so that MariaDB can still stop early.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import ROW_KEY
from fauna.catalog.schema import Index, Table
from fauna.parser import ast

_LAST_LIMIT: Final = re.compile(r"\bLIMIT\s+[\d?]+(\s*,\s*[\d?]+|\s+OFFSET\s+[\d?]+)?(\s[A-Z\s\d]*)?[\s;]*\Z", re.IGNORECASE)
_TAIL_CHARACTERS: Final = 200
Place = tuple[str, str]
"""The alias of a table, and the lower-case name of a column."""


class _Key(NamedTuple):
    place: Place
    descending: bool = False


def with_tie_break(text: str, tie_break: str) -> str | None:
    """Add sort keys to a query without comments; return None if it does not end with a plain LIMIT."""
    found = _LAST_LIMIT.search(text, max(len(text) - _TAIL_CHARACTERS, 0))
    return found and f"{text[: found.start()]}{tie_break} {text[found.start() :]}"


def by_all_columns(count: int) -> str:
    """Return the keys for rows without an identity.  Those that they leave tied look the same."""
    return "".join([f", {place}" for place in range(1, count + 1)])


def by_row_keys(select: ast.Select, order: Sequence[ast.OrderItem], tables: dict[str, Table]) -> str:
    """Return the keys for a SELECT of rows from these tables, by alias.  order: its ORDER BY, without aliases and positions."""
    rows = _Rows(select, tables)
    keys = [_Key(place, each.descending) for each in order if (place := rows.place(each.expr)) is not None]
    continued = rows.rest_of_index(keys) if len(keys) == len(order) else None
    added = list(continued or ()) if rows.open_tables(keys) else []
    # Other keys than the index's make MariaDB sort all rows.  The first page does without: it gets their order from the scan.
    if continued is None or select.limit is not None and select.limit.offset is not None:
        while missing := [key for alias in rows.open_tables([*keys, *added]) for key in rows.identity(alias) if key not in added]:
            added += [key for key in missing if key.place[0] == missing[0].place[0]]
    return "".join([f", {quote_name(*key.place)}{' DESC' * key.descending}" for key in added])


def orders_groups(
    select: ast.Select, order: Sequence[ast.OrderItem], groups: Sequence[ast.Expr], tables: dict[str, Table]
) -> bool:
    """Tell whether the order leaves no two groups tied.  groups: the expressions of GROUP BY, or those that are DISTINCT."""
    rows = _Rows(select, tables)
    places = [rows.place(each.expr) for each in order]
    left = rows.open_tables([_Key(place) for place in places if place is not None])

    def is_decided(group: ast.Expr) -> bool:
        if isinstance(group, ast.Star):
            return bool(tables) and not any(group.parts[-1:] in ((), (alias,)) for alias in left)
        place = rows.place(group)
        return any(group == each.expr for each in order) if place is None else place in places or place[0] not in left

    return all(map(is_decided, groups))


def leaves_of(source: ast.TableRef | None) -> Iterator[ast.TableRef]:
    """Yield the items of FROM that are not joins."""
    if isinstance(source, ast.Join):
        yield from leaves_of(source.left)
        yield from leaves_of(source.right)
    elif source is not None:
        yield source


def alias_of(table: ast.NamedTable) -> str:
    return table.alias or table.table.name


class _Rows:
    """The tables of a SELECT, and the columns that its equalities determine."""

    def __init__(self, select: ast.Select, tables: dict[str, Table]) -> None:
        self._tables = tables
        self._follows: list[tuple[Place, Place | None]] = []  # a column, and the one that it equals; None for a constant
        self._add_equalities(select.where, set(tables))
        self._add_joins(select.source)
        self._fixed = {place for place, other in self._follows if other is None}

    def place(self, node: ast.Expr) -> Place | None:
        if not isinstance(node, ast.Name):
            return None
        *qualifiers, name = node.parts
        aliases = [alias for alias, table in self._tables.items() if table.column(name) and qualifiers[-1:] in ([], [alias])]
        return (aliases[0], name.lower()) if aliases else None

    def _add_joins(self, source: ast.TableRef | None) -> None:
        if isinstance(source, ast.Join):
            bound = {"LEFT": source.right, "RIGHT": source.left}.get(source.kind, source)
            self._add_equalities(source.on, {alias_of(each) for each in leaves_of(bound) if isinstance(each, ast.NamedTable)})
            self._add_joins(source.left)
            self._add_joins(source.right)

    def _add_equalities(self, condition: ast.Expr | None, bound: set[str]) -> None:
        """Note the equalities of a condition that restricts the rows of the `bound` tables."""
        terms = [condition]
        for term in terms:
            if isinstance(term, ast.Binary) and term.op == "AND":
                terms += term.left, term.right
            elif isinstance(term, ast.Binary) and term.op == "=":
                for one, other in ((term.left, term.right), (term.right, term.left)):
                    place, equal = self.place(one), self.place(other)
                    if place is not None and place[0] in bound and (equal or isinstance(other, (ast.Literal, ast.Marker))):
                        self._follows.append((place, equal))

    def open_tables(self, keys: Sequence[_Key]) -> list[str]:
        """Return the tables of which rows with equal sort keys may have different rows."""
        sorted_by, closed = {key.place for key in keys}, set[str]()
        equal = set[Place]()  # unlike sort keys, these are not NULL
        found = -1
        while found < len(equal) + len(closed):
            found, known = len(equal) + len(closed), sorted_by | equal
            equal |= {place for place, other in self._follows if other is None or other in known or other[0] in closed}
            for alias, table in self._tables.items():
                given = {name for owner, name in equal if owner == alias}
                given |= {name for owner, name in sorted_by if owner == alias and not _is_nullable(table, name)}
                if ROW_KEY in given or any(index.unique and given.issuperset(_names(index)) for index in table.indexes):
                    closed.add(alias)
        return [alias for alias in self._tables if alias not in closed]

    def identity(self, alias: str) -> list[_Key]:
        table = self._tables[alias]
        if table.row_key:
            return [_Key((alias, ROW_KEY))]
        return _keys(alias, table.clustered_key) if table.clustered_key is not None else []

    def rest_of_index(self, keys: Sequence[_Key]) -> list[_Key] | None:
        """Return what follows these keys in the best index that has their order, or None if there is no such index."""
        wanted = [key for key in keys if key.place not in self._fixed]
        if not wanted:
            return None
        alias, found = wanted[0].place[0], []
        table = self._tables[alias]
        for index in [each for each in table.indexes if _sorts(each)]:
            parts = _keys(alias, index)
            if not index.unique and (table.clustered_key is None or _sorts(table.clustered_key)):  # InnoDB appends the row's key
                parts += [key for key in self.identity(alias) if key.place[1] not in _names(index)]
            free = [key for key in parts if key.place not in self._fixed]
            for order in (free, [_Key(place, not descending) for place, descending in free]):
                if order[: len(wanted)] == wanted:
                    found.append((len(free) - len(parts), len(free), order[len(wanted) :]))
        return min(found)[2] if found else None


def _is_nullable(table: Table, name: str) -> bool:
    return (column := table.column(name)) is not None and column.nullable


def _sorts(index: Index) -> bool:
    return index.kind in ("PRIMARY", "UNIQUE", "INDEX") and not index.ignored and not any(part.length for part in index.parts)


def _names(index: Index) -> list[str]:
    return [part.column.lower() for part in index.parts]


def _keys(alias: str, index: Index) -> list[_Key]:
    return [_Key((alias, part.column.lower()), part.descending) for part in index.parts]
