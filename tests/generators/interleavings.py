"""Interleaving generator: schedules of two to four connections, run statement by statement in one thread.

Each connection runs one transaction, or a few single statements, on a parent and a child table with one type of key. Whenever a
transaction ends, a second database with one connection repeats it. InnoDB's locks make this serial order the only allowed outcome:

    writes and locking reads   give the same answers there; at READ COMMITTED, those that have locked their row do
    plain reads                show the rows of their snapshot, with the transaction's own changes
    lost updates               with `innodb_snapshot_isolation`, no row is changed after a stale read of it
    tables                     are equal after each schedule, and no connection waits forever

    python -m tests.generators.interleavings --seed 1 --schedules 10000 [--mariadb]
"""

from __future__ import annotations

import argparse
import random
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pymysql

from fauna.errors import SqlError
from fauna.execute import engine
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.shard.sqlite.transactions import changes, holder, snapshots, transaction
from fauna.sqltypes import MustMove, MustWait, Ticket
from tests.harness import Server, mariadb
from tests.unit.session.running import run_on

CLIENTS, STEPS_MAX, DEADLOCK = 4, 100, "ERROR 1213"
REFUSALS = {"ERROR 1062", "ERROR 1451", "ERROR 1452"}
LEVELS = ("READ-COMMITTED", "READ-COMMITTED", *["REPEATABLE-READ"] * 5, "SERIALIZABLE")
ROW = "k, CAST(id AS CHAR), CAST(u AS CHAR), g, n, v, born"
K, ID, U, G, BORN = 0, 1, 2, 3, 6

Ask = Callable[[str], Any]
Rows = dict[Any, tuple[Any, ...]]
"""A table's rows, by what identifies a row in InnoDB."""


@contextmanager
def database(shards: int, clients: int, **limits: Any) -> Iterator[list[Session]]:
    """Open a temporary database with these engine limits, and yield sessions on it."""
    settings = Settings(shards=shards, innodb_stats_auto_recalc=False)
    with tempfile.TemporaryDirectory(prefix="fauna-interleavings-") as directory:
        with patch.object(engine, "engine_settings", return_value=replace(engine.engine_settings(settings), **limits)):
            node = Instance.open(Path(directory, "data"), settings)
        sessions = [
            Session(node, ClientInfo(n + 1, "root", "localhost", None, False, False, True, 45, {})) for n in range(clients)
        ]
        try:
            run_on(sessions[0], "CREATE DATABASE d")
            for session in sessions:
                session.use("d")
            yield sessions
        finally:
            for session in sessions:
                session.close()
            node.close()


def answer(session: Session, sql: str, *, inline: bool = True) -> Any:
    """Return the rows, the affected rows or the error of a statement. Raise MustWait if it waits for another session."""
    while True:
        try:
            result = session.execute(sql, inline=inline)
            found = sorted(result.rows, key=repr) if result.columns else result.affected_rows
            if result.durable is not None:
                result.durable.wait()
            return found
        except MustMove:
            inline = False
        except MustWait as waiting:
            if not waiting.ticket.done():
                raise
        except SqlError as problem:
            return f"ERROR {problem.errno}"


@contextmanager
def spilling() -> Iterator[None]:
    """Lower the engine's limits, so that small transactions spill to files and lock whole tables."""
    limits = {
        changes: {"ROWS_IN_MEMORY": 3, "_CHUNK_ROWS": 2},
        transaction: {"ROWS_IN_MEMORY": 3},
        holder: {"LOCKS_MAX": 3, "_LISTED_ROWS_MAX": 2},
        snapshots: {"_ROWS_MAX": 2},
    }
    with ExitStack() as stack:
        for module, values in limits.items():
            stack.enter_context(patch.multiple(module, **values))
        yield


# -- tables


