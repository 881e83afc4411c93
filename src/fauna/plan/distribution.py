"""Distributed query plans, for rows on several shards."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from fauna.catalog.schema import Table
from fauna.nodes import immutable
from fauna.plan.merge import Merge
from fauna.plan.parameters import BuildOne, ShardStatement, Supply
from fauna.sqltypes import Stored

Route = Callable[[Sequence[Stored], Supply], "frozenset[int] | None"]
"""A function from a run's arguments to the shards that may hold the rows; None means any shard."""

COMPUTED: Final = "computed:"
"""The prefix of session values that a distributed query computes itself: keys of lookups, and results of subqueries."""
KEYS: Final = COMPUTED + "keys"  # followed by the number of a lookup
FIRST_ROWS: Final = COMPUTED + "first_rows"
SIZE: Final = "size:"
"""The prefix, before a table's id, of the session value with its `fetch_order.TableEstimate`."""


@immutable
class ColumnTest:
    """A filter, as far as estimates need it.

    column   the physical column that is compared with constants; "" for any other condition
    values   the number of constants of which it equals one; 0 for a range
    indexed  an index finds these rows
    """

    table: Table
    column: str = ""
    values: int = 0
    indexed: bool = False


@immutable
class Lookup:
    """A semi-join reduction: a gather needs only the rows in which a column equals a key that another gather has fetched.

    source         the other gather's `Gather.table`
    keys           selects the distinct keys in the scratch database
    table, column  the physical column that is searched
    indexed        an index finds its values
    domain         a table in which a column with the same values is unique
    shard_of       gives the shard that has a key's rows, or None if any may; absent unless the column is the shard key
    shows          the equality, for EXPLAIN
    """

    source: str
    keys: ShardStatement
    table: Table
    column: str
    indexed: bool
    domain: Table | None
    shard_of: Callable[[Stored], int | None] | None
    shows: str


@immutable
class Finish:
    """The second phase of a pushed-down subquery: `statement` merges the shards' rows into another scratch table."""

    table: str
    columns: tuple[str, ...]
    statement: ShardStatement


@immutable
class FirstRows:
    """The ORDER BY … LIMIT of a query that sorts by one gather's columns, so that its first rows may be enough.

    If joins and conditions leave fewer than `limit` rows of them, the query runs again with more.

    surplus  selects the row numbers behind the first FIRST_ROWS rows of the scratch table
    indexed  an index has the rows in that order
    """

    limit: BuildOne
    offset: BuildOne
    surplus: ShardStatement
    indexed: bool


Narrowed = Callable[[int, tuple[int, ...], bool], ShardStatement]
"""A function that returns a gather's statement with lookups.  Its arguments: the lookup whose keys are searched in an index, or
-1; the lookups that only filter; whether to fetch the first rows alone."""


@immutable
class Gather:
    """A fetch of rows from shards into a table of the scratch database.

    table      the scratch table; `columns` are as in CREATE TABLE, in the order of the outputs of `statement`
    statement  runs on each shard that `route` names
    shows      the description of the shards' work for EXPLAIN
    past       it reads only history
    looked_up  the columns by which a correlated subquery finds its rows; the table gets an index on them
    joined     the columns by which the table is joined; each gets an index if the query gathers many rows
    searched   the columns that get an index then even in the largest table, for joins that the engine makes none for
    tables     the tables that it reads; `names` are the statement's names for them
    tests      its filters
    reduces    it returns groups or a limited number of rows
    guarded    row policies apply to the query, so that a session's own gather_rows_max could count hidden rows
    remote     each statement costs a round trip
    """

    table: str
    columns: tuple[str, ...]
    statement: ShardStatement
    route: Route
    shows: str
    past: bool = False
    looked_up: tuple[str, ...] = ()
    joined: tuple[str, ...] = ()
    searched: tuple[str, ...] = ()
    tables: tuple[Table, ...] = ()
    names: str = ""
    tests: tuple[ColumnTest, ...] = ()
    reduces: bool = False
    lookups: tuple[Lookup, ...] = ()
    narrowed: Narrowed | None = None
    finish: Finish | None = None
    first_rows: FirstRows | None = None
    guarded: bool = False
    remote: bool = False


@immutable
class Input:
    """An uncorrelated scalar subquery that runs first, so that the shards get its value as the session value `name`.

    It takes the next `gathers` gathers of the plan, and then runs `final`.
    """

    name: str
    gathers: int
    final: ShardStatement


@immutable
class Distribution:
    """The plan for a query over several shards, or for one that reads history in a transaction.

    home     the shards that hold everything it reads; if that is one shard, the query runs there unchanged
    gathers  otherwise these fetches run first
    final    then this runs on the fetched rows; None means that the last gather's rows are the result, shard after shard
    by_row   without `final`, merge the rows by their last column, which is not part of the result
    apart    for history queries inside a transaction: fetches each table separately, because a connection that has read the
             row-version file keeps that snapshot until its transaction ends
    inputs   the subqueries that the leading gathers belong to
    merge    replaces `final` and `by_row` if the results of the only gather are short
    """

    home: Route
    gathers: tuple[Gather, ...]
    final: ShardStatement | None
    by_row: bool = False
    apart: Distribution | None = None
    inputs: tuple[Input, ...] = ()
    merge: Merge | None = None
