"""Metadata queries on SQLite are read to the end, because an open query prevents DROP TABLE."""

from __future__ import annotations

import apsw
import pytest

from fauna.shard.sqlite.columns import is_without_rowid, read_columns


@pytest.mark.parametrize("options", ["", "WITHOUT ROWID"])
def test_nothing_goes_on(options: str) -> None:
    connection = apsw.Connection(":memory:")
    connection.execute(f"CREATE TABLE t (a TEXT PRIMARY KEY, b) {options}")
    connection.execute("CREATE TABLE other (a)")
    asking = connection.cursor()  # kept, as the sealer keeps one
    assert is_without_rowid(asking.execute, "t") == bool(options)
    connection.execute("DROP TABLE other")
    assert [column.name for column in read_columns(asking.execute, "t").columns] == ["a", "b"]
    connection.execute("DROP TABLE t")
