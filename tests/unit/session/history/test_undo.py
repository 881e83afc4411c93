"""Undoing transactions."""

from __future__ import annotations

import copy
import datetime
import json
import random
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest

import fauna
from fauna.chain.document import ProofError
from fauna.database import Database
from fauna.link.exceptions import Error
from fauna.settings import Settings


# FLASHBACK … DRY RUN and EXPECT, @@last_commit, and proofs with table and column names.
@pytest.fixture(params=[2, pytest.param(1, marks=pytest.mark.long)])
def db(request: pytest.FixtureRequest, tmp_path: Path) -> Any:
    settings = Settings(data=tmp_path, shards=request.param, master_key="ab" * 32)
    with fauna.database.connect(path=tmp_path, database="d", settings=settings) as made:
        made.execute("CREATE TABLE t (id INT PRIMARY KEY, v VARCHAR(20) UNIQUE, n DECIMAL(10,2))")
        made.execute("INSERT INTO t VALUES (1, 'a', 9.50), (2, 'b', NULL), (3, 'c', 3)")
        yield made


def last(db: Database) -> str:
    return db.query("SELECT @@last_commit").scalar()


def errno(db: Database, sql: str) -> int:
    with pytest.raises(Error) as caught:
        db.execute(sql)
    return caught.value.errno


def listed(rows: Any) -> list[tuple[Any, ...]]:
    found = [
        (row["kind"], row["op"], *(row[name] and json.loads(row[name]) for name in ("key", "current", "restored", "expected")))
        for row in rows
        if row["op"]
    ]
    return sorted(found, key=lambda each: str(each[2]))


def test_last_commit_names_the_transaction_on_every_path(db: Database) -> None:
    def newest() -> str:
        return db.query("SELECT gtrid FROM fauna.transactions ORDER BY time DESC LIMIT 1").scalar()

    for key in range(10, 14):  # the later ones take the fast path
        db.execute("INSERT INTO t (id) VALUES (%s)", (key,))
        assert last(db) == newest()
    for script in (
        "UPDATE t SET n = 1 WHERE id = 10", "UPDATE t SET n = 2", "BEGIN; DELETE FROM t WHERE id > 11; COMMIT",
        "XA START 'x'; UPDATE t SET n = 3; XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x'",
        "XA START 'y'; UPDATE t SET n = 4; XA END 'y'; XA COMMIT 'y' ONE PHASE",
    ):  # fmt: skip
        before = last(db)
        for sql in script.split("; "):
            db.execute(sql)
        assert last(db) == newest() != before, script
    before = last(db)
    for sql in ("UPDATE t SET n = 4", "DELETE FROM t WHERE id = 99", "BEGIN", "DELETE FROM t", "ROLLBACK", "BEGIN", "COMMIT"):
        db.execute(sql)
    assert (errno(db, "INSERT INTO t (id) VALUES (1)"), last(db)) == (1062, before)
    assert db.query("SHOW VARIABLES LIKE 'last_commit'")[0][1] == before
    db.execute("CREATE TABLE u (id INT)")
    assert last(db) != before


