"""Hidden rows do not leak through the results, counts, warnings or errors of any kind of statement.

The same statements run for ann in a database with policies, and for root in a copy that never had the hidden rows, where a
CHECK
replaces the policy.  As in PostgreSQL, unique and foreign keys include hidden rows: a statement may fail because of them, but
its
error contains only values that the statement supplied.
"""

from __future__ import annotations

import random
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna.access.acl import Name
from fauna.errors import SqlError
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from tests.extent import extent
from tests.unit.session.running import run_on

Pair = tuple[Session, Session]
STATEMENTS = 70
HIDDEN = "hush"
"""A marker in the text of each hidden row."""
ROWS = 24
TABLES = """
CREATE TABLE p (id INT PRIMARY KEY, u INT UNIQUE, v INT, s VARCHAR(20), owner VARCHAR(9){0})
CREATE TABLE c (id INT PRIMARY KEY, p INT, v INT, s VARCHAR(20), owner VARCHAR(9){0}, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE ON UPDATE CASCADE)
CREATE TABLE n (id INT PRIMARY KEY, p INT, v INT, s VARCHAR(20), owner VARCHAR(9){0}, FOREIGN KEY (p) REFERENCES p (u) ON DELETE SET NULL)
CREATE SQL SECURITY INVOKER VIEW vi AS SELECT id, v, s, owner FROM p WHERE v < 8
CREATE DEFINER=ann SQL SECURITY DEFINER VIEW vd AS SELECT p.id, p.v, c.s FROM p JOIN c ON c.p = p.id
""".strip().splitlines()
BY_KEYS = {1062, 1451, 1452, 1369}
"""The errors for a duplicate key, a referenced row, a missing parent and a policy violation."""


@pytest.fixture(params=[1, 3], ids=["one shard", "3 shards"])
def pair(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Pair]:
    nodes = [
        Instance.open(tmp_path / name, Settings(data=tmp_path / name, shards=request.param)) for name in ("guarded", "copied")
    ]
    roots = [made(node, guarded=node is nodes[0]) for node in nodes]
    ann = Session(nodes[0], ClientInfo(2, "ann", "localhost", None, account=Name("ann", "%")))
    ann.use("d")
    yield ann, roots[1]
    for node in nodes:
        node.close()


