"""Engine setup: the only place that opens SQLite, and registers FaunaDB's functions, collations and virtual tables.

The callbacks must be identical wherever a file is opened, or its indexes would sort differently.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import apsw

from fauna.access.secrets.value_ciphers import equal_part
from fauna.catalog.sqlite.columns import SAME_SECRET
from fauna.clock import HybridClock
from fauna.directories import sync_directory
from fauna.encryption import keyring
from fauna.encryption.key_source import NO_KEY, KeySource
from fauna.errors import StartError
from fauna.ir.expressions import ANY_DEPTH
from fauna.plan.compiler import Compiler
from fauna.settings import Settings
from fauna.shard.data_directory import COMMIT_LOG, DataDirectory
from fauna.shard.interrupt import Watch
from fauna.shard.scratch import ScratchPool, Workspace
from fauna.shard.sqlite.compile.statements import SqliteDialect
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite.library import must_be_usable, must_encrypt
from fauna.shard.sqlite.scratch import SqliteScratch, SqliteWorkspace
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.shard import Callbacks, SqliteShard
from fauna.shard.sqlite.transactions.engine import Engine as Engine  # noqa: PLC0414 (exported)
from fauna.shard.sqlite.transactions.transaction import Transaction as Transaction  # noqa: PLC0414 (exported)
from fauna.shard.sqlite.without_tables import WithoutTables
from fauna.sql.convert import register_conversions
from fauna.sql.fulltext.callbacks import register_fulltext
from fauna.sql.functions.sqlite import register_all
from fauna.sql.information_schema import virtual_tables
from fauna.sql.runtime.arithmetic import register_arithmetic
from fauna.sql.runtime.collation import casefold_key
from fauna.sql.runtime.collation_callbacks import offer_collations, register_collations
from fauna.sql.runtime.frame_keys import register_frame_keys
from fauna.sql.runtime.hashed import register_hashed
from fauna.sql.runtime.json_table import register_json_table
from fauna.sql.runtime.operator_callbacks import register_operator_callbacks
from fauna.sql.runtime.packed_rows import register_packed_rows
from fauna.sql.runtime.past_values import register_past_values
from fauna.sql.runtime.percentiles import register_percentiles
from fauna.sql.runtime.saved_values import register_saved_values
from fauna.sql.runtime.statement_callbacks import register_statement_callbacks
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.shard.sqlite.stored_columns import StoredColumns

COMPILER: Final = Compiler(SqliteDialect())
"""The compiler shared by all shards."""
# A journal that outgrows this goes to its file in one write, and SQLite reports a full disk for a write of 128 KiB or more.
_JOURNAL_IN_MEMORY_BYTES: Final = 124 * 1024


def configure_library() -> None:
    """Set SQLite's process-wide options.  Call it only in a process that FaunaDB owns, before anything is opened.

    Memory statistics are off, because they take a lock on every allocation.  A statement journal stays in memory for longer: by
    default, each write of more than 16 pages creates, fills and deletes a temporary file.
    """
    if not apsw.connections():
        apsw.shutdown()
        apsw.config(apsw.SQLITE_CONFIG_MEMSTATUS, False)
        apsw.config(apsw.SQLITE_CONFIG_STMTJRNL_SPILL, _JOURNAL_IN_MEMORY_BYTES)
        apsw.initialize()


def configure(connection: apsw.Connection) -> None:
    """Register all of FaunaDB's callbacks on a new connection."""
    register_collations(connection)
    connection.create_collation(SAME_SECRET, _compare_secrets)
    connection.create_collation(ANY_DEPTH, lambda one, other: 0)
    register_conversions(connection)
    register_arithmetic(connection)
    register_all(connection)
    register_operator_callbacks(connection)
    register_statement_callbacks(connection)
    register_saved_values(connection)
    register_packed_rows(connection)
    register_past_values(connection)
    register_json_table(connection)
    register_percentiles(connection)
    register_frame_keys(connection)
    register_hashed(connection)
    register_fulltext(connection)
    virtual_tables.register(connection)
    # CHECKs on ENCRYPTED columns call these.  Replaying DDL needs no keys, and there may be none.
    connection.create_scalar_function("fauna_replaying", lambda *arguments: 1, 0)
    connection.create_scalar_function("fauna_indexing", lambda *arguments: 0, 0, deterministic=True)
    for name in ("decrypt_", "find_", "refer_"):
        connection.create_scalar_function(name, lambda *arguments: None, -1)


