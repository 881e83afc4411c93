"""The ledger's answers to query nodes, peers and its agent (`cluster.chain.requests`). Query nodes check all privileges."""

from __future__ import annotations

import logging
import socket
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing, suppress
from dataclasses import astuple
from pathlib import Path
from typing import Any, Final

from fauna.catalog.literals import sqlite_name
from fauna.catalog.sqlite.row_versions import ROW_END, ROW_START
from fauna.chain.encoding import block_hash, split_payload
from fauna.chain.packing import IN_PARTS
from fauna.cluster.chain.requests import SOCKET, WORKING, decoded, encoded
from fauna.cluster_ledger import commit_tags
from fauna.cluster_ledger.acquiring import must_have_room
from fauna.cluster_ledger.comparison import Comparison
from fauna.cluster_ledger.node import STARTING, Node
from fauna.cluster_ledger.store import ALL_TABLES, Store
from fauna.errors import FaunaError, SqlError
from fauna.follow.file_copies import FileCopies
from fauna.shard.row_versions import not_kept
from fauna.shard.sqlite.history.reading import until
from fauna.shard.sqlite.history.versions import Versions
from fauna.txn import history_space

log = logging.getLogger(__name__)
_CONNECTIONS_MAX: Final = 512
_WAIT_S: Final = 1.0
_EACH_NODE_WAIT_S: Final = 30.0  # for a request that no other node can answer
_AT_ONCE: Final = b'{"call":"supervise",'  # the agent's periodic request, which never waits and so needs no worker thread
_REPLY_BYTES: Final = 1 << 20
_OPERATORS: Final = frozenset({"=", "<", "<=", ">", ">="})
_OF_CATALOGS: Final = frozenset({
    "rows_at", "tables_named", "definitions_of", "last_of_lineage", "databases_named", "ended_at", "once_secured",
    "lineage_since",
})  # fmt: skip
_copies: Final = FileCopies(Path())


def serve(node: Node) -> None:
    """Accept connections without end, each with a thread."""
    Path(SOCKET).unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX) as listener, ThreadPoolExecutor(_CONNECTIONS_MAX, "connection") as threads:
        listener.bind(SOCKET)
        listener.listen(_CONNECTIONS_MAX)
        while True:
            threads.submit(_Connection(node).serve, listener.accept()[0])


