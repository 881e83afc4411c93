"""The 0900 and uca1400 collations have the weights of MySQL and MariaDB, and columns of an earlier revision keep theirs."""

from __future__ import annotations

import hashlib
import random
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from fauna.catalog.collation_revisions import REVISED
from fauna.errors import SqlError
from fauna.execute.engine import configure
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.sql.runtime.collation import compare, contractions_of, like, sort_key
from fauna.sql.runtime.collation_in_c import collation_in_c
from fauna.sql.runtime.index_bounds import HIGH, LOW, like_bound
from fauna.verification.broken_keys import find_broken_keys

MYSQL, MARIADB = "utf8mb4_0900_ai_ci", "utf8mb4_uca1400_ai_ci"
CONTRACTING = "lLł·\u0387иИӥй\u0306\u0301 aเแกขอ\u0cc6\u0cc2\u0cd5\u0fb2\u0f71\u0f80\u0f72"


class Database:
    def __init__(self, directory: Path, shards: int = 1) -> None:
        self._node = Instance.open(directory, Settings(shards=shards))
        self._session = Session(self._node, ClientInfo(connection_id=1, user="root", host="localhost", database=None))
        self(f"CREATE DATABASE IF NOT EXISTS d COLLATE {MYSQL}")
        self("USE d")

    def __call__(self, text: str) -> list[tuple[Any, ...]]:
        result: Any = self._session.execute(text, inline=False)
        if result.durable is not None:
            result.durable.wait()
        return [tuple(row) for row in result.rows] if result.columns else []

    def close(self) -> None:
        self._session.close()
        self._node.close()


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Database]:
    with closing(Database(tmp_path_factory.mktemp("uca") / "data")) as made:
        yield made


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        (f"'Київ' = 'Киів' COLLATE {MYSQL}", 1),
        (f"'и\u0306' = 'й' COLLATE {MYSQL}", 0),
        (f"'a ' = 'a' COLLATE {MYSQL}", 0),
        (f"'Київ' LIKE '%і_' COLLATE {MYSQL}", 1),
        (f"CAST('ї' AS CHAR CHARACTER SET utf8mb4) COLLATE {MYSQL} IN ('x', 'і')", 1),
        ("HEX(WEIGHT_STRING('l·' COLLATE utf8mb4_0900_as_cs))", "1D77028B000000200020000000020002"),
        ("HEX(WEIGHT_STRING('你a' COLLATE utf8mb4_0900_as_ci))", "FB40CF601C47000000200020"),
        ("HEX(WEIGHT_STRING('你a' COLLATE utf8mb4_0900_bin))", "E4BDA061"),
        (f"'и\u0306' = 'й ' COLLATE {MARIADB}", 1),
        (f"'เก' < 'ข' COLLATE {MARIADB}", 1),
        ("HEX(WEIGHT_STRING('l·' COLLATE utf8mb4_uca1400_as_cs))", "21B00020011800020002"),
    ],
)
def test_values_of_the_real_servers(run: Database, expression: str, expected: object) -> None:
    assert run(f"SELECT {expression}") == [(expected,)]


def test_every_source_of_a_collation_has_the_exact_weights_and_the_public_name(run: Database) -> None:
    run(f"SET NAMES utf8mb4 COLLATE {MYSQL}")
    run(f"CREATE TABLE t (a VARCHAR(9) UNIQUE, b ENUM('ї') COLLATE {MYSQL}, c TEXT COLLATE {MARIADB}, FULLTEXT (a))")
    run("CREATE TABLE copied AS SELECT a, 'ї' AS b FROM t")
    run("CREATE VIEW v AS SELECT a, 'ї' = 'і' AS same FROM t")
    run("CREATE FUNCTION f(p CHAR(1)) RETURNS CHAR(1) BEGIN DECLARE x CHAR(1) DEFAULT 'ї'; RETURN IF(p = x, p, '-'); END")
    run("INSERT INTO t VALUES ('Київ', 'і', '')")
    run("SET @text = 'ї'")
    found = run("SELECT same, f('і') = 'ї', @text = 'і', 'ї' = 'і', COLLATION(a) FROM v WHERE MATCH (a) AGAINST ('Киів')")
    assert found == [(1, 1, 1, 1, MYSQL)]
    assert run("EXECUTE IMMEDIATE 'SELECT ? = ?' USING 'ї', 'і'") == [(1,)]
    with pytest.raises(SqlError, match="Duplicate entry"):
        run("INSERT INTO t (a) VALUES ('Киів')")
    with pytest.raises(SqlError, match=rf"\({MYSQL},IMPLICIT\) and \({MARIADB},IMPLICIT\)"):
        run("SELECT a = c FROM t")
    with pytest.raises(SqlError, match="Unknown collation"):
        run(f"SELECT 'a' COLLATE {REVISED[MYSQL]}")
    shows = ["CREATE TABLE t", "CREATE TABLE copied", "CREATE VIEW v", "CREATE FUNCTION f", "FULL COLUMNS FROM v", "VARIABLES"]
    tables = ["columns", "tables", "routines", "parameters", "views"]
    for text in [*(f"SHOW {each}" for each in shows), *(f"SELECT * FROM information_schema.{each}" for each in tables)]:
        assert "_v2_" not in str(run(text)), text


