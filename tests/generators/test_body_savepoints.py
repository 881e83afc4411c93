"""Random savepoints in triggers and functions, inside statements that may fail or wait, compared with a model.

MariaDB is no oracle here: it keeps part of a failed statement whose trigger has used a savepoint.
"""

import re
from concurrent.futures import ThreadPoolExecutor
from random import Random

import pymysql
import pytest

from tests.extent import extent
from tests.harness import faunadb
from tests.harness.local_cluster import until


@pytest.fixture(scope="module", params=["1", "4"])
def server(request):
    with faunadb.start("--shards", request.param) as found:
        yield found


def steps(random, write, count):
    """Return random writes and savepoint statements, and the keys that they leave.  `write` gives a statement and its keys."""
    texts, kept, points = [], [], {}
    for number in range(count):
        kind = random.choice(["write"] * 3 + ["SAVEPOINT"] * 3 + ["ROLLBACK TO", "RELEASE SAVEPOINT"] * bool(points))
        if kind == "write":
            text, keys = write(number)
            texts.append(text)
            kept += keys
            continue
        name = random.choice("ab" if kind == "SAVEPOINT" else list(points))
        texts.append(f"{kind} {name}")
        if kind == "SAVEPOINT":
            points.pop(name, None)
            points[name] = len(kept)
            continue
        if kind == "ROLLBACK TO":
            del kept[points[name] :]
        points = dict(list(points.items())[: list(points).index(name) + (kind == "ROLLBACK TO")])
    return texts, kept


def _behind_a_lock(server, cursor, text):
    """Run a statement whose last row waits for another transaction, which ends once it is awaited."""
    last = re.findall(r"\d+", text)[-1]
    with server.connect(database="d") as holder, ThreadPoolExecutor(1) as threads:
        holder.query("BEGIN")
        holder.query(f"INSERT INTO gate VALUES ({last})")
        running = threads.submit(cursor.execute, text)
        until(lambda: running.done() or server.query("SELECT 1 FROM information_schema.innodb_lock_waits"), "no lock wait")
        holder.rollback()
        running.result()


@pytest.mark.parametrize("waits", [False, True])
@pytest.mark.parametrize("seed", range(extent(12, 30)))
def test_a_failed_or_restarted_statement_undoes_exactly_its_own_changes(server, seed, waits):
    random = Random(seed)
    body, logged = steps(random, lambda number: (f"INSERT INTO log VALUES (n * 100 + {number})", [number]), 8)
    body += ["INSERT IGNORE INTO gate VALUES (n)"] * waits
    caller = random.choice(["BEFORE", "AFTER", "function"])

    def insert(number):
        keys = [number * 10 + each for each in range(random.randint(1, 3))]
        rows = [f"(f({key}))" if caller == "function" else f"({key})" for key in keys]
        fails = random.random() < 0.5
        return f"INSERT INTO t VALUES {', '.join(rows + rows[:fails])}", [] if fails else keys

    texts, kept = steps(random, insert, 16)
    with server.connect(autocommit=True) as connection:
        cursor = connection.cursor()
        for text in [
            "CREATE OR REPLACE DATABASE d",
            "USE d",
            "CREATE TABLE t (id INT PRIMARY KEY)",
            "CREATE TABLE log (id INT PRIMARY KEY)",
            "CREATE TABLE gate (id INT PRIMARY KEY)",
            f"CREATE FUNCTION f(n INT) RETURNS INT BEGIN {'; '.join(body)}; RETURN n; END"
            if caller == "function"
            else f"CREATE TRIGGER g {caller} INSERT ON t FOR EACH ROW BEGIN DECLARE n INT DEFAULT NEW.id; {'; '.join(body)}; END",
            "BEGIN",
            *texts,
            "COMMIT",
        ]:
            try:
                if waits and text.startswith("INSERT"):
                    _behind_a_lock(server, cursor, text)
                else:
                    cursor.execute(text)
            except pymysql.IntegrityError as problem:
                assert problem.args[0] == 1062
        for table, expected in (("t", kept), ("log", [key * 100 + number for key in kept for number in logged])):
            cursor.execute(f"SELECT id FROM {table} ORDER BY id")
            assert [key for (key,) in cursor] == expected, (body, texts)
