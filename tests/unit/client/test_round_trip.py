"""Any value that a client can bind comes back as it went: embedded, over the protocol, and on MariaDB."""

from __future__ import annotations

import contextlib
import random
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from fauna import database
from fauna.link.exceptions import Error
from tests.harness import faunadb

TEXT = st.text(st.characters(exclude_categories=("Cs",)), max_size=40)
TIMES = st.timedeltas(-timedelta(hours=838, minutes=59, seconds=59), timedelta(hours=838, minutes=59, seconds=59))
ROW = st.tuples(
    st.none() | st.integers(-(2**63), 2**63 - 1),
    st.none() | st.integers(0, 2**64 - 1),
    st.none() | st.decimals(allow_nan=False, allow_infinity=False, places=9, min_value=-(10**20), max_value=10**20),
    st.none() | st.floats(allow_nan=False, allow_infinity=False, allow_subnormal=False).map(lambda value: value + 0.0),
    st.none() | TEXT,
    st.none() | st.binary(max_size=40),
    st.none() | st.dates(date(1000, 1, 1)),
    st.none() | st.datetimes(datetime(1000, 1, 1)),
    st.none() | TIMES,
)
TABLE = """CREATE TABLE r (id INT AUTO_INCREMENT PRIMARY KEY, i BIGINT, u BIGINT UNSIGNED, n DECIMAL(40,9), f DOUBLE, s VARCHAR(200),
    b VARBINARY(200), d DATE, t DATETIME(6), ti TIME(6))"""
INSERT = f"INSERT INTO r VALUES (NULL{', %s' * 9})"


def test_bound_values_come_back(db: database.Database) -> None:
    db.execute(TABLE)

    @given(ROW)
    @settings(max_examples=60, deadline=None, suppress_health_check=list(HealthCheck), database=None)
    def holds(row: tuple[Any, ...]) -> None:
        number = db.query(INSERT, row).lastrowid
        bound = tuple(db.query("SELECT i, u, n, f, s, b, d, t, ti FROM r WHERE id = %s", (number,))[0])
        assert bound == row
        assert [type(value) for value in bound] == [type(value) for value in row]
        assert tuple(db.query(f"SELECT i, u, n, f, s, b, d, t, ti FROM r WHERE id = {number}")[0]) == row
        for column, value in zip(("i", "u", "n", "b", "d", "t", "ti"), (row[i] for i in (0, 1, 2, 5, 6, 7, 8)), strict=True):
            found = db.query(f"SELECT COUNT(*) FROM r WHERE id = %s AND {column} <=> %s", (number, value)).scalar()
            assert found == 1, (column, value)

    holds()


def test_decimals_are_exact(db: database.Database) -> None:
    assert db.query("SELECT %s + %s", (Decimal("0.1"), Decimal("0.2"))).scalar() == Decimal("0.3")
    assert db.query("SELECT %s = 0.3", (Decimal("0.1") + Decimal("0.2"),)).scalar() == 1


@pytest.mark.parametrize("days", [35, -40])
def test_a_duration_beyond_the_range_of_time_is_not_stored(db: database.Database, days: int) -> None:
    if "FaunaDB" not in db.query("SELECT VERSION()").scalar():
        pytest.skip("MariaDB cuts such a parameter to 838:59:59")
    db.execute("CREATE TABLE durations (t TIME)")
    for _ in range(4):
        db.execute("INSERT INTO durations VALUES (%s)", (timedelta(days=34),))
    with pytest.raises(Error, match="1292"):
        db.execute("INSERT INTO durations VALUES (%s)", (timedelta(days=days),))


def test_pandas_timestamps(db: database.Database) -> None:
    pandas = pytest.importorskip("pandas")
    db.execute("CREATE TABLE moments (at DATETIME(6))")
    for _ in range(4):
        db.execute("INSERT INTO moments VALUES (%s)", (pandas.Timestamp("2024-01-02 03:04:05.123456789"),))
        db.execute("INSERT INTO moments VALUES (%s)", (pandas.NaT,))
    assert db.query("SELECT COUNT(*) FROM moments WHERE at IS NULL").scalar() == 4
    assert db.query("SELECT COUNT(*) FROM moments WHERE at = '2024-01-02 03:04:05.123456'").scalar() == 4


