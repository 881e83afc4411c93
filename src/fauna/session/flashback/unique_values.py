"""Restored rows whose value in a unique key belongs to another row today."""

from __future__ import annotations

from fauna.catalog.schema import MASK, Index
from fauna.catalog.sqlite.violations import entry_text
from fauna.errors import SqlError, error
from fauna.session.flashback.present_rows import PresentRows
from fauna.session.flashback.reporting import row_name
from fauna.session.flashback.undo import Undo, all_of, key_names, key_terms, listed, parts_of, same_key


def check(undo: Undo, present: PresentRows, *, skips: bool) -> None:
    """Raise error 1062 for the first such row, or with `skips` take them out of the plan as conflicts."""
    indexes = [index for index in undo.table.indexes if index.unique and _look_up(undo, present, index)]
    is_settled = False
    while not is_settled:  # a skipped row keeps its values, which another restored row may need
        is_settled = True
        for index in indexes:
            duplicates = _duplicates(undo, index)
            if not skips:
                for n, holder in list(undo.space.rows(f"{duplicates} LIMIT 1")):
                    raise _duplicate(undo, index, n, holder)
                continue
            skipped = f"UPDATE {undo.plan} SET applies = 0, conflict = 1 WHERE n IN (SELECT n FROM ({duplicates}))"
            is_settled = not undo.space.run(skipped) and is_settled


def _claims(undo: Undo, index: Index) -> str:
    """Return the FROM and WHERE clauses of the targets `x` that get a new value in a key."""
    key = parts_of(undo.table, index)
    return (
        f"FROM {undo.plan} AS p CROSS JOIN {undo.target} AS x USING (n) LEFT JOIN {undo.found} AS t ON t.id = p.t "
        f"WHERE p.applies AND {all_of(f'x.{name} NOT NULL' for name in key_names(key))} "
        f"AND (t.id IS NULL OR NOT {same_key(key, 't', 'x')})"
    )


def _look_up(undo: Undo, present: PresentRows, index: Index) -> bool:
    """Read the rows that have the values which the targets claim, and return whether they claim any."""
    key, claims = parts_of(undo.table, index), _claims(undo, index)
    if not undo.value(f"SELECT 1 {claims} LIMIT 1"):
        return False
    present.find(key, f"SELECT {listed(key_names(key), 'x')} {claims}")
    place = undo.table.indexes.index(index)
    for table in (undo.found, undo.target):
        undo.space.run(f"CREATE INDEX {table}_unique{place} ON {table} ({', '.join(key_terms(key))})")
    undo.space.run(f"CREATE INDEX IF NOT EXISTS {undo.plan}_t ON {undo.plan} (t)")
    return True


def _duplicates(undo: Undo, index: Index) -> str:
    """Return the query for the `n` of each target whose value is taken, and the present row that keeps it, if one does."""
    key = parts_of(undo.table, index)
    gives_way = (
        f"SELECT 1 FROM {undo.plan} AS q LEFT JOIN {undo.target} AS y USING (n) "
        f"WHERE q.t = h.id AND q.applies AND (y.n IS NULL OR NOT {same_key(key, 'y', 'h')})"
    )
    holder = f"SELECT h.id FROM {undo.found} AS h WHERE {same_key(key, 'h', 'x')} AND NOT EXISTS ({gives_way})"
    rival = (
        f"SELECT 1 FROM {undo.target} AS y CROSS JOIN {undo.plan} AS q USING (n) "
        f"WHERE {same_key(key, 'y', 'x')} AND y.n < x.n AND q.applies"
    )
    return f"SELECT p.n AS n, ({holder}) {_claims(undo, index)} AND (EXISTS ({holder}) OR EXISTS ({rival})) ORDER BY p.n"


def _duplicate(undo: Undo, index: Index, n: int, holder: int | None) -> SqlError:
    key = parts_of(undo.table, index)
    [values] = undo.space.rows(f"SELECT {', '.join(key_names(key))} FROM {undo.target} WHERE n = {n}")
    is_secret = any(column.secret or column.generated and _has_secrets(undo) for column, _ in key)
    problem = error("DUP_ENTRY", MASK if is_secret else entry_text(undo.table, index, values), index.name)
    other = "another restored row" if holder is None else row_name(undo, undo.found, f"id = {holder}")
    advice = "change that row first, or add ON CONFLICT SKIP"
    rows = f"{row_name(undo, undo.target, f'n = {n}')} needs the value, but {other} has it"
    return SqlError(problem.errno, problem.sqlstate, f"{problem.message}: {rows}; {advice}")


def _has_secrets(undo: Undo) -> bool:
    return any(column.secret for column in undo.table.columns)
