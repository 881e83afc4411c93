"""Sealing: every commit is a block of its changes, and replaying the chain reproduces the rows."""

from __future__ import annotations

import random
from pathlib import Path

import apsw
import pytest

from fauna.chain.encoding import (
    Header,
    decode_change,
    decode_header,
)
from fauna.errors import SqlError
from fauna.shard.reading_blocks import DoesNotFit
from fauna.shard.shard import TransactionOptions
from fauna.shard.sqlite.chain.blocks import Block
from fauna.shard.sqlite.chain.replay import Replay
from fauna.shard.sqlite.transactions import prepared
from tests.compliance.engine.sealed import RC, Database, Rows, make_three_tables, write_at_random


@pytest.fixture
def database(tmp_path: Path) -> Database:
    database = Database(tmp_path / "data")
    database.run("CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 TEXT, c2 REAL, c3 BLOB) STRICT", ddl=True)
    return database


def test_a_commit_is_a_block_and_says_each_row_once(database: Database) -> None:
    database.run(
        "INSERT INTO t1 VALUES (1, 'ä', 0.5, x'00ff'), (2, NULL, NULL, NULL), (3, 'gone', 1, NULL)",
        "UPDATE t1 SET c1 = 'b' WHERE c0 = 1",
        "DELETE FROM t1 WHERE c0 = 3",
    )
    assert database.told(2) == [
        ("INSERT", "t1", 1, None, (1, "b", 0.5, b"\x00\xff")),
        ("INSERT", "t1", 2, None, (2, None, None, None)),
    ]
    database.run(
        "UPDATE t1 SET c1 = 'c' WHERE c0 = 1", "UPDATE t1 SET c0 = 9 WHERE c0 = 2", "REPLACE INTO t1 VALUES (1, 'd', 2, x'')"
    )
    assert database.told(3) == [
        ("UPDATE", "t1", 1, (1, "b", 0.5, b"\x00\xff"), (1, "d", 2.0, b"")),
        ("DELETE", "t1", 2, (2, None, None, None), None),
        ("INSERT", "t1", 9, None, (9, None, None, None)),
    ]
    assert database.replayed() == database.stored()


def test_what_changes_nothing_in_the_end_is_no_block(database: Database) -> None:
    database.run("INSERT INTO t1 VALUES (1, 'a', 0, NULL)")
    height = database.shard.height
    database.run("UPDATE t1 SET c1 = 'a'")
    database.run("INSERT INTO t1 VALUES (2, 'b', 0, NULL)", "DELETE FROM t1 WHERE c0 = 2")
    branch = database.shard.begin(TransactionOptions(RC))
    branch.writer(0).write("DELETE FROM t1", ())
    branch.rollback()
    assert database.shard.height == height


def test_savepoints_and_failed_statements_leave_no_trace(database: Database) -> None:
    branch = database.shard.begin(TransactionOptions(RC))
    branch.writer(0).write("INSERT INTO t1 VALUES (1, 'a', 0, NULL)", ())
    branch.savepoint("s")
    branch.writer(0).write("INSERT INTO t1 VALUES (2, 'b', 0, NULL)", ())
    branch.rollback_to("s")
    with pytest.raises(Exception, match="UNIQUE"):
        branch.writer(0).write("INSERT INTO t1 VALUES (3, 'c', 0, NULL), (1, 'd', 0, NULL)", ())
    branch.commit().wait()
    assert [change[:3] for change in database.told(2)] == [("INSERT", "t1", 1)]


def test_between_statements_others_may_write(database: Database) -> None:
    database.run("INSERT INTO t1 VALUES (1, 'a', 0, NULL), (2, 'b', 0, NULL)")
    first = database.shard.begin(TransactionOptions(RC))
    first.writer(0).write("UPDATE t1 SET c2 = 1 WHERE c0 = 1", ())
    first.pause(False)
    database.run("UPDATE t1 SET c2 = 2 WHERE c0 = 2")
    first.commit().wait()
    assert [change[2] for change in database.told(3)] == [2]
    assert [change[2] for change in database.told(4)] == [1]
    assert database.replayed() == database.stored()


