"""Rows of VALUES that C reads are stored as those that Python reads."""

from __future__ import annotations

import math
import random
from contextlib import AbstractContextManager
from decimal import Decimal
from functools import partial
from typing import Any, Final
from unittest import mock

import pytest

from fauna import database, native
from fauna.errors import SqlError
from fauna.execute.bulk_insert import BulkRows
from fauna.scheduler.blocking_calls import BlockingCalls
from fauna.session.session import Session
from fauna.shard.sqlite.transactions.image import Image
from tests.extent import extent
from tests.unit.session.conftest import rows

COLUMNS: Final = {
    "a": ("TINYINT", ("0", "-128", "127", "128", "'12'", "' 3'", "NULL", "1.5")),
    "b": ("BIGINT UNSIGNED", ("0", "9223372036854775807", "9223372036854775808", "-1", "'7'")),
    "c": ("DECIMAL(8,3)", ("1", "-12.5", "99999.999", "100000", "1.2345", "'3.25'", "0.000", "-0.0")),
    "d": ("DOUBLE", ("1", "-2.5", "0.1", "1e10", "2.5e-7", "-0.0", "123456789.123456789", "'1.75'", "''", "-9007199.254741", "0.0000000000003")),
    "e": ("FLOAT", ("0.1", "-3", "16777217", "1e30", "3.4028235e38")),
    "f": ("VARCHAR(6)", ("'abcdef'", "'äöüßéñ'", "'ab'  ", "'abc   '", "'abcdefg'", "'😀'", r"'a\'b'", "'a''b'", r"'\\\n\0'", "5")),
    "g": ("CHAR(4)", ("'ab  '", "'abcd    '", "''", "'x'", r"'\%'")),
    "h": ("VARCHAR(9) CHARACTER SET latin1", ("'plain'", "'é'", "'😀'")),
    "i": ("TINYTEXT", ("'text'", "'" + "é" * 120 + "'", "'" + "x" * 256 + "'")),
    "j": ("VARBINARY(5)", ("'abc'", "'é'", "x'4142'", "'abcdef'")),
    "k": ("BINARY(3)", ("'abc'", "'a'")),
    "l": ("DATE", ("'2024-02-29'", "'2023-02-29'", "'0000-00-00'", "'2024-1-5'", "20240105")),
    "m": ("DATETIME(3)", ("'2024-05-06 07:08:09'", "'2024-05-06 07:08:09.12'", "'2024-05-06'", "'2024-05-06 24:00:00'", "'2024-12-31 23:59:59.99991'")),
    "n": ("TIMESTAMP NULL", ("'2024-05-06 07:08:09'", "'1969-05-06 07:08:09'", "'2039-01-01 00:00:00'", "'2024-03-31 02:30:00'", "'2024-05-06 07:08:09.7'")),
    "o": ("ENUM('a','B','c d')", ("'a'", "'b'", "'c d '", "2", "'x'")),
    "p": ("SET('a','b','c')", ("'a'", "''", "'a,c'", "'b,a'", "5")),
    "q": ("INT NOT NULL DEFAULT 3", ("5", "NULL", "2147483648", "DEFAULT")),
    "r": ("JSON", ("'{\"a\": 1}'", "'x'", "'[]'")),
    "s": ("BIT(9)", ("5", "b'101'")),
    "t": ("TIME", ("'12:30:00'", "'8:00'")),
    "u": ("YEAR", ("2020", "'2020'", "70", "1901", "2156", "0")),
    "v": ("DECIMAL(19,4)", ("1.5", "-0.0001", "999999999999999.9999", "1000000000000000", "1.23456", "'7'", "1e3")),
    "w": ("DECIMAL(65,30) UNSIGNED", ("1.5", "-1", "99999999", "9" * 35, "9" * 36)),
    "x": ("UUID", ("'123E4567-e89b-12d3-a456-426614174000'", "'x'")),
    "y": ("TIME(2) NOT NULL DEFAULT 0", ("'23:59:59.99'", "'01:02:03.456'", "'24:00:00'", "'-01:00:00'", "10203")),
    "z": ("BLOB", ("0xff00", "X'aB'", "0xf", "x''", "_binary'a'", "0x41 + 1")),
}  # fmt: skip

