"""ENCRYPTED columns of every type behave like plain ones; unsupported uses are error 1235."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna import database
from fauna.access.acl import Name
from fauna.database import Database
from fauna.errors import FaunaError
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from tests.unit.session.running import run_on

pytestmark = pytest.mark.configurations("db")

# By type: two values, the larger one first.
VALUES = {
    "TINYINT": ("7", "-5"), "INT": ("42", "-42"), "BIGINT UNSIGNED": ("18446744073709551615", "5"), "BIT(8)": ("b'101'", "b'1'"),
    "DECIMAL(10,2)": ("12345678.91", "-0.01"), "DECIMAL(40,10)": ("123456789012345678901234567890.0123456789", "-1"),
    "FLOAT": ("1.5", "-0.1"), "DOUBLE": ("1e300", "-0.1"), "DATE": ("'2026-02-28'", "'1999-12-31'"),
    "DATETIME(6)": ("'2026-02-28 10:11:12.123456'", "'1999-12-31'"), "TIMESTAMP NULL": ("'2026-02-28 10:11:12'", "'1999-12-31'"),
    "TIME(3)": ("'10:11:12.5'", "'-838:59:59'"), "YEAR": ("2026", "1999"), "CHAR(10)": ("'x'", "'abc '"),
    "VARCHAR(50)": ("'Grüße 😀'", "'a '"), "TEXT": ("'lorem'", "''"), "VARBINARY(9)": ("x'01ff00'", "''"), "BLOB": ("x'00ff'", "''"),
    "ENUM('a','b','c')": ("'c'", "'a'"), "SET('x','y')": ("'x,y'", "''"), "JSON": ("""'{"a": [1, 2.5]}'""", "'[]'"),
    "UUID": ("'123e4567-e89b-12d3-a456-426655440000'", "'00000000-0000-0000-0000-000000000001'"), "POINT": ("point(1,2)", "point(0,2)"),
}  # fmt: skip
STATEMENTS = """
INSERT INTO t VALUES (1, 1, {0}), (2, 2, {1}), (3, 3, NULL), (4, 4, {0})
SELECT id FROM t WHERE v = {0} ORDER BY id
SELECT id FROM t WHERE v <=> {1} OR v IN ({0}, {1}) ORDER BY id
SELECT id, v FROM t WHERE v > {1} ORDER BY id
SELECT v, count(*) FROM t GROUP BY v ORDER BY v
SELECT max(v), min(v), count(DISTINCT v) FROM t
SELECT a.id, b.id FROM t a JOIN t b ON a.v = b.v ORDER BY 1, 2
UPDATE t SET v = {1} WHERE id = 1
UPDATE t SET v = {0}, n = n + 1 WHERE v IS NULL
UPDATE t SET id = id + 10 WHERE id = 1
INSERT INTO t (id, v) VALUES (11, {0}) ON DUPLICATE KEY UPDATE v = VALUES(v)
REPLACE INTO t VALUES (2, 0, {1})
SELECT *, hex(v), concat(v, '') FROM t ORDER BY id
BEGIN
DELETE FROM t WHERE v = {0}
INSERT INTO t SELECT id + 100, n, v FROM t
SELECT * FROM t ORDER BY id
ROLLBACK
ALTER TABLE t ADD COLUMN m INT, MODIFY n BIGINT
SELECT * FROM t ORDER BY id
SELECT v FROM t FOR SYSTEM_TIME ALL ORDER BY v, id
""".strip().split("\n")


@pytest.fixture(params=[1, 4], scope="module")
def db(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Database]:
    path: Path = tmp_path_factory.mktemp("encrypted")
    settings = Settings(data=path, shards=request.param, master_key="m" * 32)
    with database.connect(path=path, database="d", settings=settings) as found:
        yield found


def answers(db: Database, definition: str, statements: list[str]) -> list[tuple[str, object]]:
    """Run each case in a separate database, so that no earlier table had the same name."""
    db.execute("DROP DATABASE IF EXISTS own")
    db.execute("CREATE DATABASE own")
    db.execute("USE own")
    db.execute(f"CREATE TABLE t (id INT PRIMARY KEY, n INT, v {definition})")
    found = [(each, answer(db, each)) for each in statements]
    db.execute("USE d")
    return found


def answer(db: Database, statement: str) -> object:
    try:
        return [tuple(row) for row in db.query(statement)]
    except FaunaError as problem:
        return str(problem)


@pytest.mark.parametrize("sql_type", VALUES)
def test_answers_as_a_plain_column(db: Database, sql_type: str) -> None:
    statements = [each.format(*VALUES[sql_type]) for each in STATEMENTS]
    assert answers(db, f"{sql_type} ENCRYPTED", statements) == answers(db, sql_type, statements)
    assert answers(db, f"{sql_type} ENCRYPTED DETERMINISTIC", statements) == answers(db, sql_type, statements)


@pytest.mark.parametrize("collation", ["general_ci", "unicode_ci", "bin", "nopad_bin", "unicode_nopad_ci"])
def test_equal_as_its_collation_says(db: Database, collation: str) -> None:
    statements = [
        "INSERT INTO t VALUES (1, 1, 'Ann'), (2, 2, 'é'), (3, 3, 'a '), (4, 4, '')", "ALTER TABLE t ADD UNIQUE (v)",
        *[f"SELECT id FROM t WHERE v {test} ORDER BY id" for test in (
            "= 'ANN'", "= 'ann '", "IN ('E', 'A')", "<=> ' '", "<> 'aNN'", "= (SELECT v FROM t WHERE id = 1)", "LIKE 'A%'")],
        "SELECT a.id, b.id FROM t a JOIN t b ON a.v = b.v ORDER BY 1", "INSERT IGNORE INTO t VALUES (5, 5, 'ANN'), (6, 6, 'e')",
        "INSERT INTO t VALUES (7, 7, 'ann') ON DUPLICATE KEY UPDATE n = n + 1", "REPLACE INTO t VALUES (8, 8, 'A')",
        "UPDATE t SET v = 'ann' WHERE id = 1", "SELECT * FROM t ORDER BY id", "SELECT v, count(*) FROM t GROUP BY v ORDER BY v",
        "CREATE TABLE p (id INT PRIMARY KEY, w {0}, FOREIGN KEY (w) REFERENCES t (v) ON UPDATE CASCADE)",
        "INSERT INTO p SELECT id, v FROM t", "UPDATE t SET v = 'Ann!' WHERE id = 1", "SELECT * FROM p ORDER BY id",
        "DROP TABLE p",
        "ALTER TABLE t DROP KEY v, MODIFY v VARCHAR(20) COLLATE utf8mb4_bin ENCRYPTED DETERMINISTIC", "SELECT id FROM t WHERE v IN ('ANN!', 'a')",
    ]  # fmt: skip
    plain = f"VARCHAR(9) COLLATE utf8mb4_{collation}"
    secret = f"{plain} ENCRYPTED DETERMINISTIC"
    found = [answers(db, each, [text.replace("{0}", each) for text in statements]) for each in (secret, plain)]
    for (_, here), (text, there) in zip(*found, strict=True):
        assert here == there, text


def test_unique_and_found_by_its_index(db: Database) -> None:
    db.execute("CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, mail VARCHAR(99) ENCRYPTED DETERMINISTIC UNIQUE)")
    db.execute("INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, NULL), (4, NULL)")
    for statement in ("INSERT INTO t VALUES (5, 'a')", "UPDATE t SET mail = 'a' WHERE id = 2"):
        with pytest.raises(FaunaError, match="Duplicate entry 'a' for key 'mail'"):
            db.execute(statement)
    for condition in ("mail = 'b'", "'B' = mail", "mail IN ('b', 'c')"):
        (plan, *_) = db.query(f"EXPLAIN SELECT id FROM t WHERE {condition}")
        assert plan["key"] == "mail", condition
        assert [row["id"] for row in db.query(f"SELECT id FROM t WHERE {condition}")] == [2]


KEYS = """
CREATE TABLE u (mail VARCHAR(40) {0} PRIMARY KEY, s TEXT {1}, n INT {0} UNIQUE)
CREATE TABLE o (id INT PRIMARY KEY, who VARCHAR(40) {0}, FOREIGN KEY (who) REFERENCES u (mail) ON DELETE CASCADE ON UPDATE CASCADE)
CREATE TABLE part (who VARCHAR(40) {0}, nr INT, s TEXT {1}, PRIMARY KEY (who, nr), FOREIGN KEY (who) REFERENCES u (mail) ON UPDATE CASCADE)
CREATE TABLE r (id INT PRIMARY KEY, n INT {0}, FOREIGN KEY (n) REFERENCES u (n))
CREATE TABLE tree (id INT {0} PRIMARY KEY, up INT {0}, s TEXT {1}, FOREIGN KEY (up) REFERENCES tree (id) ON DELETE CASCADE)
CREATE TABLE two (a INT {0}, b INT, s TEXT {1}, PRIMARY KEY (a, b))
INSERT INTO u VALUES ('a', 'sa', 1), ('b', 'sb', 2), ('c', NULL, 3)
INSERT INTO u VALUES ('a', 'x', 9)
INSERT INTO u VALUES ('d', 'x', 3)
INSERT INTO o VALUES (1, 'a'), (2, 'b'), (3, NULL), (4, 'b')
INSERT INTO o VALUES (5, 'nobody')
SELECT o.id, u.n, u.s FROM o JOIN u ON o.who = u.mail ORDER BY id
SELECT id FROM o WHERE who IN (SELECT mail FROM u WHERE n > 1) ORDER BY id
INSERT INTO part VALUES ('b', 1, 'p1'), ('b', 2, 'p2'), ('a', 3, NULL)
UPDATE u SET mail = 'bb', s = concat(s, '!') WHERE mail = 'b'
UPDATE u SET mail = 'a' WHERE n = 2
UPDATE u SET n = 1 WHERE mail = 'bb'
SELECT * FROM o ORDER BY id
SELECT * FROM part ORDER BY who, nr
DELETE FROM part
INSERT INTO r VALUES (1, 3), (2, NULL)
INSERT INTO r VALUES (3, 9)
DELETE FROM u WHERE mail = 'c'
UPDATE u SET n = 8 WHERE n = 3
UPDATE r SET n = 9 WHERE id = 1
REPLACE INTO u VALUES ('a', 'again', 1)
INSERT INTO u VALUES ('bb', '', 0) ON DUPLICATE KEY UPDATE s = 'twice'
DELETE FROM u WHERE mail = 'bb'
SELECT * FROM u ORDER BY n
SELECT * FROM o ORDER BY id
INSERT INTO tree VALUES (1, NULL, 'x'), (2, 1, 'y'), (3, 2, 'z'), (4, NULL, 'w')
INSERT INTO tree VALUES (5, 9, '')
DELETE FROM tree WHERE id = 1
SELECT * FROM tree
INSERT INTO two VALUES (1, 1, 'x'), (1, 2, 'y'), (2, 1, 'z')
UPDATE two SET b = b + 5 WHERE a = 1 ORDER BY b DESC
UPDATE two SET b = 1
ALTER TABLE two MODIFY a VARCHAR(5) {0}, ADD COLUMN c INT
SELECT * FROM two ORDER BY a, b
CREATE TABLE late (id INT PRIMARY KEY, who VARCHAR(40) {0})
INSERT INTO late VALUES (1, 'a'), (2, 'nope'), (3, 'nope')
ALTER TABLE late ADD FOREIGN KEY (who) REFERENCES u (mail)
ALTER TABLE late ADD UNIQUE (who)
SELECT * FROM u FOR SYSTEM_TIME ALL ORDER BY n, mail, s
""".strip().split("\n")


def test_keys_and_references(db: Database) -> None:
    """Keys and references behave like those of plain columns, including errors."""

    def told(*secret: str) -> list[tuple[str, object]]:
        for each in ("DROP DATABASE IF EXISTS k", "CREATE DATABASE k", "USE k"):
            db.execute(each)
        found = [(each, answer(db, each.format(*secret))) for each in KEYS]
        db.execute("USE d")
        return found

    found = told("ENCRYPTED DETERMINISTIC", "ENCRYPTED")  # by the collation of the database
    for here, there in zip(found, told("", ""), strict=True):
        assert here == there


def test_what_is_sorted_on_disk_is_encrypted(db: Database) -> None:
    """The files have no name: they are read by way of the process."""
    db.execute("CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, s TEXT ENCRYPTED)")
    db.execute("INSERT INTO t VALUES (1, repeat('planted', 60))")
    rows = iter(db.stream("SELECT concat(seq, s) AS x FROM t, seq_1_to_30000 ORDER BY reverse(x)"))
    next(rows)
    put_aside = []
    for each in Path("/proc/self/fd").iterdir():
        with contextlib.suppress(OSError):
            if "(deleted)" in os.readlink(each):
                put_aside.append(each.read_bytes())
    assert sum(map(len, put_aside)) > 5_000_000
    assert not any(b"planted" in each for each in put_aside)


@pytest.mark.parametrize("kind", ["", "ENCRYPTED", "ENCRYPTED DETERMINISTIC"])
def test_a_selected_column_keeps_its_default_and_equals_no_invalid_bytes(db: Database, kind: str) -> None:
    db.execute(f"CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, v VARCHAR(5) {kind} NOT NULL DEFAULT 'Df' COMMENT 'hi')")
    db.execute("CREATE OR REPLACE TABLE copied (PRIMARY KEY (id)) SELECT * FROM t")
    db.execute("INSERT INTO copied (id) VALUES (1)")
    assert "COMMENT 'hi'" in db.query("SHOW CREATE TABLE copied")[0][1]
    tests = "v = UNHEX('e9'), v <> UNHEX('e9'), v IN (UNHEX('e9'), 'df')"
    assert tuple(db.query(f"SELECT v, {tests} FROM copied")[0]) == ("Df", 0, 1, 1)


def test_json_is_checked(db: Database) -> None:
    db.execute("CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, j JSON ENCRYPTED)")
    with pytest.raises(FaunaError, match="4025.*CONSTRAINT `t.j` failed"):
        db.execute("INSERT INTO t VALUES (1, '{')")


def test_becomes_encrypted_and_plain_again(db: Database) -> None:
    db.execute("CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, s VARCHAR(20), n DECIMAL(5,2) ENCRYPTED)")
    db.execute("INSERT INTO t VALUES (1, 'x', 1.5), (2, NULL, NULL)")
    for change in ("MODIFY s TEXT ENCRYPTED", "MODIFY n DECIMAL(9,4) ENCRYPTED DETERMINISTIC", "MODIFY id VARCHAR(9)",
                   "ADD COLUMN d INT NOT NULL ENCRYPTED DEFAULT 7", "MODIFY s VARCHAR(30) NOT ENCRYPTED",
                   "MODIFY n DECIMAL(5,2) NOT ENCRYPTED"):  # fmt: skip
        db.execute(f"ALTER TABLE t {change}")
        rows = [(str(row["id"]), row["s"], None if row["n"] is None else float(row["n"])) for row in db.query("SELECT * FROM t")]
        assert sorted(rows) == [("1", "x", 1.5), ("2", None, None)], change
    assert [row["d"] for row in db.query("SELECT d FROM t")] == [7, 7]


@pytest.mark.parametrize(
    ("before", "value", "after", "expected"),
    [("INT(5) ZEROFILL", "42", "VARCHAR(9)", "00042"), ("YEAR", "0", "VARCHAR(9)", "0000"), ("FLOAT", "61.3", "TEXT", "61.3")],
)
def test_alter_converts_as_for_a_plain_column(db, before, value, after, expected):
    db.execute(f"CREATE OR REPLACE TABLE converted (id INT PRIMARY KEY, v {before} ENCRYPTED)")
    db.execute(f"INSERT INTO converted VALUES (1, {value}), (2, NULL)")
    db.execute(f"ALTER TABLE converted MODIFY v {after} ENCRYPTED")
    assert [row["v"] for row in db.query("SELECT v FROM converted ORDER BY id")] == [expected, None]


def test_a_key_of_negative_zero(db):
    db.execute("CREATE OR REPLACE TABLE zeros (id DOUBLE PRIMARY KEY, v VARCHAR(9) ENCRYPTED)")
    db.execute("INSERT INTO zeros VALUES (-0e0, 'zero')")
    assert db.query("SELECT v FROM zeros")[0]["v"] == "zero"


@pytest.mark.parametrize("kind", ["INT", "BIGINT UNSIGNED"])
def test_rows_that_alter_renumbers_stay_readable(db, kind):
    db.execute(f"CREATE OR REPLACE TABLE renumbered (id {kind} PRIMARY KEY, v VARCHAR(9) ENCRYPTED)")
    db.execute("INSERT INTO renumbered VALUES (0, 'zero'), (5, 'five')")
    db.execute(f"ALTER TABLE renumbered MODIFY id {kind} AUTO_INCREMENT")
    assert [(row["id"], row["v"]) for row in db.query("SELECT * FROM renumbered ORDER BY id")] == [(1, "zero"), (5, "five")]


@pytest.mark.parametrize(
    ("kind", "key", "neighbour", "of_no_row"),
    [
        ("TIMESTAMP", "'2030-01-01 10:00:00'", "'2030-01-01 15:00:00'", "'2030-01-01 05:00:00'"),
        ("INT", "'1'", "2", "1.5"),
        ("BIGINT UNSIGNED", "18446744073709551615", "2", "'1.6'"),
        ("DECIMAL(5,1)", "1.50", "1.6", "1.55"),
        ("UUID", f"'{'1' * 32}'", "UUID()", "'x'"),
    ],
)
def test_a_key_argument_names_the_row_that_a_query_finds(db: Database, kind, key, neighbour, of_no_row) -> None:
    db.execute("SET time_zone = '+05:00'")
    db.execute(f"CREATE OR REPLACE TABLE k (id {kind} PRIMARY KEY, n INT, s TEXT ENCRYPTED)")
    db.execute(f"INSERT INTO k VALUES ({key}, 1, 'ann'), ({neighbour}, 2, 'bob')")
    assert [row["s"] for row in db.query(f"CALL fauna.history('k', {key})")] == ["ann"]
    for procedure in ("history", "shred"):
        with pytest.raises(database.Error, match="key"):
            db.execute(f"CALL fauna.{procedure}('k', {of_no_row})")
    db.execute(f"CALL fauna.shred('k', {key})")
    assert [row["s"] for row in db.query("SELECT s FROM k ORDER BY n")] == [None, "bob"]
    db.execute("SET time_zone = DEFAULT")


def test_a_key_goes_with_its_row(db: Database) -> None:
    """A row keeps its encryption key when its primary key changes; a new row with the old primary key gets another."""
    db.execute("CREATE OR REPLACE TABLE r (id INT PRIMARY KEY, s TEXT ENCRYPTED)")
    db.execute("INSERT INTO r VALUES (1, 'ann'), (2, 'bob'), (3, 'cid')")
    db.execute("UPDATE r SET id = id + 10 WHERE id = 1")
    db.execute("UPDATE r SET id = 12, s = 'bob!' WHERE id = 2")
    db.execute("INSERT INTO r VALUES (1, 'eve'), (2, 'fay')")
    db.execute("DELETE FROM r WHERE id = 12")
    for key in (11, 12):
        db.execute(f"CALL fauna.shred('r', {key})")
    past = {(row["id"], row["s"]) for row in db.query("SELECT * FROM r FOR SYSTEM_TIME ALL")}
    assert past == {(1, None), (2, None), (3, "cid"), (11, None), (12, None), (1, "eve"), (2, "fay")}


def test_all_that_a_moved_row_ever_held_is_forgotten(db: Database) -> None:
    """Also what it held before, and what a statement has written that was undone."""
    db.execute("CREATE OR REPLACE TABLE m (a INT, b VARCHAR(9), s TEXT ENCRYPTED, n INT ENCRYPTED, PRIMARY KEY (a, b))")
    db.execute("INSERT INTO m VALUES (1, 'x', 's1', 1), (2, 'x', 's2', 2), (3, 'x', 's3', 3)")
    for statement in (
        "UPDATE m SET a = 10 WHERE a = 1", "UPDATE m SET s = 's1b' WHERE a = 10", "UPDATE m SET a = 11, b = 'y' WHERE a = 10",
        "UPDATE m SET s = NULL WHERE a = 11", "UPDATE m SET s = 's1c' WHERE a = 11",
        "BEGIN", "UPDATE m SET a = 20 WHERE a = 2", "ROLLBACK", "UPDATE m SET s = 's2b' WHERE a = 2",
    ):  # fmt: skip
        db.execute(statement)
    db.execute("CALL fauna.shred('m', 11, 'y')")
    db.execute("CALL fauna.shred('m', 2, 'x')")
    past = {(row["a"], row["s"], row["n"]) for row in db.query("SELECT * FROM m FOR SYSTEM_TIME ALL")}
    assert past == {(1, None, None), (10, None, None), (11, None, None), (2, None, None), (3, "s3", 3)}


def test_masked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Values are masked on every path without the DECRYPT privilege; DETERMINISTIC values can still be searched for."""
    monkeypatch.setenv("FAUNADB_MASTER_KEY", "m" * 32)
    node = Instance.open(tmp_path / "data")
    root = Session(node, ClientInfo(1, "root", "localhost", None))
    for statement in (
        "CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY, s TEXT ENCRYPTED, m INT ENCRYPTED DETERMINISTIC)",
        "INSERT INTO d.t VALUES (1, 'x', 5)", "CREATE USER bea", "GRANT SELECT, INSERT, UPDATE, ALTER, CREATE, DROP ON d.* TO bea",
    ):  # fmt: skip
        run_on(root, statement)
    bea = Session(node, ClientInfo(2, "bea", "localhost", "d", account=Name("bea", "%")))

    def seen(statement: str) -> list[object]:
        return [tuple(row) for row in run_on(bea, statement).rows]

    masked = [(1, "<secret>", None)]
    assert (
        seen("SELECT * FROM t")
        == seen("SELECT * FROM t FOR SYSTEM_TIME ALL")
        == seen("SELECT * FROM (SELECT * FROM t) x")
        == masked
    )
    assert seen("SELECT id FROM t WHERE m = 5") == [(1,)]
    for statement, problem in (
        ("SELECT id FROM t WHERE s = 'x' OR m > 4", "1143.*DECRYPT"),
        ("UPDATE t SET s = '<secret>'", "1366.*not real data but the mask"),
        ("INSERT INTO t SELECT id + 1, s, m FROM t", "1143.*DECRYPT"), ("UPDATE t SET m = m + 1", "1143.*DECRYPT"),
        ("CREATE TABLE u AS SELECT m FROM t", "1143.*DECRYPT"), ("ALTER TABLE t MODIFY s TEXT NOT ENCRYPTED", "1227.*DECRYPT"),
    ):  # fmt: skip
        with pytest.raises(FaunaError, match=problem):
            run_on(bea, statement)
    run_on(root, "ALTER TABLE d.t ADD COLUMN (p TEXT, q INT)")
    run_on(root, "UPDATE d.t SET p = 'plain', q = 1")
    run_on(root, "ALTER TABLE d.t MODIFY p TEXT ENCRYPTED, MODIFY q INT ENCRYPTED")
    assert set(seen("SELECT p, q FROM t FOR SYSTEM_TIME ALL")) == {(None, None), ("<secret>", None)}
    run_on(root, "ALTER TABLE d.t DROP p, DROP q")
    run_on(root, "GRANT DECRYPT (s) ON d.t TO bea")
    assert seen("SELECT * FROM t") == [(1, "x", None)]
    node.close()


