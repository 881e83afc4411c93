"""Distributed queries fetch only the rows that they need, and answer as one shard does."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, suppress
from itertools import product
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

import pytest

from fauna.catalog.schema import Table
from fauna.catalog.shard_slots import comparison_class, slot_function
from fauna.errors import SqlError
from fauna.execute import gathering
from fauna.execute.merging import merged
from fauna.session import embedded_shards
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.sql.runtime.collation import casefold_key
from fauna.sqltypes import MustMove
from tests.extent import extent
from tests.generators.distributed import schema_script, short_query
from tests.unit.session.conftest import rows
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask, run_on

SCHEMA = """
CREATE DATABASE shop; USE shop;
CREATE TABLE city (id INT PRIMARY KEY, name VARCHAR(20));
CREATE TABLE user (id INT PRIMARY KEY, city_id INT, mail VARCHAR(20), token BINARY(2), big BIGINT UNSIGNED, KEY (city_id));
CREATE TABLE orders (
  id INT PRIMARY KEY, user_id INT, mail VARCHAR(20), token BINARY(2), big BIGINT UNSIGNED, total DECIMAL(8,2), day DATE,
  KEY (user_id), KEY (mail), KEY (token), KEY (big)
);
CREATE TABLE line (order_id INT, n INT, amount INT, PRIMARY KEY (order_id, n)) PARTITION BY KEY (order_id);
INSERT INTO city SELECT seq, CONCAT('city', seq) FROM seq_1_to_50;
INSERT INTO user SELECT seq, seq % 50 + 1, CONCAT('U', seq), UNHEX(LPAD(HEX(seq), 4, 0)), ~0 - seq FROM seq_1_to_500;
INSERT INTO orders SELECT seq, u, CONCAT('u', u), UNHEX(LPAD(HEX(u), 4, 0)), ~0 - u, seq, '2001-01-01'
  FROM (SELECT seq, seq % 500 + 1 u FROM seq_1_to_2000) numbers;
