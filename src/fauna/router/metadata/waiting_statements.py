"""Interruption of the statements that wait behind a client's LOCK TABLES, after that client has changed a definition.

They were routed or planned under the old definition, and so would skip a new trigger or misread a converted column. A statement
that waits for a metadata lock has done nothing yet, so its query node starts it again; see `BackendSession.was_evicted`.
"""

from __future__ import annotations

import contextlib
import re
from typing import Final

from fauna.catalog import difference
from fauna.catalog.schema import Catalog, View
from fauna.errors import SqlError
from fauna.router.metadata.intents import Ask

_WAITING: Final = "SELECT QUERY_ID, INFO FROM information_schema.PROCESSLIST WHERE STATE = 'Waiting for table metadata lock'"
_ON_ROWS: Final = re.compile(
    r"(?:\s|\(|/\*.*?\*/|SET STATEMENT .*? FOR )*+(?:SELECT|WITH|INSERT|REPLACE|UPDATE|DELETE|LOAD)\b", re.IGNORECASE | re.DOTALL
)
_WORD: Final = re.compile(r"\w+", re.ASCII)


def evict_waiting(ask: Ask, before: Catalog, after: Catalog) -> None:
    """Interrupt the waiting statements that may use a changed relation, directly or through a view."""
    changed = difference.lost(before, after)
    if not changed:
        return
    views = [each for database in before.databases.values() for each in database.relations.values() if isinstance(each, View)]
    names = [_words(each.name) for each in (*changed, *views)]
    for query_id, text in ask(_WAITING):
        if text and _ON_ROWS.match(text) and any(map(_words(text).issuperset, names)):
            with contextlib.suppress(SqlError):  # it has timed out meanwhile
                ask(f"KILL QUERY ID {query_id}")


def _words(text: str) -> set[str]:
    """Return the parts of a text that read the same whatever its quoting and character set."""
    return set(_WORD.findall(text))
