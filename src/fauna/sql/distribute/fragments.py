"""Fragments: the parts of a query that run on the shards, each to fill one table of the scratch database.  Pure."""

from __future__ import annotations

import zlib
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import Any, Final, NamedTuple

from fauna.catalog.schema import Column, Table
from fauna.catalog.sqlite.columns import collate_clause, column_class, column_collation
from fauna.ir.expressions import (
    AggregateOp,
    BoundSelect,
    ColumnRef,
    Const,
    GatheredSource,
    JoinSource,
    Op,
    OrderKey,
    OutputColumn,
    QueryOp,
    TableSource,
    Typed,
    ValueList,
    conjuncts,
    has_window,
)
from fauna.ir.operations import Among, Between, Comparison, Native
from fauna.plan.distribution import ColumnTest, Route
from fauna.sql.bind.bound_trees import everything, nodes_of, rewritten
from fauna.sql.bind.security.barrier import without_warnings
from fauna.sql.bind.writes.target_rows import rowid_of
from fauna.sql.distribute.conditions import aliases_in, equated
from fauna.sql.distribute.partial_aggregates import ALIKE, Split
from fauna.sql.distribute.query_parts import ROWID, column_of, has_row_numbers, sources_in, unique_keys
from fauna.sqltypes import NULL_TYPE

_LISTED_VALUES: Final = 20  # assumed for a list whose length is an argument


class Layout(NamedTuple):
    """A scratch table: its column definitions, and the SELECT that gives its rows on a shard."""

    columns: tuple[str, ...]
    select: BoundSelect


