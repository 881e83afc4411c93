"""Open transactions, their locks and lock waits, for `information_schema` and SHOW PROCESSLIST."""

from __future__ import annotations

import time
from collections.abc import Hashable, Mapping
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from typing import TYPE_CHECKING, Any

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Catalog, Table
from fauna.session.instance.process_list import Connected, shown_text
from fauna.session.remote.open_transactions import on_primaries
from fauna.shard.lock_report import LockWait
from fauna.shard.shard import Transaction
from fauna.sql.convert.timestamp import zone
from fauna.sql.information_schema import Process
from fauna.sql.information_schema.open_transactions import OpenTransaction, WantedLock

if TYPE_CHECKING:
    from fauna.session.state import State


def open_transactions(session: State) -> list[OpenTransaction]:
    """List the open transactions of all clients."""
    return list(on_primaries(session, partial(_time, session))) if session.remote is not None else _in_this_process(session)


def _in_this_process(session: State) -> list[OpenTransaction]:
    found = _running(session)
    # Each number is read once, because a session can begin its next transaction at any time.
    numbers = {transaction: each.transactions.opened.number for each, transaction in found}
    return [_described(session, each, transaction, numbers) for each, transaction in found]


def waiting_count(session: State) -> int:
    """Return the number of transactions that wait for a lock."""
    return sum([each.lock_wait is not None for _, each in _running(session)])


def _running(session: State) -> list[tuple[Connected, Transaction]]:
    found = [(each, each.transactions.current) for each in session.instance.sessions.listed()]
    return [(each, transaction) for each, transaction in found if transaction is not None and not each.killed]


def _described(session: State, each: Connected, transaction: Transaction, numbers: Mapping[Any, int]) -> OpenTransaction:
    opened, values, client = each.transactions.opened, each.variables.values, each.client
    wait = transaction.lock_wait
    wanted = None if wait is None else _wanted(session, wait, numbers)
    runs = each.statement.runs or wanted is not None  # a waiting statement is called again later
    text = shown_text(each, session.storage.catalog) if runs else None
    return OpenTransaction(
        numbers[transaction],
        client.connection_id,
        client.user,
        client.host,
        _time(session, opened.at_s),
        int(time.time() - opened.at_s),
        opened.isolation + 1,
        text,
        transaction.locks_count,
        transaction.changes_count,
        each.transactions.read_only,
        int(values["unique_checks"]),
        int(values["foreign_key_checks"]),
        wanted,
    )


def _wanted(session: State, wait: LockWait, numbers: Mapping[Any, int]) -> WantedLock:
    table, index, data = _named(session.storage.catalog, wait.key) if wait.key is not None else ("", "", None)
    waited_s = time.monotonic() - wait.since_s
    holders = tuple(sorted([numbers[holder] for holder in wait.holders if holder in numbers]))
    return WantedLock(wait.shard, table, index, data, wait.shared, _time(session, time.time() - waited_s), int(waited_s), holders)


def _named(catalog: Catalog, key: tuple[Hashable, ...]) -> tuple[str, str, str | None]:
    """Return the table, index and value of a lock."""
    physical = str(key[0])
    table = catalog.table_by_id(int(physical[1:])) if physical[1:].isdigit() else None
    if table is None:
        return physical, "PRIMARY", None
    name = f"{quote_name(table.schema)}.{quote_name(table.name)}"
    if len(key) == 1:
        return name, "", None
    if not isinstance(key[1], tuple):
        return name, "PRIMARY" if table.primary_key is not None else "GEN_CLUST_INDEX", _number(table, key[1])
    return name, next((index.name for index in table.indexes if index.physical == key[1][0]), str(key[1][0])), None


def _number(table: Table, rowid: Hashable) -> str | None:
    return str(rowid) if table.rowid_column is not None else None


def _time(session: State, moment: float) -> str:
    stamp = datetime.fromtimestamp(moment, UTC)
    return stamp.astimezone(zone(str(session.variables.values["time_zone"]))).strftime("%Y-%m-%d %H:%M:%S")


def with_waits(session: State, processes: list[Process]) -> list[Process]:
    """Set the State of processes that wait for a lock or block another."""
    if session.table_locks.active:
        processes = _with_table_waits(session, processes)
    if not any(each.transactions.current is not None for each in session.instance.sessions.listed()):
        return processes
    states: dict[int, str] = {}
    waiting: dict[int, str | None] = {}
    listed = _in_this_process(session)
    connections = {each.number: each.connection for each in listed}
    for each in listed:
        for holder in each.wanted.holders if each.wanted is not None else ():
            states.setdefault(connections[holder], f"Has a lock that {each.connection} waits for")
    for each in listed:
        if each.wanted is not None and each.wanted.holders:
            states[each.connection] = f"Waiting for lock of {connections[each.wanted.holders[0]]}"
            waiting[each.connection] = each.query
    found = [replace(process, state=states.get(process.id, process.state)) for process in processes]
    return [replace(one, command="Query", info=waiting[one.id]) if one.id in waiting else one for one in found]


def _with_table_waits(session: State, processes: list[Process]) -> list[Process]:
    waiters, catalog = session.table_locks.waiters(), session.storage.catalog
    sessions = {each.client.connection_id: each for each in session.instance.sessions.listed()}
    return [
        replace(one, command="Query", state="Waiting for table metadata lock", info=shown_text(sessions[one.id], catalog))
        if one.id in waiters and one.id in sessions else one
        for one in processes
    ]  # fmt: skip
