"""Isolation of the stored functions that views and row policies call from the state of the reader's session."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from fauna.session.as_of import DEFAULT
from fauna.sql.functions.settings import FIXED_IN_POLICIES

if TYPE_CHECKING:
    from fauna.session.state import State

_LIMITS: Final = ("group_concat_max_len", "max_recursive_iterations", "max_join_size", "sql_big_selects")


@contextmanager
def isolated(session: State, *, in_policy: bool) -> Iterator[None]:
    """Hide the session's temporary tables: from a view those that stand in for a base table, from a policy all.

    A policy also reads the present, and has settings that the reader cannot change."""
    temporaries, values, shared = session.temporaries, session.variables.values, session.storage.catalog
    hidden = {name: table for name, table in temporaries.by_name.items() if in_policy or shared.relation(*name) is not None}
    fixed = _settings_in_policy(session) if in_policy else {}
    own = {name: values[name] for name, value in fixed.items() if values[name] != value}
    if not hidden and not own:
        yield
        return
    temporaries.by_name = {name: table for name, table in temporaries.by_name.items() if name not in hidden}
    values.update(fixed)
    session.scope_changed()
    try:
        yield
    finally:
        session.instance.sessions.temporaries_left += [table for name, table in temporaries.by_name.items() if name in hidden]
        temporaries.by_name = {**temporaries.by_name, **hidden}
        values.update(own)
        session.scope_changed()


def _settings_in_policy(session: State) -> dict[str, object]:
    limits = {name: session.instance.variables.values[name] for name in _LIMITS}
    return {**FIXED_IN_POLICIES, **limits, "system_versioning_asof": DEFAULT}