@dataclass(slots=True, eq=False)
class Fragment:
    """A fragment while the query is planned.

    name      its table in the query, until the columns are known; `alias` is the SQL alias there
    select    FROM and WHERE on the shards; for a subquery that is pushed down whole, that subquery
    members   its tables.  Unless it is a subquery, each row of the first joins at most one row of the others
    split     the two phases of a subquery
    origins   for co-located tables: the SQL alias and physical column behind each column of the scratch table
    partials  aggregates that the shards compute for each combination of the other columns, by column name
    distinct  the query does not tell equal rows of it apart
    """

    name: str
    alias: str
    select: BoundSelect
    members: list[TableSource]
    route: Route
    split: Split | None = None
    origins: dict[str, tuple[str, str]] = field(default_factory=dict)
    partials: dict[str, AggregateOp] = field(default_factory=dict)
    distinct: bool = False

    def on_shard(self, tree: Any) -> Any:
        """Rewrite an expression over the scratch table for the shards."""

        def change(part: Any) -> Any:
            if isinstance(part, ColumnRef) and part.source == self.alias and part.physical in self.origins:
                source, physical = self.origins[part.physical]
                return replace(part, source=source, physical=physical)
            return None

        return rewritten(tree, change) if self.origins else tree

    def stored_column(self, name: str) -> tuple[TableSource, Column] | None:
        """Return the table's column that a column of the scratch table is a copy of."""
        alias, physical = self.origins.get(name, (self.alias, name))
        if self.split is not None:
            expr = self.select.outputs[int(name[1:])].expr
            if not isinstance(expr, ColumnRef):
                return None
            alias, physical = expr.source, expr.physical
        columns = ((each, column) for each in self.members if each.alias == alias for column in each.table.columns)
        return next(((each, column) for each, column in columns if column.physical == physical), None)

    def can_narrow(self, name: str) -> bool:
        """Return whether a condition on a column of the scratch table may be added to WHERE on the shards."""
        return self.split is None or is_passed_through(self.select, self.select.outputs[int(name[1:])].expr)

    def has_duplicates(self, names: Collection[str]) -> bool:
        """Return whether rows can be equal in these columns, and are then the same to the bit."""
        found = [self.stored_column(name) for name in names]
        stored = [each for each in found if each is not None and each[1].sql_type.kind in ALIKE and not each[1].secret]
        root = self.members[0]
        of_root = {column.physical for source, column in stored if source is root}
        return 0 < len(stored) == len(names) and not any(key <= of_root for key in unique_keys(root.table))

    @property
    def source(self) -> GatheredSource:
        """The scratch table as a row source."""
        column = self.members[0].table.rowid_column if len(self.members) == 1 else None
        return GatheredSource(self.name, self.alias, ROWID if column is None else column.physical)

    def layout(self, needed: Collection[str], *, ordered: bool) -> Layout:
        """Return the table for the columns that the query names.  ordered: it has the rows in the order of a single shard."""
        if self.split is not None:
            return layout_of(self.split.part, self.split.first_row)
        root = self.members[0]
        names = [name for name in self._names(needed) if name not in self.partials]
        is_grouped = bool(self.partials) or self.distinct and self.has_duplicates(names)
        number = self.source.rowid
        columns: list[tuple[str, Typed]] = []
        if not is_grouped and has_row_numbers(root) and (ordered or not names or number in names or ROWID in names):
            columns.append((f"{number} INTEGER PRIMARY KEY", rowid_of(root.alias)))
            names = [name for name in names if name not in (number, ROWID)]
        columns += [self._column(name) for name in names]
        select = self.select
        if is_grouped:
            if not self._is_covered_by_index(names):
                columns = [(definition, _not_by_index(expr)) for definition, expr in columns]
            keys = tuple([OrderKey(expr) for _, expr in columns])
            select = replace(select, group_by=keys, aggregate=True) if self.partials else replace(select, distinct=True)
            columns += [(f"{name} ANY", node) for name, node in self.partials.items()]
        columns = columns or [("r ANY", rowid_of(root.alias))]
        outputs = tuple([OutputColumn("", definition.split()[0], expr) for definition, expr in columns])
        return Layout(tuple([definition for definition, _ in columns]), replace(select, outputs=outputs))

    def _names(self, needed: Collection[str]) -> list[str]:
        if len(self.members) > 1:
            return [name for name in self.origins if name in needed]
        table = self.members[0].table
        needed = _with_bound_keys(table, needed)
        return [name for name in (*[column.physical for column in table.columns], ROWID) if name in needed]

    def _column(self, name: str) -> tuple[str, Typed]:
        stored = self.stored_column(name)
        if stored is None:
            return f"{name} INTEGER", rowid_of(self.origins.get(name, (self.alias, name))[0])
        source, column = stored
        value: Typed = column_of(source, column)
        if column.generated and not column.stored and source.table.row_security.enabled:  # hidden rows may be gathered too
            value = without_warnings(value)
        return f"{name} {column_class(column)}{column_collation(column)}", value

    def _is_covered_by_index(self, names: Collection[str]) -> bool:
        table = self.members[0].table
        read = [self.select.where, *self.partials.values()]
        physical = {*names, *[part.physical for part in everything(tuple(read)) if isinstance(part, ColumnRef)]}
        physical.discard(table.rowid_column.physical if table.rowid_column is not None else ROWID)
        return len(self.members) == 1 and any(physical <= set(columns) for columns in index_columns(table))


def _not_by_index(node: Typed) -> Typed:
    """Hide a group key from the engine, which would read all rows in the order of its index rather than sort them."""
    return Op(node.type, node.nullable, "COALESCE", (node, Const(NULL_TYPE, True, None)), Native("COALESCE"))


def _with_bound_keys(table: Table, columns: Collection[str]) -> Collection[str]:
    """Add the primary key to the columns if one is encrypted, because decryption needs it."""
    key = table.primary_key
    if key is None or not any(column.is_encrypted and column.physical in columns for column in table.columns):
        return columns
    return {*columns, *[table.by_name[part.column.lower()].physical for part in key.parts]}


