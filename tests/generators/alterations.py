"""Differential test of ALTER TABLE: random actions on a table with rows, and writes between them, on MariaDB and on FaunaDB.

python -m tests.generators.alterations --ports MARIADB ONE FOUR --seed 1 --scripts 100

After each statement the rows, columns and keys must be equal.  A script ends where only FaunaDB refuses a statement.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from random import Random

from tests.generators.shrinking import shrink
from tests.generators.writes import Client

STEPS = 12
NAMES = ("a", "b", "c", "d", "e", "f")
TABLES = (
    "CREATE TABLE p (id INT PRIMARY KEY)",
    "INSERT INTO p VALUES (0), (1), (2), (3)",
    "CREATE TABLE t (id INT PRIMARY KEY, a INT, b VARCHAR(9) DEFAULT '1', c DECIMAL(5,2) NOT NULL DEFAULT 2, d INT, KEY i1 (a, b))",
    "INSERT INTO t VALUES (1, 1, '2', 1.5, 3), (2, 2, '2 ', 3, NULL), (3, NULL, '', 2.49, 1), (7, 2, NULL, 0, 2)",
)
_TYPES = (
    "INT",
    "INT",
    "TINYINT UNSIGNED",
    "BIGINT",
    "DECIMAL(6,1)",
    "DOUBLE",
    "VARCHAR(9)",
    "CHAR(5)",
    "TEXT",
    "ENUM('2','1','3')",
)
_ATTRIBUTES = ("", "", "", "NOT NULL", "DEFAULT '1'", "NOT NULL DEFAULT '2'", "DEFAULT (id % 3 + 1)", "UNIQUE", "INVISIBLE", "CHECK (id < 90)")  # fmt: skip
_ACTIONS = """
    ADD {x} {type} {attribute} {place} | ADD {x} {type} {attribute} {place} | ADD {x} INT AS ({y} + 1) {kept} {place}
    DROP {x} | DROP {x} | MODIFY {x} {type} {attribute} {place} | MODIFY {x} {type} {attribute} {place}
    CHANGE {x} {y} {type} {attribute} | RENAME COLUMN {x} TO {y} | RENAME COLUMN {x} TO {y}, RENAME COLUMN {y} TO {x}
    ALTER {x} SET DEFAULT '3' | ALTER {x} DROP DEFAULT | ADD IF NOT EXISTS {x} {type} | DROP IF EXISTS {x}
    ADD KEY {key} ({x}, {y}) | ADD UNIQUE {key} ({x}) | ADD UNIQUE {key} ({x}, {y}) | DROP KEY {key} | RENAME KEY {key} TO i3
    ADD CONSTRAINT k{key} CHECK ({x} <> 3) | DROP CONSTRAINT k{key} | DROP FOREIGN KEY f{key}
    ADD CONSTRAINT f{key} FOREIGN KEY ({x}) REFERENCES p (id) ON DELETE {action} ON UPDATE {action}
    DROP PRIMARY KEY, ADD PRIMARY KEY (id, {x}) | DROP PRIMARY KEY, ADD PRIMARY KEY (id) | MODIFY id BIGINT NOT NULL {place}
    FORCE
"""
# CONVERT is sent alone: together with two renames it crashes MariaDB 10.11.
_OTHERS = """
    ALTER TABLE t CONVERT TO CHARACTER SET latin1 | ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin
    INSERT INTO t (id) VALUES ({id}) | INSERT INTO t (id, {x}) VALUES ({id}, '{n}') | UPDATE t SET {x} = '{n}' WHERE id = 2
    UPDATE t SET {x} = DEFAULT WHERE id = 1 | REPLACE INTO t (id, {x}) VALUES ({id}, '{n}') | DELETE FROM p WHERE id = {n}
    UPDATE p SET id = 4 WHERE id = {n} | DELETE FROM t WHERE {x} = '{n}'
