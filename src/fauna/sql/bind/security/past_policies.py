"""Row policies on row versions.

A version is visible if today's policies allow it and its row has not been *withdrawn* since.  A row is withdrawn when its last
allowed version is followed by one that is not allowed, or when it is deleted before the table first had policies.  A row is
followed by its primary key and by its hidden row id, because an UPDATE may change the one and REPLACE the other.  A cluster's
row ids do not last, so there a row is also followed by the part of its key that no policy reads, as `id` of `(tenant, id)`.

The policies' subqueries and functions read the latest commits, as the versions do, whatever the transaction's snapshot.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import NamedTuple

from fauna.catalog.lineage import Fate
from fauna.catalog.schema import Table
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.errors import error
from fauna.ir.expressions import BoundSelect, ColumnRef, Const, OutputColumn, QueryOp, TableSource, Typed, all_of
from fauna.ir.operations import Exists
from fauna.sql.bind.bound_trees import sources_read, with_outer
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.operators import any_of, compare, is_test, not_
from fauna.sql.bind.queries.system_time import latest_period, past_table, version_columns, with_earlier_ids
from fauna.sql.bind.security.row_policies import BindIn, Columns, allowed, as_now, names_read, policies_for
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE


class Version(NamedTuple):
    """A row version in an expression.  columns: by today's names; time: a microsecond at which it was valid."""

    columns: Columns
    row_id: Typed
    time: Typed


@contextmanager
def reading_latest(context: BindContext) -> Iterator[None]:
    """Let the policies that are bound in the block read the latest commits."""
    before = context.policies
    context.policies = replace(before, latest=before.latest or latest_period(context))
    try:
        yield
    finally:
        context.policies = before


def is_restricted(context: BindContext, home: Table) -> bool:
    return context.policies.subject is not None and policies_for(context.policies.subject, home, "SELECT") is not None


def visible_version(context: BindContext, fate: Fate, then: Table, columns: Columns, bind_in: BindIn) -> Typed | None:
    """Return the condition on a row of `past_table`; None if all are visible."""
    home, known = as_now(context, fate.table, columns)
    if not is_restricted(context, home):
        return None
    if context.policies.latest is not None and context.times.period is context.policies.latest:  # another policy's subquery
        return allowed(context, home, known, "SELECT", bind_in)
    start, _, row_id = version_columns(columns)
    with reading_latest(context):
        condition = allowed(context, home, known, "SELECT", bind_in)
        assert condition is not None
        return all_of([condition, not_(is_withdrawn(context, fate, then, Version(known, row_id, start), bind_in))])


def is_withdrawn(context: BindContext, fate: Fate, then: Table, version: Version, bind_in: BindIn) -> Typed:
    """Return the test whether a version's row has been withdrawn since.  Call it in `reading_latest`."""
    now, secured_us = fate.table, secured_since(context, fate.table, then)
    key = [column.name for column in key_columns(now)]
    tests = [_leaves(context, fate, version, key, secured_us, bind_in)]
    if not context.remote:
        tests += [_leaves(context, fate, version, (), 0, bind_in)] if key and now.rowid_column is None else []
    elif key:
        read = names_read(context, now.row_security.policies)
        rest = [name for name in key if name.lower() not in read]
        tests += [_moves(context, fate, version, key, rest, bind_in)] if 0 < len(rest) < len(key) else []
    elif not now.row_key:  # a rebuild numbers the rows anew
        assert context.times.past is not None
        rebuilt = Const(BIGINT_TYPE, False, context.times.past.layouts(now.id)[0].row_start)
        tests.append(compare(context, "<", version.time, rebuilt))
    return any_of([*tests, *[is_test(node, "NULL", False) for name, node in version.columns if name in key]])


def secured_since(context: BindContext, now: Table, then: Table) -> int:
    """Return the time at which a table first had policies, or 0.  Raise error 1142 if the rows of `then` cannot be followed."""
    past, latest = context.times.past, context.policies.latest
    assert past is not None and latest is not None
    tables = with_earlier_ids(past, now, replace(latest, kind="ALL")).tables
    if all(each.id != then.id for each in tables):
        raise error("HISTORY_NOT_FOLLOWED", now.schema, now.name)
    return past.secured_since(tables)


