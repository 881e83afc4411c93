"""Autocommit writes: the results of explicit transactions, and their waits."""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from fauna.chain.encoding import decode_change, split_payload
from fauna.chain.packing import unpacked
from fauna.native.library import calls_openssl
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.sqltypes import MustMove, MustWait
from tests.generators.interleavings import answer, database
from tests.unit.session.running import run_on

SCHEMA = (
    "CREATE TABLE p (id INT AUTO_INCREMENT PRIMARY KEY, u VARCHAR(3) UNIQUE, n TINYINT NOT NULL DEFAULT 0 CHECK (n <> 7))",
    "CREATE TABLE c (id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, p INT, d DECIMAL(4,1), v INT AS (p * 2) VIRTUAL, "
    "FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)",
    "CREATE TABLE k (name VARCHAR(5) PRIMARY KEY, p INT, n INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE SET NULL)",
    "CREATE TABLE plain (id INT AUTO_INCREMENT PRIMARY KEY, n INT NOT NULL)",
    "CREATE TABLE links (id TINYINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, p INT, tag VARCHAR(2) UNIQUE, up TINYINT UNSIGNED, "
    "FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE, FOREIGN KEY (up) REFERENCES links (id) ON DELETE SET NULL)",
)
WRITES = (
    "INSERT INTO p (u, n) VALUES ('{a}', {n})", "INSERT INTO p VALUES ({a}, NULL, {n}) RETURNING id, n + 1",
    "INSERT INTO p VALUES (0, 'long {a}', {n})", "INSERT INTO c (p, d) VALUES ({a}, {n}.25)", "INSERT INTO plain VALUES ({a}, {n})",
    "INSERT INTO c (p) VALUES ({n}) RETURNING id, v", "INSERT INTO plain (n) VALUES ({n})", "INSERT INTO plain VALUES ({a}.5, 1)",
    "INSERT INTO k VALUES ('{b}', {a}, {b}) ON DUPLICATE KEY UPDATE n = VALUES(n) + {b} % 2",
    "UPDATE p SET n = n + {n} WHERE id <= {a}", "UPDATE p SET u = '{b}' WHERE id = {a}", "UPDATE c SET p = {n} WHERE id > {a}",
    "UPDATE k SET n = (SELECT COUNT(*) FROM c), p = {n} WHERE name = '{b}'", "UPDATE c SET d = d * 1.11 WHERE p = '{b}x'",
    "UPDATE plain SET n = LAST_INSERT_ID(n + 1) WHERE id = {a}", "DELETE FROM p WHERE id = {a}", "DELETE FROM plain WHERE id > {a}",
    "INSERT INTO plain (n) VALUES ({a}), ({n}), ('{b}x'), (1.5) RETURNING id", "INSERT INTO plain (n) VALUES ({a}), ({n}), (1.5)",
    "INSERT INTO plain VALUES ({a}, 1), ({b}, {n})", "INSERT IGNORE INTO plain VALUES ({a}, {n}), (NULL, '{b}x')",
    "INSERT IGNORE INTO plain (n) VALUES ({n}), (1e20)", "INSERT IGNORE INTO k VALUES ('{a}', {n}, 0), ('long {b}', NULL, {n})",
    "INSERT IGNORE INTO p (u, n) VALUES ('{a}', {n})", "INSERT INTO c (p, d) VALUES ({n}, 1.25), (NULL, {a}) RETURNING id",
    "INSERT INTO links (p, tag, up) VALUES (NULL, '{a}', NULL), ({n}, '{b}{n}', {a})", "DELETE FROM links WHERE id > {a}",
    "INSERT IGNORE INTO links (p, tag) VALUES ({n}, '{a}'), (NULL, '{b}00')",
    "INSERT INTO plain (n) VALUES " + "({a}),                      " * 40 + "({n})",
    "INSERT INTO links (p, up) VALUES " + "(NULL, NULL),               " * 70 + "({n}, {a})",
)  # fmt: skip
SETTINGS = (
    "sql_mode = DEFAULT", "sql_mode = DEFAULT", "sql_mode = ''", "sql_mode = 'NO_AUTO_VALUE_ON_ZERO'", "insert_id = 70",
    "auto_increment_increment = 3", "auto_increment_increment = 1", "auto_increment_increment = 1",
)  # fmt: skip


