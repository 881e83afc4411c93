"""The file of row versions is available to history queries, whatever was in its place and whichever reader opens it."""

from __future__ import annotations

from pathlib import Path

import pytest

from fauna.execute.engine import configure
from fauna.shard.sqlite.history.versions_file import open_versions
from fauna.verification.files import open_to_read


def test_whoever_reads_it_first_keeps_nobody_from_writing(tmp_path: Path) -> None:
    """A verification does this if it starts together with the first history query."""
    path = tmp_path / "shard-0.history.db"
    open_versions(path, configure).close()
    reader = open_to_read(path, configure, at_rest=False)
    reader.execute("BEGIN")
    assert reader.execute("SELECT height FROM fauna_indexed").get == 0
    writer = open_versions(path, configure)
    writer.execute("UPDATE fauna_indexed SET height = 1")
    assert reader.execute("SELECT height FROM fauna_indexed").get == 0
    writer.close()
    reader.close()


def test_it_has_its_name_when_it_is_whole(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "shard-0.history.db"
    monkeypatch.setattr("fauna.shard.sqlite.history.versions_file._FORMAT", "no number")
    with pytest.raises(Exception, match="no number|syntax"):
        open_versions(path, configure)
    assert not path.exists()
    monkeypatch.undo()
    open_versions(path, configure).close()
    assert [each.name for each in tmp_path.iterdir()] == [path.name]


@pytest.mark.parametrize("stored", [b"", b"short", b"no database" * 1000])
def test_a_file_that_is_not_a_database_is_rebuilt(tmp_path: Path, stored: bytes) -> None:
    path = tmp_path / "shard-0.history.db"
    path.write_bytes(stored)
    connection = open_versions(path, configure)
    assert connection.execute("SELECT height FROM fauna_indexed").get == 0
    connection.close()
