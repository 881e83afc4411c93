"""The cost of a DDL statement does not depend on the number of tables."""

from __future__ import annotations

from pathlib import Path

import pytest

from fauna.session.session import Session
from tests.unit.session.instances import connect
from tests.unit.session.running import run_on
from tests.unit.session.work import Meter, Work, metered_node

pytestmark = pytest.mark.configurations("shards")

FEW, MANY = 60, 360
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


@pytest.mark.parametrize("shards", [1, 4])
def test_work_does_not_grow_with_the_tables(tmp_path: Path, shards: int) -> None:
    meter = Meter()
    measured = []
    with metered_node(tmp_path / "data", meter, shards=shards) as node:
        writers = {shard.writer.handle.connection for shard in node.storage.shards}
        session = connect(node)
        run_on(session, "CREATE DATABASE many")
        run_on(session, "USE many")
        run_on(session, "CREATE TABLE top (id INT PRIMARY KEY)")
        there = 0
        for count in (FEW, MANY):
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
        assert many.steps.total() <= few.steps.total() + (MANY - FEW) * 2 * 4 * 10 * shards, text