FOR_ANY_COLUMN: Final = (
    "NULL", "DEFAULT", "TRUE", "false", "NOW()", "CURRENT_TIMESTAMP", "NOW(3) + INTERVAL 1 DAY", "CONCAT('1', ',)')", "1 + 2",
    "(NULL)", "NULLIF(1, 1)", "CAST(NULL AS CHAR)", "1 / 0", "ROUND(1.25, 1)", "ROUND(1.25, 0)", "'1' '2'", "+1", "- 1",
    "1.25e0", "-0.0e0", "7e0", "012", "1234567", "'1970-01-01'", "'2024-05-06'",
)  # fmt: skip
UNUSUAL: Final = (
    "q", "id + 1", "DEFAULT(q)", "(SELECT 1)", "@unset", "1 /* , */", "9223372036854775807 + 2", "nothing(1)", "", "1, 2", "?",
    "IF(1, 2, 'x' + 0)", "99999999999.999 * 99999999999.999", "x'4'", "0x", "1)", "'",
)  # fmt: skip
FRAMES: Final = (
    "INSERT INTO t {}", "/* note */ INSERT IGNORE INTO t {};", "REPLACE INTO t {}",
    "INSERT INTO t {} ON DUPLICATE KEY UPDATE q = q + 7, a = VALUES(a)", "INSERT IGNORE INTO t {} ON DUPLICATE KEY UPDATE a = 300",
)  # fmt: skip


