"""The instance: an open database, and the only place where its components are wired together."""

from __future__ import annotations

import logging
import os
from collections.abc import Callable
from pathlib import Path
from resource import RLIMIT_NOFILE, getrlimit
from typing import TYPE_CHECKING

import apsw

from fauna.access.accounts import Accounts
from fauna.access.password_cache import FILE as KNOWN_PASSWORDS
from fauna.access.password_cache import PasswordCache
from fauna.access.secrets.column_secrets import ColumnSecrets
from fauna.access.secrets.hashed_text import Cost
from fauna.access.secrets.hashes import Hashing
from fauna.access.secrets.master_key import master_key_of
from fauna.catalog.retention import FOREVER, server_retention
from fauna.catalog.schema import Table
from fauna.changes import chain_rows
from fauna.clock import HybridClock, SystemClock
from fauna.daemon_pool import DaemonPool
from fauna.deferred import close_components, component
from fauna.directories.roles import must_not_be_cache
from fauna.errors import SqlError, StartError
from fauna.execute.auto_increment import AutoIncrement
from fauna.execute.engine import Engine, configure, open_directory, scratches, shard_opener, without_tables
from fauna.execute.row_ids import RowIds
from fauna.execute.scatter_gather import QueryResources
from fauna.follow import ledger_mark
from fauna.follow.inbox import followed, is_follower
from fauna.link.address import Address
from fauna.plan.context import current
from fauna.plan.program_functions import ProgramFunctions
from fauna.session.audit.trail import Trail
from fauna.session.events.runs import EventRuns
from fauna.session.instance.chain_services import ChainServices
from fauna.session.instance.process_list import Sessions
from fauna.session.instance.table_locks import TableLocks
from fauna.session.instance.trouble import Trouble
from fauna.session.instance.verifier import Verifier
from fauna.session.plan_cache import PlanCache
from fauna.session.sequences import Sequences
from fauna.session.server_ddl import configured_ddl, run_locally
from fauna.session.status.current_names import CurrentNames
from fauna.session.variables import GlobalVariables
from fauna.settings import DAY_S, Settings
from fauna.settings import variables as settings_variables
from fauna.shard.data_directory import DataDirectory
from fauna.shard.full_disk import report_full_disk
from fauna.sql.runtime.collation import casefold_key
from fauna.txn.commit_notifier import CommitNotifier
from fauna.txn.history import Past
from fauna.txn.statistics import StatisticsGatherer
from fauna.txn.storage import Storage
from fauna.txn.xids import Xids

if TYPE_CHECKING:
    from fauna.backup.runner import Backups
    from fauna.chain.checkpoints import Checkpoints
    from fauna.chain.witness import Witness
    from fauna.follow.follower import Follower
    from fauna.follow.status import RunningLedger, Status
    from fauna.resharding.mover import Mover
    from fauna.session.ddl.cluster_catalog import ClusterCatalog
    from fauna.session.remote.node import QueryNode

SHARD_READERS = 8  # threads that read shards for queries over several


class Numbers:
    """The allocators of AUTO_INCREMENT values, hidden row ids and sequence values, shared by all sessions."""

    def __init__(self, storage: Storage) -> None:
        self.auto_increments = AutoIncrement()
        self.row_ids = RowIds(storage)
        self.sequences: Sequences = Sequences(storage.shards[0], lambda: storage.catalog)


