"""Searches: what a statement reads of each table, in a form that can be tested against a changed row.

A search may cover more rows than the statement reads, but never fewer: if a change to a table alters the statement's result, its
old or its new row matches one of the statement's searches of that table.

    SELECT SUM(price) FROM line WHERE cart = 7 AND price > 10

    columns (cart), whose key is the first parameter; confirm: price > the second parameter; uses {cart, price}
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final

from fauna.nodes import immutable
from fauna.sqltypes import Stored

PROBED_KEYS_MAX: Final = 1_000
"""A probe with more keys does not narrow its search."""

Params = Sequence[Any]
"""Stored values, and objects that only the engine's registered functions understand."""


@immutable
class SideQuery:
    """A query that belongs to a search. It has no effects, needs no session, and any thread may run it at any later time.

    It may warn, as for a division by zero, so it is run outside any statement's context, or leniently.

    params   picks its parameters from those of the statement
    columns  for a test of one row: the columns whose stored values follow these parameters
    """

    sql: str
    params: Callable[[Params], Params]
    columns: tuple[str, ...] = ()


@immutable
class Probe:
    """The keys that a join or a subquery looks up: each row of `query` has one value for each of `columns`.

    The query reads only rows that earlier searches of the statement cover."""

    columns: tuple[str, ...]
    query: SideQuery


@immutable
class Bound:
    """The end of a search that has a LIMIT.  Without ORDER BY, the sort key is the rowid, and a change beyond the bound may
    alter which rows are found, but not make the found ones wrong.

    last    returns one row with the sort key of the last row within the limit, or no row if the limit is not reached
    within  a test of one row, with that sort key after the row's values: it returns a row unless the tested one sorts later
    """

    last: SideQuery
    within: SideQuery


@immutable
class Order:
    """One order of the searches of a join. The best one begins with the fewest rows, whose keys narrow the other searches.

    size        counts the rows of the first, up to one more than `PROBED_KEYS_MAX`
    is_indexed  an index finds those rows, so that no other order is better unless they are too many
    """

    size: SideQuery
    searches: tuple[Search, ...]
    is_indexed: bool


@immutable
class Visits:
    """Rows that InnoDB locks although the statement rejects them.  scans: the one rowid of `query` stands for a whole table."""

    query: SideQuery
    scans: bool


@immutable
class Search:
    """The rows that one reference to a table can read. A row matches if it passes all of the parts that are given.

    All names are physical, and only of columns that rows store: never of VIRTUAL ones.  A hidden rowid is `_rowid`.

    columns    each equals the parameter at the same position of `places`. A text is compared in its column's collation, and
               any other value with Python's `==`. A NULL parameter matches nothing
    is_unique  `columns` are those of a unique key, in its order, so at most one row matches
    is_secondary  that key is not the one by which InnoDB would store the rows
    confirm    a test of one row against the other conditions: it returns a row if the tested one may match
    uses       the columns that the statement reads there; for a VIRTUAL one, those that it is computed from
    skips      the statement passes over rows that others have locked
    is_indexed  InnoDB would look the rows up by whole unique keys or in a secondary index, instead of scanning them
    virtual_key  for the lookup of a unique key with a VIRTUAL column: its index, and the parameters with its values
    orders     in a statement's first search: returns alternatives for that and as many of the following ones as they have
    visits     in a statement's only search: returns the rows to lock if it finds none
    """

    table: str
    uses: frozenset[str]
    columns: tuple[str, ...] = ()
    places: tuple[int, ...] = ()
    is_unique: bool = False
    confirm: SideQuery | None = None
    probe: Probe | None = None
    bound: Bound | None = None
    skips: bool = False
    is_secondary: bool = False
    is_indexed: bool = False
    virtual_key: tuple[str, tuple[int, ...]] | None = None
    orders: Callable[[], Sequence[Order]] | None = None
    visits: Callable[[], Visits | None] | None = None


def key_prefix(value: Stored, length: int) -> Stored:
    """Return the part of a value that a key on a prefix of that length holds; all of it for length 0."""
    if not length:
        return value
    if isinstance(value, str):
        return value[:length].partition("\0")[0]  # as SQLite's substr
    return value[:length] if isinstance(value, bytes) else value
