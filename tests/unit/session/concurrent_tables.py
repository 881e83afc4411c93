"""Tables and checks for the tests of concurrent transactions."""

from __future__ import annotations

import pytest

from tests.generators.interleavings import answer

ELSEWHERE = "UPDATE other SET n = n + 1"


def script(session, *statements):
    for sql in statements:
        found = answer(session, sql)
        assert not isinstance(found, str), f"{sql}: {found}"
    return found


def create(session, rows=1000):
    for table, count in (("t", rows), ("u", 10), ("other", 8)):
        script(
            session,
            f"CREATE TABLE {table} (id INT PRIMARY KEY, n INT, name VARCHAR(20) UNIQUE)",
            f"INSERT INTO {table} SELECT seq, 0, NULL FROM seq_1_to_{count}",
        )


def assert_intact(session):
    assert {row[0] for row in answer(session, "CALL fauna.verify()")} == {"ok"}
    assert not session.storage.engine.snapshots


MARKS = pytest.mark.configurations("shards")