def test_virtual_columns_are_left_out(database: Database) -> None:
    database.run(
        "CREATE TABLE t2 (c0 INTEGER PRIMARY KEY, c1 TEXT, c2 TEXT AS (c1 || '!') VIRTUAL, c3 TEXT AS (c1 || '?') STORED)",
        ddl=True,
    )
    database.run("INSERT INTO t2 (c0, c1) VALUES (1, 'a'), (2, 'b')")
    database.run(
        "UPDATE t2 SET c1 = 'z' WHERE c0 = 1",
        "DELETE FROM t2 WHERE c0 = 2",
        "INSERT INTO t2 (c0, c1) VALUES (3, 'c')",
        "DELETE FROM t2 WHERE c0 = 3",
    )
    assert database.told(4) == [("UPDATE", "t2", 1, (1, "a", "a?"), (1, "z", "z?")), ("DELETE", "t2", 2, (2, "b", "b?"), None)]
    assert database.replayed() == database.stored()


def test_rows_with_virtual_columns_that_ddl_rewrites(database: Database) -> None:
    database.run("INSERT INTO t1 (c0, c1) VALUES (1, 'a')")
    columns = "c0 INTEGER PRIMARY KEY, c1 TEXT, c2 TEXT AS (c1 || '!') VIRTUAL"
    database.run(f"CREATE TABLE t2 ({columns})", "INSERT INTO t2 (c0, c1) SELECT c0, c1 FROM t1", "DROP TABLE t1", ddl=True)
    database.run("INSERT INTO t2 (c0, c1) VALUES (2, 'b')")
    assert [change[:3] for change in database.told(3)][-1] == ("REWRITE", "t2", 1)
    assert [change[:3] for change in database.told(4)] == [("INSERT", "t2", 2)]
    assert database.replayed() == database.stored()


def test_definitions_and_the_rows_they_leave(database: Database) -> None:
    database.run("INSERT INTO t1 VALUES (1, 'a', 0, NULL)")
    database.run("ALTER TABLE t1 ADD COLUMN c4 INTEGER DEFAULT 7", ddl=True)
    assert database.told(3) == [
        ("SCHEMA", "sqlite", 0, "ALTER TABLE t1 ADD COLUMN c4 INTEGER DEFAULT 7", None),
    ]  # a row without the column has what the definition says
    database.run("CREATE TABLE t2 (c0 INTEGER PRIMARY KEY) STRICT", "INSERT INTO t2 SELECT c0 FROM t1", "DROP TABLE t1", ddl=True)
    assert [change[:3] for change in database.told(4)][1:] == [("REWRITE", "t2", 1), ("SCHEMA", "sqlite", 0), ("RESET", "t1", 0)]
    header: Header = decode_header(database.reader.header(4) or b"")
    assert header.schema == 4
    database.run("CREATE TABLE t1099511627777 (c0)", "CREATE INDEX i1099511627777_0 ON t1099511627777 (c0)", ddl=True)
    database.run("INSERT INTO t1099511627777 VALUES (1)")
    database.run("DROP TABLE t1099511627777", ddl=True)
    assert database.shard.height == 4
    assert database.replayed() == database.stored()


def test_the_default_of_a_real_column_in_an_older_row_is_a_float(database: Database) -> None:
    """SQLite shows the pre-update hook an integer there, when it is a whole number: a row that nobody ever sees."""
    database.run("INSERT INTO t1 VALUES (1, 'a', 0, NULL), (2, 'b', 0, NULL)")
    database.run("ALTER TABLE t1 ADD COLUMN c4 REAL NOT NULL DEFAULT 5", "UPDATE t1 SET c1 = 'y' WHERE c0 = 2", ddl=True)
    database.run("UPDATE t1 SET c1 = 'z' WHERE c0 = 1", "DELETE FROM t1 WHERE c0 = 2")
    block = next(database.reader.blocks(4, 4))
    before = [decode_change(change).row_before for change in database.reader.changes(block)]
    assert [(row, type(row[4])) for row in before if row] == [
        ((1, "a", 0.0, None, 5.0), float),
        ((2, "y", 0.0, None, 5.0), float),
    ]


