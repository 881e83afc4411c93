"""An instance's storage: its open shards, their catalog, and transactions across them."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final

from fauna import native
from fauna.access.accounts import CREATE as CREATE_ACCOUNTS
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.slot_map import SlotMap
from fauna.catalog.sqlite import store
from fauna.coordinator.local import LocalCoordinator
from fauna.errors import StartError
from fauna.shard import atomic_ddl
from fauna.shard.commit_gate import CommitGate
from fauna.shard.data_directory import DataDirectory
from fauna.shard.identity import decide_chain, identify, name_database
from fauna.shard.shard import locked
from fauna.shard.sqlite.transactions.engine import Engine
from fauna.shard.sqlite.transactions.locks import Reference
from fauna.sqltypes import MustMove
from fauna.txn.clock_readings import ClockReadings
from fauna.txn.commit_notifier import CommitNotifier
from fauna.upgrade import two_phase

if TYPE_CHECKING:
    from fauna.shard.chained import ChainedShard


class Storage:
    """The open shards of an instance.

    shards     by number; the first has the catalog, the accounts and all single tables
    catalog    only `publish` replaces it
    catalogs   a counter that increases with each new `catalog`
    gate       the commit gate; None while there is one shard
    publishing  held from the commit of DDL until `catalog` has its result
    database   the name by which followers, backups and checkpoints identify the database
    readings   the system times of commits that are dated ahead of the clock; None on a follower
    moves_rest_until_s  until then no slots move, so that a statement which a move has outdated can finish
    read_only  True on a follower, whose shards only the applier writes
    is_copy    True on a follower and on a ledger, whose one writer does not wait for the locks of clients
    """

    def __init__(
        self, directory: DataDirectory, open_shard: Callable[[int], ChainedShard], engine: Engine, growth: CommitNotifier, *,
        wanted: int, chain: bool, read_only: bool,
    ) -> None:  # fmt: skip
        """Open the shards and run crash recovery. On failure, close everything and raise StartError.

        `wanted` is the number of shards, or 0 for as many as exist. `chain` says whether they have chains.
        """
        self.directory: Final = directory
        self.engine: Final = engine
        self.clock: Final = engine.clock
        self.growth: Final = growth
        self.read_only = self.is_copy = read_only
        self.catalogs: Final = native.generation()
        self.moves_rest_until_s = 0.0
        self._changing = threading.Lock()
        self.gate: CommitGate | None = None
        self.publishing: Final = threading.RLock()
        self._coordinator: LocalCoordinator | None = None
        self._open = open_shard
        self.shards: list[ChainedShard] = []
        try:
            self.shards.append(open_shard(0))
            decide_chain(self.shards[0], chain)
            self.database = name_database(self.shards[0])  # before the first block, whose genesis depends on it
            identify(self.shards[0], self.database, 0)
            _make_system_tables(self.shards[0])
            self.catalog = self._load_catalog()
            engine.slots, engine.references = lambda: self.catalog.slots, self._references
            self._open_others(wanted)
            for shard in self.shards:  # only now, because recovery may have read them
                shard.drop_left_shadows()
            self.readings: Final = None if read_only else ClockReadings(directory.path)
            self.clock.record = self.readings.add if self.readings is not None else None
            self.clock.is_far_behind()
        except BaseException:
            self.close()
            raise

    def publish(self, catalog: Catalog) -> None:
        self.catalog = catalog
        self.catalogs.rise()

    def visible_slots(self) -> SlotMap:
        """Return the slot map, which changes in one step with the commit that moves rows."""
        with self.engine.mutex:
            return self.catalog.slots

    def _references(self, name: str) -> tuple[list[Reference], list[Reference]]:
        """Return the foreign keys of a table, and those that refer to it."""
        catalog = self.catalog
        table = catalog.table_by_id(int(name[1:])) if name[1:].isdigit() else None
        if table is None:
            return [], []
        parents = [(catalog.referenced_by(key), key) for key in table.foreign_keys]
        return (
            [_reference(table, key.columns, parent, key.ref_columns) for parent, key in parents if isinstance(parent, Table)],
            [_reference(table, key.ref_columns, child, key.columns) for child, key in catalog.children_of(table)],
        )

    def await_catalog(self, *, inline: bool) -> None:
        """Wait until `catalog` has the DDL that is being committed, if any. Raise MustMove in place of an `inline` wait."""
        if not self.publishing.acquire(blocking=not inline):
            raise MustMove
        self.publishing.release()

    def await_ddl(self) -> None:
        """Wait until `catalog` and all shards have the DDL that is being committed, if any."""
        self.await_catalog(inline=False)
        if self.gate is not None:
            self.gate.pass_through(inline=False)

    def change_catalog(self, change: Callable[[Catalog], Catalog]) -> None:
        """Replace the catalog by one derived from it, for callers that no exclusive transaction keeps apart."""
        with self._changing:
            self.publish(change(self.catalog))

    def _open_others(self, wanted: int) -> None:
        """Open the shards in the slot map, creating them for a new database, and run crash recovery."""
        new = not self.catalog.version and not self.catalog.databases and not self.read_only
        if self.read_only:
            wanted = 0  # as many as its source has
        count = wanted or 1 if new else self.catalog.slots.shards
        # After shards have been added, the original --shards value is still accepted.
        if wanted not in (0, count) and not (wanted < count and self.catalog.slots.version > 1):
            raise StartError(
                f"'{self.directory.path}' has {count} shard{'s' if count > 1 else ''}, not {wanted}",
                "omit --shards" + (f", then run: faunadb shards add {wanted - count}" if wanted > count else ""),
            )
        for number in range(1, count):
            path = self.directory.shard_file(number)
            if not new and not path.exists():
                raise StartError(f"shard file '{path}' is missing", "put the file back, or restore all shards from a backup")
            shard = self._open(number)
            self.shards.append(shard)
            identify(shard, self.database, number)
            _make_system_tables(shard)
        if not self.read_only and two_phase.finish(self.engine, self.coordinator() if self.has_coordinator else None):
            self.catalog = self._load_catalog()  # a move of slots may have been among them
        if count == 1:
            return
        self.gate = self.engine.gate
        if self.read_only:
            return  # a follower leaves unfinished DDL to its source
        atomic_ddl.recover(self.shards, self._ddl_time)
        self.publish(self._load_catalog())
        if new:
            branch = locked(self.shards[0])
            before = self.catalog
            self.publish(before.with_slots(SlotMap.even(count)))
            branch.statements.execute_ddl(store.save_statements(before, self.catalog), ())
            branch.commit().wait()
            atomic_ddl.recover(self.shards)

    def _ddl_time(self, number: int) -> int:
        """Return the time of the first shard's last DDL statement, for a shard that redoes it; 0 if that shard's chain is
        past it.
        """
        first = self.shards[0]
        head = first.chain.header(first.height)
        defined = first.chain.header(head.schema) if head is not None else None
        return defined.time_us if defined is not None and defined.time_us > self.shards[number].time_us else 0

    def _load_catalog(self) -> Catalog:
        meta = list(self.shards[0].autocommit_query(store.LOAD_META, (), inline=False))
        entries = list(self.shards[0].autocommit_query(store.LOAD_ENTRIES, (), inline=False))
        return store.load(meta[0], entries)  # type: ignore[arg-type]

    def coordinator(self) -> LocalCoordinator:
        """Return the coordinator, creating it on first use."""
        if self._coordinator is None:
            self._coordinator = LocalCoordinator(self.directory.path)
        return self._coordinator

    @property
    def has_coordinator(self) -> bool:
        """Return whether a coordinator file exists, which may record unfinished work."""
        return not self.read_only and LocalCoordinator.is_there(self.directory.path)

    # ── adding shards and moving slots ──

    def open_shard(self, number: int) -> ChainedShard:
        """Open a shard that is not in `shards` yet."""
        shard = self._open(number)
        identify(shard, self.database, number)
        return shard

    def make_shard(self, number: int) -> ChainedShard:
        """Create a shard with only the system tables, replacing a partial one left by a crash."""
        self.directory.remove_shard_file(number)
        shard = self.open_shard(number)
        _make_system_tables(shard)
        return shard

    def add_shards(self, new: Sequence[ChainedShard], catalog: Catalog) -> None:
        """Add new shards to the database, together with the catalog that lists them."""
        self.shards.extend(new)
        self.gate = self.engine.gate
        self.publish(catalog)

    def close(self) -> None:
        self.engine.close()
        if self._coordinator is not None:
            self._coordinator.close()


def _reference(table: Table, names: Sequence[str], other: Table, other_names: Sequence[str]) -> Reference:
    pairs = [(table.column(name), other.column(other_name)) for name, other_name in zip(names, other_names, strict=True)]
    alike = [(one.physical, two.physical) for one, two in pairs if one and two and not (one.secret or two.secret)]
    columns, other_columns = zip(*alike, strict=True) if len(alike) == len(pairs) else ((), ())
    return Reference(columns, other.physical, other_columns)


def _make_system_tables(shard: ChainedShard) -> None:
    if list(shard.autocommit_query("SELECT name FROM sqlite_schema WHERE name = 'accounts'", (), inline=False)):
        return
    branch = locked(shard)
    branch.statements.execute_ddl([*store.SYSTEM_TABLES, *atomic_ddl.TABLES, (CREATE_ACCOUNTS, ())], ())
    branch.commit().wait()