@pytest.mark.parametrize("by_time", [False, True])
def test_a_dry_run_shows_the_diff_and_changes_nothing(db: Database, by_time: bool) -> None:
    db.execute("SET @then = NOW(6)")
    original = db.query("SELECT * FROM t ORDER BY id")
    for sql in (
        "BEGIN",
        "UPDATE t SET n = 12 WHERE id = 1",
        "DELETE FROM t WHERE id = 2",
        "INSERT INTO t (id) VALUES (4)",
        "COMMIT",
    ):
        db.execute(sql)
    undo = "FLASHBACK TABLE t TO TIMESTAMP @then" if by_time else f"FLASHBACK TRANSACTION '{last(db)}'"
    blocks = db.query("SELECT COUNT(*) FROM fauna.blocks").scalar()
    rows = db.query(f"{undo} DRY RUN")
    assert [(row["kind"], row["table"], row["rows"], row["conflicts"]) for row in rows[:2]] == [
        ("total", None, 3, 0),
        ("table", "t", 3, 0),
    ]
    assert listed(rows) == [
        ("change", "UPDATE", {"id": 1}, {"id": 1, "v": "a", "n": "12.00"}, {"id": 1, "v": "a", "n": "9.50"}, None),
        ("change", "INSERT", {"id": 2}, None, {"id": 2, "v": "b", "n": None}, None),
        ("change", "DELETE", {"id": 4}, {"id": 4, "v": None, "n": None}, None, None),
    ]
    assert errno(db, f"{undo} DRY RUN LIMIT 100001") == 1235
    short = db.query(f"{undo} DRY RUN LIMIT 1")
    assert (len(short), short[0], short[2]["op"]) == (3, rows[0], "DELETE")
    assert [(row["inserts"], row["updates"], row["deletes"]) for row in rows[:2]] == [(1, 1, 1)] * 2
    assert db.query("SELECT COUNT(*) FROM fauna.blocks").scalar() == blocks
    assert errno(db, f"{undo} EXPECT 'another'") == 1020
    db.execute(f"{undo} EXPECT '{rows[0]['digest']}'")
    assert db.query("SELECT * FROM t ORDER BY id") == original


def test_a_dry_run_shows_a_row_that_changes_its_shard_as_updated(db: Database) -> None:
    db.execute("CREATE TABLE moving (id INT PRIMARY KEY, k INT NOT NULL) PARTITION BY KEY (k)")
    db.execute("INSERT INTO moving SELECT seq, seq FROM seq_1_to_9")
    db.execute("SET @then = NOW(6)")
    db.execute("UPDATE moving SET k = k + 1")
    for undo in (f"FLASHBACK TRANSACTION '{last(db)}'", "FLASHBACK TABLE moving TO TIMESTAMP @then"):
        rows = db.query(f"{undo} DRY RUN")
        assert [each[1:3] for each in listed(rows)] == [("UPDATE", {"id": number}) for number in range(1, 10)]
    db.execute(f"{undo} EXPECT '{rows[0]['digest']}'")
    assert {row["state"] for row in db.query("CALL fauna.verify('`d`.`moving`')")} == {"ok"}


def test_an_undo_is_refused_if_the_data_has_moved_since_the_dry_run(db: Database) -> None:
    db.execute("SET @then = NOW(6)")
    db.execute("UPDATE t SET n = 0 WHERE id < 3")
    undos = ("FLASHBACK TABLE t TO TIMESTAMP @then", f"FLASHBACK TRANSACTION '{last(db)}'")
    digests = [db.query(f"{undo} DRY RUN")[0]["digest"] for undo in undos]
    db.execute("UPDATE t SET n = 5 WHERE id = 2")
    assert [errno(db, f"{undo} EXPECT '{digest}'") for undo, digest in zip(undos, digests, strict=True)] == [1020, 1020]
    rows = db.query(f"{undos[1]} DRY RUN LIMIT 1")
    assert (rows[0]["rows"], rows[0]["conflicts"], rows[0]["digest"]) == (2, 1, None)
    b = {"id": 2, "v": "b"}
    assert listed(rows) == [("conflict", "UPDATE", {"id": 2}, b | {"n": "5.00"}, b | {"n": None}, b | {"n": "0.00"})]
    assert [row.n for row in db.query("SELECT n FROM t ORDER BY id")] == [0, 5, 3]


def test_a_dry_run_checks_constraints_and_leaves_an_open_transaction_alone(db: Database) -> None:
    db.execute("DELETE FROM t WHERE id = 1")
    undo = f"FLASHBACK TRANSACTION '{last(db)}' DRY RUN"
    db.execute("INSERT INTO t VALUES (7, 'a', 0)")
    assert errno(db, undo) == 1062
    for sql in ("BEGIN", "DELETE FROM t"):
        db.execute(sql)
    assert errno(db, undo) == 1179
    db.execute("ROLLBACK")
    assert db.query("SELECT COUNT(*) FROM t").scalar() == 3


