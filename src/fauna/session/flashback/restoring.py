"""The SQL that gives a shard's table the rows of an earlier time."""

from __future__ import annotations

from typing import NamedTuple

from fauna.catalog.literals import chained
from fauna.catalog.schema import Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.sqlite.dropped_columns import filler_literals, filler_names
from fauna.catalog.sqlite.row_versions import SCHEMA as VERSIONS
from fauna.catalog.sqlite.row_versions import Layout
from fauna.session.flashback.steps import generated_columns
from fauna.shard.shard import Params


class Source(NamedTuple):
    """The rows of an earlier time: those of the version table `v` that meet a condition.

    is_partial  they are only the rows that have changed since: see `CHANGED_SINCE`
    """

    layout: Layout
    condition: str
    is_partial: bool

    @property
    def table(self) -> str:
        return f"{VERSIONS}.{self.layout.table} AS v"


def restored_columns(table: Table, layout: Layout) -> tuple[str, ...]:
    """Return the layout's columns without the dropped ones, which need not be the same as those of today's table."""
    present = {ROWID, *[column.physical for column in table.columns]}
    return tuple([name for name in layout.columns if name in present])


def row_id_column(table: Table) -> str:
    return table.rowid_column.physical if table.rowid_column is not None else ROWID


def _same(table: Table, layout: Layout) -> str:
    """Return the condition that row `t` is unchanged from version `v`."""
    return chained("AND", [f"v.{column} IS t.{column} COLLATE BINARY" for column in restored_columns(table, layout)])


def outdated(table: Table, source: Source) -> str:
    """Return the FROM and WHERE clauses for the present rows `t` that differ from their version `v`, or have none."""
    name, key, same = table.physical, row_id_column(table), _same(table, source.layout)
    if source.is_partial:
        return f"FROM {source.table} CROSS JOIN {name} AS t ON t.{key} = v.rowid WHERE {source.condition} AND NOT ({same})"
    return f"FROM {name} AS t LEFT JOIN {source.table} ON {source.condition} AND v.{key} = t.{key} WHERE NOT ({same})"


def missing(table: Table, source: Source) -> str:
    """Return the FROM and WHERE clauses for the versions `v` that have no present row."""
    key = row_id_column(table)
    present = f"SELECT 1 FROM {table.physical} AS t WHERE t.{key} = v.{key}"
    return f"FROM {source.table} WHERE {source.condition} AND v.{key} NOT NULL AND NOT EXISTS ({present})"


def restoring_sql(table: Table, source: Source) -> list[tuple[str, Params]]:
    """Return the SQL that deletes added or changed rows and then inserts the missing ones."""
    name, key, layout = table.physical, row_id_column(table), source.layout
    written = [column for column in restored_columns(table, layout) if column not in generated_columns(table)]
    columns = ", ".join([*written, *filler_names(table)])
    given = ", ".join([*[f"v.{column}" for column in written], *filler_literals(table)])
    return [
        (f"DELETE FROM {name} WHERE {key} IN (SELECT t.{key} {outdated(table, source)})", ()),
        (f"INSERT INTO {name} ({columns}) SELECT {given} {missing(table, source)}", ()),
    ]
