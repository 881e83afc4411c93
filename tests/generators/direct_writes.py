"""Differential test of direct writes: repeated statements on a cluster with several shards, compared with planned ones and MariaDB.

    python -m tests.generators.direct_writes --seed 1 --seeds 20 [--shards 3]

A seed decides a table, the session's settings, the protocol, a few statements and their arguments, which often do not fit.  Each
runs in three databases.  Direct and planned statements must agree in counts, ids, warnings, errors and rows.  MariaDB must have
the same counts and rows, and refuse the same statements.
"""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from contextlib import ExitStack, closing
from decimal import Decimal
from random import Random
from typing import Any, NamedTuple

import mysql.connector
from mysql.connector.constants import ClientFlag

from fauna.session.status.session_counters import DIRECT_WRITES
from tests.harness import Server
from tests.router.cluster import Cluster, sharded_cluster

_SMALL = [0, 1, 1, 2, 3, -1, -2, 7, 100]
_INTEGERS = [*_SMALL, *_SMALL, 127, 255, 2**31 - 1, -(2**31), 2**32, 2**63 - 1, 2**64 - 1, "5", Decimal("1.5"), None]
_DECIMALS = [*_SMALL, *map(Decimal, ["1.5", "1.50", "-0.25", "0.005", "99.99", "2.00", "99999999.99"]), None]
_TEXTS = ["a", "A", "a ", "b", "", "é", "it's", "a\\b", "😀", "much too long a text", 5, None]
_MOMENTS = ["2024-01-01 10:00:00", "2024-01-01 10:00:00", "2024-06-30 23:59:59.5", "2024-01-01", "2024-13-01", None]
# The first three values of each type are valid, and serve in conditions.
NUMBERS = {
    "TINYINT": _INTEGERS, "INT": _INTEGERS, "INT UNSIGNED": _INTEGERS, "BIGINT": _INTEGERS, "BIGINT UNSIGNED": _INTEGERS,
    "DECIMAL(10,2)": _DECIMALS, "DECIMAL(4,0)": _DECIMALS, "DECIMAL(30,4)": _DECIMALS, "DECIMAL(6,2) UNSIGNED": _DECIMALS,
}  # fmt: skip
OTHERS = {
    "VARCHAR(8)": _TEXTS, "CHAR(4)": _TEXTS, "VARCHAR(8) COLLATE utf8mb4_bin": _TEXTS, "VARCHAR(8) CHARSET latin1": _TEXTS,
    "TEXT": _TEXTS, "VARBINARY(4)": _TEXTS, "BINARY(2)": _TEXTS, "ENUM('a','b')": _TEXTS, "SET('a','b')": [*_TEXTS, "a,b"],
    "DOUBLE": [*_SMALL, 0.1, 1e300, None], "FLOAT": [*_SMALL, 0.1, 1e30, None], "BIT(3)": [0, 1, 7, 8, None],
    "DATETIME": _MOMENTS, "DATETIME(3)": _MOMENTS, "DATE": _MOMENTS, "TIMESTAMP": _MOMENTS, "YEAR": [2024, 1999, 2005, 5, None],
    "TIME": ["10:00:00", "-01:02:03", "100:00:00", "900:00:00", None], "JSON": ['{"a": 1}', '{"a":1}', "[]", "{", None],
}  # fmt: skip
KEYS = {"INT": [1, 2, 3, 4, 5, 6, -1], "VARCHAR(8)": ["a", "A", "b", "c ", "c", "é", "k"], "BINARY(1)": ["a", "A", "b", "c", "d"]}
_SETTINGS = [
    "sql_mode = ''", "sql_mode = 'TRADITIONAL'", "sql_mode = 'ANSI_QUOTES,HIGH_NOT_PRECEDENCE,STRICT_ALL_TABLES'",
    "sql_mode = 'NO_UNSIGNED_SUBTRACTION'", "time_zone = '+03:00'", "tx_isolation = 'READ-COMMITTED'", "autocommit = 0",
    "tx_isolation = 'SERIALIZABLE'", "sql_select_limit = 1000",
]  # fmt: skip
_CONTROLS = ["BEGIN", "BEGIN", "COMMIT", "COMMIT", "COMMIT", "ROLLBACK", "SAVEPOINT s", "ROLLBACK TO s"]


