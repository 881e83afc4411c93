"""The rules of FLASHBACK TRANSACTION, as SQL over the private tables: what is a conflict, and what each row becomes.

In these statements `w` is a row before the commit, `m` the row as the commit made it, `t` the present row and `x` the target.
"""

from __future__ import annotations

from collections.abc import Sequence

from fauna.catalog.schema import Column
from fauna.catalog.sqlite.columns import column_collation
from fauna.session.flashback.undo import ROW_ID, Undo, all_of, any_of, is_unknown_sql, same


def joined(undo: Undo) -> str:
    """Return the FROM clause with all forms of each row of the plan `p`."""
    return (
        f"{undo.plan} AS p LEFT JOIN {undo.was} AS w ON w.n = p.n LEFT JOIN {undo.made} AS m ON m.n = p.n "
        f"LEFT JOIN {undo.found} AS t ON t.id = p.t"
    )


def changed(column: Column) -> str:
    return f"w.{column.physical} IS NOT m.{column.physical}"


def is_automatic(undo: Undo, column: Column) -> str:
    """Return the condition that a cell only records the time of the commit's other changes."""
    if not column.on_update_now:
        return "0"
    others = [each for each in undo.then.columns if not (each.on_update_now or each.generated) and each.number != column.number]
    return any_of(map(changed, others))


def unchanged(undo: Undo) -> str:
    """Return the query for the `n` of updated rows that have nothing to restore: only a dropped column differs, for example."""
    is_kept = all_of(f"(NOT {changed(column)} OR {is_automatic(undo, column)})" for column in undo.cells.values())
    return f"SELECT n FROM {undo.was} AS w JOIN {undo.made} AS m USING (n) WHERE {is_kept}"


def clashes(undo: Undo, column: Column) -> str:
    """Return the condition that a cell of an updated row has been given a third value since."""
    name = column.physical
    return f"({changed(column)} AND t.{name} IS NOT m.{name} AND t.{name} IS NOT w.{name} AND NOT {is_automatic(undo, column)})"


def compared(undo: Undo) -> list[str]:
    """Return the columns that tell whether a whole row is the same."""
    return [each.physical for each in undo.written if not each.on_update_now and each.physical not in undo.opaque]


def deciding(undo: Undo, *, skips: bool, misses_are_conflicts: bool) -> list[str]:
    """Return the statements that create and fill `target`, and complete `plan`.

    skips                 conflicting cells stay as they are; otherwise the plan overwrites them
    misses_are_conflicts  an inserted row that is not found may still exist
    """
    whole, plan = compared(undo), undo.plan
    conflict = (
        f"CASE WHEN w.n IS NULL THEN iif(t.id IS NULL, {int(misses_are_conflicts)}, NOT {same(whole, 't', 'm')}) "
        f"WHEN m.n IS NULL THEN t.id NOT NULL AND NOT {same(whole, 't', 'w')} "
        f"ELSE t.id IS NULL OR {any_of(clashes(undo, column) for column in undo.cells.values())} END"
    )
    is_whole, may_write = "(m.n IS NULL OR t.id IS NULL)", "NOT p.conflict" if skips else "1"
    values = [f"iif({is_whole}, w.{each.physical}, {_restored(undo, each, skips)})" for each in undo.columns]
    applies = (
        f"CASE WHEN w.n IS NULL THEN t.id NOT NULL AND {may_write} "
        f"WHEN {is_whole} THEN (t.id IS NULL OR p.conflict) AND {may_write} "
        f"ELSE NOT {same(undo.cells, 'x', 't')} END"
    )
    collated = ", ".join([each.physical + column_collation(each) for each in undo.columns])  # generated columns compare them
    return [
        f"CREATE TEMP TABLE {undo.target} (n INTEGER PRIMARY KEY, shard, {ROW_ID}, {collated})",
        f"REPLACE INTO {plan} SELECT p.n, p.t, {conflict}, 0 FROM {joined(undo)}",
        f"INSERT INTO {undo.target} SELECT p.n, NULL, coalesce(t.{ROW_ID}, w.{ROW_ID}), {', '.join(values)} "
        f"FROM {joined(undo)} WHERE w.n NOT NULL",
        f"REPLACE INTO {plan} SELECT p.n, p.t, p.conflict, {applies} "
        f"FROM {joined(undo)} LEFT JOIN {undo.target} AS x ON x.n = p.n",
    ]


