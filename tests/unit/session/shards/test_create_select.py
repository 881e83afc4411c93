"""CREATE TABLE … SELECT on several shards gives a filled table or none."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.unit.session.security.stories import Story


@pytest.fixture
def story(tmp_path: Path) -> Iterator[Story]:
    made = Story(tmp_path / "data", 4)
    made.tell("CREATE TABLE other (n INT)\nCREATE TABLE source (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_200")
    yield made
    made.instance.close()


def test_beside_another_writer(story: Story) -> None:
    story.session("ann")
    done = threading.Event()

    def write() -> None:
        while not done.wait(0.002):
            story.rows("ann", "INSERT INTO other VALUES (1)")

    writer = threading.Thread(target=write)
    writer.start()
    try:
        for form in ("TABLE IF NOT EXISTS", "TABLE") * 8:
            story.tell(f"CREATE {form} c SELECT * FROM source\nSELECT COUNT(*) FROM c => [(200,)]\nDROP TABLE c")
    finally:
        done.set()
        writer.join()


def test_a_failure_leaves_no_table_and_keeps_a_temporary_one(story: Story) -> None:
    story.tell("""
        CREATE TEMPORARY TABLE c SELECT 7 AS n
        CREATE TABLE c (id INT NOT NULL) SELECT NULLIF(id, 150) AS id FROM source => 1048
        SELECT * FROM c => [(7,)]
        ann: SELECT * FROM c => 1146
    """)
