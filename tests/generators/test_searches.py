"""Searches cover every row that a statement reads, and those of ordinary statements cover little else."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

from fauna.execute.engine import COMPILER
from fauna.ir.expressions import DIRECT_MAX
from fauna.ir.row_statements import DeleteDuplicates, ReadEqual, ReadKey
from fauna.parser import parse
from fauna.plan.searches import searches_of, whole
from fauna.session.binding import bind
from fauna.session.session import Session
from fauna.shard.searches import Search
from fauna.shard.sqlite.compile.statements import SqliteDialect
from fauna.sqltypes import INT_TYPE
from tests.extent import extent
from tests.generators import searches
from tests.generators.searches import UUIDS, Oracle, Statements, compiled

SHOP = (
    "CREATE TABLE cart (id INT PRIMARY KEY, owner VARCHAR(20) UNIQUE, total INT)",
    "CREATE TABLE line (cart INT, item INT, price INT, PRIMARY KEY (cart, item))",
    "CREATE TABLE item (id INT PRIMARY KEY, kind INT, name TEXT, FULLTEXT (name))",
    "CREATE TABLE person (id INT PRIMARY KEY, mail VARCHAR(20) ENCRYPTED DETERMINISTIC UNIQUE, note TEXT ENCRYPTED)",
    "CREATE VIEW sums AS SELECT cart, SUM(price) AS price FROM line GROUP BY cart",
    "CREATE SEQUENCE numbers",
    "CREATE FUNCTION one() RETURNS INT RETURN 1",
)


@pytest.fixture(scope="module")
def directory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("searches") / "data"


@pytest.fixture(scope="module")
def session(directory: Path) -> Iterator[Session]:
    with searches.database(directory, *searches.SCHEMA, *SHOP) as opened:
        yield opened


@pytest.fixture(scope="module")
def oracle(session: Session, directory: Path) -> Oracle:
    return searches.oracle_of(session, directory)


def test_every_change_that_alters_a_result_matches_a_search(tmp_path: Path) -> None:
    counts = searches.run(tmp_path / "data", 1, extent(3000, 30_000))
    assert min(counts["altered"], counts["probe"], counts["bound"]) > 5 and counts["apart"] > counts["covered"], counts


@pytest.mark.long
def test_a_million_changes(tmp_path: Path) -> None:
    assert searches.run(tmp_path / "data", 2, 1_000_000)["altered"] > 50_000


def described(session: Session, search: Search) -> str:
    table = session.storage.catalog.table_by_id(int(search.table[1:]))
    names = {column.physical: column.name for column in table.columns} | {"_rowid": "rowid"}
    parts = [table.name, *[f"{names[name]}=" for name in search.columns], "unique" * search.is_unique]
    parts += [f"{names[name]}?" for name in search.confirm.columns] if search.confirm else []
    parts += [f"{names[name]}<" for name in search.probe.columns] if search.probe else []
    return " ".join(filter(None, [*parts, "bound" * bool(search.bound), "skips" * search.skips]))


# `x=` is among the columns, `x?` is confirmed, `x<` is probed.
NARROW = {
    "SELECT * FROM a WHERE id = '1'": "a id= unique",
    "SELECT * FROM a WHERE nu = 18446744073709551615 AND nd = 1.5 AND nw = 2 AND nf = 1": "a nd= nw= nf= nu=",
    f"SELECT * FROM a WHERE s = 'x' AND sx = 'x' AND se = 'a' AND d = '2020-01-01' AND u = {UUIDS[0]}": "a s= sx= se= d= u=",
    "SELECT * FROM b WHERE id = 1 AND n = 5 AND nk <=> 2": "b nk= id= unique n?",
    "SELECT * FROM c WHERE d = '2020-01-01' AND nu = 1": "c nu= d= unique",
    "SELECT * FROM c WHERE s = 'x' COLLATE utf8mb4_bin": "c s?",
    "SELECT * FROM a WHERE id IN (1, 2) OR n IS NULL": "a id? n?",
    "SELECT * FROM a WHERE s LIKE 'x%' AND dt < NOW() - INTERVAL 1 DAY AND CRC32(n) = 1": "a s? dt?",
    "SELECT * FROM a WHERE sx = UNHEX(REPLACE('0-1', '-', '')) AND s = MD5('x') AND n > UNIX_TIMESTAMP()": "a sx? s? n?",
    "SELECT * FROM v WHERE id = 1": "a id= unique n?",
    "SELECT * FROM sums WHERE cart = 1": "line cart=",
    "SELECT * FROM person WHERE mail = 'x'": "person mail?",
    "WITH k AS (SELECT * FROM cart) SELECT * FROM k WHERE id = 1": "cart id= unique",
    "SELECT * FROM line l JOIN cart c ON c.id = l.cart WHERE l.cart = 1": "cart id= unique; line cart=",
    "SELECT * FROM cart c LEFT JOIN line l ON l.cart = c.id WHERE c.id = 1 AND l.price IS NULL": "cart id= unique; line cart=",
    "SELECT * FROM cart c LEFT JOIN line l ON l.cart = c.id AND c.id = 1": "line cart=; cart",
    "SELECT * FROM item i JOIN line l ON l.item = i.id JOIN cart c ON c.id = l.cart WHERE owner = 'x' AND kind = 1": (
        "cart owner= unique; line cart<; item kind= id<"
    ),
    "SELECT * FROM line l JOIN item i ON i.id = l.item": "line; item id<",
    "SELECT * FROM item WHERE id IN (SELECT item FROM line WHERE cart = 1)": "line cart=; item id<",
    "SELECT * FROM line WHERE cart = 1 AND item IN (SELECT id FROM item)": "line cart=; item id<",
    "SELECT * FROM line WHERE cart = (SELECT id FROM cart WHERE owner = 'x')": "cart owner= unique; line cart<",
    "UPDATE cart c SET total = (SELECT SUM(price) FROM line WHERE cart = c.id) WHERE id = 1": "cart id= unique; line cart=",
    "UPDATE cart c SET total = (SELECT SUM(price) FROM line WHERE cart = c.id) WHERE owner = 'x'": "cart owner= unique; line cart<",
    "SELECT item FROM line WHERE cart = 1 ORDER BY item LIMIT 1 FOR UPDATE": "line cart= bound",
    "SELECT MIN(item) FROM line WHERE cart = 1": "line cart= bound",
    "SELECT COALESCE(MAX(item), 0) + 1 FROM line WHERE cart = 1": "line cart= bound",
    "SELECT * FROM cart c JOIN line l ON c.id = l.cart ORDER BY l.cart, l.item LIMIT 1": "line bound; cart id<",
    "SELECT * FROM cart WHERE id = (SELECT MAX(cart) FROM line)": "line bound; cart id<",
    "SELECT * FROM cart JOIN (SELECT 1 AS id UNION ALL SELECT 2) x USING (id)": "cart id?",
    "SELECT * FROM item WHERE kind = 1 LIMIT 1 FOR UPDATE SKIP LOCKED": "item kind= skips",
    "UPDATE item SET kind = kind + 1 WHERE kind = 1 ORDER BY id LIMIT 5": "item kind= bound",
    "DELETE FROM line LIMIT 1000": "line bound",
    "SELECT id FROM item WHERE id = 1 ORDER BY MATCH (name) AGAINST ('word')": "item id= unique; item",
}


@pytest.mark.parametrize("text", NARROW)
def test_an_ordinary_statement_has_narrow_searches(session: Session, text: str) -> None:
    for _, made, _ in compiled(session, text)[:1]:
        found = [described(session, search) for search in made.searches()]
        assert [sorted(each.split()) for each in found] == [sorted(each.split()) for each in NARROW[text].split("; ")], found


def test_a_search_uses_the_stored_columns_behind_computed_ones(session: Session) -> None:
    ((_, virtual, _),), ((_, encrypted, _),) = compiled(session, "SELECT nv FROM a"), compiled(session, "SELECT note FROM person")
    assert virtual.searches()[0].uses == {"c2", "c3"}
    assert encrypted.searches()[0].uses == {"c1", "c3"}


def test_a_reference_that_is_not_understood_covers_its_table(session: Session) -> None:
    ((typed, _, _),) = compiled(session, "SELECT n FROM a WHERE id = 1")
    emitted = SqliteDialect().statement(typed)
    unknown = replace(emitted.references[0], alias="other")
    found = searches_of(SqliteDialect(), typed, emitted._replace(references=[*emitted.references, unknown]))
    assert found[1:] == (whole(unknown.table),) and len(found[1].uses) == len(unknown.table.columns) - 1


def test_a_limit_without_an_order_covers_the_rows_found_and_no_later_ones(session: Session, oracle: Oracle) -> None:
    random, bounded = Random(1), 0
    source = Statements(random)
    for _ in range(extent(100, 5000)):
        text = f"SELECT id, nk, {source.name()} FROM {random.choice('abc')} t {source.where(['t'], (), 2)} LIMIT 2"
        ((_, made, params),) = compiled(session, text)
        oracle.fill(random)
        (search,), found = made.searches(), oracle.result(made.sql, params) or Counter()
        for row in oracle.rows(search.table):
            if any(each[:2] == (row["c1"], row["c3"]) for each in found):
                assert oracle.matches(search, params, row), text
                if search.bound is not None and found.total() == 2:
                    assert not oracle.matches(search, params, row | dict.fromkeys(("_rowid", "c1", "c3"), 1000)), text
                    bounded += 1
    assert bounded > 10


def test_packed_parameters_are_confirmed(session: Session, oracle: Oracle) -> None:
    text = f"SELECT 1 FROM a WHERE CRC32(n IN ({', '.join(['n + ?'] * DIRECT_MAX)})) AND id = ? AND nk > ?"
    args = [*[0] * DIRECT_MAX, 3, 2]
    made = bind(session, parse(text, 0), (INT_TYPE,) * len(args), args).statement
    params = made.params.build(args, session.supply)
    (search,), row = made.searches(), oracle.new_row(Random(1), made.tables[0])
    assert len(params) == DIRECT_MAX + 1
    found = [oracle.matches(search, params, row | {"c1": id, "c3": nk}) for id, nk in ((3, 3), (3, 2), (2, 3))]
    assert found == [True, False, False]


def test_a_lookup_by_key_matches_exactly_the_rows_that_it_finds(session: Session, oracle: Oracle) -> None:
    random = Random(1)
    tables = [table for table in session.storage.catalog.tables() if table.name in searches.TABLES]
    for table, key in [(each, index) for each in tables for index in each.indexes if index.parts[0].column != "nv"] * 10:
        columns = tuple(table.by_name[part.column] for part in key.parts)
        oracle.fill(random)
        given = oracle.new_row(random, table.physical)
        values = [given[column.physical] for column in columns]
        for lookup in (ReadKey(table, key), ReadEqual(table, columns, tuple((table, column) for column in columns))):
            (search,) = COMPILER.lookup_searches(lookup)
            matched = [(next(iter(row.values())),) for row in oracle.rows(table.physical) if oracle.matches(search, values, row)]
            assert Counter(matched) == oracle.result(COMPILER.row_statement(lookup), values)
            assert search.is_unique == key.unique
        (reversed_,) = COMPILER.lookup_searches(DeleteDuplicates(table, (key,), columns[::-1], compares=False))
        assert all(columns[::-1][place].physical == name for name, place in zip(reversed_.columns, reversed_.places, strict=True))


@pytest.mark.parametrize(
    ("value", "is_pure", "calls"),
    [
        *[(each, True, False) for each in ("n + 1", "NOW()", "RAND()", "UUID()", "@x", "LAST_INSERT_ID()", "LASTVAL(numbers)")],
        *[(each, False, False) for each in ("@x := n", "RAND(1)", "SLEEP(n)", "GET_LOCK(s, 0)", "LAST_INSERT_ID(n)")],
        ("(SELECT NEXTVAL(numbers))", False, False),
        ("one()", False, True),
        ("'routine_ uv_set( t1'", True, False),
    ],
)
def test_a_statement_knows_its_effects(session: Session, value: str, is_pure: bool, calls: bool) -> None:
    ((_, made, _),) = compiled(session, f"SELECT {value} FROM a")
    assert (made.is_pure, made.calls, len(made.tables)) == (is_pure, calls, 1)
