"""Policies keep naming the account that they are for."""

from __future__ import annotations

import pytest

from fauna.catalog.policies import Policy
from fauna.catalog.schema import Table
from fauna.errors import SqlError
from fauna.session.session import Session
from tests.unit.session.running import run_on


def test_policies_follow_a_renamed_account_and_keep_others_from_being_dropped(session: Session) -> None:
    for text in (
        "CREATE TABLE named (id INT PRIMARY KEY)", "CREATE USER pa, pb, pc", "CREATE ROLE pr",
        "CREATE POLICY one ON named TO pa, pr USING (id = 1)", "CREATE POLICY two ON named TO pb USING (id = 2)",
    ):  # fmt: skip
        run_on(session, text)
    for text in "DROP USER pc, pa", "DROP ROLE pr", "RENAME USER pa TO pd, pa TO pe":
        with pytest.raises(SqlError) as refused:
            run_on(session, text)
        assert refused.value.errno == 1396
    run_on(session, "RENAME USER pc TO px, pb TO pc, pa TO pb")
    assert [policy.to for policy in _policies(session)] == [(("pb", "%"), ("pr", "")), (("pc", "%"),)]
    run_on(session, "DROP POLICY one ON named")
    run_on(session, "DROP ROLE pr")
    run_on(session, "DROP USER pb")


def _policies(session: Session) -> tuple[Policy, ...]:
    table = session.storage.catalog.relation("d", "named")
    assert isinstance(table, Table)
    return table.row_security.policies
