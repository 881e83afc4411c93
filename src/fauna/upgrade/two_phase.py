"""The transactions that two-phase commit has left unfinished in shard files of format 2.

    fauna_prepared    on each shard, a branch as JSON: the final `rows`, the `statements` for other tables and the locked `keys`.
                      The rows of a large branch are in further records
    coordinator.db    a decision's `participants` may have a second line: the branches of a small transaction, which are stored
                      nowhere else, and the `times` of earlier such transactions

A decided transaction is committed where it is missing. An undecided XA transaction that is prepared on all its shards gets a
record of the present form. All others are rolled back. Each step can be repeated after a crash.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna.chain.digest import without_digest
from fauna.coordinator.local_rows import DECISIONS
from fauna.errors import StartError
from fauna.shard.searches import Params
from fauna.shard.shard import READ_COMMITTED, TransactionOptions
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.full_text import silence_triggers
from fauna.shard.sqlite.prepared_records import DELETE, SELECT, WITHOUT_PARTS, name_of_part
from fauna.shard.sqlite.shapes import read_shape
from fauna.shard.sqlite.transactions.prepared import prepare
from fauna.shard.stamp import Stamp
from fauna.shard.statement_thread import leniently

if TYPE_CHECKING:
    from fauna.coordinator.local import LocalCoordinator
    from fauna.shard.sqlite.shard import SqliteShard
    from fauna.shard.sqlite.transactions.engine import Engine
    from fauna.shard.sqlite.transactions.exclusive import Exclusive

_OLD: Final = """instr(record, '{"rows": ') = 65"""  # after the hash
_NAMES: Final = f"SELECT gtrid FROM fauna_prepared WHERE {WITHOUT_PARTS} AND "

Branch = dict[str, Any]


def read_commits(coordinator: apsw.Connection) -> dict[str, dict[str, Any]]:
    """Return the transactions that were decided to commit, each with the second line of its decision."""
    if not coordinator.table_exists("main", DECISIONS):
        return {}
    rows: list[Any] = coordinator.execute(f"SELECT gtrid, participants FROM {DECISIONS} WHERE verdict = 'commit'").fetchall()
    return {gtrid: json.loads(text.partition("\n")[2] or "{}") for gtrid, text in rows}


def finish(engine: Engine, coordinator: LocalCoordinator | None) -> bool:
    """Finish or convert all such transactions, before the shards are used. Return whether there were any."""
    decided: dict[str, dict[str, Any]] = {}
    if coordinator is not None:
        with coordinator.file.locked() as connection:
            decided = read_commits(connection)
    branches: dict[str, dict[SqliteShard, Branch]] = {}
    for shard in engine.shards:
        for (gtrid,) in _rows(shard, _NAMES + _OLD):
            branches.setdefault(gtrid, {})[shard] = _record(shard, gtrid)
    _commit_decided(engine, decided, branches)
    converted = _rows(engine.shards[0], f"{_NAMES} NOT {_OLD}")
    for gtrid, found in branches.items():
        from fauna.txn.xid import read_name

        name = read_name(gtrid)
        if gtrid not in decided and (gtrid,) not in converted and name and name[1] == {shard.number for shard in found}:
            _convert(engine, gtrid, found)
    for shard in engine.shards:
        if _rows(shard, f"SELECT 1 FROM fauna_prepared WHERE {_OLD} LIMIT 1"):
            with _exclusive(shard) as transaction:
                transaction.statements.write(f"DELETE FROM fauna_prepared WHERE {_OLD}", ())
                transaction.commit().wait()
    if coordinator is not None:
        with coordinator.file.locked() as connection:
            has_decisions = connection.table_exists("main", DECISIONS)
        if has_decisions:
            with coordinator.file.transaction() as connection:
                connection.execute(f"DROP TABLE {DECISIONS}")
    return bool(decided or branches)


def _commit_decided(
    engine: Engine, decided: Mapping[str, dict[str, Any]], branches: Mapping[str, dict[SqliteShard, Branch]]
) -> None:
    """Commit in the order in which the transactions had become visible, and then those that never had."""
    shown = {gtrid: time_us for writes in decided.values() for gtrid, time_us in writes.get("times", {}).items()}
    times = {gtrid: max([shown.get(gtrid, 0), *[shard.sealed_at(gtrid) for shard in engine.shards]]) for gtrid in decided}
    for gtrid in sorted(decided, key=lambda gtrid: (not times[gtrid], times[gtrid], gtrid)):
        recorded = {engine.shards[int(number)]: each for number, each in decided[gtrid].items() if number != "times"}
        lost = {shard: _recorded(each) for shard, each in recorded.items() if not shard.sealed_at(gtrid)}
        time_us = times[gtrid] or engine.clock.next_us()
        engine.clock.observe(time_us)
        for shard, branch in (lost | branches.get(gtrid, {})).items():
            with _exclusive(shard) as transaction:
                with _as_replay(shard.file.handle):
                    for sql, params in _script(shard, gtrid, branch):
                        transaction.statements.write(sql, params)
                transaction.statements.write(DELETE, (gtrid,))
                # A shard that had no space for the commit has moved on without it.
                at_us = time_us if time_us > shard.time_us else engine.clock.next_us()
                transaction.commit(Stamp(at_us, branch["user"], gtrid, tuple(branch["shards"]))).wait()


def _convert(engine: Engine, gtrid: str, branches: Mapping[SqliteShard, Branch]) -> None:
    transaction = engine.begin(TransactionOptions(READ_COMMITTED, user=next(iter(branches.values()))["user"]))
    try:
        for shard, branch in branches.items():
            statements = transaction.writer(shard.number)
            with engine.latch:
                shard.open_image(None, False)
                with _as_replay(shard.image.handle):
                    for sql, params in _script(shard, gtrid, branch):
                        statements.write(sql, params)
            for table, *key in branch["keys"]:  # such as rows that were read FOR UPDATE
                if len(key) == 1 and type(key[0]) is int and _rows(shard, "SELECT 1 FROM sqlite_schema WHERE name = ?1", table):
                    statements.claim(table, key)
        prepare(transaction, gtrid)
    finally:
        engine.roll_back(transaction)  # it is opened again from its record


@contextmanager
def _exclusive(shard: SqliteShard) -> Iterator[Exclusive]:
    transaction = shard.begin_exclusive(TransactionOptions(READ_COMMITTED))
    try:
        transaction.lock()
        yield transaction
    finally:
        transaction.rollback()


@contextmanager
def _as_replay(handle: Handle) -> Iterator[None]:
    """Silence the triggers of foreign keys, whose effects the records already have."""
    silence_triggers(handle.connection)
    handle.guard.replaying = True
    try:
        with leniently():
            yield
    finally:
        handle.guard.replaying = False
        handle.connection.config(apsw.SQLITE_DBCONFIG_ENABLE_TRIGGER, 1)


def _script(shard: SqliteShard, gtrid: str, branch: Branch) -> Iterator[tuple[str, Params]]:
    """Yield the statements of a branch. All its rows are deleted first, because a key may have moved between them."""

    def rows() -> Iterator[list[Any]]:
        yield from branch.get("rows", ())
        for part in range(1, branch.get("parts", 0) + 1):
            yield from _record(shard, name_of_part(gtrid, part))["rows"]

    inserts: dict[str, tuple[str, bool]] = {}
    for table, rowid, _ in rows():
        yield f'DELETE FROM "{table}" WHERE rowid = ?', (rowid,)
    for table, rowid, values in rows():
        if values is not None:
            sql, names_rowid = inserts.get(table) or inserts.setdefault(table, _insert(shard, table))
            yield sql, _stored([*values, rowid] if names_rowid else values)
    for sql, params in branch["statements"]:
        yield sql, _stored(params)


def _insert(shard: SqliteShard, table: str) -> tuple[str, bool]:
    with shard.reading() as connection:
        shape = read_shape(connection, table)
    names = [f'"{name}"' for at, name in enumerate(shape.columns) if at not in shape.computed] + ["rowid"] * (shape.rowid < 0)
    return f'INSERT INTO "{table}" ({", ".join(names)}) VALUES ({", ".join("?" * len(names))})', shape.rowid < 0


def _recorded(saved: Any) -> Branch:
    """Return a branch from a decision, which has it either as a record or as a list of statements."""
    if isinstance(saved, dict):
        return saved
    changes, _, user, shards = saved
    return {"statements": [change[4:] for change in changes], "user": user, "shards": shards}


def _record(shard: SqliteShard, name: str) -> Branch:
    try:
        ((_, text),) = _rows(shard, f"{SELECT} WHERE gtrid = ?1", name)
        return dict(json.loads(without_digest(text)))
    except ValueError:
        raise StartError(f"prepared transaction '{name}' in '{shard.path}' is damaged", "restore it from a backup") from None


def _rows(shard: SqliteShard, sql: str, *params: str) -> list[Any]:
    return list(shard.autocommit_query(sql, params, inline=False))


def _stored(values: Iterable[Any]) -> Params:
    return tuple([bytes.fromhex(value["bytes"]) if isinstance(value, dict) else value for value in values])
