"""The cost of reading and changing the catalog."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna.execute.table_sizes import COUNTED_MAX
from fauna.result import Result
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.session.status import information
from tests.unit.session.instances import connect
from tests.unit.session.running import ask, run_on
from tests.unit.session.work import Meter, Work, metered_node

# The cost of an information_schema query about one table does not depend on the number of tables or rows.
FEW, MANY = 20, 320
HERE = "TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 't7'"
QUESTIONS = [
    *(f"SELECT * FROM information_schema.{name} WHERE {HERE}" for name in (
        "TABLES", "COLUMNS", "STATISTICS", "KEY_COLUMN_USAGE", "TABLE_CONSTRAINTS", "VIEWS", "PARTITIONS")),
    "SELECT * FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = 'many' AND TABLE_NAME = 't7'",
    "SELECT * FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = 'many' AND CONSTRAINT_NAME = 't7_ibfk_1'",
    "SELECT * FROM information_schema.CHECK_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = 'many' AND TABLE_NAME = 't7'",
    "SELECT * FROM information_schema.KEY_COLUMN_USAGE WHERE TABLE_SCHEMA = 'many' AND REFERENCED_TABLE_NAME = 't6'",
    "SELECT * FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = 'many' AND TABLE_NAME IN ('t7', 't8')",
    "SELECT k.COLUMN_NAME, r.UPDATE_RULE FROM information_schema.KEY_COLUMN_USAGE k LEFT JOIN "
    "information_schema.REFERENTIAL_CONSTRAINTS r ON r.CONSTRAINT_SCHEMA = k.CONSTRAINT_SCHEMA AND "
    "r.CONSTRAINT_NAME = k.CONSTRAINT_NAME WHERE k.TABLE_SCHEMA = 'many' AND k.TABLE_NAME = 't7'",
    "SELECT c.COLUMN_NAME FROM information_schema.TABLES t JOIN information_schema.COLUMNS c USING (TABLE_SCHEMA, TABLE_NAME) "
    "WHERE TABLE_SCHEMA = 'many' AND TABLE_NAME = 't7'",
    "SELECT (SELECT COUNT(*) FROM information_schema.COLUMNS c WHERE c.TABLE_NAME = t.TABLE_NAME) FROM "
    f"information_schema.TABLES t WHERE {HERE}",
    "SHOW TABLE STATUS LIKE 't7'",
    "SHOW FULL TABLES LIKE 't7'",
    "SHOW FULL COLUMNS FROM t7",
    "SHOW CREATE TABLE t7",
    "SHOW INDEX FROM t7",
]  # fmt: skip


@pytest.fixture(scope="module")
def measured(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Instance, Meter, Session]]:
    meter = Meter()
    with metered_node(tmp_path_factory.mktemp("node") / "data", meter) as node:
        session = connect(node)
        run_on(session, "CREATE DATABASE many")
        run_on(session, "USE many")
        yield node, meter, session


def make(session: Session, first: int, last: int) -> None:
    for number in range(first, last):
        parent = f", FOREIGN KEY (v) REFERENCES t{number - 1} (id)" if number else ""
        run_on(
            session,
            f"CREATE TABLE IF NOT EXISTS t{number} (id INT PRIMARY KEY AUTO_INCREMENT, v INT CHECK (v > 0), KEY (v){parent})",
        )


def test_one_table_among_many(measured: tuple[Instance, Meter, Session]) -> None:
    _, meter, session = measured
    costs = []
    for first, last in ((0, FEW), (FEW, MANY)):
        make(session, first, last)
        for _ in range(2):  # what is read once is read
            works = [meter.of(lambda text=text: ask(session, text)) for text in QUESTIONS]  # type: ignore[misc]
        costs.append(works)
    for text, few, many in zip(QUESTIONS, *costs, strict=True):
        assert many.calls <= few.calls + 20, text
        assert many.steps.total() <= few.steps.total() + 60, text


def test_sizes_are_told_without_reading_the_table(measured: tuple[Instance, Meter, Session]) -> None:
    _, meter, session = measured
    run_on(session, "CREATE TABLE large (id INT PRIMARY KEY, filler VARCHAR(200), KEY (filler))")
    run_on(session, "INSERT INTO large SELECT seq * 3, REPEAT('x', 100) FROM (WITH RECURSIVE n AS (SELECT 1 AS seq UNION ALL "
                "SELECT seq + 1 FROM n WHERE seq < 900) SELECT seq FROM n) s")  # fmt: skip
    question = "SELECT TABLE_ROWS, DATA_LENGTH, INDEX_LENGTH FROM information_schema.TABLES WHERE TABLE_NAME = 'large'"
    assert ask(session, question)[0][0] == 900
    for times in (1, 2, 4, 8, 16):
        run_on(session, f"INSERT INTO large SELECT id + {2700 * times}, filler FROM large")
    ((rows, data, keys),) = ask(session, question)
    assert rows == pytest.approx(900 * 32, rel=0.1)
    assert data == pytest.approx(900 * 32 * 110, rel=0.2)
    assert keys == pytest.approx(900 * 32 * 100, rel=0.6)
    assert meter.of(lambda: ask(session, question)).steps.total() < COUNTED_MAX * 12


def test_a_definition_costs_the_next_question_nothing(measured: tuple[Instance, Meter, Session]) -> None:
    """A connection to the file would first parse all definitions again."""
    _, meter, session = measured
    make(session, 0, MANY)
    for question in ("SELECT DATABASE()", f"SELECT COLUMN_NAME FROM information_schema.COLUMNS WHERE {HERE}"):
        ask(session, question)
        run_on(session, "CREATE OR REPLACE TABLE fresh (id INT PRIMARY KEY)")
        assert meter.of(lambda question=question: ask(session, question)).steps.total() < MANY, question  # type: ignore[misc]


def test_a_column_that_is_not_looked_at_is_not_worked_out(measured: tuple[Instance, Meter, Session], monkeypatch) -> None:
    _, _, session = measured
    make(session, 0, MANY)
    looked_up = []
    monkeypatch.setattr(information, "_next_auto_increment", lambda session, facts, table: looked_up.append(table) or 1)
    for column, lookups in (("ENGINE", 0), ("AUTO_INCREMENT", MANY)):
        ask(session, f"SELECT {column} FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'many'")
        assert len(looked_up) == lookups


def test_a_system_variable_costs_one_plan_for_each_value(measured: tuple[Instance, Meter, Session]) -> None:
    _, meter, session = measured

    def asked() -> int:
        def run() -> None:
            result = session.execute("SELECT @@net_write_timeout, 'x'", inline=False)
            assert isinstance(result, Result)
            answers.append(list(result.rows))

        return meter.of(run).calls

    answers: list[object] = []
    costs = []
    for value in (50, 51, 50, 51):
        run_on(session, f"SET net_write_timeout = {value}")
        costs.append(asked())
    assert answers == [[(value, "x")] for value in (50, 51, 50, 51)]
    assert max(costs[2:]) * 2 < min(costs[:2])


FEW_TABLES, MANY_TABLES = 60, 360
TABLE = (
    "CREATE TABLE {} (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(50) NOT NULL, parent INT, UNIQUE KEY (name), "
    "FOREIGN KEY (parent) REFERENCES top (id))"
)
DEFINITIONS = [
    TABLE.format("made{0}"),
    "INSERT INTO made{0} (name) VALUES ('a')",
    "ALTER TABLE made{0} ADD COLUMN more INT",
    "ALTER TABLE made{0} MODIFY more VARCHAR(20)",
    "CREATE INDEX by_more ON made{0} (more)",
    "CREATE VIEW seen{0} AS SELECT * FROM made{0}",
    "RENAME TABLE made{0} TO known{0}",
    "CREATE DATABASE other{0}",
    "DROP DATABASE other{0}",
    "DROP VIEW seen{0}",
    "DROP TABLE known{0}",
]


def measure(session: Session, meter: Meter, number: int) -> list[Work]:
    return [meter.of(lambda text=text: run_on(session, text.format(number))) for text in DEFINITIONS]  # type: ignore[misc]


@pytest.mark.configurations("shards")
@pytest.mark.parametrize("shards", [1, 4])
def test_work_does_not_grow_with_the_tables(tmp_path: Path, shards: int) -> None:
    """The cost of a DDL statement does not depend on the number of tables."""
    meter = Meter()
    measured = []
    with metered_node(tmp_path / "data", meter, shards=shards) as node:
        writers = {shard.file.handle.connection for shard in node.storage.shards}
        session = connect(node)
        run_on(session, "CREATE DATABASE many")
        run_on(session, "USE many")
        run_on(session, "CREATE TABLE top (id INT PRIMARY KEY)")
        there = 0
        for count in (FEW_TABLES, MANY_TABLES):
            for number in range(there, count):
                run_on(session, f"CREATE TABLE t{number} (id INT PRIMARY KEY, v INT, KEY (v))")
            there = count
            measure(session, meter, 1)  # what is read once is read
            measured.append(measure(session, meter, 2))
    for text, few, many in zip(DEFINITIONS, *measured, strict=True):
        assert many.calls <= few.calls * 1.1, text
        # Any other connection would first read all definitions again.
        assert not [connection for connection in many.steps if connection not in writers], text
        # That one looks through their list for each object it makes, and never parses them: ALTER TABLE … ADD COLUMN would.
        assert many.steps.total() <= few.steps.total() + (MANY_TABLES - FEW_TABLES) * 2 * 4 * 10 * shards, text