@pytest.mark.parametrize(
    "definition",
    [
        "s INT ENCRYPTED PRIMARY KEY", "s INT ENCRYPTED UNIQUE", "s INT ENCRYPTED, KEY (s)", "s INT ENCRYPTED, g INT AS (s + 1)",
        "s VARCHAR(9) ENCRYPTED DETERMINISTIC, KEY (s(3))",
        "id INT PRIMARY KEY, s INT ENCRYPTED DETERMINISTIC, KEY (s), FOREIGN KEY (s) REFERENCES u (id)",
        "a INT ENCRYPTED DETERMINISTIC, b INT, s TEXT ENCRYPTED, PRIMARY KEY (a), KEY (b)) PARTITION BY KEY (a",
    ],
)  # fmt: skip
def test_not_supported(db: Database, definition: str) -> None:
    db.execute("CREATE TABLE IF NOT EXISTS u (id INT PRIMARY KEY)")
    with pytest.raises(FaunaError, match="1235"):
        db.execute(f"CREATE OR REPLACE TABLE t ({definition})")


CHECKED = """
CREATE OR REPLACE TABLE c (id INT PRIMARY KEY, s {0} CHECK (s > 3), p INT, j JSON {1}, CONSTRAINT both_ CHECK (s < p), CHECK (j <> '[]'))
INSERT INTO c VALUES (1, 5, 9, '{{}}'), (2, NULL, 1, NULL)
INSERT INTO c VALUES (3, 2, 9, NULL)
INSERT INTO c VALUES (3, 7, 7, NULL)
INSERT INTO c VALUES (3, 7, 8, '[]')
INSERT INTO c VALUES (3, 7, 8, 'x')
INSERT INTO c SELECT id + 10, s - 4, p, j FROM c
UPDATE c SET p = 4
UPDATE c SET s = s - 3 WHERE id = 1
UPDATE c SET id = 8, s = 6 WHERE id = 1
UPDATE c SET id = 9 WHERE id = 8
REPLACE INTO c VALUES (2, 8, 8, NULL)
INSERT INTO c (id, s, p) VALUES (9, 1, 1) ON DUPLICATE KEY UPDATE s = 1
ALTER TABLE c ADD CONSTRAINT more CHECK (s <> 6)
ALTER TABLE c ADD CONSTRAINT more CHECK (s <> 7), ADD COLUMN x INT
UPDATE c SET s = 7
ALTER TABLE c DROP CONSTRAINT both_
UPDATE c SET p = 1
SELECT * FROM c ORDER BY id
CHECK TABLE c
""".strip().splitlines()


