"""What a transaction, mixed reads, pruning and the chain use of the shard that they are part of."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path

import apsw

from fauna.answer import Row
from fauna.answer.packets import PacketForm, PacketQuery, Packets
from fauna.shard.engines.sqlite.packet_stream import PacketStream
from fauna.shard.engines.sqlite.prepared_branches import PreparedBranches
from fauna.shard.engines.sqlite.readers import AnyRows, ReaderPool
from fauna.shard.engines.sqlite.recent_commits import RecentCommits
from fauna.shard.engines.sqlite.settings import EngineSettings
from fauna.shard.engines.sqlite.shard_past import ShardPast
from fauna.shard.engines.sqlite.writer import Writer
from fauna.shard.row_locks import RowLocks
from fauna.shard.shard import Branch, Homes, Params, Terms
from fauna.shard.start_gate import StartGate
from fauna.shard.watch import Watch
from fauna.shard.write_lock import WriteQueue


class ShardParts:
    """`shard.SqliteShard` has and explains them.  A base class, no protocol: calls of what is compiled are then direct."""

    settings: EngineSettings
    number: int
    path: Path
    homes: Homes | None
    recent_commits: RecentCommits
    queue: WriteQueue
    starts: StartGate
    row_locks: RowLocks
    writer: Writer
    pool: ReaderPool
    past: ShardPast
    prepared: PreparedBranches

    @property
    def height(self) -> int:
        raise NotImplementedError

    def sync(self) -> None:
        raise NotImplementedError

    def reading(self) -> AbstractContextManager[apsw.Connection]:
        raise NotImplementedError

    def begin(self, terms: Terms) -> Branch:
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