def test_numpy_scalars(db: database.Database) -> None:
    numpy, pandas = pytest.importorskip("numpy"), pytest.importorskip("pandas")
    pairs = [
        (numpy.int8(-1), -1), (numpy.uint64(2**64 - 1), 2**64 - 1), (numpy.True_, 1), (numpy.float32(0.5), 0.5), (numpy.str_("é"), "é"),
        (numpy.longdouble(2), 2.0), (numpy.datetime64("2024-02-29"), date(2024, 2, 29)), (numpy.datetime64("NaT", "ns"), None),
        (numpy.datetime64("1969-01-01T01:02:03.000004999"), datetime(1969, 1, 1, 1, 2, 3, 4)), (pandas.NA, None),
        (numpy.timedelta64(-5000, "ns"), timedelta(microseconds=-5)), (pandas.Timedelta(hours=30), timedelta(hours=30)),
    ]  # fmt: skip
    for value, plain in pairs:
        assert db.query("SELECT %(v)s", {"v": value}) == db.query(t"SELECT {value}") == db.query("SELECT %s", (plain,)), plain
    db.execute("CREATE TABLE numbers (a INT, b INT)")
    assert db.execute_many("INSERT INTO numbers VALUES (%s, %s)", numpy.arange(6).reshape(3, 2)) == 3
    assert db.query(t"SELECT b FROM numbers WHERE a IN {numpy.array([0, 4])} ORDER BY b") == [(1,), (5,)]


@pytest.mark.real_start
@pytest.mark.parametrize("zone", ["SYSTEM", "Australia/Lord_Howe", "-03:30"])
def test_a_datetime_with_a_time_zone_keeps_its_instant(zone: str, monkeypatch: pytest.MonkeyPatch) -> None:
    pandas = pytest.importorskip("pandas")
    monkeypatch.setenv("TZ", "Europe/Berlin")
    rules = {"SYSTEM": ZoneInfo("Europe/Berlin"), "-03:30": datetime.fromisoformat("2000-01-01T00-03:30").tzinfo}.get(
        zone
    ) or ZoneInfo(zone)
    dice = random.Random(zone)
    changes = [
        datetime.fromisoformat(f"{text}Z") for text in ("2024-03-31T01", "2024-10-27T01", "2024-04-06T15", "2024-10-05T15:30")
    ]
    moments = [change + timedelta(seconds=dice.uniform(-5000, 5000)) for change in changes for _ in range(8)] + changes
    moments += [datetime.fromtimestamp(dice.uniform(1e5, 5e9), UTC) for _ in range(12)]
    rows = [(m.astimezone(ZoneInfo("Asia/Kathmandu")), m if m.year < 2038 else None) for m in moments]
    expected = [
        (m.astimezone(rules).replace(tzinfo=None), stamp and stamp.replace(tzinfo=None))
        for m, (_, stamp) in zip(moments, rows, strict=True)
    ]
    server = faunadb.start() if zone == "SYSTEM" else None
    where = {"host": server.host, "port": server.port, "password": server.password} if server else {"path": ":memory:"}
    with (
        server or contextlib.nullcontext(),
        database.connect(**where, time_zone=zone, init_command="CREATE DATABASE z; USE z") as db,
    ):
        db.execute("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, wall DATETIME(6), stamp TIMESTAMP(6) NULL)")
        for wall, stamp in rows:
            db.execute("INSERT INTO t VALUES (NULL, %(wall)s, %(stamp)s)", {"wall": wall, "stamp": stamp})
        db.execute_many("INSERT INTO t VALUES (NULL, %s, %s)", rows)
        db.insert("t", pandas.DataFrame(rows, columns=["wall", "stamp"]))
        for number, (_, stamp) in enumerate(rows, 1):
            assert db.execute(t"UPDATE t SET stamp = {stamp} WHERE id = {number}") == 0
        db.execute("SET time_zone = '+00:00'")
        assert db.query("SELECT wall, stamp FROM t ORDER BY id") == expected * 3


def test_a_lone_surrogate_is_refused(db: database.Database) -> None:
    db.execute("CREATE TABLE halves (a TEXT)")
    for _ in range(4):
        with pytest.raises(Error):
            db.execute("INSERT INTO halves VALUES (%s)", ("\ud800",))
    assert db.query("SELECT COUNT(*) FROM halves").scalar() == 0


