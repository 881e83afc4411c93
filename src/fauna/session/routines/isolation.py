"""Isolation of the stored functions that views and row policies call from the state of the reader's session."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from fauna.session.as_of import DEFAULT

if TYPE_CHECKING:
    from fauna.session.state import State


@contextmanager
def isolated(session: State, *, in_policy: bool) -> Iterator[None]:
    """Hide the session's temporary tables: from a view those that stand in for a base table, from a policy all.

    A policy also reads the present, whatever `system_versioning_asof` says."""
    temporaries, values, shared = session.temporaries, session.variables.values, session.storage.catalog
    hidden = {name: table for name, table in temporaries.by_name.items() if in_policy or shared.relation(*name) is not None}
    as_of = values["system_versioning_asof"]
    if not hidden and not (in_policy and as_of != DEFAULT):
        yield
        return
    temporaries.by_name = {name: table for name, table in temporaries.by_name.items() if name not in hidden}
    if in_policy:
        values["system_versioning_asof"] = DEFAULT
    session.scope_changed()
    try:
        yield
    finally:
        session.instance.sessions.temporaries_left += [table for name, table in temporaries.by_name.items() if name in hidden]
        temporaries.by_name = {**temporaries.by_name, **hidden}
        values["system_versioning_asof"] = as_of
        session.scope_changed()