def layout_of(part: BoundSelect, first_row: int) -> Layout:
    """Return the table for the outputs of a SELECT, in the order of output `first_row` unless that is -1."""
    columns = [
        f"{output.alias} INTEGER PRIMARY KEY" if place == first_row else f"{output.alias} ANY{collate_clause(output.expr.type)}"
        for place, output in enumerate(part.outputs)
    ]
    return Layout(tuple(columns), part)


def table_name(name: str, *definition: Sequence[str]) -> str:
    """Name a scratch table after its definition, so that a scratch database can keep it for the next run."""
    return f"{name}_{zlib.crc32(repr(definition).encode()):08x}"


def is_passed_through(select: BoundSelect, output: Typed) -> bool:
    """Return whether a condition on an output gives the same rows if it is part of WHERE."""
    if not isinstance(output, ColumnRef) or select.limit is not None or select.rollup or has_window(select):
        return False
    if not select.group_by:
        return not select.aggregate and select.having is None
    return any(key.expr == output for key in select.group_by)


def tables_in(select: BoundSelect) -> list[TableSource]:
    """Return the tables in FROM, including those of derived tables."""
    return [part for part in everything(select.source) if isinstance(part, TableSource)]


def index_columns(table: Table) -> Iterator[list[str]]:
    """Yield the physical columns of each index that can find equal values, as far as it has whole values."""
    for index in table.indexes:
        if index.kind not in ("FULLTEXT", "SPATIAL"):
            whole = takewhile(lambda part: part.length is None, index.parts)
            yield [table.by_name[part.column.lower()].physical for part in whole]


def is_indexed(source: TableSource, column: str, fixed: Collection[str] = ()) -> bool:
    """Return whether an index has `column` first, or behind the `fixed` columns only."""
    found = index_columns(source.table) if source.past is None else ()
    return any(column in columns and all(each in fixed for each in columns[: columns.index(column)]) for columns in found)


def column_tests(select: BoundSelect, members: Sequence[TableSource]) -> list[tuple[TableSource, ColumnTest]]:
    """Describe the filters of a fragment for estimates."""
    by_alias = {each.alias: each for each in members}
    joins = [each.on for each in sources_in(select.source) if isinstance(each, JoinSource)] if select.source else []
    found = []
    for term in [term for condition in (select.where, *joins) for term in conjuncts(condition)]:
        aliases = aliases_in(term)
        source = by_alias.get(next(iter(aliases))) if len(aliases) == 1 else None
        if source is not None:
            found.append((source, *_compared_column(term)))
        elif equated(term) is None:
            found.append((members[0], "", 0))
    return [
        (
            source,
            ColumnTest(source.table, column, values, is_indexed(source, column, [c for s, c, n in found if s is source and n])),
        )
        for source, column, values in found
    ]


def _compared_column(term: Typed) -> tuple[str, int]:
    """Return the column that a term compares with constants, and the number of values that pass; 0 for a range."""
    if not isinstance(term, Op):
        return "", 0
    operation = term.operation
    columns = [arg for arg in term.args if aliases_in(arg)]
    if len(columns) != 1 or not isinstance(columns[0], ColumnRef):
        return "", 0
    name = columns[0].physical
    if isinstance(operation, Comparison) and operation.operator != "<>":
        return name, int(operation.operator in ("=", "<=>"))
    if isinstance(operation, Among) and not operation.negated:
        return name, _LISTED_VALUES if isinstance(term.args[-1], ValueList) else len(term.args) - 1
    return name if isinstance(operation, Between) and not operation.negated else "", 0


def shown(part: BoundSelect) -> str:
    """Describe the pushed-down work for EXPLAIN."""
    done = ["filter"] if part.where is not None else []
    if part.where is not None and any(isinstance(node, QueryOp) for node in nodes_of(part.where)):
        done.append("semi-join")
    if isinstance(part.source, JoinSource):
        done.append("join")
    if part.aggregate or part.group_by:
        done.append("aggregate")
    if part.distinct:
        done.append("distinct")
    if part.limit is not None:
        done.append("limit")
    return ", ".join(done)
