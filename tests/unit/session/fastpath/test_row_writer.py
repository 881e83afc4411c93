"""Rows that C writes at commit appear in the chain exactly like rows captured by SQLite's hook."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from fauna import native
from fauna.chain.encoding import decode_change, split_payload
from fauna.chain.packing import unpacked
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from tests.unit.session.running import run_on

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
        rows = node.storage.shards[0].autocommit_query("SELECT payload FROM fauna_blocks ORDER BY height", (), inline=False)
        blocks = [[*split_payload(unpacked(row[0]))] for row in rows]  # type: ignore[arg-type]
        return [block for block in blocks if all(decode_change(change).table[0] == "t" for change in block)]


def test_the_same_blocks_for_every_type(tmp_path: Path) -> None:
    with opened(tmp_path / "any") as (node, _):
        if native.library(node.storage.shards[0].writer.handle.connection) is None:  # type: ignore[attr-defined]
            pytest.skip("there is no compiled module")
    by_c = blocks_of(tmp_path / "c")
    library = native.compiled()
    assert library is not None
    library.calls_openssl(False)
    try:
        by_hashlib = blocks_of(tmp_path / "hashlib")
    finally:
        library.calls_openssl(True)
    native.turn(False)
    try:
        by_hook = blocks_of(tmp_path / "hook")
    finally:
        native.turn(True)
    assert len(by_c) == 3 * len(COLUMNS)
    assert by_c == by_hook == by_hashlib
