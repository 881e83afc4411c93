"""The rows that a commit has changed, read from its blocks into the tables `was` and `made` of each `Undo`."""

from __future__ import annotations

from collections.abc import Sequence
from operator import itemgetter
from typing import TYPE_CHECKING, Any

from fauna import native
from fauna.catalog.lineage import lineage, present_table
from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Table
from fauna.catalog.sqlite import store
from fauna.chain.encoding import PRUNED, RESHARDING, Header
from fauna.errors import error, unsupported
from fauna.session.flashback.commits import Commit, payloads
from fauna.session.flashback.steps import chained_shards, history_of, is_restored
from fauna.session.flashback.undo import ROW_ID, Undo, key_names, key_terms, same_row
from fauna.session.privileges.row_visibility import must_read_past

if TYPE_CHECKING:
    from fauna.session.state import State


def definitions_since(session: State, name: str, commit: Commit) -> list[list[Table]]:
    """Return, for each table that the undo restores, its definitions from the commit until today."""
    past, found = history_of(session), []
    if session.remote is not None and any(header.user == RESHARDING for header in commit.headers):
        raise unsupported(f"FLASHBACK TRANSACTION '{name}', which moved rows between shards")
    for shard in sorted({*commit.headers[0].shards, *[header.shard for header in commit.headers]}):
        past.must_be_complete(shard, commit.time_us)
    catalog, catalogs = past.catalog_at(commit.time_us), chained_shards(session)[0].past.catalogs
    for physical, kinds in sorted(commit.kinds.items()):
        then = catalog.table_by_id(int(physical[1:])) if physical[:1] == "t" and physical[1:].isdigit() else None
        if not is_restored(physical, then):
            continue
        if then is None:
            raise error("CANNOT_UNDO", name, "the history lacks the definition of a table that it changed")
        if session.remote is not None or PRUNED in kinds:  # a block in or next to a gap may hold copied rows, or lack changes
            for instant_us in (commit.time_us - 1, commit.time_us):
                past.check_kept(then.id, instant_us)
        if PRUNED in kinds:
            raise error("CANNOT_UNDO", name, "retention has removed its changes from the history")
        if (now := present_table(session.storage.catalog, then)) is None:
            last = must_read_past(session, then).table
            advice = "bring it back first, with FLASHBACK TABLE or FLASHBACK DATABASE"
            raise error("CANNOT_UNDO", name, f"table {last.schema}.{last.name} has been dropped; {advice}")
        between = [store.load_table(*each) for each in catalogs.lineage_since(lineage(then), commit.time_us)]
        found.append([then, *between, now] if between or then != now else [now])
    return found


def load(session: State, commit: Commit, undos: Sequence[Undo]) -> None:
    """Create and fill `was` and `made`, in the columns of the commit's time."""
    loaders = {undo.then.physical: _Loader(session, undo) for undo in undos}
    total, done = sum([header.changes for header in commit.headers]), 0
    for header in commit.headers:
        names = tuple([name for name, loader in loaders.items() if _is_original(loader.undo.then, header)])
        for payload in payloads(chained_shards(session)[header.shard], header.height) if names else ():
            changes = native.compiled().changes_in(payload, names, True)
            for name in {change[1] for change in changes}:
                loaders[name].add([change for change in changes if change[1] == name])
            done += len(changes)
            session.watch.progress = "Reading the transaction", round(100 * done / total, 3)
            session.watch.handled(0)
    for loader in loaders.values():
        loader.pair()


def _is_original(table: Table, header: Header) -> bool:
    """Tell whether a block has a table's changes in their own right.  One copy of a BROADCAST row stands for all."""
    return header.shard == SINGLE_SHARD or placement_of(table).kind != "BROADCAST"


class _Loader:
    """An `n` is a multiple of 3 if a change has both forms of a row, and else has the remainder 1 in `was` and 2 in `made`."""

    def __init__(self, session: State, undo: Undo) -> None:
        layouts = chained_shards(session)[0].past.versions.layouts(undo.then.physical)
        columns = next(each.columns for each in layouts if each.row_start <= undo.time_us < each.row_end)
        self.undo, self._key, self._n = undo, undo.key_of(undo.then), 0
        self._key_in = itemgetter(*[columns.index(name) for name in key_names(self._key)]) if self._key else lambda row: None
        for table in (undo.was, undo.made):
            undo.space.run(f"CREATE TEMP TABLE {table} (n INTEGER PRIMARY KEY, {ROW_ID}, {', '.join(columns)})")

    def add(self, changes: Sequence[tuple[int, str, int, Any, Any]]) -> None:
        was, made, n, key_in = [], [], self._n, self._key_in
        for _, _, row_id, before, after in changes:
            n += 3
            if before and after and key_in(before) == key_in(after):
                was.append((n, row_id, *before))
                made.append((n, row_id, *after))
                continue
            if before:
                was.append((n + 1, row_id, *before))
            if after:
                made.append((n + 2, row_id, *after))
        self._n = n
        self.undo.space.add(self.undo.was, was)
        self.undo.space.add(self.undo.made, made)

    def pair(self) -> None:
        """Join a deletion and an insertion with the same key: REPLACE makes them, and so does a move to another shard."""
        undo, key = self.undo, self._key
        if all(undo.value(f"SELECT 1 FROM {table} WHERE n % 3 LIMIT 1") for table in (undo.was, undo.made)):
            undo.space.run(f"CREATE INDEX {undo.made}_key ON {undo.made} ({', '.join(key_terms(key))})")
            is_same = same_row(undo.then, key, "m", "w")
            partner = f"SELECT m.n FROM {undo.made} AS m WHERE {is_same} AND m.n % 3"
            undo.space.run(f"UPDATE {undo.was} AS w SET n = coalesce(({partner}), n) WHERE n % 3 = 1")
            undo.space.run(f"DROP INDEX {undo.made}_key")