@pytest.fixture
def plain(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Record the number of rows that C parsed for each statement."""
    found: list[int] = []
    parsed = BulkRows.parsed

    def noted(listed: BulkRows, supply: Any) -> Any:
        found.append(len(listed))
        return parsed(listed, supply)

    monkeypatch.setattr(BulkRows, "parsed", noted)
    return found


def run_text(session: Session, text: str) -> Any:
    """Run a statement over the text protocol, and wait for its commit."""
    return BlockingCalls().result(partial(session.execute, text, inline=False))


def general_path() -> AbstractContextManager[object]:
    """Make C find no list of rows."""
    return mock.patch.object(native.compiled(), "measure_values", lambda *given: (0, 0, 0))


def outcome(session: Session, table: str, text: str) -> Any:
    try:
        result = run_text(session, text.replace("INTO t", f"INTO {table}"))
    except SqlError as problem:
        return problem.errno, problem.message.replace("`u", "`t")
    said = session.diagnostics.context.warnings
    return result.affected_rows, result.insert_id, result.info, [str(warning).replace("`u", "`t") for warning in said]


def statement(chosen: random.Random) -> str:
    names = chosen.sample(sorted(COLUMNS), chosen.randint(1, 5))
    count = chosen.randint(10, 40)
    wild = chosen.random() < 0.4
    lines = []
    for _ in range(count):
        values = []
        for name in names:
            choices = COLUMNS[name][1]
            values.append(chosen.choice(choices) if wild and chosen.random() < 0.02 else choices[0])
        lines.append(chosen.choice(("(%s)", "( %s )")) % ", ".join(values))
    space = chosen.choice((",", ", ", " ,\n"))
    return f"INSERT INTO t ({', '.join(names)}) VALUES {space.join(lines)}".ljust(1200)


@pytest.mark.parametrize(
    "mode", ["", "STRICT_TRANS_TABLES,NO_ZERO_DATE", "NO_BACKSLASH_ESCAPES,ANSI_QUOTES,TIME_ROUND_FRACTIONAL"]
)
def test_same_as_in_python(session: Session, plain: list[int], mode: str) -> None:
    chosen = random.Random(mode)
    columns = ", ".join(f"{name} {declared}" for name, (declared, _) in COLUMNS.items())
    run_text(session, f"SET sql_mode = '{mode}', time_zone = '{'Europe/Berlin' if mode else '+00:00'}'")
    for table in ("t", "u"):
        run_text(session, f"CREATE TABLE {table} (id INT AUTO_INCREMENT PRIMARY KEY, {columns})")
    texts = [statement(chosen) for _ in range(20)]
    for name, (_, values) in COLUMNS.items():
        texts += [
            f"INSERT INTO t ({name}) VALUES {', '.join([f'({value})'] * 3)}".ljust(1200) for value in values + FOR_ANY_COLUMN[-7:]
        ]
    for text in texts:
        in_c = outcome(session, "t", text)
        with general_path():
            in_python = outcome(session, "u", text)
        assert in_c == in_python, text
        query = "SELECT * FROM {} ORDER BY id DESC LIMIT 40"
        assert rows(session, query.format("t")) == rows(session, query.format("u")), text
    assert len(plain) > 60
    is_as_the_chain_says(session)


def unordered(found: Any) -> Any:
    """Sort the warnings: their order among the expressions of one row depends on whether the text was normalized."""
    return [sorted(part) if isinstance(part, list) else part for part in found]


def varied_statement(dice: random.Random, *, strict: bool) -> str:
    """Return an INSERT.  If `strict`, a row has at most one value that may fail, for the reason that `unordered` gives."""
    names = dice.sample(sorted(COLUMNS), dice.randint(1, 4))
    odd, repeated = dice.choice((0, 0.02, 0.3)), dice.choice((0, 0.03, 0.5))
    lines = []
    for _ in range(dice.randint(2, 90)):
        chosen = [name for name in dice.sample(names, 1 if strict else len(names)) if dice.random() < odd]
        values = [dice.choice(COLUMNS[n][1] + FOR_ANY_COLUMN) if n in chosen else COLUMNS[n][1][0] for n in names]
        lines.append([str(dice.randint(1, 90)) if dice.random() < repeated else "NULL", *values])
    if dice.random() < 0.2:
        dice.choice(lines)[-1] = dice.choice(UNUSUAL)
    listed = ", ".join(f"({','.join(line)})" for line in lines)
    return dice.choice(FRAMES).format(f"(id, {', '.join(names)}) VALUES {listed}").ljust(1200)


@pytest.mark.parametrize("rounds", [extent(20, 40), pytest.param(600, marks=pytest.mark.long)])
@pytest.mark.parametrize("mode", ["", "STRICT_TRANS_TABLES,ERROR_FOR_DIVISION_BY_ZERO"])
def test_varied_rows_and_duplicates(session: Session, plain: list[int], mode: str, rounds: int) -> None:
    dice, run = random.Random(mode), partial(run_text, session)
    columns = ", ".join(f"{name} {declared}" for name, (declared, _) in COLUMNS.items())
    run(f"SET sql_mode = '{mode}', timestamp = 1700000000.25, max_error_count = 1000")
    for table in ("t", "u"):
        run(f"CREATE TABLE {table} (id INT AUTO_INCREMENT PRIMARY KEY, {columns}, at DATETIME DEFAULT NOW())")
    for _ in range(rounds):
        text = varied_statement(dice, strict=bool(mode))
        run(dice.choice(("BEGIN", "COMMIT")))
        in_c = unordered(outcome(session, "t", text))
        with general_path():
            assert in_c == unordered(outcome(session, "u", text)), text
        assert rows(session, "SELECT * FROM t") == rows(session, "SELECT * FROM u"), text
        for table in ("t", "u"):
            run(f"DELETE FROM {table} WHERE id > 60")
    run("COMMIT")
    assert len(plain) > rounds // 2
    is_as_the_chain_says(session)


@pytest.mark.parametrize("key", ["id INT PRIMARY KEY", "id VARCHAR(9) PRIMARY KEY", "id INT"])
def test_runs_of_rows_are_as_single_writes(session: Session, key: str) -> None:
    """A row may fail anywhere in a group that SQLite inserts at once: by a constraint, or by a foreign key's trigger."""
    dice, run = random.Random(key), partial(run_text, session)
    run("CREATE TABLE p (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_9")
    for table in ("t", "u"):
        run(
            f"CREATE TABLE {table} ({key}, a INT UNIQUE, d DOUBLE, p INT, CONSTRAINT {table}_p FOREIGN KEY (p) REFERENCES p (id))"
        )
    for turn in range(25):
        for table in ("t", "u") if turn == 15 else ():
            run(f"ALTER TABLE {table} ADD (w INT NOT NULL, x TEXT NOT NULL, y BLOB NOT NULL, z DOUBLE NOT NULL, n INT)")
            run(f"ALTER TABLE {table} DROP w, DROP x, DROP y, DROP z, DROP n, ALGORITHM=INSTANT")
        lines = [[n, n, dice.choice(("1.5", "2", "NULL")), dice.randint(1, 9)] for n in range(turn * 200, turn * 200 + 150)]
        for _ in range(dice.randint(0, 2)):
            column = dice.randrange(4)
            dice.choice(lines)[column] = (turn * 200, turn * 200 + 1, "-0.0e0", 10)[column]
        frame = dice.choice((*FRAMES[:3], "INSERT INTO t {} ON DUPLICATE KEY UPDATE d = 7"))
        text = frame.format("VALUES " + ", ".join(["({}, {}, {}, {})".format(*line) for line in lines]))
        run("BEGIN")
        in_runs = outcome(session, "t", text)
        with mock.patch.object(Image, "insert_plainly", lambda *given: []):
            assert in_runs == outcome(session, "u", text), text
        for table in ("t", "u"):
            run(f"DELETE FROM {table} WHERE a % 200 > 140")
        run(dice.choice(("COMMIT", "COMMIT", "ROLLBACK")))
        assert rows(session, "SELECT * FROM t") == rows(session, "SELECT * FROM u"), text
    assert rows(session, "SELECT COUNT(*) > 1000 FROM t") == [(1,)]
    is_as_the_chain_says(session)


def test_a_plan_is_not_reused_for_another_pinned_literal(session: Session) -> None:
    run_text(session, "CREATE TABLE t (a VARCHAR(9))")
    run_text(session, "INSERT INTO t VALUES (ROUND(1.25, 0)), ('x'), (ROUND(1.25, 1))")
    run_text(session, "INSERT INTO t VALUES (ROUND(1.25, 1))")
    assert rows(session, "SELECT a FROM t") == [("1",), ("x",), ("1.3",), ("1.3",)]


@pytest.mark.parametrize("length", [0, 1200])
def test_messages_of_an_upsert(session: Session, length: int) -> None:
    run_text(session, "CREATE TABLE t (id INT PRIMARY KEY, a TINYINT)")

    def upsert(values: str, value: str) -> Any:
        return outcome(session, "t", f"INSERT IGNORE INTO t VALUES {values} ON DUPLICATE KEY UPDATE a = {value}".ljust(length))

    assert upsert("(1, 1), (2, 2)", "300")[-1] == []
    assert "at row 4" in upsert("(3, 3), (4, 4), (1, 1), (5, 500)", "7")[-1][0]
    assert "`a` + 9223372036854775807" in upsert("(1, 1), (2, 2)", "a + 9223372036854775807")[-1]


def test_each_row_has_its_own_uuid(session: Session) -> None:
    run_text(session, "CREATE TABLE t (a CHAR(36) NOT NULL, b INT NOT NULL, c DATETIME(6) NOT NULL, d UUID DEFAULT UUID())")
    run_text(session, "INSERT INTO t VALUES " + ",".join(["(UUID(), 1, NOW(6), DEFAULT)"] * 100))
    run_text(session, "INSERT INTO t (a, b, c) VALUES " + ",".join(["('', 0, '2024-01-01 00:00:00')"] * 100))
    assert rows(session, "SELECT COUNT(DISTINCT a), SUM(b), COUNT(DISTINCT c), COUNT(DISTINCT d) FROM t") == [(101, 100, 2, 200)]


@pytest.mark.parametrize("generated", ["", ", g INT AS (a + b)"])
@pytest.mark.parametrize("columns", ["", "(a, b)"])
def test_a_view_with_exchanged_columns(session: Session, columns: str, generated: str) -> None:
    run_text(session, f"CREATE TABLE t (a INT, b INT{generated})")
    run_text(session, "CREATE VIEW v AS SELECT b AS a, a AS b FROM t")
    run_text(session, f"INSERT INTO v {columns} VALUES " + ",".join(["(1, 2)"] * 200))
    assert rows(session, "SELECT DISTINCT a, b FROM t") == [(2, 1)]


def is_as_the_chain_says(session: Session) -> None:
    assert {row[0] for row in rows(session, "CALL fauna.verify()")} <= {"ok", "note"}


def test_many_rows_are_one_statement(session: Session) -> None:
    """Written at once or one by one: all or nothing, with the number that the refused row has."""
    run_text(session, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a INT UNIQUE, b VARCHAR(100))")
    values = [f"({number}, 'a text of some length')" for number in range(200)]
    insert = "INSERT INTO t (a, b) VALUES "
    run_text(session, insert + ", ".join(values))
    with pytest.raises(SqlError, match="Duplicate entry '7' for key 'a'"):
        run_text(session, insert + ", ".join(["(300, 'new')"] * 1 + values[7:]))
    with pytest.raises(SqlError, match="Out of range value for column 'a' at row 151"):
        run_text(session, insert + ", ".join([f"({n}, 'new')" for n in range(400, 550)] + ["(99999999999, '')"]))
    assert rows(session, "SELECT COUNT(*), SUM(a), MIN(id), MAX(id) FROM t") == [(200, 19900, 1, 200)]
    run_text(session, "BEGIN")
    run_text(session, "UPDATE t SET b = 'changed' WHERE id = 5")
    run_text(session, insert + ", ".join([f"({n}, 'in a transaction')" for n in range(1000, 1500)]))
    run_text(session, "SAVEPOINT s")
    run_text(session, insert + ", ".join([f"({n}, 'undone')" for n in range(2000, 2500)]))
    run_text(session, "ROLLBACK TO s")
    run_text(session, "UPDATE t SET b = 'twice' WHERE a BETWEEN 1100 AND 1110")
    run_text(session, "DELETE FROM t WHERE a > 1490")
    run_text(session, "INSERT INTO t (a, b) SELECT a + 5000, b FROM t")
    run_text(session, "COMMIT")
    assert rows(session, "SELECT COUNT(*), COUNT(DISTINCT b) FROM t") == [(1382, 4)]
    is_as_the_chain_says(session)


def test_changes_of_many_rows(session: Session) -> None:
    """Rows by a scan, by an index, moved, changed twice, and those that a foreign key changes besides: the chain has them all."""
    run = partial(run_text, session)
    run("CREATE TABLE t (id INT PRIMARY KEY, a INT, b VARCHAR(40), r DOUBLE, KEY (a))")
    run("INSERT INTO t VALUES " + ", ".join([f"({n}, {n * 37 % 500}, 'text {n}', {n}.5)" for n in range(500)]))
    run("UPDATE t SET b = CONCAT(b, '!'), r = NULL WHERE id >= 0")
    run("UPDATE t SET b = 'by index' WHERE a BETWEEN 100 AND 400")
    run("UPDATE t SET id = id + 1000")
    run("ALTER TABLE t ADD COLUMN more DOUBLE NOT NULL DEFAULT 5")
    run("BEGIN")
    run("UPDATE t SET r = id")
    run("SAVEPOINT s")
    run("UPDATE t SET r = 0")
    run("ROLLBACK TO s")
    run("UPDATE t SET b = 'twice' WHERE a > 200")
    run("DELETE FROM t WHERE a > 300")
    run("COMMIT")
    with pytest.raises(SqlError):
        run("UPDATE t SET id = 5 WHERE a >= 0")
    run("CREATE TABLE child (id INT PRIMARY KEY, of INT, FOREIGN KEY (of) REFERENCES t (id) ON DELETE CASCADE)")
    run("INSERT INTO child SELECT id + 1, id FROM t")
    with pytest.raises(SqlError, match="a foreign key constraint fails"):
        run("INSERT INTO child SELECT id + 5000, IF(a = 250, 7, id) FROM t ORDER BY a")
    run("DELETE FROM t WHERE a > 100")
    assert rows(session, "SELECT COUNT(*), SUM(r), SUM(more), MIN(b) FROM t") == [(101, 126650.0, 505.0, "by index")]
    assert rows(session, "SELECT COUNT(*) FROM child") == [(101,)]
    is_as_the_chain_says(session)


def test_a_column_is_added_to_rows_that_the_hook_cannot_show(session: Session) -> None:
    run = partial(run_text, session)
    run("CREATE TABLE t (id INT PRIMARY KEY, a INT, twice INT AS (a * 2) VIRTUAL)")
    run("INSERT INTO t (id, a) VALUES (1, 2), (2, 3)")
    run("ALTER TABLE t ADD COLUMN b INT NOT NULL DEFAULT 7, ADD COLUMN c DATETIME DEFAULT CURRENT_TIMESTAMP")
    run("UPDATE t SET a = 5, c = NULL WHERE id = 1")
    run("ALTER TABLE t ADD COLUMN d CHAR(36) DEFAULT (UUID()), ADD COLUMN e INT AS (b + 1) VIRTUAL")
    assert rows(session, "SELECT id, a, twice, b, e FROM t") == [(1, 5, 10, 7, 8), (2, 3, 6, 7, 8)]
    is_as_the_chain_says(session)


def test_long_doubles_are_correctly_rounded() -> None:
    dice, texts = random.Random(1), []
    for _ in range(5_000):
        value = dice.gauss() * 10 ** dice.randint(-4, 17)
        tie = (Decimal(value) + Decimal(math.nextafter(value, math.inf))) / 2
        texts += [repr(value).replace("e+", "e"), f"{tie:.{dice.randint(0, 22)}f}e0", f"{Decimal(f'{tie:.17e}'):f}"]
    with database.connect(path=":memory:", database="d") as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, d DOUBLE)")
        db.execute("INSERT INTO t VALUES " + ", ".join(f"({number}, {text})" for number, text in enumerate(texts)))
        assert [value for (value,) in db.query("SELECT d FROM t ORDER BY id")] == [float(text) for text in texts]
