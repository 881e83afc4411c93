"""A shard, the engine and a transaction as their own parts see them. A member that is itself such a part has the type Any."""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any, Protocol

import apsw

from fauna.clock import HybridClock
from fauna.shard.commit_gate import CommitGate
from fauna.shard.interrupt import Watch
from fauna.shard.shard import Params, TransactionOptions
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.disk_space import DiskSpace
from fauna.shard.sqlite.reader_pool import AnyRows, ReaderPool
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.shapes import EqualKey
from fauna.shard.sqlite.transactions.states import State
from fauna.sqltypes import Ticket


class ShardParts(Protocol):
    """See `shard.SqliteShard`."""

    number: int
    path: Path
    settings: EngineSettings
    equal_key: EqualKey
    pool: ReaderPool
    counters: dict[int, int]
    has_offloaded: bool
    is_image_old: bool
    engine: Any
    exclusive: Any
    file: Any
    image: Any
    lasting_reads: Any
    past: Any
    reads: Any
    rewriting: Any
    tables: dict[str, Any]
    views: Any
    draining: Any

    def table(self, name: str) -> Any: ...

    def autocommit_query(self, sql: str, params: Params, *, inline: bool, watch: Watch | None = None) -> AnyRows: ...

    def latest_reader(self) -> tuple[Handle, Callable[..., None]]: ...

    def begin_reading(self) -> Handle: ...

    def end_reading(self, handle: Handle) -> None: ...

    def reading(self) -> AbstractContextManager[apsw.Connection]: ...

    def show_to_offloaded(self) -> None: ...

    def open_image(self, watch: Watch | None, inline: bool) -> None: ...

    def open_image_to_read(self) -> bool: ...

    def renew_image(self) -> None: ...

    def without_views(self) -> AbstractContextManager[bool]: ...

    def make_room(self) -> None: ...

    def empty_wal(self) -> None: ...

    def check_writable(self) -> None: ...

    def refuse_writes(self, reason: str) -> None: ...

    def before_commit(self) -> None: ...

    def stored_counter(self, table_id: int) -> int: ...

    def watch_changes(self) -> Any: ...

    @property
    def watches(self) -> Collection[Any]: ...
    def tell_watchers(self, commit: Any) -> None: ...

    def changed_on_file(self, tables: Collection[str], position: int) -> None: ...

    def maintain(self) -> None: ...

    def genesis(self) -> bytes: ...

    @property
    def height(self) -> int: ...

    @property
    def statistics(self) -> Any: ...

    @property
    def position(self) -> int: ...

    def sync(self) -> None: ...

    def close_file(self) -> bool: ...


class EngineParts(Protocol):
    """See `transactions.engine.Engine`."""

    clock: HybridClock
    space: DiskSpace
    grown: Callable[[], None]
    gate: CommitGate
    latch: threading.RLock
    mutex: threading.RLock
    committing: threading.Lock
    position: int
    definitions: int
    moved_at: int
    shards: list[Any]
    open: dict[Any, None]
    wanted: dict[Any, frozenset[str]]
    snapshots: dict[Any, Any]
    recent: Any
    waits: Any
    claims: Any

    def begin(self, terms: TransactionOptions) -> Any: ...

    def open_snapshot(self, inline: bool = False, reader: Any = None) -> Any: ...

    def take_latch(self, watch: Watch | None, inline: bool) -> None: ...

    def must_have_room(self) -> None: ...

    def unapplied(self, shard: Any) -> list[Any]: ...

    @property
    def has_large_changes(self) -> bool: ...

    def roll_back(self, transaction: Any) -> None: ...

    def commit(
        self,
        transaction: Any,
        gtrid: str = "",
        shards: tuple[int, ...] = (),
        *,
        shown: Callable[[], None] | None = None,
        failed: Callable[[], None] | None = None,
    ) -> Ticket: ...

    def sync_log(self) -> None: ...

    def await_commits(self) -> None: ...

    @property
    def is_settled(self) -> bool: ...

    def wake(self) -> None: ...

    def finish_deferred(self) -> None: ...


class TransactionParts(Protocol):
    """See `transactions.transaction.Transaction`."""

    engine: EngineParts
    terms: TransactionOptions
    watch: Watch | None
    state: State
    lock_wait_timeout_s: float
    is_alone: bool
    has_passed: bool
    has_views: bool
    undos: int
    changes: Any
    counters: dict[tuple[ShardParts, int], int]
    footprints: dict[Any, Any]
    stale: Any
    wait: Any
    waiters: list[Any]

    @property
    def is_committing(self) -> bool: ...

    @property
    def has_written(self) -> bool: ...

    def has_changed(self, table: Any) -> bool: ...

    @property
    def written(self) -> Sequence[int]: ...

    def writer(self, shard: int) -> Any: ...

    def has_read(self, tables: Collection[str]) -> bool: ...

    def release_locks(self) -> None: ...

    def commit(self) -> Ticket: ...

    def rollback(self) -> None: ...
