"""The old versions of an unchanged row equal the row itself after any series of type changes, or reading them fails."""

from contextlib import closing
from random import Random

import pytest

import fauna
from fauna.errors import SqlError
from fauna.settings import Settings
from tests.extent import extent
from tests.unit.session.security.stories import Story

TEXTS = ["VARCHAR(40)", "VARCHAR(40) CHARSET latin1", "VARBINARY(40)", "CHAR(40)"]
FAMILIES = [
    (["1", "2"], ["ENUM('2','1')", "ENUM('1','2')", "SET('2','1')", "INT", "DECIMAL(5,1)", "DOUBLE", "BIT(8)", "YEAR", TEXTS[0]]),
    (["1.25", "2.5"], ["DECIMAL(5,2)", "DECIMAL(30,1)", "DOUBLE", "FLOAT", "INT", "DOUBLE(5,1)", "TIME(1)", TEXTS[0]]),
    (["Ã©", "a "], [*TEXTS, "BINARY(9)", "TEXT CHARSET utf16"]),
    (
        ["2020-01-01 23:30:00.75", "2020-07-01 00:30:00"],
        ["TIMESTAMP NULL", "TIMESTAMP(2) NULL", "DATETIME", "DATETIME(1)", "DATE", "BIGINT", TEXTS[0]],
    ),
    (
        ["123E4567E89B12D3A456426655440000", "sixteen letters."],
        ["UUID", "UUID", "BINARY(16)", "INET6", "VARBINARY(40)", TEXTS[0]],
    ),
]


@pytest.mark.parametrize("seed", range(10))
def test_old_versions_follow_each_conversion(tmp_path, seed):
    random, (values, types) = Random(seed), FAMILIES[seed % len(FAMILIES)]
    story = Story(tmp_path / "data", 1)
    with closing(story.instance):
        for _ in range(extent(5, 12)):
            done = [random.choice(types)]
            story.tell(f"""
                CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, v {done[0]})
                INSERT IGNORE INTO t VALUES (1, '{values[0]}'), (2, '{values[1]}')
                ann: SET @t = NOW(6)
            """)
            for target in random.choices(types, k=3):
                story.tell(f"SET time_zone = '{random.choice(['+00:00', '+05:00', 'Europe/Berlin'])}'")
                done += [target] * (story.answer("root", f"ALTER TABLE t MODIFY v {target}") == [])
                past = story.answer("root", "SELECT * FROM t FOR SYSTEM_TIME ALL")
                if isinstance(past, SqlError):  # the ALTER has changed a value
                    assert past.errno == 1525 and len(set(done)) > 1, done
                else:
                    assert set(past) == set(story.rows("root", "SELECT * FROM t")), done
            story.tell("""
                CREATE OR REPLACE TABLE allowed SELECT v FROM t WHERE id = 1
                CREATE POLICY p ON t USING (v IN (SELECT v FROM allowed))
                ALTER TABLE t ENABLE ROW LEVEL SECURITY
            """)
            past, present = (
                story.rows("ann", f"SELECT id FROM t {when} ORDER BY 1") for when in ("FOR SYSTEM_TIME AS OF @t", "")
            )
            assert past == present, done


@pytest.mark.parametrize(
    ("before", "old", "after", "shown"),
    [
        ("VARCHAR(9)", "'longer'", "CHAR(2)", "longer"),
        ("VARCHAR(9)", "'longer'", "BINARY(2)", b"longer"),
        ("VARCHAR(9)", "'word'", "DOUBLE", None),
        ("VARCHAR(9)", "'7b'", "INT", None),
        ("VARCHAR(9)", "'soon'", "DATE", None),
        ("INT", "-5", "INT UNSIGNED", None),
        ("INT", "-5", "BIGINT UNSIGNED", None),
        ("INT", "300", "TINYINT", 300),
        ("INT", "2", "BIT(1)", None),
        ("BIGINT UNSIGNED", "~0", "INT UNSIGNED", None),
        ("BIGINT UNSIGNED", "~0", "BIGINT", None),
        ("ENUM('a','b')", "'b'", "ENUM('a')", None),
        ("DOUBLE", "-12345", "DOUBLE(3,1) UNSIGNED", -12345),
        ("VARBINARY(9)", "x'61ff'", "VARCHAR(2)", None),
        ("DECIMAL(5,2)", "9.5", "INT", None),
        ("DATETIME", "'2020-01-01 10:00'", "DATE", None),
        ("VARCHAR(9) CHARSET latin1", "'é'", "TEXT CHARSET utf16", "é"),
        ("ENUM('a','b')", "'b'", "ENUM('b','c')", 1),
        ("ENUM('a','b')", "'b'", "VARCHAR(9)", "b"),
        ("DECIMAL(5,2)", "9.5", "DOUBLE", 9.5),
        ("FLOAT", "9.5", "VARCHAR(9)", "9.5"),
        ("DATE", "'2020-01-01'", "DATETIME", "2020-01-01 00:00:00"),
        ("DATETIME", "'1900-01-01'", "TIMESTAMP NULL", "1900-01-01 00:00:00"),
    ],
)
def test_an_old_value_is_exact_or_an_error(tmp_path, before, old, after, shown):
    story = Story(tmp_path / "data", 1)
    with closing(story.instance):
        story.tell(f"""
            CREATE TABLE t (id INT PRIMARY KEY, v {before})
            INSERT INTO t VALUES (1, {old})
            DELETE FROM t
            SET STATEMENT time_zone = '+05:00' FOR ALTER TABLE t MODIFY v {after}
            SELECT v FROM t FOR SYSTEM_TIME ALL => {1525 if shown is None else [(shown,)]}
        """)