def _leaves(context: BindContext, fate: Fate, version: Version, key: Sequence[str], secured_us: int, bind_in: BindIn) -> Typed:
    """Return the test for a withdrawal of the row that has the version's `key`, or else its row id."""
    last = _SameRow(context, fate, version, key)
    following = _SameRow(context, fate, version, key)
    leaves = following.exists(*following.is_valid_at(last.end), following.is_hidden(bind_in))
    leaves = all_of([leaves, not_(_returns(context, fate, version, key, last.end, bind_in))])
    if secured_us:
        is_early = compare(context, "<=", last.end, Const(BIGINT_TYPE, False, secured_us))
        leaves = any_of([leaves, all_of([is_early, _is_gone(context, fate, version, key, last.end)])])
    return last.exists(*last.ends_after(version.time), last.is_allowed(bind_in), leaves)


def _moves(context: BindContext, fate: Fate, version: Version, key: Sequence[str], rest: Sequence[str], bind_in: BindIn) -> Typed:
    """Return the test for a commit that removes the version's key, and writes a hidden row with the `rest` of that key."""
    last, following = _SameRow(context, fate, version, key), _SameRow(context, fate, version, rest)
    appears = following.exists(compare(context, "=", following.start, _outer(last.end)), following.is_hidden(bind_in))
    stays_away = not_(_returns(context, fate, version, key, last.end, bind_in))
    return last.exists(*last.ends_after(version.time), _is_gone(context, fate, version, key, last.end), appears, stays_away)


def _returns(context: BindContext, fate: Fate, version: Version, key: Sequence[str], time: Typed, bind_in: BindIn) -> Typed:
    """Return the test for an allowed version of the row after a time, as when a move to another tenant was undone."""
    later = _SameRow(context, fate, version, key)
    return later.exists(compare(context, ">", later.start, _outer(time)), later.is_allowed(bind_in))


def _is_gone(context: BindContext, fate: Fate, version: Version, key: Sequence[str], time: Typed) -> Typed:
    row = _SameRow(context, fate, version, key)
    return not_(row.exists(*row.is_valid_at(time)))


class _SameRow:
    """A row source with all versions of a version's row, to which no policy is applied."""

    def __init__(self, context: BindContext, fate: Fate, version: Version, key: Sequence[str]) -> None:
        assert context.policies.latest is not None
        period = replace(context.policies.latest, kind="ALL", times=())
        table, rows = past_table(context, fate.table, period, fate, for_policies=True)
        self._context, self._source = context, TableSource(table, context.new_alias(), table.name, rows)
        alias = self._source.alias
        columns = [
            (c.name, ColumnRef(c.sql_type, c.nullable, alias, c.physical, c.name, table.name, table, c)) for c in table.columns
        ]
        self._home, self._known = as_now(context, fate.table, columns)
        self.start, self.end, row_id = version_columns(columns)
        mine, theirs = dict(self._known), dict(version.columns)
        pairs = [(mine[name], theirs[name]) for name in key if name in mine] or [(row_id, version.row_id)]
        self._same = [compare(context, "=", one, _outer(other)) for one, other in pairs]

    def is_allowed(self, bind_in: BindIn) -> Typed:
        condition = allowed(self._context, self._home, self._known, "SELECT", bind_in)
        assert condition is not None
        return condition

    def is_hidden(self, bind_in: BindIn) -> Typed:
        return is_test(self.is_allowed(bind_in), "TRUE", True)

    def is_valid_at(self, time: Typed) -> list[Typed]:
        return [compare(self._context, "<=", self.start, _outer(time)), compare(self._context, ">", self.end, _outer(time))]

    def ends_after(self, time: Typed) -> list[Typed]:
        current = Const(BIGINT_TYPE, False, CURRENT)
        return [compare(self._context, ">", self.end, _outer(time)), compare(self._context, "<", self.end, current)]

    def exists(self, *terms: Typed) -> Typed:
        one = OutputColumn("", "k1", Const(BIGINT_TYPE, False, 1))
        return QueryOp(BOOL_TYPE, False, "EXISTS", (), Exists(), BoundSelect((one,), self._source, all_of([*self._same, *terms])))


def _outer(node: Typed) -> Typed:
    found: Typed = with_outer(node, sources_read(node), True)
    return found
