"""The parts of a shard that transactions, mixed-mode reads, pruning and the chain use."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path

import apsw

from fauna.result.packets import PacketForm, PacketQuery, Packets
from fauna.shard.interrupt import Watch
from fauna.shard.row_locks import RowLocks
from fauna.shard.shard import Branch, Params, RowOwnership, TransactionOptions
from fauna.shard.sqlite.fastpath_stream import PacketStream
from fauna.shard.sqlite.history.shard_history import ShardHistory
from fauna.shard.sqlite.mvcc.private_views import PrivateViews
from fauna.shard.sqlite.mvcc.recent_commits import RecentCommits
from fauna.shard.sqlite.reader_pool import AnyRows, ReaderPool
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.two_phase.prepared_branches import PreparedBranches
from fauna.shard.sqlite.writer import Writer
from fauna.shard.start_gate import StartGate
from fauna.shard.write_lock import WriteQueue
from fauna.sqltypes import Row


class ShardParts:
    """The attributes that `shard.SqliteShard` defines and documents. A base class, unlike a protocol, gets direct mypyc calls."""

    settings: EngineSettings
    number: int
    path: Path
    homes: RowOwnership | None
    recent_commits: RecentCommits
    queue: WriteQueue
    starts: StartGate
    row_locks: RowLocks
    writer: Writer
    views: PrivateViews | None
    pool: ReaderPool
    past: ShardHistory
    prepared: PreparedBranches

    @property
    def height(self) -> int:
        raise NotImplementedError

    def sync(self) -> None:
        raise NotImplementedError

    def reading(self) -> AbstractContextManager[apsw.Connection]:
        raise NotImplementedError

    def begin(self, terms: TransactionOptions) -> Branch:
        raise NotImplementedError

    def autocommit_query(self, sql: str, params: Params, *, inline: bool, watch: Watch | None = None) -> AnyRows:
        raise NotImplementedError

    def packets(self, sql: str, params: Params, form: PacketForm, watch: Watch | None) -> Packets | None:
        raise NotImplementedError

    def answer(self, query: PacketQuery, packet: bytes, watch: Watch | None) -> Packets | None:
        raise NotImplementedError

    def packet_source(self, sql: str, params: Params, form: PacketForm, watch: Watch | None) -> PacketStream | None:
        raise NotImplementedError

    def read_latest(self, sql: str, params: Params, *, inline: bool, watch: Watch | None) -> Sequence[Row]:
        raise NotImplementedError

    def check_writable(self) -> None:
        raise NotImplementedError