@dataclass(frozen=True)
class Family:
    """The tables p{name} and c{name}. In both, `v` names the last statement that wrote the row, and `born` the first.

    In the parent, `id` and the unique `u` have the `type`. The child's `u` refers to the parent if there is an `action`."""

    name: str
    type: str
    values: tuple[str, ...]
    key: str = "PRIMARY KEY (id), UNIQUE (u)"
    action: str = "ON DELETE CASCADE ON UPDATE CASCADE"
    has_triggers: bool = False
    placement: str = ""  # of the parent, in the tested database

    @property
    def is_composite(self) -> bool:
        return "(k, id)" in self.key

    @property
    def tables(self) -> tuple[str, ...]:
        return f"p{self.name}", f"c{self.name}", *[f"log{self.name}"] * self.has_triggers

    def schema(self, *, is_placed: bool) -> Iterator[str]:
        name, rest, first = self.name, "g INT NOT NULL, n INT NOT NULL, v INT, born INT", "k, " * self.is_composite
        reference = f", FOREIGN KEY ({first}u) REFERENCES p{name} ({first}id) {self.action}" * bool(self.action)
        yield f"CREATE TABLE p{name} (k INT NOT NULL, id {self.type}, u {self.type}, {rest}, {self.key}) {self.placement * is_placed}"
        yield f"CREATE TABLE c{name} (k INT NOT NULL, id INT PRIMARY KEY, u {self.type}, {rest}, KEY (g){reference})"
        if self.has_triggers:
            yield f"CREATE TABLE log{name} (k INT, id INT PRIMARY KEY, u INT, {rest})"
            for event, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
                yield (
                    f"CREATE TRIGGER {event}{name} AFTER {event} ON p{name} FOR EACH ROW INSERT INTO log{name} "
                    f"VALUES (1, {row}.g, NULL, {row}.g, 1, 0, 0) ON DUPLICATE KEY UPDATE n = n + 1"
                )

    def folded(self, text: str | None) -> str | None:
        """Return a text that is equal for values which a unique key takes for the same."""
        if text is None or self.name not in ("text", "composite", "prefix"):
            return text
        return text.lower().rstrip()[:2]

    def identity(self, table: str, row: tuple[Any, ...]) -> Any:
        if table[0] != "p":
            return row[ID]
        return (row[K] * self.is_composite, self.folded(row[ID])) if "PRIMARY" in self.key else row[BORN]


def _quoted(template: str, values: str = "123456") -> tuple[str, ...]:
    return tuple(f"'{template.format(each)}'" for each in values)


NUMBERS, TEXTS = tuple("123456"), (*_quoted("{}", "aAbcCde"), "'b '")
RESTRICT, SET_NULL = "ON DELETE RESTRICT", "ON DELETE SET NULL ON UPDATE SET NULL"
FAMILIES = (
    Family("int", "INT", NUMBERS),
    Family("restrict", "INT", NUMBERS, "PRIMARY KEY (id), UNIQUE (u), KEY (g)", RESTRICT),
    Family("fired", "INT", NUMBERS, has_triggers=True),
    Family("unsigned", "BIGINT UNSIGNED", ("0", "1", "2", *[str(2**64 - n) for n in (1, 2, 3)]), action=SET_NULL),
    Family("text", "VARCHAR(9)", TEXTS, has_triggers=True),
    Family("exact", "VARCHAR(9) COLLATE utf8mb4_bin", _quoted("{}", "aAbBcC"), action=RESTRICT),
    Family("bytes", "VARBINARY(9)", _quoted("{}", "aAbBcC")),
    Family("decimal", "DECIMAL(8,2)", ("-1", "0", "1", "1.0", "1.5", "1.50", "2.25", "3"), action=SET_NULL),
    Family("wide", "DECIMAL(30,5)", ("-1", "0", "1", "1.0", "1.5", "12345678901234567890123.5", "3")),
    Family("double", "DOUBLE", ("-1", "0", "1", "1e0", "1.5", "2.25", "3"), action=RESTRICT),
    Family("date", "DATE", _quoted("2024-02-0{}")),
    Family("moment", "DATETIME(3)", _quoted("2024-02-01 00:00:00.{}"), action=RESTRICT),
    Family("uuid", "UUID", _quoted("00000000-0000-0000-0000-00000000000{}"), action=SET_NULL),
    Family("composite", "VARCHAR(9)", TEXTS[:4], "PRIMARY KEY (k, id), UNIQUE (k, u)"),
    Family("prefix", "VARCHAR(9)", ("'aa1'", "'AA2'", "'bb1'", "'bb2'", "'c'", "'d'"), "PRIMARY KEY (id(2)), UNIQUE (u(2))", ""),
    Family("moving", "INT", NUMBERS, placement="PARTITION BY KEY (g)"),
    Family("unique", "INT", NUMBERS, "UNIQUE (id), UNIQUE (u)"),
    Family("heap", "INT", NUMBERS, "KEY (g)", ""),
)


# -- statements


