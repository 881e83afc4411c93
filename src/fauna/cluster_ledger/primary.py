"""The writes of the primary's ledger: ticks, and copies of tables. Both reach all ledgers of the group through the binlog."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from contextlib import closing
from typing import Final

from fauna.cluster.chain import schema
from fauna.cluster.chain.stamp import CommitStamp
from fauna.cluster_ledger.node import Node, connect
from fauna.cluster_ledger.tables import LedgerTable
from fauna.errors import FaunaError
from fauna.link.exceptions import Error
from fauna.link.server_link import ServerLink
from fauna.sqltypes import Row

log = logging.getLogger(__name__)
_TICK_S, _IDLE_TICK_S = 0.25, 10.0
_TICK_BEHIND_US: Final = 250_000  # so that a query node whose clock is a little behind keeps its commit times
_RETRY_S, _FAILED_COPY_S = 0.05, 30.0
_PART_ROWS, _LONG_PART_ROWS, _PART_BYTES = 1000, 100, 1 << 20
_LOCKED: Final = (1205, 1213)


def keep_writing(node: Node, work: Callable[[ServerLink], None]) -> None:
    """Repeat `work` whenever the node is the primary, without end."""
    while True:
        time.sleep(_TICK_S)
        node.promoted.wait()
        try:
            if node.may_write and node.store is not None:
                with closing(connect(writes=True)) as link:
                    # The server releases the locks of a ledger that hangs.
                    link.run("SET idle_transaction_timeout = 2, net_write_timeout = 2, tx_isolation = 'READ-COMMITTED'")
                    while node.may_write:
                        work(link)
        except Error as problem:
            log.debug("A write of the ledger failed: %s", problem)


class Ticker:
    def __init__(self, node: Node) -> None:
        self._node = node
        self._ticked_s = float("-inf")

    def tick(self, link: ServerLink) -> None:
        node, now_us = self._node, time.time_ns() // 1000
        if now_us - node.behind_us > 4 * _TICK_BEHIND_US or time.monotonic() > self._ticked_s + _IDLE_TICK_S or self._is_awaited:
            link.run(schema.tick(now_us - _TICK_BEHIND_US))
            self._ticked_s = time.monotonic()
        time.sleep(_TICK_S)

    @property
    def _is_awaited(self) -> bool:
        reader = self._node.reader
        return reader is not None and reader.has_pending


class Copier:
    """The copier. It locks a part's rows until the part is logged, so the binlog orders them with all other changes."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._not_before_s: dict[tuple[str, int], float] = {}  # by table and attempt

    def _wanted(self) -> dict[str, int]:
        store = self._node.store
        return store.committed[0].copying if store is not None and self._node.may_write else {}

    def copy(self, link: ServerLink) -> None:
        """Copy the tables that need it after the next window."""
        with self._node.sealed:
            self._node.sealed.wait(1)
        if (store := self._node.store) is None:
            return
        state, catalog = store.committed
        self._not_before_s = {each: self._not_before_s.get(each, 0.0) for each in state.copying.items()}
        for (physical, attempt), not_before_s in self._not_before_s.items():
            table = catalog.table_by_id(int(physical[1:]))
            if table is None or time.monotonic() < not_before_s:
                continue
            try:
                if self._copy_table(link, LedgerTable(table), attempt):
                    self._not_before_s[physical, attempt] = float("inf")
            except FaunaError as problem:
                log.warning("%s.%s cannot be copied to the chain now: %s", table.schema, table.name, problem)
                link.run("ROLLBACK")
                self._not_before_s[physical, attempt] = time.monotonic() + _FAILED_COPY_S

    def _copy_table(self, link: ServerLink, form: LedgerTable, attempt: int) -> bool:
        last: Row | None = None
        limit = most = _LONG_PART_ROWS if form.layout.long else _PART_ROWS
        # The first part marks all known rows as unconfirmed. It is logged before any row is read, because row locks do not
        # stop an INSERT: a row inserted between the read and the mark would never be confirmed.
        link.run("START TRANSACTION")
        _commit_part(link, form, attempt, [], is_first=True)
        while self._wanted().get(form.table.physical) == attempt:
            began_s = time.monotonic()
            link.run("START TRANSACTION")
            try:
                rows, is_last = _locked_part(link, form, last, limit)
            except Error as problem:
                if problem.errno not in _LOCKED:
                    raise
                link.run("ROLLBACK")
                time.sleep(_RETRY_S if limit == 1 else 0)
                limit = max(limit // 4, 1)
                continue
            _commit_part(link, form, attempt, rows, is_last=is_last)
            if is_last:
                return True
            last, limit = rows[-1], min(len(rows) * 2, most)
            time.sleep(min(time.monotonic() - began_s, 1))  # leaves half of the time to clients
        return False


def _commit_part(
    link: ServerLink, form: LedgerTable, attempt: int, rows: list[Row], *, is_first: bool = False, is_last: bool = False
) -> None:
    part = {"table": form.table.id, "attempt": attempt, "is_first": is_first, "is_last": is_last}
    for statement in schema.sending(part | {"rows": [form.stored(row) for row in rows]}):
        link.run(statement)
    link.run(CommitStamp(time.time_ns() // 1000).savepoint())
    link.run("COMMIT")


def _locked_part(link: ServerLink, form: LedgerTable, last: Row | None, limit: int) -> tuple[list[Row], bool]:
    """Read the rows that follow `last`, and tell whether they are all. It never waits for a lock, so it causes no deadlock."""
    parts = [(form.layout.codecs[part.position], part.descending) for part in form.layout.key_order]
    condition = ""
    for (codec, descending), value in reversed(list(zip(parts, form.key_in(last) if last is not None else (), strict=False))):
        tie = f" OR {codec.name} = {codec.literal(value)} AND ({condition})" if condition else ""
        condition = f"{codec.name} {'<' if descending else '>'} {codec.literal(value)}{tie}"
    order = ", ".join([codec.name + " DESC" * descending for codec, descending in parts])
    query = f"{form.server_query} WHERE {condition or 1} ORDER BY {order} LIMIT {limit} LOCK IN SHARE MODE NOWAIT"
    found, size = [], 0
    for raw in link.raw_rows(query, stored=True):
        if size < _PART_BYTES:
            found.append(raw)
            size += sum(map(len, filter(None, raw)))
    return [form.decoded(raw) for raw in found], size < _PART_BYTES and len(found) < limit