def test_a_check_knows_what_is_written(db: Database) -> None:
    def told(*secret: str) -> list[object]:
        found: list[object] = []
        for text in CHECKED:
            try:
                found.append(
                    [tuple(row) for row in db.query(text.format(*secret))]
                    if text[:2] in ("SE", "CH")
                    else db.execute(text.format(*secret))
                )
            except FaunaError as problem:
                found.append(str(problem))
        return found

    plain = told("INT", "")
    assert sum("4025" in str(each) for each in plain) == 11, plain
    assert told("INT ENCRYPTED", "ENCRYPTED") == told("INT ENCRYPTED DETERMINISTIC", "") == plain


def test_a_table_made_of_encrypted_columns_has_them_encrypted(db: Database) -> None:
    """A copy in plain text would be in blocks, history and backups."""
    for at, (definition, (value, _)) in enumerate(VALUES.items()):
        db.execute(f"CREATE TABLE o{at} (id INT PRIMARY KEY, v {definition} ENCRYPTED)")
        db.execute(f"INSERT INTO o{at} VALUES (1, {value}), (2, NULL)")
        for made in (f"CREATE TABLE c{at}", f"CREATE TEMPORARY TABLE t{at}"):
            name = made.split()[-1]
            db.execute(f"{made} AS SELECT o.id, o.v AS w FROM o{at} AS o JOIN o{at} AS p USING (id)")
            assert "`w`" in (text := db.query(f"SHOW CREATE TABLE {name}")[0][1])
            assert next(line for line in text.split("\n") if "`w`" in line).endswith("/*!999999 ENCRYPTED */,"[:-1]), text
            assert [tuple(row) for row in db.query(f"SELECT * FROM {name} ORDER BY id")] == [
                tuple(row) for row in db.query(f"SELECT * FROM o{at} ORDER BY id")
            ]