class Template(NamedTuple):
    """A statement, and the values for each of its markers."""

    text: str
    choices: Sequence[Sequence[object]] = ()

    def __add__(self, other: Template) -> Template:  # type: ignore[override]
        return Template(self.text + other.text, [*self.choices, *other.choices])


class Schema:
    """A random table, whose shard key is `k`."""

    def __init__(self, dice: Random) -> None:
        self._dice = dice
        self.key, self.has_line = dice.choice([*KEYS, "INT"]), dice.random() < 0.4
        types = [*dice.sample([*NUMBERS], 3), *dice.sample([*OTHERS], 3)]
        self.columns = {f"c{number}": each for number, each in enumerate(types)}
        parts = [f"k {self.key} NOT NULL", *["line INT NOT NULL"] * self.has_line]
        parts += [f"{name} {each} {dice.choice(['NULL', 'NULL', 'NOT NULL'])}" for name, each in self.columns.items()]
        extras = [
            "at TIMESTAMP(6) NULL ON UPDATE CURRENT_TIMESTAMP(6)", "seen DATETIME DEFAULT NOW() ON UPDATE CURRENT_TIMESTAMP",
            "sign INT AS (c0 > 0) STORED", "CHECK (c1 <> 3)", "KEY (c0)", "UNIQUE (k, c2)",
        ]  # fmt: skip
        parts += [each for each in extras if dice.random() < 0.25]
        self.definition = f"CREATE TABLE t ({', '.join(parts)}, PRIMARY KEY (k{', line' * self.has_line}))"
        self.placement = dice.choice([" PARTITION BY KEY (k)"] * 5 + [" SINGLE"])

    def _values(self, name: str) -> Sequence[object]:
        return (NUMBERS | OTHERS)[self.columns[name]]

    def insert(self) -> Template:
        names = ["k", *["line"] * self.has_line, *self.columns]
        choices = [KEYS[self.key], *[[1, 2]] * self.has_line, *[self._values(name)[:3] for name in self.columns]]
        wild = self._dice.choice([*self.columns, "k"])
        choices[names.index(wild)] = KEYS[self.key] if wild == "k" else self._values(wild)
        return Template(f"INSERT INTO t ({', '.join(names)}) VALUES ({', '.join(['%s'] * len(names))})", choices)

    def change(self) -> Template:
        if self._dice.random() < 0.15:
            return Template("DELETE FROM t") + self._where()
        first, *others = map(self._assignment, self._dice.sample([*self.columns], self._dice.choice([1, 1, 2, 3])))
        return sum([Template(", ") + each for each in others], Template("UPDATE t SET ") + first) + self._where()

    def _assignment(self, name: str) -> Template:
        dice, kind = self._dice, self.columns[name]
        if kind.startswith(("DATE", "TIMESTAMP")) and dice.random() < 0.4:
            return Template(f"{name} = NOW(){dice.choice(['', ' + INTERVAL 1 DAY'])}")
        if kind not in NUMBERS or dice.random() < 0.25:
            return Template(f"{name} = %s", [self._values(name)])
        other = dice.choice(["c0", "c1", "c2"])
        form = dice.choice(["{0} + %s", "{0} - %s", "{0} - %s", "{0} * %s", "%s - {0}", "{1} + %s", "{0} - {1}", "{0} + %s / 4"])
        return Template(f"{name} = {form.format(name, other)}", [self._values(name)] * form.count("%s"))

    def _where(self) -> Template:
        dice, where = self._dice, Template(" WHERE k = %s", [KEYS[self.key]])
        if self.has_line and dice.random() < 0.7:
            where += Template(" AND line = %s", [[1, 2]])
        if dice.random() < 0.35:
            name = dice.choice([*self.columns])
            test = dice.choice(["= %s", "<> %s", ">= %s", "IS NULL", "IS NOT NULL", "IN (%s, %s)"])
            where += Template(f" AND {name} {test}", [self._values(name)[:3]] * test.count("%s"))
        return where