def test_a_dry_run_lists_a_broadcast_row_once_and_reveals_no_secret(db: Database) -> None:
    db.execute("CREATE TABLE s (k VARCHAR(9) PRIMARY KEY, pw VARCHAR(200) HASHED, card TEXT ENCRYPTED) BROADCAST")
    db.execute("SET @then = NOW(6)")
    db.execute("INSERT INTO s VALUES ('k', 'hush', 'hush')")
    for undo in (f"FLASHBACK TRANSACTION '{last(db)}'", "FLASHBACK TABLE s TO TIMESTAMP @then"):
        rows = db.query(f"{undo} DRY RUN")
        assert (rows[0]["rows"], rows[2]["key"]) == (1, '{"k":"k"}')
        assert "hush" not in str(rows) and "argon" not in str(rows)


def proofs_of(db: Database, table: str) -> list[tuple[dict[str, Any], str]]:
    positions = db.query(
        "SELECT position FROM fauna.changes WHERE `table` = %s AND op IN ('c', 'u', 'd') ORDER BY time", (table,)
    )
    found = [db.query("CALL fauna.change_proof(%s)", (row[0],))[0] for row in positions]
    return [(json.loads(proof), checkpoint) for proof, checkpoint in found]


def test_a_proof_has_the_names_that_the_row_had(db: Database) -> None:
    for sql in (
        "CREATE TABLE p (k VARCHAR(9) PRIMARY KEY, twice INT AS (2), big DECIMAL(30,2), e ENUM('x', ' c9 TEXT') CHECK (e <> ' c7 TEXT'))",
        "INSERT INTO p (k, big, e) VALUES ('a', 1.5, 'x')", "ALTER TABLE p ADD day DATE FIRST, RENAME COLUMN big TO large",
        "ALTER TABLE p ADD z INT AFTER k", "RENAME TABLE p TO q", "UPDATE q SET day = '2026-11-01', z = 7", "DELETE FROM q", "DROP TABLE q",
    ):  # fmt: skip
        db.execute(sql)
    inserted, updated, deleted = [fauna.verify_proof(*each).change for each in (*proofs_of(db, "p"), *proofs_of(db, "q"))]
    assert (inserted.table_name, inserted.values_after) == ("d.p", {"k": "a", "big": Decimal("1.50"), "e": "x"})
    row = {"k": "a", "large": Decimal("1.50"), "e": "x", "day": datetime.date(2026, 11, 1), "z": 7}
    assert (updated.table_name, updated.values_before, updated.values_after) == ("d.q", row | {"day": None, "z": None}, row)
    assert (deleted.op, deleted.values_before, deleted.values_after) == ("DELETE", row, None)


def test_altered_names_fail_and_a_proof_without_names_still_verifies(db: Database) -> None:
    db.execute("CREATE TABLE other (id INT PRIMARY KEY, w VARCHAR(20), m DECIMAL(10,2))")
    db.execute("INSERT INTO other VALUES (1, 'a', 1)")
    db.execute("ALTER TABLE t RENAME COLUMN n TO later")
    db.execute("UPDATE t SET later = 0")
    db.query("CALL fauna.checkpoint()")
    found = proofs_of(db, "t")
    (proof, checkpoint), other = found[0], proofs_of(db, "other")[0][0]
    assert sorted(fauna.verify_proof(*each).change.values_after["id"] for each in found) == [1, 1, 2, 2, 3, 3]
    columns = [{"name": "id", "type": "int(11)"}, {"name": "v", "type": "varchar(20)"}, {"name": "n", "type": "decimal(10,2)"}]
    assert proof["table"] == {"database": "d", "name": "t", "columns": columns}
    damaged = copy.deepcopy(proof["definition"])
    damaged["change"]["bytes"] = damaged["change"]["bytes"].replace(b'"name":"n"'.hex(), b'"name":"m"'.hex())
    for altered in (
        {"table": proof["table"] | {"name": "u"}}, {"table": proof["table"] | {"columns": columns[::-1]}}, {"definition": damaged},
        {name: other[name] for name in ("table", "definition")}, {"creation": other["creation"]}, {"definition": proof},
        {name: found[-1][0][name] for name in ("table", "definition")}, {"change": None}, {"version": 1},
    ):  # fmt: skip
        with pytest.raises(ProofError):
            fauna.verify_proof(proof | altered, checkpoint)
    plain = {name: value for name, value in proof.items() if name not in ("table", "definition", "creation")} | {"version": 1}
    assert fauna.verify_proof(plain, checkpoint).change.after == fauna.verify_proof(proof, checkpoint).change.after


