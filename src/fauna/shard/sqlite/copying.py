"""Online copies of a shard's file, and their conversion into files of another data directory.

A copy is an image (`shard.sealed_images`) made in one read transaction, so its rows and blocks are consistent.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import IO, Final

import apsw

from fauna.catalog.schema import TEMPORARY_IDS
from fauna.catalog.sqlite import store
from fauna.encryption import keyring
from fauna.operating_system import sync_file
from fauna.shard.atomic_ddl import NO_SCRIPT
from fauna.shard.sealed_images import is_image, remove_image, write_image
from fauna.shard.sqlite import prepared_records
from fauna.shard.sqlite.connection import Configure, open_connection
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite_files import connect, uri_to_make
from fauna.sqltypes import INT64_MAX

_PAGES_AT_ONCE: Final = 1024
_FREE_BYTES_MIN: Final = 64 << 20
_RECEIVED: Final = ".image"
_STEPS_PER_CHECK: Final = 200_000
ProgressCallback = Callable[[int, int], None]
"""A progress callback, called often with the bytes done and the total. It may raise."""


def must_have_room(path: Path, directory: Path) -> None:
    """Raise OSError, naming the shortfall, unless a copy of the file fits into the directory."""
    needed = path.stat().st_size + _FREE_BYTES_MIN
    free = shutil.disk_usage(directory).free
    if free < needed:
        raise OSError(f"'{directory}' has {free >> 20:,} MiB free, but {needed >> 20:,} MiB are needed")


def copy_file(path: Path, copy: Path, configure: Configure, on_progress: ProgressCallback) -> None:
    """Make a consistent image of a shard's file, readable only by its owner. Raise apsw.Error on an I/O failure.

    `configure` registers the functions and collations that definitions use.
    """
    write_image(copy).close()
    handle = open_connection(path, configure, EngineSettings(), writer=False)
    try:
        if is_image(copy):
            rewrite_file(handle.connection, copy, on_progress)
        else:
            handle.execute("BEGIN")  # so that all steps see one snapshot
            _copy_pages(handle.connection, copy, on_progress)
    finally:
        handle.close()


def _copy_pages(connection: apsw.Connection, copy: Path, on_progress: ProgressCallback) -> None:
    target = connect(copy)
    try:
        for pragma in ("journal_mode = OFF", "synchronous = OFF", "locking_mode = EXCLUSIVE"):
            target.execute(f"PRAGMA {pragma}")
        (size,) = connection.execute("PRAGMA page_size").fetchall()[0]
        assert isinstance(size, int)
        with target.backup("main", connection, "main") as pages:
            while not pages.done:
                pages.step(_PAGES_AT_ONCE)
                on_progress((pages.page_count - pages.remaining) * size, pages.page_count * size)
    finally:
        target.close(True)


def rewrite_file(connection: apsw.Connection, path: Path, on_progress: ProgressCallback) -> None:
    """Write a connection's snapshot to a new file with the encryption of its directory, where pages have another format."""
    (pages,) = connection.execute("PRAGMA page_count").fetchall()[0]
    (size,) = connection.execute("PRAGMA page_size").fetchall()[0]
    assert isinstance(pages, int) and isinstance(size, int)

    def report() -> bool:
        on_progress(min(path.stat().st_size if path.exists() else 0, pages * size), pages * size)
        return False

    connection.set_progress_handler(report, _STEPS_PER_CHECK)
    connection.execute("PRAGMA query_only = OFF")
    connection.execute("VACUUM INTO ?", (uri_to_make(path),))
    connection.set_progress_handler(None)
    on_progress(pages * size, pages * size)


@contextmanager
def received(path: Path, configure: Configure) -> Iterator[IO[bytes]]:
    """Yield a file to write an image into. On exit it becomes the durable shard file at `path`."""
    if keyring.key_of(path) is None:
        with write_image(path) as file:
            yield file
            file.flush()
            sync_file(file.fileno())
        return
    image = path.with_name(f"{path.name}{_RECEIVED}")
    try:
        with write_image(image) as file:
            yield file
        with closing(connect(image)) as connection:
            configure(connection)
            rewrite_file(connection, path, lambda done, total: None)
        with path.open("rb") as written:
            sync_file(written.fileno())
    finally:
        remove_image(image)


def drop_transient_state(copy: Path) -> int:
    """Remove the copied state of open transactions and sessions, and return the number of prepared transactions."""
    connection = connect(copy)
    try:
        counting = f"SELECT count(*) FROM {prepared_records.TABLE} WHERE {prepared_records.WITHOUT_PARTS}"
        (count,) = connection.execute(counting).fetchall()[0]
        connection.execute(f"DELETE FROM {prepared_records.TABLE}")
        for (name,) in connection.execute(store.FIND_TABLES_BETWEEN, (TEMPORARY_IDS, INT64_MAX)).fetchall():
            connection.execute(f'DROP TABLE "{name}"')
        assert isinstance(count, int)
        return count
    finally:
        connection.close(True)


def complete(path: Path) -> None:
    """Initialize the state that no block contains: the DDL count, which must be equal on all shards."""
    connection = connect(path)
    try:
        connection.execute("INSERT OR REPLACE INTO definition_count VALUES (1, 0)")
        connection.execute("INSERT OR REPLACE INTO definition_script VALUES (1, ?)", (NO_SCRIPT,))
    finally:
        connection.close(True)