def made(node: Instance, *, guarded: bool) -> Session:
    """root's session in a database with the rows of ann, and where policies guard them others."""
    root = Session(node, ClientInfo(1, "root", "localhost", None))
    for text in ("CREATE USER ann", "GRANT SELECT, INSERT, UPDATE, DELETE, CREATE TEMPORARY TABLES, SHOW VIEW ON *.* TO ann"):
        run_on(root, text)
    run_on(root, "CREATE DATABASE d")
    root.use("d")
    for text in TABLES:
        run_on(root, text.format("" if guarded else ", CHECK (owner = 'ann')"))
    rng = random.Random(14)
    for table in "pcn":
        rows = []
        for i in range(ROWS):
            own = rng.random() < 0.5 or (table == "p" and i % 3 == 0)
            parent = 3 * rng.randrange(ROWS // 3) if own else rng.randrange(ROWS)
            s = f"{rng.randint(0, 9)}{rng.choice(['', 'x'])}" if own else f"{HIDDEN}{i}"
            middle = {"p": 100 + i, "c": parent, "n": 100 + parent}[table]
            if own or guarded:
                rows.append(f"({i}, {middle}, {rng.randint(0, 9)}, '{s}', '{'ann' if own else 'bob'}')")
            else:
                rng.randint(0, 9)
        run_on(root, f"INSERT INTO {table} VALUES {', '.join(rows)}")
        if guarded:
            run_on(root, f"CREATE POLICY own ON {table} USING (owner = SUBSTRING_INDEX(CURRENT_USER(), '@', 1))")
            run_on(root, f"ALTER TABLE {table} ENABLE ROW LEVEL SECURITY")
    return root


class Generator:
    def __init__(self, seed: int) -> None:
        self.rng = random.Random(seed)

    def expression(self, x: str) -> str:
        """Some fail, or warn, for some values."""
        n = self.rng.randint(0, 9)
        return self.rng.choice([
            f"{x}.v", f"{x}.id", f"{x}.s + 0", f"{n} / {x}.v", f"{x}.v DIV ({x}.id - {n})", f"CAST({x}.s AS SIGNED)",
            f"{x}.s + INTERVAL 1 DAY", f"LENGTH({x}.s)", f"EXP({x}.v * 99)", f"{x}.v * 9000000000000000000", f"CAST({x}.s AS DATE)",
            f"(SELECT z.id FROM p z WHERE z.v = {x}.v)", f"@last := {x}.s", f"JSON_VALUE({x}.s, '$')", f"{x}.s REGEXP {x}.s",
        ])  # fmt: skip

    def condition(self, x: str) -> str:
        n = self.rng.randint(0, ROWS)
        return self.rng.choice([
            f"{x}.v < {n % 9}", f"{x}.id = {n}", f"{x}.id > {n}", f"{x}.s LIKE '{n % 9}%'", f"{self.expression(x)} > {n % 9}",
            f"{x}.id IN (SELECT c.p FROM c WHERE c.v > {n % 9})", f"NOT EXISTS (SELECT 1 FROM n WHERE n.v = {x}.v)", f"{x}.s > '{n}'",
        ])  # fmt: skip

    def statement(self) -> str:
        choose, n, where = self.rng.choice, self.rng.randint(0, ROWS + 8), self.condition("x")
        t, other, value = choose("pcn"), choose("pcn"), self.expression("x")
        new = 200 + self.rng.randint(0, 10**6)
        return choose([
            f"SELECT x.id, {value} FROM {t} x WHERE {where} ORDER BY x.id",
            f"SELECT COUNT(*), MAX({value}) FROM {t} x WHERE {where}",
            f"SELECT x.id, y.id FROM {t} x LEFT JOIN {other} y ON x.v = y.v AND {self.condition('y')} ORDER BY 1, 2",
            f"SELECT id, v FROM vi x WHERE {where} UNION ALL SELECT id, v FROM vd x WHERE {self.condition('x')} ORDER BY 1, 2",
            f"SELECT id, v, s FROM {t} FOR SYSTEM_TIME ALL x WHERE {where} ORDER BY 1, 2, 3",
            f"SELECT SQL_CALC_FOUND_ROWS id FROM {t} x WHERE {where} ORDER BY id LIMIT 1",
            "SELECT FOUND_ROWS(), ROW_COUNT(), @last",
            f"SELECT id FROM {t} x WHERE {where} ORDER BY id FOR UPDATE",
            f"UPDATE {t} x SET v = {value} WHERE {where}",
            f"UPDATE IGNORE {t} x SET v = {value}, id = id + {choose([0, 1, 500])} WHERE {where}",
            f"UPDATE {t} x JOIN {other} y ON x.v = y.v SET x.s = y.id WHERE {where}",
            f"UPDATE {t} SET owner = 'bob' WHERE id = {n}",
            f"UPDATE p SET id = id + 1000 WHERE id = {n}",
            f"UPDATE vi x SET v = 3 WHERE {where}",
            f"DELETE FROM {t} WHERE id = {n}",
            f"DELETE x FROM {t} x JOIN {other} y ON x.id = y.id WHERE {where} AND x.v = {n % 9}",
            f"DELETE FROM {t} WHERE v = {n % 9} ORDER BY id LIMIT 1",
            f"INSERT INTO {t} SELECT id + {new}, {choose(['NULL', 'id'])}, {value}, s, owner FROM {t} x WHERE {where}",
            f"INSERT INTO {t} VALUES ({n}, NULL, {n % 9}, '{n}', 'ann')",
            f"INSERT INTO {t} VALUES ({new}, {choose([n, 100 + n, 'NULL'])}, {n % 9}, '{n}', '{choose(['ann', 'ann', 'bob'])}')",
            f"INSERT IGNORE INTO {t} VALUES ({n}, NULL, 1, 'i', 'ann'), ({new}, NULL, 1, 'i', 'ann')",
            f"INSERT INTO {t} VALUES ({n}, NULL, 1, 'd', 'ann') ON DUPLICATE KEY UPDATE v = v + 1, s = VALUES(s)",
            f"REPLACE INTO {t} VALUES ({n}, NULL, 1, 'r', 'ann')",
            f"EXPLAIN SELECT * FROM {t} x WHERE {where}", f"EXPLAIN UPDATE {t} x SET v = 1 WHERE {where}",
            f"CHECK TABLE {t}",
            f"SELECT GROUP_CONCAT({value}) OVER (ORDER BY x.id) FROM {t} x", f"WITH w AS (SELECT * FROM {t}) SELECT * FROM w x WHERE {where}",
            f"INSERT INTO {t} SELECT * FROM {other} x WHERE {where} ON DUPLICATE KEY UPDATE v = {t}.v + 1",
            f"INSERT INTO {t} VALUES ({new}, NULL, 1, 'x', 'ann') RETURNING (SELECT COUNT(*) FROM {other}), id",
            f"DELETE FROM {t} WHERE id = {n} RETURNING s", f"SELECT * FROM {t} x WHERE {where} FOR UPDATE SKIP LOCKED",
            f"SET @n = (SELECT SUM(id) FROM {t})", f"DO (SELECT {value} FROM {t} x WHERE id = {n})",
            f"UPDATE {t} SET v = (SELECT COUNT(*) FROM {other}) ORDER BY id LIMIT 3",
            f"CREATE OR REPLACE TEMPORARY TABLE tt AS SELECT id, v, s FROM {t} x WHERE {where}",
        ])  # fmt: skip


def told(session: Session, text: str) -> tuple[int, object]:
    """The error's number, and all that the client gets.  Nothing of a hidden row is in it, nor in the warnings."""
    errno = 0
    try:
        result = run_on(session, text)
        answer: object = list(result.rows) if result.columns is not None else (result.affected_rows, result.info)
    except SqlError as problem:
        errno, answer = problem.errno, problem.message
    warnings = list(run_on(session, "SHOW WARNINGS").rows)
    assert HIDDEN not in repr((answer, warnings)), text
    return errno or next((int(row[1]) for row in warnings if row[1] in BY_KEYS), 0), answer


def is_alike(text: str, here: tuple[int, object], there: tuple[int, object]) -> bool:
    """Compare two outcomes.  If a statement has several errors, its access path decides which one is reported."""
    return here == there or text.startswith("EXPLAIN") or bool(here[0] and there[0])


def is_by_keys(text: str, here: tuple[int, object], there: tuple[int, object]) -> bool:
    """Return whether a hidden row has the key or is the parent.  UPDATE IGNORE skips such rows."""
    return here[0] in BY_KEYS or there[0] in BY_KEYS or text.startswith("UPDATE IGNORE")


@pytest.mark.parametrize("seed", range(extent(1, 2)))
def test_nothing_of_a_hidden_row_is_told(pair: Pair, seed: int) -> None:
    generator = Generator(seed)
    for _ in range(STATEMENTS):
        text = generator.statement()
        for session in pair:
            run_on(session, "START TRANSACTION")
        here, there = [told(session, text) for session in pair]
        alike = is_alike(text, here, there)
        assert alike or is_by_keys(text, here, there), (text, here, there)
        for session in pair:
            run_on(session, "COMMIT" if alike and not here[0] else "ROLLBACK")
    for table in "pcn":
        here, there = [told(session, f"SELECT * FROM {table} ORDER BY id") for session in pair]
        assert here == there
