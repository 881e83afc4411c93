"""The registry of an instance's XA transactions: the xids in use, their sessions, and which are prepared.

A prepared transaction outlives its client and the server. Only its own session may end it while that exists; afterwards any
session may.
"""

from __future__ import annotations

import threading
from typing import Any, Final, cast

from fauna.errors import error
from fauna.parser.ast import Xid
from fauna.shard.shard import Transaction
from fauna.shard.sqlite.transactions.engine import Engine
from fauna.shard.sqlite.transactions.prepared import Prepared, find, prepare
from fauna.sqltypes import Ticket


class InUse:
    """An xid in use.

    is_prepared  XA RECOVER lists it
    is_free      no session owns it, so any may end it
    held         None for a read-only transaction, which ends with its session but is still listed and can be rolled back
    """

    __slots__ = ("held", "is_free", "is_prepared", "xid")

    def __init__(self, xid: Xid, held: Prepared | None = None) -> None:
        self.xid: Final = xid
        self.held = held
        self.is_free = self.is_prepared = held is not None


class Xids:
    """The XA registry. Its size is bounded by the connections and the prepared transactions, which hold row locks."""

    def __init__(self, engine: Engine | None) -> None:
        """Begin with the transactions that were prepared in this engine before the server started."""
        self._lock = threading.Lock()
        self._in_use: dict[tuple[bytes, bytes], InUse] = {}
        for gtrid, held in find(engine).items() if engine is not None else ():
            from fauna.txn.xid import read_name

            name = read_name(gtrid)
            assert name is not None
            self._in_use[name[0].key] = InUse(name[0], held)

    def use(self, xid: Xid) -> InUse:
        """Reserve an xid for XA START; raise error 1440 if it is in use."""
        with self._lock:
            if xid.key in self._in_use:
                raise error("XAER_DUPID")
            found = self._in_use[xid.key] = InUse(xid)
            return found

    def prepare(self, name: InUse, transaction: Transaction) -> None:
        """Make a transaction durable as a prepared one, or roll it back. This blocks."""
        from fauna.txn.xid import name_on_shards

        name.held = prepare(cast(Any, transaction), name_on_shards(name.xid, transaction.written))

    def leave(self, name: InUse) -> None:
        """Detach a closing session. A prepared transaction becomes available to other sessions."""
        if name.is_prepared:
            name.is_free = True
        else:
            self.forget(name)

    def end(self, name: InUse, *, commit: bool) -> Ticket | None:
        """Commit or roll back a prepared transaction, which blocks. If that fails, other sessions may end it."""
        assert name.held is not None
        name.is_prepared = name.is_free = False
        try:
            if not commit:
                name.held.rollback()
                return None
            ticket = name.held.commit()
            ticket.wait()
            return ticket
        except BaseException:
            name.is_prepared = name.is_free = name.held.is_held
            raise
        finally:
            if not name.is_prepared:
                self.forget(name)

    def take(self, xid: Xid) -> InUse:
        """Take ownership of a prepared transaction; raise error 1397 if it does not exist or has an owner."""
        with self._lock:
            found = self._in_use.get(xid.key)
            if found is None or not found.is_free:
                raise error("XAER_NOTA")
            found.is_free = False
            return found

    def forget(self, name: InUse) -> None:
        """Remove an xid from the registry."""
        with self._lock:
            if self._in_use.get(name.xid.key) is name:
                del self._in_use[name.xid.key]

    def prepared(self) -> list[Xid]:
        """Return the xids that XA RECOVER lists."""
        with self._lock:
            return sorted((name.xid for name in self._in_use.values() if name.is_prepared), key=lambda xid: xid.key)