@pytest.mark.parametrize(
    ("before", "hidden", "condition", "after"),
    [("INT", "-5", "> 0", "INT UNSIGNED"), ("CHAR(5)", "7b", "= '7'", "INT"), ("ENUM('7','b')", "b", "= '7'", "ENUM('7')")],
)
def test_a_value_that_no_longer_fits_does_not_pass_a_policy(tmp_path, before, hidden, condition, after):
    story = Story(tmp_path / "data", 4)
    with closing(story.instance):
        story.tell(f"""
            CREATE TABLE t (id INT PRIMARY KEY, v {before} NOT NULL)
            INSERT INTO t VALUES (1, '7'), (2, '{hidden}')
            CREATE POLICY p ON t USING (v {condition})
            ALTER TABLE t ENABLE ROW LEVEL SECURITY
            ann: SET @t = NOW(6), sql_mode = ''
            DELETE FROM t WHERE id = 2
            ALTER TABLE t MODIFY v {after} NOT NULL
            ann: SELECT id FROM t FOR SYSTEM_TIME AS OF @t => [(1,)]
            ann: SHOW WARNINGS => []
            ann: SELECT DISTINCT id FROM t FOR SYSTEM_TIME ALL => [(1,)]
            ann: SHOW WARNINGS => []
            ann: CALL fauna.history('t', 2) => 1032
            SELECT id FROM t FOR SYSTEM_TIME ALL WHERE v IS NULL => 1525
        """)


def test_a_binary_key_that_became_a_uuid_keeps_its_history_and_its_policy(tmp_path):
    story, key = Story(tmp_path / "data", 1), "123e4567-e89b-12d3-a456-426655440000"
    with closing(story.instance):
        story.tell(f"""
            CREATE TABLE t (id BINARY(16) PRIMARY KEY, n INT, a INET6)
            INSERT INTO t VALUES (x'{key.replace("-", "")}', 1, '::1')
            UPDATE t SET n = 2
            SET STATEMENT sql_mode = '' FOR ALTER TABLE t MODIFY id UUID, MODIFY a BIT(12)
            SELECT id, a FROM t FOR SYSTEM_TIME ALL WHERE n = 1 => [('{key}', None)]
            CREATE POLICY p ON t USING (id <> '{key}')
            ALTER TABLE t ENABLE ROW LEVEL SECURITY
            ann: SELECT n FROM t FOR SYSTEM_TIME ALL => []
            ann: CALL fauna.history('t', '{key}') => 1032
        """)
        assert len(story.rows("root", f"CALL fauna.history('t', '{key}')")) == 3


def test_a_mask_is_not_converted_to_a_number(tmp_path):
    story = Story(tmp_path / "data", 1)
    with closing(story.instance):
        story.tell("""
            CREATE TABLE t (id INT PRIMARY KEY, v VARCHAR(20) ENCRYPTED)
            INSERT INTO t VALUES (1, '7.50')
            ALTER TABLE t MODIFY v DECIMAL(6,2) ENCRYPTED
            GRANT SELECT ON t TO u
            u: SELECT v FROM d.t FOR SYSTEM_TIME ALL => [(None,), (None,)]
        """)


# Random writes and schema changes: a range of history has each recorded state exactly once.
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