class Client:
    """A session in a database of its own."""

    def __init__(self, server: Server, database: str, *, found_rows: bool, prepares: bool) -> None:
        server.query(f"CREATE OR REPLACE DATABASE {database} CHARSET utf8mb4")
        self._connection = mysql.connector.connect(
            host=server.host, port=server.port, user=server.user, password=server.password, database=database, autocommit=True,
            use_pure=True, ssl_disabled=True, client_flags=[ClientFlag.FOUND_ROWS] * found_rows,
        )  # fmt: skip
        self._prepares = prepares
        self._cursors: dict[str, Any] = {}

    def rows(self, text: str) -> list[Any]:
        with self._connection.cursor() as cursor:
            cursor.execute(text)
            return cursor.fetchall() if cursor.with_rows else []

    def outcome(self, text: str, arguments: Sequence[object]) -> tuple[object, ...]:
        """Return the number of affected rows or "refused", followed by all else that the client can observe."""
        if text not in self._cursors:
            self._cursors[text] = self._connection.cursor(prepared=self._prepares and not text.startswith("SET"))
        cursor = self._cursors[text]
        try:
            cursor.execute(text, arguments)
            outcome: tuple[object, ...] = cursor.rowcount, cursor.lastrowid, cursor.warning_count
        except mysql.connector.Error as problem:
            outcome = "refused", problem.errno, problem.msg
        state = self._connection.in_transaction
        return *outcome, state, self.rows("SELECT ROW_COUNT(), LAST_INSERT_ID()"), self.rows("SHOW WARNINGS")

    def close(self) -> None:
        self._connection.close()


def run_seed(cluster: Cluster, seed: int, writes: int) -> int:
    """Raise AssertionError at the first difference.  Return the number of direct writes."""
    dice = Random(seed)
    schema, flags = Schema(dice), {"found_rows": dice.random() < 0.4, "prepares": dice.random() < 0.5}
    templates = [schema.insert(), schema.insert(), *[schema.change() for _ in range(6)]]
    script = [f"SET {each}" for each in dice.sample(_SETTINGS, dice.randrange(3))]
    places = {"direct": cluster.node, "planned": cluster.node, "oracle": cluster.server}
    with ExitStack() as stack:
        direct, planned, oracle = clients = [
            stack.enter_context(closing(Client(server, f"{name}_writes", **flags))) for name, server in places.items()
        ]
        for client in clients:
            for text in [schema.definition + schema.placement * (client is not oracle), *script]:
                client.rows(text)
        planned.rows("SET plan_all_statements = ON")
        script = [f"seed {seed}: {flags}", schema.definition + schema.placement, *script]
        contents = f"SELECT * FROM t ORDER BY k{', line' * schema.has_line}"
        for step in range(writes):
            text, choices = Template(dice.choice(_CONTROLS)) if dice.random() < 0.1 else dice.choice(templates)
            arguments = [dice.choice(each) for each in choices]
            for client in clients:
                client.rows(f"SET timestamp = {1_700_000_000.25 + step}")
            ours, theirs, mariadbs = [client.outcome(text, arguments) for client in clients]
            script.append(f"{text} {arguments} -> {ours[0]}")
            assert str(ours).replace("direct_", "planned_") == str(theirs), _report(script, ours, theirs)
            assert ours[0] == mariadbs[0], _report(script, ours, mariadbs)
            if dice.random() < 0.3 or step == writes - 1:
                found = [client.rows(contents) for client in clients]
                assert found[0] == found[1] == found[2], _report(script, *found)
        return int(direct.rows(f"SHOW SESSION STATUS LIKE '{DIRECT_WRITES}'")[0][1])


def _report(script: Sequence[str], *outcomes: object) -> str:
    return "\n".join([*script[:4], "…", *script[4:][-5:], *map(str, outcomes)])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in {"seed": 1, "seeds": 20, "writes": 200, "shards": 3}.items():
        parser.add_argument(f"--{name}", type=int, default=default, help=f"default: {default}")
    options, direct, failures = parser.parse_args(), 0, 0
    with sharded_cluster(options.shards) as cluster:
        for seed in range(options.seed, options.seed + options.seeds):
            try:
                direct += run_seed(cluster, seed, options.writes)
            except AssertionError as difference:
                failures += 1
                print(difference, end="\n\n", flush=True)
    print(f"{options.seeds * options.writes} statements, {direct} direct writes, {failures} seeds with a difference")
    return int(failures > 0)


if __name__ == "__main__":
    raise SystemExit(main())