@pytest.mark.parametrize("position", ["now", "0:1", "1.1", "x", "{time}.0", "{time}.99"])
def test_a_wrong_position_is_1236(db: Database, position: str) -> None:
    time = db.query("SELECT position FROM fauna.changes WHERE op = 'c'")[0][0].partition(".")[0]
    assert errno(db, f"CALL fauna.change_proof('{position.format(time=time)}')") == 1236


def test_a_read_only_transaction_takes_no_sequence_values(db: Database) -> None:
    for sql in ("CREATE SEQUENCE q", "DO NEXTVAL(q)", "SET SESSION TRANSACTION READ ONLY"):
        db.execute(sql)
    assert [errno(db, sql) for sql in ("SELECT NEXTVAL(q)", "SELECT SETVAL(q, 9)", "DO NEXTVAL(q)")] == [1792] * 3
    assert db.query("SELECT LASTVAL(q)").scalar() == 1


def test_rows_are_paired_by_their_primary_key(db: Database) -> None:
    db.execute("CREATE TABLE p (k CHAR(1) PRIMARY KEY, n INT)")
    db.execute("INSERT INTO p VALUES ('a', 1), ('c', 3)")
    for statement in ("SET @t = NOW(6)", "BEGIN", "DELETE FROM p", "INSERT INTO p VALUES ('b', 2), ('c', 4), ('a', 1)", "COMMIT"):
        db.execute(statement)
    for undo in ("TABLE p TO TIMESTAMP @t", f"TRANSACTION '{last(db)}'"):
        changes = [(row["op"], row["key"]) for row in db.query(f"FLASHBACK {undo} DRY RUN") if row["op"]]
        assert sorted(changes) == [("DELETE", '{"k":"b"}'), ("UPDATE", '{"k":"c"}')]


def test_a_dropped_partition_comes_back(db: Database) -> None:
    db.execute("CREATE TABLE p (n INT PRIMARY KEY) PARTITION BY LIST (n) (PARTITION a VALUES IN (1), PARTITION b VALUES IN (7))")
    for statement in ("INSERT INTO p VALUES (1), (7)", "SET @t = NOW(6)", "ALTER TABLE p DROP PARTITION b"):
        db.execute(statement)
    dropping = last(db)
    db.execute("FLASHBACK TABLE p TO TIMESTAMP @t")
    assert db.query("SELECT n FROM p PARTITION (b)") == [(7,)]
    for statement in (f"FLASHBACK TRANSACTION '{last(db)}'", "DELETE FROM p", f"FLASHBACK TRANSACTION '{dropping}'"):
        db.execute(statement)
    assert db.query("SELECT n FROM p PARTITION (a, b)") == [(7,)]


@pytest.mark.parametrize("kind", ["INT", "CHAR(2)"])
@pytest.mark.parametrize("later", [", PRIMARY KEY (b))", ", PRIMARY KEY (a)) BROADCAST", ", PRIMARY KEY (a)) SINGLE", ")"])
def test_rows_are_not_restored_to_the_shards_of_another_placement(db: Database, kind: str, later: str) -> None:
    create = f"CREATE OR REPLACE TABLE p (a {kind} NOT NULL, b {kind} NOT NULL"
    db.execute(f"{create}, PRIMARY KEY (a)) SELECT seq AS a, seq * 7 AS b FROM seq_1_to_9")
    db.execute("SET @t = NOW(6)")
    db.execute(create + later)
    db.execute("FLASHBACK TABLE p TO TIMESTAMP @t")
    assert all(db.query(f"SELECT 1 FROM p WHERE a = '{n}' AND b = '{n * 7}'") == [(1,)] for n in range(1, 10))


