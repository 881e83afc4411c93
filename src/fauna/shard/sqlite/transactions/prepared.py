"""Prepared XA transactions. Such a transaction stays open in the engine, and a record of it is committed on the first shard.

    fauna_prepared(gtrid, record)   JSON with its hash: the user, the shards, the counters and the locked rows. The changes are
                                    in further rows, named #1:gtrid and so on, as lists of [shard, encoded change in base64]

Its commit deletes the record in the same entry of the log. At startup the changes are made again, with their row locks.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any, Final

from fauna.chain.digest import with_digest, without_digest
from fauna.chain.encoding import Malformed, decode_change
from fauna.errors import StartError
from fauna.native.library import encode_row_changes
from fauna.shard.shard import READ_COMMITTED, TransactionOptions, waited
from fauna.shard.sqlite.prepared_records import DELETE, INSERT, SELECT, TABLE, WITHOUT_PARTS, name_of_part
from fauna.shard.sqlite.transactions.changes import Change
from fauna.shard.sqlite.transactions.engine import Engine
from fauna.shard.sqlite.transactions.states import OPEN, State
from fauna.shard.sqlite.transactions.transaction import Transaction
from fauna.sqltypes import Ticket

_FOREVER_S: Final = 365.0 * 24 * 3600
_OWN: Final = TransactionOptions(READ_COMMITTED, lock_wait_timeout_s=_FOREVER_S)


class Prepared:
    """A prepared transaction. Its methods block, and must not run on the event loop."""

    def __init__(self, transaction: Transaction, gtrid: str, shards: tuple[int, ...], parts: int) -> None:
        self._transaction = transaction
        self._gtrid = gtrid
        self._shards = shards
        self._names = [(gtrid,), *[(name_of_part(gtrid, part),) for part in range(1, parts + 1)]]

    @property
    def is_held(self) -> bool:
        """Return whether it is still prepared, as it is after a commit that could not be logged."""
        return self._transaction.state is State.ENDING

    def commit(self) -> Ticket:
        transaction = self._transaction
        mark, transaction.state, transaction.watch = len(transaction.changes), OPEN, None
        transaction.lock_wait_timeout_s = _FOREVER_S
        try:
            waited(lambda: transaction.writer(0).write_many(DELETE, self._names))
        finally:
            transaction.leave()
        return transaction.engine.commit(transaction, self._gtrid, self._shards, failed=lambda: self._keep(mark))

    def _keep(self, mark: int) -> None:
        """Stay prepared after a failed commit. The record is unlocked, since a rollback deletes it in another transaction."""
        transaction = self._transaction
        transaction.undo(mark)
        with transaction.engine.mutex:
            records = transaction.engine.shards[0].table(TABLE)
            del transaction.footprints[records], records.users[transaction]

    def rollback(self) -> None:
        engine = self._transaction.engine
        _write(engine, DELETE, lambda: iter(self._names))
        engine.roll_back(self._transaction)


def _write(engine: Any, sql: str, rows: Any) -> None:
    own = engine.begin(_OWN)
    try:
        waited(lambda: own.writer(0).write_many(sql, rows()))
        own.commit().wait()
    finally:
        own.rollback()


def prepare(transaction: Transaction, gtrid: str) -> Prepared:
    """Make a transaction survive its client and the server, or roll it back."""
    from base64 import b64encode

    shards = tuple(transaction.written)
    transaction.leave()
    parts = 0

    def records() -> Iterator[tuple[str, str]]:
        nonlocal parts
        parts = 0
        for parts, chunk in enumerate(transaction.changes.chunks(), 1):
            kept = [change for change in chunk if change[0].is_logged]  # no temporary table survives a restart
            encoded = [(change[0].shard.number, each) for change in kept for each in encode_row_changes([change])]
            yield name_of_part(gtrid, parts), with_digest(json.dumps([(n, b64encode(each).decode()) for n, each in encoded]))
        locks = [
            (table.shard.number, table.name, _rowids(mine.rows), _rowids(mine.shares), mine.is_whole)
            for table, mine in transaction.footprints.items() if table.is_logged
        ]  # fmt: skip
        counters = [(shard.number, table_id, value) for (shard, table_id), value in transaction.counters.items()]
        record = {"user": transaction.terms.user, "shards": shards, "parts": parts, "locks": locks, "counters": counters}
        yield gtrid, with_digest(json.dumps(record))

    try:
        _write(transaction.engine, INSERT, records)
    except BaseException:
        transaction.engine.roll_back(transaction)
        raise
    return Prepared(transaction, gtrid, shards, parts)


def _rowids(keys: Any) -> list[int]:
    return [key for key in keys if type(key) is int]


def find(engine: Engine) -> dict[str, Prepared]:
    """Open the transactions that were prepared when the server stopped, by gtrid."""
    first = engine.shards[0]
    found = {}
    for gtrid, text in list(first.autocommit_query(f"{SELECT} WHERE {WITHOUT_PARTS}", (), inline=False)):
        try:
            found[str(gtrid)] = _reopened(engine, str(gtrid), json.loads(without_digest(str(text))))
        except ValueError, LookupError, TypeError, Malformed:
            raise StartError(
                f"prepared transaction '{gtrid!s}' in '{first.path}' is damaged", "restore it from a backup"
            ) from None
    return found


def _reopened(engine: Engine, gtrid: str, record: dict[str, Any]) -> Prepared:
    from base64 import b64decode

    transaction = engine.begin(_OWN._replace(user=record["user"]))
    with engine.latch:
        for shard in engine.shards:
            shard.open_image(None, False)
        for part in range(1, record["parts"] + 1):
            ((_, text),) = engine.shards[0].autocommit_query(
                f"{SELECT} WHERE gtrid = ?1", (name_of_part(gtrid, part),), inline=False
            )
            changes = [_decoded(engine, number, b64decode(each)) for number, each in json.loads(without_digest(str(text)))]
            must_spill = transaction.changes.add(changes)
            with engine.mutex:
                transaction.lock_changes(changes)
            if must_spill:
                transaction.spill()
        with engine.mutex:
            for number, name, rows, shares, is_whole in record["locks"]:
                mine = transaction.footprint(engine.shards[number].image.table(name))
                mine.rows, mine.shares = dict.fromkeys(rows) | mine.rows, set(shares)
                if is_whole:
                    mine.become_whole()
        for shard in engine.shards:
            shard.image.drop()  # the next statement redoes the changes
    transaction.counters = {(engine.shards[number], table_id): value for number, table_id, value in record["counters"]}
    transaction.leave()
    return Prepared(transaction, gtrid, tuple(record["shards"]), record["parts"])


def _decoded(engine: Engine, shard: int, encoded: bytes) -> Change:
    change = decode_change(encoded)
    table, old, new = engine.shards[shard].image.table(change.table), change.row_before, change.row_after
    if new is None:
        table.freed_rowid = max(table.freed_rowid, change.key)
    return table, tuple([(old or new or ())[at] for at in table.shape.primary]) or change.key, old, new