def executed(session, sql):
    try:
        return session.execute(sql, inline=True)
    except MustMove:
        return session.execute(sql, inline=False)


def outcome(session, sql):
    try:
        result = executed(session, sql)
    except Exception as problem:  # noqa: BLE001
        found = repr(problem)
    else:
        found = (list(result.rows or ()), result.affected_rows, result.insert_id, result.info, result.warnings)
        if result.durable is not None:
            result.durable.wait()
    return sql, found, answer(session, "SHOW WARNINGS"), answer(session, "SELECT LAST_INSERT_ID()")


def story(seed, *, is_explicit: bool):
    """Run random writes.  A transaction of one statement, begun explicitly, takes the general path."""
    dice, told = random.Random(seed), []
    with database(1, 1) as (session,):
        for sql in SCHEMA:
            answer(session, sql)
        for _ in range(500):
            if dice.random() < 0.06:
                answer(session, f"SET {dice.choice(SETTINGS)}")
            n = dice.choice((1, 2, 3, 4, 7, 200, "NULL")) if dice.random() < 0.5 else 1
            sql = dice.choice(WRITES).format(a=dice.randrange(-1, 30), b=dice.randrange(5), n=n).replace("NULL.25", "NULL")
            answer(session, "BEGIN" if is_explicit else "DO 0")
            told.append(outcome(session, sql))
            answer(session, "COMMIT")
        told += [answer(session, f"SELECT * FROM {table} ORDER BY 1") for table in ("p", "c", "k", "plain", "links")]
        assert {row[0] for row in answer(session, "CALL fauna.verify()")} == {"ok"}
    return told


@pytest.mark.parametrize("seed", range(3))
def test_random_writes_agree_with_the_general_path(seed):
    for fast, general in zip(story(seed, is_explicit=False), story(seed, is_explicit=True), strict=True):
        assert fast == general


@pytest.fixture
def pair():
    with database(1, 2) as sessions:
        for sql in (*SCHEMA, "INSERT INTO p (id) VALUES (1), (2)", "INSERT INTO c (p) VALUES (1)"):
            answer(sessions[0], sql)
        yield sessions


def test_ordinary_writes_save_their_counter(pair):
    first, second = pair
    answer(second, "BEGIN")
    answer(second, "SELECT * FROM p WHERE id = 1 LOCK IN SHARE MODE")
    answer(first, "INSERT INTO links (p) VALUES (1)")
    inserts = ("INSERT INTO c (p) VALUES (1)", "INSERT IGNORE INTO c (p) VALUES (2)", "INSERT INTO links (p) VALUES (1), (2)")
    for sql in (*inserts, "UPDATE c SET d = 1", "DELETE FROM c"):
        assert not isinstance(answer(first, sql), str)
    number = first.catalog.relation(first.database, "c").id
    saved = first.storage.shards[0].autocommit_query(
        "SELECT next FROM auto_increment WHERE table_id = ?", (number,), inline=False
    )
    assert list(saved) == [(4,)]


@pytest.mark.parametrize(
    ("held", "write"),
    [
        ("DELETE FROM p WHERE id = 2", "INSERT INTO c (p) VALUES (2)"),
        ("SELECT * FROM p WHERE id = 2 FOR UPDATE", "UPDATE c SET p = 2"),
        ("DELETE FROM p WHERE id = 2", "INSERT INTO k VALUES ('a', 2, 0), ('b', 1, 0)"),
        ("SELECT * FROM p WHERE id = 2 FOR UPDATE", "INSERT IGNORE INTO k VALUES ('a', 1, 0), ('b', 2, 0)"),
        ("UPDATE c SET d = 1", "DELETE FROM p WHERE id = 1"),
        ("INSERT INTO k VALUES ('a', 2, 0)", "DELETE FROM p WHERE id = 2"),
        ("INSERT INTO p (u) VALUES ('x')", "INSERT INTO p (u) VALUES ('X')"),
    ],
)
def test_a_write_waits_for_the_rows_of_a_transaction(pair, held, write):
    first, second = pair
    answer(second, "BEGIN")
    answer(second, held)
    with pytest.raises(MustWait):
        first.execute(write, inline=False)
    answer(second, "ROLLBACK")
    assert not isinstance(answer(first, write), str)
    assert {row[0] for row in answer(first, "CALL fauna.verify()")} == {"ok"}