def equal_key(collation: str, text: str) -> Stored:
    """Return a key that is equal exactly for texts that are equal in `collation`."""

    return equal_part(text) if collation == SAME_SECRET else casefold_key(collation)(text)


def _compare_secrets(one: str, other: str) -> int:

    one, other = equal_part(one), equal_part(other)
    return (one > other) - (one < other)


def engine_settings(settings: Settings) -> EngineSettings:
    return EngineSettings(readers_max=settings.reader_connections_max, chain=settings.chain)


def open_directory(path: str | Path, key: KeySource = NO_KEY) -> DataDirectory:
    """Open the data directory exclusively; a new one is encrypted if there is a key.  Raise StartError if that fails, or if
    this version of SQLite is unusable.
    """
    must_be_usable()
    if key:
        must_encrypt()
    directory = DataDirectory(path)
    try:
        keyring.unlock(directory.path, key)
    except BaseException:
        directory.close()
        raise
    return directory


def shard_opener(
    directory: DataDirectory, settings: Settings, engine: Engine, configure: Configure = configure
) -> Callable[[int], SqliteShard]:
    """Return a function that opens or creates the shards of a directory.  configure: registers SQLite's callbacks."""
    callbacks = Callbacks(configure, equal_key, offer_collations)
    return partial(SqliteShard, directory, callbacks=callbacks, settings=engine_settings(settings), engine=engine)


def without_tables(settings: Settings, configure: Configure) -> WithoutTables:
    """Return the runner for queries that read no table."""
    return WithoutTables(configure, engine_settings(settings))


def scratches(configure: Configure) -> ScratchPool:
    """Return a pool of scratch databases for queries over several shards."""
    return ScratchPool(partial(SqliteScratch, configure))


def workspace(configure: Configure, watch: Watch | None) -> Workspace:
    """Open a private database for a statement that `watch` can stop."""
    return SqliteWorkspace(configure, watch)


def stored_columns() -> StoredColumns:
    """Return the helper that determines which columns of a table are stored in its rows."""
    from fauna.shard.sqlite.stored_columns import StoredColumns

    return StoredColumns(configure)


def open_shard(directory: DataDirectory, number: int) -> SqliteShard:
    """Open a single shard as an instance would, to apply blocks to it."""
    settings = engine_settings(Settings(data=directory.path))
    return SqliteShard(directory, number, callbacks=Callbacks(configure, equal_key), settings=settings)


def apply_commit_log(directory: DataDirectory) -> None:
    """Apply what a crash has left only in the commit log, and remove the log, for a tool that uses the shards' files.

    Raise a FaunaError, and keep the log, if that fails.
    """
    if not (directory.path / COMMIT_LOG).exists():
        return
    with closing(Engine(directory.path, HybridClock(), threads=False)) as engine:
        open_logged = shard_opener(directory, Settings(data=directory.path), engine)
        damaged = {frame.shard for frame in engine.log.broken.frames} if engine.log.broken is not None else ()
        for number in sorted(engine.log.shards.union([n for n in damaged if directory.shard_file(n).exists()])):
            if not (path := directory.shard_file(number)).exists():
                raise StartError(f"shard file '{path}' is missing", "put the file back, or restore all shards from a backup")
            open_logged(number)
    engine.group.check()
    sync_directory(directory.path)
