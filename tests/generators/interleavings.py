"""Interleaving generator: random transactions of several sessions, run statement by statement in one thread.

Three oracles judge a run:

    invariants   no committed increment is lost, keys hold, triggers have fired once, and the chain matches the rows
    replay       a database without private views, which replays each write set, gives the same answers and the same waits
    serial       if all transactions are SERIALIZABLE, running them in commit order gives the same answers

    python -m tests.generators.interleavings --seed 1 --runs 20
"""

from __future__ import annotations

import argparse
import random
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

from fauna.errors import SqlError
from fauna.execute import engine
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.sqltypes import MustMove, MustWait, Ticket
from tests.unit.session.running import run_on

KEYS, CLIENTS, DEADLOCK = 40, 4, 1213
EXPECTED_ERRORS = {1062, DEADLOCK, 1305, 1451, 1452}
LEVELS = ("READ UNCOMMITTED", "READ COMMITTED", "READ COMMITTED", *["REPEATABLE READ"] * 5, "SERIALIZABLE")
STALLED_S = 10
# Small limits, so that views spill, import rows and are outgrown.
LIMITS = {"view_rows_min": 1, "import_rows_min": 1, "images_max": 250, "reader_cache_kib": 16, "write_set_rows_max": 8}
# With these, most transactions that write are too large for row locks, and spill.
SPILLING = {"images_max": 4, "tracked_rows_max": 6, "sealer_rows_max": 12}
SCHEMA = (
    "CREATE TABLE counter (id INT PRIMARY KEY, n INT NOT NULL)",
    "CREATE TABLE account (id VARCHAR(9) PRIMARY KEY, n INT NOT NULL)",
    "CREATE TABLE journal (account VARCHAR(9), n INT NOT NULL)",
    "CREATE TRIGGER noted AFTER UPDATE ON account FOR EACH ROW INSERT INTO journal VALUES (NEW.id, NEW.n - OLD.n)",
    "CREATE TABLE parent (id INT PRIMARY KEY, name VARCHAR(9) UNIQUE, n INT NOT NULL)",
    "CREATE TABLE child (id INT, k INT, parent INT, PRIMARY KEY (id, k), "
    "FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE CASCADE ON UPDATE CASCADE)",
    "CREATE TABLE note (id INT PRIMARY KEY, parent INT, FOREIGN KEY (parent) REFERENCES parent (id))",
    "CREATE TABLE bulk (id INT PRIMARY KEY, code INT UNIQUE, n INT NOT NULL, padding TEXT)",
    "CREATE TABLE label (id INT PRIMARY KEY, half INT AS (n DIV 2) VIRTUAL UNIQUE, name TEXT, n INT, size INT AS (LENGTH(name)), "
    "parent INT, UNIQUE (name(2)), FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE CASCADE ON UPDATE CASCADE)",
    "CREATE TABLE stock (k INT, id INT, n INT NOT NULL, PRIMARY KEY (k, id)) SINGLE",
    "CREATE TABLE sale (id INT AUTO_INCREMENT PRIMARY KEY, code VARCHAR(9) UNIQUE, k INT, item INT, n INT, "
    "FOREIGN KEY (k, item) REFERENCES stock (k, id)) SINGLE",
    "CREATE TABLE line (code VARCHAR(9), at INT, PRIMARY KEY (code, at), FOREIGN KEY (code) REFERENCES sale (code)) SINGLE",
    f"INSERT INTO stock SELECT 1, seq, 0 FROM seq_1_to_{KEYS}",
    f"INSERT INTO counter SELECT seq, 0 FROM seq_1_to_{KEYS}",
    f"INSERT INTO account SELECT seq, 0 FROM seq_1_to_{KEYS}",
    f"INSERT INTO parent SELECT seq, CONCAT('a', seq), 0 FROM seq_1_to_{KEYS}",
)
TABLES = ("counter", "account", "stock", "journal", "parent", "child", "note", "bulk", "label", "sale", "line")
VIOLATIONS = (
    "SELECT name FROM parent WHERE name IS NOT NULL GROUP BY name HAVING COUNT(*) > 1",
    "SELECT code FROM bulk GROUP BY code HAVING COUNT(*) > 1",
    "SELECT 1 FROM label GROUP BY n DIV 2 HAVING COUNT(*) > 1",
    "SELECT 1 FROM label GROUP BY LEFT(name, 2) HAVING COUNT(*) > 1",
    "SELECT id FROM child GROUP BY id, k HAVING COUNT(*) > 1",
    "SELECT id FROM child WHERE parent NOT IN (SELECT id FROM parent)",
    "SELECT id FROM note WHERE parent NOT IN (SELECT id FROM parent)",
    "SELECT code FROM line WHERE code NOT IN (SELECT code FROM sale WHERE code IS NOT NULL)",
    "SELECT id FROM account a WHERE n <> (SELECT COALESCE(SUM(n), 0) FROM journal WHERE account = a.id)",
)


