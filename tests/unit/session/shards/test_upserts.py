"""ON DUPLICATE KEY UPDATE changes the same row on several shards as on one, whichever of its keys are taken, and by how many rows."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

from fauna import Error, database
from fauna.settings import Settings

TABLES = (
    "id INT PRIMARY KEY, a INT UNIQUE, b INT UNIQUE, n INT",
    "id INT PRIMARY KEY, a VARCHAR(5) UNIQUE, b INT UNIQUE, n INT",
    "a INT UNIQUE, id INT AUTO_INCREMENT PRIMARY KEY, b INT, n INT, UNIQUE (b, a)",
    "id INT PRIMARY KEY, a INT, b INT, n INT, UNIQUE (a), UNIQUE (b)",
)
UPDATES = ("n = n + 1", "n = VALUES(id)", "b = VALUES(b), n = 7", "a = a + 100")


@pytest.mark.parametrize("columns", TABLES)
def test_as_on_one_shard(tmp_path: Path, columns: str) -> None:
    stories = []
    for shards in (1, 3):
        dice, told = random.Random(5), []
        with database.connect(path=tmp_path / str(shards), database="d", settings=Settings(shards=shards)) as db:
            db.execute(f"CREATE TABLE t ({columns})")
            for _ in range(120):
                values = [
                    dice.choice((dice.randrange(1, 9), dice.randrange(1, 9), None if name != "id" else 3))
                    for name in ("id", "a", "b")
                ]
                verb = dice.choice(("INSERT INTO t (id, a, b, n) VALUES (%s, %s, %s, 0) ON DUPLICATE KEY UPDATE " + dice.choice(UPDATES),) * 3
                                   + ("DELETE FROM t WHERE id = %s OR a = %s OR b = %s",))  # fmt: skip
                try:
                    told.append((verb, values, db.execute(verb, values)))
                except Error as problem:
                    told.append((verb, values, str(problem)))
                told.append([tuple(row) for row in db.query("SELECT id, a, b, n FROM t ORDER BY id")])
        stories.append(told)
    for one, several in zip(*stories, strict=True):
        assert one == several