def test_rows_come_back_with_their_key(db: Database) -> None:
    db.execute("CREATE TABLE p (a INT PRIMARY KEY, b INT NOT NULL) SINGLE")
    for statement in ("INSERT INTO p VALUES (1, 5), (2, 5)", "SET @t = NOW(6)", "DELETE FROM p WHERE a = 2"):
        db.execute(statement)
    db.execute("ALTER TABLE p DROP PRIMARY KEY, ADD PRIMARY KEY (b)")
    db.execute("FLASHBACK TABLE p TO TIMESTAMP @t")
    assert db.query("SELECT a, b FROM p ORDER BY a") == [(1, 5), (2, 5)]


def test_history_finds_exactly_its_key_and_keeps_a_reused_name_apart(db: Database) -> None:
    db.execute("CREATE TABLE p (b BIT(8), d DATE, v INT, PRIMARY KEY (b, d))")
    db.execute("INSERT INTO p VALUES (1, '2020-01-01', 5), (49, '2020-01-01', 6)")
    db.execute("ALTER TABLE p DROP v, ADD v INT")
    assert db.query("CALL fauna.history('p', '1', '2020-01-01')")[-1]["v_2"] == 5
    assert errno(db, "CALL fauna.history('p', 1, '2020-01-01 10:00')") == 1032


def test_a_temporary_table_hides_the_permanent_one(db: Database) -> None:
    db.execute("CREATE TEMPORARY TABLE t (id INT)")
    assert errno(db, "FLASHBACK TABLE t TO TIMESTAMP NOW(6)") == 4124


def test_history_does_not_mix_rows_that_shared_todays_key(db: Database) -> None:
    db.execute("CREATE TABLE p (a INT PRIMARY KEY, b INT NOT NULL) SINGLE")
    db.execute("INSERT INTO p VALUES (1, 5), (2, 5)")
    db.execute("DELETE FROM p WHERE a = 2")
    db.execute("ALTER TABLE p DROP PRIMARY KEY, ADD PRIMARY KEY (b)")
    assert [(row.op, row.a) for row in db.query("CALL fauna.history('p', 5)")] == [("INSERT", 1)]


def test_a_name_stands_for_one_whole_transaction(db: Database) -> None:
    for write in ("INSERT INTO t (id) SELECT seq FROM seq_4_to_20", "DELETE FROM t WHERE id = 1"):
        for statement in ("XA START 'x'", write, "XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'"):
            db.execute(statement)
    db.execute(f"FLASHBACK TRANSACTION '{last(db)}'")
    assert db.query("SELECT COUNT(*) FROM t").scalar() == 20
    db.execute("DELETE FROM t")
    db.execute(f"FLASHBACK TRANSACTION '0:{db.query('SELECT MAX(height) FROM fauna.blocks WHERE shard = 0').scalar()}'")
    assert db.query("SELECT COUNT(*) FROM t").scalar() == 20


def test_a_reinserted_text_key_is_a_conflict(db: Database) -> None:
    db.execute("CREATE TABLE k (id VARCHAR(5) PRIMARY KEY, n INT)")
    db.execute("INSERT INTO k VALUES ('a', 1), ('z', 1)")
    db.execute("DELETE FROM k WHERE id = 'a'")
    undo = f"FLASHBACK TRANSACTION '{last(db)}'"
    db.execute("INSERT INTO k VALUES ('A', 2)")
    assert [(row[0], row[3]) for row in listed(db.query(f"{undo} DRY RUN"))] == [("conflict", {"id": "A", "n": 2})]
    assert errno(db, undo) == 1020


@pytest.mark.parametrize(
    "body", ["FLASHBACK TABLE t TO TIMESTAMP NOW(6)", "CREATE POLICY p ON t USING (TRUE)", "SET DEFAULT ROLE NONE"]
)
def test_a_trigger_cannot_commit_implicitly(db: Database, body: str) -> None:
    db.execute("CREATE TABLE l (id INT)")
    db.execute(f"CREATE TRIGGER g AFTER INSERT ON l FOR EACH ROW {body}")
    db.execute("BEGIN")
    assert errno(db, "INSERT INTO l VALUES (1), (2)") == 1422
    db.execute("COMMIT")
    assert db.query("SELECT COUNT(*) FROM l").scalar() == 0


