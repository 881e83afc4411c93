"""FLASHBACK TRANSACTION among later changes: the cases that the generator in `tests.generators.mistakes` does not model."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

import fauna
from fauna.database import Database
from fauna.link.exceptions import Error
from fauna.settings import Settings


@pytest.fixture(scope="module", params=[1, pytest.param(3, marks=pytest.mark.long)])
def shared(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Database]:
    path: Path = tmp_path_factory.mktemp("data")
    settings = Settings(data=path, shards=request.param, master_key="ab" * 32)
    with fauna.database.connect(path=path, database="d", settings=settings) as made:
        yield made
        assert {row["state"] for row in made.query("CALL fauna.verify()")} == {"ok"}


@pytest.fixture
def db(shared: Database) -> Database:
    run(shared, "CREATE OR REPLACE DATABASE d; USE d; SET time_zone = '+00:00', sql_mode = DEFAULT, timestamp = DEFAULT")
    return shared


def run(db: Database, script: str) -> str:
    """Run statements, and return the one that undoes the last commit."""
    for sql in script.split("; "):
        db.execute(sql)
    return f"FLASHBACK TRANSACTION '{db.query('SELECT @@last_commit').scalar()}'"


def rows(db: Database, sql: str = "SELECT * FROM t ORDER BY 1") -> list[tuple[Any, ...]]:
    return [tuple(row) for row in db.query(sql)]


def refused(db: Database, sql: str, errno: int, text: str) -> None:
    with pytest.raises(Error, match=text) as caught:
        db.execute(sql)
    assert caught.value.errno == errno


def test_a_sale_does_not_block_the_undo_of_a_price(db: Database) -> None:
    run(
        db,
        "CREATE TABLE t (id INT PRIMARY KEY, price INT, stock INT, worth INT AS (price * stock) STORED, at DATETIME ON UPDATE NOW())",
    )
    undo = run(db, "INSERT INTO t (id, price, stock) VALUES (1, 5, 9), (2, 6, 9); SET timestamp = 86400; UPDATE t SET price = 0")
    run(db, "SET timestamp = 172800; UPDATE t SET stock = 8 WHERE id = 1")
    total, _, *listed = db.query(f"{undo} DRY RUN")
    assert sorted(json.loads(row["restored"])["worth"] for row in listed) == [40, 54]
    run(db, "UPDATE t SET stock = 7 WHERE id = 1")
    db.execute(f"{undo} EXPECT '{total['digest']}'")
    assert rows(db, "SELECT price, stock, worth, DAY(at) FROM t ORDER BY id") == [(5, 7, 35, 3), (6, 9, 54, None)]


def test_a_timestamp_that_was_assigned_alone_is_an_ordinary_cell(db: Database) -> None:
    run(db, "CREATE TABLE t (id INT PRIMARY KEY, n INT, at DATETIME ON UPDATE NOW()); INSERT INTO t VALUES (1, 1, NULL)")
    undo = run(db, "UPDATE t SET at = '2001-01-01'")
    run(db, "UPDATE t SET n = 2")
    refused(db, undo, 1020, r"d\.t\(id=1\) in at\.")


def test_conflicts_are_named_and_counted(db: Database) -> None:
    run(db, "CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT) SINGLE; INSERT INTO t SELECT seq, 1, 1 FROM seq_1_to_9")
    undo = run(db, "BEGIN; UPDATE t SET a = 0, b = 0 WHERE id > 1; DELETE FROM t WHERE id = 1; COMMIT")
    run(db, "INSERT INTO t VALUES (1, 7, 7); DELETE FROM t WHERE id = 2; UPDATE t SET b = 7")
    refused(db, undo, 1020, r"9 rows conflict: .*d\.t\(id=2\) was deleted; d\.t\(id=3\) in b; .*…. Add ON CONFLICT SKIP")
    total, _, *listed = db.query(f"{undo} DRY RUN ON CONFLICT SKIP")
    assert (total["rows"], total["conflicts"]) == (7, 9)
    third = next(row for row in listed if row["key"] == '{"id":3}')
    assert [[*json.loads(third[name]).values()] for name in ("current", "restored", "expected")] == [
        [3, 0, 7],
        [3, 1, 7],
        [3, 0, 0],
    ]
    refused(db, f"{undo} ON CONFLICT OVERWRITE EXPECT '{total['digest']}'", 1020, "since the dry run")
    run(db, f"{undo} ON CONFLICT SKIP")
    refused(db, f"{undo} ON CONFLICT SKIP", 1020, "already been undone")
    run(db, f"{undo} ON CONFLICT OVERWRITE")
    assert rows(db) == [(number, 1, 1) for number in range(1, 10)]


@pytest.mark.parametrize(
    "key", ["UNIQUE mail (mail)", "UNIQUE mail (mail(3))", "low TEXT AS (LOWER(mail)), UNIQUE mail (low(9))"]
)
def test_a_reused_unique_value_is_named(db: Database, key: str) -> None:
    run(
        db, f"CREATE TABLE t (id INT PRIMARY KEY, mail VARCHAR(9), {key}); INSERT INTO t (id, mail) VALUES (1, 'a@x'), (2, 'b@x')"
    )
    undo = run(db, "DELETE FROM t")
    run(db, "INSERT INTO t (id, mail) VALUES (3, 'A@x')")
    for mode in ("", "DRY RUN", "ON CONFLICT OVERWRITE"):
        refused(db, f"{undo} {mode}", 1062, r"'a@x' for key 'mail': d\.t\(id=1\) needs the value, but d\.t\(id=3\) has it")
    run(db, f"{undo} ON CONFLICT SKIP")
    assert rows(db, "SELECT id FROM t ORDER BY id") == [(2,), (3,)]


def test_swapped_unique_values_go_back(db: Database) -> None:
    run(db, "CREATE TABLE t (id INT PRIMARY KEY, u INT UNIQUE); INSERT INTO t VALUES (1, 1), (2, 2)")
    run(db, run(db, "BEGIN; UPDATE t SET u = NULL; UPDATE t SET u = 3 - id; COMMIT"))
    assert rows(db) == [(1, 1), (2, 2)]


def test_a_cascade_into_a_table_without_a_key_is_undone_after_its_ids_were_reused(db: Database) -> None:
    run(db, "CREATE TABLE p (id INT PRIMARY KEY); CREATE TABLE t (p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)")
    undo = run(db, "INSERT INTO p VALUES (1), (2); INSERT INTO t VALUES (1), (2), (2); DELETE FROM p WHERE id = 2")
    run(db, f"INSERT INTO t VALUES (1); ALTER TABLE t FORCE; {undo}")
    assert rows(db) == [(1,), (1,), (2,), (2,)]
    refused(db, undo, 1020, "already been undone")


@pytest.mark.parametrize("removal", ["DELETE FROM t", "TRUNCATE t"])
def test_a_row_that_has_taken_a_hidden_id_is_not_overwritten(db: Database, removal: str) -> None:
    undo = run(db, "CREATE TABLE t (n INT); INSERT INTO t VALUES (1); UPDATE t SET n = 2")
    run(db, f"{removal}; INSERT INTO t VALUES (3); {undo} ON CONFLICT OVERWRITE")
    refused(db, f"{undo} ON CONFLICT OVERWRITE", 1020, "already been undone")
    assert rows(db) == [(1,), (3,)]


def test_values_are_converted_as_the_alter_table_did(db: Database) -> None:
    run(db, "CREATE TABLE t (id INT PRIMARY KEY, n DECIMAL(5,2), e ENUM('x', 'y'), at DATETIME)")
    undo = run(db, "INSERT INTO t VALUES (1, 9.5, 'x', '2020-01-01 12:00'); UPDATE t SET n = 0, e = 'y', at = NULL")
    run(db, "SET time_zone = '+02:00'; ALTER TABLE t MODIFY n INT, MODIFY e ENUM('z', 'y', 'x'), MODIFY at TIMESTAMP NULL")
    run(db, f"ALTER TABLE t MODIFY n VARCHAR(9); SET time_zone = '+00:00'; {undo}")
    assert rows(db, "SELECT n, e, HOUR(at) FROM t") == [("10", "x", 10)]


@pytest.mark.parametrize("later", ["v VARCHAR(2)", "v INT", "v ENUM('1', '2')"])
def test_only_a_value_that_must_be_written_has_to_convert(db: Database, later: str) -> None:
    run(db, "CREATE TABLE t (id INT PRIMARY KEY, v VARCHAR(9), n INT); INSERT INTO t VALUES (1, 'long', 1), (2, '2', 1)")
    of_n, of_v = run(db, "UPDATE t SET n = 0"), run(db, "UPDATE t SET v = '1'")
    run(db, f"ALTER TABLE t MODIFY {later}; SET sql_mode = ''; {of_n}")
    for mode in ("", "DRY RUN", "ON CONFLICT SKIP"):
        refused(
            db, f"{of_v} {mode}", 1235, r"column 'v' has been altered, and the earlier value in d\.t\(id=1\) cannot be converted"
        )
    assert rows(db, "SELECT CONCAT(v), n FROM t") == [("1", 1)] * 2


def test_a_null_does_not_return_to_a_column_that_refuses_it(db: Database) -> None:
    undo = run(db, "CREATE TABLE t (id INT PRIMARY KEY, n INT); INSERT INTO t VALUES (1, NULL); UPDATE t SET n = 1")
    run(db, "ALTER TABLE t MODIFY n INT NOT NULL")
    refused(db, undo, 1235, "column 'n' has been altered")


def test_rows_come_back_with_the_columns_added_since(db: Database) -> None:
    run(db, "CREATE TABLE t (n INT); INSERT INTO t VALUES (1), (2), (3)")
    undo = run(db, "BEGIN; DELETE FROM t WHERE n = 1; UPDATE t SET n = 7 WHERE n = 2; COMMIT")
    run(db, "ALTER TABLE t ADD id INT AUTO_INCREMENT PRIMARY KEY, ADD m INT DEFAULT (n + 1), ADD u CHAR(36) DEFAULT (UUID())")
    run(db, "ALTER TABLE t ADD g INT AS (n * 2) STORED")
    run(db, f"{undo} EXPECT '{db.query(f'{undo} DRY RUN')[0]['digest']}'")
    run(db, "INSERT INTO t (n) VALUES (4)")
    assert rows(db, "SELECT n, m, LENGTH(u) FROM t ORDER BY n") == [(1, 2, 36), (2, 8, 36), (3, 4, 36), (4, 5, 36)]


def test_rows_that_nothing_identifies_any_more_are_refused(db: Database) -> None:
    undo = run(db, "CREATE TABLE t (n INT, m INT); INSERT INTO t VALUES (1, 1); UPDATE t SET n = 2")
    run(db, "ALTER TABLE t ADD id INT AUTO_INCREMENT PRIMARY KEY; UPDATE t SET m = 2")
    refused(db, undo, 1235, "the key of d.t has changed")


def test_a_dropped_table_must_come_back_first(db: Database) -> None:
    undo = run(db, "CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1)")
    run(db, "CREATE OR REPLACE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1)")
    refused(db, undo, 1235, "table d.t has been dropped")


def test_a_table_without_a_key_that_was_partly_repaired_loses_no_row_silently(db: Database) -> None:
    run(db, "CREATE TABLE t (n INT); INSERT INTO t SELECT seq FROM seq_1_to_1000")
    undo = run(db, "DELETE FROM t")
    run(db, "INSERT INTO t SELECT seq FROM seq_1_to_1000 WHERE seq <> 500")
    refused(db, undo, 1020, "undone")
    run(
        db,
        "CREATE TABLE u (n INT); CREATE TABLE v (n INT); INSERT INTO u SELECT seq FROM seq_1_to_1000; INSERT INTO v VALUES (1)",
    )
    undo = run(db, "BEGIN; DELETE FROM u; DELETE FROM v; COMMIT")
    run(db, "INSERT INTO u SELECT seq FROM seq_1_to_1000 WHERE seq <> 500")
    refused(db, undo, 1020, "in part")


@pytest.mark.parametrize(("clause", "expected"), [("SKIP", [1, 1, 2]), ("OVERWRITE", [1, 1, 2, 2])])
def test_a_truncated_row_that_is_missing_among_restored_ones_is_a_conflict(
    db: Database, clause: str, expected: list[int]
) -> None:
    run(db, "CREATE TABLE t (n INT); INSERT INTO t VALUES (1), (1), (2), (2)")
    undo = run(db, "TRUNCATE t")
    run(db, f"{undo}; DELETE FROM t WHERE n = 2 LIMIT 1")
    refused(db, undo, 1020, "ON CONFLICT")
    with suppress(Error):  # with SKIP, nothing is left to restore
        db.execute(f"{undo} ON CONFLICT {clause}")
    assert [n for (n,) in rows(db)] == expected


@pytest.mark.parametrize("change", ["DELETE FROM t WHERE n > 1", "UPDATE t SET n = n + 10"])
def test_a_truncation_that_was_undone_inserts_no_row_twice(db: Database, change: str) -> None:
    run(db, "CREATE TABLE t (n INT); INSERT INTO t VALUES (1), (2), (3), (4)")
    undo = run(db, "TRUNCATE t")
    run(db, f"{undo}; {change}")
    refused(db, undo, 1020, "changed")


def test_rows_that_a_flashback_of_the_table_has_restored_do_not_come_back_twice(db: Database) -> None:
    undo = run(db, "CREATE TABLE t (n INT); INSERT INTO t VALUES (1), (2); SET @then = NOW(6); DELETE FROM t")
    run(db, "ALTER TABLE t ADD m INT; FLASHBACK TABLE t TO TIMESTAMP @then")
    refused(db, undo, 1020, "already been undone")


def test_a_column_that_a_flashback_has_removed_is_not_taken_for_a_later_one(db: Database) -> None:
    run(
        db, "CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1); SET @then = NOW(6); ALTER TABLE t ADD x INT DEFAULT 5"
    )
    undo = run(db, "UPDATE t SET x = 0")
    run(db, f"FLASHBACK TABLE t TO TIMESTAMP @then; ALTER TABLE t ADD y INT DEFAULT 0; {undo}")
    assert rows(db) == [(1, 0)]


def test_a_flashback_takes_a_lossy_conversion_back(db: Database) -> None:
    undo = run(db, "CREATE TABLE t (id INT PRIMARY KEY, n DECIMAL(5,1)); INSERT INTO t VALUES (1, 9.5); UPDATE t SET n = 0.5")
    run(db, f"{run(db, 'ALTER TABLE t MODIFY n INT')}; {undo}")
    assert rows(db) == [(1, 9.5)]


def test_secrets_stay_secret_and_shredded(db: Database) -> None:
    run(db, "CREATE TABLE t (id INT PRIMARY KEY, card TEXT ENCRYPTED, pw VARCHAR(99), n INT)")
    of_card = run(db, "INSERT INTO t VALUES (1, 'hush1', 'hush', 1), (2, 'hush2', 'hush', 1); UPDATE t SET card = 'x'")
    of_n, of_password = run(db, "UPDATE t SET n = 2"), run(db, "UPDATE t SET pw = 'hush3'")
    run(db, "ALTER TABLE t MODIFY pw VARCHAR(200) HASHED; CALL fauna.shred('t', 2)")
    assert not any("hush" in str(rows(db, f"{undo} DRY RUN")) for undo in (of_card, of_n, of_password))
    refused(db, f"{of_password} ON CONFLICT OVERWRITE", 1235, "column 'pw'")
    run(db, f"{of_card}; {of_n}")
    assert rows(db, "SELECT card, n FROM t ORDER BY id") == [("hush1", 1), (None, 1)]


def test_a_respelled_key_keeps_its_encrypted_values_readable(db: Database) -> None:
    run(db, "CREATE TABLE t (k CHAR(1) PRIMARY KEY, card TEXT ENCRYPTED); INSERT INTO t VALUES ('a', 'one')")
    of_card, of_key = run(db, "UPDATE t SET card = 'two'"), run(db, "UPDATE t SET k = 'A'")
    refused(db, of_card, 1020, "1 row conflicts")
    run(db, f"{of_key}; {of_card}")
    assert rows(db) == [("a", "one")]


@pytest.mark.long
def test_a_wide_table_and_large_values(db: Database) -> None:
    run(db, f"CREATE TABLE t (id INT PRIMARY KEY, big LONGBLOB, {', '.join(f'c{n} INT DEFAULT 1' for n in range(1000))})")
    undo = run(db, "INSERT INTO t (id, big) SELECT seq, REPEAT('x', 2000000) FROM seq_1_to_3; UPDATE t SET c999 = 2, big = ''")
    run(db, "UPDATE t SET c999 = 3 WHERE id = 1")
    refused(db, undo, 1020, "in c999")
    run(db, f"{undo} ON CONFLICT SKIP EXPECT '{db.query(f'{undo} ON CONFLICT SKIP DRY RUN')[0]['digest']}'")
    assert rows(db, "SELECT c999, LENGTH(big) FROM t ORDER BY id") == [(3, 2000000), (1, 2000000), (1, 2000000)]


@pytest.mark.parametrize("count", [1500, pytest.param(120_000, marks=pytest.mark.long)])
def test_many_rows(db: Database, count: int) -> None:
    run(
        db,
        f"CREATE TABLE t (k VARCHAR(9) PRIMARY KEY, u INT UNIQUE, n INT); INSERT INTO t SELECT seq, seq, 1 FROM seq_1_to_{count}",
    )
    undo = run(db, "BEGIN; DELETE FROM t WHERE u % 2; UPDATE t SET n = 0, u = -u; COMMIT")
    run(db, "UPDATE t SET n = 2 WHERE u % 10 = 0; ALTER TABLE t MODIFY n DOUBLE")
    total = db.query(f"{undo} ON CONFLICT SKIP DRY RUN")[0]
    assert (total["rows"], total["conflicts"]) == (count, count // 10)
    run(db, f"{undo} ON CONFLICT SKIP EXPECT '{total['digest']}'")
    assert rows(db, "SELECT COUNT(*), SUM(k = u), SUM(n) FROM t") == [(count, count, count + count // 10)]
