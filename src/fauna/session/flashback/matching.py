"""Which present row is the one that a commit has changed: the step that fills `plan` with `n` and `t`.

A row is followed by its key, so a changed key counts as a deletion and an insertion.  Without a key it is followed by its hidden
id.  After ALTER TABLE has changed the key, what the rows of that time have of both keys must agree.
"""

from __future__ import annotations

from itertools import batched
from typing import TYPE_CHECKING, Final

from fauna.catalog.sqlite.columns import ROWID
from fauna.errors import SqlError, error
from fauna.session.flashback import cells
from fauna.session.flashback.present_rows import PresentRows
from fauna.session.flashback.repeated import later_turns
from fauna.session.flashback.undo import (
    ROW_ID,
    KeyPart,
    Undo,
    all_of,
    is_unknown_sql,
    key_names,
    key_terms,
    listed,
    same,
    same_key,
    same_row,
    unknown,
)

if TYPE_CHECKING:
    from fauna.session.state import State

_TURNS_AT_ONCE: Final = 1024


def has_other_key(undo: Undo) -> bool:
    """Tell whether the rows are identified by other columns today than at the commit."""
    return not undo.has_no_key and (not undo.key or key_names(undo.key) != key_names(undo.key_of(undo.then)))


def match(session: State, undo: Undo, present: PresentRows) -> None:
    undo.space.run(f"CREATE TEMP TABLE {undo.plan} (n INTEGER PRIMARY KEY, t, conflict, applies)")
    if undo.space.run(f"INSERT INTO {undo.plan} (n) {cells.unchanged(undo)}"):
        for table in (undo.was, undo.made, undo.plan):
            undo.space.run(f"DELETE FROM {table} WHERE n IN (SELECT n FROM {undo.plan})")
    undo.measure(undo.made)
    undo.measure(undo.was)
    had = {column.physical for column in undo.then.columns} - undo.opaque
    known = {column.physical: column for column in undo.columns if column.physical in had}
    former = undo.key_of(undo.then)
    kept = [(known[column.physical], length) for column, length in former if column.physical in known]
    if undo.has_no_key:
        _by_key(undo, present, "1", has_successors=undo.on_cluster or len(undo.stored_tables) > 1)
        if not undo.on_cluster:  # a cluster never reuses an id
            _without_other_successors(undo)
            _without_reused_ids(session, undo)
    elif undo.key and all(name in known for name in key_names(undo.key)):
        _by_key(undo, present, same_key(kept, "t", "m") if kept and has_other_key(undo) else "1", has_successors=True)
    elif kept and len(kept) == len(former):
        _by_scan(undo, present, kept)
    else:
        _by_values(undo, present, [name for name in undo.cells if name in known])
    undo.measure(undo.found)
    if len(undo.definitions) > 1:
        claimed = f"SELECT t FROM {undo.plan} WHERE t NOT NULL AND n IN (SELECT n FROM {undo.made})"
        undo.space.run(f"UPDATE {undo.plan} SET t = NULL WHERE n NOT IN (SELECT n FROM {undo.made}) AND t IN ({claimed})")
        if undo.value(f"SELECT 1 FROM {undo.plan} WHERE t NOT NULL GROUP BY t HAVING count(*) > 1 LIMIT 1"):
            raise _not_identified(undo)


def _deleted(undo: Undo) -> str:
    return f"{undo.was} AS m WHERE n NOT IN (SELECT n FROM {undo.made})"


def _by_key(undo: Undo, present: PresentRows, condition: str, *, has_successors: bool) -> None:
    """Look the rows up by today's key.  has_successors: a row that has the key of a deleted one stands in its place."""
    names = key_names(undo.key)
    is_valid = all_of(f"m.{name} NOT NULL AND NOT {is_unknown_sql(f'm.{name}')}" for name in names)
    rows = f"SELECT t.id FROM {undo.found} AS t WHERE {same_row(undo.table, undo.key, 't', 'm')}"
    present.find(undo.key, f"SELECT {listed(names, 'm')} FROM {undo.made} AS m WHERE {is_valid}")
    undo.space.run(f"INSERT INTO {undo.plan} (n, t) SELECT n, ({rows} AND {condition}) FROM {undo.made} AS m")
    if has_successors:
        present.find(undo.key, f"SELECT {listed(names, 'm')} FROM {_deleted(undo)} AND {is_valid}")
    undo.space.run(f"INSERT INTO {undo.plan} (n, t) SELECT n, ({rows if has_successors else 'NULL'}) FROM {_deleted(undo)}")