@pytest.mark.parametrize(
    "form", ["{}", "/* why */ {}", "/*!40101 {} */", "SET STATEMENT max_statement_time = 9 FOR {}", "EXECUTE IMMEDIATE '{}'"]
)
def test_a_repeated_statement_follows_the_session(db: database.Database, form: str) -> None:
    sql = "SELECT 1 || 0, HEX(?), DATABASE()"
    home = db.query(sql, ("é",))[0][2]
    for change, place, expected in (("SET sql_mode = ansi", 0, "10"), ("USE mysql", 2, "mysql"), ("SET NAMES latin1", 1, "E9")):
        db.execute(form.format(change))
        assert db.query(sql, ("é",))[0][place] == expected
    db.execute(f"USE {home}")
    db.execute("SET NAMES utf8mb4, sql_mode = DEFAULT")


def test_a_repeated_statement_follows_an_anonymous_block(db: database.Database) -> None:
    sql = "SELECT HEX(?), DATABASE(), 'é'"
    home = db.query(sql, ("é",))[0][1]
    db.execute("BEGIN NOT ATOMIC SET NAMES latin1; EXECUTE IMMEDIATE 'USE mysql'; END")
    assert tuple(db.query(sql, ("é",))[0]) == ("E9", "mysql", "é")
    db.execute(f"USE {home}")
    db.execute("SET NAMES utf8mb4")


def test_execute_many_stores_what_a_loop_would(db: database.Database) -> None:
    db.execute("CREATE TABLE looped (id INT AUTO_INCREMENT PRIMARY KEY, v INT)")
    db.execute_many("INSERT INTO looped (v) VALUES (? IN ?)", [(1, [1, 2]), (3, [1])])
    db.execute_many("INSERT INTO looped (v) VALUES (? * @@identity)", [(0,), (1,)])
    assert [row[0] for row in db.query("SELECT v FROM looped ORDER BY id")] == [1, 0, 0, 3]


def test_many_rows_of_changing_types(db: database.Database) -> None:
    db.execute("CREATE TABLE mixed (id INT AUTO_INCREMENT PRIMARY KEY, n DECIMAL(6,2), s VARCHAR(5))")
    dice, stored = random.Random(1), []
    for _ in range(3):
        rows = [(dice.choice([None, 7, Decimal("0.5"), 1.25]), dice.choice([None, "a", 12])) for _ in range(40)]
        result = db.query(
            "INSERT INTO mixed (n, s) VALUES " + ", ".join(["(?, ?)"] * 40), [value for row in rows for value in row]
        )
        assert (result.rowcount, result.lastrowid) == (40, len(stored) + 1)
        stored += [(n, s and str(s)) for n, s in rows]
    with pytest.raises(Error, match="1406.* at row 41"):
        db.execute_many("INSERT INTO mixed (n, s) VALUES (?, ?)", [*rows, (1, "too long")])
    assert db.query("SELECT n, s FROM mixed ORDER BY id") == stored


def test_a_syntax_error_with_parameters_is_listed(db: database.Database) -> None:
    with pytest.raises(Error):
        db.query("SELEC ?", (1,))
    assert [row[1] for row in db.query("SHOW ERRORS")] == [1064]


@pytest.mark.parametrize(
    "head",
    ["CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO", "ALTER EVENT e DO", "CREATE TRIGGER x AFTER INSERT ON t FOR EACH ROW"],
)
def test_a_stored_body_refuses_parameters(head: str) -> None:
    """MariaDB is no oracle here: it accepts such an event."""
    with database.connect(path=":memory:", database="d") as db, pytest.raises(Error, match=r"1064.*\?"):
        db.execute(f"{head} SET @a = ?", (1,))


def test_placeholders_without_backslash_escapes(db: database.Database) -> None:
    db.execute("CREATE TABLE paths (a TEXT, n INT, b TEXT)")
    db.execute("SET sql_mode = 'NO_BACKSLASH_ESCAPES'")
    for sql in (r"INSERT INTO paths VALUES ('C:\', ?, '%s')", r"INSERT INTO paths VALUES ('C:\', %s, '%s')"):
        db.execute(sql, (1,))
        db.execute_many(sql, [(1,), (1,)])
    assert [tuple(row) for row in db.query("SELECT * FROM paths")] == [("C:\\", 1, "%s")] * 6
    db.execute("SET sql_mode = DEFAULT")
    assert list(db.query(r"SELECT '\'%s', %s", (1,))[0]) == ["'%s", 1]
