"""Accounts and roles named by row policies: a rename updates the policies, and a drop is refused.

A new account with a dropped account's name would inherit its policies, and a restrictive policy would no longer apply to
anyone.  As in PostgreSQL, the policy must be dropped before the role.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from fauna.access.acl import Name
from fauna.catalog.schema import Table
from fauna.errors import error
from fauna.parser.ast.policies import Grantees, SetGrantees
from fauna.result import Result
from fauna.session.ddl import run_ddl

if TYPE_CHECKING:
    from fauna.session.state import State


def must_be_unnamed(session: State, operation: str, names: Collection[Name]) -> None:
    """Raise error 1396 if a policy names one of the accounts or roles."""
    for (schema, table, policy), to in _grantees(session).items():
        named = next((name for name in names if name in to), None)
        if named is not None:
            raise error("NAMED_BY_POLICY", operation, named, policy, schema, table)


@contextmanager
def following(session: State, renamed: Sequence[tuple[Name, Name]]) -> Iterator[None]:
    """Update policies around a rename of accounts.  Meanwhile they apply to both names, so that a crash loses none."""
    before = {policy: to for policy, to in _grantees(session).items() if any(old in to for old, _ in renamed)}
    after = {policy: tuple([_now(tuple(name), renamed) for name in to]) for policy, to in before.items()}
    _set(session, {policy: tuple(dict.fromkeys((*to, *after[policy]))) for policy, to in before.items()})
    try:
        yield
    except BaseException:
        _set(session, before)
        raise
    _set(session, after)


def _now(name: tuple[str, ...], renamed: Sequence[tuple[Name, Name]]) -> tuple[str, str]:
    for old, new in renamed:
        name = new if name == old else name
    return name[0], name[1]


def _grantees(session: State) -> Grantees:
    """Return the grantees of every policy that does not apply to all accounts."""
    return {
        (table.schema, table.name, policy.name): policy.to
        for database in session.storage.catalog.databases.values()
        for table in database.relations.values()
        if isinstance(table, Table)
        for policy in table.row_security.policies
        if policy.to
    }


def _set(session: State, grantees: Grantees) -> None:
    if grantees:
        result = session.guarded(lambda: run_ddl.run(session, SetGrantees(grantees)))
        assert isinstance(result, Result)
        if result.durable is not None:
            result.durable.wait()
