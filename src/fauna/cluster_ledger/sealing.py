"""The sealing of a window: each of its transactions becomes one block, and one commit stores them all."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from fauna.binlog.events import Rows
from fauna.binlog.query import Query
from fauna.catalog.schema import Sequence, Table, is_reserved
from fauna.chain.encoding import RESHARDING
from fauna.cluster.chain.commit_times import in_time_order
from fauna.cluster.chain.schema import DDL_GAP, INCOMPLETE_BLOCKS, MOVING, MOVING_GAP, message_in
from fauna.cluster.chain.stamp import CommitStamp
from fauna.cluster.chain.windows import Window
from fauna.cluster_ledger import commit_tags
from fauna.cluster_ledger.definitions import CatalogChange
from fauna.cluster_ledger.logged_ddl import ALTERED, combined, effects_of
from fauna.cluster_ledger.row_changes import RowChanges
from fauna.cluster_ledger.store import ALL_TABLES, Store

_COMMIT_BYTES: Final = 4 << 20  # a larger window takes several commits, which bounds the WAL
_INCOMPLETE: Final = "the transaction also changed a table that has no history or was being copied to it"
_NO_COMMON_TIME: Final = (
    "a transaction has no common commit time on its shards, because the nodes' clocks or releases differ or it overlapped DDL"
)


class WindowSealer:
    def __init__(self, store: Store, node: str) -> None:
        self._store, self._state = store, store.state
        self._rows = RowChanges(store, node)
        self._tags: list[commit_tags.Entry] = []  # of the transactions since the last commit
        self._bytes = 0  # their size in the window

    def seal(self, window: Window) -> None:
        store, state, groups = self._store, self._state, window.groups
        ordered = in_time_order([each.number for each in groups], [each.stamp for each in groups], state.floor_us)
        for place, time_us in ordered[state.done :]:
            group, self._rows.time_us = groups[place], time_us
            stamp = group.stamp._replace(time_us=time_us)
            is_moving = state.phase == MOVING
            if (gap := group.gap(time_us)) is not None:
                store.add_gap(ALL_TABLES, gap[0], _NO_COMMON_TIME, gap[1])
            has_message = self._apply(window.items(group), stamp)
            # Moves have no author. Clients write before the step has ended here if its last message was delayed.
            if is_moving and (has_message or not stamp.user):
                stamp = stamp._replace(user=RESHARDING)
            state.done += 1
            store.seal(stamp if store.shard.file.height else CommitStamp(time_us))
            self._bytes += group.size
            if has_message or self._bytes > _COMMIT_BYTES:  # a message may define tables
                self._commit()
        state.position, state.done, state.closed_us = str(window.position), 0, max(state.closed_us, window.closed_us)
        state.floor_us = max(state.closed_us, ordered[-1][1] if ordered else state.floor_us)
        self._commit()
        store.publish()

    def _commit(self) -> None:
        commit_tags.record(self._store, self._tags)
        self._tags, self._bytes = [], 0
        self._store.commit()

    def _apply(self, items: Iterable[Rows | Query | bytes], stamp: CommitStamp) -> bool:
        """Apply a transaction, and return whether it has a message of a query node."""
        parts, has_rows = [], False
        self._rows.has_applied = self._rows.has_omitted = False
        for item in items:
            if isinstance(item, Rows):
                self._rows.apply(item)
                has_rows = has_rows or self._is_of_user_table(item)
            elif isinstance(item, Query):
                self._note_ddl(item)
            else:
                parts.append(item)
        if self._rows.has_omitted and (self._rows.has_applied or stamp.shards):
            self._store.add_gap(INCOMPLETE_BLOCKS, stamp.time_us, _INCOMPLETE, stamp.time_us + 1)
        if parts:
            has_rows = has_rows or bool(self._state.effects)  # DDL such as TRUNCATE PARTITION has no block of its own
            self._take_message(message_in(parts))
        self._tags.append(commit_tags.Entry(stamp.time_us, stamp.tag if has_rows or parts else "", has_rows))
        return bool(parts)

    def _is_of_user_table(self, event: Rows) -> bool:
        """Tell whether an event changes neither the audit trail nor a sequence."""
        database, name = event.table.database, event.table.name
        return not is_reserved(database) and not isinstance(self._store.catalog.relation(database, name), Sequence)

    def _note_ddl(self, query: Query) -> None:
        store, state = self._store, self._state
        for name, effect in sorted(effects_of(query, store.catalog, state.rules).items()):
            table = store.catalog.relation(*name.split("\0"))
            if state.phase:
                state.effects[name] = combined(state.effects.get(name), effect)
            if not isinstance(table, Table) or self._rows.form_of(table) is None:
                continue
            if not state.phase:  # no catalog is going to follow
                self._rows.request_copy(table)
            elif effect != ALTERED:
                store.add_gap(table.id, self._rows.time_us, DDL_GAP)

    def _take_message(self, message: dict[str, Any]) -> None:
        if "rows" in message:
            self._rows.take_copied(message)
            return
        self._state.rules = max(self._state.rules, message.get("rules", 0))
        if "entries" in message:
            CatalogChange(self._store, self._rows, message).install()
        self._state.phase = message["phase"]
        if self._state.phase == MOVING:
            self._store.add_gap(ALL_TABLES, self._rows.time_us, MOVING_GAP)
        else:
            self._store.end_gap(ALL_TABLES, self._rows.time_us)