def _by_scan(undo: Undo, present: PresentRows, key: list[KeyPart]) -> None:
    """Find the rows by the key of that time, which may have neither an index nor unique values today."""
    present.scan()
    undo.space.run(f"CREATE INDEX {undo.found}_former ON {undo.found} ({', '.join(key_terms(key))})")
    rows = f"SELECT iif(count(*) > 1, 0, t.id) FROM {undo.found} AS t WHERE {same_key(key, 't', 'm')}"
    for source in (f"{undo.made} AS m", _deleted(undo)):
        undo.space.run(f"INSERT INTO {undo.plan} (n, t) SELECT n, ({rows}) FROM {source}")
    if undo.value(f"SELECT 1 FROM {undo.plan} WHERE t = 0 LIMIT 1"):
        raise _not_identified(undo)


def _by_values(undo: Undo, present: PresentRows, names: list[str]) -> None:
    """Find rows that have nothing left of a key: as many rows as the commit has left must still have its values."""
    if not names:
        raise _not_identified(undo)
    present.scan()
    columns, ranked = ", ".join(names), f"{undo.found}_ranked"
    ranks = f"{columns}, row_number() OVER equal AS rank, count(*) OVER equal AS total"
    window = f"WINDOW equal AS (PARTITION BY {columns})"
    undo.space.run(f"CREATE TEMP TABLE {ranked} AS SELECT id, {ranks} FROM {undo.found} {window}")
    undo.space.run(f"CREATE INDEX {ranked}_values ON {ranked} ({columns}, rank)")
    rows = f"SELECT t.id FROM {ranked} AS t WHERE {same([*names, 'rank', 'total'], 't', 'm')}"
    undo.space.run(f"INSERT INTO {undo.plan} (n, t) SELECT n, ({rows}) FROM (SELECT n, {ranks} FROM {undo.made} {window}) AS m")
    if undo.value(f"SELECT 1 FROM {undo.plan} WHERE t IS NULL LIMIT 1"):
        raise _not_identified(undo)
    undo.space.run(f"INSERT INTO {undo.plan} (n) SELECT n FROM {_deleted(undo)}")


def _not_identified(undo: Undo) -> SqlError:
    advice = "undo that ALTER TABLE first, or copy the old values from FOR SYSTEM_TIME AS OF"
    return error("CANNOT_UNDO", undo.name, f"the key of {undo.label} has changed, and no longer identifies its rows; {advice}")


def _without_other_successors(undo: Undo) -> None:
    """Take a row with the id of a deleted one for that row only if it has its values, as after a rebuild of an earlier time."""
    is_same = same([name for name in cells.compared(undo) if name in undo.cells], "t", "m")
    back = f"SELECT 1 FROM {undo.found} AS t WHERE t.{ROW_ID} = m.{ROW_ID} AND {is_same}"
    others = f"SELECT n FROM {_deleted(undo)} AND NOT EXISTS ({back})"
    undo.space.run(f"UPDATE {undo.plan} SET t = NULL WHERE t NOT NULL AND n IN ({others})")


def _without_reused_ids(session: State, undo: Undo) -> None:
    """Forget the matches of rows that were deleted, and whose ids other rows have taken.

    A row is still the same if it came back as it was deleted, or is as the commit has left it."""
    differing = f"NOT {same(undo.cells, 't', 'm')}"
    rows = f"FROM {undo.plan} AS p JOIN {undo.made} AS m USING (n) JOIN {undo.found} AS t ON t.id = p.t WHERE {differing}"
    [(lowest, highest)] = undo.space.rows(f"SELECT min(m.{ROW_ID}), max(m.{ROW_ID}) {rows}")
    if lowest is None:
        return
    turns = f"{undo.plan}_turns"
    undo.space.run(f"CREATE TEMP TABLE {turns} ({ROW_ID}, time_us, sign, digest)")
    for layout, found in (each for table in undo.stored_tables for each in later_turns(session, undo, table)):
        at = layout.columns.index(ROWID)
        kept = [place for place, name in enumerate(layout.columns) if name in undo.names]
        digested = (
            (row[at], time_us, sign, unknown(repr([row[place] for place in kept]))[-16:])
            for time_us, row, sign in found
            if lowest <= row[at] <= highest
        )
        for batch in batched(digested, _TURNS_AT_ONCE, strict=False):
            undo.space.add(turns, batch)
    net = f"SELECT {ROW_ID}, time_us, sum(sign) AS sign, digest FROM {turns} GROUP BY 1, 2 HAVING sum(sign)"
    returns = f"SELECT *, lag(digest) OVER (PARTITION BY {ROW_ID} ORDER BY time_us) AS deleted FROM ({net})"
    reused = f"SELECT {ROW_ID} FROM ({returns}) WHERE sign > 0 AND digest IS NOT deleted"
    undo.space.run(f"UPDATE {undo.plan} SET t = NULL WHERE n IN (SELECT n {rows} AND m.{ROW_ID} IN ({reused}))")
