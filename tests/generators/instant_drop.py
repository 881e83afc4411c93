"""Random DROP COLUMN statements among writes, compared with a database in which each of them rebuilds the table.

    python -m tests.generators.instant_drop --seed N --tables 50 --shards 4

Results, errors, rows, earlier states, row histories, FLASHBACK and the copy that the change stream gives must be equal, and the
first database must pass `verify`.
"""

from __future__ import annotations

import argparse
import json
import random
import re
import tempfile
import time
from collections import Counter
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any
from unittest.mock import patch

from fauna.client import dbapi
from fauna.ddl.sqlite import instant_drop
from fauna.settings import Settings
from tests.generators.online_ddl import KEYS, outcome
from tests.server.mirror import Mirror

# A type, and an expression of the number n.
TYPES = (
    ("INT", "n"), ("BIGINT UNSIGNED", "18446744073709551615 - n"), ("DOUBLE", "n / 4"), ("DECIMAL(8,2)", "n / 4"),
    ("DECIMAL(40,2)", "n / 4"), ("VARCHAR(20)", "CONCAT('word', n)"), ("TEXT", "CONCAT('word', n)"), ("BLOB", "CONCAT('b', n)"),
    ("JSON", "JSON_ARRAY(n)"), ("DATE", "'2020-01-01' + INTERVAL n DAY"), ("ENUM('a','b')", "IF(n % 2, 'a', 'b')"),
    ("TIMESTAMP(3)", "'2020-01-01' + INTERVAL n SECOND"), ("BIT(16)", "n"), ("POINT", "POINT(n, 1)"),
    ("UUID", "CONCAT('123e4567-e89b-12d3-a456-', LPAD(n, 12, '0'))"),
)  # fmt: skip
NAMES = "abcde"
OTHERS = (
    "ADD KEY ({0})", "ADD KEY (u, {0})", "ADD UNIQUE ({0})", "ADD FULLTEXT ({0})", "ADD SPATIAL ({0})", "COMMENT 'x'",
    "ADD v INT AS (u + 1) VIRTUAL", "DROP v", "ADD g INT AS (LENGTH({0})) STORED", "DROP g", "ADD CHECK ({0} IS NOT NULL OR u > 0)",
    "ADD CONSTRAINT f FOREIGN KEY (p) REFERENCES parent (id) ON DELETE CASCADE", "DROP FOREIGN KEY f, DROP p", "FORCE",
    "ALGORITHM=COPY", "ADD KEY ((u + 1))", "ADD v1 INT AS (u) VIRTUAL, ADD v2 INT AS (u) VIRTUAL",
)  # fmt: skip


