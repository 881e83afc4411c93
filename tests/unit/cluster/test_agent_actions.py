"""The agent finds the method for an action by the action's name."""

from __future__ import annotations

import inspect
import re

from fauna.cluster.agent import Agent
from fauna.cluster.failover import decide


def test_every_action_that_can_be_decided_has_a_method() -> None:
    names = set(re.findall(r"Action\(Do\.(\w+)", inspect.getsource(decide))) - {"WAIT"}
    assert "TELL_ALONE" in names
    for name in names:
        inspect.signature(getattr(Agent, f"_{name.lower()}")).bind("agent", "other node")