def test_an_encrypted_broadcast_row_is_restored(db: Database) -> None:
    db.execute("CREATE TABLE b (id INT PRIMARY KEY, c INT ENCRYPTED) BROADCAST")
    db.execute("INSERT INTO b VALUES (1, 1)")
    db.execute("UPDATE b SET c = 2")
    db.execute(f"FLASHBACK TRANSACTION '{last(db)}'")
    assert [row.c for row in db.query("SELECT c FROM t JOIN b")] == [1, 1, 1]
    assert errno(db, "FLASHBACK TRANSACTION '0:²'") == 1397


TABLES = [
    f"(a {kind} NOT NULL, b INT NOT NULL, v INT{key}) {placement}"
    for kind in ("INT", "VARCHAR(2)")
    for key in ("", ", PRIMARY KEY (a)", ", PRIMARY KEY (a, b)", ", PRIMARY KEY (a), UNIQUE (b)")
    for placement in ("", "BROADCAST", "SINGLE", "PARTITION BY KEY (a)")
]


def write(rng, table):
    a, b, v = (rng.randrange(12) for _ in range(3))
    return rng.choice([
        f"INSERT IGNORE INTO {table} VALUES ({a}, {b}, {v}), ({b}, {v}, {a})", f"REPLACE INTO {table} VALUES ({a}, {b}, {v})",
        f"UPDATE IGNORE {table} SET a = (a + {a}) % 12 WHERE b < {b}", f"UPDATE {table} SET v = {v} WHERE b > {b}",
        f"DELETE FROM {table} WHERE b % 3 = {b % 3}",
    ])  # fmt: skip


def rows_of(db, table):
    """Return the rows, which lookups by key and a join on every shard must find too."""
    rows = sorted(map(tuple, db.query(f"SELECT * FROM {table}")))
    assert rows == sorted(tuple(row) for a in range(12) for row in db.query(f"SELECT * FROM {table} WHERE a = '{a}'"))
    assert rows == sorted(map(tuple, db.query(f"SELECT t.* FROM numbers JOIN {table} t ON n = b")))
    return rows


def undo(db, table, target, expected):
    rows, preview = rows_of(db, table), db.query(f"FLASHBACK {target} DRY RUN")
    assert not preview[0]["conflicts"], list(preview)
    for change in preview:
        if change["current"]:
            rows.remove(tuple(json.loads(change["current"]).values()))
        if change["restored"]:
            rows.append(tuple(json.loads(change["restored"]).values()))
    db.execute(f"FLASHBACK {target} EXPECT '{preview[0]['digest']}'")
    assert rows_of(db, table) == sorted(rows) == expected


@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 30))])
def test_undo_gives_back_each_state(tmp_path, seed):
    """Random transactions, undone newest first across resharding, give back each earlier state, as their previews say."""
    rng, done = random.Random(seed), []
    with fauna.database.connect(path=tmp_path, database="d", settings=Settings(data=tmp_path, shards=1 + seed % 2)) as db:
        db.execute("CREATE TABLE numbers (n INT PRIMARY KEY) SELECT seq AS n FROM seq_0_to_11")
        for number in rng.sample(range(len(TABLES)), 8):
            table = f"t{number}"
            db.execute(f"CREATE TABLE {table} {TABLES[number]} SELECT seq AS a, seq AS b, 0 AS v FROM seq_0_to_11_step_2")
            for _ in range(4):
                before, (last, time) = rows_of(db, table), db.query("SELECT @@last_commit, NOW(6)")[0]
                for statement in ("BEGIN", *(write(rng, table) for _ in range(3)), "COMMIT"):
                    db.execute(statement)
                if (commit := db.query("SELECT @@last_commit").scalar()) != last:
                    done.append((table, commit, time, before))
        db.query("CALL fauna.shards_add(1)")
        assert db._link._place.session.instance.mover.wait(120)
        for table, commit, _, before in reversed(done):
            undo(db, table, f"TRANSACTION '{commit}'", before)
        for table, _, time, before in rng.sample(done, 8):
            undo(db, table, f"TABLE {table} TO TIMESTAMP '{time}'", before)