@dataclass
class Step:
    """A statement. `increments` is the row that it raises by one; {read} in `sql` stands for the previous answer.

    `repeats`: it must give the previous answer again."""

    sql: str
    increments: tuple[str, int] | None = None
    repeats: bool = False


def _increment(rng: random.Random, *, checks_snapshot: bool) -> list[Step]:
    table, key = rng.choice(TABLES[:3]), rng.randint(1, KEYS)
    value, row = f"'{key}'" if table == "account" else key, (table, key)
    where, new = (f"k = 1 AND id = {key}", f"1, {key}") if table == "stock" else (f"id = {value}", value)
    read = f"SELECT n FROM {table} WHERE {where}" + rng.choice([" FOR UPDATE", *[""] * checks_snapshot])
    return rng.choice([
        [Step(f"UPDATE {table} SET n = n + 1 WHERE {where}", row)],
        [Step(f"INSERT INTO {table} VALUES ({new}, 0) ON DUPLICATE KEY UPDATE n = n + 1", row)],
        [Step(read), Step(f"UPDATE {table} SET n = {{read}} + 1 WHERE {where}", row)],
    ])  # fmt: skip


def _repeated_read(rng: random.Random) -> list[Step]:
    """Read the same rows by their key and by a scan."""
    read = rng.choice(["SELECT * FROM child WHERE", "SELECT * FROM stock WHERE k = 1 AND"]) + f" {rng.randint(1, KEYS)} = id"
    return [Step(read), Step(f"{read} + 0".replace("k =", "k + 0 ="), repeats=True)]


def _sale(rng: random.Random) -> list[Step]:
    """Insert a parent and its children, among other changes to their keys."""
    number, steps = rng.randint(1, 12), []
    for _ in range(rng.randint(2, 5)):
        code, at = f"'{rng.choice('sssS')}{number}'", rng.randint(1, 4)
        steps.append(rng.choice([
            *[f"INSERT INTO sale VALUES (NULL, {code}, 1, {rng.randint(1, KEYS + 2)}, 0){rng.choice(['', ' RETURNING id'])}"] * 3,
            *[f"INSERT INTO line VALUES ({code}, {at})"] * 4,
            f"UPDATE sale SET n = n + 1{rng.choice(['', f', code = {code}', f', item = {at}'])} WHERE code = {code}",
            f"DELETE FROM line WHERE code = {code} AND at = {at}",
            f"UPDATE sale SET code = 's{rng.randint(1, 12)}' WHERE code = {code}",
            f"DELETE FROM {rng.choice(['sale', 'line'])} WHERE code = {code}",
        ]))  # fmt: skip
    return [Step(sql) for sql in steps]


