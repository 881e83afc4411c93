"""The engine's use of SQLite."""

from __future__ import annotations

import threading
from pathlib import Path

import apsw
import pytest

from fauna.shard.sqlite.columns import is_without_rowid, read_columns
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite_files import engine_transaction


# A transaction of the engine's own files keeps no other thread from running, however long its COMMIT takes.
def test_others_run_while_it_commits(tmp_path: Path) -> None:
    """The COMMIT waits for a reader that another thread ends: one that let nobody run would wait in vain."""
    path = str(tmp_path / "rows.db")
    writer, reader = apsw.Connection(path), apsw.Connection(path)
    writer.set_busy_timeout(5_000)
    writer.execute("CREATE TABLE t (v)")
    writer.execute("INSERT INTO t VALUES (1), (2)")
    reading = reader.execute("SELECT v FROM t")
    assert next(reading) == (1,)
    committing = threading.Event()

    def end_reading() -> None:
        committing.wait()
        reading.close(True)

    other = threading.Thread(target=end_reading, daemon=True)
    other.start()
    with engine_transaction(writer):
        writer.execute("INSERT INTO t VALUES (3)")
        committing.set()
    other.join()
    assert reader.execute("SELECT count(*) FROM t").get == 3


def test_all_or_nothing() -> None:
    connection = apsw.Connection(":memory:")
    connection.execute("CREATE TABLE t (v)")
    with pytest.raises(ZeroDivisionError), engine_transaction(connection):
        connection.execute("INSERT INTO t VALUES (1)")
        raise ZeroDivisionError
    assert not connection.in_transaction
    assert connection.execute("SELECT count(*) FROM t").get == 0


# The engine's limits.
PIECES_MAX = 256  # that SQLite merges in two passes
PIECE_OF_A_TEXT = 60  # bytes in memory, of one with 30 letters


def test_an_index_on_ten_million_texts_is_sorted_in_two_passes() -> None:
    file_pages = 1_300_000_000 // 4096
    assert 10_000_000 * PIECE_OF_A_TEXT <= PIECES_MAX * EngineSettings().to_sort_kib(file_pages) * 1024


def test_what_an_index_is_sorted_in_is_bounded() -> None:
    least, most = EngineSettings().sorting_cache_kib
    assert (EngineSettings().to_sort_kib(1), EngineSettings().to_sort_kib(1 << 32)) == (least, most)


@pytest.mark.parametrize("options", ["", "WITHOUT ROWID"])
def test_nothing_goes_on(options: str) -> None:
    """Metadata queries on SQLite are read to the end, because an open query prevents DROP TABLE."""
    connection = apsw.Connection(":memory:")
    connection.execute(f"CREATE TABLE t (a TEXT PRIMARY KEY, b) {options}")
    connection.execute("CREATE TABLE other (a)")
    asking = connection.cursor()  # kept, as the sealer keeps one
    assert is_without_rowid(asking.execute, "t") == bool(options)
    connection.execute("DROP TABLE other")
    assert [column.name for column in read_columns(asking.execute, "t").columns] == ["a", "b"]
    connection.execute("DROP TABLE t")
