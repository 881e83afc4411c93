"""Generated grouping queries on three shards, compared with one MariaDB server."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from random import Random

import pytest

from tests.extent import extent
from tests.harness.statements import errno
from tests.router.shards.support import answer, on_each, run, until

# name -> type, values
COLUMNS = {
    "n": ("INT", "0 1 -1 7 2147483647 NULL"),
    "u": ("INT(5) UNSIGNED ZEROFILL", "0 1 7 4294967295 NULL"),
    "b": ("BIGINT", "0 7 -9223372036854775807 9223372036854775807 NULL"),
    "h": ("BIGINT UNSIGNED", "0 7 18446744073709551615 NULL"),
    "d": ("DECIMAL(10,2)", "0 0.05 -0.5 7 99999999.99 NULL"),
    "w": ("DECIMAL(24,4)", "0 -0.0001 7 99999999999999999999.9999 NULL"),
    "s": ("VARCHAR(9)", "'' 'a' 'B' 'é' '7' NULL"),
    "l": ("CHAR(9) COLLATE latin1_bin", "'a' 'A' 'é' '€' NULL"),
    "e": ("ENUM('z','a','m')", "'z' 'a' 'm' NULL"),
    "dt": ("DATE", "'0000-00-00' '2020-02-29' '2021-01-01' NULL"),
    "ts": ("TIMESTAMP(3) NULL", "'2020-02-29' '2020-02-29T23:59:59.999' NULL"),
}
NUMBERS = "n u b h d w".split()


def value(random, name):
    return random.choice(COLUMNS[name][1].split())


def condition(random, aliases, depth=2):
    if depth and random.random() < 0.4:
        parts = [condition(random, aliases, depth - 1) for _ in range(2)]
        return f"{random.choice(['', 'NOT '])}({random.choice([' AND ', ' OR ']).join(parts)})"
    name = random.choice(list(COLUMNS))
    one, other = value(random, name), value(random, name)
    if random.random() < 0.3:  # a constant that the query node computes
        step = random.choice(["1", "0.5"]) if name in "nud" else f"INTERVAL 1 {random.choice(['DAY', 'SECOND'])}"
        one = f"({one} + {step})" if name in ("n", "u", "d", "dt", "ts") else f"LOWER({one})" if name == "s" else one
    peer = f"{random.choice(aliases)}.{random.choice(NUMBERS) if name in NUMBERS else name}"
    compared = f"{random.choice(['=', '<>', '<', '>=', '<=>'])} {random.choice([one, one, peer])}"
    tests = [compared, compared, "IS NULL", "IS NOT NULL", f"NOT IN ({one}, {other})", f"BETWEEN {one} AND {other}"]
    return f"{random.choice(aliases)}.{name} {random.choice(tests)}"


def query(random):
    source = random.choice(["p", "c", "k", "p JOIN c ON c.id = p.id", "p LEFT JOIN c ON c.id = p.id AND c.n > 0"])
    aliases = [source] if len(source) == 1 else ["p", "c"]

    def column(names):
        return f"{random.choice(aliases)}.{random.choice(list(names))}"

    keys = list(dict.fromkeys(column(["id", "id", *COLUMNS]) for _ in range(random.randrange(3))))
    product = f"{column('d')} * ({random.choice(['1.5', column('d')])} - {column('nud')})"
    aggregates = [
        "COUNT(*)", f"COUNT({column(COLUMNS)})", f"COUNT(DISTINCT {column(COLUMNS)})", f"SUM({column(NUMBERS)})", f"SUM({product})",
        f"AVG({column('nd')})", f"MIN({column(COLUMNS)})", f"MAX({column(NUMBERS)})",
        f"SUM(CASE WHEN {condition(random, aliases, 0)} THEN {column('nud')} {random.choice(['', 'ELSE -1', 'ELSE 0.5'])} END)",
    ]  # fmt: skip
    outputs = [*random.sample(aggregates, 2), *keys]
    text = f"SELECT {', '.join(outputs)} FROM {source} WHERE {condition(random, aliases)}"
    text += f" GROUP BY {', '.join(keys)}" * bool(keys) + random.choice(
        ["", "", " HAVING COUNT(*) > 1", f" HAVING SUM({column('d')}) < 7.5"]
    )
    return text + f" ORDER BY {random.choice(['', 'COUNT(*) DESC, '])}{', '.join(keys)} LIMIT {random.choice([3, 999])}" * bool(
        keys
    )


@pytest.mark.parametrize(("seed", "count"), [(1, extent(60, 150)), pytest.param(2, 3000, marks=pytest.mark.long)])
def test_groups_equal_those_of_mariadb(client, mariadb_server, seed, count):
    random, columns = Random(seed), ", ".join([f"{name} {kind}" for name, (kind, _) in COLUMNS.items()])
    setup = [
        f"CREATE TABLE p (id INT PRIMARY KEY, {columns}, KEY (n))",
        f"CREATE TABLE c (id INT, {columns}, KEY (id)) PARTITION BY KEY (id)",
        f"CREATE TABLE k (id DECIMAL(3,1) PRIMARY KEY, {columns})",
    ]
    for table, ids in (("p", range(30)), ("k", range(30)), ("c", random.choices(range(35), k=60))):
        rows = [f"({id_}, {', '.join([value(random, name) for name in COLUMNS])})" for id_ in ids]
        setup.append(f"INSERT INTO {table} VALUES {', '.join(rows)}")
    with mariadb_server.database("aggregates"), mariadb_server.connect(database="aggregates") as oracle:
        for each in (client, oracle):
            run(each, *setup)
        texts = [
            text
            for zone in ("+00:00", "+05:30")
            for text in (f"SET time_zone = '{zone}'", *[query(random) for _ in range(count // 2)])
        ]
        results = [(text, answer(client, text), answer(oracle, text)) for text in texts]
    different = [f"{text}\n{found}\n{expected}" for text, found, expected in results if found != expected]
    assert not different, f"{len(different)} differ:\n" + "\n".join(different[:8])


def rows_sent(shards):
    return sum([int(rows[0][1]) for rows in on_each(shards, "SHOW GLOBAL STATUS LIKE 'Rows_sent'")])


@pytest.mark.parametrize("key", ["PRIMARY KEY (id), KEY (kind)", "PRIMARY KEY (id, n)", "KEY (id)"])
def test_the_shards_compute_groups_whatever_the_keys_of_the_table(shards, client, key):
    run(client, f"CREATE TABLE t (id INT, n INT, kind CHAR(1), {key})", "INSERT INTO t SELECT seq, 1, seq % 2 FROM seq_1_to_2000")
    before = rows_sent(shards)
    assert run(client, "SELECT kind, SUM(n) FROM t GROUP BY kind") == [("0", 1000), ("1", 1000)]
    assert rows_sent(shards) - before < 1500


def test_only_the_groups_leave_the_shards(shards, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, kind CHAR(1), price DECIMAL(9,2))")
    run(client, "INSERT INTO t SELECT seq, seq % 2, 0.25 FROM seq_1_to_4000", "BEGIN", "DELETE FROM t WHERE id = 1")
    before = rows_sent(shards)
    joined = "SELECT a.kind, SUM(b.price * 2) FROM t a JOIN t b ON a.id = b.id WHERE b.price < 1 GROUP BY a.kind"
    assert run(client, joined) == [("0", 1000), ("1", 999.5)]
    assert run(client, "SELECT COUNT(*), AVG(price) FROM t") == [(3999, 0.25)]
    conditional = "SELECT SUM(CASE WHEN kind = LOWER('0') THEN price ELSE 0 END) FROM t WHERE id > ABS(-2)"
    assert run(client, conditional) == [(499.75,)]
    assert rows_sent(shards) - before < 2000
    assert run(client, "LOCK TABLES t READ", "SELECT COUNT(*) FROM t") == [(3999,)]


def test_a_page_of_a_join_starts_with_the_broadcast_table(shards, client):
    run(client, "CREATE TABLE kind (id INT PRIMARY KEY, name CHAR(9)) BROADCAST", "INSERT INTO kind VALUES (1, 'a'), (2, 'b')")
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, kind INT, price INT, KEY (price), KEY (kind, price))")
    run(client, "INSERT INTO t SELECT seq, 1 + (seq > 30), seq FROM seq_1_to_4000")
    before = rows_sent(shards)
    page = "SELECT t.id FROM t JOIN kind k ON k.id = t.kind WHERE k.name = 'a' ORDER BY price DESC, t.id LIMIT 2"
    assert run(client, page) == [(30,), (29,)]
    assert rows_sent(shards) - before < 2000


WAITING = (
    "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE state LIKE 'Waiting for table%' AND info LIKE '%`relay`.`t`%'"
)


@pytest.mark.parametrize("blocked", [(0, 1, 2), (1, 2)])
@pytest.mark.parametrize(
    "query", ["SELECT n, SUM(id) FROM t GROUP BY n", "SELECT * FROM t WHERE n = 1", "SELECT id FROM t ORDER BY n, id LIMIT 3"]
)
def test_all_shards_get_a_query_at_once_and_kill_reaches_each(shards, client, query, blocked):
    """Queries that several shards answer at the same time."""
    run(
        client,
        "CREATE TABLE t (id INT PRIMARY KEY, n INT)",
        f"INSERT INTO t VALUES {', '.join([f'({n}, 1)' for n in range(30)])}",
    )
    expected = run(client, query)
    with ThreadPoolExecutor() as threads, ExitStack() as locks:
        for shard in blocked:
            run(locks.enter_context(shards.shards[shard].server.connect()), "LOCK TABLES relay.t WRITE")
        reading = threads.submit(errno, client, query)
        until(lambda: on_each(shards, WAITING) == [[(int(shard in blocked),)] for shard in range(3)])
        shards.node.query(f"KILL QUERY {client.thread_id()}")
        assert reading.result(60) == 1317 and on_each(shards, WAITING) == [[(0,)]] * 3
    assert run(client, query) == expected
