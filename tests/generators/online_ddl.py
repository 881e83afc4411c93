"""Random ALTER TABLE statements with writes between their batches, compared with a database that never runs them online.

    python -m tests.generators.online_ddl --seed N --tables 50 --shards 4

Both databases get the same writes in the same order; in the second they precede the ALTER.  Results, errors, warnings, rows,
history and change events must be equal, and the first database must pass `verify`.
"""

from __future__ import annotations

import argparse
import json
import random
import tempfile
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any
from unittest.mock import patch

from fauna.client import dbapi
from fauna.link.exceptions import Error
from fauna.settings import Settings
from fauna.shard.sqlite import shadow_table, sorted_index

KEYS = (
    "id INT PRIMARY KEY", "id INT AUTO_INCREMENT PRIMARY KEY", "id INT NOT NULL", "id VARCHAR(9) PRIMARY KEY",
    "id INT, PRIMARY KEY (id, u)", "id BIGINT UNSIGNED PRIMARY KEY",
)  # fmt: skip
EXTRAS = (
    "UNIQUE uu (u)", "KEY ka (a, s)", "FULLTEXT ft (s)", "v INT AS (a * 2) VIRTUAL", "w INT AS (a + 1) STORED", "CHECK (u >= 0)",
    "FOREIGN KEY (p) REFERENCES parent (id) ON DELETE CASCADE ON UPDATE CASCADE", "g POINT NOT NULL DEFAULT (POINT(1, 2))",
)  # fmt: skip
ACTIONS = (
    "FORCE", "DROP x", "DROP y", "ADD y DOUBLE DEFAULT 2", "ADD y2 INT NOT NULL DEFAULT 7 FIRST, ADD KEY (y2, a)", "MODIFY a BIGINT",
    "MODIFY a DOUBLE", "MODIFY a VARCHAR(12)", "MODIFY a INT NOT NULL", "MODIFY a TINYINT", "MODIFY s VARCHAR(30)",
    "MODIFY s VARCHAR(10)", "MODIFY s TEXT", "MODIFY s VARCHAR(40) COLLATE utf8mb4_bin", "MODIFY d DECIMAL(30,4)",
    "MODIFY d DECIMAL(8,1)", "MODIFY id SMALLINT NOT NULL", "ADD INDEX (s(4))", "ADD INDEX (a DESC, id)", "ADD INDEX (d)",
    "ADD INDEX (v)", "ADD INDEX (w, s)", "ADD INDEX ((u + 1))", "ADD UNIQUE (u)", "ADD UNIQUE (a)", "ADD UNIQUE (u, s(3))",
    "ADD FULLTEXT ft (s)", "ADD SPATIAL (g)", "DROP KEY ka, ADD KEY ka (s(9))", "DROP PRIMARY KEY", "ADD PRIMARY KEY (u, id)",
    "ADD PRIMARY KEY (id)", "ADD z INT AS (u % 7) STORED", "ADD q INT AS (u + 3) VIRTUAL, ADD UNIQUE (q)", "ADD CHECK (a < 130)",
    "ADD e INT DEFAULT (u + 1)", "ADD FOREIGN KEY (p) REFERENCES parent (id)", "ADD FOREIGN KEY (a) REFERENCES parent (id)",
    "CONVERT TO CHARACTER SET latin1", "ADD r UUID DEFAULT '123e4567-e89b-12d3-a456-426655440000', ADD KEY (r)",
)  # fmt: skip
WORDS = ("apple", "Apple", "birch", "cedar", "été")
QUERIES = (
    "SELECT * FROM t", "SELECT * FROM child", "SELECT * FROM log", "SHOW CREATE TABLE t", "SELECT * FROM t FOR SYSTEM_TIME ALL",
    "SELECT id FROM t WHERE MATCH (s) AGAINST ('apple' IN BOOLEAN MODE)", "SELECT id FROM t WHERE a > 60",
    "SELECT id FROM t WHERE MBRContains(ST_GeomFromText('POLYGON((0 0,0 5,5 5,5 0,0 0))'), g)",
)  # fmt: skip
INTO = "INTO t (id, u, a, s, d, p) VALUES"


def outcome(connection: Any, sql: str) -> Any:
    """Return a statement's sorted rows, its count and warnings, or its error."""
    cursor = connection.cursor()
    try:
        cursor.execute(sql)
    except Error as problem:
        return ("error", *problem.args)
    if cursor.description:
        return sorted(map(tuple, cursor.fetchall()), key=repr)
    return cursor.rowcount, outcome(connection, "SHOW WARNINGS")