def _statement(rng: random.Random) -> str:
    key, other, first = rng.randint(1, KEYS), rng.randint(1, KEYS), rng.randrange(1, 3000)
    name, last, table = f"'{rng.choice('aAb')}{other}'", first + rng.choice([3, 30, 90, 200]), rng.choice(TABLES)
    if rng.random() < 0.04:
        return rng.choice([
            f"UPDATE parent JOIN counter USING (id) SET parent.n = counter.n WHERE parent.id = {key}",
            f"UPDATE parent SET n = (SELECT COUNT(*) FROM child) WHERE id = {key}",
            f"DELETE FROM note WHERE id IN (SELECT id FROM child WHERE parent = {key})",
            f"INSERT INTO parent VALUES ({key}, NULL, (SELECT SUM(n) FROM counter))",
        ])  # fmt: skip
    if rng.random() < 0.2:
        row = f"label (id, name, n, parent) VALUES ({key % 9}, {name}, {first % 30}, {other})"
        return rng.choice([
            f"INSERT INTO {row}",
            f"REPLACE INTO {row}",
            f"INSERT INTO {row} ON DUPLICATE KEY UPDATE n = n + 2",
            f"UPDATE label SET name = {name} WHERE id = {key % 9}",
            f"UPDATE label SET n = n + 2, id = id + {other % 2} WHERE id >= {key % 9}",
            f"DELETE FROM label WHERE half = {key % 15}",
        ])  # fmt: skip
    return rng.choice([
        f"INSERT INTO parent VALUES ({key}, {name}, 0)",
        f"INSERT IGNORE INTO parent VALUES ({key}, {name}, 0), ({other}, NULL, 0)",
        f"INSERT INTO parent VALUES ({key}, {name}, 0) ON DUPLICATE KEY UPDATE n = n + 1",
        f"REPLACE INTO parent VALUES ({key}, {name}, 0)",
        f"UPDATE parent SET name = {name} WHERE id = {key}",
        f"UPDATE parent SET id = {other} WHERE id = {key}",
        f"UPDATE parent SET n = n + 1 WHERE {rng.choice([f'id = {key}', f'name = {name}'])}",
        f"SELECT * FROM parent WHERE name = {name} FOR UPDATE",
        f"DELETE FROM parent WHERE id = {key}",
        f"INSERT INTO child VALUES ({key}, {first % 4}, {other})",
        f"INSERT INTO child VALUES ({key}, {first % 4}, {other}), ({other}, {last % 4}, {key})",
        f"UPDATE child SET parent = {other} WHERE id = {key}",
        f"DELETE FROM {rng.choice(['child', 'note'])} WHERE id = {key}",
        f"INSERT INTO note VALUES ({key}, {other})",
        f"INSERT {rng.choice(['', 'IGNORE'])} INTO bulk SELECT seq, seq + {key}, 0, REPEAT('x', 300) FROM seq_{first}_to_{last}",
        f"UPDATE bulk SET n = n + 1 WHERE id BETWEEN {first} AND {last}",
        f"DELETE FROM bulk WHERE id BETWEEN {first} AND {last}",
        f"SELECT * FROM {table}" if table != "bulk" else "SELECT COUNT(*), SUM(n * id) FROM bulk",
        f"SELECT * FROM parent WHERE id = {key} {rng.choice(['', 'FOR UPDATE', 'LOCK IN SHARE MODE'])}",
        f"SAVEPOINT s{key % 2}",
        f"SAVEPOINT s{key % 2}",
        f"{rng.choice(['ROLLBACK TO', 'ROLLBACK TO', 'RELEASE SAVEPOINT'])} s{key % 2}",
    ])  # fmt: skip