@dataclass
class Step:
    """A statement. A plain read has its `table`, and `wants` the rows that it must return of those which it sees."""

    sql: str
    table: str = ""
    wants: Callable[[tuple[Any, ...]], bool] | None = None
    found: Any = None
    seen: Rows = field(default_factory=dict)


class Statements:
    """Random statements on one family of tables. Their outcomes do not depend on the order in which rows are visited."""

    def __init__(self, rng: random.Random, family: Family, stamps: Iterator[int]) -> None:
        self.rng, self.family, self.stamps = rng, family, stamps
        self.parent, self.child = family.tables[:2]
        self.are_single = False

    def _value(self, nulls: float = 0) -> str:
        return "NULL" if self.rng.random() < nulls else self.rng.choice(self.family.values)

    def _id(self, table: str) -> str:
        return self._value() if table == self.parent else self.rng.choice(NUMBERS)

    def _k(self) -> int:
        return self.rng.randint(1, 1 + self.family.is_composite)

    def _row(self, table: str, *, upserts: bool = False) -> str:
        """Return a new row. An upsert does not lock the keys that it finds free, so in a transaction it has only one."""
        nulls = 0.1 if table == self.child else 1 if upserts and not self.are_single else 0.5
        stamp, u = next(self.stamps), self._value(nulls)
        return f"({self._k()}, {self._id(table)}, {u}, {self.rng.randint(1, 3)}, 0, {stamp}, {stamp})"

    def _key(self, table: str) -> str:
        column = "u" if table == self.parent and self.rng.random() < 0.3 else "id"
        return f"k = {self._k()} AND " * (self.family.is_composite and table == self.parent) + f"{column} = {self._id(table)}"

    def _search(self, table: str) -> str:
        rng, one, other, g = self.rng, self._id(table), self._id(table), self.rng.randint(1, 3)
        return rng.choice([
            f"g = {g}", f"g = {g} AND n < 2", f"id > {one}", f"id BETWEEN {one} AND {other}", f"id IN ({one}, {other})",
            f"id = {one} AND g = {g}", f"id = {one} OR g = {g}", f"u = {self._value()}", "u IS NULL", f"u <= {self._value()}",
            f"g >= {g} ORDER BY k, id, born LIMIT {rng.randint(1, 2)}", "n < 3 ORDER BY id DESC, k DESC, born LIMIT 1",
        ])  # fmt: skip

    def _table(self) -> str:
        return self.parent if self.rng.random() < 0.6 else self.child

    def on_one_row(self) -> str:
        """Return a statement that READ COMMITTED isolates too, if it finds or inserts its row."""
        rng, table = self.rng, self._table()
        if self.family.name == "heap":
            table = self.child
        key, stamp = self._key(table), f"v = {next(self.stamps)}"
        new = partial(self._row, table, upserts=True)
        return rng.choice([
            *[f"INSERT INTO {table} VALUES {self._row(table)}"] * 3,
            f"INSERT INTO {table} VALUES {new()} ON DUPLICATE KEY UPDATE n = n + 1, {stamp}",
            f"UPDATE {table} SET n = n + 1, {stamp} WHERE {key}",
            f"UPDATE {table} SET g = {rng.randint(1, 3)}, {stamp} WHERE {key}",
            f"UPDATE {table} SET u = {self._value(0.2)}, {stamp} WHERE {key}",
            f"UPDATE {table} SET id = {self._id(table)}, {stamp} WHERE {key}",
            f"DELETE FROM {table} WHERE {key}",
            f"SELECT {ROW} FROM {table} WHERE {key} {rng.choice(['FOR UPDATE', 'LOCK IN SHARE MODE'])}",
        ])  # fmt: skip

    def locking(self) -> str:
        if self.rng.random() < 0.45:
            return self.on_one_row()
        rng, table, parent, child = self.rng, self._table(), self.parent, self.child
        search, v, g = self._search(table), next(self.stamps), rng.randint(1, 3)
        lock, join = rng.choice(["FOR UPDATE", "LOCK IN SHARE MODE"]), f"{parent} p JOIN {child} c ON c.u = p.id AND c.k = p.k"
        new = partial(self._row, table, upserts=True)
        one, of_parent = rng.choice(NUMBERS), f"{child}.u = {parent}.id AND {child}.k = {parent}.k"
        return rng.choice([
            f"INSERT INTO {table} VALUES {self._row(table)}, {self._row(table)}",
            f"INSERT IGNORE INTO {table} VALUES {self._row(table)}, {self._row(table)}",
            f"INSERT IGNORE INTO {table} VALUES {self._row(table)}",
            f"REPLACE INTO {table} VALUES {self._row(table)}",
            f"INSERT INTO {table} VALUES {new()}, {new()} ON DUPLICATE KEY UPDATE g = VALUES(g), v = {v}",
            f"INSERT INTO {table} VALUES {new()} ON DUPLICATE KEY UPDATE u = {self._value()}, v = {v}",
            f"INSERT INTO {child} SELECT 1, {one}, NULL, {g}, COUNT(*), {v}, {v} FROM {table} WHERE g = {g}",
            f"INSERT INTO {child} SELECT 1, {one}, NULL, {g}, 0, {v}, {v} FROM DUAL "
            f"WHERE NOT EXISTS (SELECT 1 FROM {table} WHERE {self._key(table)})",
            f"UPDATE {table} SET n = n + 1, v = {v} WHERE {search}",
            f"UPDATE {table} SET g = {g}, v = {v} WHERE {search}",
            f"UPDATE {table} SET g = g WHERE {search}",
            f"UPDATE IGNORE {child} SET u = {self._value()}, v = {v} WHERE id = {one}",
            f"UPDATE {parent} SET n = (SELECT COUNT(*) FROM {child} WHERE {of_parent}), v = {v} WHERE {self._search(parent)}",
            f"UPDATE {join} SET c.n = c.n + 1, c.v = {v} WHERE {rng.choice('pc')}.g = {g}",
            f"DELETE FROM {table} WHERE {search}",
            f"DELETE IGNORE FROM {parent} WHERE {self._key(parent)}",
            f"DELETE FROM {parent} WHERE g = {g} AND NOT EXISTS (SELECT 1 FROM {child} WHERE {of_parent})",
            *[f"SELECT {ROW} FROM {table} WHERE {search} {lock}"] * 2,
            f"SELECT COUNT(*), MAX(n) FROM {table} WHERE g = {g} {lock}",
            f"SELECT p.v, c.v FROM {join} WHERE {rng.choice('pc')}.g = {g} {lock}",
            f"SELECT p.v, c.v FROM {join} WHERE p.n < 2 ORDER BY c.id{', p.v' * (self.family.name == 'heap')} LIMIT 1 {lock}",
            f"SELECT COALESCE({rng.choice(['MIN', 'MAX'])}(id), 0) + 1 FROM {child} WHERE g = {g} {lock}",
            f"UPDATE {join} SET c.n = c.n + 1, c.v = {v}",
        ])  # fmt: skip

    def plain_read(self) -> Step:
        table, g, one = self._table(), self.rng.randint(1, 3), self.rng.choice(NUMBERS)
        choices = [("TRUE", lambda row: True), (f"g = {g}", lambda row: row[G] == g), ("u IS NULL", lambda row: row[U] is None)]
        if table == self.child or self.family.type == "INT":
            choices += [(f"id = {one}", lambda row: row[ID] == one)] * 2
        condition, wants = self.rng.choice(choices)
        return Step(f"SELECT {ROW} FROM {table} WHERE {condition}", table, wants)

    def transaction(self, level: str) -> list[Step]:
        rng, steps, has_savepoint = self.rng, [], False
        for _ in range(rng.choice([1, 2, 2, 3, 4, 6])):
            kind = rng.random()
            if kind < 0.22:
                steps.append(self.plain_read())
            elif kind < 0.3 or kind < 0.45 and has_savepoint:
                steps.append(Step("ROLLBACK TO s" if has_savepoint else "SAVEPOINT s"))
                has_savepoint = True
            else:
                steps.append(Step(self.on_one_row() if level == "READ-COMMITTED" else self.locking()))
        return [Step("BEGIN"), *steps, Step("COMMIT" if rng.random() < 0.85 else "ROLLBACK")]