class Instance:
    """An open database.  It creates its components in order, passes them their dependencies, and closes them.

    secrets    encrypts and decrypts the values of ENCRYPTED columns
    storage    the shards, the catalog, and transactions
    functions  Python functions of the embedding program
    chain      None in a database without a chain, as is `past`
    node       the query node whose sessions keep their rows in a replica group; None otherwise
    follower   None unless the instance follows another server
    ledger     None unless it follows a binlog; `is_ledger` is set from the opening of such a directory until its promotion
    cluster    None unless the instance is a query node
    """

    def __init__(self, directory: DataDirectory, settings: Settings, *, follows: bool = False, is_ledger: bool = False) -> None:
        """Open the components.  With `follows`, only the block applier writes the shards.

        Opening a follower's directory without `follows` raises StartError, because it would diverge unnoticed.
        """
        _must_not_fork(directory.path, follows, is_ledger)
        self.is_ledger = is_ledger
        self.ledger: RunningLedger | None = None
        self.settings = settings
        self.chain: ChainServices | None = None
        self.follower: Follower | None = None
        self.cluster: ClusterCatalog | None = None
        self.read_certificate: Callable[[], None] = lambda: None  # reloads the server certificate, for FLUSH SSL
        self.witness: Witness | None = None
        self.node: QueryNode | None = None
        clock, growth = HybridClock(), CommitNotifier()
        self.secrets = ColumnSecrets(directory.path, lambda: master_key_of(settings), casefold_key)
        engine = Engine(directory.path, clock, growth.happened, self.secrets)
        self.storage: Storage = Storage(
            directory,
            shard_opener(directory, settings, engine, self.configure),
            engine, growth,
            wanted=settings.shards, chain=settings.chain, read_only=follows,
        )  # fmt: skip
        storage = self.storage
        storage.is_copy = follows or is_ledger
        try:
            if not follows:  # a follower gets them from its source
                self.secrets.must_exist(storage.catalog)
            self.xids = Xids(None if follows else engine)
        except BaseException:
            storage.close()
            self.secrets.close()
            raise
        cost = Cost(settings.argon2_memory, settings.argon2_passes, settings.argon2_lanes)
        self.means: QueryResources = QueryResources(
            scratches(self.configure), DaemonPool(SHARD_READERS, "fauna-shard-reader"),
            without_tables(settings, self.configure), Hashing(cost, _hashing_threads()),
        )  # fmt: skip
        past = Past(lambda: storage.shards, clock, lambda: storage.gate)
        past.gaps.load(storage.shards[0])
        engine.hidden_periods = lambda table: past.gaps.hidden_periods(int(table[1:]))
        if settings.chain:
            self.chain = ChainServices(storage, past)
        self._past = past
        self.statistics = StatisticsGatherer(lambda: storage.shards, lambda: storage.catalog)
        self.variables: GlobalVariables = GlobalVariables(
            {
                **settings_variables(settings),
                "read_only": self.is_read_only,
                "open_files_limit": max(getrlimit(RLIMIT_NOFILE)[0], 0),
            }
        )
        self.variables.stored["history_retention"] = lambda: server_retention(storage.catalog)
        self.plans = PlanCache(settings.plan_cache_size)
        self.numbers: Numbers = Numbers(storage)
        known = PasswordCache(directory.path / KNOWN_PASSWORDS, self._sealing_key)
        self.accounts: Accounts = Accounts(storage.shards[0], known, settings.default_authentication_plugin)
        self.names = CurrentNames(lambda: storage.catalog)
        self.table_locks: TableLocks = TableLocks(SystemClock())
        self.sessions: Sessions = Sessions()
        self.sessions.counters.offloaded_count = lambda: storage.shards[0].count_offloaded
        self.event_runs = EventRuns()
        self.functions: ProgramFunctions = ProgramFunctions()
        self.audit: Trail = Trail(storage, settings.audit_retention, self.sessions.refresh_privileges)
        self.accounts.published = self.sessions.refresh_privileges
        self.verifier = Verifier(storage)
        self.trouble = Trouble(storage)

    @component
    def backups(self) -> Backups:
        from fauna.backup.runner import Backups
        from fauna.backup.shard_files import OpenDatabase

        storage = self.storage
        return Backups(OpenDatabase(
            storage.database, storage.directory.path, lambda: tuple(storage.shards), self._past.instant, lambda: self.secrets.keys
        ))  # fmt: skip

    @component
    def mover(self) -> Mover:
        from fauna.resharding.mover import Mover

        return Mover(self.storage)

    @component
    def checkpoints(self) -> Checkpoints:
        from fauna.chain.checkpoints import Checkpoints

        storage, has_chain = self.storage, self.settings.chain
        return Checkpoints(
            storage.directory.path, storage.database, lambda: [shard.chain.for_proofs() for shard in storage.shards if has_chain]
        )

    @property
    def past(self) -> Past | None:
        return self.chain.past if self.chain is not None else None

    @property
    def is_read_only(self) -> bool:
        """Whether the data comes from another server, so that no account may change it."""
        return self.storage.read_only or self.is_ledger

    def follower_status(self) -> Status | None:
        following = self.ledger if self.is_ledger else self.follower
        return following.status() if following is not None else None

    def promote_ledger(self) -> None:
        """Permanently open a ledger for writes. Nothing may apply the binlog any more."""
        self.storage.shards[0].sync()
        ledger_mark.unmark_ledger(self.storage.directory.path)
        self.is_ledger = self.storage.is_copy = False
        self.variables.set("read_only", False)
        self.event_runs.changed()

    @classmethod
    def open(cls, path: str | Path, settings: Settings | None = None, *, as_cache: bool = False) -> Instance:
        """Open or create the database in directory `path`; raise StartError on failure.  Only a query node sets `as_cache`."""
        settings = settings or Settings(data=Path(path))
        if not as_cache:
            must_not_be_cache(Path(path))
        with report_full_disk(path):
            directory = open_directory(path, settings.key)
            try:
                instance = cls(directory, settings)
            except BaseException:
                directory.close()
                raise
        if instance.storage.has_coordinator:
            instance.mover.resume()
        if not as_cache:
            try:
                instance.start_retention()
            except BaseException:
                instance.close()
                raise
        instance.start_background()
        return instance

    def start_retention(self) -> None:
        """Store the setting `history_retention`, if it is given, and begin to prune."""
        if text := configured_ddl(self.storage.catalog, self.settings.history_retention):
            with self.storage.engine.space.freeing():
                run_locally(self.storage, text)
        if (retention := server_retention(self.storage.catalog)) != FOREVER:
            logging.getLogger("fauna").info("history_retention is '%s': older history is removed", retention)
        if self.chain is not None and self.settings.retention_interval:
            self.chain.prune(self.settings.retention_interval)

    def follow(self, address: Address) -> None:
        """Start applying the commits of the server at `address`."""
        from fauna.follow.following import follow

        assert self.chain is not None
        self.follower = follow(
            address,
            self.chain.server_id,
            self.storage,
            self.chain.past,
            self.accounts,
            self.numbers.auto_increments,
            self.secrets,
        )
        self.start_background()

    def start_background(self) -> None:
        """Start the background tasks that add no blocks.  If the settings are invalid, close and raise StartError."""
        self.statistics.is_enabled = lambda: bool(self.variables.values["innodb_stats_auto_recalc"])
        self.statistics.start()
        if self.chain is not None:
            self.chain.index()
        try:
            if self.settings.server_audit_logging:
                start_auditing(self.audit, self.variables)
            if self.settings.checkpoint_target and self.settings.checkpoint_interval:
                self.witness = started_witness(self.settings, self.checkpoints)
            if self.settings.archive_target:
                start_archiving(self.settings, backups := self.backups)
                if self.chain is not None:
                    self.chain.retention.archived_us = lambda: backups.archived_us
        except BaseException:
            self.close()
            raise

    def configure(self, connection: apsw.Connection) -> None:
        """Register all callbacks on a new connection."""
        configure(connection)
        self.secrets.register(
            connection,
            lambda *column: current().session.may_decrypt(*column),
            lambda: current().session.may_mask(),
            lambda: self.accounts.acl,
        )
        chain_rows.register(connection, lambda: self.chain.changes if self.chain is not None else None, self._masked_since)

    def _sealing_key(self) -> bytes:
        from fauna.access.server_keys import sealing_key

        return sealing_key(self.storage.directory.path)

    def _masked_since(self, then: Table) -> frozenset[str]:
        from fauna.changes.later_secrets import masked_since

        now = then if self.past is None else self.past.fate(then).granted
        return masked_since(then, now, current().session.may_decrypt)

    def close(self) -> None:
        """Roll back open transactions, sync, and release the directory.  Idempotent."""
        if self.sessions.closing:
            return
        if self.ledger is not None:
            self.ledger.close()
        self.event_runs.close()
        self.sessions.closing = True
        self.storage.growth.close()
        self.statistics.close()
        if self.follower is not None:
            self.follower.close()
        if self.witness is not None:
            self.witness.close()
        self.sessions.close()
        self.table_locks.close()
        self.audit.close()
        close_components(self, "mover")
        self.numbers.sequences.close()
        if self.chain is not None:
            close_components(self.chain, "changes")
        close_components(self, "backups")
        if self.chain is not None:
            self.chain.close()
        self.means.hashing.close()
        self.means.workers.shutdown()
        self.means.without_tables.close()
        self.storage.close()
        if self.follower is not None:
            for shard in self.follower.shards:
                shard.close()
        self.secrets.close()
        self.storage.directory.close()