def test_a_named_transaction_is_a_block_on_each_of_its_shards(tmp_path: Path) -> None:
    """Also where it has changed nothing in the end: else the others' blocks would speak of one that is not there."""
    database = Database(tmp_path / "data")
    database.run("CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 TEXT) STRICT", ddl=True)
    database.run("INSERT INTO t1 VALUES (1, 'a')")
    branch = database.shard.begin(TransactionOptions(RC))
    branch.writer(0).write("UPDATE t1 SET c1 = 'a' WHERE c0 = 1", ())
    prepared.prepare(branch, "gx").commit().wait()
    header = decode_header(database.reader.header(3) or b"")
    assert (header.gtrid, header.shards, header.changes) == ("gx", (0,), 0)
    assert database.shard.sealed_at("gx") == header.time_us
    assert database.replayed() == database.stored()


def test_a_prepared_transaction_is_sealed_when_it_commits(tmp_path: Path) -> None:
    database = Database(tmp_path / "data")
    database.run("CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 TEXT) STRICT", ddl=True)
    database.run("INSERT INTO t1 VALUES (1, 'a'), (2, 'b')")
    branch = database.shard.begin(TransactionOptions(RC, user="ann@%"))
    branch.writer(0).write("UPDATE t1 SET c1 = 'z' WHERE c0 = 1", ())
    branch.writer(0).write("DELETE FROM t1 WHERE c0 = 2", ())
    prepared.prepare(branch, "gx")
    assert database.shard.height == 2
    database.close()
    database = Database(tmp_path / "data")
    prepared.find(database.shard.engine)["gx"].commit().wait()
    header = decode_header(database.reader.header(3) or b"")
    assert (header.gtrid, header.shards, header.user) == ("gx", (0,), "ann@%")
    assert database.told(3) == [("UPDATE", "t1", 1, (1, "a"), (1, "z")), ("DELETE", "t1", 2, (2, "b"), None)]
    assert database.shard.sealed_at("gx") == header.time_us and database.shard.sealed_at("gy") == 0
    assert database.replayed() == database.stored()