class Comparison:
    """The two databases.  `values` has the expression for each column that the table may lose."""

    def __init__(self, stack: ExitStack, directory: Path, seed: int, shards: int) -> None:
        def connect(name: str) -> Any:
            settings = Settings(data=directory / name, shards=shards, online_ddl_min_rows=0 if seed % 2 else 1 << 40)
            return stack.enter_context(closing(dbapi.connect(path=directory / name, settings=settings, autocommit=True)))

        self.dice = random.Random(seed)
        self.instant, self.rebuilding = connect("instant"), connect("rebuilding")
        connect("instant")  # an index is built online only beside another connection
        self.counts: Counter[str] = Counter()
        self.log: list[str] = []
        self.values: dict[str, str] = {}
        self.times: list[tuple[str, str]] = []
        self.since_alter: list[tuple[str, ...]] = []

    def both(self, sql: str, other: str = "") -> tuple[Any, Any]:
        self.log.append(sql)
        ours = outcome(self.instant, sql)
        with patch.object(instant_drop, "may_stay", lambda *arguments: False):
            return ours, outcome(self.rebuilding, other or sql)

    def same(self, sql: str, other: str = "", view: Any = lambda result: result) -> Any:
        ours, theirs = self.both(sql, other)
        assert view(ours) == view(theirs), "\n".join([*self.log, f"instant:    {ours}", f"rebuilding: {theirs}"])
        return ours

    def column(self, name: str) -> tuple[str, str]:
        kind, value = self.dice.choice(TYPES)
        return f"{name} {kind} {self.dice.choice(('NULL', 'NOT NULL'))}", value

    def create(self, database: str) -> None:
        self.log, self.times = [], []
        columns = {name: self.column(name) for name in NAMES}
        self.values = {name: value for name, (_, value) in columns.items()}
        items = [self.dice.choice(KEYS), "u INT NOT NULL, p INT DEFAULT 1", *[text for text, _ in columns.values()]]
        for sql in (
            f"CREATE DATABASE {database}", f"USE {database}", "CREATE TABLE parent (id INT PRIMARY KEY)",
            "INSERT INTO parent VALUES (1)", "CREATE TABLE log (n INT)",
            f"CREATE TABLE t ({', '.join(items)}) {self.dice.choice(('', '', 'SINGLE', 'BROADCAST'))}",
            *["CREATE TRIGGER logged AFTER INSERT ON t FOR EACH ROW INSERT INTO log VALUES (NEW.u)"] * self.dice.randrange(2),
            f"INSERT {self.rows(1, 20)}",
        ):  # fmt: skip
            self.same(sql)

    def rows(self, first: int, last: int) -> str:
        names, values = ", ".join(["id", "u", *self.values]), ", ".join(["n", "n", *self.values.values()])
        if first == last:
            return f"INTO t ({names}) VALUES ({_for_number(values, first)})"
        return f"INTO t ({names}) SELECT {values} FROM (SELECT seq AS n FROM seq_{first}_to_{last}) AS s ORDER BY n"

    def write(self) -> None:
        dice = self.dice
        one, fresh = dice.randrange(1, 25), dice.randrange(100, 9000)
        sets = "".join(f", {name} = {_for_number(value, fresh)}" for name, value in self.values.items() if dice.random() < 0.3)
        script = dice.choice((
            f"INSERT {self.rows(fresh, fresh)}", f"INSERT {self.rows(fresh, fresh + 30)}", f"REPLACE {self.rows(one, one)}",
            f"REPLACE {self.rows(one, one + 5)}", f"INSERT IGNORE {self.rows(one, one + 9)}", f"DELETE FROM t WHERE id = {one}",
            f"INSERT {self.rows(one, one)} ON DUPLICATE KEY UPDATE u = {fresh}", f"UPDATE t SET u = u{sets} WHERE id = {one}",
            f"UPDATE t SET id = {fresh} WHERE id = {one}", f"BEGIN; INSERT {self.rows(fresh, fresh)}; SELECT * FROM t; COMMIT",
            f"BEGIN; DELETE FROM t WHERE id = {one}; INSERT {self.rows(one, one)}; INSERT {self.rows(fresh, fresh)}; COMMIT",
            f"XA START 'x{fresh}'; INSERT {self.rows(fresh, fresh)}; XA END 'x{fresh}'; XA PREPARE 'x{fresh}'; XA COMMIT 'x{fresh}'",
        ))  # fmt: skip
        for sql in script.split("; "):
            self.same(sql, view=_without_entry)

    def alter(self) -> None:
        dice, values, actions = self.dice, dict(self.values), []
        for name in dice.sample(sorted(values), min(len(values), dice.choice((0, 1, 1, 1, 2)))):
            actions.append(f"DROP {name}")
            del values[name]
        free = [name for name in NAMES if name not in values]
        if actions and values and dice.random() < 0.15:
            name = dice.choice(sorted(values))
            actions.append(f"RENAME COLUMN {name} TO {free[0]}")
            values[free[0]] = values.pop(name)
        elif free and dice.random() < 0.6:
            name = dice.choice(free)
            text, values[name] = self.column(name)
            actions.append(f"ADD {text}")
        if dice.random() < 0.6 or not actions:
            actions.append(dice.choice(OTHERS).format(dice.choice(sorted(values) or "u")))
        actions.append("ALGORITHM=INSTANT")
        result = self.same("ALTER TABLE t " + ", ".join(actions), view=lambda each: each[:2] if each[0] == "error" else each[1])
        self.counts["refused" if result[0] == "error" else "done"] += 1
        if result[0] != "error":
            self.values, self.since_alter = values, []

    def look_back(self) -> None:
        self.times.append(tuple(str(rows[0][0]) for rows in self.both("SELECT NOW(6)")))
        self.since_alter.append(self.times[-1])
        time.sleep(0.002)
        templates = [
            "SELECT * FROM t FOR SYSTEM_TIME AS OF '{}'",
            "SELECT DISTINCT * FROM t FOR SYSTEM_TIME FROM '2020-01-01' TO '{}'",
        ]
        for template in templates:
            self.same(*map(template.format, self.dice.choice(self.times)), view=_without_entry)
        if self.dice.random() < 0.3:
            times = self.dice.choice(self.since_alter[-4:])  # an earlier time would bring dropped columns back
            self.same(*map("FLASHBACK TABLE t TO TIMESTAMP '{}'".format, times), view=_without_entry)
        for sql in ("SELECT * FROM t", "SELECT * FROM log", "SHOW CREATE TABLE t", "CHECK TABLE t"):
            self.same(sql)
        self.same(f"CALL fauna.history('t', {self.dice.randrange(1, 25)})", view=_versions)

    def check_chain(self) -> None:
        ours, theirs = Mirror(), Mirror()
        for mirror, connection in ((ours, self.instant), (theirs, self.rebuilding)):
            with closing(connection._link._place.session.instance.chain.changes.open("start")) as reader:
                while reader.is_behind:
                    for event in reader.fetch(100):
                        mirror.apply(json.loads(event.json))
        assert ours.events and _contents(ours) == _contents(theirs)
        report = outcome(self.instant, "CALL fauna.verify()")
        assert {row[0] for row in report} == {"ok"}, report


def _for_number(expression: str, number: int) -> str:
    return re.sub(r"\bn\b", str(number), expression)


def _without_entry(result: Any) -> Any:
    """Reduce an error to its number: which of several keys refuses a row depends on the order in which they were built."""
    if isinstance(result, list):
        return result
    return result[:2] if result[0] == "error" else (result[0], [warning[:2] for warning in result[1]])


def _versions(result: Any) -> Any:
    return [(row[0], *row[5:]) for row in sorted(result, key=lambda row: row[1])] if isinstance(result, list) else result


def _contents(mirror: Mirror) -> dict[str, list[str]]:
    return {name: sorted(map(json.dumps, rows.values())) for name, rows in mirror.tables.items()}


def compare(directory: Path, seed: int, tables: int, shards: int) -> Counter[str]:
    """Alter each table eight times, and return the counts.  Raise AssertionError at the first difference."""
    with ExitStack() as stack:
        comparison = Comparison(stack, directory, seed, shards)
        for number in range(tables):
            comparison.create(f"d{number}")
            for _ in range(8):
                comparison.alter()
                for _ in range(3):
                    comparison.write()
                    comparison.look_back()
        comparison.check_chain()
        return comparison.counts


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    for option, default in (("--seed", 1), ("--tables", 20), ("--shards", 1)):
        parser.add_argument(option, type=int, default=default)
    with tempfile.TemporaryDirectory() as scratch:
        print(dict(compare(Path(scratch), **vars(parser.parse_args()))))