def test_contractions_in_c_in_keys_and_in_index_ranges() -> None:
    name, random_ = REVISED[MARIADB], random.Random(3)
    order, key, in_c, contractions = compare(name), sort_key(name), collation_in_c(name), contractions_of(name)
    assert contractions is not None
    texts = ["".join(random_.choices(CONTRACTING, k=random_.randrange(5))) for _ in range(1500)]
    for text in [*texts, *contractions.weights]:
        other = text[: random_.randrange(4)] + random_.choice(texts)[:2]
        assert order(text, other) == (key(text) > key(other)) - (key(text) < key(other))
        assert in_c is None or (in_c.key(text), in_c.compare(text, other)) == (key(text), order(text, other))
    for pattern in {text[:size] + end for text in texts[:60] for size, end in ((1, "%"), (2, "%"), (3, ""))}:
        low, high = (like_bound(pattern, "\\", name, 4, side) for side in (LOW, HIGH))
        assert isinstance(low, str)
        for text in filter(like(name, pattern), texts):
            assert order(low, text) <= 0 and (not isinstance(high, str) or order(text, high) <= 0), (pattern, text)


@pytest.mark.parametrize(
    ("name", "digest"),
    [
        ("utf8mb4_0900_ai_ci", "23f8eb35cdca"),
        ("utf8mb4_0900_as_cs", "f7107a4f5a0d"),
        ("utf8mb4_uca1400_ai_ci", "2178d22fb519"),
        ("utf8mb4_0900_v2_as_cs", "5409a951226c"),
        ("utf8mb4_uca1400_v2_as_cs", "29d203e00f44"),
    ],
)
def test_the_weights_behind_a_stored_name_never_change(name: str, digest: str) -> None:
    text = "".join(map(chr, range(0x2100))) + CONTRACTING + "你가😀"
    assert hashlib.sha256(sort_key(name)(text)).hexdigest()[:12] == digest


def test_columns_of_the_earlier_revision_keep_every_row(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    names = ["Київ", "Киів", "เก", "ข", "a", "b"]  # the first two are equal in the current revision
    with monkeypatch.context() as earlier_release:
        earlier_release.delitem(REVISED, MYSQL)
        with closing(Database(tmp_path, 2)) as run:
            run("CREATE TABLE city (name VARCHAR(9) PRIMARY KEY)")
            run("CREATE TABLE word (id INT PRIMARY KEY, w VARCHAR(9), KEY (w))")
            for number, name in enumerate(names):
                run(f"INSERT INTO city VALUES ('{name}')")
                run(f"INSERT INTO word VALUES ({number}, '{name}')")
            definition = run("SHOW CREATE TABLE city")
    with closing(Database(tmp_path, 2)) as run:
        assert run("SHOW CREATE TABLE city") == definition
        run(f"SET NAMES utf8mb4 COLLATE {MYSQL}")
        run(f"CREATE TABLE street (city VARCHAR(9) COLLATE {MYSQL}, FOREIGN KEY (city) REFERENCES city (name))")
        run(f"ALTER TABLE city MODIFY name VARCHAR(20) COLLATE {MYSQL}")
        for name in names:
            run(f"INSERT INTO street VALUES ('{name}')")
            assert run(f"SELECT name FROM city WHERE name = '{name}'") == [(name,)]
            assert run(f"SELECT name FROM city WHERE name = '{name}' COLLATE {MYSQL}") == [(name,)]
        run(f"ALTER TABLE word CONVERT TO CHARACTER SET utf8mb4 COLLATE {MYSQL}")
        assert run("SELECT id FROM word WHERE w = 'Київ' ORDER BY id") == [(0,), (1,)]
        for tables in ("city STRAIGHT_JOIN word", "word STRAIGHT_JOIN city"):
            assert run(f"SELECT COUNT(*) FROM {tables} ON w = name") == [(len(names),)]
    findings = find_broken_keys(tmp_path, configure, lambda *_: None)
    assert [(each.kind, each.table) for each in findings] == [("weights", "`d`.`city`"), ("weights", "`d`.`street`")]


def test_definitions_compare_literals_with_the_current_weights(tmp_path: Path) -> None:
    with closing(Database(tmp_path)) as run:
        bounds = "PARTITION a VALUES LESS THAN ('é'), PARTITION b VALUES LESS THAN ('zz')"
        run(
            f"CREATE TABLE t (k VARCHAR(9), g INT AS (k < 'm') STORED, CHECK (k < 'zz')) PARTITION BY RANGE COLUMNS (k) ({bounds})"
        )
        run("INSERT INTO t (k) VALUES ('₹'), ('z')")
        run("ALTER TABLE t DROP PARTITION b")
        assert run("SELECT * FROM t") == [("₹", 1)]