"""
# A column that is named twice or renamed and renamed back, and a cascade into the base of a generated column.
_ACCEPTED_HERE = ("error 1054", "error 1901")
_OF_TABLE = "WHERE table_schema = DATABASE() AND table_name = 't'"
_COLUMNS = f"SELECT ordinal_position, column_name, column_type, is_nullable, column_default, collation_name FROM information_schema.columns {_OF_TABLE}"  # noqa: E501
_KEYS = f"SELECT index_name, seq_in_index, column_name FROM information_schema.statistics {_OF_TABLE} AND NOT non_unique"
_CONSTRAINTS = f"SELECT constraint_type FROM information_schema.table_constraints {_OF_TABLE}"


def _chosen(dice: Random, templates: str, x: str, y: str) -> str:
    template = dice.choice([each.strip() for line in templates.strip().splitlines() for each in line.split(" | ")])
    return template.format(
        x=x, y=y, type=dice.choice(_TYPES), attribute=dice.choice(_ATTRIBUTES), key=dice.choice(("i1", "i2")),
        place=dice.choice(("", "", "FIRST", "AFTER id")), kept=dice.choice(("VIRTUAL", "STORED")), n=dice.randint(1, 3),
        action=dice.choice(("CASCADE", "SET NULL", "RESTRICT")), id=dice.randint(4, 9),
    )  # fmt: skip


def script(seed: int) -> list[str]:
    dice = Random(seed)
    return [_statement(dice) for _ in range(STEPS)]


def _statement(dice: Random) -> str:
    """The actions of one ALTER name different columns: how MariaDB resolves several on one column follows no rule."""
    names = dice.sample(NAMES, len(NAMES))
    if dice.random() < 0.3:
        return _chosen(dice, _OTHERS, *names[:2])
    actions = [_chosen(dice, _ACTIONS, *names[2 * i : 2 * i + 2]) for i in range(dice.choice((1, 1, 1, 2, 2, 3)))]
    return "ALTER TABLE t " + ", ".join(actions)


def _state(client: Client) -> list[str]:
    columns = client.outcome(_COLUMNS)
    names = ", ".join([name for name in NAMES if f"'{name}'" in columns] + ["id"])
    return [columns, *map(client.outcome, (_KEYS, _CONSTRAINTS, f"SELECT {names} FROM t"))]


def difference(clients: Sequence[Client], steps: Sequence[str]) -> str:
    """Run the statements; describe the first difference, or return an empty text."""
    for client in clients:
        client.reset()
        for sql in TABLES:
            client.outcome(sql)
    for sql in steps:
        expected, *others = [client.outcome(sql) for client in clients]
        accepted = [each.endswith("affected") for each in (expected, *others)]
        if expected in _ACCEPTED_HERE and any(accepted):
            return ""
        if "error 1105" in others or any(accepted[1:]) and not accepted[0]:
            return f"{expected} in MariaDB, but {others}"
        if accepted[0] and not all(accepted):
            return ""
        for states in zip(*map(_state, clients), strict=True) if accepted[0] else ():
            if len(set(states)) > 1:
                return "\n".join(states)
    return ""


def differences(ports: Sequence[int], first_seed: int, scripts: int) -> Iterator[str]:
    """ports: MariaDB's first."""
    with ExitStack() as stack:
        clients = [stack.enter_context(closing(Client(port, is_mariadb=not place))) for place, port in enumerate(ports)]
        for seed in range(first_seed, first_seed + scripts):
            if difference(clients, script(seed)):
                steps = shrink(script(seed), lambda steps: bool(difference(clients, steps)))
                yield "\n".join([f"-- seed {seed}", *[f"{sql};" for sql in steps], difference(clients, steps)])


def main() -> int:
    parser = argparse.ArgumentParser(description="Compare random ALTER TABLE statements on MariaDB and FaunaDB.")
    parser.add_argument("--ports", type=int, nargs="+", required=True, help="of running test servers, MariaDB's first")
    parser.add_argument("--seed", type=int, default=1, help="the first seed; each makes one script")
    parser.add_argument("--scripts", type=int, default=100)
    options = parser.parse_args()
    count = 0
    for found in differences(options.ports, options.seed, options.scripts):
        print(found, end="\n\n", flush=True)
        count += 1
    print(f"{options.scripts} scripts, {count} differences")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())
