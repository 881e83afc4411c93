"""Foreign keys across shards, enforced above the engine: parents are looked up and locked, children restricted or cascaded.

A written row takes a shared lock on its parent; a deleted row is locked before its children are looked up.  So if one
transaction adds a child and another removes the parent, one waits for the other and sees its result.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from fauna.catalog.schema import Table
from fauna.catalog.sqlite.columns import column_collation
from fauna.errors import error
from fauna.execute.engine import equal_key
from fauna.execute.row_moves import move_row
from fauna.execute.run import Run, find_row, shard_after_move, whole_row
from fauna.execute.unique_keys import claim
from fauna.plan.references import ChildAction, ParentCheck
from fauna.shard.engine_errors import RaisedByTrigger
from fauna.shard.shard import Lookup, MatchCheck
from fauna.sqltypes import Stored

DEPTH_MAX: Final = 15
"""The maximum depth of a cascade, as in InnoDB (error 3008 there)."""

Values = Mapping[str, Stored]  # by lower-case column name


def hold_parents(run: Run, parents: Sequence[ParentCheck], row: Values, old: Values | None = None) -> None:
    """Raise RaisedByTrigger when a parent row is missing; may raise MustWait.  A key that is as in `old` is only locked."""
    for check in parents:
        values = [row[name] for name in check.columns]
        if None not in values and not _is_held(run, check, values):
            if not old or values != [old[name] for name in check.columns]:
                raise RaisedByTrigger(check.problem)


def _is_held(run: Run, check: ParentCheck, values: Sequence[Stored]) -> bool:
    if check.search is None:
        return False
    match = MatchCheck(check.find, values, check.physical)
    for shard in _all(check.shards(values), run.shards):
        writer = run.transaction.writer(shard)
        if check.search.is_secondary and run.reserve_ids is None:  # only its entry in that key is locked
            if writer.lock_first(Lookup(check.find, check.search), values, inline=False):
                return True
        if writer.lock_query(Lookup(check.find, check.search), values, match=match, inline=False, shared=True).fetch(1):
            return True
    return False


def apply_on_delete(run: Run, children: Sequence[ChildAction], row: Values, depth: int = 0) -> None:
    """Apply the ON DELETE actions of the children of the deleted `row`."""
    for child in children:
        values = [row[name] for name in child.ref_columns]
        if None in values:
            continue
        if child.on_delete == "CASCADE":
            for shard, rowid in _children(run, child, values, depth):
                _delete(run, child, shard, rowid, depth)
        elif child.on_delete == "SET NULL":
            for shard, rowid in _children(run, child, values, depth):
                _change(run, child, shard, rowid, [None] * len(child.columns), depth)
        else:
            _restrict(run, child, values, row)


def parents_changed(run: Run, children: Sequence[ChildAction], old: Values, new: Values, depth: int = 0) -> None:
    """Apply the ON UPDATE actions of the children of a row that changed from `old` to `new`."""
    for child in children:
        before, after = [old[name] for name in child.ref_columns], [new[name] for name in child.ref_columns]
        if None in before or before == after:
            continue
        after = [value if fit is None else fit.stored(value) for fit, value in zip(child.fits, after, strict=True)]
        fits = all(fit is None or fit.allows(value) for fit, value in zip(child.fits, after, strict=True))
        if child.on_update == "SET NULL" or child.on_update == "CASCADE" and fits:
            values = after if child.on_update == "CASCADE" else [None] * len(after)
            for shard, rowid in _children(run, child, before, depth):
                _change(run, child, shard, rowid, values, depth, before if child.on_update == "CASCADE" else ())
        else:
            _restrict(run, child, before, old)


def _restrict(run: Run, child: ChildAction, values: Sequence[Stored], parent: Values) -> None:
    """Refuse if a row refers to `values`.  As in InnoDB, the parent row as it was counts if it referred to itself."""
    if child.is_own and _folded(child, [parent[name] for name in child.columns]) == _folded(child, values):
        raise RaisedByTrigger(child.problem)
    for shard in _all(child.shards(values), run.shards):
        if run.transaction.writer(shard).lock_first(Lookup(child.match, child.search), values, inline=False):
            raise RaisedByTrigger(child.problem)


def _folded(child: ChildAction, values: Sequence[Stored]) -> list[Stored]:
    """Return values that are equal where the collations of the child's columns call them so."""
    collations = [column_collation(child.table.by_name[name]).removeprefix(" COLLATE ") for name in child.columns]
    return [
        equal_key(collation, value) if collation and isinstance(value, str) else value
        for collation, value in zip(collations, values, strict=True)
    ]


def _children(run: Run, child: ChildAction, values: Sequence[Stored], depth: int) -> list[tuple[int, Stored]]:
    """Lock the child rows and return the shard and rowid of each; a broadcast table is read on the first shard."""
    if depth >= DEPTH_MAX:
        raise error("FK_DEPTH_EXCEEDED", DEPTH_MAX)
    match = MatchCheck(child.match, values, child.table.physical)
    found = []
    for shard in _all(child.shards(values), run.shards):
        rows = run.transaction.writer(shard).lock_query(Lookup(child.match, child.search), values, match=match, inline=False)
        found += [(shard, row[0]) for row in rows]
    return found


def _delete(run: Run, child: ChildAction, shard: int, rowid: Stored, depth: int) -> None:
    old = find_row(run.transaction.writer(shard), child.table, rowid)
    if old is None:  # the cascade from an earlier sibling has deleted or moved it
        if (moved := shard_after_move(run, child.table, rowid, shard)) is not None:
            _delete(run, child, moved, rowid, depth)
        return
    for each in range(run.shards) if child.spread == "BROADCAST" else (shard,):
        run.transaction.writer(each).write(child.delete, (rowid,))
    apply_on_delete(run, child.children(), old, depth + 1)


def _change(
    run: Run, child: ChildAction, shard: int, rowid: Stored, values: Sequence[Stored], depth: int, before: Sequence[Stored] = ()
) -> None:
    """Set the foreign key of a child row.  before: the parent's old key, whose unchanged parts keep the child's spelling."""
    transaction, table = run.transaction, child.table
    old = find_row(transaction.writer(shard), table, rowid)
    if old is None:
        if (moved := shard_after_move(run, table, rowid, shard)) is not None:
            _change(run, child, moved, rowid, values, depth, before)
        return
    if before and not any(table.by_name[name].secret for name in child.columns):
        values = [old[name] if was == now else now for name, was, now in zip(child.columns, before, values, strict=True)]
    for each in range(run.shards) if child.spread == "BROADCAST" else (shard,):
        transaction.writer(each).write(child.update, [rowid, *values])
    rowid = _rowid(table, rowid, {**old, **dict(zip(child.columns, values, strict=True))})
    new = whole_row(transaction.writer(shard), table, rowid)
    if child.move is not None:
        shard = move_row(transaction, child.move, shard, rowid)
    taken = claim(run, table, child.keys, new, shard)
    if taken is not None:
        raise taken.problem(table)
    hold_parents(run, child.parents, new, old)  # the parent of an unchanged key may be the row that is being changed
    parents_changed(run, child.children(), old, new, depth + 1)


def _rowid(table: Table, rowid: Stored, row: Values) -> Stored:
    column = table.rowid_column
    return rowid if column is None else row[column.name.lower()]


def _all(found: Sequence[int] | None, shards: int) -> Sequence[int]:
    return range(shards) if found is None else found