INSERT INTO line SELECT a.seq, b.seq, a.seq % 7 FROM seq_1_to_2000 a, seq_1_to_2 b;
ANALYZE TABLE city, user, orders, line
"""


class Shops(NamedTuple):
    one: Session
    four: Session
    instance: Instance


@pytest.fixture(scope="module")
def shops(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shops]:
    instances = [opened(tmp_path_factory.mktemp("shop") / "data", shards) for shards in (1, 4)]
    sessions = [connect(each) for each in instances]
    for session in sessions:
        for statement in SCHEMA.split(";"):
            ask(session, statement)
    yield Shops(sessions[0], sessions[1], instances[1])
    for session, instance in zip(sessions, instances, strict=True):
        session.close()
        instance.close()


def fetches(session: Session, query: str) -> list[tuple[str, int]]:
    """Return the tables and the number of rows of each fetch from a shard."""
    ((tree,),) = ask(session, f"EXPLAIN ANALYZE {query}")
    return [(names, int(rows)) for names, rows in re.findall(r"Fetch (.*) from shard .* rows=(\d+)", tree)]


JOIN = "FROM user u JOIN orders o ON o.user_id = u.id"
FETCHED_AT_MOST = {
    # Lookups: in both directions, in a chain, and for every kind of key.
    f"SELECT o.total {JOIN} WHERE u.id = 7": {"u": 1, "o": 4},
    f"SELECT u.mail {JOIN} WHERE o.id = 7": {"u": 1, "o": 1},
    f"SELECT o.total {JOIN} JOIN city c ON c.id = u.city_id WHERE c.name = 'city3'": {"c": 1, "u": 10, "o": 40},
    f"SELECT o.total {JOIN} WHERE u.id = -1": {"u": 0},
    "SELECT o.total FROM user u JOIN orders o USING (mail) WHERE u.id = 7": {"u": 1, "o": 4},
    "SELECT o.total FROM user u JOIN orders o USING (token) WHERE u.id = 255": {"u": 1, "o": 4},
    "SELECT o.total FROM user u JOIN orders o USING (big) WHERE u.id = 7": {"u": 1, "o": 4},
    "SELECT u.id, o.total FROM user u LEFT JOIN orders o ON o.user_id = u.id WHERE u.id < 3": {"u": 2, "o": 8},
    "SELECT u.id, o.total FROM user u LEFT JOIN orders o ON o.user_id = u.id AND o.id = 5": {"u": 500, "o": 1},
    # A disjunction has the join and the filters.
    "SELECT o.id FROM user u, orders o WHERE o.user_id = u.id AND u.id = 3 AND o.total > 9 OR o.user_id = u.id AND u.id = 4":
        {"u": 2, "o": 8},
    # Subqueries.
    "SELECT (SELECT MAX(id) FROM orders o WHERE user_id = u.id) FROM user u WHERE id = 7": {"u": 1, "o": 4},
    "SELECT id FROM user u WHERE id IN (SELECT user_id FROM orders o WHERE total < 4)": {"u": 3, "o": 3},
    "SELECT id FROM user u WHERE EXISTS (SELECT 1 FROM orders o WHERE user_id = u.id AND id = 9)": {"u": 1, "o": 1},
    "SELECT id FROM user u WHERE id = 7 AND NOT EXISTS (SELECT 1 FROM orders o WHERE user_id = u.id)": {"u": 1, "o": 4},
    "SELECT id FROM orders o WHERE total > (SELECT MAX(total) - 2 FROM orders m)": {"m": 4, "o": 2},
    "SELECT id FROM city c WHERE id = 1 AND EXISTS (SELECT 1 FROM orders o)": {"c": 1, "o": 4},
    "SELECT n FROM user u JOIN (SELECT user_id, COUNT(*) n FROM orders o GROUP BY 1) x ON x.user_id = u.id WHERE u.id = 7":
        {"u": 1, "o": 4},
    "SELECT COUNT(*) FROM (SELECT * FROM orders o WHERE total > 5) x": {"o": 4},
    "SELECT COUNT(*) FROM orders o UNION ALL SELECT COUNT(*) FROM user u": {"o": 4, "u": 4},
    "SELECT id FROM orders o WHERE id IN (SELECT order_id FROM line GROUP BY 1 HAVING SUM(amount) > 99)": {"o": 0},
    # Conditions, lookups and pages reach into views and common table expressions.
    f"SELECT * FROM (SELECT u.mail, o.id {JOIN}) x WHERE id = 7": {"u": 1, "o": 1},
    "SELECT * FROM (SELECT id FROM orders o UNION ALL SELECT id FROM user u) x WHERE id < 3": {"u": 2, "o": 2},
    "WITH x AS (SELECT * FROM orders o) SELECT total FROM user u JOIN x ON user_id = u.id WHERE u.id = 7": {"u": 1, "o": 4},
    "SELECT * FROM (SELECT id, total FROM orders o) x ORDER BY total DESC LIMIT 2": {"o": 8},
    # Co-located tables within a larger join, and aggregates below a join.
    f"SELECT u.mail {JOIN} JOIN line l ON l.order_id = o.id WHERE l.amount > o.total - 1": {"l, o": 12, "u": 6},
    "SELECT c.name, SUM(order_id), AVG(n), COUNT(*) FROM line l JOIN city c ON c.id = l.amount GROUP BY 1": {"l": 28, "c": 50},
    # The clock is a constant of the statement.
    "SELECT id FROM orders o WHERE day > NOW() - INTERVAL 1 DAY": {"o": 0},
    # A page of a join.
    f"SELECT o.id, u.mail {JOIN} ORDER BY o.id DESC LIMIT 5": {"o": 56, "u": 14},
}  # fmt: skip


@pytest.mark.parametrize("query", FETCHED_AT_MOST)
def test_only_the_needed_rows_are_fetched(shops: Shops, query: str) -> None:
    assert sorted(ask(shops.four, query)) == sorted(ask(shops.one, query))
    fetched: Counter[str] = Counter()
    for names, count in fetches(shops.four, query):
        fetched[names] += count
    assert fetched.keys() == FETCHED_AT_MOST[query].keys()
    assert fetched <= Counter(FETCHED_AT_MOST[query])


@pytest.mark.parametrize("seed", range(extent(4, 200)))
def test_a_merge_in_memory_gives_the_rows_of_the_scratch_database(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    random, merges = Random(seed), []

    def merged_or_not(*arguments: Any) -> list[Any]:
        merges.append(arguments)
        if len(merges) % 2:
            raise MustMove
        return merged(*arguments)

    monkeypatch.setattr(embedded_shards, "merged", merged_or_not)
    monkeypatch.setattr(gathering, "_run_all", lambda workers, tasks: [task() for task in tasks])  # ties come in shard order
    with closing(opened(tmp_path / "data", 4)) as instance, closing(connect(instance)) as session:
        for statement in schema_script(random):
            with suppress(SqlError):  # a shard key cannot be NULL
                ask(session, statement)
        for query in [short_query(random) for _ in range(150)]:
            assert ask(session, query) == ask(session, query), query
    assert len(merges) > 60


def test_a_key_goes_only_to_its_shard(shops: Shops) -> None:
    assert fetches(shops.four, f"SELECT u.mail {JOIN} WHERE o.id = 7") == [("o", 1), ("u", 1)]


def test_a_key_of_a_view_names_the_shard(shops: Shops) -> None:
    ((tree,),) = ask(shops.four, "EXPLAIN ANALYZE SELECT * FROM (SELECT * FROM orders) x WHERE id = 7")
    assert tree.startswith("-> Run on shard")


def test_keys_are_sent_in_batches(shops: Shops, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fauna.execute.gathering.BATCH_KEYS", 3)
    query = f"SELECT o.id {JOIN} WHERE u.city_id = 3"
    assert sorted(ask(shops.four, query)) == sorted(ask(shops.one, query))
    assert sum(rows for names, rows in fetches(shops.four, query) if names == "o") == 40


@pytest.mark.parametrize("every", [1, 20, 490, 2000])
def test_a_page_is_complete_however_few_rows_join(shops: Shops, every: int) -> None:
    query = f"SELECT o.id, 1 / 0 {JOIN} WHERE (o.id + u.id * 0) % {every} = 0 AND u.id > '0x' ORDER BY o.total DESC LIMIT 2, 4"
    assert ask(shops.four, query) == ask(shops.one, query)
    assert ask(shops.four, "SHOW COUNT(*) WARNINGS") == ask(shops.one, "SHOW COUNT(*) WARNINGS")


def test_explain_shows_the_lookups(shops: Shops) -> None:
    query = f"SELECT o.total {JOIN} WHERE u.city_id = 3 AND o.total > (SELECT AVG(total) FROM orders)"
    extras = [row[-1] for row in ask(shops.four, f"EXPLAIN {query}")]
    assert extras[0].startswith("Shards 0, 1, 2, 3; pushed: aggregate")
    assert extras[2].startswith("Shards 0, 1, 2, 3; pushed: filter; possible lookups: o.user_id = u.id")
    ((tree,),) = ask(shops.four, f"EXPLAIN ANALYZE {query}")
    assert "Fetch o from shard 0, pushed: filter, lookup: o.user_id = u.id (10 keys)" in tree


def test_gathering_too_many_rows_is_an_error_that_names_the_table(shops: Shops) -> None:
    query = f"SELECT o.total, u.mail {JOIN}"
    with pytest.raises(SqlError, match=r"more than 1999 rows .* gather_rows_max \(table `shop`.`orders`\)") as raised:
        ask(shops.four, f"SET STATEMENT gather_rows_max = 1999 FOR {query}")
    assert raised.value.errno == 1104
    assert len(ask(shops.four, f"SET STATEMENT gather_rows_max = 2000 FOR {query}")) == 2000
    assert len(ask(shops.four, "SET STATEMENT gather_rows_max = 1 FOR SELECT * FROM orders")) == 2000  # nothing is gathered


def test_a_session_cannot_count_hidden_rows_with_gather_rows_max(shops: Shops) -> None:
    for statement in (
        "CREATE TABLE note (id INT PRIMARY KEY, city_id INT)",
        "INSERT INTO note SELECT seq, seq FROM seq_1_to_40",
        "CREATE POLICY few ON note USING (city_id IN (SELECT id FROM city WHERE id < 3))",
        "ALTER TABLE note ENABLE ROW LEVEL SECURITY",
        "CREATE USER reader",
        "GRANT SELECT ON shop.* TO reader",
    ):
        ask(shops.four, statement)
    reader = Session(shops.instance, ClientInfo(9000, "reader", "localhost", "shop", account=("reader", "%")))
    found = ask(reader, "SET STATEMENT gather_rows_max = 1 FOR SELECT id FROM note ORDER BY id")
    reader.close()
    assert found == [(1,), (2,)]


def test_a_transaction_looks_up_its_own_rows(shops: Shops) -> None:
    ask(shops.four, "BEGIN")
    ask(shops.four, "INSERT INTO orders (id, user_id) VALUES (5001, 7), (5002, 7), (5003, 7)")
    assert ask(shops.four, f"SELECT COUNT(*) {JOIN} WHERE u.id = 7") == [(7,)]
    ask(shops.four, "ROLLBACK")


def test_for_update_locks_rows_whose_subquery_matches_on_another_shard(shops: Shops) -> None:
    other = connect(shops.instance, "shop")
    ask(shops.four, "BEGIN")
    locked = ask(shops.four, "SELECT id FROM user WHERE id IN (SELECT user_id FROM orders WHERE id <= 12) FOR UPDATE")
    free = ask(other, "SELECT id FROM user WHERE id <= 14 FOR UPDATE SKIP LOCKED")
    ask(shops.four, "ROLLBACK")
    other.close()
    assert (len(locked), sorted(free)) == (12, [(1,), (14,)])


COLUMNS = {
    "tiny": "tinyint unsigned", "small": "int", "big": "bigint", "ubig": "bigint unsigned", "bits": "bit(8)", "bits64": "bit(64)",
    "price": "decimal(10,2)", "whole": "decimal(5,0)", "wide": "decimal(40,6)", "y": "year", "t0": "time", "t3": "time(3)",
    "d": "date", "dt": "datetime", "dt6": "datetime(6)", "ts": "timestamp null", "ts3": "timestamp(3) null",
    "fixed": "char(10)", "word": "varchar(20)", "label": "enum('b','','A','2026-01-01')", "flags": "set('a','b')",
    "uword": "varchar(20) collate utf8mb4_unicode_ci", "ufixed": "char(10) collate utf8mb4_unicode_ci",
    "exact": "varchar(20) collate utf8mb4_bin", "nopad": "varchar(20) collate utf8mb4_nopad_bin",
    "raw": "varbinary(10)", "raw3": "binary(3)", "u": "uuid",
}  # fmt: skip
NUMBERS = ["0", "1", "1.00", "2", "1.5", "1.50", "200", "-1", "255"]
TIMES = ["2026-01-01", "2026-01-01 00:00:00", "2026-01-01 00:00:00.500000", "2026-01-02 10:00:00", "10:00:00", "10:00:00.5"]
WORDS = ["", "a", "A", "a ", "b", "a,b", "ä", "ß", "ss", "\0", "a\0\0", "2026-01-01", "550E8400-E29B-41D4-A716-446655440000"]


@pytest.fixture
def table(session: Session) -> Table:
    run_on(session, "SET sql_mode = ''")  # what does not fit is stored as something that does: more values
    columns = ", ".join(f"{name} {text}" for name, text in COLUMNS.items())
    run_on(session, f"CREATE TABLE t (id INT PRIMARY KEY, {columns})")
    for at, value in enumerate([*NUMBERS, *TIMES, *WORDS]):
        literal = value if value in NUMBERS else "'" + value.replace("\0", "\\0") + "'"
        for name in COLUMNS:
            if name == "u" and len(value) != 36:
                continue
            number = at * len(COLUMNS) + list(COLUMNS).index(name)
            run_on(session, f"INSERT INTO t (id, {name}) VALUES ({number}, {literal})")
    found = session.instance.storage.catalog.relation("d", "t")
    assert isinstance(found, Table)
    return found


def test_equal_by_sql_means_one_slot(session: Session, table: Table) -> None:
    """Values that are equal in a join must hash to one shard, for each pair of column types that the engine compares."""
    compared = unequal_slots = 0
    slots = {column.name: slot_function([column], casefold_key) for column in table.columns}
    for a, b in product(table.columns, repeat=2):
        if a.name == "id" or b.name == "id" or comparison_class(a) != comparison_class(b):
            continue
        for left, right in rows(session, f"SELECT x.{a.name}, y.{b.name} FROM t x JOIN t y ON x.{a.name} = y.{b.name}"):
            assert slots[a.name]((left,)) == slots[b.name]((right,)), (a.name, left, b.name, right)
            compared += left != right
        unequal_slots += len({slots[a.name](row) for row in rows(session, f"SELECT {a.name} FROM t")}) > 1
    assert compared > 100, "values that are stored differently and are equal were among them"
    assert unequal_slots > 50


@pytest.mark.parametrize(
    "query",
    [
        "SELECT id FROM user WHERE id <= 120 ORDER BY city_id",
        "SELECT id FROM user WHERE id <= 120 ORDER BY city_id DESC",
        "SELECT id FROM orders WHERE id <= 120 ORDER BY day DESC",
        "SELECT order_id, n FROM line WHERE order_id <= 60 ORDER BY amount",
        "SELECT id, n FROM orders JOIN line ON order_id = id WHERE id <= 60 ORDER BY day",
        "SELECT user_id FROM orders WHERE user_id <= 120 GROUP BY user_id ORDER BY COUNT(*)",
        "SELECT DISTINCT day, user_id FROM orders WHERE user_id <= 120 ORDER BY day",
    ],
)
def test_pages_that_sort_by_equal_values_have_each_row_once(shops: Shops, query: str) -> None:
    paged = [row for start in range(0, 120, 7) for row in rows(shops.four, f"{query} LIMIT {start}, 7")]
    assert len(set(paged)) == 120 and paged == rows(shops.four, f"{query} LIMIT 120")


def test_the_first_of_equal_values_is_the_oldest_row(shops: Shops) -> None:
    assert rows(shops.four, "SELECT id FROM orders ORDER BY day LIMIT 3") == [(1,), (2,), (3,)]
