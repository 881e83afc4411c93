"""The waits of a query node's sessions for tables, from the primaries' metadata locks.

MariaDB lists the locks that are held, but not the table for which a statement waits. A statement therefore counts as waiting
for the locked tables that its text names.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from fauna.errors import SqlError
from fauna.session.instance.process_list import shown_text

if TYPE_CHECKING:
    from fauna.session.state import State

_WAITING: Final = "SELECT ID, INFO FROM information_schema.PROCESSLIST WHERE STATE = 'Waiting for table metadata lock'"
_HELD: Final = (
    "SELECT THREAD_ID, LOCK_MODE, TABLE_NAME FROM information_schema.METADATA_LOCK_INFO WHERE LOCK_TYPE = 'Table metadata lock'"
)
_UNKNOWN_TABLE: Final = 1109  # the data node lacks the plugin metadata_lock_info
_START: Final = r"(?is)(?:\s|/\*.*?\*/|SET STATEMENT .*? FOR )*+"
_DEFINES: Final = re.compile(_START + r"(?:ALTER|CREATE|DROP|RENAME|TRUNCATE|OPTIMIZE|FLASHBACK)\b")
_LOCKS: Final = re.compile(_START + r"(?:LOCK|FLUSH)\b")
_ADMITTING_ROWS: Final = ("MDL_SHARED", "MDL_SHARED_HIGH_PRIO", "MDL_SHARED_READ", "MDL_SHARED_WRITE")


def metadata_waits(session: State) -> Iterator[tuple[int, int]]:
    """Yield the connection ids of each waiting session and of one that blocks it."""
    node, catalog = session.instance.node, session.storage.catalog
    assert node is not None
    listed = session.instance.sessions.listed()
    stores = [(each.client.connection_id, each.transactions.remote) for each in listed]
    clients = {key: number for number, store in stores if store is not None for key in store.connections()}
    texts = {each.client.connection_id: shown_text(each, catalog) or "" for each in listed if each.statement.runs}
    defining = {number: text for number, text in texts.items() if _DEFINES.match(text)}

    def sessions_of(shard: int, thread: int, table: str) -> list[int]:
        """DDL runs on a connection of the query node, on behalf of a session whose statement names the table."""
        own = clients.get((shard, thread))
        return [own] if own is not None else [number for number, text in defining.items() if _names(text, table)]

    for shard in range(catalog.slots.shards):
        waiting = [(int(thread or 0), _text(info)) for thread, info in node.ask_shard(shard, _WAITING)]
        try:
            held = [tuple(map(_text, row)) for row in node.ask_shard(shard, _HELD)] if waiting else []
        except SqlError as problem:
            if problem.errno != _UNKNOWN_TABLE:
                raise
            continue
        for thread, text in waiting:
            excludes_all = _DEFINES.match(text) or _LOCKS.match(text)
            for holder, mode, table in held:
                if int(holder) != thread and _names(text, table) and (excludes_all or mode not in _ADMITTING_ROWS):
                    blocking = sessions_of(shard, int(holder), table)
                    yield from [(one, other) for one in sessions_of(shard, thread, table) for other in blocking]


def _text(value: bytes | None) -> str:
    return (value or b"").decode("utf-8", "replace")


def _names(text: str, table: str) -> bool:
    return re.search(rf"(?<!\w){re.escape(table)}(?!\w)", text) is not None