PASSED_ON = """
SELECT id, upper(s) AS a, n + 1 AS b, s = 'x' AS c, count(*) OVER () AS d FROM t | ab
SELECT group_concat(s) AS a, max(n) AS b, count(s) AS c FROM t | ab
SELECT p AS a FROM t UNION SELECT s FROM t | a
WITH w AS (SELECT concat(s, '!') AS x, id FROM t) SELECT x AS a, y AS b, id AS c FROM w JOIN (SELECT id, s AS y FROM t) AS d USING (id) | ab
SELECT x AS a, id AS b FROM v | a
SELECT (SELECT s FROM t AS u WHERE u.id = t.id) AS a, EXISTS (SELECT s FROM t) AS b FROM t | a
WITH RECURSIVE r (a, b) AS (SELECT 1, CAST(s AS CHAR(90)) FROM t WHERE id = 1 UNION ALL SELECT a + 1, b FROM r WHERE a < 3) SELECT * FROM r | b
SELECT s AS a, p AS b FROM t FOR SYSTEM_TIME ALL | a
""".strip().splitlines()
"""A query, and the columns that tell what an ENCRYPTED one holds."""


def test_what_an_expression_makes_of_a_secret_is_one(db: Database) -> None:
    for each in ("DROP DATABASE IF EXISTS own", "CREATE DATABASE own", "USE own"):  # where no table before it had the name
        db.execute(each)
    db.execute("CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, s VARCHAR(50) ENCRYPTED, n INT ENCRYPTED, p VARCHAR(50))")
    db.execute("INSERT INTO t VALUES (1, 'ann', 5, 'x'), (2, 'bob', 6, 'y')")
    db.execute("CREATE OR REPLACE VIEW v AS SELECT reverse(s) AS x, id FROM t")
    for each in PASSED_ON:
        query, _, secret = each.partition(" | ")
        for kind in ("", "TEMPORARY "):
            db.execute(f"CREATE {kind}TABLE made AS {query}")
            lines = db.query("SHOW CREATE TABLE made")[0][1].split("\n")
            assert "".join([line.strip()[1] for line in lines if "ENCRYPTED" in line]) == secret, query
            assert sorted(map(tuple, db.query("SELECT * FROM made"))) == sorted(map(tuple, db.query(query)))
            db.execute(f"DROP {kind}TABLE made")
    db.execute("USE d")


def test_what_becomes_plain_is_told(db: Database) -> None:
    db.execute("CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, s VARCHAR(50) ENCRYPTED, p VARCHAR(50))")
    db.execute("CREATE OR REPLACE TABLE u (id INT PRIMARY KEY, p VARCHAR(50))")
    db.execute("INSERT INTO t VALUES (1, 'ann', 'x')")
    for statement in (
        "INSERT INTO u SELECT id, s FROM t", "INSERT INTO u VALUES (2, (SELECT concat(s) FROM t))", "UPDATE t SET p = s",
        "UPDATE u JOIN t USING (id) SET u.p = s", "CREATE OR REPLACE TABLE w (p TEXT) AS SELECT s AS p FROM t",
        "INSERT INTO t (id) VALUES (1) ON DUPLICATE KEY UPDATE p = s",
    ):  # fmt: skip
        db.execute(statement)
        told = [row[2] for row in db.query("SHOW WARNINGS")]
        assert told == ["Column 'p' is not ENCRYPTED, but receives the values of the ENCRYPTED column 't.s' in plain text"], (
            statement
        )
    db.execute("UPDATE t SET s = concat(s, p), p = s IS NULL")
    assert not db.query("SHOW WARNINGS")
