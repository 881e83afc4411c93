"""Interruption of the statements that wait for a table, for example behind LOCK TABLES, while its definition changes.

They were routed or planned under the old definition, and so would skip a new trigger or misread a converted column. A statement
that waits for a metadata lock has done nothing yet, so its query node starts it again; see `BackendSession.was_evicted`.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Collection, Sequence
from typing import Final

from fauna.catalog.schema import Catalog, View
from fauna.errors import SqlError
from fauna.router.backend.replies import Row

_WAITING: Final = "SELECT QUERY_ID, INFO FROM information_schema.PROCESSLIST WHERE STATE = 'Waiting for table metadata lock'"
_ON_ROWS: Final = re.compile(
    r"(?:\s|\(|/\*.*?\*/|SET STATEMENT .*? FOR )*+(?:SELECT|WITH|INSERT|REPLACE|UPDATE|DELETE|LOAD)\b",
    re.IGNORECASE | re.DOTALL,
)
_WORD: Final = re.compile(r"\w+", re.ASCII)


def evict_waiting(ask: Callable[[str], Sequence[Row]], catalog: Catalog, changed: Collection[str]) -> None:
    """Interrupt the waiting statements that may use a relation with one of these names, directly or through a view."""
    waiting = ask(_WAITING) if changed else ()
    if not waiting:
        return
    views = [name for each in catalog.databases.values() for name, found in each.relations.items() if isinstance(found, View)]
    names = [_words(name) for name in (*changed, *views)]
    for query_id, text in waiting:
        if text and _ON_ROWS.match(text) and any(map(_words(text).issuperset, names)):
            with contextlib.suppress(SqlError):  # it has timed out meanwhile
                ask(f"KILL QUERY ID {query_id}")


def is_waiting_rename(ask: Callable[[str], Sequence[Row]], text: str) -> bool:
    """Tell whether `text` is a RENAME that still waits for a table.  It has renamed nothing yet, but may hold the other names."""
    return text.startswith("RENAME TABLE ") and any(waiting == text for _, waiting in ask(_WAITING))


def _words(text: str) -> set[str]:
    """Return the parts of a text that read the same whatever its quoting and character set."""
    return set(_WORD.findall(text))