@pytest.mark.parametrize("seed", range(12))
def test_replaying_the_chain_gives_the_rows(tmp_path: Path, seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Also when nearly every transaction is too large for memory."""
    dice = random.Random(seed)
    limits = {"sealer_rows_max": 3} if seed % 2 else {}
    if limits:
        monkeypatch.setattr("fauna.shard.sqlite.transactions.changes.ROWS_IN_MEMORY", 3)
    database = Database(tmp_path / "data", **limits)
    make_three_tables(database)
    states: list[tuple[int, Rows]] = []
    for _ in range(60):
        branch = database.shard.begin(TransactionOptions(RC))
        points = 0
        for _ in range(dice.randint(1, 6)):
            write_at_random(branch, dice)
            if dice.random() < 0.2:
                branch.savepoint(f"s{points}")
                points += 1
            elif points and dice.random() < 0.3:
                branch.rollback_to(f"s{dice.randrange(points)}")
                points = 0
            if dice.random() < 0.3:
                branch.pause(False)
                branch.lock()
        if dice.random() < 0.2:
            branch.rollback()
        else:
            branch.commit().wait()
        if dice.random() < 0.05:
            database.run(f"ALTER TABLE t{dice.randint(1, 3)} ADD COLUMN d{database.shard.height} TEXT DEFAULT 'new'", ddl=True)
        states.append((database.shard.time_us, database.stored()))
        if dice.random() < 0.2:
            database.shard.past.know(database.shard.time_us)
    assert database.replayed() == database.stored()
    assert database.shard.height > 20
    database.shard.past.know(database.shard.time_us)
    assert len(states) == 60
    for time_us, rows in states:
        assert database.past(time_us) == rows
    copy = Database(tmp_path / "copy", **limits)
    copy.take_from(database)
    assert copy.stored() == database.stored()
    assert [block.header for block in copy.blocks()] == [block.header for block in database.blocks()]
    assert copy.replayed() == database.replayed()
    copy.run("INSERT INTO t1 (c0) VALUES (100)")  # the chain goes on
    assert copy.replayed() == copy.stored()


def test_a_block_that_does_not_fit_is_refused_and_changes_nothing(tmp_path: Path) -> None:
    source, copy, other = Database(tmp_path / "source"), Database(tmp_path / "copy"), Database(tmp_path / "other")
    for database in (source, other):
        database.run("CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 TEXT UNIQUE) STRICT", ddl=True)
        database.run("INSERT INTO t1 VALUES (1, 'a'), (2, 'b')")
        database.run("UPDATE t1 SET c1 = CASE c1 WHEN 'a' THEN 'x' ELSE 'a' END")
    blocks = source.blocks()
    replay = Replay(copy.shard)

    def apply(block: Block, changes: list[bytes] | None = None, header: bytes = b"") -> None:
        found = changes if changes is not None else list(source.reader.changes(block))
        replay.apply([(header or block.header, lambda: found)]).wait()

    with pytest.raises(DoesNotFit, match="block 2, .*expected block 1"):
        apply(blocks[1])
    apply(blocks[0])
    with pytest.raises(DoesNotFit, match="the histories differ"):
        apply(other.blocks()[1], list(other.reader.changes(other.blocks()[1])))
    with pytest.raises(DoesNotFit, match="do not match its header"):
        apply(blocks[1], list(source.reader.changes(blocks[1]))[:1])
    with pytest.raises(DoesNotFit, match="version 7"):
        apply(blocks[1], header=b"\x07" + blocks[1].header[1:])
    assert copy.stored() == {} and copy.shard.height == 1
    apply(blocks[1])
    apsw.Connection(str(copy.directory.shard_file(0))).execute("UPDATE t1 SET c1 = 'z' WHERE c0 = 2")
    with pytest.raises(DoesNotFit, match=r"block 3, .*table t1, row 2: expected \(2, 'b'\), found \(2, 'z'\)"):
        apply(blocks[2])
    again = Database(tmp_path / "again")
    again.take_from(source)
    assert again.stored() == source.stored() == {"t1": {1: (1, "x"), 2: (2, "a")}}


def test_values_that_rows_exchange_can_be_replayed(tmp_path: Path) -> None:
    source, copy = Database(tmp_path / "source"), Database(tmp_path / "copy")
    source.run("CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 TEXT UNIQUE) STRICT", ddl=True)
    source.run("INSERT INTO t1 VALUES (1, 'a'), (2, 'b')")
    source.run(
        "UPDATE t1 SET c1 = 'c' WHERE c0 = 1", "UPDATE t1 SET c1 = 'a' WHERE c0 = 2", "UPDATE t1 SET c1 = 'b' WHERE c0 = 1"
    )
    copy.take_from(source)
    assert copy.stored() == source.stored() == {"t1": {1: (1, "b"), 2: (2, "a")}}


def test_who_stops_reading_blocks_sees_what_comes_after(database: Database) -> None:
    """Also while the rest of them is still to be had."""
    database.run("INSERT INTO t1 VALUES (1, 'a', 0, NULL)")
    left = database.reader.blocks(1, 1 << 40)
    assert next(left).height == 1
    database.run("UPDATE t1 SET c1 = 'b'")
    head = database.reader.head()
    assert head is not None and head.height == 3
    assert [block.height for block in left] == [2]


def test_a_large_block_is_taken_over_with_each_change_once(tmp_path: Path) -> None:
    source, copy = Database(tmp_path / "source"), Database(tmp_path / "copy")
    source.run("CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 TEXT) STRICT", ddl=True)
    source.run(
        "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) "
        f"INSERT INTO t1 SELECT i, '{'x' * 400}' FROM n"
    )
    replay = Replay(copy.shard)
    for block in source.blocks():
        changes = list(source.reader.changes(block))
        replay.apply([(block.header, lambda changes=changes: changes)]).wait()  # type: ignore[misc]
    assert copy.replayed() == source.stored()


def _refuse(value):
    raise SqlError(1292, "22007", "no longer accepted")


@pytest.mark.parametrize("corrected", [lambda value: value + 1, lambda value: 0, lambda value: None, _refuse])
def test_a_replay_keeps_generated_values_that_an_earlier_version_computed(tmp_path: Path, corrected) -> None:
    source, copy = Database(tmp_path / "source"), Database(tmp_path / "copy")
    connections = [each.shard.file.handle.connection for each in (source, copy)]
    connections[1].create_scalar_function("abs", corrected, 1, deterministic=True)
    source.run(
        "CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 INTEGER, c2 INTEGER GENERATED ALWAYS AS (abs(c1) * length(')')) STORED "
        "NOT NULL UNIQUE, c3 TEXT DEFAULT ' GENERATED ALWAYS AS (1) STORED') STRICT",
        "INSERT INTO t1 (c0, c1) VALUES (1, 1), (2, 2), (3, 3)",
        "CREATE INDEX i1_1 ON t1 (c1)",
        ddl=True,
    )
    source.run("UPDATE t1 SET c1 = 9 WHERE c0 = 1", "UPDATE t1 SET c1 = 1 WHERE c0 = 2", "UPDATE t1 SET c1 = 2 WHERE c0 = 1")
    source.run("DELETE FROM t1 WHERE c0 = 3")
    copy.take_from(source)
    assert copy.stored() == source.stored()
    for query in ("SELECT sql FROM sqlite_schema ORDER BY name", "PRAGMA table_xinfo(t1)", "PRAGMA integrity_check"):
        assert connections[1].execute(query).fetchall() == connections[0].execute(query).fetchall()


def test_a_replay_does_not_need_a_virtual_column_that_is_now_an_error(tmp_path: Path) -> None:
    source, copy = Database(tmp_path / "source"), Database(tmp_path / "copy")
    connection = copy.shard.file.handle.connection
    connection.create_scalar_function("abs", _refuse, 1, deterministic=True)
    source.run(
        "CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 INTEGER GENERATED ALWAYS AS (abs(c0)) VIRTUAL, "
        "c2 INTEGER GENERATED ALWAYS AS (max(c0, 0) * 2) VIRTUAL, c3 INTEGER GENERATED ALWAYS AS (c2 + 1) VIRTUAL) STRICT",
        "CREATE INDEX i1_1 ON t1 (c3)",
        ddl=True,
    )
    source.run("INSERT INTO t1 (c0) VALUES (1), (2), (3)")
    source.run("DELETE FROM t1 WHERE c0 = 3")
    copy.take_from(source)
    connection.create_scalar_function("abs", abs, 1, deterministic=True)
    assert connection.execute("SELECT * FROM t1 INDEXED BY i1_1 WHERE c3 > 0").fetchall() == [(1, 1, 2, 3), (2, 2, 4, 5)]
    assert connection.execute("PRAGMA integrity_check").get == "ok"


def test_a_replay_keeps_rows_whose_unique_virtual_values_became_equal(tmp_path: Path) -> None:
    source, copy = Database(tmp_path / "source"), Database(tmp_path / "copy")
    connection = copy.shard.file.handle.connection
    connection.create_scalar_function("abs", lambda value: 0, 1, deterministic=True)
    index = "CREATE UNIQUE INDEX i1_1 ON t1 (c1)"
    source.run("CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 INTEGER GENERATED ALWAYS AS (abs(c0)) VIRTUAL)", index, ddl=True)
    source.run("INSERT INTO t1 (c0) VALUES (1), (2)")
    copy.take_from(source)
    assert connection.execute("SELECT c0 FROM t1").get == [1, 2]
    assert connection.execute("SELECT sql FROM sqlite_schema WHERE name = 'i1_1'").get == index
