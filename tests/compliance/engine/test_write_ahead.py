"""A large commit is written before it gets its timestamp, and stays atomic whatever happens in between."""

from __future__ import annotations

import random
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import apsw
import pytest

from fauna.chain.encoding import decode_header
from fauna.shard.shard import Branch, PreparedBranch, TransactionOptions
from fauna.shard.sqlite.branch import SqliteBranch
from tests.compliance.engine.sealed import RC, Database

LARGE = b"\x01\x02\x03\x04" * 1_500_000
INSERT = "INSERT INTO t1 VALUES (?, ?)"


@pytest.fixture
def database(tmp_path: Path) -> Iterator[Database]:
    made = Database(tmp_path / "data")
    made.run("CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 BLOB) STRICT", ddl=True)
    yield made


def written_ahead(database: Database, gtrid: str = "") -> Branch | PreparedBranch:
    begun = database.shard.begin(TransactionOptions(RC, two_phase=bool(gtrid)))
    begun.statements.write(INSERT, (1, LARGE))
    branch = begun.prepare(gtrid, (0, 1)) if gtrid else begun
    branch.lock()
    branch.write_ahead()
    return branch


@pytest.mark.parametrize("gtrid", ["", "gx"])
def test_it_is_one_block_that_says_what_is_there(database: Database, gtrid: str) -> None:
    branch = written_ahead(database, gtrid)
    assert database.shard.height == 1 and database.stored() == {}
    branch.commit().wait()
    assert database.shard.height == 2
    assert database.replayed() == database.stored() == {"t1": {1: (1, LARGE)}}
    database.shard.past.know(database.shard.time_us)
    assert database.past(database.shard.time_us) == {"t1": {1: (1, LARGE)}}


def test_what_is_undone_leaves_nothing_to_the_next(database: Database) -> None:
    undone = written_ahead(database)
    assert isinstance(undone, SqliteBranch)
    undone.rollback()
    branch = database.shard.begin(TransactionOptions(RC))
    branch.statements.write(INSERT, (2, b"small"))
    branch.commit().wait()
    written_ahead(database).commit().wait()
    assert database.told(2) == [("INSERT", "t1", 2, None, (2, b"small"))]
    assert database.replayed() == database.stored() == {"t1": {1: (1, LARGE), 2: (2, b"small")}}


def test_a_prepared_one_can_be_interrupted_and_tried_again(database: Database) -> None:
    """Another shard could not follow: others write here, and the block gets another height."""
    branch = written_ahead(database, "gx")
    branch.pause()
    database.run("INSERT INTO t1 VALUES (2, x'00')")
    branch.lock()
    branch.write_ahead()
    branch.commit().wait()
    assert [decode_header(block.header).gtrid for block in database.blocks()] == ["", "", "gx"]
    assert database.replayed() == database.stored() == {"t1": {1: (1, LARGE), 2: (2, b"\0")}}


@pytest.mark.parametrize("gtrid", ["", "gx"])
def test_a_crash_in_between(database: Database, tmp_path: Path, gtrid: str) -> None:
    """The files as they are at that moment are what a killed server leaves."""
    branch = written_ahead(database, gtrid)
    log = next((tmp_path / "data").glob("*.db-wal"))
    assert log.stat().st_size > len(LARGE) // 2  # most of it is in the log, without its COMMIT
    shutil.copytree(tmp_path / "data", tmp_path / "left")
    branch.commit().wait()
    left = Database(tmp_path / "left")
    assert left.shard.height == 1 and left.stored() == {}
    assert left.shard.prepared.gtrids() == ([gtrid] if gtrid else [])
    if gtrid:
        left.shard.prepared.commit(gtrid).wait()
        assert left.replayed() == left.stored() == {"t1": {1: (1, LARGE)}}


def test_who_asks_for_the_past_waits_for_the_header_alone(database: Database) -> None:
    """The test also covers a branch that commits without `write_ahead`, which is never called with a single shard."""
    waits: dict[str, bool] = {}

    def look(event: dict[str, Any]) -> None:
        waits[event["sql"]] = database.shard.writer.showing.locked()

    branch = database.shard.begin(TransactionOptions(RC))
    branch.statements.write(INSERT, (1, LARGE))
    database.shard.writer.handle.connection.trace_v2(apsw.SQLITE_TRACE_STMT, look)
    branch.commit().wait()
    assert {sql.split("(")[0].split(" VALUES")[0]: held for sql, held in waits.items() if sql.startswith("INSERT")} == {
        "INSERT INTO fauna_block_parts": False,
        "INSERT INTO fauna_blocks": True,
    }


def test_others_run_between_the_copies_of_a_large_change(database: Database, monkeypatch: pytest.MonkeyPatch) -> None:
    """Compiled code lets nobody run by itself: what the past is made of is copied four times, and each takes milliseconds."""
    value = random.Random(1).randbytes(2_000_000)  # it cannot be packed, so that it is copied as often as can be
    branch = database.shard.begin(TransactionOptions(RC))
    branch.statements.write(INSERT, (1, value))
    branch.commit().wait()
    rests: list[float] = []
    monkeypatch.setattr("fauna.shard.sqlite.chain.blocks.time.sleep", rests.append)
    database.shard.past.know(database.shard.time_us)
    assert rests == [0] * 4
    assert database.past(database.shard.time_us) == {"t1": {1: (1, value)}}