def _transaction(rng: random.Random, *, serial: bool) -> list[Step]:
    if not serial and rng.random() < 0.4:
        return [Step(_statement(rng))]
    level, is_on = "SERIALIZABLE" if serial else rng.choice(LEVELS), rng.random() < 0.5
    checks = level == "SERIALIZABLE" or level == "REPEATABLE READ" and is_on
    steps = [Step(f"SET innodb_snapshot_isolation = {is_on}, SESSION tx_isolation = '{level.replace(' ', '-')}'"), Step("BEGIN")]
    for _ in range(rng.choice([2, 3, 6] if serial else [2, 6, 16])):
        steps += _increment(rng, checks_snapshot=checks) if rng.random() < 0.3 else [Step(_statement(rng))]
        steps += _sale(rng) if not serial and rng.random() < 0.15 else []  # a rollback leaves gaps in generated ids
        steps += _repeated_read(rng) if level == "REPEATABLE READ" and rng.random() < 0.15 else []
    return [*steps, Step("COMMIT" if rng.random() < 0.9 else "ROLLBACK")]


@contextmanager
def database(shards: int, clients: int, **limits: Any) -> Iterator[list[Session]]:
    """Open a temporary database with these engine limits, and yield sessions on it."""
    settings = Settings(shards=shards, private_views=True, innodb_stats_auto_recalc=False)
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
            # A commit across shards may need a write lock that another session was granted. That session is not running now.
            while result.durable is not None and not result.durable.wait(STALLED_S):
                for other in session.instance.sessions.listed():
                    other.transactions.yield_write_lock()
            return found
        except MustMove:
            inline = False
        except MustWait as waiting:
            if not waiting.ticket.done():
                raise
        except SqlError as problem:
            return f"ERROR {problem.errno}"
        finally:
            for shard in session.storage.shards:  # a grace period would make the schedule depend on time
                if shard.queue._grace is not None:
                    shard.queue._end_grace(shard.queue._grace)


@dataclass
class Client:
    """A session with the rest of its transaction, and what that has done so far."""

    session: Session
    steps: list[Step] = field(default_factory=list)
    ticket: Ticket | None = None
    answers: list[tuple[str, Any]] = field(default_factory=list)
    increments: list[tuple[str, int]] = field(default_factory=list)
    savepoints: dict[str, int] = field(default_factory=dict)

    def may_run(self) -> bool:
        """A cross-shard commit waits inside its call, so it runs only when no other session has a write lock."""
        if self.ticket is not None:
            return self.ticket.done()
        shards, own = self.session.storage.shards, self.session.transactions.current
        commits = len(self.steps) == 1 and len(shards) > 1 and (own is None or not own.holds_lock)
        return not commits or not any(each.queue.held and each.queue._offer is None for each in shards)


@dataclass
class Outcome:
    """The statements of a run with their answers, its committed transactions that wrote, and its final rows."""

    log: list[str] = field(default_factory=list)
    committed: list[tuple[str, Any]] = field(default_factory=list)
    increments: Counter[tuple[str, int]] = field(default_factory=Counter)
    rows: list[Any] = field(default_factory=list)
    rebases: int = 0
    imports: int = 0


def _advance(client: Client, outcome: Outcome) -> None:
    session, step = client.session, client.steps[0]
    sql = step.sql.format(read=client.answers[-1][1][0][0]) if "{read}" in step.sql else step.sql
    has_written = session.transactions.current is not None and session.transactions.current.has_written
    try:
        found, client.ticket = answer(session, sql, inline=client.ticket is None), None
    except MustWait as waiting:
        client.ticket = waiting.ticket
        outcome.log.append(f"{session.client.connection_id}> {sql} -- waits")
        return
    outcome.log.append(f"{session.client.connection_id}> {sql} -- {found}")
    del client.steps[0]
    client.answers.append((sql, found))
    if isinstance(found, str):
        assert int(found.split()[1]) in EXPECTED_ERRORS, "\n".join(outcome.log[-25:])
        if found == f"ERROR {DEADLOCK}":
            client.steps = []
    elif step.repeats:
        assert found == client.answers[-2][1], "\n".join(outcome.log[-25:])
    elif step.increments is not None:
        client.increments.append(step.increments)
    elif sql.startswith("SAVEPOINT"):
        client.savepoints[sql[-2:]] = len(client.increments)
    elif sql.startswith("ROLLBACK TO"):
        del client.increments[client.savepoints[sql[-2:]] :]
    elif sql == "COMMIT":
        outcome.increments.update(client.increments)
        outcome.committed += client.answers if has_written else []


