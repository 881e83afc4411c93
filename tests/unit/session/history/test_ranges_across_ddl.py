"""Random writes and schema changes: a range of history has each recorded state exactly once."""

from random import Random

import pytest

import fauna
from fauna.settings import Settings

STEPS = [
    "REPLACE INTO t (id, n) VALUES ({key}, {step})",
    "UPDATE t SET n = {step} WHERE id >= {key}",
    "DELETE FROM t WHERE id = {key}",
    "ALTER TABLE t ADD c{step} INT DEFAULT 1",
    "ALTER TABLE t ADD c{step} INT AS (n + 1) VIRTUAL",
    "ALTER TABLE t ADD c{step} INT AS (n + 1) STORED",
    "ALTER TABLE t ADD c{step} INT FIRST, ADD d{step} INT AS (n), ADD e{step} INT",
    "ALTER TABLE t DROP IF EXISTS c{earlier}",
    "ALTER TABLE t DROP IF EXISTS c{earlier}, ADD c{step} INT",
    "ALTER TABLE t ADD INDEX i{step} ((n + {step}))",
    "ALTER TABLE t ADD UNIQUE i{step} (n, id)",
    "ALTER TABLE t DROP INDEX IF EXISTS i{earlier}",
    "ALTER TABLE t ADD CHECK (n < {step} + 999)",
    "ALTER TABLE t MODIFY n BIGINT",
    "ALTER TABLE t FORCE",
    "RENAME TABLE t TO u, u TO t",
]


@pytest.mark.parametrize("seed", [0, 1, *[pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 12)]])
def test_a_range_has_every_state_once(tmp_path, seed):
    random, states = Random(seed), {}

    def connect():
        return fauna.database.connect(path=tmp_path, database="d", settings=Settings(data=tmp_path, shards=1 + seed % 2))

    def rows(source):
        return sorted((row.id, row.n) for row in db.query(f"SELECT id, n FROM t {source}"))

    with connect() as db:
        db.execute(f"CREATE TABLE t (id {random.choice(['INT', 'CHAR(1)'])} PRIMARY KEY, n INT)")
        db.execute("INSERT INTO t SELECT seq, 0 FROM seq_1_to_5")
        for step in range(25):
            db.execute(
                random.choice(STEPS).format(step=step, key=random.randint(1, 6), earlier=max(0, step - random.randint(1, 2)))
            )
            states[f"'{db.query('SELECT NOW(6)').scalar()}'"] = rows("")
    with connect() as db:
        for at, expected in states.items():
            for clause in (f"AS OF {at}", f"BETWEEN {at} AND {at}", f"ALL WHERE row_start <= {at} AND row_end > {at}"):
                assert rows(f"FOR SYSTEM_TIME {clause}") == expected, clause


@pytest.mark.parametrize("shards", [1, 2])
@pytest.mark.parametrize(
    ("added", "later"),
    [("VARCHAR(9) NOT NULL DEFAULT 'legacy'", "ALTER c SET DEFAULT 'new'"), ("INT NOT NULL DEFAULT 7", "ALTER c DROP DEFAULT"),
     ("INT", "MODIFY c INT DEFAULT 5"), ("INT NOT NULL", "MODIFY c VARCHAR(9) DEFAULT 'x'"),
     ("DECIMAL(5,2) DEFAULT 1.5", "MODIFY c DECIMAL(30,4) DEFAULT 2"), ("ENUM('a','b') DEFAULT 'b'", "MODIFY c ENUM('b','a')"),
     ("ENUM('a','b') NOT NULL", "MODIFY c TEXT"), ("DATE DEFAULT '2020-01-02'", "MODIFY c DATETIME(3) FIRST"),
     ("BIGINT UNSIGNED DEFAULT 18446744073709551615", "MODIFY c VARCHAR(30)"), ("BIT(8) DEFAULT 65", "MODIFY c INT")],
)  # fmt: skip
def test_versions_before_a_column_keep_the_value_that_it_was_filled_with(tmp_path, shards, added, later):
    with fauna.database.connect(path=tmp_path, database="d", settings=Settings(data=tmp_path, shards=shards)) as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
        for sql in (
            "INSERT INTO t VALUES (1, 1)",
            "UPDATE t SET n = 2",
            f"ALTER TABLE t ADD c {added}",
            f"ALTER TABLE t {later}",
        ):
            db.execute(sql)
        current = db.query("SELECT c FROM t").scalar()
        assert {(row.n, row.c) for row in db.query("SELECT n, c FROM t FOR SYSTEM_TIME ALL")} == {(1, current), (2, current)}