# -- schedules


@dataclass
class Client:
    """A connection with the steps that it has yet to run, and those of its open transaction that are not undone."""

    session: Session
    level: str
    checks: bool
    steps: list[Step]
    done: list[Step] = field(default_factory=list)
    ticket: Ticket | None = None
    snapshot: dict[str, Rows] | None = None
    savepoint: int = 0
    locked: set[str] = field(default_factory=set)  # the tables that it has read with a lock


class Schedule:
    """One schedule. `serial` runs statements in the database that has only the transactions which have ended."""

    def __init__(self, family: Family, serial: Ask, counts: Counter[str]) -> None:
        self.family, self.serial, self.counts = family, serial, counts
        self.log: list[str] = []

    def rows(self, ask: Ask, table: str) -> Rows:
        return {self.family.identity(table, row): row for row in ask(f"SELECT {ROW} FROM {table}")}

    def advance(self, client: Client) -> None:
        step, name = client.steps[0], client.session.client.connection_id
        try:
            step.found, client.ticket = answer(client.session, step.sql, inline=client.ticket is None), None
        except MustWait as waiting:
            client.ticket = waiting.ticket
            self.log.append(f"{name}> {step.sql} -- waits")
            self.counts["waits"] += 1
            assert step.wants is None or client.level == "SERIALIZABLE", "a plain read waits"
            return
        self.log.append(f"{name}> {step.sql} -- {step.found}")
        del client.steps[0]
        self.counts["statements"] += 1
        if step.found == DEADLOCK:
            assert client.done, "a single statement is a deadlock's victim"
            self.counts["1213"] += 1
            client.steps, step = [], Step("ROLLBACK", found=0)
        assert not isinstance(step.found, str) or step.found in REFUSALS, "an unexpected error"
        if step.wants is not None and (client.level != "SERIALIZABLE" or not client.done):
            if client.snapshot is None or client.level == "READ-COMMITTED" or not client.done:
                read = {each.table for each in (step, *client.steps) if each.table}
                client.snapshot = {table: self.rows(self.serial, table) for table in read}
            step.seen = client.snapshot[step.table]
        else:
            step.wants = None
        if step.sql.endswith(("FOR UPDATE", "SHARE MODE")):
            client.locked |= {table for table in self.family.tables if table in step.sql}
        if step.sql == "SAVEPOINT s":
            client.savepoint = len(client.done)
        elif step.sql == "ROLLBACK TO s":
            del client.done[client.savepoint :]
        elif client.done and "ON DUPLICATE" in step.sql and isinstance(step.found, str):
            pass  # it has not locked the key that it found free
        elif client.level != "READ-COMMITTED" or step.wants or step.found not in (0, [], *REFUSALS) or " " not in step.sql:
            client.done.append(step)
        if client.done and (client.done[0].sql != "BEGIN" or step.sql in ("COMMIT", "ROLLBACK")):
            self.repeat(client)
            client.done = []

    def repeat(self, client: Client) -> None:
        """Run an ended transaction in the serial database, and compare the answers."""
        latest = {table: self.rows(self.serial, table) for table in {step.table for step in client.done if step.wants}}
        own: dict[str, dict[Any, Any]] = {table: {} for table in latest}
        read: dict[str, Rows] = {table: {} for table in latest}
        taken: set[tuple[str, int, Any]] = set()  # the unique values of own rows
        guards = client.checks and client.level == "REPEATABLE-READ"
        for step in client.done:
            if step.wants is not None:
                self.check_read(step, own[step.table], latest[step.table], taken)
                read[step.table] |= {self.family.identity(step.table, row): row for row in step.found}
                continue
            found = self.serial(step.sql)
            assert found == step.found or isinstance(found, str) and step.found in REFUSALS, f"serially: {step.sql} -- {found}"
            for table, before in latest.items() if type(found) is int and found else ():
                after = latest[table] = self.rows(self.serial, table)
                for key in [key for key in before.keys() | after.keys() if before.get(key) != after.get(key)]:
                    if guards and key not in own[table] and key in before and table not in client.locked:
                        assert read[table].get(key, before[key]) == before[key], f"{step.sql} rests on a stale read of {key}"
                    own[table][key] = after.get(key)
                    for row in filter(None, (before.get(key), after.get(key))):
                        taken |= {(table, at, self.family.folded(row[at])) for at in (ID, U) if row[at] is not None}

    def check_read(self, step: Step, own: dict[Any, Any], latest: Rows, taken: set[tuple[str, int, Any]]) -> None:
        assert step.wants is not None
        expected = {key: row for key, row in (step.seen | own).items() if row is not None and step.wants(row)}
        # InnoDB shows an outdated row beside an own one that has its unique value. A table here cannot hold both.
        hidden = {
            row for key, row in expected.items()
            if row != latest.get(key) and any((step.table, at, self.family.folded(row[at])) in taken for at in (ID, U))
        }  # fmt: skip
        wanted = sorted([row for row in expected.values() if row in step.found or row not in hidden], key=repr)
        assert step.found == wanted, f"its snapshot has: {step.sql} -- {wanted}"

    def run(self, rng: random.Random, sessions: list[Session], stamps: Iterator[int]) -> None:
        statements, clients = Statements(rng, self.family, stamps), []
        for session in sessions[: rng.randint(2, CLIENTS)]:
            level, checks = rng.choice(LEVELS), rng.random() < 0.5
            statements.are_single = rng.random() < 0.25
            if not statements.are_single:
                steps = statements.transaction(level)
            else:
                level = "REPEATABLE-READ"
                steps = [statements.plain_read() if rng.random() < 0.15 else Step(statements.locking()) for _ in range(3)]
            setting = f"SET innodb_snapshot_isolation = {int(checks)}, tx_isolation = '{level}'"
            answer(session, setting)
            self.log.append(f"{session.client.connection_id}> {setting}")
            clients.append(Client(session, level, checks, steps))
        storage = sessions[0].storage
        while any(client.steps for client in clients):
            ready = [each for each in clients if each.steps and (each.ticket is None or each.ticket.done())]
            if not ready:  # a rollback may have been left to the background
                storage.engine.maintain()
                ready = [each for each in clients if each.ticket is not None and each.ticket.wait(1)]
            assert ready and len(self.log) < STEPS_MAX, "all connections wait"
            self.advance(rng.choice(ready))
            if rng.random() < 0.01:
                self.log.append("-- the image is rebased")
                with storage.engine.latch:
                    rng.choice(storage.shards).image.drop()
        for table in self.family.tables:
            ours, theirs = (ask(f"SELECT {ROW} FROM {table}") for ask in (partial(answer, sessions[0]), self.serial))
            assert ours == theirs, f"{table} has {ours}, but serially {theirs}"


