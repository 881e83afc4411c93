"""The names of XA transactions on the shards."""

from __future__ import annotations

import pytest

from fauna.catalog.slot_map import SHARDS_MAX
from fauna.parser.ast import Xid
from fauna.txn.xid import name_on_shards, read_name


@pytest.mark.parametrize("xid", [Xid(b"a"), Xid(b"\x00\xff-", b"b-1", 0), Xid(b"g" * 64, b"b" * 64, 2147483647)])
def test_a_name_says_what_was_put_in(xid: Xid) -> None:
    name = name_on_shards(xid, [3, 0, 11])
    assert read_name(name) == (xid, frozenset({0, 3, 11}))
    assert name != name_on_shards(xid, [3, 0, 11])


def test_the_longest_name() -> None:
    name = name_on_shards(Xid(b"g" * 64, b"b" * 64, 2147483647), range(SHARDS_MAX))
    assert read_name(name) == (Xid(b"g" * 64, b"b" * 64, 2147483647), frozenset(range(SHARDS_MAX)))


@pytest.mark.parametrize(
    "name", ["", "fauna-00ff-1", "xa:", "xa:00:1:1::", "xa:00::1:YQ:", "xa:00:1:1:YQ:YQ:YQ", "xa:00:1:x:YQ:"]
)
def test_other_names(name: str) -> None:
    assert read_name(name) is None