def _check_invariants(session: Session, outcome: Outcome) -> None:
    for sql in VIOLATIONS:
        assert answer(session, sql) == [], sql
    stored = {(table, int(key)): n for table in TABLES[:3] for key, n in answer(session, f"SELECT id, n FROM {table} WHERE n")}
    assert stored == outcome.increments, "an update is lost"
    for shard in session.storage.shards:
        assert shard.integrity_errors() == [] and not shard.row_locks and not shard.starts.snapshots
        if shard.views is not None:
            outcome.rebases += shard.views.rebases
            outcome.imports += shard.views.imports
    assert {row[0] for row in answer(session, "CALL fauna.verify()")} == {"ok"}


def run(seed: int, shards: int, steps: int, *, serial: bool, **limits: Any) -> Outcome:
    """Run one schedule and check the invariants."""
    rng, outcome = random.Random(seed), Outcome()
    with database(shards, CLIENTS, **LIMITS | limits) as sessions:
        for sql in SCHEMA:
            run_on(sessions[0], sql)
        clients = [Client(session) for session in sessions]
        while len(outcome.log) < steps or any(client.steps for client in clients):
            for at, client in enumerate(clients):
                if not client.steps and len(outcome.log) < steps:
                    clients[at] = Client(client.session, _transaction(rng, serial=serial))
            ready = [client for client in clients if client.steps and client.may_run()]
            for client in clients:
                if not ready and client.steps and client.ticket is None:  # the others wait for one that cannot commit
                    client.steps, ready = [Step("ROLLBACK")], [client]
            assert ready and len(outcome.log) < steps + 1000, "\n".join(["no session makes progress", *outcome.log[-30:]])
            _advance(rng.choice(ready), outcome)
            if rng.random() < 0.05:
                rng.choice(sessions[0].storage.shards)._checkpointer.checkpoint()
        _check_invariants(sessions[0], outcome)
        outcome.rows = [answer(sessions[0], f"SELECT * FROM {table}") for table in TABLES]
    return outcome


def check(seed: int, shards: int, steps: int, *, serial: bool) -> Outcome:
    """Run a schedule with private views, and raise AssertionError if an oracle disagrees."""
    outcome = run(seed, shards, steps, serial=serial)
    if serial:
        with database(shards, 1) as (session,):
            for sql in SCHEMA:
                run_on(session, sql)
            for sql, found in outcome.committed:
                assert answer(session, sql) == found, f"{sql} -- {found}"
            assert [answer(session, f"SELECT * FROM {table}") for table in TABLES] == outcome.rows
        return outcome
    replayed = run(seed, shards, steps, serial=False, views_max=0)
    for at, (ours, theirs) in enumerate(zip(outcome.log, replayed.log, strict=False)):
        assert ours == theirs, "\n".join([*[line[:200] for line in outcome.log[max(at - 25, 0) : at]], ours, "replay:", theirs])
    assert outcome.rows == replayed.rows
    return outcome


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--runs", type=int, default=10)
    parser.add_argument("--steps", type=int, default=1500)
    parser.add_argument("--spilling", action="store_true", help="make most write sets spill, and check the invariants")
    parser.add_argument("--shards", type=int, nargs="+", default=[1, 4])
    args = parser.parse_args()
    for seed in range(args.seed, args.seed + args.runs):
        for shards in args.shards:
            print(f"seed {seed}, {shards} shards: ", end="", flush=True)
            if args.spilling:
                outcome = run(seed, shards, args.steps, serial=False, **SPILLING)
            else:
                outcome = check(seed, shards, args.steps, serial=seed % 3 == 0)
            print(f"{outcome.increments.total()} increments, {outcome.rebases} rebases, {outcome.imports} imports")
    return 0


if __name__ == "__main__":
    sys.exit(main())
