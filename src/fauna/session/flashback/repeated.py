"""Detection of a transaction that has been undone already, from the later changes of its rows.

The present values do not show it: after the undo, other transactions may have changed the rows again, even in the same way.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import batched, product
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.sqlite.row_versions import Layout
from fauna.clock import shown
from fauna.errors import SqlError, error
from fauna.session.flashback import cells
from fauna.session.flashback.later_columns import has_form_of
from fauna.session.flashback.steps import chained_shards, distinct_shards, history_of
from fauna.session.flashback.undo import ROW_ID, Undo, all_of, any_of, key_names, listed, parts_of, stored_name
from fauna.shard.row_versions import Turn
from fauna.sql.runtime.collation import casefold_key
from fauna.sqltypes import CHARS, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_COMPARED_MAX: Final = 100  # a commit that reverses so many rows, from all over the transaction, counts as its undo
_COMPARED_BYTES: Final = 16 << 20
_TURNS_PER_CHECK: Final = 4096
_Values = dict[str, Stored]


class Sample:
    """Some of the rows that a commit has changed, by `n`.  It is taken before they are converted to today's columns."""

    def __init__(self, undo: Undo) -> None:
        self.undo = undo
        self._unconverted = undo.was, undo.made
        if len(undo.definitions) > 1:
            self._unconverted = f"{undo.was}_then", f"{undo.made}_then"
            for copy, table in zip(self._unconverted, (undo.was, undo.made), strict=True):
                undo.space.run(f"CREATE TEMP TABLE {copy} AS SELECT * FROM {table}")
                undo.space.run(f"CREATE UNIQUE INDEX {copy}_n ON {copy} (n)")

    def numbers(self, condition: str) -> list[int]:
        """Choose rows from all over the plan.  Conflicts are among them, because ON CONFLICT SKIP has not reversed those."""
        undo = self.undo
        most = max(1, min(_COMPARED_MAX, _COMPARED_BYTES // (undo.row_bytes + 1)))
        rows = f"SELECT n FROM {undo.plan} WHERE {condition}"
        step = undo.value(f"SELECT count(*) FROM ({rows})") // most + 1
        spread = (n for at, (n,) in enumerate(undo.space.rows(rows)) if at % step == 0)
        return list(dict.fromkeys([*[n for (n,) in undo.space.rows(f"{rows} AND conflict LIMIT {most}")], *spread]))

    def forms(self, n: int, table: Table) -> tuple[_Values | None, _Values | None]:
        """Return a row before and after the commit, in those columns of a definition whose form is of then or of today."""
        undo, found = self.undo, []
        wanted = {*undo.cells, *key_names(undo.key_of(undo.then))}
        columns = {each.physical: each for each in table.columns if each.physical in wanted}
        for tables in zip((undo.was, undo.made), self._unconverted, strict=True):
            values: _Values = {}
            for definition, source in zip((undo.table, undo.then), tables, strict=True):
                alike = [each for each in definition.columns if each.physical in columns]
                names = [ROW_ID, *[each.physical for each in alike if has_form_of(each, columns[each.physical])]]
                for row in undo.space.rows(f"SELECT {listed(names, 'r')} FROM {source} AS r WHERE n = ?", (n,)):
                    values |= zip(map(stored_name, names), row, strict=True)
            found.append(values or None)
        return found[0], found[1]


class _Reversal(NamedTuple):
    """What a commit does that reverses the change of one row: it begins (sign 1) or ends (-1) a version with these values."""

    key: _Values
    values: _Values
    sign: int


def later_turns(
    session: State, undo: Undo, table: Table, keys: Sequence[Mapping[str, Stored]] = ()
) -> Iterator[tuple[Layout, Iterator[Turn]]]:
    """Yield the turns after the commit for each layout and shard of one of `Undo.stored_tables`: see `Versions.turns`."""
    for shard in distinct_shards(session, table):
        versions = chained_shards(session)[shard].past.versions
        for layout in versions.layouts(table.physical):
            if layout.row_end > undo.time_us and all(name in layout.columns for key in keys[:1] for name in key):
                yield layout, _watched(session, versions.turns(layout, keys, undo.time_us))


def _watched(session: State, turns: Iterator[Turn]) -> Iterator[Turn]:
    for count, turn in enumerate(turns):
        if not count % _TURNS_PER_CHECK:
            session.watch.handled(0)
        yield turn


def must_not_be_undone(session: State, samples: Sequence[Sample]) -> None:
    """Raise error 1020 if a later commit has reversed all changes of the transaction, unless that commit was undone in turn."""
    reversals: set[int] | None = None
    for sample in samples:
        if numbers := sample.numbers("1"):
            found = _reversals(session, sample, numbers)
            if not (reversals := found if reversals is None else reversals & found):
                return
    if reversals and _stands(session, reversals):
        raise error("ALREADY_UNDONE", samples[0].undo.name, f", by the commit at {shown(max(reversals))} UTC")


def pass_over_returned_rows(session: State, sample: Sample) -> None:
    """Keep rows without a key from coming back twice, when an undo with ON CONFLICT is repeated."""
    undo = sample.undo
    if undo.key_of(undo.then):
        return
    # ON CONFLICT SKIP may have left out rows with unique values.  Those that came back are now duplicates of themselves.
    keys = [key_names(parts_of(undo.table, index)) for index in undo.table.indexes if index.unique]
    groups = dict.fromkeys([all_of(()), all_of(any_of(f"{name} IS NULL" for name in key) for key in keys)])
    for kind, group in product(("NOT IN", "IN"), groups):  # deleted by the commit, and since
        missing = f"t IS NULL AND n IN (SELECT n FROM {undo.was} WHERE {group}) AND n {kind} (SELECT n FROM {undo.made})"
        numbers = sample.numbers(missing)
        if numbers and (reversals := _reversals(session, sample, numbers, as_deleted=True)) and _stands(session, reversals):
            all_numbers = [n for (n,) in undo.space.rows(f"SELECT n FROM {undo.plan} WHERE {missing}")]
            for part in batched(all_numbers, max(1, _COMPARED_BYTES // (undo.row_bytes + 256)), strict=False):
                if not (reversals := reversals & _reversing(session, sample, part, True)):
                    raise error(
                        "ALREADY_UNDONE", undo.name, f" in part, and no key of {undo.table.name} tells which rows are back"
                    )
            undo.space.run(f"UPDATE {undo.plan} SET applies = 0, conflict = 0 WHERE {missing}")


def must_have_work(undos: Sequence[Undo]) -> None:
    """Raise error 1020 if some rows are as they were before the commit, and there is no other that the undo would change."""
    if not any(undo.value(f"SELECT 1 FROM {undo.plan} WHERE applies LIMIT 1") for undo in undos):
        if any(undo.value(f"{cells.restored_rows(undo)} LIMIT 1") for undo in undos):
            raise error("ALREADY_UNDONE", undos[0].name, ": no row is left to restore")


def _stands(session: State, reversals: set[int]) -> bool:
    return not history_of(session).undone.get(max(reversals))


def _reversals(session: State, sample: Sample, numbers: Sequence[int], *, as_deleted: bool = False) -> set[int]:
    """Return the times of the commits that have reversed the changes of all these rows, or inserted their earlier forms."""
    times = _reversing(session, sample, numbers[:1], as_deleted)  # most often, the first row has no reversal
    return _reversing(session, sample, numbers, as_deleted) if times and len(numbers) > 1 else times


def _reversing(session: State, sample: Sample, numbers: Sequence[int], as_deleted: bool) -> set[int]:
    undo, found = sample.undo, set[int]()
    for table in undo.stored_tables:
        wanted = [_reversal(undo, was, None if as_deleted else made) for was, made in [sample.forms(n, table) for n in numbers]]
        kinds: dict[tuple[str, ...], list[_Reversal]] = {}
        for each in wanted:
            if each is not None:
                kinds.setdefault(tuple(each.key), []).append(each)
        if None not in wanted:
            times = set.intersection(*[_times(session, undo, table, kind) for kind in kinds.values()])
            found |= {time_us for time_us in times if _is_exact(session, table, time_us)}
    return found


def _reversal(undo: Undo, was: _Values | None, made: _Values | None) -> _Reversal | None:
    """Return what reverses a change, or None if the columns that show it are missing."""
    row, names = was or made or {}, [stored_name(name) for name in key_names(undo.key_of(undo.then))]
    if not all(name in row for name in names):
        return None
    key = {name: row[name] for name in names}
    if was is None:
        return _Reversal(key, {}, -1)
    values = {name: was[name] for name in cells.compared(undo) if name in was}
    if made is not None:
        changed = {name: value for name, value in was.items() if name != ROWID and value != made[name]}
        changed = {name: value for name, value in changed.items() if name in values} or changed
        return _Reversal(key, changed, 1) if changed else None
    may_be_renumbered = names == [ROWID] and not undo.on_cluster
    return _Reversal(values or key, {}, 1) if may_be_renumbered else _Reversal(key, values, 1)


def _times(session: State, undo: Undo, table: Table, wanted: Sequence[_Reversal]) -> set[int]:
    """Return the times of the commits that do all of `wanted`, whose keys have the same columns."""
    names = list(wanted[0].key)
    key_of = _key_function(table, names, is_exact=not undo.key_of(undo.then))
    by_key: dict[object, list[_Reversal]] = {}
    for each in wanted:
        by_key.setdefault(key_of(itemgetter(*names)(each.key)), []).append(each)
    counts: Counter[tuple[int, object, Stored]] = Counter()
    keys, is_keyless = [same[0].key for same in by_key.values()], not undo.key_of(undo.then)
    for layout, turns in later_turns(session, undo, table, keys):
        values_of = itemgetter(*map(layout.columns.index, names))
        for time_us, row, sign in turns:
            if (key := key_of(values_of(row))) in by_key:
                stored, each = dict(zip(layout.columns, row, strict=True)), by_key[key][0]
                if all(stored.get(name) == value for name, value in each.values.items()):
                    counts[time_us, key, stored.get(ROWID) if is_keyless else None] += sign * each.sign
    rows = Counter((time_us, key) for (time_us, key, _), count in counts.items() if count > 0)  # a move ends and begins a row
    reversed_keys = Counter(time_us for (time_us, key), count in rows.items() if count >= len(by_key[key]))
    return {time_us for time_us, count in reversed_keys.items() if count == len(by_key)}


def _key_function(table: Table, names: Sequence[str], *, is_exact: bool) -> Callable[[Any], object]:
    """Return the function that makes equal keys of the values that `itemgetter` picks, if their collations call them equal."""
    texts = {each.physical: each.sql_type.collation for each in table.columns if each.sql_type.kind in CHARS and not each.secret}
    if is_exact or texts.keys().isdisjoint(names):
        return lambda values: values
    folds = [casefold_key(texts[name]) if name in texts else None for name in names]

    def folded(values: Any) -> object:
        pairs = zip(folds, values if len(folds) > 1 else [values], strict=True)
        return tuple([fold(value) if fold and isinstance(value, str) else value for fold, value in pairs])

    return folded


def _is_exact(session: State, table: Table, time_us: int) -> bool:
    """Tell whether the changes at a time are a client's.  In a cluster's gaps, rows are also moved and copied."""
    try:
        for instant_us in (time_us - 1, time_us) if session.remote is not None else ():
            history_of(session).check_kept(table.id, instant_us)
    except SqlError as problem:
        if problem.errno != 1525:
            raise
        return False
    return True