class _Connection:
    """A connection. Each method `call_NAME` answers the request NAME."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._store: Store
        self._needed_us = 0
        self._abandoned = threading.Event()
        self._resources = ExitStack()
        self._file: Iterator[tuple[int, int, bytes, str]] | None = None

    def serve(self, line: socket.socket) -> None:
        with line, self._resources, ThreadPoolExecutor(1, "request") as worker, line.makefile("rb") as requests:
            with suppress(OSError):
                for request in requests:
                    if request.startswith(_AT_ONCE):
                        line.sendall(self._answer(request))
                        continue
                    reply = worker.submit(self._answer, request)
                    while not wait([reply], _WAIT_S).done:
                        line.sendall(WORKING)
                    line.sendall(reply.result())
            self._abandoned.set()

    def _answer(self, line: bytes) -> bytes:
        try:
            request = decoded(line)
            name, arguments = request["call"], request["arguments"]
            if name in ("status", "supervise"):
                return encoded({"result": getattr(self._node, name)(*arguments)})
            self._needed_us = request.get("closed_us") or 1
            self._await_sealed(_EACH_NODE_WAIT_S if name in ("verify", "prune", "compact") else _WAIT_S)
            return encoded({"result": getattr(self, f"call_{name}")(*arguments), "start": self._store.state.start})
        except SqlError as problem:
            return encoded({"error": [problem.errno, problem.sqlstate, problem.message]})
        except Exception as problem:  # noqa: BLE001 (another node's ledger may be able to answer)
            if not isinstance(problem, FaunaError):
                log.exception("A request failed.")
            return encoded({"unable": str(problem)})

    def _await_sealed(self, wait_s: float) -> None:
        node, deadline_s = self._node, time.monotonic() + wait_s
        with node.sealed:
            while (
                (store := node.store) is None or not store.committed[1].version or store.committed[0].closed_us < self._needed_us
            ):
                if node.problem not in ("", STARTING) or not node.sealed.wait(deadline_s - time.monotonic()):
                    raise FaunaError(node.problem or "the ledger is behind")
        store.prune_rebuilt()
        self._store = store

    def call_sealed(self) -> dict[str, Any]:
        status = self._node.status()
        with self._store.shard.chain.reading() as blocks:
            return status | {"height": blocks.height_at(status["closed_us"])}

    def call_file_part(self) -> tuple[int, int, bytes, str]:
        if self._file is None:
            self._file = self._resources.enter_context(closing(_copies.make(self._store.shard, lambda *_: None))).parts()
        return next(self._file)

    # ── blocks ──

    def call_height_at(self, time_us: int) -> int:
        with self._store.shard.chain.reading() as blocks:
            return blocks.height_at(min(time_us, self._needed_us))

    def call_headers(self, first: int, last: int) -> list[bytes]:
        with self._store.shard.chain.reading() as blocks:
            return list(blocks.headers(first, min(last, blocks.height_at(self._needed_us))))

    def call_headers_of(self, gtrid: str) -> list[bytes]:
        with self._store.shard.chain.reading() as blocks:
            return blocks.headers_of(gtrid)

    def call_headers_at(self, times_us: list[int]) -> list[tuple[int, bytes]]:
        with self._store.shard.chain.reading() as blocks:
            return [(time_us, header.encode()) for time_us, header in blocks.headers_at(times_us).items()]

    def call_tagged(self, since_us: int, first: str, last: str) -> tuple[str, str | None] | None:
        return commit_tags.find(self._store, since_us, first, last)

    def call_changes(self, first: int, last: int) -> list[list[bytes] | None]:
        """Return the changes of the first few of these blocks; None for a block that has parts."""
        found: list[list[bytes] | None] = []
        size = 0
        with self._store.shard.chain.reading() as blocks:
            for block in blocks.blocks(first, last):
                found.append(None if block.payload == IN_PARTS else list(blocks.changes(block)))
                size += sum(map(len, found[-1] or ()))
                if size > _REPLY_BYTES:
                    break
        return found

    def call_part(self, height: int, part: int) -> list[bytes]:
        with self._store.shard.chain.reading() as blocks:
            return list(split_payload(blocks.part(height, part))) if part < len(blocks.part_labels(height)) else []

    def call_stored(self, first: int, first_part: int, last: int) -> list[tuple[int, int, int, bytes, bytes]]:
        """Return the first few stored parts of these blocks, from a part of the first one."""
        found, size = [], 0
        with self._store.shard.chain.reading() as blocks:
            for row in blocks.as_stored(first, last, first_part):
                found.append(row)
                size += len(row[3]) + len(row[4])
                if size > _REPLY_BYTES:
                    break
        return found

    def call_subtree(self, level: int, index: int) -> bytes:
        return self._store.shard.chain.for_proofs().subtree(level, index)

    # ── row versions ──

    def _versions(self) -> Versions:
        past = self._store.shard.past
        past.know(self._needed_us, self._must_stop)
        return past.versions

    def _must_stop(self) -> bool:
        must_have_room()
        return self._abandoned.is_set()

    def call_catalogs(self, name: str, *arguments: Any) -> Any:
        self._versions()
        assert name in _OF_CATALOGS
        return getattr(self._store.shard.past.catalogs, name)(*arguments)

    def call_catalog_start(self, time_us: int) -> int:
        return int(self._versions().rows("SELECT max(row_start) FROM h_catalog_meta WHERE row_start <= ?", (time_us,))[0][0] or 0)

    def call_holds(self, table_id: int) -> bool:
        return bool(self._store.query("SELECT 1 FROM sqlite_schema WHERE name = ?1", f"t{table_id}"))

    def call_layouts(self, name: str) -> list[tuple[Any, ...]]:
        return [(each.table, each.columns, each.row_start, each.row_end) for each in self._versions().layouts(name)]

    def call_coverage(self, table_id: int, time_us: int) -> tuple[Any, ...]:
        """Return a table's version table at a time, the start of its retained history, and a gap around that time."""
        name = f"t{table_id}"
        held = next((each.table for each in self._versions().layouts(name) if each.row_start <= time_us < each.row_end), "")
        query = "SELECT start_us, end_us, reason FROM fauna_gaps WHERE table_id IN (?1, ?2) AND end_us > ?3 AND start_us <= ?3"
        return (
            held,
            self._store.shard.pruning.kept_from(name),
            self._store.query(f"{query} LIMIT 1", table_id, ALL_TABLES, time_us),
        )

    def call_first_gap(self, table_id: int, from_us: int, until_us: int) -> Sequence[Any]:
        """Return the earliest gap of a table that overlaps a period, as no or one row."""
        begins_us = min([each.row_start for each in self._versions().layouts(f"t{table_id}")], default=0)
        query = (
            "SELECT start_us, end_us, reason FROM fauna_gaps WHERE table_id IN (?1, ?2) AND end_us > ?3 AND start_us <= ?4 "
            "AND end_us > start_us ORDER BY start_us LIMIT 1"
        )
        return self._store.query(query, table_id, ALL_TABLES, max(from_us, begins_us), until_us)

    def call_gaps(self, from_us: int, until_us: int) -> Sequence[Any]:
        """Return the gaps that touch a period, without those that only mark a block."""
        query = "SELECT table_id, start_us, end_us, reason FROM fauna_gaps WHERE table_id >= ? AND end_us >= ? AND start_us <= ?"
        return self._store.query(query, ALL_TABLES, from_us, until_us)

    def call_definition(self, table: str) -> list[str]:
        return [layout.creation for layout in [self._versions().layout_named(table)] if layout is not None]

    def call_scan(self, table: str, columns: list[str], conditions: list[list[Any]], after: int, limit: int) -> tuple[Any, bool]:
        """Return a page of versions, each followed by its rowid, and whether more may follow."""
        page = self._page(table, columns, conditions, after, limit)
        kept_us = self._store.shard.pruning.kept_from(f"t{table[1:].partition('_')[0]}")  # afterwards: pruning may have run
        for column, operator, time_us in conditions:
            is_point = (column, operator) == (ROW_END, ">") and [ROW_START, "<=", time_us] in conditions
            if is_point and time_us is not None and time_us < kept_us:
                raise not_kept(time_us, kept_us)
        return page

    def _page(self, table: str, columns: list[str], conditions: list[list[Any]], after: int, limit: int) -> tuple[Any, bool]:
        if (versions := self._versions()).layout_named(table) is None:  # the table is older than this shard
            return [], False
        assert all(operator in _OPERATORS for _, operator, _ in conditions)
        where = "".join([f"{sqlite_name(column)} {operator} ? AND " for column, operator, _ in conditions])
        source = f"{table} WHERE {where}rowid > ? ORDER BY rowid LIMIT ?"
        query = f"SELECT {', '.join([*map(sqlite_name, columns), 'rowid'])} FROM {source}"
        params, found, size = (*[value for _, _, value in conditions], after, limit), [], 0
        with closing(versions.select(table, query, params, until(self._must_stop))) as rows:
            for row in rows:
                found.append(row)
                size += sum([len(value) for value in row if isinstance(value, (str, bytes))])
                if size > _REPLY_BYTES:
                    return found, True
        return found, len(found) == limit

    # ── maintenance ──

    def call_prune(self) -> list[tuple[Any, ...]]:
        return [astuple(each) for each in self._store.retention.prune(stop=self._abandoned.is_set)]

    def call_compact(self) -> list[tuple[Any, ...]]:
        return [(*each,) for each in history_space.compact(self._store.retention, [self._store.shard], self._abandoned.is_set)]

    def call_usage(self) -> list[tuple[Any, ...]]:
        return [(*each,) for each in history_space.usage(self._store.retention, [self._store.shard])]

    def call_verify(self, table: str) -> dict[str, Any]:
        height = self.call_height_at(self._needed_us)
        head = block_hash(self.call_headers(height, height)[0]).hex()
        return {"height": height, "head": head} | Comparison(self._node, self._store, self._abandoned.is_set).run(table)
