"""Row policies name accounts and roles: who is renamed keeps those that are for him, and who is named by one stays.

A new account of a dropped one's name would come in for his policies, and a policy that forbids would hold nobody any more.  So it
is as in PostgreSQL: first the policy, then the role.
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
    """Error 1396 for who cannot be dropped."""
    for (schema, table, policy), to in _grantees(session).items():
        named = next((name for name in names if name in to), None)
        if named is not None:
            raise error("NAMED_BY_POLICY", operation, named, policy, schema, table)


@contextmanager
def following(session: State, renamed: Sequence[tuple[Name, Name]]) -> Iterator[None]:
    """Inside, accounts are renamed; meanwhile their policies are for both names, so that a crash takes nobody's away."""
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
    """Of all policies that are not for everybody."""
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
