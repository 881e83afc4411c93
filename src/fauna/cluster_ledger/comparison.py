"""Verification on one data node: the chain's hashes, and the rows that the chain yields against the server's rows.

The server's snapshot is a little newer than the ledger's, so rows that logged transactions changed in between are skipped.
Their before-images are compared when those transactions are sealed.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any, Final

import apsw

from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite import store as records
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.chain import encoding
from fauna.chain.encoding import Change, Malformed, decode_change, encode_row
from fauna.chain.merkle import Frontier, leaf_hash
from fauna.clock import shown
from fauna.cluster_ledger.node import Node, connect, value_of
from fauna.cluster_ledger.store import FROM_PRIMARY, Store
from fauna.cluster_ledger.tables import LedgerTable
from fauna.errors import FaunaError
from fauna.execute.engine import configure
from fauna.link.server_link import ServerLink
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.connection import open_connection

_FINDINGS_MAX: Final = 100
_CATCH_UP_S_MAX: Final = 60.0
_UNREADABLE: Final = frozenset({1030, 1033, 1034, 1054, 1146, 1712, 1877, 1932})  # a table or a column is missing or damaged
_SCRATCH: Final = """BEGIN; CREATE TABLE sealed (name, id, width, hash, PRIMARY KEY (name, id)) WITHOUT ROWID;
    CREATE TABLE changed (name, key, PRIMARY KEY (name, key)) WITHOUT ROWID; CREATE TABLE seen (id INTEGER PRIMARY KEY)"""


class Comparison:
    """One verification. A finding is a block's height, a table, a key and a description."""

    def __init__(self, node: Node, store: Store, is_abandoned: Callable[[], bool]) -> None:
        self._node, self._store, self._is_abandoned = node, store, is_abandoned
        self._findings: list[tuple[int, str, str, str]] = []
        self._notes: list[str] = []
        self._pruned: set[str] = set()
        self._changes = self._rows = 0
        self._ledger: Any
        self._scratch: Any

    def run(self, only: str) -> dict[str, Any]:
        shard = self._store.shard
        with (
            closing(open_connection(shard.path, configure, shard.settings, writer=False).connection) as self._ledger,
            closing(apsw.Connection("")) as self._scratch,
        ):
            self._scratch.execute(_SCRATCH)
            self._ledger.execute("BEGIN")
            blocks = BlockReader(self._ledger)
            head = blocks.head()
            assert head is not None
            catalog: Catalog = records.load((0, 0), self._ledger.execute(records.LOAD_ENTRIES).fetchall())
            tables = [table for table in catalog.tables() if only in ("", _name(table))]
            forms = {each.physical: LedgerTable(each) for each in tables if self._ledger.table_exists("main", each.physical)}
            self._notes += [f"{_name(table)} has no history" for table in tables if table.physical not in forms]
            self._compare_with_server(forms, head)
            if self._fold(blocks, head.height, forms):
                for form in forms.values():
                    self._compare_with_chain(form)
        overwritten = "SELECT node, name, key, time_us FROM fauna_overwritten WHERE node IN (?1, ?2)"
        for node, name, key, time_us in self._store.query(overwritten, self._node.name, FROM_PRIMARY):
            how = (
                "on the primary until ALTER TABLE copied it into the chain"
                if node == FROM_PRIMARY
                else "until a commit changed it"
            )
            if only in ("", name):
                self._notes.append(f"{name} ({key}) differed from the chain {how} at {shown(time_us)} UTC")
        return {"findings": self._findings, "notes": self._notes, "changes": self._changes, "rows": self._rows}

    def _found(self, height: int, table: str, key: str, what: str) -> None:
        if len(self._findings) <= _FINDINGS_MAX:
            self._findings.append((height, table, key, what))

    def _proceed(self) -> None:
        if self._is_abandoned():
            raise FaunaError("the verification was stopped")

    def _layout(self, form: LedgerTable) -> list[str]:
        return [row[1] for row in self._ledger.execute(f"PRAGMA table_info({form.table.physical})")]

    # ── the server ──

    def _compare_with_server(self, forms: dict[str, LedgerTable], head: encoding.Header) -> None:
        with closing(connect()) as link:
            link.run("SET tx_isolation = 'REPEATABLE-READ'")
            link.run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
            link.run("SAVEPOINT no_tables")
            self._await(value_of(link, "SELECT @@gtid_binlog_pos"))
            self._note_changed_rows(forms, head.height)
            for form in forms.values():
                problem = self._compare(link, form, head.time_us)
                if getattr(problem, "errno", 0) in _UNREADABLE:  # DDL that the ledger has not sealed yet can explain it
                    self._await(value_of(link, "SELECT @@gtid_binlog_pos"))
                    problem = self._compare(link, form, head.time_us)
                if getattr(problem, "errno", 0) in _UNREADABLE:
                    self._found(0, _name(form.table), "", f"the server cannot read the table as the chain defines it: {problem}")
                elif problem is not None:
                    self._notes.append(f"{_name(form.table)} was not compared with the server: {problem}")
                link.run("ROLLBACK TO no_tables")  # lets DDL on the table proceed

    def _await(self, position: str) -> None:
        """Wait until every transaction up to a position is sealed."""
        node, deadline_s = self._node, time.monotonic() + _CATCH_UP_S_MAX
        began_us = time.time_ns() // 1000
        while not (node.has_sealed(position) or node.has_read(position) and node.behind_us > began_us):
            self._proceed()
            if time.monotonic() > deadline_s:
                raise FaunaError(node.problem or "the ledger is behind")
            time.sleep(0.02)

    def _is_changing(self, form: LedgerTable, since_us: int) -> bool:
        state, catalog = self._store.committed
        # The copy of an empty table ends without a block, so its gap can be over although it ends after the latest block.
        ended = "SELECT max(end_us) FROM fauna_gaps WHERE table_id = ?1 AND end_us <> ?2"
        ((ended_us,),) = self._ledger.execute(ended, (form.table.id, CURRENT)).fetchall()
        since_us = max(since_us, int(ended_us or 0))
        gaps = self._store.query("SELECT 1 FROM fauna_gaps WHERE table_id = ?1 AND end_us > ?2", form.table.id, since_us)
        return bool(gaps) or form.name in state.effects or catalog.table_by_id(form.table.id) != form.table

    def _note_changed_rows(self, forms: dict[str, LedgerTable], height: int) -> None:
        places = {name: [self._layout(form).index(form.names[at]) for at in form.key] for name, form in forms.items()}
        for later in range(height + 1, self._store.shard.height + 1):
            for change, _ in self._store.shard.chain.changes_of(later):
                for row in filter(None, (change.row_before, change.row_after)) if change.table in forms else ():
                    key = encode_row([row[at] for at in places[change.table]])
                    self._scratch.execute("INSERT OR IGNORE INTO changed VALUES (?, ?)", (change.table, key))

    def _compare(self, link: ServerLink, form: LedgerTable, since_us: int) -> FaunaError | None:
        """Compare a table, or return why that is impossible."""
        if self._is_changing(form, since_us):
            return FaunaError("it is being altered or copied")
        raws = link.raw_rows(form.server_query, stored=True)
        try:
            for row, what in self._differences(form, raws):
                key = form.table.physical, encode_row(form.key_in(row))
                if not self._scratch.execute("SELECT 1 FROM changed WHERE name = ? AND key = ?", key).fetchall():
                    self._found(0, _name(form.table), form.key_text(row), what)
        except FaunaError as problem:
            for _ in raws:
                self._proceed()
            return problem
        return None

    def _differences(self, form: LedgerTable, raws: Iterator[list[bytes | None]]) -> Iterator[tuple[Any, str]]:
        self._scratch.execute("DELETE FROM seen")
        for raw in raws:
            self._proceed()
            self._rows += 1
            row = form.stored(form.decoded(raw))
            found = self._ledger.execute(form.query_by_key, form.key_in(row)).fetchall()
            if not found:
                yield row, "the server has a row that is not in the chain"
                continue
            self._scratch.execute("INSERT OR IGNORE INTO seen VALUES (?)", found[0][-1:])
            if names := [column.name for at, column in enumerate(form.columns) if found[0][at] != row[at]]:
                yield row, f"the server's row differs from the chain in {', '.join(names)}"
        for row in self._ledger.execute(form.query):
            if not self._scratch.execute("SELECT 1 FROM seen WHERE id = ?", row[-1:]).fetchall():
                yield row, "the server lacks a row that is in the chain"

    # ── the chain ──

    def _fold(self, blocks: BlockReader, last: int, forms: dict[str, LedgerTable]) -> bool:
        """Check the links and roots, and record each row's latest hash. Return False if the chain is broken."""
        previous, height = encoding.genesis(self._node.cluster, self._node.shard), 0
        try:
            for height, block in enumerate(blocks.blocks(1, last), 1):
                header, frontier = block.decoded(), Frontier()
                for data in blocks.changes(block):
                    self._proceed()
                    change = decode_change(data)
                    frontier.add(data[-32:] if change.kind == encoding.PRUNED else leaf_hash(data))
                    if change.table in forms:
                        self._take(change)
                if (header.height, header.previous, header.root) != (height, previous, frontier.root()):
                    raise Malformed("the block's changes or its link to the previous block do not match its header")
                previous = block.hash
        except Malformed as problem:
            self._found(height, "", "", f"the block is damaged: {problem}")
            return False
        return True

    def _take(self, change: Change) -> None:
        self._changes += 1
        if change.kind == encoding.PRUNED:
            self._pruned.add(change.table)
        elif (row := change.row_after) is not None:
            values = change.table, change.key, len(row), leaf_hash(change.after)
            self._scratch.execute("REPLACE INTO sealed VALUES (?, ?, ?, ?)", values)
        elif change.kind == encoding.DELETE:
            self._scratch.execute("DELETE FROM sealed WHERE name = ? AND id = ?", (change.table, change.key))

    def _compare_with_chain(self, form: LedgerTable) -> None:
        name, layout = form.table.physical, self._layout(form)
        for rowid, *row in self._ledger.execute(f"SELECT rowid, * FROM {name}"):
            self._proceed()
            take = "DELETE FROM sealed WHERE name = ? AND id = ? RETURNING width, hash"
            found = self._scratch.execute(take, (name, rowid)).fetchall()
            if leaf_hash(encode_row(row[: found[0][0]])) != found[0][1] if found else name not in self._pruned:
                key = form.key_text(tuple([row[layout.index(each)] for each in form.names]))
                self._found(0, _name(form.table), key, "the ledger's row differs from the chain")
        for (rowid,) in self._scratch.execute("SELECT id FROM sealed WHERE name = ?", (name,)):
            self._found(0, _name(form.table), f"row {rowid}", "the ledger lacks a row that is in the chain")


def _name(table: Table) -> str:
    return f"{table.schema}.{table.name}"