def _restored(undo: Undo, column: Column, skips: bool) -> str:
    """Return the value of a cell in a row that the commit has updated, and that still exists."""
    was, made, now = (f"{alias}.{column.physical}" for alias in "wmt")
    if column.generated:
        return was  # see `computing`
    if column.physical not in undo.cells:
        return now
    restores = f"{now} IS {made}" if skips else changed(column)
    if column.on_update_now:
        restores = f"iif({is_automatic(undo, column)}, {now} IS {made} AND NOT (p.conflict AND {int(skips)}), {restores})"
    return f"iif({restores}, {was}, {now})"


def computing(undo: Undo, column: Column, sql: str) -> str:
    """Return the statement that computes a generated column of the targets.  A row that comes back as it was keeps its value."""
    update = f"UPDATE {undo.target} AS x SET {column.physical} = {sql} WHERE n IN (SELECT n FROM {undo.plan} WHERE applies)"
    if len(undo.definitions) > 1:
        update += f" AND NOT {any_of(is_unknown_sql(each.physical) for each in undo.written)}"
    if not column.stored or column.physical in undo.opaque or len(undo.definitions) > 1:
        return update
    is_same = same([each.physical for each in undo.written], "w", "x")
    return f"{update} AND NOT EXISTS (SELECT 1 FROM {undo.was} AS w WHERE w.n = x.n AND {is_same})"


def numbering(undo: Undo, column: Column, highest: int) -> str:
    """Return the statement that numbers the rows that come back, in an AUTO_INCREMENT column that was added since."""
    name, returning = column.physical, f"n IN (SELECT n FROM {undo.plan} WHERE applies)"
    numbered = f"SELECT n, row_number() OVER (ORDER BY n) AS number FROM {undo.target} WHERE {name} IS NULL AND {returning}"
    return f"UPDATE {undo.target} AS x SET {name} = {highest} + r.number FROM ({numbered}) AS r WHERE r.n = x.n"


def restored_rows(undo: Undo) -> str:
    """Return the query for the rows of the plan that are as before the commit, at least in one cell."""
    is_back = any_of(f"{changed(column)} AND t.{name} IS w.{name}" for name, column in undo.cells.items())
    return f"SELECT 1 FROM {joined(undo)} WHERE NOT p.conflict OR w.n NOT NULL AND m.n NOT NULL AND t.id NOT NULL AND {is_back}"


def differing_rows(undo: Undo, names: Sequence[str]) -> str:
    """Return the query for the rows that the plan inserts, deletes, or changes in one of these columns."""
    is_kept = same(names, "t", "x") if set(names) <= set(undo.names) else "0"
    source = f"{undo.plan} AS p LEFT JOIN {undo.found} AS t ON t.id = p.t LEFT JOIN {undo.target} AS x ON x.n = p.n"
    return f"SELECT 1 FROM {source} WHERE p.applies AND (t.id IS NULL OR x.n IS NULL OR NOT {is_kept})"


def expected(undo: Undo, names: list[str]) -> str:
    """Return the select list of the present row, with the commit's values in the cells that conflict."""
    cells, whole = undo.cells, set(compared(undo))
    values = []
    for name in names:
        of_update = clashes(undo, cells[name]) if name in cells else "0"
        values.append(f"iif(t.id IS NULL OR iif(w.n IS NULL, {int(name in whole)}, {of_update}), m.{name}, t.{name})")
    return ", ".join(values)
