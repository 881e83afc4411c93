"""The topology makes the round trip through the coordinator; any other value is refused with a specific error."""

from __future__ import annotations

import pytest

from fauna.cluster.topology import Group, Member, State, UnreadableTopology

GROUP = Group(
    "c1",
    7,
    State.OPEN,
    "a",
    3,
    {"a": Member("h:1", "h:2"), "b": Member("h:3", "h:4"), "r": Member("h:5", "h:6", reader=True)},
    failovers=(9,),
)


def test_a_group_comes_back_as_it_was() -> None:
    assert Group.from_json(GROUP.to_json()) == GROUP
    assert Group.from_json(Group("c1").to_json()) == Group("c1")


def test_readers_neither_acknowledge_nor_lead() -> None:
    assert GROUP.voters == {"a", "b"}
    assert GROUP.without_member("b").voters == {"a"}


@pytest.mark.parametrize("text", [b"", b"[]", b"{}", b'{"format": 1}', b'{"format": 2}', b"\xff"])
def test_what_is_no_group_is_refused(text: bytes) -> None:
    with pytest.raises(UnreadableTopology):
        Group.from_json(text)
