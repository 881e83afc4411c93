"""The interface through which XA statements use xids, and its implementation for embedded shards.

`rowstore.xa.claims` implements it for a cluster.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Protocol

from fauna.catalog.placement import SINGLE_SHARD
from fauna.errors import error
from fauna.parser.ast import Xid
from fauna.shard.shard import Transaction
from fauna.sqltypes import MustMove, Ticket
from fauna.txn.xids import Xids

if TYPE_CHECKING:
    from fauna.session.state import State


class Claim(Protocol):
    """A session's exclusive use of an xid."""

    @property
    def is_stored(self) -> bool:
        """Tell whether `prepare` has taken the transaction over from the session."""
        ...

    def has_written_temporary(self, transaction: Transaction, tables: Sequence[str]) -> bool: ...

    def prepare(self, transaction: Transaction | None) -> None:
        """Prepare the transaction, raising MustWait until that is durable."""
        ...

    def end(self, *, commit: bool) -> Ticket | None:
        """End the stored transaction, and free the xid."""
        ...

    def leave(self) -> None:
        """Leave the prepared transaction to other sessions."""
        ...

    def forget(self) -> None:
        """Free the xid of a transaction that is not stored."""
        ...


class Registry(Protocol):
    """The xids of a database."""

    def start(self, xid: Xid) -> Claim:
        """Claim a new xid; raise error 1440 if it is in use."""
        ...

    def end(self, xid: Xid, *, commit: bool) -> Ticket | None:
        """End a prepared transaction that has no session; raise error 1397 if there is none."""
        ...

    def prepared(self) -> list[Xid]: ...


def registry_of(session: State) -> Registry:
    if session.statement.inline:
        raise MustMove
    if session.remote is None:
        return _LocalRegistry(session.instance.xids)
    from fauna.rowstore.shards.connections import ShardConnections  # a standalone server never needs these modules
    from fauna.rowstore.xa.claims import ClusterXids

    assert isinstance(session.remote, ShardConnections)
    return ClusterXids(session.remote)


class _LocalRegistry:
    def __init__(self, xids: Xids) -> None:
        self._xids = xids

    def start(self, xid: Xid) -> Claim:
        return _LocalClaim(self._xids, xid)

    def end(self, xid: Xid, *, commit: bool) -> Ticket | None:
        name = self._xids.take(xid)
        if name.held is None:
            self._xids.forget(name)
            raise error("XA_RBROLLBACK")
        return self._xids.end(name, commit=commit)

    def prepared(self) -> list[Xid]:
        return self._xids.prepared()


class _LocalClaim:
    def __init__(self, xids: Xids, xid: Xid) -> None:
        self._xids = xids
        self._name = xids.use(xid)

    @property
    def is_stored(self) -> bool:
        return self._name.held is not None

    def has_written_temporary(self, transaction: Transaction, tables: Sequence[str]) -> bool:
        return transaction.reader(SINGLE_SHARD).has_written_to(tables)

    def prepare(self, transaction: Transaction | None) -> None:
        if transaction is not None and transaction.has_written:  # after only reading there is nothing to store
            self._xids.prepare(self._name, transaction)
        self._name.is_prepared = True

    def end(self, *, commit: bool) -> Ticket | None:
        return self._xids.end(self._name, commit=commit)

    def leave(self) -> None:
        self._xids.leave(self._name)

    def forget(self) -> None:
        self._xids.forget(self._name)