def _ask_mariadb(connection: pymysql.Connection, sql: str) -> Any:
    with connection.cursor() as cursor:
        try:
            affected = cursor.execute(sql)
        except pymysql.MySQLError as problem:
            return f"ERROR {problem.args[0]}"
        return sorted(cursor.fetchall(), key=repr) if cursor.description else affected


def check(seed: int, shards: int, schedules: int, oracle: Server | None = None) -> Counter[str]:
    """Run schedules, and return counts of what has happened. The serial database is on the `oracle`, or else embedded."""
    rng, counts, stamps = random.Random(seed), Counter[str](), count(1)
    with ExitStack() as stack:
        sessions = stack.enter_context(database(shards, CLIENTS))
        if oracle is None:
            serial = partial(answer, stack.enter_context(database(1, 1))[0])
        else:
            stack.enter_context(oracle.database("interleavings"))
            serial = partial(_ask_mariadb, stack.enter_context(oracle.connect(database="interleavings")))
        for family in FAMILIES:
            for ours, theirs in zip(family.schema(is_placed=shards > 1), family.schema(is_placed=False), strict=True):
                assert answer(sessions[0], ours) == serial(theirs) == 0, ours
        for number in range(schedules):  # one family after the other, whose plans stay cached
            schedule = Schedule(FAMILIES[number * len(FAMILIES) // schedules], serial, counts)
            before = [serial(f"SELECT {ROW} FROM {table}") for table in schedule.family.tables[:2]]
            try:
                schedule.run(rng, sessions, stamps)
            except Exception as problem:
                heading = f"seed {seed}, {shards} shards, schedule {number}, {schedule.family.name} keys"
                problem.add_note("\n".join([heading, *map(str, before), *schedule.log]))
                raise
            counts["schedules"] += 1
        assert {row[0] for row in answer(sessions[0], "CALL fauna.verify()")} == {"ok"}
        left = sessions[0].storage.engine
        assert not (left.open or left.claims or left.snapshots)
    return counts


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--schedules", type=int, default=1000, help="for each number of shards")
    parser.add_argument("--shards", type=int, nargs="+", default=[1, 4])
    parser.add_argument("--spilling", action="store_true", help="treat most transactions as large ones")
    parser.add_argument("--mariadb", action="store_true", help="repeat the transactions on MariaDB")
    args = parser.parse_args()
    with ExitStack() as stack:
        oracle = stack.enter_context(mariadb.start()) if args.mariadb else None
        if args.spilling:
            stack.enter_context(spilling())
        for shards in args.shards:
            print(f"seed {args.seed}, {shards} shards: {dict(check(args.seed, shards, args.schedules, oracle))}", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