# Of each type: some values, the last of which comes in the place of the others.
COLUMNS = {
    "TINYINT": ("-128", "0", "127"),
    "BIGINT": ("-9223372036854775808", "9223372036854775807", "NULL"),
    "BIGINT UNSIGNED": ("0", "18446744073709551615", "9223372036854775808"),
    "BIT(64)": ("b'1'", "0xffffffffffffffff", "0"),
    "YEAR": ("2024", "NULL", "1999"),
    "DECIMAL(10,2)": ("1.5", "-99999999.99", "0"),
    "DECIMAL(30,10)": ("1.5", "-12345678901234567890.5", "0"),
    "FLOAT": ("5", "1.25", "-3"),
    "DOUBLE": ("5", "1e300", "-0.0"),
    "DATE": ("'2024-02-29'", "NULL", "'1000-01-01'"),
    "DATETIME(3)": ("'2024-02-29 01:02:03.5'", "NULL", "'1000-01-01'"),
    "TIMESTAMP(6) NULL": ("'2024-02-29 01:02:03.5'", "NULL", "'2000-01-01'"),
    "TIME(6)": ("'-838:59:59'", "'00:00:00.000001'", "NULL"),
    "CHAR(5)": ("'a'", "'é€😀'", "''"),
    "VARCHAR(200) CHARACTER SET latin1": ("'a'", "'é'", "REPEAT('x', 200)"),
    "TEXT": ("REPEAT('é', 300)", "NULL", "'a\\0b'"),
    "BINARY(3)": ("'a'", "x'00ff00'", "''"),
    "BLOB": ("x'00ff'", "NULL", "REPEAT('y', 20000)"),
    "ENUM('a','b')": ("'a'", "NULL", "'b'"),
    "SET('a','b')": ("'a,b'", "''", "'b'"),
    "INET6": ("'::1'", "NULL", "'::2'"),
    "UUID": ("'123e4567-e89b-12d3-a456-426655440000'", "NULL", "'00000000-0000-0000-0000-000000000001'"),
}


@contextmanager
def opened(directory: Path) -> Iterator[tuple[Instance, Session]]:
    node = Instance.open(directory, Settings(data=directory))
    session = Session(node, ClientInfo(1, "root", "localhost", None))
    try:
        run_on(session, "CREATE DATABASE d")
        session.use("d")
        yield node, session
    finally:
        session.close()
        node.close()


def blocks_of(directory: Path) -> list[list[bytes]]:
    """The changes in each block that is of rows alone."""
    with opened(directory) as (node, session):
        for number, (declared, values) in enumerate(COLUMNS.items()):
            first, second, last = values
            key = "" if declared in ("TEXT", "BLOB") else ", KEY (b)"
            for text in (
                f"CREATE TABLE t{number} (a {declared}, id INT PRIMARY KEY, b {declared}{key})",
                f"INSERT INTO t{number} VALUES ({first}, 1, {second}), ({second}, 2, {first}), ({second}, 3, {second})",
                f"ALTER TABLE t{number} ADD COLUMN c DOUBLE DEFAULT 5",
                "BEGIN",
                f"UPDATE t{number} SET b = {last} WHERE id = 1",
                f"INSERT INTO t{number} VALUES ({first}, 4, {last}, 7)",
                f"DELETE FROM t{number} WHERE id = 2",
                f"INSERT INTO t{number} VALUES ({first}, 2, {last}, 1.5)",
                f"DELETE FROM t{number} WHERE id = 3",
                "COMMIT",
                f"INSERT INTO t{number} VALUES ({first}, 5, {last}, -0.0)",
            ):
                run_on(session, text)
        assert {row[0] for row in answer(session, "CALL fauna.verify()")} == {"ok"}
        rows = node.storage.shards[0].autocommit_query("SELECT payload FROM fauna_blocks ORDER BY height", (), inline=False)
        blocks = [[*split_payload(unpacked(row[0]))] for row in rows]  # type: ignore[arg-type]
        return [block for block in blocks if all(decode_change(change).table[0] == "t" for change in block)]


def test_the_blocks_of_every_type_match_the_rows(tmp_path: Path) -> None:
    by_openssl = blocks_of(tmp_path / "openssl")
    calls_openssl(False)
    try:
        by_hashlib = blocks_of(tmp_path / "hashlib")
    finally:
        calls_openssl(True)
    assert len(by_openssl) == 3 * len(COLUMNS)
    assert by_openssl == by_hashlib
