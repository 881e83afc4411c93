"""The open transactions of a cluster and their lock waits, as the primaries report them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Final

from fauna.session.instance.process_list import shown_text
from fauna.sql.information_schema.open_transactions import OpenTransaction, WantedLock

if TYPE_CHECKING:
    from fauna.session.state import State

_LEVELS: Final = (b"READ UNCOMMITTED", b"READ COMMITTED", b"REPEATABLE READ", b"SERIALIZABLE")
# MariaDB gives the id 0 to every transaction that has not written, so they are told apart by their threads.
_QUERY: Final = (
    "SELECT t.trx_isolation_level, l.lock_table, l.lock_index, l.lock_mode, "
    "(SELECT GROUP_CONCAT(b.trx_mysql_thread_id) FROM information_schema.INNODB_LOCK_WAITS w "
    "JOIN information_schema.INNODB_TRX b ON b.trx_id = w.blocking_trx_id AND b.trx_lock_structs > 0 "
    "WHERE w.requested_lock_id = t.trx_requested_lock_id AND b.trx_mysql_thread_id <> t.trx_mysql_thread_id), "
    "t.trx_mysql_thread_id, UNIX_TIMESTAMP(t.trx_started), UNIX_TIMESTAMP(t.trx_wait_started), UNIX_TIMESTAMP(), "
    "t.trx_rows_locked, t.trx_rows_modified, t.trx_is_read_only, t.trx_unique_checks, t.trx_foreign_key_checks "
    "FROM information_schema.INNODB_TRX t LEFT JOIN information_schema.INNODB_LOCKS l ON l.lock_id = t.trx_requested_lock_id"
)


def on_primaries(session: State, time_text: Callable[[float], str]) -> Iterator[OpenTransaction]:
    """Yield a transaction's part on each shard.  Only those of this query node's clients have a connection and a statement."""
    node, catalog = session.instance.node, session.storage.catalog
    assert node is not None
    stores = [(each, each.transactions.remote) for each in session.instance.sessions.listed()]
    clients = {key: each for each, store in stores if store is not None for key in store.connections()}
    for shard in range(catalog.slots.shards):
        for level, table, index, mode, holders, *numbers in node.ask_shard(shard, _QUERY):
            thread, started, since, now, locks, changes, read_only, unique, foreign = [int(each or 0) for each in numbers]
            wanted, client = None, clients.get((shard, thread))
            if table is not None:
                blocking = tuple([_number(shard, int(each)) for each in (holders or b"").split(b",") if each])
                names = table.decode("utf-8", "replace"), (index or b"").decode("utf-8", "replace")
                wanted = WantedLock(shard, *names, None, (mode or b"")[:1] == b"S", time_text(since), now - since, blocking)
            owner = (client.client.connection_id, client.client.user, client.client.host) if client is not None else (0, "", "")
            text = shown_text(client, catalog) if client is not None and client.statement.runs else None
            yield OpenTransaction(
                _number(shard, thread), *owner, time_text(started), now - started, _LEVELS.index(level or b"") + 1, text, locks,
                changes, bool(read_only), unique, foreign, wanted,
            )  # fmt: skip


def _number(shard: int, thread: int) -> int:
    return shard << 40 | thread
