"""Random reads and writes of tables that have row policies."""

from __future__ import annotations

import random
from collections.abc import Iterator

TABLES = (
    "CREATE TABLE a (id INT PRIMARY KEY, k INT, v INT, s VARCHAR(10), owner VARCHAR(10), KEY (k))",
    "CREATE TABLE b (id INT PRIMARY KEY, k INT, v INT, s VARCHAR(10), owner VARCHAR(10), UNIQUE (owner, id))",
    "CREATE TABLE teams (who VARCHAR(10), k INT)",
)
# Of a and b: the condition, and the same for root's copy.
POLICIES = {
    "a": ("owner = SUBSTRING_INDEX(CURRENT_USER(), '@', 1) OR k = 3", "owner = 'ann' OR k = 3"),
    "b": ("k IN (SELECT t.k FROM teams t WHERE t.who = SUBSTRING_INDEX(CURRENT_USER(), '@', 1))", "k IN (1, 2)"),
}


def filling(*, guarded: bool) -> Iterator[str]:
    """The tables with the same rows each time, under policies or without the rows that these hide."""
    rng = random.Random(14)
    yield from TABLES
    yield "INSERT INTO teams VALUES ('ann', 1), ('ann', 2), ('bob', 4)"
    for table, (condition, own) in POLICIES.items():
        rows = ", ".join([
            f"({i}, {rng.randint(0, 5)}, {rng.choice(['NULL', rng.randint(0, 9)])}, '{rng.choice('xyz')}', '{rng.choice(['ann', 'bob'])}')"
            for i in range(40)
        ])  # fmt: skip
        yield f"INSERT INTO {table} VALUES {rows}"
        if guarded:
            yield f"CREATE POLICY p ON {table} USING ({condition})"
            yield f"ALTER TABLE {table} ENABLE ROW LEVEL SECURITY"
        else:
            yield f"DELETE FROM {table} WHERE NOT ({own})"


class Generator:
    def __init__(self, seed: int) -> None:
        self.rng = random.Random(seed)

    def table(self) -> str:
        return self.rng.choice("ab")

    def value(self, alias: str) -> str:
        return f"{alias}.{self.rng.choice(['id', 'k', 'v'])}"

    def condition(self, alias: str, depth: int = 0) -> str:
        pick = self.rng.randint(-1, 9 if depth < 2 else 5)
        if pick < 0:
            return f"ABS({alias}.k - {self.rng.randint(0, 5)}) + {alias}.id % 3 < {self.rng.randint(1, 4)}"
        if pick <= 2:
            return f"{self.value(alias)} {self.rng.choice(['=', '<', '>=', '<>'])} {self.rng.randint(0, 20)}"
        if pick == 3:
            return f"{alias}.s LIKE '{self.rng.choice('xyz')}%'"
        if pick == 4:
            return f"{alias}.v IS {self.rng.choice(['', 'NOT '])}NULL"
        if pick == 5:
            return f"{alias}.id IN ({', '.join(str(self.rng.randint(0, 39)) for _ in range(4))})"
        if pick == 6:
            return f"NOT ({self.condition(alias, depth + 1)})"
        if pick == 7:
            return f"({self.condition(alias, depth + 1)} {self.rng.choice(['OR', 'AND'])} {self.condition(alias, depth + 1)})"
        inner = f"q{depth}"
        if pick == 8:
            where = f"{inner}.k = {alias}.k AND {self.condition(inner, depth + 1)}"
            return f"{self.rng.choice(['', 'NOT '])}EXISTS (SELECT 1 FROM {self.table()} {inner} WHERE {where})"
        return (
            f"{alias}.k {self.rng.choice(['IN', 'NOT IN'])} (SELECT {inner}.k FROM {self.table()} {inner} WHERE {inner}.id < 30)"
        )

    def query(self) -> str:
        one, other = self.table(), self.table()
        where = self.condition("x")
        join = self.rng.choice(["JOIN", "LEFT JOIN", "RIGHT JOIN"])
        extra = f" AND {self.condition('y', 2)}" if self.rng.random() < 0.5 else ""
        joined = f"{one} x {join} {other} y ON x.k = y.k{extra}"
        return self.rng.choice([
            f"SELECT * FROM {one} x WHERE {where}",
            f"SELECT COUNT(*), SUM(x.v), MIN(x.s), GROUP_CONCAT(x.id ORDER BY x.id) FROM {one} x WHERE {where}",
            f"SELECT x.k, COUNT(*) n, MAX(x.v) FROM {one} x WHERE {where} GROUP BY x.k HAVING n > 1",
            f"SELECT x.id, y.id, y.v FROM {joined}",
            f"SELECT x.id, y.id FROM {joined} WHERE {where}",
            f"SELECT x.k, COUNT(y.id) FROM {joined} GROUP BY x.k",
            f"SELECT x.id FROM {one} x LEFT JOIN ({other} y JOIN {one} z ON y.id = z.id) ON x.k = y.k",
            f"SELECT x.id, (SELECT COUNT(*) FROM {other} y WHERE y.k = x.k) FROM {one} x WHERE {where}",
            f"SELECT x.id, RANK() OVER (PARTITION BY x.k ORDER BY x.id) FROM {one} x WHERE {where}",
            f"SELECT x.k FROM {one} x WHERE {where} {self.rng.choice(['UNION', 'EXCEPT', 'INTERSECT'])} SELECT k FROM {other}",
            f"WITH w AS (SELECT * FROM {one} x WHERE {where}) SELECT w.id, y.id FROM w JOIN {other} y ON y.id = w.id",
            f"SELECT d.k, d.n FROM (SELECT k, COUNT(*) n FROM {one} GROUP BY k) d WHERE d.n > 2",
            f"SELECT x.id FROM {one} x WHERE {where} ORDER BY x.id DESC LIMIT 5",
        ])  # fmt: skip

    def change(self) -> str:
        table, where = self.table(), self.condition("x", 2)
        return self.rng.choice([
            f"UPDATE {table} x SET v = v + 1 WHERE {where}",
            f"UPDATE {table} x SET v = {self.rng.randint(0, 9)}",
            f"UPDATE {table} x JOIN {self.table()} y ON x.id = y.id SET x.v = y.k WHERE {where}",
            f"DELETE FROM {table} WHERE id = {self.rng.randint(0, 39)}",
            f"DELETE x FROM {table} x JOIN {self.table()} y ON x.id = y.id WHERE y.v = 3 AND x.k = 1",
            f"INSERT INTO {table} SELECT id + {self.rng.randint(2, 9) * 100}, k, v, s, owner FROM {table} x WHERE {where}",
        ])  # fmt: skip
