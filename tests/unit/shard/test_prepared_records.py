"""The record of a prepared transaction makes the round trip through storage."""

from __future__ import annotations

import pytest
from fauna.shard.sqlite.recorded_texts import read_recorded, recorded_text

from fauna.shard.sqlite.prepared_records import PreparedRecord


def test_round_trip() -> None:
    prepared = PreparedRecord(
        rows=(("t1", 1, (1, None, "é\0", b"\0\xff", 1.5, -(1 << 63))), ("t1", 2, None)),
        statements=(("UPDATE counters SET next = ?1", (7,)),),
        changes=(("t1", "UPDATE", 1, 1), ("t1", "DELETE", 2, 2)),
        keys=(("t1", 1), ("t1", "i1", "é", b"key"), ("t1", 2)),
        keeps_lock=False,
    )
    assert PreparedRecord.load(prepared.dump()) == prepared


def test_bytes_that_are_no_text_of_their_character_set() -> None:
    prepared = PreparedRecord((("t1", 1, ("\udcff",)),), (), (), (), keeps_lock=True)
    assert PreparedRecord.load(prepared.dump()) == prepared


@pytest.mark.parametrize("text", ["", '{"rows": [', "{}", "[]", '{"rows": 1}'])
def test_damage_is_no_surprise(text: str) -> None:
    with pytest.raises((ValueError, KeyError, TypeError)):
        PreparedRecord.load(text)


def test_what_a_decision_records() -> None:
    changes = [
        ("t1", "INSERT", 1, 1, "INSERT INTO t1 VALUES (?, ?)", [1, b"\0\xff"]),
        ("t1", "UPDATE", 2, 3, "UPDATE t1 SET a = ? WHERE rowid = ?", ("é\0\udcff", 2, 1.5, None)),
        ("t1", "DELETE", 4, 4, "DELETE FROM t1 WHERE rowid = ?", (4,)),
    ]
    keys = [("t1", 1), ("t1", "i1", "é", b"key")]
    expected = PreparedRecord(
        rows=(),
        statements=(
            ("INSERT INTO t1 VALUES (?, ?)", (1, b"\0\xff")),
            ("UPDATE t1 SET a = ? WHERE rowid = ?", ("é\0\udcff", 2, 1.5, None)),
            ("DELETE FROM t1 WHERE rowid = ?", (4,)),
        ),
        changes=(("t1", "INSERT", 1, 1), ("t1", "UPDATE", 2, 3), ("t1", "DELETE", 4, 4)),
        keys=(("t1", 1), ("t1", "i1", "é", b"key")),
        keeps_lock=False,
        user="root@localhost",
        shards=(0, 2),
    )
    assert read_recorded(recorded_text(changes, keys, "root@localhost", (0, 2))) == expected
    assert read_recorded(expected.text()) == expected, "as the first ones were written"
