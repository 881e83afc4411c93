"""Node identity: a directory belongs to one node of one cluster."""

from __future__ import annotations

from pathlib import Path

import pytest

from fauna.cluster.identity import NodeIdentity
from fauna.cluster.topology import Group, Member
from fauna.errors import StartError

OURS = Group("ours", members={"a": Member("", "")})


def test_another_node_has_another_directory(tmp_path: Path) -> None:
    NodeIdentity(tmp_path, "a").close()
    with pytest.raises(StartError, match="is the directory of node 'a', not of 'b'"):
        NodeIdentity(tmp_path, "b")


def test_one_agent_at_a_time_has_it(tmp_path: Path) -> None:
    first = NodeIdentity(tmp_path, "a")
    with pytest.raises(StartError, match="another agent is running"):
        NodeIdentity(tmp_path, "a")
    first.close()
    NodeIdentity(tmp_path, "a").close()


def begun(directory: Path, *, bootstraps: bool = False) -> NodeIdentity:
    """Initialize a directory as an agent that has since exited."""
    node_identity = NodeIdentity(directory, "a", bootstraps=bootstraps)
    node_identity.close()
    return node_identity


def test_a_member_goes_to_no_other_cluster(tmp_path: Path) -> None:
    begun(tmp_path).must_be_of(Group("theirs"))  # not a member: it may still go elsewhere
    begun(tmp_path).must_be_of(OURS)
    with pytest.raises(StartError, match="belongs to cluster ours, but the coordinator has cluster theirs"):
        begun(tmp_path).must_be_of(Group("theirs"))
    begun(tmp_path).must_be_of(OURS)


def test_who_was_a_member_makes_no_group_unless_a_person_says_so(tmp_path: Path) -> None:
    begun(tmp_path).must_be_new()
    begun(tmp_path).must_be_of(OURS)
    with pytest.raises(StartError, match="which the coordinator does not know") as refused:
        begun(tmp_path).must_be_new()
    assert "--found" in refused.value.hint
    again = begun(tmp_path, bootstraps=True)
    again.must_be_new()
    assert again.cluster == "ours"