class Comparison:
    """The two databases.  `counts` has the outcomes of the ALTER statements."""

    def __init__(self, stack: ExitStack, directory: Path, seed: int, shards: int) -> None:
        def connect(name: str, least: int) -> Any:
            settings = Settings(data=directory / name, shards=shards, online_ddl_min_rows=least)
            return stack.enter_context(closing(dbapi.connect(path=directory / name, settings=settings, autocommit=True)))

        self.dice = random.Random(seed)
        self.online, self.writer = connect("online", 0), connect("online", 0)
        self.blocking, self.other_writer = connect("blocking", 1 << 40), connect("blocking", 1 << 40)
        self.counts: Counter[str] = Counter()
        self.log: list[str] = []
        self._thread = stack.enter_context(ThreadPoolExecutor(1))
        self._writes_left = 0
        stack.enter_context(patch.object(shadow_table, "BATCH_ROWS", (6, 6)))
        stack.enter_context(patch.object(shadow_table, "BATCH_S", 0.0))
        stack.enter_context(patch.object(sorted_index, "_SORT_POLL_S", None))  # the number of batches must not depend on time
        self._after(stack, "step", lambda: self._thread.submit(self.between_batches).result())
        self._after(stack, "_cut_over", lambda: self.counts.update(["cutovers"]))

    @staticmethod
    def _after(stack: ExitStack, name: str, action: Callable[[], None]) -> None:
        method = getattr(shadow_table.ShadowTable, name)
        stack.enter_context(patch.object(shadow_table.ShadowTable, name, lambda shadow: (method(shadow), action())[0]))

    def same(self, sql: str, *, writes: bool = False) -> Any:
        self.log.append(sql)
        ours, theirs = (outcome(each, sql) for each in ((self.writer, self.other_writer) if writes else self.pair))
        assert ours == theirs, "\n".join([*self.log, sql, f"online:   {ours}", f"blocking: {theirs}"])
        return ours

    @property
    def pair(self) -> tuple[Any, Any]:
        return self.online, self.blocking

    def _row(self, number: int, unique: int) -> str:
        dice = self.dice
        a = "NULL" if dice.random() < 0.01 else dice.randrange(132)
        d = f"{dice.randrange(99)}.{25 if dice.random() < 0.03 else 5}"
        return f"({number}, {unique}, {a}, '{dice.choice(WORDS)} {dice.choice(WORDS)}', {d}, {dice.randrange(1, 20)})"

    def between_batches(self) -> None:
        for _ in range(min(self.dice.choice((0, 0, 0, 1, 2)), self._writes_left)):
            self._writes_left -= 1
            self.counts["writes between batches"] += 1
            self.write()

    def write(self) -> None:
        dice = self.dice
        one, other, fresh = dice.randrange(1, 60), dice.randrange(1, 60), dice.randrange(100, 9000)
        script = dice.choice((
            f"INSERT {INTO} {self._row(fresh, fresh)}", f"INSERT {INTO} {self._row(one, other)}",
            f"REPLACE {INTO} {self._row(one, one)}", f"DELETE FROM t WHERE id = {one}", f"INSERT INTO child VALUES ({one})",
            f"UPDATE t SET a = {other}, s = '{dice.choice(WORDS)}' WHERE id = {one}", f"UPDATE t SET id = {fresh} WHERE id = {one}",
            f"UPDATE t SET d = d + 1 WHERE u % 4 = {one % 4}", f"BEGIN; DELETE FROM t WHERE u = {one}; ROLLBACK",
            f"DELETE FROM parent WHERE id = {one % 20}; INSERT INTO parent VALUES ({one % 20})",
            f"BEGIN; UPDATE t SET u = 0 WHERE u = {one}; UPDATE t SET u = {one} WHERE u = {other}; "
            f"UPDATE t SET u = {other} WHERE u = 0; COMMIT",
        ))  # fmt: skip
        if dice.random() < 0.03:
            script = dice.choice((f"CREATE TABLE n{fresh} (a INT)", f"ALTER TABLE t COMMENT '{fresh}'"))
        for sql in script.split("; "):
            self.same(sql, writes=True)

    def create(self, name: str) -> None:
        dice, self.log = self.dice, []
        items = [dice.choice(KEYS), "u INT NOT NULL, a INT, s VARCHAR(40), d DECIMAL(8,2), p INT, x INT DEFAULT 5"]
        items += [extra for extra in EXTRAS if dice.random() < 0.45]
        for sql in (
            f"CREATE DATABASE {name}", f"USE {name}", "CREATE TABLE parent (id INT PRIMARY KEY)", "CREATE TABLE log (n INT)",
            "INSERT INTO parent SELECT seq FROM seq_0_to_19",
            f"CREATE TABLE t ({', '.join(items)}) {dice.choice(('', '', '', 'SINGLE', 'BROADCAST'))}",
            "CREATE TABLE child (t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE)",
            "CREATE TRIGGER logged AFTER UPDATE ON t FOR EACH ROW INSERT INTO log VALUES (NEW.u)",
            f"INSERT {INTO} " + ", ".join(self._row(number, number) for number in dice.sample(range(1, 60), 45)),
        ):  # fmt: skip
            self.same(sql)
        self.same(f"USE {name}", writes=True)

    def alter(self) -> None:
        self._writes_left = 25
        self.same("SET sql_mode = " + self.dice.choice(("DEFAULT", "DEFAULT", "DEFAULT", "''")))
        result = self.same("ALTER TABLE t " + ", ".join(self.dice.sample(ACTIONS, self.dice.choice((1, 1, 2)))))
        self.counts[f"error {result[1]}" if result[0] == "error" else "with warnings" if result[1] else "done"] += 1
        self.write()
        for sql in QUERIES:
            self.same(sql)

    def check_chain(self) -> None:
        events = "SELECT * FROM fauna.changes"
        ours, theirs = (Counter(_event(row) for row in outcome(each, events)) for each in self.pair)
        assert ours and ours == theirs, (ours - theirs, theirs - ours)
        report = outcome(self.online, "CALL fauna.verify()")
        assert {row[0] for row in report} == {"ok"}, report


def _event(row: tuple[Any, ...]) -> str:
    return json.dumps(row[3:6] if row[5] == "ddl" else (*row[3:6], *row[7:9]))


def compare(directory: Path, seed: int, tables: int, shards: int) -> Counter[str]:
    """Alter each table six times, and return the counts.  Raise AssertionError at the first difference."""
    with ExitStack() as stack:
        comparison = Comparison(stack, directory, seed, shards)
        for number in range(tables):
            comparison.create(f"d{number}")
            for _ in range(6):
                comparison.alter()
        comparison.check_chain()
        return comparison.counts


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    for option, default in (("--seed", 1), ("--tables", 20), ("--shards", 1)):
        parser.add_argument(option, type=int, default=default)
    with tempfile.TemporaryDirectory() as scratch:
        print(dict(compare(Path(scratch), **vars(parser.parse_args()))))