def _hashing_threads() -> int:
    """Return half the number of processors, leaving the rest for work other than logins."""
    return max(1, (os.cpu_count() or 1) // 2)


def _must_not_fork(path: Path, follows: bool, is_ledger: bool) -> None:
    if not follows and is_follower(path) or not is_ledger and ledger_mark.is_ledger(path):
        source = followed(path) if is_follower(path) else "a binlog"
        raise StartError(
            f"'{path}' is a copy that follows {source}; local changes would prevent it from following again",
            "use faunadb follow to continue, or faunadb serve --promote to make it an independent database permanently",
        )


def start_auditing(audit: Trail, variables: GlobalVariables) -> None:
    """Start auditing as configured; raise StartError if the settings are invalid."""
    try:
        for name in ("server_audit_events", "server_audit_incl_tables"):
            variables.set(name, variables.get(name))
        audit.follow(variables.values)
    except SqlError as problem:
        raise StartError(f"invalid settings for fauna.audit: {problem.message}") from None


def started_witness(settings: Settings, checkpoints: Checkpoints) -> Witness:
    """Start exporting checkpoints as configured; raise StartError if the target is unusable."""
    from fauna.chain.witness import Witness, WitnessError, exporter

    target = settings.checkpoint_target
    try:
        export = exporter(target, settings.checkpoint_ca)
    except WitnessError as problem:
        raise StartError(f"checkpoint_target: {problem}") from None
    witness = Witness(checkpoints.make, export, target, settings.checkpoint_interval)
    witness.start()
    return witness


def start_archiving(settings: Settings, backups: Backups) -> None:
    """Start the configured automatic backup; raise StartError if its target or secret is unusable."""
    from fauna.backup.errors import BackupError
    from fauna.backup.risks import backup_warnings
    from fauna.backup.secrets import secret_of
    from fauna.backup.target import store_of

    try:
        secret = secret_of("", "", settings.backup_passphrase, settings.backup_key_file)
        target = store_of(store_of(settings.archive_target).address)
        target.must_be_configured()
    except BackupError as problem:
        raise StartError(f"archive_target: {problem}") from None
    except OSError as failed:
        raise StartError(f"archive_target: {failed.strerror}") from None
    backups.archive(target, settings.archive_interval, settings.archive_retention * DAY_S, secret)
    for warning in backup_warnings(target, settings.data):
        logging.getLogger("fauna").warning("archive_target: %s", warning)
